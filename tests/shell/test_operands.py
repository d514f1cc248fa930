"""All commands take a prefix, a source and a member in the same ways."""
import re

import pytest
from harness.manuals import usages_of
from harness.programs import OURS, run

# Each command, and the spelling that its own code reads.
PREFIXES = [("export {}", "/app/"), ("du {}", "/app/"), ("diff {} --rev=1", "/app/"), ("cp {} new/app/ --dry-run", "/app/ --prefix"),
            ("mv {} new/app/ --dry-run", "/app/ --prefix"), ("revert {} --from backup.db --dry-run", "/app/ --prefix"),
            ("import all.json {} --dry-run", "--prefix /app/"), ("rule block {} --dry-run", "prefix:/app/"),
            ("rule cap {} --keys=1 --dry-run", "prefix:/app/"), ("rule throttle {} --requests=1 --dry-run", "prefix:/app/")]
# These could be taken for a boolean, a list or another kind of target.
ODD_KEYS = ["t", "1", "a,b", '"q"', "user:"]
# What follows the source. Any other command of etcdutl needs nothing more.
MORE = {"migrate": "--target-version=3.6", "member update": "m1=http://127.0.0.1:1", "rescue": "--output=new",
        "restore": "--dry-run --name=m1 --data-dir=new"}


@pytest.fixture(scope="module")
def ctl(module_sandbox):
    member = module_sandbox.member(name="m1").start()

    def run_line(line, **options):
        return member.ctl(*line.split(), cwd=module_sandbox.folder, **options)
    member.client.fill([(b"/app/a", b"1"), (b"/app/gone", b"2"), (b"/other/a", b"3"), *((f"{key}a".encode(), b"4") for key in ODD_KEYS)])
    for line in ("snapshot save backup.db", "export -o all.json", "del /app/gone", "snapshot save a,b.db"):
        run_line(line)
    return run_line


@pytest.mark.parametrize("key", ["/app/", *ODD_KEYS])
@pytest.mark.parametrize(("line", "plain"), PREFIXES)
def test_a_prefix(ctl, line, plain, key):
    def output(spelling):
        done = ctl(line.format(spelling).replace("/app/", key), status=1 if line.startswith("diff") else 0)
        return done.stdout.partition("\n")[0] if line.startswith("rule") else done.stdout
    assert output(plain) == output("--prefix /app/") == output("--prefix=/app/") != ""


@pytest.mark.parametrize("line", ["get --prefix=/app/", "mv --prefix= /new/", "rule block user:a --prefix=", "export --exact --prefix /app/a",
                                  "rule block --prefix --observe", "rule block user:a --prefix"])
def test_a_doubtful_prefix_is_refused(ctl, line):
    assert ctl(line, status=None).returncode != 0


def test_the_switch_still_takes_a_boolean(ctl):
    assert ctl("cp /app/ /new/ --prefix=1 --dry-run").stdout == ctl("cp /app/ /new/ --prefix --dry-run").stdout
    assert ctl("export --prefix=true").stdout == ctl("export").stdout


@pytest.mark.quick
@pytest.mark.parametrize("words", ["--prefix /app/", "--prefix=/app/", "/app/ --prefix"])
def test_ls_takes_a_prefix(ctl, words):
    assert ctl("", input=f"ls {words}\n").stdout == "/app/a\n"


def test_diff_says_when_it_compares_a_file_with_itself(ctl):
    assert "both sides" in ctl("diff /app/ --from backup.db --rev 0").stderr


def test_diagnose_never_takes_a_directory_for_a_cluster(member):
    member.stop()
    expected = run(OURS.etcdctl, "diagnose", member.data, status=None).stdout
    assert run(OURS.etcdctl, "diagnose", "--from", member.data, status=None).stdout == expected != ""
    assert run(OURS.etcdctl, "--from", member.data, input="diagnose\n", status=None).stdout == expected


@pytest.mark.parametrize(("line", "plain"), [("diff /app/ {}backup.db", "--from-file "), ("import {}all.json --dry-run", ""),
                                               ("snapshot status {}a,b.db", "")])
def test_a_source_of_etcdctl(ctl, line, plain):
    assert ctl(line.format("--from "), status=None).stdout == ctl(line.format(plain), status=None).stdout != ""


@pytest.mark.parametrize("source", ["source", "a,b"])
def test_a_source_of_etcdutl(tmp_path, source):
    """Each spelling reaches the directory, which is empty."""
    (tmp_path / source).mkdir()
    for path, usage in usages_of(OURS.etcdutl).items():
        if path.startswith(("cert", "version", "completion", "help")):
            continue
        has_data_dir = path not in ("restore", "rescue") and (not path.startswith("snapshot") or path == "snapshot status")
        errors = set()
        for spelling in [source, f"--from {source}", *[f"--data-dir {source}"] * has_data_dir]:
            words = f"{path} {'point' * usage.startswith('<name>')} {spelling} {MORE.get(path, '')}".split()
            done = run(OURS.etcdutl, *words, input="pw\npw\n", status=None, cwd=tmp_path)
            assert "Usage:" not in done.stderr, words
            errors.add((done.returncode, done.stdout, *re.findall("^Error.*", done.stderr, re.MULTILINE)))
        assert len(errors) == 1, (path, errors)


@pytest.mark.parametrize("command", ["defrag", "migrate --target-version=3.6", "auth disable"])
@pytest.mark.parametrize("sources", ["--data-dir=a --from=b", "a b", "a --from b", "missing b", "--from a,b"])
def test_two_sources_are_refused_where_one_is_changed(tmp_path, command, sources):
    for name in "ab":
        (tmp_path / name).mkdir()
    assert "only one" in run(OURS.etcdutl, *f"{command} {sources}".split(), status=1, cwd=tmp_path).stderr


def test_a_member(member):
    """The only member cannot be removed or replaced, but each command says so in the same words."""
    paths = [path for path, usage in usages_of(OURS.etcdctl).items() if re.match(r"[<\[]member\b", usage)]
    assert len(paths) >= 7
    for path in paths:
        def outcome(word, path=path):
            urls = [f"--peer-urls={member.peer_url}"] * (path in ("member update", "member move"))
            done = member.ctl(*path.split(), word, *urls, status=None)
            return done.returncode, done.stdout.partition("\n")[0], re.findall("^Error.*", done.stderr.replace(word, member.name, 1), re.MULTILINE)
        assert outcome(member.name) == outcome(f"{member.id():x}") == outcome(member.peer_url) != outcome("nobody"), path


def test_a_snapshot_from_several_endpoints_names_the_option_that_picks_one(member, tmp_path):
    words = [OURS.etcdctl, f"--endpoints={member.endpoint},{member.address}", "snapshot", "save", tmp_path / "saved.db"]
    run(*words, re.search(r"add (--[\w-]+)", run(*words, status=5).stderr)[1])
    assert (tmp_path / "saved.db").exists()
