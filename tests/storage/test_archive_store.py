"""Backups and archive as one store: lost files, earlier histories, the remote copy, and the processes that serve it."""
import json
import os
import shutil
import signal
from pathlib import Path

import pytest
from harness.programs import ETCD34, OPTIMIZED, OURS, run
from harness.threads import children_of
from harness.waiting import wait_for
from test_archive import ALONE, FAST, now, restore, verify, wait_until_archived, wait_until_followed
from test_archive_care import archiving, etcdutl, keys_in

pytestmark = pytest.mark.hostile

BRISK = "--archive-retention=2s", "--backup-interval=1s", "--backup-keep=1"


def findings(member, field="code"):
    report = run(OURS.etcdtop, "--once", "-o", "json", "--interval=400ms", f"--endpoints={member.endpoint}", status=None).stdout
    return [finding[field] for finding in json.loads(report)["findings"]]


def wait_for_backup(member, directory, key):
    def look():
        newest = max(directory.glob("*.db"), default=None)
        return newest and key in run(OURS.etcdctl, "--from", newest, "get", key, status=None).stdout and newest
    wait_until_archived(member)
    return wait_for(f"a backup has {key}", look, pause=0.3)


def wait_until_own_files_expire(member, directory, older):
    """By then, retention has passed over the `older` files, too."""
    for pattern in "archive/*/*.db", "archive/*/*.db", "*.db":
        own = wait_for("there is a new file", lambda: set(directory.glob(pattern)) - older, pause=0.2)  # noqa: B023
        wait_for("it has expired", lambda: member.client.put(b"heartbeat") and not any(map(Path.exists, own)), pause=0.2)  # noqa: B023


# ---- a start that contradicts what the member sees ----

def assert_held(member):
    before = member.log().count("so it serves no clients")
    member.spawn()
    wait_for("it says so", lambda: member.log().count("so it serves no clients") > before)
    assert member.ctl("get", "precious", "--consistency=s", "--command-timeout=300ms", status=None).returncode != 0


def lose_the_data(sandbox):
    """Returns the stopped member, its backup directory, and the files there."""
    member, directory = archiving(sandbox, *BRISK)
    member.client.put(b"precious")
    wait_for_backup(member, directory, "precious")
    member.stop()
    former = {*directory.glob("*.db"), *directory.glob("archive/*/*")}
    shutil.rmtree(member.data)
    return member, directory, former


def test_an_empty_start_is_undone_by_a_restore(sandbox):
    member, directory = archiving(sandbox, *BRISK)
    member.client.put(b"precious")
    wait_until_archived(member)
    member.stop()
    shutil.rmtree(member.data)
    assert_held(member)
    member.stop()
    run(OURS.etcdutl, "restore", directory, f"--data-dir={member.data}")
    assert member.start().client.get(b"precious").count == 1


def test_an_empty_start_that_has_served_keeps_the_former_data_and_goes_on(sandbox):
    member, directory, former = lose_the_data(sandbox)
    assert_held(member)
    member.stop()

    note = member.data / "member/former"
    note.write_text(" ".join(note.read_text().split()[:5]) + "\n")  # as cetcd 0.8.0 wrote it
    assert findings(member.start())[0] == "started-empty"
    wait_until_own_files_expire(member, directory, former)
    assert all(map(Path.exists, former))
    member.client.compact_(revision=member.client.revision(), physical=True)
    wait_until_own_files_expire(member, directory, former)
    assert "went on without that data" in etcdutl("verify", directory, status=1).stdout


def test_an_empty_start_serves_nobody_until_it_is_accepted(sandbox):
    member, directory, former = lose_the_data(sandbox)

    for _ in "first", "second":
        assert_held(member)
        found = findings(member)
        assert found[0] == "started-empty" and "member-hangs" not in found
        member.stop()
    assert {*directory.glob("*.db"), *directory.glob("archive/*/*")} == former
    assert '"fatal"' not in member.log()

    assert_held(member)
    (member.data / "member/former").unlink()
    assert member.wait_until_ready().client.put(b"new")
    assert "started-empty" not in findings(member)
    wait_for("the former series has expired", lambda: len(list(directory.glob("archive/*Z-*"))) == 1, pause=0.2)


