//! The commands about nodes: create, get, set, stat, ls, delete and deleteall.

use std::collections::VecDeque;

use super::context::Context;
use super::failure::{CallError, Failure, KeeperException};
use super::zoo_keeper::{Pending, ZooKeeper};
use super::{subtree, texts};
use crate::common::text::java_number::{parse_int, parse_long};
use crate::proto::multi::{MultiResponse, MultiResult};
use crate::proto::{Acl, Code, CreateMode, EphemeralType};
use crate::tools::default_parser::CommandLine;

/// The second token; the table of the commands promises it to most.
pub(super) fn path(line: &CommandLine) -> &str {
    line.arg(1)
}

/// `-v`, or -1 for any.
pub(super) fn version(line: &CommandLine) -> Result<i32, Failure> {
    let version = line.value("v").map(|text| parse_int(text).ok_or_else(|| Failure::number(text)));
    version.unwrap_or(Ok(-1))
}

/// `CreateCommand`
pub(super) fn create(line: &CommandLine, context: &mut Context<'_>) -> Result<(), Failure> {
    let (mode, ttl_ms) = create_mode(line)?;
    let path = path(line);
    let data = line.args.get(2).map(String::as_bytes);
    let acl = match line.args.get(3) {
        Some(text) => texts::parse_acl(text, |line| context.complain(&line)),
        None => Acl::open_unsafe(),
    };
    let created = context.zk.create(path, data, &acl, mode, ttl_ms);
    match &created {
        Err(CallError::Keeper(error)) if error.code == Code::InvalidAcl => {
            context.complain(&error.message());
        }
        Err(CallError::Keeper(error)) if error.code == Code::EphemeralOnLocalSession => {
            context.complain("Unable to create ephemeral node on a local session");
        }
        _ => {}
    }
    let created = created?;
    context.out.note(&format!("Created {created}"));
    Ok(())
}

/// The kind of node that the options ask for, and its time to live.
fn create_mode(line: &CommandLine) -> Result<(CreateMode, i64), Failure> {
    let [is_ephemeral, is_sequential, is_container, has_ttl] =
        ["e", "s", "c", "t"].map(|option| line.has_option(option));
    let refused = |why: &str| Err(Failure::new(why));
    if is_container && (is_ephemeral || is_sequential) {
        return refused(
            "-c cannot be combined with -s or -e. Containers cannot be ephemeral or sequential.",
        );
    }
    let Some(ttl_ms) = line.value("t").map_or(Some(0), parse_long) else {
        return refused("-t argument must be a long value");
    };
    if has_ttl && is_ephemeral {
        return refused("TTLs cannot be used with Ephemeral znodes");
    }
    if has_ttl && is_container {
        return refused("TTLs cannot be used with Container znodes");
    }
    if has_ttl && EphemeralType::ttl_owner(ttl_ms).is_none() {
        let max = EphemeralType::TTL_MAX;
        return Err(Failure::new(format!("ttl must be positive and cannot be larger than: {max}")));
    }
    let mode = match (is_ephemeral, is_sequential, has_ttl) {
        _ if is_container => CreateMode::Container,
        (true, true, _) => CreateMode::EphemeralSequential,
        (true, false, _) => CreateMode::Ephemeral,
        (false, true, true) => CreateMode::PersistentSequentialWithTtl,
        (false, true, false) => CreateMode::PersistentSequential,
        (false, false, true) => CreateMode::PersistentWithTtl,
        (false, false, false) => CreateMode::Persistent,
    };
    Ok((mode, ttl_ms))
}

/// `GetCommand`
pub(super) fn get(line: &CommandLine, context: &mut Context<'_>) -> Result<(), Failure> {
    let (data, stat) = context.zk.data(path(line), line.has_option("w"))?;
    let data = data.as_deref().unwrap_or(b"null");
    let text = if line.has_option("x") {
        texts::hex_dump(data)
    } else if line.has_option("b") {
        texts::base64(data)
    } else {
        String::from_utf8_lossy(data).into_owned()
    };
    context.out.println(format_args!("{text}"));
    if line.has_option("s") {
        context.out.print(format_args!("{}", texts::stat(&stat)));
    }
    Ok(())
}

/// `SetCommand`
pub(super) fn set(line: &CommandLine, context: &mut Context<'_>) -> Result<(), Failure> {
    let text = line.arg(2);
    let data = match line.has_option("b") {
        true => texts::from_base64(text)?,
        false => text.as_bytes().to_vec(),
    };
    let stat = context.zk.set_data(path(line), &data, version(line)?)?;
    if line.has_option("s") {
        context.out.print(format_args!("{}", texts::stat(&stat)));
    }
    Ok(())
}

