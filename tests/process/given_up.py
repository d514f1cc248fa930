#!/usr/bin/python3
"""A request that its client canceled while there was no leader must not be carried out later.

A follower is cut off (network.py) until it knows no leader. Clients then send it writes of every kind, by
gRPC and JSON, and give up after a second. When the network is restored, only the request whose client still
waits may be carried out: values written in the meantime must stay, no lease may be granted, revoked or
renewed, no member added or promoted, and no user created.

ETCD_BIN may name a real etcd.
"""
import sys

sys.dont_write_bytecode = True

import base64
import json
import time
import urllib.request

import etcd
import network
from clusters import Cluster, later, wait_for
from etcd import expect, grpc, rpc

PATIENCE = 1  # seconds
TTL = 60


def has_no_leader(server):
    with etcd.Client(server, timeout=1) as client:
        return client.status_().leader == 0


def given_up(server):
    """The calls to make, by name."""
    def txn(client):
        put = rpc.RequestOp(request_put=rpc.PutRequest(key=b"txn", value=b"old"))
        return client.txn(success=[put])

    def add_user(client):
        name = b"\n\x03eve\x12\x03pwd"  # AuthUserAddRequest
        return client.raw("/etcdserverpb.Auth/UserAdd", name)

    def put_json(_):
        text = json.dumps({"key": base64.b64encode(b"json").decode(), "value": base64.b64encode(b"old").decode()})
        urllib.request.urlopen(f"{server.endpoint}/v3/kv/put", text.encode(), timeout=PATIENCE)

    return {
        "put": lambda client: client.put(b"put", b"old"),
        "delete": lambda client: client.delete(b"delete"),
        "txn": txn,
        "put by JSON": put_json,
        "grant": lambda client: client.grant(TTL, lease=77),
        "revoke": lambda client: client.revoke(7),
        "keep alive": lambda client: client.keep_alive(8),
        "add member": lambda client: client.member_add("http://10.9.9.9:1", learner=True),
        "promote member": lambda client: client.member_promote(given_up.learner),
        "add user": add_user,
    }


def ask_and_give_up(server, name, ask):
    with etcd.Client(server, timeout=PATIENCE) as client:
        try:
            ask(client)
        except (grpc.RpcError, OSError) as error:
            if isinstance(error, OSError) or error.code() == grpc.StatusCode.DEADLINE_EXCEEDED:
                return
            raise etcd.Failure(f"{name}: {error.code()} {error.details()}") from None
    raise etcd.Failure(f"{name}: a member without a leader has answered")


def prepare(cluster, leader):
    """Grants the leases and adds the learner to be promoted; returns the learner and a time after the
    grants."""
    with etcd.Client(leader) as client:
        for lease in 7, 8:
            client.grant(TTL, lease=lease)
    begun = time.monotonic()
    learner = cluster.join("learner", learner=True)
    given_up.learner = cluster.id_of(learner)
    return learner, begun


def run(scratch):
    reason = network.available()
    if reason:
        etcd.skip(reason)
    net = network.Network(scratch)
    cluster = Cluster(scratch, {f"m{number}": etcd.OURS for number in range(1, 4)}, network=net, flags=["--max-learners=2"])
    cluster.start()
    leader, _ = cluster.wait_for_leader()
    alone = next(server for server in cluster.servers if server is not leader)
    learner, begun = prepare(cluster, leader)
    net.cut(alone.place, [server.place for server in cluster.servers if server is not alone])
    wait_for("the leader is missed", lambda: has_no_leader(alone))
    with etcd.Client(leader) as client:
        for key in b"put", b"delete", b"txn", b"json":
            client.put(key, b"new")
    with etcd.Client(alone) as patient:
        waits = later(patient, "put_", key=b"patient", value=b"there")
        etcd.side_by_side([(name, lambda name=name, ask=ask: ask_and_give_up(alone, name, ask))
                           for name, ask in given_up(alone).items()])
        wait_for("the member has run since the clients left", lambda: has_no_leader(alone))
        net.heal()
        waits.result()
    time.sleep(1)  # time for anything that arrives after the patient client's write
    check(cluster, leader, learner, begun)
    cluster.stop()


def check(cluster, leader, learner, begun):
    with etcd.Client(leader) as client:
        values = {pair.key.decode(): pair.value.decode() for pair in client.everything().kvs}
        expect(values == dict.fromkeys(("put", "delete", "txn", "json"), "new") | {"patient": "there"}, f"keys: {values}")
        leases = client.leases()
        expect(leases == [7, 8], f"leases: {leases}")
        seconds = time.monotonic() - begun  # the lease is at least this old
        left = client.time_to_live(ID=8).TTL
        expect(left <= TTL - seconds + 1, f"{left} s are left of a lease of {TTL} s after {seconds:.1f} s: it was renewed")
        members = client.member_list_().members
        expect(len(members) == len(cluster.servers), f"members: {members}")
        try:
            with etcd.Client(learner, timeout=5) as other:
                other.put(b"a", b"b")
            raise etcd.Failure("the learner was promoted")
        except grpc.RpcError as error:
            expect("for learner" in error.details(), error.details())
        users = client.raw("/etcdserverpb.Auth/UserList", b"")
        expect(b"eve" not in users, f"users: {users}")


etcd.main(run)
