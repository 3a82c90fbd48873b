//! The link to the leader: a socket that many threads write to (`Learner.writePacket`,
//! `LearnerSender`).
//!
//! Packets are encoded into one buffer. [`SendQueue`] has the rules for sending: the sending thread
//! waits for the leader. With `learner.asyncSending` a separate thread sends.

use std::io::{self, Write};
use std::mem;
use std::sync::Arc;

use crate::common::net::send_queue::{Outgoing, SendQueue, Sent};
use crate::common::net::wire::Wire;
use crate::common::sync::Rank;
use crate::common::thread::{self, OwnedThread, ServerListener};
use crate::jute::{Jute, OutputExt};
use crate::message_tracker::MessageTracker;
use crate::packet_stream::PacketType;
use crate::proto::quorum::QuorumPacket;
use crate::proto::{ServerId, Zxid};

/// A larger buffer is freed after sending.
const KEEP_BYTES_MAX: usize = 512 << 10;

/// The writing half of the connection. Closing it also ends the reading half.
pub struct LeaderLink {
    packets: SendQueue<Packets>,
    messages: Option<Arc<MessageTracker>>,
}

#[derive(Default)]
struct Packets {
    bytes: Vec<u8>,
    /// The emptied buffer of the last batch, for reuse.
    spare: Vec<u8>,
    /// `learner.asyncSending`.
    has_thread: bool,
}

impl Outgoing for Packets {
    type Batch = Vec<u8>;

    fn take(&mut self) -> Option<Vec<u8>> {
        if self.bytes.is_empty() {
            return None;
        }
        let next = mem::take(&mut self.spare);
        Some(mem::replace(&mut self.bytes, next))
    }

    fn put_back(&mut self, mut rest: Vec<u8>) {
        rest.append(&mut self.bytes);
        self.bytes = rest;
    }

    fn sent(&mut self, mut batch: Vec<u8>) {
        batch.clear();
        if batch.capacity() <= KEEP_BYTES_MAX {
            self.spare = batch;
        }
    }

    fn clear(&mut self) {
        (self.bytes, self.spare) = (Vec::new(), Vec::new());
    }

    fn is_left_to_thread(&self, _batches: u32) -> bool {
        self.has_thread && !self.bytes.is_empty()
    }
}

/// The thread of `learner.asyncSending`. It ends when the link is closed.
pub struct LearnerSender {
    link: Arc<LeaderLink>,
    _thread: OwnedThread,
}

impl LeaderLink {
    /// Writes to `wire`, and notes in `messages` what it writes. Set the timeouts of `wire` before.
    pub fn new(wire: Wire, messages: Option<Arc<MessageTracker>>) -> Arc<LeaderLink> {
        let packets = SendQueue::new(Rank::Inbox, wire, Packets::default());
        Arc::new(LeaderLink { packets, messages })
    }

    /// The last packets of this connection, if they are remembered.
    pub fn messages(&self) -> Option<&Arc<MessageTracker>> {
        self.messages.as_ref()
    }

    /// Starts a thread, named for this server, that does all further sending.
    pub fn start_sending_thread(
        self: &Arc<Self>,
        server_id: ServerId,
        listener: &Arc<dyn ServerListener>,
    ) -> io::Result<LearnerSender> {
        let link = Arc::clone(self);
        let name = format!("LearnerSender:{server_id}");
        let thread = thread::spawn_critical(name, thread::STACK_BYTES, listener, move || {
            link.packets.run(write);
            log::info!("LearnerSender exited");
            Ok(())
        })?;
        self.packets.lock().has_thread = true;
        Ok(LearnerSender { link: Arc::clone(self), _thread: thread })
    }

    /// Sends packets together. Never fails: an error closes the link, and the thread that reads
    /// from the leader notices that.
    pub fn send(&self, packets: &[QuorumPacket]) {
        self.send_and_note(packets, || {});
    }

    /// Like [`Self::send`]. Calls `note` while no other packets can come in between, so that notes
    /// have the order of the packets. It must only work in memory.
    pub fn send_and_note(&self, packets: &[QuorumPacket], note: impl FnOnce()) {
        self.append(|buffer| {
            packets.iter().for_each(|packet| packet.encode(buffer));
            note();
        });
    }

    /// Like [`Self::send_and_note`], for whole packets that are encoded already.
    pub fn send_encoded(&self, packets: &[u8], note: impl FnOnce()) {
        self.append(|buffer| {
            buffer.extend_from_slice(packets);
            note();
        });
    }

