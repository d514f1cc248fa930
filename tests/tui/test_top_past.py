"""etcdtop on what the members' flight recorders have kept."""
import re
import time

import pytest
from harness import flight
from harness.programs import ETCD35, OURS, SOURCE
from harness.terminal import CLEAR, ENTER, like


def clock(seconds):
    return time.strftime("%H:%M:%S", time.gmtime(seconds))


def test_it_opens_with_full_charts_and_one_key_goes_back(etcdtop, member):
    flight.wait_for_samples(member, 3)
    member.client.put(b"k", b"first")
    leases = [member.client.grant(600).ID for _ in range(35)]
    then = flight.wait_for_samples(member, 3)
    flight.wait_for_samples(member)
    for lease in leases:
        member.client.revoke(lease)
    member.client.put(b"k", b"second")

    top = etcdtop(on=member.address, width=120, height=40, TZ="UTC")
    top.wait("rev 3")
    top.send("9").wait(like("leases ─+ 0–40"))
    top.send("1", "@", "noon", ENTER).wait("noon", absent=("PAST", "go back to"))
    top.send("@", clock(then), ENTER).wait(like(f"PAST .*{clock(then)}"), "rev 2", "leases 35", "z now")
    top.send(",").wait(like(f"PAST .*{clock(then - 1)}"))

    top.send(":put k third", ENTER).wait("a command is not available in the past")
    top.send(":keys", ENTER).wait(f"all keys at {clock(then - 1)}", "- first", "+ second", "changed at rev 3")
    top.send(":du", ENTER).wait("PAST", "This view has no past", "3 keys")
    top.send("6", "a").wait("add is not available in the past")
    top.send("@", "3d", ENTER).wait("the records begin only at")
    top.send("1", "z").wait("rev 3", absent=("PAST",))
    top.send("3").wait("second")


@pytest.mark.parametrize("release", [OURS, ETCD35])
def test_the_cursor_keeps_the_key_and_brings_a_prefix_back(etcdtop, sandbox, release):
    member = sandbox.member(release=release).start()
    member.client.fill([(b"/config/limit", b"five"), (b"/jobs/a", b"1"), (b"/jobs/b", b"2")])
    then = member.client.revision()
    member.client.put(b"/config/limit", b"eight")
    member.client.put(b"/config/new", b"x")
    member.ctl("del", "--prefix", "/jobs/")
    top = etcdtop(on=member.address)
    top.wait("leader m1")
    top.send(":keys", ENTER).wait("▸▸ /config/")
    top.send(ENTER).wait("limit")
    top.send("j").wait("eight")

    top.send("@", str(then), ENTER).wait(f"PAST rev {then}", like("▸ +limit +changed at rev"), "- five", "+ eight",
                                         like("/config/ +1 +1 added, 1 changed"), like("/jobs/ +2 +all deleted"), absent=" new ")
    top.send("x").wait("delete is not available in the past")
    top.send(ENTER).wait("version 1 of 2", "five", absent="eight")
    top.send("z").wait("version 2 of 2", "eight", absent="PAST")
    top.send("@", str(then), ENTER).wait("version 1 of 2", "five")
    top.send("q").wait("SINCE THEN", like("▸ +limit"), "/jobs/")
    top.send("j", "b").wait("+ /jobs/a", "[y/N]")
    top.send("y").wait("2 created", like("/jobs/ +2 +2 created again +│"))
    assert {kv.key: kv.value for kv in member.client.everything().kvs} == {
        b"/config/limit": b"eight", b"/config/new": b"x", b"/jobs/a": b"1", b"/jobs/b": b"2"}

    member.ctl("compaction", member.client.revision())
    top.send(".").wait(f"PAST rev {then + 1}", "this revision is compacted", absent="/config/")


