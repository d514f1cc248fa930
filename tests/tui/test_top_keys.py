"""etcdtop's view of the keys."""
import json

import pytest
from harness.terminal import CLEAR, DELETE, DOWN, END, ENTER, ESCAPE, F5, HOME, LEFT, PAGE_DOWN, RIGHT, TAB, like
from harness.waiting import wait_for

KEYS = {b"/app/config": b'{"rps":500,"on":true}', b"/app/name": b"first", b"/bin": b"\x00\x01\xff",
        "/日本/キー".encode(): "値".encode(), b"plain": b"text"}


@pytest.fixture
def browse(etcdtop, server):
    """Opens the view on KEYS and some more."""
    def start(*arguments, more=(), **settings):
        server.client.fill([*KEYS.items(), *((key, b"x") for key in more)])
        top = etcdtop(*arguments, **settings)
        top.wait(like("HEALTHY|no fault seen; read-only"))
        top.send("3").wait("all keys", f" {len(KEYS) + len(more)} keys", "▸ /app/", "/bin")
        return top
    return start


def in_tree(name):
    """The pane names keys, too, but its lines begin without blanks."""
    return like(f"^│[ ▸] *[▸▾ ] {name}")


def select(top, name):
    """Moves the cursor to the row with this name."""
    top.wait(in_tree(name))
    top.send(HOME)
    at_cursor = like(f"^│▸ *[▸▾ ] {name}")
    wait_for(f"the cursor is at {name}", lambda: at_cursor.search(top.text()) or not top.send(DOWN), pause=0)
    return top


def stored(server):
    return {kv.key: kv.value for kv in server.client.everything().kvs}


@pytest.mark.quick
def test_the_tree_opens_and_shows_values(browse):
    top = browse()
    top.wait(like("▸ /app/ +\\S+B +2 "), "/日本/", "plain")
    for opening, closing in (ENTER, ENTER), (RIGHT, LEFT):
        select(top, "/app/").send(opening).wait("▾ /app/", in_tree("config"), in_tree("name"))
        top.send(closing).wait(like("▸ /app/.*\n│ +/bin "))
    select(top.send(ENTER), "config").wait("/app/config", "JSON", '"rps": 500,', "version 1", "created rev")
    select(top, "/bin").wait("binary", "0000  00 01 ff")
    top.send("G").wait("╭ plain", "text 4B")
    top.send("g").wait("2 keys with this prefix")


def test_a_long_value_scrolls_in_its_pane(browse, server):
    top = browse()
    server.client.put(b"/app/config", json.dumps({f"k{i:02}": i for i in range(60)}).encode())
    select(top.send(ENTER), "config").wait('"k00": 0', absent='"k40": 40')
    top.send(TAB, PAGE_DOWN).wait(absent='"k00": 0')
    top.send(END).wait('"k59": 59')
    top.send(HOME).wait('"k00": 0')
    top.send(TAB, DOWN).wait("╭ /app/name")


def test_keys_are_filtered_reloaded_and_narrowed_to_a_prefix(browse, server):
    top = browse()
    top.send("/", "conf").wait("/conf", "found in 5 keys", "/app/config", absent="plain")
    top.send(ENTER, ESCAPE).wait("plain")
    for count, reload in (6, "\x12"), (7, F5):
        server.client.put(b"/new/%d" % count, b"1")
        top.send(reload).wait("▸ /new/", f"{count} keys")
    top.send("o").wait("prefix:")
    top.send(CLEAR, "/app/n", ENTER).wait("keys under /app/n", " 1 key ", in_tree("name"), absent="plain")
    top.send("o", CLEAR, ENTER).wait("all keys", "plain")


def test_a_large_prefix_is_loaded_page_by_page(browse):
    top = browse(more=[b"/large/%04d" % i for i in range(600)])
    top.wait(like("▸ /large/ .* 600 "))
    select(top, "/large/").send(ENTER).wait("0000")
    top.send("G").wait("more: scroll down to load")
    top.pump(1)  # waiting at the end loads nothing
    assert "0500" not in top.text()
    wait_for("moving on loads the last key", lambda: "0599" in top.send("G").text())
    top.wait("0599", absent="more: scroll down")


def test_history_walks_back(browse, server):
    top = browse()
    for value in b"second", b"third":
        server.client.put(b"/app/name", value)
    select(top.send(ENTER), "name").wait("third", "version 3")
    top.send("h").wait("history", "third", "second", "first", like(r"version 1  \d\d:\d\d:\d\d"), "(created)")
    top.send("h").wait("third", absent="second")
    top.send("h").wait("second")
    top.send(ESCAPE).wait(" keys ", "third", absent="second")


@pytest.mark.quick
def test_editing_asks_and_keeps_what_others_wrote(browse, server):
    top = select(browse(), "plain")
    top.wait("text 4B")
    top.send("e").wait("value: text")
    top.send("!", ENTER).wait("text!", "[y/N]")
    top.send("n").wait("not done")
    assert stored(server) == KEYS
    top.send("e", "!", ENTER).wait("[y/N]")
    top.send("y").wait("Z undoes it")
    assert stored(server)[b"plain"] == b"text!"
    top.wait("text!", "version 2")
    top.send("e", "?", ENTER).wait("[y/N]")
    server.client.put(b"plain", b"by another")
    top.send("y").wait("changed the key while")
    assert stored(server)[b"plain"] == b"by another"


