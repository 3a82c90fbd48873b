//! Runs each seed in a process of its own, which takes the threads and the memory of all killed
//! servers with it.
#![expect(unsafe_code, reason = "fork")]

use std::collections::BTreeMap;
use std::fmt;
use std::io::{PipeReader, PipeWriter, Read, Write};
use std::ops::Range;
use std::time::{Duration, Instant};

use rustix::process::{WaitOptions, WaitStatus};
use rustix::thread::{CpuSet, sched_getaffinity, sched_getcpu, sched_setaffinity};

use crate::kernel::trace::{self, REPORTER};
use crate::kernel::{self, Kernel, MILLISECOND};
use crate::world::{self, tally};

/// A seed that takes more CPU time has a loop that never waits.
const CPU_SECONDS_MAX: u64 = 120;
/// So many seeds must reach each rare state.
const LONG_SWEEP_SEEDS: usize = 2000;
/// So many skips of a rule may be chance, even if it was never checked.
const FEW_SKIPS: u64 = 10;
/// `prctl` since Linux 6.17.
const PR_FUTEX_HASH: i32 = 78;
const PR_FUTEX_HASH_SET_SLOTS: usize = 1;
/// The lines of its trace that a failed seed shows.
const TAIL_LINES: usize = 5;
/// A report must fit into a pipe, because it is read after the end of its process.
const REPORT_BYTES_MAX: usize = 60_000;

#[derive(Clone, Copy)]
pub enum Output {
    Failures,
    Trace { is_verbose: bool, has_stacks: bool },
}

pub struct Sweep {
    pub seeds: Range<u64>,
    /// Only the seeds run whose descriptions have all of these texts.
    pub with: Vec<String>,
    pub jobs: usize,
    pub time_max: Option<Duration>,
    pub failures_max: usize,
    pub output: Output,
}

/// The result of a seed.
pub struct Report {
    pub seed: u64,
    /// Of the order of threads, the bytes that were sent, and the text of the trace.
    pub digest: String,
    pub counts: BTreeMap<String, u64>,
    /// The broken rule, and the details.
    pub failure: Option<(String, String)>,
}

pub struct Summary {
    pub reports: Vec<Report>,
    is_filtered: bool,
    cpu_time: Duration,
}

struct Job {
    seed: u64,
    slot: usize,
    pipe: PipeReader,
}

impl Sweep {
    pub fn new(seeds: Range<u64>) -> Sweep {
        let jobs = allowed_cores().len();
        Sweep {
            seeds,
            with: Vec::new(),
            jobs,
            time_max: None,
            failures_max: 10,
            output: Output::Failures,
        }
    }

    /// Prints each failure at once.
    pub fn run(mut self) -> Summary {
        let (start, cpu_before) = (Instant::now(), children_cpu_time());
        let (mut running, mut reports, mut failures) = (BTreeMap::<i32, Job>::new(), Vec::new(), 0);
        loop {
            while running.len() < self.jobs
                && failures < self.failures_max
                && self.time_max.is_none_or(|most| start.elapsed() < most)
                && let Some(seed) = self.seeds.find(|seed| is_with(*seed, &self.with))
            {
                let slot =
                    (0..).find(|slot| running.values().all(|job| job.slot != *slot)).unwrap();
                let (pid, pipe) = self.start(seed, slot);
                running.insert(pid, Job { seed, slot, pipe });
            }
            if running.is_empty() {
                reports.sort_by_key(|report: &Report| report.seed);
                return Summary {
                    reports,
                    is_filtered: !self.with.is_empty(),
                    cpu_time: children_cpu_time() - cpu_before,
                };
            }
            let (pid, status) = rustix::process::wait(WaitOptions::empty()).unwrap().unwrap();
            let report = Report::read(running.remove(&pid.as_raw_pid()).unwrap(), status);
            if let Some((rule, details)) = &report.failure {
                failures += 1;
                println!("seed {} breaks the rule {rule}: {}", report.seed, details.trim_end());
                let global = std::env::var_os("SIM_GLOBAL_ONLY").map_or("", |_| " --global");
                println!(
                    "  replay it with: scripts/simulate.sh --replay {}{global}\n",
                    report.seed
                );
            }
            reports.push(report);
        }
    }

    fn start(&self, seed: u64, slot: usize) -> (i32, PipeReader) {
        let (reader, writer) = std::io::pipe().unwrap();
        let cores = allowed_cores();
        let core = (self.jobs >= cores.len() && self.seeds.end > seed + 1)
            .then(|| cores[slot % cores.len()]);
        // SAFETY: this process has one thread.
        match unsafe { libc::fork() } {
            0 => run_seed(seed, core.unwrap_or_else(sched_getcpu), self.output, writer),
            pid => {
                assert!(pid > 0, "fork: {}", std::io::Error::last_os_error());
                (pid, reader)
            }
        }
    }
}

fn is_with(seed: u64, texts: &[String]) -> bool {
    texts.iter().all(|text| world::describe(seed).contains(text))
}

