"""Replaces the peers' CA in drawn orders: CA files come early, late or never, members restart, and some are etcd, which reads its
CA file only at the start. The oracles:

- Every member takes writes, and has lost no stream unless a member has restarted. The soak also runs our last release, to show that
  it did as well.
- While a member's certificate needs the removed CA, `diagnose` warns. After that, the holder of its key gets no new connection.
"""
import json
import random
import re

import pytest
from harness.certificates import Authority
from harness.options import each_seed
from harness.programs import ETCD35, LAST_RELEASE, OURS
from harness.waiting import holds_for, wait_for
from security.test_retired_ca import HERE, at_peer_port, diagnosis, renew, start_cluster

STREAMS = 8  # two kinds, in two directions, with two peers
CLOSING_TIME = 6  # seconds in which a member closes the connections of a retired CA


def stream_events(member):
    """The records of opened and lost streams since the member's last start."""
    lines = member.log().rpartition("starting an etcd server")[2].split("\n")[:-1]
    return [json.loads(line) for line in lines if "TCP streaming connection" in line]


def has_all_streams(member):
    last = {(event["remote-peer-id"], event.get("stream-reader-type"), event.get("stream-writer-type")): event["msg"]
            for event in stream_events(member)}
    return sum(message.startswith("established") for message in last.values()) == STREAMS


class Rotation:
    """A cluster, and a model of its files."""

    def __init__(self, sandbox, releases, new_name):
        self.old, self.new = Authority(str(sandbox.path("old")), "ca"), Authority(str(sandbox.path("new")), new_name)
        self.has_one_name = new_name == "ca"
        self.thief = self.old.issue("thief", names=HERE)
        self.cluster = start_cluster(sandbox, self.old, self.new, [self.old], releases)
        self.ours = [member for member in self.cluster if member.release.ours]
        self.signer = dict.fromkeys(self.cluster, self.old)
        self.file = {member: [self.old] for member in self.cluster}
        self.file_at_start = dict(self.file)
        self.was_swapped = set()  # the file went from the old CA straight to the new one
        self.settle()

    def settle(self):
        for member in self.ours:
            wait_for(f"all streams of {member}", lambda member=member: has_all_streams(member))
        self.streams = [stream_events(member) for member in self.ours]

    def accepted_by(self, member):
        """The CAs that etcd accepts, or cetcd 0.7.0."""
        if not member.release.ours:
            return self.file_at_start[member]
        keeps_old = self.signer[member] is self.old or (self.has_one_name and member in self.was_swapped)
        return self.file[member] + [self.old] * keeps_old

    # ---- Steps ----

    def extend(self, member):
        renew(member, self.old)

    def bundle(self, member):
        self.file[member] = [self.old, self.new]
        member.security.trust(*self.file[member])

    def replace(self, member):
        if self.file[member] == [self.old]:
            self.was_swapped.add(member)
        self.file[member] = [self.new]
        member.security.trust(self.new)

    def renew(self, member):
        self.signer[member] = self.new
        renew(member, self.new)

    def restart(self, member):
        """Does nothing where the member would not come back with 0.7.0."""
        accepts_all = all(signer in self.file[member] for signer in self.signer.values())
        if not accepts_all or not all(self.signer[member] in self.accepted_by(other) for other in self.cluster.others(member)):
            return
        member.stop()
        member.start()
        self.file_at_start[member] = self.file[member]
        self.was_swapped.discard(member)
        self.settle()

    # ---- Oracles ----

    def has_kept_streams(self):
        return [stream_events(member) for member in self.ours] == self.streams

    def judge_writes(self):
        for member in self.cluster:
            wait_for(f"a write at {member}", lambda member=member: member.client.put(b"key"))
        assert self.has_kept_streams()

    def warned_about(self):
        return set(re.findall(r"\b(m\d): peer port: CA .* is needed by", diagnosis(self.cluster[0])))

    def judge_trust(self):
        judged = [member for member in self.ours if member.release is OURS and self.old not in self.file[member]]
        is_needed = self.old in self.signer.values()
        for member in judged:
            if is_needed:
                assert all(at_peer_port(member, other.security.server) for other in self.cluster)
            else:
                wait_for(f"{member} refuses the thief", lambda member=member: not at_peer_port(member, self.thief))

        expected = {member.name for member in judged if is_needed}
        if judged:
            wait_for(f"warnings about exactly {expected}", lambda: self.warned_about() == expected)

    def run(self, steps):
        for step, number in steps:
            print(step, self.cluster[number], self.cluster[number].release)
            getattr(self, step)(self.cluster[number])
            if step in ("replace", "renew"):
                self.judge_trust()
            self.judge_writes()

        holds_for("the streams stay open", self.has_kept_streams, CLOSING_TIME, pause=0.5)
        self.judge_writes()
        for member in self.cluster:
            member.kill()  # etcd would wait for a peer that refuses it


def draw_steps(draw):
    """Each member's files come in their order, and all else at any time. The first member always ends with the new CA alone."""
    queues = [[("renew", number)] for number in range(3)] + [[("restart", draw.randrange(3))] for _ in range(3)]
    for number in range(3):
        files = draw.choice([["replace"], ["bundle", "replace"], *([["bundle"], []] if number > 0 else [])])
        queues.append([(step, number) for step in files])

    steps = [("extend", number) for number in range(3) if draw.random() < 0.3]
    while queues := [queue for queue in queues if queue]:
        steps.append(draw.choice(queues).pop(0))
    return steps


@pytest.mark.parametrize("release", [OURS, LAST_RELEASE], ids=str)
@each_seed(1, 6, 13)
def test_any_order_keeps_the_writes_and_ends_the_old_ca(sandbox, release, seed):
    draw = random.Random(seed)
    releases = [release] + [draw.choice([release, ETCD35]) for _ in range(2)]
    Rotation(sandbox, releases, draw.choice(["ca", "ca", "next"])).run(draw_steps(draw))


@pytest.mark.parametrize("others", [OURS, ETCD35], ids=str)
def test_streams_stay_with_peers_that_refuse_the_new_certificate(sandbox, others):
    Rotation(sandbox, [OURS, others, others], "ca").run([("replace", 0), ("renew", 1), ("renew", 2), ("renew", 0)])
