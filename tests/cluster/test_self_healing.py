"""A member whose database is damaged or has diverged gives no wrong answer, and comes back by itself.

test_drawn_damage.py and the simulator draw the damage. Here it is aimed at each way in which data are used.
"""
import fcntl
import os
from pathlib import Path

import pytest
from harness.client import grpc, put_op, refusal, rpc
from harness.programs import ETCD34, ETCD35, LAST_RELEASE, OURS, built, installed, run
from harness.waiting import wait_for
from probing import probes, with_metrics_ports
from restoring import restore, save

pytestmark = [pytest.mark.hostile, pytest.mark.long]

UNFIT, FIT, REPLACED = "this member is unfit", "this member is fit again", "has replaced its database"
NO_SCRUB, FAST_SCRUB = "--scrub-rate=0", f"--scrub-rate={256 << 20}"
RIGHT, WRONG = b"balance=1000" + b"." * 600, b"balance=9000" + b"." * 600
DEGRADED, REWRITTEN = "no other member offers a copy", "wrote it again from memory"
SERVING, NOT_SERVING = b"\x08\x01", b"\x08\x02"


def commit(member):
    member.client.raw("/etcdserverpb.Maintenance/Hash", b"")


def filled(cluster):
    """The account lies in the middle of the file and of a list, where later writes do not touch it."""
    client = cluster.start()[0].client
    client.fill((b"a%d" % number, b"x" * 600) for number in range(30))
    client.put(b"account", RIGHT)
    client.fill((b"z%d" % number, b"x" * 600) for number in range(29))
    client.put(b"z29", b"x" * 600)  # the newest row, which edit() changes
    cluster.catch_up()
    for member in cluster:
        commit(member)
    return cluster


def damage(member, path=None, old=RIGHT, new=WRONG):
    with open(path or member.db, "r+b") as file:
        data, at = file.read(), -1
        assert old in data
        while (at := data.find(old, at + 1)) >= 0:
            os.pwrite(file.fileno(), new, at)


def damage_and_read(member):
    damage(member)
    assert refusal(member.client.get, b"account", serializable=True).code() == grpc.StatusCode.UNAVAILABLE


def check_healed(cluster, member, times=1):
    member.wait_for_log(REPLACED, times)
    member.wait_until_ready().disconnect()
    cluster.change(lambda client: client.put(b"later"))
    cluster.catch_up()
    assert not any(other.records(UNFIT) for other in cluster.others(member) if other.release.ours)


def watch_history(client):
    return client.events(2, 62)


def watch_previous(client):
    stream = client.watch_once(rpc.WatchCreateRequest(key=b"account", prev_kv=True))
    next(stream)
    client.later("put_", key=b"account").exception()
    return next(stream)


def read_superseded(client):
    return client.get(b"account", revision=client.put(b"account").header.revision - 1)


def compact_the_neighbors(client):
    """A compaction reads only near the rows that it removes. These follow the account, so it fails before it removes any."""
    client.fill((b"z%d" % number, b"") for number in range(10))
    return client.compact(client.revision())


def pay(client, *more):
    compare = rpc.Compare(result=rpc.Compare.EQUAL, target=rpc.Compare.VALUE, key=b"account", value=RIGHT)
    return client.txn(compare=[compare], success=[put_op(b"paid"), *more])


def wait_for_lock(client):
    lock = client.channel.unary_unary("/v3lockpb.Lock/Lock")
    owner, waiter = (b"\x0a\x01L\x10%c" % client.grant(100, lease).ID for lease in (1, 2))
    lock(owner)
    waiting = lock.future(waiter)
    wait_for("it waits", lambda: client.get(b"L/2").count)
    refusal(client.get, b"account")
    return waiting.result()


