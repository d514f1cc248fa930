"""The flags and files of TLS: listeners, certificates that a member makes, and those that are renewed while it runs."""
import os
import ssl
import time
import types
from pathlib import Path

import pytest
from harness.certificates import Pair, Security, openssl
from harness.client import Client, grpc
from harness.load import Worker
from harness.options import scale
from harness.waiting import wait_for
from tls_clients import HEALTHY, curl, logged, rejection, s_client


def test_one_port_serves_tls_and_plain_text(sandbox, pki):
    member = sandbox.member(security=pki.security())
    member.start(f"--listen-client-urls={member.endpoint},http://{member.address}")
    assert HEALTHY in curl(f"http://{member.address}/health").stdout
    assert HEALTHY in member.http("/health").text
    rejection(member, pki.mallory, "unknown authority")
    assert member.records("serving client traffic securely")
    assert member.records("serving client traffic insecurely; this is strongly discouraged!")


def test_a_unixs_socket_serves_only_tls(sandbox, pki):
    member, path = sandbox.member(security=pki.security()), sandbox.path("socket")
    member.start(f"--listen-client-urls={member.endpoint},unixs://{path}")
    assert HEALTHY in curl("https://localhost/health", pki.authority, pki.alice, "--unix-socket", path).stdout
    assert curl("http://localhost/health", None, None, "--unix-socket", path).stdout == ""


def date_of(certificate, which):
    return ssl.cert_time_to_seconds(openssl("x509", "-in", certificate, "-noout", which).strip().split("=")[1])


def test_self_signed_certificates_are_like_etcds_private_and_made_once(sandbox, pki):
    made = Pair(str(sandbox.path("auto/fixtures/client/cert")))
    member = sandbox.member(name="auto", security=Security(made, pki.server, peers=True))
    member.flags = ["--auto-tls", "--peer-auto-tls", "--self-signed-cert-validity=3"]
    member.spawn().wait_for_log("ready to serve client requests")
    member.wait_until_ready()
    for folder in member.data / "fixtures/client", member.data / "fixtures/peer":
        assert (folder / "key.pem").stat().st_mode & 0o777 == 0o600
        text = openssl("x509", "-in", folder / "cert.pem", "-noout", "-text").replace("O = etcd", "O=etcd")  # before OpenSSL 3.2
        for part in "ecdsa-with-SHA512", "O=etcd", "IP Address:127.0.0.1", "P-521", "TLS Web Server Authentication":
            assert part in text
        assert date_of(folder / "cert.pem", "-enddate") - date_of(folder / "cert.pem", "-startdate") == 3 * 365 * 86400
    serial = made.serial()
    member.stop()
    member.start()
    assert made.serial() == serial


class Connector(Worker):
    """Connects anew for each write. Every failure counts."""

    def act(self, _):
        with Client(self.cluster.members[0]) as client:
            try:
                client.put(b"renewal")
            except grpc.RpcError as error:
                self.errors.append(error.details())


@pytest.fixture
def renewable(sandbox, pki):
    """A member with its own copy of a certificate."""
    live = Pair(str(sandbox.path("live")))
    live.replace(pki.server)
    return sandbox.member(security=Security(pki.authority, live, pki.alice)).start()


def test_no_connection_fails_while_the_certificate_is_renewed(sandbox, pki, renewable):
    pairs = [pki.authority.issue("server", names="IP:127.0.0.1") for _ in range(2)]
    clients = [Connector(types.SimpleNamespace(members=[renewable], sandbox=sandbox), pause=0.05) for _ in range(3)]
    for pair in pairs * scale(3, in_soak=150):
        renewable.security.server.replace(pair)
        sandbox.path("shown.pem").write_text(s_client(renewable, pki.alice))
        assert Pair(str(sandbox.path("shown"))).serial() == pair.serial()
        wanted = sum(client.done for client in clients) + 5
        wait_for("more connections", lambda wanted=wanted: sum(client.done for client in clients) >= wanted)
    for client in clients:
        client.finish()
        assert client.errors == []


def test_nobody_is_served_while_the_key_is_missing(pki, renewable):
    key = renewable.security.server.key
    os.rename(key, f"{key}.gone")
    assert rejection(renewable, pki.alice, f"open {key}: no such file or directory")["level"] == "warn"
    os.rename(f"{key}.gone", key)
    assert HEALTHY in s_client(renewable, pki.alice)


def days_left(pair):
    return (date_of(pair.certificate, "-enddate") - time.time()) // 86400


