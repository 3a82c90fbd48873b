//! The connections of the step `script`.

use std::collections::BTreeMap;
use std::mem::take;
use std::net::{Ipv4Addr, SocketAddr};

use anyhow::{Result, ensure};

use crate::compare::drive::driver::Driver;
use crate::compare::drive::transcript::Seen;
use crate::compare::script::{Action, Script, Step};

pub(super) struct Scripts {
    driver: Driver,
    /// The server of each connection.
    servers: BTreeMap<String, u16>,
    /// The line at which the story has dropped a connection.
    dropped: BTreeMap<String, usize>,
}

impl Scripts {
    pub(super) fn new() -> Scripts {
        // Each step names its server.
        let driver = Driver::new(SocketAddr::from((Ipv4Addr::LOCALHOST, 0)));
        Scripts { driver, servers: BTreeMap::new(), dropped: BTreeMap::new() }
    }

    /// Returns the answer, and the reason if nothing could be sent.
    pub(super) fn play(
        &mut self,
        id: u16,
        addr: SocketAddr,
        step: &Step,
    ) -> Result<(String, Option<String>)> {
        let Step { who, action } = step;
        let server = self.servers.entry(who.clone()).or_insert(id);
        if matches!(action, Action::Open(_) | Action::Take { .. } | Action::Word(_)) {
            *server = id;
            self.dropped.remove(who);
        }
        ensure!(*server == id, "{who} is connected to server {server}; `take` moves a session");
        self.driver.set_server(addr.into());
        self.driver.play(&Script { steps: vec![step.clone()] });
        let transcript = self.driver.transcript_mut();
        let entries = take(&mut transcript.entries);
        let has = |seen| entries.iter().any(|entry| entry.seen == seen);
        let may_be_silent = matches!(action, Action::Event(_));
        ensure!(may_be_silent || !has(Seen::Nothing), "the client has got no answer");
        // The zxids are compared in the messages, where the rule `session-moves` applies.
        let base_zxid = transcript.names.base_zxid.replace(i64::MAX);
        transcript.names.hides_zxids = true;
        let answer = Vec::from_iter(entries.iter().map(|entry| transcript.line(entry))).join("\n");
        transcript.names.hides_zxids = false;
        transcript.names.base_zxid = base_zxid;
        let unsent = has(Seen::Gone).then(|| match self.dropped.get(who) {
            Some(line) => format!("the story has dropped {who} at line {line}; `take` reconnects"),
            None => format!("{who} has no connection"),
        });
        Ok((answer, unsent))
    }

    /// Drops the connections to a server. Returns whether there was one.
    pub(super) fn disconnect(&mut self, id: u16, line: usize) -> bool {
        let mut steps = Vec::new();
        for (who, _) in self.servers.iter().filter(|(_, server)| **server == id) {
            if self.driver.is_connected(who) {
                self.dropped.insert(who.clone(), line);
                steps.push(Step::new(who, Action::Cut));
            }
        }
        let script = Script { steps };
        self.driver.play(&script);
        !script.steps.is_empty()
    }
}
