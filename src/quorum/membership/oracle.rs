//! The oracle of `oraclePath`: lets one of two voters go on alone (Java: the file of
//! `QuorumOracleMaj`).
//!
//! The first character of its file is `1` for "go on". The file is read before each decision that
//! may need it, outside all locks. The pure code receives the result as [`OracleSays`].

use std::fs::File;
use std::io::Read;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::verifier::OracleSays;

/// The oracle's file, and whether a leader needs it now.
pub struct Oracle {
    /// `None` without an oracle.
    path: Option<PathBuf>,
    /// A leader writes it when followers come or go, and it is read before each decision. Nothing
    /// else depends on it, so relaxed accesses are enough.
    is_needed: AtomicBool,
}

impl Oracle {
    /// The oracle is needed until a leader has had a follower.
    pub fn new(path: Option<PathBuf>) -> Oracle {
        Oracle { path, is_needed: AtomicBool::new(true) }
    }

    /// Reads the oracle's answer, if it is needed (Java: `getNeedOracle`, `askOracle`).
    pub fn says(&self) -> OracleSays {
        let Some(path) = self.path.as_ref().filter(|_| self.is_needed.load(Ordering::Relaxed))
        else {
            return OracleSays::Nothing;
        };
        let mut first = [0];
        match File::open(path).and_then(|mut file| file.read_exact(&mut first)) {
            Ok(()) if first == *b"1" => OracleSays::GoOn,
            Ok(()) => OracleSays::Stop,
            Err(error) => {
                log::error!("Cannot read the oracle {}: {error}", path.display());
                OracleSays::Stop
            }
        }
    }

    /// Called by a leader of `voters` voters when followers come or go. It needs the oracle if it
    /// is one of two and has no follower (Java: `updateNeedOracle`).
    pub fn update_need(&self, voters: usize, has_followers: bool) {
        self.is_needed.store(!has_followers && voters == 2, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_character_of_the_file_decides() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("oracle");
        let oracle = Oracle::new(Some(path.clone()));
        assert_eq!(oracle.says(), OracleSays::Stop);
        for (content, expected) in [
            ("1", OracleSays::GoOn),
            ("0", OracleSays::Stop),
            ("10\n", OracleSays::GoOn),
            (" 1", OracleSays::Stop),
            ("", OracleSays::Stop),
        ] {
            std::fs::write(&path, content).unwrap();
            assert_eq!(oracle.says(), expected, "{content:?}");
        }
    }

    #[test]
    fn only_a_leader_of_two_without_the_other_needs_it() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), "1").unwrap();
        let oracle = Oracle::new(Some(file.path().to_owned()));
        assert_eq!(oracle.says(), OracleSays::GoOn, "until a follower came");
        for (voters, has_followers, expected) in [
            (2, true, OracleSays::Nothing),
            (2, false, OracleSays::GoOn),
            (3, false, OracleSays::Nothing),
        ] {
            oracle.update_need(voters, has_followers);
            assert_eq!(oracle.says(), expected, "{voters} {has_followers}");
        }
        assert_eq!(Oracle::new(None).says(), OracleSays::Nothing);
    }
}
