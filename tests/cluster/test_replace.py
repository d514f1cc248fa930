"""etcdctl member replace: its refusals, and going on after an interruption. doc/recovery.md's test has the plain case."""
import pytest
from harness.programs import ETCD35, OURS
from harness.waiting import wait_for


def names(member):
    return sorted(listed.name for listed in member.client.member_list_().members)


@pytest.mark.quick
def test_nothing_is_removed_without_need_or_without_a_quorum(sandbox, cluster):
    first, second, third = cluster
    assert "--force" in first.ctl("member", "replace", second.name, status=1).stderr
    assert "are m" in first.ctl("member", "replace", "nobody", status=128).stderr
    third.kill()
    cluster.leader()
    assert f"bring back {third.name}" in first.ctl("member", "replace", second.name, "--force", status=1).stderr
    assert names(first) == ["m1", "m2", "m3"]
    alone = sandbox.member().start()
    assert "only voting member" in alone.ctl("member", "replace", alone.name, status=1).stderr


@pytest.mark.parametrize("release", [OURS, ETCD35])
def test_a_replacement_goes_on_from_every_step(sandbox, release):
    cluster = sandbox.cluster([release] * 3).start()
    old, other = cluster.followers()
    other.client.put(b"key", b"value")
    old_id = old.id()
    old.kill()
    cluster.remove(old, member_id=old_id)
    new = cluster.new_member(release, name="new")
    assert "--peer-urls" in other.ctl("member", "replace", "new", status=128).stderr
    said = other.ctl("member", "replace", "new", f"--peer-urls={new.peer_url}", "--no-wait").stdout
    assert "2/4" in said
    again = other.ctl("member", "replace", "new", "--no-wait").stdout
    assert "2/4" not in again
    assert f"learner at {new.peer_url}, which has not started" in again
    assert "still a learner" in other.ctl("member", "replace", other.name, "--force", status=1).stderr
    new.initial_cluster = again.split("--initial-cluster ")[1].split()[0]
    wait_for("all know the learner", lambda: all(len(names(member)) == 3 for member in cluster.running()))
    new.spawn("--initial-cluster-state=existing")
    assert "is replaced" in other.ctl("member", "replace", "new").stdout
    assert new.wait_until_ready().client.get(b"key").count == 1
    assert "already been replaced" in other.ctl("member", "replace", "new", status=1).stderr
