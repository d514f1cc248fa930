"""Programs that have few descriptors left, or are started without standard input, output or error."""
import os
import socket

import pytest
from harness.ports import listening
from harness.programs import OURS, run
from harness.waiting import LIMIT, wait_for

pytestmark = pytest.mark.hostile

ALL_CLOSED = "<&- >&- 2>&-"


def without(streams):
    return ["sh", "-c", f'exec "$@" {streams}', "sh"]


@pytest.mark.parametrize("limit", [9, 150])
def test_too_few_descriptors_are_refused(sandbox, limit):
    refused = run("prlimit", f"--nofile={limit}", *sandbox.member().command(), status=1)
    assert "file descriptor limit of etcd process is too low; please set higher" in refused.stderr


def test_a_warning_comes_when_four_fifths_of_the_descriptors_are_open(sandbox):
    warning = "80% of file descriptors are used"
    # A member's own descriptors depend on its threads. Inherited ones fill the gap, so that a few connections reach the mark.
    inherited = 135 - int(sandbox.member().start().metric("os_fd_used"))
    script = f'ulimit -n 200; for i in $(seq {inherited}); do exec {{fd}}</dev/null; done; exec "$@"'
    member = sandbox.member(wrapper=["bash", "-c", script, "bash"]).start()
    missing = 160 - int(member.metric("os_fd_used"))
    assert 0 < missing < 45
    assert member.metric("os_fd_limit") == 200
    assert not member.records(warning)
    for _ in range(missing + 10):  # the count included some that are closed again, such as the connection that asked for it
        sandbox.defer(socket.create_connection((member.host, member.port)).close)
    line = wait_for("the warning", lambda: member.records(warning), 60)[0]
    assert list(line) == ["level", "ts", "caller", "msg", "used", "limit", "msg-code"]
    assert (line["level"], line["limit"]) == ("warn", 200)
    assert 160 <= line["used"] <= 200


def standard_streams(process):
    return [os.readlink(f"/proc/{process.pid}/fd/{number}") for number in range(3)]


@pytest.fixture(scope="module")
def streamless(module_sandbox):
    return module_sandbox.member("--unsafe-no-fsync", wrapper=without(ALL_CLOSED)).start()  # so that etcdtop finds no slow disk


def test_no_file_takes_the_place_of_the_closed_streams_of_a_member(streamless):
    assert standard_streams(streamless) == [os.devnull] * 3


@pytest.mark.parametrize("command", ["gateway", "grpc-proxy"])
def test_no_socket_takes_the_place_of_the_closed_streams_of_a_proxy(sandbox, streamless, command):
    port = sandbox.port()
    proxy = sandbox.spawn(*without(ALL_CLOSED), OURS.etcd, command, "start", f"--endpoints={streamless.address}",
                          f"--listen-addr=127.0.0.1:{port}", cwd=sandbox.folder)
    wait_for(f"the {command} listens", lambda: listening(proxy.pid))
    assert standard_streams(proxy) == [os.devnull] * 3
    run(OURS.etcdctl, f"--endpoints=127.0.0.1:{port}", f"--dial-timeout={LIMIT}s", f"--command-timeout={LIMIT}s", "get", "k")


@pytest.mark.parametrize("closed", ["<&-", ">&-", "2>&-", ALL_CLOSED], ids=["input", "output", "error", "all"])
def test_the_tools_work_with_closed_streams(sandbox, streamless, closed):
    snapshot = sandbox.path("snapshot.db")
    run(*without(closed), *streamless.ctl_command("snapshot", "save", snapshot))
    run(*without(closed), OURS.etcdutl, "snapshot", "restore", snapshot, f"--data-dir={sandbox.path('restored')}")
    run(*without(closed), OURS.etcdtop, f"--endpoints={streamless.address}", "--once")
