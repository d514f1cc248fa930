#!/usr/bin/python3
"""A new cluster starts at our version, and its operator takes it back to etcd 3.5 and forward again.

Three members start at 3.6, and so do their snapshots. With a downgrade enabled, each says when it is ready,
and etcd 3.5 takes over two of them, repeatedly. While one member is still ours, the downgrade stays enabled
and the version unchanged, even when the two come back. Once all members are 3.5, the downgrade ends. Then all
are ours again: the cluster stays at 3.5, and the log says how to raise the version, which then works.

In a cluster that is already at 3.7, our members present themselves as members of that version.
"""
import sys

sys.dont_write_bytecode = True

import glob
import json
import os
import subprocess

import etcd
from clusters import Cluster, wait_for
from etcd import expect

TOOLS = os.path.dirname(etcd.OURS)
QUICK = ["--downgrade-check-time=200ms"]


def tool(*words):
    done = subprocess.run([os.path.join(TOOLS, words[0]), *words[1:]], capture_output=True, text=True, check=False, timeout=60)
    expect(done.returncode == 0, f"{' '.join(words)}: {done.stdout}{done.stderr}")
    return done.stdout


def versions(server):
    """The versions of the cluster and the storage, and whether a downgrade is enabled, as reported by one
    of our members."""
    status = json.loads(tool("etcdctl", "--endpoints", server.endpoint, "endpoint", "status", "-w", "json"))[0]["Status"]
    told = json.loads(subprocess.run(["curl", "-sf", f"{server.endpoint}/version"], capture_output=True, check=True).stdout)
    return told["etcdcluster"], status["storageVersion"], status["downgradeInfo"].get("enabled", False)


def replace(servers, program, flags):
    """Replaces the servers in turn, but waits only for the last one: alone, they may have no quorum."""
    for server in servers:
        server.process.terminate()
        server.process.wait(30)
        server.program, server.flags = program, flags
        server.spawn()
    for server in servers:
        server.wait_ready()


def all_say(servers, *expected):
    wait_for(f"versions {expected}", lambda: all(versions(server) == expected for server in servers))


def snapshot_version(scratch, server):
    path = scratch.path(f"{server.name}.snapshot")
    tool("etcdctl", "--endpoints", server.endpoint, "snapshot", "save", path)
    return json.loads(tool("etcdutl", "snapshot", "status", path, "-w", "json"))["version"]


def release(server):
    return json.loads(subprocess.run(["curl", "-sf", f"{server.endpoint}/version"], capture_output=True, check=True).stdout)["etcdserver"]


def is_downgrading(server):
    """etcd 3.5 tells this only to its peers."""
    return subprocess.run(["curl", "-sf", f"{server.peer_url}/downgrade/enabled"], capture_output=True, check=False).stdout != b"false"


def a_later_version(scratch):
    cluster = Cluster(scratch, {name: etcd.OURS for name in "de"}, flags=[*QUICK, "--max-cluster-version=3.7"])
    cluster.start()
    all_say(cluster.servers, "3.7.0", "3.7.0", False)
    cluster.join("f", flags=QUICK)
    replace(cluster.servers, etcd.OURS, QUICK)
    all_say(cluster.servers, "3.7.0", "3.7.0", False)
    expect({release(server) for server in cluster.servers} == {"3.7.1"}, "members of 3.7 that say that they are older")
    tool("etcdctl", "--endpoints", cluster.servers[0].endpoint, "downgrade", "enable", "3.6")
    all_say(cluster.servers, "3.6.0", "3.6.0", True)
    replace(cluster.servers, etcd.OURS, QUICK)
    all_say(cluster.servers, "3.6.0", "3.6.0", False)
    expect({release(server) for server in cluster.servers} == {"3.6.14"}, "members of 3.6 that say that they are newer")
    cluster.stop()


def auth_status_needs_no_login(scratch):
    server = scratch.server("open", flags=["--max-cluster-version=3.7", "--bcrypt-cost=4"]).start()
    for words in (["user", "add", "root:r"], ["user", "grant-role", "root", "root"], ["auth", "enable"]):
        tool("etcdctl", "--endpoints", server.endpoint, *words)
    said = tool("etcdctl", "--endpoints", server.endpoint, "auth", "status")
    expect("Authentication Status: true" in said, said)
    server.stop()


def v2_entries_are_left_behind(scratch, etcd35, version):
    """etcd 3.5 logs requests of the v2 API, which etcd 3.7 can neither replay nor take from a leader."""
    cluster = Cluster(scratch, {f"from35to{version}": etcd35})
    cluster.start()
    server, = cluster.servers
    snapshots = lambda: glob.glob(os.path.join(server.data, "member/snap/*.snap"))  # noqa: E731
    replace([server], etcd.OURS, [])
    all_say([server], "3.5.0", "3.5.0", False)
    expect(not snapshots(), "a snapshot that nobody needs")
    replace([server], etcd.OURS, [f"--max-cluster-version={version}"])
    all_say([server], f"{version}.0", f"{version}.0", False)
    expect(snapshots(), f"no snapshot at {version}")
    joins_by_snapshot(cluster, f"joins{version}")


