"""Members that do not answer, that do not belong, or whose data differs."""
import json
import os
import re
import tarfile
from types import SimpleNamespace

import pytest
from diagnosis import MIB, comes, faults, first_is, goes, run_next
from harness.client import rpc
from harness.programs import ETCD35, LAST_RELEASE, LAST_VERSION, OURS, built, installed, run
from harness.waiting import wait_for


def test_follower_killed(cluster):
    victim, other = cluster.followers()
    victim.kill()
    first_is("member-down", cluster, health="DEGRADED", says=victim.name)
    first_is("member-down", [other], says=victim.name)
    victim.start()
    goes("member-down", cluster)


def test_leader_killed(cluster):
    victim = cluster.leader()
    victim.kill()
    cluster.leader()
    first_is("member-down", cluster, health="DEGRADED", says=victim.name)
    victim.start()
    goes("member-down", cluster)


def test_member_stopped(cluster):
    victim = cluster.followers()[0]
    victim.freeze()
    first_is("member-hangs", cluster, health="DEGRADED", says=victim.name)
    victim.thaw()
    goes("member-hangs", cluster)


def test_quorum_lost(cluster):
    survivor, *victims = cluster
    for victim in victims:
        victim.kill()
    wait_for("the survivor has noticed", lambda: survivor.status().leader == 0)
    first_is("quorum-lost", cluster, health="CRITICAL", says="1 of 3")
    first_is("quorum-lost", [survivor], health="CRITICAL", says="1 of 3")
    survivor.kill()
    cluster.start()
    wait_for("one may fail again", lambda: (report := goes("quorum-lost", cluster))["can_write"] and report["may_fail"] == 1)


def test_quorum_lost_by_a_member_that_is_down_and_one_that_hangs(cluster):
    survivor, down, hanging = cluster
    down.kill()
    hanging.freeze()
    wait_for("the survivor has noticed", lambda: survivor.status().leader == 0)
    finding = first_is("quorum-lost", cluster, health="CRITICAL")
    assert finding["advice"].index(down.name) < finding["advice"].index(hanging.name)


@pytest.mark.quick
def test_nothing_reachable(sandbox):
    first_is("nothing-reachable", sandbox.cluster(), health="UNKNOWN")


def test_two_clusters(cluster, sandbox, release):
    other = sandbox.member(release=release).start()
    first_is("two-clusters", [*cluster, other], health="CRITICAL", says=other.endpoint)
    first_is("two-clusters", [other, *cluster], says=other.endpoint)
    goes("two-clusters", cluster)


def test_a_member_that_has_founded_its_own_cluster_is_to_be_stopped(cluster):
    stray = cluster.followers()[0]
    stray.kill()
    stray.data, stray.initial_cluster = stray.data.with_name("empty"), None
    stray.start()
    finding = first_is("two-clusters.stray", [*cluster.others(stray), stray], health="CRITICAL")
    assert finding["member"] == stray.name and finding["do"].startswith("stop the etcd at")


def test_removed_behind_a_cut(sandbox, release):
    cluster = sandbox.cluster([release] * 3, "--strict-reconfig-check=false", network=sandbox.network()).start()
    victim, other = cluster.followers()
    victim_id = victim.id()
    cluster.cut(victim)
    cluster.change(lambda client: client.member_remove(ID=victim_id), other)
    wait_for("it has noticed the cut", lambda: victim.status().leader == 0)
    first_is("member-removed", [victim, *cluster.others(victim)], health="DEGRADED", says=victim.address)


@pytest.mark.parametrize("is_down", [True, False], ids=["down", "running"])
def test_only_the_endpoint_of_a_removed_member_is_called_removed(sandbox, is_down):
    cluster = sandbox.cluster(3, "--strict-reconfig-check=false", network=sandbox.network()).start()
    victim = cluster.followers()[0]
    victim_id = victim.id()
    if is_down:
        victim.kill()
    cluster.remove(victim, member_id=victim_id)
    first_is("member-removed", [*cluster, victim], says=victim.address)
    mistyped = SimpleNamespace(endpoint=victim.endpoint[:-1])
    first_is("endpoint-dead", [*cluster, mistyped], says=mistyped.endpoint)


