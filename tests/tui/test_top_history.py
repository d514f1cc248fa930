"""Looking into the past: streams as windows onto the history, searches, and the viewer."""
import json
import re
import shutil

import pytest
from harness.client import put_op
from harness.kubernetes import deployment, secret, tells
from harness.programs import BUILD, ETCD34, ETCD35, OURS, run
from harness.terminal import DOWN, ENTER, ESCAPE, F5, LEFT, RIGHT, UP, like

RELEASES = pytest.mark.parametrize("release", [OURS, ETCD34, ETCD35])


def flood(client, count, stem=b"/app/busy"):
    for first in range(0, count, 100):
        client.txn(success=[put_op(b"%s%05d" % (stem, number), b"x") for number in range(first, first + 100)])


def put_in_order(client, pairs):
    for pair in pairs:
        client.put(*pair)


def open_top(etcdtop, member, **settings):
    top = etcdtop(on=member.address, **settings)
    top.wait("leader")
    return top


@RELEASES
def test_a_filter_finds_what_the_stream_has_dropped_and_scrolling_ends_at_the_compaction(etcdtop, sandbox, release):
    member = sandbox.member(release=release).start()
    for name in b"compacted", b"early", b"late":
        member.client.put(b"/app/wanted-" + name, b"1")
    member.client.delete(b"/app/wanted-late")
    member.client.compact(3)
    flood(member.client, 3000)

    top = open_top(etcdtop, member, width=100)
    top.send(":watch --prefix /app/ --rev=4", ENTER).wait("2,000 events in revisions 15 to 35", "busy02999")
    top.send("/wanted", ENTER).wait("2 matches in revisions 4 to 35; scroll up", like("delete +/app/wanted-late"), absent="wanted-early")
    top.send(UP, UP).wait("3 matches in revisions 3 to 35; earlier ones are compacted", like("^│▸.*wanted-early"))
    assert b"no event in" not in top.raw
    top.send(ESCAPE).wait(like("^│▸.*wanted-early"), "busy00000", "scroll down for later ones")
    top.send("G").wait(like("^│▸.*busy02999"))
    top.send("/nowhere", ENTER).wait("no event in these revisions matches", "0 matches in revisions 3 to 35")


@pytest.mark.quick
def test_a_paused_stream_stands_still_and_loses_nothing(etcdtop, member):
    top = open_top(etcdtop, member)
    top.send(":watch --prefix /app/", ENTER).wait("no changes to these keys yet")
    put_in_order(member.client, [(b"/app/first", b"1"), (b"/app/second", b"2")])
    top.wait("/app/second")
    top.send("z").wait("paused, 0 new")
    flood(member.client, 5000)
    top.wait("paused, 5.0k new", "/app/first", "/app/second", absent="busy")
    top.send(UP, "z").wait(like("^│▸.*/app/first"), "busy00000")


def test_a_secret_of_the_past_is_masked(etcdtop, member):
    secret = b'{"apiVersion":"v1","kind":"Secret","metadata":{"name":"s"},"data":{"a":"%s"}}'
    put_in_order(member.client, [(b"/registry/secrets/n/s", secret % data) for data in (b"aHVudGVy", b"bmV3ZXI=")])
    top = open_top(etcdtop, member)
    top.send(":keys", ENTER, "o", "/registry/secrets/n/", ENTER).wait("apiVersion")
    top.send("@2", ENTER).wait("- then, + now")
    assert not re.search(b"aHVudGVy|hunter|bmV3ZXI", top.raw)


def test_a_search_covers_all_keys_after_a_visit_to_one_far_down(etcdtop, member):
    flood(member.client, 8000)
    top = open_top(etcdtop, member)
    top.send("3", "/07999", ENTER).wait("busy07999")
    top.send(ESCAPE).wait("all keys", "stopped: after")
    top.send("a", "/app/zebra", ENTER, "x", ENTER).wait("╭ /app/zebra")
    top.send("/00007", ENTER).wait("busy00007", "all keys")


def test_no_list_of_keys_is_empty_while_the_member_is_silent(etcdtop, member):
    member.client.put(b"/app/gone", b"x")
    member.client.delete(b"/app/gone")
    top = open_top(etcdtop, member)
    member.freeze()
    for keys, title in ("3", " keys "), (":watch --prefix /app/ --rev=1\r", " watch "):
        shown = top.send(keys).wait(like(rf"\A.*{title}"), like("reading|stopped"))
        assert not re.search("no (keys|changes)", shown)
    member.thaw()
    top.wait(like("delete +/app/gone"), "the whole history")


def test_no_list_of_replicated_things_is_empty_without_a_quorum(etcdtop, sandbox):
    member, other = sandbox.cluster(2).start()
    top = open_top(etcdtop, member, height=40)
    other.kill()
    top.wait("read NO")
    for key, title, denial in (("3", "keys", "no keys"), ("9", "leases", "no leases"),
                               ("6]", "database", "● none")):
        top.send(key).wait(like(f"^ {title}"), like("stale|stopped"), absent=denial)


