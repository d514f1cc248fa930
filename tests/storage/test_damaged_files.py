"""On damaged files a lone member names the file and the position, refuses to start, and changes nothing.
It repairs only a torn end of the log, and a database that it can rebuild exactly. etcdutl refuses damaged files."""
import hashlib
import itertools
import os
import re
import shutil

import pytest
from harness.programs import OURS, run
from harness.waiting import wait_for
from stored_state import segments, snap_files

pytestmark = pytest.mark.hostile

KEYS = 150
PAGE = 4096
LEFTOVERS = "wal/0.tmp", "snap/tmp123", "snap/db.tmp.4", "snap/0000000000000001.snap.db"


def flip(path, *offsets):
    with open(path, "r+b") as file:
        for offset in offsets:
            os.pwrite(file.fileno(), bytes([os.pread(file.fileno(), 1, offset)[0] ^ 1]), offset)


def wipe(path, offset, size):
    with open(path, "r+b") as file:
        os.pwrite(file.fileno(), bytes(size), offset)


def flip_a_value(path):
    """In every page that has it, since some pages may be old."""
    found = [match.start() + 100 for match in re.finditer(b"key/077", path.read_bytes())]
    assert found
    flip(path, *found)


def records(path):
    """The offset and the size of each record of a segment."""
    found, offset = [], 0
    with open(path, "rb") as file:
        while size := int.from_bytes(os.pread(file.fileno(), 8, offset), "little"):
            padding = size >> 56 & 7 if size >> 63 else 0
            found.append((offset, 8 + (size & (1 << 56) - 1) + padding))
            offset = sum(found[-1])
    return found


def digests(folder):
    return {path: hashlib.sha1(path.read_bytes()).digest() for path in folder.rglob("*") if path.is_file()}


@pytest.fixture(scope="module")
def original(module_sandbox):
    member = module_sandbox.member("--snapshot-count=40").start()
    for number in range(KEYS):
        member.client.put(b"key/%03d" % number, b"v" * 700)
        wanted = number // 60  # a server that falls behind would make fewer snapshots
        wait_for("a snapshot", lambda wanted=wanted: len(snap_files(member)) >= wanted)
    member.stop()
    os.truncate(segments(member)[-1], 1 << 20)  # the rest is zeros, which each test would copy and hash
    return member


@pytest.fixture
def copy(original, sandbox):
    """The same member with a copy of the data."""
    member = sandbox.member(name=original.name)
    member.port, member.peer_port = original.port, original.peer_port
    shutil.copytree(original.data, member.data)
    return member


def refused_start(member, *flags):
    """Returns the log."""
    for leftover in LEFTOVERS:
        (member.data / "member" / leftover).write_text("a start that succeeds removes this")
    before = digests(member.data)
    assert member.spawn(*flags).ended() == 1
    assert digests(member.data) == before
    return member.log()


def test_an_undamaged_copy_serves(copy):
    assert copy.start().client.everything(count_only=True).count == KEYS


def test_a_refused_first_start_leaves_no_data_directory(sandbox):
    member = sandbox.member()
    member.initial_cluster = f"other={member.peer_url}"
    assert member.spawn().ended() == 1
    assert not member.data.exists()


