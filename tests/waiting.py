"""Waits that hold on a busy machine, where a fixed pause says nothing about how far another process has come.

A thread that waits for the CPU or the disk does not sleep. So if all threads of some processes sleep at the
same moment, they have handled all that they were sent, and only a timer or new input makes them go on.
"""
import os
import re
import time

_STATUS = re.compile(rb"^State:\s+(\S).*^voluntary_ctxt_switches:\s+(\d+)", re.M | re.S)


def wait_until(condition, seconds, pause=0.01):
    """Returns whether the condition came true in time."""
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(pause)
    return True


def _read(path):
    with open(path, "rb", buffering=0) as file:
        return file.read()


def _threads(pids):
    """Yields the state of each thread, and how often it has gone to sleep."""
    for pid in pids:
        if not os.path.exists(f"/proc/{pid}"):
            continue
        for thread in os.listdir(f"/proc/{pid}/task"):
            folder = f"/proc/{pid}/task/{thread}"
            yield _STATUS.search(_read(folder + "/status")).groups()
            if os.path.exists(folder + "/children"):  # not every kernel has this file
                yield from _threads(map(int, _read(folder + "/children").split()))


def are_at_rest(pids, seconds=0):
    """Returns whether these processes and their descendants sleep, are stopped or have ended, for this long."""
    try:
        before = list(_threads(pids))
        if any(state not in b"STZ" for state, _ in before):
            return False
        time.sleep(seconds)
        return list(_threads(pids)) == before
    except (FileNotFoundError, ProcessLookupError):  # a thread has just ended
        return False


def wait_for_rest(processes):
    """Outlasts the short timers with which programs gather their work. If the processes never rest, it
    returns all the same, and the checks that follow decide."""
    wait_until(lambda: are_at_rest([process.pid for process in processes], 0.02), 10)
