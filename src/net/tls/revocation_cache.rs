//! Fetches CRLs and answers of OCSP responders, and keeps them.
//!
//! A CRL is kept up to date, and serves until its `nextUpdate` if its server is away. An answer of
//! OCSP serves for half a minute. So in both cases a revocation counts within half a minute. The
//! caller checks the signatures.

use std::collections::BTreeMap;
use std::net::Shutdown;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{fmt, fs, io};

use crossbeam_channel::{Receiver, Sender, bounded};
use log::{info, warn};
use openssl::nid::Nid;
use openssl::ocsp::{OcspBasicResponse, OcspResponse};
use percent_encoding::percent_decode_str;

use super::crl::Crl;
use super::der::{DerReader, OCTET_STRING, SEQUENCE, context};
use super::http_client::{self, Answer};
use super::peer_certificate::{Extension, elements};
use super::{library, path_rules};
use crate::config::HttpProxy;
use crate::network::wire::{Wire, release_handshake_permit};
use crate::text::text_file;
use crate::threads::sync::stop_signal::StopSignal;
use crate::threads::sync::{Condvar, Mutex, Rank};
use crate::threads::thread::{self, OwnedThread};
use crate::time::millis::WallMs;
use crate::time::wall_ms;

/// The number of requests in flight.
const FETCHERS: usize = 8;
/// Above this number of requests in flight, a server that has one gets no further one. So a server
/// that does not answer delays no other.
const SHARED_FETCHERS: usize = 4;
/// The number of OCSP requests in flight. The other threads are kept for the CRLs, which are needed
/// just when responders do not answer.
const OCSP_FETCHERS: usize = 6;
/// The time after which a server is asked again.
const REFRESH: Duration = Duration::from_secs(30);
/// The same after an error.
const RETRY: Duration = Duration::from_secs(10);
/// After so long without a certificate that needs it, a CRL gives up its place to another, and is
/// forgotten if there is no valid copy. A valid one stays: members may have no handshake for days,
/// and need it at the next election.
const FORGET: Duration = Duration::from_secs(60 * 60);
/// Certificates are checked before anything is fetched, so only a CA can reach these limits.
const CRLS_MAX: usize = 100;
const OCSP_ANSWERS_MAX: usize = 10_000;

/// A place to ask.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RevocationSource {
    /// The request for an OCSP responder; `None` for a CRL.
    pub(super) request: Option<Vec<u8>>,
    pub(super) url: String,
}

impl RevocationSource {
    /// Its kind and its host. One host may serve CRLs while its responder is stuck.
    fn server(&self) -> (bool, Option<&str>) {
        (self.request.is_some(), self.url.split('/').nth(2))
    }
}

/// The path in a `file:` URL of this host. Windows' CAs also name files of other hosts.
pub(super) fn local_file(url: &str) -> Option<PathBuf> {
    let (_, rest) = url.split_once(':').filter(|(it, _)| it.eq_ignore_ascii_case("file"))?;
    let path = rest.strip_prefix("//localhost").or(rest.strip_prefix("//")).unwrap_or(rest);
    (path.starts_with('/') && !path.starts_with("//"))
        .then(|| percent_decode_str(path).decode_utf8_lossy().into_owned().into())
}

/// What a source has said.
pub(super) enum RevocationStatus {
    Crl(Crl),
    Ocsp(OcspBasicResponse),
}

/// The answers, and the threads that fetch them. Dropping it ends the threads.
pub(super) struct RevocationCache {
    shared: Arc<Shared>,
    threads: Vec<OwnedThread>,
}

struct Shared {
    state: Mutex<State>,
    /// Something is wanted, has come, or the cache is closing.
    changed: Condvar,
    proxy: Option<HttpProxy>,
}

impl RevocationCache {
    /// Starts the threads. Errors: the kernel refuses one.
    pub(super) fn start(proxy: Option<HttpProxy>) -> io::Result<RevocationCache> {
        library::init();
        let state = Mutex::new(Rank::Leaf, State::default());
        let shared = Arc::new(Shared { state, changed: Condvar::new(), proxy });
        let mut cache = RevocationCache { shared, threads: Vec::new() };
        for _ in 0..FETCHERS {
            let fetcher = Arc::clone(&cache.shared);
            let run = move || fetcher.run();
            cache.threads.push(thread::spawn("CrlFetcher", thread::STACK_BYTES, run)?);
        }
        Ok(cache)
    }

