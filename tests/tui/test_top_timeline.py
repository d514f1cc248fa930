"""etcdtop's view of what has happened."""
import pytest
from harness import flight
from harness.programs import OURS
from harness.terminal import ENTER, ESCAPE, RIGHT, like


def test_the_timeline_tells_a_crash_and_leads_to_its_time(etcdtop, member):
    flight.wait_for_samples(member, 2)
    member.kill()
    member.start()
    flight.wait_for_samples(member, 2)

    top = etcdtop(on=member.address, width=120, height=40)
    top.wait("leader m1")
    top.send(":timeline\r").wait("m1 ended without a word", "x down")
    top.send("/", "no such thing", ENTER).wait(absent="m1 ended")
    top.send("/", "\x15", ENTER).wait("m1 ended")
    top.send(ENTER).wait("PAST", absent=("x down",))
    top.send(":timeline\r").wait("x down")
    top.send(RIGHT).wait("[member-down.past")


@pytest.mark.quick
def test_a_log_opens_on_its_timeline(sandbox, terminal):
    sandbox.path("log").write_text("2026-03-04 03:12:05.100000 W | wal: sync duration of 4.5s, expected less than 1s\n")
    top = terminal(OURS.etcdtop, sandbox.path("log"), width=120)
    top.wait("03:12:00 to 03:12:05", "the disk stalled", "0 not understood")
    top.send("s", "e", ENTER).wait("no flight recorder", "by time")
    assert top.send("qq").ended() == 0


def test_incidents_have_a_line_each_under_one_axis(sandbox, terminal):
    stalls = [f"2026-03-04 {hour:02}:12:05.100000 W | wal: sync duration of 4.5s, expected less than 1s\n" for hour in range(20)]
    sandbox.path("log").write_text("".join(stalls) + "2026-03-04 21:00:00.100000 C | etcdmain: write db: no space left on device\n")
    top = terminal(OURS.etcdtop, sandbox.path("log"), width=80, height=24)
    axis = like("│06:00 +│12:00 +│18:00")
    top.wait("triage  timeline")
    top.send("s").wait(axis, *(like(f"{hour + 2} +0{hour}:12:00 .* the disk stalled") for hour in range(3)), "1 of 21", " do ")
    top.send("G").wait(axis, "21 of 21", "disk is full", " do ")
    top.send("/", "full", ENTER).wait("1 of 1")
    top.send(ESCAPE).wait("21 of 21")
    top.send("g").wait(" 1 of 21")
    top.send("n").wait("21 of 21")
    for size in (36, 16), (20, 3), (200, 60):
        top.resize(*size)
    top.wait("21 of 21", "close up")


def test_a_member_is_not_drawn_before_it_existed(etcdtop, sandbox):
    cluster = sandbox.cluster(2).start()
    flight.wait_for_samples(cluster[0], 2)
    cluster[1].kill()
    flight.wait_for_samples(cluster[0], 6)
    cluster[1].start()
    flight.wait_for_samples(cluster.join(learner=True), 2)
    top = etcdtop(on=cluster[0].address)
    top.wait("m3")
    top.send(":timeline\r").wait(like("^  m2 .*xx"), "x down")
    lanes = {line[2:4]: line[4:] for line in top.text().splitlines()}
    assert lanes["m3"][:lanes["m2"].rindex("x")].strip() == "", top.text()
