"""Runs one seed: starts the cluster and its clients, goes through the steps, and judges the history."""
import collections
import contextlib
import random
import shutil
import threading
import time
import traceback
from typing import NamedTuple

import pytest
from harness.programs import BUILD
from harness.sandbox import Sandbox

from . import checker, faults, history, schedule
from .checker import Finding
from .clients import BULK, BulkWriter, Locker, Writer, prefix_range
from .history import Call, Calm, Hash, LeaseCall, Report, Watch
from .patience import LIMIT, Starved
from .watchers import THIRD_PARTY, LaggingWatcher, RoamingWatcher, Watcher
from .world import IDLE_PAUSE, TIMEOUT, GaveUp, World

FINDINGS_SHOWN = 5


class Result(NamedTuple):
    seed: int
    findings: list
    is_starved: bool                 # it was broken off, and only its history so far was judged
    report: str                      # for people; empty if nothing was kept
    operations: collections.Counter
    faults: collections.Counter
    mishaps: collections.Counter


class Trial:
    def __init__(self, world):
        self.world = world
        self.faults = collections.Counter()
        self.enough_writes, self.ended = threading.Event(), threading.Event()
        self.writers = [kind(self.world, number, self.enough_writes) for kind in (Writer, Locker) for number in range(faults.MOST)]
        self.writers.append(BulkWriter(world, 0, self.enough_writes))
        kinds = Watcher, RoamingWatcher, RoamingWatcher, LaggingWatcher, LaggingWatcher
        self.watchers = [kind(world, number, self.ended) for number, kind in enumerate(kinds)]
        self.third_party = {}  # more watchers, by name; they need a running cluster

    def take(self, step):
        world, begun = self.world, []
        if not step.is_rushed:
            world.recover()
        world.pause = step.pause
        world.tell(f"for {step.seconds} s{', without waiting for service' * step.is_rushed}:")
        for number, fault in enumerate(step.faults):
            course = fault.run(world, random.Random(step.seed + number))
            if what := next(course, None):
                world.tell(f"  {fault.name}: {what}")
                self.faults[fault.name] += 1
            begun.append(course)
        time.sleep(step.seconds)
        for course in reversed(begun):
            next(course, None)

    def conclude(self):
        world = self.world
        world.tell("the faults have ended")
        world.pause = IDLE_PAUSE
        world.recover()
        for learner in world.others(*world.voters()):  # a learner answers too little
            list(faults.promote(world, random.Random(0), learner))
        self.enough_writes.set()
        for client in self.writers:
            client.join()
        world.recover()
        last_bulk = world.wait("a last bulk write", lambda: world.recorder.put(world.members[0], f"{BULK}last", TIMEOUT).revision)
        for name, watcher in self.third_party.items():
            world.wait(f"{name} delivers revision {last_bulk}", lambda watcher=watcher: watcher.reached >= last_bulk)

        first = world.members[0].patient(TIMEOUT)
        world.wait("all leases expire", lambda: not first.leases() and first.range(**prefix_range("lock/")).count == 0, pause=0.3)
        last = world.spread_write(world.members)
        world.wait(f"the steady watcher reaches revision {last}", lambda: self.watchers[0].reached >= last)

        def hashes():
            answers = {member: member.patient(TIMEOUT).hash_kv(last) for member in world.members}
            return len({answer.compact_revision for answer in answers.values()}) == 1 and answers
        for member in world.members:
            world.read_log(member, last)
        world.history.extend(Hash(member.name, last, answer.hash) for member, answer in world.wait("one compaction", hashes).items())
        for member in world.members:  # for the sanitizers
            world.network.mend()
            world.stop(member)

    def run(self):
        world, clients = self.world, self.writers + self.watchers
        with contextlib.closing(world.network), contextlib.suppress(GaveUp):
            world.found()
            self.third_party = {name: kind(world, 0, self.ended) for name, kind in THIRD_PARTY.items() if name not in world.schedule.without}
            clients += self.third_party.values()
            for client in clients:
                client.start()
            try:
                for step in world.schedule.steps:
                    self.take(step)
                self.conclude()
            finally:
                self.enough_writes.set()
                self.ended.set()
                for process in world.sandbox.processes:
                    process.kill()
                for client in clients:
                    client.join(LIMIT)
                world.read_reports()
        for client in clients:
            if client.error:
                raise client.error


def _count(records):
    counts = collections.Counter()
    for record in records:
        if isinstance(record, (Call, LeaseCall)):
            counts["operations"] += 1
            counts["unanswered"] += (record.revision if isinstance(record, Call) else record.ttl) is None
        elif isinstance(record, Watch):
            counts["events"] += sum(len(batch.events) for batch in record.batches)
        counts["calms"] += isinstance(record, Calm)
        counts["reports"] += isinstance(record, Report)
    return counts


def _keep(world, findings):
    """Saves the evidence, and returns the report."""
    seed = world.schedule.seed
    folder = BUILD / "torture-kept" / f"{seed}-{time.strftime('%Y%m%d-%H%M%S')}"
    folder.mkdir(parents=True, exist_ok=True)
    history.save(world.history, folder / "history.jsonl")
    (folder / "schedule.txt").write_text("\n".join(world.story) + "\n")
    (folder / "findings.txt").write_text("".join(f"{finding.check}: {finding.text}\n" for finding in findings))
    for process in world.sandbox.processes:
        shutil.copy(process.log_path, folder)
    if not findings:
        return f"kept: {folder}"
    options = f" TORTURE_OPTIONS='--without {' '.join(world.schedule.without)}'" * bool(world.schedule.without)
    return "\n".join((f"FAILED {world.schedule}", *(f"  {finding.check}: {finding.text}" for finding in findings[:FINDINGS_SHOWN]),
                      f"  All {len(findings)} findings, the history, the schedule and the logs are in {folder}",
                      f"  Repeat it with: make torture SEED={seed} TORTURE_SECONDS=0{options}"))


def run(seed, without, has_disks, keeps):
    findings, is_starved = [], False
    with Sandbox(in_memory=True) as sandbox:
        world = World(sandbox, schedule.draw(seed, without), has_disks)
        trial = Trial(world)
        try:
            trial.run()
        except Starved:
            is_starved = True
        except (Exception, pytest.fail.Exception):  # the report of a sanitizer, a member that did not stop cleanly, or a bug here
            findings.append(Finding("trial", traceback.format_exc()))
        findings = checker.check(world.history) + findings
        report = _keep(world, findings) if findings or keeps else ""
        return Result(seed, findings, is_starved, report, _count(world.history), trial.faults, world.network.mishaps)
