"""We read the logs and .snap files of a real etcd as etcd does, and etcd continues with logs that we have written."""
import collections
import shutil

import pytest
from harness.programs import ETCD34, ETCD35, built, run
from harness.waiting import wait_for
from stored_state import snap_files

SNAPSHOT_COUNT = 40


@pytest.fixture
def etcd(sandbox, release):
    return sandbox.member(f"--snapshot-count={SNAPSHOT_COUNT}", release=release).start()


def wal_tool(verb, member, *more):
    """Returns the fields of the lines of the output, by their first word."""
    found = collections.defaultdict(list)
    for line in run(built("tests/storage/wal_tool"), verb, member.data / "member/wal", *more).stdout.splitlines():
        word, *fields = line.split(" ")
        found[word].append({name: text if name == "hex" else int(text) for name, text in (field.split("=") for field in fields)})
    return found


def put(member, numbers):
    for number in numbers:
        member.client.put(b"key-%02d" % number, b"value-%d" % number)


def check_keys(member, count):
    found = [(kv.key, kv.value) for kv in member.client.get(b"key-", range_end=b"key.").kvs]
    assert found == [(b"key-%02d" % number, b"value-%d" % number) for number in range(count)]


def check_dump(member, logged):
    """Returns the index of the snapshot, and the number of segments."""
    dump = wal_tool("dump", member, member.db.parent)
    snapshot, state, entries = dump["snapshot"][0], dump["state"][0], dump["entry"]
    assert dump["metadata"][0]["hex"].startswith("08")
    assert dump["record"][0] == {"index": 0, "term": 0, "voters": 0}
    if snapshot["index"] > 0:
        assert snapshot["voters"] == 1 and snapshot["size"] > 500
        voters = 0 if member.release is ETCD34 else 1
        assert {"index": snapshot["index"], "term": snapshot["term"], "voters": voters} in dump["record"]
    for index, entry in enumerate(entries, snapshot["index"] + 1):
        assert entry["index"] == index
        assert 0 < entry["term"] <= state["term"]
    assert snapshot["index"] <= state["commit"] <= snapshot["index"] + len(entries)
    for number in logged:
        assert any((b"key-%02d" % number).hex() in entry["hex"] for entry in entries), number
    encoded, = wal_tool("encode", member)["encoded"]
    assert encoded["records"] > len(entries)
    return snapshot["index"], encoded["segments"]


@pytest.mark.parametrize("release", [ETCD34, ETCD35])
def test_we_read_the_log_of_a_stopped_etcd(etcd):
    put(etcd, range(10))
    etcd.stop()
    assert check_dump(etcd, range(10)) == (0, 1)


@pytest.mark.parametrize("release", [ETCD34, ETCD35])
def test_etcd_goes_on_after_we_have_recovered_its_log(etcd):
    put(etcd, range(60))
    wait_for("a snapshot", lambda: snap_files(etcd) and "saved snapshot" in etcd.log())
    etcd.kill()
    index, _ = check_dump(etcd, [59])
    assert index > SNAPSHOT_COUNT
    wal_tool("recover", etcd, etcd.db.parent)
    check_keys(etcd.start(), 60)


@pytest.mark.parametrize("release", [pytest.param(ETCD34, marks=pytest.mark.soak), ETCD35])
def test_etcd_goes_on_with_two_segments_that_we_have_rewritten(etcd, sandbox):
    for number in range(66):  # more than a segment of 64,000,000 bytes
        etcd.client.put(b"large-%d" % (number % 4), b"x" * (1 << 20))
    put(etcd, range(2))
    etcd.kill()
    _, segments = check_dump(etcd, [1])
    assert segments == 2
    wal_tool("recover", etcd, etcd.db.parent)
    assert wal_tool("rewrite", etcd, sandbox.path("new"))["rewritten"][0]["segments"] == 2
    shutil.rmtree(etcd.data / "member/wal")
    sandbox.path("new").rename(etcd.data / "member/wal")
    check_keys(etcd.start(), 2)
    put(etcd, range(2, 4))
    etcd.stop()
    check_dump(etcd, [3])
