//! A file of a transaction log: see `zabkeeper_fuzz::txn_log`.
#![cfg_attr(fuzzing, no_main)]

zabkeeper_fuzz::program!(txn_log);
