"""One member of three is damaged again and again under load. No client gets a wrong answer, and nobody has to help.

DAMAGE_MB sets the size of the database, and DAMAGE_COUNT the number of damages, which are then drawn as in the soak. For
DAMAGE_WITHOUT see harness/damage.py. With -s, it prints how long detection and healing have taken.
"""
import concurrent.futures
import datetime
import hashlib
import itertools
import os
import random
import shutil
import statistics
import time
import types

import pytest
from harness import damage
from harness.client import put_op, range_op, rpc
from harness.damage import Plan
from harness.load import Worker, Writer
from harness.options import first_seed, scale
from harness.programs import OURS, run
from harness.waiting import LIMIT, wait_for

pytestmark = pytest.mark.hostile

MEGABYTES = int(os.environ.get("DAMAGE_MB", scale(3, in_soak=100)))
DRAWN = int(os.environ.get("DAMAGE_COUNT", scale(0, in_soak=100)))
# If none are drawn. Startup or a snapshot reads all of these, so they need not wait for the scrub.
USUAL = (Plan("bits", "overflow", True), Plan("zeroed-sector", "leaf", False), Plan("lost-write", "leaf", True),
         Plan("misdirected-write", "branch", True), Plan("bits", "log", False), Plan("zeroed-page", "free", True))
