"""A small ZooKeeper client for write.py, so that no example depends on our own client."""

import io
import socket
import struct

OPEN = [(31, "world", "anyone")]
STAT = "czxid mzxid ctime mtime version cversion aversion ephemeralOwner dataLength numChildren pzxid"
CREATE, DELETE, GET_DATA, SET_DATA, GET_ACL, SET_ACL, GET_CHILDREN, SYNC = 1, 2, 4, 5, 6, 7, 8, 9
MULTI, CREATE2, RECONFIG, CREATE_CONTAINER, CREATE_TTL, AUTH, CLOSE = 14, 15, 16, 19, 21, 100, -11


def encode(*values):
    """An int has 32 bits, text and bytes have a length, a list has a count, and a bytearray is raw."""
    out = b""
    for value in values:
        if isinstance(value, str):
            value = value.encode()
        if value is None or isinstance(value, int):
            out += struct.pack(">i", -1 if value is None else value)
        elif isinstance(value, bytes):
            out += encode(len(value)) + value
        elif isinstance(value, list):
            out += encode(len(value), *(field for item in value for field in item))
        else:
            out += value
    return out


def raw(layout, *values):
    return bytearray(struct.pack(">" + layout, *values))


class Reply(io.BytesIO):
    def take(self, layout):
        return struct.unpack(">" + layout, self.read(struct.calcsize(">" + layout)))

    def buffer(self):
        (length,) = self.take("i")
        return None if length < 0 else self.read(length)

    def vector(self, item):
        return [item() for _ in range(self.take("i")[0])]


class Client:
    def __init__(self, port, resumed=None):
        self.socket = socket.create_connection(("127.0.0.1", port), 60)
        self.input = self.socket.makefile("rb")
        self.xid = 0
        session = resumed.id if resumed else 0
        password = resumed.password if resumed else bytes(16)
        self.send(0, raw("q", 0), 3_600_000, raw("q", session), password, raw("?", False))
        reply = self.receive()
        _, timeout, self.id = reply.take("iiq")
        self.password = reply.buffer()
        assert timeout > 0, "the session has expired"
        self.send(-4, AUTH, 0, "digest", "owner:secret")
        self.receive()

    def send(self, *values):
        self.socket.sendall(encode(encode(*values)))

    def receive(self):
        head = self.input.read(4)
        if not head:
            raise ConnectionError("the server has closed the connection")
        return Reply(self.input.read(int.from_bytes(head, "big")))

    def call(self, op, *values, code=0):
        self.xid += 1
        self.send(self.xid, op, *values)
        reply = self.receive()
        assert reply.take("iqi")[2] == code, (op, values, reply.getvalue())
        return reply

    def close(self):
        self.call(CLOSE)
        self.socket.close()

    def write(self, top, has_ephemeral=True):
        """Each kind of transaction, and each kind of znode."""
        self.call(CREATE, top, "größe €", OPEN, 0)
        self.call(CREATE, top + "/n-", None, OPEN, 2)
        self.call(CREATE2, top + "/bär", b"\0\xff\n", [(31, "auth", ""), (1, "ip", "10.0.0.0/8")], 0)
        creates = (encode(raw("i?i", CREATE, False, -1), top + name, b"", OPEN, 0) for name in ("/a", "/b"))
        self.call(MULTI, bytearray(b"".join(creates)), raw("i?i", -1, True, -1))
        self.call(SET_DATA, top + "/a", "changed", 0)
        self.call(SET_ACL, top + "/a", [(17, "world", "anyone")], 0)
        self.call(DELETE, top + "/b", 0)
        self.call(DELETE, top + "/b", 0, code=-101)
        self.call(CREATE_CONTAINER, top + "/container", b"", OPEN, 4)
        self.call(CREATE, top + "/container/child", b"", OPEN, 0)
        # The longest one: 34 years.
        self.call(CREATE_TTL, top + "/ttl", b"", OPEN, 5, raw("q", 2**40 - 1))
        if has_ephemeral:
            self.call(CREATE, top + "/ephemeral", b"", OPEN, 1)

    def nodes(self, path="/"):
        """The subtree, parents first. Data are in hexadecimal."""
        reply = self.call(GET_DATA, path, raw("?", False))
        data = reply.buffer()
        stat = dict(zip(STAT.split(), reply.take("qqqqiiiqiiq")))
        reply = self.call(GET_ACL, path)
        acl = reply.vector(lambda: [reply.take("i")[0], reply.buffer().decode(), reply.buffer().decode()])
        yield {"path": path, "data": None if data is None else data.hex(), "acl": acl, "stat": stat}
        reply = self.call(GET_CHILDREN, path, raw("?", False))
        for name in sorted(reply.vector(reply.buffer)):
            yield from self.nodes(path.rstrip("/") + "/" + name.decode())
