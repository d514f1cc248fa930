"""etcdctl --from: a snapshot or the directory of a stopped member answers as its cluster did, and is never changed."""
import functools
import hashlib
import json
import os
import random
import shutil
import time

import pytest
from harness.options import each_seed
from harness.programs import ETCD34, ETCD35, OURS, run
from harness.users import enable
from harness.waiting import wait_for

pytestmark = pytest.mark.hostile


def stored(path, *words, **options):
    return run(OURS.etcdctl, "--from", path, *words, **options)


def digests(folder):
    return {path: hashlib.sha256(path.read_bytes()).digest() for path in folder.rglob("*") if path.is_file()}


def answer(done):
    """Without the ids and the term, which a snapshot does not have."""
    found = json.loads(done.stdout)
    return {**found, "header": found["header"]["revision"]}


def save(member):
    path = member.sandbox.path("a, b.db")
    member.ctl("snapshot", "save", path)
    return path


def write_history(client, rng):
    lease = client.grant(3000).ID
    for number in range(150):
        key = b"/k/%d" % rng.randrange(20)
        if rng.random() < 0.2:
            client.delete(key)
        else:
            client.put(key, rng.randbytes(rng.choice([0, 10, 5000])), lease=rng.choice([0, lease]))
        if number == 60:
            client.compact(client.revision() - 10)


@pytest.mark.parametrize("release", [OURS, ETCD34, ETCD35], ids=str)
@each_seed(1)
def test_a_snapshot_and_the_directory_of_a_killed_member_answer_as_the_member_did(sandbox, release, seed):
    member = sandbox.member("--snapshot-count=100", "--backend-batch-interval=1h", release=release).start()
    write_history(member.client, random.Random(seed))
    snapshot, revision = save(member), member.client.revision()
    questions = [("get", "--prefix", "/k/"), ("get", "/k/1", "/k/5", "--limit=3", "--order=DESCEND"),
                 ("get", "--prefix", "", f"--rev={revision - 30}")]
    before = [answer(member.ctl(*words, "-w", "json")) for words in questions]
    for number in range(5):  # only the log has these
        member.client.put(b"/k/1", b"late %d" % number)
    after = [answer(member.ctl(*words, "-w", "json")) for words in questions]
    exported, members = (member.ctl(*words).stdout for words in (("export", "/k/"), ("member", "list")))
    member.kill()
    files = digests(member.data)

    assert [answer(stored(snapshot, *words, "-w", "json")) for words in questions] == before
    assert [answer(stored(member.data, *words, "-w", "json")) for words in questions] == after
    assert stored(member.db, "export", "/k/").stdout == exported
    assert stored(member.data / "member", "member", "list").stdout == members
    assert "has been compacted" in stored(snapshot, "get", "/k/1", "--rev=2", status=1).stderr
    changed = run(OURS.etcdctl, "diff", "/k/", "--from-file", snapshot, "--to-file", member.data, "--keys-only", status=1)
    assert changed.stdout.split()[1] == "/k/1" and len(changed.stdout.splitlines()) == 1
    assert digests(member.data) == files


@pytest.mark.quick
def test_stored_data_need_no_login_and_refuse_every_change(member):
    member.client.put(b"key", b"value")
    enable(member)
    assert "running member" in stored(member.data, "get", "key", status=2).stderr
    member.stop()
    cluster_settings = {"ETCDCTL_ENDPOINTS": member.endpoint, "ETCDCTL_USER": "root", "ETCDCTL_CACERT": "/missing"}
    assert stored(member.data, "get", "key", env=cluster_settings).stdout == "key\nvalue\n"
    assert stored(member.data, "user", "list").stdout == "root\n"
    for words in [("put", "key", "other"), ("del", "key"), ("compact", "2"), ("lease", "grant", "5"), ("auth", "disable")]:
        assert "open read-only" in stored(member.data, *words, status=1).stderr
    assert "open read-only" in stored(member.data, "txn", input="\nput key other\n\n\n", status=1).stderr


