"""The messages of proto/ as dicts by field name, in their canonical encoding and in odd ones that mean the same to etcd."""
import collections
import re

from harness.programs import SOURCE
from harness.wire import read_fields, varint

Field = collections.namedtuple("Field", "name number type is_repeated in_oneof")
VARINT, FIXED64, LENGTH, START_GROUP, END_GROUP, FIXED32 = range(6)
WIDE = ("int64", "uint64")


def _read_schema():
    messages = {}
    for name in ("rpc", "kv", "auth"):
        for message, body in re.findall(r"^message (\w+) \{(.*?)^\}", (SOURCE / f"proto/{name}.proto").read_text(), re.M | re.S):
            found = re.findall(r"^( +)(repeated )?(?:\w+\.)?(\w+) (\w+) = (\d+)", body, re.M)
            messages[message] = [Field(field, int(number), kind, bool(repeated), len(indent) > 2)
                                 for indent, repeated, kind, field, number in found]
    return messages


MESSAGES = _read_schema()


def _is_number(field):
    return field.type not in MESSAGES and field.type not in ("bytes", "string")


def decode(kind, data):
    """Reads a server's answer."""
    fields, message = {field.number: field for field in MESSAGES[kind]}, {}
    for number, value in read_fields(data):
        field = fields[number]
        if field.type in MESSAGES:
            value = decode(field.type, value)
        elif _is_number(field) and field.type != "uint64" and value >> 63:
            value -= 1 << 64
        if field.is_repeated:
            message.setdefault(field.name, []).append(value)
        else:
            message[field.name] = value
    return message


def parts(message):
    """The message and all messages within it."""
    yield message
    for value in message.values():
        for one in value if isinstance(value, list) else [value]:
            if isinstance(one, dict):
                yield from parts(one)


class Encoder:
    """Without a random generator it writes the canonical encoding. With one, it takes each liberty with the chance `rate`."""

    def __init__(self, random=None, rate=0.0, never_empty=()):
        self.random = random
        self.rate = rate
        self.never_empty = never_empty  # names of fields whose default is not written

    def dares(self, times=1):
        return self.random is not None and self.random.random() < times * self.rate

    def varint(self, value):
        data = varint(value)
        if len(data) < 10 and self.dares():
            data = data[:-1] + bytes([data[-1] | 0x80]) + b"\x80" * self.random.choice([0, 9 - len(data)]) + b"\0"
        if len(data) == 10 and self.dares():
            data = data[:-1] + bytes([data[-1] | 0x7e])  # bits beyond the 64th
        return data

    def tag(self, number, wire_type):
        return self.varint((number + (1 << 32 if self.dares() and self.dares() else 0)) << 3 | wire_type)

    def delimited(self, number, data):
        return self.tag(number, LENGTH) + self.varint(len(data)) + data

    def number(self, field, value):
        if field.type == "bool" and value and self.dares():
            value = self.random.choice([2, 128, 1 << 32, 1 << 63])
        elif field.type not in (*WIDE, "bool") and self.dares():
            value = value & 0xffffffff | self.random.choice([0, 1, 1 << 31]) << 32
        return self.varint(value)

    def value(self, field, value):
        if _is_number(field):
            return self.tag(field.number, VARINT) + self.number(field, value)
        return self.delimited(field.number, self.message(field.type, value) if field.type in MESSAGES else value)

    def decoy(self, field):
        """A value that a later one replaces."""
        if field.type not in MESSAGES:
            return self.value(field, 1 if _is_number(field) else b"decoy")
        return self.value(field, {inner.name: 1 if _is_number(inner) else b"decoy" for inner in MESSAGES[field.type]
                                  if inner.type not in MESSAGES and not inner.is_repeated})

    def unknown(self, depth=0):
        number, wire_type = self.random.choice([60, 2047, (1 << 29) - 1, 1 << 30]), self.random.choice([0, 1, 2, 3, 5])
        if wire_type == START_GROUP:
            inner = self.unknown(depth + 1) if depth < 2 else b""
            return self.tag(number, START_GROUP) + b"\x0a\x01g" + inner + self.tag(number, END_GROUP)
        return self.tag(number, wire_type) + {VARINT: self.varint(7), FIXED64: b"8 bytes.", LENGTH: b"\x02\x08\x01",
                                              FIXED32: b"four"}[wire_type]

    def pieces(self, kind, field, value):
        """The encodings of one field, whose order matters."""
        if field.is_repeated and _is_number(field) and value and not self.dares():
            cut = self.random.randrange(len(value)) if self.dares() else None
            return [self.delimited(field.number, b"".join(self.number(field, one) for one in part))
                    for part in ([value] if cut is None else [value[:cut], value[cut:]])]
        if field.is_repeated:
            return [self.value(field, one) for one in value or ()]
        if value is None and (field.in_oneof or field.type in MESSAGES):
            return []
        if field.in_oneof:
            rivals = [rival for rival in MESSAGES[kind] if rival.in_oneof]
            return [self.decoy(self.random.choice(rivals)) for _ in range(2) if self.dares()] + [self.value(field, value)]
        if field.type in MESSAGES:
            parts = self.fields(field.type, value)
            cut = self.random.randint(0, len(parts)) if self.dares(3) else None
            return [self.delimited(field.number, b"".join(part)) for part in ([parts] if cut is None else [parts[:cut], parts[cut:]])]
        if not value and (field.name in self.never_empty or not self.dares()):
            return []
        return [self.decoy(field)] * self.dares() + [self.value(field, value or (0 if _is_number(field) else b""))]

    def fields(self, kind, message):
        queues = [self.pieces(kind, field, message.get(field.name)) for field in MESSAGES[kind]]
        if self.dares():
            queues.append([self.unknown()])
        turns = [queue for queue in queues for _ in queue]
        if self.dares():
            self.random.shuffle(turns)
        return [queue.pop(0) for queue in turns]

    def message(self, kind, message):
        return b"".join(self.fields(kind, message))

    def flaw(self, kind):
        """Bytes that make a message malformed if they end it, or end a message within it."""
        field = self.random.choice(MESSAGES[kind] or [None])
        if field and field.type in MESSAGES and self.random.random() < 0.7:
            return self.delimited(field.number, self.flaw(field.type))
        if field and self.random.random() < 0.5:
            wrong = [1, 3, 5, 6] + ([] if field.is_repeated else [LENGTH if _is_number(field) else VARINT])
            return self.tag(field.number, self.random.choice(wrong)) + bytes(8)
        return self.random.choice([
            b"\x80", b"\xff" * 10 + b"\x01", self.tag(0, LENGTH), self.tag(1 << 31, VARINT), self.tag(60, END_GROUP), self.tag(60, 7),
            self.tag(60, START_GROUP), self.tag(60, FIXED64) + b"short", self.tag(60, LENGTH) + b"\x05abc",
            self.tag(60, LENGTH) + varint(-1), self.tag(60, LENGTH) + varint((1 << 63) - 1)])
