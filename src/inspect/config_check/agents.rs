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
        let Some(Ok(mut resolved)) = names::look_up([address.host.clone()]).remove(&address.host)
        else {
            findings.push(warning(format!("{setting}: this host has no address")));
            continue;
        };
        resolved.set_port(address.port);
        let listener = Listener::new(setting.clone(), resolved);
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
