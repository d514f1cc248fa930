"""Starts the servers that the benchmarks compare, on loopback and with their data on the same disk, and reports failures."""
import base64
import collections
import contextlib
import glob
import json
import os
import re
import signal
import struct
import subprocess
import sys
import time
import urllib.error
import urllib.request

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), os.pardir))
import wire  # noqa: E402
from ports import free_port  # noqa: E402

START_SECONDS = 120


class Failure(Exception):
    """A step could not be measured. The text names the program and contains its error message."""


class Steps:
    """Measures one step after the other. If a step fails, it prints the reason and continues with the next one."""

    def __init__(self, name):
        self.name = name
        self.failed = []

    def note(self, what, failure):
        self.failed.append(what)
        print(f"  {what}: not measured: {failure}", flush=True)

    def attempt(self, what, step, *words, **options):
        try:
            return step(*words, **options)
        except (Failure, OSError) as failure:
            return self.note(what, failure)

    def status(self):
        if self.failed:
            print(f"{self.name}: not measured: {', '.join(self.failed)}", file=sys.stderr)
        return 1 if self.failed else 0


def end_on_signal():
    """Makes SIGTERM end the program like an error, so that it stops its servers and removes its files."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("ended by a signal"))


def frame(fields):
    """Returns a gRPC message as the body of a request."""
    data = wire.message(fields)
    return b"\0" + struct.pack(">I", len(data)) + data


def run_program(words, **options):
    """Returns the output of the program. Raises a Failure with its last error message if it fails."""
    words = [str(word) for word in words]
    try:
        done = subprocess.run(words, capture_output=True, text=True, **options)
    except (OSError, subprocess.TimeoutExpired) as error:
        raise Failure(f"{os.path.basename(words[0])}: {error}") from None
    if done.returncode != 0:
        said = (done.stderr.strip() or done.stdout.strip() or "it said nothing").splitlines()[-1]
        raise Failure(f"{os.path.basename(words[0])} ended with status {done.returncode}: {said}")
    return done.stdout


def unit_seconds(text):
    """Converts a time as h2load prints it to seconds."""
    number, unit = re.fullmatch(r"([0-9.]+)(us|ms|s)", text).groups()
    return float(number) * {"us": 1e-6, "ms": 1e-3, "s": 1}[unit]


class Server:
    def __init__(self, name, program, work, certificate=None, directory=None):
        self.name, self.program = name, program
        self.together = None  # --initial-cluster, if there are several members
        self.joins = False  # true: the cluster is already running
        self.launcher = []  # a command that starts the program
        self.data = os.path.join(directory or work, name)
        self.log = open(os.path.join(work, name + ".log"), "w")
        self.client, self.secure, self.peer = free_port(), free_port(), free_port()
        self.certificate = certificate
        self.process = None

    @property
    def address(self):
        return "127.0.0.1:%d" % self.client

    @property
    def peer_url(self):
        return "http://127.0.0.1:%d" % self.peer

    def spawn(self):
        client = "http://" + self.address
        listen, flags = client, []
        if self.certificate:
            listen += ",https://127.0.0.1:%d" % self.secure
            flags = ["--cert-file=" + self.certificate[0], "--key-file=" + self.certificate[1]]
        if self.joins:
            flags += ["--initial-cluster-state=existing"]
        try:
            self.process = subprocess.Popen(
                [*self.launcher, self.program, "--name=" + self.name, "--data-dir=" + self.data, *flags,
                 "--listen-client-urls=" + listen,
                 "--advertise-client-urls=" + client, "--listen-peer-urls=" + self.peer_url,
                 "--initial-advertise-peer-urls=" + self.peer_url,
                 "--initial-cluster=" + (self.together or self.name + "=" + self.peer_url),
                 "--log-level=error", "--quota-backend-bytes=8589934592"],
                stdout=self.log, stderr=self.log)
        except OSError as error:
            raise Failure(f"{self.program} cannot be started: {error.strerror}") from None

    def start(self):
        began = time.monotonic()
        self.spawn()
        self.wait_healthy()
        return time.monotonic() - began

    def get(self, path):
        with urllib.request.urlopen("http://" + self.address + path, timeout=1) as answer:
            return answer.read()

    def post(self, path, fields, timeout=600):
        """Makes a call through the JSON gateway. Byte strings are encoded in base64."""
        body = json.dumps({name: base64.b64encode(value).decode() if isinstance(value, bytes) else value
                           for name, value in fields.items()}).encode()
        try:
            with urllib.request.urlopen(urllib.request.Request("http://" + self.address + path, body), timeout=timeout) as answer:
                return json.load(answer)
        except urllib.error.HTTPError as error:
            raise Failure(f"{path}: {error.read().decode(errors='replace').strip()}") from None
        except OSError as error:
            raise Failure(f"{path}: {error}") from None

    def complaint(self):
        """Returns the last line of the server's log."""
        with open(self.log.name, errors="replace") as log:
            lines = log.read().split("\n")
        return next((line for line in reversed(lines) if line.strip()), "its log is empty")

    def wait_until(self, what, is_so):
        limit = time.monotonic() + START_SECONDS
        while True:
            try:
                if is_so():
                    return
            except (OSError, Failure):
                pass
            if self.process.poll() is not None:
                raise Failure(f"{self.name} ended before it was {what}: {self.complaint()}")
            if time.monotonic() > limit:
                raise Failure(f"{self.name} was not {what} after {START_SECONDS} s: {self.complaint()}")
            time.sleep(0.002)

    def wait_healthy(self):
        self.wait_until("healthy", lambda: b'"true"' in self.get("/health"))

    def stop(self):
        self.process.send_signal(signal.SIGTERM)
        try:
            self.process.wait(30)
        except subprocess.TimeoutExpired:
            self.kill()
            raise Failure(f"{self.name} did not end within 30 s of SIGTERM") from None

    def kill(self):
        if self.process and self.process.poll() is None:
            self.process.kill()
            self.process.wait()

    def resident(self):
        """Returns the resident memory in megabytes."""
        with open("/proc/%d/status" % self.process.pid) as f:
            return int(re.search(r"VmRSS:\s+(\d+)", f.read()).group(1)) / 1024

    def processor_time(self):
        """Returns the seconds that all threads have used, in the kernel, too."""
        with open("/proc/%d/stat" % self.process.pid) as f:
            fields = f.read().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def thread_times(self):
        """Returns the seconds that threads have run, and those that they have waited for a processor, by their names.
        Threads with a low priority are meant to wait, so that is not counted."""
        ran, waited = collections.Counter(), collections.Counter()
        for folder in glob.glob("/proc/%d/task/*" % self.process.pid):
            with contextlib.suppress(OSError), open(folder + "/comm") as comm, open(folder + "/schedstat") as times:
                name, nanoseconds = comm.read().strip(), times.read().split()
                ran[name] += int(nanoseconds[0]) / 1e9
                if os.getpriority(os.PRIO_PROCESS, int(os.path.basename(folder))) <= os.nice(0):
                    waited[name] += int(nanoseconds[1]) / 1e9
        return ran, waited
