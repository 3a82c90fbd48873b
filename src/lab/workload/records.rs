//! The bytes of the workload's requests, and the nodes in their replies.

use super::history::{Node, Request};
use super::plan::{PAIR, PAIR_PARENT, Plan};
use crate::client::{ClientError, Reply};
use crate::jute::{Buffer, Jute};
use crate::proto::messages::{
    AddWatchRequest, CheckVersionRequest, Create2Response, CreateRequest, DeleteRequest,
    GetChildren2Response, GetDataRequest, GetDataResponse, SetDataRequest, SyncRequest,
};
use crate::proto::multi::{MultiOp, MultiOperationRecord, MultiResponse, MultiResult};
use crate::proto::{Acl, AddWatchMode, Code, CreateMode, OpCode, Stat};

pub(super) fn create(plan: &Plan, absolute_path: &str, mode: CreateMode) -> CreateRequest {
    let data = Some(plan.value_bytes(0).into());
    CreateRequest { path: absolute_path.into(), data, acl: Acl::open_unsafe(), flags: mode as i32 }
}

/// The operation and its record. The session builds the handshake and the record of setWatches.
pub(super) fn encode(plan: &Plan, request: &Request) -> (OpCode, Vec<u8>) {
    let set = |path: &str, value, version| SetDataRequest {
        path: plan.absolute(path).into(),
        data: Some(plan.value_bytes(value).into()),
        version,
    };
    // The three reads have the same record.
    let read = |path: &str, watch| GetDataRequest { path: plan.absolute(path), watch };
    match request {
        Request::Connect { .. } => (OpCode::CreateSession, Vec::new()),
        Request::SetWatches => (OpCode::SetWatches, Vec::new()),
        Request::Ping => (OpCode::Ping, Vec::new()),
        Request::Close => (OpCode::CloseSession, Vec::new()),
        Request::Set { path, value, version } => {
            (OpCode::SetData, set(path, *value, *version).to_bytes())
        }
        Request::SetPair { value, must_fail } => {
            let mut ops = PAIR.map(|path| MultiOp::SetData(set(path, *value, -1))).to_vec();
            if *must_fail {
                let path = plan.absolute(PAIR_PARENT).into();
                ops.push(MultiOp::Check(CheckVersionRequest { path, version: i32::MAX }));
            }
            (OpCode::Multi, MultiOperationRecord { ops }.to_bytes())
        }
        Request::Create { path, mode } => {
            let op = if mode.is_container() { OpCode::CreateContainer } else { OpCode::Create2 };
            (op, create(plan, &plan.absolute(path), *mode).to_bytes())
        }
        Request::Delete { path } => {
            let path = plan.absolute(path).into();
            (OpCode::Delete, DeleteRequest { path, version: -1 }.to_bytes())
        }
        Request::Get { path, watch } => (OpCode::GetData, read(path, *watch).to_bytes()),
        Request::Exists { path, watch } => (OpCode::Exists, read(path, *watch).to_bytes()),
        Request::List { path, watch } => (OpCode::GetChildren2, read(path, *watch).to_bytes()),
        Request::GetPair => {
            let ops = PAIR.map(|path| MultiOp::GetData(read(path, false))).to_vec();
            (OpCode::MultiRead, MultiOperationRecord { ops }.to_bytes())
        }
        Request::Sync => (OpCode::Sync, SyncRequest { path: Some(plan.root.clone()) }.to_bytes()),
        Request::AddWatch => {
            let mode = AddWatchMode::PersistentRecursive as i32;
            let path = plan.absolute(PAIR_PARENT);
            (OpCode::AddWatch, AddWatchRequest { path, mode }.to_bytes())
        }
    }
}

/// The code of the operation that made a multi fail.
pub(super) fn multi_code(response: &MultiResponse) -> Code {
    let failure = response.results.iter().find_map(|result| match result {
        MultiResult::Error(code) if *code != Code::Ok => Some(*code),
        _ => None,
    });
    failure.unwrap_or(Code::Ok)
}

pub(super) fn decode(
    plan: &Plan,
    request: &Request,
    reply: &Reply,
) -> Result<(Code, Vec<Node>), ClientError> {
    let code = reply.code().ok_or(ClientError::UnknownCode(reply.header.err))?;
    if code != Code::Ok {
        return Ok((code, Vec::new()));
    }
    let bad = |what: &str| ClientError::BadReply(what.to_owned());
    let node =
        |path: &str, stat: Stat, value| Node { path: path.into(), stat, value, children: None };
    let read = |path: &str, stat: Stat, data: &Buffer| {
        let value = data.as_deref().and_then(|bytes| plan.value_of(bytes));
        value.map(|value| node(path, stat, Some(value))).ok_or_else(|| bad("a damaged value"))
    };
    let nodes = match request {
        Request::Set { path, value, .. } => vec![node(path, reply.decode()?, Some(*value))],
        Request::Exists { path, .. } => vec![node(path, reply.decode()?, None)],
        Request::Create { .. } => {
            let Create2Response { path, stat } = reply.decode()?;
            vec![node(plan.relative(&path), stat, None)]
        }
        Request::Get { path, .. } => {
            let GetDataResponse { data, stat } = reply.decode()?;
            vec![read(path, stat, &data)?]
        }
        Request::List { path, .. } => {
            let GetChildren2Response { children, stat } = reply.decode()?;
            let children = Some(children.iter().map(|name| format!("{path}/{name}")).collect());
            vec![Node { children, ..node(path, stat, None) }]
        }
        Request::SetPair { .. } | Request::GetPair => {
            let response: MultiResponse = reply.decode()?;
            let code = multi_code(&response);
            if code != Code::Ok {
                return Ok((code, Vec::new()));
            }
            if response.results.len() < PAIR.len() {
                return Err(bad("too few results"));
            }
            let results = PAIR.iter().zip(&response.results);
            let nodes = results.map(|(path, result)| match (request, result) {
                (Request::SetPair { value, .. }, MultiResult::SetData { stat }) => {
                    Ok(node(path, *stat, Some(*value)))
                }
                (Request::GetPair, MultiResult::GetData { data, stat }) => read(path, *stat, data),
                _ => Err(bad("a result of another operation")),
            });
            nodes.collect::<Result<_, _>>()?
        }
        _ => Vec::new(),
    };
    Ok((code, nodes))
}
