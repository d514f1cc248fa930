"""Members find each other through the v2 API of an etcd 3.4: --discovery."""
import contextlib
import http.server
import shutil
import socket
import ssl
import threading
import urllib.parse

import pytest
from discovering import assert_gives_up, assert_one_cluster, seeker
from harness.programs import ETCD34, ETCD35, OURS

FORM = {"Content-Type": "application/x-www-form-urlencoded"}


@pytest.fixture(scope="module")
def service(module_sandbox):
    return module_sandbox.member("--enable-v2", release=ETCD34).start()


def new_token(service, name, size):
    """Returns the path of its folder."""
    assert service.http(f"/v2/keys/{name}/_config/size", f"value={size}", FORM, "PUT").status in (200, 201)
    return f"/v2/keys/{name}"


class Forwarding(http.server.BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def answer(self, status, headers, body=b""):
        self.send_response(status)
        for name, value in {**headers, "Content-Length": len(body)}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        front, url = self.server, urllib.parse.urlsplit(self.path)
        front.seen.add((self.command, url.netloc))
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if url.path.startswith("/moved/"):
            return self.answer(307, {"Location": self.path.removeprefix("/moved")})
        if url.path.startswith("/circle/"):
            return self.answer(302, {"Location": front.url + self.path})
        if url.path.startswith("/page/"):
            return self.answer(200, {}, b"<html>Welcome</html>")
        answer = front.service.http(f"{url.path}?{url.query}", body, FORM, self.command)
        if self.command == "PUT" and front.loses_answer:
            front.loses_answer = False
            return self.answer(502, {})
        return self.answer(answer.status, {"X-Etcd-Index": answer.headers.get("X-Etcd-Index", "0")}, answer.text.encode())

    do_PUT = do_GET

    def do_CONNECT(self):
        def copy(source, sink):
            with contextlib.suppress(OSError):
                while data := source.recv(65536):
                    sink.sendall(data)
        self.server.seen.add((self.command, self.path))
        with socket.create_connection(("127.0.0.1", int(self.path.rpartition(":")[2]))) as target:
            self.wfile.write(b"HTTP/1.1 200 Connection established\r\n\r\n")
            threading.Thread(target=copy, args=(self.connection, target), daemon=True).start()
            copy(target, self.connection)


class Front(http.server.ThreadingHTTPServer):
    """Stands before a service, as its web server or as a proxy. pair: its certificate, for https."""

    def __init__(self, sandbox, service, pair=None):
        super().__init__(("127.0.0.1", 0), Forwarding)
        self.service, self.seen, self.loses_answer = service, set(), False
        self.address = f"127.0.0.1:{self.server_port}"
        self.url = f"http{'s' if pair else ''}://{self.address}"
        if pair:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(pair.certificate, pair.key)
            self.socket = context.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()
        sandbox.defer(self.server_close)
        sandbox.defer(self.shutdown)

    def handle_error(self, *_):
        """A member has gone, or does not trust the certificate."""


def test_ours_and_etcd_find_each_other_although_the_service_fails_and_nobody_gets_in_later(sandbox, service):
    flags = f"--discovery={service.endpoint}{new_token(service, 'three', 3)}", "--discovery-fallback=exit"
    first, second, third, late = (seeker(sandbox, *flags, release=release) for release in (OURS, OURS, ETCD35, OURS))
    third.command()  # skips the test before it stops the service
    first.spawn().wait_for_log("waiting for peers from discovery service")
    service.kill()
    for member in first, second.spawn():
        member.wait_for_log("error connecting to discovery service")
    service.start()
    assert_one_cluster([first, second, third.spawn()])
    assert_gives_up(late.spawn(), "discovery: cluster is full")
    first.stop()
    first.start().stop()  # with its data, it is no duplicate
    shutil.rmtree(first.data)
    assert_gives_up(first.spawn(), "discovery: found duplicate id")


def test_two_members_of_one_name_give_up(sandbox, service):
    url = f"{service.endpoint}{new_token(service, 'twins', 2)}/"
    twins = [seeker(sandbox, f"--discovery={url}", "--name=twin").spawn() for _ in range(2)]
    for twin in twins:
        assert_gives_up(twin, "discovery: found duplicate name")


REFUSALS = {
    "no-size": ("{service}/v2/keys/nothing", "discovery: size key not found"),
    "bad-size": ("{service}{bad}", "discovery: size key is bad"),
    "no-api": ("{service}/nothing", "discovery: bad discovery endpoint"),
    "web-page": ("http://{front}/page/t", "discovery: bad discovery endpoint"),
    "circle": ("http://{front}/circle/t", "cannot follow the redirects"),
    "no-scheme": ("{front}/t", "discovery: invalid URL"),
    "bad-proxy": ("{service}{good} --discovery-proxy=ftp://{front}", "invalid proxy address"),
    "joining": ("{service}{good} --initial-cluster-state=existing", "discovery URL should not be set when joining"),
}


@pytest.mark.quick
@pytest.mark.parametrize("case", REFUSALS)
def test_a_bad_url_or_service_ends_the_member_with_the_reason(sandbox, service, case):
    flags, reason = REFUSALS[case]
    flags = flags.format(service=service.endpoint, front=Front(sandbox, service).address, good=new_token(service, "unused", 1),
                         bad=new_token(service, "bad", "three"))
    assert_gives_up(seeker(sandbox, *f"--discovery={flags}".split()).spawn(), reason)


def test_a_member_follows_redirections_and_is_not_its_own_duplicate_when_it_registers_again(sandbox, service):
    front = Front(sandbox, service)
    front.loses_answer = True
    seeker(sandbox, f"--discovery={front.url}/moved{new_token(service, 'moved', 1)}").start()
    assert not front.loses_answer


def test_all_requests_go_through_the_proxy(sandbox, service):
    proxy, unreachable = Front(sandbox, service), f"127.0.0.1:{sandbox.port()}"
    seeker(sandbox, f"--discovery=http://{unreachable}{new_token(service, 'proxied', 1)}",
           f"--discovery-proxy={proxy.address}").start()
    assert proxy.seen == {("GET", unreachable), ("PUT", unreachable)}


def test_https_needs_a_trusted_certificate_and_goes_through_a_tunnel(sandbox, service, certificates):
    secure, proxy = Front(sandbox, service, certificates.server), Front(sandbox, service)
    doubting = seeker(sandbox, f"--discovery={secure.url}/t").spawn()
    doubting.wait_for_log("certificate signed by unknown authority")
    doubting.kill()
    for token, flags in ("direct", []), ("tunnel", [f"--discovery-proxy={proxy.url}"]):
        seeker(sandbox, f"--discovery={secure.url}{new_token(service, token, 1)}", *flags,
               env={"SSL_CERT_FILE": certificates.authority.certificate}).start()
    assert ("CONNECT", secure.address) in proxy.seen
