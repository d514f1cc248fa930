#!/usr/bin/python3
"""Compares servers under etcd's own `benchmark` tool and Go client, with values of Kubernetes' sizes.

  usage: go_client.py --ours DIR/etcd [--peer etcd] [--rounds N] [--setups one,tls,three] [--only WORD,...]

Each round starts new clusters, which get the loads in turns, at their leaders. The figures are medians. CPU times are those of a
whole load, with the work that a server does after its last answer. The floor is bench_floor: it gets the same bytes, in batches of
all the requests that the load has in flight. No result makes the program fail.
"""
import argparse
import collections
import contextlib
import os
import re
import resource
import shutil
import statistics
import time
import types
from pathlib import Path
from typing import NamedTuple

from floor import start_floor
from servers import Failure, Sandbox, Steps, end_on_signal, in_turns, run_program
from tail import PROGRAMS

# isort: split
from harness.certificates import Certificates
from harness.cluster import Cluster

SMALL, EVENT = 64, 52  # bytes of a small request or answer, and of one of the tool's events


class Load(NamedTuple):
    name: str
    words: str  # for the tool; the number of requests follows
    requests: int
    batch: int  # requests in one step of the floor
    written: int = 0  # bytes of a request that are stored
    sent: int = SMALL  # bytes that clients get for a request
    results: int = 1  # what the tool counts for a request


WATCH = "watch --conns 4 --clients 10 --streams 10"
FILL = Load("puts of 2 kB, 100 clients", "put --conns 4 --clients 100 --key-space-size 20000 --sequential-keys --val-size 2000 --total",
            20000, 100, 2000)
LOADS = [
    Load("500 watchers of one key", f"{WATCH} --watch-per-stream 50 --put-total", 1000, 10, SMALL, 500 * EVENT, 500),
    Load("10 watchers of one key", f"{WATCH} --watch-per-stream 1 --put-total", 5000, 10, SMALL, 10 * EVENT, 10),
    FILL,
    Load("pages of 500 values of 2 kB", "range --prefix --limit 500 --conns 4 --clients 8 --total", 600, 1, sent=500 * 2000),
    Load("puts of 500 kB", "put --conns 2 --clients 4 --val-size 500000 --total", 300, 4, 500000),
]


class Setup(NamedTuple):
    title: str
    members: int
    tls: bool


SETUPS = {"one": Setup("one member", 1, False), "tls": Setup("one member, mutual TLS", 1, True),
          "three": Setup("three members, mutual TLS", 3, True)}


class Result(NamedTuple):
    rate: float
    server: float  # seconds of CPU time, like the following
    client: float
    busiest: float


def thread_seconds(pids: list[int]) -> dict[Path, float]:
    seconds: dict[Path, float] = collections.defaultdict(float)
    for pid in pids:
        for task in Path(f"/proc/{pid}/task").iterdir():
            with contextlib.suppress(OSError):
                seconds[task] = int((task / "schedstat").read_text().split()[0]) / 1e9
    return seconds


def wait_for_rest(pids: list[int]) -> None:
    """Waits until the processes use less than a twentieth of a core each, for longer than the pause between two commits."""
    pause = 0.15
    for _ in range(30):
        before = sum(thread_seconds(pids).values())
        time.sleep(pause)
        if sum(thread_seconds(pids).values()) - before < len(pids) * pause / 20:
            return


def client_seconds() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def command(cluster: Cluster, load: Load) -> list[object]:
    leader = cluster.leader()
    return [os.path.join(PROGRAMS, "benchmark"), *load.words.split(), load.requests, f"--endpoints={leader.endpoint}",
            *(leader.security.tool_flags() if leader.security else [])]


def measure(cluster: Cluster, load: Load) -> Result:
    words, pids = command(cluster, load), [member.pid for member in cluster.members]
    before, client_before = thread_seconds(pids), client_seconds()
    report = run_program(words, timeout=300)
    if "Error distribution" in report:
        raise Failure(report.partition("Error distribution:")[2].strip())

    wait_for_rest(pids)
    threads = [seconds - before[thread] for thread, seconds in thread_seconds(pids).items()]
    return Result(float(re.findall(r"Requests/sec:\s+(\S+)", report)[-1]), sum(threads), client_seconds() - client_before, max(threads))


