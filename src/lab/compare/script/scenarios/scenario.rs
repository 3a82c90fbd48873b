//! One scenario.

use crate::compare::launch::flavor::Flavor;
use crate::compare::script::Script;

/// A script with a name.
#[derive(Debug, Clone)]
pub struct Scenario {
    /// `watches`.
    pub group: &'static str,
    /// `standard_watches_fire_once`.
    pub name: String,
    /// The configuration of its servers.
    pub flavor: &'static Flavor,
    /// Its steps.
    pub script: Script,
}

impl Scenario {
    /// Its full name, for example `watches/standard_watches_fire_once`.
    pub fn path(&self) -> String {
        format!("{}/{}", self.group, self.name)
    }

    /// Whether `name` is its group, its full name or its short name.
    pub fn is_called(&self, name: &str) -> bool {
        name == self.group || name == self.name || name == self.path()
    }
}
