#!/usr/bin/python3
"""Limits on expensive requests: a request with too large an answer must be refused, and so must a client that
has exceeded its share. Other clients must still be served, and /metrics must name the refused client. Without
these options nothing may be limited, except the memory for answers that a client does not read."""
import sys

sys.dont_write_bytecode = True

import base64
import functools
import http.client
import itertools
import json
import struct
import time

import auth_client
import certificates
import clusters
import etcd
from etcd import expect, grpc, rpc
from proxies import NO_WINDOW, SANITIZER, Proxy, raw_read
from raw_http2 import DATA, END_HEADERS, END_STREAM, HEADERS, RST_STREAM, Raw, frame, grpc_message, request_headers
from wire import fields_of, message

KEYS = 150
VALUE = b"x" * 1000


def refused(what, call, text):
    try:
        call()
    except grpc.RpcError as error:
        expect(error.code() == grpc.StatusCode.RESOURCE_EXHAUSTED and text in error.details(), f"{what}: {error}")
        return
    raise etcd.Failure(f"{what}: was not refused")


def metrics(server):
    connection = http.client.HTTPConnection("127.0.0.1", server.port, timeout=20)
    connection.request("GET", "/metrics")
    return connection.getresponse().read().decode()


def post(server, path, body, token=None, address="127.0.0.1"):
    """Returns the status and body of a call through the gateway, made from this address."""
    connection = http.client.HTTPConnection("127.0.0.1", server.port, timeout=20, source_address=(address, 0))
    connection.request("POST", path, json.dumps(body), {"Authorization": token} if token else {})
    answer = connection.getresponse()
    return answer.status, answer.read().decode()


def read(server, **caller):
    return post(server, "/v3/kv/range", {"key": "YQ=="}, **caller)


def fill(client):
    for number in range(KEYS):
        client.put(b"many/%03d" % number, VALUE)


def large_answers(scratch):
    server = scratch.server("ranges", flags=["--max-range-keys=100", "--max-range-bytes=60000"]).start()
    with etcd.Client(server) as client:
        fill(client)
        everything = {"key": b"many/", "range_end": b"many0"}
        refused("more keys than allowed", lambda: client.get(**everything, keys_only=True), "--max-range-keys")
        refused("more bytes than allowed", lambda: client.get(**everything, limit=100), "--max-range-bytes")
        refused("sorted", lambda: client.get(**everything, keys_only=True, sort_target=4, sort_order=2), "in pages")
        txn = rpc.TxnRequest(success=[rpc.RequestOp(request_range=rpc.RangeRequest(**everything))])
        refused("a transaction that reads", lambda: client.raw("/etcdserverpb.KV/Txn", txn.SerializeToString()), "in pages")
        expect(len(client.get(**everything, keys_only=True, limit=100).kvs) == 100, "a page of 100 keys")
        expect(len(client.get(**everything, limit=50).kvs) == 50, "a page of 50000 bytes")
        expect(client.get(**everything, count_only=True).count == KEYS, "counting")
    expect('etcd_server_client_refused_total{client="address 127.0.0.1",limit="range"} 4\n' in metrics(server), metrics(server)[:2000])
    with etcd.Client(server) as client:
        large_answers_of_writes(client, everything)
        long_lists(client)
    server.stop()


def large_answers_of_writes(client, everything):
    """They are refused before anything is written."""
    put, read_all = rpc.RequestOp(request_put=rpc.PutRequest(key=b"z")), rpc.RequestOp(request_range=rpc.RangeRequest(**everything))
    each = [rpc.RequestOp(request_put=rpc.PutRequest(key=b"many/%03d" % number, prev_kv=True)) for number in range(KEYS)]
    halves = [rpc.RequestOp(request_txn=rpc.TxnRequest(success=half)) for half in (each[:75], each[75:])]
    holds = [rpc.Compare(key=b"many/000", target=rpc.Compare.VERSION, version=1)]
    revision = client.revision()
    refused("a deletion", lambda: client.delete(**everything, prev_kv=True), "nothing was written")
    for name, operations in {"a range": [put, read_all], "previous values": each[:100], "nested transactions": halves}.items():
        refused(name, functools.partial(client.txn, compare=holds, success=operations), "nothing was written")
    future = rpc.RequestOp(request_range=rpc.RangeRequest(key=b"z", revision=revision + 100))
    try:
        client.txn(success=[put, read_all, rpc.RequestOp(request_txn=rpc.TxnRequest(failure=[future]))])
    except grpc.RpcError as error:
        expect("future revision" in error.details(), f"an answer that cannot be measured: {error}")
    large, read_back = rpc.RequestOp(request_put=rpc.PutRequest(key=b"own", value=VALUE * 70)), rpc.RequestOp(request_range=rpc.RangeRequest(key=b"own"))
    refused("its own value many times", lambda: client.txn(success=[large] + [read_back] * 50), "nothing was written")
    expect(client.revision() == revision, "a refused write was made")
    others = [rpc.RequestOp(request_range=rpc.RangeRequest(key=key)) for key in (b"a", b"z")] * 20
    expect(client.txn(success=[read_back, large, read_back, *others]).succeeded, "its own value once")
    expect(client.txn(compare=holds, success=[put], failure=[read_all]).succeeded, "the branch that is not taken counts")
    expect(len(client.delete(b"many/00", range_end=b"many/01", prev_kv=True).prev_kvs) == 10, "a small deletion")
    expect(client.delete(**everything).deleted == KEYS - 10, "a deletion without previous values")


