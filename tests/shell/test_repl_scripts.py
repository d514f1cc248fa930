"""Files of commands, and what stops a chain of commands."""
import socket
import subprocess

import pytest


def keys(server):
    return [kv.key for kv in server.client.everything().kvs]


@pytest.mark.quick
def test_a_file_runs_and_stops_at_the_first_failure(shell, server, sandbox):
    path = sandbox.path("lines")
    path.write_text('# a comment\nput f 1\ntxn\nvalue("f") = "1"\n\nput f 2\n\n\nget f --rev=999999\nput f 3\n')
    shown = shell.run(f"\\i {path}")
    assert "SUCCESS" in shown
    assert f"stopped at line 9 of {path}" in shown
    assert shell.run("get f") == "f\n2\n"
    assert server.ctl("--file", path, "--keep-going", status=1).stdout.count("OK") == 3
    assert shell.run("get f") == "f\n3\n"


def test_every_failure_shows_in_the_exit_status(server, sandbox):
    server.ctl("--keep-going", input="get none --raw; put a 1", status=1)
    assert server.ctl(input="get none --raw && put a 1; put b 1\n", status=1).stdout == ""
    server.ctl(input="get none --raw || put a 1; put b 1\n")
    server.ctl("-f", sandbox.folder, status=1)


@pytest.mark.parametrize(("encoding", "said"), [("utf-8-sig", ", line 2, column 1"), ("utf-16", " is not UTF-8"), ("utf-16-be", " is not UTF-8")])
def test_a_file_may_have_a_byte_order_mark_but_no_other_encoding(start_shell, sandbox, encoding, said):
    path = sandbox.path("encoded")
    path.write_text(f"put a {'x' * 2000}\r\nnope\r\n", encoding=encoding)
    start_shell("-f", path, prompts=False).expect(f"{path}{said}")


@pytest.mark.parametrize("line", ["put a Zürich", "put a “b”", "del a\xa0--prefix"])
def test_a_script_in_a_windows_code_page_is_not_run(server, line):
    done = server.ctl(input=f"put a 1\n\n{line}\n".encode("cp1252"), text=False, status=1)
    assert b"line 3: the text is not UTF-8" in done.stderr and done.stdout == b""


def test_a_piped_transaction_may_have_a_byte_order_mark_but_no_other_encoding(server):
    text = "\r\nput a 1\r\n\r\n\r\n"
    assert server.ctl("txn", input=text.encode("utf-8-sig"), text=False).stdout.startswith(b"SUCCESS")
    assert b"is not UTF-8" in server.ctl("txn", input=text.encode("utf-16"), text=False, status=3).stderr


@pytest.mark.parametrize(("words", "text", "status", "said"), [
    ([], "# comment\rput a 1\r", 1, "line 1: the line"),
    ([], "# comment\rput a 1\r\n", 1, "line 1: the line"),
    ([], "put a 1\r\n\n# comment\rput a 2\rput a 3\nget a\n", 1, "line 3: the line"),
    (["import", "-"], "- key: a\n  value: b\r- key: c\r  value: d\n", 3, "line 2: the line"),
    (["txn"], "\rput a 1\r\r\r", 3, "a line"),
    (["watch", "-i"], "watch a\rwatch b\r", 3, "a line"),
])
def test_lines_that_end_in_a_bare_carriage_return_are_refused_as_such(server, words, text, status, said):
    assert f"{said} ends in a bare CR" in server.ctl(*words, input=text, status=status).stderr
    assert server.ctl("get", "a").stdout == ""


def test_a_carriage_return_that_joins_no_lines_is_accepted(server):
    server.ctl(input='put a "1\\r2"\r\r\nput b 1\r \nput c 1\r')
    server.ctl("txn", input='\nput d "1\r2"\n\n\n')
    assert server.ctl("get", "a", "e", "--print-value-only", text=False).stdout == b"1\r2\n1\n1\n1\r2\n"


