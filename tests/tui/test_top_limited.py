"""etcdtop and diagnose for users who may not do everything."""
import json
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness import users
from harness.options import scale
from harness.programs import ETCD34, ETCD35, ETCD36, ETCD37, OURS, run
from harness.terminal import ESCAPE, F5, PAGE_DOWN, like
from harness.waiting import wait_for

pytestmark = pytest.mark.long

FAST = "--interval=200ms"


@pytest.fixture(params=[OURS, ETCD34, ETCD35, ETCD36, ETCD37])
def guarded(request, sandbox):
    """A member at which alice may read /app/, and bob nothing."""
    member = sandbox.member("--bcrypt-cost=4", release=request.param).start()
    member.client.fill([(b"/app/color", b"blue"), (b"/secret/plan", b"x")])
    member.root = users.enable(member, "pw")
    member.root.add_role("app", (users.READ, b"/app/", b"/app0"))
    member.root.add_user("alice", "pw", "app")
    member.root.add_user("bob", "pw")
    return member


def refusals(member, **labels):
    return sum(member.metric("grpc_server_handled_total", grpc_type="unary", grpc_code=code, default=0, **labels)
               for code in ("PermissionDenied", "InvalidArgument", "Unauthenticated", "Unknown"))


def wait_for_refreshes(member, tops):
    def refreshes():
        for top in tops:
            top.read(0)
        return member.metric("grpc_server_handled_total", grpc_method="Status")

    goal = refreshes() + 20
    wait_for("etcdtop refreshes", lambda: refreshes() >= goal, pause=0.2)


def falls_silent(member, tops):
    """Waits for twenty refreshes in which nothing is refused or proposed."""
    def counts():
        return refusals(member), member.metric("etcd_server_proposals_committed_total")

    def is_silent():
        before = counts()
        wait_for_refreshes(member, tops)
        return counts() == before
    wait_for("nothing is repeated", is_silent)


def client_findings(member):
    done = run(OURS.etcdtop, "--once", "-o", "json", "--interval=400ms", f"--endpoints={member.endpoint}", "--user=root:pw", status=None)
    return [finding for finding in json.loads(done.stdout)["findings"] if "denied" in json.dumps(finding).lower()]


def test_refusals_are_not_repeated_and_count_against_nobody(etcdtop, guarded):
    token = guarded.root.login("alice", "pw")
    logins = [["--user=alice:pw"], ["--user=bob:pw"], [], ["--user=alice:wrong"], [f"--auth-jwt-token={token}"]]
    tops = [etcdtop(FAST, *login, on=guarded.address) for login in logins]
    for top, shown in zip(tops, ("leader", "leader", "login", "login", "leader"), strict=True):
        top.wait(shown)
        top.send("5")
    falls_silent(guarded, tops)
    assert refusals(guarded, grpc_method="Authenticate") <= 2
    assert client_findings(guarded) == []

    guarded.root.must("Auth/UserChangePassword", {1: "alice", 2: "new"})
    tops[0].send("9").wait("the login of alice was refused")
    falls_silent(guarded, tops)


def test_a_stall_of_the_member_is_no_reason_to_query_permissions(etcdtop, guarded):
    """The query goes through the Raft log, so it would add writes to a member that is already struggling.
    In the soak, the stalls outlast the 30 seconds after which a member without metrics is queried."""
    top = etcdtop(FAST, "--user=alice:pw", on=guarded.address)
    top.wait("leader")
    falls_silent(guarded, [top])

    def queries():
        return guarded.metric("grpc_server_started_total", grpc_method="UserGet")

    before = queries()
    for _ in range(scale(1, in_soak=8)):
        guarded.freeze()
        top.wait(like(r"silent ([4-9]|\d\d)s"))  # by then, the request for the metrics has timed out too
        guarded.thaw()
        wait_for_refreshes(guarded, [top])
        assert queries() == before


def test_a_client_that_is_refused_again_and_again_is_still_found(guarded):
    """It keeps one connection: on a busy machine, an etcdctl for each call would be too slow to count as a loop."""
    alice = users.as_user(guarded, "alice", "pw")
    with ThreadPoolExecutor() as pool:
        found = pool.submit(wait_for, "the refusals are a finding", lambda: client_findings(guarded))
        while not found.done():
            alice.get(b"/secret/plan")
            time.sleep(0.02)
        assert found.result()


