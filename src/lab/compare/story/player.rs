//! Plays a story on one side, and records what its servers do and send.

use std::collections::BTreeMap;
use std::mem::{replace, take};
use std::net::{Ipv4Addr, SocketAddr};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use rustix::process::Signal;

use super::clients::{Clients, InFlight};
use super::model::{Action, Condition, State, Step, Story, TREE_STEP, Target};
use super::outcome::{NOT_READ, Observation, Outcome, Run};
use super::request::ClientCommand;
use super::rest::{Traffic, View};
use super::servers::{Servers, Side};
use super::shell;
use crate::client::ClientError;
use crate::compare::drive::driver::Driver;
use crate::compare::drive::transcript::Seen;
use crate::compare::protocol::{RecordedStep, Recording};
use crate::compare::script::{self, Script};
use crate::ensemble::Peer;
use crate::proto::Zxid;
use crate::proto::messages::ReconfigRequest;

const POLL_INTERVAL: Duration = Duration::from_millis(60);

/// A step that fails is no error, but a part of the run. `progress` gets each step's number and title.
pub fn play(story: &Story, side: &Side<'_>, progress: &dyn Fn(usize, &str)) -> Result<Run> {
    let mut servers = Servers::new(story, side)?;
    let mut player = Player {
        rested: servers.view()?,
        servers,
        side,
        clients: Clients::new(side.timeout),
        // Each step of a script names its server.
        scripts: Driver::new(SocketAddr::from((Ipv4Addr::LOCALHOST, 0))),
        script_servers: BTreeMap::new(),
        in_flight: Vec::new(),
        answer: String::new(),
        stopped: Vec::new(),
        seen: Observation::default(),
        current: RecordedStep::default(),
        recorded: Vec::new(),
        may_be_refused: story.expects_an_end(),
        line: 0,
        recorded_before_line: 0,
    };
    let outcome = player.play(story, progress);
    let recording = side.network.map(|_| Recording {
        mode: side.mode,
        steps: take(&mut player.recorded),
        has_bursts: story.has(|action| matches!(action, Action::Cli(..)))
            || story.changes_members(),
        has_java_members: story.mixes_programs(),
    });
    Ok(Run { outcome, recording })
}

struct Player<'a> {
    servers: Servers<'a>,
    side: &'a Side<'a>,
    clients: Clients,
    scripts: Driver,
    /// The server of each connection of `scripts`.
    script_servers: BTreeMap<String, u16>,
    /// Each with the text of its step.
    in_flight: Vec<(String, InFlight)>,
    /// The last one, for `expect`.
    answer: String,
    /// The servers of the last `stop`.
    stopped: Vec<u16>,
    /// The servers at the last rest.
    rested: View,
    /// What the present step has shown.
    seen: Observation,
    /// What has happened since the last rest.
    current: RecordedStep,
    recorded: Vec<RecordedStep>,
    /// Whether a server has run, or the story expects that one does not.
    may_be_refused: bool,
    /// The last line that has acted, and the length of `recorded` before it.
    line: usize,
    recorded_before_line: usize,
}

