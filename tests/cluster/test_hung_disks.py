"""What clients get from a member whose disk hangs. tests/sim/test_sim_stalls.c tries the combinations of faults; here the clients
are real."""
import contextlib
import json
import queue
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness.client import grpc, refusal, rpc
from harness.programs import ETCD34, ETCD35, OURS, built, run
from harness.waiting import holds_for, wait_for
from probing import probes, with_metrics_ports

UNFIT, FIT, REPLACED = "this member is unfit", "this member is fit again", "has replaced its database"
WITHDRAW = "--withdraw-when-hung"


def with_slow_disks(sandbox, cluster):
    for member in cluster:
        delay_syncs(member, 0, 0)
        member.wrapper = [built("tests/bench/slow_sync"), sandbox.path(f"{member}.syncs")]
        sandbox.defer(delay_syncs, member, 0, 0)
    cluster.start()
    return cluster.confirm_data() if cluster[0].release is OURS else cluster


def delay_syncs(member, log, database):
    member.sandbox.path(f"{member}.syncs").write_text(f"{log * 1000} {database * 1000}")


def hang_until_withdrawn(member):
    def withdraws():
        with contextlib.suppress(grpc.RpcError):
            member.connect(timeout=1).put(b"key")
        return not member.listens()
    delay_syncs(member, 1000, 1000)
    wait_for("it withdraws", withdraws)


def hang_until_unfit(cluster, member):
    delay_syncs(member, 1000, 1000)
    cluster.others(member)[0].client.put(b"meanwhile")
    member.wait_for_log(UNFIT)


def is_turned_away(call, *arguments):
    return "unfit" in refusal(call, *arguments).details()


def test_a_client_with_one_endpoint_keeps_what_needs_no_disk_and_never_has_to_back_off(sandbox):
    cluster = with_slow_disks(sandbox, with_metrics_ports(sandbox, sandbox.cluster(3)))
    victim = cluster.followers()[0]
    client, states = victim.connect(), []
    lease = client.grant(600).ID
    watch = client.watch([rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=b"meanwhile"))], 120)
    assert next(watch).created
    client.channel.subscribe(states.append)
    hang_until_unfit(cluster, victim)
    assert probes(victim) == [503, 503, 503]
    new_watch = client.watch([rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=b"meanwhile"))], 120)
    assert next(new_watch).created

    def gets_what_etcd_would_give():
        assert is_turned_away(client.put, b"turned away") and is_turned_away(client.get, b"meanwhile")
        return client.get(b"key", serializable=True) and client.keep_alive(lease).TTL == 600
    holds_for("it is answered", gets_what_etcd_would_give, 8, pause=0.1)

    delay_syncs(victim, 0, 0)
    assert next(watch).events and next(new_watch).events
    victim.wait_for_log(FIT)
    assert client.put(b"afterwards") and not client.get(b"turned away").kvs
    assert grpc.ChannelConnectivity.TRANSIENT_FAILURE not in states


def test_clients_with_a_choice_leave_a_hung_member(sandbox):
    cluster = with_slow_disks(sandbox, sandbox.cluster(3))
    victim, leader = cluster.followers()[0], cluster.leader()
    endpoints = f"--endpoints={victim.endpoint},{leader.endpoint}"
    balanced = victim.connect()
    balanced.get(b"key")
    hang_until_unfit(cluster, victim)

    for number in range(12):  # the client begins at either endpoint
        run(ETCD35.etcdctl, endpoints, "put", f"key{number}", "value")
    assert {kv.version for kv in leader.client.everything().kvs} == {1}
    assert victim.http("/v3/kv/put", {"key": "YQ=="}).headers["Connection"] == "close"
    states = []
    balanced.channel.subscribe(states.append)
    wait_for("it is connected", lambda: states)
    assert is_turned_away(balanced.put, b"key")
    wait_for("a balancer could choose again", lambda: grpc.ChannelConnectivity.IDLE in states)


