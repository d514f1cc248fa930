"""Points, trials and shipping, and archives of earlier releases. tests/sim/test_sim_archive.c draws the faults."""
import json
import os
import re
import shutil
import signal
import tarfile
import urllib.request

import pytest
from harness import users
from harness.guides import blocks_of
from harness.programs import ETCD34, OURS, SOURCE, installed, run
from harness.waiting import wait_for
from test_archive import ALONE, compact, restore, restored_state, state_of, verify, wait_until_archived

pytestmark = pytest.mark.hostile

GUIDE = (SOURCE / "doc/backup.md").read_text()


def archiving(sandbox, *flags, **settings):
    member = sandbox.member(*ALONE, f"--backup-dir={sandbox.path('backups')}", *flags, **settings).start()
    wait_until_archived(member)
    return member, sandbox.path("backups")


def etcdutl(*words, status=0):
    return run(OURS.etcdutl, "snapshot", *words, status=status)


def keys_in(source, *flags):
    return run(OURS.etcdctl, "--from", source, "get", "", "--prefix", "--keys-only", *flags).stdout.split()


# ---- points ----

@pytest.mark.quick
def test_a_point_names_one_state_and_a_named_one_outlives_its_archive(sandbox):
    (member, directory), spare = archiving(sandbox), sandbox.member(*ALONE)
    member.client.put(b"one")
    member.ctl("user", "add", "alice", "--no-password")
    assert "revision 2" in etcdutl("keep", "before-upgrade", "--from", directory).stdout
    shown = restore(spare, directory, "--dry-run").stdout
    assert "Keys: 1, leases: 0, users: 1" in shown and not spare.data.exists()
    member.ctl("user", "add", "bob", "--no-password")
    member.client.put(b"two")
    member.stop()
    point = re.search(r"--point (\S+)", shown)[1]
    assert point in restore(spare, directory, "--point", point).stdout
    assert run(OURS.etcdctl, "--from", spare.data, "user", "list").stdout == "alice\n"
    assert "do not reproduce the state" in restore(spare, directory, "--point", point[:-8] + "00000000", status=1).stderr
    assert "is already used" in etcdutl("keep", "before-upgrade", "--from", directory, status=1).stderr
    assert "letters" in etcdutl("keep", "../elsewhere", "--from", directory, status=1).stderr
    shutil.rmtree(directory / "archive")
    assert [named["name"] for named in verify(directory)["namedPoints"]] == ["before-upgrade"]
    printed = restore(spare, directory, "--point=before-upgrade").stdout.split()[-1]
    restore(spare, directory, "--point", printed)
    assert keys_in(spare.data) == ["one"]
    etcdutl("release", "before-upgrade", "--from", directory)
    etcdutl("release", "before-upgrade", "--from", directory, status=1)


def test_a_reset_password_is_kept_by_the_archive_and_by_a_repair(sandbox):
    (member, directory), spare = archiving(sandbox), sandbox.member(*ALONE)
    users.enable(member)
    member.stop()
    run(OURS.etcdutl, "auth", "reset-password", "--data-dir", member.data, input="new\n")
    member.db.unlink()
    wait_until_archived(member.start())
    member.ctl("--user=root:new", "put", "k", "v")
    member.stop()
    restore(spare, directory)
    assert spare.start().ctl("--user=root:new", "get", "k").stdout == "k\nv\n"


# ---- trials ----

def test_verify_tells_a_monitor_whether_the_newest_point_is_sound_and_fresh(sandbox):
    member, directory = archiving(sandbox, "--archive-retention=4s")
    member.client.put(b"leased", lease=member.client.grant(1000).ID)
    member.ctl("role", "add", "reader")
    compact(member.client)
    member.wait_for_log("passed a trial restore", times=2)
    assert member.metric("etcd_server_archive_trial_failed") == 0
    assert member.metric("etcd_server_backup_restorable_age_seconds") < 60
    revision = member.client.put(b"last").header.revision
    member.stop()
    trial = json.loads(etcdutl("verify", directory, "--max-age=1h", "-w", "json").stdout)["trial"]
    assert (trial["ok"], trial["revision"], trial["hashAgreesAtRevision"]) == (True, revision, revision)
    assert "FAILED: the newest point is" in etcdutl("verify", directory, "--max-age=1ms", status=2).stdout
    max(directory.glob("archive/*/*.zst")).write_bytes(b"")
    assert "cannot be restored" in etcdutl("verify", directory, "--max-age=1h", status=1).stdout


