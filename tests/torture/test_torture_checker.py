"""Each check fails on a small history that breaks its promise, and passes on the nearest one that keeps it."""
import pytest
from harness.programs import ETCD35, OURS

from . import history, schedule
from .checker import check
from .history import Batch, Call, Calm, Change, Event, Exit, Hash, LeaseCall, Outage, Report, Request, Rules, Status, Version, Watch
from .limits import is_resumable, limits_of

pytestmark = pytest.mark.quick

RULES = Rules(election_timeout=1)
ONE, TWO = Version("a", "1", 0, 2, 2, 1), Version("a", "2", 0, 2, 3, 2)
HELD = Version("lock", "1", 7, 2, 2, 1)


def failed(*records, rules=RULES):
    return {finding.check for finding in check([rules, *records])}


def put(id, began, revision, found=None, key="a", lease=0, guard=None, **fields):
    return Call(id, "m1", Request(key, (Change(key, str(id), lease),), guard), began, began + 1, revision, found, **fields)


def get(began, revision, found, serializable=False):
    return Call(99, "m2", Request("a", serializable=serializable), began, began + 1, revision, found)


def event(version):
    return Event(version.modified, version.key, version)


def watch(*events, at=100, prefix="", start=2):
    """One response for each event."""
    events = [one if isinstance(one, Event) else event(one) for one in events]
    return Watch("m1", prefix, start, [Batch(at, one.revision, (one,)) for one in events])


TWO_PUTS = put(1, 0, 2), put(2, 2, 3, ONE), watch(ONE, TWO)


@pytest.mark.parametrize("revision", [2, None], ids=["answered", "unanswered"])
def test_a_write_that_is_applied_twice_is_found(revision):
    records = put(1, 0, revision), watch(ONE, TWO._replace(value="1"))
    assert failed(*records) == {"at_most_once"}


def test_a_failed_write_may_be_applied_however_late_unless_it_was_refused():
    assert failed(put(1, 0, None)) == set()
    assert failed(put(1, 50, 2), put(2, 0, None), watch(ONE, TWO)) == set()
    assert failed(put(1, 0, None, is_refused=True), watch(ONE)) == {"at_most_once"}


def test_a_value_that_nobody_has_written_is_found():
    assert failed(watch(ONE)) == {"at_most_once"}


def test_a_stale_read_is_found_unless_it_overlaps_the_write_or_is_serializable():
    assert failed(*TWO_PUTS, get(3.1, 2, ONE)) == {"linearizable"}
    assert failed(*TWO_PUTS, get(2.9, 2, ONE)) == set()
    assert failed(*TWO_PUTS, get(3.1, 2, ONE, serializable=True)) == set()


def test_a_read_must_not_go_behind_an_event():
    assert failed(put(1, 0, 2), put(2, 2, None), watch(ONE, TWO, at=5), get(6, 2, ONE)) == {"linearizable"}


@pytest.mark.parametrize("found", [ONE, None, TWO._replace(number=1)])
def test_an_answer_must_be_right_at_its_revision(found):
    assert failed(*TWO_PUTS, get(4, 3, found)) == {"linearizable"}


def test_writes_in_the_wrong_order_are_found():
    assert failed(put(1, 2, None), put(2, 0, 3, ONE), watch(ONE, TWO)) == {"linearizable"}


def test_a_lost_write_is_found():
    assert failed(put(1, 0, None), put(2, 0, 2), watch(ONE)) == {"linearizable"}
    assert failed(put(1, 0, 2), put(2, 2, 3, ONE), watch(ONE), Hash("m1", 2, 5)) == {"linearizable"}


def test_two_increments_from_one_value_are_found():
    assert failed(put(1, 0, 2, guard=0), put(2, 0, 2, ONE, guard=0), watch(ONE)) == set()
    assert failed(put(1, 0, 2, guard=0), put(2, 0, 3, ONE, guard=0), watch(ONE, TWO)) == {"linearizable"}


@pytest.mark.parametrize("events", [[TWO], [ONE, ONE, TWO], [TWO, ONE], [ONE, TWO._replace(number=7)]],
                         ids=["lost", "repeated", "reordered", "changed"])
@pytest.mark.parametrize("prefix", ["", "a"])
def test_a_wrong_watch_is_found(events, prefix):
    assert failed(*TWO_PUTS, watch(ONE, TWO, prefix=prefix), watch(TWO, prefix=prefix, start=3)) == set()
    assert failed(*TWO_PUTS, watch(*events, prefix=prefix)) == {"watches"}


def test_a_revision_that_every_watch_has_left_out_is_found():
    assert failed(put(2, 0, None), watch(TWO)) == {"watches"}


