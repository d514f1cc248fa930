"""The programs under test, and those that they are compared with.

    BUILD_DIR    our build; by default the current folder if it is one, else build-check/ or build/ in the source tree
    RELEASE_DIR  a build without sanitizers, for tests of memory and system calls; by default build/
    SANITIZED_DIR
                 a build with sanitizers, whose programs the tests marked `hostile` start; by default BUILD_DIR
    ETCD34_BIN, ETCD35_BIN, ETCD36_BIN, ETCD37_BIN
                 folders with the programs of etcd; by default, build-etcd-VERSION/, where quickstart unpacks 3.4 and 3.5
    LAST_RELEASE_BIN
                 the folder with the programs of our last release; by default, they are built from the git history
"""
import functools
import os
import shutil
import subprocess
from pathlib import Path

import pytest
from tiers.environment import USER_VARIABLES

from . import options

SOURCE = Path(__file__).resolve().parents[2]
UNPACKED = SOURCE / "build-tools/debian"  # the packages that quickstart does not install
os.environ["PATH"] = f"{SOURCE}/build-tools/bin:{os.environ['PATH']}:/usr/sbin"


def _build(variable, *usual):
    if os.environ.get(variable):
        return Path(os.environ[variable]).resolve()
    return next((folder for folder in usual if (folder / "config.status").exists()), usual[-1])


BUILD = _build("BUILD_DIR", Path.cwd(), SOURCE / "build-check", SOURCE / "build")
SANITIZED = _build("SANITIZED_DIR", BUILD)


def run(*words, status=0, env=None, timeout=120, text=True, **settings):
    """Runs a command to its end and returns subprocess's result. status: the exit status that it must have; None: any.
    env adds to the environment. Without `input` or `stdin` the command reads nothing."""
    if "input" not in settings:
        settings.setdefault("stdin", subprocess.DEVNULL)
    words = [word if isinstance(word, bytes) else str(word) for word in words]
    done = subprocess.run(words, env={**os.environ, **(env or {})}, capture_output=True, timeout=timeout, text=text,
                          errors="replace" if text else None, check=False, **settings)
    check_output(done.stderr if text else done.stderr.decode(errors="replace"))
    if status is not None and done.returncode != status:
        pytest.fail(f"{words} ended with {done.returncode}, not {status}:\n{done.stdout[-3000:]}\n{done.stderr[-3000:]}")
    return done


def check_output(text):
    """Fails on the report of a sanitizer or an assertion."""
    for word in ("Sanitizer", "runtime error:", "Assertion"):
        if (at := text.find(word)) >= 0:
            pytest.fail(text[max(0, at - 500):at + 5000])


def built(path):
    """A program that the build makes for the tests, such as tests/bolt/bolt_tool."""
    assert (BUILD / path).exists(), f"run `make {path}` in {BUILD}"
    return BUILD / path


def installed(name):
    """A program of the system."""
    return shutil.which(name) or pytest.skip(f"{name} is not installed")


def node_modules():
    """The folder for NODE_PATH with npm's etcd3, which is installed in the build folder when it is first needed."""
    source, folder = SOURCE / "tests/interop/npm", BUILD / "npm"
    lock, stamp = (source / "package-lock.json").read_text(), folder / "installed"
    if not stamp.exists() or stamp.read_text() != lock:
        shutil.copytree(source, folder, dirs_exist_ok=True)
        download = run(installed("npm"), "ci", "--ignore-scripts", "--no-audit", "--no-fund", cwd=folder, env=USER_VARIABLES,
                       status=None, timeout=600)
        if download.returncode != 0:
            pytest.skip(f"npm cannot install etcd3: {download.stderr.strip()[:300]}")
        stamp.write_text(lock)
    return folder / "node_modules"


def need_root(purpose):
    if os.geteuid() != 0:
        pytest.skip(f"only root can {purpose}")


class Release:
    """The programs of one version: release.etcd, .etcdctl, .etcdutl, .etcdtop. They are looked for when they are used, and a
    test is skipped if they are missing. A test with a parameter that is not `in_check` belongs to the soak."""

    def __init__(self, name, find, ours=False, in_check=True):
        self.name, self._find, self.ours, self.in_check = name, find, ours, in_check

    def __repr__(self):
        return self.name

    @functools.cached_property
    def folder(self):
        return self._find()

    etcd = property(lambda self: self.folder / "etcd")
    etcdctl = property(lambda self: self.folder / "etcdctl")
    etcdutl = property(lambda self: self.folder / "etcdutl")
    etcdtop = property(lambda self: self.folder / "etcdtop")


def _optimized():
    for folder in _build("RELEASE_DIR", SOURCE / "build"), BUILD:
        if (folder / "etcd").exists() and "-fsanitize" not in (folder / "Makefile").read_text():
            return folder
    return pytest.skip("RELEASE_DIR names no build without sanitizers")


def _portable():
    folder = _optimized() / "portable"
    return folder if (folder / "etcdtop").exists() else pytest.skip("run `./quickstart portable`")


def _real(version, in_check=True):
    variable = f"ETCD{version.replace('.', '')}_BIN"

    def find():
        folder = Path(os.environ.get(variable) or SOURCE / f"build-etcd-{version}").resolve()
        if not (folder / "etcd").exists() or f"Version: {version}." not in run(folder / "etcd", "--version").stdout:
            pytest.skip(f"{variable} names no folder with etcd {version}")
        return folder
    return Release(f"etcd{version}", find, in_check=in_check)


def skip_unless_changed(*paths):
    """For a long search that has passed for the last release, and depends on nothing but these paths. The soak skips nothing."""
    if options.soak or not shutil.which("git"):
        return
    if run("git", "diff", "--quiet", LAST_RELEASE.name, "--", *paths, cwd=SOURCE, status=None).returncode == 0:
        pytest.skip("its inputs have not changed since the last release")


def _last_release(commit):
    def find():
        folder = os.environ.get("LAST_RELEASE_BIN") or run(SOURCE / "tests/harness/old_release.sh", commit, cwd=BUILD, env=USER_VARIABLES,
                                                           timeout=3600).stdout.strip()
        return Path(folder).resolve() if folder else pytest.skip(f"there is no git history with the release {commit}")
    return Release(commit, find, ours=True, in_check=False)


OURS = Release("ours", lambda: built("etcd").parent, ours=True)
OPTIMIZED = Release("optimized", _optimized, ours=True)
PORTABLE = Release("portable", _portable, ours=True)
# Members work beside the last release, and can go back to it. Of earlier ones, only the stored data counts: tests/release/samples.
LAST_VERSION, LAST_RELEASE = "0.8.0", _last_release("cae3bcd5")
ETCD34 = _real("3.4")
ETCD35 = _real("3.5")
ETCD36, ETCD37 = _real("3.6", in_check=False), _real("3.7", in_check=False)
