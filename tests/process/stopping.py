#!/usr/bin/python3
"""A member that has to stop must do so, and must not wait for work that nobody needs any more."""
import sys

sys.dont_write_bytecode = True

import contextlib
import urllib.request

import etcd
from clusters import Cluster, wait_for
from etcd import expect, rpc


def logged(server, text):
    return text in server.log_tail(1 << 20)


def start_cluster(scratch, name, size):
    cluster = Cluster(scratch, {f"{name}{number}": etcd.OURS for number in range(size)},
                      flags=["--strict-reconfig-check=false"])
    cluster.start()
    return cluster


def removed_during_initial_check(scratch):
    """One member tells of the removal, while the check waits for the hash of a frozen one."""
    cluster = start_cluster(scratch, "removal", 3)
    removed, teller, frozen = cluster.servers
    member = cluster.id_of(removed)
    removed.stop()
    cluster.change(lambda client: client.member_remove(ID=member), teller)
    cluster.freeze(frozen)
    removed.spawn(["--feature-gates=InitialCorruptCheck=true"])
    wait_for("it is told", lambda: logged(removed, "permanently removed"))
    cluster.thaw(frozen)
    cluster.ends_as_removed(removed)
    cluster.stop()


def passwords_wait(scratch):
    """Hashing all of them would take minutes of CPU time."""
    server = scratch.server("passwords", flags=["--bcrypt-cost=13"]).start()
    with etcd.Client(server) as client:
        add = client.channel.unary_unary("/etcdserverpb.Auth/UserAdd", rpc.AuthUserAddRequest.SerializeToString)
        calls = [add.future(rpc.AuthUserAddRequest(name=f"user{number}", password="secret")) for number in range(900)]
        wait_for("the hashing has begun", lambda: any(call.done() for call in calls))
        server.stop()


def pending_proposals(url):
    with contextlib.suppress(OSError), urllib.request.urlopen(f"{url}/metrics", timeout=5) as answer:
        return next(int(line.split()[1]) for line in answer if line.startswith(b"etcd_server_proposals_pending "))
    return 0


def disarming_waits(scratch):
    """Without a quorum, the request to disarm the alarm stays pending."""
    cluster = start_cluster(scratch, "alarm", 2)
    server = cluster.servers[0]
    with etcd.Client(server) as client:
        client.alarm(action=rpc.AlarmRequest.ACTIVATE, memberID=cluster.id_of(server), alarm="NOSPACE")
    cluster.stop()
    url = f"http://{server.host}:{etcd.free_ports(1)[0]}"
    server.spawn(["--auto-disarm-nospace", "--heartbeat-interval=10", "--election-timeout=100",
                  f"--listen-metrics-urls={url}"])
    wait_for("it proposes to disarm", lambda: pending_proposals(url))
    server.stop()
    expect(logged(server, 'alarm","error":"etcdserver: request canceled'), f"the stop waited:\n{server.log_tail(1500)}")


def run(scratch):
    removed_during_initial_check(scratch)
    passwords_wait(scratch)
    disarming_waits(scratch)


etcd.main(run)
