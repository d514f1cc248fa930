"""etcdctl client and slowlog: every way into a member is accounted for, under the right name."""
import base64
import json
import re
import time

import pytest
from harness import users
from harness.client import refusal, rpc
from harness.crowd import Caller
from harness.programs import ETCD35, OURS, run
from harness.waiting import wait_for


def listed(member, *words, **options):
    return json.loads(member.ctl(*(words or ("client", "list")), "-w", "json", **options).stdout)


def find(member, *flags, **names):
    """The one client whose names begin so; None if there is none yet."""
    found = [client for client in listed(member, "client", "list", *flags).get("clients", [])
             if all(client["caller"].get(name, "").startswith(text) for name, text in names.items())]
    assert len(found) <= 1, found
    return found[0] if found else None


def kinds_of(answer, measure="calls"):
    return {f"{kind['method']} {kind.get('prefix', '')}".strip(): kind["load"]["total"].get(measure, 0) for kind in answer["requests"]}


def details(member, client, *flags):
    return listed(member, "client", "get", client["id"].upper(), *flags)["clients"][0]


@pytest.mark.quick
def test_a_client_has_its_calls_bytes_watchers_and_leases(member):
    client = member.connect()
    client.put(b"/registry/pods/web/a", b"v" * 1000)
    sizes = sum(client.get(b"/registry/pods/", range_end=b"/registry/pods0").ByteSize() for _ in range(3))
    client.later("put_", key=b"k", lease=1).exception()
    leases = [client.grant(100).ID for _ in range(3)]
    client.revoke(leases.pop())
    stream = client.watch([rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=b"/w/", range_end=b"/w0"))])
    next(stream)
    shown = details(member, find(member, agent="grpc-python"))
    kinds = kinds_of(shown)
    assert {name: kinds[name] for name in ("Put /registry/pods/web/", "Range /registry/pods/", "Put k", "LeaseGrant", "Watch /w/")} == {
        "Put /registry/pods/web/": 1, "Range /registry/pods/": 3, "Put k": 1, "LeaseGrant": 3, "Watch /w/": 1}
    assert kinds_of(shown, "bytes_out")["Range /registry/pods/"] == sizes and kinds_of(shown, "errors")["Put k"] == 1
    assert kinds_of(shown, "bytes_in")["Put /registry/pods/web/"] > 1000 and kinds_of(shown, "node_nanoseconds")["Range /registry/pods/"] > 0
    assert sorted(shown["leases"]) == sorted(leases) and shown["watchers"] == [{"key": "/w/", "range_end": "/w0"}]
    assert kinds_of(listed(member, "client", "requests"))["Range /registry/pods/"] == 3
    text = member.ctl("client", "get", shown["id"]).stdout
    assert "Range /registry/pods/*" in text and f"{leases[0]:016x}" in text and "/w/*" in text
    assert re.search(rf"^{shown['id']} +- +127\.0\.0\.1 .* grpc-python", member.ctl("client", "list").stdout, re.M)
    stream.cancel()
    wait_for("the watcher is gone", lambda: "watchers" not in details(member, shown))


def test_requests_for_single_keys_are_told_from_those_for_prefixes(member):
    def requests():
        return set(re.findall(r"  ((?:Range|Put|Watch) /.*)", member.ctl("client", "requests").stdout))

    def watch(*keys):
        stream = client.watch([rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=key)) for key in keys])
        assert all(next(stream).created for _ in keys)
        return stream
    client = member.connect()
    streams = [watch(b"/q"), watch(b"/two", b"/twice")]
    for key in b"/flag", b"/job", b"/job7", b"/pods/a":
        client.put(key, b"v")
        client.get(key)
    always = {"Watch /q", "Watch /two", "Watch /twice", "Watch /tw* (single keys)", "Put /flag", "Put /job*", "Put /pods/*",
              "Range /job* (single keys)"}
    assert requests() == always | {"Range /flag", "Range /pods/* (single keys)"}
    client.get(b"/pods/", range_end=b"/pods0")
    client.get(b"/pods/a")
    member.ctl("get", "--prefix", "/flag")  # another client
    assert requests() == always | {"Range /flag*", "Range /pods/*"}
    for stream in streams:
        stream.cancel()


