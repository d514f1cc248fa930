"""The peer port answers as that of etcd 3.5 does: status, text, and the headers that members use. Members of every release read
these answers, and some exit for good after a wrong one."""
import json
import select
import socket

import pytest
from harness.programs import ETCD35, OURS
from harness.waiting import wait_for
from harness.wire import message

pytestmark = pytest.mark.hostile

STRANGER = "abcdef0123456789"
STREAM = f"/raft/stream/message/{STRANGER}"
HEARTBEAT = object()  # stands for one from the stranger to the member that is asked
# In paths and headers, {cluster} and {member} stand for the ids of the member that is asked.
OWN_CLUSTER, OTHER_CLUSTER = {"X-Etcd-Cluster-ID": "{cluster:x}"}, {"X-Etcd-Cluster-ID": "1"}
PEER = {"X-Server-From": STRANGER, "X-Server-Version": "3.5.16", "X-Min-Cluster-Version": "3.0.0", "X-Raft-To": "{member:x}",
        **OWN_CLUSTER}
OLD = PEER | {"X-Server-Version": "2.3.8"}
QUESTIONS = {
    "no_such_path": ("GET", "/nothing"),
    "no_such_raft_path": ("GET", "/raft/nothing", None, PEER),
    "stream_from_a_stranger": ("GET", STREAM, None, PEER),
    "append_stream_from_a_stranger": ("GET", f"/raft/stream/msgapp/{STRANGER}", None, PEER),
    "stream_of_another_cluster": ("GET", STREAM, None, PEER | OTHER_CLUSTER),
    "stream_without_a_cluster": ("GET", STREAM, None, PEER | {"X-Etcd-Cluster-ID": None}),
    "stream_of_an_old_version": ("GET", STREAM, None, OLD),
    "stream_without_a_version": ("GET", STREAM, None, PEER | {"X-Server-Version": None}),
    "stream_of_a_version_to_come": ("GET", STREAM, None, PEER | {"X-Server-Version": "9.9.0", "X-Min-Cluster-Version": "9.9.0"}),
    "stream_with_the_wrong_method": ("POST", STREAM, b"", PEER),
    "stream_of_no_kind": ("GET", f"/raft/stream/other/{STRANGER}", None, PEER),
    "stream_below_a_path": ("GET", f"/raft/stream/message/more/{STRANGER}", None, PEER),
    "stream_from_no_id": ("GET", "/raft/stream/message/xyz", None, PEER),
    "stream_from_a_long_id": ("GET", f"/raft/stream/message/1{STRANGER}", None, PEER),
    "message_with_the_wrong_method": ("GET", "/raft", None, PEER),
    "message_of_another_cluster": ("POST", "/raft", HEARTBEAT, PEER | OTHER_CLUSTER),
    "message_of_an_old_version": ("POST", "/raft", HEARTBEAT, OLD),
    "no_message": ("POST", "/raft", b"\xff\xff\xff", PEER),
    "snapshot_with_the_wrong_method": ("GET", "/raft/snapshot", None, PEER),
    "snapshot_of_another_cluster": ("POST", "/raft/snapshot", b"", PEER | OTHER_CLUSTER),
    "members_with_the_wrong_method": ("POST", "/members", b""),
    "hash_with_the_wrong_method": ("POST", "/members/hashkv", b""),
    "hash_of_another_cluster": ("GET", "/members/hashkv", b'{"revision":1}', OTHER_CLUSTER),
    "hash_of_no_revision": ("GET", "/members/hashkv", b"revision", OWN_CLUSTER),
    "hash_of_the_future": ("GET", "/members/hashkv", b'{"revision":1000}', OWN_CLUSTER),
    "hash_of_the_past": ("GET", "/members/hashkv", b'{"revision":2}', OWN_CLUSTER),
    "version_with_the_wrong_method": ("POST", "/version", b""),
    "downgrade": ("GET", "/downgrade/enabled"),
    "downgrade_with_the_wrong_method": ("POST", "/downgrade/enabled", b""),
    "lease_with_the_wrong_method": ("GET", "/leases"),
    "unknown_lease_kept_alive": ("POST", "/leases", message({1: 129})),
    "no_lease_kept_alive": ("POST", "/leases", b"\xff"),
    "promotion_with_the_wrong_method": ("GET", "/members/promote/1"),
    "promotion_of_nobody": ("POST", "/members/promote/1", b""),
    "promotion_of_a_voter": ("POST", "/members/promote/{member}", b""),
    "promotion_of_no_id": ("POST", "/members/promote/xyz", b""),
    "promotion_without_an_id": ("POST", "/members/promote/", b""),
    "unknown_lease_looked_up": ("POST", "/leases/internal", message({1: {1: 129}})),
}


