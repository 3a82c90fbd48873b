//! The text of a login configuration: see `zabkeeper_fuzz::jaas`.
#![cfg_attr(fuzzing, no_main)]

zabkeeper_fuzz::program!(jaas);
