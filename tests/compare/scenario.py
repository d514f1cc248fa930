"""What a seed decides. Members are numbered from 0, which leads at the start."""
import random
from typing import NamedTuple

SECONDS = 30     # of a run, at least
AFTERMATH = 10   # seconds that a run goes on after its faults have ended
MEMBERS = 3
# What may change during a run.
CONDITIONS = {"round_trip_ms": (0, 2, 20, 70, 140, 200), "log_sync_ms": (1, 1, 10, 30, 100), "database_sync_ms": (1, 1, 10, 30, 100),
              "link_mbit": (3, 10, 100), "busy_processors": (0, 0, 0, 1, 2)}
FOREVER = 1000000
# The milliseconds that a sync of the log and one of the database then take at least.
DISK_FAULTS = {"slow_log": (1000, 0), "slow_database": (0, 3000), "frozen_database": (0, FOREVER), "frozen_disk": (FOREVER, FOREVER),
               "sound_disk": (0, 0)}
# Other faults are methods of Trial. Each has the action that ends it.
FAULTS = {**{name: "sound_disk" for name, delays in DISK_FAULTS.items() if any(delays)},
          "damage": "sound_disk", "lasting_damage": "sound_disk", "go_down": "come_up"}
ALL, BALANCER, SLOW_LINK = "all", "balancer", "slow link"


class Application(NamedTuple):
    role: str
    route: int | str  # one member, or one of the three above
    count: int = 1    # of its writers or watches
    size: int = 100   # of its values

    def __str__(self) -> str:
        return f"{self.role} ({self.count} x {self.size} B) at {self.route}"


class ColdData(NamedTuple):
    """Objects that lie far apart in the database, and the disk of each member that loses its cache."""
    objects: int
    read_ms: int
    reads_at_once: int


class Event(NamedTuple):
    at: int
    action: str  # a method of Trial, or a key of CONDITIONS or DISK_FAULTS
    value: int   # the member, or the condition's new value


class Scenario(NamedTuple):
    conditions: dict[str, int]
    processors: int
    is_secured: bool  # TLS, and a login
    budget_mb: int    # 0: the default
    list_mb: int
    applications: tuple[Application, ...]
    events: tuple[Event, ...]
    has_api_server: bool = False
    cold_data: ColdData | None = None

    @property
    def faults_end(self) -> int | None:
        return max((event.at for event in self.events if event.action in FAULTS.values()), default=None)

    @property
    def seconds(self) -> int:
        return max(SECONDS, (self.faults_end or 0) + AFTERMATH)

    def __str__(self) -> str:
        settings = self.conditions | {name: value for name, value in self._asdict().items() if isinstance(value, int)}
        settings |= self.cold_data._asdict() if self.cold_data else {}
        return (" ".join(f"{name}={value}" for name, value in settings.items()) + "\n  " +
                "; ".join(f"{event.at} s: {event.action} {event.value}" for event in self.events))


def _choose_event(rng: random.Random, at: int, busy: int) -> Event:
    action = rng.choice(("restart", "restart", "crash", "compact", "compact", "add_and_remove_learner", rng.choice(list(CONDITIONS))))
    return Event(at, action, rng.choice(CONDITIONS.get(action, (busy, busy, *range(MEMBERS)))))


def _choose_faults(rng: random.Random) -> tuple[Event, ...]:
    """One fault at some members, and often another one that joins it at a further member."""
    order = rng.sample(range(MEMBERS), MEMBERS)
    first = rng.choice(("lasting_damage", "frozen_database", "frozen_disk", *(name for name in FAULTS if name != "go_down")))
    faults = [Event(5, first, member) for member in order[:rng.choice((1, 1, 1, 1, 2, 3))]]
    if len(faults) < MEMBERS and rng.random() < 0.4:
        faults.append(Event(8, rng.choice(("go_down", "go_down", rng.choice(list(FAULTS)))), order[-1]))

    end = rng.choice((10, 15, 23, 23, 45, 65))
    return (*faults, *(Event(end, FAULTS[fault.action], fault.value) for fault in faults))


def _choose_events(rng: random.Random, busy: int) -> tuple[Event, ...]:
    return tuple(_choose_event(rng, at, busy) for at in (2, 6, 15)) if rng.random() < 0.4 else _choose_faults(rng)


def _with_cold_data(rng: random.Random, chosen: Scenario, busy: int) -> Scenario:
    """Replaces the events: some members lose their cache, and then the objects go. The disks work, so /livez must not fail."""
    cold = sorted({busy, *rng.sample(range(MEMBERS), rng.choice((0, 0, 1, MEMBERS)))})
    events = (*(Event(2, "lose_cache", member) for member in cold),
              Event(5, rng.choice(("delete_objects", "revoke_objects")), rng.randrange(MEMBERS)),
              _choose_event(rng, rng.choice((8, 22, 22)), busy))
    applications = *chosen.applications, Application("informer", rng.choice(cold)), *(Application("prober", member) for member in cold)
    data = ColdData(objects=rng.choice((200, 700, 700)), read_ms=rng.choice((2, 20, 20, 20)), reads_at_once=rng.choice((1, 1, 1, 8, 64)))
    # On the slowest disk, a restart with the longest list would outlast the run.
    return chosen._replace(events=events, applications=applications, cold_data=data, list_mb=min(chosen.list_mb, 20))


def choose(seed: int) -> Scenario:
    rng = random.Random(seed)
    busy = rng.randrange(MEMBERS)  # it has the most clients, and the most events
    load = rng.choice(((2, 100), (1000, 100), (400, 100), (100, 2000), (3, 50000)))
    applications = (*(Application("writer", member, *(load if member == busy else (2, 100))) for member in range(MEMBERS)),
                    Application("writer", ALL, size=rng.choice((100, 300000))),
                    Application("locker", rng.choice((ALL, busy))),
                    Application("watcher", busy, count=rng.choice((10, 3000))),
                    Application("lister", SLOW_LINK),
                    Application("grpc", rng.choice((ALL, rng.randrange(MEMBERS)))),
                    Application("json", BALANCER),
                    Application("pipeliner", busy, size=rng.choice((100, 20000))),
                    *(Application(role, rng.choice((ALL, ALL, busy))) for role in ("streamer", "newcomer")))
    chosen = Scenario(conditions={name: rng.choice(values) for name, values in CONDITIONS.items()},
                      processors=rng.choice((2, 32)), is_secured=rng.random() < 0.3, budget_mb=rng.choice((0, 0, 32)),
                      list_mb=rng.choice((1, 20, 120)), applications=applications, events=_choose_events(rng, busy))
    if rng.random() < 0.3:
        chosen = _with_cold_data(rng, chosen, busy)

    # Keeping a nearby cluster busy all the time would take more processors than the builds have to share.
    if chosen.conditions["round_trip_ms"] >= 70 and rng.random() < 0.4:
        return chosen._replace(applications=(*chosen.applications, Application("importer", (busy + 1) % MEMBERS, count=250)))
    return chosen
