"""Members join, move and leave, mostly while a client writes. In the end all of them have every acknowledged write."""
import concurrent.futures
import contextlib
import shutil
import time

import pytest
from harness.client import refusal
from harness.load import Writer
from harness.member import STAYS_AT_35
from harness.ports import free_port
from harness.programs import ETCD34, ETCD35, OURS, installed
from harness.waiting import wait_for

AT_ONCE = "--strict-reconfig-check=false"  # or a change waits until the connections are five seconds old
STEADY = "--election-timeout=3000"
PATIENT = ["--raft-read-timeout=1h", "--raft-write-timeout=1h"]
UNHEALTHY, NOT_FOUND = "etcdserver: unhealthy cluster", "etcdserver: member not found"
NOT_READY = "etcdserver: can only promote a learner member which is in sync with leader"
REMOVED = "the member has been permanently removed from the cluster"


@contextlib.contextmanager
def writing(cluster):
    writer = Writer(cluster, pause=0.05)
    writer.goes_on(5)
    yield writer
    writer.goes_on(5)
    writer.finish()
    cluster.catch_up()
    for member in cluster:
        writer.check(member)
    assert not writer.errors


def listed(member):
    return {other.name: list(other.peerURLs) for other in member.client.member_list_().members}


def wait_until_connections_count(member):
    """The member of a cluster that has a learner then refuses a second one for that reason."""
    url = f"http://127.0.0.1:{free_port()}"

    def look():
        text = refusal(member.client.member_add, url, learner=True).details()
        assert text in (UNHEALTHY, "etcdserver: too many learner members in cluster")
        return text != UNHEALTHY
    wait_for(f"{member} counts its connections", look, pause=0.2)


def test_one_member_becomes_three(sandbox):
    cluster = sandbox.cluster(1).start()
    with writing(cluster):
        cluster.join()
        assert listed(cluster.join()) == {member.name: [member.peer_url] for member in cluster}


@pytest.mark.quick
def test_a_learner_serves_only_serializable_reads_until_a_follower_promotes_it(sandbox):
    cluster = sandbox.cluster(3, AT_ONCE, STEADY).start()
    follower = cluster.followers()[0]
    with writing(cluster):
        learner = cluster.join(learner=True)
        wait_for("it knows that it is a learner", lambda: learner.client.get(b"k", serializable=True))
        for call in learner.client.put, learner.client.get:
            assert refusal(call, b"k").details() == "etcdserver: rpc not supported for learner"
        assert refusal(follower.client.member_promote, 1).details() == NOT_FOUND
        assert refusal(follower.client.member_promote, follower.id()).details() == "etcdserver: can only promote a learner member"
        assert len(cluster.change(lambda client: client.member_promote(learner.id()), follower).members) == 4
        learner.wait_until_ready().client.put(b"k")


def test_a_removed_leader_hands_over_and_ends_and_ends_again_at_its_next_start(sandbox):
    cluster = sandbox.cluster(3, AT_ONCE, STEADY).start()
    with writing(cluster):
        leader = cluster.leader()
        leader_id = leader.id()
        cluster.remove(leader)
        assert "leadership transfer starting" in leader.log()
        assert refusal(cluster.leader().client.member_remove, ID=leader_id).details() == NOT_FOUND
        leader.log_path.write_text("")
        assert leader.spawn().ended() == 0
        assert REMOVED in leader.log()


def test_the_leader_of_two_can_remove_itself(sandbox):
    cluster = sandbox.cluster(2, AT_ONCE, STEADY).start()
    leader, (last,) = cluster.leader(), cluster.followers()
    cluster.change(lambda client: client.member_remove(ID=leader.id()), on=leader)
    assert leader.ended() == 0
    wait_for("the last member writes alone", lambda: last.client.put(b"key"))


def test_the_others_find_a_member_at_its_new_peer_url(cluster):
    with writing(cluster):
        member = cluster.leader()
        member_id = member.id()
        member.stop()
        member.peer_port = free_port()
        cluster.change(lambda client: client.member_update(ID=member_id, peerURLs=[member.peer_url]))
        member.start().client.put(b"k")
        assert listed(member)[member.name] == [member.peer_url]


