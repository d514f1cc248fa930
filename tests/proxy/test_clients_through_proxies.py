"""Tools that reach a member only through the proxy in HTTPS_PROXY, and requests that are too large to send."""
import json
import select
import socket
import socketserver
import threading

import pytest
from harness.certificates import Authority, Security
from harness.network import isolated
from harness.programs import ETCD35, OURS, run
from harness.waiting import LIMIT

FAR = "192.0.2.10:2379"  # without a route in the test's namespace


class Tunnel(socketserver.BaseRequestHandler):
    """Leads every CONNECT to the member: to its peer port if that is 2380, and else to its client port."""

    def handle(self):
        head = b""
        while not head.endswith(b"\r\n\r\n"):
            head += self.request.recv(1) or b"\r\n\r\n"
        self.server.heads.append(head.decode())
        with socket.create_connection(self.server.peer if b":2380 " in head else self.server.member) as member:
            self.request.sendall(b"HTTP/1.1 200 OK\r\n\r\n")
            while data := (source := select.select([self.request, member], [], [])[0][0]).recv(65536):
                (member if source is self.request else self.request).sendall(data)


@pytest.fixture
def tunnels(sandbox):
    with isolated(), socketserver.ThreadingTCPServer(("127.0.0.1", 0), Tunnel) as proxy:
        member = sandbox.member().start()
        member.client.put(b"k", b"v")
        proxy.daemon_threads, proxy.heads, proxy.member = True, [], (member.host, member.port)
        proxy.address = f"127.0.0.1:{proxy.server_address[1]}"
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        yield proxy
        proxy.shutdown()


def get(endpoint, timeout=LIMIT, status=0, **env):
    return run(OURS.etcdctl, f"--endpoints={endpoint}", f"--command-timeout={timeout}s", "get", "k", env=env, status=status)


def test_clients_go_through_the_proxy_unless_the_host_is_excepted(sandbox, tunnels):
    direct = "{}:{}".format(*tunnels.member)
    assert get(direct, HTTPS_PROXY=tunnels.address).stdout == "k\nv\n"
    get(FAR, 0.3, 1, HTTPS_PROXY=tunnels.address, NO_PROXY="192.0.2.0/24")
    get(FAR, 0.3, 1, HTTP_PROXY=tunnels.address)
    assert "without TLS" in get(FAR, status=2, HTTPS_PROXY=f"https://me:pw@{tunnels.address}").stderr
    assert tunnels.heads == []

    assert get(FAR, HTTPS_PROXY=f"http://me:pw@{tunnels.address}").stdout == "k\nv\n"
    assert tunnels.heads[0].startswith(f"CONNECT {FAR} ")
    assert "Basic bWU6cHc=" in tunnels.heads[0]
    assert get("member.invalid:2379", https_proxy=f"https://{tunnels.address}").stdout == "k\nv\n"

    gateway = sandbox.proxy([FAR], env={"HTTPS_PROXY": tunnels.address}).start()
    assert gateway.client.get(b"k").kvs[0].value == b"v"
    with gateway.http_stream("/metrics") as page:
        assert b"etcd_server_has_leader 1" in page.read()


def diagnose(*flags, **env):
    return json.loads(run(OURS.etcdctl, "diagnose", "-w", "json", *flags, env=env, status=None).stdout)


def test_diagnose_blames_a_proxy_that_is_down(sandbox):
    report = diagnose(f"--endpoints={FAR}", HTTPS_PROXY=f"127.0.0.1:{sandbox.port()}")
    assert (report["health"], [finding["id"] for finding in report["findings"]]) == ("UNKNOWN", ["own-proxy"])


def test_diagnose_reads_a_peer_certificate_through_the_proxy(sandbox, tunnels):
    authority, peer_url = Authority(sandbox.path("ca"), "authority"), "https://192.0.2.10:2380"
    security = Security(authority, authority.issue("member", names="IP:192.0.2.10"), clients=False, peers=True)
    member = sandbox.member(f"--initial-advertise-peer-urls={peer_url}", release=ETCD35, security=security)
    member.initial_cluster = f"{member.name}={peer_url}"
    member.start()
    tunnels.peer = (member.host, member.peer_port)
    report = diagnose(f"--endpoints={member.endpoint}", HTTPS_PROXY=tunnels.address)
    assert report["members"][0]["vitals"]["peer_certificate_seconds"]["source"] == "handshake"


def test_a_member_at_the_default_endpoint_makes_diagnose_skip_the_proxy(sandbox, tunnels):
    sandbox.member("--listen-client-urls=http://127.0.0.1:2379", f"--advertise-client-urls=http://{FAR}").spawn()
    process = sandbox.path("host") / "proc/80"
    process.mkdir(parents=True)
    (process / "comm").write_text("etcd\n")
    (process / "cmdline").write_text("etcd\0--listen-client-urls=http://127.0.0.1:2379\0")
    (process / "environ").write_text("")
    (process / "status").write_text("Name:\tetcd\nUid:\t0\t0\nGid:\t0\t0\n")
    assert get("127.0.0.1:2379").stdout == ""
    assert diagnose(HTTPS_PROXY=tunnels.address, HOST_ROOT=str(sandbox.path("host")))["can_write"]
    assert tunnels.heads == []


def test_a_request_that_is_too_large_to_send_is_not_repeated(member):
    """A hundred attempts, with their pauses, would take longer than this timeout."""
    done = member.ctl("--command-timeout=2s", "--max-request-bytes=100", "put", "k", "v" * 200, status=1)
    assert "trying to send message larger than max" in done.stderr
