"""Clients see the same through `etcd grpc-proxy` as at a member, while members see few clients."""
import functools
import json
import os
import queue
import struct

import pytest
from harness import raw_http2 as h2
from harness.client import put_op, range_op, rpc
from harness.programs import ETCD35, OURS
from harness.raw_http2 import Raw, frame, grpc_message, request_headers
from harness.waiting import wait_for
from harness.wire import fields_of, message
from proxy_clients import NO_WINDOW, delete_op, has_version, outcome, own_metric, raw_read

CALLS = (
    ("put_", {"key": b"a", "value": b"1"}), ("put_", {"key": b"a", "value": b"2", "prev_kv": True}), ("put_", {"key": b""}),
    ("put_", {"key": b"a", "lease": 99}), ("range", {"key": b"a"}), ("range", {"key": b"a", "serializable": True}),
    ("range", {"key": b"", "range_end": b"\0"}), ("range", {"key": b"\0", "range_end": b"\0", "limit": 1}),
    ("range", {"key": b"a", "revision": 99}), ("txn", {}),
    ("txn", {"compare": [has_version(b"a", 2)], "success": [put_op(b"b", b"x"), range_op(b"b")]}),
    ("txn", {"success": [put_op(b"b")] * 2}),
    ("grant_", {"TTL": 100, "ID": 7}), ("grant_", {"TTL": 100, "ID": 7}), ("put_", {"key": b"l", "lease": 7}),
    ("time_to_live", {"ID": 7, "keys": True}), ("time_to_live", {"ID": 8}), ("leases_", {}), ("revoke_", {"ID": 7}),
    ("revoke_", {"ID": 7}), ("delete_range", {"key": b"b", "prev_kv": True}), ("compact_", {"revision": 3}),
    ("compact_", {"revision": 3}), ("compact_", {"revision": 99}), ("range", {"key": b"a", "revision": 2}),
    ("range", {"key": b"a", "revision": 2, "serializable": True}), ("alarm", {}), ("hash_kv_", {"revision": 99}),
    ("member_remove", {"ID": 5}),
)
RAW = (("Auth/Authenticate", b"\n\x01a\x12\x01b"), ("Auth/RoleGet", b"\n\x01a"), ("Auth/UserAdd", b""), ("KV/Put", b"\xff\xff"))


def outcomes(server):
    """Of all calls in order on an empty store, without the parts that differ between clusters or with the time."""
    def told(name, fields):
        answer = getattr(server.client, name)(**fields)
        answer.ClearField("header")
        if name == "time_to_live" and 0 < answer.TTL < answer.grantedTTL:
            answer.TTL = answer.grantedTTL
        return str(answer)

    def size(path, data):
        return len(server.client.raw(f"/etcdserverpb.{path}", data))
    return [(call[0], *outcome(ask, *call)) for ask, calls in ((told, CALLS), (size, RAW)) for call in calls]


@pytest.fixture(scope="module")
def through(module_sandbox):
    """through(the release of a proxy, that of its member): the outcomes."""
    @functools.cache
    def make(proxy, member):
        endpoint = module_sandbox.member(release=member).start().endpoint
        return outcomes(module_sandbox.proxy([endpoint], release=proxy).start())
    return make


@pytest.mark.parametrize("release", [pytest.param(OURS, marks=pytest.mark.quick), ETCD35])
def test_answers_and_errors_are_the_members(sandbox, through, release):
    assert through(OURS, release) == outcomes(sandbox.member(release=release).start())


@pytest.mark.parametrize("release", [OURS, pytest.param(ETCD35, marks=pytest.mark.soak)])
def test_answers_and_error_texts_are_those_of_etcds_proxy(through, release):
    """It changes most codes to Unknown."""
    ours, etcds = ([(name, code is None, text) for name, code, text in through(proxy, release)] for proxy in (OURS, ETCD35))
    assert ours == etcds


def test_each_renewal_reaches_the_member_until_the_lease_is_gone(behind, proxy):
    lease = behind.client.grant(600).ID
    wanted = behind.metric("etcd_debugging_lease_renewed_total") + 10
    for client in [proxy.connect() for _ in range(5)] * 2:
        assert client.keep_alive(lease).TTL == 600
    wait_for("the member has counted all", lambda: behind.metric("etcd_debugging_lease_renewed_total") >= wanted)
    behind.client.revoke(lease)
    assert proxy.client.keep_alive(lease).TTL == 0


