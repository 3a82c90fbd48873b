#!/usr/bin/env python3
"""Lets a release write an example of each format that it has. README.md describes the result.

Usage: tests/stored/write.py VERSION BINARY [SCRIPT]

SCRIPT is the zkCluster.sh of a release without the command `cluster`. Needs strace, ip and unshare.
"""

import hashlib
import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.dont_write_bytecode = True
from client import CREATE, OPEN, RECONFIG, SYNC, Client, raw  # noqa: E402

SETTINGS = """tickTime=500
initLimit=60
syncLimit=60
maxSessionTimeout=3600000
preAllocSize=1
extendedTypesEnabled=true
admin.enableServer=false
4lw.commands.whitelist=*
"""
STORY = """servers 3
start
cli 1 create /a one
kill leader
expect leader 3
cli 3 get /a
expect answer one
"""


def until(what, probe):
    deadline = time.monotonic() + 40
    while not (found := probe()):
        assert time.monotonic() < deadline, f"waited in vain for {what}"
        time.sleep(0.02)
    return found


def run(*args, check=True):
    done = subprocess.run(list(map(str, args)), capture_output=True, text=True)
    assert not check or done.returncode == 0, done
    return done.stdout


def has(*command):
    """Whether the release has this command."""
    return f"\n  {command[-1]} " in run(BINARY, *command[:-1], "--help", check=False)


def slowly(calls):
    """What makes a program wait before these system calls, so that it can be killed between them."""
    return ["strace", "-fo/dev/null", "--seccomp-bpf", f"-etrace={calls}", f"-einject={calls}:delay_enter=500000"]


def start(args, **options):
    return subprocess.Popen(list(map(str, args)), start_new_session=True, **options)


def end(process, how=signal.SIGKILL):
    os.killpg(process.pid, how)
    process.wait()


class Server:
    def __init__(self, example, number, settings=""):
        self.home = WORK / example / str(number)
        self.port = 2180 + number
        self.data = self.home / "data"
        self.data.mkdir(parents=True, exist_ok=True)
        (self.data / "myid").write_text(f"{number}\n")
        own = f"dataDir={self.data}\nclientPort={self.port}\n" + settings.replace("@HOME@", str(self.home))
        (self.home / "zoo.cfg").write_text(SETTINGS + own)

    def spawn(self, *properties, prefix=()):
        flags = " ".join(f"-Dzookeeper.{it}" for it in properties)
        with open(self.home / "log", "a") as log:
            args = [*prefix, BINARY, "server", self.home / "zoo.cfg"]
            self.process = start(args, stdout=log, stderr=log, env=os.environ | {"SERVER_JVMFLAGS": flags})

    def start(self, *properties):
        self.spawn(*properties)
        self.await_role()

    def report(self, name):
        try:
            with socket.create_connection(("127.0.0.1", self.port), 10) as connection:
                connection.sendall(b"srvr")
                lines = connection.makefile().read().splitlines()
        except OSError:
            return None
        return next((line.split()[1] for line in lines if line.startswith(name)), None)

    def await_role(self):
        return until(f"a role of {self.home}", lambda: self.report("Mode:"))

    def await_file(self, pattern):
        until(f"{pattern} in {self.home}", lambda: list(self.data.glob("version-2/" + pattern)))

    def kill(self):
        end(self.process)
        until("the end of the server", lambda: not self.report("Mode:"))

    def stop(self):
        end(self.process, signal.SIGTERM)


def members(example, settings=""):
    lines = "".join(f"server.{n}=127.0.0.1:{2880 + n}:{3880 + n}\n" for n in (1, 2, 3))
    return [Server(example, n, "dataLogDir=@HOME@/txns\n" + settings + lines) for n in (1, 2, 3)]


def start_all(servers, *properties):
    for server in servers:
        server.spawn(*properties)
    for server in servers:
        server.await_role()


def note_served(example, port, alive=(), closed=()):
    """Writes down what the release serves."""
    reader = Client(port)
    reader.call(SYNC, "/")
    lines = list(reader.nodes())
    reader.close()
    for session in (*alive, *closed):
        lines.append({"session": session.id, "password": session.password.hex(), "alive": session in alive})
    text = "".join(json.dumps(line, ensure_ascii=False, separators=(",", ":")) + "\n" for line in lines)
    (WORK / example / "served.jsonl").write_text(text)


def await_logs(servers):
    """A follower applies what it has not logged yet."""
    until("equal zxids", lambda: len({server.report("Zxid:") for server in servers}) == 1)
    time.sleep(1)


def zxid_of(path):
    return int(path.suffixes[0][1:], 16)


def by_zxid(paths):
    return sorted(paths, key=zxid_of)


def tear_last_record(server):
    """Leaves the log as a power failure in its last write does."""
    log = by_zxid(server.data.glob("version-2/log.*"))[-1]
    content = log.read_bytes()
    log.write_bytes(content[: content.rindex(b"/torn")].ljust(len(content), b"\0"))


