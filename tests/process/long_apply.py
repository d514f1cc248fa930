#!/usr/bin/python3
"""A member that applies one entry for minutes still takes part in its cluster.

The cluster has two members, so nothing is committed, read or renewed without the busy one. The entry is a
transaction with many sorted ranges, which only the member that answers it has to read. Once it is the leader,
and once the follower.
"""
import sys

sys.dont_write_bytecode = True

import etcd
from clusters import Cluster, later, wait_for
from etcd import expect, rpc

KEYS, PER_TXN = 60000, 2000
SHORT, ENDLESS = 30, 15000  # ranges; each takes milliseconds
TTL = 600


def put(key):
    return rpc.RequestOp(request_put=rpc.PutRequest(key=key))


def begin_long_entry(busy, other, key, ranges):
    """Returns the future of a transaction that the other member has applied."""
    newest = rpc.RangeRequest(key=b"k", range_end=b"l", limit=1, sort_order=rpc.RangeRequest.DESCEND,
                              sort_target=rpc.RangeRequest.MOD)
    future = later(busy, "txn", timeout=600, success=[put(key), *[rpc.RequestOp(request_range=newest)] * ranges])
    wait_for("the other member has applied the entry", lambda: other.get(key).kvs)
    return future


def check(scratch, role):
    cluster = Cluster(scratch, {f"{role}{number}": etcd.OURS for number in (1, 2)},
                      flags=[f"--max-txn-ops={ENDLESS + 1}", "--election-timeout=3000"])
    cluster.start()
    leader, _ = cluster.wait_for_leader()
    servers = sorted(cluster.servers, key=lambda server: (server is leader) != (role == "leader"))
    with etcd.Client(servers[0]) as busy, etcd.Client(servers[1]) as other:
        for first in range(0, KEYS, PER_TXN):
            busy.txn(success=[put(b"k%05d" % number) for number in range(first, first + PER_TXN)])
        lease = other.grant(TTL).ID

        short = begin_long_entry(busy, other, b"short", SHORT)
        other.put(b"behind", b"")
        expect(len(short.result().responses) == SHORT + 1, "the transaction's response is incomplete")
        expect(busy.get(b"behind").kvs, "the member does not go on after the entry")

        endless = begin_long_entry(busy, other, b"endless", ENDLESS)
        for number in range(20):
            other.put(b"meanwhile", b"%d" % number)
            expect(other.get(b"meanwhile").kvs[0].value == b"%d" % number, "a read is stale")
        if role == "follower":
            expect(busy.keep_alive(lease).TTL == TTL, "the busy follower does not pass on a renewal")
        expect(not endless.done(), "the entry has ended too soon to prove anything")
    for server in servers:
        server.kill()
        server.check_log()


def run(scratch):
    etcd.side_by_side([(role, lambda role=role: check(scratch, role)) for role in ("leader", "follower")])


etcd.main(run)