impl Player<'_> {
    fn play(&mut self, story: &Story, progress: &dyn Fn(usize, &str)) -> Outcome {
        let mut outcome = Outcome::default();
        for (number, step) in story.steps.iter().enumerate() {
            self.seen.step = step.text.clone();
            self.seen.line = Some(step.line);
            if self.current.titles.is_empty() {
                self.current.first_step = number;
            }
            progress(number, &self.seen.title());
            let result = self.step(step, story.steps.split_at(number).1);
            for (id, server) in &mut self.servers.all {
                server
                    .end_report
                    .take()
                    .inspect(|it| self.seen.note(&format!("server {id}: {it}")));
            }
            if let Err(error) = &result {
                self.seen.fail(&format!("{error:#}"));
                self.current.is_uncompared = true;
                self.record(&View::default());
            }
            outcome.0.push(take(&mut self.seen));
            if result.is_err() {
                return outcome;
            }
        }
        outcome.0.extend(self.trees());
        outcome
    }

    /// `ahead` begins with `step`.
    fn step(&mut self, step: &Step, ahead: &[Step]) -> Result<()> {
        if !step.action.is_passive() {
            if self.current.titles.is_empty() {
                self.connect_ahead(ahead)?;
            }
            self.current.titles.push(self.seen.title());
            if !matches!(step.action, Action::Wait(_))
                && replace(&mut self.line, step.line) != step.line
            {
                self.recorded_before_line = self.recorded.len();
            }
        }
        self.act(step)?;
        if step.awaits_rest { self.rest() } else { Ok(()) }
    }

    /// A new session is a write, which may be impossible after a step with `&`.
    fn connect_ahead(&mut self, ahead: &[Step]) -> Result<()> {
        let without_rest = ahead.iter().take_while(|step| !step.awaits_rest).count();
        let mut has_clients = false;
        for step in ahead.iter().take(without_rest + 1).skip(1) {
            if let Action::Cli(target, _) = &step.action {
                self.connect(self.one(target)?)?;
                has_clients = true;
            }
        }
        if has_clients { self.await_rest(&[]).map(drop) } else { Ok(()) }
    }

    fn act(&mut self, step: &Step) -> Result<()> {
        match &step.action {
            Action::Conf(target, setting) => {
                self.servers.settings.extend((*target == Target::All).then(|| setting.clone()));
                self.ids(target)?.into_iter().try_for_each(|id| self.servers.set(id, setting))
            }
            Action::Start(target, program) => {
                let id = self.one(target)?;
                if self.servers.start(id, *program)? {
                    self.collect(|server| server == id)?;
                    self.disconnect(id);
                    self.current.started = Some(id);
                    self.current.depends_on_timing |=
                        self.current.titles.len() > 1 || !step.awaits_rest;
                }
                Ok(())
            }
            Action::Stop(target) => {
                self.stopped = self.ids(target)?;
                // A leader may hand over, and a learner may vote once more while it ends.
                self.current.depends_on_timing = true;
                self.servers.stop(&self.stopped, step.awaits_rest)
            }
            Action::Kill(target) => self.servers.kill(&self.ids(target)?),
            Action::Pause(target) => {
                self.ids(target)?.into_iter().try_for_each(|id| self.pause(id))
            }
            Action::Resume(target) => self.resume(target),
            Action::Partition(sides) => {
                let sides = sides.iter().map(|side| self.ids(side)).collect::<Result<_>>()?;
                self.servers.set_partition(sides)
            }
            Action::Join(id, program) => {
                let mut known = self.servers.members.clone();
                known.peers.push(self.servers.peer(*id, true)?);
                self.servers.create(*id, &known)?;
                self.current.depends_on_timing = true;
                self.servers.start(*id, *program).map(drop)
            }
            Action::SetRole { target, is_observer } => {
                let ids = self.ids(target)?;
                let joining = ids.iter().map(|id| self.servers.peer(*id, *is_observer));
                self.reconfigure(&ids, joining.collect::<Result<_>>()?)
            }
            Action::Remove(ids) => self.remove(ids),
            Action::Cli(target, command) => self.cli(self.one(target)?, command, step),
            Action::Script(target, line) => self.script(self.one(target)?, line),
            Action::Shell(target, script) => self.shell(&self.ids(target)?, script),
            Action::Expect(condition) => {
                self.unmet(condition)?.inspect(|why| self.seen.fail(why));
                Ok(())
            }
            Action::Wait(Some(condition)) if condition.is_of_answer() => {
                let view = self.servers.view()?;
                self.collect(|id| view.state(id) != Some(State::Paused))?;
                self.unmet(condition)?.inspect(|why| self.seen.fail(why));
                Ok(())
            }
            Action::Wait(Some(condition)) => self.poll(|player| player.unmet(condition)),
            Action::Wait(None) => Ok(()),
        }
    }

    fn pause(&mut self, id: u16) -> Result<()> {
        let (server, member) = self.servers.get(id)?;
        if server.state.is_active() {
            member.pause(self.side.timeout)?;
            server.state = State::Paused;
        }
        Ok(())
    }

    fn resume(&mut self, target: &Target) -> Result<()> {
        let ids = self.ids(target)?;
        let paused =
            Vec::from_iter(ids.iter().filter(|id| self.servers.state(**id) == State::Paused));
        ensure!(!paused.is_empty(), "none of the servers {ids:?} is paused");
        for id in paused {
            let (server, member) = self.servers.get(*id)?;
            member.signal(Signal::CONT)?;
            server.state = State::Silent;
        }
        Ok(())
    }

    /// Replaces the members `ids` with `joining`.
    fn reconfigure(&mut self, ids: &[u16], joining: Vec<Peer>) -> Result<()> {
        let members = &mut self.servers.members;
        members.peers.retain(|peer| !ids.contains(&peer.id));
        members.peers.extend(joining);
        members.peers.sort_by_key(|peer| peer.id);
        let new_members = Some(members.lines().join(","));
        let request = ReconfigRequest {
            joining_servers: None,
            leaving_servers: None,
            new_members,
            cur_config_id: Zxid::NONE,
        };
        // A server whose role changes may close the connection before it answers.
        let serving = self.rested.ids(State::serves).into_iter();
        let server = serving.min_by_key(|id| ids.contains(id)).context("no server serves")?;
        self.current.depends_on_timing |= ids
            .iter()
            .any(|id| matches!(self.rested.state(*id), Some(State::Leader | State::Follower)));
        let mut zk = self
            .clients
            .open_as_super(self.servers.addr(server)?)
            .context("the super user's session")?;
        // Java's learners report a new session in their next ping, unless their role ends before.
        self.await_rest(&[])?;
        match zk.reconfigure(&request).map(drop) {
            // So may all, if the leader changes.
            Err(ClientError::Closed)
                if self.rested.leader().is_some_and(|it| ids.contains(&it)) =>
            {
                Ok(())
            }
            answer => answer.context("the reconfiguration"),
        }
    }

    fn remove(&mut self, ids: &[u16]) -> Result<()> {
        self.reconfigure(ids, Vec::new())?;
        self.await_rest(ids)?;
        self.servers.remove(ids)
    }

    fn connect(&mut self, id: u16) -> Result<()> {
        let has_unanswered = self.in_flight.iter().any(|(_, sent)| sent.server == id);
        if self.servers.state(id).is_active() && !has_unanswered {
            self.clients.connect(id, self.servers.addr(id)?).context("the new session")?;
        }
        Ok(())
    }

    fn disconnect(&mut self, id: u16) {
        self.clients.disconnect(id);
        let connected = self.script_servers.iter().filter(|(_, server)| **server == id);
        let steps = connected.map(|(who, _)| script::Step::new(who, script::Action::Cut)).collect();
        self.scripts.play(&Script { steps });
    }

    fn cli(&mut self, id: u16, command: &ClientCommand, step: &Step) -> Result<()> {
        self.connect(id)?;
        if let ClientCommand::Send(operation, paths) = command
            && !step.awaits_rest
        {
            self.in_flight
                .push((step.text.clone(), self.clients.send(id, operation, paths.all())?));
            self.current.has_writes_in_flight = true;
            return Ok(());
        }
        ensure!(
            self.servers.state(id) != State::Paused,
            "server {id} is paused: end the line with &"
        );
        self.collect(|server| server == id)?;
        self.answer = self.clients.run(id, command)?;
        self.seen.add(&self.answer);
        Ok(())
    }

    /// Reads the answers that these servers owe.
    fn collect(&mut self, is_chosen: impl Fn(u16) -> bool) -> Result<()> {
        for (text, sent) in self.in_flight.extract_if(.., |(_, sent)| is_chosen(sent.server)) {
            self.answer = self.clients.collect(&sent).with_context(|| text.clone())?;
            self.seen.add(&format!("{text} {}", self.answer));
        }
        Ok(())
    }

    fn script(&mut self, id: u16, line: &script::Step) -> Result<()> {
        let server = self.script_servers.entry(line.who.clone()).or_insert(id);
        if matches!(
            line.action,
            script::Action::Open(_) | script::Action::Take { .. } | script::Action::Word(_)
        ) {
            *server = id;
        }
        ensure!(
            *server == id,
            "{} is connected to server {server}; `take` moves a session",
            line.who
        );
        self.scripts.set_server(self.servers.addr(id)?.into());
        self.scripts.play(&Script { steps: vec![line.clone()] });
        let transcript = self.scripts.transcript_mut();
        let entries = take(&mut transcript.entries);
        let may_be_silent = matches!(line.action, script::Action::Event(_));
        ensure!(
            may_be_silent || entries.iter().all(|it| it.seen != Seen::Nothing),
            "the client has got no answer"
        );
        // The zxids are compared in the messages, where the rule `session-moves` applies.
        let base_zxid = transcript.names.base_zxid.replace(i64::MAX);
        transcript.names.hides_zxids = true;
        self.answer = Vec::from_iter(entries.iter().map(|entry| transcript.line(entry))).join("\n");
        transcript.names.hides_zxids = false;
        transcript.names.base_zxid = base_zxid;
        self.seen.add(&self.answer);
        Ok(())
    }

    fn shell(&mut self, ids: &[u16], script: &str) -> Result<()> {
        let mut outputs = Vec::new();
        let dir = self.servers.ensemble.dir.clone();
        for id in ids {
            let (status, output) =
                shell::run(*id, self.servers.ensemble.node(*id)?, &dir, script, self.side.timeout)?;
            self.seen.add(&output);
            if !status.success() {
                self.seen.fail(&format!("at server {id}, {status}"));
            }
            outputs.push(output);
        }
        self.answer = outputs.join("\n");
        Ok(())
    }

    /// What is so instead, if the condition does not hold.
    fn unmet(&mut self, condition: &Condition) -> Result<Option<String>> {
        let answer = Vec::from_iter(self.answer.lines()).join(" ");
        let other_answer = || format!("the answer is {answer:?}");
        Ok(match condition {
            Condition::Answer(text) => (answer != *text).then(other_answer),
            Condition::Contains(text) => (!answer.contains(text)).then(other_answer),
            Condition::State(state, target) => {
                let is_at_rest = self.current.titles.is_empty();
                let view = if is_at_rest { self.rested.clone() } else { self.servers.view()? };
                let is_so = self.ids(target)?.iter().all(|id| view.state(*id) == Some(*state));
                (!is_so).then(|| format!("the servers are {view}"))
            }
            Condition::Sent(pattern) => {
                let earlier = self.recorded.iter().skip(self.recorded_before_line);
                let latest = self.servers.messages();
                let mut messages = earlier.flat_map(|step| &step.messages).chain(&*latest);
                (!messages.any(|it| pattern.matches(it))).then(|| "no such message was sent".into())
            }
            Condition::Logged(target, text) => {
                let id = self.one(target)?;
                (!shell::has_logged(self.servers.ensemble.node(id)?, text)?)
                    .then(|| format!("server {id} has not logged it"))
            }
        })
    }

    /// Waits for the rest, and notes what has changed since the last.
    fn rest(&mut self) -> Result<()> {
        self.servers.await_stops()?;
        let mut view = self.await_rest(&[])?;
        if !self.in_flight.is_empty() {
            self.collect(|id| view.state(id) != Some(State::Paused))?;
            view = self.await_rest(&[])?;
        }
        if view.to_string() != self.rested.to_string() {
            self.seen.add(&format!("servers: {view}"));
        }
        self.may_be_refused |= !view.ids(State::is_active).is_empty();
        ensure!(
            self.may_be_refused || view.ids(|state| state == State::Refused).is_empty(),
            "the first server does not start, and the story has no `expect refused`"
        );
        // Java closes its connections with each role, and zabkeeper may hold them.
        for id in self.rested.ids(|_| true) {
            let has_changed =
                view.state(id) != self.rested.state(id) || view.epoch() != self.rested.epoch();
            if has_changed && view.state(id) != Some(State::Paused) {
                self.disconnect(id);
            }
        }
        self.current.depends_on_timing |= !view.follows_without_race(&self.rested);
        self.record(&view);
        self.rested = view;
        Ok(())
    }

    fn await_rest(&mut self, ignored: &[u16]) -> Result<View> {
        let before = self.servers.messages().len();
        let mut view = View::default();
        self.poll(|player| {
            let earlier = replace(&mut view, player.servers.view()?);
            view.0.retain(|id, _| !ignored.contains(id));
            let messages = player.servers.messages();
            let traffic = Traffic {
                since_rest: &messages,
                since_step: messages.split_at(before).1,
                rested: &player.rested,
                started: player.current.started,
            };
            // The servers are asked one after the other, so a single view may never have been true.
            let is_steady = view.to_string() == earlier.to_string();
            let is_at_rest = is_steady && view.is_at_rest(player.side.network.map(|_| traffic));
            Ok((!is_at_rest).then(|| format!("the servers are not at rest: {view}")))
        })?;
        Ok(view)
    }

    fn poll(&mut self, mut unmet: impl FnMut(&mut Self) -> Result<Option<String>>) -> Result<()> {
        let deadline = Instant::now() + self.side.timeout;
        while let Some(why) = unmet(self)? {
            self.servers.ensemble.check_room()?;
            if Instant::now() > deadline {
                bail!("after {} s, {why}", self.side.timeout.as_secs());
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        Ok(())
    }

    fn record(&mut self, view: &View) {
        let members = self.rested.0.iter().chain(&view.0);
        self.recorded.push(RecordedStep {
            messages: self.servers.ensemble.take_messages(),
            leader: view.leader(),
            serving: view.ids(State::serves).into_iter().collect(),
            quorums: members.filter_map(|(id, it)| Some((*id, it.quorum.clone()?))).collect(),
            ..take(&mut self.current)
        });
    }

    fn trees(&self) -> Vec<Observation> {
        let mut first_with = BTreeMap::new();
        let mut trees = Vec::new();
        for (id, server) in &self.servers.all {
            let mut seen =
                Observation { step: format!("{TREE_STEP} {id}"), ..Observation::default() };
            let addr = self.servers.addr(*id).ok().filter(|_| server.state.serves());
            match addr.map(|addr| self.clients.tree(addr)) {
                None => seen.add(&format!("{NOT_READ}{}", server.state)),
                Some(Err(error)) => seen.fail(&error.to_string()),
                Some(Ok(tree)) => match *first_with.entry(tree.clone()).or_insert(id) {
                    first if first == id => seen.add(&tree),
                    first => seen.add(&format!("as at server {first}")),
                },
            }
            trees.push(seen);
        }
        trees
    }

    fn ids(&self, target: &Target) -> Result<Vec<u16>> {
        let followers = self.rested.ids(|state| state == State::Follower);
        let ids = match target {
            Target::Ids(ids) => ids.clone(),
            Target::All => self.servers.all.keys().copied().collect(),
            Target::Leader => {
                self.rested.ids(|state| matches!(state, State::Leader | State::Standalone))
            }
            Target::Follower => followers.into_iter().take(1).collect(),
            Target::Followers => followers,
            Target::Stopped => self.stopped.clone(),
        };
        ensure!(!ids.is_empty(), "no server has that role: {}", self.rested);
        Ok(ids)
    }

    fn one(&self, target: &Target) -> Result<u16> {
        match self.ids(target)?.as_slice() {
            [id] => Ok(*id),
            _ => bail!("several servers have that role: {}", self.rested),
        }
    }
}
