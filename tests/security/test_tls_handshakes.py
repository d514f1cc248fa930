"""Who gets through a handshake. Each refusal is logged with its reason, in etcd's words."""
import http.client
import shutil
import socket

import etcd3
import pytest
from harness.certificates import Authority, Pair, Security, openssl
from harness.programs import OURS
from harness.waiting import LIMIT
from tls_clients import HEALTHY, WRONG_ADDRESS, assert_no_answer, curl, logged, rejection, s_client

pytestmark = pytest.mark.hostile

NOT_VERIFIED = "tls: failed to verify certificate: x509: "
NO_SUITE = "tls: no cipher suite supported by both client and server"
OLD_VERSIONS = "tls: client offered only unsupported versions: "
# The client's certificate, its flags, the reason in the log, and what our members tell the client.
REFUSALS = {
    "no-certificate": (None, "-tls1_3", "tls: client didn't provide a certificate", "certificate required"),
    "no-certificate-tls1.2": (None, "-tls1_2", "tls: client didn't provide a certificate", "alert"),
    "wrong-authority": ("mallory", "", NOT_VERIFIED + "certificate signed by unknown authority", "unknown ca"),
    "expired": ("expired", "", NOT_VERIFIED + "certificate has expired or is not yet valid: current time", "certificate expired"),
    "not-yet-valid": ("early", "", NOT_VERIFIED + "certificate has expired or is not yet valid", "alert"),
    "tls1.1": ("alice", "-tls1_1 -cipher ALL:@SECLEVEL=0", OLD_VERSIONS + "[302 301]", "protocol version"),
    "tls1.0": ("alice", "-tls1 -cipher ALL:@SECLEVEL=0", OLD_VERSIONS + "[301]", "protocol version"),
    "weak-cipher": ("alice", "-tls1_2 -cipher ECDHE-ECDSA-AES128-SHA256", NO_SUITE, "handshake failure"),
    "rsa-key-exchange": ("alice", "-tls1_2 -cipher AES128-SHA", NO_SUITE, "handshake failure"),
    "unknown-protocol": ("alice", "-alpn foo", "tls: client requested unsupported application protocols ([foo])",
                         "no application protocol"),
}


@pytest.mark.quick
@pytest.mark.parametrize("case", REFUSALS)
def test_a_bad_client_is_refused_and_both_sides_see_why(secure, pki, case):
    name, flags, reason, alert = REFUSALS[case]
    with logged(secure, reason) as line:
        output = s_client(secure, name and getattr(pki, name), *flags.split())
    assert HEALTHY not in output
    assert line["remote-addr"].startswith("127.0.0.1:")
    assert (line["level"], line["server-name"]) == ("warn", "")
    assert alert in output or secure.release is not OURS


def test_a_refusal_names_the_server_that_was_asked_for(secure, pki):
    assert rejection(secure, pki.mallory, "unknown authority", "-servername", "name.example")["server-name"] == "name.example"


def test_a_client_that_does_not_trust_the_member_is_logged(secure, pki):
    with logged(secure, ""):
        assert curl(f"{secure.endpoint}/health", pki.other, pki.alice).returncode == 60


def test_plain_text_to_a_tls_port_gets_no_answer(secure):
    with logged(secure, "tls: first record does not look like a TLS handshake"):
        done = curl(f"http://{secure.address}/health")
    assert (done.returncode, done.stdout) in ((52, ""), (56, ""))


def test_tls_to_a_plain_port_is_closed(member):
    assert curl(f"https://{member.address}/health", None, None, "-k").returncode == 35
    member.client.put(b"after", b"TLS")


def test_half_a_handshake_is_logged(secure):
    with logged(secure, "unexpected EOF"), socket.create_connection((secure.host, secure.port)) as client:
        client.sendall(b"\x16\x03\x01\x00\x05")


@pytest.mark.parametrize(("flags", "shown"),
                         [("-tls1_2", HEALTHY), ("-tls1_3", HEALTHY), ("-alpn h2,http/1.1", "ALPN protocol: h2"),
                          ("-alpn http/1.1", "No ALPN negotiated")], ids=["1.2", "1.3", "h2", "http1"])
def test_a_good_client_gets_its_protocol(secure, pki, flags, shown):
    assert shown in s_client(secure, pki.alice, *flags.split())


@pytest.mark.parametrize("version", ["--http1.1", "--http2"])
def test_curl_is_served(secure, pki, version):
    assert HEALTHY in curl(f"{secure.endpoint}/health", pki.authority, pki.alice, version).stdout


def test_a_client_library_is_served(secure, pki):
    with etcd3.client(secure.host, secure.port, pki.authority.certificate, pki.alice.key, pki.alice.certificate,
                      timeout=20) as client:
        client.put("from", "python3-etcd3")
        assert client.get("from")[0] == b"python3-etcd3"


def with_metrics(sandbox, pki, release, *flags):
    """A member, and the URL of its second listener."""
    url = f"https://127.0.0.1:{sandbox.port()}"
    return sandbox.member(f"--listen-metrics-urls={url}", *flags, release=release, security=pki.security()).start(), url


@pytest.mark.parametrize("form", ["PEM", "DER"])
def test_a_revoked_certificate_is_refused_on_every_listener(sandbox, pki, release, form):
    member, metrics = with_metrics(sandbox, pki, release, f"--client-crl-file={pki.revoked[form]}")
    line = rejection(member, pki.bob, f"transport: certificate serial {pki.bob.serial()} revoked")
    assert (line["dns-names"], line["ip-addresses"]) == (["bob.example.com"], [])
    with logged(member, f"transport: certificate serial {pki.carol.serial()} revoked"):
        assert_no_answer(curl(f"{metrics}/metrics", pki.authority, pki.carol))
    assert HEALTHY in s_client(member, pki.alice)
    assert HEALTHY in curl(f"{metrics}/health", pki.authority, pki.alice).stdout