def test_the_gateway_locks_snapshots_and_bad_requests_count_for_their_callers(member):
    name = base64.b64encode(b"/locks/a").decode()
    lease = member.client.grant(100).ID
    for _ in range(3):
        member.http("/v3/kv/range", {"key": name}, {"User-Agent": "curl/8"})
    member.http("/v3/lock/lock", {"name": name, "lease": lease}, {"User-Agent": "curl/8"})
    member.ctl("snapshot", "save", member.sandbox.path("snapshot.db"))
    with Caller(member, "garbler") as caller:
        caller.call(b"Lease/LeaseGrant", rpc.PutRequest(key=b"no number"))
        assert wait_for("it is counted", lambda: kinds_of(find(member, agent="garbler") or {"requests": []}, "errors").get("LeaseGrant")) == 1
    kinds = wait_for("the lock is counted", lambda: (kinds := kinds_of(details(member, find(member, agent="curl/8")))) and "Lock" in kinds and kinds)
    assert kinds["Range /locks/"] >= 3 and kinds["Lock"] == 1 and any(kind.startswith("Txn /locks/") for kind in kinds)
    wait_for("curl has left", lambda: "connection_count" not in find(member, agent="curl/8"))
    assert kinds_of(listed(member, "client", "requests"), "bytes_out")["Snapshot"] >= member.sandbox.path("snapshot.db").stat().st_size


def test_clients_of_a_unix_socket_and_with_certificates_have_names(sandbox, certificates):
    member = sandbox.member(security=certificates.security(mutual=True))
    path = sandbox.path("socket:1")
    member.start(f"--listen-client-urls={member.endpoint},unix://{path}")
    run(OURS.etcdctl, f"--endpoints=unix://{path}", "put", "a", "b")
    assert find(member, address="unix:")["caller"]["address"] == f"unix:{path}"
    assert find(member, agent="grpc-python")["caller"]["certificate"]


def test_only_root_sees_and_kills_and_users_are_told_apart(sandbox):
    member = sandbox.member().start("--bcrypt-cost=4", "--warning-unary-request-duration=1ns", "--warning-apply-duration=1ns")
    root = users.enable(member)
    root.add_role("writer", (2, b"/a/", b"/a0"))
    root.add_user("alice", "pw", "writer")
    alice = users.as_user(member, "alice", "pw")
    alice.must("KV/Put", {1: b"/a/1"})
    alice.metadata = root.metadata  # as a proxy does
    alice.must("KV/Put", {1: b"/root/1"})
    for words in ("client", "list"), ("client", "kill", "127.0.0.1"), ("slowlog",):
        assert "needs the root role" in member.ctl("--user=alice:pw", *words, status=1).stderr
        member.ctl(*words, status=1)
    assert "user name is empty" in refusal(member.client.raw, "/cetcdpb.Clients/Authors", b"").details()
    assert kinds_of(find(member, "--user=root:rootpw", user="alice", agent="grpc-python")) == {"Authenticate": 1, "Put /a/": 1}
    assert kinds_of(details(member, find(member, "--user=root:rootpw", user="root", agent="grpc-python"), "--user=root:rootpw"))["Put /root/"] == 1
    line = next(line for line in member.records("request stats") if "/a/1" in line["request content"])
    assert line["user"] == "alice" and line["user agent"].startswith("grpc-python")
    line = next(line for line in member.records("apply request took too long") if "/a/1" in line["request"])
    assert re.fullmatch(r"alice at 127\.0\.0\.1:\d+ \(grpc-python.*\)", line["client"])


def test_clients_add_up_over_the_members_and_are_killed_on_all(cluster):
    callers = [Caller(member, "app") for member in cluster for _ in range(2)] + [Caller(cluster[0], "other")]
    for caller in callers:
        cluster[0].sandbox.defer(caller.socket.close)
        caller.watch(b"/w/")
    def watchers(agent):
        return (find(cluster[0], agent=agent) or {"load": {}})["load"].get("watchers", 0)
    wait_for("all watch", lambda: (watchers("app"), watchers("other")) == (6, 1))
    assert find(cluster[0], "--cluster=false", agent="app")["connection_count"] == 2
    assert re.search(rf"^{callers[2].address} +{cluster[1].name} ", cluster[0].ctl("client", "list", "--connections").stdout, re.M)
    assert cluster[0].ctl("client", "kill", callers[2].address.replace("127.0.0.1", "[::ffff:127.0.0.1]")).stdout == "closed 1 connection\n"
    assert listed(cluster[0], "client", "kill", find(cluster[0], agent="app")["id"].upper()) == {"connections": 5}
    for caller in callers[:6]:
        while caller.socket.recv(65536):
            pass
    wait_for("only the other one watches", lambda: (watchers("app"), watchers("other")) == (0, 1))
    assert "is not the id or the address" in cluster[0].ctl("client", "kill", "nobody", status=1).stderr
    cluster[1].kill()
    cluster[2].kill()
    done = run(OURS.etcdctl, f"--endpoints={cluster[0].endpoint}", "--command-timeout=2s", "client", "list", "--sort=watchers", status=1)
    assert done.stdout.splitlines()[1].endswith(" other") and done.stderr.count("Failed to query") == 2


