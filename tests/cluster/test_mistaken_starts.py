"""Starts that would split a cluster: a forgotten --force-new-cluster, and a restore without the members' names."""
import shutil

import pytest
from harness.programs import ETCD34, ETCD35, OURS, run
from harness.waiting import wait_for

FORCE = "--force-new-cluster"
IGNORED = "ignoring --force-new-cluster"


def member_count(member):
    return len(member.client.member_list_().members)


def test_a_forgotten_force_acts_again_only_with_two_voters_or_if_told_to(sandbox):
    cluster = sandbox.cluster(1).start()
    first = cluster[0]
    first.stop()
    first.start(FORCE)
    for number in 2, 3:
        first.ctl("member", "add", f"gone{number}", f"--peer-urls=http://127.0.0.1:{sandbox.port()}")
        first.kill()
        assert member_count(first.start(FORCE)) == 1

    second = cluster.admit().start()
    third = cluster.admit().start()
    first.stop()
    cluster.change(lambda client: client.put(b"paid"))
    second.kill()
    third.kill()
    first.spawn(FORCE).wait_for_log(IGNORED)
    second.start()
    assert first.wait_until_ready().client.get(b"paid").count == 1

    second.kill()
    first.stop()
    assert "ignores it" in check_config(first)
    assert "delete member/forced" in " ".join(run(OURS.etcdutl, "doctor", first.data).stdout.split())
    (first.data / "member/forced").unlink()
    assert "removes all other members" in check_config(first)
    assert member_count(first.start(FORCE)) == 1
    first.stop()
    first.start()
    assert not (first.data / "member/forced").exists()


def check_config(member):
    done = run(OURS.etcd, "--check-config", FORCE, f"--data-dir={member.data}", status=None)
    return done.stdout + done.stderr


def restored_without_names(sandbox, *tools):
    source, snapshot = sandbox.member().start(), sandbox.path("backup.db")
    source.client.put(b"key")
    source.ctl("snapshot", "save", snapshot)
    source.stop()
    cluster = sandbox.cluster(len(tools))
    for member, tool in zip(cluster, tools, strict=True):
        shutil.rmtree(member.data, ignore_errors=True)
        run(tool, "snapshot", "restore", snapshot, f"--data-dir={member.data}")
    return cluster


@pytest.mark.parametrize("release", [OURS, ETCD35, ETCD34], ids=str)
def test_of_members_restored_without_names_only_one_serves(sandbox, release):
    first, second = restored_without_names(sandbox, release.etcdctl, release.etcdctl)
    first.start()
    said = second.start_refused()
    assert f"another cluster answers at {first.peer_url}" in said and '"fatal"' not in said

    first.stop()
    second.start()
    assert "another cluster answers" in first.start_refused()
    assert first.start(f"--initial-cluster={first}={first.peer_url}").client.get(b"key").count == 1


def test_they_do_not_all_serve_if_they_start_together(sandbox):
    cluster = restored_without_names(sandbox, *[OURS.etcdutl] * 3)
    for member in cluster:
        member.spawn()
    verdicts = "another cluster answers", "ready to serve client requests"
    wait_for("each has decided", lambda: all(any(text in member.log() for text in verdicts) for member in cluster))
    refused = [member for member in cluster if verdicts[0] in member.log()]
    assert len(refused) >= 2 and all(member.ended() == 1 for member in refused)


def test_a_restored_member_that_has_grown_ignores_strangers(sandbox):
    first, stranger = restored_without_names(sandbox, OURS.etcdutl, OURS.etcdutl)
    first.start().ctl("member", "add", "new", "--learner", f"--peer-urls=http://127.0.0.1:{sandbox.port()}")
    first.kill()
    stranger.start()
    assert first.start().client.get(b"key").count == 1
