"""Wrong requests that gRPC can carry get the errors of etcd, word for word. A real etcd proves the table."""
import random

import pytest
from harness.client import grpc, put_op, range_op, refusal, rpc
from harness.options import first_seed, scale
from harness.programs import ETCD35, OURS, installed, run
from harness.waiting import LIMIT
from harness.wire import message

pytestmark = pytest.mark.hostile

INVALID, INTERNAL, UNIMPLEMENTED = "INVALID_ARGUMENT", "INTERNAL", "UNIMPLEMENTED"
OUT_OF_RANGE, EXHAUSTED, NOT_FOUND = "OUT_OF_RANGE", "RESOURCE_EXHAUSTED", "NOT_FOUND"
UNMARSHAL = "grpc: error unmarshalling request: "
NO_KEY = INVALID, "etcdserver: key is not provided"
FUTURE = OUT_OF_RANGE, "etcdserver: mvcc: required revision is a future revision"
COMPACTED = OUT_OF_RANGE, "etcdserver: mvcc: required revision has been compacted"
NO_LEASE = NOT_FOUND, "etcdserver: requested lease not found"

# name: (method, request, code, text)
REQUESTS = {
    "unknown service": ("Nope/X", b"", UNIMPLEMENTED, "unknown service etcdserverpb.Nope"),
    "unknown method": ("KV/Nope", b"", UNIMPLEMENTED, "unknown method Nope for service etcdserverpb.KV"),
    "no method": ("/x", b"", UNIMPLEMENTED, 'malformed method name: "/x"'),
    "cut in a tag": ("KV/Put", b"\xff\xff\xff", INTERNAL, UNMARSHAL + "unexpected EOF"),
    "cut in a field": ("KV/Put", b"\x0a\x05ab", INTERNAL, UNMARSHAL + "unexpected EOF"),
    "number as key": ("KV/Put", b"\x08\x01", INTERNAL, UNMARSHAL + "proto: wrong wireType = 0 for field Key"),
    "field 0": ("KV/Put", b"\x02\x01a", INTERNAL, UNMARSHAL + "proto: PutRequest: illegal tag 0 (wire type 2)"),
    "group as key": ("KV/Put", b"\x0b\x0c", INTERNAL, UNMARSHAL + "proto: wrong wireType = 3 for field Key"),
    "long number": ("KV/Range", b"\x18" + b"\xff" * 11, INTERNAL, UNMARSHAL + "proto: integer overflow"),
    "empty put": ("KV/Put", b"", *NO_KEY),
    "empty range": ("KV/Range", b"", *NO_KEY),
    "empty deletion": ("KV/DeleteRange", b"", *NO_KEY),
    "comparison without key": ("KV/Txn", b"\x0a\x04\x08\x63\x10\x63", *NO_KEY),
    "129 operations":
        ("KV/Txn", rpc.TxnRequest(success=[range_op(b"k")] * 129), INVALID, "etcdserver: too many operations in txn request"),
    "empty operation": ("KV/Txn", rpc.TxnRequest(success=[rpc.RequestOp()]), INVALID, "etcdserver: key not found"),
    "key twice":
        ("KV/Txn", rpc.TxnRequest(success=[put_op(b"k")] * 2), INVALID, "etcdserver: duplicate key given in txn request"),
    "future range": ("KV/Range", rpc.RangeRequest(key=b"k", revision=1 << 40), *FUTURE),
    "future compaction": ("KV/Compact", rpc.CompactionRequest(revision=1 << 40), *FUTURE),
    "future hash": ("Maintenance/HashKV", rpc.HashKVRequest(revision=99999), *FUTURE),
    "negative compaction": ("KV/Compact", rpc.CompactionRequest(revision=-1), *COMPACTED),
    "put with unknown lease": ("KV/Put", rpc.PutRequest(key=b"k", lease=99), *NO_LEASE),
    "revoke unknown lease": ("Lease/LeaseRevoke", rpc.LeaseRevokeRequest(ID=99), *NO_LEASE),
    "no value to keep": ("KV/Put", rpc.PutRequest(key=b"none", ignore_value=True), INVALID, "etcdserver: key not found"),
    "ignored value":
        ("KV/Put", rpc.PutRequest(key=b"none", value=b"v", ignore_value=True), INVALID, "etcdserver: value is provided"),
    "long lease": ("Lease/LeaseGrant", rpc.LeaseGrantRequest(TTL=9000000001), OUT_OF_RANGE, "etcdserver: too large lease TTL"),
}


@pytest.fixture(scope="module")
def ours(module_sandbox):
    return module_sandbox.member().start()


