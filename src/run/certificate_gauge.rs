//! The gauge with the end of this server's certificates. Java has none.
//!
//! It belongs to the process, because a member whose certificate has ended gets no role.

use std::sync::Arc;

use crate::admin::ProcessView;
use crate::metrics::MetricValue;
use crate::server::cnxn::server_slot::ServerSlot;

/// Registers it, if the server has a certificate. It follows renewed files.
pub(super) fn register(slot: &Arc<ServerSlot>, process: &Arc<ProcessView>) {
    let gauges = &slot.metrics().process_gauges;
    let (slot, process) = (Arc::downgrade(slot), Arc::downgrade(process));
    let read = move || {
        let client = slot.upgrade().and_then(|slot| slot.tls()?.first_to_expire());
        let quorum = process.upgrade().and_then(|it| it.member()?.view_report().certificate);
        let sides = [("client", client), ("quorum", quorum)].into_iter();
        Vec::from_iter(sides.filter_map(|(side, certificate)| {
            Some((side.to_owned(), MetricValue::Integer(certificate?.until.0 / 1000)))
        }))
    };
    if !read().is_empty() {
        gauges.register_set("certificate_expiry_timestamp_seconds", read);
    }
}
