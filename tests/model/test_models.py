"""Spin searches each model exhaustively within its bounds, and finds the known bugs within the same bounds.

A bug is a switch in the model: read-ignores-announced is `#ifdef READ_IGNORES_ANNOUNCED`. To see the steps that lead to a
failure, run pytest with --basetemp=FOLDER, and then the `spin -t` command of the report.
"""
import re
import resource
import shutil
from dataclasses import dataclass
from pathlib import Path

import pytest
from harness.programs import installed, run

pytestmark = pytest.mark.analysis

HERE = Path(__file__).parent
MEGABYTES = 4000
SOAK = {"soak": True, "optimization": "-O2"}


@dataclass(frozen=True)
class Search:
    model: str
    bounds: str
    bugs: str = ""
    optimization: str = "-O0"  # a small search takes less time than the compiler
    soak: bool = False

    def case(self, *bug):
        name = "-".join((self.model, *(bug or self.bounds.lower().replace("=", "").split())))
        return pytest.param(self, *bug, id=name, marks=[pytest.mark.soak] if self.soak else [])


SEARCHES = [
    Search("shortcuts", "VOTERS=3 TERMS=2 ENTRIES=2",
           "announced-before-the-disk follower-commits-before-its-disk follower-commits-what-it-has read-ignores-announced "
           "round-confirms-later-reads", optimization="-O1"),
    Search("shortcuts", "VOTERS=5 TERMS=2 ENTRIES=1 CANDIDATES=2", "two-of-many-voters-decide", optimization="-O1"),
    Search("proposals", "VOTERS=3 TERMS=2 ENTRIES=3 EPOCHS=1 OTHER_WRITES=0 PROPOSER=1",
           "late-proposal-appended proposal-repeated-at-election proposal-repeated-at-reconnection "
           "proposal-repeated-after-snapshot held-proposals-kept proposal-delivered-twice"),
    Search("leases", "VOTERS=3 TERMS=2 ENTRIES=2 TTL=2 ELECTION=2",
           "lease-renewed-without-leading new-leader-does-not-extend-leases etcd-leader-replaced-at-once "
           "renewal-shortens-lease renewal-trusts-recent-round"),
    Search("healing", "VOTERS=3 TERMS=2 ENTRIES=1 LOSSES=1 ONLY_SAFETY",
           "lost-log-only-logged healing-forgotten-by-restart healing-trusts-any-leader healing-asks-only-some "
           "healing-votes-below-floor"),
    Search("healing", "VOTERS=3 TERMS=2 ENTRIES=0 LOSSES=2", optimization="-O1"),
    Search("healing", "VOTERS=2 TERMS=2 ENTRIES=1 LOSSES=2", "healing-keeps-its-floor"),
    Search("healing", "VOTERS=3 TERMS=2 ENTRIES=2 REPAIRS VICTIMS=2",
           "repair-ahead-of-the-log repair-takes-uncommitted repair-votes-by-feigned-log unfit-never-leads"),

    Search("shortcuts", "VOTERS=3 TERMS=3 ENTRIES=1", **SOAK),
    Search("proposals", "VOTERS=3 TERMS=3 ENTRIES=3 EPOCHS=1 OTHER_WRITES=1 PROPOSER=1", **SOAK),
    Search("leases", "VOTERS=3 TERMS=3 ENTRIES=2 TTL=2 ELECTION=2", **SOAK),
    Search("healing", "VOTERS=3 TERMS=3 ENTRIES=1 LOSSES=1 ONLY_SAFETY", **SOAK),
    Search("healing", "VOTERS=3 TERMS=2 ENTRIES=1 LOSSES=2", **SOAK),
    Search("healing", "VOTERS=5 TERMS=2 ENTRIES=0 LOSSES=1 VICTIMS=2 CANDIDATES=5 ONLY_SAFETY", "healing-keeps-the-leader", **SOAK),
]


def switch(bug):
    return bug.upper().replace("-", "_")


def processor_seconds():
    return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])


def verify(search, folder, optimization, *switches):
    """Returns the verifier's report, and the command that replays a failure."""
    # -o3: a statement that Spin merges with another is not reported as unreached.
    spin = [installed("spin"), "-o3", *(f"-D{word}" for word in (*search.bounds.split(), *switches))]
    model = f"{search.model}.pml"
    for name in "raft.pml", model:
        shutil.copy(HERE / name, folder)
    run(*spin, "-a", model, cwd=folder)
    # Every step touches shared variables, so partial order reduction has nothing to gain.
    run("cc", optimization, "-w", "-DSAFETY", "-DNOREDUCE", "-DNOCOMP", f"-DMEMLIM={MEGABYTES}", "-o", "pan", "pan.c", cwd=folder)
    depth_and_table = ("-m2000000", "-w24") if search.soak else ("-m50000", "-w20")
    report = run("./pan", "-E", *depth_and_table, cwd=folder, timeout=None).stdout
    return report, f"cd {folder} && {' '.join(spin)} -t -p {model}"


def missed_goals(report):
    """Spin lists the statements that it has not reached, and a goal is a printf."""
    return re.findall(r"printf\('(.*)'\)", report)


@pytest.mark.parametrize("search", [search.case() for search in SEARCHES])
def test_the_model_holds_in_every_state(search, tmp_path):
    began = processor_seconds()
    report, replay = verify(search, tmp_path, search.optimization)
    assert "errors: 0" in report, f"{replay}\n{report}"
    assert "Full statespace search" in report
    assert not re.search("Search not completed|depth too small|MEMLIM|out of memory", report), report
    assert not missed_goals(report)
    states = int(float(re.search(r"(\S+) states, stored", report)[1]))
    print(f"\n{search.model} {search.bounds}: {states:,} states, {processor_seconds() - began:.1f} s", end=" ")


@pytest.mark.parametrize("search, bug", [search.case(bug) for search in SEARCHES for bug in search.bugs.split()])
def test_the_model_finds_a_known_bug(search, bug, tmp_path):
    report, _ = verify(search, tmp_path, "-O1" if search.soak else "-O0", switch(bug))
    assert re.search(r"pan:1: assertion violated (?!- invalid array index)", report), report


def test_a_model_that_cannot_elect_misses_a_goal(tmp_path):
    report, _ = verify(Search("leases", "VOTERS=3 TERMS=1 ENTRIES=2 TTL=2 ELECTION=2"), tmp_path, "-O0")
    assert "a later leader revokes the lease" in missed_goals(report)


def test_every_bug_in_the_models_is_looked_for():
    settings = {"SLOW_DISK", "ONLY_SAFETY", "ROOM", "CANDIDATES", "VICTIMS", "REPAIRS"}
    switches = {name for model in HERE.glob("*.pml") for name in re.findall(r"^#ifn?def (\w+)", model.read_text(), re.M)}
    assert switches - settings == {switch(bug) for search in SEARCHES for bug in search.bugs.split()}
