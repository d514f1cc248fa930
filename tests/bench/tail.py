#!/usr/bin/python3
"""Measures the slowest requests: how long small puts, gets and events take during other work, with our etcd and a real one.

usage: tail.py --ours DIR/etcd [--peer etcd] [--megabytes M] [--rate R] [--seconds S] [--only WORD,...]
               [--rounds N] [--data FOLDER] [--elsewhere FOLDER] [--settle S]

bench_tail.c sends requests at a constant rate, by default 30 % of what each server can do. Meanwhile a disturbance runs,
first on one server and then on the other. The database has M megabytes, of which half is free after the compaction.

The output contains the median, 99 %, 99.9 % and the longest time of each kind in milliseconds, our 99.9 % in proportion to
the undisturbed ones, and the ratios ours / peer of the last two. "floor" is the time that the machine itself needs: for an
fdatasync of a few hundred bytes in the data folder, and for a round trip on loopback. The rows "beside" show how long the
disturbance took, and what a bystander saw meanwhile: its longest fdatasync, its latest wake-up, and how scarce the
processors were (Probe in machine.py). A * marks an fdatasync during which a virtual machine returned memory to its host.

One pause of the machine is enough to decide a row. So with N rounds, everything is repeated on new servers, which take turns
in going first, and a last table has the medians.
"""
import argparse
import collections
import os
import shutil
import statistics
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor

from machine import Disk, Probe, fdatasync_time, round_trip_time
from servers import Failure, Sandbox, Server, Steps, end_on_signal, frame, in_turns, run_program

PROGRAMS = os.path.join(os.getcwd(), "tests/bench")  # where make builds them
VALUE = 1000
KEYS = 10000  # number of keys that bench_tail uses
LEASES, LEASE_SECONDS = 100000, 20
WATCHERS = 10000
READ_BYTES, READ_RATE = 20 * 10**6, 300 * 10**6
LOG_VALUE, LOG_RATE = 100 * 1000, 20 * 10**6  # fills the log, whose segments have 64 MB
SHARE = 0.3  # of the highest rate
KINDS = ("puts", "ranges", "events")
COUNT, MEDIAN, PERCENTILE_99, TAIL, LONGEST, DUE, FAILED = range(7)  # columns of bench_tail; the tail is 99.9 %


def program(name, *words, **options):
    return run_program([os.path.join(PROGRAMS, name), *words], **options)


class Load:
    """A running bench_tail with these arguments. figures() returns the count and the times since its last call."""

    def __init__(self, *words):
        self.process = subprocess.Popen([os.path.join(PROGRAMS, "bench_tail"), *map(str, words)], stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)

    def figures(self):
        try:
            self.process.stdin.write("\n")
            self.process.stdin.flush()
        except BrokenPipeError:
            pass
        rows = [self.process.stdout.readline().split() for _ in KINDS]
        if not all(rows):
            raise Failure(f"the load ended: {self.process.stderr.read().strip()}")
        return {row[0]: [float(number) for number in row[1:]] for row in rows}

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()

    def during(self, work):
        """Returns the figures of the time that work() takes, after a second to warm up."""
        time.sleep(1)
        self.figures()
        work()
        return self.figures()


