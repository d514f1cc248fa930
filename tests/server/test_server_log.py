"""The log of a member: its lines and fields as pipelines read them, its formats, and its files."""
import contextlib
import fcntl
import json
import os
import re
import subprocess

import pytest
from harness.waiting import wait_for

LIFE = [
    "Running: ", "recognized and used environment variable", "Initialize and start etcd server", "configuring peer listeners",
    "configuring client listeners", "starting an etcd server", "opened backend db", "starting local member",
    "enabled backend quota with default value", "starting etcd server", "kvstore restored", "added member",
    "ready to serve client requests", "serving client traffic insecurely; this is strongly discouraged!", "notifying init daemon",
    "successfully notified init daemon", "received signal; shutting down", "closing etcd server", "closed etcd server",
    "server has already been initialized", "restarting local member", "ready to serve client requests", "closed etcd server"]
SIZES = "current-db-size-bytes current-db-size current-db-size-in-use-bytes current-db-size-in-use"
# As in etcd 3.5.
FIELDS = {
    "configuring peer listeners": "listen-peer-urls",
    "starting local member": "local-member-id cluster-id",
    "enabled backend quota with default value": "quota-name quota-size-bytes quota-size",
    "starting etcd server": "local-member-id local-server-version cluster-version",
    "kvstore restored": "current-rev",
    "added member": "cluster-id local-member-id added-peer-id added-peer-peer-urls added-peer-is-learner",
    "now serving peer/client/metrics": "local-member-id initial-advertise-peer-urls listen-peer-urls "
                                       "advertise-client-urls listen-client-urls listen-metrics-urls",
    "serving peer traffic": "address",
    "published local member to cluster through raft": "local-member-id local-member-attributes cluster-id publish-timeout",
    "set initial cluster version": "cluster-id local-member-id cluster-version",
    "serving client traffic insecurely; this is strongly discouraged!": "traffic address",
    "compact tree index": "revision",
    "finished scheduled compaction": f"compact-revision took hash {SIZES}",
    "defragmenting": f"path {SIZES}",
    "finished defragmenting directory": f"path current-db-size-bytes-diff current-db-size-in-use-bytes-diff took {SIZES}",
    "received signal; shutting down": "signal",
    "closing etcd server": "name data-dir advertise-peer-urls advertise-client-urls",
    "skipped leadership transfer for single voting member cluster": "local-member-id current-leader-member-id",
    "stopping serving peer traffic": "address",
    "closed etcd server": "name data-dir advertise-peer-urls advertise-client-urls",
}


@pytest.fixture(scope="module")
def lived(module_sandbox):
    """A member that has worked, been restarted, and ended."""
    member = module_sandbox.member("--snapshot-catchup-entries=1000", env={"ETCD_MAX_WALS": "4", "ETCD_NO_SUCH_OPTION": "1"})
    member.start().client.fill([(b"k", b"v"), (b"k", b"w")])
    member.client.compact(2)
    member.ctl("defrag")
    member.stop()
    member.start().stop()
    return member


@pytest.mark.quick
def test_every_line_is_json_with_level_time_caller_and_message(lived):
    for line in map(json.loads, lived.log().splitlines()):
        assert list(line)[:2] == ["level", "ts"] and line["caller"] and line["msg"]
        assert re.fullmatch(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}(Z|[+-]\d{4})", line["ts"])
        assert line["level"] in ("debug", "info", "warn")


@pytest.mark.quick
def test_the_steps_of_a_life_come_in_the_order_of_etcd(lived):
    rest = [line["msg"] for line in lived.records("")]
    for message in LIFE:
        assert message in rest
        rest = rest[rest.index(message):]


@pytest.mark.quick
def test_the_settings_and_the_signal_are_logged(lived):
    for part in ('"snapshot-catchup-entries":1000', '"max-wals":4', '"environment-variable":"ETCD_NO_SUCH_OPTION=1"',
                 '"logger":"raft"', '"signal":"terminated"'):
        assert part in lived.log()


@pytest.mark.quick
@pytest.mark.parametrize("message", FIELDS)
def test_a_line_has_the_fields_of_etcd(lived, message):
    line = [line for line in lived.records(message) if line["msg"] == message][0]
    assert set(FIELDS[message].split()) <= set(line)


