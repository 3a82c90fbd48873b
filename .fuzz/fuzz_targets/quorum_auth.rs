//! The packets of authentication between servers: see `zabkeeper_fuzz::quorum_auth`.
#![cfg_attr(fuzzing, no_main)]

zabkeeper_fuzz::program!(quorum_auth);
