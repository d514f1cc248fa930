"""A disk on which every read takes a while, and a page cache that holds only a part of a file. Both need root."""
import contextlib
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path

from servers import Failure, run_program
from tail import PROGRAMS

SECTOR = 512  # the unit of the kernel's statistics
READ_AHEAD = 128 * 1024  # as Linux sets it for most disks; a loop device may get more


class SlowDisk:
    """An ext4 file system in `folder`, on a loop device whose file is behind slow_reads.c. It takes only the space that it uses."""

    def __init__(self, folder: Path, size: int, read_milliseconds: float, reads_at_once: int = 64) -> None:
        self.folder, self.image = folder, folder.with_suffix(".image")
        with open(self.image, "wb") as file:
            file.truncate(size)
        folder.mkdir()

        with contextlib.ExitStack() as undo:
            delay = subprocess.Popen([os.path.join(PROGRAMS, "slow_reads"), str(read_milliseconds), str(reads_at_once), self.image],
                                     stdout=subprocess.PIPE, start_new_session=True)  # it must outlive a Ctrl-C
            if not delay.stdout or not delay.stdout.readline():
                raise Failure("slow_reads cannot make a slow disk; it needs root and FUSE")
            undo.callback(run_program, ["umount", "--lazy", self.image])

            self.device = run_program(["losetup", "--find", "--show", "--direct-io=on", "--sector-size=4096", self.image]).strip()
            undo.callback(run_program, ["losetup", "--detach", self.device])

            run_program(["blockdev", "--setra", READ_AHEAD // SECTOR, self.device])
            run_program(["mkfs.ext4", "-q", "-T", "largefile4", "-E", "lazy_itable_init=0", self.device])
            run_program(["mount", self.device, folder])
            undo.callback(run_program, ["umount", "--lazy", folder])
            self.close = undo.pop_all().close

    def bytes_read(self) -> int:
        return int(Path("/sys/block", Path(self.device).name, "stat").read_text().split()[2]) * SECTOR

    def trim(self) -> None:
        """Gives the space of deleted files back to the real disk."""
        run_program(["sync", "--file-system", self.folder])
        run_program(["fstrim", self.folder])


@contextlib.contextmanager
def small_cache(file: Path, size: int, pid: int) -> Iterator[None]:
    """Keeps at most `size` bytes of the file cached while that process lives. small_cache.c says which pages it evicts."""
    evictor = subprocess.Popen([os.path.join(PROGRAMS, "small_cache"), str(size), file.resolve(), str(pid)])
    try:
        yield
        if evictor.poll():
            raise Failure("small_cache has failed, so the cache was not limited")
    finally:
        evictor.kill()
        evictor.wait()


def cached_bytes(file: Path) -> int:
    return int(run_program(["fincore", "--bytes", "--noheadings", "--output=RES", file]))
