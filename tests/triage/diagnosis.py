"""Asks etcdtop what is wrong. Each test causes a fault of doc/triage.md: within two refreshes etcdtop must name it first and
suggest a next step, and the finding must go once the fault is repaired. If that step repairs it, the test takes it."""
import json
import shlex
import threading
import time

import pytest
from harness.programs import OURS, run
from harness.waiting import wait_for

MIB = 1024 * 1024
DISKS = "disk-slow", "disks-slow", "processor-short"  # on a busy machine these are true, and not what was caused
CLOCK_SHIFT = """
#define _GNU_SOURCE
#include <dlfcn.h>
#include <time.h>
int clock_gettime(clockid_t id, struct timespec *now)
{
    static int (*real)(clockid_t, struct timespec *);
    if (real == NULL) real = (int (*)(clockid_t, struct timespec *))dlsym(RTLD_NEXT, "clock_gettime");
    int status = real(id, now);
    if (id == CLOCK_REALTIME || id == CLOCK_REALTIME_COARSE) now->tv_sec += SHIFT;
    return status;
}
"""


def look(members, *flags, interval="400ms"):
    """The report of etcdtop --once, which refreshes twice."""
    endpoints = ",".join(member.endpoint for member in members)
    done = run(OURS.etcdtop, "--once", "-o", "json", f"--interval={interval}", f"--endpoints={endpoints}", *flags, status=None)
    assert done.returncode in (0, 1), done.stderr
    return json.loads(done.stdout)


def rules(report):
    return [finding["id"] for finding in report["findings"]]


def faults(report, but=DISKS):
    return [finding for finding in report["findings"] if finding["id"] not in but]


def first_is(rule, members, *flags, health=None, says="", **settings):
    """Returns the finding. `says` must be in its text or its evidence."""
    report = look(members, *flags, **settings)
    found = report["findings"] if rule in DISKS else faults(report)
    if not found or found[0]["id"] != rule:
        pytest.fail(f"{rule} is not named first: {json.dumps(report['findings'], indent=1)}")
    first = found[0]
    assert all(first[part] for part in ("text", "cause", "advice", "check")), first
    assert says in " ".join([first["text"], *first["evidence"]]), first
    assert health in (None, report["health"]), report
    return first


def comes(members, *flags, says=""):
    """For a fault that takes a while to show: waits until there is any finding with this text."""
    wait_for(f"a finding {says}", lambda: any(says in str(finding) for finding in faults(look(members, *flags))))


def goes(rule, members, *flags):
    """Returns the first report without the finding."""
    return wait_for(f"{rule} is gone", lambda: rule not in rules(report := look(members, *flags)) and report)


def run_next(finding, member):
    """As a user would, by pressing its key and confirming."""
    member.ctl(*shlex.split(finding["next"]))


class Overload(threading.Thread):
    """Notices when the machine keeps this test waiting. Then it does so with the members, and findings about that are true."""

    FINDINGS = (*DISKS, "unexplained")

    def __init__(self, over):
        super().__init__()
        self.over, self.delays = over, []
        self.start()

    def run(self):
        before = time.monotonic()
        while not self.over.wait(0.05):
            self.delays.append((time.monotonic(), time.monotonic() - before - 0.05))
            before = time.monotonic()

    def since(self, begin):
        return sum(delay for at, delay in self.delays[-600:] if at > begin and delay > 0.03) > 0.3
