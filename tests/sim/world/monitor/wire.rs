//! Cuts one direction of a connection between servers into messages.

use std::net::SocketAddrV4;

use zabkeeper::jute::JuteError;
use zabkeeper::quorum::links::packet_stream::{PacketRef, PacketType, packets};

use super::Verdict;

/// The first byte of a packet of SASL, and of the first message on an election port. All others
/// begin with a small number.
const SASL: u8 = 0x5f;
const INITIAL_MESSAGE: u8 = 0xff;
/// The last path of a snapshot, and the signature. No client writes this.
const SNAPSHOT_END: &[u8] = b"\0\0\0\x01/\0\0\0\x0aBenWasHere";

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Port {
    Quorum,
    ObserverMaster,
    Election,
}

impl Port {
    /// Reconfigurations move the ports up.
    pub fn of(address: SocketAddrV4) -> Option<Port> {
        match address.port() {
            2191 => Some(Port::ObserverMaster),
            2888..3888 => Some(Port::Quorum),
            3888..4888 => Some(Port::Election),
            _ => None,
        }
    }
}

pub enum Message<'a> {
    Packet(PacketType, PacketRef<'a>),
    Notification(&'a [u8]),
}

#[derive(Default)]
pub struct Stream {
    unread: Vec<u8>,
    is_in_snapshot: bool,
}

impl Stream {
    /// Passes each message that `bytes` complete to `take`.
    pub fn read(
        &mut self,
        port: Port,
        bytes: &[u8],
        mut take: impl FnMut(Message<'_>) -> Verdict,
    ) -> Verdict {
        self.unread.extend_from_slice(bytes);
        let mut rest = &self.unread[..];
        while let Some(&first) = rest.first() {
            let used = if self.is_in_snapshot {
                let end = rest.windows(SNAPSHOT_END.len()).position(|part| part == SNAPSHOT_END);
                self.is_in_snapshot = end.is_none();
                let skipped = rest.len().saturating_sub(SNAPSHOT_END.len());
                end.map(|at| at + SNAPSHOT_END.len()).or((skipped > 0).then_some(skipped))
            } else if first == SASL {
                buffer_end(rest, 12)
            } else if port == Port::Election && first == INITIAL_MESSAGE {
                buffer_end(rest, 16)
            } else if port == Port::Election {
                let Some(end) = buffer_end(rest, 0) else { break };
                take(Message::Notification(&rest[4..end]))?;
                Some(end)
            } else {
                let packet = match packets(rest).next().unwrap() {
                    Ok(packet) => packet,
                    Err(JuteError::Eof { .. }) => break,
                    Err(error) => return Err(("well-formed", error.to_string())),
                };
                let kind = PacketType::from_i32(packet.packet_type)
                    .ok_or_else(|| ("well-formed", format!("type {}", packet.packet_type)))?;
                self.is_in_snapshot = kind == PacketType::Snap;
                take(Message::Packet(kind, packet))?;
                Some(packet.bytes.len())
            };
            let Some(used) = used else { break };
            rest = &rest[used..];
        }
        let used = self.unread.len() - rest.len();
        self.unread.drain(..used);
        Ok(())
    }
}

/// The end of the buffer whose length stands at `at`, if all of it is there.
pub fn buffer_end(bytes: &[u8], at: usize) -> Option<usize> {
    let length = i32::from_be_bytes(*bytes.get(at..)?.first_chunk()?);
    Some(at + 4 + length.max(0) as usize).filter(|end| *end <= bytes.len())
}
