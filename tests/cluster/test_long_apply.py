"""A member that applies one entry for minutes still takes part in its cluster.

The entry is a transaction with many sorted ranges, which only the member that answers it has to read.
"""
import pytest
from harness.client import put_op, range_op, rpc
from harness.options import scale
from harness.waiting import wait_for
from restoring import restore, save

SHORT, ENDLESS = 30, 15000  # ranges; each takes milliseconds
MANY_OPERATIONS = f"--max-txn-ops={ENDLESS + 1}"
TTL = 600


def fill(member):
    for first in range(0, scale(20000, in_soak=60000), 2000):
        member.client.txn(success=[put_op(b"k%05d" % number) for number in range(first, first + 2000)])


def begin_long_entry(busy, other, key, ranges):
    """Returns the future of a transaction that the other member has applied."""
    largest = range_op(b"k", range_end=b"l", limit=1, sort_order=rpc.RangeRequest.DESCEND, sort_target=rpc.RangeRequest.VALUE)
    future = busy.client.later("txn", timeout=600, success=[put_op(key), *[largest] * ranges])
    wait_for(f"{other} has applied the entry", lambda: other.client.get(key).kvs)
    return future


@pytest.mark.parametrize("role", ["leader", "follower"])
def test_one_of_two_members_lets_the_other_write_and_read_while_it_is_busy(sandbox, role):
    cluster = sandbox.cluster(2, MANY_OPERATIONS, "--election-timeout=3000").start()
    busy, other = cluster
    cluster.move_leader(busy if role == "leader" else other)
    fill(busy)
    lease = other.client.grant(TTL).ID

    short = begin_long_entry(busy, other, b"short", SHORT)
    other.client.put(b"behind")
    while not short.done():  # so that the stand-in is at work when the entry is answered
        other.client.put(b"behind")
    assert len(short.result().responses) == SHORT + 1
    assert busy.client.get(b"behind").kvs

    endless = begin_long_entry(busy, other, b"endless", ENDLESS)
    for _ in range(20):
        assert other.client.put(b"meanwhile").header.revision == other.client.get(b"meanwhile").kvs[0].mod_revision
    if role == "follower":
        assert busy.client.keep_alive(lease).TTL == TTL
    assert not endless.done()
    busy.kill()
    other.kill()


def test_a_busy_restored_member_asks_the_other_follower_and_then_votes(sandbox):
    source = sandbox.member(MANY_OPERATIONS).start()
    fill(source)
    file = save(source)
    source.kill()
    cluster = sandbox.cluster(3, MANY_OPERATIONS)
    leader, busy, other = (restore(member, file) for member in cluster)
    cluster.start().move_leader(leader)
    busy.kill()
    busy.start()
    endless = begin_long_entry(busy, other, b"begun", ENDLESS)
    leader.kill()
    client = other.connect(timeout=2)
    wait_for("a new leader commits", lambda: client.put(b"meanwhile"))
    assert not endless.done()
    busy.kill()
