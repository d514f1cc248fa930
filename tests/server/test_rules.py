"""An operator blocks, throttles and caps clients with `etcdctl rule`."""
import contextlib
import http.client
import json
import queue
import re
import shlex
import shutil
import threading
import time
from pathlib import Path

import pytest
from harness import users
from harness.client import grpc, put_op, range_op, refusal, rpc
from harness.programs import ETCD35, OURS, run
from harness.waiting import wait_for
from harness.wire import message
from json_calls import WebSocket, b64

HERE, THERE = "address:127.0.0.1", "127.0.0.77"
ROOT = "--user=root:rootpw"


def rule(member, words, *more, **options):
    return member.ctl("rule", *shlex.split(words), *more, **options)


def listed(member, *flags):
    found = json.loads(rule(member, "list -w json --cluster=false", *flags).stdout)
    return {status["rule"]["name"]: status for status in found.get("rules", [])}


def used(member, name):
    return [one.get("amount", 0) for one in listed(member)[name].get("used", [])]


def refused_by(name, call, *arguments, **fields):
    error = refusal(call, *arguments, **fields)
    assert f"by the operator's rule {name};" in error.details()
    return error.code()


def put_from(member, source, key="a"):
    return member.http("/v3/kv/put", {"key": b64(key)}, source=source)


def nested(*operations):
    return [rpc.RequestOp(request_txn=rpc.TxnRequest(failure=operations))]


def open_stream(member, path, fields, client=None):
    """Returns the answers of a stream after the first one."""
    requests, client = queue.Queue(), client or member.client
    member.sandbox.defer(requests.put, None)
    requests.put(message(fields))
    answers = client.channel.stream_stream(path)(iter(requests.get, None), 120, client.metadata)
    next(answers)
    return answers


def watch(member, key, client=None):
    return open_stream(member, "/etcdserverpb.Watch/Watch", {1: {1: key}}, client)


def successes(futures):
    errors = [future.exception() for future in futures]
    assert all("by the operator's rule" in error.details() for error in errors if error)
    return errors.count(None)


@pytest.mark.quick
def test_a_rule_is_previewed_observed_enforced_audited_and_removed(sandbox):
    audit = Path(sandbox.path("audit.log"))
    member = sandbox.member(f"--audit-log-path={audit}").start()
    put_from(member, THERE, "/reports/1")
    put_from(member, "127.0.0.55", "/other/1")
    for target in "address:127.0.0.64/26", "prefix:/reports/":
        preview = rule(member, f"block {target} --dry-run").stdout
        assert THERE in preview and "127.0.0.55" not in preview and not listed(member)
    sure, _, unsure = rule(member, "block prefix:/reports/2 --dry-run").stdout.partition("may or may not")
    assert "matches 0 of" in sure and THERE in unsure

    rule(member, f"block address:{THERE} --observe")
    assert put_from(member, THERE).status == 200
    (name, status), = listed(member).items()
    assert status["refused"] == 1

    rule(member, f"block address:{THERE} --reason='a\x1b[2J'", input="y\n")
    assert name in put_from(member, THERE).text and put_from(member, "127.0.0.55").status == 200
    assert "\x1b" not in rule(member, "list").stdout
    wait_for("the audit log", lambda: f'"rule":"block address:{THERE}","reason"' in audit.read_text())
    member.kill()
    assert put_from(member.start(), THERE).status == 403
    rule(member, "remove", name)
    assert put_from(member, THERE).status == 200
    wait_for("the audit log", lambda: "RuleRemove" in audit.read_text())

    rule(member, f"block address:{THERE} --for=300ms")
    wait_for("the expiry", lambda: put_from(member, THERE).status == 200)


def test_a_rule_for_a_user_needs_authentication(sandbox):
    member = sandbox.member().start()
    assert "authentication is off" in rule(member, "block user:app").stderr
    users.enable(member, "rootpw")
    assert not rule(member, "block user:app --dry-run", ROOT).stderr


