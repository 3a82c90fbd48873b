//! The TLS session of a [`Link`](super::link::Link): one system call for each read and write, and no
//! lock, because one thread drives it.

use std::io::{self, ErrorKind, Read, Write};
use std::net::TcpStream;

use rustls::ClientConnection;

/// The number of bytes that are read at once.
pub const SEALED_BYTES: usize = 64 * 1024;

/// The session.
pub struct TlsLink(ClientConnection);

impl TlsLink {
    /// A session that has not begun. Its handshake starts with the first [`TlsLink::send`].
    pub fn new(mut session: ClientConnection) -> TlsLink {
        session.set_buffer_limit(None); // The generator's windows are the limit.
        TlsLink(session)
    }

    /// Takes bytes to send. They leave after the handshake.
    pub fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.0.writer().write_all(bytes)
    }

    /// Sends as much as the socket accepts, with one system call. Returns true when nothing is
    /// left.
    pub fn send(&mut self, mut stream: &TcpStream) -> io::Result<bool> {
        if self.0.wants_write() {
            match self.0.write_tls(&mut stream) {
                Err(error) if !is_retry(&error) => return Err(error),
                _ => {}
            }
        }
        Ok(!self.0.wants_write())
    }

    /// Reads the available bytes with one system call, and decrypts them into `out`, which must
    /// have space for more than [`SEALED_BYTES`] and one record. Answers the messages of the
    /// handshake. 0 is the end.
    ///
    /// Errors: `WouldBlock` if there is no whole record; `InvalidData` if the server is refused.
    pub fn receive(
        &mut self,
        mut stream: &TcpStream,
        sealed: &mut [u8],
        out: &mut [u8],
    ) -> io::Result<usize> {
        let received = stream.read(sealed)?;
        let decrypted = self.decrypt(sealed.get(..received).unwrap_or_default(), out);
        // Messages of the handshake and the requests that waited for it, or the alert with the
        // reason for its failure.
        let sent = self.send(stream);
        let count = decrypted?;
        sent?;
        count.ok_or_else(|| ErrorKind::WouldBlock.into())
    }

    /// `None`: there is no whole record yet.
    fn decrypt(&mut self, mut sealed: &[u8], out: &mut [u8]) -> io::Result<Option<usize>> {
        let (mut filled, mut is_over) = (0, sealed.is_empty());
        while !sealed.is_empty() && !is_over {
            // Nothing is taken after the server has ended the session.
            is_over = self.0.read_tls(&mut sealed)? == 0;
            let processed = self.0.process_new_packets();
            processed.map_err(|error| io::Error::new(ErrorKind::InvalidData, error))?;
            match self.0.reader().read(out.get_mut(filled..).unwrap_or_default()) {
                Ok(0) => is_over = true,
                Ok(count) => filled += count,
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                Err(error) => return Err(error),
            }
        }
        Ok((filled > 0 || is_over).then_some(filled))
    }
}

/// Whether the socket is only not ready.
pub fn is_retry(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted | ErrorKind::TimedOut)
}
