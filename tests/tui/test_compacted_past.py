"""After a compaction, --at and etcdtop's time cursor read the cluster's backup archive."""
import fcntl
import json
import random
import re
import shutil
import signal
import time
from pathlib import Path

import pytest
from harness.options import each_seed
from harness.programs import OURS, run
from harness.terminal import ENTER, like
from harness.waiting import wait_for


def now():
    time.sleep(0.02)  # times that are closer are joined
    moment = f"@{time.time():.6f}"
    time.sleep(0.02)
    return moment


def wait_until_archived(member, backups):
    revision = f"--rev={member.client.revision()}"
    wait_for("all is archived", lambda: run(OURS.etcdctl, "--from", backups, "get", "k", revision, status=None).returncode == 0, pause=0.1)


def lose_a_key(member, backups, value=b"pro"):
    """Writes /t/a, deletes it and compacts. Returns a time and a revision at which it existed."""
    wait_until_archived(member, backups)
    revision = member.client.put(b"/t/a", value).header.revision
    then = now()
    member.client.delete(b"/t/a")
    member.client.compact(member.client.put(b"/t/b", value).header.revision)
    wait_until_archived(member, backups)
    return then, revision


def host_with_other_files(sandbox, member, backups, other):
    """The environment of a host on which the path of the member's backups leads to the folder `other`."""
    root = sandbox.path("host")
    process, link = root / f"proc/{member.pid}", root / backups.relative_to("/")
    process.mkdir(parents=True)
    for entry in Path(f"/proc/{member.pid}").iterdir():
        (process / entry.name).symlink_to(root if entry.name == "root" else entry)
    link.parent.mkdir(parents=True)
    link.symlink_to(other)
    return {"HOST_ROOT": str(root)}


@pytest.fixture
def backups(sandbox):
    return sandbox.path("backups")


@pytest.fixture
def archiver(sandbox, backups):
    return sandbox.member(f"--backup-dir={backups}").start()


def test_commands_take_a_compacted_time_from_the_archive(archiver, backups):
    then, revision = lose_a_key(archiver, backups)
    got = archiver.ctl("get", "--prefix", "/t/", "--at", then)
    assert got.stdout == "/t/a\npro\n" and str(backups) in got.stderr
    assert json.loads(archiver.ctl("export", "/t/", "--at", then).stdout.splitlines()[0])["key"] == "/t/a"
    assert re.search(r"- /t/a.*\+ /t/b", archiver.ctl("diff", "/t/", "--at", then, status=1).stdout, re.DOTALL)
    assert re.search(r"\b7 ?B", archiver.ctl("du", "/t/a", "--at", then).stdout)
    assert "required revision has been compacted" in archiver.ctl("get", "/t/a", f"--rev={revision}", status=1).stderr
    # The next command of a session goes to the cluster again.
    script = f"get /t/a --at {then}\nput /t/c 1\n"
    assert archiver.ctl(input=script).stdout == "/t/a\npro\nOK\n"
    archiver.ctl("revert", "/t/a", "--at", then)
    assert archiver.ctl("get", "/t/a").stdout == "/t/a\npro\n"


def test_the_archive_of_a_cluster_with_the_same_id_is_named_but_not_read(sandbox, archiver, backups, etcdtop):
    lose_a_key(archiver, backups, b"theirs")
    archiver.stop()
    backups.rename(sandbox.path("theirs"))
    shutil.rmtree(archiver.data)
    then, revision = lose_a_key(archiver.start(), backups, b"ours")

    host = host_with_other_files(sandbox, archiver, backups, sandbox.path("theirs"))
    refused = archiver.ctl("get", "/t/a", "--at", then, env=host, status=1)
    assert refused.stdout == "" and re.search(f"m1 on 127.0.0.1 .*{backups}.*this cluster's history", refused.stderr)

    top = etcdtop(on=archiver.address, **host)
    top.wait("leader m1")
    top.send("3", "@", str(revision), ENTER).wait("this revision is compacted; m1 on 127.0.0.1", "history", absent="SINCE THEN")


def test_an_abandoned_history_is_not_read_although_its_revision_has_the_same_time(sandbox, backups):
    member = sandbox.member().start(f"--backup-dir={backups}")
    wait_until_archived(member, backups)
    revision = member.client.put(b"/t/a", b"abandoned").header.revision
    wait_until_archived(member, backups)
    member.stop()
    shutil.rmtree(member.data)
    assert member.start().client.put(b"/t/a", b"real").header.revision == revision
    member.client.delete(b"/t/a")
    member.stop()
    member.start(f"--backup-dir={backups}").client.compact(member.client.put(b"/t/b").header.revision)
    wait_until_archived(member, backups)
    assert "this cluster's history" in member.ctl("revert", "/t/a", f"--rev={revision}", status=1).stderr


