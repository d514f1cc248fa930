"""What a member finds around itself: files of another user or on another volume, a disk without inodes, a log that nobody
reads, the alarm of a former member, its old cluster, and another member's directory."""
import contextlib
import json
import os
import shutil
import subprocess
from pathlib import Path

import pytest
from harness.client import refusal
from harness.programs import OURS, need_root, run
from harness.waiting import wait_for

NOBODY = 65534
FEW_ENTRIES = ("--snapshot-count=10", "--snapshot-catchup-entries=5")


def fill(member, count):
    for number in range(count):
        member.client.put(b"k%d" % number, b"v")


def restore_alone(member, file):
    run(OURS.etcdutl, "snapshot", "restore", file, f"--data-dir={member.data}", f"--name={member.name}",
        f"--initial-cluster={member.name}={member.peer_url}", f"--initial-advertise-peer-urls={member.peer_url}")


def move_to_other_volume(sandbox, member):
    """Leaves a link in the place of the database, and returns its target."""
    target = sandbox.path("volume") / "db"
    sandbox.small_disk(target.parent, 64)
    target.write_bytes(member.db.read_bytes())
    member.db.unlink()
    member.db.symlink_to(target)
    return target


def test_defragmentation_keeps_owner_and_mode(member):
    need_root("give a file away")
    member.stop()
    os.chown(member.db, NOBODY, NOBODY)
    member.db.chmod(0o640)
    before = member.db.stat()
    run(OURS.etcdutl, "defrag", f"--data-dir={member.data}")
    after = member.db.stat()
    assert after.st_ino != before.st_ino
    assert (after.st_uid, after.st_gid, after.st_mode) == (NOBODY, NOBODY, before.st_mode)


def test_linked_database_stays_on_its_volume(sandbox):
    cluster = sandbox.cluster(3, *FEW_ENTRIES).start_together()
    member = cluster.followers()[0]
    member.stop()
    target = move_to_other_volume(sandbox, member)
    run(OURS.etcdutl, "defrag", f"--data-dir={member.data}")
    assert member.db.is_symlink()

    fill(cluster.leader(), 200)
    member.start().wait_for_log("installed a received database")
    member.ctl("defrag")
    cluster.catch_up()
    assert member.db.is_symlink()
    assert list(target.parent.iterdir()) == [target]
    assert not list(member.db.parent.glob("*.snap.db"))


def test_unfinished_copies_of_a_linked_database_are_removed(sandbox, member):
    member.stop()
    target = move_to_other_volume(sandbox, member)
    for name in "db.tmp.defrag", "db.tmp.received", "db.tmp.mine", "tmp1":
        target.with_name(name).touch()
    member.start()
    assert sorted(file.name for file in target.parent.iterdir()) == ["db", "db.tmp.mine", "tmp1"]


@pytest.mark.parametrize("told", ["is empty", "is missing", "is a link to"])
def test_start_says_what_is_wrong_with_the_database(sandbox, told):
    member = sandbox.member(*FEW_ENTRIES).start()
    fill(member, 20)
    member.wait_for_log("saved snapshot")
    member.stop()
    if told != "is a link to":  # from a whole log, it would rebuild the database
        original, member.data = member.db, sandbox.path("restored")
        run(OURS.etcdutl, "snapshot", "restore", original, "--skip-hash-check", f"--data-dir={member.data}")
    member.db.unlink()
    if told == "is empty":
        member.db.touch()
    if told == "is a link to":
        member.db.symlink_to(sandbox.path("unmounted") / "db")
    assert f"of the backend {told}" in member.start_refused()


def test_lack_of_inodes_is_named(sandbox):
    member = sandbox.member()
    sandbox.mount(member.data, "-t", "tmpfs", "-o", "nr_inodes=4,mode=0700", "tmpfs")
    assert "has no free inodes" in member.start_refused()


def test_log_that_nobody_reads_does_not_stop_the_member(sandbox):
    member = sandbox.member("--warning-apply-duration=1ns", "--warning-unary-request-duration=1ns", "--log-level=debug")
    member.start(stderr=subprocess.PIPE)
    with member.process.stderr as pipe:
        for _ in range(100):
            member.client.put(b"k" * 3000)
        os.set_blocking(pipe.fileno(), False)
        text = bytearray()

        def reports_loss():
            text.extend(pipe.read() or b"")
            member.client.put(b"k")
            return [line for line in text.split(b"\n")[:-1] if b"dropped log lines" in line]
        assert json.loads(wait_for("the report of lost lines", reports_loss)[0])["dropped-lines"] > 0


def test_restored_alarm_of_a_former_member_is_disarmed(sandbox, member):
    member.client.alarm(action="ACTIVATE", alarm="NOSPACE", memberID=member.id())
    member.ctl("snapshot", "save", sandbox.path("full.db"))
    restored = sandbox.member("--auto-disarm-nospace", "--election-timeout=100", "--heartbeat-interval=10")
    restore_alone(restored, sandbox.path("full.db"))
    restored.start().wait_for_log("disarmed the NOSPACE alarm of a former member")
    restored.client.put(b"k")
    assert "database space exceeded" in refusal(member.client.put, b"k").details()


def test_founder_that_is_restored_alone_meets_its_old_cluster(sandbox):
    cluster = sandbox.cluster(1, "--strict-reconfig-check=false").start()
    founder, *later = cluster[0], cluster.join(), cluster.join()
    assert len({(member.data / "member/origin").read_text() for member in cluster}) == 1
    fill(founder, 3)
    founder.ctl("snapshot", "save", sandbox.path("old.db"))
    founder.stop()
    cluster.leader()
    shutil.rmtree(founder.data)
    restore_alone(founder, sandbox.path("old.db"))
    for member in later:
        member.freeze()
    founder.start()
    for member in later:
        member.thaw()
    assert founder.ended() == 1
    assert "it is the only voter" in founder.log()


def test_swapped_directories_are_explained(cluster):
    one, other, _ = cluster
    expected = one.id()
    one.stop()
    other.stop()
    one.data, other.data = other.data, one.data
    one.spawn()
    refused = wait_for("a refusal", lambda: [line for line in one.records("refused a request") if "advice" in line])[0]
    assert refused["error"] == "to field mismatch"
    assert f"expects member {expected:x} at this address" in refused["advice"]
    one.kill()
    one.data, other.data = other.data, one.data
    one.start()
    other.start()
    cluster.catch_up()


def test_catching_up_by_snapshot_does_not_give_way_to_other_programs(sandbox):
    """Only the thread that prepares the next segment of the log has a lower priority."""
    def has_dropped_entries(member):
        member.client.put(b"key")
        return any(line["compact-index"] > 50 for line in member.records("compacted Raft logs"))
    cluster = sandbox.cluster(3, *FEW_ENTRIES, "--log-level=debug").start()
    behind = cluster.followers()[0]
    behind.stop()
    wait_for("the others have compacted their logs", lambda: all(map(has_dropped_entries, cluster.others(behind))))
    behind.start().wait_for_log("received and saved database snapshot")
    for member in cluster:
        usual = os.getpriority(os.PRIO_PROCESS, member.pid)
        for thread in Path(f"/proc/{member.pid}/task").iterdir():
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                assert os.getpriority(os.PRIO_PROCESS, int(thread.name)) == usual or (thread / "comm").read_text() == "etcd-segment\n"