def long_lists(client):
    for lease in range(1, 102):
        expect(len(client.leases()) == lease - 1, "a list within the limit")
        client.grant(600, lease)
        client.put(b"leased/%d" % lease, b"", lease=1)
    refused("101 leases", client.leases, "the list is larger")
    refused("101 keys of a lease", lambda: client.time_to_live(ID=1, keys=True), "the list is larger")
    expect(client.time_to_live(ID=1).TTL > 0, "a lease without its keys")


def shares(scratch):
    server = scratch.server("shares").start()
    with etcd.Client(server) as client:
        fill(client)
    expect("client_refused" not in metrics(server), "metrics of what is off")
    server.stop()
    server.start(["--max-client-bytes-per-second=25000"])  # reading all keys leaves a debt of five seconds or more
    with etcd.Client(server) as client:
        time.sleep(1)
        expect(len(client.get(b"many/", range_end=b"many0").kvs) == KEYS, "a whole share at once")
        refused("after that", lambda: client.get(b"a"), "--max-client-bytes-per-second")
        status, body = read(server)
        expect(status == 429 and "--max-client-bytes-per-second" in body, f"{status} {body}")
        status, body = read(server, address="127.0.0.2")
        expect(status == 200, f"another client: {status} {body}")
        expect(client.status_().version and client.grant(60).ID, "what reads no keys is served")
        expect('{client="address 127.0.0.1",limit="share"} 2\n' in metrics(server), "nobody is named")
        clusters.wait_for("the share recovers", lambda: client.get(b"a"))
    server.stop()


def large_transactions(scratch):
    """A refused answer must not be built, and the memory of a large one must be returned."""
    server = scratch.server("transactions", flags=["--max-range-bytes=1000000"])
    server.environment.update(SANITIZER)
    with etcd.Client(server.start()) as client:
        client.put(b"k", VALUE * 600)
        reads = [rpc.RequestOp(request_range=rpc.RangeRequest(key=b"k", range_end=end)) for end in (b"", b"l")] * 60
        resident, peak = server.memory()
        refused("72 MB", lambda: client.txn(success=reads), "--max-range-bytes")
        writes = [*reads, rpc.RequestOp(request_put=rpc.PutRequest(key=b"z"))]
        refused("72 MB of a write", lambda: client.txn(success=writes), "--max-range-bytes")
        expect(server.memory()[1] - peak < 30 << 20, "a refused answer was built")
    server.stop()
    with etcd.Client(server.start(["--max-range-bytes=0"])) as client:
        client.txn(success=writes)
        clusters.wait_for("the memory is returned", lambda: server.memory()[0] - resident < 50 << 20)
    server.stop()


def reads_of_writes(scratch):
    """Each request comes from an address of its own, and uses up the share of more than a minute."""
    server = scratch.server("writes", flags=["--max-client-bytes-per-second=10000"]).start()
    key, everything = {"key": "aw=="}, {"key": "AA==", "range_end": "AA=="}
    put, read_all = {"request_put": {"key": "eg=="}}, {"request_range": everything}
    sort = {"request_range": {**everything, "sort_order": "ASCEND", "sort_target": "VALUE", "keys_only": True}}
    large = ("put", {**key, "value": base64.b64encode(VALUE * 1000).decode()})
    requests = (large, ("txn", {"success": [put, read_all]}), ("txn", {"success": [put, sort]}), ("txn", {"success": [sort]}),
                ("put", {**key, "prev_kv": True}), large, ("deleterange", {**key, "prev_kv": True}))
    for number, (method, body) in enumerate(requests, 2):
        address = f"127.0.0.{number}"
        expect(post(server, f"/v3/kv/{method}", body, address=address)[0] == 200, f"{method} from {address} is refused")
        expect(read(server, address=address)[0] == 429, f"{method} from {address} costs nothing")
    expect(post(server, "/v3/kv/compaction", {"revision": 2}, address=address)[0] == 200, "a compaction is refused")
    server.stop()


