"""The figures that `make compare` takes from a client's output, and its judgment of them."""
import pytest

from .verdict import Call, figures_of, judge, pair_up, read_streams


def test_only_the_measured_time_counts_and_a_silence_at_its_end_is_a_failure():
    lines = "put failed 0 9", "put ok 10 11", "put failed 11 14", "put ok 14 15", "put lost-lease 15 15", "get ok 20 21", "put ok 15 31"
    assert figures_of(read_streams(lines)["put"], 10, 30) == {"failed %": 18000 / 201, "outage s": 15, "p99 s": 15, "calls/s": 0.1,
                                                              "recovery s": 0, "lost leases": 1, "ended watches": 0, "wrong answers": 0,
                                                              "unanswered s": 15}


def test_a_late_return_is_a_loss_however_long_the_fault_was():
    prompt, late = (figures_of([Call("ok", 4, 5), Call("ok", at, at)], 0, 75, faults_end=65) for at in (65.5, 68))
    assert judge("outage s", *pair_up(late, prompt)["outage s"]) == "equal"
    assert judge("recovery s", *pair_up(late, prompt)["recovery s"]) == "worse"


@pytest.mark.parametrize("name, ours, control, verdict", [
    ("calls/s", 100, 1000, "worse"), ("calls/s", 950, 1000, "equal"), ("outage s", 1, 29, "better"), ("lost leases", 1, 0, "worse")])
def test_a_difference_counts_beyond_its_tolerance(name, ours, control, verdict):
    assert judge(name, ours, control) == verdict


def steady(count, duration, outcome="ok"):
    return [Call(outcome, 30 * number / count - duration, 30 * number / count) for number in range(count)]


@pytest.mark.parametrize("count", [90, 197, 198, 290])
def test_the_percentile_does_not_depend_on_how_many_calls_surround_a_stall(count):
    assert figures_of(steady(count, 0) + steady(2, 5), 0, 30)["p99 s"] == 0
    assert figures_of(steady(count, 0) + steady(5, 5), 0, 30)["p99 s"] == 5


def test_quick_refusals_are_not_a_better_latency():
    slow, fast, dead = (figures_of(calls, 0, 30) for calls in (steady(30, 1), steady(30, 0), steady(30, 0, "failed")))
    assert judge("p99 s", *pair_up(slow, fast)["p99 s"]) == "worse"
    assert not {"p99 s", "ended watches"} & pair_up(slow, dead).keys()
    assert "p99 s" not in pair_up(slow, figures_of(steady(15, 0), 0, 30))


def test_a_watch_that_hangs_is_not_better_than_one_that_ended():
    ended = figures_of([*steady(30, 0), Call("ended-watch", 9, 9)], 0, 30)
    assert pair_up(ended, figures_of(steady(30, 0), 0, 30))["ended watches"] == (1, 0)
    assert "ended watches" not in pair_up(ended, figures_of(steady(30, 0)[:9], 0, 30))
