"""The process of a gRPC proxy, ours or etcd's, and etcdctl that calls it."""
import os
import signal
import socket
import struct
import subprocess
import urllib.error
import urllib.request

import clusters
import etcd
from etcd import OURS, expect, rpc
from raw_http2 import DATA, END_HEADERS, END_STREAM, HEADERS, frame, grpc_message, request_headers

ETCDCTL = os.path.join(os.path.dirname(OURS), "etcdctl")
# AddressSanitizer keeps 256 MB of freed memory by default, which would hide what the proxy holds.
SANITIZER = {"ASAN_OPTIONS": f"{os.environ.get('ASAN_OPTIONS', '')}:quarantine_size_mb=1", "UBSAN_OPTIONS": "print_stacktrace=1"}
NO_WINDOW = struct.pack(">HI", 4, 0)  # the setting of HTTP/2 with which streams begin with a window of 0 bytes


class Proxy:
    """The proxy's process. Has those attributes of a server that etcd.Client needs."""

    host = "127.0.0.1"

    def __init__(self, scratch, name, endpoints, *flags, program=OURS, security=None):
        self.port, = etcd.free_ports(1)
        self.program = program
        self.security = security
        self.address = f"127.0.0.1:{self.port}"
        self.data = scratch.path(name)
        self.log_path = self.data + ".log"
        with open(self.log_path, "wb") as log:
            self.process = subprocess.Popen(
                [program, "grpc-proxy", "start", f"--endpoints={','.join(endpoints)}", f"--listen-addr={self.address}",
                 f"--advertise-client-url={self.address}", f"--data-dir={self.data}", *flags],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=dict(os.environ, **SANITIZER))
        scratch.servers.append(self)
        clusters.wait_for(f"{name} listens", self.listens)

    def listens(self):
        expect(self.process.poll() is None, f"the proxy ended with {self.process.poll()}:\n{self.log()}")
        with socket.socket() as probe:
            return probe.connect_ex((self.host, self.port)) == 0

    def log(self):
        with open(self.log_path, encoding="utf-8", errors="replace") as log:
            return log.read()

    def log_tail(self):
        return self.log()[-6000:]

    def kill(self):
        """Ends the proxy. Ours must not have logged errors."""
        if self.process.poll() is None:
            self.process.send_signal(signal.SIGTERM)
            self.process.wait(20)
        for word in ("Sanitizer", "runtime error", "Assertion"):
            expect(self.program != OURS or word not in self.log(), f"{word} in {self.log()[-3000:]}")

    def http(self, path, port=None):
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{port or self.port}{path}", timeout=20) as answer:
                return answer.status, answer.read().decode()
        except urllib.error.HTTPError as error:
            return error.code, error.read().decode()

    def metric(self, *words):
        return metric_in(self.http("/proxy/metrics")[1], words)

    def resident(self):
        with open(f"/proc/{self.process.pid}/status", encoding="utf-8") as status:
            return next(int(line.split()[1]) for line in status if line.startswith("VmRSS")) // 1024


def metric_in(text, words):
    """The first metric that has these words in its line."""
    rows = (row for row in text.splitlines() if not row.startswith("#"))
    return next((int(float(row.split()[-1])) for row in rows if all(word in row for word in words)), 0)


def metric_of(member, *words):
    with urllib.request.urlopen(member.endpoint + "/metrics", timeout=20) as answer:
        return metric_in(answer.read().decode(), words)


def raw_read(stream, **fields):
    """The frames of a Range call."""
    return (frame(HEADERS, END_HEADERS, stream, request_headers(b"/etcdserverpb.KV/Range")) +
            frame(DATA, END_STREAM, stream, grpc_message(rpc.RangeRequest(**fields).SerializeToString())))


def command(address, *words, program=ETCDCTL):
    """The default timeouts of etcdctl are too short for a busy machine."""
    return [program, f"--endpoints={address}", "--dial-timeout=20s", "--command-timeout=20s", *words]


def tool(proxy, *words, program=ETCDCTL):
    ran = subprocess.run(command(proxy.address, *words, program=program), capture_output=True, text=True, timeout=60, check=False)
    expect(ran.returncode == 0, f"{words}: {ran.stdout}{ran.stderr}")
    return ran.stdout
