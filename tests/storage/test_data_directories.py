"""Data directories move back and forth between our server and etcd.

One program writes and is stopped or killed. The next one is started on the directory. It has the same keys, revisions, history,
leases, members and HashKV, and goes on writing."""
import json
import random
import time

import pytest
from harness.member import STAYS_AT_35
from harness.options import first_seed, scale
from harness.programs import ETCD34, ETCD35, OURS, run
from harness.waiting import wait_for
from stored_state import snapshot_status, state, write_some

FLAGS = "--snapshot-count=50", "--strict-reconfig-check=false"
ROUNDS = scale(2, in_soak=50)


def write(member, generator):
    write_some(member.client, generator, member.release.name.encode(), generator.choice((10, 70, 200)), generator.random() < 0.6)


@pytest.mark.quick
@pytest.mark.parametrize("releases", [
    pytest.param([OURS, ETCD35] * ROUNDS, id="ours first"), pytest.param([ETCD35, OURS] * ROUNDS, id="etcd3.5 first"),
    [ETCD34, OURS, ETCD35, OURS], pytest.param([ETCD34, ETCD35, OURS, ETCD35], marks=pytest.mark.soak)])
def test_a_single_member_changes_programs(sandbox, releases):
    generator, before = random.Random(first_seed()), None
    member = sandbox.member(*FLAGS, "--election-timeout=200", "--heartbeat-interval=20", env=STAYS_AT_35)
    for number, release in enumerate(releases):
        member.release = release
        member.start()
        assert before is None or state(member.client) == before
        write(member, generator)
        if generator.random() < 0.3:
            time.sleep(0.2)  # until the last batch is committed; before that only the log has it
        before = state(member.client)
        if number % 4 < 2:
            member.kill()
        else:
            member.stop()
            snapshot_status(ETCD35, member.db)
    member.release = releases[-2]
    assert state(member.start().client) == before


def learners(member):
    """The names: a learner has one once it has started."""
    listed = json.loads(member.ctl("member", "list", "-w", "json").stdout)["members"]
    return [one.get("name") for one in listed if one.get("isLearner")]


def wait_for_revision(member, revision):
    wait_for(f"{member} has everything", lambda: member.client.get(b"\0", serializable=True).header.revision == revision)


@pytest.mark.parametrize("first", [pytest.param(ETCD35, marks=pytest.mark.soak), ETCD34])
def test_a_cluster_with_a_learner_and_a_removed_member_changes_programs_at_once(sandbox, first):
    generator, before = random.Random(first_seed()), None
    *voters, removed = cluster = sandbox.cluster([first] * 3, *FLAGS).start()
    learner = cluster.join(release=first, learner=True)
    wait_for("the learner has told its name", lambda: learners(voters[0]) == [learner.name], pause=0.2)
    write(voters[0], generator)
    cluster.move_leader(voters[0])
    cluster.remove(removed)
    for release in first, OURS, ETCD35, OURS:
        if before is not None:
            for member in cluster:
                member.release = release
                member.spawn()
            for member in voters:
                member.wait_until_ready()
            assert state(voters[0].client) == before
        write(voters[0], generator)
        before = state(voters[0].client)
        assert learners(voters[0]) == [learner.name]
        assert {listed.name for listed in before["members"]} == {member.name for member in cluster}
        for member in cluster:
            wait_for_revision(member, before["revision"])
        expected = before["hashes"][-1], before["compacted"]
        answer = voters[1].client.hash_kv(before["revision"])
        assert (answer.hash, answer.compact_revision) == expected
        learner.stop()  # it answers no HashKV
        told = json.loads(run(OURS.etcdutl, "hashkv", learner.db, f"--rev={before['revision']}", "-w", "json").stdout)
        assert (told["hash"], told["compactRevision"]) == expected
        for member in voters:
            generator.choice((member.kill, member.stop))()