def test_the_lines_of_a_transaction_stay_together(server):
    server.ctl(input=f"txn\n\nput big {'x' * 70000}\n\nput else 1\n\ntxn --help\nput after 1\n")
    assert server.client.get(b"big").kvs[0].value == b"x" * 70000
    starts = 'txn\nvalu("a") = "1"', "txn --nope", "nope && txn", "txn > /dev/null/x", "txn >", "get x || TXN"
    for start in starts:
        assert server.ctl("--keep-going", input=f"{start}\n\nput then 1\n\nput else 1\n\n", status=None).stdout == ""
    assert keys(server) == [b"after", b"big"]


def test_what_follows_a_transaction_depends_on_its_comparisons(server):
    server.ctl(input='txn && put and 1\nvalue("a") = "no"\n\n\n\ntxn if mod(a) > 0 then get a end || put or 1\nput next 1\n')
    assert keys(server) == [b"next", b"or"]


def test_a_mistake_in_an_included_file_or_a_transactions_file_is_found(server, sandbox):
    path = sandbox.path("inner")
    path.write_text("\ndel a \u2014prefix\n\n\n")
    for text in f"put a 1\n\\i {path}\n", f"txn < {path}\n":
        assert f"{path}, line 2, column 7" in server.ctl(input=text, status=None).stderr
    assert keys(server) == []


def test_files_that_run_files_are_checked_to_the_last(server, sandbox):
    outer, inner = sandbox.path("outer"), sandbox.path("inner")
    outer.write_text(f"v=1\nput a 1\n\\i {inner}\n")
    for text, cause in ((f"\\i {outer}", "nested too deeply"), ("import none", "No such file"), ("dell $v", "did you mean del")):
        inner.write_text(text + "\n")
        assert cause in server.ctl(input=f"put b 1\n\\i {outer}\n", status=1).stderr
        assert keys(server) == []
    # A file may run itself until a condition holds.
    for text in (f"txn if version(c) < 3 then put c $v end && \\i {inner}", f"txn if version(c) < 5 then put c $v end || exit\n\\i {inner}"):
        inner.write_text(text + "\n")
        server.ctl("-f", outer)
    assert server.client.get(b"c").kvs[0].version == 5


def test_a_file_that_ends_in_zero_bytes_is_not_run(shared_member):
    done = shared_member.ctl(input="put refused 1\nget a\0\0\0", status=1)
    assert (done.stdout, "ends in NUL bytes" in done.stderr) == ("", True)


def test_a_second_file_does_not_replace_the_first(server, sandbox):
    path = sandbox.path("lines")
    path.write_text("put a 1\n")
    assert "one file" in server.ctl("-f", path, "-f", path, status=1).stderr
    assert keys(server) == []


def test_a_transaction_without_its_last_blank_line_is_told_so(server):
    assert "is missing its final blank line" in server.ctl("txn", input="\nget a\n\nget b\n", status=3).stderr


@pytest.mark.quick
def test_leases_need_no_copied_ids(server):
    server.ctl(input="id=$(lease grant 1h)\nput a 1 --lease=$id\nput b 2 --ttl 2d\nv=$(get b)\ntxn then put c $v --lease=$id end\n")
    a, b, c = server.client.everything().kvs
    assert (a.lease, c.value) == (c.lease, b"2")
    assert "granted with TTL(172800s)" in server.ctl("lease", "timetolive", f"{b.lease:x}").stdout
    done = server.ctl("--keep-going", input="p=$(get none)\ndel --prefix $p\nput none --ignore-value --ttl=1h\n", status=1)
    assert "$p has no value" in done.stderr
    assert (len(keys(server)), len(server.client.leases())) == (3, 2)


def test_ls_lists_what_is_below_a_folder(server):
    server.client.fill((key, b"") for key in (b"/app/a", b"/app/b/c", b"/apple"))
    assert server.ctl(input="ls /app\nls /appl\n").stdout == "/app/a\n/app/b/\n/apple\n"


