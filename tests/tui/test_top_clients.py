"""The clients view finds the few that misbehave among many."""
import re

import pytest
from harness import users
from harness.client import rpc
from harness.crowd import Caller, Crowd
from harness.member import stopped_thread
from harness.outsider import Outsider
from harness.programs import ETCD35
from harness.terminal import like
from harness.waiting import wait_for


def first_rows(top, count):
    rows = top.text().splitlines()
    header = next((number for number, row in enumerate(rows) if "CALLS/s" in row), len(rows))
    return "\n".join(rows[header + 1:header + 1 + count])


def test_among_200_clients_the_three_that_misbehave_are_on_top(etcdtop, cluster):
    crowd = Crowd(cluster.members)
    top = etcdtop(on=cluster[0].address, width=120, height=40)
    top.settle_limit = 0.3  # these members never rest, and a message would be gone after the usual wait for that
    top.wait("★ leader")
    top.send("5")
    top.wait("(app-")
    crowd.misbehave()
    top.until("they are on top", lambda: all(re.search(pattern, first_rows(top, 4)) for pattern in (
        r"\(reader\).*Range \(any key\)", r"\(watcher\).*Watch /events/", r"\(leaser\).*LeaseGrant")))
    top.send("/watcher\r", "\r")
    top.wait(like("agent +watcher"), like(r"/events/… +\S+ revisions behind"), crowd.watcher.address)
    top.send("x")
    top.wait("Close 1 connection of 127.0.0.1 (watcher)?")
    top.send("y")
    top.wait("closed 1 connection")
    while crowd.watcher.socket.recv(1 << 20):
        pass
    top.send(":requests\r")
    top.wait("Range /config/…", "Put /events/…")
    top.send("]")
    top.wait("slow requests", "steps", "TOOK")


@pytest.mark.quick
def test_connections_of_one_name_that_stand_out_get_rows_of_their_own(etcdtop, member):
    crowd = Crowd([member], same_agent=True)
    top = etcdtop(on=member.address)
    top.settle_limit = 0.3
    top.wait("★ leader")
    top.send("5")
    crowd.misbehave()
    top.until("they are on top", lambda: all(caller.address in first_rows(top, 5) for caller in (crowd.reader, crowd.watcher, crowd.leaser)))


def test_its_own_polling_is_no_request_and_not_slow_but_others_see_it(etcdtop, member):
    top = etcdtop(on=member.address, width=140, height=40)
    top.wait("★ leader")
    top.send("5").wait("grpc-python", "is hidden", absent="(etcdtop/")
    top.send("/etcdtop\r").wait("(etcdtop/")
    member.ctl("user", "add", "alice:slow-to-hash")

    def polling_was_slow():
        with stopped_thread(member, "etcd-node"):  # other threads may run the node, so this does not always delay it
            top.pump(1.2)
        return "(etcdtop/" in member.ctl("slowlog").stdout
    wait_for("a poll was slow", polling_was_slow, limit=90)
    top.send("]").wait("UserAdd", absent=["ClientList", "Conditions"])
    top.send("]").wait("TOOK", "UserAdd", absent="etcdtop/")
    assert "Conditions" in member.ctl("client", "requests").stdout


def test_an_untouched_selection_does_not_scroll_the_heavy_clients_away(etcdtop, member):
    def watch_as(agent, watches):
        caller = Caller(member, agent)
        member.sandbox.defer(caller.socket.close)
        for _ in range(watches):
            caller.watch(b"/w/")

    watch_as("light", 1)
    top = etcdtop("--interval=200ms", on=member.address, width=160, height=14)
    top.wait("★ leader")
    top.send("5", "/light|heavy\r").wait("(light)")
    top.send("s" * 7)
    for number in range(12):
        watch_as(f"heavy{number}", 2)
    watch_as("heavy-most", 5)
    top.wait("(heavy-most)", absent="(light)")
    top.send("x").wait("disconnect: no row is selected")
    top.send("j", "x").wait("heavy-most", "[y/N]")


def test_sorting_and_read_only(etcdtop, member):
    for agent, watches in ("few", 1), ("many", 3):
        caller = Caller(member, agent)
        member.sandbox.defer(caller.socket.close)
        for _ in range(watches):
            caller.watch(b"/w/")
    top = etcdtop("--read-only", on=member.address, width=160)
    top.wait("★ leader")
    top.send("5")
    top.wait("(few)")
    top.send("s" * 7)
    top.until("the most watchers are first", lambda: "(many)" in first_rows(top, 1))
    top.send("x")
    top.wait("--read-only")


@pytest.mark.parametrize("kind", ["original", "no root"])
def test_the_view_says_what_it_cannot_show(etcdtop, sandbox, kind):
    if kind == "original":
        top, text = etcdtop(on=sandbox.member(release=ETCD35).start().address), "run the original etcd"
    else:
        member = sandbox.member().start("--bcrypt-cost=4")
        users.enable(member).add_user("alice", "pw")
        top, text = etcdtop("--user=alice:pw", on=member.address), "only a user with the root role"
    top.wait("q quit")
    top.send("5")
    top.wait(text)


def test_a_stream_says_who_has_made_a_change(etcdtop, member):
    top = etcdtop(on=member.address, width=140, height=30)
    top.wait("★ leader")
    top.send(":watch k\r")
    top.wait("no changes to exactly this key yet", absent=["opening"])
    member.http("/v3/kv/put", {"key": "aw=="}, {"User-Agent": "curl/8"})
    top.wait("BY", like(r"by +127\.0\.0\.1:\d+ \(curl/8\)"))


def test_an_etcdtop_that_polls_is_not_among_the_busiest_clients(etcdtop, member):
    for agent, calls in ("etcdtop/0", 20), ("app", 1):
        caller = Caller(member, agent)
        member.sandbox.defer(caller.socket.close)
        for _ in range(calls):
            caller.call(b"KV/Range", rpc.RangeRequest(key=b"k"))
    etcdtop(on=member.address, width=200, height=60).wait(like(r"busiest clients[\s\S]*\(app\)"), absent="(etcdtop/")


def test_a_rule_is_made_for_a_client_or_a_prefix_and_removed(etcdtop, member):
    Outsider(member, "127.0.0.77").put("/reports/1")
    top = etcdtop(on=member.address, width=120)
    top.wait("★ leader")
    top.send("5").wait("127.0.0.77", "limit")
    top.send("/0.77\r", "Q").wait("rule throttle address:127.0.0.77")
    top.send("\r").wait("Set it?")
    top.send("y")
    wait_for("it is set", lambda: "127.0.0.77" in member.ctl("rule", "list").stdout)
    top.wait("in force")
    top.send(":rules\r").wait("throttle address:127.0.0.77", "0 refused")
    top.send("x").wait("rule remove throttle-")
    top.send("\r").wait("no rules")
    top.send("5]").wait("Put /reports/")
    top.send("/reports\r", "Q").wait("rule throttle prefix:/reports/ --requests=1")


def test_long_names_are_cut_so_that_they_still_differ(etcdtop, member):
    for region in "eu", "us":
        caller = Caller(member, f"checkout-service-of-the-web-shop-{region}-production grpc-go/1.65.0")
        member.sandbox.defer(caller.socket.close)
        caller.watch(b"/w/")
    top = etcdtop(on=member.address)
    top.wait("★ leader")
    top.send("5")
    top.until("the rows differ", lambda: all(part in first_rows(top, 3) for part in ("-eu-", "-us-")))