USES = {
    "get": lambda client: client.get(b"account"),
    "list": lambda client: client.everything(),
    "sorted list": lambda client: client.everything(sort_target=rpc.RangeRequest.VALUE, sort_order=rpc.RangeRequest.ASCEND),
    "old revision": read_superseded,
    "compare": pay,
    "previous value": lambda client: client.delete(b"account", prev_kv=True),
    "watch of history": watch_history,
    "watch with previous values": watch_previous,
    "lock that is waited for": wait_for_lock,
    "hash": lambda client: client.hash_kv(),
    "compaction": compact_the_neighbors,
    "defragmentation": lambda client: client.defragment(),
    "snapshot": lambda client: list(client.channel.unary_stream("/etcdserverpb.Maintenance/Snapshot")(b"")),
}


@pytest.mark.parametrize("use", USES)
def test_whoever_meets_damage_fails_and_the_leader_hands_over_and_heals(sandbox, use):
    cluster = filled(sandbox.cluster(3, NO_SCRUB))
    victim = cluster.leader()
    damage(victim)
    assert refusal(USES[use], victim.client).code() == grpc.StatusCode.UNAVAILABLE
    check_healed(cluster, victim)
    assert WRONG in Path(f"{victim.db}.damaged").read_bytes()
    assert victim.metric("etcd_server_heals_total") == 1


@pytest.mark.parametrize("harm", [damage, lambda member: os.remove(member.db), lambda member: os.truncate(member.db, 8192)],
                         ids=["flipped", "removed", "truncated"])
@pytest.mark.parametrize("is_running", [True, False])
def test_damage_that_nobody_uses_is_found_by_the_scrub_or_the_start(sandbox, harm, is_running):
    cluster = filled(sandbox.cluster(3, FAST_SCRUB, "--feature-gates=InitialCorruptCheck=true"))
    victim = cluster.followers()[0]
    if not is_running:
        victim.stop()
    harm(victim)
    if not is_running:
        victim.start()
    check_healed(cluster, victim)
    wait_for("a pass", lambda: victim.metric("etcd_disk_scrubs_total") > 0)


def on_a_device(sandbox, cluster):
    """Returns the file behind the first member's volume. A change of it does not reach the page cache."""
    device = sandbox.path("device")
    run("mkfs.ext4", "-q", "-b", "4096", device, "64M")
    sandbox.mount(cluster[0].data, "-o", "loop", device)
    cluster[0].flags = [*cluster[0].flags, f"--wal-dir={sandbox.path('wal')}"]
    filled(cluster)
    return device


def doctor(member, status, data=None):
    return " ".join(run(OURS.etcdutl, "doctor", data or member.data, "--wal-dir", member.sandbox.path("wal"), status=status).stdout.split())


@pytest.mark.parametrize("size", [1, 3])
def test_the_scrub_writes_a_rotten_page_again_from_memory(sandbox, size):
    cluster = sandbox.cluster(size, FAST_SCRUB)
    victim, device = cluster[0], on_a_device(sandbox, cluster)
    victim.freeze()
    damage(victim, device)
    victim.thaw()
    victim.wait_for_log(REWRITTEN)
    assert victim.client.get(b"account").kvs[0].value == RIGHT and not victim.records(UNFIT)
    victim.stop()
    assert "The member can start" in doctor(victim, 0)


def test_the_doctor_finds_what_the_page_cache_hides_and_its_advice_works(sandbox):
    cluster = sandbox.cluster(1, NO_SCRUB)
    victim, device = cluster[0], on_a_device(sandbox, cluster)
    victim.stop()
    damage(victim, device)
    assert "not on the device" in doctor(victim, 2)
    run("cp", "-a", victim.data, sandbox.path("copy"))
    assert "The member can start." in doctor(victim, 0, sandbox.path("copy"))


