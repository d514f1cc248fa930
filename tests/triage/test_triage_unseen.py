"""Clients suffer where or when the tool's own reads do not. Only our members can tell of it."""
import contextlib
import socket
import struct

import pytest
from diagnosis import comes, first_is, goes, look
from faults import Scene, firewall, inject
from harness.client import refusal, rpc
from harness.programs import OURS, installed, run
from harness.waiting import wait_for


@pytest.mark.soak
@pytest.mark.parametrize("rule", ["numgen random mod 100 < 20 drop", "meta length > 1000 drop"], ids=["some", "large"])
def test_packets_to_other_clients_are_lost(sandbox, rule):
    network = sandbox.network()
    cluster = sandbox.cluster([OURS], network=network).start()
    far = sandbox.member(place=network.place())  # only its host is used
    cluster[0].client.put(b"key", bytes(5000))
    firewall(far, "input", rule)
    reader = sandbox.spawn(*far.place.command, "sh", "-c", 'while "$@" >/dev/null; sleep 0.05; do :; done', "sh",
                           *cluster[0].ctl_command("--command-timeout=2s", "get", "key"))
    sandbox.defer(reader.kill)
    comes(cluster, says=far.host)
    run(*far.place.command, installed("nft"), "flush ruleset")
    goes("client-link", cluster)


@pytest.mark.soak
def test_a_disk_that_stalls_between_two_looks(sandbox):
    cluster = sandbox.cluster([OURS]).start()
    inject(cluster[0], "delay_exit=1500ms:when=1")
    cluster[0].client.put(b"key")
    finding = first_is("slow-spells", cluster, health="HEALTHY", sign="SLOW_SYNC")
    assert (finding["member"], finding["resource"]) == (cluster[0].name, "disk")


def test_a_slow_call_is_remembered(sandbox):
    cluster = sandbox.cluster(3).start()
    leader, followers = cluster.leader(), cluster.followers()
    for member in followers:
        member.kill()
    refusal(lambda: leader.connect(timeout=2).get(b"key"))
    for member in followers:
        member.start()
    wait_for("the note", lambda: any(finding["id"] == "slow-spells" and leader.name in finding["text"]
                                     for finding in look(cluster)["findings"]))


def test_a_connection_that_has_no_stream_left(sandbox):
    member = sandbox.member("--max-concurrent-streams=4").start()
    for _ in range(4):
        sandbox.defer(member.client.watch([rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=b"key"))]).cancel)
    comes([member], says="holds all of its --max-concurrent-streams")


def test_a_list_that_fails_on_one_of_its_many_pages(sandbox):
    scene = Scene(sandbox.cluster([OURS]).start(), None, None)
    client = scene.cluster[0].client
    client.compact(client.put(b"key").header.revision)
    scene.repeat((lambda: [client.get(b"key", revision=revision) for revision in [2] * 15 + [1]], 0.3))
    try:
        comes(scene.cluster, says="required revision has been compacted")
    finally:
        scene.end()


def test_connections_pile_up(sandbox):
    scene = Scene(sandbox.cluster([OURS]).start(), None, None)
    scene.repeat((lambda: scene.cluster[0].connect().get(b"key"), 0.1))
    try:
        comes(scene.cluster, says="connection-leak")
    finally:
        scene.end()


@pytest.mark.soak
def test_connections_that_are_reset_are_not_hidden_by_retries(sandbox):
    cluster = sandbox.cluster([OURS], network=sandbox.network()).start()
    firewall(cluster[0], "input", "meta length 120-140 numgen inc mod 3 2 reject with tcp reset")
    wait_for("the symptom", lambda: "unexplained.fails" in str(look(cluster, interval="1s")["findings"]))


def test_a_watch_from_before_a_restore(sandbox):
    member = sandbox.member().start()
    stream = member.client.watch([rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=b"key", start_revision=1503))])
    of_a_proxy = member.client.watch([rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=b"key", start_revision=2**63 - 3))])
    assert next(stream).created
    assert next(of_a_proxy).created
    comes([member], says="revision 1,503")
    stream.cancel()
    goes("watch-ahead", [member])


@pytest.mark.parametrize(("gateway", "path", "says"), [("false", "/v3/kv/put", "--enable-grpc-gateway"), ("true", "/v2/keys/a", "/v2"),
                                                       ("true", "/v3/kv/put", "base64")])
def test_http_requests_that_become_no_call(sandbox, gateway, path, says):
    member = sandbox.member(f"--enable-grpc-gateway={gateway}").start()

    def is_a_warning():
        for _ in range(5):
            member.http(path, b'{"key": "not encoded!"}')
        return any(finding["severity"] == "warning" and says in finding["cause"] for finding in look([member])["findings"])
    wait_for("a warning", is_a_warning)


def test_a_full_queue_of_connections(sandbox):
    member = sandbox.member(place=sandbox.network().place())
    run(*member.place.command, "sh", "-c", "echo 4 > /proc/sys/net/core/somaxconn")
    member.start().freeze()
    with contextlib.ExitStack() as held, pytest.raises(TimeoutError):
        for _ in range(20):
            held.enter_context(socket.create_connection((member.host, member.port), timeout=0.3))
    member.thaw()
    comes([member], says="QUEUE_FULL")


def test_a_health_check_that_resets_its_handshake_is_no_full_queue(sandbox):
    member = sandbox.member(place=sandbox.network().place()).start()
    for _ in range(3):
        with socket.socket() as check:
            check.setsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK, 0)
            check.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            check.connect((member.host, member.port))
        look([member], interval="1s")  # the member measures once a second
    assert "dropped new connections" not in member.log()


def test_a_client_with_too_old_a_version_of_tls(sandbox):
    member = sandbox.member()
    url = f"https://127.0.0.1:{sandbox.port()}"
    member.start("--auto-tls", "--tls-min-version=TLS1.3", f"--listen-client-urls={member.endpoint},{url}")

    def is_a_warning():
        run(installed("curl"), "--insecure", "--tls-max", "1.2", url, status=35)
        return any(finding["severity"] == "warning" and finding["sign"] == "TLS_VERSIONS"
                   for finding in look([member])["findings"])
    wait_for("a warning", is_a_warning)
