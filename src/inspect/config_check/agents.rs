//! Checks the agents among our own flags. None of them stops a start, so none is an error.

use std::path::Path;

use super::finding::{Finding, Severity, note, warning};
use super::names;
use super::ports::{self, Listener, OwnServer};
use crate::admin::Agent;

/// `listeners` are the server's other ports.
pub(super) fn check(flags: &[String], listeners: &[Listener], own: &OwnServer<'_>) -> Vec<Finding> {
    let (mut findings, mut all) = (Vec::new(), listeners.to_vec());
    for flag in flags {
        let agent = Agent::read(flag, Path::new(""), Some(own.file));
        findings.extend(agent.warnings.iter().map(warning));
        let Some(address) = agent.address() else { continue };
        let setting = format!("{} at {address}", agent.name);
        let Some(listener) = listener(&agent) else {
            findings.push(warning(format!("{setting}: this host has no address")));
            continue;
        };
        all.push(listener.clone());
        let mut problems = [ports::collisions(&all), ports::taken(&[listener], own)].concat();
        problems.retain(|one| one.severity != Severity::Note && one.text.contains(&setting));
        if problems.is_empty() {
            findings.push(note(format!("{setting} is served, without the values of a JVM")));
        }
        findings.extend(problems.into_iter().map(|problem| warning(problem.text)));
    }
    findings
}

/// The ports of the agents with these flags, beside the configuration `file`.
pub(super) fn listeners(flags: &[String], file: &Path) -> Vec<Listener> {
    flags
        .iter()
        .filter_map(|flag| listener(&Agent::read(flag, Path::new(""), Some(file))))
        .collect()
}

fn listener(agent: &Agent) -> Option<Listener> {
    let address = agent.address()?;
    let mut resolved = names::look_up([address.host.clone()]).remove(&address.host)?.ok()?;
    resolved.set_port(address.port);
    Some(Listener::new(format!("{} at {address}", agent.name), resolved))
}
