"""Runs one scenario on one build. The data are in memory, so that the syncs take only as long as the scenario says."""
import collections
import contextlib
import sys
import time
from pathlib import Path

from harness import users
from harness.certificates import Certificates
from harness.client import Client, grpc
from harness.member import Member, Process
from harness.programs import OURS, Release, built
from harness.sandbox import Sandbox
from harness.waiting import wait_for
from torture.relays import HOST, Network

from .scenario import ALL, BALANCER, CONDITIONS, MEMBERS, SECONDS, SLOW_LINK, Application, Scenario
from .verdict import Figures, figures_of, read_streams

PASSWORD, WARM_UP, DOWNTIME = "rootpw", 5, 1


class Trial:
    def __init__(self, sandbox: Sandbox, network: Network, scenario: Scenario, release: Release):
        self.sandbox, self.network, self.scenario = sandbox, network, scenario
        self.security = Certificates(str(sandbox.folder)).security() if scenario.is_secured else None
        # As a variable, because a release only warns about one that it does not know.
        env = {"GOMAXPROCS": str(scenario.processors), "ETCD_MAX_INFLIGHT_BYTES": str(scenario.budget_mb << 20)}
        self.cluster = sandbox.cluster([release] * MEMBERS, env=env, security=self.security,
                                       wrapper=[built("tests/bench/slow_sync"), sandbox.path("syncs")])
        self.slow_link = sandbox.relay(self.cluster[0].port, deaf=False)
        self.balancer = f"{HOST}:{sandbox.port()}"
        self.conditions = dict.fromkeys(CONDITIONS, 0)
        self.spinners: list[Process] = []

    # ---- conditions and events ----

    def set_conditions(self, changes: dict[str, int]) -> None:
        self.conditions |= changes
        self.network.latency = self.conditions["round_trip_ms"] / 2000
        self.slow_link.rate = self.conditions["link_mbit"] * 1e6 / 8
        self.sandbox.path("syncs").write_text("{log_sync_ms} {database_sync_ms}".format(**self.conditions))
        for spinner in self.spinners:
            spinner.kill()
        self.spinners = [self.sandbox.spawn("sh", "-c", "while :; do :; done") for _ in range(self.conditions["busy_processors"])]

    def _come_back(self, member: Member) -> None:
        self.network.close_port(member)
        time.sleep(DOWNTIME)
        self.network.open_port(member)
        member.start()

    def restart(self, member: Member) -> None:
        member.stop()
        self._come_back(member)

    def crash(self, member: Member) -> None:
        member.kill()
        self._come_back(member)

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

    def _bootstrap(self) -> None:
        self.set_conditions({})
        for member in self.cluster:
            member.relay_port = self.sandbox.port()
            member.flags.append(f"--initial-advertise-peer-urls=http://{HOST}:{member.relay_port}")
            self.network.open_port(member)
            self.sandbox.defer(member.kill)
        for member in self.cluster:
            member.initial_cluster = ",".join(f"{other}=http://{HOST}:{other.relay_port}" for other in self.cluster)
        first = self.cluster[0]
        self.cluster.start().move_leader(first)

        first.client.put(b"/config", bytes(6000))
        for number in range(self.scenario.list_mb):
            first.client.put(b"/list/%d" % number, bytes(1000000))
        if self.security:
            users.enable(first, PASSWORD)
        self.sandbox.spawn(OURS.etcd, "gateway", "start", f"--listen-addr={self.balancer}", "--retry-delay=1s",
                           f"--endpoints={','.join(member.address for member in self.cluster)}")

    def _start(self, application: Application) -> Process:
        routes: dict[int | str, list[str]] = {ALL: [member.address for member in self.cluster], BALANCER: [self.balancer],
                                              SLOW_LINK: [f"{HOST}:{self.slow_link.port}"]}
        addresses = routes.get(application.route) or [self.cluster[application.route].address]
        is_python = application.role in ("grpc", "json")
        program = [sys.executable, Path(__file__).with_name("application.py")] if is_python else [built("tests/bench/application")]
        login = [f"--ca={self.security.authority.certificate}", f"--password={PASSWORD}"] if self.security else []
        with self.sandbox.path(str(application)).open("w") as calls:
            return self.sandbox.spawn(*program, f"--role={application.role}", f"--count={application.count}",
                                      f"--size={application.size}", *login, *addresses, stdout=calls)

    def run(self) -> dict[str, Figures]:
        self._bootstrap()
        self.set_conditions(self.scenario.conditions)
        processes = {application: self._start(application) for application in self.scenario.applications}
        start = time.time() + WARM_UP
        for event in self.scenario.events:
            time.sleep(max(0, start + event.at - time.time()))
            if event.action in CONDITIONS:
                self.set_conditions({event.action: event.value})
            else:
                getattr(self, event.action)(self.cluster[event.value])
        time.sleep(max(0, start + SECONDS - time.time()))

        for process in *processes.values(), *self.cluster:
            process.check_alive()
            process.kill()
        figures = collections.defaultdict(lambda: figures_of([], 0, SECONDS))  # for a stream that never got an answer
        for application in processes:
            for stream, calls in read_streams(self.sandbox.path(str(application)).read_text().split("\n")[:-1]).items():
                figures[f"{application}: {stream}"] = figures_of(calls, start, start + SECONDS)
        return figures


def run(scenario: Scenario, release: Release) -> dict[str, Figures]:
    with contextlib.closing(Network()) as network, Sandbox(in_memory=True) as sandbox:
        return Trial(sandbox, network, scenario, release).run()