def test_progress_before_its_events_is_found():
    assert failed(*TWO_PUTS, Watch("m1", "b", 2, [Batch(9, 3, ())])) == set()
    assert failed(*TWO_PUTS, Watch("m1", "a", 2, [Batch(9, 3, ())])) == {"watches"}


def test_a_header_that_is_ahead_of_unsent_events_is_found():
    ahead = Batch(9, 3, (event(ONE),))
    assert failed(*TWO_PUTS, Watch("m1", "a", 2, [ahead])) == {"watch_headers"}
    assert failed(*TWO_PUTS, Watch("m1", "a", 2, [ahead._replace(is_resumable=False)])) == set()

    other_key = put(1, 0, 2), put(2, 2, 3, key="b"), watch(ONE, Version("b", "2", 0, 3, 3, 1))
    assert failed(*other_key, Watch("m1", "a", 2, [ahead])) == set()


def test_a_header_that_is_behind_its_events_is_found():
    assert failed(*TWO_PUTS, Watch("m1", "a", 2, [Batch(9, 2, (event(ONE), event(TWO)))])) == {"watch_headers"}


def test_only_other_releases_may_send_a_header_ahead():
    def held_to_header(revisions):
        events = [Event(revision, key, None) for revision in range(revisions) for key in "ab"]
        return {release for release in (OURS, ETCD35) if is_resumable(events, limits_of(release))}
    assert held_to_header(0) == {OURS, ETCD35}
    assert held_to_header(999) == {OURS, ETCD35}
    assert held_to_header(1000) == {OURS}


def locked(seen_gone_at):
    """The lease is confirmed until 8 s, and the last renewal has no answer."""
    return (LeaseCall("grant", 7, "m1", 0, 0.1, 3), put(1, 0.1, 2, key="lock", lease=7), LeaseCall("renew", 7, "m1", 5, 5.5, 3),
            LeaseCall("renew", 7, "m1", 6, 7, None), watch(HELD, Event(3, "lock", None), at=seen_gone_at))


def test_a_lease_that_ends_early_is_found_unless_it_was_revoked():
    assert failed(*locked(8.1)) == set()
    assert failed(*locked(7.9)) == {"leases"}
    assert failed(*locked(9), get(6.9, 3, None)) == {"leases"}
    assert failed(*locked(9), LeaseCall("renew", 7, "m2", 7, 7.9, 0)) == {"leases"}
    assert failed(*locked(7.9), LeaseCall("revoke", 7, "m1", 7.8, 9, None)) == set()
    assert failed(*locked(7.9), LeaseCall("revoke", 7, "m1", 7.95, 9, None)) == {"leases"}


def test_a_leader_that_renews_by_its_clock_is_held_to_its_word_only_after_a_calm():
    rules = RULES._replace(leases_by_clock=True)
    assert failed(*locked(7.9), rules=rules) == set()
    assert failed(*locked(7.9), Calm(3, 3.1, 2), rules=rules) == set()
    assert failed(*locked(7.9), Calm(4, 4.1, 2), rules=rules) == {"leases"}


def test_a_key_that_vanishes_is_found():
    assert failed(put(1, 0, 2), watch(ONE, Event(3, "a", None))) == {"leases"}


def test_an_election_before_the_timeout_is_found():
    calm = Calm(10, 10.1, term=2)
    assert failed(calm, Status("m2", 10.6, 2), Status("m2", 11, 3)) == set()
    assert failed(calm, Status("m2", 10.6, 3)) == {"elections"}


def test_members_that_differ_are_found():
    assert failed(Hash("m1", 1, 5), Hash("m2", 1, 5)) == set()
    assert failed(Hash("m1", 1, 5), Hash("m2", 1, 6)) == {"agreement"}


@pytest.mark.parametrize("record", [Outage(95, "m1 takes a write"), Exit("m1", 3, 1)])
def test_service_that_does_not_return_is_found(record):
    assert failed(record) == {"service"}


def test_a_member_that_heals_without_damage_is_found():
    assert failed(Report("m1", "unfit", was_damaged=True)) == set()
    assert failed(Report("m1", "unfit", was_damaged=False)) == {"false_alarms"}


def test_a_saved_history_is_judged_alike(tmp_path):
    records = [RULES, *locked(7.9), Calm(10, 10.1, 2), Status("m2", 10.6, 3), Exit("m1", 3, 1)]
    history.save(records, tmp_path / "history")
    assert check(history.load(tmp_path / "history")) == check(records) != []


def test_a_seed_repeats_its_schedule():
    assert schedule.draw(17) == schedule.draw(17)
    assert schedule.draw(17).steps != schedule.draw(37).steps
