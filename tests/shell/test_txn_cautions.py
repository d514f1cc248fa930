"""The transaction editor says what it knows: which line is forbidden, and which does not do what it seems to."""
import pytest
from harness import users
from harness.programs import ETCD35, OURS
from harness.terminal import ENTER

STORED = [(b"n", b"9"), (b"minus", b"-5"), (b"line", b"ok\n"), (b"tag", b"v1.9"), (b"/dir/a", b"1"),
          (b"hash", b"12e34567"), (b"id", b"1" * 40)]
LINES = [("value(n) > 100", "not as numbers"), ("value(n) < 10", "not as numbers"), ("value(n) = 9.0", "not as numbers"),
         ("value(minus) < -1", "not as numbers"), ("value(line) = ok", "newline"), ("value(tag) < v1.10", "from the left"),
         ("value(none) != a", "missing key"), ("\rdel z a --range", "always empty"), ("\rput n 1\rget n", "a line above"),
         ("\rdel /dir/", "--prefix selects"), ("\rget n --rev=2", "the present"), ("\r\rput n 1", "never runs")]


def editor_on(sandbox, member, *options):
    editor = sandbox.terminal(*member.ctl_command(*options, "txn", "-i"), width=120, height=30)
    editor.wait("compares:")
    return editor


@pytest.mark.parametrize(("typed", "said"), LINES)
def test_a_surprising_line_is_explained(sandbox, server, typed, said):
    server.client.fill(STORED)
    editor_on(sandbox, server).send(typed, ENTER).wait("▲", said)


def test_plain_lines_get_no_remark(sandbox, server):
    server.client.fill(STORED)
    editor = editor_on(sandbox, server)
    editor.send(f"value(hash) != 99e99999\rvalue(id) != {'1' * 39}2\r")
    editor.send("value(n) > 5\rvalue(n) != 100\rvalue(none) = a\r\rget n\rput n 1\r\rget tag\r").wait('is "v1.9"', "Enter sends", absent="▲")


@pytest.mark.quick
def test_a_failed_comparison_is_explained_afterwards(shell, server):
    server.client.fill(STORED)
    assert "not as numbers" in shell.run("txn if value(n) < 10 then get n end")


@pytest.mark.parametrize(("release", "readable"), [(OURS, (b"/s/", b"/s0")), (ETCD35, (b"\0", b"\0"))], ids=["some", "all"])
def test_the_lines_that_the_server_refuses_are_marked(sandbox, release, readable):
    member = sandbox.member("--bcrypt-cost=4", release=release).start()
    root = users.enable(member)
    root.add_role("app", (users.READWRITE, b"/app/", b"/app0"), (users.WRITE, b"/w/", b"/w0"), (users.READ, *readable))
    root.add_user("web", "pw", "app")
    refusals = 0
    for line in ("put /app/a 1", "put /s/a 1", "get /s/a", "del --prefix /app", "put /w/a 1", "del /w/a --prev-kv"):
        done = member.ctl("--user=web:pw", input=f"txn if mod(/app/x) = 0 then get /app/x else {line} end\n", status=None)
        editor = editor_on(sandbox, member, "--user=web:pw").send(f"mod(/app/x) = 0\r\r\r{line}\r")
        if done.returncode == 0:
            editor.wait("holds now", "Enter sends", absent="denied")
        else:
            refusals += 1
            assert "web may not" in done.stderr
            editor.wait("permission denied: web may not", "It will be refused")
    assert refusals >= 2


def test_a_password_typed_alone_stays_out_of_the_history(sandbox, start_shell):
    member = sandbox.member("--bcrypt-cost=4").start()
    users.enable(member).add_user("web", "Xq=7Zk")
    shell = start_shell("--user=web:Xq=7Zk", on=member.address)
    for line in ("hunter2", "Xq=7Zk", "gte /a"):
        shell.run(line)
    shell.enter("exit").ended()
    kept = [line for line in sandbox.path(".etcdctl_history").read_text().splitlines() if not line.startswith("#")]
    assert kept == ["gte /a", "exit"]


def test_so_does_one_that_was_typed_into_the_editor(sandbox, shell):
    shell.enter("txn").wait("Ctrl-C cancels")
    shell.send("mod(a) = 0\rhunter9").wait("hunter9")
    shell.send("\x03").expect("not sent")
    shell.prompt()
    shell.enter("exit").ended()
    history = sandbox.path(".etcdctl_history").read_text()
    assert "mod(a)" in history
    assert "hunter9" not in history


def test_the_history_file_is_private_and_has_no_secret(sandbox, start_shell):
    history = sandbox.path(".etcdctl_history")
    history.write_text("get old\n")
    history.chmod(0o644)
    shell = start_shell()
    for line in ("put /registry/secrets/a/b hunter1", "key=/registry/secrets/a/c", "put $key hunter2", "value=hunter3",
                 "put /registry/secrets/a/d $value", "get /registry/secrets/a/b"):
        shell.run(line)
    shell.enter("exit").ended()
    assert "hunter" not in history.read_text()
    assert "get /registry/secrets/a/b" in history.read_text()
    assert history.stat().st_mode & 0o777 == 0o600
