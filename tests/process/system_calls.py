#!/usr/bin/python3
"""systemd ends a process at the first system call that its unit does not allow, so the server must not link to any."""
import os
import re
import shutil
import subprocess
import sys

UNIT = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../packaging/etcd.service.in")
SERVER = os.path.join(os.environ.get("RELEASE_DIR") or ".", "etcd")
OTHER_CALLS = {"gethostname", "getpagesize", "readdir", "signal"}  # the C library does not use the system calls with these names


def calls(name):
    if not name.startswith("@"):
        return {name}
    listed = subprocess.check_output(["systemd-analyze", "syscall-filter", name], text=True)
    return set().union(*map(calls, re.findall(r"^ +([@\w-]+)$", listed, re.M)))


if not shutil.which("systemd-analyze"):
    print("skipped: no systemd-analyze (Debian: systemd)")
    sys.exit(77)
with open(UNIT) as unit:
    allowed = set().union(*map(calls, re.findall(r"^SystemCallFilter=(\S+)", unit.read(), re.M)))
used = calls("@known") & set(re.findall(r" U (\w+)", subprocess.check_output(["nm", "-D", SERVER], text=True)))
if "fdatasync" not in used:
    sys.exit(f"the system calls of {SERVER} were not found")
if forbidden := used - allowed - OTHER_CALLS:
    sys.exit(f"etcd.service does not allow: {', '.join(sorted(forbidden))}")
print(f"etcd.service allows all {len(used)} system calls")