def test_deleting_a_key_asks(browse, server):
    top = select(browse(), "plain")
    top.wait("text 4B")
    top.send("x").wait("delete plain?", "[y/N]")
    top.send(ENTER).wait("not done")
    assert stored(server) == KEYS
    top.send(DELETE).wait("delete plain?")
    top.send("y").wait("deleted plain", "4 keys")
    assert KEYS.keys() - stored(server) == {b"plain"}


def test_deleting_a_prefix_asks_for_the_number_of_its_keys(browse, server):
    top = browse()
    top.wait("2 keys with this prefix")
    top.send("x").wait("delete ALL 2 keys with prefix /app/? Type 2 to confirm:")
    top.send("y", ENTER).wait("not done: the number was 2")
    top.send("x").wait("Type 2 to confirm:")
    top.send("2", ENTER).wait("3 keys", absent="▸ /app/")
    assert KEYS.keys() - stored(server) == {b"/app/config", b"/app/name"}


def test_marked_keys_are_deleted_by_their_number(top, server):
    server.client.fill((key, b"x") for key in (b"a", b"b", b"c", b"d/1", b"d/2"))
    top.send("3").wait("5 keys", like("d/ .* 2 "))
    top.send(" ", "G", " ", "x").wait("delete a and d/ (3 keys)? Type 3 to confirm:")
    top.send("2", ENTER).wait("not done")
    assert len(stored(server)) == 5
    server.client.put(b"d/3", b"x")
    top.send("x").wait("(4 keys)? Type 4 to confirm:")
    top.send("4", ENTER).wait("2 keys", absent="d/")
    assert list(stored(server)) == [b"b", b"c"]


def test_a_question_names_the_first_marked_keys(top, server):
    server.client.fill((key, b"x") for key in (b"a", b"b", b"c", b"d", b"e/1"))
    top.send("3").wait("5 keys", like("e/ .* 1 "))
    top.send("G", "h").wait("history: a prefix has no value; select one of its keys")
    top.send("g", *" " * 5, "x").wait("delete a, b, c and 2 more (5 keys)?")


def test_no_more_keys_are_deleted_than_were_confirmed(top, server):
    server.client.fill([(b"a/1", b"x"), (b"b", b"x")])
    top.send("3").wait("1 key with this prefix")
    server.client.put(b"a/2", b"x")
    top.send("x").wait("delete ALL 2 keys")
    server.client.put(b"a/3", b"x")
    top.send("2", ENTER).wait("keys were added in the meantime", "4 keys")


def test_a_long_question_leaves_room_for_the_answer(top, server):
    server.client.fill((key, b"x") for key in (b"a" * 90 + b"end/1", b"a" * 90 + b"end/2", b"b"))
    top.send("3").wait("2 keys with this prefix")
    top.send("x").wait("delete ALL 2 keys", "end/?")
    top.send("2").wait("Type 2 to confirm: 2")
    top.send(ENTER).wait("deleted 2 keys")


def test_the_value_and_the_key_are_copied(browse):
    top = select(browse(), "plain")
    top.wait("text 4B")
    top.send("y").wait("copied the value, 4 bytes")
    assert top.clipboard() == b"text"
    top.send("Y").wait("copied the key")
    assert top.clipboard() == b"plain"


def test_read_only_changes_no_key(browse, server):
    top = select(browse("--read-only"), "plain")
    assert "e edit" not in top.wait("text 4B")
    for key, what in ("x", "delete"), ("e", "edit"), (DELETE, "delete"):
        top.send(key).wait(f"{what} is disabled by --read-only")
    for command in "put plain x", "del plain", "compact 2", "member remove 1":
        top.send(f":{command}", ENTER).wait("disabled by --read-only")
    top.send(":get plain", ENTER).wait(like("^ *text$"))
    assert stored(server) == KEYS


def test_the_mouse_selects_opens_and_scrolls(browse):
    top = browse(more=[b"/many%02d" % i for i in range(60)])
    for row, shown in ("/bin", ["binary"]), ("▸ /app/", ["2 keys with this prefix"]), ("▸ /app/", ["▾ /app/", "config"]):
        top.mouse(0, 5, top.row_with(row))
        top.wait(*shown)
    top.mouse(65, 5, 5, times=12)
    top.wait(absent="▾ /app/")
    top.mouse(64, 5, 5, times=12)
    top.wait("▾ /app/")


def test_a_small_terminal_opens_a_value_on_the_whole_screen(browse):
    top = browse(width=58, height=15)
    top.send("G", ENTER).wait("version 1 of 1", "text 4B", absent="▸ /app/")
    top.send(TAB).wait("all keys", like("^│▸ +plain"))
