#!/usr/bin/python3
"""`etcd grpc-proxy start --experimental-leasing-prefix`: proxies that own keys, ours and etcd's beside each other.

No read through our proxies may be stale: not while clients write through all of them, not after the owner's
lease has ended or was revoked, and not when the owner was cut off or stopped meanwhile.
"""
import sys

sys.dont_write_bytecode = True

import bisect
import os
import random
import signal
import threading
import time
import types

import clusters
import etcd
import relay
from etcd import ETCD35, OURS, expect, grpc, rpc
from proxies import NO_WINDOW, Proxy, raw_read, tool
from raw_http2 import Raw

REAL = os.environ.get("ETCD36_BIN", ETCD35)
SECONDS = etcd.setting("LEASING_SECONDS", 5)
KEYS = [b"a", b"b", b"c", b"d"]
PREFIX = b"own/"
LARGE = bytes(1500000)


def leasing_proxy(scratch, name, endpoints, *flags, **options):
    return Proxy(scratch, name, endpoints.split(), f"--experimental-leasing-prefix={PREFIX.decode()}", *flags, **options)


def owned(direct, key):
    """The lease of the key's owner; 0: it has none."""
    found = direct.get(PREFIX + key).kvs
    return found[0].lease if found else 0


def answers_from_memory(proxy):
    return proxy.metric("etcd_grpc_proxy_owner_reads_total ")


def acquire(proxy, *keys):
    """Reads the keys until the proxy answers all of them as their owner."""
    with etcd.Client(proxy) as client:
        def look():
            before = answers_from_memory(proxy)
            for key in keys:
                client.get(key)
            return answers_from_memory(proxy) == before + len(keys)
        clusters.wait_for(f"the proxy owns {keys}", look)


# ---- one after the other ----

def put(key, value=b""):
    return rpc.RequestOp(request_put=rpc.PutRequest(key=key, value=value))


def get(key):
    return rpc.RequestOp(request_range=rpc.RangeRequest(key=key))


def delete(key, range_end=b""):
    return rpc.RequestOp(request_delete_range=rpc.DeleteRangeRequest(key=key, range_end=range_end))


def has_version(key, version):
    return rpc.Compare(key=key, target=rpc.Compare.VERSION, version=version)


CALLS = (
    ("put_", {"key": b"a", "value": b"1"}), ("put_", {"key": b"a", "value": b"2", "prev_kv": True}), ("put_", {"key": b""}),
    ("put_", {"key": b"a", "lease": 99}), ("put_", {"key": b"new", "ignore_value": True}), ("range", {"key": b"a"}),
    ("range", {"key": b"a", "keys_only": True}), ("range", {"key": b"a", "count_only": True}), ("range", {"key": b""}),
    ("range", {"key": b"a", "limit": 1}), ("range", {"key": b"a", "serializable": True}), ("range", {"key": b"none"}),
    ("range", {"key": b"a", "min_mod_revision": 1 << 40}), ("range", {"key": b"a", "range_end": b"b"}), ("txn", {}),
    ("txn", {"compare": [has_version(b"a", 2)], "success": [put(b"b", b"x"), get(b"b")], "failure": [get(b"a")]}),
    ("txn", {"compare": [has_version(b"a", 2)], "success": [delete(b"a"), get(b"a")], "failure": [put(b"a")]}),
    ("range", {"key": b"a"}), ("txn", {"success": [put(b"b"), put(b"b")]}), ("txn", {"success": [put(b"%d" % n) for n in range(128)]}),
    ("txn", {"success": [put(b"%d" % n) for n in range(129)]}),
    ("txn", {"compare": [has_version(b"1", 1)], "success": [put(b"%d" % n, b"y") for n in range(100)]}),
    ("range", {"key": b"99"}), ("delete_range", {"key": b"1", "prev_kv": True}), ("range", {"key": b"1"}),
    ("delete_range", {"key": b"2", "range_end": b"3"}), ("delete_range", {"key": b"x", "range_end": b"a"}), ("delete_range", {"key": b""}),
    ("range", {"key": b"2", "range_end": b"3"}), ("delete_range", {"key": b"0", "range_end": b"\0"}), ("range", {"key": b"99"}),
)


def without_revisions(answer):
    """Owners of keys are keys, too, so the revisions differ."""
    answer.ClearField("header")
    for kv in (*getattr(answer, "kvs", ()), *getattr(answer, "prev_kvs", ()), *([answer.prev_kv] if hasattr(answer, "prev_kv") else ())):
        kv.ClearField("create_revision")
        kv.ClearField("mod_revision")
    for response in getattr(answer, "responses", ()):
        without_revisions(getattr(response, response.WhichOneof("response")))
    return str(answer)


