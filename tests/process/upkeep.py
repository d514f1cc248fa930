#!/usr/bin/python3
"""What members do automatically: defragment, make backups, and disarm the alarm once there is room.

Three members get garbage to clean up, while each of them is killed once. No member may defragment while one
is missing or another one defragments, and the leader must be last. If the member that makes the backups
fails, another one must continue. etcdutl must find all backups valid. A single member with a full database
must accept writes again after a deletion and a compaction.

UPKEEP_KILLS: number of members to kill. ETCD35_BIN: also tests a cluster with a real etcd.
"""
import sys

sys.dont_write_bytecode = True

import contextlib
import fcntl
import itertools
import json
import os
import pathlib
import signal
import subprocess
import time

import etcd
from clusters import Cluster, wait_for
from etcd import expect
from small_disk import SmallDisk

KILLS = etcd.setting("UPKEEP_KILLS", 1)
ELECTION = 800  # ms; a leader that loses the processor for half a second stays the leader
ROUND = 5 * ELECTION / 1000  # the leader asks the members every five election timeouts
LIMIT = 25 * ROUND
KEEP = 3
VALUE = b"x" * 64 * 1024
ETCDUTL = os.path.join(os.path.dirname(etcd.OURS), "etcdutl")
REAL = os.environ.get("ETCD35_BIN") and os.path.join(os.environ["ETCD35_BIN"], "etcd")
FAST = [f"--election-timeout={ELECTION}", "--heartbeat-interval=50"]
DEFRAGMENT = ["--auto-defrag-threshold=50", "--auto-defrag-min-bytes=2000000"]


def litter(server, megabytes=6):
    """Writes this much data and compacts it away."""
    with etcd.Client(server, timeout=30) as client:
        for number in range(megabytes * 16):
            client.put(b"litter/%d" % number, VALUE)
        client.delete(b"litter/", range_end=b"litter0")
        client.compact(client.revision())
        client.put(b"after", b"")  # pages become free only at the next commit


def lines(server, *messages):
    """Returns (time, message) of each log line with one of these messages."""
    with open(server.log_path, encoding="utf-8", errors="replace") as log:
        found = [json.loads(line) for line in log if line.startswith("{") and any(text in line for text in messages)]
    return [(line["ts"], line["msg"]) for line in found if line["msg"] in messages]


def size(server):
    with etcd.Client(server, timeout=2) as client:
        return client.status_().dbSize


def are_small(servers):
    """Whether all databases are. Pages that a backup was still reading become free only at a later commit."""
    with etcd.Client(servers[0], timeout=5) as client:
        client.put(b"after", b"")
    return all(size(server) < 2 << 20 for server in servers)


def shrink(cluster, what):
    """Waits until every member has defragmented; returns (time, name) of each, in order."""
    wait_for(what, lambda: are_small(cluster.servers), LIMIT)
    begun = {server: lines(server, "starting defragment") for server in cluster.servers}
    return sorted((times[-1][0], server.name) for server, times in begun.items() if times)


def members_defragment_one_at_a_time(cluster):
    at_work = []
    for server in cluster.servers:
        begun, texts = None, ("starting defragment", "finished defragment", "failed to defragment", "starting etcd server")
        for at, text in lines(server, *texts):
            if begun is not None and text != "starting defragment":
                at_work.append((begun, at, server.name))
            begun = at if text == "starting defragment" else None
    at_work.sort()
    for one, other in itertools.pairwise(at_work):
        expect(one[1] <= other[0] or one[2] == other[2], f"two members defragment at once: {one}, {other}")


def backups(cluster):
    return {server: sorted(name for name in os.listdir(server.data + ".backup") if name.endswith(".db"))
            for server in cluster.servers}


def backups_are_good(cluster):
    count = 0
    for server, names in backups(cluster).items():
        expect(len(names) <= KEEP, f"{server.name} keeps {names}")
        directory = server.data + ".backup"
        for name in names:
            subprocess.run(["sha256sum", "--quiet", "-c", name + ".sha256"], cwd=directory, check=True)
            subprocess.run([ETCDUTL, "snapshot", "verify", name], cwd=directory, check=True, stdout=subprocess.DEVNULL)
            count += 1
        expect(not names or len(os.listdir(directory)) <= 2 * len(names) + 2, f"{os.listdir(directory)}")
    return count


