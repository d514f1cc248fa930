"""etcdtop on terminals of different kinds, and the state in which it leaves them."""
import random
import signal
import time
from pathlib import Path

import pytest
from harness.options import each_seed, scale
from harness.programs import OURS, run
from harness.terminal import CLEAR, DOWN, ENTER, ESCAPE, F10, RIGHT, TAB, like


def then_run(terminal, address, command, **env):
    """etcdtop, and after it another command on the same terminal."""
    return terminal("/bin/sh", "-c", f"{OURS.etcdtop} --endpoints {address}; {command}", **env)


def test_the_next_program_can_read_the_terminal(terminal, dead):
    both = then_run(terminal, dead, "echo next; head -n 1 && echo has read it")
    both.wait("q quit")
    both.send("q").expect("next")
    both.send("hello", ENTER).expect("has read it")


def test_without_a_second_screen_the_prompt_gets_an_empty_line(terminal, dead):
    both = then_run(terminal, dead, "printf 'prompt>'; read line", TERM="vt100", LC_ALL="C")
    both.wait("q quit")
    both.send("q").wait(like("^prompt>$"))


@pytest.mark.quick
def test_it_can_be_suspended_and_takes_keys_again(terminal, server):
    shell = terminal("/bin/bash", "--norc", PS1="prompt>")
    shell.send(f"sh -c 'echo pid $$; exec {OURS.etcdtop} --endpoints {server.address}'", ENTER).expect(r"pid (\d+)")
    pid = shell.match[1]
    shell.expect("HEALTHY")
    for suspend in (lambda: shell.send("\x1a")), (lambda: run("kill", "-STOP", pid)):
        suspend()
        shell.expect("Stopped")
        shell.send("fg", ENTER).expect("HEALTHY")
        shell.send("6").wait("MAY STOP")
        shell.send("q").wait("findings")


@pytest.mark.timed
def test_its_own_stop_is_not_blamed_on_the_members(etcdtop, member):
    top = etcdtop("-d", "100ms", on=member.address, height=40)
    top.settle_limit = 0.1
    top.wait("HEALTHY")
    member.freeze()
    time.sleep(0.15)  # a request is under way
    top.child.kill(signal.SIGSTOP)
    time.sleep(3.5)  # beyond its deadline
    top.child.kill(signal.SIGCONT)
    top.pump(0.2)
    member.thaw()
    member.client.put(b"k", b"v")
    top.wait("rev 2 ", "HEALTHY", "none since the start")


def test_a_connection_that_the_member_has_closed_does_not_end_it(top):
    top.child.kill(signal.SIGPIPE)  # as from a write to such a connection
    top.send("6").wait("MAY STOP")


@each_seed(1)
def test_it_survives_any_keys_sizes_and_stops(etcdtop, member, seed):
    draw = random.Random(seed)
    member.client.put(b"/a/b", b"v", lease=member.client.grant(600).ID)
    member.ctl("user", "add", "ann:secret")
    top = etcdtop("--read-only", "-d", "100ms", on=member.address)
    top.settle_limit = 0.02
    for _ in range(scale(60, in_soak=300)):
        top.send(ESCAPE, "2", draw.choice("23456789[]?"), *draw.choices([*"jkgGsSnNIFUBXhoy,.", TAB, DOWN, RIGHT], k=3))
        top.child.kill(signal.SIGSTOP)
        top.resize(draw.choice([1, 9, 30, 80, 121, 200, draw.randint(1, 260)]), draw.choice([1, 3, 24, 60, draw.randint(1, 70)]))
        if draw.random() < 0.04:
            member.kill()
            member.start()
        top.child.kill(signal.SIGCONT)
    assert top.send(ESCAPE, F10).ended() == 0


def test_direct_colours_are_those_of_the_theme(sandbox, etcdtop):
    # xterm-direct, which is not installed everywhere
    run("tic", "-x", "-o", sandbox.folder, "-",
        input="direct|direct colours,\n RGB, colors#0x1000000, pairs#0x10000, ccc@, initc@,\n"
              " setaf=\\E[38;2;%p1%{65536}%/%d;%p1%{256}%/%{255}%&%d;%p1%{255}%&%dm, use=screen-256color,\n")
    top = etcdtop("--theme=dark", TERM="direct", TERMINFO=sandbox.folder)
    top.expect("HEALTHY")
    assert b"38;2;95;175;95m" in top.raw


def test_a_terminal_that_cannot_move_its_cursor_is_refused(etcdtop):
    top = etcdtop(TERM="dumb")
    top.expect("cannot move its cursor: set TERM, or use --once")
    assert top.ended() == 2


def test_a_large_value_is_copied_whole_or_refused(top, server):
    server.client.fill([(b"a", b"v" * 200_000), (b"b", b"w" * 600_000)])
    top.send("3").wait("text 195K")
    top.send("y").wait("copied the value, 200000 bytes")
    assert top.clipboard() == b"v" * 200_000
    top.send(DOWN).wait("text 586K")
    top.send("y").wait("not copied: it is 586K")


def test_the_error_of_a_shell_that_fails_can_be_read(top):
    top.send("!").wait("Ctrl-D to exit")
    top.send("get k --rev=999999999; exit 3", ENTER).wait("future revision", "(exit status 3)", "Enter to return")
    top.send(ENTER).wait("HEALTHY")


