//! The certificate of a client: see `zabkeeper_fuzz::certificate`.
#![cfg_attr(fuzzing, no_main)]

zabkeeper_fuzz::program!(certificate);
