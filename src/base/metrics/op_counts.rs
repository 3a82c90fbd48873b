//! The counters of operations (Java 3.10: `ServerMetrics.OP_COUNT_*`).

use super::{Counter, MetricRef};
use crate::proto::OpCode;

/// The start of their names.
pub(super) const PREFIX: &str = "op_count_";

/// Declares [`OpCounts`]: each counter with its operations.
macro_rules! op_counts {
    ($($field:ident: $($op:ident)|+,)+) => {
        /// The operations that this server has carried out for its own clients.
        #[derive(Debug, Default)]
        pub struct OpCounts {
            $($field: Counter,)+
        }

        impl OpCounts {
            /// Counts one operation. Each read comes here, so this is a single addition.
            #[inline]
            pub fn count(&self, op: OpCode) {
                let counter = match op {
                    $($(OpCode::$op)|+ => &self.$field,)+
                    OpCode::Notification | OpCode::Auth | OpCode::Sasl | OpCode::Error => return,
                };
                counter.increment();
            }

            /// The total, and each counter.
            pub(super) fn metrics(&self) -> Vec<(&'static str, MetricRef<'_>)> {
                let total = [$(self.$field.get()),+].into_iter().fold(0, i64::wrapping_add);
                vec![
                    ("op_count_total", MetricRef::Sum(total)),
                    $((concat!("op_count_", stringify!($field)), MetricRef::Counter(&self.$field)),)+
                ]
            }
        }
    };
}

op_counts! {
    add_watch: AddWatch,
    check: Check,
    check_watches: CheckWatches,
    close_session: CloseSession,
    create: Create | Create2 | CreateContainer | CreateTtl,
    create_session: CreateSession,
    delete: Delete | DeleteContainer,
    exists: Exists,
    get_acl: GetAcl,
    get_all_children_number: GetAllChildrenNumber,
    get_children: GetChildren | GetChildren2,
    get_data: GetData,
    get_ephemerals: GetEphemerals,
    multi: Multi,
    multi_read: MultiRead,
    ping: Ping,
    reconfig: Reconfig,
    remove_watches: RemoveWatches,
    set_acl: SetAcl,
    set_data: SetData,
    set_watches: SetWatches | SetWatches2,
    sync: Sync,
    who_am_i: WhoAmI,
}
