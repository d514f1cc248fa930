"""Clients that break the rules of HTTP/2 or TLS, flood a member, or do not read. After each, the member must serve others without
stalling, and its peak memory must be within bounds."""
import contextlib
import random
import select
import socket
import statistics
import struct
import time

import pytest
from harness import raw_http2 as h2
from harness.client import Client, rpc
from harness.member import SMALL_QUARANTINE
from harness.options import scale
from harness.programs import installed, run
from harness.raw_http2 import END_HEADERS, END_STREAM, Raw, frame, grpc_message, literal
from harness.waiting import LIMIT, holds_for, wait_for
from harness.wire import varint
from http2_calls import NO_WINDOW, begin, call, cancel, window
from tiers.environment import DESCRIPTOR_LIMIT

pytestmark = pytest.mark.hostile

MIB = 1 << 20
ROUNDS = scale(1, in_soak=20)
STALL = 8  # seconds; a member that waits for a bad client does so for ten, the limit of a handshake, or longer
PUT_HEADERS, RANGE_HEADERS = (h2.request_headers(b"/etcdserverpb.KV/" + method) for method in (b"Put", b"Range"))
PUT, READ = rpc.PutRequest(key=b"k", value=b"v").SerializeToString(), rpc.RangeRequest(key=b"k")
PING = frame(h2.PING, 0, 0, b"12345678")
HELLO = b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03"  # the beginning of a TLS handshake of 512 bytes

plain_and_tls = pytest.mark.parametrize("server", ["plain", "tls"], indirect=True)
only_plain = pytest.mark.parametrize("server", ["plain"], indirect=True)
only_tls = pytest.mark.parametrize("server", ["tls"], indirect=True)
# For what is costly and does not depend on the transport.
tls_in_soak = pytest.mark.parametrize("server", ["plain", pytest.param("tls", marks=pytest.mark.soak)], indirect=True)


def cases(name, table):
    return pytest.mark.parametrize(name, table.values(), ids=table)


def serve_another(server):
    """A new client reads and writes. Returns the seconds until it had read, which do not depend on the disk."""
    began = time.monotonic()
    with Client(server, timeout=STALL) as client:
        client.get(b"alive", serializable=True)
        seconds = time.monotonic() - began
        client.revision()
        client.put(b"alive")
    return seconds


@pytest.fixture(scope="module")
def servers(module_sandbox, certificates):
    env = {"ASAN_OPTIONS": "quarantine_size_mb=16:malloc_context_size=5"}
    return {"plain": module_sandbox.member(env=env).start(),
            "tls": module_sandbox.member(env=env, security=certificates.security(mutual=True)).start()}


@pytest.fixture
def server(request, servers):
    member = servers[request.param]
    yield member
    serve_another(member)
    assert member.memory("VmHWM") < 700 * MIB


@pytest.fixture
def connect(server):
    """Makes Raw connections that last until the end of the test."""
    with contextlib.ExitStack() as connections:
        yield lambda **settings: connections.enter_context(Raw(server, **settings))


def flood(raw, pieces):
    """Sends until the member closes the connection or stops reading."""
    all(map(raw.send, pieces))


def answers(incoming, streams):
    """Reads until each of these streams has ended with an answer, and returns their sizes."""
    left, sizes = set(streams), dict.fromkeys(streams, 0)
    for kind, flags, stream, payload in incoming:
        assert kind in (h2.DATA, h2.HEADERS, h2.SETTINGS, h2.PING, h2.WINDOW_UPDATE), payload
        if stream in left and kind == h2.DATA:
            sizes[stream] += len(payload)
        if stream in left and flags & END_STREAM and kind in (h2.DATA, h2.HEADERS):
            assert sizes[stream] > 0
            left.remove(stream)
        if not left:
            return list(sizes.values())
    pytest.fail(f"no answer on the streams {left}")


def watch(stream, key, **fields):
    return call(stream, b"Watch/Watch", rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=key, **fields)), flags=0)


