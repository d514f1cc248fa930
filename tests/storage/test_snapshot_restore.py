"""Snapshots are saved, restored and served by our programs and by etcd's, in every combination; etcdutl's work on files."""
import functools
import json
import random
import re
import time

import pytest
from harness.client import refusal
from harness.programs import ETCD34, ETCD35, OURS, SOURCE, run
from stored_state import contents, restore, snapshot_status, wait_for_storage_version, write_some

pytestmark = pytest.mark.hostile


@pytest.fixture(scope="module")
def saved(module_sandbox):
    """saved(release, by): a snapshot that `by` has saved from a member of that release, and what the member had."""
    @functools.cache
    def source(release):
        member = module_sandbox.member(release=release).start()
        write_some(member.client, steps=100)
        write_some(member.client, label=b"history", compact=False)
        if release is OURS:
            wait_for_storage_version(member, "3.6.0")
        return member, contents(member.client)

    @functools.cache
    def save(release=OURS, by=OURS):
        member, before = source(release)
        file = module_sandbox.path(f"{release}-by-{by}.db")
        member.ctl("snapshot", "save", file, release=by)
        return file, before
    return save


@pytest.mark.parametrize(("giver", "saver", "restorer", "server"), [
    pytest.param(OURS, OURS, OURS, OURS, marks=pytest.mark.quick),
    (OURS, ETCD34, ETCD34, ETCD34), (ETCD34, OURS, OURS, OURS),
    (OURS, ETCD35, ETCD35, ETCD35), (ETCD35, OURS, OURS, OURS),
    (OURS, OURS, OURS, ETCD35), (ETCD35, OURS, ETCD35, OURS)])
def test_a_restored_member_has_the_same_data_and_goes_on(sandbox, saved, giver, saver, restorer, server):
    """Our snapshots are of a cluster at 3.6. An older etcd serves them because a restored cluster determines its version anew."""
    file, before = saved(giver, saver)
    statuses = [snapshot_status(release, file) for release in {giver, restorer}]
    for status in statuses:
        assert (status["hash"], status["revision"]) == (statuses[0]["hash"], before["revision"])
        assert status["totalSize"] == file.stat().st_size - 32
    member = restore(file, sandbox.member(release=server), by=restorer).start()
    assert contents(member.client) == before
    assert [listed.name for listed in member.client.member_list_().members] == [member.name]
    assert member.client.put(b"one more").header.revision == before["revision"] + 1
    member.stop()
    assert member.start().client.get(b"one more").count == 1


@pytest.mark.parametrize("releases", [[OURS] * 3, [OURS, ETCD35, OURS]])
def test_one_file_starts_a_cluster_of_which_one_member_comes_late(sandbox, saved, releases):
    file, before = saved()
    cluster = sandbox.cluster(releases)
    for member in cluster:
        member.flags.append(f"--wal-dir={member.data}.wal")
        restore(file, member, "--initial-cluster-token=restored", *member.flags)
    first, second, late = cluster
    second.spawn()
    first.start()
    assert contents(first.client) == before
    first.client.put(b"one more")
    late.start()
    cluster.catch_up()
    for member in cluster:
        assert member.client.get(b"one more").count == 1
        assert len(member.client.member_list_().members) == 3


@pytest.mark.parametrize("server", [pytest.param(OURS, marks=pytest.mark.quick), ETCD35])
def test_a_restore_can_raise_the_revision(sandbox, saved, server):
    file, before = saved()
    client = restore(file, sandbox.member(release=server), "--bump-revision=1000000", "--mark-compacted", by=OURS).start().client
    assert client.revision() == before["revision"] + 1000000
    assert list(client.everything().kvs) == before["keys"]
    assert "compacted" in refusal(client.get, b"k", revision=before["revision"]).details()
    assert client.put(b"k").header.revision == before["revision"] + 1000001


def test_a_restore_that_keeps_the_revision_names_the_options_that_raise_it(sandbox, saved):
    file, _ = saved()
    done = run(OURS.etcdutl, "snapshot", "restore", file, f"--data-dir={sandbox.path('kept')}")
    assert done.stdout == ""
    options = re.search(r"--bump-revision \d+ --mark-compacted", done.stderr)[0].split()
    raised = run(OURS.etcdutl, "snapshot", "restore", file, f"--data-dir={sandbox.path('raised')}", *options)
    assert "--bump-revision" not in raised.stderr


