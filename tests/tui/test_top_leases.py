"""Leases, locks, clients and findings in etcdtop, and the references among them."""
import pytest
from harness import users
from harness.client import rpc
from harness.crowd import Caller
from harness.programs import ETCD35, ETCD37, OURS
from harness.terminal import CLEAR, DOWN, ENTER, TAB, like
from harness.waiting import wait_for

BACK_TAB = "\x1b[Z"
FAST = "--interval=200ms"
BOTH = pytest.mark.parametrize("release", [OURS, ETCD35])
# etcd 3.7 leaves the leases out of a range without values.
WITH_NEWEST = pytest.mark.parametrize("release", [OURS, ETCD35, ETCD37])


def queue_up(member, name, *leases, value=b""):
    """Adds contenders as etcd's client libraries do. The first gets the lock."""
    for lease in leases:
        member.client.grant(600, lease)
        member.client.put(b"%s/%x" % (name, lease), value, lease=lease)


def grant_as(member, agent, lease):
    caller = Caller(member, agent)
    member.sandbox.defer(caller.socket.close)
    caller.call(b"Lease/LeaseGrant", rpc.LeaseGrantRequest(TTL=600, ID=lease))
    wait_for("it is granted", lambda: lease in member.client.leases())
    return caller


def follow(top, text):
    """Moves down in a pane that has the focus to the line with this text, and follows it."""
    top.wait(text)
    for _ in range(30):
        if any("▸" in row and text in row for row in top.text().splitlines()):
            return top.send(ENTER)
        top.send(DOWN).settle()
    raise AssertionError(top.text())


@WITH_NEWEST
def test_a_lock_has_its_holder_and_its_waiters_in_the_order_of_their_keys_age(etcdtop, sandbox, release):
    member = sandbox.member(release=release).start()
    queue_up(member, b"/locks/billing", 0xc, 0xa, 0xb)
    queue_up(member, b"/elect", 0xe, value=b"node-7")
    member.client.put(b"/services/web", lease=member.client.grant(600).ID)
    top = etcdtop(FAST, on=member.address)
    top.wait("★ leader")
    top.send("9]").wait(like("/elect +election +0 +- "), like("/locks/billing +lock +2"), like("value +node-7"), absent="/services")
    top.send(DOWN).wait(like("held by +→ lease 0+c"), like(r"1\. lease 0+a(.*\n){1,2}.*2\. lease 0+b"),
                        "grpc-python" if release is OURS else "the original etcd does not track clients")

    top.send(ENTER).wait(like("holds +→ the lock /locks/billing; 2 are waiting"))
    top.send("q", "x").wait("Revoke lease 000000000000000c")
    top.send("y").wait(like("held by +→ lease 0+a"), like("/locks/billing +lock +1"))
    top.send(TAB)
    follow(top, "1. lease").wait(like("waits for +→ the lock /locks/billing; 1 is ahead"))
    top.send(TAB)
    follow(top, "waits for").wait("╭ lock /locks/billing")


def test_a_lock_is_found_that_an_old_lease_takes_later(etcdtop, member):
    member.client.grant(600, 7)
    top = etcdtop(FAST, on=member.address)
    top.wait("★ leader")
    top.send(":locks", ENTER).wait("no locks or elections were found")
    member.client.put(b"/late/7", lease=7)
    top.wait(like("/late +lock +0"))
    member.client.delete(b"/late/7")
    top.wait("no locks or elections were found")


@WITH_NEWEST
def test_a_limited_user_sees_the_locks_among_the_keys_that_it_may_read(etcdtop, sandbox, release):
    member = sandbox.member("--bcrypt-cost=4", release=release).start()
    queue_up(member, b"/app/lock", 2, 1)
    queue_up(member, b"/secret/lock", 3)
    root = users.enable(member, "pw")
    root.add_role("app", (users.READ, b"/app/", b"/app0"))
    root.add_user("alice", "pw", "app")
    top = etcdtop(FAST, "--user=alice:pw", on=member.address)
    top.wait("alice")
    top.send("9]").wait(like("/app/lock +lock +1"), "among the keys that this user may read", absent="/secret")
    top.send(ENTER).wait(like("holds +→ the lock /app/lock; 1 is waiting"), "only root may see clients")


