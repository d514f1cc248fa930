#!/usr/bin/env python3
"""How much this host can run at once, within the limits of its cgroup. As a program, it prints the number for `make -j`."""
import contextlib
import math
import os
import re
from pathlib import Path

MEMORY_PER_JOB = 768 << 20  # a worker of pytest with its members, or one of the larger unit tests


def _cgroup_values(root, name):
    """Yields the words of a file in this process's cgroup and in each one above it, unless they mean "no limit"."""
    own = re.search(r"^0::/(.*)", (root / "proc/self/cgroup").read_text(), re.M)
    for folder in (Path(own[1]), *Path(own[1]).parents) if own else ():
        with contextlib.suppress(OSError):
            words = (root / "sys/fs/cgroup" / folder / name).read_text().split()
            if words[0] != "max":
                yield list(map(int, words))


def processors(root=Path("/")):
    quotas = [math.ceil(quota / period) for quota, period in _cgroup_values(root, "cpu.max")]
    return min([len(os.sched_getaffinity(0)), *quotas])


def memory(root=Path("/")):
    available = int(re.search(r"^MemAvailable: +(\d+)", (root / "proc/meminfo").read_text(), re.M)[1]) << 10
    return min([available, *(limit for name in ("memory.max", "memory.high") for limit, in _cgroup_values(root, name))])


def jobs(per_processor=1, root=Path("/")):
    return max(1, min(per_processor * processors(root), memory(root) // MEMORY_PER_JOB))


if __name__ == "__main__":
    print(jobs())
