"""What the other tests rely on in the harness's terminal."""
import os
import signal
import sys

from harness.programs import run


def test_programs_are_started_without_the_fork_that_crashes_grpc(terminal):
    forks = []
    os.register_at_fork(before=lambda: forks.append(1))
    run("true")
    terminal("sh", "-c", "stty size </dev/tty", width=91, height=17).wait("17 91")
    assert not forks


def test_closing_waits_for_a_killed_program_that_is_slow_to_end(terminal):
    """The kernel needs a moment to free its memory."""
    program = "import time; memory = b'x' * (200 << 20); print('ready'); time.sleep(600)"
    screen = terminal("env", "--ignore-signal=HUP,INT", sys.executable, "-c", program)
    screen.wait("ready")
    screen.child.ptyproc.delayafterterminate = 0  # on a busy machine, the usual pause is as good as none
    screen.close()
    assert screen.child.signalstatus == signal.SIGKILL