    /// Begins to fetch from these sources.
    pub(super) fn prefetch(&self, sources: &[RevocationSource]) {
        // A missing answer is reported when it is needed.
        let _ = self.shared.state.lock().want(sources, Instant::now());
        self.shared.changed.notify_all();
    }

    /// A current answer from one of these sources, with the index of that source. Waits only for
    /// those that were not asked before, until the deadline or the end of the connection. Errors: why
    /// there is none.
    pub(super) fn get(
        &self,
        sources: &[RevocationSource],
        deadline: Instant,
        end: &StopSignal,
    ) -> Result<(usize, Arc<RevocationStatus>), String> {
        let mut state = self.shared.state.lock();
        state.want(sources, Instant::now())?;
        if let Some(found) = state.find(sources, wall_ms()) {
            return found;
        }
        drop(state);
        self.shared.changed.notify_all();
        release_handshake_permit();
        loop {
            let mut state = self.shared.state.lock();
            if let Some(found) = state.find(sources, wall_ms()) {
                return found;
            }
            let left = deadline.saturating_duration_since(Instant::now());
            if end.is_stopped() || left.is_zero() {
                return Err("its server is slow".to_owned());
            }
            let next_result = state.next_result.get_or_insert_with(|| bounded(0)).1.clone();
            drop(state);
            let _ = end.receive(&next_result, left); // The state tells the result.
        }
    }
}

impl fmt::Debug for RevocationCache {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RevocationCache").finish_non_exhaustive()
    }
}

impl Drop for RevocationCache {
    fn drop(&mut self) {
        let mut state = self.shared.state.lock();
        state.is_closing = true;
        for wire in std::mem::take(&mut state.connections).into_values() {
            let _ = wire.shutdown(Shutdown::Both); // It may have ended by itself.
        }
        self.shared.changed.notify_all();
    }
}

impl Shared {
    fn run(&self) {
        let mut state = self.state.lock();
        while !state.is_closing {
            match state.next(Instant::now(), wall_ms()) {
                FetcherTask::Nothing => self.changed.wait(&mut state),
                FetcherTask::At(time) => {
                    self.changed.wait_until(&mut state, time);
                }
                FetcherTask::Fetch { source, modified, is_broken } => {
                    drop(state);
                    let result = self.fetch(&source, modified.as_deref());
                    match &result {
                        _ if source.request.is_some() => {} // A refusal has the reason.
                        Err(why) if !is_broken => warn!("CRL {}: {why}", source.url),
                        Ok(Some(_)) => info!("Fetched the CRL {}", source.url),
                        _ => {}
                    }
                    state = self.state.lock();
                    state.connections.remove(&source);
                    state.store(&source, result, Instant::now());
                    state.next_result = None;
                    self.changed.notify_all();
                }
            }
        }
    }

    /// `None`: there is nothing newer.
    fn fetch(
        &self,
        source: &RevocationSource,
        modified: Option<&str>,
    ) -> Result<Option<Fetched>, String> {
        if let Some(path) = local_file(&source.url) {
            // A pipe or a device could hold this thread, and with it the end of the server.
            if fs::metadata(&path).is_ok_and(|it| !it.is_file()) {
                return Err("it is no regular file".to_owned());
            }
            let content = text_file::read_bytes(&path, http_client::ANSWER_BYTES_MAX);
            let content = content.map_err(|it| it.cause.to_string())?;
            let digest = format!("{:x?}", openssl::sha::sha256(&content));
            let is_new = modified != Some(&digest);
            return is_new.then(|| Fetched::crl(&content, Some(digest))).transpose();
        }
        let register = |wire: &Wire| {
            let mut state = self.state.lock();
            state.connections.insert(source.clone(), wire.clone());
            if state.is_closing { Err(io::ErrorKind::Interrupted.into()) } else { Ok(()) }
        };
        let (request, proxy) = (source.request.as_deref(), self.proxy.as_ref());
        let answer = http_client::fetch(&source.url, request, modified, proxy, &register);
        match answer.map_err(|error| error.to_string())? {
            Answer::Unchanged => Ok(None),
            Answer::File { content, .. } if source.request.is_some() => {
                Fetched::ocsp(&content).map(Some)
            }
            Answer::File { content, modified } => Fetched::crl(&content, modified).map(Some),
        }
    }
}

