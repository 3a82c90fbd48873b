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

    /// Whether `name` is its group, its full name or its short name, now or in release 0.1.0.
    pub fn is_called(&self, name: &str) -> bool {
        let is_own = |name: &str| name == self.group || name == self.name || name == self.path();
        is_own(name) || is_own(&renamed(name))
    }
}

/// The current form of a name of release 0.1.0, which may begin with a number such as `b27_`.
fn renamed(name: &str) -> String {
    let (group, short) = name.split_at(name.find('/').map_or(0, |slash| slash + 1));
    let short = match short.as_bytes() {
        [b'b', b'0'..=b'9', b'0'..=b'9', b'_', ..] => short.split_at(4).1,
        _ => short,
    };
    format!("{group}{}", short.replace("behind_", "after_"))
}

#[cfg(test)]
mod tests {
    #[test]
    fn names_of_the_first_release_choose_their_scenario() {
        let all = crate::compare::script::scenarios::all().unwrap();
        for name in ["multi/b27_empty_multi_consumes_a_zxid", "close_behind_writes"] {
            assert_eq!(all.iter().filter(|one| one.is_called(name)).count(), 1, "{name}");
        }
    }
}
