"""What happened in a trial, as seen from outside the members. A history is a list of these records, in any order.

Times are seconds on one monotonic clock. `began` is read before a request is sent and `ended` after its answer has come, so a
busy machine only widens the interval.
"""
import json
from typing import NamedTuple


class Rules(NamedTuple):
    """What this cluster is held to."""
    election_timeout: float
    leases_by_clock: bool = False  # some leader may renew leases without asking a quorum


class Change(NamedTuple):
    key: str
    value: str | None  # None deletes. A value begins with the id of the call that writes it.
    lease: int = 0


class Version(NamedTuple):
    """A key as an answer or an event shows it."""
    key: str
    value: str
    lease: int
    created: int
    modified: int
    number: int


class Request(NamedTuple):
    """Reads a key, and then makes the changes of `then`; or those of `otherwise`, if there is a guard and the key was last modified
    at another revision. A list of changes that is not empty has a put, so that its revision names the call."""
    key: str
    then: tuple = ()
    guard: int | None = None  # 0: the key does not exist
    otherwise: tuple = ()
    serializable: bool = False


class Call(NamedTuple):
    id: int
    member: str
    request: Request
    began: float
    ended: float
    revision: int | None = None  # None: it has failed
    found: Version | None = None
    error: str = ""
    is_refused: bool = False  # the error says that it had no effect


class LeaseCall(NamedTuple):
    kind: str  # grant, renew or revoke
    lease: int
    member: str
    began: float
    ended: float
    ttl: int | None  # 0: the lease is gone; None: no answer


class Event(NamedTuple):
    revision: int
    key: str
    version: Version | None  # None: deleted


class Batch(NamedTuple):
    """A response of a watch. `revision`, from its header, says that all events up to there have been sent."""
    at: float
    revision: int
    events: tuple
    is_resumable: bool = True  # False: this server's header may be ahead of the events (limits.py)

    @property
    def reached(self):
        """How far a client has come that trusts the header only if there are no events."""
        return self.events[-1].revision if self.events else self.revision


class Watch(NamedTuple):
    member: str
    prefix: str
    start: int  # the first revision that the client lacks; it asks for a later one if it resumes from a header
    batches: list


class Calm(NamedTuple):
    """Every voter has heard the leader of this term between `began` and `ended`. For an election timeout from then on, nothing
    happens that allows an early election."""
    began: float
    ended: float
    term: int


class Status(NamedTuple):
    member: str
    at: float
    term: int


class Hash(NamedTuple):
    """At the end: a member has this revision, and its watch has delivered all before it."""
    member: str
    revision: int
    hash: int


class Outage(NamedTuple):
    """Something that must happen by itself has not, although all faults had ended long before."""
    at: float
    what: str


class Exit(NamedTuple):
    """A member under test has ended unasked."""
    member: str
    at: float
    status: int


class Report(NamedTuple):
    """A member has logged that it is damaged, has diverged, or has healed."""
    member: str
    line: str
    was_damaged: bool  # by a fault that was in force


_TYPES = {kind.__name__: kind for kind in (Rules, Change, Version, Request, Call, LeaseCall, Event, Batch, Watch, Calm, Status, Hash,
                                           Outage, Exit, Report)}


def _encode(value):
    if hasattr(value, "_asdict"):
        return {"type": type(value).__name__, **{name: _encode(field) for name, field in value._asdict().items()}}
    return list(map(_encode, value)) if isinstance(value, (list, tuple)) else value


def _decode(fields):
    kind = _TYPES[fields.pop("type")]
    return kind(**{name: tuple(field) if isinstance(field, list) else field for name, field in fields.items()})


def save(history, path):
    """One line of JSON for each record."""
    path.write_text("".join(json.dumps(_encode(record)) + "\n" for record in history))


def load(path):
    return [json.loads(line, object_hook=_decode) for line in path.read_text().splitlines()]
