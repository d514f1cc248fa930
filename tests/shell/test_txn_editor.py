"""The editor of transactions in `etcdctl txn -i` and in the shell. test_txn_faces.py has its generator."""
import shlex
import signal
import termios

import pytest
from harness.programs import ETCD35, OURS
from harness.terminal import CLEAR, ENTER, TAB, UP, like, paste
from harness.waiting import wait_for

PROMPTS = ["compares:", r"success requests \(get, put, del\):", r"failure requests \(get, put, del\):"]


def stored(server):
    return {kv.key.decode(): kv.value.decode() for kv in server.client.everything().kvs}


@pytest.fixture
def one_shot(terminal, server):
    def start(program=OURS.etcdctl, **settings):
        return terminal(program, f"--endpoints={server.address}", "txn", "-i", INPUTRC="/dev/null", **settings)
    return start


@pytest.mark.quick
def test_lines_are_completed_judged_and_fixed_in_place(one_shot, server):
    server.client.fill([(b"/app/mode", b"blue"), (b"/app/cache/1", b""), (b"/app/cache/2", b"")])
    editor = one_shot()
    editor.wait("compares:", absent="success")
    editor.send("val", TAB, "/app/m", TAB, TAB, TAB, ENTER).wait(like(r'^value\("/app/mode"\) = "blue" +✔ holds now$'))
    editor.send("mod(/app/mode) <= 1", ENTER).wait(like(r"^ {15}\^ unknown operator <="))
    editor.send(CLEAR, "value(k) = 'a'b", ENTER).wait("^ unexpected text after the closing quote")
    editor.send(CLEAR, "version(/app/mode) = 0", ENTER, ENTER).wait("✘ is 1 now", "success requests")
    editor.send("put /app/mode green", ENTER, "del --pref", TAB, "/app/c", TAB, ENTER, ENTER)
    editor.wait(like(r'^put /app/mode green +was "blue"$'), like("^del --prefix /app/cache/ +2 keys$"), "It deletes 2 keys on success")
    server.client.put(b"/app/mode", b"red")
    editor.wait('✘ is "red" now')
    editor.send("put /app/mode grey", ENTER, ENTER).wait("FAILURE", '(value("/app/mode") = "blue" did not hold: it was "red")',
                                                        '(version("/app/mode") = "0" did not hold: it was 2)', absent="Ctrl-C")
    assert editor.ended() == 0


@pytest.mark.parametrize("program, settings", [(OURS, {}), (OURS, {"TERM": "dumb"}), (ETCD35, {})], ids=["editor", "dumb", "etcd"])
@pytest.mark.parametrize("at_once", [False, True])
def test_the_keystrokes_of_etcd_send_the_same(one_shot, server, program, settings, at_once):
    editor = one_shot(program.etcdctl, **settings)
    parts = ['ver("a") = "0"\r\r', 'put a 1\nput b "x\ty"\r\n', " \r"]
    for prompt, part in zip(PROMPTS, ["".join(parts), "", ""] if at_once else parts, strict=True):
        editor.expect(rf"{prompt}\r\n")
        editor.send(part)
    editor.expect(r"(?m)^SUCCESS\r\n\r\nOK\r\n\r\nOK\r\n")
    assert (editor.ended(), stored(server)) == (0, {"a": "1", "b": "x\ty"})
    assert (b"\x1b" in editor.raw) == (program == OURS and not settings)


def test_text_that_a_program_types_stays_text(one_shot, server):
    server.client.put(b"key1", b"old")
    editor = one_shot(LC_ALL="C")
    editor.wait("Ctrl-C cancels")
    editor.send(ENTER, "put k café1", ENTER, "put key\tv", ENTER, 'put j {"a": 1}', ENTER).wait(like("^put j .* new key"))
    assert editor.send(ENTER, ENTER).ended() == 0
    assert stored(server) == {"k": "café1", "key": "v", "key1": "old", "j": '{"a": 1}'}


@pytest.mark.parametrize("refused, then", [("put /a ", "put /b 2"), ("put ", "del /b"), ("put /a ", "putt /b 2")])
def test_the_next_line_is_not_glued_to_a_refused_one(one_shot, server, refused, then):
    editor = one_shot()
    editor.wait("Ctrl-C cancels")
    editor.send(ENTER, refused, ENTER).wait("^ ")
    editor.send(then, ENTER).pump(0.1)
    editor.send(ENTER, ENTER).wait("^ ", "Ctrl-C cancels")
    assert stored(server) == {}


def test_the_value_of_a_variable_is_not_searched_for_variables(shell, server):
    server.client.put(b"cfg", b"it's $y")
    shell.run("y=BAD; v=$(get cfg)")
    shell.enter("txn").wait("Ctrl-C cancels")
    shell.send(ENTER, "put copy $v", ENTER, "put cfg ", TAB, "\x18").wait("send?")
    assert "SUCCESS" in shell.run("y")
    assert stored(server) == {"cfg": "it's $y", "copy": "it's $y"}