def test_the_console_format_goes_to_the_named_file_alone(sandbox):
    file = sandbox.path("lines.log")
    member = sandbox.member("--log-format=console", f"--log-outputs={file}").start()
    member.stop()
    assert re.match(r'\S+\tinfo\tserver/main\.c:\d+\tRunning: \t\{"args": \[', file.read_text())
    assert member.log() == ""


def test_capnslog_is_the_old_format_of_etcd(sandbox):
    member = sandbox.member("--logger=capnslog").start()
    member.stop()
    assert " I | " in member.log()
    for line in member.log().splitlines():
        assert re.match(r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d\.\d{6} [IW] \| [a-z]+: ", line)


def test_the_level_drops_lower_lines(sandbox):
    member = sandbox.member("--log-level=error").start()
    member.stop()
    assert member.log() == ""


def test_rotation_bounds_the_size_and_the_number_of_files(sandbox):
    member = sandbox.member("--log-level=debug", f"--log-outputs={sandbox.path('rotated.log')}", "--enable-log-rotation",
                            '--log-rotation-config-json={"maxsize":1,"maxbackups":2}').start()
    seen = set()

    def backups():
        return set(sandbox.folder.glob("rotated-*"))

    def write_more():
        """Lines of one kind are limited to 100 per second. The key makes each 4 KiB long."""
        member.client.fill([(b"k" * 3900, b"v")] * 50)
        seen.update(backups())
        return len(seen) > 2
    wait_for("a third file is rotated", write_more, 60, pause=0.4)
    wait_for("two are kept", lambda: len(backups()) == 2)
    member.stop()
    assert max(file.stat().st_size for file in backups()) < 1.1 * (1 << 20)


@pytest.mark.quick
def test_slow_requests_are_logged_without_their_values(sandbox):
    member = sandbox.member("--warning-unary-request-duration=1\u00b5s", "--warning-apply-duration=1ns").start()
    member.client.put(b"foo", b"SECRET")
    member.client.everything()
    member.stop()
    put, = (line for line in member.records("request stats") if line["response type"] == "/etcdserverpb.KV/Put")
    assert (put["level"], put["request content"], put["request count"]) == ("warn", 'key:"foo" value_size:6', 1)
    assert put["remote"].startswith("127.0.0.1:") and put["response size"] > 0
    applied, = (line for line in member.records("apply request took too long") if "put:<" in line["request"])
    assert applied["expected-duration"] == "1ns"
    assert applied["request"].endswith(' > put:<key:"foo" value_size:6 >')
    ranges = [line["response"] for line in member.records("") if line.get("prefix") == "read-only range "]
    assert any(response.startswith("range_response_count:1 size:") for response in ranges)
    assert "SECRET" not in member.log()


def test_a_terminal_that_nobody_reads_does_not_stop_the_member(sandbox):
    screen, terminal = os.openpty()
    sandbox.defer(os.close, screen)
    sandbox.defer(os.close, terminal)
    member = sandbox.member("--warning-apply-duration=1ns").start(stderr=terminal)
    for _ in range(100):
        member.client.put(b"k" * 3000)
    assert os.get_blocking(terminal), "the shell shares this flag"
    os.set_blocking(screen, False)
    text = bytearray()

    def reports_loss():
        with contextlib.suppress(BlockingIOError):
            text.extend(os.read(screen, 1 << 16))
        member.client.get(b"k")
        return b"dropped log lines" in text
    wait_for("the report of lost lines", reports_loss)


def test_the_fatal_line_waits_for_a_slow_reader(sandbox):
    member = sandbox.member()
    member.data.touch()
    reader, writer = os.pipe()
    os.write(writer, b"\n" * fcntl.fcntl(writer, fcntl.F_GETPIPE_SZ))
    member.spawn(stderr=writer)
    os.close(writer)
    with contextlib.suppress(subprocess.TimeoutExpired):
        member.process.wait(1.5)
    with open(reader, "rb") as pipe:
        text = pipe.read().decode().strip()
    assert member.ended() != 0
    assert '"level":"fatal"' in text
