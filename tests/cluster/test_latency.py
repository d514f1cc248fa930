"""Three members on a slow network, with clients that write, increment and read. No acknowledged write is lost."""
import concurrent.futures
import random
import time

import pytest
from harness.load import Load
from harness.options import first_seed, scale
from harness.waiting import wait_for

NEAR, FAR = 50, 300  # ms
TOO_FAR = 2500       # ms; --election-timeout is 1000, and a follower waits for up to twice that
ROUNDS = range(scale(1, in_soak=20))


@pytest.fixture
def cluster(sandbox):
    return sandbox.cluster(network=sandbox.network(slow=True)).start()


@pytest.fixture(autouse=True)
def load(request, cluster):
    """Busy clients would slow down a test in the same process that measures."""
    load = Load(cluster, pause=0.2 if request.node.get_closest_marker("timed") else scale(0.2, in_soak=0.002))
    load.goes_on(1)
    yield load
    cluster.heal()
    for member in cluster:
        member.place.delay(0)
    load.goes_on(2)
    load.finish()


def terms(cluster):
    return {member.status().raftTerm for member in cluster}


def test_a_far_follower_answers_late_but_correctly_and_causes_no_election(cluster):
    leader, far, before = cluster.leader(), cluster.followers()[0], terms(cluster)
    far.place.delay(FAR)
    for _ in ROUNDS:
        revision = leader.client.put(b"far").header.revision
        begun = time.monotonic()
        assert far.client.get(b"far").kvs[0].mod_revision == revision
        read = time.monotonic()
        assert far.client.put(b"far").header.revision == leader.client.get(b"far").kvs[0].mod_revision
        assert min(read - begun, time.monotonic() - read) >= 2 * FAR / 1000
    assert terms(cluster) == before


@pytest.mark.timed
def test_the_leader_commits_many_rounds_within_one_round_trip_of_a_far_follower(cluster):
    leader, far = cluster.leader(), cluster.followers()[0]
    far.place.delay(FAR)

    def overtakes():
        read = far.client.later("range", key=b"k")
        for _ in range(10):
            leader.client.put(b"k")
        return not read.done() and read.result()
    wait_for("ten writes, one after the other, end before one read through the far follower", overtakes)


def test_a_leader_that_is_too_far_away_is_replaced_and_does_not_depose_its_successor(cluster):
    for _ in ROUNDS:
        old = cluster.leader()
        old.place.delay(TOO_FAR)
        new = cluster.leader(among=cluster.others(old))
        revision = new.client.put(b"led").header.revision
        wait_for(f"{old} knows", lambda new=new: cluster.agreed_leader() is new, pause=0.2)
        before = terms(cluster)
        old.place.delay(0)
        assert old.wait_until_ready().client.get(b"led").kvs[0].mod_revision == revision
        assert cluster.leader() is new
        assert terms(cluster) == before


def test_clients_go_on_after_the_links_have_changed_at_random(cluster, load):
    network, generator = cluster.network, random.Random(first_seed())
    for _ in range(scale(8, in_soak=800)):
        one, other = generator.sample(network.places, 2)
        delay = generator.choice([0, 5, 50, 200, 600, 1500])
        jitter, loss = generator.choice([0, delay / 2, delay]), generator.choice([0, 1, 5, 20])
        what = generator.random()
        if what < 0.6:
            one.delay(delay, jitter, loss, ways=generator.choice([2, 1, -1]))
        elif what < 0.8:
            network.delay(min(delay, 100), 0, loss)
        elif what < 0.9:
            one.lose(other)
        else:
            network.heal()
        time.sleep(1.5 * generator.random())
        load.check_errors()


@pytest.mark.soak
@pytest.mark.timed
def test_a_far_follower_does_not_limit_the_rate_of_writes(cluster):
    leader, at_once = cluster.leader(), 100  # as many as fill() has under way
    cluster.followers()[0].place.delay(FAR)

    def rate():
        begun = time.monotonic()
        leader.client.fill([(b"rate", b"v" * 100)] * 3 * at_once)
        return 3 * at_once / (time.monotonic() - begun)
    if_it_waited = at_once / (2 * FAR / 1000)
    assert max(rate() for _ in range(4)) >= 2 * if_it_waited


@pytest.mark.soak
@pytest.mark.timed
def test_renewals_of_many_streams_through_a_follower_do_not_wait_for_each_other(cluster):
    client, ttl, renewals = cluster.followers()[0].client, 20, 3
    leases = [client.grant(ttl).ID for _ in range(100)]
    cluster.network.delay(NEAR)
    begun = time.monotonic()
    with concurrent.futures.ThreadPoolExecutor(len(leases)) as pool:
        assert {answer.TTL for answer in pool.map(client.keep_alive, leases * renewals)} == {ttl}
    one_after_the_other = len(leases) * renewals * 4 * NEAR / 1000  # to the leader, from there to another member, and back
    assert time.monotonic() - begun < one_after_the_other / 10
