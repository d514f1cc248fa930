"""A running command is never silent: in a pipe of bash, in etcdctl's shell, and in etcdtop, which stays usable meanwhile."""
import os
import shutil
import socket
import time
from collections import namedtuple

import pytest
from harness import users
from harness.programs import OURS, run
from harness.terminal import ENTER, like
from harness.waiting import wait_for

CTRL_C, CTRL_O, CTRL_Y = "\x03", "\x0f", "\x19"
GROW = "member grow m2 --peer-urls {peer} --skip-url-check"

# `prints` is what a command has printed when it begins to wait, and `tells` is what only a user sees: progress or a step.
Waiter = namedtuple("Waiter", "line prints tells", defaults=[None, None])
WAITERS = {
    "grow": Waiter(GROW, "initial-cluster"),
    "move": Waiter("member move m1 --peer-urls {peer} --skip-url-check", "initial-cluster"),
    "replace": Waiter("member replace m2 --peer-urls {peer} --skip-url-check", "initial-cluster"),
    "ok-to-stop": Waiter("member ok-to-stop m1 --wait 5m", "Waiting; so far"),
    "defrag": Waiter("defrag --endpoints {member},{silent} --command-timeout 5m", "Finished defragmenting", "defragmenting"),
    "keep-alive": Waiter("lease keep-alive 7", "keepalived"),
    "lock": Waiter("lock free", "free/"),
    "taken-lock": Waiter("lock taken", tells="waiting for the lock"),
    "elect": Waiter("elect free me", "free/"),
    "lost-election": Waiter("elect taken me", tells="waiting to be elected"),
    "observe": Waiter("elect --listen taken", "holder"),
    "watch": Waiter("watch --rev 1 taken/7 -w simple", "holder"),
    "perf": Waiter("check perf", tells="writing"),
    "datascale": Waiter("check datascale --load l", "Start data scale check"),
    "snapshot": Waiter("snapshot save {folder}/db --endpoints {silent} --command-timeout 5m", tells="saving"),
    "du": Waiter("du --endpoints {silent} --command-timeout 5m", tells="summing up"),
    "export": Waiter("export / --endpoints {silent} --command-timeout 5m"),
    "compaction": Waiter("compaction 1 --endpoints {silent} --command-timeout 5m"),
    "mirror": Waiter("make-mirror --prefix /a --dest-prefix /b {member}"),
    "backup": Waiter("backup follow {folder}/archive"),
}


@pytest.fixture
def member(sandbox):
    return sandbox.member("--bcrypt-cost=4").start()


@pytest.fixture
def fill_in(sandbox, member):
    """Completes a line of WAITERS, and prepares the member for it."""
    silent = socket.create_server(("127.0.0.1", sandbox.port()))  # takes connections, but never answers
    sandbox.defer(silent.close)
    member.client.grant(600, 7)
    member.client.put(b"taken/7", b"holder", lease=7)
    names = {"member": member.address, "silent": "127.0.0.1:%d" % silent.getsockname()[1], "folder": sandbox.folder,
             "peer": f"http://127.0.0.1:{sandbox.port()}"}
    return lambda line: line.format(**names)


def in_bash(sandbox, member, line):
    where = "" if "--endpoints" in line else f"--endpoints {member.address}"
    started = sandbox.terminal("/bin/bash", "--norc", "--noediting", height=40, PS1="ready> ", HISTFILE="/dev/null")
    started.wait("ready>")
    return started.send(f"{OURS.etcdctl} {where} {line} 2>&1 | cat\n")


def in_shell(sandbox, member, line):
    started = sandbox.terminal(OURS.etcdctl, "--endpoints", member.address, height=40, PAGER="cat", TERM="xterm")
    started.wait(like(r">\Z|>\n"))
    return started.send(line + "\n")


def in_etcdtop(sandbox, member, line, *arguments):
    started = sandbox.terminal(OURS.etcdtop, "--endpoints", member.address, *arguments, XDG_CONFIG_HOME=sandbox.folder)
    started.wait("HEALTHY")
    return started.send(":" + line, ENTER)


def wait_and_agree(terminal, *wanted):
    """Waits for the texts, and answers a question that comes first."""
    def look():
        text = terminal.text().rstrip()
        if text.endswith("[y/N]"):
            terminal.send("y" if " 1 overview" in text else "y\n")
        return all(one in text for one in wanted) and not text.endswith("[y/N]")
    terminal.until(f"the screen shows {wanted}", look)


