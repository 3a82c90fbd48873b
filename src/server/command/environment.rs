//! The commands about the process and its settings: `conf`, `dirs`, `envi` (`ConfCommand`,
//! `DirsCommand`, `EnviCommand`).

use std::fmt::Write as _;

use crate::report::{ConfReport, DirectorySizes, QuorumConf, environment};

/// `conf` (`ZooKeeperServer.dumpConf`).
pub(super) fn conf(report: &ConfReport, out: &mut String) {
    // Never fails on a String.
    let _ = write!(
        out,
        "clientPort={}\nsecureClientPort={}\ndataDir={}\ndataDirSize={}\ndataLogDir={}\n\
         dataLogSize={}\ntickTime={}\nmaxClientCnxns={}\nminSessionTimeout={}\n\
         maxSessionTimeout={}\nclientPortListenBacklog={}\nserverId={}\n",
        report.client_port,
        report.secure_client_port.map_or(-1, i32::from),
        report.data_dir,
        report.sizes.data,
        report.data_log_dir,
        report.sizes.log,
        report.tick_time_ms,
        report.max_client_cnxns,
        report.min_session_timeout_ms,
        report.max_session_timeout_ms,
        report.client_port_listen_backlog,
        report.server_id,
    );
    if let Some(quorum) = &report.quorum {
        quorum_conf(quorum, out);
    }
}

/// The end of `conf` in an ensemble (`QuorumZooKeeperServer.dumpConf`); the last line has no newline.
fn quorum_conf(conf: &QuorumConf, out: &mut String) {
    // Never fails on a String.
    let _ = write!(
        out,
        "initLimit={}\nsyncLimit={}\nelectionAlg=3\nelectionPort={}\nquorumPort={}\npeerType={}\n",
        conf.init_limit,
        conf.sync_limit,
        ports(&conf.election_ports),
        ports(&conf.quorum_ports),
        i32::from(conf.is_observer),
    );
    if let Some(membership) = &conf.membership {
        let _ = write!(out, "membership: \n{membership}"); // Never fails on a String.
    }
}

fn ports(ports: &[u16]) -> String {
    ports.iter().map(u16::to_string).collect::<Vec<_>>().join("|")
}

/// `dirs`.
pub(super) fn dirs(sizes: DirectorySizes, out: &mut String) {
    // Never fails on a String.
    let _ = write!(out, "datadir_size: {}\nlogdir_size: {}\n", sizes.data, sizes.log);
}

/// `envi`.
pub(super) fn envi(out: &mut String) {
    out.push_str("Environment:\n");
    for (key, value) in environment() {
        let _ = writeln!(out, "{key}={value}"); // Never fails on a String.
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_tells_its_ensemble() {
        let mut conf = QuorumConf {
            init_limit: 10,
            sync_limit: 5,
            election_ports: vec![3888, 3889],
            quorum_ports: vec![2888],
            is_observer: false,
            membership: None,
        };
        let mut out = String::new();
        quorum_conf(&conf, &mut out);
        let limits = "initLimit=10\nsyncLimit=5\nelectionAlg=3\nelectionPort=3888|3889\n\
                      quorumPort=2888\npeerType=0\n";
        assert_eq!(out, limits);
        conf.membership = Some("server.1=a:1:2:participant\nversion=0".to_owned());
        out.clear();
        quorum_conf(&conf, &mut out);
        let expected = format!("{limits}membership: \nserver.1=a:1:2:participant\nversion=0");
        assert_eq!(out, expected);
    }
}
