"""Many renewals on one LeaseKeepAlive stream wait for the other members together, not one after another, and are answered in
order: at the leader, at a follower, through the gateway and through the proxy."""
import concurrent.futures
import contextlib
import json
import struct
import threading
import time

import pytest
from harness import users
from harness.client import grpc, rpc
from harness.member import Proxy
from harness.programs import ETCD35, OURS
from harness.raw_http2 import DATA, END_HEADERS, HEADERS, WINDOW_UPDATE, Raw, frame, grpc_message, request_headers
from harness.relay import Relay
from harness.waiting import holds_for, wait_for
from harness.wire import message

PATH = "/etcdserverpb.Lease/LeaseKeepAlive"
WINDOW = 4096
TTL = 600
LEASES = range(1, 101)
CONNECTIONS = 256  # from a follower to its leader


class Listening(Relay):
    """Remembers what a member's peer port receives. While somebody has `holding`, the answers to requests wait."""

    def __init__(self, port):
        self.heard, self.holding = [], threading.Lock()
        super().__init__(port, deaf=False)

    def read(self, source):
        self.heard.append(data := super().read(source))
        with self.holding if data.startswith(b"HTTP/1.1 ") else contextlib.nullcontext():
            return data

    def posts(self, path):
        return sum(data.count(b"POST %s " % path) for data in self.heard)


def with_leases(cluster):
    """The first member leads."""
    cluster.start().move_leader(cluster[0])
    for grant in [cluster[0].client.later("grant_", TTL=TTL, ID=lease) for lease in LEASES]:
        grant.result()
    return cluster


def overheard(sandbox, release, *flags):
    """Returns a cluster that this release leads, and the relay in front of the leader."""
    cluster = sandbox.cluster([release, OURS, OURS], *flags)
    relay = Listening(cluster[0].peer_port)
    sandbox.defer(relay.close)
    cluster[0].flags.append(f"--initial-advertise-peer-urls={relay.url}")
    for member in cluster:
        member.initial_cluster = member.initial_cluster.replace(cluster[0].peer_url, relay.url)
    return with_leases(cluster), relay


@pytest.fixture(scope="module")
def shared(module_sandbox):
    return overheard(module_sandbox, OURS, "--election-timeout=10000")  # the leader outlasts each freeze


@pytest.fixture
def cluster(shared):
    cluster, _ = shared
    cluster.move_leader(cluster[0])
    return cluster


@pytest.fixture
def relay(shared):
    _, relay = shared
    relay.heard.clear()
    return relay


@contextlib.contextmanager
def frozen(*members):
    for member in members:
        member.freeze()
    try:
        yield
    finally:
        for member in members:
            member.thaw()


def mixture(count):
    """IDs of which every other one is a lease. The rest are unknown, and differ from each other."""
    return [LEASES[number % len(LEASES)] if number % 2 else 1000 + number for number in range(count)]


def renew(client, ids):
    """Sends the requests, bytes as they are, and closes the client's half of the stream."""
    method = client.channel.stream_stream(PATH, response_deserializer=rpc.LeaseKeepAliveResponse.FromString)
    return method((one if isinstance(one, bytes) else message({1: one}) for one in ids), timeout=120, metadata=client.metadata)


def answers_to(ids):
    return [(lease, TTL if lease in LEASES else 0) for lease in ids]


def check_stream(stream, ids, code=grpc.StatusCode.OK):
    found = []
    with contextlib.suppress(grpc.RpcError):
        found.extend((answer.ID, answer.TTL) for answer in stream)
    assert stream.code() == code
    assert found == answers_to(ids)


def taken(server):
    path = "/proxy/metrics" if isinstance(server, Proxy) else "/metrics"
    return server.metric("grpc_server_msg_received_total", path=path, grpc_method="LeaseKeepAlive", default=0)


def wait_until_taken(server, count):
    """Python sends them one by one, which has no time limit as long as it gets on."""
    while (so_far := taken(server)) < count:
        wait_for(f"{server} takes more than {so_far} of {count} renewals", lambda before=so_far: taken(server) > before, pause=0.1)
        time.sleep(0.1)
    assert so_far == count


