"""The times of revisions, the continuous archive, and restores to a moment."""
import dataclasses
import fcntl
import json
import random
import shlex
import shutil
import signal
import struct
import time

import pytest
from harness import users
from harness.client import Client, put_op, rpc
from harness.load import Writer
from harness.options import first_seed, scale
from harness.programs import ETCD34, ETCD35, OURS, run
from harness.waiting import wait_for
from history import crc32c
from stored_state import lease_on

FAST = "--election-timeout=500", "--heartbeat-interval=50"
ALONE = "--election-timeout=200", "--heartbeat-interval=20"


def now():
    """For --at. Changes before and after it are far enough away to be told apart in the member's file, too."""
    time.sleep(0.015)
    moment = f"@{time.time():.6f}"
    time.sleep(0.015)
    return moment


@dataclasses.dataclass
class State:
    revision: int
    keys: list
    hash: int
    leases: list
    roles: str


def state_of(member):
    with Client(member) as client:
        everything = client.everything()
        return State(everything.header.revision, list(everything.kvs), client.hash_kv(everything.header.revision).hash, client.leases(),
                     client.raw("/etcdserverpb.Auth/RoleList", b"").partition(b"role")[2])


def restore(member, directory, *target, status=0):
    """Keeps the revision, so that the result can be compared with the original."""
    shutil.rmtree(member.data, ignore_errors=True)
    return run(OURS.etcdutl, "snapshot", "restore", f"--from={directory}", *target, "--bump-revision=0", f"--data-dir={member.data}",
               f"--name={member}", f"--initial-cluster={member}={member.peer_url}", f"--initial-advertise-peer-urls={member.peer_url}",
               status=status)


def restored_state(spare, directory, *target):
    restore(spare, directory, *target)
    state = state_of(spare.start())
    spare.kill()
    return state


def verify(directory, status=0):
    return json.loads(run(OURS.etcdutl, "snapshot", "verify", directory, "-w", "json", status=status).stdout)


def wait_until_archived(member):
    since = time.time()
    wait_for(f"{member} has archived everything", lambda: member.metric("etcd_server_archive_last_timestamp_seconds") > since, pause=0.1)


def change_a_little(client, rng):
    key = b"key/%d" % rng.randrange(30)
    match rng.randrange(12):
        case 0:
            client.delete(key, range_end=key + b"9")
        case 1:
            client.put(key, b"leased", lease=client.grant(1000).ID)
        case 2:
            for lease in client.leases()[:1]:
                client.revoke(lease)
        case 3:
            client.txn(success=[put_op(key, b"one"), put_op(key + b"/too", rng.randbytes(3000))])
        case 4:
            client.raw("/etcdserverpb.Auth/RoleAdd", rpc.AuthRoleAddRequest(name=f"role{rng.getrandbits(60)}").SerializeToString())
        case _:
            client.put(key, rng.randbytes(rng.randrange(200)))
    return True


def compact(client):
    return client.compact(client.put(b"compacted").header.revision - 1)


# ---- times ----

