"""Commands of the shell that go on: watches, in the background too, and \\watch."""
import pytest
from harness.waiting import wait_for


def wait_for_watcher(server):
    wait_for("the watch exists", lambda: server.metric("etcd_debugging_mvcc_watcher_total") == 1)


@pytest.mark.quick
def test_control_c_stops_the_command_and_not_the_shell(shell, server):
    shell.enter("watch w")
    wait_for_watcher(server)
    server.client.put(b"w", b"seen")
    shell.expect("PUT\r\nw\r\nseen")
    shell.send("\x03").expect("\\^C\r+\n")  # the prompt is on a new line
    shell.prompt()
    assert shell.run("put after c") == "OK\n"


@pytest.mark.quick
def test_a_background_watch_prints_above_the_prompt(shell, server):
    assert "watch 1 on /config… started" in shell.run("watch --prefix /config &")
    shell.send("get unfin").expect("get unfin")
    wait_for_watcher(server)
    server.client.put(b"/config/x", b"new")
    shell.expect(r"(?s)\[watch 1\] PUT /config/x new   rev [0-9,]+  \d\d:\d\d:\d\d.*get unfin")  # the unfinished line is shown again
    shell.run("ished")
    assert "watch --prefix /config &" in shell.run("\\watches")
    shell.enter("\\unwatch 1").expect(r"\[watch 1\] ended")


def test_a_background_watch_runs_its_command(shell, server):
    shell.run("watch --prefix /run -- sh -c 'echo event $ETCD_WATCH_KEY; exit 3' &")
    wait_for_watcher(server)
    shell.enter("put /run/a x; put /run/b x")
    for key in "ab":
        shell.expect(rf'\[watch 1\] event "/run/{key}"')
        shell.expect(r'\[watch 1\] command \["sh" .*?\] error \(exit status 3\)')
    shell.enter("\\unwatch 1").expect(r"\[watch 1\] ended")


def test_other_endpoints_end_the_watches(shell, server):
    shell.run("watch k &")
    assert "[watch 1] ended" in shell.run(f"\\endpoints {server.address}")


def test_a_command_runs_again_and_again_until_control_c(shell, server):
    shell.run("put k one")
    shell.run("get k")
    shell.enter("\\watch 0.1").expect("one")
    server.client.put(b"k", b"two")
    shell.expect("two")
    shell.interrupt()


def test_watch_repeats_the_commands_before_it_and_never_itself(shell, sandbox):
    sandbox.path("again").write_text("\\watch 60\n")
    shell.run("put k seen")
    for line, shown in (("get k; \\watch 60", r"(?s)get k +\(Ctrl-C.*seen"), ("\\watch 60", r"(?s)get k +\(Ctrl-C.*seen"),
                        (f"get k; \\i {sandbox.path('again')}", "cannot repeat itself")):
        shell.enter(line).expect(shown)
        shell.interrupt()
