"""The job of `etcdctl lock` never outlives its lock, and is not ended while it still has it."""
import os
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from harness.client import grpc, rpc
from harness.programs import OURS
from harness.waiting import wait_for

LOST = 5
STREAMS = "/LeaseKeepAlive", "/Watch"
# It ignores SIGTERM, as do its child and a process that has detached itself. Each writes its id.
STUBBORN = "trap '' TERM; (setsid sleep 300 & echo $! >>pids); sleep 300 & echo $! >>pids; echo $$ >>pids; echo begun; wait"


def is_running(pid):
    try:
        return ") Z " not in Path(f"/proc/{pid}/stat").read_text()
    except (FileNotFoundError, ProcessLookupError):
        return False


class Job:
    def __init__(self, sandbox, endpoints, ttl, script=STUBBORN):
        """In a process group of its own: an orphaned group gets SIGHUP if the job ends while any other of its processes is stopped."""
        self.folder = sandbox.folder
        self.holder = sandbox.spawn(OURS.etcdctl, f"--endpoints={endpoints}", "lock", f"--ttl={ttl}", "name", "--", "sh", "-c", script,
                                    cwd=self.folder, process_group=0)
        self.holder.wait_for_log("begun")

    def processes(self):
        return [pid for pid in (self.folder / "pids").read_text().split() if is_running(pid)]


def own_key(server):
    return server.client.get(b"name/", range_end=b"name0").kvs[0]


def delete_key(server):
    server.client.delete(own_key(server).key)


def revoke_lease(server):
    server.ctl("lease", "revoke", f"{own_key(server).lease:x}")


@pytest.mark.parametrize("take_away", [delete_key, revoke_lease])
def test_the_whole_job_ends_when_its_key_goes(sandbox, server, take_away):
    job = Job(sandbox, server.address, ttl=6000)
    assert len(job.processes()) == 3
    take_away(server)
    assert job.holder.ended() == LOST
    assert "the lock is lost" in job.holder.log()
    assert job.processes() == []


@pytest.mark.parametrize("command", ["lock name", "elect name value"])
def test_a_holder_without_a_job_ends_when_its_key_goes(sandbox, server, command):
    holder = sandbox.spawn(*server.ctl_command(*command.split()))
    holder.wait_for_log("name/")
    delete_key(server)
    assert holder.ended() == 1
    assert "session expired" in holder.log()


def test_a_job_that_succeeds_without_its_lock_is_no_success(server):
    deletion = " ".join(map(str, server.ctl_command("del")))
    server.ctl("lock", "name", "--", "sh", "-c", f"exec {deletion} $ETCD_LOCK_KEY", status=LOST)


@pytest.mark.parametrize("kill", [os.kill, os.killpg])
def test_the_job_ends_when_etcdctl_is_killed(sandbox, server, kill):
    job = Job(sandbox, server.address, ttl=6000)
    kill(job.holder.process.pid, signal.SIGKILL)
    wait_for("the job has ended", lambda: job.processes() == [])
    job.holder.ended()


@pytest.mark.timed
def test_the_job_of_a_suspended_etcdctl_ends_before_the_next_one_begins(sandbox, server):
    job = Job(sandbox, server.address, ttl=3)
    job.holder.process.send_signal(signal.SIGSTOP)
    server.ctl("lock", "name", "true")
    assert job.processes() == []
    job.holder.process.send_signal(signal.SIGCONT)
    assert job.holder.ended() == LOST


@pytest.mark.timed
def test_the_job_survives_a_short_outage_and_ends_within_the_ttl_of_a_long_one(sandbox, member):
    ttl = 4
    job = Job(sandbox, member.address, ttl)
    try:
        member.freeze()
        time.sleep(ttl / 2)
        member.thaw()
        time.sleep(ttl / 2)
        assert len(job.processes()) == 3
        member.freeze()
        time.sleep(ttl)
        assert job.processes() == []
        assert job.holder.ended() == LOST
    finally:
        member.thaw()
    assert "--ttl" in job.holder.log()


class Forwarder(grpc.GenericRpcHandler):
    """Passes calls on to a server, but never answers the methods in `silent`. It shortens each lease to three seconds."""

    def __init__(self, server, silent):
        self.channel, self.silent, self.closed = grpc.insecure_channel(server.address), silent, threading.Event()
        self.server = grpc.server(ThreadPoolExecutor(50), [self])
        self.address = f"127.0.0.1:{self.server.add_insecure_port('127.0.0.1:0')}"

    def __enter__(self):
        self.server.start()
        return self

    def __exit__(self, *_):
        self.closed.set()
        self.server.stop(None)
        self.channel.close()

    def service(self, details):
        def forward(requests, _):
            if details.method.endswith(self.silent):
                self.closed.wait()
                return
            if details.method.endswith("/LeaseGrant"):
                requests = iter([rpc.LeaseGrantRequest(TTL=3).SerializeToString()])
            yield from self.channel.stream_stream(details.method)(requests)

        return grpc.stream_stream_rpc_method_handler(forward)


@pytest.mark.parametrize("command, silent, status, text", [
    ("lock name", STREAMS, 1, "session expired"),
    ("elect name value", STREAMS, 1, "session expired"),
    ("lock name echo name/job", STREAMS, LOST, "The command was not started"),
    pytest.param("lock name", "/Range", 1, "deadline exceeded", marks=pytest.mark.timed),
    pytest.param("lock name true", "/DeleteRange", 0, "until its lease expires", marks=pytest.mark.timed),
])
def test_the_ttl_ends_a_holder_whichever_call_is_not_answered(sandbox, server, command, silent, status, text):
    with Forwarder(server, silent) as forwarder:
        holder = sandbox.spawn(OURS.etcdctl, f"--endpoints={forwarder.address}", *command.split())
        assert holder.ended() == status
    assert text in holder.log()
    assert "name/" not in holder.log()
    server.client.delete(b"name/", range_end=b"name0")


def test_as_in_etcd_a_signal_for_etcdctl_alone_leaves_the_job_its_lock(sandbox, server):
    job = Job(sandbox, server.address, ttl=6000, script="echo begun; until [ -e finish ]; do sleep 0.05; done; exit 7")
    job.holder.process.terminate()
    assert own_key(server)
    (sandbox.folder / "finish").touch()
    assert job.holder.ended() == 7
    assert server.client.everything().count == 0


def test_a_job_has_the_terminal_and_gets_ctrl_c(sandbox, server):
    script = "trap 'exit 9' INT; echo asks; read answer </dev/tty; echo got $answer; while :; do sleep 0.05; done"
    terminal = sandbox.terminal(*server.ctl_command("lock", "--ttl=6000", "name", "--", "sh", "-c", script))
    terminal.wait("asks")
    terminal.send("yes\r").wait("got yes")
    assert terminal.send("\x03").ended() == 9
    assert server.client.everything().count == 0
