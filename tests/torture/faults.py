"""The faults. Each is a generator: it begins the fault, yields while that lasts, and ends it. It returns without yielding if the
cluster offers no occasion for it.

Kills, pauses, power failures and anything on the network may strike any number of members at once: Raft must survive all of that.
"""
import contextlib
import enum
import http.client
import itertools
import json
import shutil
import threading
import time
from collections.abc import Callable
from typing import NamedTuple

from harness import damage as damages
from harness.client import grpc
from harness.programs import OURS, run

from .clients import Locker
from .disk import hanging_syncs
from .history import Calm, Request
from .limits import Limit, limits_of
from .relays import MISHAPS, Mishaps, Partition, SlowAccept
from .world import TIMEOUT, Machine

FEWEST, MOST = 3, 5  # members
SHORT_GAP = 0.3      # seconds; a proxy's restart
REMOVAL_DELAY = 2    # seconds for which a removed member may still answer


class Role(enum.Enum):
    OVERLAPS = enum.auto()  # may begin in any state
    FRAMES = enum.auto()    # begins in a sound cluster, and others may strike while it lasts
    ALONE = enum.auto()     # begins in a sound cluster, and nothing else happens


class Fault(NamedTuple):
    name: str
    run: Callable
    weight: int
    role: Role
    needs_partner: bool


FAULTS = []


def fault(weight, role=Role.OVERLAPS, needs_partner=False):
    def register(function):
        FAULTS.append(Fault(function.__name__.replace("_", "-"), function, weight, role, needs_partner))
        return function
    return register


def _pick(world, rng, among, count=1):
    """The leader is the first in half of the cases."""
    order = rng.sample(among, len(among))
    if rng.random() < 0.5:
        leader = world.leader()
        order.sort(key=lambda member: member is not leader)
    return order[:count]


@contextlib.contextmanager
def _victims(world, rng, counts=(1, 1, 1, 1, 2, MOST)):
    """Members whose process no other fault has."""
    victims = _pick(world, rng, [member for member in world.members if not member.is_taken], rng.choice(counts))
    for victim in victims:
        victim.is_taken = True
    yield victims
    for victim in victims:
        victim.is_taken = False


def _between(some, others):
    return frozenset(pair for one in some for other in others if one is not other for pair in ((one, other), (other, one)))


# ---- processes and disks ----

@fault(5)
def kill(world, rng):
    with _victims(world, rng) as victims:
        world.kill(*victims)
        yield victims
        for victim in victims:
            world.start(victim)


@fault(1)
def stop(world, rng):
    with _victims(world, rng, counts=(1,)) as victims:
        for victim in victims:
            world.stop(victim)
        yield victims
        for victim in victims:
            world.start(victim)


@fault(4)
def pause(world, rng):
    with _victims(world, rng, counts=(1, 1, 1, 2)) as victims:
        world.supervise()
        for victim in victims:
            victim.freeze()
        yield victims
        for victim in victims:
            victim.thaw()


@fault(2)
def hanging_disk(world, rng):
    if world.has_disks:
        with _victims(world, rng, counts=(1, 1, 2)) as victims, contextlib.ExitStack() as stack:
            for victim in victims:
                stack.enter_context(hanging_syncs(world.sandbox, victim.pid))
            yield victims


@fault(4)
def power_failure(world, rng):
    """Their peers hear nothing of it."""
    if not world.has_disks:
        return
    with _victims(world, rng, counts=(1, 1, 2, MOST)) as victims, contextlib.ExitStack() as silence:
        with contextlib.ExitStack() as stack:
            for victim in victims:
                stack.enter_context(hanging_syncs(world.sandbox, victim.pid))
            time.sleep(rng.choice((0.05, 0.2, 0.5)))
            silence.enter_context(world.network.under(Partition(_between(victims, world.members), is_silent=True)))
            for victim in victims:
                victim.process.kill()  # it ends only when its syncs are released, and makes none of them
        world.kill(*victims)
        for victim in victims:
            if Limit.NO_POWER_LOSS not in limits_of(victim.release):
                victim.disk.lose_power()
        yield victims
        for victim in victims:
            world.start(victim)


# ---- the network ----

