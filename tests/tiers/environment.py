"""The environment of every test, which is the same for all users and hosts.

A test inherits only the variables in _INHERITED. Its home directory is empty, its locale is C.UTF-8, its time zone is UTC, and its
umask and resource limits are fixed. The programs size their thread pools for a number of processors that is chosen here, not for
the host's. A test that needs something else sets it for the program that it starts.
"""
import fnmatch
import os
import resource
import signal
import tempfile
import threading
import time
import zlib
from pathlib import Path

# For tools that download or compile, such as make, npm and go: they need the user's proxy, caches and settings.
USER_VARIABLES = dict(os.environ)
DESCRIPTOR_LIMIT = min(resource.getrlimit(resource.RLIMIT_NOFILE)[1], 512 * 1024)  # systemd's default; containers allow a billion
# The server has one I/O thread for every two processors, and at most eight.
PROCESSOR_COUNTS = (8, 2, 8, 4, 32)

_INHERITED = (
    # where programs, libraries and test data are
    "PATH", "LD_LIBRARY_PATH", "PKG_CONFIG_PATH", "PYTHON", "PYTHONPATH", "srcdir", "BUILD_DIR", "RELEASE_DIR", "ETCD3?_BIN",
    "LAST_RELEASE_BIN", "SANITIZED_DIR", "KUBERNETES_BIN", "KUBEADM", "RAFT_TESTDATA", "BENCH_PEER", "TRIAGE_TOOLS",
    # for benchmarks; the runners of tests replace them
    "TMPDIR", "GOMAXPROCS",
    # options of single tests
    "SEED", "TEST_SEED", "SIM_*", "FUZZ_SEEDS", "DAMAGE_*", "ALL_SLIPS", "KEEP", "KEEP_DRAWS", "RECORD_FACTS", "WALK_VIEW",
    # options of the tools that run and observe the tests
    "PYTEST_*", "TESTS_BEGAN_AT", "?SAN_OPTIONS", "UBSAN_OPTIONS", "COVERAGE_FOLDER", "GCOV_*",
)
_SOFT_LIMITS = {resource.RLIMIT_STACK: 8 << 20, resource.RLIMIT_CORE: 0}
_home = None


def _set_variables(home):
    inherited = {name: value for name, value in os.environ.items() if any(fnmatch.fnmatchcase(name, one) for one in _INHERITED)}
    os.environ.clear()
    for name in "COLUMNS", "LINES":  # readline sets these without telling os.environ
        os.unsetenv(name)
    os.environ.update({
        "HOME": str(home), "XDG_CONFIG_HOME": str(home), "SHELL": "/bin/bash", "TERM": "xterm", "LANG": "C.UTF-8", "TZ": "UTC",
        "PYTHONDONTWRITEBYTECODE": "1", "UBSAN_OPTIONS": "print_stacktrace=1",
        # Without endpoints, the tools look for a member on this host. They must not find those of the user, or of other tests.
        "HOST_ROOT": str(home / "no-host"),
        # The clone may belong to another user, and the empty home directory lacks the user's consent to that.
        "GIT_CONFIG_COUNT": "1", "GIT_CONFIG_KEY_0": "safe.directory", "GIT_CONFIG_VALUE_0": str(Path(__file__).resolve().parents[2]),
        **inherited,
    })
    time.tzset()


def _set_limits():
    os.umask(0o022)
    resource.setrlimit(resource.RLIMIT_NOFILE, (DESCRIPTOR_LIMIT, DESCRIPTOR_LIMIT))
    for kind, soft in _SOFT_LIMITS.items():
        hard = resource.getrlimit(kind)[1]
        resource.setrlimit(kind, (soft if hard == resource.RLIM_INFINITY else min(soft, hard), hard))


def _set_signals():
    """nohup ignores SIGHUP, and a background job SIGINT and SIGQUIT. A worker of xdist may run in another thread, which cannot
    change that, but it inherits the change from the process that starts it."""
    if threading.current_thread() is threading.main_thread():
        signal.signal(signal.SIGHUP, signal.SIG_DFL)
        signal.signal(signal.SIGQUIT, signal.SIG_DFL)
        signal.signal(signal.SIGINT, signal.default_int_handler)


def enter():
    """Changes this process, and so all that it starts."""
    global _home
    _home = tempfile.TemporaryDirectory(prefix="etcd-test-home-", dir="/tmp")
    os.chmod(_home.name, 0o755)  # some tests run programs as another user
    _set_variables(Path(_home.name))
    _set_limits()
    _set_signals()


def use_short_paths():
    """The user's TMPDIR may not fit into the address of a Unix socket, or onto a screen."""
    os.environ.pop("TMPDIR", None)
    tempfile.tempdir = "/tmp"


def processors_for(test_file):
    """The value of GOMAXPROCS. It depends only on the file's name, so that a failure can be repeated."""
    return PROCESSOR_COUNTS[zlib.crc32(Path(test_file).name.encode()) % len(PROCESSOR_COUNTS)]
