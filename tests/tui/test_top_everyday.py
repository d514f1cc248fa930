"""Everyday jobs in etcdtop: adding, editing, deleting and undoing, and what it makes of the terminal's background."""
import random

import pytest
from harness.options import each_seed, scale
from harness.terminal import CLEAR, DOWN, ENTER, ESCAPE, like

LIGHT_GREEN, DARK_GREEN, GREEN_FOR_BOTH = b"38;5;28m", b"38;5;71m", b"38;5;29m"


def stored(member):
    return {kv.key: kv.value for kv in member.client.everything().kvs}


def literal(text):
    return '"' + "".join(f"\\x{byte:02x}" for byte in text) + '"'


@each_seed(1)
def test_any_key_is_added_and_deleted_and_each_change_is_undone(top, server, seed):
    chance = random.Random(seed)
    pieces = [b"a", b"-", b"--prefix", b" ", b'"', b"'", b"\\", b"\n", b"\x00", b"\xff", "名".encode(), b"$x", b")", b",", b"#"]
    server.client.put(b"~other", b"stays")
    top.send("3").wait("1 key")
    for _ in range(scale(4, in_soak=40)):
        name, value = (b"".join(chance.choices(pieces, k=chance.randint(least, 3))) for least in (1, 0))
        is_prefix = chance.random() < 0.5
        key = name + b"/k" * is_prefix
        top.send("a", literal(key), ENTER, literal(value), ENTER).wait("added", "2 keys", "version 1")
        assert stored(server) == {b"~other": b"stays", key: value}
        top.send(*["k"] * is_prefix, "x").wait("[y/N]")
        top.send("y").wait("deleted", "1 key ")
        assert stored(server) == {b"~other": b"stays"}
        for keys, left in ("2 keys", {key: value}), ("1 key ", {}):
            top.send("Z").wait("[y/N]")
            top.send("y").wait(keys)
            assert stored(server) == {b"~other": b"stays", **left}


def test_adding_overwrites_nothing(top, server):
    server.client.put(b"/app/a", b"old")
    top.send("3").wait("1 key with this prefix")
    top.send("a", "a", ENTER, "new", ENTER).wait("/app/a already exists", "│ old")
    top.send("a", "/b", ENTER, "new", ENTER).wait("added /b")
    assert stored(server) == {b"/app/a": b"old", b"/b": b"new"}


def test_a_new_key_may_get_a_ttl_and_a_conflict_leaves_no_lease(top, server):
    before = set(server.client.leases())
    top.send(":keys", ENTER).wait("no keys")
    top.send("a", "/k", ENTER, "v").wait("Down adds a TTL")
    top.send(DOWN, "soon", ENTER).wait("not a duration")
    top.send(CLEAR, "10m", ENTER).wait("added /k", "left of 10m")
    only = before | {server.client.get(b"/k").kvs[0].lease}
    top.send("a", CLEAR, "/k", ENTER, "other", DOWN, "60", ENTER).wait("/k already exists")
    top.until("the second lease is revoked", lambda: set(server.client.leases()) == only)
    assert stored(server) == {b"/k": b"v"}


@pytest.mark.quick
def test_an_earlier_value_is_restored(top, server):
    first = server.client.put(b"k", b"first").header.revision
    for value in b"second", b"third":
        server.client.put(b"k", value)
    top.send("3").wait("version 3")
    top.send("h").wait("first")
    for typed, value in ("", b"second"), (f"{first:,}", b"first"):
        top.send(":rest", ENTER, typed, ENTER).wait("[y/N]")
        top.send("y").wait("Z undoes it")
        assert stored(server) == {b"k": value}


def test_values_are_searched(top, server):
    server.client.fill((b"/orders/%03d" % i, b"of Cust%d." % i) for i in range(250))
    top.send("3").wait("250 keys")
    top.send("/", "cust212", ENTER).wait("= searches values")
    top.send("=", ENTER).wait("╭ /orders/212", "values of 250 keys", absent="/orders/211")
    top.send(ESCAPE).wait(like(r"211 +22B.*\n│▸ +212 "))


def test_json_that_is_broken_in_the_line_is_not_put_by_enter(top, server):
    server.client.put(b"k", b"{}")
    top.send("3").wait("version 1")
    top.send("e", "}", ENTER).wait("no longer valid JSON", "[y/N]")
    top.send(ENTER).wait("not done")
    assert stored(server) == {b"k": b"{}"}


def test_the_editor_is_followed_by_a_warning_and_the_difference(etcdtop, server):
    server.client.put(b"limits", b'{"rps":500}')
    top = etcdtop(EDITOR="sed -i -e 's/800,/800/;t' -e s/500/800,/")  # the second time, it fixes its mistake
    top.send("3").wait('"rps": 500')
    top.send("e").wait("no longer valid JSON", "[y/N]")
    top.send("n").wait("Put the new value?", "500", "800", absent="no longer valid")
    assert stored(server) == {b"limits": b'{"rps":500}'}
    top.send("y").wait("Z undoes it", '│   "rps": 800')


def test_the_end_of_a_long_changed_line_can_be_read(top, server):
    server.client.put(b"k", b"x" * 200)
    top.send("3").wait("version 1")
    top.send("e", " the-end", ENTER).wait("Put the new value?", "the-end")


