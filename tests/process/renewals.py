#!/usr/bin/python3
"""Many renewals on one LeaseKeepAlive stream: they wait for the other members together, not one after another, and are answered in
order. This must hold at the leader, at a follower, through the gateway and through the proxy. Leaders of other releases are tried if
ETCD35_BIN or OLD_RELEASE_BIN names their folder.

RENEWALS_ROUND_TRIP=20 measures the rate instead, with that many milliseconds from one member to another and back (needs root).
"""
import sys

sys.dont_write_bytecode = True

import functools
import http.client
import json
import os
import socket
import struct
import time

import auth_client
import etcd
import network
from clusters import Cluster, wait_for
from etcd import expect, grpc, rpc
from proxies import Proxy, metric_of
from raw_http2 import DATA, END_HEADERS, HEADERS, WINDOW_UPDATE, Raw, frame, grpc_message, request_headers
from relay import Relay

PATH = "/etcdserverpb.Lease/LeaseKeepAlive"
ROUND_TRIP = etcd.setting("RENEWALS_ROUND_TRIP", 0)
WINDOW = 4096
TTL = 600
LEASES = range(1, 101)
TAKEN = ("grpc_server_msg_received_total", '"LeaseKeepAlive"')
FLAGS = ["--bcrypt-cost=4"]


def mixture(count):
    """IDs of which every other one is a lease. The rest are unknown, and differ from each other."""
    return [LEASES[number % len(LEASES)] if number % 2 else 1000 + number for number in range(count)]


def request(lease):
    return rpc.LeaseKeepAliveRequest(ID=lease).SerializeToString()


def renew(client, ids, metadata=(), last=()):
    """Sends the requests and closes the client's half of the stream."""
    method = client.channel.stream_stream(PATH, response_deserializer=rpc.LeaseKeepAliveResponse.FromString)
    return method(iter([*map(request, ids), *last]), timeout=120, metadata=metadata)


def expect_answers(what, found, ids):
    wanted = [(lease, TTL if lease in LEASES else 0) for lease in ids]
    wrong = next((pair for pair in zip(found, wanted, strict=False) if pair[0] != pair[1]), None)
    expect(found == wanted, f"{what}: {len(found)} answers to {len(wanted)} requests; the first wrong one and the right one: {wrong}")


def expect_stream(what, stream, ids, code=grpc.StatusCode.OK):
    found = []
    try:
        found.extend((answer.ID, answer.TTL) for answer in stream)
    except grpc.RpcError as error:
        expect(error.code() == code, f"{what}: {error}")
    expect(stream.code() == code, f"{what}: {stream.code()}")
    expect_answers(what, found, ids)


def taken(server):
    return metric_of(server, *TAKEN)


def renewed(server):
    return metric_of(server, "etcd_debugging_lease_renewed_total ")


def grant_all(server):
    with etcd.Client(server) as client:
        for lease in LEASES:
            client.grant(TTL, lease)


def renew_by_json(server, ids):
    connection = http.client.HTTPConnection("127.0.0.1", server.port, timeout=120)
    connection.request("POST", "/v3/lease/keepalive", "".join(f'{{"ID":{lease}}}' for lease in ids))
    return connection


class Listening(Relay):
    """Remembers what a member's peer port receives."""

    def __init__(self, port):
        self.heard = []
        super().__init__(port)

    def read(self, source):
        data = super().read(source)
        self.heard.append(data)
        return data

    def reaches_member(self):
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.to)) == 0

    def posts(self, path):
        return sum(data.count(b"POST %s " % path) for data in self.heard)


def cluster_led_by(scratch, name, program):
    """Returns the cluster, whose first member leads, and the relay in front of that member."""
    cluster = Cluster(scratch, {f"{name}1": program, f"{name}2": etcd.OURS, f"{name}3": etcd.OURS}, flags=FLAGS)
    first = cluster.servers[0]
    relay = Listening(first.peer_port)
    first.flags.append(f"--initial-advertise-peer-urls={relay.url}")
    for server in cluster.servers:
        server.initial_cluster = server.initial_cluster.replace(first.peer_url, relay.url)
    first.spawn()
    wait_for("the first member listens", relay.reaches_member)
    for server in cluster.servers[1:]:
        server.spawn()
    cluster.wait_for_leader()
    cluster.move_leader(first)
    grant_all(first)
    return cluster, relay


