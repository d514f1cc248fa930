"""The operator gets in, whatever one client has used up."""
import contextlib
import json
import select
import socket
import ssl

import pytest
from harness import users
from harness.outsider import Outsider
from harness.raw_http2 import DATA, END_HEADERS, END_STREAM, HEADERS, PREFACE, SETTINGS, Raw, frame, grpc_message, request_headers
from harness.waiting import LIMIT, wait_for

pytestmark = pytest.mark.hostile

OWN, OTHER = "127.0.0.1", "127.0.0.77"
FEW_DESCRIPTORS, SLOTS = ["prlimit", "--nofile=250"], 100
ONE_PROCESSOR = {"GOMAXPROCS": "1"}  # so one loop, and one helper thread


def post(path, **fields):
    body = json.dumps(fields)
    return f"POST /v3/{path} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode()


GREETINGS = {
    "silent": b"",
    "half a request": b"POST /v3/kv/range HT",
    "idle gRPC": PREFACE + frame(SETTINGS, 0, 0),
    "watching": post("watch", create_request={"key": "YQ=="}),
}


def connect(member, host, count, greeting=b"", port=None):
    links = []
    for _ in range(count):
        links.append(socket.create_connection((member.host, port or member.port), LIMIT, (host, 0)))
        member.sandbox.defer(links[-1].close)
        links[-1].sendall(greeting)
    return links


def count_events(links, events):
    poll = select.poll()
    for link in links:
        poll.register(link, events)
    return len(poll.poll(0))


def closed(links):
    return count_events(links, select.POLLRDHUP)


def answered(links):
    return count_events(links, select.POLLIN)


@pytest.mark.parametrize("host", [OTHER, OWN])
@pytest.mark.parametrize("kind", GREETINGS)
def test_a_leak_of_connections_costs_only_its_own(sandbox, kind, host):
    member = sandbox.member(wrapper=FEW_DESCRIPTORS).start()
    bystander = Outsider(member, OWN)
    assert bystander.put("before")
    leaked = connect(member, host, 300, GREETINGS[kind])
    wait_for("the leak gives way", lambda: closed(leaked) > 300 - SLOTS)

    assert bystander.put("after"), "its connection is the oldest, but must stay"
    wait_for("the host is listed", lambda: host in member.ctl("client", "list").stdout)
    assert wait_for("the warning", lambda: member.records("too many connections"))[0]["remote-addr"].startswith(host + ":")


@pytest.mark.quick
def test_of_connections_that_look_alike_one_in_use_stays(sandbox):
    member = sandbox.member(wrapper=FEW_DESCRIPTORS).start()
    busy = Outsider(member, OWN)
    for _ in range(SLOTS + 20):
        assert busy.call("kv/range", key="YQ==")
        assert Outsider(member, OWN).call("kv/range", key="YQ==")


@pytest.mark.parametrize("port", ["port", "peer_port"])
def test_diagnose_names_a_host_that_never_made_a_call(sandbox, port):
    member = sandbox.member(wrapper=FEW_DESCRIPTORS).start()
    connect(member, OTHER, 300, port=getattr(member, port))
    wait_for("it is named", lambda: OTHER in member.ctl("diagnose", "--verbose", status=None).stdout)


def test_silent_connections_can_be_found_and_closed_before_they_do_harm(sandbox, certificates):
    member = sandbox.member(security=certificates.security()).start()
    context = member.security.context()
    leaked = [context.wrap_socket(link, server_hostname=OWN) for link in connect(member, OTHER, 30)]
    for link in leaked:
        sandbox.defer(link.close)
    wait_for("the host is listed", lambda: OTHER in member.ctl("client", "list").stdout)
    assert closed(leaked) == 0
    wait_for("they are closed", lambda: member.ctl("client", "kill", OTHER, status=None) and closed(leaked) >= 15)


def test_a_cap_closes_silent_connections_and_those_that_stay_can_call(member):
    links = connect(member, OTHER, 10)
    member.ctl("rule", "cap", f"address:{OTHER}", "--connections=3")
    wait_for("the others are closed", lambda: closed(links) == 7)
    for link in links:
        if not closed([link]):
            link.sendall(post("kv/range", key="YQ=="))
            assert link.recv(100).startswith(b"HTTP/1.1 200")


