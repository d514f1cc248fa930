"""A test waits for a condition, because on a busy machine a pause says nothing about how far another process has come."""
import os
import re
import time
import urllib.error

import grpc
import pytest

LIMIT = 30  # seconds; what takes longer has failed
_STATE, _SLEEPS = re.compile(rb"\nState:\s+(\S)"), re.compile(rb"\nvoluntary_ctxt_switches:\s+(\d+)")
_LISTS_CHILDREN = os.path.exists("/proc/thread-self/children")  # not every kernel does


def wait_for(what, look, limit=LIMIT, pause=0.02):
    """Calls look() until it returns something true, and returns that. A call that a server refuses or does not answer counts as
    "not yet". `what` names the condition in the failure; it may be a function that returns the text."""
    deadline, last = time.monotonic() + limit, ""
    while True:
        try:
            if found := look():
                return found
        except grpc.RpcError as error:
            last = f" ({error.details()})"
        except (ConnectionError, TimeoutError, urllib.error.URLError) as error:
            last = f" ({error})"
        if time.monotonic() > deadline:
            pytest.fail(f"not within {limit} s{last}: {what() if callable(what) else what}")
        time.sleep(pause)


def holds_for(what, look, seconds, pause=0.02):
    """For what must not happen: look() stays true for so long."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        assert look(), what
        time.sleep(pause)


def _read(path):
    """A terminal reads many of these files after each key, and pathlib would take most of that time."""
    with open(path, "rb", buffering=0) as file:
        return file.read(8192)


def _threads(pids):
    """Yields the state of each thread, and how often it has gone to sleep."""
    for pid in pids:
        if not os.path.exists(f"/proc/{pid}"):
            continue
        for thread in os.listdir(f"/proc/{pid}/task"):
            status = _read(f"/proc/{pid}/task/{thread}/status")
            yield _STATE.search(status)[1], _SLEEPS.search(status)[1]
            if _LISTS_CHILDREN:
                yield from _threads(map(int, _read(f"/proc/{pid}/task/{thread}/children").split()))


def are_at_rest(pids, seconds=0):
    """Whether these processes and their descendants sleep, are stopped or have ended, for this long.

    A thread that waits for the processor or the disk does not sleep. So if all threads sleep at the same moment, they have
    handled all that they were sent, and only a timer or new input makes them go on."""
    try:
        before = []
        for state, sleeps in _threads(pids):
            if state not in b"STZ":
                return False
            before.append((state, sleeps))
        time.sleep(seconds)
        return list(_threads(pids)) == before
    except (FileNotFoundError, ProcessLookupError):  # a thread has just ended
        return False