fn allowed_cores() -> Vec<usize> {
    let allowed = sched_getaffinity(None).unwrap();
    (0..CpuSet::MAX_CPU).filter(|core| allowed.is_set(*core)).collect()
}

fn children_cpu_time() -> Duration {
    // SAFETY: zeros are a valid `rusage`, and the call writes one.
    let usage = unsafe {
        let mut usage: libc::rusage = std::mem::zeroed();
        libc::getrusage(libc::RUSAGE_CHILDREN, &raw mut usage);
        usage
    };
    let times = [usage.ru_utime, usage.ru_stime];
    times.iter().map(|time| Duration::new(time.tv_sec as u64, time.tv_usec as u32 * 1000)).sum()
}

fn run_seed(seed: u64, core: usize, output: Output, pipe: PipeWriter) -> ! {
    // One thread wakes the next and then sleeps. That is several times cheaper on one core, and if
    // the woken one does not preempt it. Both are only hints.
    let mut cores = CpuSet::new();
    cores.set(core);
    let _ = sched_setaffinity(None, &cores);
    let cpu_limit = libc::rlimit { rlim_cur: CPU_SECONDS_MAX, rlim_max: CPU_SECONDS_MAX + 1 };
    // SAFETY: zeros are a valid `sched_param`, and this process has one thread.
    unsafe {
        libc::sched_setscheduler(0, libc::SCHED_BATCH, &std::mem::zeroed());
        libc::setrlimit(libc::RLIMIT_CPU, &raw const cpu_limit);
        libc::prctl(libc::PR_SET_PDEATHSIG, libc::SIGKILL);
        // The default table is sized for the cores, and each wake-up would search the sleeping threads.
        libc::prctl(PR_FUTEX_HASH, PR_FUTEX_HASH_SET_SLOTS, 1024_usize, 0_usize, 0_usize);
        // The servers would read them.
        for (name, _) in std::env::vars_os() {
            if name
                .to_str()
                .is_none_or(|name| !name.starts_with("LLVM_") && !name.starts_with("SIM_"))
            {
                std::env::remove_var(name);
            }
        }
    }
    let reporter = move |kernel: &mut Kernel, failure: Option<(&str, &str)>| {
        if let Output::Trace { has_stacks, .. } = output {
            let _ = std::io::stdout().write_all(kernel.trace.text.as_bytes()); // It may go to `head`.
            if has_stacks {
                kernel.print_stacks();
            }
        }
        let report = report_text(kernel, failure, matches!(output, Output::Failures));
        (&pipe).write_all(&report.as_bytes()[..report.len().min(REPORT_BYTES_MAX)]).unwrap();
    };
    assert!(REPORTER.set(Box::new(reporter)).is_ok());
    std::panic::set_hook(Box::new(|panic| {
        let is_simulated = kernel::is_simulated();
        let text = kernel::unsimulated(|| {
            let stack = std::backtrace::Backtrace::force_capture().to_string();
            let own = stack
                .lines()
                .filter(|line| line.contains(" zabkeeper::") || line.contains(" sim::"));
            own.take(12).fold(panic.to_string(), |text, line| text + "\n" + line)
        });
        if is_simulated {
            trace::fail("no-panic", &text);
        }
        eprintln!("The simulator itself has failed: {text}");
        std::process::exit(2);
    }));
    world::log::install(matches!(output, Output::Trace { is_verbose: true, .. }));
    kernel::boot(seed, move || world::run(seed))
}

/// A line with the digest, a line for each count, an empty line, the rule, and the details.
fn report_text(kernel: &Kernel, failure: Option<(&str, &str)>, has_tail: bool) -> String {
    let trace = &kernel.trace;
    let mut text = format!("{:016x}{:08x}\n", trace.digest, crc32fast::hash(trace.text.as_bytes()));
    let own = [
        ("simulated ms", kernel.now / MILLISECOND),
        ("switches of threads", kernel.scheduler.switches),
    ];
    for (name, count) in
        own.into_iter().chain(trace.counts.iter().map(|(name, count)| (*name, *count)))
    {
        text += &format!("{count} {name}\n");
    }
    text.extend(tally::counts().iter().map(|(name, count)| format!("{count} {name}\n")));
    if let Some((rule, what)) = failure {
        text += &format!("\n{rule}\n{what}\n");
        let tail: Vec<_> =
            trace.text.lines().rev().take(if has_tail { TAIL_LINES } else { 0 }).collect();
        tail.iter().rev().for_each(|line| text += &format!("  | {line:.200}\n"));
    }
    text
}

