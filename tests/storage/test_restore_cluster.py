"""`etcdutl restore` brings a cluster back with the chosen data, or refuses with advice that works."""
import gzip
import itertools
import re
import shlex
import shutil
import signal
import time
from pathlib import Path

import pytest
from disaster import World, page
from harness.guides import environment, indented_blocks
from harness.options import each_seed
from harness.programs import BUILD, ETCD34, ETCD35, OURS, installed, need_root, run
from harness.waiting import wait_for
from test_archive import wait_until_archived


@each_seed(1)
def test_an_operator_recovers_from_a_drawn_disaster(sandbox, certificates, seed):
    World(sandbox, certificates, seed).run()


@pytest.mark.parametrize(("seed", "disasters"), [(2, "volumes_emptied volume_full"), (3, "wrong_restore hosts_lost new_addresses"),
                                                 (4, "archive_differs"), (5, "one_stopped_early")])
def test_an_operator_recovers_from(sandbox, certificates, seed, disasters):
    World(sandbox, certificates, seed).run([getattr(World, name) for name in disasters.split()])


@pytest.mark.soak
@pytest.mark.parametrize(("fault", "disaster", "complaint"), [
    ("each-host-alone", World.hosts_lost, "in a cluster of its own"), ("newest-history-wins", World.volumes_emptied, "has other data"),
    ("revisions-repeat", World.wrong_restore, "keep refusing the plan"), ("wrong-hash-passes", World.archive_differs, "has other data")])
def test_the_disasters_find_a_planted_fault(sandbox, certificates, monkeypatch, fault, disaster, complaint):
    run("make", "-C", BUILD, "tests/storage/planted-tool/etcdutl", timeout=200)
    monkeypatch.setenv("SIM_PLANT", fault)
    world = World(sandbox, certificates, seed=5)
    for host in world.hosts:
        (host.root / "etcdutl").symlink_to(BUILD / "tests/storage/planted-tool/etcdutl")
    with pytest.raises(AssertionError, match=complaint):
        world.run([disaster])


@pytest.fixture
def restore(sandbox):
    """Runs the command on a host whose root is the sandbox."""
    def run_restore(*words, status=0, **variables):
        return run(OURS.etcdutl, "restore", *words, status=status, env={"HOST_ROOT": str(sandbox.folder), **variables})
    return run_restore


def place(member):
    return f"--name={member}", f"--data-dir={member.data}"


def snapshot_of(member, name="snapshot"):
    member.ctl("snapshot", "save", member.sandbox.path(name))
    return member.sandbox.path(name)


def commands_for_others(said):
    return [shlex.split(words) for words in re.findall(r"^    etcdutl restore (.*)", said, re.M)]


def archiving(sandbox, size=1, keys=10):
    cluster = sandbox.cluster(size, f"--backup-dir={sandbox.path('backups')}").start()
    write(cluster[0], b"app", keys)
    return cluster, sandbox.path("backups")


def write(member, prefix, count):
    member.client.fill((b"%s/%d" % (prefix, number), b"") for number in range(count))
    wanted = f" to {member.client.revision()} can be restored"
    wait_for(wanted, lambda: wanted in run(OURS.etcdutl, "snapshot", "verify", member.sandbox.path("backups"), status=None).stdout, pause=0.2)


@pytest.mark.parametrize("release", [OURS, ETCD34, ETCD35])
def test_a_gzipped_snapshot_restores_a_cluster_without_its_alarms(sandbox, restore, release):
    cluster = sandbox.cluster([release] * 3).start()
    first = cluster.leader()
    first.client.put(b"key", b"saved")
    first.client.alarm(action=1, memberID=first.id(), alarm=1)
    sandbox.path("backup.gz").write_bytes(gzip.compress(snapshot_of(first).read_bytes()))
    for member in cluster:
        member.kill()

    others = commands_for_others(restore(sandbox.path("backup.gz"), *place(first)).stdout)
    for words in others * 2:  # a repetition does no harm
        restore(*words)
    cluster.start()
    cluster.change(lambda client: client.put(b"new"))
    assert [member.client.everything().count for member in cluster] == [2] * 3
    assert "saved" in run(OURS.etcdctl, "--from", first.data / "before-restore-1", "get", "key").stdout