def test_many_streams_of_renewals_are_one_at_the_member(sandbox, behind, proxy):
    def started():
        return behind.metric("grpc_server_started_total", grpc_method="LeaseKeepAlive", default=0)
    lease, before = behind.client.grant(600).ID, started()
    for client in [proxy.connect() for _ in range(5)] * 4:
        requests = queue.Queue()
        requests.put(rpc.LeaseKeepAliveRequest(ID=lease))
        stream = rpc.LeaseStub(client.channel).LeaseKeepAlive(iter(requests.get, None), 60)
        sandbox.defer(requests.put, None)
        sandbox.defer(stream.cancel)
        assert next(stream).TTL == 600
    assert 0 < started() <= before + 1  # it may still be that of an earlier renewal


def start_renewing(sandbox, members):
    """Renews a new lease once through a new proxy. Returns the proxy, a function that renews again, and the later responses."""
    proxy = sandbox.proxy([member.endpoint for member in members]).start()
    renewal, requests = rpc.LeaseKeepAliveRequest(ID=members[0].client.grant(600).ID), queue.Queue()
    sandbox.defer(requests.put, None)
    requests.put(renewal)
    responses = rpc.LeaseStub(proxy.client.channel).LeaseKeepAlive(iter(requests.get, None), 60)
    assert next(responses).TTL == 600
    return proxy, lambda: requests.put(renewal), responses


def test_a_stream_of_renewals_outlives_a_restart_of_the_member(sandbox, member):
    _, renew, responses = start_renewing(sandbox, [member])
    member.kill()
    renew()
    member.start()
    assert next(responses).TTL == 600


def test_a_renewal_that_a_dead_member_owes_is_repeated_at_another(sandbox, cluster):
    proxy, renew, responses = start_renewing(sandbox, cluster.members)
    serving = next(member for member in cluster if member.metric("grpc_server_started_total", grpc_method="LeaseKeepAlive", default=0))
    serving.freeze()
    renew()
    wait_for("the proxy has the renewal", lambda: own_metric(proxy, "grpc_server_msg_received_total", grpc_method="LeaseKeepAlive") == 2)
    serving.kill()
    assert next(responses).TTL == 600
    renew()
    assert next(responses).TTL == 600


def test_the_cache_answers_until_it_expires_or_a_linearizable_read_or_a_write_passes(behind, proxy):
    def cached():
        return proxy.client.get(b"c", serializable=True).kvs[0].value

    def is_old():
        proxy.client.put(b"c", b"1")
        assert cached() == b"1"
        behind.client.put(b"c", b"2")
        return cached() == b"1"
    wait_for("an answer from the cache", is_old)
    assert proxy.client.get(b"c").kvs[0].value == cached() == b"2"
    wait_for("an answer from the cache", is_old)
    wait_for("the entry expires", lambda: cached() == b"2")
    proxy.client.put(b"c", b"3")
    assert cached() == b"3"
    proxy.client.get(b"c", range_end=b"d", serializable=True)
    proxy.client.txn(success=[delete_op(b"c")])
    assert proxy.client.get(b"c", range_end=b"d", serializable=True).count == 0
    assert own_metric(proxy, "etcd_grpc_proxy_cache_hits_total") >= 2
    assert own_metric(proxy, "grpc_server_started_total", grpc_method="Range") > 0
    assert own_metric(proxy, "process_resident_memory_bytes") > 0


def test_every_call_that_changes_keys_reaches_the_cache(behind, proxy):
    def change(path, fields):
        answer = fields_of(proxy.client.raw(path, message(fields)))
        for revision in 0, -1:
            read = {"key": b"e/", "range_end": b"e0", "serializable": True, "revision": revision}
            assert proxy.client.range(**read).kvs == behind.client.range(**read).kvs, path
        return answer
    change("/etcdserverpb.Lease/LeaseGrant", {1: 600, 2: 77})
    key, = change("/v3lockpb.Lock/Lock", {1: b"e", 2: 77})[2]
    change("/v3lockpb.Lock/Unlock", {1: key})
    leader, = change("/v3electionpb.Election/Campaign", {1: b"e", 2: 77})[2]
    change("/v3electionpb.Election/Proclaim", {1: leader, 2: b"new"})
    change("/v3electionpb.Election/Resign", {1: leader})
    change("/etcdserverpb.KV/Put", {1: b"e/k", 3: 77})
    change("/etcdserverpb.Lease/LeaseRevoke", {1: 77})