def outcomes(clients):
    """The results of all calls, each sent to the next client."""
    for number, (name, fields) in enumerate(CALLS):
        try:
            yield number, name, None, without_revisions(getattr(clients[number % len(clients)], name)(**fields))
        except grpc.RpcError as error:
            yield number, name, error.code(), error.details()


def check_calls(scratch):
    """The answers are those of a member, of keys with owners, too."""
    member, behind = (scratch.server(name).start() for name in ("calls", "calls-behind"))
    proxies = [leasing_proxy(scratch, f"calls-{number}", behind.endpoint, "--namespace=ns/") for number in range(2)]
    acquire(proxies[0], b"a", *(b"%d" % number for number in range(1, 130, 2)))
    acquire(proxies[1], *(b"%d" % number for number in range(0, 130, 2)))
    with etcd.Client(member) as alone, etcd.Client(proxies[0]) as one, etcd.Client(proxies[1]) as other:
        for expected, found in zip(outcomes([alone]), outcomes([one, other]), strict=True):
            expect(expected == found, f"a member: {expected}, and a proxy: {found}")
    for server in member, behind, *proxies:
        server.kill()


def check_wide_deletion(scratch):
    """A range contains PREFIX + KEY but not KEY. The owner must be asked, or it would go on to answer while others write."""
    member = scratch.server("wide").start()
    owner, other = (leasing_proxy(scratch, f"wide-{name}", member.endpoint) for name in ("owner", "other"))
    with etcd.Client(member) as direct, etcd.Client(other) as writer:
        for key, start, end in ((b"a", b"m", b"z"), (b"b", b"m", b"\0"), (b"c", PREFIX + b"c", b"")):
            acquire(owner, key)
            before = direct.revision()
            writer.delete(start, range_end=end)
            first = direct.events(before + 1, before + 1)[0].kv
            expect((first.key, first.value) == (PREFIX + key, b"REVOKE"), f"the owner of {key} is not asked")
    for server in owner, other, member:
        server.kill()


