"""Members whose database is damaged, has diverged or hangs: while they are unfit, and afterwards."""
import json
import os
import re

import pytest
from diagnosis import comes, faults, goes, look
from harness.client import refusal
from harness.flight import wait_for_samples
from harness.programs import OURS, built, installed, run
from harness.waiting import wait_for
from hosts import Host

MARK = b"amount=1000"
UNFIT, FIT = "this member is unfit, and", "this member is fit again"
ROOT = "--user=root:secret"


def started(sandbox, *flags):
    cluster = sandbox.cluster(3, "--backend-batch-interval=10ms", f"--scrub-rate={400 << 20}", "--bcrypt-cost=4", *flags).start()
    cluster[0].client.fill((b"%d" % number, b"value") for number in range(20))
    cluster[0].client.put(b"balance", MARK)
    cluster.catch_up()
    return cluster.confirm_data()


def damage(member, until=UNFIT):
    """Returns once a running member has noticed."""
    before = member.log().count(until)
    wait_for("the value is in the file", lambda: MARK in member.db.read_bytes())
    with member.db.open("r+b") as file:
        for match in re.finditer(MARK, file.read()):
            os.pwrite(file.fileno(), b"A", match.start())
    wait_for("it has noticed", lambda: not member.running or member.log().count(until) > before)


def diverge(member):
    tool = built("tests/bolt/bolt_tool")
    key, value = run(tool, "dump", member.db, "key").stdout.splitlines()[-1].split(" ")
    run(tool, "put", member.db, "key", key, f"{value[:-2]}ff")


def enable_authentication(member):
    for command in "user add root:secret", "user grant-role root root", "auth enable":
        member.ctl(*command.split())


def titles_of_the_past(member):
    wait_for_samples(member)
    told = json.loads(member.ctl("diagnose", member.data, "-w", "json", status=None).stdout)
    return str([episode["text"] for episode in told["timeline"]["episodes"]])


def only(code, members, *flags, beside=(), can_write=True):
    """Returns the finding. Nothing else may be blamed."""
    comes(members, *flags, says=f"'{code}'")
    report = look(members, *flags)
    found = {finding["code"]: finding for finding in faults(report, but=("processor-short", "slow-spells", *beside))}
    assert list(found) == [code], report["findings"]
    assert report["can_write"] == can_write
    assert "member replace" not in str(report["findings"])
    return found[code]


@pytest.mark.parametrize("flags", [[], [ROOT]], ids=["open", "authentication"])
def test_a_damaged_member_that_must_not_heal_does_after_the_advice(sandbox, flags):
    cluster = started(sandbox, "--self-heal=false")
    victim = cluster.leader()
    if flags:
        enable_authentication(victim)
    damage(victim)
    finding = only("member-unfit.healing-off", cluster, *flags)
    assert (finding["sign"], finding["text"].split()[0]) == ("UNFIT_DAMAGED", victim.name)
    assert faults(look(cluster.others(victim)[:1], *flags))[0]["sign"] == "UNFIT_DAMAGED"
    victim.stop()
    victim.spawn("--self-heal=true").wait_for_log("ready to serve client requests", times=2)
    disk = victim.records("has replaced its database")[0]["disk"]
    assert disk in only("member-healed", cluster, *flags, beside=["restarts"])["advice"]


@pytest.mark.parametrize("flags", [[], [ROOT]], ids=["open", "authentication"])
def test_a_member_that_is_unfit_from_its_start(sandbox, flags):
    cluster = started(sandbox)
    victim = cluster.followers()[0]
    victim.stop()
    diverge(victim)
    victim.spawn("--self-heal=false").wait_for_log(UNFIT)
    assert only("member-unfit.healing-off", cluster, beside=["restarts"])["sign"] == "UNFIT_DIVERGED"
    victim.stop()
    assert "has diverged" in run(OURS.etcdutl, "doctor", victim.data, status=2).stdout
    if flags:
        enable_authentication(cluster.leader())
    victim.spawn("--self-heal=false").wait_for_log(UNFIT, times=2)
    assert only("member-unfit.healing-off", cluster, *flags, beside=["restarts"])["sign"] == "UNFIT_DIVERGED"

    host = Host(sandbox.path("host"))  # with authentication and no other endpoint, only its log tells
    host.process(812, ["etcd", f"--listen-client-urls={victim.endpoint}", "--log-outputs=/etcd.log"])
    host.write("/etcd.log", victim.log())
    report = json.loads(host.ctl("--endpoints", victim.endpoint, *flags, "diagnose", "-w", "json", status=None).stdout)
    assert faults(report)[0]["id"] == "member-unfit"


