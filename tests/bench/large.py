#!/usr/bin/python3
"""Times the everyday jobs of three members whose databases do not fit in the page cache, and shows what clients notice of them.

  usage: large.py [--megabytes M,...] [--caches warm,cold] [--only WORD,...] [--seconds S] [--rate R] ETCD...

Each server gets a new cluster for each size and cache. The values have 1 to 3 kB. Throughout, the leader and one follower get R
of Kubernetes' updates a second for the newest tenth of the keys, and each has a watch with previous values (bench_tail.c).
The other follower is the one that is restarted and replaced.

Each member has its database on a disk of its own, where a read takes 1 ms (slow_disk.py). The logs are on the ordinary disk.
With a cold cache, pages are evicted from outside, so that a tenth of each database stays cached. With a warm cache, the control,
the members run with --memory-mlock. The control is left out for a size that does not fit in the machine's memory.

  s          until the job is done. A compaction must be done at all members, and always removes S times R values
  read       megabytes from the disk, at the member that has read most
  cached     percent of its database after the job, at the member that has most
  memory     megabytes of a member's own memory, without the pages of files; the highest value during the job
  updates    how many were due during the job, which counts as at least two seconds, and how many calls or watches failed
  99 %, max  milliseconds from the time when an update was due until its response, and until its events

It needs root, Linux 6.5, and about six times the size on the disk under /var/tmp. No result makes the program fail.
"""
import argparse
import collections
import contextlib
import os
import shutil
import threading
import time
from collections.abc import Callable, Iterator

from servers import Failure, Sandbox, Server, Steps, end_on_signal
from slow_disk import SlowDisk, cached_bytes, small_cache
from tail import COUNT, FAILED, LONGEST, PERCENTILE_99, Load, applied, program

# isort: split
from harness.client import grpc

MEGABYTE = 10**6
BYTES_PER_KEY = 2700  # in the database file, with the unused ends of pages
HOT_SHARE = CACHED_SHARE = 0.1
READ_MILLISECONDS = 1
PATIENCE = 7200  # seconds
WINDOW_MIN = 2  # seconds; a shorter time has too few updates for a percentile
COMPACTIONS = "etcd_debugging_mvcc_db_compaction_total_duration_milliseconds_count"


class LargeCluster:
    """Three members with their slow disks. The sandbox ends them, and `cleanup` then removes the disks."""

    def __init__(self, path: str, megabytes: int, cache: str, options: argparse.Namespace, cleanup: contextlib.ExitStack) -> None:
        self.path, self.is_warm, self.options = path, cache == "warm", options
        self.keys = megabytes * MEGABYTE // BYTES_PER_KEY
        self.cache_size: int | None = None
        self.compacted = 0

        disk_folder = cleanup.enter_context(Sandbox(on_disk=True))
        self.disks = []
        for number in range(3):
            self.disks.append(SlowDisk(disk_folder.path(f"disk{number}"), (4 * megabytes + 4096) * 2**20, READ_MILLISECONDS))
            cleanup.callback(self.disks[-1].close)
        self.work = cleanup.enter_context(Sandbox(on_disk=True))
        self.evictors = cleanup.enter_context(contextlib.ExitStack())
        self.members = [self.new_member(f"m{number}", disk) for number, disk in enumerate(self.disks)]

    def new_member(self, name: str, disk: SlowDisk) -> Server:
        member = Server(name, self.path, self.work, directory=disk.folder)
        member.data = disk.folder / "data"
        member.patience = PATIENCE
        member.flags += [f"--quota-backend-bytes={2**40}", f"--wal-dir={self.work.path(f'{name}.wal')}"]
        if self.is_warm:
            member.flags.append("--memory-mlock")
        return member

    def spawn(self, member: Server) -> None:
        member.initial_cluster = ",".join(f"{other.name}={other.peer_url}" for other in self.members)
        member.spawn()
        self.limit_cache(member)

    def limit_cache(self, member: Server) -> None:
        if self.cache_size is not None:
            self.evictors.enter_context(small_cache(member.db, self.cache_size, member.pid))

    def start(self) -> None:
        for member in self.members:
            self.spawn(member)
        for member in self.members:
            member.wait_healthy()

    def fill(self) -> None:
        program("bench_load", self.find_leader().address, self.keys, "1000-3000")
        self.leader = self.find_leader()
        self.follower, self.spare = (member for member in self.members if member is not self.leader)
        for member in self.members:
            self.wait_until_current(member)
        self.compacted = self.leader.client.revision()

    def make_cold(self) -> None:
        self.cache_size = int(self.database_size() * CACHED_SHARE)
        for member in self.members:
            self.limit_cache(member)
        for member in self.members:
            self.wait_until_cold(member, 1.5 * self.cache_size)

    def find_leader(self) -> Server:
        for member in self.members:
            status = member.status()
            if status.leader == status.header.member_id:
                return member
        raise Failure("the cluster has no leader")

    def database_size(self) -> int:
        return self.leader.status().dbSize

    def wait_until_current(self, member: Server) -> None:
        """Waits until the member lags by less than a second of the load."""
        member.wait_healthy(pause=0.05)
        member.wait_until("up to date", lambda: applied(member) + self.options.rate >= applied(self.leader), pause=0.05)

    @staticmethod
    def wait_until_cold(member: Server, size: float) -> None:
        member.wait_until("cold", lambda: cached_bytes(member.db) <= size, pause=0.2)

    def load(self) -> Load:
        hot = int(self.keys * HOT_SHARE)
        return Load("--objects", f"{self.leader.address},{self.follower.address}", self.options.rate, self.keys - hot, hot)

    def own_memory(self) -> int:
        sizes = [0]
        for member in self.members:
            with contextlib.suppress(OSError, AttributeError, TypeError):  # it is being restarted
                sizes.append(member.memory("RssAnon"))
        return max(sizes)