@pytest.mark.parametrize("use", ["get", "list"])
def test_a_page_that_the_device_has_once_returned_wrong_is_read_again(sandbox, use):
    cluster = sandbox.cluster(1, NO_SCRUB)
    victim, device = cluster[0], on_a_device(sandbox, cluster)
    victim.freeze()
    damage(victim)
    run("sync", victim.db)
    damage(victim, device, WRONG, RIGHT)
    victim.thaw()
    assert RIGHT.decode() in str(USES[use](victim.client)) and not victim.records(DEGRADED)


def test_one_failed_read_is_no_damage(sandbox):
    [member] = filled(sandbox.cluster(1, FAST_SCRUB))
    strace = sandbox.spawn(installed("strace"), "-f", "-p", member.pid, "-P", member.db, "-e", "trace=pread64",
                           "-e", "inject=pread64:error=EIO:when=1")
    sandbox.defer(strace.kill)
    strace.wait_for_log("INJECTED")
    passes = member.metric("etcd_disk_scrubs_total")
    wait_for("another pass", lambda: member.metric("etcd_disk_scrubs_total") > passes + 1)
    assert not member.records("damaged")


@pytest.mark.parametrize("use", ["get", "list", "sorted list", "hash", "compaction", "defragmentation", "snapshot"])
def test_the_only_voter_serves_what_is_intact_and_a_restart_rebuilds_the_rest(sandbox, use):
    [member] = filled(sandbox.cluster(1, NO_SCRUB, "--snapshot-count=100"))
    damage(member)
    assert refusal(USES[use], member.client).code() == grpc.StatusCode.UNAVAILABLE
    member.wait_for_log(DEGRADED)
    member.client.fill((b"later%d" % number, b"x") for number in range(200))
    assert member.client.get(b"z29").count == 1 and member.http("/livez").status == 200
    member.stop()
    assert member.start().client.get(b"account").kvs[0].value == RIGHT and member.client.get(b"later199").count == 1


def test_a_defragmentation_cures_a_degraded_member_whose_pages_can_be_read(sandbox):
    [member] = filled(sandbox.cluster(1, NO_SCRUB))
    damage_and_read(member)
    damage(member, member.db, WRONG, RIGHT)
    member.client.defragment()
    member.wait_for_log("no longer damaged")
    member.client.compact(member.client.revision())


def test_a_degraded_member_heals_when_a_donor_returns(sandbox):
    cluster = filled(sandbox.cluster(3, NO_SCRUB))
    victim, *others = cluster
    for member in others:
        member.kill()
    wait_for("it is alone", lambda: victim.status().leader == 0)
    damage_and_read(victim)
    assert victim.client.get(b"z29", serializable=True).count == 1
    for member in others:
        member.start()
    check_healed(cluster, victim)


def test_members_that_all_meet_damage_at_once_go_on_with_what_is_intact(sandbox):
    cluster = filled(sandbox.cluster(3, NO_SCRUB))
    for member in cluster:
        damage(member)
    refusal(USES["compaction"], cluster[0].client)
    for member in cluster:
        member.wait_for_log(DEGRADED)
    for member in cluster:
        wait_for("a write", lambda member=member: member.connect().put(b"later"))


@pytest.mark.quick
def test_an_unfit_member_looks_dead_to_clients_unless_the_quorum_needs_it(sandbox):
    cluster = filled(with_metrics_ports(sandbox, sandbox.cluster(3, "--self-heal=false"))).confirm_data()
    leader, (victim, other) = cluster.leader(), cluster.followers()
    watch = victim.client.watch_once(rpc.WatchCreateRequest(key=b"other"))
    health = victim.client.channel.unary_stream("/grpc.health.v1.Health/Watch")(b"")
    assert next(watch).created and next(health) == SERVING

    with grpc.insecure_channel(f"ipv4:{victim.address},{leader.address}") as first_that_connects:
        def answerer():
            return rpc.KVStub(first_that_connects).Put(rpc.PutRequest(key=b"k")).header.member_id
        assert answerer() == victim.id()
        damage_and_read(victim)
        assert refusal(next, watch).code() == refusal(list, health).code() == grpc.StatusCode.UNAVAILABLE
        assert not victim.listens() and answerer() == leader.id()
    assert probes(victim) == [503, 503, 200]
    assert victim.metric("etcd_server_unfit", cause="damaged", port=victim.metrics_port) == 1

    other.kill()
    leader.client.put(b"with the vote of the unfit")
    wait_for("it can be asked", victim.listens)
    assert "unfit" in victim.ctl("endpoint", "status").stdout and not victim.records(REPLACED)
    assert victim.connect().raw("/grpc.health.v1.Health/Check", b"") == NOT_SERVING


