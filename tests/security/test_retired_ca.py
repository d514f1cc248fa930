"""A CA that has left the CA file is trusted only while a member's certificate needs it, and never in silence."""
import http.client
import json
import re
import ssl
from pathlib import Path

import pytest
from harness.certificates import Authority, Pair, Security
from harness.programs import ETCD35, OURS
from harness.sandbox import Sandbox
from harness.waiting import wait_for

HERE = "IP:127.0.0.1"
CLOSING = "closing a connection, because the CA of its certificate was retired"


@pytest.fixture
def sandbox():
    """diagnose measures the disks, and would rightly not call a busy one healthy."""
    with Sandbox(in_memory=True) as made:
        yield made


def pem(*pairs):
    return "".join(Path(pair.certificate).read_text() for pair in pairs)


class Files(Security):
    """The files of one server. Its clients trust all of `known`."""

    def __init__(self, sandbox, name, known, trusted, own, client, **settings):
        self.trusted = sandbox.path(f"{name}.trusted")
        self.trust(*trusted)
        server, bundle = Pair(str(sandbox.path(f"{name}.own"))), Pair(str(sandbox.path(f"{name}.known")))
        server.replace(own)
        Path(bundle.certificate).write_text(pem(*known))
        super().__init__(bundle, server, client, **settings)
        self.flags = [flag.replace(bundle.certificate, str(self.trusted)) for flag in self.flags]

    def trust(self, *authorities):
        self.trusted.with_suffix(".next").write_text(pem(*authorities))
        self.trusted.with_suffix(".next").rename(self.trusted)

    def connect(self, url, pair):
        return http.client.HTTPSConnection(url.removeprefix("https://"), context=self.context(pair, ()), timeout=60)

    def admits(self, url, pair):
        connection = self.connect(url, pair)
        try:
            return is_answered(connection)
        finally:
            connection.close()


def is_answered(connection):
    try:
        connection.request("GET", "/version")
        connection.getresponse().read()
        return True
    except (OSError, ssl.SSLError, http.client.HTTPException):
        return False


def diagnosis(member):
    return member.ctl("diagnose", "--verbose", status=None).stdout


def findings(member):
    report = json.loads(member.ctl("diagnose", "-w", "json", status=None).stdout)
    return [finding["id"] for finding in report["findings"]]


@pytest.fixture
def old(sandbox):
    return Authority(str(sandbox.path("old")), "ca")


@pytest.fixture
def new(sandbox):
    """It has the name of the old one."""
    return Authority(str(sandbox.path("new")), "ca")


def test_the_advice_retires_a_stolen_ca_on_all_ports_and_closes_its_connections(sandbox, old, new):
    files = Files(sandbox, "m", (old, new), [old], old.issue("member", names=HERE), old.issue("root"), peers=True)
    metrics = f"https://127.0.0.1:{sandbox.port()}"
    member = sandbox.member(f"--listen-metrics-urls={metrics}", security=files).start()
    urls, thief = (member.endpoint, member.peer_url, metrics), old.issue("thief", names=HERE)
    assert files.admits(member.endpoint, old.issue("nightly"))
    assert files.admits(member.endpoint, old.issue("renewed"))

    files.trust(new)
    assert files.admits(member.endpoint, new.issue("renewed"))
    connections = [files.connect(url, thief) for url in urls]
    assert all(is_answered(connection) for connection in connections)
    said = wait_for("the warning", lambda: "thief at 127.0.0.1" in (said := diagnosis(member)) and said)
    assert re.search(r"depend on it: .*nightly at 127.0.0.1", said)
    assert "renewed at" not in said
    assert "give certificates of the new CA" in said

    files.client = new.issue("root")
    files.server.replace(new.issue("member", names=HERE))
    assert not any(files.admits(url, thief) for url in urls)
    for connection in connections:
        wait_for("the connection is closed", lambda connection=connection: not is_answered(connection))
    wait_for("the end of the warning", lambda: "ca-rotation" not in findings(member))
    assert "Next step: none" in member.ctl("cert", "status").stdout


def test_the_warning_lasts_while_any_port_keeps_the_ca(sandbox, old, new):
    files = Files(sandbox, "m", (old, new), [old], old.issue("member", names=HERE), old.issue("root"))
    peer = Files(sandbox, "peer", (old, new), [old], old.issue("member", names=HERE), None, clients=False, peers=True)
    files.peers = True
    member = sandbox.member(*peer.flags, security=files).start()
    for one in files, peer:
        one.trust(new)
    wait_for("the warning", lambda: "m1: client and peer port: CA" in diagnosis(member))

    files.trust(old, new)
    wait_for("the client port is right", lambda: "client and peer port" not in diagnosis(member))
    assert ": peer port: CA" in diagnosis(member)
    peer.trust(old, new)
    wait_for("the end of the warning", lambda: "still trusts" not in diagnosis(member))


