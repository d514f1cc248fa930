"""The shell's beginning and end, its own commands, and lines as people type them."""
import re

import pytest
from harness.waiting import wait_for

pytestmark = pytest.mark.quick


def test_the_banner_says_where_one_is(start_shell):
    def greets_in_full():
        """It leaves out the names if they do not come at once."""
        shell = start_shell(prompts=False)
        return re.search(r"etcd 3\.\S+ · cluster [0-9a-f]+ · 1 member, leader m1", shell.prompt()) and shell.match[0] == "m1> "
    wait_for("the banner and the prompt name the leader", greets_in_full)


def test_control_d_leaves(shell):
    assert shell.send("\x04").ended() == 0


def test_backslash_q_leaves_and_the_lines_are_remembered_without_passwords(shell, sandbox):
    for line in ("user  add bob:hunter", "get a; USER add al:hunter", "us a cy hunter", "usr add di:hunter",
                 "get a;user add ed:hunter", "get a --auth-jwt-token=hunter", "\\log root:hunter", "get kept:key",
                 "\\watch 5 user add bob:hunter", "p=hunter", "user add fay:$p"):
        shell.run(line)
    shell.enter("\\q").ended()
    history = sandbox.path(".etcdctl_history")
    assert "hunter" not in history.read_text()
    assert "get kept:key\n" in history.read_text()
    assert history.stat().st_mode & 0o777 == 0o600


def test_commands_run_one_after_the_other(shell):
    assert shell.run('put k "two words"') == "OK\n"
    assert shell.run("get k") == "k\ntwo words\n"
    assert 'Error: unknown command "nope"' in shell.run("nope")
    assert "watch needs a key" in shell.run("watch")
    assert shell.run("get k --print-value-only") == "two words\n"


def test_timing_is_shown_when_asked_for(shell):
    assert "timing on" in shell.run("\\timing")
    assert re.search(r"time: [0-9.]+(µs|ms|s)\n", shell.run("get k"))


def test_the_shells_own_commands_are_listed(shell):
    assert {"timing", "format", "pager", "endpoints", "history", "q"} <= set(re.findall(r"\\(\w+)", shell.run("\\?")))
    assert "there is no \\nope" in shell.run("\\nope")


def test_endpoints_are_shown_and_changed(shell, server):
    assert shell.run("\\endpoints").strip() == server.address
    assert shell.run(f"\\endpoints {server.endpoint}").strip() == server.endpoint
    assert shell.run("put k v") == "OK\n"


def test_output_goes_through_programs_and_into_files(shell, sandbox):
    path = sandbox.path("out put")
    shell.run("put demo hello")
    assert shell.run("get demo | tr a-z A-Z") == "DEMO\nHELLO\n"
    assert shell.run(f"get demo > '{path}'; get demo >> '{path}'") == ""
    assert path.read_text() == "demo\nhello\n" * 2
    assert shell.run(f"put copy < '{path}' && get copy --print-value-only | wc -l").split() == ["OK", "5"]
    assert shell.run("watch --rev=1 demo | head -n1") == "PUT\n"  # the command ends with the program


def test_a_redirection_is_obeyed_or_refused(shell, sandbox):
    path = sandbox.path("input")
    path.write_text("\nput k v\n\n\n")
    assert "SUCCESS" in shell.run(f"txn < {path}")
    assert "1 the same" in shell.run(f"export k > {path}; import - < {path}")
    assert "cannot run in the background" in shell.run(f"watch k > {path} &")
    assert "uses the shell's connection" in shell.run("watch k --user=eve:apple &")


def test_what_could_mean_two_things_is_refused(shell):
    shell.run("put a 1; put b 2")
    assert "; is inside a word" in shell.run("del a;del b")
    assert shell.run("get a; get b") == "a\n1\nb\n2\n"
    assert "quote a value with spaces, as in put demo 'hello world'" in shell.run("put demo hello world")
    assert '(no key "demo")' in shell.run("get demo")


def test_an_open_quote_and_json_go_on_on_the_next_line(shell):
    shell.enter("put long 'one").expect("'> ")
    assert shell.run("two'") == "OK\n"
    assert shell.run("get long") == "long\none\ntwo\n"
    shell.enter('put j {"a": [1,').expect("{> ")
    assert shell.run("2]}") == "OK\n"
    assert shell.run("get j | cat") == 'j\n{"a": [1,\n2]}\n'
    assert shell.run("get j") == 'j\n{\n  "a": [\n    1,\n    2\n  ]\n}\n'


def test_pasted_lines_run_one_after_the_other(shell, server):
    shell.paste('put p 1\nget p\nput q "\ttab"').expect("(?s)OK\r\n.*get p\r\np\r\n1\r\n.*OK\r\n")
    assert server.client.get(b"q").kvs[0].value == b"\ttab"


def test_a_mistake_takes_one_line(shell):
    for typed, answer in (("get --prefx k", "unknown flag: --prefx; did you mean --prefix?"),
                          ("get -prefix k", "did you mean --prefix?"),
                          ("get --nonsense", "unknown flag: --nonsense; help get lists the options, -- ends them"),
                          ("get k --limit=x", "--limit takes a whole number"),
                          ("watch k | head &", "a pipeline cannot run in the background"),
                          ("delete k", 'unknown command "delete"; del does that'),
                          ("lease grnt 5", 'lease has no "grnt"; did you mean lease grant?'),
                          ("member", "list, grow, replace, move, remove"),
                          ("lease grant soon", "soon is not a valid TTL: use seconds, or a duration like 90s, 10m, 1h")):
        [shown] = shell.run(typed).splitlines()
        assert answer in shown
    assert "granted with TTL(3600s)" in shell.run("lease grant 1h")
    assert shell.run("put k v --lease=soon").startswith("Error: there is no lease or key soon\n")


def test_control_c_empties_the_line(shell):
    shell.send("put half a li").expect("put half a li")
    assert shell.send("\x03").expect(r"\^C") == ""
    shell.prompt()
    assert shell.run("put k v") == "OK\n"
