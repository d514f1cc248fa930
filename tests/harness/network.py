"""A private network for the members of a cluster, whose links can be cut and slowed.

Each member has its own network namespace. All are connected to one bridge, where the test itself has the
first address. This needs root and iproute2; without them the test is skipped.

Links are cut in one direction at a time: frames from one member to another go to an Ethernet address that
does not exist. They are lost silently, as if a switch had failed. The test can still reach every member.

With slow=True the members have a second bridge for peer traffic only. Each member's link to it can delay and
lose frames, separately for each direction. The kernel's netem does this, or slow_link if the kernel has none.
So a slow link slows the members, but not the test's clients.
"""
import contextlib
import ctypes
import itertools
import os
import re
import socket
import subprocess
import threading

import pytest

from .ports import free_port
from .programs import built, installed

_numbers = itertools.count()
_NOBODY = "02:00:00:00:00:ff"
_CLONE_NEWNET = 0x40000000
# Ends the names of namespaces. Tests in a container may see them too, and there a process id means something else.
_PIDS = f"in{os.stat('/proc/self/ns/pid').st_ino}"
UNDER_WAY = 4096  # frames in transit, in each direction of a slow link


def _ip(*words, check=True):
    return subprocess.run([installed("ip"), *words], capture_output=True, text=True, check=check)


def _has_netem(namespace):
    words = ["tc", "-n", namespace, "qdisc", "add", "dev", "lo", "root", "netem", "delay", "1ms"]
    return subprocess.run(words, capture_output=True, check=False).returncode == 0


def _own_prefix():
    """Made from a port, because no other test has the same."""
    port = free_port()
    return f"10.{128 + port // 256}.{port % 256}"


@contextlib.contextmanager
def isolated():
    """Moves this thread, and the processes that it starts, into a new namespace with nothing but loopback."""
    libc = ctypes.CDLL(None, use_errno=True)
    with open("/proc/thread-self/ns/net", "rb") as former:
        if libc.unshare(_CLONE_NEWNET) != 0:
            pytest.skip(f"no network namespaces here: {os.strerror(ctypes.get_errno())}")
        try:
            _ip("link", "set", "lo", "up")
            yield
        finally:
            assert libc.setns(former.fileno(), _CLONE_NEWNET) == 0


def _sweep():
    """Removes what is left of tests that were killed."""
    for line in _ip("netns", "list", check=False).stdout.splitlines():
        found = re.match(rf"(ce(\d+)n\d+)-\d+{_PIDS}\b", line)
        if found and not os.path.exists(f"/proc/{found[2]}"):
            _ip("netns", "del", line.split()[0], check=False)
            for bridge in found[1], f"{found[1]}s":
                _ip("link", "del", bridge, check=False)


class _Cable:
    """A link with one end in the namespace and one on the bridge."""

    def __init__(self, namespace, device, other, bridge, address=None):
        self.namespace, self.device, self.other = namespace, device, other
        self._make()
        if address:
            _ip("-n", namespace, "link", "set", device, "address", address)
        _ip("link", "set", other, "master", bridge, "up")
        _ip("-n", namespace, "link", "set", device, "up")

    def _make(self):
        _ip("link", "add", self.other, "type", "veth", "peer", "name", self.device, "netns", self.namespace)

    def close(self):
        """The devices disappear with their namespace."""


class _Netem(_Cable):
    """Each end delays the frames that it sends."""

    kind = "netem"

    def set(self, out, delay, jitter, loss):
        where = ["-n", self.namespace, "qdisc", "replace", "dev", self.device] if out else ["qdisc", "replace", "dev", self.other]
        subprocess.run(["tc", *where, "root", "netem", "limit", f"{UNDER_WAY}", "delay", f"{delay}ms", f"{jitter}ms", "loss",
                        f"{loss}%"], capture_output=True, check=True)


class _SlowLink(_Cable):
    """A slow_link process forwards the frames."""

    kind = "slow_link"

    def _make(self):
        if not os.access("/dev/net/tun", os.R_OK | os.W_OK):
            pytest.skip("no slow links here: the kernel has neither netem nor /dev/net/tun")
        self.process = subprocess.Popen([built("tests/harness/slow_link"), self.namespace, self.device, self.other, f"{UNDER_WAY}"],
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1)
        self._answered("ready")

    def _answered(self, wanted):
        answer = self.process.stdout.readline().strip()
        if answer != wanted:
            raise OSError(f"slow_link: {answer or f'ended with {self.process.wait()}'}")

    def set(self, out, delay, jitter, loss):
        self.process.stdin.write(f"{'out' if out else 'in'} delay {delay} jitter {jitter} loss {loss}\n")
        self._answered("ok")

    def close(self):
        self.process.stdin.close()
        self.process.wait(10)


