//! Real file systems on images, in a mount namespace that a shell holds. However the test ends, the
//! shell's input closes, and the kernel then removes the mounts and their loop devices.

use std::io::{BufRead, BufReader, Write};
use std::os::unix::fs::symlink;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};

use tempfile::TempDir;
use zabkeeper::compare::launch::{Server, Setup};

use crate::support::server::Target;
use crate::support::skip::skip_unless_required;

/// Runs each line, and answers with one. A frozen file system would outlive its mount.
const HOLDER: &str = r#"
trap '' PIPE
mkdir volume
while read -r line; do
  if output=$(sh -ec "$line" 2>&1 </dev/null); then echo done; else echo failed: $output; fi
done
! mountpoint -q volume || fsfreeze --unfreeze volume
"#;

/// A directory with the mount point `volume`.
pub struct Mounts {
    holder: Child,
    dir: TempDir,
}

impl Mounts {
    /// `None` if this machine cannot mount images. The calling test then counts as skipped.
    pub fn new() -> Option<Mounts> {
        let probe = "unshare --mount true && losetup --find && mkfs.ext4 -V && mkfs.xfs -V \
                     && { grep -w xfs /proc/filesystems || modinfo xfs; }";
        if !Command::new("sh").args(["-c", probe]).output().unwrap().status.success() {
            skip_unless_required("MOUNTS", "needs root, loop devices, XFS, e2fsprogs and xfsprogs");
            return None;
        }
        let dir = TempDir::with_prefix("zabkeeper-mounts-").unwrap();
        let mut holder = Command::new("unshare");
        holder.args(["--mount", "sh", "-c", HOLDER]).current_dir(dir.path());
        holder.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
        // In a group of its own, it still cleans up after Ctrl-C.
        let holder = holder.process_group(0).spawn().unwrap();
        symlink(format!("/proc/{}/cwd/volume/data", holder.id()), dir.path().join("data")).unwrap();
        Some(Mounts { holder, dir })
    }

    /// Runs a line of shell commands in that directory, inside the namespace.
    #[track_caller]
    pub fn run(&mut self, line: &str) {
        writeln!(self.holder.stdin.as_ref().unwrap(), "{line}").unwrap();
        let mut answer = String::new();
        BufReader::new(self.holder.stdout.as_mut().unwrap()).read_line(&mut answer).unwrap();
        assert_eq!(answer, "done\n", "{line}");
    }

    /// Makes a file system of this kind in the file `image`, and mounts it at `volume`.
    pub fn format(&mut self, kind: &str, image: &str) {
        self.run(&format!("truncate -s 512M {image}; mkfs.{kind} -q {image}"));
        self.run(&format!("mount -o loop {image} volume"));
    }

    /// Starts a server with its data in `volume/data`. Its output is not on that file system.
    pub fn start_server(&mut self, conf: &[&str]) -> Server {
        self.run("mountpoint volume; mkdir volume/data; sync --file-system volume");
        let setup = Setup::new(conf, &[]).tick(5000);
        let mut server =
            Server::on_dir(self.dir.path(), &Target::Zabkeeper.implementation(), &setup);
        server.restart().unwrap();
        server
    }
}

impl Drop for Mounts {
    fn drop(&mut self) {
        let _ = self.holder.wait(); // This closes its input.
    }
}
