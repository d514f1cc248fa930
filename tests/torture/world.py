"""The cluster of one trial: its members behind their relays, and what can be waited for."""
import contextlib
import copy
import json
import signal
import subprocess
import time

from harness.client import grpc
from harness.damage import reports
from harness.member import STAYS_AT_35, Member
from harness.programs import ETCD35, OURS

from .clients import Recorder
from .disk import Disk
from .history import Exit, Outage, Report, Request, Rules, Status
from .limits import Limit, limits_of
from .patience import LIMIT, PATIENCE, attempts
from .relays import HOST, Network

TIMEOUT = 3       # seconds, of each call while waiting
IDLE_PAUSE = 0.4  # between the calls of a client, outside the steps and after a LONG_WAIT
LONG_WAIT = 5


class GaveUp(Exception):
    """The trial cannot go on, and its history says why."""


class Machine(Member):
    """A member with its relay's port and its disk."""

    def __init__(self, world, release):
        world.machines += 1
        super().__init__(world.sandbox, f"m{world.machines}", release=release)
        self.relay_port = self.sandbox.port()
        self.relay_url = f"http://{HOST}:{self.relay_port}"
        self.disk = Disk(self.sandbox, self.data) if world.has_disks else None
        self.data /= "data"
        self.member_id = None
        self.is_voter = False
        self.is_taken = False  # by a fault
        self.is_damaged = False
        self.reports_read = 0
        self.connection = self.connect()

    def patient(self, timeout):
        """Its one connection, which outlasts its processes."""
        client = copy.copy(self.connection)
        client.timeout = timeout
        return client


