"""The clients of test_growth.py, and the check of the backups that the members make meanwhile."""
import bisect
import calendar
import collections
import contextlib
import hashlib
import json
import math
import os
import queue
import socket
import struct
import threading
import time

from harness.client import Client, grpc, rpc
from harness.load import Writer
from harness.programs import OURS, run
from harness.raw_http2 import (
    DATA,
    END_HEADERS,
    END_STREAM,
    GOAWAY,
    HEADERS,
    RST_STREAM,
    WINDOW_UPDATE,
    Raw,
    frame,
    grpc_message,
    request_headers,
)


class TimedWriter(Writer):
    """Also remembers when each write was acknowledged."""

    def __init__(self, cluster, **options):
        self.history = []  # (time of the day, revision)
        super().__init__(cluster, **options)

    def act(self, client):
        super().act(client)
        self.history.append((time.time(), self.newest[1]))

    def revision_before(self, moment):
        count = bisect.bisect(self.history, (moment,))
        return self.history[count - 1][1] if count else 0


class RenewalStream:
    """A LeaseKeepAlive stream that sends many renewals in one write. On a busy machine, Python's gRPC sends too few a second."""

    WINDOW = 1 << 30

    def __init__(self, member):
        self.raw = Raw(member, settings=struct.pack(">HI", 4, self.WINDOW))  # the initial window of streams
        self.raw.send(frame(WINDOW_UPDATE, 0, 0, struct.pack(">I", self.WINDOW)) +
                      frame(HEADERS, END_HEADERS, 1, request_headers(b"/etcdserverpb.Lease/LeaseKeepAlive")))

    def renew(self, leases):
        if leases:
            self.raw.send(frame(DATA, 0, 1, b"".join(grpc_message(rpc.LeaseKeepAliveRequest(ID=lease).SerializeToString())
                                                     for lease in leases)))

    def answers(self):
        data = b""
        with contextlib.suppress(OSError):
            for kind, flags, _, payload in self.raw.frames(math.inf):
                if kind in (GOAWAY, RST_STREAM) or kind == HEADERS and flags & END_STREAM:
                    return
                data += payload if kind == DATA else b""
                while len(data) >= (end := 5 + int.from_bytes(data[1:5], "big")):
                    yield rpc.LeaseKeepAliveResponse.FromString(data[5:end])
                    data = data[end:]

    def close(self):
        """The thread that reads the answers ends, and with it the socket."""
        self.raw.socket.shutdown(socket.SHUT_RDWR)


