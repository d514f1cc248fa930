"""On a member's host, the peers that the host names are asked, whether the member answers or not."""
import json
import os
import select
import shutil
import socket

import pytest
from harness.certificates import Certificates
from harness.programs import OURS, need_root
from harness.waiting import wait_for
from hosts import Host


def host_of(sandbox, cluster, source):
    """The host of the first member. Only `source` names the others."""
    host, member = Host(sandbox.path("host")), cluster[0]
    if member.security:
        need_root("own the keys of a static pod")
    flags = [f"--initial-cluster={member.name}={member.peer_url}"] * (source != "flags") + ["--log-outputs=/log"]
    host.manifest("/etc/kubernetes/manifests/etcd.yaml", {"command": ["etcd", *member.command(*flags)[1:]]}, {"/": "/"})
    host.path(str(sandbox.path("pki"))).symlink_to(sandbox.path("pki"))
    if source == "log":
        os.link(member.log_path, host.path("/log"))
    if source == "API server":
        host.manifest("/etc/kubernetes/manifests/kube-apiserver.yaml", {"command": ["kube-apiserver", f"--etcd-servers={cluster.endpoints}"]}, {})
    return host


def report_with(host, code, *flags, **wanted):
    """An election may come first."""
    def look():
        report = json.loads(host.ctl("--local", *flags, "diagnose", "-w", "json", status=None).stdout)
        print(report["health"], report["findings"])
        return wanted.items() <= report.items() and any(finding["code"].startswith(code) for finding in report["findings"]) and report
    return wait_for(f"{code} with {wanted}", look)


def wipe(member):
    member.kill()
    shutil.rmtree(member.data)
    member.initial_cluster = None


@pytest.mark.parametrize("source", ["flags", "log", "API server"])
def test_a_member_that_is_down_and_then_starts_empty(sandbox, release, source):
    cluster = sandbox.cluster([release] * 3, security=Certificates(sandbox.path("pki")).security(mutual=True, peers=True)).start()
    host = host_of(sandbox, cluster, source)
    wipe(cluster[0])
    assert len(report_with(host, "local-member", can_write=True, may_fail=0)["members"]) == 3

    cluster[0].start()
    report_with(host, "two-clusters.apart", health="CRITICAL")


def test_a_silent_member_has_one_row_though_it_is_asked_at_another_address(sandbox):
    cluster = sandbox.cluster(3)
    member, own = cluster[0], f"http://127.0.0.1:{sandbox.port()}"
    member.flags.append(f"--listen-client-urls={own},http://{member.address}")
    cluster.start()
    host = host_of(sandbox, cluster, "flags")
    member.kill()
    report = report_with(host, "local-member", can_write=True)
    assert [row["name"] for row in report["members"]] == ["m1", "m2", "m3"]


def test_calls_of_former_peers_give_an_empty_member_away(sandbox, cluster):
    host = host_of(sandbox, cluster, "log")
    wipe(cluster[0])
    cluster[0].log_path.write_text("")
    cluster[0].start()
    report_with(host, "two-clusters.called", health="DEGRADED")


def test_a_wrong_member_add_is_undone_as_advised(sandbox, release):
    """After a restart, the original etcd answers nobody, so only its data shows the member that was added."""
    cluster = sandbox.cluster([release]).start()
    member, host = cluster[0], Host(sandbox.path("host"))
    host.path(str(member.data)).symlink_to(member.data)
    os.link(member.log_path, host.path("/log"))
    member.ctl("put", "old", "precious")
    member.ctl("member", "add", "typo", f"--peer-urls=http://127.0.0.1:{sandbox.port()}")
    wait_for("the way out", lambda: "--force-new-cluster" in member.ctl("diagnose", "-v", status=None).stdout)

    member.stop()
    member.spawn()
    host.process(member.pid, ["/usr/bin/etcd", *map(str, member.command("--log-outputs=/log")[1:])], user=os.getuid())
    wait_for("the way out after a restart", lambda: "--force-new-cluster" in host.ctl("--local", "diagnose", "-v", status=None).stdout)

    member.kill()
    member.start("--force-new-cluster")
    member.ctl("put", "new", "value")
    assert "precious" in member.ctl("get", "old").stdout


def test_the_login_works_at_the_peers(sandbox):
    cluster = sandbox.cluster(3, "--bcrypt-cost=4", security=Certificates(sandbox.path("pki")).security(mutual=True, peers=True)).start()
    for command in "user add root:secret", "role add root", "user grant-role root root", "auth enable":
        cluster[0].ctl(*command.split())
    cluster[0].kill()
    host = host_of(sandbox, cluster, "flags")
    report_with(host, "local-member", "--user=root:secret", can_write=True)
    sandbox.terminal(OURS.etcdtop, "--local", "--user=root:secret", **host.env).wait("follower")


@pytest.mark.parametrize("unverified", ["both", "peers", "clients"])
def test_no_login_goes_where_tls_does_not_vouch_for_it(sandbox, unverified):
    security = {} if unverified == "both" else {"security": Certificates(sandbox.path("pki")).security(mutual=True, peers=unverified != "peers")}
    cluster = sandbox.cluster(2, **security).start()
    cluster[0].kill()
    host = host_of(sandbox, cluster, "flags")
    words = ["--local", "--user=root:secret", "--dial-timeout=30s", *["--insecure-skip-tls-verify"] * (unverified == "clients"), "diagnose"]
    assert len(json.loads(host.ctl(*words, "-w", "json", status=1).stdout)["members"]) == 1
    assert f"give --endpoints={cluster[1].endpoint}\n" in host.ctl(*words, status=1).stdout


def test_a_former_peer_that_says_nothing_does_not_get_the_command_timeout(sandbox):
    cluster = sandbox.cluster(2)
    host = host_of(sandbox, cluster, "flags")
    cluster[0].initial_cluster = None
    cluster[0].start()
    with socket.create_server(("127.0.0.1", cluster[1].peer_port)):
        assert "can read: yes" in host.ctl("--local", "--command-timeout=1h", "diagnose", status=None).stdout
        wait_for("a long wait for it is not the tool's own delay",
                 lambda: "held up" not in host.ctl("--local", "--dial-timeout=3s", "diagnose", status=None).stdout)


def test_another_cluster_at_an_old_address_is_left_alone(sandbox):
    cluster = sandbox.cluster(2)
    host = host_of(sandbox, cluster, "flags")
    cluster[1].initial_cluster = None
    cluster[1].start()
    assert len(report_with(host, "local-member", health="UNKNOWN")["members"]) == 1


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can act as another user")
def test_another_users_socket_at_a_peer_port_is_not_asked(sandbox):
    cluster = sandbox.cluster(2)
    with socket.create_server(("127.0.0.1", cluster[1].peer_port)) as squatter:
        os.fchown(squatter.fileno(), 65534, 65534)
        report_with(host_of(sandbox, cluster, "flags"), "local-member", "--user=root:secret")
        heard = []
        while select.select([squatter], [], [], 0)[0]:
            with squatter.accept()[0] as line:
                heard.append(line.recv(100))
    assert set(heard) == {b""}
