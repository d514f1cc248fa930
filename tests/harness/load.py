"""Clients that keep a cluster busy, and remember what was acknowledged."""
import threading
import time

from .client import Client, grpc, is_retried, put_op, rpc
from .waiting import wait_for

# What etcd itself answers while it is being removed, while it gives up its leadership, and if a deadline ends a read.
PASSING_IN_ETCD = "raft: stopped", "raft proposal dropped", "rangeKeys: context cancelled: context deadline exceeded"


class Worker(threading.Thread):
    """A client that calls act(client) over and over until finish(), each time on another member. A loyal one
    stays with its member until that fails. `errors` collects those errors after which etcd's clients would
    not retry."""

    def __init__(self, cluster, loyal=False, pause=0):
        super().__init__(daemon=True)
        self.cluster = cluster
        self.loyal = loyal
        self.pause = pause
        self.answered = 0
        self.done = 0     # successful calls
        self.unknown = 0  # failed calls
        self.errors = []
        self.longest = 0  # seconds without an answer
        self.ended = threading.Event()
        cluster.sandbox.defer(self.finish)
        self.start()

    def act(self, client):
        raise NotImplementedError

    def run(self):
        clients = {}
        index, last = 0, time.monotonic()
        while not self.ended.is_set():
            members = list(self.cluster.members)
            member = members[index % len(members)]
            index += not self.loyal
            if member not in clients:
                clients[member] = Client(member, timeout=1)
            try:
                self.act(clients[member])
                self.answered += 1
                self.done += 1
                now = time.monotonic()
                self.longest, last = max(self.longest, now - last), now
                time.sleep(self.pause)
            except grpc.RpcError as error:
                self.unknown += 1
                index += self.loyal
                passing = not member.release.ours and error.details() in PASSING_IN_ETCD
                if not is_retried(error) and not passing:
                    self.errors.append(f"{member.name}: {error.code()}: {error.details()}")
                time.sleep(0.01)
            except AssertionError as failure:
                self.errors.append(f"{member.name}: {failure}")
        for client in clients.values():
            client.close()

    def finish(self):
        self.ended.set()
        self.join()


class Writer(Worker):
    """Writes one key after another and remembers which writes were acknowledged."""

    def __init__(self, cluster, prefix=b"written/", **options):
        self.prefix = prefix
        self.number = 0
        self.acknowledged = {}
        self.newest = None  # key and revision
        super().__init__(cluster, **options)

    def act(self, client):
        self.number += 1
        key = self.prefix + b"%06d" % self.number
        revision = client.put(key, b"%d" % self.number).header.revision
        self.acknowledged[key] = revision
        self.newest = key, revision

    def goes_on(self, times):
        """Waits until `times` more writes are acknowledged."""
        wanted = len(self.acknowledged) + times
        wait_for(f"{times} more writes", lambda: len(self.acknowledged) >= wanted)

    def check(self, member):
        end = self.prefix[:-1] + bytes([self.prefix[-1] + 1])
        found = {kv.key: kv.mod_revision for kv in member.client.get(self.prefix, range_end=end).kvs}
        lost = {key: revision for key, revision in self.acknowledged.items() if found.get(key) != revision}
        assert not lost, f"{member.name} has lost {len(lost)} acknowledged writes, such as {sorted(lost)[:3]}"


class Reader(Worker):
    """Checks that every member shows the writes that a writer knows to be acknowledged."""

    def __init__(self, cluster, writer, **options):
        self.writer = writer
        super().__init__(cluster, **options)

    def act(self, client):
        if self.writer.newest is None:
            time.sleep(0.01)
            return
        key, revision = self.writer.newest
        answer = client.get(key)
        assert [kv.mod_revision for kv in answer.kvs] == [revision] and answer.header.revision >= revision, f"a stale read of {key}"


class Counter(Worker):
    """Increments a number over and over, in a transaction that fails if another client was faster."""

    KEY = b"counter"

    def act(self, client):
        kvs = client.get(self.KEY).kvs
        value = int(kvs[0].value) if kvs else 0
        revision = kvs[0].mod_revision if kvs else 0
        answer = client.txn(
            compare=[rpc.Compare(result=rpc.Compare.EQUAL, target=rpc.Compare.MOD, key=self.KEY, mod_revision=revision)],
            success=[put_op(self.KEY, b"%d" % (value + 1))])
        self.done -= not answer.succeeded

    @classmethod
    def check(cls, cluster, counters):
        """All acknowledged increments must be there; those with an unknown outcome may be."""
        value = int(cluster.members[0].client.get(cls.KEY).kvs[0].value)
        done, unknown = (sum(getattr(counter, name) for counter in counters) for name in ("done", "unknown"))
        assert done <= value <= done + unknown, f"{done} additions acknowledged, {unknown} of unknown outcome: {value}"


class Load:
    """Clients that write, increment and read until finish(), and remember the results. Some stay with one
    member."""

    def __init__(self, cluster, pause=0.002):
        self.cluster = cluster
        self.writers = [Writer(cluster, prefix=b"loyal/", loyal=True, pause=pause),
                        Writer(cluster, prefix=b"restless/", pause=pause)]
        self.counters = [Counter(cluster, loyal=True, pause=pause) for _ in range(2)]
        self.readers = [Reader(cluster, writer, pause=pause) for writer in self.writers]
        self.workers = [*self.writers, *self.counters, *self.readers]

    @property
    def acknowledged(self):
        return sum(len(writer.acknowledged) for writer in self.writers)

    def longest(self):
        """The longest time that a client waited for an answer, in seconds."""
        return max(worker.longest for worker in self.workers)

    def summary(self):
        return (f"{self.acknowledged} writes and {sum(counter.done for counter in self.counters)} additions acknowledged, "
                f"{sum(reader.done for reader in self.readers)} reads, {sum(worker.unknown for worker in self.workers)} of "
                f"unknown outcome")

    def goes_on(self, times=10):
        """Waits until every client has had `times` more answers."""
        wanted = [(worker, worker.answered + times) for worker in self.workers]
        wait_for("every client goes on", lambda: all(worker.answered >= count for worker, count in wanted))

    def check_errors(self):
        errors = [error for worker in self.workers for error in worker.errors]
        assert not errors, f"{len(errors)} errors that no client tries again, such as {errors[:3]}"

    def finish(self):
        """All acknowledged writes must be on every member, and all members must have the same data."""
        for worker in self.workers:
            worker.finish()
        self.cluster.catch_up()
        for writer in self.writers:
            for member in self.cluster.members:
                writer.check(member)
        Counter.check(self.cluster, self.counters)
        self.check_errors()
        print(self.summary())