class World:
    def __init__(self, sandbox, schedule, has_disks):
        self.sandbox, self.schedule, self.has_disks = sandbox, schedule, has_disks
        self.began = time.monotonic()
        limits = limits_of(schedule.partner)
        self.history = [Rules(schedule.election_timeout, leases_by_clock=Limit.LEASES_BY_CLOCK in limits)]
        self.story = [str(schedule)]
        self.recorder = Recorder(self.history, self.now)
        self.network = Network(schedule.latency)
        self.machines = 0
        self.members = []
        self.compacted = 1
        self.pause = IDLE_PAUSE  # of the clients

    def now(self):
        return time.monotonic() - self.began

    def tell(self, text):
        self.story.append(f"{self.now():8.3f} s  {time.strftime('%T', time.gmtime())}  {text}")

    def voters(self):
        return [member for member in self.members if member.is_voter]

    def others(self, *members):
        return [other for other in self.members if other not in members]

    # ---- processes ----

    def _settings(self, release):
        """As variables, because a release only warns about one that it does not know."""
        schedule = self.schedule
        settings = {"ELECTION_TIMEOUT": int(schedule.election_timeout * 1000), "HEARTBEAT_INTERVAL": int(schedule.election_timeout * 100),
                    "SNAPSHOT_COUNT": schedule.snapshot_count, "STRICT_RECONFIG_CHECK": "false"}  # it delays a change by 5 s
        if release.ours:
            settings.update(SNAPSHOT_CATCHUP_ENTRIES=20, WATCH_PROGRESS_NOTIFY_INTERVAL="500ms")
            if not schedule.fast_election:
                settings.update(FAST_ELECTION="false")
        return {**{f"ETCD_{name}": str(value) for name, value in settings.items()}, **(STAYS_AT_35 if schedule.partner is ETCD35 else {})}

    def start(self, member):
        """Does not wait, so that the next fault may strike while it recovers."""
        member.env = self._settings(member.release) | {"GOMAXPROCS": str(self.schedule.processors)}
        member.initial_cluster = ",".join(f"{other}={other.relay_url}" for other in self.members)
        self.network.open_port(member)
        member.spawn(f"--initial-advertise-peer-urls={member.relay_url}",
                     f"--advertise-client-urls={member.relay_url if self.schedule.shares_proxy else member.endpoint}",
                     f"--initial-cluster-state={'existing' if member.member_id else 'new'}")

    def kill(self, *members):
        for member in members:
            if not self.schedule.has_proxies:
                self.network.close_port(member)
        for member in members:
            member.process.kill()
        for member in members:
            if (status := member.ended(LIMIT)) != -signal.SIGKILL:
                self._note_exit(member, status)

    def stop(self, member):
        """With SIGTERM. Its port stays open while it hands over the leadership."""
        self.supervise()
        member.process.terminate()
        if member.release is OURS:
            self.wait(f"{member} ends after SIGTERM", lambda: member.process.poll() is not None, supervised=False)
            member.stopped()
        else:
            with contextlib.suppress(subprocess.TimeoutExpired):
                member.process.wait(10)
            member.kill()
        if not self.schedule.has_proxies:
            self.network.close_port(member)

    def _note_exit(self, member, status):
        self.tell(f"{member} has ended with status {status}")
        found_no_cluster = status == 1 and not (member.data / "member/wal").exists()  # it asks each member once, as etcd does
        if not found_no_cluster and Limit.MAY_EXIT not in limits_of(member.release):
            self.history.append(Exit(member.name, self.now(), status))
            raise GaveUp

    def supervise(self):
        for member in self.members:
            if member.process is not None and member.process.poll() is not None:
                self._note_exit(member, member.ended())
                self.start(member)

    # ---- looking and waiting ----

    def wait(self, what, look, pause=0.1, supervised=True):
        """Returns what look() returns, once that is true."""
        began, refusal = self.now(), ""
        for _ in attempts(lambda: [member.pid for member in self.members if member.process], pause):
            if self.now() > began + LONG_WAIT:
                self.pause = IDLE_PAUSE
            if supervised:
                self.supervise()
            try:
                if found := look():
                    return found
            except grpc.RpcError as error:
                refusal = f" ({error.details()})"
        self.history.append(Outage(self.now(), f"not within {self.now() - began:.0f} s{refusal}: {what}"))
        raise GaveUp

    def statuses(self, members, timeout=TIMEOUT):
        """Of those that answer."""
        found = {}
        for member, future in [(member, member.connection.later("status_", timeout)) for member in members]:
            if future.exception() is None:
                found[member] = future.result()
                self.history.append(Status(member.name, self.now(), found[member].raftTerm))
        return found

    def leader(self):
        """The running member that claims the latest term; None if there is none."""
        statuses = self.statuses([member for member in self.members if member.running], timeout=0.3)
        claims = {status.raftTerm: member for member, status in statuses.items() if status.leader == member.member_id}
        return claims[max(claims)] if claims else None

    def write(self, member):
        """Returns the revision."""
        return self.wait(f"{member} takes a write", lambda: self.recorder.put(member, "probe", TIMEOUT).revision)

    def has_applied(self, member, revision):
        return (self.recorder.call(member, Request("probe", serializable=True), TIMEOUT).revision or 0) >= revision

    def spread_write(self, members, pause=0.1):
        """Waits until all of these have applied a new write, and returns its revision."""
        revision = self.write(members[0])
        for member in members:
            self.wait(f"{member} has revision {revision}", lambda member=member: self.has_applied(member, revision), pause)
        return revision

    def recover(self):
        """No fault is in force. Every voter must take a write and answer a linearizable read."""
        self.network.mend()
        for member in self.voters():
            self.write(member)
            self.wait(f"{member} answers a read", lambda member=member: self.recorder.call(member, Request("probe"), TIMEOUT).revision)

    def read_log(self, member, last):
        """Watches all keys since the last compaction, so that the history has them."""
        open_stream = member.patient(PATIENCE / 2).watch_once
        self.wait(f"a watch at {member} reaches revision {last}",
                  lambda: any(batch.reached >= last for batch in self.recorder.watch(member, open_stream, "", self.compacted + 1)))

    def read_reports(self):
        """Adds to the history what the members, removed ones too, have logged about damage since the last call."""
        for member in self.sandbox.processes:
            if isinstance(member, Machine):
                new = reports(member)[member.reports_read:]
                member.reports_read += len(new)
                self.history.extend(Report(member.name, json.dumps(record), member.is_damaged) for record in new)

    def found(self):
        self.members = [Machine(self, release) for release in self.schedule.releases]
        for member in self.members:
            self.start(member)
        for member in self.members:
            member.member_id = self.wait(f"{member} starts", lambda member=member: member.patient(TIMEOUT).status_()).header.member_id
            member.is_voter = True
