#!/usr/bin/python3
"""Measures what one rude client does to a polite one, on three members with 25 MB of values.

  usage: neighbours.py --ours DIR/etcd [--peer etcd] [--seconds S] [--factor N] [--only LOAD,...]

The rude client is h2load at a follower, with a fixed number of requests under way; --factor multiplies it. Two polite clients,
one at the same member and one at the other follower, each do a put and a get every 20 ms, and give a call two seconds. A slow
round also counts for those that it has displaced. The rude rate counts successful calls, and memory is the largest RssAnon of
a member. Each load gets a new cluster, first of ours and then of the peer. No result makes the program fail.
"""
import argparse
import os
import statistics
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any, NamedTuple

from bench import Three
from servers import Sandbox, Server, end_on_signal, frame

# isort: split
from harness.client import grpc, put_op

PAUSE, WARM_UP = 0.02, 1.5
ALL: dict[int, Any] = {1: b"/data/", 2: b"/data0"}
SMALL_PUT = {1: b"/rude", 2: bytes(100)}
ALL_ARE_OLD = {1: 2, 2: 2, 3: b"/data/", 6: 1 << 40, 64: b"/data0"}


class Load(NamedTuple):
    method: str
    request: dict[int, Any]
    connections: int
    depth: int
    watchers: int = 0


LOADS = {
    "nothing": Load("Range", {}, 0, 0),
    "small-puts": Load("Put", SMALL_PUT, 20, 500),
    "large-puts": Load("Put", {1: b"/rude", 2: os.urandom(1000000)}, 10, 30),
    "wide-txns": Load("Txn", {2: [{2: {1: b"/rude/%d" % i, 2: bytes(100)}} for i in range(128)]}, 20, 100),
    "lock-among-many": Load("Txn", {2: [{2: SMALL_PUT}, {1: ALL | {3: 1, 5: 1, 6: 2}}]}, 10, 20),
    "compare-a-prefix": Load("Txn", {1: ALL_ARE_OLD, 2: {2: SMALL_PUT}}, 10, 20),
    "whole-lists": Load("Range", ALL, 10, 5),
    "sorted-top-one": Load("Range", ALL | {3: 1, 5: 2, 6: 3}, 10, 20),
    "read-only-compares": Load("Txn", {1: ALL_ARE_OLD}, 10, 20),
    "large-gets": Load("Range", {1: b"/large"}, 10, 100),
    "writes-that-list": Load("Txn", {2: [{2: SMALL_PUT}, {1: ALL | {3: 5000}}]}, 10, 20),
    "many-connections": Load("Put", {1: b"/rude", 2: bytes(100000)}, 300, 1),
    "watched-puts": Load("Put", SMALL_PUT, 10, 100, watchers=1000),
}


class Experience(NamedTuple):
    median: float  # milliseconds
    rounds: int    # that succeeded
    failures: int


def be_polite(member: Server, end: float) -> Experience:
    rounds: list[float] = []
    failures = 0
    with member.connect(timeout=2) as client:
        while (began := time.monotonic()) < end:
            try:
                client.put(b"/polite", bytes(100))
                client.get(b"/polite")
            except grpc.RpcError:
                failures += 1
            rounds.append(time.monotonic() - began)
            time.sleep(PAUSE)
    due = [took for took in rounds for _ in range(1 + int(took / PAUSE))]
    return Experience(1000 * statistics.median(due), len(rounds) - failures, failures)


def h2load(sandbox: Sandbox, member: Server, method: str, body: bytes, connections: int, depth: int) -> None:
    path = sandbox.path(method.replace("/", "-"))
    path.write_bytes(body)
    process = sandbox.spawn("h2load", "-D3600", f"-c{connections}", f"-m{depth}", f"-d{path}", "-Hcontent-type: application/grpc",
                            "-Hte: trailers", f"{member.endpoint}/etcdserverpb.{method}")
    sandbox.defer(process.kill)


def measure(sandbox: Sandbox, program: str, load: Load, seconds: int) -> str:
    cluster = Three("m", program, sandbox)
    sandbox.defer(cluster.kill)
    cluster.start()
    same, other = (member for member in cluster.members if member.port != cluster.port)
    same.client.put(b"/large", bytes(1000000))
    for batch in range(500):
        same.client.txn(success=[put_op(b"/data/%d/%d" % (batch, i), bytes(500)) for i in range(100)])
    if load.watchers:
        h2load(sandbox, same, "Watch/Watch", frame({1: {1: b"/rude"}}), 10, load.watchers // 10)
    if load.connections:
        h2load(sandbox, same, f"KV/{load.method}", frame(load.request), load.connections, load.depth)

    def peak_until(end: float) -> int:
        peak = 0
        while time.monotonic() < end:
            peak = max(peak, *(member.memory("RssAnon") for member in cluster.members))
            time.sleep(0.1)
        return peak

    def succeeded() -> tuple[float, float]:
        return same.metric("grpc_server_handled_total", default=0, grpc_code="OK", grpc_method=load.method), time.monotonic()

    peak = peak_until(time.monotonic() + WARM_UP)
    calls_before, began = succeeded()
    with ThreadPoolExecutor() as pool:
        clients = [pool.submit(be_polite, member, began + seconds) for member in (same, other)]
        peak = max(peak, peak_until(began + seconds))
    calls, ended = succeeded()
    here, there = (client.result() for client in clients)
    rate = (calls - calls_before - here.rounds * (load.method != "Txn")) / (ended - began)
    return f"{here.median:9.1f} {there.median:9.1f} {here.failures + there.failures:7} {rate:9.0f} {peak / 1e6:6.0f}"


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--ours", required=True)
    parser.add_argument("--peer", default=os.environ.get("BENCH_PEER"))
    parser.add_argument("--seconds", type=int, default=4)
    parser.add_argument("--factor", type=int, default=1)
    parser.add_argument("--only", default="")
    options = parser.parse_args()
    end_on_signal()
    print(f"{'':24} {'same, ms':>9} {'other, ms':>9} {'failed':>7} {'rude/s':>9} {'MB':>6}")
    for name in options.only.split(",") if options.only else LOADS:
        load = LOADS[name]._replace(depth=LOADS[name].depth * options.factor)
        for whose, program in ("ours", options.ours), ("peer", options.peer):
            if program:
                with Sandbox() as sandbox:
                    print(f"{name:19} {whose} {measure(sandbox, os.path.abspath(program), load, options.seconds)}", flush=True)


if __name__ == "__main__":
    main()
