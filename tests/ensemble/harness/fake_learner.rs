//! A learner that exists only as packets, for testing a single server that others follow: a leader,
//! or a follower that serves observers.

use std::io;
use std::net::{SocketAddr, TcpStream};
use std::time::Instant;

use zabkeeper::jute::{Limits, OutputExt};
use zabkeeper::proto::quorum::QuorumPacket;
use zabkeeper::proto::{Epoch, OpCode, Zxid};
use zabkeeper::quorum::links::packet_stream::{PacketReader, PacketType, PacketWriter};

use crate::support::{TIMEOUT, wait_until};

/// One connection, from the learner's side.
pub struct FakeLearner {
    is_ours: bool,
    /// Packets from its leader.
    pub reader: PacketReader<TcpStream>,
    writer: PacketWriter<TcpStream>,
    /// The epoch of its leader.
    pub epoch: Epoch,
    /// The number of pings that it was sent, and did not answer.
    pub pings: usize,
}

impl FakeLearner {
    /// Connects, and sends the first packet (`kind`). The learner claims that its active
    /// configuration has this version.
    pub fn introduce(to: SocketAddr, kind: PacketType, sid: i64, config: i64) -> FakeLearner {
        FakeLearner::introduce_with(to, kind, sid, config, &[])
    }

    fn introduce_with(
        to: SocketAddr,
        kind: PacketType,
        sid: i64,
        config: i64,
        extension: &[u8],
    ) -> FakeLearner {
        let connect = || TcpStream::connect(to).ok();
        let stream = wait_until(TIMEOUT, connect).expect("the server listens for learners");
        stream.set_read_timeout(Some(TIMEOUT)).unwrap();
        let reader = PacketReader::new(stream.try_clone().unwrap(), Limits::default());
        let writer = PacketWriter::new(stream);
        let mut learner = FakeLearner { is_ours: false, reader, writer, epoch: Epoch(0), pings: 0 };
        let mut info = Vec::new();
        info.put_i64(sid);
        info.put_i32(0x10000);
        info.put_i64(config);
        info.extend_from_slice(extension);
        learner.send(kind, Zxid(0), Some(&info));
        learner
    }

    /// Connects with this last transaction, and reads nothing beyond LEADERINFO.
    pub fn connect(to: SocketAddr, kind: PacketType, sid: i64, last: Zxid) -> FakeLearner {
        FakeLearner::introduce(to, kind, sid, 0).accept_epoch(last)
    }

    /// The same as a follower that knows the packets of a hand-over, and has the lowest priority.
    pub fn connect_as_ours(to: SocketAddr, sid: i64, last: Zxid) -> FakeLearner {
        // The usual priority. It holds no clients, and answers no heartbeats.
        let mut traits = [0; 24];
        traits[0] = 1;
        let learner = FakeLearner::introduce_with(to, PacketType::FollowerInfo, sid, 0, &traits);
        FakeLearner { is_ours: true, ..learner }.accept_epoch(last)
    }

    fn accept_epoch(mut self, last: Zxid) -> FakeLearner {
        self.epoch = self.next(PacketType::LeaderInfo).zxid.epoch();
        let current_epoch = (last.epoch().0 as i32).to_be_bytes();
        self.send(PacketType::AckEpoch, last, Some(&current_epoch));
        self
    }

    /// Continues up to UPTODATE after an empty DIFF.
    pub fn follow(mut self) -> FakeLearner {
        self.next(PacketType::Diff);
        self.finish_sync()
    }

    /// Reads the rest of the history, and returns its packets. The last one is NEWLEADER.
    pub fn take_history(&mut self) -> Vec<QuorumPacket> {
        let mut history = Vec::new();
        while history.last().is_none_or(|last| !is(last, PacketType::NewLeader)) {
            let packet = self.receive().unwrap();
            if is(&packet, PacketType::Snap) {
                self.skip_snapshot();
            }
            history.push(packet);
        }
        history
    }

    /// Reads up to the signature.
    fn skip_snapshot(&mut self) {
        let mut read = Vec::new();
        while !read.ends_with(b"BenWasHere") {
            let mut byte = [0];
            io::Read::read_exact(&mut self.reader, &mut byte).unwrap();
            read.push(byte[0]);
        }
    }

