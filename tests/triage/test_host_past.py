"""Reading the past on a member's host: with whose rights, for how long, and from which files."""
import json
import os
import shutil

import pytest
from harness import flight
from harness.programs import OURS, run
from harness.waiting import wait_for
from hosts import Host

NOBODY = 65534
DISK_AVAILABLE = 12  # a field of a member's report, which omits it if it is 0
needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="only root can act as another user")


def host_of(sandbox, member):
    host = Host(sandbox.path("host"))
    host.write("/etc/systemd/system/etcd.service", f"[Service]\nExecStart=/usr/bin/etcd --name=local --data-dir=/data --listen-client-urls={member.endpoint}\n")
    return host


@pytest.fixture
def dead(sandbox):
    member = sandbox.member().start()
    flight.wait_for_samples(member)
    member.kill()
    return member


@needs_root
def test_a_members_link_does_not_lead_to_roots_recorder(sandbox, dead):
    host = host_of(sandbox, dead)
    folder = host.path("/data/member/flight")
    os.chown(host.path("/data"), NOBODY, NOBODY)
    (dead.data / "member/flight/private-name").write_text("no recorder has written this")
    folder.symlink_to(dead.data / "member/flight")
    said = host.ctl("--local", "diagnose", "--since=1h", status=1).stdout
    assert "Nothing is known" in said and "is not for the member's user to read" in said and "private-name" not in said

    folder.unlink()
    shutil.copytree(dead.data / "member/flight", folder)
    assert "Nothing is known" not in host.ctl("--local", "diagnose", "--since=1h", status=1).stdout


@needs_root
def test_a_recorder_that_may_not_be_read_needs_sudo(sandbox, dead):
    host = host_of(sandbox, dead)
    host.path("/data/member/flight").mkdir(0o700)
    os.chown(host.path("/data/member/flight"), NOBODY, NOBODY)
    for source in "--local", host.path("/data"):
        said = run("setpriv", "--bounding-set=-all", OURS.etcdctl, "diagnose", "--since=1h", source, env=host.env, status=1).stdout
        assert "needs sudo" in said and "chown" not in said and "chmod" not in said


@pytest.mark.parametrize("journalctl", ["sleep 600", "yes etcd"])
def test_a_plain_diagnose_gives_up_on_a_journal_that_hangs_or_never_ends(sandbox, member, journalctl):
    host = host_of(sandbox, member)
    host.write("/bin/journalctl", f"#!/bin/sh\nexec {journalctl}\n")
    limits = str(json.loads(host.ctl("--local", "diagnose", "-w", "json", status=None).stdout)["not_known"])
    assert "journalctl is slow" in limits


def test_a_log_in_a_data_directory_is_read_but_not_the_data(dead):
    record = {"level": "fatal", "ts": "2026-01-02T03:00:00.000Z", "msg": "failed to save Raft hard state and entries", "error": "no space left on device"}
    (dead.data / "etcd.log").write_text(json.dumps(record) + "\n")
    said = run(OURS.etcdctl, "diagnose", dead.data, status=1).stdout
    assert "its disk is full" in said and "/member/" not in said


def test_a_volume_that_was_full_is_told_at_its_worst(sandbox):
    member = sandbox.member()
    sandbox.small_disk(member.data, 220)
    member.start()
    flight.wait_for_samples(member, 3)
    run("cp", "/dev/zero", member.data / "filler", status=1)
    wait_for("the recorder pauses", lambda: "is full" in flight.fetch(member.client)[1])
    # Samples take the free space from the report, which may learn of it two seconds later than the recorder.
    wait_for("the member reports no space", lambda: DISK_AVAILABLE not in member.client.report())
    (member.data / "filler").unlink()
    flight.wait_for_samples(member)
    assert "full: 0B left" in run(OURS.etcdctl, "diagnose", "-v", member.data, status=1).stdout
