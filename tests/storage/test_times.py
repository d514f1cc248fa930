"""All commands turn a time into the same revision, or refuse it with the same choice."""
import json
import os
import re
import shlex
import struct
import time
from datetime import datetime

import pytest
from harness.programs import OURS, installed, run
from harness.waiting import wait_for
from history import crc32c
from test_archive import ALONE, FAST, now, wait_until_archived

# Moves the wall clock by the size of the file SHIFT_FILE, in seconds, less a day. With SUSPENDS, the time since the boot
# moves too, as when a host wakes up.
MOVABLE_CLOCK = """
#define _GNU_SOURCE
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
int clock_gettime(clockid_t id, struct timespec *now)
{
    struct stat file;
    int status = (int)syscall(SYS_clock_gettime, id, now);
    if ((id == CLOCK_REALTIME || (SUSPENDS && id == CLOCK_BOOTTIME)) && stat(SHIFT_FILE, &file) == 0) now->tv_sec += file.st_size - 86400;
    return status;
}
"""


def commands(member, backups):
    """Each command that takes a time, as words without it."""
    stored = [str(OURS.etcdctl), "--from", str(backups)]
    live = [str(word) for word in member.ctl_command()]
    return [
        [*live, "get", "/k"],
        [*live, "export", "/"],
        [*live, "diff", "/"],
        [*live, "revert", "/k", "--overwrite", "--dry-run"],
        [*live, "revert", "/k", "--overwrite", "--dry-run", "--from", str(backups)],
        [*stored, "get", "/k"],
        [*stored, "export", "/"],
        [str(OURS.etcdutl), "snapshot", "restore", "--from", str(backups), "--dry-run"],
        [str(OURS.etcdutl), "restore", str(backups), "--dry-run"],
    ]


def result_of(sandbox, words):
    """What a command prints, or the revision that a restore takes."""
    printed = run(*words, status=1 if "diff" in words else 0, env={"HOST_ROOT": str(sandbox.folder)}).stdout
    return re.search(r"revision (\d+)", printed)[1] if "restore" in words else printed


def check_exact(sandbox, member, backups, moment, revision):
    for words in commands(member, backups):
        assert result_of(sandbox, [*words, "--at", moment]) == result_of(sandbox, [*words, f"--rev={revision}"]), words


def status_of(words):
    """The exit code of a refusal."""
    return 2 if "diff" in words else 1


def check_choice(sandbox, member, backups, moment, bounds, differing):
    """A wrong clock. Of the `differing` keys, /k is one."""
    for words in commands(member, backups):
        refusal = run(*words, "--at", moment, status=status_of(words)).stderr
        offers = re.findall(r"revision (\d+), as of \S+\n +(.*)", refusal)
        assert [int(revision) for revision, _ in offers] == bounds, refusal
        assert ("1 key differs" if "/k" in words else f"{differing} keys differ") in refusal
        assert "another member" not in refusal
        for revision, offer in offers:
            offered = [words[0], *shlex.split(offer)[1:]]
            assert result_of(sandbox, offered) == result_of(sandbox, [*words, f"--rev={revision}"])


def movable_clock(sandbox, suspends=False):
    """Returns the file that moves the clock, and the environment of a member that has this clock."""
    shift, library = sandbox.path("shift"), sandbox.path("clock.so")
    run(installed("cc"), "-shared", "-fPIC", f'-DSHIFT_FILE="{shift}"', f"-DSUSPENDS={int(suspends)}", "-x", "c", "-",
        "-o", library, input=MOVABLE_CLOCK)
    return shift, {"LD_PRELOAD": str(library), "ASAN_OPTIONS": "verify_asan_link_order=0"}


def shown_times(source, key):
    """The times in the newest line of the key's history."""
    line = run(OURS.etcdctl, *source, input=f"\\history {key}\n", env={"TZ": "UTC"}).stdout.partition("rev ")[0]
    day = time.strftime("%Y-%m-%d", time.gmtime())
    found = re.findall(r"(?:(\d{4}-\d\d-\d\d) )?(\d\d:\d\d:\d\d)", line)
    return [datetime.fromisoformat(f"{date or day}T{clock}+00:00").timestamp() for date, clock in found]


def forget_last_times(member):
    """Leaves only the boot and the first period in the member's file, as if it was killed before its next save."""
    path = member.data / "member/times"
    content = path.read_bytes()
    header = content[:16] + content[72:80]
    path.write_bytes(header + struct.pack("<I", crc32c(header)) + content[28:84])


def test_every_command_refuses_the_future_in_the_same_words(sandbox):
    backups = sandbox.path("backups")
    member = sandbox.member(*ALONE, f"--backup-dir={backups}").start()
    revision = member.client.put(b"/k").header.revision
    wait_until_archived(member)
    for words in commands(member, backups):
        refusal = run(*words, "--at", "2100-01-01", status=status_of(words)).stderr
        assert re.search(rf"is in the future: .*\nThe nearest state is:\n  revision {revision},", refusal), refusal


