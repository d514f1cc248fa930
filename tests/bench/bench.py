#!/usr/bin/python3
"""Compares our etcd with a real one: throughput, latency, memory, start time.

  usage: bench.py --ours DIR/etcd [--peer etcd] [--rounds N] [--seconds S] [--keys N] [--loader DIR/bench_load]
                  [--watcher DIR/bench_watch] [--tls] [--archive]

Both servers run on loopback with their data on the same disk. h2load measures them in turns, so that a slow
moment of the machine affects both. The output shows medians over all rounds, and the median of the rounds' ratios
ours / peer; for times and memory, smaller is better. To see a difference of a few percent, take many rounds of 0.2 s.

No result makes the program fail. With --tls, the last shape is
measured again over TLS 1.3 (ECDSA P-256, AES-128). Finally, three members of each kind are started on
loopback, and all clients talk to the leader.

With --archive, only puts are measured: "ours" has a --backup-dir, and the peer is the same program without one.
"""
import argparse
import collections
import math
import os
import re
import shutil
import statistics
import sys
import time

from servers import Failure, Sandbox, Server, Steps, end_on_signal, frame, in_turns, run_program, unit_seconds

KEY = b"bench-key-000001"
VALUE = b"v" * 256
SHAPES = [(1, 1), (8, 10), (100, 10)]

CALLS = {
    "put": ("/etcdserverpb.KV/Put", frame({1: KEY, 2: VALUE})),
    "range": ("/etcdserverpb.KV/Range", frame({1: KEY})),
    "serializable range": ("/etcdserverpb.KV/Range", frame({1: KEY, 7: 1})),
}


def make_certificate(work):
    paths = work.path("cert.pem"), work.path("key.pem")
    run_program(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "2",
                 "-subj", "/CN=bench", "-addext", "subjectAltName=IP:127.0.0.1", "-out", paths[0], "-keyout", paths[1]])
    return paths


class Three:
    """Three members running the same program; `port` is the leader's port."""

    def __init__(self, name, program, work):
        self.name = name
        self.members = [Server("%s%d" % (name, number), program, work) for number in range(3)]
        for member in self.members:
            member.initial_cluster = ",".join(f"{other.name}={other.peer_url}" for other in self.members)

    def start(self):
        for member in self.members:
            member.spawn()
        for member in self.members:
            member.wait_healthy()
        leaders = [member for member in self.members if member.metric("etcd_server_is_leader", default=0)]
        if not leaders:
            raise Failure("%s: none of the three members leads" % self.name)
        self.port = leaders[0].port

    def processor_time(self):
        return sum(member.processor_time() for member in self.members)

    def stop(self):
        for member in self.members:
            member.stop()

    def kill(self):
        for member in self.members:
            member.kill()


def h2load(server, call, connections, streams, seconds, work, tls=False):
    path, body = CALLS[call]
    body_file = work.path("body")
    with open(body_file, "wb") as f:
        f.write(body)
    out = run_program(
        ["h2load", "-D", "%dms" % (seconds * 1000), "-c", str(connections), "-m", str(streams), "-t", "1",
         "-H", "content-type: application/grpc", "-H", "te: trailers", "-d", body_file,
         ("https://127.0.0.1:%d%s" if tls else "http://127.0.0.1:%d%s") % (server.secure if tls else server.port, path)])
    rate = float(re.search(r"finished in [^,]+, ([0-9.]+) req/s", out).group(1))
    failed = re.search(r"(\d+) failed, (\d+) errored, (\d+) timeout", out).groups()
    if any(int(x) for x in failed):
        print("  warning: %s %s: %s failed, %s errored, %s timed out" % ((server.name, call) + failed))
    latency = re.search(r"time for request:\s+(\S+)\s+(\S+)\s+(\S+)", out)
    return rate, unit_seconds(latency.group(3))


