"""Real faults that are over at the moment of the diagnosis, but keep coming back. On the member's host, the original etcd
must get the same finding from its log as ours does from its report. unit/test_triage_sources.c draws many more stories."""
import json
import os
import time

import pytest
from diagnosis import faults, look
from faults import inject
from harness.client import refusal, rpc
from harness.programs import ETCD35, ETCD37, OURS
from harness.waiting import wait_for
from hosts import Host

PAUSE = 4  # seconds; closer times would count as one
RELEASES = [OURS, ETCD35, pytest.param(ETCD37, marks=pytest.mark.soak)]


def diagnose_on_host(sandbox, member):
    host = Host(sandbox.path("host"))
    host.manifest("/etc/kubernetes/manifests/etcd.yaml", {"command": ["etcd", *member.command("--log-outputs=/log")[1:]]}, {"/": "/"})
    if not host.path("/log").exists():
        os.link(member.log_path, host.path("/log"))
    done = host.ctl("--local", "diagnose", "-w", "json", status=None)
    report = json.loads(done.stdout)
    print(report["health"], json.dumps(report["findings"], indent=1))
    assert done.returncode == (report["health"] != "HEALTHY")
    return report


def warning(report, code):
    found = [each for each in report["findings"] if each["code"] == code and each["severity"] == "warning"]
    assert found and report["health"] == "DEGRADED"
    return found[0]


@pytest.mark.timed
@pytest.mark.parametrize("release", RELEASES, ids=str)
def test_a_disk_that_stalls_again_and_again(sandbox, release):
    member = sandbox.cluster([release]).start()[0]
    for pause in PAUSE, PAUSE, 0:
        repair = inject(member, "delay_exit=1200ms")
        member.client.put(b"key")
        repair()
        time.sleep(pause)
    assert warning(diagnose_on_host(sandbox, member), "disk-slow")["member"] == member.name


@pytest.mark.parametrize("release", RELEASES, ids=str)
def test_a_stop_is_no_finding_a_crash_is_a_note_and_three_are_a_warning(sandbox, release):
    member = sandbox.cluster([release]).start()[0]

    def after(end):
        time.sleep(1)  # starts are dated in seconds
        end()
        member.start()
        return diagnose_on_host(sandbox, member)
    assert faults(after(member.stop)) == []
    assert [(each["id"], each["severity"], each["sign"]) for each in faults(after(member.kill))] == [("restarts", "note", "SILENT_END")]
    after(member.kill)
    assert warning(after(member.kill), "restarts")["sign"] == "SILENT_END"


@pytest.mark.timed
@pytest.mark.parametrize("release", RELEASES[1:], ids=str)
def test_one_write_among_many_is_too_large_for_etcd(sandbox, release):
    member = sandbox.cluster([release]).start()[0]
    writer = sandbox.spawn("sh", "-c", 'while "$@" small v; do head -c 1700000 /dev/zero | "$@" large; "$@" small v; "$@" small v; sleep 0.5; done',
                           "sh", *member.ctl_command("put"))
    sandbox.defer(writer.kill)
    writer.wait_for_log("too large", 4)
    found = warning(look([member], interval="1s"), "client-fails")
    assert found["sign"] == "CODE_INVALID" and "with InvalidArgument" in str(found["evidence"])


@pytest.mark.timed
def test_the_recorder_shows_a_cause_that_comes_and_goes(sandbox):
    """Only the recorder still knows of the alarms."""
    member = sandbox.cluster([OURS]).start()[0]
    for _ in range(3):
        member.client.alarm(action=rpc.AlarmRequest.ACTIVATE, memberID=member.id(), alarm=rpc.NOSPACE)
        refusal(lambda: member.client.put(b"key"))
        time.sleep(PAUSE)
        member.ctl("alarm", "disarm")
        time.sleep(PAUSE)
    finding = wait_for("the finding", lambda: next((each for each in look([member])["findings"] if each["intermittent"]), None), limit=10)
    assert finding["text"].startswith("now and then")
