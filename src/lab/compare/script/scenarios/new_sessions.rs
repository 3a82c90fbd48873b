//! Pipelines that are the first requests of their sessions. In an ensemble the session may still be
//! local then, or become global between two of them.

use super::scenario::Scenario;
use crate::compare::launch::flavor::PLAIN;
use crate::compare::script::ScriptError;

const REQUESTS: [(&str, &str); 8] = [
    ("create", r#"create "/t/p" "" (31 world:anyone) 0"#),
    ("ephemeral", r#"create "/t/e" "" (31 world:anyone) 1"#),
    ("ephemeral_child", r#"create2 "/t/p/e-" "" (31 world:anyone) 3"#),
    ("multi", r#"multi [check "/t" -1; create "/t/m" "" (31 world:anyone) 1]"#),
    ("set", r#"setData "/t" "new" 0"#),
    ("refused", r#"setData "/zookeeper/config" "" -1"#),
    ("sync", r#"sync "/t""#),
    ("read", r#"getChildren "/t" watch"#),
];

const LAST: &str = r#"getChildren2 "/t""#;
/// A race between two requests shows only in some sessions.
const SESSIONS: [&str; 4] = ["a", "b", "c", "d"];

/// Each request before each, and then a read, all in one write.
pub fn all() -> Result<Vec<Scenario>, ScriptError> {
    let mut scenarios = Vec::new();
    for (first_name, first) in REQUESTS {
        for (second_name, second) in REQUESTS {
            let pipeline = |who| {
                format!("{who} open 20000\n{who} {first} &\n{who} {second} &\n{who} {LAST}\n")
            };
            let text = SESSIONS.map(pipeline).concat();
            let name = format!("{first_name}_then_{second_name}");
            scenarios.push(Scenario {
                group: "new_sessions",
                name,
                flavor: PLAIN,
                script: text.parse()?,
            });
        }
    }
    Ok(scenarios)
}
