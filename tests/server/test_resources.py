"""The descriptors and the memory of the server as it is released, whose allocator is not that of the sanitizers."""
import re
import resource
import socket
from pathlib import Path

import pytest
from harness.client import range_op
from harness.programs import OPTIMIZED, need_root, run
from harness.waiting import wait_for
from tiers.environment import DESCRIPTOR_LIMIT

MIB = 1 << 20


@pytest.mark.parametrize("kind", ["member", "proxy"])
def test_the_limit_on_descriptors_is_raised_and_their_table_is_grown_at_the_start(sandbox, kind):
    sandbox.defer(resource.setrlimit, resource.RLIMIT_NOFILE, (DESCRIPTOR_LIMIT, DESCRIPTOR_LIMIT))
    resource.setrlimit(resource.RLIMIT_NOFILE, (512, DESCRIPTOR_LIMIT))
    server = sandbox.member(release=OPTIMIZED).start()
    if kind == "proxy":
        server = sandbox.proxy([server.endpoint], release=OPTIMIZED).start()
    assert resource.prlimit(server.pid, resource.RLIMIT_NOFILE) == (DESCRIPTOR_LIMIT, DESCRIPTOR_LIMIT)
    table = re.search(r"FDSize:\s+(\d+)", Path(f"/proc/{server.pid}/status").read_text())
    assert int(table[1]) >= min(DESCRIPTOR_LIMIT, 65536)


def test_open_descriptors_are_counted(sandbox):
    member = sandbox.member(release=OPTIMIZED).start()
    before = member.metric("process_open_fds")
    for _ in range(100):
        sandbox.defer(socket.create_connection((member.host, member.port)).close)
    wait_for("100 more", lambda: abs(member.metric("process_open_fds") - before - 100) < 10)


def check_memory_is_counted_and_returned(member):
    before = member.metric("go_memstats_heap_alloc_bytes")
    for number in range(20):  # keys stay in memory, unlike values
        member.client.put(b"key%d" % number + bytes(MIB))
    assert 15 * MIB < member.metric("go_memstats_heap_alloc_bytes") - before < 150 * MIB
    resident = member.memory("RssAnon")
    member.client.txn(success=[range_op(b"k", range_end=b"l")] * 8)
    assert member.memory("VmHWM") - resident > 40 * MIB
    wait_for("the idle member returns it", lambda: member.memory("RssAnon") - resident < 40 * MIB)


def test_memory_is_counted_and_returned(sandbox):
    check_memory_is_counted_and_returned(sandbox.member(release=OPTIMIZED).start())


def locking(sandbox, limit, *wrapper):
    command = ["prlimit", f"--memlock={limit}", *wrapper]
    if (tried := run(*command, "true", status=None)).returncode != 0:
        pytest.skip(f"`ulimit -l` cannot be set: {tried.stderr.strip()}")
    return sandbox.member("--memory-mlock", release=OPTIMIZED, wrapper=command)


def test_under_the_default_limit_of_linux_only_the_database_is_locked(sandbox):
    member = locking(sandbox, 8 * MIB).start()
    member.client.fill([(b"a", bytes(MIB)), (b"b", bytes(MIB))])
    wait_for("it is locked", lambda: 2 * MIB < member.memory("VmLck") < 8 * MIB)


def test_a_member_that_may_lock_nothing_says_so(sandbox):
    need_root("give up a capability")
    member = locking(sandbox, 0, "setpriv", "--bounding-set=-ipc_lock", "--inh-caps=-ipc_lock")
    assert "--memory-mlock: the system refuses to lock memory" in member.start_refused()


@pytest.mark.soak  # in a container not even root may lift the limit
def test_without_a_limit_the_heap_is_locked_but_not_the_space_reserved_for_the_database(sandbox):
    member = locking(sandbox, "unlimited").start()
    check_memory_is_counted_and_returned(member)
    wait_for("the heap is locked again", lambda: member.memory("RssAnon") < member.memory("VmLck") < 2048 * MIB)
