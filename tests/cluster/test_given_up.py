"""A request that its client gave up while there was no leader is not carried out later."""
import base64
import concurrent.futures
import time

import pytest
from harness.client import grpc, put_op, refusal
from harness.waiting import holds_for, wait_for
from harness.wire import message

PATIENCE = 1  # seconds
TTL = 600
KEYS = b"put", b"delete", b"txn", b"json"


def ask_and_give_up(member, learner_id, new_peer_url):
    client = member.connect(timeout=PATIENCE)
    wait_for("it is connected", client.status_)
    calls = {
        "put": lambda: client.put(b"put", b"old"),
        "delete": lambda: client.delete(b"delete"),
        "txn": lambda: client.txn(success=[put_op(b"txn", b"old")]),
        "grant": lambda: client.grant(TTL, lease=77),
        "revoke": lambda: client.revoke(7),
        "keep alive": lambda: client.keep_alive(8),
        "add member": lambda: client.member_add(new_peer_url, learner=True),
        "promote member": lambda: client.member_promote(learner_id),
        "add user": lambda: client.raw("/etcdserverpb.Auth/UserAdd", message({1: "eve", 2: "pwd"})),
    }
    with concurrent.futures.ThreadPoolExecutor(len(calls)) as pool:
        errors = pool.map(refusal, calls.values())
        with pytest.raises(TimeoutError):
            member.http("/v3/kv/put", {"key": base64.b64encode(b"json").decode(), "value": "b2xk"}, timeout=PATIENCE)
    codes = {name: error.code() for name, error in zip(calls, errors, strict=True)}
    assert codes == dict.fromkeys(calls, grpc.StatusCode.DEADLINE_EXCEEDED)


def test_only_the_request_whose_client_still_waits_is_carried_out_when_a_leader_is_back(sandbox):
    # The connections must outlast the cut: a proposal that is forwarded on one that the leader has given up is lost, as in etcd.
    flags = "--max-learners=2", "--raft-read-timeout=1h", "--raft-write-timeout=1h"
    cluster = sandbox.cluster(3, *flags, network=sandbox.network()).start()
    learner = cluster.join(learner=True)
    learner_id, new_peer_url = learner.id(), sandbox.member(place=cluster.network.place()).peer_url
    leader = cluster.leader()
    alone, client = cluster.others(leader)[0], leader.client
    for lease in 7, 8:
        client.grant(TTL, lease)
    granted = time.monotonic()
    cluster.cut(alone)
    wait_for("the leader is missed", lambda: alone.status().leader == 0, pause=0.1)
    client.fill((key, b"new") for key in KEYS)
    patient = alone.client.later("put_", key=b"patient", value=b"new")
    ask_and_give_up(alone, learner_id, new_peer_url)
    assert alone.status().leader == 0  # it has run since the clients left
    cluster.heal()
    patient.result()

    def values():
        return {kv.key: kv.value for kv in client.everything().kvs}
    holds_for("the newer values stay", lambda: values() == dict.fromkeys((*KEYS, b"patient"), b"new"), seconds=1, pause=0.1)
    assert client.leases() == [7, 8]
    age = time.monotonic() - granted
    assert client.time_to_live(ID=8).TTL <= TTL - age + 1
    assert len(client.member_list_().members) == 4
    assert "for learner" in refusal(learner.client.put, b"k").details()
    assert b"eve" not in client.raw("/etcdserverpb.Auth/UserList", b"")
