//! Reads a server's tree as a client.

use std::time::Instant;

use crate::client::{ClientError, ZooKeeper};
use crate::proto::messages::{GetChildrenRequest, GetChildrenResponse};
use crate::proto::{Code, OpCode};

/// The requests in flight. More could fill the buffers of both sides.
const BATCH: usize = 200;

/// `root` and all paths below it, sorted, so that each parent stands before its children. Leaves out
/// znodes that vanish meanwhile. Errors: `root` is missing, or the deadline has passed.
pub fn paths(
    zk: &mut ZooKeeper,
    root: &str,
    deadline: Instant,
) -> Result<Vec<String>, ClientError> {
    let mut paths = Vec::new();
    let mut unread = vec![root.to_owned()];
    while !unread.is_empty() {
        if Instant::now() > deadline {
            return Err(ClientError::Timeout);
        }
        let batch = unread.split_off(unread.len().saturating_sub(BATCH));
        for (path, listed) in batch.iter().zip(list(zk, &batch)?) {
            let children = match listed {
                Err(ClientError::Code(Code::NoNode)) if path != root => continue,
                listed => listed?.children,
            };
            let parent = path.trim_end_matches('/');
            unread.extend(children.iter().map(|child| format!("{parent}/{child}")));
            paths.push(path.clone());
        }
    }
    paths.sort();
    Ok(paths)
}

/// Reads all replies, also after a refusal, so that the session stays usable.
fn list(
    zk: &mut ZooKeeper,
    paths: &[String],
) -> Result<Vec<Result<GetChildrenResponse, ClientError>>, ClientError> {
    let request = |path: &String| GetChildrenRequest { path: path.clone(), watch: false };
    let sent = paths.iter().map(|path| zk.send(OpCode::GetChildren, &request(path)));
    let xids = sent.collect::<Result<Vec<i32>, _>>()?;
    xids.into_iter().map(|xid| Ok(zk.receive(xid)?.decode())).collect()
}
