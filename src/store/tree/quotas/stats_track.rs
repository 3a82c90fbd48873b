//! `StatsTrack`: the limits or the usage of a quota, as text.
//!
//! `count=4,bytes=5` or, with hard limits, `count=4,bytes=5=;byteHardLimit=10;countHardLimit=10`.
//! The "=" after the bytes makes parsers of 3.4 skip the rest. -1 means none.
//!
//! Any client may write these texts, and every write below a quota reads them, with the tree
//! locked. So a text longer than any real one counts as invalid. Java reads it, however long that
//! takes.

use std::fmt;

const COUNT: &str = "count";
const BYTES: &str = "bytes";
const COUNT_HARD_LIMIT: &str = "countHardLimit";
const BYTE_HARD_LIMIT: &str = "byteHardLimit";

/// The longest valid text: twice the four longest numbers with their names.
pub const TEXT_BYTES_MAX: usize = 256;

/// An invalid text. Java throws a runtime exception.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StatsTrackError {
    /// This part could not be read.
    #[error("not a quota: {0:?}")]
    Unreadable(String),
    /// The text has this many bytes, more than [`TEXT_BYTES_MAX`].
    #[error("not a quota: {0} bytes")]
    TooLong(usize),
}

/// Numbers by name.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct StatsTrack {
    count: Option<i64>,
    bytes: Option<i64>,
    /// All other numbers, sorted by name.
    others: Vec<(String, i64)>,
}

impl StatsTrack {
    /// Reads the data of a node with limits or usage. Both `,` and `;` separate.
    pub fn parse(data: &[u8]) -> Result<StatsTrack, StatsTrackError> {
        if data.len() > TEXT_BYTES_MAX {
            return Err(StatsTrackError::TooLong(data.len()));
        }
        let mut track = StatsTrack::default();
        for pair in pairs(&String::from_utf8_lossy(data)) {
            let (name, value) =
                parse_pair(pair).ok_or_else(|| StatsTrackError::Unreadable(pair.to_owned()))?;
            track.set(name, value);
        }
        Ok(track)
    }

    /// Reads the parts that are valid, as Java 3.9.7 does. Older servers have stored any text.
    pub fn parse_valid_parts(data: &[u8]) -> StatsTrack {
        let mut track = StatsTrack::default();
        if data.len() <= TEXT_BYTES_MAX {
            for (name, value) in pairs(&String::from_utf8_lossy(data)).filter_map(parse_pair) {
                track.set(name, value);
            }
        }
        track
    }

    /// Whether Java 3.9.7 lets a client write this text (`isValidStatsData`).
    pub fn is_well_formed(data: &[u8]) -> bool {
        pairs(&String::from_utf8_lossy(data))
            .all(|pair| parse_pair(pair).is_some_and(|(name, _)| !name.is_empty()))
    }

    /// The number of nodes, or its soft limit; -1 for none.
    pub fn count(&self) -> i64 {
        self.count.unwrap_or(-1)
    }

    /// Sets [`count`](Self::count).
    pub fn set_count(&mut self, count: i64) {
        self.count = Some(count);
    }

    /// Bytes of data, or the soft limit of them; -1 for none.
    pub fn bytes(&self) -> i64 {
        self.bytes.unwrap_or(-1)
    }

    /// Sets [`bytes`](Self::bytes).
    pub fn set_bytes(&mut self, bytes: i64) {
        self.bytes = Some(bytes);
    }

    /// The hard limit of nodes; -1 for none.
    pub fn count_hard_limit(&self) -> i64 {
        self.other(COUNT_HARD_LIMIT)
    }

    /// Sets [`count_hard_limit`](Self::count_hard_limit).
    pub fn set_count_hard_limit(&mut self, count: i64) {
        self.set(COUNT_HARD_LIMIT, count);
    }

    /// The hard limit of bytes; -1 for none.
    pub fn byte_hard_limit(&self) -> i64 {
        self.other(BYTE_HARD_LIMIT)
    }

    /// Sets [`byte_hard_limit`](Self::byte_hard_limit).
    pub fn set_byte_hard_limit(&mut self, bytes: i64) {
        self.set(BYTE_HARD_LIMIT, bytes);
    }

    fn other(&self, name: &str) -> i64 {
        self.others.iter().find(|(key, _)| key == name).map_or(-1, |(_, value)| *value)
    }

