"""No command drops a word in silence. The commands are taken from the help, so a new one is tested, too."""
import re

import pytest
from harness.manuals import usages_of
from harness.programs import BUILD, run

SURPLUS = ["read"] * 6  # which is also a valid permission
REFUSAL = re.compile(r"Error: .*(\barg|takes|needs|expects|member ID is not provided|name one)")
# Without these, a command stops before it looks at its words, or would run for a minute.
OPTIONS = {"auth reset-password": ["--data-dir=none"], "check perf": ["--load=none"], "check datascale": ["--load=none"]}


def commands_of(program):
    """The path and the usage of each command that takes a limited number of words."""
    return [path for path, usage in usages_of(BUILD / program).items() if "..." not in usage]


@pytest.mark.parametrize(("program", "at_least"), [("etcdctl", 60), ("etcdutl", 12)])
def test_every_command_refuses_surplus_words_or_warns_of_them(member, tmp_path, program, at_least):
    paths = commands_of(program)
    assert len(paths) >= at_least
    silent = {}
    for path in paths:
        options = [*OPTIONS.get(path, []), *([f"--endpoints={member.address}"] if program == "etcdctl" else [])]
        topic = ["version"] if path == "help" else []
        done = run(BUILD / program, *path.split(), *topic, *SURPLUS, *options, status=None, cwd=tmp_path)
        if "arguments are ignored" not in done.stderr and not (done.returncode != 0 and REFUSAL.search(done.stderr)):
            silent[path] = done.stderr[:200]
    assert silent == {}


def test_what_etcd_ignores_keeps_its_output_and_status(member):
    done = member.ctl("put", "key", "two", "words")
    assert done.stdout == "OK\n"
    assert "the last argument is ignored: put takes" in done.stderr
    done = member.ctl("get", "key")
    assert (done.stdout, done.stderr) == ("key\ntwo\n", "")


def test_what_an_earlier_release_ignored_keeps_its_status():
    assert "the last argument is ignored" in run(BUILD / "etcdctl", "context", "list", "a").stderr


def test_no_command_of_the_shell_itself_drops_a_word(member):
    names = re.findall(r"^\\\S+", member.ctl(input="\\?\n").stdout, re.MULTILINE)
    assert len(names) >= 20
    for name in names:
        done = member.ctl(input=f"{name} 1 1 1\n", status=None)
        assert "are ignored" in done.stderr or (done.returncode != 0 and done.stdout == ""), name


@pytest.mark.parametrize("words", [["--once"], ["lab"], ["lab", "--check"]])
def test_etcdtop_refuses_words_that_name_no_file(member, tmp_path, words):
    done = run(BUILD / "etcdtop", *words, "one", "two", status=None, cwd=tmp_path, env={"ETCDCTL_ENDPOINTS": member.address})
    assert done.returncode != 0
    assert re.search(r"\b(one|two|PATH)\b", done.stderr)
