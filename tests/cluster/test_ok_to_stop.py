"""etcdctl member ok-to-stop, and the procedures of the manual that rest on it."""
import json
import time
from pathlib import Path

import pytest
from harness import users
from harness.certificates import Authority, Security
from harness.client import rpc
from harness.guides import Reader, blocks_of
from harness.programs import ETCD35, LAST_RELEASE, OURS, run
from harness.waiting import wait_for


def ask(member, *words, **options):
    """Reserves nothing, unless the words say so."""
    return json.loads(member.ctl("member", "ok-to-stop", "-w", "json", "--reserve=false", *words, **options).stdout)


def test_only_what_the_quorum_can_spare_may_stop(sandbox, cluster):
    first, _, third = cluster
    assert ask(first, status=1, env=sandbox.host_with(first, third))["members"] == ["m1", "m3"]
    Reader(sandbox, ETCDCTL_ENDPOINTS=first.endpoint).follow(blocks_of("doc/members.md"))
    assert "m2 has reserved" in str(ask(first, "m3", status=1)["reasons"])
    first.ctl("del", "/cetcd/ok-to-stop")
    assert "the members are m1" in first.ctl("member", "ok-to-stop", "m9", status=128).stderr
    third.kill()
    cluster.leader()
    assert ask(first, "m3", "--wait=1m", status=0)["remaining"] == ["m1", "m2"]
    waiting = sandbox.spawn(*first.ctl_command("member", "ok-to-stop", "m2", "--wait=2m"))
    waiting.wait_for_log("m3 is down")
    third.start()
    assert waiting.ended() == 0


@pytest.mark.quick
def test_a_member_that_is_listed_at_its_client_port_does_not_count(cluster):
    first, second, _ = cluster
    wait_for("the update", lambda: first.ctl("member", "update", "m2", f"--peer-urls={second.endpoint}", status=None).returncode == 0, pause=0.5)
    assert "404" in str(ask(first, "m2", status=1)["reasons"])


def test_half_a_rotation_of_the_ca_lets_nobody_stop(sandbox):
    old, new = (Authority(str(sandbox.folder), name) for name in ("old", "new"))
    both = Path(old.certificate).read_text() + Path(new.certificate).read_text()
    cluster = sandbox.cluster(0)
    for name in "m1", "m2", "m3":
        cluster.settings["security"] = Security(old, old.issue(name, names="IP:127.0.0.1"), clients=False, peers=True)
        sandbox.path(f"{name}.trust").write_text(Path(old.certificate).read_text() if name == "m3" else both)
        cluster.new_member(name=name).flags.append(f"--peer-trusted-ca-file={sandbox.path(f'{name}.trust')}")
    for member in cluster:
        member.initial_cluster = cluster.initial_cluster()
    first, second, _ = cluster.start()
    ask(first, "m1", "--wait=1m", status=0)
    for member in first, second:
        member.security.server.replace(new.issue(member.name, names="IP:127.0.0.1"))

    assert "m3 could not come back" in str(ask(first, "m3", status=1)["reasons"])
    answer = ask(first, "m1", status=1)
    assert answer["remaining"] == ["m2"]
    assert "unknown authority" in str(answer["reasons"])
    assert json.loads(first.ctl("diagnose", "-w", "json", status=1).stdout)["may_fail"] == 0
    sandbox.path("m3.trust").write_text(both)
    assert ask(first, "m3", "--wait=1m", status=0)["not_checked"] == []


@pytest.mark.soak
def test_on_etcd_it_says_what_it_cannot_know(sandbox):
    cluster = sandbox.cluster([ETCD35] * 3).start()
    one, other = cluster.followers()
    assert len(ask(one, one.name, "--wait=1m", status=0)["not_checked"]) == 3
    other.kill()
    assert ask(one, one.name, status=1)["answer"] == "no"


def test_on_etcd_an_early_finding_does_not_end_the_watch_of_the_links(sandbox):
    cluster = sandbox.cluster([ETCD35] * 3).start()
    leader = cluster.leader()
    ask(leader, leader.name, "--wait=1m")
    leader.client.alarm(action=rpc.AlarmRequest.ACTIVATE, memberID=leader.id(), alarm=rpc.NOSPACE)
    assert ask(leader, leader.name)["reasons"] == []
    assert "takes no reservation" in leader.ctl("member", "ok-to-stop", leader.name).stdout


