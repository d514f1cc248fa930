"""How the shell shows keys, values, tables and histories."""
import re

import pytest


@pytest.mark.quick
def test_the_format_holds_until_it_is_changed(shell):
    shell.run("put k v")
    assert "format json" in shell.run("\\format json")
    assert '"kvs":[{"key":"k",' in shell.run("get k")  # only binary data needs base64
    assert shell.run("get k -w simple") == "k\nv\n"
    assert "format simple" in shell.run("\\format simple")
    assert "takes one of: simple" in shell.run("\\format yaml")
    shell.run("\\format table")
    assert re.search(r"\| KEY \| VALUE \|.*\n.*\n\| +k \| +v \|", shell.run("get k"))
    assert shell.run("put k w") == "OK\n"  # it has no table, and still works
    assert re.search(r"\| +m1 \|", shell.run("member list"))


@pytest.mark.quick
def test_values_cannot_operate_the_terminal(shell, server):
    evil = "\x1b]0;owned\x07\x1b[2J\x9b31m\r\u202e".encode()
    server.client.put(b"evil", evil)
    assert "\\x1b]0;owned\\x07\\x1b[2J\\x9b31m\\r\\u202e" in shell.run("get evil")
    assert b"\x1b]0;" not in shell.raw
    assert b"\x1b[2J" not in shell.raw
    # Pipes and one-shot commands get the bytes unchanged.
    assert int(shell.run("get evil --print-value-only | wc -c")) == len(evil) + 1
    assert server.ctl("get", "evil", "--print-value-only", text=False).stdout == evil + b"\n"


def test_a_megabyte_in_no_encoding_is_shown_in_part_and_piped_whole(shell, sandbox):
    path = sandbox.path("large")
    path.write_bytes(b"\xff\x00" * 512 * 1024)
    shell.run(f"put large < {path}")
    shown = shell.run("get large")
    assert "ff 00 ff 00" in shown
    assert "more bytes" in shown
    assert len(shown) < 2000
    assert shell.run(f"get large --print-value-only | cmp -n 1048576 - {path}") == ""


def test_nothing_found_says_so_and_what_was_probably_meant(shell, server):
    shell.run("put /a/1 x; put /a/2 x")
    assert shell.run("get nokey") == '(no key "nokey")\n'
    assert shell.run("get /a") == '(no key "/a"; 2 keys begin with it: get --prefix shows them)\n'
    assert shell.run("get /a/*") == '(no key "/a/*"; wildcards are not supported, use get --prefix /a/)\n'
    assert shell.run("get --prefix /b") == "(no keys)\n"
    assert shell.run("get --prefix /a --keys-only") == "/a/1\n/a/2\n"
    assert server.ctl("get", "nokey").stdout == ""  # programs get no explanation


def test_a_notice_follows_what_it_is_about(shell):
    shell.run("put /one/a x; put /two/b x")
    assert shell.run("diff /one/ /two/") == "- /one/a\n+ /two/b\n(1 only in the first, 1 only in the second, 0 changed)\n"


def test_tables_that_are_too_wide_are_shown_record_by_record(shell):
    shell.run("\\format table")
    assert "+---" in shell.run("member list")
    shell.child.setwinsize(40, 60)
    assert re.search(r"-\[ RECORD 1 \]-+\nID +\| [0-9a-f]+\nSTATUS +\| started \(leader\)\nNAME +\| m1\n", shell.run("member list"))
    assert "expanded off" in shell.run("\\x off")
    assert "+---" in shell.run("member list")
    shell.run("\\x on")
    assert "RECORD 1" in shell.run("endpoint health")


def test_long_output_is_paged(start_shell, server):
    server.client.fill((b"/page/%d" % i, b"v") for i in range(30))
    shell = start_shell(PAGER="sed s/^/page:/")
    assert shell.run("get /page/1") == "/page/1\nv\n"
    assert "page:/page/7\npage:v\n" in shell.run("get --prefix /page")
    shell.run("\\pager off")
    assert "page:/" not in shell.run("get --prefix /page")


def test_a_keys_history_goes_back_to_its_creation(shell):
    shell.run("put h one; put h two; put h three")
    newest, _, oldest = shell.run("\\history h").splitlines()
    assert re.fullmatch(r"\d\d:\d\d:\d\d  rev [0-9,]+  version 3   two → three   by 127.*", newest)
    assert re.fullmatch(r"\d\d:\d\d:\d\d  rev [0-9,]+  version 1   one   by 127.*", oldest)


def test_history_knows_deletions_and_shows_what_changed(shell, server):
    shell.run("put story 1; del story")
    for b in 2, 3:
        server.client.put(b"story", b'{"a":1,"b":%d,"c":"%s"}' % (b, b"x" * 50))
    shown = shell.run("\\history story")
    assert re.search(r'rev [0-9,]+  version 2   by .*\n  \{\n    "a": 1,\n-   "b": 2,\n\+   "b": 3,\n', shown)
    assert re.search(r"rev [0-9,]+  deleted   by .*\n[0-9:]+  rev [0-9,]+  version 1   1   by .*\n$", shown)


def test_history_is_whole_although_it_comes_in_parts(shell, server):
    for noise in 0, 700, 700, 0:
        server.client.put(b"tale", b"%d" % server.client.revision())
        server.client.fill([(b"noise", b"x")] * noise)
    assert re.findall(r"version (\d)", shell.run("\\history tale")) == ["4", "3", "2", "1"]


def test_leases_are_listed_with_their_times_and_keys_but_not_for_programs(shell, server):
    shell.run("id=$(lease grant 1h); put /b x --lease=$id; put /a x --lease=$id")
    lease = f"{server.client.leases()[0]:016x}"
    assert re.search(rf"\| {lease} \| +(59m\d+s|1h0m0s) \| 1h0m0s \| /a and 1 more \|", shell.run("lease list"))
    assert shell.run("lease list | cat") == server.ctl("lease", "list").stdout == f"found 1 leases\n{lease}\n"


@pytest.mark.parametrize("refusal", [None, "1"])
def test_input_errors_and_json_have_colours_unless_they_are_refused(start_shell, server, refusal):
    server.client.put(b"good", b'{"name": "web", "size": 3}')
    shell = start_shell(NO_COLOR=refusal)
    shell.enter("get 'good' --keys-only", "get good", "get good | cat", "gett doc")

    def colour(text, occurrence=0):
        rows = shell.wait("unknown command").split("\n")
        y = [at for at, row in enumerate(rows) if text in row][occurrence]
        return shell.screen.buffer[y][rows[y].index(text)].fg
    coloured = [colour(text) for text in ("'good'", "--keys-only", '"name"', '"web"', "gett", "Error")]
    assert coloured == (["default"] * 6 if refusal else ["green", "cyan", "cyan", "green", "red", "red"])
    assert colour('"web"', -1) == "default"