@pytest.mark.parametrize("command", [["put", "k", "v"], ["get", "k"], ["lease", "grant", "60"], ["role", "list"]], ids=" ".join)
def test_a_go_client_moves_on_from_a_damaged_member_that_the_quorum_needs(sandbox, command):
    cluster = filled(sandbox.cluster(3, "--self-heal=false"))
    leader, (victim, other) = cluster.leader(), cluster.followers()
    damage_and_read(victim)
    other.kill()
    wait_for("it can be asked", victim.listens)
    for _ in range(12):  # the client begins at either endpoint
        run(ETCD35.etcdctl, f"--endpoints={victim.endpoint},{leader.endpoint}", *command)


def test_a_list_that_is_on_its_way_outlasts_the_withdrawal(sandbox):
    cluster = filled(sandbox.cluster(3, "--self-heal=false"))
    victim = cluster.followers()[0]
    victim.client.fill((b"large%d" % number, bytes(1 << 20)) for number in range(3))
    link = sandbox.relay(victim.port, deaf=False)
    link.rate = 100000
    idle = victim.client.channel.unary_stream("/grpc.health.v1.Health/Watch")(b"")
    assert next(idle) == SERVING
    sent = victim.metric("etcd_network_client_grpc_sent_bytes_total")
    with grpc.insecure_channel(f"127.0.0.1:{link.port}") as channel:
        listing = rpc.KVStub(channel).Range.future(rpc.RangeRequest(key=b"large", range_end=b"largf"))
        wait_for("it is answered", lambda: victim.metric("etcd_network_client_grpc_sent_bytes_total") > sent + (3 << 20))
        damage_and_read(victim)
        assert refusal(list, idle).code() == grpc.StatusCode.UNAVAILABLE
        link.rate = 1e9
        assert listing.result().count == 3


def test_an_unfit_member_stops_although_it_has_uncommitted_writes(sandbox):
    cluster = filled(sandbox.cluster(3, NO_SCRUB, "--self-heal=false", "--backend-batch-interval=1h"))
    victim = cluster.followers()[0]
    damage(victim)
    victim.client.put(b"uncommitted")
    refusal(victim.client.get, b"account")
    victim.wait_for_log(UNFIT)
    victim.stop()
    victim.start("--self-heal=true")
    assert wait_for("it serves", lambda: victim.connect().get(b"uncommitted")).kvs


def test_clients_that_log_in_move_on_from_an_unfit_member(sandbox):
    cluster = filled(sandbox.cluster(3, "--self-heal=false", "--bcrypt-cost=4"))
    leader, victim = cluster.leader(), cluster.followers()[0]
    damage_and_read(victim)
    leader.ctl("user", "add", "root:secret")
    leader.ctl("auth", "enable")
    for release in (OURS, ETCD35) * 5:
        run(release.etcdctl, f"--endpoints={victim.endpoint},{leader.endpoint}", "--user=root:secret", "put", "k", "v")
    cluster.others(leader, victim)[0].kill()
    wait_for("it can be asked", victim.listens)
    victim.disconnect()
    is_limited = 39
    wait_for("it stops taking everybody for an administrator", lambda: is_limited in victim.client.report())
    assert refusal(victim.client.raw, "/cetcdpb.Flight/FlightRead", b"").code() == grpc.StatusCode.UNAVAILABLE


