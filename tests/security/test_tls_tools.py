"""etcdctl and etcdtop over TLS, and certificates as users."""
import json
from pathlib import Path

import etcd3
import pytest
from harness.certificates import Authority, Pair, Security
from harness.programs import ETCD34, ETCD35, OURS, run
from harness.users import BAD_TOKEN, DENIED, OK, READ, READWRITE, USER_EMPTY, USER_NOT_FOUND, User, enable
from tls_clients import HEALTHY, WRONG_ADDRESS, logged, rejection, s_client


def get(endpoint, *flags, status=1):
    """etcdctl with these flags for TLS and no others."""
    return run(OURS.etcdctl, f"--endpoints={endpoint}", "--dial-timeout=30s", *flags, "get", "x", status=status)


def get_in_vain(endpoint, *flags):
    """etcdctl tries until its timeout, which must not come before the end of its first handshake."""
    timeouts = (get(endpoint, f"--command-timeout={seconds}s", *flags) for seconds in (1, 4, 16))
    return next(done for done in timeouts if "Error: context deadline exceeded" not in done.stderr.splitlines())


def assert_names_the_cause(done, *causes):
    """In the error, and in the warning that scripts know from etcd's etcdctl."""
    *_, warning, error = done.stderr.splitlines()
    assert '"msg":"retrying of unary invoker failed"' in warning
    assert error.startswith("Error: context deadline exceeded: ")
    assert any(cause in warning and cause in error for cause in causes), done.stderr


@pytest.mark.parametrize("tool", [OURS, ETCD34, ETCD35])
def test_every_etcdctl_is_served(secure, tool):
    assert secure.ctl("put", "from", tool, release=tool).stdout == "OK\n"
    assert secure.ctl("get", "from", "--print-value-only", release=tool).stdout == f"{tool}\n"
    secure.ctl("endpoint", "health", release=tool)


def test_etcdtop_reads_the_metrics_over_tls(sandbox, pki):
    member = sandbox.member("--unsafe-no-fsync", security=pki.security()).start()  # so that no slow disk is found
    done = run(OURS.etcdtop, f"--endpoints={member.endpoint}", *member.security.tool_flags(), "--once", "-o", "json")
    assert json.loads(done.stdout)["watchers"] is not None


def test_etcdctl_without_tls_fails_on_a_tls_port(secure):
    with logged(secure, "tls: first record does not look like a TLS handshake"):
        get_in_vain(f"http://{secure.address}")


def test_etcdctl_says_that_the_port_has_no_tls(member):
    assert_names_the_cause(get_in_vain(f"https://{member.address}", "--insecure-skip-tls-verify"),
                           "authentication handshake failed: ")


def test_etcdctl_says_that_its_certificate_is_refused(secure, pki):
    with logged(secure, "unknown authority"):
        done = get_in_vain(secure.endpoint, *secure.security.tool_flags(pki.mallory))
    assert_names_the_cause(done, "remote error: tls: unknown certificate authority", "remote error: tls: bad certificate")


def test_etcdctl_says_that_it_does_not_trust_the_member(secure, pki):
    # OpenSSL's clients send this alert of TLS 1.3 unencrypted, which Go does not understand.
    with logged(secure, "remote error: tls: bad certificate" if secure.release.ours else "bad record MAC"):
        done = get_in_vain(secure.endpoint, f"--cacert={pki.other.certificate}")
    assert_names_the_cause(done, "x509: certificate signed by unknown authority")


@pytest.mark.parametrize(("name", "cause"), [("expired", "x509: certificate has expired"), ("elsewhere", WRONG_ADDRESS)],
                         ids=["expired", "misnamed"])
def test_etcdctl_names_the_fault_of_a_members_certificate(sandbox, pki, name, cause):
    member = sandbox.member(security=Security(pki.authority, getattr(pki, name))).spawn()
    member.wait_for_log("ready to serve client requests")
    assert_names_the_cause(get_in_vain(member.endpoint, *member.security.tool_flags()), cause)


@pytest.mark.quick
def test_etcdctl_refuses_files_that_it_cannot_use(sandbox, pki):
    certificate = f"--cert={pki.alice.certificate}"
    for flags, reason in ((["--cacert=/no/such"], "open /no/such: no such file or directory"),
                          ([certificate], "KeyFile and CertFile must both be present[key: , cert: "),
                          ([certificate, f"--key={pki.bob.key}"], "tls: private key does not match public key")):
        assert reason in get(f"https://127.0.0.1:{sandbox.port()}", *flags, status=128).stderr


def test_etcdctl_can_skip_the_verification(secure, pki):
    secure.client.put(b"x", b"1")
    flags = "--insecure-skip-tls-verify", f"--cert={pki.alice.certificate}", f"--key={pki.alice.key}", "--command-timeout=30s"
    assert get(secure.endpoint, *flags, status=0).stdout == "x\n1\n"


