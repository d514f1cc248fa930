"""The tab "watch", which opens on live events, and the transaction editor that T opens from any view."""
import re
import time

import pytest
from harness import users
from harness.load import Worker
from harness.programs import ETCD35, OURS
from harness.terminal import CLEAR, DOWN, ENTER, ESCAPE, TAB, UP, like
from harness.waiting import wait_for

SEND = "\x18"


def wait_until_unwatched(member):
    wait_for("the member has no watcher", lambda: member.metric("etcd_debugging_mvcc_watcher_total") == 0)


@pytest.mark.parametrize("release", [OURS, ETCD35], ids=["ours", "etcd"])
def test_the_tab_opens_on_events_and_each_leads_to_its_key_and_lease(etcdtop, sandbox, release):
    member = sandbox.member(release=release).start()
    lease = member.client.grant(1000).ID
    member.client.put(b"/app/limits", b'{"rps":500}')
    top = etcdtop(on=member.address)
    top.wait("HEALTHY")
    top.send("4").wait("all keys", "live", like("new +/app/limits"))
    member.client.put(b"/app/limits", b'{"rps":800}', lease=lease)
    top.wait('-   "rps": 500', '+   "rps": 800', like(f"lease +→ {lease:016x}"))

    top.send(ENTER).wait(like("› keys"))
    member.client.put(b"/app/later", b"v")
    top.send("q").wait(like("▸.*put +/app/limits"), "/app/later", "End follows")
    top.send(TAB, "j", ENTER).wait(like(f"▸.* {lease:016x}"))
    top.send("q", ESCAPE).wait(like("▸.*put +/app/limits"))
    top.send("4]").wait("WATCHERS", "none is behind")


def test_a_deletion_leads_to_the_deleted_key_and_to_no_other(etcdtop, member):
    member.client.fill([(b"/flags/old", b"wanted"), (b"/flags/older", b"v")])
    member.client.delete(b"/flags/old")
    member.client.delete(b"/flags/older")
    top = etcdtop(on=member.address)
    top.wait("HEALTHY")
    top.send("4").wait(like("▸.*delete +/flags/older"))
    top.send(UP, ENTER).wait("╭ /flags/old ", "wanted", "deleted later")
    top.send("b").wait("[y/N]")
    top.send("y").until("it is back", lambda: member.ctl("get", "/flags/old", "--print-value-only").stdout == "wanted\n")


def test_values_keep_their_column_beside_long_keys(etcdtop, member):
    first, second = b"a" * 36, b"b" * 36
    member.client.put(first, b"first-value")
    member.client.put(second, b"v")
    member.client.put(b"short", b"a-value-that-needs-much-more-room")
    member.client.delete(second)
    top = etcdtop(on=member.address)
    top.wait("HEALTHY")
    top.send("4").wait("watch  revision", "delete", like("a{36} +first-value"), absent="SIZE")
    top.send("/short", ENTER).wait(like("new +short +a-value-that-needs-much-more-room"))


def test_the_filter_finds_revisions_sizes_and_old_values(etcdtop, member):
    member.client.fill([(b"first", b"v")])
    member.client.put(b"second", b"before")
    for _ in range(1000):
        member.client.put(b"other", b"v")
    member.client.put(b"third", b"x" * 777)
    revision = member.client.put(b"second", b"after").header.revision
    top = etcdtop(on=member.address)
    top.wait("HEALTHY")
    top.send("4").wait("third", "second")
    for text, shown, hidden in (f"{revision:,}", "second", "third"), ("777B", "third", "second"), ("before→after", "second", "third"):
        top.send("/", CLEAR, text, ENTER).wait(shown, "1 match", absent=hidden)


def test_the_filter_finds_the_time_of_an_event_that_was_scrolled_to(etcdtop, member):
    member.client.put(b"old", b"v")
    time.sleep(1.1)  # so that only this key has its time
    for _ in range(20):
        member.client.put(b"new", b"v")
    top = etcdtop(on=member.address)
    top.wait("HEALTHY")
    top.send("4").wait("16 events")
    shown = top.send("g", "g").wait(like(r"▸\d\d:\d\d:\d\d .* old"))
    top.send("/", re.search("▸([0-9:]+)", shown)[1], ENTER).wait("1 match", like("▸.* old"))


