#!/usr/bin/python3
"""Times every command and HTTP route that etcd has too: our tools with our server, and etcd's tools with etcd's, in turns.

    everyday.py --ours ./etcd --peer /usr/bin/etcd [--etcdctl portable/etcdctl] [--keys 100,200000] [--only "lock,-w json"]

By default, the tools are those beside each server. everyday_jobs.py lists the jobs. Times are medians, and a ratio is etcd's time
divided by ours.
"""
import argparse
import base64
import contextlib
import itertools
import json
import os
import re
import shlex
import shutil
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

from everyday_jobs import JOBS, Job
from servers import Failure, Sandbox, Server, Steps, end_on_signal, in_turns, run_program

GOAL = 2.0
LEAST_RUNS, MOST_RUNS = 3, 41
LONG_JOB = 4  # seconds after which a job is not repeated, even if it has had fewer runs
KEYS_PER_LEASE = 20
REPLAYED_REVISIONS = 5000
PATIENCE = 120  # seconds for one run
CHUNK = 1 << 20


class Side:
    """A loaded cluster of one program, and the tools that belong to it."""

    def __init__(self, name: str, program: Path, sandbox: Sandbox, keys: int, etcdctl: Path | None = None) -> None:
        self.name, self.program, self.sandbox, self.keys = name, program, sandbox, keys
        self.tools = {"etcdctl": etcdctl or program.with_name("etcdctl"), "etcdutl": program.with_name("etcdutl")}
        self.members = [Server(name, program, sandbox)]
        self.scratch: Path = sandbox.path(f"{name}-scratch")
        self.runs = itertools.count()

    def start(self, loader: str, value_size: str) -> None:
        first = self.members[0]
        first.start()
        run_program([loader, first.address, self.keys, value_size])
        run_program([loader, first.address, max(1, self.keys // KEYS_PER_LEASE), 16, 3600])
        first.post("/v3/auth/user/add", {"name": "root", "password": "secret"})
        first.post("/v3/auth/role/add", {"name": "root"})
        first.post("/v3/auth/user/grant", {"user": "root", "role": "root"})

    def leader(self) -> Server:
        if len(self.members) == 1:
            return self.members[0]
        leader_id = self.members[0].status().leader
        return next(member for member in self.members if member.id() == leader_id)

    def add_voter(self) -> None:
        first, second = self.members[0], Server(f"{self.name}2", self.program, self.sandbox)
        first.post("/v3/cluster/member/add", {"peerURLs": [second.peer_url]})
        second.initial_cluster = f"{first.name}={first.peer_url},{second.name}={second.peer_url}"
        second.flags.append("--initial-cluster-state=existing")
        second.start()
        self.members.append(second)

    def command(self, line: str, server: Server) -> list[str]:
        tool, *words = shlex.split(line)
        options = [f"--endpoints={server.address}", f"--command-timeout={PATIENCE}s"] if tool == "etcdctl" else []
        return [str(self.tools[tool].absolute()), *options, *words]


class Operands:
    """What the $names of one run stand for. NAME_hex is NAME in hexadecimal."""

    def __init__(self, side: Side) -> None:
        self.side, self.server = side, side.leader()
        self.known: dict[str, object] = {"n": next(side.runs)}

    def value(self, name: str) -> str:
        if name.endswith("_hex"):
            return f"{int(self.value(name.removesuffix('_hex'))):x}"
        if name not in self.known:
            self.known[name] = getattr(self, name)()
        return str(self.known[name])

    def fill_in(self, text: str) -> str:
        text = re.sub(r"\$(\w+)", lambda found: self.value(found[1]), text)
        return re.sub(r"<(\w+)>", lambda found: base64.b64encode(found[1].encode()).decode(), text)

    def address(self) -> str:
        return str(self.server.address)

    def last_key(self) -> str:
        return f"load{self.side.keys - 1:012}"

    def recent_revision(self) -> int:
        """etcd would take minutes to replay the whole history of the large size."""
        return max(1, self.side.keys - REPLAYED_REVISIONS)

    def revision(self) -> int:
        return int(self.server.post("/v3/kv/put", {"key": b"key"})["header"]["revision"])

    def lease(self) -> int:
        return int(self.server.post("/v3/lease/grant", {"TTL": 3600})["ID"])

    def leader_key(self) -> str:
        campaign = {"name": f"e{self.value('n')}".encode(), "lease": self.lease()}
        return json.dumps(self.server.post("/v3/election/campaign", campaign)["leader"])

    def peer_url(self) -> str:
        return f"http://127.0.0.1:{self.side.sandbox.port()}"

    def learner(self) -> int:
        """A new learner, which never starts."""
        return int(self.server.post("/v3/cluster/member/add", {"peerURLs": [self.peer_url()], "isLearner": True})["member"]["ID"])

    def last_learner(self) -> int:
        """The one member that has never started."""
        return next(int(member["ID"]) for member in self.server.post("/v3/cluster/member/list", {})["members"] if "name" not in member)

    def follower(self) -> int:
        if len(self.side.members) == 1:
            self.side.add_voter()
            self.server = self.side.leader()
        return next(int(member.id()) for member in self.side.members if member is not self.server)

    def older_version(self) -> str:
        major, minor, *_ = json.loads(self.server.http("/version").text)["etcdcluster"].split(".")
        return f"{major}.{int(minor) - 1}"

    def new_path(self) -> Path:
        return self.side.scratch / "new"

    def snapshot(self) -> Path:
        path: Path = self.side.sandbox.path(f"{self.side.name}.snapshot")
        if not path.exists():
            run_program(self.side.command(f"etcdctl snapshot save {path}", self.server))
        return path

    def stopped_member(self) -> Path:
        """A data directory that the job may change."""
        original = self.side.sandbox.path(f"{self.side.name}.restored")
        if not original.exists():
            run_program(self.side.command(f"etcdutl snapshot restore {self.snapshot()} --data-dir={original}", self.server))
        copy = self.side.scratch / "stopped"
        shutil.copytree(original, copy)
        run_program(["sync", copy / "member/snap/db"])
        return copy


def read_output(read: Callable[[int], bytes], until: str) -> bytes:
    """Reads to the end, or until that text has come. Returns the first bytes."""
    wanted, first, tail = until.encode(), b"", b""
    while chunk := read(CHUNK):
        first = first or chunk
        if wanted and (wanted in chunk or wanted in tail + chunk[:len(wanted)]):
            return first
        tail = chunk[-len(wanted):] if wanted else b""
    if wanted:
        raise Failure(f"the output ended without {until}: {first[-200:]!r}")
    return first


def time_request(server: Server, job: Job) -> float:
    """Uses a bare socket, because http.client would take longer than most requests."""
    method, path, body = (*job.line.split(" ", 2), "")[:3]
    request = f"{method} {path} HTTP/1.1\r\nHost: {server.address}\r\nConnection: close\r\nContent-Length: {len(body)}\r\n\r\n{body}"
    with socket.socket() as connection:
        connection.settimeout(PATIENCE)
        began = time.perf_counter()
        connection.connect((server.host, server.port))
        connection.sendall(request.encode())
        answer = read_output(connection.recv, job.until_output)
        seconds = time.perf_counter() - began
    if not answer.startswith(b"HTTP/1.1 200"):
        raise Failure(f"{server.name}: {answer[-200:]!r}")
    return seconds


def time_command(words: list[str], server: Server, job: Job) -> float:
    is_endless = bool(job.until_output or job.until_key)
    with tempfile.TemporaryFile() as given, tempfile.TemporaryFile() as errors:
        os.pwrite(given.fileno(), job.input.encode(), 0)
        began = time.perf_counter()
        with subprocess.Popen(words, stdin=given, stdout=subprocess.PIPE, stderr=errors, bufsize=0, pipesize=CHUNK) as process:
            assert process.stdout is not None
            try:
                if job.until_key:
                    server.wait_until(f"given {job.until_key}", lambda: server.client.get(job.until_key.encode()).count)
                else:
                    read_output(process.stdout.read, job.until_output)
                status = 0 if is_endless else process.wait()
                seconds = time.perf_counter() - began
            finally:
                process.terminate()
        if status != 0:
            errors.seek(0)
            raise Failure(f"{server.name}: status {status}: {errors.read()[-200:]!r}")
    return seconds


def time_line(operands: Operands, job: Job) -> float:
    job = Job(operands.fill_in(job.line), input=job.input, until_output=operands.fill_in(job.until_output),
              until_key=operands.fill_in(job.until_key))
    if job.line.startswith(("GET", "POST")):
        return time_request(operands.server, job)
    return time_command(operands.side.command(job.line, operands.server), operands.server, job)


def time_job(side: Side, job: Job) -> float:
    operands = Operands(side)
    side.scratch.mkdir()
    try:
        for line in job.before:
            time_line(operands, Job(line))
        seconds = time_line(operands, job)
        for line in job.after:
            time_line(operands, Job(line))
    finally:
        shutil.rmtree(side.scratch)
    return seconds


def compare(sides: list[Side], job: Job, seconds: float) -> float:
    """Prints the job's row, and returns its ratio."""
    times: list[list[float]] = [[] for _ in sides]
    began = time.monotonic()
    for run in range(MOST_RUNS):
        if time.monotonic() - began > (LONG_JOB if run < LEAST_RUNS else seconds):
            break
        for number, side in in_turns(sides, run):
            times[number].append(time_job(side, job))

    ours, peer = map(statistics.median, times)
    mark = "<" if peer / ours < GOAL else " "
    print(f"{ours * 1000:9.2f} {peer * 1000:9.2f} {peer / ours:6.1f} {mark} {job.line[:100]}", flush=True)
    return peer / ours


def shared_libraries(program: Path) -> list[str]:
    """The paths of the libraries that the program loads at its start; none for a static program."""
    listing = subprocess.run(["ldd", program.absolute()], capture_output=True, text=True, check=False)
    return re.findall(r"=> (/\S+)", listing.stdout)


def print_floors(folder: Path, etcdctl: Path) -> None:
    """Prints what no program can avoid: the start of a process, a connection, and the sync of a write."""
    def print_floor(what: str, work: Callable[[], object]) -> None:
        times = []
        for _ in range(MOST_RUNS):
            began = time.perf_counter()
            work()
            times.append(time.perf_counter() - began)
        print(f"{statistics.median(times) * 1000:9.2f} {'':18} floor: {what}")

    def exchange(listener: socket.socket) -> None:
        with socket.create_connection(listener.getsockname()) as client, listener.accept()[0] as server:
            client.send(b"?")
            server.send(server.recv(1))
            client.recv(1)

    print_floor("a program that does nothing", lambda: subprocess.run(["/bin/true"], check=True))
    if libraries := shared_libraries(etcdctl):
        preloading = {**os.environ, "LD_PRELOAD": ":".join(libraries)}
        print_floor(f"the same with the {len(libraries)} shared libraries of our etcdctl",
                    lambda: subprocess.run(["/bin/true"], env=preloading, check=True))
    with socket.create_server(("127.0.0.1", 0)) as listener:
        print_floor("a connection that carries one byte each way", lambda: exchange(listener))
    log = os.open(folder / "floor", os.O_WRONLY | os.O_CREAT | os.O_DSYNC)
    print_floor("a synced write", lambda: os.pwrite(log, bytes(4096), 0))
    os.close(log)


def measure_size(options: argparse.Namespace, keys: int, jobs: list[Job], steps: Steps) -> None:
    print(f"\n{keys:,} keys\n{'ours, ms':>9} {'etcd, ms':>9} {'ratio':>6}", flush=True)
    with Sandbox(on_disk=True) as sandbox, contextlib.ExitStack() as running:
        sides = [Side("ours", options.ours.absolute(), sandbox, keys, options.etcdctl),
                 Side("etcd", options.peer.absolute(), sandbox, keys)]
        running.callback(lambda: [member.kill() for side in sides for member in side.members])
        for side in sides:
            side.start(options.loader, options.value_size)
        print_floors(sandbox.folder, sides[0].tools["etcdctl"])
        ratios = [ratio for job in jobs if (ratio := steps.attempt(job.line, compare, sides, job, options.seconds))]
    print(f"{sum(ratio >= GOAL for ratio in ratios)} of {len(jobs)} jobs take at most half of etcd's time; < marks the others")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--ours", type=Path, default="./etcd")
    parser.add_argument("--etcdctl", type=Path, help="our etcdctl, if it is not the one beside our server")
    parser.add_argument("--peer", type=Path, required=True)
    parser.add_argument("--loader", default="tests/bench/bench_load")
    parser.add_argument("--keys", default="100,200000", help="the sizes, each at least 100")
    parser.add_argument("--value-size", default="256", help="in bytes, or a span such as 1000-3000")
    parser.add_argument("--seconds", type=float, default=0.3, help=f"how long a job is repeated, beyond {LEAST_RUNS} runs")
    parser.add_argument("--only", default="", help="the jobs whose lines contain one of these texts, separated by commas")
    options = parser.parse_args()
    jobs = [job for job in JOBS if any(text in job.line for text in options.only.split(","))]
    if not jobs:
        parser.error(f"no job in everyday_jobs.py contains {options.only}")

    end_on_signal()
    steps = Steps("everyday")
    for keys in options.keys.split(","):
        steps.attempt(f"{keys} keys", measure_size, options, int(keys), jobs, steps)
    return int(steps.status())


if __name__ == "__main__":
    sys.exit(main())