def test_a_command_for_all_members_of_a_snapshot_does_not_reach_the_live_ones(member):
    done = stored(save(member), "defrag", "--cluster", status=1)
    assert "members are not contacted" in done.stderr
    assert not member.records("defragment")


def test_damaged_data_are_named_and_not_served(sandbox, member):
    member.client.put(b"key", b"a value to be damaged")
    snapshot = save(member)
    member.stop()
    for path in snapshot, member.db:
        path.write_bytes(path.read_bytes().replace(b"a value to be", b"A value to be"))
        done = stored(path, "get", "key", status=2)
        assert done.stdout == "" and "etcdutl doctor" in done.stderr
    sandbox.path("empty").mkdir()
    assert "not a data directory" in stored(sandbox.path("empty"), "get", "key", status=2).stderr


def test_a_directory_without_its_log_shows_the_database_and_says_so(member):
    member.client.put(b"key", b"value")
    member.stop()
    shutil.rmtree(member.data / "member/wal")
    done = stored(member.data, "get", "key")
    assert done.stdout == "key\nvalue\n" and "the last changes may be missing" in done.stderr


def test_entries_that_never_reached_a_majority_are_left_out_and_mentioned(cluster):
    leader = cluster.leader()
    leader.client.put(b"key", b"committed")
    leader.client.put(b"other")  # its write to the log notes that the first is committed
    for follower in cluster.followers():
        follower.kill()
    put = leader.client.later("put_", key=b"key", value=b"not committed")  # at once, since it soon gives up leading
    with open(next(leader.data.glob("member/wal/*.wal")), "rb", buffering=0) as log:
        wait_for("the log has it", lambda: b"not committed" in os.pread(log.fileno(), 1 << 16, 0))
    put.cancel()
    leader.kill()
    done = stored(leader.data, "get", "key")
    assert done.stdout == "key\ncommitted\n" and "left out" in done.stderr


def test_the_shell_shows_the_history_of_a_key_in_a_snapshot(member, terminal):
    for value in b"first", b"second":
        member.client.put(b"key", value)
    member.client.delete(b"key")
    snapshot = save(member)
    member.stop()
    shell = terminal(OURS.etcdctl, "--from", snapshot, width=200)
    shell.wait("a, b.db")
    shell.send("\\history key\r")
    shell.wait("first", "second", "deleted")


def test_an_archive_shows_any_moment_also_before_its_newest_base(sandbox):
    archive = sandbox.path("backups")
    archive.mkdir()
    member = sandbox.member(f"--backup-dir={archive}", "--archive-max-bytes=4000000", "--election-timeout=200",
                            "--heartbeat-interval=20").start()

    def is_archived(since):
        return member.metric("etcd_server_archive_last_timestamp_seconds") > since

    def has_two_bases():
        member.client.compact(member.client.put(b"filler", bytes(100000)).header.revision)
        return len(list(archive.glob("archive/*/*.db"))) > 1

    wait_for("the archive has begun", lambda: is_archived(0))
    old = member.client.put(b"key", b"old").header.revision
    time.sleep(0.02)  # times that are closer are joined
    then = f"@{time.time():.6f}"
    time.sleep(0.02)
    member.client.put(b"key", b"new")
    wait_for("the archive has a second base", has_two_bases, pause=0.1)
    wait_for("all is archived", functools.partial(is_archived, time.time()))
    member.stop()
    for words, value in ((), "new"), ((f"--rev={old}",), "old"), (("--at", then), "old"):
        assert stored(archive, "get", "key", *words, env={"TMPDIR": str(archive)}).stdout == f"key\n{value}\n"
    assert not list(archive.glob("etcd-archive-*"))
    assert "future revision" in stored(archive, "get", "key", "--rev=100000", status=1).stderr
    assert "has been compacted" in stored(member.data, "get", "key", "--at", then, status=1).stderr
