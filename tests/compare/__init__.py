"""A benchmark of how well clients are served: the same conditions, events and clients on this build and on others.

All clients are well-behaved, and members have default flags, apart from the memory budget. For each stream of calls it compares the
failed calls, the longest outage, the 99th percentile, the rate, lost leases and ended watches. A loss counts only if a second run of
both builds repeats it. Run it on a quiet machine, and turn each loss into a deterministic test.

    scenario     what a seed decides
    trial        runs one scenario on one build
    application  the clients in Python; ../bench/go/application has those in Go
    verdict      the figures of a run, and which differences matter
    __main__     runs many seeds
"""
