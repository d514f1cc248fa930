"""A member's disk, which can hang and lose power.

It is a real ext4 on a loop device. At a power failure the kernel shuts it down without writing anything back, as the tests of file
systems do. So data and names that were not synced are lost, whichever program has written them.

A direct write bypasses that file system's cache, and needs a sync only because a device has a cache, too. So the image lies on a
second ext4, whose page cache plays that part: a loop device turns a flush into an fsync of its image. As on real devices, a sync of
any file saves the direct writes to all. Sectors are not torn; the simulator tries that.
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


class _FileSystem:
    def __init__(self, sandbox, folder, image, size):
        self.folder, self.image = folder, image
        with open(image, "wb") as file:
            file.truncate(size)
        run("mkfs.ext4", "-q", "-N", 1024, "-J", "size=8", "-E", "nodiscard,lazy_itable_init,lazy_journal_init", image)
        sandbox.mount(folder, *_OPTIONS, image)

    def shut_down(self):
        descriptor = os.open(self.folder, os.O_RDONLY)
        try:
            fcntl.ioctl(descriptor, _SHUTDOWN, struct.pack("I", _WITHOUT_FLUSH))
        finally:
            os.close(descriptor)

    def unmount(self):
        wait_for(f"{self.folder} is unmounted", lambda: run("umount", self.folder, status=None).returncode == 0)

    def mount(self):
        run("mount", *_OPTIONS, self.image, self.folder)


class Disk:
    def __init__(self, sandbox, folder):
        self.folder = folder
        self._device = _FileSystem(sandbox, folder.with_suffix(".device"), folder.with_suffix(".ext4"), 2 * SIZE)
        self._files = _FileSystem(sandbox, folder, self._device.folder / "image", SIZE)

    def lose_power(self):
        """No process may be using it."""
        self._device.shut_down()  # first, because the other shutdown flushes the device when it marks its journal
        self._files.shut_down()
        self._files.unmount()
        self._device.unmount()
        self._device.mount()
        self._files.mount()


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