@fault(6)
def partition(world, rng):
    order = _pick(world, rng, world.members, MOST)
    shape, pairs = rng.choice((
        ("one from all", _between(order[:1], order)),
        ("one from all", _between(order[:1], order)),
        ("two from the rest", _between(order[:2], order[2:])),
        ("one from all but one", _between(order[:1], order[2:])),
        ("outwards", frozenset((order[0], other) for other in order[1:])),
        ("inwards", frozenset((other, order[0]) for other in order[1:])),
        ("at random", frozenset(pair for pair in itertools.permutations(order, 2) if rng.random() < 0.4))))
    is_silent = rng.random() < 0.5
    with world.network.under(Partition(pairs, is_silent)):
        yield f"{shape}, by {'silence' if is_silent else 'reset'}: {sorted(pairs, key=str)}"


@fault(6)
def bad_connections(world, rng):
    members, chance = _pick(world, rng, world.members, rng.choice((1, MOST))), rng.choice((0.01, 0.05, 0.2))
    kinds = tuple(rng.sample(sorted(MISHAPS), rng.choice((1, 2, len(MISHAPS)))))
    with world.network.under(Mishaps(frozenset(members), kinds, chance, rng)):
        yield f"{members}, {chance:.0%} of {', '.join(kinds)}"


@fault(4)
def lost_streams(world, rng):
    """A member sends on connections that its peers open. Without them it falls back on single requests, which have mishaps."""
    members, seconds = rng.sample(world.voters(), rng.choice((1, 2))), rng.choice((1, 3, 6))
    kinds = ("lost answer", rng.choice(("lost answer", *MISHAPS)))
    with world.network.under(SlowAccept(frozenset(members), seconds)), \
            world.network.under(Mishaps(frozenset(members), kinds, rng.choice((0.1, 0.3)), rng)):
        for _ in range(20):  # the clients would mostly be waiting
            world.recorder.put(members[0], "probe", timeout=0.05)
        yield f"connections to {members} take {seconds} s; {', '.join(kinds)}"


def _settle(world):
    """Returns the leader and a Calm, once every voter has applied a new write within that leader's term."""
    def view():
        statuses = world.statuses(voters)
        views = {(status.leader, status.raftTerm) for status in statuses.values()}
        return len(statuses) == len(voters) and len(views) == 1 and views.pop()

    def look():
        before, began = view(), world.now()
        world.spread_write(voters, pause=0.01)
        leader = before and next((voter for voter in voters if voter.member_id == before[0]), None)
        return leader and view() == before and (leader, Calm(began, world.now(), term=before[1]))
    voters = world.voters()
    return world.wait("all voters follow one leader", look)


def _may_elect_early(world, leader, manner):
    """Members of ours replace a leader of ours at once if both its peer port and its client URL reject them."""
    if manner == "silence":
        return False
    seems_gone = manner == "kill" or world.schedule.shares_proxy
    return leader.release.ours and world.schedule.fast_election and seems_gone


@contextlib.contextmanager
def _cut_off(world, member, manner):
    if manner == "kill":
        world.kill(member)
        yield
        world.start(member)
        return
    if manner == "refusal":  # first, because peers reconnect at once, and an accepted connection is a sign of life
        world.network.close_port(member)
    with world.network.under(Partition(_between([member], world.members), is_silent=manner == "silence")):
        yield
        world.network.open_port(member)


def _calm_leader(world, rng, manner):
    """Returns the leader of a cluster in which every timer has just been reset. In a mixed cluster it is mostly not ours."""
    if (foreign := [voter for voter in world.voters() if voter.release is not OURS]) and rng.random() < 0.7:
        _hand_over(world, rng.choice(foreign))
    leader, calm = _settle(world)
    if not _may_elect_early(world, leader, manner):
        world.history.append(calm)
    return leader


def _look_at_terms(world, seconds):
    end = world.now() + seconds
    while world.now() < end:
        time.sleep(0.1)
        world.statuses(world.voters())


