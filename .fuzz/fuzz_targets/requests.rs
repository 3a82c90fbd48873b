//! A story of requests: see `zabkeeper_fuzz::requests`.
#![cfg_attr(fuzzing, no_main)]

zabkeeper_fuzz::program!(requests);
