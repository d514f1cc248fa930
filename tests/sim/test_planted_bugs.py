"""The simulators find the known bugs of planted/ and its sibling folders."""
import re

import pytest
from harness.programs import SOURCE, built, run

pytestmark = pytest.mark.analysis

BUGS = [pytest.param(simulator, patch, id=patch.stem)
        for simulator, folder in (("planted-simulator", "planted"), ("planted-auth-simulator", "planted_auth"),
                                  ("planted-archive-simulator", "planted_archive"))
        for patch in sorted((SOURCE / "tests/sim" / folder).glob("*.patch"))]


@pytest.mark.timeout(1000)  # a change of the simulator can outdate the hint, and then the search takes minutes
@pytest.mark.parametrize("simulator, patch", BUGS)
def test_the_simulator_finds_a_known_bug(simulator, patch):
    run(SOURCE / "tests/sim/planted/run", built(f"tests/sim/{simulator}"), patch.parent, 1000, 1, 1, patch.stem,
        env={"HINTS": "1"}, timeout=None)


def test_a_search_that_is_ended_has_found_nothing(tmp_path):
    simulator, folder = tmp_path / "simulator", SOURCE / "tests/sim/planted"
    simulator.write_text("#!/bin/sh\nkill $$\n")
    simulator.chmod(0o755)
    assert "MISSED" in run(folder / "run", simulator, folder, 1, 1, 1, "events-lost-at-compaction", status=None).stdout


@pytest.mark.parametrize("patch", sorted((SOURCE / "tests/sim/planted_healing").glob("*.patch")), ids=lambda patch: patch.stem)
def test_the_tests_of_healing_find_a_known_bug(patch):
    done = run(built("tests/sim/planted-healing-simulator"), env={"SIM_PLANT": patch.stem, "ASAN_OPTIONS": "detect_leaks=0"}, status=None)
    assert "[  FAILED  ]" in done.stdout + done.stderr


def test_a_failing_seed_shrinks_to_half_of_its_choices_and_fails_in_the_same_way():
    done = run(built("tests/sim/planted-simulator"), 1, 1000, 1, env={"SIM_PLANT": "events-lost-at-compaction"}, status=1)
    said = done.stdout + done.stderr
    left, all_choices = map(int, re.search(r"still fails with (\d+) of its (\d+) choices", said).groups())
    assert 2 * left <= all_choices
    violation = re.search(r"^seed \d+: t=[0-9.]+ s: ([a-z ]+)", said, re.M)[1]
    assert re.search(rf"^ .*t=.*{violation}", said.partition("still fails with")[2], re.M)
