#!/usr/bin/python3
"""Reads of a database that is not in the page cache are set aside and give the same answers.
A backup is not left in the cache, and the log reads the blocks that it will overwrite ahead of time."""
import sys

sys.dont_write_bytecode = True

import glob
import mmap
import os
import re
import subprocess
import urllib.request

import etcd
from etcd import expect, rpc
from waiting import wait_until

KEYS, VALUE = 40, 200000
BIN = os.path.dirname(etcd.OURS)
ALL = rpc.RequestOp(request_range=rpc.RangeRequest(key=b"\0", range_end=b"\0"))
READS = {
    "gets": lambda client: [client.get(b"key%d" % number).kvs[0] for number in range(KEYS)],
    "a range": lambda client: list(client.everything().kvs),
    "a transaction": lambda client: list(client.txn(success=[ALL, ALL]).responses),
    "a hash": lambda client: client.hash_kv().hash,
    "a watch": lambda client: client.events(2, KEYS + 1),
}


def is_cached(path, offset):
    """Returns True if the file system does not tell."""
    with open(path, "rb") as file:
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_RANDOM)
        try:
            os.preadv(file.fileno(), [bytearray(1)], offset, os.RWF_NOWAIT)
        except OSError as error:
            return not isinstance(error, BlockingIOError)
    return True


def cached_share(path):
    offsets = range(os.path.getsize(path) - 1, 0, -VALUE)
    return sum(is_cached(path, offset) for offset in offsets) / len(offsets)


def evict(path):
    with open(path, "rb") as file:
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def misses(server):
    with urllib.request.urlopen(f"http://{server.host}:{server.port}/metrics", timeout=20) as answer:
        return int(re.search(rb"\netcd_disk_backend_cache_misses_total (\d+)", answer.read()).group(1))


def check_log(server):
    """The first segment is only allocated. Written anew, it has real zeros, like the later ones."""
    with etcd.Client(server.start()) as client:
        segment, = glob.glob(os.path.join(server.data, "member/wal/*.wal"))
        with open(segment, "r+b", buffering=0) as file:
            os.pwrite(file.fileno(), bytes(10 * VALUE), VALUE)
            os.fsync(file.fileno())
        evict(segment)
        client.put(b"large", os.urandom(2 * VALUE))
    ahead = iter(range(4 * VALUE, 3 * VALUE, -2 * mmap.PAGESIZE))  # asking loads a page, so each is asked only once
    expect(wait_until(lambda: is_cached(segment, next(ahead)), 10, pause=0.5), "the log has not read ahead")
    server.stop()


def run(scratch):
    server = scratch.server().start()
    database, backup = os.path.join(server.data, "member/snap/db"), scratch.path("backup")
    with etcd.Client(server) as client:
        for number in range(KEYS):
            client.put(b"key%d" % number, os.urandom(VALUE))
        expected = {name: read(client) for name, read in READS.items()}
    subprocess.run([os.path.join(BIN, "etcdctl"), f"--endpoints={server.host}:{server.port}", "snapshot", "save", backup], check=True)
    server.stop()
    left = cached_share(backup)
    evict(backup)
    if cached_share(backup) == 1:
        etcd.skip("this file system does not evict pages, or does not tell")
    expect(left < 1, "the whole backup is in the page cache")
    for name, read in READS.items():
        server.start()  # only pages that the server has not touched since its start can be evicted
        evict(database)
        with etcd.Client(server) as client:
            expect(read(client) == expected[name], f"{name}: the answer differs without the page cache")
        print(f"{name}: {misses(server)} misses", flush=True)
        expect(misses(server) > 0, f"{name}: the node has waited for the disk itself")
        server.stop()
    check_log(scratch.server("log"))


etcd.main(run)
