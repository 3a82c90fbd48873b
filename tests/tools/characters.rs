//! Messages about a configuration show its characters as they were typed.

use std::fs;

use crate::support::outcome::zabkeeper;

#[test]
fn messages_show_utf_8_and_name_a_full_width_character() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("配置.cfg");
    for (line, is_refused, parts) in [
        ("server.1=localhost：2888：3888", true, ["localhost：2888：3888", "`：` is a full-width"]),
        ("server.1=localhost:2888，:3888", true, ["\"2888，\"", "`，` is a full-width"]),
        ("tickTime=2000 #心跳，毫秒", true, ["2000 #心跳，毫秒", "a comment needs"]),
        ("admin.enableServer=否", true, ["`否`", "Write false or true"]),
        ("snapCount=1000 #快照", false, ["`1000 #快照`", "a comment needs"]),
        ("maxClientCnxns＝9", false, ["maxClientCnxns＝9", "`＝` is a full-width"]),
        ("4lw.commands.whitelist=ruok，stat", false, ["`ruok，stat`", "`，` is a full-width"]),
    ] {
        let start = format!("dataDir={}\nclientPort=2181\n", dir.path().join("data").display());
        fs::write(&file, start + line).unwrap();
        for command in ["check-config", "server"].into_iter().take(1 + usize::from(is_refused)) {
            let outcome = zabkeeper(&format!("{command} {}", file.display()));
            let text = outcome.out + &outcome.err;
            let is_garbled = text.contains(|c| ('\u{80}'..='\u{ff}').contains(&c));
            assert!(!is_garbled && parts.iter().all(|it| text.contains(it)), "{line}: {text}");
        }
    }
}