@pytest.mark.quick
@plain_and_tls
@cases("data", {
    "cut in the length": frame(h2.DATA, END_STREAM, 1, b"\0\0\0"),
    "cut in the message": frame(h2.DATA, END_STREAM, 1, grpc_message(PUT, length=100)),
    "nothing at all": frame(h2.DATA, END_STREAM, 1),
    "length 4 GiB": frame(h2.DATA, END_STREAM, 1, grpc_message(PUT, length=0xFFFFFFFF)),
    "length 4 GiB, unfinished": frame(h2.DATA, 0, 1, grpc_message(PUT, length=0xFFFFFFFF)),
    "compressed without an encoding": frame(h2.DATA, END_STREAM, 1, grpc_message(PUT, flag=1)),
    "unknown flag": frame(h2.DATA, END_STREAM, 1, grpc_message(PUT, flag=0x7f)),
    "two messages": frame(h2.DATA, END_STREAM, 1, grpc_message(PUT) * 2)})
def test_a_bad_grpc_frame_ends_its_stream(connect, data):
    raw = connect()
    raw.send(begin(1, b"KV/Put") + data)
    raw.expect_end("the call", seconds=STALL)


def headers_without(name, value):
    return RANGE_HEADERS.replace(literal(name, value), b"")


@plain_and_tls
@cases("headers, answered", {
    "no path": (headers_without(b":path", b"/etcdserverpb.KV/Range"), False),
    "no method": (headers_without(b":method", b"POST"), False),
    "two paths": (literal(b":path", b"/x") + RANGE_HEADERS, False),
    "unknown pseudo-header": (literal(b":nope", b"x") + RANGE_HEADERS, False),
    "pseudo-header at the end": (headers_without(b":scheme", b"http") + literal(b":scheme", b"http"), False),
    "upper case": (RANGE_HEADERS + literal(b"Abc", b"x"), False),
    "name with a space": (RANGE_HEADERS + literal(b"a b", b"x"), False),
    "empty name": (RANGE_HEADERS + literal(b"", b"x"), False),
    "value with a line feed": (RANGE_HEADERS + literal(b"abc", b"x\ny: z"), False),
    "connection": (RANGE_HEADERS + literal(b"connection", b"close"), False),
    "URL as authority, as etcdctl 3.4 sends":
        (literal(b":authority", b"http://127.0.0.1:2379") + headers_without(b":authority", b"localhost"), True),
    "no authority": (headers_without(b":authority", b"localhost"), True)})
def test_bad_headers_end_their_stream_and_odd_ones_are_answered(connect, headers, answered):
    raw = connect()
    raw.send(frame(h2.HEADERS, END_HEADERS, 1, headers) + frame(h2.DATA, END_STREAM, 1, grpc_message(READ.SerializeToString())))
    raw.expect_end("the call", seconds=STALL, answered=answered)


@pytest.mark.quick
@plain_and_tls
@cases("data", {
    "frame of 16 MB": b"\xff\xff\xff" + frame(h2.DATA, 0, 1)[3:] + b"x" * 100000,
    "DATA before HEADERS": frame(h2.DATA, 0, 1, b"x"),
    "HEADERS on stream 0": begin(0, b"KV/Put"),
    "HEADERS on an even stream": begin(2, b"KV/Put"),
    "broken HPACK": frame(h2.HEADERS, END_HEADERS, 1, b"\xff" * 40),
    "SETTINGS of 5 bytes": frame(h2.SETTINGS, 0, 0, b"12345"),
    "PING of 3 bytes": frame(h2.PING, 0, 0, b"123"),
    "WINDOW_UPDATE of 0": window(0, 0),
    "window beyond 2^31": window(0, (1 << 31) - 1),
    "CONTINUATION alone": frame(h2.CONTINUATION, 0, 1, PUT_HEADERS),
    "PING inside headers": frame(h2.HEADERS, 0, 1, PUT_HEADERS) + PING})
