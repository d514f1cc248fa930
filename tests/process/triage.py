#!/usr/bin/python3
"""Causes each fault listed in doc/triage.md. Within two refreshes, etcdtop must name it first and suggest
a next step, and the finding must disappear once the fault is repaired.

A check causes its fault, expects a finding by the id of its rule, and repairs the fault. If the finding
suggests a command that does so, the check runs exactly that command.

TRIAGE_ALL=1 runs all checks, including slow ones, and repeats those that are possible with etcd 3.5
(ETCD35_BIN); TRIAGE_ONLY=name,name runs only these; TRIAGE_QUIET: for how many seconds a busy cluster must
have no finding.
"""
import sys

sys.dont_write_bytecode = True

import contextlib
import json
import os
import re
import shlex
import shutil
import signal
import subprocess
import tarfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import certificates
import corruption
import etcd
import network
from clusters import Cluster, Load, Writer, later, wait_for
from etcd import expect, rpc
from small_disk import SmallDisk

ALL = etcd.setting("TRIAGE_ALL", 0)
QUIET_SECONDS = etcd.setting("TRIAGE_QUIET", 10)
ONLY = [name for name in os.environ.get("TRIAGE_ONLY", "").split(",") if name]
ETCD35 = os.path.join(etcd.ETCD35, "etcd") if etcd.ETCD35 else ""
FOLDER = os.path.dirname(etcd.OURS)
MIB = 1024 * 1024
DISKS = ("disk-slow", "disks-slow")


def look(servers, *flags, interval="400ms"):
    """Runs etcdtop --once, which refreshes twice. servers: Server objects or endpoints."""
    endpoints = ",".join(server if isinstance(server, str) else server.endpoint for server in servers)
    done = subprocess.run([os.path.join(FOLDER, "etcdtop"), "--once", "-o", "json", f"--interval={interval}",
                           f"--endpoints={endpoints}", *flags], capture_output=True, text=True, timeout=60, check=False)
    expect(done.returncode in (0, 1) and done.stdout, f"etcdtop ended with {done.returncode}: {done.stderr}")
    return json.loads(done.stdout)


def told(answer):
    return "\n".join([f"{answer['health']}: write {answer['can_write']}, read {answer['can_read']}, {answer['may_fail']} may fail",
                      *(f"  {finding['severity']} {finding['id']}: {finding['text']} {finding['evidence']}"
                        for finding in answer["findings"])])


def faults(answer):
    """The findings without slow disks: on a loaded machine those are true, and not what was caused."""
    return [finding for finding in answer["findings"] if finding["id"] not in DISKS]


def first_is(fault, servers, *flags, health=None, says="", interval="400ms"):
    """Expects etcdtop to name the fault first, with a complete finding. `says` must be in its text or
    evidence."""
    answer = look(servers, *flags, interval=interval)
    found = answer["findings"] if fault in DISKS else faults(answer)
    expect(found and found[0]["id"] == fault, f"{fault} is not named first:\n{told(answer)}")
    for part in ("text", "cause", "advice", "check"):
        expect(found[0][part], f"{fault}: no {part}")
    expect(says in found[0]["text"] + " ".join(found[0]["evidence"]), f"{fault}: nothing of '{says}':\n{told(answer)}")
    expect(health is None or answer["health"] == health, f"{fault}: not {health}:\n{told(answer)}")
    return found[0]


def is_gone(fault, servers, *flags, limit=20):
    def gone():
        answer = look(servers, *flags)
        return all(finding["id"] != fault for finding in answer["findings"]) and answer
    return wait_for(f"{fault} is gone", gone, limit)[0]


def run_next(finding, server):
    """Runs the command that the finding suggests, as a user would by pressing its key and confirming."""
    words = shlex.split(finding["next"])
    done = subprocess.run([os.path.join(FOLDER, "etcdctl"), f"--endpoints={server.endpoint}", *words], capture_output=True,
                          text=True, timeout=60, check=False, stdin=subprocess.DEVNULL)
    expect(done.returncode == 0, f"{finding['id']}: etcdctl {finding['next']} ended with {done.returncode}: {done.stderr}")
    return done.stdout


