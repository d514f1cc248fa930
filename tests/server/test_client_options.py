"""The effects of the options for clients and their connections."""
import json
import struct
import time

import pytest
from harness.certificates import Security
from harness.client import put_op, refusal, rpc
from harness.raw_http2 import ACK, GOAWAY, PING, SETTINGS, Raw, frame
from harness.threads import threads_named
from harness.waiting import LIMIT, wait_for
from http2_calls import begin


@pytest.fixture(scope="module")
def tuned(module_sandbox):
    return module_sandbox.member(
        "--max-txn-ops=2", "--max-request-bytes=2000", "--io-threads=2", "--max-cluster-version=3.6",
        "--max-concurrent-streams=7", "--watch-progress-notify-interval=100ms", "--enable-grpc-gateway=false",
        "--grpc-keepalive-min-time=1ms", name="tuned").start()


@pytest.mark.quick
def test_max_txn_ops(tuned):
    puts = [put_op(key) for key in (b"a", b"b", b"c")]
    tuned.client.txn(success=puts[:2])
    assert refusal(tuned.client.txn, success=puts).details() == "etcdserver: too many operations in txn request"


@pytest.mark.quick
def test_max_request_bytes(tuned):
    tuned.client.put(b"k", b"v" * 1500)
    assert refusal(tuned.client.put, b"k", b"v" * 3000).details() == "etcdserver: request is too large"


@pytest.mark.quick
def test_the_name_and_the_urls_are_published(tuned):
    listed, = tuned.client.member_list_().members
    assert (listed.name, listed.clientURLs, listed.peerURLs) == ("tuned", [tuned.endpoint], [tuned.peer_url])


@pytest.mark.quick
def test_an_idle_watch_is_told_the_progress(tuned):
    create = rpc.WatchCreateRequest(key=b"w", progress_notify=True)
    watch = tuned.client.watch([rpc.WatchRequest(create_request=create)], LIMIT)
    assert next(watch).created and not next(watch).events
    watch.cancel()


@pytest.mark.quick
def test_io_threads(tuned):
    assert len(threads_named(tuned.pid, "etcd-io")) == 2 + 2  # one more each for the log and the other members


@pytest.mark.quick
def test_max_cluster_version(tuned):
    wait_for("version 3.6", lambda: json.loads(tuned.http("/version").text)["etcdcluster"] == "3.6.0")


@pytest.mark.quick
def test_the_gateway_can_be_switched_off(tuned):
    assert tuned.http("/v3/kv/range").status == 404
    assert tuned.http("/v3/kv/put", {"key": "Zm9v"}).status == 404


@pytest.mark.quick
def test_max_concurrent_streams_is_announced(tuned):
    with Raw(tuned) as raw:
        settings = next(payload for kind, _, _, payload in raw.frames(LIMIT) if kind == SETTINGS)
    assert dict(struct.iter_unpack(">HI", settings))[3] == 7


def test_a_client_that_answers_no_ping_is_dropped(sandbox):
    with Raw(sandbox.member("--grpc-keepalive-interval=1s", "--grpc-keepalive-timeout=1s").start()) as raw:
        raw.send(begin(1, b"Watch/Watch"))
        kinds = [kind for kind, *_ in raw.frames(15)]  # less than the default of the timeout
    assert PING in kinds and kinds[-1] == "closed"


def test_a_timeout_of_zero_leaves_the_interval_at_its_default_as_in_etcd(sandbox):
    with Raw(sandbox.member("--grpc-keepalive-interval=1s", "--grpc-keepalive-timeout=0").start()) as raw:
        raw.send(begin(1, b"Watch/Watch"))
        assert PING not in [kind for kind, *_ in raw.frames(2)]


def accepts_twelve_pings(member):
    """Each waits for the answer to the one before, or a member that is held up would read several at once."""
    with Raw(member) as raw:
        raw.send(begin(1, b"Watch/Watch"))
        answers = (kind for kind, flags, *_ in raw.frames(60) if kind in ("closed", GOAWAY) or (kind, flags) == (PING, ACK))
        for _ in range(12):
            if not raw.send(frame(PING, 0, 0, b"12345678")) or next(answers) != PING:
                return False
            time.sleep(0.02)
    return True


def test_frequent_pings_end_a_connection_unless_they_are_allowed(member, tuned):
    assert not accepts_twelve_pings(member)
    assert accepts_twelve_pings(tuned)


def test_only_clients_with_an_allowed_name_are_served(sandbox, certificates):
    own = certificates.server
    alice, bob = (certificates.authority.issue(name) for name in ("alice", "bob"))
    security = Security(certificates.authority, own, alice)
    member = sandbox.member("--client-cert-allowed-cn=alice,carol", f"--client-cert-file={own.certificate}",
                            f"--client-key-file={own.key}", security=security).start()
    member.ctl("put", "k", "v")
    refusal(member.connect(credentials=security.credentials(bob)).put, b"k")
    member.wait_for_log("client certificate authentication failed")
