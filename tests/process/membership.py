#!/usr/bin/python3
"""Members join and leave while a client writes.

A member that joins must get all data and serve. A learner does not vote; once it has caught up, any member
can promote it. A removed member must exit, and do so again if it is restarted. Members from an earlier
cluster, and unexpected ones, must be refused. In the end every acknowledged write must be there, and HashKV
must be equal on all members.
"""
import sys

sys.dont_write_bytecode = True

import functools
import os
import shutil
import time

import etcd
from clusters import LIMIT, Cluster, Writer, wait_for
from etcd import expect, grpc
from relay import Relay

PATIENT = ["--raft-read-timeout=1h", "--raft-write-timeout=1h"]


def refused(call, *texts):
    try:
        call()
    except grpc.RpcError as error:
        expect(error.details() in texts, f"refused with {error.details()!r}, not {texts}")
        return
    raise etcd.Failure(f"not refused, which should be: {texts}")


def does_not_start(server, text, flags=()):
    server.spawn(flags)
    try:
        code = server.process.wait(LIMIT)
    except etcd.subprocess.TimeoutExpired:
        raise etcd.Failure(f"{server.name} goes on without: {text}\n{server.log_tail()}") from None
    expect(code == 1 and text in server.log_tail(), f"it ended with {code} and without: {text}\n{server.log_tail()}")
    server.process = None


def one_becomes_three(scratch):
    cluster = Cluster(scratch, {"a": etcd.OURS})
    cluster.start()
    writer = Writer(cluster)
    cluster.join("b")
    cluster.join("c")
    with etcd.Client(cluster.servers[2]) as client:
        members = {member.name: list(member.peerURLs) for member in client.member_list_().members}
    expect(members == {server.name: [server.peer_url] for server in cluster.servers}, f"members: {members}")
    return cluster, writer


def a_learner_is_promoted(cluster):
    learner = cluster.join("learner", learner=True)
    member = cluster.id_of(learner)
    with etcd.Client(learner) as client:
        refused(lambda: client.put(b"k", b"v"), "etcdserver: rpc not supported for learner")
        refused(lambda: client.get(b"k"), "etcdserver: rpc not supported for learner")
        client.get(b"k", serializable=True)
    other = cluster.servers[0]
    with etcd.Client(other) as client:
        wait_for("the voters are connected", lambda: refused_learner(client))
        refused(lambda: client.member_promote(1), "etcdserver: member not found")
        voter = cluster.id_of(cluster.servers[1])
        refused(lambda: client.member_promote(voter), "etcdserver: can only promote a learner member")
    leader, _ = cluster.wait_for_leader(among=cluster.servers[:3])
    follower = next(server for server in cluster.servers[:3] if server is not leader)
    answer = cluster.change(lambda client: client.member_promote(member), follower)
    expect(len(answer.members) == len(cluster.servers), f"the answer to a promotion: {answer}")
    learner.wait_ready(LIMIT)
    with etcd.Client(learner) as client:
        client.put(b"by the learner that was", b"v")
    return learner


def refused_learner(client):
    """There may be only one learner at a time."""
    try:
        client.member_add("http://127.0.0.1:9", learner=True)
    except grpc.RpcError as error:
        if "too many learner members in cluster" in error.details():
            return True
        expect("unhealthy cluster" in error.details(), f"a second learner: {error.details()}")
        return False
    raise etcd.Failure("a second learner was added")


def a_removed_leader_ends(cluster, victim):
    """A removed leader first moves the leadership, so that nobody waits for an election timeout."""
    member = cluster.id_of(victim)
    others = [server for server in cluster.servers if server is not victim]
    cluster.change(lambda client: client.member_remove(ID=member), others[0])
    leader, seconds = cluster.wait_for_leader(not_in=(victim,), among=others)
    print(f"  {victim.name} was removed: {leader.name} leads after {seconds:.3f} s", flush=True)
    with open(victim.log_path, "rb") as log:
        expect(b"leadership transfer starting" in log.read(), f"{victim.name} did not hand over")
    cluster.ends_as_removed(victim)
    with etcd.Client(cluster.servers[0]) as client:
        refused(lambda: client.member_remove(ID=member), "etcdserver: member not found")
    # Its own data or the other members tell it that it was removed, so it exits again.
    victim.spawn()
    code = victim.process.wait(LIMIT)
    expect(code == 0 and "the member has been permanently removed from the cluster" in victim.log_tail(),
           f"{victim.name} was started again and ended with {code}:\n{victim.log_tail()}")
    victim.process = None