class Scene:
    """A cluster of three, created when the first check needs it. Each check must leave it intact."""

    def __init__(self, scratch, program, label=""):
        self.scratch, self.program = scratch, program
        self.prefix = ("o" if program == etcd.OURS else "r") + label
        self.made = 0
        self.cluster = None

    def three(self):
        if self.cluster is None:
            self.made += 1
            self.cluster = Cluster(self.scratch, {f"{self.prefix}{self.made}m{n}": self.program for n in (1, 2, 3)})
            self.cluster.start()
        return self.cluster

    def one(self, *flags, **options):
        return self.unstarted(*flags, **options).start()

    def unstarted(self, *flags, **options):
        self.made += 1
        return self.scratch.server(f"{self.prefix}one{self.made}", program=self.program, flags=flags, **options)

    @property
    def is_ours(self):
        return self.program == etcd.OURS


# ---- members that do not answer ----

def follower_killed(scene):
    cluster = scene.three()
    leader, _ = cluster.wait_for_leader()
    victim = next(server for server in cluster.servers if server is not leader)
    victim.kill()
    first_is("member-down", cluster.servers, health="DEGRADED", says=victim.name)
    first_is("member-down", [leader], says=victim.name)
    victim.start()
    is_gone("member-down", cluster.servers)


def leader_killed(scene):
    cluster = scene.three()
    leader, _ = cluster.wait_for_leader()
    leader.kill()
    cluster.wait_for_leader()
    first_is("member-down", cluster.servers, health="DEGRADED", says=leader.name)
    leader.start()
    is_gone("member-down", cluster.servers)


def member_stopped(scene):
    cluster = scene.three()
    leader, _ = cluster.wait_for_leader()
    victim = next(server for server in cluster.servers if server is not leader)
    cluster.freeze(victim)
    first_is("member-hangs", cluster.servers, health="DEGRADED", says=victim.name)
    cluster.thaw(victim)
    is_gone("member-hangs", cluster.servers)


def quorum_lost_and_nothing_reachable(scene):
    cluster = scene.three()
    survivor = cluster.servers[0]
    for server in cluster.servers[1:]:
        server.kill()
    with etcd.Client(survivor) as client:
        wait_for("the survivor has noticed", lambda: client.status_().leader == 0)
    first_is("quorum-lost", cluster.servers, health="CRITICAL", says="1 of 3")
    first_is("quorum-lost", [survivor], health="CRITICAL", says="1 of 3")
    survivor.kill()
    first_is("nothing-reachable", cluster.servers, health="UNKNOWN")
    cluster.start()
    answer = is_gone("quorum-lost", cluster.servers)
    expect(answer["can_write"] and answer["may_fail"] == 1, f"mended:\n{told(answer)}")


def login_missing(scene):
    server = scene.one()
    for words in (("user", "add", "root:secret"), ("auth", "enable")):
        subprocess.run([os.path.join(FOLDER, "etcdctl"), f"--endpoints={server.endpoint}", *words], check=True,
                       capture_output=True)
    first_is("login-needed", [server], health="UNKNOWN" if scene.is_ours else None)
    first_is("login-needed", [server], "--user=root:wrong", health="UNKNOWN")
    is_gone("login-needed", [server], "--user=root:secret")
    server.kill()


def two_clusters(scene):
    cluster, other = scene.three(), scene.one()
    first_is("two-clusters", [*cluster.servers, other], says=other.endpoint)
    first_is("two-clusters", [other, *cluster.servers], says=other.endpoint)
    is_gone("two-clusters", cluster.servers)
    other.kill()


def certificate_expired(scene):
    authority = certificates.Authority(scene.scratch.path(f"{scene.prefix}ca"), "authority")
    old = authority.issue("old", names="IP:127.0.0.1", start="200101000000Z", end="210101000000Z")
    new = authority.issue("new", names="IP:127.0.0.1")
    server = scene.scratch.server(f"{scene.prefix}expired", program=scene.program,
                                  security=certificates.Security(authority, old))
    server.spawn()
    flags = [f"--cacert={authority.certificate}"]
    wait_for("it listens", lambda: look([server], *flags)["findings"][0]["id"] != "nothing-reachable")
    first_is("certificate-expired", [server], *flags, health="UNKNOWN", says="expired")
    old.replace(new)
    is_gone("certificate-expired", [server], *flags)
    server.kill()


