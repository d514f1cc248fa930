"""An operator who does what migrate.md allows, in a random order, with clients and tools running; for test_mixed_releases.py.

After each step no member has ended, and the cluster has the version that the manual promises. In the end every member has every
acknowledged write, and lets each user in with that user's password only."""
import json
import random

from harness.load import Writer
from harness.programs import ETCD34, ETCD35, ETCD36, ETCD37, LAST_RELEASE, OURS
from harness.users import AUTH_FAILED, OK, User, as_user, enable
from harness.waiting import wait_for

ETCD = {4: ETCD34, 5: ETCD35, 6: ETCD36, 7: ETCD37}  # by minor version
FLAGS = "--bcrypt-cost=4", "--strict-reconfig-check=false", "--pre-vote=true"
VIEWS = "triage", "keys", "du", "clients", "raft", "watchers", "leases", "members", "database", "metrics", "users"


def versions(member):
    return json.loads(member.http("/version").text)


def wait_for_version(members, minor):
    """From then on, an etcd of that version may replace each of them."""
    def is_ready(member):
        member.check_alive()
        told = versions(member)
        return told["etcdcluster"] == f"3.{minor}.0" and (member.release is not OURS or told["storage"] == f"3.{minor}.0")
    wait_for(f"all are at 3.{minor}", lambda: all(map(is_ready, members)), pause=0.1)


def swap(member, release, *flags, kill=True):
    (member.kill if kill else member.stop)()
    member.release = release
    return member.start(*flags)


def downgrade(member, minor):
    """A member that has just started may not have heard from the others yet."""
    wait_for("the downgrade is possible", lambda: member.ctl("downgrade", "validate", f"3.{minor}", status=None).returncode == 0, pause=0.2)
    member.ctl("downgrade", "enable", f"3.{minor}")


def look_with_every_tool(member):
    top = member.sandbox.terminal(OURS.etcdtop, "--read-only", f"--endpoints={member.endpoint}", width=120, height=40)
    top.wait(member.name)
    for view in VIEWS:
        top.send(f":{view}\r")
        top.pump(0.05)
    top.wait("authentication")
    top.close()

    member.ctl("diagnose", status=None)
    member.ctl("du", "")
    member.ctl("snapshot", "save", member.sandbox.path("snapshot"))


def check_passwords(members, passwords):
    # Beside etcd 3.4, only that release sets passwords.
    root = enable(next((member for member in members if member.release is ETCD34), members[0]))
    for member in members:
        member.wait_until_ready()
        for name, password in passwords.items():
            as_user(member, name, password).close()
            assert User(member).login(name, "").status == AUTH_FAILED, f"{member} lets {name} in without a password"
    root.must("Auth/AuthDisable")