def test_a_member_heals_from_a_leader_that_has_joined_in_its_absence(sandbox):
    cluster = filled(sandbox.cluster(3, "--strict-reconfig-check=false"))
    victim = cluster.followers()[0]
    victim.stop()
    damage(victim)
    cluster.move_leader(cluster.join())
    victim.spawn()
    check_healed(cluster, victim)


def test_the_longest_log_of_an_unfit_member_reaches_the_only_sound_one(sandbox):
    cluster = filled(sandbox.cluster(3))
    leader, (victim, behind) = cluster.leader(), cluster.followers()
    behind.stop()
    leader.client.put(b"acknowledged")
    leader.kill()
    victim.stop()
    damage(victim)
    victim.spawn()
    behind.start()
    victim.wait_until_ready()
    assert victim.records(REPLACED) and victim.client.get(b"acknowledged").count == 1


@pytest.mark.parametrize("release", [ETCD34, ETCD35, LAST_RELEASE])
@pytest.mark.parametrize("has_first_entry", [True, False])
def test_a_member_heals_from_another_release_which_then_opens_its_directory(sandbox, release, has_first_entry):
    cluster = filled(sandbox.cluster([release, release, OURS]))
    victim = cluster[2]
    if not has_first_entry:
        snapshot = save(victim)
        cluster.stop()
        for member in cluster:
            restore(member, snapshot)
        cluster.start()
    damage_and_read(victim)
    check_healed(cluster, victim)
    victim.stop()
    victim.release = release
    assert victim.start().client.get(b"account").kvs[0].value == RIGHT


@pytest.mark.parametrize("size", [1, 3])
def test_a_log_that_is_damaged_while_it_is_in_use_is_renewed_and_etcd_opens_it(sandbox, size):
    cluster = filled(sandbox.cluster(size, FAST_SCRUB, "--max-cluster-version=3.5"))
    victim = cluster[0]
    damage(victim, next(path for path in Path(victim.data).glob("member/wal/*.wal") if RIGHT in path.read_bytes()))
    victim.wait_for_log("renewed the WAL")
    victim.kill()
    victim.release, victim.flags = ETCD35, []
    assert victim.start().client.get(b"account").kvs[0].value == RIGHT
    assert not victim.records(UNFIT)


def edit(member, bucket):
    """Changes a row of a stopped member in a way that no checksum shows."""
    tool = built("tests/bolt/bolt_tool")
    key, value = run(tool, "dump", member.db, bucket).stdout.splitlines()[-1].split(" ")
    run(tool, "put", member.db, bucket, key, f"{value[:-2]}{int(value[-2:], 16) ^ 1:02x}")


@pytest.mark.parametrize("bucket", ["key", "lease", "authRoles"])
def test_a_minority_with_other_data_stays_unfit_across_a_restart_until_it_has_healed(sandbox, bucket):
    cluster = filled(sandbox.cluster(3)).confirm_data()
    victim = cluster[0]
    victim.client.grant(1000)
    victim.ctl("role", "add", "reader")
    victim.ctl("role", "grant-permission", "reader", "read", "a")
    victim.stop()
    edit(victim, bucket)
    victim.spawn("--self-heal=false")
    victim.wait_for_log(UNFIT)
    cluster[1].client.put(b"the others go on")
    victim.stop()
    victim.spawn()
    check_healed(cluster, victim)
    assert "member/diverged" in victim.records(UNFIT)[-1]["error"]
    victim.stop()
    assert len(victim.start().records(UNFIT)) == 2

    kept = Path(f"{victim.db}.diverged").read_bytes()
    victim.kill()
    (victim.data / "member/diverged").write_text("diverged 1\n")  # as after a crash at the end of the repair
    victim.spawn()
    check_healed(cluster, victim, 2)
    assert Path(f"{victim.db}.diverged").read_bytes() == kept


