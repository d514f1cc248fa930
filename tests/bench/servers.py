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
import types

import pytest

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), os.pardir))
from harness import wire
from harness.member import Member
from harness.sandbox import Sandbox as Sandbox  # for the scripts
from harness.waiting import wait_for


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


def in_turns(items, round_number):
    """The numbered items, backwards in every other round: the server that goes first pays for memory that the next one reuses."""
    return list(enumerate(items))[::-1 if round_number % 2 else 1]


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


class Server(Member):
    """Any program that has etcd's flags. What goes wrong is a Failure. With a certificate, `secure` is a second port with TLS."""

    patience = 120  # seconds that wait_until waits

    def __init__(self, name, program, sandbox, certificate=None, directory=None):
        super().__init__(sandbox, name, "--log-level=error", "--quota-backend-bytes=8589934592",
                         release=types.SimpleNamespace(etcd=program, ours=False))
        self.data = os.path.join(directory or sandbox.folder, name)
        if certificate:
            self.secure = sandbox.port()
            self.flags += [f"--listen-client-urls={self.endpoint},https://127.0.0.1:{self.secure}",
                           f"--cert-file={certificate[0]}", f"--key-file={certificate[1]}"]

    def spawn(self):
        try:
            super().spawn()
        except OSError as error:
            raise Failure(f"{self.release.etcd} cannot be started: {error.strerror}") from None

    def start(self):
        """Returns the seconds until it is healthy."""
        began = time.monotonic()
        self.spawn()
        self.wait_healthy()
        return time.monotonic() - began

    def post(self, path, fields, timeout=600):
        """Makes a call through the JSON gateway. Byte strings are encoded in base64."""
        body = {name: base64.b64encode(value).decode() if isinstance(value, bytes) else value for name, value in fields.items()}
        try:
            answer = self.http(path, body, timeout=timeout)
        except OSError as error:
            raise Failure(f"{path}: {error}") from None
        if answer.status != 200:
            raise Failure(f"{path}: {answer.text.strip()}")
        return json.loads(answer.text)

    def complaint(self):
        """Returns the last line of the server's log."""
        return (self.log().strip() or "its log is empty").splitlines()[-1]

    def wait_until(self, what, is_so, pause=0.002):
        def look():
            if not self.running:
                raise Failure(f"{self.name} ended before it was {what}: {self.complaint()}")
            with contextlib.suppress(OSError, Failure):
                return is_so()
        try:
            wait_for(what, look, self.patience, pause)
        except pytest.fail.Exception:
            raise Failure(f"{self.name} was not {what} after {self.patience} s: {self.complaint()}") from None

    def wait_healthy(self, pause=0.002):
        self.wait_until("healthy", lambda: '"true"' in self.http("/health", timeout=1).text, pause)

    def stop(self):
        if self.process is None:
            return
        self.process.terminate()
        try:
            self.ended(30)
        except pytest.fail.Exception:
            self.kill()
            raise Failure(f"{self.name} did not end within 30 s of SIGTERM") from None

    def resident(self):
        """Returns the resident memory in megabytes."""
        return self.memory() / 2**20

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
