"""A database that has reached its quota."""
import pytest
from harness.client import grpc, put_op, range_op, refusal

QUOTA = 13 * 4096  # the smallest in etcd's own tests
NO_SPACE = grpc.StatusCode.RESOURCE_EXHAUSTED, "etcdserver: mvcc: database space exceeded"
pytestmark = pytest.mark.quick


def reason(call, *arguments, **fields):
    error = refusal(call, *arguments, **fields)
    return error.code(), error.details()


@pytest.fixture
def full(sandbox):
    member = sandbox.member(f"--quota-backend-bytes={QUOTA}").start()
    assert member.status().dbSize < QUOTA
    assert reason(lambda: [member.client.put(b"full%04d" % number, b"x" * 1000) for number in range(10000)]) == NO_SPACE
    return member


def check_only_writes_are_refused(member, key):
    client = member.client
    assert member.ctl("alarm", "list").stdout.count("alarm:NOSPACE") == 1
    assert (member.http("/health").status, member.http("/readyz").status) == (503, 200)
    assert reason(client.put, b"more", b"x") == NO_SPACE
    assert reason(client.txn, success=[put_op(b"more", b"x")]) == NO_SPACE
    assert reason(client.grant, 100) == NO_SPACE
    assert (client.get(key).count, client.get(b"more").count) == (1, 0)
    assert client.txn(success=[range_op(key)]).succeeded
    assert client.delete(key).deleted == 1


def test_only_writes_are_refused_also_after_a_restart(full):
    check_only_writes_are_refused(full, b"full0000")
    full.stop()
    assert full.start().client.get(b"full0000").count == 0
    check_only_writes_are_refused(full, b"full0001")


def test_writes_go_on_once_there_is_room_and_the_alarm_is_disarmed(full):
    full.client.delete(b"full", range_end=b"fulm")
    full.ctl("compaction", "--physical", full.client.revision())
    assert reason(full.client.put, b"more") == NO_SPACE
    full.stop()
    full.start().ctl("defrag")
    assert "alarm:NOSPACE" in full.ctl("alarm", "disarm").stdout
    full.client.put(b"more")
    assert full.http("/health").status == 200 and full.ctl("alarm", "list").stdout == ""
    full.stop()
    full.start().client.put(b"yet more")
    assert full.client.get(b"more").count == 1
    for message in "message exceeded backend quota; raising alarm", "alarm raised", "alarm disarmed":
        assert full.records(message)
