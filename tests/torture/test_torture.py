"""The disks of `make torture` really lose what was not synced."""
import concurrent.futures
import os

import pytest
from harness.sandbox import Sandbox

from . import disk


def _lose_power():
    if not disk.prepare():
        pytest.skip(f"a disk needs {disk.NEEDS}")
    with Sandbox(in_memory=True) as sandbox:
        device = disk.Disk(sandbox, sandbox.path("disk"))
        with open(device.folder / "log", "wb", buffering=0) as file:
            file.write(b"synced")
            os.fsync(file.fileno())
            file.write(b", and more")
        device.lose_power()
        return (device.folder / "log").read_bytes()


def test_a_power_failure_loses_what_was_not_synced():
    with concurrent.futures.ThreadPoolExecutor() as thread:  # it keeps the mount namespace to itself
        assert thread.submit(_lose_power).result() == b"synced"
