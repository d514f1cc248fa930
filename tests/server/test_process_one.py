"""As process 1 of a container, the server gets no default action for signals, and inherits all orphans."""
import os
import signal

import pytest
from harness.programs import ETCD35, OPTIMIZED, need_root, run
from harness.threads import children_of
from harness.waiting import wait_for

CONTAINER = ["unshare", "--pid", "--mount-proc", "--kill-child", "env", "--default-signal"]


@pytest.fixture(autouse=True)
def root():
    need_root("make a namespace")


def status_after(container, number):
    os.kill(children_of(container.pid)[0], number)
    return container.ended()


@pytest.mark.parametrize("release", [OPTIMIZED, ETCD35])
@pytest.mark.parametrize("number", [signal.SIGHUP, signal.SIGQUIT, signal.SIGABRT])
def test_other_signals_than_those_for_a_stop_end_a_member_with_status_2(sandbox, release, number):
    assert status_after(sandbox.member(release=release, wrapper=CONTAINER).start(), number) == 2


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
def test_a_member_stops_while_it_waits_for_its_data_and_while_it_serves(sandbox, number):
    first, second = (sandbox.member(f"--backup-dir={sandbox.path('backups')}", "--backup-ship-command=true", release=OPTIMIZED,
                                    wrapper=CONTAINER) for _ in range(2))
    second.data = first.start().data
    second.spawn().wait_for_log("confine")
    assert status_after(second, number) == 2
    assert status_after(first, number) == 0


@pytest.mark.parametrize("words", [["gateway"], ["grpc-proxy"], ["grpc-proxy", "--experimental-leasing-prefix=/leases/"]], ids=" ".join)
def test_a_proxy_stops(sandbox, member, words):
    proxy = sandbox.proxy([member.address])
    proxy.launch(*CONTAINER, OPTIMIZED.etcd, words[0], "start", f"--endpoints={member.address}", f"--listen-addr={proxy.address}", *words[1:])
    wait_for("it serves", lambda: proxy.listens() and proxy.client.get(b"key"))
    assert status_after(proxy, signal.SIGTERM) == 2


def test_the_orphans_of_a_health_check_leave_no_zombies(sandbox):
    member = sandbox.member(release=OPTIMIZED, wrapper=CONTAINER).start()
    server = children_of(member.pid)[0]
    run("nsenter", "--pid", "--target", server, "setsid", "--fork", "true")
    wait_for("they are reaped", lambda: not children_of(server))
    assert status_after(member, signal.SIGTERM) == 0
