"""Every command that reads stored data finds the same state in every kind of source, and names what it passes over."""
import gzip
import io
import json
import os
import random
import shutil
import tarfile
import types

import pytest
from harness.options import each_seed
from harness.programs import ETCD35, OURS, need_root, run
from harness.waiting import wait_for
from stored_state import bolt_tool, contents, restore, snap_files

pytestmark = pytest.mark.hostile

FAST = "--election-timeout=200", "--heartbeat-interval=20"


def shorten_log(folder):
    """A segment is 64 MB of mostly zeros, which would be slow to pack."""
    for segment in folder.glob("*.wal"):
        os.truncate(segment, 1 << 20)


@pytest.fixture(scope="module")
def stock(module_sandbox):
    """A killed member, whose last write is only in its log; its backups, early and late; and another cluster's snapshot."""
    path = module_sandbox.path
    member = module_sandbox.member(*FAST, f"--backup-dir={path('archive')}", "--backend-batch-interval=1h").start()

    def write(value):
        member.client.put(b"key", value)
        wait_for("it is archived", lambda: value in run(OURS.etcdctl, "--from", path("archive"), "get", "key",
                                                        status=None, text=False).stdout, pause=0.2)

    write(b"early")
    member.ctl("snapshot", "save", path("old.db"))
    wait_for("a full backup", lambda: list(path("archive").glob("etcd-*.db")))
    member.freeze()
    shutil.copytree(path("archive"), path("early"))
    early_database = member.db.read_bytes()
    member.thaw()
    write(b"latest")
    member.ctl("snapshot", "save", path("new.db"))
    found = types.SimpleNamespace(folder=module_sandbox.folder, name=member.name, revision=member.client.revision(),
                                  hash=member.client.hash_kv(0).hash, contents=contents(member.client))
    member.kill()
    member.db.write_bytes(early_database)
    shorten_log(member.data / "member/wal")
    for spare in member.data.glob("member/wal/*.tmp"):
        spare.unlink()
    member.data.rename(path("data"))

    for name, other in ("rival.db", member), ("foreign.db", module_sandbox.member(*FAST)):
        other.start("--backup-dir=")
        for _ in range(9):
            other.client.put(b"key", b"wrong")
        other.ctl("snapshot", "save", path(name))
        other.stop()
    return found


@pytest.fixture
def here(sandbox, stock):
    """Makes files from the stock, $S, and runs the tools on them. These must leave no temporary file."""
    sandbox.path("tmp").mkdir()

    def call(*words, **options):
        return run(*words, cwd=sandbox.folder, env={"S": str(stock.folder), "TMPDIR": str(sandbox.path("tmp"))}, **options)

    yield types.SimpleNamespace(
        make=lambda script: call("sh", "-ec", 'zip() { python3 -m zipfile -c "$@"; };' + script),
        utl=lambda *words, **options: call(OURS.etcdutl, *words, **options),
        ctl=lambda *words, **options: call(OURS.etcdctl, *words, **options))
    assert not list(sandbox.path("tmp").iterdir())


def source(script, name="it", wal=None, has_log=False, passed=()):
    return types.SimpleNamespace(script=script, name=name, wal=wal, has_log=has_log or wal, passed=passed)


