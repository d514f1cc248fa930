"""Protobuf's wire format, for messages and fields that python3-etcd3 does not know, and for bytes that are compared."""
import struct


def varint(value):
    value &= (1 << 64) - 1
    out = bytearray()
    while value >= 0x80:
        out.append(value & 0x7f | 0x80)
        value >>= 7
    return bytes(out) + bytes([value])


def message(fields):
    """Encodes {number: value}: ints, bytes, text, messages (dicts), and lists of them. Zeros are written, too."""
    out = b""
    for number, value in fields.items():
        for one in value if isinstance(value, list) else [value]:
            if isinstance(one, int):
                out += varint(number << 3) + varint(one)
                continue
            data = message(one) if isinstance(one, dict) else one.encode() if isinstance(one, str) else one
            out += varint(number << 3 | 2) + varint(len(data)) + data
    return out


def read_fields(data, fixed=False):
    """Decodes one level: (number, value) in order, the values ints, floats (doubles) and bytes. ValueError when it is no
    message. With fixed, numbers of 4 and 8 bytes are ints."""
    at, fields = 0, []

    def read_varint():
        nonlocal at
        value = shift = 0
        while at < len(data):
            byte = data[at]
            at += 1
            value |= (byte & 0x7f) << shift
            shift += 7
            if byte < 0x80:
                return value
        raise ValueError(f"a number is cut short in {data!r}")

    while at < len(data):
        tag = read_varint()
        if tag & 7 == 0:
            value = read_varint()
        elif fixed and tag & 7 in (1, 5):
            size = 8 if tag & 7 == 1 else 4
            value, at = int.from_bytes(data[at:at + size], "little"), at + size
        elif tag & 7 == 1 and at + 8 <= len(data):
            value, at = struct.unpack_from("<d", data, at)[0], at + 8
        elif tag & 7 == 2:
            size = read_varint()
            if at + size > len(data):
                raise ValueError(f"a field is cut short in {data!r}")
            value, at = data[at:at + size], at + size
        else:
            raise ValueError(f"wire type {tag & 7}, which etcd does not use, in {data!r}")
        fields.append((tag >> 3, value))
    return fields


def fields_of(data, fixed=False):
    """The same as {number: [values]}."""
    found = {}
    for number, value in read_fields(data, fixed):
        found.setdefault(number, []).append(value)
    return found