def test_broken_http2_ends_the_connection(connect, data):
    raw = connect()
    raw.send(data)
    raw.expect_end("the connection", seconds=STALL)


@plain_and_tls
@cases("data", {
    "random": random.Random(11).randbytes(65536), "TLS": HELLO + b"x" * 500, "zeros": bytes(5000), "no path": b"GET\r\n\r\n",
    "unknown method": b"FOO / HTTP/1.1\r\n\r\n", "unknown version": b"GET / HTTP/9.9\r\n\r\n",
    "bad chunk": b"POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\nZZZ\r\n",
    "negative length": b"POST / HTTP/1.1\r\nContent-Length: -5\r\n\r\n",
    "many headers": b"GET / HTTP/1.1\r\nHost: a\r\n" + b"x: y\r\n" * 100000,
    "long path": b"GET /" + b"a" * 3000000 + b" HTTP/1.1\r\n\r\n", "half a preface": h2.PREFACE[:20] + b"x" * 100})
def test_garbage_is_closed(connect, data):
    raw = connect(preface=False)
    raw.send(data)
    raw.expect_closed("garbage", STALL)


@plain_and_tls
@cases("method, request_", {"range": (b"KV/Range", rpc.RangeRequest(key=b"\0", range_end=b"\0")),
                            "refused at once": (b"KV/Put", rpc.PutRequest())})
def test_rapid_resets_are_survived(connect, method, request_):
    """CVE-2023-44487"""
    for _ in range(scale(1, in_soak=2)):
        flood(connect(), (call(stream, method, request_) + cancel(stream) for stream in range(1, scale(6000, in_soak=400000), 2)))


@tls_in_soak
def test_a_ping_with_every_answer_is_accepted(connect):
    """etcd's Go client measures the bandwidth so."""
    raw = connect()
    incoming = raw.frames(120)
    for stream in range(1, scale(2400, in_soak=6000), 2):
        raw.send(call(stream, b"KV/Range", READ))
        raw.send(PING + window(0, *answers(incoming, [stream])))


@tls_in_soak
def test_thousands_of_cancelled_calls_do_not_disturb_a_watch_beside_them(server, connect):
    raw = connect()
    raw.send(watch(1, b"given up"))
    incoming = raw.frames(60)
    assert any(kind == h2.DATA for kind, *_ in incoming)
    for stream in range(3, scale(10000, in_soak=20000), 2):
        # Every tenth is cancelled before its headers are sent. gRPC's C core then still sends a reset.
        assert raw.send((call(stream, b"KV/Range", READ) if stream % 20 != 3 else b"") + cancel(stream))
    server.client.put(b"given up")
    assert next(kind for kind, _, stream, data in incoming if kind == h2.GOAWAY or stream == 1 and b"given up" in data) == h2.DATA


@only_plain
def test_a_small_call_overtakes_270_mb_of_answers_that_wait(server, connect):
    value, streams = b"x" * 1200000, range(1, 450, 2)
    server.client.put(b"large", value)
    raw = connect(settings=NO_WINDOW)
    incoming = raw.frames(120)
    raw.send(window(0, (1 << 31) - 1 - 65535))
    flood(raw, (call(stream, b"KV/Range", rpc.RangeRequest(key=b"large")) for stream in streams))
    wait_for("the member has done what it can", lambda: server.metric("etcd_server_queued_requests", **{"for": "memory"}) > 100)
    raw.send(call(999, b"KV/Put", rpc.PutRequest(key=b"small")) + window(999, 1000))
    answers(incoming, [999])
    raw.send(b"".join(window(stream, 2000000) for stream in streams))
    assert min(answers(incoming, streams)) > len(value)
    server.client.compact(server.client.delete(b"large").header.revision)


