"""Compares this build with controls, seed by seed. Exits with 1 if a loss was repeated, or a seed could not be run."""
import argparse
import collections
import contextlib
import signal
import sys
import threading
import time
from pathlib import Path

import pytest
from harness.programs import ETCD35, ETCD36, ETCD37, LAST_RELEASE, OURS, Release
from servers import Failure

from . import scenario, trial
from .verdict import figures_of, judge, pair_up

REPEATS = 2  # of a loss, before it is reported; client libraries choose their delays and windows at random
Figure = tuple[Release, str, str]  # the control, the stream and the figure's name
Results = dict[Figure, tuple[float, float]]  # our value and the control's


def release_in(folder: str) -> Release:
    return Release(folder, Path(folder).resolve)


def newest_etcd() -> Release:
    for release in ETCD37, ETCD36, ETCD35:
        with contextlib.suppress(pytest.skip.Exception):
            if release.folder:
                return release
    sys.exit("compare: there is no etcd to compare with: run tests/get-etcd, or set ETCD37_BIN")


def measure(chosen: scenario.Scenario, ours: Release, controls: list[Release]) -> Results:
    own, *others = trial.run(chosen, ours, controls)
    silence = figures_of([], 0, chosen.seconds, chosen.faults_end)
    return {(control, stream, name): values for control, theirs in zip(controls, others, strict=True) for stream in sorted({*own, *theirs})
            for name, values in pair_up(own.get(stream, silence), theirs.get(stream, silence)).items()}


def losses_in(results: Results) -> set[Figure]:
    return {figure for figure, values in results.items() if judge(figure[-1], *values) == "worse"}


def compare(chosen: scenario.Scenario, options: argparse.Namespace, counts: dict[Release, collections.Counter[str]]) -> None:
    first = measure(chosen, options.ours, list(counts))
    losses = losses_in(first)
    for _ in range(REPEATS):
        if losses:
            losses &= losses_in(measure(chosen, options.ours, list({control for control, _, _ in losses})))
    for (control, stream, name), (ours, theirs) in first.items():
        verdict = judge(name, ours, theirs)
        if verdict == "worse" and (control, stream, name) not in losses and name != "wrong answers":
            verdict = "not repeated"
        counts[control][verdict] += 1
        if verdict == "worse" or options.verbose:
            print(f"  {verdict}: {stream}: {name} {ours:.2f}, on {control} {theirs:.2f}", flush=True)


def main() -> int:
    parser = argparse.ArgumentParser(prog="tests/compare/run", description=__doc__)
    parser.add_argument("--seed", type=int, default=int(time.time()), help="the first; by default a new one")
    parser.add_argument("--seeds", type=int, default=1, help="how many")
    parser.add_argument("--ours", type=release_in, default=OURS, metavar="FOLDER", help="judge the etcd in this folder instead")
    parser.add_argument("--control", type=release_in, action="append", metavar="FOLDER",
                        help="may be repeated; by default our last release and the newest etcd at hand")
    parser.add_argument("--kubernetes", action="store_true", help="add a real API server as a client; it cannot log in, so no seed has users")
    parser.add_argument("--verbose", action="store_true", help="print all figures, not only the losses")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)

    counts = {control: collections.Counter[str]() for control in options.control or (LAST_RELEASE, newest_etcd())}
    broken = 0
    for seed in range(options.seed, options.seed + options.seeds):
        chosen = scenario.choose(seed)
        if options.kubernetes:
            chosen = chosen._replace(has_api_server=True, is_secured=False)
        print(f"seed {seed}: {chosen}", flush=True)
        try:
            compare(chosen, options, counts)
        except (AssertionError, Failure, pytest.fail.Exception, threading.BrokenBarrierError) as error:
            print(f"  broken off: {error!r}", flush=True)
            broken += 1
    for control, count in counts.items():
        print(f"against {control}:", ", ".join(f"{count[verdict]} {verdict}" for verdict in ("better", "equal", "not repeated", "worse")))
    print(f"{broken} of {options.seeds} seeds were broken off")
    return int(broken > 0 or any(count["worse"] for count in counts.values()))


sys.exit(main())