@pytest.mark.quick
def test_a_plan_is_reproduced_or_refused(sandbox, restore):
    first, second = cluster = sandbox.cluster(2).start()
    older = snapshot_of(first, "older")
    first.client.put(b"key")
    newer = snapshot_of(first)
    assert "still runs" in restore(newer, *place(first), status=1).stderr
    first.kill()
    assert f"{second} still answers" in restore(newer, *place(first), status=1).stderr
    assert [file.name for file in first.data.iterdir()] == ["member"]
    second.kill()

    (_, _, plan, *_), = commands_for_others(restore(newer, *place(first)).stdout)
    assert "does not have the state" in restore(older, "--plan", plan, *place(second), status=1).stderr
    assert "not a whole plan" in restore(newer, "--plan", plan[:-1], *place(second), status=128).stderr
    assert "not made for" in restore(newer, "--plan", plan, *place(second), f"--members={second}={second.peer_url}", status=1).stderr
    restore(newer, "--plan", plan, ETCD_NAME=second.name, ETCD_DATA_DIR=f"/{second}")  # as in its container

    cluster.start().stop()
    assert "would repeat revisions" in restore(newer, "--plan", plan, *place(second), status=1).stderr
    assert "continues at 4000000000" in restore(newer, *place(second)).stdout


def test_learners_in_a_backup_need_a_decision(sandbox, restore):
    member, = cluster = sandbox.cluster(1).start()
    cluster.add(f"http://127.0.0.1:{sandbox.port()}", learner=True)
    snapshot = snapshot_of(member)
    member.stop()
    _, voters = re.findall(r"^    (--members .*)", restore(snapshot, *place(member), status=1).stderr, re.M)
    restore(snapshot, *place(member), *shlex.split(voters))
    member.start().client.put(b"key")


def test_a_new_host_gets_files_for_the_user_of_its_unit(sandbox, member, restore):
    need_root("give files away")
    snapshot = snapshot_of(member)
    member.stop()
    unit = sandbox.path("etc/systemd/system/etcd.service")
    unit.parent.mkdir(parents=True)
    settings = f"[Service]\nUser=4711\nExecStart=/usr/bin/etcd --name {member} --data-dir /new/etcd/data --wal-dir /new/wal"

    unit.write_text(f"{settings} --force-new-cluster\n")
    assert "remove that option" in restore(snapshot, status=1).stderr
    unit.write_text(f"{settings} --initial-advertise-peer-urls http://127.0.0.1:1\n")
    assert "--members" in restore(snapshot, status=1).stderr
    assert not sandbox.path("new").exists()

    unit.write_text(f"{settings}\n")
    assert "systemctl start --no-block etcd.service" in restore(snapshot).stdout
    assert {file.stat().st_uid for file in [sandbox.path("new"), *sandbox.path("new").rglob("*")]} == {4711}


def test_on_a_terminal_it_asks_first(sandbox, member):
    snapshot = snapshot_of(member)
    member.stop()
    for answer, result in ("n", "nothing was changed"), ("y", "Restored"):
        terminal = sandbox.terminal(OURS.etcdutl, "restore", snapshot, *place(member), HOST_ROOT=str(sandbox.folder))
        terminal.wait("Restore this? [y/N]")
        terminal.send(f"{answer}\r")
        terminal.expect(result)
        assert (member.data / "before-restore-1").exists() == (answer == "y")


def test_each_host_can_use_its_own_archive_although_they_end_at_different_entries(sandbox, restore):
    cluster = sandbox.cluster(3)
    for member in cluster:
        member.flags.append(f"--backup-dir={member.data}.backups")
    early = cluster.start().leader()
    early.client.put(b"key")
    wait_until_archived(early)
    early.kill()
    last = cluster.leader()
    wait_until_archived(last)
    for member in cluster.running():
        member.stop()

    (_, _, plan, *_), _ = commands_for_others(restore(f"{last.data}.backups", *place(last)).stdout)
    assert "1 keys" in restore(f"{early.data}.backups", "--plan", plan, *place(early)).stdout


def test_an_earlier_restore_is_known_from_any_trace(sandbox, restore):
    (member,), backups = archiving(sandbox)
    snapshot = snapshot_of(member)
    member.stop()
    restore(snapshot, *place(member))
    (member.data / "member/snap/db").write_bytes(b"")
    assert "continues at 4000000000" in restore(snapshot, *place(member)).stdout

    write(member.start(), b"later", 1)
    member.kill()
    shutil.rmtree(member.data)
    assert "continues at 6000000000" in restore(shutil.copy(snapshot, backups), "--dry-run").stdout
    assert "continues at 6000000000" in restore(snapshot, ETCD_NAME=member.name, ETCD_DATA_DIR="/new", ETCD_BACKUP_DIR="/backups").stdout