def cases():
    for name, waiter in WAITERS.items():
        for front in [in_bash] * bool(waiter.prints) + [in_shell] * bool(waiter.prints or waiter.tells) + [in_etcdtop]:
            yield pytest.param(waiter, front, id=f"{name}-{front.__name__}")


@pytest.mark.parametrize("waiter, front", cases())
def test_a_command_shows_its_output_while_it_waits(sandbox, member, fill_in, waiter, front):
    terminal = front(sandbox, member, fill_in(waiter.line))
    wanted = [waiter.prints] if front is in_bash else [waiter.prints, waiter.tells]
    if front is not in_etcdtop:
        wait_and_agree(terminal, *filter(None, wanted))
        terminal.send(CTRL_C).wait(like(r"(ready|m1\??|:\d+\??)>$\s*\Z"))
        return

    wait_and_agree(terminal, "Ctrl-C stop ")
    if "Ctrl-O" in terminal.text() and "step " in terminal.text() and waiter.tells:
        terminal.send(CTRL_O)  # the steps stand in place of the output
    terminal.wait(*filter(None, wanted))
    terminal.send("7", ":put beside it", ENTER).wait("raft  term", "OK  (Z undoes it)", waiter.line.split(" {")[0][:20])
    terminal.send(CTRL_C).wait("stopped", absent="Ctrl-C stop ")


@pytest.mark.timed
@pytest.mark.parametrize("front", [in_shell, in_etcdtop])
def test_output_appears_within_half_a_second(sandbox, member, fill_in, front):
    terminal = front(sandbox, member, "\\timing off")
    if front is in_etcdtop:
        terminal.send("z", ":")  # not even a pause delays it
    terminal.send(fill_in(GROW)).child.send(ENTER)
    wait_for("the learner is added", lambda: "127.0.0.1" in member.ctl("member", "list").stdout.split("\n", 1)[1], pause=0.01)
    added = time.monotonic()
    while b"initial-cluster" not in terminal.raw:
        assert time.monotonic() - added < 0.5
        terminal.read(0.01)


def test_the_shell_pages_a_long_output_while_the_command_waits(sandbox, member):
    shell = sandbox.terminal(OURS.etcdctl, "--endpoints", member.address, height=2, PAGER="sed -u s/^/page:/", TERM="xterm")
    shell.expect("m1> ")
    shell.send("member ok-to-stop m1 --wait 5m\n").expect("page:Waiting; so far")
    shell.send(CTRL_C).expect("m1> ")


def test_a_dead_member_is_replaced_step_by_step(etcdtop, cluster):
    lost, kept = cluster.followers()[0], cluster.leader()
    lost.kill()
    top = etcdtop("--ascii", on=kept.address, NO_COLOR=1)
    top.wait("leader")
    top.send(f":member replace {lost.name} --settings-as env", ENTER).wait("and add it again?")
    assert b"remove the old" not in top.raw
    top.send("y").wait("step 3 of 4", f"> start the new {lost.name}", f"ETCD_NAME={lost.name}", "ETCD_INITIAL_CLUSTER=")
    top.resize(120, 36)
    top.wait(f"+ remove the old {lost.name}", "+ add a learner", "  make it a voter")
    top.resize(80, 16)
    top.wait(f"> start the new {lost.name}", "Ctrl-O read the rest")
    for tab in "3671":
        top.send(tab).wait("step 3 of 4", "? help")

    settings = dict(line.split("=", 1) for line in top.send(CTRL_Y).clipboard().decode().splitlines())
    top.send(CTRL_O).wait("waiting for it to start")
    top.send("q").wait("step 3 of 4")
    shutil.rmtree(lost.data)
    lost.start("--initial-cluster-state=existing", "--initial-cluster", settings["ETCD_INITIAL_CLUSTER"])
    top.wait(f"Member {lost.name} is replaced", absent="step ")


def test_a_command_that_takes_long_has_the_login_and_variables_of_the_session(etcdtop, member):
    member.client.grant(600, 7)
    users.enable(member, "hunter")
    top = etcdtop(on=member.address)
    top.send(":login root", ENTER).wait("Password of root:")
    top.send("hunter", ENTER).wait("HEALTHY")
    top.send(":name=mine", ENTER).wait("done")
    top.send(":lock $name", ENTER).wait("mine/", "Ctrl-C stop ")
    top.send(":lease keep-alive 7", ENTER).wait("keepalived", like(r"… lock \$name +0:\d\d"))
    top.send(":put k v", ENTER).wait("Z undoes it")

    top.send(CTRL_C).wait("stopped lease keep-alive 7", "mine/")
    top.send("Z").wait("[y/N]")
    top.send("n").wait("not done")
    top.send("q").wait("Quit, and stop the commands")
    assert top.send("y").ended() == 0
    assert member.ctl("--user=root:hunter", "get", "--prefix", "mine").stdout == ""


