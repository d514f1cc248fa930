"""What configure refuses, and what it leaves out."""
import re

import pytest
from harness.programs import SOURCE, installed, run


def configure(sandbox, *options, **arguments):
    return run(SOURCE / "configure", "--quiet", *options, cwd=sandbox.folder, **arguments)


@pytest.mark.parametrize("macros, cause, alternative", [
    ("-U__BYTE_ORDER__ -D__BYTE_ORDER__=__ORDER_BIG_ENDIAN__", "big-endian", "etcd itself"),
    ("-U__linux__", "only Linux", "quickstart lab"),
    ("-U__SIZEOF_POINTER__ -D__SIZEOF_POINTER__=4", "32-bit", "quickstart lab"),
    ("-include ./other_library.h", "musl", "quickstart portable"),
])
def test_a_system_that_cannot_work_is_refused_in_one_line(sandbox, macros, cause, alternative):
    sandbox.path("other_library.h").write_text("#include <features.h>\n#undef __GLIBC__\n")
    line, = configure(sandbox, f"CPPFLAGS={macros}", status=1).stderr.splitlines()
    assert cause in line and alternative in line


def test_an_old_library_is_refused_in_one_line(sandbox):
    sandbox.path("openssl.pc").write_text("Name: OpenSSL\nDescription: old\nVersion: 1.1.1w\n")
    line, = configure(sandbox, f"PKG_CONFIG_PATH={sandbox.folder}", "--disable-hardening", status=1).stderr.splitlines()
    assert "openssl >= 3.0 (found 1.1.1w)" in line and "make release" in line


def test_all_missing_libraries_are_named_as_packages(sandbox):
    said = configure(sandbox, f"PKG_CONFIG_LIBDIR={sandbox.folder}", "PKG_CONFIG_PATH=", "--disable-hardening", status=1).stderr
    assert re.search(r"apt-get install libuv1-dev .* libssl-dev .* libreadline-dev ", said)
    assert re.search(r"dnf install libuv-devel .* openssl-devel .* readline-devel ", said)


def test_the_tools_can_be_built_alone(sandbox):
    configure(sandbox, "--disable-server", "--without-wasm", "--disable-hardening", "--disable-dependency-tracking")
    programs = run("make", "-s", "--eval=show: ; @echo $(bin_PROGRAMS) $(SECCOMP_LIBS) $(JEMALLOC_LIBS)", "show", cwd=sandbox.folder)
    assert programs.stdout.split() == ["etcdctl", "etcdutl", "etcdtop"]


@pytest.mark.parametrize("options", [[], ["--enable-werror"]], ids=["default", "asked for"])
def test_warnings_are_errors_only_on_request(sandbox, options):
    configure(sandbox, "--without-wasm", "--disable-hardening", "--disable-dependency-tracking", *options)
    settings = [line for line in sandbox.path("Makefile").read_text().splitlines() if "WARNING_CFLAGS" in line and not line.startswith("#")]
    assert any("-Werror" in line for line in settings) == bool(options)


@pytest.mark.parametrize("expression", ["b ? *p + 1 : 1", "b ? y ^ *p : y", "(y & 1) == 0 ? y : *p | y", "(b ? *p : 0) + 1", "b ? *p : y"])
def test_the_check_of_the_compiler_names_exactly_the_code_that_crashes(sandbox, expression):
    """With a sound compiler, such as Debian 12's, none does."""
    compiler, source = installed("cc"), sandbox.path("example.c")
    source.write_text(f"int suspect(_Bool b, int *p, int y) {{ return {expression}; }}\nint main(void) {{ suspect(0, 0, 2); }}\n")
    run(compiler, source, cwd=sandbox.folder)
    crashes = run(sandbox.path("a.out"), status=None).returncode != 0
    said = run(SOURCE / "packaging/miscompiled.sh", compiler, input=f"{source}\n", status=int(crashes)).stderr
    assert ("example.c: suspect:" in said) == crashes
