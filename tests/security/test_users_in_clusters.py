"""All members decide alike: ours, etcd's among them, and one that has come back by a snapshot or taken over a directory."""
import pytest
from harness.certificates import openssl
from harness.member import STAYS_AT_35
from harness.programs import ETCD34, ETCD35, OURS, built, run
from harness.users import AUTH_FAILED, BAD_TOKEN, DENIED, OK, OLD_REVISION, READ, READWRITE, USER_EMPTY, WRITE, User, as_user, enable
from harness.waiting import wait_for

FLAGS = ("--bcrypt-cost=4", "--election-timeout=3000")  # no election interrupts a call


@pytest.fixture(scope="module", params=[[OURS] * 3, [OURS, ETCD35, ETCD35]])
def members(request, module_sandbox):
    cluster = module_sandbox.cluster(request.param, *FLAGS).start()
    enable(cluster[1])
    yield cluster.members
    for member in sorted(cluster, key=lambda member: not member.release.ours):
        (member.stop if member.release.ours else member.kill)()  # etcd takes seconds to stop


@pytest.fixture
def root(members):
    return as_user(members[1], "root", "rootpw")


def assert_everywhere(members, user, path, fields, expected):
    """A member that lags reports an old auth revision for a moment, and etcd may not know a new token yet. Clients retry then."""
    def settled():
        status = there.call(path, fields).status
        return (status == expected or status not in passing) and status
    for member in members:
        passing = [OLD_REVISION] if member.release.ours else [OLD_REVISION, BAD_TOKEN]
        with User(member, user.metadata) as there:
            assert wait_for(f"{member} knows the token", settled) == expected, f"{path} {fields} on {member}"


def assert_same_keys_and_rows(members):
    """Stops the members, to compare the rows of users and roles in their databases byte for byte."""
    roots = [as_user(member, "root", "rootpw") for member in members]
    wait_for("all have the same keys", lambda: len({root.must("Maintenance/HashKV").fields[2][0] for root in roots}) == 1)
    for root in roots:
        assert_everywhere(members, root, "KV/Range", {1: b"a"}, OK)  # so each has applied all changes
        root.close()
    for member in members:
        member.stop()
    for bucket in "auth", "authUsers", "authRoles":
        first, *others = (run(built("tests/bolt/bolt_tool"), "dump", member.db, bucket).stdout for member in members)
        assert first
        assert others == [first] * len(others)


def test_a_new_token_is_valid_on_all_our_members_at_once(members):
    for issuer in members * 4:
        token = as_user(issuer, "root", "rootpw").metadata
        for user in (User(member, token) for member in members if member.release.ours):
            user.must("KV/Range", {1: b"a", 7: 1})  # serializable
            user.must("KV/Range", {1: b"a"})
            assert 6 not in user.must("Watch/Watch", {1: {1: b"a"}}, stream=True).fields  # no reason for a cancellation


def test_all_members_allow_the_same_ranges(members, root):
    root.add_role("mixed", (READ, b"a", b"c"), (READ, b"c", b"e"), (WRITE, b"w", b""), (READWRITE, b"x", b"\0"))
    root.add_user("mia", "miapw", "mixed")
    mia = as_user(members[0], "mia", "miapw")
    for key, end, expected in ((b"a", b"", OK), (b"a", b"e", OK), (b"b", b"d", OK), (b"a", b"e\0", DENIED), (b"a", b"f", DENIED),
                               (b"d", b"\0", DENIED), (b"e", b"", DENIED), (b"w", b"", DENIED), (b"x", b"\0", OK),
                               (b"zz", b"", OK), (b"\0", b"\0", DENIED)):
        assert_everywhere(members, mia, "KV/Range", {1: key, 2: end}, expected)
    for key, expected in (b"a", DENIED), (b"w", OK), (b"w\0", DENIED), (b"x", OK), (b"zz", OK):
        assert_everywhere(members, mia, "KV/Put", {1: key, 2: b"mia"}, expected)
    assert_everywhere(members, mia, "KV/DeleteRange", {1: b"x", 2: b"y"}, OK)
    assert_everywhere(members, mia, "KV/DeleteRange", {1: b"v", 2: b"y"}, DENIED)
    assert_everywhere(members, mia, "KV/Txn", {1: {3: b"a", 4: 0}, 2: {2: {1: b"w"}}}, OK)
    assert_everywhere(members, mia, "KV/Txn", {1: {3: b"a", 4: 0}, 3: {2: {1: b"v"}}}, DENIED)
    for path in "KV/Range", "KV/Put":
        assert_everywhere(members, User(members[0]), path, {1: b"a"}, USER_EMPTY)


