#!/usr/bin/python3
"""Measures clusters whose members are far apart, beside a real etcd and beside the floor that the distance sets.

  usage: distance.py --ours DIR/etcd [--peer etcd] [--members 3,5] [--trips 1,10,50] [--seconds S] [--megabytes N]

Each member has its own network namespace, so this needs root. Frames between members are delayed; those of clients are not.
The floor consists of the round trip, as measured between two members, and of an fdatasync for a write. A follower needs two
round trips if there are more than three voters. No result makes the program fail.
"""
import argparse
import os
import re
import shutil
import statistics
import threading
import time
import types
from collections.abc import Callable

from machine import fdatasync_time, processor_ticks
from servers import Failure, Sandbox, Steps, end_on_signal, frame, run_program, unit_seconds
from tail import KEYS, Load, program

# isort: split
from harness.client import Client, grpc
from harness.cluster import Cluster
from harness.member import Member

KEY, LEASE = b"bench-key-000001", 1
CALLS = {
    "get": ("KV/Range", {1: KEY}),
    "put": ("KV/Put", {1: KEY, 2: b"v" * 256}),
    "renewal": ("Lease/LeaseKeepAlive", {1: LEASE}),
}
STEADY_RATE = 1000  # requests a second


def h2load(member: Member, call: str, clients: int, seconds: int) -> tuple[float, float]:
    """Returns the requests per second, and their mean time in milliseconds."""
    path, fields = CALLS[call]
    body = member.sandbox.path("body")
    body.write_bytes(frame(fields))
    connections = min(clients, 10)
    out = run_program(["h2load", "-D", seconds, "--warm-up-time=300ms", "-c", connections, "-m", clients // connections, "-d", body,
                       "-H", "content-type: application/grpc", "-H", "te: trailers", f"{member.endpoint}/etcdserverpb.{path}"])
    rate, mean = re.search(r"([0-9.]+) req/s", out), re.search(r"time for request:\s+\S+\s+\S+\s+(\S+)", out)
    if not rate or not mean:
        raise Failure("h2load printed no result")
    return float(rate[1]), unit_seconds(mean[1]) * 1e3


def latency(member: Member, call: str, clients: int, seconds: int) -> list[float]:
    """The mean in milliseconds, and the percentage of the processors that was not idle meanwhile."""
    before = processor_ticks()
    mean = h2load(member, call, clients, seconds)[1]
    idle, _, whole = (now - then for now, then in zip(processor_ticks(), before, strict=True))
    return [mean, 100 - 100 * idle / whole]


def round_trip(cluster: Cluster) -> float:
    """The median between the first two members, in milliseconds."""
    with cluster[0].place.socket() as near, cluster[1].place.socket() as far:
        times = []
        for _ in range(21):
            began = time.perf_counter()
            near.sendto(b"?", far.getsockname())
            far.sendto(*far.recvfrom(1))
            near.recv(1)
            times.append((time.perf_counter() - began) * 1e3)
    return statistics.median(times)


def steady(member: Member, seconds: int) -> list[float]:
    """The medians of gets, puts and events while requests are sent by the clock."""
    with Load(member.address, STEADY_RATE, KEYS) as load:
        time.sleep(0.5)
        load.figures()
        time.sleep(seconds)
        figures = load.figures()
    return [figures[kind][1] for kind in ("ranges", "puts", "events")]


def kill_leader(cluster: Cluster) -> list[float]:
    """Returns the longest time without a successful write at the followers, the slowest write, and the number of failures."""
    leader, stop = cluster.leader(), threading.Event()
    ends: list[float] = []
    times: list[float] = []

    def write(member: Member) -> None:
        with Client(member) as client:
            while not stop.is_set():
                began = time.monotonic()
                try:
                    client.put(KEY)
                    ends.append(time.monotonic())
                except grpc.RpcError:
                    time.sleep(0.001)
                times.append(time.monotonic() - began)

    writers = [threading.Thread(target=write, args=(member,)) for member in cluster.followers()]
    for writer in writers:
        writer.start()
    time.sleep(0.5)
    leader.kill()
    killed = time.monotonic()
    while max(ends) < killed + 0.5:  # a writer's success, however long its request waits
        time.sleep(0.05)
    stop.set()
    for writer in writers:
        writer.join()
    leader.start()
    ends.sort()
    return [max(b - a for a, b in zip(ends, ends[1:], strict=False)) * 1e3, max(times) * 1e3, len(times) - len(ends)]


