"""A member is killed again and again under a mixed load: no acknowledged write is lost, and there is one history.

Several connections put, delete, run transactions, and grant and revoke leases, until the process is killed. Each restarted
member is compared with all that the clients have learned. Five of every fifteen rounds may also compact, which keeps that short."""
import contextlib
import itertools
import random
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness.client import Client, grpc, put_op, range_op, rpc
from harness.options import first_seed, scale
from harness.waiting import LIMIT, wait_for
from history import DELETE, PUT, History

pytestmark = pytest.mark.hostile

CONNECTIONS = 6
KEYS = [b"key/%02d" % number for number in range(40)]
SHORT_TTL, LONG_TTL = 1, 100000


def deletion_of(keys):
    return tuple((DELETE, key, b"") for key in keys)


def effect_of(events):
    return tuple((event.type, event.kv.key, event.kv.value) for event in events)


@contextlib.contextmanager
def lease_may_have_expired():
    try:
        yield
    except grpc.RpcError as error:
        if "requested lease not found" not in (error.details() or ""):
            raise


class Observations:
    """All that the clients know. An effect is what one revision does: the type, key and value of each event."""

    def __init__(self):
        self.history = History()
        self.seen_revision = 1
        self.acknowledged = []  # of this round: (revision, effect)
        self.unknown = []       # of this round: the effects that unanswered writes may have had
        self.watched = []       # of this round: the events of a live watch
        self.attached = {}      # key: lease
        self.granted = {}       # lease: TTL
        self.maybe_granted, self.maybe_revoked, self.revoked = set(), set(), set()

    def saw(self, answer):
        self.seen_revision = max(self.seen_revision, answer.header.revision)

    def check(self, client):
        first = self.history.revision + 1
        self.check_replay(client)
        self.check_writes(first)
        self.check_leases(set(client.leases()))
        # Leases may expire meanwhile, so only answers for the replayed revision count.
        answer = client.hash_kv(self.history.revision)
        assert (answer.compact_revision, answer.hash) == (self.history.compacted, self.history.hash())
        assert list(client.everything(revision=self.history.revision).kvs) == [kv for _, kv in sorted(self.history.live.items())]

    def check_replay(self, client):
        """A watch repeats what earlier rounds saw, and extends the history without a gap."""
        history, last = self.history, client.revision()
        assert last >= max(history.revision, self.seen_revision)
        first = max(2, history.compacted + 1)
        known = [event for revision in range(first, history.revision + 1) for event in history.by_revision[revision]]
        events = client.events(first, last)
        assert events[:len(known)] == known
        for event in events[len(known):]:
            history.add(event)
        assert history.revision >= last

    def check_writes(self, first):
        """Each acknowledged write is there, once, and all that is there was asked for."""
        by_revision, claimed = self.history.by_revision, dict(self.acknowledged)
        assert len(claimed) == len(self.acknowledged), "a revision was acknowledged twice"
        assert {revision: effect_of(by_revision.get(revision, ())) for revision in claimed} == claimed
        for revision in range(first, self.history.revision + 1):
            effect = effect_of(by_revision[revision])
            if revision not in claimed and effect not in self.unknown:
                self.check_lease_end(effect)
            elif revision not in claimed and effect[0][0] == PUT:
                self.unknown.remove(effect)
            for event in by_revision[revision]:
                self.attached[event.kv.key] = event.kv.lease
        assert [event for event in self.watched if event not in by_revision.get(event.kv.mod_revision, ())] == []
        self.acknowledged, self.unknown, self.watched = [], [], []

    def check_lease_end(self, effect):
        lease = self.attached.get(effect[0][1])
        assert lease, f"nobody has asked for {effect}"
        assert effect == deletion_of(sorted(key for key, owner in self.attached.items() if owner == lease))
        assert lease in self.maybe_revoked or self.granted.get(lease, SHORT_TTL) == SHORT_TTL

    def check_leases(self, found):
        lasting = {lease for lease, ttl in self.granted.items() if ttl == LONG_TTL} - self.maybe_revoked
        assert lasting <= found <= self.maybe_granted - self.revoked


