"""The examples of CONTRIBUTING.md work when they are put where it says.

That of a view is part of tests/unit/test_tui_browser, and that of a finding is quoted from the source (test_contributing.py)."""
import re
import shlex
import shutil
import textwrap

import pytest
from harness.guides import blocks_of
from harness.programs import BUILD, SOURCE, installed, run
from installation import OWN_MAKE

PAGE = "doc/CONTRIBUTING.md"


def examples(section):
    """The code in the numbered steps of a section."""
    text = (SOURCE / PAGE).read_text().split(f"## {section}\n")[1].split("\n## ")[0]
    return [textwrap.dedent(code) for code in re.findall(r"(?<=\n\n)((?: {7}.*\n)+)(?=\n)", text)]


class Copy:
    """A copy of the server's source."""

    def __init__(self, folder):
        self.folder = folder
        for part in "proto", "src", "server":
            shutil.copytree(SOURCE / part, folder / part, copy_function=shutil.copyfile,
                            ignore=shutil.ignore_patterns("tools", "*.o", "*.pb-c.*"))

    def insert(self, name, code, after=r"\Z"):
        path = self.folder / name
        text = path.read_text()
        at = re.search(after, text, re.S).end()
        path.write_text(text[:at] + code + text[at:])

    def compile(self, *names):
        protos = sorted(path.name for path in (self.folder / "proto").glob("*.proto"))
        run(installed("protoc-c"), "--c_out=.", *protos, cwd=self.folder / "proto")
        command = run("make", "-s", "--no-print-directory", "--eval", "compiler: ; $(info $(COMPILE))", "compiler", cwd=BUILD,
                      env=OWN_MAKE).stdout.splitlines()[0]
        own_headers = [f"-iquote{self.folder / part}" for part in ("src", "", "proto")]
        run(*shlex.split(command), *own_headers, "-Werror", "-fsyntax-only", *(self.folder / name for name in names), cwd=BUILD)


@pytest.fixture
def copy(tmp_path):
    return Copy(tmp_path)


def test_the_example_of_an_rpc_compiles(copy):
    rpc, messages, method, handler, operation, answer = examples("Adding an RPC")
    copy.insert("proto/usage.proto", rpc, after=r"service Space \{\n")
    copy.insert("proto/usage.proto", messages)
    copy.insert("src/api/methods.def", method)
    copy.insert("server/services/service_maintenance.c", handler, after=r"SERVICE_ASKS_NODE\(.*?\n")
    copy.insert("src/node/operations.def", operation)
    copy.insert("src/node/read.c", answer, after=r"serve_operation\(.*?switch .*?\n")
    copy.compile("src/api/method.c", "server/services/service_maintenance.c", "src/node/operation.c", "src/node/read.c")


def test_the_example_of_an_option_compiles(copy):
    row, = examples("Adding an option")
    copy.insert("server/options/options.h", "uint64_t max_widgets;\n", after=r"\nstruct options \{\n")
    copy.insert("server/options/options_table.c", row, after=r'\n(?=    NOT_IN_ETCD\()')
    copy.compile("server/options/options_table.c")


def test_the_example_of_a_process_test_passes(cluster):
    block, = blocks_of(PAGE, "python")
    defined = {}
    exec(block.commands, {}, defined)
    test, = defined.values()
    test(cluster)