@pytest.mark.parametrize("is_replaced", [False, True])
def test_taking_an_empty_directory_away_does_not_accept_it(sandbox, is_replaced):
    member, _ = archiving(sandbox, *BRISK)
    member.client.put(b"precious")
    wait_until_archived(member)
    member.stop()
    volume = member.data.rename(sandbox.path("volume"))
    assert_held(member)

    member.data.rename(sandbox.path("empty"))
    if is_replaced:
        volume.rename(member.data)
    member.wait_for_log("cannot find the member's files")
    assert member.ctl("get", "precious", "--consistency=s", "--command-timeout=1500ms", status=None).returncode != 0
    assert "was accepted" not in member.log()


def test_a_late_founder_is_no_alarm_but_a_cluster_that_lost_all_its_volumes_is(sandbox):
    cluster = sandbox.cluster(3, *FAST, f"--backup-dir={sandbox.path('backups')}")
    first, second, late = cluster
    first.spawn()
    second.start()
    cluster.change(lambda client: client.put(b"precious"))
    wait_until_archived(second)
    late.start()
    wait_for("it has found the data in its cluster", lambda: not (late.data / "member/former").exists())
    assert "started empty" not in late.log()

    for member in cluster:
        member.kill()
        shutil.rmtree(member.data)
    for member in cluster:
        member.spawn()
    for member in cluster:
        member.wait_for_log("so it serves no clients")


def test_a_restored_cluster_of_one_under_options_for_two_is_named_until_it_is_reshaped(sandbox):
    (member, directory), other = archiving(sandbox), sandbox.member()
    member.client.put(b"key")
    member.stop()
    restore(member, directory)
    both = f"--initial-cluster={member}={member.peer_url},{other}={other.peer_url}"
    member.start(both).wait_for_log(f"its member list lacks {other}")
    member.stop()
    assert findings(member.start(both))[0] == "restored-apart"

    added = member.ctl("member", "add", str(other), "--learner", f"--peer-urls={other.peer_url}").stdout.split()[1]
    member.wait_for_log("no longer contradicts")
    assert "restored-apart" not in findings(member)
    member.ctl("member", "remove", added)
    member.stop()
    assert not {"restored-apart", "started-empty"} & set(findings(member.start(both)))


def test_a_restored_cluster_lets_its_source_expire_but_not_its_neighbour(sandbox):
    """Both began with the same key, so their data cannot tell them apart."""
    neighbour, directory = archiving(sandbox, *BRISK)
    neighbour.client.put(b"theirs")
    wait_for_backup(neighbour, directory, "theirs")
    neighbour.stop()
    theirs = {*directory.glob("*.db"), *directory.glob("archive/*Z-*")}
    member, _ = archiving(sandbox, *BRISK)
    member.client.put(b"theirs")
    member.client.put(b"ours")
    wait_for_backup(member, directory, "ours")
    member.stop()
    (source,) = set(directory.glob("archive/*Z-*")) - theirs

    run(OURS.etcdutl, "restore", source, f"--data-dir={member.data}")
    member.start()
    wait_for("the source has expired", lambda: not source.exists(), pause=0.2)
    heirs = [path.with_suffix("") for path in directory.glob("*.heir")]
    assert heirs and theirs.isdisjoint(heirs) and all(map(Path.exists, theirs))

    member.stop()
    shutil.rmtree(member.data)
    for path in heirs:  # now only the name and the address tell whose files these are
        path.unlink()
    assert_held(member)


# ---- lost files ----

@pytest.mark.parametrize("lose", [Path.unlink, lambda path: path.write_bytes(b"damaged")], ids=["missing", "damaged"])
def test_a_full_backup_is_the_base_of_the_changes_after_a_lost_file(sandbox, lose):
    (member, directory), spare = archiving(sandbox), sandbox.member(*ALONE)
    member.client.put(b"one")
    member.stop()
    (lost,) = directory.glob("archive/*/*.zst")
    member.start("--backup-interval=1s", "--backup-keep=0").client.put(b"two")
    backup = wait_for_backup(member, directory, "two")
    member.client.put(b"three")
    then = now()
    member.client.put(b"four")
    member.stop()

    lose(lost)
    for other in set(directory.glob("*.db")) - {backup}:
        other.unlink()
    assert [(span["firstRevision"], span["lastRevision"]) for span in verify(directory, status=None)["spans"]][-1] == (3, 5)
    assert keys_in(directory) == ["four", "one", "three", "two"]
    restore(spare, directory, "--at", then)
    assert keys_in(spare.data) == ["one", "three", "two"]


# ---- the remote copy ----

