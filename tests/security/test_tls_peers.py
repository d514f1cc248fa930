"""TLS between members."""
import json

import pytest
from harness.certificates import Security
from harness.programs import ETCD35, OURS
from harness.waiting import wait_for
from tls_clients import HEALTHY, ON_PEER_PORT, WRONG_ADDRESS, assert_no_answer, curl, logged


@pytest.mark.parametrize("releases", [pytest.param([OURS] * 3, marks=pytest.mark.soak), [ETCD35, OURS, ETCD35]])
def test_members_replicate_elect_and_catch_up_over_tls(sandbox, pki, releases):
    cluster = sandbox.cluster(releases, security=pki.security(peers=True)).start()
    for member in cluster:
        value = member.name.encode()
        cluster.change(lambda client, value=value: client.put(b"from", value), on=member)
        for other in cluster:
            assert cluster.change(lambda client: client.get(b"from"), on=other).kvs[0].value == value
    leader = cluster.leader()
    leader.kill()
    cluster.change(lambda client: client.put(b"without", b"one"), on=cluster.leader())
    leader.start()
    wait_for("it has caught up", lambda: leader.client.get(b"without").count)


@pytest.fixture(scope="module")
def peers(module_sandbox, pki):
    return module_sandbox.cluster(1, f"--peer-crl-file={pki.revoked['PEM']}", security=pki.security(peers=True)).start()


@pytest.mark.quick
@pytest.mark.parametrize("name", ["nobody", "mallory", "carol", "elsewhere", "stranger"])
def test_the_peer_port_refuses_a_bad_certificate(peers, pki, name):
    reason = {"nobody": "tls: client didn't provide a certificate", "mallory": "certificate signed by unknown authority",
              "carol": f"transport: certificate serial {pki.carol.serial()} revoked", "elsewhere": WRONG_ADDRESS,
              "stranger": 'does not match any of DNSNames ["nowhere.invalid"]'}[name]
    with logged(peers[0], reason, ON_PEER_PORT):
        assert_no_answer(curl(f"{peers[0].peer_url}/version", pki.authority, getattr(pki, name, None)))


def test_a_member_with_a_good_certificate_joins(peers, pki):
    assert "etcdserver" in curl(f"{peers[0].peer_url}/version", pki.authority, pki.server).stdout
    peers[0].client.put(b"before")
    member = peers.join()
    wait_for("it has the data", lambda: member.client.get(b"before").count)


def test_a_member_does_not_connect_to_one_whose_name_is_not_allowed(sandbox, pki):
    cluster = sandbox.cluster(2, "--peer-cert-allowed-cn=someone", security=pki.security(peers=True))
    with logged(cluster[0], "remote error: tls: bad certificate", ON_PEER_PORT):
        for member in cluster:
            member.spawn()
    for member in cluster:
        member.kill()


def test_members_name_the_fault_of_a_certificate_after_an_earlier_failure(sandbox, pki):
    cluster = sandbox.cluster(2, "--feature-gates=SetMemberLocalAddr=true",
                              security=Security(pki.authority, pki.elsewhere, clients=False, peers=True))
    for member in cluster:
        member.spawn().wait_for_log("prober detected unhealthy status")
    for member in cluster:
        member.wait_for_log(WRONG_ADDRESS)
    for member in cluster:
        member.kill()


@pytest.mark.parametrize("way", ["flags", "file"])
def test_the_comparison_with_the_address_can_be_skipped(sandbox, pki, way):
    member, metrics = sandbox.member(security=pki.security(peers=True)), f"https://127.0.0.1:{sandbox.port()}"
    block = {"cert-file": pki.server.certificate, "key-file": pki.server.key, "client-cert-auth": True,
             "trusted-ca-file": pki.authority.certificate, "skip-client-san-verification": True}
    sandbox.path("config.yml").write_text(json.dumps({
        "name": "m", "data-dir": str(member.data), "listen-client-urls": member.endpoint,
        "advertise-client-urls": member.endpoint, "listen-peer-urls": member.peer_url,
        "initial-advertise-peer-urls": member.peer_url, "listen-metrics-urls": metrics,
        "initial-cluster": f"m={member.peer_url}", "client-transport-security": block, "peer-transport-security": block}))
    flags = f"--listen-metrics-urls={metrics}", "--skip-client-san-verification", "--peer-skip-client-san-verification"
    member.start(*(flags if way == "flags" else [f"--config-file={sandbox.path('config.yml')}"]))
    assert HEALTHY in curl(f"{metrics}/health", pki.authority, pki.elsewhere).stdout
    assert "etcdserver" in curl(f"{member.peer_url}/version", pki.authority, pki.elsewhere).stdout