    /// Sends an ACK for each zxid, because Java's leaders count them one by one.
    pub fn send_acks(&self, zxids: impl IntoIterator<Item = Zxid>) {
        self.append(|buffer| {
            for zxid in zxids {
                buffer.put_i32(PacketType::Ack.as_i32());
                buffer.put_i64(zxid.0);
                buffer.put_bytes(None);
                // No ids. Compat: Java writes the null list as -1, and reads both in the same way.
                buffer.put_i32(-1);
            }
        });
    }

    #[expect(clippy::indexing_slicing, reason = "encoding only appends")]
    fn append(&self, encode: impl FnOnce(&mut Vec<u8>)) {
        if self.is_closed() {
            return;
        }
        let mut packets = self.packets.lock();
        let encoded_before = packets.bytes.len();
        encode(&mut packets.bytes);
        if let Some(messages) = &self.messages {
            messages.sent_encoded(&packets.bytes[encoded_before..]);
        }
        drop(packets);
        self.packets.flush(write);
    }

    /// Whether [`LeaderLink::close`] was called or the leader has gone.
    pub fn is_closed(&self) -> bool {
        self.packets.is_closed()
    }

    /// Ends reading and writing. Any thread may call this.
    pub fn close(&self) {
        self.packets.close();
    }
}

/// Waits until the leader has taken the bytes.
#[expect(clippy::ptr_arg, reason = "the queue hands over its buffer")]
fn write(mut wire: &Wire, bytes: &mut Vec<u8>) -> Sent {
    match wire.write_all(bytes) {
        Ok(()) => Sent::All,
        Err(error) => {
            log::warn!("Closing connection to leader, exception during packet send: {error}");
            Sent::Failed
        }
    }
}

impl Drop for LearnerSender {
    fn drop(&mut self) {
        self.link.close();
    }
}

#[cfg(test)]
mod tests {
    use std::net::TcpStream;

    use super::*;
    use crate::common::net::wire;
    use crate::common::os::exit_code::ExitCode;
    use crate::common::waiting::wait_until;
    use crate::jute::Limits;
    use crate::packet_stream::PacketReader;
    use crate::proto::Epoch;

    struct NoListener;

    impl ServerListener for NoListener {
        fn notify_stopping(&self, thread: &str, _code: ExitCode, why: &str) {
            panic!("{thread}: {why}");
        }
    }

    fn pair() -> (Arc<LeaderLink>, PacketReader<TcpStream>) {
        let (wire, leader) = wire::testing::pair();
        (LeaderLink::new(wire, None), PacketReader::new(leader, Limits::default()))
    }

    fn packets_arrive_whole_and_in_each_threads_order(
        link: &Arc<LeaderLink>,
        leader: &mut PacketReader<TcpStream>,
    ) {
        let threads: Vec<_> = (0..4i64)
            .map(|thread| {
                let link = Arc::clone(link);
                std::thread::spawn(move || {
                    for n in 0..200 {
                        let zxid = Zxid::new(Epoch(thread), n);
                        if n % 2 == 0 {
                            link.send_acks([zxid]);
                        } else {
                            link.send(&[PacketType::Ping.packet(zxid, Some(Arc::from([7; 9])))]);
                        }
                    }
                })
            })
            .collect();
        let mut next = [0; 4];
        for _ in 0..800 {
            let packet = leader.read_packet().unwrap();
            let zxid = packet.zxid;
            let thread = zxid.epoch().0 as usize;
            assert_eq!(zxid.counter(), next[thread]);
            assert_eq!(packet.data.is_none(), next[thread] % 2 == 0);
            next[thread] += 1;
        }
        threads.into_iter().for_each(|thread| thread.join().unwrap());
    }

    #[test]
    fn many_threads_share_the_link() {
        let (link, mut leader) = pair();
        packets_arrive_whole_and_in_each_threads_order(&link, &mut leader);
        link.close();
        assert!(leader.read_packet().is_err());
        link.send_acks([Zxid(1)]);
    }

    #[test]
    fn a_thread_of_its_own_may_send() {
        let (link, mut leader) = pair();
        let listener: Arc<dyn ServerListener> = Arc::new(NoListener);
        let sender = link.start_sending_thread(ServerId(1), &listener).unwrap();
        packets_arrive_whole_and_in_each_threads_order(&link, &mut leader);
        drop(sender);
        assert!(link.is_closed());
    }

    #[test]
    fn a_leader_that_is_gone_closes_the_link() {
        let (link, leader) = pair();
        drop(leader);
        wait_until(|| {
            link.send_acks([Zxid(1)]);
            link.is_closed()
        });
    }
}