@fault(4, Role.ALONE)
def isolated_leader(world, rng):
    """For as long as it may take to step down, and more. The holder of a lock stays with it."""
    manner = rng.choice(("silence", "reset", "refusal", "refusal", "kill"))
    leader = _calm_leader(world, rng, manner)
    locker = Locker(world, rng.random(), threading.Event())
    if lease := locker.take(leader):
        threading.Thread(target=locker.keep, args=(leader, lease, 100, 0.05), daemon=True).start()
    with _cut_off(world, leader, manner):
        _look_at_terms(world, world.schedule.election_timeout)
        yield f"{leader} ({leader.release}), by {manner}"
        time.sleep(world.schedule.election_timeout)
    locker.ended.set()


@fault(2, Role.ALONE)
def proxy_restart(world, rng):
    manner = rng.choice(("reset", "refusal"))
    leader = _calm_leader(world, rng, manner)
    with _cut_off(world, leader, manner):
        _look_at_terms(world, SHORT_GAP)
    _look_at_terms(world, world.schedule.election_timeout - SHORT_GAP)
    yield f"{leader} ({leader.release}), by {manner}"


# ---- what operators do ----

def _hand_over(world, target):
    if leader := world.leader():
        with contextlib.suppress(grpc.RpcError):
            leader.patient(TIMEOUT).move_leader(target.member_id)


@fault(1)
def move_leader(world, rng):
    target = rng.choice(world.voters())
    _hand_over(world, target)
    yield f"to {target}"


@fault(1, Role.FRAMES)
def compaction(world, rng):
    """And a defragmentation. The other faults strike while these run."""
    member = rng.choice(world.voters())
    revision = world.write(member)
    world.read_log(member, revision)
    world.compacted = revision
    calls = [member.connection.later("compact_", TIMEOUT, revision=revision), rng.choice(world.voters()).connection.later("defragment")]
    yield f"at revision {revision}"
    for call in calls:
        call.exception()


@fault(3, Role.FRAMES, needs_partner=True)
def other_release(world, rng):
    """An upgrade in place, or the way back to etcd. One member of ours always stays."""
    partner, ours = world.schedule.partner, [member for member in world.members if member.release is OURS]
    candidates = world.others(*ours) + (ours if not partner.ours and len(ours) > 1 else [])
    if candidates:
        member, = _pick(world, rng, candidates)
        rng.choice((world.stop, world.kill))(member)
        member.release = partner if member.release is OURS else OURS
        world.start(member)
        yield f"{member} becomes {member.release}"


# ---- changes of members ----

def _listed(member):
    """By peer URL: the id, and whether it is a learner. The peer port tells that even on a learner."""
    try:
        answer = member.http("/members", port=member.peer_port, timeout=TIMEOUT)
    except (OSError, http.client.HTTPException):
        return None
    rows = json.loads(answer.text) if answer.status == 200 else None
    return rows and {row["peerURLs"][0]: (row["id"], row.get("isLearner", False)) for row in rows}


def _change(world, rng, what, call, is_done):
    """Sends the change, yields while it is under way, and repeats it until all members know it."""
    members = world.members

    def send():
        with contextlib.suppress(grpc.RpcError):
            call(rng.choice([member for member in members if member.is_voter]).patient(TIMEOUT))

    def look():
        if not all(done := [(listed := _listed(member)) and is_done(listed) for member in members]) and not any(done):
            send()
        return all(done)
    sender = threading.Thread(target=send)
    sender.start()
    yield what
    sender.join()
    world.network.mend()
    world.wait(f"all know of the change: {what}", look)


def _add(world, rng):
    member, is_learner = Machine(world, rng.choice((OURS, world.schedule.partner))), rng.random() < 0.6
    yield from _change(world, rng, f"add {member} ({member.release}){' as a learner' * is_learner}",
                       lambda client: client.member_add(member.relay_url, is_learner), lambda listed: member.relay_url in listed)
    member.member_id = world.wait(f"the id of {member}", lambda: _listed(world.members[0]))[member.relay_url][0]
    world.members = [*world.members, member]
    world.start(member)
    world.wait(f"{member} joins", lambda: member.patient(TIMEOUT).status_())
    member.is_voter = not is_learner


def promote(world, rng, member):
    yield from _change(world, rng, f"promote {member}", lambda client: client.member_promote(member.member_id),
                       lambda listed: listed[member.relay_url] == (member.member_id, False))
    member.is_voter = True


