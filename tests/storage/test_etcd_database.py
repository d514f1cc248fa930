"""Our engine reads the database files of a real etcd as etcd does, and etcd accepts the files that our engine has written."""
import random
import shutil

import pytest
from etcd3.etcdrpc import kv_pb2
from harness.programs import ETCD34, ETCD35, run
from stored_state import bolt_tool, file_tool, snapshot_status

pytestmark = pytest.mark.parametrize("release", [ETCD34, ETCD35], scope="module")


def keys_in_file(path):
    """The current keys according to the rows of the bucket "key"."""
    keys, previous = {}, b""
    for line in bolt_tool("dump", path, "key").splitlines():
        row, value = map(bytes.fromhex, line.split(" "))
        assert row > previous
        previous, kv = row, kv_pb2.KeyValue.FromString(value)
        if row.endswith(b"t") and len(row) == 18:
            keys.pop(kv.key, None)
        else:
            assert int.from_bytes(row[:8], "big") == kv.mod_revision
            keys[kv.key] = kv
    return [kv for _, kv in sorted(keys.items())]


def status(release, path):
    return {**snapshot_status(release, path), "totalSize": None}


@pytest.fixture(scope="module")
def written(release, module_sandbox):
    """A stopped etcd, the keys that it has served, and a snapshot of it."""
    member, generator = module_sandbox.member(release=release).start(), random.Random(1)
    client, saved = member.client, module_sandbox.path(f"{release}.db")
    client.fill((b"small/%d" % number, b"v" * (number * 50)) for number in range(12))
    client.fill((b"big/%d" % size, generator.randbytes(size)) for size in (5000, 100_000, 1_400_000))
    client.put(b"leased", b"x", lease=client.grant(3600).ID)
    client.fill((b"many/%05d" % generator.randrange(400), generator.randbytes(generator.randrange(400))) for _ in range(1500))
    client.delete(b"many/0000", range_end=b"many/0001")
    client.delete(b"small/3")
    client.put(b"small/3", b"again")
    client.compact(client.revision() - 200)
    client.put(b"after", b"compaction")
    member.ctl("snapshot", "save", saved, release=release)
    keys = list(client.everything().kvs)
    assert len(keys) > 300
    member.stop()
    return member, keys, saved


@pytest.fixture
def copy(written, sandbox):
    member = sandbox.member(release=written[0].release)
    shutil.copytree(written[0].data, member.data)
    return member


def test_we_read_the_keys_that_etcd_serves(written):
    member, keys, saved = written
    bolt_tool("check", member.db)
    assert keys_in_file(member.db) == keys
    assert keys_in_file(saved) == keys


def test_etcd_finds_the_same_in_our_copies(written, sandbox, release):
    member, *_ = written
    for verb in "compact", "image":
        bolt_tool(verb, member.db, sandbox.path(verb))
        assert status(release, sandbox.path(verb)) == status(release, member.db)


def test_etcd_goes_on_with_a_file_that_we_have_rewritten(written, copy, release):
    before = status(release, copy.db)
    bolt_tool("churn", copy.db)
    bolt_tool("check", copy.db)
    assert status(release, copy.db) == before
    run(file_tool(release), "defrag", "--data-dir", copy.data)
    bolt_tool("check", copy.db)
    assert status(release, copy.db) == before
    bolt_tool("churn", copy.db)
    assert list(copy.start().client.everything().kvs) == written[1]
    copy.client.put(b"one", b"more")
    copy.ctl("defrag", release=release)
    keys = list(copy.client.everything().kvs)
    copy.stop()
    bolt_tool("check", copy.db)
    assert keys_in_file(copy.db) == keys