    /// Continues with NEWLEADER, up to UPTODATE.
    pub fn finish_sync(mut self) -> FakeLearner {
        self.expect(PacketType::NewLeader, 0);
        self.accept_leader()
    }

    /// Accepts NEWLEADER, and continues up to UPTODATE.
    pub fn accept_leader(mut self) -> FakeLearner {
        self.send(PacketType::Ack, self.zxid(0), None);
        if self.is_ours {
            self.next(PacketType::HoldTimes);
        }
        self.next(PacketType::UpToDate);
        self.send(PacketType::Ack, self.zxid(0), None);
        self
    }

    fn zxid(&self, counter: i64) -> Zxid {
        Zxid::new(self.epoch, counter)
    }

    /// Sends a packet. If the other side has closed, the next one that is expected from it tells.
    pub fn send(&mut self, kind: PacketType, zxid: Zxid, data: Option<&[u8]>) {
        let _ = self.writer.write(kind, zxid, data);
        let _ = self.writer.flush();
    }

    /// Answers the leader's next probe, and drops the packets before it.
    pub fn answer_probe(&mut self) {
        loop {
            let packet = self.reader.read_packet().unwrap();
            if is(&packet, PacketType::Ping) && packet.zxid < Zxid::NONE {
                return self.send(PacketType::Ping, packet.zxid, Some(&[]));
            }
        }
    }

    /// The next packet that is neither a ping nor the digest of a tree.
    pub fn receive(&mut self) -> io::Result<QuorumPacket> {
        // Pings keep the socket's own timeout from ever ending.
        let deadline = Instant::now() + 3 * TIMEOUT;
        loop {
            assert!(Instant::now() < deadline, "the leader sends nothing but pings");
            let packet = self.reader.read_packet()?;
            if is(&packet, PacketType::Ping) {
                self.pings += 1;
            } else if !is(&packet, PacketType::TreeDigest) {
                return Ok(packet);
            }
        }
    }

    /// The next packet, which has this type.
    #[track_caller]
    pub fn next(&mut self, kind: PacketType) -> QuorumPacket {
        let packet = self.receive().unwrap();
        assert_eq!(PacketType::from_i32(packet.packet_type), Some(kind), "{packet:?}");
        packet
    }

    /// The next packet, which has this type, and a zxid of the leader's epoch.
    #[track_caller]
    pub fn expect(&mut self, kind: PacketType, counter: i64) -> QuorumPacket {
        let packet = self.next(kind);
        assert_eq!(packet.zxid, self.zxid(counter));
        packet
    }

    /// Waits until the leader has dealt with everything that it was sent, and returns what it has sent
    /// by then. Ends early if the connection does. It asks for `session`, which must live, of a leader
    /// that logs no moves: no other answer comes without a quorum.
    pub fn await_reactions(&mut self, session: i64) -> Vec<QuorumPacket> {
        let mut seen = Vec::new();
        // A leader may answer a request before it counts the acknowledgements that came with it.
        for _ in 0..2 {
            self.revalidate(session);
            loop {
                match self.receive() {
                    Ok(packet) if is(&packet, PacketType::Revalidate) => break,
                    Ok(packet) => seen.push(packet),
                    Err(_) => return seen,
                }
            }
        }
        seen
    }

    /// Asks whether a session lives.
    pub fn revalidate(&mut self, session: i64) {
        let mut data = session.to_be_bytes().to_vec();
        data.put_i32(30_000);
        self.send(PacketType::Revalidate, Zxid(-1), Some(&data));
    }

    /// Passes a client's request on, and returns its bytes.
    pub fn request(&mut self, op: OpCode) -> Vec<u8> {
        let mut data = 7i64.to_be_bytes().to_vec();
        data.put_i32(1);
        data.put_i32(op.as_i32());
        data.put_str("/a");
        self.send(PacketType::Request, Zxid(-1), Some(&data));
        data
    }

    /// The other side closes without another packet.
    #[track_caller]
    pub fn expect_end(&mut self) {
        if let Ok(packet) = self.receive() {
            panic!("{packet:?}");
        }
    }
}

/// Whether a packet has this type.
pub fn is(packet: &QuorumPacket, kind: PacketType) -> bool {
    packet.packet_type == kind.as_i32()
}