def test_a_file_is_replaced_only_by_whole_output(server, sandbox):
    path, inner = sandbox.path("saved"), sandbox.path("inner")
    path.write_text("the last export")
    inner.write_text("get long\ndiff l x\nget long\n")
    server.client.put(b"long", b"x" * 300000)
    for command in "export k --rev=999", "export --exact long none", f"\\i {inner}":
        server.ctl(input=f"{command} > {path}\n", status=1)
        assert path.read_text() == "the last export"
    assert not list(path.parent.glob("saved?*"))
    server.ctl(input=f"diff l x > {path}\n", status=1)  # differences are a result
    assert path.read_text() == "- long\n"
    server.ctl(input=f"put k v\nget k > {path}\nget k >> {path}\nget k > /dev/null\n")
    assert path.read_text() == "k\nv\n" * 2
    server.ctl(input=f"get none > {path}\n")
    assert path.read_text() == ""


def test_commands_are_not_taken_for_a_forgotten_password(server, sandbox):
    for command in "user add u", "user add u --interactive=false", "user passwd u":
        done = server.ctl("--keep-going", input=f"put a 1\n{command}\nput b 1\nput c 1\nput d 1\n", status=128)
        assert "line 2" in done.stderr
    assert keys(server) == []
    path = sandbox.path("password")
    path.write_text("secret\n")
    server.ctl(input=f"user add u\r\nkeep it here\r\nkeep it here\nuser add v --interactive=false < {path}\nput a 1\n")
    assert keys(server) == [b"a"]


def test_exit_sets_the_status_and_ends_only_its_file(shell, server, sandbox):
    server.ctl(input="txn if version(a) > 0 then get a end || exit 3\nput a 1\n", status=3)
    server.ctl(input="get a --raw || exit\nput a 1\n", status=1)
    path = sandbox.path("lines")
    path.write_text("exit\n")
    assert shell.run(f"\\i {path} && put b 1") == "OK\n"
    assert keys(server) == [b"b"]


@pytest.mark.parametrize(("line", "advice"), [
    ("\\c db", "\\endpoints"), ("\\d", "ls lists"), ("cd /app", "no current directory"), ("FLUSHALL", "del --prefix"),
    ("use prod", "\\endpoints"), ("move a b", "mv does"),
    ("echo a", "\\set lists"), ("\\udno", "did you mean \\undo"), ("\\get a", "without a backslash"), ("ls -R", "no options"),
    ("\\timing of", "on off"), ("\\history", "takes KEY"), ("\\dry-run on", "on its own"),
    ("--dry-run", "have no command"), ("> del b", "marks a quotation"),
    ("import none.json", "No such file"), ("put b < none", "No such file"), ("\\i none", "No such file")])
def test_a_script_is_refused_whole_with_advice(shared_member, line, advice):
    done = shared_member.ctl(input=f"put refused 1\n{line}\n", status=1)
    assert (done.stdout, advice in done.stderr, "line 2" in done.stderr) == ("", True, True)


def test_what_sh_would_replace_is_not_stored_as_text(server, tmp_path):
    (tmp_path / "empty").touch()
    for line in ("put /app/$ENV 1", 'put a "at $(date)"', 'v=1; put a {"n": "$v"}', "put a ${a:-b}", "put b pa$word",
                 "put a ${1}", "put a ${#a}", "v=1; put a ${v}/${w:-b}",
                 f"\\i {tmp_path}/empty\nput a $unset"):
        assert "'...'" in server.ctl(input=line, status=1).stderr
    assert server.client.everything().count == 0
    assert "Warning" in server.ctl(input="put a 1\u00a0").stderr
    assert server.ctl(input="""put a '$HOME'; put b {"$ref": 1}; put c 5$""").stderr == ""


def test_a_tilde_is_the_home_folder_in_the_names_of_files(start_shell, server, sandbox):
    shell = start_shell(HOME=sandbox.folder)
    assert "1 created" in shell.run("put a ~/x; export > ~/one; export -o ~/two; del a; import ~/two")
    assert "~/x" in sandbox.path("one").read_text()


