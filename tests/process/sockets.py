#!/usr/bin/python3
"""Tests that a URL with unix or unixs names a socket file in every program, also if it looks like a host and a port.

Members, gateway, proxy and tools talk to each other through such files alone, and none of them may open a TCP port.
"""
import sys

sys.dont_write_bytecode = True

import json
import os
import subprocess

import certificates
import etcd
from clusters import wait_for
from etcd import OURS, expect
from ports import listening

TOOLS = os.path.dirname(OURS)


def start(scratch, name, files, *words):
    """Starts the program, and waits until it listens on these files and nowhere else."""
    server = scratch.server(name)
    with open(server.log_path, "ab") as log:
        server.process = subprocess.Popen([OURS, *words], stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def look():
        server.check_alive()
        found = listening(server.process.pid)
        expect(found <= set(files), f"{name} listens on {found}, not on {files}")
        return found == set(files)

    wait_for(f"{name} listens on {files}", look)
    return server


def start_member(scratch, name, cluster, client, files, *flags):
    return start(scratch, name, files, f"--name={name}", f"--listen-client-urls={client}", f"--advertise-client-urls={client}",
                 f"--listen-peer-urls={cluster[name]}", f"--initial-advertise-peer-urls={cluster[name]}",
                 "--initial-cluster=" + ",".join(f"{member}={url}" for member, url in cluster.items()), *flags)


def tool(name, endpoints, *words):
    done = subprocess.run([os.path.join(TOOLS, name), f"--endpoints={endpoints}", *words], capture_output=True, text=True,
                          timeout=60, check=False)
    expect(done.returncode == 0, f"{done}")
    return done.stdout


def put(endpoint, *flags):
    tool("etcdctl", endpoint, "--dial-timeout=30s", "--command-timeout=30s", *flags, "put", "key", "value")


def check_plain(scratch):
    client, peer, metrics, gateway, proxy, proxy_metrics = (f"localhost:{port}" for port in etcd.free_ports(6))
    cluster = {"one": f"unix://{peer}"}
    member = start_member(scratch, "one", cluster, f"unix://{client}", [client, peer, metrics],
                          f"--listen-metrics-urls=UNIX://{metrics}")
    put(f"unix://{client}")
    start(scratch, "gateway", [gateway], "gateway", "start", f"--endpoints=unix://{client}", f"--listen-addr=unix://{gateway}")
    put(f"unix:{gateway}")
    start(scratch, "proxy", [proxy, proxy_metrics], "grpc-proxy", "start", f"--endpoints=unix://{client}",
          f"--listen-addr=unix://{proxy}", f"--metrics-addr=unix://{proxy_metrics}")
    put(f"unix:///{scratch.path(proxy)}")
    member.stop()
    expect(not any(map(os.path.exists, (client, peer, metrics))), "the member has left its socket files behind")


def check_tls(scratch):
    """The certificate must have the host that the file is named after."""
    authority = certificates.Authority(scratch.path("certificates"), "authority")
    pair = authority.issue("member", names="IP:127.0.0.1")
    security = certificates.Security(authority, pair, pair, peers=True)
    peers = dict(zip(("two", "three"), (f"127.0.0.1:{port}" for port in etcd.free_ports(2)), strict=True))
    clients = {name: scratch.path(f"127.0.0.1:{number}") for number, name in enumerate(peers)}
    cluster = {name: f"unixs://{file}" for name, file in peers.items()}
    members = [start_member(scratch, name, cluster, f"unixs:///{clients[name]}", [clients[name], peers[name]], *security.flags)
               for name in peers]
    endpoints = [f"unixs://{file}" for file in clients.values()]
    for endpoint in endpoints:
        put(endpoint, *security.tool_flags())
    shown = json.loads(tool("etcdtop", ",".join(endpoints), *security.tool_flags(), "--once", "-o", "json"))
    expect(sorted(member["endpoint"] for member in shown["members"]) == endpoints, f"etcdtop shows {shown['members']}")
    for member in members:
        member.stop()


def check_tls_is_not_dropped():
    ended = subprocess.run([OURS, "grpc-proxy", "start", "--endpoints=unix:nobody", "--listen-addr=unixs://file"],
                           capture_output=True, text=True, timeout=30, check=False)
    expect(ended.returncode == 1 and "needs --cert-file" in ended.stderr, f"{ended}")


def run(scratch):
    if not certificates.OPENSSL:
        etcd.skip("no openssl command")
    os.chdir(scratch.directory)
    check_plain(scratch)
    check_tls(scratch)
    check_tls_is_not_dropped()


etcd.main(run)
