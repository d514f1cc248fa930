"""Snapshots go into pipes, and come back from pipes and from gzip, onto volumes as they come."""
import bz2
import gzip
import lzma
import os

import pytest
from harness.programs import OURS, need_root, run
from stored_state import restore

pytestmark = pytest.mark.quick


@pytest.fixture(scope="module")
def source(module_sandbox):
    member = module_sandbox.member().start()
    member.client.fill((b"key/%d" % number, os.urandom(30000)) for number in range(40))
    return member


@pytest.fixture(scope="module")
def snapshot(source):
    return source.ctl("snapshot", "save", "-", text=False, cwd=source.sandbox.folder).stdout


def restore_words(file, member):
    return [OURS.etcdutl, "snapshot", "restore", file, f"--data-dir={member.data}"]


def test_a_dash_is_the_standard_output_unless_that_is_a_terminal(source, snapshot, terminal):
    assert not source.sandbox.path("-").exists()
    assert "40 keys" in run(OURS.etcdutl, "snapshot", "verify", "-", input=snapshot, text=False).stdout.decode()
    terminal(*source.ctl_command("snapshot", "save", "-")).wait("cannot write a snapshot to a terminal")


@pytest.mark.parametrize(("name", "pack"), [("-", bytes), ("/dev/stdin", gzip.compress), ("file", gzip.compress),
                                            ("-", lambda data: gzip.compress(data[:999]) + gzip.compress(data[999:]))])
def test_a_restore_reads_pipes_and_gzip(sandbox, source, snapshot, name, pack):
    member = sandbox.member()
    sandbox.path("file").write_bytes(pack(snapshot))
    run(*restore_words(name, member), input=pack(snapshot), text=False, cwd=sandbox.folder)
    assert member.start().client.everything().kvs == source.client.everything().kvs


@pytest.mark.parametrize(("spoil", "cause"), [
    (lambda data: lzma.compress(data, preset=0)[:-99], "is cut off"), (lambda data: bz2.compress(data)[:-99], "is cut off"),
    (lambda data: gzip.compress(data)[:-999], "is cut off"), (lambda data: b"", "is empty"),
    (lambda data: data[:9000] + bytes([data[9000] ^ 1]) + data[9001:], "expected sha256")])
def test_what_cannot_be_restored_from_a_pipe_is_named(sandbox, snapshot, spoil, cause):
    member = sandbox.member()
    assert cause in run(*restore_words("-", member), input=spoil(snapshot), text=False, status=1).stderr.decode()
    assert not member.data.exists()


def test_the_directory_of_a_running_member_is_refused(sandbox, source):
    assert "running member" in run(*restore_words(source.data, sandbox.member()), status=1).stderr


def test_commands_say_what_they_wait_for(sandbox, snapshot):
    os.mkfifo(sandbox.path("pipe"))
    restoring = sandbox.spawn(*restore_words(sandbox.path("pipe"), sandbox.member()))
    saving = sandbox.spawn(OURS.etcdctl, f"--endpoints=127.0.0.1:{sandbox.port()}", "snapshot", "save", sandbox.path("saved"))
    restoring.wait_for_log("waiting for the snapshot from")
    sandbox.path("pipe").write_bytes(snapshot)
    assert restoring.ended() == 0
    saving.wait_for_log("still waiting for the snapshot")
    assert "refused" in saving.records("still waiting for the snapshot")[0]["reason"]


def test_new_volumes_are_taken_as_they_come_and_keep_their_owner(sandbox, snapshot):
    need_root("give files away")
    wal = sandbox.path("wal")
    member = sandbox.member(f"--wal-dir={wal}")
    for volume in member.data, wal:
        (volume / "lost+found").mkdir(parents=True)
        os.chown(volume, 1234, 5678)
    sandbox.path("file").write_bytes(snapshot)
    restore(sandbox.path("file"), member, *member.flags)
    for path in *member.data.rglob("*"), *wal.rglob("*"):
        assert (path.stat().st_uid, path.stat().st_gid) == ((0, 0) if path.name == "lost+found" else (1234, 5678))
    assert member.start().client.everything(count_only=True).count == 40