@pytest.mark.quick
def test_at_is_taken_wherever_rev_is_also_after_a_restart(sandbox):
    member = sandbox.member(*ALONE).start()
    member.client.put(b"/k", b"old")
    then = now()
    member.client.put(b"/k", b"new")
    assert member.ctl("get", "/k", "--at=0s").stdout == "/k\nnew\n"
    member.stop()
    down = now()
    offline = [run(OURS.etcdutl, "hashkv", member.db, flag).stdout for flag in (f"--at={then}", "--rev=2", "--rev=3")]
    assert offline[0] == offline[1] != offline[2]
    member.start().client.put(b"/k", b"newest")
    assert member.ctl("get", "/k", "--at", down).stdout == "/k\nnew\n"
    for words in (("get", "/k"), ("export", "/"), ("du", "/"), ("endpoint", "hashkv")):
        assert member.ctl(*words, "--at", then).stdout == member.ctl(*words, "--rev=2").stdout
    assert member.ctl("diff", "/", "--at", then, "--to-at", down, status=1).stdout == \
        member.ctl("diff", "/", "--rev=2", "--to-rev=3", status=1).stdout
    watch = sandbox.spawn(*member.ctl_command("watch", "/k", "--at", then))
    watch.wait_for_log("newest")
    assert watch.log().split() == ["PUT", "/k", "new", "PUT", "/k", "newest"]
    watch.kill()
    for at, status, text in (("1h", 1, "have kept times since"), ("2100-01-01", 1, "in the future"), ("17", 128, "--rev")):
        assert text in member.ctl("get", "/k", "--at", at, status=status).stderr
    assert "choose one" in member.ctl("get", "/k", "--at=1s", "--rev=2", status=128).stderr
    assert "not --at" in member.ctl("txn", input="\nget /k --at 1s\n\n\n", status=128).stderr


def test_a_member_that_was_down_does_not_guess(sandbox):
    cluster = sandbox.cluster(3, *FAST).start()
    absent, other = cluster.followers()
    absent.stop()
    cluster.change(lambda client: client.put(b"k", b"first"))
    for member in cluster.running():
        member.wait_until_ready()  # each notes the time at which it applies a change
    then = now()
    time.sleep(2.5)  # shorter absences count as precise
    cluster.change(lambda client: client.put(b"k", b"second"))
    assert absent.start().ctl("get", "k", "--at", then).stdout == "k\nfirst\n"
    for member in cluster.others(absent):
        member.stop()
    assert "no member that answers was following" in absent.ctl("get", "k", "--at", then, "--consistency=s", status=1).stderr
    other.start()


def test_an_original_etcd_says_that_it_has_no_times(sandbox):
    assert "give a revision" in sandbox.member(release=ETCD35).start().ctl("get", "k", "--at=1s", status=1).stderr


# ---- the archive of members ----

@pytest.mark.quick
def test_a_moment_is_restored_with_its_leases_and_users(sandbox):
    directory = sandbox.path("backups")
    member, spare = sandbox.member(*ALONE, f"--backup-dir={directory}").start(), sandbox.member(*ALONE)
    wait_until_archived(member)
    lease = member.client.grant(1000).ID
    users.enable(member)
    with users.as_user(member, "root", "rootpw") as root:
        root.add_user("alice", "secret", "root")
    as_root = "--user=root:rootpw"
    member.ctl(as_root, "put", "k", "v", f"--lease={lease:x}")
    then = now()
    member.ctl(as_root, "user", "delete", "alice")
    member.ctl(as_root, "lease", "revoke", f"{lease:x}")
    member.ctl(as_root, "compaction", "3")
    member.stop()
    for target in (f"--at={then}", "--rev=2"):
        assert "Restored revision 2" in restore(spare, directory, target).stdout
        assert "attached keys([k])" in spare.start().ctl("--user=alice:secret", "lease", "timetolive", f"{lease:x}", "--keys").stdout
        spare.kill()
    assert "Restored revision 3" in restore(spare, directory).stdout
    assert "revisions 1 to 3" in restore(spare, directory, "--rev=4", status=1).stderr
    assert not spare.data.exists()
    changes, = directory.glob("archive/*/*.changes.zst")
    assert [(span["firstRevision"], span["lastRevision"]) for span in verify(directory)["spans"]] == [(1, 3)]
    changes.write_bytes(changes.read_bytes()[:-20])
    assert changes.name in verify(directory, status=1)["problems"][0]
    assert changes.name in restore(spare, directory, status=1).stderr