def test_a_lease_leads_to_its_client_at_any_member_and_back(etcdtop, cluster):
    follower = next(member for member in cluster.members if member.status().leader != member.id)
    grant_as(follower, "billing-worker", 0x77).watch(b"/jobs/")
    follower.client.put(b"/jobs/first")
    top = etcdtop(FAST, on=cluster[0].address)
    top.wait("★ leader")
    top.send("9").wait(like(r"client +→ 127.0.0.1 \(billing-worker\)"), "never; granted")
    top.send(ENTER).wait(like("agent +billing-worker"), like(f"connections +→ .* to {follower.name}"))
    follow(top, "watchers").wait("first")
    top.send("q")
    follow(top, "0000000000000077").wait("╭ lease 0000000000000077")


def test_a_lease_that_is_newer_than_the_list_is_found_and_offers_nothing_once_it_has_ended(etcdtop, member):
    member.client.grant(600, 1)
    top = etcdtop(FAST, on=member.address, width=120)
    top.wait("★ leader")
    top.send("9").wait("1 in total, fetched 0s ago", limit=30)
    grant_as(member, "newcomer", 0x99)
    top.send("5").wait("(newcomer)")
    top.send("/newcomer", ENTER, ENTER)
    follow(top, "0000000000000099").wait(like(r"▸127.0.0.1 \(newcomer\) +9m .* 0+99"), "1 in total", "x revoke")
    member.client.revoke(0x99)
    top.wait("has ended", "y copy", absent=["x revoke", "R renew", "keep alive", "attach"])
    top.send("R").wait("this lease has ended")


@BOTH
def test_renewals_are_told_from_the_time_that_is_left(etcdtop, sandbox, release):
    member = sandbox.member(release=release).start()
    member.client.grant(600, 5)
    top = etcdtop(FAST, on=member.address)
    top.wait("★ leader")
    top.send("9").wait(like("(granted|began) ([3-9]|[1-5][0-9])s ago"))
    top.send("R").wait(like(r"renewed +([3-9]|\d\d)s ago"), absent=["before that"])
    top.send("R").wait(like(r"renewed +[012]s ago, and ([2-9]|\d\d)s before that"))


@BOTH
def test_a_new_leader_does_not_pass_for_a_renewal(etcdtop, sandbox, release):
    member = sandbox.member(release=release).start()
    member.client.grant(600, 5)
    top = etcdtop(FAST, on=member.address)
    top.send("9").wait(like("(granted|began) ([3-9]|[1-5][0-9])s ago"))
    member.stop()
    member.start()
    top.wait(like("renewed +not seen; its time began [012]s ago"))


def test_no_undo_is_promised_for_a_revoked_lease(etcdtop, member):
    queue_up(member, b"/lock", 5)
    top = etcdtop(FAST, on=member.address)
    top.send("9").wait("x revoke", "/lock")
    top.send("x").wait("[y/N]")
    top.send("y").wait("0000000000000005 revoked", absent=["Z undoes it"])


def test_a_lease_is_kept_alive_beyond_its_ttl(etcdtop, member):
    top = etcdtop(FAST, on=member.address, width=120)
    top.wait("★ leader")
    top.send("9", "a", "4", ENTER).wait("& keep alive", "renewed")
    top.send("&").pump(6)
    assert len(member.client.leases()) == 1


@BOTH
def test_a_key_is_detached_only_from_its_own_lease(etcdtop, sandbox, release):
    member = sandbox.member(release=release).start()
    for key, lease in (b"mine", 0xa1), (b"theirs", 0xb2):
        member.client.put(key, b"kept", lease=member.client.grant(10 * lease, lease).ID)
    top = etcdtop(FAST, on=member.address)
    top.wait("★ leader")
    top.send("9", "/mine", ENTER).wait(like("key +→ mine"), absent="theirs")
    top.send("-", CLEAR, "theirs", ENTER).wait("not attached to this lease")
    top.send("-", ENTER).wait("no longer expires")
    assert [(kv.key, kv.value, kv.lease) for kv in member.client.everything().kvs] == [(b"mine", b"kept", 0), (b"theirs", b"kept", 0xb2)]