def test_the_slow_log_names_caller_keys_and_steps(cluster):
    leader, followers = cluster.leader(), cluster.followers()
    leader.client.revision()  # connects, since without followers it leads for only a second
    for follower in followers:
        follower.freeze()
    put = leader.client.later("put_", key=b"/stuck/\x1b[2J", value=b"SECRET")
    wait_for("it waits", lambda: leader.metric("etcd_server_proposals_pending") or put.done())
    time.sleep(0.5)
    put.cancel()
    wait_for("it has ended", lambda: b"/stuck/" in leader.client.raw("/cetcdpb.Clients/SlowLog", b""))
    for follower in followers:
        follower.thaw()
    slow = wait_for("it is logged", lambda: [request for request in listed(followers[0], "slowlog")["requests"] if request["method"] == "Put"])[0]
    assert slow["key"] == r"/stuck/\x1b[2J" and slow["member_id"] == leader.id() and slow["error"]
    assert slow["caller"]["agent"].startswith("grpc-python")
    assert sum(step["nanoseconds"] for step in slow["steps"]) == slow["nanoseconds"]
    assert max(slow["steps"], key=lambda step: step["nanoseconds"])["name"] == "raft commit"
    text = leader.ctl("slowlog", "--since=1h").stdout
    assert re.search(rf"{leader.name} +Put /stuck/.* raft commit .*127\.0\.0\.1:\d+ \(grpc-python", text) and "SECRET" not in text


def test_the_slow_log_does_not_call_the_hashing_of_a_password_a_queue(member):
    member.ctl("user", "add", "alice:pw")
    member.ctl("user", "passwd", "alice", "--interactive=false", input="other\n")
    steps = {request["method"]: request["steps"][0]["name"] for request in listed(member, "slowlog", "--limit=0")["requests"]}
    assert steps["UserAdd"] == steps["UserChangePassword"] == "beside the node"


def test_what_a_client_calls_itself_stays_text(member):
    member.http("/v3/kv/range", {"key": "YQ=="}, {"Grpc-Metadata-User-Agent": b'evil\x9b2J"\xff\t' + b"x" * 5000})
    agent = find(member, agent="evil")["caller"]["agent"]
    assert agent == r"evil\x9b2J\"\xff\t" + "x" * 118
    assert agent in member.ctl("client", "list").stdout


def test_wrong_words_and_an_original_etcd_are_explained(sandbox, member):
    assert "--sort takes one of" in member.ctl("client", "list", "--sort=size", status=4).stderr
    assert "one argument" in member.ctl("client", "kill", status=128).stderr
    assert "only running members" in run(OURS.etcdctl, "slowlog", "--from", member.db, status=1).stderr
    assert 'there is no client with the id "0";' in member.ctl("client", "get", "0", status=1).stderr
    assert "upstream etcd" in sandbox.member(release=ETCD35).start().ctl("slowlog", status=1).stderr


def test_our_members_are_asked_although_the_endpoint_is_an_original_etcd(sandbox):
    ours, original = sandbox.cluster([OURS, ETCD35]).start()
    ours.http("/v3/kv/range", {"key": "YQ=="}, {"User-Agent": "curl/8"})
    done = original.ctl("client", "list", status=1)
    assert "curl/8" in done.stdout and f"{original.endpoint} (this server does not track" in done.stderr
    for verb in "get", "kill":
        assert "on the members that answered" in original.ctl("client", verb, "0", status=1).stderr


def test_a_proxy_passes_the_question_on_unless_it_has_a_namespace(sandbox, member):
    assert sandbox.proxy([member.endpoint]).start().client.raw("/cetcdpb.Clients/ClientList", b"")
    tenant = sandbox.proxy([member.endpoint], "--namespace=ns/").start().client
    assert refusal(tenant.raw, "/cetcdpb.Clients/ClientList", b"").code().name == "UNIMPLEMENTED"
    assert refusal(tenant.raw, "/cetcdpb.Flight/FlightRead", b"").code().name == "UNIMPLEMENTED"


def test_history_says_who_has_made_each_change(sandbox):
    cluster = sandbox.cluster(3, "--bcrypt-cost=4").start()
    cluster.move_leader(cluster[0])  # so that no login meets an election
    root = users.enable(cluster[1])
    root.add_user("alice", "pw", "root")
    alice = users.as_user(cluster[2], "alice", "pw")
    alice.must("KV/Put", {1: b"k", 2: b"1"})
    root.must("KV/Put", {1: b"k", 2: b"2", 3: root.must("Lease/LeaseGrant", {1: 2}).fields[2][0]})
    wait_for("the lease has expired", lambda: 2 not in root.get(b"k").fields)
    def authors():
        return re.findall(r" by (.*?)(?::\d+ \(grpc-python.*)?$", cluster[0].ctl("--user=root:rootpw", input="\\history k\n").stdout, re.M)
    assert authors() == ["the expiry of its lease", "root at 127.0.0.1", "alice at 127.0.0.1"]
    cluster[2].kill()
    assert authors()[-1] == "alice"