def test_a_go_client_with_one_endpoint_loses_neither_a_watch_nor_a_patient_read(sandbox):
    cluster = with_slow_disks(sandbox, sandbox.cluster(3))
    victim, leader = cluster.followers()[0], cluster.leader()
    victim.client.put(b"meanwhile", b"from before the watch")
    watcher = sandbox.spawn(*victim.ctl_command("watch", "--interactive", release=ETCD35), stdin=subprocess.PIPE, bufsize=0)
    sandbox.defer(watcher.process.stdin.close)

    def add_watch(key, total):
        watcher.process.stdin.write(b"watch %s\n" % key)
        wait_for("it watches", lambda: victim.metric("etcd_debugging_mvcc_watcher_total") == total)
    add_watch(b"meanwhile", 1)
    hang_until_unfit(cluster, victim)
    add_watch(b"added", 2)
    leader.client.fill((b"other", b"") for _ in range(3))
    leader.client.compact(leader.client.revision())

    reader = sandbox.spawn(*victim.ctl_command("get", "other", "--command-timeout=90s", release=ETCD35))
    holds_for("it goes on trying", lambda: reader.process.poll() is None, 6)
    delay_syncs(victim, 0, 0)
    assert reader.process.wait() == 0
    wait_for("the event", lambda: "PUT" in watcher.log())
    assert "from before" not in watcher.log() and watcher.process.poll() is None


def channel_like_go(sandbox, *members):
    """Stands in for etcd's Go client, which streams lists only since 3.7."""
    channel = grpc.insecure_channel("ipv4:" + ",".join(member.address for member in members), [
        ("grpc.primary_user_agent", "grpc-go/1"), ("grpc.lb_policy_name", "round_robin"), ("grpc.use_local_subchannel_pool", 1)])
    sandbox.defer(channel.close)
    return channel


def stream_list(channel, key=b"meanwhile", is_late=False):
    """Repeats the stream once if it was reset as refused, as grpc-go does. A late repetition is also slow on its way, which
    moves the deadline that the member computes."""
    method = channel.unary_stream("/etcdserverpb.KV/RangeStream", rpc.RangeRequest.SerializeToString)
    request, deadline = rpc.RangeRequest(key=key), time.monotonic() + 60
    try:
        return list(method(request, deadline - time.monotonic(), wait_for_ready=True))
    except grpc.RpcError as error:
        if "RST_STREAM with error code 7" not in error.details():
            raise
    if is_late:
        time.sleep(0.9)
        deadline += 0.1
    return list(method(request, deadline - time.monotonic(), wait_for_ready=True))


def test_streams_leave_a_hung_member_if_they_can_and_otherwise_wait_for_it(sandbox):
    cluster = with_slow_disks(sandbox, sandbox.cluster(3))
    victim, leader = cluster.followers()[0], cluster.leader()
    endpoints = [victim.endpoint, leader.endpoint]
    create = rpc.WatchCreateRequest(key=b"flag")

    def watchers_at_victim():
        return victim.metric("etcd_debugging_mvcc_watcher_total")
    proxied = []
    while not watchers_at_victim():  # a proxy begins at either endpoint
        proxied.append(sandbox.proxy(endpoints).start().client.watch([rpc.WatchRequest(create_request=create)], 120))
        assert next(proxied[-1]).created
    channel = channel_like_go(sandbox, victim, leader)
    stream_list(channel)
    hang_until_unfit(cluster, victim)
    wait_for("the proxy has left", lambda: not watchers_at_victim())

    like_go = victim.connect(options=[("grpc.primary_user_agent", "grpc-go/1")])
    assert is_turned_away(lambda: next(like_go.watch_once(create)))
    alone = sandbox.spawn(*victim.ctl_command("watch", "flag", release=ETCD35))
    wait_for("the client without a choice is let in", watchers_at_victim)
    choosers = [sandbox.spawn(ETCD35.etcdctl, f"--endpoints={','.join(endpoints)}", "watch", "flag") for _ in range(6)]
    wait_for("they watch elsewhere", lambda: leader.metric("etcd_debugging_mvcc_watcher_total") == len(proxied) + len(choosers))
    leader.client.put(b"flag")
    assert all(next(watch).events for watch in proxied)

    with ThreadPoolExecutor(2) as threads:
        patient = threads.submit(stream_list, channel_like_go(sandbox, victim), b"flag", is_late=True)
        holds_for("lists succeed", lambda: stream_list(channel), 2)
        assert not patient.done(), patient.exception()
        delay_syncs(victim, 0, 0)
        assert patient.result()
    wait_for("the event from during the hang", lambda: "PUT" in alone.log())