def test_mistakes_are_explained_and_set_nothing(sandbox):
    member = sandbox.member("--max-range-keys=5").start()
    for words, advice in {"block": "needs a target", "block 10.0.0.7": "address:IP", "block prefix:": "not a target",
                          "block address:10.0.0.7:80": "without a port", "block user:a user:b": "a rule for each",
                          "block prefix:/a/*": "not a pattern", "block prefix:/a/…": "not a pattern",
                          "cap user:a": "needs --bytes", "cap prefix:a --leases=1": "no prefix", "cap user:a --bytes=much": "1.5GB",
                          "throttle user:a --requests=0": "rule block", "block user:a --for=0s": "30m",
                          "block user:a --name='a b'": "letters", "remove nothing": "rule list", "remove max-range-keys": "flag"}.items():
        done = rule(member, words, status=None)
        assert done.returncode != 0 and advice in done.stderr, words
    for method in "Set", "Remove", "Merge":
        refusal(member.client.raw, f"/cetcdpb.Rules/Rule{method}", b"")
    member.client.fill((b"%d" % number, b"") for number in range(6))
    refusal(member.client.everything)
    assert {name: status["refused"] for name, status in listed(member).items()} == {"max-range-keys": 1}


def test_a_block_closes_every_door_but_that_of_maintenance(member):
    client = member.client
    holder, waiter = client.grant(600).ID, client.grant(600).ID
    client.raw("/v3lockpb.Lock/Lock", message({1: "lock", 2: holder}))
    waiting = client.channel.unary_unary("/v3lockpb.Lock/Lock").future(message({1: "lock", 2: waiter}))
    wait_for("the waiter", lambda: client.everything().count == 2)
    streams = [watch(member, b"a"), open_stream(member, "/etcdserverpb.Lease/LeaseKeepAlive", {1: holder}),
               open_stream(member, "/v3electionpb.Election/Observe", {1: "lock"})]
    with WebSocket(member, "watch") as socket:
        socket.send(json.dumps({"create_request": {"key": b64("a")}}).encode())
        assert "created" in socket.text()
        rule(member, f"block {HERE} --name=all")
        assert "rule all;" in socket.text()

    for stream in streams:
        assert refused_by("all", next, stream) == grpc.StatusCode.PERMISSION_DENIED
    refused_by("all", waiting.result)
    for path in "KV/Put", "KV/Range", "KV/RangeStream", "KV/DeleteRange":
        refused_by("all", client.raw, f"/etcdserverpb.{path}", message({1: "a"}))
    refused_by("all", client.raw, "/v3electionpb.Election/Campaign", message({1: "a"}))
    refused_by("all", client.renew, ID=holder)
    assert "rule all;" in member.ctl("watch", "a", status=None).stderr
    wait_for("the waiter's key to go", lambda: json.loads(
        member.http("/v3/kv/range", {"key": b64("l"), "range_end": b64("m")}, source=THERE).text)["count"] == "1")

    client.status_()
    for words in ("client list", "endpoint health", "member list", "alarm disarm", "compaction 2", "defrag", "du",
                  f"snapshot save {member.sandbox.path('copy')}", f"lease revoke {holder:x}", "rule remove all"):
        member.ctl(*words.split())


def test_a_prefix_is_found_in_ranges_watchers_and_nested_transactions(member):
    client = member.client
    inside, outside = watch(member, b"/a/1"), watch(member, b"/b")
    rule(member, "block prefix:/a/ --writes --name=a")
    refused_by("a", client.txn, success=nested(put_op(b"/a/1")))
    refused_by("a", client.delete, b"/", range_end=b"0")
    client.txn(success=[range_op(b"/a/1"), put_op(b"/a0")])

    rule(member, "block prefix:/a/ --name=a")
    assert refused_by("a", next, inside) == grpc.StatusCode.UNAVAILABLE
    refused_by("a", client.everything)
    refused_by("a", client.txn, compare=[rpc.Compare(key=b"/a/1")])
    client.get(b"/", range_end=b"/a/")
    client.put(b"/b")
    next(outside)