/// `StatCommand`
pub(super) fn stat(line: &CommandLine, context: &mut Context<'_>) -> Result<(), Failure> {
    let path = path(line);
    let stat = context.zk.exists(path, line.has_option("w"))?;
    let stat = stat.ok_or_else(|| KeeperException::new(Code::NoNode, path))?;
    context.out.print(format_args!("{}", texts::stat(&stat)));
    Ok(())
}

/// `LsCommand`
pub(super) fn ls(line: &CommandLine, context: &mut Context<'_>) -> Result<(), Failure> {
    let out = &mut *context.out;
    if line.has_option("?") {
        out.print(format_args!(
            "usage: ls [options] path\n -?   help\n -R   recurse\n -s   stat\n -w   watch\n"
        ));
    }
    if line.args.len() < 2 {
        return Err(Failure::new("ls [-s] [-w] [-R] path"));
    }
    let (path, watch) = (path(line), line.has_option("w"));
    if line.has_option("R") {
        return subtree::visit(context.zk, path, watch, |path| {
            out.println(format_args!("{path}"));
            Ok(!out.is_closed())
        });
    }
    let (children, stat) = context.zk.children(path, watch)?;
    out.println(format_args!("{}", texts::list(&subtree::sorted(children))));
    if line.has_option("s") {
        out.print(format_args!("{}", texts::stat(&stat)));
    }
    Ok(())
}

/// `DeleteCommand`
pub(super) fn delete(line: &CommandLine, context: &mut Context<'_>) -> Result<(), Failure> {
    if line.args.len() > 2 {
        // Compat: Java prints this, and ignores the version.
        context.complain(
            "'delete path [version]' has been deprecated. Please use 'delete [-v version] path' \
             instead.",
        );
    }
    Ok(context.zk.delete(path(line), version(line)?)?)
}

/// The number of nodes that one request deletes, unless `-b` says otherwise.
const BATCH: i32 = 1000;
/// The number of requests that may be in flight.
const RATE_LIMIT: usize = 10;

/// `DeleteAllCommand`
pub(super) fn delete_all(line: &CommandLine, context: &mut Context<'_>) -> Result<(), Failure> {
    let batch = line.value("b").map_or(Some(BATCH), parse_int);
    let batch = batch.ok_or_else(|| Failure::new("-b argument must be an int value"))?;
    let mut tree = subtree::list(context.zk, path(line))?;
    // Leaves first.
    tree.reverse();
    match usize::try_from(batch) {
        Ok(batch) if batch > 0 => {
            if !delete_in_batches(context.zk, &tree, batch)? {
                context.complain("Failed to delete some node(s) in the subtree!");
            }
        }
        _ => {
            for path in &tree {
                context.zk.delete(path, -1)?;
            }
        }
    }
    Ok(())
}

/// Returns whether all nodes were deleted. Sends no more after a failure.
fn delete_in_batches(zk: &ZooKeeper, tree: &[String], batch: usize) -> Result<bool, CallError> {
    let mut in_flight: VecDeque<Pending> = VecDeque::new();
    let mut is_success = true;
    for paths in tree.chunks(batch) {
        if in_flight.len() == RATE_LIMIT {
            is_success &= in_flight.pop_front().is_none_or(|reply| has_succeeded(&reply));
        }
        if !is_success {
            break;
        }
        in_flight.push_back(zk.delete_all(paths)?);
    }
    for reply in in_flight {
        is_success &= has_succeeded(&reply);
    }
    Ok(is_success)
}

fn has_succeeded(reply: &Pending) -> bool {
    let Ok(Ok(reply)) = reply.recv() else { return false };
    let response = reply.decode::<MultiResponse>();
    response.is_ok_and(|response| {
        !response.results.iter().any(|result| matches!(result, MultiResult::Error(_)))
    })
}

/// `GetEphemeralsCommand`
pub(super) fn get_ephemerals(line: &CommandLine, context: &mut Context<'_>) -> Result<(), Failure> {
    let prefix = line.args.get(1).map_or("/", String::as_str);
    let ephemerals = context.zk.ephemerals(prefix)?;
    context.out.println(format_args!("{}", texts::list(&ephemerals)));
    Ok(())
}

/// `GetAllChildrenNumberCommand`
pub(super) fn get_all_children_number(
    line: &CommandLine,
    context: &mut Context<'_>,
) -> Result<(), Failure> {
    let number = context.zk.all_children_number(path(line))?;
    context.out.println(format_args!("{number}"));
    Ok(())
}
