#!/usr/bin/python3
"""A member whose past is gone takes no part: it says why, stays down, and its advice mends the cluster.

The simulator makes these mistakes at all moments (tests/sim/mistakes.h). Here they meet what it lacks: the questions to
real peers, the exit of the process, and the commands.
"""
import os
import shutil
import subprocess
import sys

sys.dont_write_bytecode = True

import etcd
from certificates import Authority, Security
from clusters import LIMIT, Cluster, later, wait_for
from etcd import expect, rpc

FLAGS = ["--strict-reconfig-check=false"]  # or each change would wait five seconds
PUBLISHED = "has already been bootstrapped"


def tool(name, *words):
    done = subprocess.run([os.path.join(os.path.dirname(etcd.OURS), name), *words], capture_output=True, text=True, timeout=LIMIT)
    expect(done.returncode == 0, f"{name} {words}: {done.stderr}")


def started(scratch, prefix, programs=(etcd.OURS,) * 3):
    cluster = Cluster(scratch, {f"{prefix}{number}": program for number, program in enumerate(programs)}, flags=FLAGS)
    cluster.start()
    return cluster


def put(cluster, key):
    cluster.change(lambda client: client.put(key, b"v"))
    cluster.catch_up()


def is_refused(server, why, flags=()):
    before = os.path.getsize(server.log_path) if os.path.exists(server.log_path) else 0
    server.spawn(flags)
    ends_refused(server, why, before)


def ends_refused(server, why, since=0):
    wait_for(f"{server.name} stops", lambda: server.process.poll() is not None)
    with open(server.log_path, encoding="utf-8") as log:
        log.seek(since)
        last = log.read().splitlines()[-1]
    expect(server.process.returncode == 1 and why in last and "etcdctl member remove" in last and "a mere copy" in last,
           f"{server.name} ended with {server.process.returncode} and not with '{why}': {last}")
    server.check_log()
    server.process = None


def follow_advice(cluster, server, member):
    cluster.change(lambda client: client.member_remove(ID=member))
    cluster.add(server.peer_url)
    os.rename(server.data, f"{server.data}.{member:x}")
    server.initial_cluster = ",".join(f"{each.name}={each.peer_url}" for each in cluster.servers)
    server.start(["--initial-cluster-state=existing"], timeout=LIMIT)
    put(cluster, b"mended")


def snapshot(scratch, server, name):
    tool("etcdctl", "--endpoints", server.endpoint, "snapshot", "save", scratch.path(name))
    return scratch.path(name)


def restore(server, file):
    shutil.rmtree(server.data, ignore_errors=True)
    tool("etcdutl", "snapshot", "restore", file, f"--data-dir={server.data}", f"--name={server.name}",
         f"--initial-cluster={server.initial_cluster}", f"--initial-advertise-peer-urls={server.peer_url}")


def end(cluster):
    for server in cluster.servers:
        server.kill()


def emptied(scratch):
    cluster = started(scratch, "emptied")
    put(cluster, b"k")
    victim, others = cluster.servers[2], cluster.servers[:2]
    member = cluster.id_of(victim)
    victim.kill()
    for state in ("new", "existing"):
        shutil.rmtree(victim.data)
        is_refused(victim, PUBLISHED, [f"--initial-cluster-state={state}"])
    for server in others:
        server.kill()
    is_refused(victim, PUBLISHED)  # from its own note: nobody can be asked
    shutil.rmtree(victim.data)
    victim.spawn()
    wait_for("it runs without having asked anybody", lambda: os.path.exists(f"{victim.data}/member/origin"))
    others[0].spawn()  # this one would need its vote
    ends_refused(victim, PUBLISHED)
    others[1].start(timeout=LIMIT)
    follow_advice(cluster, victim, member)
    end(cluster)