SPLIT = "cp -r $S/data it; mv it/member/wal logs;"
SOURCES = {
    "snapshot": source("cp $S/new.db it"),
    **{tool: source(f"{tool} <$S/new.db >it") for tool in ("gzip", "zstd", "xz", "bzip2", "lz4")},
    "gzip, and kubectl's last words": source("(gzip <$S/new.db; echo pod deleted) >it"),
    "tar, and kubectl's last words": source("(tar -C $S -cz new.db; echo pod deleted) >it"),
    "a tar that was updated": source("gzip <$S/old.db >x; tar -cf it x; cp $S/new.db x; tar -rf it x"),
    "a tar with hard links": source("cp -r $S/archive 1; cp -al 1 2; tar -cf it 1 2", name="it/2"),
    "zstd --long": source("cat $S/new.db | zstd --long=30 >it"),
    "tar with a label": source("tar -C $S -V nightly -cf it new.db"),
    "v7 tar": source("tar -C $S --format=v7 -czf it new.db"),
    "zip": source("zip it $S/new.db"),
    "nested": source("zip z $S/new.db; echo hello >notes; tar -cJf it z notes", passed=["it/notes"]),
    "a path into a tar": source("tar -C $S -czf it new.db foreign.db", name="it/new.db"),
    "cron, with misleading names and times": source(
        "mkdir -p it/day; gzip <$S/new.db >it/day/1; touch -d 2001-01-01 it/day/1; cp $S/old.db it/2.db; date >it/cron.log;"
        "mkfifo it/pipe; ln -s .. it/loop; head -c 9000 $S/new.db >it/3.db.part",
        passed=["it/cron.log", "it/pipe", "it/loop", "it/3.db.part", "2.db"]),
    "k3s": source("mkdir -p it/snapshots it/.metadata; zip it/snapshots/on-demand-a-2.zip $S/new.db;"
                  "cp $S/old.db it/snapshots/etcd-snapshot-a-1", passed=["etcd-snapshot-a-1"]),
    "archive": source("cp -r $S/archive it"),
    "archive and litter": source("cp -r $S/archive it; gzip </dev/null >it/cron.log.gz; seq 9999 >it/Thumbs.db",
                                 passed=["it/cron.log.gz", "it/Thumbs.db"]),
    "archive in a data directory": source("cp -r $S/archive it; cp -r $S/data/member it", has_log=True),
    "packed archive": source("tar -C $S --zstd -cf it archive"),
    "archive and a newer snapshot": source("cp -r $S/early it; cp $S/new.db it/before-upgrade.db"),
    "backup and a newer snapshot": source("mkdir it; cp $S/early/etcd-* it; cp $S/new.db it/before-upgrade.db"),
    "archive and a newer backup": source("cp -r $S/early it; cp $S/new.db it/etcd-$(date -u -d 9sec +%Y%m%dT%H%M%SZ).db"),
    "data directory": source("cp -r $S/data it", has_log=True),
    "renamed member": source("cp -r $S/data/member it", name="it/", has_log=True),
    "sparse tar with full paths": source("cp -r --sparse=always $S/data d; tar -PSczf it $PWD/d", has_log=True),
    "zipped member": source("zip it $S/data/member", has_log=True),
    "separate log": source(SPLIT, wal="logs"),
    "packed separate log": source(SPLIT + "tar -czf logs.tgz logs", wal="logs.tgz"),
    "directory and log in one tar": source(SPLIT + "mv logs wal; tar -cf both it wal", name="both", has_log=True),
}


@pytest.mark.parametrize("kind", SOURCES)
def test_every_command_finds_the_newest_state(here, stock, kind):
    given = SOURCES[kind]
    here.make(given.script)
    words = [given.name, "--wal-dir", given.wal] if given.wal else [given.name]
    names = [given.name, given.wal] if given.wal else [given.name]
    commands = [
        (here.ctl, ["get", "key", "--from", *words], "latest"),
        (here.ctl, ["diff", "", "--to-file", stock.folder / "new.db", "--from-file", *words], ""),
        (here.utl, ["snapshot", "status", *words], f", {stock.revision}, 1, "),
        (here.utl, ["snapshot", "verify", *words], "can be restored" if "newer backup" in kind else f" {stock.revision}"),
        (here.utl, ["hashkv", *words], f"{stock.hash}, {stock.revision}"),
        (here.utl, ["doctor", *words], f"revision {stock.revision}"),
        (here.utl, ["rescue", *words, "--output=a"], f"revision {stock.revision}."),
        (here.utl, ["snapshot", "restore", *names, "--data-dir=b"], ""),
        (here.utl, ["restore", *names, "--data-dir=c", "--name", stock.name], f"revision {stock.revision}"),
    ]
    for tool, command, expected in commands:
        done = tool(*command)
        assert expected in done.stdout, command
        assert [name for name in given.passed if name not in done.stdout + done.stderr] == [], command
    for made in "abc":
        assert here.ctl("get", "key", "--from", made).stdout == "key\nlatest\n"

    log = here.utl("log", "--values", *words, status=0 if given.has_log else 1)
    assert "latest" in log.stdout if given.has_log else "there is no log" in log.stderr


def test_a_member_starts_from_a_data_directory_that_came_through_a_pipe(sandbox, here, stock):
    packed = run("tar", "-C", stock.folder, "-cz", "data", text=False).stdout
    assert here.ctl("--from=-", "get", "key", input=packed, text=False).stdout == b"key\nlatest\n"
    member = sandbox.member(*FAST)
    here.utl("snapshot", "restore", "-", "--data-dir", member.data, input=packed, text=False)
    assert contents(member.start().client) == stock.contents


@pytest.mark.quick
def test_etcdtop_opens_a_packed_directory_with_its_log(sandbox, here, terminal):
    here.make(SPLIT + "tar -czf it.tgz it")
    screen = terminal(OURS.etcdtop, "--from", sandbox.path("it.tgz"), "--wal-dir", sandbox.path("logs"))
    screen.wait("latest")


