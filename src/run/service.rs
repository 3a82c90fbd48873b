//! Runs a serving process: handles signals, and returns the exit code.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use crossbeam_channel::{RecvTimeoutError, Sender, unbounded};
use signal_hook::consts::SIGHUP;

use super::reload::Reloader;
use super::server_process::{ProcessResources, ServerProcess, Serving};
use super::signals;
use super::start_failure::StartFailure;
use super::temporary::{Temporary, watch_input};
use crate::admin::{Agent, Reloaded};
use crate::common::config::{AuditSettings, ServerConfig, SystemProperties};
use crate::common::log::logging;
use crate::common::os::allocator::return_unused_memory;
use crate::common::os::exit_code::ExitCode;
use crate::common::os::file_limit;
use crate::common::thread::{self, ServerListener, StoppableThread};
use crate::server::audit::ZkAuditProvider;
use crate::server::report;

/// How often an idle server returns unused memory to the system.
const MEMORY_INTERVAL: Duration = Duration::from_secs(5);

/// Raises the limit of open files to the system's maximum, because each client needs one.
pub(super) fn raise_open_files_limit() {
    if let Err(error) = file_limit::raise() {
        log::warn!("The limit of open files stays at {:?}: {error}", file_limit::current());
    }
}

/// What wakes the main thread. All but a reload stop the server.
enum Event {
    Signal(i32),
    /// Only for a temporary server.
    InputClosed,
    Failure(ExitCode),
    /// By SIGHUP, or by an admin command that waits for the outcome.
    Reload(Option<Sender<Result<Reloaded, String>>>),
}

/// Wakes the main thread when a critical thread dies.
struct MainListener(Sender<Event>);

impl ServerListener for MainListener {
    fn notify_stopping(&self, thread: &str, code: ExitCode, why: &str) {
        log::error!("Thread {thread} exits, error code {}: {why}", code.value());
        let _ = self.0.send(Event::Failure(code)); // Main has gone: it is stopping already.
    }
}

/// Prints the reason why the server does not start, to the log and to standard error.
fn print_failure(error: &str) {
    log::error!("{error}");
    logging::write_to_stderr(error);
}

/// Opens the audit log, if it is on.
pub(super) fn start_audit(
    settings: &AuditSettings,
    system: &SystemProperties,
) -> Result<Option<Arc<ZkAuditProvider>>, StartFailure> {
    let user = system.text("user.name").unwrap_or_else(report::user_name);
    ZkAuditProvider::start(settings, user).map_err(|error| {
        let file = settings.file.as_deref().unwrap_or(Path::new("")).display();
        let text = format!("Invalid config, exiting abnormally: auditlog.file: {file}: {error}");
        (ExitCode::InvalidInvocation, text)
    })
}

/// Tells the parent of a temporary server that it serves, and watches for the end of the parent.
fn attach_to_parent<S: Serving>(
    temporary: &Temporary,
    process: &ServerProcess<S>,
    stop: &Sender<Event>,
) -> Option<StoppableThread> {
    let (port, admin) = process.ports();
    let on_closed = stop.clone();
    let watcher = temporary.announce(port, admin).and_then(|()| {
        watch_input(move || {
            let _ = on_closed.send(Event::InputClosed); // Main has gone: it is stopping already.
        })
    });
    if let Err(error) = &watcher {
        log::error!("The temporary server cannot report to its parent: {error}");
        let _ = stop.send(Event::Failure(ExitCode::UnexpectedError)); // The caller has the receiver.
    }
    watcher.ok()
}

