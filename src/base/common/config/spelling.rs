//! Suggests the right key for a misspelt one.

use super::config_option::Status;
use super::options::OPTIONS;

/// Longer names are no keys, and would take long to compare.
const KEY_CHARS_MAX: usize = 100;

/// The key that `wrong` probably stands for, a name that no option has. `None` if it resembles none.
#[must_use]
pub(super) fn suggest_key(wrong: &str) -> Option<&'static str> {
    let wrong = wrong.strip_prefix("zookeeper.").unwrap_or(wrong);
    let lower: Vec<char> = wrong.to_lowercase().chars().take(KEY_CHARS_MAX).collect();
    // A short name resembles many.
    let distance_max = (lower.len() / 5).min(3);
    let keys = OPTIONS.iter().filter(|option| {
        let is_pattern = || option.key.contains(['*', '<']) || option.key.ends_with(".N");
        // Keys are ASCII. Names are as far from each other as their lengths are, or farther.
        let has_fitting_length = option.key.len().abs_diff(lower.len()) <= distance_max;
        has_fitting_length
            && !is_pattern()
            && !matches!(option.status, Status::Client | Status::Scripts)
    });
    // Each start asks about all of its keys, and most are right.
    let same = keys.clone().filter(|option| option.key.eq_ignore_ascii_case(wrong));
    if let Some(key) = same.map(|option| option.key).min() {
        return Some(key);
    }
    // Each character that only one of two names has takes a change. That rules most keys out
    // cheaply.
    let own = character_set(lower.iter().copied());
    let is_close = |key: &str| {
        let other = character_set(key.chars());
        (own & !other).count_ones().max((other & !own).count_ones()) as usize <= distance_max
    };
    keys.filter(|option| is_close(option.key))
        .map(|option| (distance(&lower, &option.key.to_lowercase()), option.key))
        .filter(|(distance, _)| *distance <= distance_max)
        .min()
        .map(|(_, key)| key)
}

/// A bit for each character, whatever its case. Those beyond ASCII share the last bit.
fn character_set(chars: impl Iterator<Item = char>) -> u128 {
    chars.fold(0, |set, c| set | (1 << u32::from(c.to_ascii_lowercase()).min(127)))
}

/// The number of characters to insert, remove, replace or swap with their neighbour.
fn distance(from: &[char], to: &str) -> usize {
    let to: Vec<char> = to.chars().collect();
    // Rows of the table, each for one more character of `from`.
    let mut before_last: Vec<usize> = Vec::new();
    let mut last: Vec<usize> = (0..=to.len()).collect();
    for (i, c) in from.iter().enumerate() {
        let mut row = vec![i + 1];
        for (j, d) in to.iter().enumerate() {
            let at = |row: &[usize], index: usize| row.get(index).copied().unwrap_or(usize::MAX);
            let replaced = at(&last, j) + usize::from(c != d);
            let mut least = replaced.min(at(&last, j + 1) + 1).min(at(&row, j) + 1);
            let is_swap = i > 0 && j > 0 && from.get(i - 1) == Some(d) && to.get(j - 1) == Some(c);
            if is_swap {
                least = least.min(at(&before_last, j - 1).saturating_add(1));
            }
            row.push(least);
        }
        before_last = std::mem::replace(&mut last, row);
    }
    last.last().copied().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_misspelt_key_leads_to_the_right_one() {
        for (wrong, expected) in [
            ("snapCout", Some("snapCount")),
            ("snapcount", Some("snapCount")),
            ("clientport", Some("clientPort")),
            ("zookeeper.snapCount", Some("snapCount")),
            ("autopurge.purgeIntervall", Some("autopurge.purgeInterval")),
            ("autopurge.snapRetianCount", Some("autopurge.snapRetainCount")),
            ("4lw.commands.whitlist", Some("4lw.commands.whitelist")),
            ("ssl.keystore.location", Some("ssl.keyStore.location")),
            ("foo", None),
            ("", None),
            ("company.own.setting", None),
        ] {
            assert_eq!(suggest_key(wrong), expected, "{wrong}");
        }
    }

    #[test]
    fn keys_are_ascii() {
        assert!(OPTIONS.iter().all(|option| option.key.is_ascii()));
    }

    #[test]
    fn distances_count_swaps_once() {
        for (from, to, expected) in
            [("", "abc", 3), ("abc", "", 3), ("abc", "abc", 0), ("abc", "acb", 1), ("ab", "xby", 2)]
        {
            let from: Vec<char> = from.chars().collect();
            assert_eq!(distance(&from, to), expected, "{from:?} {to}");
        }
    }
}
