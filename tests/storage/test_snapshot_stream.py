"""The call Snapshot: it shows a state that has existed, and a client that does not read costs little and is ended."""
import hashlib
import os
from concurrent.futures import ThreadPoolExecutor

from harness.client import Client, grpc, refusal, rpc
from harness.options import scale
from harness.programs import OURS
from harness.sandbox import Sandbox
from harness.waiting import are_at_rest, wait_for
from stored_state import PatientWriter, restore, snapshot_status

PATH = "/etcdserverpb.Maintenance/Snapshot"
MIB = 1 << 20


def download(client):
    """Returns the image with its digest, and checks the fields of every message."""
    *parts, last = client.channel.unary_stream(PATH, None, rpc.SnapshotResponse.FromString)(b"", timeout=120)
    image = b"".join(part.blob for part in parts)
    left = len(image)
    for part in parts:
        left -= len(part.blob)
        assert part.remaining_bytes == left
        assert len(part.blob) == 32768 or left == 0
    assert (last.blob, last.remaining_bytes, last.HasField("header")) == (hashlib.sha256(image).digest(), 0, False)
    return image + last.blob


def narrow_channel(member):
    """A connection whose window does not grow, so that gRPC takes little more than the test reads."""
    channel = grpc.insecure_channel(member.address, [("grpc.use_local_subchannel_pool", 1), ("grpc.http2.bdp_probe", 0)])
    member.sandbox.defer(channel.close)
    return channel


def begin_download(channel):
    stream = channel.unary_stream(PATH)(b"", timeout=120)
    next(stream)
    return stream


def fill(member, mib):
    member.client.fill((b"big/%d" % number, os.urandom(MIB)) for number in range(mib))
    member.client.compact(member.client.revision())  # commits


def readers(member):
    return member.metric("etcd_mvcc_db_open_read_transactions")


def wait_for_readers(member, count):
    wait_for("the read transactions end", lambda: member.client.put(b"tick") and readers(member) <= count)


def test_a_snapshot_during_writes_has_all_that_was_acknowledged_and_no_gap(sandbox):
    cluster = sandbox.cluster(1).start()
    cluster[0].client.fill((b"fill/%d" % number, os.urandom(6000)) for number in range(500))
    writer, taken = PatientWriter(cluster), []
    for _ in range(scale(2, in_soak=20)):
        writer.goes_on(20)
        taken.append((dict(writer.acknowledged), download(cluster[0].client)))
    writer.finish()
    assert (writer.errors, writer.unknown) == ([], 0)
    for acknowledged, content in taken:
        with Sandbox() as other:
            other.path("saved").write_bytes(content)
            snapshot_status(OURS, other.path("saved"))
            answer = restore(other.path("saved"), other.member()).start().client.get(writer.prefix, range_end=b"x")
        found = {kv.key: kv.mod_revision for kv in answer.kvs}
        assert acknowledged.items() <= found.items()
        assert sorted(found.values()) == list(range(502, answer.header.revision + 1))


def test_clients_that_do_not_read_cost_little_and_leave_nothing_behind(member):
    fill(member, 24)
    idle, before = readers(member), member.memory()
    streams = [begin_download(narrow_channel(member)) for _ in range(10)]
    wait_for("the member has sent what it can", lambda: are_at_rest([member.pid], 0.02))
    member.client.put(b"still", b"served")
    assert member.memory() - before < 40 * MIB
    assert readers(member) > idle
    for stream in streams:
        stream.cancel()
    wait_for_readers(member, idle)


def test_a_member_stops_while_nobody_reads_its_snapshot(member):
    fill(member, 8)
    stream = begin_download(narrow_channel(member))
    member.stop()
    refusal(list, stream)


def test_many_downloads_at_once_are_whole_or_refused(member):
    def attempt(_):
        with Client(member) as client:
            try:
                return download(client) and "whole"
            except grpc.RpcError as error:
                return error.details()
    fill(member, scale(1, in_soak=24))
    with ThreadPoolExecutor(20) as pool:
        outcomes = list(pool.map(attempt, range(20)))
    assert outcomes.count("whole") >= 16
    assert set(outcomes) <= {"whole", "etcdserver: too many requests"}


def test_clients_that_read_nothing_are_ended_and_a_slow_one_is_not(sandbox):
    """The slow one is the first, so its time would be over first. One of the others shares its connection, and one uses
    the gateway."""
    member = sandbox.member("--election-timeout=100", "--heartbeat-interval=10").start()
    fill(member, 24)
    idle = readers(member)
    channel = narrow_channel(member)
    slow, stalled = begin_download(channel), begin_download(channel)
    with member.http_stream("/v3/maintenance/snapshot", {}):
        wait_for("both are ended", lambda: next(slow, True) and member.log().count("does not read") == 2)
        list(slow)
        wait_for_readers(member, idle)
    assert refusal(list, stalled).code() == grpc.StatusCode.ABORTED