def test_peers_and_files_keep_their_descriptors_whichever_ports_leak(sandbox):
    victim, other = sandbox.cluster(2)
    metrics = sandbox.port()
    victim.wrapper = FEW_DESCRIPTORS
    victim.spawn(f"--listen-metrics-urls=http://{victim.host}:{metrics}")
    other.start()
    for port in victim.port, metrics, victim.peer_port:
        leaked = connect(victim, OWN, 300, port=port)
        wait_for("the leak gives way", lambda leaked=leaked: closed(leaked) >= 150)

    other.kill()
    other.start()
    victim.wait_until_ready().ctl("put", "k", "v")
    victim.ctl("defrag")
    assert "too many open files" not in victim.log()


def test_descriptors_stay_free_if_the_process_has_more_files_than_usual(sandbox):
    script = 'ulimit -n 350; for i in {1..200}; do exec {fd}</dev/null; done; exec "$@"'
    member = sandbox.member(wrapper=["bash", "-c", script, "bash"]).start()
    connect(member, OTHER, 1000)
    member.ctl("defrag")
    assert "too many open files" not in member.log()


def client_hello(context):
    output = ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        context.wrap_bio(ssl.MemoryBIO(), output, server_hostname=OWN).do_handshake()
    return output.read()


def test_a_handshake_passes_those_of_a_flood(sandbox, certificates):
    """All handshakes fail at their first step, so the log has their order."""
    member = sandbox.member(security=certificates.security(), env=ONE_PROCESSOR).start()
    links = connect(member, OTHER, 300) + connect(member, "127.0.0.2", 1)
    member.ctl("get", "accepted")
    member.freeze()
    for link in links:
        link.sendall(b"\x16\3\1\0\4\1\0\0\0")
    member.thaw()

    member.wait_for_log("127.0.0.2:")
    hosts = [line["remote-addr"].split(":")[0] for line in member.records("rejected connection")]
    assert hosts.index("127.0.0.2") < 4, "it was not among the steps of the first turn"


@pytest.mark.parametrize("host", [OTHER, OWN])
def test_a_slow_handshake_outlasts_a_flood_of_silent_ones(sandbox, certificates, host):
    member = sandbox.member(security=certificates.security(), env=ONE_PROCESSOR).start()
    slow = connect(member, OWN, 1, client_hello(member.security.context()))
    wait_for("its hello is answered", lambda: answered(slow))
    flood = connect(member, host, 1100)
    wait_for("the flood gives way", lambda: closed(flood) > 50)
    ended = [line["remote-addr"] for line in member.records("rejected connection") if "too many" in line["error"]]
    assert "{}:{}".format(*slow[0].getsockname()) not in ended


@pytest.mark.parametrize("host", [OTHER, OWN])
def test_root_logs_in_while_the_queue_of_logins_is_full(sandbox, host):
    member = sandbox.member(env=ONE_PROCESSOR).start()
    users.enable(member, "secret")
    login = post("auth/authenticate", name="root", password="wrong")
    flood = connect(member, host, 1200, login)
    wait_for("some are refused", lambda: answered(flood) >= 190)

    member.ctl("--user=root:secret", "user", "list")
    assert answered(flood) < 900
    assert "user name is empty" in member.ctl("user", "list", status=1).stderr

    for link in flood:
        link.close()
    before = member.processor_time()
    assert connect(member, host, 1, login)[0].recv(100)
    assert member.processor_time() - before < 15, "the checks of those who have left would take a minute"


def test_streams_of_renewals_that_take_turns_all_come_to_their_end(member):
    streams, headers = set(range(1, 200, 2)), request_headers(b"/etcdserverpb.Lease/LeaseKeepAlive")
    with Raw(member) as raw:
        raw.send(b"".join(frame(HEADERS, END_HEADERS, stream, headers) + frame(DATA, END_STREAM, stream, grpc_message(b"\x08\1") * 10)
                          for stream in sorted(streams)))
        ends = (stream for kind, flags, stream, _ in raw.frames(LIMIT) if kind == HEADERS and flags & END_STREAM)
        assert {next(ends) for _ in streams} == streams
