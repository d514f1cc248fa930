"""Signals to the one-shot commands that clean up after themselves, and watches that the server ends."""
import signal
import socket
import subprocess
import time

import pytest
from harness.programs import ETCD35, OURS
from harness.waiting import LIMIT, wait_for


@pytest.mark.quick
@pytest.mark.parametrize("command", [("lock", "name"), ("elect", "name", "value")], ids=lambda command: command[0])
def test_signals_until_the_very_end_leave_no_key_and_a_clean_exit(sandbox, member, command):
    for _ in range(5):
        holder = sandbox.spawn(OURS.etcdctl, f"--endpoints={member.address}", f"--dial-timeout={LIMIT}s", *command)
        holder.wait_for_log("name/")
        deadline = time.monotonic() + LIMIT
        while holder.running and time.monotonic() < deadline:
            holder.process.send_signal(signal.SIGINT)
        assert holder.ended(0) == 0
        assert not member.client.get(b"name/", range_end=b"name0").kvs


@pytest.mark.parametrize("command", ["lock name", "elect name value", "elect -l name"])
def test_a_signal_ends_the_process_while_it_connects(sandbox, command):
    for release in OURS, ETCD35:
        with socket.create_server(("127.0.0.1", 0)) as silent:
            silent.settimeout(LIMIT)
            waiting = sandbox.spawn(release.etcdctl, f"--endpoints=127.0.0.1:{silent.getsockname()[1]}", *command.split())
            with silent.accept()[0]:
                waiting.process.send_signal(signal.SIGINT)
                assert waiting.process.wait(LIMIT) == -signal.SIGINT


@pytest.mark.timed
@pytest.mark.parametrize("kind", ["perf", "datascale"])
def test_an_interrupted_check_deletes_its_keys(sandbox, member, kind):
    check = sandbox.spawn(*member.ctl_command("check", kind, "--load=m"))
    wait_for("it writes", lambda: member.client.everything(count_only=True).count)
    check.process.send_signal(signal.SIGINT)
    check.ended()
    assert member.client.everything(count_only=True).count == 0


@pytest.mark.parametrize("release", [OURS, ETCD35])
def test_a_watch_ends_with_its_reader_even_if_sigpipe_was_ignored(sandbox, member, release):
    watch = sandbox.spawn(*member.ctl_command("watch", "key", "--rev=1", release=release), stdout=subprocess.PIPE, restore_signals=False)
    watch.process.stdout.close()
    member.client.put(b"key")
    assert watch.ended() == -signal.SIGPIPE


@pytest.mark.parametrize("form", ["json", "protobuf", "simple"])
def test_a_refused_watch_prints_what_etcd_does(server, form):
    ours, theirs = (server.ctl("watch", "z", "a", "-w", form, release=release, status=5) for release in (OURS, ETCD35))
    assert (ours.stdout, ours.stderr) == (theirs.stdout, theirs.stderr)
