"""The diagnosis names the client at fault, and leaves it to the operator to hold it back. A rule then ends the
incident, and a bystander goes on."""
import json
import re
import shlex
import threading

import pytest
from diagnosis import MIB, goes, look, rules, run_next
from harness import users
from harness.client import put_op, rpc
from harness.flight import wait_for_samples
from harness.outsider import Outsider, encoded
from harness.programs import ETCD35, OURS
from harness.waiting import wait_for

RUDE, POLITE = "127.0.0.77", "127.0.0.55"
COMMITS_SOON = "--backend-batch-interval=10ms"
REFUSALS = {"calls-refused", "client-fails"}


@pytest.fixture
def release():
    """etcd has no rules."""
    return OURS


def finding(member, name, command="", *flags):
    """Waits for a finding with this id whose next command begins so."""
    def found():
        findings = look([member], *flags)["findings"]
        print([(one["code"], one["text"], one["next"]) for one in findings])
        return [one for one in findings if re.fullmatch(name, one["id"]) and (one["next"] or "").startswith(command)]
    return wait_for(f"{name}, with {command}", found)[0]


def bystander(member, host=POLITE, key="/beat"):
    return Outsider(member, host).repeat(lambda client, _: client.put(key), 0.1)


def ends(member, name, rule, polite, culprit=RUDE):
    """Sets the rule once the finding names the culprit."""
    found = wait_for(f"{culprit} is named", lambda: culprit in str(one := finding(member, name)) and one)
    assert POLITE not in str(found) and not (found["next"] or "").startswith(("rule", "client kill"))
    member.ctl("rule", *shlex.split(rule))
    report = goes(found["id"], [member])
    assert "rules-active" in rules(report) and not REFUSALS & set(rules(report))
    served = polite.served
    wait_for("the bystander goes on", lambda: polite.served > served)
    assert polite.refused == 0
    return found


@pytest.fixture
def small(sandbox):
    return sandbox.member(f"--quota-backend-bytes={100 * MIB}", COMMITS_SOON).start()


@pytest.mark.timed
def test_a_writer_of_new_keys_is_capped_and_remembered(small):
    polite = bystander(small, RUDE)
    rude = Outsider(small, RUDE).repeat(lambda client, turn: client.put(f"/my reports/{turn}", 100_000), 0.05)
    wait_for_samples(small, 5)
    assert ends(small, "quota-high", f"cap address:{RUDE} 'prefix:/my reports/' --bytes=1MB", polite)["code"] == "quota-high.growing"
    wait_for("it is refused", lambda: rude.refused)
    rude.leave()
    past = json.loads(small.ctl("diagnose", "--since=1h", "-w", "json", status=None).stdout)["timeline"]["episodes"]
    assert re.search(f"{RUDE} has stored .* live keys and 0B? of history under /my reports/", str(past))
    assert {episode["severity"] for episode in past if episode["id"] == "quota-high"} == {"note"}, "a forecast is no incident"
    assert not (REFUSALS | {"quota-high.history"}) & {name for episode in past for name in (episode["id"], episode["code"])}


@pytest.mark.timed
def test_a_writer_of_history_is_throttled(small):
    Outsider(small, RUDE).repeat(lambda client, turn: client.put(f"/state/{turn % 5}", 100_000), 0.05)
    found = ends(small, "quota-high", f"throttle address:{RUDE} prefix:/state/ --bytes=10kB", bystander(small))
    assert found["code"] == "quota-high.history"


@pytest.mark.timed
def test_behind_api_servers_a_kind_of_resource_is_capped(small):
    def write(client, turn):
        client.put(f"/registry/example.io/reports/space-{turn}/{client.host}", 100_000)
    for host in RUDE, "127.0.0.78", "127.0.0.79":
        Outsider(small, host).repeat(write, 0.15)
    ends(small, "quota-high", "cap prefix:/registry/example.io/reports/ --bytes=1MB", bystander(small, RUDE, "/registry/pods/default/web"),
         "/registry/example.io/reports/")


