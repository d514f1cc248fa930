"""etcdtop's views of raft, watches, leases, members, the database, metrics and users."""
import re

import pytest
from harness import users
from harness.client import rpc
from harness.terminal import ENTER, ESCAPE, F5, like

TITLES = {"7": " raft  term", ":watchers\r": " watchers  ", "9": " leases  ", "6": " members  ", "6]": " database   ",
          "7[": " metrics of m1", "8": " users  authentication is disabled"}


@pytest.fixture
def own(etcdtop, member):
    """Shows the overview of `member`."""
    top = etcdtop(on=member.address)
    top.wait("HEALTHY")
    return top


def test_every_view_leads_to_every_other_and_back(top):
    top.wait("1 overview│2 triage│3 keys│4 watch│5 clients│6 members│7 raft│8 users│9 leases", "q quit")
    for first in TITLES:
        top.send(first).wait(TITLES[first], "q back")
        for second in TITLES:
            top.send(second).wait(TITLES[second])
        top.send("q").wait("findings")


def test_a_digit_opens_a_tab_and_brackets_and_names_open_its_views(top):
    for keys, title in (("5", "clients"), ("]", "requests"), ("]", "slow"), ("5", "clients"), ("6", "members"),
                        (":du\r", "du"), (":rules\r", "rules"), (":config\r", "config")):
        top.send(keys).wait(like(rf"\A {title} "))
    top.mouse(0, 66, 1)
    top.wait(TITLES["8"])


def test_the_members_urls_are_never_cut(etcdtop, sandbox):
    member = sandbox.member().start()
    url = "unix://a-member-with-a-long-name.eu-central-1.compute.internal:2380"
    member.ctl("member", "add", "far", "--learner", "--peer-urls", url)
    top = etcdtop(on=member.address, width=90)
    top.wait("leader")
    top.send("6").wait("not started", member.endpoint, member.peer_url, "version")
    top.send("j").wait(url)
    top.resize(240, 36)
    top.send("k").wait("ADDRESS", url.removeprefix("unix://"), member.endpoint)


def test_a_setting_that_all_members_share_is_written_once(etcdtop, sandbox):
    top = etcdtop(on=sandbox.cluster().start()[0].address)
    top.wait("m3")
    top.send(":config", ENTER).wait(like(r"quota-backend-bytes +2147483648 \(default\) +│"), "m3: ", like("SETTING +VALUE +│"))
    top.send("/", "^name$", ENTER).wait(like(r"name +differs +m1 \(flag\) +m2 \(flag\) +m3 \(flag\)"))


def test_a_small_screen_explains_and_offers_the_keys_that_matter(own):
    own.send("6]").wait("D defrag  c compact")
    own.send("?").wait("discard old revisions", "? again explains")
    own.resize(140, 24)
    own.send("7").wait("raft  term", "@ past")
    own.send(":rules\r").wait("no rules", "] next view", absent="@ past")


@pytest.mark.parametrize(("settings", "sign"), [({}, "▆"), ({"NO_COLOR": "1"}, "░")], ids=["colour", "none"])
def test_waits_are_hatched_only_without_colours(etcdtop, server, settings, sign):
    top = etcdtop("-d", "200ms", width=120, height=50, **settings)
    top.until("the legend", lambda: server.client.put(b"busy", b"") and f"{sign} processor" in top.text())


@pytest.mark.quick
def test_every_view_has_help_and_survives_every_size(top):
    for key, title in TITLES.items():
        top.send(key).wait(title)
        top.send("?").wait("Keys of this view (", "? again explains")
        top.send("?", "G").wait("Reading the screen")
        top.send("q").wait(title)
        for size in (40, 10), (20, 3), (200, 60), (80, 24):
            top.resize(*size)
        top.wait(title)
        top.send("q").wait("findings")


def test_raft_shows_how_far_members_are(etcdtop, server):
    top = etcdtop("--read-only")  # so that it adds no entries of its own
    top.wait("m1")
    top.send("7").wait("raft  term", "leader m1", like(r"m1 ★ +█+▒* +\d"), like(r"committed \d+ "), "terms and their leaders",
                       like("^│ ┴─+ now │$"), "according to the leader: m1")
    before = server.status().raftIndex
    server.client.fill([(b"k", b"v")] * 5)
    top.wait(f"committed {before + 5} ", like(r"\d put"))
    top.send(ENTER).wait("raft › m1 › member", "raft term")
    top.send("q").wait("raft  term")


def test_watches_are_counted(top, server, sandbox):
    top.send(":watchers", ENTER).wait("nobody watches")
    watcher = sandbox.spawn(*server.ctl_command("watch", "--prefix", "a"))
    top.wait("1 watcher in all; none is behind", like(r"127.0.0.1 \(.*\) +a… +1 +0 "))
    top.send("2", "F").wait("sent, 1 watcher,")
    top.send(":watchers", ENTER)
    watcher.kill()
    top.wait("nobody watches")


