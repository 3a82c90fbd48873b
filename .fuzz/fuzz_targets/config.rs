//! The text of a configuration file: see `zabkeeper_fuzz::config`.
#![cfg_attr(fuzzing, no_main)]

zabkeeper_fuzz::program!(config);
