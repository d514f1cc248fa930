"""Runs seeds, one after the other in each job, until the time is over or one has failed."""
import argparse
import collections
import concurrent.futures
import functools
import itertools
import multiprocessing
import random
import signal
import sys
import time
from pathlib import Path

import pytest

from . import checker, disk, faults, history, schedule, trial
from .watchers import THIRD_PARTY

_clean_up_when_terminated = functools.partial(signal.signal, signal.SIGTERM, signal.default_int_handler)


def _arguments():
    parser = argparse.ArgumentParser(prog="tests/torture/run", description=__doc__)
    parser.add_argument("--seed", type=int, default=random.randrange(10**9), help="the first; by default a new one")
    parser.add_argument("--seconds", type=int, default=0, help="for how long further seeds are begun")
    parser.add_argument("--jobs", type=int, default=1)
    parser.add_argument("--with", dest="partners", nargs="+", choices=sorted({release.name for release in schedule.PARTNERS}),
                        help="only the seeds in which these stand beside ours")
    parser.add_argument("--without", nargs="+", default=(), choices=[*(fault.name for fault in faults.FAULTS), *THIRD_PARTY],
                        help="leave out these faults or clients")
    parser.add_argument("--keep", action="store_true", help="keep history, schedule and logs of the seeds that pass, too")
    parser.add_argument("--keep-going", action="store_true", help="also after a failure")
    parser.add_argument("--expect", choices=[one.__name__ for one in checker.CHECKS],
                        help="for a server with a known bug: go on until this check fails, and fail if it does not")
    parser.add_argument("--check", type=Path, metavar="HISTORY", help="only judge a saved history again")
    return parser.parse_args()


def _available(releases):
    """Builds our last release if need be."""
    for release in releases:
        try:
            if release.etcd:
                yield release
        except (pytest.skip.Exception, pytest.fail.Exception) as reason:
            print(f"skipped: the seeds with {release}: {reason}", flush=True)


def _missing_clients(without):
    for name, kind in THIRD_PARTY.items():
        try:
            if name not in without:
                kind.prepare()
        except pytest.skip.Exception as reason:
            print(f"skipped: the watches through {name}: {reason}", flush=True)
            yield name


def _is_decisive(result, arguments):
    return any(arguments.expect in (None, finding.check) for finding in result.findings) and not arguments.keep_going


def _results(run, seeds, arguments):
    end, is_over = time.monotonic() + arguments.seconds, False
    with concurrent.futures.ProcessPoolExecutor(arguments.jobs, multiprocessing.get_context("spawn"), _clean_up_when_terminated) as pool:
        running = {pool.submit(run, seed) for seed in itertools.islice(seeds, arguments.jobs)}
        while running:
            done, running = concurrent.futures.wait(running, return_when=concurrent.futures.FIRST_COMPLETED)
            for result in (future.result() for future in done):
                yield result
                is_over = is_over or time.monotonic() > end or _is_decisive(result, arguments)
                if not is_over:
                    running.add(pool.submit(run, next(seeds)))


def _summary(results, seconds):
    def total(field):
        return sum((getattr(result, field) for result in results), collections.Counter())

    def listed(counts):
        return f"({', '.join(f'{name} {count}' for name, count in counts.most_common())})"
    operations, struck, mishaps, seeds = total("operations"), total("faults"), total("mishaps"), [result.seed for result in results]
    partners = collections.Counter(schedule.partner_of(seed).name for seed in seeds)
    failed, starved = sum(bool(result.findings) for result in results), sum(result.is_starved for result in results)
    return (f"{failed} failed{f', {starved} broken off' * bool(starved)} of {len(seeds)} seeds from {min(seeds)} to {max(seeds)} "
            f"{listed(partners)} in {seconds:.0f} s: {operations['operations']} operations ({operations['unanswered']} unanswered), "
            f"{operations['events']} events, {struck.total()} faults {listed(struck)}, {mishaps.total()} mishaps of connections "
            f"{listed(mishaps)}, {operations['calms']} looks for an early election, {operations['reports']} reports of damage or healing")


def main():
    arguments = _arguments()
    if arguments.check:
        findings = checker.check(history.load(arguments.check))
        print("".join(f"{finding.check}: {finding.text}\n" for finding in findings), end="")
        return bool(findings)
    seeds = itertools.count(arguments.seed) if arguments.seconds else [arguments.seed]
    wanted = schedule.PARTNERS if arguments.seconds else [schedule.partner_of(arguments.seed)]
    partners = set(_available(one for one in dict.fromkeys(wanted) if not arguments.partners or one.name in arguments.partners))
    if not partners:
        sys.exit("no seed can run")
    if not (has_disks := disk.prepare()):
        print(f"skipped: power failures and hanging disks, which need {disk.NEEDS}", flush=True)
    _clean_up_when_terminated()
    without = (*arguments.without, *_missing_clients(arguments.without))
    run = functools.partial(trial.run, without=without, has_disks=has_disks, keeps=arguments.keep)
    began, results = time.monotonic(), []
    for result in _results(run, (seed for seed in seeds if schedule.partner_of(seed) in partners), arguments):
        results.append(result)
        if result.is_starved:
            print(f"skipped: the rest of seed {result.seed}, because the machine is too busy", flush=True)
        if result.report:
            print(result.report, flush=True)
    print(_summary(results, time.monotonic() - began))
    if arguments.expect:
        return not any(_is_decisive(result, arguments) for result in results)
    return any(result.findings for result in results)


if __name__ == "__main__":
    sys.exit(main())
