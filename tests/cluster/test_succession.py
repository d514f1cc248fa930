"""When the leader's process ends, the clients of the other members notice nothing."""
import itertools
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness.programs import ETCD35, OURS
from harness.waiting import wait_for


def work(client, key, done, stop):
    """Any error ends it. A write that was applied twice, or not at all, shows in the key's version."""
    for number in itertools.count(1):
        client.put(key)
        assert client.get(key).kvs[0].version == number
        done[key] = number
        if stop.is_set():
            return


def make_patient(cluster):
    """Returns the leader. From now on, an election timeout at the others would take longer than a client waits."""
    leader = cluster.leader()
    for member in cluster.followers():
        member.stop()
        member.start("--heartbeat-interval=500", "--election-timeout=50000")
    assert cluster.leader() is leader
    return leader


@pytest.mark.parametrize("end", ["kill", "stop"])
@pytest.mark.parametrize("size", [3, 5])
def test_no_request_fails_and_nobody_waits_for_the_election_timeout(sandbox, size, end):
    cluster = sandbox.cluster(size).start()
    leader = make_patient(cluster)
    clients = {b"%s/%d" % (member.name.encode(), i): member.connect(timeout=30) for member in cluster.followers() for i in range(2)}
    done, stop = dict.fromkeys(clients, 0), threading.Event()
    with ThreadPoolExecutor(len(clients)) as pool:
        workers = [pool.submit(work, client, key, done, stop) for key, client in clients.items()]

        def all_go_on():
            before = dict(done)
            wait_for("all clients go on", lambda: any(worker.done() for worker in workers) or
                     all(done[key] > before[key] + 5 for key in done))
        try:
            all_go_on()
            getattr(leader, end)()
            all_go_on()
        finally:
            stop.set()
        for worker in workers:
            worker.result()


@pytest.mark.parametrize("size", [3, 5])
def test_a_member_with_a_longer_election_timeout_leaves_the_leadership_to_the_others(sandbox, size):
    cluster = sandbox.cluster(size).start()
    leader = cluster.leader()
    far, *near = sorted(cluster.followers(), key=lambda member: member.id())  # the lowest id is first in line
    for member in *near, far:
        member.stop()
        member.log_path.write_text("")
        member.start("--heartbeat-interval=500", f"--election-timeout={50000 if member is far else 20000}")
    far.wait_for_log('"stream-reader-type"', times=2 * (size - 1))
    cluster.move_leader(leader)
    cluster.catch_up()

    leader.kill()
    assert cluster.leader() in near
    assert far.records("forgetting leader")


def test_a_leader_keeps_its_place_when_only_the_relay_in_front_of_it_fails(sandbox):
    cluster = sandbox.cluster(3, "--election-timeout=5000")
    leader, *followers = cluster
    relay = sandbox.relay(leader.peer_port, deaf=False)
    leader.flags.append(f"--initial-advertise-peer-urls={relay.url}")
    for member in cluster:
        member.initial_cluster = member.initial_cluster.replace(leader.peer_url, relay.url)
    cluster.start().move_leader(leader)
    for member in followers:
        member.wait_for_log('"stream-reader-type"', times=4)
        member.wait_for_log('"stream-writer-type"', times=4)
    term = leader.status().raftTerm
    relay.lead_to(sandbox.port())
    for member in followers:
        member.wait_for_log("lost TCP streaming connection", times=2)
    relay.lead_to(leader.peer_port)
    for member in followers:
        member.wait_for_log('"stream-reader-type"', times=8)
        member.client.put(b"key")
        assert not member.records("forgetting leader")
    assert leader.status().raftTerm == term
    for member in cluster:
        member.kill()


def test_a_proxy_that_restarts_is_told_from_a_leader_that_dies_behind_it(sandbox):
    cluster = sandbox.cluster(3, "--election-timeout=5000")
    relays = cluster.behind_relays()
    leader = make_patient(cluster.start())
    followers = cluster.followers()
    for relay in relays:
        relay.lead_to(sandbox.port())
    time.sleep(0.5)  # the proxy's gap
    for member, relay in zip(cluster, relays, strict=True):
        relay.lead_to(member.peer_port)
    for member in followers:
        cluster.change(lambda client: client.put(b"key"), on=member)
        assert not member.records("forgetting leader")
    leader.kill()
    followers[0].connect(timeout=30).put(b"key")
    for member in cluster:
        member.kill()


@pytest.mark.parametrize(("release", "leader_flags", "follower_flags"), [
    (ETCD35, [], []), (OURS, ["--fast-election=false"], []), (OURS, [], ["--fast-election=false"])])
def test_without_the_offer_or_the_wish_followers_wait_for_the_election_timeout(sandbox, release, leader_flags, follower_flags):
    cluster = sandbox.cluster([release, OURS, OURS])
    leader, *followers = cluster
    leader.flags += leader_flags
    for member in followers:
        member.flags += follower_flags
    cluster.start().move_leader(leader)
    leader.kill()
    cluster.leader()
    assert not any(member.records("forgetting leader") for member in followers)


def test_a_stream_that_only_the_reader_believes_open_is_replaced_at_once(sandbox):
    """Otherwise this follower would not notice the leader's death until its read timeout."""
    cluster = sandbox.cluster(3, "--election-timeout=5000", "--raft-read-timeout=60s")
    relays = cluster.behind_relays()
    leader = cluster.start().leader()
    relay = relays[cluster.members.index(leader)]
    relay.abandon_clients()
    for member in cluster.followers():
        member.wait_for_log("the other member no longer writes to it")
    for member in cluster:
        member.kill()


def test_a_removed_leader_that_fails_to_hand_over_is_replaced(sandbox):
    """Of five, it chooses the one that has been connected for longest, which does not answer any more."""
    cluster = sandbox.cluster(5, "--strict-reconfig-check=false", "--election-timeout=5000").start()
    leader = make_patient(cluster)
    chosen, asked, *_ = cluster.followers()
    chosen.freeze()
    cluster.remove(leader, on=asked)
    asked.connect(timeout=30).put(b"key")
    for member in cluster:
        member.kill()


def test_a_client_that_requires_a_leader_waits_for_the_successor(sandbox):
    cluster = sandbox.cluster(3).start()
    leader = make_patient(cluster)
    asked, slow = cluster.followers()
    slow.freeze()
    leader.kill()
    wait_for("the leader is forgotten", lambda: asked.metric("etcd_server_has_leader") == 0)
    client = asked.connect(metadata=[("hasleader", "true")])
    assert client.get(b"key", serializable=True).count == 0
    put = client.later("put_", key=b"key")
    slow.thaw()
    put.result()
