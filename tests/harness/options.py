"""What the command line says about a run. conftest.py sets these values before it imports the tests."""
import itertools
import time

soak = False
seed = None
seconds = 60
keep = False


def scale(usual, *, in_soak):
    """A size, or a number of rounds."""
    return in_soak if soak else usual


def first_seed(usual=1):
    """Only --seed and --soak change it. A test prints it, so that a failure can be repeated."""
    chosen = seed if seed is not None else int(time.time()) if soak else usual
    print(f"--seed={chosen}")
    return chosen


def seeds(usual, share=1):
    """Yields the seeds for a generator: the usual ones, or the one of --seed; in the soak, new ones for --seconds.
    The cases of one generator each take a `share` of that time."""
    if not soak:
        yield from usual if seed is None else [seed]
        return
    end = time.monotonic() + seconds * share
    yield from itertools.takewhile(lambda _: time.monotonic() < end, itertools.count(first_seed()))
