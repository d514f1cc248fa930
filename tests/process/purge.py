#!/usr/bin/python3
"""A member that is stopped while it removes old segments of its log must keep those that it still needs.

Only their locks protect these segments, and the locks end when the log is closed. The test holds a lease
(fcntl(2)) on the oldest segment, which makes the removal wait there. It also holds up the stop, so that the
member is published after its listeners were closed.

The snapshot that a restart needs must stay as well. And few large entries must not make the log grow.
"""
import sys

sys.dont_write_bytecode = True

import contextlib
import fcntl
import glob
import pathlib
import shutil
import signal

import etcd
from clusters import wait_for
from etcd import expect

VALUE = b"v" * 1400000  # 46 of them fill a segment
PUTS = 112


def write_log(server):
    """The last snapshot is not in the first segment."""
    server.start(["--max-wals=0"])
    with etcd.Client(server) as client:
        for _ in range(PUTS):
            client.put(b"key", VALUE)
        # A member that is not alone waits for an election timeout before it is published.
        client.member_add(f"http://{server.host}:{etcd.free_ports(1)[0]}", learner=True)
    wait_for("a snapshot", lambda: "saved snapshot to disk" in server.log_tail(1 << 20))
    server.stop()


def segments_of(server):
    return sorted(glob.glob(f"{server.data}/member/wal/*.wal"))


def snapshots_of(server):
    return sorted(glob.glob(f"{server.data}/member/snap/*.snap"))


def make_snapshots(server):
    wanted = len(snapshots_of(server)) + 3
    with etcd.Client(server.start()) as client:
        wait_for("snapshots", lambda: client.put(b"key", b"value") and len(snapshots_of(server)) >= wanted)
    server.stop()
    return snapshots_of(server)


def is_unlocked(path):
    with open(path, "r+b") as file, contextlib.suppress(BlockingIOError):
        fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        return True
    return False


def stop_during_removal(scratch):
    signal.signal(signal.SIGIO, signal.SIG_IGN)  # it announces that somebody waits for the lease
    server = scratch.server(flags=["--unsafe-no-fsync"])
    write_log(server)
    oldest, *_, newest = segments_of(server)
    with open(oldest, "rb") as held:
        fcntl.fcntl(held, fcntl.F_SETLEASE, fcntl.F_RDLCK)
        pathlib.Path(server.log_path).write_bytes(b"")
        server.spawn(["--max-wals=1", "--initial-election-tick-advance=false"])
        wait_for("the removal begins", lambda: fcntl.fcntl(held, fcntl.F_GETLEASE) == fcntl.F_UNLCK)
        server.process.terminate()
        wait_for("it is published", lambda: "published local member" in server.log_tail(1 << 20))
        with contextlib.suppress(etcd.Failure):
            wait_for("the log is closed", lambda: is_unlocked(newest), limit=2)
    server.process.wait(30)
    server.check_log()
    server.start()
    expect(oldest not in segments_of(server), "the oldest segment was not removed")
    with etcd.Client(server) as client:
        expect(client.get(b"key").kvs[0].version == PUTS, "puts are lost")
    server.stop()


def unrecorded_snapshot(scratch):
    """A crash can leave a snapshot file of which the log has no record. An older copy of the data directory
    with a newer file looks the same."""
    server = scratch.server("orphan", flags=["--snapshot-count=1", "--max-snapshots=0"])
    oldest, *_, needed = make_snapshots(server)
    shutil.copytree(server.data, scratch.path("before"))
    shutil.copy(make_snapshots(server)[-1], scratch.path("before/member/snap"))
    shutil.rmtree(server.data)
    shutil.move(scratch.path("before"), server.data)
    server.start(["--snapshot-count=1000", "--max-snapshots=1"])
    wait_for("the removal begins", lambda: oldest not in snapshots_of(server))
    server.stop()
    expect(needed in snapshots_of(server), "the only usable snapshot was removed")


def large_entries(scratch):
    """The regular removal comes every 30 seconds, later than this waits."""
    server = scratch.server("large", flags=["--max-wals=1", "--unsafe-no-fsync"]).start()
    first, = segments_of(server)
    with etcd.Client(server) as client:
        for _ in range(PUTS):
            client.put(b"key", VALUE)
    wait_for("old segments are removed", lambda: first not in segments_of(server) and len(segments_of(server)) <= 2, limit=20)
    server.stop()


def stops_without_its_directory(server):
    wait_for("the member stops", lambda: server.process.poll() is not None, limit=90)
    expect("was removed or moved while the member ran" in server.log_tail(), f"it does not say why:\n{server.log_tail()}")
    server.process = None


def run(scratch):
    homeless = scratch.server("homeless").start()
    shutil.rmtree(homeless.data)  # it looks every 30 seconds, so the other checks run meanwhile
    large_entries(scratch)
    stop_during_removal(scratch)
    unrecorded_snapshot(scratch)
    stops_without_its_directory(homeless)


etcd.main(run)
