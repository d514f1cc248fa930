"""A member that has to stop finishes what it has accepted, and does not wait for work that nobody needs any more."""
import os
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness.client import refusal, rpc
from harness.ports import free_port
from harness.raw_http2 import (
    ACK,
    DATA,
    END_HEADERS,
    END_STREAM,
    GOAWAY,
    HEADERS,
    SETTINGS,
    WINDOW_UPDATE,
    Raw,
    frame,
    grpc_message,
    request_headers,
)
from harness.waiting import LIMIT, wait_for
from harness.wire import message


@pytest.mark.timed
@pytest.mark.parametrize("role", ["leader", "follower"])
def test_a_write_that_arrives_after_the_last_goaway_is_finished(cluster, role):
    member = cluster.leader() if role == "leader" else cluster.followers()[0]
    with Raw(member) as raw:
        raw.send(frame(HEADERS, END_HEADERS, 1, request_headers(b"/etcdserverpb.KV/Put")))
        wait_for("the call has begun", lambda: member.metric("grpc_server_started_total", grpc_method="Put"))
        member.process.terminate()
        assert any(kind == GOAWAY and payload[:4] == b"\0\0\0\1" for kind, _, _, payload in raw.frames())
        raw.send(frame(DATA, END_STREAM, 1, grpc_message(message({1: b"late"}))))
        assert any(kind == DATA for kind, *_ in raw.frames())
    member.stopped()
    assert cluster.leader().client.get(b"late").kvs


@pytest.mark.timed
def test_requests_that_wait_for_a_slow_quorum_outlast_the_watches(sandbox):
    cluster = sandbox.cluster(1, "--election-timeout=20000", "--raft-read-timeout=1h").start()
    leader, member = cluster[0], cluster.join()
    client = member.connect()
    with Raw(member) as watcher, ThreadPoolExecutor() as pool:
        watcher.send(frame(HEADERS, END_HEADERS, 1, request_headers(b"/etcdserverpb.Watch/Watch")))
        leader.freeze()
        put, get = pool.submit(client.put, b"key"), pool.submit(client.get, b"key")
        json_put = pool.submit(member.http, "/v3/kv/put", body='{"key": "YQ=="}', method="POST")
        wait_for("they wait", lambda: member.metric("etcd_server_proposals_pending") == 2)
        member.process.terminate()
        watcher.expect_closed("the watch")
        leader.thaw()
        assert put.result().header.revision and get.result().header.revision and json_put.result().status == 200
    member.stopped()


