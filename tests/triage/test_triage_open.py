"""An etcdtop that stays open comes to say what a fresh `diagnose` says, whatever has changed. Each draw makes one to three
changes under it, or causes a lasting fault of the generator. tests/unit/test_triage_open.c does the same with the model."""
import random
import re
import shutil

import pytest
from diagnosis import BUSY
from faults import FAULTS, Scene
from harness import options, users
from harness.certificates import Authority, Security
from harness.programs import OURS, run
from harness.sandbox import Sandbox
from harness.waiting import wait_for
from test_triage_generator import new_cluster

OF_THE_PAST = {"restarts", "leader-flaps", *BUSY}  # the two have watched for different times
PASSWORD = "secret"


def restart_all(cluster):
    for member in cluster:
        member.kill()
    for member in cluster:
        member.spawn()


def all_restarted(scene, _):
    restart_all(scene.cluster)


def founded_anew(scene, _):
    token = f"--initial-cluster-token={scene.rng.random()}"
    for member in scene.cluster:
        member.kill()
        shutil.rmtree(member.data)
        member.flags = [*member.flags, token, "--initial-cluster-state=new"]
        member.initial_cluster = scene.cluster.initial_cluster()
    restart_all(scene.cluster)


def client_port_moved(scene, victim):
    victim.kill()
    victim.port = scene.sandbox.port()
    victim.spawn()


def replaced(scene, victim):
    member_id = victim.id()
    victim.kill()
    scene.cluster.remove(victim, member_id=member_id)
    scene.cluster.join()


def stranger_came_and_went(scene, victim):
    victim.kill()
    stranger = victim.spawn(f"--data-dir={scene.sandbox.path(str(scene.rng.random()))}", "--initial-cluster-state=new",
                            f"--initial-cluster={victim.name}={victim.peer_url}", "--initial-cluster-token=stranger")
    wait_for("the stranger serves", stranger.serves)
    scene.over.wait(3)
    scene.restart(victim)


def client_url_corrected(scene, victim):
    victim.kill()
    victim.start(f"--advertise-client-urls=http://{victim.host}:1")
    scene.over.wait(12)  # it is tried every ten seconds
    scene.restart(victim)


def login_enabled(scene, victim):
    users.enable(victim, scene.rng.choice([PASSWORD, "another"]))


CHANGES = all_restarted, founded_anew, client_port_moved, replaced, stranger_came_and_went, client_url_corrected


def summary(report):
    """The first line of a text report, and the rules of its warnings."""
    rules = re.findall(r"^(?:warning|critical)  (?!now and then).*  \[([a-z-]+), since ", report, re.M)
    return re.sub("^(HEALTHY|DEGRADED)", "", report.split("\n")[0]), sorted(set(rules) - OF_THE_PAST)


class Watcher:
    def __init__(self, sandbox, endpoints, *flags):
        self.flags = f"--endpoints={endpoints}", *flags
        self.env = {"HOST_ROOT": str(sandbox.path("no host"))}  # only the open one has seen the processes that have ended
        self.top = sandbox.terminal(OURS.etcdtop, *self.flags, XDG_CONFIG_HOME=sandbox.folder, **self.env)
        self.top.wait("HEALTHY")
        self.top.send("2").wait("triage")
        self.reports = "", ""

    def agrees(self):
        fresh = run(OURS.etcdctl, *self.flags, "diagnose", "--verbose", env=self.env, status=None).stdout
        copies = self.top.raw.count(b"\x1b]52;")
        self.top.send("y").until("it has copied", lambda: self.top.raw.count(b"\x1b]52;") > copies)
        self.top.settle()
        self.reports = self.top.clipboard().decode(), fresh
        if fresh.startswith("UNKNOWN"):  # the open one knows the members behind the endpoints
            return fresh.startswith("UNKNOWN: nothing answers") or summary(self.reports[0])[0] == summary(fresh)[0]
        return summary(self.reports[0]) == summary(fresh)

    def comes_to_agree(self):
        wait_for(lambda: "both say the same:\n" + "\n".join(self.reports), lambda: self.agrees() and self.agrees(), 60)
        print(summary(self.reports[1]))


@pytest.mark.soak
def test_drawn_changes():
    for seed in options.seeds([1]):
        with Sandbox(in_memory=True) as sandbox:
            rng = random.Random(seed)
            scene = Scene(sandbox.cluster(3, "--bcrypt-cost=4").start(), rng, None)
            given = rng.sample(scene.cluster.members, rng.randint(1, 3))
            watcher = Watcher(sandbox, ",".join(member.endpoint for member in given), f"--user=root:{PASSWORD}")
            for change in [*rng.choices(CHANGES, k=rng.randint(1, 3)), *[login_enabled] * (rng.random() < 0.3)]:
                print(f"--seed={seed}", change.__name__)
                scene.cluster.leader()
                change(scene, rng.choice(scene.cluster.members))
            watcher.comes_to_agree()


@pytest.mark.soak
def test_drawn_lasting_faults():
    lasting = [fault for fault in FAULTS if fault.way in ("gone", "wrong") and fault.resource not in ("clients", "memory")]
    for seed in options.seeds([1]):
        with Sandbox(in_memory=True) as sandbox:
            rng = random.Random(seed)
            fault = rng.choice(lasting)
            cluster, authority = new_cluster(sandbox, OURS, 3, fault.needs)
            cluster.start()
            scene, watcher = Scene(cluster, rng, authority), Watcher(sandbox, cluster.endpoints)
            print(f"--seed={seed}", fault.harm.__name__)
            try:
                fault.harm(scene, rng.choice(cluster.members))
                scene.over.wait(7)
                watcher.comes_to_agree()
            finally:
                scene.end()
                for process in reversed(sandbox.processes):
                    process.kill()


@pytest.mark.soak
def test_a_certificate_is_replaced_by_an_expired_one_and_renewed(sandbox):
    authority = Authority(sandbox.path("ca"), "authority")
    pair = authority.issue("m1", names="IP:127.0.0.1")
    member = sandbox.member(security=Security(authority, pair)).start()
    watcher = Watcher(sandbox, member.endpoint, f"--cacert={authority.certificate}")
    pair.replace(authority.issue("m1", names="IP:127.0.0.1", start="200101000000Z", end="210101000000Z"))
    watcher.top.wait("certificate expired: m1", "new ones fail")
    pair.replace(authority.issue("m1", names="IP:127.0.0.1"))
    watcher.top.wait("HEALTHY")
    watcher.comes_to_agree()
