"""What members do by themselves: defragment, make backups, and disarm the alarm once there is room."""
import datetime
import fcntl
import itertools
import time

import pytest
from harness.client import grpc, rpc
from harness.options import scale
from harness.programs import ETCD35, OURS, run
from harness.waiting import wait_for
from stored_state import lease_on

ROUND = 2.5  # seconds: the leader asks the members every five election timeouts
LIMIT = 40 * ROUND
FAST = "--election-timeout=500", "--heartbeat-interval=50"
ALONE = "--election-timeout=200", "--heartbeat-interval=20"
DEFRAGMENT = "--auto-defrag-threshold=50", "--auto-defrag-min-bytes=2000000"
VALUE = b"x" * 64 * 1024
SMALL = 2 << 20


def litter(cluster):
    """Writes 6 MiB and compacts them away. The leader may change meanwhile."""
    for number in range(24):
        cluster.change(lambda client, number=number: client.put(b"litter/%d" % number, VALUE * 4))
    cluster.change(lambda client: client.delete(b"litter/", range_end=b"litter0"))
    cluster.change(lambda client: client.compact(client.put(b"before").header.revision))
    cluster.change(lambda client: client.put(b"after"))  # pages become free only at the next commit


def times(member, *messages):
    return [(datetime.datetime.fromisoformat(record["ts"]).timestamp(), record["msg"])
            for record in member.records("") if record.get("msg") in messages]


def are_small(members):
    """Pages that a backup was still reading become free only at a later commit."""
    members[0].client.put(b"after")
    return all(member.status().dbSize < SMALL for member in members)


def wait_until_small(members):
    wait_for("they have defragmented", lambda: are_small(members), LIMIT, pause=0.2)


def defragmentations(cluster):
    """Begin, end and member of each that has ended."""
    messages = "starting defragment", "finished defragment", "failed to defragment", "starting etcd server"
    return [(begun, ended, member.name) for member in cluster
            for (begun, one), (ended, other) in itertools.pairwise(times(member, *messages))
            if one == "starting defragment" != other]


def check_one_at_a_time(cluster, exempt=0):
    wait_for("the last has logged its end", lambda: len(defragmentations(cluster)) >= len(cluster.members) - exempt)
    at_work = defragmentations(cluster)
    for one, other in itertools.pairwise(sorted(at_work)):
        assert one[1] <= other[0] or one[2] == other[2]


def backup_folder(member):
    return member.data.with_suffix(".backup")


def with_backups(*members):
    """A member creates its folder if there is none."""
    for member in members:
        member.flags.append(f"--backup-dir={backup_folder(member)}")
    return members


def backups(member):
    return sorted(path.name for path in backup_folder(member).glob("*.db"))


def backup_member(cluster):
    """The one with the newest backup of all."""
    newest = {names[-1]: member for member in cluster if (names := backups(member))}
    return newest[max(newest)] if newest else None


def start_with_backups(sandbox, size, *flags):
    cluster = sandbox.cluster(size, *FAST, "--backup-interval=1s", *flags)
    with_backups(*cluster)
    return cluster.start()


def first_backup_member(cluster):
    return wait_for("a backup", lambda: backup_member(cluster), LIMIT)


def test_members_defragment_one_at_a_time_and_the_leader_last(sandbox):
    """They may defragment only once all have garbage: a leader that has it first rightly goes first."""
    cluster = sandbox.cluster(3, *FAST).start()
    litter(cluster)
    for member in cluster:
        member.wait_for_log("finished scheduled compaction")
    cluster.stop()
    for member in cluster:
        member.flags += DEFRAGMENT
    leader = cluster.start().leader()
    term = leader.status().raftTerm
    wait_until_small(cluster.members)
    last = max(cluster, key=lambda member: times(member, "starting defragment")[-1])
    assert last is leader or leader.status().raftTerm > term
    check_one_at_a_time(cluster)


