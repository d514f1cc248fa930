"""export, import, diff and bundle: keys of every kind must be the same after they were saved to a file."""
import base64
import hashlib
import json
import random
import socket
import tarfile
from pathlib import Path

import pytest
from harness.options import scale
from harness.programs import OURS, run

JSON_LINES = '{"key":"/form/1","value":"é😀"}\r\n{"key":"/form/2"}'
YAML = "- key: /form/1\n  value: é😀\n", "- key: /form/2\n"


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
    assert list(map(json.loads, exported.read_bytes().splitlines())) == list(records(count))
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
    JSON_LINES.encode(), JSON_LINES.encode("utf-8-sig"), JSON_LINES.encode("utf-16"), "".join(YAML).encode("utf-16-be"),
    "---\n".join([*YAML, ""]).encode(), "".join(["\n", *YAML]).replace("\n", "\n  ").encode(),
], ids=["json", "json-utf-8-sig", "json-utf-16", "yaml-utf-16-be", "yaml-documents", "yaml-indented"])
def test_import_reads_every_record(server, text):
    server.client.fill([(b"/form/1", "é😀".encode()), (b"/form/2", b"")])
    assert server.ctl("import", "-", input=text, text=False).stdout == b"0 created, 0 changed, 2 the same\n"


@pytest.mark.parametrize("text", [
    b"- key: a\n  key: b", b"- - key: a\n- key: b", b"- key: a\n  value: null", b'{"key":""}', b'{"key":"a","key_base64":"Yg=="}',
    JSON_LINES.encode("utf-16") + b"x",
], ids=["key-twice", "nested", "null", "empty-key", "two-forms", "half-a-character"])
def test_import_refuses_a_doubtful_file(server, text):
    server.ctl("import", "-", input=text, text=False, status=3)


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
