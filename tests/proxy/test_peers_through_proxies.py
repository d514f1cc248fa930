"""Members that reach each other only through the proxy in HTTP_PROXY or, with TLS, in HTTPS_PROXY."""
import base64
import re
import select
import socket
import ssl
import struct
import threading

import pytest
from harness.certificates import Security
from harness.options import scale
from harness.waiting import wait_for

USER, PASSWORD = b"etcd", b"a:b@c"
LOGIN = b"Basic " + base64.b64encode(USER + b":" + PASSWORD)


def exactly(client, size):
    data = b""
    while len(data) < size:
        piece = client.recv(size - len(data))
        if not piece:
            raise OSError("the client has gone")
        data += piece
    return data


class ForwardProxy:
    """Connects clients that present the password to members. pair: its certificate, for https."""

    def __init__(self, address, kind, pair=None):
        self.listener = socket.create_server((address, 0))
        self.kind = kind
        self.context = None
        if kind == "https":
            self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            self.context.load_cert_chain(pair.certificate, pair.key)
        self.url = f"{kind}://etcd:a%3Ab%40c@{address}:{self.listener.getsockname()[1]}"
        self.seen = set()
        self.refusal = None  # a status with which to answer all requests
        self.refused = []
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            try:
                connection, _ = self.listener.accept()
            except OSError:
                return
            threading.Thread(target=self.serve, args=(connection,), daemon=True).start()

    def serve(self, client):
        try:
            with (self.context.wrap_socket(client, server_side=True) if self.context else client) as asking:
                if self.kind == "socks5":
                    self.serve_socks(asking)
                else:
                    self.serve_http(asking)
        except OSError:
            pass  # either side has gone

    def serve_http(self, client):
        head = b""
        while b"\r\n\r\n" not in head:
            piece = client.recv(65536)
            if not piece:
                return
            head += piece
        method, target = head.split(b" ")[:2]
        host, port = re.match(rb"(?:http://)?([^/:]+):(\d+)", target).groups()
        if b"Proxy-Authorization: " + LOGIN + b"\r\n" not in head:
            client.sendall(b"HTTP/1.1 407 Proxy Authentication Required\r\nContent-Length: 0\r\n\r\n")
            return
        if self.refusal:
            client.sendall(b"HTTP/1.1 %d Refused\r\nContent-Length: 0\r\nConnection: close\r\n\r\n" % self.refusal)
            self.refused.append(method)
            while client.recv(65536):  # closing with an unread body would reset the connection
                pass
            return
        self.seen.add((b"CONNECT" if method == b"CONNECT" else b"URL", host))
        try:
            server = socket.create_connection((host, int(port)), timeout=2)
        except OSError:
            client.sendall(b"HTTP/1.1 502 Bad Gateway\r\nContent-Length: 0\r\n\r\n")
            return
        if method == b"CONNECT":
            client.sendall(b"HTTP/1.1 200 Connection established\r\n\r\n")
            head = b""
        pass_on(client, server, head)

    def serve_socks(self, client):
        version, count = exactly(client, 2)
        if version != 5 or 2 not in exactly(client, count):
            client.sendall(b"\x05\xff")
            return
        client.sendall(b"\x05\x02")
        user = exactly(client, exactly(client, 2)[1])
        accepted = (user, exactly(client, exactly(client, 1)[0])) == (USER, PASSWORD)
        client.sendall(b"\x01\x00" if accepted else b"\x01\x01")
        if not accepted or exactly(client, 4) != b"\x05\x01\x00\x01":  # connect to an IPv4 address
            return
        host, port = socket.inet_ntoa(exactly(client, 4)), struct.unpack(">H", exactly(client, 2))[0]
        self.seen.add((b"SOCKS", host.encode()))
        try:
            server = socket.create_connection((host, port), timeout=2)
        except OSError:
            client.sendall(b"\x05\x05\x00\x01" + bytes(6))
            return
        client.sendall(b"\x05\x00\x00\x03\x04name" + bytes(2))  # the proxy's own address, which may be a name
        pass_on(client, server, b"")

    def close(self):
        self.listener.close()


def pass_on(client, server, first):
    """Removes the host from the first line of requests."""
    server.settimeout(None)
    with server:
        piece, sink = first, server
        while True:
            sink.sendall(re.sub(rb"^(GET|POST) http://[^/]+/", rb"\1 /", piece))
            has_rest = isinstance(client, ssl.SSLSocket) and client.pending() > 0
            source = client if has_rest else select.select([client, server], [], [])[0][0]
            piece, sink = source.recv(65536), client if source is server else server
            if not piece:
                return


@pytest.mark.parametrize(("kind", "peers"), [("http", "plain"), ("https", "tls"), ("socks5", "plain"), *(
    pytest.param(*way, marks=pytest.mark.soak) for way in (("http", "tls"), ("https", "plain"), ("socks5", "tls")))])
def test_members_replicate_through_a_proxy_alone(sandbox, certificates, kind, peers):
    network, authority = sandbox.network(), certificates.authority
    # The first address is the proxy's, which is where the members' connections come from.
    pair = authority.issue("member", names=",".join(f"IP:{network.prefix}.{number}" for number in range(1, 6)))
    proxy = ForwardProxy(f"{network.prefix}.1", kind, pair)
    sandbox.defer(proxy.close)
    cluster = sandbox.cluster(scale(2, in_soak=3), network=network,
                              security=Security(authority, pair, clients=False, peers=peers == "tls"),
                              env={"HTTPS_PROXY" if peers == "tls" else "http_proxy": proxy.url,
                                   "SSL_CERT_FILE": authority.certificate})
    for member in cluster:
        cluster.cut(member)
    value = b"proxy" * 100000  # in many pieces
    cluster.start().change(lambda client: client.put(b"by", value))
    for member in cluster:
        assert cluster.change(lambda client: client.get(b"by"), on=member).kvs[0].value == value
    way = b"SOCKS" if kind == "socks5" else b"CONNECT" if peers == "tls" else b"URL"
    wait_for(lambda: f"each is dialed: {proxy.seen}", lambda: proxy.seen == {(way, member.peer_host.encode()) for member in cluster})
    cluster.stop()


@pytest.mark.parametrize("status", [403, 410])
def test_a_proxy_that_refuses_removes_no_member(sandbox, status):
    network = sandbox.network()
    proxy = ForwardProxy(f"{network.prefix}.1", "http")
    sandbox.defer(proxy.close)
    cluster = sandbox.cluster(2, network=network, env={"http_proxy": proxy.url}).start()
    cluster.stop()

    proxy.refusal = status
    for member in cluster:
        member.spawn()
    wait_for("their votes are refused", lambda: proxy.refused.count(b"POST") >= 3)
    proxy.refusal = None
    cluster.change(lambda client: client.put(b"still", b"members"))
    assert not any("permanently removed" in member.log() for member in cluster)
