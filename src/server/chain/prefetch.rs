//! Loads the requests of a batch into the processor's caches before they are applied.
//!
//! Another core has written a request last, and the cache of this one may have lost it. A stage that
//! takes one request after the other waits for each: for the request itself, then for the
//! transaction, then for its bytes. Loads that do not depend on each other overlap, so these loops
//! do one step for all requests before the next step.

use std::hint::black_box;

use super::request_processor::ToApply;
use crate::proto::multi::MultiOp;
use crate::proto::{Txn, TxnLogEntry};
use crate::request::Request;
use crate::request_body::RequestBody;
use crate::tree::DataTree;

/// The number of requests to load at once. More would push the first ones out of the nearest cache.
const AHEAD_MAX: usize = 64;

/// Loads what `Prep` needs: the nodes that the writes name.
pub(super) fn for_prep(tree: &DataTree, requests: &[Box<Request>]) {
    black_box(requests.iter().fold(0, |sum, request| sum ^ request.cxid));
    // A read only has to keep its order here.
    let writes = requests.iter().filter(|request| request.body.is_write());
    tree.prefetch(writes.filter_map(|request| request.body.path()));
    let ops = requests.iter().flat_map(|request| match &request.body {
        RequestBody::Multi(multi) => multi.ops.as_slice(),
        _ => &[],
    });
    tree.prefetch(ops.take(AHEAD_MAX).map(MultiOp::path));
}

/// Loads what the last stage needs: the transactions, and the nodes that they change.
pub(super) fn for_final(tree: &DataTree, work: &[ToApply]) {
    let work = work.get(..AHEAD_MAX).unwrap_or(work);
    let txns = || work.iter().filter_map(txn_of);
    black_box(txns().fold(0, |sum, entry| sum ^ entry.header.txn_type));
    tree.prefetch(txns().filter_map(|entry| entry.txn.path()));
    let parts = txns().flat_map(|entry| match &entry.txn {
        Txn::Multi(parts) => parts.as_slice(),
        _ => &[],
    });
    // Applying a check looks nothing up.
    let changes = parts.take(AHEAD_MAX).filter(|part| !matches!(part, Txn::CheckVersion(_)));
    tree.prefetch(changes.filter_map(Txn::path));
}

fn txn_of(next: &ToApply) -> Option<&TxnLogEntry> {
    match next {
        ToApply::Txn(entry) => Some(entry),
        ToApply::Request(request) => request.outcome.entry.as_deref(),
    }
}
