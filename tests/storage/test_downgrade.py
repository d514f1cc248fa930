"""A new cluster starts at our version, and its operator takes it back to etcd 3.5 and forward again.
In a cluster that is at 3.7, our members present themselves as members of that version."""
import json

import pytest
from harness.programs import BUILD, ETCD35, OURS, run
from harness.users import enable
from harness.waiting import wait_for
from stored_state import endpoint_status, snap_files

QUICK = "--downgrade-check-time=200ms"
STABLE = "--election-timeout=4000"
ADVICE = '"option":"--max-cluster-version=3.6"'


def version(member):
    return json.loads(member.http("/version").text)


def all_say(members, expected, downgrading=False):
    """Waits for this version of the cluster and of the storage."""
    def says(member):
        if version(member)["etcdcluster"] != expected:
            return False
        status = endpoint_status(member)
        return (status["storageVersion"], status["downgradeInfo"].get("enabled", False)) == (expected, downgrading)
    for member in members:
        wait_for(f"{member} is at {expected}, downgrading: {downgrading}", lambda member=member: says(member), pause=0.1)


def replace(members, release, *flags):
    """In turn, but it waits only after the last one: alone, they may have no quorum."""
    for member in members:
        member.stop()
        member.release, member.flags = release, list(flags)
        member.spawn()
    for member in members:
        member.wait_until_ready()


def test_a_leader_that_stops_does_not_hand_over_to_a_member_that_has_just_started(sandbox):
    """That may be an etcd 3.5, which as the leader would end a downgrade too early."""
    cluster = sandbox.cluster(3, STABLE).start()
    leader = cluster.leader()
    fresh, settled = sorted(cluster.others(leader), key=lambda member: member.id())
    replace([fresh], OURS, STABLE)
    leader.client.put(b"key")
    cluster.catch_up()
    leader.stop()
    assert [record["transferee-member-id"] for record in leader.records("leadership transfer starting")] == [f"{settled.id():x}"]


def test_a_cluster_goes_back_to_etcd_3_5_and_forward_again(sandbox):
    cluster = sandbox.cluster(3, QUICK, STABLE).start()
    all_say(cluster, "3.6.0")
    cluster[0].ctl("downgrade", "enable", "3.5")
    all_say(cluster, "3.5.0", downgrading=True)
    for member in cluster:
        member.wait_for_log("The server is ready to downgrade")
    last = cluster.leader()
    for member in cluster.others(last) * 2:  # one at a time, so that the leader keeps its quorum
        replace([member], ETCD35, STABLE)
    all_say([last], "3.5.0", downgrading=True)
    for member in cluster.others(last):
        replace([member], OURS, QUICK)
    all_say(cluster, "3.5.0", downgrading=True)

    replace(cluster, ETCD35, "--experimental-downgrade-check-time=200ms")
    wait_for("the downgrade ends", lambda: any("the cluster has been downgraded" in member.log() for member in cluster))
    wait_for("its end is committed", lambda: last.http("/downgrade/enabled", port=last.peer_port).text == "false")
    advised = {member: member.log().count(ADVICE) for member in cluster}
    replace(cluster, OURS, QUICK)
    all_say(cluster, "3.5.0")
    for member in cluster:
        member.wait_for_log(ADVICE, times=advised[member] + 1)
    replace(cluster, OURS, QUICK, "--max-cluster-version=3.6")
    all_say(cluster, "3.6.0")


def test_a_downgrade_that_is_canceled_while_a_member_is_down_says_what_raises_the_version(sandbox):
    first, second, down = cluster = sandbox.cluster(3, QUICK).start()
    all_say(cluster, "3.6.0")
    down.ctl("downgrade", "enable", "3.5")
    all_say(cluster, "3.5.0", downgrading=True)
    for member in cluster:
        member.kill()  # so that the others forget its version at once
    second.spawn()
    first.start().ctl("downgrade", "cancel")
    first.wait_for_log(ADVICE)


def test_members_follow_a_cluster_at_3_7_and_its_downgrade(sandbox):
    cluster = sandbox.cluster(2, QUICK, "--max-cluster-version=3.7", "--strict-reconfig-check=false").start()
    all_say(cluster, "3.7.0")
    cluster.flags = [QUICK]
    cluster.join()
    replace(cluster, OURS, QUICK)
    all_say(cluster, "3.7.0")
    assert {version(member)["etcdserver"] for member in cluster} == {"3.7.1"}
    cluster[0].ctl("downgrade", "enable", "3.6")
    all_say(cluster, "3.6.0", downgrading=True)
    replace(cluster, OURS, QUICK)
    all_say(cluster, "3.6.0")
    assert {version(member)["etcdserver"] for member in cluster} == {"3.6.14"}


