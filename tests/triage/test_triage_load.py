"""Clients that do harm, and those that only keep a cluster busy."""
import json
import os
import threading
import time
import timeit

import pytest
from diagnosis import MIB, faults, first_is, goes, look, rules
from harness.client import put_op, rpc
from harness.load import Worker
from harness.programs import OURS
from harness.waiting import wait_for

pytestmark = pytest.mark.soak


class Nuisance(Worker):
    def __init__(self, cluster, act):
        self.act = act
        super().__init__(cluster, loyal=True)


@pytest.fixture
def single(sandbox, release):
    """The usual quota would be full within minutes, and that finding would come first."""
    return sandbox.cluster([release], f"--quota-backend-bytes={256 << 30}").start()


def fires_only_during(rule, cluster, act, says, clients):
    assert rule not in rules(look(cluster))
    nuisances = [Nuisance(cluster, act) for _ in range(clients)]
    wait_for("the clients are at work", lambda: all(nuisance.done > 3 for nuisance in nuisances))
    first_is(rule, cluster, health="DEGRADED", says=says, interval="1s")
    for nuisance in nuisances:
        nuisance.finish()
    goes(rule, cluster)


@pytest.mark.timed
def test_hot_key(single):
    puts = (b"/config/state", os.urandom(100_000)), (b"/other", b"x")
    fires_only_during("hot-key", single, lambda client: client.fill(puts), "/config/state", 4)


@pytest.mark.timed
def test_reads_everything(single):
    single[0].client.fill((b"fill/%d" % number, os.urandom(MIB // 2)) for number in range(32))
    fires_only_during("reads-everything", single, lambda client: client.everything(), "range requests/s", 2)


def diagnosed(member):
    report = json.loads(member.ctl("diagnose", "-w", "json", status=None).stdout)
    print(report["findings"])
    return report


def is_named_in_its_pause(rule, cluster, release, act, pause):
    """Many small reads of another client must not hide the few heavy calls."""
    Nuisance(cluster, lambda client: (client.get(b"small"), time.sleep(0.01)))
    done = threading.Semaphore(0)
    Nuisance(cluster, lambda _: (act(cluster[0].client), done.release(), time.sleep(pause)))  # a worker's own client gives up early
    assert all(done.acquire(timeout=60) for _ in range(2))
    [found] = [one for one in diagnosed(cluster[0])["findings"] if one["id"] == rule]
    assert ("the client is" in found["text"]) == (release is OURS)
    return found


@pytest.mark.timed
def test_a_few_enormous_lists(single, release):
    single[0].client.fill((b"fill/%d" % number, os.urandom(MIB)) for number in range(60))
    assert is_named_in_its_pause("reads-everything", single, release, lambda client: client.everything(), 5)["severity"] == "warning"


@pytest.mark.timed
def test_a_few_slow_calls(single, release):
    compare = rpc.Compare(key=b"0", range_end=b"9", target=rpc.Compare.VERSION, result=rpc.Compare.GREATER, version=0)
    keys = 0

    def request(client):
        client.txn(compare=[compare] * 120)
    while timeit.timeit(lambda: request(single[0].client), number=1) < 0.5:
        for first in range(keys, keys := 2 * keys + 2000, 100):
            single[0].client.txn(success=[put_op(b"%08d" % number) for number in range(first, first + 100)])
    is_named_in_its_pause("slow-requests", single, release, request, 1)


@pytest.mark.timed
def test_many_cheap_calls_are_no_warning(single):
    def calls(client):
        for call in [client.later("range", key=b"small") for _ in range(10)]:
            call.result()
        client.revoke_(ID=client.grant_(TTL=60).ID)
    nuisance = Nuisance(single, calls)
    wait_for("its rates have settled", lambda: nuisance.done > 200)
    assert diagnosed(single[0])["health"] == "HEALTHY"


@pytest.mark.timed
def test_lease_storm(single):
    def grant(client):
        for call in [client.later("grant_", TTL=60) for _ in range(100)]:
            call.result()
    fires_only_during("lease-storm", single, grant, "leases", 2)


def test_slow_watchers(member, sandbox):
    over = threading.Event()
    sandbox.defer(over.set)

    def requests():
        yield from [rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=b"watched"))] * 1000
        over.wait()
    unread = member.connect().watch(requests())
    wait_for("the watchers exist", lambda: member.metric("etcd_debugging_mvcc_watcher_total") == 1000)
    for _ in range(40):
        member.client.put(b"watched", os.urandom(50_000))
    first_is("slow-watchers", [member], health="DEGRADED", says="behind", interval="1s")
    unread.cancel()
    goes("slow-watchers", [member])


@pytest.mark.timed
def test_member_far_behind(sandbox, release):
    """The link takes seconds, and there are more writes in that time than the rule allows. The lag may be evidence in the
    finding about that link. One of ours tells that it receives a snapshot."""
    cluster = sandbox.cluster([release] * 3, network=sandbox.network(slow=True)).start()
    cluster.move_leader(cluster[0])  # the clients write there
    victim = cluster[2]
    victim.place.delay(2500)

    def put(client):
        for call in [client.later("put_", key=b"many", value=b"x") for _ in range(1000)]:
            call.result()

    def is_reported():
        return any(f"{victim} has applied" in str(one) or (one["id"] in ("behind", "member-joining") and victim.name in one["text"])
                   for one in faults(look(cluster)))
    nuisances = [Nuisance(cluster, put) for _ in range(3)]
    wait_for("it falls behind", is_reported)
    for nuisance in nuisances:
        nuisance.finish()
    victim.place.delay(0)
    wait_for("it has caught up", lambda: not is_reported())


@pytest.mark.timed
def test_expensive_requests(sandbox):
    cluster = sandbox.cluster(1, "--warning-apply-duration=20ms").start()
    for first in range(0, 100_000, 100):
        cluster[0].client.txn(success=[put_op(b"%08d" % number, os.urandom(8)) for number in range(first, first + 100)])
    compare = rpc.Compare(key=b"0", range_end=b"9", target=rpc.Compare.VERSION, result=rpc.Compare.GREATER, version=0)

    def request(client):
        client.txn(compare=[compare] * 120, success=[put_op(b"x")])
    # Load is reported only while it makes calls slow, so a faster machine needs more clients.
    seconds_each, seconds_queued = min(timeit.repeat(lambda: request(cluster[0].client), number=1)), 0.6
    fires_only_during("slow-requests", cluster, request, "m1", max(5, round(seconds_queued / seconds_each)))
