"""The help leads to every command, fits the terminal, and its examples and marks are true."""
import functools
import re
import shutil

import pytest
from harness.manuals import usages_of
from harness.programs import ETCD35, OURS, run
from harness.waiting import wait_for

COLUMNS = 60
# These are only parsed: they run until they are interrupted, need a terminal or other hosts, or lock the test out.
NOT_RUN = ("auth", "backup follow", "check", "context", "downgrade", "edit", "elect", "lock", "make-mirror", "member add", "member grow",
           "member move", "member replace", "member update", "txn", "user add", "user passwd", "watch")


@functools.cache
def page_of(program, path=""):
    return run(program, *path.split(), "--help", env={"COLUMNS": str(COLUMNS)}).stdout


def lines_for(name, text):
    return re.findall(rf"^  {name} (.*)", re.sub(r"\\\n +", "", text), re.MULTILINE)


def examples_of(program, path):
    examples = lines_for(program.name, page_of(program, path).partition("EXAMPLES:\n")[2].partition("\n\n")[0])
    assert examples, path
    assert all(example.startswith(path) for example in examples), path
    return examples


@pytest.mark.quick
@pytest.mark.parametrize("name", ["etcdctl", "etcdutl"])
def test_the_overview_names_every_command_under_a_job(name):
    program = getattr(OURS, name)
    overview = re.sub(r"\n {10,}", " ", page_of(program))
    for path in usages_of(program):
        group, _, command = path.partition(" ")
        assert re.search(rf"^  {path}( \*)?  |^  {group} \.\.\..*[:,] {command}(,|$)", overview, re.MULTILINE), path


def test_pages_fit_the_width():
    pages = [page_of(program, path) for program in (OURS.etcdctl, OURS.etcdutl) for path in ("", *usages_of(program))]
    pages += [page_of(OURS.etcd, path) for path in ("", "gateway start", "grpc-proxy start")]
    assert [line for page in pages for line in page.expandtabs().splitlines() if len(line) > COLUMNS and " " in line.strip(" \\")] == []


def test_the_width_is_that_of_the_terminal(terminal):
    terminal(OURS.etcdctl, "help", "del", width=120).wait("deleted keys back.", "all keys from the given key onward, in byte order")
    terminal(OURS.etcdctl, "help", "del", width=44, height=50).wait("        all keys from the given key onward,")


def test_the_shell_has_the_same_help_without_the_program(shell):
    assert "Find and stop a client:" in shell.run("help")
    assert "\n  member replace m3\n" in shell.run("help member replace")


def test_options_lists_every_global_option():
    manual = run(OURS.etcdctl, "--help-man").stdout.replace("\\-", "-").partition(".SH OPTIONS")[2].partition(".SH")[0]
    listed = re.findall(r"^  (?:-., )?(--\S+)", run(OURS.etcdctl, "options").stdout, re.MULTILINE)
    assert listed == re.findall(r"^\.B (?:-., )?(--\S+)", manual, re.MULTILINE) != []


def test_the_examples_of_etcdctl_pass_the_check_of_scripts(member):
    """A script is checked as a whole, and nothing runs if a line is wrong. The first wrong line is reported."""
    script = ""
    for path in usages_of(OURS.etcdctl):
        for example in examples_of(OURS.etcdctl, path):
            answers = "\n\n\n" if path == "txn" else "pw\npw\n" if example in ("user add alice", "user passwd alice") else ""
            answers += "pw\n" * example.endswith("--user root")
            script += f"{example}\n{answers}"
    assert "unknown flag: --last-line" in member.ctl(input=f"{script}get a --last-line\n", status=None).stderr


def test_what_fails_for_the_lack_of_our_server_is_marked(sandbox):
    member = sandbox.member(release=ETCD35).start()
    member.client.put(b"/app/mode", b"blue")
    member.ctl("snapshot", "save", sandbox.path("backup.db"))
    wrong = {}
    for path in usages_of(OURS.etcdctl):
        page = " ".join(page_of(OURS.etcdctl, path).split())
        for example in [] if path.startswith(NOT_RUN) else examples_of(OURS.etcdctl, path):
            marked_flags = re.findall(r"(--[a-z-]+) TEXT [^-]*\(needs cetcd", page)
            is_marked = "Needs cetcd" in page or any(flag in example.split() for flag in marked_flags)
            done = member.ctl(*example.split(), status=None, cwd=sandbox.folder)
            if is_marked != (done.returncode != 0 and re.search("(original|upstream|this) etcd|Unimplemented", done.stderr) is not None):
                wrong[example] = done.returncode, done.stdout[:200], done.stderr[-300:]
    assert not wrong, "\n".join(map(str, wrong.items()))


def test_the_examples_of_etcdutl_work(sandbox):
    member = sandbox.member(f"--backup-dir={sandbox.path('backups')}", "--bcrypt-cost=4", name="m1").start()
    member.ctl("user", "add", "root:pw")
    member.ctl("snapshot", "save", sandbox.path("backup.db"))
    wait_for("there is an archive", lambda: run(OURS.etcdutl, "snapshot", "verify", sandbox.path("backups"), "--max-age=1h", status=None).returncode == 0)
    member.stop()
    original = shutil.move(member.data, sandbox.path("original"))
    failed = {}
    for path in usages_of(OURS.etcdutl):
        for example in examples_of(OURS.etcdutl, path):
            shutil.rmtree(sandbox.path("m1.etcd"), ignore_errors=True)
            run("cp", "-a", "--sparse=always", original, sandbox.path("m1.etcd"))
            only_parsed = ["--help"] if path in ("restore", "migrate") else []  # they need a host's unit, or a downgrade
            done = run(OURS.etcdutl, *example.split(), *only_parsed, input="pw\npw\n", cwd=sandbox.folder, status=None)
            if done.returncode != 0:
                failed[example] = done.stderr
    assert failed == {}


def test_the_examples_of_etcd_parse():
    examples = lines_for("etcd", page_of(OURS.etcd))
    assert len(examples) >= 14
    for example in examples:
        run(OURS.etcd, *example.split(), "--version")
