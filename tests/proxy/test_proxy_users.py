"""Members see who calls through `etcd grpc-proxy`, so shared watches, the cache and its certificate open nothing."""
import pytest
from harness.certificates import Pair, openssl
from harness.client import grpc
from harness.programs import OURS, run
from harness.users import User, enable
from harness.waiting import wait_for
from proxy_clients import enable_users, is_shut_out, outcome, watchers_at

AS_ROOT, AS_USER = "--user=root:rootpw", "--user=u:u"


@pytest.fixture
def member(sandbox):
    return sandbox.member("--bcrypt-cost=4").start()


@pytest.mark.quick
def test_the_cache_and_the_list_of_proxies_show_each_user_only_what_it_may_read(sandbox, member):
    proxy, other = (sandbox.proxy([member.endpoint], "--resolver-prefix=proxies", "--resolver-ttl=600").start() for _ in range(2))
    nobody = proxy.client
    wait_for("both proxies are listed", lambda: len(nobody.member_list_().members) == 2)
    nobody.put(b"secret", b"s")
    assert nobody.get(b"secret", serializable=True).count == 1
    enable_users(proxy, b"open")
    assert is_shut_out(nobody, b"secret", serializable=True)
    assert outcome(nobody.put, b"secret")[1] == "etcdserver: user name is empty"
    assert proxy.ctl(AS_ROOT, "get", "secret").stdout == "secret\ns\n"
    proxy.ctl(AS_USER, "put", "open", "1")
    for user, shown in (AS_ROOT, [proxy, other]), (AS_USER, [proxy]):
        listed = proxy.ctl(user, "member", "list").stdout
        assert [one for one in (proxy, other) if one.address in listed] == shown


@pytest.mark.quick
def test_a_user_cannot_join_the_watch_of_another(sandbox, member):
    proxy = sandbox.proxy([member.endpoint]).start()
    enable_users(proxy, b"open")
    watch = sandbox.spawn(*proxy.ctl_command(AS_ROOT, "watch", "secret"))
    wait_for("root watches", lambda: watchers_at(member) == 1)
    refused = proxy.ctl(AS_USER, "watch", "secret", status=None)
    assert "permission denied" in refused.stderr + refused.stdout
    proxy.ctl(AS_ROOT, "put", "secret", "new")
    watch.wait_for_log("PUT\nsecret\nnew\n")


def test_the_cache_is_dropped_once_a_member_asks_for_a_user(sandbox, member):
    nobody = sandbox.proxy([member.endpoint]).start().client
    User(member).add_user("root", "rootpw", "root")
    nobody.get(b"k")
    enable(member)
    assert is_shut_out(nobody, b"other")
    assert is_shut_out(nobody, b"k", serializable=True)


def test_a_watch_that_cannot_be_made_again_with_its_token_ends_so_that_clients_resume(sandbox, member, watch_stream):
    root = enable(member)
    client = sandbox.proxy([member.endpoint]).start().connect(metadata=root.metadata)
    stream = watch_stream(client)
    assert not stream.watch(b"k").canceled
    root.must("Auth/UserChangePassword", {1: "root", 2: "other"})
    member.kill()
    member.start()
    assert stream.answers.get(timeout=60).code() == grpc.StatusCode.UNAVAILABLE
    assert watch_stream(client).watch(b"k").canceled


@pytest.fixture
def secure(sandbox, certificates):
    return sandbox.member("--bcrypt-cost=4", security=certificates.security(mutual=True)).start()


@pytest.fixture
def nameless(sandbox, certificates):
    """A certificate without a common name."""
    pair, authority = Pair(str(sandbox.path("nameless"))), certificates.authority
    openssl("req", "-x509", "-newkey", *authority.kind, "-nodes", "-keyout", pair.key, "-out", pair.certificate, "-days", "100",
            "-subj", "/O=proxy", "-CA", authority.certificate, "-CAkey", authority.key, "-addext", "extendedKeyUsage=clientAuth",
            "-addext", "basicConstraints=critical,CA:FALSE")
    return pair


def test_a_certificate_with_a_common_name_prevents_the_start(sandbox, certificates):
    proxy = sandbox.proxy([f"https://127.0.0.1:{sandbox.port()}"], *certificates.security(mutual=True).tool_flags())
    assert "cert has non empty Common Name (root)" in run(OURS.etcd, "grpc-proxy", "start", *proxy.flags, status=1).stderr


def test_tls_on_both_sides(sandbox, secure, nameless):
    security = secure.security
    served = [flag for flag in security.flags if flag != "--client-cert-auth"]
    client = sandbox.proxy([secure.endpoint], *security.tool_flags(nameless), *served, security=security).start().client
    client.put(b"k", b"v")
    assert client.get(b"k").count == 1


def test_the_proxy_makes_its_own_certificate(sandbox, secure, nameless):
    secure.client.put(b"k", b"v")
    proxy = sandbox.proxy([secure.endpoint], "--insecure-skip-tls-verify", f"--cert={nameless.certificate}",
                          f"--key={nameless.key}", "--auto-tls").start()
    done = run(OURS.etcdctl, f"--endpoints=https://{proxy.address}", "--insecure-skip-tls-verify", "--command-timeout=30s",
               "get", "k")
    assert done.stdout == "k\nv\n"
    assert (proxy.data / "fixtures/proxy/cert.pem").exists()


def test_a_renewed_certificate_with_a_name_does_not_make_every_client_that_user(sandbox, certificates, secure, nameless):
    proxy = sandbox.proxy([secure.endpoint], *secure.security.tool_flags(nameless)).start()
    enable(proxy)
    nameless.replace(certificates.client)
    secure.kill()
    secure.start()
    refusals = "etcdserver: user name is empty", "etcdserver: permission denied"
    wait_for("a client without a user is refused", lambda: outcome(proxy.client.get, b"k")[1] in refusals)
    proxy.wait_for_log("cert has non empty Common Name (root)")