def test_the_former_members_do_not_count_after_a_restore_by_3_4(sandbox, saved):
    """It leaves them in the database."""
    file, before = saved()
    member = restore(file, sandbox.member(name="restored"), by=ETCD34).start()
    assert [listed.name for listed in member.client.member_list_().members] == ["restored"]
    assert list(member.client.everything().kvs) == before["keys"]


def test_a_save_tells_the_storage_version_and_refuses_a_directory(member, sandbox):
    wait_for_storage_version(member, "3.6.0")
    assert "3.6.0" in member.ctl("snapshot", "save", sandbox.path("saved")).stdout
    assert snapshot_status(OURS, sandbox.path("saved"))["version"] == "3.6.0"
    assert f"open {member.data}: is a directory" in member.ctl("snapshot", "save", member.data, status=5).stderr


def flip_middle(data):
    middle = len(data) // 2
    return data[:middle] + bytes([data[middle] ^ 4]) + data[middle + 1:]


def refused_restore(sandbox, content, *flags):
    file, data = sandbox.path("damaged.db"), sandbox.path("restored")
    file.write_bytes(content)
    said = run(OURS.etcdutl, "snapshot", "restore", file, f"--data-dir={data}", *flags, status=1).stderr
    assert not data.exists()
    assert file.read_bytes() == content
    return said


@pytest.mark.quick
@pytest.mark.parametrize(("damage", "reason"), [
    pytest.param(flip_middle, "expected sha256 [", id="a flipped bit"),
    pytest.param(lambda good: good[:-32], "snapshot missing hash but --skip-hash-check=false", id="no digest")])
def test_a_restore_checks_the_digest(sandbox, saved, damage, reason):
    assert reason in refused_restore(sandbox, damage(saved()[0].read_bytes()))


@pytest.mark.quick
@pytest.mark.parametrize("damage", [
    pytest.param(lambda good: good[:len(good) // 2 // 512 * 512], id="cut in half"),
    pytest.param(lambda good: good[:8192], id="cut to two pages"),
    pytest.param(lambda good: random.Random(1).randbytes(65536), id="noise"),
    pytest.param(lambda good: b"", id="empty")])
def test_what_is_no_database_is_refused_also_without_the_digest(sandbox, saved, damage):
    assert "invalid database" in refused_restore(sandbox, damage(saved()[0].read_bytes()), "--skip-hash-check")
    assert "invalid database" in run(OURS.etcdutl, "snapshot", "status", sandbox.path("damaged.db"), status=1).stderr


@pytest.mark.quick
def test_hashkv_of_a_file_agrees_with_the_server(saved):
    file, before = saved()
    newest, hashes = before["revision"], before["hashes"]
    for asked, revision, expected in (0, newest, hashes[-1]), (newest, newest, hashes[-1]), (newest - 5, newest - 5, hashes[-6]):
        told = json.loads(run(OURS.etcdutl, "hashkv", file, f"--rev={asked}", "-w", "json").stdout)
        assert (told["hash"], told["hashRevision"], told["compactRevision"]) == (expected, revision, before["compacted"])


@pytest.mark.parametrize("command", ["defrag --data-dir={data}", "hashkv {db}", "migrate --data-dir={data} --target-version=3.5"])
def test_etcdutl_waits_for_a_database_in_use_only_as_long_as_it_is_told(member, command):
    begun = time.monotonic()
    said = run(OURS.etcdutl, *command.format(data=member.data, db=member.db).split(), "--timeout=300ms", status=1).stderr
    assert 0.3 <= time.monotonic() - begun < 9  # the default is 10 s
    assert "waiting for the lock on" in said
    assert "stop the etcd that has it open" in said or command.startswith("defrag")


def test_etcdutl_goes_on_when_the_server_has_stopped(member, sandbox):
    tool = sandbox.spawn(OURS.etcdutl, "defrag", f"--data-dir={member.data}", "--timeout=60s")
    tool.wait_for_log("waiting for etcd to close")
    member.stop()
    assert tool.ended() == 0
    assert "finished defragmenting" in tool.log()


@pytest.mark.quick
def test_the_manual_page_of_etcdutl_is_current():
    assert (SOURCE / "doc/etcdutl.1").read_text() == run(OURS.etcdutl, "--help-man").stdout, "run `make update-man`"
