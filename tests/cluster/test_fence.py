"""A member whose past is gone heals if it is merely behind. Otherwise it stops, and its advice works.

The simulator makes these mistakes at all moments (tests/sim/mistakes.h). Here they meet what it lacks: real peers, the
questions to them, the exit of the process, and the commands.
"""
import re
import shutil

import pytest
from harness.certificates import Authority
from harness.programs import ETCD35, LAST_RELEASE, OURS, run
from harness.waiting import wait_for
from restoring import restore, save

FLAGS = ["--strict-reconfig-check=false"]  # or each change would wait five seconds
PUBLISHED = "has already been bootstrapped"
LOST, HEALED, STUCK = "this member has lost its log, or the end", "votes again", "cannot catch up"


@pytest.fixture
def cluster(sandbox):
    return sandbox.cluster(3, *FLAGS).start()


def put(cluster, key):
    cluster.change(lambda client: client.put(key))
    cluster.catch_up()


def kill_all(cluster):
    for member in cluster:
        member.kill()


def check_refused(member, why):
    """Returns the flag with which the message says to start it on a new directory."""
    assert member.ended() == 1
    last = member.log().splitlines()[-1]
    assert why in last
    return re.search(r"and start it with (--\S+)", last)[1]


def start_anew(cluster, member, flag):
    shutil.rmtree(member.data)
    member.initial_cluster = cluster.initial_cluster()
    return member.start(flag)


def copy_of(member):
    """As a snapshot of its volume takes it."""
    member.freeze()
    copy = member.sandbox.path(f"{member}.copy")
    run("cp", "-a", "--sparse=always", member.data, copy)
    member.thaw()
    return copy


def put_at_all(cluster, leader, key):
    """The second round shows that the leader has the acknowledgements of the first."""
    for _ in range(2):
        leader.client.put(key)
        cluster.catch_up()


def check_healed(cluster, *members):
    for member in members:
        member.wait_for_log(HEALED)
        wait_for("the fence is gone", lambda member=member: not (member.data / "member/fenced").exists())
    for member in cluster.running():
        member.wait_until_ready()
    put(cluster, b"healed")
    assert all(member.client.get(b"newest").count == 1 for member in cluster.running())


@pytest.mark.parametrize("behind", [1, 2])
@pytest.mark.parametrize("release", [OURS, ETCD35, LAST_RELEASE])
def test_followers_that_come_back_from_older_copies_heal(sandbox, release, behind):
    cluster = sandbox.cluster([release, OURS, OURS], "--election-timeout=2000").start()
    leader, victims = cluster[0], cluster[1:1 + behind]
    copies = [copy_of(victim) for victim in victims]
    cluster.move_leader(leader)
    put_at_all(cluster, leader, b"newest")
    for member in cluster:
        member.freeze()  # the leader keeps its place, however long the others take to start
    for victim, copy in zip(victims, copies, strict=True):
        victim.kill()
        victim.data = copy
    first, *others = victims
    first.spawn()
    wait_for("it runs", lambda: first.listens(first.peer_port))
    for member in cluster.others(*victims):
        member.thaw()
    first.wait_for_log(LOST)
    for victim in others:  # only now, because two that do not know yet could elect each other
        victim.spawn()
    check_healed(cluster, first)


@pytest.mark.quick
def test_an_emptied_founder_is_refused_as_by_etcd_and_heals_as_advised(cluster):
    put(cluster, b"newest")
    victim = cluster[2]
    victim_id = victim.id()
    victim.kill()
    shutil.rmtree(victim.data)
    start_anew(cluster, victim, check_refused(victim.spawn(), PUBLISHED))
    check_healed(cluster, victim)
    assert victim.id() == victim_id


def test_the_advice_works_without_a_quorum_and_with_unequal_timeouts(sandbox):
    cluster = sandbox.cluster(2, "--heartbeat-interval=20")
    cluster[0].flags.append("--election-timeout=2000")
    cluster[1].flags.append("--election-timeout=200")
    cluster.start()
    put(cluster, b"newest")
    victim = cluster[1]
    victim.kill()
    shutil.rmtree(victim.data)
    start_anew(cluster, victim, check_refused(victim.spawn(), PUBLISHED))
    check_healed(cluster, victim)


