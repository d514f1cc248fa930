#!/usr/bin/python3
"""`etcd grpc-proxy start`: clients must see the same through the proxy as at a member, while members see few
clients.

The same calls go to a member and through our proxy, and also to a real etcd 3.5 (ETCD35_BIN) and through its
proxy. Answers must be the member's. Errors must have the member's code, and the text that etcd's proxy
returns. Many watches must become one at the members, and must neither lose nor repeat events while members
are killed and clients do not read.
"""
import sys

sys.dont_write_bytecode = True

import itertools
import json
import os
import queue
import re
import shutil
import socket
import struct
import subprocess
import threading
import time

import certificates
import clusters
import etcd
import wire
from etcd import ETCD35, OURS, expect, grpc, rpc
from proxies import ETCDCTL, NO_WINDOW, Proxy, command, metric_of, raw_read, tool
from raw_http2 import DATA, END_HEADERS, END_STREAM, HEADERS, RST_STREAM, WINDOW_UPDATE, Raw, frame, grpc_message, request_headers

REAL = os.path.join(ETCD35, "etcd") if ETCD35 else None
EVENTS = etcd.setting("PROXY_EVENTS", 300)
PUT, DELETE = 0, 1  # the types of events


class Stream:
    """A watch stream whose answers a thread collects; a lazy one reads nothing until read() is called."""

    def __init__(self, client, lazy=False, metadata=None):
        self.requests, self.answers = queue.Queue(), queue.Queue()
        self.stream = rpc.WatchStub(client.channel).Watch(iter(self.requests.get, None), metadata=metadata)
        if not lazy:
            self.read()

    def read(self):
        threading.Thread(target=self.gather, daemon=True).start()

    def gather(self):
        try:
            for answer in self.stream:
                self.answers.put(answer)
        except grpc.RpcError as error:
            self.answers.put(error)

    def create(self, key, **fields):
        """Does not wait for the answer."""
        self.requests.put(rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=key, **fields)))

    def watch(self, key, **fields):
        self.create(key, **fields)
        return self.next()

    def cancel(self, watch_id):
        self.requests.put(rpc.WatchRequest(cancel_request=rpc.WatchCancelRequest(watch_id=watch_id)))

    def request_progress(self):
        self.requests.put(rpc.WatchRequest.FromString(wire.message({3: {}})))

    def next(self, timeout=20):
        try:
            answer = self.answers.get(timeout=timeout)
        except queue.Empty:
            raise etcd.Failure("no answer on the watch stream") from None
        expect(not isinstance(answer, grpc.RpcError), f"the watch stream ended: {answer}")
        return answer

    def events(self, count):
        """At least `count` events, by the IDs of their watches. A response may bring any number of them."""
        found = {}
        while sum(map(len, found.values())) < count:
            answer = self.next()
            expect(answer.events, f"no events: {answer}")
            found.setdefault(answer.watch_id, []).extend(answer.events)
        return found

    def revisions(self, last, timeout=60):
        """The revisions of all events up to `last`."""
        found = []
        while not found or found[-1] < last:
            answer = self.next(timeout)
            expect(not answer.canceled, f"canceled: {answer}")
            found += [event.kv.mod_revision for event in answer.events]
        return found


