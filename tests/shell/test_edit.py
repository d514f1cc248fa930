"""edit: a value in the user's editor."""
import re
from pathlib import Path

import pytest
from harness.kubernetes import deployment, framed
from harness.programs import OURS, run

QUESTION = r"Put the new value\? \[y/N\] "


@pytest.mark.quick
@pytest.mark.parametrize("command", ["edit", "\\e"])
def test_a_value_is_put_back_after_its_changes_were_shown(start_shell, server, command):
    lease = server.ctl("lease", "grant", "600").stdout.split()[1]
    server.ctl("put", "doc", "old", f"--lease={lease}")
    shell = start_shell(EDITOR="sed -i s/old/new/")
    assert re.search(r"- ?old\s+\+ ?new", shell.enter(f"{command} doc").expect(QUESTION))
    assert server.client.get(b"doc").kvs[0].value == b"old"
    assert shell.run("y") == "OK\n"
    stored = server.client.get(b"doc").kvs[0]
    assert (stored.value, stored.lease) == (b"new", int(lease, 16))
    assert shell.run(f"{command} doc") == "not changed\n"
    shell.enter("undo").expect(r"\[y/N\] ")
    shell.run("y")
    assert server.client.get(b"doc").kvs[0].value == b"old"


def test_an_edited_value_is_kept_aside_if_the_key_has_changed(start_shell, server):
    server.client.put(b"doc", b"old")
    shell = start_shell(EDITOR="echo mine >")
    shell.enter("edit doc").expect(QUESTION)
    server.client.put(b"doc", b"meanwhile")
    shown = shell.run("y")
    assert "someone else changed the key" in shown
    assert Path(re.search(r"saved in (\S+)", shown)[1]).read_text() == "mine\n"
    assert shell.run("get doc") == "doc\nmeanwhile\n"


def test_an_edited_secret_is_kept_aside_only_on_request(start_shell, server, sandbox):
    shell = start_shell(EDITOR="echo hunter2 >")
    shell.enter("edit /registry/secrets/a/b").expect(QUESTION)
    shell.enter("n").expect(r"Save it in a file for --resume\? \[y/N\] ")
    assert "not saved" in shell.run("n")
    assert list(sandbox.folder.glob("etcdctl-*")) == []


@pytest.mark.parametrize("name, value", [("JSON", b'{"a": [1]}'), ("YAML", b"a: [1]\nb: 2\n")])
def test_a_broken_format_leads_back_to_the_editor(terminal, server, name, value):
    server.client.put(b"doc", value)
    screen = terminal(OURS.etcdctl, f"--endpoints={server.address}", "edit", "doc", EDITOR="sed -i 's/1/@/;t;s/@/2/'")
    screen.expect(rf"no longer valid {name}: line \d, column \d+(?s:.*)Answer no to return to the editor. Put the broken {name}\? \[y/N\] ")
    screen.send("\n").expect(QUESTION)
    assert screen.send("y\n").ended() == 0
    assert server.client.get(b"doc").kvs[0].value == value.replace(b"1", b"2")


@pytest.mark.parametrize("value, is_indented", [
    (rb'{"z":1.50,"a":[500,"\u00e9, x: y"],"e":{}}', True), (b'{"z": 1e3, "a": [500, 2]}\n', True),
    (b'{ "z":1,  "a" : [500] }', False), (b'{\n\t"a": [500]\n}\n', False)])
def test_json_is_indented_in_the_editor_and_keeps_the_bytes_that_were_not_touched(server, sandbox, value, is_indented):
    server.client.put(b"doc", value)
    run("env", "EDITOR=sed -i.seen s/500/800/", f"TMPDIR={sandbox.folder}", *server.ctl_command("edit", "doc"))
    seen = next(sandbox.folder.glob("*.seen")).read_bytes()
    assert (b'\n  "a": [\n    500,\n' in seen) if is_indented else seen == value
    assert server.client.get(b"doc").kvs[0].value == value.replace(b"500", b"800")


