"""`etcdtop lab --attach` with a cluster of real processes."""
import re
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from harness.programs import OURS
from harness.terminal import ENTER, like
from harness.waiting import wait_for

ALL_HAVE_IT = like("x=1 +x=1 +x=1")
CROWD = """
import resource, socket, sys
most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
first = socket.create_server(("127.0.0.1", 0), reuse_port=True)
others = [socket.create_server(first.getsockname(), reuse_port=True) for _ in range(min(4200, most // 2))]
print(flush=True)
sys.stdin.read()
"""


@pytest.fixture
def attached(lab, cluster, sandbox):
    started = lab("--attach", sandbox.folder)
    started.wait(like(r"S\d LEADER"), "heartbeats", "follows")
    started.send(":put x=1", ENTER).wait("put x=1: OK", ALL_HAVE_IT)
    return started


def leader(lab):
    return re.search(r"S(\d) LEADER", lab.wait(like(r"S\d LEADER")))[1]


def test_a_real_process_is_killed_and_started_again(attached, cluster):
    killed = leader(attached)
    attached.send(killed, "k").wait(f"S{killed} down", like(r"S\d LEADER"))
    assert cluster[int(killed) - 1].ended() == -signal.SIGKILL
    attached.send("r").wait(f"S{killed} follower", ALL_HAVE_IT)
    attached.send("k").wait(f"S{killed} down")


def test_a_frozen_process_goes_on_when_the_laboratory_ends(attached, cluster):
    def is_stopped():
        return Path(f"/proc/{cluster[0].pid}/stat").read_text().split()[2] == "T"
    attached.send("1", "z").wait("S1 frozen")
    wait_for("m1 stands still", is_stopped)
    attached.send("s").wait("real processes in real time")
    assert attached.send("q").ended() == 0
    assert not is_stopped()


@pytest.fixture
def crowded_host():
    """Another program has thousands of sockets. They share one port, so that no test lacks one."""
    with subprocess.Popen([sys.executable, "-c", CROWD], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as crowd:
        assert crowd.stdout.readline()
        yield
        crowd.kill()


def test_real_links_are_cut_and_mended(attached, crowded_host):
    old = leader(attached)
    if re.search("does not let|not permitted", attached.send(old, "c").text()):
        pytest.skip("this system keeps the sockets of processes apart")
    attached.wait("╳" if old != "2" else "✗", like(f"S[^{old}] LEADER"))
    attached.send(":put x=2 leader", ENTER).wait("put x=2: OK")
    attached.until("each member shows its value", lambda: sorted(re.findall("x=([12]) ✗", attached.text())) == ["1", "2", "2"])
    attached.send("h").wait(like("x=2 +x=2 +x=2"), absent="✗")


@pytest.mark.quick
def test_a_leader_is_shown_with_the_term_in_which_it_leads(lab, cluster, sandbox):
    """The logs are read at other moments than the answers arrive. With the term of its log, a new leader may seem no newer
    than the one that was cut off, and "leader" then names the wrong one. Here the logs are never found."""
    for member in cluster:
        (member.data / "member/wal").rename(member.data / "member/wal.hidden")
        sandbox.defer(member.kill)
    lab("--attach", sandbox.folder).wait(like(r"S\d LEADER"), like("(term [1-9].*){3}"))


def test_other_processes_are_none_of_its_business(terminal, member, tmp_path):
    lab = terminal(OURS.etcdtop, "lab", "--attach", tmp_path)
    assert lab.ended() == 2
    assert b"no etcd is running with its data under" in lab.raw


@pytest.mark.parametrize("more", [[], ["--ascii"]], ids=["last", "before-an-option"])
def test_attach_looks_in_the_folder_of_quickstart(terminal, tmp_path, more):
    lab = terminal("env", "-C", tmp_path, OURS.etcdtop, "lab", "--attach", *more)
    assert lab.ended() == 2
    assert b".run/cluster" in lab.raw
