"""etcdtop has the shell's session: its language, its logins and contexts, and its guarded edits."""
import re
from pathlib import Path

import pytest
from harness import users
from harness.programs import ETCD35, OURS
from harness.terminal import ENTER, ESCAPE, UP, like

PASSWORD = like(r"Password of \w+:.*\Z")
PATIENT = "--dial-timeout=30s", "--command-timeout=30s"
SHELL_PROMPT = like(r"root@.*>\Z")


def enter(top, line):
    return top.send(f":{line}", ENTER)


def stored(member):
    return {kv.key: kv.value for kv in member.client.get(b"\0", range_end=b"\0").kvs}


def test_every_command_of_the_shell_works(etcdtop, server, sandbox):
    sandbox.path("script").write_text("put from-file 1\nget from-file\n")
    server.client.put(b"/dir/key", b"old")
    # In this order: the rest of the line, what it shows, and the answers that it needs.
    examples = {
        "?": ("", "Commands are chained"), "ls": ("/dir", "/dir/key"), "history": ("/dir/key", "version 1"),
        "e": ("/dir/key", "Put the new value?", "y", "Z undoes it"), "undo": ("", "Undo `", "y", "1 changed"),
        "dry-run": ("off", "dry run off"), "set": ("k /dir/key; get $k", like("^ *old$")),
        "watch": ("1h", "(Ctrl-C to stop)", "\x03", "(stopped)"), "watches": ("", "a add"), "unwatch": ("7", "there is no watch 7"),
        "i": ("~/script", like("^ *from-file$")), "format": ("json; get $k", '"kvs"'), "x": ("on", "expanded on"),
        "pager": ("on", "pager on"), "secrets": ("on", "secrets on"), "timing": ("on; get $k", "time: "),
        "connect": ("", f"connected to {server.address}"), "endpoints": ("", like(rf"^ \S {server.address}$")), "login": ("", "not logged in")}
    top = etcdtop(height=50, width=120, EDITOR="sed -i s/old/new/")
    top.wait("HEALTHY")
    assert set(re.findall(r"^ \\(\S+)", enter(top, "\\?").wait("Commands are chained"), re.M)) == {*examples, "q"}

    for name, (rest, shown, *answer) in examples.items():
        enter(top, f"\\{name} {rest}").wait(shown)
        if answer:
            top.send(answer[0]).wait(answer[1])
    assert stored(server) == {b"/dir/key": b"old", b"from-file": b"1"}
    assert enter(top, "\\q").ended() == 0


@pytest.mark.quick
def test_chains_variables_files_and_pipes(top, server, sandbox):
    enter(top, "put a one && v=$(get a); put b $v; get b --raw > ~/out; put c < ~/out").wait("OK  OK  OK")
    assert stored(server) == dict.fromkeys([b"a", b"b", b"c"], b"one")
    enter(top, "get c | tr a-z A-Z").wait("ONE")
    sandbox.path("script").write_text(f"watch c --rev={server.client.revision()} | head -1\nget b\n")
    enter(top, "\\i ~/script").wait(like(r"^ *PUT\n *b$"))
    enter(top, "get c | sh -c 'echo be$1; sleep 1000' - gun").wait("begun")
    top.send("\x03").wait("(stopped)")
    enter(top, "picture ~/screen.svg").wait("was saved")
    assert sandbox.path("screen.svg").exists()

    # What a view writes is not the shell's language.
    top.send("3").wait("text 3B")
    top.send("e", "$v", ENTER).wait("[y/N]")
    top.send("y").wait("Z undoes it")
    assert stored(server)[b"a"] == b"one$v"


def test_nothing_reads_the_terminal_unseen(top, server):
    for line in "import -", "\\i -", "put k < /dev/tty", "import /dev/stdin", "diff a b --to-file=-":
        enter(top, line).wait("means the terminal")
    enter(top, "get k | cat /dev/tty").wait("(exit status 1)")
    enter(top, "put k").wait("value of k:")
    top.send("q", ESCAPE).wait("not done: put k")
    assert stored(server) == {}
    enter(top, "put k").wait("value of k:")
    top.send('""', ENTER).wait("OK")
    assert stored(server) == {b"k": b""}


