//! The ports of the monitoring agents that operators load into Java's server with `-javaagent`:
//! jmx_exporter and Jolokia. No jar is run: the flag says where to listen, and the answers come from
//! the beans of `admin/jolokia`.

mod agent;
mod exporter;
mod exporter_config;
mod exporter_page;
mod exporter_rule;
mod jolokia_agent;
mod replacement;
mod yaml;

pub use agent::Agent;
pub use exporter::JmxNames;
