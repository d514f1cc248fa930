"""Requests and responses that are under way share one budget. Whoever exceeds their share waits, and nobody else does."""
import base64
import contextlib
import itertools
import json
import os
import random
import select
import struct
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness import raw_http2 as h2
from harness.certificates import Certificates
from harness.client import Client, grpc, put_op, range_op, rpc
from harness.programs import OPTIMIZED, installed, run
from harness.waiting import LIMIT, wait_for
from http2_calls import NO_WINDOW, begin, call, window
from json_calls import WebSocket

pytestmark = pytest.mark.hostile

BUDGET, VALUE, KEYS = 4 << 20, 50000, 10
LIST = {"key": b"data/", "range_end": b"data0"}
CLOSED = "closing a stalled connection"


@pytest.fixture
def member(sandbox):
    member = sandbox.member(f"--max-inflight-bytes={BUDGET}").start()
    member.client.fill((b"data/%d" % number, bytes(VALUE)) for number in range(KEYS))
    yield member
    wait_for("all memory is back", lambda: member.metric("etcd_server_inflight_bytes") == waiting(member) == 0)


def waiting(member):
    return member.metric("etcd_server_queued_requests", **{"for": "memory"})


def unread_list(stream):
    return call(stream, b"KV/Range", rpc.RangeRequest(**LIST))


def unread_write(stream):
    return call(stream, b"KV/Txn", rpc.TxnRequest(success=[put_op(b"key"), range_op(**LIST)]))


def unread_get(stream):
    return call(stream, b"KV/Range", rpc.RangeRequest(key=b"data/0"))


def unfinished_put(stream):
    return begin(stream, b"KV/Put") + h2.frame(h2.DATA, 0, stream, h2.grpc_message(b"\n", length=600000))


@pytest.mark.parametrize("rude", [unread_list, unread_write, unread_get, unfinished_put])
def test_a_stalled_client_holds_up_only_itself(member, rude):
    member.client.txn(success=[put_op(b"key"), range_op(**LIST)])
    with h2.Raw(member, NO_WINDOW) as raw:
        raw.send(b"".join(rude(stream) for stream in range(1, 200, 2)))
        wait_for("it waits", lambda: waiting(member) > 10)
        assert len(member.client.range(**LIST).kvs) == KEYS
        member.client.put(b"large", bytes(1000000))
        wait_for("the polite client's memory is back", lambda: member.metric("etcd_server_inflight_bytes") < BUDGET / 2)
        assert waiting(member) > 10
    assert CLOSED not in member.log()


@pytest.mark.parametrize("rude", [unread_list, unfinished_put])
def test_a_stalled_connection_is_closed_for_one_of_the_same_client(member, rude):
    with contextlib.ExitStack() as connections:
        for _ in range(4):
            connections.enter_context(h2.Raw(member, NO_WINDOW)).send(rude(1))
        member.wait_for_log(CLOSED, limit=2 * LIMIT)
        assert member.records(CLOSED)[0]["remote-addr"].startswith("127.0.0.1:")
        wait_for("it is counted", lambda: member.metric("etcd_server_stalled_connections_closed_total"))


def test_a_long_list_holds_up_neither_small_calls_nor_another_connection_of_its_client(member):
    def is_answered(raw, stream, request):
        raw.send(request + window(stream, 1 << 20))
        return any(number == stream and flags & h2.END_STREAM for _, flags, number, _ in raw.frames(LIMIT))

    member.client.fill((b"large/%d" % number, bytes(1000000)) for number in range(6))
    with h2.Raw(member, NO_WINDOW) as reader, h2.Raw(member, NO_WINDOW) as other:
        reader.send(window(0, 1 << 30) + call(1, b"KV/Range", rpc.RangeRequest(key=b"large/", range_end=b"large0")))
        assert any(kind == h2.HEADERS for kind, *_ in reader.frames(LIMIT))
        assert is_answered(reader, 3, unread_get(3))
        assert is_answered(reader, 5, call(5, b"KV/Txn", rpc.TxnRequest(success=[put_op(b"lock")], failure=[range_op(key=b"lock")])))
        assert is_answered(other, 1, window(0, 1 << 30) + unread_list(1))
    assert CLOSED not in member.log()


@pytest.mark.timed
def test_a_burst_of_small_writes_does_not_wait_for_memory_while_the_quorum_is_slow(sandbox):
    cluster = sandbox.cluster(1, f"--max-inflight-bytes={32 << 20}", "--election-timeout=20000").start()
    leader, follower = cluster[0], cluster.join()
    follower.freeze()
    with h2.Raw(leader) as raw:
        raw.send(b"".join(call(stream, b"KV/Put", rpc.PutRequest(key=b"key", value=bytes(100))) for stream in range(1, 2000, 2)))
        wait_for("all are proposed", lambda: leader.metric("etcd_server_proposals_pending") >= 1000)
        follower.thaw()


