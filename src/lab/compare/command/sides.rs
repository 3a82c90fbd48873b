//! The options for the two servers, for all comparing commands.

use clap::Args;

use crate::compare::launch::side_spec::SideSpec;

/// The two servers.
#[derive(Debug, Clone, Args)]
pub struct SidesArgs {
    /// Reference: HOST:PORT, `java[:HOME]` or `zabkeeper[:BINARY]`; plain java uses ZK_JAVA,
    /// ZOOKEEPER_HOME, what zkCluster.sh --install has fetched, or Debian's package.
    /// Before it `tls=FILE,` means TLS, with a PEM file that has trusted certificates, and the key
    /// of a server to start; `mtls=FILE,` also shows that certificate to the server. `sasl=FILE,`
    /// logs in by a login configuration (JAAS) with the sections Client and Server.
    /// `ROLE[+CHAIN][+fast],` at the very start puts the server into an ensemble, as `roles` does.
    #[arg(long, default_value = "java")]
    pub left: SideSpec,
    /// Server to compare with it, in the same form; plain zabkeeper is this program.
    #[arg(long, default_value = "zabkeeper")]
    pub right: SideSpec,
}