def test_two_emptied_members_heal_although_a_restart_has_taken_the_addresses(cluster):
    put(cluster, b"newest")
    _, *victims = cluster
    for victim in victims:
        victim.kill()
    for victim in victims:
        shutil.rmtree(victim.data)
        victim.spawn("--initial-cluster-state=existing").wait_for_log(LOST)
        victim.kill()
        said = run(OURS.etcdutl, "doctor", victim.data).stdout
        assert "The member can start." in said and "member replace" not in said
    check_healed(cluster, *[victim.spawn() for victim in victims])


def elect_beyond(cluster, term):
    while cluster.leader().status().raftTerm <= term:
        cluster.move_leader(cluster.followers()[0])


def bootstrap_again(cluster):
    """Writes to the cluster, moves its directories to *.earlier, and starts a new one. Returns the earlier one's term."""
    for _ in range(30):
        put(cluster, b"earlier")
    term = cluster.leader().status().raftTerm
    kill_all(cluster)
    for member in cluster:
        member.data.rename(f"{member.data}.earlier")
    cluster.start()
    return term


@pytest.mark.parametrize("role", ["follower", "leader"])
def test_the_directory_of_an_earlier_cluster_with_the_same_flags_is_refused(sandbox, role):
    """etcd does not tell its founding, so only the entries give the directory away."""
    cluster = sandbox.cluster([ETCD35] * 3, *FLAGS).start()
    elect_beyond(cluster, bootstrap_again(cluster))  # or that directory could win an election, as in the next test
    for _ in range(40):
        put(cluster, b"newest")
    victim = cluster.leader() if role == "leader" else cluster.followers()[0]
    victim.kill()
    victim.release, victim.data = OURS, victim.data.with_suffix(".earlier")
    flag = check_refused(victim.spawn(), "it has committed different entries")
    said = run(OURS.etcdutl, "doctor", victim.data, status=2).stdout
    assert "loses nothing" not in said
    assert "earlier" in run(OURS.etcdctl, *re.search(r"etcdctl (export .*)", said)[1].split()).stdout
    check_healed(cluster, start_anew(cluster, victim, flag))


def test_if_an_earlier_clusters_directory_wins_the_election_the_others_stop_and_can_be_rescued(sandbox):
    cluster = sandbox.cluster([ETCD35] * 3, *FLAGS).start()
    elect_beyond(cluster, 10)
    bootstrap_again(cluster)
    for _ in range(20):  # a member that is killed may forget that its last entry was committed
        put(cluster, b"newest")
    kill_all(cluster)
    earlier, follower, _ = cluster
    earlier.data = earlier.data.with_suffix(".earlier")
    earlier.spawn()
    follower.release = OURS
    check_refused(follower.spawn(), "it has committed different entries")
    earlier.kill()
    said = run(OURS.etcdutl, "doctor", follower.data, status=2).stdout
    *rescue, rescued = re.search(r"etcdutl (rescue .*)", said)[1].split()
    run(OURS.etcdutl, *rescue, rescued)
    follower.data = sandbox.path(rescued)
    follower.start()
    assert [follower.client.get(key).count for key in (b"earlier", b"newest")] == [0, 1]


@pytest.mark.parametrize("absent", ["returns", "is gone"])
def test_it_waits_for_a_member_that_may_have_newer_writes_and_says_so(sandbox, absent):
    cluster = sandbox.cluster(3, "--heartbeat-interval=30", "--election-timeout=300").start()
    third, stale, victim = cluster
    third_id = third.id()
    put(cluster, b"older")
    stale.stop()
    cluster.change(lambda client: client.put(b"newest"), on=third)
    kill_all(cluster)
    shutil.rmtree(victim.data)
    victim.spawn()
    wait_for("it runs without having asked anybody", (victim.data / "member/origin").exists)
    stale.spawn()  # this one would need its vote
    victim.wait_for_log(LOST)
    wait_for("its fence", (victim.data / "member/fenced").exists)
    victim.kill()
    victim.spawn().wait_for_log(STUCK)
    warning = victim.records(STUCK)[-1]
    assert f"{third_id:x}" in warning["not-heard-from"]
    if absent == "returns":
        third.spawn()
        check_healed(cluster, victim)
        return
    kill_all(cluster)
    doctor, flag = re.search(r'"etcdutl (\w+)".* with (--\S+)', warning["advice"]).groups()
    said = " ".join(run(OURS.etcdutl, doctor, stale.data, victim.data, status=None).stdout.split())
    assert f"start the member of {stale.data} once with {flag}" in said
    assert stale.start(flag).client.get(b"older").count == 1