def test_forced_start_behind_a_cut(sandbox, release):
    """Each side has its own member list, and either may be asked first."""
    cluster = sandbox.cluster([release] * 3, network=sandbox.network()).start()
    victim = cluster.followers()[0]
    victim.stop()
    cluster.cut(victim)
    victim.start("--force-new-cluster")
    for members in [victim, *cluster.others(victim)], [*cluster.others(victim), victim]:
        comes(members, says="two-leaders")
        assert first_is("two-leaders", members, health="CRITICAL")["member"] == victim.name


def test_added_and_never_started(cluster, sandbox):
    """The step is to start it. The alternative, its removal, must pass --strict-reconfig-check, which is on by default."""
    cluster.add(f"http://127.0.0.1:{sandbox.port()}")
    finding = first_is("member-unstarted", cluster, health="DEGRADED")
    assert finding["next"] is None and "remove" not in finding["do"]
    cluster[0].ctl(*finding["advice"].split("`")[1].split()[1:])
    goes("member-unstarted", cluster)


@pytest.mark.soak
def test_learner_left(cluster, release):
    learner = cluster.join(release=release, learner=True)
    comes(cluster, says="learner-ready")
    run_next(first_is("learner-ready", cluster, says=learner.name), cluster[0])
    goes("learner-ready", cluster)


def test_a_learner_that_a_context_declares_a_standby_is_quiet(sandbox):
    cluster = sandbox.cluster(1).start()
    learner = cluster.join(learner=True)
    comes([cluster[0]], says="learner-ready")
    environment = {"XDG_CONFIG_HOME": str(sandbox.folder)}
    run(OURS.etcdctl, "context", "set", "prod", f"--endpoints={cluster[0].endpoint}", f"--standby-members={learner.name}", env=environment)
    for words in (OURS.etcdctl, "diagnose", "-w", "json"), (OURS.etcdtop, "--once", "-o", "json"):
        report = json.loads(run(*words, "--context=prod", env=environment, status=None).stdout)
        assert len(report["members"]) == 2 and not faults(report)


@pytest.mark.soak
def test_even_voters(sandbox, release):
    cluster = sandbox.cluster([release] * 4).start()
    first_is("even-voters", cluster, says="4 voters")
    cluster.remove(cluster.followers()[0])
    goes("even-voters", cluster)


@pytest.mark.soak
def test_mixed_versions(sandbox):
    first_is("versions-mixed", sandbox.cluster([OURS, OURS, ETCD35]).start(), says="2 of 3 done")


@pytest.mark.soak
def test_a_half_done_upgrade_from_our_last_release(sandbox):
    if LAST_VERSION in run(OURS.etcd, "--version").stdout:
        pytest.skip("the next release has no number yet")
    first_is("versions-mixed", sandbox.cluster([OURS, LAST_RELEASE, LAST_RELEASE]).start(), says="1 of 3 done")


@pytest.mark.soak
def test_version_held_back(sandbox):
    member = sandbox.member("--max-cluster-version=3.6").start()
    goes("version-held-back", [member])
    member.ctl("downgrade", "enable", "3.5")
    comes([member])
    run_next(first_is("version-held-back", [member]), member)
    goes("version-held-back", [member])


@pytest.mark.soak
def test_leader_flapping(cluster):
    for _ in range(6):
        cluster.move_leader(cluster.followers()[0])
    first_is("leader-flaps.moved", cluster, health="DEGRADED")
    for member in cluster:  # resets the counters; otherwise this would take ten quiet minutes
        member.kill()
    goes("leader-flaps", cluster.start())