def test_only_the_signer_and_the_extended_usage_of_a_certificate_count(sandbox, pki, release):
    """Two authorities have the same name, as during a replacement. A client presents each certificate, and then the member."""
    def issue(signer, name, *usage):
        return signer.issue(name, names="IP:127.0.0.1", usage=usage)
    both = "extendedKeyUsage=serverAuth,clientAuth"
    old, new = (Authority(sandbox.folder, name, common="authority") for name in ("old", "new"))
    trusted, shown = Pair(str(sandbox.path("trusted"))), issue(old, "server", both)
    Path(trusted.certificate).write_text("".join(Path(one.certificate).read_text() for one in (pki.authority, old, new)))
    member = sandbox.member(release=release, security=Security(trusted, shown, pki.alice)).start()
    good = [issue(new, "of-the-new-one", both), issue(old, "for-anything", "extendedKeyUsage=anyExtendedKeyUsage"),
            issue(old, "as-kubernetes-makes-them", "keyUsage=keyEncipherment,dataEncipherment", both),
            old.issue("named-like-its-authority", common="authority", names="IP:127.0.0.1")]
    for_mail = issue(old, "for-mail", "extendedKeyUsage=emailProtection")
    for pair in good:
        assert HEALTHY in s_client(member, pair)
    rejection(member, for_mail, "incompatible key usage")
    for pair in good:
        shown.replace(pair)
        assert member.ctl("put", "usage", "1").stdout == "OK\n"
    shown.replace(for_mail)
    get_in_vain(member.endpoint, *member.security.tool_flags())


def with_alice(sandbox, pki, permission, release=OURS):
    """Enables authentication on a new member, where alice has this permission and no password. Returns a connection as root."""
    member = sandbox.member("--bcrypt-cost=4", release=release, security=pki.security()).start()
    member.client.put(b"a", b"1")
    nobody = User(member)
    nobody.add_role("r", permission)
    nobody.must("Auth/UserAdd", {1: "alice", 3: {1: 1}})
    nobody.must("Auth/UserGrantRole", {1: "alice", 2: "r"})
    return enable(member)


def test_the_common_name_is_the_user_of_etcdctl_but_not_of_the_json_gateway(sandbox, pki, release):
    member = with_alice(sandbox, pki, (READ, b"a", b""), release).member
    assert member.ctl("get", "a").stdout == "a\n1\n"
    for words in ["get", "other"], ["put", "a", "2"], [*member.security.tool_flags(pki.server), "get", "a"]:
        assert "permission denied" in member.ctl(*words, status=1).stderr
    answer = member.http("/v3/kv/range", {"key": "YQ=="})
    assert answer.status == 400
    assert "CommonName of client sending a request against gateway will be ignored" in answer.text
    logins = member.metric("grpc_server_started_total", grpc_method="Authenticate")
    assert member.ctl("--user=root:rootpw", "get", "a").stdout == "a\n1\n"
    member.ctl("--user=root:rootpw", "put", "a", "3")
    assert member.metric("grpc_server_started_total", grpc_method="Authenticate") == logins + 2  # one for each command


@pytest.mark.quick
def test_a_certificate_is_its_user_unless_there_is_a_token_or_a_gateway(sandbox, pki):
    root = with_alice(sandbox, pki, (READWRITE, b"a", b"b"))  # its token comes before alice's certificate
    member = root.member
    alice = User(member)
    unknown, admin = (User(member, credentials=member.security.credentials(pair))
                      for pair in (pki.carol, pki.authority.issue("root")))
    assert [alice.put(b"a", b"x").status, alice.get(b"a").status, alice.put(b"c", b"x").status] == [OK, OK, DENIED]
    assert 6 not in alice.must("Watch/Watch", {1: {1: b"a"}}, stream=True).fields  # no reason for a cancellation
    assert [user.call("Auth/UserList").status for user in (alice, unknown, admin, root)] == [DENIED, USER_NOT_FOUND, OK, OK]
    assert (unknown.get(b"a").status, unknown.call("Maintenance/Status").status) == (DENIED, OK)
    assert User(member, [("grpcgateway-accept", "*/*")]).get(b"a").status == USER_EMPTY
    assert User(member, [("token", "nonsense")]).get(b"a").status == BAD_TOKEN
    with etcd3.client(member.host, member.port, pki.authority.certificate, pki.alice.key, pki.alice.certificate, timeout=20,
                      user="root", password="rootpw") as library:
        library.put("library", "x")
        assert library.get("library")[0] == b"x"
    admin.must("Auth/UserDelete", {1: "alice"})
    assert alice.get(b"a").status == DENIED