def test_the_viewer_searches_wraps_and_steps_through_versions(etcdtop, member):
    config = {f"field{number:02}": number for number in range(60)} | {"long": "x" * 200 + "needle", "timeout": 1}
    for timeout in 7001, 7002, 7003:
        member.client.put(b"config", json.dumps(config | {"timeout": timeout}).encode())
    top = open_top(etcdtop, member)
    top.send("3").wait("field00")
    top.send(ENTER).wait("< rev 4, version 3 of 3", "lines 1-18 of 66")

    top.send("/field[25]9", ENTER).wait('"field29"', "1 of 2")
    cells = top.screen.buffer[top.row_with('"field29"')]
    assert "".join(cells[x].data for x in range(80) if cells[x].reverse) == "field29"
    top.send("n").wait('"field59"', "2 of 2", "xneedle")
    top.send("\\").wait("no wrap, column 1", "of 64", absent="needle")
    top.send(*[RIGHT] * 4).wait("xneedle")
    top.send("\\", ESCAPE, "g", "<").wait('-   "timeout": 7001', '+   "timeout": 7002', "diff to rev 2")
    top.send(">").wait('+   "timeout": 7003')

    top.send(LEFT, "h").wait("7001", "7002")
    top.send("<", "<", ">", ENTER).wait("version 2 of 3", absent="PAST")
    top.send(LEFT, ">").wait("(created)", "< older", absent=("all keys", "> newer"))
    top.send(DOWN, ENTER).wait("version 2 of 3", '+   "timeout": 7002')
    top.send("y").wait("copied")
    assert json.loads(top.clipboard())["timeout"] == 7002


def test_the_viewer_has_all_of_a_value_that_the_stream_has_cut(etcdtop, member):
    for end in b"the end", b"the end ":
        member.client.put(b"large", b"line\n" * 5000 + end)
    top = open_top(etcdtop, member)
    top.send(":watch large --rev=2", ENTER).wait("2 events")
    top.send("y").wait("copy value: the stream has only the start", "both values begin alike")
    top.send(RIGHT).wait("+ the end·")


def test_values_are_searched_as_they_are_shown_and_secrets_stay_masked(etcdtop, member):
    put_in_order(member.client, [(b"/registry/deployments/shop/web", deployment(7)), (b"/registry/deployments/shop/other", deployment(3)),
                                 (b"/registry/secrets/shop/db", secret()), (b"/registry/secrets/shop/db", secret("another"))])
    top = open_top(etcdtop, member)
    top.send("3", "=", "replicas: 7", ENTER).wait(like("^│▸ .*shop/web"), absent="other")
    top.send(ENTER).wait("  replicas: 7", "/replicas: 7  1 of")
    top.send("q", "/secrets !web", ENTER).wait(like("^│▸ .*shop/db"))
    top.send(ENTER, "<").wait("version 1 of 2", "(masked, 15 bytes)")
    assert not tells(top.raw.decode())
    top.send("V").until("the Secret is shown", lambda: tells(top.text()))


def test_a_stream_stops_when_the_cluster_has_gone_back(etcdtop, member):
    flood(member.client, 1000)
    top = open_top(etcdtop, member)
    top.send(":watch --prefix /app/", ENTER).wait("no changes to these keys yet")
    member.stop()
    shutil.rmtree(member.data)
    member.start().client.put(b"/app/new", b"1")
    top.wait("the revision has gone back", absent="no changes")
    top.send(F5).wait("0 events after revision 2")
    top.send(UP).wait("/app/new")


def test_a_stream_waits_for_a_revision_in_the_future(etcdtop, member):
    top = open_top(etcdtop, member)
    top.send(":watch k --rev=4", ENTER, UP).wait("waiting for revision 4")
    put_in_order(member.client, [(b"k", b"%d" % revision) for revision in (2, 3, 4)])
    top.wait("1 event in revisions 4 to 4")
    top.send(UP).wait("3 events in revisions 1 to 4")


def test_a_version_from_before_the_compaction_is_restored_while_it_is_retained(etcdtop, member):
    put_in_order(member.client, [(b"k", b"good"), (b"z", b""), (b"z", b"")])
    member.client.compact(4)
    top = open_top(etcdtop, member)
    top.send("3").wait("good")
    top.send(ENTER).wait("version 1 of 1")
    member.client.put(b"k", b"bad")
    top.wait("version 1 of 2")
    top.send("b").wait("[y/N]")
    top.send("y").until("it is restored", lambda: member.client.get(b"k").kvs[0].value == b"good")


def test_a_token_that_expires_while_an_old_etcd_reads_the_history_loses_no_event(etcdtop, sandbox):
    sandbox.path("key").write_text("x" * 32)
    member = sandbox.member(f"--auth-token=jwt,priv-key={sandbox.path('key')},sign-method=HS256,ttl=2s", "--bcrypt-cost=4",
                            release=ETCD34).start()
    run(BUILD / "tests/bench/bench_load", member.address, 30000, 1, timeout=300)
    member.client.put(b"load-last", b"")
    member.ctl("user", "add", "root:made-up")
    member.ctl("auth", "enable")
    top = etcdtop("--user=root:made-up", on=member.address)
    top.wait("leader")
    top.send(":watch --prefix load --rev=2", ENTER).wait("to 30,002", "load-last", limit=120)
