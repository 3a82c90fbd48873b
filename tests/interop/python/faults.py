"""Causes each fault of a temporary cluster, and prints what kazoo's clients see of it.

Usage: faults.py ROUNDS OPTION...
"""

import json
import logging
import sys
from concurrent.futures import ThreadPoolExecutor
from queue import Queue
from subprocess import DEVNULL, PIPE, Popen, run

from kazoo.client import KazooClient
from kazoo.exceptions import KazooException

WAIT_S = 120
logging.disable()


def cluster(words):
    command = ["zabkeeper", "cluster", *words.split(), "--dir", info["directory"]]
    run(command, check=True, stdout=DEVNULL)


class Client:
    """Owns an ephemeral znode, which a witness watches."""

    def __init__(self, path, timeout_s):
        self.path = path
        self.witness = connect(WAIT_S)
        self.zk = connect(timeout_s)
        self.session = self.zk.client_id[0]
        self.zk.create(path + "/owner", ephemeral=True, makepath=True)
        self.states = Queue()
        self.zk.add_listener(self.states.put)
        self.events = Queue()
        self.witness.sync(path)
        self.witness.get(path + "/owner", watch=lambda event: self.events.put(event.type))

    def cause(self, fault):
        cluster(f"client {fault} {self.session}")

    def next_states(self, count):
        return [self.states.get(timeout=WAIT_S) for _ in range(count)]

    def end(self):
        self.zk.sync(self.path)
        seen = sorted(self.zk.get_children(self.path))
        seen.append("same session" if self.zk.client_id[0] == self.session else "new session")
        seen += self.next_states(self.states.qsize())
        self.zk.stop()
        self.witness.stop()
        return seen


def connect(timeout_s):
    zk = KazooClient(info["servers"], timeout=timeout_s)
    zk.start(timeout=WAIT_S)
    return zk


def outcome(call, *arguments):
    try:
        call(*arguments)
        return "ok"
    except KazooException as error:
        return type(error).__name__


def drop(client):
    client.cause("drop")
    return client.next_states(2)


def cut(client):
    client.cause("cut")
    seen = client.next_states(1) + [client.events.get(timeout=WAIT_S)]
    client.cause("heal")
    return seen + client.next_states(2)


def short_cut(client):
    client.cause("cut")
    write = client.zk.create_async(client.path + "/late")
    client.cause("heal")
    return [outcome(write.get)]


def expire(client):
    client.cause("expire")
    return client.next_states(3) + [client.events.get(timeout=WAIT_S)]


def lose_reply(client):
    client.cause("lose-reply")
    seen = [outcome(client.zk.get, client.path), outcome(client.zk.create, client.path)]
    return seen + [outcome(client.zk.create, client.path + "/a")] + client.next_states(2)


def lose_multi(client):
    client.cause("lose-reply")
    seen = []
    for version in [7, 0]:
        multi = client.zk.transaction()
        multi.create(client.path + "/a")
        multi.check(client.path, version)
        seen.append(outcome(multi.commit))
    return seen + client.next_states(2)


def kill_leader(client):
    cluster("kill leader")
    seen = client.next_states(2)
    cluster(f"start leader --wait {WAIT_S}")
    return seen


def play(fault, number):
    client = Client(f"/{fault.__name__}{number}", 10 if fault is cut else WAIT_S)
    return " ".join([fault.__name__ + ":", *fault(client), *client.end()])


rounds = range(int(sys.argv[1]))
start = ["zabkeeper", "cluster", "start", "--temporary", "--wait", str(WAIT_S), *sys.argv[2:]]
with Popen(start, stdin=PIPE, stdout=PIPE) as process:
    info = json.loads(process.stdout.readline())
    print("seen kinds:", *{node["kind"] for node in info["nodes"]}, flush=True)
    # The first sessions of a new JVM are slow, so the short ones come later. These wait together.
    for fault in [drop, short_cut, expire, lose_reply, lose_multi, cut, kill_leader]:
        with ThreadPoolExecutor(5 if fault is cut else 1) as pool:
            for line in pool.map(play, [fault for _ in rounds], rounds):
                print("seen", line, flush=True)
