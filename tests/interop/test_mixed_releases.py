"""Nothing enters the log that a member cannot apply, and a cluster can go back to the etcd that it came from."""
import pytest
from harness.client import refusal
from harness.options import each_seed, scale
from harness.programs import ETCD34, ETCD35, LAST_RELEASE, OURS, run
from harness.users import AUTH_FAILED, OK, USER_EMPTY, User, as_user, enable
from harness.waiting import wait_for
from harness.wire import message
from version_walk import ETCD, FLAGS, Walk, check_passwords, downgrade, look_with_every_tool, swap, wait_for_version

STEADY = *FLAGS, "--election-timeout=3000"
KEPT_OUT = "refused a request that not every member can apply"


def taken_over(sandbox, *releases):
    """A cluster of etcd 3.4 whose members now run these releases."""
    cluster = sandbox.cluster([ETCD34] * len(releases), *STEADY).start()
    wait_for_version(cluster, 4)
    for member, release in zip(cluster, releases, strict=True):
        if release is not ETCD34:
            swap(member, release)
    return cluster


def assert_all_apply(cluster):
    cluster.change(lambda client: client.put(b"last"))
    cluster.catch_up()


@pytest.mark.timeout(900)
@each_seed(1, 2)
def test_an_operator_walks_between_releases(sandbox, seed):
    Walk(sandbox, seed, scale([ETCD34, ETCD35], in_soak=[*ETCD.values(), LAST_RELEASE])).run(scale(8, in_soak=16))


# ---- the way back ----

def test_etcd_3_4_takes_back_a_member_that_was_killed_after_snapshots(sandbox):
    member, = cluster = taken_over(sandbox, ETCD34)
    swap(member, OURS, "--snapshot-count=10")
    member.client.fill((b"%d" % number, b"") for number in range(50))
    member.wait_for_log("saved snapshot")

    swap(member, OURS, "--backend-batch-interval=1h")  # etcd 3.4 must not have to apply the next entries
    User(member).add_user("ann", "annpw")
    assert User(member).auth_status()[0] is False
    swap(member, ETCD34)
    assert member.client.everything().count == 50
    check_passwords(cluster, {"ann": "annpw"})


@pytest.mark.parametrize("raiser", [OURS, ETCD35])
def test_a_cluster_that_was_raised_goes_back_to_3_4_and_can_be_upgraded_again(sandbox, raiser):
    member, = cluster = taken_over(sandbox, ETCD34)
    swap(member, raiser, "--snapshot-count=1", *["--max-cluster-version=3.6"] * (raiser is OURS))
    wait_for_version(cluster, 6 if raiser is OURS else 5)
    User(member).add_user("ann", "annpw")

    swap(member, OURS, "--downgrade-check-time=200ms")
    for minor in (5, 4) if raiser is OURS else (4,):
        downgrade(member, minor)
        wait_for_version(cluster, minor)
    joined = cluster.join(release=ETCD34)
    swap(member, ETCD34)
    check_passwords(cluster, {"ann": "annpw"})
    swap(joined, ETCD35)  # it refuses a database in which a downgrade is still enabled


def test_a_member_may_be_killed_as_soon_as_it_shows_the_lower_version(sandbox):
    member = sandbox.member("--backend-batch-interval=1h", "--downgrade-check-time=200ms").start()
    wait_for_version([member], 6)
    downgrade(member, 5)
    wait_for_version([member], 5)
    member.kill()
    assert "3.6.0" not in run(OURS.etcdutl, "snapshot", "status", member.db).stdout


def test_a_downgrade_that_could_not_finish_is_refused_with_advice_that_works(sandbox):
    def is_refused(advice):
        wait_for(advice, lambda: advice in asked.ctl("downgrade", "validate", "3.4", status=None).stderr)
        assert "could not finish" in asked.ctl("downgrade", "enable", "3.4", status=1).stderr

    asked, _, other = cluster = sandbox.cluster([OURS, OURS, ETCD35], *STEADY).start()
    wait_for_version(cluster, 5)
    is_refused("run this release of cetcd on every member")
    other.kill()
    cluster.leader()
    is_refused("start or remove it")
    swap(other, OURS, "--max-cluster-version=3.5")
    is_refused("without --max-cluster-version")

    swap(other, OURS)
    downgrade(asked, 4)
    wait_for_version(cluster, 4)
    assert "invalid downgrade target version" in asked.ctl("downgrade", "enable", "3.3", status=1).stderr