def test_the_tab_watches_only_while_it_is_shown(etcdtop, member):
    top = etcdtop(on=member.address)
    top.wait("HEALTHY")
    top.send("7").wait("APPLIED")
    wait_until_unwatched(member)
    top.send("4").wait("no changes to these keys yet", absent="opening")

    def write_unseen(name, first_value):
        top.send("7")
        wait_until_unwatched(member)
        for i in range(30):
            member.client.put(b"%s%02d" % (name, i), b"v" if i > 0 else first_value)
        time.sleep(2)  # for the dashboard to learn the revision
        top.send("4")

    write_unseen(b"little", b"v")
    top.wait("little29", "30 events", "the whole history", absent="gap")
    write_unseen(b"much", bytes(900_000))
    top.wait("much29", "complete from revision 46", absent="the whole history")
    top.send(UP).wait(like("▸.*much28"), "16 events in revisions 46 to 61", absent="complete from")


class Busy(Worker):
    """Writes values that exceed the budget even at a few writes a second. In keys, # becomes the number of the round."""

    def __init__(self, cluster, keys, user=None):
        self.keys, self.user, self.number = keys, user, 0
        super().__init__(cluster, pause=0.02)

    def act(self, client):
        for key, size in self.keys.items():
            (self.user or client).put(key.replace(b"#", b"n%05d" % self.number), b"v" * size)
        self.number += 1

    def is_shown_by(self, top):
        for _ in range(2):
            newest = self.number
            top.until("a later change is shown", lambda newest=newest: max(numbers_on(top), default=0) > newest)


def numbers_on(top):
    return [int(number) for number in re.findall(r"(?:new|put) +/\S+/n(\d{5})", top.text())]


SHARE = like(r"\d+ of [\d,]+ a second")


@pytest.mark.parametrize("release", [OURS, ETCD35], ids=["ours", "etcd"])
def test_large_values_are_sampled_and_a_pause_shows_them_all(etcdtop, sandbox, release):
    cluster = sandbox.cluster([release]).start()
    top = etcdtop(on=cluster[0].address)
    top.settle_limit = 0
    top.wait("live watch")
    busy = Busy(cluster, {b"/large/#": 100_000})
    ahead_of = set()

    def shows_samples_before_the_next_refresh():
        text = top.text()
        refreshed, *changes = [int(number.replace(",", "")) for number in re.findall(r"rev +(\d[\d,]*)", text)] or [0]
        if SHARE.search(text) and max(changes, default=0) > refreshed:
            ahead_of.add(refreshed)
        return len(ahead_of) >= 4

    top.until("changes are newer than the revision in the top line", shows_samples_before_the_next_refresh)
    busy.is_shown_by(top)
    top.send(":events", ENTER).wait(SHARE, "where they go", like("▸.*new +/large/"), "Space pause")
    top.wait(like(r"\d+ watchers?; "))
    busy.is_shown_by(top)

    def is_complete():
        numbers = numbers_on(top)
        return len(numbers) > 5 and numbers == list(range(numbers[0], numbers[0] + len(numbers)))

    top.send(" ").wait("paused", absent="where they go")
    top.until("no change is missing", is_complete)
    top.send(" ").wait(SHARE, "where they go")
    top.send(UP).wait("End follows", like("▸.*new +/large/"), absent="where they go")
    top.until("no change is missing", is_complete)
    top.send("G").wait(SHARE, "where they go")
    top.send(DOWN).wait(like("▸/large/ "), "Enter follow  Space pause  / filter")
    busy.finish()
    top.wait(f"n{busy.number - 1:05}", like("▸/large/ +0/s"), absent="a second")  # the cursor stays where it was put
    top.send(UP).wait(like(f"▸.*n{busy.number - 1:05}"), absent="where they go")


def test_a_sample_takes_a_very_large_value_if_there_is_no_other(etcdtop, sandbox):
    cluster = sandbox.cluster(1).start()
    top = etcdtop(on=cluster[0].address)
    top.settle_limit = 0
    top.wait("live watch")
    busy = Busy(cluster, {b"/huge/#": 270_000})
    top.wait(SHARE)
    busy.is_shown_by(top)
    busy.finish()