def test_a_connection_that_the_member_has_drained_does_not_count_toward_a_cap(sandbox):
    cluster = with_slow_disks(sandbox, sandbox.cluster(3))
    victim = cluster.followers()[0]
    watch = victim.client.watch([rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=b"later"))], 120)
    assert next(watch).created
    hang_until_unfit(cluster, victim)
    assert is_turned_away(victim.client.put, b"key")
    delay_syncs(victim, 0, 0)
    victim.wait_for_log(FIT)

    victim.ctl("rule", "cap", "address:127.0.0.1", "--connections=1")
    for _ in range(3):  # the cap is reviewed in between
        wait_for("the new connection has the slot", lambda: victim.client.put(b"later"))
        assert next(watch).events
        time.sleep(1)


def test_members_whose_disks_hang_together_are_not_ready_but_keep_their_calls(sandbox):
    cluster = with_slow_disks(sandbox, with_metrics_ports(sandbox, sandbox.cluster(3)))
    leader, (follower, sound) = cluster.leader(), cluster.followers()
    for member in leader, follower:
        delay_syncs(member, 1000, 1000)
    write = sound.client.later("put_", key=b"key")
    for member in leader, follower:
        wait_for("it is not ready", lambda member=member: probes(member) == [503, 503, 200], pause=0.5)
        assert member.http("/health?serializable=true").status == 200 and not member.records(UNFIT)
    assert leader.client.get(b"other") and probes(sound) == [200, 200, 200]
    assert "unfit" not in write.exception().details()


def test_maintenance_that_waits_for_a_slow_database_does_not_make_it_unfit(sandbox):
    victim = with_slow_disks(sandbox, sandbox.cluster(3)).followers()[0]
    delay_syncs(victim, 0, 1000)
    revision = victim.client.put(b"key").header.revision
    assert refusal(victim.connect(timeout=4).compact, revision).code() == grpc.StatusCode.DEADLINE_EXCEEDED
    holds_for("it serves", lambda: victim.client.put(b"key") and not victim.records(UNFIT), 1)


@pytest.mark.parametrize("another_is_down", [False, True])
def test_large_writes_that_wait_for_a_hung_database_make_it_unfit(sandbox, another_is_down):
    cluster = with_slow_disks(sandbox, with_metrics_ports(sandbox, sandbox.cluster(3)))
    victim, (sound, other) = cluster.leader(), cluster.followers()
    if another_is_down:
        other.kill()
    delay_syncs(victim, 0, 1000)
    with contextlib.suppress(grpc.RpcError):
        while victim.connect(timeout=2).put(b"key", bytes(1 << 20)):
            pass
    victim.wait_for_log(UNFIT)
    assert probes(victim) == [503, 503, 200 if another_is_down else 503]
    assert is_turned_away(victim.client.put, b"key", bytes(1 << 20))
    assert is_turned_away(lambda: next(victim.client.channel.unary_stream("/etcdserverpb.Maintenance/Snapshot")(b"", 60)))
    assert victim.client.get(b"key").kvs and sound.client.put(b"key", bytes(1 << 20))


def test_a_withdrawn_member_ends_its_watches_but_goes_on_renewing_leases(sandbox):
    victim = with_slow_disks(sandbox, sandbox.cluster(3, WITHDRAW)).followers()[0]
    client, requests = victim.connect(), queue.SimpleQueue()
    renewal = rpc.LeaseKeepAliveRequest(ID=client.grant(600).ID)
    renewals = rpc.LeaseStub(client.channel).LeaseKeepAlive(iter(requests.get, None), 120)
    watch = client.watch([rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=b"quiet"))], 120)
    assert next(watch).created
    hang_until_withdrawn(victim)
    assert refusal(lambda: next(watch)).code() == grpc.StatusCode.UNAVAILABLE
    requests.put(renewal)
    assert next(renewals).TTL == 600
    requests.put(None)


