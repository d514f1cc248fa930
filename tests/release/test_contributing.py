"""What a newcomer meets first: the clone, quickstart, and the script that runs pytest."""
import os
import re
import shutil

import pytest
from harness.programs import BUILD, SOURCE, installed, need_root, run
from harness.waiting import LIMIT
from installation import OWN_MAKE


@pytest.fixture
def quickstart(tmp_path):
    """A copy without the source, so that it can build nothing. The path is relative to tmp_path."""
    (tmp_path / "clone").mkdir()
    shutil.copy(SOURCE / "quickstart", tmp_path / "clone")
    return "clone/quickstart"


@pytest.mark.quick
@pytest.mark.parametrize("shell", ["bash", "sh"])
def test_quickstart_prints_its_help_from_any_folder(quickstart, tmp_path, shell):
    assert "./quickstart check" in run(shell, quickstart, "--help", cwd=tmp_path).stdout


@pytest.mark.parametrize("words", ["chek", "build --prefix=/opt"])
def test_quickstart_names_words_that_it_does_not_know(quickstart, tmp_path, words):
    result = run("bash", quickstart, *words.split(), cwd=tmp_path, status=2)
    assert result.stdout == ""
    assert f"unknown command: {words}\n" in result.stderr
    assert "./quickstart check" in result.stderr


@pytest.mark.quick
@pytest.mark.parametrize("name", ["my clone", "a&b", "it's", "a:b", "copy(2)"])
def test_quickstart_refuses_a_path_that_make_cannot_quote_in_one_line(quickstart, tmp_path, name):
    (tmp_path / "clone").rename(tmp_path / name)
    line, = run(tmp_path / name / "quickstart", "check", status=1).stderr.splitlines()
    assert name in line and "move this folder" in line


def run_without_packages(quickstart, tmp_path, command="build", packages="*llhttp* | *jansson*", **scripts):
    """Runs quickstart as a user whose PATH has hardly more than these scripts, and returns its messages.
    It fails at the latest for lack of the source."""
    folder = tmp_path / "bin"
    folder.mkdir()
    for name in "bash", "dirname", "env", "mkdir", "rm", "sed", "cat":
        (folder / name).symlink_to(shutil.which(name))
    scripts |= {"id": "echo 1000", "dpkg_query": f'case "$*" in {packages}) ;; *) echo installed ;; esac'}
    for name, text in scripts.items():
        script = folder / name.replace("_", "-")
        script.write_text(f"#!/bin/sh\n{text}\n")
        script.chmod(0o755)
    return run(folder / "bash", quickstart, command, cwd=tmp_path, env={"PATH": str(folder)}, status=1).stderr


@pytest.mark.parametrize("scripts, advice", [
    ({"apt_get": "exit 100"}, "install them as root"),
    ({"apt_get": "exit 100", "sudo": "exit 1"}, "apt-get update failed"),
], ids=["no sudo", "sudo refuses"])
def test_quickstart_names_the_packages_that_it_cannot_install(quickstart, tmp_path, scripts, advice):
    said = run_without_packages(quickstart, tmp_path, **scripts)
    assert "missing packages: libllhttp-dev (or node-llhttp) libjansson-dev\n" in said
    assert advice in said


def test_quickstart_installs_what_is_offered_and_lets_systemd_start_nothing(quickstart, tmp_path):
    said = run_without_packages(quickstart, tmp_path, sudo='exec "$@"', apt_cache='[ "$2" = libllhttp-dev ] || echo offered',
                                apt_get='echo "offline=$SYSTEMD_OFFLINE $*" >&2')
    assert re.search(r"^offline=1 .* install -y node-llhttp libjansson-dev$", said, re.M)


def test_an_optional_package_that_is_absent_or_broken_does_not_keep_out_the_others(quickstart, tmp_path):
    said = run_without_packages(quickstart, tmp_path, "check-all", "*chromium | *tmux | *restic", sudo='exec "$@"',
                                apt_cache='[ "$2" = chromium ] || echo offered',
                                apt_get='case "$*" in *restic*) exit 100 ;; *) echo "done: $*" >&2 ;; esac')
    assert re.search(r"^done: .* install -y tmux$", said, re.M)
    assert "cannot install chromium restic\n" in said and "going on" in said


def test_without_apt_quickstart_names_all_missing_programs(quickstart, tmp_path):
    assert "missing programs: autoreconf automake pkg-config." in run_without_packages(quickstart, tmp_path, make="", gcc="")


def test_without_apt_quickstart_leaves_the_libraries_to_configure(quickstart, tmp_path):
    (tmp_path / "clone/configure").write_text("#!/bin/sh\necho configure decides >&2; exit 1\n")
    (tmp_path / "clone/configure").chmod(0o755)
    (tmp_path / "clone/Makefile.in").touch()
    assert run_without_packages(quickstart, tmp_path).endswith("configure decides\n")


def test_quickstart_generates_configure_again_after_an_interruption(quickstart, tmp_path):
    (tmp_path / "clone/configure").write_text("#!/bin/sh\nexit 1\n")
    (tmp_path / "clone/configure").chmod(0o755)
    assert "generating configure" in run_without_packages(quickstart, tmp_path, make="", gcc="", automake="", pkg_config="", autoreconf="")