def streams(scratch):
    """The first part, of ten keys, costs the share of one and a half seconds, so the second one has to wait."""
    server = scratch.server("streams", flags=["--max-client-bytes-per-second=100000"]).start()
    value = base64.b64encode(VALUE * 15).decode()
    puts = [{"request_put": {"key": base64.b64encode(b"s%d" % number).decode(), "value": value}} for number in range(11)]
    post(server, "/v3/kv/txn", {"success": puts}, address="127.0.0.2")
    with etcd.Client(server) as client:
        call = client.channel.unary_stream("/etcdserverpb.KV/RangeStream", rpc.RangeRequest.SerializeToString)
        request, begun = rpc.RangeRequest(key=b"s", range_end=b"t"), time.monotonic()
        expect(len(list(call(request, timeout=60))) == 2 and time.monotonic() - begun >= 0.5, "the stream is not slowed")
        clusters.wait_for("a stream that is left while it waits", lambda: next(call(request, timeout=60)))
        clusters.wait_for("the share recovers", lambda: client.get(b"a"))
    server.stop()


def login(server, name):
    status, body = post(server, "/v3/auth/authenticate", {"name": name, "password": name})
    expect(status == 200, f"{name}: {body}")
    return json.loads(body)["token"]


def users(scratch):
    """Two users at the same address, identified by their tokens."""
    server = scratch.server("users", flags=["--max-client-bytes-per-second=10", "--bcrypt-cost=4"]).start()
    for name in "root", "alice":
        post(server, "/v3/auth/user/add", {"name": name, "password": name})
        post(server, "/v3/auth/user/grant", {"user": name, "role": "root"})
    status, body = post(server, "/v3/auth/enable", {})
    expect(status == 200, body)
    root, alice = login(server, "root"), login(server, "alice")

    def read_as(token):
        return read(server, token=token, address="127.0.0.2")  # start() has used up the share of the first address
    answers = [read_as(alice)[0] for _ in range(2)]
    expect(answers == [200, 429], f"alice: {answers}")
    expect(read_as(root)[0] == 200, "root pays for alice")
    expect(read(server, token=login(server, "alice"), address="127.0.0.3")[0] == 429, "a new token is a new share")
    for path in "lease/leases", "auth/user/list", "auth/role/list":
        expect(post(server, f"/v3/{path}", {}, login(server, "alice"))[0] == 429, f"{path} is served in debt")
    expect('{client="user alice",limit="share"}' in metrics(server), metrics(server)[-2000:])
    server.stop()


def certificates_and_tokens(scratch):
    """A certificate has one share for gRPC and the gateway, and with authentication it is that of its user."""
    authority = certificates.Authority(scratch.directory, "ca")
    security = certificates.Security(authority, authority.issue("server", names="IP:127.0.0.1"), authority.issue("root", common="root"))
    server = scratch.server("certificates", security=security, flags=["--max-client-bytes-per-second=10", "--bcrypt-cost=4"]).start()
    connection = http.client.HTTPSConnection("127.0.0.1", server.port, timeout=20, context=security.context(protocols=("http/1.1",)))
    connection.request("POST", "/v3/kv/range", '{"key":"YQ=="}')
    expect(connection.getresponse().status == 429, "the gateway is another share")  # start() has used it up
    with etcd.Client(server) as client:
        for method, fields in ("UserAdd", {1: "root", 2: "root"}), ("UserGrantRole", {1: "root", 2: "root"}), ("AuthEnable", {}):
            client.raw(f"/etcdserverpb.Auth/{method}", message(fields))
        token = fields_of(client.raw("/etcdserverpb.Auth/Authenticate", message({1: "root", 2: "root"})))[2][0].decode()
        client.get(b"a")
        call = client.channel.unary_unary("/etcdserverpb.KV/Range")
        refused("a token after the certificate", lambda: call(message({1: b"a"}), metadata=[("token", token)], timeout=20), "used up")
    server.stop()


