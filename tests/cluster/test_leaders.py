"""The leader of five is killed, frozen or cut off, while clients write, increment and read. The others elect a new one, and
the old one comes back. No acknowledged write is lost, no increment counts twice, and no read is stale."""
import random
import statistics
import time

import pytest
from harness.load import Counter, Load
from harness.options import first_seed, scale
from harness.sandbox import Sandbox

ELECTION = 1.0  # --election-timeout
# How it falls, and how it comes back.
FALLS = {
    "killed": (lambda _, leader: leader.kill(), lambda _, leader: leader.spawn()),
    "frozen": (lambda _, leader: leader.freeze(), lambda _, leader: leader.thaw()),
    "cut_off": (lambda cluster, leader: cluster.cut(leader), lambda cluster, _: cluster.heal()),
    "unheard": (lambda cluster, leader: cluster.cut(leader, ways=1), lambda cluster, _: cluster.heal()),
    "deaf": (lambda cluster, leader: cluster.cut(leader, ways=-1), lambda cluster, _: cluster.heal()),
}


@pytest.fixture(scope="module", params=[pytest.param(False, marks=pytest.mark.soak), True],
                ids=["fast_links", "slow_lossy_links"])
def cluster(request):
    with Sandbox() as sandbox:
        cluster = sandbox.cluster(5, network=sandbox.network(slow=request.param)).start()
        if request.param:
            cluster.network.delay(20, jitter=5, loss=1)
        yield cluster


@pytest.fixture
def load(cluster):
    cluster.change(lambda client: client.delete(Counter.KEY))
    load = Load(cluster, pause=scale(0.1, in_soak=0.002))
    yield load
    load.finish()


def replace_leader(cluster, load, how):
    """Returns the elections and the seconds that it took."""
    fall, rise = FALLS[how]
    load.goes_on(scale(2, in_soak=10))
    old = cluster.leader()
    term, begun = old.status().raftTerm, time.monotonic()
    fall(cluster, old)
    new = cluster.leader(among=cluster.others(old))
    seconds, elections = time.monotonic() - begun, new.status().raftTerm - term
    rise(cluster, old)
    old.wait_until_ready()
    load.check_errors()
    return elections, seconds


@pytest.mark.parametrize("how", FALLS)
def test_a_few_elections_replace_a_leader_that_is(cluster, load, how):
    elections, _ = replace_leader(cluster, load, how)
    assert 1 <= elections <= 5


@pytest.mark.soak
@pytest.mark.timed
def test_half_of_all_leaders_are_replaced_within_one_and_a_half_election_timeouts(cluster, load):
    falls = [*FALLS] * 20
    random.Random(first_seed()).shuffle(falls)
    assert statistics.median(replace_leader(cluster, load, how)[1] for how in falls) <= 1.5 * ELECTION
