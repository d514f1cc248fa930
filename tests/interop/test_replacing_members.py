"""Replaces the members of an etcd 3.5 cluster by ours and back, one by one, while clients write, increment and read.

For each member, one of the other kind joins, the old one leaves, and the leadership goes round. The first of a kind joins as
a learner and gets a snapshot from a leader of the other kind. After each change all members must have the same data.

In the soak every member joins in that way, a leader of each kind is killed in every mixture, and etcd's default
--strict-reconfig-check makes each change wait for five seconds.
"""
import pytest
from harness.load import Load
from harness.options import scale
from harness.programs import ETCD35, OURS
from harness.waiting import wait_for

THOROUGH = scale(False, in_soak=True)
KEPT = {ETCD35: 5000, OURS: scale(500, in_soak=5000)}  # entries that a leader keeps for slow members
FLAGS = ["--snapshot-count=100", f"--strict-reconfig-check={THOROUGH}"]


def assert_all_agree(cluster):
    """The load goes on, so any revision that all members have is good enough."""
    def hashes():
        revision = min(member.client.get(b"\0", serializable=True).header.revision for member in cluster)
        return [(answer.hash, answer.compact_revision) for answer in (member.client.hash_kv(revision) for member in cluster)]

    def lists():
        return {tuple(listed.SerializeToString() for listed in member.client.member_list_().members) for member in cluster}
    assert cluster.running() == cluster.members
    wait_for("all know the same members", lambda: len(lists()) == 1)
    assert len(set(wait_for("HashKV of all", hashes))) == 1


def join_with_snapshot(cluster, release, on):
    other_kind = [member for member in cluster if member.release is not release]
    if cluster.leader() not in other_kind:
        cluster.move_leader(other_kind[0])
    pairs = [(b"fill/%d" % (number % 500), b"v%d" % number) for number in range(KEPT[other_kind[0].release] + 700)]
    cluster.change(lambda client: client.fill(pairs) or True, other_kind[0], limit=120)
    new = cluster.join(release=release, learner=True, on=on)
    wait_for(f"{new} counts a snapshot", lambda: new.metric("etcd_network_snapshot_receive_success", default=0) > 0)
    cluster.change(lambda client: client.member_promote(new.id()), on)
    new.wait_until_ready()


def lead_by_turns(cluster):
    for leader in [*cluster, cluster[0]]:
        cluster.move_leader(leader)
        cluster.change(lambda client, name=leader.name: client.put(b"led by", name.encode()), leader)
        for member in cluster:
            assert cluster.change(lambda client: client.get(b"led by"), member).kvs[0].value == leader.name.encode()


def kill_as_leader(cluster, victim):
    cluster.move_leader(victim)
    victim.kill()
    cluster.leader()
    victim.start()
    cluster.leader()


def replace_all(cluster, release):
    for number, old in enumerate(list(cluster)):
        stays = cluster.others(old)[0]
        if number == 0 or THOROUGH:
            join_with_snapshot(cluster, release, stays)
        else:
            cluster.join(release=release, on=stays)
        assert_all_agree(cluster)
        if cluster.leader() is old:
            cluster.move_leader(stays)
        cluster.remove(old, on=stays)
        assert_all_agree(cluster)
        one_of_each_kind = {member.release: member for member in cluster}.values()
        if len(one_of_each_kind) == 2:
            lead_by_turns(cluster)
        for victim in one_of_each_kind if THOROUGH else ():
            kill_as_leader(cluster, victim)
            assert_all_agree(cluster)


@pytest.mark.parametrize("size", [3, pytest.param(5, marks=pytest.mark.soak)])
def test_members_of_etcd_are_replaced_by_ours_and_back_without_losing_a_write(sandbox, size):
    cluster = sandbox.cluster([ETCD35] * size, *FLAGS, env={"ETCD_SNAPSHOT_CATCHUP_ENTRIES": str(KEPT[OURS])}).start()
    load = Load(cluster, pause=scale(0.05, in_soak=0.01))
    for release in OURS, ETCD35:
        replace_all(cluster, release)
        load.goes_on(25)
    load.finish()
    assert not cluster[0].client.alarm(action=0).alarms
    for member in sandbox.processes:
        for complaint in "found data inconsistency", "panic", "Removing zombie member":
            assert complaint not in member.log(), member
