//! A non-blocking connection of the generator. Makes one read and one write per wake-up, finds
//! frames without copying them, and keeps the rest for the next time.

use std::io::{self, Read, Write};
use std::net::TcpStream;

use super::tls_link::{SEALED_BYTES, TlsLink, is_retry};
use crate::client::Endpoint;

/// The longest reply to accept. A longer length field is garbage.
const FRAME_BYTES_MAX: usize = 1 << 30;
/// Space for one read, shared by the sessions of a thread.
const SCRATCH_BYTES: usize = 256 * 1024;

/// The read buffers that the links of a thread share.
pub struct Scratch {
    plain: Vec<u8>,
    /// For links with TLS.
    sealed: Vec<u8>,
}

impl Default for Scratch {
    fn default() -> Scratch {
        Scratch { plain: vec![0; SCRATCH_BYTES], sealed: Vec::new() }
    }
}

/// A connection with its unsent and its half-received bytes.
pub struct Link {
    stream: TcpStream,
    tls: Option<Box<TlsLink>>,
    /// Requests to send. The bytes before `sent` have left already.
    out: Vec<u8>,
    sent: usize,
    /// The beginning of an incomplete frame.
    partial: Vec<u8>,
}

/// The result of a read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Received {
    /// The connection is open, whether anything was read or not.
    Open,
    /// The server closed the connection.
    Closed,
}

impl Link {
    /// Wraps a stream that is connected to `server`, or will be. Does not change its blocking mode.
    /// The first [`Link::flush`] begins the handshake of TLS, and [`Link::receive`] goes on with it.
    pub fn new(stream: TcpStream, server: &Endpoint) -> io::Result<Link> {
        let tls = server.tls_session()?.map(|session| Box::new(TlsLink::new(session)));
        Ok(Link { stream, tls, out: Vec::new(), sent: 0, partial: Vec::new() })
    }

    /// The socket.
    pub fn stream(&self) -> &TcpStream {
        &self.stream
    }

    /// The buffer for new requests; [`Link::flush`] sends it.
    pub fn out(&mut self) -> &mut Vec<u8> {
        &mut self.out
    }

    /// Sends as much as the socket accepts, with one system call. Returns true when nothing is
    /// left.
    pub fn flush(&mut self) -> io::Result<bool> {
        if let Some(tls) = &mut self.tls {
            if !self.out.is_empty() {
                tls.write(&self.out)?;
                self.out.clear();
            }
            return tls.send(&self.stream);
        }
        let unsent = self.out.get(self.sent..).unwrap_or_default();
        if !unsent.is_empty() {
            match self.stream.write(unsent) {
                Ok(count) => self.sent += count,
                Err(error) if is_retry(&error) => {}
                Err(error) => return Err(error),
            }
        }
        if self.sent >= self.out.len() {
            self.out.clear();
            self.sent = 0;
            return Ok(true);
        }
        Ok(false)
    }

    /// Reads the available bytes with one system call, and passes each whole frame (without its
    /// length) to `each`.
    pub fn receive(
        &mut self,
        scratch: &mut Scratch,
        mut each: impl FnMut(&[u8]),
    ) -> io::Result<Received> {
        let kept = self.partial.len();
        let wanted = match self.partial.first_chunk::<4>() {
            Some(prefix) => kept.max(4 + frame_length(*prefix)?),
            None => kept,
        };
        if scratch.plain.len() < wanted + SCRATCH_BYTES / 2 {
            scratch.plain.resize(wanted + SCRATCH_BYTES, 0);
        }
        let (head, free_space) = scratch.plain.split_at_mut(kept);
        let read = match &mut self.tls {
            None => self.stream.read(free_space),
            Some(tls) => {
                scratch.sealed.resize(SEALED_BYTES, 0);
                tls.receive(&self.stream, &mut scratch.sealed, free_space)
            }
        };
        let count = match read {
            Ok(0) => return Ok(Received::Closed),
            Ok(count) => count,
            Err(error) if is_retry(&error) => return Ok(Received::Open),
            Err(error) => return Err(error),
        };
        head.copy_from_slice(&self.partial);
        self.partial.clear();
        let mut rest = scratch.plain.get(..kept + count).unwrap_or_default();
        while let Some((prefix, after)) = rest.split_first_chunk::<4>() {
            match after.split_at_checked(frame_length(*prefix)?) {
                Some((frame, next)) => {
                    each(frame);
                    rest = next;
                }
                None => break,
            }
        }
        self.partial.extend_from_slice(rest);
        Ok(Received::Open)
    }
}

fn frame_length(prefix: [u8; 4]) -> io::Result<usize> {
    let length = i32::from_be_bytes(prefix);
    usize::try_from(length)
        .ok()
        .filter(|length| *length <= FRAME_BYTES_MAX)
        .ok_or_else(|| io::Error::new(io::ErrorKind::InvalidData, format!("frame of {length}")))
}

/// The xid and error code at the start of a reply; `None` if it is too short.
pub fn reply_xid_and_err(frame: &[u8]) -> Option<(i32, i32)> {
    let (xid, rest) = frame.split_first_chunk::<4>()?;
    let (_zxid, rest) = rest.split_first_chunk::<8>()?;
    let (err, _) = rest.split_first_chunk::<4>()?;
    Some((i32::from_be_bytes(*xid), i32::from_be_bytes(*err)))
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    fn pair() -> (Link, TcpStream) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let client = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        let server = listener.local_addr().unwrap().into();
        (Link::new(client, &server).unwrap(), listener.accept().unwrap().0)
    }

    #[test]
    fn frames_are_cut_wherever_the_reads_end() {
        let (mut link, mut server) = pair();
        let mut scratch = Scratch::default();
        let mut frames: Vec<Vec<u8>> = Vec::new();
        let bytes = [0, 0, 0, 2, 5, 6, 0, 0, 0, 0, 0, 0, 0, 1, 7];
        for (index, byte) in bytes.iter().enumerate() {
            server.write_all(&[*byte]).unwrap();
            link.receive(&mut scratch, |frame| frames.push(frame.to_vec())).unwrap();
            let whole = [5, 9, 14].iter().filter(|end| index >= **end).count();
            assert_eq!(frames.len(), whole, "after byte {index}");
        }
        assert_eq!(frames, [vec![5, 6], vec![], vec![7]]);
        drop(server);
        assert_eq!(link.receive(&mut scratch, |_| ()).unwrap(), Received::Closed);
    }

    #[test]
    fn a_long_frame_grows_the_scratch() {
        let (mut link, mut server) = pair();
        let writer = std::thread::spawn(move || {
            server.write_all(&1_000_000i32.to_be_bytes()).unwrap();
            server.write_all(&vec![1; 1_000_000]).unwrap();
        });
        let (mut scratch, mut length) = (Scratch::default(), 0);
        while length == 0 {
            link.receive(&mut scratch, |frame| length = frame.len()).unwrap();
        }
        assert_eq!(length, 1_000_000);
        writer.join().unwrap();
    }

    #[test]
    fn a_short_reply_is_not_read_beyond_its_end() {
        assert_eq!(reply_xid_and_err(&[0; 15]), None);
        let mut reply = [0; 16];
        reply[3] = 9;
        reply[15] = 1;
        assert_eq!(reply_xid_and_err(&reply), Some((9, 1)));
    }
}