def test_a_conflict_shows_both_versions_and_the_edit_can_be_resumed(start_shell, server):
    server.client.put(b"doc", b"old")
    shell = start_shell(EDITOR="sed -i s/$/+mine/")
    shell.enter("edit doc").expect(QUESTION)
    server.client.put(b"doc", b"theirs")
    saved = re.search(r"(?s)Their version.*theirs.*Your version.*old\+mine.*saved in (\S+)", shell.run("y"))[1]
    shell.enter(f"edit doc --resume {saved}").expect(QUESTION)
    shell.run("y")
    assert server.client.get(b"doc").kvs[0].value == b"old+mine+mine"


def test_it_asks_on_the_terminal_and_keeps_the_text_after_an_interrupt(terminal, server, sandbox):
    server.client.put(b"doc", b"old")
    command = " ".join(map(str, server.ctl_command("edit", "doc")))
    screen = terminal("/bin/sh", "-c", f"exec {command} 2>{sandbox.path('errors')}", EDITOR="echo mine >", TMPDIR=sandbox.folder)
    screen.expect(QUESTION)
    assert screen.send("\x03").ended() == 1
    assert Path(re.search(r"saved in (\S+)", sandbox.path("errors").read_text())[1]).read_text() == "mine\n"
    assert server.client.get(b"doc").kvs[0].value == b"old"


def test_a_key_that_expires_during_the_edit_is_not_made_permanent(start_shell, server):
    lease = server.client.grant(600).ID
    server.client.put(b"doc", b"old", lease=lease)
    shell = start_shell(EDITOR="echo mine >")
    shell.enter("edit doc").expect(QUESTION)
    server.client.revoke(lease)
    shown = shell.run("y")
    assert "put KEY --lease=ID" in shown
    assert "--resume" not in shown
    assert server.client.get(b"doc").count == 0


def test_no_damaged_kubernetes_object_is_written(server, sandbox):
    def edit(value, status):
        server.client.put(b"doc", value)
        command = "env", "EDITOR=sed -i s/web:1/web:22/", f"TMPDIR={sandbox.folder}", *server.ctl_command("edit", "doc")
        return run(*command, status=status).stderr

    widget = b'{"apiVersion":"example.com/v1","kind":"Widget","metadata":{},"image":"web:1"}'
    for value in deployment(), framed(deployment(), 0), widget[:-1]:
        assert "damaged Kubernetes object, so nothing was written" in edit(value, 1)
        assert server.client.get(b"doc").kvs[0].value == value
    edit(widget, 0)


@pytest.mark.parametrize("old, saved, meant", [
    (b"a\r\nb", b"a\r\nc\r\n", b"a\r\nc"), (b"a\r\nb", b"a\r\nb\r\n", b"a\r\nb"), (b"a", b"b\r\n", b"b"),
    (b"a\r\n", b"b\r\n", b"b\r\n"), (b"a\r", b"b\r\n", b"b\r"), (b"a\r\nb\r", b"a\r\nc\r\r\n", b"a\r\nc\r"),
    (b"a\rb", b"a\rc\r", b"a\rc"), (b"a", b"a\r\n\r\n", b"a\r\n"), (b"a", b"a\n\n", b"a\n"),
    (b'{"a":1}\r\n', b'{\r\n  "a": 2\r\n}\r\n', b'{"a":2}\r\n')])
def test_only_the_line_ending_that_the_editor_has_added_is_dropped(server, sandbox, old, saved, meant):
    file = sandbox.path("saved")
    file.write_bytes(saved)
    for editor, flags in (f"cp {file}", ()), ("true", ("--resume", file)):
        server.client.put(b"doc", old)
        server.ctl("edit", "doc", *flags, env={"EDITOR": editor})
        assert server.client.get(b"doc").kvs[0].value == meant
