"""What a seed decides. Who leads at a moment, and which byte passes when, depends on timing, so a seed repeats the faults but not
always their outcome."""
import dataclasses
import random
from typing import NamedTuple

from harness.programs import ETCD35, ETCD36, ETCD37, LAST_RELEASE, OURS, Release
from tiers.environment import PROCESSOR_COUNTS

from .faults import DAMAGE, FAULTS, SHRINK, Role

STEPS = 10
DAMAGE_STEPS = 2  # in addition
# Which release stands beside ours. The seed's last digits choose.
PARTNERS = (OURS, ETCD35, OURS, LAST_RELEASE, OURS, ETCD35, OURS, ETCD36, OURS, LAST_RELEASE,
            OURS, ETCD35, OURS, LAST_RELEASE, OURS, LAST_RELEASE, OURS, ETCD37, OURS, LAST_RELEASE)


class Step(NamedTuple):
    """Faults that begin one after the other, last together for some seconds, and end in reverse order."""
    faults: tuple
    seconds: float
    pause: float      # between the calls of a client, on average
    seed: int         # for the choices within the faults
    is_rushed: bool   # it does not wait for the cluster to recover from the step before


@dataclasses.dataclass(frozen=True)
class Schedule:
    seed: int
    partner: Release
    releases: tuple
    election_timeout: float
    latency: float
    fast_election: bool
    has_proxies: bool    # the port of a dead member accepts connections and resets them
    shares_proxy: bool   # the client URL that a member advertises fails together with its peer URL; our clients know another
    snapshot_count: int
    processors: int      # for which the members size their thread pools
    steps: tuple
    without: tuple

    def __str__(self):
        return (f"seed {self.seed}: {'+'.join(map(str, self.releases))}, election timeout {self.election_timeout} s, "
                f"latency {self.latency * 1000:.0f} ms, snapshot count {self.snapshot_count}, GOMAXPROCS {self.processors}"
                f"{', no fast election' * (not self.fast_election)}{', behind proxies' * self.has_proxies}"
                f"{', client URLs at the relays' * self.shares_proxy}")


def partner_of(seed):
    return PARTNERS[seed % len(PARTNERS)]


def _draw_step(rng, faults, election_timeout, first=None):
    def one_of(some):
        return rng.choices(some, [fault.weight for fault in some])[0]
    first = first or one_of(faults)
    more = 0 if first.role is Role.ALONE else rng.choice((0, 1, 1, 2))
    overlapping = [fault for fault in faults if fault.role is Role.OVERLAPS]
    return Step(faults=(first, *(one_of(overlapping) for _ in range(more))),
                seconds=round(rng.choice((0.2, 0.7, 1.5, 3)) * election_timeout, 2),
                pause=rng.choice((0.04, 0.15, 0.4)),
                seed=rng.getrandbits(32),
                is_rushed=first.role is Role.OVERLAPS and rng.random() < 0.4)


def draw(seed, without=()):
    """without: the names of faults and third-party clients that are left out. All else stays as it is."""
    rng, partner = random.Random(seed), partner_of(seed)
    size = rng.choice((3, 3, 3, 4, 5))
    foreign = rng.choice((1, 1, size - 1, rng.randint(1, size - 1)))
    election_timeout = rng.choice((0.5, 1, 1, 2))
    faults = [fault for fault in FAULTS if partner is not OURS or not fault.needs_partner]
    settings = {"latency": rng.choice((0, 0, 0.002, 0.01)), "fast_election": rng.random() < 0.8, "has_proxies": rng.random() < 0.3,
                "shares_proxy": rng.random() < (0.3 if partner is OURS else 0.6), "snapshot_count": rng.choice((50, 200, 10000))}
    processors = random.Random(f"processors {seed}").choice(PROCESSOR_COUNTS)
    steps = [_draw_step(rng, faults, election_timeout) for _ in range(STEPS)]
    for _ in range(0 if DAMAGE.name in without else DAMAGE_STEPS):
        steps.insert(rng.randint(1, len(steps)), _draw_step(rng, faults, election_timeout, DAMAGE))
    steps.insert(rng.randint(1, len(steps)), _draw_step(rng, faults, election_timeout, SHRINK))
    steps = tuple(step._replace(faults=tuple(fault for fault in step.faults if fault.name not in without)) for step in steps)
    return Schedule(seed, partner, (partner,) * foreign + (OURS,) * (size - foreign), election_timeout, steps=steps,
                    without=tuple(without), processors=processors, **settings)
