"""A member that waits for a quorum tells a diagnosis why, and stays silent for every other client, as etcd does."""
import contextlib
import http.client
import re
import selectors
import socket
from pathlib import Path

import pytest
from diagnosis import faults, look
from harness import users
from harness.client import grpc
from harness.programs import OURS, run
from harness.raw_http2 import DATA, END_HEADERS, END_STREAM, HEADERS, Raw, frame, grpc_message, request_headers
from harness.waiting import LIMIT, wait_for
from harness.wire import message


def first_finding(members, *flags, says):
    """The member answers from two seconds after its start, and the others' errors follow."""
    def first():
        report = look(members, *flags)
        return says in str(faults(report)[:1]) and report
    report = wait_for(f"the first finding says {says!r}", first)
    return report, faults(report)[0]


def alone_after_power_cut(cluster):
    for member in cluster:
        member.kill()
    return cluster[0].spawn()


def descriptors(member):
    return len(list(Path(f"/proc/{member.pid}/fd").iterdir()))


@pytest.mark.parametrize("secure", [False, True], ids=["plain", "tls"])
def test_it_names_the_members_that_are_down_and_holds_its_clients(sandbox, certificates, secure):
    security = certificates.security(mutual=True) if secure else None
    cluster = sandbox.cluster(3, security=security).start()
    waiting = alone_after_power_cut(cluster)
    report, finding = first_finding([waiting], *(security.tool_flags() if secure else ()), says="1 of 3 voters run")
    assert (report["health"], finding["advice"].startswith("start etcd on m2, m3, but not on an empty")) == ("CRITICAL", True)

    with pytest.raises(grpc.FutureTimeoutError):
        grpc.channel_ready_future(waiting.connect().channel).result(timeout=0.3)
    with pytest.raises(TimeoutError):
        waiting.http("/metrics", timeout=0.3)
    if secure:
        with socket.create_connection((waiting.host, waiting.port), timeout=0.3) as raw, pytest.raises(TimeoutError):
            security.context().wrap_socket(raw, server_hostname=waiting.host)

    silent = socket.create_connection((waiting.host, waiting.port), timeout=LIMIT)
    call = waiting.connect().later("status_")
    cluster[1].spawn()  # the time for the handshake runs from the moment when the first member serves
    late = http.client.HTTPConnection(waiting.host)
    late.sock = security.context(protocols=()).wrap_socket(silent, server_hostname=waiting.host) if secure else silent
    late.request("GET", "/version")
    assert late.getresponse().status == 200
    late.close()
    assert call.exception() is None or call.code() == grpc.StatusCode.UNAVAILABLE  # it gives a connection 20 s
    cluster[1].wait_until_ready()


def test_a_large_request_that_was_held_arrives_whole_and_one_that_was_given_up_is_closed(sandbox):
    cluster = sandbox.cluster(3)
    waiting = cluster[0].spawn()
    _, finding = first_finding(cluster, says="1 of 3 voters run")
    assert "restore" not in finding["advice"]
    before = descriptors(waiting)
    callers = [socket.create_connection((waiting.host, waiting.port)) for _ in range(50)]
    wait_for("it has accepted them", lambda: descriptors(waiting) >= before + 40)
    for caller in callers:
        caller.close()
    wait_for("it has closed them", lambda: descriptors(waiting) <= before + 10)

    held = http.client.HTTPConnection(waiting.host, waiting.port, timeout=LIMIT)
    held.request("POST", "/v3/kv/put", '{"key": "aw==", "value": "%s"}' % ("eHh4" * 10_000))
    cluster[1].start()
    assert held.getresponse().status == 200
    held.close()
    assert waiting.client.get(b"k").kvs[0].value == b"x" * 30_000


def test_an_early_connection_becomes_an_ordinary_one(sandbox):
    waiting, other = sandbox.cluster(2)
    wait_for("it listens", waiting.spawn().listens)
    connection = http.client.HTTPConnection(waiting.host, waiting.port, timeout=LIMIT)
    sandbox.defer(connection.close)

    def status(**headers):
        connection.request("GET", "/version", headers=headers)
        answer = connection.getresponse()
        answer.read()
        return answer.status
    assert (status(Accept="application/cetcd-early"), status()) == (503, 503)
    other.start()
    waiting.wait_until_ready()
    wait_for("it serves this connection, too", lambda: status() == 200)


def test_clients_of_several_addresses_leave_descriptors_for_the_other_members(sandbox):
    waiting, other = sandbox.cluster(2)
    ports = waiting.port, sandbox.port()
    waiting.wrapper = ["prlimit", "--nofile=300"]  # 150 connections
    waiting.spawn(f"--listen-client-urls={waiting.endpoint},http://{waiting.host}:{ports[1]}")
    for port in ports:
        wait_for("it listens", lambda port=port: waiting.listens(port))
    with contextlib.ExitStack() as stack, selectors.DefaultSelector() as closed:
        for port in ports * 150:
            closed.register(stack.enter_context(socket.create_connection((waiting.host, port))), selectors.EVENT_READ)
        wait_for("it has closed half of them", lambda: len(closed.select(0)) >= 150)
        other.start()


