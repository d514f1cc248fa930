"""Reads a flight recorder's records, as src/flight/chunk.h describes them. Checksums are not checked."""
import collections
import itertools
import time

from harness import wire
from harness.waiting import wait_for

READ = "/cetcdpb.Flight/FlightRead"
OPENING = b"\0cetcd-flight\0\1\n"
EVENT = 1
Record = collections.namedtuple("Record", "kind time number body")


def _varint(stream):
    value = 0
    for shift in itertools.count(0, 7):
        byte = next(stream)
        value |= (byte & 0x7f) << shift
        if byte < 0x80:
            break
    return value


def records(data):
    for chunk in data.split(OPENING):
        at = microseconds = 0
        while (end := at + 7 + int.from_bytes(chunk[at:at + 2], "little")) <= len(chunk):
            payload, at = iter(chunk[at + 7:end]), end
            kind, passed, number = (_varint(payload) for _ in range(3))
            microseconds += passed >> 1 ^ -(passed & 1)
            yield Record(kind, microseconds / 1e6, number, bytes(payload))


def stored(member, tier="*"):
    return b"".join(path.read_bytes() for path in sorted(member.data.glob(f"member/flight/{tier}-*")))


def samples(member):
    return [record for record in records(stored(member, "seconds")) if record.kind > EVENT]


def wait_for_samples(member, count=1):
    """From now on. Returns the time of the last."""
    now = time.time()
    return wait_for("the recorder has them", lambda: [sample.time for sample in samples(member) if sample.time > now][count - 1:])[0]


def fetch(client):
    """Returns all chunks, and the problems that the member has named."""
    chunks, problems, position = b"", b"", [0]
    while position:
        piece = wire.fields_of(client.raw(READ, wire.message({3: position[0]})))
        chunks += b"".join(piece.get(2, []))
        problems += b"".join(piece.get(4, []))
        position = piece.get(3)
    return chunks, problems.decode()
