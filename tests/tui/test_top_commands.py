"""etcdctl's commands inside etcdtop, those that read from the terminal, and the return to etcdtop."""
import shutil
import signal
from pathlib import Path

import pytest
from harness import users
from harness.programs import OURS
from harness.terminal import DOWN, ENTER, ESCAPE, PAGE_DOWN, TAB, UP, like
from harness.waiting import wait_for

# The shell shows the endpoint if the name of the leader does not come at once, and adds "?" if no answer does.
SHELL_PROMPT = like(r"(m1|:\d+\??)>\Z")


@pytest.fixture
def member(sandbox):
    """Hashes passwords quickly: at the usual cost, a login on a busy machine can outlast etcdtop's two seconds."""
    return sandbox.member("--bcrypt-cost=4").start()


@pytest.mark.quick
def test_commands_run_and_are_recalled(top, server):
    top.send(":put /cmd/a 'hello there'", ENTER).wait("OK  (Z undoes it)", "findings")
    assert server.client.get(b"/cmd/a").kvs[0].value == b"hello there"
    top.send(":get /cmd/a", ENTER).wait(":get /cmd/a", "hello there")
    top.send("q", ":", UP, UP).wait(":put /cmd/a 'hello there'")
    top.send(DOWN).wait(":get /cmd/a")
    top.send(ESCAPE).wait("q quit")
    top.send(":get /cmd/a | grep x", ENTER).wait("(exit status 1)")
    top.send(":put k 'a | b'", ENTER).wait("OK")
    top.send(":nonsense", ENTER).wait("unknown command")


def test_commands_are_completed(top):
    top.send(":mem", TAB).wait(like("^:member$"))
    top.send("l", TAB, "--wr", TAB).wait(":member list --write-out")
    top.send("table", ENTER).wait(":member list --write-out table", "| started", "m1")
    top.send("q", ":end", TAB, TAB).wait("hashkv", "health", "status")


def test_long_output_is_paged_and_filtered(top, server):
    server.client.fill((b"/long/%03d" % i, b"x") for i in range(60))
    top.send(":get --prefix /long/ --print-value-only=false --keys-only", ENTER).wait("/long/059")  # the end of the output
    top.send("g").wait("/long/000", absent="/long/059")
    top.send(PAGE_DOWN).wait(absent="/long/000")
    top.send("G").wait("/long/059")
    top.send("/", "/long/01").wait("/long/010", "/long/019", absent="/long/059")
    top.send(ENTER, "q").wait("findings")


def test_an_endless_command_streams_until_it_is_stopped(top, server):
    top.send(":watch --prefix /w -w simple", ENTER).wait("running, no output yet")
    wait_for("the watch exists", lambda: server.metric("etcd_debugging_mvcc_watcher_total") == 1)
    server.client.put(b"/w/1", b"seen")
    top.wait("PUT", "/w/1", "seen")
    top.send("\x03").wait("(stopped)")
    top.send("q", ":put /w/2 x; \\watch 1h", ENTER).wait("(Ctrl-C to stop)")  # it needs the session's undo journal
    top.send(":get /w/1", ENTER).wait("a command is still running")
    top.send("\x03").wait("(stopped)")
    top.send("q").wait("findings")
    top.send(":get /w/1", ENTER).wait("seen")


def test_passwords_are_asked_for_unseen(etcdtop, member):
    top = etcdtop(on=member.address)
    top.wait("HEALTHY")
    # The command prints its question before it reads. Keys are an answer only once the question is in the bottom line.
    top.send(":user add bob", ENTER).wait(like(r"Password of bob:.*\Z"))
    top.send("secret", ENTER).wait(like(r"Type password of bob again for confirmation:.*\Z"))
    top.send("secret", ENTER).wait("User bob created")
    assert b"secret" not in top.raw
    top.send(":user passwd bob", ENTER).wait(like(r"Password of bob:.*\Z"))
    top.send(ESCAPE).wait("not done")
    top.send(":", UP).wait(":user passwd bob")  # the history does not contain the answers


def test_the_password_given_at_the_start_holds_for_all(etcdtop, member):
    users.enable(member, "hunter")
    # The shell behind `!` ends if its login takes longer than the dial timeout.
    top = etcdtop("--user", "root", "--dial-timeout=30s", on=member.address)
    top.wait("Password:")
    top.send("hunter", ENTER).wait("HEALTHY")
    top.send(":put k v", ENTER).wait("OK")
    top.send("!").wait(SHELL_PROMPT)
    top.send("get k", ENTER).wait(like("^v$"), SHELL_PROMPT)  # a Ctrl-D before the prompt would be lost
    top.send("\x04").wait("findings")
    assert b"hunter" not in Path(f"/proc/{top.child.pid}/cmdline").read_bytes()


@pytest.mark.quick
def test_the_shell_comes_connected_and_leads_back(top, server):
    top.send("7").wait("raft  term")
    top.send("!").wait(SHELL_PROMPT)
    top.send("put from/shell yes", ENTER).wait("OK", SHELL_PROMPT)
    top.send("\x03").wait(like(r"\^C\n.*>\Z"))  # the shell handles it
    top.send("\x04").wait("raft  term", "q back")
    assert server.client.get(b"from/shell").kvs[0].value == b"yes"
    top.send("j", "q").wait("findings")
    assert top.send("q").ended() == 0