@pytest.mark.parametrize("release", [ETCD34, OURS], ids=str)
def test_backup_follow_is_proved_shipped_and_measured(sandbox, release):
    member, directory, remote, port = sandbox.member(*ALONE, release=release).start(), sandbox.path("followed"), sandbox.path("remote"), sandbox.port()
    member.client.put(b"gone")
    member.client.delete(b"gone")
    compact(member.client)
    follower = sandbox.spawn(*member.ctl_command("backup", "follow", directory, "--retention=20s", f"--metrics-address=127.0.0.1:{port}",
                                                 f"--ship-command=install -D %p '{remote}/%f'"))
    follower.wait_for_log("made a base")

    def metric(name):
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://127.0.0.1:{port}/metrics") as answer:
            return float(re.search(rf"^etcd_server_{name} (\S+)$", answer.read().decode(), re.M)[1])

    wait_for("a trial has passed", lambda: metric("archive_trial_timestamp_seconds"), pause=0.2)
    revision = member.client.put(b"last").header.revision
    wait_for("it has the change", lambda: metric("archive_last_revision") == revision, pause=0.2)
    assert metric("backup_restorable_age_seconds") < 60
    follower.process.send_signal(signal.SIGINT)
    assert follower.ended() == 0
    trial = json.loads(etcdutl("verify", remote, "--max-age=1h", "-w", "json").stdout)["trial"]
    assert trial["revision"] == revision and trial["hashAgreesAtRevision"] > 0


# ---- shipping ----

def test_nothing_expires_before_it_is_shipped_and_no_shell_reads_the_command(sandbox):
    script, remote = sandbox.path("ship it"), sandbox.path("remote; $x")
    script.write_text('#!/bin/sh\ntest -d "$3" || exec sleep 1000\ninstall -D "$1" "$3/$2"\n')
    script.chmod(0o755)
    member, directory = archiving(sandbox, f"--backup-ship-command='{script}' %p %f '{remote}'", "--backup-ship-timeout=1s", "--backup-ship-interval=1s",
                                  "--archive-retention=2s", "--backup-interval=1s", "--backup-keep=1")
    member.client.put(b"early")
    member.wait_for_log("killed after its time limit")
    wait_for("more backups than are to be kept", lambda: len(list(directory.glob("*.db"))) > 2, pause=0.2)
    member.client.put(b"late")
    assert member.metric("etcd_server_backup_ship_failing") == 1 and member.metric("etcd_server_backup_ship_waiting_files") > 0
    remote.mkdir()
    wait_for("the first changes have expired", lambda: not list(directory.glob("archive/*/000000000001-000000000000-*")), pause=0.2)
    wait_for("the older backups have expired", lambda: len(list(directory.glob("*.db"))) <= 2, pause=0.2)
    member.stop()
    assert [(span["firstRevision"], span["lastRevision"]) for span in verify(remote)["spans"]] == [(1, 3)]
    assert keys_in(remote, "--rev=2") == ["early"]


def test_a_former_series_is_shipped_to_its_end_and_half_a_file_is_not(sandbox):
    (member, directory), remote = archiving(sandbox), sandbox.path("remote")
    member.client.put(b"before the kill")
    wait_until_archived(member)
    member.kill()
    restore(member, directory, "--rev=1")
    half = directory / "etcd-20200101T000000Z.db"
    half.write_bytes(member.db.read_bytes()[:5000])
    member.start(f"--backup-ship-command=install -D %p '{remote}/%f'").wait_for_log("incomplete or damaged")
    wait_for("the former series has left", lambda: list(remote.glob("archive/*/*-000000000002-*.zst")), pause=0.2)
    assert keys_in(next(remote.glob("archive/*/*-000000000002-*.zst")).parent) == ["before", "the", "kill"]
    assert not (remote / half.name).exists()


@pytest.mark.quick
@pytest.mark.parametrize("command, complaint", [("cp %p there && true", "not run by a shell"), ("cp 'open", "not closed"), ("cp %x", "% must be followed by")])
def test_a_malformed_ship_command_is_refused_at_the_start(sandbox, command, complaint):
    assert complaint in run(OURS.etcd, "--data-dir", sandbox.path("data"), "--backup-dir", sandbox.path("backups"), "--backup-ship-command", command,
                            status=1).stderr


def start_s3(sandbox, key, secret):
    """MinIO where there is one. quickstart installs moto."""
    port = sandbox.port()
    if shutil.which("minio"):
        server = sandbox.spawn("minio", "server", sandbox.path("s3"), "--address", f"127.0.0.1:{port}",
                               env={"MINIO_ROOT_USER": key, "MINIO_ROOT_PASSWORD": secret, "MINIO_UPDATE": "off", "MINIO_BROWSER": "off"})
        server.wait_for_log("API:")
    else:
        sandbox.spawn(installed("moto_server"), "-H", "127.0.0.1", "-p", port).wait_for_log("Running on")
    return f"http://127.0.0.1:{port}"


