//! How full a tree with `treeMaxBytes` is.

/// The share of the limit from which a tree is nearly full.
const NEARLY_FULL_PERCENT: u64 = 80;
/// The largest write that a server takes by default.
const WRITE_BYTES_MAX: u64 = 1 << 20;

/// The size of a server's tree, and its `treeMaxBytes`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TreeSize {
    /// The size, which may be beyond the limit.
    pub size_bytes: u64,
    pub limit_bytes: u64,
}

impl TreeSize {
    /// The name of the line in `srvr`. Its value is `SIZE/LIMIT`.
    pub const FIELD: &str = "Tree size/limit";

    /// Reads the value of that line.
    pub(super) fn parse(text: &str) -> Option<TreeSize> {
        let (size, limit) = text.split_once('/')?;
        Some(TreeSize { size_bytes: size.parse().ok()?, limit_bytes: limit.parse().ok()? })
    }

    /// Whether a write may find no room. Refusals keep the size below the limit, so it need not have
    /// reached it.
    #[must_use]
    pub fn is_full(self) -> bool {
        let left_bytes = self.limit_bytes.saturating_sub(self.size_bytes);
        left_bytes < WRITE_BYTES_MAX.min(self.limit_bytes / 10)
    }

    /// A sentence for people, if the tree is full or nearly so.
    #[must_use]
    pub fn warning(self) -> Option<String> {
        let limit = self.limit_bytes;
        let percent = self.size_bytes.saturating_mul(100).checked_div(limit)?;
        let share = format!("it has {percent} % of treeMaxBytes={limit}");
        if self.is_full() {
            return Some(format!(
                "The tree is full: {share}, and writes that do not fit are refused. Delete nodes, or \
                 raise the limit."
            ));
        }
        (percent >= NEARLY_FULL_PERCENT).then(|| format!("The tree is nearly full: {share}."))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tree_is_full_before_it_reaches_its_limit() {
        for (text, expected) in [
            ("799/1000", None),
            ("900/1000", Some("The tree is nearly full")),
            ("901/1000", Some("The tree is full")),
            ("2000/1000", Some("The tree is full")),
            ("998000000/1000000000", Some("The tree is nearly full")),
            ("999000000/1000000000", Some("The tree is full")),
            ("18446744073709551615/0", None),
            ("-1/x", None),
        ] {
            let warning = TreeSize::parse(text).and_then(TreeSize::warning);
            let start = warning.as_ref().and_then(|warning| warning.split(':').next());
            assert_eq!(start, expected, "{text}");
        }
    }
}
