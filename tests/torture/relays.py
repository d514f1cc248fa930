"""The network between the members: a relay in front of each peer port, all on one thread.

It knows nothing of HTTP or Raft, and does only what TCP and proxies do: bytes arrive in order and at most once, or not at all.
"""
import asyncio
import collections
import contextlib
import os
import random
import socket
import struct
import threading
from typing import NamedTuple

HOST = "127.0.0.1"
END, RESET = object(), object()  # travel behind the bytes


class Partition(NamedTuple):
    """If it is silent, nothing passes from the first member of a pair to the second until it ends. Otherwise the connections that
    the first has opened to the second are reset, and new ones as soon as they are accepted."""
    pairs: frozenset
    is_silent: bool


class SlowAccept(NamedTuple):
    """The connections to these members are reset, and new ones take so long, as after a lost SYN."""
    members: frozenset
    seconds: float


class Mishaps(NamedTuple):
    """Each piece of data from or to these members has this chance of one of these MISHAPS, at any of its bytes."""
    members: frozenset
    kinds: tuple
    chance: float
    rng: random.Random


def _descriptors(pid):
    with contextlib.suppress(OSError):
        return os.listdir(f"/proc/{pid}/fd")
    return []


def _open_file(pid, descriptor):
    try:
        return os.readlink(f"/proc/{pid}/fd/{descriptor}")
    except OSError:
        return None


class Owners:
    """Tells which process has opened a connection. Not every request names its sender, so the kernel is asked."""

    NETLINK_SOCK_DIAG, SOCK_DIAG_BY_FAMILY, INODE_OFFSET = 4, 20, 84  # sock_diag(7)

    def __init__(self):
        self.netlink = socket.socket(socket.AF_NETLINK, socket.SOCK_DGRAM, self.NETLINK_SOCK_DIAG)
        # A search of all descriptors is slow. But it also finds the connections that wait, and descriptors are used again.
        self.seen, self.recent = {}, collections.deque(maxlen=30)

    def _inode(self, source_port, target_port):
        host = socket.inet_aton(HOST)
        request = (struct.pack("=BBxxi", socket.AF_INET, socket.IPPROTO_TCP, -1) +
                   struct.pack("!HH16s16sIq", source_port, target_port, host, host, 0, -1))
        self.netlink.send(struct.pack("=IHHII", 16 + len(request), self.SOCK_DIAG_BY_FAMILY, 1, 0, 0) + request)
        answer = self.netlink.recv(4096)
        is_found = struct.unpack_from("=H", answer, 4)[0] == self.SOCK_DIAG_BY_FAMILY
        return struct.unpack_from("=I", answer, self.INODE_OFFSET)[0] if is_found else 0

    def find(self, source_port, target_port, pids):
        """None if the socket is closed already, or belongs to none of these."""
        inode = self._inode(source_port, target_port)
        if not inode:
            return None
        wanted = f"socket:[{inode}]"
        if wanted not in self.seen:
            for pid, descriptor in self.recent:
                if pid in pids and _open_file(pid, descriptor) == wanted:
                    return pid
            self.seen = {_open_file(pid, descriptor): (pid, descriptor) for pid in pids for descriptor in _descriptors(pid)}
        if wanted not in self.seen:
            return None
        self.recent.appendleft(self.seen[wanted])
        return self.seen[wanted][0]


