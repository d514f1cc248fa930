"""etcdtop's overview and triage, and how it treats the terminal."""
import os
import re
import shutil
import signal
import termios

import pytest
from harness.outsider import Outsider
from harness.programs import ETCD35, OURS
from harness.terminal import DOWN, END, ENTER, ESCAPE, F1, F3, F10, HOME, LEFT, RIGHT, TAB, UP, like

LEAVES_THE_SCREEN = b"\x1b[?1049l"


@pytest.fixture
def degraded(etcdtop, server, dead):
    top = etcdtop(on=f"{server.address},{dead}")
    top.wait("DEGRADED", "✖ down", f"{dead} does not answer", like("^▸ m1"))
    return top


def test_the_first_frame_waits_for_no_answer(etcdtop, member):
    member.freeze()
    top = etcdtop(on=member.address)
    top.wait("etcdtop", "q quit")
    # The verdict on a member that does not answer comes only when its time is up.
    assert b"hangs" not in top.raw[:top.raw.index(b"quit")]


@pytest.mark.quick
def test_the_overview_shows_the_member(top, server):
    top.wait("m1", server.address, "★ leader", "leader m1", like(r"rev +\d+ +term +\d+"))
    top.wait(like(r"put +\d[\d.k]*/s +range +\d"))


def test_it_fits_every_size(top):
    for width, height, columns in (120, 40, ("CPU", "WRITE")), (80, 24, ("READ", "FSYNC")), (60, 15, ("ROLE", "DB")):
        top.resize(width, height)
        top.wait(*columns, like(r"\A.*HEALTHY  tolerates no failure\n"), like(r"q quit.*\Z"))
    for size in (20, 4), (3, 1), (80, 24):
        top.resize(*size)
    top.wait("HEALTHY", "q quit", "read latency")


def test_panels_fill_every_size_and_charts_mark_an_election(etcdtop, cluster):
    top = etcdtop("-d", "200ms", on=cluster[0].address, width=200, height=60)
    top.settle_limit = 0.3
    top.wait("who reaches whom", "busiest clients", "/s out", like(r"read latency ─+ 0\W\d+ms"), like(r"│ m3 +\.*[▁-█]+ +[\d.]+.?s │"), like(r" -\d+s .* now "))
    cluster.move_leader(cluster.followers()[0])
    top.wait(like("╰.*(★ election| election ★)"), like(r"\d\d:\d\d:\d\d ★ "))
    for width, height in (200, 60), (160, 50), (120, 40), (80, 24):
        top.resize(width, height)
        top.until("each row between title and keys is framed to the last column",
                  lambda width=width: all(len(row) == width for row in top.text().split("\n")[3:-1]))
    top.resize(200, 60)
    cluster[2].kill()
    top.wait(like("✖ down +✖ down"), like("READ {2,}WRITE"), like("USE {2,}ID"), "  q quit")


@pytest.mark.quick
def test_keys_select_members_and_open_their_page(degraded, server, dead):
    for down, up in (DOWN, UP), ("j", "k"), (DOWN, "\x10"), ("\x0e", UP), (END, HOME), ("G", "g"):
        degraded.send(down).wait(like(f"^▸ .*{dead}"))
        degraded.send(up).wait(like("^▸ m1"))
    for opening in ENTER, RIGHT:
        degraded.send(opening).wait("member", "● answers", "raft term", "leader", server.peer_url)
        degraded.send(LEFT).wait("findings")
    degraded.send(ENTER, "G").wait("history", "commit p99")
    degraded.send("g").wait("endpoint", "role")
    degraded.send("q").wait("findings")


def test_a_filter_hides_members_until_escape(degraded, dead):
    row = like(f"{dead} +✖ down")
    for start in "/", F3:
        assert not row.search(degraded.send(start, "m1").wait("/m1: 1 of 2"))
        degraded.send(ENTER).wait("/m1: 1 of 2", "q quit")
        degraded.send(ESCAPE).wait(row, absent="/m1: 1 of 2")


def test_help_lists_the_keys_of_the_view(top):
    for key in "?", F1:
        top.send(key).wait("Keys of this view (overview)", "1-9 open a tab", "? again explains", absent="(off: ")
        top.send(key).wait(like("LAG +the entries by which"), absent="? again explains")
        top.send("/find a view", ENTER).wait("find a view or an action")
        top.send(ESCAPE).wait("findings")
    top.send("3").wait("all keys")
    top.send("?").wait("Keys of this view (keys)", "? again explains")
    top.send("?").wait("show the key's earlier values")
    top.send("q").wait("all keys")


def test_the_endpoint_is_copied_to_the_clipboard(top, server):
    top.send("y").wait(f"copied {server.address}")
    assert top.clipboard() == server.address.encode()


def test_control_l_draws_the_screen_anew(top):
    top.screen.erase_in_display(2)
    top.send("\x0c").wait("HEALTHY", "findings")