def a_member_moves(cluster, server):
    """A member gets another peer address, and the others must find it there."""
    member = cluster.id_of(server)
    server.stop()
    server.peer_port = etcd.free_ports(1)[0]
    other = next(other for other in cluster.running() if other is not server)
    cluster.change(lambda client: client.member_update(ID=member, peerURLs=[server.peer_url]), other)
    server.start()
    with etcd.Client(server) as client:
        client.put(b"from another address", b"v")
        urls = {m.ID: list(m.peerURLs) for m in client.member_list_().members}
        expect(urls[member] == [server.peer_url], f"{server.name} is said to be at {urls[member]}")


def unexpected_members_are_refused(scratch, cluster):
    stranger = scratch.server("stranger")
    stranger.initial_cluster = ",".join(f"{server.name}={server.peer_url}" for server in (*cluster.servers, stranger))
    does_not_start(stranger, "member count is unequal", ["--initial-cluster-state=existing"])
    known = cluster.servers[-1]
    stranger.initial_cluster = ",".join(
        f"{server.name}={server.peer_url}" for server in (*cluster.servers[:-1], stranger))
    does_not_start(stranger, "PeerURLs: no match found for existing member", ["--initial-cluster-state=existing"])
    stranger.initial_cluster = f"nobody=http://127.0.0.1:9,stranger={stranger.peer_url}"
    does_not_start(stranger, "could not retrieve cluster information from the given URLs",
                   ["--initial-cluster-state=existing"])
    expect(known in cluster.running(), "a member ended")


def a_first_member_without_its_data(cluster):
    """It must not create its cluster a second time."""
    lost = cluster.servers[0]
    lost.kill()
    shutil.rmtree(lost.data)
    does_not_start(lost, "has already been bootstrapped")
    return lost


def replace(cluster, lost, name):
    """Replaces a lost member with a new one at the same address."""
    with etcd.Client(next(server for server in cluster.running() if server is not lost)) as client:
        members = {member.name: member.ID for member in client.member_list_().members}
    lost.member_id = members[lost.name]
    cluster.remove(lost, still_running=False)
    return cluster.join(name)


def one_joins_behind_a_deaf_forwarder(cluster):
    """The others tried to reach the member before it ran, and are left with connections on which nobody will
    answer; with PATIENT they keep those for an hour. The member must serve through connections of its own,
    and when it shows itself, the others must replace their silent ones."""
    server = cluster.new_server("late")
    forwarder = Relay(etcd.free_ports(1)[0])  # nobody listens there
    cluster.add(forwarder.url)
    wait_for("the others have tried", lambda: len(forwarder.silent) >= 4)
    server.initial_cluster = ",".join([*(f"{other.name}={other.peer_url}" for other in cluster.servers[:-1]), f"late={forwarder.url}"])
    server.flags += ["--initial-cluster-state=existing", f"--initial-advertise-peer-urls={forwarder.url}"]
    server.start().stop()
    time.sleep(2)  # only connections that have been silent for a while are replaced
    forwarder.to = server.peer_port
    server.start()
    wait_for("a silent connection is replaced", lambda: '"stream-writer-type"' in server.log_tail(1 << 20))
    print(f"a member joined behind a deaf forwarder, after {len(forwarder.silent)} tries to reach it", flush=True)
    cluster.remove(server)
    forwarder.close()


def run(scratch):
    cluster, writer = one_becomes_three(scratch)
    print("one became three", flush=True)
    a_learner_is_promoted(cluster)
    print("a learner was promoted", flush=True)
    a_removed_leader_ends(cluster, cluster.wait_for_leader()[0])
    print("a leader was removed", flush=True)
    a_member_moves(cluster, cluster.wait_for_leader()[0])
    print("a leader has moved", flush=True)
    unexpected_members_are_refused(scratch, cluster)
    writer.finish()
    revision, _ = cluster.catch_up()
    for server in cluster.servers:
        writer.check(server)
    expect(not writer.errors, f"errors that no client tries again: {writer.errors[:3]}")
    print(f"{len(writer.acknowledged)} writes acknowledged, {writer.unknown} of unknown outcome, at most "
          f"{writer.longest:.1f} s without one, revision {revision}", flush=True)
    cluster.stop()


def run_replacement(scratch):
    cluster = Cluster(scratch, {"x": etcd.OURS, "y": etcd.OURS, "z": etcd.OURS}, flags=PATIENT)
    cluster.start()
    writer = Writer(cluster)
    writer.goes_on(100)
    lost = a_first_member_without_its_data(cluster)
    replace(cluster, lost, "w")
    one_joins_behind_a_deaf_forwarder(cluster)
    writer.finish()
    cluster.catch_up()
    for server in cluster.servers:
        writer.check(server)
    expect(not writer.errors, f"errors that no client tries again: {writer.errors[:3]}")
    print(f"a lost member was replaced: {len(writer.acknowledged)} writes acknowledged, {writer.unknown} of unknown outcome",
          flush=True)
    cluster.stop()


