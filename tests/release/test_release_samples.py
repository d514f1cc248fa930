"""What any release has stored opens today. samples/ has the files that each one wrote when write_samples.py told it the same story."""
import base64
import functools
import json
import re
import tarfile

import pytest
from harness.programs import LAST_VERSION, OURS, SOURCE, run
from write_samples import BINARY, ROOT, SAMPLES

VERSIONS = sorted(path.name.removesuffix(".tar.xz") for path in SAMPLES.iterdir())
AT_REVISION_3 = {"/app/binary": BINARY, "/app/text": b"first"}
KEYS = {"/app/binary": BINARY, "/app/text": "Zürich".encode(), "/app/leased": b"held"}
EVERYTHING = "get", "/app/", "--prefix", "-w", "json"


@functools.cache
def files_of(version):
    with tarfile.open(SAMPLES / f"{version}.tar.xz") as packed:
        return {name.removeprefix("./") for name in packed.getnames()}


def each_release_with(file):
    return pytest.mark.parametrize("version", [version for version in VERSIONS if file in files_of(version)])


@pytest.fixture
def sample(sandbox, version):
    with tarfile.open(SAMPLES / f"{version}.tar.xz") as packed:
        packed.extractall(sandbox.path("sample"))
    return sandbox.path("sample")


def keys_of(done):
    return {base64.b64decode(row["key"]).decode(): base64.b64decode(row["value"]) for row in json.loads(done.stdout)["kvs"]}


def keys_in(source, *flags):
    return keys_of(run(OURS.etcdctl, "--from", source, *EVERYTHING, *flags))


@pytest.mark.quick
def test_every_release_has_its_samples():
    released = re.findall(r"^(\S+).*\n=+$", (SOURCE / "NEWS").read_text(), re.M)
    assert VERSIONS == sorted(released[released.index(LAST_VERSION):])


@each_release_with("data")
def test_a_member_starts_on_the_data_directory(sandbox, sample, version):
    member = sandbox.member(name="m1")
    member.data = sample / "data"
    member.start()
    assert keys_of(member.ctl("--user=alice:alicepw", *EVERYTHING)) == KEYS | {"/app/last": b"only in the log"}
    assert keys_of(member.ctl(ROOT, *EVERYTHING, "--rev=3")) == AT_REVISION_3
    assert "permission denied" in member.ctl("--user=alice:alicepw", "put", "/app/text", "new", status=1).stderr
    lease = member.ctl(ROOT, "lease", "list").stdout.split()[-1]
    assert "/app/leased" in member.ctl(ROOT, "lease", "timetolive", lease, "--keys").stdout

    if "data/member/times" in files_of(version):
        assert keys_of(member.ctl(ROOT, *EVERYTHING, "--at", (sample / "time-of-revision-3").read_text())) == AT_REVISION_3
    if "data/member/rules" in files_of(version):
        listing = member.ctl(ROOT, "rule", "list", "--cluster=false", "-w", "json")
        assert [status["rule"]["address"] for status in json.loads(listing.stdout)["rules"]] == ["192.0.2.7"] and not listing.stderr
        cells = json.loads(member.ctl(ROOT, "config", "show", "--cluster=false", "-w", "json").stdout)
        assert {cell["name"]: cell["value"] for cell in cells if cell["source"] == "override"} == {"auto-defrag-threshold": "7"}


@each_release_with("snapshot.db")
def test_the_snapshot_is_restored(sandbox, sample):
    run(OURS.etcdutl, "snapshot", "restore", sample / "snapshot.db", f"--data-dir={sandbox.path('restored')}")
    assert keys_in(sandbox.path("restored")) == KEYS
    assert run(OURS.etcdctl, "--from", sandbox.path("restored"), "user", "list").stdout.split() == ["alice", "root"]


@each_release_with("backups/archive")
def test_the_archive_has_each_state(sample):
    assert keys_in(sample / "backups") == KEYS
    assert keys_in(sample / "backups", "--at", (sample / "time-of-revision-3").read_text()) == AT_REVISION_3


@each_release_with("export.json")
def test_the_exports_are_imported(member, sample):
    for form in "json", "yaml":
        member.ctl("del", "/app/", "--prefix")
        member.ctl("import", sample / f"export.{form}")
        assert keys_of(member.ctl(*EVERYTHING)) == KEYS


@each_release_with("etcdctl/contexts.yaml")
def test_the_contexts_are_listed(sample):
    listed = run(OURS.etcdctl, "context", "list", env={"XDG_CONFIG_HOME": str(sample)}).stdout
    assert listed.split() == ["*", "sample", "--endpoints=127.0.0.1:23791", "--user=alice"]


@each_release_with("data/member/flight")
def test_the_flight_recorder_tells_of_the_restart(sample):
    done = run(OURS.etcdctl, "diagnose", sample / "data", "--verbose", status=None)
    assert "orderly restart of m1" in done.stdout


@each_release_with("fenced")
def test_the_fence_holds(sandbox, sample):
    member = sandbox.member(name="m3")
    member.data = sample / "fenced"
    fence = (member.data / "member/fenced").read_text()
    member.spawn().wait_for_log("member/fenced")
    member.kill()
    assert "cannot be read" not in member.log() and (member.data / "member/fenced").read_text() == fence