def send_snapshot(cluster: Cluster, megabytes: int) -> list[float]:
    """The seconds from the start of a new member until it has caught up."""
    leader = cluster.leader()
    program("bench_load", leader.address, megabytes * 16, 65536)
    joiner = cluster.admit(leader.release, learner=True)
    began, revision = time.monotonic(), leader.client.revision()
    joiner.spawn()
    while not (joiner.listens() and joiner.status(timeout=600).header.revision >= revision):
        time.sleep(0.05)
    return [time.monotonic() - began]


class Table:
    """Measures each cluster in turn, and prints the results side by side."""

    def __init__(self, clusters: list[Cluster], steps: Steps) -> None:
        self.clusters, self.steps = clusters, steps

    def rows(self, floors: dict[str, float | None], measure: Callable[..., list[float]], *arguments: object) -> None:
        results = [self.steps.attempt(next(iter(floors)), measure, cluster, *arguments) for cluster in self.clusters]
        for i, (title, floor) in enumerate(floors.items()):
            cells = [f"{result[i]:10.1f}" if result else " " * 10 for result in results] + [" " * 10] * (2 - len(results))
            beside = f"{floor:10.1f}{results[0][i] / floor:12.2f}" if floor and results[0] else ""
            print(f"{title:58}{''.join(cells)}{beside}", flush=True)


def at(cluster: Cluster, place: str) -> Member:
    return cluster.leader() if place == "the leader" else cluster.followers()[0]


def measure_distance(table: Table, seconds: int, sync: float) -> None:
    trip, size = round_trip(table.clusters[0]), len(table.clusters[0].members)
    print(f"\n{f'{size} members, round trip {trip:.1f} ms, fdatasync {sync:.2f} ms':58}{'ours':>10}{'peer':>10}{'floor':>10}  ours/floor")
    trips = {"the leader": trip, "a follower": trip * (1 if size <= 3 else 2)}
    for call, counts in ("get", (1, 10, 500)), ("put", (1, 500)):
        for place, floor in trips.items():
            for clients in counts:
                rows: dict[str, float | None] = {f"{call} at {place}, {clients} clients, mean ms": floor + (sync if call == "put" else 0)}
                if clients == max(counts):
                    rows["the same: processors in use, %"] = None
                table.rows(rows, lambda cluster, place, *load: latency(at(cluster, place), *load), place, call, clients, seconds)
    table.rows({"renewals at the leader, 50 clients, per second": None},
               lambda cluster: [h2load(cluster.leader(), "renewal", 50, seconds)[0]])
    floor = trips["a follower"]
    table.rows({f"{STEADY_RATE} a second at a follower: {kind}, median ms": least
                for kind, least in (("get", floor), ("put", floor + sync), ("event", floor + sync))},
               lambda cluster: steady(cluster.followers()[0], seconds))
    table.rows({"Kubernetes at a follower, 100 clients: updates a second": None, "the same: mean ms": floor + sync},
               lambda cluster: [*map(float, program("bench_kubernetes", cluster.followers()[0].address, 100, seconds).split())])
    table.rows(dict.fromkeys(["kill -9 of the leader: no write succeeds for, ms", "the same: slowest write, ms", "the same: failed writes"]),
               kill_leader)


def start_cluster(work: Sandbox, path: str, size: int) -> Cluster:
    release = types.SimpleNamespace(etcd=shutil.which(path) or path, ours=False)
    cluster = work.cluster([release] * size, "--log-level=error", "--quota-backend-bytes=8589934592", "--snapshot-count=10000",
                           network=work.network(slow=True)).start()
    cluster.leader().client.grant(100000, LEASE)
    cluster.leader().client.put(KEY)
    return cluster


def main() -> int:
    parser = argparse.ArgumentParser()
    parser.add_argument("--ours", required=True)
    parser.add_argument("--peer", default=os.environ.get("BENCH_PEER"))
    parser.add_argument("--members", default="3,5")
    parser.add_argument("--trips", default="1,10,50", help="round trips in milliseconds")
    parser.add_argument("--seconds", type=int, default=3)
    parser.add_argument("--megabytes", type=int, default=1024, help="of the snapshot that is sent at the last distance; 0: none")
    options = parser.parse_args()
    end_on_signal()
    steps = Steps("distance")
    for size in map(int, options.members.split(",")):
        with Sandbox() as work:
            table = Table([start_cluster(work, path, size) for path in (options.ours, options.peer) if path], steps)
            sync = fdatasync_time(work.folder)
            for trip in map(float, options.trips.split(",")):
                for cluster in table.clusters:
                    cluster.network.delay(trip / 2)
                measure_distance(table, options.seconds, sync)
            if options.megabytes and size == 3:
                table.rows({f"a new member gets {options.megabytes} MiB, s": None}, send_snapshot, options.megabytes)
    return steps.status()


if __name__ == "__main__":
    raise SystemExit(main())