def row(what, ours, peer, form, smaller_is_better=False):
    a, b = statistics.median(ours), statistics.median(peer) if peer else None
    text = "%-40s %12s" % (what, form % a)
    if b is not None:
        ratio = statistics.median(x / y if y else 0 for x, y in zip(ours, peer, strict=True))
        text += " %12s   %5.2f x%s" % (form % b, ratio, " (smaller is better)" if smaller_is_better else "")
    print(text, flush=True)


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--ours", required=True)
    parser.add_argument("--peer", default=os.environ.get("BENCH_PEER"))
    parser.add_argument("--rounds", type=int, default=4)
    parser.add_argument("--seconds", type=float, default=4)
    parser.add_argument("--keys", type=int, default=0, help="also load this many keys, and measure memory and restart")
    parser.add_argument("--loader", help="the bench_load program, for --keys")
    parser.add_argument("--watcher", help="the bench_watch program; also measures the fan-out of events")
    parser.add_argument("--events", help="the bench_events program; also measures the delay of events during large reads")
    parser.add_argument("--kubernetes", help="the bench_kubernetes program; also measures the load of an API server")
    parser.add_argument("--tls", action="store_true", help="also measure over TLS")
    parser.add_argument("--archive", action="store_true", help="measure only what the archive costs")
    options = parser.parse_args()
    if not shutil.which("h2load"):
        sys.exit("bench: h2load is missing (Debian: nghttp2-client)")
    end_on_signal()
    steps = Steps("bench")
    servers = []
    with Sandbox() as work:
        try:
            if options.archive:
                servers = [Server(name, options.ours, work) for name in ("archiving", "plain")]
                archive_cost(servers, options, work)
                return
            certificate = make_certificate(work) if options.tls else None
            servers = [Server(name, program, work, certificate)
                       for name, program in (("ours", options.ours), ("peer", options.peer)) if program]
            run(servers, options, work, steps)
            for server in servers:
                server.stop()
            three_members(options, work, steps)
        except Failure as failure:
            steps.note("the rest", failure)
        finally:
            for server in servers:
                server.kill()
    sys.exit(steps.status())


def run(servers, options, work, steps):
    print("%-40s %12s %12s   ratio" % ("", "ours", "peer"))
    servers[0].start()
    if len(servers) > 1 and steps.attempt("the peer", servers[1].start) is None:
        servers.pop().kill()
        options.peer = None
    time.sleep(1)
    idle = [[server.resident()] for server in servers]
    row("resident idle, MB", idle[0], idle[1] if len(idle) > 1 else None, "%.1f", True)
    for call in CALLS:
        for connections, streams in SHAPES:
            steps.attempt(call, measure, servers, options, work, call, connections, streams)
        if options.tls:
            steps.attempt(call + " over TLS", measure, servers, options, work, call, *SHAPES[-1], tls=True)
    for call in ("put", "range"):
        steps.attempt("threads", time_per_thread, servers[0], options, work, call)
    if options.watcher:
        steps.attempt("10000 watchers", watch_fan_out, servers, options)
    if options.events:
        steps.attempt("events beside large reads", events_beside_reads, servers, options)
    if options.kubernetes:
        steps.attempt("the load of Kubernetes", kubernetes_load, servers, options)
    if options.keys and options.loader:
        steps.attempt("%d keys" % options.keys, load_and_restart, servers, options)


def archive_cost(servers, options, work):
    print("%-40s %12s %12s   ratio" % ("", "archive", "none"))
    servers[0].flags.append(f"--backup-dir={work.path('backups')}")
    for server in servers:
        server.start()
    for shape in SHAPES:
        measure(servers, options, work, "put", *shape)
    for server in servers:
        server.stop()


def three_members(options, work, steps):
    threes = [Three("three-ours", options.ours, work)]
    if options.peer:
        threes.append(Three("three-peer", options.peer, work))
    try:
        for three in threes:
            three.start()
        time.sleep(1)
        for call in ("put", "range"):
            for connections, streams in SHAPES:
                steps.attempt("3 members: " + call, measure, threes, options, work, call, connections, streams,
                              prefix="3 members: ")
        for three in threes:
            three.stop()
    finally:
        for three in threes:
            three.kill()


