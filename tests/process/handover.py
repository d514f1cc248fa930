#!/usr/bin/python3
"""The matrix of data directories and clusters that change programs: whoever wrote them, no data and no member
may be lost.

Each cell starts with a program (etcd 3.4 to 3.7, or our last release) in one situation, with or without
a .snap file, and stops or kills it. The cluster is a single member, three members that are replaced one after
another, or the only survivor of three (--force-new-cluster). Our server takes over, writes everything, and is
restarted three times. The same situation is repeated under our server (a promotion, a move, ...). Then
everything is handed back, and restarted three times. After every step, members, votes, addresses, keys,
revisions, hashes, leases and users must be unchanged, every acknowledged write must be there, and a member
without a majority must not acknowledge anything.

HANDOVER_CELLS: number of cells to try, 0 for all; HANDOVER_SEED selects them; HANDOVER_ONLY="3.5 promoted"
tries the cells with all of these words; HANDOVER_AT_ONCE: cells at a time. The programs are in ETCD34_BIN
(/usr/bin), ETCD35_BIN, ETCD36_BIN, ETCD37_BIN and OLD_RELEASE_BIN, the folder of one of our releases; "make soak" has
tests/process/old_release.sh build that if there is a git checkout. Cells whose programs are missing are left
out.
"""
import sys

sys.dont_write_bytecode = True

import itertools
import os
import random
import time
import urllib.request

import etcd
from auth_client import OK, User, as_user, enable
from clusters import LIMIT, Cluster, wait_for
from etcd import expect, free_ports
from wire import fields_of, message

SEED = etcd.setting("HANDOVER_SEED", int(time.time()))
CELLS = etcd.setting("HANDOVER_CELLS", 8)
AT_ONCE = etcd.setting("HANDOVER_AT_ONCE", 4)
ONLY = os.environ.get("HANDOVER_ONLY", "").split()

SOURCES = {"3.4": etcd.ETCD34, "3.5": etcd.ETCD35, "3.6": os.environ.get("ETCD36_BIN"),
           "3.7": os.environ.get("ETCD37_BIN"), "ours": os.environ.get("OLD_RELEASE_BIN")}
SITUATIONS = ("plain", "promoted", "moved", "replaced", "v2-keys", "users", "leases", "compacting")
SNAPSHOTS = ("snap", "no-snap")
ENDS = ("stopped", "killed")
SHAPES = ("one", "rolling", "survivor")

# For each of these sets, a cell with all its words is always tried.
ALWAYS = ({"3.4", "rolling"}, {"3.5", "promoted"}, {"3.5", "moved"})

RESTARTS = 3
ALONE = 2  # seconds: the longest election timeout
OFTEN, NEVER = 10, 1000000
FLAGS = ["--strict-reconfig-check=false", "--heartbeat-interval=50", "--bcrypt-cost=4"]
PASSWORD = "rootpw"


def program(source):
    """The program's path, if it exists."""
    return os.path.join(SOURCES[source] or "none", "etcd")


def revision_of(answer):
    return fields_of(answer.fields[1][0])[3][0]


