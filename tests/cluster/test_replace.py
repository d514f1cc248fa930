"""etcdctl member replace: its refusals, and going on after an interruption. doc/recovery.md's test has the plain case."""
import contextlib
import re
import shutil
import socket

import pytest
from harness.programs import ETCD35, OURS
from harness.waiting import wait_for


def names(member):
    return sorted(listed.name for listed in member.client.member_list_().members)


@pytest.mark.quick
def test_nothing_is_removed_without_need_or_without_a_quorum(sandbox, cluster):
    first, second, third = cluster
    assert "--force" in first.ctl("member", "replace", second.name, status=1).stderr
    assert "are m" in first.ctl("member", "replace", "nobody", status=128).stderr
    third.kill()
    cluster.leader()
    refusal = first.ctl("member", "replace", second.name, "--force", status=1).stderr
    assert f"bring back {third.name}" in refusal and '"level"' not in refusal
    assert names(first) == ["m1", "m2", "m3"]
    alone = sandbox.member().start()
    assert "only voting member" in alone.ctl("member", "replace", alone.name, status=1).stderr


@pytest.mark.parametrize("release", [OURS, ETCD35])
def test_a_replacement_goes_on_from_every_step(sandbox, release):
    cluster = sandbox.cluster([release] * 3).start()
    old, other = cluster.followers()
    other.client.put(b"key", b"value")
    old_id = old.id()
    old.kill()
    cluster.remove(old, member_id=old_id)
    new = cluster.new_member(release, name="new")
    assert "--peer-urls" in other.ctl("member", "replace", "new", status=128).stderr
    said = other.ctl("member", "replace", "new", f"--peer-urls={new.peer_url}", "--no-wait").stdout
    assert "2/4" in said
    again = other.ctl("member", "replace", "new", "--no-wait").stdout
    assert "2/4" not in again
    assert f"learner at {new.peer_url}, which has not started" in again
    assert "still a learner" in other.ctl("member", "replace", other.name, "--force", status=1).stderr
    new.initial_cluster = again.split("--initial-cluster ")[1].split()[0]
    wait_for("all know the learner", lambda: all(len(names(member)) == 3 for member in cluster.running()))
    new.spawn("--initial-cluster-state=existing")
    assert "is replaced" in other.ctl("member", "replace", "new").stdout
    assert new.wait_until_ready().client.get(b"key").count == 1
    assert "already been replaced" in other.ctl("member", "replace", "new", status=1).stderr


def held_requests(relay):
    """Returns (sender, receiver, path) of the requests on which the members still wait for the server behind the relay."""
    requests = []
    for connection in list(relay.silent):
        with contextlib.suppress(OSError, IndexError):  # it has sent nothing yet
            head = connection.recv(4096, socket.MSG_PEEK | socket.MSG_DONTWAIT).decode(errors="replace").lower()
            headers = dict(re.findall(r"(x-[a-z-]+): (\w+)", head))
            is_open = connection.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 1) == b"\1"  # TCP_ESTABLISHED
            if is_open:
                requests.append((headers.get("x-server-from"), headers.get("x-raft-to"), head.split()[1]))
    return requests


def test_a_replaced_member_gets_few_connections_until_it_is_up(sandbox):
    """The relay of etcd's robustness tests holds such connections, and stops for good after 16."""
    cluster = sandbox.cluster(3)
    relays = dict(zip(cluster.members, cluster.behind_relays(), strict=True))
    old = cluster.start().followers()[0]
    relay, old_id, others = relays[old], old.id(), cluster.others(old)
    old.freeze()
    cluster.change(lambda client: client.member_remove(ID=old_id), others[0])
    wait_for("all have applied that", lambda: all(len(names(member)) == 2 for member in others), pause=0.005)
    relay.deaf = True
    old.kill()

    cluster.add(relay.url)
    wait_for("all ask for its version", lambda: [path for *_, path in held_requests(relay)].count("/version") >= 2)
    requests = held_requests(relay)
    assert f"{old_id:x}" not in [receiver for _, receiver, _ in requests]
    assert not [path for *_, path in requests if "msgapp" in path]
    posting = [sender for sender, _, path in requests if path == "/raft"]
    assert len(posting) == len(set(posting))

    shutil.rmtree(old.data)
    old.start("--initial-cluster-state=existing")
    for member in others:
        wait_for(f"{member} has opened both streams", lambda member=member: len({
            record["stream-reader-type"] for record in member.records("established TCP streaming")
            if "stream-reader-type" in record and record["remote-peer-id"] == f"{old.id():x}"}) == 2)
