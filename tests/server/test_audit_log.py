"""The audit log has each change that a member was asked for once, with its caller and without its secrets."""
import base64
import collections
import functools
import json
import os
import random
import re
import shutil
import socket

import grpc
import pytest
from harness import users
from harness.client import put_op, range_op, refusal, rpc
from harness.crowd import Caller
from harness.load import Writer
from harness.member import stopped_thread
from harness.options import each_seed, scale
from harness.waiting import LIMIT, wait_for


def path_of(member):
    return member.sandbox.path(f"{member.name}-audit") / "audit.log"


def flags_of(member, *more):
    return f"--audit-log-path={path_of(member)}", *more


def start(sandbox, *flags):
    member = sandbox.member()
    return member.start(*flags_of(member, *flags))


def lines_of(member):
    """Of all files, the oldest first, without a line that is still being written."""
    text = "".join(path.read_text() for path in sorted(path_of(member).parent.iterdir()))
    return [json.loads(line) for line in text.split("\n")[:-1]]


def brief(line):
    return {name: value for name, value in line.items() if name not in ("ts", "member", "address", "agent", "revision")}


def change(operation, **fields):
    return {"event": "change", "operation": operation, **fields}


@pytest.mark.quick
def test_changes_name_their_keys_and_callers_but_no_values(sandbox):
    member = start(sandbox)
    client = member.client
    revision = client.put(b"/a/1", b"SECRET").header.revision
    client.put(b"/a/\xff", b"SECRET", lease=client.grant(100, lease=0x1234).ID)
    client.get(b"/a/1")
    client.delete(b"/missing")
    delete = rpc.RequestOp(request_delete_range=rpc.DeleteRangeRequest(key=b"/a/1"))
    client.txn(compare=[rpc.Compare(key=b"/a/1", target=rpc.Compare.VALUE, value=b"SECRET")],
               success=[put_op(b'/b/"\n', b"SECRET"), delete], failure=[put_op(b"/not")])
    client.revoke(0x1234)
    client.delete(b"/b/", range_end=b"/b0")
    member.http("/v3/kv/put", {"key": base64.b64encode(b"/json").decode()}, {"User-Agent": "curl/8"})
    client.compact(revision)
    member.ctl("defrag")
    member.stop()
    lines, binary = lines_of(member), [base64.b64encode(b"/a/\xff").decode()]
    assert [brief(line) for line in lines] == [
        change("Put", keys=["/a/1"]),
        change("LeaseGrant", lease="0000000000001234", request={"ttl": 100, "id": "1234"}),
        change("Put", keys_base64=binary, leases=["0000000000001234"]),
        change("Txn", keys=['/b/"\n', "/a/1"], deleted=["/a/1"]),
        change("LeaseRevoke", lease="0000000000001234", keys_base64=binary),
        change("DeleteRange", keys=['/b/"\n'], ranges=[{"key": "/b/", "range_end": "/b0"}]),
        change("Put", keys=["/json"]),
        change("Compact", request={"revision": revision, "physical": True}),
        change("Defragment")]
    assert lines[0]["revision"] == revision and re.fullmatch(r"127\.0\.0\.1:\d+", lines[0]["address"])
    assert lines[0]["agent"].startswith("grpc-python") and lines[6]["agent"] == "curl/8"
    assert path_of(member).stat().st_mode & 0o777 == 0o600