@pytest.mark.parametrize("is_shared", [True, pytest.param(False, marks=pytest.mark.soak)], ids=["shared", "separate"])
def test_random_moments_are_restored_after_kills_cuts_compactions_and_a_replaced_member(sandbox, is_shared):
    rng, moments = random.Random(first_seed()), []
    cluster = sandbox.cluster(3, *FAST, "--snapshot-count=40", "--snapshot-catchup-entries=10", network=sandbox.network())
    directories = set()

    def equip(member):
        directories.add(directory := sandbox.path("backups" if is_shared else f"{member}.backups"))
        member.flags.append(f"--backup-dir={directory}")
        return member

    def work(among, is_loaded):
        """Under load, only a revision names a state exactly."""
        for _ in range(scale(1, in_soak=4)):
            for _ in range(rng.randrange(5, scale(15, in_soak=40))):
                cluster.change(lambda client: change_a_little(client, rng), on=rng.choice(among))
            if rng.random() < 0.4:
                cluster.change(compact, on=among[0])
            cluster.change(lambda client: client.put(b"last"), on=among[0])
            for member in among:
                wait_for("it has applied everything", member.serves)
            state = wait_for("its state", lambda: state_of(among[0]))
            moments.append((f"--rev={state.revision}" if is_loaded else f"--at={now()}", state))

    for member in cluster:
        equip(member)
    cluster.start()
    for fault in ["kill", "cut", "replace"] + rng.choices(["kill", "cut", "replace"], k=scale(0, in_soak=7)):
        for member in cluster:
            wait_until_archived(member)
        victim = cluster.leader() if rng.random() < 0.7 else rng.choice(cluster.members)
        victim_id = victim.id()
        writer = Writer(cluster, pause=0.005)
        work(cluster.members, is_loaded=True)
        cluster.cut(victim) if fault == "cut" else victim.kill()
        work(cluster.others(victim), is_loaded=True)
        cluster.heal()
        writer.finish()
        for member in cluster.running():
            member.wait_until_ready()  # so writes that the cut has held up have arrived
        work(cluster.others(victim), is_loaded=False)
        if fault == "replace":
            cluster.remove(victim, member_id=victim_id)
            victim = equip(cluster.admit())
        if fault != "cut":
            victim.start()
    for member in cluster:
        wait_until_archived(member)
    cluster.stop()
    spare, source = sandbox.member(*ALONE), ",".join(map(str, directories))
    for target, state in moments:
        assert restored_state(spare, source, target) == state
    for directory in directories:
        report = json.loads(run(OURS.etcdutl, "snapshot", "verify", directory, "--max-age=1h", "-w", "json").stdout)
        assert not is_shared or report["trial"]["hashAgreesAtRevision"] > 0
        assert not is_shared or not any("gapAfterTime" in span for span in report["spans"])


def test_a_killed_member_fills_in_what_it_had_not_written_and_a_restored_one_begins_anew(sandbox):
    directory = sandbox.path("backups")
    member, spare = sandbox.member(*ALONE, f"--backup-dir={directory}").start(), sandbox.member(*ALONE)
    wait_until_archived(member)
    member.kill()
    member.start("--archive-retention=0").client.fill((b"unseen/%d" % number, b"v") for number in range(300))
    then, unseen = now(), state_of(member)
    member.client.put(b"last")
    member.stop()
    wait_until_archived(member.start())
    assert restored_state(spare, directory, f"--at={then}") == unseen
    assert len(verify(directory)["spans"]) == 1
    member.stop()
    restore(member, directory, "--rev=100")
    wait_until_archived(member.start())
    member.client.fill((b"other/%d" % number, b"v") for number in range(20))
    wait_until_archived(member)
    assert restored_state(spare, directory) == state_of(member)
    assert restored_state(spare, directory, f"--at={then}") == unseen
    assert "two histories" in restore(spare, directory, "--rev=110", status=1).stderr
    folder = verify(directory)["spans"][0]["folder"]
    assert restored_state(spare, folder, "--rev=110").keys[-1].key.startswith(b"unseen/")


