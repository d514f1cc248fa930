"""etcdtop on stored data instead of a cluster."""
import pytest
from harness.programs import OURS, run
from harness.terminal import ENTER, like
from harness.waiting import wait_for


@pytest.mark.quick
def test_a_snapshot_is_browsed_without_its_cluster(sandbox, terminal, member):
    lease = member.client.grant(600).ID
    member.client.put(b"k", b"first")
    member.client.put(b"k", b"second", lease=lease)
    member.ctl("snapshot", "save", sandbox.path("s.db"))
    asked = member.metric("grpc_server_started_total", grpc_method="Status")
    top = terminal(OURS.etcdtop, "--from", sandbox.path("s.db"), width=120)
    top.wait("all keys", like(r"s\.db  revisions \d to 3$"), "second", absent=("raft", "edit"))
    top.wait("10m left of 10m")
    top.pump(2)
    assert "10m left of 10m" in top.text()
    top.send("h").wait("first")
    top.send("q", "7").wait("the view raft needs a running cluster")
    top.send("9").wait(f"{lease:016x}")
    top.send(":get k --rev=2", ENTER).wait(":get k", "first")
    top.send(":del k", ENTER).wait("--read-only")
    assert top.send("q", "q").ended() == 0
    assert member.metric("grpc_server_started_total", grpc_method="Status") == asked
    assert "--from cannot be combined" in run(OURS.etcdtop, "--from", sandbox.path("s.db"), "--once", status=2).stderr


def test_the_deleted_keys_of_an_archive_are_found(sandbox, terminal, monkeypatch):
    member = sandbox.member(f"--backup-dir={sandbox.path('backups')}").start()
    wait_for("the archive has begun", lambda: list(sandbox.path("backups").glob("archive/*")))
    member.client.fill([(b"kept", b"1"), (b"lost", b"2")])
    member.client.delete(b"lost")
    revision = member.client.revision()
    member.stop()
    monkeypatch.chdir(sandbox.folder)
    top = terminal(OURS.etcdtop, "--from", "backups", width=120)
    top.wait("kept", f"backups  up to revision {revision}")
    top.send(",").wait(f"PAST rev {revision - 1}", like("lost +deleted"), absent=("b restore",))
    top.send("z").wait("kept", absent=("lost",))
    top.send("4").wait(like(rf"watch .* revision {revision} .*backups"))
