"""The work of a healthy cluster raises no false finding: rolling restarts, a learner that catches up, compaction,
defragmentation and backups, behind a load balancer whose address all members advertise. Nor does a day with real
clients, asked all the time and afterwards."""
import collections
import concurrent.futures
import json
import os
import shutil
import signal
import socket
import threading
import time
from pathlib import Path

import pytest
from diagnosis import BUSY, DISKS, Overload, look, rules
from harness import options
from harness.client import put_op
from harness.control_plane import kubernetes, start_api_server
from harness.load import Writer
from harness.programs import ETCD35, ETCD36, OURS, installed, need_root, run
from harness.waiting import wait_for

OF_ABSENCE = {"member-down", "member-joining", "member-hangs", "member-unreachable"}
OF_OVERLOAD = {"unexplained": 10, "slow-spells": 300}  # true for so many seconds after the machine was overloaded
NOTES = "fragmented", "learner-ready"  # true, and no reason for alarm


class Watcher:
    def __init__(self, sandbox, cluster):
        over = threading.Event()
        sandbox.defer(over.set)
        self.voters, self.overload = list(cluster), Overload(over)
        self.counts, self.false = collections.Counter(), []

    def look(self, during, *expected):
        begin = time.monotonic()
        report = look(self.voters, interval="1s")
        self.counts["looks"] += 1
        for finding in report["findings"]:
            is_true = finding["id"] in (*NOTES, *DISKS, *expected) or (
                finding["id"] in OF_OVERLOAD and self.overload.since(begin - OF_OVERLOAD[finding["id"]]))
            self.counts[finding["id"]] += 1
            if not is_true:
                print(during, finding)
                self.false.append((during, finding["text"]))

    def rest(self, after):
        for _ in range(4):
            self.look(f"after {after}")
            time.sleep(2)


@pytest.mark.soak
def test_healthy_work(sandbox, release):
    balancer = f"127.0.0.1:{sandbox.port()}"
    flags = [f"--advertise-client-urls=http://{balancer}", "--snapshot-count=200", "--auto-compaction-retention=1m"]
    cluster = sandbox.cluster([release] * 3, *flags)
    for member in cluster if release.ours else ():
        member.flags += [f"--backup-dir={sandbox.path(f'backups-{member}')}", "--backup-interval=30s", "--snapshot-catchup-entries=50"]
    cluster.start()
    sandbox.spawn(OURS.etcd, "gateway", "start", f"--endpoints={','.join(member.address for member in cluster)}",
                  f"--listen-addr={balancer}", "--retry-delay=1s")
    watcher, writer, end = Watcher(sandbox, cluster), Writer(cluster, pause=0.05), time.monotonic() + options.seconds
    while time.monotonic() < end:
        for member in watcher.voters:
            member.stop()
            cluster.leader()
            watcher.look("a member is stopped", "member-down")
            member.start()
            watcher.look("a member has started", "member-joining")
        watcher.rest("a rolling restart")
        learner = cluster.admit(release, learner=True).spawn()
        wait_for("the learner runs", lambda learner=learner: "established TCP streaming" in learner.log())
        watcher.look("a learner joins", "member-joining")
        wait_for("the learner answers", learner.id)
        watcher.rest("a learner has joined")
        cluster.remove(learner)
        cluster[0].client.compact(cluster[0].client.revision())
        for member in cluster:
            member.ctl("defrag")
        cluster[0].ctl("snapshot", "save", sandbox.path("snapshot.db"))
        watcher.rest("maintenance")
    writer.finish()
    print(watcher.counts)
    assert watcher.false == []


@pytest.mark.soak
def test_a_pool_that_comes_into_use_is_no_leak(sandbox):
    member = sandbox.member().start()
    pool = [socket.create_connection((member.host, member.port)) for _ in range(120)]

    def use():
        for link in pool:
            sandbox.defer(link.close)
            link.sendall(b'POST /v3/kv/range HTTP/1.1\r\nHost: m1\r\nContent-Length: 14\r\n\r\n{"key":"YQ=="}')
            assert b"200 OK" in link.recv(999)
            time.sleep(0.15)
    for link in pool:  # this is no call, but keeps the member from closing the connection
        link.sendall(b"GET /version HTTP/1.1\r\nHost: m1\r\n\r\n")
        link.recv(999)
    with concurrent.futures.ThreadPoolExecutor() as threads:
        user = threads.submit(use)
        while not user.done():
            assert "connection-leak" not in rules(look([member]))
        user.result()


@pytest.mark.soak
@pytest.mark.parametrize("seconds_watched", [1, 2.5, 4.5])
def test_a_slow_start_is_not_blamed_on_the_network(sandbox, release, seconds_watched):
    """A member that is frozen as soon as it listens stands in for one that loads a large database."""
    cluster = sandbox.cluster([release] * 3).start()
    member = cluster[2]
    member.stop()
    cluster.leader()
    wait_for("the member listens", member.spawn().listens, pause=0)
    member.freeze()
    time.sleep(16)  # by its uptime, it no longer counts as just started
    with concurrent.futures.ThreadPoolExecutor() as threads:
        diagnosis = threads.submit(run, OURS.etcdctl, "diagnose", "-w", "json", f"--endpoints={cluster.endpoints}", status=None)
        time.sleep(seconds_watched)
        member.thaw()
    findings = json.loads(diagnosis.result().stdout)["findings"]
    assert all(finding["resource"] != "link" for finding in findings), json.dumps(findings)


