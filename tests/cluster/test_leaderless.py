"""When a member has no leader for a while, the streams that require one end. Everything else waits for the next leader."""
import queue
import time

import pytest
from harness.client import grpc, refusal, rpc
from harness.programs import ETCD35, OURS
from harness.waiting import LIMIT, wait_for
from harness.wire import message

NO_LEADER = grpc.StatusCode.UNAVAILABLE, "etcdserver: no leader"
REQUIRED = [("hasleader", "true")]
ELECTION_TIMEOUT, TTL, LEASE = 1, 600, 7
STREAMS = {
    "/etcdserverpb.Watch/Watch": {1: {1: b"key"}},
    "/etcdserverpb.Lease/LeaseKeepAlive": {1: LEASE},
    "/v3electionpb.Election/Observe": {1: b"election"},
}
CANDIDATE = b"election/7"


class Stream:
    """Has had its first response, and stays open in both directions."""

    def __init__(self, server, path, metadata=()):
        self.request, self.requests = message(STREAMS[path]), queue.Queue()
        self.requests.put(self.request)
        server.sandbox.defer(self.requests.put, None)
        channel = server.connect().channel
        if path.endswith("Observe"):
            self.call = channel.unary_stream(path)(self.request, 4 * LIMIT, metadata)
        else:
            self.call = channel.stream_stream(path)(iter(self.requests.get, None), 4 * LIMIT, metadata)
        next(self.call)

    def end(self):
        error = refusal(next, self.call)
        return error.code(), error.details()


def watchers(member):
    return member.metric("etcd_debugging_mvcc_watcher_total")


@pytest.mark.parametrize(("release", "is_proxied"), [(OURS, False), (OURS, True), (ETCD35, False)], ids=["ours", "proxy", "etcd"])
def test_only_the_streams_that_require_a_leader_end(sandbox, release, is_proxied):
    member, other = sandbox.cluster([release] * 2).start()
    server = sandbox.proxy([member.endpoint]).start() if is_proxied else member
    member.client.grant(TTL, LEASE)
    member.client.put(CANDIDATE)
    for _ in range(2):
        demanding = [Stream(server, path, REQUIRED) for path in STREAMS]
        watch, renewals, observer = (Stream(server, path) for path in STREAMS)
        left_early, left_late = (Stream(server, "/etcdserverpb.Watch/Watch", metadata) for metadata in (REQUIRED, ()))
        left_early.call.cancel()
        lost = time.monotonic()
        other.kill()
        assert demanding[0].end() == NO_LEADER
        assert time.monotonic() - lost >= 2 * ELECTION_TIMEOUT
        assert [stream.end() for stream in demanding[1:]] == [NO_LEADER] * 2
        left_late.call.cancel()
        other.start()
        revision = other.client.put(b"key").header.revision
        assert [event.kv.mod_revision for event in rpc.WatchResponse.FromString(next(watch.call)).events] == [revision]
        other.client.put(CANDIDATE, b"proclaimed")
        assert b"proclaimed" in next(observer.call)
        renewals.requests.put(renewals.request)
        assert rpc.LeaseKeepAliveResponse.FromString(next(renewals.call)).TTL == TTL


@pytest.mark.parametrize("release", [OURS, ETCD35])
def test_etcdctl_watch_ends_while_locks_elections_and_mirrors_wait(sandbox, release):
    member, other = sandbox.cluster([release] * 2).start()
    copy = sandbox.member().start()
    for key in b"lock/held", b"election/held":
        member.client.put(key)

    def spawn(*words):
        return sandbox.spawn(*member.ctl_command(*words, release=release))
    watch = spawn("watch", "key")
    lock = spawn("lock", f"--ttl={TTL}", "lock")
    listeners = spawn("elect", "--listen", "election"), spawn("elect", "--listen", "vacant")
    spawn("make-mirror", "--prefix=key", copy.endpoint)
    wait_for("all of them watch", lambda: watchers(member) == 5)
    call = member.connect().channel.unary_unary("/v3lockpb.Lock/Lock").future(
        message({1: b"lock", 2: member.client.grant(TTL).ID}), 4 * LIMIT, REQUIRED)
    wait_for("the call of Lock is next in line", lambda: watchers(member) == 6)
    other.kill()
    assert watch.ended() == 5
    assert "watch was canceled (etcdserver: no leader)" in watch.log()
    other.start()
    for key in b"election/next", b"vacant/next", b"key":
        other.client.put(key)
    for key in b"lock/held", b"election/held":
        other.client.delete(key)
    for listener in listeners:
        listener.wait_for_log("/next")
    wait_for("the key is mirrored", lambda: copy.client.get(b"key").count)
    lock.wait_for_log("lock/")
    lock.stop()
    call.result()


@pytest.mark.parametrize("release", [OURS, ETCD35])
def test_a_lock_that_is_given_up_without_a_leader_leaves_its_queue_later(sandbox, release):
    member, other = sandbox.cluster([release] * 2).start()
    member.client.put(b"lock/held")
    call = member.connect().channel.unary_unary("/v3lockpb.Lock/Lock").future(
        message({1: b"lock", 2: member.client.grant(TTL).ID}), 4 * LIMIT, REQUIRED)
    wait_for("it waits", lambda: watchers(member) == 1)
    demanding = Stream(member, "/etcdserverpb.Watch/Watch", REQUIRED)
    other.freeze()
    assert demanding.end() == NO_LEADER
    call.cancel()
    wait_for("it has left", lambda: watchers(member) == 0)
    other.thaw()
    wait_for("only the holder's key is left", lambda: member.client.everything(serializable=True).count == 1)
