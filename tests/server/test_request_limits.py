"""Limits on expensive requests: too large an answer is refused, and so is a client that has used up its rate. Others are still
served, and /metrics names the refused one. Without the options, only what gRPC cannot deliver is refused."""
import itertools
import time

import pytest
from harness import users
from harness.client import grpc, put_op, range_op, refusal, rpc
from harness.member import SMALL_QUARANTINE
from harness.programs import ETCD35, OURS
from harness.raw_http2 import END_STREAM, HEADERS, Raw
from harness.waiting import LIMIT, holds_for, wait_for
from harness.wire import message
from http2_calls import NO_WINDOW, call, cancel
from json_calls import ask, b64, login

pytestmark = pytest.mark.hostile

KEYS = [b"many/%03d" % number for number in range(150)]
VALUE = b"x" * 1000
ALL = {"key": b"many/", "range_end": b"many0"}
HOLDS = [rpc.Compare(key=KEYS[0], target=rpc.Compare.VERSION, version=1)]
REFUSED = "etcd_server_client_refused_total"
RATE = "--max-client-bytes-per-second"


def exhausted(method, *arguments, **fields):
    error = refusal(method, *arguments, **fields)
    assert error.code() == grpc.StatusCode.RESOURCE_EXHAUSTED, error.details()
    return error.details()


def read(member, source=None, token=None):
    return member.http("/v3/kv/range", {"key": "YQ=="}, token and {"Authorization": token}, source=source)


def nested(**branches):
    return rpc.RequestOp(request_txn=rpc.TxnRequest(**branches))


def start_bounded(sandbox):
    member = sandbox.member("--max-range-keys=100", "--max-range-bytes=60000").start()
    member.client.fill((key, VALUE) for key in KEYS)
    return member


@pytest.fixture(scope="module")
def bounded(module_sandbox):
    return start_bounded(module_sandbox)


@pytest.mark.quick
@pytest.mark.parametrize("method, fields, text", [
    ("range", {**ALL, "keys_only": True}, "--max-range-keys"),
    ("range", {**ALL, "limit": 100}, "--max-range-bytes"),
    ("range", {**ALL, "keys_only": True, "sort_target": 4, "sort_order": 2}, "in pages"),
    ("txn", {"success": [range_op(**ALL)]}, "in pages"),
], ids=["keys", "bytes", "sorted", "transaction"])
def test_a_large_read_is_refused_and_counted(bounded, method, fields, text):
    labels = {"limit": "range"}
    before = bounded.metric(REFUSED, default=0, **labels)
    assert text in exhausted(getattr(bounded.client, method), **fields)
    assert bounded.metric(REFUSED, **labels) == before + 1


@pytest.mark.quick
def test_pages_and_counts_are_served(bounded):
    assert len(bounded.client.get(**ALL, keys_only=True, limit=100).kvs) == 100
    assert len(bounded.client.get(**ALL, limit=50).kvs) == 50
    assert bounded.client.get(**ALL, count_only=True).count == len(KEYS)


SWAPS = [put_op(key, prev_kv=True) for key in KEYS]


@pytest.mark.quick
@pytest.mark.parametrize("method, fields", [
    ("delete_range", {**ALL, "prev_kv": True}),
    ("txn", {"compare": HOLDS, "success": [put_op(b"z"), range_op(**ALL)]}),
    ("txn", {"compare": HOLDS, "success": SWAPS[:100]}),
    ("txn", {"compare": HOLDS, "success": [nested(success=SWAPS[:75]), nested(success=SWAPS[75:])]}),
    ("txn", {"success": [put_op(b"own", VALUE * 70), *[range_op(b"own")] * 50]}),
], ids=["deletion", "range", "previous values", "nested", "its own value many times"])
def test_a_write_with_a_large_answer_is_refused_before_it_is_made(bounded, method, fields):
    before = bounded.client.revision()
    assert "nothing was written" in exhausted(getattr(bounded.client, method), **fields)
    assert bounded.client.revision() == before