@plain_and_tls
@cases("data", {
    "empty SETTINGS": frame(h2.SETTINGS, 0, 0), "PING": PING, "SETTINGS": frame(h2.SETTINGS, 0, 0, struct.pack(">HI", 4, 100)),
    "WINDOW_UPDATE": window(0, 1), "unknown type": frame(11, 0, 0, b"x" * 100), "empty DATA": frame(h2.DATA, 0, 1)})
def test_a_flood_of_frames_whose_answers_are_not_read_is_survived(connect, data):
    flood(connect(timeout=2), [data * 1000] * scale(100, in_soak=6000))


@plain_and_tls
@cases("data, times", {"fields": (frame(h2.CONTINUATION, 0, 1, literal(b"a" * 100, b"b" * 100) * 80), 4000),
                       "empty frames": (frame(h2.CONTINUATION, 0, 1) * 1000, 200)})
def test_endless_headers_are_survived(connect, data, times):
    """CVE-2024-28182"""
    flood(connect(timeout=2), [frame(h2.HEADERS, 0, 1, PUT_HEADERS), *[data] * times * ROUNDS])


@plain_and_tls
def test_a_header_of_4_kb_that_is_referenced_12000_times_is_survived(connect):
    headers = PUT_HEADERS + b"\x40\x01a\x7f" + varint(3900 - 127) + b"b" * 3900 + b"\xbe" * 12000
    streams = range(1, 200 * ROUNDS, 2)
    flood(connect(timeout=2), (frame(h2.HEADERS, END_HEADERS | END_STREAM, stream, headers) for stream in streams))


@tls_in_soak
def test_requests_that_never_finish_delay_nobody(server, connect):
    """A busy machine delays single calls; Slowloris would delay most of them."""
    raws, generator, seconds = [connect(preface=False) for _ in range(300)], random.Random(1), []
    for _ in range(5):
        for raw in raws:
            raw.send(b"GET / HTTP/1.1\r\nX: y\r\n" if generator.random() < 0.2 else b"X")
        seconds.append(serve_another(server))
    assert statistics.median(seconds) < 1


@tls_in_soak
def test_unread_watches_and_ranges_cost_little_and_delay_nobody(server, connect):
    before = server.memory()
    raws = [connect(settings=NO_WINDOW) for _ in range(20)]
    for raw in raws:
        raw.send(b"".join(watch(stream, b"slow", prev_kv=True) for stream in (1, 3, 5)))
    for number in range(60):
        server.client.put(b"slow", bytes([number]) * 1000000)
    assert server.memory() - before < 250 * MIB
    for raw in raws:
        raw.send(call(7, b"KV/Range", rpc.RangeRequest(key=b"slow")))
    serve_another(server)
    server.client.compact(server.client.delete(b"slow").header.revision)


@tls_in_soak
def test_keep_alives_are_not_taken_for_ever_if_nobody_reads_the_answers(server, connect):
    batch = grpc_message(rpc.LeaseKeepAliveRequest(ID=server.client.grant(1000).ID).SerializeToString()) * 500
    raw, sent, windows = connect(settings=NO_WINDOW), 0, {0: 65535, 1: 65535}
    raw.send(begin(1, b"Lease/LeaseKeepAlive"))
    serve_another(server)  # by now its settings have come
    for kind, _, stream, payload in raw.frames(4):
        assert kind not in ("closed", h2.GOAWAY, h2.RST_STREAM), payload
        if kind == h2.WINDOW_UPDATE:
            windows[stream] += int.from_bytes(payload, "big")
        if kind == h2.SETTINGS:
            windows[1] += dict(struct.iter_unpack(">HI", payload)).get(4, 65535) - 65535
        while min(windows.values()) >= len(batch):
            raw.send(frame(h2.DATA, 0, 1, batch))
            windows = {number: size - len(batch) for number, size in windows.items()}
            sent += 500
    serve_another(server)
    assert 0 < sent < 50000


