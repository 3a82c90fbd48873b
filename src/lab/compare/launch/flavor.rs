//! Configurations for the servers of a scenario.

use super::{SUPER_DIGEST, Setup};

/// A configuration with a name.
#[derive(Debug, PartialEq, Eq)]
pub struct Flavor {
    /// The name that scenarios use.
    pub name: &'static str,
    conf: &'static [&'static str],
    properties: &'static [&'static str],
    tick_ms: u32,
}

impl Flavor {
    /// Finds a flavour by name.
    pub fn named(name: &str) -> Option<&'static Flavor> {
        FLAVORS.iter().find(|flavor| flavor.name == name)
    }

    /// The complete configuration, including the comparison's super user.
    pub fn setup(&self) -> Setup {
        let mut setup = Setup::new(self.conf, self.properties).tick(self.tick_ms);
        setup
            .properties
            .push(format!("zookeeper.DigestAuthenticationProvider.superDigest={SUPER_DIGEST}"));
        setup
    }
}

/// Everything is on: all four-letter words, TTL nodes, and sessions of up to a minute. Expired
/// nodes are hardly ever removed. Servers that are already running are assumed to be like this.
#[expect(clippy::indexing_slicing, reason = "checked when compiled")]
pub const PLAIN: &Flavor = &FLAVORS[0];

/// Like plain, without waiting for the disk. For random sequences.
#[expect(clippy::indexing_slicing, reason = "checked when compiled")]
pub const RANDOM: &Flavor = &FLAVORS[1];

/// All of them.
pub const FLAVORS: &[Flavor] = &[
    Flavor {
        name: "plain",
        conf: &[
            "4lw.commands.whitelist=*",
            "extendedTypesEnabled=true",
            "minSessionTimeout=5000",
            "maxSessionTimeout=60000",
        ],
        properties: &["znode.container.checkIntervalMs=3600000"],
        tick_ms: 500,
    },
    Flavor {
        name: "random",
        conf: &[
            "4lw.commands.whitelist=*",
            "extendedTypesEnabled=true",
            "minSessionTimeout=1000",
            "maxSessionTimeout=60000",
            "enforceQuota=true",
            "forceSync=no",
            "snapCount=10000",
        ],
        properties: &["znode.container.checkIntervalMs=3600000"],
        tick_ms: 500,
    },
    // For undecodable writes: two transactions with the same zxid stop Java's ensembles.
    Flavor {
        name: "mangled",
        conf: &["extendedTypesEnabled=true"],
        properties: &["znode.container.checkIntervalMs=3600000"],
        tick_ms: 500,
    },
    // For one scenario that reads the root, because the root remembers earlier scripts.
    Flavor {
        name: "fresh",
        conf: &[],
        properties: &["znode.container.checkIntervalMs=3600000"],
        tick_ms: 500,
    },
    Flavor {
        name: "defaults",
        conf: &[],
        properties: &["znode.container.checkIntervalMs=3600000"],
        tick_ms: 500,
    },
    // A small `jute.maxbuffer`. It has no effect in zoo.cfg, because its name has no `zookeeper.`
    // prefix. The same goes for the interval of removing nodes.
    Flavor {
        name: "small",
        conf: &["jute.maxbuffer=200", "some.unknown.key=accepted"],
        properties: &["jute.maxbuffer=1000"],
        tick_ms: 500,
    },
    Flavor { name: "enforced", conf: &["enforceQuota=true"], properties: &[], tick_ms: 500 },
    Flavor {
        name: "reaping",
        conf: &["extendedTypesEnabled=true", "maxSessionTimeout=60000"],
        properties: &["znode.container.checkIntervalMs=300"],
        tick_ms: 500,
    },
    // Short sessions, so that they expire soon.
    Flavor {
        name: "quick",
        conf: &["minSessionTimeout=400", "maxSessionTimeout=60000"],
        properties: &["zookeeper.nio.sessionlessCnxnTimeout=2000"],
        tick_ms: 200,
    },
    // For scenarios after which the server may have died, or may not start again.
    Flavor {
        name: "poison",
        conf: &["extendedTypesEnabled=true"],
        properties: &["jute.maxbuffer=1000"],
        tick_ms: 500,
    },
    // The only voter of an ensemble.
    Flavor {
        name: "member",
        conf: &[
            "4lw.commands.whitelist=*",
            "initLimit=10",
            "syncLimit=5",
            "standaloneEnabled=false",
            "reconfigEnabled=true",
            "server.1=127.0.0.1:{port}:{port}",
        ],
        properties: &[],
        tick_ms: 500,
    },
    Flavor {
        name: "skip_acl",
        conf: &["skipACL=yes", "reconfigEnabled=true", "4lw.commands.whitelist=ruok, isro"],
        properties: &[],
        tick_ms: 500,
    },
];
