//! The clients of a member, ours or Java's: from its admin port, or else by the word `cons`.

use zabkeeper_net::status::connections::Connection;

use crate::client::four_letter_word;
use crate::members::Member;

/// Errors: why neither port tells them.
pub(super) fn connections(member: &Member) -> Result<Vec<Connection>, String> {
    let why = match member.get("connections") {
        Ok(answer) => return Ok(Connection::all_of_json(&answer)),
        Err(why) => why,
    };
    match member.client_port.as_ref().map(|port| four_letter_word(port, "cons", member.timeout)) {
        Some(Ok(text)) => Connection::all_of_cons(&text)
            .ok_or_else(|| format!("{why}. The word cons is not in its whitelist")),
        _ => Err(why),
    }
}
