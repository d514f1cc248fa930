"""check(history) returns the promises that a history breaks. It is a pure function.

The watches together give the log: the events of each revision. Every value names the call that wrote it, so each write has its
place in that log, answered or not, and each read has the revision of its answer. No order has to be searched for. The history is
linearizable if each call is right at its place, and none is placed before something that was seen before it began.

A time counts against the server only if something was seen too early. A busy machine makes everything be seen later, so it can
hide a fault but not feign one. Only an Outage depends on patience.
"""
import bisect
import collections
import itertools
import math
from typing import NamedTuple

from .history import Call, Calm, Event, Exit, Hash, LeaseCall, Outage, Report, Rules, Status, Version, Watch

FIRST_REVISION = 2  # 1 is the empty store
# A follower waits at least ten ticks for its leader. The first may come at once, and etcd may have one or two queued.
SURE_PART_OF_TIMEOUT = 0.7


class Finding(NamedTuple):
    check: str
    text: str


def writer_of(value):
    return int(value.partition(" ")[0])


class Facts:
    """A history, indexed."""

    def __init__(self, history):
        self.records = collections.defaultdict(list)
        for record in history:
            self.records[type(record)].append(record)
        self.rules, = self[Rules]
        self.calls = {call.id: call for call in self[Call]}
        self._merge_watches()
        self._index_log()
        self._index_sightings()

    def __getitem__(self, kind):
        return self.records[kind]

    def _merge_watches(self):
        """`log` has what any watch has shown, up to the first revision that no watch of all keys has."""
        merged, whole = collections.defaultdict(dict), set()
        for watch in self[Watch]:
            for event in (event for batch in watch.batches for event in batch.events):
                merged[event.revision].setdefault(event.key, event)
                if not watch.prefix:
                    whole.add(event.revision)
        known = itertools.takewhile(whole.__contains__, itertools.count(FIRST_REVISION))
        self.log = {revision: sorted(merged[revision].values()) for revision in known}
        self.last = FIRST_REVISION - 1 + len(self.log)

    def _index_log(self):
        self.events_of = collections.defaultdict(list)     # by key
        self.revisions_of = collections.defaultdict(list)  # by the id of a call
        for revision, events in self.log.items():
            for event in events:
                self.events_of[event.key].append(event)
            for writer in {writer_of(event.version.value) for event in events if event.version}:
                self.revisions_of[writer].append(revision)

    def _index_sightings(self):
        """Keeps the moments at which a higher revision than ever before was seen."""
        seen = [(call.ended, call.revision) for call in self[Call] if call.revision]
        seen += [(batch.at, batch.events[-1].revision) for watch in self[Watch] for batch in watch.batches if batch.events]
        self._times, self._revisions = [-math.inf], [0]
        for at, revision in sorted(seen):
            if revision > self._revisions[-1]:
                self._times.append(at)
                self._revisions.append(revision)

    def seen_before(self, moment):
        return self._revisions[bisect.bisect_left(self._times, moment) - 1]

    def first_seen(self, revision):
        return self._times[bisect.bisect_left(self._revisions, revision)]

    def version(self, key, revision):
        count = bisect.bisect(self.events_of[key], revision, key=lambda event: event.revision)
        return self.events_of[key][count - 1].version if count else None

    def events(self, prefix, first, last):
        """Of these revisions, as far as the log is known."""
        return [event for revision in range(first, min(last, self.last) + 1) for event in self.log[revision] if event.key.startswith(prefix)]

    def effect(self, request, revision):
        """The events that a request must cause if it comes right after this revision."""
        found = self.version(request.key, revision)
        holds = request.guard in (None, found.modified if found else 0)
        events, now = [], revision + 1
        for key, value, lease in request.then if holds else request.otherwise:
            old = self.version(key, revision)
            if value is not None:
                events.append(Event(now, key, Version(key, value, lease, old.created if old else now, now, old.number + 1 if old else 1)))
            elif old:
                events.append(Event(now, key, None))
        return sorted(events)

    def deletions(self):
        """Yields each revision that no call has written, with the leases of the keys that it deletes."""
        for revision, events in self.log.items():
            if not any(event.version for event in events):
                yield revision, {old.lease if (old := self.version(event.key, revision - 1)) else 0 for event in events}


def at_most_once(facts):
    for writer, revisions in facts.revisions_of.items():
        call = facts.calls.get(writer)
        if call is None:
            yield f"nobody has sent what revision {revisions[0]} holds"
        elif call.is_refused:
            yield f"a refused write was applied at revision {revisions[0]}: {call}"
        elif len(revisions) > 1:
            yield f"one write was applied at the revisions {revisions}: {call}"