def test_an_unreadable_file_retires_nothing_and_is_reported_until_it_is_back(sandbox, old, new):
    files = Files(sandbox, "m", (old, new), [old, new], old.issue("member", names=HERE), new.issue("root"))
    member = sandbox.member(security=files).start()
    away = files.trusted.rename(sandbox.path("away"))
    wait_for("the warning", lambda: "would not come back" in diagnosis(member))
    away.rename(files.trusted)
    wait_for("its end", lambda: "would not come back" not in diagnosis(member))


def test_the_proxy_retires_a_ca_too(sandbox, member, old, new):
    files = Files(sandbox, "proxy", (old, new), [old], old.issue("proxy", names=HERE), old.issue("root"))
    metrics = f"https://127.0.0.1:{sandbox.port()}"
    proxy = sandbox.proxy([member.endpoint], f"--metrics-addr={metrics}", *files.flags[:3]).start()
    urls = f"https://{proxy.address}", metrics
    files.trust(new)
    proxy.wait_for_log("the CA file has lost the CA")
    connections = [files.connect(url, files.client) for url in urls]
    for connection in connections:
        wait_for("an answer", lambda connection=connection: connection.close() or is_answered(connection))

    files.server.replace(new.issue("proxy", names=HERE))
    proxy.wait_for_log(CLOSING, times=2)
    assert not any(is_answered(connection) for connection in connections)
    assert not any(files.admits(url, files.client) for url in urls)
    assert all(files.admits(url, new.issue("root")) for url in urls)


# ---- Peers ----

def start_cluster(sandbox, old, new, trusted, releases=(OURS, OURS, OURS)):
    cluster = sandbox.cluster(0)
    for number, release in enumerate(releases, 1):
        name = f"m{number}"
        cluster.settings["security"] = Files(sandbox, name, (old, new), trusted, old.issue(name, names=HERE), None, clients=False, peers=True)
        cluster.new_member(release, name=name)
    for member in cluster:
        member.initial_cluster = cluster.initial_cluster()
    return cluster.start()


def renew(member, authority):
    member.security.server.replace(authority.issue(member.name, names=HERE))


def at_peer_port(member, pair):
    return member.security.admits(member.peer_url, pair)


@pytest.mark.parametrize("release", [OURS, ETCD35], ids=str)
def test_a_ca_is_kept_until_the_last_peer_is_renewed(sandbox, old, new, release):
    first, second, third = cluster = start_cluster(sandbox, old, new, [old, new], (OURS, OURS, release))
    thief = old.issue("thief", names=HERE)
    for member in first, second:
        member.security.trust(new)
        renew(member, new)
    wait_for("the warning", lambda: re.search(r"evidence +m1: peer port: CA .* is needed by another member", diagnosis(first)))
    assert at_peer_port(first, third.security.server)
    first.ctl("member", "ok-to-stop", first.name, status=1)
    connection = first.security.connect(first.peer_url, thief)
    assert is_answered(connection)

    renew(third, new)
    for member in first, second:
        wait_for("the thief is refused", lambda member=member: not at_peer_port(member, thief))
    wait_for("the thief's connection is closed", lambda: not is_answered(connection))
    wait_for("the end of the warning", lambda: "still trusts" not in diagnosis(first))
    for member in cluster:
        wait_for(f"{member} serves", member.serves)


@pytest.mark.parametrize("leave", ["kill", "freeze"])
def test_for_a_peer_that_is_away_only_its_own_certificate_is_admitted(sandbox, old, new, leave):
    first, second, third = cluster = start_cluster(sandbox, old, new, [old, new])
    thief = old.issue("thief", names=HERE)
    getattr(third, leave)()
    for member in first, second:
        member.security.trust(new)
        renew(member, new)
    for member in first, second:
        wait_for("the thief is refused", lambda member=member: not at_peer_port(member, thief))
    wait_for("the warning", lambda: "a member that is not connected" in diagnosis(first))

    third.kill()
    third.start().kill()
    cluster.remove(third, on=first, member_id=next(one.ID for one in first.client.member_list_().members if one.name == third.name))
    wait_for("it is refused", lambda: not at_peer_port(first, third.security.server))


def test_a_peers_client_certificate_counts_too(sandbox, old, new):
    first, second, third = cluster = start_cluster(sandbox, old, new, [old, new])
    thief, dialing = old.issue("thief", names=HERE), old.issue("m3", names=HERE)
    third.stop()
    renew(third, new)
    third.start(f"--peer-client-cert-file={dialing.certificate}", f"--peer-client-key-file={dialing.key}")
    first.security.trust(new)
    for member in first, second:
        renew(member, new)
    wait_for("the warning", lambda: "is needed by another member" in diagnosis(first))
    wait_for("it stays in", lambda: at_peer_port(first, dialing))

    dialing.replace(new.issue("m3", names=HERE))
    first.wait_for_log("only the CAs in the CA file are trusted again", times=2)
    assert not at_peer_port(first, thief)
    for member in cluster:
        wait_for(f"{member} serves", member.serves)


