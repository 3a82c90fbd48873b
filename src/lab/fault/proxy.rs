//! A sidecar: it accepts for a member before it knows whether that member listens.

use std::io;
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use parking_lot::Mutex;

const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// The proxy of one host. It lasts as long as this process.
#[derive(Clone, Default)]
pub struct Proxy {
    /// Until it is set, the proxy waits for its member to listen.
    close_delay: Arc<Mutex<Option<Duration>>>,
}

impl Proxy {
    /// Forwards a port of `address` to the same port of the loopback address.
    pub fn listen(&self, address: Ipv4Addr, port: u16) -> io::Result<()> {
        let (listener, proxy) = (TcpListener::bind((address, port))?, self.clone());
        spawn(move || {
            listener.incoming().flatten().try_for_each(|caller| {
                let proxy = proxy.clone();
                spawn(move || proxy.forward(caller, port))
            })
        })
    }

    /// Sets how long a connection stays open for which nobody listens.
    pub fn set_close_delay(&self, delay: Duration) {
        *self.close_delay.lock() = Some(delay);
    }

    fn forward(&self, caller: TcpStream, port: u16) -> io::Result<()> {
        let member = loop {
            if let Ok(member) = TcpStream::connect((Ipv4Addr::LOCALHOST, port)) {
                break member;
            }
            let close_delay = *self.close_delay.lock();
            thread::sleep(close_delay.unwrap_or(RETRY_PAUSE));
            if close_delay.is_some() {
                return Ok(());
            }
        };
        let (from, to) = (member.try_clone()?, caller.try_clone()?);
        spawn(move || copy(from, to))?;
        copy(caller, member)
    }
}

fn copy(mut from: TcpStream, mut to: TcpStream) -> io::Result<()> {
    to.set_nodelay(true)?;
    let _ = io::copy(&mut from, &mut to); // A reset ends the connection as a close does.
    to.shutdown(Shutdown::Both)
}

fn spawn(work: impl FnOnce() -> io::Result<()> + Send + 'static) -> io::Result<()> {
    thread::Builder::new().name("Proxy".to_owned()).spawn(work).map(drop)
}
