//! Files with keys or certificates: see `zabkeeper_fuzz::stores`.
#![cfg_attr(fuzzing, no_main)]

zabkeeper_fuzz::program!(stores);
