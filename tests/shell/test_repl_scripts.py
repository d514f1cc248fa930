"""Files of commands, and what stops a chain of commands."""
import socket
import subprocess

import pytest


def keys(server):
    return [kv.key for kv in server.client.everything().kvs]


@pytest.mark.quick
def test_a_file_runs_and_stops_at_the_first_mistake(shell, server, sandbox):
    path = sandbox.path("lines")
    path.write_text('# a remark\nput f 1\ntxn\nvalue("f") = "1"\n\nput f 2\n\n\nget f --nope\nput f 3\n')
    shown = shell.run(f"\\i {path}")
    assert "SUCCESS" in shown
    assert f"stopped at line 9 of {path}" in shown
    assert shell.run("get f") == "f\n2\n"
    assert server.ctl("--file", path, "--keep-going", status=1).stdout.count("OK") == 3
    assert shell.run("get f") == "f\n3\n"


def test_every_failure_shows_in_the_exit_status(server, sandbox):
    server.ctl("--keep-going", input="nope; put a 1", status=1)
    assert server.ctl(input="nope && put a 1; put b 1\n", status=1).stdout == ""
    server.ctl(input="nope || put a 1; put b 1\n")
    server.ctl(input="# remark\rput a 1\r", status=1)
    server.ctl("-f", sandbox.folder, status=1)


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_files_of_any_editor_are_read(start_shell, sandbox, encoding):
    path = sandbox.path("encoded")
    path.write_text(f"put a {'x' * 2000}\r\nnope\r\n", encoding=encoding)
    start_shell("-f", path, prompts=False).expect(f"line 2 of {path}")


def test_the_lines_of_a_transaction_stay_together(server):
    server.ctl(input=f"txn\n\nput big {'x' * 70000}\n\nput else 1\n\ntxn --help\nput after 1\n")
    assert server.client.get(b"big").kvs[0].value == b"x" * 70000
    starts = 'txn\nvalu("a") = "1"', "txn --nope", "nope && txn", "txn > /dev/null/x", "txn >", "get x || TXN"
    failing = "".join(f"{start}\n\nput then 1\n\nput else 1\n\n" for start in starts)
    server.ctl("--keep-going", input=f"{failing}put last 1", status=3)
    assert keys(server) == [b"after", b"big", b"last"]


def test_nothing_follows_a_command_whose_output_is_lost(shell, server):
    shell.run("put k v")
    for command in "export k", "get k", "watch k --rev=1":
        assert "No space left" in shell.run(f"{command} > /dev/full && del k")
    server.ctl(input="export k | exit 7 && del k\n", status=7)
    assert keys(server) == [b"k"]


def test_a_program_that_reads_only_the_start_is_a_failure_of_export_alone(shell, server):
    server.client.put(b"long", b"line\n" * 50000)
    assert shell.run("get long | head -n1 && put after 1") == "long\nOK\n"
    assert shell.run("export long | head -c1 && del long") == "{"


@pytest.mark.parametrize(("words", "status"), [("export", 1), ("diff l x", 2), ("", 1), ("get long", 0)],
                         ids=["export", "diff", "script", "get-as-in-etcd"])
def test_lost_output_is_told(server, sandbox, words, status):
    server.client.put(b"long", b"line\n" * 50000)
    with open("/dev/full", "wb") as full:
        etcdctl = sandbox.spawn(*server.ctl_command(*words.split()), stdin=subprocess.PIPE, stdout=full)
    etcdctl.process.communicate(b"get long")
    assert etcdctl.ended() == status
    assert "no space left" in etcdctl.log().lower()


def test_nothing_follows_what_was_declined_or_interrupted(shell, server):
    shell.run("put k seen")
    for command in "del --prefix k", "compaction 1", "defrag", "lease revoke 1", "user delete u", "member remove m1":
        shell.enter(f"{command} && put after 1").expect(r"\[y/N\] ")
        assert shell.run("n") == "not done\n"
    shell.paste("txn && put after 1\n\n\n\nn").expect("not sent")
    shell.prompt()
    shell.paste("watch k --rev=1\nput after 1").expect("seen")
    shell.interrupt()
    assert shell.run("ls") == "k\n"


def test_ls_fails_on_a_silent_server(server):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        server.ctl("--command-timeout=50ms", input=f"\\endpoints 127.0.0.1:{silent.getsockname()[1]}\nls", status=1)