def test_the_views_show_what_the_user_may_see_and_follow_grants(etcdtop, guarded):
    top = etcdtop(FAST, "--user=alice:pw", on=guarded.address)
    top.wait("leader")
    top.send("8").wait(like(r"alice +app"), 'prefix "/app/"', "may see the other users", absent=["bob", "add role", "denied"])
    top.send("a").wait("add needs a user with the root role")
    top.send(":get /\t").wait(":get /app/")
    top.send(ESCAPE).wait(absent=[":get"])
    top.send(":du\r").wait("alice may read /app/", "without history", absent=["secret"])

    guarded.root.must("Auth/RoleGrantPermission", {1: "app", 2: {1: users.READ, 2: b"/secret/plan"}})
    top.wait("alice may read /app/ and /secret/plan")
    guarded.root.must("Auth/UserRevokeRole", {1: "alice", 2: "app"})
    top.wait("alice may read no keys", absent=["secret", "app/"])
    guarded.root.must("Auth/AuthDisable")
    top.wait("at rev", absent=["alice may read"])


def test_scrolling_and_searching_the_leases_of_others_is_no_storm_of_refusals(etcdtop, sandbox):
    member = sandbox.member("--bcrypt-cost=4", release=ETCD35).start()
    for lease in range(1, 201):
        member.client.put(b"/secret/%d" % lease, lease=member.client.grant(600, lease).ID)
    users.enable(member, "pw").add_user("bob", "pw")
    top = etcdtop(FAST, "--user=bob:pw", on=member.address)
    top.send("9").wait("select one to try it")
    top.send(*[PAGE_DOWN] * 10, "/secret\r").wait("refused", absent="nothing here")
    falls_silent(member, [top])
    assert refusals(member, grpc_method="LeaseTimeToLive") < 100


def test_a_filter_finds_a_lease_that_was_never_on_the_screen(etcdtop, member):
    for lease in range(1, 101):
        member.client.grant(1000 + 10 * lease, lease)
    member.client.put(b"/far/down", lease=70)
    top = etcdtop(FAST, on=member.address)
    top.wait("leader")
    top.send("9").wait("100 in total", absent=["/far/down"])
    top.send("/down\r").wait(like(r"/far/down .*0000000000000046"))

    member.kill()
    top.wait("stale: the leases as of")


def test_a_refused_list_is_read_again_after_f5(etcdtop, sandbox):
    member = sandbox.member("--bcrypt-cost=4").start()
    member.client.grant(1000, 7)
    member.client.put(b"/secret/plan", lease=7)
    root = users.enable(member)
    root.add_user("bob", "pw")
    top = etcdtop(FAST, "--user=bob:pw", on=member.address)
    top.wait("leader")
    top.send("9").wait("may not read; F5 tries again", absent=["no leases"])

    root.must("Lease/LeaseRevoke", {1: 7})
    top.send(F5).wait("no leases")


def test_the_form_marks_a_forbidden_write_of_a_user_who_may_read_everything(etcdtop, guarded):
    guarded.root.add_role("auditor", (users.READ, b"\0", b"\0"), (users.WRITE, b"/app/", b"/app0"))
    guarded.root.add_user("carol", "pw", "auditor")
    top = etcdtop(FAST, "--user=carol:pw", on=guarded.address)
    top.wait("leader")
    top.send(":txn\r").wait("[ send ]")
    top.send("\r", "put /app/color red\r", "put /secret/plan y\r")
    top.wait("carol may not write /secret/plan", "It will be refused", absent="write /app/")

    guarded.root.must("Auth/UserGrantRole", {1: "carol", 2: "root"})
    top.send(ESCAPE).wait(absent="[ send ]")
    top.send(":txn\r").wait("put /secret/plan y", absent="may not")


def test_the_form_does_not_stop_an_etcd_34_member_by_asking_whether_authentication_is_on(etcdtop, sandbox):
    newer, old = sandbox.cluster([ETCD35, ETCD34]).start()
    top = etcdtop(FAST, "--user=carol:pw", on=newer.address)
    top.wait("leader", old.name)
    top.send(":txn\r").wait("[ send ]")
    top.until("it has checked the cluster's version", lambda: newer.metric("grpc_server_handled_total", grpc_method="Downgrade", default=0))
    top.send("\r", "put a b\r").wait("new key", absent="may not")
    assert newer.metric("grpc_server_started_total", grpc_method="AuthStatus") == 0
    old.client.put(b"still", b"running")


def test_a_member_that_refuses_every_token_causes_no_storm_of_logins(etcdtop, sandbox):
    """etcd 3.4 does not understand a password that was set through 3.5."""
    newer, _ = sandbox.cluster([ETCD35, ETCD34], "--bcrypt-cost=4").start()
    root = users.enable(newer)
    root.add_role("app", (users.READWRITE, b"/app/", b"/app0"))
    root.add_user("carol", "pw", "app")

    def calls(method):
        return newer.metric("grpc_server_started_total", grpc_method=method)
    before = calls("Status")
    etcdtop(FAST, "--user=carol:pw", on=newer.address).until("it has refreshed often", lambda: calls("Status") - before >= 15)
    assert calls("UserGet") < calls("Status") - before
