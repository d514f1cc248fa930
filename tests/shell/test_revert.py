"""revert: keys come back from the history or from a backup, byte for byte."""
import re
import time
from datetime import datetime, timezone
from pathlib import Path

import pytest
from harness.programs import OURS
from harness.waiting import wait_for


def contents(server):
    return {kv.key: kv.value for kv in server.client.everything().kvs}


@pytest.fixture
def damaged(server):
    """The keys before the damage, and their revision."""
    server.client.fill([(b"/r/lost", b"bin\0\xff\n"), (b"/r/changed", b"old"), (b"/r/same", b"1"), (b"/s", b"1")])
    then = contents(server), server.client.revision()
    server.client.delete(b"/r/lost")
    server.client.fill([(b"/r/changed", b"new"), (b"/r/added", b"1")])
    return then


@pytest.mark.quick
def test_only_what_is_missing_comes_back_unless_more_is_asked_for(server, damaged):
    then, revision = damaged
    words, before = ("revert", "--prefix", "/r/", f"--rev={revision}"), contents(server)
    assert "+ /r/lost\n1 would be created" in server.ctl(*words, "--dry-run").stdout
    assert contents(server) == before
    assert server.ctl(*words).stdout.endswith("+ /r/lost\n1 created, 0 changed, 0 deleted\n")
    assert contents(server) == before | {b"/r/lost": then[b"/r/lost"]}
    assert "nothing to restore" in server.ctl(*words).stdout
    server.ctl(*words, "--overwrite", "--prune")
    assert contents(server) == then
    assert "did not exist then" in server.ctl("revert", "/r/", f"--rev={revision}", status=1).stderr
    server.ctl("revert", "/r/lost", status=128)


def test_what_changes_while_it_asks_is_left_alone(server, damaged, terminal):
    screen = terminal(OURS.etcdctl, f"--endpoints={server.address}", "--command-timeout=30s", "revert", "--prefix", "/r/",
                      f"--rev={damaged[1]}", "--overwrite")
    screen.expect(r"(?s)~ /r/changed.*- new.*\+ old.*\[y/N\] ")
    server.client.put(b"/r/changed", b"newest")
    screen.send("y\n").expect("/r/changed was changed by someone else")
    assert screen.ended() == 1
    assert (contents(server)[b"/r/changed"], contents(server)[b"/r/lost"]) == (b"newest", damaged[0][b"/r/lost"])


def test_a_backup_reaches_past_a_compaction(member, sandbox):
    lease = member.client.grant(600).ID
    revision = member.client.put(b"secret", b"\xff", lease=lease).header.revision
    backup = sandbox.path("backup")
    member.ctl("snapshot", "save", backup)
    member.client.revoke(lease)
    member.client.compact(member.client.put(b"other").header.revision)
    assert "--from PATH" in member.ctl("revert", "secret", f"--rev={revision}", status=1).stderr
    assert "add --without-leases" in member.ctl("revert", "secret", "--from", backup, status=1).stderr
    assert member.client.get(b"secret").count == 0
    member.ctl("revert", "secret", "--from", backup, "--without-leases")
    assert member.client.get(b"secret").kvs[0].value == b"\xff"
    assert "--at or --rev for an earlier one" in member.ctl("revert", "secret", "--from", backup).stderr
    assert "it ends before revision" in member.ctl("revert", "secret", "--from", backup, "--at=now", status=1).stderr


def test_a_key_goes_back_to_its_former_lease_unless_that_has_ended(server):
    client = server.client
    living, ended, new = (client.grant(600).ID for _ in range(3))
    for key, lease in (b"k/plain", 0), (b"k/leased", living), (b"k/renewed", ended):
        revision = client.put(key, b"same", lease=lease).header.revision
    for key, lease in (b"k/plain", new), (b"k/leased", 0), (b"k/renewed", new):
        client.put(key, b"same", lease=lease)
    client.revoke(ended)
    words = "revert", "--prefix", "k/", f"--rev={revision}"
    assert "a different lease: 2." in server.ctl(*words).stdout
    assert "0 created, 2 changed" in server.ctl(*words, "--overwrite").stdout
    assert {kv.key: kv.lease for kv in client.everything().kvs} == {b"k/plain": 0, b"k/leased": living, b"k/renewed": new}
    assert server.ctl(*words, "--overwrite").stdout == "nothing to restore\n"