def test_the_shell_needs_no_other_file(tmp_path, terminal, member):
    """The etcdctl of a host may be etcd's, which has no shell."""
    shutil.copy(OURS.etcdtop, tmp_path / "top")
    (tmp_path / "etcdctl").symlink_to(shutil.which("false"))
    top = terminal(tmp_path / "top", "--endpoints", member.address, PATH=tmp_path)
    top.wait("HEALTHY")
    (tmp_path / "top").unlink()
    top.send("!").wait(SHELL_PROMPT)


def test_a_signal_ends_the_shell_too(top):
    top.send("!").wait(SHELL_PROMPT)
    top.child.kill(signal.SIGTERM)
    assert top.ended() == 128 + signal.SIGTERM


def test_a_line_goes_on_after_a_command_that_had_the_terminal(top, server):
    top.send(":lock name echo held && put typed after", ENTER).wait("etcdctl lock name", like("^held$"), "Press Enter")
    top.send(ENTER).wait("Z undoes it")
    assert server.client.get(b"typed").kvs[0].value == b"after"


def test_a_transaction_is_a_form(top, server):
    server.client.fill([(b"/app/rps", b"500"), (b"/app/other", b"x")])
    top.send(":txn -i", ENTER).wait(like("╭ transaction +not complete"), "if all of these hold", "[ send ]")
    top.send("val", TAB).wait('value("')
    top.send("/app/r", TAB).wait('value("/app/rps") =')
    top.send('"500').wait('= "500', absent="not closed")
    top.send(DOWN).wait("^ this is not closed")
    top.send(UP).wait("^ this is not closed")
    top.send('"').wait("● can be sent", "✔ holds now", absent="not closed")
    top.send(DOWN, DOWN, "put /app/rps 800", ENTER, ENTER, "get /app/", TAB).wait("/app/other  /app/rps")
    top.send("rps", "\x18").wait("SUCCESS", "OK")
    assert server.client.get(b"/app/rps").kvs[0].value == b"800"
    revision = server.client.get(b"/app/rps").header.revision
    top.send(ENTER, "\x18", ENTER).pump(2.5)  # the notes beside the lines are refreshed every two seconds
    top.wait("the then part ran", f"written as revision {revision}", absent=("fail now", "FAILURE"))
    top.send("e", "\x18").wait("FAILURE", "/app/rps", 'did not hold: it was "800"')


@pytest.mark.parametrize("key", ["\x1b", "\x03"], ids=["Esc", "Ctrl-C"])
def test_no_habitual_key_loses_a_draft(top, key):
    top.send(":txn", ENTER, "version(draft) = 0").wait("✔ holds now")
    top.send(key).wait("latest changes")
    for quits in ["q"], [":q", ENTER]:
        top.send(*quits).wait("unsent transaction")
        top.send("n")
    top.send(":txn", ENTER).wait("version(draft) = 0")


def test_a_long_result_says_that_it_goes_on(top, server):
    server.client.fill((b"/r/%02d" % number, b"v") for number in range(20))
    top.send(":txn then get /r/ --prefix end", ENTER, "\x18").wait("PgDn shows more", absent="/r/19")
    top.send("\x1b[6~" * 3).wait("/r/19", "at revision")


def test_keys_neither_hide_a_result_nor_send_again(top, server):
    top.send(":txn then put once 1 end", ENTER).wait("can be sent")
    server.freeze()
    top.send("\x18", UP, "get x").wait("is being sent")
    server.thaw()
    top.wait("the then part ran")
    top.send("\x12", ENTER).wait("can be sent")
    assert server.client.get(b"once").kvs[0].version == 1


@pytest.mark.parametrize("earlier", ["members", "ctx"])
def test_a_password_typed_alone_stays_out_of_the_history(top, earlier):
    top.send(f":{earlier}", ENTER, ":hunter2", ENTER).wait("unknown command")
    top.send(":", UP).wait(like(f"^:{earlier}"))


def test_a_transaction_is_one_line_of_the_history(top, server):
    server.client.fill([(b"/d/1", b""), (b"/d/2", b"")])
    top.send(":txn if version(k) = 0 then del --prefix /d/ end", ENTER).wait("✔ holds now", "It deletes 2 keys on success")
    top.send("\x18").wait("Delete 2 keys")
    top.send("y").wait("SUCCESS")
    top.send("\x0e").wait("not complete")
    top.send(UP).wait("del --prefix /d/")
    top.send("\x0e", "half(", "\x0e").wait(absent="half(")
    top.send("\x12").wait("half(")
    top.send(ESCAPE, ":", UP).wait(':txn if version("k") = "0" then del --prefix /d/ end')


def test_a_transaction_is_filled_from_marked_keys(top, server):
    server.client.fill((key, b"of " + key) for key in (b"a", b"b", b"c"))
    top.send("3").wait("3 keys", like("▸ +a "))
    top.send(" ", " ").wait("✓a", "✓b")
    top.send("T").wait(like(r'mod\("a"\) = "\d+"'), like(r'mod\("b"\) = "\d+"'), 'put a "of a"', 'put b "of b"', "get a",
                       "can be sent", absent="of c")
