#!/usr/bin/python3
"""Measures the work that a server cannot spread over its cores, and estimates from it the rates on larger machines.

  usage: serial.py [--rounds N] [--only WORD,...] [--profile] ETCD...

A stage is work that only one thread at a time can do, such as running our node, or applying entries in etcd. Stages run beside
each other, so the busiest one limits the rate. Several threads take turns in a stage, so the kernel cannot tell its CPU time.
Instead, perf samples the server's stacks, and STAGES says to which stage a stack belongs. The servers need their symbols.

Each server is one member. They get the loads of go_client.py in turns, and the figures are medians of the rounds. Times are
microseconds of CPU time for one event, listed value or write. The estimates assume that all other work spreads evenly, and that
disk and network keep up. --profile adds the functions in which the busiest stage spends its time.
"""
import argparse
import collections
import os
import statistics
from typing import NamedTuple

import go_client
from servers import Failure, Sandbox, Steps, end_on_signal, in_turns, run_program
from tail import PROGRAMS

# isort: split
from harness.cluster import Cluster

CORES = 8, 32
SAMPLE_MICROSECONDS = 250
PAGE = 500  # values
UPDATES = "Kubernetes' updates, 100 clients"
UPDATE_SECONDS = 2

# A stack belongs to the stage of the innermost function whose name ends like one of these.
STAGES = {
    "run_once": "node",  # server/engine/engine.c
    "member_log_write": "log",
    "commit_batch": "commit",
    "schedule.(*fifo).run": "apply",  # etcd
    "backend.(*backend).run": "apply",  # it commits with the lock that applying needs
    "mvcc.(*watchableStore).syncWatchersLoop": "apply",  # likewise
    "mvcc.(*watchableStore).syncVictimsLoop": "apply",
    "(*node).run": "raft",
    "(*raftNode).start.func1": "log",
    "LinearizableReadLoop": "reads",
    "linearizableReadLoop": "reads",
}


class Profile(NamedTuple):
    """In microseconds for one unit of the load."""

    total: float
    stages: dict[str, collections.Counter[str]]  # by the function that was running


def stage_of(stack: list[str]) -> str | None:
    return next((stage for function in stack for ending, stage in STAGES.items() if function.endswith(ending)), None)


def sample(cluster: Cluster, words: list[object]) -> tuple[list[list[str]], str]:
    """Runs the command. Returns the server's stacks meanwhile, each with the innermost function first, and the command's output."""
    server, samples = cluster[0], cluster.sandbox.path("perf.data")
    is_ours = "cetcd" in run_program([server.release.etcd, "--version"])
    unwinding = "dwarf,16384" if is_ours else "fp"  # Go keeps frame pointers
    output = run_program(["perf", "record", "--no-buildid-cache", "--mmap-pages=32M", "--event=cpu-clock",
                          f"--count={SAMPLE_MICROSECONDS * 1000}", f"--call-graph={unwinding}", f"--output={samples}",
                          f"--pid={server.pid}", "--", *words], timeout=300)
    text = run_program(["perf", "script", "--no-inline", "--fields=ip,sym", f"--input={samples}"])
    samples.unlink()
    stacks = [stack.strip().splitlines() for stack in text.strip().split("\n\n")]
    return [[line.split(maxsplit=1)[-1] for line in stack] for stack in stacks], output


def measure(cluster: Cluster, name: str) -> Profile:
    if name == UPDATES:
        stacks, output = sample(cluster, [os.path.join(PROGRAMS, "bench_kubernetes"), cluster[0].address, 100, UPDATE_SECONDS])
        units = float(output.split()[0]) * UPDATE_SECONDS
    else:
        load = next(load for load in go_client.LOADS if load.name == name)
        stacks, _ = sample(cluster, go_client.command(cluster, load))
        units = load.requests * (load.results if load.written else PAGE)

    stages: dict[str, collections.Counter[str]] = collections.defaultdict(collections.Counter)
    for stack in stacks:
        if stage := stage_of(stack):
            stages[stage][stack[0]] += SAMPLE_MICROSECONDS / units
    if not stages:
        raise Failure(f"perf has seen no stage of {cluster[0].release.etcd}; it needs its symbols")
    go_client.wait_for_rest([cluster[0].pid])
    return Profile(len(stacks) * SAMPLE_MICROSECONDS / units, stages)


def print_row(path: str, rounds: list[Profile], shows_functions: bool) -> None:
    def times_in(stage: str) -> list[float]:
        return [profile.stages[stage].total() for profile in rounds]

    busiest = max({stage for profile in rounds for stage in profile.stages}, key=lambda stage: statistics.median(times_in(stage)))
    times = times_in(busiest)
    serial, total = statistics.median(times), statistics.median(profile.total for profile in rounds)
    rates = "".join(f"{1e6 / max(serial, total / cores):12.0f}" for cores in CORES)
    print(f"{total:12.3f}{busiest:>9}{serial:10.3f}{f'{min(times):.3f}-{max(times):.3f}':>20}{serial / total:7.0%}{rates}  {path}")

    if shows_functions:
        functions = sum((profile.stages[busiest] for profile in rounds), collections.Counter())
        for function, microseconds in functions.most_common(25):
            print(f"{microseconds / len(rounds):31.3f}  {function}")


def compare(names: list[str], options: argparse.Namespace) -> None:
    profiles: dict[str, list[list[Profile]]] = {name: [[] for _ in options.servers] for name in names}
    for number in range(options.rounds):
        with Sandbox() as work:
            clusters = [go_client.start_cluster(work, path, go_client.SETUPS["one"]) for path in options.servers]
            for name in names:
                for i, cluster in in_turns(clusters, number):
                    profiles[name][i].append(measure(cluster, name))

    print(f"{'CPU time':>12}{'stage':>9}{'its time':>10}{'least-most':>20}{'share':>7}" + "".join(f"{cores:6} cores" for cores in CORES))
    for name in names:
        print(name)
        for path, rounds in zip(options.servers, profiles[name], strict=True):
            print_row(path, rounds, options.profile)


def main() -> int:
    parser = argparse.ArgumentParser()
    parser.add_argument("servers", nargs="+", metavar="ETCD")
    parser.add_argument("--rounds", type=int, default=4)
    parser.add_argument("--only", default="", help="the loads with one of these words in their names")
    parser.add_argument("--profile", action="store_true")
    options = parser.parse_args()
    words = options.only.split(",")
    names = [load.name for load in go_client.choose_loads(words)]
    if any(word in UPDATES for word in words):
        names.append(UPDATES)

    end_on_signal()
    steps = Steps("serial")
    steps.attempt("the stages", compare, names, options)
    return steps.status()


if __name__ == "__main__":
    raise SystemExit(main())
