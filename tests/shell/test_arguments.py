"""No command drops a word. The commands are taken from the help, so a new one is tested, too."""
import re
import shlex

import pytest
from harness.manuals import usages_of
from harness.programs import BUILD, run

SURPLUS = ["read"] * 6  # which is also a valid permission
REFUSAL = re.compile(r"Error: .*(\barg|takes|needs|expects|member ID is not provided|name one)")
# Without these, a command stops before it looks at its words, or would run for a minute.
OPTIONS = {"auth reset-password": ["--data-dir=none"], "check perf": ["--load=none"], "check datascale": ["--load=none"]}


def commands_of(program):
    """The path and the usage of each command that takes a limited number of words."""
    return [path for path, usage in usages_of(BUILD / program).items() if "..." not in usage and path != "help"]


@pytest.mark.parametrize(("program", "at_least"), [("etcdctl", 60), ("etcdutl", 12)])
def test_every_command_refuses_surplus_words(member, tmp_path, program, at_least):
    paths = commands_of(program)
    assert len(paths) >= at_least
    silent = {}
    for path in paths:
        options = [*OPTIONS.get(path, []), *([f"--endpoints={member.address}"] if program == "etcdctl" else [])]
        done = run(BUILD / program, *path.split(), *SURPLUS, *options, status=None, cwd=tmp_path)
        if not (done.returncode != 0 and REFUSAL.search(done.stderr)):
            silent[path] = done.stderr[:200]
    assert silent == {}


# Each way to give a put or a del.
FACES = {"bash": lambda line: (shlex.split(line), None), "script": lambda line: ([], f"{line}\n"),
         "txn": lambda line: (["txn"], f"\n{line}\n\n\n"), "txn in a script": lambda line: ([], f"txn then {line} end\n")}
STORED = {b"/app/a": b"1", b"/app/b": b"2", b"app": b"3", b"key1": b"4", b"key2": b"5", b"key3": b"6"}


def contents(server):
    return {kv.key: kv.value for kv in server.client.everything().kvs}


@pytest.mark.parametrize("face", FACES)
def test_a_line_is_taken_whole_or_refused_wherever_it_is_given(server, face):
    def give(line, status):
        words, text = FACES[face](line)
        return server.ctl(*words, input=text, status=status)
    server.client.fill(STORED.items())
    for line in ["put key1 two words", "put key1 issue #5", "get a b c", "del /app/a blue", 'del "/app/a" "blue"', "del key3 key1",
                 "del app prefix", "del app \u2014prefix", "del app \u2013", "del app --prev-kv true"]:
        assert give(line, None).returncode != 0, line
        assert contents(server) == STORED, line
    assert "add --range" in give("del /app/a blue", None).stderr
    give("del /app/a blue --range", 0)
    assert sorted(contents(server)) == [b"key1", b"key2", b"key3"]


@pytest.mark.parametrize("text", ['value("app") = "3" value("key1") = "0"\n\nput a 1\n\n\n', '\nput a "two\n\n\n', "\nput a {\"a\": 1\n\n\n",
                                  '\nput a 1\n\n\nput b 2\n\n'])
def test_txn_sends_nothing_of_a_text_that_it_cannot_take_whole(server, text):
    server.ctl("txn", input=text, status=3)
    assert contents(server) == {}


def test_txn_takes_json_comments_and_ordinary_ranges(server):
    server.client.fill(STORED.items())
    server.ctl("txn", input='value("app") = "3" // holds\n\nput app {"a": 1} # JSON\ndel key1 key3\ndel / 0\n\n\n# SUCCESS\n')
    assert contents(server) == {b"app": b'{"a": 1}', b"key3": b"6"}


@pytest.mark.parametrize("line", ["get a \u2014prefix", "get a --keys-only true", "role grant-permission r read /a/ \u2013prefix", "watch a b c",
                                  "watch -i a", "endpoint health --cluster false"])
def test_a_word_that_would_be_misread_is_refused_before_connecting(line):
    run(BUILD / "etcdctl", "--cacert=missing", *line.split(), status=128)


def test_surplus_words_that_change_nothing_are_accepted(server):
    server.ctl("endpoint", "health", "--cluster", "true", "")


def test_no_command_of_the_shell_itself_drops_a_word(member):
    names = re.findall(r"^\\\S+", member.ctl(input="\\?\n").stdout, re.MULTILINE)
    assert len(names) >= 20
    for name in names:
        done = member.ctl(input=f"{name} 1 1 1\n", status=None)
        assert done.returncode != 0 or name == "\\?", name


@pytest.mark.parametrize("words", [["--once"], ["lab"], ["lab", "--check"]])
def test_etcdtop_refuses_words_that_name_no_file(member, tmp_path, words):
    done = run(BUILD / "etcdtop", *words, "one", "two", status=None, cwd=tmp_path, env={"ETCDCTL_ENDPOINTS": member.address})
    assert done.returncode != 0
    assert re.search(r"\b(one|two|PATH)\b", done.stderr)