def test_a_copy_of_wrong_data_does_not_outvote_the_last_good_one_and_the_advice_works(sandbox):
    cluster = filled(sandbox.cluster(3)).confirm_data()
    edited, copy, good = cluster
    right = good.client.hash_kv().hash
    cluster.stop()
    edit(edited, "key")
    damage(copy)
    edited.spawn()
    copy.start().stop()
    copy.start()
    good.start().wait_for_log("no majority shows which is right")
    assert not good.records(UNFIT)

    for member in edited, copy:
        member.stop()
        os.remove(member.db)
    for member in edited, copy:
        assert member.start().client.hash_kv().hash == right
    good.wait_for_log("no running member disputes")


def test_the_archive_of_a_member_that_had_diverged_is_right_after_its_repair(sandbox):
    cluster = filled(sandbox.cluster(3)).confirm_data()
    victim, backups = cluster[0], sandbox.path("backups")
    right = victim.ctl("get", "--prefix", "z").stdout
    victim.stop()
    edit(victim, "key")
    cluster[1].client.put(b"the newest row is right")

    def archived():
        return run(OURS.etcdctl, "--from", backups, "get", "--prefix", "z", status=None).stdout
    victim.start(f"--backup-dir={backups}", "--corrupt-check-time=1h")
    wait_for("the wrong value in the archive", lambda: archived() not in ("", right), pause=0.5)
    victim.stop()
    victim.spawn(f"--backup-dir={backups}")
    check_healed(cluster, victim)
    wait_for("the right value in the archive", lambda: archived() == right, pause=0.5)


@pytest.mark.parametrize("past", [[ETCD35], [OURS, ETCD35]], ids=str)
def test_two_members_that_have_inherited_a_wrong_value_do_not_outvote_the_third(sandbox, past):
    cluster = filled(sandbox.cluster([past[0]] * 3, env={"ETCD_MAX_CLUSTER_VERSION": "3.5"}))
    if past[0] is OURS:
        cluster.confirm_data()
    cluster.stop()
    for member in cluster[:2]:
        edit(member, "key")
    for release in past[-1], OURS:
        for member in cluster.running():
            member.stop()
        for member in cluster:
            member.release = release
        cluster.start()
    cluster[2].wait_for_log("no majority shows which is right")
    assert not cluster[2].records(UNFIT)


@pytest.mark.parametrize("is_busy", [False, True])
def test_watchers_of_an_outvoted_member_list_again_once(sandbox, is_busy):
    cluster = filled(sandbox.cluster(3)).confirm_data()
    victim, absent = cluster.followers()
    absent.stop()
    victim.stop()
    edit(victim, "key")

    def watch_after(revision):
        stream = victim.client.watch_once(rpc.WatchCreateRequest(key=b"z29", start_revision=revision + 1))
        assert next(stream).created
        return stream
    listed = victim.start().client.revision()
    open_watch = watch_after(listed)
    absent.start()
    assert next(open_watch).compact_revision
    victim.wait_for_log(REPLACED)
    victim.wait_until_ready().disconnect()
    if is_busy:
        victim.client.fill([(b"other", b"")] * 3)

    assert next(watch_after(listed)).compact_revision
    renewed = watch_after(victim.client.revision())
    victim.client.put(b"z29")
    assert next(renewed).events


def test_a_snapshot_does_not_destroy_disputed_data(sandbox):
    cluster = filled(sandbox.cluster([ETCD35] * 3))
    cluster.stop()
    right = cluster[2]
    for member in cluster:
        member.release, member.flags = OURS, ["--snapshot-count=10", "--snapshot-catchup-entries=10"]
        if member is not right:
            edit(member, "key")
    cluster.start()
    wait_for("the dispute", (right.data / "member/disputed").exists)
    cluster.stop()
    for _ in range(2):  # after the second start, the log begins at a snapshot
        for member in cluster.running():
            member.stop()
        cluster[0].spawn()
        cluster[1].start().client.fill([(b"later", b"")] * 100)
    right.start()
    assert Path(f"{right.db}.diverged.keys").read_text() == "z29\n"


