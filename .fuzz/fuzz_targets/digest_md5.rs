//! The tokens of an exchange with DIGEST-MD5: see `zabkeeper_fuzz::digest_md5`.
#![cfg_attr(fuzzing, no_main)]

zabkeeper_fuzz::program!(digest_md5);
