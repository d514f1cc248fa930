"""A member whose files are deleted, moved or replaced while it runs."""
import shutil

import grpc
import pytest
from harness import users
from harness.client import Client
from harness.programs import OURS, run
from harness.waiting import wait_for

pytestmark = pytest.mark.hostile

GONE = "cannot find the member's files"


def accepts_writes(member):
    try:
        with Client(member, timeout=1) as client:
            return bool(client.put(b"probe"))
    except grpc.RpcError:
        return False


def delete_directory(member):
    shutil.rmtree(member.data)


def delete_segments(member):
    for segment in (member.data / "member/wal").glob("*.wal"):
        segment.unlink()


def replace_directory(member):
    shutil.copytree(member.data.rename(f"{member.data}.old"), member.data)


def delete_database(member):
    member.db.unlink()


def lose_files(member, lose=delete_directory):
    member.freeze()  # or it may make new files meanwhile
    lose(member)
    member.thaw()
    member.wait_for_log(GONE)


@pytest.mark.parametrize("lose", [delete_directory, delete_segments, replace_directory, delete_database])
def test_the_only_member_refuses_writes_and_gives_a_snapshot_after_a_login(sandbox, lose):
    member, snapshot = sandbox.member("--snapshot-count=1", "--scrub-rate=0", "--confine=false").start(), sandbox.path("saved.db")
    member.client.put(b"precious")
    users.enable(member)
    lose_files(member, lose)

    assert "unfit" in member.ctl("--user=root:rootpw", "--command-timeout=1s", "put", "late", "x", status=1).stderr
    assert "precious" in member.ctl("--user=root:rootpw", "get", "precious").stdout
    member.ctl("--user=root:rootpw", "snapshot", "save", snapshot)
    assert run(OURS.etcdctl, "--from", snapshot, "get", "", "--prefix", "--keys-only").stdout.split() == ["precious"]
    assert member.http("/readyz").status == 503
    if lose is delete_directory:
        assert "can write: no" in member.ctl("--user=root:rootpw", "diagnose", status=None).stdout
        assert not member.data.exists()
    member.stop()
    assert '"fatal"' not in member.log()


def test_a_directory_that_takes_the_place_of_a_members_own_keeps_its_content(sandbox):
    def content():
        files = (path for path in member.data.rglob("*") if path.is_file())
        return {path: path.read_bytes() for path in files if not {"flight", "runs"} & {*path.parts}}  # only for diagnoses

    other = sandbox.member().start()
    other.ctl("config", "set", "log-level=error")
    other.stop()
    member = sandbox.member("--confine=false", f"--backup-dir={sandbox.path('backups')}").start()
    member.client.put(b"old")
    member.freeze()
    member.data.rename(sandbox.path("old"))
    other.data.rename(member.data)
    before = content()
    member.thaw()

    member.wait_for_log(GONE)
    assert "has not saved the change" in member.ctl("config", "set", "log-level=warn", status=None).stderr
    member.stop()
    assert content() == before


def test_the_scrub_renews_a_deleted_log(sandbox):
    member = sandbox.member("--scrub-rate=40000000").start()
    member.client.put(b"precious")
    delete_segments(member)
    member.wait_for_log("saved snapshot to disk")
    wait_for("it writes again", lambda: accepts_writes(member))
    member.kill()
    assert member.start().client.get(b"precious").count == 1


def test_a_member_without_files_leads_nobody_and_counts_toward_no_majority(sandbox, cluster):
    leader, (one, other) = cluster.leader(), cluster.followers()
    lose_files(leader, lambda member: member.data.rename(sandbox.path("moved")))
    wait_for("the others go on", lambda: leader.metric("etcd_server_is_leader") == 0 and accepts_writes(one))
    assert not accepts_writes(leader)

    other.stop()
    wait_for("one copy is too few", lambda: not accepts_writes(one))
    assert not accepts_writes(one)
    sandbox.path("moved").rename(leader.data)
    wait_for("the files are back", lambda: accepts_writes(leader))