def test_a_restore_says_that_it_cannot_date_a_user_whom_the_archive_missed(sandbox):
    directory = sandbox.path("backups")
    member, spare = sandbox.member(*ALONE, f"--backup-dir={directory}").start(), sandbox.member(*ALONE)
    wait_until_archived(member)
    member.stop()
    member.start("--archive-retention=0").client.put(b"k", b"v")
    then = now()
    member.ctl("user", "add", "later", "--no-password")
    member.stop()
    wait_until_archived(member.start())
    assert "users and the compaction may be from a later time" in restore(spare, directory, f"--at={then}").stderr


@pytest.mark.parametrize("archives_at_once", [True, False])
def test_a_member_whose_clock_was_set_back_while_it_was_down_does_not_date_what_it_missed(sandbox, archives_at_once):
    directory, spare = sandbox.path("backups"), sandbox.member(*ALONE)
    cluster = sandbox.cluster(3, *FAST)
    absent = cluster[2]
    absent.flags.append(f"--backup-dir={directory}")
    cluster.start().change(lambda client: client.put(b"k", b"before"))
    wait_until_archived(absent)
    absent.stop()
    with open(absent.data / "member/times", "r+b") as times:  # as if its clock had been an hour ahead
        header = times.read(16) + struct.pack("<q", time.time_ns() + 3600 * 10**9)
        times.seek(0)
        times.write(header + struct.pack("<I", crc32c(header)))
    cluster.change(lambda client: client.put(b"k", b"missed"))
    then = now()
    time.sleep(2.5)  # shorter absences count as precise
    if not archives_at_once:  # the archive will read the write from the database, and its time from member/times
        archiving = absent.flags.pop()
        assert absent.start().ctl("get", "k", "--at", then).stdout == "k\nmissed\n"
        absent.stop()
        absent.flags.append(archiving)
    wait_until_archived(absent.start())
    refusal = restore(spare, directory, f"--at={then}", status=1).stderr
    assert "was not following the cluster" in refusal and "--rev=3" in refusal


def test_a_revision_that_is_the_base_of_a_second_history_is_not_chosen_silently(sandbox):
    directory, member = sandbox.path("backups"), sandbox.member(*ALONE)
    for value in b"one history", b"another":
        shutil.rmtree(member.data, ignore_errors=True)
        member.start().client.put(b"key", value)
        member.stop()
        wait_until_archived(member.start(f"--backup-dir={directory}"))
        member.stop()
    assert "two histories" in restore(member, directory, "--rev=2", status=1).stderr


def test_a_time_is_never_read_in_another_history(sandbox):
    directory, times = sandbox.path("backups, old and new"), {}
    member = sandbox.member(*ALONE, f"--backup-dir={directory}")

    def write(*values):
        wait_until_archived(member.start())
        for value in values:
            member.client.put(b"k", value.encode())
            times[value] = now()
        wait_until_archived(member)

    write("shared", "undone", "also undone", "beyond")
    member.stop()
    restore(member, directory, "--at", times["shared"])
    write("new", "newest")
    for value in "shared", "new":
        assert run(OURS.etcdctl, "--from", directory, "get", "k", "--at", times[value]).stdout == f"k\n{value}\n"
    for value in "undone", "beyond":
        revert = "revert", "k", "--overwrite", "--at", times[value], "--from"
        run(OURS.etcdctl, "--from", directory, "get", "k", "--at", times[value], status=1)
        refusal = member.ctl(*revert, directory, status=1).stderr
        member.ctl(*revert, shlex.split(refusal.partition("for that time, specify")[2])[0])
        assert member.client.get(b"k").kvs[0].value == value.encode()


