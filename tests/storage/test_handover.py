"""The matrix of clusters that change programs: whoever wrote their data, no write and no member is lost.

Each cell starts with a program in one situation, with or without a .snap file, and stops or kills it. The cluster is a single
member, three that are replaced one after another, or the only survivor of three (--force-new-cluster). Our server takes over,
writes, and is restarted. The situation is repeated under our server. Then all is handed back, and restarted.
After every step, members, votes, addresses, keys, revisions, hashes, leases and users are unchanged, and a member without a
majority acknowledges nothing. The soak has all cells."""
import itertools

import pytest
from harness.options import scale
from harness.programs import ETCD34, ETCD35, ETCD36, ETCD37, LAST_RELEASE, OURS
from harness.users import OK, READ, User, as_user, enable
from harness.waiting import holds_for, wait_for
from harness.wire import fields_of, message

FLAGS = "--strict-reconfig-check=false", "--heartbeat-interval=50", "--bcrypt-cost=4"
V2_KEY = "/v2/keys/network/config"


def revision_of(answer):
    return fields_of(answer.fields[1][0])[3][0]


class Cell:
    """A cluster, and all that must still be true of it."""

    def __init__(self, sandbox, release, situation, snapshots, end, shape):
        self.release, self.situation, self.end = release, situation, end
        self.size = 1 if shape == "one" else 3
        self.has_users, self.written, self.state, self.ids, self.our_flags = False, 0, None, {}, []
        flags = [*FLAGS, f"--snapshot-count={10 if snapshots == 'snap' else 1000000}"]
        if situation == "v2-keys":
            flags.append("--enable-v2=true")
        self.cluster = sandbox.cluster([release] * (1 if situation == "promoted" else self.size), *flags).start()
        self.identify()

    def identify(self):
        """Once there are users, an unknown one can no longer ask."""
        self.ids |= {member: member.id() for member in self.cluster if member not in self.ids}

    def connect(self, member):
        return as_user(member, "root", "rootpw") if self.has_users else User(member)

    def write(self, member, count=12):
        """By default, more entries than a snapshot needs."""
        with self.connect(member) as user:
            for _ in range(count):
                self.written += 1
                key = b"written/%04d" % self.written
                wait_for(f"{member} writes", lambda key=key: user.put(key, b"by " + key).status == OK)
        self.remember()

    def look(self, member):
        """All that root can see. The first read is linearizable, so the member has caught up."""
        with self.connect(member) as user:
            def listed(path, fields=None, number=2):
                return user.must(path, fields).fields.get(number, [])
            keys = wait_for(f"{member} reads", lambda: (answer := user.get(b"\0", b"\0")).status == OK and answer)
            hashed = user.must("Maintenance/HashKV", {1: revision_of(keys)}).fields
            leases = [fields_of(lease)[1][0] for lease in listed("Lease/LeaseLeases")]
            return {
                "revision": revision_of(keys),
                "keys": keys.fields.get(2, []),
                "hash": (hashed.get(2), hashed.get(3)),
                "members": sorted(listed("Cluster/MemberList")),
                "leases": {lease: sorted(listed("Lease/LeaseTimeToLive", {1: lease, 2: 1}, 5)) for lease in leases},
                "users": {name: listed("Auth/UserGet", {1: name}) for name in listed("Auth/UserList")},
                "roles": {role: listed("Auth/RoleGet", {1: role}) for role in listed("Auth/RoleList")},
            }

    def members(self):
        """The expected answer to MemberList: none has the field that marks a learner."""
        return sorted(message({1: self.ids[member], 2: member.name, 3: member.peer_url, 4: member.endpoint})
                      for member in self.cluster)

    def remember(self):
        self.state = self.look(self.cluster[0])

    def check(self):
        for member in self.cluster:
            member.wait_until_ready()
        for member in self.cluster:
            found = self.look(member)
            assert found["members"] == self.members()
            assert sum(b"written/" in key for key in found["keys"]) == self.written
            assert {name: found[name] for name in self.state} == self.state

    def finish(self, member):
        if self.end == "killed":
            member.kill()
        else:
            member.stop()

    def begin(self, member, *flags):
        return member.spawn(*(self.our_flags if member.release is OURS else ()), *flags)

    def prepare(self):
        """Creates the situation under the program that runs."""
        if self.situation in PREPARE:
            PREPARE[self.situation](self)
        self.identify()
        self.write(self.cluster[0], 15)
        self.check()
        if self.situation == "compacting":
            begin_compaction(self)

    def replace(self, release):
        """One member after another, while the others serve."""
        self.release = release
        for member in self.cluster:
            self.finish(member)
            member.release = release
            self.begin(member)
            self.check()
            self.write(member, 2)

    def survive(self):
        """The others are lost with their disks. The survivor is the last one to join, if any did."""
        for member in self.cluster:
            self.finish(member)
        del self.cluster.members[:-1]
        self.size = 1
        self.release = self.cluster[0].release = OURS
        self.begin(self.cluster[0], "--force-new-cluster")
        self.state["members"] = self.members()
        self.check()

    def restart(self):
        for number in range(scale(2, in_soak=3)):
            self.write(self.cluster[number % self.size])
            for member in self.cluster:
                self.finish(member)
            if number == 0 and self.size > 1:
                self.check_lone_member(self.cluster[self.written % self.size])
            for member in self.cluster:
                self.begin(member)
            self.check()

    def check_lone_member(self, member):
        """For longer than it would need to elect itself."""
        wait_for(f"{member} listens", self.begin(member).listens)
        holds_for(f"{member} alone serves nothing", lambda: not member.serves(), 2, pause=0.2)
        with User(member, timeout=1) as user:
            assert user.put(b"alone", b"x").status != OK
        self.finish(member)