def backup_member(cluster):
    """The member with the newest backup of all."""
    newest = {names[-1]: server for server, names in backups(cluster).items() if names}
    return newest[max(newest)] if newest else None


def start_littered(cluster):
    """Members may defragment only once all have garbage: a leader that has it first rightly goes first."""
    cluster.start()
    litter(cluster.servers[0])
    wait_for("all have compacted", lambda: all(lines(server, "finished scheduled compaction") for server in cluster.servers))
    cluster.stop()
    for server in cluster.servers:
        server.flags += DEFRAGMENT
    cluster.start()


def a_cluster_maintains_itself(scratch):
    cluster = Cluster(scratch, {name: etcd.OURS for name in ("a1", "a2", "a3")},
                      flags=[*FAST, "--backup-interval=2s", f"--backup-keep={KEEP}"])
    for server in cluster.servers:
        server.flags.append(f"--backup-dir={server.data}.backup")
    start_littered(cluster)
    leader, _ = cluster.wait_for_leader()
    order = shrink(cluster, "three members defragment")
    print(f"defragmented in turn: {', '.join(name for _, name in order)}; {leader.name} leads", flush=True)
    expect(len(order) == 3 and (order[-1][1] == leader.name or cluster.wait_for_leader()[0] is not leader), "the leader was not the last")

    for _ in range(KILLS):
        victim, _ = wait_for("a backup", lambda: backup_member(cluster))
        victim.kill()
        down = time.time()
        others = [server for server in cluster.servers if server is not victim]
        cluster.wait_for_leader()
        litter(others[0])
        successor, seconds = wait_for("another member backs up",
                                      lambda gone=victim: next((server for server in [backup_member(cluster)] if server is not gone), None),
                                      LIMIT)
        print(f"{victim.name} made the backups and was killed: {successor.name} makes them after {seconds:.1f} s", flush=True)
        up = time.time()
        for server in others:
            late = [at for at, _ in lines(server, "starting defragment") if stamp(down + ROUND / 2) < at < stamp(up)]
            expect(not late, f"{server.name} defragments at {late} while {victim.name} is missing")
        victim.start()
        shrink(cluster, "defragmenting goes on when all are back")
    members_defragment_one_at_a_time(cluster)
    cluster.catch_up()
    cluster.stop()
    print(f"{backups_are_good(cluster)} backups are good", flush=True)


def stamp(seconds):
    return time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(seconds)) + f"{seconds % 1:.3f}"[1:]


def a_full_member_recovers(scratch):
    hours = [time.strftime("%H:%M", time.localtime(time.time() + later * 3600)) for later in (2, 3)]
    server = scratch.server("full", flags=[*FAST, "--quota-backend-bytes=8000000", "--auto-defrag-threshold=50",
                                           "--auto-defrag-min-bytes=1000000", "--auto-disarm-nospace",
                                           # A full database must not wait for the window.
                                           f"--auto-defrag-window={'-'.join(hours)}"]).start()
    with etcd.Client(server) as client:
        def refused():
            try:
                client.put(b"big/%f" % time.monotonic(), VALUE)
            except etcd.grpc.RpcError as error:
                expect("no space" in error.details() or "database space exceeded" in error.details(), error.details())
                return True
            return False
        wait_for("the quota is reached", refused)
        client.delete(b"big/", range_end=b"big0")
        client.compact(client.revision())
        _, seconds = wait_for("writes are taken again", lambda: not refused())
    print(f"a full database takes writes again {seconds:.1f} s after a compaction", flush=True)
    server.stop()


def beside_a_real_member(scratch):
    """The real member cannot be asked, and does not defragment automatically."""
    cluster = Cluster(scratch, {"b1": etcd.OURS, "b2": etcd.OURS, "b3": REAL}, flags=FAST)
    for server in cluster.servers[:2]:
        server.flags += DEFRAGMENT
    cluster.start()
    cluster.move_leader(cluster.servers[0])
    litter(cluster.servers[0])
    wait_for("ours defragment", lambda: are_small(cluster.servers[:2]), LIMIT)
    expect(size(cluster.servers[2]) > 2 << 20, "a real member has defragmented")
    cluster.stop()


def wait_for_backups(server, count):
    wait_for(f"{count} backups", lambda: len(lines(server, "made a backup")) >= count)