class Side(asyncio.Protocol):
    """One of the two sockets of a relayed connection, and what is on its way to be written to it."""

    def __init__(self, network, member):
        self.network, self.member = network, member
        self.other = self.transport = self.timer = None
        self.queue = collections.deque()  # (when it is due, bytes or END or RESET)
        self.stalled_until = self.delay = 0
        self.is_muted = False  # no more bytes are queued
        self.has_read_end = self.has_sent_end = self.is_closed = False

    # ---- from the socket ----

    def connection_made(self, transport):
        self.transport = transport
        if self.is_closed:
            self.close()
        self.flush()

    def data_received(self, data):
        if mishap := self.network.draw_mishap(self):
            strike, rng = mishap
            at = rng.choice((0, len(data), rng.randint(0, len(data))))
            strike(self.other, data[:at], data[at:], rng)
        else:
            self.other.send(data)

    def eof_received(self):
        self.has_read_end = True
        self.other.send(END)
        self._close_if_done()
        return True

    def connection_lost(self, error):
        self.transport = None
        self.close()
        if error:
            self.other.send(RESET)

    # ---- to the socket ----

    def send(self, item):
        if not self.is_closed and not (self.is_muted and item is not RESET):
            self.queue.append((self.network.loop.time() + self.network.latency + self.delay, item))
            self.flush()

    def stall(self, seconds):
        self.stalled_until = self.network.loop.time() + seconds

    def flush(self):
        if self.timer:
            self.timer.cancel()
        while self.queue and self.transport and not self.network.is_silent(self.other.member, self.member):
            due = max(self.queue[0][0], self.stalled_until)
            if due > self.network.loop.time():
                self.timer = self.network.loop.call_at(due, self.flush)
                return
            self._write(self.queue.popleft()[1])

    def _write(self, item):
        if item is RESET:
            self.close()
        elif self.has_sent_end or self.transport.is_closing():
            pass
        elif item is END:
            self.has_sent_end = True
            with contextlib.suppress(OSError):
                self.transport.write_eof()
            self._close_if_done()
        else:
            self.transport.write(item)

    def _close_if_done(self):
        if self.has_read_end and self.has_sent_end:
            self.transport.close()

    def close(self):
        """With a reset."""
        self.is_closed = True
        self.queue.clear()
        self.network.sides.discard(self)
        if self.transport and not self.transport.is_closing():
            self.transport.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            self.transport.abort()

    def close_both(self):
        self.close()
        self.other.close()


class Accepted(Side):
    """The side of the member that has opened the connection."""

    def __init__(self, network, target):
        super().__init__(network, None)
        self.other = Side(network, target)
        self.other.other = self

    def connection_made(self, transport):
        super().connection_made(transport)
        self.network.admit(self)


# A mishap strikes between the head and the tail of a piece of data on its way to `side`.

def _reset(side, head, _tail, _rng):
    side.send(head)
    side.send(RESET)
    side.other.close()


def _half_close(side, head, _tail, _rng):
    side.send(head)
    side.send(END)
    side.is_muted = True


def _stall(side, head, tail, rng):
    side.send(head)
    side.stall(rng.choice((0.05, 0.5, 2, 6)))
    side.send(tail)


def _delay(side, head, tail, rng):
    side.send(head)
    side.delay = rng.choice((0.01, 0.05, 0.3))
    side.send(tail)


def _lose_answer(side, head, tail, rng):
    """The receiver has time to act on it. The sender hears nothing, and then that the connection has ended."""
    side.send(head + tail)
    side.is_muted = True
    side.other.stall(rng.choice((0.005, 0.05, 0.3)))
    side.other.queue.clear()
    side.other.send(rng.choice((END, RESET)))
    side.other.is_muted = True


def _deliver_late(side, head, tail, rng):
    """The sender is told of the failure first, and may have tried again long before this arrives."""
    side.send(head)
    side.stall(rng.choice((0.1, 1, 3)))
    side.send(tail)
    side.send(END)
    side.other.close()


MISHAPS = {"reset": _reset, "half-close": _half_close, "stall": _stall, "delay": _delay, "lost answer": _lose_answer,
           "late delivery": _deliver_late}