def test_a_full_or_hanging_directory_stops_no_member_and_loses_nothing(sandbox):
    directory = sandbox.path("backups")
    sandbox.small_disk(directory, 4)
    member, spare = sandbox.member(*ALONE, f"--backup-dir={directory}").start(), sandbox.member(*ALONE)
    wait_until_archived(member)
    with pytest.raises(OSError, match="No space"):
        (directory / "litter").write_bytes(bytes(5 << 20))
    member.client.put(b"while full", bytes(20000))
    wait_for("it says so", lambda: member.metric("etcd_server_archive_failing") == 1)
    (directory / "litter").unlink()
    wait_until_archived(member)
    series, = directory.glob("archive/*")
    with lease_on(sandbox.path("held"), fcntl.F_WRLCK):
        (series / "1-1-1-abc.changes").symlink_to(sandbox.path("held"))
        wait_for("the lag grows", lambda: member.metric("etcd_server_archive_lag_seconds") > 2.5, pause=0.1)
        member.client.put(b"while hanging")
        member.stop()
        (series / "1-1-1-abc.changes").unlink()
    wait_until_archived(member.start())
    assert restored_state(spare, directory) == state_of(member)


@pytest.mark.parametrize("restarts", [False, True], ids=["running", "restarted"])
def test_an_unmounted_volume_is_a_warning_and_its_gap_is_filled(sandbox, restarts):
    volume, directory = sandbox.path("volume"), sandbox.path("backups")
    volume.mkdir(mode=0o700)
    sandbox.mount(directory, "--bind", volume)
    member, spare = sandbox.member(*ALONE, f"--backup-dir={directory}").start(), sandbox.member(*ALONE)
    wait_until_archived(member)

    run("umount", "--lazy", directory)
    member.wait_for_log("has lost its archive series")
    leased = member.client.put(b"leased", lease=member.client.grant(1000).ID).header.revision
    moment, expected = now(), state_of(member)
    member.client.delete(b"leased")
    if restarts:
        member.stop()
        member.start()
    else:
        compact(member.client)
    wait_for("the warning", lambda: member.metric("etcd_server_archive_series_lost") == 1)

    sandbox.mount(directory, "--bind", volume)
    member.wait_for_log("filled the gap")
    assert member.metric("etcd_server_archive_series_lost") == 0
    assert len(verify(directory)["spans"]) == 1
    assert run(OURS.etcdctl, "--from", directory, "get", "leased", "--at", moment, "--keys-only").stdout.split() == ["leased"]
    if not restarts:
        assert restored_state(spare, directory, f"--at={moment}") == expected
        assert verify(directory)["spans"][0]["keysOnly"] == []
        return

    # The restart has lost the lease, which both commands say.
    assert verify(directory)["spans"][0]["keysOnly"] == [{"firstRevision": leased, "lastRevision": leased}]
    refusal = run(OURS.etcdutl, "restore", directory, f"--at={moment}", "--dry-run", status=1).stderr
    _, *offered = shlex.split(refusal.splitlines()[-1])
    assert f"revision {leased}" in run(OURS.etcdutl, *offered).stdout


@pytest.mark.parametrize("follows", [False, True], ids=["member", "follow"])
def test_a_series_that_is_moved_back_beside_its_successor_is_filled(sandbox, follows):
    directory = sandbox.path("backups")
    writer = member = sandbox.member(*ALONE, *[f"--backup-dir={directory}"] * (not follows)).start()
    if follows:
        writer = sandbox.spawn(*member.ctl_command("backup", "follow", directory))
        writer.wait_for_log("made a base")
    wait_until_followed(directory, member.client.put(b"before").header.revision)
    series, = directory.glob("archive/*Z-*")
    (directory / "archive").rename(sandbox.path("away"))
    wait_for("the note", (directory / "series-lost").exists)
    wait_until_followed(directory, revision := member.client.put(b"meanwhile").header.revision)

    (sandbox.path("away") / series.name).rename(series)
    writer.wait_for_log("filled the gap")
    assert not (directory / "series-lost").exists()
    assert verify(series)["spans"][-1]["lastRevision"] == revision


