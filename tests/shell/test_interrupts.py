"""Signals to the one-shot commands that clean up after themselves."""
import signal
import time

import pytest
from harness.programs import OURS
from harness.waiting import LIMIT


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