def test_a_write_whose_answer_cannot_be_measured_is_not_made(bounded):
    before = bounded.client.revision()
    operations = [put_op(b"z"), range_op(**ALL), nested(failure=[range_op(b"z", revision=before + 100)])]
    assert "future revision" in refusal(bounded.client.txn, success=operations).details()
    assert bounded.client.revision() == before


def test_writes_with_small_answers_are_made(sandbox):
    client = start_bounded(sandbox).client
    own_value_once = [range_op(b"own"), put_op(b"own", VALUE * 70), range_op(b"own"), *[range_op(b"a"), range_op(b"z")] * 20]
    assert client.txn(success=own_value_once).succeeded
    assert client.txn(compare=HOLDS, success=[put_op(b"z")], failure=[range_op(**ALL)]).succeeded
    assert len(client.delete(b"many/00", range_end=b"many/01", prev_kv=True).prev_kvs) == 10
    assert client.delete(**ALL).deleted == len(KEYS) - 10


def test_long_lists_of_leases_and_their_keys_are_refused(bounded):
    client = bounded.client
    for lease in range(1, 102):
        assert len(client.leases()) == lease - 1
        client.grant(600, lease)
        client.put(b"leased/%d" % lease, lease=1)
    assert "the list is larger" in exhausted(client.leases)
    assert "the list is larger" in exhausted(client.time_to_live, ID=1, keys=True)
    assert client.time_to_live(ID=1).TTL > 0


def test_a_refused_answer_is_not_built_and_the_memory_of_a_large_one_is_returned(sandbox):
    member = sandbox.member(env=SMALL_QUARANTINE).start("--max-range-bytes=1000000")
    member.client.put(b"k", VALUE * 600)
    reads = [range_op(b"k"), range_op(b"k", range_end=b"l")] * 60  # 72 MB
    resident, peak = member.memory(), member.memory("VmHWM")
    assert "--max-range-bytes" in exhausted(member.client.txn, success=reads)
    assert "--max-range-bytes" in exhausted(member.client.txn, success=[*reads, put_op(b"z")])
    assert member.memory("VmHWM") - peak < 30 << 20
    member.stop()
    member.start("--max-range-bytes=0").client.txn(success=[*reads, put_op(b"z")])
    wait_for("the memory is returned", lambda: member.memory() - resident < 50 << 20)


def test_an_answer_that_grpc_cannot_deliver_is_refused_and_never_built(sandbox):
    member = sandbox.member(env=SMALL_QUARANTINE).start()
    client = member.client
    client.fill((key, VALUE * 1000) for key in KEYS[:20])
    before, peak = client.revision(), member.memory("VmHWM")
    reads = [range_op(**ALL)] * 127
    assert "in pages" in exhausted(client.txn, success=reads)
    assert "nothing was written" in exhausted(client.txn, success=[put_op(b"z"), *reads])
    own_value = [put_op(b"own", VALUE * 1000), *[nested(success=[range_op(b"own")] * 60)] * 60]
    assert "nothing was written" in exhausted(client.txn, success=own_value)
    read = {"request_range": {"key": b64("many/"), "range_end": b64("many0")}}
    status, text, _ = member.http("/v3/kv/txn", {"success": [{"request_put": {"key": "eg=="}}, *[read] * 127]})
    assert status == 429 and "nothing was written" in text
    assert client.revision() == before
    assert member.memory("VmHWM") - peak < 100 << 20


def test_a_client_in_debt_is_refused_and_named_until_it_has_recovered(member):
    member.client.fill((key, VALUE) for key in KEYS)
    assert "client_refused" not in member.http("/metrics").text
    member.stop()
    client = member.start(f"{RATE}=25000").client
    assert len(client.get(**ALL).kvs) == len(KEYS)  # leaves a debt of five seconds or more
    assert RATE in exhausted(client.get, b"a")
    status, text, _ = read(member)
    assert status == 429 and RATE in text
    assert read(member, "127.0.0.2").status == 200
    assert client.status_().version and client.grant(60).ID
    assert member.metric(REFUSED, limit="share") == 2
    wait_for("the debt is paid", lambda: client.get(b"a"), pause=0.2)