def run_force(scratch):
    """--force-new-cluster: two of three members are lost for good, and the third becomes a cluster of its
    own."""
    cluster = Cluster(scratch, {"p": etcd.OURS, "q": etcd.OURS, "r": etcd.OURS}, flags=["--snapshot-count=50"])
    for server in cluster.servers:
        server.environment.update(etcd.STAYS_AT_35)
    cluster.start()
    writer = Writer(cluster)
    writer.goes_on(200)
    writer.finish()
    cluster.catch_up()
    cluster.join("listener", learner=True)
    left, *lost = cluster.servers
    with etcd.Client(left) as client:
        revision = client.revision()
        before = client.hash_kv(revision)
    for server in cluster.servers:
        server.kill()
    for server in lost:
        cluster.servers.remove(server)
    left.start(["--force-new-cluster"])
    with etcd.Client(left) as client:
        expect([member.name for member in client.member_list_().members] == [left.name], "the lost ones are still members")
        after = client.hash_kv(revision)
        expect((after.hash, after.header.revision) == (before.hash, revision), f"HashKV {after} after {before}")
        client.put(b"alone", b"v")
    writer.check(left)
    left.stop()
    handed_over(left, writer)
    left.start()
    cluster.join("s")
    cluster.join("t")
    cluster.catch_up()
    # If a lost member comes back after all, it must learn that it was removed.
    lost[0].spawn()
    code = lost[0].process.wait(LIMIT)
    expect(code == 0 and "permanently removed" in lost[0].log_tail(), f"a lost one ended with {code}:\n{lost[0].log_tail()}")
    lost[0].process = None
    cluster.stop()
    print("one of three went on alone and got company again", flush=True)


def handed_over(server, writer):
    """A real etcd must accept the directory of the new cluster."""
    real = os.path.join(etcd.ETCD35, "etcd")
    if not etcd.ETCD35 or not os.access(real, os.X_OK):
        return
    ours, server.program = server.program, real
    server.start()
    writer.check(server)
    with etcd.Client(server) as client:
        expect(len(client.member_list_().members) == 1, "a real etcd knows of more members")
    server.process.send_signal(etcd.signal.SIGTERM)
    server.process.wait(LIMIT)
    server.program = ours


def run_frozen(scratch):
    """A frozen member's connections stay up, here for an hour. It must not count, whoever is asked."""
    cluster = Cluster(scratch, {name: etcd.OURS for name in ("ice", "frost", "snow")}, flags=PATIENT)
    cluster.start()
    learner = cluster.join("pupil", learner=True)
    voters = cluster.servers[:3]
    ids = {server: cluster.id_of(server) for server in cluster.servers}
    for server in voters:
        with etcd.Client(server) as client:
            wait_for("the voters are connected", lambda client=client: refused_learner(client))
    leader, _ = cluster.wait_for_leader(among=voters)
    follower, frozen = (server for server in voters if server is not leader)
    cluster.freeze(frozen)
    cluster.freeze(learner)
    unhealthy = "etcdserver: unhealthy cluster"
    changes = [("remove", lambda client: client.member_remove(ID=ids[follower]), unhealthy),
               ("add", lambda client: client.member_add(frozen.endpoint), unhealthy),
               ("update", lambda client: client.member_update(ID=ids[follower], peerURLs=[follower.endpoint]), unhealthy),
               ("promote", lambda client: client.member_promote(ids[learner]),
                "etcdserver: can only promote a learner member which is in sync with leader")]

    def check(server, change, text):
        with etcd.Client(server) as client:
            refused(lambda: change(client), text)

    etcd.side_by_side([(f"{name} through {server.name}", functools.partial(check, server, change, text))
                       for server in (leader, follower) for name, change, text in changes])
    with etcd.Client(leader) as client:
        client.member_update(ID=ids[follower], peerURLs=[follower.peer_url, follower.endpoint])
        client.member_update(ID=ids[follower], peerURLs=[follower.peer_url])
        client.member_update(ID=ids[frozen], peerURLs=[frozen.endpoint])
    cluster.change(lambda client: client.member_remove(ID=ids[frozen]), follower)
    frozen.kill()
    cluster.servers.remove(frozen)
    cluster.thaw(learner)
    cluster.change(lambda client: client.member_promote(ids[learner]), follower)
    cluster.stop()


def run_all(scratch):
    run(scratch)
    run_replacement(scratch)
    run_force(scratch)
    run_frozen(scratch)


etcd.main(run_all)
