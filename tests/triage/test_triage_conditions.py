"""What members tell of themselves, and who may hear it."""
import functools
import re
import resource
import shutil

import pytest
from diagnosis import comes, ends_and_is_heard, faults, first_is, look
from harness import users
from harness.certificates import Authority, Security
from harness.client import put_op, refusal
from harness.load import Worker
from harness.programs import SOURCE
from harness.waiting import wait_for

CONDITIONS = "/cetcdpb.Conditions/Conditions"


@pytest.mark.quick
def test_each_row_of_the_warnings_is_about_a_message():
    """A warning without a row raises a condition, too: tests/unit/test_conditions.c."""
    sources = "".join(path.read_text() for folder in ("server", "src") for path in (SOURCE / folder).rglob("*.c")
                      if not path.is_relative_to(SOURCE / "src/tools/triage"))
    texts = re.sub(r'"\s+"', "", sources)
    rows = re.findall(r'^[A-Z_]+\((?:WITH\()?"(.*?)", +(.*)\)$', (SOURCE / "server/conditions/warnings.def").read_text(), re.M)
    texts += "rejected connection on client, rejected connection on peer"  # put together in src/tls/tls.c
    assert len(rows) > 40
    assert [text for text, meaning in rows if text not in texts or len(meaning) < 4] == []


def test_conditions_need_a_login(sandbox):
    member = sandbox.member("--bcrypt-cost=4").start()
    assert b"election-timeout" in member.client.raw(CONDITIONS, b"")
    users.enable(member, "secret")
    assert "user name is empty" in refusal(member.client.raw, CONDITIONS, b"").details()
    assert look([member], "--user=root:secret")["members"][0]["conditions"] is not None


def test_a_lack_of_inodes_is_told_in_time(sandbox):
    member = sandbox.member()
    sandbox.mount(member.data, "-t", "tmpfs", "-o", "size=1g,nr_inodes=400,mode=0700", "tmpfs")
    member.start()
    for number in range(375):
        (member.data / f"junk-{number}").touch()
    comes([member], says="running out of inodes")
    first_is("disk-full", [member], health="DEGRADED", says=str(member.data))


def test_the_volume_of_a_linked_database_is_watched(sandbox):
    member, volume = sandbox.member().start(), sandbox.path("volume")
    member.stop()
    sandbox.small_disk(volume, 100)
    (volume / "db").write_bytes(member.db.read_bytes())
    member.db.unlink()
    member.db.symlink_to(volume / "db")
    first_is("disk-full", [member.start()])


@pytest.mark.timed
def test_a_member_that_does_not_start_tells_the_others_why(sandbox):
    cluster = sandbox.cluster(3, "--self-heal=false").start()
    victim = cluster.followers()[0]
    victim.stop()
    next((victim.data / "member/wal").glob("*.wal")).write_bytes(b"x" * 100_000)
    ends_and_is_heard(victim.start_refused, cluster, "member-failed")
    assert first_is("member-failed", cluster)["member"] == victim.name
    for flag, words in ("--snapshot-cuont=5", "snapshot-cuont"), ("--auth-token=jwt", "auth options"):
        ends_and_is_heard(functools.partial(victim.start_refused, flag), cluster, words)
        assert first_is("member-failed", cluster, says=words)["resource"] == "settings"


def test_restarts_are_counted_though_nobody_has_watched(sandbox):
    member = sandbox.member("--heartbeat-interval=20", "--election-timeout=200").start()
    for _ in range(3):
        member.kill()
        member.start()
    first_is("restarts", [member], says="3 times", sign="SILENT_END")


class Transactions(Worker):
    def act(self, client):
        client.txn(success=[put_op(b"key")])


def test_writes_in_transactions_are_counted(sandbox):
    cluster = sandbox.cluster(1).start()
    writer = Transactions(cluster, pause=0.02)
    wait_for("a rate", lambda: look(cluster)["puts_per_second"] > 0)
    writer.finish()


def test_files_that_are_gone_are_no_full_disk(sandbox):
    cluster = sandbox.cluster().start().confirm_data()  # or saving the first comparison fails, before any check of the files
    victim = cluster.followers()[0]
    victim.data.rename(sandbox.path("moved"))
    victim.wait_for_log("cannot find the member's files")
    report = look(cluster)
    first = faults(report)[0]
    assert (first["member"], first["resource"], report["may_fail"]) == (victim.name, "data", 0), report["findings"]
    victim.kill()


def test_a_log_that_is_gone_is_told_while_the_member_runs(sandbox):
    member = sandbox.member().start()
    for segment in (member.data / "member/wal").glob("*.wal"):
        segment.unlink()
    member.wait_for_log("cannot find the member's files")
    member.kill()


def test_a_directory_that_is_replaced_is_told(sandbox):
    member = sandbox.member().start()
    member.freeze()
    shutil.copytree((member.data / "member").rename(sandbox.path("old")), member.data / "member")
    member.thaw()
    member.wait_for_log("cannot find the member's files")
    member.kill()


def test_a_database_that_is_replaced_is_told(sandbox):
    member = sandbox.member().start()
    shutil.copy(member.db, sandbox.path("copy"))
    sandbox.path("copy").rename(member.db)
    comes([member], says="was replaced while the member was running")
    member.kill()


def test_a_database_that_was_rebuilt_is_told(sandbox):
    member = sandbox.member().start()
    member.client.put(b"key")
    member.stop()
    member.db.write_bytes(b"x" * member.db.stat().st_size)
    comes([member.start()], says="rebuilt the database")


def test_an_audit_log_that_drops_its_lines_is_told(sandbox):
    member = sandbox.member("--audit-log-path=/dev/full").start()
    member.client.put(b"key")
    comes([member], says="failed to write the audit log")


@pytest.mark.soak
def test_faults_that_last_are_logged_again(sandbox):
    """Otherwise the member would forget them, and so would triage."""
    authority = Authority(sandbox.path("ca"), "authority")
    old, new = (authority.issue(name, names="IP:127.0.0.1") for name in ("old", "new"))
    member = sandbox.member("--audit-log-path=/dev/full", security=Security(authority, old)).start()
    shutil.copy(new.certificate, old.certificate)

    def are_repeated():
        member.ctl("put", "key", "value")
        return all(len(member.records(words)) >= 2 for words in ("failed to write the audit log", "cannot use the new"))
    wait_for("both are logged again", are_repeated, limit=180, pause=5)


def test_a_limit_on_the_size_of_files_is_named(sandbox):
    member = sandbox.member().start()
    resource.prlimit(member.pid, resource.RLIMIT_FSIZE, (200_000, 200_000))
    refusal(member.client.put, b"key", bytes(300_000))
    assert member.ended() == 1
    assert "File too large" in member.log()


def test_a_lack_of_inodes_is_not_called_a_full_disk(sandbox):
    cluster = sandbox.cluster(3, "--snapshot-count=10")
    victim = cluster[2]
    sandbox.mount(victim.data, "-t", "tmpfs", "-o", "size=900m,nr_inodes=40,mode=0700", "tmpfs")
    cluster.start().move_leader(cluster[0])
    with pytest.raises(OSError, match="No space"):
        for number in range(40):
            (victim.data / f"other{number}").touch()
    cluster[0].client.fill((b"key", b"") for _ in range(30))
    assert victim.ended() == 1

    def is_told():  # it waits only a moment for the others
        return any(finding["id"] == "member-failed" for finding in look(cluster)["findings"]) or not victim.start_refused()
    wait_for("the others know", is_told)
    first_is("member-failed", cluster, sign="NO_INODES")
