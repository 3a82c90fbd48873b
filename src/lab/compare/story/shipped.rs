//! The stories that come with the binary.

use super::model::Story;
use super::parse::{StoryError, parse};

/// A story with what Java 3.9.4 did in it.
#[derive(Debug)]
pub struct Shipped {
    pub name: &'static str,
    pub text: &'static str,
    pub outcome: &'static str,
    /// Whether `compare protocol` plays it.
    pub is_of_protocol: bool,
}

macro_rules! shipped {
    ($(is_of_protocol = $is_of_protocol:literal: $($name:literal)*;)*) => {
        &[$($(Shipped {
            name: $name,
            text: include_str!(concat!("shipped/", $name, ".story")),
            outcome: include_str!(concat!("shipped/", $name, ".outcome")),
            is_of_protocol: $is_of_protocol,
        },)*)*]
    };
}

pub const SHIPPED: &[Shipped] = shipped! {
    is_of_protocol = true:
        "writes" "operations" "sessions" "local-sessions" "failover" "trunc" "snap" "observer"
        "reconfig";
    is_of_protocol = false:
        "five-servers" "zxid-decides" "minority" "dies-before-ack" "dies-after-quorum" "two-in-flight"
        "rolling-restart" "migration" "restore" "empty-member" "reset" "moved-data" "lost-majority"
        "watches" "acls" "lost-lock" "busy-growth";
};

impl Shipped {
    pub fn named(name: &str) -> Option<&'static Shipped> {
        SHIPPED.iter().find(|story| story.name.eq_ignore_ascii_case(name))
    }

    /// The comment in its first line.
    pub fn about(&self) -> &'static str {
        self.text.split_once('\n').map_or(self.text, |parts| parts.0).trim_start_matches(['#', ' '])
    }

    /// Its shell commands are as trusted as the binary.
    pub fn story(&self) -> Result<Story, StoryError> {
        Ok(Story { needs_trust: None, ..parse(self.name, self.text)? })
    }
}
