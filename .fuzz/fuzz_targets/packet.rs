//! A request of a client: see `zabkeeper_fuzz::packet`.
#![cfg_attr(fuzzing, no_main)]

zabkeeper_fuzz::program!(packet);