def check_command():
    for words, code, text in ((["start", "--nope"], 1, "Error: unknown flag: --nope\nUsage:\n  etcd grpc-proxy start"),
                              (["start", "--resolver-prefix=a"], 1, "invalid resolver-ttl 0"),
                              (["start", "--resolver-ttl=5"], 1, "invalid resolver-prefix"),
                              (["start", "--auto-tls", "--self-signed-cert-validity=0"], 1, "selfSignedCertValidity"),
                              (["start", "--listen-cipher-suites=TLS_AES_128_GCM_SHA256"], 1, "need --cert-file"),
                              (["start", "--metrics-addr=nonsense"], 1, "cannot parse"),
                              (["start", "--cacert=/nowhere"], 1, "/nowhere"),
                              (["start", "--endpoints="], 1, "no available endpoints"),
                              (["start", "--help"], 0, "--endpoints-auto-sync-interval"), ([], 0, "etcd grpc-proxy [command]")):
        ended = subprocess.run([OURS, "grpc-proxy", *words], capture_output=True, text=True, timeout=20, check=False)
        expect(ended.returncode == code and text in ended.stdout + ended.stderr, f"{words}: {ended}")
    listed = subprocess.run([OURS, "grpc-proxy", "start", "--help"], capture_output=True, text=True, timeout=20, check=True).stdout
    with open(os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../doc/etcd.1"), encoding="utf-8") as manual:
        page = manual.read().split(".SH GRPC PROXY")[1].replace("\\-", "-")
    flags = re.findall(r"^ +--([\w-]+)", listed, re.MULTILINE)
    expect(flags and all(f".BI --{flag} =" in page for flag in flags), "etcd(1) does not have all flags of the proxy")
    if REAL:
        its = subprocess.run([REAL, "grpc-proxy", "start", "--help"], capture_output=True, text=True, timeout=20, check=True).stdout
        missing = set(re.findall(r"^ +--([\w-]+)", its, re.MULTILINE)) - set(flags)
        expect(not missing, f"etcd's proxy also has {missing}")


# ---- the same calls everywhere ----

CALLS = (
    ("put_", {"key": b"a", "value": b"1"}), ("put_", {"key": b"a", "value": b"2", "prev_kv": True}), ("put_", {"key": b""}),
    ("put_", {"key": b"a", "lease": 99}), ("range", {"key": b"a"}), ("range", {"key": b"a", "serializable": True}),
    ("range", {"key": b"", "range_end": b"\0"}), ("range", {"key": b"\0", "range_end": b"\0", "limit": 1}),
    ("range", {"key": b"a", "revision": 99}), ("txn", {}),
    ("txn", {"compare": [rpc.Compare(key=b"a", target=rpc.Compare.VERSION, version=2)],
             "success": [rpc.RequestOp(request_put=rpc.PutRequest(key=b"b", value=b"x")),
                         rpc.RequestOp(request_range=rpc.RangeRequest(key=b"b"))]}),
    ("txn", {"success": [rpc.RequestOp(request_put=rpc.PutRequest(key=b"b"))] * 2}),
    ("grant_", {"TTL": 100, "ID": 7}), ("grant_", {"TTL": 100, "ID": 7}), ("put_", {"key": b"l", "lease": 7}),
    ("time_to_live", {"ID": 7, "keys": True}), ("time_to_live", {"ID": 8}), ("leases_", {}), ("revoke_", {"ID": 7}),
    ("revoke_", {"ID": 7}), ("delete_range", {"key": b"b", "prev_kv": True}), ("compact_", {"revision": 3}),
    ("compact_", {"revision": 3}), ("compact_", {"revision": 99}), ("range", {"key": b"a", "revision": 2}),
    ("range", {"key": b"a", "revision": 2, "serializable": True}), ("alarm", {}), ("hash_kv_", {"revision": 99}),
    ("member_remove", {"ID": 5}),
)
RAW = (("Auth/Authenticate", b"\n\x01a\x12\x01b"), ("Auth/RoleGet", b"\n\x01a"), ("Auth/UserAdd", b""), ("KV/Put", b"\xff\xff"))


def told(answer):
    """The answer without the parts that differ between clusters, or with the time."""
    answer.ClearField("header")
    if isinstance(answer, rpc.LeaseTimeToLiveResponse) and 0 < answer.TTL < answer.grantedTTL:
        answer.TTL = answer.grantedTTL
    return str(answer)


def outcomes(server):
    """The results of all calls, as (code, error text or answer), made in order on an empty store."""
    found = []
    with etcd.Client(server) as client:
        calls = [(name, lambda name=name, fields=fields: told(getattr(client, name)(**fields))) for name, fields in CALLS]
        calls += [(path, lambda path=path, data=data: len(client.raw(f"/etcdserverpb.{path}", data))) for path, data in RAW]
        for number, (name, call) in enumerate(calls):
            try:
                found.append((f"{number} {name}", None, call()))
            except grpc.RpcError as error:
                found.append((f"{number} {name}", error.code(), error.details()))
    return found


def compare(name, these, those, with_codes=True):
    for this, that in zip(these, those, strict=True):
        same = this == that if with_codes else (this[1] is None, this[2]) == (that[1] is None, that[2])
        expect(same, f"{name}: {this}, and {that}")


def check_calls(scratch):
    programs = {"ours": OURS, **({"real": REAL} if REAL else {})}
    for name, program in programs.items():
        member, behind = (scratch.server(f"{name}-{place}", program=program).start() for place in ("alone", "behind"))
        through = outcomes(Proxy(scratch, f"to-{name}", [behind.endpoint]))
        compare(f"a member ({name}), and through our proxy", outcomes(member), through)
        if REAL:  # its proxy changes most error codes to Unknown
            other = scratch.server(f"{name}-real", program=program).start()
            real = outcomes(Proxy(scratch, f"real-to-{name}", [other.endpoint], program=REAL))
            compare("through etcd's proxy, and through ours", real, through, with_codes=False)
            other.kill()
        member.kill()
        behind.kill()


# ---- watches ----

def watchers_at(member):
    return metric_of(member, "etcd_debugging_mvcc_watcher_total ")


def expect_events(stream, wanted):
    """wanted: the revision, the type and the previous value of each event, by the ID of the watch."""
    found = {watch: [(event.kv.mod_revision, event.type, event.prev_kv.value) for event in events]
             for watch, events in stream.events(sum(map(len, wanted.values()))).items()}
    expect(found == wanted, f"the events are {found} instead of {wanted}")


def check_watches(member, proxy):
    """Many watches of a range must be one watch at the member, each with its own revisions, filters and
    values."""
    with etcd.Client(member) as direct, etcd.Client(proxy) as client:
        for number in range(4):
            direct.put(b"w", b"%d" % number)
        now = direct.revision()
        plain, old, puts, deletes, previous = (Stream(client) for _ in range(5))
        answer = plain.watch(b"w")
        expect(answer.created and answer.watch_id == 0 and answer.header.revision == now and answer.header.cluster_id, f"{answer}")
        expect(old.watch(b"w", start_revision=now - 2).created, "no watch from an old revision")
        expect(old.revisions(now) == [now - 2, now - 1, now], "other old events")
        expect(puts.watch(b"w", filters=[rpc.WatchCreateRequest.NODELETE]).created, "no watch of puts")
        expect(deletes.watch(b"w", filters=[rpc.WatchCreateRequest.NOPUT]).created, "no watch of deletions")
        expect(previous.watch(b"w", prev_kv=True).created, "no watch with previous values")
        future = plain.watch(b"w", start_revision=now + 2)
        expect(future.created and future.watch_id == 1, f"{future}")
        direct.put(b"w", b"new")
        direct.delete(b"w")
        written, deleted = (now + 1, PUT, b""), (now + 2, DELETE, b"")
        expect_events(plain, {0: [written, deleted], 1: [deleted]})
        expect_events(old, {0: [written, deleted]})
        expect_events(deletes, {0: [deleted]})
        expect_events(previous, {0: [(now + 1, PUT, b"3"), (now + 2, DELETE, b"new")]})
        clusters.wait_for("one watch at the member", lambda: watchers_at(member) == 1)
        plain.cancel(1)
        answer = plain.next()
        expect(answer.canceled and answer.watch_id == 1, f"{answer}")
        direct.put(b"w", b"last")
        expect_events(puts, {0: [written, (now + 3, PUT, b"")]})
        expect_events(plain, {0: [(now + 3, PUT, b"")]})  # an event of the canceled watch would precede the next response
        direct.compact(now)
        answer = plain.watch(b"w", start_revision=now - 1)
        expect(answer.created, f"instead of the creation of a compacted watch: {answer}")
        answer = plain.next()
        expect(answer.canceled and answer.compact_revision == now, f"{answer}")
        expect(plain.watch(b"x", range_end=b"a").canceled, "an empty range is watched")
        plain.request_progress()
        answer = plain.next()
        expect(answer.watch_id == -1 and answer.header.revision == direct.revision() and not answer.events, f"{answer}")
        for stream in (plain, old, puts, deletes, previous):
            stream.stream.cancel()
        clusters.wait_for("no watch at the member", lambda: watchers_at(member) == 0)


def check_progress_is_private(member, proxy):
    """A progress request has one response, and other clients receive nothing."""
    with etcd.Client(member) as direct, etcd.Client(proxy) as client:
        asking, other = Stream(client), Stream(client)
        for number in range(10):
            asking.watch(b"p%d" % number, progress_notify=True)
        other.watch(b"p0", progress_notify=True)
        asking.request_progress()
        expect(asking.next().watch_id == -1, "no progress of the stream")
        direct.put(b"p0", b"")
        for stream in (asking, other):
            expect(stream.next().events, "a progress notification that nobody has asked for")
            stream.stream.cancel()


def check_future_watches(member, proxy):
    """Watches from future revisions must not hold up the progress of others, nor start early."""
    with etcd.Client(member) as direct, etcd.Client(proxy) as client:
        now = direct.put(b"soon", b"").header.revision
        asking, soon, later = (Stream(client) for _ in range(3))
        asking.watch(b"now")
        soon.watch(b"soon", start_revision=now + 1)
        later.watch(b"later", start_revision=now + 3)
        asking.request_progress()
        expect(asking.next().header.revision == now, "progress at another revision")
        for key in (b"soon", b"later", b"later"):
            direct.put(key, b"")
        expect(soon.revisions(now + 1) == [now + 1] and later.revisions(now + 3) == [now + 3], "events before the start")
        for revision in range(now + 4, now + 14):  # the start passes while the watch is being created
            soon.create(b"r%d" % revision, start_revision=revision)
            direct.put(b"r%d" % revision, b"")
            expect(soon.revisions(revision) == [revision], "the first event is missing")
        for stream in (asking, soon, later):
            stream.stream.cancel()


def check_slow(member, proxy):
    """A client that does not read must neither fill the proxy's memory nor delay others, and must not miss
    events."""
    size, count = 50000, 500
    with etcd.Client(member) as direct, etcd.Client(proxy) as first, etcd.Client(proxy) as second:
        lazy, quick = Stream(first, lazy=True), Stream(second)
        lazy.create(b"slow")
        expect(next(lazy.stream).created and quick.watch(b"slow").created, "no watch")
        before, revisions = proxy.resident(), []
        for _ in range(count):  # one at a time, because a backlog of the one who reads takes memory, too
            revisions.append(direct.put(b"slow", os.urandom(8) * (size // 8)).header.revision)
            expect(quick.revisions(revisions[-1]) == revisions[-1:], "the one who reads misses events")
        grown = proxy.resident() - before
        expect(grown < 12, f"{size * count >> 20} MiB that nobody read took {grown} MiB")
        lazy.read()
        expect(lazy.revisions(revisions[-1]) == revisions, "the slow one misses events")
        lazy.stream.cancel()
        quick.stream.cancel()


def check_fragments(member, proxy):
    """A response of more than 2 MiB is split for the watches that ask for it."""
    with etcd.Client(member) as direct, etcd.Client(proxy) as client:
        for _ in range(2):
            puts = [rpc.RequestOp(request_put=rpc.PutRequest(key=b"half%d" % number, value=os.urandom(700000))) for number in range(2)]
            revision = direct.txn(success=puts).header.revision
        for fragment in (0, 1):
            stream = Stream(client)
            create = {1: b"half", 2: b"halg", 3: revision, 6: 1, 8: fragment}  # with the previous values
            stream.requests.put(rpc.WatchRequest.FromString(wire.message({1: create})))
            expect(stream.next().created, "no watch")
            answers = [stream.next() for _ in range(1 + fragment)]
            expect([len(answer.events) for answer in answers] == [[2], [1, 1]][fragment], f"fragment={fragment}: {len(answers)}")
            stream.stream.cancel()


def send_read(raw, read, member):
    """Sends a read to the proxy, and waits until the member has answered it."""
    answered = ("grpc_server_handled_total", '"Range"', '"OK"')
    before = metric_of(member, *answered)
    raw.send(read)
    clusters.wait_for("the member answers the read", lambda: metric_of(member, *answered) > before)


def check_unread(member, proxy):
    """A client that does not read its responses: of reads, lease renewals and watch requests."""
    with etcd.Client(member) as direct:
        for number in range(10):
            direct.put(b"large%d" % number, os.urandom(1500000))
        lease = direct.grant(1000).ID
    before = proxy.resident()
    create = grpc_message(rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=b"x")).SerializeToString())
    renew = grpc_message(rpc.LeaseKeepAliveRequest(ID=lease).SerializeToString())
    reads = range(1, 51, 2)  # 25 streams, 15 MB each
    with Raw(proxy, settings=NO_WINDOW) as raw:
        for stream in reads:
            send_read(raw, raw_read(stream, key=b"large", range_end=b"largf"), member)
        for stream, path, request in ((101, b"Watch/Watch", create), (103, b"Lease/LeaseKeepAlive", renew)):
            raw.send(frame(HEADERS, END_HEADERS, stream, request_headers(b"/etcdserverpb." + path)) +
                     frame(DATA, 0, stream, request * (15000 // len(request))))
        with etcd.Client(proxy, timeout=60) as client:
            client.get(b"large", range_end=b"largf")  # it is as large as the others, so it reaches the proxy after them
        clusters.wait_for("375 MB of responses that nobody reads take less than 310 MiB", lambda: proxy.resident() - before < 310)
        # The last reads have waited for room. They are answered when the first ones are canceled.
        canceled, wanted = reads[:-2], set(reads[-2:])
        raw.send(b"".join(frame(RST_STREAM, 0, stream, struct.pack(">I", 8)) for stream in canceled) +
                 b"".join(frame(WINDOW_UPDATE, 0, stream, struct.pack(">I", 1 << 29)) for stream in (0, *wanted)))
        for kind, flags, stream, _ in raw.frames(30):
            wanted -= {stream} if kind == HEADERS and flags & END_STREAM else set()
            if not wanted:
                break
        expect(not wanted, f"the reads on streams {wanted} were not answered")


def check_kills(scratch, program=OURS):
    """Members are killed one after another; three watches and a writer must continue through the proxy."""
    kind = "our" if program == OURS else "real"
    cluster = clusters.Cluster(scratch, {f"{kind}-{number}": program for number in range(3)})
    cluster.start()
    proxy = Proxy(scratch, f"failover-{kind}", [server.endpoint for server in cluster.servers])
    done = threading.Event()
    written = []

    def write():
        with etcd.Client(proxy, timeout=5) as client:
            while not done.is_set():
                try:
                    written.append(client.put(b"k", b"%d" % len(written)).header.revision)
                except grpc.RpcError as error:
                    expect(error.code() in clusters.RETRIED or program != OURS, f"{error}")
                time.sleep(0.002)

    def wait_for_writes():
        wanted = len(written) + 10
        clusters.wait_for("the writer goes on", lambda: len(written) >= wanted, limit=60)

    def kill_members():
        try:
            for server in cluster.servers:
                wait_for_writes()
                server.kill()
                wait_for_writes()
                server.start()
            while len(written) < EVENTS:
                wait_for_writes()
            wait_for_writes()
        finally:
            done.set()

    with etcd.Client(proxy) as client:
        streams = [Stream(client) for _ in range(3)]
        for number, stream in enumerate(streams):  # all members are at revision 1
            expect(stream.watch(b"k", start_revision=2 if number else 0).created, "no watch")
        etcd.side_by_side([("the writer", write), ("deaths of members", kill_members)])
        for stream in streams:
            seen = stream.revisions(written[-1])
            expect(seen == list(range(2, seen[-1] + 1)), f"events are missing, repeated or out of order: {seen}")
    print(f"{len(written)} events through the deaths of 3 members ({kind} etcd)", flush=True)
    for server in cluster.servers:
        server.kill()


# ---- leases, cache, health ----

def check_leases(member, proxy):
    with etcd.Client(member) as direct:
        lease = direct.grant(600).ID
        clients = [etcd.Client(proxy) for _ in range(5)]
        renewed = "etcd_debugging_lease_renewed_total "
        wanted = metric_of(member, renewed) + 2 * len(clients)
        for client in clients * 2:
            expect(client.keep_alive(lease).TTL == 600, "the lease is not renewed")
        clusters.wait_for("each renewal reaches the member", lambda: metric_of(member, renewed) >= wanted)
        # Many streams of clients are one at the member, which may still be that of the last renewal.
        started = ("grpc_server_started_total", '"LeaseKeepAlive"')
        before, streams = metric_of(member, *started), []
        for client in clients * 4:
            method = client.channel.stream_stream("/etcdserverpb.Lease/LeaseKeepAlive", rpc.LeaseKeepAliveRequest.SerializeToString,
                                                  rpc.LeaseKeepAliveResponse.FromString)
            requests = queue.Queue()
            requests.put(rpc.LeaseKeepAliveRequest(ID=lease))
            streams.append(method(iter(requests.get, None)))
            expect(next(streams[-1]).TTL == 600, "the lease is not renewed")
        after = metric_of(member, *started)
        expect(0 < after <= before + 1, f"20 clients have raised the number of streams from {before} to {after}")
        for stream in streams:
            stream.cancel()
        direct.revoke(lease)
        expect(clients[0].keep_alive(lease).TTL == 0, "a lease that is gone is renewed")
        for client in clients:
            client.close()


def check_cache(member, proxy):
    """Reads may return old data until the entry expires or a write goes through the proxy."""
    with etcd.Client(member) as direct, etcd.Client(proxy) as client:
        def read(**fields):
            return client.get(b"c", **fields).kvs[0].value

        def is_old():
            client.put(b"c", b"1")
            expect(read(serializable=True) == b"1", "not what was put")
            direct.put(b"c", b"2")
            return read(serializable=True) == b"1"
        clusters.wait_for("an answer from the cache", is_old)
        expect(read() == b"2" and read(serializable=True) == b"2", "a linearizable read does not renew the entry")
        clusters.wait_for("an answer from the cache", is_old)
        clusters.wait_for("the entry expires", lambda: read(serializable=True) == b"2")
        client.put(b"c", b"3")
        expect(read(serializable=True) == b"3", "the cache keeps what was written over")
        client.get(b"c", range_end=b"d", serializable=True)
        client.txn(success=[rpc.RequestOp(request_delete_range=rpc.DeleteRangeRequest(key=b"c"))])
        expect(client.get(b"c", range_end=b"d", serializable=True).count == 0, "a transaction does not reach the cache")
    metrics = proxy.http("/proxy/metrics")[1]
    expect(proxy.metric("etcd_grpc_proxy_cache_hits_total ") >= 2, "the hits are not counted")
    expect('grpc_method="Range"' in metrics and "process_resident_memory_bytes" in metrics, "metrics are missing")


def check_cache_sees_writes(member, proxy):
    """Every call that changes keys must reach the cache."""
    with etcd.Client(member) as direct, etcd.Client(proxy) as client:
        def change(path, fields):
            answer = wire.fields_of(client.raw(path, wire.message(fields)))
            for revision in (0, -1):
                read = {"key": b"e/", "range_end": b"e0", "serializable": True, "revision": revision}
                expect(client.range(**read).kvs == direct.range(**read).kvs, f"old data after {path}, revision {revision}")
            return answer
        change("/etcdserverpb.Lease/LeaseGrant", {1: 600, 2: 77})
        key, = change("/v3lockpb.Lock/Lock", {1: b"e", 2: 77})[2]
        change("/v3lockpb.Lock/Unlock", {1: key})
        leader, = change("/v3electionpb.Election/Campaign", {1: b"e", 2: 77})[2]
        change("/v3electionpb.Election/Proclaim", {1: leader, 2: b"new"})
        change("/v3electionpb.Election/Resign", {1: leader})
        change("/etcdserverpb.KV/Put", {1: b"e/k", 3: 77})
        change("/etcdserverpb.Lease/LeaseRevoke", {1: 77})


def health(proxy, path, port):
    """None: the member has not answered within the second that it has."""
    answer = proxy.http(path, port)
    return None if "deadline exceeded" in answer[1] else answer


def check_http(proxy, metrics_port):
    for port in (proxy.port, metrics_port):
        for path in ("/health", "/proxy/health"):
            answer, _ = clusters.wait_for(path, lambda path=path, port=port: health(proxy, path, port))
            expect(answer == (200, '{"health":"true","reason":""}'), f"{path}: {answer}")
        expect("etcd_server_has_leader 1" in proxy.http("/metrics", port)[1], "the metrics are not a member's")
    expect(proxy.http("/version")[0] == 404 and proxy.http("/debug/pprof/")[0] == 200, "other pages than etcd's")


def check_clients(proxy):
    """etcdctl, ours and real; locks and elections."""
    for program in (ETCDCTL, os.path.join(ETCD35, "etcdctl") if ETCD35 else None):
        if program is None:
            continue
        tool(proxy, "put", "ctl", "value", program=program)
        expect(tool(proxy, "get", "ctl", program=program) == "ctl\nvalue\n", "etcdctl get")
        expect("ran" in tool(proxy, "lock", "l", "echo", "ran", program=program), "etcdctl lock")
        listed = json.loads(tool(proxy, "member", "list", "-w", "json", program=program))["members"]
        expect([member["clientURLs"] for member in listed] == [[proxy.address]], f"{listed}")
        expect(os.path.basename(tool(proxy, "snapshot", "save", proxy.log_path + ".db", program=program)), "no snapshot")
    with etcd.Client(proxy) as client:
        expect(client.raw("/v3lockpb.Lock/Lock", b"\n\x01L") and client.raw("/v3electionpb.Election/Campaign", b"\n\x01E\x1a\x01v"),
               "no lock")


def check_member_gone(member, proxy):
    member.kill()
    expect(proxy.http("/health")[0] == 503, "healthy without a member")  # its reason may be the connection that breaks
    status, body = proxy.http("/health")
    expect(status == 503 and '"health":"false","reason":"GET ERROR:context deadline exceeded"' in body, f"{status} {body}")
    expect(proxy.http("/metrics")[0] == 500, "metrics of nobody")


def check_one_member(scratch):
    metrics_port, = etcd.free_ports(1)
    for name, program in {"mine": OURS, **({"its": REAL} if REAL else {})}.items():
        member = scratch.server(name, program=program).start()
        proxy = Proxy(scratch, f"proxy-{name}", [member.endpoint], "--enable-pprof", f"--metrics-addr=http://127.0.0.1:{metrics_port}")
        check_watches(member, proxy)
        check_progress_is_private(member, proxy)
        check_future_watches(member, proxy)
        check_cache(member, proxy)
        check_cache_sees_writes(member, proxy)
        check_http(proxy, metrics_port)
        check_leases(member, proxy)
        check_clients(proxy)
        if program == OURS:
            check_slow(member, proxy)
            check_fragments(member, proxy)
            check_unread(member, proxy)
        check_member_gone(member, proxy)
        proxy.kill()


# ---- namespaces, other proxies, members that change ----

def check_empty_names(direct, client):
    """The keys of a lock or an election without a name begin with a slash, inside the namespace."""
    for path in ("/v3lockpb.Lock/Lock", "/v3electionpb.Election/Campaign"):
        lease = client.grant(600).ID
        client.raw(path, wire.message({2: lease}))
        expect(direct.get(b"ns//%x" % lease).count == 1, f"{path} writes outside of the namespace")
        leader, = wire.fields_of(client.raw("/v3electionpb.Election/Leader", b""))[2]
        expect(wire.fields_of(leader)[1] == [b"/%x" % lease], f"another leader: {leader}")
        client.revoke(lease)


def check_namespace(scratch):
    member = scratch.server("shared").start()
    prefix = "proxies"
    one = Proxy(scratch, "one-proxy", [member.endpoint], f"--resolver-prefix={prefix}", "--resolver-ttl=600")
    other = Proxy(scratch, "other-proxy", [member.endpoint], f"--resolver-prefix={prefix}", "--resolver-ttl=2")
    inside = Proxy(scratch, "inside", [member.endpoint], "--namespace=ns/")
    with etcd.Client(member) as direct, etcd.Client(inside) as client, etcd.Client(one) as listed:
        def registered():
            return sorted(url for found in listed.member_list_().members for url in found.clientURLs)
        clusters.wait_for("both proxies are listed", lambda: registered() == sorted((one.address, other.address)))
        record = json.loads(direct.get(f"{prefix}/{one.address}".encode()).kvs[0].value)
        expect(record == {"Op": 0, "Addr": one.address, "Metadata": json.dumps({"name": socket.gethostname()}, separators=(",", ":"))},
               f"{record}")
        stream = Stream(client)
        stream.watch(b"\0", range_end=b"\0")
        direct.put(b"outside", b"x")
        lease = client.grant(600).ID
        client.put(b"k", b"v", lease=lease)
        direct.put(b"outside-too", b"x", lease=lease)
        expect(direct.get(b"ns/k").count == 1 and client.get(b"k").kvs[0].key == b"k", "keys are not under the prefix")
        expect([kv.key for kv in client.everything().kvs] == [b"k"], "a client sees other keys than its own")
        expect(list(client.time_to_live(ID=lease, keys=True).keys) == [b"k"], "a lease shows other keys")
        client.raw("/v3lockpb.Lock/Unlock", b"\n\x07outside")
        expect(direct.get(b"outside").count == 1, "Unlock deletes keys of others")
        expect(client.delete(b"\0", range_end=b"\0").deleted == 1 and direct.get(b"outside").count == 1, "others' keys are deleted")
        seen = [(event.type, event.kv.key) for event in stream.events(2)[0]]
        expect(seen == [(PUT, b"k"), (DELETE, b"k")], f"a watch sees other keys: {seen}")
        stream.stream.cancel()
        check_empty_names(direct, client)
        other.kill()
        clusters.wait_for("the proxy that is gone is forgotten", lambda: registered() == [one.address])
    member.kill()


def check_endpoints_follow(scratch):
    cluster = clusters.Cluster(scratch, {"first": OURS})
    cluster.start()
    proxy = Proxy(scratch, "follows", [cluster.servers[0].endpoint], "--endpoints-auto-sync-interval=200ms")
    first = cluster.servers[0]
    second = cluster.join("second")
    cluster.join("third")
    with etcd.Client(proxy) as client:
        reached = lambda: {client.get(b"x").header.member_id for _ in range(9)}  # noqa: E731
        clusters.wait_for("all three are asked", lambda: len(reached()) == 3)
        clusters.wait_for("the log names them", lambda: all(f'"{server.endpoint}"' in proxy.log() for server in cluster.servers))
        expect('"started gRPC proxy"' in proxy.log(), proxy.log())
        cluster.remove(first, on=second)
        clusters.wait_for("those that are left are asked", lambda: len(reached()) == 2)
    for server in cluster.servers:
        server.kill()


def revisions_read(proxy, numbers):
    """The revisions of 20 serializable reads, each of another key, so that no cache answers."""
    with etcd.Client(proxy) as client:
        return {client.get(b"%d" % next(numbers), serializable=True).header.revision for _ in range(20)}


def check_order(scratch):
    """Two separate clusters stand in for two members, one of which is behind."""
    ahead, behind = (scratch.server(name).start() for name in ("ahead", "behind"))
    with etcd.Client(ahead) as client:
        for _ in range(9):
            newest = client.put(b"k", b"v").header.revision
    numbers = itertools.count()
    plain = Proxy(scratch, "plain", [ahead.endpoint, behind.endpoint])
    ordered = Proxy(scratch, "ordered", [ahead.endpoint, behind.endpoint], "--experimental-serializable-ordering")
    clusters.wait_for("reads of both members", lambda: revisions_read(plain, numbers) == {newest, 1})
    clusters.wait_for("the newest revision", lambda: newest in revisions_read(ordered, numbers))
    found = revisions_read(ordered, numbers)
    expect(found == {newest}, f"reads went back to {found}")
    ahead.kill()
    behind.kill()


# ---- users ----

def check_users(scratch):
    """Members must see who calls, so that nobody can read data through a watch or the cache without
    permission."""
    member = scratch.server("users", flags=["--bcrypt-cost=4"]).start()
    proxy, other = (Proxy(scratch, name, [member.endpoint], "--resolver-prefix=proxies", "--resolver-ttl=600")
                    for name in ("for-users", "also-for-users"))
    with etcd.Client(proxy) as nobody:
        clusters.wait_for("both proxies are listed", lambda: len(nobody.member_list_().members) == 2)
        nobody.put(b"secret", b"s")
        expect(nobody.get(b"secret", serializable=True).count == 1, "no key")
        for words in (["user", "add", "root:r"], ["user", "grant-role", "root", "root"], ["role", "add", "some"],
                      ["role", "grant-permission", "some", "readwrite", "open"], ["user", "add", "u:u"],
                      ["user", "grant-role", "u", "some"], ["auth", "enable"]):
            tool(proxy, *words)
        for call in (lambda: nobody.get(b"secret", serializable=True), lambda: nobody.put(b"secret", b"x")):
            try:
                call()
                raise etcd.Failure("nobody is let in")
            except grpc.RpcError as error:
                expect(error.details() == "etcdserver: user name is empty", f"{error.details()}")
    expect(tool(proxy, "--user=root:r", "get", "secret") == "secret\ns\n", "root does not read")
    tool(proxy, "--user=u:u", "put", "open", "1")
    for user, sees_other in (("root:r", True), ("u:u", False)):
        listed = tool(proxy, f"--user={user}", "member", "list")
        expect(proxy.address in listed and (other.address in listed) == sees_other, f"the list of {user}: {listed}")
    watching = subprocess.Popen(command(proxy.address, "--user=root:r", "watch", "secret"), stdout=subprocess.PIPE, text=True)
    try:
        clusters.wait_for("root watches", lambda: watchers_at(member) == 1)
        refused = subprocess.run(command(proxy.address, "--user=u:u", "watch", "secret"), capture_output=True,
                                 text=True, timeout=20, check=False)
        expect("permission denied" in refused.stderr + refused.stdout, f"{refused}")
        tool(proxy, "--user=root:r", "put", "secret", "new")
        expect([watching.stdout.readline() for _ in range(3)] == ["PUT\n", "secret\n", "new\n"], "root does not see the event")
    finally:
        watching.kill()
        watching.wait()
    member.kill()


def refusal(call):
    """The text of the call's error, or None."""
    try:
        call()
    except grpc.RpcError as error:
        return error.details()
    return None


def check_users_at_member(scratch):
    """Users are enabled and changed without the proxy."""
    member = scratch.server("past", flags=["--bcrypt-cost=4"]).start()
    proxy = Proxy(scratch, "passed", [member.endpoint])
    with etcd.Client(member) as direct, etcd.Client(proxy) as client:
        auth = rpc.AuthStub(direct.channel)
        auth.UserAdd(rpc.AuthUserAddRequest(name="root", password="r"))
        auth.UserGrantRole(rpc.AuthUserGrantRoleRequest(user="root", role="root"))
        client.get(b"k")
        auth.AuthEnable(rpc.AuthEnableRequest())
        expect(refusal(lambda: client.get(b"other")), "nobody is let in")
        expect(refusal(lambda: client.get(b"k", serializable=True)), "the cache answers after a member has asked for a user")

        token = [("token", auth.Authenticate(rpc.AuthenticateRequest(name="root", password="r")).token)]
        stream = Stream(client, metadata=token)
        expect(not stream.watch(b"k").canceled, "no watch")
        auth.UserChangePassword(rpc.AuthUserChangePasswordRequest(name="root", password="s"), metadata=token)  # ends the token
        member.kill()
        member.start()  # the proxy creates the watch again
        end = stream.answers.get(timeout=60)
        expect(isinstance(end, grpc.RpcError) and end.code() == grpc.StatusCode.UNAVAILABLE, f"a client would not resume: {end}")
        expect(Stream(client, metadata=token).watch(b"k").canceled, "a new watch with the old token")
    proxy.kill()
    member.kill()


def check_renewal_with_name(member, proxy, shown, named):
    """A renewed --cert with a common name must not turn every client into that user."""
    for user in ("root", "somebody"):  # member.start() calls as somebody
        tool(proxy, "user", "add", f"{user}:r")
        tool(proxy, "user", "grant-role", user, "root")
    tool(proxy, "auth", "enable")
    shutil.copy(named.certificate, shown.certificate)
    shutil.copy(named.key, shown.key)
    member.kill()
    member.start()
    with etcd.Client(proxy) as client:
        clusters.wait_for("a client without a user is refused", lambda: refusal(lambda: client.get(b"k")) in
                          ("etcdserver: user name is empty", "etcdserver: permission denied"))
    clusters.wait_for("a warning about the name", lambda: "cert has non empty Common Name (root)" in proxy.log())


def check_tls(scratch):
    if certificates.OPENSSL is None:
        print("no TLS: openssl is not there", flush=True)
        return
    authority = certificates.Authority(scratch.path("ca"), "ca")
    server_pair = authority.issue("server", names="IP:127.0.0.1")
    named = authority.issue("client", common="somebody")
    security = certificates.Security(authority, server_pair, named)
    member = scratch.server("secure", security=security, flags=["--bcrypt-cost=4"]).start()
    trusted = f"--cacert={authority.certificate}"
    refused = subprocess.run([OURS, "grpc-proxy", "start", f"--endpoints={member.endpoint}", trusted,
                              f"--cert={named.certificate}", f"--key={named.key}"], capture_output=True, text=True, timeout=20,
                             check=False)
    expect(refused.returncode != 0 and "cert has non empty Common Name (somebody)" in refused.stderr, f"{refused}")
    nameless = certificates.Pair(os.path.join(authority.directory, "nameless"))
    certificates.openssl("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", nameless.key,
                         "-out", nameless.certificate, "-days", "100", "-subj", "/O=proxy", "-CA", authority.certificate, "-CAkey",
                         authority.key, "-addext", "extendedKeyUsage=clientAuth", "-addext", "basicConstraints=critical,CA:FALSE")
    shown = (f"--cert={nameless.certificate}", f"--key={nameless.key}")
    served = (f"--cert-file={server_pair.certificate}", f"--key-file={server_pair.key}", f"--trusted-ca-file={authority.certificate}")
    proxy = Proxy(scratch, "secure-proxy", [member.endpoint], trusted, *shown, *served, security=security)
    with etcd.Client(proxy) as client:
        client.put(b"k", b"v")
        expect(client.get(b"k").count == 1, "no key over TLS")
    made = Proxy(scratch, "auto-proxy", [member.endpoint], "--insecure-skip-tls-verify", *shown, "--auto-tls")
    expect(os.path.exists(scratch.path("auto-proxy/fixtures/proxy/cert.pem")), "no certificate was made")
    ran = subprocess.run(command(f"https://{made.address}", "--insecure-skip-tls-verify", "get", "k"), capture_output=True,
                         text=True, timeout=20, check=False)
    expect(ran.stdout == "k\nv\n", f"{ran}")
    renewing = Proxy(scratch, "renewing", [member.endpoint], trusted, *shown)
    check_renewal_with_name(member, renewing, nameless, authority.issue("root", common="root"))
    member.kill()


def run(scratch):
    check_command()
    if etcd.setting("PROXY_LONG", 0) and REAL:
        check_kills(scratch, REAL)
    etcd.side_by_side([("calls", lambda: check_calls(scratch)), ("one member", lambda: check_one_member(scratch)),
                       ("members that die", lambda: check_kills(scratch)), ("namespace", lambda: check_namespace(scratch)),
                       ("members that change", lambda: check_endpoints_follow(scratch)), ("users", lambda: check_users(scratch)),
                       ("order", lambda: check_order(scratch)), ("users at the member", lambda: check_users_at_member(scratch)),
                       ("TLS", lambda: check_tls(scratch))], at_once=4)


etcd.main(run)
