"""Members that bootstrap together, and those that join later."""
import shutil

import pytest

from .client import Client, grpc, is_retried
from .programs import OURS
from .waiting import LIMIT, wait_for

# Refusals of a change that pass: a quorum that has not been connected for long enough, a learner that is behind, an election.
_PASSING = ("unhealthy cluster", "not enough started members", "in sync with leader", "no leader", "leader changed",
            "request timed out", "proposal dropped")


class Cluster:
    """releases: one for each member, or a number of ours. The members are m1, m2 and so on, and get the flags and the
    settings of Member. With a Network, each has an address of its own, and cut() and heal() work."""

    def __init__(self, sandbox, releases=3, *flags, network=None, **settings):
        self.sandbox, self.flags, self.network, self.settings = sandbox, list(flags), network, settings
        self.members = []
        for release in [OURS] * releases if isinstance(releases, int) else releases:
            self.new_member(release)
        for member in self.members:
            member.initial_cluster = self.initial_cluster()

    def __getitem__(self, index):
        return self.members[index]

    def new_member(self, release=OURS, name=None):
        """One that the cluster does not know yet."""
        place = self.network.place() if self.network else None
        self.members.append(self.sandbox.member(*self.flags, name=name, release=release, place=place, **self.settings))
        return self.members[-1]

    def initial_cluster(self):
        return ",".join(f"{member.name}={member.peer_url}" for member in self.members)

    def behind_relays(self):
        """Before the first start: puts a relay in front of each member's peer port, and returns the relays."""
        relays = [self.sandbox.relay(member.peer_port, deaf=False) for member in self.members]
        for member, relay in zip(self.members, relays, strict=True):
            member.flags.append(f"--initial-advertise-peer-urls={relay.url}")
            for other in self.members:
                other.initial_cluster = other.initial_cluster.replace(member.peer_url, relay.url)
        return relays

    @property
    def endpoints(self):
        return ",".join(member.endpoint for member in self.members)

    def running(self):
        return [member for member in self.members if member.running]

    def others(self, *members):
        return [other for other in self.members if other not in members]

    def start(self):
        for member in self.members:
            member.spawn()
        for member in self.members:
            member.wait_until_ready()
        self.leader()
        return self

    def start_together(self):
        """The first start, for tests that rely on what the logs hold. On a busy machine a member may be late for the first
        entries. It then gets a snapshot instead, and the leader keeps all entries for a while. If so, this begins again."""
        def look():
            if not any(member.records("applying snapshot") for member in self.start()):
                return self
            self.stop()
            for member in self.members:
                shutil.rmtree(member.data)
                member.log_path.unlink()
            return None
        return wait_for("no member is late", look)

    def stop(self):
        for member in self.members:
            member.process.terminate()
        for member in self.members:
            member.stopped()

    def agreed_leader(self, among=None):
        """The member that all running members follow now; None if there is none."""
        statuses = {member: member.status(timeout=2) for member in among or self.running()}
        leaders = {status.leader for status in statuses.values()}
        return next((member for member, status in statuses.items() if leaders == {status.header.member_id}), None)

    def leader(self, among=None, limit=LIMIT):
        """Waits until the members agree on one of themselves."""
        return wait_for("a leader that all know", lambda: self.agreed_leader(among), limit)

    def followers(self):
        return self.others(self.leader())

    def move_leader(self, target):
        """Moves the leadership and waits until every member knows."""
        def look():
            leader = self.agreed_leader()
            if leader not in (None, target):  # it may also lose the leadership by itself
                with Client(leader, timeout=10) as client:
                    client.move_leader(target.id())
            return self.agreed_leader() is target
        wait_for(f"{target} leads", look)

    def cut(self, member, others=None, ways=2):
        """Cuts the links between a member and some others, by default all. ways: as in Network.cut()."""
        self.network.cut(member.place, [other.place for other in others or self.others(member)], ways)

    def heal(self):
        self.network.heal()

    def change(self, call, on=None, limit=LIMIT):
        """Repeats call(client) on a member while it is refused for a passing reason."""
        def look():
            with Client(on or self.running()[0], timeout=10) as client:
                try:
                    return call(client)
                except grpc.RpcError as error:
                    if not any(text in (error.details() or "") for text in _PASSING) and not is_retried(error):
                        pytest.fail(f"the change was refused: {error.details()}")
                    raise
        return wait_for("a change of the members", look, limit)

    def add(self, peer_url, learner=False, on=None):
        """Runs member add, and waits until all running voters have applied it: the new member asks any of them for the list of
        members, and ends if it is not in there."""
        def knows(member):
            try:
                return any(peer_url in listed.peerURLs for listed in member.client.member_list_().members)
            except grpc.RpcError as error:
                return "not supported for learner" in (error.details() or "")
        self.change(lambda client: client.member_add(peer_url, learner), on)
        wait_for(f"all know of {peer_url}", lambda: all(map(knows, self.running())))

    def admit(self, release=OURS, learner=False, on=None, name=None):
        """Returns a member that has been added and is ready to be started."""
        member = self.new_member(release, name)
        self.add(member.peer_url, learner, on)
        member.initial_cluster = self.initial_cluster()
        member.flags.append("--initial-cluster-state=existing")
        return member

    def join(self, *flags, learner=False, **settings):
        """Adds a member and starts it until it serves; a learner, until it answers."""
        member = self.admit(learner=learner, **settings).spawn(*flags)
        wait_for(f"{member} has joined", lambda: member.listens() and (member.id() if learner else member.serves()))
        return member

    def remove(self, member, on=None, member_id=None):
        """Runs member remove. A member that runs must end by itself; of one that does not, the caller knows the id."""
        member_id = member_id or member.id()
        self.change(lambda client: client.member_remove(ID=member_id), on or next(m for m in self.running() if m is not member))
        self.members.remove(member)
        assert member.process is None or member.frozen or member.ended() == 0

    def confirm_data(self):
        """Waits until all have compared their data, after which a majority can outvote a member."""
        wait_for("all agree", lambda: all((member.data / "member/agreed").exists() for member in self))
        return self

    def catch_up(self, limit=LIMIT):
        """Waits until all members have the same revision, compares their data, and returns the revision."""
        def look():
            revision = self[0].client.revision()
            return all(member.client.get(b"\0", serializable=True).header.revision == revision for member in self) and revision
        revision = wait_for("all members have everything", look, limit)

        def equally_compacted():
            answers = {member: member.client.hash_kv(revision) for member in self}
            return len({answer.compact_revision for answer in answers.values()}) == 1 and answers
        hashes = {member: answer.hash for member, answer in wait_for("all have the last compaction", equally_compacted, limit).items()}
        assert len(set(hashes.values())) == 1, f"HashKV at {revision} differs: {hashes}"
        return revision
