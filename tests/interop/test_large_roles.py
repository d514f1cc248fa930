"""A grant replaces only the first permission on its key, so a role's rights depend on the order that etcd's unstable sort leaves."""
import random
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness.options import each_seed
from harness.programs import ETCD34, ETCD35, ETCD36, ETCD37, LAST_RELEASE, OURS
from harness.users import OK, User
from harness.waiting import wait_for

FAILED_PRECONDITION = 9


def changes(seed, count=150):
    """Grants and some revocations, which take a role past all sizes at which the sort changes its method."""
    rng = random.Random(seed)
    keys = [b"/app%02d" % number for number in range(rng.choice((8, 15, 30)))]
    for _ in range(count):
        key = rng.choice(keys)
        span = {2: key, 3: rng.choice((b"", key + b"0", b"\0"))}
        if rng.random() < 0.15:
            yield "Auth/RoleRevokePermission", {1: "role", **span}
        else:
            yield "Auth/RoleGrantPermission", {1: "role", 2: {1: rng.randrange(3), **span}}


def permissions(user):
    return user.must("Auth/RoleGet", {1: "role"}).fields.get(2, [])


@each_seed(1, 2, 5)
@pytest.mark.parametrize("release", [ETCD35, ETCD36, ETCD37])
def test_a_large_role_has_the_same_permissions_as_in_etcd_also_after_a_crash(sandbox, release, seed):
    member = sandbox.member("--backend-batch-interval=1h").start()
    ours, theirs = User(member), User(sandbox.member(release=release).start())
    for call in ("Auth/RoleAdd", {1: "role"}), *changes(seed):
        assert ours.call(*call).status == theirs.call(*call).status
        assert permissions(ours) == permissions(theirs)
    member.kill()
    assert permissions(User(member.start())) == permissions(theirs)


@each_seed(5)
@pytest.mark.parametrize("release, refuses", [(OURS, False), (ETCD35, False), (LAST_RELEASE, False), (ETCD34, True)])
def test_all_members_agree_on_a_large_role(sandbox, release, refuses, seed):
    """Whether an etcd 3.4.23 sorts like later ones depends on who has built it."""
    cluster = sandbox.cluster([OURS, release]).start()
    wait_for("they know each other's release", lambda: "not_decided" not in cluster[0].http("/version").text)
    users, codes = [User(member) for member in cluster], []
    users[0].add_role("role")
    for number, (path, fields) in enumerate(changes(seed)):
        code, _ = users[0 if refuses else number % 2].call(path, fields).status
        codes += [code] * ("Grant" in path)
        assert permissions(users[0]) == permissions(users[1])
    assert set(codes) <= {OK[0], FAILED_PRECONDITION}
    assert (codes.count(FAILED_PRECONDITION) > len(codes) / 4) == refuses


@pytest.mark.parametrize("is_forgotten", [False, True], ids=["known", "not seen since the start"])
def test_a_member_that_has_missed_concurrent_grants_gets_a_snapshot(cluster, is_forgotten):
    first, second, away = cluster
    wait_for("they know each other's release", lambda: "not_decided" not in first.http("/version").text)
    away.stop()
    if is_forgotten:
        first.stop()
        first.start()
    cluster.leader()
    user = User(first)
    user.add_role("role")
    with ThreadPoolExecutor(10) as pool:
        list(pool.map(lambda call: user.must(*call), (call for call in changes(3, count=70) if "Grant" in call[0])))
    snapshots = len(away.records("applying snapshot"))
    assert permissions(user) == permissions(User(second)) == permissions(User(away.start()))
    assert len(away.records("applying snapshot")) > snapshots
