"""The effects of the options for members among themselves."""
import socket
import ssl
import sys
import time
from datetime import datetime, timezone

import pytest
from harness.client import grpc, refusal
from harness.member import STAYS_AT_35
from harness.programs import OURS, installed, run
from harness.waiting import LIMIT


def unused_url(sandbox):
    return f"http://127.0.0.1:{sandbox.port()}"


@pytest.fixture(scope="module")
def slow(module_sandbox):
    """Three with one heartbeat a second. Only m1 has pre-votes, and only m2 does not advance its first election."""
    cluster = module_sandbox.cluster(3, "--heartbeat-interval=1000", "--election-timeout=5000")
    for number, member in enumerate(cluster):
        member.spawn(f"--pre-vote={number == 0}", f"--initial-election-tick-advance={number != 1}")
    for member in cluster:
        member.wait_until_ready(90)  # each split vote costs up to ten seconds
    yield cluster
    for member in cluster:
        member.kill()


def test_the_shortest_lease_lasts_one_and_a_half_election_timeouts(slow):
    lease = slow.leader().client.grant(1)
    slow.leader().client.revoke(lease.ID)
    assert lease.TTL == 7


def test_rare_heartbeats_cause_little_traffic(slow):
    leader = slow.leader()
    slow.catch_up()
    for member in slow:
        member.wait_until_ready()  # after this read it has all entries
    began, before = time.monotonic(), leader.metric("etcd_network_peer_sent_bytes_total")
    time.sleep(6)
    assert (leader.metric("etcd_network_peer_sent_bytes_total") - before) / (time.monotonic() - began) < 333


def test_rare_heartbeats_leave_a_quiet_time_exact(slow):
    """The question makes the members read often for a minute, so this must follow the test of their traffic.
    After that test, the last read is older than TIME_READING_GAP_MAX."""
    slow.followers()[0].ctl("get", "key", f"--at={datetime.now(timezone.utc).isoformat()}")


def test_without_pre_vote_nobody_becomes_a_pre_candidate(slow):
    assert not slow[1].records("became pre-candidate") + slow[2].records("became pre-candidate")


def test_the_first_election_is_advanced_only_where_that_is_on(slow):
    advanced = [member.name for member in slow if member.records("initialized peer connections; fast-forwarding election ticks")]
    assert advanced and slow[1].name not in advanced


def test_a_member_notices_a_peer_that_neither_sends_nor_receives(sandbox):
    cluster = sandbox.cluster(3, "--raft-read-timeout=10s", "--raft-write-timeout=1s", "--election-timeout=4000").start()
    assert cluster[0].records("starting an etcd server")[0]["raft-write-timeout"] == "5s"  # the least
    leader, frozen = cluster.leader(), cluster.followers()[0]
    began = time.monotonic()
    frozen.freeze()
    for _ in range(40):
        leader.client.put(b"k", b"x" * 1000000)
    leader.wait_for_log("nothing was heard for too long")
    assert time.monotonic() - began > 7  # an idle stream may have been silent for two seconds
    leader.wait_for_log("the other member is not reading")
    for member in cluster:
        member.kill()


@pytest.mark.parametrize("most", [0, 2])
def test_max_learners(sandbox, most):
    member = sandbox.member(f"--max-learners={most}").start()
    for number in range(most):
        member.ctl("member", "add", f"l{number}", "--learner", f"--peer-urls={unused_url(sandbox)}")
    refused = member.ctl("member", "add", "last", "--learner", f"--peer-urls={unused_url(sandbox)}", status=1)
    assert "too many learner members in cluster" in refused.stderr


def test_another_token_gives_other_ids(sandbox):
    member, headers = sandbox.member(), []
    for token in "one", "two":
        member.data = sandbox.path(token)
        headers.append(member.start(f"--initial-cluster-token={token}").status().header)
        member.stop()
    assert headers[0].cluster_id != headers[1].cluster_id and headers[0].member_id != headers[1].member_id


def test_the_strict_check_refuses_a_member_that_endangers_the_quorum(sandbox, member):
    member.client.member_add(unused_url(sandbox))
    assert "not enough started members" in refusal(member.client.member_add, unused_url(sandbox)).details()
    member.kill()


def test_without_the_strict_check_such_a_member_is_proposed(sandbox):
    member = sandbox.member("--strict-reconfig-check=false").start()
    member.client.member_add(unused_url(sandbox))
    assert refusal(member.connect(timeout=2).member_add, unused_url(sandbox)).code() == grpc.StatusCode.DEADLINE_EXCEEDED
    member.kill()


