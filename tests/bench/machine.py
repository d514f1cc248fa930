"""Measures what the machine does by itself, so that a slow request can be put down to the disk, the processors or the server."""
import itertools
import os
import socket
import statistics
import tempfile
import threading
import time

MUCH_WRITTEN = 10**9  # bytes
PAUSE = 0.01  # seconds between two probes


def fdatasyncs(folder):
    """Yields the milliseconds of one write after the other. Like the log, it overwrites existing blocks of a file."""
    with tempfile.TemporaryFile(dir=folder, buffering=0) as file:
        for _ in range(256):
            file.write(b"\0" * 4096)
        os.fsync(file.fileno())
        for i in itertools.count():
            began = time.perf_counter()
            os.pwrite(file.fileno(), b"x" * 400, i % 2000 * 400)
            os.fdatasync(file.fileno())
            yield (time.perf_counter() - began) * 1e3


def fdatasync_time(folder):
    return statistics.median(itertools.islice(fdatasyncs(folder), 2000))


def round_trip_time():
    near, far = socket.create_server(("127.0.0.1", 0)), None
    client = socket.create_connection(near.getsockname())
    far, _ = near.accept()

    def echo():
        while data := far.recv(1000):
            far.sendall(data)
    threading.Thread(target=echo, daemon=True).start()
    took = []
    for _ in range(1000):
        began = time.perf_counter()
        client.sendall(b"x" * 400)
        client.recv(1000)
        took.append(time.perf_counter() - began)
    client.close()
    near.close()
    return statistics.median(took) * 1e3


def processor_ticks():
    """Returns the idle time of all processors, the time that a host has withheld them, and the whole time."""
    with open("/proc/stat") as counters:
        ticks = [int(word) for word in counters.readline().split()[1:9]]
    return ticks[3] + ticks[4], ticks[7], sum(ticks)


def page_reports():
    """Counts how often a virtual machine has returned free memory to its host. Some hosts stop the disk meanwhile."""
    with open("/proc/interrupts") as counters:
        return sum(int(word) for line in counters if "reporting_vq" in line for word in line.split() if word.isdigit())


class Probe:
    """Does next to nothing beside the servers, and notes how long even that has to wait.

    After the `with` block: `sync` is the longest fdatasync of a small file and `late` the longest delay of a sleeping
    thread, in milliseconds. `is_host` says that memory was returned to the host during that fdatasync.
    The others are the highest values of any second: `busy` is the percentage of the processors that was used, `stolen`
    the percentage that the host withheld, and `queue` the average number of the server's threads that waited for one."""

    def __init__(self, folder, server=None):
        self.server = server
        self.syncs = fdatasyncs(folder)
        next(self.syncs)
        self.sync = self.late = self.busy = self.stolen = self.queue = self.seconds = 0
        self.is_host = False
        self.ends = threading.Event()
        self.threads = [threading.Thread(target=run) for run in (self.watch_disk, self.watch_clock, self.watch_processors)]

    def __enter__(self):
        self.began = time.monotonic()
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.seconds = time.monotonic() - self.began
        self.ends.set()
        for thread in self.threads:
            thread.join()

    def __str__(self):
        return (f"{self.seconds:.1f} s, sync {self.sync:.0f}{'*' * self.is_host}, late {self.late:.0f}, busy {self.busy:.0f} %, "
                f"stolen {self.stolen:.0f} %, queue {self.queue:.1f}")

    def watch_disk(self):
        while not self.ends.wait(PAUSE):
            reports, took = page_reports(), next(self.syncs)
            if took > self.sync:
                self.sync, self.is_host = took, page_reports() > reports

    def watch_clock(self):
        before = time.monotonic()
        while not self.ends.wait(PAUSE):
            now = time.monotonic()
            self.late, before = max(self.late, (now - before - PAUSE) * 1e3), now

    def counters(self):
        return *processor_ticks(), sum(self.server.thread_times()[1].values()) if self.server else 0, time.monotonic()

    def watch_processors(self):
        before = self.counters()
        while not self.ends.wait(1) or not self.busy:
            now = self.counters()
            idle, stolen, whole, waited, seconds = (new - old for new, old in zip(now, before, strict=True))
            self.busy = max(self.busy, 1, 100 * (whole - idle) / max(whole, 1))
            self.stolen = max(self.stolen, 100 * stolen / max(whole, 1))
            self.queue = max(self.queue, waited / seconds)
            before = now


class Disk:
    """Virtual disks and SSDs go on working after gigabytes were written, and stall now and then while they do. This must not
    count for the next step. `longest` has the slowest fdatasync of each rest, during which the servers have no load."""

    def __init__(self, folder, seconds):
        self.folder, self.seconds = folder, seconds
        self.before, self.longest = self.written(), []

    @staticmethod
    def written():
        with open("/proc/vmstat") as counters:
            return 1024 * int(dict(line.split() for line in counters)["pgpgout"])

    def settle(self):
        os.sync()
        if self.written() - self.before > MUCH_WRITTEN and self.seconds:
            with Probe(self.folder) as probe:
                time.sleep(self.seconds)
            self.longest.append(probe.sync)
        self.before = self.written()