def test_leases_show_time_and_keys_and_can_be_revoked(etcdtop, server):
    lease, other = (f"{server.client.grant(ttl).ID:016x}" for ttl in (1000, 2000))
    server.client.put(b"with/lease", b"v", lease=int(lease, 16))
    top = etcdtop()  # only now: it asks for the list of leases seldom
    top.wait("HEALTHY")
    top.send("9").wait("2 in total", like(rf"with/lease +1[56]m \S+ +16m +1 +{lease}"),
                       like(rf" 3\dm \S+ +33m +0 +{other}"))
    top.send("/", lease, ENTER).wait(like("key +→ with/lease"), absent=other)
    top.send("R").wait(f"lease {lease} keepalived with TTL(1000)")
    for answer, outcome, keys_left in ("n", "not done", 1), ("y", f"lease {lease} revoked", 0):
        top.send("x").wait(f"Revoke lease {lease} and delete its key with/lease? [y/N]")
        top.send(answer).wait(outcome)
        assert server.client.everything().count == keys_left
    top.send(ESCAPE).wait(like(rf"\d+m +0 +{other}"), absent=lease)


def test_views_fill_a_large_terminal(etcdtop, member):
    member.client.put(b"leased", b"v", lease=member.client.grant(600).ID)
    for words in ["user", "add", "ann:x"], ["role", "add", "r"], ["user", "grant-role", "ann", "r"], ["role", "grant-permission", "r", "read", "k"]:
        member.ctl(*words)
    top = etcdtop("-d", "200ms", on=member.address, width=200, height=60)
    top.wait("HEALTHY", like(r"··· +0%"))
    for key, wanted in {"2": "read latency", ":watchers\r": "events/s to watchers", "9": "→ leased", "6]": like("2.0G +0% ········"),
                        "7": "entries behind the leader", "8": 'read  → "k"', "7[": "╭ etcd_"}.items():
        top.send(key).wait(wanted, like(r"╯\n.*q back\Z"))
    top.send("5").wait("MOSTLY", like("│ requests "))
    top.send("3").wait("most written keys")


def test_without_an_answer_no_view_claims_anything(etcdtop, dead):
    top = etcdtop(on=dead)
    top.wait("nothing answers")
    for key, text in (("3", "no connection"), ("9", "the leases cannot be read: no member answers"), (":watchers\r", "the clients cannot be read"),
                      ("6]", "? not all members answer"), ("7", "term ?")):
        top.send(key).wait(text)


def test_members_are_added_changed_and_removed(own, dead, sandbox):
    own.resize(100, 24)
    own.send("6").wait(like("m1 +★ leader +ok"), "voters 1, answering 1; learners 0", "tolerates no failure")
    own.send("L").wait("this is already the leader")
    own.send("a", "m2", ENTER, dead, ENTER).wait("not a valid URL")
    own.send(ESCAPE, f":member add m2 --learner --peer-urls http://{dead}", ENTER).wait("added as learner to cluster", "ETCD_INITIAL_CLUSTER")
    learner = re.search("([0-9a-f]{8,}) .*not started", own.send("q").wait("learners 1", "not started"))[1]
    own.send("/", learner, ENTER, "y").wait(f"copied {learner}")
    moved = f"http://127.0.0.1:{sandbox.port()}"
    own.send(f":member update {learner} --peer-urls {moved}", ENTER).wait(like(f"peer URL +{moved}"))
    own.send("x").wait(like("Remove member .* from the cluster. .y/N."))
    own.send("y").wait("removed from cluster")
    own.send(ESCAPE).wait("learners 0", absent=learner)


def test_the_database_is_defragmented_hashed_and_compacted(own, member):
    revision = member.client.put(b"k", b"1").header.revision
    own.send(":database\r").wait(like(r"m1 +\d+K +\d+K +\d+% +2.0G"), "● none")
    own.send("x").wait("there are no alarms")
    own.send("D").wait(f"Defragment {member.address}?")
    own.send("y").wait("Finished defragmenting etcd member")
    own.send("H").wait(like(rf"{member.address}, \d+"))
    own.send("q", "c", str(revision), ENTER).wait(f"Discard all history before revision {revision}?")
    own.send("y").wait(f"compacted revision {revision}")


def test_the_hashes_of_several_members_get_a_verdict(etcdtop, cluster):
    top = etcdtop(on=cluster.leader().address)
    top.wait("HEALTHY")
    top.send(":database\r", "H").wait("All 3 members have the same data at revision 1.")