    fn set(&mut self, name: &str, value: i64) {
        match name {
            COUNT => self.count = Some(value),
            BYTES => self.bytes = Some(value),
            _ => match self.others.binary_search_by(|(key, _)| key.as_str().cmp(name)) {
                Ok(at) => {
                    if let Some(entry) = self.others.get_mut(at) {
                        entry.1 = value;
                    }
                }
                Err(at) => self.others.insert(at, (name.to_owned(), value)),
            },
        }
    }
}

/// The parts of a text. Several separators in a row count as one, except at the start.
fn pairs(text: &str) -> impl Iterator<Item = &str> {
    let parts = text.trim_end_matches([',', ';']).split_terminator([',', ';']).enumerate();
    parts.filter(|(at, part)| *at == 0 || !part.is_empty()).map(|(_, part)| part)
}

/// Parses `name=number`, as leniently as `String.split("=")` and `Long.parseLong`.
fn parse_pair(pair: &str) -> Option<(&str, i64)> {
    let (name, rest) = pair.trim_end_matches('=').split_once('=')?;
    let value = rest.split('=').next().unwrap_or_default();
    // Java takes two "=" in a row for an empty value, which means "not set".
    if value.is_empty() {
        return Some((name, -1));
    }
    Some((name, value.parse().ok()?))
}

impl fmt::Display for StatsTrack {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{COUNT}={},{BYTES}={}", self.count(), self.bytes())?;
        if !self.others.is_empty() {
            f.write_str("=")?;
        }
        self.others.iter().try_for_each(|(name, value)| write!(f, ";{name}={value}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(text: &str, expected: Option<&str>) {
        let track = StatsTrack::parse(text.as_bytes());
        assert_eq!(track.ok().map(|track| track.to_string()).as_deref(), expected, "{text:?}");
    }

    #[test]
    fn texts_are_read_and_written_as_by_java() {
        check("", Some("count=-1,bytes=-1"));
        check("count=4,bytes=5", Some("count=4,bytes=5"));
        check("bytes=5;count=4", Some("count=4,bytes=5"));
        check("count=4", Some("count=4,bytes=-1"));
        check(
            "count=4,bytes=5=;countHardLimit=10;byteHardLimit=11",
            Some("count=4,bytes=5=;byteHardLimit=11;countHardLimit=10"),
        );
        check("count=1,,;bytes=2,;", Some("count=1,bytes=2"));
        check("count==7", Some("count=-1,bytes=-1"));
        check("count=-3,other=+9", Some("count=-3,bytes=-1=;other=9"));
        check("=5", Some("count=-1,bytes=-1=;=5"));
        check(",", Some("count=-1,bytes=-1"));
    }

    #[test]
    fn other_texts_are_errors() {
        for text in ["count", "count=", ",count=1", "count=x", "count=99999999999999999999", "="] {
            check(text, None);
        }
        assert!(StatsTrack::parse(&[0xff]).is_err());
    }

    #[test]
    fn the_valid_parts_of_a_stored_text_count() {
        let track = StatsTrack::parse_valid_parts(b"count=1000,bytes=10MB;x;countHardLimit=7");
        assert_eq!(track.to_string(), "count=1000,bytes=-1=;countHardLimit=7");
    }

    #[test]
    fn a_text_longer_than_any_real_one_is_none() {
        let mut longest = StatsTrack::default();
        longest.set_count(i64::MIN);
        longest.set_bytes(i64::MIN);
        longest.set_count_hard_limit(i64::MIN);
        longest.set_byte_hard_limit(i64::MIN);
        let text = longest.to_string();
        assert_eq!(StatsTrack::parse(text.as_bytes()), Ok(longest));
        assert!(2 * text.len() <= TEXT_BYTES_MAX);
        let text = "count=1,".repeat(TEXT_BYTES_MAX / 8);
        assert_eq!(StatsTrack::parse(text.as_bytes()).map(|track| track.count()), Ok(1));
        let text = text + ",";
        let error = StatsTrackError::TooLong(TEXT_BYTES_MAX + 1);
        assert_eq!(StatsTrack::parse(text.as_bytes()), Err(error));
    }

    #[test]
    fn unset_numbers_are_minus_one() {
        let mut track = StatsTrack::parse(b"count=1").unwrap();
        assert_eq!(
            (track.bytes(), track.count_hard_limit(), track.byte_hard_limit()),
            (-1, -1, -1)
        );
        track.set_count_hard_limit(3);
        track.set_byte_hard_limit(4);
        assert_eq!((track.count_hard_limit(), track.byte_hard_limit()), (3, 4));
    }
}