@pytest.mark.parametrize("follows", [False, True], ids=["member", "follow"])
def test_a_start_without_the_volume_warns_although_an_earlier_series_lies_beneath(sandbox, monkeypatch, follows):
    monkeypatch.setenv("XDG_STATE_HOME", str(sandbox.path("state")))
    directory, member = sandbox.path("backups"), sandbox.member(*ALONE)
    note = directory / "series-lost"
    if follows:
        member.start()

    def start(spelling):
        if follows:
            writer = sandbox.spawn(*member.ctl_command("backup", "follow", spelling))
            writer.wait_for_log("following cluster")
        else:
            writer = member.start(f"--backup-dir={spelling}")
        wait_until_followed(directory, member.client.put(b"key").header.revision)
        return writer

    start(directory).stop()
    directory.rename(sandbox.path("beneath"))
    writer = start(directory)
    note.unlink()
    writer.wait_for_log("its loss was accepted")
    wait_until_followed(directory, member.client.put(b"key").header.revision)
    writer.stop()

    directory.rename(sandbox.path("volume"))
    sandbox.path("beneath").rename(directory)
    start(f"{directory}/")
    assert note.exists()
    assert "Passed over" not in run(OURS.etcdctl, "--from", directory, "get", "key").stderr


def test_a_full_backup_that_a_fast_clock_has_dated_is_no_other_history(sandbox):
    directory = sandbox.path("backups")
    member = sandbox.member(*ALONE, f"--backup-dir={directory}", "--backup-interval=1s").start()
    member.client.put(b"k", b"1")
    member.wait_for_log('"made a backup"', times=member.log().count('"made a backup"') + 2)
    backup = max(directory.glob("etcd-*.db")).read_bytes()
    member.client.put(b"k", b"2")
    wait_until_archived(member)
    member.stop()
    (directory / "etcd-20990101T000000Z.db").write_bytes(backup)
    assert run(OURS.etcdutl, "snapshot", "verify", directory).returncode == 0


def test_another_backup_directory_is_no_loss(sandbox):
    member = sandbox.member(*ALONE, f"--backup-dir={sandbox.path('backups')}").start()
    wait_until_archived(member)
    member.stop()
    wait_until_archived(member.start(f"--backup-dir={sandbox.path('others')}"))
    assert member.metric("etcd_server_archive_series_lost") == 0


def test_a_directory_with_only_full_backups_is_restored_from_the_newest(sandbox):
    directory = sandbox.path("backups")
    member = sandbox.member(*ALONE, f"--backup-dir={directory}", "--archive-retention=0", "--backup-interval=1s").start()
    member.client.put(b"k", b"v")
    member.wait_for_log('"made a backup"', times=member.log().count('"made a backup"') + 2)
    expected = state_of(member)
    member.stop()
    assert not (directory / "archive").exists()
    assert restored_state(member, directory) == expected
    assert "The last full backup before that time is" in restore(member, directory, "--at=now", status=1).stderr


def test_a_time_after_the_end_of_an_archive_is_awaited_or_refused(sandbox):
    directory = sandbox.path("backups")
    member = sandbox.member(*ALONE, f"--backup-dir={directory}").start()
    member.client.put(b"k", b"v")
    read = OURS.etcdctl, "--from", directory, "get", "k"
    wait_for("the put is archived", lambda: run(*read, status=None).stdout == "k\nv\n")
    assert run(*read, "--at", now()).stdout == "k\nv\n"
    run(OURS.etcdutl, "snapshot", "restore", "--from", directory, "--at", now(), "--dry-run")

    member.stop()  # its cluster may go on without it
    after = now()
    for command in read, (OURS.etcdutl, "snapshot", "restore", "--from", directory, "--dry-run"):
        assert "the files end at" in run(*command, "--at", after, status=1).stderr


# ---- backup follow ----