def check_growing_values(scratch):
    """The limit of 64 MiB also holds for values that are written after their keys were acquired."""
    member = scratch.server("growing").start()
    proxy = leasing_proxy(scratch, "growing-proxy", member.endpoint)
    keys = [b"%d" % number for number in range((64 << 20) // len(LARGE) + 1)]
    acquire(proxy, *keys)
    with etcd.Client(proxy) as client:
        for key in keys:
            client.put(key, LARGE)
    expect(proxy.metric("etcd_grpc_proxy_owned_keys ") < len(keys), "the proxy keeps all values")
    proxy.kill()
    member.kill()


def check_unread(scratch):
    """An owner must not pile up answers for a client that does not read them. A connection may have 256 MiB."""
    member = scratch.server("unread").start()
    proxy = leasing_proxy(scratch, "unread-proxy", member.endpoint)
    with etcd.Client(proxy) as client:
        client.put(b"k", LARGE)
    acquire(proxy, b"k")
    count, received = (256 << 20) // len(LARGE) + 5, ("grpc_server_msg_received_total", '"Range"')
    reads, answers = proxy.metric(*received), answers_from_memory(proxy)
    with Raw(proxy, settings=NO_WINDOW) as raw:
        raw.send(b"".join(raw_read(2 * number + 1, key=b"k") for number in range(count)))
        clusters.wait_for("the proxy has all reads", lambda: proxy.metric(*received) == reads + count)
        expect(answers_from_memory(proxy) < answers + count, "the proxy holds all answers")
    proxy.kill()
    member.kill()


# ---- all at once ----

class Reads:
    """Records reads, and checks each with the history of all events when everything is over."""

    def __init__(self):
        self.newest = 0  # the last revision that a client has learned of
        self.all = []

    def learn(self, revision):
        self.newest = max(self.newest, revision)

    def add(self, name, floor, key, response):
        """floor: `newest` when the read began. key: its value is in the response, or it does not exist."""
        found = next((kv.mod_revision for kv in response.kvs if kv.key == key), 0)
        self.all.append((name, floor, key, response.header.revision, found))
        self.learn(found)

    def check(self, events):
        """The names and numbers of those with stale reads. A value is one at the revision in the header, which may be older than what
        others knew when the read began, but the value must not have changed between."""
        changes = {key: [(0, 0)] for key in KEYS}
        for event in events:
            if event.kv.key in changes:
                changes[event.kv.key].append((event.kv.mod_revision, 0 if event.type == 1 else event.kv.mod_revision))
        stale = {}
        for name, floor, key, revision, found in self.all:
            at = bisect.bisect_right(changes[key], (revision, 1 << 62))
            until = changes[key][at][0] if at < len(changes[key]) else 1 << 62
            if changes[key][at - 1][1] != found or until <= floor:
                stale.setdefault(name, []).append((key, floor, revision, found, changes[key][at - 2:at + 2]))
        return stale


def call(client, name, reads, choices):
    """One call of a client that reads most of the time."""
    key, floor = choices.choice(KEYS), reads.newest
    kind = choices.choice(("put", "delete", "range", "txn", "txn", *["get"] * 150))
    if kind == "get":
        reads.add(name, floor, key, client.get(key))
    elif kind == "put":
        reads.learn(client.put(key, b"%d" % floor).header.revision)
    elif kind == "delete":
        # A range up to "z" contains PREFIX, and etcd's proxy would delete those keys without asking the owners.
        end = choices.choice((b"", b"", b"c", b"z" if name == "our proxy" else b"e"))
        reads.learn(client.delete(key, range_end=end).header.revision)
    elif kind == "range":
        response = client.get(b"a", range_end=b"z")
        for each in KEYS:
            reads.add(name, floor, each, response)
    else:
        others = [put(other, b"%d" % floor) for other in choices.sample(KEYS, 2)]
        answer = client.txn(compare=[has_version(key, 1)], success=others, failure=[delete(key), get(KEYS[0])])
        reads.learn(answer.header.revision)


def use(proxy, name, reads, seed, done):
    choices = random.Random(seed)
    with etcd.Client(proxy, timeout=5) as client:
        while not done.is_set():
            try:
                call(client, name, reads, choices)
            except grpc.RpcError as error:  # a write may have been executed, or will be
                expect(error.code() in clusters.RETRIED or name == "real proxy", f"{error}")  # its codes are mostly Unknown


def kill_members(cluster, done):
    """Kills at least one leader. The pauses only leave time for calls."""
    until = time.monotonic() + SECONDS
    try:
        while time.monotonic() < until:
            server, _ = cluster.wait_for_leader()
            server.kill()
            time.sleep(0.5)
            server.start()
            time.sleep(2)
    finally:
        done.set()


def check_random(scratch):
    """Clients of two of our proxies, and of two of etcd's, use the same few keys, while members die."""
    cluster = clusters.Cluster(scratch, {f"random-{number}": OURS for number in range(3)})
    cluster.start()
    programs = [OURS, OURS, *([os.path.join(REAL, "etcd")] * 2 if REAL else ())]
    proxies = [leasing_proxy(scratch, f"random-{number}", " ".join(server.endpoint for server in cluster.servers), program=program)
               for number, program in enumerate(programs)]
    for proxy, key in zip(proxies[:2], KEYS[:2], strict=True):
        acquire(proxy, key)
    reads, done, seed = Reads(), threading.Event(), etcd.setting("SEED", random.randrange(1 << 32))
    print(f"SEED={seed}", flush=True)
    etcd.side_by_side([("deaths of members", lambda: kill_members(cluster, done)), *(
        (f"client {number}", lambda number=number, proxy=proxy: use(
            proxy, f"{'our' if proxy in proxies[:2] else 'real'} proxy", reads, seed + number, done))
        for number, proxy in enumerate(proxies * 2))])
    with etcd.Client(cluster.servers[0]) as direct:
        last, _ = clusters.wait_for("a read that no election interrupts", direct.revision)
        stale = reads.check(direct.events(2, last))
    # etcd's proxies do return stale reads, also when they are alone.
    print(f"{len(reads.all)} reads, {[answers_from_memory(proxy) for proxy in proxies[:2]]} from memory; "
          f"stale: { {name: len(those) for name, those in stale.items()} }", flush=True)
    expect("our proxy" not in stale, f"stale reads: {stale.get('our proxy', ())[:5]}")
    for server in *proxies, *cluster.servers:
        server.kill()


# ---- owners that come to an end ----

def check_ends(scratch):
    """An owner that is stopped gives its keys back at once; writers wait for the lease of one that was killed."""
    member = scratch.server("ends").start()
    stopped, killed, other = (leasing_proxy(scratch, f"ends-{name}", member.endpoint) for name in ("stopped", "killed", "other"))
    with etcd.Client(member) as direct, etcd.Client(other, timeout=60) as writer:
        acquire(stopped, b"s")
        acquire(killed, b"k")
        lease = owned(direct, b"s")
        stopped.kill()
        # These renewals keep the lease from merely expiring.
        clusters.wait_for("the proxy ends its lease", lambda: direct.keep_alive(lease).TTL == 0 and not owned(direct, b"s"))
        expect(stopped.process.returncode == -signal.SIGTERM, f"it ended with {stopped.process.returncode}")
        killed.process.kill()
        killed.process.wait()
        expect(owned(direct, b"k"), "the lease of a killed proxy ends at once")
        writer.put(b"k", b"new")
        expect(not owned(direct, b"k"), "it never ends")
    other.kill()
    member.kill()


def check_revoked(scratch):
    """Somebody revokes the lease of a proxy."""
    member = scratch.server("revoked").start()
    proxy = leasing_proxy(scratch, "revoked-proxy", member.endpoint)
    with etcd.Client(member) as direct, etcd.Client(proxy) as client:
        client.put(b"k", b"old")
        acquire(proxy, b"k")
        lease = owned(direct, b"k")
        direct.revoke(lease)
        direct.put(b"k", b"new")
        clusters.wait_for("the owner knows that it is none", lambda: client.get(b"k").kvs[0].value == b"new")
        acquire(proxy, b"k")
        expect(owned(direct, b"k") not in (0, lease), "the proxy uses a lease that is gone")
    proxy.kill()
    member.kill()


class Gate(relay.Relay):
    """A relay that can be closed, as when a network fails silently."""

    def __init__(self, port):
        self.is_open = threading.Event()
        self.is_open.set()
        super().__init__(port)

    def read(self, source):
        data = source.recv(65536)
        self.is_open.wait()
        return data


def check_silence(scratch, name, begin, end):
    """The members hear nothing from an owner until its lease ends: from begin(gate, proxy) to end(gate, proxy)."""
    member = scratch.server(name).start()
    gate = Gate(member.port)
    owner, other = leasing_proxy(scratch, f"{name}-owner", gate.url), leasing_proxy(scratch, f"{name}-other", member.endpoint)
    with etcd.Client(owner) as reader, etcd.Client(other, timeout=60) as writer:
        writer.put(b"k", b"old")
        acquire(owner, b"k")
        reader.get(b"k")  # opens the connection
        begin(gate, owner)
        try:
            writer.put(b"k", b"new")
            read = clusters.later(reader, "range", key=b"k")
            time.sleep(0.5)  # an opportunity to answer from memory; a correct proxy passes without it, too
        finally:
            end(gate, owner)
        expect(read.result().kvs[0].value == b"new", "a stale read")
    for server in owner, other, member:
        server.kill()
    gate.close()


def check_cut_off(scratch):
    check_silence(scratch, "cut-off", lambda gate, owner: gate.is_open.clear(), lambda gate, owner: gate.is_open.set())


def check_asleep(scratch):
    """The owner's process stands still. Its first answer after that must not come from what it remembers."""
    check_silence(scratch, "asleep", lambda gate, owner: owner.process.send_signal(signal.SIGSTOP),
                  lambda gate, owner: owner.process.send_signal(signal.SIGCONT))


# ---- users ----

def check_users(scratch, name="users", program=OURS):
    """What an owner remembers must not reach a user without permission, also when authentication is enabled past the proxy."""
    member = scratch.server(name, program=program, flags=["--bcrypt-cost=4"]).start()
    proxy = leasing_proxy(scratch, f"{name}-proxy", member.endpoint)
    with etcd.Client(member) as direct, etcd.Client(proxy) as nobody:
        direct.put(PREFIX + b"open", b"")  # it has no owner, so the user's write has to delete it
        nobody.put(b"secret", b"s")
        acquire(proxy, b"secret")
        for words in (["user", "add", "root:r"], ["user", "grant-role", "root", "root"], ["role", "add", "some"],
                      ["role", "grant-permission", "some", "readwrite", "open"], ["user", "add", "u:u"],
                      ["role", "grant-permission", "some", "readwrite", "own/open"], ["user", "grant-role", "u", "some"],
                      ["auth", "enable"]):
            tool(types.SimpleNamespace(address=member.endpoint), *words)

        def refused():
            try:
                return not nobody.get(b"secret")
            except grpc.RpcError as error:
                return error.details() == "etcdserver: user name is empty"
        clusters.wait_for("nobody is let in", refused)
    expect(tool(proxy, "--user=root:r", "get", "secret") == "secret\ns\n", "root does not read")
    tool(proxy, "--user=u:u", "put", "open", "1")
    expect(tool(proxy, "--user=u:u", "get", "open") == "open\n1\n", "a user does not read")
    proxy.kill()
    member.kill()


def check_users_of_35(scratch):
    """It renews leases for everybody."""
    if ETCD35:
        check_users(scratch, "users-of-35", os.path.join(ETCD35, "etcd"))


def run(scratch):
    etcd.side_by_side([(check.__name__, lambda check=check: check(scratch)) for check in (
        check_calls, check_random, check_ends, check_revoked, check_cut_off, check_asleep, check_users, check_users_of_35,
        check_wide_deletion, check_growing_values, check_unread,
    )], at_once=4)


etcd.main(run)
