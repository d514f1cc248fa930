#!/usr/bin/python3
"""Every program works if it is started without standard input, output or error, and no file or socket takes their place."""
import sys

sys.dont_write_bytecode = True

import os
import subprocess

import etcd
from clusters import LIMIT, wait_for
from etcd import OURS, expect
from ports import listening

ALL = "<&- >&- 2>&-"


def command(closed, name, *words):
    return ["sh", "-c", f'exec "$@" {closed}', "sh", os.path.join(os.path.dirname(OURS), name), *words]


def start(scratch, name, *words):
    server = scratch.server(name)
    with open(server.log_path, "ab") as log:
        server.process = subprocess.Popen(command(ALL, "etcd", *(word.format(server) for word in words)), stderr=log)

    def listens():
        server.check_alive()
        return listening(server.process.pid)

    wait_for(f"{name} listens", listens)
    streams = [os.readlink(f"/proc/{server.process.pid}/fd/{number}") for number in range(3)]
    expect(streams == [os.devnull] * 3, f"{name} has {streams}")
    server.wait_ready(LIMIT)
    return server


def succeeds(closed, *words):
    done = subprocess.run(command(closed, *words), capture_output=True, timeout=LIMIT, check=False)
    expect(done.returncode == 0, f"{done}")


def run(scratch):
    member = start(scratch, "member", "--data-dir={0.data}", "--listen-client-urls={0.endpoint}",
                   "--advertise-client-urls={0.endpoint}", "--listen-peer-urls={0.peer_url}",
                   "--initial-advertise-peer-urls={0.peer_url}", "--initial-cluster=default={0.peer_url}")
    endpoints = f"--endpoints={member.host}:{member.port}"
    for name in ("gateway", "grpc-proxy"):
        start(scratch, name, name, "start", endpoints, "--listen-addr={0.host}:{0.port}").kill()
    for number, closed in enumerate(("<&-", ">&-", "2>&-", ALL)):
        snapshot = scratch.path(f"{number}.db")
        succeeds(closed, "etcdctl", endpoints, "--dial-timeout=30s", "snapshot", "save", snapshot)
        succeeds(closed, "etcdutl", "snapshot", "restore", snapshot, f"--data-dir={snapshot}.restored")
        succeeds(closed, "etcdtop", endpoints, "--once")
    member.stop()


etcd.main(run)
