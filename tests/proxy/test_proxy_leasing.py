"""`etcd grpc-proxy start --experimental-leasing-prefix`: proxies own keys and answer from memory, and no read is stale."""
import bisect
import contextlib
import itertools
import random
import signal
import threading
import time
import types

import pytest
from harness.client import put_op, range_op
from harness.load import Worker
from harness.options import first_seed, scale
from harness.programs import ETCD35, ETCD36, OURS
from harness.raw_http2 import Raw
from harness.relay import Relay
from harness.waiting import wait_for
from proxy_clients import DELETE, NO_WINDOW, delete_op, enable_users, has_version, is_shut_out, outcome, own_metric, raw_read

KEYS = [b"a", b"b", b"c", b"d"]
PREFIX = b"own/"
LARGE = bytes(1500000)


def leasing_proxy(sandbox, endpoints, *flags, **settings):
    return sandbox.proxy(endpoints, f"--experimental-leasing-prefix={PREFIX.decode()}", *flags, **settings).start()


@pytest.fixture
def owner(sandbox, member):
    return leasing_proxy(sandbox, [member.endpoint])


@pytest.fixture
def writer(sandbox, member):
    """The client of another proxy. It has the time to wait for the end of an owner's lease."""
    return leasing_proxy(sandbox, [member.endpoint]).connect(timeout=60)


def lease_of_owner(member, key):
    """0: the key has no owner."""
    return next((kv.lease for kv in member.client.get(PREFIX + key).kvs), 0)


def answers_from_memory(proxy):
    return own_metric(proxy, "etcd_grpc_proxy_owner_reads_total")


def acquire(proxy, *keys):
    def look():
        before = answers_from_memory(proxy)
        for key in keys:
            proxy.client.get(key)
        return answers_from_memory(proxy) == before + len(keys)
    wait_for(f"{proxy} owns {keys}", look)


CALLS = (
    ("put_", {"key": b"a", "value": b"1"}), ("put_", {"key": b"a", "value": b"2", "prev_kv": True}), ("put_", {"key": b""}),
    ("put_", {"key": b"a", "lease": 99}), ("put_", {"key": b"new", "ignore_value": True}), ("range", {"key": b"a"}),
    ("range", {"key": b"a", "keys_only": True}), ("range", {"key": b"a", "count_only": True}), ("range", {"key": b""}),
    ("range", {"key": b"a", "limit": 1}), ("range", {"key": b"a", "serializable": True}), ("range", {"key": b"none"}),
    ("range", {"key": b"a", "min_mod_revision": 1 << 40}), ("range", {"key": b"a", "range_end": b"b"}), ("txn", {}),
    ("txn", {"compare": [has_version(b"a", 2)], "success": [put_op(b"b", b"x"), range_op(b"b")], "failure": [range_op(b"a")]}),
    ("txn", {"compare": [has_version(b"a", 2)], "success": [delete_op(b"a"), range_op(b"a")], "failure": [put_op(b"a")]}),
    ("range", {"key": b"a"}), ("txn", {"success": [put_op(b"b"), put_op(b"b")]}),
    ("txn", {"success": [put_op(b"%d" % n) for n in range(128)]}),
    ("txn", {"success": [put_op(b"%d" % n) for n in range(129)]}),
    ("txn", {"compare": [has_version(b"1", 1)], "success": [put_op(b"%d" % n, b"y") for n in range(100)]}),
    ("range", {"key": b"99"}), ("delete_range", {"key": b"1", "prev_kv": True}), ("range", {"key": b"1"}),
    ("delete_range", {"key": b"2", "range_end": b"3"}), ("delete_range", {"key": b"x", "range_end": b"a"}),
    ("delete_range", {"key": b""}),
    ("range", {"key": b"2", "range_end": b"3"}), ("delete_range", {"key": b"0", "range_end": b"\0"}), ("range", {"key": b"99"}),
)


def without_revisions(answer):
    """Owners of keys are keys, too, so the revisions differ."""
    answer.ClearField("header")
    previous = [answer.prev_kv] if hasattr(answer, "prev_kv") else []
    for kv in *getattr(answer, "kvs", ()), *getattr(answer, "prev_kvs", ()), *previous:
        kv.ClearField("create_revision")
        kv.ClearField("mod_revision")
    for response in getattr(answer, "responses", ()):
        without_revisions(getattr(response, response.WhichOneof("response")))
    return str(answer)