impl Report {
    fn read(mut job: Job, status: WaitStatus) -> Report {
        let mut bytes = Vec::new();
        job.pipe.read_to_end(&mut bytes).unwrap();
        let text = String::from_utf8_lossy(&bytes);
        let (head, failure) = text.split_once("\n\n").unwrap_or((&text, ""));
        let mut lines = head.lines();
        let digest = lines.next().unwrap_or("").to_owned();
        let counts = lines.filter_map(|line| line.split_once(' '));
        let counts =
            counts.map(|(count, name)| (name.to_owned(), count.parse().unwrap())).collect();
        let failure = match (failure.split_once('\n'), status.terminating_signal()) {
            (Some((rule, details)), _) => Some((rule.into(), details.into())),
            (None, Some(libc::SIGXCPU)) => {
                Some(("no-endless-loop".into(), "out of CPU time".into()))
            }
            (None, None) if status.exit_status() == Some(0) && !digest.is_empty() => None,
            (None, _) => Some(("no-crash".into(), format!("the process ended with {status:?}"))),
        };
        Report { seed: job.seed, digest, counts, failure }
    }
}

impl Summary {
    pub fn is_clean(&self) -> bool {
        !self.reports.is_empty()
            && self.failures().next().is_none()
            && !self.has_frequent_excuses()
            && self.mostly_skipped_rules().is_empty()
            && self.missing_states().is_empty()
    }

    /// The rare states and rules that a long sweep has not reached. Their checks have then proved nothing.
    fn missing_states(&self) -> Vec<&str> {
        let (is_long, counts) = (self.reports.len() >= LONG_SWEEP_SEEDS, self.counts());
        // The monitor counts some of them.
        let is_whole = !self.is_filtered && std::env::var_os("SIM_GLOBAL_ONLY").is_none();
        let rules = self.rules();
        let states = world::rare::ALL.into_iter().filter(|it| !counts.contains_key(it));
        let promises = tally::PROMISES.into_iter().filter(|it| !rules.contains_key(it));
        states.chain(promises).filter(|_| is_long && is_whole).collect()
    }

    fn failures(&self) -> impl Iterator<Item = &Report> {
        self.reports.iter().filter(|report| report.failure.is_some())
    }

    /// Whether all excuses together are needed more than once in 100 seeds. A bug has made a stall frequent.
    fn has_frequent_excuses(&self) -> bool {
        let excuses = self.counts().into_iter().filter(|(name, _)| name.starts_with("excused"));
        excuses.map(|(_, count)| count).sum::<u64>() > 2 + self.reports.len() as u64 / 100
    }

    /// How often each rule was checked, and how often it was skipped.
    fn rules(&self) -> BTreeMap<&str, (u64, u64)> {
        let mut rules = BTreeMap::<&str, (u64, u64)>::new();
        for (name, count) in self.counts() {
            if let Some(rule) = name.strip_prefix(tally::CHECKED) {
                rules.entry(rule).or_default().0 = count;
            } else if let Some(rule) = name.strip_prefix(tally::SKIPPED) {
                rules.entry(rule).or_default().1 = count;
            }
        }
        rules
    }

    fn mostly_skipped_rules(&self) -> Vec<&str> {
        let rules = self.rules().into_iter();
        rules
            .filter(|(_, (checked, skipped))| *skipped > FEW_SKIPS.max(*checked))
            .map(|it| it.0)
            .collect()
    }

    /// The sums of all seeds.
    pub fn counts(&self) -> BTreeMap<&str, u64> {
        let mut sums = BTreeMap::new();
        for (name, count) in self.reports.iter().flat_map(|report| &report.counts) {
            *sums.entry(name.as_str()).or_default() += count;
        }
        sums
    }
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let counts = self.counts();
        let is_rule =
            |name: &str| name.starts_with(tally::CHECKED) || name.starts_with(tally::SKIPPED);
        for (name, count) in counts.iter().filter(|(name, _)| !is_rule(name)) {
            writeln!(f, "{count:>12} {name}")?;
        }
        writeln!(f, "\n{:>12} {:>8} rule", "checked", "skipped")?;
        for (rule, (checked, skipped)) in self.rules() {
            writeln!(f, "{checked:>12} {skipped:>8} {rule}")?;
        }
        let mut by_rule = BTreeMap::<&str, Vec<u64>>::new();
        for report in &self.reports {
            if let Some((rule, _)) = &report.failure {
                by_rule.entry(rule).or_default().push(report.seed);
            }
        }
        for (rule, seeds) in by_rule {
            writeln!(f, "failed {rule}: {seeds:?}")?;
        }
        if self.has_frequent_excuses() {
            writeln!(f, "failed, too many excuses")?;
        }
        for rule in self.mostly_skipped_rules() {
            writeln!(f, "failed, mostly skipped {rule}")?;
        }
        for name in self.missing_states() {
            writeln!(f, "failed, never reached {name}")?;
        }
        let (seeds, failed) = (self.reports.len(), self.failures().count());
        let cpu = self.cpu_time.as_secs_f64();
        let simulated = counts.get("simulated ms").map_or(0.0, |ms| *ms as f64 / 1000.0);
        writeln!(
            f,
            "{seeds} seeds, {failed} failed, in {cpu:.1} s of CPU: {:.1} seeds and {:.0} simulated seconds per second and core",
            seeds as f64 / cpu,
            simulated / cpu
        )
    }
}
