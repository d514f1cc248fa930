"""What fills a full quota is measured, on our server and on etcd. tests/unit/test_triage_space.c tries many more mixes."""
import json
import random
import re

import pytest
from harness.client import put_op, refusal
from harness.options import each_seed
from harness.programs import ETCD35, OURS

MIB = 1024 * 1024
QUOTA = 32 * MIB
KINDS = {"live": "no-space", "rewritten": "no-space.history", "deleted": "no-space.history", "compacted": None}


def fill(member, kind, rng):
    """Many small keys with a little history, and then large values beyond the quota, which a restart sets."""
    client, prefix = member.client, rng.choice([b"/a/", b"/small/", b"/z/"])
    for first in range(0, rng.choice([0, 500, 5000]), 100):
        client.txn(success=[put_op(b"/small/%06d" % number, bytes(rng.randrange(100))) for number in range(first, first + 100)])
    client.fill([(b"/leader", b"beat")] * 200)
    client.delete(b"/leader")

    value = bytes(rng.choice([20_000, 100_000, 300_000]))
    for number in range(int(1.05 * QUOTA) // len(value)):
        client.put(prefix + b"%06d-large" % (number % 2 if kind == "rewritten" else number * 7), value)
    client.defragment()  # writing has left free pages, too
    member.stop()
    client = member.start(f"--quota-backend-bytes={QUOTA}").client
    assert "database space exceeded" in refusal(client.put, b"one more").details()
    if kind in ("deleted", "compacted"):
        client.delete(prefix, range_end=prefix[:-1] + b"0")
    if kind == "compacted":
        client.compact(client.revision())


def first_finding(member, *flags):
    findings = json.loads(member.ctl("diagnose", "-w", "json", *flags, status=1).stdout)["findings"]
    assert "reads-everything" not in [finding["id"] for finding in findings], "its own sample is not the cluster's load"
    return next(finding for finding in findings if finding["id"] == "no-space")


def start(sandbox, release):
    return sandbox.member("--backend-batch-interval=10ms", "--bcrypt-cost=4", release=release).start()


@pytest.mark.parametrize("release", [OURS, ETCD35], ids=str)
@pytest.mark.parametrize("kind", KINDS)
@each_seed(1)
def test_the_cause_of_a_full_quota_is_measured(sandbox, release, kind, seed):
    member = start(sandbox, release)
    fill(member, kind, random.Random(f"{seed} {kind}"))
    finding = first_finding(member)
    if kind == "live" and not release.ours:  # a sample may miss large values among small ones
        assert finding["code"] in ("no-space", "no-space.unmeasured") and finding["next"] == "du"
        assert member.metric("etcd_network_client_grpc_sent_bytes_total") < 0.75 * QUOTA
    elif kind == "compacted":
        assert finding["next"] == "defrag --cluster"
    else:
        assert finding["code"] == KINDS[kind]


@pytest.mark.parametrize("release", [OURS, ETCD35], ids=str)
def test_without_the_permission_to_measure_the_step_is_to_measure(sandbox, release):
    member = start(sandbox, release)
    for words in "user add root:pw", "role add root", "user grant-role root root", "user add app:pw":
        member.ctl(*words.split())
    fill(member, "rewritten", random.Random(1))
    member.ctl("auth", "enable")
    finding = first_finding(member, "--user=app:pw")
    assert (finding["code"], finding["next"]) == ("no-space.unmeasured", "--user=root du")
    assert first_finding(member, "--user=root:pw")["code"] == "no-space.history"


def test_placeholders_are_not_taken_for_a_large_history(sandbox):
    member = start(sandbox, ETCD35)
    keys = [b"/jobs/%05d" % number for number in range(3000)]
    for first in [*range(0, len(keys), 100)] * 4:
        member.client.txn(success=[put_op(key, b"p") for key in keys[first:first + 100]])
    member.client.fill((key, bytes(100_000)) for key in random.Random(1).sample(keys, 340))
    member.client.defragment()
    member.stop()
    assert "database space exceeded" in refusal(member.start(f"--quota-backend-bytes={QUOTA}").client.put, b"one more").details()
    assert first_finding(member)["code"] in ("no-space", "no-space.unmeasured")


@pytest.mark.parametrize(("small", "large"), [(b"/events/%d", b"/secrets/%d"), (b"event:%05d", b"image:%05d"), (b"log%x", b"pic%x")])
def test_du_reads_few_pages_and_no_huge_one_where_large_values_follow_small_ones(sandbox, small, large):
    member = start(sandbox, ETCD35)
    for first in range(0, 8000, 100):
        member.client.txn(success=[put_op(small % number) for number in range(first, first + 100)])
    member.client.fill((large % number, bytes(90_000)) for number in range(200))
    before = member.metric("etcd_mvcc_range_total")
    assert re.search(r" 8,?200 +100.0%", member.ctl("du", f"--max-recv-bytes={6 * MIB}").stdout)
    assert member.metric("etcd_mvcc_range_total") - before < 50