# ---- beside etcd 3.4 ----

@pytest.mark.parametrize("late", [False, True])
def test_etcd_3_4_can_be_one_of_the_founders(sandbox, late):
    first, second, old = cluster = sandbox.cluster([OURS, OURS, ETCD34], *FLAGS)
    for member in (first, second) if late else cluster:
        member.spawn()
    second.wait_until_ready()
    first.wait_until_ready().ctl("auth", "status")
    if late:
        first.wait_for_log('"cluster-version":"3.0"')
        old.spawn()
    old.wait_until_ready()
    wait_for_version(cluster, 4)
    assert_all_apply(cluster)


@pytest.mark.parametrize(("first", "last"), [(OURS, ETCD34), (ETCD35, ETCD34), (ETCD34, ETCD35)])
def test_a_member_that_knows_no_cluster_version_starts_without_harming_etcd_3_4(sandbox, first, last):
    """There is none until the last member starts. A restarted member may also hear the leader before it knows its release."""
    leader, follower, late = cluster = sandbox.cluster([first, OURS, last], *STEADY)
    follower.flags.append("--election-timeout=20000")
    to_leader, to_follower, _ = cluster.behind_relays()
    leader.spawn()
    follower.start().wait_for_log('"cluster-version":"3.0"')

    follower.kill()
    to_leader.late, to_follower.late = b" HTTP/1.1", b"GET "  # only the leader's POSTs pass at once
    follower.start()

    late.start()
    wait_for_version(cluster, 4)
    assert_all_apply(cluster)


def test_users_and_tokens_are_the_same_beside_etcd_3_4(sandbox):
    ours, old, _ = cluster = taken_over(sandbox, OURS, ETCD34, ETCD34)
    assert "plain text" in User(ours).call("Auth/UserAdd", {1: "ann", 2: "refused"}).status[1]
    User(old).add_user("ann", "first")
    User(old).must("Auth/UserChangePassword", {1: "ann", 2: "second"})
    for fields in {1: "ann"}, {1: "ann", 2: "refused"}:
        assert "could not apply" in User(ours).call("Auth/UserChangePassword", fields).status[1]
    check_passwords(cluster, {"ann": "second"})

    enable(old)
    root = as_user(ours, "root", "rootpw")
    assert root.auth_status()[0] is True
    assert User(ours).call("Auth/AuthStatus").status == USER_EMPTY
    for issuer, other in (ours, old), (old, ours):
        assert User(other, as_user(issuer, "root", "rootpw").metadata).put(b"key", b"").status == OK


@pytest.mark.parametrize("minor", [4, 5])
def test_a_password_is_never_in_the_log_and_never_shown(sandbox, minor):
    audit = sandbox.path("audit")
    member = sandbox.member(*FLAGS, f"--max-cluster-version=3.{minor}", f"--audit-log-path={audit}", "--log-level=debug",
                            "--warning-apply-duration=1ns", "--warning-unary-request-duration=1ns").start()
    wait_for_version([member], minor)
    User(member).add_user("ann", "hunter2")
    shown = member.ctl("slowlog", "-w", "json").stdout + member.http("/debug/vars").text
    member.stop()

    shown += member.log() + audit.read_text() + run(OURS.etcdutl, "log", member.data).stdout
    assert "ann" in shown and "hunter2" not in shown
    assert b"hunter2" not in next(member.data.glob("member/wal/*.wal")).read_bytes()


def test_etcd_3_4_lets_nobody_in_if_it_has_to_apply_our_password(sandbox):
    member, = taken_over(sandbox, ETCD34)
    enable(swap(member, OURS))
    member.stop()
    before = member.db.read_bytes()
    snapshots = set(member.data.glob("member/snap/*.snap"))
    as_user(member.start(), "root", "rootpw").add_user("ann", "annpw")
    member.kill()
    member.db.write_bytes(before)  # as if the member had crashed before it committed the entry
    for path in set(member.data.glob("member/snap/*.snap")) - snapshots:
        path.unlink()
    member.release = ETCD34
    as_user(member.start(), "root", "rootpw").must("Auth/UserGet", {1: "ann"})
    assert User(member).login("ann", "").status == AUTH_FAILED