class Renewer(threading.Thread):
    """Keeps a crowd of leases alive on one stream, as a client library does. If the stream breaks or falls silent, it takes the
    next of `members()`. `errors` collects the findings.

    A busy machine or a lost quorum may end any lease. So one more lease, the canary, has a stream of its own and a much shorter
    life. While the canary lives, no lease of the crowd may end."""

    TTL, PERIOD = 8, 2
    CANARY_TTL, PAUSE, SILENCE = 2, 0.25, 2

    def __init__(self, sandbox, members, crowd):
        super().__init__(daemon=True)
        self.members = members
        self.crowd = range(1000, 1000 + crowd)
        self.missing = set(self.crowd)  # to be granted
        self.ended = queue.SimpleQueue()
        self.seen_beside = {}  # by lease: the canary that lived when it was last renewed
        self.canary = None
        self.canary_lives_until = 0
        self.canaries = self.renewed = 0
        self.heard_at = 0
        self.errors = []
        self.finished = threading.Event()
        sandbox.defer(self.finish)
        self.start()

    def run(self):
        index = 0
        while not self.finished.wait(0.05):
            members = self.members()
            index += 1
            if not members:
                continue
            member = members[index % len(members)]
            with contextlib.suppress(grpc.RpcError, StopIteration, OSError), Client(member, timeout=1) as client, \
                    contextlib.closing(RenewalStream(member)) as stream:
                self.use(client, stream)

    def use(self, client, stream):
        pending, sent_at = collections.deque(), {}
        listener = threading.Thread(target=self.listen, args=(stream, pending), daemon=True)
        listener.start()
        while listener.is_alive() and not self.finished.is_set():
            self.tend_canary(client)
            now = time.monotonic()
            if not pending:
                self.heard_at = now
            if now > self.heard_at + self.SILENCE:
                return
            due = [lease for lease in self.crowd if lease not in self.missing and now >= sent_at.get(lease, 0) + self.PERIOD]
            sent_at.update(dict.fromkeys(due, now))
            pending.extend((lease, self.canary) for lease in due)
            stream.renew(due)
            self.grant_some(client)
            self.finished.wait(self.PAUSE)

    def listen(self, stream, pending):
        for answer in stream.answers():
            lease, canary = pending.popleft()
            self.heard_at = time.monotonic()
            if answer.ID != lease:
                self.errors.append(f"the renewal of lease {lease} was answered for lease {answer.ID}")
            elif answer.TTL > 0:
                self.renewed += 1
                self.seen_beside[lease] = canary
            else:
                self.ended.put((lease, self.seen_beside.pop(lease, None)))

    def tend_canary(self, client):
        """Judges the leases that had ended before the canary was asked."""
        ended = [self.ended.get() for _ in range(self.ended.qsize())]
        self.missing.update(lease for lease, _ in ended)
        asked_at = time.monotonic()
        if self.canary is not None and client.keep_alive(self.canary).TTL > 0:
            self.errors += [f"lease {lease} has ended although it was renewed every {self.PERIOD} s and lives for {self.TTL} s"
                            for lease, canary in ended if canary == self.canary]
        else:
            if time.monotonic() < self.canary_lives_until:
                self.errors.append("a lease has ended earlier than its last renewal had promised")
            self.canary, self.canary_lives_until = None, 0
            self.canary = client.grant(self.CANARY_TTL).ID
            self.canaries += 1
        self.canary_lives_until = asked_at + self.CANARY_TTL

    def grant_some(self, client):
        """A part at a time, which also spreads the renewals over the period."""
        some = sorted(self.missing)[:int(len(self.crowd) * self.PAUSE / self.PERIOD)]
        for lease, grant in [(lease, client.later("grant_", timeout=1, ID=lease, TTL=self.TTL)) for lease in some]:
            if grant.exception() is None or "already exists" in grant.exception().details():
                self.missing.discard(lease)

    def finish(self):
        self.finished.set()
        self.join()


class Backups:
    """The directory that all members back up to."""

    def __init__(self, directory, earliest):
        self.directory = directory
        self.earliest = earliest  # no backup that is still unchecked began before this time of the day
        self.checked = set()

    def check_new(self, writer, hash_at):
        """hash_at(revision) returns the cluster's HashKV answer, or None if it is compacted."""
        names = os.listdir(self.directory) if self.directory.is_dir() else []
        for name in sorted(name for name in set(names) - self.checked if name.endswith(".db")):
            copy = self.directory.with_suffix(".checked")
            try:
                os.link(self.directory / name, copy)
            except FileNotFoundError:  # newer ones have replaced it
                continue
            self.check(name, copy, writer, hash_at)
            os.unlink(copy)
            self.checked.add(name)

    def check(self, name, path, writer, hash_at):
        def etcdutl(*words):
            return run(OURS.etcdutl, "-w", "json", *words, path).stdout

        content = path.read_bytes()
        assert hashlib.sha256(content[:-32]).digest() == content[-32:], f"the backup {name} does not end with its hash"
        etcdutl("snapshot", "verify")
        revision, wanted = json.loads(etcdutl("snapshot", "status"))["revision"], writer.revision_before(self.earliest)
        assert revision >= wanted, f"the backup {name} has revision {revision}, but {wanted} was acknowledged before it began"
        # One backup is made at a time, so the next one began after this one had got its name.
        self.earliest = max(self.earliest, calendar.timegm(time.strptime(name, "etcd-%Y%m%dT%H%M%SZ.db")))
        # The status of an empty store says revision 0, which to HashKV means the newest.
        own, clusters = json.loads(etcdutl("hashkv")), hash_at(max(revision, 1))
        if clusters is not None and own["compactRevision"] == clusters.compact_revision:
            assert own["hash"] == clusters.hash, f"the backup {name} has other data than the cluster had at revision {revision}"