def test_a_key_is_renamed_from_the_menu_and_the_keys_of_others_appear(top, server):
    server.client.put(b"old", b"v")
    top.send("3").wait("version 1")
    top.send(":rena", ENTER, CLEAR, "new", ENTER).wait("╭ new")
    server.client.put(b"theirs", b"v")
    top.wait("theirs")
    assert stored(server).keys() == {b"new", b"theirs"}


def test_a_lease_is_granted_and_gets_keys(etcdtop, server):
    server.client.put(b"old", b"kept")
    server.client.grant(100)
    top = etcdtop("-d", "10s")  # what is made shows without a refresh
    top.wait("rev ")
    top.send(":grant lease", ENTER, "soon", ENTER).wait("not a duration")
    top.send(CLEAR, "1h", ENTER).wait("granted with TTL(3600s)", like(r"▸\S+ \(etcdtop\S+ +(59|60)m"))
    top.send("+", "new", ENTER).wait("value:")
    top.send("v", ENTER).wait("→ new")
    top.send("+", "old", ENTER).wait("Delete it when this lease expires?")
    top.send("y").wait("→ old")
    assert stored(server) == {b"new": b"v", b"old": b"kept"}
    assert {kv.lease for kv in server.client.everything().kvs} == {server.client.leases()[-1]}


def test_a_typed_prefix_is_watched_and_can_be_changed(top, server):
    top.send(":watchers", ENTER, "a", "/order/", ENTER).wait("no changes to these keys yet", absent="opening")
    top.send("e", "/orders/", ENTER).wait("/orders/...", "watch  revision", absent="opening")
    server.client.put(b"/orders/1", b"seen")
    top.wait("seen")


def test_a_snapshot_is_saved_but_replaces_no_file(etcdtop, sandbox):
    top = etcdtop("--read-only")
    top.wait("no fault seen; read-only")
    top.send(":database\r", "f", str(sandbox.path("a b.db")), ENTER).wait("saved a snapshot of m1")
    assert sandbox.path("a b.db").stat().st_size > 0
    top.send("f", str(sandbox.path("a b.db")), ENTER).wait("already exists")
    assert top.send(":q", ENTER).ended() == 0


def test_browsing_is_not_shown_as_load(etcdtop, sandbox):
    member = sandbox.member("--io-threads=1").start()  # so that no scrape overtakes the answer to a read that it counts
    member.client.fill((b"/%d/k" % i, b"v") for i in range(10))
    top = etcdtop("-d", "200ms", on=member.address, width=200, height=60)
    top.wait("HEALTHY")
    top.send("3").wait("10 keys")
    top.send(ENTER, "j").wait("version 1")
    top.pump(1)
    top.send(ESCAPE).wait(like("requests/s ─+ 0.10 "), like(r"get \.*▁+ +0 "), "watch 0", absent="(etcdtop/")


@pytest.mark.parametrize(("variable", "answer", "green"), [
    (None, [], GREEN_FOR_BOTH), ("0;15", [], LIGHT_GREEN), ("15;default;0", [], DARK_GREEN),
    ("15;0", ["\x1b]11;rgb:ffff/ffff/dddd\x1b\\"], LIGHT_GREEN), (None, ["\x1b]11;rgb:1d", "/1f/21", "\a"], DARK_GREEN),
    (None, ["\x1b]11;rgb:ff"], GREEN_FOR_BOTH)])
def test_the_colours_follow_the_background(etcdtop, variable, answer, green):
    top = etcdtop(COLORFGBG=variable)
    top.expect(r"\x1b\]11;\?")
    top.send(*answer).wait("HEALTHY", "findings", absent="does nothing")  # its letters press no keys
    seen = len(top.raw)
    top.send("\x0c").until("the screen is drawn anew", lambda: b"HEALTHY" in top.raw[seen:])
    assert green in top.raw[seen:]


def test_marked_keys_are_exported(etcdtop, member, sandbox):
    member.client.fill([(b"a", b"1"), (b"b", b"2"), (b"c", b"3")])
    top, file = etcdtop(on=member.address), sandbox.path("marked.json")
    top.send("3").wait("3 keys", like("▸ +a "))
    top.send(" ", " ", "e").wait("edit: it takes one row")
    top.send(":export", ENTER).wait("export 2 keys to file")
    top.send(str(file), ENTER).wait("exported to")
    assert [key for key in "abc" if f'"key":"{key}"' in file.read_text().replace(" ", "")] == ["a", "b"]


def test_no_action_takes_the_neighbour_of_a_marked_row_that_has_gone(etcdtop, member):
    member.client.fill([(b"a", b"1"), (b"b", b"2")])
    first, second = (member.client.grant(1000 * lease, lease).ID for lease in (1, 2))
    top = etcdtop(on=member.address)
    top.send("3").wait("2 keys", like("▸ +a "))
    top.send(" ").wait("✓")
    member.client.delete(b"a")
    top.wait("1 key", absent="✓")
    top.send("x").wait("delete: the marked rows are no longer listed")
    top.send(ESCAPE, "x").wait("delete b?")

    top.send("n", "9").wait(like(f"▸.*{first:016x}"), f"{second:016x}")
    top.send(" ").wait("✓")
    member.client.revoke(first)
    top.send("\x12").wait(absent=f"{first:016x}")
    top.send("x").wait("revoke: the marked rows are no longer listed")
    top.send(ESCAPE, "x").wait(f"Revoke lease {second:016x}")
