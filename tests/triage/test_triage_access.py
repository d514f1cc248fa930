"""Logins, certificates, URLs, links and clocks."""
import os
import re
import time
import types

import pytest
from diagnosis import CLOCK_SHIFT, comes, first_is, goes, look, rules
from harness import users
from harness.certificates import Authority, Security
from harness.programs import OPTIMIZED, OURS, installed, run
from harness.threads import threads_named
from harness.waiting import wait_for

LONG_AGO = "200101000000Z"


@pytest.mark.quick
def test_login_missing(sandbox, release):
    member = sandbox.member("--bcrypt-cost=4", release=release).start()
    users.enable(member, "secret")
    first_is("login-needed", [member], health="UNKNOWN")
    first_is("login-needed", [member], "--user=root:wrong", health="UNKNOWN")
    goes("login-needed", [member], "--user=root:secret")


def test_token_keys_differ(sandbox):
    def tokens(name):
        sandbox.path(name).write_text(name * 32)
        return f"--auth-token=jwt,sign-method=HS256,priv-key={sandbox.path(name)}"
    cluster = sandbox.cluster(3, "--bcrypt-cost=4", tokens("usual")).start()
    users.enable(cluster[0], "secret")
    token = users.User(cluster[0]).call("Auth/Authenticate", {1: b"root", 2: b"secret"}).fields[2][0].decode()
    login = f"--auth-jwt-token={token}"
    cluster[2].kill()
    cluster[2].spawn(tokens("other"))
    comes(cluster, login, says=f"{cluster[2].name}: etcdserver: invalid auth token")
    found = rules(look(cluster, login))
    assert "token-refused" in found
    assert "login-needed" not in found
    assert look(cluster, "--user=root:secret")["health"] != "HEALTHY"  # though each new login gets it in somewhere


def serve_with_certificate(sandbox, release, end):
    """Returns the member, etcdtop's flag, and a function that renews the certificate."""
    authority = Authority(sandbox.path("ca"), "authority")
    old, new = (authority.issue("m1", names="IP:127.0.0.1", start=LONG_AGO, end=until) for until in (end, "491231000000Z"))
    member = sandbox.member(release=release, security=Security(authority, old)).spawn()
    member.wait_for_log("ready to serve client requests")
    wait_for("it listens", member.listens)
    return member, f"--cacert={authority.certificate}", lambda: old.replace(new)


@pytest.mark.quick
def test_certificate_expired(sandbox, release):
    member, trust, renew = serve_with_certificate(sandbox, release, "210101000000Z")
    first_is("certificate-expired", [member], trust, health="UNKNOWN", sign="SERVER_EXPIRED")
    renew()
    goes("certificate-expired", [member], trust)


def test_a_certificate_of_the_future_is_not_called_expired(sandbox):
    authority = Authority(sandbox.path("ca"), "authority")
    early = authority.issue("m1", names="IP:127.0.0.1", start="480101000000Z", end="490101000000Z")
    member = sandbox.member(security=Security(authority, early)).spawn()
    member.wait_for_log("ready to serve client requests")
    report = look([member], f"--cacert={authority.certificate}")
    assert report["findings"][0]["sign"] == "SERVER_NOT_YET_VALID"
    assert report["members"][0]["state"] == "TLS refused"


def test_certificate_expires(sandbox, release):
    soon = time.strftime("%y%m%d%H%M%SZ", time.gmtime(time.time() + 5.5 * 86400))
    member, trust, renew = serve_with_certificate(sandbox, release, soon)
    first_is("certificate-expires", [member], trust, health="DEGRADED", says="in 5 days")
    renew()
    goes("certificate-expires", [member], trust)


def test_a_member_that_asks_for_no_certificate_does_not_wait_for_the_systems_authorities(sandbox):
    authority = Authority(sandbox.path("ca"), "authority")
    os.mkfifo(endless := sandbox.path("ca") / "system.pem")
    security = Security(authority, authority.issue("m1", names="IP:127.0.0.1", start=LONG_AGO, end="491231000000Z"))
    member = sandbox.member(security=security, env={"SSL_CERT_FILE": str(endless)}).spawn()
    member.wait_for_log("ready to serve client requests")
    goes("nothing-reachable", [member], f"--cacert={authority.certificate}")


def test_wrong_client_url(sandbox, release):
    wrong = f"http://127.0.0.1:{sandbox.port()}"
    member = sandbox.member(release=release).start(f"--advertise-client-urls={wrong}")
    # etcd does not tell where it listens, so this looks the same as a tunnel to it.
    finding, health = ("client-url-wrong", "DEGRADED") if release.ours else ("client-path", "HEALTHY")
    first_is(finding, [member], health=health, says=wrong)
    member.kill()
    goes(finding, [member.start()])


@pytest.mark.soak
def test_wrong_peer_url(cluster, sandbox):
    leader, victim, wrong = cluster.leader(), cluster.followers()[0], f"http://127.0.0.1:{sandbox.port()}"
    victim_id = victim.id()
    cluster.change(lambda client: client.member_update(ID=victim_id, peerURLs=[wrong]), on=leader)
    if victim.release is OURS:
        comes(cluster, says=wrong)
    victim.kill()  # with etcd, the fault shows only with new connections
    victim.start()
    comes(cluster, says=wrong)
    first_is("peer-url-wrong", cluster, health="DEGRADED", says=wrong)
    cluster.change(lambda client: client.member_update(ID=victim_id, peerURLs=[victim.peer_url]), on=leader)
    goes("peer-url-wrong", cluster)


@pytest.mark.soak
def test_partition(sandbox, release):
    cluster = sandbox.cluster([release] * 3, network=sandbox.network()).start()
    victim = cluster.followers()[0]
    time.sleep(5)  # a member that has just started is not reported as cut off
    cluster.cut(victim)
    wait_for("it has noticed", lambda: victim.status().leader == 0)
    first_is("partition", cluster, health="DEGRADED", says=victim.name)
    cluster.heal()
    goes("partition", cluster)


@pytest.mark.soak
def test_clock_off(sandbox):
    library = sandbox.path("clock.so")
    run(installed("cc"), "-shared", "-fPIC", "-DSHIFT=7", "-x", "c", "-", "-o", library, "-ldl", input=CLOCK_SHIFT)
    member = sandbox.member(release=OPTIMIZED, env={"LD_PRELOAD": str(library)}).start()  # a sanitizer must be loaded first
    finding = first_is("clock-off", [member], health="DEGRADED")
    assert re.search("is [678] s ahead", finding["text"])  # the Date header has whole seconds
    member.kill()
    member.env.clear()
    goes("clock-off", [member.start()])


def test_login_slow(sandbox):
    """The threads that check passwords are held, so the speed of the machine plays no part."""
    member = sandbox.member("--bcrypt-cost=4").start()
    users.enable(member, "secret")
    helpers = threads_named(member.pid, "etcd-helper")
    tracer = sandbox.spawn("strace", "-p", ",".join(map(str, helpers)), "-o", os.devnull, "-e", "inject=all:delay_exit=600s")
    tracer.wait_for_log("attached", times=len(helpers))
    first_is("login-slow", [member], "--user=root:secret", "--dial-timeout=1s", health="UNKNOWN")
    tracer.kill()


@pytest.mark.soak
def test_slow_path_to_clients(member, sandbox):
    """The member knows of nothing, so the symptom is the finding."""
    relay = sandbox.relay(member.port, delay=0.15)
    behind = types.SimpleNamespace(endpoint=f"http://127.0.0.1:{relay.port}")
    first_is("unexplained", [behind], health="DEGRADED")