def a_wrong_clock_costs_no_backup(scratch):
    directory, future = scratch.path("clock.backup"), "etcd-20991231T000000Z.db"
    os.mkdir(directory)
    pathlib.Path(directory, future).touch()
    server = scratch.server("clock", flags=[*FAST, f"--backup-dir={directory}", "--backup-interval=2s", "--backup-keep=1"]).start()
    wait_for_backups(server, 2)
    server.stop()
    names = sorted(name for name in os.listdir(directory) if name.endswith(".db"))
    expect(names[1:] == [future], f"not one new backup and the one from the future: {names}")


def an_interrupted_backup_leaves_its_space(scratch):
    directory = scratch.path("part.backup")
    os.mkdir(directory)
    with contextlib.closing(SmallDisk(directory, 4)) as disk:
        if not disk.mounted:
            print("skipped: a full disk, because no file system can be mounted here", flush=True)
            return
        pathlib.Path(directory, "etcd-20200101T000000Z.db.part").write_bytes(bytes(4 << 20))
        server = scratch.server("part", flags=[*FAST, f"--backup-dir={directory}"]).start()
        wait_for_backups(server, 1)
        server.stop()


def a_hanging_directory_stops_nothing_else(scratch):
    """A lease on a file makes the member's open() wait, like a file server that does not answer."""
    cluster = Cluster(scratch, {name: etcd.OURS for name in ("h1", "h2")}, flags=[*FAST, "--backup-interval=1s"])
    for server in cluster.servers:
        server.flags.append(f"--backup-dir={server.data}.backup")
    cluster.start()
    hanging, _ = wait_for("a backup", lambda: backup_member(cluster), LIMIT)
    other, = (server for server in cluster.servers if server is not hanging)
    with open(f"{hanging.data}.held", "wb") as held:
        fcntl.fcntl(held, fcntl.F_SETLEASE, fcntl.F_WRLCK)
        os.rename(held.name, f"{hanging.data}.backup/etcd-20200101T000000Z.db.part")
        wait_for("the backup is given up", lambda: lines(hanging, "failed to make a backup"), LIMIT)
        wait_for("the other member takes over", lambda: backup_member(cluster) is other, LIMIT)
        hanging.stop()
    other.stop()


def a_member_starts_while_its_directory_hangs(scratch):
    directory = scratch.path("late.backup")
    os.mkdir(directory)
    server = scratch.server("late", flags=[*FAST, f"--backup-dir={directory}"])
    with open(f"{directory}/etcd-20200101T000000Z.db", "wb") as held:
        fcntl.fcntl(held, fcntl.F_SETLEASE, fcntl.F_WRLCK)
        server.start()
        expect(lines(server, "failed to make a backup"), "the log does not tell")
    wait_for_backups(server, 1)
    server.stop()


def a_corrupt_member_makes_no_backups(scratch):
    cluster = Cluster(scratch, {name: etcd.OURS for name in ("c1", "c2")}, flags=[*FAST, "--backup-interval=1s", "--backup-keep=1"])
    for server in cluster.servers:
        server.flags.append(f"--backup-dir={server.data}.backup")
    cluster.start()
    corrupt, _ = wait_for("a backup", lambda: backup_member(cluster), LIMIT)
    other, = (server for server in cluster.servers if server is not corrupt)
    with etcd.Client(corrupt) as client:
        client.alarm(action=1, memberID=cluster.id_of(corrupt), alarm=2)
    before = len(lines(other, "made a backup"))
    wait_for("the other member takes over", lambda: len(lines(other, "made a backup")) >= before + 2, LIMIT)
    expect(len(backups(cluster)[other]) >= 2, "a backup was removed while it is not known which member is right")
    cluster.stop()


def run(scratch):
    signal.signal(signal.SIGIO, signal.SIG_IGN)  # tells of an open() that waits for a lease
    etcd.side_by_side([("cluster", lambda: a_cluster_maintains_itself(scratch)),
                       *([("beside a real member", lambda: beside_a_real_member(scratch))] if REAL else []),
                       ("quota", lambda: a_full_member_recovers(scratch)),
                       ("clock", lambda: a_wrong_clock_costs_no_backup(scratch)),
                       ("hanging directory", lambda: a_hanging_directory_stops_nothing_else(scratch)),
                       ("hanging at the start", lambda: a_member_starts_while_its_directory_hangs(scratch)),
                       ("corrupt member", lambda: a_corrupt_member_makes_no_backups(scratch)),
                       ("interrupted backup", lambda: an_interrupted_backup_leaves_its_space(scratch))])


etcd.main(run)
