"""The programs take times, spans, durations and sizes as doc/spellings.md says."""
import json

import pytest
from harness.programs import OURS, run


def test_diagnose_looks_at_a_span(sandbox):
    log = sandbox.path("m1.log")
    log.write_text(json.dumps({"level": "warn", "ts": "2025-03-04T14:35:30.000000Z", "caller": "wal/wal.go:805", "msg": "slow fdatasync",
                               "took": "14s", "expected-duration": "1s"}) + "\n")
    for span, is_inside in ("14:32-14:40", True), ("14:02-14:10", False):
        said = run(OURS.etcdctl, "diagnose", log, f"--since=2025-03-04 {span} UTC", status=None)
        assert ("disk-slow" in said.stdout) == is_inside and "is not a time" not in said.stderr


@pytest.mark.parametrize("line", ["diagnose --since=", "diagnose --until=", "bundle --since=", "du --since=", "slowlog --since="])
def test_an_empty_bound_is_none(server, sandbox, line):
    assert "is empty, so it sets no bound" in server.ctl(*line.split(), cwd=sandbox.path(".")).stderr


@pytest.mark.parametrize("line", ["get k --at=", "backup follow d --retention=", "backup follow d --max-bytes=",
                                  "rule cap prefix:/a --keys=1 --bytes="])
def test_an_unset_variable_is_refused(server, sandbox, line):
    said = server.ctl(*line.split(), status=None, cwd=sandbox.path("."))
    assert said.returncode != 0 and "it is empty; write" in said.stderr


def test_our_server_options_take_units(sandbox):
    member = sandbox.member("--archive-retention=7d", env={"ETCD_ARCHIVE_MAX_BYTES": "1.5 GiB"}).start()
    settings, = member.records("starting an etcd server")
    assert (settings["archive-retention"], settings["archive-max-bytes"]) == ("168h0m0s", 3 << 29)


@pytest.mark.parametrize(("flag", "spelling"), [("--quota-backend-bytes=8Gi", "8589934592"), ("--corrupt-check-time=1d", "24h0m0s"),
                                                ("--auto-compaction-retention=7d", "168h0m0s")])
def test_the_options_of_etcd_say_what_to_write(sandbox, flag, spelling):
    member = sandbox.member()
    member.start_refused(flag)
    assert f"as in etcd, write {spelling}" in member.log()


def test_the_slow_log_takes_every_duration_of_go(member):
    for text in "+5m", "1000000h", "1ns", "1h30m0s":
        member.ctl("slowlog", "--since", text)