def test_data_differs(sandbox):
    cluster = sandbox.cluster().start()
    client, victim, tool = cluster[0].client, cluster[2], built("tests/bolt/bolt_tool")
    client.fill((b"key/%02d" % number, b"value") for number in range(40))
    client.compact(client.revision() - 10)
    client.put(b"last", b"value")  # who has this has the compaction
    cluster.catch_up()
    victim.stop()
    key, value = run(tool, "dump", victim.db, "key").stdout.splitlines()[-1].split(" ")
    run(tool, "put", victim.db, "key", key, f"{value[:-2]}{int(value[-2:], 16) ^ 1:02x}")
    victim.start("--corrupt-check-time=1h")  # or it would heal
    assert "replace" not in first_is("hashes-differ", cluster, says=victim.name)["advice"]
    alarm = {"memberID": victim.id(), "alarm": rpc.CORRUPT}
    client.alarm(action=rpc.AlarmRequest.ACTIVATE, **alarm)
    first_is("corrupt", cluster, health="CRITICAL", says=victim.name)
    client.alarm(action=rpc.AlarmRequest.DEACTIVATE, **alarm)
    goes("corrupt", cluster)


def test_etcdctl_diagnoses_by_the_same_rules_and_bundles_no_values(cluster, sandbox):
    asked, victim, archive = cluster.leader(), cluster.followers()[0], sandbox.path("bundle.tar.gz")
    wait_for("all is well", lambda: asked.ctl("diagnose", status=None).returncode == 0)
    asked.client.put(b"key", b"a-value-that-nobody-needs-to-see")
    victim.kill()
    text = asked.ctl("diagnose", status=1).stdout
    assert "[member-down" in text
    verdict, signs, *rest = text.split("\n\n")
    assert len(signs.splitlines()) == 1 + 3  # a heading, and the members
    assert len([line for line in "\n\n".join([verdict, *rest]).splitlines() if "itself held up" not in line]) <= 10
    assert victim.endpoint in asked.ctl("diagnose", "--verbose", status=1).stdout
    assert asked.ctl("diagnose", "--explain", "member-down").stdout.startswith("member-down ")
    assert "--explain all" in asked.ctl("diagnose", "--explain", "nonsense", status=None).stderr
    assert faults(json.loads(asked.ctl("diagnose", "-w", "json", status=1).stdout))[0]["id"] == "member-down"
    asked.ctl("bundle", archive)
    with tarfile.open(archive) as packed:
        files = {entry.name.split("/", 1)[1]: packed.extractfile(entry).read() for entry in packed}
    assert faults(json.loads(files["report.json"]))[0]["id"] == "member-down"
    assert b"\tDOWN\t" in files["facts.tsv"]
    assert len([name for name in files if name.endswith("metrics.txt")]) == 2
    assert [name for name, content in files.items() if b"nobody-needs-to-see" in content] == []
    asked.ctl("bundle", archive, status=1)  # it overwrites no file


@pytest.mark.soak
def test_learner_catches_up(sandbox):
    """It has no name yet, like a member that was never started, and must not be removed."""
    cluster = sandbox.cluster(1, "--snapshot-count=10", "--snapshot-catchup-entries=5", network=sandbox.network()).start()
    for number in range(40):
        cluster[0].client.put(b"%d" % number, os.urandom(MIB // 2))
    learner = cluster.admit(learner=True)
    run(installed("tc"), "qdisc", "add", "dev", learner.place.link.other, "root", "tbf", "rate", "8mbit", "burst", "64k",
        "latency", "50ms")
    learner.spawn()
    cluster[0].wait_for_log("sending database snapshot")
    assert "remove" not in str(first_is("member-joining", [cluster[0]]))


def test_printed_commands_run_whatever_the_environment_says(cluster, sandbox):
    """etcdctl refuses a flag whose variable is set. An endpoint of another cluster makes the command need --endpoints."""
    stranger = sandbox.member().start()
    environment = {"ETCDCTL_ENDPOINTS": f"{cluster.endpoints},{stranger.endpoint}", "PATH": f"{OURS.folder}:{os.environ['PATH']}"}
    commands = re.findall(r"(?m)^ +next +(.*)$", run(OURS.etcdctl, "diagnose", env=environment, status=1).stdout)
    assert any(" --endpoints=" in command for command in commands)
    for command in commands:
        run("sh", "-c", command, env=environment)
