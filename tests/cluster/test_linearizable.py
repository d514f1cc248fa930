"""Clients of all members read and write a few keys while members are killed and cut off. Revisions order all answers, so
the history is linearizable if each answer is right at its revision, and none goes behind one that had ended before it began."""
import bisect
import collections
import itertools
import random

import pytest
from harness.load import Worker
from harness.options import scale, seeds
from harness.programs import ETCD35, LAST_RELEASE, OURS
from harness.waiting import wait_for

KEYS = [b"a", b"b", b"c"]
Answer = collections.namedtuple("Answer", "is_write key value revision floor")


class History:
    def __init__(self):
        self.answers, self.floor, self.values = [], 0, itertools.count()

    def check(self, events):
        assert len({event.kv.value for event in events}) == len(events), "a write was applied twice"
        writes = {key: [(1, None)] + [(e.kv.mod_revision, e.kv.value) for e in events if e.kv.key == key] for key in KEYS}
        for answer in self.answers:
            assert answer.revision >= answer.floor + answer.is_write, answer
            revision, value = writes[answer.key][bisect.bisect(writes[answer.key], answer.revision, key=lambda write: write[0]) - 1]
            assert value == answer.value and (revision == answer.revision or not answer.is_write), answer


class Register(Worker):
    """Each call goes to the next member, so a read at the leader often follows a write at a follower."""

    def __init__(self, cluster, history, seed):
        self.history, self.random = history, random.Random(seed)
        super().__init__(cluster, pause=scale(0.01, in_soak=0))

    def act(self, client):
        history, key, is_write = self.history, self.random.choice(KEYS), self.random.random() < 0.5
        floor, value = history.floor, b"%d" % next(history.values)
        response = client.put(key, value) if is_write else client.get(key)
        if not is_write:
            value = response.kvs[0].value if response.kvs else None
        history.answers.append(Answer(is_write, key, value, response.header.revision, floor))
        history.floor = max(history.floor, response.header.revision)  # a race can only lower it


@pytest.mark.parametrize("third", [OURS, ETCD35, LAST_RELEASE], ids=str)
def test_distant_members_answer_linearizably_under_kills_and_cuts(sandbox, third):
    cluster = sandbox.cluster([OURS, OURS, third], network=sandbox.network(slow=True)).start()
    cluster.network.delay(4, jitter=3)
    history = History()
    clients = [Register(cluster, history, number) for number in range(4)]

    def go_on(answers):
        count = len(history.answers)
        wait_for("the clients go on", lambda: len(history.answers) > count + answers)

    for seed in seeds([1], share=1 / 3):
        generator = random.Random(seed)
        for fault in generator.sample(["kill", "kill", "cut"], 3):
            go_on(scale(30, in_soak=300))
            victim = cluster.leader() if generator.random() < 0.7 else generator.choice(cluster.members)
            if fault == "kill":
                victim.kill()
            else:
                cluster.cut(victim, ways=generator.choice([2, 1, -1]))
            cluster.leader(among=cluster.others(victim))
            go_on(30)  # every third call waits for its timeout at a member that is cut off
            if fault == "kill":
                victim.start()
            cluster.heal()
    for client in clients:
        client.finish()
        assert not client.errors
    last = wait_for("a last write", lambda: cluster.leader().client.put(b"last", b"last")).header.revision
    history.check(cluster.leader().client.events(1, last))