@pytest.fixture(scope="module", params=[pytest.param(OURS, marks=pytest.mark.quick), ETCD35])
def either(request, module_sandbox):
    return module_sandbox.member(release=request.param).start()


def error_of(member, method, request):
    path = method if method.startswith("/") else f"/etcdserverpb.{method}"
    error = refusal(member.client.raw, path, request if isinstance(request, bytes) else request.SerializeToString())
    member.client.put(b"alive")
    return error.code().name, error.details()


@pytest.mark.parametrize("name", REQUESTS)
def test_a_wrong_request_gets_the_error_of_etcd(either, name):
    method, request, code, text = REQUESTS[name]
    assert error_of(either, method, request) == (code, text)


@pytest.mark.parametrize("size, code, text", [
    (1572864, INVALID, "etcdserver: request is too large"),
    (2097152 - 20, INVALID, "etcdserver: request is too large"),
    (2097152, EXHAUSTED, "grpc: received message larger than max (2097162 vs. 2097152)"),
    (64 << 20, EXHAUSTED, "grpc: received message larger than max (67108874 vs. 2097152)"),
], ids=["limit of etcd", "below the limit of gRPC", "limit of gRPC", "64 MiB"])
def test_a_large_put_gets_the_error_of_etcd(either, size, code, text):
    assert error_of(either, "KV/Put", rpc.PutRequest(key=b"big", value=bytes(size))) == (code, text)


@pytest.mark.parametrize("method", ["Watch/Watch", "Lease/LeaseKeepAlive"])
def test_a_broken_message_ends_a_stream_with_the_error_of_etcd(either, method):
    error = refusal(next, either.client.channel.stream_stream(f"/etcdserverpb.{method}")(iter([b"\xff\xff"]), LIMIT))
    assert (error.code().name, error.details()) == (INTERNAL, "grpc: failed to unmarshal the received message: unexpected EOF")


@pytest.mark.parametrize("depth", [4400, 20000])
def test_deeply_nested_transactions_are_refused(ours, depth):
    nested = b""
    for _ in range(depth):
        nested = message({2: {4: nested}})
    assert error_of(ours, "KV/Txn", nested) == (INTERNAL, UNMARSHAL + "proto: messages nested deeper than 100")


def test_an_unknown_sort_order_is_refused(ours):
    assert error_of(ours, "KV/Range", message({1: "k", 5: 99})) == (INVALID, "etcdserver: invalid sort option")


def test_damaged_messages_are_survived(ours):
    generator = random.Random(first_seed(7))
    sound = [("KV/Txn", rpc.TxnRequest(success=[put_op(b"k"), range_op(b"k")]).SerializeToString()),
             ("KV/Range", message({1: "k", 2: "z"})), ("Lease/LeaseGrant", message({1: 5, 2: 77})),
             ("Maintenance/Status", b"\n\0")]
    for _ in range(scale(600, in_soak=12000)):
        method, request = generator.choice(sound)
        data = bytearray(request)
        for _ in range(generator.randint(1, 4)):
            data[generator.randrange(len(data))] = generator.randrange(256)
        try:
            ours.client.raw(f"/etcdserverpb.{method}", bytes(data[:generator.randint(0, len(data))]))
        except grpc.RpcError as error:
            assert error.code() not in (grpc.StatusCode.DEADLINE_EXCEEDED, grpc.StatusCode.UNAVAILABLE)
    ours.client.put(b"alive")


@pytest.mark.parametrize("version, method, path, content_type, status", [
    (2, "GET", "/version", "", 415),
    (2, "POST", "/etcdserverpb.KV/Put", "", 415),
    (2, "POST", "/etcdserverpb.KV/Put", "text/plain", 415),
    (2, "POST", "/etcdserverpb.KV/Put", "application/grpcx", 415),
    (2, "GET", "/etcdserverpb.KV/Put", "application/grpc", 405),
    (1, "POST", "/version", "", 405),
    (1, "DELETE", "/health", "", 405),
    (1, "POST", "/etcdserverpb.KV/Put", "application/grpc", 404),
    (1, "GET", "/nope", "", 404),
    (1, "GET", "/version", "", 200),
])
def test_a_wrong_method_or_type_gets_an_http_error(ours, version, method, path, content_type, status):
    form = ["--http2-prior-knowledge"] if version == 2 else ["-d", "x"] if content_type else []
    done = run(installed("curl"), "-s", "-o", "/dev/null", "-w", "%{http_code}", *form, "-X", method,
               "-H", f"content-type: {content_type}", ours.endpoint + path, status=None)
    assert int(done.stdout) == status