def test_a_member_shows_its_client_certificate_to_its_peers(sandbox, certificates):
    dialer = certificates.authority.issue("dialer", names="IP:127.0.0.1")
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=certificates.authority.certificate)
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT  # as in Security.context()
    context.verify_mode = ssl.CERT_REQUIRED
    context.load_cert_chain(certificates.server.certificate, certificates.server.key)
    member = sandbox.member(f"--peer-client-cert-file={dialer.certificate}", f"--peer-client-key-file={dialer.key}",
                            security=certificates.security(mutual=True, peers=True))
    with socket.create_server(("127.0.0.1", 0)) as peer:
        peer.settimeout(LIMIT)
        member.initial_cluster = f"{member.name}={member.peer_url},other=https://127.0.0.1:{peer.getsockname()[1]}"
        member.spawn()
        with context.wrap_socket(peer.accept()[0], server_side=True) as connection:
            assert connection.getpeercert()["subject"] == ((("commonName", "dialer"),),)
    member.kill()


def test_a_gate_makes_connections_start_from_the_advertised_address(sandbox):
    """It is the second address of the interface, which the kernel would not choose."""
    network = sandbox.network()
    cluster = one, other = sandbox.cluster(2, "--feature-gates=SetMemberLocalAddr=true", network=network)
    for number, member in enumerate(cluster):
        member.peer_host = f"{network.prefix}.{100 + number}"
        run(*member.place.command, "ip", "addr", "add", f"{member.peer_host}/24", "dev", member.place.device)
    one.initial_cluster = other.initial_cluster = cluster.initial_cluster()
    show_first_caller = f"import socket; s = socket.create_server(('', {other.peer_port})); print('listens'); print(s.accept()[1][0])"
    stand_in = sandbox.spawn(*other.place.command, sys.executable, "-uc", show_first_caller)
    stand_in.wait_for_log("listens")
    one.spawn()  # asks whether it has been started before
    assert (stand_in.ended(), stand_in.log().split()) == (0, ["listens", one.peer_host])
    other.start()
    one.wait_until_ready()
    target = f"{other.peer_host}:{other.peer_port}"
    shown = run(*one.place.command, installed("ss"), "-Htn", "state", "established", "dst", target)
    assert {line.split()[2].rpartition(":")[0] for line in shown.stdout.splitlines()} == {one.peer_host}
    assert one.records("starting an etcd server")[0]["local-address"] == one.peer_host


def test_a_member_that_listens_everywhere_advertises_the_address_of_the_default_route(sandbox):
    network = sandbox.network()
    member, config = sandbox.member(place=network.place()), sandbox.path("anywhere.yml")
    run(*member.place.command, "ip", "route", "add", "default", "via", f"{network.prefix}.1")
    config.write_text(f"name: anywhere\ndata-dir: {member.data}\nlisten-client-urls: http://0.0.0.0:{member.port}\n"
                      f"listen-peer-urls: http://0.0.0.0:{member.peer_port}\n")
    member.launch(*member.place.command, OURS.etcd, f"--config-file={config}").wait_until_ready()
    listed, = member.client.member_list_().members
    assert (listed.clientURLs, listed.peerURLs) == ([member.endpoint], [member.peer_url])
    assert member.records("detected default host for advertise")[0]["host"] == member.host


@pytest.mark.soak
def test_leases_go_on_from_their_checkpoints_only_with_the_gates(sandbox):
    """The leader records the remaining time every five minutes. tests/sim/test_sim_lease.c shows this in simulated time."""
    gate = "--feature-gates=LeaseCheckpoint=true"
    kept, lost = (sandbox.member(gates, env=STAYS_AT_35).start()  # from 3.6 on, checkpoints are always stored
                  for gates in (f"{gate},LeaseCheckpointPersist=true", gate))
    told, untold = sandbox.cluster(3, gate).start(), sandbox.cluster(3).start()
    for member in kept, lost, told[0], untold[0]:
        member.client.grant(1000, lease=7)
    time.sleep(310)
    for member in kept, lost:
        member.stop()
        member.start()
    for cluster in told, untold:
        cluster.move_leader(cluster.followers()[0])
    for member, least, most in (kept, 600, 720), (lost, 950, 1000), (told[0], 600, 720), (untold[0], 950, 1000):
        assert least <= member.client.time_to_live(ID=7).TTL <= most, member