def test_looking_with_read_only_adds_nothing_to_the_log(etcdtop, server):
    def after_rounds(count):
        wanted = server.metric("grpc_server_started_total", grpc_method="Status") + count
        top.until("more rounds", lambda: server.metric("grpc_server_started_total", grpc_method="Status") >= wanted)
        return server.status().raftIndex
    before = server.status().raftIndex
    top = etcdtop("-d", "200ms", "--read-only")
    assert after_rounds(6) == before


def test_an_alarm_is_shown_while_it_lasts(own, member):
    member.client.alarm(action=rpc.AlarmRequest.ACTIVATE, memberID=member.id(), alarm=rpc.NOSPACE)
    own.wait("the alarm NOSPACE still refuses writes", "m1 NOSPACE alarm raised")
    member.client.alarm(action=rpc.AlarmRequest.DEACTIVATE, memberID=member.id(), alarm=rpc.NOSPACE)
    own.wait("m1 NOSPACE alarm cleared", absent="still refuses writes")


def test_the_end_of_the_log_is_shown_although_it_takes_longer_than_a_refresh(etcdtop, sandbox, server):
    relay = sandbox.relay(server.port)
    relay.late = b"/debug/vars"
    top = etcdtop("-d", "200ms", on=relay.url, width=120, height=36)
    top.wait("m1")
    top.send("7").wait("the end of the log", "according to the leader", absent="not known")


def test_metrics_are_filtered_and_counted(top, server):
    top.send(":metrics\r").wait("metrics of m1", "etcd_cluster_version")
    before = int(server.metric("etcd_mvcc_put_total"))
    top.send("/", "mvcc_put_total", ENTER).wait("/mvcc_put_total", like(rf"etcd_mvcc_put_total +{before:,}\b"))
    server.client.put(b"k", b"1")
    top.wait(like(rf"etcd_mvcc_put_total +{before + 1:,}\b"))
    top.send(ESCAPE).wait(absent="/mvcc_put_total")
    top.send("/", "quota_backend", ENTER).wait("2,147,483,648")
    top.send(ESCAPE).wait(absent="/quota_backend")
    top.send("g").wait("etcd_cluster_version")


def test_users_and_roles_are_shown_and_deleted(etcdtop, member):
    users.User(member).add_role("reader", (users.READ, b"a", b"b"), (users.READWRITE, b"b", b"d"), (users.WRITE, b"x", b""))
    member.ctl(input="user add bob --no-password\nuser add ann --no-password\nuser grant-role ann reader\n")
    own = etcdtop(on=member.address)  # only now: it asks for the users seldom
    own.wait("HEALTHY")
    text = own.send("8").wait("authentication is disabled", like("ann +reader"), "no role", like('read +→ prefix "a"'),
                              like('readwrite +→ "b" up to "d"'), like('write +→ "x"'))
    assert text.index("ann") < text.index("bob")
    own.send("/", "bob", ENTER).wait("/bob", absent="ann")
    own.send("x").wait("Delete user bob? [y/N]")
    own.send("y").wait("User bob deleted")
    own.send(ESCAPE).wait("ann", absent="bob")
    own.send("E").wait("Create root now?")
    own.send("n").wait(absent="Create root now?")
    member.ctl(input="user add root --no-password\nuser grant-role root root\n")
    own.send(F5).wait(like("root +root"))
    own.send("E").wait("Enable authentication?")
    own.send("n").wait("authentication is disabled", "not done")


def test_read_only_turns_off_every_key_that_changes_something(etcdtop, server):
    lease = server.client.grant(1000).ID
    top = etcdtop("--read-only")
    top.wait("no fault seen; read-only")
    for view, keys in ("9", "xR"), ("6", "aLxD"), ("6]", "Dcx"), ("8", "xE"):
        for key in keys:
            top.send(view).wait(TITLES[view], absent="is disabled by")
            top.send(key).wait("is disabled by --read-only")
    assert server.client.leases() == [lease]


def test_backups_are_told_for_the_cluster_and_not_as_lacking_at_members(etcdtop, sandbox):
    cluster = sandbox.cluster(3, "--backup-dir", sandbox.path("backups"), "--backup-interval=1h").start()
    top = etcdtop(on=cluster[0].address)
    top.wait("m3")
    top.send(":database\r").wait("One member backs up the cluster every 60m")
    assert not re.search(r"m\d +none", top.text())


def test_a_sort_by_the_column_of_numbers_is_remembered(etcdtop):
    first = etcdtop()
    first.wait("HEALTHY")
    first.send(":timeline", ENTER, "S").wait("sorted by #")
    second = etcdtop()
    second.wait("HEALTHY")
    assert "settings:" not in second.text()
    second.send(":timeline", ENTER, "S").wait("sorted by #", absent="down")
