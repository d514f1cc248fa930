"""Reads of a database that is not in the page cache are set aside and give the same answers.
Neither a backup nor the log is left in the cache, nor what a backup or a hash has read."""
import ctypes
import mmap
import os
import random
import signal
import time
from pathlib import Path

import pytest
from harness.client import put_op, range_op, refusal, rpc
from harness.programs import built, run
from harness.sandbox import Sandbox
from harness.waiting import are_at_rest, wait_for

KEYS, VALUE = 40, 200000
ALL = range_op(b"\0", range_end=b"\0")
READS = {
    # Backwards, so that the kernel's read-ahead cannot stay in front of a slow client.
    "gets": lambda client: [client.get(b"key%d" % number).kvs[0] for number in reversed(range(KEYS))],
    "range": lambda client: list(client.everything().kvs),
    "transaction": lambda client: list(client.txn(success=[ALL, ALL]).responses),
    "hash": lambda client: client.hash_kv().hash,
    "watch": lambda client: client.events(2, KEYS + 1),
}


def cached_share(path, start=0, end=None):
    """Asks mincore(2), which loads nothing."""
    with open(path, "rb") as file, mmap.mmap(file.fileno(), end or 0, access=mmap.ACCESS_COPY) as mapped:
        pages = ctypes.create_string_buffer(-(-len(mapped) // mmap.PAGESIZE))
        address = ctypes.c_void_p(ctypes.addressof(ctypes.c_char.from_buffer(mapped)))
        assert ctypes.CDLL(None).mincore(address, ctypes.c_size_t(len(mapped)), pages) == 0
    wanted = pages.raw[start // mmap.PAGESIZE:]
    return sum(page & 1 for page in wanted) / len(wanted)


def evict(path, leaving=0.0, **part):
    """The kernel keeps the pages that are mapped, and those that it is still reading."""
    with open(path, "rb") as file:
        def look():
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
            return cached_share(path, **part) <= leaving
        wait_for(f"{path} leaves the page cache", look)


def would_wait(file, offset):
    """Asks as the server does. The question starts the read, and a fast disk may have finished before the answer."""
    try:
        os.preadv(file.fileno(), [bytearray(1)], offset, os.RWF_NOWAIT)
    except OSError as error:
        return isinstance(error, BlockingIOError)
    return False


@pytest.fixture
def sandbox():
    with Sandbox(on_disk=True) as made:
        yield made


@pytest.fixture(scope="module")
def module_sandbox():
    with Sandbox(on_disk=True) as made:
        yield made


@pytest.fixture(scope="module", autouse=True)
def _a_disk_behind_the_cache(module_sandbox):
    with open(module_sandbox.path("probe"), "w+b", buffering=0) as file:
        file.write(bytes(KEYS * VALUE))
        os.fsync(file.fileno())
        for advice in os.POSIX_FADV_DONTNEED, os.POSIX_FADV_RANDOM:
            os.posix_fadvise(file.fileno(), 0, 0, advice)
        if not any(would_wait(file, offset) for offset in range(0, KEYS * VALUE, mmap.PAGESIZE)):
            pytest.skip("this file system does not evict pages, or does not tell")


@pytest.fixture(scope="module")
def filled(module_sandbox):
    """A stopped member, and its answers from the cache."""
    member = module_sandbox.member().start()
    for number in range(KEYS):
        member.client.put(b"key%d" % number, os.urandom(VALUE))
    answers = {name: read(member.client) for name, read in READS.items()}
    member.stop()
    return member, answers


@pytest.fixture
def restarted(filled):
    """It has mapped almost nothing yet, and it commits no more. A commit, such as those that follow each start, would load
    evicted pages."""
    member, _ = filled
    member.start("--backend-batch-interval=1h")
    wait_for("the first commit is over", lambda: are_at_rest([member.pid]))
    yield member
    member.stop()


@pytest.mark.parametrize("read", READS)
def test_a_read_from_the_disk_is_set_aside_and_gives_the_same_answer(filled, restarted, read):
    _, answers = filled
    commits = restarted.metric("etcd_disk_backend_commit_duration_seconds_count")
    misses = restarted.metric("etcd_disk_backend_cache_misses_total")
    evict(restarted.db, leaving=0.5, end=KEYS * VALUE)
    assert READS[read](restarted.client) == answers[read]
    assert restarted.metric("etcd_disk_backend_commit_duration_seconds_count") == commits, "a commit may have filled the cache"
    assert restarted.metric("etcd_disk_backend_cache_misses_total") > misses
    assert restarted.metric("etcd_server_wait_seconds_total", **{"for": "pages"}) > 0 or read == "watch"  # which is no call that waits


def test_a_cap_counts_old_values_that_are_not_in_the_cache(sandbox):
    member = sandbox.member().start()
    for number in range(KEYS):
        member.client.put(b"/a/%d" % number, os.urandom(VALUE))
    member.ctl("rule", "cap", "prefix:/a/", f"--bytes={KEYS * VALUE + VALUE // 2}", "--name=a")
    member.stop()
    member.start()
    for number in range(0, KEYS, 8):
        with member.db.open("rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        member.client.put(b"/a/%d" % number, os.urandom(VALUE))  # it fits only in place of the old value
    assert refusal(member.client.put, b"/a/new", os.urandom(VALUE))


def test_a_backup_is_not_left_in_the_cache(restarted, sandbox):
    restarted.ctl("snapshot", "save", sandbox.path("backup"))
    assert cached_share(sandbox.path("backup")) < 0.5


@pytest.mark.parametrize("job", ["snapshot", "hash_kv", "hash"])
def test_a_pass_over_the_database_does_not_leave_it_in_the_cache(restarted, sandbox, job):
    evict(restarted.db, leaving=0.5, end=KEYS * VALUE)
    before = cached_share(restarted.db, end=KEYS * VALUE)
    if job == "snapshot":
        restarted.ctl("snapshot", "save", sandbox.path("backup"))
    elif job == "hash_kv":
        restarted.client.hash_kv()
    else:
        restarted.client.raw("/etcdserverpb.Maintenance/Hash", b"")
    wait_for("its pages leave the cache", lambda: cached_share(restarted.db, end=KEYS * VALUE) < before + 0.25)


@pytest.mark.parametrize("passes", [2, 4])
def test_passes_that_overlap_do_not_leave_the_database_in_the_cache(sandbox, passes):
    """One pass must not touch a page that another is giving back: the page fault would make the kernel read far ahead."""
    member = sandbox.member("--scrub-rate=0").start()
    run(built("tests/bench/bench_load"), member.address, 60000, "1000-3000")
    member.stop()
    member.start("--backend-batch-interval=1h")
    wait_for("the first commit is over", lambda: are_at_rest([member.pid]))

    for pause in 0.01, 0.03, 0.1:
        evict(member.db, leaving=0.2)
        before, calls = cached_share(member.db), []
        for _ in range(passes):
            calls.append(member.client.later("hash_kv_"))
            time.sleep(pause)
        assert len({call.result().hash for call in calls}) == 1
        assert cached_share(member.db) < before + 0.25


def squeeze_cache(process, path, share):
    """If more than this share of the file is cached, evicts all of it, even what the process has mapped."""
    process_madvise, page_out = 440, 21
    if cached_share(path) <= share:
        return
    handle = os.pidfd_open(process.pid)
    for line in Path(f"/proc/{process.pid}/maps").read_text().splitlines():
        if line.endswith(str(path)):
            mapped = (ctypes.c_ulong * 2)(int(line.split("-")[0], 16), path.stat().st_size)
            ctypes.CDLL(None).syscall(process_madvise, handle, mapped, 1, page_out, 0)
    os.close(handle)
    with open(path, "rb") as file:
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def test_a_start_reads_an_aged_database_once(sandbox):
    keys, dice = 12000, random.Random(1)
    member = sandbox.member("--scrub-rate=0", "--snapshot-count=10", "--wal-zero-fill=false").start()
    for updated in [range(keys)] + [dice.sample(range(keys), keys // 10) for _ in range(6)]:
        for first in range(0, len(updated), 100):
            puts = [put_op(b"k%d" % key, bytes(dice.randrange(1000, 3000))) for key in updated[first:first + 100]]
            revision = member.client.txn(success=puts).header.revision
        member.client.compact(revision)
    for _ in range(20):
        member.client.put(b"a snapshot", b"follows")
    before = member.client.hash_kv().hash
    member.stop()
    member.start().stop()  # so that the log is cached

    evict(member.db, leaving=0.1)
    logged = len(member.log())
    member.spawn()
    while "kvstore restored" not in member.log()[logged:]:
        member.check_alive()
        time.sleep(0.002)
        os.kill(member.pid, signal.SIGSTOP)
        squeeze_cache(member.process, member.db, 0.25)
        os.kill(member.pid, signal.SIGCONT)
    counters = dict(line.split(": ") for line in Path(f"/proc/{member.pid}/io").read_text().splitlines())
    assert int(counters["read_bytes"]) < 1.5 * member.db.stat().st_size
    assert member.wait_until_ready().client.hash_kv().hash == before


@pytest.mark.timed  # the compares must end within the server's request timeout
@pytest.mark.parametrize("writes", [False, True])
def test_a_compare_over_a_range_reads_in_proportion_to_the_rows_that_decide_it(sandbox, writes):
    keys, size = 40000, 1000
    member = sandbox.member("--scrub-rate=0").start()
    for first in range(0, keys, 100):
        member.client.txn(success=[put_op(b"k%05d" % number, b"%*d" % (size, number)) for number in range(first, first + 100)])
    member.stop()

    for deciding, compares in (0, 1), (0, 10), (1500, 10), (keys - 1, 1), (keys, 2):
        member.start("--backend-batch-interval=1h")
        wait_for("the first commit is over", lambda: are_at_rest([member.pid]))
        evict(member.db, leaving=0.2, end=keys * size)
        before = cached_share(member.db)
        differs = rpc.Compare(key=b"k", range_end=b"l", target=rpc.Compare.VALUE, result=rpc.Compare.NOT_EQUAL,
                              value=b"%*d" % (size, deciding))
        answer = member.client.txn(compare=[differs] * compares, failure=[put_op(b"failed")] * writes)
        assert answer.succeeded == (deciding == keys)
        assert (cached_share(member.db) - before) * member.db.stat().st_size < (5000 + 16 * deciding) * size
        member.stop()


def test_the_log_neither_caches_nor_reads_the_zeros_that_it_overwrites(member):
    def bytes_read():
        return int(Path(f"/proc/{member.pid}/io").read_text().partition("\nread_bytes:")[2].split()[0])
    member.client.put(b"large", os.urandom(VALUE))
    wait_for("the log moves to a filled segment", lambda: member.client.put(b"key") and member.records("created a new WAL segment"))
    segment = max(member.data.glob("member/wal/*.wal"))
    assert cached_share(segment) < 0.5
    before = bytes_read()
    for _ in range(200):
        member.client.put(b"key", os.urandom(5000))
    assert bytes_read() - before < 100 * 4096


def test_the_log_stays_out_of_the_cache_and_a_reader_of_its_files_sees_every_write(member):
    """A copy of a running member's directory brings the log's last block into the cache, where later writes bypass it."""
    def log():
        return b"".join(path.read_bytes() for path in sorted(member.data.glob("member/wal/*.wal")))
    for _ in range(20):
        member.client.put(b"key", os.urandom(5000))
    assert cached_share(min(member.data.glob("member/wal/*.wal")), end=16 * mmap.PAGESIZE) == 0
    for _ in range(3):
        value = os.urandom(100)
        member.client.put(b"key", value)
        assert value in log()