def test_of_two_members_that_differ_neither_gives_up_its_data(sandbox):
    cluster = filled(sandbox.cluster(2))
    cluster[0].stop()
    edit(cluster[0], "key")
    cluster[0].start()
    for member in cluster:
        member.wait_for_log("no majority shows which is right")
        assert not member.records(UNFIT)


@pytest.mark.parametrize("size", [1, 3])
def test_members_without_a_sound_donor_stop_with_the_way_out(sandbox, size):
    """The write has too many rows to be tried before it is proposed, so each member meets the damage in its log."""
    cluster = filled(sandbox.cluster(size, NO_SCRUB))
    for first in range(0, 5000, 100):
        cluster[0].client.txn(success=[put_op(b"debt%d" % number) for number in range(first, first + 100)])
    cluster.catch_up()
    for member in cluster:
        commit(member)
        damage(member)
    forgive = rpc.RequestOp(request_delete_range=rpc.DeleteRangeRequest(key=b"debt", range_end=b"debu"))
    refusal(pay, cluster[0].client, forgive)
    for member in cluster:
        assert member.ended() == 1
        assert f"etcdutl doctor {member.data}" in member.log()
        assert WRONG in Path(member.db).read_bytes()


def test_a_member_that_waits_for_a_donor_keeps_its_lock_and_tells_strangers_nothing(sandbox):
    cluster = filled(sandbox.cluster(3))
    cluster.stop()
    victim = cluster[0]
    damage(victim)
    victim.spawn()
    victim.wait_for_log(UNFIT)
    with open(victim.db, "rb") as file, pytest.raises(BlockingIOError):
        fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
    assert "m2" not in victim.ctl("diagnose", status=None).stdout  # it cannot know whether that needs a login
    cluster[1].start()
    victim.wait_for_log(FIT)


def test_repeated_damage_backs_off_and_names_the_disk(sandbox):
    cluster = filled(sandbox.cluster(3))
    victim = cluster.followers()[0]
    for times in range(1, 5):
        assert not victim.records("again and again")
        damage_and_read(victim)
        check_healed(cluster, victim, times)
    device = os.stat(victim.db).st_dev
    assert f"{os.major(device)}:{os.minor(device)}" in victim.records("again and again")[0]["disk"]


@pytest.mark.quick
def test_the_archive_of_a_healed_member_restores_the_right_data(sandbox):
    cluster = sandbox.cluster(3)
    victim, backups = cluster[0], sandbox.path("backups")
    victim.flags = [*victim.flags, f"--backup-dir={backups}"]
    filled(cluster)
    damage(victim)
    refusal(pay, victim.client)
    check_healed(cluster, victim)
    victim.stop()
    damage(victim)
    victim.start()
    check_healed(cluster, victim, 2)
    victim.client.put(b"last", b"write")

    def archived(key):
        return run(OURS.etcdctl, "--from", backups, "get", "--print-value-only", key, status=None).stdout.strip()
    wait_for("the last write in the archive", lambda: archived("last") == "write", pause=0.5)
    assert archived("account") == RIGHT.decode()


@pytest.mark.parametrize("finder, healer", [(OURS, LAST_RELEASE), (LAST_RELEASE, OURS)])
def test_a_repair_that_one_release_has_begun_is_finished_by_the_other(sandbox, finder, healer):
    cluster = filled(sandbox.cluster(3)).confirm_data()
    victim = cluster[0]
    victim.stop()
    edit(victim, "key")
    victim.release = finder
    victim.spawn("--self-heal=false").wait_for_log(UNFIT)
    victim.stop()
    victim.release = healer
    victim.spawn()
    check_healed(cluster, victim)
    assert "member/diverged" in victim.records(UNFIT)[-1]["error"]