@pytest.mark.parametrize(("setting", "release"), [("", "3.6.14"), ("3.5", "3.6.14"), ("x", "3.6.14"), ("3.7", "3.7.1")])
@pytest.mark.quick
def test_one_setting_decides_which_release_every_program_reports(setting, release):
    environment = {"ETCD_MAX_CLUSTER_VERSION": setting}
    assert f"etcd Version: {release}\n" in run(BUILD / "etcd", "--version", env=environment).stdout
    assert f"etcd Version: {release}\n" in run(BUILD / "etcd", f"--max-cluster-version={setting}", "--version").stdout
    for program, argument in ("etcdctl", "version"), ("etcdutl", "version"), ("etcdtop", "--version"):
        assert f"version: {release}\nAPI version: {release[:3]}\n" in run(BUILD / program, argument, env=environment).stdout


def test_member_commands_write_hexadecimal_ids_at_3_7(sandbox):
    member = sandbox.member().start()

    def ask(setting, *words):
        return json.loads(member.ctl("member", *words, "--hex", "-w", "json", env={"ETCD_MAX_CLUSTER_VERSION": setting}).stdout)

    added = ask("3.7", "add", "new", "--learner", "--peer-urls=http://127.0.0.1:1")
    learner = {"ID": added["member"]["ID"], "peerURLs": ["http://127.0.0.1:1"], "isLearner": True}
    assert added["member"] == learner and learner in added["members"]
    assert learner in ask("3.7", "list")["members"]
    assert {"ID": learner["ID"], "name": "", "peerURLs": learner["peerURLs"], "clientURLs": None} in ask("", "list")["members"]
    assert int(learner["ID"], 16) in [each["ID"] for each in ask("", "update", learner["ID"], "--peer-urls=http://127.0.0.1:2")["members"]]
    assert [each["ID"] for each in ask("3.7", "remove", learner["ID"])["members"]] == [added["header"]["member_id"]]


def test_tables_and_watches_are_printed_as_at_3_7(sandbox):
    member, later = sandbox.member().start(), {"ETCD_MAX_CLUSTER_VERSION": "3.7"}
    table = member.ctl("member", "list", "-w", "table", env=later).stdout
    assert [line[0] + line[-1] for line in table.splitlines()] == ["┌┐", "││", "├┤", "││", "└┘"]
    assert table.translate(str.maketrans("─│┌┬┐├┼┤└┴┘", "-|" + "+" * 9)) == member.ctl("member", "list", "-w", "table").stdout

    member.client.put(b"k", b"v")
    member.ctl("compaction", "2")
    canceled = json.loads(member.ctl("watch", "k", "--rev=1", "-w", "json", env=later, status=None).stdout)
    assert (canceled["Events"], canceled["CancelReason"]) == (None, "")


def test_migrate_reaches_3_7_only_with_the_setting(sandbox):
    member = sandbox.member().start()
    all_say([member], "3.6.0")
    member.stop()
    migrate = BUILD / "etcdutl", "migrate", f"--data-dir={member.data}", "--target-version=3.7"
    assert "is not supported" in run(*migrate, status=1).stderr
    run(*migrate, env={"ETCD_MAX_CLUSTER_VERSION": "3.7"})
    member.start().ctl("put", "key", "value")


def test_auth_status_needs_no_login_at_3_7(sandbox):
    member = sandbox.member("--max-cluster-version=3.7", "--bcrypt-cost=4").start()
    all_say([member], "3.7.0")
    enable(member)
    assert "Authentication Status: true" in member.ctl("auth", "status").stdout


@pytest.mark.parametrize("target", ["3.6", "3.7"])
def test_the_v2_entries_of_etcd_3_5_are_left_behind_when_the_version_rises(sandbox, target):
    """etcd 3.7 can neither replay them nor take them from a leader."""
    member, = cluster = sandbox.cluster([ETCD35]).start()
    replace(cluster, OURS)
    all_say(cluster, "3.5.0")
    assert snap_files(member) == []
    replace(cluster, OURS, f"--max-cluster-version={target}")
    all_say(cluster, f"{target}.0")
    assert snap_files(member)  # the version of the storage rises only after it
    assert "applied snapshot" in cluster.join().log()


def test_our_own_v2_entries_are_left_behind(sandbox):
    """At 3.4, members publish themselves in that format."""
    cluster = sandbox.cluster(1, "--max-cluster-version=3.4").start()
    all_say(cluster, "3.4.0")
    cluster.flags = []
    replace(cluster, OURS)
    replace(cluster, OURS, "--max-cluster-version=3.6")
    all_say(cluster, "3.6.0")
    assert "applied snapshot" in cluster.join().log()