def test_distant_uploads_get_wide_windows_as_far_as_the_budget_allows(sandbox):
    def is_widened(raw):
        next(raw.frames())
        time.sleep(0.5)  # the round trip
        raw.send(h2.frame(h2.SETTINGS, h2.ACK, 0))
        raw.send(b"".join(call(stream, b"KV/Put", rpc.PutRequest(key=b"key", value=bytes(16000))) for stream in range(1, 21, 2)))
        frames = itertools.takewhile(lambda frame: frame[2] != 19, raw.frames(LIMIT))
        return (h2.SETTINGS, 0, 0, struct.pack(">HI", 4, 2 << 20)) in frames

    def newcomer_is_widened():
        with h2.Raw(member) as raw:
            return is_widened(raw)

    member = sandbox.member(f"--max-inflight-bytes={32 << 20}").start()
    with h2.Raw(member) as first:
        assert is_widened(first) and not newcomer_is_widened()
    wait_for("the window is free again", newcomer_is_widened)


def test_distant_uploads_finish_while_their_windows_widen_and_narrow(sandbox):
    member, rng = sandbox.member(f"--max-inflight-bytes={32 << 20}").start(), random.Random(1)
    relay = sandbox.relay(member.port, delay=0.003)
    with grpc.insecure_channel(f"127.0.0.1:{relay.port}") as channel:
        for _ in range(3):
            requests = [rpc.PutRequest(key=b"key", value=bytes(rng.choice((10, 70000, 1500000)))) for _ in range(30)]
            calls = [rpc.KVStub(channel).Put.future(request, LIMIT) for request in requests]
            assert all(one.result().header.revision for one in calls)
            relay.delay = 0


def test_a_slow_reader_is_not_cut_off_for_those_who_wait(member):
    member.client.fill((b"data/large/%d" % number, bytes(1000000)) for number in range(20))
    with contextlib.ExitStack() as connections:
        readers = [connections.enter_context(h2.Raw(member, struct.pack(">HI", 4, 1 << 30))) for _ in range(3)]
        for reader in readers:
            reader.send(window(0, 1 << 30) + unread_list(1))
        wait_for("one waits", lambda: waiting(member))
        for _ in range(130):  # 0.8 Mbit/s, for two of the periods in which a member looks for progress
            for ready in select.select([reader.socket for reader in readers], [], [], 0)[0]:
                ready.recv(10000)
            time.sleep(0.1)
        assert CLOSED not in member.log() and waiting(member)


@pytest.mark.quick
def test_answers_beyond_the_budget_get_through(member):
    member.client.fill((b"data/large/%d" % number, bytes(1000000)) for number in range(6))
    for answer in [member.client.later("range", **LIST) for _ in range(5)]:
        assert len(answer.result().kvs) == KEYS + 6


@pytest.mark.parametrize("compression", [grpc.Compression.NoCompression, grpc.Compression.Gzip])
def test_a_burst_is_only_delayed(member, compression):
    """Flow control narrows meanwhile, and must let everything through: calls of all sizes, and renewals."""
    rng, lease = random.Random(1), member.client.grant(600).ID
    values = {b"burst/%d" % number: bytes([number % 256]) * rng.randrange(1 << rng.randrange(1, 21)) for number in range(300)}
    with Client(member, options=[("grpc.default_compression_algorithm", int(compression))]) as client:
        calls = [client.later("put_", key=key, value=value) for key, value in values.items()]
        for given_up in [client.later("put_", key=b"given up", value=bytes(200000)) for _ in range(30)]:
            assert client.renew(ID=lease).TTL == 600
            given_up.cancel()
        assert all(one.result().header.revision for one in calls)
    reads = {key: member.client.later("range", key=key) for key in values}
    assert all(read.result().kvs[0].value == values[key] for key, read in reads.items())


def test_json_bodies_wait_for_memory_too(member):
    value = os.urandom(500000)
    body = json.dumps({"key": "aw==", "value": base64.b64encode(value).decode()})
    with ThreadPoolExecutor(8) as pool:
        with h2.Raw(member, preface=False) as raw:
            raw.send(f"POST /v3/kv/put HTTP/1.1\r\nHost: etcd\r\nContent-Length: {len(body)}\r\n\r\n{body[:50000]}".encode())
            wait_for("it has the memory", lambda: member.metric("etcd_server_inflight_bytes") > len(value))
            puts = [pool.submit(member.http, "/v3/kv/put", body) for _ in range(8)]
            wait_for("they wait", lambda: waiting(member) or CLOSED in member.log())
        assert {put.result().status for put in puts} == {200}
    assert member.client.get(b"k").kvs[0].value == value


