"""What test_growth.py expects of a cluster whose members change."""
import time

from harness.member import Member

LONG_ENOUGH = 5  # seconds until a connection counts

UNHEALTHY = "etcdserver: unhealthy cluster"
NOT_STARTED = "etcdserver: re-configuration failed due to not enough started members"
NOT_READY = "etcdserver: can only promote a learner member which is in sync with leader"
NOT_LEARNER = "etcdserver: can only promote a learner member"
NOT_FOUND = "etcdserver: member not found"
URL_EXISTS = "etcdserver: Peer URLs already exists"
TOO_MANY_LEARNERS = "etcdserver: too many learner members in cluster"


class Peer(Member):
    """A member, and what the model knows of it."""

    relay = None  # its peer URL
    member_id = 0
    is_learner = has_started = False
    up_since = None  # None: it is down

    @property
    def is_up(self):
        return self.up_since is not None

    def connect(self, timeout=5):
        """As patient as etcdctl: a refusal for a silent member comes after 2.5 s and an election timeout."""
        return super().connect(timeout=timeout)


def quorum(voters):
    return voters // 2 + 1


class Model:
    """The members, and the refusal that a change must get given who is really up; None: it must be accepted."""

    def __init__(self):
        self.members = []

    def voters(self, without=None):
        return [member for member in self.members if not member.is_learner and member is not without]

    def live_voters(self, without=None):
        return [member for member in self.voters(without) if member.is_up]

    def can_spare(self, member):
        return len(self.live_voters(member)) >= quorum(len(self.voters()))

    def add(self, is_learner, url=None):
        voters = self.voters()
        needed = quorum(len(voters) + 1) if len(voters) > 1 else 1
        if not is_learner and sum(member.has_started for member in voters) < needed:
            return NOT_STARTED
        if len(self.live_voters()) < needed:
            return UNHEALTHY
        if any(member.relay.url == url for member in self.members):
            return URL_EXISTS
        return TOO_MANY_LEARNERS if is_learner and len(voters) < len(self.members) else None

    def is_too_early_to_add(self, asked):
        """No connection is older than the processes at its ends."""
        settled = [member for member in self.live_voters()
                   if member is asked or time.monotonic() >= max(member.up_since, asked.up_since) + LONG_ENOUGH]
        return len(self.voters()) > 1 and len(settled) < quorum(len(self.voters()) + 1)

    def remove(self, member):
        others = self.voters(member)
        if sum(other.has_started for other in others) < quorum(len(others)):
            return NOT_STARTED
        return UNHEALTHY if len(self.live_voters(member)) < quorum(len(others)) else None

    def move(self, member):
        is_complete = self.live_voters(member) == self.voters(member)
        return None if is_complete or self.can_spare(member) else UNHEALTHY

    def promote(self, member):
        if not member.is_learner:
            return NOT_LEARNER
        return NOT_READY if len(self.live_voters()) + member.is_up < quorum(len(self.voters()) + 1) else None
