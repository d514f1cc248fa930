"""What etcdtop does if the rows or the view change between two steps of the user."""
from harness.terminal import DOWN, ENTER, TAB, like

FAST = "--interval=200ms"


def add_users(member, *names):
    for name in names:
        member.ctl("user", "add", "--no-password", "--", name)


def test_a_click_on_the_footer_of_the_view_before_does_nothing(etcdtop, member):
    add_users(member, "alice")
    member.client.grant(600, 7)
    top = etcdtop(on=member.address)
    top.wait("HEALTHY")
    top.send("9").wait("lease 0000000000000007")
    top.send("8").wait("user alice", "x delete")
    x = top.text().splitlines()[-1].index("x delete")
    click = "".join("\x1b[M" + chr(32 + button) + chr(33 + x) + chr(33 + 23) for button in (0, 3))
    top.send("9" + click).wait("delete: it does not apply here any more", absent="[y/N]")


def test_an_action_of_a_pane_that_has_gone_does_not_run_from_the_menu(etcdtop, member):
    add_users(member, "alice")
    top = etcdtop(FAST, on=member.address)
    top.wait("HEALTHY")
    top.send("8").wait("user alice")
    top.send(TAB, ":copy the selected line").wait(like("▸.*users: copy"))
    member.ctl("user", "delete", "alice")
    top.wait("none yet")
    top.send(ENTER).wait("copy: it does not apply here any more")


def test_the_edit_menu_does_not_act_on_the_successor_of_its_row(etcdtop, member):
    add_users(member, "alice", "bob")
    top = etcdtop(FAST, on=member.address, height=36)
    top.wait("HEALTHY")
    top.send("8").wait("user alice")
    top.send("e").wait("Enter selects")
    member.ctl("user", "delete", "alice")
    top.wait("user bob")
    top.send("P").wait("not done: the row has gone", absent="of bob")


def test_a_key_is_attached_to_the_lease_on_which_that_began(etcdtop, member):
    for lease in 1, 2:
        member.client.grant(600, lease)
    top = etcdtop(on=member.address)
    top.wait("HEALTHY")
    top.send("9").wait("lease 0000000000000001", "x revoke")
    top.send("+", "k")
    member.freeze()
    top.send(ENTER, DOWN, " ").wait("lease 0000000000000002")
    member.thaw()
    top.wait("value:")
    top.send("v", ENTER).wait("added")
    assert member.client.get(b"k").kvs[0].lease == 1
