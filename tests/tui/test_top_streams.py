"""Watches that etcdtop follows."""
import json
import statistics
import time

import pytest
from harness.client import put_op
from harness.load import Worker
from harness.terminal import CLEAR, ENTER, ESCAPE, TAB, like


def follow(top, words):
    top.wait("HEALTHY")
    top.send(f":watch {words}", ENTER).wait("no changes to ", absent="opening")
    return top


@pytest.mark.quick
def test_a_line_of_the_keys_view_is_followed_and_changes_are_shown(top, server):
    put = server.client.put
    server.client.fill([(b"/app/config", b'{"rps":500,"on":true}'), (b"/app/x/y", b"1")])
    top.send("3").wait("2 keys", "/app/")
    top.send("w").wait("/app/...", "no changes to these keys yet", absent="opening")
    put(b"/app/config", b'{"rps":800,"on":true}')
    top.wait(like(r'put +/app/config +\{"rps":500→800,"on":true\}'), '-   "rps": 500', '+   "rps": 800')
    put(b"/app/config", b'{"rps":900,"on":false}')
    top.wait(like(r'put +/app/config +\{"rps":800→900,"on":true→'))
    # Of a value that is too long for its column, the start and the change are visible.
    for rate in 500, 600:
        put(b"/app/long", b'{"name":"a-name-that-takes-some-room","region":"north","rps":%d}' % rate)
    top.wait(like(r'put +/app/long +\{"na.*….*"rps":500→600'))
    top.send(":watch --prefix /app/", ENTER).wait("watch  revision")  # this is the stream that is open
    top.send("g", ENTER).wait(like("▸ +config "), "/app/config", '"rps": 900')  # opens the key in the tree
    top.send("q").wait("watch  revision")


def test_a_watch_begins_at_a_time(top, server):
    server.client.put(b"/timed/before", b"v")
    then = time.time()
    server.client.put(b"/timed/after", b"v")
    top.wait("HEALTHY")
    top.send(f":watch --prefix /timed/ --at=@{then}", ENTER).wait(like(r"\d\d:\d\d:\d\d +\d+ +new +/timed/after"), absent="/timed/before")
    top.send(":watch /timed/ --at=2001-01-01", ENTER).wait("no revision is known")


def test_a_member_that_was_away_starts_a_watch_in_that_time_and_shows_a_range(etcdtop, cluster):
    away = next(member for member in cluster.members if member is not cluster.leader())
    away.stop()
    cluster.change(lambda client: client.put(b"/timed/before", b"v"))
    time.sleep(1.5)  # shorter absences count as precise
    then = time.time()
    time.sleep(1.5)
    cluster.change(lambda client: client.put(b"/timed/after", b"v"))
    away.start().client.get(b"/timed/after")
    top = etcdtop(on=away.address)
    top.wait("HEALTHY")
    top.send(f":watch --prefix /timed/ --at=@{then}", ENTER)
    top.wait(like(r"\d\d:\d\d:\d\d to \d\d:\d\d:\d\d +\d+ +new +/timed/after"), absent="/timed/before")


def test_the_end_of_a_lease_is_told_from_a_deletion(top, server):
    follow(top, "--prefix /app/")
    lease = server.client.grant(1000).ID
    for key in b"/app/held", b"/app/dropped":
        server.client.put(key, b"v", lease=lease)
    server.client.delete(b"/app/dropped")
    top.wait(like("new +/app/held"), like("delete +/app/dropped"))
    server.client.revoke(lease)
    top.wait(like("lease ended +/app/held"), like("delete +/app/dropped"))


def test_a_stream_is_paused_and_filtered(top, server):
    follow(top, "--prefix /app/")
    server.client.put(b"/app/held", b"v")
    top.wait("/app/held")
    top.send("z").wait("paused, 0 new")
    server.client.put(b"/app/late", b"v")
    top.wait("paused, 1 new", absent="/app/late")
    top.send("z").wait(like("new +/app/late"))
    top.send("/", "held", ENTER).wait("/app/held", "/held", absent="/app/late")
    top.send(ESCAPE).wait("/app/late")


def test_streams_are_listed_saved_and_ended(top, server, sandbox):
    revisions = [server.client.put(b"/old/1", b"v%d" % i).header.revision for i in range(3)]
    top.send(f":watch --prefix /old --rev={revisions[1]}", ENTER).wait(like(r"\d\d:\d\d:\d\d +\d+ +put +/old/1 +v0→v1"), "v1→v2")
    top.send("a", CLEAR, "k", ENTER).wait("watch  2 of 2", "#1 /old...", "[#2 k...]")
    top.send(TAB).wait("[#1 /old...]")
    top.send("f", CLEAR, str(sandbox.path("events")), ENTER).wait("saving to")
    server.client.put(b"/old/2", b"\xff")
    top.wait(like("new +/old/2"), "(saving)")
    top.send("f").wait("is complete")
    events = list(map(json.loads, sandbox.path("events").read_text().splitlines()))
    assert [(event["type"], event["key"]) for event in events] == [("PUT", "/old/1"), ("PUT", "/old/1"), ("PUT", "/old/2")]
    assert (events[0]["value"], events[2]["value_base64"]) == ("v1", "/w==")
    top.send("x").wait("k...", absent="/old...")


def test_an_incomplete_file_is_known_as_such(top, server, sandbox):
    follow(top, "large").send("f", CLEAR, "/dev/full", ENTER).wait("saved to")
    server.client.put(b"large", b"x" * 20000)
    top.wait("SAVING FAILED", "No space left")
    top.send("f", CLEAR, str(sandbox.path("events")), ENTER).wait("saved to", absent="FAILED")
    event = json.loads(sandbox.path("events").read_text())
    assert (event.get("value"), event["value_start"], event["value_size"]) == (None, "x" * 16384, 20000)


def test_two_streams_stand_side_by_side(etcdtop, server):
    top = follow(etcdtop(width=170, height=40), "left")
    follow(top, "right").wait(like("╭ left .*╭ right "), absent="opening")
    server.client.fill([(b"left", b"1"), (b"right", b"2")])
    top.wait(like("new +left +1 .*│.* new +right +2"))


def test_nothing_is_missed_while_a_member_is_away(etcdtop, member):
    top = follow(etcdtop(on=member.address), "--prefix n")
    member.client.put(b"n1", b"x")
    top.wait("n1")
    member.kill()
    top.wait("CRITICAL")
    member.start().client.fill([(b"n2", b"x"), (b"n3", b"x")])
    top.wait("n1", "n2", "n3")


class Flood(Worker):
    PUTS = [put_op(b"flood%03d" % i, b"x" * 200) for i in range(120)]

    def act(self, client):
        client.txn(success=self.PUTS)


@pytest.mark.timed
def test_a_flood_leaves_the_screen_quick(etcdtop, sandbox):
    cluster = sandbox.cluster(1).start()
    top = follow(etcdtop(on=cluster[0].address), "--prefix flood")
    top.settle_limit = 0
    Flood(cluster, pause=0.03)
    top.wait(like(r"flood\d+"), like(r"[\d.]+k/s"))
    took = []
    for _ in range(5):
        begun = time.monotonic()
        top.send("q").wait("findings")
        top.send(":watch --prefix flood", ENTER).wait("watch  revision")
        took.append(time.monotonic() - begun)
    assert statistics.median(took) < 2
