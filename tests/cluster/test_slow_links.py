"""The slow links of the harness have the delay, the jitter and the loss that a test asks for."""
import contextlib
import socket
import time

import pytest
from harness.network import UNDER_WAY
from harness.waiting import LIMIT

LATE = 25  # ms that a busy machine may add to the fastest of many trips
SO_RCVBUFFORCE = 33


@pytest.fixture
def network(sandbox):
    network = sandbox.network(slow=True)
    for _ in range(3):
        network.place()
    return network


def trips(source, sink, count=10):
    """In milliseconds."""
    times = []
    with source.socket() as sender, sink.socket() as receiver:
        receiver.settimeout(LIMIT)
        for number in range(count):
            begun = time.monotonic()
            sender.sendto(b"%d" % number, receiver.getsockname())
            assert receiver.recv(100) == b"%d" % number
            times.append(1000 * (time.monotonic() - begun))
    return times


def arrivals(source, sink, numbers, patience):
    """Sends the numbers, and returns those that arrive until none has for `patience` seconds."""
    seen = []
    with source.socket() as sender, sink.socket() as receiver, contextlib.suppress(TimeoutError):
        receiver.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 16 << 20)
        receiver.settimeout(patience)
        for number in numbers:
            sender.sendto(b"%d" % number, receiver.getsockname())
        while True:
            seen.append(int(receiver.recv(100)))
    return seen


@pytest.mark.parametrize("ways, there, back", [(1, 40, 0), (-1, 0, 40)], ids=["sent", "received"])
def test_a_delay_holds_only_for_what_is(network, ways, there, back):
    one, other, _ = network.places
    one.delay(40, ways=ways)
    assert there - 1 <= min(trips(one, other)) <= there + LATE
    assert back - 1 <= min(trips(other, one)) <= back + LATE


def test_a_delay_of_the_network_holds_between_all_until_it_is_taken_back(network):
    one, other, third = network.places
    for delay in 30, 0:
        network.delay(delay)
        for source, sink in (one, other), (other, one), (other, third):
            assert delay - 1 <= min(trips(source, sink)) <= delay + LATE


def test_jitter_spreads_the_delay(network):
    network.delay(30, jitter=20)
    times = trips(*network.places[:2], count=40)
    assert 9 <= min(times) < max(times) - 15


def test_a_lossy_link_loses_its_share(network):
    one, other, _ = network.places
    one.delay(0, loss=20, ways=1)
    assert 260 <= len(arrivals(one, other, range(400), patience=1)) <= 370


def test_a_link_keeps_the_order_and_holds_only_so_many_frames(network):
    one, other, _ = network.places
    one.delay(2000, ways=1)
    end = time.monotonic() + 1  # the last one is sent before the first arrives
    seen = arrivals(one, other, (number for number in range(UNDER_WAY + 1000) if time.monotonic() < end), patience=3)
    assert 100 < len(seen) <= UNDER_WAY
    assert seen == sorted(seen)