def test_a_limited_user_follows_a_busy_prefix_in_full(etcdtop, sandbox):
    cluster = sandbox.cluster(1).start()
    root = users.enable(cluster[0])
    root.add_role("reader", (users.READ, b"/app/", b"/app0"))
    root.add_user("alice", "pw", "reader")
    top = etcdtop("--user=alice:pw", on=cluster[0].address)
    top.settle_limit = 0
    top.wait("alice")
    top.send(":events", ENTER).wait("no changes to these keys yet")
    busy = Busy(cluster, {b"/app/jobs/#": 10_000, b"/app/jobs/#b": 10_000, b"/app/hot": 10_000, b"/secret/#": 1}, root)
    top.wait(SHARE, like(r"/app/jobs/ +[\d,]+/s"), like(r"/app/hot +[\d,]+/s"), absent="/secret")
    top.send(DOWN, ENTER).wait("[#2 /app/jobs/...]", like("new +/app/jobs/"), absent="a second")
    top.send(ESCAPE).wait(SHARE, "▸/app/jobs/ ", absent="#2")
    busy.finish()


def test_a_filter_follows_a_prefix_in_full_or_says_that_it_sees_a_sample(etcdtop, sandbox):
    cluster = sandbox.cluster(1).start()
    cluster[0].client.fill([(b"/nodes/a", b"v"), (b"/svc/a", b"v")])
    top = etcdtop(on=cluster[0].address)
    top.settle_limit = 0
    top.wait("live watch")
    busy = Busy(cluster, {b"/large/#": 50_000})
    top.send("4").wait(SHARE)
    top.send("/nothing", ENTER).wait("(in a sample only)", "nothing in this sample matches")
    top.send("/", CLEAR, "/nodes/", ENTER).wait("[#2 /nodes/...]", "live", absent="sample")
    cluster[0].client.put(b"/nodes/b", b"v")
    top.wait(like("new +/nodes/b"))
    top.send("/", "/svc", ENTER).wait("[#2 /svc...]", "Esc stops following", absent="/nodes/")
    top.send(ESCAPE).wait("all keys", SHARE, absent="#2")
    busy.finish()


def test_no_old_change_passes_for_the_newest_after_a_return(etcdtop, member):
    member.client.put(b"/old", b"v")
    top = etcdtop(on=member.address)
    top.wait("live watch", "/old")
    top.send("4").wait(like("▸.*/old"))
    top.send(ENTER).wait("› keys")
    revision = member.client.put(b"/new", b"v").header.revision
    top.send("3").wait("new", f"rev {revision}")
    top.send("4").wait(like("▸.*/new"), f"revision {revision}", absent="End follows")
    shown = top.send("1").wait("latest changes")
    assert "/new" in shown or "/old" not in shown


def test_a_limited_user_sees_all_readable_prefixes(etcdtop, member):
    root = users.enable(member)
    root.add_role("reader", (users.READ, b"/app/", b"/app0"), (users.READ, b"/config/", b"/config0"))
    root.add_user("alice", "pw", "reader")
    top = etcdtop("--user=alice:pw", on=member.address)
    top.wait("alice")
    top.send("4").wait("/app/...", "/config/...", absent="opening")
    for key in b"/app/a", b"/secret/b", b"/config/c":
        root.put(key, b"v")
    top.wait(like("▸.*new +/app/a"), like("new +/config/c"), absent="/secret")
    top.send(TAB).wait(like("▸.*new +/config/c"))

    stranger = etcdtop(on=member.address)
    stranger.wait("login needed")
    stranger.send("4").wait("╭ watch", "refused", absent="no connection")


def test_T_begins_with_the_selected_event_or_lease(etcdtop, member):
    lease = member.client.grant(1000).ID
    member.client.put(b"/gone", b"v")
    member.client.delete(b"/gone")
    revision = member.client.put(b"/there", b"v").header.revision
    top = etcdtop(on=member.address)
    top.wait("HEALTHY", "T txn")
    top.send("4").wait("/there")
    top.send("T").wait(f'mod("/there") = "{revision}"', "put /there v")
    top.send(ESCAPE, UP, "T").wait('create("/gone") = "0"', absent="/there")
    top.send(ESCAPE, "7", "T").wait('create("/gone") = "0"')  # nothing is selected there, so the draft stays

    top.send(ESCAPE, "9").wait(like(f"▸.* {lease:016x}"))
    top.send("T", "/held up").wait(f"put --lease={lease:016x} /held up", like(r"\d+[sm] left"))
    top.send(ENTER, "put --lease=", TAB).wait(like(f"put --lease={lease:016x} +│"))
    top.send(CLEAR, "put --lease=abc /lost v", ENTER).wait("It will be refused: the lease 0000000000000abc does not exist")
    top.send(UP, CLEAR, SEND).wait("the then part ran")
    assert member.client.get(b"/held").kvs[0].lease == lease