def linearizable(facts):
    for call in facts[Call]:
        floor, revisions = facts.seen_before(call.began), facts.revisions_of.get(call.id, [])
        for revision in revisions:
            if revision <= floor:
                yield f"a write was applied at revision {revision}, but {floor} was seen before it began: {call}"
            if facts.log[revision] != (wanted := facts.effect(call.request, revision - 1)):
                yield f"revision {revision} is {facts.log[revision]}, not {wanted}: {call}"
        if call.revision is None:
            continue
        if call.revision < floor and not call.request.serializable:
            yield f"an answer is stale, since revision {floor} was seen before it began: {call}"
        if call.revision > facts.last:
            if facts[Hash]:
                yield f"the log ends at revision {facts.last}, before an answer: {call}"
            continue
        read_at = call.revision - (call.revision in revisions)
        if call.found != (wanted := facts.version(call.request.key, read_at)):
            yield f"at revision {read_at} the key was {wanted}: {call}"
        elif call.revision not in revisions and facts.effect(call.request, read_at):
            yield f"an acknowledged write is not at its revision: {call}"


def watches(facts):
    """A response has all events since the one before it, and only whole revisions. So a client may resume after its last event."""
    for watch in facts[Watch]:
        name, due = f"the watch of {watch.prefix!r} at {watch.member} from {watch.start}", watch.start
        for batch in watch.batches:
            upto = batch.reached
            got = [event for event in batch.events if event.revision <= facts.last]
            wanted = facts.events(watch.prefix, due, upto)
            if sorted(got) != wanted or got != sorted(got, key=lambda event: event.revision):
                yield f"{name} was to go on at {due} with {wanted[:3]} ({len(wanted)} events), but sent {got[:3]} ({len(got)} events)"
                break
            if upto > facts.last >= due - 1 and not watch.prefix and batch.events:
                yield f"{name} left out revision {facts.last + 1}"
                break
            due = max(due, upto + 1)


def watch_headers(facts):
    """A client that resumes after the revision in a response's header neither loses nor repeats an event."""
    for watch in facts[Watch]:
        for batch in watch.batches:
            lost = facts.events(watch.prefix, batch.reached + 1, batch.revision) if batch.is_resumable else []
            if lost or batch.revision < batch.reached:
                yield (f"the watch of {watch.prefix!r} at {watch.member} sent events up to {batch.reached} with revision {batch.revision} "
                       f"in the header; resuming from that {f'loses {len(lost)}' if lost else 'repeats'} events")
                break


def _is_binding(facts, call):
    """A leader that renews by its own clock keeps its word only as far as its followers are sure to wait: for the election,
    and for the timeout that a new leader adds to every lease."""
    span = (SURE_PART_OF_TIMEOUT + 1) * facts.rules.election_timeout
    return not facts.rules.leases_by_clock or any(calm.ended < call.began and call.ended < calm.began + span for calm in facts[Calm])


def leases(facts):
    """A lease is not seen to be gone before it is revoked, or before its TTL has passed since a confirmed request was sent."""
    gone = [(call.lease, call.ended) for call in facts[LeaseCall] if call.ttl == 0]
    for revision, owners in facts.deletions():
        lease = max(owners)
        if len(owners) > 1 or lease == 0:
            yield f"revision {revision} deletes keys that nobody has asked to delete: {facts.log[revision]}"
        else:
            gone.append((lease, facts.first_seen(revision)))
    calls = collections.defaultdict(list)
    for call in facts[LeaseCall]:
        calls[call.lease].append(call)
    for lease, at in dict(sorted(gone, reverse=True)).items():
        if any(call.kind == "revoke" and call.began < at for call in calls[lease]):
            continue
        promises = [(call.began + call.ttl, call) for call in calls[lease] if call.ttl and _is_binding(facts, call)]
        if promises and at < (last := max(promises))[0]:
            yield f"lease {lease} was seen to be gone at {at:.3f} s, {last[0] - at:.3f} s before the end of {last[1]}"


def elections(facts):
    for calm in facts[Calm]:
        end = calm.began + SURE_PART_OF_TIMEOUT * facts.rules.election_timeout
        if early := [status for status in facts[Status] if status.term > calm.term and calm.began < status.at < end]:
            yield (f"{early[0].member} was in term {early[0].term} at {early[0].at:.3f} s, at most {early[0].at - calm.began:.3f} s "
                   f"after all had heard the leader of term {calm.term}; the election timeout is {facts.rules.election_timeout} s")


def agreement(facts):
    if len({(record.revision, record.hash) for record in facts[Hash]}) > 1:
        yield f"the members differ: {facts[Hash]}"


def service(facts):
    for record in facts[Exit]:
        yield f"{record.member} had ended with status {record.status} at {record.at:.3f} s"
    for record in facts[Outage]:
        yield f"gave up at {record.at:.3f} s: {record.what}"


def false_alarms(facts):
    for record in facts[Report]:
        if not record.was_damaged:
            yield f"nothing had damaged {record.member}, but it has logged {record.line}"


CHECKS = at_most_once, linearizable, watches, watch_headers, leases, elections, agreement, service, false_alarms


def check(history):
    facts = Facts(history)
    return [Finding(one.__name__, text) for one in CHECKS for text in one(facts)]
