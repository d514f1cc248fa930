"""Many watches through `etcd grpc-proxy` are one at a member, and none loses or repeats an event."""
import os
import types

import pytest
from harness.client import put_op, rpc
from harness.load import Writer
from harness.options import scale
from harness.programs import ETCD35, OURS
from harness.waiting import wait_for
from proxy_clients import DELETE, PUT, watchers_at


@pytest.fixture
def streams(watch_stream, proxy):
    """streams(count) opens so many."""
    return lambda count: [watch_stream(proxy.client) for _ in range(count)]


def assert_events(stream, wanted):
    """wanted: the revision, the type and the previous value of each event, by the ID of the watch."""
    found = {watch: [(event.kv.mod_revision, event.type, event.prev_kv.value) for event in events]
             for watch, events in stream.events(sum(map(len, wanted.values()))).items()}
    assert found == wanted


def test_watches_of_a_key_are_one_at_the_member_and_each_has_its_own_start_filters_and_values(behind, streams):
    for number in range(4):
        now = behind.client.put(b"w", b"%d" % number).header.revision
    plain, old, puts, deletes, previous = everybody = streams(5)
    first = plain.watch(b"w")
    assert (first.created, first.watch_id, first.header.revision) == (True, 0, now)
    assert first.header.cluster_id
    assert old.watch(b"w", start_revision=now - 2).created
    assert old.revisions(now) == [now - 2, now - 1, now]
    assert puts.watch(b"w", filters=[rpc.WatchCreateRequest.NODELETE]).created
    assert deletes.watch(b"w", filters=[rpc.WatchCreateRequest.NOPUT]).created
    assert previous.watch(b"w", prev_kv=True).created
    future = plain.watch(b"w", start_revision=now + 2)
    assert (future.created, future.watch_id) == (True, 1)
    behind.client.put(b"w", b"new")
    behind.client.delete(b"w")
    written, deleted, last = (now + 1, PUT, b""), (now + 2, DELETE, b""), (now + 3, PUT, b"")
    assert_events(plain, {0: [written, deleted], 1: [deleted]})
    assert_events(old, {0: [written, deleted]})
    assert_events(deletes, {0: [deleted]})
    assert_events(previous, {0: [(now + 1, PUT, b"3"), (now + 2, DELETE, b"new")]})
    wait_for("one watch at the member", lambda: watchers_at(behind) == 1)
    plain.send({2: {1: 1}})  # cancels watch 1
    canceled = plain.next()
    assert (canceled.canceled, canceled.watch_id) == (True, 1)
    behind.client.put(b"w", b"last")
    assert_events(puts, {0: [written, last]})
    assert_events(plain, {0: [last]})
    assert plain.progress().watch_id == -1  # an event of the canceled watch would come first
    for stream in everybody:
        stream.close()
    wait_for("no watch at the member", lambda: watchers_at(behind) == 0)


def test_a_watch_of_compacted_revisions_or_of_an_empty_range_is_canceled_and_the_stream_goes_on(behind, streams):
    stream, = streams(1)
    behind.client.put(b"compacted")
    now = behind.client.put(b"compacted").header.revision
    stream.watch(b"compacted")
    behind.client.compact(now)
    assert stream.watch(b"compacted", start_revision=now - 1).created
    answer = stream.next()
    assert (answer.canceled, answer.compact_revision) == (True, now)
    assert stream.watch(b"x", range_end=b"a").canceled
    answer = stream.progress()
    assert (answer.watch_id, answer.header.revision, len(answer.events)) == (-1, now, 0)


def test_a_progress_request_has_one_answer_and_others_get_none(behind, streams):
    asking, other = streams(2)
    for number in range(10):
        asking.watch(b"p%d" % number, progress_notify=True)
    other.watch(b"p0", progress_notify=True)
    assert asking.progress().watch_id == -1
    behind.client.put(b"p0")
    assert asking.next().events
    assert other.next().events


def test_watches_from_the_future_neither_hold_up_progress_nor_start_early_or_late(behind, streams):
    now = behind.client.put(b"soon").header.revision
    asking, soon, later = streams(3)
    asking.watch(b"now")
    soon.watch(b"soon", start_revision=now + 1)
    later.watch(b"later", start_revision=now + 3)
    assert asking.progress().header.revision == now
    for key in b"soon", b"later", b"later":
        behind.client.put(key)
    assert soon.revisions(now + 1) == [now + 1]
    assert later.revisions(now + 3) == [now + 3]
    for revision in range(now + 4, now + 14):  # the start passes while the watch is being created
        soon.create(b"r%d" % revision, start_revision=revision)
        behind.client.put(b"r%d" % revision)
        assert soon.revisions(revision) == [revision]


def test_a_watcher_that_does_not_read_fills_no_memory_delays_nobody_and_misses_nothing(sandbox, member, watch_stream):
    proxy = sandbox.proxy([member.endpoint]).start()
    lazy, quick = watch_stream(proxy.connect(), lazy=True), watch_stream(proxy.connect())
    lazy.create(b"slow")
    assert next(lazy.call).created
    assert quick.watch(b"slow").created
    before, revisions = proxy.memory(), []
    for _ in range(500):  # 24 MiB; one at a time, because a backlog of the one who reads takes memory, too
        revisions.append(member.client.put(b"slow", os.urandom(50000)).header.revision)
        assert quick.revisions(revisions[-1]) == revisions[-1:]
    assert proxy.memory() - before < 12 << 20
    lazy.read()
    assert lazy.revisions(revisions[-1]) == revisions


def test_an_answer_of_more_than_2_mib_is_split_for_those_who_ask_for_it(sandbox, member, watch_stream):
    proxy = sandbox.proxy([member.endpoint]).start()
    for _ in range(2):
        revision = member.client.txn(success=[put_op(key, os.urandom(700000)) for key in (b"half0", b"half1")]).header.revision
    for fragment, sizes in (0, [2]), (1, [1, 1]):
        stream = watch_stream(proxy.client)
        stream.send({1: {1: b"half", 2: b"halg", 3: revision, 6: 1, 8: fragment}})  # with the previous values
        assert stream.next().created
        assert [len(stream.next().events) for _ in sizes] == sizes


@pytest.mark.parametrize("release", [OURS, pytest.param(ETCD35, marks=pytest.mark.soak)])
def test_watches_and_writes_go_on_while_each_member_is_killed(sandbox, watch_stream, release):
    cluster = sandbox.cluster([release] * 3).start()
    proxy = sandbox.proxy([member.endpoint for member in cluster]).start()
    streams = [watch_stream(proxy.client) for _ in range(3)]
    for stream, start in zip(streams, (0, 2, 2), strict=True):  # all members are at revision 1
        assert stream.watch(b"\0", range_end=b"\0", start_revision=start).created
    writer = Writer(types.SimpleNamespace(members=[proxy], sandbox=sandbox), pause=0.01)
    for member in cluster:
        writer.goes_on(10)
        member.kill()
        writer.goes_on(10)
        member.start()
    for _ in range(scale(1, in_soak=200)):
        writer.goes_on(50)
    writer.finish()
    assert writer.errors == [] or not release.ours
    for stream in streams:
        seen = stream.revisions(writer.newest[1])
        assert seen == list(range(2, seen[-1] + 1))