def followers_forward(cluster, relay, is_ours):
    ids = mixture(1000)
    with etcd.Client(cluster.servers[1]) as client:
        expect_stream("at a follower", renew(client, ids), ids)
    single, shared = relay.posts(b"/leases"), relay.posts(b"/leases/renewals")
    expect(shared > 0 if is_ours else shared == 0 and single > 0, f"{single} POSTs of etcd's, {shared} of ours")


def windows_fill(cluster):
    """While the leader has no quorum, it takes one window from each stream, and renews nothing."""
    leader, _ = cluster.wait_for_leader()
    others = [server for server in cluster.servers if server is not leader]
    ids, before, renewed_before = mixture(WINDOW + 500), taken(leader), renewed(leader)
    with etcd.Client(leader) as client:
        for server in others:
            cluster.freeze(server)
        by_json = renew_by_json(leader, ids)
        wait_for("a window by JSON", lambda: taken(leader) >= before + WINDOW)
        canceled = renew(client, ids[:100])
        wait_for("another stream", lambda: taken(leader) >= before + WINDOW + 100)
        canceled.cancel()
        expect(taken(leader) == before + WINDOW + 100, f"{taken(leader) - before} requests were taken")
        expect(renewed(leader) == renewed_before, "a leader without a quorum renews")
        for server in others:
            cluster.thaw(server)
        results = [json.loads(line)["result"] for line in by_json.getresponse()]
        expect_answers("by JSON", [(int(result["ID"]), int(result.get("TTL", 0))) for result in results], ids)
        expect_stream("a malformed request", renew(client, ids[:300], last=[b"\xff\xff", request(1)]), ids[:300], grpc.StatusCode.INTERNAL)


def the_proxy_keeps_the_order(cluster, scratch):
    """It asks once for two clients, so it gets the second client's second answer before its first one."""
    member = cluster.servers[1]
    proxy, ids = Proxy(scratch, "proxy", [member.endpoint]), mixture(WINDOW + 500)
    with etcd.Client(proxy) as client:
        cluster.freeze(member)
        first = renew(client, [1])
        wait_for("the first client is taken", lambda: proxy.metric(*TAKEN) == 1)
        second = renew(client, [2, 1, *ids])
        wait_for("a window of the second client is taken", lambda: proxy.metric(*TAKEN) == 1 + WINDOW)
        cluster.thaw(member)
        expect_stream("the first client of the proxy", first, [1])
        expect_stream("the second client of the proxy", second, [2, 1, *ids])


def the_leader_hangs(cluster):
    """What a follower has sent to it goes to the next leader, without an error for the client."""
    leader, _ = cluster.wait_for_leader()
    follower = next(server for server in cluster.servers if server is not leader)
    ids, before = mixture(2000), taken(follower)
    with etcd.Client(follower) as client:
        cluster.freeze(leader)
        stream, canceled = renew(client, ids), renew(client, ids[:500])
        wait_for("both streams are taken", lambda: taken(follower) >= before + 2500)
        canceled.cancel()
        expect_stream("with a new leader", stream, ids)
    cluster.thaw(leader)


def permissions_are_checked_in_order(cluster):
    leader, _ = cluster.wait_for_leader()
    with auth_client.User(leader) as nobody, etcd.Client(leader) as client:
        nobody.add_user("alice", "secret")
        client.put(b"not hers", b"", lease=LEASES[-1])
    auth_client.enable(leader).close()
    for server in cluster.servers:
        with auth_client.as_user(server, "alice", "secret") as alice:
            expect_stream(f"alice at {server.name}", renew(alice, LEASES[:-1], alice.metadata, last=[request(LEASES[-1]), request(1)]),
                          LEASES[:-1], grpc.StatusCode.PERMISSION_DENIED)


