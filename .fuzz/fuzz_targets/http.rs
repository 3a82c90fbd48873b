//! The bytes of an HTTP client: see `zabkeeper_fuzz::http`.
#![cfg_attr(fuzzing, no_main)]

zabkeeper_fuzz::program!(http);