def test_with_authentication_it_tells_only_that_it_waits(sandbox):
    cluster = sandbox.cluster(3, "--bcrypt-cost=4").start()
    root = users.enable(cluster[0], "secret")
    root.must("KV/Put", {1: b"a", 2: b"b"})
    cluster.stop()
    waiting = cluster[0].spawn()
    first_finding([waiting], "--user=root:secret", says="nothing-reachable.waits")
    answer = waiting.http("/metrics", headers={"Accept": "application/cetcd-early"})
    assert (answer.status, answer.text) == (503, "")


@pytest.mark.soak
def test_it_learns_of_authentication_from_the_others(sandbox):
    cluster = sandbox.cluster(5, "--bcrypt-cost=4").start()
    stale, informed = cluster[0], cluster[1]
    stale.stop()
    cluster.leader()
    users.enable(informed, "secret").must("KV/Put", {1: b"a", 2: b"b"})
    for member in cluster.others(stale):
        member.stop()
    stale.spawn()
    informed.spawn()
    first_finding([stale], says="nothing-reachable.waits")


def test_founders_with_different_tokens(sandbox):
    cluster = sandbox.cluster(3)
    cluster[0].spawn()
    cluster[1].spawn("--initial-cluster-token=other")
    wait_for("it is named", lambda: any(finding["id"] == "other-cluster"
                                        for finding in look(cluster)["findings"]))


@pytest.mark.soak
def test_a_removed_member_that_waits_leads_to_the_others(sandbox):
    cluster = sandbox.cluster(3, network=sandbox.network()).start()
    removed = cluster.followers()[0]
    member_id = removed.id()
    removed.kill()
    cluster.cut(removed)
    cluster.remove(removed, member_id=member_id)
    first_finding([removed.spawn()], says="member-removed")


@pytest.mark.soak
def test_the_advice_for_a_cluster_that_has_moved_brings_it_back(sandbox):
    cluster = sandbox.cluster(3).start()
    cluster.stop()
    for member in cluster:
        member.peer_port, member.initial_cluster = sandbox.port(), ""
        member.spawn()
    _, finding = first_finding(cluster, says=cluster.initial_cluster())
    words = re.search("run etcdutl (.*) on each", finding["advice"])[1].split()
    cluster.stop()
    for member in cluster:
        run(OURS.etcdutl, *(member.data if word == "DIR" else word for word in words))
    cluster.start()


def test_its_rules_and_settings_can_be_changed_with_a_certificate(sandbox, certificates):
    cluster = sandbox.cluster(3, security=certificates.security(mutual=True)).start()
    cluster[0].ctl("rule", "block", "address:127.0.0.77", "--name=old")
    waiting = alone_after_power_cut(cluster)
    wait_for("the list", lambda: "old" in waiting.ctl("rule", "list", status=None).stdout)
    waiting.ctl("rule", "remove", "old", status=None)
    waiting.ctl("rule", "throttle", "prefix:/a/", "--requests=5", "--name=new", status=None)
    waiting.ctl("config", "set", "log-level=debug", status=None)
    for member in cluster.others(waiting):
        member.start()
    wait_for("the others have heard", lambda: "old" not in (told := cluster[1].ctl("rule", "list").stdout) and "new" in told)
    cluster[1].wait_for_log("a setting is overridden")


@pytest.mark.parametrize("release", [OURS])
def test_it_shows_no_data_to_an_early_connection(cluster):
    cluster[0].client.put(b"key", b"secret")
    waiting = alone_after_power_cut(cluster)
    wait_for("it answers", lambda: "did not answer" in waiting.ctl("rule", "list", status=None).stderr)
    with Raw(waiting, settings=b"cetcd-early\0") as raw:
        raw.send(frame(HEADERS, END_HEADERS, 1, request_headers(b"/etcdserverpb.KV/Range")) +
                 frame(DATA, END_STREAM, 1, grpc_message(message({1: b"key", 7: 1}))))
        assert next(flags for kind, flags, *_ in raw.frames() if kind == HEADERS) & END_STREAM


def test_a_member_that_has_never_served_takes_no_rule(sandbox):
    new = sandbox.cluster(3)[0]
    new.initial_cluster = f"m1={new.peer_url},m2=http://127.0.0.1:{sandbox.port()}"
    new.spawn()
    wait_for("its refusal", lambda: "still joining" in new.ctl("rule", "block", "prefix:/", status=1).stderr)