def test_reads_and_refusals_are_recorded_if_asked_for_and_passwords_never(sandbox):
    member = start(sandbox, "--audit-log-events=changes, reads,refusals", "--bcrypt-cost=4")
    root = users.enable(member, "SECRET")
    root.add_role("reader", (0, b"/open/", b"/open0"))
    root.add_user("alice", "SECRET", "reader")
    alice = users.as_user(member, "alice", "SECRET")
    alice.get(b"/open/", b"/open0")
    alice.put(b"/closed", b"SECRET")
    alice.get(b"/closed")
    alice.call("Watch/Watch", {1: {1: b"/closed"}}, stream=True)
    alice.login("mallory", "SECRET")
    root.must("Auth/UserChangePassword", {1: "root", 2: "SECRET2"})
    member.stop()
    text, lines = path_of(member).read_text(), [brief(line) for line in lines_of(member)]
    assert "SECRET" not in text and "$2" not in text and alice.metadata[0][1] not in text
    denied, opened = "etcdserver: permission denied", [{"key": "/open/", "range_end": "/open0"}]
    for line in (change("RoleGrantPermission", user="root", ranges=opened, request={"name": "reader", "permission": "READ"}),
                 change("UserGrantRole", user="root", request={"name": "alice", "role": "reader"}),
                 change("UserChangePassword", user="root", request={"name": "root"}),
                 {"event": "read", "operation": "Authenticate", "request": {"name": "alice"}},
                 {"event": "read", "operation": "Range", "user": "alice", "ranges": opened},
                 {"event": "refusal", "operation": "Put", "user": "alice", "keys": ["/closed"], "error": denied},
                 {"event": "refusal", "operation": "Range", "user": "alice", "keys": ["/closed"], "error": denied}):
        assert lines.count(line) == 1, lines
    assert [(line["operation"], line.get("user"), line.get("request")) for line in lines if line["event"] == "refusal"][2:] == [
        ("Watch", "alice", None), ("Authenticate", None, {"name": "mallory"})]


def test_a_kill_that_is_refused_is_recorded(sandbox):
    member = start(sandbox, "--audit-log-events=refusals", "--bcrypt-cost=4")
    users.enable(member).add_user("alice", "pw")
    member.ctl("--user=alice:pw", "client", "kill", "127.0.0.1", status=1)
    member.stop()
    assert [(line["user"], line["request"]) for line in lines_of(member) if line["operation"] == "ClientKill"] == [
        ("alice", {"target": "127.0.0.1"})]


def test_a_change_of_members_is_recorded_although_its_client_gave_up(cluster):
    asked, *others = cluster
    asked.stop()
    asked.start(*flags_of(asked))
    asked.client.put(b"joined")
    update = rpc.MemberUpdateRequest(ID=asked.id(), peerURLs=[asked.peer_url])
    for other in others:
        other.freeze()
    with pytest.raises(grpc.RpcError):
        asked.client.raw("/etcdserverpb.Cluster/MemberUpdate", update.SerializeToString(), timeout=1)
    line = wait_for("it is recorded", lambda: [line for line in lines_of(asked) if line.get("operation") == "MemberUpdate"])[0]
    assert line["event"] == "change" and line["unconfirmed"] and line["request"]["peer_url"] == asked.peer_url


def test_the_longest_prefix_decides_which_keys_are_recorded(sandbox):
    member = start(sandbox, "--audit-log-events=changes,reads", "--audit-log-prefixes=/r/, /r/leases/ours/",
                   "--audit-log-exclude-prefixes=/r/leases/")
    client = member.client
    for key in b"/other", b"/r/pods/a", b"/r/leases/a", b"/r/leases/ours/a":
        client.put(key)
    client.grant(100)
    client.txn(success=[put_op(b"/other"), put_op(b"/r/b")])
    client.txn(success=[range_op(b"/other")])
    client.get(b"/r/leases/a", range_end=b"/r/leases/b")
    client.everything()
    member.ctl("role", "add", "x")
    member.stop()
    assert [line.get("keys") or line["operation"] for line in lines_of(member)] == [
        ["/r/pods/a"], ["/r/leases/ours/a"], ["/r/b"], "Range", "RoleAdd"]


