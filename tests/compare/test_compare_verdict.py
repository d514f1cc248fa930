"""The figures that `make compare` takes from a client's output, and its judgment of them."""
import pytest

from .verdict import figures_of, judge, read_streams


def test_only_the_measured_time_counts_and_a_silence_at_its_end_is_a_failure():
    lines = "put failed 0 9", "put ok 10 11", "put failed 11 14", "put ok 14 15", "put lost-lease 15 15", "get ok 20 21", "put ok 15 31"
    assert figures_of(read_streams(lines)["put"], 10, 30) == {"failed %": 18000 / 201, "outage s": 15, "p99 s": 15, "calls/s": 0.1,
                                                              "lost leases": 1, "ended watches": 0, "wrong answers": 0}


@pytest.mark.parametrize("name, ours, control, verdict", [
    ("calls/s", 100, 1000, "worse"), ("calls/s", 950, 1000, "equal"), ("outage s", 1, 29, "better"), ("lost leases", 1, 0, "worse")])
def test_a_difference_counts_beyond_its_tolerance(name, ours, control, verdict):
    assert judge(name, ours, control) == verdict
