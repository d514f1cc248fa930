"""A member and the tools do all their normal work on a host that allows little more than etcd needs."""
import os
import re
import shutil
from pathlib import Path

import pytest
from harness.programs import OPTIMIZED, Release, installed, need_root, run
from harness.users import OK, enable
from harness.waiting import wait_for

# What etcd calls, too, or what the C library and libuv make of that. systemd has them in groups that no service can do
# without. Any other call must go through src/base/optional_call.h.
NEEDED = """
    execve exit exit_group clone clone3 wait4 kill tgkill prctl arch_prctl setsid setpgid rseq set_robust_list set_tid_address futex
    sched_yield sched_getaffinity rt_sigaction rt_sigprocmask rt_sigreturn restart_syscall clock_gettime clock_getres clock_nanosleep
    gettimeofday getpid gettid getuid geteuid getgid getegid getcwd getrandom prlimit64 uname sysinfo brk mmap munmap mremap mprotect madvise
    open openat close read write writev pread64 pwrite64 lseek dup dup2 dup3 fcntl ioctl flock pipe2 eventfd2 poll ppoll
    epoll_create1 epoll_ctl epoll_wait epoll_pwait access faccessat fstat newfstatat getdents64 readlink readlinkat mkdir mkdirat
    rename renameat rmdir unlink unlinkat fallocate ftruncate fsync fdatasync socket socketpair bind listen accept4 connect shutdown
    getsockname getpeername getsockopt setsockopt sendto sendmsg recvfrom recvmsg io_uring_setup io_uring_enter""".split()
OPTIONAL = """alarm fadvise64 fchmod fchown getrusage memfd_create mincore preadv2 renameat2 getpriority setpriority statfs fstatfs syncfs
    timerfd_create timerfd_settime seccomp landlock_create_ruleset landlock_add_rule landlock_restrict_self""".split()
ALLOW, KILL, PRETEND, EPERM, ENOSYS, EOPNOTSUPP = "7fff0000", "80000000", "50000", "50001", "50026", "5005f"
NO_SANDBOX, NO_CALLS = "does not fully support the sandbox", "refuses optional system calls"

# filtered OTHERS ACTION NAME,NAME COMMAND...
FILTERED = r"""
#include <seccomp.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
int main(int argc, char **argv) {
    scmp_filter_ctx filter = seccomp_init(strtoul(argv[1], NULL, 16));
    for (char *name; (name = strsep(&argv[3], ",")) != NULL;)
        seccomp_rule_add(filter, strtoul(argv[2], NULL, 16), seccomp_syscall_resolve_name(name), 0);
    return seccomp_load(filter) || execv(argv[4], argv + 4);
}
"""


@pytest.fixture(scope="module")
def filtered(module_sandbox):
    """filtered(names, action) is a wrapper that treats these system calls so."""
    program = module_sandbox.path("filtered")
    run(installed("cc"), "-x", "c", "-", "-o", program, "-lseccomp", input=FILTERED)
    return lambda names, action, others=ALLOW: [program, others, action, ",".join(names)]


def work(sandbox, certificates, wrapper, tool_wrapper=()):
    """Uses every feature that touches the system, and returns the member."""
    backups, logs, snapshot = sandbox.path("backups"), sandbox.path("logs"), sandbox.path("snapshot.db")
    logs.mkdir()
    member = sandbox.member(
        f"--backup-dir={backups}", "--backup-interval=1s", "--backup-keep=1", "--archive-retention=1h", "--backup-ship-command=true",
        f"--audit-log-path={logs}/audit.log", f"--log-outputs=stderr,{logs}/etcd.log", "--enable-log-rotation",
        '--log-rotation-config-json={"maxsize":1,"compress":true}', "--snapshot-count=5", "--snapshot-catchup-entries=1",
        "--heartbeat-interval=20", "--election-timeout=200",  # backups are planned in election timeouts
        "--enable-pprof", "--bcrypt-cost=4", release=OPTIMIZED, wrapper=wrapper, security=certificates.security())
    (logs / "etcd.log").write_bytes(bytes((1 << 20) - 9000))  # it rotates soon after the start
    member.start()

    for number in range(12):
        member.client.put(b"%d" % number, bytes(100_000), lease=member.client.grant(600).ID)
    member.client.compact(member.client.revision())
    member.db.chmod(0o640)
    for words in ["defrag"], ["snapshot", "save", snapshot], ["snapshot", "save", snapshot], ["endpoint", "health"]:
        run(*tool_wrapper, *member.ctl_command(*words, release=OPTIMIZED))
    for words in ["status"], ["restore", f"--data-dir={sandbox.path('restored')}"]:
        run(*tool_wrapper, OPTIMIZED.etcdutl, "snapshot", *words, snapshot)
    for page in "/metrics", "/health", "/debug/vars", "/debug/pprof/heap", "/debug/pprof/goroutine":
        assert member.http(page).status == 200
    wait_for("a backup", lambda: list(backups.glob("*.db")))

    learner = sandbox.member("--initial-cluster-state=existing", release=OPTIMIZED, wrapper=tool_wrapper)
    member.client.member_add(learner.peer_url, learner=True)
    learner.initial_cluster = f"{member}={member.peer_url},{learner}={learner.peer_url}"
    learner.spawn()
    wait_for("it has caught up", lambda: learner.listens() and learner.client.get(b"11", serializable=True).count)
    learner.stop()

    wait_for("a rotated log", lambda: list(logs.glob("*.gz")))
    assert enable(member).put(b"key", b"").status == OK
    return member