def test_all_lines_are_printed_before_the_question(shell, server):
    server.client.put(b"/prod/db", b"1")
    shell.enter("txn").wait("Ctrl-C cancels")
    shell.send(paste("\ndel /prod/db\n" + "".join(f"put k{number} v\n" for number in range(60)))).wait(like(r"^\d+ rows above, 0 below"))
    shell.send("\x18").wait("It deletes 1 key.", "send?")
    assert b"del /prod/db" in shell.raw


def test_a_draft_with_a_mistake_is_not_lost(shell):
    shell.enter("txn").wait("Ctrl-C cancels")
    shell.send("mod(a) = 0", ENTER, ENTER, "put a 1", ENTER, "pu", "\x03").wait("not sent")
    for recall in [UP, ENTER], ["txn", ENTER, UP]:
        shell.send("\x0c", *recall).wait(like(r"^compares:\nmod\(a\) = 0 .*\n\nsuccess.*\nput a 1 .*\npu$"), "Ctrl-C cancels")
        shell.send("\x03").wait("not sent")


def test_a_signal_leaves_the_terminal_as_it_was(one_shot):
    editor = one_shot()
    editor.wait("Ctrl-C cancels")
    editor.child.kill(signal.SIGTERM)
    editor.expect(r"\x1b\[\?2004l")
    wait_for("the terminal echoes", lambda: termios.tcgetattr(editor.child.child_fd)[3] & termios.ECHO)


def test_it_tells_how_a_deleted_prefix_comes_back(one_shot, server):
    server.client.fill([(b"/o d/1", b"1"), (b"/o d/2", b"2")])
    editor = one_shot()
    editor.wait("Ctrl-C cancels")
    editor.send("\rdel --prefix '/o d/'\r\r\r").expect("2 keys were deleted; etcdctl (.*) restores them")
    server.ctl(*shlex.split(editor.match[1]))
    assert stored(server) == {"/o d/1": "1", "/o d/2": "2"}


def test_what_follows_a_transaction_is_left_for_the_next_program(terminal, server):
    command = " ".join(map(str, server.ctl_command("txn", "-i")))
    editor = terminal("/bin/sh", "-c", f"{command}; read line; echo next: $line")
    editor.wait("Ctrl-C cancels")
    editor.send("\nput a 1\n\n\nhello\n").wait("SUCCESS", "next: hello")


def test_a_paste_with_a_mistake_is_not_sent_and_none_of_it_escapes(one_shot, server):
    server.client.put(b"k", b"1")
    editor = one_shot()
    editor.wait("Ctrl-C cancels")
    editor.send('valeu("k") = "9"\r\rdel k\r\r\r\r\rls\r').wait("not sent", "^ there is no valeu()", like("^del k +1 key"))
    editor.send(CLEAR, 'value("k") = "9"', ENTER, ENTER, ENTER, ENTER, ENTER).wait("FAILURE")
    assert stored(server) == {"k": "1"}


def test_a_marked_paste_of_a_manual_waits_for_enter(one_shot, server):
    editor = one_shot()
    editor.wait("Ctrl-C cancels")
    editor.send(paste('$ etcdctl txn --interactive\n\ncompares:\nvalue("u") = "bad"\n\nsuccess requests (get, put, delete):\ndel u\n\n'
                      "failure requests (get, put, delete):\nput u good\n\n")).wait("Enter sends it")
    assert stored(server) == {}
    assert (editor.send(ENTER).ended(), stored(server)) == (0, {"u": "good"})


def test_a_transaction_is_written_while_no_member_answers(terminal, sandbox):
    editor = terminal(OURS.etcdctl, f"--endpoints=127.0.0.1:{sandbox.port()}", "--command-timeout=100ms", "txn", "-i")
    editor.wait("Ctrl-C cancels")
    editor.send("mod(a) = 1", ENTER).wait(like(r"^mod\(a\) = 1 +\? context deadline"), absent='"level"')


def test_the_cursor_and_the_choices_stay_on_a_small_terminal(one_shot):
    editor = one_shot(width=40, height=12)
    editor.wait("Ctrl-C")
    editor.send(paste("\n" + "".join(f"put k{number} v\n" for number in range(30)))).wait("put k29 v", absent="put k0 v")
    editor.send(*[UP] * 30, " --ig", TAB).wait("put k0 v --ignore-", "--ignore-value  --ignore-lease", absent="put k29 v")


def test_it_ends_as_etcd_does_without_sending(one_shot, server):
    for key, ending in ("\x04", (3, None)), ("\x03", (None, signal.SIGINT)):
        editor = one_shot()
        editor.wait("Ctrl-C cancels")
        editor.send(ENTER, "put a 1", ENTER, key)
        assert (editor.ended(), editor.child.signalstatus, stored(server)) == (*ending, {})