class Network:
    """A member has `peer_port`, where it listens, `relay_port`, which it advertises, and `process`. Any thread may call the
    methods of the first part."""

    def __init__(self, latency=0):
        self.latency = latency
        self.mishaps = collections.Counter()
        self.members, self.listeners, self.sides, self.rules, self.dials = set(), {}, set(), [], set()
        self.owners = Owners()
        self.errors = []  # in this code
        self.loop = asyncio.new_event_loop()
        self.loop.set_exception_handler(lambda _, context: self.errors.append(context))
        self.thread = threading.Thread(target=self.loop.run_forever, daemon=True)
        self.thread.start()
        with contextlib.suppress(PermissionError):  # on a busy machine the members would open connections faster than it serves them
            os.setpriority(os.PRIO_PROCESS, self.thread.native_id, os.getpriority(os.PRIO_PROCESS, 0) - 10)

    def _run(self, coroutine):
        asyncio.run_coroutine_threadsafe(coroutine, self.loop).result()

    def open_port(self, member):
        self._run(self._open_port(member))

    def close_port(self, member):
        """New connections are refused; those that exist go on."""
        self._run(self._close_port(member))

    @contextlib.contextmanager
    def under(self, rule):
        """A Partition, SlowAccept or Mishaps. What a mishap has done to a connection lasts until mend()."""
        self._run(self._impose(rule))
        try:
            yield
        finally:
            self._run(self._lift(rule))

    def mend(self):
        """Ends all stalls and delays, and resets the connections that have lost bytes."""
        self._run(self._mend())

    def close(self):
        self._run(self._close())
        self.loop.call_soon_threadsafe(self.loop.stop)
        self.thread.join()
        self.loop.close()
        self.owners.netlink.close()
        assert not self.errors, self.errors[0]

    # ---- on the thread of the relays ----

    async def _open_port(self, member):
        self.members.add(member)
        if member not in self.listeners:
            self.listeners[member] = await self.loop.create_server(lambda: Accepted(self, member), HOST, member.relay_port)

    async def _close_port(self, member):
        if listener := self.listeners.pop(member, None):
            self.loop.remove_reader(listener.sockets[0])
            await asyncio.sleep(0)  # asyncio fails if it is closed before it has set up what it has accepted
            listener.close()

    async def _impose(self, rule):
        self.rules.append(rule)
        for side in [side for side in self.sides if isinstance(side, Accepted)]:
            if self._rejects(side) or isinstance(rule, SlowAccept) and side.other.member in rule.members:
                side.close_both()

    async def _lift(self, rule):
        self.rules.remove(rule)
        for side in list(self.sides):
            side.flush()

    async def _mend(self):
        for side in list(self.sides):
            side.stalled_until = side.delay = 0
            side.queue = collections.deque((0, item) for _, item in side.queue)
            side.flush()
        for side in [side for side in self.sides if side.is_muted]:
            side.close_both()

    async def _close(self):
        for member in list(self.listeners):
            await self._close_port(member)
        await asyncio.sleep(0)
        for side in list(self.sides):
            side.close()
        for dial in self.dials:
            dial.cancel()
        await asyncio.gather(*self.dials, return_exceptions=True)

    def _rules(self, kind):
        return [rule for rule in self.rules if isinstance(rule, kind)]

    def _rejects(self, accepted):
        return any(not rule.is_silent and (accepted.member, accepted.other.member) in rule.pairs for rule in self._rules(Partition))

    def is_silent(self, source, target):
        return self.rules and any(rule.is_silent and (source, target) in rule.pairs for rule in self._rules(Partition))

    def draw_mishap(self, side):
        for rule in self.rules and self._rules(Mishaps):
            if not rule.members.isdisjoint((side.member, side.other.member)) and rule.rng.random() < rule.chance:
                kind = rule.rng.choice(rule.kinds)
                self.mishaps[kind] += 1
                return MISHAPS[kind], rule.rng
        return None

    def admit(self, accepted):
        target, address = accepted.other.member, accepted.transport.get_extra_info("peername")
        by_pid = {process.pid: member for member in self.members if (process := member.process)}
        accepted.member = address and by_pid.get(self.owners.find(address[1], target.relay_port, by_pid))
        if accepted.member is None or self._rejects(accepted):
            accepted.close_both()
            return
        self.sides.update((accepted, accepted.other))
        accepted.other.stall(sum(rule.seconds for rule in self._rules(SlowAccept) if target in rule.members))
        dial = self.loop.create_task(self._dial(accepted.other))
        self.dials.add(dial)
        dial.add_done_callback(self.dials.discard)

    async def _dial(self, side):
        try:
            await self.loop.create_connection(lambda: side, HOST, side.member.peer_port)
        except OSError as error:
            side.connection_lost(error)
