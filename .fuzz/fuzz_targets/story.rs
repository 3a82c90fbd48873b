//! The text of a story: see `zabkeeper_fuzz::story`.
#![cfg_attr(fuzzing, no_main)]

zabkeeper_fuzz::program!(story);
