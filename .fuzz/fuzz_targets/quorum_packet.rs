//! A packet between a leader and a learner: see `zabkeeper_fuzz::quorum_packet`.
#![cfg_attr(fuzzing, no_main)]

zabkeeper_fuzz::program!(quorum_packet);
