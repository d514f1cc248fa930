"""Completion in the shell."""
import time

import pytest
from harness.client import put_op
from harness.options import scale
from harness.waiting import wait_for


def put_all(server, keys):
    for first in range(0, len(keys), 128):
        server.client.txn(success=[put_op(key, b"x") for key in keys[first:first + 128]])


@pytest.mark.quick
@pytest.mark.parametrize(("typed", "shown"), [
    ("g\t", "get $"),
    ("get /config/fla\t", "get /config/flags/$"),
    ("get /config/flags/l\t--print\t", "get /config/flags/limits --print-value-only $"),
    ("get /config/flags/\t", "/config/flags/beta +/config/flags/dark-mode +/config/flags/limits"),
    ("get /with\t\t", '"/with blank/key" $'),
    ("get -w t\t", "get -w table $"),
    ("\\form\tt\t", r"\\format table $"),
    ("get a; pu\t", "get a; put $"),
    ("move-leader m\t", "move-leader m1 $"),
    ("lease revoke 000000001234abc\t", "lease revoke 000000001234abcd"),
    ("put a b --lease 000000001234abc\t", "--lease 000000001234abcd"),
], ids=["command", "folder", "key-and-flag", "list", "quoted-key", "format", "own-command", "second-command", "member", "lease",
        "lease-flag"])
def test_tab_completes(shell, server, typed, shown):
    put_all(server, [b"/config/flags/beta", b"/config/flags/dark-mode", b"/config/flags/limits", b"/with blank/key"])
    server.client.grant(3600, 0x1234abcd)
    shell.complete(typed, shown)


def test_a_completed_line_runs(shell, server):
    put_all(server, [b"/with blank/key"])
    wait_for("the value is shown", lambda: shell.run("g\t/with\t\t--print\t") == "x\n")


def test_tab_completes_one_segment_at_a_time_from_all_that_is_there(shell, server):
    """The first folder has more keys than a page."""
    put_all(server, [b"/registry/configmaps/%04d" % i for i in range(600)])
    put_all(server, [b"/registry/events/e", b"/registry/pods/default/web"])
    shell.complete("get /reg\t", "get /registry/$")
    shell.complete("get /registry/\t", "/registry/configmaps/ +/registry/events/ +/registry/pods/")
    shell.complete("get /registry/p\t\t", "pods/default/$")
    # All 600 keys begin with a 0. The first 100 begin with 00, but that must not be completed.
    shell.complete("get /registry/configmaps/\t", "and more.*get /registry/configmaps/0$")


@pytest.fixture
def many_keys(member):
    """Returns a key without its last digit."""
    count = scale(10_000, in_soak=1_000_000)
    put_all(member, [b"/many/%c/%07d" % (b"abc"[i % 3], i) for i in range(count)])
    return f"/many/b/{count // 20:06}"


def test_tab_reads_little_among_many_keys(start_shell, member, many_keys):
    shell = start_shell(on=member.address)
    before = member.metric("etcd_network_client_grpc_sent_bytes_total")
    shell.complete(f"get {many_keys}\t", rf"{many_keys}\d ")
    assert member.metric("etcd_network_client_grpc_sent_bytes_total") - before < 10_000


@pytest.mark.soak
@pytest.mark.timed
def test_tab_is_quick_among_many_keys(start_shell, member, many_keys):
    shell, took = start_shell(on=member.address), []
    for _ in range(5):
        shell.send(f"get {many_keys}").expect(many_keys)
        begun = time.monotonic()
        shell.send("\t").expect(r"\d ")
        took.append(time.monotonic() - begun)
        shell.interrupt()
    assert min(took) < 0.1
