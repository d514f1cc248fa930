"""The flags of `etcd grpc-proxy`: namespaces, lists of proxies and of members, and the order of reads."""
import itertools
import json
import re
import socket

import pytest
from harness.programs import ETCD35, OURS, SOURCE, run
from harness.waiting import wait_for
from harness.wire import fields_of, message
from proxy_clients import DELETE, PUT

quick = pytest.mark.quick


@quick
@pytest.mark.parametrize(("flags", "reason"), [
    ("--nope", "Error: unknown flag: --nope\nUsage:\n  etcd grpc-proxy start"), ("--resolver-prefix=a", "invalid resolver-ttl 0"),
    ("--resolver-ttl=5", "invalid resolver-prefix"), ("--auto-tls --self-signed-cert-validity=0", "selfSignedCertValidity"),
    ("--metrics-addr=nonsense", "cannot parse"),
    ("--cacert=/nowhere", "/nowhere"), ("--endpoints=", "no available endpoints")], ids=lambda text: text.split()[0])
def test_bad_flags_prevent_the_start(sandbox, flags, reason):
    proxy = sandbox.proxy([] if flags == "--endpoints=" else [f"127.0.0.1:{sandbox.port()}"], *flags.split())
    done = run(OURS.etcd, "grpc-proxy", "start", *proxy.flags, status=1)
    assert reason in done.stdout + done.stderr


def flags_of(release):
    return set(re.findall(r"^ +--([\w-]+)", run(release.etcd, "grpc-proxy", "start", "--help").stdout, re.M))


@quick
def test_the_help_and_the_manual_have_all_flags():
    assert "etcd grpc-proxy [command]" in run(OURS.etcd, "grpc-proxy").stdout
    page, flags = (SOURCE / "doc/etcd.1").read_text().split(".SH GRPC PROXY")[1].replace("\\-", "-"), flags_of(OURS)
    assert "endpoints-auto-sync-interval" in flags
    assert [flag for flag in flags if not re.search(rf"^\.B --{flag}\s", page, re.M)] == []


def test_all_flags_of_etcds_proxy_are_there():
    assert set() < flags_of(ETCD35) <= flags_of(OURS)


def test_proxies_list_each_other_while_they_run(sandbox, member):
    def listed():
        return {url for found in one.client.member_list_().members for url in found.clientURLs}
    one, other = (sandbox.proxy([member.endpoint], "--resolver-prefix=proxies", f"--resolver-ttl={ttl}").start()
                  for ttl in (600, 2))
    wait_for("both are listed", lambda: listed() == {one.address, other.address})
    record = json.loads(member.client.get(f"proxies/{one.address}".encode()).kvs[0].value)
    assert record == {"Op": 0, "Addr": one.address, "Metadata": f'{{"name":"{socket.gethostname()}"}}'}
    other.stop()
    wait_for("the one that is gone is forgotten", lambda: listed() == {one.address})


def test_a_proxy_that_has_lost_its_lease_registers_again(sandbox, member):
    def leases():
        return {kv.lease for kv in member.client.get(f"proxies/{proxy.address}".encode()).kvs}
    proxy = sandbox.proxy([member.endpoint], "--resolver-prefix=proxies", "--resolver-ttl=3").start()
    (lost,) = wait_for("it is registered", leases)
    member.client.revoke(lost)
    assert lost not in wait_for("it is registered again", leases)


@pytest.fixture
def inside(sandbox, member):
    return sandbox.proxy([member.endpoint], "--namespace=ns/").start().client


@quick
def test_a_client_neither_sees_nor_changes_keys_outside_of_the_namespace(member, inside, watch_stream):
    stream = watch_stream(inside)
    stream.watch(b"\0", range_end=b"\0")
    lease = inside.grant(600).ID
    member.client.put(b"outside", lease=lease)
    inside.put(b"k", lease=lease)
    assert member.client.get(b"ns/k").count == 1
    assert inside.get(b"k").kvs[0].key == b"k"
    assert [kv.key for kv in inside.everything().kvs] == inside.time_to_live(ID=lease, keys=True).keys == [b"k"]
    inside.raw("/v3lockpb.Lock/Unlock", message({1: b"outside"}))
    assert inside.delete(b"\0", range_end=b"\0").deleted == 1
    assert member.client.get(b"outside").count == 1
    assert [(event.type, event.kv.key) for event in stream.events(2)[0]] == [(PUT, b"k"), (DELETE, b"k")]


def test_locks_and_elections_without_a_name_stay_in_the_namespace(member, inside):
    for path in "/v3lockpb.Lock/Lock", "/v3electionpb.Election/Campaign":
        lease = inside.grant(600).ID
        inside.raw(path, message({2: lease}))
        assert member.client.get(b"ns//%x" % lease).count == 1
        leader, = fields_of(inside.raw("/v3electionpb.Election/Leader", b""))[2]
        assert fields_of(leader)[1] == [b"/%x" % lease]
        inside.revoke(lease)


def test_the_endpoints_follow_the_members(sandbox):
    def reached():
        return {proxy.client.get(b"x").header.member_id for _ in range(9)}
    cluster = sandbox.cluster(1, "--strict-reconfig-check=false").start()
    first = cluster[0]
    proxy = sandbox.proxy([first.endpoint], "--endpoints-auto-sync-interval=200ms").start()
    second, third = cluster.join(), cluster.join()
    wait_for("all three are asked", lambda: len(reached()) == 3, pause=0.1)
    for text in "started gRPC proxy", first.endpoint, second.endpoint, third.endpoint:
        proxy.wait_for_log(f'"{text}"')
    cluster.remove(first, on=second)
    wait_for("those that are left are asked", lambda: len(reached()) == 2, pause=0.1)


def test_ordered_serializable_reads_never_go_back(sandbox):
    """Two separate clusters stand in for two members, one of which is behind."""
    def revisions(proxy):
        return {proxy.client.get(b"%d" % next(keys), serializable=True).header.revision for _ in range(20)}
    keys = itertools.count()  # so that no cache answers
    ahead, behind = sandbox.member().start(), sandbox.member().start()
    newest = ahead.client.put(b"k").header.revision
    plain = sandbox.proxy([ahead.endpoint, behind.endpoint]).start()
    ordered = sandbox.proxy([ahead.endpoint, behind.endpoint], "--experimental-serializable-ordering").start()
    wait_for("reads of both members", lambda: revisions(plain) == {newest, 1})
    wait_for("the newest revision", lambda: newest in revisions(ordered))
    assert revisions(ordered) == {newest}


@pytest.mark.parametrize("flag", ["--client-crl-file=revoked.crl", "--listen-cipher-suites=TLS_AES_128_GCM_SHA256"])
def test_details_of_tls_are_ignored_without_it_as_by_etcd_but_not_in_silence(sandbox, member, flag):
    proxy = sandbox.proxy([member.endpoint], flag).start()
    assert "have no effect" in proxy.log()
    proxy.client.put(b"key")
