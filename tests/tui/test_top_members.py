"""etcdtop's list of members, a member's page, and the jobs that change the membership."""
import re
import shutil

import pytest
from harness.programs import ETCD35, OURS, built
from harness.terminal import ENTER, TAB, like


def show_members(etcdtop, cluster, **settings):
    top = etcdtop("-d", "300ms", on=cluster.endpoints, **settings)
    top.wait("m3")
    top.send("6").wait("MAY STOP", "ADDRESS")
    return top


def roles(member):
    """Whether each member is a learner, by its name."""
    rows = [line.split(", ") for line in member.ctl("member", "list").stdout.splitlines()]
    return {row[2]: row[5] == "true" for row in rows}


@pytest.mark.parametrize("release", [OURS, ETCD35], ids=["ours", "etcd"])
def test_a_dead_member_is_replaced_without_any_syntax(etcdtop, sandbox, release):
    cluster = sandbox.cluster([release] * 3).start()
    cluster.move_leader(cluster[0])
    lost, old_id = cluster[2], cluster[2].id()
    top = show_members(etcdtop, cluster)
    top.wait(like("m3 +follower +ok"))
    top.send("G").wait("x remove  L lead")
    top.send("g", "%").wait("this member is still running")
    lost.kill()
    shutil.rmtree(lost.data)

    top.wait("m3 does not answer. If it is lost, select it and press % to replace it.")
    top.send("G").wait(like("finding +→ m3 "))
    top.send(TAB, "j", ENTER).wait("members › m3 › triage", like("▸.*m3"), absent="not in the list")
    top.send("q", TAB, "g").wait(like("▸m1 "))
    top.send("%").wait("select the one that does not answer", like("▸m1 "), absent="peer URL of the new")
    top.send("G", "%").wait("peer URL of the new m3", lost.peer_url, like("▸m3 "))
    top.send(ENTER).wait(like("Remove member m3 .*and add it again"))
    top.send("y").until("a learner is added", lambda: roles(cluster[0]).get(""))
    lost.spawn("--initial-cluster-state=existing")
    top.until("it votes", lambda: roles(cluster[0]) == {"m1": False, "m2": False, "m3": False})
    assert lost.id() != old_id


def test_the_finding_about_a_dead_member_leads_to_its_replacement(etcdtop, cluster):
    cluster.move_leader(cluster[0])
    top = show_members(etcdtop, cluster)
    top.wait(like("m3 +follower +ok"))
    top.send("2").wait("F checks", absent="% replace")
    cluster[2].kill()
    top.wait(like("if it is lost +press % to replace it"), "% replace")
    top.send("%").wait("› members", like("▸m3 "), "peer URL of the new m3")


def test_the_endpoint_of_a_removed_member_says_so(etcdtop, cluster):
    lost, kept = cluster.followers()[0], cluster.leader()
    top = etcdtop(on=",".join(member.address for member in cluster))
    top.wait("HEALTHY")
    top.send("6").wait("MAY STOP")
    listed = kept.ctl("member", "list").stdout
    lost.kill()
    kept.ctl("member", "remove", re.search(rf"^(\w+), started, {lost.name},", listed, re.MULTILINE)[1])
    top.wait("voters 2", like(rf"{lost.name} +\S +removed"))
    top.send("1").wait(like(rf"{lost.name} .*removed"), absent="MAY STOP")


def test_may_stop_agrees_with_the_command(etcdtop, cluster):
    cluster.move_leader(cluster[0])
    top = show_members(etcdtop, cluster)
    top.wait(like("m1 .* yes"), like("m3 .* yes"), "yes: 2 voters left to count on; quorum 2")
    top.send(" ", " ", ":ok-to-stop", ENTER).wait("no: do not stop m1, m2")
    cluster[2].kill()
    top.send("q", "g").wait(like("m1 .* no: quorum needs it"), like("m3 .* yes"), "m3 is down or cut off")
    assert "yes: you may stop m3" in cluster[0].ctl("member", "ok-to-stop", "m3").stdout


def test_actions_take_the_marked_members(etcdtop, cluster):
    cluster.move_leader(cluster[1])
    top = show_members(etcdtop, cluster, width=140)
    top.wait(like("m1 .* yes"), like("m2 .*leader"), like("m3 .* yes"))
    top.send("g", " ", "x").wait("Remove member m1")
    top.send("n").wait("not done")
    top.send("g", " ", "j", " ", "k", "x").wait("remove: it takes one row")
    top.send("e").wait(like(r"lead +\(off: it takes one row"), "defragment the selected member")
    top.send("q", ":defrag", ENTER).wait(like(f"Defragment [^ ]*{cluster[0].address}, [^ ]*{cluster[2].address}\\?"))


def test_grow_suggests_a_name_and_goes_on_with_a_learner_that_has_not_started(etcdtop, cluster):
    new = cluster.admit(learner=True)
    top = show_members(etcdtop, cluster)
    top.wait(like("learner +not started"))
    top.send("G").wait("a shows its settings", like("may stop +it has not started"), absent="--endpoints")
    top.send("1", ":members add").wait("members: add")
    top.send(ENTER).wait(like("name of the new member.* m4"))
    top.send(ENTER).wait(new.peer_url, "has not started yet")
    top.send(ENTER)
    new.spawn()
    top.until("it votes", lambda: roles(cluster[0]).get("m4") is False)


def test_the_menu_finds_each_command_and_the_page_has_the_actions(etcdtop, cluster):
    cluster.move_leader(cluster[0])
    top = show_members(etcdtop, cluster, width=120, height=36)
    top.send("j", ENTER).wait("members › m2 › member", like("follows +→ m1"), "read latency ─")
    top.send(":move-leader").wait("member: lead")
    top.send("\x15", "lead", ENTER).wait("transfer leadership to m2?")
    top.send("y").wait(like("role +→ leader"))
    assert cluster.leader() is cluster[1]

    top.send("q")
    for command in "add", "remove", "replace", "defrag", "ok-to-stop":
        top.send(":", command).wait(f"members: {command}")
        top.send("\x03")


def test_a_flat_series_takes_one_line(etcdtop, member):
    top = etcdtop("-d", "200ms", on=member.address, width=120, height=50)
    top.wait("HEALTHY")
    top.send("7").wait(like("│ entries behind the leader +0 "), absent="╭ entries behind")
    member.client.fill([(b"k", b"v")] * 50)
    top.wait("╭ proposals/s")


def test_a_leader_has_an_age_only_if_its_election_was_seen(etcdtop, cluster):
    cluster.move_leader(cluster[0])
    top = etcdtop("-d", "200ms", on=cluster.endpoints)
    assert not re.search(r"leader m1 \(", top.wait("leader m1 ", "m3"))
    cluster.move_leader(cluster[1])
    top.wait(like(r"leader m2 \(\ds\)"))


def test_a_disk_that_hangs_in_a_quiet_cluster_is_not_counted_on(etcdtop, sandbox):
    cluster, delays = sandbox.cluster(3), sandbox.path("delays")
    delays.write_text("0 0")
    sandbox.defer(delays.write_text, "0 0")
    cluster[2].wrapper = [built("tests/bench/slow_sync"), delays]
    cluster.start().move_leader(cluster[1])
    top = show_members(etcdtop, cluster, width=250)
    top.wait(like("m1 .* yes"))

    delays.write_text("1000000 1000000")
    top.send("g", "x").wait("Afterwards 1 of 2 voters can be counted on: NO QUORUM is left")
    top.send("n").wait(like("m3 .* yes"), like(r"may stop +(not known|no): 1 voter left"))
