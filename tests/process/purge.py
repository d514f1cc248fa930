#!/usr/bin/python3
"""A member that is stopped while it removes old segments of its log must keep those that it still needs.

Only their locks protect these segments, and the locks end when the log is closed. The test holds a lease
(fcntl(2)) on the oldest segment, which makes the removal wait there.
"""
import sys

sys.dont_write_bytecode = True

import contextlib
import fcntl
import glob
import signal

import etcd
from clusters import wait_for
from etcd import expect

VALUE = b"v" * 1400000  # 46 of them fill a segment
PUTS, SNAPSHOT_COUNT = 112, 60


def write_log(server):
    """The only snapshot is neither in the first segment nor in the last."""
    server.start(["--max-wals=0"])
    with etcd.Client(server) as client:
        for _ in range(PUTS):
            client.put(b"key", VALUE)
    wait_for("a snapshot", lambda: "saved snapshot to disk" in server.log_tail(1 << 20))
    server.stop()


def segments_of(server):
    return sorted(glob.glob(f"{server.data}/member/wal/*.wal"))


def is_unlocked(path):
    with open(path, "r+b") as file, contextlib.suppress(BlockingIOError):
        fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        return True
    return False


def run(scratch):
    signal.signal(signal.SIGIO, signal.SIG_IGN)  # it announces that somebody waits for the lease
    server = scratch.server(flags=[f"--snapshot-count={SNAPSHOT_COUNT}", "--unsafe-no-fsync"])
    write_log(server)
    oldest, *_, newest = segments_of(server)
    with open(oldest, "rb") as held:
        fcntl.fcntl(held, fcntl.F_SETLEASE, fcntl.F_RDLCK)
        server.start(["--max-wals=1"])
        wait_for("the removal begins", lambda: fcntl.fcntl(held, fcntl.F_GETLEASE) == fcntl.F_UNLCK)
        server.process.terminate()
        with contextlib.suppress(etcd.Failure):
            wait_for("the log is closed", lambda: is_unlocked(newest), limit=2)
    server.process.wait(30)
    server.check_log()
    server.start()
    expect(oldest not in segments_of(server), "the oldest segment was not removed")
    with etcd.Client(server) as client:
        expect(client.get(b"key").kvs[0].version == PUTS, "puts are lost")
    server.stop()


etcd.main(run)
