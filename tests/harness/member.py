"""The process of a member or of a proxy, ours or etcd's. A Sandbox makes them and ends them."""
import collections
import contextlib
import ctypes
import http.client
import json
import os
import re
import signal
import socket
import subprocess
import time
from pathlib import Path

import pytest

from .client import Client, grpc
from .programs import OURS, check_output, run
from .threads import threads_named
from .waiting import LIMIT, wait_for

# The environment of our members in a new cluster that an etcd 3.5 will take over. Other versions only warn about it.
STAYS_AT_35 = {"ETCD_MAX_CLUSTER_VERSION": "3.5"}
# AddressSanitizer keeps 256 MB of freed memory by default, which would hide what a process holds.
SMALL_QUARANTINE = {"ASAN_OPTIONS": f"{os.environ.get('ASAN_OPTIONS', '')}:quarantine_size_mb=1"}

Response = collections.namedtuple("Response", "status text headers")


class Process:
    """A program that runs beside the test. Its output of all starts is appended to one log. `process` is None unless it is
    meant to run: a test fails if it has ended unnoticed."""

    def __init__(self, sandbox, name, release=OURS, env=None):
        self.sandbox, self.name, self.release, self.env = sandbox, name, release, dict(env or {})
        self.log_path = sandbox.path(f"{name}.log")
        self.log_path.touch()
        self.process = None
        self.frozen = False
        sandbox.processes.append(self)

    def __repr__(self):
        return self.name

    def launch(self, *words, **popen):
        """Starts exactly this command."""
        assert self.process is None, f"{self} runs already"
        with open(self.log_path, "ab") as log:
            streams = {"stdin": subprocess.DEVNULL, "stdout": log, "stderr": log}
            self.process = subprocess.Popen(list(map(str, words)), env={**os.environ, **self.env}, **{**streams, **popen})
        return self

    @property
    def pid(self):
        return self.process.pid

    @property
    def running(self):
        return self.process is not None and self.process.poll() is None and not self.frozen

    def check_alive(self):
        assert self.process.poll() is None, f"{self} has ended"

    def ended(self, limit=LIMIT):
        """Waits for the end, and returns the exit status. Ours must not have reported leaks, races or failed assertions."""
        wait_for(f"{self} ends", lambda: self.process.poll() is not None, limit, pause=0.005)
        status, self.process, self.frozen = self.process.returncode, None, False
        if self.release.ours:
            check_output(self.log())
        return status

    def stop(self, limit=LIMIT):
        self.process.terminate()
        self.stopped(limit)

    def stopped(self, limit=LIMIT):
        """After a SIGTERM. A second one could end it while it closes its files, or before it has looked for leaks."""
        assert self.ended(limit) in (0, -signal.SIGTERM), f"{self} did not stop cleanly"

    def kill(self):
        if self.process is not None:
            self.process.kill()
            self.ended()

    def freeze(self):
        """Returns once the process has stopped."""
        self.process.send_signal(signal.SIGSTOP)
        self.frozen = True
        wait_for(f"{self} stands still", lambda: os.waitid(os.P_PID, self.pid, os.WSTOPPED | os.WNOWAIT | os.WNOHANG))

    def thaw(self):
        self.process.send_signal(signal.SIGCONT)
        self.frozen = False

    def log(self):
        return self.log_path.read_text(errors="replace")

    def records(self, message):
        """The lines of the JSON log whose message contains this text."""
        lines = (json.loads(line) for line in self.log().split("\n")[:-1] if line.startswith("{"))
        return [line for line in lines if message in line.get("msg", "")]

    def wait_for_log(self, text, times=1, limit=LIMIT):
        wait_for(f"{self} logs {text!r}", lambda: self.log().count(text) >= times, limit)

    def memory(self, row="VmRSS"):
        """In bytes. VmHWM is the peak, and RssAnon leaves out the pages of files."""
        return int(re.search(rf"^{row}:\s*(\d+)", Path(f"/proc/{self.pid}/status").read_text(), re.M)[1]) * 1024

    def processor_time(self):
        """The seconds that all its threads have used, in the kernel, too."""
        clock = ctypes.c_int()
        if error := ctypes.CDLL(None).clock_getcpuclockid(self.pid, ctypes.byref(clock)):
            raise OSError(error, os.strerror(error))
        return time.clock_gettime(clock.value)


