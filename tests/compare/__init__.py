"""A benchmark of how well clients are served: the same conditions, events and clients on this build and on others.

All clients are well-behaved, and members have default flags, apart from the memory budget, the place of the log, and where damage is
to last. A seed draws one of these:

- ordinary events such as restarts;
- up to two faults at once, which last for up to a minute;
- a cold cache on a disk with slow reads, and the deletion of many watched keys. That needs root, FUSE, loop devices and Linux 6.6.

For each stream of calls it compares the failed calls, the longest outage, the time from the end of the faults to the next success, the
99th percentile, the rate, lost leases, ended watches and wrong answers. A put that overtakes an earlier one of the same key and
connection is a wrong answer. The builds run at the same time. A wrong answer counts at once, and any other loss only if two more runs
repeat it. Where a seed damages a database, a control that would not notice has that member killed. Run it on a quiet machine, and turn
each loss into a deterministic test.

    scenario     what a seed decides
    trial        runs one scenario on all builds
    application  the clients in Python; ../bench/go/application has those in Go
    verdict      the figures of a run, and which differences matter
    __main__     runs many seeds
"""