def test_while_a_member_is_missing_another_makes_the_backups_and_none_defragments(sandbox):
    cluster = start_with_backups(sandbox, 3, "--backup-keep=3", *DEFRAGMENT)
    for _ in range(scale(1, in_soak=20)):
        victim = first_backup_member(cluster)
        victim.kill()
        down = time.time()
        cluster.leader()
        litter(cluster)
        littered = time.time()
        wait_for("another member makes backups for more than a round",
                 lambda littered=littered: any(at > littered + ROUND for one in cluster for at, _ in times(one, "made a backup")),
                 LIMIT, pause=0.2)
        assert backup_member(cluster) is not victim
        assert [at for member in cluster for at, _ in times(member, "starting defragment") if at > down + ROUND / 2] == []
        victim.start()
        wait_until_small(cluster.members)
    check_one_at_a_time(cluster, exempt=1)  # one that applies the writes together with their compaction never grows
    cluster.catch_up()
    # A member that was killed right after a backup keeps the surplus until it makes its next one.
    wait_for("old backups are removed", lambda: len(backups(backup_member(cluster))) <= 3)
    cluster.stop()
    for member in cluster:
        names, folder = backups(member), backup_folder(member)
        assert len(list(folder.iterdir())) <= 2 * len(names) + 3  # an unfinished backup, and the archive
        for name in names:
            run("sha256sum", "--quiet", "-c", f"{name}.sha256", cwd=folder)
            run(OURS.etcdutl, "snapshot", "verify", folder / name)


def test_ours_defragment_beside_an_etcd_that_cannot_be_asked(sandbox):
    *ours, real = cluster = sandbox.cluster([OURS, OURS, ETCD35], *FAST)
    for member in ours:
        member.flags += DEFRAGMENT
    cluster.start()
    litter(cluster)
    # On a busy machine the etcd may become the leader again, and it asks nobody to defragment.
    wait_for("ours have defragmented", lambda: cluster.move_leader(ours[0]) or are_small(ours), LIMIT, pause=0.2)
    assert real.status().dbSize > SMALL


@pytest.mark.quick
def test_a_full_member_takes_writes_again_after_a_compaction_also_outside_its_window(sandbox):
    hours = [time.strftime("%H:%M", time.localtime(time.time() + later * 3600)) for later in (2, 3)]
    client = sandbox.member(*ALONE, "--quota-backend-bytes=8000000", "--auto-defrag-threshold=50", "--auto-disarm-nospace",
                            "--auto-defrag-min-bytes=1000000", f"--auto-defrag-window={'-'.join(hours)}").start().client
    with pytest.raises(grpc.RpcError, match="no space|database space exceeded"):
        for number in range(1000):
            client.put(b"big/%d" % number, VALUE)
    client.delete(b"big/", range_end=b"big0")
    client.compact(client.revision())
    wait_for("writes are taken again", lambda: client.put(b"more", VALUE), pause=0.1)


@pytest.mark.quick
def test_a_backup_from_the_future_costs_no_new_one(sandbox):
    member, = with_backups(sandbox.member(*ALONE, "--backup-interval=1s", "--backup-keep=1"))
    backup_folder(member).mkdir()
    future = backup_folder(member) / "etcd-20991231T000000Z.db"
    future.touch()
    member.start().wait_for_log('"made a backup"', times=2)
    member.stop()
    assert backups(member)[1:] == [future.name]


def test_an_interrupted_backup_gives_back_its_space(sandbox):
    member, = with_backups(sandbox.member(*ALONE))
    sandbox.small_disk(backup_folder(member), 4)
    (backup_folder(member) / "etcd-20200101T000000Z.db.part").write_bytes(bytes(4 << 20))
    member.start().wait_for_log('"made a backup"')


def test_another_member_takes_over_when_the_backup_directory_hangs(sandbox):
    cluster = start_with_backups(sandbox, 2)
    hanging = first_backup_member(cluster)
    with lease_on(sandbox.path("held"), fcntl.F_WRLCK):
        sandbox.path("held").rename(backup_folder(hanging) / "etcd-20200101T000000Z.db.part")
        hanging.wait_for_log("failed to make a backup", limit=LIMIT)
        wait_for("the other member takes over", lambda: backup_member(cluster) is not hanging, LIMIT)
        hanging.stop()


def test_a_member_starts_while_its_backup_directory_hangs(sandbox):
    member, = with_backups(sandbox.member(*ALONE))
    backup_folder(member).mkdir()
    with lease_on(backup_folder(member) / "etcd-20200101T000000Z.db", fcntl.F_WRLCK):
        member.start().wait_for_log("failed to make a backup")
        assert "serving without knowing" in member.log()
    member.wait_for_log('"made a backup"')


def test_a_corrupt_member_makes_no_backups_and_none_is_removed(sandbox):
    """It is not known which member is right."""
    cluster = start_with_backups(sandbox, 2, "--backup-keep=1")
    corrupt = first_backup_member(cluster)
    other, = cluster.others(corrupt)
    cluster.change(lambda client: client.alarm(action=rpc.AlarmRequest.ACTIVATE, memberID=corrupt.id(), alarm=2), on=corrupt)
    other.wait_for_log('"made a backup"', times=len(times(other, "made a backup")) + 2, limit=LIMIT)
    assert len(backups(other)) >= 2