def _read_until_it_ends(world, removed):
    """A removed member serves for a moment longer, while the others may already have a new leader."""
    end = world.now() + REMOVAL_DELAY
    while removed.running and world.now() < end:
        if world.recorder.put(world.voters()[0], "probe", timeout=0.1).revision:
            world.recorder.call(removed, Request("probe"), timeout=0.1)
        time.sleep(0.02)


def _remove(world, rng, member):
    """It may end at any moment from now on, so no other fault gets it."""
    world.members = world.others(member)
    yield from _change(world, rng, f"remove {member}", lambda client: client.member_remove(ID=member.member_id),
                       lambda listed: member.relay_url not in listed)
    _read_until_it_ends(world, member)
    member.kill()


@fault(5, Role.FRAMES)
def member_change(world, rng):
    learners = world.others(*world.voters())
    spare = [member for member in world.members if any(other.release is OURS for other in world.others(member))]
    if learners and rng.random() < 0.8:
        yield from promote(world, rng, learners[0])
    elif learners or len(world.members) == MOST or len(world.members) > FEWEST and rng.random() < 0.5:
        if candidates := [member for member in learners or spare if member in spare]:
            yield from _remove(world, rng, *_pick(world, rng, candidates))
    else:
        yield from _add(world, rng)


def _make_leader(world, member):
    def leads():
        _hand_over(world, member)
        return world.leader() is member
    world.wait(f"{member} leads", leads)


@fault(0, Role.ALONE)  # it has a step of its own
def shrink(world, rng):
    """Removes all members but one of ours, each mostly while it leads, and grows the cluster again."""
    size, last = len(world.voters()), rng.choice([voter for voter in world.voters() if voter.release is OURS])
    for member in sorted(rng.sample(world.others(last), len(world.members) - 1), key=lambda member: member.is_voter):
        reads_alone = len(world.members) == 2 and Limit.READS_ALONE in limits_of(member.release)
        _make_leader(world, member if member.is_voter and not reads_alone and rng.random() < 0.8 else last)
        list(_remove(world, rng, member))
        world.recover()
    yield f"to {last}"
    while len(world.members) < size:
        list(_add(world, rng))
        for learner in world.others(*world.voters()):
            list(promote(world, rng, learner))


# ---- members that are resumed from older copies ----
#
# Such a member has forgotten entries that it has acknowledged and votes that it has given, and cannot know that. If members like it
# elect one that lacks a committed entry, writes are lost, in any Raft. So only two kinds are drawn, in which that cannot happen
# whatever the timing. In both, nothing may be lost and nobody may need an operator. The members do not change after the copy.

def _resumable(world):
    return [member for member in world.members if Limit.NO_ROLLBACKS not in limits_of(member.release)]


def copy_aside(data):
    """Replaces an earlier copy, which a power failure may have brought back after its removal."""
    shutil.rmtree(data.with_name("copy"), ignore_errors=True)
    run("cp", "-a", "--sparse=always", data, data.with_name("copy"))


def _copies(world, rng, members):
    """Takes them as snapshots of running machines, and lets them age, perhaps across an election."""
    world.supervise()
    for member in members:
        member.freeze()
        copy_aside(member.data)
        member.thaw()
    if rng.random() < 0.4:
        _hand_over(world, rng.choice(world.voters()))
    time.sleep(rng.choice((0, 0.3, 2)))


def _resume(world, member, is_emptied=False):
    shutil.rmtree(member.data)
    if not is_emptied:
        member.data.with_name("copy").rename(member.data)
    run("sync", "--file-system", member.data.parent)
    world.start(member)