def test_what_a_write_reads_is_paid_for(sandbox):
    """Each request comes from an address of its own, and costs the rate of more than a minute."""
    member = sandbox.member(f"{RATE}=10000").start()
    key, everything = {"key": "aw=="}, {"key": "AA==", "range_end": "AA=="}
    put, read_all = {"request_put": {"key": "eg=="}}, {"request_range": everything}
    sort = {"request_range": {**everything, "sort_order": "ASCEND", "sort_target": "VALUE", "keys_only": True}}
    large = "put", {**key, "value": b64("x" * 1000000)}
    requests = [large, ("txn", {"success": [put, read_all]}), ("txn", {"success": [put, sort]}), ("txn", {"success": [sort]}),
                ("put", {**key, "prev_kv": True}), large, ("deleterange", {**key, "prev_kv": True})]
    for number, (method, body) in enumerate(requests, 2):
        source = f"127.0.0.{number}"
        assert member.http(f"/v3/kv/{method}", body, source=source).status == 200, source
        assert read(member, source).status == 429, source
    assert member.http("/v3/kv/compaction", {"revision": 2}, source=source).status == 200


def test_a_range_stream_is_slowed_and_may_be_left_while_it_waits(sandbox):
    """The first part, of ten keys, costs the rate of one and a half seconds."""
    member = sandbox.member(f"{RATE}=100000").start()
    puts = [{"request_put": {"key": b64(f"s{number}"), "value": b64("x" * 15000)}} for number in range(11)]
    member.http("/v3/kv/txn", {"success": puts}, source="127.0.0.2")
    stream, request = member.client.channel.unary_stream("/etcdserverpb.KV/RangeStream"), message({1: "s", 2: "t"})
    began = time.monotonic()
    assert len(list(stream(request, LIMIT))) == 2
    assert time.monotonic() - began >= 0.5
    wait_for("a stream begins", lambda: next(stream(request, LIMIT)), pause=0.1)
    wait_for("the debt is paid", lambda: member.client.get(b"a"), pause=0.1)


@pytest.mark.quick
def test_a_user_has_one_rate_for_all_tokens_and_addresses(sandbox):
    member = sandbox.member(f"{RATE}=10", "--bcrypt-cost=4").start()
    for name in "root", "alice":
        ask(member, "auth/user/add", name=name, password=name)
        ask(member, "auth/user/grant", user=name, role="root")
    assert "code" not in ask(member, "auth/enable")
    root, alice = login(member, "root"), login(member, "alice")
    # start() has used up the rate of the first address.
    assert [read(member, "127.0.0.2", token).status for token in (alice, alice, root)] == [200, 429, 200]
    assert read(member, "127.0.0.3", login(member, "alice")).status == 429
    for path in "lease/leases", "auth/user/list", "auth/role/list":
        assert member.http(f"/v3/{path}", {}, {"Authorization": login(member, "alice")}).status == 429, path
    assert member.metric(REFUSED, limit="share") > 0
    assert "alice" not in member.http("/metrics").text


def test_a_certificate_has_one_rate_for_grpc_the_gateway_and_the_tokens_of_its_user(sandbox, certificates):
    member = sandbox.member(f"{RATE}=10", "--bcrypt-cost=4", security=certificates.security(mutual=True)).start()
    assert read(member).status == 429  # start() has used it up
    root = users.enable(member)
    member.client.get(b"a")
    assert "used up" in exhausted(member.connect(metadata=root.metadata).get, b"a")


