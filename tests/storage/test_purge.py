"""A member removes old segments of its log and old .snap files, but none that it needs."""
import contextlib
import fcntl
import shutil

import pytest
from harness.waiting import holds_for, wait_for
from stored_state import lease_on, segments, snap_files

VALUE = b"v" * 1400000  # 46 of them fill a segment
PUTS = 112


def write_large_entries(member):
    for _ in range(PUTS):
        member.client.put(b"key", VALUE)


def segments_before_snapshot(member):
    """Only the last of these is needed. The number of all segments varies, because they are shorter on a busy disk."""
    snapshot = max((line["snapshot-index"] for line in member.records("saved snapshot to disk")), default=0)
    return sum(int(segment.stem.partition("-")[2], 16) < snapshot for segment in segments(member))


def make_snap_files(member):
    wanted = len(snap_files(member)) + 3
    member.start()
    wait_for("snapshots", lambda: member.client.put(b"key", b"value") and len(snap_files(member)) >= wanted)
    member.stop()
    return snap_files(member)


def is_unlocked(path):
    with open(path, "r+b") as file, contextlib.suppress(BlockingIOError):
        fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        return True
    return False


def test_a_stop_during_the_removal_keeps_the_segments_that_are_needed(sandbox):
    """Only their locks protect them, and the locks end when the log is closed. A lease on the oldest segment makes the removal
    wait there. It also holds up the stop, so that the member is published after its listeners were closed."""
    member = sandbox.member("--unsafe-no-fsync").start("--max-wals=0")
    write_large_entries(member)
    # A member that is not alone waits for an election timeout before it is published.
    member.client.member_add(f"http://{member.host}:{sandbox.port()}", learner=True)
    wait_for("the oldest segment is needless", lambda: segments_before_snapshot(member) > 1)
    member.stop()
    oldest, *_, newest = segments(member)
    with lease_on(oldest, fcntl.F_RDLCK) as held:
        member.spawn("--max-wals=1", "--initial-election-tick-advance=false")
        wait_for("the removal begins", lambda: fcntl.fcntl(held, fcntl.F_GETLEASE) == fcntl.F_UNLCK)
        member.process.terminate()
        member.wait_for_log("published local member", times=2)
        holds_for("the log stays open while the removal waits", lambda: not is_unlocked(newest), 2)
    member.ended()
    assert member.start().client.get(b"key").kvs[0].version == PUTS
    assert oldest not in segments(member)


def test_a_snap_file_that_the_log_does_not_record_displaces_no_other(sandbox):
    """A crash can leave such a file. An older copy of the data directory with a newer file looks the same."""
    member = sandbox.member("--snapshot-count=1", "--max-snapshots=0")
    oldest, *_, needed = make_snap_files(member)
    older = shutil.copytree(member.data, sandbox.path("older"))
    shutil.copy(make_snap_files(member)[-1], older / "member/snap")
    shutil.rmtree(member.data)
    older.rename(member.data)
    member.start("--snapshot-count=1000", "--max-snapshots=1")
    wait_for("the removal begins", lambda: not oldest.exists())
    member.stop()
    assert needed.exists()


@pytest.mark.quick
def test_few_large_entries_do_not_make_the_log_grow(sandbox):
    member = sandbox.member("--max-wals=1", "--unsafe-no-fsync").start()
    first, = segments(member)
    write_large_entries(member)
    # The regular removal comes every 30 seconds, later than this waits.
    wait_for("old segments are removed", lambda: not first.exists() and segments_before_snapshot(member) <= 1, limit=20)