PATIENCE = LIMIT + MEGABYTES // 5           # seconds, for what reads or sends the whole database
SCRUB_PATIENCE = 120 + MEGABYTES            # two passes over the database and the log
IMMEDIATE_HEALS = 3                         # in one process; then it backs off
THINNING = max(1, MEGABYTES // 100)         # of the lists after each damage
VALUE_SIZES = (40, 200, 200, 700, 700, 700, 1500, 1500, 12000)
EXPOSURE = 2.5                              # seconds for which a member works even with damage that need not be found
PAUSE = 0.02


class Oracle:
    """Judges each answer as it comes. No key is ever deleted, and a value follows from its key and its version."""

    def __init__(self):
        self.keys, self.sizes = [], {}
        self.revisions = {}  # by key and version, as first seen
        self.newest = {}     # by key: the last version that was acknowledged
        self.revision = 0    # the last that was acknowledged

    def value(self, key, version):
        return hashlib.shake_128(b"%s %d" % (key, version)).digest(self.sizes[key])

    def fill(self, member, rng):
        while member.client.status_().dbSize < MEGABYTES << 20 and len(self.keys) * statistics.mean(VALUE_SIZES) < MEGABYTES << 20:
            keys = [b"data/%08d" % (len(self.keys) + more) for more in range(100)]
            self.keys += keys
            self.sizes.update((key, rng.choice(VALUE_SIZES)) for key in keys)
            answer = member.client.txn(success=[put_op(key, self.value(key, 1)) for key in keys])
            for key in keys:
                self.acknowledge(key, 1, answer.header.revision)

    def check_revision(self, key, version, revision):
        assert self.revisions.setdefault((key, version), revision) == revision, f"version {version} of {key} has two revisions"

    def acknowledge(self, key, version, revision):
        self.check_revision(key, version, revision)
        self.newest[key], self.revision = version, revision

    def check(self, kv):
        is_written = kv.key in self.sizes and kv.value == self.value(kv.key, kv.version)
        assert is_written, f"nobody has written this value as version {kv.version} of {kv.key[:40]}"
        assert (kv.create_revision, kv.lease) == (self.revisions[kv.key, 1], 0), f"{kv.key} has wrong fields"
        self.check_revision(kv.key, kv.version, kv.mod_revision)

    def read(self, client, first, count, serializable=False):
        keys, acknowledged = self.keys[first:first + count], self.revision
        answer = client.get(keys[0], range_end=keys[-1] + b"\0" if count > 1 else b"", serializable=serializable)
        revision = answer.header.revision
        assert serializable or revision >= acknowledged, "a stale read"
        assert [kv.key for kv in answer.kvs] == [key for key in keys if self.revisions[key, 1] <= revision], "wrong keys"
        for kv in answer.kvs:
            self.check(kv)
            later = {kv.version + 1, max(kv.version + 1, self.newest[kv.key])}
            assert all(self.revisions.get((kv.key, one), revision + 1) > revision for one in later), f"a write of {kv.key} is lost"
        return answer.kvs

    def read_all(self, member, serializable=False, thinning=1):
        for first in range(0, len(self.keys), 2000 * thinning):
            wait_for(f"{member} lists keys", lambda first=first: self.read(member.client, first, 2000, serializable))


class Judged(Worker):
    def __init__(self, cluster, oracle, rng):
        self.oracle, self.rng = oracle, random.Random(rng.random())
        super().__init__(cluster, pause=PAUSE)

    def read(self, client, count, serializable=False):
        return self.oracle.read(client, self.rng.randrange(len(self.oracle.keys)), count, serializable)


class Reader(Judged):
    def act(self, client):
        self.read(client, self.rng.choice((1, 1, 20, 200)), serializable=self.rng.random() < 0.5)


class Swapper(Judged):
    """Compares values, so that each member decides from its own copy of the row."""

    def act(self, client):
        old, = self.read(client, 1)
        answer = client.txn(compare=[rpc.Compare(key=old.key, target=rpc.Compare.VALUE, value=old.value)],
                            success=[put_op(old.key, self.oracle.value(old.key, old.version + 1))], failure=[range_op(old.key)])
        if answer.succeeded:
            self.oracle.acknowledge(old.key, old.version + 1, answer.header.revision)
        else:  # an earlier call without an answer must have come between
            assert any(kv.version > old.version for kv in answer.responses[0].response_range.kvs), f"the wrong branch for {old.key}"


class Watcher(Judged):
    """Begins in the past, and stays until its call times out. Each revision from `start_revision` on has one event."""

    def __init__(self, cluster, oracle, rng):
        self.start_revision, self.seen = oracle.revision + 1, {}
        super().__init__(cluster, oracle, rng)

    def act(self, client):
        due = max(self.start_revision, self.oracle.revision - self.rng.choice((0, 50, 500)))
        for answer in client.watch_once(rpc.WatchCreateRequest(key=b"\0", range_end=b"\0", start_revision=due)):
            if answer.canceled:
                assert due < answer.compact_revision <= self.start_revision, f"a watch was cancelled: {answer}"
                return
            for event in answer.events:
                kv = event.kv
                assert (event.type, kv.mod_revision) == (0, due), "a watch has lost or repeated an event"
                assert self.seen.setdefault(due, (kv.key, kv.version)) == (kv.key, kv.version), f"revision {due} has changed"
                if kv.key != b"written/" + kv.value.zfill(6):
                    self.oracle.check(kv)
                due += 1
                self.answered += 1


class Trial:
    def __init__(self, cluster, rng):
        self.cluster, self.sandbox, self.oracle = cluster, cluster.sandbox, Oracle()
        self.oracle.fill(cluster.leader(), rng)
        self.aim = types.SimpleNamespace(sandbox=self.sandbox, members=cluster.members)  # the victim, as a Worker's cluster
        self.writer, self.watcher = Writer(cluster, pause=PAUSE), Watcher(self.aim, self.oracle, rng)
        self.workers = [self.writer, self.watcher, Swapper(cluster, self.oracle, rng), Reader(cluster, self.oracle, rng),
                        Reader(self.aim, self.oracle, rng)]
        self.reported = dict.fromkeys(cluster, 0)  # how many of its reports a damage explains
        self.times = []                            # of detection and of healing
        for member in cluster:
            damage.age(member)

    def check(self):
        assert not [error for worker in self.workers for error in worker.errors][:3]
        for member in self.cluster:
            if member.process:
                member.check_alive()

    def wait(self, what, look, limit=PATIENCE):
        return wait_for(what, lambda: self.check() or look(), limit, pause=0.05)

    def go_on(self):
        wanted = {worker: worker.answered + 5 for worker in self.workers}
        self.wait("every client goes on", lambda: all(worker.answered >= count for worker, count in wanted.items()))

    def new_reports(self, member):
        return damage.reports(member)[self.reported[member]:]

    def wait_until_back(self, member):
        self.wait(f"{member} is back", lambda: member.listens() and member.http("/readyz").status == 200 and member.serves()
                  and not (member.data / "member/fenced").exists())

    def end(self, victim, plan, is_killed=False):
        if is_killed:
            victim.kill()
        else:
            victim.stop(PATIENCE)
        if plan.place in damage.IN_LOG:  # no Raft is safe if a member votes that has lost the end of its log and cannot know it
            for other in self.cluster.others(victim):
                self.wait(f"{other} serves", other.serves)

    def check_snapshot(self, path):
        restored = self.sandbox.member()
        run(OURS.etcdutl, "snapshot", "restore", path, f"--data-dir={restored.data}", f"--name={restored}",
            f"--initial-cluster={restored}={restored.peer_url}", f"--initial-advertise-peer-urls={restored.peer_url}", timeout=PATIENCE)
        self.oracle.read_all(restored.start(limit=PATIENCE), serializable=True, thinning=THINNING)
        restored.stop(PATIENCE)
        self.sandbox.processes.remove(restored)
        shutil.rmtree(restored.data)
        path.unlink()

    def await_healing(self, victim, done):
        """Returns whether it has reported the damage."""
        began = time.time()
        if not done.plan.is_running:
            victim.spawn()
        earliest = began + EXPOSURE * done.plan.is_running
        self.wait(f"{victim} finds {done}", lambda: self.new_reports(victim) or time.time() > earliest and not done.must_be_found(),
                  SCRUB_PATIENCE)
        self.wait_until_back(victim)
        if not (found := self.new_reports(victim)):
            print("    not reported, and not needed")
            return False
        self.wait(f"{victim} gets rid of {done}", lambda: not done.must_be_found())
        self.wait_until_back(victim)
        found_at = datetime.datetime.fromisoformat(found[0]["ts"]).timestamp()
        self.times.append((max(0, found_at - began), time.time() - found_at))
        print("    found after {:.2f} s, back {:.2f} s later".format(*self.times[-1]))
        return True

    def strike(self, plan, rng):
        """Returns whether there was an occasion for this damage."""
        is_leader, is_killed, saves = rng.random() < 0.5, rng.random() < 0.5, rng.random() < 0.3 or not DRAWN
        victim = self.cluster.leader() if is_leader else rng.choice(self.cluster.followers())
        self.aim.members = [victim]
        if plan.needs_past:
            damage.remember(victim)
        if not plan.is_running:
            self.end(victim, plan, is_killed)
        if not (done := damage.apply(victim, rng, plan)):
            if not plan.is_running:
                victim.start(limit=PATIENCE)
            return False
        print(f"{victim}, {'the leader' if is_leader else 'a follower'}: {done}{', then snapshot save' * (saves and plan.is_running)}")
        snapshot = self.sandbox.path("snapshot.db")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            saving = saves and plan.is_running and pool.submit(victim.ctl, f"--command-timeout={PATIENCE}s", "snapshot", "save", snapshot,
                                                               status=None, timeout=None)
            is_found = self.await_healing(victim, done)
        if saving and saving.result().returncode == 0:
            self.check_snapshot(snapshot)
        self.go_on()
        # Startup reads everything, so no damage lingers until the next victim's turn. It also proves that a log was cured.
        if not is_found or plan.place in damage.IN_LOG or victim.metric("etcd_server_heals_total") >= IMMEDIATE_HEALS:
            self.wait_until_back(victim)
            self.end(victim, plan)
            before = len(damage.reports(victim))
            self.wait_until_back(victim.spawn())
            assert not is_found or not damage.reports(victim)[before:], "the healed member was still damaged"
        self.reported[victim] = len(damage.reports(victim))
        self.oracle.read_all(victim, thinning=THINNING)
        self.check_nobody_else_reports()
        self.compact()
        return True

    def check_nobody_else_reports(self):
        for member in self.cluster:
            assert not self.new_reports(member), f"{member} has no damage"

    def compact(self):
        """So that pages are freed and used again. A call without an answer is not repeated."""
        if (revision := self.oracle.revision - 50) > self.watcher.start_revision:
            self.watcher.start_revision = revision
            self.cluster.leader().client.later("compact_", revision=revision).exception()

    def finish(self):
        for worker in self.workers:
            worker.finish()
        self.check()
        self.cluster.catch_up(PATIENCE)
        for member in self.cluster:
            self.oracle.read_all(member)
            self.writer.check(member)
            assert not member.client.alarm().alarms
        self.check_nobody_else_reports()
        print(f"{len(self.times)} damages found at {self.cluster[0].status().dbSize >> 20} MB; "
              f"{sum(worker.answered for worker in self.workers)} answers")
        for name, seconds in zip(("detection", "healing"), zip(*self.times, strict=True), strict=False):
            print(f"{name}: median {statistics.median(seconds):.2f} s, at most {max(seconds):.2f} s")


def test_a_damaged_member_never_answers_wrongly_and_heals_by_itself(sandbox):
    rng = random.Random(first_seed())
    flags = [f"--quota-backend-bytes={2 * MEGABYTES << 20}"] * (MEGABYTES > 1000)
    trial = Trial(sandbox.cluster(3, *flags).start(), random.Random(rng.random()))
    plans = (damage.draw(rng) for _ in range(10 * DRAWN)) if DRAWN else USUAL
    struck = (plan for plan in plans if trial.strike(plan, random.Random(rng.random())))
    assert len(list(itertools.islice(struck, DRAWN or None))) >= (DRAWN or 1)
    trial.finish()