@pytest.mark.parametrize("tool", ["rclone", "restic"])
def test_the_recipe_of_the_guide_leads_from_a_lost_host_to_a_serving_cluster(sandbox, tool):
    installed(tool)
    sandbox.path("password").write_text("only for this test")
    env = {"PATH": f"{OURS.folder}:{os.environ['PATH']}", "HOME": str(sandbox.folder), "KEY": "test-key", "SECRET": "test-secret", "BUCKET": "etcd",
           "PASSWORD": "only for this test", "AWS_CA_BUNDLE": "", "AWS_EC2_METADATA_DISABLED": "true", "RESTIC_REPOSITORY": str(sandbox.path("repository")),
           "RESTIC_PASSWORD_FILE": str(sandbox.path("password")), "BACKUP_DIR": str(sandbox.path("backups")), "ARCHIVE": str(sandbox.path("fetched")),
           "COPY": str(sandbox.path("copy"))}
    steps = {block.section: block.commands for block in blocks_of("doc/backup.md")}
    set_up = steps["Copy them off the host"]
    prove, fetch = (steps["Test the copy"], steps["Fetch the copy"]) if tool == "rclone" else steps["Reference"].splitlines()
    if tool == "rclone":
        env["S3"] = start_s3(sandbox, env["KEY"], env["SECRET"])
    run("sh", "-ec", set_up if tool == "rclone" else re.search(r"`(restic init)`", GUIDE)[1], env=env)
    command = re.search(rf"`--backup-ship-command='({tool} .*?)'`", GUIDE)[1]
    member, directory = archiving(sandbox, f"--backup-ship-command={command}", "--backup-ship-interval=1s", env=env)
    revision = member.client.put(b"key", b"a secret value").header.revision
    expected = state_of(member)
    wait_for("the change has been shipped", lambda: list(directory.glob(f".shipped/*-{revision:012}-*.zst")), pause=0.2)
    member.kill()
    run("sh", "-ec", prove, env=env)
    shutil.rmtree(directory)
    shutil.rmtree(member.data)
    run("sh", "-ec", fetch, env=env)
    etcdutl("verify", env["ARCHIVE"], "--max-age=1h")
    if tool == "rclone":
        assert "archive" not in run("rclone", "lsf", "-R", "s3:etcd", env=env).stdout
    cluster = sandbox.cluster(3)
    flags = ["--initial-cluster", ",".join(f"{one}={one.peer_url}" for one in cluster), "--bump-revision=0"]
    for one in cluster:
        said = etcdutl("restore", "--from", env["ARCHIVE"], *flags, f"--data-dir={one.data}", f"--name={one}", f"--initial-advertise-peer-urls={one.peer_url}")
        flags[2:] = said.stdout.split()[-2:]
    assert [state_of(one) for one in cluster.start()] == [expected] * 3


# ---- earlier releases ----

@pytest.mark.parametrize("version", [1, 2], ids=["ea46e15d", "095f0506"])
def test_an_archive_of_an_earlier_release_is_restored_and_continued(sandbox, version):
    """The fixture has a member's data and --backup-dir, and the directory of `backup follow`, as that release left them."""
    with tarfile.open(SOURCE / f"tests/storage/archive-format-{version}.tar.xz") as packed:
        packed.extractall(sandbox.path("old"))
    data, backups, followed = (sandbox.path("old") / name for name in ("data", "backups", "followed"))
    then, spare = sandbox.path("old/time-of-revision-3").read_text().strip(), sandbox.member(*ALONE)

    def check(last):
        for directory in backups, followed:
            assert [span["lastRevision"] for span in verify(directory)["spans"]] == [4 + len(last) - 1]
            for target, keys in ([f"--at={then}"], ["one", "two"]), (["--rev=2"], ["one"]), ([], last):
                restore(spare, directory, *target)
                assert keys_in(spare.data) == keys

    check(["three", "two"])
    member = sandbox.member(*ALONE, f"--backup-dir={backups}")
    shutil.move(data, member.data)
    follower = sandbox.spawn(*member.start().ctl_command("backup", "follow", followed))
    member.client.put(b"zero")
    wait_until_archived(member)
    wait_for("the client has it", lambda: "zero" in keys_in(followed), pause=0.3)
    follower.process.send_signal(signal.SIGINT)
    assert follower.ended() == 0
    expected = state_of(member)
    member.stop()
    check(["three", "two", "zero"])
    assert restored_state(spare, backups) == expected
    assert not list(backups.glob("archive/*/*.changes"))
