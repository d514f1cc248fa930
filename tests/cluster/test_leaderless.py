"""When a member has no leader for a while, the streams that require one end. Everything else waits for the next leader."""
import base64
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
LOCK, CAMPAIGN = "/v3lockpb.Lock/Lock", "/v3electionpb.Election/Campaign"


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


def compact_past_the_watches(member):
    """From now on they only survive if they are not created again."""
    # etcd lets new watches catch up every 100 ms, and a compaction cancels those that have not.
    wait_for("no watch is behind", lambda: member.metric("etcd_debugging_mvcc_slow_watcher_total") == 0)
    for _ in range(3):
        revision = member.client.put(b"unwatched").header.revision
    member.client.compact(revision)


def contend(client, path, lease, metadata=()):
    return client.channel.unary_unary(path).future(message({1: b"lock", 2: lease}), 4 * LIMIT, metadata)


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
        compact_past_the_watches(member)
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
    call = contend(member.client, LOCK, member.client.grant(TTL).ID, REQUIRED)
    wait_for("the call of Lock is next in line", lambda: watchers(member) == 6)
    compact_past_the_watches(member)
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
    call = contend(member.client, LOCK, member.client.grant(TTL).ID, REQUIRED)
    wait_for("it waits", lambda: watchers(member) == 1)
    demanding = Stream(member, "/etcdserverpb.Watch/Watch", REQUIRED)
    other.freeze()
    assert demanding.end() == NO_LEADER
    call.cancel()
    wait_for("it has left", lambda: watchers(member) == 0)
    other.thaw()
    wait_for("only the holder's key is left", lambda: member.client.everything(serializable=True).count == 1)


@pytest.mark.timed
@pytest.mark.parametrize("path", [LOCK, CAMPAIGN], ids=["lock", "campaign"])
def test_a_call_that_was_given_up_at_a_lonely_member_does_not_take_away_what_its_repetition_has_won(sandbox, path):
    cluster = sandbox.cluster(3, "--raft-read-timeout=1h", "--raft-write-timeout=1h", network=sandbox.network()).start()
    client, lonely = cluster.leader().client, cluster.followers()[0]
    client.put(b"lock/held")
    client.grant(TTL, LEASE)
    call = contend(lonely.client, path, LEASE)
    wait_for("it waits", lambda: watchers(lonely) == 1)
    cluster.cut(lonely)
    wait_for("the leader is missed", lambda: lonely.metric("etcd_server_has_leader") == 0)
    call.cancel()
    wait_for("the deletion waits", lambda: lonely.metric("etcd_server_proposals_pending") == 1)
    client.delete(b"lock/held")
    contend(client, path, LEASE).result()
    cluster.heal()
    wait_for("the deletion is over", lambda: lonely.metric("etcd_server_proposals_pending") == 0)
    assert [kv.key for kv in client.everything().kvs] == [b"lock/7"]


@pytest.mark.quick
def test_a_candidate_whose_key_has_gone_does_not_win(member):
    member.client.put(b"lock/held")
    call = contend(member.client, CAMPAIGN, member.client.grant(TTL, LEASE).ID)
    wait_for("it waits", lambda: watchers(member) == 1)
    member.client.revoke(LEASE)
    member.client.delete(b"lock/held")
    assert refusal(call.result).details() == "election: not leader"


@pytest.mark.parametrize("page", ["/v3/lock/lock", "/v3/election/campaign"])
def test_the_deletion_of_a_waiters_key_outlives_its_connection(sandbox, page):
    member = sandbox.member("--log-level=debug").start()  # the log names the client of each call
    member.client.put(b"lock/held")
    with pytest.raises(TimeoutError):
        member.http(page, {"name": base64.b64encode(b"lock").decode(), "lease": member.client.grant(TTL).ID}, timeout=1)
    wait_for("the key is deleted", lambda: member.client.revision() == 4)
    member.stop()
    assert all(record["remote"].startswith(member.host) for record in member.records("request stats"))


def test_etcdctl_lock_exits_when_it_loses_its_lease_with_its_member(sandbox, member):
    lock = sandbox.spawn(*member.ctl_command("lock", "--ttl=5", "lock"))
    lock.wait_for_log("lock/")
    member.kill()
    assert lock.ended() == 1
    assert "session expired" in lock.log()
