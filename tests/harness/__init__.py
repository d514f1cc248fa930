"""What the tests that start processes are made of. The fixtures are in ../conftest.py.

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
import resource
import signal
import tempfile
import threading

import pytest

pytest.register_assert_rewrite(*(f"harness.{name}" for name in ("cluster", "load", "member", "raw_http2", "users")))

# nohup ignores SIGHUP, and a background job SIGINT; the programs started here must not inherit that. A worker of xdist may
# run in another thread, which cannot change it, but it inherits the change from the process that starts it.
if threading.current_thread() is threading.main_thread():
    signal.signal(signal.SIGHUP, signal.SIG_DFL)
    signal.signal(signal.SIGINT, signal.default_int_handler)
DESCRIPTOR_LIMIT = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
resource.setrlimit(resource.RLIMIT_NOFILE, (DESCRIPTOR_LIMIT, DESCRIPTOR_LIMIT))
# The user's proxy, cluster and settings must not reach a test.
for _name in list(os.environ):
    if _name.lower().endswith("_proxy") or _name.startswith(("ETCD_", "ETCDCTL_", "OTEL_")) or _name == "NO_COLOR":
        del os.environ[_name]
_settings = tempfile.TemporaryDirectory(prefix="etcd-test-settings-")
os.environ.update(UBSAN_OPTIONS="print_stacktrace=1", XDG_CONFIG_HOME=_settings.name)
# Without endpoints, the tools look for a member on this host. They must not find those of the user, or of other tests.
os.environ["HOST_ROOT"] = os.path.join(_settings.name, "no-host")
# Between calls, grpc looks at a channel that reconnects only so often. With its default, that takes 10 s or times out.
os.environ["GRPC_CLIENT_CHANNEL_BACKUP_POLL_INTERVAL_MS"] = "50"
# grpc does not survive every fork, not even with this setting. subprocess and Terminal start programs without one.
os.environ["GRPC_ENABLE_FORK_SUPPORT"] = "0"
