"""Every member serves the same, in clusters of ours and beside etcd 3.5, whichever kind leads."""
import pytest
from harness.client import rpc
from harness.load import Writer
from harness.options import scale
from harness.programs import ETCD35, OURS
from harness.sandbox import Sandbox
from harness.waiting import wait_for

FLAGS = ["--election-timeout=1500", "--experimental-initial-corrupt-check", "--experimental-corrupt-check-time=1s",
         "--experimental-compact-hash-check-enabled", "--experimental-compact-hash-check-time=1s"]
TTL = 3


def mixtures():
    """The first member leads. Those in which it is the only one of its kind among three are enough for check."""
    yield pytest.param([OURS] * 3, marks=pytest.mark.quick)
    for leading, other in (OURS, ETCD35), (ETCD35, OURS):
        yield [leading, other, other]
        for size, count in (3, 2), (5, 1), (5, 2), (5, 3), (5, 4):
            yield pytest.param([leading] * count + [other] * (size - count), marks=pytest.mark.soak)


@pytest.fixture(scope="module", params=list(mixtures()))
def shared(request):
    with Sandbox(in_memory=True) as sandbox:
        yield sandbox.cluster(request.param, *FLAGS).start()


@pytest.fixture
def cluster(shared):
    shared.move_leader(shared[0])
    return shared


def check_reads(members):
    for member in members:
        revision = member.client.put(b"fresh").header.revision
        assert [other.client.get(b"fresh").kvs[0].mod_revision for other in members] == [revision] * len(members)


def test_a_write_through_one_member_is_read_on_all_at_once(cluster):
    check_reads(cluster.members)


def test_every_member_renews_and_describes_leases_and_knows_of_their_end(cluster):
    ids = {member: member.id() for member in cluster}
    leases = {member: cluster[0].client.grant(TTL).ID for member in cluster}
    neglected = cluster[0].client.grant(TTL).ID  # the youngest: when it has ended, the others have outlived their TTL
    for key, lease in [*leases.items(), ("neglected", neglected)]:
        cluster[1].client.put(f"leased/{key}".encode(), lease=lease)
    assert all(member.client.get(b"leased/neglected").kvs for member in cluster)
    assert cluster[1].client.keep_alive(neglected).TTL == TTL  # for the last time

    def renew_and_look():
        for member, lease in leases.items():
            assert member.client.keep_alive(lease).TTL == TTL
            answer = member.client.time_to_live(ID=lease, keys=True)
            assert 0 < answer.TTL <= TTL == answer.grantedTTL
            assert answer.keys == [f"leased/{member}".encode()]
            assert answer.header.member_id == ids[member]
        return not any(member.client.get(b"leased/neglected").kvs for member in cluster)

    wait_for("the lease that is no longer renewed ends", renew_and_look, pause=0.3)
    assert renew_and_look()
    for member, lease in leases.items():
        assert member.client.keep_alive(neglected).TTL == 0
        assert member.client.time_to_live(ID=neglected).TTL == -1
        member.client.revoke(lease)


def test_members_find_their_data_equal_through_a_compaction_and_kills(cluster):
    leader, writer, writes = cluster[0], Writer(cluster, pause=0.02), scale(15, in_soak=200)
    writer.goes_on(writes)
    leader.client.compact(leader.client.revision() - 5)
    leader.wait_for_log("successfully checked hash on whole cluster")
    leader.wait_for_log("finished peer corruption check")
    # A follower; the leader; and a leader without which the first member and the other kind need each other's votes.
    for leading, victim in (leader, cluster[-1]), (leader, leader), (cluster[-1], cluster[-1]):
        cluster.move_leader(leading)
        victim.kill()
        cluster.leader()
        check_reads(cluster.running())
        victim.start()
        writer.goes_on(writes)
    writer.finish()
    cluster.catch_up()
    assert not leader.client.alarm(action=rpc.AlarmRequest.GET).alarms
    for member in cluster:
        writer.check(member)
        assert "found data inconsistency" not in member.log()
