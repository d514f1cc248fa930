"""Quotas, full and slow disks, and backups."""
import os

import pytest
from diagnosis import MIB, comes, faults, first_is, goes, look, rules, run_next
from faults import inject
from harness.client import grpc, refusal
from harness.load import Writer
from harness.programs import OURS, installed, run
from harness.waiting import wait_for

COMMITS_SOON = "--backend-batch-interval=10ms"
NO_SPACE = "database space exceeded"


def grow(client, key):
    """Puts half a MiB, as every revision before did, and waits until the size of the database shows it."""
    written = (client.put(key, os.urandom(MIB // 2)).header.revision - 1) * MIB // 2
    wait_for("a commit", lambda: client.status_().dbSize >= written)


def use_up_quota(client, keys):
    assert NO_SPACE in refusal(lambda: [grow(client, key) for key in keys]).details()


def follow_the_advice(member):
    """Runs the suggested commands until the member accepts writes again."""
    steps = []
    while found := faults(report := look([member])):
        steps.append((found[0]["id"], found[0]["next"].split()[0]))
        assert len(steps) < 8, steps
        compactions = member.log().count("finished scheduled compaction")
        run_next(found[0], member)
        if steps[-1][1] == "compaction":
            member.wait_for_log("finished scheduled compaction", times=compactions + 1)
        try:  # as clients do all the time: etcd counts what a compaction has freed with the next write that it accepts
            member.client.put(b"small", b"x")
        except grpc.RpcError as error:
            assert NO_SPACE in error.details()
    assert ("alarm-left", "alarm") in steps
    assert report["can_write"]


def test_quota_used_up(sandbox, release):
    quota = 32 * MIB
    member = sandbox.member(f"--quota-backend-bytes={quota}", COMMITS_SOON, release=release).start()
    while member.client.status_().dbSize < 0.8 * quota:
        grow(member.client, b"same")
    first_is("quota-high", [member], health="DEGRADED", says="the key same" if release is OURS else "")
    use_up_quota(member.client, [b"same"] * 100)
    first_is("no-space", [member], health="CRITICAL")
    follow_the_advice(member)


@pytest.mark.quick
def test_quota_full_of_data(sandbox, release):
    """Without a history to compact, keys must be deleted. That is one revision, but it frees most of the space."""
    member = sandbox.member(f"--quota-backend-bytes={8 * MIB}", COMMITS_SOON, release=release).start()
    use_up_quota(member.client, [b"data/%d" % number for number in range(100)])
    assert first_is("no-space", [member])["code"] != "no-space.history"
    member.client.compact(member.client.revision())
    first_is("no-space", [member], health="CRITICAL", says="data/: " if release is OURS else "")
    member.client.delete(b"data/", range_end=b"data0")
    follow_the_advice(member)


def test_space_advice_is_what_frees_enough(sandbox):
    """There are old revisions and free pages, but too few of either."""
    member = sandbox.member(f"--quota-backend-bytes={8 * MIB}", COMMITS_SOON).start()
    member.client.fill([(b"counter", b"x")] * 100)
    assert NO_SPACE in refusal(lambda: [member.client.put(b"data/%d" % n, bytes(20_000)) for n in range(1000)]).details()
    for _ in "before", "after the compaction":
        finding = first_is("no-space", [member])
        assert (finding["code"], finding["next"]) == ("no-space", "du")
        run_next(finding, member)
        member.ctl("compaction", "--physical", member.client.revision(), status=None)


def test_one_quota_is_smaller(cluster):
    victim = cluster.followers()[0]
    victim.stop()
    victim.start(f"--quota-backend-bytes={4 * MIB}", COMMITS_SOON)

    def is_refused():
        """The edited flag may make the follower wait five seconds before it enforces the quota (doc/settings.md)."""
        try:
            while victim.client.status_().dbSize < 4 * MIB:
                grow(victim.client, b"data/%d" % victim.client.revision())
            victim.client.put(b"key")
        except grpc.RpcError as error:
            return NO_SPACE in error.details()
        return False
    wait_for("a refusal", is_refused)
    finding = first_is("no-space", cluster)
    assert (finding["member"], finding["resource"]) == (victim.name, "settings")
    if victim.release.ours:
        run_next(finding, victim)
    else:
        victim.stop()
        victim.start(next(word for word in finding["advice"].split() if word.startswith("--quota")))
    run_next(first_is("alarm-left", cluster), victim)
    victim.client.put(b"key")


def test_the_advice_to_defragment_leaves_out_a_member_that_is_down(sandbox):
    cluster = sandbox.cluster(3, f"--quota-backend-bytes={4 * MIB}", COMMITS_SOON).start()
    down, member = cluster.followers()
    down.stop()
    use_up_quota(member.client, [b"same"] * 100)
    member.ctl("compaction", "--physical", member.client.revision())
    command = wait_for("the advice", lambda: [finding["next"] for finding in look(cluster)["findings"]
                                              if finding["id"] == "no-space" and "defrag" in finding["next"]])[0]
    assert command.startswith("--endpoints=")
    assert run(OURS.etcdctl, *command.split()).stdout.count("Finished") == 2
    comes(cluster, says="alarm-left")


def test_disk_full(sandbox):
    """The disk fills up with other files. The member must say so in time, and start again as soon as a part of them is gone."""
    member = sandbox.member()
    sandbox.small_disk(member.data, 200)
    first_is("disk-full", [member.start()], health="DEGRADED")
    junk = member.data / "junk"
    junk.write_bytes(bytes(120 * MIB))
    acknowledged = []
    with pytest.raises(grpc.RpcError):
        for number in range(100):
            acknowledged.append(member.client.put(b"fill/%d" % number, os.urandom(MIB)))
    assert acknowledged
    member.ended()
    assert "the disk is full; free space on it, then start this member again" in member.log()
    # If its end has torn a write, the start also copies the used part of the segment.
    os.truncate(junk, (104 - len(acknowledged) - 1) * MIB)
    assert member.start().client.everything(count_only=True).count >= len(acknowledged)
    member.kill()
    sandbox.small_disk(member.data, 2000)
    goes("disk-full", [member.start()])


def test_the_full_one_of_two_disks_is_named(sandbox):
    volume = sandbox.path("volume")
    sandbox.small_disk(volume, 200)
    member = sandbox.member(f"--wal-dir={volume}/wal").start()
    member.wait_for_log("the disk is nearly full")
    assert f'"path":"{volume}/wal"' in member.log()
    first_is("disk-full", [member], says="/volume/wal")


def replace_by_a_file(folder, member):
    """Permissions do not stop root. The member must not make the folder anew in between."""
    member.freeze()
    folder.rename(member.sandbox.path("gone"))
    folder.touch()
    member.thaw()


def test_backups_fail(sandbox, monkeypatch):
    folder = sandbox.path("backups")
    member = sandbox.member("--election-timeout=100", "--heartbeat-interval=10", f"--backup-dir={folder}", "--backup-interval=1s",
                            "--archive-retention=0")  # an archive would fail too, and either finding may rank first
    member.start()
    wait_for("a backup", lambda: list(folder.glob("*.db")))
    replace_by_a_file(folder, member)
    wait_for("it is late", lambda: rules(look([member]))[:1] == ["backup-late"])
    wait_for("the member's error", lambda: "not a directory" in first_is("backup-late", [member])["cause"].lower())
    monkeypatch.chdir(sandbox.folder)
    run_next(first_is("backup-late", [member]), member)
    assert sandbox.path("backup.db").exists()


def test_archive_fails(sandbox):
    folder = sandbox.path("backups") / "archive"
    member = sandbox.member("--election-timeout=100", "--heartbeat-interval=10", f"--backup-dir={folder.parent}").start()
    wait_for("an archive", lambda: member.metric("etcd_server_archive_first_timestamp_seconds"))
    replace_by_a_file(folder, member)
    comes([member], says="archive-late")
    folder.unlink()
    comes([member], says="archive-gap")
    goes("archive-late", [member])


def test_archive_is_lost_until_it_returns_or_that_is_accepted(sandbox):
    folder, away = sandbox.path("backups"), sandbox.path("away")
    member = sandbox.member("--election-timeout=100", "--heartbeat-interval=10", f"--backup-dir={folder}").start()
    wait_for("an archive", lambda: member.metric("etcd_server_archive_first_timestamp_seconds"))
    (folder / "archive").rename(away)
    comes([member], says="archive-lost")
    for series in away.iterdir():
        series.rename(folder / "archive" / series.name)
    goes("archive-lost", [member])
    goes("archive-gap", [member])

    (folder / "archive").rename(sandbox.path("removed"))
    comes([member], says="archive-lost")
    (folder / "series-lost").unlink()
    goes("archive-lost", [member])


def test_shipping_fails(sandbox):
    remote = sandbox.path("remote")
    member = sandbox.member("--election-timeout=100", "--heartbeat-interval=10", f"--backup-dir={sandbox.path('backups')}",
                            f"--backup-ship-command=cp %p '{remote}/'").start()
    comes([member], says="backup-unshipped")
    wait_for("the command's error", lambda: "cp ended with status 1" in first_is("backup-unshipped", [member])["cause"])
    remote.mkdir()
    goes("backup-unshipped", [member])


@pytest.mark.soak
def test_fragmented(sandbox, release):
    member = sandbox.member(COMMITS_SOON, release=release).start()
    for number in range(80):
        member.client.put(b"fill/%d" % number, os.urandom(MIB // 2))
    member.client.compact(member.client.delete(b"fill/", range_end=b"fill0").header.revision)
    comes([member])
    run_next(first_is("fragmented", [member]), member)
    goes("fragmented", [member])


@pytest.mark.soak
def test_no_compaction(sandbox, release):
    member = sandbox.member(f"--quota-backend-bytes={16 * MIB}", release=release).start()
    member.client.fill([(b"counter", b"x" * 300)] * 20_000)
    run_next(first_is("no-compaction", [member], health="DEGRADED"), member)
    goes("no-compaction", [member])


def slow_down_disk(member, milliseconds):
    """Delays every sync until the process that is returned is stopped."""
    strace = member.sandbox.spawn(installed("strace"), "-f", "-p", member.pid, "-e", "trace=fdatasync,fsync",
                                  "-e", f"inject=fdatasync,fsync:delay_exit={milliseconds * 1000}")
    strace.wait_for_log("attached")
    return strace


@pytest.mark.soak
@pytest.mark.timed
def test_slow_disks(cluster):
    victim, writer = cluster.followers()[0], Writer(cluster)
    delays = [slow_down_disk(victim, 150)]
    writer.goes_on(10)
    first_is("disk-slow", cluster, health="DEGRADED", says=victim.name, interval="2s")
    delays += [slow_down_disk(other, 150) for other in cluster.others(victim)]
    writer.goes_on(5)
    first_is("disks-slow", cluster, health="DEGRADED", interval="3s")
    for delay in delays:
        delay.stop()
    wait_for("the disks are quick again", lambda: not {"disk-slow", "disks-slow"} & set(rules(look(cluster))))


@pytest.mark.soak
@pytest.mark.timed
def test_slow_database_disk(sandbox):
    """The log is on another disk, which is quick."""
    cluster = sandbox.cluster().start()
    victim, writer = cluster.followers()[0], Writer(cluster, pause=0.05)
    sandbox.spawn(installed("strace"), "-f", "-p", victim.pid, "-P", victim.db, "-e", "trace=fdatasync,fsync",
                  "-e", "inject=fdatasync,fsync:delay_exit=200ms").wait_for_log("attached")
    wait_for("it is named", lambda: any((finding["code"], finding["member"]) == ("disk-slow", victim.name) and "database" in str(finding)
                                        for finding in look(cluster, interval="3s")["findings"]))
    writer.finish()


@pytest.mark.soak
@pytest.mark.timed
def test_disk_stumbles(sandbox):
    """Most syncs are quick."""
    cluster = sandbox.cluster(1).start()
    writer = Writer(cluster, pause=0.05)
    inject(cluster[0], "delay_exit=1200ms:when=1+5")
    wait_for("it is named", lambda: "some syncs take" in str(look(cluster, interval="2s")["findings"]))
    writer.finish()


@pytest.mark.soak
def test_disk_hangs(cluster):
    """The leader's disk finishes nothing for a while. Another member must lead, and nothing may be lost."""
    rule, victim = "disk-hangs", cluster.leader()
    writer = Writer(cluster, pause=0.01)
    writer.goes_on(10)  # etcd stops answering only if a commit of its database hangs, too
    delay = slow_down_disk(victim, 20_000)
    cluster.leader(among=cluster.others(victim))
    first_is(rule, cluster, health="DEGRADED", says=victim.name)
    delay.stop()
    writer.finish()
    goes(rule, cluster)
    writer.check(victim)
