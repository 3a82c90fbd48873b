//! Compares a configuration with the running Java server that it is to replace. Flags reach Java in
//! ways that no file shows, such as an edited start script, so only the process knows them all.

use std::collections::BTreeMap;
use std::path::Path;

use super::env_files::{self, VARIABLES};
use super::finding::{Finding, error, note, warning};
use super::java_process::JavaProcess;
use super::log_files;
use super::release_defaults::{self, LostDefault};
use crate::admin::Agent;
use crate::command_line::CommandLine;
use crate::common::config::effective::{Effect, EffectiveOption, Source};
use crate::common::config::jvm_properties::Process;
use crate::common::config::{
    Configuration, HIDDEN, HostEnvironment, JavaSetting, LoggingSettings, Machine, is_member_key,
    is_secret_key,
};
use crate::common::text::properties;
use crate::persistence::VERSION_DIR;

/// Our side and Java's.
pub(super) struct Replacement<'a> {
    pub(super) file: &'a Path,
    pub(super) configuration: &'a Configuration,
    pub(super) options: &'a [EffectiveOption],
    pub(super) line: &'a CommandLine,
    pub(super) java: &'a JavaProcess,
}

impl Replacement<'_> {
    /// All that the Java server has and ours would lack.
    pub(super) fn check(&self) -> Vec<Finding> {
        let (java, id) = (self.java, self.java.id);
        let unread =
            |what| warning(format!("cannot compare all of Java's server (process {id}): {what}"));
        let mut findings: Vec<Finding> = java.unread.iter().map(unread).collect();
        findings.extend(self.settings());
        findings.extend(self.defaults());
        findings.extend(java.flags.agents.iter().flat_map(|flag| self.agent(flag)));
        findings.extend(self.log());
        for name in VARIABLES {
            let ours = std::env::var(name).ok();
            if let Some(value) = java.environment.get(name).filter(|it| ours.as_ref() != Some(it)) {
                let keep = self.in_java_env(&format!("export {name}"), "", value);
                findings.push(warning(self.lost(name, &format!("the variable {name}"), &keep)));
            }
        }
        if java.has_file_changed {
            let text = "Java's configuration file has changed since its start. Lines that were \
                        removed cannot be compared";
            findings.push(note(text));
        }
        findings.push(note(format!("compared with the running Java server: process {id}")));
        findings
    }

    fn defaults(&self) -> Vec<Finding> {
        let Some(release @ (major, minor)) = self.java.release else {
            return vec![note("no jar tells Java's release, so the defaults of 3.9 are assumed")];
        };
        let finding = |LostDefault { key, value, what, is_grave }| {
            let what = format!("{what} (the default of {major}.{minor})");
            let text = lost(&what, &self.in_file(key, &value.to_string()));
            if is_grave { error(text) } else { warning(text) }
        };
        let defaults = release_defaults::lost(release, &self.java.flags.system, self.configuration);
        defaults.into_iter().map(finding).collect()
    }

    fn settings(&self) -> Vec<Finding> {
        let bytes = Machine.read_file(self.file).ok().flatten().unwrap_or_default();
        let keys = properties::load(&bytes).unwrap_or_default();
        let flags = self.java.flags.system.iter();
        let mut findings =
            Vec::from_iter(flags.filter_map(|(name, value)| self.flag(name, value, &keys)));
        // Java may have been started with another file. The members have checks of their own.
        for (key, value) in self.java.keys.iter().filter(|(key, _)| !is_member_key(key)) {
            let (value, property) = (value.trim(), format!("zookeeper.{key}"));
            let is_flag_read = JavaSetting::of_flag(&property, value) != JavaSetting::NotNeeded;
            let flag = self.line.system.get(&property).filter(|_| is_flag_read);
            if let JavaSetting::Works { is_protection } = JavaSetting::of_line(key, value)
                && !self.is_kept(key, value, keys.get(key).map(|it| it.trim()).or(flag))
            {
                let text = lost(&format!("{key} in its own file"), &self.in_file(key, value));
                findings.push(if is_protection { error(text) } else { warning(text) });
            }
        }
        findings
    }

    /// `keys` are those of our file.
    fn flag(&self, name: &str, value: &str, keys: &BTreeMap<String, String>) -> Option<Finding> {
        let key = name.strip_prefix("zookeeper.");
        if !self.java.has_file_changed && key.is_some_and(|key| self.java.keys.contains_key(key)) {
            return None; // The line wins in Java too.
        }
        let ours = key.and_then(|key| Some(keys.get(key)?.trim())).or(self.line.system.get(name));
        let (text, is_protection) = match JavaSetting::of_flag(name, value) {
            JavaSetting::NotNeeded => return None,
            _ if self.is_kept(key.unwrap_or(name), value, ours) => return None,
            JavaSetting::Unsupported(why) => {
                (format!("Java's server has -D{name}: {why}"), self.is_refused(name, value))
            }
            JavaSetting::Works { is_protection } => {
                let keep = match key {
                    Some(key) => self.in_file(key, value),
                    None => self.as_flag(&format!("-D{name}={}", shown(name, value))),
                };
                let flag = format!("-D{name}");
                (self.lost(&flag, &flag, &keep), is_protection)
            }
        };
        Some(if is_protection { error(text) } else { warning(text) })
    }

    /// Whether our value, or else our default, is Java's. A copy of a file is as good as the file.
    fn is_kept(&self, key: &str, value: &str, ours: Option<&str>) -> bool {
        let Some(ours) = ours else {
            return self.options.iter().any(|option| {
                option.key == key
                    && matches!(option.source, Source::Default | Source::Derived)
                    && (option.value.as_deref().unwrap_or_default().eq_ignore_ascii_case(value)
                        || matches!(option.effect, Effect::NotNeeded(_)))
            });
        };
        let content = |path: &Path| Machine.read_file(path).ok().flatten();
        let path = self.java.directory.join(value);
        ours == value
            || path.canonicalize().is_ok_and(|it| Path::new(ours).canonicalize().ok() == Some(it))
            || content(&path).is_some_and(|it| content(Path::new(ours)) == Some(it))
    }

    /// Whether our server would refuse to start with this flag, because it cannot give the protection.
    fn is_refused(&self, name: &str, value: &str) -> bool {
        let mut system = self.configuration.server.system_properties.clone();
        system.set(name, value);
        let is_member = self.configuration.quorum.is_some();
        let refusals = Process { system: &system, is_member, environment: &Machine }.refusals();
        refusals.iter().any(|refusal| refusal.message.starts_with(&format!("-D{name}: ")))
    }

    fn agent(&self, flag: &String) -> Vec<Finding> {
        if self.line.agents.contains(flag) {
            return Vec::new();
        }
        let agent = Agent::read(flag, &self.java.directory, Some(self.file));
        let Some(address) = agent.address() else {
            return agent
                .warnings
                .iter()
                .map(|text| warning(format!("Java's server has {text}")))
                .collect();
        };
        let mut ours =
            self.line.agents.iter().map(|it| Agent::read(it, Path::new(""), Some(self.file)));
        if ours.any(|ours| ours.address() == Some(address)) {
            return Vec::new();
        }
        let hidden = format!("{}={HIDDEN}", agent.name);
        let keep = self.as_flag(if is_secret_key(flag) { &hidden } else { flag });
        vec![warning(self.lost(flag, &format!("{} at {address}", agent.name), &keep))]
    }

    fn log(&self) -> Vec<Finding> {
        let (java, server) = (self.java, &self.configuration.server);
        let mut findings = Vec::new();
        let level = LoggingSettings::of_properties(&java.flags.system).level;
        if let Some(level) = level.filter(|level| *level != log::LevelFilter::Info)
            && server.logging.level.is_none()
        {
            let keep = self.in_file("log.level", level.as_str());
            findings.push(warning(lost(&format!("the log level {level}"), &keep)));
        }
        const DIRECTORY: &str = "zookeeper.log.dir";
        if let Some(directory) = java.flags.system.get(DIRECTORY)
            && !self.is_kept(DIRECTORY, directory, server.system_properties.get(DIRECTORY))
        {
            let path = java.directory.join(directory);
            let keep = self.in_java_env("ZOO_LOG_DIR", "", &path.to_string_lossy());
            findings.push(warning(self.lost(
                "ZOO_LOG_DIR",
                &format!("the log directory {directory}"),
                &keep,
            )));
        }
        let is_audited =
            server.audit.is_enabled || java.flags.system.boolean("zookeeper.audit.enable", false);
        for file in &java.written_files {
            let name = file.file_name().unwrap_or_default().to_string_lossy();
            let is_audit = name.to_ascii_lowercase().contains("audit");
            if file.parent().is_some_and(|parent| parent.ends_with(VERSION_DIR))
                || is_audit && (!is_audited || server.audit.file.is_some())
            {
                continue;
            }
            let text = format!("Java's server writes {}, and this one would not", file.display());
            let is_of_gc =
                name.split(|letter: char| !letter.is_ascii_alphabetic()).any(|word| word == "gc");
            findings.push(match is_of_gc {
                true => note(format!("{text}: there is no garbage collector")),
                false => warning(format!("{text}. {}", log_files::advice(file, is_audit))),
            });
        }
        findings
    }

    /// A setting that a file has already must not be added: Java does not start with an agent twice.
    fn lost(&self, name: &str, what: &str, place_and_line: &str) -> String {
        match env_files::unread(self.file).iter().find(|file| file.sets(name)) {
            Some(file) => format!(
                "Java's server has {what}, which would be lost. It is in {}, which only zkServer.sh reads",
                file.path.display()
            ),
            None => lost(what, place_and_line),
        }
    }

    fn in_file(&self, key: &str, value: &str) -> String {
        format!("{}: {key}={}", self.file.display(), shown(key, value).replace('\\', "\\\\"))
    }

    fn as_flag(&self, flag: &str) -> String {
        let flag = if flag.contains(' ') { format!("'{flag}'") } else { flag.to_owned() };
        self.in_java_env("SERVER_JVMFLAGS", "$SERVER_JVMFLAGS ", &flag)
    }

    /// The line of a shell that sets `variable` to `start`, which it expands, and `text`.
    fn in_java_env(&self, variable: &str, start: &str, text: &str) -> String {
        let escape = |text: String, special| text.replace(special, &format!("\\{special}"));
        let text = ['\\', '"', '$', '`'].into_iter().fold(text.to_owned(), escape);
        format!("{}: {variable}=\"{start}{text}\"", self.file.with_file_name("java.env").display())
    }
}

fn lost(what: &str, place_and_line: &str) -> String {
    format!("Java's server has {what}, which would be lost. To keep it, add to {place_and_line}")
}

fn shown<'a>(name: &str, value: &'a str) -> &'a str {
    if is_secret_key(name) { HIDDEN } else { value }
}