@pytest.mark.quick
def test_a_change_through_one_member_applies_on_all(members, root):
    root.add_role("changing", (READ, b"a", b"e"), (READWRITE, b"x", b"\0"))
    root.add_user("cat", "catpw", "changing")
    cat = as_user(members[0], "cat", "catpw")
    assert_everywhere(members, cat, "KV/Put", {1: b"x"}, OK)
    root.must("Auth/RoleRevokePermission", {1: "changing", 2: b"x", 3: b"\0"})
    assert_everywhere(members, cat, "KV/Put", {1: b"x"}, DENIED)
    assert_everywhere(members, cat, "KV/Range", {1: b"a", 2: b"e"}, OK)
    as_user(members[2], "root", "rootpw").must("Auth/UserChangePassword", {1: "cat", 2: "new"})
    etcds = [member for member in members if not member.release.ours]  # they look at a token before they have caught up
    assert_everywhere(etcds, root, "KV/Range", {1: b"a"}, OK)
    assert_everywhere(members, cat, "KV/Range", {1: b"a"}, BAD_TOKEN)
    cat = as_user(members[2], "cat", "new")
    assert_everywhere(members, cat, "KV/Range", {1: b"a"}, OK)
    root.must("Auth/UserRevokeRole", {1: "cat", 2: "changing"})
    assert_everywhere(etcds, root, "KV/Range", {1: b"a"}, OK)
    assert_everywhere(members, cat, "KV/Range", {1: b"a"}, DENIED)


def test_members_that_must_ask_the_leader_check_the_permissions_for_a_lease(members, root):
    root.add_role("l", (READWRITE, b"l", b"m"))
    root.add_user("lea", "leapw", "l")
    lea, foreign, own = as_user(members[0], "lea", "leapw"), 41, 42
    for user, lease, key in (root, foreign, b"secret"), (lea, own, b"l/1"):
        user.must("Lease/LeaseGrant", {1: 600, 2: lease})
        user.must("KV/Put", {1: key, 3: lease})
    assert_everywhere(members, lea, "KV/Range", {1: b"l/1"}, OK)  # now every member has the token and the leases
    for lease, expected in (foreign, DENIED), (own, OK):
        assert_everywhere(members, lea, "Lease/LeaseTimeToLive", {1: lease, 2: 1}, expected)
        for member in members:
            if member.release.ours:  # 3.5.16 lets anybody keep leases alive
                assert User(member, lea.metadata).call("Lease/LeaseKeepAlive", {1: lease}, stream=True).status == expected
    assert_everywhere(members, lea, "KV/Put", {1: b"l/2", 3: foreign}, DENIED)
    assert_everywhere(members, lea, "Lease/LeaseRevoke", {1: foreign}, DENIED)
    lea.must("Lease/LeaseRevoke", {1: own})


def assert_a_lease_expires(root):
    lease, = root.must("Lease/LeaseGrant", {1: 3}).fields[2]
    root.must("KV/Put", {1: b"short", 3: lease})
    wait_for("the lease expires", lambda: 2 not in root.must("KV/Range", {1: b"short"}).fields, pause=0.2)


def test_a_lease_expires_although_no_user_revokes_it(root):
    assert_a_lease_expires(root)


def test_all_members_store_the_same_rows(members, root):
    root.add_role("stored", (READ, b"a", b"c"), (WRITE, b"b", b""))
    root.add_user("sam", "sampw", "stored")
    root.must("Auth/UserChangePassword", {1: "sam", 2: "new"})
    assert_same_keys_and_rows(members)
    for member in members:
        member.spawn()
    for member in members:
        member.wait_until_ready()