def test_a_renewal_at_a_leader_whose_disk_hangs_goes_to_its_successor(sandbox):
    cluster = with_slow_disks(sandbox, sandbox.cluster(3))
    victim = cluster.leader()
    lease = victim.client.grant(600).ID
    delay_syncs(victim, 1000, 1000)
    cluster.others(victim)[0].client.put(b"committed without the leader's disk")
    assert victim.client.keep_alive(lease).TTL == 600


def test_a_frozen_leader_withdraws_if_asked_to_and_its_watches_survive(sandbox):
    cluster = with_slow_disks(sandbox, with_metrics_ports(sandbox, sandbox.cluster(3, WITHDRAW)))
    victim = cluster.leader()
    watch = victim.client.watch_once(rpc.WatchCreateRequest(key=b"meanwhile"))
    assert next(watch).created
    hang_until_withdrawn(victim)
    cluster.leader(among=cluster.others(victim)).client.put(b"meanwhile")
    assert probes(victim) == [503, 503, 503]

    delay_syncs(victim, 0, 0)
    assert next(watch).events and not victim.wait_until_ready().records(REPLACED)


def test_a_hung_database_that_no_client_waits_for_does_not_make_it_unfit(sandbox):
    cluster = with_slow_disks(sandbox, sandbox.cluster(3, "--election-timeout=500", "--heartbeat-interval=50"))
    victim = cluster.followers()[0]
    delay_syncs(victim, 0, 1000)
    holds_for("it serves", lambda: victim.client.put(b"key") and not victim.records(UNFIT), 8)
    victim.wait_for_log("does not finish a commit")


def test_a_member_with_a_hung_database_leaves_its_peers_when_told_to_stop(sandbox):
    victim = with_slow_disks(sandbox, sandbox.cluster(3)).followers()[0]
    delay_syncs(victim, 0, 1000)
    victim.client.put(b"key")
    victim.wait_for_log("does not finish a commit")
    victim.process.terminate()
    victim.wait_for_log("stopping serving peer traffic")
    delay_syncs(victim, 0, 0)
    victim.ended()


def test_a_log_that_is_very_slow_but_makes_progress_turns_nobody_away(sandbox):
    cluster = with_slow_disks(sandbox, sandbox.cluster(3))
    victim, writes = cluster.followers()[0], []
    delay_syncs(victim, 5, 0)
    holds_for("it is asked", lambda: not writes.append(victim.client.later("put_", key=b"key")), 11)
    delay_syncs(victim, 0, 0)
    assert not any("unfit" in error.details() for write in writes if (error := write.exception()))


def may_stop(at, member, *words, status):
    return json.loads(at.ctl("member", "ok-to-stop", member.name, "-w", "json", "--reserve=false", *words, status=status).stdout)


@pytest.mark.parametrize("release, is_hidden", [(OURS, False), (OURS, True), (ETCD35, False), (ETCD34, False)], ids=str)
def test_ok_to_stop_does_not_count_on_a_disk_that_hangs_in_a_quiet_cluster(sandbox, release, is_hidden):
    cluster = sandbox.cluster([release] * 3)
    leader, victim, other = cluster
    if is_hidden:
        victim.flags.append(f"--advertise-client-urls=http://127.0.0.1:{sandbox.port()}")
    with_slow_disks(sandbox, cluster).move_leader(leader)
    revision = leader.client.revision()
    assert may_stop(leader, other, "--wait=1m", status=0)["remaining"] == [leader.name, victim.name]

    delay_syncs(victim, 1000, 1000)
    assert victim.name not in may_stop(leader, other, "--reserve", "--command-timeout=5s", status=1)["remaining"]
    may_stop(leader, victim, "--wait=1m", status=0)
    assert leader.client.revision() == revision


def test_replace_does_not_give_up_a_working_voter_for_one_whose_disk_hangs(sandbox):
    cluster = with_slow_disks(sandbox, sandbox.cluster(3))
    leader, (victim, other) = cluster.leader(), cluster.followers()
    may_stop(leader, other, "--wait=1m", status=0)
    delay_syncs(victim, 1000, 1000)
    refused = leader.ctl("member", "replace", other.name, "--force", "--no-wait", "--command-timeout=5s", status=1)
    assert "have stored a test entry, which is not a quorum" in refused.stderr
    assert leader.client.put(b"key")
