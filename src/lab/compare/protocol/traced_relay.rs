//! The relay of local clusters, on a thread of this process.

use std::sync::Arc;
use std::thread::{self, JoinHandle};

use anyhow::{Context, Result};
use crossbeam_channel::{Receiver, Sender, TryRecvError, bounded};
use parking_lot::Mutex;

use crate::cluster::{Relay, Route};
use crate::trace::Message;

/// Far more than a step has. A server that floods its peers then fails by the step's timeout.
const MESSAGES_MAX: usize = 50_000;

/// Dropping it closes all its connections.
pub(super) struct TracedRelay {
    /// The messages that nobody has taken yet.
    pub(super) messages: Arc<Mutex<Vec<Message>>>,
    routes: Option<Sender<Vec<Route>>>,
    results: Receiver<Result<()>>,
    thread: Option<JoinHandle<()>>,
}

impl TracedRelay {
    pub(super) fn start() -> TracedRelay {
        let messages = Arc::new(Mutex::new(Vec::new()));
        let (routes, wanted) = bounded(1);
        let (answers, results) = bounded(1);
        let shared = Arc::clone(&messages);
        let thread = thread::spawn(move || {
            let _ = answers.try_send(run(&wanted, &answers, &shared)); // The owner may be gone.
        });
        TracedRelay { messages, routes: Some(routes), results, thread: Some(thread) }
    }

    /// Returns when these routes count.
    pub(super) fn set_routes(&self, routes: Vec<Route>) -> Result<()> {
        if let Some(sender) = &self.routes {
            let _ = sender.send(routes); // A thread that has ended has left its error in `results`.
        }
        self.results.recv().context("the relay has ended")?
    }
}

impl Drop for TracedRelay {
    fn drop(&mut self) {
        self.routes = None;
        let _ = self.thread.take().map(JoinHandle::join); // A panic has been printed.
    }
}

fn run(
    wanted: &Receiver<Vec<Route>>,
    answers: &Sender<Result<()>>,
    messages: &Mutex<Vec<Message>>,
) -> Result<()> {
    let mut relay = Relay::new();
    loop {
        match wanted.try_recv() {
            Ok(routes) => answers.send(relay.set_routes(&routes).context("the relay"))?,
            Err(TryRecvError::Empty) => {}
            Err(TryRecvError::Disconnected) => return Ok(()),
        }
        relay.serve(&mut |message| {
            let mut messages = messages.lock();
            if messages.len() < MESSAGES_MAX {
                messages.push(message);
            }
        })?;
    }
}