def test_neither_tabs_nor_the_help_stop_a_command(sandbox, member):
    top = in_etcdtop(sandbox, member, "watch k -w simple")
    top.wait("running, no output yet")
    top.send("?", "q", "7").wait("raft  term", "watch k -w simple")
    wait_for("the watch exists", lambda: member.client.put(b"k", b"still-seen") and (top.pump(0.2) or "still-seen" in top.text()))


def copy_newest(top, title):
    """Returns the line for bash of the command that has run last."""
    top.send(":commands", ENTER).wait("RESULT")
    top.send("g").wait(like(rf"▸.*{title}"))
    return top.send("y").clipboard().decode()


def run_in_bash(line, **options):
    return run("bash", "-c", line, env={"PATH": f"{OURS.folder}:{os.environ['PATH']}"}, **options)


@pytest.mark.parametrize("typed, key, value", [
    ("""put -- "-a b" "it's \\"\\x24HOME\\"\\n\\x60id\\x60\\x1b" """, b"-a b", b'it\'s "$HOME"\n`id`\x1b'),
    ("name=there; put $name 1 && put $name 2", b"there", b"2"),
    ("""get k; txn if version("a b") = 0 then put "a b" "it's new" end""", b"a b", b"it's new"),
], ids=["quotes", "variables", "txn"])
def test_a_copied_line_does_the_same_in_bash(sandbox, member, typed, key, value):
    top = in_etcdtop(sandbox, member, typed)
    top.until("the key is written", lambda: member.client.get(key).kvs and member.client.get(key).kvs[0].value == value)
    top.wait(like("OK"), absent="Ctrl-C stop ")
    line = copy_newest(top, "done")
    member.client.delete(key)
    run_in_bash(line)
    assert member.client.get(key).kvs[0].value == value


def test_the_log_has_results_and_output_and_stops_a_command(sandbox, member):
    top = in_etcdtop(sandbox, member, "lock one")
    top.wait("one/")
    top.send(":lock two", ENTER).wait("two/")
    top.send(":lease revoke 99", ENTER).wait("not found")
    top.send(":lease grant 1h", ENTER).wait("granted")
    assert copy_newest(top, "done") == f"etcdctl --endpoints={member.address} lease grant 3600"
    top.send("j").wait(like("▸.*failed .*lease revoke 99"), "requested lease not found")
    top.send("G", "x").wait(like("▸.*stopped .*lock one"), like("running .*lock two"))
    assert [kv.key[:4] for kv in member.client.everything().kvs] == [b"two/"]


def test_the_log_never_has_a_password(etcdtop, member):
    users.enable(member, "hunter")
    top = etcdtop("--user=root:hunter", on=member.address, width=160)
    top.wait("HEALTHY")
    for typed, words in {"user add ann:hunter": "user add ann", "user add bob --new-user-password hunter": "user add bob",
                         "role add r --user root --password hunter": "role add --user=root r"}.items():
        top.send(":" + typed, ENTER).wait("created")
        line = copy_newest(top, "done")
        assert line.endswith(words) and line.count("--user=root ") == 1 and "hunter" not in line + top.text()

    for typed in "get k --auth-jwt-token hunter", "user add eve hunter", "backup follow /dev/null/x --ship-command 'up hunter'":
        top.send(":" + typed, ENTER, ":commands", ENTER).wait(like("▸.*(failed|done)"))
        assert b"hunter" not in top.send("y").clipboard()


@pytest.mark.parametrize("steps", [[("hunter2", "unknown command")],
                                   [("\\set x hunter2", "done"), ("y=$x", "done"), ("user add bob:$y", "created")]],
                         ids=["at-the-wrong-prompt", "in-a-variable"])
def test_the_log_drops_what_the_history_drops(etcdtop, member, steps):
    top = etcdtop(on=member.address)
    top.wait("HEALTHY")
    for typed, result in steps:
        top.send(":" + typed, ENTER).wait(result)
    top.send(":commands", ENTER).wait("RESULT")
    assert "hunter2" not in top.text()
    top.send("G", ENTER).wait("not kept", absent="hunter2")