class Cell:
    """One cell of the matrix: a cluster, and everything that must still be true of it."""

    def __init__(self, scratch, source, situation, snapshots, end, shape):
        self.scratch = scratch
        self.source = source
        self.situation = situation
        self.snapshots = snapshots
        self.end = end
        self.shape = shape
        self.size = 1 if shape == "one" else 3
        self.program = program(source)
        self.has_users = False
        self.ours_flags = []
        self.written = 0
        self.state = None
        flags = [*FLAGS, f"--snapshot-count={OFTEN if snapshots == 'snap' else NEVER}"]
        if situation == "v2-keys":
            flags.append("--enable-v2=true")
        self.names = iter("abcdefghijklmnop")
        founders = 1 if situation == "promoted" else self.size
        programs = {next(self.names): self.program for _ in range(founders)}
        self.cluster = Cluster(scratch, programs, flags=flags)
        self.cluster.start()
        self.identify()

    def identify(self):
        """Learns the members' IDs, which an unknown user can no longer ask for once there are users."""
        for server in self.cluster.servers:
            if not hasattr(server, "member_id"):
                server.member_id = self.cluster.id_of(server)

    def join(self, learner=False):
        return self.cluster.join(next(self.names), self.program, learner=learner)

    # ---- requests ----

    def connect(self, server):
        return as_user(server, "root", PASSWORD) if self.has_users else User(server)

    def write(self, server, count=12):
        """Writes more entries than a snapshot needs; each must be acknowledged."""
        with self.connect(server) as user:
            for _ in range(count):
                self.written += 1
                key = b"written/%04d" % self.written
                wait_for(f"{server.name} writes", lambda one=key: user.put(one, b"by " + one).status == OK)

    def look(self, server):
        """Everything that a client can see, as root."""
        with self.connect(server) as user:
            def listed(path, fields=None, number=2):
                return user.must(path, fields).fields.get(number, [])
            keys = user.must("KV/Range", {1: b"\0", 2: b"\0"})
            revision = revision_of(keys)
            kept = user.must("Maintenance/HashKV", {1: revision}).fields
            leases = [fields_of(lease)[1][0] for lease in listed("Lease/LeaseLeases")]
            return {
                "revision": revision,
                "keys": keys.fields.get(2, []),
                "hash": (kept.get(2), kept.get(3)),
                "members": sorted(listed("Cluster/MemberList")),
                "leases": sorted((lease, listed("Lease/LeaseTimeToLive", {1: lease, 2: 1}, 5)) for lease in leases),
                "users": [(name, listed("Auth/UserGet", {1: name})) for name in listed("Auth/UserList")],
                "roles": [(role, listed("Auth/RoleGet", {1: role})) for role in listed("Auth/RoleList")],
            }

    def members(self):
        """The expected answer to MemberList: no member may have the field that marks a learner."""
        return sorted(message({1: server.member_id, 2: server.name, 3: server.peer_url, 4: server.endpoint})
                      for server in self.cluster.servers)

    def check(self, where):
        """Every member must have the same data as before, and the members must be the same."""
        self.cluster_is_ready()
        for server in self.cluster.servers:
            found = self.look(server)
            expect(found["members"] == self.members(), f"{where}: {server.name} lists {found['members']}, not {self.members()}")
            keys = [key for key in found["keys"] if b"written/" in key]
            expect(len(keys) == self.written, f"{where}: {self.written} writes were acknowledged, {server.name} has {len(keys)}")
            for name, value in (self.state or found).items():
                expect(found[name] == value, f"{where}: on {server.name} {name} was {str(value)[:1500]}, is {str(found[name])[:1500]}")

    def cluster_is_ready(self):
        for server in self.cluster.servers:
            server.wait_ready(LIMIT)
        revision = wait_for("a revision", lambda: self.revision(self.cluster.servers[0], False))[0]
        for server in self.cluster.servers:
            wait_for(f"{server.name} has everything", lambda one=server: self.revision(one, True) >= revision)

    def revision(self, server, serializable):
        with self.connect(server) as user:
            return revision_of(user.must("KV/Range", {1: b"\0", 7: int(serializable)}))

    def remember(self):
        """Stores the current state, which must stay the same until the next write."""
        self.state = None
        self.cluster_is_ready()
        self.state = self.look(self.cluster.servers[0])

    # ---- processes ----

    def finish(self, server):
        if self.end == "killed":
            server.kill()
            return
        server.process.terminate()
        server.process.wait(LIMIT)
        server.process = None

    def begin(self, server, flags=()):
        server.spawn([*(self.ours_flags if server.program == etcd.OURS else ()), *flags])

    def replace(self, successor):
        """Replaces the members one after another, while the others serve."""
        self.program = successor
        for server in self.cluster.servers:
            self.finish(server)
            server.program = successor
            self.begin(server)
            server.wait_ready(LIMIT)
            self.check(f"{server.name} was taken over by {successor}")
            self.write(server, 2)
            self.remember()

    def restart(self, where):
        for number in range(RESTARTS):
            self.write(self.cluster.servers[number % len(self.cluster.servers)])
            self.remember()
            for server in self.cluster.servers:
                self.finish(server)
            if number == 0 and len(self.cluster.servers) > 1:
                self.a_lone_member_acknowledges_nothing(where)
            for server in self.cluster.servers:
                if server.process is None:
                    self.begin(server)
            self.check(f"{where}, restart {number + 1}")

    def a_lone_member_acknowledges_nothing(self, where):
        server = self.cluster.servers[self.written % len(self.cluster.servers)]
        self.begin(server)
        time.sleep(ALONE)  # long enough to elect itself, if it could
        with User(server, timeout=1) as user:
            answer = user.put(b"alone", b"x")
        expect(answer.status != OK, f"{where}: {server.name} alone acknowledges a write")
        self.finish(server)  # ends it, whatever it still tries

    # ---- a whole run ----

    def prepare(self, where):
        """Creates the situation, under the program that currently runs."""
        PREPARE.get(self.situation, lambda cell: None)(self)
        self.identify()
        self.write(self.cluster.servers[0], 15)
        self.remember()
        self.check(where)
        if self.situation == "compacting":
            begin_compaction(self)

    def run(self):
        if self.situation == "v2-keys":
            store_v2_key(self)
        self.prepare(f"under {self.source}")
        if self.situation == "v2-keys":
            refuse_v2_keys(self)
        if self.shape == "survivor":
            self.survive()
        else:
            self.replace(etcd.OURS)
        self.restart("ours")
        if self.situation == "promoted" and self.source == "3.5":
            for server in self.cluster.servers:
                must_log_promotion(server, self.snapshots)
        self.prepare("under ours")
        back = "3.5" if self.source == "3.4" else self.source
        if os.access(program(back), os.X_OK):
            self.replace(program(back))
            self.restart(f"back at {back}")
        for server in self.cluster.servers:
            server.kill()

    def survive(self):
        """The other members are lost with their disks, and the remaining one becomes the only member."""
        for server in self.cluster.servers:
            self.finish(server)
        server = self.cluster.servers[-1]  # the last one to join, if any did
        self.cluster.servers = [server]
        self.size = 1
        self.program = server.program = etcd.OURS
        self.begin(server, ["--force-new-cluster"])
        server.wait_ready(LIMIT)
        self.state["members"] = self.members()
        self.check("the survivor")


