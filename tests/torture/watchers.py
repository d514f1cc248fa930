"""The clients that watch. Like the others, they only record what they were told."""
import contextlib
import json
import os
import subprocess
import threading
from pathlib import Path

from harness.client import grpc, rpc
from harness.programs import ETCD35, installed, node_modules

from .clients import BULK, Client, prefix_range
from .history import Batch, Event, Version, Watch

# Otherwise gRPC would take megabytes off the server's hands while nobody reads.
_SMALL_WINDOW = ("grpc.http2.bdp_probe", 0), ("grpc.http2.lookahead_bytes", 1 << 16)


class Watcher(Client):
    """Watches all keys, and stays with a member for as long as the stream lasts."""

    reached = 1  # the highest revision that a response has brought it to

    def act(self):
        for batch in self.responses():
            self.reached = max(self.reached, batch.reached)

    def next_start(self, *steps_back):
        """Where it has left off, or so many revisions earlier."""
        return max(self.reached - self.rng.choice((0, *steps_back)), self.world.compacted) + 1

    def responses(self):
        member = self.anywhere()
        return self.recorder.watch(member, member.patient(None).watch_once, "", self.next_start())


class RoamingWatcher(Watcher):
    """Watches a prefix, moves on after a while, and often begins in the past."""

    def responses(self):
        member, prefix = self.anywhere(), self.rng.choice(("register/", "counter/", "lock/"))
        return self.recorder.watch(member, member.patient(self.rng.uniform(0.5, 8)).watch_once, prefix, self.next_start(0, 30))


class LaggingWatcher(Watcher):
    """Stops reading for seconds, so that the member has to hold events back. It leaves in the middle of a backlog, and resumes
    elsewhere: after the last event as Go's client does, or after the header's revision as Node's and APISIX do."""

    def responses(self):
        prefix = self.rng.choice(("", BULK))
        start = due = self.next_start(self.reached)
        for _ in range(3):
            member = self.anywhere()
            with member.connect(timeout=10, options=_SMALL_WINDOW) as client:
                for batch in self.recorder.watch(member, client.watch_once, prefix, start, due):
                    yield batch
                    due = batch.reached + 1
                    start = batch.revision + 1 if batch.is_resumable and self.rng.random() < 0.5 else due
                    if self.ended.wait(self.rng.choice((0, 0, 0, 3))) or self.rng.random() < 0.2:
                        break


class ThirdPartyWatcher(Watcher):
    """Watches through a program that resumes by itself, after the header's revision. A relay moves it from member to member."""

    def __init__(self, world, number, ended):
        super().__init__(world, number, ended)
        self.relay = world.sandbox.relay(world.members[0].port, delay=0.005, deaf=False)

    def move(self):
        if members := self.candidates():
            self.relay.lead_to(self.rng.choice(members).port)

    def responses(self):
        self.move()
        for batch in self.follow(self.next_start(self.reached, self.reached), seconds=self.rng.uniform(3, 10)):
            yield batch
            if self.rng.random() < (0.4 if len(batch.events) > 1 else 0.03):  # mostly within a backlog
                self.move()


class ProxyWatcher(ThirdPartyWatcher):
    """Behind etcd's grpc-proxy, which merges a watch into a current one of the same keys as soon as a header says that it has
    caught up."""

    @staticmethod
    def prepare():
        return ETCD35.etcd

    def __init__(self, world, number, ended):
        super().__init__(world, number, ended)
        self.proxy = world.sandbox.proxy([self.relay.url], release=ETCD35).start()
        self.connection = self.proxy.connect()

    def follow(self, start, seconds):
        def requests(create):
            yield rpc.WatchRequest(create_request=create)
            is_over.wait()  # the proxy ends a stream whose requests have ended

        def open_stream(create):
            return self.connection.watch(requests(create), seconds)

        is_over = threading.Event()
        current = open_stream(rpc.WatchCreateRequest(**prefix_range(BULK)))
        with contextlib.suppress(grpc.RpcError):
            next(current, None)
            yield from self.recorder.watch(self.proxy, open_stream, BULK, start)
        current.cancel()
        is_over.set()


class NodeWatcher(ThirdPartyWatcher):
    """Node's library etcd3. Its streams together are recorded as one watch, with one exception: it also resumes from the header of
    a created response, which has the member's revision, so with any server it jumps if a stream breaks right after that."""

    @staticmethod
    def prepare():
        return installed("node"), node_modules()

    def messages(self, start, seconds):
        node, modules = self.prepare()
        command = [node, Path(__file__).with_name("watcher.js"), self.relay.url, BULK, str(start), str(seconds)]
        with subprocess.Popen(command, stdout=subprocess.PIPE, env={**os.environ, "NODE_PATH": str(modules)}) as process:
            for line in process.stdout:
                if self.ended.is_set():
                    process.kill()
                    return
                yield json.loads(line)
        assert process.returncode == 0, "watcher.js has failed; its error is printed above"

    def follow(self, start, seconds):
        record, has_data = None, False
        for message in self.messages(start, seconds):
            match message:
                case ["connecting", asked] if not has_data:
                    record = Watch("node", BULK, asked, [])
                    self.world.history.append(record)
                case ["connected"]:
                    has_data = False
                case ["data", revision, puts]:
                    has_data = True
                    versions = [Version(*fields) for fields in puts]
                    record.batches.append(Batch(self.world.now(), revision, tuple(Event(one.modified, one.key, one) for one in versions)))
                    yield record.batches[-1]


# By their names in --without. prepare() skips if the program is missing.
THIRD_PARTY = {"grpc-proxy": ProxyWatcher, "node": NodeWatcher}