@pytest.mark.soak
def test_going_back_to_the_last_release(sandbox):
    cluster = sandbox.cluster([OURS] * 3, "--snapshot-count=10").start()
    prepare, each = blocks_of("doc/upgrade.md")
    ask(cluster[0], "m1", "--wait=1m", status=0)
    Reader(sandbox, ETCDCTL_ENDPOINTS=cluster[0].endpoint).follow([prepare])
    assert sandbox.path("before-rollback.db").exists()
    for member in *cluster.followers(), cluster.leader():
        for number in range(30):
            member.client.put(f"{member}/{number}".encode(), b"value")
        Reader(sandbox, ETCDCTL_ENDPOINTS=cluster.endpoints, NAME=member.name).follow([each])
        member.stop()
        member.release = LAST_RELEASE
        member.start()
    assert cluster.catch_up() >= 91


@pytest.mark.parametrize("release", [OURS, ETCD35], ids=str)
def test_of_hosts_with_the_same_timer_one_gets_the_turn(sandbox, release):
    cluster = sandbox.cluster([release] * 3).start()
    ask(cluster[0], "m1", "--wait=1m")
    hooks = {member: sandbox.spawn(*member.ctl_command("member", "ok-to-stop", member.name, "--wait=6s")) for member in cluster}
    [winner] = [member for member, hook in hooks.items() if hook.ended() == 0]
    second, third = cluster.others(winner)
    assert "reserved the turn" in str(ask(second, second.name, status=1)["reasons"])

    winner.stop()
    winner.start()
    ask(second, second.name, "--reserve", "--reserve-for=2s", "--wait=1m")
    ask(third, third.name, "--reserve", "--wait=1m")

    third.kill()
    ask(second, third.name, "--reserve", "--wait=1m")
    third.start()
    ask(second, second.name, "--wait=1m")


def hidden_behind_the_first(sandbox):
    """A cluster in which only the first member's advertised client URL can be reached."""
    cluster = sandbox.cluster(3)
    for member in cluster.members[1:]:
        member.flags.append(f"--advertise-client-urls=http://127.0.0.1:{sandbox.port()}")
    return cluster.start()


def test_a_reservation_holds_and_ends_through_one_endpoint(sandbox):
    first, second, _ = hidden_behind_the_first(sandbox)
    wait_for("a restart can be told from this start", lambda: time.time() > second.metric("process_start_time_seconds") + 3)
    ask(first, "m2", "--reserve", "--wait=1m")
    assert "m2 has reserved" in str(ask(first, "m3", "--reserve", "--wait=3s", status=1)["reasons"])
    second.stop()
    second.start()
    ask(first, "m3", "--reserve", "--wait=1m")


def test_a_reservation_that_cannot_be_read_is_not_taken_for_none(cluster):
    first = cluster[0]
    users.enable(first).add_user("monitor", "secret")
    ask(first, "m3", "--user=monitor:secret", "--wait=1m")
    ask(first, "m2", "--user=root:rootpw", "--reserve", "--wait=1m")
    answer = ask(first, "m3", "--user=monitor:secret", status=1)
    assert answer["answer"] == "unknown" and "permission denied" in str(answer["reasons"])


def test_replace_does_not_take_a_hidden_member_for_a_lost_one(sandbox):
    cluster = sandbox.cluster(3)
    cluster[2].flags.append(f"--advertise-client-urls=http://127.0.0.1:{sandbox.port()}")
    first, _, third = cluster.start()
    ask(first, "m2", "--wait=1m")
    assert "--force" in first.ctl("member", "replace", "m3", "--no-wait", status=1).stderr
    third.kill()
    cluster.leader()
    first.ctl("member", "replace", "m3", "--no-wait")


def test_replace_does_not_take_one_broken_link_for_a_lost_member(sandbox):
    cluster = sandbox.cluster(3, network=sandbox.network()).start()
    first, second, third = cluster
    cluster.move_leader(second)
    cluster.cut(first, [third])
    cut_at = time.monotonic()
    wait_for("the first member's last report of the third is old", lambda: time.monotonic() > cut_at + 4)
    refusal = run(*first.place.command, *first.ctl_command("member", "replace", "m3", "--no-wait"), status=1)
    assert "is responding" in refusal.stderr