def test_json_bodies_that_wait_on_a_wide_connection_leave_window_for_the_others(sandbox):
    member = sandbox.member(f"--max-inflight-bytes={32 << 20}", security=Certificates(str(sandbox.folder)).security()).start()
    relay, body = sandbox.relay(member.port, delay=0.003), sandbox.path("body")
    body.write_text(json.dumps({"key": base64.b64encode(bytes(1000000)).decode()}))
    done = run(installed("curl"), "--silent", "--noproxy", "*", "--cacert", member.security.authority.certificate, "--http2", "--parallel",
               "--data-binary", f"@{body}", *[f"https://127.0.0.1:{relay.port}/v3/kv/range"] * 24)
    assert done.stdout.count('"header"') == 24


def test_those_who_wait_for_a_lock_leave_memory_for_the_unlock(member):
    client = member.client
    lock = client.channel.unary_unary("/v3lockpb.Lock/Lock")
    calls = [lock.future(b"\n\4lock") for _ in range(150)]
    wait_for("all have their keys", lambda: client.get(b"lock/", range_end=b"lock0", count_only=True).count == len(calls))
    for one in calls:
        one.cancel()


def test_streams_that_are_not_read_share_the_memory_for_events(member):
    def slow_watchers():
        return member.metric("etcd_debugging_mvcc_slow_watcher_total")

    create = rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=b"w/", range_end=b"w0"))
    with h2.Raw(member, NO_WINDOW) as raw:
        raw.send(b"".join(call(stream, b"Watch/Watch", create, flags=0) for stream in range(1, 60, 2)))
        wait_for("they watch", lambda: member.metric("etcd_debugging_mvcc_watcher_total") == 30)
        for _ in range(25):  # half of a stream's own window
            last = member.client.txn(success=[put_op(b"w/%d" % i, bytes(180)) for i in range(100)]).header.revision
        wait_for("they get no more", lambda: slow_watchers() == 30)
        assert len(member.client.events(last - 24, last)) == 2500


