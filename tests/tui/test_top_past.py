"""etcdtop on what the members' flight recorders have kept."""
import time

import pytest
from harness import flight
from harness.programs import OURS, SOURCE
from harness.terminal import ENTER, like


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
    top.send("3").wait("that view is not available in the past")
    top.send("6", "a").wait("add is not available in the past")
    top.send("@", "3d", ENTER).wait("the records begin only at")
    top.send("1", "z").wait("rev 3", absent=("PAST",))
    top.send("3").wait("second")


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