def test_a_promotion_needs_an_administrator_also_through_a_follower_or_the_peer_port(sandbox):
    cluster = sandbox.cluster(2, *FLAGS, "--strict-reconfig-check=false").start()
    leader, (follower,) = cluster.leader(), cluster.followers()
    learner = cluster.join(learner=True)
    learner_id = learner.id()
    root = enable(follower)
    root.add_user("mia", "miapw")
    for headers in {}, {"Authorization": "nonsense"}:
        assert leader.http(f"/members/promote/{learner_id}", "", headers, port=leader.peer_port).status == 500
    assert as_user(follower, "mia", "miapw").call("Cluster/MemberPromote", {1: learner_id}).status == DENIED
    wait_for("the learner is promoted", lambda: root.call("Cluster/MemberPromote", {1: learner_id}).status == OK)
    learner.wait_until_ready()
    root.must("Cluster/MemberRemove", {1: learner_id})
    assert learner.ended() == 0


def test_a_snapshot_brings_the_users(sandbox):
    cluster = sandbox.cluster(3, *FLAGS, "--snapshot-count=100", "--snapshot-catchup-entries=20").start_together()
    leader, away = cluster.leader(), cluster.followers()[0]
    away.kill()
    root = enable(leader)
    root.add_role("k", (READWRITE, b"k", b"l"))
    root.add_user("kim", "kimpw", "k")
    root.add_user("kai", "kaipw")
    leader.connect(metadata=root.metadata).fill((b"k/%d" % number, b"x") for number in range(400))
    away.start()
    wait_for("it has received a snapshot", lambda: away.metric("etcd_network_snapshot_receive_success", default=0))
    kim, kai = as_user(away, "kim", "kimpw"), as_user(away, "kai", "kaipw")
    assert (kim.put(b"k/1", b"kim").status, kai.put(b"k/1", b"kai").status) == (OK, DENIED)
    serializable = {1: b"k", 2: b"l", 7: 1}
    assert (kai.call("KV/Range", serializable).status, User(away).call("KV/Range", serializable).status) == (DENIED, USER_EMPTY)
    assert_same_keys_and_rows(cluster.members)


@pytest.mark.parametrize("releases", [pytest.param([OURS, ETCD35, OURS, ETCD35], marks=pytest.mark.soak),
                                      [ETCD34, OURS, ETCD35, OURS]])
def test_a_directory_that_changes_programs_keeps_users_and_permissions(sandbox, releases):
    def listed():
        return [root.must(*call).fields[2] for call in (["Auth/UserList"], ["Auth/RoleList"], ["Auth/RoleGet", {1: "r"}],
                                                        ["Auth/UserGet", {1: "ann"}])]
    member = sandbox.member("--bcrypt-cost=4", release=releases[0], env=STAYS_AT_35).start()
    nobody = User(member)
    nobody.add_role("r", (READ, b"a", b"c"), (WRITE, b"b", b""), (READWRITE, b"x", b"\0"))
    nobody.add_user("ann", "annpw", "r")
    nobody.add_user("void", "")
    nobody.must("Auth/UserAdd", {1: "certified", 3: {1: 1}})
    root = enable(member)
    before = listed()
    for turn, member.release in enumerate(releases):
        if turn > 0:
            root = as_user(member.start(), "root", "rootpw")
        assert listed() == before
        ann, nobody = as_user(member, "ann", "annpw"), User(member)
        assert [ann.get(b"a", end).status for end in (b"c", b"d")] == [OK, DENIED]
        assert [ann.put(key, b"").status for key in (b"b", b"a", b"y")] == [OK, DENIED, OK]
        for earlier in range(turn):
            as_user(member, f"user{earlier}", f"pw{earlier}")
        assert nobody.login("certified", "").status[0] == 2
        assert nobody.login("ann", "wrong").status == AUTH_FAILED
        root.add_user(f"user{turn}", f"pw{turn}", "r")
        root.must("Auth/RoleGrantPermission", {1: "r", 2: {1: READ, 2: b"p%d" % turn}})
        before = listed()
        for user in root, ann, nobody:
            user.close()
        (member.kill if turn % 2 else member.stop)()


