"""The JSON gateway: what is ours alone, clients that are slow or unusual, and the bounds on what they cost."""
import contextlib
import http.client
import json
import random
import re
import select
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness.member import SMALL_QUARANTINE
from harness.options import seeds
from harness.waiting import LIMIT, holds_for, wait_for
from harness.wire import message
from json_calls import Post, WebSocket, ask, b64, count, enable_auth, first_lines, login, normal, observed

pytestmark = pytest.mark.hostile

NORMAL_END, PROTOCOL_ERROR, TOO_LARGE = ((WebSocket.CLOSE, code.to_bytes(2, "big")) for code in (1000, 1002, 1009))


@pytest.fixture(scope="module")
def server(module_sandbox):
    return module_sandbox.member(env=SMALL_QUARANTINE).start()


@pytest.mark.quick
@pytest.mark.parametrize("path, body, status, text", [
    ("kv/put", '{"key":"Zm9v","key":"YmFy"}', 400, '{"code":3,"message":"proto: (line 1:15): duplicate field \\"key\\""}'),
    ("kv/put", '{"key":"Zm9v"', 400, '{"code":3,"message":"unexpected EOF"}'),
    ("lease/revoke", '{"ID":1}', 404, '{"code":5,"message":"etcdserver: requested lease not found"}'),
    ("kv/nothing", "{}", 404, '{"code":5,"message":"Not Found"}'),
    ("election/leader", '{"name":"Zm9v"}', 500, '{"code":2,"message":"election: no leader"}'),
], ids=["duplicate field", "cut short", "unknown lease", "unknown path", "no leader"])
def test_errors_are_those_recorded_from_etcd(server, path, body, status, text):
    answer = server.http(f"/v3/{path}", body)
    assert (answer.status, normal(answer.text)) == (status, text)


@pytest.mark.quick
def test_readable_takes_and_gives_what_etcdctl_prints(server):
    assert server.http("/v3/kv/put?readable", '{"key":"/größe","value":"a \\"b\\"","prev_kv":false}'.encode()).status == 200
    ask(server, "kv/put?readable=true", key="/größf", value_base64="/w==")
    text = server.http("/v3/kv/range?readable", {"key": "/gr", "range_end": "/gs"}).text
    assert text.strip() == server.ctl("get", "--prefix", "/gr", "-w", "json", "--readable").stdout.strip()
    assert '"value":"a \\"b\\""' in text and '"value_base64":"/w=="' in text
    create = {"key": "/größe", "start_revision": json.loads(text)["kvs"][0]["mod_revision"]}
    assert '"key":"/größe"' in first_lines(server, "watch?readable", {"create_request": create}, 2)[-1]


@pytest.mark.parametrize("query, body", [("readable", {"key_base64": "!!"}), ("readable=false", {"key": "ö"})],
                         ids=["on", "off"])
def test_what_must_be_base64_is_checked(server, query, body):
    assert server.http(f"/v3/kv/range?{query}", json.dumps(body, ensure_ascii=False).encode()).status == 400


@pytest.mark.quick
def test_a_connection_is_kept_after_errors_and_streams(server):
    with contextlib.closing(http.client.HTTPConnection(server.address, timeout=LIMIT)) as connection:
        for path, status in ("kv/nothing", 404), ("kv/put", 200), ("lease/keepalive", 200), ("kv/put", 200):
            connection.request("POST", f"/v3/{path}", '{"key":"cA==","ID":1}')
            answer = connection.getresponse()
            assert answer.status == status and answer.read()
            assert connection.sock is not None


@pytest.mark.quick
def test_a_stream_takes_requests_byte_by_byte_and_between_its_answers(server):
    watch = Post(server, "watch")
    for byte in b'{"create_request":{"key":"cA=="}}':
        watch.chunk(bytes([byte]))
    watch.read_until(b'"created":true}}\n')
    server.client.put(b"p")
    watch.read_until(b'"events":[{"kv":{"key":"cA=="')
    watch.chunk(b'{"progress_request":{}}')
    watch.read_until(b'"watch_id":"-1"}}\n')
    watch.chunk(b'{"cancel_request":{}}')
    watch.read_until(b'"canceled":true}}\n')
    watch.close()


