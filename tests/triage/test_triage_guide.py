"""doc/triage.md names the test that causes each fault. A unit test checks that it has a row for every rule."""
import re
from pathlib import Path

import pytest
from harness.programs import SOURCE


@pytest.mark.quick
def test_the_guide_names_tests_that_exist():
    table = (SOURCE / "doc/triage.md").read_text().split("| caused by |\n")[1].split("\n\n")[0].splitlines()[1:]
    named = {name for row in table for name in row.split(" | ")[-1].removesuffix(" |").split(", ")}
    sources = "".join(path.read_text() for path in Path(__file__).parent.glob("test_*.py"))
    here = set(re.findall(r"^def test_(\w+)", sources, re.M))
    assert {name for name in named - here if not (SOURCE / name).is_file()} == {"the unit test"}
