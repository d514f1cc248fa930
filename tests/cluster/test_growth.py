"""A cluster grows from one member and keeps changing, as a seed decides, while clients write and renew leases.

Members are added (directly, or as learners that are promoted), removed, replaced, moved, killed, stopped, restarted and emptied.
They reach each other through relays that delay. They compare their data, and back up to one directory. Each administrative call
goes through a member that the seed picks. After each step:

- Every member refuses the changes that Model refuses, with the same words.
- Every member gives the same members, alarms, hash and lease, and knows who is connected.
- The cluster takes writes, no acknowledged write is lost, and no renewed lease has ended.
- Every new backup is whole, and holds what was acknowledged before it began.

Either answer is right in two windows. A change that Model accepts may be refused as unhealthy or too early for LIMIT seconds,
because connections count only after 5 s. And a member is asked about a dead one only when its metrics show that it has noticed,
for which it has LIMIT seconds, too.

With some seeds, a real etcd 3.5 is among the members.
"""
import concurrent.futures
import json
import random
import re
import shutil
import threading
import time

from growth_load import Backups, Renewer, TimedWriter
from growth_model import LONG_ENOUGH, NOT_FOUND, NOT_LEARNER, NOT_READY, UNHEALTHY, URL_EXISTS, Model, Peer
from harness.client import grpc, is_retried, rpc
from harness.load import Reader
from harness.member import STAYS_AT_35
from harness.options import scale, seeds
from harness.programs import ETCD35, OURS
from harness.sandbox import Sandbox
from harness.waiting import LIMIT, wait_for

MEMBERS_MAX = 5
ELECTION = 500   # ms
ROUND = 5 * ELECTION / 1000  # seconds; the leader asks this often who should back up
SLOW_RATE, SLOW_TIME = 20_000, 1.6 * ROUND  # bytes per second and seconds: a member is asked to back up before it has its data
STEADY_LEASE = 1
FLAGS = [f"--election-timeout={ELECTION}", "--heartbeat-interval=100", "--max-snapshots=2", "--max-wals=2"]
REAL_FLAGS = ["--snapshot-count=1000"]  # it applies nothing while it saves a snapshot
OUR_FLAGS = ["--snapshot-count=40", "--snapshot-catchup-entries=20", "--backup-interval=2s", "--backup-keep=8",
             "--corrupt-check-time=3s", "--feature-gates=InitialCorruptCheck=true"]


def is_undecided(error):
    """Whether the call has no verdict. A change may have been made or not."""
    return error.details() != UNHEALTHY and (is_retried(error) or "proposal dropped" in error.details())


def ask(member, what, call):
    """Repeats call(client) until it is answered. Returns the answer, or the text of the refusal."""
    def look():
        member.check_alive()
        try:
            return [call(member.client)]
        except grpc.RpcError as error:
            if is_undecided(error):
                raise
            return [error.details()]
    return wait_for(f"{member} answers: {what}", look)[0]


def get(member, what, call):
    answer = ask(member, what, call)
    assert not isinstance(answer, str), f"{member} refuses: {what}: {answer}"
    return answer


def list_members(client):
    """A linearizable list. python3-etcd3 lacks the fields for that and for learners, but keeps unknown fields."""
    members = rpc.MemberListResponse.FromString(client.raw("/etcdserverpb.Cluster/MemberList", b"\x08\x01")).members
    return {member.ID: (member.name, list(member.peerURLs), member.SerializeToString().endswith(b"\x28\x01"))
            for member in members}


def told_to_newcomers(member):
    """The peer URLs of each member, and whether it is a learner."""
    answer = member.http("/members", port=member.peer_port, timeout=5)
    rows = json.loads(answer.text) if answer.status == 200 else []
    return {row["id"]: (row["peerURLs"], row.get("isLearner", False)) for row in rows}


