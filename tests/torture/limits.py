"""What a cluster cannot be held to because one of its members is not today's server. Everything else holds for every mix."""
import enum

from harness.programs import ETCD35, ETCD36, ETCD37, RELEASES


class Limit(enum.Flag):
    NONE = 0
    NO_ROLLBACKS = enum.auto()     # such a member is not resumed from an older copy
    NO_POWER_LOSS = enum.auto()    # such a member is killed, but its disk keeps what was not synced
    REPEATS_WRITES = enum.auto()   # a write may be applied twice
    ELECTS_EARLY = enum.auto()     # while one is a member, a reset or a refusal may cause an election at once
    LEASES_BY_CLOCK = enum.auto()  # only renewals in a history.Calm are binding
    MAY_EXIT = enum.auto()         # it is started again, as a supervisor would do
    HEADERS_AHEAD = enum.auto()    # the header of a watch response may be ahead of events that are still to come
    FULL_BATCHES_AHEAD = enum.auto()  # the same, but only if the response has FULL_BATCH revisions


FULL_BATCH = 1000
ETCD = ETCD35, ETCD36, ETCD37
FIRST_THREE = RELEASES["0.1.0"], RELEASES["0.2.0"], RELEASES["0.3.0"]

KNOWN = (
    (ETCD, Limit.NO_ROLLBACKS, "it panics if the leader remembers more of its log than it has"),
    (ETCD, Limit.LEASES_BY_CLOCK, "as a leader it renews leases until it notices that it is deposed, however late that is"),
    (ETCD, Limit.NO_POWER_LOSS, "it renames a received database without a sync; 3.5 then goes on with the old one, and its data differs"),
    (ETCD, Limit.MAY_EXIT, "its crashes are not our subject"),
    (ETCD, Limit.FULL_BATCHES_AHEAD, "it cuts a backlog after 1000 revisions, and puts the store's revision on each piece"),
    ((*FIRST_THREE, RELEASES["0.4.0"]), Limit.HEADERS_AHEAD, "it cuts a backlog anywhere, and puts the store's revision on each piece"),
    (FIRST_THREE, Limit.NO_ROLLBACKS, "it fences itself"),
    (FIRST_THREE, Limit.REPEATS_WRITES,
     "it sends a proposal again, its own or one that it passes on, if a reused connection closes without an answer"),
    (FIRST_THREE, Limit.ELECTS_EARLY, "it campaigns whenever the leader's port rejects it, and no option stops that"),
)


def limits_of(*releases):
    limits = Limit.NONE
    for affected, limit, _reason in KNOWN:
        if any(release in affected for release in releases):
            limits |= limit
    return limits


def is_resumable(events, limits):
    """Whether a client may rely on the header of a watch response with these events."""
    if Limit.HEADERS_AHEAD in limits:
        return not events
    return Limit.FULL_BATCHES_AHEAD not in limits or len({event.revision for event in events}) < FULL_BATCH
