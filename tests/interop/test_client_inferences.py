"""What client libraries conclude from etcd's responses holds with ours, too."""
import pytest
from harness import raw_http2 as h2
from harness.client import range_op, rpc
from harness.programs import ETCD35, OURS
from harness.waiting import wait_for


@pytest.fixture(params=[OURS, ETCD35])
def release(request):
    return request.param


@pytest.mark.quick
def test_a_watch_that_resumes_after_each_header_gets_every_event(sandbox, release):
    """Node's etcd3, APISIX and etcd's grpc-proxy resume there."""
    client = sandbox.member(release=release).start().client
    written = [client.put(b"key", bytes(300_000)).header.revision for _ in range(20)]

    seen, start = [], written[0]
    while start <= written[-1]:
        stream = client.watch_once(rpc.WatchCreateRequest(key=b"key", start_revision=start))
        response = next(response for response in stream if response.events)
        stream.cancel()
        seen += [event.kv.mod_revision for event in response.events]
        start = response.header.revision + 1
    assert seen == written


def test_a_range_without_values_shows_which_keys_have_a_lease(sandbox, release):
    client = sandbox.member(release=release).start().client
    first, second = (client.grant(600).ID for _ in range(2))
    earlier = client.put(b"a", lease=first).header.revision
    client.put(b"a", lease=second)
    client.put(b"b")

    for order in rpc.RangeRequest.NONE, rpc.RangeRequest.DESCEND:
        assert {kv.key: kv.lease for kv in client.everything(keys_only=True, sort_order=order).kvs} == {b"a": second, b"b": 0}
        assert [kv.lease for kv in client.everything(keys_only=True, sort_order=order, revision=earlier).kvs] == [first]
    assert client.txn(success=[range_op(b"a", keys_only=True)]).responses[0].response_range.kvs[0].lease == second


def test_a_lease_that_was_just_renewed_has_less_than_its_ttl_left(sandbox, release):
    client = sandbox.member(release=release).start().client
    lease = client.grant(90).ID
    for renewal, left in [(client.later("renew", ID=lease), client.later("time_to_live", ID=lease)) for _ in range(200)]:
        renewal.result()
        assert left.result().TTL < 90


def test_headers_do_not_show_the_terms_of_failed_elections(sandbox, release):
    """Patroni remembers the highest term, and would refuse the healthy members."""
    alone, other = sandbox.cluster([release] * 2, "--pre-vote=false", "--election-timeout=500").start()
    other.kill()

    def term_after_an_election():
        alone.wait_for_log("became candidate", times=alone.log().count("became candidate") + 1)
        return alone.client.get(b"key", serializable=True).header.raft_term
    assert len({term_after_an_election() for _ in range(3)}) == 1


def test_a_stream_with_too_many_unread_responses_ends_so_that_clients_resume(member):
    """The Go client and jetcd give up all their watches at any other code."""
    create = rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=b"a")).SerializeToString()
    batch = h2.grpc_message(create) * 1000  # a client library would take seconds to send as many as are needed
    with h2.Raw(member) as raw:
        def has_ended():
            return member.metric("grpc_server_handled_total", grpc_method="Watch", default=0)

        raw.send(h2.frame(h2.HEADERS, h2.END_HEADERS, 1, h2.request_headers(b"/etcdserverpb.Watch/Watch")))
        for sent in range(1000, 200_000, 1000):
            raw.send(h2.frame(h2.DATA, 0, 1, batch))
            wait_for("it has taken the batch", lambda sent=sent: member.metric("etcd_debugging_mvcc_watcher_total") >= sent or has_ended())
            if has_ended():
                break

        raw.send(b"".join(h2.frame(h2.WINDOW_UPDATE, 0, stream, (1 << 30).to_bytes(4, "big")) for stream in (0, 1)))
        trailers = next(payload for kind, flags, _, payload in raw.frames(30) if kind == h2.HEADERS and flags & h2.END_STREAM)
    assert b"\x0214" in trailers, "grpc-status is Unavailable"
