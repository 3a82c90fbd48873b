//! A stage with its own thread: a queue, and an orderly end.

use std::sync::Arc;

use super::request_processor::RequestProcessor;
use crate::common::sync::linked_blocking_queue::Sender;
use crate::common::sync::{Mutex, Rank};
use crate::common::thread::OwnedThread;
use crate::server::request::Request;

/// A stage's thread with its queue, and the next stage. The queue is unbounded, because admission
/// limits the requests in the chain. Dropping a stage ends its thread as well. The next stage goes
/// on if it has another owner.
pub struct Stage<T = Box<Request>> {
    queue: Mutex<Option<Sender<T>>>,
    thread: Mutex<Option<OwnedThread>>,
    next: Arc<dyn RequestProcessor>,
}

impl<T> Stage<T> {
    /// `thread` takes work from `queue` until every sender is gone, and passes requests on to `next`.
    pub fn new(queue: Sender<T>, thread: OwnedThread, next: Arc<dyn RequestProcessor>) -> Stage<T> {
        Stage {
            queue: Mutex::new(Rank::Inbox, Some(queue)),
            thread: Mutex::new(Rank::Inbox, Some(thread)),
            next,
        }
    }

    /// A sender for the queue, so that each connection can queue without a lock; `None` after the
    /// stage has ended.
    pub fn sender(&self) -> Option<Sender<T>> {
        self.queue.lock().clone()
    }

    /// Queues work. After the stage has ended it is lost, because the server is stopping.
    pub(super) fn send_all(&self, work: impl Iterator<Item = T>) {
        match &*self.queue.lock() {
            Some(queue) => queue.send_all(work),
            None => work.for_each(drop),
        }
    }

    /// Finishes the queued work, ends the thread, and then the next stage.
    pub(super) fn end(&self) {
        let queue = self.queue.lock().take();
        drop(queue);
        let thread = self.thread.lock().take();
        drop(thread);
        self.next.shutdown();
    }
}

impl RequestProcessor for Stage {
    fn process_requests(&self, requests: &mut Vec<Box<Request>>) {
        self.send_all(requests.drain(..));
    }

    fn shutdown(&self) {
        self.end();
    }
}
