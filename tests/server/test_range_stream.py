"""KV.RangeStream sends a range in parts. Together they equal the answer to Range, at one revision, however slow the client is."""
import pytest
from harness.client import grpc, put_op, refusal, rpc
from harness.programs import ETCD37, OURS
from harness.wire import fields_of

KEYS, LATER = 1000, 20
FILLED = KEYS // 100 + 1  # the revision before the later keys
ALL = {"key": b"s/", "range_end": b"s0"}
SERVED = {
    "all": ALL, "five": {**ALL, "limit": 5}, "most": {**ALL, "limit": 777}, "exactly all": {**ALL, "limit": KEYS + LATER},
    "keys only": {**ALL, "keys_only": True}, "count only": {**ALL, "count_only": True}, "earlier": {**ALL, "revision": FILLED},
    "serializable": {**ALL, "serializable": True}, "ascending": {**ALL, "sort_order": 1}, "one key": {"key": b"s/00001"},
    "nothing": {"key": b"nothing"}, "whole store": {"key": b"\0", "range_end": b"\0"},
    "by value": {**ALL, "sort_target": 4, "keys_only": True}, "first by value": {**ALL, "sort_target": 4, "limit": 50},
    "few by value": {"key": b"s/009", "range_end": b"t", "sort_target": 4}}
REFUSED = {
    "no key": ({}, "key is not provided"), "descending": ({**ALL, "sort_order": 2}, "custom sort orders"),
    "by revision": ({**ALL, "sort_order": 1, "sort_target": 3}, "custom sort orders"),
    "unknown order": ({**ALL, "sort_order": 7}, "invalid sort option"), "filter": ({**ALL, "min_mod_revision": 1}, "filter"),
    "future": ({**ALL, "revision": 1 << 40}, "future revision"), "compacted": ({**ALL, "revision": 1}, "has been compacted")}


def filled(sandbox, release=OURS):
    """A member with 6 MB."""
    member = sandbox.member(release=release).start()
    for first in range(0, KEYS, 100):
        member.client.txn(success=[put_op(b"s/%05d" % number, b"v" * 6000) for number in range(first, first + 100)])
    member.client.fill((b"s/later%d" % number, b"a") for number in range(LATER))
    member.client.compact(FILLED // 2)
    return member


@pytest.fixture(scope="module")
def ours(module_sandbox):
    return filled(module_sandbox)


def stream(member, **fields):
    call = member.client.channel.unary_stream("/etcdserverpb.KV/RangeStream", rpc.RangeRequest.SerializeToString,
                                              lambda data: rpc.RangeResponse.FromString(fields_of(data)[1][0]))
    return call(rpc.RangeRequest(**fields), timeout=60)


def checked_parts(member, **fields):
    """Only the last has more than keys."""
    parts, whole = list(stream(member, **fields)), member.client.range(**fields)
    assert not any(part.HasField("header") or part.count or part.more for part in parts[:-1])
    assert [kv for part in parts for kv in part.kvs] == list(whole.kvs)
    assert (parts[-1].count, parts[-1].more, parts[-1].header) == (whole.count, whole.more, whole.header)
    return parts


@pytest.mark.quick
@pytest.mark.parametrize("name", SERVED)
def test_the_parts_add_up_to_the_range(ours, name):
    checked_parts(ours, **SERVED[name])


@pytest.mark.quick
@pytest.mark.parametrize("name", REFUSED)
def test_what_cannot_be_streamed_is_refused(ours, name):
    fields, text = REFUSED[name]
    assert text in refusal(list, stream(ours, **fields)).details()


def test_writes_during_a_stream_do_not_show_in_it(sandbox):
    member = filled(sandbox)
    parts = stream(member, **ALL)
    first, before = next(parts), member.memory()
    member.client.delete(**ALL)
    rest = list(parts)
    assert sum(len(part.kvs) for part in [first, *rest]) == rest[-1].count == KEYS + LATER
    assert member.memory() - before < 64 << 20


def test_a_compaction_during_a_stream_ends_it_or_leaves_it_whole(sandbox):
    member = filled(sandbox)
    parts = stream(member, **ALL)
    first = next(parts)
    member.client.compact(member.client.put(b"s/").header.revision)
    try:
        assert sum(len(part.kvs) for part in [first, *parts]) == KEYS + LATER  # all were in transit already
    except grpc.RpcError as error:
        assert "has been compacted" in error.details()


def test_large_keys_after_many_small_ones_come_in_parts_that_grpc_clients_accept(member):
    member.client.txn(success=[put_op(b"t/a%d" % number) for number in range(70)])
    member.client.fill((b"t/b%d" % number, b"v" * 500000) for number in range(12))
    for fields in {"key": b"t/"}, {"key": b"t/", "limit": 80}, {"key": b"t/b", "revision": member.client.revision() - 1}:
        assert max(part.ByteSize() for part in checked_parts(member, range_end=b"t0", **fields)) < 4 << 20


@pytest.mark.parametrize("release", [OURS, ETCD37])
def test_etcdctl_prints_the_same_with_stream(sandbox, release):
    member = filled(sandbox, release)
    for words in ["--limit=20"], ["--keys-only", "-w", "json"], ["-w", "fields", "--count-only"]:
        whole = member.ctl("get", "--prefix", "s/", *words).stdout
        assert len(whole) > 10 and member.ctl("get", "--prefix", "s/", *words, "--stream").stdout == whole
    assert "does not support custom sort orders" in member.ctl("get", "a", "--order=DESCEND", "--stream", status=1).stderr


@pytest.mark.parametrize("release", [ETCD37])
def test_etcd_sends_the_same_parts_and_refusals(sandbox, ours, release):
    """With a sort target, etcd sorts each part alone, so its parts do not add up to its own range."""
    unsorted = {name: fields for name, fields in SERVED.items() if "sort_target" not in fields}

    def answers(member):
        errors = {name: refusal(list, stream(member, **fields)) for name, (fields, _) in REFUSED.items()}
        return ({name: [len(part.kvs) for part in checked_parts(member, **fields)] for name, fields in unsorted.items()},
                {name: (error.code(), error.details()) for name, error in errors.items()})
    assert answers(ours) == answers(filled(sandbox, release))