def test_a_job_that_has_left_is_named_and_after_a_restart_nobody(sandbox):
    member = sandbox.member(f"--quota-backend-bytes={10 * MIB}", COMMITS_SOON).start()
    bystander(member)
    job = Outsider(member, RUDE)
    for number in range(17):
        assert job.put(f"/import/{number}", 500_000)
    job.leave()
    found = finding(member, "quota-high", "du")
    assert re.search(f"{RUDE} has stored .* 17 live keys .* under /import/, and has left", found["evidence"][1])
    assert f"`etcdctl config set quota-backend-bytes={20 * MIB}`" in found["advice"]
    member.stop()
    assert "127.0.0" not in str(finding(member.start(), "quota-high"))


def test_a_database_full_of_leases(sandbox):
    member = sandbox.member(f"--quota-backend-bytes={MIB // 2}", COMMITS_SOON).start()
    calls = []
    while not any(call.exception() for call in calls):
        calls = [member.client.later("grant_", TTL=600) for _ in range(200)]
    found = finding(member, "no-space", "client revoke-leases")
    assert found["code"] == "no-space.leases"
    run_next(found, member)


def test_under_the_alarm_the_writer_is_stopped_before_room_is_made(sandbox):
    member = sandbox.member(f"--quota-backend-bytes={4 * MIB}", COMMITS_SOON).start()
    rude = Outsider(member, RUDE).repeat(lambda client, turn: client.put(f"/reports/{turn}", 100_000))
    assert re.search(f"{RUDE} has stored .* under /reports/", str(finding(member, "no-space", "du")))
    member.ctl("rule", "cap", f"address:{RUDE}", "prefix:/reports/", "--bytes=2MB")

    rude.leave()
    member.ctl("del", "--prefix", "/reports/")
    member.ctl("compaction", "--physical", str(member.client.revision()))
    member.ctl("defrag")
    member.ctl("alarm", "disarm")
    assert 0 < sum(rude.put(f"/reports/{turn}", 100_000) for turn in range(45)) <= 21
    assert Outsider(member, POLITE).put("/other", 500_000)


def test_a_block_of_everybody_is_not_healthy(sandbox):
    member = sandbox.member().start()
    clients = [Outsider(member, host) for host in (RUDE, POLITE)]
    assert all(client.put("/app/a/1") and client.put("/app/b/1") for client in clients)
    for target, is_wide in (f"address:{RUDE}", False), ("prefix:/app/a/", False), (f"address:{RUDE}/2", True), ("prefix:/app/", True):
        member.ctl("rule", "block", target, "--name=it")
        assert not clients[0].put("/app/a/1")
        if is_wide:
            found = finding(member, "clients-blocked")
            assert "can write: yes" not in member.ctl("diagnose", status=1).stdout
            run_next(found, member)
            assert clients[0].put("/app/a/1")
        else:
            assert "clients-blocked" not in rules(look([member]))


@pytest.mark.timed
def test_lists_are_throttled(member):
    member.client.fill((b"/data/%d" % number, bytes(500_000)) for number in range(4))
    Outsider(member, RUDE).repeat(lambda client, _: client.call("kv/range", key=encoded("/data/"), range_end=encoded("/data0")), 0.1)
    found = ends(member, "reads-everything", f"throttle address:{RUDE} prefix:/data/ --bytes=1MB", bystander(member))
    assert "its requests: Range /data/" in str(found["evidence"]) and "etcdctl rule --help" in found["advice"]


@pytest.mark.timed
def test_leaked_leases_are_capped_and_revoked(member):
    for _ in range(8):
        Outsider(member, RUDE).repeat(lambda client, _: client.call("lease/grant", TTL=600), 0.05)
    found = ends(member, "lease-storm", f"cap address:{RUDE} --leases=10", bystander(member))
    assert "revoked" in member.ctl(*shlex.split(re.search("`etcdctl (client revoke-leases .*?)`", found["advice"])[1]), "--idle=0s").stdout


