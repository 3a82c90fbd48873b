//! The first packet of a connection: see `zabkeeper_fuzz::connect`.
#![cfg_attr(fuzzing, no_main)]

zabkeeper_fuzz::program!(connect);