def test_a_members_old_certificate_keeps_connections_open_only_as_long_as_its_streams(sandbox, old, new):
    first, _, third = cluster = start_cluster(sandbox, old, new, [old, new])
    stolen = Pair(str(sandbox.path("stolen")))
    stolen.replace(third.security.server)
    held, other = (first.security.connect(first.peer_url, pair) for pair in (stolen, old.issue("thief", names=HERE)))
    assert is_answered(held) and is_answered(other)
    for member in cluster:
        renew(member, new)
    first.security.trust(new)
    wait_for("the other connection is closed", lambda: not is_answered(other))
    assert is_answered(held)
    assert not at_peer_port(first, stolen)

    third.stop()
    third.start()
    wait_for("the connection is closed", lambda: not is_answered(held))


def test_a_file_that_came_first_does_not_split_the_cluster(sandbox, old, new):
    cluster = start_cluster(sandbox, old, new, [old])
    thief = old.issue("thief", names=HERE)
    for member in cluster:
        member.security.trust(new)
    for member in cluster:
        member.wait_for_log("a CA that has left the CA file is still trusted")
    for member in cluster:
        assert all(at_peer_port(one, other.security.server) for one in cluster for other in cluster)
        renew(member, new)
    for member in cluster:
        member.wait_for_log("no CA is trusted any more that has left the CA file")
        assert not at_peer_port(member, thief)
    wait_for("all is well", lambda: diagnosis(cluster[0]).startswith("HEALTHY"))


def test_an_orderly_replacement_ends_healthy_and_without_an_election(sandbox, old, new):
    cluster = start_cluster(sandbox, old, new, [old, new])
    term = cluster.leader().status().raftTerm
    for member in cluster:
        renew(member, new)
    for member in cluster:
        member.security.trust(new)
    cluster[0].ctl("cert", "status")
    for member in cluster:
        member.wait_for_log("only the CAs in the CA file are trusted again", times=2)
    said = wait_for("all is well", lambda: (said := diagnosis(cluster[0])).startswith("HEALTHY") and said)
    assert "TLS failed" not in said
    assert cluster.leader().status().raftTerm == term


# ---- Issuing CAs ----

def alone(pair):
    """Removes the issuing CA from the certificate's file."""
    text = pem(pair)
    Path(pair.certificate).write_text(text[:text.index("-----BEGIN", 1)])
    return pair


def status(member, *flags):
    return member.ctl("cert", "status", *flags, status=None).stdout


def next_step(member, *flags):
    return re.search(r"Next step: (\w+)", status(member, *flags))[1]


@pytest.fixture
def issuers(sandbox, old):
    return [Authority(old.directory, name, signer=old) for name in ("issuing-1", "issuing-2")]


def test_cert_status_follows_issuing_cas_in_the_file(sandbox, old, issuers):
    first, second = issuers
    files = Files(sandbox, "m", (old, *issuers), [old, first], alone(first.issue("member", names=HERE)), alone(first.issue("web")), peers=True)
    member = sandbox.member(security=files).start()
    assert next_step(member) == "none"

    files.trust(old, first, second)
    assert next_step(member) == "reissue"
    assert next_step(member, "--keep=issuing-1") == "none"
    files.server.replace(alone(second.issue("member", names=HERE)))
    assert re.search(r"issuing-1, .*\(old\).*the old CA:\n  web at .*Next step: reissue", status(member), re.S)

    files.client = alone(second.issue("web"))
    wait_for("the last step", lambda: next_step(member) == "drop")
    files.trust(old, second)
    assert next_step(member) == "none"


def test_cert_status_follows_issuing_cas_that_come_with_the_certificates(sandbox, old, issuers):
    first, second = issuers
    files = Files(sandbox, "m", [old], [old], second.issue("member", names=HERE), first.issue("web"), peers=True)
    member = sandbox.member(security=files).start()
    assert re.search(r"issuing-1, .*only for clients.*Next step: none", status(member), re.S)
    assert next_step(member, "--to=issuing-2") == "reissue"
    files.client = second.issue("web")
    wait_for("the end", lambda: next_step(member, "--to=issuing-2") == "none")


def test_an_issuing_ca_below_a_trusted_root_is_ended_by_revoking_it(sandbox, old, issuers):
    first, second = issuers
    revoked = sandbox.path("revoked")
    Path(old.revoke()).rename(revoked)
    files = Files(sandbox, "m", [old], [old, *issuers], second.issue("member", names=HERE), second.issue("root"))
    member = sandbox.member(f"--client-crl-file={revoked}", security=files).start()
    files.trust(old, second)
    assert files.admits(member.endpoint, first.issue("thief"))
    Path(old.revoke(first)).rename(revoked)
    assert not files.admits(member.endpoint, first.issue("thief"))
    assert not files.admits(member.endpoint, alone(first.issue("thief")))