def test_a_revert_in_a_gap_of_the_files_offers_the_states_that_they_have(sandbox):
    backups = sandbox.path("backups")
    member = sandbox.member(*ALONE, f"--backup-dir={backups}").start()
    before = member.client.put(b"/k", b"before").header.revision
    wait_until_archived(member)
    member.stop()
    archiving = member.flags.pop()
    member.start().client.put(b"/k", b"in the gap")
    time.sleep(2.5)  # shorter periods count as precise
    moment = now()
    time.sleep(0.1)
    after = member.client.put(b"/k", b"after").header.revision
    member.ctl("compact", after, "--physical")
    member.stop()
    member.flags.append(archiving)
    wait_until_archived(member.start())
    refusal = member.ctl("revert", "/k", "--from", backups, "--at", moment, status=1).stderr
    assert re.findall(r"--rev=(\d+)", refusal) == [str(before), str(after)], refusal


def test_an_offered_command_has_the_users_bytes_and_no_password(member):
    def offer(*words, **options):
        return re.search(r"as of \S+\n +(.*)", member.ctl(*words, status=None, **options).stderr)[1]

    assert offer(input='revert "/a\\x00" --prefix --at 1h\n') == 'revert "/a\\x00" --prefix --rev=1'
    assert offer("watch", "-i", input='watch "a b" --at 1h\n') == 'watch "a b" --rev=2'
    for login in ["--dest-user", "root:Xq7Zk"], ["--dest-user", "root", "--dest-password", "Xq7Zk"]:
        mirror = offer("make-mirror", member.endpoint, "--at", "1h", *login)
        assert "--dest-user=root " in mirror and "Xq7Zk" not in mirror


def test_members_whose_clocks_disagree_give_one_choice_whichever_is_asked(sandbox):
    shift, environment = movable_clock(sandbox)
    with open(shift, "wb") as file:
        file.truncate(86400 - 4)
    cluster = sandbox.cluster(3, *FAST)
    cluster.members[0].env.update(environment)
    cluster.start()
    earlier = cluster.change(lambda client: client.put(b"/k", b"earlier")).header.revision
    time.sleep(1)
    moment = now()
    time.sleep(2.5)
    later = cluster.change(lambda client: client.put(b"/k", b"later")).header.revision
    time.sleep(4)
    for member in cluster.members:
        refusal = member.ctl("get", "/k", "--at", moment, status=1).stderr
        assert re.findall(r"--rev=(\d+)", refusal) == [str(earlier), str(later)]


def test_a_member_that_was_away_shows_the_times_that_the_others_know(sandbox):
    cluster = sandbox.cluster(3, *FAST).start()
    away = next(member for member in cluster.members if member is not cluster.leader())
    away.stop()
    before = time.time()
    cluster.change(lambda client: client.put(b"/k", b"unseen"))
    after = time.time()
    time.sleep(3)
    away.start().client.get(b"/k")
    (shown,) = shown_times(["--endpoints", away.endpoint], "/k")
    assert int(before) <= shown <= after


def test_a_change_is_shown_with_its_own_time_however_long_it_was_the_last(sandbox):
    backups = sandbox.path("backups")
    member = sandbox.member(*ALONE, f"--backup-dir={backups}").start()
    wait_until_archived(member)
    kept = member.client.put(b"/k", b"kept").header.revision
    time.sleep(2.1)
    before = time.time()
    member.client.delete(b"/k")
    after = time.time()
    time.sleep(2.5)
    member.client.put(b"/other")
    wait_until_archived(member)

    for source in ["--from", backups], ["--endpoints", member.endpoint]:
        (shown,) = shown_times(source, "/k")
        assert int(before) <= shown <= after
    check_exact(sandbox, member, backups, f"@{shown - 1}", kept)


def test_a_time_in_an_outage_has_the_last_write_before_it(sandbox):
    backups = sandbox.path("backups")
    member = sandbox.member(*ALONE, f"--backup-dir={backups}").start()
    wait_until_archived(member)
    member.kill()
    member.start("--archive-retention=0")
    acknowledged = [member.client.put(b"/k", b"%d" % number) for number in range(50)][-1].header.revision
    member.kill()
    forget_last_times(member)
    time.sleep(3)
    moment = now()
    time.sleep(3)
    wait_until_archived(member.start())
    member.client.put(b"/k", b"later")
    wait_until_archived(member)
    check_exact(sandbox, member, backups, moment, acknowledged)


def test_a_crash_just_after_a_change_leaves_the_quiet_seconds_before_it_exact(sandbox):
    backups = sandbox.path("backups")
    member = sandbox.member(*ALONE, f"--backup-dir={backups}").start()
    kept = member.client.put(b"/k", b"kept").header.revision
    wait_until_archived(member)
    time.sleep(1.5)  # only time has to pass: the moment lies in a quiet period, well away from both changes
    moment = now()
    time.sleep(3)
    saved = (member.data / "member/times").read_bytes()
    member.client.delete(b"/k")
    member.kill()
    (member.data / "member/times").write_bytes(saved)  # as if the kill always came before the next save
    wait_until_archived(member.start())
    check_exact(sandbox, member, backups, moment, kept)


