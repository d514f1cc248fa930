#!/usr/bin/python3
"""A rolling restart of three members under load: each is stopped with SIGTERM and started again, including
the leader.

A leader first moves the leadership. Clients may see only errors after which etcd's clients retry
elsewhere. No acknowledged write may be lost, no read may be stale, and no client may wait long for an
answer.

ROLLING_ROUNDS: how often all members are restarted.
"""
import sys

sys.dont_write_bytecode = True

import etcd
from clusters import LIMIT, Cluster, Counter, Reader, Writer
from etcd import expect

ROUNDS = etcd.setting("ROLLING_ROUNDS", 2)


def restart(cluster, server):
    was_leader = cluster.wait_for_leader()[0] is server
    server.stop()
    _, seconds = cluster.wait_for_leader()
    server.start(timeout=LIMIT)
    if was_leader:
        print(f"  {server.name} led: another one leads {seconds:.2f} s after its end", flush=True)
    cluster.wait_for_leader()


def run(scratch):
    cluster = Cluster(scratch, {name: etcd.OURS for name in ("a", "b", "c")})
    cluster.start()
    writers = [Writer(cluster, prefix=b"loyal/", loyal=True), Writer(cluster, prefix=b"restless/")]
    counter = Counter(cluster, loyal=True)
    reader = Reader(cluster, writers[0])
    workers = [*writers, counter, reader]
    for _ in range(ROUNDS):
        for server in list(cluster.servers):
            restart(cluster, server)
        restart(cluster, cluster.wait_for_leader()[0])
    for worker in workers:
        worker.finish()
    cluster.catch_up()
    for writer in writers:
        for server in cluster.servers:
            writer.check(server)
    Counter.check(cluster, [counter])
    errors = [error for worker in workers for error in worker.errors]
    expect(not errors, f"{len(errors)} errors that no client tries again, such as {errors[:3]}")
    print(f"{ROUNDS * 4} restarts: {sum(worker.done for worker in workers)} answers, {sum(w.unknown for w in workers)} tries "
          f"failed, the longest time without an answer was {max(worker.longest for worker in workers):.1f} s", flush=True)
    cluster.stop()


etcd.main(run)
