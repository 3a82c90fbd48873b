//! Small file systems that fill up, grow and become read-only, for tests of full disks. Each is a
//! tmpfs in a separate mount namespace, which ordinary users may create.
//!
//! A process holds the namespace, and others reach the file system through that process's
//! `/proc/…/root`. The mount is invisible elsewhere. When the test process ends in any way, its
//! pipe closes. That ends the holder, and with it the file system.

use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::sync::{Mutex, OnceLock};
use std::time::{Duration, Instant};

use rustix::fs::statvfs;
use tempfile::TempDir;

use super::skip::skip_unless_required;

/// Mounts with the options of the first line at `$1`, and again with those of each further one;
/// answers with a line each.
const HOLDER: &str = r#"
again=
while read -r options; do
  if error=$(mount -t tmpfs -o "$again$options" zabkeeper-test "$1" 2>&1); then echo done; else echo $error; fi
  again=remount,
done
"#;

/// A small file system. Dropping it ends it, and whoever still writes there gets errors.
pub struct SmallDisk {
    holder: Child,
    /// Options out, `done` or an error back.
    pipes: Mutex<(ChildStdin, BufReader<ChildStdout>)>,
    path: PathBuf,
    _mount_point: TempDir,
}

impl SmallDisk {
    /// Whether the machine allows it. If not, the calling test counts as skipped.
    pub fn is_possible() -> bool {
        static PROBE: OnceLock<Result<(), String>> = OnceLock::new();
        is_allowed("no small disk", PROBE.get_or_init(|| SmallDisk::try_new(1 << 20).map(drop)))
    }

    /// A file system for this many bytes.
    pub fn new(bytes: u64) -> SmallDisk {
        SmallDisk::try_new(bytes).unwrap_or_else(|why| panic!("{why}"))
    }

    fn try_new(bytes: u64) -> Result<SmallDisk, String> {
        let mount_point =
            TempDir::with_prefix("zabkeeper-disk-").map_err(|error| error.to_string())?;
        let mut holder = Command::new("unshare")
            .args(["--user", "--map-root-user", "--mount", "sh", "-c", HOLDER, "holder"])
            .arg(mount_point.path())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .map_err(|error| format!("unshare: {error}"))?;
        let pipes = (holder.stdin.take().unwrap(), BufReader::new(holder.stdout.take().unwrap()));
        let inside = mount_point.path().strip_prefix("/").map_err(|error| error.to_string())?;
        let path = Path::new("/proc").join(holder.id().to_string()).join("root").join(inside);
        let disk = SmallDisk { holder, pipes: Mutex::new(pipes), path, _mount_point: mount_point };
        disk.mount(&format!("size={bytes},mode=0777"))?;
        // Only the namespace has the mount.
        let has_size = statvfs(&disk.path)
            .map(|stat| stat.f_blocks * stat.f_frsize <= bytes.next_multiple_of(stat.f_frsize));
        match has_size {
            Ok(true) => Ok(disk),
            other => Err(format!("{} is not the file system: {other:?}", disk.path.display())),
        }
    }

    fn mount(&self, options: &str) -> Result<(), String> {
        let (commands, answers) = &mut *self.pipes.lock().unwrap();
        writeln!(commands, "{options}").map_err(|error| format!("no namespace: {error}"))?;
        let mut answer = String::new();
        answers.read_line(&mut answer).map_err(|error| error.to_string())?;
        match answer.trim() {
            "done" => Ok(()),
            "" => Err("no namespace: unshare has ended".to_owned()),
            error => Err(error.to_owned()),
        }
    }

    /// Its root directory.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Changes the size, and makes it writable. The size must cover the used space.
    pub fn resize(&self, bytes: u64) {
        self.mount(&format!("rw,size={bytes}")).unwrap_or_else(|error| panic!("{error}"));
    }

    /// Leaves this many bytes free, while others may be writing.
    pub fn leave(&self, bytes: u64) {
        retry("shrinks", || {
            let stat = statvfs(&self.path).map_err(|error| error.to_string())?;
            let used = (stat.f_blocks - stat.f_bfree) * stat.f_frsize;
            self.mount(&format!("rw,size={}", used + bytes))
        });
    }

    /// No more writing; as soon as nobody has a file open for it.
    pub fn make_read_only(&self) {
        retry("becomes read-only", || self.mount("ro"));
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        let _ = self.holder.kill(); // It may have ended by itself.
        let _ = self.holder.wait();
    }
}

fn retry(what: &str, mut act: impl FnMut() -> Result<(), String>) {
    let deadline = Instant::now() + Duration::from_secs(20);
    while let Err(error) = act() {
        assert!(Instant::now() < deadline, "the disk never {what}: {error}");
        std::thread::park_timeout(Duration::from_millis(5));
    }
}

/// Whether a probe of the machine has succeeded. If not, the calling test counts as skipped.
pub fn is_allowed(what: &str, probe: &Result<(), String>) -> bool {
    let Err(why) = probe else { return true };
    skip_unless_required("NAMESPACES", &format!("{what} on this machine: {why}"));
    false
}
