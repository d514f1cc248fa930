"""Runs one scenario on several builds. The data are in memory, so that syncs and reads take only as long as the scenario says."""
import contextlib
import mmap
import re
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import users
from harness.certificates import Certificates
from harness.client import Client, grpc, put_op
from harness.control_plane import start_api_server
from harness.member import Member, Process
from harness.programs import OURS, Release, built
from harness.programs import run as run_program
from harness.sandbox import Sandbox
from harness.waiting import LIMIT, wait_for
from slow_disk import SlowDisk, cached_bytes, small_cache
from torture.relays import HOST, Network

from .application import CONFIG, ROLES
from .scenario import ALL, BALANCER, CONDITIONS, DISK_FAULTS, MEMBERS, SLOW_LINK, Application, ColdData, Scenario
from .verdict import PERIOD, Call, Figures, figures_of, read_streams

PASSWORD, WARM_UP, DOWNTIME = "rootpw", 5, 1
STOP_PATIENCE = 10  # as in Docker
COLD_START_LIMIT = 120  # seconds; the clients' figures show how long a start on a slow disk took
OBJECTS_LEASE = 1


def _create_objects(ask: Callable[..., tuple[int, str]], until: float, calls: list[Call]) -> None:
    while (began := time.time()) < until:
        status = 0
        with contextlib.suppress(OSError):
            status, _ = ask("POST", "/configmaps?timeout=10s", {"metadata": {"generateName": "object-"}})
        calls.append(Call("ok" if status == 201 else "failed", began, time.time()))
        time.sleep(max(0, began + PERIOD - time.time()))


