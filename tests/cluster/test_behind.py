"""A member has committed more than it has applied, because the thread that commits to its database stands still."""
import time

import pytest
from harness.client import refusal
from harness.member import stopped_thread
from harness.waiting import wait_for
from harness.wire import message

GAP = 5000  # committed but not applied entries at which writes are refused
APPLIED = 96 << 20  # bytes that may wait for the database
TOO_MANY = "etcdserver: too many requests"
LEASE = 77


def fall_behind(member, other):
    """Its own clients could not push it that far, because their writes wait for their turn. Returns such a write."""
    def gap():
        return member.metric("etcd_server_proposals_committed_total") - member.metric("etcd_server_proposals_applied_total")

    value = b"x" * 1000000
    for number in range(APPLIED // len(value) + 8):
        other.client.put(b"large%d" % number, value)
    wait_for("it has stopped applying", lambda: gap() >= 4)
    put = member.client.later("put_", key=b"taken")
    wait_for("it has the put", lambda: member.metric("etcd_server_proposals_pending") or put.done())
    other.client.fill((b"k%d" % number, b"v") for number in range(GAP))
    wait_for("it is far behind", lambda: gap() > GAP)
    return [put]


def check_that_peers_learn_nothing_of_leases(member):
    for path, body in ("/leases", {1: LEASE}), ("/leases/internal", {1: {1: LEASE}}):
        begun = time.monotonic()
        answer = member.http(path, message(body), port=member.peer_port)
        assert answer[:2] == (408, "waiting for node to catch up its applied index has timed out\n")
        assert 0.9 < time.monotonic() - begun < 10


@pytest.mark.parametrize("gate", [pytest.param("false", marks=pytest.mark.soak), "true"],
                         ids=["revocations_too", "but_revocations_with_PriorityRequest"])
def test_a_member_that_is_behind_refuses_writes_and_carries_out_those_that_it_took(sandbox, gate):
    # The long election timeout gives requests more time, and keeps the member from withdrawing.
    cluster = sandbox.cluster(3)
    member = cluster[0]
    member.flags += ["--backend-batch-interval=1h", "--election-timeout=50000", f"--feature-gates=PriorityRequest={gate}"]
    cluster.start().move_leader(member)
    client = member.client
    client.grant(1000, LEASE)
    with stopped_thread(member, "etcd-backend"):
        taken = fall_behind(member, cluster[1])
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
    assert client.get(b"k", range_end=b"l", count_only=True).count == GAP
