"""The work of a healthy cluster raises no false finding: rolling restarts, a learner that catches up, compaction,
defragmentation and backups, behind a load balancer whose address all members advertise."""
import collections
import threading
import time

import pytest
from diagnosis import DISKS, Overload, look
from harness import options
from harness.load import Writer
from harness.programs import OURS
from harness.waiting import wait_for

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