@pytest.fixture(scope="module")
def members(module_sandbox):
    members = {release: module_sandbox.member(release=release).start() for release in (OURS, ETCD35)}
    for member in members.values():
        for number in range(10):
            member.client.put(b"key%d" % number, b"value")
        member.client.compact(5)
        assert member.client.hash_kv().compact_revision == 5
    return members


@pytest.fixture(params=[OURS, ETCD35])
def member(request, members):
    return members[request.param]


def ask(member, method, path, body=None, headers=None):
    """Returns the status, the headers that matter, and the text."""
    header = member.status().header
    ids = {"cluster": header.cluster_id, "member": header.member_id}
    if body is HEARTBEAT:
        body = message({1: 8, 2: header.member_id, 3: int(STRANGER, 16), 4: 1, 5: 0, 6: 0, 8: 0})
    headers = {name: value.format(**ids) for name, value in (headers or {}).items() if value}
    status, text, found = member.http(path.format(**ids), body, headers, method, member.peer_port)
    seen = {name: found[name] for name in ("Allow", "Content-Type", "X-Etcd-Cluster-Id", "X-Server-Version") if name in found}
    if "X-Etcd-Cluster-Id" in seen:
        assert seen["X-Etcd-Cluster-Id"] == f"{header.cluster_id:x}"
        seen["X-Etcd-Cluster-Id"] = "its own"
    if "X-Server-Version" in seen:
        assert seen["X-Server-Version"].count(".") == 2  # any other form ends the member that reads it
        seen["X-Server-Version"] = "its own"
    return status, seen, text


@pytest.mark.quick
@pytest.mark.parametrize("question", QUESTIONS.values(), ids=QUESTIONS)
def test_the_answer_is_etcds(members, question):
    assert ask(members[OURS], *question) == ask(members[ETCD35], *question)


def test_a_probe_gets_the_time(member):
    status, _, text = ask(member, "GET", "/raft/probing")
    assert status == 200
    assert text.startswith('{"OK":true,"Now":"') and text.endswith('"}\n')


def test_the_members_are_listed(member):
    status, _, text = ask(member, "GET", "/members")
    assert status == 200
    assert f'"id":{member.id()},"peerURLs":["{member.peer_url}"],"name":"{member}"' in text


def test_the_version_is_told(member):
    status, _, text = ask(member, "GET", "/version")
    assert status == 200
    assert text.startswith('{"etcdserver":"3.')


def test_a_lease_is_renewed(member):
    member.client.grant(100, lease=77)
    answer = ask(member, "POST", "/leases", message({1: 77}))
    assert answer == (200, {"Content-Type": "application/protobuf"}, message({2: 77, 3: 100}).decode())


@pytest.mark.parametrize("headers", [OWN_CLUSTER, {}], ids=["with_the_cluster_id", "without"])
def test_the_hash_of_the_same_data_is_etcds(members, headers):
    hashes = set()
    for member in members.values():
        status, seen, text = ask(member, "GET", "/members/hashkv", b'{"revision":9}', headers)
        assert (status, seen) == (200, {"Content-Type": "application/json", "X-Etcd-Cluster-Id": "its own"})
        assert '"header":{' in text and '"compact_revision":5' in text
        hashes.add(json.loads(text)["hash"])
    assert len(hashes) == 1


def test_a_request_that_stalls_is_closed_and_one_that_trickles_is_not(sandbox):
    member = sandbox.member().start()
    head = b"POST /raft HTTP/1.1\r\nHost: x\r\nX-Server-Version: 3.6.0\r\nX-Etcd-Cluster-ID: %x\r\n" % member.status().header.cluster_id

    def begin(text):
        connection = socket.create_connection((member.peer_host, member.peer_port))
        sandbox.defer(connection.close)
        connection.sendall(text)
        return connection

    moving = begin(head + b"Content-Length: 1000000\r\n\r\n")
    stalled = [begin(text) for text in (b"", b"PO", head, head + b"Content-Length: 9\r\n\r\nabc",
                                        head + b"Transfer-Encoding: chunked\r\n\r\n1\r\na\r\n")]
    wait_for("they are closed", lambda: moving.send(b"x") and len(select.select(stalled, [], [], 0)[0]) == len(stalled))
    assert [connection.recv(100) for connection in stalled] == [b""] * len(stalled)
    assert not select.select([moving], [], [], 0)[0]