@pytest.mark.parametrize("updates_first", [False, True], ids=["one by one", "all updates first"])
@pytest.mark.parametrize("asked", [0, pytest.param(1, marks=pytest.mark.soak), 2])
def test_the_peer_urls_move_to_https(cluster, certificates, updates_first, asked):
    """Meanwhile, members without certificates cannot dial those that have moved."""
    def update(member):
        change = {"ID": member.id(), "peerURLs": [member.peer_url.replace("http:", "https:")]}
        cluster.change(lambda client: client.member_update(**change), on=cluster[asked])
        wait_for("all know it", lambda: all(listed(other)[member.name] == change["peerURLs"] for other in cluster))

    for member in cluster if updates_first else ():
        update(member)
    for member in cluster:
        if not updates_first:
            update(member)
        member.stop()
        member.security = certificates.security(clients=False, peers=True)
        member.spawn(*member.security.flags)
        if not updates_first:
            member.wait_until_ready()
    for member in cluster:
        member.wait_until_ready().client.put(b"k")


@pytest.fixture(scope="module")
def pair(module_sandbox):
    return module_sandbox.cluster(2).start()


@pytest.mark.parametrize("names, text", [
    ("m1 m2 stranger", "member count is unequal"),
    ("m1 stranger", "PeerURLs: no match found for existing member"),
    ("nobody stranger", "could not retrieve cluster information from the given URLs"),
], ids=["one_more", "instead_of_one", "with_nobody_to_ask"])
def test_a_member_that_was_not_added_does_not_start(sandbox, pair, names, text):
    stranger = sandbox.member(name="stranger")
    urls = {member.name: member.peer_url for member in (*pair, stranger, sandbox.member(name="nobody"))}
    stranger.initial_cluster = ",".join(f"{name}={urls[name]}" for name in names.split())
    assert stranger.spawn("--initial-cluster-state=existing").ended() == 1
    assert text in stranger.log()
    assert pair.running() == pair.members


def test_a_first_member_without_its_data_does_not_start_and_is_replaced(sandbox):
    cluster = sandbox.cluster(3, *PATIENT).start()
    with writing(cluster):
        lost, lost_id = cluster[0], cluster[0].id()
        lost.kill()
        shutil.rmtree(lost.data)
        assert lost.spawn().ended() == 1
        assert "has already been bootstrapped" in lost.log()
        cluster.remove(lost, member_id=lost_id)
        cluster.join()


def test_a_member_joins_behind_a_deaf_forwarder(sandbox):
    """The others tried to reach the member before it ran, and are left with connections on which nobody will answer. The member
    serves through connections of its own, and when it shows itself, the others replace their silent ones."""
    cluster = sandbox.cluster(3, AT_ONCE, *PATIENT).start_together()
    with writing(cluster):
        late, forwarder = cluster.new_member(), sandbox.relay(free_port())
        cluster.add(forwarder.url)
        wait_for("the others have tried", lambda: len(forwarder.silent) >= 4)
        late.initial_cluster = cluster.initial_cluster().replace(late.peer_url, forwarder.url)
        late.flags += ["--initial-cluster-state=existing", f"--initial-advertise-peer-urls={forwarder.url}"]
        late.start().stop()
        time.sleep(2)  # only connections that have been silent for a while are replaced
        forwarder.to = late.peer_port
        late.start().wait_for_log('"stream-writer-type"')
        cluster.remove(late)


@pytest.mark.parametrize("reader", [pytest.param(OURS, marks=pytest.mark.soak), ETCD35])
def test_one_member_is_forced_to_be_a_new_cluster_that_grows_and_turns_the_lost_ones_away(sandbox, reader):
    cluster = sandbox.cluster(3, AT_ONCE, "--snapshot-count=50", env=STAYS_AT_35).start()
    with writing(cluster) as writer:
        cluster[0].client.fill([(b"k", b"v")] * 200)
    cluster.join(learner=True)
    left, *lost = cluster
    before = left.client.hash_kv(cluster.change(lambda client: client.revision()))
    for member in cluster:
        member.kill()
    cluster.members = [left]
    left.start("--force-new-cluster")
    assert list(listed(left)) == [left.name]
    after = left.client.hash_kv(before.header.revision)
    assert (after.hash, after.header.revision) == (before.hash, before.header.revision)
    left.client.put(b"alone")
    left.stop()

    left.release = reader
    writer.check(left.start())
    assert list(listed(left)) == [left.name]
    left.stop()

    left.release = OURS
    left.start()
    cluster.join()
    cluster.join()
    cluster.catch_up()
    assert lost[0].spawn().ended() == 0
    assert REMOVED in lost[0].log()


