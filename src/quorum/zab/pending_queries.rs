//! The pending queries to a leader, with the clients and observers that wait for the answers:
//! `sync`s and sessions of this follower's clients, and those of its observers (Java:
//! `pendingSyncs`, and `pendingRevalidations` of `Learner` and of `ObserverMaster`).
//!
//! A SYNC packet has no number: it answers the oldest query. A REVALIDATE packet names the
//! session, so it answers the oldest query about that session. Note a query at the moment when
//! it enters the queue of packets to the leader.
//!
//! Deliberate difference: Java compares an answer about a session only with the oldest query of
//! all observers, and takes any other answer for one to its own clients. So a query of its own
//! about the same session takes the observer's answer, and an answer out of order is lost.

use std::collections::{HashMap, VecDeque};

use crate::proto::SessionId;

/// The client or observer that waits for an answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Requester<C, O> {
    /// A client of this server.
    Client(C),
    /// An observer that follows this server.
    Observer(O),
    /// A client's former connection. The client asks again over a newer one.
    Superseded,
}

/// The pending queries, oldest first. `S` is a client's sync, `C` a client's connection, and `O` an
/// observer.
#[derive(Debug)]
pub struct PendingQueries<S, C, O> {
    syncs: VecDeque<Requester<S, O>>,
    sessions: HashMap<SessionId, VecDeque<Requester<C, O>>>,
}

impl<S, C, O> Default for PendingQueries<S, C, O> {
    fn default() -> Self {
        PendingQueries { syncs: VecDeque::new(), sessions: HashMap::new() }
    }
}

impl<S, C, O> PendingQueries<S, C, O> {
    /// Notes a `sync`.
    pub fn ask_sync(&mut self, requester: Requester<S, O>) {
        self.syncs.push_back(requester);
    }

    /// Notes a query about a session. Returns the client's former connection, which will get no
    /// answer any more.
    pub fn ask_session(&mut self, id: SessionId, requester: Requester<C, O>) -> Option<C> {
        let open = self.sessions.entry(id).or_default();
        let mut former = None;
        if matches!(requester, Requester::Client(_)) {
            // At most one of them is a client's, and it is the last one.
            let older = open.iter_mut().rev().find(|older| matches!(older, Requester::Client(_)));
            if let Some(Requester::Client(older)) =
                older.map(|older| std::mem::replace(older, Requester::Superseded))
            {
                former = Some(older);
            }
        }
        open.push_back(requester);
        former
    }

    /// Closes the oldest `sync` and returns its requester; `None` if no `sync` is open.
    pub fn sync_answered(&mut self) -> Option<Requester<S, O>> {
        self.syncs.pop_front()
    }

    /// The number of sessions whose answer is due.
    pub fn session_count(&self) -> usize {
        self.sessions.len()
    }

    /// Closes the query that this answer belongs to, and returns its requester; `None` if nobody
    /// has asked.
    pub fn session_answered(&mut self, id: SessionId) -> Option<Requester<C, O>> {
        let open = self.sessions.get_mut(&id)?;
        let requester = open.pop_front();
        if open.is_empty() {
            self.sessions.remove(&id);
        }
        requester
    }
}

#[cfg(test)]
mod tests {
    use super::Requester::{Client, Observer, Superseded};
    use super::*;

    type Queries = PendingQueries<i32, &'static str, &'static str>;

    #[test]
    fn syncs_are_answered_in_their_order() {
        let mut queries = Queries::default();
        queries.ask_sync(Client(1));
        queries.ask_sync(Observer("a"));
        queries.ask_sync(Client(2));
        let answered: Vec<_> = std::iter::from_fn(|| queries.sync_answered()).collect();
        assert_eq!(answered, [Client(1), Observer("a"), Client(2)]);
    }

    #[test]
    fn answers_about_sessions_find_who_asked_first() {
        let mut queries = Queries::default();
        let (one, two) = (SessionId(1), SessionId(2));
        assert_eq!(queries.ask_session(one, Observer("a")), None);
        assert_eq!(queries.ask_session(two, Observer("a")), None);
        assert_eq!(queries.ask_session(one, Client("c")), None);
        assert_eq!(queries.ask_session(one, Observer("b")), None);
        // A leader may answer about another session first.
        assert_eq!(queries.session_answered(two), Some(Observer("a")));
        assert_eq!(queries.session_answered(two), None);
        assert_eq!(queries.session_answered(one), Some(Observer("a")));
        assert_eq!(queries.session_answered(one), Some(Client("c")));
        assert_eq!(queries.session_answered(one), Some(Observer("b")));
        assert!(queries.sessions.is_empty());
    }

    #[test]
    fn only_the_latest_connection_of_a_client_is_answered() {
        let mut queries = Queries::default();
        let id = SessionId(1);
        assert_eq!(queries.ask_session(id, Client("old")), None);
        assert_eq!(queries.ask_session(id, Observer("a")), None);
        assert_eq!(queries.ask_session(id, Client("new")), Some("old"));
        assert_eq!(queries.ask_session(id, Client("newer")), Some("new"));
        let answered: Vec<_> = std::iter::from_fn(|| queries.session_answered(id)).collect();
        assert_eq!(answered, [Superseded, Observer("a"), Superseded, Client("newer")]);
    }
}
