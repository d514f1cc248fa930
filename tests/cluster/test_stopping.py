"""A member that has to stop does so, and does not wait for work that nobody needs any more."""
import os

import pytest
from harness.client import refusal, rpc
from harness.ports import free_port
from harness.waiting import wait_for
from harness.wire import message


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