def test_users_are_stopped_even_if_they_are_root(sandbox):
    member = sandbox.member("--bcrypt-cost=4").start()
    root = users.enable(member)
    root.add_role("all", (users.READWRITE, b"\0", b"\0"))
    root.add_user("alice", "pw", "all")
    stream = watch(member, b"a", users.as_user(member, "alice", "pw"))
    for method in "List", "Set", "Remove", "Merge":
        assert users.as_user(member, "alice", "pw").call(f"cetcdpb.Rules/Rule{method}").status == users.DENIED

    shell = sandbox.terminal(*member.ctl_command(ROOT), width=200)
    shell.wait(">")
    shell.send("rule block user:alice --name=alice\r")
    shell.wait("Set it?")
    shell.send("y\r")
    refused_by("alice", next, stream)
    assert "rule alice;" in root.login("alice", "pw").status[1]

    rule(member, "block user:root --name=root", ROOT)
    assert "rule root;" in users.as_user(member, "root", "rootpw").put("a", "").status[1]
    assert "blocked by" not in member.ctl("diagnose", ROOT, status=None).stdout
    rule(member, "remove root", ROOT)
    assert root.put("a", "").status == users.OK


def test_a_certificate_is_known_to_the_gateway_too(sandbox, certificates):
    member = sandbox.member(security=certificates.security(mutual=True)).start()
    rule(member, "block cert:other")
    member.client.put(b"a")
    rule(member, "block cert:root --name=it")
    refused_by("it", member.client.put, b"a")
    assert "rule it;" in put_from(member, None).text


def test_a_throttle_delays_then_refuses_but_keeps_leases(member):
    client, lease = member.client, member.client.grant(600).ID
    rule(member, f"throttle {HERE} --requests=20 --name=slow")
    began = time.monotonic()
    for _ in range(15):
        client.put(b"/big/a", bytes(100000))
        assert not next(client.watch_once(rpc.WatchCreateRequest(key=b"a"))).canceled
    passed = 30 + successes([client.later("put_", key=b"a") for _ in range(100)])
    assert passed <= 22 + 20 * (time.monotonic() - began)
    assert successes([client.later("renew", ID=lease) for _ in range(60)]) == 60

    rule(member, "throttle prefix:/big/ --bytes=100 --name=slow")
    assert client.get(b"/big/a").count == 1
    assert refused_by("slow", client.get, b"/big/a") == grpc.StatusCode.RESOURCE_EXHAUSTED
    client.get(b"a")


def test_a_cap_on_a_prefix_counts_old_keys_and_holds_under_parallel_writes(member):
    client, value = member.client, bytes(994)
    client.fill((b"/a/%03d" % number, value) for number in range(10))
    rule(member, "cap prefix:/a/ --bytes=30kB --name=a")
    assert successes([client.later("put_", key=b"/a/%03d" % number, value=value) for number in range(10, 100)]) == 20
    member.stop()
    client = member.start().client
    refused_by("a", client.txn, success=nested(put_op(b"/a/new")))
    refused_by("a", client.put, b"/a/000", value * 2)
    client.put(b"/a/000", value)
    client.put(b"/b", value)
    assert successes([client.later("put_", key=b"/a/%03d" % number, value=value + bytes(500)) for number in range(10)]) == 3

    client.delete(b"/a/000", range_end=b"/a/010")
    client.put(b"/a/new", value, lease=(lease := client.grant(600).ID))
    assert used(member, "a") == [21000]
    client.revoke(lease)
    assert used(member, "a") == [20000]


