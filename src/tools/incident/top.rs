//! `zabkeeper top`: the heaviest clients and paths of an ensemble. It adds up the members' answers.

use std::collections::BTreeMap;
use std::io::{IsTerminal, stdin, stdout};
use std::time::Duration;

use clap::Args;
use crossbeam_channel::Sender;
use serde_json::{Map, Value, json};
use unicode_width::UnicodeWidthStr;
use zabkeeper_net::status::verdict::{Percentiles, Role};

use super::java_member;
use super::screen::{Screen, wrapped};
use super::table::{plain, plain_json, rows, table};
use crate::ToolError;
use crate::admin_client::{Answer, Method};
use crate::members::{AdminOptions, HOSTS_HELP, Hosts, Member, Members};
use crate::output::Output;

const AFTER_HELP: &str = "\
Examples:
  zabkeeper top --servers zk1
  zabkeeper top zk1:8080,zk2:8080 --once --sort bytes

Figures are per second, over the last five. Load counts a read or a watch event as 1, a write or a
new session as 5, and each KB as 1 more. Each operation of a multi is a request. A client's row has
its busiest path and its first identity. sync_ms and rtt_ms are as in `zabkeeper status`.
PATH/* stands for the nodes below PATH that an ACL hides, or that have less than 2 % of the traffic.
Names are cut at 256 bytes, and paths after 16 levels.

Each member always samples up to 2,048 requests and events a second, and prefers large ones. So light
traffic is exact, and busy clients are within a few per cent. In a flood, quiet clients are rough.

The first letter of a column sorts by it, and q ends. Without a terminal it prints once.

Exit codes: 0 all members have answered; 1 not all; 2 wrong arguments.";

const MEASURES: [&str; 6] = ["load", "requests", "writes", "bytes", "events", "new_sessions"];
/// Each table, with its key and its further columns.
const TABLES: [(&str, &str, &[&str]); 4] = [
    ("addresses", "address", &["path"]),
    ("identities", "identity", &["path"]),
    ("sessions", "session", &["address", "identity", "path"]),
    ("paths", "path", &[]),
];
const INTERVAL: Duration = Duration::from_secs(1);
const KEY_INTERVAL: Duration = Duration::from_millis(50);
/// While a member is missing, the members are looked for once in so many rounds. That costs sessions.
const ROUNDS_PER_SEARCH: u64 = 10;

/// The members, and the answer of each.
type Round = (Members, Vec<Value>);

/// Shows the heaviest clients and paths of the last seconds, and the members' disks and links.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct Top {
    #[arg(value_name = "HOST[:PORT]", help = HOSTS_HELP)]
    hosts: Option<Hosts>,
    /// Print once, and end
    #[arg(long)]
    once: bool,
    /// Print once, as one line of JSON
    #[arg(long)]
    json: bool,
    /// The order of the rows [default: load; beside Java's members, which tell no writes, requests]
    #[arg(long, ignore_case = true, value_parser = MEASURES)]
    sort: Option<String>,
    /// The rows of each table [default: 5, or as many as fit the screen]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u8).range(1..=20))]
    rows: Option<u8>,
    #[command(flatten)]
    options: AdminOptions,
}

impl Top {
    pub(super) fn run(mut self, out: &mut Output) -> Result<bool, ToolError> {
        let mut members = self.options.members(self.hosts.as_ref())?;
        let mut answers = members.each(ask);
        if self.once || self.json || !(stdout().is_terminal() && stdin().is_terminal()) {
            let report = self.report(&members, &answers, self.rows.unwrap_or(5).into());
            let text =
                if self.json { plain_json(&report) } else { lines(&report, None).join("\n") };
            out.println(format_args!("{text}"));
        } else {
            let (options, asked) = (self.options.clone(), members.clone());
            let (sender, later) = crossbeam_channel::bounded(0);
            // It ends with the process, so that a member that hangs does not delay `q`.
            std::thread::spawn(move || keep_asking(&options, asked, &sender));
            let screen = Screen::enter()?;
            while let Some(newer) =
                self.show(&screen, &members, &answers, || later.try_recv().ok())?
            {
                (members, answers) = newer.unwrap_or((members, answers));
            }
        }
        Ok(!members.may_lack_some && answers.iter().all(|answer| answer.get("total").is_some()))
    }

    /// Draws, and waits for a key or newer answers. Returns `None` at the end.
    fn show(
        &mut self,
        screen: &Screen,
        members: &Members,
        answers: &[Value],
        newer: impl Fn() -> Option<Round>,
    ) -> std::io::Result<Option<Option<Round>>> {
        let view = |count| {
            let head =
                format!("Per second, by {}. Keys: l r w b e n sort, q ends", self.measure(answers));
            let warnings =
                members.warnings.iter().flat_map(|it| wrapped(&plain(it), screen.width()));
            let tables = lines(&self.report(members, answers, count), Some(screen.width()));
            Vec::from_iter([head].into_iter().chain(warnings).chain(tables))
        };
        let fitting = |count: &usize| view(*count).len() <= screen.height();
        let count = self.rows.map(usize::from).or_else(|| (1..=20).take_while(fitting).last());
        let all = view(count.unwrap_or(1));
        screen.draw(&all)?;
        loop {
            match (screen.key(KEY_INTERVAL)?, newer()) {
                (None, None) => {}
                (Some('q'), _) => return Ok(None),
                (key, answers) => {
                    let measure = MEASURES.iter().find(|name| name.chars().next() == key);
                    measure.inspect(|name| self.sort = Some((**name).to_owned()));
                    return Ok(Some(answers));
                }
            }
        }
    }

    /// The writes of Java's clients count as reads, so only requests compare with them.
    fn measure(&self, answers: &[Value]) -> String {
        let mut totals = answers.iter().filter_map(|answer| answer.get("total"));
        let default = if totals.all(|it| it.get("writes").is_some()) { "load" } else { "requests" };
        self.sort.as_deref().unwrap_or(default).to_ascii_lowercase()
    }

    fn report(&self, members: &Members, answers: &[Value], count: usize) -> Value {
        let sort = self.measure(answers);
        let each = members.all.iter().zip(answers).map(|(one, it)| member(one, it, answers));
        let mut report = Map::from_iter([
            ("members".to_owned(), each.collect()),
            ("sort".to_owned(), json!(sort)),
        ]);
        if members.origin.is_none() && shows_others(answers) {
            let note = "The ensemble has more members: --servers with a client port finds all.";
            report.insert("note".to_owned(), note.into());
        }
        for (name, key, _) in TABLES {
            let mut all = Vec::from_iter(answers.iter().flat_map(|answer| rows(answer, name)));
            // The texts of a sum are those of its heaviest part.
            all.sort_by(|a, b| number(b, "load").total_cmp(&number(a, "load")));
            let mut sums: BTreeMap<_, Value> = BTreeMap::new();
            for row in all {
                let sum = sums.entry(row.get(key).and_then(Value::as_str));
                sum.and_modify(|sum| add(sum, row)).or_insert_with(|| row.clone());
            }
            let mut sums = Vec::from_iter(sums.into_values());
            sums.retain(|row| number(row, &sort) > 0.0);
            sums.sort_by(|a, b| number(b, &sort).total_cmp(&number(a, &sort)));
            report.insert(name.to_owned(), sums.into_iter().take(count).collect());
        }
        report.into()
    }
}

fn keep_asking(options: &AdminOptions, mut members: Members, rounds: &Sender<Round>) {
    for round in 1.. {
        std::thread::sleep(INTERVAL);
        let answers = members.each(ask);
        let is_whole = answers.iter().all(|answer| answer.get("total").is_some());
        if rounds.send((members.clone(), answers)).is_err() {
            return;
        }
        if !is_whole
            && round % ROUNDS_PER_SEARCH == 0
            && let Some((servers, connector)) = &members.origin
            && let Ok(found) = options.find(servers, connector.clone())
            && found.all.len() >= members.all.len()
        {
            members = found;
        }
    }
}

/// A member's answer. Without one there is only a note.
fn ask(member: &Member) -> Value {
    let answer = match member.run(Method::Get, "top", member.timeout) {
        Ok(answer) if answer.is_unknown() => java_member::top(member),
        Err(_) if member.is_java() => java_member::top(member),
        answer => answer.and_then(Answer::content),
    };
    answer.unwrap_or_else(|why| json!({"note": why}))
}

/// Whether the answers prove that some members were not asked.
fn shows_others(answers: &[Value]) -> bool {
    let learners =
        |it: &Value| it.get("round_trips_us").and_then(Value::as_object).map_or(0, Map::len);
    let is_learner =
        |it: &Value| it.get("role").is_some_and(|it| it == "follower" || it == "observer");
    answers.iter().all(is_learner) || answers.iter().any(|it| learners(it) >= answers.len())
}

fn member(member: &Member, answer: &Value, all: &[Value]) -> Value {
    let mut row = answer.get("total").and_then(Value::as_object).cloned().unwrap_or_default();
    row.insert("member".to_owned(), json!(member.name));
    let server = &member.server;
    // It may have ended since it was found.
    let has_role = server.role != Role::Unknown && member.admin.is_err();
    let found = json!({
        "id": server.id.map(|id| id.0),
        "role": has_role.then(|| server.role.name()),
        "version": server.version,
    });
    for key in ["id", "role", "version", "connections", "limits", "sync_us", "note"] {
        let value =
            [answer, &found].into_iter().filter_map(|it| it.get(key)).find(|it| !it.is_null());
        row.extend(value.map(|value| (key.to_owned(), value.clone())));
    }
    // Only the leader knows it.
    let link = row.get("id").map(|id| format!("/round_trips_us/{id}"));
    let round_trip = link.and_then(|link| all.iter().find_map(|other| other.pointer(&link)));
    row.extend(round_trip.map(|times| ("round_trip_us".to_owned(), times.clone())));
    row.into()
}

fn number(row: &Value, key: &str) -> f64 {
    row.get(key).and_then(Value::as_f64).unwrap_or(0.0)
}

fn add(sum: &mut Value, row: &Value) {
    for key in MEASURES.into_iter().filter(|key| row.get(key).is_some()) {
        let value = ((number(sum, key) + number(row, key)) * 10.0).round() / 10.0;
        sum.as_object_mut().map(|sum| sum.insert(key.to_owned(), value.into()));
    }
}

/// The text of a report. `width` is that of a screen.
fn lines(report: &Value, width: Option<usize>) -> Vec<String> {
    let (mut members, mut notes) = (rows(report, "members").to_vec(), Vec::new());
    for member in members.iter_mut().filter_map(Value::as_object_mut) {
        let text = |key| member.get(key).and_then(Value::as_str).map(plain);
        let name = text("member").unwrap_or_default();
        notes.extend(text("note").map(|note| format!("{name}: {note}")));
        for (from, to, what) in
            [("sync_us", "sync_ms", "disk"), ("round_trip_us", "rtt_ms", "link")]
        {
            let Some(times) = member.get(from) else { continue };
            let times = Percentiles::from(["p50", "p99"].map(|key| number(times, key) as i64));
            notes.extend(times.is_slow().then(|| format!("{name}: Its {what} is slow")));
            member.insert(to.to_owned(), times.to_string().into());
        }
    }
    let keys = ["member", "id", "role", "connections", "requests", "limits", "sync_ms", "rtt_ms"];
    let mut lines = fitted(keys.to_vec(), 3, &members, width);
    notes.extend(report.get("note").and_then(Value::as_str).map(str::to_owned));
    lines.extend(notes.iter().flat_map(|note| wrapped(note, width.unwrap_or(usize::MAX))));
    let sort = report.get("sort").and_then(Value::as_str);
    let (first, others): (Vec<_>, Vec<_>) = MEASURES.into_iter().partition(|it| Some(*it) == sort);
    for (name, key, more) in TABLES.into_iter().filter(|(name, ..)| !rows(report, name).is_empty())
    {
        // On a screen the names matter more than the other measures.
        let keys = match width {
            Some(_) => [&first[..], &[key], more, &others].concat(),
            None => [&MEASURES[..], &[key], more].concat(),
        };
        lines.push(String::new());
        lines.extend(fitted(keys, 2 + more.len(), rows(report, name), width));
    }
    lines
}

/// A table without the last columns that do not fit, but with at least `kept`.
fn fitted(mut keys: Vec<&str>, kept: usize, rows: &[Value], width: Option<usize>) -> Vec<String> {
    loop {
        let lines = table(&keys, rows);
        if keys.len() <= kept
            || width.is_none_or(|width| lines.iter().all(|it| it.width() <= width))
        {
            return lines;
        }
        keys.pop();
    }
}
