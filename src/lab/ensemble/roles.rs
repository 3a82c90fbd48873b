//! Asks members for their roles, and waits for them.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

use super::process::Activity;
use crate::client::{ToEndpoint, four_letter_word};
use crate::proto::Zxid;
use crate::status::verdict::srvr_field;

/// A starting server may accept a connection and never answer it, but it answers the next one.
pub const ASK_TIMEOUT: Duration = Duration::from_secs(2);
/// Our members serve within a few of the first pauses. The later ones are longer, because answering
/// slows down a JVM that starts.
const PAUSE_MIN: Duration = Duration::from_millis(10);
const PAUSE_MAX: Duration = Duration::from_millis(100);

/// A server's answer to `srvr`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Srvr {
    /// `leader`, `follower`, `observer`, `standalone` or `read-only`.
    pub mode: Option<String>,
    pub zxid: Option<Zxid>,
    /// Empty without an answer.
    pub text: String,
    /// That of its process, if this is known.
    pub activity: Activity,
}

impl Srvr {
    pub fn of(server: impl ToEndpoint, timeout: Duration) -> Srvr {
        Srvr::parse(four_letter_word(server, "srvr", timeout).unwrap_or_default())
    }

    pub fn parse(text: String) -> Srvr {
        let mode = srvr_field(&text, "Mode").map(str::to_owned);
        let zxid = srvr_field(&text, "Zxid").and_then(|it| Zxid::from_hex(it.strip_prefix("0x")?));
        Srvr { mode, zxid, text, activity: Activity::Active }
    }

    /// The mode, or why there is none: `stopped`, `paused`, `silent`, `looking` or `unknown`.
    pub fn role(&self) -> &str {
        self.mode.as_deref().unwrap_or(match self.text.as_str() {
            _ if self.activity == Activity::Stopped => "stopped",
            _ if self.activity == Activity::Paused => "paused",
            "" => "silent",
            text if text.contains("not currently serving") => "looking",
            _ => "unknown",
        })
    }

    /// Whether it takes writes.
    pub fn is_serving(&self) -> bool {
        matches!(self.role(), "leader" | "follower" | "observer" | "standalone")
    }

    pub fn is_leader(&self) -> bool {
        self.role() == "leader"
    }
}

/// Whether all serve. A replaced leader calls itself one until it misses its quorum.
pub fn all_serve(answers: &[Srvr]) -> bool {
    answers.iter().all(Srvr::is_serving) && answers.iter().filter(|it| it.is_leader()).count() <= 1
}

/// Asks these members until `is_done` with their answers. `ask` fails if its member has ended.
pub fn await_answers(
    ids: &[u16],
    timeout: Duration,
    complaint: &str,
    mut ask: impl FnMut(u16) -> Result<Srvr>,
    is_done: impl Fn(&[Srvr]) -> bool,
) -> Result<()> {
    let start = Instant::now();
    loop {
        let answers = ids.iter().map(|id| ask(*id)).collect::<Result<Vec<Srvr>>>()?;
        if is_done(&answers) {
            return Ok(());
        }
        let roles = ids.iter().zip(&answers).map(|(id, it)| format!("{id} ({})", it.role()));
        let seconds = timeout.as_secs_f64();
        let waited = start.elapsed();
        ensure!(
            waited < timeout,
            "{complaint} after {seconds} s: {}",
            Vec::from_iter(roles).join(", ")
        );
        sleep((waited / 20).clamp(PAUSE_MIN, PAUSE_MAX));
    }
}