# ---- jobs ----

def nothing(cluster: LargeCluster) -> None:
    time.sleep(cluster.options.seconds)


def gather_garbage(cluster: LargeCluster) -> None:
    """Each update leaves one old value. So all compactions have the same work, whatever the size and the server."""
    cluster.compacted += cluster.options.seconds * cluster.options.rate
    cluster.leader.wait_until("updated enough", lambda: cluster.leader.client.revision() >= cluster.compacted, pause=0.1)


def compact(cluster: LargeCluster) -> None:
    before = {member: member.metric(COMPACTIONS) for member in cluster.members}
    cluster.leader.post("/v3/kv/compaction", {"revision": cluster.compacted, "physical": True}, PATIENCE)
    for member, count in before.items():
        member.wait_until("compacted", lambda member=member, count=count: member.metric(COMPACTIONS) > count, pause=0.05)


def hash_keys(cluster: LargeCluster) -> None:
    cluster.leader.post("/v3/maintenance/hashkv", {}, PATIENCE)


def back_up(cluster: LargeCluster) -> None:
    """Discards the snapshot, because writing it would be work for the client's disk."""
    stream = cluster.leader.client.channel.unary_stream("/etcdserverpb.Maintenance/Snapshot")
    collections.deque(stream(b"", timeout=PATIENCE), maxlen=0)


def restart(cluster: LargeCluster) -> None:
    cluster.spare.stop()
    cluster.spawn(cluster.spare)
    cluster.wait_until_current(cluster.spare)


def crash(cluster: LargeCluster) -> None:
    cluster.spare.kill()
    cluster.spawn(cluster.spare)
    cluster.wait_until_current(cluster.spare)


def read_file(cluster: LargeCluster) -> None:
    """The control for a restart, which must read the same file."""
    with open(cluster.spare.db, "rb", buffering=0) as file:
        while file.read(2**20):
            pass


def change_members(cluster: LargeCluster, verb: str, fields: dict[str, object]) -> None:
    """A cluster refuses changes for some seconds after a member has connected."""
    cluster.leader.wait_until(f"ready to {verb} a member", lambda: cluster.leader.post(f"/v3/cluster/member/{verb}", fields), pause=0.2)


def make_room_for_member(cluster: LargeCluster) -> None:
    old = cluster.spare
    place, old_id = cluster.members.index(old), old.id()
    old.kill()
    change_members(cluster, "remove", {"ID": str(old_id)})
    shutil.rmtree(old.data)
    cluster.disks[place].trim()

    cluster.spare = cluster.members[place] = cluster.new_member("new", cluster.disks[place])
    cluster.spare.flags.append("--initial-cluster-state=existing")
    change_members(cluster, "add", {"peerURLs": [cluster.spare.peer_url]})
    cluster.follower.wait_until("told of the new member", lambda: len(cluster.follower.client.member_list_().members) == 3)


def join(cluster: LargeCluster) -> None:
    cluster.spawn(cluster.spare)
    cluster.wait_until_current(cluster.spare)


def defragment(cluster: LargeCluster) -> None:
    cluster.leader.post("/v3/maintenance/defragment", {}, PATIENCE)


