"""Members of two clusters with the same ids never mix, and a cluster that was founded by mistake turns its clients away."""
import json
import shutil

import pytest
from harness.programs import ETCD35, LAST_RELEASE, OURS
from harness.waiting import wait_for

FLAGS = ["--strict-reconfig-check=false"]
SHORT_LOG = ["--snapshot-count=5", "--snapshot-catchup-entries=1"]
TWICE, REFUSAL = "the cluster was founded twice", "may have started on the wrong data"


def keys(member):
    return wait_for(f"{member} reads", lambda: member.serves() and member.ctl("get", "k", "--prefix", "--keys-only").stdout.split())


def wait_until_refused(member):
    wait_for(f"{member} refuses", lambda: REFUSAL in member.ctl("put", "probe", "", status=None).stderr)
    assert not member.serves()


def write(cluster, key):
    """Often enough that a short log loses its beginning."""
    for _ in range(12):
        cluster.change(lambda client: client.put(key))
    for member in cluster.running():
        wait_for(f"{member} has caught up", member.serves)


def set_aside(members, suffix):
    for member in members:
        member.kill()
    for member in members:
        member.data.rename(f"{member.data}.{suffix}")


def found_anew(cluster, members):
    for member in cluster:
        member.kill()
    set_aside(members, "earlier")
    for member in members:
        member.spawn()
    for member in members:
        member.wait_until_ready()
    write(cluster, b"k-new")


@pytest.mark.parametrize(("flags", "choice"), [([], "mount"), (SHORT_LOG, "copy the earlier"), (SHORT_LOG, "keep the new")])
def test_two_that_began_empty_wait_for_the_operator_when_the_third_returns(sandbox, flags, choice):
    cluster = sandbox.cluster(3, *FLAGS, *flags).start()
    old, *pair = cluster
    write(cluster, b"k-old")
    found_anew(cluster, pair)

    old.spawn()
    for member in cluster:
        member.wait_for_log(TWICE)
    for member in pair:
        wait_until_refused(member)
    assert json.loads(pair[0].ctl("diagnose", "-w", "json", status=None).stdout)["findings"][0]["id"] == "founded-twice"
    assert not any('"fatal"' in member.log() for member in cluster)

    given_up = [old] if choice == "keep the new" else pair
    set_aside(given_up, "given-up")
    for member in given_up:
        if choice == "mount":
            member.data = member.data.with_suffix(".earlier")
        member.spawn(*([] if choice == "mount" else ["--initial-cluster-state=existing"]))
    assert [keys(member) for member in cluster] == [["k-new" if choice == "keep the new" else "k-old"]] * 3


@pytest.mark.parametrize("first_release", [ETCD35, LAST_RELEASE])
def test_a_directory_of_an_earlier_cluster_neither_joins_nor_stops_a_complete_one(sandbox, first_release):
    """The earlier cluster has lost its first entries by the time it is upgraded."""
    cluster = sandbox.cluster([first_release] * 3, *FLAGS, "--snapshot-count=5").start()
    write(cluster, b"k-old")
    for member in cluster:
        member.kill()
        member.release = OURS
        member.start()
    wait_for("all know the founding", lambda: all((member.data / "member/founding").exists() for member in cluster))
    assert (cluster[0].data / "member/founding").read_text().endswith("value 2\n")  # NODE_FOUNDING_EARLY
    found_anew(cluster, cluster.members)
    assert not any(TWICE in member.log() for member in cluster)

    stale, *others = cluster
    stale.kill()
    stale.data = stale.data.with_suffix(".earlier")
    stale.spawn()
    for member in cluster:
        member.wait_for_log(TWICE)
    assert [keys(member) for member in others] == [["k-new"]] * 2
    assert not stale.serves()


def test_a_member_that_gets_a_snapshot_learns_the_founding(sandbox):
    cluster = sandbox.cluster(1, *FLAGS, *SHORT_LOG).start()
    for _ in range(150):
        cluster[0].client.put(b"k")
    cluster[0].stop()
    cluster[0].start("--force-new-cluster")
    files = [member.data / "member/founding" for member in (cluster[0], cluster.join())]
    wait_for("it is saved", files[1].exists)
    assert files[0].read_text().split()[-1] == files[1].read_text().split()[-1]


def test_a_new_member_without_the_printed_settings_serves_nobody(sandbox):
    cluster = sandbox.cluster(1, *FLAGS).start()
    cluster[0].client.put(b"k")
    stray = cluster.admit(learner=True)
    printed, flags = stray.initial_cluster, stray.flags
    stray.initial_cluster, stray.flags = "", []
    stray.spawn().wait_for_log("instead of joining")
    assert not stray.serves()

    stray.kill()
    stray.initial_cluster = None  # names only itself
    stray.start().client.put(b"alone")

    stray.kill()
    shutil.rmtree(stray.data)
    stray.initial_cluster, stray.flags = printed, flags
    stray.spawn()
    wait_for("it has joined", lambda: "k" in stray.ctl("get", "k", "--consistency=s", status=None).stdout)


def test_calls_that_come_back_do_not_stop_a_member_that_has_served_since(sandbox):
    cluster = sandbox.cluster(1, *FLAGS).start()
    alone = cluster.admit(learner=True)
    alone.initial_cluster, alone.flags = "", []
    alone.spawn().wait_for_log("instead of joining")
    cluster[0].kill()
    alone.wait_until_ready().client.put(b"k")

    mismatches = alone.log().count("cluster ID mismatch")
    cluster[0].start()
    alone.wait_for_log("cluster ID mismatch", times=mismatches + 1)
    assert alone.log().count("instead of joining") == 1
    assert alone.serves()


def test_the_log_overrules_a_founding_that_was_left_in_the_directory(sandbox):
    """As after a rollback, if the new files of a restore or bootstrap are put beside the old ones."""
    cluster = sandbox.cluster([ETCD35], *FLAGS, "--snapshot-count=5").start()
    first = cluster[0]
    write(cluster, b"k-old")
    first.stop()
    first.release, first.flags = OURS, FLAGS
    first.start()
    wait_for("it is saved", (first.data / "member/founding").exists)
    first.stop()

    for folder in ("wal", "snap"):
        shutil.rmtree(first.data / "member" / folder)
    first.release = ETCD35
    first.start().client.put(b"k-new")
    first.stop()
    first.release, cluster.flags = OURS, FLAGS
    first.start()
    second = cluster.admit().spawn()
    files = [member.data / "member/founding" for member in cluster]
    wait_for("it is saved", files[1].exists)
    assert files[0].read_text().split()[-1] == files[1].read_text().split()[-1]
    assert keys(second) == ["k-new"]


def test_the_stand_in_for_a_founding_stays_when_the_logs_beginning_is_back(sandbox):
    cluster = sandbox.cluster([ETCD35], *FLAGS, "--snapshot-count=5").start()
    member, saved = cluster[0], cluster[0].data / "member/founding"
    for _ in range(2):  # the second time, too few entries for a snapshot
        write(cluster, b"k")
        member.stop()
        member.flags = FLAGS
        member.start()
    member.stop()
    member.release = OURS
    member.start()
    wait_for("it is saved", saved.exists)
    member.stop()

    for snapshot in member.data.glob("member/snap/*.snap"):
        snapshot.unlink()
    member.start().stop()
    assert saved.read_text().endswith("value 2\n")  # NODE_FOUNDING_EARLY
