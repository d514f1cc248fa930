"""A member has committed more than it has applied, because the thread that commits to its database stands still."""
import time

import pytest
from harness.client import refusal
from harness.member import stopped_thread
from harness.waiting import wait_for
from harness.wire import message

GAP = 5000  # committed but not applied entries at which writes are refused
APPLIED = 64 << 20  # bytes that may wait for the database
TOO_MANY = "etcdserver: too many requests"
LEASE = 77


def fall_behind(member):
    """Writes until a put is refused; returns the puts that are still waiting."""
    value = b"x" * 1000000
    puts = [member.client.later("put_", key=b"large%d" % number, value=value) for number in range(APPLIED // len(value) + 8)]

    def each_has_its_fate():
        committed, applied = (member.metric(f"etcd_server_proposals_{name}_total") for name in ("committed", "applied"))
        return committed - applied == sum(not put.done() for put in puts) > 0

    for first in range(0, 3 * GAP, 500):
        wait_for("each put is applied, is refused, or waits to be applied", each_has_its_fate, pause=0.1)
        if refused := {put.details() for put in puts if put.done() and put.exception()}:
            assert refused == {TOO_MANY}
            return [put for put in puts if not put.done()]
        puts += [member.client.later("put_", key=b"k%d" % number, value=b"v") for number in range(first, first + 500)]
    pytest.fail(f"{len(puts)} puts, and none was refused")


def check_that_peers_learn_nothing_of_leases(member):
    for path, body in ("/leases", {1: LEASE}), ("/leases/internal", {1: {1: LEASE}}):
        begun = time.monotonic()
        answer = member.http(path, message(body), port=member.peer_port)
        assert answer[:2] == (408, "waiting for node to catch up its applied index has timed out\n")
        assert 0.9 < time.monotonic() - begun < 10


@pytest.mark.parametrize("gate", [pytest.param("false", marks=pytest.mark.soak), "true"],
                         ids=["revocations_too", "but_revocations_with_PriorityRequest"])
def test_a_member_that_is_behind_refuses_writes_and_carries_out_those_that_it_took(sandbox, gate):
    # The long election timeout gives requests more time.
    member = sandbox.member("--backend-batch-interval=1h", "--election-timeout=20000", f"--feature-gates=PriorityRequest={gate}")
    client = member.start().client
    client.grant(1000, LEASE)
    with stopped_thread(member, "etcd-backend"):
        taken = fall_behind(member)
        check_that_peers_learn_nothing_of_leases(member)
        revoked = client.later("revoke_", ID=LEASE)
        assert refusal(client.put, b"a").details() == TOO_MANY
        if gate == "true":
            assert not revoked.done()
            taken.append(revoked)
        else:
            assert revoked.details() == TOO_MANY
    for call in taken:
        call.result()
    assert client.leases() == ([] if gate == "true" else [LEASE])
    client.put(b"a")
    assert client.get(b"k", range_end=b"l", count_only=True).count >= GAP - 100
