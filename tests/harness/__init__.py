"""What the tests that start processes are made of. The fixtures are in ../conftest.py. Importing this package replaces the
user's environment with that of ../tiers/environment.py.

    programs      where our programs and etcd's are, and run()
    sandbox       a test's folder, and all that the test has started
    member        the process of a member or a proxy
    cluster       members that belong together
    client        gRPC calls; users makes them with a login, raw_http2 frame by frame, and wire encodes them by hand
    load          clients that keep a cluster busy and remember what was acknowledged
    outsider      a client that members take for another host
    network       cuts, delay and loss between members; relay does the like in front of one port
    terminal      a program on a pseudo-terminal, and its screen
    bare_host     a root file system with only busybox, behind a real sshd
    damage        draws damage to a member's files, and says whether it must be found
    dns           a name server
    flight        reads what a flight recorder has kept
    guides        runs the commands of the manual, and compares the outputs that it shows
    manuals       the commands of etcdctl and etcdutl
    certificates  authorities, certificates and TLS settings
    control_plane a real API server of Kubernetes
    prometheus    a real Prometheus, and queries to it
    waiting       wait_for(), the way to wait
    options       the sizes and seeds of `check` and of `soak`

A test that lacks something calls pytest.skip() with the reason. Programs, networks and disks do that by themselves.
"""
import os

import pytest
from tiers import environment

pytest.register_assert_rewrite(*(f"harness.{name}" for name in ("cluster", "load", "member", "raw_http2", "users")))

environment.enter()
# Between calls, grpc looks at a channel that reconnects only so often. With its default, that takes 10 s or times out.
os.environ["GRPC_CLIENT_CHANNEL_BACKUP_POLL_INTERVAL_MS"] = "50"
# grpc does not survive every fork, not even with this setting. subprocess and Terminal start programs without one.
os.environ["GRPC_ENABLE_FORK_SUPPORT"] = "0"