def test_calls_that_are_admitted_together_do_not_all_get_their_answers(sandbox):
    """One answer costs the rate of ten seconds."""
    member = sandbox.member(f"{RATE}=100000").start()
    member.http("/v3/kv/put", {"key": "aw==", "value": b64("x" * 1000000)}, source="127.0.0.2")
    with Raw(member, settings=NO_WINDOW) as raw:
        began = time.monotonic()
        raw.send(b"".join(call(stream, b"KV/Range", rpc.RangeRequest(key=b"k")) for stream in range(1, 81, 2)))
        headers = (flags for kind, flags, _, _ in raw.frames(60) if kind == HEADERS)
        answered = sum(not flags & END_STREAM for flags in itertools.islice(headers, 40))
    assert 1 <= answered <= 1 + (time.monotonic() - began) / 5


def open_stream(user, method, request):
    return user.channel.stream_stream(f"/etcdserverpb.{method}")(iter([message(request)]), 60, user.metadata)


def test_history_and_snapshots_are_slowed_to_the_rate(sandbox):
    def receive(method, request, enough):
        """With a new login and connection. Returns the bytes of all messages but the last, which may exceed the rate."""
        with users.as_user(member, "root", "rootpw") as root:
            stream, sizes = open_stream(root, method, request), []
            while sum(sizes) < enough:
                sizes.append(len(next(stream)))
            return sum(sizes[:-1])
    member = sandbox.member("--bcrypt-cost=4").start()
    member.client.fill([(b"k", VALUE * 250)] * 10)
    users.enable(member).close()
    member.stop()
    member.start(f"{RATE}=1000000")
    began = time.monotonic()
    total = receive("Watch/Watch", {1: {1: b"k", 3: 1}}, 2500000) + receive("Maintenance/Snapshot", {}, 1000000)
    assert total <= 1000000 * (time.monotonic() - began + 1) + 200000


def test_new_events_reach_a_client_in_debt(sandbox):
    root = users.enable(sandbox.member(f"{RATE}=10", "--bcrypt-cost=4").start())
    events = open_stream(root, "Watch/Watch", {1: {1: b"k"}})
    next(events)
    root.must("KV/Put", {1: b"k", 2: VALUE * 10})
    assert len(next(events)) > 10000
    assert RATE in root.get(b"k").status[1]


@pytest.mark.parametrize("through", ["member", "proxy"])
def test_a_connection_that_reads_nothing_has_room_for_16_writes_that_return_a_range(sandbox, member, through):
    client, write = member.client, rpc.TxnRequest(success=[put_op(b"z"), range_op(b"k", range_end=b"l")])
    with Raw(sandbox.proxy([member.endpoint]).start() if through == "proxy" else member, settings=NO_WINDOW) as raw:
        first = client.revision()
        raw.send(b"".join(call(stream, b"KV/Txn", write) for stream in range(1, 81, 2)))
        raw.send(call(81, b"KV/Put", rpc.PutRequest(key=b"last")))
        wait_for("a put overtakes the others", lambda: client.get(b"last").count and client.revision() >= first + 17)
        holds_for("the others wait", lambda: client.revision() == first + 17, 0.1)
        raw.send(cancel(79) + cancel(1) + cancel(3))
        wait_for("two more begin", lambda: client.revision() == first + 19)


@pytest.mark.parametrize("release", [OURS, ETCD35])
def test_ranges_that_name_a_revision_count_with_the_size_that_the_client_sent(sandbox, release):
    """Our entries nest such ranges, which takes four bytes for each."""
    client = sandbox.member("--max-request-bytes=10000", release=release).start().client
    reads = [range_op(b"k", revision=1)] * 127
    room = 10000 - rpc.TxnRequest(success=reads).ByteSize()
    answer = client.txn(success=[*reads, put_op(b"k", bytes(room - 50))])
    assert [part.WhichOneof("response") for part in answer.responses] == ["response_range"] * 127 + ["response_put"]
    assert "request is too large" in refusal(client.txn, success=[*reads, put_op(b"k", bytes(room))]).details()
