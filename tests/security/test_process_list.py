"""Every user can read the arguments of a process, so no program leaves a password there."""
import os
import socket
from pathlib import Path

import pytest
from harness import users
from harness.programs import OURS
from harness.waiting import wait_for


def arguments_of(pid):
    return Path(f"/proc/{pid}/cmdline").read_text().replace("\0", " ")


@pytest.mark.parametrize(("program", "line"), [
    ("etcdctl", "--user root:hunter2 watch a"), ("etcdctl", "watch a --user=root --password hunter2"),
    ("etcdctl", "watch a --auth-jwt-token=hunter2"), ("etcdctl", "user add web:hunter2"),
    ("etcdctl", "user add web --new-user-password hunter2"), ("etcdctl", "make-mirror --dest-user web:hunter2 {silent}"),
    ("etcdctl", "make-mirror --dest-user=web --dest-password=hunter2 {silent}"), ("etcdtop", "--user=root:hunter2"),
])
def test_a_tool_hides_its_password(sandbox, program, line):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        address = f"127.0.0.1:{silent.getsockname()[1]}"
        tool = sandbox.terminal(getattr(OURS, program), f"--endpoints={address}", "--dial-timeout=10m", *line.format(silent=address).split())
        wait_for("the password is hidden", lambda: "*******" in arguments_of(tool.child.pid))
        assert "hunter2" not in arguments_of(tool.child.pid)
        os.kill(tool.child.pid, 9)


def test_the_hidden_password_is_still_used(sandbox):
    member = sandbox.member("--bcrypt-cost=4", "--discovery-password=hunter2").start()
    assert "--discovery-password=******* " in arguments_of(member.pid)
    member.ctl("user", "add", "web:hunter2")
    users.enable(member)
    assert "web" in member.ctl("--user", "web:hunter2", "user", "get", "web").stdout