def test_the_demo_ignores_the_users_settings_and_its_advice_on_ports_works(sandbox, quickstart, tmp_path):
    """The programs are this build's, and all that would build them does nothing."""
    need_root("make a network namespace")
    clone = tmp_path / "clone"
    (clone / "build").mkdir()
    for name, text in {"configure": "", "Makefile.in": "", "make": "", "dpkg-query": "echo installed"}.items():
        (clone / name).write_text(f"#!/bin/sh\n{text}\n")
        (clone / name).chmod(0o755)
    for name in "etcd", "etcdtop":
        (clone / "build" / name).symlink_to(BUILD / name)
    env = {"PATH": f"{clone}:{os.environ['PATH']}", "ETCD_LOG_LEVEL": "warn", "ETCD_NAME": "x", "ETCDCTL_CACERT": "/none", "CDPATH": "."}
    script = f"""{installed('ip')} link set lo up
        env -u ETCD_LOG_LEVEL build/etcd 2>other.log &
        until grep -qs 'ready to serve' other.log; do sleep 0.1; done
        ./quickstart 2>said || eval "$(sed -n 's/.*, or run //p' said)" """
    demo = sandbox.spawn("unshare", "--net", "--pid", "--kill-child", "--mount-proc", "bash", "-c", script, cwd=clone, env=env)
    demo.wait_for_log("the cluster keeps running", limit=2 * LIMIT)
    assert "needs ETCD_PORT=2479" in run("./quickstart", cwd=clone, env=env, status=1).stderr


def test_git_that_converts_line_ends_leaves_our_files_alone(tmp_path):
    for name in ".gitattributes", "quickstart":
        shutil.copy(SOURCE / name, tmp_path)
    for command in "init", "add .", "checkout-index --prefix=out/ quickstart":
        run(installed("git"), "-c", "core.autocrlf=true", *command.split(), cwd=tmp_path)
    assert b"\r" not in (tmp_path / "out/quickstart").read_bytes()


@pytest.mark.parametrize("arguments, takes_all", [
    ("-k some_name", True),
    ("-k shell", True),
    ("-xk shell", True),
    ("--ignore ../tests/cluster", True),
    ("--deselect shell/test_a.py::test_b --junitxml out/report.xml", True),
    (".", False),
    ("-x shell", False),
    ("-k undo ../shell", False),
    ("--keep -s test_a.py::test_b", False),
    ("--ignore shell/test_a.py shell", False),
])
def test_pytest_takes_all_tests_unless_it_is_given_a_path(tmp_path, arguments, takes_all):
    (tmp_path / "shell").mkdir()
    passed = run(SOURCE / "tests/pytest", *arguments.split(), cwd=tmp_path, env={"PYTHON": "echo"}).stdout
    everything = f"{SOURCE / 'tests'} " if takes_all else ""
    assert passed == f"-m pytest {everything}{arguments}\n"


def test_search_for_races_names_only_tests_that_exist():
    """pytest runs nothing if one is missing, and only the soak would tell."""
    names = re.findall(r"\S+\.py", (SOURCE / "tests/tiers/tsan.sh").read_text())
    assert names
    assert [name for name in names if not any((SOURCE / "tests").glob(name))] == []


def test_distclean_removes_the_flags_for_editors():
    assert "compile_commands.json" in run("make", "-n", "distclean-generic", cwd=BUILD, env=OWN_MAKE).stdout


def test_the_check_of_a_release_runs_every_tier_and_resumes(tmp_path):
    (tmp_path / "tests/tiers").mkdir(parents=True)
    script = shutil.copy(SOURCE / "tests/tiers/release.sh", tmp_path / "tests/tiers")
    files = {"quickstart": "#!/bin/sh\necho check >>build/ran; echo 7 passed, 0 failed, 2 skipped\n",
             ".ci/run": "#!/bin/sh\necho ci >>build/ran; test -e build/mended\n", ".gitignore": "/build*\n",
             "tests/tiers/debian.sh": "#!/bin/sh\necho $1-$2 >>build/ran\n",
             "tests/tiers/newest.sh": "#!/bin/sh\necho newest >>build/ran\n",
             "build/Makefile": "list-soaks: ; @echo soak-a soak-b\nsoak-%: ; echo $@ >>ran\n"}
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text)
        (tmp_path / name).chmod(0o755)
    run(installed("git"), "init", cwd=tmp_path)
    assert "commit or stash" in run(script, status=2).stderr
    for command in "add .", "commit -m first":
        run("git", "-c", "user.name=test", "-c", "user.email=test@example.com", *command.split(), cwd=tmp_path)
    said = run(script, env=OWN_MAKE, status=1).stdout
    assert "optimized: passed, but 2 skipped" in said and "ci: FAILED" in said
    (tmp_path / "build/mended").touch()
    assert run(script, env=OWN_MAKE).stdout.endswith("tiers: 10 passed, 0 failed\n")
    assert (tmp_path / "build/ran").read_text().split() == ["check", "check", "ci", "newest", "bookworm-user", "bookworm-root",
                                                            "trixie-user", "trixie-root", "soak-a", "soak-b", "ci"]


def test_no_soak_is_left_out_of_a_release():
    listed = run("make", "-s", "list-soaks", cwd=BUILD, env=OWN_MAKE).stdout.split()
    defined = set(re.findall(r"^(soak-[\w-]+):", (BUILD / "Makefile").read_text(), re.M))
    assert defined and defined <= set(listed)


@pytest.mark.quick
def test_the_walk_through_a_finding_quotes_the_source():
    section = (SOURCE / "doc/CONTRIBUTING.md").read_text().split("## Adding a finding\n")[1].split("\n## ")[0]
    excerpts = re.findall(r"(?m)^\d\. .*?`((?:src|tests)/\S+)`.*\n(?:   \S.*\n)*\n((?:       .*\n)+)", section)
    assert len(excerpts) == 5
    for path, excerpt in excerpts:
        assert " ".join(excerpt.split()) in " ".join((SOURCE / path).read_text().split()), path
