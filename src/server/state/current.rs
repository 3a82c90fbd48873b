//! `Current`: leads services that live as long as the process to an object that does not, such as
//! the server of the current role (Java: the field `zkServer` of `JettyAdminServer`).

use std::sync::{Arc, Weak};

use super::zk_database::ZkDatabase;
use crate::common::sync::{Mutex, Rank};
use crate::proto::Acl;
use crate::request::Request;

/// Leads to the current `T`, for example the server of the current role. Does not keep it alive.
pub struct Current<T> {
    now: Mutex<Weak<T>>,
    /// See [`Current::root_acl`].
    root_acl: Mutex<Option<Arc<[Acl]>>>,
    /// The syncs and reads that one role leaves to the next.
    pub held_requests: Mutex<Vec<Request>>,
}

impl<T> Default for Current<T> {
    fn default() -> Current<T> {
        Current {
            now: Mutex::new(Rank::Leaf, Weak::new()),
            root_acl: Mutex::new(Rank::Leaf, None),
            held_requests: Mutex::new(Rank::Leaf, Vec::new()),
        }
    }
}

impl<T> Current<T> {
    /// The current object, if it still exists.
    pub fn get(&self) -> Option<Arc<T>> {
        self.now.lock().upgrade()
    }

    /// Sets the next object.
    pub fn set(&self, next: &Arc<T>) {
        *self.now.lock() = Arc::downgrade(next);
    }

    /// The ACL of `/` when [`remember_root_acl`](Self::remember_root_acl) was called last; `None`
    /// before. It decides about operators while no server runs: the tree may be empty then, because
    /// the member is taking over another one, and an empty tree allows everything.
    pub fn root_acl(&self) -> Option<Arc<[Acl]>> {
        self.root_acl.lock().clone()
    }

    /// Call it when the data is loaded, and at the start and the end of each role.
    pub fn remember_root_acl(&self, db: &ZkDatabase) {
        let acl = db.tree().node("/").map(|root| Arc::clone(root.acl()));
        if acl.is_some() {
            *self.root_acl.lock() = acl;
        }
    }
}