def ship(member, directory, key):
    revision = member.client.put(key).header.revision
    wait_for("the change has been shipped", lambda: list(directory.glob(f".shipped/*-{revision:012}-*.zst")), pause=0.2)


def test_the_remote_copy_is_unproved_until_it_has_been_restored(sandbox):
    remote = sandbox.path("remote")
    member, directory = archiving(sandbox, f"--backup-ship-command=install -D {{path}} '{remote}/{{name}}'", "--backup-ship-interval=1s")
    fetch = f"--fetch-command=cp -r '{remote}' {{dir}}"
    ship(member, directory, b"one")
    ship(member, directory, b"two")
    assert "backup-unproved" in findings(member) and "is untested" in etcdutl("verify", directory).stderr

    last = max(remote.glob("archive/*/*.zst"))
    hidden = last.rename(sandbox.path("hidden"))
    assert "it lacks 1 of" in etcdutl("verify", directory, fetch, status=1).stderr
    wait_for("the failure shows", lambda: "failed its test restore" in str(findings(member, "text")))
    last.write_bytes(b"damaged")
    assert "DAMAGED" in etcdutl("verify", directory, fetch, status=1).stdout

    hidden.rename(last)
    assert "Test restore: revision 3" in etcdutl("verify", directory, fetch).stdout
    wait_for("the proof shows", lambda: member.metric("etcd_server_backup_ship_trial_timestamp_seconds"))
    assert "backup-unproved" not in str(findings(member)) and "placeholder" not in member.log()

    member.stop()
    member.start("--backup-ship-command=true /run/credentials/etcd.service").wait_for_log("may have lost its placeholder")
    ship(member, directory, b"three")
    assert "is untested" in etcdutl("verify", directory).stderr


def spare_of(pid, but=None):
    def look():
        try:
            return next((child for child in children_of(pid) if child != but and Path(f"/proc/{child}/comm").read_text() == "etcd-spare\n"), None)
        except (FileNotFoundError, ProcessLookupError):  # a ship command has just ended
            return None
    return wait_for("there is a spare", look)


@pytest.mark.parametrize(("release", "kills_spares"), [(OURS, False), (OPTIMIZED, True)], ids=["children", "children-and-spares"])
def test_killed_child_processes_come_back_also_in_the_middle_of_a_command(sandbox, release, kills_spares):
    """Spares are killed only in a build without sanitizers. A spare is replaced by a fork beside running threads, and
    AddressSanitizer's malloc, unlike the C library's and jemalloc's, may stay locked in the new process."""
    hung = sandbox.path("hung")
    member, directory = archiving(sandbox, f"""--backup-ship-command=sh -c 'if mkdir "$0"; then exec sleep 1000; fi' '{hung}' {{path}}""",
                                  "--backup-ship-interval=1s", release=release)
    member.client.put(b"first")
    wait_for("a command runs", hung.exists)
    children = children_of(member.pid)
    for kills_spare_first in False, kills_spares, False:
        for i, child in enumerate(children):
            children[i] = spare_of(child)
            if kills_spare_first:
                os.kill(children[i], signal.SIGKILL)
                children[i] = spare_of(child, but=children[i])
            os.kill(child, signal.SIGKILL)
        ship(member, directory, b"key")

    children += list(map(spare_of, children))
    member.stop()
    wait_for("they have ended", lambda: not any(Path(f"/proc/{child}/exe").exists() for child in children))


# ---- backup follow ----

@pytest.mark.parametrize("release", [ETCD34, OURS], ids=str)
def test_backup_follow_resumes_with_a_quiet_compacted_cluster_only_if_it_has_the_same_keys(sandbox, release):
    member, directory = sandbox.member(*ALONE, release=release).start(), sandbox.path("followed")

    def fill(value):
        member.client.put(b"key", value)
        member.client.put(b"gone")
        return member.client.delete(b"gone").header.revision

    def follow(until):
        follower = sandbox.spawn(*member.ctl_command("backup", "follow", directory))
        follower.wait_for_log("following cluster")
        wait_until_followed(directory, until())
        follower.process.send_signal(signal.SIGINT)
        assert follower.ended() == 0
        return follower.log()

    follow(lambda: fill(b"one"))
    member.client.compact_(revision=4, physical=True)
    assert "GAP" not in follow(lambda: fill(b"two"))

    member.kill()
    shutil.rmtree(member.data)
    member.start()
    fill(b"one")
    member.client.compact_(revision=fill(b"other"), physical=True)
    assert "different history" in follow(lambda: fill(b"three"))
