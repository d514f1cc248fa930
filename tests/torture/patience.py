"""How long to wait for what must happen by itself.

No cluster elects a leader while its members, or the relays between them, wait for a processor for longer than an election timeout.
So only the time counts in which they did not.
"""
import contextlib
import os
import time
from pathlib import Path

PATIENCE = 45        # seconds that count; on an idle machine nothing that is waited for takes fifteen
LIMIT = 300          # seconds in all
_INTERVAL, _MOST_WAITING = 2, 0.5  # seconds, and the part of them for which the threads of a process together may wait


class Starved(Exception):
    """The machine is too busy to tell whether service returns."""


def _waiting(pid):
    """The seconds for which the threads of a process have been ready to run without running."""
    total = 0
    with contextlib.suppress(OSError):
        for thread in Path(f"/proc/{pid}/task").iterdir():
            with contextlib.suppress(OSError):
                total += int((thread / "schedstat").read_text().split()[1]) / 1e9
    return total


def attempts(pids, pause):
    """Yields after each pause until the patience is used up. pids() returns the processes that matter besides this one."""
    began = sampled_at = time.monotonic()
    counted, before = 0, {}
    while counted < PATIENCE:
        yield
        time.sleep(pause)
        now = time.monotonic()
        if now > began + LIMIT:
            raise Starved
        if (seconds := now - sampled_at) >= _INTERVAL:
            waiting = {pid: _waiting(pid) for pid in (os.getpid(), *pids())}
            if all(total - before.get(pid, 0) < _MOST_WAITING * seconds for pid, total in waiting.items()):
                counted += seconds
            sampled_at, before = now, waiting