def test_read_only_holds_in_every_wrapping(etcdtop, server, sandbox):
    sandbox.path("script").write_text("put k v\n")
    sandbox.path("blocks").write_text("\nput k v\n\n\n")
    revision = server.client.revision()
    top = etcdtop("--read-only", width=120)
    top.wait("no fault seen; read-only")
    for line in ("get a; put k v", "x=$(put k v)", "c=put; $c k v", "\\i ~/script", "etcdctl PUT k v", "\\e k", "txn < ~/blocks", "lock k",
                 "get a && txn if mod(k) = 0 then put k v end", "get a | touch ~/ran", "watch k -- true &", "put k v --dry-run=false"):
        top.send("1").wait(absent="disabled")
        enter(top, line).wait("disabled by --read-only")
    assert server.client.revision() == revision and not sandbox.path("ran").exists()


def test_no_recall_title_or_undo_has_a_password(top):
    enter(top, "get kept").wait("no key")
    enter(top, "p=hunter").wait("done")
    enter(top, "get k --password=$p --password=hunter").wait(":get ***", "no key", absent="hunter")
    enter(top, "put k v --password=hunter").wait("OK")
    top.send("Z").wait("Undo `put ***`?")
    top.send("n").wait("not done")
    top.send(":", UP).wait(like(r"^:get kept\Z"))


@pytest.mark.parametrize("release", [OURS, ETCD35], ids=["ours", "etcd35"])
def test_a_login_changes_the_user_of_everything(etcdtop, sandbox, release):
    member = sandbox.member("--bcrypt-cost=4", release=release).start()
    member.client.put(b"private", b"for-root")
    top = etcdtop(*PATIENT, on=member.address)
    top.wait("HEALTHY")
    root = users.enable(member, "hunter")
    root.add_user("bob", "builder")
    top.wait("wants a user: type :login")

    enter(top, "login root").wait(PASSWORD)
    top.send("wrong", ENTER).wait("authentication failed")
    enter(top, "login").wait("log in as: root")
    top.send(ENTER).wait(PASSWORD)
    top.send("hunter", ENTER).wait("as root", like(r"^ root .*\Z"))
    top.send("3").wait("for-root", absent=":login")
    top.send("!").wait(SHELL_PROMPT)
    child = Path(f"/proc/{top.child.pid}/task/{top.child.pid}/children").read_text().split()[0]
    assert b"hunter" not in Path(f"/proc/{child}/cmdline").read_bytes()
    top.send("\x04").wait("q back")

    root.must("Auth/UserChangePassword", {1: "root", 2: "gatherer"})
    top.wait("not accepted: type :login")
    enter(top, "\\login root").wait(PASSWORD)
    top.send("gatherer", ENTER).wait("as root", "for-root")

    enter(top, "login bob").wait(PASSWORD)
    top.send("builder", ENTER).wait(like(r"^ bob .*\Z"), "as bob", absent=["private", "for-root"])
    enter(top, "get private").wait("permission denied")
    assert b"hunter" not in top.raw


def test_the_cluster_is_switched_in_place(etcdtop, server, member, sandbox, dead):
    member.client.put(b"there", b"second")
    top = etcdtop("--record", sandbox.path("record"), width=120)
    top.wait("HEALTHY")
    enter(top, f"context set other --endpoints={member.address}; put here first").wait("Z undoes it")
    top.send("3").wait("first")
    enter(top, f"\\connect {dead}; put lost 1").wait("The session stays")

    enter(top, "ctx").wait(like(r"\* +- \(as started\)"), member.address)
    top.send(ENTER).wait("connected to other", "record.2", like(r"^ @other .*\Z"))
    top.send("3").wait("second", absent="first")
    top.send("Z").wait("nothing to undo")
    enter(top, "put a 1; \\connect -; put b 2; get b").wait(like("^ *2$"), absent="@other")
    enter(top, "context use other").wait("@other")
    assert stored(server) == {b"here": b"first", b"b": b"2"} and stored(member) == {b"there": b"second", b"a": b"1"}
    assert enter(top, "exit").ended() == 0
    etcdtop("--replay", sandbox.path("record.2")).wait("leader m1")


def test_streams_end_with_a_switch_and_stored_data_stay_read_only(etcdtop, server, sandbox):
    server.client.put(b"k", b"as-saved")
    top = etcdtop(width=160)
    top.wait("HEALTHY")
    enter(top, "snapshot save ~/db").wait("Snapshot saved")
    enter(top, f"key=watched; watch $key --rev={server.client.revision()}; put $key news; put k as-changed").wait("news", "Z undoes it")

    enter(top, f"\\connect file://{sandbox.path('db')}").wait("as-saved", "connected to")
    enter(top, "put k v").wait("disabled by --read-only")
    enter(top, "ctx -").wait("as-changed", "connected to")
    enter(top, "\\unwatch 1").wait("there is no watch 1")
    enter(top, f"put $key again; watch $key --rev={server.client.revision()}").wait(like("put .*again"), "Z undoes it")
    assert enter(top, "exit").ended() == 0