def test_requests_cut_anywhere_are_answered_in_order_to_a_halting_client(server):
    def write(stream, generator):
        left = b"".join(b'{"ID":%d}%s' % (number, generator.choice((b"", b"\n", b"  "))) for number in numbers)
        while left:
            size = generator.choice((1, 7, 100, 5000, 70000))
            stream.chunk(left[:size])
            left = left[size:]
            time.sleep(generator.choice((0, 0, 0, 0.001)))
        stream.chunk(b"")
    numbers = list(range(1, 10001))
    for seed in seeds([0]):
        stream, answers = Post(server, "lease/keepalive", receive_buffer=8192), bytearray()
        with ThreadPoolExecutor() as pool:
            writer = pool.submit(write, stream, random.Random(seed))
            while not answers.endswith(b"\r\n0\r\n\r\n"):
                assert (piece := stream.socket.recv(65536)), f"--seed={seed}"
                answers += piece
                time.sleep(0.02 if len(answers) % 50 == 0 else 0)
        writer.result()
        stream.close()
        assert list(map(int, re.findall(rb'"ID":"(\d+)"', answers))) == numbers, f"--seed={seed}"


@pytest.mark.quick
def test_a_websocket_answers_ping_and_close(server):
    with WebSocket(server, "watch") as stream:
        assert stream.headers["Sec-WebSocket-Accept"] == "s3pPLMBiTxaQ9kYGzzhZRbK+xOo="
        stream.send(b"are you there", WebSocket.PING)
        assert stream.receive() == (WebSocket.PONG, b"are you there")
        stream.send(NORMAL_END[1], WebSocket.CLOSE)
        assert (stream.receive(), stream.receive()) == (NORMAL_END, None)


@pytest.mark.quick
def test_a_websocket_with_a_token_ends_after_a_unary_answer(server):
    with WebSocket(server, "kv/put", "Sec-WebSocket-Protocol: Bearer, some.token") as stream:
        assert stream.headers["Sec-WebSocket-Protocol"] == "Bearer"
        stream.send(b'{"key":"d3M="}')
        assert stream.text().startswith('{"header"')
        assert stream.receive() == NORMAL_END


@pytest.mark.quick
@pytest.mark.parametrize("size, form", [
    (1, {"mask": False}), (1, {"opcode": WebSocket.CONTINUATION}), (1, {"opcode": 3}), (126, {"opcode": WebSocket.PING}),
    (1, {"opcode": WebSocket.PING, "final": False}),
], ids=["no mask", "nothing to continue", "unknown opcode", "long ping", "ping in pieces"])
def test_a_bad_frame_closes_the_websocket(server, size, form):
    with WebSocket(server, "watch") as stream:
        stream.send(b"x" * size, **form)
        assert stream.receive() == PROTOCOL_ERROR


def test_a_frame_of_a_terabyte_closes_the_websocket(server):
    with WebSocket(server, "kv/put") as stream:
        stream.socket.sendall(b"\x81\xff" + (1 << 40).to_bytes(8, "big") + b"abcd")
        assert stream.receive() == TOO_LARGE


def test_a_websocket_to_an_unknown_path_is_not_found(server):
    with WebSocket(server, "kv/nothing") as stream:
        assert stream.status == 404


@pytest.mark.parametrize("size", [1000, 90_000, 100_000, 300_000, 1_400_000])
def test_a_websocket_goes_on_after_an_event_of_any_size(server, size):
    with WebSocket(server, "watch") as stream:
        stream.send(json.dumps({"create_request": {"key": b64("sized")}}).encode())
        assert '"created":true' in stream.text()
        for value in "x" * size, "next":
            server.client.put(b"sized", value.encode())
            assert f'"value":"{b64(value)}"' in stream.text()
        stream.send(b'{"progress_request":{}}')
        assert stream.text().startswith('{"result":{"header"')


def test_unread_pongs_do_not_pile_up(server):
    with WebSocket(server, "watch") as stream:
        before = server.memory()
        stream.socket.settimeout(1)
        with contextlib.suppress(OSError):
            for _ in range(400):  # 50 MB
                stream.socket.sendall((b"\x89\xfdabcd" + b"p" * 125) * 1000)
        assert server.memory() - before < 40e6


def test_unread_watches_cost_little_and_lose_nothing(server):
    """They are owed 300 MB. Each may buffer its window and what the kernel does not accept."""
    values = [f"{'x' * 50000}{number}" for number in range(300)]
    server.client.fill((b"big", value.encode()) for value in values[:20])
    before = server.memory()
    watches = [Post(server, "watch", {"create_request": {"key": b64("big")}}).read_until(b'"created":true') for _ in range(20)]
    for value in values:
        server.client.put(b"big", value.encode())
    assert server.memory() - before < 150e6
    watches[0].read_until(f'"value":"{b64(values[-1])}"'.encode())
    for watch in watches:
        watch.close()


def test_an_endless_body_is_refused(server):
    endless, answer = Post(server, "kv/put"), b""
    with contextlib.suppress(ConnectionError):
        endless.chunk(b'{"key":"')
        for _ in range(400):
            endless.chunk(b"a" * 65536)
        answer = endless.socket.recv(4096)
    assert answer == b"" or answer.startswith(b"HTTP/1.1 429 ")