struct Fetched {
    status: Arc<RevocationStatus>,
    expires: WallMs,
    /// The text of the server about its age, or the digest of a file.
    modified: Option<String>,
}

impl Fetched {
    fn crl(content: &[u8], modified: Option<String>) -> Result<Fetched, String> {
        let (crl, expires) = Crl::read(content, wall_ms())?;
        Ok(Fetched { status: Arc::new(RevocationStatus::Crl(crl)), expires, modified })
    }

    fn ocsp(content: &[u8]) -> Result<Fetched, String> {
        let answer = OcspResponse::from_der(content).map_err(|_| "not an answer of OCSP")?;
        let failed = |_| format!("the responder answers with status {}", answer.status().as_raw());
        let status = Arc::new(RevocationStatus::Ocsp(answer.basic().map_err(failed)?));
        let signed = DerReader::new(content).inside(SEQUENCE).and_then(|mut fields| {
            let mut body =
                fields.next().and_then(|_| fields.inside(context(0)))?.inside(SEQUENCE)?;
            body.next().and_then(|_| body.content(OCTET_STRING))
        });
        let signed = signed.ok_or("it is not in DER")?;
        path_rules::check_signature(signed, &[Nid::SHA1, Nid::SHA224])?;
        // The JDK understands none, and OpenSSL ignores them all.
        let extensions = ocsp_extensions(signed).ok_or("it is not in DER")?;
        if let Some(critical) = extensions.iter().find(|extension| extension.is_critical) {
            let name = library::object_id(critical.id.whole).unwrap_or_default();
            return Err(format!("it has an extension that is critical: {name}"));
        }
        Ok(Fetched { status, expires: WallMs(i64::MAX), modified: None })
    }
}

/// The extensions of a `BasicOCSPResponse`, and those of each status in it (RFC 6960, 4.2.1).
fn ocsp_extensions(signed: &[u8]) -> Option<Vec<Extension<'_>>> {
    let mut data = DerReader::new(signed).inside(SEQUENCE)?.inside(SEQUENCE)?;
    let _version = data.next_if(context(0));
    let _responder_and_time = (data.next()?, data.next()?);
    let statuses = elements(data.content(SEQUENCE)?)?;
    let mut lists = vec![data.inside(context(1))];
    for status in statuses {
        let mut fields = DerReader::new(status.content);
        let _id_status_and_time = (fields.next()?, fields.next()?, fields.next()?);
        let _next_update = fields.next_if(context(0));
        lists.push(fields.inside(context(1)));
    }
    let lists = lists.into_iter().flatten().map(Extension::read_all);
    Some(lists.collect::<Option<Vec<_>>>()?.into_iter().flatten().collect())
}

/// The state of all sources. Its methods decide without waiting or fetching.
#[derive(Default)]
struct State {
    /// CRLs come first.
    entries: BTreeMap<RevocationSource, Entry>,
    /// The connections of the requests in flight.
    connections: BTreeMap<RevocationSource, Wire>,
    /// Dropped when a request has ended, which wakes the handshakes that wait for one.
    next_result: Option<(Sender<()>, Receiver<()>)>,
    is_closing: bool,
}

struct Entry {
    fetched: Option<Fetched>,
    /// The reason why the last attempt failed.
    problem: Option<String>,
    due: Instant,
    is_in_flight: bool,
    wanted: Instant,
}

impl Entry {
    /// Whether no certificate has needed this CRL for a long time.
    fn is_idle(&self, now: Instant) -> bool {
        !self.is_in_flight && now.saturating_duration_since(self.wanted) >= FORGET
    }

    /// Whether this answer of OCSP, or its error, has served its time.
    fn is_outdated(&self, now: Instant) -> bool {
        (self.fetched.is_some() || self.problem.is_some()) && self.due <= now
    }
}

enum FetcherTask {
    Nothing,
    At(Instant),
    Fetch { source: RevocationSource, modified: Option<String>, is_broken: bool },
}

