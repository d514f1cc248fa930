"""What clients have stored, and the leases that they have leaked."""
import json
import re

from harness.outsider import Outsider
from harness.programs import OURS
from harness.waiting import wait_for


def listed(member, outsider):
    clients = json.loads(member.ctl("client", "list", "--sort=live", "-w", "json").stdout)["clients"]
    return next(client for client in clients if client["caller"]["address"] == outsider.host)


def test_stored_bytes_stay_with_their_writer_until_they_are_compacted(cluster):
    def stored():
        cluster.catch_up()
        load = listed(cluster[2], job)["load"]
        return int(load.get("keys", 0)), int(load.get("live_bytes", 0)) // 10000, int(load.get("history_bytes", 0)) // 10000
    job = Outsider(cluster[0], "127.0.0.77")
    for number in *range(10), 0:
        assert job.put(f"/import/{number}", 10000)
    job.leave()
    assert stored() == (10, 10, 1)
    assert "HISTORY" in cluster[2].ctl("client", "list", "--sort=live").stdout
    assert "HISTORY" not in cluster[2].ctl("client", "list").stdout  # scripts count its columns
    assert "/import/" in cluster[2].ctl("client", "get", listed(cluster[2], job)["id"]).stdout.partition("HISTORY")[2]

    cluster[1].client.put(b"/import/1", b"taken over")
    cluster[1].client.delete(b"/import/7", range_end=b"/import0")
    assert stored() == (6, 6, 5)
    cluster[1].client.compact(cluster[1].client.revision())
    assert stored() == (6, 6, 0)


def test_only_leaked_leases_are_revoked(sandbox, terminal):
    cluster = sandbox.cluster(3, "--election-timeout=5000").start()  # a new leader would renew them all
    here, there = cluster.followers()
    leaker = Outsider(here, "127.0.0.77")
    for lease in range(1, 61):
        assert leaker.call("lease/grant", TTL=600, ID=lease)
    for lease in range(1, 5):
        assert leaker.put(f"/held/{lease}", lease=lease)
    assert Outsider(here, "127.0.0.55").call("lease/grant", TTL=600, ID=99)
    there.ctl("lease", "keep-alive", "--once", "1")

    command = "client", "revoke-leases", listed(here, leaker)["id"]
    assert "59 kept: never renewed, but not overdue" in here.ctl(*command).stdout
    assert "59 kept: idle" in here.ctl(*command, "--idle=5m").stdout
    assert re.search(r"(?s)56 leaked; keys that end with them: 0.* 3 kept: not renewed", here.ctl(*command, "--idle=0s", "--dry-run").stdout)
    command += ("--with-keys",)
    assert "59 leaked; keys that end with them: 3" in here.ctl(*command, "--idle=0s", "--dry-run").stdout
    asking = terminal(OURS.etcdctl, f"--endpoints={here.endpoint}", *command, "--idle=0s")
    asking.wait("Revoke the leaked leases (59)")
    there.ctl("lease", "keep-alive", "--once", "2")
    asking.send("y\r").wait("revoked 58 leases")
    assert here.ctl("get", "--prefix", "--keys-only", "/held/").stdout.split() == ["/held/1", "/held/2"]
    assert "found 3 leases" in here.ctl("lease", "list").stdout

    cluster.move_leader(here)  # which has seen no renewal
    wait_for("the new leader keeps them", lambda: "2 kept: renewed" in here.ctl(*command, "--idle=0s", status=None).stdout)
