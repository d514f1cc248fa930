"""A member accounts the time of calls by what they wait for, also while they still wait, and knows who is behind it."""
import json
import os
import re

import pytest
from harness.client import rpc
from harness.programs import OURS
from harness.waiting import wait_for
from harness.wire import message

SERVICE = ("admission", "processor", "log", "quorum", "apply", "pages")


def waited(member, *waits):
    return sum(member.metric("etcd_server_wait_seconds_total", **{"for": wait}) for wait in waits)


def accounts(member):
    return json.loads(member.ctl("client", "list", "-w", "json").stdout)


def total(member, agent, measure):
    return sum(client["load"]["total"].get(measure, 0) for client in accounts(member)["clients"]
               if client["caller"].get("agent", "").startswith(agent))


def comes_to_dominate(member, wait, call):
    """The call has not ended, and most of the time since it began counts under this wait."""
    before, before_all = waited(member, wait), waited(member, *SERVICE)
    future = call()
    wait_for(f"a second counts as {wait}", lambda: waited(member, *SERVICE) > before_all + 1)
    assert not future.done()
    assert waited(member, wait) - before > 0.6
    return future


def lock(member, name, lease):
    member.client.grant(600, lease)
    return member.client.channel.unary_unary("/v3lockpb.Lock/Lock").future(message({1: name, 2: lease}), 120)


@pytest.mark.parametrize("call", ["put_", "range"])
def test_a_call_without_a_quorum_waits_for_the_quorum(cluster, call):
    leader, followers = cluster.leader(), cluster.followers()
    leader.client.revision()
    for follower in followers:
        follower.freeze()
    comes_to_dominate(leader, "quorum", lambda: leader.client.later(call, key=b"k")).cancel()
    for follower in followers:
        follower.thaw()


def test_a_write_to_a_slow_disk_waits_for_the_log_and_counts_once(sandbox):
    member = sandbox.member("--election-timeout=50000").start()  # strace slows each look at it, and the write must not time out
    member.client.put(b"k")
    tracer = sandbox.spawn("strace", "-f", "-p", member.pid, "-o", os.devnull, "-e", "trace=fdatasync",
                           "-e", "inject=fdatasync:delay_enter=600s")
    wait_for("strace attaches", lambda: "attached" in tracer.log())
    before = waited(member, *SERVICE)
    calls = member.metric("etcd_server_wait_calls_total")
    write = comes_to_dominate(member, "log", lambda: member.client.later("put_", key=b"k"))
    tracer.kill()
    write.result()
    slowest = json.loads(member.ctl("slowlog", "-w", "json").stdout)["requests"][0]["nanoseconds"] / 1e9
    assert slowest <= waited(member, *SERVICE) - before + 1e-3 < 1.5 * slowest
    assert member.metric("etcd_server_wait_calls_total") > calls


@pytest.mark.quick
def test_a_lock_has_its_waiters_and_its_holder_on_every_member(cluster):
    lock(cluster[0], "/jobs/a", 7).result()
    waiting = [lock(cluster[1], "/jobs/a", lease) for lease in (8, 9, 10)]
    candidates = [cluster[1].client.channel.unary_unary("/v3electionpb.Election/Campaign").future(
        message({1: "/leader", 2: lease, 3: "me"}), 120) for lease in (8, 9)]
    wait_for("all wait", lambda: [lock["waiters"] for lock in accounts(cluster[2]).get("locks", [])] == [3])
    wait_for("their time counts", lambda: waited(cluster[1], "lock") > 1)
    assert waited(cluster[0], "lock") == waited(cluster[2], "lock") == 0
    found, = accounts(cluster[2])["locks"]
    assert (found["name"], found["lease"]) == ("/jobs/a", 7) and found["holder"]["agent"].startswith("grpc-python")
    assert re.search(r"\n/jobs/a +3 .* 0+7  \w{12}  127\.0\.0\.1:\d+ \(grpc-python", cluster[2].ctl("client", "locks").stdout)
    cluster[0].client.revoke(7)
    wait_for("it is passed on", lambda: any(future.done() for future in waiting))
    wait_for("two wait", lambda: [lock["waiters"] for lock in accounts(cluster[2])["locks"]] == [2])
    for future in waiting + candidates:
        future.cancel()
    wait_for("nobody waits", lambda: "locks" not in accounts(cluster[2]))


def test_etcdtop_names_a_lock_but_does_not_chart_its_idle_waiters(member, terminal):
    lock(member, "/jobs/a", 7).result()
    waiting = lock(member, "/jobs/a", 8)
    screen = terminal(OURS.etcdtop, "--endpoints", member.address, width=120, height=36)
    wait_for("it has waited", lambda: waited(member, "lock") > 3)
    screen.wait("where the time goes", absent="lock holder")
    screen.send("5").wait("lock /jobs/a: 1 waiting")
    waiting.cancel()


def test_the_queue_of_a_mutex_is_found_again_after_a_restart(member):
    for lease in 0x1f, 0xa, 0xb:
        member.client.grant(600, lease)
        member.client.txn(success=[rpc.RequestOp(request_put=rpc.PutRequest(key=b"/m/%x" % lease, lease=lease))])
    member.stop()
    member.start()
    found, = accounts(member)["locks"]
    assert (found["name"], found["waiters"], found["lease"]) == ("/m", 2, 0x1f)


def test_a_watch_that_is_not_read_waits_for_its_reader(member):
    stream = member.connect().watch_once(rpc.WatchCreateRequest(key=b"k"))
    next(stream)
    wait_for("it counts", lambda: member.client.put(b"k", bytes(1 << 20)) and waited(member, "reader") > 0)


def test_a_client_is_charged_for_its_handshakes_writes_and_compactions(sandbox, certificates):
    member = sandbox.member(security=certificates.security()).start()
    before = member.metric("etcd_server_client_connections_total"), waited(member, "admission")
    for _ in range(5):
        with member.connect() as client:
            client.compact(client.put(b"k").header.revision)
    assert member.metric("etcd_server_client_connections_total") == before[0] + 5 and waited(member, "admission") > before[1]
    assert total(member, "grpc-python", "compactions") == 5 and total(member, "grpc-python", "writes") == 10
    assert total(member, "grpc-python", "connections") >= 5 and total(member, "grpc-python", "admission_nanoseconds") > 0


def test_the_calls_of_etcdtop_do_not_count(member):
    def counted():
        return waited(member, *SERVICE), member.metric("etcd_server_wait_calls_total")
    before = counted()
    member.http("/v3/kv/range", {"key": "YQ=="}, {"Grpc-Metadata-User-Agent": "etcdtop/1"})
    assert counted() == before
    member.http("/v3/kv/range", {"key": "YQ=="})
    assert counted()[0] > before[0] and counted()[1] == before[1] + 1
