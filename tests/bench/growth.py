#!/usr/bin/python3
"""Measures how the server's processor time and memory grow with a job: each is done at a tenth of its size, and then in full.

  usage: growth.py --ours DIR/etcd [--only watchers,leases,users]

Memory is the anonymous part after the step, so without the pages of the database.
A growth of 10 is in proportion to the job. No result makes the program fail.
"""
import argparse
import itertools
import time
from collections.abc import Callable, Iterable, Iterator

from servers import Sandbox, Server, Steps, end_on_signal
from tail import program

# isort: split
from harness import wire

# A job yields the name of each step when it has done it.
Job = Callable[[Server, int], Iterator[str]]


def restart(server: Server) -> str:
    server.stop()
    server.start()
    return "start again"


def watchers(server: Server, count: int) -> Iterator[str]:
    program("bench_watch", server.address, 100, count, 10)
    yield "create, and send each ten events"


def leases(server: Server, count: int) -> Iterator[str]:
    program("bench_load", server.address, count, 16, 10 + count // 15000)
    yield "grant, each with a key"
    server.client.leases_()
    yield "list"
    yield restart(server)
    while server.client.get(b"\0", range_end=b"\0", limit=1, keys_only=True).count:
        time.sleep(count / 200000)
    yield "expire"


def call_all(server: Server, method: str, requests: Iterable[dict[int, object]]) -> None:
    call, rest = server.client.channel.unary_unary(f"/etcdserverpb.Auth/{method}"), iter(requests)
    while batch := list(itertools.islice(rest, 100)):
        for future in [call.future(wire.message(fields)) for fields in batch]:
            future.result()


def users(server: Server, count: int) -> Iterator[str]:
    names = [b"name-%d" % (i * 7919 % count) for i in range(count)]
    call_all(server, "RoleAdd", ({1: name} for name in names))
    call_all(server, "RoleGrantPermission", ({1: name, 2: wire.message({1: 2, 2: name})} for name in names))
    call_all(server, "UserAdd", ({1: name, 3: wire.message({1: 1})} for name in names))
    call_all(server, "UserGrantRole", ({1: name, 2: name} for name in names))
    yield "add, each with a role"
    yield restart(server)
    call_all(server, "RoleDelete", ({1: name} for name in names))
    call_all(server, "UserDelete", ({1: name} for name in names))
    yield "delete"


def measure(path: str, job: Job, size: int) -> dict[str, tuple[float, float]]:
    """Returns the processor seconds and the megabytes of each step."""
    results = {}
    with Sandbox() as work:
        server = Server("growth", path, work)
        server.start()
        pid, before = server.pid, server.processor_time()
        for step in job(server, size):
            now = server.processor_time()
            results[step] = now - (before if server.pid == pid else 0), server.memory("RssAnon") / 2**20
            pid, before = server.pid, now
    return results


def compare(path: str, job: Job, size: int) -> None:
    tenth, full = (measure(path, job, part) for part in (size // 10, size))
    print(f"\n{f'{job.__name__}: {size}':36}{'s: a tenth':>12}{'full':>8}{'growth':>8}{'MB: a tenth':>14}{'full':>8}")
    for step, (seconds, megabytes) in tenth.items():
        growth = f"{full[step][0] / seconds:.1f}" if seconds >= 0.05 else ""  # the kernel counts in hundredths
        print(f"  {step:34}{seconds:12.2f}{full[step][0]:8.2f}{growth:>8}{megabytes:14.0f}{full[step][1]:8.0f}", flush=True)


def main() -> int:
    parser = argparse.ArgumentParser()
    parser.add_argument("--ours", required=True)
    parser.add_argument("--only", default="")
    options = parser.parse_args()
    end_on_signal()
    steps = Steps("growth")
    for job, size in (watchers, 100_000), (users, 10_000), (leases, 1_000_000):
        if job.__name__ in (options.only or job.__name__).split(","):
            steps.attempt(job.__name__, compare, options.ours, job, size)
    return steps.status()


if __name__ == "__main__":
    raise SystemExit(main())