impl State {
    /// Remembers that a certificate needs one of these sources.
    fn want(&mut self, sources: &[RevocationSource], now: Instant) -> Result<(), String> {
        for source in sources {
            let entry = self.entries.get_mut(source);
            let is_crl = source.request.is_none();
            if let Some(entry) = entry.filter(|entry| is_crl || !entry.is_outdated(now)) {
                entry.wanted = now;
                continue;
            }
            let crls = self.entries.keys().take_while(|known| known.request.is_none()).count();
            let is_full = match source.request {
                None => crls >= CRLS_MAX && !self.forget_idle_crl(now),
                Some(_) => self.entries.len() - crls >= OCSP_ANSWERS_MAX,
            };
            if is_full {
                return Err("too many others are needed".to_owned());
            }
            let entry =
                Entry { fetched: None, problem: None, due: now, is_in_flight: false, wanted: now };
            self.entries.insert(source.clone(), entry);
        }
        Ok(())
    }

    /// Forgets the CRL that was not needed for the longest time. Returns false if all are in use.
    fn forget_idle_crl(&mut self, now: Instant) -> bool {
        let crls = self.entries.iter().take_while(|(source, _)| source.request.is_none());
        let idle =
            crls.filter(|(_, entry)| entry.is_idle(now)).min_by_key(|(_, entry)| entry.wanted);
        let source = idle.map(|(source, _)| source.clone());
        source.is_some_and(|source| self.entries.remove(&source).is_some())
    }

    /// A current answer from one of these sources, or why there is none. `None`: one may still come.
    fn find(
        &self,
        sources: &[RevocationSource],
        now: WallMs,
    ) -> Option<Result<(usize, Arc<RevocationStatus>), String>> {
        let mut problems = Vec::new();
        let mut old_copy = None;
        for (index, source) in sources.iter().enumerate() {
            let Some(entry) = self.entries.get(source) else { continue };
            match (&entry.fetched, &entry.problem) {
                (Some(found), None) if found.expires > now => {
                    return Some(Ok((index, Arc::clone(&found.status))));
                }
                // A server that still answers may have a newer list.
                (Some(found), Some(_)) if found.expires > now => {
                    old_copy.get_or_insert((index, Arc::clone(&found.status)));
                }
                (_, Some(problem)) => problems.push(format!("{}: {problem}", source.url)),
                (Some(_), None) => problems.push(format!("{}: it has expired", source.url)),
                // Files count in their order, as in Java. Only a server may be slow.
                (None, None) if local_file(&source.url).is_some() => return None,
                (None, None) => {}
            }
        }
        let has_failed = problems.len() == sources.len();
        old_copy.map(Ok).or_else(|| has_failed.then(|| Err(problems.join(", "))))
    }

    /// The next task of a thread. Forgets what nobody needs any more.
    fn next(&mut self, now: Instant, wall: WallMs) -> FetcherTask {
        self.entries.retain(|source, entry| match source.request {
            None => {
                !entry.is_idle(now) || entry.fetched.as_ref().is_some_and(|crl| crl.expires > wall)
            }
            Some(_) => !entry.is_outdated(now),
        });
        let busy = self.entries.iter().filter(|(_, entry)| entry.is_in_flight);
        let busy: Vec<RevocationSource> = busy.map(|(source, _)| source.clone()).collect();
        let servers: Vec<_> = busy.iter().map(RevocationSource::server).collect();
        let responders = busy.iter().filter(|source| source.request.is_some()).count();
        let may_begin = |source: &RevocationSource| {
            (source.request.is_none() || responders < OCSP_FETCHERS)
                && (busy.len() < SHARED_FETCHERS || !servers.contains(&source.server()))
        };
        let waiting = self
            .entries
            .iter_mut()
            .filter(|(source, entry)| !entry.is_in_flight && may_begin(source));
        // First CRLs, which each serve many certificates, and those that have not failed.
        let next = waiting.min_by_key(|(source, entry)| match entry.due > now {
            true => (true, false, false, entry.due),
            false => (false, source.request.is_some(), entry.problem.is_some(), entry.due),
        });
        let Some((source, entry)) = next else { return FetcherTask::Nothing };
        if entry.due > now {
            return FetcherTask::At(entry.due);
        }
        entry.is_in_flight = true;
        FetcherTask::Fetch {
            source: source.clone(),
            modified: entry.fetched.as_ref().and_then(|fetched| fetched.modified.clone()),
            is_broken: entry.problem.is_some(),
        }
    }

