//! The admin server's commands `snapshot` and `restore`.

use std::io::{self, Read, Write};
use std::net::TcpStream;

use super::steps::{self, start, stop};
use super::{Acknowledged, Procedure};
use crate::kernel::duration;
use crate::kernel::trace::fail;
use crate::world::ensemble::Ensemble;
use crate::world::members::Sid;
use crate::world::progress;

pub const OVER_HTTP: Procedure = Procedure {
    name: "procedures: restore over HTTP",
    fits: |settings| !settings.has_reconfig && !super::has_option(settings, "serializeLast"),
    steps: restore,
};

const PORT: u16 = 8181;

/// After status 200 the restored state is durable, like any write.
fn restore(ensemble: &mut Ensemble, data: &mut Acknowledged) {
    let members = steps::members(ensemble);
    stop(ensemble, &members);
    ensemble.settings.options.push(format!("admin.enableServer=true\nadmin.serverPort={PORT}"));
    for sid in &members {
        ensemble.servers[sid].configure(&ensemble.settings, &ensemble.members);
    }
    start(ensemble, &members);
    progress::check_all(ensemble);
    let source = ensemble.rng.pick(&members);
    data.write(ensemble, &[source]);
    let (saved, snapshot) = (data.clone(), command(ensemble, source, "GET", "snapshot", &[]));
    data.write(ensemble, &members);
    let leader = if ensemble.settings.is_standalone() { 1 } else { steps::leader(ensemble) };
    command(ensemble, leader, "POST", "restore", &snapshot);
    *data = saved;
    steps::disturb(ensemble);
}

/// Returns the body of the answer, which must have the status 200.
fn command(ensemble: &Ensemble, sid: Sid, method: &str, name: &str, body: &[u8]) -> Vec<u8> {
    let exchange = || -> io::Result<Vec<u8>> {
        let mut stream = TcpStream::connect((ensemble.servers[&sid].address().ip(), PORT))?;
        stream.set_read_timeout(Some(duration(progress::bound(&ensemble.settings))))?;
        let headers =
            format!("Authorization: digest admin:secret\r\nContent-Length: {}", body.len());
        let head = format!("{method} /commands/{name} HTTP/1.0\r\n{headers}\r\n\r\n");
        stream.write_all(&[head.as_bytes(), body].concat())?;
        let mut answer = Vec::new();
        stream.read_to_end(&mut answer).map(|_| answer)
    };
    let mut answer = exchange()
        .unwrap_or_else(|error| fail("procedure", &format!("{name} at zk{sid}: {error}")));
    match steps::find(&answer, "\r\n\r\n") {
        Some(end) if answer.get(9..12) == Some(b"200") => answer.split_off(end + 4),
        _ => fail("procedure", &format!("{name} at zk{sid}: {}", String::from_utf8_lossy(&answer))),
    }
}
