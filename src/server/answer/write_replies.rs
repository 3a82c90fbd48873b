//! Builds the reply to a write from the result of applying it: the second half of Java's
//! `FinalRequestProcessor`. [`read_requests`](super::read_requests) has the first half, the reads.

use crate::jute::{Jute, OutputExt};
use crate::proto::messages::GetDataResponse;
use crate::proto::multi::{MultiResponse, MultiResult};
use crate::proto::{Code, OpCode, Stat, Txn, reads};
use crate::tree::ProcessTxnResult;

/// Appends the body of the reply to `out` and returns the code for its header. `result` is that of
/// `txn`. Appends nothing for createSession, which gets a connect response instead of a reply.
pub fn encode_write_reply(txn: &Txn, result: &ProcessTxnResult<'_>, out: &mut Vec<u8>) -> Code {
    match result.op {
        OpCode::Create => out.put_str(path(result)),
        OpCode::Create2 | OpCode::CreateTtl | OpCode::CreateContainer => {
            out.put_str(path(result));
            stat(result).encode(out);
        }
        OpCode::SetData | OpCode::SetAcl => stat(result).encode(out),
        OpCode::Reconfig => {
            // Java sends the active configuration, which may already be a later one.
            let Txn::Reconfig(txn) = txn else {
                unreachable!("a result has the type of its transaction")
            };
            GetDataResponse { data: txn.data.clone(), stat: stat(result) }.encode(out);
        }
        OpCode::Multi => {
            // The header of a failed multi reports success. The results have the codes.
            MultiResponse { results: result.multi.iter().map(multi_result).collect() }.encode(out);
            return Code::Ok;
        }
        // Answered by the header alone.
        OpCode::Delete
        | OpCode::DeleteContainer
        | OpCode::CreateSession
        | OpCode::CloseSession
        | OpCode::Error => {}
        // No transactions by themselves.
        reads!(OpCode) | OpCode::Check | OpCode::Notification | OpCode::Auth | OpCode::Sasl => {}
    }
    result.code
}

fn multi_result(result: &ProcessTxnResult<'_>) -> MultiResult {
    match result.op {
        OpCode::Check => MultiResult::Check,
        OpCode::Create => MultiResult::Create { path: path(result).to_owned() },
        OpCode::Create2 | OpCode::CreateTtl | OpCode::CreateContainer => {
            MultiResult::Create2 { path: path(result).to_owned(), stat: stat(result) }
        }
        OpCode::Delete | OpCode::DeleteContainer => MultiResult::Delete,
        OpCode::SetData => MultiResult::SetData { stat: stat(result) },
        // No other operation can be part of a multi.
        OpCode::Error
        | OpCode::SetAcl
        | OpCode::Multi
        | OpCode::Reconfig
        | OpCode::CreateSession
        | OpCode::CloseSession
        | OpCode::Notification
        | OpCode::Auth
        | OpCode::Sasl
        | reads!(OpCode) => MultiResult::Error(result.code),
    }
}

#[expect(clippy::expect_used, reason = "the tree copies it from the transaction")]
fn path<'t>(result: &ProcessTxnResult<'t>) -> &'t str {
    result.path.expect("the result of a create has its path")
}

/// Zeros if the tree could not apply the transaction. The reply then has that code.
fn stat(result: &ProcessTxnResult<'_>) -> Stat {
    result.stat.unwrap_or_default()
}