@pytest.mark.parametrize("side", [pytest.param("client", marks=pytest.mark.quick), "peer"])
def test_new_authorities_count_without_a_restart(sandbox, pki, side):
    def trust(text):
        sandbox.path("new.pem").write_text(text)
        sandbox.path("new.pem").rename(trusted)

    def served():
        url = f"{member.endpoint if side == 'client' else member.peer_url}/version"
        return [pair for pair in (pki.alice, pki.mallory) if '"etcdserver"' in curl(url, pki.authority, pair).stdout]
    trusted = sandbox.path("trusted.pem")
    first, second = (Path(authority.certificate).read_text() for authority in (pki.authority, pki.other))
    trust(first)
    issued = date_of(pki.authority.certificate, "-startdate")
    wait_for("the CA's first second, in which that day counts as a whole one, is over", lambda: time.time() > issued + 1)
    member = sandbox.member(security=pki.security(peers=True))
    member.start(f"--trusted-ca-file={trusted}", f"--peer-trusted-ca-file={trusted}")
    assert served() == [pki.alice]
    with logged(member, "", "the trusted authorities were renewed; new connections use them") as line:
        trust(first + second)
        assert served() == [pki.alice, pki.mallory]
    assert line["path"] == str(trusted)
    assert line["days-left"] == days_left(pki.authority)
    trust(second)
    assert served() == [pki.alice, pki.mallory], "the first has signed the member's own certificate"
    with logged(member, "PEM", "cannot use the new trusted authorities; keeping the previous ones"):
        trust("nonsense")
        assert served() == [pki.alice, pki.mallory]
    trust(first)
    assert served() == [pki.alice]
    for file, pair in (trusted, pki.authority), (pki.server.certificate, pki.server):
        assert member.metric("etcd_server_certificate_days_left", file=file) == days_left(pair)


def test_damaged_pem_blocks_and_white_space_in_a_block_are_skipped(sandbox, pki, release):
    def damaged(path):
        text, copy = Path(path).read_text(), sandbox.path(Path(path).name)
        broken = [text[:100] + "\n", *(text[:100] + wrong + text[101:] for wrong in ("!", "-", ""))]
        copy.write_text("".join(broken) + text[:100] + " \t\r\n\n" + text[100:])
        return copy
    member = sandbox.member(release=release, security=pki.security())
    member.start(f"--trusted-ca-file={damaged(pki.authority.certificate)}", f"--cert-file={damaged(pki.server.certificate)}",
                 f"--key-file={damaged(pki.server.key)}")
    assert '"etcdserver"' in member.http("/version").text


HTTPS = "--listen-client-urls=https://{client} --advertise-client-urls=https://{client}"
FILES = HTTPS + " --cert-file={certificate} --key-file={key}"
BAD_FLAGS = {
    "no-files": (HTTPS,
                 "TLS key/cert (--cert-file, --key-file) must be provided for client url https://{client} with HTTPS scheme"),
    "no-key": (HTTPS + " --cert-file={certificate}", "KeyFile and CertFile must both be present[key: , cert: "),
    "wrong-key": (FILES + " --key-file={other_key}", "tls: private key does not match public key"),
    "no-authority": (FILES + " --trusted-ca-file=/no/such", "open /no/such: no such file or directory"),
    "no-client-key": (FILES + " --client-cert-file=/x", "ClientKeyFile and ClientCertFile must both be present or both absent"),
    "no-validity": (HTTPS + " --auto-tls --self-signed-cert-validity=0",
                    "selfSignedCertValidity is invalid,it should be greater than 0"),
    "metrics": ("--listen-metrics-urls=https://{metrics}",
                "client TLS key/cert (--cert-file, --key-file) must be provided for metrics secure url"),
    "no-peer-files": ("--listen-peer-urls=https://{peer}",
                      "cannot listen on TLS for {peer}: KeyFile and CertFile are not presented"),
    "name-and-host": ("--listen-peer-urls=https://{peer} --peer-cert-file={certificate} --peer-key-file={key} "
                      "--peer-cert-allowed-cn=x --peer-cert-allowed-hostname=y",
                      'AllowedCNs and AllowedHostnames are mutually exclusive (cns=["x"], hostnames=["y"])'),
    "cipher-suite": (FILES + " --cipher-suites=NOPE", 'unexpected TLS cipher suite "NOPE"'),
}


@pytest.mark.parametrize("case", BAD_FLAGS)
def test_bad_flags_prevent_the_start(sandbox, pki, release, case):
    member = sandbox.member(release=release)
    values = {"client": member.address, "peer": f"127.0.0.1:{member.peer_port}", "metrics": f"127.0.0.1:{sandbox.port()}",
              "certificate": pki.server.certificate, "key": pki.server.key, "other_key": pki.bob.key}
    flags, reason = BAD_FLAGS[case]
    assert member.spawn(*(flag.format(**values) for flag in flags.split())).ended() == 1
    assert reason.format(**values) in member.log().replace('\\"', '"')
