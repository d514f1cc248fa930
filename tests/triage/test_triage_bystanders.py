"""What a diagnosis says about rules, restarts and disks that hurt clients."""
import contextlib
import json
import socket
import time

import pytest
from diagnosis import look
from faults import inject
from harness.outsider import Outsider
from harness.programs import ETCD35, need_root
from harness.waiting import wait_for

NOISY, POLITE = "127.0.0.77", "127.0.0.55"


def coded(member, code, says=""):
    return wait_for(code, lambda: [one for one in look([member])["findings"] if one["code"] == code and says in one["text"]])[0]


def verdict(member):
    """The exit status, the field can_write, and the codes of the findings about rules."""
    done = member.ctl("diagnose", "-w", "json", status=None)
    report = json.loads(done.stdout)
    print(report["findings"])
    return done.returncode, report["can_write"], [one["code"] for one in report["findings"] if one["id"] in ("rules-active", "clients-blocked")]


@pytest.mark.timed
@pytest.mark.parametrize("is_idle", [True, False], ids=["idle", "busy"])
def test_a_stray_write_that_a_rule_refuses_is_a_note(member, is_idle):
    member.ctl("rule", "block", "prefix:/legacy/", "--writes")
    if not is_idle:
        Outsider(member, POLITE).repeat(lambda client, _: client.put("/app/key"), 0.05)
    stray = Outsider(member, NOISY)
    for _ in range(1 if is_idle else 5):
        assert not stray.put("/legacy/key")
    coded(member, "rules-active.refusing", "calls were refused")
    assert verdict(member) == (0, True, ["rules-active.refusing"])
    assert member.ctl("diagnose").stdout.startswith("HEALTHY  can write: yes")


@pytest.mark.timed
@pytest.mark.parametrize("rule", [("block",), ("throttle", "--requests=1"), ("cap", "--keys=1")], ids=lambda rule: rule[0])
def test_a_rule_for_one_client_is_judged_by_its_share_of_the_writes(member, rule):
    member.ctl("rule", *rule, f"address:{NOISY}", "--name=it")
    Outsider(member, POLITE).repeat(lambda client, _: client.put("/beat"), 0.5)
    busy = Outsider(member, POLITE).repeat(lambda client, _: client.put("/app/key"), 0.005)
    noisy = [Outsider(member, NOISY).repeat(lambda client, turn: client.put(f"/noise/{turn}"), 0.2) for _ in range(4)]
    wait_for("it is refused", lambda: sum(one.refused for one in noisy) > 10)
    coded(member, "rules-active.refusing", "calls were refused")
    assert verdict(member) == (0, True, ["rules-active.refusing"])

    busy.leave()
    assert "`rule remove it`" in coded(member, "rules-active.writes", "a rule refuses")["do"]
    status, _, codes = verdict(member)
    assert (status, codes) == (1, ["rules-active.writes"])
    assert "can write: partly" in member.ctl("diagnose", status=1).stdout


@pytest.mark.timed
def test_a_throttle_is_a_warning_if_it_delays_most_writes(member):
    member.ctl("rule", "throttle", "prefix:/batch/", "--requests=2", "--name=it")
    batch = Outsider(member, NOISY).repeat(lambda client, _: client.put("/batch/key"))
    busy = Outsider(member, NOISY).repeat(lambda client, _: client.put("/app/key"), 0.01)
    wait_for("it is delayed", lambda: batch.served > 8)
    assert verdict(member) == (0, True, ["rules-active"])

    busy.leave()
    assert "`rule remove it`" in coded(member, "rules-active.writes", "a rule delays")["do"]
    assert verdict(member) == (1, True, ["rules-active.writes"])


def test_a_forgotten_cap_is_in_the_first_lines_and_in_the_timeline(sandbox):
    member = sandbox.member().start()
    client = Outsider(member, NOISY).repeat(lambda client, turn: client.put(f"/app/{turn}"), 0.1)
    member.ctl("rule", "cap", "prefix:/app/", "--keys=1", "--name=forgotten")
    wait_for("it is refused", lambda: client.refused)
    Outsider(member, POLITE).repeat(lambda client, _: client.put("/beat"), 0.5)
    coded(member, "rules-active.writes", "a rule refuses")
    first, second, *_ = member.ctl("diagnose", status=1).stdout.splitlines()
    assert "can write: partly" in first and "HEALTHY" not in first and "forgotten" in second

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