def test_ls_lists_a_large_folder_whole(server):
    names = [f"/m/{i:03}{end}" for i in range(130) for end in ("", "/")]
    server.client.fill((name.encode() + b"x" * name.endswith("/"), b"") for name in names)
    assert server.ctl(input="ls /m").stdout.split() == names


def test_import_refuses_or_warns_of_records_that_hardly_mean_what_they_say(server):
    cut_down = '{"key":"L2E=","value":"MQ=="}\n'  # get -w json | jq '.kvs[] | {key, value}'
    assert "line 1: ttl" in server.ctl("import", "-", input="- {key: a, value: b, ttl: 60}\n", status=3).stderr
    server.ctl("import", "-", input=f"- {{key: a, value: b}}\n- {{key: z, value: {'x' * 1700000}}}\n", status=1)
    server.ctl("import", "-", "--encoding=base64", input=cut_down)
    assert [(kv.key, kv.value) for kv in server.client.everything().kvs] == [(b"/a", b"1")]
    assert "no ttl" in server.ctl("import", "-", input="- {key: a, value: b, lease: '77'}\n").stderr


@pytest.mark.parametrize(("text", "cause"), [
    ('```json\n{"key":"a","value":"1"}\n```\n', "Markdown"), ("- key: 'a'\n\tvalue: '1'\n", "tabs"),
    ("- key:\u00a0a\n", "invisible character"), ('{"key":"a","value":"1",}\n', "extra comma")])
def test_import_names_what_an_editor_has_done(shared_member, text, cause):
    assert cause in shared_member.ctl("import", "-", input=text, status=3).stderr


def test_import_warns_of_a_key_that_comes_twice(server):
    done = server.ctl("import", "-", input="- {key: a, value: old}\n- {key: a, value: new}\n")
    assert "duplicate keys" in done.stderr
    assert server.client.get(b"a").kvs[0].value == b"new"


def test_nothing_follows_a_command_whose_output_is_lost(shell, server):
    shell.run("put k v")
    for command in "export k", "get k", "watch k --rev=1":
        assert "No space left" in shell.run(f"{command} > /dev/full && del k")
    server.ctl(input="export k | exit 7 && del k\n", status=7)
    assert keys(server) == [b"k"]


def test_a_program_that_reads_only_the_start_is_a_failure_of_export_alone(shell, server):
    server.client.put(b"long", b"line\n" * 50000)
    assert shell.run("get long | head -n1 && put after 1") == "long\nOK\n"
    assert shell.run("export long | head -c1 && del long") == "{"


@pytest.mark.parametrize(("words", "status"), [("export", 1), ("diff l x", 2), ("", 1), ("get long", 1), ("put a b", 0),
                                               ("watch long --rev=1", 1)],
                         ids=["export", "diff", "script", "get", "put-is-done", "watch"])
def test_lost_output_is_told(server, sandbox, words, status):
    server.client.put(b"long", b"line\n" * 50000)
    with open("/dev/full", "wb") as full:
        etcdctl = sandbox.spawn(*server.ctl_command(*words.split()), stdin=subprocess.PIPE, stdout=full)
    etcdctl.process.communicate(b"get long")
    assert etcdctl.ended() == status
    assert "no space left" in etcdctl.log().lower()


def test_nothing_follows_what_was_declined_or_interrupted(shell, server):
    shell.run("put k seen; user add u --no-password")
    server.client.grant(600, 1)
    for command in "del --prefix k", "compaction 1", "defrag", "lease revoke 1", "user delete u", "member remove m1":
        shell.enter(f"{command} && put after 1").expect(r"\[y/N\] ")
        assert shell.run("n") == "not done\n"
    shell.enter("txn && put after 1", "", "", "").expect("send")
    assert "not sent" in shell.run("n")
    shell.paste("watch k --rev=1\nput after 1").expect("seen")
    shell.interrupt()
    assert shell.run("ls") == "k\n"


