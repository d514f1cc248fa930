#!/usr/bin/python3
"""KV.RangeStream sends a range in parts. Together they must equal the answer to Range, at one revision,
however slow the client is. With ETCD37_BIN a real etcd 3.7 must answer the same requests in the same way,
and etcdctl get --stream must work with both."""
import sys

sys.dont_write_bytecode = True

import os
import subprocess

import etcd
import wire
from etcd import expect, grpc, rpc

KEYS = 1000
VALUE = b"v" * 6000  # 6 MB
REAL = os.path.join(os.environ.get("ETCD37_BIN") or "/nonexistent", "etcd")
CTL = os.path.join(os.path.dirname(os.path.abspath(etcd.OURS)), "etcdctl")


def start(client, timeout=60, **fields):
    call = client.channel.unary_stream("/etcdserverpb.KV/RangeStream", rpc.RangeRequest.SerializeToString,
                                       lambda data: rpc.RangeResponse.FromString(wire.fields_of(data)[1][0]))
    return call(rpc.RangeRequest(**fields), timeout=timeout)


def parts_of(client, **fields):
    return list(start(client, **fields))


def check_same(client, **fields):
    """All parts together must equal the whole answer; only the last part has more than keys."""
    parts, whole = parts_of(client, **fields), client.range(**fields)
    last = parts[-1]
    expect(all(not part.HasField("header") and part.count == 0 and not part.more for part in parts[:-1]), f"{fields}: an early end")
    expect([kv for part in parts for kv in part.kvs] == list(whole.kvs), f"{fields}: other keys")
    expect((last.count, last.more, last.header) == (whole.count, whole.more, whole.header), f"{fields}: {last} {whole}"[:2000])
    return [len(part.kvs) for part in parts]


def refusal(client, **fields):
    try:
        parts_of(client, **fields)
    except grpc.RpcError as error:
        return error.code().name, error.details()
    raise etcd.Failure(f"{fields} was not refused")


def answers(client):
    """Results that a real etcd must share: the number of keys in each part, and the reasons for refusals."""
    everything = {"key": b"s/", "range_end": b"s0"}
    first = client.revision()
    for number in range(20):
        client.put(b"s/later%d" % number, b"x")
    found = [check_same(client, **request) for request in (
        everything, {**everything, "limit": 5}, {**everything, "limit": 777}, {**everything, "keys_only": True},
        {**everything, "count_only": True}, {**everything, "revision": first}, {**everything, "limit": KEYS + 20},
        {**everything, "serializable": True}, {**everything, "sort_order": 1}, {"key": b"s/00001"}, {"key": b"nothing"},
        {"key": b"\0", "range_end": b"\0"})]
    refused = [refusal(client, **request) for request in (
        {}, {**everything, "sort_order": 2}, {**everything, "sort_order": 1, "sort_target": 3}, {**everything, "sort_order": 7},
        {**everything, "min_mod_revision": 1}, {**everything, "revision": 1 << 40}, {**everything, "revision": 1})]
    return found, refused


def fill(client):
    for number in range(KEYS):
        client.put(b"s/%05d" % number, VALUE)
    client.compact(client.revision() - KEYS // 2)


def is_one_state(server, client):
    """Keys written during the stream must not appear in it, and a client that does not read must not cost
    memory."""
    stream = start(client, key=b"s/", range_end=b"s0")
    seen = len(next(stream).kvs)
    before, count = server.memory()[0], client.get(b"s/", range_end=b"s0", count_only=True).count
    client.delete(b"s/", range_end=b"s0")
    last = None
    for last in stream:
        seen += len(last.kvs)
    expect(seen == count == last.count, f"{seen} of {count} keys, {last.count} are told")
    expect(server.memory()[0] - before < 64 << 20, "the answer was held in memory")


def ends_with_compaction(client):
    stream = start(client, key=b"s/", range_end=b"s0")
    next(stream)
    client.put(b"s/", b"")
    client.compact(client.revision())
    try:
        expect(sum(1 for _ in stream) > 0, "nothing more")  # parts already in transit still arrive
    except grpc.RpcError as error:
        expect("has been compacted" in error.details(), error.details())


def parts_have_a_limit(client):
    """After many small keys, large ones must still come in messages that gRPC clients accept by default."""
    client.txn(success=[rpc.RequestOp(request_put=rpc.PutRequest(key=b"t/a%d" % number)) for number in range(70)])
    for number in range(12):
        client.put(b"t/b%d" % number, b"v" * 500000)
    for fields in ({"key": b"t/"}, {"key": b"t/", "limit": 80}, {"key": b"t/b", "revision": client.revision() - 1}):
        check_same(client, range_end=b"t0", **fields)
        sizes = [part.ByteSize() for part in start(client, range_end=b"t0", **fields)]
        expect(max(sizes) < 4 << 20, f"{fields}: parts of {sizes} bytes")


def check_tool(server):
    """etcdctl must print the same with and without --stream."""
    for words in (["--limit=20"], ["--keys-only", "-w", "json"], ["-w", "fields", "--count-only"]):
        shown = [subprocess.run([CTL, f"--endpoints={server.endpoint}", "get", "--prefix", "s/", *words, *stream],
                                capture_output=True, text=True, check=True).stdout for stream in ([], ["--stream"])]
        expect(shown[0] == shown[1] and len(shown[0]) > 10, f"get {words}: {shown[1][:500]}")
    failed = subprocess.run([CTL, f"--endpoints={server.endpoint}", "get", "a", "--order=DESCEND", "--stream"], capture_output=True,
                            text=True, check=False)
    expect(failed.returncode == 1 and "does not support custom sort orders" in failed.stderr, f"{failed}")


def run(scratch):
    server = scratch.server("ours").start()
    with etcd.Client(server) as client:
        fill(client)
        ours = answers(client)
        check_tool(server)
        is_one_state(server, client)
        fill(client)
        ends_with_compaction(client)
        parts_have_a_limit(client)
    server.stop()
    print(f"parts of {ours[0][0]} keys", flush=True)
    if not os.access(REAL, os.X_OK):
        print("without a real etcd 3.7 (ETCD37_BIN)", flush=True)
        return
    real = scratch.server("real", program=REAL).start()
    with etcd.Client(real) as client:
        fill(client)
        theirs = answers(client)
        check_tool(real)
    real.stop()
    expect(ours == theirs, f"ours: {ours}\ntheirs: {theirs}")


etcd.main(run)
