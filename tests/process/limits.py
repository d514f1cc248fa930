#!/usr/bin/python3
"""Limits on expensive requests: a request with too large an answer must be refused, and so must a client that
has exceeded its share. Other clients must still be served, and /metrics must name the refused client. Without
these options nothing may be limited."""
import sys

sys.dont_write_bytecode = True

import base64
import http.client
import json
import time

import clusters
import etcd
from etcd import expect, grpc, rpc
from proxies import SANITIZER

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
    server.stop()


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
        expect(server.memory()[1] - peak < 30 << 20, "the refused answer was built")
        client.txn(success=[*reads, rpc.RequestOp(request_put=rpc.PutRequest(key=b"z"))])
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
    fresh = login(server, "alice")
    read_as(fresh)  # after this, the server knows the token's user
    expect(read_as(fresh)[0] == 429, "a new token is a new share")
    expect('{client="user alice",limit="share"}' in metrics(server), metrics(server)[-2000:])
    server.stop()


def run(scratch):
    etcd.side_by_side([("large answers", lambda: large_answers(scratch)), ("shares", lambda: shares(scratch)),
                        ("users", lambda: users(scratch))])
    etcd.side_by_side([("large transactions", lambda: large_transactions(scratch)),
                        ("reads of writes", lambda: reads_of_writes(scratch)), ("streams", lambda: streams(scratch))])


etcd.main(run)
