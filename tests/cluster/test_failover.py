"""Members are killed, stopped and frozen while a client writes. The others go on, and nothing that was acknowledged is lost."""
import random
import time

import pytest
from harness.load import Writer
from harness.options import first_seed, scale
from harness.waiting import wait_for


@pytest.fixture(scope="module")
def cluster(module_sandbox):
    return module_sandbox.cluster().start()


@pytest.fixture
def writer(cluster):
    writer = Writer(cluster, pause=scale(0.02, in_soak=0))
    yield writer
    writer.finish()
    cluster.catch_up()
    for member in cluster:
        writer.check(member)


@pytest.fixture(params=["leader", "follower"])
def victims(request, cluster, writer):
    """Yields one for each round."""
    def rounds(generator):
        for _ in range(scale(1, in_soak=17)):
            writer.goes_on(5)
            time.sleep(generator.random() * scale(0.1, in_soak=1))
            yield cluster.leader() if request.param == "leader" else generator.choice(cluster.followers())
        writer.goes_on(5)
    return rounds(random.Random(first_seed()))


def put(member):
    return wait_for(f"{member} takes a write", lambda: member.client.put(b"fresh")).header.revision


def read(member):
    """The first answer counts."""
    return wait_for(f"{member} reads", lambda: member.client.get(b"fresh")).kvs[0].mod_revision


@pytest.mark.parametrize("end", [pytest.param("kill", marks=pytest.mark.quick), "stop"])
def test_two_go_on_when_the_third_ends_and_it_catches_up(cluster, victims, end):
    for victim in victims:
        getattr(victim, end)()
        cluster.leader()
        one, other = cluster.running()
        assert put(one) == read(other)
        assert put(other) == read(one)
        victim.start()


def test_a_member_that_was_frozen_does_not_answer_from_outdated_state(cluster, victims):
    for victim in victims:
        put(victim)
        victim.freeze()
        revision = put(cluster.leader())
        victim.thaw()
        assert read(victim) == revision


@pytest.mark.quick
def test_nothing_is_lost_when_all_are_killed_at_once(cluster, writer):
    writer.goes_on(20)
    for member in cluster:
        member.kill()
    cluster.start()