def measure(servers, options, work, call, connections, streams, tls=False, prefix=""):
    rates, latencies, costs = ([[] for _ in servers] for _ in range(3))
    for number in range(options.rounds):
        for i, server in in_turns(servers, number):
            before = server.processor_time()
            rate, latency = h2load(server, call, connections, streams, options.seconds, work, tls)
            rates[i].append(rate)
            costs[i].append((server.processor_time() - before) * 1e6 / max(1, rate * options.seconds))
            latencies[i].append(latency * 1e3)
    title = "%s%s%s %dx%d" % (prefix, call, ", TLS" if tls else "", connections, streams)
    row(title + ", req/s", rates[0], rates[1] if len(servers) > 1 else None, "%.0f")
    if (connections, streams) == SHAPES[-1]:  # unlike the rate, this leaves out what h2load needs
        row(title + ", CPU µs", costs[0], costs[1] if len(servers) > 1 else None, "%.1f", True)
    if (connections, streams) == (1, 1):
        row(title + ", mean ms", latencies[0], latencies[1] if len(servers) > 1 else None, "%.3f", True)


def time_per_thread(server, options, work, call):
    """h2load has a single thread, so its time for a request limits the rate, too."""
    def times():
        return server.thread_times()[0] + collections.Counter(h2load=os.times().children_user + os.times().children_system)
    before = times()
    rate, _ = h2load(server, call, *SHAPES[-1], options.seconds, work)
    for name, seconds in (times() - before).most_common():
        cost = seconds * 1e6 / max(1, rate * options.seconds)
        if cost >= 0.05:
            row("%s: thread %s, CPU µs" % (call, name), [cost], None, "%.1f")


def watch_fan_out(servers, options):
    times = [[] for _ in servers]
    for number in range(options.rounds):
        for i, server in in_turns(servers, number):
            out = run_program([options.watcher, server.address, 100, 10000, 11])
            times[i].append(float(out))
    row("1 put to 10000 watchers, ms", times[0], times[1] if len(servers) > 1 else None, "%.1f", True)


def kubernetes_load(servers, options):
    """Memory is read after every round, because the mapped part of the database varies by a factor of two."""
    rates, memory = ([[] for _ in servers] for _ in range(2))
    for number in range(options.rounds):
        for i, server in in_turns(servers, number):
            rates[i].append(float(run_program([options.kubernetes, server.address, 100, math.ceil(options.seconds)]).split()[0]))
            memory[i].append(server.resident())
    row("Kubernetes, 100 clients, updates/s", rates[0], rates[1] if len(servers) > 1 else None, "%.0f")
    row("resident after load, MB", memory[0], memory[1] if len(servers) > 1 else None, "%.1f", True)


def events_beside_reads(servers, options):
    for readers in (4, 32):
        read, late, longest = ([[] for _ in servers] for _ in range(3))
        for number in range(options.rounds):
            for i, server in in_turns(servers, number):
                out = run_program([options.events, server.address, readers, math.ceil(options.seconds)]).split()
                for values, at in ((read, 0), (late, 3), (longest, 4)):
                    values[i].append(float(out[at]))
        title = "%d readers of 20 MB" % readers
        for what, values, smaller in ((", MB/s", read, False), (": event 99 %, ms", late, True),
                                      (": longest, ms", longest, True)):
            row(title + what, values[0], values[1] if len(servers) > 1 else None, "%.1f", smaller)


def load_and_restart(servers, options):
    """Begins with empty servers, because the faster one has stored more revisions so far."""
    memory, start = [], [[] for _ in servers]
    for server in servers:
        server.stop()
        shutil.rmtree(server.data)
        server.start()
        run_program([options.loader, server.address, options.keys])
        time.sleep(1)
        memory.append([server.resident()])
    row("resident with %d keys, MB" % options.keys, memory[0], memory[1] if len(memory) > 1 else None, "%.0f", True)
    for number in range(options.rounds):
        for i, server in in_turns(servers, number):
            server.stop()
            start[i].append(server.start())
    row("start to healthy, s", start[0], start[1] if len(start) > 1 else None, "%.2f", True)
    time.sleep(3)  # the server that started last has not returned the memory of its start yet
    memory = [[server.resident()] for server in servers]
    row("resident after restart, MB", memory[0], memory[1] if len(memory) > 1 else None, "%.0f", True)


if __name__ == "__main__":
    main()