def test_a_write_in_the_same_transaction_does_not_hide_a_read(sandbox):
    member = start(sandbox, "--audit-log-events=changes,reads", "--audit-log-prefixes=/s/")
    member.client.txn(success=[put_op(b"/other"), rpc.RequestOp(request_txn=rpc.TxnRequest(success=[range_op(b"/s/a")]))])
    member.client.txn(success=[put_op(b"/s/b"), range_op(b"/other")], failure=[range_op(b"/s/b")])
    member.stop()
    assert [(line["event"], line["keys"]) for line in lines_of(member)] == [("read", ["/s/a"]), ("change", ["/s/b"])]


def test_lists_of_a_configuration_file_are_understood(sandbox):
    member, path = sandbox.member(), sandbox.path("etcd.yaml")
    settings = dict(word.removeprefix("--").split("=", 1) for word in member.command(*flags_of(member))[1:])
    path.write_text(json.dumps(settings | {"audit-log-events": ["changes", "reads"], "audit-log-prefixes": ["/a/", "/b/"]}))
    member.launch(member.release.etcd, f"--config-file={path}").wait_until_ready()
    member.client.put(b"/c/1")
    member.client.get(b"/b/1")
    member.stop()
    assert [line["keys"] for line in lines_of(member)] == [["/b/1"]]


def test_options_that_would_record_nothing_get_a_warning(sandbox):
    assert "--audit-log-path is not set" in sandbox.member().start("--audit-log-events=reads").log()
    assert "is not a pattern" in start(sandbox, "--audit-log-prefixes=/a/*").log()


def start_cluster(sandbox):
    cluster = sandbox.cluster()
    for member in cluster:
        member.flags = [*member.flags, *flags_of(member)]
    return cluster.start()


@each_seed(1)
def test_each_acknowledged_change_of_the_survivors_is_there_once(sandbox, seed):
    cluster, choose = start_cluster(sandbox), random.Random(seed)
    survivor, victims = cluster[0], cluster.others(cluster[0])
    writers = [Writer(cluster, prefix=b"any%d/" % number, pause=0.005) for number in range(2)]
    acknowledged = {}
    for turn in range(scale(2, in_soak=20)):
        victim = choose.choice(victims)
        cluster.move_leader(victim)
        futures = {key: survivor.client.later("put_", 3, key=key) for key in (b"kept/%d/%d" % (turn, n) for n in range(200))}
        victim.kill()
        acknowledged |= {key: future.result().header.revision for key, future in futures.items() if not future.exception()}
        cluster.leader()
        acknowledged[b"kept/%d" % turn] = cluster.change(lambda client, key=b"kept/%d" % turn: client.put(key), on=survivor).header.revision
        victim.start()
    for writer in writers:
        writer.finish()
    applied = {event.kv.mod_revision: event.kv.key for event in survivor.client.events(2, survivor.client.revision())}
    cluster.stop()
    own = {(line["revision"], line["keys"][0].encode()) for line in lines_of(survivor) if "keys" in line}
    assert own >= {(revision, key) for key, revision in acknowledged.items()}
    assert own >= {(revision, key) for revision, key in applied.items() if key.startswith(b"kept/")}
    lines = [line for member in cluster for line in lines_of(member) if "keys" in line]
    assert collections.Counter(line["revision"] for line in lines).most_common(1)[0][1] == 1
    assert all(applied[line["revision"]] == line["keys"][0].encode() for line in lines)


def test_writes_that_nobody_waits_for_are_recorded_by_one_member(sandbox):
    """A write whose client has given up, and a lease that expires."""
    cluster = start_cluster(sandbox)
    leader, followers = cluster.leader(), cluster.followers()
    followers[0].client.put(b"leased", lease=followers[0].client.grant(3).ID)
    for follower in followers:
        follower.freeze()
    assert leader.client.later("put_", 0.2, key=b"late").exception().code() == grpc.StatusCode.DEADLINE_EXCEEDED
    for follower in followers:
        follower.thaw()
    wait_for("the lease has expired", lambda: not cluster.leader().client.get(b"leased").kvs)
    is_applied = bool(cluster.leader().client.get(b"late").kvs)
    cluster.stop()
    lines = [line for member in cluster for line in lines_of(member)]
    assert [("address" in line, line["keys"]) for line in lines if line.get("operation") == "LeaseExpire"] == [(False, ["leased"])]
    assert ["address" in line for line in lines if line.get("keys") == ["late"]] == [True] * is_applied


