"""Ports for the servers that tests start.

Port 0 will not do: the system takes those from the range that outgoing connections use as well, so a client may get the port before
the server listens, or while it restarts. These ports come from below that range.

Tests run side by side, and a port looks free while its server is down. So each process reserves whole blocks of ports, by binding
a Unix socket that is named after the block. The system releases the name when the process ends, however it ends.
"""
import collections
import contextlib
import os
import random
import socket
import sys
import threading

_FIRST, _LAST, _BLOCK = 10000, 32000, 100
_RESTING = 1000  # ports that were given back, and whose old connections may linger
# How many processes can run tests at once. Each keeps its resting ports, and a few blocks for the servers that run.
MOST_PROCESSES = (_LAST - _FIRST) // (_RESTING + 3 * _BLOCK)
_reservations, _given_back = [], collections.deque()


def _binds(listener, address):
    try:
        listener.bind(address)
    except OSError:
        return False
    return True


def _reserve(first):
    reservation = socket.socket(socket.AF_UNIX)
    if not _binds(reservation, f"\0etcd-test-ports-{first}"):
        reservation.close()
        return False
    _reservations.append(reservation)
    return True


def _is_free(port):
    with socket.socket() as probe:
        return _binds(probe, ("127.0.0.1", port))


def _own_ports():
    blocks = list(range(_FIRST, _LAST, _BLOCK))
    random.SystemRandom().shuffle(blocks)
    for first in filter(_reserve, blocks):
        yield from filter(_is_free, range(first, first + _BLOCK))
    raise OSError(f"tests have used all ports from {_FIRST} to {_LAST}")


_ports, _lock = _own_ports(), threading.Lock()


def free_port():
    with _lock:
        while len(_given_back) > _RESTING:
            if _is_free(port := _given_back.popleft()):
                return port
        return next(_ports)


def give_back(port):
    """A generator that starts servers for hours would use up all ports."""
    _given_back.append(port)


def _socket_inodes(pid):
    inodes = set()
    for descriptor in os.listdir(f"/proc/{pid}/fd"):
        with contextlib.suppress(FileNotFoundError):  # closed meanwhile
            inodes.add(os.readlink(f"/proc/{pid}/fd/{descriptor}").removeprefix("socket:[").removesuffix("]"))
    return inodes


def _table(pid, name):
    with contextlib.suppress(FileNotFoundError), open(f"/proc/{pid}/net/{name}", encoding="utf-8") as table:
        return [line.split() for line in table][1:]
    return []


def listening(pid):
    """Where a process listens: (host, port) for TCP, and the name for a Unix socket."""
    inodes, found = _socket_inodes(pid), set()
    for name, family in (("tcp", socket.AF_INET), ("tcp6", socket.AF_INET6)):
        for row in _table(pid, name):
            if row[3] == "0A" and row[9] in inodes:
                host, port = row[1].split(":")
                words = (int(host[at:at + 8], 16).to_bytes(4, sys.byteorder) for at in range(0, len(host), 8))
                found.add((socket.inet_ntop(family, b"".join(words)), int(port, 16)))
    return found | {" ".join(row[7:]) for row in _table(pid, "unix") if row[3] == "00010000" and row[6] in inodes}