class Day:
    """Runs diagnose over and over during each job, and keeps the warnings that were not true."""

    def __init__(self, cluster, overload):
        self.cluster, self.overload = cluster, overload
        self.counts, self.false = collections.Counter(), []

    def diagnose(self, *words):
        return json.loads(run(OURS.etcdctl, "diagnose", "-w", "json", *words, status=None).stdout)

    def check(self, during, findings, since, absent=None):
        self.counts["looks"] += 1
        for finding in findings:
            if finding["severity"] == "note":
                continue
            print(during, finding)
            is_of_absence = finding["id"] in OF_ABSENCE or "answers only some of the time" in finding["text"]
            if absent is not None and is_of_absence and finding["member"] == absent.name:
                self.counts["of a member that was away"] += 1
            elif finding["id"] in BUSY and self.overload.since(since):
                self.counts["of an overloaded machine"] += 1
            else:
                self.false.append((during, finding["code"], finding["text"]))

    def look(self, during, absent=None):
        since = time.monotonic() - 60  # members remember their stalls for so long
        self.check(during, self.diagnose(f"--endpoints={self.cluster.endpoints}")["findings"], since, absent)

    def do(self, job, *arguments, absent=None):
        with concurrent.futures.ThreadPoolExecutor() as threads:
            work = threads.submit(job, *arguments)
            while not work.done():
                self.look(job.__name__, absent)
            work.result()
        self.look(f"after {job.__name__}")

    def look_back(self):
        sources = {"logs": [member.log_path for member in self.cluster]}
        if self.cluster[0].release.ours:
            sources["recorders"] = [f"--endpoints={self.cluster.endpoints}"]
        for name, flags in sources.items():
            self.check(name, self.diagnose("--since=24h", *flags)["timeline"]["episodes"], 0)


def start_kubernetes(cluster, certificates):
    sandbox = cluster.sandbox
    ask = start_api_server(sandbox, cluster[0], certificates, *(f"--etcd-servers={member.endpoint}" for member in cluster[1:]))
    for program in "kube-controller-manager", "kube-scheduler":
        sandbox.spawn(kubernetes(program), f"--kubeconfig={sandbox.path('kubeconfig')}", "--secure-port=0")
    pod = {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [{"name": "web", "image": "web"}]}}
    ask("POST", "/apis/apps/v1/namespaces/default/deployments",
        {"metadata": {"name": "web"}, "spec": {"replicas": 30, "selector": {"matchLabels": {"app": "web"}}, "template": pod}})
    wait_for("the Pods", lambda: len(json.loads(ask("GET", "/pods")[1])["items"]) == 30, limit=180, pause=1)


def start_patroni(cluster, _):
    need_root("run PostgreSQL as nobody")
    sandbox, program = cluster.sandbox, installed("patroni")
    initdb = max(Path("/usr/lib/postgresql").glob("*/bin/initdb"), default=None) or Path(installed("initdb"))
    home = sandbox.path("patroni")
    home.mkdir()
    home.parent.chmod(0o711)
    shutil.chown(home, "nobody")

    def end(patroni):
        patroni.process.send_signal(signal.SIGTERM)  # a kill would leave PostgreSQL running
        patroni.ended()
    for name in "one", "two":
        api, database = (dict.fromkeys(("listen", "connect_address"), f"127.0.0.1:{sandbox.port()}") for _ in range(2))
        (home / f"{name}.yml").write_text(json.dumps({
            "scope": "shop", "name": name, "restapi": api, "etcd3": {"hosts": [member.address for member in cluster]},
            "bootstrap": {"dcs": {"loop_wait": 2, "retry_timeout": 3}}, "watchdog": {"mode": "off"},
            "postgresql": {**database, "data_dir": str(home / name), "bin_dir": str(initdb.parent), "pgpass": str(home / f"{name}.pass"),
                           "parameters": {"unix_socket_directories": ""},
                           "authentication": {user: {"username": user, "password": "made-up"} for user in ("superuser", "replication")}}}))
        sandbox.defer(end, sandbox.spawn(program, home / f"{name}.yml", user="nobody", cwd=home, env={"HOME": str(home)}))
        wait_for("PostgreSQL runs", lambda key=f"/service/shop/members/{name}": "running" in cluster[0].ctl("get", key).stdout,
                 limit=180, pause=1)


def load_in_bulk(member):
    for batch in range(600):
        member.client.txn(success=[put_op(b"/import/%d/%d" % (batch, key), os.urandom(1000)) for key in range(100)])
        time.sleep(0.02)


def back_up(cluster):
    for member in cluster:
        member.ctl("snapshot", "save", cluster.sandbox.path("snapshot.db"))


def upgrade(member, release):
    member.stop(limit=60)
    member.release = release
    member.start()


@pytest.mark.soak
@pytest.mark.parametrize("start_clients", [start_kubernetes, start_patroni])
def test_a_healthy_day_is_quiet(sandbox, certificates, release, start_clients):
    with Overload(threading.Event()) as overload:
        cluster = sandbox.cluster([release] * 3).start()
        day = Day(cluster, overload)
        day.do(start_clients, cluster, certificates)
        day.do(time.sleep, options.seconds)
        day.do(load_in_bulk, cluster[0])
        day.do(back_up, cluster)
        for member in cluster:
            day.do(upgrade, member, ETCD36 if release is ETCD35 else release, absent=member)
        day.look_back()
    print(day.counts)
    assert day.false == []