def test_caps_count_what_came_through_any_member(cluster):
    one, two, _ = cluster.running()
    one.client.put(b"old")
    lease = one.client.grant(600).ID
    rule(one, f"cap {HERE} --keys=5 --leases=3 --name=it")
    assert successes([one.client.later("put_", key=b"%d" % number) for number in range(30)]) == 4
    assert successes([one.client.later("grant_", TTL=600) for _ in range(30)]) == 2
    wait_for("the other member's count", lambda: used(two, "it") == [5, 3])
    refused_by("it", two.client.put, b"new")
    assert put_from(two, THERE).status == 200
    one.client.revoke(lease)
    one.client.grant(600)

    rule(one, "cap prefix:/a/ --keys=50 --name=it")
    assert 50 <= successes([member.client.later("put_", key=b"/a/%d-%d" % (member.port, number))
                            for number in range(60) for member in cluster.running()]) <= 70


def test_a_cap_closes_surplus_connections_and_lets_the_operator_in(member):
    member.client.close()
    streams = [watch(member, b"a", member.connect()) for _ in range(5)]
    rule(member, f"cap {HERE} --connections=2 --name=two")
    wait_for("the closing", lambda: sum(stream.done() for stream in streams) == 3)
    refused_by("two", member.connect().put, b"a")
    assert put_from(member, THERE).status == 200
    rule(member, "remove two")


def test_rules_need_no_quorum_and_reach_members_that_were_away(sandbox, certificates):
    cluster = sandbox.cluster(3, security=certificates.security(mutual=True)).start()
    one, two, three = cluster
    rule(one, "block user:a --name=removed")
    two.kill()
    three.kill()
    rule(one, "remove removed --cluster=false")
    done = rule(one, f"block address:{THERE} --name=added --command-timeout=1h")
    assert "connection refused" in done.stderr and "{" not in done.stderr
    assert two.name in done.stderr and three.name in done.stderr and put_from(one, THERE).status == 403

    one.kill()
    file = Path(three.db).parents[1] / "rules"
    file.write_bytes(file.read_bytes()[:-1])
    two.spawn()
    three.start().wait_for_log(f"{file} was ignored")
    rule(three, "block user:b --name=meanwhile --cluster=false")
    one.start()
    wait_for("agreement", lambda: all(set(listed(member)) == {"added", "meanwhile"} for member in cluster.running()))


def test_a_member_without_rules_is_named(sandbox):
    ours, theirs = sandbox.cluster([OURS, ETCD35]).start().running()
    done = rule(theirs, "block user:a --name=a")
    assert f"{theirs.name} (" in done.stderr and "does not enforce" in done.stderr and "a" in listed(ours)


def test_a_rule_acts_under_nospace_and_is_saved_when_the_disk_allows(member):
    file = Path(member.db).parents[1] / "rules"
    wait_for("the first file", file.exists)
    while not file.is_dir():  # a member that has just started may write it once more
        file.unlink()
        with contextlib.suppress(FileExistsError):
            file.mkdir()
    member.client.alarm(action=rpc.AlarmRequest.ACTIVATE, alarm=1, memberID=1)
    assert "a restart would lose" in rule(member, f"block {HERE} --name=it").stderr
    refused_by("it", member.client.get, b"a")
    file.rmdir()
    wait_for("the file", file.exists)


def test_a_restore_keeps_the_last_rules_and_settings(sandbox):
    def restore_and_check(*command):
        plan = run(OURS.etcdutl, *command, f"--data-dir={member.data}", f"--name={member.name}").stdout
        assert "Rule      kept: block user:a\n" in plan and "Setting   auto-compaction-retention=periodic:72h" in plan
        assert list(listed(member.start("--backup-keep=300"))) == ["kept"]
        shown = member.ctl("config", "show").stdout
        assert re.search(r"auto-compaction-retention +72h\S* \(override", shown) and re.search(r"backup-keep +300 \(flag", shown)
        member.stop()

    backups = sandbox.path("backups")
    member = sandbox.member(f"--backup-dir={backups}").start()
    rule(member, "block user:b --name=removed")
    member.ctl("snapshot", "save", copy := sandbox.path("copy"))
    rule(member, "remove removed")
    rule(member, "block user:a --name=kept")
    member.ctl("config", "set", "auto-compaction-retention=72h", "backup-keep=200")
    member.stop()
    member.start("--backup-keep=300")  # this edit wins over the override, also after a restore
    wait_for("the archive has them", lambda: any(b"edited/" in file.read_bytes() for file in backups.glob("archive/*/rules-*[!t]")))
    member.stop()
    shutil.copytree(backups, sandbox.path("off-host"))

    restore_and_check("restore", copy)
    for command in ["restore"], ["snapshot", "restore", f"--initial-cluster={member}={member.peer_url}",
                                 f"--initial-advertise-peer-urls={member.peer_url}", "--from"]:
        shutil.rmtree(member.data)
        shutil.rmtree(backups, ignore_errors=True)
        restore_and_check(*command, sandbox.path("off-host"))


