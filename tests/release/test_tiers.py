"""The tests' own environment, the number of their workers, and the summary of a run."""
import os
import sys

import pytest
from harness.programs import SOURCE, run
from tiers import capacity, environment

SHOW = "env | grep -v etcd-test-home | sort; umask; ulimit -Sn; ulimit -Ss; ulimit -Sc; ls -A ~; grep SigIgn /proc/self/status"


@pytest.mark.quick
def test_a_test_sees_the_same_environment_whatever_the_user_has(tmp_path):
    def seen_after(preparation):
        driver = sys.executable, SOURCE / "tests/tiers/driver.py", "--test-name=show", "--log-file=tests/log", "--trs-file=tests/trs"
        run("bash", "-ec", f'{preparation}; exec "$@"', "bash", *driver, "--", "bash", "-c", SHOW, cwd=tmp_path)
        return (tmp_path / "tests/log").read_text()

    usual = seen_after("true")
    assert "TZ=UTC" in usual
    assert usual == seen_after("export COLUMNS=33 LINES=7 TZ=Asia/Kathmandu LC_ALL=C TERM=dumb GOMAXPROCS=1 EDITOR=ed SUDO_UID=7 "
                               "ETCDCTL_USER=a HOME=$PWD TMPDIR=$PWD; umask 077; ulimit -Sn 256; ulimit -Ss 1024; trap '' HUP INT QUIT")


@pytest.mark.quick
def test_most_files_run_with_several_io_threads_and_some_with_one(member):
    counts = [environment.processors_for(file) for file in SOURCE.glob("tests/*/test_*.py")]
    assert 0 < sum(count < 4 for count in counts) < len(counts) / 3
    assert member.records("starting an etcd server")[0]["max-cpu-set"] == int(os.environ["GOMAXPROCS"])


@pytest.mark.quick
@pytest.mark.parametrize("free_gib, limits, jobs", [
    (1000, {}, 256), (3, {}, 4), (0, {}, 1), (1000, {"a/memory.max": 3 << 30, "a/b/memory.max": "max"}, 4),
    (1000, {"a/b/memory.high": 3 << 30}, 4), (1000, {"cpu.max": "150000 100000", "a/cpu.max": "max 100000"}, 8)])
def test_the_jobs_fit_the_memory_and_the_cgroup(tmp_path, monkeypatch, free_gib, limits, jobs):
    monkeypatch.setattr(os, "sched_getaffinity", lambda _: range(64))
    files = {"proc/self/cgroup": "0::/a/b", "proc/meminfo": f"MemAvailable:   {free_gib << 20} kB"}
    for name, text in (files | {f"sys/fs/cgroup/{name}": limit for name, limit in limits.items()}).items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(f"{text}\n")
    assert capacity.jobs(per_processor=4, root=tmp_path) == jobs


def test_skips_are_summed_up_by_their_reason(tmp_path):
    rows = ("SKIP a.py::one", "no root"), ("SKIP b.py::two", "no root"), ("SKIP b.py::three", "no browser"), ("PASS c", "")
    (tmp_path / "tier.trs").write_text("".join(f":test-result: {case}\t0\t{reason}\n" for case, reason in rows))
    said = run(SOURCE / "tests/tiers/summary.py", "tier", cwd=tmp_path).stdout
    assert said.endswith("SKIP: 2 in 2 files: no root\nSKIP: 1 in b.py: no browser\n1 passed, 0 failed, 3 skipped\n")