@pytest.mark.parametrize("body, text", [
    ('{"success":[' + "{}," * 200000 + "{}]}", "proto: more than 131072 fields in one request"),
    ('{"success":[{"request_txn":' * 200 + "{}" + "}]}" * 200, "proto: exceeded max recursion depth"),
], ids=["wide", "deep"])
def test_the_shape_of_a_request_is_bounded(server, body, text):
    assert json.loads(normal(server.http("/v3/kv/txn", body).text)) == {"code": 3, "message": text}


def test_requests_beyond_the_limit_on_streams_wait(sandbox):
    member = sandbox.member("--max-concurrent-streams=3", "--io-threads=2").start()
    create = {"create_request": {"key": "Zm9v"}}
    watches = [Post(member, "watch", create).read_until(b'"created":true') for _ in range(3)]
    status, text, _ = member.http("/v3/kv/put", {"key": "Zm9v"}, {"Grpc-Timeout": "200m"})
    assert status == 504 and "deadline" in text
    given_up, *puts = (Post(member, "kv/put", {"key": b64(str(number))}) for number in range(6))
    stream = Post(member, "watch", create)
    holds_for("none is answered", lambda: not select.select([put.socket for put in puts], [], [], 0)[0], 0.3)
    for connection in given_up, *watches[:2]:  # one slot for the stream, one for the other requests
        connection.close()
    for put in puts:
        put.read_until(b"HTTP/1.1 200 ")
    stream.read_until(b'"created":true')


def test_hosts_and_origins_are_checked_on_the_port_for_http(sandbox):
    port, listed, unlisted = sandbox.port(), "http://a.example:1", "http://b.example:1"
    member = sandbox.member(f"--cors={listed}", "--host-whitelist=127.0.0.1")
    member.start(f"--listen-client-http-urls=http://127.0.0.1:{port}")

    def put(**headers):
        return member.http("/v3/kv/put", {"key": "Zm9v"}, headers, port=port)
    assert put().status == 200
    status, text, _ = put(Host="evil.example")
    assert status == 421 and 'etcd --host-whitelist "evil.example"' in text
    for origin, allowed, status in (listed, listed, 101), (unlisted, None, 403), ("http://127.0.0.1", None, 101):
        assert put(Origin=origin).headers["Access-Control-Allow-Origin"] == allowed
        with WebSocket(member, "watch", f"Origin: {origin}", port=port) as stream:
            assert stream.status == status


@pytest.mark.quick
def test_a_token_may_follow_the_word_bearer(sandbox):
    member = sandbox.member("--bcrypt-cost=4").start()
    enable_auth(member)
    headers = {"Authorization": f"Bearer {login(member, 'root')}"}
    for path, body in ("kv/put", {"key": b64("bx")}), ("kv/put", {"key": b64("a/x")}), ("lock/lock", {"name": b64("b")}):
        assert member.http(f"/v3/{path}", body, headers).status == 200


def test_a_certificate_names_its_user_for_grpc_but_not_through_the_gateway(sandbox, certificates):
    member = sandbox.member("--bcrypt-cost=4", security=certificates.security(mutual=True)).start()
    enable_auth(member)
    assert member.http("/v3/kv/put", {"key": "Zm9v"})[:2] == (
        400, "CommonName of client sending a request against gateway will be ignored and not used as expected\n")
    assert b"x/" in member.client.raw("/v3lockpb.Lock/Lock", message({1: "x"}))


def test_a_waiting_lock_and_an_observer_outlive_the_leader(sandbox):
    cluster = sandbox.cluster(3, "--election-timeout=2000").start()
    leader = cluster.leader()
    follower, other = cluster.others(leader)
    follower.client.grant(300, 41)
    lock = ask(follower, "lock/lock", name=b64("l"), lease=41)
    ask(follower, "election/campaign", name=b64("e"), value=b64("1"), lease=41)
    with ThreadPoolExecutor() as pool, other.http_stream("/v3/election/observe", {"name": b64("e")}) as observer:
        waiting = pool.submit(ask, follower, "lock/lock", name=b64("l"))
        assert observed(observer) == "1"
        # Before it waits, the lock reads a key, and that read may fail together with the leader.
        wait_for("it waits", lambda: count(other, b"l") == 2 and follower.metric("etcd_debugging_mvcc_watcher_total") == 1)
        leader.kill()
        cluster.leader()
        assert not waiting.done()
        ask(other, "lock/unlock", key=lock["key"])
        assert "key" in waiting.result()
        ask(other, "election/campaign", name=b64("e"), value=b64("2"), lease=41)
        assert observed(observer) == "2"