WRONG_SIZE = "wal: the size of a record is damaged", "{name}", "at position: {at}"
LOG_DAMAGE = {
    "a bit of an entry": (lambda path, at, size: flip(path, at + size - 12),
                          "walpb: crc mismatch", "{name}", "at position: {at}"),
    "the type of a record": (lambda path, at, size: flip(path, at + 9), "a record that should be", "{name}"),
    "a size too large": (lambda path, at, size: flip(path, at + 5), *WRONG_SIZE),
    "a size that reaches over zeros": (lambda path, at, size: flip(path, at + 2), *WRONG_SIZE),
    "a size of zero": (lambda path, at, size: wipe(path, at, 8), *WRONG_SIZE),
    "gone": (lambda path, at, size: path.unlink(),
             "the database in", "but there is no log in", "mount it", "etcdutl doctor"),
    "shorter than the database": (lambda path, at, size: os.truncate(path, at + size // 2 // 8 * 8),
                                  "ends at index", "but the backend holds entries up to index"),
    "zeros to the end of a sector": (lambda path, at, size: wipe(path, at, 512 - at % 512), "more was lost than a torn write",
                                     "check --wal-dir", "etcdutl doctor"),
}


@pytest.mark.quick
@pytest.mark.parametrize("kind", LOG_DAMAGE)
def test_a_damaged_log_is_refused(copy, kind):
    damage, *texts = LOG_DAMAGE[kind]
    segment = segments(copy)[-1]
    found = records(segment)
    # A put, less than 64 KiB before the end. A zero size in the last bytes of a sector would look like the end of the log.
    at, size = next((at, size) for at, size in found[len(found) * 2 // 3:] if size > 700 and at % 512 < 504)
    damage(segment, at, size)
    said = refused_start(copy)
    for text in texts:
        assert text.format(name=segment.name, at=at) in said


def test_repairs_wait_for_the_last_check_of_the_start(copy):
    segment = segments(copy)[-1]
    flip(segment, sum(records(segment)[-1]) + PAGE)
    flip(snap_files(copy)[-1], 200)
    assert "--backup-dir" in refused_start(copy, "--backup-dir=/dev/null/backups", "--force-new-cluster")


DATABASE_DAMAGE = {
    "both metas": (lambda path: flip(path, 16, PAGE + 16),),
    "cut short": (lambda path: os.truncate(path, 3 * PAGE),),
    "text": (lambda path: path.write_bytes(b"text" * PAGE),),
    "wiped": (lambda path: wipe(path, 2 * PAGE, path.stat().st_size - 2 * PAGE),),
    "a bit of a value": (flip_a_value, "member/snap/db: the checksum of its rows is wrong"),
    "empty": (lambda path: os.truncate(path, 0),),
    "gone": (os.remove, "put it back"),
}


@pytest.mark.quick
@pytest.mark.parametrize("kind", DATABASE_DAMAGE)
def test_a_damaged_database_is_rebuilt_from_a_whole_log(copy, kind):
    DATABASE_DAMAGE[kind][0](copy.db)
    damaged = copy.db.read_bytes() if copy.db.exists() else None
    assert [kv.value for kv in copy.start().client.everything().kvs] == [b"v" * 700] * KEYS
    assert copy.records("rebuilt the database")
    assert damaged is None or copy.db.with_suffix(".damaged").read_bytes() == damaged


def test_an_old_copy_of_the_database_is_refused_and_can_be_rescued(sandbox):
    member = sandbox.member("--snapshot-count=10").start()
    member.stop()
    old = member.db.read_bytes()
    member.start().client.fill((b"%d" % i, b"v") for i in range(50))
    member.wait_for_log("saved snapshot")
    member.stop()
    member.db.write_bytes(old)
    assert "failed to find database snapshot file (snap: snapshot file doesn't exist)" in member.start_refused()
    assert "it is an old copy" in run(OURS.etcdutl, "doctor", member.data, status=None).stdout
    run(OURS.etcdutl, "rescue", member.data, "--output", sandbox.path("rescued"))
    member.data = sandbox.path("rescued")
    assert member.start().client.everything().count == 50


@pytest.mark.quick
@pytest.mark.parametrize("kind", DATABASE_DAMAGE)
def test_a_damaged_database_is_refused_if_the_log_is_damaged_too(copy, kind):
    damage, *texts = DATABASE_DAMAGE[kind]
    damage(copy.db)
    wipe(segments(copy)[0], 512, 512)
    said = refused_start(copy)
    for text in "member/snap/db", "etcdutl doctor", *texts:
        assert text in said


# hashkv does hash wrong values: revealing them is its purpose.
@pytest.mark.parametrize(("command", "kind"), [
    *itertools.product(["snapshot status", "hashkv"], ["both metas", "cut short", "wiped"]),
    ("snapshot status", "a bit of a value")])
def test_etcdutl_refuses_a_damaged_database(copy, command, kind):
    DATABASE_DAMAGE[kind][0](copy.db)
    before = digests(copy.data)
    done = run(OURS.etcdutl, *command.split(), copy.db, status=None)
    assert done.returncode > 0
    assert str(copy.db) in done.stderr or "integrity check failed" in done.stderr
    assert digests(copy.data) == before


@pytest.mark.parametrize("first", [-1, 0], ids=["the newest", "all"])
def test_damaged_snap_files_are_named_and_set_aside_and_nothing_is_missing(copy, first):
    assert len(snap_files(copy)) > 1
    damaged = {}
    for path in snap_files(copy)[first:]:
        flip(path, 200)
        damaged[path] = path.read_bytes()
    assert copy.start().client.everything(count_only=True).count == KEYS
    copy.stop()
    for path, content in damaged.items():
        assert path.name in copy.log()
        assert path.with_suffix(".snap.broken").read_bytes() == content
