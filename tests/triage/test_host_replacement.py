"""kubeadm's first member, whose flags name only itself, loses its data. The advice is followed one step at a time, with a new
diagnosis after each step, until clients of that member see the cluster's data again."""
import json
import re
import shutil

import pytest
from diagnosis import faults
from harness.programs import ETCD35, OURS, need_root, run
from harness.waiting import wait_for
from hosts import Host

MANIFEST, PARKED = "/etc/kubernetes/manifests/etcd.yaml", "/etc/kubernetes/etcd.yaml"


class Node(Host):
    """A member's host, with a kubelet's files and the unused unit of a package."""

    def __init__(self, sandbox, member):
        super().__init__(sandbox.path(f"host-{member.name}"))
        self.member, self.runs = member, 0
        member.initial_cluster = None
        self.path("/var/lib/etcd").symlink_to(member.data)
        self.write("/usr/lib/systemd/system/etcd.service",
                   f"[Service]\nExecStart=/usr/bin/etcd --data-dir=/var/lib/unused --listen-client-urls=http://127.0.0.1:{sandbox.port()}\n")
        self.describe(MANIFEST)

    def describe(self, path):
        self.manifest(path, {"command": ["etcd", *self.member.command("--data-dir=/var/lib/etcd")[1:]]}, {"/var": "/var"})

    def keep_log(self, text):
        self.write(f"/var/log/pods/kube-system_etcd-cp_1/etcd/{self.runs}.log", text)
        self.runs += 1

    def finding(self, code, **wanted):
        """An election may come first."""
        def look():
            report = json.loads(self.ctl("--local", "diagnose", "-w", "json", status=None).stdout)
            print(report["health"], [(each["code"], each["advice"]) for each in report["findings"]])
            assert report["broken_invariant"] is None
            found = faults(report)[:1] or report["findings"]
            return wanted.items() <= report.items() and next((each for each in found if each["code"] == code), None)
        return wait_for(f"{code} with {wanted}", look)

    def shell(self, command):
        run("sh", "-c", command.replace(" /", f" {self.root}/"))


def commands(finding):
    return re.findall("`(.*?)`", finding["advice"])


def replace(node, peers, first, once_stopped):
    member, plan = node.member, commands(first)
    stop, add, set_aside, start, promote = plan
    assert f"in {PARKED}," in first["advice"]

    node.shell(stop)
    if member.running:
        member.kill()
    finding = node.finding(once_stopped, can_write=True)
    assert commands(finding) == plan[1:]

    peer = peers[re.search(r"on the host of (\S+),", finding["advice"])[1]]
    peer.ctl(*add.split()[1:])
    finding = node.finding("member-unstarted.here")
    assert commands(finding) == plan[2:]

    member.flags += re.search(r"it needs (\S+) and (\S+); ", finding["advice"]).groups()
    node.describe(PARKED)
    node.shell(set_aside)
    assert commands(node.finding("member-unstarted.here")) == plan[3:]

    node.shell(start)
    assert node.path(MANIFEST).exists()
    member.spawn()
    node.finding("learner-ready")

    peer.ctl(*promote.split()[1:])
    member.wait_until_ready().ctl("put", "new", "value")
    assert "precious" in member.ctl("get", "old").stdout and (member.data / "member.old/wal").exists()
    wait_for("a spare member", lambda: "may fail: 1" in node.ctl("--local", "diagnose", status=None).stdout)


def without_first(sandbox, release, *flags):
    cluster = sandbox.cluster([release] * 3, *flags).start()
    for _ in range(5):
        cluster[0].ctl("put", "old", "precious")
    cluster[0].kill()
    return Node(sandbox, cluster[0]), {cluster[i].name: Node(sandbox, cluster[i]) for i in (1, 2)}


def test_a_wiped_member_whose_peers_only_an_old_log_names(sandbox):
    node, peers = without_first(sandbox, OURS)
    for text in node.member.log(), "crashed\n", "crashed\n":
        node.keep_log(text)
    shutil.rmtree(node.member.data)
    node.member.start()
    replace(node, peers, node.finding("two-clusters.apart", health="CRITICAL"), "local-member.own-cluster")


def test_a_damaged_member_whose_peers_only_its_wal_names(sandbox):
    node, peers = without_first(sandbox, ETCD35)
    with node.member.db.open("r+b") as database:
        database.write(bytes(node.member.db.stat().st_size))
    node.keep_log(node.member.start_refused())
    assert "another member's host" in node.ctl("--local", "--command-timeout=100ms", "member", "replace", node.member.name, status=None).stderr
    replace(node, peers, node.finding("local-member.bad-data", health="DEGRADED", can_write=True), "local-member.bad-data")


def test_a_snapshot_names_the_peers(sandbox):
    need_root("own the data of a static pod")
    node, _ = without_first(sandbox, ETCD35, "--snapshot-count=2")
    shutil.rmtree(node.member.data / "member/wal")
    node.finding("local-member.part-missing", can_write=True)


@pytest.mark.parametrize("path", [MANIFEST, PARKED])
def test_advice_on_a_wrong_flag_names_the_manifest(sandbox, release, path):
    node = Node(sandbox, sandbox.member(release=release))
    node.keep_log(node.member.start_refused("--quota-backend-byte=1"))
    node.path(MANIFEST).rename(node.path(path))
    advice = node.finding("local-member.failed")["advice"]
    assert f"in {path};" in advice and (f"mv {PARKED} {MANIFEST}" in advice) == (path == PARKED)


def test_no_start_is_advised_with_a_forgotten_force_new_cluster(sandbox):
    node, _ = without_first(sandbox, OURS)
    node.keep_log(node.member.log())
    node.member.flags.append("--force-new-cluster")
    node.describe(MANIFEST)
    assert node.finding("local-member.failed", can_write=True)["advice"].startswith("take --force-new-cluster out")
