"""Many leases end at the same time."""
from harness.options import scale
from harness.programs import built, run
from harness.waiting import wait_for

TTL = 5  # enough to grant all of them before the first one ends


def test_no_write_is_refused_while_many_leases_end(member):
    def keys_left():
        return member.client.get(b"held", range_end=b"hele", count_only=True).count

    def write_and_look():
        for _ in range(5):
            assert member.client.later("put_", key=b"k").exception() is None
        return keys_left() == 0

    run(built("tests/bench/bench_load"), member.address, scale(20000, in_soak=40000), 1, TTL)
    assert keys_left() > 0
    wait_for("the keys of all leases are gone", write_and_look, limit=60)
