"""A member whose past is gone takes no part: it says why, stays down, and its advice mends the cluster.

The simulator makes these mistakes at all moments (tests/sim/mistakes.h). Here they meet what it lacks: the questions to
real peers, the exit of the process, and the commands.
"""
import shutil

import pytest
from harness.certificates import Authority
from harness.programs import ETCD35, OURS
from harness.waiting import wait_for
from restoring import restore, save

FLAGS = ["--strict-reconfig-check=false"]  # or each change would wait five seconds
PUBLISHED = "has already been bootstrapped"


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
    assert member.ended() == 1
    last = member.log().splitlines()[-1]
    assert why in last
    assert "etcdctl member remove" in last
    assert "a mere copy" in last


def add_again(cluster, member, member_id):
    cluster.change(lambda client: client.member_remove(ID=member_id))
    cluster.add(member.peer_url)
    member.data.rename(f"{member.data}.{member_id:x}")
    member.initial_cluster = cluster.initial_cluster()
    member.flags.append("--initial-cluster-state=existing")


@pytest.mark.quick
def test_an_emptied_member_is_refused_however_it_starts_and_the_advice_mends_it(cluster):
    put(cluster, b"k")
    first, second, victim = cluster
    victim_id = victim.id()
    victim.kill()
    for state in "new", "existing":
        shutil.rmtree(victim.data)
        check_refused(victim.spawn(f"--initial-cluster-state={state}"), PUBLISHED)
    kill_all(cluster)
    check_refused(victim.spawn(), PUBLISHED)  # from its own note: nobody can be asked
    shutil.rmtree(victim.data)
    victim.spawn()
    wait_for("it runs without having asked anybody", (victim.data / "member/origin").exists)
    first.spawn()  # this one would need its vote
    check_refused(victim, PUBLISHED)
    second.start()
    add_again(cluster, victim, victim_id)
    victim.start()
    put(cluster, b"mended")


def test_an_emptied_founder_whose_flags_name_only_itself_is_refused(sandbox):
    cluster = sandbox.cluster(1, *FLAGS).start()  # as with kubeadm
    founder, founder_id = cluster[0], cluster[0].id()
    cluster.join()
    cluster.join()
    put(cluster, b"k")
    founder.kill()
    shutil.rmtree(founder.data)
    check_refused(founder.spawn(), "must take no part")
    add_again(cluster, founder, founder_id)
    founder.start()
    put(cluster, b"mended")


def test_an_older_copy_of_a_directory_is_refused_and_the_members_own_still_serves(sandbox):
    cluster = sandbox.cluster(3, "--election-timeout=3000").start()  # only this leader knows what the member had
    victim = cluster[2]
    victim_id, own = victim.id(), victim.data
    victim.stop()
    copy = shutil.copytree(own, sandbox.path("copy"))
    victim.start()
    cluster.move_leader(cluster[0])
    cluster[1].freeze()  # so that the leader needs the victim's acknowledgement
    cluster[0].client.put(b"k")
    cluster[1].thaw()
    victim.kill()
    victim.data = copy
    for _ in range(2):
        check_refused(victim.spawn(), "it has lost entries")
    victim.data = own
    assert victim.start().id() == victim_id
    put(cluster, b"again")


@pytest.mark.parametrize("others", [OURS, ETCD35])
def test_a_member_that_alone_was_restored_is_refused_and_can_be_forced_only_when_the_others_are_gone(sandbox, others):
    cluster = sandbox.cluster([others, others, OURS], *FLAGS).start()
    put(cluster, b"k")
    victim = cluster[2]
    file = save(victim)
    victim.kill()
    cluster.move_leader(cluster[0])
    cluster.move_leader(cluster[1])  # a new leader does not know what it had
    restore(victim, file)
    check_refused(victim.spawn(), PUBLISHED)
    assert "has a quorum without it" in victim.start_refused("--force-new-cluster")
    kill_all(cluster)
    assert victim.start("--force-new-cluster").client.get(b"k").count == 1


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
    cluster = sandbox.cluster(3, *FLAGS, "--snapshot-count=10", "--snapshot-catchup-entries=1").start()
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
        member.wait_for_log("began with other data")
        assert wait_for(f"{member} reads", lambda member=member: member.client.get(b"since")).count == 1
    kill_all(cluster)