def test_leaked_connections_are_capped(sandbox):
    member = sandbox.member(wrapper=["prlimit", "--nofile=512:512"]).start()
    polite = bystander(member)
    for _ in range(520):
        Outsider(member, RUDE).call("kv/range", key=encoded("a"))
    ends(member, "descriptors-short", f"cap address:{RUDE} --connections=50", polite)


@pytest.mark.parametrize(("name", "revision", "count"), [("client-fails", 2, 2), ("watch-leak", 0, 50)])
def test_loops_of_watches_are_throttled(member, name, revision, count):
    over = threading.Event()
    member.sandbox.defer(over.set)
    for _ in range(3):
        member.client.put(b"key", b"value")
    member.ctl("compaction", "3")

    def requests():
        while not over.wait(0.05):
            yield from [rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=b"/c/k", start_revision=revision))] * count
    stream = member.connect().watch(requests())
    ends(member, name, "throttle address:127.0.0.1 prefix:/c/ --requests=1", bystander(member), "127.0.0.1:")
    stream.cancel()


@pytest.mark.timed
def test_a_connection_for_each_call_is_throttled(member):
    def call(client, _):
        client.call("kv/range", key=encoded("/config/flag"))
        client.link.close()
    for _ in range(8):
        Outsider(member, RUDE).repeat(call, 0.04)
    ends(member, "connection-churn", f"throttle address:{RUDE} prefix:/config/ --requests=5", bystander(member))


def test_a_large_value_that_is_written_once_is_no_hot_key(member):
    Outsider(member, RUDE).repeat(lambda client, turn: client.put(f"/reports/{turn}", 1_000_000), 0.2)
    assert "hot-key" not in rules(look([member]))


@pytest.mark.timed
def test_a_hot_key_is_throttled(sandbox):
    member = sandbox.member(f"--quota-backend-bytes={256 << 30}").start()
    Outsider(member, RUDE).repeat(lambda client, _: client.put("/config/state", 100_000), 0.05)
    ends(member, "hot-key", f"throttle address:{RUDE} prefix:/config/ --bytes=10kB", bystander(member))


@pytest.mark.timed
@pytest.mark.soak
def test_a_flood_of_expensive_writes_is_throttled(member):
    for first in range(0, 30_000, 100):
        member.client.txn(success=[put_op(b"/jobs/%d" % number) for number in range(first, first + 100)])
    compare = {"key": encoded("/jobs/"), "range_end": encoded("/jobs0"), "result": "GREATER", "version": 0}
    for _ in range(30):
        Outsider(member, RUDE).repeat(lambda client, _: client.call("kv/txn", compare=[compare] * 120, success=[{"request_put": {"key": encoded("/jobs/0")}}]))
    ends(member, "slow-requests|call-flood", f"throttle address:{RUDE} prefix:/jobs/ --requests=1", bystander(member))


@pytest.mark.timed
@pytest.mark.parametrize("password", ["word", "outdated"])
def test_a_storm_of_logins_is_throttled_by_its_user(member, password):
    root = "--user=root:secret"
    users.enable(member, "secret")
    member.ctl(root, "user", "add", "app:word")
    for _ in range(8):
        Outsider(member, RUDE).repeat(lambda client, _: client.call("auth/authenticate", name="app", password=password))
    wait_for("it is named", lambda: "the client is app" in finding(member, "login-storm", "", root)["text"])
    member.ctl(root, "rule", "throttle", "user:app", "--requests=1")
    goes("login-storm", [member], root)


def test_members_that_do_not_enforce_a_rule_are_named(sandbox):
    cluster = sandbox.cluster([OURS, OURS, ETCD35]).start()
    cluster[0].ctl("rule", "block", f"address:{RUDE}", "--name=out", status=None)
    rude = Outsider(cluster[0], RUDE).repeat(lambda client, _: client.put("key"))
    wait_for("it is refused", lambda: rude.refused > 10)
    found = wait_for("only etcd lacks it", lambda: (one := finding(cluster[0], "rules-active"))["text"].endswith(f"by {cluster[2].name}") and one)
    assert f"out: block address:{RUDE}" in found["evidence"][0]
    assert not REFUSALS & set(rules(look(cluster)))
