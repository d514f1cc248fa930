"""The figures of one stream of calls, and which differences between two runs matter."""
import collections
import itertools
from collections.abc import Iterable
from typing import NamedTuple

Figures = dict[str, float]
PERIOD = 0.1  # of the clients' calls
UNANSWERED = 6  # seconds of silence at the end that count as a failed call; no client pauses so long
SLOWEST = 3  # calls that the percentile always leaves out: each of a run's events may stall one, which "outage s" measures


class Tolerance(NamedTuple):
    """Two figures are equal unless the larger exceeds the smaller times `factor`, plus `margin`."""
    factor: float
    margin: float
    more_is_better: bool = False


# To check these, compare a build with itself: it must show no loss.
TOLERANCES = {"failed %": Tolerance(1.5, 3), "outage s": Tolerance(1.5, 1.5), "recovery s": Tolerance(1, 2),
              "p99 s": Tolerance(1.5, 0.5), "calls/s": Tolerance(1.2, 0.2, more_is_better=True), "lost leases": Tolerance(1, 0),
              "ended watches": Tolerance(1, 0), "wrong answers": Tolerance(1, 0)}


class Call(NamedTuple):
    outcome: str
    began: float
    ended: float


def _calls_due(calls: Iterable[Call]) -> float:
    """A call stands for all that were due while it lasted. Otherwise a quick refusal would look worse than a timeout."""
    return sum(max(1, (call.ended - call.began) / PERIOD) for call in calls)


def figures_of(calls: list[Call], start: float, end: float, faults_end: float | None = None) -> Figures:
    calls = [call for call in calls if start <= call.ended <= end]
    silent_since = max((call.ended for call in calls), default=start)
    unanswered = end - silent_since if end - silent_since >= UNANSWERED else 0
    if unanswered:
        calls.append(Call("failed", silent_since, end))
    counts = collections.Counter(call.outcome for call in calls)
    successes = sorted(call.ended for call in calls if call.outcome == "ok")
    durations = sorted(call.ended - call.began for call in calls)
    rank = max(0, min(len(calls) * 99 // 100, len(calls) - 1 - SLOWEST))
    recovery = 0 if faults_end is None else next((at for at in successes if at >= faults_end), end) - faults_end
    return {"failed %": 100 * _calls_due(call for call in calls if call.outcome == "failed") / max(_calls_due(calls), 1),
            "outage s": max(later - earlier for earlier, later in itertools.pairwise([start, *successes, end])),
            "recovery s": recovery, "p99 s": max(durations[rank], unanswered), "calls/s": counts["ok"] / (end - start),
            "lost leases": counts["lost-lease"], "ended watches": counts["ended-watch"], "wrong answers": counts["wrong"],
            "unanswered s": unanswered}


def read_streams(lines: Iterable[str]) -> dict[str, list[Call]]:
    """Each line is "STREAM OUTCOME BEGAN ENDED"."""
    streams = collections.defaultdict(list)
    for stream, outcome, began, ended in map(str.split, lines):
        streams[stream].append(Call(outcome, float(began), float(ended)))
    return streams


def judge(name: str, ours: float, control: float) -> str:
    tolerance = TOLERANCES[name]
    if max(ours, control) <= min(ours, control) * tolerance.factor + tolerance.margin:
        return "equal"
    return "better" if (ours > control) == tolerance.more_is_better else "worse"


def pair_up(ours: Figures, control: Figures) -> dict[str, tuple[float, float]]:
    """Both values of each comparable figure. A server that serves fewer calls has fewer to delay, and a watch that has not resumed
    cannot have ended yet."""
    pairs = {name: (ours[name], control[name]) for name in TOLERANCES}
    is_unserved = 0 in pairs["calls/s"]
    if is_unserved or any(judge(name, *pairs[name]) != "equal" for name in ("failed %", "outage s", "calls/s")):
        del pairs["p99 s"]
    if is_unserved or ours["unanswered s"] or control["unanswered s"]:
        del pairs["ended watches"]
    return pairs
