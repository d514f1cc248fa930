"""etcdtop: the ways to a key and from it, and what its row shows."""
import pytest
from harness import users
from harness.programs import ETCD35, OURS
from harness.terminal import DOWN, END, ENTER, ESCAPE, TAB, like


def selected(name):
    return like(f"^│▸ *[▸▾ ] {name}")


def open_keys(etcdtop, member, *arguments, **settings):
    top = etcdtop(*arguments, on=member.address, **settings)
    top.wait("HEALTHY")
    return top.send("3")


def table(top):
    """The names in the rows of the tree, with their signs."""
    return [line[:30] for line in top.text().split("╰")[0].splitlines() if line.startswith("│")]


@pytest.mark.parametrize("release", [OURS, ETCD35])
def test_a_leased_key_shows_its_time_and_leads_to_its_lease(etcdtop, sandbox, release):
    member = sandbox.member(release=release).start()
    lease = member.client.grant(3000).ID
    member.client.put(b"leased", b"\n".join(b"line %d" % i for i in range(50)), lease=lease)
    member.client.put(b"plain", b"x")
    top = open_keys(etcdtop, member)
    top.wait("LEASE LEFT", like("leased +(49|50)m"), like(f"→ {lease:016x}, (49|50)m left of 50m"))
    top.send("l").wait(f"lease {lease:016x}", like("^ keys › leased › leases"))
    top.send("q", TAB, ENTER).wait(f"lease {lease:016x}")
    top.send("q", DOWN, END).wait("line 49")


def test_going_back_restores_a_tree_that_was_on_the_way_twice(etcdtop, member):
    lease = member.client.grant(3000).ID
    member.client.fill((b"/z/%02d" % i, b"x") for i in range(40))
    for key in b"/a/first", b"/z/last":
        member.client.put(key, b"x", lease=lease)
    top = open_keys(etcdtop, member)
    top.wait("/z/")
    top.send(DOWN, ENTER).wait("00")
    top.send(END).wait(selected("last"), "left of")
    before = table(top)
    top.send("l").wait(like("→ /a/first"))
    top.send(TAB).until("the first key is chosen", lambda: like("▸.*→ /a/first").search(top.text()) or not top.send(DOWN))
    top.send(ENTER).wait(selected("first"), "╭ /a/first")
    top.send("q", ESCAPE, "q").wait(selected("last"), "╭ /z/last")
    assert table(top) == before
    top.send("g").wait(like("^│▸▸ /a/.*\n│ ▾ /z/"))


def test_going_back_selects_a_directory_again(etcdtop, member):
    member.client.fill([(b"/a/k", b"x"), (b"/b/", b"its own key"), (b"/b/deep/large", bytes(999))])
    top = open_keys(etcdtop, member)
    top.wait("/b/")
    top.send(DOWN).wait("→ deep/")
    top.send(TAB, ENTER).wait("keys under /b/deep/", selected("large"))
    top.send("q").wait("all keys", like("^│▸▸ /b/"), "2 keys with this prefix")


def test_no_other_key_passes_for_one_that_is_gone(etcdtop, member):
    member.client.fill([(b"gone", bytes(99)), (b"other", b"x")])
    top = open_keys(etcdtop, member)
    top.wait(selected("gone"), "with history")
    top.send("U").wait(like("▸.* gone"))
    member.client.delete(b"gone")
    top.send(ENTER).wait("╭ gone", "This key does not exist now", "gone was deleted at rev", "other", absent="│▸")
    top.send("x").wait("delete: this key does not exist")
    top.send(DOWN).wait(selected("other"), "╭ other")


def test_a_key_that_may_not_be_read_is_not_called_gone(etcdtop, sandbox):
    member = sandbox.member("--bcrypt-cost=4").start()
    root = users.enable(member, "pw")
    root.add_role("app", (users.READWRITE, b"/app/", b"/app0"), (users.WRITE, b"/drop", b""))
    root.add_user("ann", "pw", "app")
    root.put(b"/app/k", b"x")
    top = open_keys(etcdtop, member, "--user=ann:pw")
    top.wait("/app/")
    top.send("a", "/drop", ENTER, "v", ENTER, "y").wait("╭ /drop", "This user may not read this key", absent="│▸")


def test_the_filter_finds_what_a_row_shows_besides_its_name(etcdtop, member):
    member.client.fill([*((b"/many/k%02d" % i, b"") for i in range(36)), (b"/few/a", b""), (b"/many/x37", b"")])
    member.client.put(b"leased", b"", lease=member.client.grant(3 * 3600 + 1800).ID)
    top = open_keys(etcdtop, member)
    top.wait(like("/many/ .* 37 "), like("leased +3h"))
    top.send("/37", ENTER).wait(like("▸ /many/ "), "/many/x37", absent=("/few/", "leased"))
    top.send(ESCAPE).wait(like("leased +3h"))
    top.send("/3h", ENTER).wait(selected("leased"), absent="/many/")


def test_names_keep_their_width(etcdtop, member):
    shared, name = "/services/" + "checkout-europe-west/" * 4, "n" * 70
    member.client.fill([(name.encode(), b"x"), *((f"{shared}10.0.2.{i}:8080".encode(), b"x") for i in (2, 3))])
    top = open_keys(etcdtop, member, width=120)
    top.wait(like(f"│ +{name} "))
    top.resize(80, 24)
    top.wait(like(f"│ +{name} "))
    top.send("/8080", ENTER).wait(like("│ +….*/checkout-europe-west/10.0.2.3:8080 "))


def test_a_key_that_is_pressed_before_the_value_has_come_still_acts(etcdtop, member):
    member.client.fill([(b"a", b"first"), (b"b", b"second")])
    top = open_keys(etcdtop, member)
    top.wait("first")
    member.freeze()
    top.send(DOWN, "e").wait("╭ b")
    member.thaw()
    top.wait("value: second")
