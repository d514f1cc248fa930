"""Members, proxies and etcdctl ask the DNS: for SRV records, for all addresses of a name, and for all names of an address."""
import contextlib
import socket

import pytest
from discovering import assert_gives_up, assert_one_cluster, seeker
from harness.dns import ADDRESS, DOMAIN, POINTER, encoded
from harness.member import Server
from harness.programs import ETCD35, OURS, installed, run
from harness.waiting import wait_for


@pytest.mark.quick
def test_three_members_find_each_other_by_srv_records(sandbox, dns):
    """One gives only the first part of the domain; the resolver's search list completes it."""
    members = [seeker(sandbox, f"--discovery-srv={domain}", "--discovery-srv-name=x", wrapper=dns.wrapper)
               for domain in ("cluster", DOMAIN, DOMAIN)]
    dns.announce("etcd-server-x", [member.peer_port for member in members])
    assert_one_cluster([member.spawn() for member in members])
    for member in members:
        member.stop()


def test_a_record_with_the_wrong_scheme_is_skipped(sandbox, dns):
    member = seeker(sandbox, f"--discovery-srv={DOMAIN}", wrapper=dns.wrapper)
    dns.announce("etcd-server-ssl", [member.peer_port])
    assert_gives_up(member.spawn(), "scheme mismatch")
    dns.announce("etcd-server", [member.peer_port])
    member.start().stop()


@pytest.mark.parametrize(("domain", "reason"), [(DOMAIN, "cannot find local etcd member"), ("no.such.example", "no such host")])
def test_a_member_that_is_in_no_record_gives_up(sandbox, dns, domain, reason):
    dns.announce("etcd-server", [sandbox.port()])
    member = seeker(sandbox, f"--discovery-srv={domain}", wrapper=dns.wrapper).spawn()
    assert_gives_up(member, reason)
    assert "error setting up initial cluster: " in member.log()


def test_the_proxy_finds_members_by_srv_records_but_uses_them_without_tls_only_if_a_flag_says_so(sandbox, dns, member):
    dns.announce("etcd-client", [member.port])
    proxy = Server(sandbox, "proxy")
    command = *dns.wrapper, OURS.etcd, "grpc-proxy", "start", f"--discovery-srv={DOMAIN}", f"--listen-addr={proxy.address}"
    assert "--insecure-discovery" in run(*command, status=1).stderr
    proxy.launch(*command, "--insecure-discovery")
    wait_for("the proxy serves", lambda: proxy.listens() and proxy.client.put(b"through"))
    assert member.client.get(b"through").count == 1


def test_etcdctl_tries_the_second_address_if_the_first_neither_accepts_nor_refuses(sandbox, dns):
    silent, member = "127.0.0.9", sandbox.member()
    member.host = "127.0.0.128"
    member.start()
    dns.table[f"two.{DOMAIN}", ADDRESS] = [socket.inet_aton(silent), socket.inet_aton(member.host)]
    with contextlib.ExitStack() as sockets:
        sockets.enter_context(socket.create_server((silent, member.port), backlog=0))
        for filler in (sockets.enter_context(socket.socket()) for _ in range(3)):
            filler.setblocking(False)
            filler.connect_ex((silent, member.port))
        assert run(*dns.wrapper, OURS.etcdctl, f"--endpoints=http://two.{DOMAIN}:{member.port}", "put", "a", "b").stdout == "OK\n"


@pytest.mark.parametrize("source", ["dns", "hosts"])
@pytest.mark.parametrize("release", [OURS, ETCD35])
def test_a_peers_certificate_is_compared_with_all_names_of_its_address(sandbox, dns, certificates, release, source):
    hosts = sandbox.path("hosts")
    hosts.write_text("127.0.0.1 localhost\n")
    if source == "dns":
        dns.table["9.1.0.127.in-addr.arpa", POINTER] = [encoded(f"m.first.{DOMAIN}"), encoded(f"m.second.{DOMAIN}")]
    else:
        hosts.write_text(f"127.0.1.9 m.first.{DOMAIN} # m.third.{DOMAIN}\n127.0.1.90 m.third.{DOMAIN}\n"
                         f"\n 127.0.1.9\tm m.second.{DOMAIN}\r\n")
    wrapper = [*dns.wrapper, "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', hosts]
    # etcd's releases use Go's resolver; that of the C library returns only one name.
    member = sandbox.member(release=release, security=certificates.security(clients=False, peers=True), wrapper=wrapper,
                            env={"GODEBUG": "netdns=go"}).start()
    for name, fits in ("second", True), ("third", False):
        pair = certificates.authority.issue(name, names=f"DNS:*.{name}.{DOMAIN}")
        done = run(installed("curl"), "-sS", "-m", "30", "--http1.1", "--interface", "127.0.1.9", "--cert", pair.certificate,
                   "--key", pair.key, "--cacert", certificates.authority.certificate, f"{member.peer_url}/version", status=None)
        assert ("etcdserver" in done.stdout) == fits
