"""Truncated, damaged, stalled and misaddressed snapshots are refused and counted, and leave nothing behind."""
import socket
import struct

import pytest
from harness.waiting import LIMIT, wait_for
from harness.wire import message

pytestmark = pytest.mark.hostile

SENDER = 0x1234
LONG_POST = "POST /raft/snapshot HTTP/1.1\r\nHost: x\r\nContent-Length: 100000000\r\n"
NOT_DECODED, NOT_SAVED = "failed to decode raft message (", "failed to save KV snapshot ("


class Sender:
    """Speaks to a member as a leader does that sends a snapshot."""

    def __init__(self, member):
        header = member.status().header
        self.member, self.to = member, header.member_id
        self.headers = {"X-Etcd-Cluster-ID": f"{header.cluster_id:x}", "X-Server-Version": "3.6.0", "X-Server-From": f"{SENDER:x}",
                        "X-Min-Cluster-Version": "3.0.0", "X-PeerURLs": f"http://127.0.0.1:{member.sandbox.port()}",
                        "Content-Type": "application/octet-stream"}

    def head(self, index=1000, kind=7, to=None):
        """The raft message that precedes the database; by default a MsgSnap."""
        data = message({1: kind, 2: to or self.to, 3: SENDER, 4: 1, 9: {2: {1: b"", 2: index, 3: 1}}})
        return struct.pack(">Q", len(data)) + data

    def post(self, body):
        return self.member.http("/raft/snapshot", body, self.headers, port=self.member.peer_port)

    def begin(self, piece):
        """Returns a connection that has sent this part of a long body."""
        lines = "".join(f"{name}: {value}\r\n" for name, value in self.headers.items())
        connection = socket.create_connection((self.member.host, self.member.peer_port), LIMIT)
        connection.sendall(f"{LONG_POST}{lines}\r\n".encode() + piece)
        return connection

    def count(self, name):
        return self.member.metric(f"etcd_network_snapshot_receive_{name}", default=0)


@pytest.fixture(scope="module")
def member(module_sandbox):
    member = module_sandbox.member().start()
    member.client.put(b"k", b"v")
    return member


@pytest.fixture
def sender(member):
    sender, before = Sender(member), member.client.hash_kv()
    failures = sender.count("failures")
    yield sender
    wait_for("the failure is counted", lambda: sender.count("failures") > failures)
    wait_for("nothing is being received", lambda: sender.count("inflights_total") == 0)
    folder = member.db.parent
    wait_for("what was received is gone", lambda: not [*folder.glob("tmp*"), *folder.glob("*.snap.db")])
    after = member.client.hash_kv()
    assert (after.hash, after.header.revision) == (before.hash, before.header.revision)


BODIES = {
    "nothing": (lambda sender: b"", 400, NOT_DECODED + "unexpected EOF)"),
    "half_a_message": (lambda sender: sender.head()[:-3], 400, NOT_DECODED + "unexpected EOF)"),
    "too_large_a_message": (lambda sender: struct.pack(">Q", 1 << 40) + b"x" * 100, 400, NOT_DECODED),
    "no_message": (lambda sender: struct.pack(">Q", 3) + b"\xff\xff\xff", 400, NOT_DECODED),
    "a_heartbeat": (lambda sender: sender.head(kind=8), 400, "wrong raft message type"),
    "for_another_member": (lambda sender: sender.head(to=sender.to + 1), 500, "failed to process raft message ("),
    "no_database": (lambda sender: sender.head(), 500, NOT_SAVED),
    "a_short_database": (lambda sender: sender.head() + b"x" * 100, 500, NOT_SAVED),
    "zeros": (lambda sender: sender.head() + bytes(1 << 20), 500, NOT_SAVED),
}


@pytest.mark.quick
@pytest.mark.parametrize("body, status, text", BODIES.values(), ids=BODIES)
def test_a_bad_body_is_refused(sender, body, status, text):
    answer = sender.post(body(sender))
    assert answer.status == status
    assert answer.text.startswith(text)


@pytest.mark.parametrize("size", [0, 3 << 20])
def test_a_body_that_ends_early_leaves_nothing(sender, size):
    sender.begin(sender.head() + bytes(size)).close()


def test_a_body_that_stalls_is_given_up(sender):
    with sender.begin(sender.head() + bytes(1 << 20)) as connection:
        answer = connection.recv(4096)
    assert answer.startswith(b"HTTP/1.1 500 ")
    assert b"nothing was heard" in answer


def test_only_four_snapshots_are_received_at_a_time(sender):
    waiting = [sender.begin(sender.head(index)) for index in range(1000, 1004)]
    wait_for("they are being received", lambda: sender.count("inflights_total") == 4)
    answer = sender.post(sender.head(2000))
    assert (answer.status, answer.text.strip()) == (500, NOT_SAVED + "too many are being received)")
    for connection in waiting:
        connection.close()
