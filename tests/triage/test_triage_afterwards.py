"""Draws a fault of faults.py, mends it, restarts all members, and only then asks `diagnose` what has happened: ours from their
flight recorders, an original etcd from its logs alone. Each draw prints a line; `--seed=N -s` repeats one.
KEEP_DRAWS names a folder for the logs and the truth of each draw."""
import concurrent.futures
import datetime
import json
import os
import random
import re
import shutil
import threading
import time
from pathlib import Path

import pytest
from faults import FAULTS, Scene
from harness import options
from harness.programs import ETCD34, ETCD35, ETCD36, OPTIMIZED, OURS, run
from harness.sandbox import Sandbox
from harness.waiting import wait_for
from test_triage_generator import Bystander, faults_of, new_cluster

BEFORE, DURING, AFTER = 8, 14, 7  # seconds. A time is right within five, and etcd takes five to notice a dead link

# A wrong address is seen as the link that it breaks, and a stopped process as one without CPU.
ALSO_RIGHT = {"peer_url_wrong": "link", "listens_on_loopback": "link", "stopped": "processor"}
# A recorder lacks what does not reach its member, single keys, and the true time. The timeline must only not blame anybody else.
UNRECORDED = {"client_port_blocked", "client_url_wrong", "listens_on_loopback", "hot_key", "clock_wrong"}
# And of these, etcd logs nothing or only symptoms, at least in some draws.
UNLOGGED = UNRECORDED | {"packets_lost", "link_slow", "link_flaps", "disk_slow", "throttled", "paused", "stopped", "connections_left_open",
                         "descriptor_limit_lowered", "setting_differs", "flood", "reads_everything", "bad_requests", "proxy_in_environment",
                         "memory_limited"}  # Go's runtime may crash with a bare SIGSEGV
# These can end before they harm a client. Then they are no incident.
MAY_BE_HARMLESS = {"flood", "setting_differs"}


def restart_one_by_one(cluster):
    for member in cluster:
        member.stop()
        member.start()
        cluster.leader()


def diagnose(cluster, *words):
    empty = cluster.sandbox.path("another host")  # so that our members' logs are not found
    empty.mkdir(exist_ok=True)
    return json.loads(run(OURS.etcdctl, "diagnose", "-w", "json", *words, status=None, env={"HOST_ROOT": str(empty)}).stdout)


def play(sandbox, release, seed, fault):
    """Returns the cluster, which is healthy again, and the truth."""
    rng = random.Random(seed)
    cluster, authority = new_cluster(sandbox, release, 3, fault.needs)
    cluster.start()
    # On a busy host, the first handshakes time out. That is a real incident, and must be over before the drawn one.
    wait_for("the cluster is healthy", lambda: diagnose(cluster, f"--endpoints={cluster.endpoints}")["health"] == "HEALTHY")
    scene, over = Scene(cluster, rng, authority), threading.Event()
    leader = cluster.leader()
    victim = leader if rng.random() < 0.4 else rng.choice(cluster.followers())
    bystanders = [Bystander(member, over) for member in cluster]
    try:
        time.sleep(BEFORE)
        began, begin = time.time(), time.monotonic()
        named = fault.harm(scene, victim)
        if "tls" in fault.needs:  # the fault begins once the restarted member has come as far as a handshake
            wait_for("a certificate is refused", lambda: any(re.search("x509: |bad certificate|does not match", member.log()) for member in cluster))
        applied = time.time()
        time.sleep(DURING)
        felt = max(bystander.bad_share(begin, time.monotonic()) for bystander in bystanders)
        scene.mend()
        for member in cluster:
            member.wait_until_ready()
        time.sleep(AFTER)
    finally:
        over.set()
        scene.end()
        for bystander in bystanders:
            bystander.join()
    restarted = time.time()
    restart_one_by_one(cluster)
    return cluster, {"seed": seed, "release": repr(release), "fault": fault.harm.__name__, "resource": fault.resource,
                     "blamed": [member.name for member in ([victim] if named is None else named)], "leader": leader.name,
                     "began": began, "applied": applied, "restarted": restarted, "felt": felt}