@pytest.mark.timed
@pytest.mark.parametrize(("round_trip", "seconds_to_read", "arrives"), [(0, 2, True), (0, 60, False), (0.2, 2.5, True)])
def test_a_stop_waits_for_a_long_list_only_if_it_can_arrive_in_time(sandbox, round_trip, seconds_to_read, arrives):
    """Other clients are served meanwhile, since they may know only this member. A distant reader starts slowly."""
    member, size, received = sandbox.member().start(), 2000000, 0
    member.client.fill((key, bytes(size // 2)) for key in (b"a", b"b"))
    with Raw(member) as raw:
        time.sleep(round_trip)
        raw.send(frame(SETTINGS, ACK, 0) + frame(HEADERS, END_HEADERS, 1, request_headers(b"/etcdserverpb.KV/Range")) +
                 frame(DATA, END_STREAM, 1, grpc_message(message({1: b"a", 2: b"c"}))))
        for piece in (len(payload) for kind, _, _, payload in raw.frames(LIMIT) if kind == DATA):
            if not received:
                member.process.terminate()
                began = time.monotonic()
                time.sleep(8 * round_trip)
            received += piece
            if arrives and received - piece < size // 2 <= received:
                member.connect().put(b"bystander")
            time.sleep(max(0, began + seconds_to_read * received / size - time.monotonic()))
            raw.send(b"".join(frame(WINDOW_UPDATE, 0, stream, piece.to_bytes(4, "big")) for stream in (0, 1)))
    member.stopped()
    if arrives:
        assert received > size
    else:
        assert received < 65535 + 4 * size / seconds_to_read  # the first window, and less than the stop's five seconds


@pytest.mark.timed
def test_a_removed_member_answers_the_write_that_it_cannot_finish(sandbox):
    cluster = sandbox.cluster(3, "--strict-reconfig-check=false").start()
    member = cluster.followers()[0]
    with Raw(member) as raw:
        raw.send(frame(HEADERS, END_HEADERS, 1, request_headers(b"/etcdserverpb.KV/Put")))
        wait_for("the call has begun", lambda: member.metric("grpc_server_started_total", grpc_method="Put"))
        cluster.leader().client.member_remove(ID=member.id())
        assert any(kind == GOAWAY for kind, *_ in raw.frames())
        raw.send(frame(DATA, END_STREAM, 1, grpc_message(message({1: b"late"}))))
        assert any(kind == HEADERS for kind, *_ in raw.frames())
    assert member.ended() == 0


def test_a_member_that_learns_of_its_removal_during_the_initial_check_ends(sandbox):
    """One member tells of the removal, while the check waits for the hash of a frozen one."""
    cluster = sandbox.cluster(3, "--strict-reconfig-check=false").start()
    removed, teller, frozen = cluster
    removed_id = removed.id()
    removed.stop()
    cluster.remove(removed, on=teller, member_id=removed_id)
    frozen.freeze()
    removed.spawn("--feature-gates=InitialCorruptCheck=true").wait_for_log("permanently removed")
    frozen.thaw()
    assert removed.ended() == 0


def test_a_leader_does_not_wait_for_a_successor_that_has_ended(sandbox):
    cluster = sandbox.cluster(1, "--election-timeout=50000", "--raft-read-timeout=1h").start()  # longer than the test waits
    leader, successor = cluster[0], cluster.join()
    successor.freeze()
    leader.process.terminate()
    leader.wait_for_log("leadership transfer starting")
    successor.kill()
    leader.stopped()
    assert leader.records("leadership transfer failed")


@pytest.mark.timed
@pytest.mark.parametrize(("size", "role"), [(1, "leader"), (3, "leader"), (3, "follower")])
def test_a_stop_takes_the_calls_that_wait_for_a_lock_or_an_election_out_of_their_queues(sandbox, size, role):
    cluster = sandbox.cluster(size).start()
    member = cluster.leader() if role == "leader" else cluster.followers()[0]
    client = member.connect()  # stop() closes member.client, which would cancel the calls
    client.put(b"name/first")
    calls = [client.channel.unary_unary(path).future(message({1: b"name", 2: client.grant(600).ID}))
             for path in ("/v3lockpb.Lock/Lock", "/v3electionpb.Election/Campaign")]
    wait_for("both wait", lambda: member.metric("etcd_debugging_mvcc_watcher_total") == len(calls))
    member.process.terminate()
    assert [refusal(call.result).details() for call in calls] == ["etcdserver: server stopped"] * 2
    for other in cluster.others(member):  # so a repeated call cannot take over a key that is about to be deleted
        assert other.client.everything().count == 1
    member.stopped()
    assert [kv.key for kv in member.start().client.everything().kvs] == [b"name/first"]


def test_a_stop_does_not_wait_for_the_passwords_that_are_still_to_be_hashed(sandbox):
    member = sandbox.member("--bcrypt-cost=10").start()
    add = member.connect().channel.unary_unary("/etcdserverpb.Auth/UserAdd", rpc.AuthUserAddRequest.SerializeToString)
    calls = [add.future(rpc.AuthUserAddRequest(name=f"user{number}", password="secret")) for number in range(900)]
    wait_for("the hashing has begun", lambda: any(call.done() for call in calls), pause=0.1)
    before = member.processor_time()
    member.process.terminate()
    wait_for("it ends", lambda: os.waitid(os.P_PID, member.pid, os.WEXITED | os.WNOWAIT | os.WNOHANG))
    assert member.processor_time() - before < 15  # all of them take about a minute
    member.stopped()


def test_a_stop_does_not_wait_for_the_disarming_of_an_alarm_without_a_quorum(sandbox):
    cluster = sandbox.cluster(2).start()
    member, port = cluster[0], free_port()
    member.client.alarm(action=rpc.AlarmRequest.ACTIVATE, memberID=member.id(), alarm=rpc.NOSPACE)
    cluster.stop()
    member.spawn("--auto-disarm-nospace", "--heartbeat-interval=10", "--election-timeout=100",
                 f"--listen-metrics-urls=http://{member.host}:{port}")
    wait_for("it proposes to disarm", lambda: member.metric("etcd_server_proposals_pending", port=port, default=0), pause=0.1)
    member.stop()
    assert 'alarm","error":"etcdserver: request canceled' in member.log()
