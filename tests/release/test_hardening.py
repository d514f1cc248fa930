"""The programs of a build without sanitizers have the protections of the compiler and the linker."""
import re

import pytest
from harness.programs import OPTIMIZED, installed, run
from installation import PROGRAMS

# Each protection, and the trace that it leaves in readelf's output.
TRACES = {
    "position independence": r"Type: +DYN",
    "stack protector": r"__stack_chk_fail",
    "FORTIFY_SOURCE": r"__(mem|str|v?s?n?printf)[a-z]*_chk",
    "read-only relocations": r"GNU_RELRO",
    "immediate binding": r"\(FLAGS\) +.*BIND_NOW",
    "a stack that cannot be executed": r"GNU_STACK.* RW +0x",
}


@pytest.mark.quick
@pytest.mark.parametrize("program", PROGRAMS)
def test_program_is_hardened(program):
    if "--disable-hardening" in run(OPTIMIZED.folder / "config.status", "--config").stdout:
        pytest.skip("the build was configured with --disable-hardening")
    described = run(installed("readelf"), "--wide", "--file-header", "--segments", "--dynamic", "--dyn-syms",
                    getattr(OPTIMIZED, program)).stdout
    assert [protection for protection, trace in TRACES.items() if not re.search(trace, described)] == []
    assert not re.search(r"LOAD.* RWE ", described)
