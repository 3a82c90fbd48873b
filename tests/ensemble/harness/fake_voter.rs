//! A voter that exists only as packets. It answers a single real server that looks for a leader, and
//! remembers what that one says.

use std::io::{Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use crate::election::raw::{V1, hello, notification, try_read_notification};

/// The states in notifications.
pub const LOOKING: i32 = 0;
pub const FOLLOWING: i32 = 1;
pub const LEADING: i32 = 2;

/// What the voter says to a server that looks for a leader. The text is its configuration.
#[derive(Debug, Clone)]
pub enum Answer {
    /// That it is in this state, and has this vote: leader, zxid, round, epoch.
    Knows(i32, [i64; 4], String),
    /// That it looks for a leader too, and agrees.
    Agrees(String),
}

/// The voter. Its id is larger than that of the real server, so it makes the connections.
pub struct FakeVoter {
    /// Its port for learners.
    pub learners: TcpListener,
    shared: Arc<Shared>,
    thread: Option<JoinHandle<()>>,
}

struct Shared {
    id: i64,
    /// Its own election port.
    address: SocketAddr,
    /// The one of the real server.
    server: SocketAddr,
    answer: Mutex<Option<Answer>>,
    heard: Mutex<Vec<(i32, [i64; 4])>>,
    is_over: AtomicBool,
}

impl FakeVoter {
    /// A voter that talks to the server with this election port.
    pub fn new(id: i64, election_port: u16) -> FakeVoter {
        let listen = || TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let elections = listen();
        let shared = Arc::new(Shared {
            id,
            address: elections.local_addr().unwrap(),
            server: (Ipv4Addr::LOCALHOST, election_port).into(),
            answer: Mutex::default(),
            heard: Mutex::default(),
            is_over: AtomicBool::new(false),
        });
        let accepting = Arc::clone(&shared);
        let thread = thread::spawn(move || accepting.accept(&elections));
        FakeVoter { learners: listen(), shared, thread: Some(thread) }
    }

    /// Its line in a configuration.
    pub fn line(&self, role: &str) -> String {
        let Shared { id, address, .. } = &*self.shared;
        let learners = self.learners.local_addr().unwrap();
        format!("server.{id}={learners}:{}:{role}", address.port())
    }

    /// Sets the answer to a server that looks for a leader. Without one the voter is silent.
    pub fn says(&self, answer: impl Into<Option<Answer>>) {
        *self.shared.answer.lock().unwrap() = answer.into();
    }

    /// Looks for a leader, with this as its active configuration.
    pub fn ask(&self, config: &str) {
        let vote = [self.shared.id, 0, 1, 0];
        self.shared.connect(Some(&notification(LOOKING, vote, config)));
    }

    /// Says unasked that it is in this state, with this vote.
    pub fn tell(&self, state: i32, vote: [i64; 4], config: &str) {
        self.shared.connect(Some(&notification(state, vote, config)));
    }

    /// All that the server has said: its state and its vote.
    pub fn heard(&self) -> Vec<(i32, [i64; 4])> {
        self.shared.heard.lock().unwrap().clone()
    }
}

impl Drop for FakeVoter {
    fn drop(&mut self) {
        self.shared.is_over.store(true, Ordering::SeqCst);
        // Wakes the listener.
        let _ = TcpStream::connect(self.shared.address);
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}

impl Shared {
    /// Whoever connects has a smaller id, says so, and is called back.
    fn accept(self: &Arc<Shared>, listener: &TcpListener) {
        while let Ok((mut stream, _)) = listener.accept() {
            if self.is_over.load(Ordering::SeqCst) {
                return;
            }
            let _ = stream.set_read_timeout(Some(Duration::from_secs(1)));
            let _ = stream.read(&mut [0; 256]);
            drop(stream);
            self.connect(None);
        }
    }

    fn connect(self: &Arc<Shared>, first: Option<&[u8]>) {
        // A server that is just starting or ending will connect again.
        let Ok(mut stream) = TcpStream::connect(self.server) else { return };
        let mut bytes = hello(V1, self.id, &self.address.to_string());
        bytes.extend(first.unwrap_or_default());
        if stream.write_all(&bytes).is_ok() {
            let shared = Arc::clone(self);
            // It ends with the connection.
            thread::spawn(move || shared.listen(stream));
        }
    }

    fn listen(&self, mut stream: TcpStream) {
        while let Ok((state, vote, _)) = try_read_notification(&stream) {
            self.heard.lock().unwrap().push((state, vote));
            let answer = self.answer.lock().unwrap().clone().filter(|_| state == LOOKING);
            let bytes = match answer {
                Some(Answer::Knows(state, vote, config)) => notification(state, vote, &config),
                Some(Answer::Agrees(config)) => notification(LOOKING, vote, &config),
                None => continue,
            };
            let _ = stream.write_all(&bytes); // The next message ends this then.
        }
    }
}