/// Starts a server, waits for a signal or a failure, and shuts it down. The arguments are those of
/// [`ServerProcess::start`].
pub(super) fn serve<S: Serving>(
    config: &Arc<ServerConfig>,
    mut reloader: Reloader,
    agents: Vec<Agent>,
    temporary: Option<Arc<Temporary>>,
    is_lost_tail_fatal: bool,
    start: impl FnOnce(ProcessResources<'_>) -> Result<S, StartFailure>,
) -> ExitCode {
    let (stop, stopped) = unbounded();
    // Do this first, so that no signal during a long start is lost.
    let Ok(mut signals) = signals::take() else {
        log::error!("Unexpected exception, exiting abnormally: cannot handle signals");
        return ExitCode::UnexpectedError;
    };
    let audit = match start_audit(&config.audit, &config.system_properties) {
        Ok(audit) => audit,
        Err((code, error)) => {
            print_failure(&error);
            return code;
        }
    };
    let signals_handle = signals.handle();
    let signal_audit = audit.clone();
    let signal_temporary = temporary.clone();
    let on_signal = stop.clone();
    let serving = Arc::new(AtomicBool::new(false));
    let is_orderly = Arc::clone(&serving);
    let signal_thread = thread::spawn("SignalHandler", thread::STACK_BYTES, move || {
        for signal in signals.forever() {
            if signals::serve(signal, signal_audit.as_deref()) {
                if signal == SIGHUP {
                    let _ = on_signal.send(Event::Reload(None)); // Main has gone: it is stopping.
                }
                continue;
            }
            // While data is being loaded there are no clients, and nothing can be lost. A second
            // signal means that the operator does not want to wait for an orderly shutdown.
            if !is_orderly.swap(false, Ordering::SeqCst) {
                log::info!("Ending at once on signal {signal}");
                logging::flush();
                if let Some(audit) = &signal_audit {
                    audit.flush();
                }
                if let Some(temporary) = &signal_temporary {
                    temporary.remove_dir();
                }
                std::process::exit(ExitCode::ExecutionFinished.value().into());
            }
            let _ = on_signal.send(Event::Signal(signal)); // Main has gone: it is stopping already.
        }
    });
    let listener: Arc<dyn ServerListener> = Arc::new(MainListener(stop.clone()));
    let started =
        ServerProcess::start(config, agents, is_lost_tail_fatal, &listener, audit.as_ref(), start);
    let code = match started {
        Err((code, error)) => {
            if let Some(audit) = &audit {
                audit.server_started(false);
            }
            print_failure(&error);
            code
        }
        Ok(mut process) => {
            match &audit {
                Some(audit) => {
                    log::info!("ZooKeeper audit is enabled.");
                    audit.server_started(true);
                }
                None => log::info!("ZooKeeper audit is disabled."),
            }
            serving.store(true, Ordering::SeqCst);
            let _input = temporary.as_ref().and_then(|it| attach_to_parent(it, &process, &stop));
            process.admin.process.set_reload(Box::new(move |outcome| {
                let _ = stop.send(Event::Reload(Some(outcome))); // The asker sees the end.
            }));
            let code = loop {
                let interval = process.admin.super_digest.poll_interval();
                match stopped.recv_timeout(interval.unwrap_or(MEMORY_INTERVAL)) {
                    Ok(Event::Reload(asker)) => {
                        let outcome = reloader.reload(&mut process.admin, asker.is_none());
                        let _ = asker.map(|asker| asker.try_send(outcome)); // It may have gone.
                    }
                    Ok(Event::InputClosed) => {
                        log::warn!("The temporary server stops: its standard input has closed");
                        break ExitCode::ExecutionFinished;
                    }
                    Ok(Event::Failure(code)) => break code,
                    Ok(Event::Signal(signal)) => {
                        log::info!("Stopping on signal {signal}");
                        process.prepare_stop();
                        break ExitCode::ExecutionFinished;
                    }
                    Err(RecvTimeoutError::Timeout) => {
                        return_unused_memory();
                        if interval.is_some() {
                            process.admin.super_digest.poll();
                        }
                    }
                    Err(RecvTimeoutError::Disconnected) => break ExitCode::UnexpectedError,
                }
            };
            if let Some(audit) = &audit {
                audit.server_stops();
            }
            process.shutdown();
            // Failures during the shutdown count too.
            let failure = stopped.try_iter().find_map(|stop| match stop {
                Event::Failure(code) => Some(code),
                Event::Signal(_) | Event::InputClosed | Event::Reload(_) => None,
            });
            failure.filter(|_| code == ExitCode::ExecutionFinished).unwrap_or(code)
        }
    };
    signals_handle.close();
    drop(signal_thread);
    if let Some(audit) = &audit {
        audit.flush();
    }
    if code == ExitCode::ExecutionFinished {
        log::info!("Exiting normally");
    }
    code
}
