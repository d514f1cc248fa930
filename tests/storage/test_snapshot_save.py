"""`snapshot save` has every acknowledged write and no deleted value, or fails."""
import pytest
from harness.programs import ETCD35, OURS, run
from harness.waiting import wait_for
from test_archive import ALONE, FAST, wait_until_archived, wait_until_followed


def value_in(path):
    return run(OURS.etcdctl, "--from", path, "get", "key", "--print-value-only").stdout.strip()


@pytest.mark.parametrize("release", [OURS, ETCD35], ids=str)
def test_a_member_or_learner_without_a_quorum_saves_only_on_request(sandbox, release):
    cluster, path = sandbox.cluster([release] * 2, *FAST, "--strict-reconfig-check=false").start(), sandbox.path("saved.db")
    learner = cluster.admit(release, learner=True).spawn()
    wait_for("the learner answers", lambda: learner.listens() and learner.id())
    for member in cluster[1], learner:
        cluster[0].client.put(b"key", member.name.encode())
        member.ctl("--command-timeout=60s", "snapshot", "save", path)
        assert value_in(path) == member.name

    cluster[0].kill()
    path.unlink()
    for member in cluster[1], learner:
        refusal = member.ctl("--command-timeout=1s", "snapshot", "save", path, status=5).stderr
        assert "--allow-stale" in refusal or "does not answer" in refusal
        assert not list(sandbox.folder.glob("saved.db*"))
    cluster[1].ctl("snapshot", "save", path, "--allow-stale")
    for command in ("endpoint", "status"), ("snapshot", "save", path):
        assert "unrecognized" not in learner.ctl(*command, env={"ETCDCTL_ALLOW_STALE": "true"}).stderr
    assert value_in(path) == learner.name


def store_and_forget_secrets(member):
    """The compaction is still under way when this returns."""
    member.client.fill((b"secret/%d" % number, b"SECRET" * 300) for number in range(40))
    member.client.compact_(revision=member.client.revision(), physical=True)  # commits
    member.client.delete(b"secret/", range_end=b"secret0")
    member.client.compact_(revision=member.client.put(b"key", b"kept").header.revision)


def test_no_kind_of_snapshot_has_compacted_values(sandbox):
    member, backups = sandbox.member(*ALONE), sandbox.path("backups")
    store_and_forget_secrets(member.start("--compaction-batch-limit=10", "--compaction-sleep-interval=100ms"))
    member.ctl("snapshot", "save", saved := sandbox.path("saved.db"))
    member.stop()
    assert b"SECRET" in member.db.read_bytes()

    wait_until_archived(member.start(f"--backup-dir={backups}", "--backup-interval=1h"))
    wait_for("a full backup and a base", lambda: list(backups.glob("*.db")) and list(backups.glob("archive/*/*.db")))
    run(OURS.etcdutl, "snapshot", "keep", "named", "--from", backups)
    for path in saved, *backups.rglob("*.db"):
        assert b"SECRET" not in path.read_bytes(), path
    assert value_in(saved) == "kept"
    assert not [path for path in (saved, backups, *backups.rglob("*")) if path.stat().st_mode & 0o077]


def test_the_tools_clear_the_free_pages_that_etcd_sends(sandbox):
    member, saved, followed = sandbox.member(*ALONE, release=ETCD35).start(), sandbox.path("saved.db"), sandbox.path("followed")
    store_and_forget_secrets(member)
    revision = member.client.put(b"other").header.revision
    member.client.compact_(revision=revision, physical=True)
    assert b"SECRET" in member.ctl("snapshot", "save", "-", text=False).stdout

    member.ctl("snapshot", "save", saved)
    sandbox.spawn(*member.ctl_command("backup", "follow", followed))
    wait_until_followed(followed, revision)
    for path in saved, next(followed.glob("archive/*/*.db")):
        assert b"SECRET" not in path.read_bytes()
        run(ETCD35.etcdutl, "snapshot", "restore", path, f"--data-dir={sandbox.path(path.name + '.etcd')}")
        assert value_in(sandbox.path(path.name + ".etcd")) == "kept"