@fault(3, Role.FRAMES)
def minority_rolled_back(world, rng):
    """Before they start, all other voters have applied a later write. So every majority has a member that knows more than they
    have ever promised. An empty directory is the oldest copy."""
    victims, is_emptied = _pick(world, rng, _resumable(world), rng.randint(1, (len(world.voters()) - 1) // 2)), rng.random() < 0.25
    survivors = [voter for voter in world.voters() if voter not in victims]
    if not is_emptied:
        _copies(world, rng, victims)
    world.kill(*victims)
    world.spread_write(survivors)
    for victim in victims:
        _resume(world, victim, is_emptied)
    if is_emptied:
        for victim in victims:
            world.wait(f"{victim} joins again", lambda victim=victim: victim.patient(TIMEOUT).status_())
    yield f"{victims}{', emptied' * is_emptied}"


def _is_noticed(world, leader):
    unaware = [voter for voter in world.voters() if voter is not leader and not (voter.data / "member/fenced").exists()]
    return len(unaware) <= len(world.voters()) // 2 or world.recorder.put(leader, "probe", TIMEOUT).revision


@fault(3, Role.FRAMES)
def majority_rolled_back(world, rng):
    """All but the leader, which has every committed entry, if only in its memory; it is paused meanwhile, or may step down. They
    reach only this member, so nobody is elected without its vote, until those that do not know of their loss are a minority."""
    resumable = _resumable(world)
    if len(world.others(*resumable)) > 1:
        return
    _copies(world, rng, resumable)
    for member in world.others(*resumable):
        _hand_over(world, member)
    leader, calm = _settle(world)
    victims = world.others(leader)
    with world.network.under(Partition(_between(victims, victims), is_silent=False)):
        with world.network.under(Partition(_between([leader], victims), is_silent=False)), contextlib.ExitStack() as paused:
            if is_paused := rng.random() < 0.7:
                leader.freeze()
                paused.callback(leader.thaw)
            terms = [status.raftTerm for status in world.statuses(victims).values()]
            if is_safe := terms == [calm.term] * len(victims) and set(victims) <= set(resumable):
                world.kill(*victims)
                for victim in victims:
                    _resume(world, victim)
                time.sleep(rng.choice((0, 0.3, 1.5)) * world.schedule.election_timeout)
        if is_safe:
            leader.is_taken = True
            yield f"all but {leader}{', which was paused' * is_paused}"
            leader.is_taken = False
            world.network.mend()
            world.wait(f"{leader} takes a write, or the others notice their loss", lambda: _is_noticed(world, leader))
    for member in resumable:
        shutil.rmtree(member.data.with_name("copy"), ignore_errors=True)


# ---- damaged files ----
#
# A member whose log is damaged may lose its end, and take that for a torn write. So it starts only as one that is rolled back does:
# after all other voters have applied a later write.

def _damage(world, rng, victim, plan, survivors):
    if not plan.is_running:
        rng.choice((world.stop, world.kill))(victim)
        if plan.place in damages.IN_LOG:
            world.spread_write(survivors)
    victim.is_damaged = True
    done = damages.apply(victim, rng, plan)
    if not plan.is_running:
        world.start(victim)
    return done


def _await_healing(world, victims):
    world.recover()
    world.wait(f"{victims} vote again", lambda: not any((victim.data / "member/fenced").exists() for victim in victims))


@fault(0, Role.FRAMES)  # it has steps of its own
def damage(world, rng):
    """Strikes a minority, and the other faults strike while that heals. At the end the victims are restarted: startup reads
    everything, so no damage waits for the scrub and adds to the next. That also ends their backing off."""
    voters = world.voters()
    victims = _pick(world, rng, [voter for voter in voters if voter.release is OURS], rng.randint(1, (len(voters) - 1) // 2))
    survivors, plans = [voter for voter in voters if voter not in victims], {victim: damages.draw(rng) for victim in victims}
    _await_healing(world, voters)
    for victim, plan in plans.items():
        victim.is_taken = plan.is_running and plan.place in damages.IN_LOG
        if plan.needs_past:
            damages.remember(victim)
    world.read_reports()
    yield {victim: done for victim, plan in plans.items() if (done := _damage(world, rng, victim, plan, survivors))}
    _await_healing(world, victims)
    for victim in victims:
        world.stop(victim)
        world.spread_write(survivors)
        world.start(victim)
    _await_healing(world, victims)
    world.read_reports()
    for victim in victims:
        victim.is_taken = victim.is_damaged = False


DAMAGE, = (one for one in FAULTS if one.run is damage)
SHRINK, = (one for one in FAULTS if one.run is shrink)
