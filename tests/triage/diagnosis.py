"""Asks etcdtop what is wrong. Each test causes a fault: within two refreshes etcdtop must name it first and
suggest a next step, and the finding must go once the fault is repaired. If that step repairs it, the test takes it."""
import json
import shlex
import signal
import subprocess
import threading
import time

from harness.programs import OURS, check_output, run
from harness.waiting import wait_for

MIB = 1024 * 1024
DISKS = "disk-slow", "disks-slow", "processor-short"
BUSY = (*DISKS, "unexplained", "slow-spells", "slow-requests", "call-flood")  # on a busy machine these are true, and not what was caused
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
    report = json.loads(done.stdout)
    assert report["broken_invariant"] is None, report
    return report


def diagnose_starved(endpoints, rng, program=OURS):
    """The report of a diagnose that is stopped most of the time, now and then for longer than its timeouts."""
    words = [program.etcdctl, f"--endpoints={endpoints}", "diagnose", "-w", "json"]
    with subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as tool:
        while True:
            try:
                report, errors = tool.communicate(timeout=rng.choice([0.002, 0.005, 0.02, 0.1]))
            except subprocess.TimeoutExpired:
                tool.send_signal(signal.SIGSTOP)
                time.sleep(rng.choice([0.3, 0.3, 0.6, 0.6, 2.2]))
                tool.send_signal(signal.SIGCONT)
            else:
                check_output(errors)
                return json.loads(report)


def rules(report):
    return [finding["id"] for finding in report["findings"]]


def faults(report, but=BUSY):
    return [finding for finding in report["findings"] if finding["id"] not in but]


def first_is(rule, members, *flags, health=None, says="", sign=None, **settings):
    """Returns the finding. `rule` is its id or its code, and `says` a name, a number or an error that it quotes.
    One look must do, unless the machine stalls meanwhile:
    then members rightly seem to hang, or lose their leader."""
    def first():
        with Overload(threading.Event()) as overload:
            report = look(members, *flags, **settings)
        found = report["findings"] if name in DISKS else faults(report, set(BUSY) - {name})
        if found and rule in (found[0]["id"], found[0]["code"]) and sign in (None, found[0]["sign"]) and health in (None, report["health"]) \
                and says in " ".join([found[0]["text"], found[0]["cause"], *found[0]["evidence"]]):
            return found[0]
        print(report["health"], json.dumps(report["findings"], indent=1))
        assert overload.since(0), f"{report['health']} {[(one['code'], one['text']) for one in found]}, but expected: {wanted}"
        return None
    name = rule.partition(".")[0]
    wanted = f"{rule} is named first, with {says!r} and the health {health}"
    finding = wait_for(wanted, first)
    assert all(finding[part] for part in ("text", "cause", "advice", "check")), finding
    return finding


def comes(members, *flags, says=""):
    """For a fault that takes a while to show: waits until there is any finding with this code, sign or quotation."""
    wait_for(f"a finding {says}", lambda: any(says in str(finding) for finding in faults(look(members, *flags))))


def ends_and_is_heard(end, members, says):
    """A member that ends waits only a moment for the others to hear why, so mark the test as timed."""
    end()
    assert says in str(faults(look(members)))


def goes(rule, members, *flags):
    """Returns the first report without the finding."""
    return wait_for(f"{rule} is gone", lambda: rule not in rules(report := look(members, *flags)) and report)


def run_next(finding, member):
    """As a user would, by pressing its key and confirming."""
    program, endpoints, *rest = member.ctl_command(*shlex.split(finding["next"]))
    run(program, *([] if finding["next"].startswith("--endpoints") else [endpoints]), *rest)


class Overload(threading.Thread):
    """Notices when the machine keeps this test waiting. Then it does so with the members, and findings about that are true."""

    def __init__(self, over):
        super().__init__()
        self.over, self.delays = over, []
        self.start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.over.set()
        self.join()

    def run(self):
        before = time.monotonic()
        while not self.over.wait(0.05):
            self.delays.append((time.monotonic(), time.monotonic() - before - 0.05))
            before = time.monotonic()

    def since(self, begin):
        return sum(delay for at, delay in self.delays[-6000:] if at > begin and delay > 0.03) > 0.3
