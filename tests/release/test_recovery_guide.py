"""The commands of doc/recovery.md work in the situations that it describes.

Each section with blocks marked `sh` has a function here, named after its heading. It brings the situation about, calls
follow(), and checks that the data is back."""
import itertools
import os
import re
import shutil
import subprocess
import time

import pytest
from harness.guides import Reader, blocks_of, environment
from harness.programs import OURS
from harness.waiting import wait_for

SECTIONS = {re.sub(r"\W+", "_", heading.lower()): list(blocks)
            for heading, blocks in itertools.groupby(blocks_of("doc/recovery.md"), lambda block: block.section)}
KEYS = 30


@pytest.fixture
def blocks(request):
    return SECTIONS[request.node.name.removeprefix("test_")]


@pytest.fixture
def follow(blocks, sandbox):
    """follow(member, NAME=value...) runs the section's blocks, or those in `only`, and returns their output."""
    def run_blocks(member, only=slice(None), **variables):
        return Reader(sandbox, DATA=member.data, NAME=member.name, ETCDCTL_ENDPOINTS=member.endpoint, **variables).follow(blocks[only])
    return run_blocks


def fill(member, prefix=b"key"):
    member.client.fill((b"%s/%d" % (prefix, number), b"v" * 500) for number in range(KEYS))


def count(member):
    return member.client.everything(count_only=True).count


def backup_of(member):
    member.ctl("snapshot", "save", member.sandbox.path("backup.db"))
    return member.sandbox.path("backup.db")


def test_every_section_with_commands_has_its_situation():
    assert {name for name in SECTIONS if f"test_{name}" not in globals()} == set()


@pytest.mark.quick
def test_a_member_does_not_start(member, follow):
    fill(member)
    member.stop()
    os.truncate(member.db, 3 * 4096)
    assert "its database from its log" in follow(member)
    assert count(member.start()) == KEYS
    assert member.db.with_suffix(".damaged").stat().st_size == 3 * 4096


def test_the_cluster_lives(sandbox, cluster, blocks):
    broken, other = cluster.followers()
    fill(other)
    broken.kill()
    shutil.rmtree(broken.data)
    known = environment(ETCDCTL_ENDPOINTS=other.endpoint, NAME=broken.name)
    command = sandbox.spawn("sh", "-ec", blocks[0].commands, env=known, stderr=subprocess.STDOUT)
    command.wait_for_log("waiting for it to start")
    printed = re.search(r"^    etcd (.*?)\n\n", command.log(), re.M | re.S)[1].replace("\\\n", "").split()
    wait_for("all know the learner", lambda: all(len(m.client.member_list_().members) == 3 for m in cluster.running()))
    broken.launch(OURS.etcd, *printed, f"--data-dir={broken.data}", f"--listen-peer-urls={broken.peer_url}",
                  f"--listen-client-urls={broken.endpoint}")
    assert command.ended() == 0
    other.kill()
    assert count(broken.wait_until_ready()) == KEYS  # it votes


def test_the_quorum_is_lost(sandbox, cluster, follow):
    leader = cluster.leader()
    behind, gone = cluster.others(leader)
    behind.stop()
    fill(leader)
    gone.kill()
    leader.kill()
    assert f"{leader.data} is the most up to date" in " ".join(follow(behind, OTHER_DATA=leader.data).split())
    moved = sandbox.member(name="moved")
    leader.data.rename(moved.data)
    assert count(moved.start("--force-new-cluster")) == KEYS
    assert [listed.peerURLs for listed in moved.client.member_list_().members] == [[moved.peer_url]]


def test_the_last_copy_is_damaged(member, follow):
    fill(member)
    backup = backup_of(member)
    fill(member, b"later")
    member.stop()
    member.db.unlink()
    with open(min((member.data / "member/wal").glob("*.wal")), "r+b") as log:
        log.seek(1024)
        log.write(bytes(1024))
    assert "Nothing is lost" in follow(member, BACKUP=backup)
    member.data = member.data.with_suffix(".rescued")
    assert count(member.start()) == 2 * KEYS
    assert member.client.revision() == 2 * KEYS + 1


def test_keys_were_deleted(member, follow):
    secret = b"/registry/secrets/shop/db"
    member.client.put(secret, b"raw\0\xff\n")
    backup = backup_of(member)
    member.client.delete(secret)
    fill(member, b"/app")
    revision = member.client.revision()
    member.client.compact(revision)
    member.client.delete(b"/app/", range_end=b"/app0")
    follow(member, REVISION=revision, BACKUP=backup)
    assert (count(member), member.client.get(secret).kvs[0].value) == (KEYS + 1, b"raw\0\xff\n")


def delete_by_mistake(member):
    """Returns the time before it."""
    fill(member, b"/key")
    when = f"@{time.time()}"
    member.client.delete(b"/", range_end=b"0")
    return when


def test_what_was_there_before(member, follow):
    assert follow(member, WHEN=delete_by_mistake(member)).count("/key/") == 2 * KEYS


def test_look_inside(member, follow):
    fill(member)
    backup = backup_of(member)
    member.client.delete(b"key/7")
    member.kill()
    said = follow(member, BACKUP=backup)
    assert f'"Count" : {KEYS}' in said and "- key/7" in said


def test_you_are_locked_out(member, follow):
    fill(member)
    for command in "user add root:forgotten", "user grant-role root root", "auth enable":
        member.ctl(*command.split())
    member.kill()
    follow(member, only=slice(1), PASSWORD="a new one")
    assert "key/1" in member.start().ctl("--user=root:a new one", "get", "key/1").stdout
    assert "authentication failed" in member.ctl("--user=root:forgotten", "get", "key/1", status=None).stderr
    member.kill()
    follow(member, only=slice(1, 2))
    assert count(member.start()) == KEYS
    fill(member, b"later")
    member.stop()
    member.db.unlink()
    assert count(member.start()) == 2 * KEYS  # the log alone leads to the same


def test_the_cluster_has_moved(sandbox, cluster, follow):
    fill(cluster[0])
    for member in cluster:
        member.kill()
        member.peer_port = sandbox.port()
    for member in cluster:
        follow(member, NEW_CLUSTER=cluster.initial_cluster())
    for _ in "the first start", "a restart":
        cluster.start()
        for member in cluster:
            assert count(member) == KEYS
            assert {listed.peerURLs[0] for listed in member.client.member_list_().members} == {m.peer_url for m in cluster}
        cluster.stop()


def test_what_is_in_the_log(member, follow):
    fill(member)
    assert 'put {"key":"key/29","value":"(500 bytes)"}' in follow(member)
