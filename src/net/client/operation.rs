//! The operations as arguments of [`ZooKeeper::call`](super::ZooKeeper::call), each with its
//! request and reply records.
#![allow(missing_docs, non_upper_case_globals, reason = "named as the operations")]
#![allow(unused_parens, reason = "no record in them is the type of no record")]

use std::marker::PhantomData;

// The table of the operations names the records.
use crate::proto::messages::*;
use crate::proto::multi::{MultiOperationRecord, MultiResponse};
use crate::proto::{OpCode, operations};

/// An operation with the request `Q` and the reply `R`. `()` means no record.
pub struct Operation<Q, R> {
    pub code: OpCode,
    records: PhantomData<fn(Q) -> R>,
}

macro_rules! constants {
    ($($kind:ident { $(
        $name:ident $(($request:ident))? $(-> $reply:ident)?
            = $number:literal, $java:literal, $in_cons:literal;
    )* })*) => {$($(
        pub const $name: Operation<($($request)?), ($($reply)?)> =
            Operation { code: OpCode::$name, records: PhantomData };
    )*)*};
}

operations! { constants }
