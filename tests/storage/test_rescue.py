"""etcdutl doctor and rescue on real directories, ours and etcd's, and the offline edits. tests/unit/test_rescue.c tries the
kinds of damage by the thousand."""
import json
import os
import re
import shlex
import shutil
from pathlib import Path

import pytest
from harness.programs import ETCD34, ETCD35, ETCD36, ETCD37, OURS, need_root, run
from harness.waiting import wait_for
from stored_state import LONG_TTL, contents, restore, segments, write_some

pytestmark = pytest.mark.hostile

PAGE = 4096
AT_ONCE = "--strict-reconfig-check=false"  # or a change of members waits until the connections are five seconds old


def utl(*words, **options):
    return run(OURS.etcdutl, *words, **options)


def doctor(*words):
    done = utl("doctor", *words, "-w", "json", status=None)
    found = json.loads(done.stdout)
    assert done.returncode == (0 if all(source["verdict"] == "usable" for source in found["sources"]) else 2)
    return found


def rescue(member, *sources):
    """Leaves the member on the new directory, and returns the account."""
    member.data = member.data.with_name(f"{member.data.name}.rescued")
    return json.loads(utl("rescue", *sources, "--output", member.data, "-w", "json").stdout)


def stamps(folder):
    return {path: (path.stat().st_mtime_ns, path.stat().st_size) for path in folder.rglob("*")}


def change_in(path, old, new):
    content = path.read_bytes()
    assert old in content
    path.write_bytes(content.replace(old, new))