def test_an_outage_of_three_members_under_load_has_every_acknowledged_write(sandbox):
    backups = sandbox.path("backups")
    cluster = sandbox.cluster(3, *FAST, f"--backup-dir={backups}").start()
    leader = cluster.leader()
    wait_until_archived(leader)
    acknowledged = [leader.client.put(b"/k", b"%d" % number) for number in range(200)][-1].header.revision
    for member in cluster.running():
        member.kill()
    time.sleep(3)
    moment = now()
    time.sleep(3)
    cluster.start().change(lambda client: client.put(b"/k", b"later"))
    wait_until_archived(cluster.leader())

    # No member may have stored that the last write was committed. Then the choice is between it and the one before.
    for source in ["--from", backups], ["--endpoints", cluster.leader().endpoint]:
        result = run(OURS.etcdctl, *source, "get", "/k", "--at", moment, status=None)
        offers = [int(revision) for revision in re.findall(r"--rev=(\d+)", result.stderr)]
        assert result.stdout == "/k\n199\n" or offers == [acknowledged - 1, acknowledged], result.stderr


def test_an_entry_that_waited_for_the_restart_is_not_dated_before_the_outage(sandbox):
    cluster = sandbox.cluster(3, *FAST).start()
    leader = cluster.leader()
    kept = leader.client.put(b"/k", b"kept").header.revision
    wait_for("all have it", lambda: all(member.status().header.revision == kept for member in cluster.running()))
    others = cluster.others(leader)
    for member in others:
        member.kill()
    run(*leader.ctl_command(), "--command-timeout=1s", "del", "/k", status=1)
    time.sleep(1.5)
    moment = now()
    leader.kill()
    leader.spawn()
    others[0].start()
    leader.wait_until_ready()
    wait_for("the delete is committed", lambda: not leader.client.get(b"/k").kvs)

    refusal = run(*leader.ctl_command(), "get", "/k", "--at", moment, status=1).stderr
    assert re.findall(r"--rev=(\d+)", refusal) == [str(kept), str(kept + 1)]


def test_a_host_that_was_suspended_keeps_its_times_exact(sandbox):
    backups = sandbox.path("backups")
    shift, environment = movable_clock(sandbox, suspends=True)
    member = sandbox.member(*ALONE, f"--backup-dir={backups}", env=environment).start()
    wait_until_archived(member)
    time.sleep(1.5)
    kept = member.client.put(b"/k", b"kept").header.revision
    wait_until_archived(member)
    time.sleep(1.5)
    asleep = time.time()
    sized = sandbox.path("sized")
    with open(sized, "wb") as file:
        file.truncate(86400 + 8)
    os.rename(sized, shift)
    time.sleep(1.5)
    later = member.client.put(b"/k", b"later").header.revision
    wait_for("it is archived", lambda: member.metric("etcd_server_archive_last_revision") >= later)

    # A step of the clock would leave it open whether this is before the first write.
    check_exact(sandbox, member, backups, f"@{asleep + 5}", kept)


@pytest.mark.parametrize("error", [-7200, 7200])
def test_a_boot_with_a_wrong_clock_gives_every_command_the_same_choice(sandbox, error):
    backups = sandbox.path("backups")
    shift, environment = movable_clock(sandbox)
    member = sandbox.member(*ALONE, f"--backup-dir={backups}", env=environment).start()

    def write(key, value):
        revision = member.client.put(key, value).header.revision
        wait_for("it is archived", lambda: member.metric("etcd_server_archive_last_revision") >= revision)
        return revision, now()

    wait_until_archived(member)
    first, before = write(b"/k", b"before")
    member.stop()
    with open(shift, "wb") as file:
        file.truncate(86400 + error)
    member.start()
    _, during = write(b"/k", b"during")
    last, _ = write(b"/gone", b"during")
    time.sleep(2.5)  # shorter periods count as precise
    os.remove(shift)
    time.sleep(1.5)
    corrected, after = write(b"/k", b"after")
    write(b"/k", b"newest")

    check_exact(sandbox, member, backups, before, first)
    check_choice(sandbox, member, backups, during, [first, last], differing=2)
    check_exact(sandbox, member, backups, after, corrected)
    for source in ["--from", backups], ["--endpoints", member.endpoint]:
        earliest, latest = shown_times(source, "/gone")
        assert float(before[1:]) - 1 <= earliest <= float(during[1:]) <= latest <= float(after[1:]) + 1

    (listed,) = json.loads(run(OURS.etcdutl, "snapshot", "verify", backups, "-w", "json").stdout)["byRevisionOnly"]
    assert (listed["firstRevision"], listed["lastRevision"], listed["wrongClock"]) == (first, last, True)
    member.stop()
    for words in (OURS.etcdctl, "--from", member.data, "get", "/k"), (OURS.etcdutl, "hashkv", member.db):
        assert re.findall(r"--rev=(\d+)", run(*words, "--at", during, status=1).stderr) == [str(first), str(last)]