@pytest.mark.parametrize(("script", "reason", "stops_readers"), [
    ("cp $S/foreign.db it/x", "another cluster", True),
    ("cp $S/rival.db it/x", "another history", True),
    ("cp -r $S/early/* it; cp $S/rival.db it/x", "another history", True),
    ("cp -r $S/data it/x", "data directory is newer", True),
    ("head -c 9000 $S/new.db >it/x", "damaged", False),
    ("gzip <$S/new.db | head -c -20 >it/x", "cut off", False),
    ("LC_ALL=C sed s/latest/lowest/ $S/new.db >it/x", "damaged", False),
    ("head -c -32 $S/new.db >it/x", "--skip-hash-check", False),
])
def test_what_may_be_newer_is_a_refusal_with_a_way_out(here, stock, script, reason, stops_readers):
    here.make("mkdir it; cp $S/old.db it;" + script)
    command = "restore", "it", "--data-dir=new", "--name", stock.name
    said = here.utl(*command, status=1).stderr
    assert "it/x" in said and reason in said
    here.utl("snapshot", "restore", "it", "--data-dir=other", status=1)
    here.ctl("--from=it", "get", "key", status=2 if stops_readers else 0)
    if stops_readers:
        here.utl("rescue", "it", "--output=other", status=1)

    choice = next(line for line in said.splitlines() if "--point" in line and f"revision {stock.revision - 1}," in line)
    here.utl(*command, *choice.split()[:2])
    assert here.ctl("--from=new", "get", "key").stdout == "key\nearly\n"


@pytest.mark.parametrize("is_wiped", [False, True])
def test_a_history_is_known_although_a_compaction_lies_between_its_snapshots(sandbox, here, is_wiped):
    member = sandbox.member(*FAST).start()
    here.make("mkdir it")
    member.client.put(b"precious")
    member.ctl("snapshot", "save", sandbox.path("it/monday"))
    if is_wiped:
        member.kill()
        shutil.rmtree(member.data)
        member.start()
    for _ in range(9):
        member.client.put(b"beat" if is_wiped else b"precious")
    member.ctl("compaction", "9", "--physical")
    member.ctl("snapshot", "save", sandbox.path("it/tuesday"))
    assert ("another history" in here.utl("restore", "it", "--dry-run", status=int(is_wiped)).stderr) == is_wiped


def test_a_newer_copy_of_a_database_is_named_with_its_revision(here, stock):
    here.make("mkdir it; cp $S/old.db it; head -c -32 $S/new.db >it/copy")
    assert f"at revision {stock.revision}. A copy" in here.utl("restore", "it", "--dry-run", status=1).stderr
    assert f"revision {stock.revision} " in here.utl("restore", "it", "--dry-run", "--skip-hash-check").stdout


def test_a_snapshot_of_another_cluster_beside_an_archive_is_only_named(here, stock):
    here.make("cp -r $S/archive it; cp $S/foreign.db it")
    done = here.utl("restore", "it", "--dry-run")
    assert f"revision {stock.revision} " in done.stdout and "it/foreign.db: it is from another cluster" in done.stderr


def test_many_stray_files_do_not_hide_that_the_newest_snapshot_is_damaged(here):
    here.make("cp -r $S/early it; for i in $(seq 20); do head -c 9000 $S/old.db >it/half$i.db; done")
    here.utl("snapshot", "restore", "it", "--dry-run")
    here.make("{ head -c -32 $S/new.db; printf %32s; } >it/x")
    assert "it/x is damaged" in here.utl("snapshot", "restore", "it", "--data-dir=new", status=1).stderr


LITTER = ("seq 99999 | gzip | head -c 9000", "seq 99999 | xz | head -c 900", "seq 99 | zstd", "gzip </dev/null", "seq 9999",
          "gzip <$S/old.db", "zstd <$S/old.db", "bzip2 <$S/old.db", "cat $S/old.db", "gzip <$S/foreign.db", "head -c 9000 $S/old.db",
          "gzip <$S/old.db | head -c -99", "tar -C $S -cz old.db", "tar -C $S -cz early", "tar -C $S -cz early | head -c 700")