@only_plain
def test_endless_bodies_on_the_peer_port_are_cut_off(server):
    cluster_id, before = server.http("/members", port=server.peer_port).headers["X-Etcd-Cluster-ID"], server.memory()
    for path in "/raft", "/leases", "/leases/internal", "/raft/snapshot", "/members/promote/1", "/members/hashkv", "/nope":
        with socket.create_connection((server.host, server.peer_port), timeout=10) as peer:
            peer.sendall(f"POST {path} HTTP/1.1\r\nHost: a\r\nX-Etcd-Cluster-ID: {cluster_id}\r\nX-Server-Version: 3.5.0\r\n"
                         "X-Min-Cluster-Version: 3.0.0\r\nTransfer-Encoding: chunked\r\n\r\n".encode())
            with pytest.raises((ConnectionError, TimeoutError)):
                holds_for("more is taken", lambda: peer.sendall(b"10000\r\n" + b"x" * 65536 + b"\r\n") is None, LIMIT, pause=0)
            with contextlib.suppress(ConnectionError, TimeoutError):
                answer = peer.recv(100)
                assert not answer or answer.startswith((b"HTTP/1.1 4", b"HTTP/1.1 500")), path
    assert server.memory() - before < 150 * MIB


@tls_in_soak
def test_idle_connections_cost_little(server, connect):
    count = 300 if server.security else min(scale(2000, in_soak=10000), DESCRIPTOR_LIMIT - 300)
    before = server.memory()
    for _ in range(count):
        connect()
    serve_another(server)
    assert (server.memory() - before) / count < 150000


def test_unfinished_and_broken_handshakes_delay_nobody_and_are_closed(sandbox, certificates):
    """There are too many for the one I/O thread, so it closes the oldest. What may still become a handshake has ten seconds."""
    server = sandbox.member("--io-threads=1", env=SMALL_QUARANTINE, security=certificates.security(mutual=True)).start()

    def start(data):
        raw = Raw(server, plain=True, preface=False)
        sandbox.defer(raw.socket.close)
        raw.send(data)
        return raw
    before, generator, seconds = server.memory(), random.Random(12), []
    *older, slow = [start(HELLO) for _ in range(1500)] + [start(b"")]
    for byte in HELLO + b"x" * 10:
        slow.send(bytes([byte]))
        seconds.append(serve_another(server))
    assert statistics.median(seconds) < 1
    assert server.memory() - before < 200 * MIB
    # One that was accepted before its first bytes came counts as newer, so the very first may stay.
    closed = select.poll()
    for raw in older:
        closed.register(raw.socket, select.POLLRDHUP)
    wait_for("all beyond the limit are closed", lambda: len(closed.poll(0)) >= len(older) - 1024, limit=5)
    garbage = [generator.randbytes(65536), bytes(5000), b"GET / HTTP/1.1\r\n\r\n", h2.PREFACE, b"\x15\x03\x01\0\2\2\x28",
               b"\x16\x03\x01\xff\xff" + b"x" * 70000, b"\x16\x03\x01\0\4\x01\xff\xff\xff" * 1000, b"\x16\x03\x01\0\0" * 10000,
               b"\x16\x03\x01\0\1\1" * 10000, HELLO + generator.randbytes(505),
               b"\x17\x03\x03\x40\x00" + generator.randbytes(16384)]
    for data, raw in [(data, start(data)) for data in garbage]:
        raw.expect_closed(f"{data[:30]}", LIMIT)
    slow.expect_closed("the slow one", LIMIT)
    serve_another(server)


@only_tls
def test_renegotiation_is_refused(server, certificates):
    done = run(installed("openssl"), "s_client", "-connect", server.address, "-tls1_2",
               "-CAfile", certificates.authority.certificate, "-cert", certificates.client.certificate,
               "-key", certificates.client.key, input="R\n" + "GET /health HTTP/1.0\r\n\r\n" * 3, status=None)
    assert "RENEGOTIATING" in done.stdout + done.stderr and '"health"' not in done.stdout
    server.wait_for_log("local error: tls: no renegotiation")
