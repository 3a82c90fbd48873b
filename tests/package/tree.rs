//! A Debian to install packages in: a root directory over the one that `scripts/lib/setup.sh` has made, whose files
//! stay as they are.

use std::fs;
use std::io::Read;
use std::os::unix::fs::MetadataExt;
use std::os::unix::net::UnixDatagram;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use tempfile::TempDir;

use crate::output;

/// How long a server may take to say something.
pub const TIMEOUT: Duration = Duration::from_secs(60);

/// Mounts the tree and a few things that each system has, then keeps them until it is killed.
const HOLDER: &str = r#"
set -e
cd "$2"
mkdir upper work root
mount -t overlay overlay -o "lowerdir=$1,upperdir=upper,workdir=work" root
mount -t proc proc root/proc
mount --bind /dev root/dev
echo '127.0.0.1 localhost' >root/etc/hosts
# Says so from inside: before, its root is that of this machine.
exec chroot root /bin/sh -c 'echo ready; exec sleep infinity'
"#;

/// The running tree. Its mounts end with it.
pub struct Tree {
    holder: Child,
    namespaces: &'static [&'static str],
    _dir: TempDir,
}

impl Tree {
    /// `None` if this machine cannot have one.
    pub fn open() -> Option<Tree> {
        Tree::over("debian/tree", &["--mount"])
    }

    /// With Debian's Java server installed, and with a network of its own for the default ports.
    pub fn with_java() -> Option<Tree> {
        let tree = Tree::over("debian/java-tree", &["--mount", "--net"])?;
        tree.run("ip link set lo up; echo \"127.0.0.1 $(uname -n)\" >>/etc/hosts");
        Some(tree)
    }

    fn over(base: &str, namespaces: &'static [&'static str]) -> Option<Tree> {
        let target = Path::new(env!("CARGO_TARGET_TMPDIR")).parent().unwrap();
        let debian = target.join(base);
        let dir = TempDir::with_prefix_in("debian-", env!("CARGO_TARGET_TMPDIR")).unwrap();
        let mut holder = Command::new("unshare")
            .args(namespaces)
            .args(["sh", "-c", HOLDER, "sh"])
            .args([debian.as_path(), dir.path()])
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut answer = [0; 5];
        let is_ready =
            debian.exists() && holder.stdout.take().unwrap().read_exact(&mut answer).is_ok();
        let tree = Tree { holder, namespaces, _dir: dir };
        if !is_ready {
            let why = "no Debian to install packages in: scripts/test.sh --all makes it, as root";
            crate::skip::skip_unless_required("DEBIAN", why);
            return None;
        }
        // Scripts that install and purge must never run in the root directory of this machine.
        assert_ne!(identity(&tree.path("/")), identity(Path::new("/")));
        Some(tree)
    }

    /// A file of the tree as this process sees it. Absolute links in it lead out of the tree.
    pub fn path(&self, path: &str) -> PathBuf {
        PathBuf::from(format!("/proc/{}/root", self.holder.id())).join(path.trim_start_matches('/'))
    }

    /// A shell script inside the tree, with an environment of its own.
    pub fn command(&self, script: &str) -> Command {
        let mut command = Command::new("nsenter");
        command
            .args(["--target", &self.holder.id().to_string()])
            .args(self.namespaces)
            .args(["--root", "--wd", "/bin/sh", "-ec", script])
            .env_clear()
            .env("PATH", "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin")
            .env("DEBIAN_FRONTEND", "noninteractive")
            .stdin(Stdio::null());
        command
    }

    /// The output of a script that must succeed.
    pub fn run(&self, script: &str) -> String {
        output(&mut self.command(script))
    }

    /// Copies a file into the root directory. Returns its name there.
    pub fn copy(&self, file: &Path) -> String {
        let name = format!("/{}", file.file_name().unwrap().to_str().unwrap());
        self.copy_to(file, &name);
        name
    }

    /// Copies a file. Makes the directory.
    pub fn copy_to(&self, file: &Path, name: &str) {
        let target = self.path(name);
        fs::create_dir_all(target.parent().unwrap()).unwrap();
        fs::copy(file, target).unwrap();
    }

    /// Writes a script that can be executed.
    pub fn write_script(&self, name: &str, script: &str) {
        crate::executable::write_script(&self.path(name), script);
    }

    /// Starts a server whose last words of the script replace the shell, and waits until it is ready. Failures
    /// show its output and this log.
    pub fn serve(&self, script: &str, log: &str) -> Server {
        let socket = self.path("run/notify");
        let _ = fs::remove_file(&socket); // Of an earlier server.
        let manager = UnixDatagram::bind(&socket).unwrap();
        self.run("chmod 666 /run/notify");
        manager.set_read_timeout(Some(TIMEOUT)).unwrap();
        let output = self.path("server.out");
        let file = fs::File::create(&output).unwrap();
        let mut command = self.command(script);
        command.env("NOTIFY_SOCKET", "/run/notify").stdout(file.try_clone().unwrap()).stderr(file);
        let logs = [output, self.path(log)];
        let mut server = Server { process: command.spawn().unwrap(), manager, logs };
        server.wait_for("READY=1");
        server
    }
}

fn identity(directory: &Path) -> (u64, u64) {
    let directory = fs::metadata(directory).unwrap();
    (directory.dev(), directory.ino())
}

impl Drop for Tree {
    fn drop(&mut self) {
        let _ = self.holder.kill(); // It has ended already, if it could not mount.
        let _ = self.holder.wait();
    }
}

/// A server in the tree, which reports to this process as to systemd.
pub struct Server {
    pub process: Child,
    manager: UnixDatagram,
    logs: [PathBuf; 2],
}

impl Server {
    fn wait_for(&mut self, report: &str) {
        let started = Instant::now();
        let mut message = [0; 4096];
        self.manager.set_read_timeout(Some(Duration::from_millis(200))).unwrap();
        loop {
            // First, because it may report and end right after a read has failed.
            let has_ended = self.process.try_wait().unwrap();
            if let Ok(bytes) = self.manager.recv(&mut message) {
                if String::from_utf8_lossy(&message[..bytes]).lines().any(|line| line == report) {
                    return;
                }
                continue;
            }
            assert!(has_ended.is_none(), "the server has ended before {report}:\n{}", self.said());
            assert!(started.elapsed() < TIMEOUT, "no {report}:\n{}", self.said());
        }
    }

    /// Stops it as systemd does. It must end normally.
    pub fn stop(mut self) {
        output(Command::new("kill").arg(self.process.id().to_string()));
        self.wait_for("STOPPING=1");
        let status = self.process.wait().unwrap();
        assert!(status.success(), "{status}: {}", self.said());
    }

    fn said(&self) -> String {
        self.logs.iter().filter_map(|log| fs::read_to_string(log).ok()).collect()
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.process.kill(); // Unless it was stopped.
        let _ = self.process.wait();
    }
}