@pytest.mark.parametrize("keys", [["q"], [F10], ["\x03"], ["3", "q", "q"]], ids=["q", "F10", "control-c", "from-a-view"])
def test_quitting_gives_the_terminal_back(top, sandbox, keys):
    descriptor = os.dup(top.child.child_fd)
    sandbox.defer(os.close, descriptor)
    assert top.send(*keys).ended() == 0
    assert termios.tcgetattr(descriptor)[3] & termios.ECHO
    assert termios.tcgetattr(descriptor)[3] & termios.ICANON
    assert LEAVES_THE_SCREEN in top.raw
    assert b"ERROR: " not in top.raw


def test_a_signal_gives_the_terminal_back(top):
    top.child.kill(signal.SIGTERM)
    assert top.ended() == 128 + signal.SIGTERM
    assert LEAVES_THE_SCREEN in top.raw


@pytest.mark.parametrize(("arguments", "locale"), [([], "C"), (["--ascii"], "C.UTF-8")], ids=["locale", "option"])
def test_ascii_and_one_colour_are_enough(etcdtop, arguments, locale):
    top = etcdtop(*arguments, TERM="vt100", LC_ALL=locale)
    top.wait("* HEALTHY", "* leader", "q quit")
    assert top.raw.isascii()
    assert not re.search(rb"\x1b\[[0-9;]*3[0-7]m", top.raw)


@pytest.mark.parametrize(("variables", "colours"), [({"NO_COLOR": 1}, rb"\x1b\[[0-9;]*[34][0-8][;m]"),
                                                    ({"TERM": "screen"}, rb"\x1b\[38;5;")], ids=["none", "eight"])
def test_it_uses_no_more_colours_than_it_may(etcdtop, variables, colours):
    top = etcdtop(**variables)
    top.wait("● HEALTHY")
    assert not re.search(colours, top.raw)


@pytest.mark.quick
def test_a_finding_is_explained_and_its_next_command_runs(degraded):
    degraded.send("2").wait("vital signs", like("m1 +leader "), like("^│ do "), like("^│ next "))
    degraded.resize(80, 30)
    degraded.wait(like(r"triage  \d finding"), "evidence", "connect: connection", "maybe", "who reaches whom",
                            like("next +→ etcdctl member list -w table"), "DEGRADED")
    degraded.wait(like(r"^│ maybe [\s\S]*^│ do [\s\S]*^│ next [\s\S]*^│ evidence "))
    degraded.send(TAB, "G").wait("from here down")
    degraded.send(TAB)
    degraded.send("y").wait("copied the whole report")
    assert b"next      etcdctl member list -w table" in degraded.clipboard()
    degraded.send(ENTER).wait(":member list -w table", "PEER ADDRS", "m1")
    degraded.send("q").wait(like(r"triage  \d finding"))


def test_a_next_command_that_changes_the_cluster_waits_for_a_second_enter(etcdtop, member):
    clients = [Outsider(member, f"127.0.0.{host}") for host in (55, 77)]
    assert all(client.put("/app/key") for client in clients)
    member.ctl("rule", "block", "prefix:/app/", "--name=wide")
    assert not clients[0].put("/app/key")
    top = etcdtop(on=member.address, width=120)
    top.wait("DEGRADED")
    top.send("2").wait("etcdctl rule remove wide")
    top.send(ENTER, " --").wait(":rule remove wide --")
    assert not clients[0].put("/app/key")
    top.send(ENTER).until("the rule is gone", lambda: clients[0].put("/app/key"))


def test_triage_says_that_nothing_is_wrong(etcdtop, member):
    """On a new member, since one remembers for minutes that a busy machine has stalled it."""
    top = etcdtop(on=member.address)
    top.wait("● HEALTHY", "all is well")
    top.send("2").wait("triage  0 findings", "nothing is wrong that can be seen from here")
    top.wait("vital signs", like(r"m1 +leader +[\d.]+.?s "), absent=("its peers", "new leases/s"))
    top.send("F").wait("its peers", "new leases/s", absent="vital signs")


def test_a_note_leaves_the_changes_on_a_small_screen(etcdtop, sandbox):
    top = etcdtop(on=sandbox.cluster(3, "--unsafe-no-fsync").start().endpoints)
    top.wait("a power loss can lose", "latest changes", absent="what to do first")


@pytest.mark.parametrize("release", [OURS, ETCD35], ids=str)
def test_the_first_screen_has_the_raft_index_and_the_changes_that_the_user_may_read(etcdtop, sandbox, release):
    member = sandbox.member(release=release).start()
    for line in ("user add root:pw", "user add app:pw", "role add app", "role grant-permission app read /app/ --prefix",
                 "user grant-role app app", "auth enable"):
        member.ctl(*line.split())
    top = etcdtop("--user=app:pw", on=member.address)
    top.wait("TERM INDEX", "of the keys that you may read")
    for line in "put /hidden 1", "put /app/k secret", "del /app/k":
        member.ctl("--user=root:pw", *line.split())
    top.wait("rev 3  put  /app/k", "rev 4  del  /app/k", absent=("/hidden", "secret"))