def key_pair(folder, algorithm, option):
    private, public = folder / "jwt.key", folder / "jwt.pub"
    openssl("genpkey", "-algorithm", algorithm, "-pkeyopt", option, "-out", private)
    openssl("pkey", "-in", private, "-pubout", "-out", public)
    return private, public


@pytest.fixture(scope="module")
def jwt(module_sandbox):
    private, public = key_pair(module_sandbox.folder, "RSA", "rsa_keygen_bits:2048")
    return f"--auth-token=jwt,sign-method=RS256,priv-key={private},pub-key={public}"


@pytest.mark.parametrize("releases", [pytest.param([OURS] * 3, marks=pytest.mark.soak), [OURS, ETCD35, OURS]])
def test_a_signed_token_opens_keys_everywhere_until_users_or_roles_change(sandbox, jwt, releases):
    members = sandbox.cluster(releases, *FLAGS, f"{jwt},ttl=10m").start().members
    root = enable(members[0])
    root.add_role("j", (READWRITE, b"j", b"k"))
    root.add_user("jo", "jopw", "j")
    jo, admin = as_user(members[1], "jo", "jopw"), as_user(members[2], "root", "rootpw")
    assert_everywhere(members, jo, "KV/Put", {1: b"j"}, OK)
    assert_everywhere(members, jo, "KV/Range", {1: b"x"}, DENIED)
    admin.add_role("new")
    for path, fields in ("KV/Put", {1: b"j"}), ("KV/Range", {1: b"j"}), ("KV/Txn", {2: {2: {1: b"j"}}}):
        assert_everywhere(members, jo, path, fields, OLD_REVISION)
    # The calls of administrators, and those that only need a user, are still allowed.
    assert_everywhere(members, admin, "Auth/UserList", {}, OK)
    assert_everywhere([member for member in members if member.release.ours], jo, "Lease/LeaseGrant", {1: 100}, OK)
    (_, token), = jo.metadata
    forged = token[:-4] + ("BBBB" if token.endswith("AAAA") else "AAAA")
    assert_everywhere(members, User(members[0], [("token", forged)]), "KV/Range", {1: b"j"}, BAD_TOKEN)
    assert_everywhere(members, as_user(members[0], "jo", "jopw"), "KV/Put", {1: b"j"}, OK)


def test_a_signed_token_expires_on_our_members_and_on_etcds(sandbox, jwt):
    def valid_token():
        token = as_user(cluster[0], "root", "rootpw").metadata
        return statuses(token) == {OK} and token

    def statuses(token):
        return {User(member, token).call("Auth/AuthStatus").status for member in cluster}
    cluster = sandbox.cluster([OURS, ETCD35], *FLAGS, f"{jwt},ttl=3s").start()
    enable(cluster[0])
    token = wait_for("a token that both accept", valid_token)
    wait_for("the token expires", lambda: statuses(token) == {BAD_TOKEN}, pause=0.3)


def test_a_member_that_can_only_verify_tokens_issues_none_but_is_healthy_and_ends_leases(sandbox):
    private, public = key_pair(sandbox.folder, "EC", "ec_paramgen_curve:P-256")
    member = sandbox.member("--bcrypt-cost=4").start(f"--auth-token=jwt,sign-method=ES256,priv-key={private},ttl=10m")
    token = enable(member).metadata
    member.stop()
    member.start(f"--auth-token=jwt,sign-method=ES256,pub-key={public}")
    assert User(member).login("root", "rootpw").status == (2, "auth: token signing attempted with verify-only key")
    assert User(member).login("root", "no").status == AUTH_FAILED
    assert_a_lease_expires(User(member, token))
    assert '"true"' in member.http("/health").text


@pytest.mark.parametrize(("value", "reason"),
                         [("jwt,sign-method=RS256", "missing key data"), ("nonsense", "invalid auth options")])
def test_bad_options_for_tokens_prevent_the_start(sandbox, value, reason):
    member = sandbox.member(f"--auth-token={value}").spawn()
    assert member.ended() == 1
    assert f"auth: {reason}" in member.log()
