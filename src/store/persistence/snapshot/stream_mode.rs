//! `SnapStream.StreamMode`: the compression of snapshots, as settings and file names spell it.

/// The compression of a snapshot (`snapshot.compression.method`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum StreamMode {
    /// None.
    #[default]
    Checked,
    /// gzip.
    Gzip,
    /// snappy-java.
    Snappy,
}

impl StreamMode {
    /// From the value of the option or a file extension; anything unknown is [`Checked`].
    ///
    /// [`Checked`]: StreamMode::Checked
    pub fn from_string(name: &str) -> StreamMode {
        if name.eq_ignore_ascii_case("gz") {
            StreamMode::Gzip
        } else if name.eq_ignore_ascii_case("snappy") {
            StreamMode::Snappy
        } else {
            StreamMode::Checked
        }
    }

    /// The mode that a file's name indicates (`SnapStream.getStreamMode(String)`).
    pub fn of_file(name: &str) -> StreamMode {
        name.rsplit_once('.').map_or(StreamMode::Checked, |(_, end)| StreamMode::from_string(end))
    }

    /// The extension of the file's name.
    pub fn file_extension(self) -> &'static str {
        match self {
            StreamMode::Checked => "",
            StreamMode::Gzip => ".gz",
            StreamMode::Snappy => ".snappy",
        }
    }
}