class Place:
    """The network of one member, for Member(place=...). address is for clients, peer_address for other
    members."""

    def __init__(self, network, number, cable=_Cable):
        self.network = network
        self.address = self.peer_address = f"{network.prefix}.{number + 1}"
        self.device = "e0"
        self.namespace = f"{network.name}-{number}{_PIDS}"
        self.command = ("ip", "netns", "exec", self.namespace)
        _ip("netns", "add", self.namespace)
        network.namespaces.append(self.namespace)
        _ip("-n", self.namespace, "link", "set", "lo", "up")
        self.link = cable(self.namespace, "e0", f"{network.name}p{number}", network.name)
        _ip("-n", self.namespace, "addr", "add", f"{self.address}/24", "dev", "e0")
        if cable is not _Cable:
            network.slow_links.append(self.link)
        elif network.slow:
            self.device = "e1"
            self.ethernet = f"02:00:00:00:01:{number:02x}"
            self.peer_address = f"{network.peer_prefix}.{number + 1}"
            self.link = network.slow(self.namespace, "e1", f"{network.name}s{number}", network.peer_bridge, self.ethernet)
            network.slow_links.append(self.link)
            _ip("-n", self.namespace, "addr", "add", f"{self.peer_address}/24", "dev", "e1")

    def _neighbour(self, other, ethernet):
        _ip("-n", self.namespace, "neigh", "replace", other.peer_address, "lladdr", ethernet, "dev", self.device, "nud",
            "permanent")

    def lose(self, other):
        """Loses everything that is sent from here to the other member."""
        self._neighbour(other, _NOBODY)

    def reach(self, other):
        if self.network.slow:  # the kernel gives up on ARP if the answer takes seconds, so set the address
            self._neighbour(other, other.ethernet)
        else:
            _ip("-n", self.namespace, "neigh", "del", other.peer_address, "dev", self.device, check=False)

    def delay(self, milliseconds, jitter=0, loss=0, ways=2):
        """Delays frames between this member and the others by `milliseconds`, plus or minus `jitter`, and
        loses `loss` percent of them. ways: 2: both directions, 1: only frames from here, -1: only frames
        to here."""
        if ways != -1:
            self.link.set(True, milliseconds, jitter, loss)
        if ways != 1:
            self.link.set(False, milliseconds, jitter, loss)

    def socket(self):
        """A UDP socket in the test's own process, bound to this member's peer address."""
        made = []

        def make():
            with open(f"/run/netns/{self.namespace}", "rb") as namespace:
                if ctypes.CDLL(None, use_errno=True).setns(namespace.fileno(), _CLONE_NEWNET) != 0:
                    return
            made.append(socket.socket(socket.AF_INET, socket.SOCK_DGRAM))
        thread = threading.Thread(target=make)  # a namespace applies to one thread only
        thread.start()
        thread.join()
        made[0].bind((self.peer_address, 0))
        return made[0]


class Outpost(Place):
    """A client's host, whose link to all members can delay and lose frames."""

    def __init__(self, network):
        super().__init__(network, 40 + len(network.namespaces), network.slow_cable())


class Network:
    def __init__(self, slow=False):
        _sweep()
        self.name = f"ce{os.getpid()}n{next(_numbers) % 100}"
        self.prefix = _own_prefix()
        self.namespaces = []
        self.places = []
        self.slow = None        # the class of the slow links; None: there are none
        self.slow_links = []
        if (done := _ip("link", "add", self.name, "type", "bridge", check=False)).returncode != 0:
            pytest.skip(f"no private network here: {done.stderr.strip()}")
        _ip("link", "set", self.name, "up")
        _ip("addr", "add", f"{self.prefix}.1/24", "dev", self.name)
        if slow:
            self._prepare_slow_links()

    def _prepare_slow_links(self):
        self.peer_prefix = _own_prefix()
        self.peer_bridge = f"{self.name}s"
        _ip("link", "add", self.peer_bridge, "type", "bridge")
        _ip("link", "set", self.peer_bridge, "up")
        self.slow = self.slow_cable()

    def slow_cable(self):
        _ip("netns", "add", f"{self.name}-0{_PIDS}")
        kind = _Netem if _has_netem(f"{self.name}-0{_PIDS}") else _SlowLink
        _ip("netns", "del", f"{self.name}-0{_PIDS}")
        return kind

    def place(self):
        new = Place(self, len(self.places) + 1)
        for other in self.places:
            other.reach(new)
            new.reach(other)
        self.places.append(new)
        return new

    def delay(self, milliseconds, jitter=0, loss=0):
        """Delays the links between all members."""
        for place in self.places:
            place.delay(milliseconds, jitter, loss, ways=1)

    def cut(self, one, others, ways=2):
        """Cuts the links between one member and the others. ways=1: loses only what `one` sends, -1: only
        what the others send."""
        for other in others:
            if ways != -1:
                one.lose(other)
            if ways != 1:
                other.lose(one)

    def heal(self):
        for one in self.places:
            for other in self.places:
                if one is not other:
                    one.reach(other)

    def close(self):
        for link in self.slow_links:
            link.close()
        for namespace in self.namespaces:
            _ip("netns", "del", namespace, check=False)
        for bridge in self.name, f"{self.name}s":
            _ip("link", "del", bridge, check=False)
        ended = [code for code in (link.process.returncode for link in self.slow_links if link.kind == "slow_link") if code]
        if ended:
            raise OSError(f"slow_link ended with {ended}")