def test_locks_and_elections_need_no_lease(proxy):
    assert proxy.client.raw("/v3lockpb.Lock/Lock", message({1: b"L"}))
    assert proxy.client.raw("/v3electionpb.Election/Campaign", message({1: b"E", 3: b"v"}))


def assert_etcdctl_works(sandbox, proxy, tool):
    def ctl(*words):
        return proxy.ctl(*words, release=tool).stdout
    ctl("put", "ctl", tool)
    assert ctl("get", "ctl") == f"ctl\n{tool}\n"
    assert "ran" in ctl("lock", "l", "echo", "ran")
    assert [member["clientURLs"] for member in json.loads(ctl("member", "list", "-w", "json"))["members"]] == [[proxy.address]]
    ctl("snapshot", "save", sandbox.path("saved.db"))
    assert sandbox.path("saved.db").stat().st_size > 0


def test_our_etcdctl_works(sandbox, proxy):
    assert_etcdctl_works(sandbox, proxy, OURS)


@pytest.mark.parametrize("release", [OURS, pytest.param(ETCD35, marks=pytest.mark.soak)])
def test_etcds_etcdctl_works(sandbox, release):
    assert_etcdctl_works(sandbox, sandbox.proxy([sandbox.member(release=release).start().endpoint]).start(), ETCD35)


@pytest.mark.parametrize("release", [OURS, pytest.param(ETCD35, marks=pytest.mark.soak)])
def test_health_and_metrics_are_the_members_on_both_ports(sandbox, release):
    def health(path, port):
        answer = proxy.http(path, port=port)
        return "deadline exceeded" not in answer.text and answer  # the member has one second
    member, metrics_port = sandbox.member(release=release).start(), sandbox.port()
    proxy = sandbox.proxy([member.endpoint], "--enable-pprof", f"--metrics-addr=http://127.0.0.1:{metrics_port}").start()
    for port in proxy.port, metrics_port:
        for path in "/health", "/proxy/health":
            assert wait_for(path, functools.partial(health, path, port))[:2] == (200, '{"health":"true","reason":""}')
        assert proxy.metric("etcd_server_has_leader", port=port) == 1
    assert (proxy.http("/version").status, proxy.http("/debug/pprof/").status) == (404, 200)
    member.kill()
    assert proxy.http("/health").status == 503  # its reason may be the connection that breaks
    answer = proxy.http("/health")
    assert answer.status == 503
    assert '"health":"false","reason":"GET ERROR:context deadline exceeded"' in answer.text
    assert proxy.http("/metrics").status == 500


def test_answers_that_nobody_reads_take_bounded_memory_and_the_rest_wait_for_room(sandbox, member):
    def answered():
        return member.metric("grpc_server_handled_total", grpc_method="Range", grpc_code="OK")
    proxy = sandbox.proxy([member.endpoint]).start()
    member.client.fill((b"large%d" % number, os.urandom(1500000)) for number in range(10))
    create, renew = grpc_message(message({1: {1: b"x"}})), grpc_message(message({1: member.client.grant(1000).ID}))
    before, reads = proxy.memory(), range(1, 51, 2)  # 25 streams of 15 MB each
    with Raw(proxy, settings=NO_WINDOW) as raw:
        for stream in reads:
            earlier = answered()
            raw.send(raw_read(stream, key=b"large", range_end=b"largf"))
            wait_for("the member answers the read", lambda earlier=earlier: answered() > earlier, pause=0.05)
        for stream, path, request in (101, b"Watch/Watch", create), (103, b"Lease/LeaseKeepAlive", renew):
            raw.send(frame(h2.HEADERS, h2.END_HEADERS, stream, request_headers(b"/etcdserverpb." + path)) +
                     frame(h2.DATA, 0, stream, request * (15000 // len(request))))
        proxy.connect(timeout=60).get(b"large", range_end=b"largf")  # as large as the others, so it reaches the proxy after them
        wait_for("375 MB of answers take less than 310 MiB", lambda: proxy.memory() - before < 310 << 20)
        waiting = set(reads[-2:])
        raw.send(b"".join(frame(h2.RST_STREAM, 0, stream, struct.pack(">I", 8)) for stream in reads[:-2]) +
                 b"".join(frame(h2.WINDOW_UPDATE, 0, stream, struct.pack(">I", 1 << 29)) for stream in (0, *waiting)))
        for kind, flags, stream, _ in raw.frames(60):
            if kind == h2.HEADERS and flags & h2.END_STREAM:
                waiting.discard(stream)
            if not waiting:
                break
        assert not waiting
