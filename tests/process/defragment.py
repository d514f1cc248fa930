#!/usr/bin/python3
"""Requests must hardly wait longer than usual while the database is defragmented.

A half-empty database is defragmented during small puts and ranges. The longest of these is compared with the
same load without defragmentation. Since the machine may be busy with other things, a stall counts only if it
appears in every attempt. However slow the machine is, requests must be answered while the copy is written.

DEFRAGMENT_MEGABYTES: size of the database; DEFRAGMENT_SECONDS: duration of each of the two runs.
"""
import sys

sys.dont_write_bytecode = True

import os
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import etcd
from clusters import wait_for
from etcd import expect

MEGABYTES = etcd.setting("DEFRAGMENT_MEGABYTES", 48)
SECONDS = etcd.setting("DEFRAGMENT_SECONDS", 4)
# Milliseconds more than in the undisturbed run. Syncing and freeing files takes long enough to be measured
# only with the large database of the soak, which has the machine to itself.
STALL_MAX = 100 if MEGABYTES >= 1024 else 2000
TRIES = 3
VALUE = 1024
KEYS = MEGABYTES * 480  # each written twice
PROGRAMS = os.path.join(os.path.dirname(etcd.OURS), "tests/bench")


def program(name, server, *words):
    return [os.path.join(PROGRAMS, name), f"127.0.0.1:{server.port}", *map(str, words)]


def fill(server):
    """Writes two values for each key and compacts the older one away."""
    for _ in range(2):
        subprocess.run(program("bench_load", server, KEYS, VALUE), check=True)
    with etcd.Client(server, timeout=300) as client:
        client.compact(client.revision())
        client.put(b"compacted", b"")


class Probe:
    def __init__(self, server):
        self.process = subprocess.Popen(program("bench_stall", server, KEYS, SECONDS), stdout=subprocess.PIPE, text=True)

    def result(self):
        """{"puts": (count, 99.9th percentile, maximum), "ranges": ...}, in milliseconds."""
        output = self.process.communicate(timeout=SECONDS + 60)[0]
        expect(self.process.returncode == 0, f"the load failed: {output}")
        rows = [line.split() for line in output.splitlines()]
        return {row[0]: (int(row[1]), float(row[3]), float(row[5])) for row in rows}


def show(title, result):
    for kind, (count, most, longest) in result.items():
        print(f"  {title:12} {count:8} {kind:7} 99.9 % within {most:6.1f} ms, longest {longest:6.1f} ms", flush=True)


def start_defragmentation(client):
    return client.channel.unary_unary("/etcdserverpb.Maintenance/Defragment").future(b"", timeout=600)


def serves_while_copying(server):
    """Whether a put and a range both began and ended while one defragmentation was writing its copy."""
    copy, served = os.path.join(server.data, "member/snap/db.tmp.defrag"), False
    with etcd.Client(server) as client:
        defragmentation = start_defragmentation(client)
        while not served and not defragmentation.done():
            was_copying = os.path.exists(copy)
            client.put(b"meanwhile", b"")
            client.get(b"meanwhile")
            served = was_copying and os.path.exists(copy)
        defragmentation.result()
    return served


def keep_defragmenting(server):
    """Defragments once, and again while that is likely to end within SECONDS."""
    defragmentations, last = 0, 0
    begun = time.monotonic()
    time.sleep(SECONDS / 10)
    with etcd.Client(server) as client:
        while defragmentations == 0 or time.monotonic() + 1.5 * last < begun + SECONDS * 0.95:
            at = time.monotonic()
            start_defragmentation(client).result()
            last = time.monotonic() - at
            defragmentations += 1
        size = client.status_().dbSize
    print(f"{defragmentations} times, the last one in {last:.2f} s, {size / 2**20:.0f} MiB afterwards", flush=True)


def longest_request(server, title):
    result = Probe(server).result()
    show(title, result)
    return max(row[2] for row in result.values())


def measure(server):
    alone, beside = longest_request(server, "left alone"), 0
    with ThreadPoolExecutor(1) as pool:
        work = pool.submit(keep_defragmenting, server)
        while not work.done():
            beside = max(beside, longest_request(server, "defragmented"))
        work.result()
    return beside - alone


def run(scratch):
    for name in ("bench_load", "bench_stall"):
        if not os.access(os.path.join(PROGRAMS, name), os.X_OK):
            etcd.skip(f"no tests/bench/{name}")
    server = scratch.server(flags=[f"--quota-backend-bytes={8 << 30}"]).start()
    begun = time.monotonic()
    fill(server)
    with etcd.Client(server) as client:
        size = client.status_().dbSize
    print(f"{size / 2**20:.0f} MiB, filled in {time.monotonic() - begun:.0f} s", flush=True)
    stalls = []
    while not stalls or (stalls[-1] >= STALL_MAX and len(stalls) < TRIES):
        stalls.append(measure(server))
    print(f"longest stall beyond the undisturbed run's: {stalls[-1]:.1f} ms", flush=True)
    expect(stalls[-1] < STALL_MAX, f"each time requests waited too long while defragmenting: {stalls} ms")
    wait_for("requests are answered during a defragmentation", lambda: serves_while_copying(server))
    server.stop()


etcd.main(run)