@pytest.mark.quick
@pytest.mark.parametrize("streams", [1, 100])
def test_a_follower_asks_the_leader_in_two_rounds_for_the_renewals_of_its_streams(cluster, relay, streams):
    leader, follower, _ = cluster
    ids, before = mixture(1000 // streams), taken(follower)
    with frozen(leader):
        begun = [renew(follower.client, ids) for _ in range(streams)]
        wait_until_taken(follower, before + 1000)
    for stream in begun:
        check_stream(stream, ids)
    # When all connections are taken, the rest go in one POST.
    assert 0 < relay.posts(b"/leases/renewals") <= CONNECTIONS + 1


def test_a_follower_asks_a_leader_of_another_release_in_etcds_way(sandbox):
    cluster, relay = overheard(sandbox, ETCD35, "--election-timeout=3000")
    ids = mixture(1000)
    check_stream(renew(cluster[1].client, ids), ids)
    assert relay.posts(b"/leases/renewals") == 0
    assert relay.posts(b"/leases") > 0


def test_a_leader_without_a_quorum_takes_one_window_from_each_stream_and_renews_nothing(cluster):
    leader, *others = cluster
    ids, before, renewed = mixture(WINDOW + 500), taken(leader), leader.metric("etcd_debugging_lease_renewed_total")
    with concurrent.futures.ThreadPoolExecutor() as pool, frozen(*others):
        by_json = pool.submit(leader.http, "/v3/lease/keepalive", "".join(f'{{"ID":{lease}}}' for lease in ids))
        wait_until_taken(leader, before + WINDOW)
        canceled = renew(leader.client, ids[:100])
        wait_until_taken(leader, before + WINDOW + 100)
        canceled.cancel()
        assert leader.metric("etcd_debugging_lease_renewed_total") == renewed
    results = [json.loads(line)["result"] for line in by_json.result().text.splitlines()]
    assert [(int(result["ID"]), int(result.get("TTL", 0))) for result in results] == answers_to(ids)


@pytest.mark.quick
def test_the_requests_before_a_malformed_one_are_answered(cluster):
    ids = mixture(300)
    check_stream(renew(cluster[0].client, [*ids, b"\xff\xff", 1]), ids, grpc.StatusCode.INTERNAL)


def test_the_proxy_keeps_the_order(sandbox, cluster):
    """It asks once for two clients, so it gets the second client's second answer before its first one."""
    proxy, ids = sandbox.proxy([cluster[1].endpoint]).start(), [2, 1, *mixture(WINDOW + 500)]
    with frozen(cluster[1]):
        first = renew(proxy.client, [1])
        wait_until_taken(proxy, 1)
        second = renew(proxy.client, ids)
        wait_until_taken(proxy, 1 + WINDOW)
    check_stream(first, [1])
    check_stream(second, ids)


def test_a_slow_round_is_waited_for(cluster):
    """A renewal that the leader gave back would no longer keep its lease from ending."""
    leader, *others = cluster
    with concurrent.futures.ThreadPoolExecutor() as pool, frozen(*others):
        ours = pool.submit(leader.http, "/leases/renewals", struct.pack(">q", 1), port=leader.peer_port)
        assert leader.http("/leases", message({1: 1}), port=leader.peer_port).status == 408
        holds_for("ours still waits, although it may have come a little later", lambda: not ours.done(), 0.3)
    assert ours.result().text == struct.pack(">q", TTL).decode()


def test_what_was_sent_to_a_leader_that_hangs_goes_to_the_next_one(sandbox):
    leader, follower, _ = with_leases(sandbox.cluster())
    ids = mixture(2000)
    with frozen(leader):
        stream, canceled = renew(follower.client, ids), renew(follower.client, ids[:500])
        wait_until_taken(follower, 2500)
        canceled.cancel()
        check_stream(stream, ids)


def test_permissions_are_checked_in_order(sandbox):
    cluster = with_leases(sandbox.cluster(3, "--bcrypt-cost=4", "--election-timeout=3000"))
    users.User(cluster[0]).add_user("alice", "secret")
    cluster[0].client.put(b"not hers", lease=LEASES[-1])
    users.enable(cluster[0])
    for member in cluster:
        alice = users.as_user(member, "alice", "secret")
        check_stream(renew(alice, [*LEASES, 1]), LEASES[:-1], grpc.StatusCode.PERMISSION_DENIED)


def test_permissions_are_checked_before_a_deposed_leader_forwards_a_renewal(sandbox):
    leader, *followers = cluster = sandbox.cluster(3, "--bcrypt-cost=4")
    leader.flags.append("--election-timeout=50000")  # its request timeout then outlasts the restart of the others
    with_leases(cluster)
    users.User(leader).add_user("alice", "secret")
    leader.client.put(b"not hers", lease=LEASES[-1])
    users.enable(leader)
    alice = users.as_user(leader, "alice", "secret")
    for member in followers:
        member.kill()
    stream = renew(alice, LEASES[-1:])
    leader.wait_for_log("waiting for ReadIndex response took too long")
    leader.freeze()
    for member in followers:
        member.spawn()
    followers[0].wait_until_ready()
    leader.thaw()
    check_stream(stream, [], grpc.StatusCode.PERMISSION_DENIED)


def rate(server, seconds=5):
    """Renewals a second. Hand-made HTTP/2, because Python's gRPC would be the limit."""
    requests = b"".join(grpc_message(message({1: lease})) for lease in LEASES) * 10
    most, received, size = 2**31 - 1, 0, None
    with Raw(server, settings=struct.pack(">HI", 4, most)) as raw:
        raw.send(frame(WINDOW_UPDATE, 0, 0, struct.pack(">I", most - 65535)))
        raw.send(frame(HEADERS, END_HEADERS, 1, request_headers(PATH.encode())))
        windows, begun = {0: 65535, 1: 65535}, time.monotonic()
        for kind, _, stream, payload in raw.frames(seconds):
            if kind == WINDOW_UPDATE:
                windows[stream] += struct.unpack(">I", payload)[0]
            if kind == DATA:
                received, size = received + len(payload), size or 5 + int.from_bytes(payload[1:5], "big")
            while min(windows.values()) >= len(requests) and raw.send(frame(DATA, 0, 1, requests)):
                windows = {number: window - len(requests) for number, window in windows.items()}
        return received / (size or 1) / (time.monotonic() - begun)


@pytest.mark.soak
@pytest.mark.timed
def test_one_stream_gets_many_renewals_in_each_round_trip(sandbox):
    cluster, round_trip = with_leases(sandbox.cluster(network=sandbox.network(slow=True))), 0.02
    cluster.network.delay(1000 * round_trip / 2)
    rates = {server: rate(server) for server in (cluster[0], cluster[1], sandbox.proxy([cluster[1].endpoint]).start())}
    print(f"renewals a second at the leader, a follower and its proxy: {rates}")
    assert min(rates.values()) * round_trip >= 20


def test_a_renewal_does_not_claim_a_revision_that_came_after_it(cluster, relay):
    leader, follower, _ = cluster
    lease, renewed = leader.client.grant(TTL).ID, leader.metric("etcd_debugging_lease_renewed_total")
    with relay.holding:
        stream = renew(follower.client, [lease])
        wait_for("the leader has renewed it", lambda: leader.metric("etcd_debugging_lease_renewed_total") > renewed)
        leader.client.put(b"leased", lease=lease)
        revoked_at = leader.client.revoke(lease).header.revision
        assert follower.client.revision() == revoked_at
    answer, = stream
    assert answer.TTL == TTL
    assert answer.header.revision < revoked_at


def test_a_follower_tries_each_url_of_the_leader(sandbox):
    leader, follower = with_leases(sandbox.cluster(2))
    closed = f"http://127.0.0.10:{sandbox.port()}"
    assert closed < leader.peer_url  # members sort the URLs
    leader.ctl("member", "update", f"{leader.id():x}", f"--peer-urls={closed},{leader.peer_url}")
    follower.wait_for_log("updated remote peer")
    check_stream(renew(follower.client, LEASES), LEASES)