def wait_until_followed(directory, revision):
    def look():
        spans = json.loads(run(OURS.etcdutl, "snapshot", "verify", directory, "-w", "json", status=None).stdout or "{}").get("spans")
        return spans and spans[-1]["lastRevision"] == revision
    wait_for(f"the archive has revision {revision}", look, pause=0.3)


def test_backup_follow_names_the_gap_if_a_compaction_overtakes_its_watch(sandbox):
    directory, member, spare = sandbox.path("followed"), sandbox.member(*ALONE).start(), sandbox.member(*ALONE)
    follower = sandbox.spawn(*member.ctl_command("backup", "follow", directory))
    follower.wait_for_log("made a base")
    wait_until_followed(directory, member.client.put(b"before").header.revision)
    follower.freeze()
    for _ in range(20):  # more than the watch's window and queue hold
        revision = member.client.put(b"large", b"x" * 1_000_000).header.revision
    member.client.compact_(revision=revision, physical=True)
    follower.thaw()
    follower.wait_for_log("GAP: ")
    follower.wait_for_log("made a base", times=2)
    revision = member.client.put(b"after").header.revision
    wait_until_followed(directory, revision)
    assert restored_state(spare, directory, f"--rev={revision}").keys == state_of(member).keys


@pytest.mark.parametrize("release", [ETCD34, pytest.param(ETCD35, marks=pytest.mark.soak), OURS], ids=str)
def test_backup_follow_archives_any_etcd_and_names_its_gaps(sandbox, release):
    directory, rng = sandbox.path("followed"), random.Random(1)
    member, spare = sandbox.member(*ALONE, release=release).start(), sandbox.member(*ALONE)
    command = member.ctl_command("backup", "follow", directory)

    def work():
        for _ in range(40):
            change_a_little(member.client, rng)
        return state_of(member)

    def stop(follower):
        follower.process.send_signal(signal.SIGINT)
        assert follower.ended() == 0

    def check(state, target):
        restored = restored_state(spare, directory, target)
        assert (restored.revision, restored.keys, restored.hash) == (state.revision, state.keys, state.hash)
        assert {key.lease for key in state.keys} - {0} <= set(restored.leases)

    work()
    follower = sandbox.spawn(*command)
    follower.wait_for_log("made a base")
    assert "already following" in run(*command, status=1).stderr
    first = work()
    wait_until_followed(directory, first.revision)
    then = now()
    wait_until_followed(directory, member.client.put(b"later").header.revision)
    follower.kill()
    unseen = work()
    follower = sandbox.spawn(*command)
    member.stop()
    last = member.start() and work()
    wait_until_followed(directory, last.revision)
    stop(follower)
    check(first, f"--at={then}")
    check(unseen, f"--rev={unseen.revision}")
    assert len(verify(directory)["spans"]) == 1
    work()
    compact(member.client)
    follower = sandbox.spawn(*command)
    follower.wait_for_log(f"GAP: the archive ends at revision {last.revision}")
    follower.wait_for_log("made a base")
    last = work()
    wait_until_followed(directory, last.revision)
    stop(follower)
    check(last, "--rev=0")
    assert verify(directory)["spans"][1]["gapAfterRevision"] < last.revision


def rescued(spare, *sources):
    """The account, and the keys."""
    shutil.rmtree(spare.data, ignore_errors=True)
    account = json.loads(run(OURS.etcdutl, "rescue", *sources, "--output", spare.data, "-w", "json", f"--name={spare}",
                             f"--initial-advertise-peer-urls={spare.peer_url}").stdout)["rescue"]
    keys = list(spare.start().client.everything().kvs)
    spare.kill()
    return account, keys


