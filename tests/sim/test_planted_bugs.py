"""The simulators find the known bugs of planted/ and its sibling folders."""
import re

import pytest
from harness.programs import SOURCE, built, run, skip_unless_changed

pytestmark = pytest.mark.analysis

BUGS = [pytest.param(simulator, patch, id=patch.stem)
        for simulator, folder in (("planted-simulator", "planted"), ("planted-auth-simulator", "planted_auth"),
                                  ("planted-archive-simulator", "planted_archive"))
        for patch in sorted((SOURCE / "tests/sim" / folder).glob("*.patch"))]


@pytest.fixture(scope="module", autouse=True)
def inputs():
    skip_unless_changed("proto", "src", ":!src/tools", "tests/sim")


@pytest.mark.parametrize("simulator, patch", BUGS)
def test_the_simulator_finds_a_known_bug(simulator, patch):
    run(SOURCE / "tests/sim/planted/run", built(f"tests/sim/{simulator}"), patch.parent, 1000, 1, 1, patch.stem,
        env={"KNOWN_SEEDS": "only"}, timeout=None)


def test_a_stale_seed_fails_at_once_and_is_renewed_on_request(tmp_path):
    simulator = tmp_path / "simulator"
    simulator.write_text('#!/bin/sh\n[ "$2" = 1 ] || { echo "seed 7 fails"; exit 1; }\n')  # only a search finds the bug
    simulator.chmod(0o755)
    (tmp_path / "bug.patch").touch()
    (tmp_path / "seeds").write_text("bug 3\nother 4\n")
    command = SOURCE / "tests/sim/planted/run", simulator, tmp_path, 1000, 1, 1, "bug"
    assert "make planted-seeds" in run(*command, env={"KNOWN_SEEDS": "only"}, status=123).stdout
    run(*command, env={"KNOWN_SEEDS": "renew"})
    assert (tmp_path / "seeds").read_text() == "bug 7\nother 4\n"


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
