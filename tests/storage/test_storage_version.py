"""No program accepts data of a later version. etcd 3.5 takes over ours only after a downgrade."""
import pytest
from harness.programs import ETCD35, OURS, run
from harness.waiting import wait_for
from stored_state import bolt_tool, endpoint_status, state, wait_for_storage_version, write_some

pytestmark = pytest.mark.hostile

VERSION = b"storageVersion".hex()


@pytest.fixture
def stopped(sandbox):
    """A member at 3.6. `before` is its state."""
    member = sandbox.member("--election-timeout=200", "--heartbeat-interval=20").start()
    write_some(member.client, steps=10)
    wait_for_storage_version(member, "3.6.0")
    member.before = state(member.client)
    member.stop()
    return member


def migrate(member, target, *flags, status=0):
    return run(OURS.etcdutl, "migrate", f"--data-dir={member.data}", f"--target-version={target}", *flags, status=status).stderr


def test_migrate_refuses_what_it_cannot_do(stopped):
    migrate(stopped, "3.7", status=1)
    assert "cannot downgrade storage, WAL contains newer entries" in migrate(stopped, "3.5", status=1)
    for target, reason in ("3.a", 'strconv.ParseInt: parsing "a": invalid syntax'), ("3.-1", '"3.-1" is not a valid version'):
        assert migrate(stopped, target, status=128) == f"Error: failed to parse target version: {reason}\n"
    assert state(stopped.start().client) == stopped.before


def test_a_forced_migration_removes_and_adds_the_row_of_the_version(stopped):
    for target, rows in ("3.5", []), ("3.6", [b"3.6.0".hex()]):
        migrate(stopped, target, "--force")
        dump = bolt_tool("dump", stopped.db, "meta").splitlines()
        assert [line.split(" ")[1] for line in dump if line.startswith(VERSION)] == rows


@pytest.mark.quick
def test_a_database_of_a_later_version_is_refused_and_not_harmed(stopped):
    bolt_tool("put", stopped.db, "meta", VERSION, b"3.8.0".hex())
    assert "3.8.0" in stopped.start_refused()
    bolt_tool("put", stopped.db, "meta", VERSION, b"3.6.0".hex())
    assert state(stopped.start().client) == stopped.before


def test_a_downgrade_that_etcd_3_7_has_enabled_ends_with_us(stopped):
    bolt_tool("put", stopped.db, "cluster", b"downgrade".hex(), b'{"target-version":"3.6.0","enabled":true}'.hex())
    stopped.start("--downgrade-check-time=200ms")
    wait_for("the downgrade ends", lambda: not endpoint_status(stopped)["downgradeInfo"].get("enabled"), pause=0.1)
    assert "the cluster has been downgraded" in stopped.log()
    assert state(stopped.client) == stopped.before


def test_etcd_3_5_takes_over_only_after_a_downgrade(stopped):
    member = stopped
    member.release = ETCD35
    assert "invalid downgrade" in member.start_refused()
    member.release = OURS
    assert state(member.start().client) == member.before
    member.ctl("downgrade", "enable", "3.5")
    wait_for_storage_version(member, "3.5.0")
    member.wait_for_log("The server is ready to downgrade")
    # An entry that 3.5 refuses could still be in the log, and would be replayed again.
    for release in ETCD35, ETCD35, ETCD35, OURS, ETCD35:
        member.stop()
        member.release = release
        assert state(member.start().client) == member.before