class Walk:
    """releases: those that the operator has besides ours."""

    def __init__(self, sandbox, seed, releases):
        self.random, self.releases = random.Random(seed), releases
        self.minor = self.random.choice([4, 4, *(minor for minor in ETCD if ETCD[minor] in releases)])
        flags = *FLAGS, f"--snapshot-count={self.random.choice([40, 100000])}"
        self.cluster = sandbox.cluster([ETCD[self.minor]] * 3, *flags, env={"ETCD_SNAPSHOT_CATCHUP_ENTRIES": "20"}).start()
        wait_for_version(self.cluster, self.minor)

        self.passwords = {}
        self.writer = Writer(self.cluster, pause=0.05)
        self.follower = sandbox.spawn(OURS.etcdctl, f"--endpoints={self.cluster.endpoints}", "backup", "follow", sandbox.path("archive"))
        wait_for("its first snapshot, before which an error ends it", lambda: any(sandbox.path("archive").rglob("*.db")))

    def run(self, count):
        steps = [*[self.swap_one] * 4, self.take_over, self.hand_back, self.raise_version, self.lower_version, self.lower_version,
                 self.fall_behind, self.replace_member, self.move_leader, self.use_tools]
        for step in [*self.random.choices(steps, k=count), self.hand_back]:
            print(f"at 3.{self.minor} with {[member.release for member in self.cluster]}: {step.__name__}")
            step()
            self.administer()
            self.writer.goes_on(3)
            wait_for_version(self.cluster, self.minor)

        self.follower.check_alive()
        self.follower.kill()
        self.writer.finish()
        self.cluster.catch_up()
        for member in self.cluster:
            self.writer.check(member)
        check_passwords(self.cluster, self.passwords)

    # ---- parts of steps ----

    def any_member(self):
        return self.random.choice(self.cluster.members)

    def any_release(self):
        allowed = OURS, OURS, ETCD[self.minor], ETCD[self.minor], ETCD.get(self.minor + 1), LAST_RELEASE
        return self.random.choice([release for release in allowed if release is OURS or release in self.releases])

    def swap(self, member, release, *flags):
        kill = self.random.random() < 0.5 or not (member.running and member.release.ours)  # etcd takes seconds to stop
        swap(member, release, *flags, kill=kill)
        self.follow_other_programs()

    def swap_all(self, release, *flags):
        for member in self.random.sample(self.cluster.members, 3):
            self.swap(member, release, *flags)

    def follow_other_programs(self):
        """A newer etcd raises the version as soon as it leads and all members allow that."""
        raiser = next((member for member in self.cluster if member.release is ETCD.get(self.minor + 1)), None)
        if raiser and all(int(versions(member)["etcdserver"].split(".")[1]) > self.minor for member in self.cluster):
            self.cluster.move_leader(raiser)
            self.minor += 1
            wait_for_version(self.cluster, self.minor)

    def administer(self):
        """Sends our members the requests that releases disagree about."""
        def settled(user, path, fields=None):
            """An election may interrupt a call."""
            return wait_for(path, lambda: (status := user.call(path, fields).status)[0] not in (2, 4, 14) and status)

        for member in self.cluster:
            if member.release is not OURS:
                continue
            with User(member) as user:
                name, password = f"user{self.random.randrange(6)}", f"secret{self.random.random()}"
                status = settled(user, "Auth/UserAdd", {1: name, 2: password})
                if status != OK:
                    status = settled(user, "Auth/UserChangePassword", {1: name, 2: password})
                if status == OK:
                    self.passwords[name] = password
                else:
                    assert self.minor == 4 and "plain text" in status[1]

                settled(user, "Auth/RoleAdd", {1: "role"})
                assert settled(user, "Auth/RoleGrantPermission", {1: "role"}) != OK
                assert settled(user, "Auth/RoleGrantPermission", {1: "role", 2: {2: b"z", 3: b"a"}}) != OK
                settled(user, "KV/Put", {1: b"zz"})
                delete_onwards, keep_value = {3: {1: b"z", 2: b"\0"}}, {2: {1: b"zz", 5: 1}}
                if not all(other.release.ours for other in self.cluster):
                    assert settled(user, "KV/Txn", {2: [self.random.choice([delete_onwards, {4: {2: delete_onwards}}]), keep_value]}) != OK
                assert settled(user, "Auth/AuthStatus") == OK
                assert settled(user, "Maintenance/Downgrade", {1: 2}) == OK  # cancel

    # ---- steps ----

    def swap_one(self):
        self.swap(self.any_member(), self.any_release())

    def take_over(self):
        for member in self.cluster:
            if member.release is not OURS:
                self.swap(member, OURS)

    def hand_back(self):
        self.swap_all(ETCD[self.minor])

    def raise_version(self):
        self.take_over()
        higher = [minor for minor in ETCD if minor > self.minor and ETCD[minor] in self.releases]
        if higher:
            self.minor = self.random.choice(higher)
            self.swap_all(OURS, f"--max-cluster-version=3.{self.minor}")
            wait_for_version(self.cluster, self.minor)
            self.swap_all(OURS)

    def lower_version(self):
        self.take_over()
        if self.minor == 4:
            return
        self.minor -= 1
        downgrade(self.any_member(), self.minor)
        wait_for_version(self.cluster, self.minor)

        if self.minor == 5 and self.random.random() < 0.5:
            self.lower_version()
        elif self.minor > 4:
            self.hand_back()
            for member in self.cluster:
                wait_for("the downgrade ends", lambda member=member: member.http("/downgrade/enabled", port=member.peer_port).text == "false")

    def fall_behind(self):
        """If the leader is ours, the member may need a snapshot."""
        member = self.any_member()
        member.kill()
        self.cluster.change(lambda client: client.fill((b"filler", b"") for _ in range(300)) or True, self.cluster.leader())
        self.swap(member, self.any_release())

    def replace_member(self):
        old = self.any_member()
        self.cluster.join(release=self.random.choice([OURS, ETCD[self.minor]]))
        old_id = old.id()
        old.kill()
        self.cluster.remove(old, on=self.cluster.leader(), member_id=old_id)
        self.follow_other_programs()

    def move_leader(self):
        self.cluster.move_leader(self.any_member())

    def use_tools(self):
        look_with_every_tool(self.any_member())