@each_seed(1, 2, 3, 4, 5, 6)
def test_whatever_people_leave_in_a_backup_folder_the_newest_state_is_found(here, stock, seed):
    rng = random.Random(seed)
    newer = rng.choice(["", "cat $S/new.db", "gzip <$S/new.db", "tar -C $S -cJ new.db", "tar -C $S -cz data/member/times new.db"])
    here.make(f"cp -a $S/{'early' if newer else 'archive'} made; mkdir made/cron" + (newer and f"; {newer} >made/by-hand"))
    for number in range(12):
        name = f"made/{rng.choice(['', 'cron/'])}{number}"
        here.make(f"{rng.choice(LITTER)} >{name}; touch -d '{rng.randint(1, 90)} days ago' {name}")
    copy = rng.choice(["-a", "-r"])
    here.make(f"cp {copy} made it")

    here.utl("restore", "it", "--data-dir=new", "--name", stock.name)
    assert here.ctl("--from=new", "get", "key").stdout == "key\nlatest\n"
    here.utl("snapshot", "verify", "it", "--max-age=1h")
    read = here.ctl("--from=it", "get", "key")
    assert read.stdout == "key\nlatest\n" or (copy == "-r" and "by-hand: it is packed, and may be newer" in read.stderr)


@pytest.mark.parametrize("date", ["yesterday", "now"])
def test_packed_snapshots_stay_packed_until_the_archive_lacks_the_answer(here, stock, date):
    here.make(f"cp -a $S/archive it; for n in $(seq 30); do gzip <$S/old.db >it/$n.gz; done; touch -d {date} it/*.gz")
    assert here.ctl("--from=it", "get", "key").stderr.count("it is packed") >= 28
    here.make("tar -C $S -cz data/member/times foreign.db >it/other; touch -d 2001-01-01 it/other")
    here.utl("snapshot", "restore", "--from=it", "--rev=10", "--data-dir=new")


def test_a_tar_file_is_judged_by_the_database_in_it(here):
    here.make("cp -a $S/early it; seq 9 >notes; tar -czf it/a notes -C $S new.db; touch -d yesterday it/a; tar -czf it/logs notes")
    assert here.ctl("--from=it", "get", "key").stdout == "key\nlatest\n"


def test_a_packed_snapshot_without_its_first_pages_counts_as_damaged(here):
    here.make("mkdir it; cp $S/old.db it; (seq -w 1000000 1001023; tail -c +8193 $S/new.db) | gzip >it/new.db.gz")
    assert "new.db.gz" in here.utl("snapshot", "restore", "it", "--data-dir=new", status=1).stderr


def test_a_files_date_does_not_make_a_backup_recent(here):
    here.make("mkdir it; cp $S/old.db it/etcd-20200101T000000Z.db; cp $S/new.db it/by-hand.db")
    assert "by-hand.db has later changes" in here.utl("snapshot", "verify", "it", "--max-age=1h", status=None).stdout
    here.make("rm it/etcd-*")
    assert "by its file's date" in here.utl("snapshot", "verify", "it", "--max-age=1h").stdout
    here.make("touch -d yesterday it/by-hand.db; gzip it/by-hand.db; cp -r it copy")
    assert "FAILED" in here.utl("snapshot", "verify", "copy", "--max-age=1h", status=None).stdout


def test_a_bumped_revision_does_not_make_a_snapshot_newer(sandbox, here):
    member = sandbox.member(*FAST).start()
    here.make("mkdir it")
    for name in "old", "it/new":
        member.client.put(b"key", name.encode())
        member.ctl("snapshot", "save", sandbox.path(name))
    member.kill()
    shutil.rmtree(member.data)
    restore(sandbox.path("old"), member, "--bump-revision=1000000", "--mark-compacted").start()
    member.ctl("snapshot", "save", sandbox.path("it/drill"))
    assert "another history" in here.utl("restore", "it", "--dry-run", status=1).stderr


def test_diagnose_follows_a_link_to_the_member_folder(here):
    here.make("mkdir it; ln -s $S/data/member it/member")
    done = here.ctl("diagnose", "it", status=None)
    assert "is a link" not in done.stdout + done.stderr


def test_a_directory_without_its_log_is_not_restored(here):
    here.make(SPLIT)
    assert "--wal-dir" in here.utl("snapshot", "restore", "it", "--data-dir=new", status=1).stderr
    assert "mistyped" in here.ctl("--from=it", "--wal-dir=mistyped", "get", "key", status=2).stderr


def test_an_archive_is_intact_whatever_lies_beside_it(here):
    here.make("cp -r $S/archive it; mv it/archive far; ln -s ../far it/archive; head -c 9000 $S/old.db >it/half.db")
    said = here.utl("snapshot", "verify", "it").stderr
    assert "Passed over it/half.db" in said and "Passed over it/archive" not in said
    here.utl("snapshot", "verify", "it", "--max-age=1h")
    here.make("rm it/archive it/etcd-*")
    assert "DAMAGED: it/half.db" in here.utl("snapshot", "verify", "it", status=1).stdout