def test_an_unreadable_revocation_list_keeps_nobody_out_if_no_certificate_is_required(sandbox, pki):
    url, pair = f"https://127.0.0.1:{sandbox.port()}", pki.authority.issue("metrics", names="IP:127.0.0.1")
    sandbox.member(f"--listen-metrics-urls={url}", f"--cert-file={pair.certificate}", f"--key-file={pair.key}",
                   f"--client-crl-file={sandbox.path('missing.crl')}").start()
    assert HEALTHY in curl(f"{url}/health", pki.authority).stdout


@pytest.mark.quick
def test_the_revocation_list_is_read_anew_and_lets_nobody_in_while_it_is_unreadable(sandbox, pki):
    path = shutil.copy(pki.revoked["PEM"], sandbox.path("list.crl"))
    member = sandbox.member(f"--client-crl-file={path}", security=pki.security()).start()
    path.unlink()
    rejection(member, pki.alice, f"open {path}: no such file or directory")
    path.write_text("nonsense")
    rejection(member, pki.alice, "x509: malformed crl")
    shutil.copy(pki.revoked["DER"], path)
    dave = pki.authority.issue("dave")
    assert HEALTHY in s_client(member, pki.alice)
    assert HEALTHY in s_client(member, dave)
    shutil.copy(pki.authority.revoke(dave), path)
    rejection(member, dave, "revoked")


def test_a_revocation_closes_the_open_connections_of_that_certificate_only(sandbox, pki):
    path = shutil.copy(pki.revoked["PEM"], sandbox.path("list.crl"))
    member = sandbox.member(f"--client-crl-file={path}", security=pki.security()).start()
    erin = pki.authority.issue("erin")
    revoked, other = (http.client.HTTPSConnection(member.host, member.port, timeout=LIMIT,
                                                  context=Security(pki.authority, pki.server, pair).context(protocols=()))
                      for pair in (erin, pki.alice))

    def health(connection):
        connection.request("GET", "/health")
        return connection.getresponse().read().decode()
    for connection in revoked, other:
        sandbox.defer(connection.close)
        assert HEALTHY in health(connection)
    shutil.copy(pki.authority.revoke(erin), path)
    assert revoked.sock.recv(1) == b""
    assert HEALTHY in health(other)
    assert member.log().count("because its certificate was revoked") == 1


def test_only_the_allowed_host_name_gets_in(sandbox, pki, release):
    security = Security(pki.authority, pki.server, pki.bob)
    member = sandbox.member("--client-cert-allowed-hostname=bob.example.com", release=release, security=security).start()
    rejection(member, pki.alice, "client certificate authentication failed")
    assert HEALTHY in s_client(member, pki.bob)


def test_the_metrics_port_compares_the_certificate_with_the_address_and_the_client_port_does_not(sandbox, pki, release):
    member, metrics = with_metrics(sandbox, pki, release)
    for pair, reason in ((pki.elsewhere, WRONG_ADDRESS),
                         (pki.stranger, 'tls: "127.0.0.1" does not match any of DNSNames ["nowhere.invalid"]')):
        assert HEALTHY in s_client(member, pair)
        with logged(member, reason):
            assert_no_answer(curl(f"{metrics}/health", pki.authority, pair))
    assert HEALTHY in curl(f"{metrics}/health", pki.authority, pki.authority.issue("local", names="DNS:localhost")).stdout


def test_a_flag_raises_the_oldest_version(sandbox, pki):
    member = sandbox.member("--tls-min-version=TLS1.3", security=pki.security()).start()
    rejection(member, pki.alice, OLD_VERSIONS + "[303 302 301]", "-tls1_2")


def test_flags_limit_version_and_cipher_suites(sandbox, pki):
    member = sandbox.member("--tls-max-version=TLS1.2", "--cipher-suites=TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384",
                            security=pki.security()).start()
    assert "Cipher is ECDHE-ECDSA-AES256-GCM-SHA384" in s_client(member, pki.alice)
    rejection(member, pki.alice, NO_SUITE, "-tls1_2", "-cipher", "ECDHE-ECDSA-AES128-GCM-SHA256")


def test_without_a_file_of_authorities_those_of_the_system_count(sandbox, pki, release):
    member = sandbox.member(release=release, security=pki.security(),
                            env={"SSL_CERT_FILE": pki.authority.certificate, "SSL_CERT_DIR": "/nowhere"})
    member.flags.remove(f"--trusted-ca-file={pki.authority.certificate}")
    assert HEALTHY in s_client(member.start(), pki.alice)
    rejection(member, pki.mallory, "unknown authority")


def test_an_intermediate_authority_counts_if_its_certificate_is_sent_along(sandbox, pki, release):
    between = Authority(sandbox.folder, "between", signer=pki.authority)
    client = between.issue("client")
    member = sandbox.member(release=release,
                            security=Security(pki.authority, between.issue("server", names="IP:127.0.0.1"), client))
    assert HEALTHY in s_client(member.start(), client, "-cert_chain", client.certificate)
    assert member.ctl("put", "chain", "1").stdout == "OK\n"
    alone = Pair(str(sandbox.path("alone")))
    openssl("x509", "-in", client.certificate, "-out", alone.certificate)
    shutil.copy(client.key, alone.key)
    rejection(member, alone, "unknown authority")
