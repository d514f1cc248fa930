#!/usr/bin/python3
"""Members that find each other through another etcd (--discovery-endpoints, or --discovery with its v2 API) or
through a domain's SRV records (--discovery-srv).

Three members start one after another and know only the discovery service; a fourth is told that the cluster
is full. The service is one of our servers or a real etcd (ETCD35_BIN), and the members are ours, or ours and
real ones together. Members must notice when the service stops responding. This script serves the SRV records
itself, in a mount namespace where /etc/resolv.conf points to it; without the rights to create one, that part
is skipped.
"""
import sys

sys.dont_write_bytecode = True

import http.client
import http.server
import os
import shutil
import socket
import ssl
import struct
import subprocess
import tempfile
import threading
import time
import urllib.parse

import certificates
import clusters
import etcd
from etcd import expect

DOMAIN, SEARCH = "cluster.example", ".example"


def put(server, key, value):
    with etcd.Client(server) as client:
        client.put(key.encode(), value.encode())


def names_of(server):
    with etcd.Client(server) as client:
        return sorted(member.name for member in client.member_list_().members)


def members_of(scratch, prefix, programs, flags):
    servers = [scratch.server(f"{prefix}{i}", program=program, flags=flags) for i, program in enumerate(programs)]
    for server in servers:
        server.initial_cluster = ""  # an empty flag counts as not set
    return servers


def is_one_cluster(servers):
    for server in servers:
        server.wait_ready()
    for server in servers:
        wanted = sorted(other.name for other in servers)
        clusters.wait_for(f"all members at {server.name}", lambda: names_of(server) == wanted)
    with etcd.Client(servers[0]) as client:
        client.put(b"found", b"each other")
    for server in servers:
        with etcd.Client(server) as client:
            expect(client.get(b"found").count == 1, f"{server.name} does not have the key")


def by_registry(scratch, prefix, service, programs):
    token = "token-" + prefix
    flags = [f"--discovery-endpoints={service.endpoint}", f"--discovery-token={token}"]
    servers = members_of(scratch, prefix, programs, flags)
    servers[0].spawn()
    if programs[0] == etcd.OURS:
        ended = servers[0].process.wait(30)
        expect(ended == 1 and "discovery: size key not found" in servers[0].log_tail(), servers[0].log_tail())
    else:
        servers[0].kill()
    put(service, f"/_etcd/registry/{token}/_config/size", "3")
    os.makedirs(os.path.join(servers[1].data, "member/snap"))  # as a first start that was cut short leaves it
    for server in servers:
        server.spawn()
    is_one_cluster(servers)
    late = members_of(scratch, prefix + "late", [etcd.OURS], flags)[0]
    late.spawn()
    expect(late.process.wait(30) == 1 and "discovery: cluster is full" in late.log_tail(), late.log_tail())
    # A member of the cluster does not ask the service again.
    servers[0].kill()
    put(service, f"/_etcd/registry/{token}/_config/size", "1")
    servers[0].start()
    for server in servers:
        server.kill()
    print(f"three members found each other at {os.path.basename(os.path.dirname(service.program))}/etcd", flush=True)


def refusals(scratch):
    for flags, text in (
            (["--discovery-token=t"], "both --discovery-token and --discovery-endpoints must be set"),
            (["--discovery-endpoints=http://127.0.0.1:1", "--discovery-token=t", "--initial-cluster=default=http://localhost:2380"],
             "multiple discovery or bootstrap flags are set"),
            (["--discovery=http://127.0.0.1:1/t", "--initial-cluster=default=http://localhost:2380"],
             "multiple discovery or bootstrap flags are set"),
            (["--discovery=http://127.0.0.1:1/t", "--discovery-endpoints=http://127.0.0.1:1", "--discovery-token=t"],
             "multiple discovery or bootstrap flags are set"),
            ([f"--discovery-srv={DOMAIN}", "--initial-cluster=default=http://localhost:2380"],
             "multiple discovery or bootstrap flags are set")):
        ended = subprocess.run([etcd.OURS, f"--data-dir={scratch.path('refused')}", *flags], capture_output=True, text=True,
                               timeout=20, check=False)
        expect(ended.returncode == 1 and text in ended.stderr, f"{flags}: {ended.stderr}")