Step = Callable[[LargeCluster], None]
# The name, the function that is measured, and the one that prepares it.
JOBS: list[tuple[str, Step, Step | None]] = [
    ("nothing else", nothing, None),
    ("first compaction", compact, gather_garbage),
    ("next compaction", compact, gather_garbage),
    ("hash", hash_keys, None),
    ("backup", back_up, None),
    ("follower restarts", restart, None),
    ("follower crashes", crash, None),
    ("plain read", read_file, None),
    ("member joins", join, make_room_for_member),
    ("defragmentation", defragment, None),
]


# ---- measuring ----

HEAD = (f"{'':20}{'s':>8}{'read':>9}{'cached':>8}{'memory':>8}{'updates':>9}{'failed':>8}{'99 %':>9}{'max':>9}"
        f"{'events: 99 %':>14}{'max':>9}")


@contextlib.contextmanager
def sampled(read: Callable[[], int]) -> Iterator[list[int]]:
    """Calls read() ten times a second, and adds its results to the list."""
    samples, ends = [read()], threading.Event()

    def sample() -> None:
        while not ends.wait(0.1):
            samples.append(read())

    thread = threading.Thread(target=sample)
    thread.start()
    try:
        yield samples
    finally:
        ends.set()
        thread.join()


def measure(cluster: LargeCluster, load: Load, name: str, job: Step) -> None:
    load.figures()
    read_before = [disk.bytes_read() for disk in cluster.disks]
    with sampled(cluster.own_memory) as memory:
        began = time.monotonic()
        job(cluster)
        seconds = time.monotonic() - began
        read = max(disk.bytes_read() - before for disk, before in zip(cluster.disks, read_before, strict=True))
        time.sleep(max(0, WINDOW_MIN - seconds))
    figures = load.figures()

    updates, events = figures["puts"], figures["events"]
    failed = updates[FAILED] + events[FAILED]
    cached = max(cached_bytes(member.db) for member in cluster.members) / cluster.database_size()
    print(f"{name:20}{seconds:8.2f}{read / MEGABYTE:9.1f}{min(cached, 1) * 100:8.0f}{max(memory) / MEGABYTE:8.0f}"
          f"{updates[COUNT]:9.0f}{failed:8.0f}{updates[PERCENTILE_99]:9.1f}{updates[LONGEST]:9.1f}"
          f"{events[PERCENTILE_99]:14.1f}{events[LONGEST]:9.1f}", flush=True)


def run_jobs(cluster: LargeCluster) -> None:
    began = time.monotonic()
    cluster.start()
    cluster.fill()
    print(f"{cluster.keys} keys, {cluster.database_size() / MEGABYTE:.0f} MB, filled in {time.monotonic() - began:.0f} s\n{HEAD}",
          flush=True)
    for disk in cluster.disks:
        disk.trim()
    if not cluster.is_warm:
        cluster.make_cold()

    with cluster.load() as load:
        time.sleep(WINDOW_MIN)
        for name, job, prepare in JOBS:
            if any(word in name for word in cluster.options.only.split(",")):
                if prepare:
                    prepare(cluster)
                measure(cluster, load, name, job)


def fits_in_memory(megabytes: int) -> bool:
    """A defragmentation adds a fourth copy of the database to those of the three members."""
    return 4 * megabytes * MEGABYTE <= os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")


def run_cluster(path: str, megabytes: int, cache: str, options: argparse.Namespace) -> None:
    print(f"\n{path}, {cache} cache: ", end="", flush=True)
    if cache == "warm" and not fits_in_memory(megabytes):
        print(f"skipped, because the machine has too little memory for databases of {megabytes} MB")
        return
    with contextlib.ExitStack() as cleanup:
        try:
            run_jobs(LargeCluster(path, megabytes, cache, options, cleanup))
        except grpc.RpcError as error:
            raise Failure(error.details()) from None


def main() -> int:
    parser = argparse.ArgumentParser()
    parser.add_argument("servers", nargs="+", metavar="ETCD")
    parser.add_argument("--megabytes", default="1000,10000", help="sizes of the database")
    parser.add_argument("--caches", default="warm,cold")
    parser.add_argument("--only", default="", help="the jobs with one of these words in their names")
    parser.add_argument("--seconds", type=int, default=10, help="of the load alone, and of the garbage for a compaction")
    parser.add_argument("--rate", type=int, default=500, help="updates a second")
    options = parser.parse_args()
    if not set(options.caches.split(",")) <= {"warm", "cold"}:
        parser.error("a cache is warm or cold")

    end_on_signal()
    steps = Steps("large")
    for megabytes in map(int, options.megabytes.split(",")):
        for path in options.servers:
            for cache in options.caches.split(","):
                steps.attempt(f"{path} with {megabytes} MB, {cache}", run_cluster, path, megabytes, cache, options)
    return steps.status()


if __name__ == "__main__":
    raise SystemExit(main())