def certificate_expires(scene):
    authority = certificates.Authority(scene.scratch.path(f"{scene.prefix}cb"), "authority")
    end = time.strftime("%y%m%d%H%M%SZ", time.gmtime(time.time() + 5.5 * 86400))
    soon = authority.issue("soon", names="IP:127.0.0.1", start="200101000000Z", end=end)
    later = authority.issue("later", names="IP:127.0.0.1", start="200101000000Z", end="491231000000Z")
    server = scene.one(security=certificates.Security(authority, soon))
    flags = [f"--cacert={authority.certificate}"]
    first_is("certificate-expires", [server], *flags, health="DEGRADED", says="in 5 days")
    soon.replace(later)
    is_gone("certificate-expires", [server], *flags)
    server.kill()


# ---- members ----

def added_and_never_started(scene):
    cluster = scene.three()
    cluster.add("http://127.0.0.1:1")
    finding = first_is("member-unstarted", cluster.servers, health="DEGRADED", says="counts as a voter")
    run_next(finding, cluster.servers[0])
    is_gone("member-unstarted", cluster.servers)


def learner_left_and_even_voters(scene):
    cluster = scene.three()
    learner = cluster.join(f"{scene.prefix}4", program=scene.program, learner=True)
    wait_for("it has caught up", lambda: look(cluster.servers)["findings"])
    finding = first_is("learner-ready", cluster.servers, says=learner.name)
    wait_for("a promotion", lambda: run_next(finding, cluster.servers[0]))
    is_gone("learner-ready", cluster.servers)
    first_is("even-voters", cluster.servers, says="4 voters")
    cluster.remove(learner)
    is_gone("even-voters", cluster.servers)


def wrong_client_url(scene):
    server = scene.scratch.server(f"{scene.prefix}lost", program=scene.program)
    server.start(["--advertise-client-urls=http://127.0.0.1:1"])
    first_is("client-url-wrong", [server], health="DEGRADED", says="http://127.0.0.1:1")
    server.kill()
    server.start()
    is_gone("client-url-wrong", [server])
    server.kill()


def mixed_versions(scene):
    if not scene.is_ours or not ETCD35:
        return "needs ETCD35_BIN"
    cluster = Cluster(scene.scratch, {"mixed1": etcd.OURS, "mixed2": etcd.OURS, "mixed3": ETCD35})
    cluster.start()
    first_is("versions-mixed", cluster.servers, says="mixed3 runs 3.5")
    for server in cluster.servers:
        server.kill()
    return None


# ---- space ----