def write_tools(server):
    """The formats of the commands, which get their content from this server."""
    folder = WORK / "tools"
    folder.mkdir()
    listen = ["--listen", "127.0.0.1:2190", "--to", f"127.0.0.1:{server.port}"]
    recorder = start([BINARY, "compare", "record", *listen, "--out", folder / "recording"], stdout=subprocess.PIPE)
    until("the recorder", lambda: ":2190 " in run("ss", "-ltn"))
    client = Client(2190)
    client.write("/first")
    client.close()
    end(recorder, signal.SIGINT)
    (folder / "recording.txt").write_text(run(BINARY, "compare", "replay", "--print", folder / "recording"))
    sides = ["--left", "zabkeeper", "--right", "zabkeeper"]
    run(BINARY, "compare", "replay", *sides, "--json", folder / "report.json", folder / "recording")
    if has("export"):
        login = WORK / "login"
        login.write_text("digest owner:secret\n")
        export = run(BINARY, "export", "/first", "--servers", f"127.0.0.1:{server.port}", "--auth-file", login)
        (folder / "export.jsonl").write_text(export)
        login.unlink()
    if has("backup"):
        run(BINARY, "backup", "--conf", server.home / "zoo.cfg", "--to", folder / "backup")
    note_served("tools", server.port)
    if has("compare", "story"):
        (folder / "failover.story").write_text(STORY)
        run(BINARY, "compare", "story", "--record", "--left", "zabkeeper", folder / "failover.story")


def write_standalone():
    server = Server("standalone", 1)
    server.start()
    write_tools(server)
    server.stop()
    if has("restore"):
        restore = [BINARY, "restore", "--from", WORK / "tools/backup", "--to-data-dir"]
        interrupted = Server("restoring", 1)
        process = start([*slowly("fsync,fdatasync"), *restore, interrupted.data], stdout=subprocess.DEVNULL)
        interrupted.await_file("restoring")
        end(process)
        shutil.rmtree(server.data / "version-2")
        run(*restore, server.data)
    server.start("snapshot.compression.method=gz")
    server.await_file("snapshot.*.gz")
    alive = Client(server.port)
    alive.write("/second")
    alive.call(CREATE, "/zookeeper/quota/second", b"", OPEN, 0)
    alive.call(CREATE, "/zookeeper/quota/second/zookeeper_limits", "count=100,bytes=-1", OPEN, 0)
    alive.call(CREATE, "/zookeeper/quota/second/zookeeper_stats", "count=0,bytes=0", OPEN, 0)
    alive.call(CREATE, "/torn", b"", OPEN, 0)
    server.kill()
    tear_last_record(server)
    server.start("snapshot.compression.method=snappy")
    server.await_file("snapshot.*.snappy")
    closed = Client(server.port)
    closed.write("/third")
    closed.close()
    note_served("standalone", server.port, [alive], [closed])
    server.kill()
    if has("doctor"):
        server.start()
        newest = server.data / "version-2" / server.report("Zxid:").replace("0x", "snapshot.")
        server.await_file(newest.name)
        server.kill()
        os.truncate(newest, 100)
        run(BINARY, "doctor", server.data, "--set-aside", "--yes", check=False)
    server.spawn(prefix=slowly("rename,renameat,renameat2"))
    server.await_file("tmp-snapshot*")
    server.kill()


def write_longer_history():
    """The files of an ensemble that has gone further in its first epoch than the example will."""
    servers = members("longer")
    start_all(servers, "snapCount=20")
    client = Client(servers[2].port)
    for _ in range(70):
        client.call(CREATE, "/n", None, OPEN, 2)
    await_logs(servers)
    for server in servers:
        server.kill()
    # Without its beginning, no TRUNC can bring it back into line.
    *older, newest = by_zxid(servers[2].data.glob("version-2/snapshot.*"))
    logs = by_zxid(servers[2].home.glob("txns/version-2/log.*"))
    for path in older + [log for log in logs if zxid_of(log) <= zxid_of(newest)][:-1]:
        path.unlink()
    return servers[2].home


def put_history(source, server):
    for pattern in "log.*", "snapshot.*", "*Epoch", "gapBefore.*", "awaitsFirstTxn", "startsAt.*", "syncedTo.*":
        for path in server.home.glob("*/version-2/" + pattern):
            path.unlink()
        for path in source.glob("*/version-2/" + pattern):
            copy = server.home / path.relative_to(source)
            copy.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(path, copy)