def test_a_rescue_goes_on_from_the_archive_with_the_log(sandbox):
    backups, rng, spare = sandbox.path("backups"), random.Random(1), sandbox.member(*ALONE)
    member = sandbox.member(*ALONE, f"--backup-dir={backups}").start()
    wait_for("there is a full backup", lambda: list(backups.glob("*.db")), pause=0.1)
    for part in b"first", b"second":
        for _ in range(20):
            change_a_little(member.client, rng)
        member.client.put(part, b"a mark in the " + part)
        wait_until_archived(member)
    archived = state_of(member)
    member.kill()  # so its file stays open, and is not compressed
    member.flags.pop()
    member.start().client.put(b"after", b"the archive")
    last = state_of(member)
    member.stop()
    member.db.unlink()
    segment = next((member.data / "member/wal").glob("*.wal"))
    segment.write_bytes(segment.read_bytes()[:1 << 20].replace(b"a mark in the first", b"A MARK IN THE FIRST"))
    for sources, state in ([member.data, backups], last), ([backups], archived), ([backups / "archive"], archived):
        account, keys = rescued(spare, *sources)
        assert (account["exact"], account["notes"], keys) == (True, [], state.keys)
    assert "TMPDIR" in run(OURS.etcdutl, "doctor", backups, env={"TMPDIR": str(sandbox.path("none"))}, status=1).stderr
    changes = max(backups.rglob("*.changes"), key=lambda path: path.stat().st_size)
    changes.write_bytes(changes.read_bytes().replace(b"a mark in the second", b"A MARK IN THE SECOND"))
    assert "can be read only up to" in " ".join(run(OURS.etcdutl, "doctor", backups, status=2).stdout.split())
    assert {b"first", b"second"} & {kv.key for kv in rescued(spare, backups)[1]} == {b"first"}


def test_a_rescue_takes_what_a_client_has_archived(sandbox):
    backups, spare, member = sandbox.path("backups"), sandbox.member(*ALONE), sandbox.member(*ALONE).start()
    member.client.put(b"before", b"the base")
    follower = sandbox.spawn(*member.ctl_command("backup", "follow", backups))
    follower.wait_for_log("made a base")
    wait_until_followed(backups, member.client.put(b"after", b"the base").header.revision)
    follower.kill()
    last = state_of(member)
    member.stop()
    member.db.unlink()
    segment = next((member.data / "member/wal").glob("*.wal"))
    segment.write_bytes(segment.read_bytes()[:segment.read_bytes().index(b"before")])
    for sources in [backups], [member.data, backups]:
        account, keys = rescued(spare, *sources)
        assert (account["exact"], keys) == (True, last.keys)


def test_a_backup_that_is_further_than_the_log_proves_nothing(sandbox):
    member = sandbox.member(*ALONE).start()
    origin, undone, later, old_copy = (sandbox.path(name) for name in ("origin.db", "undone.db", "later.db", "copy"))

    def save(path, value, count):
        for _ in range(count):
            member.client.put(b"k", value)
        member.ctl("snapshot", "save", path)
        member.stop()

    def rescue(*sources):
        output = sandbox.path("rescued")
        shutil.rmtree(output, ignore_errors=True)
        account = " ".join(run(OURS.etcdutl, "rescue", *sources, "--output", output, "--accept-doubts").stdout.split())
        return account, run(OURS.etcdctl, "--from", output, "get", "k", "--print-value-only").stdout

    save(origin, b"first", 1)
    member.start()
    save(undone, b"undone", 20)
    shutil.rmtree(member.data)
    run(OURS.etcdutl, "snapshot", "restore", origin, f"--data-dir={member.data}", f"--name={member}",
        f"--initial-cluster={member}={member.peer_url}", f"--initial-advertise-peer-urls={member.peer_url}")
    member.start().client.put(b"k", b"restored")
    member.stop()
    shutil.copytree(member.data, old_copy)
    (old_copy / "member/snap/db").unlink()
    account, value = rescue(old_copy, undone, origin)
    assert value == "restored\n" and "undone.db was left out" in account and "Nothing is lost" in account
    member.start()
    save(later, b"later", 20)
    account, value = rescue(old_copy, later)
    assert value == "later\n" and "Later writes, if there were any" in account and "If it is from before that restore" in account