def measure_floor(setup: Setup, load: Load) -> float:
    """The CPU seconds of the leader, which passes the written bytes on, and of its followers."""
    writes = load.written > 0
    followers = setup.members - 1 if writes else 0
    with start_floor() as floor:
        before = sum(thread_seconds([floor.pid]).values())
        for _ in range(load.requests // load.batch):
            for sent in [load.batch * (load.sent + followers * load.written)] + [SMALL] * followers:
                floor.step(load.batch * max(load.written, SMALL), sent, writes, writes, setup.tls)
        return sum(thread_seconds([floor.pid]).values()) - before


def start_cluster(work: Sandbox, path: str, setup: Setup, certificates: Certificates | None = None) -> Cluster:
    release = types.SimpleNamespace(etcd=shutil.which(path) or path, ours=False)
    security = certificates.security(mutual=True, peers=True) if setup.tls and certificates else None
    cluster = work.cluster([release] * setup.members, "--log-level=error", security=security)
    for member in cluster.members:
        if setup.tls:  # etcd is much slower if a TLS port also serves HTTP
            member.flags.append(f"--listen-client-http-urls=https://127.0.0.1:{work.port()}")
        work.defer(member.kill)
    return cluster.start()


def print_row(load: Load, medians: list[Result], floor: float) -> None:
    rates, *times = zip(*medians, strict=True)
    cells = [[f"{rate:.0f}" for rate in rates], *([f"{seconds * 1e3:.0f}" for seconds in column] for column in times)]
    ours, peer = medians[0], medians[-1]
    ratios = f"{ours.rate / peer.rate:8.2f}{ours.server / peer.server:8.2f}" if len(medians) > 1 else ""
    print(f"{load.name:30}{''.join(' / '.join(cell).rjust(20) for cell in cells)}{floor * 1e3:10.0f}{ratios}", flush=True)


def compare(setup: Setup, loads: list[Load], options: argparse.Namespace, certificates: Certificates) -> None:
    paths = [path for path in (options.ours, options.peer) if path]
    results: dict[Load, list[list[Result]]] = {load: [[] for _ in paths] for load in loads}
    floors: dict[Load, list[float]] = {load: [] for load in loads}
    for number in range(options.rounds):
        with Sandbox() as work:
            clusters = [start_cluster(work, path, setup, certificates) for path in paths]
            for load in loads:
                for i, cluster in in_turns(clusters, number):
                    results[load][i].append(measure(cluster, load))
                floors[load].append(measure_floor(setup, load))

    medians = {load: [Result(*map(statistics.median, zip(*rounds, strict=True))) for rounds in results[load]] for load in loads}
    print(f"\n{setup.title:30}{'rate, ours / peer':>20}{'server CPU, ms':>20}{'client CPU, ms':>20}{'busiest thread, ms':>20}"
          f"{'floor, ms':>10}{'rate ÷':>8}{'CPU ÷':>8}")
    for load in loads:
        print_row(load, medians[load], statistics.median(floors[load]))


def choose_loads(words: list[str]) -> list[Load]:
    """Those with one of the words in their names. Lists need the keys that FILL writes."""
    loads = [load for load in LOADS if any(word in load.name for word in words)]
    if FILL not in loads and any(load.written == 0 for load in loads):
        loads.insert(0, FILL)
    return loads


def main() -> int:
    parser = argparse.ArgumentParser()
    parser.add_argument("--ours", required=True)
    parser.add_argument("--peer", default=os.environ.get("BENCH_PEER"))
    parser.add_argument("--rounds", type=int, default=4)
    parser.add_argument("--setups", default=",".join(SETUPS))
    parser.add_argument("--only", default="", help="the loads with one of these words in their names")
    options = parser.parse_args()
    loads = choose_loads(options.only.split(","))

    end_on_signal()
    steps = Steps("go_client")
    with Sandbox() as work:
        certificates = Certificates(work.folder)
        for name in options.setups.split(","):
            steps.attempt(SETUPS[name].title, compare, SETUPS[name], loads, options, certificates)
    return steps.status()


if __name__ == "__main__":
    raise SystemExit(main())