class Story:
    """The run of one seed. Choices depend only on the seed and on the model, so a seed always tells the same story."""

    def __init__(self, sandbox, seed, lines):
        self.sandbox, self.lines = sandbox, lines
        self.random = random.Random(seed)
        self.delay = self.random.choice((0, 0.002, 0.01, 0.01))
        self.is_mixed = self.random.random() < 0.3
        self.is_deaf = self.random.random() < 0.3 and not self.is_mixed
        self.model = Model()
        self.cluster = sandbox.cluster(0)  # for the clients: the voters that are up
        self.relays = []
        self.alarms = set()
        self.begun = time.monotonic()
        self.backups = Backups(sandbox.path("backups"), time.time() + ROUND)
        self.nowhere = f"http://127.0.0.1:{sandbox.port()}"
        self.workers = []
        self.tell(f"seed {seed}: a delay of {self.delay * 1000:.0f} ms{', with etcd 3.5' * self.is_mixed}"
                  f"{', dead members accept connections' * self.is_deaf}")

    def tell(self, text):
        self.lines.append(f"{time.monotonic() - self.begun:6.1f} s  {text}")

    def askable(self, without=None):
        """Changes go through our members only: etcd 3.5 has other rules."""
        return [member for member in self.model.live_voters(without) if member.release.ours]

    # ---- processes ----

    def address_for(self, member):
        """Often an address that another member had before."""
        unused = [relay for relay in self.relays if all(other.relay is not relay for other in self.model.members)]
        if not unused or self.random.random() < 0.3:
            unused = [self.sandbox.relay(member.peer_port, delay=self.delay, deaf=self.is_deaf)]
            self.relays += unused
        relay = self.random.choice(unused)
        relay.lead_to(member.peer_port)
        return relay

    def new_member(self, is_learner=False):
        is_real = bool(self.is_mixed and self.askable() and self.random.random() < 0.4)
        flags = REAL_FLAGS if is_real else [*OUR_FLAGS, f"--backup-dir={self.backups.directory}"]
        member = Peer(self.sandbox, f"m{len(self.sandbox.processes) + 1}{'-3.5' * is_real}", *FLAGS, *flags,
                      release=ETCD35 if is_real else OURS, env=STAYS_AT_35 if self.is_mixed else None)
        member.relay, member.is_learner = self.address_for(member), is_learner
        return member

    def spawn(self, member):
        member.initial_cluster = ",".join(f"{other}={other.relay.url}" for other in self.model.members)
        state = "existing" if member.member_id else "new"
        return member.spawn(f"--initial-advertise-peer-urls={member.relay.url}", f"--initial-cluster-state={state}")

    def start(self, member, is_slow=False):
        since = time.monotonic()
        if is_slow:
            member.relay.rate = SLOW_RATE
            threading.Timer(SLOW_TIME, setattr, (member.relay, "rate", None)).start()
        self.spawn(member)
        member.member_id = get(member, "its status", lambda client: client.status_()).header.member_id
        member.up_since, member.has_started = since, True
        self.update_clients()

    def update_clients(self):
        self.cluster.members = self.model.live_voters() or self.cluster.members

    # ---- changes ----

    def change(self, what, call, done_already, without=None):
        """Makes a change that the model accepts. Returns the member that was asked."""
        asked = self.random.choice(self.askable(without))
        self.tell(f"{what}, through {asked}")
        refusals = []

        def look():
            try:
                return call(asked.client)
            except grpc.RpcError as error:
                if error.details() == done_already and any(map(is_undecided, refusals)):
                    return True
                assert is_undecided(error) or error.details() in (UNHEALTHY, NOT_READY), f"{asked} refuses: {error.details()}"
                refusals.append(error)
                raise
        wait_for(f"{asked} accepts to {what}", look, pause=0.1)
        return asked

    def all_know(self):
        """Waits until all that are up, learners too, tell new members the model's list."""
        wanted = {member.member_id: ([member.relay.url], member.is_learner) for member in self.model.members}
        for member in self.model.members:
            if member.is_up:
                wait_for(f"{member} knows the members", lambda member=member: told_to_newcomers(member) == wanted)

    def add(self, is_learner):
        member = self.new_member(is_learner)
        url = member.relay.url
        asked = self.change(f"add {member}{' as a learner' * is_learner}", lambda client: client.member_add(url, is_learner),
                            URL_EXISTS)
        assert not self.model.is_too_early_to_add(asked), f"{asked} has counted connections that are younger than {LONG_ENOUGH} s"
        member.member_id, = wait_for(f"{asked} lists {member}",
                                     lambda: [id for id, (urls, _) in told_to_newcomers(asked).items() if url in urls])
        self.model.members.append(member)
        self.all_know()
        return member

    def join(self, is_learner):
        member = self.add(is_learner)
        is_slow = is_learner and member.release.ours and self.random.random() < 0.5
        self.tell(f"start {member}{', whose data arrive slowly' * is_slow}")
        self.start(member, is_slow)
        return member

    def promote(self, member):
        self.change(f"promote {member}", lambda client: client.member_promote(member.member_id), NOT_LEARNER)
        member.is_learner = False
        self.all_know()
        self.update_clients()

    def remove(self, member):
        # A member that removes itself may end before it has answered.
        self.change(f"remove {member}", lambda client: client.member_remove(ID=member.member_id), NOT_FOUND, without=member)
        self.model.members.remove(member)
        self.update_clients()
        if member.is_up and member.release.ours:
            assert member.ended() == 0
        member.kill()
        shutil.rmtree(member.data, ignore_errors=True)
        self.all_know()

    def replace(self, member):
        if member.is_up:
            self.kill(member)
            self.check()
        self.remove(member)
        if self.model.add(False) is None:
            self.join(False)

    def move(self, member):
        old, relay = member.relay, self.address_for(member)
        self.change(f"give {member} another peer URL",
                    lambda client: client.member_update(ID=member.member_id, peerURLs=[relay.url]), None)
        member.relay = relay
        self.all_know()
        old.lead_to(self.sandbox.port())
        if member.is_up:
            self.restart(member)

    # ---- other steps ----

    def kill(self, member):
        gently = self.random.random() < 0.4
        self.tell(f"{'stop' if gently else 'kill'} {member}")
        member.up_since = None
        self.update_clients()
        if gently and member.release.ours:
            member.stop()
        member.kill()

    def revive(self, member):
        self.tell(f"start {member}")
        self.start(member)

    def restart(self, member):
        self.kill(member)
        self.revive(member)

    def empty(self, member):
        self.kill(member)
        self.tell(f"empty the directory of {member}")
        shutil.rmtree(member.data)
        self.revive(member)

    def lead(self, member):
        self.tell(f"move the leadership to {member}")
        self.cluster.move_leader(member)

    def compact(self):
        wait_for("a first write", lambda: self.writer.newest)
        asked, revision = self.random.choice(self.model.live_voters()), self.writer.newest[1]
        self.tell(f"compact and defragment, through {asked}")
        answer = ask(asked, "compact", lambda client: client.compact(revision))
        assert not isinstance(answer, str) or "has been compacted" in answer, f"{asked} refuses to compact: {answer}"
        get(asked, "defragment", lambda client: client.raw("/etcdserverpb.Maintenance/Defragment", b"", timeout=LIMIT))

    def raise_alarm(self, member):
        member_id = member.member_id
        for action, alarms in (rpc.AlarmRequest.ACTIVATE, {(member_id, rpc.NOSPACE)}), (rpc.AlarmRequest.DEACTIVATE, set()):
            asked = self.random.choice(self.model.live_voters())
            self.tell(f"{'raise' if alarms else 'disarm'} an alarm of {member}, through {asked}")
            get(asked, "alarm", lambda client, action=action: client.alarm(action=action, memberID=member_id, alarm=rpc.NOSPACE))
            self.alarms = alarms
            self.on_each(self.model.live_voters(), self.check_alarms)

    def possible_steps(self):
        """Rows of weight, function and the arguments to choose from. No step takes the quorum or our last voter for good."""
        model, members = self.model, self.model.members
        up = [member for member in members if member.is_up]
        spare = [member for member in up if model.can_spare(member) and self.askable(member)]
        removable = [member for member in members if model.remove(member) is None and self.askable(member)]
        down = [member for member in members if not member.is_up]
        kinds = [is_learner for is_learner in (False, True) if model.add(is_learner) is None and len(members) < MEMBERS_MAX]
        is_small = len(model.voters()) < 3
        return [
            (30 if is_small else 5, self.join, kinds),
            (1, self.add, [is_learner for is_learner in kinds if is_learner or len(model.voters()) > 1]),
            (30 if is_small else 8, self.promote, [member for member in up if member.is_learner]),
            (2, self.remove, removable),
            (2, self.replace, [member for member in removable if member in spare + down]),
            (2, self.move, [member for member in members if model.move(member) is None]),
            (5, self.kill, spare),
            (4, self.revive, down),
            (3, self.restart, up),
            (1, self.empty, [member for member in spare if member.release.ours and member in removable]),
            (2, self.lead, model.live_voters()),
            (1, self.raise_alarm, members),
            (1, lambda _: self.compact(), [None]),
        ]

    def step(self):
        rows = [row for row in self.possible_steps() if row[2]]
        _, function, arguments = self.random.choices(rows, [row[0] for row in rows])[0]
        function(self.random.choice(arguments))

    # ---- checks ----

    @staticmethod
    def on_each(members, function):
        with concurrent.futures.ThreadPoolExecutor(len(members)) as pool:
            return dict(zip(map(str, members), pool.map(function, members), strict=True))

    def check_connections(self, member):
        members = self.model.members
        wanted = {*(("known", f"{other.member_id:x}") for other in members),
                  *(("active", f"{other.member_id:x}") for other in members if other.is_up and other is not member)}

        def knows():
            metrics = member.http("/metrics", timeout=5).text
            return set(re.findall(r'^etcd_network_(known|active)_peers\{.*Remote="(\w+)".*\} 1$', metrics, re.M)) == wanted
        wait_for(f"{member} knows exactly the members, and is connected to those that are up", knows)

    def refused_changes(self):
        """Rows of description, call and refusal."""
        model, nobody, nowhere = self.model, 12345, self.nowhere
        one, other = model.members[0], model.members[-1]
        ours_leads = all(voter.release.ours for voter in model.voters())  # the leader judges promotions, and etcd 3.5 differently
        rows = [
            ("add a voter", lambda client: client.member_add(nowhere), model.add(False)),
            ("add a learner", lambda client: client.member_add(nowhere, True), model.add(True)),
            (f"add the URL of {other}", lambda client: client.member_add(other.relay.url), model.add(False, other.relay.url)),
            ("remove a stranger", lambda client: client.member_remove(ID=nobody), NOT_FOUND),
            ("promote a stranger", lambda client: client.member_promote(nobody), NOT_FOUND if ours_leads else None),
            (f"give {one} the URL of {other}", lambda client: client.member_update(ID=one.member_id, peerURLs=[other.relay.url]),
             URL_EXISTS if one is not other else None),
        ]
        for member in model.members:
            id = member.member_id
            rows.append((f"remove {member}", lambda client, id=id: client.member_remove(ID=id), model.remove(member)))
            if member.is_learner and ours_leads:
                rows.append((f"promote {member}", lambda client, id=id: client.member_promote(id), model.promote(member)))
        return [row for row in rows if row[2] is not None]

    def check_refusals(self, member):
        for what, call, refusal in self.refused_changes():
            answer = ask(member, what, call)
            is_early = what.startswith("add") and answer == UNHEALTHY
            assert answer == refusal or is_early, f"{member} was asked to {what}"

    def check_alarms(self, member):
        answer = get(member, "the alarms", lambda client: client.alarm(action=rpc.AlarmRequest.GET))
        alarms = {(alarm.memberID, alarm.alarm) for alarm in answer.alarms}
        assert alarms == self.alarms, member

    def check_voter(self, member, revision):
        """Returns its hash."""
        wanted = {other.member_id: (str(other) * other.has_started, [other.relay.url], other.is_learner)
                  for other in self.model.members}
        members = get(member, "the members", list_members)
        assert members == wanted, member
        self.check_alarms(member)
        lease = get(member, "a lease", lambda client: client.time_to_live(ID=STEADY_LEASE, keys=True))
        assert lease.grantedTTL == 3600 and 0 < lease.TTL <= 3601 and lease.keys == [b"leased"], member
        assert STEADY_LEASE in get(member, "the leases", lambda client: client.leases()), member
        if member.release.ours:
            self.check_refusals(member)
        answer = get(member, "a hash", lambda client: client.hash_kv(revision))
        return answer.hash, answer.compact_revision

    def hash_at(self, revision):
        answer = ask(self.askable()[0], "a hash", lambda client: client.revision() and client.hash_kv(revision))
        assert not isinstance(answer, str) or "has been compacted" in answer, f"the cluster has no revision {revision}: {answer}"
        return None if isinstance(answer, str) else answer

    def check_clients(self):
        errors = [error for worker in self.workers for error in worker.errors if "database space exceeded" not in error]
        assert not errors, f"{len(errors)} findings of clients, such as {errors[:3]}"

    def check(self):
        up = [member for member in self.model.members if member.is_up]
        for member in up:
            member.check_alive()
        self.writer.goes_on(2)
        self.on_each([member for member in up if member.release.ours], self.check_connections)
        revision = self.writer.newest[1]
        hashes = self.on_each(self.model.live_voters(), lambda member: self.check_voter(member, revision))
        assert len(set(hashes.values())) == 1, f"HashKV at {revision} differs: {hashes}"
        written = dict(self.writer.acknowledged)
        kvs = get(self.askable()[-1], "the keys", lambda client: client.range(key=b"written/", range_end=b"written0")).kvs
        lost = written.items() - {(kv.key, kv.mod_revision) for kv in kvs}
        assert not lost, f"{len(lost)} acknowledged writes are lost, such as {sorted(lost)[:3]}"
        self.backups.check_new(self.writer, self.hash_at)
        self.check_clients()

    # ---- the whole ----

    def begin(self):
        first = self.new_member()
        self.model.members.append(first)
        self.revive(first)
        client = first.connect(timeout=LIMIT)
        client.grant(3600, STEADY_LEASE)
        client.put(b"leased", lease=STEADY_LEASE)
        client.fill((b"ballast/%d" % number, b"x" * 1000) for number in range(150))  # so that new members need a snapshot
        self.writer = TimedWriter(self.cluster, pause=0.05)
        # etcd 3.5 as leader needs a connection for each renewal, and the relays are too slow for hundreds.
        self.renewer = Renewer(self.sandbox, self.askable, crowd=16 if self.is_mixed else 500)
        self.workers = [self.writer, Reader(self.cluster, self.writer, pause=0.1), self.renewer]

    def run(self, steps):
        self.begin()
        for _ in range(steps):
            self.step()
            self.check()
        if not self.is_mixed:  # no backups are made while etcd 3.5 leads
            wait_for("a backup", lambda: self.backups.check_new(self.writer, self.hash_at) or self.backups.checked, 3 * LIMIT)
        for worker in self.workers:
            worker.finish()
        self.check_clients()
        assert self.renewer.renewed > 0
        self.tell(f"{len(self.writer.acknowledged)} writes, {self.renewer.renewed} renewals, "
                  f"{self.renewer.canaries - 1} canaries lost, {len(self.backups.checked)} backups")


def test_a_cluster_that_keeps_changing_agrees_with_the_model_and_loses_nothing():
    for seed in seeds([2924]):
        lines = []
        try:
            with Sandbox() as sandbox:
                Story(sandbox, seed, lines).run(steps=scale(10, in_soak=30))
        except BaseException:
            again = scale(f"--seed={seed}", in_soak=f"--soak --seconds=1 --seed={seed}")
            print(*lines, f"repeat it with: pytest tests/cluster/test_growth.py {again} (--keep keeps the logs)", sep="\n")
            raise
        print(lines[0], lines[-1], sep="\n")