def promote(cell):
    """New members join as learners; the first members leave to make room for them."""
    for _ in range(max(1, cell.size - len(cell.cluster.members))):
        learner = cell.cluster.join(release=cell.release, learner=True)
        cell.cluster.change(lambda client, learner=learner: client.member_promote(learner.id()))
        learner.wait_until_ready()
    while len(cell.cluster.members) > cell.size:
        cell.cluster.remove(cell.cluster[0])
    for member in cell.cluster:  # Hash commits the database, which a member that is killed at once would not have done
        member.wait_until_ready().client.raw("/etcdserverpb.Maintenance/Hash", b"")


def move(cell):
    """Gives every member another peer address than it started with."""
    for member in cell.cluster:
        member.peer_port = member.sandbox.port()
        cell.cluster.change(lambda client, member=member: client.member_update(ID=cell.ids[member], peerURLs=[member.peer_url]))
        cell.finish(member)
        member.start()


def replace_some(cell):
    if cell.size > 1:
        cell.cluster.remove(cell.cluster[-1])
    cell.cluster.join(release=cell.release)
    cell.cluster.remove(cell.cluster[0])
    if cell.size > 1:
        cell.cluster.join(release=cell.release)


def add_users(cell):
    name = "ben" if cell.has_users else "ann"
    with cell.connect(cell.cluster[0]) if cell.has_users else enable(cell.cluster[0]) as root:
        root.add_role(f"{name}'s", (READ, b"written/", b"written0"))
        root.add_user(name, "secret", f"{name}'s")
    cell.has_users = True


def add_leases(cell):
    first, client = cell.written + 1, cell.cluster[0].client
    for lease in range(first, first + 3):
        client.put(b"leased/%d" % lease, b"x", lease=client.grant(50000 + lease, lease).ID)
    client.revoke(first)


def begin_compaction(cell):
    """It takes longer than the next steps, so the first member is stopped in the middle of it."""
    puts = [{2: {1: b"row/%d" % number, 2: b"x"}} for number in range(100)]
    with User(cell.cluster[0]) as user:
        for _ in range(100):
            user.must("KV/Txn", {2: puts})
        cell.remember()
        user.must("KV/Compact", {1: cell.state["revision"] - 1})
    del cell.state["hash"]  # it depends on how far the compaction has come


def refuse_v2_keys(cell):
    """Without a flag, our server refuses the data and harms nothing; with it, the v2 keys are discarded."""
    member = cell.cluster[0]
    assert member.http(f"{V2_KEY}?value=10.1.0.0", method="PUT").status == 201
    cell.write(member)
    cell.finish(member)
    member.release = OURS
    assert "detected disallowed" in member.start_refused()
    member.release = cell.release
    assert "10.1.0.0" in member.start().http(V2_KEY).text
    cell.check()
    cell.our_flags.append("--v2-deprecation=write-only-skip-check")


PREPARE = {"promoted": promote, "moved": move, "replaced": replace_some, "users": add_users, "leases": add_leases}
SOURCES = ETCD34, ETCD35, ETCD36, ETCD37, LAST_RELEASE
SITUATIONS = "plain", *PREPARE, "v2-keys", "compacting"
IN_CHECK = [
    (ETCD34, "leases", "snap", "killed", "rolling"),
    (ETCD34, "users", "no-snap", "stopped", "one"),
    (ETCD35, "promoted", "no-snap", "killed", "survivor"),
    (ETCD35, "promoted", "snap", "stopped", "one"),
    (ETCD35, "moved", "snap", "killed", "one"),
    (ETCD35, "v2-keys", "no-snap", "stopped", "one"),
    (ETCD35, "compacting", "snap", "killed", "one"),
]
CELLS = [pytest.param(*cell, marks=() if cell in IN_CHECK else pytest.mark.soak)
         for cell in itertools.product(SOURCES, SITUATIONS, ["snap", "no-snap"], ["stopped", "killed"],
                                       ["one", "rolling", "survivor"])
         if cell[1] != "v2-keys" or cell[0] in (ETCD34, ETCD35)]


@pytest.mark.parametrize(("source", "situation", "snapshots", "end", "shape"), CELLS)
def test_we_take_over_and_hand_back(sandbox, source, situation, snapshots, end, shape):
    cell = Cell(sandbox, source, situation, snapshots, end, shape)
    cell.prepare()
    if situation == "v2-keys":
        refuse_v2_keys(cell)
    if shape == "survivor":
        cell.survive()
    else:
        cell.replace(OURS)
    cell.restart()
    if situation == "promoted" and source is ETCD35:  # its database does not record a promotion
        replayed = "Forcibly apply member promotion request", "ignore already promoted member"  # first and later starts
        for member, text in itertools.product(cell.cluster, ["Syncing member in v3store"] if snapshots == "snap" else replayed):
            assert text in member.log()
    cell.prepare()
    cell.replace(source)
    cell.restart()
