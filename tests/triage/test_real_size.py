"""The commands that triage prints, on a database of 2 GB, while a bystander writes at every member. With -s, it prints a table.
It needs 12 GB of disk space. REAL_SIZE_MB chooses another size."""
import json
import os
import shlex
import shutil
import threading
import time

import pytest
from harness.client import Client, grpc, put_op
from harness.programs import ETCD35, ETCD37, OURS, run
from harness.sandbox import Sandbox
from harness.waiting import wait_for

pytestmark = pytest.mark.soak
SIZE = int(os.environ.get("REAL_SIZE_MB", "2000")) * 1000 * 1000
VALUE, BATCH, VERSIONS = 8000, 100, 2
LONG = 900  # seconds
GAP_MAX = 5  # seconds in which no member takes a write


@pytest.fixture(scope="module")
def snapshot():
    """Half of it is live data, and half is history."""
    with Sandbox(on_disk=True) as sandbox:
        member = sandbox.member(f"--quota-backend-bytes={4 * SIZE}", "--unsafe-no-fsync").start()
        value = os.urandom(VALUE)
        for _ in range(VERSIONS):
            for first in range(0, SIZE // VERSIONS // 8192, BATCH):
                member.client.txn(success=[put_op(b"/registry/pods/%d/pod-%d" % (n % 40, n), value) for n in range(first, first + BATCH)])
        run(OURS.etcdctl, f"--endpoints={member.endpoint}", "snapshot", "save", sandbox.path("large.db"), timeout=LONG)
        member.stop()
        shutil.rmtree(member.data)
        yield sandbox.path("large.db")


class Bystander(threading.Thread):
    """Writes at one member, and notes when that succeeded."""

    def __init__(self, member):
        super().__init__(daemon=True)
        self.member, self.written, self.over = member, [], threading.Event()
        member.sandbox.defer(self.over.set)
        self.start()

    def run(self):
        with Client(self.member, timeout=2) as client:
            while not self.over.wait(0.1):
                try:
                    client.put(b"/bystander/" + self.member.name.encode())
                except grpc.RpcError:
                    continue
                self.written.append(time.monotonic())


def longest_gap(times, begin, end):
    marks = [begin, *sorted(at for at in times if begin < at < end), end]
    return max(later - earlier for earlier, later in zip(marks, marks[1:], strict=False))


class Operator:
    def __init__(self, cluster):
        self.cluster, self.bystanders, self.problems = cluster, [Bystander(member) for member in cluster.members], []

    def runs(self, line, endpoints=None, status=0, writes=True):
        """Returns what the command prints. It must succeed, and some member must take writes all the time."""
        begin = time.monotonic()
        done = run(OURS.etcdctl, f"--endpoints={endpoints or self.cluster.endpoints}", *shlex.split(line), status=None, timeout=LONG)
        took = time.monotonic() - begin
        time.sleep(1)  # for work that outlasts the command
        end = time.monotonic()
        everywhere = longest_gap([at for one in self.bystanders for at in one.written], begin, end)
        anywhere = max(longest_gap(one.written, begin, end) for one in self.bystanders)
        print(f"{line[:56]:56} exit {done.returncode}, took {took:5.1f} s; no write at one member for {anywhere:4.1f} s, at all for {everywhere:4.1f} s")
        if status not in (None, done.returncode) or (writes and everywhere > GAP_MAX):
            self.problems.append((line, everywhere, done.stderr))
        return done.stdout

    def diagnoses(self, code, **expected):
        """Returns the command that this finding offers."""
        findings = json.loads(self.runs("diagnose -w json", status=None, **expected))["findings"]
        offers = {finding["code"]: finding["next"] for finding in findings}
        assert code in offers, findings
        return offers[code]


@pytest.mark.parametrize("release", [ETCD35, ETCD37, OURS], ids=str)
def test_printed_commands_at_a_real_size(snapshot, release):
    with Sandbox(on_disk=True) as sandbox:
        cluster = sandbox.cluster([release] * 3, f"--quota-backend-bytes={int(1.1 * snapshot.stat().st_size)}")
        for member in cluster.members:
            run(OURS.etcdutl, "snapshot", "restore", snapshot, f"--data-dir={member.data}", f"--name={member.name}",
                f"--initial-cluster={member.initial_cluster}", f"--initial-advertise-peer-urls={member.peer_url}", timeout=LONG)
        for member in cluster.members:
            member.spawn()
        for member in cluster.members:
            member.wait_until_ready(LONG)
        print(f"\n{release}, {cluster[0].status().dbSize / 1e9:.2f} GB")
        operator = Operator(cluster)

        for line in "endpoint health", "endpoint status -w table", "member list -w table", "du":
            operator.runs(line)
        hashes = json.loads(operator.runs(f"endpoint hashkv --cluster --rev={cluster[0].client.revision()} -w json"))
        assert len({row["HashKV"]["hash"] for row in hashes}) == 1
        operator.runs(f"snapshot save {sandbox.path('backup.db')}", cluster.followers()[0].endpoint)
        sandbox.path("backup.db").unlink()
        operator.runs(f"move-leader {cluster.followers()[0].id():x}", cluster.leader().endpoint)

        operator.runs(operator.diagnoses("quota-high.history"))
        operator.runs(operator.diagnoses("quota-high.free-pages"))
        assert all(member.status().dbSize < 0.6 * snapshot.stat().st_size for member in cluster.members)
        cluster[0].client.alarm(action="ACTIVATE", memberID=cluster[0].id(), alarm="NOSPACE")
        operator.runs(operator.diagnoses("alarm-left", writes=False))

        learner = cluster.admit(release, learner=True)
        learner.spawn()
        wait_for("the learner has caught up", lambda: learner.listens() and
                 cluster[0].client.revision() - learner.status().header.revision < 20, LONG)
        voters = ",".join(member.endpoint for member in cluster.others(learner))
        operator.runs(f"member promote {learner.id():x}", voters)
        operator.runs(f"member remove {learner.id():x}", voters)
        learner.ended()
        assert not operator.problems