    fn store(
        &mut self,
        source: &RevocationSource,
        result: Result<Option<Fetched>, String>,
        now: Instant,
    ) {
        let Some(entry) = self.entries.get_mut(source) else { return };
        entry.is_in_flight = false;
        entry.due = now + if result.is_ok() { REFRESH } else { RETRY };
        match result {
            Ok(fetched) => {
                (entry.problem, entry.fetched) = (None, fetched.or(entry.fetched.take()))
            }
            Err(problem) => {
                entry.problem = Some(problem);
                // As in Java. Somebody has changed the file, perhaps to revoke a certificate.
                entry.fetched.take_if(|_| local_file(&source.url).is_some());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    fn crl() -> Result<Option<Fetched>, String> {
        library::init();
        Fetched::crl(include_bytes!("../../../tests/golden/tls/list.crl"), Some("then".into()))
            .map(Some)
    }

    fn crl_at(url: &str) -> RevocationSource {
        RevocationSource { url: url.to_owned(), request: None }
    }

    /// A time before the end of the test's CRL.
    const EARLY: WallMs = WallMs(0);

    #[test]
    fn an_old_crl_serves_until_it_expires_while_its_server_is_away() {
        let sources = [crl_at("http://a/")];
        let (start, mut state) = (Instant::now(), State::default());
        state.want(&sources, start).unwrap();
        assert!(matches!(state.next(start, EARLY), FetcherTask::Fetch { modified: None, .. }));
        state.store(&sources[0], crl(), start);
        let is_there = |state: &State| matches!(state.find(&sources, EARLY), Some(Ok(_)));
        assert!(matches!(state.next(start, EARLY), FetcherTask::At(at) if at == start + REFRESH));
        // Also if no certificate has needed it for days.
        for now in [start + REFRESH, start + 100 * FORGET] {
            let next = state.next(now, EARLY);
            assert!(
                matches!(next, FetcherTask::Fetch { modified: Some(time), .. } if time == "then")
            );
            state.store(&sources[0], Err("away".to_owned()), now);
            assert!(matches!(state.next(now, EARLY), FetcherTask::At(at) if at == now + RETRY));
            assert!(is_there(&state));
        }
        let now = start + 101 * FORGET;
        state.want(&sources, now).unwrap();
        state.store(&sources[0], Ok(None), now);
        assert!(is_there(&state));
        assert!(matches!(state.next(now + FORGET, WallMs(i64::MAX)), FetcherTask::Nothing));
        assert!(state.entries.is_empty());
    }

    #[test]
    fn a_file_counts_only_as_it_is_now() {
        library::init();
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("list");
        let sources = [crl_at(&format!("file:{}", path.display()))];
        let state = Mutex::new(Rank::Leaf, State::default());
        let shared = Shared { state, changed: Condvar::new(), proxy: None };
        let (mut now, mut state) = (Instant::now(), State::default());
        state.want(&sources, now).unwrap();
        let mut refresh = || {
            now += REFRESH;
            let FetcherTask::Fetch { source, modified, .. } = state.next(now, EARLY) else {
                panic!("the file is due")
            };
            state.store(&source, shared.fetch(&source, modified.as_deref()), now);
            state.find(&sources, EARLY).unwrap().map(|(_, status)| status)
        };
        let list = include_bytes!("../../../tests/golden/tls/list.crl");
        fs::write(&path, list).unwrap();
        let first = refresh().unwrap();
        assert!(Arc::ptr_eq(&first, &refresh().unwrap()));
        fs::write(&path, &list[..100]).unwrap();
        assert!(refresh().is_err(), "the new list may have more entries than the old one");
        fs::write(&path, list).unwrap();
        assert!(!Arc::ptr_eq(&first, &refresh().unwrap()));
        fs::remove_file(&path).unwrap();
        std::os::unix::fs::symlink("/dev/null", &path).unwrap();
        assert!(refresh().is_err_and(|why| why.ends_with("it is no regular file")));
    }

    #[test]
    fn a_list_that_may_be_older_does_not_go_first() {
        let chosen = |urls: [&str; 2], results: Vec<(usize, _)>| {
            let (sources, now, mut state) = (urls.map(crl_at), Instant::now(), State::default());
            state.want(&sources, now).unwrap();
            for (index, result) in results {
                state.store(&sources[index], result, now);
            }
            state.find(&sources, EARLY).map(|found| found.unwrap().0)
        };
        let results = vec![(0, crl()), (0, Err("away".to_owned())), (1, crl())];
        let second_server = chosen(["http://a/", "http://b/"], results);
        let second_file = chosen(["file:/a", "file:/b"], vec![(1, crl())]);
        assert_eq!([second_server, second_file], [Some(1), None]);
    }

    #[test]
    fn a_file_of_another_host_is_not_local() {
        assert_eq!(["file://host/list", "file:////host/list"].map(local_file), [None, None]);
    }

    #[test]
    fn an_idle_crl_gives_up_its_place() {
        let (start, mut state) = (Instant::now(), State::default());
        let source = |number: usize| [crl_at(&format!("http://a/{number}"))];
        for number in 0..CRLS_MAX {
            state.want(&source(number), start).unwrap();
            state.store(&source(number)[0], crl(), start);
        }
        state.want(&source(CRLS_MAX), start).unwrap_err();
        state.want(&source(0), start + RETRY).unwrap();
        state.want(&source(CRLS_MAX), start + 2 * FORGET).unwrap();
        assert!(state.entries.len() == CRLS_MAX && state.find(&source(0), EARLY).is_some());
    }

    #[test]
    fn servers_that_do_not_answer_leave_threads_for_others() {
        let (now, mut state) = (Instant::now(), State::default());
        // The number of requests that begin, of twenty. None ends.
        let mut begun = |host: &str, request: Option<Vec<u8>>| {
            for number in 0..20 {
                let url = format!("http://{host}/{number}");
                state.want(&[RevocationSource { url, request: request.clone() }], now).unwrap();
            }
            (0..20).filter(|_| matches!(state.next(now, EARLY), FetcherTask::Fetch { .. })).count()
        };
        assert_eq!(["a", "b", "c", "d"].map(|host| begun(host, Some(vec![1]))), [4, 1, 1, 0]);
        assert_eq!(["a", "e"].map(|host| begun(host, None)), [1, 1]);
    }

    #[test]
    fn an_answer_of_ocsp_serves_for_half_a_minute() {
        let sources = [RevocationSource { url: "http://a/".to_owned(), request: Some(vec![1]) }];
        let (start, mut state) = (Instant::now(), State::default());
        state.want(&sources, start).unwrap();
        state.store(&sources[0], crl(), start);
        for (now, is_known) in [(start + RETRY, true), (start + REFRESH, false)] {
            state.want(&sources, now).unwrap();
            assert_eq!(state.find(&sources, WallMs(0)).is_some(), is_known);
        }
    }

    #[test]
    fn nothing_waits_for_a_silent_server_after_the_end_of_the_connection() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}/", listener.local_addr().unwrap());
        let (wire, _other) = crate::network::wire::testing::pair();
        let (cache, end) = (RevocationCache::start(None).unwrap(), wire.end_signal());
        let _silent = std::thread::scope(|scope| {
            let never = Instant::now() + FORGET;
            let (cache, sources) = (&cache, [RevocationSource { url, request: None }]);
            let waiting = scope.spawn(move || cache.get(&sources, never, end).err());
            let (mut silent, _) = listener.accept().unwrap();
            io::Read::read_exact(&mut silent, &mut [0]).unwrap();
            wire.shutdown(Shutdown::Both).unwrap();
            assert_eq!(waiting.join().unwrap().as_deref(), Some("its server is slow"));
            silent
        });
        let shared = Arc::clone(&cache.shared);
        drop(cache);
        let state = shared.state.lock();
        let problem = state.entries.values().next().unwrap().problem.as_deref().unwrap();
        assert_eq!(problem, "no answer of HTTP", "the request must not end by its timeout");
    }
}