def test_a_restore_that_is_killed_at_any_rename_leaves_no_empty_member(sandbox, restore):
    wal = f"--wal-dir={sandbox.path('wal')}"
    member = sandbox.member(wal).start()
    member.client.put(b"key")
    snapshot = snapshot_of(member)
    member.stop()
    assert "--wal-dir" in restore(snapshot, *place(member), status=1).stderr

    refusals = 0
    for number in itertools.count(1):
        if run(installed("strace"), "-o", "/dev/null", f"--inject=/^rename:signal=KILL:when={number}", OURS.etcdutl, "restore", snapshot,
               *place(member), wal, status=None, env={"ASAN_OPTIONS": "detect_leaks=0"}).returncode != -signal.SIGKILL:
            break
        if (member.data / "restore-unfinished").exists():
            refusals += "run it again" in run(*member.command(), status=1).stderr
            restore(snapshot, *place(member), wal)
        assert member.start().client.get(b"key").count == 1
        member.stop()
    assert refusals >= 4


# ---- doubts ----

def test_the_backup_of_another_cluster_needs_an_answer_even_at_the_same_address(member, restore):
    snapshot = snapshot_of(member)
    member.stop()
    shutil.rmtree(member.data)
    member.start("--initial-cluster-token=another").stop()
    said = restore(snapshot, *place(member), status=1).stderr
    assert "of another cluster" in said
    restore(snapshot, *place(member), *shlex.split(said.splitlines()[-1]))


def test_an_archive_that_ends_before_the_data_directory_is_not_the_newest_state(sandbox, restore):
    (member,), backups = archiving(sandbox)
    member.stop()
    stale = shutil.copytree(backups, sandbox.path("stale"))
    member.start().client.put(b"later")
    member.stop()
    point, = re.findall(r"To drop them, use --point (\S+)", restore(stale, *place(member), status=1).stderr)
    assert "10 keys" in restore(stale, "--point", point, *place(member)).stdout


def test_a_history_that_a_restore_gave_up_does_not_fail_the_daily_checks(sandbox):
    (member,), backups = archiving(sandbox, keys=30)
    snapshot = snapshot_of(member)
    write(member, b"mistake", 5)
    member.stop()
    shutil.rmtree(member.data)
    run(OURS.etcdutl, "snapshot", "restore", snapshot, f"--data-dir={member.data}")
    write(member.start(), b"later", 1)
    run(OURS.etcdutl, "snapshot", "verify", backups, "--max-age=1h")
    run(OURS.etcdutl, "snapshot", "keep", "today", "--from", backups)


@pytest.mark.parametrize("heartbeats", [0, 3, 30])
def test_an_empty_start_is_a_rival_until_a_restore_has_chosen(sandbox, restore, heartbeats):
    (member,), backups = archiving(sandbox)
    member.kill()
    shutil.rmtree(member.data)
    member.spawn().wait_for_log("started empty beside")
    (member.data / "member/former").unlink()
    write(member.wait_until_ready(), b"heartbeat", heartbeats)
    then = f"--at=@{time.time()}"
    member.stop()

    run(OURS.etcdutl, "snapshot", "verify", backups, "--max-age=1h", "--accept-doubts")
    for words in (["snapshot", "verify", backups], ["snapshot", "restore", backups, "--dry-run"], ["restore", backups, *place(member)],
                  ["restore", backups, then, *place(member)]):
        done = run(OURS.etcdutl, *words, status=1)
        choices = {int(keys): point for point, keys in re.findall(r"--point (\S+)  (\d+) keys", done.stdout + done.stderr)}
        assert set(choices) == {10, heartbeats}
    assert "--accept-doubts" in run(OURS.etcdutl, "rescue", backups, "--output", sandbox.path("rescued"), status=1).stderr

    restore(backups, "--point", choices[10], *place(member))
    write(member.start(), b"later", 1)
    run(OURS.etcdutl, "snapshot", "verify", backups, "--max-age=1h")
    look, = page("Look first")
    said = run("sh", "-c", look.replace(' --at "$WHEN"', ""), env=environment(BACKUP=backups, HOST_ROOT=sandbox.folder)).stdout
    assert "11 keys" in said and f"{member} still answers" in said


