"""The trace lines of slow requests have the fields, details and steps of those of etcd 3.5."""
import json
import re
import time

import pytest
from harness.client import put_op, range_op, rpc
from harness.programs import ETCD35, OURS
from harness.waiting import wait_for

PAUSE = 2  # seconds; well below an election timeout, and well above any other step on a busy machine
KEYS = ["level", "ts", "caller", "msg", "detail", "duration", "start", "end", "steps", "step_count"]
AGREEMENT = "agreement among raft nodes before linearized reading"
# By operation, without numbers: the detail, and the step that took the longest.
EXPECTED = {
    ("range", "{range_begin:slow; range_end:; response_count:N; response_revision:N; }", AGREEMENT),
    ("range", "{range_begin:a; range_end:b; response_count:N; response_revision:N; }", AGREEMENT),
    ("range", "{range_begin:given up; range_end:; }", AGREEMENT),
    ("put", "{key:put; req_size:N; response_revision:N; }", "process raft request"),
    ("transaction", "{read_only:false; response_revision:N; number_of_response:N; }", "process raft request"),
    ("transaction", "{read_only:false; number_of_response:N; response_revision:N; }", "process raft request"),
    ("transaction", "{read_only:true; number_of_response:N; response_revision:N; }", AGREEMENT),
    ("compact", "{revision:N; response_revision:N; }", "process raft request"),
    ("linearizableReadLoop", "{readStateIndex:N; appliedIndex:N; }", "read index received"),
}
# etcd has no trace line for this operation.
OURS_ALONE = {("delete_range", "{key:delete; range_end:; response_revision:N; }", "process raft request")}
REQUESTS = [
    ("range", {"key": b"slow"}), ("range", {"key": b"a", "range_end": b"b"}), ("put_", {"key": b"put", "value": b"SECRET"}),
    ("txn", {"success": [put_op(b"txn", b"SECRET"), range_op(b"txn")]}), ("txn", {"success": [range_op(b"txn")]}),
    ("txn", {"success": [rpc.RequestOp(request_delete_range=rpc.DeleteRangeRequest(key=b"gone"))]}),
    ("delete_range", {"key": b"delete"}), ("compact_", {"revision": 3, "physical": True})]


def seconds(text):
    value, unit = re.fullmatch(r"([\d.]+)(s|ms|\u00b5s|ns)", text).groups()
    return float(value) * {"s": 1, "ms": 1e-3, "\u00b5s": 1e-6, "ns": 1e-9}[unit]


def shape(line):
    """Checks a line, and returns it in the form of EXPECTED."""
    assert list(line) == KEYS and line["level"] == "info"
    assert line["step_count"] == len(line["steps"]) > 0
    for key in "start", "end":
        assert re.fullmatch(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3,6}(Z|[+-]\d{4})", line[key])
    assert line["start"] < line["end"] and seconds(line["duration"]) > 0.1
    number, operation = re.fullmatch(r"trace\[(\d+)\] (\w+)", line["msg"]).groups()
    steps = [re.fullmatch(rf"trace\[{number}\] '(.*)' .*\(duration: (\S+)\)", step) for step in line["steps"]]
    assert all(steps), line
    assert sum(seconds(step[2]) for step in steps) <= seconds(line["duration"]) + 0.001
    return operation, re.sub(r"\d+", "N", line["detail"]), max(steps, key=lambda step: seconds(step[2]))[1]


@pytest.mark.parametrize("release", [OURS, ETCD35])
def test_requests_that_wait_for_the_followers_are_traced_without_their_values(sandbox, release):
    expected = EXPECTED | OURS_ALONE if release.ours else EXPECTED
    cluster = sandbox.cluster([release] * 3, "--election-timeout=4000").start()
    leader = cluster.leader()
    leader.client.fill((key, b"SECRET") for key in (b"slow", b"a", b"delete", b"txn"))
    for follower in cluster.others(leader):
        follower.freeze()
    calls = [leader.client.later(name, **fields) for name, fields in REQUESTS]
    given_up = leader.client.later("range", timeout=PAUSE / 2, key=b"given up")
    time.sleep(PAUSE)
    for follower in cluster.others(leader):
        follower.thaw()
    for call in calls:
        call.result()
    assert given_up.exception() is not None

    def found():
        return set(map(shape, leader.records("trace[")))
    wait_for(lambda: f"the lines {expected - found()} among {found()}", lambda: expected <= found())
    assert {operation for operation, _, _ in found()} == {operation for operation, _, _ in expected}
    assert "SECRET" not in json.dumps(leader.records("trace["))
