"""The manual is true: its commands work and print what it shows, and its reference is current.

recovery.md and backup.md need situations of their own: test_recovery_guide.py, ../storage/test_archive_care.py."""
import re

import pytest
from harness.guides import Block, Reader, blocks_of
from harness.programs import ETCD35, OURS, SOURCE, built, installed, run
from harness.waiting import wait_for
from installation import PROGRAMS, take_the_tutorial

PAGES = sorted(f"doc/{page.name}" for page in (SOURCE / "doc").glob("*.md"))
WITH_OWN_TEST = {"doc/access.md", "doc/backup.md", "doc/certificates.md", "doc/deploy.md", "doc/members.md", "doc/recovery.md",
                 "doc/restore.md", "doc/tutorial.md", "doc/upgrade.md"}
FOR_ONE_MEMBER = [page for page in PAGES if page not in WITH_OWN_TEST and blocks_of(page)]
# These also name options of the build, the tests and other programs.
FOR_DEVELOPERS = {"doc/ARCHITECTURE.md", "doc/CONTRIBUTING.md", "doc/install.md", "doc/performance.md"}
OF_OTHER_PROGRAMS = {"--previous", "--etcd-servers", "--replicas", "--timeout", "--token", "--etcd-s", "--cluster-reset",
                     "--cluster-reset-restore-path", "--bind",
                     "--disable-hardening", "--encryption-provider-config", "--env-file", "--exclude", "--from-file", "--no-block",
                     "--now", "--rm", "--wait"}


def test_the_tutorial(sandbox):
    take_the_tutorial(sandbox, OURS.folder)


@pytest.mark.quick
def test_the_readme(sandbox, member):
    assert Reader(sandbox, ETCDCTL_ENDPOINTS=member.endpoint).follow(blocks_of("README.md"))


@pytest.mark.quick
@pytest.mark.parametrize("page", FOR_ONE_MEMBER)
def test_a_guide(sandbox, member, page):
    installed("curl")
    Reader(sandbox, ENDPOINT=member.endpoint, ETCDCTL_ENDPOINTS=member.endpoint).follow(blocks_of(page))


def test_the_steps_for_a_full_database_let_clients_write_again(sandbox):
    member = sandbox.member("--quota-backend-bytes=2000000").start()
    wait_for("the quota is used up", lambda: "space exceeded" in member.ctl("put", "key", input="v" * 300_000, status=None).stderr)
    Reader(sandbox, ETCDCTL_ENDPOINTS=member.endpoint).follow(blocks_of("doc/space.md"))
    member.ctl("put", "key", input="v" * 300_000)


def test_the_tools_work_on_an_existing_etcd(sandbox):
    member = sandbox.member(release=ETCD35).start()
    member.client.put(b"/greeting", b"hello")
    assert "/greeting" in Reader(sandbox, ENDPOINT=member.endpoint).follow(blocks_of("doc/existing-etcd.md")[-1:])


@pytest.mark.quick
def test_a_snapshot_by_hand_has_the_keys(sandbox, member):
    member.client.put(b"greeting", b"hello")
    by_hand, = (block for block in blocks_of("doc/backup.md") if block.section == "A snapshot by hand")
    restore = Block("", "etcdutl snapshot restore backup.db --data-dir $DATA.restored")
    Reader(sandbox, ETCDCTL_ENDPOINTS=member.endpoint, DATA=member.data).follow([by_hand, restore])
    restored = sandbox.member(name="default")
    restored.data, restored.initial_cluster = sandbox.path(f"{member.name}.restored"), ""
    assert restored.start().client.get(b"greeting").kvs[0].value == b"hello"


@pytest.mark.quick
@pytest.mark.parametrize("block", [Block("", "false\ntrue\n"), Block("", "echo a\n", "b\n"), Block("", "echo a; echo b\n", "a\n")])
def test_a_reader_notices_a_wrong_guide(sandbox, block):
    with pytest.raises(AssertionError):
        Reader(sandbox).follow([block])


@pytest.mark.quick
def test_options_in_the_guides_exist():
    known = "".join((SOURCE / f"doc/{program}.1").read_text().replace("\\-", "-") for program in PROGRAMS)
    known += run(built("etcdtop"), "lab", "--help").stdout
    unknown = {(page, option) for page in PAGES if page not in FOR_DEVELOPERS
               for option in re.findall(r"(?<![\w-])--[a-z][a-z-]+", re.sub(r"tests/pytest .*", "", (SOURCE / page).read_text()))
               if option not in known and option not in OF_OTHER_PROGRAMS}
    assert unknown == set()


@pytest.mark.quick
def test_each_page_is_in_the_index_and_in_a_debian_package():
    linked = {f"doc/{name}" for name in re.findall(r"\]\(([\w.-]+\.md)\)", (SOURCE / "doc/README.md").read_text())}
    assert linked | {"doc/README.md"} == set(PAGES)
    patterns = [pattern for listing in SOURCE.glob("packaging/debian/*.install")
                for pattern in re.findall(r"^usr/share/doc/cetcd/(.*)", listing.read_text(), re.M)]
    assert {f"doc/{page.name}" for pattern in patterns for page in (SOURCE / "doc").glob(pattern)} >= set(PAGES)


@pytest.mark.quick
def test_every_rpc_has_a_row_in_the_table_of_methods():
    declared = [name for proto in SOURCE.glob("proto/*.proto") for name in re.findall(r"^ *rpc (\w+)", proto.read_text(), re.M)]
    rows = re.findall(r'^METHOD\(\w+, +"[\w.]+", +"(\w+)"', (SOURCE / "src/api/methods.def").read_text(), re.M)
    assert sorted(rows) == sorted(declared)


@pytest.mark.quick
def test_the_api_reference_lists_our_methods():
    served = re.findall(r'"cetcdpb\.(\w+)", +"(\w+)"', (SOURCE / "src/api/methods.def").read_text())
    assert sorted(re.findall(r"`([A-Z]\w+)\.(\w+)`", (SOURCE / "doc/api.md").read_text())) == sorted(served)


def test_the_metrics_reference_is_current(sandbox, certificates, pytestconfig):
    """The member has every feature that adds a metric."""
    member = sandbox.member(f"--backup-dir={sandbox.path('backups')}", "--backup-ship-command=true", f"--audit-log-path={sandbox.path('audit.log')}",
                            "--auto-defrag-threshold=40", "--auto-disarm-nospace", "--max-range-keys=1", f"--cert-file={certificates.server.certificate}",
                            f"--key-file={certificates.server.key}", f"--trusted-ca-file={certificates.authority.certificate}",
                            f"--listen-metrics-urls=https://127.0.0.1:{sandbox.port()}").start()
    member.client.fill([(b"a", b""), (b"b", b"")])
    member.ctl("get", "--prefix", "", status=1)

    def scrape():
        return run(installed("curl"), "-sf", f"{member.endpoint}/metrics").stdout
    wait_for("the archive reports", lambda: "etcd_server_archive_lag_seconds" in scrape())
    of_etcd = set((SOURCE / "tests/server/metric_families.txt").read_text().split())
    rows = "".join(f"| `{name}` | {meaning} |\n" for name, meaning in re.findall(r"^# HELP (\S+) (.*)", scrape(), re.M) if name not in of_etcd)
    page = SOURCE / "doc/metrics.md"
    current = "".join(page.read_text().partition("|---|---|\n")[:2]) + rows
    if pytestconfig.getoption("write_docs"):
        page.write_text(current)
    assert page.read_text() == current, "run this test with --write-docs"