def test_a_copy_that_runs_elsewhere_neither_disturbs_the_member_nor_speaks_for_it(sandbox, cluster):
    original, twin = cluster[2], sandbox.member("--heartbeat-interval=20", "--election-timeout=200", name="twin")
    twin.data = copy_of(original)
    cluster.move_leader(cluster[0])
    put_at_all(cluster, cluster[0], b"newest")
    twin.spawn().wait_for_log(STUCK)
    put(cluster, b"later")
    assert not twin.records(HEALED)
    assert not original.records(LOST)
    original.kill()
    cluster[1].kill()
    shutil.rmtree(cluster[1].data)
    cluster[1].spawn("--initial-cluster-state=existing", "--heartbeat-interval=50", "--election-timeout=500").wait_for_log(STUCK)
    assert not cluster[1].records(HEALED)
    for member in twin, *cluster.running():
        member.kill()


@pytest.mark.parametrize(("reason", "heals"), [
    ("it has lost entries that it had acknowledged to the leader 1: the data directory was emptied", True),
    ("it has committed other entries than the leader 1: one of the two has data that were emptied", False)])
def test_the_fence_of_an_earlier_release_is_lifted_or_has_a_way_out(cluster, reason, heals):
    put(cluster, b"newest")
    victim = cluster[2]
    header = victim.status().header
    victim.stop()
    (victim.data / "member/fenced").write_text(f"fenced 1\nmember {header.member_id:x}\ncluster {header.cluster_id:x}\n{reason}\n")
    victim.spawn()
    if not heals:
        start_anew(cluster, victim, check_refused(victim, reason))
    check_healed(cluster, victim)


def test_an_emptied_founder_whose_flags_name_only_itself_is_refused(sandbox):
    cluster = sandbox.cluster(1, *FLAGS).start()  # as with kubeadm
    founder = cluster[0]
    cluster.join()
    cluster.join()
    put(cluster, b"newest")
    founder.kill()
    shutil.rmtree(founder.data)
    for member in cluster.others(founder):
        member.freeze()  # if it heard of them before it has elected itself, it would heal
    founder.start()
    for member in cluster.others(founder):
        member.thaw()
    start_anew(cluster, founder, check_refused(founder, "must take no part"))
    check_healed(cluster, founder)


@pytest.mark.parametrize("others", [OURS, ETCD35])
@pytest.mark.parametrize("way_out", ["joins again", "is forced"])
def test_a_member_that_alone_was_restored_is_refused(sandbox, others, way_out):
    cluster = sandbox.cluster([others, others, OURS], *FLAGS).start()
    put(cluster, b"newest")
    victim = cluster[2]
    file = save(victim)
    victim.kill()
    cluster.move_leader(cluster[0])
    cluster.move_leader(cluster[1])  # a new leader does not know what it had
    restore(victim, file)
    flag = check_refused(victim.spawn(), "must take no part")
    if way_out == "joins again":
        check_healed(cluster, start_anew(cluster, victim, flag))
        return
    assert "has a quorum without it" in victim.start_refused("--force-new-cluster")
    kill_all(cluster)
    assert victim.start("--force-new-cluster").client.get(b"newest").count == 1


@pytest.mark.parametrize("others", [OURS, ETCD35])
def test_members_can_be_restored_one_after_the_other(sandbox, others):
    """The first is refused while the old cluster runs. It has lost nothing, and starts once that is gone."""
    cluster = sandbox.cluster([OURS, others, others], *FLAGS).start()
    put(cluster, b"saved")
    first, second, _ = cluster
    file = save(first)
    first.kill()
    check_refused(restore(first, file).spawn(), "must take no part")
    kill_all(cluster)
    restore(second, file).spawn()
    assert first.start().client.get(b"saved").count == 1


def add_again(cluster, member, member_id):
    cluster.change(lambda client: client.member_remove(ID=member_id))
    cluster.add(member.peer_url)
    member.data.rename(f"{member.data}.{member_id:x}")
    member.initial_cluster = cluster.initial_cluster()
    member.flags.append("--initial-cluster-state=existing")


def test_a_new_member_that_cannot_ask_the_others_takes_part_as_in_etcd(sandbox, certificates):
    """The others refuse its connections, but it accepts theirs."""
    stranger = Authority(sandbox.path("other-ca"), "other").issue("stranger", names="IP:127.0.0.1")
    cluster = sandbox.cluster(security=certificates.security(clients=False, peers=True))
    cluster[0].spawn()
    cluster[1].spawn()
    cluster[2].start(f"--peer-client-cert-file={stranger.certificate}", f"--peer-client-key-file={stranger.key}")