@pytest.mark.parametrize("name", ["it", "it/1", "- <it/1"])
def test_unpacking_needs_few_descriptors_and_no_proc(here, name):
    """Only the descriptors are hidden, because the sanitizers need the rest of /proc."""
    need_root("mount")
    here.make("mkdir it empty; for n in $(seq 70); do gzip <$S/new.db >it/$n; done; ulimit -n 64;"
              f"unshare -m sh -ec 'mount --bind empty /proc/$$/fd; exec {OURS.etcdutl} snapshot restore --data-dir=new {name}'")
    assert here.ctl("--from=new", "get", "key").stdout == "key\nlatest\n"


@pytest.mark.parametrize("script", ["gzip <$S/new.db >it/saved", "cp -r $S/archive it/saved",
                                    "mkdir -p it/a/it; cp $S/new.db it/a/it/saved"])
def test_a_backup_inside_a_data_directory_is_a_choice(here, script):
    here.make("cp -r $S/data it;" + script)
    assert "it/saved may be newer" in here.utl("snapshot", "restore", "it", "--data-dir=new", status=1).stderr
    here.utl("snapshot", "restore", "it/member", "--data-dir=new")


def test_paths_and_links_in_an_archive_lead_nowhere(sandbox, here, stock):
    with tarfile.open(sandbox.path("it"), "w") as packed:
        link = tarfile.TarInfo("link")
        link.type, link.linkname = tarfile.SYMTYPE, str(stock.folder / "foreign.db")
        packed.addfile(link)
        packed.add(stock.folder / "new.db", "../escaped")
    done = here.ctl("--from=it", "get", "key")
    assert done.stdout == "key\nlatest\n" and "it/link" in done.stderr
    assert not sandbox.path("escaped").exists()


def test_packed_snapshots_need_not_fit_on_the_disk_together(sandbox, here, stock):
    sandbox.small_disk(sandbox.path("tmp"), 2)
    here.make("mkdir it; gzip <$S/new.db >it/0; for n in $(seq 120); do gzip <$S/old.db >it/$n; done")
    report = json.loads(here.utl("snapshot", "verify", "it", "-w", "json").stdout)
    assert len(report["snapshots"]) == 121 and report["snapshots"][0] == {"path": "it/0", "revision": stock.revision}


@each_seed(1)
def test_a_spoiled_pack_gives_the_right_data_or_an_error(sandbox, here, stock, seed):
    rng, plain = random.Random(seed), io.BytesIO()
    with tarfile.open(fileobj=plain, mode="w") as packed:
        packed.add(stock.folder / "data", "data")
    whole = gzip.compress(plain.getvalue())
    for _ in range(15):
        at = rng.randrange(len(whole))
        sandbox.path("it").write_bytes(whole[:at] + rng.choice([b"", rng.randbytes(1) + whole[at + 1:]]))
        done = here.ctl("--from=it", "get", "key", status=None)
        assert (done.returncode, done.stdout) in [(0, "key\nlatest\n"), (2, "")]


@pytest.mark.parametrize("release", [OURS, ETCD35], ids=str)
def test_a_directory_needs_no_snap_files(sandbox, here, release):
    """The log of a restored member does not begin with the first entry, like one that was purged."""
    sandbox.member(*FAST, release=release).start().ctl("snapshot", "save", sandbox.path("saved"))
    member = restore(sandbox.path("saved"), sandbox.member(*FAST, "--snapshot-count=5", release=release)).start()
    for number in range(20):
        member.client.put(b"key", b"%d" % number)
    member.kill()
    for path in snap_files(member):
        path.unlink()

    done = here.ctl("--from", member.data, "get", "key")
    assert (done.stdout, done.stderr) == ("key\n19\n", "")
    assert "The member can start." in here.utl("doctor", member.data).stdout
    member.release = OURS
    for _ in range(2):
        assert member.start().client.get(b"key").kvs[0].value == b"19"
        member.stop()
    assert snap_files(member)


def test_the_tools_read_the_files_of_etcd_3_8(sandbox, here):
    here.make("cp -r $S/data it")
    for bucket, key in ("meta", b"storageVersion"), ("cluster", b"clusterVersion"):
        bolt_tool("put", sandbox.path("it/member/snap/db"), bucket, key.hex(), b"3.8.0".hex())
    assert here.ctl("--from=it", "get", "key").stdout == "key\nlatest\n"
    for command in "snapshot status", "snapshot verify", "hashkv", "doctor", "log":
        here.utl(*command.split(), "it")
