#!/usr/bin/python3
"""Measures what a member of three costs at the load that most clusters have, beside a real etcd and beside the floor.

  usage: footprint.py --ours DIR/etcd [--peer etcd] [--seconds S] [--syncs 0,5]

The clusters run one after the other, with default options, and the load goes to the leader. Each figure is the mean of the
members, per second. The device's bytes are those of all programs, so run it on a quiet machine. The floor is bench_floor: one
thread that gets a message, writes, syncs and answers, and gets ten heartbeats a second when it has no other load.

--syncs lists the milliseconds that slow_sync adds to each sync, together with one wake-up. No result makes the program fail.
"""
import argparse
import collections
import itertools
import os
import queue
import random
import shutil
import tempfile
import threading
import time
import types
from collections.abc import Callable, Iterator
from pathlib import Path

from floor import start_floor
from servers import Failure, Sandbox, Steps, end_on_signal
from tail import PROGRAMS

# isort: split
from harness.client import Client, grpc, put_op, range_op, rpc

KEYS, VALUE_BYTES, RATE, WATCHERS, KINDS = 2000, 1500, 50, 100, 20
REST_SECONDS = 8  # after the keys are written; meanwhile the log prepares its next segment
FIGURES = "processor, ms", "wake-ups", "kB to the device", "kB by /proc/PID/io"
IDLE, FEW_PUTS, PUTS, KUBERNETES = "idle", f"{RATE // 10} puts a second", f"{RATE} puts a second", "a small Kubernetes"

Step = Callable[[], object]
Results = dict[str, list[float]]


def device_bytes() -> int:
    device = os.stat(tempfile.gettempdir()).st_dev
    counters = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat")
    return 512 * int(counters.read_text().split()[6]) if counters.exists() else 0


def counters(pids: list[int]) -> list[float]:
    """FIGURES, since the processes began."""
    ran = woken = charged = 0
    for pid in pids:
        for task in Path(f"/proc/{pid}/task").iterdir():
            ran += int((task / "schedstat").read_text().split()[0])
            woken += int((task / "status").read_text().partition("\nvoluntary_ctxt_switches:")[2].split()[0])
        charged += int(Path(f"/proc/{pid}/io").read_text().partition("\nwrite_bytes:")[2].split()[0])
    return [ran / 1e6, woken, device_bytes() / 1e3, charged / 1e3]


def measure(pids: list[int], step: Step, rate: int, seconds: int) -> list[float]:
    """Takes `rate` steps a second."""
    os.sync()
    before, began = counters(pids), time.monotonic()
    for done in range(1, rate * seconds + 1):
        step()
        time.sleep(max(0, began + done / rate - time.monotonic()))
    took = time.monotonic() - began
    return [(now - then) / took / len(pids) for now, then in zip(counters(pids), before, strict=True)]


def prefix(kind: int) -> bytes:
    return b"/registry/kind-%02d/" % (kind % KINDS)


def key(number: int) -> bytes:
    return prefix(number) + b"default/object-%04d" % number


def whole(kind: int) -> dict[str, bytes]:
    return {"key": prefix(kind), "range_end": prefix(kind)[:-1] + b"0"}


class Kubernetes:
    """In each second: 20 updates by compare-and-swap, 2 events with a lease, 25 gets, 2 lists of 100 objects and a renewal. Five of
    the 100 watchers get each change. Every ten seconds it compacts, and takes a new lease."""

    def __init__(self, client: Client) -> None:
        self.client, self.lease, self.compacted = client, client.grant(60).ID, client.revision()
        self.revisions = {kv.key: kv.mod_revision for kv in client.everything(keys_only=True).kvs}
        requests: queue.SimpleQueue[object] = queue.SimpleQueue()
        for watcher in range(WATCHERS):
            requests.put(rpc.WatchRequest(create_request=rpc.WatchCreateRequest(prev_kv=True, **whole(watcher))))
        self.end_requests = lambda: requests.put(None)
        self.stream = client.watch(iter(requests.get, None))
        collections.deque(itertools.islice(self.stream, WATCHERS), 0)
        threading.Thread(target=self.follow, daemon=True).start()
        second: list[Step] = [*[self.update] * 20, *[self.report] * 2, *[self.get] * 25, *[self.list] * 2, self.renew]
        random.Random(1).shuffle(second)
        self.steps: Iterator[Step] = itertools.cycle([*second * 5, self.tidy, *second * 5][:-1])

    def follow(self) -> None:
        try:
            collections.deque(self.stream, 0)
        except grpc.RpcError:
            self.end_requests()

    def update(self) -> None:
        name = key(random.randrange(KEYS))
        unchanged = rpc.Compare(key=name, target=rpc.Compare.MOD, mod_revision=self.revisions[name])
        answer = self.client.txn(compare=[unchanged], success=[put_op(name, os.urandom(VALUE_BYTES))], failure=[range_op(name)])
        self.revisions[name] = answer.header.revision

    def report(self) -> None:
        self.client.put(b"/registry/events/" + os.urandom(8).hex().encode(), os.urandom(500), lease=self.lease)

    def get(self) -> None:
        self.client.get(key(random.randrange(KEYS)))

    def list(self) -> None:
        self.client.range(**whole(random.randrange(KINDS)))

    def renew(self) -> None:
        self.client.keep_alive(self.lease)

    def tidy(self) -> None:
        self.client.compact(self.compacted, physical=False)
        self.lease, self.compacted = self.client.grant(60).ID, self.client.revision()


