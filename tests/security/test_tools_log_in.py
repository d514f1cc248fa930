"""etcdctl and etcdtop run for longer than their tokens last."""
import time

import pytest
from harness.options import scale
from harness.programs import OURS, run
from harness.users import enable
from harness.waiting import wait_for

TOKEN_TTL = 2
AS_ROOT = "--user=root:rootpw"


@pytest.fixture
def member(sandbox):
    """Without syncs, etcdtop cannot find the disk of a busy machine slow."""
    member = sandbox.member("--bcrypt-cost=4", f"--auth-token-ttl={TOKEN_TTL}", "--unsafe-no-fsync").start()
    member.client.put(b"k", b"value-of-k")
    enable(member)
    return member


@pytest.mark.quick
def test_the_shell_hides_passwords_and_logs_in_again(member, terminal):
    shell = terminal(*member.ctl_command("--user=root"), TERM="dumb")
    shell.expect("Password: ")
    assert shell.child.waitnoecho(10)
    shell.send("rootpw\n").expect("> ")
    for _ in range(scale(1, in_soak=3)):
        shell.send("get k\n").expect("value-of-k")
        time.sleep(TOKEN_TTL + 0.5)
    shell.send("get k\n").expect("value-of-k")
    shell.send("user passwd root\n").expect("Password of root: ")
    shell.send("changedpw\n").expect("again for confirmation: ")
    shell.send("changedpw\n").expect("Password updated")
    assert b"rootpw" not in shell.raw
    assert b"changedpw" not in shell.raw
    member.ctl("--user=root:changedpw", "get", "k")


def test_keep_alive_and_watch_outlast_their_tokens(member, sandbox):
    watch = sandbox.spawn(*member.ctl_command(AS_ROOT, "watch", "k"))
    wait_for("the watch", lambda: member.metric("etcd_debugging_mvcc_watcher_total"))
    lease = member.ctl(AS_ROOT, "lease", "grant", 5).stdout.split()[1]
    sandbox.spawn(*member.ctl_command(AS_ROOT, "lease", "keep-alive", lease))
    time.sleep(7)
    assert "remaining(" in member.ctl(AS_ROOT, "lease", "timetolive", lease).stdout
    member.ctl(AS_ROOT, "put", "k", "seen")
    watch.wait_for_log("PUT\nk\nseen\n")


def test_a_report_of_etcdtop_needs_a_user(member):
    once = OURS.etcdtop, f"--endpoints={member.endpoint}", "--once"
    assert "HEALTHY" in run(*once, AS_ROOT).stdout
    assert "user name is empty" in run(*once, status=1).stdout


def test_etcdtop_logs_in_again_between_refreshes(member, terminal):
    top = terminal(OURS.etcdtop, f"--endpoints={member.endpoint}", AS_ROOT, "-d", f"{TOKEN_TTL + 1}s")
    top.expect("HEALTHY")
    begun = len(top.raw)
    logins = member.metric("grpc_server_started_total", grpc_method="Authenticate")
    top.until("two more logins", lambda: member.metric("grpc_server_started_total", grpc_method="Authenticate") >= logins + 2)
    top.settle()
    assert b"auth token" not in top.raw[begun:]
    assert b"CRITICAL" not in top.raw[begun:]
    top.send("q").ended()