def by_secure_registry(scratch):
    """The service requires a certificate and a user; a member that lacks either is refused."""
    if certificates.OPENSSL is None:
        print("no discovery over TLS: openssl is not there", flush=True)
        return
    authority = certificates.Authority(scratch.path("ca"), "ca")
    server_pair = authority.issue("server", names="IP:127.0.0.1")
    client_pair = authority.issue("client")
    stranger_authority = certificates.Authority(scratch.path("other-ca"), "other-ca")
    service = scratch.server("secure", security=certificates.Security(authority, server_pair, client_pair)).start()
    tool = [os.path.join(os.path.dirname(etcd.OURS), "etcdctl"), f"--endpoints={service.endpoint}",
            *service.security.tool_flags()]
    for words in (["user", "add", "root:secret"], ["user", "grant-role", "root", "root"],
                  ["put", "/_etcd/registry/safe/_config/size", "1"],
                  ["put", "/_etcd/registry/careless/_config/size", "1"], ["auth", "enable"]):
        ran = subprocess.run([*tool, *words], capture_output=True, text=True, timeout=60, check=False)
        expect(ran.returncode == 0, f"{words}: {ran.stdout}{ran.stderr}")
    asked = [f"--discovery-endpoints={service.endpoint}", "--discovery-token=safe",
             f"--discovery-cacert={authority.certificate}", f"--discovery-cert={client_pair.certificate}",
             f"--discovery-key={client_pair.key}", "--discovery-dial-timeout=5s", "--discovery-request-timeout=5s"]
    let_in, stranger = (members_of(scratch, name, [etcd.OURS], flags)[0] for name, flags in (
        ("safe", asked + ["--discovery-user=root", "--discovery-password=secret"]),
        ("wrong", asked + ["--discovery-user=root", "--discovery-password=guess"])))
    stranger.spawn()
    expect(stranger.process.wait(60) == 1 and "authentication failed" in stranger.log_tail(), stranger.log_tail())
    let_in.start()
    expect(names_of(let_in) == [let_in.name], "a cluster of one, found by TLS")
    for server in (let_in, stranger):
        for word in ("secret", "guess"):
            expect(word not in server.log_tail(1 << 20), f"the password is in the log of {server.name}")
    let_in.stop()
    doubting = [flag.replace("=safe", "=careless") for flag in asked if "cacert" not in flag] + [
        f"--discovery-cacert={stranger_authority.certificate}", "--discovery-user=root", "--discovery-password=secret"]
    # The endpoint has no scheme, but the flag demands TLS; then the member refuses a certificate whose
    # authority it does not trust.
    secure, = members_of(scratch, "secure-too", [etcd.OURS], [
        f"--discovery-endpoints=127.0.0.1:{service.port}", "--discovery-token=safe", "--discovery-insecure-transport=false",
        "--discovery-dial-timeout=3s", "--discovery-request-timeout=3s"])
    secure.spawn()
    careful, careless = (members_of(scratch, name, [etcd.OURS], flags)[0] for name, flags in (
        ("careful", doubting + ["--discovery-dial-timeout=3s"]),
        ("careless", doubting + ["--discovery-insecure-skip-tls-verify"])))
    careful.spawn()
    expect(careful.process.wait(60) == 1 and "certificate" in careful.log_tail(), careful.log_tail())
    careless.start()
    careless.stop()
    clusters.wait_for("a reason", lambda: "certificate signed by unknown authority" in secure.log_tail(1 << 16))
    secure.kill()
    service.stop()
    print("a member was let in by certificate and password", flush=True)


# ---- a service that stops responding ----

