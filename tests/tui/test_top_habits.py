"""Keys, commands and settings of etcdtop that users know from other programs, and its recordings."""
import time

import pytest
from harness.terminal import CLEAR, DOWN, ENTER, ESCAPE, RIGHT, TAB, like
from harness.waiting import holds_for, wait_for

ESCAPE_DELAY = 0.2  # seconds, as in tui/screen/screen.c


@pytest.mark.quick
def test_views_have_names(top):
    for name, title in (("raft", "raft  term"), ("keys", "all keys"), ("watch", "watch  revision"), ("leases", "leases  "),
                        ("members", "members  "), ("database", "database  "), ("users", "users  "), ("metrics", "metrics of"),
                        ("overview", "findings")):
        top.send(f":{name}", ENTER).wait(f" {title}")
    top.send(":ra", TAB, ENTER).wait("raft  term")
    top.send(":ease", ENTER).wait("leases  ")
    top.send(":rafft", ENTER).wait("raft  term")
    top.send(":memeber list", ENTER).wait('unknown command "memeber"; did you mean member?')
    top.send(":member list", ENTER).wait("| started", "| m1")  # a command, not a view


@pytest.mark.timed
@pytest.mark.parametrize("pieces", [(b"\x1b", b"[", b"A"), (b"\x1b", b"OA")], ids=["normal-mode", "application-mode"])
def test_arrow_keys_work_in_both_modes_and_in_pieces(etcdtop, server, pieces):
    def type_up_in_time():
        """If the machine stretches the pauses beyond what etcdtop waits, the pieces rightly count as separate keys."""
        top = etcdtop()
        top.wait("● HEALTHY")
        top.send("3").wait("3 keys", like("^│▸ +a"))
        top.send("\x1b[B").wait(like("^│▸ +b"))
        top.send("\x1bOB").wait(like("^│▸ +c"))
        begun = time.monotonic()
        for piece in pieces:
            top.send(piece)
            time.sleep(0.04)
        return top if time.monotonic() - begun < ESCAPE_DELAY + 0.04 else top.close()

    server.client.fill((key, b"x") for key in (b"a", b"b", b"c"))
    top = wait_for("the pieces of a key are typed in time", type_up_in_time)
    top.wait(like("^│▸ +b"))
    top.send(RIGHT, DOWN).wait(like("^│▸ +c"))  # a key has no children, so the cursor stays in the tree
    top.send(ESCAPE).wait("findings")


def test_a_search_of_keys_goes_on_with_n(top, server):
    server.client.fill((key, b"x") for key in (b"/a/pear", b"/b/c/pear", b"/b/plum", b"/z"))
    top.send("3").wait("4 keys")
    top.send("/", "pear", ENTER).wait("found in 4 keys", "/a/pear", "/b/c/pear", absent="plum")
    top.send("n").wait(like("^│▸ +/b/c/pear"))
    top.send("N").wait(like("^│▸ +/a/pear"))
    top.send("n", ESCAPE).wait(like("(?s)▾ /b/.*▾ c/.*▸ +pear "))  # the tree shows the key that was found


def test_a_search_of_keys_goes_on_at_the_other_end(top, server):
    server.client.fill((key, b"x") for key in (b"a/needle", b"b/needle"))
    top.send("3", "/needle", ENTER).wait("╭ a/needle", "b/needle")
    top.send("N").wait("╭ b/needle")
    top.send("n").wait("╭ a/needle")


def test_a_search_of_a_table_goes_on_with_n(top):
    top.send(":metrics\r").wait("etcd_cluster_version")
    top.send("/", "put_total", ENTER).wait("/put_total")
    top.send(ESCAPE).wait(absent="/put_total")
    top.send("g").wait("etcd_cluster_version")
    top.send("n").wait(like("▸.*put_total"))


def test_tables_are_sorted_and_keep_their_columns(top, etcdtop):
    for view, first, other in ("6", "NAME", "ROLE"), ("6]", "MEMBER", "IN-USE"):
        top.send(view, "s").wait(f"{first}▴", other)
        top.send("C", CLEAR, first, ENTER).wait(f"{first}▴", absent=other)
    top.send("7", "s", "s", "s").wait("sorted by TERM down")
    top.send("S").wait("sorted by TERM", "▴TERM", absent="down")
    top.send("C", CLEAR, "member, nonsense", ENTER).wait("there is no column nonsense; choose from MEMBER, LOG")
    top.send("C", CLEAR, "member, term", ENTER).wait("TERM", absent=("APPLIED", "LAG"))
    assert top.send("q", "q").ended() == 0
    again = etcdtop()
    again.wait("● HEALTHY")
    again.send("7").wait("▴TERM", absent=("APPLIED", "LAG"))