class Connection:
    """Sends one request after another until the member is gone."""

    def __init__(self, member, observed, name, seed):
        self.client, self.observed, self.name, self.random = Client(member), observed, name, random.Random(seed)
        self.numbers = itertools.count()
        self.leases = []
        self.possible = []  # the effects that the current request may have

    def change(self, key):
        return PUT, key, b"%s/%d/%s" % (self.name, next(self.numbers), b"." * self.random.choice((0, 10, 100, 1000)))

    def acknowledge(self, answer, effect):
        self.observed.acknowledged.append((answer.header.revision, effect))

    def put(self):
        change = self.change(self.random.choice(KEYS))
        lease = self.random.choice(self.leases) if self.leases and self.random.random() < 0.3 else 0
        self.possible = [(change,)]
        with lease_may_have_expired() if lease else contextlib.nullcontext():
            self.acknowledge(self.client.put(*change[1:], lease=lease), (change,))

    def delete(self):
        key = self.random.choice(KEYS)
        self.possible = [deletion_of([key])]
        if (answer := self.client.delete(key)).deleted:
            self.acknowledge(answer, deletion_of([key]))

    def delete_range(self):
        first = self.random.randrange(len(KEYS) - 3)
        *keys, end = KEYS[first:first + 4]
        self.possible = [deletion_of(some) for count in (1, 2, 3) for some in itertools.combinations(keys, count)]
        if (answer := self.client.delete(keys[0], range_end=end, prev_kv=True)).deleted:
            self.acknowledge(answer, deletion_of(kv.key for kv in answer.prev_kvs))

    def txn(self):
        """Two puts and a range, or one put, depending on whether a key exists."""
        one, two, other = map(self.change, self.random.sample(KEYS, 3))
        self.possible = [(one, two), (other,)]
        exists = rpc.Compare(result=rpc.Compare.GREATER, target=rpc.Compare.CREATE, key=one[1], create_revision=0)
        answer = self.client.txn(compare=[exists], success=[put_op(*one[1:]), range_op(one[1]), put_op(*two[1:])],
                                 failure=[put_op(*other[1:])])
        self.acknowledge(answer, (one, two) if answer.succeeded else (other,))
        assert not answer.succeeded or answer.responses[1].response_range.kvs[0].value == one[2]

    def grant(self):
        ttl, lease = self.random.choice((SHORT_TTL, LONG_TTL)), self.random.getrandbits(62) | 1
        self.observed.maybe_granted.add(lease)
        self.client.grant(ttl, lease)
        self.observed.granted[lease] = ttl
        self.leases.append(lease)

    def revoke(self):
        if self.leases:
            lease = self.leases.pop(self.random.randrange(len(self.leases)))
            self.observed.maybe_revoked.add(lease)
            with lease_may_have_expired():
                self.client.revoke(lease)
                self.observed.revoked.add(lease)

    def read(self):
        before = self.observed.seen_revision
        answer = self.client.get(self.random.choice(KEYS), serializable=self.random.random() < 0.3)
        assert answer.header.revision >= before
        self.observed.saw(answer)

    def run(self):
        actions = [self.put] * 10 + [self.delete] * 3 + [self.txn] * 4 + [self.read] * 2
        actions += [self.delete_range, self.grant, self.revoke]
        with self.client, pytest.raises(grpc.RpcError) as raised:
            while True:
                self.possible = []
                self.random.choice(actions)()
        assert raised.value.code() in (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.CANCELLED)
        self.observed.unknown.extend(self.possible)


def collect(stream, observed):
    with contextlib.suppress(grpc.RpcError):
        for answer in stream:
            observed.watched.extend(answer.events)
            observed.saw(answer)


def kill_under_load(member, observed, generator, number, compacting):
    history = observed.history
    create = rpc.WatchCreateRequest(key=b"\0", range_end=b"\0", start_revision=history.revision + 1)
    with Client(member) as watcher, ThreadPoolExecutor(CONNECTIONS + 1) as pool:
        stream = watcher.watch([rpc.WatchRequest(create_request=create)])
        assert next(stream).created
        work = [pool.submit(collect, stream, observed)]
        for one in range(CONNECTIONS):
            work.append(pool.submit(Connection(member, observed, b"%d/%d" % (number, one), generator.random()).run))
        try:
            writes = generator.randrange(10, scale(120, in_soak=800))
            wait_for("enough writes", lambda: len(observed.acknowledged) >= writes or any(one.done() for one in work), pause=0.005)
            if compacting and history.revision > max(history.compacted, 1):
                revision = generator.randint(max(history.compacted + 1, history.revision - 300, 2), history.revision)
                member.client.compact(revision, physical=generator.random() < 0.5)
                history.compact(revision)
                time.sleep(generator.uniform(0, 0.2))
            member.check_alive()
        finally:
            member.kill()
        for one in work:
            one.result(LIMIT)


@pytest.mark.quick
def test_kills_lose_no_acknowledged_write_and_leave_one_history(sandbox):
    generator, kills = random.Random(first_seed()), scale(15, in_soak=2000)
    member, observed = sandbox.member(), Observations()
    for number in range(kills):
        flags = [f"--snapshot-count={generator.choice((20, 100, 100, 10000))}",
                 f"--backend-batch-limit={generator.choice((1, 100, 10000))}",
                 f"--compaction-batch-limit={generator.choice((100, 1000))}"]
        if number % 7 == 3:  # during the start
            member.spawn(*flags)
            time.sleep(generator.uniform(0, 0.2))
            member.kill()
            continue
        observed.check(member.start(*flags).client)
        kill_under_load(member, observed, generator, number, compacting=number % 15 >= 10 and generator.random() < 0.7)
    observed.check(member.start().client)