@pytest.mark.parametrize("release", [OURS, ETCD35])
def test_a_search_finds_a_deleted_key_and_b_restores_it(etcdtop, sandbox, release):
    member = sandbox.member(release=release).start()
    member.client.fill([(b"config/gone", b"wanted"), (b"config/kept", b"v"), (b"other", b"v")])
    member.ctl("compaction", member.client.revision())
    member.client.delete(b"config/gone")
    deleted = member.client.revision()
    member.client.delete(b"other")
    top = etcdtop(on=member.address)
    top.wait("leader m1")
    top.send("3", "/gone", ENTER)
    if release is not OURS:
        top.wait("no name matches", "Enter find deleted")
        top.send(ENTER)
    top.wait(f"config/gone was deleted at rev {deleted}" + (", " if release is OURS else "."), "b restore ")
    top.send(ENTER).wait("wanted", "deleted later", "b restore ")
    top.send("q").wait("was deleted at")
    top.send("b").wait("+ config/gone", "[y/N]")
    top.send("y").wait("1 created", absent="was deleted at")
    assert member.client.get(b"config/gone").kvs[0].value == b"wanted"
    top.send("@", str(deleted - 1), ENTER).wait("It has the same value now", absent="b restore")
    top.send("z", "/", CLEAR, "never", ENTER).wait("no name matches", "Searching the deletions" if release is OURS else "find deleted")


def test_a_narrow_footer_offers_b_wherever_old_versions_are_shown(etcdtop, member):
    member.client.put(b"k", b"first")
    member.client.put(b"k", b"second")
    top = etcdtop(on=member.address)
    top.send("3").wait("second")
    top.send("h").wait("first", "b restore")
    top.send(ENTER, "j", ENTER).wait("version 1 of 2", "> newer", "b restore")


def test_a_member_without_a_recorder_is_shown_as_it_was_seen(etcdtop, sandbox):
    cluster = sandbox.cluster(3).start()
    top = etcdtop("--interval=200ms", on=cluster[0].address, width=120, height=40, TZ="UTC")
    top.wait("HEALTHY", like("m2 .*(leader|follower)"), like("m3 .*(leader|follower)"))
    gone = cluster[2] if re.search("m2 .*leader", top.text()) else cluster[1]
    start = time.time()
    top.until("three seconds have been seen", lambda: time.time() > start + 3)
    gone.kill()
    top.wait("DEGRADED")
    top.send("@", clock(start + 2), ENTER).wait("PAST", like(f"{gone.name} .*follower"))


def test_it_says_why_there_is_no_past(sandbox, etcdtop):
    top = etcdtop(on=sandbox.member("--flight-recorder=false").start().address, width=140)
    top.wait("leader m1")
    top.send("<").wait("there is no past to go back to: m1: the flight recorder is off")


@pytest.mark.quick
def test_a_dead_member_is_shown_from_its_directory_and_from_a_bundle(sandbox, terminal, member):
    member.client.put(b"k", b"v")
    flight.wait_for_samples(member, 3)
    member.ctl("bundle", sandbox.path("bundle.tar.gz"))
    member.kill()

    for path in member.data, sandbox.path("bundle.tar.gz"):
        top = terminal(OURS.etcdtop, path, width=120)
        top.wait("PAST")
        top.send("1").wait("rev 2", "leader m1")
        top.send(":get k", ENTER).wait("a command needs a running cluster")
        assert top.send("q").ended() == 0


def test_each_view_shows_a_past_fault(terminal):
    top = terminal(OURS.etcdtop, SOURCE / "tests/triage/recorded/format-1.flight", width=140, height=40)
    top.wait("PAST")
    top.send("1").wait("the disk of m2 hangs", "witness/")
    for key, text in ("2", "dmesg"), ("5", "grpc-python"), ("7", "APPLIED"), (":watchers\r", "watchers"), ("9", "leases granted/s"), ("6]", "database in use"):
        top.send(key).wait("PAST", text)
    top.send("1", "@", "9s", ENTER).wait("HEALTHY", absent=("hangs",))
    top.send("z").wait("the disk of m2 hangs")
    top.send("i", "1m", ENTER).wait("step 60s")


def test_a_log_opens_without_a_recorder_but_other_files_do_not(sandbox, terminal, server):
    sandbox.path("log").write_text(server.log())
    top = terminal(OURS.etcdtop, sandbox.path("log"), width=120)
    top.wait("logs, without a flight recorder")
    top.send("1", "2", "7", "6", ":database\r", "5", ",").wait("no flight recorder was found")

    sandbox.path("other").write_bytes(bytes(range(256)))
    top = terminal(OURS.etcdtop, sandbox.path("other"), width=300)
    top.wait("has no flight recorder and no log")
    assert top.ended() == 2