def test_ls_fails_on_a_silent_server(server):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        server.ctl("--command-timeout=50ms", input=f"\\endpoints 127.0.0.1:{silent.getsockname()[1]}\nls", status=1)


@pytest.fixture
def contexts(server, member, sandbox):
    """The environment in which `other` is `member`, and `locked` cannot be connected to. Both clusters have the key k."""
    env = {"XDG_CONFIG_HOME": str(sandbox.folder)}
    sandbox.path("ca.crt").write_text("no certificate")
    server.ctl(input=f"context set other --endpoints={member.address}\n"
               f"context set locked --endpoints=https://{member.address} --cacert={sandbox.path('ca.crt')}\n", env=env)
    sandbox.path("ca.crt").unlink()
    server.client.put(b"k", b"first")
    member.client.put(b"k", b"other")
    return env


def test_context_use_moves_a_script(server, member, contexts):
    server.ctl(input="put a 1\ncontext use other\ndel k\n", env=contexts)
    assert (keys(server), keys(member)) == ([b"a", b"k"], [])


def test_context_use_moves_the_shell(start_shell, server, member, contexts):
    shell = start_shell(**contexts)
    assert "stays on its cluster; the rest was not run" in shell.run("context use locked; del k")
    assert shell.run("get k") == "k\nfirst\n"
    shell.run("context use other")
    shell.run("del k")
    assert (keys(server), keys(member)) == ([b"k"], [])


def test_a_script_connects_to_a_context_only_when_it_needs_to(server, contexts):
    assert "other\n" in server.ctl(input="context use locked\ncontext list\nget k --context=other\nexit\n", env=contexts).stdout


@pytest.mark.parametrize("line", ["context use othr", "context use locked", "\\endpoints file:///none", "\\i {inner}",
                                  "c=$(get none); context use $c"])
def test_nothing_runs_after_a_failed_change_of_cluster(server, member, sandbox, contexts, line):
    inner = sandbox.path("inner")
    inner.write_text("context use othr\n")
    done = server.ctl("--keep-going", input=f"{line.format(inner=inner)}\ndel k\ndel k\n", env=contexts, status=None)
    assert (done.returncode != 0, "the rest is for another cluster" in done.stderr) == (True, True)
    assert keys(server) == keys(member) == [b"k"]


def test_a_failed_change_of_cluster_can_be_handled(server, member, contexts):
    server.ctl("--keep-going", input="context use othr || context use other\nget none --raw\ndel k\n", env=contexts, status=1)
    assert (keys(server), keys(member)) == ([b"k"], [])


def test_a_dry_run_finds_a_lease_by_its_key(server, sandbox):
    server.client.put(b"/leased", b"1", lease=server.client.grant(600).ID)
    script = sandbox.path("script")
    script.write_text("lease revoke /leased\n")
    assert "- /leased" in server.ctl("-f", script, "--dry-run").stdout
    assert b"/leased" in keys(server)


@pytest.mark.parametrize("line", ["context use other", "\\endpoints {other}"])
def test_a_dry_run_visits_another_cluster_and_returns(server, member, sandbox, contexts, line):
    inner = sandbox.path("inner")
    inner.write_text(f"del k\n{line.format(other=member.address)}\nput k new\n")
    shown = server.ctl(input=f"\\i --dry-run {inner}\ndel k\n", env=contexts).stdout
    first, other = shown.split(f"then on {member.address}:")
    assert ("- k\n" in first, "- other\n    + new\n" in other) == (True, True)
    assert (keys(server), keys(member)) == ([], [b"k"])
    assert "*" not in server.ctl("context", "list", env=contexts).stdout


def test_a_script_saves_the_user_of_a_context_without_a_password(server, contexts):
    assert "* other" in server.ctl(input="context set other --user=ann\ncontext use other\ncontext list\n", env=contexts).stdout
