//! A snapshot file: see `zabkeeper_fuzz::snapshot`.
#![cfg_attr(fuzzing, no_main)]

zabkeeper_fuzz::program!(snapshot);
