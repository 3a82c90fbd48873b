//! Transactions applied to a tree: see `zabkeeper_fuzz::apply`.
#![cfg_attr(fuzzing, no_main)]

zabkeeper_fuzz::program!(apply);
