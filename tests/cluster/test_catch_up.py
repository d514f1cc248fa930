"""A member that was away for longer than the others keep their log catches up through a snapshot, and so does a new one."""
import os
import random
import time

import pytest
from harness.client import rpc
from harness.options import first_seed, scale
from harness.programs import OPTIMIZED
from harness.waiting import LIMIT, wait_for

FLAGS = ["--snapshot-count=100", "--snapshot-catchup-entries=50", "--quota-backend-bytes=8589934592",
         "--strict-reconfig-check=false", "--election-timeout=2000"]
VALUE = os.urandom(64 * 1024)


@pytest.fixture
def cluster(sandbox):
    return sandbox.cluster(3, *FLAGS).start_together()


def fill(member, mib):
    """Writes more entries than any member keeps."""
    for number in range(mib * 16):
        member.client.put(b"fill/%06d" % number, VALUE)
    member.client.fill([(b"small", b"v")] * 300)


def leave_behind(cluster, mib):
    """Returns the leader, and a follower that is down and needs a snapshot."""
    leader, away = cluster.leader(), cluster.followers()[0]
    away.kill()
    fill(leader, mib)
    return leader, away


def snapshots(member, event):
    return member.metric(f"etcd_network_snapshot_{event}", default=0)


def check_that_all_is_there_and_nothing_is_left(cluster, away):
    cluster.catch_up(limit=3 * LIMIT)
    folder = away.db.parent
    wait_for("what was received in vain is gone", lambda: not [*folder.glob("tmp*"), *folder.glob("*.snap.db")])


@pytest.mark.quick
def test_a_snapshot_brings_keys_leases_and_history_and_is_counted(cluster):
    resume = cluster[0].client.put(b"watched/before").header.revision + 1
    leader, away = leave_behind(cluster, mib=2)
    lease = leader.client.grant(1000).ID
    revision = leader.client.put(b"watched/leased", lease=lease).header.revision
    fill(leader, mib=0)  # so that the lease comes with the snapshot
    away.start()
    assert away.client.leases() == [lease]
    assert away.client.time_to_live(ID=lease, keys=True).keys == [b"watched/leased"]
    keys = [event.kv.key for event in away.client.events(resume, revision)]
    assert [key for key in keys if key.startswith(b"watched/")] == [b"watched/leased"]
    cluster.catch_up()
    wait_for("both count the snapshot", lambda: snapshots(away, "receive_success") and snapshots(leader, "send_success"))
    assert away.metric("etcd_snap_db_fsync_duration_seconds_count") > 0
    assert away.metric("etcd_snap_db_save_total_duration_seconds_count") > 0


def test_sender_and_receiver_do_not_hold_a_snapshot_in_memory(sandbox):
    mib = scale(24, in_soak=1024)
    cluster = sandbox.cluster([OPTIMIZED] * 3, *FLAGS).start()
    leader, away = leave_behind(cluster, mib)
    away.spawn()
    sizes = {leader: [], away: []}

    def has_installed_it():
        """A call to the receiver would wait, and nothing would be measured meanwhile."""
        for member, seen in sizes.items():
            seen.append(member.memory("RssAnon"))
        return "installed a received database" in away.log()

    wait_for(f"{away} has installed the snapshot", has_installed_it, LIMIT + mib, pause=0.005)
    for member, seen in sizes.items():
        assert max(seen) - seen[0] < scale(16, in_soak=256) << 20, member
    cluster.catch_up(LIMIT + mib)


def test_a_watch_sees_each_event_once_although_a_snapshot_skips_them(cluster):
    leader, away = cluster.leader(), cluster.followers()[0]
    stream = away.client.watch([rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=b"seen/", range_end=b"seen0"))], 120)
    assert next(stream).created
    away.freeze()
    # One at a time, so that they are more messages than a leader has under way.
    wanted = [leader.client.put(b"seen/%d" % (number % 7)).header.revision for number in range(1200)]
    away.thaw()
    seen = []
    while not seen or seen[-1] < wanted[-1]:
        answer = next(stream)
        assert not answer.canceled
        seen += [event.kv.mod_revision for event in answer.events]
    assert seen == wanted
    wait_for(f"{away} counts a snapshot", lambda: snapshots(away, "receive_success"))


def test_a_new_member_gets_a_snapshot_that_comes_in_pieces_of_any_size(sandbox):
    cluster = sandbox.cluster(1, *FLAGS).start()
    fill(cluster[0], scale(4, in_soak=64))
    new = cluster.new_member()
    relay = sandbox.relay(new.peer_port, halting=random.Random(first_seed()))
    cluster.add(relay.url)
    new.initial_cluster = cluster.initial_cluster().replace(new.peer_url, relay.url)
    new.start("--initial-cluster-state=existing", f"--initial-advertise-peer-urls={relay.url}", limit=3 * LIMIT)
    wait_for(f"{new} counts a snapshot", lambda: snapshots(new, "receive_success"))
    cluster.catch_up()
    cluster.remove(new)


@pytest.mark.soak
def test_a_new_member_gets_its_snapshot_although_its_first_starts_are_killed(cluster):
    fill(cluster[0], mib=4)
    new = cluster.admit()
    for number in range(1, 9):
        new.spawn()
        time.sleep(0.03 * number)
        new.kill()
    new.start()
    assert "received and saved database snapshot" in new.log()
    cluster.catch_up()


def test_all_arrives_although_receiver_and_sender_are_killed_at_any_moment(cluster):
    generator = random.Random(first_seed())
    _, away = leave_behind(cluster, mib=8)
    for number in range(scale(3, in_soak=100)):
        away.spawn()
        time.sleep(generator.random() * 0.4)  # its start takes a part of this time
        away.kill()
        if number % 3 == 2:
            leader = cluster.leader()
            leader.kill()
            leader.start()
    away.spawn()
    check_that_all_is_there_and_nothing_is_left(cluster, away)


@pytest.mark.soak
def test_the_leader_gives_up_on_a_frozen_receiver_and_tries_again(cluster):
    leader, away = leave_behind(cluster, mib=128)  # more than fits into buffers
    away.spawn().wait_for_log("receiving database snapshot")
    away.freeze()
    wait_for("the leader gives up", lambda: snapshots(leader, "send_failures"), 3 * LIMIT)
    away.thaw()
    check_that_all_is_there_and_nothing_is_left(cluster, away)


def test_a_snapshot_that_does_not_fit_is_refused_and_comes_when_there_is_room(sandbox):
    cluster = sandbox.cluster(3, *FLAGS)
    away = cluster[0]
    sandbox.small_disk(away.db.parent, mib=4)
    cluster.start()
    away.stop()
    fill(cluster.leader(), mib=6)
    away.spawn().wait_for_log("failed to save incoming database snapshot")
    assert "no space left" in away.log().lower()
    sandbox.small_disk(away.db.parent, mib=128)
    cluster.catch_up()