@pytest.mark.parametrize("action", [KILL, EPERM, ENOSYS], ids=["kill", "EPERM", "ENOSYS"])
def test_a_filter_that_allows_only_the_needed_calls(sandbox, certificates, filtered, action):
    """An old container runtime does not know clone3 either."""
    wrapper = filtered([name for name in NEEDED if name != "clone3" or action == KILL], ALLOW, others=action)
    member = work(sandbox, certificates, wrapper, wrapper)
    assert [line["level"] for line in member.records(NO_CALLS) + member.records(NO_SANDBOX)] == ["warn", "warn"]
    member.stop()
    member.start()


@pytest.mark.soak
@pytest.mark.parametrize("name", OPTIONAL)
def test_a_filter_that_kills_for_one_call(sandbox, certificates, filtered, name):
    member = work(sandbox, certificates, filtered([name], KILL), filtered([name], KILL))
    assert len(member.records(NO_CALLS) + member.records(NO_SANDBOX)) == 1


def test_a_file_system_without_preallocation_and_links(sandbox, certificates, filtered):
    wrapper = filtered(["fallocate", "link", "linkat", "symlink", "symlinkat"], EOPNOTSUPP)
    assert not work(sandbox, certificates, wrapper, wrapper).records(NO_CALLS)


def test_rules_that_do_not_match_are_not_enforced(sandbox, certificates, filtered):
    member = work(sandbox, certificates, filtered(["landlock_add_rule"], PRETEND))
    assert [line["writable"] for line in member.records(NO_SANDBOX)] == ["/"]


@pytest.mark.soak  # needs FUSE
def test_on_a_file_system_whose_inodes_do_not_last_the_rule_is_for_the_mount(sandbox):
    need_root("mount")
    installed("fusermount")
    for name in "stored", "share":
        sandbox.path(name).mkdir()
    share = sandbox.path("share")
    daemon = sandbox.spawn(Path(installed("rclone")), "mount", sandbox.path("stored"), share, "--vfs-cache-mode=full",
                           f"--cache-dir={sandbox.path('cache')}", "--config=/dev/null")
    sandbox.defer(lambda: run("umount", "--lazy", share, status=None))
    wait_for("it is mounted", lambda: daemon.check_alive() or share.is_mount())

    member = sandbox.member(f"--data-dir={share}/of/etcd", wrapper=["prlimit", "--core=0"]).start()
    member.client.put(b"key")
    member.stop()
    assert [line["writable"] for line in member.records("confined the process")] == [str(share)]


def test_normal_work_is_never_denied(sandbox, certificates):
    """The kernel audits each denial. EACCES from setpgid is none: it means that the ship command has already started."""
    trace = sandbox.path("trace")
    member = work(sandbox, certificates, [installed("strace"), "--daemonize", "-ff", "--failed-only", "-o", trace])
    member.stop()
    calls = "".join(path.read_text() for path in trace.parent.glob(f"{trace.name}.*"))  # in one file, threads would split lines
    assert calls
    denied = re.findall(r".*= -1 (?:EACCES|EPERM|EXDEV|ENOSYS).*", calls)
    assert [line for line in denied if not re.search("clone3|io_uring_setup|landlock|seccomp|setpgid.*EACCES", line)] == []


def test_a_host_without_proc_and_sys(sandbox, certificates):
    need_root("mount")
    wrapper = ["unshare", "--mount", "sh", "-ec", 'mount -t tmpfs none /sys; mount -t tmpfs none /proc; exec "$@"', "-"]
    work(sandbox, certificates, wrapper, wrapper)


def test_a_limit_of_threads(sandbox):
    need_root("change the user")
    user = 100_000 + os.getpid()  # the limit counts all processes of a user
    os.chown(sandbox.folder, user, user)
    shutil.copy(OPTIMIZED.etcd, sandbox.folder)
    member = sandbox.member("--bcrypt-cost=4", release=Release("copy", lambda: sandbox.folder, ours=True), env={"GOMAXPROCS": "64"})

    member.wrapper = ["prlimit", "--nproc=5", "setpriv", f"--reuid={user}"]
    assert "allows 5 too few; raise TasksMax" in member.start_refused()

    member.wrapper[1] = "--nproc=11"
    member.start().ctl("snapshot", "save", sandbox.path("snapshot.db"))
    member.ctl("defrag")
    assert enable(member).put(b"key", b"").status == OK
    assert len(member.records("running with fewer threads")) == 1