def rolled_back(scratch):
    cluster = started(scratch, "rolled")
    leader, victim = cluster.servers[0], cluster.servers[2]
    member = cluster.id_of(victim)
    victim.stop()
    shutil.copytree(victim.data, victim.data + ".old")
    victim.start(timeout=LIMIT)
    cluster.move_leader(leader)
    put(cluster, b"k")
    victim.kill()
    os.rename(victim.data, victim.data + ".own")
    os.rename(victim.data + ".old", victim.data)
    is_refused(victim, "it has lost entries")
    is_refused(victim, "it has lost entries")
    shutil.rmtree(victim.data)
    os.rename(victim.data + ".own", victim.data)
    victim.start(timeout=LIMIT)
    expect(cluster.id_of(victim) == member, "with its own directory it is another member")
    put(cluster, b"again")
    end(cluster)


def restored_alone(scratch, programs):
    cluster = started(scratch, f"restored{len(set(programs))}-", programs)
    put(cluster, b"k")
    victim = cluster.servers[2]
    file = snapshot(scratch, victim, "alone.db")
    victim.kill()
    cluster.move_leader(cluster.servers[0])
    cluster.move_leader(cluster.servers[1])  # a new leader does not know what it had
    restore(victim, file)
    is_refused(victim, PUBLISHED)
    victim.spawn(["--force-new-cluster"])
    wait_for("the flag is refused", lambda: victim.process.poll() is not None)
    expect("has a quorum without it" in victim.log_tail(), f"forced beside a living cluster:\n{victim.log_tail()}")
    end(cluster)
    victim.start(["--force-new-cluster"], timeout=LIMIT)  # the operator's word that these data count
    with etcd.Client(victim) as client:
        expect(client.get(b"k").count == 1, "the forced member lacks its data")
    end(cluster)


def cannot_ask(scratch):
    """The others refuse a new member's connections, but it accepts theirs. As in etcd, it takes part."""
    authority = Authority(scratch.path("ca"), "ca")
    pair = authority.issue("member", names="IP:127.0.0.1")
    stranger = Authority(scratch.path("other-ca"), "other").issue("stranger", names="IP:127.0.0.1")
    cluster = Cluster(scratch, {f"asks{number}": etcd.OURS for number in range(3)},
                      security=Security(authority, pair, clients=False, peers=True))
    for server in cluster.servers[:2]:
        server.spawn()
    cluster.servers[2].start([f"--peer-client-cert-file={stranger.certificate}", f"--peer-client-key-file={stranger.key}"], timeout=LIMIT)
    end(cluster)


def founder_emptied(scratch):
    """As with kubeadm, the first member's flags name only itself."""
    cluster = started(scratch, "founder", [etcd.OURS])
    founder = cluster.servers[0]
    member = cluster.id_of(founder)
    cluster.join("second")
    cluster.join("third")
    put(cluster, b"k")
    founder.kill()
    shutil.rmtree(founder.data)
    is_refused(founder, "must take no part")
    follow_advice(cluster, founder, member)
    end(cluster)


def not_all_restored(scratch):
    source = scratch.server("source").start()
    with etcd.Client(source) as client:
        client.put(b"k", b"v")
    file = snapshot(scratch, source, "some.db")
    source.kill()
    cluster = Cluster(scratch, {f"some{number}": etcd.OURS for number in range(3)}, flags=FLAGS)
    for server in cluster.servers[:2]:
        restore(server, file)
        server.spawn()
    is_refused(cluster.servers[2], "not all restored from the same snapshot")
    restore(cluster.servers[2], file)
    cluster.servers[2].start(timeout=LIMIT)
    put(cluster, b"mended")
    rejoins_with_old_origin(cluster, source)
    end(cluster)