# ---- situations ----

def promote(cell):
    """New members join as learners; the first members leave to make room for them."""
    while True:
        learner = cell.join(learner=True)
        identity = cell.cluster.id_of(learner)
        cell.cluster.change(lambda client, one=identity: client.member_promote(one))
        learner.wait_ready(LIMIT)
        if len(cell.cluster.servers) >= cell.size:
            break
    while len(cell.cluster.servers) > cell.size:
        cell.cluster.remove(cell.cluster.servers[0])


def must_log_promotion(server, snapshots):
    """The log must say so in etcd's words. Under 3.5 the database does not record the promotion."""
    replayed = ("Forcibly apply member promotion request", "ignore already promoted member")  # first and later starts
    for text in ("Syncing member in v3store",) if snapshots == "snap" else replayed:
        expect(text in server.log_tail(1 << 30), f"{server.name} does not say '{text}'")


def move(cell):
    """Gives every member another peer address than it started with."""
    for server in cell.cluster.servers:
        identity = cell.cluster.id_of(server)
        server.peer_port = free_ports(1)[0]
        cell.cluster.change(lambda client, one=identity, url=server.peer_url: client.member_update(ID=one, peerURLs=[url]))
        cell.finish(server)
        server.start(timeout=LIMIT)


def replace_some(cell):
    if cell.size > 1:
        cell.cluster.remove(cell.cluster.servers[-1])
    cell.join()
    cell.cluster.remove(cell.cluster.servers[0])
    if cell.size > 1:
        cell.join()