def keep(cluster, truth, folder):
    folder = Path(folder, "{release}-{fault}-{seed}".format(**truth).replace(" ", ""))
    (folder / "logs").mkdir(parents=True, exist_ok=True)
    (folder / "truth.json").write_text(json.dumps(truth))
    for member in cluster:
        shutil.copy(member.log_path, folder / "logs")
    return folder


def ask(cluster, truth):
    sources = [f"--endpoints={cluster.endpoints}"] if cluster[0].release.ours else [member.log_path for member in cluster]
    since = datetime.datetime.fromtimestamp(truth["began"] - BEFORE / 2, datetime.timezone.utc)
    return diagnose(cluster, f"--since={since.isoformat()}", *sources)["timeline"]


def judge(timeline, truth):
    def begin(episode):
        return datetime.datetime.fromisoformat(episode["begin"]).timestamp()

    def blames_rightly(episode):
        if episode["id"] == "partition" and len(episode["other_ends"]) == 1:  # it names one link, and neither of its ends alone
            return bool({*episode["members"], *episode["other_ends"]} & set(truth["blamed"]))
        return episode["resource"] == truth["resource"] == "clients" or set() < set(episode["members"]) <= set(truth["blamed"])

    first = timeline["episodes"][0]
    is_told = first["severity"] != "note"
    if not is_told and truth["fault"] == "ended":  # after SIGTERM, the member was back in time for a clean restart
        first = next((episode for episode in timeline["episodes"] if episode["text"].startswith("orderly restart")), first)
        is_told = first["text"].startswith("orderly restart")
    return {"said": first["code"], "cause": is_told and first["resource"] in (truth["resource"], ALSO_RIGHT.get(truth["fault"], "")),
            "member": is_told and blames_rightly(first), "time": is_told and truth["began"] - 6 < begin(first) < truth["applied"] + 5,
            "honest": not is_told or first["is_guess"] or blames_rightly(first),
            "rolling": any(episode["text"].startswith("rolling restart") and len(episode["members"]) == 3 and episode["severity"] == "note"
                           for episode in timeline["episodes"])}


def draw(release, seed, fault):
    with Sandbox(in_memory=True) as sandbox:
        cluster, truth = play(sandbox, release, seed, fault)
        if folder := os.environ.get("KEEP_DRAWS"):
            keep(cluster, truth, folder)
        timeline = ask(cluster, truth)
    result = judge(timeline, truth)
    print("\ndraw", json.dumps({**truth, **result}))
    untold = (UNRECORDED if release.ours else UNLOGGED) | (set() if truth["felt"] else MAY_BE_HARMLESS)
    if not release.ours and not truth["felt"] and fault.resource == "link":
        untold.add(truth["fault"])  # etcd 3.5 and 3.6 log nothing about a brief partition between two followers
    parts = ["honest", "rolling"] + ["cause", "member", "time"] * (truth["fault"] not in untold)
    assert all(result[part] for part in parts), json.dumps(timeline["episodes"], indent=1)


@pytest.mark.timed
def test_drawn_faults_are_told_afterwards():
    named = {fault.harm.__name__: fault for fault in FAULTS}
    draws = [(OPTIMIZED, "ended"), (OPTIMIZED, "peer_certificate_wrong"), (ETCD35, "log_damaged")]
    with concurrent.futures.ThreadPoolExecutor(len(draws)) as pool:  # a draw mostly waits
        list(pool.map(lambda drawn: draw(drawn[0], options.first_seed(), named[drawn[1]]), draws))


@pytest.mark.soak
@pytest.mark.parametrize(("release", "fault"), [
    pytest.param(release, fault, id=f"{release}-{fault.harm.__name__}")
    for release in (OPTIMIZED, ETCD34, ETCD35, ETCD36) for fault in faults_of(release)])
def test_each_fault_afterwards(release, fault):
    draw(release, options.first_seed() + FAULTS.index(fault), fault)
