//! Notifications between servers: see `zabkeeper_fuzz::notification`.
#![cfg_attr(fuzzing, no_main)]

zabkeeper_fuzz::program!(notification);
