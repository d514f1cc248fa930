"""We compute a compaction's hash without reading the rows, and etcd reads them all. Its corruption checks must see no difference."""
import random

import pytest
from harness.client import put_op, rpc
from harness.options import each_seed, scale
from harness.programs import ETCD35, ETCD37, OURS
from harness.waiting import wait_for

INTERVALS = "--corrupt-check-time=500ms", "--compact-hash-check-time=300ms"
CHECKS = {
    OURS: ("--feature-gates=CompactHashCheck=true", *INTERVALS),
    ETCD37: ("--feature-gates=CompactHashCheck=true", *INTERVALS),
    ETCD35: ("--experimental-compact-hash-check-enabled", *(flag.replace("--", "--experimental-") for flag in INTERVALS)),
}
KEYS = 600


def write_randomly(client, chance):
    def key():
        return b"key/%03d" % chance.randrange(chance.choice((20, KEYS)))

    def value():
        return chance.randbytes(chance.choice((0, 10, 2000, 20000)))

    client.fill((key(), value()) for _ in range(chance.choice((3, 300))))
    for _ in range(chance.randrange(10)):
        client.txn(success=[put_op(each, value()) for each in sorted({key() for _ in range(20)})])
        first = key()
        client.delete(first, range_end=chance.choice((b"", first[:-1] + b":")))
    client.put(b"last")


def wait_for_both_checks(leader, compacted):
    """Waits until the leader has compared this compaction's hash, and the hash of all data, with both followers."""
    def verdicts():
        assert not leader.client.alarm(action=rpc.AlarmRequest.GET).alarms
        field = "compact-revision" if leader.release is OURS else "revision"
        return [record[field] for record in leader.records("successfully checked hash on whole cluster")]

    def full_checks():
        return [record for record in leader.records("finished peer corruption check") if record["number-of-peers-checked"] == 2]

    before = len(full_checks())
    wait_for(f"{leader} has compared the hashes", lambda: compacted in verdicts() and len(full_checks()) > before)


@pytest.mark.parametrize("original", [ETCD35, ETCD37], ids=repr)
@each_seed(1)
def test_neither_corruption_check_finds_a_difference_in_a_mixed_cluster(sandbox, original, seed):
    chance = random.Random(seed)
    cluster = sandbox.cluster([original, OURS, OURS], "--election-timeout=3000")
    for member in cluster:
        member.flags += CHECKS[member.release]
    cluster.start()

    compacted = 1
    for step in range(scale(6, in_soak=15)):
        leader, ours = cluster[step % 3], chance.choice(cluster[1:])
        write_randomly(cluster.leader().client, chance)
        if chance.random() < 0.3:
            ours.client.defragment()
        if chance.random() < 0.4:
            ours.stop()
            ours.start()
        cluster.move_leader(leader)

        compacted = chance.randint(compacted + 1, leader.client.revision())
        leader.client.compact(compacted)
        wait_for_both_checks(leader, compacted)
    cluster.catch_up()


def test_a_revision_that_deleted_the_last_key_has_both_of_etcds_hashes(sandbox):
    def hashes(release):
        client = sandbox.cluster([release]).start()[0].client
        client.put(b"a")
        client.put(b"b")
        client.delete(b"a", range_end=b"c")
        for compacted in 2, 4:
            client.compact(compacted, physical=True)
            yield client.hash_kv(revision=4).hash

    before, after = hashes(ETCD35)
    assert before != after
    assert list(hashes(OURS)) == [before, after]