def test_a_block_ends_watches_that_are_not_read(member):
    def watchers():
        return member.metric("etcd_debugging_mvcc_watcher_total")

    body = '{"create_request": {"key": "aw=="}}'
    with contextlib.ExitStack() as connections:
        for _ in range(3):
            raw = connections.enter_context(h2.Raw(member, preface=False))
            raw.send(f"POST /v3/watch HTTP/1.1\r\nHost: etcd\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
        wait_for("they watch", lambda: watchers() == 3)
        wait_for("their sockets are full", lambda: member.client.put(b"k", bytes(500000)) and
                 member.metric("etcd_debugging_mvcc_pending_events_total") >= 3 and member.client.revision() > KEYS + 30)
        member.ctl("rule", "block", "prefix:k")
        wait_for("they are gone", lambda: watchers() == 0)


def test_large_json_answers_are_whole_and_may_be_abandoned(member):
    body = json.dumps({name: base64.b64encode(key).decode() for name, key in LIST.items()})

    def ask(number):
        with h2.Raw(member, preface=False) as raw:
            raw.send(f"POST /v3/kv/range HTTP/1.1\r\nHost: etcd\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
            member.client.get(b"%d" % number)
        return [base64.b64decode(kv["value"]) for kv in json.loads(member.http("/v3/kv/range", body).text)["kvs"]]

    with ThreadPoolExecutor(4) as pool:
        assert all(values == [bytes(VALUE)] * KEYS for values in pool.map(ask, range(20)))


def json_txn(*operations):
    return json.dumps({"success": operations})


def json_range(**fields):
    return {"request_range": {name: base64.b64encode(key).decode() for name, key in LIST.items()} | fields}


@pytest.mark.parametrize("query", ["", "?readable"])
def test_json_that_is_converted_in_pieces_equals_json_that_is_not(member, query):
    def responses(*operations):
        if query:
            keys = {name: key.decode() for name, key in LIST.items()}
            operations = [{"request_range": operation["request_range"] | keys} for operation in operations]
        body = json_txn(*operations)
        return json.loads(member.http("/v3/kv/txn" + query, body).text)["responses"]

    member.client.fill([(b"data/!", b"\xff" * VALUE), (b"data/#", b""), (b"data/$", b'"small"')])
    operations = [json_range(limit=6), json_range(count_only=True), json_range(keys_only=True)] * 3
    assert responses(*operations) == [responses(operation)[0] for operation in operations]


def test_a_large_json_answer_is_one_message_of_a_websocket(member):
    body = json_txn(*[json_range()] * 20)
    with WebSocket(member, "kv/txn") as socket:
        socket.send(body.encode())
        frames = list(itertools.takewhile(lambda frame: frame[0] != socket.CLOSE, iter(socket.receive, None)))
    assert [opcode for opcode, _ in frames] == [socket.TEXT] + [socket.CONTINUATION] * (len(frames) - 1)
    assert b"".join(payload for _, payload in frames).decode() == member.http("/v3/kv/txn", body).text


def test_a_large_json_answer_needs_no_more_memory_than_its_encoding(sandbox):
    member = sandbox.member(f"--max-inflight-bytes={BUDGET}", release=OPTIMIZED).start()  # a sanitizer's memory would count
    member.client.fill((b"data/%d" % number, bytes(VALUE)) for number in range(KEYS))
    member.client.fill((b"data/large/%d" % number, bytes(1000000)) for number in range(2))
    size, before = 2500000 * 40, member.memory("VmHWM")
    body = json_txn({"request_put": {"key": "eA=="}}, *[json_range()] * 40)
    with h2.Raw(member, preface=False) as raw:
        raw.send(f"POST /v3/kv/txn HTTP/1.1\r\nHost: etcd\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
        assert select.select([raw.socket], [], [], LIMIT)[0] and raw.socket.recv(12) == b"HTTP/1.1 200"
        assert member.memory("VmHWM") - before < 3 * size
        assert size <= member.metric("etcd_server_inflight_bytes") + 65536 < 1.2 * size


def test_a_member_refuses_a_response_of_more_than_half_its_memory(sandbox):
    member = sandbox.member(release=OPTIMIZED, wrapper=["prlimit", f"--data={2 << 30}"]).start()  # a sanitizer needs more
    member.client.fill((b"data/%d" % number, bytes(1000000)) for number in range(10))
    with pytest.raises(grpc.RpcError, match="half of this member's memory"):
        member.client.txn(success=[put_op(b"mark"), *[range_op(**LIST)] * 120])
    assert not member.client.range(key=b"mark").kvs


def test_answers_that_a_throttle_delays_stay_in_the_budget(member):
    member.ctl("rule", "throttle", "prefix:data/", "--bytes=20kB")
    with h2.Raw(member, struct.pack(">HI", 4, 1 << 20)) as raw:
        raw.send(window(0, 1 << 30) + b"".join(unread_write(stream) for stream in range(1, 20, 2)))
        assert any(flags & h2.END_STREAM for kind, flags, *_ in raw.frames(LIMIT) if kind == h2.HEADERS)
        wait_for("the next one waits for the rule", lambda: member.client.revision() > KEYS + 2)
        wait_for("it is counted", lambda: member.metric("etcd_server_inflight_bytes") > VALUE * KEYS * 0.8)


def test_unread_watches_do_not_count_against_the_answers_beside_them(member):
    create = rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=b"watched"))
    with h2.Raw(member, NO_WINDOW) as raw:
        raw.send(window(0, 1 << 30) + call(1, b"Watch/Watch", create, flags=0))
        wait_for("it watches", lambda: member.metric("etcd_debugging_mvcc_watcher_total"))
        member.client.put(b"watched", bytes(1400000))
        incoming = raw.frames(2 * LIMIT)
        for stream in range(3, 13, 2):
            raw.send(unread_list(stream) + window(stream, 1 << 20))
            assert any(number == stream and flags & h2.END_STREAM for _, flags, number, _ in incoming)


def test_an_event_counts_for_a_stalled_stream_although_another_has_read_it(member):
    create = rpc.WatchCreateRequest(key=b"watched")
    reader = member.client.watch_once(create)
    next(reader)
    with h2.Raw(member, NO_WINDOW) as raw:
        raw.send(call(1, b"Watch/Watch", rpc.WatchRequest(create_request=create), flags=0))
        wait_for("both watch", lambda: member.metric("etcd_debugging_mvcc_watcher_total") == 2)
        for _ in range(15):  # three quarters of a stream's own window
            member.client.put(b"watched", bytes(VALUE))
            next(reader)
        wait_for("it gets no more", lambda: member.metric("etcd_debugging_mvcc_slow_watcher_total") == 1)
    reader.cancel()
