"""A member's disk, which can hang and lose power.

It is a real ext4 on a loop device. At a power failure the kernel shuts it down without writing anything back, as the tests of file
systems do. So data and names that were not synced are lost, whichever program has written them. Sectors are not torn,
and the disk has no cache of its own, so direct writes to a segment that was filled with zeros survive. The simulator tries those faults.
"""
import contextlib
import ctypes
import fcntl
import os
import shutil
import struct

from harness.programs import run
from harness.waiting import wait_for

NEEDS = "root, loop devices, mkfs.ext4 and strace"
SIZE = 2 << 30  # sparse
_SHUTDOWN, _WITHOUT_FLUSH = 0x8004587D, 2  # EXT4_IOC_SHUTDOWN, EXT4_GOING_FLAGS_NOLOGFLUSH
_CLONE_NEWNS = 0x20000
_OPTIONS = "-o", "loop,noinit_itable"


def prepare():
    """Returns whether this thread, and what it starts, can make disks. It gets a mount namespace of its own: one that another
    program makes would otherwise hold on to a file system that has lost power. And the mounts end with it, however it ends."""
    if not os.path.exists("/dev/loop-control") or not all(map(shutil.which, ("mkfs.ext4", "strace"))):
        return False
    return ctypes.CDLL(None).unshare(_CLONE_NEWNS) == 0 and run("mount", "--make-rprivate", "/", status=None).returncode == 0


class Disk:
    def __init__(self, sandbox, folder):
        self.folder, self.image = folder, folder.with_suffix(".ext4")
        with open(self.image, "wb") as image:
            image.truncate(SIZE)
        run("mkfs.ext4", "-q", "-N", 1024, "-J", "size=8", "-E", "nodiscard,lazy_itable_init,lazy_journal_init", self.image)
        sandbox.mount(folder, *_OPTIONS, self.image)

    def lose_power(self):
        """No process may be using it."""
        descriptor = os.open(self.folder, os.O_RDONLY)
        try:
            fcntl.ioctl(descriptor, _SHUTDOWN, struct.pack("I", _WITHOUT_FLUSH))
        finally:
            os.close(descriptor)
        wait_for(f"{self.folder} is unmounted", lambda: run("umount", self.folder, status=None).returncode == 0)
        run("mount", *_OPTIONS, self.image, self.folder)


@contextlib.contextmanager
def hanging_syncs(sandbox, pid):
    """No sync of this process begins. Otherwise a power failure would hardly ever come between a write and its sync."""
    tracer = sandbox.spawn("strace", "-f", "-p", pid, "-o", os.devnull, "-e", "trace=fsync,fdatasync",
                           "-e", "inject=fsync,fdatasync:delay_enter=600s")
    try:
        wait_for("strace attaches", lambda: "attached" in tracer.log() or not tracer.running)
        yield
    finally:
        tracer.kill()
        tracer.log_path.unlink()
        sandbox.processes.remove(tracer)
