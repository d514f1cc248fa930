"""Runs the tests of our client library in tests/interop/test_client.c, each against a new etcd 3.5."""
import re
import subprocess

import pytest
from harness.programs import ETCD35, SOURCE, built
from harness.waiting import wait_for

NAMES = re.findall(r"cmocka_unit_test\((\w+)\)", (SOURCE / "tests/interop/test_client.c").read_text())
TIMED = ("a_lease_lives_as_long_as_it_is_kept_alive",)
# A single member cannot lose an election, and starts sooner with these.
FLAGS = ("--heartbeat-interval=10", "--election-timeout=100", "--bcrypt-cost=4")


@pytest.mark.parametrize("name", [pytest.param(name, marks=pytest.mark.timed if name in TIMED else ()) for name in NAMES])
def test_with_a_real_server(sandbox, name):
    server = sandbox.member(*FLAGS, release=ETCD35).start()
    program = sandbox.spawn(built("tests/interop/test_client"), name, server.address, f"127.0.0.1:{sandbox.port()}",
                            stdin=subprocess.PIPE, bufsize=0)
    restarts = 0
    with program.process.stdin as answers:
        while program.running:
            wait_for("it ends or asks", lambda done=restarts: not program.running or program.log().count("restart the server") > done, 120)
            if program.running:
                server.kill()
                server.spawn()
                answers.write(b"\n")
                restarts += 1
    assert program.ended() == 0
    assert f"[       OK ] {name}" in program.log()