def test_the_first_screen_shows_the_end_of_a_burst_of_large_values(etcdtop, member):
    for _ in range(4):
        member.client.put(b"earlier", b"x" * 900_000)
    top = etcdtop(on=member.address)
    top.wait("live watch", "rev 5  put  earlier")
    for _ in range(4):
        member.client.put(b"large", b"x" * 900_000)
    top.wait("rev 9  put  large")


def test_a_member_goes_away_and_comes_back(etcdtop, member):
    top = etcdtop(on=member.address)
    top.wait("HEALTHY", "★ leader", "leader m1")
    member.kill()
    text = top.wait("CRITICAL", "✖ down", "quorum lost", "what to do first", like(r"✖ down \d+s +\? "), absent=f"{member.address} ★")
    top.wait(like(r"✖ down \d+s"), absent=re.search(r"✖ down \d+s", text)[0])  # the age of what it knows keeps growing
    top.send("3").wait("all keys")
    top.send("q")
    member.start()
    top.wait("HEALTHY", "★ leader", "m1 answers again", absent="✖ down")
    assert top.send("q").ended() == 0
    assert b'"level"' not in top.raw  # the client's log


def test_a_cluster_that_was_founded_anew_is_not_called_down(etcdtop, sandbox):
    cluster = sandbox.cluster().start()
    top = etcdtop(on=cluster[0].address)
    top.wait("tolerates 1 failure")
    for member in cluster:
        member.kill()
        shutil.rmtree(member.data)
    for member in cluster:
        member.flags = [*member.flags, "--initial-cluster-token=anew"]
    cluster.start()
    top.wait("a different cluster has been answering", "tolerates 1 failure")
    top.send(":put key value", ENTER).wait("restart etcdtop")


def test_a_member_is_followed_to_its_new_client_url(etcdtop, sandbox):
    cluster = sandbox.cluster().start()
    moved, address = cluster.followers()[0], f"127.0.0.1:{sandbox.port()}"
    top = etcdtop(on=",".join(member.address for member in cluster), width=160, height=50)
    top.wait("tolerates 1 failure")
    moved.stop()
    moved.spawn(f"--listen-client-urls=http://{address}", f"--advertise-client-urls=http://{address}")
    top.wait(like(f"{moved.name} .*{address} .*follower"), f"{moved.address} does not answer", "tolerates 1 failure")


def test_a_member_that_is_back_and_waits_for_a_quorum_is_not_called_down(etcdtop, sandbox):
    cluster = sandbox.cluster().start()
    top = etcdtop(on=cluster[0].address, width=160, height=50)
    top.wait("tolerates 1 failure")
    for member in cluster:
        member.kill()
    row = f"{cluster[1].name} .*{cluster[1].address} .*"
    top.wait(like(row + "down"))
    cluster[1].spawn()
    top.wait(like(row + "(silent|waits)"))
    top.send("2").wait(f"start etcd on {cluster[0].name}, {cluster[2].name}, but not")


def test_only_living_members_of_the_cluster_are_used(sandbox, terminal, server):
    # The names differ from the foreign member's. A follower is frozen, so that no write meets an election.
    cluster = sandbox.cluster(0, "--election-timeout=3000")
    for name in "n1", "n2", "n3":
        cluster.new_member(name=name)
    for member in cluster:
        member.initial_cluster = cluster.initial_cluster()
    given, other = cluster.start().followers()
    server.client.put(b"alien", b"x")
    top = terminal(OURS.etcdtop, ETCDCTL_ENDPOINTS=f"{given.address},{server.address}", ETCDCTL_KEEPALIVE_TIME="1h")
    top.settle_limit = 0.3  # four members seldom rest at the same moment, and each step below waits for its effect
    top.wait("foreign", "CRITICAL  write ok  read ok", *(like(f"{member.name} .*(leader|follower) .*ms") for member in cluster))
    top.send("6").wait("MAY STOP", "foreign", absent="down")
    top.send(":database\r").wait(" database ")
    top.send("G", "D").wait("defrag: this member belongs to another cluster")
    top.send(":watch --prefix key --rev=1", ENTER).wait("watch  revision")
    for key in "key1", "key2", "key3":
        if key == "key3":
            given.freeze()
            # Commands avoid it once its status has failed. The verdict has other causes, too.
            top.send("2").wait(like(f"{given.name} (hangs|works with its peers, but this machine cannot reach)"))
            top.send(":watch --prefix key", ENTER).wait("watch  revision")
        top.send(f":put {key} v", ENTER).wait("OK")
        top.wait(like(f"new +{key}"))
    top.send(":keys", ENTER).wait("3 keys", absent="alien")
    top.send("!").wait(like(">$"), absent="3 keys  ")
    top.send("put key4 v", ENTER).wait("OK")
    assert other.client.get(b"key4").kvs[0].value == b"v"
    assert server.client.get(b"key", range_end=b"kez").count == 0