def joins_by_snapshot(cluster, name):
    joined = cluster.join(name)
    expect("applied snapshot" in joined.log_tail(1 << 20), "a new member was sent the whole log")
    cluster.stop()


def our_v2_entries_are_left_behind(scratch):
    """Until all members have been seen, one may be an etcd 3.4, so the others publish themselves in its format."""
    cluster = Cluster(scratch, {name: etcd.OURS for name in "jkl"})
    *early, late = cluster.servers
    for server in early:
        server.spawn()
    for server in early:
        server.wait_ready()
    wait_for("the version is 3.0", lambda: '"cluster-version":"3.0"' in early[0].log_tail(1 << 20))
    replace(early[:1], etcd.OURS, [])
    late.start()
    all_say(cluster.servers, "3.6.0", "3.6.0", False)
    joins_by_snapshot(cluster, "n")


def canceled_while_a_member_is_down(scratch):
    cluster = Cluster(scratch, {name: etcd.OURS for name in "ghi"}, flags=QUICK)
    cluster.start()
    *rest, down = cluster.servers
    all_say(cluster.servers, "3.6.0", "3.6.0", False)
    tool("etcdctl", "--endpoints", down.endpoint, "downgrade", "enable", "3.5")
    all_say(cluster.servers, "3.5.0", "3.5.0", True)
    for server in cluster.servers:
        server.kill()  # so that the others forget its version at once
    for server in rest:
        server.spawn()
    for server in rest:
        server.wait_ready()
    tool("etcdctl", "--endpoints", rest[0].endpoint, "downgrade", "cancel")
    wait_for("the log says what raises the version", lambda: '"option":"--max-cluster-version=3.6"' in rest[0].log_tail(100000))
    for server in rest:
        server.kill()


def run(scratch):
    etcd.side_by_side([("a later version", lambda: a_later_version(scratch)),
                       ("auth status", lambda: auth_status_needs_no_login(scratch)),
                       ("our v2 entries", lambda: our_v2_entries_are_left_behind(scratch)),
                       ("canceled", lambda: canceled_while_a_member_is_down(scratch))])
    etcd35 = os.path.join(etcd.ETCD35, "etcd")
    if not etcd.ETCD35 or not os.access(etcd35, os.X_OK):
        etcd.skip("no etcd 3.5 (set ETCD35_BIN to its directory)")
    etcd.side_by_side([("raised to 3.6", lambda: v2_entries_are_left_behind(scratch, etcd35, "3.6")),
                       ("raised to 3.7", lambda: v2_entries_are_left_behind(scratch, etcd35, "3.7"))])
    cluster = Cluster(scratch, {name: etcd.OURS for name in "abc"}, flags=QUICK)
    cluster.start()
    servers = cluster.servers
    all_say(servers, "3.6.0", "3.6.0", False)
    expect(snapshot_version(scratch, servers[0]) == "3.6.0", "a snapshot of a new cluster")
    tool("etcdctl", "--endpoints", servers[0].endpoint, "downgrade", "enable", "3.5")
    all_say(servers, "3.5.0", "3.5.0", True)
    for server in servers:
        expect("The server is ready to downgrade" in server.log_tail(1 << 20), f"{server.name} does not say that it is ready")
    leader = cluster.wait_for_leader()[0]
    replaced = [leader, next(server for server in servers if server is not leader)]
    last = next(server for server in servers if server not in replaced)
    for _ in range(2):
        replace(replaced, etcd35, [])
    expect(cluster.wait_for_leader()[0] is last, "a member that has just been started was made the leader")
    all_say([last], "3.5.0", "3.5.0", True)
    replace(replaced, etcd.OURS, QUICK)
    all_say(servers, "3.5.0", "3.5.0", True)
    replace(servers, etcd35, ["--experimental-downgrade-check-time=200ms"])
    wait_for("the downgrade ends", lambda: any("the cluster has been downgraded" in server.log_tail(1 << 20) for server in servers))
    wait_for("its end is committed", lambda: not is_downgrading(servers[0]))
    replace(servers, etcd.OURS, QUICK)
    all_say(servers, "3.5.0", "3.5.0", False)
    wait_for("all say what raises the version",
             lambda: all('"option":"--max-cluster-version=3.6"' in server.log_tail(100000) for server in servers))
    replace(servers, etcd.OURS, [*QUICK, "--max-cluster-version=3.6"])
    all_say(servers, "3.6.0", "3.6.0", False)
    cluster.stop()


etcd.main(run)