def slow_syncs(milliseconds: int) -> list[str]:
    """The words before a program."""
    return [os.path.join(PROGRAMS, "slow_sync"), str(milliseconds)] if milliseconds else []


def measure_cluster(path: str, sync: int, seconds: int) -> Results:
    release = types.SimpleNamespace(etcd=shutil.which(path) or path, ours=False)
    with Sandbox() as work:
        cluster = work.cluster([release] * 3, wrapper=slow_syncs(sync)).start()
        client, pids = cluster.leader().client, [member.pid for member in cluster.members]

        def put() -> None:
            client.put(key(random.randrange(KEYS)), os.urandom(VALUE_BYTES))
        try:
            for _ in range(2):
                client.fill((key(number), os.urandom(VALUE_BYTES)) for number in range(KEYS))
                time.sleep(REST_SECONDS)
                put()
            time.sleep(REST_SECONDS)
            results = {IDLE: measure(pids, lambda: None, 1, seconds), FEW_PUTS: measure(pids, put, RATE // 10, seconds),
                       PUTS: measure(pids, put, RATE, seconds)}
            kubernetes = Kubernetes(client)
            results[KUBERNETES] = measure(pids, lambda: next(kubernetes.steps)(), RATE, seconds)
        except grpc.RpcError as error:
            raise Failure(f"{path}: {error.details()}") from None
        kubernetes.stream.cancel()
        return results


def measure_floor(sync: int, seconds: int) -> Results:
    with start_floor(*slow_syncs(sync)) as floor:
        pids = [floor.pid]

        def send(size: int) -> None:
            floor.step(size, logged=size == VALUE_BYTES)
        turns = itertools.cycle([1, 1, VALUE_BYTES])
        return {IDLE: measure(pids, lambda: send(1), 10, seconds), FEW_PUTS: measure(pids, lambda: send(next(turns)), 15, seconds),
                PUTS: measure(pids, lambda: send(VALUE_BYTES), RATE, seconds)}


def print_table(sync: int, ours: Results, peer: Results, floor: Results) -> None:
    print(f"\n{f'for each member and second; {sync} ms added to a sync':50}{'ours':>10}{'peer':>10}{'floor':>10}  ours/peer")
    for load in IDLE, FEW_PUTS, PUTS, KUBERNETES:
        for i, figure in enumerate(FIGURES):
            cells = "".join(f"{results[load][i]:10.1f}" if load in results else " " * 10 for results in (ours, peer, floor))
            ratio = f"{ours[load][i] / peer[load][i]:11.2f}" if ours and peer and peer[load][i] else ""
            print(f"{f'{load}: {figure}':50}{cells}{ratio}", flush=True)


def main() -> int:
    parser = argparse.ArgumentParser()
    parser.add_argument("--ours", required=True)
    parser.add_argument("--peer", default=os.environ.get("BENCH_PEER"))
    parser.add_argument("--seconds", type=int, default=20, help="of each load")
    parser.add_argument("--syncs", default="0,5")
    options = parser.parse_args()
    end_on_signal()
    steps = Steps("footprint")
    for sync in map(int, options.syncs.split(",")):
        ours, peer = (path and steps.attempt(path, measure_cluster, path, sync, options.seconds) or {} for path in (options.ours, options.peer))
        print_table(sync, ours, peer, steps.attempt("the floor", measure_floor, sync, options.seconds) or {})
    return steps.status()


if __name__ == "__main__":
    raise SystemExit(main())