def test_neither_a_key_whose_lease_has_ended_nor_a_lock_returns(server):
    client = server.client
    living, ended = (client.grant(600).ID for _ in range(2))
    lock = b"k/lock/%x" % living
    for key, lease in (b"k/plain", 0), (b"k/leased", living), (lock, living), (b"k/expired", ended), (b"k/taken", ended):
        revision = client.put(key, b"old", lease=lease).header.revision
    client.delete(b"k/", range_end=b"k0")
    client.revoke(ended)
    client.put(b"k/taken", b"new", lease=living)
    done = server.ctl("revert", "--prefix", "k/", f"--rev={revision}", "--overwrite")
    assert "k/expired is not restored" in done.stderr
    assert "Keys of locks and elections: 1." in done.stdout
    assert {kv.key: kv.lease for kv in client.everything().kvs} == {b"k/plain": 0, b"k/leased": living, b"k/taken": living}
    server.ctl("revert", lock.decode(), f"--rev={revision}")
    assert client.get(lock).kvs[0].lease == living


@pytest.mark.timed
def test_the_times_of_the_cluster_count_only_for_a_snapshot_of_its_history(sandbox):
    """Both members have the same revisions, as after a restore."""
    other, member = sandbox.member().start(), sandbox.member().start()
    for each, value in (other, b"foreign"), (member, b"own"):
        revision = each.client.put(b"k", value).header.revision
    time.sleep(1)
    moment = datetime.now(timezone.utc).isoformat()
    time.sleep(1)
    for each, name in (other, "foreign"), (member, "own"):
        each.client.put(b"witness", name.encode())
        each.client.delete(b"k")
        each.ctl("snapshot", "save", sandbox.path(name))

    def revert(name, status):
        return member.ctl("revert", "k", "--dry-run", f"--at={moment}", "--from", sandbox.path(name), status=status)

    assert "but with different keys" in revert("foreign", 1).stderr
    assert "+ k" in revert("own", 0).stdout
    member.client.compact(member.client.put(b"later").header.revision)
    assert "no key shows" in revert("foreign", 1).stderr
    assert "+ k" in revert("own", 0).stdout
    member.client.delete(b"witness")
    assert f"had revision {revision} then, but no key shows" in revert("own", 1).stderr
    member.ctl("revert", "k", f"--rev={revision}", "--from", sandbox.path("own"))
    assert contents(member)[b"k"] == b"own"


@pytest.mark.timed
def test_the_moment_may_be_a_time_also_in_an_archive(sandbox):
    backups = sandbox.path("backups")
    member = sandbox.member(f"--backup-dir={backups}").start()
    wait_for("the archive has begun", lambda: list(backups.glob("archive/*")))
    member.client.put(b"k", b"then")
    time.sleep(2.5)
    moment = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
    time.sleep(1.5)
    member.client.delete(b"k")
    member.ctl("revert", "k", f"--at={moment}")
    assert contents(member) == {b"k": b"then"}
    member.client.delete(b"k")
    member.client.compact(member.client.put(b"other").header.revision)
    member.ctl("revert", "k", f"--at={moment}", "--from", backups)
    assert contents(member)[b"k"] == b"then"


def test_the_examples_of_the_guide_run(server, sandbox):
    guide = (Path(__file__).parents[2] / "doc/shell.md").read_text()
    server.ctl(input="".join(re.findall(r"(?s)```etcdctl\n(.*?)```", guide)), cwd=sandbox.folder)
    assert contents(server) == {b"/service/lock": b"me", **{b"/service/" + name: b"running" for name in (b"state", b"state.old", b"copy")}}


def test_revert_does_not_take_an_empty_time_for_the_newest_state(sandbox, member):
    member.client.put(b"key")
    member.ctl("snapshot", "save", sandbox.path("saved"))
    assert "it is empty" in member.ctl("revert", "key", "--from", sandbox.path("saved"), "--at", "", status=1).stderr


@pytest.mark.parametrize("moment", ["--at=10h", "--rev=1"])
@pytest.mark.parametrize("keys", [["/shop/a"], ["--prefix", "/shop/"]])
def test_a_missed_moment_leads_to_the_right_one(member, moment, keys):
    member.client.put(b"/shop/a", b"1")
    deleted = member.client.delete(b"/shop/a").header.revision
    member.client.put(b"/other")
    advised = re.search(r"use (--rev=\d+)", member.ctl("revert", *keys, moment, status=1).stderr)[1]
    member.ctl("revert", *keys, advised)
    assert contents(member)[b"/shop/a"] == b"1"
    member.client.compact(deleted)
    assert "use --rev=" not in member.ctl("revert", *keys, moment, status=1).stderr


def test_the_earliest_time_that_an_error_names_is_accepted(member):
    member.client.put(b"key")
    since = re.search(r"kept times since (\S+)", member.ctl("get", "key", "--at=10h", status=1).stderr)[1]
    member.ctl("get", "key", f"--at={since}")
