"""export, import, diff and bundle: keys of every kind must be the same after they were saved to a file."""
import base64
import gzip
import hashlib
import json
import random
import socket
import subprocess
import tarfile
from pathlib import Path

import pytest
from harness.options import scale
from harness.programs import OPTIMIZED, OURS, run
from harness.waiting import wait_for

JSON_LINES = '{"key":"/form/1","value":"é😀"}\r\n{"key":"/form/2","value":""}'
YAML = "- key: /form/1\n  value: é😀\n", "- key: /form/2\n  value: ''\n"


def field(name, value):
    """As export writes it, so that files can be compared."""
    try:
        return {name: value.decode()}
    except UnicodeDecodeError:
        return {f"{name}_base64": base64.b64encode(value).decode()}


def records(count):
    chance = random.Random(1)
    large = scale([b"a", b"\xff"], in_soak=[b"a", b"\xff", b"\x00", b'"'])  # a MiB of each
    for i in range(count):
        kinds = (b"", b"text %d" % i, chance.randbytes(40), "ключ ✓ \u2028 \x1b[31m\x00\x7f".encode(), b"line\n  indented\n\n",
                 json.dumps({"n": i, "list": [1, None]}).encode())
        part, rest = divmod(i, count // len(large))
        value = kinds[i % len(kinds)] if rest else large[part] * 1024 * 1024
        key = b"/kind/%07d" % i if i % 7 else b'/kind/%07d/\xff\x00 "' % i
        yield {**field("key", key), **field("value", value), **({"lease": f"{i + 1:016x}", "ttl": 3600} if i % 100 == 3 else {})}


def unmarked(line):
    """An exported record without the fields that show whether the export is complete."""
    return {name: value for name, value in json.loads(line).items() if name not in ("count", "more")}


def history(member):
    answer = member.client.hash_kv()
    return answer.hash, answer.header.revision


def test_keys_of_every_kind_come_back_equal(sandbox):
    count = scale(800, in_soak=100_000)
    first, second = sandbox.member().start(), sandbox.member().start()
    made, exported, again, yaml = map(sandbox.path, ("made", "exported", "again", "yaml"))
    made.write_text("".join(json.dumps(record, ensure_ascii=False) + "\n" for record in records(count)), encoding="utf-8")
    assert first.ctl("import", made, timeout=600).stdout == f"{count} created, 0 changed, 0 the same\n"
    first.ctl("export", "-o", exported)
    assert list(map(unmarked, exported.read_bytes().splitlines())) == list(records(count))
    second.ctl("import", exported, timeout=600)
    assert history(second) == history(first)  # equal keys in equal batches, including revisions and leases
    second.ctl("export", "-o", again)
    assert again.read_bytes() == exported.read_bytes()
    first.ctl("export", "--format=yaml", "-o", yaml)
    assert second.ctl("import", yaml, timeout=600).stdout == f"0 created, 0 changed, {count} the same\n"
    assert history(second) == history(first)  # keys that are there are not put again


def test_long_keys_and_unicode_line_breaks_come_back(server):
    lines = (json.dumps({"key": f"/long/{i:08000}", "value": "a \u2028 b \u2029 c"}) for i in range(128))
    server.ctl("import", "-", input="\n".join(lines))
    server.ctl("diff", "/long/", "--from-file=-", input=server.ctl("export", "/long/", "--format=yaml").stdout)


@pytest.mark.quick
def test_diff_compares_prefixes_revisions_clusters_and_files(server, member, sandbox):
    def differences(*words, status=1):
        return server.ctl("diff", "/a/", *words, status=status).stdout
    server.client.fill((key, b"1") for key in (b"/a/same", b"/a/old", b"/b/same", b"/b/new"))
    assert differences("/b/") == "+ /b/new\n- /a/old\n"
    revision = server.client.put(b"/a/old", b'{"a":1,"b":2}').header.revision
    server.client.put(b"/a/old", b'{"a":1,"b":3}')
    assert differences(f"--rev={revision}") == '~ /a/old\n      {\n        "a": 1,\n    -   "b": 2\n    +   "b": 3\n      }\n'
    assert differences(f"--to-endpoints={member.address}") == "- /a/old\n- /a/same\n"
    server.ctl("snapshot", "save", sandbox.path("snapshot"))
    server.client.delete(b"/a/same")
    assert differences(f"--from-file={sandbox.path('snapshot')}") == "- /a/same\n"
    assert differences("/nothing", "--to-file=/no/such", status=2) == ""


def test_diff_reads_a_pipe_and_refuses_revisions_that_a_file_lacks(member, sandbox):
    member.client.put(b"/rev", b"1")
    revision = member.client.put(b"/rev", b"2").header.revision
    exported = member.ctl("export", "/rev").stdout
    member.ctl("diff", "/rev", "--from-file=/dev/stdin", input=exported)
    member.ctl("diff", "/rev", "--from-file=-", "--rev=1", input=exported, status=2)
    member.client.compact(revision)
    member.ctl("snapshot", "save", sandbox.path("compacted"))
    for wanted, status in (revision - 1, 2), (revision, 0), (revision + 1, 2):
        member.ctl("diff", "/rev", "--from-file", sandbox.path("compacted"), f"--rev={wanted}", status=status)


@pytest.mark.quick
def test_a_dry_run_changes_nothing_and_a_mistake_in_the_file_neither(server, sandbox):
    right, wrong = sandbox.path("right"), sandbox.path("wrong")
    right.write_text('{"key":"/dry/a","value":"1"}\n{"key":"/dry/b","value":"2"}\n')
    wrong.write_text('{"key":"/dry/a","value":"1"}\n{"key":"/dry/b","value":2.5}\n')
    server.client.put(b"/dry/a", b"0")
    before = history(server)
    assert server.ctl("import", "--dry-run", right).stdout == (
        "~ /dry/a\n    - 0\n    + 1\n+ /dry/b\n1 would be created, 1 would be changed, 0 the same\n")
    server.ctl("import", wrong, status=3)
    assert history(server) == before
    assert server.ctl("import", "--keep-existing", right).stdout == "1 created, 0 changed, 0 the same, 1 left as they are\n"


@pytest.mark.parametrize("text", [
    JSON_LINES.encode(), JSON_LINES.encode("utf-8-sig"),
    "---\n".join([*YAML, ""]).encode(), "".join(["\n", *YAML]).replace("\n", "\n  ").encode(),
], ids=["json", "json-utf-8-sig", "yaml-documents", "yaml-indented"])
def test_import_reads_every_record(server, text):
    server.client.fill([(b"/form/1", "é😀".encode()), (b"/form/2", b"")])
    assert server.ctl("import", "-", input=text, text=False).stdout == b"0 created, 0 changed, 2 the same\n"


@pytest.mark.parametrize("text", [
    b"- key: a\n  key: b", b"- - key: a\n- key: b", b"- key: a\n  value: null", b'{"key":""}', b'{"key":"a","key_base64":"Yg=="}',
    JSON_LINES.encode("utf-16"),
], ids=["key-twice", "nested", "null", "empty-key", "two-forms", "utf-16"])
def test_import_refuses_a_doubtful_file(server, text):
    server.ctl("import", "-", input=text, text=False, status=3)


def test_import_names_the_encoding_of_yaml_in_latin_1(server):
    text = "- key: k\n  value: grün\n".encode("latin-1")
    assert b"line 2: the text is not UTF-8" in server.ctl("import", "-", input=text, text=False, status=3).stderr


def test_import_says_what_a_file_is_that_is_not_text(server, sandbox):
    server.ctl("snapshot", "save", sandbox.path("saved.db"))
    assert "if it is a snapshot" in server.ctl("import", sandbox.path("saved.db"), status=3).stderr
    assert b"is compressed" in server.ctl("import", "-", input=gzip.compress(JSON_LINES.encode()), text=False, status=3).stderr


@pytest.mark.parametrize(("text", "reason"), [
    ("- key: k\n", "line 3: the record has no value"), ("- key: k\n  value:", "line 4: the value is missing"),
    ("- key: k\n  value: #ff0000\n", "line 4: YAML treats #"), ("- key: k\n  value: red #ff0000\n", "line 4: YAML treats #"),
    ("- key: k\n  value: hal", "line 4: the file ends inside"), ("- key: k\n  value: |\n", "line 4: the block has no lines"),
    ("- key: k\n  value: |\n    hal", "line 4: the file ends inside"), ('- key: k\n  value: "hal', "line 4: the quote is never closed"),
    ("- key: k\n  value: &a b\n", "line 4: YAML drops"), ("- key: \u201ck\u201d\n  value: 1\n", "line 3: the text starts with a typographic"),
])
def test_import_names_the_line_and_writes_nothing(server, text, reason):
    assert reason in server.ctl("import", "-", input=f"- key: first\n  value: 1 # a comment\n{text}", status=3).stderr
    assert server.client.everything().count == 0


def test_a_record_without_a_value_makes_an_empty_key_but_erases_nothing(server):
    server.ctl("import", "-", input='{"key":"a"}\n')
    server.ctl("import", "-", input='{"key":"b"}{"key":"c","value":"1"}')
    assert "line 1: the record has no value" in server.ctl("import", "-", input='{"key":"d"}{"key":"c"}', status=3).stderr
    assert [(kv.key, kv.value) for kv in server.client.everything().kvs] == [(b"a", b""), (b"b", b""), (b"c", b"1")]


def test_import_reads_the_output_of_get_for_what_it_is(server):
    lease = server.client.grant(600).ID
    server.client.fill([(b"/g/empty", b""), (b"/g/text", b"true")])
    server.client.put(b"/g/leased", b"1234", lease=lease)
    got, readable = (server.ctl("get", "--prefix", "/g/", "-w", "json", *more).stdout for more in ([], ["--readable"]))
    exported = [json.loads(line) for line in server.ctl("export", "--revisions").stdout.splitlines()]
    for text, encoding in (got, "base64"), (readable, "text"), (json.dumps(json.loads(got)["kvs"], indent=2), "base64"):
        assert "add --encoding=base64, or --encoding=text" in server.ctl("import", "-", input=text, status=3).stderr
        assert server.ctl("import", "-", f"--encoding={encoding}", input=text).stdout == "0 created, 0 changed, 3 the same\n"
    server.ctl("diff", "/g/", "--from-file=-", "--encoding=base64", input=got)
    assert "3 the same" in server.ctl("import", "-", input=json.dumps(exported, indent=2, sort_keys=True)).stdout
    keys_only, limited = (server.ctl("get", "--prefix", "/g/", "-w", "json", flag).stdout for flag in ("--keys-only", "--limit=2"))
    encoded = "import", "-", "--encoding=base64"
    assert "--keys-only" in server.ctl(*encoded, input=keys_only, status=3).stderr
    assert "get --limit" in server.ctl(*encoded, "--prune", "--prefix=/g/", input=limited, status=3).stderr
    server.ctl("import", "-", input='{"key":"L2E=","value":"true"}')
    assert server.client.get(b"L2E=").kvs[0].value == b"true"
    server.client.revoke(lease)
    assert "--without-leases" in server.ctl(*encoded, input=got, status=1).stderr
    assert server.ctl(*encoded, "--without-leases", input=got).stdout == "1 created, 0 changed, 2 the same\n"


def test_prune_deletes_only_below_the_given_prefix(server):
    server.client.fill((key, b"1") for key in (b"/p/keep", b"/p/keeper", b"/p/stale", b"/q"))
    exported = server.ctl("export", "--exact", "/p/keep", "/q").stdout
    assert [json.loads(line)["key"] for line in exported.splitlines()] == ["/p/keep", "/q"]
    server.ctl("export", "--exact", "/p/", status=1)
    server.ctl("import", "-", "--prune", input=exported, status=128)
    server.ctl("import", "-", "--prune", "--prefix=/p/", input="", status=3)
    assert server.ctl("import", "-", "--prune", "--prefix=/p/", input=exported).stdout == (
        "0 created, 0 changed, 1 the same, 2 deleted, 1 outside the prefix\n")
    assert [kv.key for kv in server.client.everything().kvs] == [b"/p/keep", b"/q"]


def test_an_incomplete_export_neither_prunes_nor_is_compared(server):
    server.client.fill((b"/p/%d" % i, b"1") for i in range(4))
    lines, prune = server.ctl("export", "/p/").stdout.splitlines(keepends=True), ("import", "-", "--prune", "--prefix=/p/")
    reformatted = [json.dumps(json.loads(line), indent=2, sort_keys=True) for line in lines]
    for cut in lines[:1], lines[1:3], reformatted[:3], lines[:2] + lines[:1] + lines[3:]:
        assert "--force" in server.ctl(*prune, input="".join(cut), status=3).stderr
    assert server.client.everything().count == 4
    start = "".join(lines[:2])
    assert "incomplete" in server.ctl("diff", "/p/", "--to-file=-", input=start, status=2).stderr
    assert server.ctl("diff", "/p/", "--to-file=-", "--force", input=start, status=1).stdout == "- /p/2\n- /p/3\n"
    assert "incomplete" in server.ctl("import", "-", input=start).stderr

    without_marks = [json.dumps(unmarked(line)) for line in lines[:3]]  # by hand, or by a release up to 0.8.0
    for whole, deleted in (lines[::-1], 0), (reformatted, 0), (lines[1::2], 2), (without_marks, 1):
        assert f"{deleted} would be deleted" in server.ctl(*prune, "--dry-run", input="".join(whole)).stdout
    assert "2 deleted" in server.ctl(*prune, "--force", input=start).stdout


@pytest.mark.parametrize("shift", [0, 1])
def test_a_killed_export_ends_within_a_record(member, shift):
    """The lines end at multiples of 64 bytes, or one byte later, and so where a full pipe does."""
    member.client.fill((b"/p/%05d" % i, b"v" * (22 if i else 9 + shift)) for i in range(3000))
    with subprocess.Popen(member.ctl_command("export"), stdout=subprocess.PIPE) as export:
        wait_for("the export waits for its reader", lambda: "pipe_w" in Path(f"/proc/{export.pid}/wchan").read_text())
        export.kill()
        export.wait()
        cut = export.stdout.read().decode()
    assert cut.index("\n") == 63 + shift
    assert "truncated" in member.ctl("import", "-", input=cut, status=3).stderr


def test_a_small_export_is_read_whole_before_a_pipe_gets_any_of_it(member):
    member.client.fill((b"/p/%03d" % i, b"v" * 2000) for i in range(300))
    with subprocess.Popen(member.ctl_command("export"), stdout=subprocess.PIPE) as export:
        export.stdout.readline()
        member.client.compact(member.client.put(b"other").header.revision)
        assert len(export.stdout.readlines()) == 299


def test_prune_spares_keys_that_only_begin_like_the_exported_directory(server):
    server.client.fill((key, b"1") for key in (b"/app/a", b"/apple", b"/apricot"))
    exported, prune = server.ctl("export", "/app/").stdout, ("import", "-", "--prune", "--dry-run")
    assert "also delete /apple" in server.ctl(*prune, "--prefix=/app", input=exported, status=1).stderr
    assert "1 would be deleted" in server.ctl(*prune, "--prefix=/app", "--force", input=exported).stdout
    assert "2 would be deleted" in server.ctl(*prune, "--prefix=/ap", input=exported).stdout


@pytest.mark.timed
def test_a_short_lease_lasts_through_a_slow_import(sandbox):
    member = sandbox.member("--max-client-bytes-per-second=100000").start()
    lines = [json.dumps({"key": f"k{i:03}", "value": "v" * 1000, **({"lease": "aa", "ttl": 2} if i in (0, 249) else {})}) for i in range(250)]
    member.ctl("import", "-", "--max-txn-ops=20", input="\n".join(lines))
    lease = member.http("/v3/lease/timetolive", {"ID": 0xaa, "keys": True}, source="127.0.0.2")  # with an allowance of its own
    assert sorted(map(base64.b64decode, json.loads(lease.text)["keys"])) == [b"k000", b"k249"]


def test_a_value_above_the_clients_usual_limit_is_imported(sandbox):
    member = sandbox.member("--max-request-bytes=4000000").start()
    record = {"key": "big", "value": "v" * 3_000_000, "lease": "ffffffffffffff00", "ttl": 600}
    member.ctl("import", "-", input=json.dumps(record))
    assert unmarked(member.ctl("export").stdout) == record


@pytest.mark.parametrize("resumes", [False, True])
def test_a_mirror_keeps_the_prefix_and_lets_leased_keys_expire(server, member, sandbox, resumes):
    short, long = server.client.grant(50).ID, server.client.grant(7200).ID
    server.client.put(b"/m/plain", b"1")
    revision = server.client.put(b"/m/early", b"1", lease=long).header.revision
    sandbox.spawn(*server.ctl_command("make-mirror", "--prefix=/m/", *[f"--rev={revision + 1}"] * resumes, member.address))
    wait_for("the copy", lambda: member.client.get(b"/m/early").count)
    server.client.put(b"/m/late", b"1", lease=short)
    wait_for("the change", lambda: member.client.get(b"/m/late").count)
    ttls = {record["key"]: record.get("ttl") for record in map(json.loads, member.ctl("export").stdout.splitlines())}
    assert ttls == {"/m/early": 7200, "/m/late": 60} | ({} if resumes else {"/m/plain": None})


def test_a_mirror_copies_each_key_in_a_revision_of_its_own_and_stops_at_a_refusal(server, sandbox):
    copy = sandbox.member("--max-request-bytes=200000").start()
    values = {f"/m/{number:02}": "v" * (100_000 if number % 9 < 3 else number) for number in range(50)}
    server.ctl("import", "-", input="".join(json.dumps({"key": key, "value": value}) + "\n" for key, value in values.items()))
    mirror = sandbox.spawn(*server.ctl_command("make-mirror", "--prefix=/m/", copy.address))
    wait_for("the copy", lambda: copy.client.get(b"/m/00").header.revision == 1 + len(values))
    assert {record["key"]: record["value"] for record in map(json.loads, copy.ctl("export").stdout.splitlines())} == values
    mirror.kill()

    server.client.put(b"/m/25", b"v" * 300_000)
    assert "request is too large" in server.ctl("make-mirror", "--prefix=/m/", copy.address, status=1).stderr


def test_diff_prints_json(server):
    server.client.fill([(b"/a/1", b"x"), (b"/a/2", b"x"), (b"/b/2", b"\xff")])
    assert json.loads(server.ctl("diff", "/a/", "/b/", "-w", "json", status=1).stdout) == {
        "differences": [{"change": "removed", "key": "/a/1", "before": "x"},
                        {"change": "changed", "key": "/b/2", "before": "x", "after_base64": "/w=="}],
        "added": 0, "removed": 1, "changed": 1}
    assert json.loads(server.ctl("diff", "/a/", "/a/", "-w", "json").stdout)["differences"] == []


@pytest.mark.quick
def test_values_go_out_and_in_byte_for_byte(server, sandbox):
    path = sandbox.path("value")
    for value in b"k8s\0\xff\r\n\n", b"":
        server.client.put(b"from", value)
        assert server.ctl("get", "from", "--raw", text=False).stdout == value
        server.ctl(input=f"get from --raw > {path}\nput to < {path}\n")
        assert server.client.get(b"to").kvs[0].value == value
    server.ctl("get", "none", "--raw", status=1)
    server.ctl("get", "--prefix", "", "--raw", status=1)


def test_readable_json_has_text_as_text(server):
    server.client.fill([(b"/json/text", '<"é">'.encode()), (b"/json/binary", b"\xff")])
    binary, text = json.loads(server.ctl("get", "--prefix", "/json", "-w", "json", "--readable").stdout)["kvs"]
    assert (binary["key"], binary["value_base64"]) == ("/json/binary", "/w==")
    assert (text["key"], text["value"]) == ("/json/text", '<"é">')


def test_a_failed_export_keeps_the_earlier_file(server, sandbox):
    backup, link = sandbox.path("backup"), sandbox.path("link")
    backup.write_text("earlier")
    backup.chmod(0o640)
    link.symlink_to(backup)
    server.ctl("export", "-o", link, "--rev=99999999", status=1)
    assert backup.read_text() == "earlier"
    with socket.create_server(("127.0.0.1", 0)) as listener:
        silent = OURS.etcdctl, f"--endpoints=127.0.0.1:{listener.getsockname()[1]}", "--command-timeout=50ms"
        run(*silent, "export", "-o", link, status=1)
        run(*silent, "diff", "a", "b", status=2)
    assert backup.read_text() == "earlier"
    assert list(sandbox.folder.glob("*.part")) == []
    server.client.put(b"/backup", b"1")
    server.ctl("export", "/backup", "-o", link)
    assert backup.read_text() == server.ctl("export", "/backup", "-o", "/dev/stdout").stdout
    assert backup.stat().st_mode & 0o777 == 0o640


def test_an_export_without_keys_keeps_the_earlier_file(server, sandbox):
    backup = sandbox.path("backup")
    for _ in "new file", "empty file":
        server.ctl("export", "/typo/", "-o", backup)
    backup.write_text("earlier")
    assert "--force" in server.ctl("export", "/typo/", "-o", backup, status=1).stderr
    assert backup.read_text() == "earlier"
    server.ctl("export", "/typo/", "-o", backup, "--force")
    assert backup.read_text() == ""


def test_the_replaced_snapshot_with_the_highest_revision_is_kept(member, sandbox):
    def saved_after(writes):
        member.client.fill((b"key%d" % number, b"") for number in range(writes))
        assert "Warning" not in member.ctl("snapshot", "save", sandbox.path("rising")).stderr
        return sandbox.path("rising").read_bytes()

    low, middle, high = (saved_after(writes=2) for _ in range(3))
    emptied = sandbox.member().start()
    emptied.client.put(b"heartbeat")
    backup, kept = sandbox.path("backup"), sandbox.path("backup.highest-revision")
    for replaced, highest in (middle, middle), (low, middle), (high, high):
        backup.write_bytes(replaced)
        assert f"is kept as {kept}" in emptied.ctl("snapshot", "save", backup).stderr
        assert backup.read_bytes() != replaced and kept.read_bytes() == highest
    assert "Warning" not in emptied.ctl("snapshot", "save", backup).stderr
    assert list(sandbox.folder.glob("*highest*")) == [kept] and kept.read_bytes() == high


@pytest.mark.parametrize("command", ["get", "export"])
def test_even_short_output_that_is_lost_is_told(server, sandbox, command):
    server.client.put(b"/lost", b"1")
    with open("/dev/full", "wb") as full:
        etcdctl = sandbox.spawn(*server.ctl_command(command, "/lost"), stdout=full)
    etcdctl.ended()
    assert "no space left" in etcdctl.log().lower()


def test_a_snapshot_goes_to_the_standard_output_alone(server):
    data = server.ctl("snapshot", "save", "/dev/fd/1", text=False).stdout
    assert hashlib.sha256(data[:-32]).digest() == data[-32:]


def test_a_bundle_has_no_passwords(sandbox):
    member = sandbox.member("--discovery-proxy=http://me:hunter@proxy.invalid", "--discovery-password=hunter",
                            "-discovery-password", "hunter").start()
    member.ctl("bundle", sandbox.path("bundle"))
    with tarfile.open(sandbox.path("bundle")) as archive:
        pages = {Path(page.name).name: archive.extractfile(page).read() for page in archive}
    assert [name for name, page in pages.items() if b"hunter" in page] == []
    assert json.loads(pages["vars.json"])["cmdline"][-4:] == [
        "--discovery-proxy=http://***@proxy.invalid", "--discovery-password=***", "-discovery-password", "***"]


@pytest.mark.parametrize("words", ["put k", "txn", "watch -i", "import -"])
def test_an_endless_value_or_line_is_refused_with_its_limit(server, words):
    with open("/dev/zero", "rb") as endless:
        done = server.ctl(*words.split(), stdin=endless, status=None)
    assert done.returncode != 0
    assert "64 MiB" in done.stderr


@pytest.mark.parametrize("words", ["import -", "diff --prefix /k --from-file -", "-f -"])
def test_an_endless_file_is_refused_before_the_memory_runs_out(server, words):
    command = server.ctl_command(*words.split(), release=OPTIMIZED)
    done = run("bash", "-c", 'ulimit -d 262144; yes \'{"key":"/k","value":""}\' | "$@"', "-", *command, status=None)
    assert done.returncode != 0
    assert "standard input is larger than 128 MiB" in done.stderr


@pytest.mark.parametrize("record", ['{"key":"/k%.0f","value":""}', '- {key: /k%.0f, value: ""}',
                                    '{"key":"/k%.0f","create_revision":1,"value":""}'])
def test_many_small_records_count_against_the_limit(server, record):
    command = server.ctl_command("import", "-", "--dry-run", "--encoding=text", release=OPTIMIZED)
    done = run("bash", "-c", 'ulimit -d 262144; seq -f "$0" 2000000 | "$@"', record, *command, status=3)
    assert "standard input with its records is larger than 128 MiB" in done.stderr


@pytest.mark.parametrize("line", ["y", "level: info", '{"level":"info"}', "{oops", "- y", "- name: x"])
def test_an_endless_pipe_without_records_is_refused_at_its_first_line(server, line):
    command = server.ctl_command("import", "-", release=OPTIMIZED)
    done = run("bash", "-c", 'ulimit -d 262144; yes -- "$0" | "$@"', line, *command, status=3)
    assert "standard input, line 1: " in done.stderr


@pytest.mark.parametrize(("start", "line", "end"), [
    ('[{"key":"/k","value":""}\n', ',{"key":"/k",\n"value":""}\n', "]\n"),
    ('# begin of export\n- key: /k\n  value: "\n', "  text\n", '  "\n# end of export\n'),
    ('[{key: /k, value: "\n', "  text\n", '  "}]\n'),
    ("- key: /k\n", "  # remark\n", "  value: text\n"),
], ids=["array", "quote", "flow", "remarks"])
def test_a_record_may_go_on_after_the_lines_that_are_checked_first(server, start, line, end):
    text = start + line * (1_300_000 // len(line)) + end
    assert "1 would be created" in server.ctl("import", "-", "--dry-run", input=text).stdout


def test_a_file_that_is_too_large_is_refused_unread(server, sandbox):
    with sandbox.path("huge.json").open("wb") as huge:
        huge.write(b'{"key":"/k","value":""}\n')
        huge.truncate(17 << 30)
    assert "split it" in server.ctl("import", huge.name, status=3).stderr


def test_a_file_of_several_pieces_is_read_whole(server, sandbox):
    path = sandbox.path("padded.json")
    path.write_text("".join(f'{{"key":"/pieces/{i}",{" " * 1_000_000}"value":"{i}"}}\n' for i in range(70)))
    server.ctl("import", path)
    values = server.ctl("get", "--prefix", "/pieces/", "--print-value-only").stdout.split()
    assert sorted(map(int, values)) == list(range(70))