@pytest.mark.parametrize("theirs", ["port=2", "deleted"])
def test_an_edit_is_sent_against_what_was_opened(top, server, theirs):
    server.client.grant(600, lease=7)
    server.client.put(b"k", b"port=1", lease=7)
    top.send("3").wait("text 6B")
    top.send("e", "0").wait("value: port=10")
    if theirs == "deleted":
        server.client.delete(b"k")
    else:
        server.client.put(b"k", theirs.encode(), lease=7)
    revision = server.client.revision()

    top.send(ENTER).wait(like(rf"(?s)Their version.*{theirs}.*Your version.*port=10.*someone else.*your value: port=10\Z"))
    assert server.client.revision() == revision
    top.send("0", ENTER).wait("[y/N]")
    top.send("y").wait("Z undoes it")
    assert [(kv.value, kv.lease) for kv in server.client.get(b"k").kvs] == [(b"port=100", 7)]


def test_a_refused_edit_keeps_what_was_typed(etcdtop, sandbox):
    member = sandbox.member("--bcrypt-cost=4").start()
    member.client.put(b"k", b"old")
    root = users.enable(member)
    root.add_role("reader", (users.READ, b"\0", b"\0"))
    root.add_user("bob", "builder", "reader")
    top = etcdtop("--user=bob:builder", *PATIENT, on=member.address, TMPDIR=sandbox.folder, width=240)
    top.wait("q quit")
    top.send("3").wait("text 3B")
    top.send("e", "er", ENTER).wait("[y/N]")
    top.send("y").wait("permission denied", "root can allow it: role grant-permission reader write k")
    assert Path(re.search(r"saved in (\S+)", top.wait("saved in", absent=["your value"]))[1]).read_text() == "older"


def test_a_user_is_picked_from_the_list_and_a_refused_new_key_keeps_its_text(etcdtop, sandbox):
    member = sandbox.member("--bcrypt-cost=4").start()
    for line in ("user add root:made-up", "user add ann:made-up", "role add app", "role grant-permission app readwrite --prefix /app/",
                 "role grant-permission app write /drop", "user grant-role ann app", "auth enable"):
        member.ctl(*line.split())
    top = etcdtop("--user=root:made-up", on=member.address)
    top.send("8").wait(like("▸ann"), "enabled")
    top.send("~").wait("Password")
    top.send("made-up", ENTER).wait(like("^ ann"))
    top.send("3").wait("ann may read /app/")
    top.send("a", "/elsewhere", ENTER, "typed once", ENTER).wait("Write it anyway?")
    top.send("y").wait("denied")
    top.send("a", "/app/k", ENTER, ENTER).wait("added /app/k", "typed once")
    top.send("a", "/drop", ENTER, "blindly", ENTER, "y").wait("added /drop")


def test_typing_goes_on_across_a_slow_switch(etcdtop, member):
    member.client.put(b"/proxy", b"important")
    top = etcdtop(*PATIENT)
    top.wait("HEALTHY")
    member.freeze()
    enter(top, f"\\connect {member.address}").send(":get /pro")
    member.thaw()
    top.wait("connected to", like(r"^:get /pro\Z"))
    top.send("xy", ENTER).wait(like("^ *important$"))


def test_a_login_outlives_the_first_member_and_its_password_stays_in_its_context(etcdtop, sandbox, server):
    cluster = sandbox.cluster(3, "--bcrypt-cost=4").start()
    first = cluster.followers()[0]
    users.enable(first, "hunter")
    top = etcdtop(*PATIENT, "--user=root:hunter", on=first.address)
    top.wait("tolerates 1 failure")
    first.kill()
    top.wait("tolerates no failure")
    enter(top, "login root").wait(PASSWORD)
    top.send("hunter", ENTER).wait("as root", "★ leader")
    enter(top, f"context set other --endpoints={server.address} --user=root; get k --context=other").wait(PASSWORD)


def test_a_dry_run_keeps_an_edit_and_the_shell_closed(top, server):
    server.client.put(b"k", b"old")
    enter(top, "\\dry-run on").wait("[dry run]")
    top.send("!").wait("would make real changes")
    top.send("3").wait("text 3B")
    top.send("e", "er", ENTER).wait("nothing is changed", "your text")
    top.send("e").wait("value: older")


def test_a_dollar_sign_does_not_send_a_transaction(top, server):
    enter(top, "txn if version(t) = 0 then put t '5$'; put u 6$ end").wait("if all of these hold")
    assert stored(server) == {}
