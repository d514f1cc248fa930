"""The package has one name and one version, its notices fit what is linked, and its tarball is complete."""
import os
import re
import shutil

import pytest
from harness.programs import BUILD, LAST_VERSION, SOURCE, built, run
from installation import NAME, OWN_MAKE, PROGRAMS, VERSION, make, noticed_libraries, shared_libraries, take_first_steps

# What a build with the system's libraries may lack, compile in, load on demand, or reach only through another library.
NOT_ALWAYS_SHARED = {"libjemalloc", "libllhttp", "uthash.h", "libzstd", "libtinfo", "libarchive", "liblzma", "libbz2", "liblz4", "libnettle"}


@pytest.mark.quick
@pytest.mark.parametrize("program", PROGRAMS)
def test_version_ends_with_the_release(program):
    lines = run(built(program), "--version").stdout.splitlines()
    assert re.fullmatch(rf"{program} [Vv]ersion: 3\.\d+\.\d+", lines[0])
    assert lines[-1] in (f"{NAME} {VERSION}", f"{NAME} release: {VERSION}")


@pytest.mark.quick
@pytest.mark.parametrize("program", ["etcdctl", "etcdutl"])
def test_version_command_prints_only_the_lines_of_etcd(program):
    assert re.fullmatch(rf"{program} version: 3\.\d+\.\d+\nAPI version: 3\.\d+\n", run(built(program), "version").stdout)


@pytest.mark.quick
def test_readme_and_news_begin_with_this_release():
    assert (SOURCE / "README").read_text().startswith(f"{NAME} {VERSION}:")
    assert re.search(r"^(\S+).*\n=+$", (SOURCE / "NEWS").read_text(), re.M)[1] == VERSION


@pytest.mark.quick
def test_the_tests_know_the_last_release():
    assert LAST_VERSION in re.findall(r"^(\S+).*\n=+$", (SOURCE / "NEWS").read_text(), re.M)[:2]


@pytest.mark.quick
@pytest.mark.parametrize("program", PROGRAMS)
def test_notice_lists_the_linked_libraries(program):
    linked, noticed = shared_libraries(built(program)), set(noticed_libraries(program))
    assert noticed - NOT_ALWAYS_SHARED <= linked <= noticed


@pytest.mark.quick
@pytest.mark.parametrize("program", PROGRAMS)
def test_terms_of_a_program_name_the_copyleft_of_its_libraries(program):
    terms = re.search(rf"^    {program} +(.*(\n {{8,}}.*)*)", (SOURCE / "NOTICE").read_text(), re.M)[1]
    licences = {licence.split("-")[0] for licence, _ in noticed_libraries(program).values()}
    assert ("GNU General Public" in terms) == ("GPL" in licences)
    assert ("GNU Lesser General Public" in terms) == ("LGPL" in licences)


def test_tarball_has_the_files_of_the_repository_and_of_autoreconf_and_no_others(sandbox):
    """With an index of the test's own, git does not know two files: one in a distributed folder, one that a pattern finds.
    In a tarball, MANIFEST is what git listed when the tarball was made."""
    strays, index, folder = [], {"GIT_INDEX_FILE": str(sandbox.path("index"))}, sandbox.path("dist")
    if (SOURCE / ".git").exists():
        strays = ["packaging/debian/not-installed", "tests/conftest.py"]
        shutil.copy(SOURCE / run("git", "rev-parse", "--git-path", "index", cwd=SOURCE).stdout.strip(), sandbox.path("index"))
        run("git", "update-index", "--force-remove", *strays, cwd=SOURCE, env=index)
    elif not (SOURCE / "MANIFEST").exists():
        pytest.skip("this is neither a clone nor a tarball of `make dist`")
    said = run("make", "-s", "distdir", f"distdir={folder}", cwd=BUILD, env=OWN_MAKE | index, timeout=3600).stderr
    for name in strays:
        assert not (folder / name).exists()
        assert f"{name} is left out" in said
    tracked = (folder / "MANIFEST").read_text().splitlines()
    assert "configure.ac" in tracked
    generated = "configure", "Makefile.in", "aclocal.m4", "config.h.in", "build-aux/install-sh"
    missing = [name for name in (*tracked, *generated) if not (folder / name).exists()]
    assert not missing, f"add these to a module.am: {' '.join(missing)}"


@pytest.mark.soak
@pytest.mark.parametrize("variable", ["CPPFLAGS", "CFLAGS"])
def test_assertions_stay_on_with_ndebug(sandbox, variable):
    said = run(SOURCE / "configure", "--quiet", f"{variable}=-DNDEBUG", cwd=sandbox.folder, timeout=600).stderr
    make("src/base/buf.o", folder=sandbox.folder)
    assert "__assert_fail" in run("nm", sandbox.path("src/base/buf.o")).stdout
    assert "NDEBUG is ignored" in said


@pytest.mark.soak
def test_clone_builds_with_quickstart(sandbox):
    if not (SOURCE / ".git").exists():
        pytest.skip("this is no clone")
    clone = sandbox.path("clone")
    run("git", "clone", "--quiet", SOURCE, clone)
    run("./quickstart", "build", cwd=clone, env=OWN_MAKE, timeout=3600)
    take_first_steps(sandbox, clone / "build")


@pytest.mark.soak
def test_tarball_builds_and_installs(sandbox):
    make("dist")
    run("tar", "-xf", BUILD / f"{NAME}-{VERSION}.tar.xz", cwd=sandbox.folder)
    source = sandbox.path(f"{NAME}-{VERSION}")
    run("./configure", "--quiet", "CFLAGS=-O0", f"--prefix={sandbox.path('installed')}", cwd=source, timeout=600)
    make(f"-j{os.cpu_count()}", "install", folder=source)
    take_first_steps(sandbox, sandbox.path("installed/bin"))
    assert {page.stem for page in sandbox.folder.glob("installed/share/man/man1/*.1")} >= set(PROGRAMS)
    assert {unit.stem for unit in sandbox.folder.glob("installed/lib/systemd/system/*.service")} >= {"etcd", "etcd-grpc-proxy"}