def fill(server, mebibytes, keys=1000):
    with etcd.Client(server) as client:
        for number in range(mebibytes * 2):
            client.put(b"fill/%d" % (number % keys), os.urandom(MIB // 2))


def try_to_write(server):
    """As clients do all the time: etcd counts what a compaction has freed with the next write that it accepts."""
    try:
        with etcd.Client(server) as client:
            client.put(b"small", b"x")
            time.sleep(0.2)
    except etcd.grpc.RpcError as refused:
        expect("database space exceeded" in refused.details(), refused.details())


def grow(client, key):
    """Puts half a MiB, as every revision before did, and waits until the size of the database shows it."""
    written = (client.put(key, os.urandom(MIB // 2)).header.revision - 1) * MIB // 2
    wait_for("a commit", lambda: client.status_().dbSize >= written)


def quota_used_up(scene):
    """Following the findings must be enough to recover."""
    quota = 32 * MIB
    server = scene.one(f"--quota-backend-bytes={quota}", "--backend-batch-interval=10ms")
    with etcd.Client(server) as client:
        while client.status_().dbSize < 0.8 * quota:
            grow(client, b"same")
        first_is("quota-high", [server], health="DEGRADED")
        try:
            for _ in range(100):
                grow(client, b"same")
        except etcd.grpc.RpcError as refused:
            expect("database space exceeded" in refused.details(), refused.details())
    first_is("no-space", [server], health="CRITICAL")
    make_space(server)
    server.kill()


def compactions(server):
    return server.log_tail(1 << 30).count("finished scheduled compaction")


def make_space(server):
    """Runs the suggested commands until the server accepts writes again."""
    steps = []
    while (answer := look([server]))["health"] != "HEALTHY" and faults(answer):
        finding = faults(answer)[0]
        steps.append((finding["id"], finding["next"].split()[0]))
        expect(len(steps) < 8, f"no way out: {steps}\n{told(answer)}")
        finished = compactions(server)
        run_next(finding, server)
        if finding["next"].startswith("compaction"):
            wait_for("the compaction ends", lambda before=finished: compactions(server) > before)
        try_to_write(server)
    expect(("alarm-left", "alarm") in steps and answer["can_write"], f"{steps}\n{told(answer)}")
    print(f"  the way out: {steps}", flush=True)


def quota_full_of_data(scene):
    """Without a history to compact, keys must be deleted. That is one revision, but it frees most of the space."""
    server = scene.one(f"--quota-backend-bytes={8 * MIB}", "--backend-batch-interval=10ms")
    with etcd.Client(server) as client:
        try:
            for number in range(100):
                grow(client, b"data/%d" % number)
        except etcd.grpc.RpcError as refused:
            expect("database space exceeded" in refused.details(), refused.details())
        client.compact(client.revision())
        first_is("no-space", [server], health="CRITICAL", says="the history is compacted")
        client.delete(b"data/", range_end=b"data0")
    make_space(server)
    server.kill()


def disk_full(scene):
    """The disk fills up with other files. The member must say so in time, and start again as soon as a part of them is gone."""
    if not scene.is_ours:
        return "etcd does not tell how much space is left"
    server = scene.unstarted()
    os.makedirs(server.data, mode=0o700)
    disk = SmallDisk(server.data, 200)
    junk = os.path.join(server.data, "junk")
    try:
        if not disk.mounted:
            return "no file system can be mounted here"
        server.start()
        first_is("disk-full", [server], health="DEGRADED", says="nearly full")
        with open(junk, "wb") as file:
            file.write(bytes(120 * MIB))
        acknowledged = 0
        with etcd.Client(server) as client, contextlib.suppress(etcd.grpc.RpcError):
            while acknowledged < 100:
                client.put(b"fill/%d" % acknowledged, os.urandom(MIB))
                acknowledged += 1
        expect(0 < acknowledged < 100, f"{acknowledged} MiB written to a small disk")
        server.process.wait(30)
        with open(server.log_path, encoding="utf-8") as log:
            expect("the disk is full; free space on it, then start this member again" in log.read(), server.log_tail())
        os.truncate(junk, os.path.getsize(junk) - 16 * MIB)
        server.start()
        with etcd.Client(server) as client:
            expect(len(client.get(b"fill/", range_end=b"fill0").kvs) >= acknowledged, "an acknowledged write is lost")
        server.kill()
        disk.grow(2000)
        server.start()
        is_gone("disk-full", [server])
    finally:
        if server.process:
            server.kill()
        disk.close()


def fragmented(scene):
    server = scene.one("--backend-batch-interval=10ms")
    fill(server, 40)
    with etcd.Client(server) as client:
        client.delete(b"fill/", range_end=b"fill0")
        client.compact(client.revision())
    finding, _ = wait_for("free pages", lambda: next((found for found in look([server])["findings"]), None))
    expect(finding["id"] == "fragmented", f"{finding}")
    run_next(finding, server)
    is_gone("fragmented", [server])
    server.kill()


def backups_fail(scene):
    if not scene.is_ours:
        return "etcd makes none"
    directory = scene.scratch.path("no-backups")
    server = scene.one("--election-timeout=100", "--heartbeat-interval=10", f"--backup-dir={directory}", "--backup-interval=1s")
    wait_for("a backup", lambda: any(name.endswith(".db") for name in os.listdir(directory)))
    os.rename(directory, directory + ".gone")  # in one step, since the server keeps adding files
    with open(directory, "wb"):  # permissions do not stop root, so put a file in its place
        pass
    wait_for("a failed backup", lambda: "the last attempt failed" in told(look([server])))
    finding = first_is("backup-late", [server], says="the last attempt failed")
    run_next(finding, server)
    os.remove("backup.db")
    server.kill()
    return None


# ---- differing data ----

def corrupt(scene):
    if not scene.is_ours:
        return "ours damages its own files"
    cluster = scene.three()
    corruption.fill(cluster.servers[0])
    cluster.catch_up()
    victim = cluster.servers[2]
    victim.stop()
    corruption.damage(victim)
    victim.start()
    first_is("hashes-differ", cluster.servers, says=victim.name)
    member = cluster.id_of(victim)
    with etcd.Client(cluster.servers[0]) as client:
        client.alarm(action=1, memberID=member, alarm=corruption.CORRUPT)
    first_is("corrupt", cluster.servers, health="CRITICAL", says=victim.name)
    corruption.disarm(cluster.servers[0], member)
    is_gone("corrupt", cluster.servers)
    for server in cluster.servers:
        server.kill()
    scene.cluster = None
    return None


# ---- the network between members ----

def partition(scene):
    if (missing := network.available()) is not None:
        return missing
    net = network.Network(scene.scratch)
    cluster = Cluster(scene.scratch, {f"{scene.prefix}n{n}": scene.program for n in (1, 2, 3)}, network=net)
    cluster.start()
    leader, _ = cluster.wait_for_leader()
    victim = next(server for server in cluster.servers if server is not leader)
    time.sleep(5)  # a member that has just started is not reported as cut off
    net.cut(victim.place, [server.place for server in cluster.servers if server is not victim])
    with etcd.Client(victim) as client:
        wait_for("it has noticed", lambda: client.status_().leader == 0)
    first_is("partition", cluster.servers, health="DEGRADED", says=f"{victim.name} does not reach")
    net.heal()
    is_gone("partition", cluster.servers)
    for server in cluster.servers:
        server.kill()
    return None


def wrong_peer_url(scene):
    """The fault appears only with new connections, so the member restarts."""
    cluster = scene.three()
    leader, _ = cluster.wait_for_leader()
    victim = next(server for server in cluster.servers if server is not leader)
    member = cluster.id_of(victim)
    cluster.change(lambda client: client.member_update(ID=member, peerURLs=["http://127.0.0.1:1"]), on=leader)
    victim.kill()
    victim.start()
    first_is("peer-url-wrong", cluster.servers, health="DEGRADED", says="http://127.0.0.1:1")
    cluster.change(lambda client: client.member_update(ID=member, peerURLs=[victim.peer_url]), on=leader)
    is_gone("peer-url-wrong", cluster.servers)


# ---- disks and clocks ----

class SlowDisk:
    """Delays every sync of a server."""

    def __init__(self, server, milliseconds):
        self.process = subprocess.Popen(
            ["strace", "-f", "-qq", "-o", "/dev/null", "-p", str(server.process.pid), "-e", "trace=fdatasync,fsync",
             "-e", f"inject=fdatasync,fsync:delay_exit={milliseconds * 1000}"],
            stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def mend(self):
        self.process.send_signal(signal.SIGINT)
        self.process.wait(20)


def slow_disks(scene):
    if not shutil.which("strace"):
        return "no strace"
    cluster = scene.three()
    leader, _ = cluster.wait_for_leader()
    victim = next(server for server in cluster.servers if server is not leader)
    writer = Writer(cluster)
    try:
        disks = [SlowDisk(victim, 150)]
        time.sleep(1.5)
        first_is("disk-slow", cluster.servers, health="DEGRADED", says=victim.name, interval="2s")
        disks += [SlowDisk(server, 150) for server in cluster.servers if server is not victim]
        time.sleep(1.5)
        first_is("disks-slow", cluster.servers, health="DEGRADED", interval="3s")
        for disk in disks:
            disk.mend()
        for rule in ("disk-slow", "disks-slow"):
            wait_for(f"{rule} is gone", lambda rule=rule: all(
                found["id"] != rule or "150ms" not in found["text"] for found in look(cluster.servers)["findings"]))
    finally:
        writer.finish()
    return None


def disk_hangs(scene):
    """The leader's disk finishes nothing for a while. Another member must lead, and nothing may be lost. etcd itself does not
    answer then."""
    fault = "disk-hangs" if scene.is_ours else "member-hangs"
    if not shutil.which("strace"):
        return "no strace"
    cluster = scene.three()
    victim, _ = cluster.wait_for_leader()
    others = [server for server in cluster.servers if server is not victim]
    disk = SlowDisk(victim, 20000)
    writer = Writer(cluster, pause=0.01)
    try:
        cluster.wait_for_leader(not_in=[victim], among=others)
        first_is(fault, cluster.servers, health="DEGRADED", says=victim.name)
    finally:
        disk.mend()
        writer.finish()
    is_gone(fault, cluster.servers)
    writer.check(victim)


CLOCK = """
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdlib.h>
#include <time.h>
int clock_gettime(clockid_t id, struct timespec *now)
{
    static int (*real)(clockid_t, struct timespec *);
    if (real == NULL) real = (int (*)(clockid_t, struct timespec *))dlsym(RTLD_NEXT, "clock_gettime");
    int status = real(id, now);
    if (id == CLOCK_REALTIME || id == CLOCK_REALTIME_COARSE) now->tv_sec += atoi(getenv("CLOCK_AHEAD"));
    return status;
}
"""


def clock_off(scene):
    if not scene.is_ours or not shutil.which("cc"):
        return "etcd's clock cannot be changed" if not scene.is_ours else "no cc"
    library = scene.scratch.path("clock.so")
    subprocess.run(["cc", "-shared", "-fPIC", "-x", "c", "-", "-o", library, "-ldl"], input=CLOCK, text=True, check=True)
    server = scene.one(environment={"LD_PRELOAD": library, "CLOCK_AHEAD": "7"})
    finding = first_is("clock-off", [server], health="DEGRADED", says=" s ahead")
    expect(re.search(r"is [678] s ahead", finding["text"]), finding["text"])  # the Date header has whole seconds
    server.kill()
    server.environment = dict(os.environ)
    server.start()
    is_gone("clock-off", [server])
    server.kill()
    return None


# ---- load from clients ----

class Nuisance:
    """Does something to a server again and again."""

    def __init__(self, server, act, threads=1):
        self.is_over = False
        self.threads = [threading.Thread(target=self._run, args=(server, act)) for _ in range(threads)]
        for thread in self.threads:
            thread.start()

    def _run(self, server, act):
        with etcd.Client(server) as client:
            while not self.is_over:
                act(client)

    def finish(self):
        self.is_over = True
        for thread in self.threads:
            thread.join()


def caused(scene, rule, act, says, prepare=None, threads=1):
    """The rule must fire while `act` is repeated, and not before or after."""
    server = scene.one()
    if prepare:
        prepare(server)
    expect(rule not in [finding["id"] for finding in look([server])["findings"]], f"{rule} before anything was done")
    nuisance = Nuisance(server, act, threads)
    try:
        time.sleep(1)
        first_is(rule, [server], health="DEGRADED", says=says, interval="1s")
    finally:
        nuisance.finish()
    is_gone(rule, [server])
    server.kill()


def hot_key(scene):
    value = os.urandom(100000)

    def act(client):
        client.put(b"/config/state", value)
        client.put(b"/other", b"x")
    caused(scene, "hot-key", act, "/config/state", threads=4)


def reads_everything(scene):
    caused(scene, "reads-everything", lambda client: client.everything(), "range requests/s", threads=2,
           prepare=lambda server: fill(server, 16))


def lease_storm(scene):
    def act(client):
        for call in [later(client, "grant_", TTL=60) for _ in range(100)]:
            call.result()
    caused(scene, "lease-storm", act, "too many new leases", threads=2)


def slow_watchers(scene):
    server = scene.one()
    with etcd.Client(server) as client, etcd.Client(server) as writer:
        gate = threading.Event()

        def requests():
            for _ in range(1000):
                yield rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=b"watched"))
            gate.wait()
        stream = client.watch(requests())  # never read
        time.sleep(1)
        for _ in range(40):
            writer.put(b"watched", os.urandom(50000))
        first_is("slow-watchers", [server], health="DEGRADED", says="behind", interval="1s")
        gate.set()
        stream.cancel()
    is_gone("slow-watchers", [server])
    server.kill()


def leader_flapping(scene):
    cluster = scene.three()
    for _ in range(6):
        leader, _ = cluster.wait_for_leader()
        cluster.move_leader(next(server for server in cluster.servers if server is not leader))
    first_is("leader-flaps", cluster.servers, health="DEGRADED")
    for server in cluster.servers:  # restart the counters; otherwise this would take ten quiet minutes
        server.kill()
    cluster.start()
    is_gone("leader-flaps", cluster.servers)


def no_compaction(scene):
    server = scene.one(f"--quota-backend-bytes={16 * MIB}")
    with etcd.Client(server) as client:
        for _ in range(10):
            for call in [later(client, "put_", key=b"counter", value=b"x" * 300) for _ in range(2000)]:
                call.result()
    finding = first_is("no-compaction", [server], health="DEGRADED")
    run_next(finding, server)
    is_gone("no-compaction", [server])
    server.kill()


def version_held_back(scene):
    if not scene.is_ours:
        return "etcd 3.5 has no cluster version to go back to"
    server = scene.one("--max-cluster-version=3.6")
    is_gone("version-held-back", [server])
    control(server, "downgrade", "enable", "3.5")
    finding, _ = wait_for("a lower version", lambda: next(iter(look([server])["findings"]), None))
    expect(finding["id"] == "version-held-back", f"{finding}")
    run_next(finding, server)
    is_gone("version-held-back", [server])
    server.kill()
    return None


def member_far_behind(scene):
    """The link takes seconds, and there are more writes in that time than the rule allows."""
    if (missing := network.available(slow=True)) is not None:
        return missing
    net = network.Network(scene.scratch, slow=True)
    cluster = Cluster(scene.scratch, {f"{scene.prefix}s{n}": scene.program for n in (1, 2, 3)}, network=net)
    cluster.start()
    leader, _ = cluster.wait_for_leader()
    victim = next(server for server in cluster.servers if server is not leader)

    def act(client):
        for call in [later(client, "put_", key=b"many", value=b"x") for _ in range(1000)]:
            call.result()
    victim.place.delay(2500)
    nuisance = Nuisance(leader, act, threads=3)
    try:
        wait_for("it falls behind", lambda: next(
            (found for found in look(cluster.servers)["findings"] if found["id"] == "behind" and victim.name in found["text"]), None))
    finally:
        nuisance.finish()
    victim.place.delay(0)
    is_gone("behind", cluster.servers)
    for server in cluster.servers:
        server.kill()
    return None


# ---- nothing is wrong ----

def healthy_and_busy(scene):
    """No rule may fire on a busy cluster, and during a rolling restart only rules that are right. A slow disk
    may be true on this machine."""
    cluster = scene.three()
    load = Load(cluster)
    until = time.monotonic() + QUIET_SECONDS

    def unexpected(*allowed):
        answer = look(cluster.servers, interval="1s")
        known = (*DISKS, *allowed)
        return told(answer) if any(finding["id"] not in known for finding in answer["findings"]) else None
    try:
        while time.monotonic() < until:
            found = unexpected()
            expect(not found, f"nothing is wrong, but:\n{found}")
        for server in cluster.servers:
            server.stop()
            cluster.wait_for_leader()
            found = unexpected("member-down")
            expect(not found, f"{server.name} is down, but:\n{found}")
            server.start()
            cluster.wait_for_leader()
            time.sleep(1)
            found = unexpected()
            expect(not found, f"{server.name} is back, but:\n{found}")
    finally:
        load.finish()


# ---- the same with etcdctl ----

def control(server, *words, code=0):
    done = subprocess.run([os.path.join(FOLDER, "etcdctl"), f"--endpoints={server.endpoint}", *words], capture_output=True,
                          text=True, timeout=60, check=False, stdin=subprocess.DEVNULL)
    expect(done.returncode == code, f"etcdctl {words} ended with {done.returncode}: {done.stdout}{done.stderr}")
    return done.stdout


def diagnose_and_bundle(scene):
    """etcdctl uses the same rules. The bundle must contain the report and every member's pages, but no
    values."""
    cluster = scene.three()
    wait_for("the cluster has recovered from earlier checks", lambda: look(cluster.servers)["health"] == "HEALTHY")
    control(cluster.servers[0], "diagnose")
    with etcd.Client(cluster.servers[0]) as client:
        client.put(b"key", b"a-value-that-nobody-needs-to-see")
    victim = cluster.servers[2]
    victim.kill()
    cluster.wait_for_leader()
    text = control(cluster.servers[0], "diagnose", code=1)
    expect(f"{victim.name} is down" in text and f"next      etcdctl --endpoints={victim.endpoint} endpoint health" in text, text)
    answer = json.loads(control(cluster.servers[0], "diagnose", "-w", "json", code=1))
    expect(answer["findings"][0]["id"] == "member-down", told(answer))
    archive = scene.scratch.path(f"{scene.prefix}bundle.tar.gz")
    control(cluster.servers[0], "bundle", archive)
    files = {}
    with tarfile.open(archive) as packed:
        for member in packed.getmembers():
            files[member.name.split("/", 1)[1]] = packed.extractfile(member).read()
    expect(json.loads(files["report.json"])["findings"][0]["id"] == "member-down", "the bundle's report is another one")
    expect(len([name for name in files if name.endswith("metrics.txt")]) == 2, f"{list(files)}")
    expect(not any(b"nobody-needs-to-see" in content for content in files.values()), "a value is in the bundle")
    control(cluster.servers[0], "bundle", archive, code=1)  # must not overwrite an existing file
    victim.start()


# `make check` runs only the fast ones. The ids are those of doc/triage.md.
CHECKS = [
    (follower_killed, True),
    (leader_killed, True),
    (member_stopped, True),
    (diagnose_and_bundle, True),
    (healthy_and_busy, False),
    (added_and_never_started, True),
    (two_clusters, True),
    (learner_left_and_even_voters, False),
    (corrupt, True),
    (quorum_lost_and_nothing_reachable, True),
    (login_missing, True),
    (wrong_client_url, True),
    (certificate_expired, True),
    (certificate_expires, True),
    (mixed_versions, False),
    (quota_used_up, True),
    (quota_full_of_data, True),
    (disk_full, True),
    (fragmented, False),
    (backups_fail, True),
    (wrong_peer_url, False),
    (partition, False),
    (slow_disks, False),
    (disk_hangs, False),
    (clock_off, False),
    (hot_key, False),
    (reads_everything, False),
    (lease_storm, False),
    (slow_watchers, False),
    (leader_flapping, False),
    (no_compaction, False),
    (version_held_back, False),
    (member_far_behind, False),
]


def run_checks(scene, checks):
    """Returns the failures."""
    failures = []
    for check in checks:
        begun = time.monotonic()
        try:
            skipped = check(scene)
        except Exception as failure:  # run the remaining checks, so that one run reports all failures
            failures.append(f"{check.__name__}: {failure}")
            skipped = f"FAILED: {failure}"
            scene.cluster = None
        kind = "ours" if scene.is_ours else "etcd 3.5"
        print(f"{kind}, {check.__name__}: {skipped or 'named and mended'} ({time.monotonic() - begun:.1f} s)", flush=True)
    return failures


def run(scratch):
    checks = [check for check, is_quick in CHECKS if (check.__name__ in ONLY if ONLY else is_quick or ALL)]
    if ALL or ONLY:
        programs = [etcd.OURS] + ([ETCD35] if ETCD35 and os.access(ETCD35, os.X_OK) else [])
        results = [run_checks(Scene(scratch, program), checks) for program in programs]
    else:  # the fast checks mostly wait for etcdtop, so their two halves run side by side
        half, scenes = len(checks) // 2, [Scene(scratch, etcd.OURS, label) for label in "ab"]
        with ThreadPoolExecutor(2) as pool:
            results = list(pool.map(run_checks, scenes, (checks[:half], checks[half:])))
    failures = [failure for result in results for failure in result]
    expect(not failures, "\n".join(failures))


if __name__ == "__main__":
    etcd.main(run)