@pytest.mark.parametrize("heartbeats", [3, 30])
def test_rivals_are_found_among_full_backups_alone(sandbox, member, restore, heartbeats):
    sandbox.path("backups").mkdir()
    for day, (prefix, count) in enumerate([(b"app", 5), (b"more", 5), (b"heartbeat", heartbeats), (b"heartbeat", heartbeats)], 1):
        if day == 3:
            assert "10 keys" in restore(sandbox.path("backups"), "--dry-run").stdout
            member.kill()
            shutil.rmtree(member.data)
            member.start()
        member.client.fill((b"%s/%d" % (prefix, number), b"") for number in range(count))
        snapshot_of(member, f"backups/etcd-2020010{day}T000000Z.db")
    assert re.findall(r"  (\d+) keys", restore(sandbox.path("backups"), "--dry-run", status=1).stderr) == [f"{heartbeats}", "10"]


def test_a_drill_serves_alone_but_does_not_split_the_cluster(sandbox):
    cluster, backups = archiving(sandbox, size=2)
    cluster.stop()
    member, drill = cluster[0], indented_blocks("doc/restore.md", "A drill")[0].splitlines()[0]
    member.data = sandbox.path("drill")
    assert "separate cluster of one" in run("sh", "-c", drill, cwd=sandbox.folder, env=environment(BACKUP=backups)).stderr
    assert "`etcdutl restore BACKUP`" in member.start_refused()

    alone = f"--initial-cluster={member}={member.peer_url}"
    assert member.start(alone).client.get(b"app/9").kvs
    member.stop()
    assert "cluster of one" in member.start_refused("--initial-cluster=", "--discovery-srv=example.invalid")
    marker = Path(re.search(r'delete (\S+)"', member.start_refused())[1])
    marker.unlink()
    member.start().ctl("member", "add", str(cluster[1]), "--learner", f"--peer-urls={cluster[1].peer_url}")
    member.stop()

    marker.touch()  # it means nothing once the cluster has grown
    assert member.start().client.get(b"app/9").kvs


def test_etcds_command_does_not_repeat_revisions_in_a_second_try(sandbox):
    def restore_to(revision, bump, status=0):
        member.kill()
        shutil.rmtree(member.data, ignore_errors=True)
        return run(OURS.etcdutl, "snapshot", "restore", backups, f"--rev={revision}", f"--data-dir={member.data}", "--mark-compacted",
                   f"--bump-revision={bump}", status=status)

    (member,), backups = archiving(sandbox)
    restore_to(9, 1000)
    write(member.start(), b"later", 3)
    seen = member.client.revision()
    assert "Keys: 11," in run(OURS.etcdutl, "snapshot", "restore", backups, "--dry-run").stdout
    point, = re.findall(r"--point (\S+)", run(OURS.etcdutl, "snapshot", "restore", backups, "--rev=5", "--dry-run").stdout)
    assert "would repeat" in run(OURS.etcdutl, "snapshot", "restore", backups, "--point", point, "--bump-revision=1000", "--mark-compacted",
                                 f"--data-dir={sandbox.path('beside')}", "--initial-cluster=default=http://localhost:2380,b=http://b:2380",
                                 status=1).stderr
    restore_to(5, re.search(r"--bump-revision (\d+)", restore_to(5, 1000, status=1).stderr)[1])
    assert member.start().client.revision() > seen


def test_etcds_command_raises_the_revision_of_an_archive_alike_on_all_hosts(sandbox):
    def restore_member(member, *target, status=0):
        shutil.rmtree(member.data, ignore_errors=True)
        return run(OURS.etcdutl, "snapshot", "restore", *target, *place(member), f"--initial-cluster={cluster.initial_cluster()}",
                   f"--initial-advertise-peer-urls={member.peer_url}", status=status)

    (source,), backups = archiving(sandbox)
    source.stop()
    shutil.copytree(backups, older := sandbox.path("older"))
    shutil.rmtree(source.data)
    run(OURS.etcdutl, "snapshot", "restore", "--from", backups, f"--data-dir={source.data}")
    write(source.start(), b"later", 1)
    seen = source.client.revision()
    source.stop()
    assert seen > 10**9

    # Only the first host's files show the revisions since that restore.
    cluster = sandbox.cluster(2)
    point = restore_member(cluster[0], "--from", backups, "--rev=5").stdout.split()[-1]
    assert "leave out --bump-revision" in restore_member(cluster[1], "--from", older, "--point", point, "--bump-revision=0", status=1).stderr
    restore_member(cluster[1], "--from", older, "--point", point)
    first, second = (member.client.revision() for member in cluster.start())
    assert first == second > seen
    assert "compacted" in cluster[0].ctl("get", "app/0", f"--rev={seen}", status=1).stderr

    cluster.stop()
    repeating = f"{point.partition('.')[0]}.1000"
    assert "would repeat" in restore_member(cluster[1], "--from", backups, "--point", repeating, status=1).stderr