class Server(Process):
    """A process that answers clients. Its port stays the same across restarts. security, from certificates.py, makes it https."""

    def __init__(self, sandbox, name, release=OURS, env=None, host="127.0.0.1", security=None):
        super().__init__(sandbox, name, release, env)
        self.host, self.port, self.security = host, sandbox.port(), security
        self.data = sandbox.path(name)
        self._client = None

    @property
    def address(self):
        return f"{self.host}:{self.port}"

    @property
    def endpoint(self):
        return f"http{'s' if self.security and self.security.clients else ''}://{self.address}"

    @property
    def client(self):
        """One connection, until the process ends."""
        self._client = self._client or self.connect()
        return self._client

    def connect(self, **settings):
        """Another connection."""
        client = Client(self, **settings)
        self.sandbox.defer(client.close)
        return client

    def disconnect(self):
        """The next use of `client` makes a new connection, which has no backoff to wait for."""
        if self._client is not None:
            self._client.close()
            self._client = None

    def ended(self, limit=LIMIT):
        self.disconnect()
        return super().ended(limit)

    def listens(self, port=None):
        self.check_alive()
        with socket.socket() as probe:
            return probe.connect_ex((self.host, port or self.port)) == 0

    def ctl_command(self, *words, release=OURS):
        """The default timeouts of etcdctl are too short for a busy machine."""
        tls = self.security.tool_flags() if self.security and self.security.clients else ()
        return [release.etcdctl, f"--endpoints={self.endpoint}", f"--dial-timeout={LIMIT}s", f"--command-timeout={LIMIT}s", *tls,
                *words]

    def ctl(self, *words, release=OURS, **options):
        """Runs etcdctl on this server alone, with the options of run()."""
        return run(*self.ctl_command(*words, release=release), **options)

    @contextlib.contextmanager
    def http_stream(self, path, body=None, headers=None, method=None, port=None, source=None, timeout=LIMIT):
        """A GET, or with a body a POST; a dict is sent as JSON. Another port is plain HTTP. source: the client's own address."""
        where = {"host": self.host, "port": port or self.port, "timeout": timeout, "source_address": source and (source, 0)}
        if port is None and self.security and self.security.clients:
            connection = http.client.HTTPSConnection(**where, context=self.security.context(protocols=()))
        else:
            connection = http.client.HTTPConnection(**where)
        try:
            connection.request(method or ("GET" if body is None else "POST"), path,
                               json.dumps(body) if isinstance(body, dict) else body, headers or {})
            yield connection.getresponse()
        finally:
            connection.close()

    def http(self, *request, **settings):
        """The whole answer to the request of http_stream(), as text."""
        with self.http_stream(*request, **settings) as answer:
            return Response(answer.status, answer.read().decode(errors="replace"), answer.headers)

    def metric(self, name, *, default=None, path="/metrics", port=None, **labels):
        """The sum of the samples with these labels. Without a default there must be one."""
        samples = re.findall(rf"^{name}(\{{.*\}})? (\S+)$", self.http(path, port=port).text, re.M)
        values = [float(value) for found, value in samples if all(f'{label}="{text}"' in found for label, text in labels.items())]
        assert values or default is not None, f"{self} has no {name} {labels}"
        return sum(values) if values else default


class Member(Server):
    """All attributes may be changed between starts. initial_cluster is "name=url,...", or "" to leave the flag out; by default
    the member is alone. place, from a Network, gives it an address of its own. wrapper is a command that runs it."""

    def __init__(self, sandbox, name, *flags, release=OURS, env=None, place=None, security=None, wrapper=()):
        super().__init__(sandbox, name, release, env, place.address if place else "127.0.0.1", security)
        self.flags = [*flags, *(security.flags if security else ())]
        self.place, self.wrapper = place, [*(place.command if place else ()), *wrapper]
        self.peer_host, self.peer_port = place.peer_address if place else self.host, sandbox.port()
        self.initial_cluster = None

    @property
    def peer_url(self):
        return f"http{'s' if self.security and self.security.peers else ''}://{self.peer_host}:{self.peer_port}"

    @property
    def db(self):
        return self.data / "member/snap/db"

    def command(self, *flags):
        initial_cluster = f"{self.name}={self.peer_url}" if self.initial_cluster is None else self.initial_cluster
        return [*self.wrapper, self.release.etcd, f"--name={self.name}", f"--data-dir={self.data}",
                f"--listen-client-urls={self.endpoint}", f"--advertise-client-urls={self.endpoint}",
                f"--listen-peer-urls={self.peer_url}", f"--initial-advertise-peer-urls={self.peer_url}",
                *([f"--initial-cluster={initial_cluster}"] if initial_cluster else []), *self.flags, *flags]

    def spawn(self, *flags, **popen):
        """These flags hold for this start only."""
        return self.launch(*self.command(*flags), **popen)

    def start(self, *flags, limit=LIMIT, **popen):
        return self.spawn(*flags, **popen).wait_until_ready(limit)

    def start_refused(self, *flags):
        """Starts a member that must end with an error, and returns what it has logged this time."""
        before = len(self.log())
        assert self.spawn(*flags).ended() != 0
        return self.log()[before:]

    def serves(self):
        """Whether it answers a linearizable read."""
        try:
            with Client(self, timeout=2) as client:
                return bool(client.get(b"ready?"))
        except grpc.RpcError as error:
            return error.details() == "etcdserver: user name is empty"

    def wait_until_ready(self, limit=LIMIT):
        wait_for(f"{self} serves", lambda: self.listens() and self.serves(), limit)
        return self

    def status(self, timeout=LIMIT):
        with Client(self, timeout) as client:
            return client.status_()

    def id(self):
        return self.status().header.member_id


class Proxy(Server):
    """`etcd grpc-proxy` in front of some endpoints. Its TLS flags are the test's; security only tells clients how to call it."""

    def __init__(self, sandbox, name, endpoints, *flags, release=OURS, env=SMALL_QUARANTINE, security=None):
        super().__init__(sandbox, name, release, env, security=security)
        self.flags = [f"--endpoints={','.join(endpoints)}", f"--listen-addr={self.address}",
                      f"--advertise-client-url={self.address}", f"--data-dir={self.data}", *flags]

    def start(self):
        self.launch(self.release.etcd, "grpc-proxy", "start", *self.flags)
        wait_for(f"{self} listens", self.listens)
        return self


@contextlib.contextmanager
def stopped_thread(member, name):
    seize, interrupt, detach, wait_all = 0x4206, 0x4207, 17, 0x40000000
    ptrace = ctypes.CDLL(None, use_errno=True).ptrace
    ptrace.argtypes = [ctypes.c_long, ctypes.c_long, ctypes.c_void_p, ctypes.c_void_p]
    thread = threads_named(member.pid, name)[0]
    if ptrace(seize, thread, None, None) != 0:
        pytest.skip(f"no thread can be stopped: {os.strerror(ctypes.get_errno())}")
    try:
        assert ptrace(interrupt, thread, None, None) == 0
        os.waitpid(thread, wait_all)
        yield
    finally:
        ptrace(detach, thread, None, None)