def store_v2_key(cell):
    request = urllib.request.Request(cell.cluster.servers[0].endpoint + "/v2/keys/network/config", data=b"value=10.1.0.0",
                                     method="PUT")
    with urllib.request.urlopen(request, timeout=10) as answer:
        expect(answer.status in (200, 201), f"no v2 API: {answer.status}")


def refuse_v2_keys(cell):
    """Without a flag, the server must refuse the data and lose nothing; with it, the data is discarded."""
    server = cell.cluster.servers[0]
    cell.finish(server)
    server.program = etcd.OURS
    server.spawn()
    code = server.process.wait(LIMIT)
    log = server.log_tail()
    expect(code != 0 and "detected disallowed" in log, f"v2 keys: exit {code}\n{log}")
    server.program = program(cell.source)
    server.start(timeout=LIMIT)
    with urllib.request.urlopen(server.endpoint + "/v2/keys/network/config", timeout=10) as answer:
        expect(b"10.1.0.0" in answer.read(), "the v2 key is gone")
    cell.check("after the refusal")
    cell.ours_flags.append("--v2-deprecation=write-only-skip-check")


def add_users(cell):
    """Ann first, then Ben."""
    root = cell.connect(cell.cluster.servers[0]) if cell.has_users else enable(cell.cluster.servers[0], PASSWORD)
    name = "ben" if cell.has_users else "ann"
    with root:
        root.add_role(f"{name}'s", (0, b"written/", b"written0"))
        root.add_user(name, "secret", f"{name}'s")
    cell.has_users = True


def add_leases(cell):
    first = cell.written + 1
    with User(cell.cluster.servers[0]) as user:
        for lease in range(first, first + 3):
            user.must("Lease/LeaseGrant", {1: 50000 + lease, 2: lease})
            user.must("KV/Put", {1: b"leased/%d" % lease, 2: b"x", 3: lease})
        user.must("Lease/LeaseRevoke", {1: first})


def begin_compaction(cell):
    """The compaction takes longer than the next steps, so the first member is stopped in the middle of it."""
    puts = [{2: {1: b"row/%d" % number, 2: b"x"}} for number in range(100)]
    with User(cell.cluster.servers[0]) as user:
        for _ in range(100):
            answer = user.must("KV/Txn", {2: puts})
        revision = revision_of(answer)
        cell.remember()
        user.must("KV/Compact", {1: revision - 1})
    cell.state.pop("hash")  # it depends on how far the compaction has come


PREPARE = {"promoted": promote, "moved": move, "replaced": replace_some, "users": add_users, "leases": add_leases}


# ---- the matrix ----

def is_possible(cell):
    source, situation, *_ = cell
    return os.access(program(source), os.X_OK) and (situation != "v2-keys" or source in ("3.4", "3.5"))


def choose():
    every = [cell for cell in itertools.product(SOURCES, SITUATIONS, SNAPSHOTS, ENDS, SHAPES)
             if is_possible(cell) and all(word in cell for word in ONLY)]
    random.Random(SEED).shuffle(every)
    for words in ALWAYS:
        for cell in [cell for cell in every if words <= set(cell)][:1]:
            every.remove(cell)
            every.insert(0, cell)
    return every[:CELLS or None], len(every)


def run_cell(cell):
    with etcd.Scratch() as scratch:
        try:
            Cell(scratch, *cell).run()
        except BaseException:
            scratch.report()
            raise


def run(_):
    missing = [source for source in SOURCES if not os.access(program(source), os.X_OK)]
    if missing:
        print(f"left out, for want of a program: {', '.join(missing)}", flush=True)
    cells, possible = choose()
    if not cells:
        etcd.skip("no etcd to take over from (ETCD34_BIN, ETCD35_BIN, ETCD36_BIN, OLD_RELEASE_BIN)")
    print(f"HANDOVER_SEED={SEED}: {len(cells)} of {possible}", flush=True)
    etcd.side_by_side([(" ".join(cell), lambda one=cell: run_cell(one)) for cell in cells], at_once=AT_ONCE)


etcd.main(run)