def test_a_kind_of_request_leads_to_its_prefix_and_its_senders(etcdtop, member):
    member.client.fill([(b"/orders/open/17", b""), (b"/other", b"")])
    caller = Caller(member, "shop")
    member.sandbox.defer(caller.socket.close)
    caller.watch(b"/orders/open/")
    top = etcdtop(FAST, on=member.address)
    top.wait("★ leader")
    top.send("5]", "/Watch orders", ENTER).wait(like("prefix +→ /orders/open/"))
    top.send(ENTER).wait("17", absent="CALLS/s")
    top.send("q", BACK_TAB)
    follow(top, "(shop)").wait(like("agent +shop"))


def test_a_finding_says_what_to_do_on_a_small_screen_and_leads_to_its_member(etcdtop, cluster):
    top = etcdtop(on=cluster[0].address)
    top.wait("● HEALTHY")
    cluster[2].kill()
    top.send("2").wait(like("what +m3 is down"), like(r"do +(.*\n)?.*start it"), like("m3 +down <"))
    top.send(ENTER).wait(cluster[2].peer_url)


@WITH_NEWEST
def test_the_key_tree_shows_the_time_of_each_lease(etcdtop, sandbox, release):
    member = sandbox.member(release=release).start()
    member.client.put(b"a", b"3")
    member.client.put(b"b", b"2", lease=member.client.grant(600).ID)
    member.client.put(b"c", b"1")
    top = etcdtop(FAST, on=member.address)
    top.wait("★ leader")
    top.send("3").wait(like(r"\ba .*\n.*\bb .*\b[89]m.*\n.*\bc "))


def test_the_keys_of_a_lease_are_sorted(etcdtop, sandbox):
    member = sandbox.member(release=ETCD35).start()
    member.client.grant(600, 5)
    for number in range(300):
        member.client.put(b"/k%03d" % number, lease=5)
    top = etcdtop(FAST, on=member.address)
    top.wait("★ leader")
    top.send("9").wait(like("▸/k000 .* 300 "), like(r"/k000.*\n.*/k001.*\n.*/k002"))


def test_leases_keep_their_order_whatever_order_a_member_lists_them_in(etcdtop, sandbox):
    follower = sandbox.cluster([ETCD35] * 3).start().followers()[0]
    for lease in range(1, 7):
        follower.client.grant(700 - lease, lease)
    top = etcdtop(FAST, on=follower.address)
    top.wait("★ leader")
    top.send("9").wait(like(r".*\n.*".join(f"{lease:016x}" for lease in range(1, 7))))


def test_a_lease_without_keys_says_why_enter_does_nothing(etcdtop, sandbox):
    member = sandbox.member(release=ETCD35).start()
    member.client.grant(600, 5)
    top = etcdtop(FAST, on=member.address)
    top.wait("★ leader")
    top.send("9").wait(like("keys +none"))
    top.send(ENTER).wait("the details have no link to another view")


@BOTH
def test_watchers_are_listed_by_client_and_prefix_where_the_server_tells(etcdtop, sandbox, release):
    member = sandbox.member(release=release).start()
    billing, mailer = grant_as(member, "billing", 1), grant_as(member, "mailer", 2)
    for caller, prefix in (billing, b"/jobs/"), (billing, b"/jobs/"), (billing, b"/config/"), (mailer, b"/jobs/"):
        caller.watch(prefix)
    top = etcdtop(FAST, on=member.address)
    top.wait("★ leader")
    top.send(":watchers", ENTER)
    if release is OURS:
        top.wait(like(r"\(billing\) +/config/… +1 +0 .*\n.*\(billing\) +/jobs/… +2 +0 .*\n.*\(mailer\) +/jobs/… +1 +0 "))
        mailer.socket.close()
        top.wait("(billing)", "3 watchers in all", absent="(mailer)")
        top.send("g", "w").wait("watchers › watch", "/config/...")
    else:
        top.wait("MEMBER", like(f"{member.name} +4 +4 +0"))
