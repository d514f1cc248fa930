#!/usr/bin/python3
"""The descriptors and the memory of the server as it is released, whose allocator is not that of the sanitizers."""
import sys

sys.dont_write_bytecode = True

import contextlib
import os
import re
import resource
import socket

import clusters
import etcd
from etcd import expect, rpc
from proxies import Proxy, metric_of

RELEASE = os.path.abspath(os.path.join(os.environ.get("RELEASE_DIR") or ".", "etcd"))
CONNECTIONS = 100
MEGABYTE = 1 << 20


def status_of(process, name):
    with open(f"/proc/{process.pid}/status") as status:
        return int(re.search(name + r":\s+(\d+)", status.read()).group(1))


def check_limits(name, process, hard):
    expect(resource.prlimit(process.pid, resource.RLIMIT_NOFILE) == (hard, hard), f"{name} has not raised its limit")
    table = status_of(process, "FDSize")
    expect(table >= min(hard, 65536), f"{name} will stop when it needs more than {table} descriptors")


def check_count(server):
    before = metric_of(server, "process_open_fds")
    with contextlib.ExitStack() as connections:
        for _ in range(CONNECTIONS):
            connections.enter_context(socket.create_connection((server.host, server.port)))
        clusters.wait_for("they are counted", lambda: abs(metric_of(server, "process_open_fds") - before - CONNECTIONS) < 10)


def check_memory(server):
    """Nothing is asked while the test waits for the memory: an idle server must return it, too."""
    with etcd.Client(server) as client:
        before = metric_of(server, "go_memstats_heap_alloc_bytes")
        for number in range(20):  # they stay in the log
            client.put(b"key%d" % number, bytes(MEGABYTE))
        grown = metric_of(server, "go_memstats_heap_alloc_bytes") - before
        expect(15 * MEGABYTE < grown < 150 * MEGABYTE, f"20 MB are counted as {grown} bytes")
        resident = status_of(server.process, "RssAnon") * 1024
        client.txn(success=[rpc.RequestOp(request_range=rpc.RangeRequest(key=b"k", range_end=b"l"))] * 8)
        expect(server.memory()[1] - resident > 40 * MEGABYTE, "the answer has needed little memory")
        clusters.wait_for("the memory is returned", lambda: status_of(server.process, "RssAnon") * 1024 - resident < 40 * MEGABYTE)


def check_locked_database(scratch):
    """The limit is Linux's default. It must be enough for a small database, and no more than that is locked."""
    limit = 8 * MEGABYTE
    if resource.getrlimit(resource.RLIMIT_MEMLOCK)[1] in range(limit):
        print("--memory-mlock is not checked: `ulimit -l` is too low")
        return
    resource.setrlimit(resource.RLIMIT_MEMLOCK, (limit, resource.getrlimit(resource.RLIMIT_MEMLOCK)[1]))
    server = scratch.server("database", program=RELEASE, flags=["--memory-mlock"]).start()
    with etcd.Client(server) as client:
        for number in range(2):
            client.put(b"key%d" % number, bytes(MEGABYTE))
    clusters.wait_for("it is locked", lambda: 2 * MEGABYTE < status_of(server.process, "VmLck") * 1024 < limit)


def check_locked_memory(scratch):
    try:
        resource.setrlimit(resource.RLIMIT_MEMLOCK, (resource.RLIM_INFINITY, resource.RLIM_INFINITY))
    except ValueError:
        print("--memory-mlock is not checked without a limit: `ulimit -l` cannot be raised")
        return
    server = scratch.server("locked", program=RELEASE, flags=["--memory-mlock"]).start()
    check_memory(server)
    clusters.wait_for("the heap is locked again, and not the space that is reserved for the database",
                      lambda: status_of(server.process, "RssAnon") < status_of(server.process, "VmLck") < 2 << 20)


def run(scratch):
    with open(RELEASE, "rb") as program:
        if re.search(rb"__[at]san_init", program.read()):
            etcd.skip("no build without sanitizers (RELEASE_DIR)")
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (512, hard))
    server = scratch.server(program=RELEASE).start()
    check_count(server)
    check_memory(server)
    check_limits("the proxy", Proxy(scratch, "proxy", [server.endpoint], program=RELEASE).process, hard)
    check_limits("the server", server.process, hard)
    check_locked_database(scratch)
    check_locked_memory(scratch)


etcd.main(run)