def test_a_one_shot_transaction_writes_no_history(one_shot, sandbox):
    editor = one_shot()
    editor.wait("Ctrl-C cancels")
    assert editor.send("\rput k v\r\r\r").ended() == 0
    assert not sandbox.path(".etcdctl_history").exists()


def test_a_transaction_is_one_entry_of_the_history(start_shell, server):
    server.client.put(b"k", b"1")
    shell = start_shell()
    shell.enter('txn --edit if value("k") = "9" then del k end').wait("Ctrl-C cancels")
    shell.send("\x18").wait("send?")
    assert 'did not hold: it was "1"' in shell.run("y")
    shell.send(UP).wait('> txn if value("k") = "9" then del k end')
    assert "FAILURE" in shell.run("")
    shell.enter("txn --dry-run").wait("Up recalls")
    shell.send(UP, CLEAR, "value(k) = 1", "\x18").wait("The comparisons hold now", "send?")
    assert "would be" in shell.run("y")
    shell.send(UP).wait('> txn --dry-run=true if value("k") = "1" then del k end')
    # The editor would lose that entry's option, so it passes over it.
    shell.send(CLEAR, "\x0c", "txn", ENTER, UP).wait('value("k") = "9"', absent='= "1"')
    assert stored(server) == {"k": "1"}


def test_an_open_shell_does_not_overwrite_what_others_add_to_the_history(start_shell):
    shell = start_shell()
    shell.run("get a")
    other = start_shell()
    other.run("get b")
    assert other.send("\x04").ended() == 0
    assert shell.send("\x04").ended() == 0
    shell = start_shell()
    shell.send(UP).wait("> get a")
    shell.send(UP).wait("> get b")


def test_a_dropped_transaction_comes_back_in_the_editor(shell, server):
    server.client.fill((b"/d/%d" % number, b"") for number in range(37))
    shell.enter("txn", "", "put a 1", "put a 2").wait("^ a line above already changes this key")
    shell.enter(f"{CLEAR}del --prefix /d/", "", "").wait("It deletes 37 keys.", "send?")
    assert "not sent" in shell.run("n")
    shell.send("\x0c", UP, ENTER).wait("txn --edit then put a 1; del --prefix /d/ end", "37 keys", "Ctrl-C cancels")
    assert len(stored(server)) == 37
    shell.send("\x18").wait("send?")
    shell.enter("y").wait("SUCCESS")
    assert stored(server) == {"a": "1"}


def test_the_shell_has_the_editor_on_a_terminal_that_only_prints(start_shell, server):
    shell = start_shell(TERM="dumb")
    shell.enter("txn", "", "putt a 1").expect(r"\^ a transaction allows only put")
    shell.enter(f"{CLEAR}put a 1", "", "").expect(r"(?s)put a 1 +new key.*send\? ")
    assert "SUCCESS" in shell.run("y")
    assert b"\x1b" not in shell.raw


def test_tab_completes_within_the_form_of_one_line(shell, server):
    server.client.put(b"/app/mode", b"blue")
    shell.complete("txn if val\t/app/m\t\t then del /app/\t", r'value\("/app/mode"\) = "blue" then del /app/mode')


def test_an_unfinished_draft_comes_back_in_its_parts(shell, one_shot):
    shell.enter("txn").wait("compares:")
    for key in "value(k) = 5", ENTER, ENTER, "put k 8", ENTER, ENTER, "put alarm":
        shell.send(key)
    shell.wait("failure requests", "put alarm")
    shell.send("\x03").expect("not sent")
    shell.prompt()
    shell.enter("exit").ended()
    editor = one_shot()
    editor.wait("compares:")
    editor.send(UP).wait(like(r"^value.*\n\nsuccess requests.*\nput k 8.*\n\nfailure requests.*\nput alarm"))


def test_leases_are_completed_and_a_missing_one_is_named_before_sending(one_shot, server):
    lease = server.client.grant(1000).ID
    editor = one_shot()
    editor.wait("compares:")
    editor.send(f'lease(k) = "{lease:016x}'[:-3], TAB).wait(f'lease(k) = "{lease:016x}"')
    editor.send(CLEAR, ENTER, "put --lease=", TAB).wait(f"put --lease={lease:016x}")
    editor.send("a 1", ENTER).wait(like(r"\d+m left, new key"))
    server.client.put(b"/held", lease=lease)
    editor.send("put c 3 --lease=/h", TAB).wait(like(r"put c 3 --lease=/held +\d+m left, new key"))
    editor.send(ENTER, "put --lease=abc b 2", ENTER).wait("the lease 0000000000000abc does not exist, so this fails")
    server.client.revoke(lease)
    editor.wait(f"the lease {lease:016x} does not exist, so this fails", "there is no leased key /held", absent="m left")