def test_a_member_that_was_not_restored_with_the_others_is_refused_until_it_is(sandbox, member):
    member.client.put(b"k")
    file = save(member)
    cluster = sandbox.cluster(3, *FLAGS)
    for restored in cluster[:2]:
        restore(restored, file).spawn()
    cluster.leader()
    check_refused(cluster[2].spawn(), "not all restored from the same snapshot")
    restore(cluster[2], file).start()
    put(cluster, b"mended")


def test_a_member_that_joins_drops_the_origin_of_another_cluster(sandbox, member):
    """Only snap and wal were removed from the directory of a member of that cluster."""
    file = save(member)
    member.stop()
    cluster = sandbox.cluster(3, *FLAGS)
    for restored in cluster:
        restore(restored, file)
    newcomer = cluster.start()[2]
    newcomer_id = newcomer.id()
    newcomer.kill()
    add_again(cluster, newcomer, newcomer_id)
    shutil.copytree(member.data, newcomer.data, ignore=shutil.ignore_patterns("snap", "wal"))
    origin = newcomer.data / "member/origin"
    origin.write_text("origin 1\nrevision 1234\n")
    newcomer.start()
    assert origin.read_text() == (cluster.others(newcomer)[0].data / "member/origin").read_text()


def test_restored_members_ignore_one_that_was_down_meanwhile(sandbox):
    """Its term is higher, and only a snapshot has its entries."""
    cluster = sandbox.cluster(3, *FLAGS, "--snapshot-count=10", "--snapshot-catchup-entries=1").start_together()
    put(cluster, b"saved")
    *restored, old = cluster
    file = save(old)
    for member in cluster.members * 2:
        cluster.move_leader(member)
    for _ in range(150):
        wait_for("a write", lambda: old.client.put(b"unwanted"))
    kill_all(cluster)
    for member in restored:
        restore(member, file).spawn()
    cluster.change(lambda client: client.put(b"since"))
    kill_all(cluster)  # now they know of the restore from their directories alone
    for member in cluster:
        member.spawn()
    for member in restored:
        member.wait_for_log("data from another bootstrap or restore")
        assert wait_for(f"{member} reads", lambda member=member: member.client.get(b"since")).count == 1
    kill_all(cluster)


@pytest.mark.parametrize("role", ["founds", "joins"])
def test_a_new_member_that_is_upgraded_before_its_first_entry_has_lost_nothing(sandbox, role):
    """etcd publishes a member as soon as that hears a heartbeat."""
    cluster = sandbox.cluster([ETCD35] * (3 if role == "founds" else 2), *FLAGS, "--raft-read-timeout=60s")
    old = cluster[:2]
    relays = [sandbox.relay(member.peer_port, deaf=False) for member in old]

    def lead_through_relays(member):
        for other, relay in zip(old, relays, strict=True):
            member.initial_cluster = member.initial_cluster.replace(other.peer_url, relay.url)

    for member, relay in zip(old, relays, strict=True):
        lead_through_relays(member)
        member.spawn(f"--initial-advertise-peer-urls={relay.url}")
    for member in old:
        member.wait_until_ready()
    new = cluster[2] if role == "founds" else cluster.admit(ETCD35)
    lead_through_relays(new)

    def listed():
        return next(member for member in old[0].client.member_list_().members if new.peer_url in member.peerURLs)

    for relay in relays:
        relay.unanswered = b"/raft/stream/msgapp/%x" % listed().ID
        relay.late = b"/raft/stream/message/%x" % listed().ID  # if this stream came first, etcd would send entries on it
    new.spawn(f"--listen-peer-urls=http://127.0.0.1:{sandbox.port()}")  # no entry can be posted to it either
    wait_for("it is published", lambda: listed().clientURLs)
    new.wait_for_log("now serving peer/client/metrics")  # etcd may log this after it is published
    new.kill()

    new.release = OURS
    new.spawn(f"--listen-peer-urls=http://127.0.0.1:{sandbox.port()}").wait_for_log("now serving peer/client/metrics", times=2)
    new.kill()
    for relay in relays:
        relay.unanswered = relay.late = None
    run("cp", "-a", "--sparse=always", new.data, copy := sandbox.path("copy"))
    new.start().client.put(b"key")
    assert not new.records(LOST)

    cluster.move_leader(old[0])
    put_at_all(cluster, old[0], b"newest")
    new.kill()
    new.data = copy  # now it has lost something
    if role == "founds":
        check_refused(new.spawn(), PUBLISHED)
    else:
        check_healed(cluster, new.spawn())
    kill_all(cluster)