def gaps_of(member):
    return [(line["from_revision"], line["to_revision"]) for line in lines_of(member) if line["event"] == "dropped"]


def test_a_start_marks_what_the_runs_before_may_have_left_out(sandbox):
    member = start(sandbox)
    member.client.put(b"recorded")
    member.stop()
    member.start(*flags_of(member)).client.put(b"recorded too")
    member.stop()
    assert gaps_of(member) == []
    member.start("--audit-log-path=").client.put(b"unseen")
    member.stop()
    member.start(*flags_of(member)).client.put(b"last to reach the disk")
    assert gaps_of(member) == [(3, 4)]
    member.client.put(b"lost")
    member.ctl("defrag")  # the database has it now
    wait_for("the lines are written", lambda: len(lines_of(member)) == 6)
    member.kill()
    text = path_of(member).read_text()
    path_of(member).write_text(text[:text.index("lost")].rpartition("\n")[0] + "\n")
    member.start(*flags_of(member)).stop()
    assert gaps_of(member) == [(3, 4), (5, 6)]


@pytest.mark.parametrize("flag", ["--audit-log-events=reads", "--audit-log-path=/dev/full", "--force-new-cluster"])
@pytest.mark.parametrize("has_earlier_data", [False, True])
def test_a_run_that_records_no_change_leaves_a_gap(sandbox, flag, has_earlier_data):
    member = start(sandbox)
    if has_earlier_data:
        for _ in range(9):
            member.client.put(b"earlier")
        member.stop()
        shutil.rmtree(member.data)
        member.start(*flags_of(member))
    member.stop()
    member.start(*flags_of(member, flag)).client.put(b"key")
    member.stop()
    member.start(*flags_of(member)).stop()
    assert gaps_of(member) == [(1, 1) if flag == "--force-new-cluster" else (1, 2)]


def test_lines_that_were_left_in_a_pipe_leave_a_gap(sandbox):
    member = sandbox.member()
    os.mkfifo(pipe := sandbox.path("pipe"))
    sandbox.defer(functools.partial(os.close, os.open(pipe, os.O_RDONLY | os.O_NONBLOCK)))
    member.start(f"--audit-log-path={pipe}").client.put(b"unread")
    member.stop()
    member.start(*flags_of(member)).stop()
    assert gaps_of(member) == [(1, 2)]


def test_a_change_has_all_its_arguments(sandbox):
    member, name, urls = start(sandbox), "n" * 300, ["http://127.0.0.1:1", "http://127.0.0.1:2"]
    member.client.put(b"/a")
    member.ctl("user", "add", name, "--no-password")
    member.ctl("member", "add", "new", "--learner", f"--peer-urls={','.join(urls)}")
    member.client.txn(success=[rpc.RequestOp(request_delete_range=rpc.DeleteRangeRequest(key=b"/", range_end=b"0"))])
    member.stop()
    lines = {line["operation"]: line for line in lines_of(member)}
    assert lines["UserAdd"]["request"] == {"name": name, "no_password": True}
    assert lines["MemberAdd"]["peer_urls"] == urls and lines["MemberAdd"]["request"]["learner"]
    assert lines["Txn"]["ranges"] == [{"key": "/", "range_end": "0"}]


