"""etcdtop without a terminal: --once, and its options."""
import json
import re

import pytest
from harness.programs import OURS, run
from harness.waiting import wait_for

pytestmark = pytest.mark.quick


def once(*arguments, status=0, **variables):
    """A member that a busy machine has stalled is rightly not called healthy for a while."""
    def report():
        done = run(OURS.etcdtop, "--once", "-d", "200ms", *arguments, status=status or None, env={"LC_ALL": "C.UTF-8", **variables})
        return (status, done.returncode) != (0, 1) and done
    done = wait_for("the cluster is healthy", report)
    assert status in (None, done.returncode)
    assert status != 0 or done.stderr == ""
    return done.stdout


def test_the_text_is_the_report_of_diagnose(server):
    text = once("--endpoints", server.address)
    assert text.startswith("HEALTHY  can write: yes  can read: yes")
    assert f"cluster {server.status().header.cluster_id:016x}" in text
    assert re.search(r"^ +ROLE +WRITE .*\n +m1 +leader +[\d.]+.?s ", text, re.MULTILINE)
    assert "\x1b" not in text


def test_an_option_overrides_its_variable(server, dead):
    assert "HEALTHY" in once("--endpoints", server.address, ETCDCTL_ENDPOINTS=dead)


def test_the_report_comes_as_json(server):
    report = json.loads(once("-o", "json", ETCDCTL_ENDPOINTS=server.address))
    assert (report["health"], report["members"][0]["name"], report["members"][0]["role"]) == ("HEALTHY", "m1", "leader")
    assert report["members"][0]["db_size"] > 0
    assert isinstance(report["puts_per_second"], float)


def test_a_dead_endpoint_is_reported_with_status_1(server, dead):
    assert "UNKNOWN: nothing answers" in once("--endpoints", dead, status=1)
    report = json.loads(once("-o", "json", "--endpoints", f"{dead},{server.address}", status=1))
    [down] = [member for member in report["members"] if not member["up"]]
    assert "refused" in down["error"]
    assert down["db_size"] is None


MISTAKES = {"--nonsense": "unknown flag: --nonsense", "-d 1ms": "--interval must be between", "-o json": "--output needs --once",
            "--once -o xml": "--output must be text or json", "--once word": "use etcdctl diagnose PATH",
            "--endpoints=a word": "--endpoints takes no PATH", "": "this is not a terminal"}


@pytest.mark.parametrize("arguments", MISTAKES)
def test_wrong_usage_ends_with_status_2_and_its_reason(dead, arguments):
    assert MISTAKES[arguments] in run(OURS.etcdtop, *arguments.split(), status=2, env={"ETCDCTL_ENDPOINTS": dead}).stderr


def test_it_tells_its_version_and_its_options():
    assert re.match(r"etcdtop version: \d+\.\d+\.\d+\n", run(OURS.etcdtop, "--version").stdout)
    options = re.findall("--[a-z-]+", run(OURS.etcdtop, "--help").stdout)
    assert {"--interval", "--once", "--read-only", "--endpoints", "--user"} <= set(options)
