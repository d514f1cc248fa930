"""Real members under real faults, judged only by what their clients saw.

A seed selects the cluster and ten steps of overlapping faults: kills, pauses, hung disks, power failures, partitions, broken
connections, membership changes, upgrades and rollbacks. Two more steps damage the files of a minority, and one shrinks the
cluster to a single member and grows it again. Then this must hold:

- All calls are linearizable, and each write is applied at most once, whether it was answered or not.
- No lease expires before its confirmed TTL, and no watch loses or repeats an event.
- A leader that is cut off is not replaced before the election timeout, unless the fast election applies.
- No member finds damage, or heals, unless its files were damaged.
- No member exits, the cluster recovers by itself after each step, and at the end all members have the same HashKV.

`--without damage` leaves out the steps with damage, and `--without node` the watchers that need npm. The modules are:

    schedule  what a seed decides: the cluster and its faults
    limits    what etcd and our last release cannot be held to
    faults    the faults
    world     the members, and the waits for their service
    patience  how long such a wait lasts
    relays    the network between them
    disk      a file system that can lose power
    clients   registers, counters, locks with leases, and bulk data
    watchers  watches that roam, lag and resume, also through etcd's grpc-proxy and Node's etcd3
    history   the records that all of these leave
    checker   finds the broken promises in a history
    trial     runs one seed; __main__ runs many
"""