def calls_at_once(scratch):
    """The first answer costs the share of ten seconds. Calls that were admitted with it do not get theirs."""
    server = scratch.server("together", flags=["--max-client-bytes-per-second=100000"]).start()
    post(server, "/v3/kv/put", {"key": "aw==", "value": base64.b64encode(VALUE * 1000).decode()}, address="127.0.0.2")
    with Raw(server, settings=NO_WINDOW) as raw:
        begun = time.monotonic()
        raw.send(b"".join(raw_read(stream, key=b"k") for stream in range(1, 81, 2)))
        headers = (flags for kind, flags, _, _ in raw.frames(60) if kind == HEADERS)
        answered = sum(not flags & END_STREAM for flags in itertools.islice(headers, 40))
        expect(1 <= answered <= 1 + (time.monotonic() - begun) / 5, f"{answered} calls were answered")
    server.stop()


def history_and_snapshots(scratch):
    """Both are slowed, and use up the share. New events are not."""
    limit = 1000000
    server = scratch.server("history", flags=["--bcrypt-cost=4"]).start()
    with etcd.Client(server) as client:
        for _ in range(10):
            client.put(b"k", VALUE * 250)
    auth_client.enable(server).close()
    server.stop()
    server.start([f"--max-client-bytes-per-second={limit}"])
    history = message({1: {1: b"k", 3: 1}})

    def received(path, request, enough):
        """Logs in and connects anew. Returns the bytes of all messages but the last, which may exceed the share."""
        with auth_client.as_user(server, "root", "rootpw") as root:
            sizes = []
            for answer in root.channel.stream_stream(f"/etcdserverpb.{path}")(iter([request]), metadata=root.metadata, timeout=60):
                sizes.append(len(answer))
                if sum(sizes) >= enough:
                    return sum(sizes[:-1])
        raise etcd.Failure(f"{path} ended early")
    begun = time.monotonic()
    total = received("Watch/Watch", history, 2500000) + received("Maintenance/Snapshot", b"", 1000000)
    expect(total <= limit * (time.monotonic() - begun + 1) + 200000, f"{total} bytes in {time.monotonic() - begun:.1f} s")
    server.stop()

    server.start(["--max-client-bytes-per-second=10"])
    with auth_client.as_user(server, "root", "rootpw") as root:
        events = root.channel.stream_stream("/etcdserverpb.Watch/Watch")(iter([message({1: {1: b"k"}})]), metadata=root.metadata, timeout=20)
        next(events)
        root.must("KV/Put", {1: b"k", 2: VALUE * 10})
        expect(len(next(events)) > 10000, "a new event for a client in debt")
    server.stop()


def unread_answers(scratch, through_proxy):
    """A connection that reads nothing has room for 16 writes that return a range. The others begin when it makes room."""
    server = scratch.server(f"unread{through_proxy}").start()
    target = Proxy(scratch, "proxy", [server.endpoint]) if through_proxy else server
    write = rpc.TxnRequest(success=[rpc.RequestOp(request_put=rpc.PutRequest(key=b"z")),
                                    rpc.RequestOp(request_range=rpc.RangeRequest(key=b"k", range_end=b"l"))])

    def call(stream, method, request):
        return (frame(HEADERS, END_HEADERS, stream, request_headers(b"/etcdserverpb.KV/" + method)) +
                frame(DATA, END_STREAM, stream, grpc_message(request.SerializeToString())))
    with Raw(target, settings=NO_WINDOW) as raw, etcd.Client(server) as client:
        first = client.revision()
        raw.send(b"".join(call(stream, b"Txn", write) for stream in range(1, 81, 2)))
        raw.send(call(81, b"Put", rpc.PutRequest(key=b"last")))
        clusters.wait_for("a write without a large answer overtakes them", lambda: client.get(b"last").count)
        clusters.wait_for("the first writes", lambda: client.revision() >= first + 17)
        expect(client.revision() == first + 17, f"{client.revision() - first - 1} writes were made")
        raw.send(b"".join(frame(RST_STREAM, 0, stream, struct.pack(">I", 8)) for stream in (79, 1, 3)))
        clusters.wait_for("two more", lambda: client.revision() == first + 19)
    server.stop()


def run(scratch):
    checks = large_answers, shares, users, large_transactions, reads_of_writes, streams, certificates_and_tokens, calls_at_once
    etcd.side_by_side([(check.__name__, functools.partial(check, scratch)) for check in (history_and_snapshots, *checks)] +
                      [(f"unread answers, proxy: {proxied}", functools.partial(unread_answers, scratch, proxied)) for proxied in (False, True)],
                      at_once=4)


etcd.main(run)
