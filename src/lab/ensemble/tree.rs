//! Reads a server's tree as a client.

use std::ops::Range;
use std::time::Instant;

use crate::client::{ClientError, Reply, ZooKeeper};
use crate::jute::{Input, JuteError};
use crate::proto::messages::GetChildrenRequest;
use crate::proto::{Code, OpCode};

/// The requests of a batch fit the buffers of the sockets, so sending never waits for receiving.
const REQUEST_BYTES: usize = 48 << 10;
/// What a path adds to that beside its own length, for up to two requests.
const OVERHEAD_BYTES: usize = 40;

/// `root` and all paths below it, sorted, so that each parent stands before its children. Leaves out
/// znodes that vanish meanwhile. Errors: `root` is missing, or the deadline has passed.
pub fn paths(
    zk: &mut ZooKeeper,
    root: &str,
    deadline: Instant,
) -> Result<Vec<String>, ClientError> {
    let mut paths = Vec::new();
    walk(root, |batch| {
        if Instant::now() > deadline {
            return Err(ClientError::Timeout);
        }
        let mut lists = Vec::new();
        for (reply, path) in list(zk, &batch)?.into_iter().zip(batch) {
            if reply.code() != Some(Code::NoNode) || path == root {
                lists.push(Children::of(&path, reply)?);
                paths.push(path);
            }
        }
        Ok(lists)
    })?;
    paths.sort();
    Ok(paths)
}

/// Gives `read` batches of paths, beginning with `root`. It returns the children that it wants to get
/// too. The latest come first, so that only a small part of a tree is in memory.
pub fn walk<E>(
    root: &str,
    mut read: impl FnMut(Vec<String>) -> Result<Vec<Children>, E>,
) -> Result<(), E> {
    let mut left = read(vec![root.to_owned()])?;
    loop {
        let mut batch = Vec::new();
        let mut bytes = 0;
        while bytes < REQUEST_BYTES
            && let Some(children) = left.last_mut()
        {
            let Some(range) = children.ranges.pop() else {
                left.pop();
                continue;
            };
            let path = child_path(&children.parent, name_at(&children.reply, &range));
            bytes += 2 * path.len() + OVERHEAD_BYTES;
            batch.push(path);
        }
        if batch.is_empty() {
            return Ok(());
        }
        left.extend(read(batch)?);
    }
}

/// The names stay in the reply, because a million strings would take several times its memory.
pub struct Children {
    parent: String,
    reply: Vec<u8>,
    ranges: Vec<Range<u32>>,
}

impl Children {
    /// Reads the reply to `getChildren`.
    pub fn of(parent: &str, Reply { header, body: reply }: Reply) -> Result<Children, ClientError> {
        ClientError::check(header.err)?;
        let mut input = Input::unbounded(&reply);
        let mut ranges = Vec::new();
        for _ in 0..input.read_count()?.unwrap_or(0) {
            let length = input.read_bytes()?.ok_or(JuteError::Null("a child's name"))?.len();
            // The length of a frame has 31 bits.
            let end = (reply.len() - input.rest().len()) as u32;
            ranges.push(end - length as u32..end);
        }
        ranges.sort_unstable_by_key(|range| name_at(&reply, range));
        Ok(Children { parent: parent.to_owned(), reply, ranges })
    }

    /// In their order.
    pub fn names(&self) -> impl Iterator<Item = &[u8]> {
        self.ranges.iter().map(|range| name_at(&self.reply, range))
    }

    /// Asks in the same order.
    pub fn retain(&mut self, mut is_kept: impl FnMut(&[u8]) -> bool) {
        self.ranges.retain(|range| is_kept(name_at(&self.reply, range)));
    }
}

pub fn child_path(parent: &str, name: &[u8]) -> String {
    [parent.trim_end_matches('/'), "/", &String::from_utf8_lossy(name)].concat()
}

#[expect(clippy::indexing_slicing, reason = "the name was read there")]
fn name_at<'a>(reply: &'a [u8], range: &Range<u32>) -> &'a [u8] {
    &reply[range.start as usize..range.end as usize]
}

/// Reads all replies, also after a refusal, so that the session stays usable.
fn list(zk: &mut ZooKeeper, paths: &[String]) -> Result<Vec<Reply>, ClientError> {
    let request = |path: &String| GetChildrenRequest { path: path.clone(), watch: false };
    let sent = paths.iter().map(|path| zk.send(OpCode::GetChildren, &request(path)));
    let xids = sent.collect::<Result<Vec<i32>, _>>()?;
    xids.into_iter().map(|xid| zk.receive(xid)).collect()
}
