"""Calls through the JSON gateway, also of the kinds that no HTTP library makes."""
import base64
import http.client
import json
import re
import socket

from harness.waiting import LIMIT

NEWER_FIELDS = re.compile(r',"(hash_revision|storageVersion|dbSizeQuota|downgradeInfo)":("[^"]*"|\{[^}]*\})')  # of 3.6
VOLATILE = re.compile(r'"(cluster_id|member_id|raft_term|memberID|leader|raftIndex|raftAppliedIndex|raftTerm|'
                      r'dbSize|dbSizeInUse|hash)":("[^"]*"|\d+)')


def b64(text):
    return base64.b64encode(text.encode()).decode()


def normal(text):
    """Without what differs between members and releases. protojson varies its spaces on purpose, with non-breaking ones."""
    text = re.sub(r'([0-9}\]"e]), "', r'\1,"', text.replace("proto:\u00a0", "proto: "))
    return VOLATILE.sub(r'"\1":<>', NEWER_FIELDS.sub("", text))


def ask(member, path, **fields):
    return json.loads(member.http(f"/v3/{path}", fields, timeout=60).text)


def count(member, folder):
    return member.client.get(folder + b"/", range_end=folder + b"0", count_only=True).count


def first_lines(member, path, body, number, headers=None):
    """The status, the type and the beginning of a stream, which is then abandoned."""
    with member.http_stream(f"/v3/{path}", body, headers) as answer:
        return [answer.status, answer.headers["Content-Type"], *(normal(answer.readline().decode()) for _ in range(number))]


def observed(stream):
    """The next value of an election."""
    return base64.b64decode(json.loads(stream.readline())["result"]["kv"]["value"]).decode()


def enable_auth(member):
    """Creates root, and ann, who may read and write the keys in a/. Their passwords are their names."""
    for name in "root", "ann":
        assert "code" not in ask(member, "auth/user/add", name=name, password=name)
        assert "code" not in ask(member, "auth/role/add", name=name)
        assert "code" not in ask(member, "auth/user/grant", user=name, role=name)
    permission = {"permType": "READWRITE", "key": b64("a/"), "range_end": b64("a0")}
    assert "code" not in ask(member, "auth/role/grant", name="ann", perm=permission)
    assert "code" not in ask(member, "auth/enable")


def login(member, name):
    return ask(member, "auth/authenticate", name=name, password=name)["token"]


class Post:
    """A request whose answer is read later or never. Without fields, its body is sent in chunks."""

    def __init__(self, member, path, fields=None, receive_buffer=None):
        self.socket = socket.socket()
        member.sandbox.defer(self.close)
        if receive_buffer:
            self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, receive_buffer)
        self.socket.settimeout(LIMIT)
        self.socket.connect((member.host, member.port))
        body = "" if fields is None else json.dumps(fields)
        length = f"Content-Length: {len(body)}" if body else "Transfer-Encoding: chunked"
        self.socket.sendall(f"POST /v3/{path} HTTP/1.1\r\nHost: h\r\n{length}\r\n\r\n{body}".encode())

    def chunk(self, data):
        self.socket.sendall(b"%x\r\n%s\r\n" % (len(data), data))

    def read_until(self, text):
        tail = b""
        while text not in tail:
            piece = self.socket.recv(65536)
            assert piece, f"the connection ended before {text[-60:]}: {tail[-500:]}"
            tail = tail[-len(text):] + piece
        return self

    def close(self):
        self.socket.close()


class WebSocket:
    """Like a browser's, with hand-made frames."""

    CONTINUATION, TEXT, CLOSE, PING, PONG = 0, 1, 8, 9, 10

    def __init__(self, member, path, *headers, port=None):
        self.socket = socket.create_connection((member.host, port or member.port), LIMIT)
        lines = [f"GET /v3/{path} HTTP/1.1", "Host: 127.0.0.1", "Upgrade: websocket", "Connection: keep-alive, Upgrade",
                 "Sec-WebSocket-Version: 13", "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==", *headers]
        self.socket.sendall("\r\n".join([*lines, "", ""]).encode())
        self.input = self.socket.makefile("rb")
        self.status_line = self.input.readline().decode()
        self.status = int(self.status_line.split()[1])
        self.headers = http.client.parse_headers(self.input)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.input.close()
        self.socket.close()

    def send(self, payload, opcode=TEXT, final=True, mask=True):
        size = len(payload)
        head = bytes([0x80 * final | opcode, 0x80 * mask | min(size, 126)]) + (size.to_bytes(2, "big") if size >= 126 else b"")
        if mask:
            payload = b"abcd" + bytes(byte ^ b"abcd"[at % 4] for at, byte in enumerate(payload))
        self.socket.sendall(head + payload)

    def receive(self):
        """Returns (opcode, payload), or None at the end."""
        if len(head := self.input.read(2)) < 2:
            return None
        size = head[1] & 127
        if size >= 126:
            size = int.from_bytes(self.input.read(2 if size == 126 else 8), "big")
        return head[0] & 15, self.input.read(size)

    def text(self):
        opcode, payload = self.receive()
        assert opcode == self.TEXT, payload
        return normal(payload.decode())
