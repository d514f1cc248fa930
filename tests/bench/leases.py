#!/usr/bin/python3
"""Finds how many leases three members keep alive for etcd's Go client, if they are far apart.

  usage: leases.py --ours DIR/etcd [--peer etcd] [--trip MS] [--ttl SECONDS] [--first COUNT]

The number of leases is doubled until one is lost, each time in a new cluster. The client talks to the leader, and then to a follower,
which has to pass the renewals on. Like distance.py, this needs root. No result makes the program fail.
"""
import argparse
import os

from distance import at, start_cluster
from servers import Sandbox, Steps, end_on_signal
from tail import program

FEWEST = 1000


def keeps_alive(path: str, place: str, count: int, options: argparse.Namespace) -> bool:
    with Sandbox() as work:
        cluster = start_cluster(work, path, 3)
        cluster.network.delay(options.trip / 2)
        lost = int(program("leases", "-endpoint", at(cluster, place).address, "-count", count, "-ttl", options.ttl))
        for member in cluster.members:
            member.kill()
    print(f"  {path}: {lost} of {count} lost", flush=True)
    return lost == 0


def most_leases(path: str, place: str, options: argparse.Namespace) -> int:
    count = options.first
    while count >= FEWEST and not keeps_alive(path, place, count, options):
        count //= 2
    while count >= options.first and keeps_alive(path, place, 2 * count, options):
        count *= 2
    return count if count >= FEWEST else 0


def main() -> int:
    parser = argparse.ArgumentParser()
    parser.add_argument("--ours", required=True)
    parser.add_argument("--peer", default=os.environ.get("BENCH_PEER"))
    parser.add_argument("--trip", type=float, default=10, help="the round trip between members")
    parser.add_argument("--ttl", type=int, default=5)
    parser.add_argument("--first", type=int, default=64000)
    options = parser.parse_args()
    end_on_signal()
    steps = Steps("leases")
    for place in "the leader", "a follower":
        counts = [steps.attempt(path, most_leases, path, place, options) for path in (options.ours, options.peer) if path]
        print(f"leases of {options.ttl} s that stay alive at {place}, ours / peer: {' / '.join(map(str, counts))}", flush=True)
    return steps.status()


if __name__ == "__main__":
    raise SystemExit(main())
