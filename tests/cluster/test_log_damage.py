"""A member whose log is damaged at its start gets its data from the others, but only if they work without it."""
import shutil

import pytest
from harness.programs import ETCD35, OURS, run

pytestmark = pytest.mark.hostile

STARTS_OVER, HEALED = "starting over with a copy", "votes again"
VALUE = b"a value that is easy to find"
SNAPSHOTS = ["--snapshot-count=5"]


def overwrite(path, offset, data):
    with path.open("r+b") as file:
        file.seek(offset)
        file.write(data)


def segment(member, folder=None):
    return max((folder or member.data / "member/wal").glob("*.wal"))


def change_value(member, folder=None):
    path = segment(member, folder)
    overwrite(path, path.read_bytes().rindex(VALUE), b"A")


def lose_ids(member):
    overwrite(segment(member), 0, bytes(512))


def change_value_and_lose_database(member):
    change_value(member)
    overwrite(member.db, 0, bytes(8192))


def write_and_stop(cluster):
    for number in range(10):
        cluster.change(lambda client, number=number: client.put(b"key%d" % number, VALUE))
    cluster.catch_up()
    cluster[2].stop()
    return cluster[2]


def check_heals(cluster, victim, times=1):
    victim.start()
    victim.wait_for_log(HEALED, times)
    assert len(victim.records(STARTS_OVER)) == times
    assert victim.client.get(b"key9").kvs[0].value == VALUE
    cluster.catch_up()


def check_doctor_reads_what_was_kept(victim):
    record = victim.records(STARTS_OVER)[-1]
    report = run(OURS.etcdutl, "doctor", record["kept-data-dir"], "--wal-dir", record["kept-wal-dir"], status=None)
    assert f"{victim.id():x}" in report.stdout and "damaged" in report.stdout


def check_refused(victim, why, *flags):
    def files():
        return sorted(victim.data.glob("member/[sw]*/*")), victim.db.read_bytes(), segment(victim).read_bytes()

    before = files()
    assert why in victim.start_refused(*flags)
    assert files() == before and not (victim.data / "member/fenced").exists()


@pytest.mark.parametrize("flags", [[], SNAPSHOTS])
@pytest.mark.parametrize("damage", [change_value, lose_ids, change_value_and_lose_database])
def test_it_heals_although_its_flags_name_only_itself(sandbox, damage, flags):
    cluster = sandbox.cluster(3, "--snapshot-catchup-entries=1", *flags).start()
    victim_id = cluster[2].id()
    victim = write_and_stop(cluster)
    damage(victim)
    victim.initial_cluster = None
    check_heals(cluster, victim)
    assert victim.id() == victim_id


@pytest.mark.quick
def test_it_heals_if_only_its_flags_are_left(cluster):
    victim = write_and_stop(cluster)
    for path in segment(victim), victim.db:
        path.write_bytes(b"x" * 20000)
    check_heals(cluster, victim)


def test_it_heals_from_etcd_and_etcd_opens_the_result(sandbox):
    cluster = sandbox.cluster([ETCD35, ETCD35, OURS], *SNAPSHOTS).start()
    victim = write_and_stop(cluster)
    change_value(victim)
    check_heals(cluster, victim)
    check_doctor_reads_what_was_kept(victim)
    victim.stop()
    victim.release = ETCD35
    assert victim.start().client.get(b"key9").count == 1


def test_it_heals_again_when_the_snapshot_and_the_database_that_it_received_are_damaged(sandbox):
    cluster = sandbox.cluster(3, "--snapshot-catchup-entries=1", *SNAPSHOTS).start()
    victim = write_and_stop(cluster)
    change_value(victim)
    check_heals(cluster, victim)
    victim.stop()
    snapshots = list(victim.db.parent.glob("*.snap"))
    for path in snapshots:
        overwrite(path, 20, b"damage")
    victim.db.write_bytes(b"damage")
    check_heals(cluster, victim, times=2)
    assert {path.name for path in victim.db.parent.glob("db.abandoned/snap/*.snap")} == {path.name for path in snapshots}


def test_it_heals_with_log_and_database_on_volumes_of_their_own(sandbox):
    cluster = sandbox.cluster(3, *SNAPSHOTS)
    log, volume = sandbox.path("log"), sandbox.path("volume")
    sandbox.small_disk(log, 300)
    sandbox.small_disk(volume, 100)
    cluster[2].flags.append(f"--wal-dir={log}")
    victim = write_and_stop(cluster.start())
    shutil.move(victim.db, volume / "data")
    victim.db.symlink_to(volume / "data")
    change_value(victim, log)
    check_heals(cluster, victim)
    assert victim.db.is_symlink()
    check_doctor_reads_what_was_kept(victim)


def test_it_heals_after_a_stop_between_the_decision_and_meeting_its_peers(sandbox):
    cluster = sandbox.cluster(3)
    log = sandbox.path("log")
    sandbox.small_disk(log, 100)  # too small for a second log
    cluster[2].flags.append(f"--wal-dir={log}")
    victim = write_and_stop(cluster.start())
    change_value(victim, log)
    victim.initial_cluster = None
    assert "o space left" in victim.start_refused()
    sandbox.small_disk(log, 300)
    check_heals(cluster, victim)


def test_it_keeps_its_data_until_the_others_have_a_quorum(cluster):
    victim = write_and_stop(cluster)
    change_value(victim)
    check_refused(victim, "crc mismatch", "--self-heal=false")
    cluster[1].stop()
    check_refused(victim, "a quorum without it")
    cluster[0].stop()
    for member in victim, cluster[0], cluster[1]:
        member.spawn()
    victim.wait_for_log(HEALED)


def test_a_removed_member_keeps_its_data(sandbox):
    cluster = sandbox.cluster(3, "--strict-reconfig-check=false").start()
    victim_id = cluster[2].id()
    victim = write_and_stop(cluster)
    cluster.remove(victim, member_id=victim_id)
    change_value(victim)
    check_refused(victim, "does not list it")


def test_a_lone_member_keeps_its_data(member):
    member.client.put(b"key", VALUE)
    member.stop()
    change_value(member)
    check_refused(member, "it knows of none")


def test_cutting_off_the_end_of_the_log_is_a_warning(member):
    member.stop()
    overwrite(segment(member), 1 << 20, b"a part of an unfinished write")
    assert [record["level"] for record in member.start().records("repairing the WAL")] == ["warn"]


@pytest.mark.parametrize("mode", ["direct-io", "zero-fill"])
def test_the_log_tells_that_a_mode_is_off(sandbox, mode):
    member = sandbox.member(f"--wal-{mode}=false").start()
    assert [record[mode] for record in member.records("WAL write mode")] == [False]