def write_ensemble():
    longer = write_longer_history()
    servers = members("ensemble", "reconfigEnabled=true\nskipACL=yes\n" * has("reconfig"))
    first, second, third = servers
    start_all([first, second], "forceSnapshotSync=true")
    alive = Client(first.port)
    alive.write("/first")
    alive = Client(second.port, resumed=alive)
    if has("reconfig"):
        alive.call(RECONFIG, "server.4=127.0.0.1:2884:3884:observer;2184", None, None, raw("q", -1))

    # The leader's snapshot replaces that history. The second time, the first set gets its number.
    for _ in range(2):
        put_history(longer, third)
        third.start()
        third.stop()
    third.start()
    first.stop()
    put_history(longer, first)
    first.start("snapCount=20")
    closed = Client(first.port)
    closed.write("/second")
    closed.write("/third")
    await_logs(servers)
    # A gap before the leader's snapshot.
    first.stop()
    closed = Client(second.port, resumed=closed)
    closed.close()
    note_served("ensemble", second.port, [alive], [closed])
    first.start()
    await_logs(servers)
    third.stop()
    if VERSION == "0.1.0":
        third.start()
    else:
        # This time a crash leaves the plan.
        put_history(longer, third)
        third.spawn(prefix=slowly("rename,renameat,renameat2"))
        third.await_file("replacing/plan")
    for server in third, first, second:
        server.kill()
    # A leader that no quorum has confirmed sends a snapshot, after which nothing is logged.
    start_all([first, second], "forceSnapshotSync=true", "snapshot.compression.method=gz")
    for server in first, second:
        server.kill()
    shutil.rmtree(longer.parent)


def write_unsaved(servers):
    """0.5.0 misses its logs, and has no space to save the data again."""
    for server in servers:
        number = (server.data / "myid").read_text()
        run("mount", "-t", "tmpfs", "-o", "size=1m", "tmpfs", server.data)
        (server.data / "myid").write_text(number)
    start_all(servers)
    client = Client(servers[0].port)
    client.call(CREATE, "/kept", b"", OPEN, 0)
    for number in range(5):
        client.call(CREATE, f"/kept/{number}", b"", OPEN, 0)
    await_logs(servers)
    for server in servers:
        if len(servers) > 1 and server is not servers[0]:
            shutil.copytree(server.home, WORK / "unsaved-others" / server.home.name)
        run("cp", "/dev/zero", server.data / "filler", check=False)
    for server in servers:
        for log in server.home.glob("txns/version-2/log.*"):
            log.unlink()
    for server in servers:
        server.await_file("unsaved.*")
    for server in servers:
        server.kill()
        (server.data / "filler").unlink()
        shutil.copytree(server.data, server.home / "copy")
        run("umount", "--lazy", server.data)
        shutil.rmtree(server.data)
        (server.home / "copy").rename(server.data)


def write_cluster():
    folder = WORK / "cluster/nodes"
    os.environ["ZABKEEPER_BIN"] = BINARY
    command = sys.argv[3:] or [BINARY, "cluster"]
    is_traced = not sys.argv[3:] and has("cluster", "trace")
    settings = ["--conf", "preAllocSize=1", "--conf", "extendedTypesEnabled=true"]
    run(*command, "start", "-n", 2, "--dir", folder, *settings, *["--trace"] * is_traced)
    port = int((folder / "nodes.tsv").read_text().split("\t")[3])
    client = Client(port)
    client.write("/first", has_ephemeral=False)
    client.close()
    note_served("cluster", port)
    run(*command, "stop", "--dir", folder)
    if is_traced:
        (folder.parent / "trace.jsonl").write_text(run(*command, "trace", "--json", "--dir", folder))


def store(target):
    """Leaves out the text logs and the paths of this machine, and lists the rest with its digests."""
    target.mkdir()
    sums = ""
    for path in sorted(WORK.rglob("*")):
        if not path.is_file() or path.name == "log" or path.suffix in (".log", ".bak"):
            continue
        content = path.read_bytes()
        if b"\0" not in content:
            content = content.replace(bytes(WORK), b"@STORED@").replace(BINARY.encode(), b"zabkeeper")
        assert bytes(WORK) not in content, path
        name = path.relative_to(WORK)
        (target / name).parent.mkdir(parents=True, exist_ok=True)
        (target / name).write_bytes(content)
        sums += f"{hashlib.sha256(content).hexdigest()}  {name}\n"
    (target / "SHA256SUMS").write_text(sums)


if len(sys.argv) < 3:
    sys.exit(__doc__)
VERSION = sys.argv[1]
BINARY = os.path.abspath(sys.argv[2])
TARGET = Path(__file__).resolve().parent / VERSION
if TARGET.exists():
    sys.exit(f"{TARGET} exists, and what a release has written never changes")
# The examples name fixed ports, and all servers end with the namespace.
if os.getpid() != 1:
    namespaces = ["--map-root-user", "--net", "--pid", "--mount-proc", "--kill-child"]
    os.execvp("unshare", ["unshare", *namespaces, sys.executable, *sys.argv])
run("ip", "link", "set", "lo", "up")
WORK = Path(tempfile.mkdtemp(prefix="zabkeeper-stored-"))
print(f"Writing in {WORK}, which stays after a failure", flush=True)
write_standalone()
write_ensemble()
write_cluster()
if VERSION == "0.5.0":
    write_unsaved([Server("unsaved-standalone", 1, "dataLogDir=@HOME@/txns\n")])
    write_unsaved(members("unsaved-ensemble"))
store(TARGET)
shutil.rmtree(WORK)
