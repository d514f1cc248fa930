"""What the other tests rely on in the harness's terminal."""
import os

from harness.programs import run


def test_programs_are_started_without_the_fork_that_crashes_grpc(terminal):
    forks = []
    os.register_at_fork(before=lambda: forks.append(1))
    run("true")
    terminal("sh", "-c", "stty size </dev/tty", width=91, height=17).wait("17 91")
    assert not forks
