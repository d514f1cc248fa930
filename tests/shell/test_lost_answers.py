"""etcdctl must not repeat or lose anything when members are killed and answers are lost."""
import base64
import contextlib
import itertools
import json

import pytest
from harness.load import Writer
from harness.options import scale
from harness.programs import OURS, run
from harness.relay import Relay
from harness.waiting import wait_for

PREFACE, FRAME_HEADER, DATA = 24, 9, 0  # of HTTP/2
EMPTY = 5  # the size of a request without fields, such as the Status with which the shell explains a failure


class ForgetfulRelay(Relay):
    """Every tenth request reaches the server, but then the relay closes the connection instead of passing on the answer."""

    def __init__(self, port):
        self.requests, self.dropped = itertools.count(1), 0
        self.doomed = {}  # a stream for each connection to the server
        super().__init__(port)

    def copy(self, source, sink):
        with contextlib.suppress(OSError), source.makefile("rb") as reader:
            from_client = source.getsockname()[1] == self.port
            sink.sendall(reader.read(PREFACE if from_client else 0))
            while len(header := reader.read(FRAME_HEADER)) == FRAME_HEADER:
                payload, stream = reader.read(int.from_bytes(header[:3], "big")), header[5:]
                if from_client and header[3] == DATA and len(payload) > EMPTY and next(self.requests) % 10 == 0:
                    self.doomed[sink] = stream
                if self.doomed.get(source) == stream:
                    self.dropped += 1
                    break
                sink.sendall(header + payload)
        self.cut((source, sink))


@pytest.fixture
def relay(member):
    with contextlib.closing(ForgetfulRelay(member.port)) as made:
        yield made


def command(endpoints, *words):
    return OURS.etcdctl, f"--endpoints={endpoints}", "--dial-timeout=30s", "--command-timeout=30s", *words


@pytest.mark.quick
def test_a_put_whose_answer_is_lost_is_not_sent_again_but_a_read_is(member, relay):
    puts = scale(300, in_soak=10_000)
    lines = "".join(f"put counter {i + 1}\n" for i in range(puts))
    done = run(*command(relay.url, "--keep-going"), input=lines, status=1, timeout=600)
    assert (member.client.get(b"counter").kvs[0].version, relay.dropped) == (puts, puts // 10)
    assert done.stdout.count("OK\n") == puts - puts // 10
    assert run(*command(relay.url), input="get counter --print-value-only\n" * 20).stdout == f"{puts}\n" * 20


def test_an_import_whose_answers_are_lost_puts_each_key_once(member, relay):
    lines = "".join(f'{{"key":"/once/{i}","value":"{i}"}}\n' for i in range(1000))
    done = run(*command(relay.url, "import", "--max-txn-ops=20", "-"), input=lines)
    assert done.stdout == "1000 created, 0 changed, 0 the same\n"
    assert relay.dropped > 5
    assert [kv.version for kv in member.client.everything().kvs] == [1] * 1000


def test_watches_and_leases_live_through_the_death_of_members(sandbox, cluster):
    def seen():
        events = (event for line in printed.read_text().split("\n")[:-1] for event in json.loads(line)["Events"])
        return [(base64.b64decode(event["kv"]["key"]), event["kv"]["mod_revision"]) for event in events]

    lease = cluster[0].client.grant(8).ID
    cluster[0].client.put(b"alive", b"x", lease=lease)
    keeper = sandbox.spawn(*command(cluster.endpoints, "lease", "keep-alive", f"{lease:x}"))
    printed = sandbox.path("events")
    with open(printed, "wb") as output:
        sandbox.spawn(*command(cluster.endpoints, "watch", "--prefix", "seen/", "--rev=1", "-w", "json"), stdout=output)
    writer = Writer(cluster, prefix=b"seen/", pause=0.02)
    for number in range(scale(3, in_soak=100)):
        writer.goes_on(10)
        cluster[number % 3].kill()
        writer.goes_on(10)
        cluster[number % 3].start()
    writer.finish()
    last = b"seen/end", cluster[0].client.put(b"seen/end").header.revision
    wait_for("the watch sees the last put", lambda: last in seen())
    happened = cluster[0].client.events(3, cluster[0].client.revision())  # all after the put of "alive"
    assert seen() == [(event.kv.key, event.kv.mod_revision) for event in happened]
    renewals = keeper.log().count("keepalived")
    keeper.wait_for_log("keepalived", times=renewals + 1)
    assert cluster[0].client.get(b"alive").count == 1
