"""What the command line says about a run. conftest.py sets these values before it imports the tests."""
import itertools
import os
import time

import pytest

soak = False
seed = None
seconds = 60
keep = False
# Workers of xdist inherit it, so that they collect the same cases.
_NEW_SEED = int(os.environ.setdefault("TESTS_BEGAN_AT", str(int(time.time()))))


def scale(usual, *, in_soak):
    """A size, or a number of rounds."""
    return in_soak if soak else usual


def first_seed(usual=1):
    """Only --seed and --soak change it. A test prints it, so that a failure can be repeated."""
    chosen = seed if seed is not None else _NEW_SEED if soak else usual
    print(f"--seed={chosen}")
    return chosen


def seeds(usual, share=1):
    """Yields the seeds for a generator: the usual ones, or the one of --seed; in the soak, new ones for --seconds.
    The cases of one generator each take a `share` of that time."""
    assert "PYTEST_CURRENT_TEST" in os.environ, "in the soak these seeds have no end while no time passes: use each_seed"
    if not soak:
        yield from usual if seed is None else [seed]
        return
    end = time.monotonic() + seconds * share
    yield from itertools.takewhile(lambda _: time.monotonic() < end, itertools.count(first_seed()))


def each_seed(*usual):
    """Makes a case of a test for each `seed`: the usual ones; in the soak, a new one for every five of --seconds."""
    if soak:
        return pytest.mark.parametrize("seed", [(_NEW_SEED if seed is None else seed) + more for more in range(max(1, seconds // 5))])
    return pytest.mark.parametrize("seed", usual if seed is None else [seed])
