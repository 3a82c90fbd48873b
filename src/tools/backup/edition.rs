//! Tells the newest manifest of a history from older ones. An operator may put back an old copy of a
//! manifest. It is sound, but does not list the files that came later, so a backup that took it for
//! the newest one would remove them.
//!
//! So the folder of a history has an empty file `edition.N.DIGEST` for its newest manifest. That file
//! is there before the manifest takes its place or gets a block, and the earlier ones go afterwards.
//! A manifest is known by the digest in its last line.

const PREFIX: &str = "edition.";
/// The digits of the digest that are enough to tell manifests apart.
const DIGITS: usize = 16;

/// A manifest that was written once.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ManifestEdition {
    /// Counts the manifests of a history.
    number: u64,
    digest: String,
}

impl ManifestEdition {
    /// The one after those with files of these names.
    pub(super) fn next(names: &[String], digest: &str) -> ManifestEdition {
        let number = editions(names).map(|edition| edition.number).max().unwrap_or(0);
        ManifestEdition { number: number.saturating_add(1), digest: shortened(digest) }
    }

    /// The name of its file.
    pub(super) fn name(&self) -> String {
        format!("{PREFIX}{}.{}", self.number, self.digest)
    }
}

/// Whether this is the name of such a file.
pub(super) fn is_edition(name: &str) -> bool {
    parse(name).is_some()
}

/// Whether this is the name of the file for this manifest.
pub(super) fn is_edition_of(name: &str, digest: &str) -> bool {
    parse(name).is_some_and(|edition| edition.digest == shortened(digest))
}

/// Whether this manifest is the newest one of the history whose folder has files of these names.
/// `None` if the backup is from a version that wrote no such files.
pub(super) fn is_newest(names: &[String], digest: &str) -> Option<bool> {
    let newest = editions(names).map(|edition| edition.number).max()?;
    let digest = shortened(digest);
    let own = editions(names).filter(|edition| edition.digest == digest);
    // A crash may have come before the next manifest took its place.
    Some(own.map(|edition| edition.number).max().is_some_and(|own| own.saturating_add(1) >= newest))
}

/// Whether a block was about to follow this manifest.
pub(super) fn was_growing(names: &[String], digest: &str) -> bool {
    let newest = editions(names).max();
    is_newest(names, digest) == Some(true)
        && newest.is_some_and(|it| it.digest != shortened(digest))
}

fn editions(names: &[String]) -> impl Iterator<Item = ManifestEdition> {
    names.iter().filter_map(|name| parse(name))
}

fn parse(name: &str) -> Option<ManifestEdition> {
    let (number, digest) = name.strip_prefix(PREFIX)?.split_once('.')?;
    Some(ManifestEdition { number: number.parse().ok()?, digest: digest.to_owned() })
}

fn shortened(digest: &str) -> String {
    digest.chars().take(DIGITS).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_newest_manifest_counts() {
        let manifests = ["a1", "b2", "c3"];
        let mut names = vec!["log.1".to_owned()];
        assert_eq!(is_newest(&names, manifests[0]), None);
        for (count, manifest) in (1..).zip(&manifests) {
            let edition = ManifestEdition::next(&names, manifest);
            assert_eq!(edition.number, count);
            names.push(edition.name());
        }
        let check = |names: &[String], want: [bool; 3]| {
            let found = [0, 1, 2].map(|n| is_newest(names, manifests[n]));
            assert_eq!(found, want.map(Some), "{names:?}");
        };
        check(&names[3..], [false, false, true]);
        // A crash came before the last manifest took its place, or before the old file went.
        check(&names[2..], [false, true, true]);
        // Somebody has copied an old folder over this one.
        check(&[&names[1..2], &names[3..]].concat(), [false, false, true]);
        assert!(is_edition(&names[1]) && !is_edition("edition.x") && !is_edition("log.1"));
        assert!(is_edition_of(&names[1], manifests[0]) && !is_edition_of(&names[2], manifests[0]));
    }
}