def test_q_leaves_a_history_and_letters_leave_an_output(top, server):
    server.client.put(b"k", b"1")
    top.send("3").wait("version 1")
    top.send("h").wait("history of text")
    top.send("q").wait("created rev", like("^ keys "), absent="history of")
    top.send(":get k", ENTER).wait(like("^ keys › :get k"))
    top.send("6").wait("voters 1")


def test_tab_completes_what_exists(top, server):
    lease = server.client.grant(600).ID
    server.client.fill([(b"/tab/one/a", b"1"), (b"/tab/one/b", b"1"), (b"/tab/two", b"1")])
    top.send(":member remove ", TAB).wait(like(f"^:member remove {server.id():x}$"))
    top.send(CLEAR, "get /tab/", TAB).wait("/tab/one/  /tab/two")
    top.send("o", TAB).wait(like("^:get /tab/one/$"))
    top.send(CLEAR, "theme li", TAB).wait(like("^:theme light$"))
    top.send(ESCAPE, "9").wait(f"{lease:x}")
    top.send(":put k v --lease=", TAB).wait(f"--lease={lease:016x}")


def test_users_and_roles_are_made_in_their_view(etcdtop, sandbox):
    top = etcdtop("-d", "10s", on=sandbox.member("--bcrypt-cost=4").start().address)  # what is made shows without a refresh
    top.send("8").wait("authentication is disabled")
    top.send("a", "ann b", ENTER).wait(like(r"Password of ann b:.*\Z"))  # keys are an answer once it is in the bottom line
    top.send("secret", ENTER).wait(like(r"again for confirmation:.*\Z"))
    top.send("secret", ENTER).wait("User ann b created")
    top.send("A", "readers", ENTER).wait("Role readers created", like("▸readers"))
    top.send("e", "+", "/app/", ENTER, ENTER).wait(like("readers +nobody +/app/ +nothing"))
    top.send("8", "+", TAB).wait("role to grant to ann b: readers")
    top.send(ENTER).wait("is granted", like("ann b +readers"))
    top.send(ENTER, "-", ENTER).wait(like("readers +ann b +nothing"))


def test_large_revisions_keep_their_digits(sandbox, etcdtop, member):
    member.client.put(b"k", b"1")
    member.ctl("snapshot", "save", f"{sandbox.folder}/s.db")
    member.stop()
    run("rm", "-r", member.data)
    run(OURS.etcdutl, "snapshot", "restore", f"{sandbox.folder}/s.db", "--data-dir", member.data, "--name", member.name,
        "--initial-cluster", f"{member.name}={member.peer_url}", "--initial-advertise-peer-urls", member.peer_url,
        "--bump-revision", 123_456_789_000, "--mark-compacted")
    member.start().client.put(b"k", b"2")
    top = etcdtop(on=member.address)
    top.wait("rev 123,456,789,003")
    top.send("3").wait("rev 123,456,789,003", "version 2")
    top.send("w").wait("no changes to exactly this key yet", absent="opening")
    member.client.put(b"k", b"3")
    top.wait(like(r"\d +123,456,789,004 "))


def test_removing_a_member_says_what_it_costs(etcdtop, cluster):
    cluster[2].kill()
    top = etcdtop(on=cluster[0].address, width=200)
    top.send("6").wait(like("m1 +(★ leader|follower)"), "answering 2")
    top.send("g", "x").wait("Afterwards 1 of 2 voters can be counted on: NO QUORUM is left", like(r"Remove member m\d \([0-9a-f]+\)"))


@pytest.mark.parametrize("text, message", [('theme = "light"  # mine', None), ("Theme: 'light'", None),
                                           ("theme = lite", "there is no theme lite"), ("them = light", "there is no setting them"),
                                           ("theme = Light", None), ("rafts.sort = TERM", "there is no setting rafts.sort"),
                                           ("raft.sort = TERM desc", "is not a column name followed by up or down"),
                                           ("raft.columns = TERM, LAGG", "raft has no column LAGG"),
                                           ("interval = 5", "the interval 5 is not"), ("light", '"light" is not NAME = VALUE')])
def test_a_setting_works_or_is_complained_about(sandbox, etcdtop, dead, text, message):
    Path(sandbox.folder, "etcdtop").mkdir()
    Path(sandbox.folder, "etcdtop/settings").write_text(text + "\n")
    top = etcdtop(on=dead)
    top.wait(message or "q quit")
    assert (b"38;5;25m" in top.raw) == (message is None)


@pytest.mark.parametrize("settings, said", [
    ({"STY": "1.pts-0"}, "not copied: GNU screen"), ({"TERM": "tmux-256color"}, ", if tmux has set-clipboard on")])
def test_copying_claims_no_more_than_a_multiplexer_allows(etcdtop, settings, said):
    top = etcdtop(**settings)
    top.wait("★ leader")
    top.send("y").wait(said)


def test_in_tmux_the_text_goes_to_tmux_itself(etcdtop, server, sandbox):
    tmux = sandbox.path("tmux")
    tmux.write_text(f'#!/bin/sh\n[ "$1" = load-buffer ] && cat >{sandbox.path("buffer")}\n')
    tmux.chmod(0o755)
    top = etcdtop(TMUX="set", PATH=f"{sandbox.folder}:/usr/bin:/bin")
    top.wait("★ leader")
    top.send("y").wait(f"copied {server.address}", absent="set-clipboard")
    assert sandbox.path("buffer").read_text() == server.address
