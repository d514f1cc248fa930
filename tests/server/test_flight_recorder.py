"""The flight recorder in a real member. tests/unit/test_flight.c has its format and its week."""
import signal
import time

import pytest
from harness import flight, users
from harness.client import refusal
from harness.programs import ETCD34, ETCD35, ETCD36, ETCD37, OPTIMIZED, OURS, installed, run
from harness.waiting import wait_for

# While the file TROUBLE exists, the recorder's writes hang, or the wall clock is an hour ahead.
TROUBLES = r"""
#define _GNU_SOURCE
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
#ifdef DISK
ssize_t pwrite64(int file, const void *data, size_t size, off64_t offset)
{
    char name[16] = "";
    prctl(PR_GET_NAME, name);
    while (strcmp(name, "etcd-recorder") == 0 && access(TROUBLE, F_OK) == 0) usleep(20000);
    return syscall(SYS_pwrite64, file, data, size, offset);
}
ssize_t pwrite(int, const void *, size_t, off_t) __attribute__((alias("pwrite64")));
#else
int clock_gettime(clockid_t id, struct timespec *now)
{
    int status = syscall(SYS_clock_gettime, id, now);
    if (id == CLOCK_REALTIME && access(TROUBLE, F_OK) == 0) now->tv_sec += 3600;
    return status;
}
#endif
"""


def prepare_trouble(member, kind):
    """Returns the file that switches it on."""
    library, switch = member.sandbox.path("trouble.so"), member.sandbox.path("trouble")
    run(installed("cc"), "-shared", "-fPIC", f"-D{kind}", f'-DTROUBLE="{switch}"', "-x", "c", "-", "-o", library, input=TROUBLES)
    member.env["LD_PRELOAD"] = str(library)
    return switch


@pytest.mark.quick
def test_it_keeps_events_at_any_log_level_but_no_values_and_is_only_for_root(sandbox):
    audit = sandbox.path("audit.log")
    member = sandbox.member("--log-level=fatal", "--bcrypt-cost=4", "--warning-apply-duration=1ns", "--warning-unary-request-duration=1ns",
                            f"--audit-log-path={audit}", "--audit-log-events=refusals").start()
    for _ in range(300):
        member.client.put(b"/app/hidden-key", b"hidden-value")
    root = users.enable(member, "hidden-password")
    root.add_user("alice", "hidden-too")
    wait_for("it has the clients", lambda: b"/app/" in flight.stored(member))

    chunks, problems = flight.fetch(member.connect(metadata=root.metadata))
    assert not problems and b"hidden" not in chunks
    assert b"ready to serve client requests" in chunks and b"became leader at term" in chunks
    assert 0 < chunks.count(b"apply request took too long") < 200

    alice = member.connect(metadata=users.as_user(member, "alice", "hidden-too").metadata)
    assert "permission denied" in refusal(flight.fetch, alice).details()
    assert "user name is empty" in refusal(flight.fetch, member.client).details()
    wait_for("the refusal is audited", lambda: "FlightRead" in audit.read_text())
    assert {path.stat().st_mode & 0o077 for path in member.data.glob("member/flight/*")} == {0}


def test_it_goes_on_after_a_kill_and_names_damage(member):
    flight.wait_for_samples(member)
    member.kill()
    seconds, events = (member.data / f"member/flight/{tier}-00000001" for tier in ("seconds", "events"))
    before = seconds.read_bytes()
    seconds.write_bytes(before + before[:30])
    events.write_bytes(events.read_bytes().replace(b"ready", b"READY"))

    flight.wait_for_samples(member.start())
    chunks, problems = wait_for("it answers", lambda: (answer := flight.fetch(member.client))[0] and answer)
    assert before in chunks and b"READY" not in chunks
    assert "events-00000001 is damaged at byte" in problems and "seconds" not in problems


def test_it_can_be_turned_off(sandbox):
    member = sandbox.member("--flight-recorder=false").start()
    assert "the flight recorder is off" in refusal(flight.fetch, member.client).details()
    assert not (member.data / "member/flight").exists()


@pytest.mark.timed
def test_the_reason_of_the_end_is_kept(member):
    flight.wait_for_samples(member)
    member.process.send_signal(signal.SIGXCPU)
    member.ended()
    assert b"a signal has ended it" in flight.stored(member, "events")


def test_a_disk_that_hangs_holds_up_nobody_and_loses_no_sample(sandbox):
    member = sandbox.member(release=OPTIMIZED)
    hang = prepare_trouble(member, "DISK")
    hang.touch()
    member.start().client.put(b"k", b"v")
    assert flight.fetch(member.client) == (b"", "its recorder is waiting for the disk")

    hang.unlink()
    flight.wait_for_samples(member)
    numbers = [sample.number for sample in flight.samples(member)]
    assert len(numbers) > 1 and numbers == list(range(len(numbers)))

    hang.touch()
    wait_for("it hangs again", lambda: flight.fetch(member.client)[1])
    assert refusal(member.client.raw, flight.READ, b"", 0.2).code().name == "DEADLINE_EXCEEDED"
    wait_for("a plain diagnose gives up on it", lambda: "since the flight recorders" in member.ctl("diagnose", "-v", status=None).stdout)
    member.stop()


def test_a_step_of_the_clock_is_noted(sandbox):
    member = sandbox.member(release=OPTIMIZED)
    ahead = prepare_trouble(member, "CLOCK")
    flight.wait_for_samples(member.start())
    ahead.touch()
    wait_for("it is noted", lambda: b"the clock has stepped" in flight.stored(member, "events"))
    wait_for("a new chunk begins", lambda: flight.stored(member, "seconds").count(flight.OPENING) == 2)


def test_a_member_with_a_wrong_clock_records_the_time_of_the_others_and_needs_no_quorum(sandbox):
    cluster = sandbox.cluster([OPTIMIZED] * 3)
    member = cluster[0]
    prepare_trouble(member, "CLOCK").touch()
    cluster.start()
    wait_for("it has their time", lambda: any(sample.time < time.time() for sample in flight.samples(member)))
    wait_for("its past says so", lambda: "clock-off" in run(OURS.etcdctl, "diagnose", "-w", "json", member.data, status=None).stdout, pause=0.5)

    for other in cluster.others(member):
        other.kill()
    wait_for("it tells", lambda: b"peer became inactive" in flight.fetch(member.client)[0])


@pytest.mark.parametrize("release", [ETCD34, ETCD35, ETCD36, ETCD37], ids=str)
def test_other_releases_take_no_notice_of_its_files(sandbox, release):
    member = sandbox.member(release=release).start()
    member.client.put(b"k", b"v")
    member.stop()
    member.release = OURS
    flight.wait_for_samples(member.start())
    member.stop()

    member.release, known = release, len(member.log())
    assert member.start().client.get(b"k").kvs[0].value == b"v"
    assert "member/flight" not in member.log()[known:] and "invalid file" not in member.log()[known:]