def test_our_leader_keeps_out_what_etcd_3_5_forwards(sandbox):
    ours, newer, _ = cluster = taken_over(sandbox, OURS, ETCD35, ETCD34)
    cluster.move_leader(ours)
    for path, fields in ("Auth/AuthStatus", {}), ("Auth/UserAdd", {1: "ann", 2: "annpw"}):
        assert User(newer).call(path, fields, timeout=2).status != OK
    ours.wait_for_log(KEPT_OUT)
    assert_all_apply(cluster)


def test_the_tools_ask_etcd_3_5_nothing_that_harms_etcd_3_4(sandbox):
    newer, old = cluster = taken_over(sandbox, ETCD35, ETCD34)
    follower = sandbox.spawn(*newer.ctl_command("backup", "follow", sandbox.path("archive")))
    wait_for("it has polled twice", lambda: newer.metric("grpc_server_handled_total", grpc_method="LeaseLeases") >= 3)
    follower.kill()
    look_with_every_tool(newer)
    assert newer.metric("grpc_server_started_total", grpc_method="AuthStatus") == 0
    assert_all_apply(cluster)

    swap(old, ETCD35)
    wait_for_version(cluster, 5)
    top = sandbox.terminal(OURS.etcdtop, f"--endpoints={newer.endpoint}")
    top.wait(newer.name)
    top.send("8")
    top.wait("authentication is disabled")


def test_a_second_learner_is_refused_beside_a_release_that_allows_only_one(sandbox):
    ours, old = cluster = taken_over(sandbox, ETCD34, ETCD34)
    cluster.move_leader(swap(ours, OURS, "--max-learners=2"))
    cluster.add(f"http://127.0.0.1:{sandbox.port()}", learner=True)
    second = f"http://127.0.0.1:{sandbox.port()}"
    assert "too many learner" in refusal(ours.client.member_add, second, learner=True).details()
    refusal(old.connect(timeout=2).member_add, second, learner=True)
    assert_all_apply(cluster)
    assert [len(member.client.member_list_().members) for member in cluster] == [3, 3]


def test_etcd_takes_back_a_cluster_with_two_learners(sandbox):
    member, = cluster = taken_over(sandbox, ETCD34)
    swap(member, OURS, "--max-learners=2")
    for count in 1, 2:
        cluster.add(f"http://127.0.0.1:{sandbox.port()}", learner=True)
        member.wait_for_log("saved snapshot", times=count)
    assert len(swap(member, ETCD34, kill=False).client.member_list_().members) == 3


def test_a_member_that_is_down_counts_with_its_last_release(sandbox):
    """It may come back as etcd 3.4 all the same."""
    leader, away, newer = cluster = taken_over(sandbox, OURS, OURS, ETCD34)
    cluster.move_leader(leader)
    swap(newer, ETCD35)
    wait_for("the leader knows all releases", lambda: User(newer).call("Auth/AuthStatus", timeout=1).status == OK)
    # That request is in the log now, and 3.4 skips it only if the database has it.
    away.client.get(b"key")
    failed_probes = leader.log().count("prober detected unhealthy")
    away.stop()
    leader.wait_for_log("prober detected unhealthy", times=failed_probes + 1)
    User(newer).add_user("ann", "annpw")
    swap(away, ETCD34)
    check_passwords([leader, away], {"ann": "annpw"})


def test_a_member_says_that_a_peer_runs_a_release_before_the_last(member):
    def reports(sender, fields):
        for _ in range(10):
            member.http("/members/conditions", message({1: sender, 21: True, **fields}), cluster, port=member.peer_port)
        return len(member.records("too old"))
    added = member.client.member_add(member.sandbox.member().peer_url, learner=True)
    cluster = {"X-Etcd-Cluster-ID": f"{added.header.cluster_id:x}"}
    wait_for("it knows the peer", lambda: member.http("/members", port=member.peer_port).text.count('"id"') == 2)

    assert reports(added.member.ID, {42: 7}) == 0  # the stored index, which all releases since 0.8.0 report
    wait_for("it says so", lambda: reports(added.member.ID, {}))
    assert reports(added.member.ID, {}) == 1