@pytest.mark.timed
def test_a_refusal_of_another_request_does_not_wait_behind_a_loop(member):
    loop = [member.client.later("range", key=b"a", revision=99) for _ in range(250)]
    refusal(member.client.get, b"b", revision=99)
    assert sum(not call.done() for call in loop) > 50


def test_a_loop_of_refused_calls_is_paced_and_does_not_hold_up_a_stop(member):
    began = time.monotonic()
    for _ in range(160):
        refusal(member.client.get, b"a", revision=99)
    assert time.monotonic() - began > 0.55

    def loop():
        with pytest.raises((OSError, http.client.HTTPException)):
            while True:
                member.http("/v3/kv/range", {"key": b64("a"), "revision": 99})
    threads = [threading.Thread(target=loop) for _ in range(100)]
    for thread in threads:
        thread.start()
    wait_for("the loops", lambda: member.metric("grpc_server_handled_total", grpc_code="OutOfRange") > 500)
    member.stop()
    for thread in threads:
        thread.join()


def test_a_narrow_rule_that_could_not_act_is_refused(member):
    assert "Put or Txn" in rule(member, "cap prefix:/a --keys=1 --method=Range", status=128).stderr


def test_a_watch_that_waits_for_a_throttle_counts_as_delayed(member):
    member.client.put(b"/w/old", bytes(30_000))
    rule(member, "throttle prefix:/w --bytes=1kB --larger-than=20kB")
    member.client.put(b"/w/large", bytes(100_000))
    member.sandbox.spawn(*member.ctl_command("watch", "/w/old", "--rev=1"))
    member.wait_for_log("a rule delays calls")


@pytest.mark.parametrize("method, larger_than", [("Range", "0"), ("Range", "50kB"), ("Range", "3MB"), ("RangeStream", "3MB")])
def test_a_streamed_list_is_throttled_by_the_sum_of_its_parts(member, method, larger_than):
    """No part has 3 MB."""
    for number in range(60):
        member.client.put(b"/pods/%02d" % number, bytes(100_000))
    rule(member, f"throttle prefix:/pods/ --bytes=1kB --method={method} --larger-than={larger_than} --name=lists")
    if larger_than != "0":
        member.ctl("get", "--prefix", "/pods/", "--stream", "--keys-only")
        assert "delayed" not in listed(member)["lists"]

    member.sandbox.spawn(*member.ctl_command("get", "--prefix", "/pods/", "--stream"))
    wait_for("the list to wait", lambda: "delayed" in listed(member)["lists"])
    member.client.put(b"/pods/new", bytes(100_000))
    if method == "Range":
        refused_by("lists", member.client.get, b"/pods/", range_end=b"/pods/4")


def test_streamed_lists_and_reads_share_a_rate_of_requests(member):
    member.client.fill((b"/pods/%03d" % number, b"") for number in range(500))
    rule(member, "throttle prefix:/pods/ --requests=1 --method=Range --name=lists")
    whole = message({1: "/pods/", 2: "/pods0"})
    streams = [member.client.channel.unary_stream("/etcdserverpb.KV/RangeStream")(whole, 60) for _ in range(100)]
    for stream in streams:
        with contextlib.suppress(grpc.RpcError):
            list(stream)
    assert 1 <= [stream.code() for stream in streams].count(grpc.StatusCode.OK) < 50
