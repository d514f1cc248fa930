"""What a remedy does to innocent clients, and what a diagnosis says about rules, restarts and disks that hurt clients."""
import contextlib
import json
import shlex
import socket
import time

import pytest
from diagnosis import MIB, look, prepared_rules
from faults import inject
from harness.outsider import Outsider, encoded
from harness.programs import ETCD35, need_root
from harness.waiting import wait_for

NOISY = "127.0.0.77"
OFFENCES = {
    "lists": lambda client, prefix, _: client.call("kv/range", key=encoded(prefix), range_end=encoded(prefix[:-1] + "0")),
    "large-values": lambda client, prefix, turn: client.put(f"{prefix}big/{turn}", 200_000),
    "hot-key": lambda client, prefix, _: client.put(f"{prefix}big/0", 200_000),
    "errors": lambda client, prefix, _: [client.put(f"{prefix}web/a", lease=7) for _ in range(5)],
}


def coded(member, code):
    return wait_for(code, lambda: [one for one in look([member])["findings"] if one["code"] == code])[0]


@pytest.mark.timed
@pytest.mark.parametrize("shared", ["prefix", "host", "api-server"])
@pytest.mark.parametrize("offence", OFFENCES)
@pytest.mark.parametrize("size", [8000, pytest.param(120_000, marks=pytest.mark.soak)])
def test_no_offered_rule_touches_an_innocent_client(sandbox, offence, shared, size):
    prefix = "/registry/pods/" if shared == "api-server" else "/app/"
    member = sandbox.member(f"--quota-backend-bytes={500 * MIB}", "--backend-batch-interval=10ms").start()
    if offence == "lists":
        member.client.fill((f"{prefix}big/{number}".encode(), bytes(400_000)) for number in range(5))

    def work(client, turn):
        client.put(f"{prefix}web/{turn}", size)
        client.call("kv/range", key=encoded(f"{prefix}web/{turn}"))
    innocent = Outsider(member, "127.0.0.55" if shared == "prefix" else NOISY).repeat(work, max(0.1, size / 200_000))
    noisy = Outsider(member, NOISY).repeat(lambda client, turn: OFFENCES[offence](client, prefix, turn), 0.08)
    looks_alike = offence == "errors" or (size > 100_000 and offence != "lists")
    if looks_alike and shared != "prefix":
        wait_for("it is named", lambda: NOISY in member.ctl("diagnose", "--facts", status=None).stdout)
        assert prepared_rules(member) == []
        return

    member.ctl(*shlex.split(wait_for("a rule", lambda: prepared_rules(member))[0]), "--name=offered")
    wait_for("the rule acts", lambda: "a rule delays" in member.log() or "a rule refuses" in member.log())
    noisy.leave()

    def effects():
        [status] = [one for one in json.loads(member.ctl("rule", "list", "-w", "json").stdout)["rules"] if one["rule"]["name"] == "offered"]
        return status.get("refused"), status.get("delayed")
    before, served = effects(), innocent.served
    wait_for("the innocent client goes on", lambda: innocent.served > served + 10)
    assert (effects(), innocent.refused) == (before, 0)


@pytest.mark.timed
def test_a_rule_is_offered_only_while_others_are_slowed(sandbox):
    member = sandbox.member(f"--quota-backend-bytes={256 << 30}").start()
    Outsider(member, NOISY).repeat(lambda client, _: client.put("/config/state", 100_000), 0.05)
    found = wait_for("the reason", lambda: "not slowed now" in (one := coded(member, "hot-key"))["advice"] and one)
    assert not (found["next"] or "").startswith("rule")


def test_a_forgotten_cap_is_in_the_first_lines_and_in_the_timeline(sandbox):
    member = sandbox.member().start()
    client = Outsider(member, NOISY).repeat(lambda client, turn: client.put(f"/app/{turn}"), 0.1)
    member.ctl("rule", "cap", "prefix:/app/", "--keys=1", "--name=forgotten")
    wait_for("it is refused", lambda: client.refused)
    coded(member, "rules-active.refusing")
    verdict, second, *_ = member.ctl("diagnose", status=1).stdout.splitlines()
    assert "can write: partly" in verdict and "HEALTHY" not in verdict and "forgotten" in second

    member.ctl("rule", "block", "prefix:/unused/", "--name=second")
    member.ctl("rule", "remove", "forgotten")
    past = wait_for("the timeline has it", lambda: "has ended (forgotten)" in (told := member.ctl("diagnose", "--since=1h", "-v", status=None).stdout) and told)
    assert "refuses calls (forgotten)" in past and "in force (second)" in past and "still so" not in past


@pytest.mark.soak
def test_stops_at_the_period_of_kubeadms_liveness_probe_are_reported(sandbox):
    cluster = sandbox.cluster(3).start()
    for _ in range(4):
        time.sleep(83)
        cluster[0].stop()
        cluster[0].start()
    assert coded(cluster[1], "restarts.stopped")["member"] == "m1"


@pytest.mark.soak
def test_stalled_disks_of_etcd_are_not_likely_the_network(sandbox):
    need_root("strace")
    cluster = sandbox.cluster([ETCD35] * 3).start()
    leader, followers = cluster.leader(), cluster.followers()
    for member in followers:
        inject(member, "delay_exit=100s")
    Outsider(leader, NOISY).repeat(lambda client, _: client.put("key"))
    time.sleep(10)  # etcd takes five seconds to give up a connection
    findings = look(cluster)["findings"]
    assert "disk" in findings[0]["text"] + findings[0]["cause"]
    assert all(one["is_guess"] for one in findings if one["resource"] == "link")


def is_found_on_its_host(code, member, asked):
    env = member.sandbox.host_with(member)
    words = "diagnose", "--dial-timeout=2s", "--command-timeout=2s"
    wait_for(code, lambda: f"[{code}]" in asked.ctl(*words, env=env, status=None).stdout, limit=90)


def test_on_its_host_an_etcd_without_descriptors_is_named(sandbox):
    cluster = sandbox.cluster([ETCD35] * 3, wrapper=["prlimit", "--nofile=300"]).start()
    with contextlib.ExitStack() as stack:
        for _ in range(200):
            stack.enter_context(socket.create_connection((cluster[0].host, cluster[0].port)))
        is_found_on_its_host("descriptors-short", cluster[0], cluster[1])


def test_on_its_host_an_etcd_with_a_wrong_peer_url_is_named(sandbox):
    cluster = sandbox.cluster([ETCD35] * 3).start()
    victim, leader = cluster.followers()[0], cluster.leader()
    leader.ctl("member", "update", f"{victim.id():x}", f"--peer-urls=http://127.0.0.1:{sandbox.port()}")
    victim.stop()
    victim.spawn()
    is_found_on_its_host("peer-url-wrong.moved", victim, leader)
