"""A member whose data differ is found and named. Until the alarm is disarmed, all answer as etcd 3.5 does under it."""
import json

import pytest
from harness.client import grpc, put_op, range_op, rpc
from harness.programs import ETCD35, OURS, built, run
from harness.waiting import wait_for

pytestmark = pytest.mark.hostile

INITIAL_CHECK = "--feature-gates=InitialCorruptCheck=true"
REFUSAL = "DATA_LOSS: etcdserver: corrupt cluster"
LEASE = 7
FALSE = rpc.Compare(result=rpc.Compare.EQUAL, target=rpc.Compare.VERSION, key=b"last", version=0)
REFUSED = {
    "put": lambda client: client.put(b"k"),
    "delete": lambda client: client.delete(b"k"),
    "txn": lambda client: client.txn(compare=[FALSE], failure=[put_op(b"k")]),
    "compact": lambda client: client.compact(client.revision()),
    "grant": lambda client: client.grant(100),
    "revoke": lambda client: client.revoke(LEASE),
}
SERVED = {
    "range": lambda client: client.get(b"last"),
    "serializable range": lambda client: client.get(b"last", serializable=True),
    "read-only txn": lambda client: client.txn(compare=[FALSE], failure=[range_op(b"k")]),
    "keep alive": lambda client: client.keep_alive(LEASE),
    "time to live": lambda client: client.time_to_live(ID=LEASE),
    "leases": lambda client: client.leases(),
    "status": lambda client: client.status_(),
    "hash": lambda client: client.hash_kv(),
    "members": lambda client: client.member_list_(),
    "alarms": lambda client: client.alarm(action=rpc.AlarmRequest.GET),
}


def filled(cluster):
    client = cluster.start()[0].client
    client.fill((b"key/%02d" % number, b"value") for number in range(40))
    client.compact(client.revision() - 10)
    client.grant(1000, LEASE)
    client.put(b"last", b"value")
    cluster.catch_up()
    return cluster


@pytest.fixture
def three(sandbox):
    """A leader assumes that its own data are right, so it matters who leads."""
    return lambda *flags: filled(sandbox.cluster(3, "--election-timeout=3000", *flags))


def damage(member):
    """Stops it, and changes the last byte of the value in the newest row."""
    member.stop()
    tool = built("tests/bolt/bolt_tool")
    key, value = run(tool, "dump", member.db, "key").stdout.splitlines()[-1].split(" ")
    run(tool, "put", member.db, "key", key, f"{value[:-2]}{int(value[-2:], 16) ^ 1:02x}")


def alarms(member):
    return [(alarm.memberID, alarm.alarm) for alarm in member.client.alarm(action=rpc.AlarmRequest.GET).alarms]


def attempt(call, member):
    try:
        call(member.client)
    except grpc.RpcError as error:
        return f"{error.code().name}: {error.details()}"
    return "served"


def behaviour(member):
    seen = {name: attempt(call, member) for name, call in (REFUSED | SERVED).items()}
    for path in "/health", "/health?exclude=CORRUPT", "/livez", "/readyz/data_corruption":
        status, text, _ = member.http(path)
        seen[path] = status, json.loads(text) if path.startswith("/health") else text
    return seen


def check_behaviour(member):
    seen = behaviour(member)
    assert {name: seen[name] for name in REFUSED | SERVED} == dict.fromkeys(REFUSED, REFUSAL) | dict.fromkeys(SERVED, "served")
    assert seen["/health"] == (503, {"health": "false", "reason": "ALARM CORRUPT"})
    assert seen["/readyz/data_corruption"][0] == 503


@pytest.mark.quick
def test_under_the_alarm_a_member_answers_as_etcd_does(sandbox):
    ours, real = (filled(sandbox.cluster([release]))[0] for release in (OURS, ETCD35))
    for member in ours, real:
        member.client.alarm(action=rpc.AlarmRequest.ACTIVATE, memberID=member.id(), alarm=rpc.CORRUPT)
    assert behaviour(ours) == behaviour(real)


def test_members_that_start_together_answer_each_others_initial_check(three):
    cluster = three()
    cluster.stop()
    for member in cluster:
        member.flags.append(INITIAL_CHECK)
    for member in cluster.start():
        assert "initial corruption checking passed" in member.log()


def test_the_initial_check_lets_a_sound_member_serve_and_no_damaged_one(three):
    victim, frozen = three().followers()
    victim_id = victim.id()
    victim.stop()
    victim.start("--experimental-initial-corrupt-check")
    assert "initial corruption checking passed; no corruption" in victim.log()
    damage(victim)
    victim.log_path.write_text("")
    frozen.freeze()  # the check waits for its hash, while the member does all else that a start takes
    victim.spawn(INITIAL_CHECK)
    wait_for(f"{victim} is published", lambda: "published local member" in victim.log() or not victim.running)
    frozen.thaw()
    assert victim.ended() == 1
    assert "checkInitialHashKV failed" in victim.log()
    assert f"{victim_id:x} found data inconsistency with peers" in victim.log()
    assert "ready to serve client requests" not in victim.log()


def test_the_periodic_check_names_a_damaged_follower_and_the_alarm_outlasts_restart_and_disarming(three):
    cluster = three("--corrupt-check-time=400ms")
    leader, victim = cluster.leader(), cluster.followers()[0]
    alarm = victim.id(), rpc.CORRUPT
    leader.wait_for_log("finished peer corruption check")
    assert not alarms(leader)
    damage(victim)
    victim.start()
    assert wait_for("an alarm", lambda: alarms(victim)) == [alarm]
    for member in cluster:
        check_behaviour(member)
    cluster.stop()
    cluster.start()
    assert alarm in alarms(victim)  # if it leads now, it names the others as well
    check_behaviour(cluster.leader())
    for member_id, kind in alarms(leader):
        leader.client.alarm(action=rpc.AlarmRequest.DEACTIVATE, memberID=member_id, alarm=kind)
    wait_for("an alarm again", lambda: alarms(leader))


@pytest.mark.parametrize("role", ["follower", "leader"])
def test_the_hashes_of_a_compaction_name_a_damaged(three, role):
    cluster = three("--feature-gates=CompactHashCheck=true", "--compact-hash-check-time=300ms")
    victim, (other, idle) = cluster.leader(), cluster.followers()
    victim.wait_for_log("successfully checked hash on whole cluster")
    assert not alarms(other)
    damage(victim)
    victim.start()
    # Two hashes cannot tell who is wrong, so the leader checks nothing until all three have compacted.
    idle.stop()
    cluster.move_leader(idle.start("--compact-hash-check-time=1h"))
    revision = other.client.revision()
    other.client.compact(revision)
    for member in cluster:
        member.wait_for_log(f'"finished scheduled compaction","compact-revision":{revision},')
    cluster.move_leader(victim if role == "leader" else other)
    assert wait_for("an alarm", lambda: alarms(other)) == [(victim.id(), rpc.CORRUPT)]
    assert attempt(REFUSED["put"], other) == REFUSAL
