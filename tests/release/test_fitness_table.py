"""The manual shows the table of src/node/fitness.c."""
import re

import pytest
from harness.programs import SOURCE


def rows_of_the_code():
    for row in re.findall(r"^    ROW\((.*)\),$", (SOURCE / "src/node/fitness.c").read_text(), re.MULTILINE):
        aspect, state, *rights, transitions = map(str.strip, row.split(","))
        cells = aspect, state, *("yes" if right == "1" else "no" for right in rights), ", ".join(re.findall(r"_(\w+)", transitions))
        yield f"| {' | '.join(cells)} |".lower().replace("_", " ")


@pytest.mark.quick
def test_the_manual_has_the_states_of_the_code():
    assert "---|\n" + "\n".join(rows_of_the_code()) + "\n\n" in (SOURCE / "doc/healing.md").read_text()
