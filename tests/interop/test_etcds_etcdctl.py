"""The etcdctl of etcd 3.4 and 3.5 works with our server."""
import functools
import json
import re

import pytest
from harness.programs import ETCD34, ETCD35
from harness.waiting import holds_for, wait_for

pytestmark = pytest.mark.parametrize("release", [ETCD34, ETCD35])


@pytest.fixture(scope="module")
def server(module_sandbox):
    return module_sandbox.member().start()


@pytest.fixture
def ctl(server, release):
    """Runs a command. At first there are no keys."""
    server.client.delete(b"\0", range_end=b"\0")
    return functools.partial(server.ctl, release=release)


@pytest.fixture
def begin(sandbox, server, release):
    """Starts a command that keeps running."""
    return lambda *words: sandbox.spawn(*server.ctl_command(*words, release=release))


def first_lines(command, count):
    wait_for(f"{command} prints {count} lines", lambda: command.log().count("\n") >= count)
    return command.log().splitlines()[:count]


@pytest.mark.quick
def test_keys_are_put_read_and_deleted(ctl):
    assert ctl("put", "a", "1").stdout == "OK\n"
    assert ctl("put", "b", "2").stdout == "OK\n"
    assert ctl("put", "a", "3", "--prev-kv").stdout == "OK\na\n1\n"
    assert ctl("get", "a").stdout == "a\n3\n"
    assert ctl("get", "", "--from-key", "--order=DESCEND", "--sort-by=KEY").stdout == "b\n2\na\n3\n"
    assert ctl("get", "a", "--print-value-only").stdout == "3\n"
    assert ctl("del", "b").stdout == "1\n"
    assert ctl("del", "b").stdout == "0\n"
    assert ctl("del", "", "--from-key").stdout == "1\n"


@pytest.mark.quick
def test_a_transaction_takes_the_branch_that_its_comparison_chooses(ctl):
    ctl("put", "a", "3")
    assert ctl("txn", input='value("a") = "3"\n\nput a 4\nget a\n\nput a 5\n\n').stdout == "SUCCESS\n\nOK\n\na\n4\n"
    assert ctl("txn", input='value("a") = "3"\n\nput a 4\n\nput c 5\n\n').stdout == "FAILURE\n\nOK\n"


def test_errors_are_understood(ctl):
    assert "requested lease not found" in ctl("put", "x", "y", "--lease=1234", status=1).stderr
    assert "required revision is a future revision" in ctl("get", "x", "--rev=99999", status=1).stderr


def test_a_watch_shows_past_and_new_events(ctl, begin):
    revision = json.loads(ctl("put", "w/0", "before", "-w", "json").stdout)["header"]["revision"]
    watch = begin("watch", "w/", "--prefix", f"--rev={revision}")
    assert first_lines(watch, 3) == ["PUT", "w/0", "before"]
    ctl("put", "w/1", "one")
    ctl("del", "w/1")
    assert first_lines(watch, 9)[3:] == ["PUT", "w/1", "one", "DELETE", "w/1", ""]


def test_a_watch_of_the_compacted_past_ends(ctl, begin):
    ctl("put", "w", "1")
    revision = re.search(r'"Revision" : (\d+)', ctl("get", "w", "-w", "fields").stdout)[1]
    assert ctl("compact", revision).stdout == f"compacted revision {revision}\n"
    assert "compact" in first_lines(begin("watch", "w", "--rev=1"), 1)[0]


def test_a_lease_is_granted_renewed_and_revoked(ctl):
    lease = re.fullmatch(r"lease (\w+) granted with TTL\(600s\)\n", ctl("lease", "grant", "600").stdout)[1]
    assert ctl("put", "leased", "v", f"--lease={lease}").stdout == "OK\n"
    assert f"lease {lease} granted with TTL(600s), remaining(" in ctl("lease", "timetolive", lease).stdout
    assert "attached keys([leased])" in ctl("lease", "timetolive", lease, "--keys").stdout
    assert ctl("lease", "keep-alive", "--once", lease).stdout == f"lease {lease} keepalived with TTL(600)\n"
    assert lease in ctl("lease", "list").stdout
    assert ctl("lease", "revoke", lease).stdout == f"lease {lease} revoked\n"
    assert ctl("get", "leased").stdout == ""


def test_a_key_expires_with_its_lease(ctl):
    def put():  # on a busy machine the lease may be gone before the put
        lease = ctl("lease", "grant", "1").stdout.split()[1]
        return ctl("put", "short", "v", f"--lease={lease}", status=None).stdout == "OK\n"
    wait_for("a key with a short lease", put)
    wait_for("the key expires", lambda: ctl("get", "short").stdout == "", pause=0.5)


@pytest.mark.usefixtures("ctl")
def test_a_lock_is_handed_on_when_its_holder_ends(server, begin):
    holder = begin("lock", "mutex")
    assert first_lines(holder, 1)[0].startswith("mutex/")
    waiter = begin("lock", "mutex", "echo", "mine")
    wait_for("the second has asked for the lock", lambda: server.client.everything().count == 2)
    holds_for("the second waits", lambda: waiter.running and "mine" not in waiter.log(), 0.3)
    holder.stop()
    assert waiter.ended() == 0
    assert "mine" in waiter.log()


@pytest.mark.usefixtures("ctl")
def test_the_only_candidate_is_elected(begin):
    candidate = begin("elect", "election", "me")
    key, value = first_lines(candidate, 2)
    assert key.startswith("election/")
    assert value == "me"
    candidate.stop()


def test_the_server_describes_itself(ctl, server):
    ctl("endpoint", "health")
    assert re.match(rf"{server.endpoint}, \w+, 3\.6\.", ctl("endpoint", "status", "-w", "simple").stdout)
    assert f", started, {server.name}, " in ctl("member", "list").stdout
    assert ctl("endpoint", "hashkv").stdout.startswith(f"{server.endpoint}, ")
    assert ctl("alarm", "list").stdout == ""