class Side:
    """One of the compared servers, with the state that the disturbances need."""

    def __init__(self, name, path, work, options):
        self.server = Server(name, path, work, directory=options.data)
        self.etcdctl = os.path.join(os.path.dirname(os.path.abspath(path)), "etcdctl")
        self.work, self.options = work, options
        self.keys = options.megabytes * 10**6 // VALUE // 2
        self.learner = self.token = self.rate = None
        self.files = []

    def fill(self):
        """Puts each key twice, so that compaction frees half of the file."""
        for _ in range(2):
            program("bench_load", self.server.address, self.keys, VALUE)

    def highest_rate(self, seconds=3):
        with Load(self.server.address, 0, KEYS) as load:
            figures = load.during(lambda: time.sleep(seconds))
        return (figures["puts"][0] + figures["ranges"][0]) / seconds

    def stop(self):
        for server in (self.learner, self.server):
            if server:
                server.kill()
                shutil.rmtree(server.data, ignore_errors=True)
        for path in self.files:
            for name in (path, path + ".part"):
                if os.path.exists(name):
                    os.remove(name)

    def ask(self, fields, path, clients, rate, size=0):
        """Sends `rate` requests per second for options.seconds."""
        body = os.path.join(self.work.folder, "body")
        with open(body, "wb") as file:
            file.write(frame(fields))
        run_program(["h2load", "-D", self.options.seconds, "-c", clients, "-m", 1, "--rps", max(1, rate // clients), "-w", 24,
                     "-W", 24, "-H", "content-type: application/grpc", "-H", "te: trailers", "-d", body,
                     f"http://{self.server.address}{path}"])


# ---- disturbances ----

def nothing(side):
    time.sleep(side.options.seconds)


def large_ranges(side):
    count = min(READ_BYTES // VALUE, side.keys)
    end = b"load%012d" % count
    side.ask({1: b"load", 2: end}, "/etcdserverpb.KV/Range", 5, READ_RATE // (count * VALUE))


def hash_of_everything(side):
    side.server.post("/v3/maintenance/hash", {})


def save_snapshot(side, folder):
    """Saves a snapshot. The file is removed at the end, because freeing its space would slow down the disk, too."""
    path = os.path.join(folder, side.server.name + ".snapshot")
    side.files.append(path)
    run_program([side.etcdctl, "--endpoints=" + side.server.address, "--command-timeout=300s", "snapshot", "save", path])


def snapshot_beside_the_data(side):
    save_snapshot(side, side.options.data)


def snapshot_elsewhere(side):
    save_snapshot(side, side.options.elsewhere)


def applied(server):
    return int(server.post("/v3/maintenance/status", {}, timeout=10).get("raftAppliedIndex", 0))


def catch_up(side):
    """Starts the learner. If it stays behind, it is ended, because it would disturb all later rows of both servers."""
    side.learner.spawn()
    try:
        side.learner.wait_until("up to date", lambda: applied(side.learner) + side.rate >= applied(side.server))
    except Failure:
        side.learner.kill()
        raise


def member_joins(side):
    """Adds a learner, as the cluster would have to wait for the disk of a voter."""
    learner = Server(side.server.name + "-learner", side.server.release.etcd, side.work, directory=side.options.data)
    side.server.post("/v3/cluster/member/add", {"peerURLs": [learner.peer_url], "isLearner": True})
    learner.initial_cluster = f"{side.server.name}={side.server.peer_url},{learner.name}={learner.peer_url}"
    learner.flags.append("--initial-cluster-state=existing")
    learner.wrapper = ["nice"]  # in a real cluster it would not take processors from the leader
    side.learner = learner
    catch_up(side)


def member_rejoins(side):
    if side.learner is None:
        member_joins(side)
    side.learner.stop()
    time.sleep(side.options.seconds / 2)
    catch_up(side)
    side.learner.stop()


def grant_leases(side):
    """Returns shortly before all of them end."""
    end = time.monotonic() + LEASE_SECONDS
    program("bench_load", side.server.address, LEASES, 1, LEASE_SECONDS)
    time.sleep(max(0, end - 1.5 - time.monotonic()))


def watchers_join(side):
    program("bench_watch", side.server.address, 100, WATCHERS, 1)


def log_segments(side):
    side.ask({1: b"large", 2: b"v" * LOG_VALUE}, "/etcdserverpb.KV/Put", 4, LOG_RATE // LOG_VALUE)


def compaction(side):
    revision = side.server.post("/v3/kv/range", {"key": b"load"})["header"]["revision"]
    side.server.post("/v3/kv/compaction", {"revision": revision, "physical": True})


def defragmentation(side):
    side.server.post("/v3/maintenance/defragment", {})


def switch_auth_on(side):
    """Enables authentication and lets the load run as root."""
    for path, fields in (("user/add", {"name": "root", "password": "secret"}), ("role/add", {"name": "root"}),
                         ("user/grant", {"user": "root", "role": "root"}), ("enable", {})):
        side.server.post("/v3/auth/" + path, fields)
    side.token = log_in(side)


def log_in(side):
    return side.server.post("/v3/auth/authenticate", {"name": "root", "password": "secret"})["token"]


def logins(side):
    end = time.monotonic() + side.options.seconds

    def go_on(_):
        while time.monotonic() < end:
            log_in(side)
    with ThreadPoolExecutor(4) as people:
        list(people.map(go_on, range(4)))


UNDISTURBED = "undisturbed"

# The name, the function that is measured, and the one that prepares it.
DISTURBANCES = [
    (UNDISTURBED, nothing, None),
    ("300 MB/s of large ranges", large_ranges, None),
    ("hash of the whole database", hash_of_everything, None),
    ("snapshot onto the same disk", snapshot_beside_the_data, None),
    ("snapshot to elsewhere", snapshot_elsewhere, None),
    ("a member joins, by snapshot", member_joins, None),
    ("a member rejoins", member_rejoins, None),
    ("100 000 leases end", nothing, grant_leases),
    ("10 000 watchers join", watchers_join, None),
    ("log segments change", log_segments, None),
    ("compaction", compaction, None),
    ("defragmentation", defragmentation, None),
    ("auth on, logins", logins, switch_auth_on),
]


def wait_for_the_leases(side):
    """etcd revokes 100 000 leases for more than a minute, which would be counted for the next disturbance."""
    while side.server.post("/v3/kv/range", {"key": b"held", "range_end": b"hele", "count_only": True}).get("count"):
        time.sleep(1)


def measure(side, disturb, prepare):
    if prepare:
        prepare(side)
    probe = Probe(side.options.data, side.server)

    def work():
        with probe:
            disturb(side)
    with Load(side.server.address, side.rate, KEYS, *([side.token] if side.token else [])) as load:
        figures = load.during(work)
    figures["machine"] = f"beside {side.server.name}: {probe}"
    if prepare is grant_leases:
        wait_for_the_leases(side)
    return figures


def median_of(results):
    """Combines the results of several rounds. None: no round has one."""
    results = [result for result in results if result]
    if not results:
        return None
    return {kind: [statistics.median(column) for column in zip(*(result[kind] for result in results), strict=True)]
            for kind in KINDS}


def ratio(ours, other, kind, column):
    is_known = ours and other and other[kind][column]
    return f"{ours[kind][column] / other[kind][column]:9.3f}" if is_known else f"{'-':>9}"


def print_rows(title, results, undisturbed):
    """`results` has the figures of each side, or None for one that failed."""
    for kind in KINDS:
        text = f"{title:30} {kind:7}"
        for result in results:
            text += " " + ("".join(f"{took:9.2f}" for took in result[kind][MEDIAN:LONGEST + 1]) if result else f"{'-':>36}")
        text += "    " + ratio(results[0], undisturbed, kind, TAIL)
        if len(results) == 2:
            text += "  " + ratio(*results, kind, TAIL) + ratio(*results, kind, LONGEST)
        print(text, flush=True)
        title = ""
    for result in results:
        if result and "machine" in result:
            print(f"{'':30} {result['machine']}", flush=True)


# ---- single puts ----

def single_put_time(side):
    """Sends one put after the other on one connection and returns the median time. Ignores the first half, which fills caches."""
    body, log = (os.path.join(side.work.folder, name) for name in ("body", "requests"))
    with open(body, "wb") as file:
        file.write(frame({1: b"single", 2: b"v" * 256}))
    run_program(["h2load", "-n", 4000, "-c", 1, "-m", 1, "--log-file=" + log, "-H", "content-type: application/grpc",
                 "-H", "te: trailers", "-d", body, f"http://{side.server.address}/etcdserverpb.KV/Put"])
    with open(log) as file:
        took = [int(line.split()[2]) for line in file]
    os.remove(log)
    return statistics.median(took[len(took) // 2:]) / 1e3


# ---- all of it ----

def print_single_puts(sides, options, rounds=7):
    """Measures in turns, because the time to wake a thread changes from second to second."""
    measured = [[fdatasync_time(options.data), round_trip_time(), *map(single_put_time, sides)]
                for _ in range(rounds)]
    sync, trip, *puts = map(statistics.median, zip(*measured, strict=True))
    print(f"floor: fdatasync {sync:.3f} ms and a round trip {trip:.3f} ms; a single put takes "
          + ", ".join(f"{side.server.name} {put:.3f} ms ({put / (sync + trip):.2f} x)"
                      for side, put in zip(sides, puts, strict=True)))


def print_head(title, sides):
    print(f"\n{title}; milliseconds")
    print(" " * 39 + "".join(side.center(37) for side in sides) + "       ours /" + "        ours / peer" * (len(sides) - 1))
    print(" " * 38 + f" {'50 %':>9}{'99 %':>9}{'99.9 %':>9}{'longest':>9}" * len(sides) + f"{'undisturbed':>13}"
          + f"{'99.9 %':>11}{'longest':>9}" * (len(sides) - 1), flush=True)


def run(number, sides, options, steps, table):
    """Measures one round, and adds its results to table[disturbance][side]."""
    sides = [side for side in sides if steps.attempt(side.server.name, side.server.start)]
    if not sides:
        return
    steps.attempt("single puts", print_single_puts, sides, options)
    for side in sides:
        side.rate = options.rate or round(SHARE * side.highest_rate())
    print_head(f"{options.megabytes} MB", [f"{side.server.name}, {side.rate} requests a second" for side in sides])
    disk = Disk(options.data, options.settle)
    for _, side in in_turns(sides, number):
        side.fill()
    for title, disturb, prepare in DISTURBANCES:
        if not any(word in title for word in [UNDISTURBED, *options.only.split(",")]):
            continue
        for _, side in in_turns(sides, number):
            disk.settle()
            table[title][side.server.name].append(steps.attempt(f"{side.server.name}: {title}", measure, side, disturb, prepare))
        results = [table[title][side.server.name][-1] for side in sides]
        print_rows(title, results, table[UNDISTURBED][sides[0].server.name][-1])
    if disk.longest:
        print("the disk without load, longest fdatasync of each rest:", *(f"{took:.0f}" for took in disk.longest))


def run_round(number, options, work, steps, table):
    sides = [Side(name, path, work, options) for name, path in (("ours", options.ours), ("peer", options.peer)) if path]
    try:
        steps.attempt("the rest", run, number, sides, options, steps, table)
    finally:
        for side in sides:
            side.stop()


def print_medians(table, rounds):
    names = list(table[UNDISTURBED])
    print_head(f"medians of {rounds} rounds", names)
    for title, results in table.items():
        print_rows(title, [median_of(results[name]) for name in names], median_of(table[UNDISTURBED][names[0]]))


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--ours", required=True)
    parser.add_argument("--peer", default=os.environ.get("BENCH_PEER"))
    parser.add_argument("--megabytes", type=int, default=2048, help="size of the database")
    parser.add_argument("--rate", type=int, default=0, help="requests a second; default: 30 %% of what each server can do")
    parser.add_argument("--settle", type=int, default=15, help="seconds of rest for the disk after a gigabyte was written")
    parser.add_argument("--seconds", type=int, default=10, help="how long a disturbance goes on that has no end of its own")
    parser.add_argument("--only", default="", help="words of the disturbances to measure, with commas between them")
    parser.add_argument("--rounds", type=int, default=1)
    parser.add_argument("--data", help="where the data lie; default: a new folder in $TMPDIR")
    parser.add_argument("--elsewhere", default="/dev/shm", help="a folder on another disk")
    options = parser.parse_args()
    if not shutil.which("h2load"):
        sys.exit("tail: h2load is missing (Debian: nghttp2-client)")
    end_on_signal()
    steps = Steps("bench-tail")
    table = collections.defaultdict(lambda: collections.defaultdict(list))
    with Sandbox() as work:
        options.data = options.data or str(work.folder)
        for number in range(options.rounds):
            run_round(number, options, work, steps, table)
    if options.rounds > 1 and table:
        print_medians(table, options.rounds)
    sys.exit(steps.status())


if __name__ == "__main__":
    main()