def test_etcds_command_gives_a_late_member_no_revision_of_its_own(sandbox):
    def restore_member(member, point, status=0):
        return run(OURS.etcdutl, "snapshot", "restore", "--from", backups, "--point", point, *place(member),
                   f"--initial-cluster={cluster.initial_cluster()}", f"--initial-advertise-peer-urls={member.peer_url}", status=status)

    (source,), backups = archiving(sandbox)
    source.stop()
    point = run(OURS.etcdutl, "snapshot", "restore", "--from", backups, "--dry-run").stdout.split()[-1]
    *early, late = cluster = sandbox.cluster(3, f"--backup-dir={backups}")
    for member in early:
        restore_member(member, point)
        member.spawn()
    early[0].wait_until_ready()
    write(early[0], b"later", 1)

    joining, _ = re.findall(r"--point (\S+)", restore_member(late, point, status=1).stderr)
    restore_member(late, joining)
    assert late.start().client.revision() == early[0].client.revision()


def test_a_restore_turns_authentication_off_only_on_request(sandbox, restore):
    member = sandbox.member("--bcrypt-cost=4", f"--backup-dir={sandbox.path('backups')}").start()
    for command in ("user add root:pw", "user grant-role root root", "user add left:pw", "user add leaked:pw", "user add demoted:pw",
                    "role add app", "role grant-permission app read key", "user grant-role demoted app", "put key open"):
        member.ctl(*command.split())
    snapshot, revision = snapshot_of(member), member.client.revision()
    member.ctl("user", "passwd", "leaked", "--interactive=false", input="new\n")
    for command in "user delete left", "role revoke-permission app key", "auth enable", "--user=root:pw put key secret":
        member.ctl(*command.split())
    backups = sandbox.path("backups")
    wait_for("the archive has the last write", lambda: f" to {revision + 1} can" in run(OURS.etcdutl, "snapshot", "verify", backups, status=None).stdout)
    member.kill()

    from_archive = "snapshot", "restore", f"--from={backups}", f"--data-dir={sandbox.path('new')}"
    for refused in (restore(snapshot, *place(member), status=1),
                    restore(backups, f"--rev={revision}", f"--name={member}", f"--data-dir={sandbox.path('empty')}", status=1),
                    run(OURS.etcdutl, *from_archive, f"--rev={revision}", status=1)):
        assert "add --allow-auth-off" in refused.stderr
        assert re.findall(r'"(\w+)" (?:was|gets back a?) ?(deleted|former \w+)', refused.stdout) == [
            ("demoted", "former permissions"), ("leaked", "former password"), ("left", "deleted")]

    said = run(OURS.etcdutl, *from_archive, f"--rev={revision}", "--allow-auth-off").stdout
    shutil.rmtree(sandbox.path("new"))
    run(OURS.etcdutl, *from_archive, *re.search(r"--point .*", said)[0].split())

    members = f"--members={member}={member.peer_url},other=http://127.0.0.1:{sandbox.port()}"
    other, = commands_for_others(restore(snapshot, *place(member), members, "--allow-auth-off").stdout)
    assert "--allow-auth-off" in other


def test_a_database_file_that_is_behind_its_log_is_refused(sandbox):
    def restore_into(name, *source, status=0):
        return run(OURS.etcdutl, "snapshot", "restore", *source, "--skip-hash-check", f"--data-dir={sandbox.path(name)}", status=status)

    member = sandbox.member().start()
    member.client.put(b"key", b"early")
    member.stop()
    restore_into("whole", member.db)
    shutil.copy(member.db, sandbox.path("copy"))
    member.start().client.put(b"key", b"late")
    member.kill()
    shutil.copy(sandbox.path("copy"), member.db)  # as if it was killed before its next commit

    advice = re.search(r"--from \S+", restore_into("new", member.db, status=1).stderr)[0]
    restore_into("new", *advice.split())
    assert run(OURS.etcdctl, "--from", sandbox.path("new"), "get", "key").stdout == "key\nlate\n"
    restore_into("from-copy", sandbox.path("copy"))
    for segment in member.data.glob("member/wal/*.wal"):
        segment.write_bytes(b"damaged" * 100)
    restore_into("last-resort", member.db)