@pytest.mark.quick
def test_the_answers_are_those_of_a_member_whoever_owns_the_keys(sandbox, member):
    def told(server, name, fields):
        return without_revisions(getattr(server.client, name)(**fields))
    alone = sandbox.member().start()
    proxies = [leasing_proxy(sandbox, [member.endpoint], "--namespace=ns/") for _ in range(2)]
    acquire(proxies[0], b"a", *(b"%d" % number for number in range(1, 130, 2)))
    acquire(proxies[1], *(b"%d" % number for number in range(0, 130, 2)))
    for call, proxy in zip(CALLS, itertools.cycle(proxies), strict=False):
        assert outcome(told, proxy, *call) == outcome(told, alone, *call), call


def test_an_owner_is_asked_before_a_range_with_its_claim_but_without_its_key_is_deleted(member, owner, writer):
    """It would go on to answer while others write."""
    for key, start, end in (b"a", b"m", b"z"), (b"b", b"m", b"\0"), (b"c", PREFIX + b"c", b""):
        acquire(owner, key)
        before = member.client.revision()
        writer.delete(start, range_end=end)
        first = member.client.events(before + 1, before + 1)[0].kv
        assert (first.key, first.value) == (PREFIX + key, b"REVOKE")


@pytest.mark.soak
def test_the_limit_of_64_mib_holds_for_values_that_grow_later(owner):
    keys = [b"%d" % number for number in range((64 << 20) // len(LARGE) + 1)]
    acquire(owner, *keys)
    for key in keys:
        owner.client.put(key, LARGE)
    assert 0 < own_metric(owner, "etcd_grpc_proxy_owned_keys") < len(keys)


def test_an_owner_holds_at_most_256_mib_of_answers_for_a_client_that_does_not_read(owner):
    def received():
        return own_metric(owner, "grpc_server_msg_received_total", grpc_method="Range")
    owner.client.put(b"k", LARGE)
    acquire(owner, b"k")
    count, reads, answers = (256 << 20) // len(LARGE) + 5, received(), answers_from_memory(owner)
    with Raw(owner, settings=NO_WINDOW) as raw:
        raw.send(b"".join(raw_read(2 * number + 1, key=b"k") for number in range(count)))
        wait_for("the proxy has all reads", lambda: received() == reads + count)
        assert answers_from_memory(owner) < answers + count


class Reads:
    """The reads of all clients. They are compared with the history of events at the end."""

    def __init__(self):
        self.newest = 0  # the last revision that a client has learned of
        self.ours = []

    def learn(self, revision):
        self.newest = max(self.newest, revision)

    def add(self, proxy, floor, key, answer):
        """floor: `newest` when the read began. etcd's proxies do return stale reads, also when they are alone."""
        found = next((kv.mod_revision for kv in answer.kvs if kv.key == key), 0)
        if proxy.release.ours:
            self.ours.append((floor, key, answer.header.revision, found))
        self.learn(found)

    def stale(self, events):
        """A value is one at the revision in its header. That may be below the floor if the value is the same there."""
        changes = {key: [(0, 0)] for key in KEYS}
        for event in events:
            if event.kv.key in changes:
                changes[event.kv.key].append((event.kv.mod_revision, 0 if event.type == DELETE else event.kv.mod_revision))
        for floor, key, revision, found in self.ours:
            at = bisect.bisect_right(changes[key], (revision, 1 << 62))
            until = changes[key][at][0] if at < len(changes[key]) else 1 << 62
            if changes[key][at - 1][1] != found or until <= floor:
                yield key, floor, revision, found, changes[key][at - 2:at + 2]


class Mixer(Worker):
    """Reads most of the time."""

    def __init__(self, proxy, reads, seed):
        self.proxy, self.reads, self.random = proxy, reads, random.Random(seed)
        super().__init__(types.SimpleNamespace(members=[proxy], sandbox=proxy.sandbox), pause=scale(0.01, in_soak=0))

    def act(self, client):
        reads, key, floor = self.reads, self.random.choice(KEYS), self.reads.newest
        kind = self.random.choice(("put", "delete", "range", "txn", "txn", *["get"] * scale(50, in_soak=150)))
        if kind == "get":
            reads.add(self.proxy, floor, key, client.get(key))
        elif kind == "put":
            reads.learn(client.put(key, b"%d" % floor).header.revision)
        elif kind == "delete":
            # A range up to "z" contains PREFIX, and etcd's proxy would delete those keys without asking the owners.
            end = self.random.choice((b"", b"", b"c", b"z" if self.proxy.release.ours else b"e"))
            reads.learn(client.delete(key, range_end=end).header.revision)
        elif kind == "range":
            answer = client.get(b"a", range_end=b"z")
            for each in KEYS:
                reads.add(self.proxy, floor, each, answer)
        else:
            puts = [put_op(other, b"%d" % floor) for other in self.random.sample(KEYS, 2)]
            answer = client.txn(compare=[has_version(key, 1)], success=puts, failure=[delete_op(key), range_op(KEYS[0])])
            reads.learn(answer.header.revision)


@pytest.mark.parametrize("others", [ETCD35, ETCD36])
def test_no_read_is_stale_while_four_proxies_share_a_few_keys_and_leaders_die(sandbox, cluster, others):
    def calls_go_on():
        wanted = [(client, client.done + 50) for client in ours]
        wait_for("our proxies answer", lambda: all(client.done >= count for client, count in wanted), limit=90)
    proxies = [leasing_proxy(sandbox, [member.endpoint for member in cluster], release=release)
               for release in (OURS, OURS, others, others)]
    acquire(proxies[0], KEYS[0])
    acquire(proxies[1], KEYS[1])
    reads, seed = Reads(), first_seed()
    clients = [Mixer(proxy, reads, seed + number) for number, proxy in enumerate(proxies * 2)]
    ours = [client for client in clients if client.proxy.release.ours]
    calls_go_on()
    for _ in range(scale(1, in_soak=100)):
        leader = cluster.leader()
        leader.kill()
        cluster.leader()
        leader.start()
        calls_go_on()
    for client in clients:
        client.finish()
    last = wait_for("a read that no election interrupts", cluster[0].client.revision)
    assert list(reads.stale(cluster[0].client.events(2, last))) == []
    assert [error for client in ours for error in client.errors] == []


def test_an_owner_that_is_stopped_gives_its_keys_back(member, owner):
    acquire(owner, b"k")
    lease = lease_of_owner(member, b"k")
    owner.process.terminate()
    # These renewals keep the lease from merely expiring.
    wait_for("the lease ends", lambda: member.client.keep_alive(lease).TTL == 0 and not lease_of_owner(member, b"k"))
    assert owner.ended() == -signal.SIGTERM


def test_writers_wait_for_the_lease_of_an_owner_that_was_killed(member, writer, owner):
    acquire(owner, b"k")
    owner.kill()
    assert lease_of_owner(member, b"k")
    writer.put(b"k", b"new")
    assert not lease_of_owner(member, b"k")


def test_an_owner_whose_lease_is_revoked_forgets_its_keys_and_takes_a_new_lease(member, owner):
    owner.client.put(b"k", b"old")
    acquire(owner, b"k")
    lease = lease_of_owner(member, b"k")
    member.client.revoke(lease)
    member.client.put(b"k", b"new")
    wait_for("the owner knows that it is none", lambda: owner.client.get(b"k").kvs[0].value == b"new")
    acquire(owner, b"k")
    assert lease_of_owner(member, b"k") not in (0, lease)


class Gate(Relay):
    """Passes nothing on while it is locked, as when a network fails silently."""

    def __init__(self, port):
        self.lock = threading.Lock()
        super().__init__(port)

    def read(self, source):
        data = super().read(source)
        with self.lock:
            return data


def test_an_owner_that_is_cut_off_or_asleep_until_its_lease_ends_does_not_answer_from_memory(sandbox, member, writer):
    gate = Gate(member.port)
    sandbox.defer(gate.close)
    cut_off, asleep = leasing_proxy(sandbox, [gate.url]), leasing_proxy(sandbox, [member.endpoint])
    owners = {b"cut-off": cut_off, b"asleep": asleep}
    for key, proxy in owners.items():
        writer.put(key, b"old")
        acquire(proxy, key)
    with gate.lock, contextlib.ExitStack() as later:
        asleep.freeze()
        later.callback(asleep.thaw)
        reads = {}
        for key, proxy in owners.items():
            writer.put(key, b"new")
            reads[key] = proxy.client.later("range", key=key)
        time.sleep(0.5)  # an opportunity to answer from memory; a correct proxy passes without it, too
    assert {key: read.result().kvs[0].value for key, read in reads.items()} == dict.fromkeys(owners, b"new")


@pytest.mark.parametrize("release", [OURS, ETCD35])
def test_what_an_owner_remembers_is_shut_away_when_authentication_is_enabled_past_it(sandbox, release):
    """etcd 3.5 renews leases for everybody."""
    member = sandbox.member("--bcrypt-cost=4", release=release).start()
    proxy = leasing_proxy(sandbox, [member.endpoint])
    member.client.put(PREFIX + b"open")  # it has no owner, so the user's write has to delete it
    proxy.client.put(b"secret", b"s")
    acquire(proxy, b"secret")
    enable_users(member, b"open", PREFIX + b"open")
    wait_for("a client without a user is refused", lambda: is_shut_out(proxy.client, b"secret"), pause=0.1)
    assert proxy.ctl("--user=root:rootpw", "get", "secret").stdout == "secret\ns\n"
    proxy.ctl("--user=u:u", "put", "open", "1")
    assert proxy.ctl("--user=u:u", "get", "open").stdout == "open\n1\n"
