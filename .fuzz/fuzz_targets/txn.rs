//! One entry of a transaction log: see `zabkeeper_fuzz::txn`.
#![cfg_attr(fuzzing, no_main)]

zabkeeper_fuzz::program!(txn);
