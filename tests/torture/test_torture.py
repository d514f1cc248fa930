"""Two minutes of `make torture`, and that its disks really lose what was not synced."""
import concurrent.futures
import mmap
import os
import re

import pytest
from harness.programs import BUILD, SOURCE, run
from harness.sandbox import Sandbox

from . import disk, faults, schedule

pytestmark = pytest.mark.long

SEEDS = 1496, 2631, 15596  # three of ours; two of ours beside etcd 3.5; five of ours


@pytest.mark.timeout(900)
@pytest.mark.parametrize("seed", SEEDS)
def test_a_cluster_keeps_its_promises_under_faults(seed):
    assert schedule.partner_of(seed).etcd  # or it is skipped
    without = "--without=node"  # quickstart does not install it
    said = run(SOURCE / "tests/torture/run", f"--seed={seed}", without, env={"BUILD_DIR": str(BUILD)}, timeout=None).stdout
    if skipped := re.findall(r"^skipped: (.*)", said, re.M):
        pytest.skip("; ".join(skipped))
    print(said)


def test_these_seeds_have_every_kind_of_fault():
    assert {fault for seed in SEEDS for step in schedule.draw(seed).steps for fault in step.faults} == set(faults.FAULTS)


def test_a_rollback_gets_nothing_of_an_earlier_copy(tmp_path):
    for path in tmp_path / "data/new", tmp_path / "copy/old":
        path.mkdir(parents=True)
    faults.copy_aside(tmp_path / "data")
    assert os.listdir(tmp_path / "copy") == ["new"]


def _append(path):
    with open(path, "wb", buffering=0) as file:
        file.write(b"synced")
        os.fsync(file.fileno())
        file.write(b", and more")


def _overwrite_directly(path):
    """As the log does. This changes no metadata, so only the device's cache can lose it."""
    with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_DIRECT), "wb") as file, mmap.mmap(-1, 4096) as block:
        for text in b"", b"synced", b", and more":
            os.fsync(file.fileno())
            block.write(text)
            os.pwrite(file.fileno(), block, 0)


def _lose_power(write):
    if not disk.prepare():
        pytest.skip(f"a disk needs {disk.NEEDS}")
    with Sandbox(in_memory=True) as sandbox:
        device = disk.Disk(sandbox, sandbox.path("disk"))
        write(device.folder / "log")
        device.lose_power()
        return (device.folder / "log").read_bytes().rstrip(b"\0")


@pytest.mark.parametrize("write", [_append, _overwrite_directly])
def test_a_power_failure_loses_what_was_not_synced(write):
    with concurrent.futures.ThreadPoolExecutor() as thread:  # it keeps the mount namespace to itself
        assert thread.submit(_lose_power, write).result() == b"synced"