class Trial:
    def __init__(self, sandbox: Sandbox, network: Network, scenario: Scenario, release: Release, is_control: bool):
        self.sandbox, self.network, self.scenario, self.is_control = sandbox, network, scenario, is_control
        self.security = Certificates(str(sandbox.folder)).security() if scenario.is_secured else None
        # As a variable, because a release only warns about one that it does not know.
        env = {"GOMAXPROCS": str(scenario.processors), "ETCD_MAX_INFLIGHT_BYTES": str(scenario.budget_mb << 20)}
        self.cluster = sandbox.cluster([release] * MEMBERS, env=env, security=self.security)
        self.disks = dict.fromkeys(self.cluster, "sound_disk")
        self.damaged: list[Member] = []
        self.readers: dict[Member, Client] = {}  # they log in while the cluster is still sound
        self.notices_damage = "--self-heal" in run_program(release.etcd, "--help", status=None).stdout
        self.slow_link = sandbox.relay(self.cluster[0].port, deaf=False)
        self.balancer = f"{HOST}:{sandbox.port()}"
        self.conditions = dict.fromkeys(CONDITIONS, 0)
        self.spinners: list[Process] = []
        self.removal: grpc.Future | None = None  # of the objects; gRPC cancels a call that nobody holds

    # ---- conditions and events ----

    def _write_delays(self, member: Member) -> None:
        usual = self.conditions["log_sync_ms"], self.conditions["database_sync_ms"]
        self.sandbox.path("syncs").write_text("{} {}".format(*map(max, usual, DISK_FAULTS[self.disks[member]])))
        self.sandbox.path("syncs").rename(self.sandbox.path(f"{member}.syncs"))

    def set_conditions(self, changes: dict[str, int]) -> None:
        self.conditions |= changes
        self.network.latency = self.conditions["round_trip_ms"] / 2000
        self.slow_link.rate = self.conditions["link_mbit"] * 1e6 / 8
        for member in self.cluster:
            self._write_delays(member)
        for spinner in self.spinners:
            spinner.kill()
        count = 0 if self.is_control else self.conditions["busy_processors"]  # the builds share the processors
        self.spinners = [self.sandbox.spawn("sh", "-c", "while :; do :; done") for _ in range(count)]

    def set_disk(self, member: Member, fault: str) -> None:
        self.disks[member] = fault
        self._write_delays(member)

    def restart(self, member: Member) -> None:
        member.process.terminate()
        with contextlib.suppress(subprocess.TimeoutExpired):
            member.process.wait(STOP_PATIENCE)
        self.crash(member)

    def crash(self, member: Member) -> None:
        self.go_down(member)
        time.sleep(DOWNTIME)
        self.come_up(member)
        member.wait_until_ready(COLD_START_LIMIT if self.scenario.cold_data else LIMIT)

    def go_down(self, member: Member) -> None:
        member.kill()
        self.network.close_port(member)

    def come_up(self, member: Member) -> None:
        self.network.open_port(member)
        member.spawn()

    def damage(self, member: Member) -> None:
        """Flips a bit of a value that clients read. If the member would serve that, it is killed instead."""
        self.damaged.append(member)
        if not self.notices_damage:
            self.go_down(member)
            return
        with member.db.open("r+b") as file, mmap.mmap(file.fileno(), 0) as data:
            for place in [found.start() for found in re.finditer(CONFIG, data)]:
                data[place] ^= 1

    def lasting_damage(self, member: Member) -> None:
        """The member finds the damage at once, and does not repair it, like one that has no room for a second database."""
        self.damage(member)
        with contextlib.suppress(grpc.RpcError):
            self.readers[member].get(b"/config", serializable=True)

    def lose_cache(self, member: Member) -> None:
        with small_cache(member.db, 0, member.pid):
            wait_for(f"{member} loses its cache", lambda: cached_bytes(member.db) < member.db.stat().st_size / 10)

    def delete_objects(self, member: Member) -> None:
        self.removal = self.readers[member].later("delete_range", key=b"/objects/", range_end=b"/objects0")

    def revoke_objects(self, member: Member) -> None:
        """The members apply the same entry as when the lease expires."""
        self.removal = self.readers[member].later("revoke_", ID=OBJECTS_LEASE)

    def _as_root(self, member: Member) -> Client:
        return member.connect(metadata=users.as_user(member, "root", PASSWORD).metadata if self.security else ())

    def compact(self, member: Member) -> None:
        root = self._as_root(member)
        wait_for("a compaction", lambda: root.compact(root.revision() - 1, physical=False))

    def add_and_remove_learner(self, member: Member) -> None:
        root, url = self._as_root(member), f"http://{HOST}:{self.sandbox.port()}"
        learner = wait_for("a learner is added", lambda: root.member_add(url, learner=True), pause=0.5).member.ID
        with contextlib.suppress(grpc.RpcError):
            root.member_remove(ID=learner)

    # ---- the run ----

    def _mount_slow_disks(self, data: ColdData) -> None:
        for member in (self.cluster[event.value] for event in self.scenario.events if event.action == "lose_cache"):
            disk = SlowDisk(self.sandbox.path(f"{member}-disk"), 4 << 30, data.read_ms, data.reads_at_once)
            self.sandbox.defer(disk.close)
            member.flags.append(f"--wal-dir={member.data}/member/wal")
            member.data = disk.folder / "data"

    def _write_objects(self, data: ColdData) -> None:
        """The padding makes each of the informer's objects, and each of the pipeliner's settings, cost a read of its own."""
        client = self.cluster[0].client
        client.grant(3600, OBJECTS_LEASE)
        for first in range(0, data.objects, 10):
            puts = []
            for number in range(first, first + 10):
                for key, lease in (b"/objects/%d" % number, OBJECTS_LEASE), (b"/settings/%d" % number, 0):
                    puts.append(put_op(key, bytes(2000), lease=lease))
                    puts += (put_op(b"/padding%s/%d" % (key, part), bytes(9000)) for part in range(4))
            client.txn(success=puts)

    def _bootstrap(self) -> None:
        self.set_conditions({})
        if self.scenario.cold_data:
            self._mount_slow_disks(self.scenario.cold_data)
        for member in self.cluster:
            member.wrapper = [built("tests/bench/slow_sync"), self.sandbox.path(f"{member}.syncs")]
            member.relay_port = self.sandbox.port()
            member.flags.append(f"--initial-advertise-peer-urls=http://{HOST}:{member.relay_port}")
            self.network.open_port(member)
            self.sandbox.defer(member.kill)
        for member in self.cluster:
            member.initial_cluster = ",".join(f"{other}=http://{HOST}:{other.relay_port}" for other in self.cluster)
        for member in (self.cluster[event.value] for event in self.scenario.events if event.action == "lasting_damage"):
            member.env = member.env | {"ETCD_SELF_HEAL": "false"}
        first = self.cluster[0]
        self.cluster.start().move_leader(first)

        first.client.put(b"/config", CONFIG)
        for number in range(self.scenario.list_mb):
            first.client.put(b"/list/%d" % number, bytes(1000000))
        if self.scenario.cold_data:
            self._write_objects(self.scenario.cold_data)
        if self.security:
            users.enable(first, PASSWORD)
        self.readers = {member: self._as_root(member) for member in self.cluster}
        self.sandbox.spawn(OURS.etcd, "gateway", "start", f"--listen-addr={self.balancer}", "--retry-delay=1s",
                           f"--endpoints={','.join(member.address for member in self.cluster)}")

    def _start(self, application: Application) -> Process:
        routes: dict[int | str, list[str]] = {ALL: [member.address for member in self.cluster], BALANCER: [self.balancer],
                                              SLOW_LINK: [f"{HOST}:{self.slow_link.port}"]}
        addresses = routes.get(application.route) or [self.cluster[application.route].address]
        is_python = application.role in ROLES
        program = [sys.executable, Path(__file__).with_name("application.py")] if is_python else [built("tests/bench/application")]
        login = [f"--ca={self.security.authority.certificate}", f"--password={PASSWORD}"] if self.security else []
        with self.sandbox.path(str(application)).open("w") as calls:
            return self.sandbox.spawn(*program, f"--role={application.role}", f"--count={application.count}",
                                      f"--size={application.size}", *login, *addresses, stdout=calls)

    def run(self, others: threading.Barrier) -> dict[str, Figures]:
        self._bootstrap()
        ask = None
        if self.scenario.has_api_server:
            others_too = ",".join(member.endpoint for member in self.cluster[1:])
            ask = start_api_server(self.sandbox, self.cluster[0], Certificates(str(self.sandbox.folder)), f"--etcd-servers={others_too}")
        # On a busy machine, creating thousands of watches takes longer than the warm-up, and so does starting Python.
        processes = {}
        for application in self.scenario.applications:
            if application.role in ("watcher", *ROLES):
                processes[application] = self._start(application)
                wait_for(f"{application} has made a call", self.sandbox.path(str(application)).read_text, pause=0.1, limit=60)
        others.wait()
        self.set_conditions(self.scenario.conditions)
        processes |= {application: self._start(application) for application in self.scenario.applications if application not in processes}
        start = time.time() + WARM_UP
        end, faults_end = start + self.scenario.seconds, self.scenario.faults_end and start + self.scenario.faults_end
        creations: list[Call] = []
        if ask:
            threading.Thread(target=_create_objects, args=(ask, end, creations), daemon=True).start()
        for event in self.scenario.events:
            time.sleep(max(0, start + event.at - time.time()))
            if event.action in CONDITIONS:
                self.set_conditions({event.action: event.value})
            elif event.action in DISK_FAULTS:
                self.set_disk(self.cluster[event.value], event.action)
            else:
                getattr(self, event.action)(self.cluster[event.value])
        time.sleep(max(0, end - time.time()))

        for process in *processes.values(), *self.cluster.others(*self.damaged):
            process.check_alive()
            process.kill()
        figures = {"kube-apiserver: creations": figures_of(creations, start, end, faults_end)} if ask else {}
        for application in processes:
            for stream, calls in read_streams(self.sandbox.path(str(application)).read_text().split("\n")[:-1]).items():
                figures[f"{application}: {stream}"] = figures_of(calls, start, end, faults_end)
        return figures


def run(scenario: Scenario, ours: Release, controls: list[Release]) -> list[dict[str, Figures]]:
    """Runs all builds at the same time, so that they share whatever else the machine does."""
    builds = [(ours, False), *((control, True) for control in controls)]
    start = threading.Barrier(len(builds), timeout=120)

    def run_one(build: tuple[Release, bool]) -> dict[str, Figures]:
        with contextlib.closing(Network()) as network, Sandbox(in_memory=True) as sandbox:
            try:
                return Trial(sandbox, network, scenario, *build).run(start)
            except BaseException:
                print(f"  no result for {build[0]}", flush=True)
                raise

    with ThreadPoolExecutor(len(builds)) as threads:
        return list(threads.map(run_one, builds))