def test_settings_may_have_a_byte_order_mark(etcdtop, sandbox):
    sandbox.path("etcdtop").mkdir()
    sandbox.path("etcdtop/settings").write_text("members.sort = NAME \r\n", encoding="utf-8-sig")
    top = etcdtop()
    top.wait("q quit")
    top.send("6").wait("NAME▴")


@pytest.mark.parametrize("content", ["theme = dark\n".encode("utf-16"), b"theme = dark\nsecond\0\n", b"theme dark\n"])
def test_settings_that_were_not_read_whole_are_not_replaced(etcdtop, sandbox, content):
    sandbox.path("etcdtop").mkdir()
    path = sandbox.path("etcdtop/settings")
    path.write_bytes(content)
    top = etcdtop(width=240)
    assert top.wait("settings: ", str(path)).count(str(path)) == 1
    top.send(":theme light", ENTER).wait("the file was not read whole")
    assert path.read_bytes() == content


def test_a_pause_holds_the_picture(etcdtop, server):
    top = etcdtop("-d", "300ms")
    top.wait("● HEALTHY")
    top.send("z").wait("paused: z resumes")
    server.client.put(b"k", b"x")
    top.pump(1)  # for the answers that were under way
    frame = top.text()
    holds_for("the frame stays", lambda: not top.read(0.1) or top.text() == frame, 0.7)
    top.send("z").wait("● HEALTHY", absent="paused")


def test_the_interval_and_the_theme_are_checked_and_kept(top, sandbox):
    top.send("i", CLEAR, "soon", ENTER).wait("write a duration")
    top.send(":theme pink", ENTER).wait("there is no theme pink; choose from auto dark light mono colour-blind")
    assert b"38;5;28" not in top.raw
    top.send(":theme light", ENTER).wait("theme light: for a light background")
    assert b"38;5;28" in top.raw
    assert top.send("i", CLEAR, "100ms", ENTER, "q").ended() == 0
    assert sorted(sandbox.path("etcdtop/settings").read_text().splitlines()) == ["interval = 100ms", "theme = light"]


def test_the_bar_and_the_bottom_line_are_clicked(top):
    top.mouse(0, top.text().split("\n")[1].index("raft"), 1)
    top.mouse(0, top.wait("raft  term").split("\n")[23].index("back"), 23)
    top.wait("findings")


def test_a_recording_is_gone_through_without_the_cluster(etcdtop, member, sandbox):
    path = sandbox.path("incident")
    top = etcdtop("--record", path, on=member.address)
    top.wait("● HEALTHY", "leader m1", like(r"put +\d"))  # a rate needs two recorded rounds
    member.kill()
    top.wait("✖ CRITICAL", "quorum lost")
    top.send(f":picture {path}", ENTER).wait("only .svg files are overwritten")
    assert top.send("q").ended() == 0

    replay = etcdtop("--replay", path)
    replay.wait("★ leader", "z play", member.address)
    replay.send(">", ">").wait("✖ CRITICAL", "quorum lost")
    wait_for("steps back lead to before the failure", lambda: "● HEALTHY" in replay.send(",").text())
    replay.send("7").wait("raft  term", "leader m1")
    replay.send("3").wait("this is a recording")
    replay.send("q", "z\x0c").expect("z pause")  # it is shown only until the end, so Ctrl-L puts it into the output whole
    replay.wait("✖ CRITICAL")
    assert replay.send("q").ended() == 0


@pytest.mark.parametrize(("option", "reason"), [("--record", b"already exists"), ("--replay", b"is not an etcdtop recording")])
def test_another_file_is_neither_overwritten_nor_replayed(etcdtop, sandbox, option, reason):
    sandbox.path("file").write_text("nonsense")
    top = etcdtop(option, sandbox.path("file"))
    assert top.ended() == 2
    assert reason in top.raw
    assert sandbox.path("file").read_text() == "nonsense"