def rejoins_with_old_origin(cluster, former):
    """Only snap and wal were removed from the directory of a member of another cluster."""
    newcomer = cluster.servers[2]
    member = cluster.id_of(newcomer)
    newcomer.kill()
    cluster.change(lambda client: client.member_remove(ID=member))
    cluster.add(newcomer.peer_url)
    shutil.rmtree(newcomer.data)
    shutil.copytree(former.data, newcomer.data, ignore=shutil.ignore_patterns("snap", "wal"))
    newcomer.start(["--initial-cluster-state=existing"], timeout=LIMIT)
    with open(f"{newcomer.data}/member/origin", "rb") as own, open(f"{cluster.servers[0].data}/member/origin", "rb") as founders:
        expect(own.read() == founders.read(), "it has not learned the origin of its cluster")


def old_member_returns(scratch):
    """It was down when the others were restored. Its term is higher, and only a snapshot has its entries."""
    flags = [*FLAGS, "--snapshot-count=10", "--snapshot-catchup-entries=1"]
    cluster = Cluster(scratch, {f"returns{number}": etcd.OURS for number in range(3)}, flags=flags)
    cluster.start()
    put(cluster, b"saved")
    *restored, old = cluster.servers
    file = snapshot(scratch, old, "returns.db")
    for server in cluster.servers * 2:
        cluster.move_leader(server)
    with etcd.Client(old) as client:
        for _ in range(150):
            client.put(b"unwanted", b"v")
    end(cluster)
    for server in restored:
        restore(server, file)
        server.spawn()
    cluster.change(lambda client: client.put(b"since", b"v"))
    for server in restored:  # they know of it from their directories alone
        server.kill()
    for server in cluster.servers:
        server.spawn()

    def has_met_it(server):
        with etcd.Client(server) as client:
            expect(client.get(b"since").count == 1, f"{server.name} has lost a write to the member that was not restored")
        return "began with other data" in server.log_tail()
    for server in restored:
        wait_for(f"{server.name} ignores it", lambda server=server: has_met_it(server))
    end(cluster)


def restored_and_busy(scratch):
    """It must ask the other follower before it votes, while it applies an entry for minutes (long_apply.py)."""
    flags = ["--max-txn-ops=20000"]
    source = scratch.server("keys").start(flags)
    with etcd.Client(source) as client:
        for first in range(0, 40000, 2000):
            client.txn(success=[rpc.RequestOp(request_put=rpc.PutRequest(key=b"k%d" % key)) for key in range(first, first + 2000)])
    file = snapshot(scratch, source, "keys.db")
    source.kill()
    cluster = Cluster(scratch, {f"busy{number}": etcd.OURS for number in range(3)}, flags=flags)
    for server in cluster.servers:
        restore(server, file)
    cluster.start()
    leader, busy, other = cluster.servers
    cluster.move_leader(leader)
    busy.kill()
    busy.start(timeout=LIMIT)
    newest = rpc.RangeRequest(key=b"k", range_end=b"l", limit=1, sort_order=rpc.RangeRequest.DESCEND, sort_target=rpc.RangeRequest.MOD)
    with etcd.Client(busy) as applying, etcd.Client(other, timeout=2) as client:
        endless = later(applying, "txn", timeout=600,
                        success=[rpc.RequestOp(request_put=rpc.PutRequest(key=b"begun")), *[rpc.RequestOp(request_range=newest)] * 15000])
        wait_for("the entry is committed", lambda: client.get(b"begun").kvs)
        leader.kill()
        wait_for("a new leader commits", lambda: client.put(b"meanwhile", b""))
        expect(not endless.done(), "the entry has ended too soon to prove anything")
    end(cluster)


def run(scratch):
    emptied(scratch)
    rolled_back(scratch)
    restored_alone(scratch, [etcd.OURS] * 3)
    founder_emptied(scratch)
    cannot_ask(scratch)
    not_all_restored(scratch)
    old_member_returns(scratch)
    restored_and_busy(scratch)
    if not etcd.ETCD35:
        etcd.skip("the rest passed, but there is no etcd 3.5 to ask (ETCD35_BIN)")
    restored_alone(scratch, [os.path.join(etcd.ETCD35, "etcd")] * 2 + [etcd.OURS])


etcd.main(run)
