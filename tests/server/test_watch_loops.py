"""A client that answers each failed watch with the same watch."""
import queue
import time

import pytest
from harness.client import rpc
from harness.programs import ETCD35, OURS
from harness.waiting import LIMIT, wait_for

pytestmark = pytest.mark.hostile

COMPACTED = rpc.WatchCreateRequest(key=b"k", start_revision=1)
REFUSED = rpc.WatchCreateRequest(key=b"z", range_end=b"a")


def compact(member):
    member.client.compact(member.client.put(b"k").header.revision)


class Stream:
    def __init__(self, member):
        self.requests = queue.Queue()
        self.answers = member.client.watch(iter(self.requests.get, None), LIMIT)
        member.sandbox.defer(self.close)

    def close(self):
        self.requests.put(None)
        self.answers.cancel()

    def send(self, **request):
        self.requests.put(rpc.WatchRequest(**request))

    def next_canceled(self):
        return next(answer for answer in self.answers if answer.canceled)


@pytest.mark.parametrize("reopens", [False, True], ids=["one stream", "new streams"])
def test_a_loop_of_compacted_watches_gets_a_hundred_answers_a_second(member, reopens):
    compact(member)
    stream, began = Stream(member), time.monotonic()
    for _ in range(160):
        stream.send(create_request=COMPACTED)
        stream.next_canceled()
        if reopens:
            stream.close()
            stream = Stream(member)
    assert time.monotonic() - began >= 1.5


@pytest.mark.timed
@pytest.mark.parametrize("create", [COMPACTED, REFUSED], ids=["compacted", "refused"])
def test_failing_watches_do_not_hold_up_the_others_of_their_stream(member, create):
    """etcd's Go client resumes its watches one after the other. At a hundred a second, the stream's deadline would pass."""
    compact(member)
    stream = Stream(member)
    for request in [create] * (LIMIT * 110) + [rpc.WatchCreateRequest(key=b"valid")]:
        stream.send(create_request=request)
        next(answer for answer in stream.answers if answer.created)
    member.client.put(b"valid")
    assert any(answer.events for answer in stream.answers)


@pytest.mark.parametrize("release", [OURS, ETCD35], ids=str)
def test_the_gauges_count_compacted_watchers_until_they_are_canceled(sandbox, release):
    member = sandbox.member(release=release).start()
    compact(member)

    def gauges():
        names = "watch_stream", "watcher", "slow_watcher", "pending_events"
        return [member.metric(f"etcd_debugging_mvcc_{name}_total") for name in names]

    stream = Stream(member)
    for create in [REFUSED] + [COMPACTED] * 150:
        stream.send(create_request=create)
    for _ in range(151):
        stream.next_canceled()
    wait_for("all count but the refused one", lambda: gauges() == [1, 150, 0, 0])

    stream.send(cancel_request=rpc.WatchCancelRequest(watch_id=3))
    assert stream.next_canceled().watch_id == 3
    wait_for("the canceled one is gone", lambda: gauges() == [1, 149, 0, 0])
    stream.close()
    wait_for("all are gone", lambda: gauges() == [0, 0, 0, 0])
