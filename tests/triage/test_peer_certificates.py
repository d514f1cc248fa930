"""A member is restarted with a peer certificate that the others refuse. Its own host and a peer's must both name it."""
import json
import random
import re
import shutil

import pytest
from faults import WRONG_CERTIFICATES, Scene, peer_certificate_wrong
from harness.programs import ETCD35, OURS, run
from harness.waiting import wait_for
from on_call import Machine
from test_triage_generator import new_cluster


def diagnose_on_host(member):
    machine = Machine(member)
    machine.refresh()
    report = json.loads(run(*member.place.command, OURS.etcdctl, "diagnose", "-w", "json", env=machine.env, status=None).stdout)
    shutil.rmtree(machine.root)
    assert report["broken_invariant"] is None, report
    print(member.name, [(finding["code"], finding["member"], finding["advice"]) for finding in report["findings"]])
    return report


def peer_state(report):
    return next(row["state"] for row in report["certificates"] if row["role"] == "peer")


@pytest.mark.parametrize(("release", "way"), [
    pytest.param(release, way, id=f"{release}-{way}", marks=() if way == ("server only" if release.ours else "elsewhere") else pytest.mark.soak)
    for release in (OURS, ETCD35) for way in ("elsewhere", "server only", "client only")])
def test_both_hosts_name_the_member(sandbox, release, way):
    cluster, authority = new_cluster(sandbox, release, 3, {"tls"})
    scene = Scene(cluster.start(), random.Random(1), authority)
    victim, peer = cluster.followers()
    peer_certificate_wrong(scene, victim, way)

    def blames_victim():
        report = diagnose_on_host(peer)
        assert peer_state(report) == "ok"
        return [(finding["id"], finding["member"]) for finding in report["findings"][:1]] == [("peer-certificate", victim.name)]
    wait_for("a peer's host names the member", blames_victim)

    report = diagnose_on_host(victim)
    assert peer_state(report) == WRONG_CERTIFICATES[way][0] and report["findings"][0]["id"] == "host-certificates"
    assert re.search(f"issue it again .*{victim.peer_host * (way == 'elsewhere')}.*serverAuth and clientAuth", report["findings"][0]["advice"])

    scene.outside[0]()
    wait_for("the advice has worked without a restart", lambda: victim.ctl("put", "k", "v", status=None).returncode == 0)
    assert peer_state(diagnose_on_host(victim)) == "ok"