def test_a_disk_that_hangs_stops_nothing_and_the_loss_is_marked(sandbox):
    member, count = sandbox.member(), 300
    path_of(member).parent.mkdir()
    os.mkfifo(path_of(member))
    with open(os.open(path_of(member), os.O_RDONLY | os.O_NONBLOCK), "rb") as pipe:
        member.start(*flags_of(member))
        os.set_blocking(pipe.fileno(), True)
        for _ in range(count):
            member.client.put(b"k" * 100000)
        dropped = member.metric("etcd_server_audit_dropped_lines_total")
        assert 0 < dropped < count
        lines = []
        while sum(line.get("lines", 1) for line in lines) < count:
            lines.append(json.loads(pipe.readline()))
        assert sum(line["lines"] for line in lines if line["event"] == "dropped") == dropped
        marked = {revision for line in lines if "lines" in line for revision in range(line["from_revision"], line["to_revision"] + 1)}
        assert marked == set(range(2, count + 2)) - {line.get("revision") for line in lines}
        member.client.put(b"after")
        assert json.loads(pipe.readline())["keys"] == ["after"]


def test_refusals_that_an_overloaded_member_cannot_record_are_counted(sandbox):
    member, count = start(sandbox, "--audit-log-events=changes,refusals"), 18000
    with Caller(member, "garbler") as caller, stopped_thread(member, "etcd-node"):
        # An I/O thread runs the node itself, until a long request makes it hand the node over to the stopped thread.
        caller.call(b"Lease/LeaseLeases", rpc.StatusRequest())  # both messages are empty
        for _ in range(count // 500):
            for path in [b"Lease/LeaseGrant"] * 499 + [b"Lease/LeaseRevoke"]:  # the last is too rare to be paced
                caller.call(path, rpc.PutRequest(key=b"no number"))
            assert any(stream == caller.stream for _, _, stream, _ in caller.frames(LIMIT))
    dropped = member.metric("etcd_server_audit_dropped_lines_total")
    member.client.put(b"after")
    member.stop()
    events = collections.Counter()
    for line in lines_of(member):
        events[line["event"]] += line.get("lines", 1)
    assert dropped > 0 and events == {"refusal": count - dropped, "dropped": dropped, "change": 1}


@pytest.mark.parametrize("path, stream", [("stdout", "stdout"), ("-", "stdout"), ("/dev/stdout", "stdout"), ("stderr", "stderr")])
def test_the_standard_streams_get_the_lines_even_if_they_are_sockets(sandbox, path, stream):
    ours, theirs = socket.socketpair()
    with ours, theirs, ours.makefile() as output:
        ours.settimeout(LIMIT)
        member = sandbox.member().start(f"--audit-log-path={path}", "--log-level=error", cwd=sandbox.folder, **{stream: theirs})
        member.client.put(b"a")
        assert json.loads(output.readline())["keys"] == ["a"] and not sandbox.path(path.lstrip("/")).exists()
        member.stop()


def test_a_pipe_that_nobody_reads_yet_does_not_delay_the_start(sandbox):
    member = sandbox.member()
    path_of(member).parent.mkdir()
    os.mkfifo(path_of(member))
    member.start(*flags_of(member)).client.put(b"before")
    wait_for("it is counted", lambda: member.metric("etcd_server_audit_dropped_lines_total") == 1)
    with path_of(member).open() as pipe:
        assert json.loads(pipe.readline())["lines"] == 1
        member.client.put(b"after")
        assert json.loads(pipe.readline())["keys"] == ["after"]


def test_a_disk_that_is_full_is_named_and_its_loss_counted(sandbox):
    member = sandbox.member().start("--audit-log-path=/dev/full")
    member.client.put(b"a")
    member.wait_for_log("failed to write the audit log")
    member.client.put(b"b")
    wait_for("both are counted", lambda: member.metric("etcd_server_audit_dropped_lines_total") == 2)


def test_rotation_and_a_torn_end_lose_no_line(sandbox):
    member = sandbox.member()
    path_of(member).parent.mkdir()
    path_of(member).write_text("{}")
    member.start(*flags_of(member, '--audit-log-rotation-config-json={"maxSize": 1}'))
    member.client.fill((b"k" * 50000, b"") for _ in range(100))
    member.client.fill((b"many/%d" % number, b"") for number in range(1005))
    member.client.delete(b"many/", range_end=b"many0")
    member.stop()
    sizes, lines = [path.stat().st_size for path in path_of(member).parent.iterdir()], lines_of(member)
    assert len(sizes) >= 5 and max(sizes) <= 1 << 20
    assert [line.get("revision") for line in lines] == [None, *range(2, 1108)]
    assert (len(lines[-1]["keys"]), lines[-1]["keys_left_out"]) == (1000, 5)


def test_a_file_that_is_renamed_or_removed_is_begun_again(sandbox):
    member = start(sandbox, "--audit-log-events=changes,reads")
    for key, take_away in (b"a", lambda path: path.rename(sandbox.path("old"))), (b"b", lambda path: path.unlink()):
        member.client.put(key, b"")
        wait_for("the line is written", lambda key=key: [key.decode()] in [line.get("keys") for line in lines_of(member)])
        take_away(path_of(member))
    member.ctl("du", "/app/")
    member.stop()
    assert brief(lines_of(member)[-1]) == {"event": "read", "operation": "Usage", "request": {"prefix": "/app/"}}
    assert path_of(member).stat().st_mode & 0o777 == 0o600


def test_lines_count_as_dropped_while_no_new_file_can_be_opened(sandbox):
    member = start(sandbox)
    path_of(member).unlink()
    path_of(member).mkdir()
    member.client.put(b"lost")
    wait_for("it is counted", lambda: member.metric("etcd_server_audit_dropped_lines_total") == 1, limit=10)
    member.wait_for_log("failed to write the audit log")
    path_of(member).rmdir()
    member.client.put(b"kept")
    member.stop()
    assert [brief(line) for line in lines_of(member)] == [{"event": "dropped", "lines": 1, "from_revision": 2, "to_revision": 2},
                                                          change("Put", keys=["kept"])]


def test_a_file_that_another_program_empties_is_not_rotated_early(sandbox):
    member = start(sandbox, '--audit-log-rotation-config-json={"maxsize": 1}')
    member.client.fill((b"k" * 50000, b"") for _ in range(15))
    wait_for("the lines are written", lambda: len(lines_of(member)) == 15)
    os.truncate(path_of(member), 0)
    member.client.fill((b"k" * 50000, b"") for _ in range(15))
    member.stop()
    assert list(path_of(member).parent.iterdir()) == [path_of(member)] and len(lines_of(member)) == 15


def test_a_write_that_the_quota_refuses_is_no_change(sandbox):
    member = start(sandbox, "--quota-backend-bytes=100000", "--audit-log-events=changes,refusals")
    refusal(member.client.put, b"large", b"v" * 200000)
    member.stop()
    assert [(line["event"], line["operation"], line.get("keys")) for line in lines_of(member)] == [
        ("change", "Alarm", None), ("refusal", "Put", ["large"])]


@pytest.mark.parametrize("flag, text", [("--audit-log-events=writes", "changes, reads or refusals"),
                                        ("--audit-log-rotation-config-json=100", "--audit-log-rotation-config-json: improperly"),
                                        ("--audit-log-path=/dev/null/audit", "--audit-log-path: open"),
                                        ("--audit-log-path=systemd/journal", "stdout instead")])
def test_a_wrong_option_ends_the_start_before_any_data_is_written(sandbox, flag, text):
    member = sandbox.member()
    member.start_refused(*flags_of(member, flag))
    assert text in member.log() and not member.db.exists()


def test_an_upgrade_from_a_release_that_kept_no_mark_leaves_the_recorded_changes_out_of_the_gap(sandbox):
    member = start(sandbox)
    revision = [member.client.put(b"key").header.revision for _ in range(5)][-1]
    member.stop()
    (member.data / "member/audit").unlink()
    member.start(*flags_of(member)).stop()
    assert [(line["from_revision"], line["lines"]) for line in lines_of(member) if line["event"] == "dropped"] == [(revision, 0)]