class Relay(threading.Thread):
    """Forwards connections to a service. While deaf, it forwards nothing on the first connection, and
    looks for HTTP/2 pings there."""

    def __init__(self, service):
        super().__init__(daemon=True)
        self.service = service
        self.socket = socket.create_server(("127.0.0.1", 0))
        self.endpoint = f"http://127.0.0.1:{self.socket.getsockname()[1]}"
        self.deaf = False
        self.connections = 0
        self.pinged = self.closed = None  # when this happened, while it was deaf

    def run(self):
        while True:
            client, _ = self.socket.accept()
            self.connections += 1
            service = socket.create_connection(("127.0.0.1", self.service.port))
            arguments = client, service, self.connections == 1
            threading.Thread(target=self.pass_requests, args=arguments, daemon=True).start()
            threading.Thread(target=self.pass_answers, args=arguments, daemon=True).start()

    def pass_answers(self, client, service, is_first):
        while data := receive(service):
            if not (is_first and self.deaf):
                client.sendall(data)

    def pass_requests(self, client, service, is_first):
        seen, at = b"", len(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
        while data := receive(client):
            seen += data
            while len(seen) >= at + 9:
                size, kind, flags = int.from_bytes(seen[at:at + 3], "big"), seen[at + 3], seen[at + 4]
                at += 9 + size
                if is_first and self.deaf and kind == 6 and not flags & 1 and self.pinged is None:
                    self.pinged = time.monotonic()
            if not (is_first and self.deaf):
                service.sendall(data)
        if is_first and self.deaf:
            self.closed = time.monotonic()
        service.close()


def receive(connection):
    try:
        return connection.recv(65536)
    except OSError:
        return b""


def by_silent_registry(scratch):
    """After ten seconds of silence, one member sends a ping, and reconnects a second later; another member
    would wait for an hour. gRPC allows no less than ten seconds."""
    service = scratch.server("silent").start()
    members, relays = [], []
    begun = time.monotonic()  # the silence cannot begin earlier
    for name, often in (("soon", "10s"), ("late", "1h")):
        put(service, f"/_etcd/registry/{name}/_config/size", "2")
        relay = Relay(service)
        relay.start()
        member, = members_of(scratch, name, [etcd.OURS], [
            f"--discovery-endpoints={relay.endpoint}", f"--discovery-token={name}", f"--discovery-keepalive-time={often}",
            "--discovery-keepalive-timeout=1s"])
        member.spawn()
        members.append(member)
        relays.append(relay)
    for member in members:
        clusters.wait_for(f"{member.name} waits", lambda: "waiting for peers from discovery service" in member.log_tail())
    for relay in relays:
        relay.deaf = True
    soon, late = relays
    clusters.wait_for("a ping and the end of the connection", lambda: soon.closed)
    expect(soon.pinged is not None and soon.pinged - begun > 9, f"a ping after {soon.pinged} - {begun}")
    expect(soon.closed - soon.pinged < 5, f"closed {soon.closed - soon.pinged} s after a ping")
    expect(late.pinged is None and late.closed is None, "a ping in spite of --discovery-keepalive-time=1h")
    put(service, "/_etcd/registry/soon/members/1", "other=http://127.0.0.1:1")
    clusters.wait_for("the other member is found", lambda: "found the whole cluster" in members[0].log_tail(1 << 16))
    expect(soon.connections > 1, "no second connection")
    for member in members:
        member.kill()
    service.stop()
    print(f"a silent service was noticed after {soon.closed - begun:.0f} s", flush=True)


# ---- a service with the v2 API ----

def ask_v2(service, method, target, body=None):
    connection = http.client.HTTPConnection(service.host, service.port, timeout=60)
    connection.request(method, target, body, {"Content-Type": "application/x-www-form-urlencoded"})
    answer = connection.getresponse()
    try:
        return answer.status, {"X-Etcd-Index": answer.getheader("X-Etcd-Index", "0")}, answer.read()
    finally:
        connection.close()


def new_token(service, name, size):
    """Returns the path of the token's folder."""
    status, _, body = ask_v2(service, "PUT", f"/v2/keys/{name}/_config/size", f"value={size}")
    expect(status in (200, 201), body)
    return f"/v2/keys/{name}"


def is_refused(member, text):
    expect(member.process.wait(60) == 1 and text in member.log_tail(), f"not '{text}':\n{member.log_tail()}")


def logs(member, text):
    clusters.wait_for(f"{member.name} logs '{text}'", lambda: text in member.log_tail(1 << 16))


class Forwarding(http.server.BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def answer(self, status, headers, body):
        self.send_response(status)
        for name, value in {**headers, "Content-Length": len(body)}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        front, url = self.server, urllib.parse.urlsplit(self.path)
        front.seen.append((self.command, url.netloc))
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if url.path.startswith("/moved/"):
            self.answer(307, {"Location": self.path.removeprefix("/moved")}, b"")
        elif url.path.startswith("/circle/"):
            self.answer(302, {"Location": front.url + self.path}, b"")
        elif url.path.startswith("/page/"):
            self.answer(200, {}, b"<html>Welcome</html>")
        else:
            answer = ask_v2(front.service, self.command, f"{url.path}?{url.query}", body)
            if self.command == "PUT" and front.loses_answer:
                front.loses_answer, answer = False, (502, {}, b"")
            self.answer(*answer)

    do_PUT = do_GET

    def do_CONNECT(self):
        self.server.seen.append((self.command, self.path))
        with socket.create_connection(("127.0.0.1", int(self.path.rpartition(":")[2]))) as target:
            self.wfile.write(b"HTTP/1.1 200 Connection established\r\n\r\n")
            threading.Thread(target=copy, args=(self.connection, target), daemon=True).start()
            copy(target, self.connection)


def copy(source, destination):
    while data := receive(source):
        destination.sendall(data)


class Front(http.server.ThreadingHTTPServer):
    """Stands before a service, as its web server or as a proxy. pair: its certificate, for https."""

    def __init__(self, service, pair=None):
        super().__init__(("127.0.0.1", 0), Forwarding)
        self.service, self.seen, self.loses_answer = service, [], False
        self.address = f"127.0.0.1:{self.server_port}"
        self.url = f"http{'s' if pair else ''}://{self.address}"
        if pair:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(pair.certificate, pair.key)
            self.socket = context.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def handle_error(self, *_):
        pass  # a member has gone, or does not trust the certificate


def v2_cluster(scratch, service):
    """One member waits while the service is down, one sees it fail and return, and one is a real etcd."""
    real = os.path.join(etcd.ETCD35, "etcd") if etcd.ETCD35 else service.program
    flags = [f"--discovery={service.endpoint}{new_token(service, 'three', 3)}", "--discovery-fallback=exit"]
    servers = first, second, third = members_of(scratch, "v2-", [etcd.OURS, etcd.OURS, real], flags)
    first.spawn()
    logs(first, "waiting for peers from discovery service")
    service.kill()
    second.spawn()
    for server in (first, second):
        logs(server, "error connecting to discovery service")
    service.start()
    third.spawn()
    is_one_cluster(servers)
    late, = members_of(scratch, "v2-late", [etcd.OURS], flags)
    late.spawn()
    is_refused(late, "discovery: cluster is full")
    first.stop()
    first.start()  # with its data, it is no duplicate
    first.stop()
    shutil.rmtree(first.data)
    first.spawn()
    is_refused(first, "discovery: found duplicate id")
    for server in servers:
        server.kill()


def v2_refusals(scratch, service):
    twins = members_of(scratch, "twin", [etcd.OURS] * 2, [f"--discovery={service.endpoint}{new_token(service, 'twins', 2)}/"])
    for twin in twins:
        twin.name = "twin"
        twin.spawn()
    for twin in twins:
        is_refused(twin, "discovery: found duplicate name")
    front, good = Front(service), service.endpoint + new_token(service, "unused", 1)
    for number, (flags, text) in enumerate((
            ([f"--discovery={service.endpoint}/v2/keys/nothing"], "discovery: size key not found"),
            ([f"--discovery={service.endpoint}{new_token(service, 'bad', 'three')}"], "discovery: size key is bad"),
            ([f"--discovery={service.endpoint}/nothing"], "discovery: bad discovery endpoint"),
            ([f"--discovery={front.url}/page/t"], "discovery: bad discovery endpoint"),
            ([f"--discovery={front.url}/circle/t"], "redirections"),
            ([f"--discovery={front.address}/t"], "discovery: invalid URL"),
            ([f"--discovery={good}", f"--discovery-proxy=ftp://{front.address}"], "invalid proxy address"),
            ([f"--discovery={good}", "--initial-cluster-state=existing"], "discovery URL should not be set when joining"))):
        member, = members_of(scratch, f"v2-refused{number}-", [etcd.OURS], flags)
        member.spawn()
        is_refused(member, text)


def v2_indirectly(scratch, service):
    def starts(name, url, *flags, **environment):
        member, = members_of(scratch, name, [etcd.OURS], [f"--discovery={url}{new_token(service, name, 1)}", *flags])
        member.environment.update(environment)
        member.start().stop()

    front = Front(service)
    front.loses_answer = True
    starts("moved", front.url + "/moved")  # is not its own duplicate when it registers again
    expect(not front.loses_answer, "the member has not registered")
    proxy = Front(service)
    starts("proxied", "http://127.0.0.1:1", f"--discovery-proxy={proxy.address}")
    expect(set(proxy.seen) == {("GET", "127.0.0.1:1"), ("PUT", "127.0.0.1:1")}, proxy.seen)
    if certificates.OPENSSL is None:
        print("no v2 discovery over TLS: openssl is not there", flush=True)
        return
    authority = certificates.Authority(scratch.path("v2-ca"), "ca")
    secure = Front(service, authority.issue("front", names="IP:127.0.0.1"))
    doubting, = members_of(scratch, "doubting", [etcd.OURS], [f"--discovery={secure.url}/t"])
    doubting.spawn()
    logs(doubting, "certificate signed by unknown authority")
    doubting.kill()
    starts("https", secure.url, SSL_CERT_FILE=authority.certificate)
    starts("tunnel", secure.url, f"--discovery-proxy={proxy.url}", SSL_CERT_FILE=authority.certificate)
    expect(("CONNECT", secure.address) in proxy.seen, proxy.seen)


def by_v2_service(scratch):
    program = os.path.join(etcd.ETCD34, "etcd")
    if not os.access(program, os.X_OK):
        print("no v2 discovery: there is no etcd 3.4 to serve it (ETCD34_BIN)", flush=True)
        return
    service = scratch.server("v2-service", program=program, flags=["--enable-v2"]).start()
    for check in (v2_cluster, v2_refusals, v2_indirectly):
        check(scratch, service)
    service.kill()


# ---- DNS ----

def name_bytes(name):
    return b"".join(bytes([len(part)]) + part.encode() for part in name.rstrip(".").split(".")) + b"\0"


SRV, ADDRESS, POINTER = 33, 1, 12


class Dns(threading.Thread):
    """Answers over UDP from a table that maps (name, kind) to record data."""

    def __init__(self, table):
        super().__init__(daemon=True)
        self.table = table
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.bind(("127.0.0.53", 53))

    def run(self):
        while True:
            query, source = self.socket.recvfrom(4096)
            at, parts = 12, []
            while query[at]:
                parts.append(query[at + 1:at + 1 + query[at]].decode())
                at += query[at] + 1
            kind, = struct.unpack(">H", query[at + 1:at + 3])
            question = query[12:at + 5]
            name = ".".join(parts).lower()
            found = self.table.get((name, kind), [])
            known = any(name == other for other, _ in self.table)
            head = query[:2] + struct.pack(">HHHHH", 0x8580 if known else 0x8583, 1, len(found), 0, 0)
            rows = [b"\xc0\x0c" + struct.pack(">HHIH", kind, 1, 60, len(data)) + data for data in found]
            self.socket.sendto(head + question + b"".join(rows), source)


def proxy_by_srv(scratch, table, servers):
    """`etcd grpc-proxy` must find the members through SRV records, and use members without TLS only if a flag allows it."""
    table[f"_etcd-client._tcp.{DOMAIN}", SRV] = [
        struct.pack(">HHH", 0, 1, server.port) + name_bytes(f"m{i}.{DOMAIN}") for i, server in enumerate(servers)]
    port, = etcd.free_ports(1)
    command = [etcd.OURS, "grpc-proxy", "start", f"--discovery-srv={DOMAIN}", f"--listen-addr=127.0.0.1:{port}"]
    refused = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    expect(refused.returncode == 1 and "--insecure-discovery" in refused.stderr, f"{refused}")
    with open(scratch.path("proxy.log"), "wb") as log:
        proxy = subprocess.Popen([*command, "--insecure-discovery"], stdout=log, stderr=log)
    try:
        put = [os.path.join(os.path.dirname(etcd.OURS), "etcdctl"), f"--endpoints=127.0.0.1:{port}", "put", "through", "proxy"]
        clusters.wait_for("the proxy serves", lambda: subprocess.run(put, capture_output=True, timeout=60).returncode == 0)
    finally:
        proxy.kill()
        proxy.wait()


def by_srv(scratch, table):
    """One member gives only the first part of the domain; the resolver's search list completes it."""
    servers = members_of(scratch, "srv", [etcd.OURS] * 3, [f"--discovery-srv={DOMAIN}", "--discovery-srv-name=x"])
    servers[0].flags = [f"--discovery-srv={DOMAIN.removesuffix(SEARCH)}", "--discovery-srv-name=x"]
    table[f"_etcd-server-x._tcp.{DOMAIN}", SRV] = [
        struct.pack(">HHH", 0, 1, server.peer_port) + name_bytes(f"m{i}.{DOMAIN}") for i, server in enumerate(servers)]
    table.update({(f"m{i}.{DOMAIN}", ADDRESS): [socket.inet_aton("127.0.0.1")] for i in range(3)})
    stranger = scratch.server("stranger", flags=[f"--discovery-srv={DOMAIN}", "--discovery-srv-name=x"])
    nowhere = scratch.server("nowhere", flags=["--discovery-srv=no.such.example"])
    for server, text in ((stranger, 'cannot find local etcd member'), (nowhere, "no such host")):
        server.initial_cluster = ""
        server.spawn()
        expect(server.process.wait(60) == 1 and text in server.log_tail(), server.log_tail())
        expect("error setting up initial cluster: " in server.log_tail(), server.log_tail())
    for server in servers:
        server.spawn()
    is_one_cluster(servers)
    proxy_by_srv(scratch, table, servers)
    for server in servers:
        server.kill()
    print("three members found each other by SRV records", flush=True)


def by_the_address_that_answers(scratch, table):
    """The first of the host's two addresses neither accepts nor refuses connections."""
    silent, answering = "127.0.0.9", "127.0.0.128"
    server = scratch.server("second", flags=["--max-learners=1"])
    server.endpoint = f"http://{answering}:{server.port}"
    server.spawn()
    clusters.wait_for("a member that serves", lambda: "ready to serve client requests" in server.log_tail())
    full = socket.socket()
    full.bind((silent, server.port))
    full.listen(0)
    fillers = [socket.socket() for _ in range(3)]
    for filler in fillers:
        filler.setblocking(False)
        filler.connect_ex((silent, server.port))
    table[f"two.{DOMAIN}", ADDRESS] = [socket.inet_aton(silent), socket.inet_aton(answering)]
    begun = time.monotonic()
    put = subprocess.run([os.path.join(os.path.dirname(etcd.OURS), "etcdctl"), f"--endpoints=http://two.{DOMAIN}:{server.port}",
                          "put", "a", "b"], capture_output=True, text=True, timeout=60, check=False)
    expect(put.stdout == "OK\n", f"{put}")
    print(f"a host with a silent address was reached after {time.monotonic() - begun:.1f} s", flush=True)
    for one in (full, *fillers):
        one.close()
    server.kill()


def by_every_name_of_the_address(scratch, table):
    """The DNS has two names for the member's address; its certificate contains the second one."""
    if certificates.OPENSSL is None or shutil.which("curl") is None:
        return
    authority = certificates.Authority(scratch.path("ca"), "ca")
    own, known, unknown = (authority.issue(name, names=names) for name, names in (
        ("own", "IP:127.0.0.1"), ("known", f"DNS:second.{DOMAIN}"), ("unknown", f"DNS:third.{DOMAIN}")))
    table["9.1.0.127.in-addr.arpa", POINTER] = [name_bytes(f"first.{DOMAIN}"), name_bytes(f"second.{DOMAIN}")]
    real = os.path.join(etcd.ETCD35, "etcd")
    for program in (etcd.OURS, *([real] if etcd.ETCD35 and os.access(real, os.X_OK) else [])):
        security = certificates.Security(authority, own, own, clients=False, peers=True)
        server = scratch.server("names-" + os.path.basename(os.path.dirname(program)), program=program, security=security)
        server.environment["GODEBUG"] = "netdns=go"  # as in etcd's releases; the C library returns one name
        server.start()
        for pair, fits in ((known, True), (unknown, False)):
            asked = subprocess.run(["curl", "-sS", "-m", "10", "--noproxy", "*", "--http1.1", "--interface", "127.0.1.9", "--cacert",
                                    authority.certificate, "--cert", pair.certificate, "--key", pair.key,
                                    f"https://127.0.0.1:{server.peer_port}/version"],
                                   capture_output=True, text=True, timeout=30, check=False)
            expect(("etcdserver" in asked.stdout) == fits, f"{program}, {pair.certificate}: {asked}")
        server.stop()
    print("a certificate was compared with all names of an address", flush=True)


def with_own_dns(scratch):
    table = {}
    Dns(table).start()
    by_srv(scratch, table)
    by_the_address_that_answers(scratch, table)
    by_every_name_of_the_address(scratch, table)


def by_srv_in_namespace(scratch):
    """Runs this script again with our own resolver."""
    with tempfile.NamedTemporaryFile("w", dir=scratch.directory, delete=False) as resolver:
        resolver.write(f"nameserver 127.0.0.53\nsearch {SEARCH[1:]}\noptions timeout:2 attempts:1\n")
    script = ('mount --bind "$1" "$(readlink -f /etc/resolv.conf)" && ip link set lo up && shift && exec "$@"')
    command = ["unshare", "--mount", "--net", "sh", "-c", script, "sh", resolver.name]
    if os.geteuid() != 0:
        command[1:1] = ["--map-root-user"]
    probe = subprocess.run([*command, "true"], capture_output=True, text=True, timeout=20, check=False)
    if probe.returncode != 0:
        print(f"no SRV records: {probe.stderr.strip()}", flush=True)
        return
    again = subprocess.run([*command, sys.executable, os.path.abspath(__file__), "srv"], capture_output=True, text=True,
                           timeout=300, check=False)
    print(again.stdout, end="")
    expect(again.returncode == 0, again.stderr)


def by_services(scratch):
    refusals(scratch)
    service = scratch.server("service").start()
    by_registry(scratch, "ours", service, [etcd.OURS] * 3)
    real = os.path.join(etcd.ETCD35, "etcd")
    if etcd.ETCD35 and os.access(real, os.X_OK):
        real_service = scratch.server("real", program=real).start()
        by_registry(scratch, "atreal", real_service, [etcd.OURS] * 3)
        real_service.stop()
    service.stop()
    by_secure_registry(scratch)
    by_srv_in_namespace(scratch)


def run(scratch):
    if sys.argv[1:] == ["srv"]:
        with_own_dns(scratch)
    elif sys.argv[1:] == ["v2"]:
        by_v2_service(scratch)
    else:
        etcd.side_by_side([("a silent service", lambda: by_silent_registry(scratch)),
                           ("a service with the v2 API", lambda: by_v2_service(scratch)),
                           ("services that answer", lambda: by_services(scratch))])


etcd.main(run)
