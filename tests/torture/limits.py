"""What a cluster cannot be held to because one of its members is not today's server. Everything else holds for every mix."""
import enum

from harness.programs import ETCD35, ETCD36, ETCD37, LAST_RELEASE


class Limit(enum.Flag):
    NONE = 0
    NO_ROLLBACKS = enum.auto()     # such a member is not resumed from an older copy
    NO_POWER_LOSS = enum.auto()    # such a member is killed, but its disk keeps what was not synced
    LEASES_BY_CLOCK = enum.auto()  # only renewals in a history.Calm are binding
    MAY_EXIT = enum.auto()         # it is started again, as a supervisor would do
    READS_ALONE = enum.auto()      # such a member is not removed while it leads a cluster of two
    FULL_BATCHES_AHEAD = enum.auto()  # the header of a watch response with FULL_BATCH revisions may be ahead of events to come


FULL_BATCH = 1000
ETCD = ETCD35, ETCD36, ETCD37

KNOWN = (
    (ETCD, Limit.NO_ROLLBACKS, "it panics if the leader remembers more of its log than it has"),
    (ETCD, Limit.LEASES_BY_CLOCK, "as a leader it renews leases until it notices that it is deposed, however late that is"),
    (ETCD, Limit.NO_POWER_LOSS, "it renames a received database without a sync; 3.5 then goes on with the old one, and its data differs"),
    (ETCD, Limit.MAY_EXIT, "its crashes are not our subject"),
    (ETCD, Limit.FULL_BATCHES_AHEAD, "it cuts a backlog after 1000 revisions, and puts the store's revision on each piece"),
    ((*ETCD, LAST_RELEASE), Limit.READS_ALONE, "it then takes itself for the only voter, and answers reads with old values"),
)


def limits_of(*releases):
    limits = Limit.NONE
    for affected, limit, _reason in KNOWN:
        if any(release in affected for release in releases):
            limits |= limit
    return limits


def is_resumable(events, limits):
    """Whether a client may rely on the header of a watch response with these events."""
    return Limit.FULL_BATCHES_AHEAD not in limits or len({event.revision for event in events}) < FULL_BATCH