def test_the_archive_does_not_answer_for_keys_that_the_cluster_denies(sandbox, archiver, backups):
    then, _ = lose_a_key(archiver, backups)
    for words in ("user", "add", "ada:secret"), ("role", "add", "r"), ("role", "grant-permission", "r", "read", "/t/b"), \
                 ("user", "grant-role", "ada", "r"), ("user", "add", "root:secret"), ("auth", "enable"):
        archiver.ctl(*words)
    host = sandbox.host_with(archiver)
    assert "permission denied" in archiver.ctl("get", "/t/a", "--at", then, "--user=ada:secret", env=host, status=1).stderr
    assert str(backups) in archiver.ctl("get", "/t/b", "--at", then, "--user=ada:secret", env=host).stderr


def test_the_cursor_shows_a_diff_from_the_archive_and_brings_a_key_back(archiver, backups, etcdtop):
    archiver.client.put(b"/t/b", b"five")
    _, revision = lose_a_key(archiver, backups, b"eight")
    top = etcdtop(on=archiver.address)
    top.wait("leader m1")
    top.send("3", "@", str(revision), ENTER).wait("from the backup archive", like("/t/ +2 +1 changed, 1 deleted"))
    top.send(ENTER).wait(like("a +deleted"))
    top.send("j", "j").wait("- five", "+ eight")
    top.send("k").wait("eight", absent="five")
    top.send("b").wait("+ /t/a", "[y/N]")
    top.send("y").wait("1 created")
    assert archiver.ctl("get", "/t/a").stdout == "/t/a\neight\n"


def test_the_screen_works_while_the_archive_hangs(sandbox, archiver, backups, etcdtop):
    _, revision = lose_a_key(archiver, backups)
    copy = shutil.copytree(backups, sandbox.path("copy"))
    top = etcdtop(on=archiver.address, **host_with_other_files(sandbox, archiver, backups, copy))
    top.wait("leader m1")
    with next(copy.glob("archive/*/*.changes")).open("rb+") as changes:
        # A lease makes other processes wait in open(). The signal that tells of them is one that does nothing.
        fcntl.fcntl(changes, fcntl.F_SETSIG, signal.SIGURG)
        fcntl.fcntl(changes, fcntl.F_SETLEASE, fcntl.F_WRLCK)
        top.send("3", "@", str(revision), ENTER)
        top.until("etcdtop waits for the file", lambda: fcntl.fcntl(changes, fcntl.F_GETLEASE) != fcntl.F_WRLCK)
        top.send("z").wait("all keys  1 key", absent="PAST")
        assert top.send("1", "q").ended() == 0


@each_seed(1)
def test_the_tree_at_the_cursor_is_what_get_gave_before_the_compaction(archiver, backups, etcdtop, seed):
    dice = random.Random(seed)
    wait_until_archived(archiver, backups)
    first = archiver.client.put(b"key00", b"value0").header.revision
    for step in range(1, 80):
        key = b"key%02d" % dice.randrange(1, 9)
        if dice.random() < 0.35:
            archiver.client.delete(key)
        else:
            archiver.client.put(key, b"value%d" % step)
    last = archiver.client.put(b"key00", b"value99").header.revision
    compacted = dice.randrange((first + last) // 2, last + 1)
    revisions = [*dice.sample(range(first, compacted - 1), 3), compacted, compacted - 1]
    states = [archiver.ctl("get", "--prefix", "key", f"--rev={revision}").stdout.split() for revision in revisions]
    archiver.client.compact(compacted)
    wait_until_archived(archiver, backups)

    top = etcdtop(on=archiver.address, width=120, height=40)
    top.wait("leader m1")
    top.send("3").wait("key00")
    for revision, words in zip(revisions, states, strict=True):
        state = dict(zip(words[::2], words[1::2], strict=True))
        top.send("@", str(revision), ENTER).wait(f"PAST rev {revision} ", *state)
        top.send("g").wait(*state, absent=[key for key in (f"key{n:02}" for n in range(9)) if key not in state])
        assert ("from the backup archive" in top.text()) == (revision < compacted)
        for key, value in state.items():
            top.wait(like(f"▸ *{key}"), like(rf"(?<!\+ ){value}\b"))
            top.send("j")
        top.send("g")