def test_a_frozen_member_does_not_count_for_a_change_although_its_connections_stay_up(sandbox):
    cluster = sandbox.cluster(3, STEADY, *PATIENT).start()
    leader, (follower, frozen) = cluster.leader(), cluster.followers()
    learner = cluster.join(learner=True)
    ids = {member: member.id() for member in cluster}
    for member in leader, follower, frozen:
        wait_until_connections_count(member)
    frozen.freeze()
    learner.freeze()
    changes = [lambda client: client.member_remove(ID=ids[follower]),
               lambda client: client.member_add(frozen.endpoint),
               lambda client: client.member_update(ID=ids[follower], peerURLs=[follower.endpoint]),
               lambda client: client.member_promote(ids[learner])]
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        errors = [pool.submit(refusal, change, member.client) for member in (leader, follower) for change in changes]
    assert [error.result().details() for error in errors] == [UNHEALTHY, UNHEALTHY, UNHEALTHY, NOT_READY] * 2

    # These changes leave a quorum.
    leader.client.member_update(ID=ids[follower], peerURLs=[follower.peer_url, follower.endpoint])
    leader.client.member_update(ID=ids[follower], peerURLs=[follower.peer_url])
    leader.client.member_update(ID=ids[frozen], peerURLs=[frozen.endpoint])
    cluster.remove(frozen, on=follower, member_id=ids[frozen])
    frozen.kill()
    learner.thaw()
    cluster.change(lambda client: client.member_promote(ids[learner]), follower)


@contextlib.contextmanager
def hung_disk(member):
    strace = member.sandbox.spawn(installed("strace"), "-f", "-p", member.pid, "-e", "trace=fdatasync,fsync",
                                  "-e", "inject=fdatasync,fsync:delay_enter=600s")
    strace.wait_for_log("attached")
    try:
        yield
    finally:
        strace.kill()


def blamed(member):
    """The member that the last refusal names, and the first words of the reason."""
    record = wait_for("a refusal is logged", lambda: member.records("does not count toward quorum"))[-1]
    return int(record["remote-peer-id"], 16), record["reason"].split(";")[0]


@pytest.mark.parametrize("release", [OURS, ETCD35])
def test_a_learner_whose_log_is_stuck_is_not_promoted(sandbox, release):
    cluster = sandbox.cluster(1, env=STAYS_AT_35).start()
    leader, learner = cluster[0], cluster.join(learner=True, release=release)
    learner_id = learner.id()
    for _ in range(100):  # so that the learner has nine tenths of the log, which is all that etcd asks for
        leader.client.put(b"k")
    wait_for("the learner has caught up", lambda: learner.client.get(b"k", serializable=True).header.revision > 100)
    with hung_disk(learner):
        leader.client.put(b"k")
        assert refusal(leader.client.member_promote, learner_id).details() == NOT_READY
        assert blamed(leader)[0] == learner_id
    cluster.change(lambda client: client.member_promote(learner_id), leader)


def test_an_etcd_34_counts_for_a_change_although_it_cannot_show_its_progress(sandbox):
    cluster = sandbox.cluster([ETCD34]).start()
    ours = cluster.join()
    ours_id, relay = ours.id(), sandbox.relay(ours.peer_port)
    cluster.change(lambda client: client.member_update(ID=ours_id, peerURLs=[relay.url]), ours)


def test_a_voter_whose_log_is_stuck_does_not_count_for_a_change_and_can_be_removed(sandbox):
    cluster = sandbox.cluster(3, STEADY, *PATIENT).start()
    leader, (follower, stuck) = cluster.leader(), cluster.followers()
    ids = {member: member.id() for member in cluster}
    cluster.add(f"http://127.0.0.1:{free_port()}", learner=True)
    for member in leader, follower:
        wait_until_connections_count(member)
    with hung_disk(stuck):
        leader.client.put(b"k")
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            errors = [pool.submit(refusal, asked.client.member_remove, ID=ids[removed])
                      for asked in (leader, follower) for removed in (leader, follower)]
        assert [error.result().details() for error in errors] == [UNHEALTHY] * 4
        for member in leader, follower:
            wait_for(f"{member} names the reason",
                     lambda member=member: blamed(member) == (ids[stuck], "it responds, but has not caught up with the log"))

    # Behind a link that drops large packets, its connections are always new.
    stuck.kill()
    with hung_disk(stuck.start()):
        leader.client.put(b"k")
        leader.client.member_remove(ID=ids[stuck])
        leader.client.put(b"k")
    stuck.kill()