def zero_pages_with(path, text):
    content = bytearray(path.read_bytes())
    pages = {match.start() // PAGE for match in re.finditer(text, content)}
    assert pages
    for page in pages:
        content[page * PAGE:(page + 1) * PAGE] = bytes(PAGE)
    path.write_bytes(content)


def values(member):
    return {kv.key: kv.value for kv in member.client.everything().kvs}


@pytest.fixture(scope="module", params=[pytest.param(OURS, marks=pytest.mark.quick), ETCD34, ETCD35, ETCD36, ETCD37])
def original(module_sandbox, request):
    """A stopped member with leases, users, a compaction and changes of the members in its history, and what it had."""
    member = module_sandbox.member("--snapshot-count=50", release=request.param).start()
    write_some(member.client, steps=80)
    learner = member.client.member_add(f"http://127.0.0.1:{module_sandbox.port()}", learner=True).member.ID
    member.client.member_remove(ID=learner)
    for command in ("user add root:secret", "user grant-role root root", "auth enable", "--user=root:secret put balance amount=1000",
                    "--user=root:secret auth disable"):
        member.ctl(*command.split())
    write_some(member.client, label=b"later", steps=30, compact=False)
    before = contents(member.client)
    member.stop()
    os.truncate(segments(member)[-1], 1 << 20)  # the rest is zeros, which each test would copy
    for spare in (member.data / "member/wal").glob("*.tmp"):
        spare.unlink()
    return member, before


@pytest.fixture
def copy(original, sandbox):
    member = sandbox.member(name=original[0].name)
    member.port, member.peer_port = original[0].port, original[0].peer_port
    shutil.copytree(original[0].data, member.data)
    return member


def test_an_intact_directory_is_called_so_and_is_not_touched(original, copy):
    before = stamps(copy.data)
    found = doctor(copy.data)
    assert {part["condition"] for part in found["sources"][0]["parts"]} == {"intact"}
    assert (found["rescue"]["revision"], found["rescue"]["latest"]) == (original[1]["revision"], True)
    assert "Start the member." in utl("doctor", copy.data / "member").stdout
    assert stamps(copy.data) == before


DAMAGE = {
    "a zeroed page": lambda member: zero_pages_with(member.db, b"amount=1000"),
    "a changed value": lambda member: change_in(member.db, b"amount=1000", b"amount=9000"),
    "no database": lambda member: member.db.unlink(),
    "no folder snap": lambda member: shutil.rmtree(member.db.parent),
    "no log": lambda member: shutil.rmtree(member.data / "member/wal"),
    "a changed entry": lambda member: change_in(segments(member)[-1], b"amount=1000", b"amount=9000"),
}


@pytest.mark.parametrize("kind", DAMAGE)
def test_the_advice_that_is_printed_brings_everything_back(original, copy, kind):
    DAMAGE[kind](copy)
    said = utl("doctor", copy.data, status=2).stdout
    before, damaged = stamps(copy.data), copy.data
    command = re.search(r"^    etcdutl (rescue .*)$", said, re.M)
    copy.release = original[0].release if kind == "no database" else OURS
    if "rebuild its database" not in said or not copy.release.ours:
        if "entry" in kind or "log" in kind:
            assert f"`etcdutl doctor {copy.data}`" in copy.start_refused()
            before = stamps(copy.data)
        copy.data = Path(re.search(r"--data-dir (\S+)", utl(*shlex.split(command[1])).stdout)[1])
        assert stamps(damaged) == before
    else:
        assert "Upstream etcd does not" in said
    after = contents(copy.start().client) if kind != "no log" else {"keys": list(copy.start().client.everything().kvs)}
    assert {**original[1], **after} == original[1]
    assert copy.ctl("user", "list").stdout == "root\n"
    assert (copy.client.revision() > 10**9) == (kind == "no log")


def test_a_renamed_folder_and_the_folders_in_it_stand_for_the_directory(sandbox, member):
    member.client.put(b"key", b"value")
    member.kill()
    kept = (member.data / "member").rename(sandbox.path("member.bak"))
    for path in kept, kept / "snap", f"{kept}/wal/":
        assert 'must be named "member"' in utl("doctor", path).stdout
        assert run(OURS.etcdctl, "--from", path, "get", "key").stdout == "key\nvalue\n"
    (kept / "snap/db").unlink()
    for _ in range(2):  # the second time, the usual name is taken
        utl(*shlex.split(re.search(r"^    etcdutl (rescue .*)$", utl("doctor", kept, status=2).stdout, re.M)[1]))
    member.data = sandbox.path("member.bak.rescued.2")
    assert values(member.start()) == {b"key": b"value"}


def test_an_interrupted_restore_is_not_taken_for_a_new_member(sandbox, member):
    member.client.put(b"key", b"value")
    member.ctl("snapshot", "save", backup := sandbox.path("backup.db"))
    new = sandbox.member()
    os.mkfifo(pipe := sandbox.path("pipe"))
    restoring = sandbox.spawn(OURS.etcdutl, "snapshot", "restore", pipe, "--data-dir", new.data)
    wait_for("it has begun", lambda: list(new.data.glob("member/snap/*.snap")))
    restoring.kill()
    advice = f"remove {new.data}/member and run it again"
    assert advice in new.start_refused()
    assert advice in utl("doctor", new.data, status=1).stderr
    assert advice in utl("snapshot", "restore", backup, "--data-dir", new.data, status=1).stderr
    shutil.rmtree(new.data / "member")
    assert values(restore(backup, new).start()) == {b"key": b"value"}


def test_the_log_is_printed_without_secrets(copy):
    text = utl("log", copy.data).stdout
    assert re.search(r'put {"key":"balance","value":"\(11 bytes\)"} by "root"', text)
    entries = [json.loads(line) for line in utl("log", copy.data, "--values", "-w", "json").stdout.splitlines()]
    assert [entry["index"] for entry in entries] == list(range(1, len(entries) + 1))
    assert {"member_add_learner", "member_remove", "compaction", "lease_grant", "auth_user_add"} <= {e["kind"] for e in entries}
    assert "unknown" not in {entry["kind"] for entry in entries}
    assert "amount=1000" in str(entries)
    assert not re.search(r"secret|JDJh|\$2a", str(entries))


@pytest.fixture
def restored(sandbox, member, request):
    """Its log does not reach back to the first keys. The parameter has options for the restore."""
    member.client.fill((b"old/%03d" % number, b"%03d-old" % number * 100) for number in range(60))
    member.ctl("snapshot", "save", sandbox.path("origin.db"))
    member.stop()
    second = restore(sandbox.path("origin.db"), sandbox.member(), *getattr(request, "param", ())).start()
    second.client.fill((b"new/%03d" % number, b"%03d-new" % number * 100) for number in range(60))
    second.before = values(second)
    second.stop()
    return second


def test_a_page_that_the_log_holds_is_repaired_even_if_the_log_is_short(restored):
    zero_pages_with(restored.db, b"030-new")
    assert values(restored.start()) == restored.before


def test_a_page_that_nothing_holds_is_listed_and_the_origin_brings_it_back(sandbox, restored):
    zero_pages_with(restored.db, b"030-old")
    damaged = restored.data
    refusal = restored.start_refused()
    assert '"msg":"the member\'s data is damaged or incomplete"' in refusal
    assert "discovery failed" not in refusal
    account = rescue(restored, damaged)["rescue"]
    found = values(restored.start())
    assert found.items() < restored.before.items()
    assert len(found) > 105
    assert {key["key"].encode() for key in account["doubtfulKeys"]} >= set(found)
    assert [loss["kind"] for loss in account["losses"] if loss["first"] <= 61]
    assert "old/000" in (restored.data / "member/rescue-report.txt").read_text()
    restored.stop()
    assert rescue(restored, damaged, sandbox.path("origin.db"))["rescue"]["exact"]
    assert values(restored.start()) == restored.before


@pytest.mark.parametrize("restored", [["--bump-revision=1000", "--mark-compacted"]], indirect=True, ids=["raised"])
def test_the_origin_helps_although_its_revision_was_raised(sandbox, restored):
    damaged, database = restored.data, restored.db
    zero_pages_with(database, b"030-old")
    assert doctor(damaged, sandbox.path("origin.db"))["rescue"]["exact"]
    database.unlink()
    assert "never existed" in " ".join(rescue(restored, damaged, sandbox.path("origin.db"))["rescue"]["notes"])
    assert values(restored.start()) == restored.before


def names(member, kind):
    return set(member.ctl(kind, "list").stdout.splitlines())


@pytest.mark.parametrize("is_current", [True, False], ids=["current", "outdated"])
@pytest.mark.parametrize("kind", ["user", "role"])
def test_a_backup_lends_lost_users_and_roles_which_count_as_exact_only_if_they_are(sandbox, member, kind, is_current):
    name = "{:03}-" + kind * 50  # so that they fill several pages
    flags = ["--no-password"] if kind == "user" else []
    for number in range(30):
        member.ctl(kind, "add", name.format(number), *flags)
    member.ctl("snapshot", "save", backup := sandbox.path("backup.db"))
    lent = names(member, kind)
    member.client.put(b"later", b"than the backup")
    if not is_current:
        member.ctl(kind, "delete", name.format(16))
    member.stop()
    shutil.rmtree(member.data / "member/wal")
    zero_pages_with(member.db, name.format(15).encode())
    account = rescue(member, member.data, backup)["rescue"]
    assert account["exact"] == is_current
    assert ("Users and roles are damaged" in " ".join(account["notes"])) != is_current
    assert values(member.start()) == {b"later": b"than the backup"}
    assert names(member, kind) == lent


@pytest.mark.parametrize("is_current", [True, False], ids=["current", "outdated"])
def test_a_backup_lends_lost_leases_and_one_that_it_lacks_is_recreated(sandbox, member, is_current):
    leases = [int.from_bytes(b"lease%03d" % number, "big") for number in range(400)]
    newer = [] if is_current else [leases.pop(200)]
    for lease in leases:
        member.client.grant(LONG_TTL, lease)
    member.ctl("snapshot", "save", backup := sandbox.path("backup.db"))
    for lease in newer:
        member.client.grant(LONG_TTL, lease)
    member.client.put(b"leased", lease=int.from_bytes(b"lease200", "big"))
    member.stop()
    shutil.rmtree(member.data / "member/wal")
    zero_pages_with(member.db, b"lease200")
    assert rescue(member, member.data, backup)["rescue"]["exact"] == is_current
    client = member.start().client
    granted = {lease: client.time_to_live(ID=lease).grantedTTL for lease in client.leases()}
    assert granted == dict.fromkeys(leases, LONG_TTL) | dict.fromkeys(newer, 3600)
    client.revoke(int.from_bytes(b"lease200", "big"))
    assert values(member) == {}


def listed(account):
    return {key["key"]: key["doubt"] for key in account["doubtfulKeys"]}


def test_a_write_that_a_dropped_alarm_had_refused_is_listed(sandbox, restored):
    restored.start().client.alarm(action="ACTIVATE", alarm="NOSPACE", memberID=1)
    restored.stop()
    shutil.copy(restored.db, sandbox.path("committed.db"))
    assert "space exceeded" in restored.start().ctl("put", "new/001", "refused", status=1).stderr
    restored.stop()
    shutil.copy(sandbox.path("committed.db"), restored.db)  # as if it was killed before its next commit
    zero_pages_with(restored.db, b"030-old")
    assert listed(rescue(restored, restored.data)["rescue"]).get("new/001") == "replayed"


def test_a_key_that_a_lost_transaction_may_have_deleted_is_listed(restored):
    restored.start().client.fill((b"early/%d" % number, b"%d-early" % number * 100) for number in range(9))
    # The first cannot be replayed without old/030. The second deletes in its branch for failure.
    restored.ctl("txn", input=f'value("old/030") = "{"030-old" * 100}"\n\nput beside the-deletion\ndel new/001\n\n\n')
    restored.ctl("txn", input='value("old/030") = "other"\n\n\nput beside the-deletion\ndel new/002\n\n')
    restored.client.fill((b"late/%d" % number, b"%d-late" % number * 100) for number in range(20))
    restored.stop()
    zero_pages_with(restored.db, b"030-old|the-deletion")
    doubts = listed(rescue(restored, restored.data)["rescue"])
    assert [doubts[f"new/00{number}"] for number in (1, 2, 3)] == ["missing", "outdated", "unverified"]


def test_a_packed_backup_in_a_folder_is_used(sandbox, member):
    (folder := sandbox.path("backups")).mkdir()
    for name in "1.db", "2.db":
        member.client.put(b"key", name.encode())
        member.ctl("snapshot", "save", folder / name)
    run("gzip", folder / "2.db")
    member.stop()
    rescue(member, folder)
    assert values(member.start()) == {b"key": b"2.db"}


def test_a_learner_can_be_forced_and_a_removed_member_rescued(sandbox):
    cluster = sandbox.cluster(2, AT_ONCE).start()
    first, removed = cluster
    first.client.put(b"key", b"value")
    learner = cluster.join(learner=True)
    wait_for("the learner has the key", lambda: learner.client.get(b"key", serializable=True).count)
    cluster.move_leader(removed)
    cluster.remove(removed, on=removed)
    cluster.stop()
    assert learner.start("--force-new-cluster").client.put(b"more")
    assert f"etcdutl rescue {removed.data}" in removed.start_refused("--force-new-cluster")
    assert doctor(removed.data)["sources"][0]["verdict"] == "fenced"
    rescue(removed, removed.data)
    assert values(removed.start()) == {b"key": b"value"}


def test_a_refused_start_is_titled_by_its_cause(sandbox, member):
    second = sandbox.member()
    second.port = member.port
    assert '"msg":"cannot listen on an address"' in second.start_refused()
    joining = sandbox.member("--initial-cluster-state=existing")
    joining.initial_cluster = f"{joining.name}={joining.peer_url},{member.name}={member.peer_url}"
    assert '"msg":"discovery failed"' in joining.start_refused()


def test_a_backup_of_another_cluster_is_left_out(sandbox, restored):
    other = sandbox.member().start()
    other.client.fill((b"other/%d" % number, b"") for number in range(70))
    other.ctl("snapshot", "save", sandbox.path("other.db"))
    restored.db.unlink()
    assert "--accept-doubts" in utl("rescue", restored.data, sandbox.path("other.db"), "--output", sandbox.path("new"), status=1).stderr
    account = rescue(restored, restored.data, sandbox.path("other.db"), "--accept-doubts")["rescue"]
    assert "other.db was left out" in " ".join(account["notes"])
    assert set(values(restored.start())) == {key for key in restored.before if key.startswith(b"new/")}
    restored.stop()
    other.stop()
    assert "leave one out" in utl("doctor", restored.data, other.data, status=1).stderr


@pytest.mark.parametrize("options", [[], ["--bump-revision=1000"]], ids=["exact", "raised"])
def test_a_rescued_member_that_loses_its_database_is_rescued_with_its_former_directory(sandbox, member, options):
    member.client.fill([(b"old", b"1"), (b"deleted", b"1")])
    member.stop()
    former = member.data
    rescue(member, former, *options)
    member.start().client.put(b"new", b"2")
    member.client.delete(b"deleted")
    member.stop()
    member.db.unlink()
    assert "repeat that rescue" in utl("doctor", member.data, former, status=1).stderr
    utl("rescue", former, *options, "--output", sandbox.path("again"))
    rescue(member, member.data, sandbox.path("again") / "member/snap/db")
    assert values(member.start()) == {b"old": b"1", b"new": b"2"}


def test_one_file_of_a_member_leads_to_its_directory(member):
    member.client.put(b"key")
    member.stop()
    assert f"give its data directory, {member.data}\n" in utl("doctor", segments(member)[0], status=1).stderr
    assert f"give the directory {member.data} " in " ".join(utl("doctor", member.db).stdout.split())


@pytest.mark.parametrize("is_restored", [False, True], ids=["founded", "restored"])
def test_a_rescued_member_never_applies_its_old_log_again(sandbox, member, is_restored):
    log = sandbox.path("log")
    if is_restored:
        member.ctl("snapshot", "save", sandbox.path("origin.db"))
        member = restore(sandbox.path("origin.db"), sandbox.member()).start()
    member.client.put(b"key", b"value")
    before = list(member.client.everything().kvs)
    member.stop()
    shutil.move(member.data / "member/wal", log)
    said = utl("rescue", member.data, "--wal-dir", log, "--output", sandbox.path("new")).stdout
    member.data = sandbox.path("new")
    assert "do not belong together" in member.start_refused(f"--wal-dir={log}")
    assert list(member.start(f"--wal-dir={log}", *shlex.split(said.splitlines()[-1])).client.everything().kvs) == before


@pytest.mark.parametrize("options", [[], ["--snapshot-count=5"]], ids=["replayed", "repaired"])
@pytest.mark.parametrize("origin", ["another cluster", "a restore"])
def test_a_database_that_was_copied_in_is_neither_served_nor_replaced(sandbox, member, origin, options):
    member.client.put(b"other", b"")
    member.ctl("snapshot", "save", sandbox.path("other.db"))
    member.stop()
    victim = sandbox.member(*options).start()
    for number in range(12):
        victim.client.put(b"%d" % number, b"")
    victim.stop()
    if origin == "a restore":  # with the same ids
        member = sandbox.member(name=victim.name)
        member.peer_port, member.data = victim.peer_port, sandbox.path("restored")
        restore(sandbox.path("other.db"), member)
    shutil.copy(member.db, victim.db)
    assert "do not belong together" in victim.start_refused()
    assert "do not belong together" in utl("doctor", victim.data, status=1).stderr
    assert run(OURS.etcdctl, "--from", victim.data, "get", "other", status=None).returncode != 0
    assert victim.db.read_bytes() == member.db.read_bytes()
    rescue(victim, victim.db)
    assert b"other" in values(victim.start())


@pytest.mark.parametrize("origin", ["another cluster", "another restore", "the same addresses"])
def test_a_log_that_begins_with_a_restore_accepts_no_foreign_database(sandbox, restored, origin):
    other = sandbox.member(name=restored.name if origin == "the same addresses" else "other")
    other.data = sandbox.path("elsewhere")
    if origin == "the same addresses":
        other.peer_port = restored.peer_port
    if origin != "another cluster":
        restore(sandbox.path("origin.db"), other)
    if origin != "another restore":
        other.start().client.put(b"new/000", b"foreign")
        other.stop()
    shutil.copy(other.db, restored.db)
    if origin != "the same addresses":  # to a member, this looks like corrupt rows
        assert "move it away" in restored.start_refused()
    assert "do not belong together" in utl("doctor", restored.data, status=1).stderr
    restored.db.unlink()
    assert rescue(restored, restored.data, sandbox.path("origin.db"))["rescue"]["exact"]
    assert values(restored.start()) == restored.before


def test_the_doctor_tells_the_databases_of_two_etcds_with_the_same_ids_apart(sandbox):
    member = sandbox.member(release=ETCD35)
    for history in b"first", b"second":
        shutil.rmtree(member.data, ignore_errors=True)
        member.start().client.fill((b"%d" % number, history) for number in range(4 * len(history)))
        member.stop()
        shutil.move(member.db, sandbox.path(history.decode()))
    shutil.copy(sandbox.path("first"), member.db)
    assert "do not belong together" in utl("doctor", member.data, status=1).stderr


def test_an_old_copy_of_a_directory_does_not_pass_for_the_way_out(sandbox, member):
    member.stop()
    shutil.copytree(member.data, old := sandbox.path("old"), ignore=shutil.ignore_patterns("*.tmp"))
    member.start().client.put(b"later", b"than the copy")
    member.ctl("snapshot", "save", backup := sandbox.path("backup.db"))
    member.stop()
    assert f"Do not start the member on {old}:" in utl("doctor", old, member.data).stdout
    shutil.rmtree(member.data / "member/wal")
    for later, status in (member.data, 2), (backup, 0):
        said = utl("doctor", old, later, status=status).stdout
        assert "member replace" not in said
        assert "Rescued 1 key" in utl(*shlex.split(re.search(r"^    etcdutl (rescue .*)$", said, re.M)[1])).stdout


def test_a_member_with_another_history_under_the_same_ids_starts_like_a_corrupt_etcd(member):
    """etcd's tests of the corruption alarm change every key and value, and expect the member to start."""
    def put_and_stop(key, value):
        while member.status().raftIndex < 20:  # a start does not always take the same number of entries
            member.client.delete(b"absent")
        member.client.put(key, value)
        member.stop()
    put_and_stop(b"key", b"value")
    foreign = member.db.read_bytes()
    shutil.rmtree(member.data)
    member.start()
    put_and_stop(b"other", b"text")
    member.db.write_bytes(foreign)
    assert "do not belong together" in utl("doctor", member.data, status=1).stderr
    member.start()


def test_a_member_that_missed_its_removal_is_neither_started_nor_replaced(sandbox):
    cluster = sandbox.cluster(3, AT_ONCE).start()
    gone, gone_id = cluster[2], cluster[2].id()
    gone.stop()
    cluster.remove(gone, member_id=gone_id)
    cluster.catch_up()
    cluster.stop()
    said = utl("doctor", cluster[0].data, cluster[1].data, gone.data, status=2).stdout
    assert f"Do not start the member of {gone.data}" in " ".join(said.split())
    assert "Start the other members." in said
    assert "member replace" not in said


def test_members_move_although_their_databases_know_none_of_them(sandbox):
    cluster = sandbox.cluster(3, "--backend-batch-interval=1h").start()
    cluster[0].client.put(b"key", b"value")
    for member in cluster:
        member.kill()
        member.peer_port = sandbox.port()
    for member in cluster:
        utl("member", "update", "--data-dir", member.data, cluster.initial_cluster())
    assert values(cluster.start()[1]) == {b"key": b"value"}


def test_only_voters_count_for_a_quorum(sandbox):
    cluster = sandbox.cluster(2, AT_ONCE).start()
    first, second = cluster
    first.client.put(b"key", b"value")
    learner = cluster.join(learner=True)
    for member in second, learner:
        wait_for("it has the key", lambda member=member: member.client.get(b"key", serializable=True).count)
    cluster.stop()
    shutil.copytree(first.data, sandbox.path("copy"), ignore=shutil.ignore_patterns("*.tmp"))
    assert "--force-new-cluster" in utl("doctor", first.data, learner.data, sandbox.path("copy")).stdout
    assert "--force-new-cluster" not in utl("doctor", first.data, second.data).stdout


def test_a_follower_that_has_repaired_itself_has_the_same_data_as_the_others(sandbox):
    cluster = sandbox.cluster().start_together()
    leader = cluster.leader()
    follower = cluster.others(leader)[0]
    leader.client.put(b"marked", b"a mark")
    write_some(leader.client, steps=40)
    cluster.catch_up()
    follower.stop()
    zero_pages_with(follower.db, b"a mark")
    write_some(leader.client, steps=10, compact=False)
    said = " ".join(utl("doctor", follower.data, status=2).stdout.split())
    assert "will take its leader's database" in said
    assert "--force-new-cluster" not in said
    assert "etcdutl doctor" in follower.start_refused("--self-heal=false")
    assert follower.start().records("has replaced its database by the leader's")
    cluster.catch_up()


def test_voters_that_are_all_damaged_exit_and_the_advice_brings_everything_back(cluster):
    for member in cluster:
        member.client.put(member.name.encode(), b"mark of " + member.name.encode())
        member.client.fill((b"%s/%d" % (member.name.encode(), number), bytes(700)) for number in range(20))
    cluster.catch_up()
    first, before = cluster[0], values(cluster[0])
    cluster.stop()
    for member in cluster:
        zero_pages_with(member.db, b"mark of " + member.name.encode())
        member.spawn()
    for member in cluster:
        assert member.ended() == 1
        assert f"`etcdutl doctor {member.data}`" in member.log()
    said = utl("doctor", *(member.data for member in cluster), status=2).stdout
    assert "can start" not in said
    assert "member replace" not in said
    rescued = utl(*shlex.split(re.search(r"^    etcdutl (rescue .*)$", said, re.M)[1])).stdout
    assert "Nothing is lost" in rescued
    first.data = Path(re.search(r"--data-dir (\S+)", rescued)[1])
    assert values(first.start()) == before


def test_members_fill_each_others_gaps(cluster):
    first, second, _ = cluster
    first.client.put(b"early", b"first-mark")
    write_some(first.client, steps=30)
    first.client.put(b"late", b"second-mark")
    write_some(first.client, steps=30)
    cluster.catch_up()
    before = values(first)
    cluster.stop()
    for member, mark in (first, b"first-mark"), (second, b"second-mark"):
        member.db.unlink()
        os.truncate(segments(member)[-1], 1 << 20)
        change_in(segments(member)[-1], mark, mark.upper())
    assert f"etcdctl member replace {first.name}" in utl("doctor", first.data, status=2).stdout
    assert not doctor(first.data)["rescue"]["exact"]
    assert rescue(first, first.data, second.data)["rescue"]["exact"]
    assert values(first.start()) == before
    assert len(first.client.member_list_().members) == 1


def test_offline_commands_leave_the_files_to_their_owner(member):
    need_root("give files away")
    member.ctl("user", "add", "root:old")
    member.stop()
    os.chown(member.data, 1234, 5678)
    run(*shlex.split(re.search(r"^    (chown .*)$", utl("doctor", member.data).stdout, re.M)[1]))
    utl("auth", "reset-password", "--data-dir", member.data, input="\ufeffnew\r\n")
    utl("member", "update", "--data-dir", member.data, f"{member.name}=http://127.0.0.1:1")
    utl("defrag", "--data-dir", member.data)
    first = member.data
    rescue(member, first)
    for path in *first.rglob("*"), member.data, *member.data.rglob("*"):
        assert (path.stat().st_uid, path.stat().st_gid) == (1234, 5678)


def test_offline_commands_refuse_what_would_do_harm(member, sandbox):
    assert "etcdctl defrag" in utl("defrag", "--data-dir", member.data, "--timeout=1ms", status=1).stderr
    assert "stop the etcd" in utl("doctor", member.data, "--timeout=1ms", status=1).stderr
    member.client.put(b"balance", b"amount=1000")
    member.client.member_add(f"http://127.0.0.1:{sandbox.port()}", learner=True)
    for command in "user add root:secret", "user grant-role root root", "auth enable":
        member.ctl(*command.split())
    member.stop()
    assert "reset-password" in utl("auth", "disable", "--data-dir", member.data, status=1).stderr
    assert "no member is called x" in utl("member", "update", "--data-dir", member.data, "x=http://a:1", status=1).stderr
    assert "not empty" in utl("rescue", member.data, "--output", member.data, status=1).stderr
    sandbox.path("empty").mkdir()
    assert "contains no etcd data" in utl("doctor", sandbox.path("empty"), status=1).stderr
    change_in(member.db, b"amount=1000", b"amount=9000")
    before = member.db.read_bytes()
    for command in "defrag", "auth disable", "member update m1=http://a:1", "migrate --target-version=3.5":
        assert "checksum" in utl(*command.split(), "--data-dir", member.data, status=1).stderr
    assert member.db.read_bytes() == before