def test_without_a_donor_the_others_must_come_back(sandbox):
    cluster = started(sandbox, "--self-heal=false")
    cluster[2].stop()
    for member in cluster[:2]:
        damage(member, until="is not what was written")
    for member in cluster[:2]:
        member.wait_for_log("no other member offers a copy")
    refusal(cluster[1].client.delete, b"balance", prev_kv=True)
    only("member-unfit.no-donor", cluster, beside=["quorum-lost", "member-down", "restarts"], can_write=False)


@pytest.mark.timed  # on busy processors, diagnose also reports that answers are late
def test_a_database_that_hangs(sandbox):
    cluster = started(sandbox)
    victim = cluster.followers()[0]
    strace = sandbox.spawn(installed("strace"), "-f", "-o", os.devnull, "-p", victim.pid, "-P", victim.db, "-e", "trace=fdatasync,fsync",
                           "-e", "inject=fdatasync,fsync:delay_exit=100s")
    sandbox.defer(strace.kill)
    strace.wait_for_log("attached")
    cluster.leader().client.fill((b"key", bytes(1 << 20)) for _ in range(102))  # more than the 96 MiB that it holds in memory
    only("member-unfit.hung", cluster)
    strace.kill()
    victim.wait_for_log(FIT)
    assert not faults(goes("member-unfit", cluster))


def test_a_repair_is_told_though_the_recorder_has_samples_of_the_unfit_member(sandbox):
    cluster = started(sandbox)
    victim = cluster.followers()[0]
    donors = [member for member in cluster if member is not victim]
    wait_for("the value is in the file", lambda: MARK in victim.db.read_bytes())
    wait_for_samples(victim)
    for member in donors:
        member.freeze()
    damage(victim)
    wait_for_samples(victim, 2)
    for member in donors:
        member.thaw()
    victim.wait_for_log(FIT)
    assert "a damaged database, and recovered by itself" in titles_of_the_past(victim)


def test_a_repair_is_remembered_and_repeated_damage_is_graver(sandbox):
    cluster = started(sandbox)
    victim = cluster.followers()[0]
    damage(victim)
    victim.wait_for_log(FIT)
    assert only("member-healed", cluster)["severity"] == "note"
    wait_for_samples(victim)
    for source in ["--since=10m"], [victim.log_path]:
        told = json.loads(victim.ctl("diagnose", *source, "-w", "json", status=None).stdout)
        assert "a damaged database, and recovered by itself" in str(told)
    for times in 2, 3, 4:
        damage(victim)
        victim.wait_for_log(FIT, times=times)
    assert only("member-healed.again", cluster)["severity"] == "critical"


def test_the_file_and_the_keys_of_an_outvoted_member_are_named_until_it_is_moved(sandbox):
    cluster = started(sandbox)
    victim = cluster.followers()[0]
    victim.stop()
    diverge(victim)
    victim.spawn().wait_for_log(FIT)
    victim.stop()
    victim.start()
    finding = only("member-healed.outvoted", cluster, beside=["restarts"])
    assert f"{victim.db}.diverged; keys that differ: balance" in str(finding)
    differences = victim.ctl("diff", "--prefix", "", "--from-file", f"{victim.db}.diverged", status=1)
    assert "balance" in differences.stdout, differences.stderr
    os.remove(f"{victim.db}.diverged")
    goes("member-healed", cluster)


def test_a_member_that_is_degraded(sandbox):
    member = sandbox.member(f"--scrub-rate={400 << 20}").start()
    member.client.put(b"balance", MARK * 1000)
    damage(member, until="no other member offers a copy")
    comes([member], says="DEGRADED")


def test_nobody_is_to_be_replaced_if_no_majority_agrees(sandbox):
    cluster = started(sandbox)
    cluster.stop()
    diverge(cluster[0])
    for member in cluster[:2]:
        member.spawn()
    cluster[1].wait_for_log("data differ from another member's")
    comes(cluster, says="hashes-differ")
    assert not [finding for finding in look(cluster)["findings"] if "replace" in finding["advice"]]


@pytest.mark.parametrize("restarts", [False, True], ids=["renewed", "started over"])
def test_a_damaged_log_is_named(sandbox, restarts):
    cluster = started(sandbox)
    victim = cluster.followers()[0]
    cluster[0].client.fill((b"%d" % number, b"v" * 700) for number in range(20))
    cluster.catch_up()
    if restarts:
        victim.stop()
    with next(victim.data.glob("member/wal/*.wal")).open("r+b") as file:
        os.pwrite(file.fileno(), b"A", file.read(1 << 20).index(MARK))
    if restarts:
        victim.start()
    assert only("errors-reported", cluster, beside=["restarts"])["sign"] == "LOG_DAMAGED"