def ours(scratch):
    cluster, relay = cluster_led_by(scratch, "m", etcd.OURS)
    followers_forward(cluster, relay, is_ours=True)
    windows_fill(cluster)
    the_proxy_keeps_the_order(cluster, scratch)
    the_leader_hangs(cluster)
    permissions_are_checked_in_order(cluster)
    cluster.stop()


def a_slow_round_is_waited_for(scratch):
    """A renewal that the leader gave back would no longer keep its lease from ending."""
    cluster = Cluster(scratch, {f"slow{number}": etcd.OURS for number in range(3)}, flags=["--election-timeout=5000"])
    cluster.start()
    leader, _ = cluster.wait_for_leader()
    others = [server for server in cluster.servers if server is not leader]
    with etcd.Client(leader) as client:
        client.grant(TTL, 1)
    shared, single = (http.client.HTTPConnection("127.0.0.1", leader.peer_port, timeout=60) for _ in range(2))
    for server in others:
        cluster.freeze(server)
    shared.request("POST", "/leases/renewals", struct.pack(">q", 1))
    single.request("POST", "/leases", request(1))
    expect(single.getresponse().status == 408, "etcd's POST is not given back")
    for server in others:
        cluster.thaw(server)
    expect(shared.getresponse().read() == struct.pack(">q", TTL), "the renewal was given back")
    for server in cluster.servers:
        server.kill()


def other_leader(scratch, name, folder):
    cluster, relay = cluster_led_by(scratch, name, os.path.join(folder, "etcd"))
    followers_forward(cluster, relay, is_ours=False)
    for server in cluster.servers[1:]:
        server.stop()


def rate(server, seconds=5):
    """Renewals a second. Hand-made HTTP/2, because python's gRPC would be the limit."""
    requests = b"".join(grpc_message(request(lease)) for lease in LEASES) * 10
    most, received, size = 2**31 - 1, 0, None
    with Raw(server, settings=struct.pack(">HI", 4, most)) as raw:
        raw.send(frame(WINDOW_UPDATE, 0, 0, struct.pack(">I", most - 65535)) + frame(HEADERS, END_HEADERS, 1, request_headers(PATH.encode())))
        windows, begun = {0: 65535, 1: 65535}, time.monotonic()
        for kind, _, stream, payload in raw.frames(seconds):
            if kind == WINDOW_UPDATE:
                windows[stream] += struct.unpack(">I", payload)[0]
            if kind == DATA:
                received, size = received + len(payload), size or 5 + int.from_bytes(payload[1:5], "big")
            while min(windows.values()) >= len(requests) and raw.send(frame(DATA, 0, 1, requests)):
                windows = {number: window - len(requests) for number, window in windows.items()}
        return received / (size or 1) / (time.monotonic() - begun)


def measure(scratch):
    if reason := network.available(slow=True):
        etcd.skip(reason)
    cluster = Cluster(scratch, {f"m{number}": etcd.OURS for number in range(3)}, network=network.Network(scratch, slow=True))
    cluster.start()
    leader, _ = cluster.wait_for_leader()
    follower = next(server for server in cluster.servers if server is not leader)
    grant_all(leader)
    cluster.network.delay(ROUND_TRIP / 2)
    for name, server in ("the leader", leader), ("a follower", follower), ("a proxy of it", Proxy(scratch, "proxy", [follower.endpoint])):
        print(f"{rate(server):.0f} renewals a second on one stream to {name}", flush=True)


def run(scratch):
    if ROUND_TRIP:
        measure(scratch)
        return
    checks = [("a leader of ours", lambda: ours(scratch)), ("a slow round", lambda: a_slow_round_is_waited_for(scratch))]
    for variable in "ETCD35_BIN", "OLD_RELEASE_BIN":
        if os.environ.get(variable):
            checks.append((f"a leader in {variable}", functools.partial(other_leader, scratch, variable, os.environ[variable])))
        else:
            print(f"not tried: a leader in {variable}", flush=True)
    etcd.side_by_side(checks)


etcd.main(run)
