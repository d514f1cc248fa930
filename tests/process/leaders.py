#!/usr/bin/python3
"""Kills, stops and cuts off the leaders of a five-member cluster, while clients write, increment and read.

Each member has its own network (network.py). The leader is cut off in both directions, or loses only what it
sends, or only what it should receive. Each time the others must elect a leader, and the old one must come
back as a follower. Then the same happens, where possible, on links with a delay of 20 ms in each direction, a
jitter of 5 ms and a loss of 1 %. In the end, no acknowledged write may be lost, no increment may count twice,
no read may have been stale, and HashKV must be equal on all members. The test prints how long there was no
leader.

LEADER_ROUNDS: number of leaders; LEADER_SLOW_ROUNDS: number with slow links; LEADER_SEED: another order.
"""
import sys

sys.dont_write_bytecode = True

import random
import statistics
import time

import etcd
import network
from clusters import Cluster, Load, wait_for
from etcd import expect

ROUNDS = etcd.setting("LEADER_ROUNDS", 6)
SLOW_ROUNDS = etcd.setting("LEADER_SLOW_ROUNDS", 4)
SEED = etcd.setting("LEADER_SEED", int(time.time()))
ELECTION = 1.0  # --election-timeout
DELAY, JITTER, LOSS = 20, 5, 1  # of slow links, in each direction: ms, ms, percent
WAYS = {"cut off": 2, "unheard": 1, "deaf": -1}


class Round:
    """One leader fails, another is elected, and the first one comes back."""

    def __init__(self, cluster, how):
        self.cluster, self.how = cluster, how
        self.victim, _ = cluster.wait_for_leader()
        self.others = [server for server in cluster.servers if server is not self.victim]

    def fall(self):
        cluster, victim = self.cluster, self.victim
        if self.how == "killed":
            victim.kill()
        elif self.how == "stopped":
            cluster.freeze(victim)
        else:
            cluster.network.cut(victim.place, [server.place for server in self.others], WAYS[self.how])

    def rise(self):
        if self.how == "killed":
            self.victim.spawn()
        elif self.how == "stopped":
            self.cluster.thaw(self.victim)
        else:
            self.cluster.network.heal()
        wait_for(f"{self.victim.name} serves again", lambda: serves(self.victim))

    def run(self):
        begun = time.monotonic()
        self.fall()
        leader, _ = self.cluster.wait_for_leader(not_in=(self.victim,), among=self.others)
        self.seconds = time.monotonic() - begun
        self.rise()
        print(f"  {self.victim.name} {self.how}: {leader.name} leads after {self.seconds:.2f} s", flush=True)


def serves(server):
    with etcd.Client(server, timeout=2) as client:
        return client.get(b"\0").header.revision > 0


def leaders_fall(cluster, load, rounds, generator, links):
    hows = ["killed", "stopped", *WAYS]
    times = []
    for number in range(rounds):
        if number % len(hows) == 0:
            generator.shuffle(hows)
        load.goes_on()
        fallen = Round(cluster, hows[number % len(hows)])
        fallen.run()
        times.append(fallen.seconds)
        load.check_errors()
    median = statistics.median(times)
    print(f"{rounds} leaders fell, {links}: without a leader for {median:.2f} s (median), {max(times):.2f} s (longest)", flush=True)
    # After only a few rounds on a busy machine, the median means little.
    expect(median <= (1.5 if rounds >= 50 else 6) * ELECTION, f"the median is {median:.2f} s")


def run(scratch):
    reason = network.available()
    if reason:
        etcd.skip(reason)
    not_slow = network.available(slow=True)
    print(f"LEADER_SEED={SEED}", flush=True)
    generator = random.Random(SEED)
    net = network.Network(scratch, slow=not not_slow)
    cluster = Cluster(scratch, {f"m{number}": etcd.OURS for number in range(1, 6)}, network=net)
    print(f"five members: a leader after {cluster.start():.1f} s", flush=True)
    load = Load(cluster)
    leaders_fall(cluster, load, ROUNDS, generator, "links without latency")
    if not_slow:
        print(f"latency not tried: {not_slow}", flush=True)
    else:
        net.delay(DELAY, JITTER, LOSS)
        leaders_fall(cluster, load, SLOW_ROUNDS, generator, f"links of {DELAY} ± {JITTER} ms and {LOSS} % loss ({net.slow.kind})")
        net.delay(0)
    load.finish()
    cluster.stop()


etcd.main(run)
