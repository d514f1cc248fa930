"""Whatever others have stored or sent stays text on a terminal, in every command and view. Files are private, and secrets masked."""
import base64
import gzip
import json
import os
import random
import re
import socket
import tarfile

import pytest
from harness.kubernetes import PASSWORD, metadata, secret, tells, wrapped
from harness.manuals import usages_of
from harness.options import each_seed
from harness.programs import OURS, SOURCE, run
from harness.terminal import CLEAR, DOWN, ENTER, ESCAPE
from harness.waiting import wait_for

MARK = "Zq"
OBEYED = ["\x1b[2J", "\x1b]0;x\x07", "\x9b2J", "\x85", "\x90", "\x7f", "\x07", "\x0e", "\u202e", "\u2066", "\u200f", "\u061c", "\u2028"]
LEAK = re.compile(b"|".join(re.escape(sign) + MARK.encode() for sign in [*map(str.encode, OBEYED), b"\x9b"]))
PROMPT = re.escape("\x1b[?2004h")  # readline asks for bracketed pastes before each
# These would end the session's cluster, wait for ever, or start an editor.
NOT_RUN = ("auth", "backup follow", "check", "completion", "downgrade", "edit", "elect", "lease keep-alive", "lock", "make-mirror", "member re",
           "member add", "snapshot", "txn", "watch", "import", "put", "user add", "user passwd")


def hostile(rng):
    return MARK + "".join(sign + MARK for sign in rng.sample(OBEYED, len(OBEYED)))


def plant(sandbox, rng):
    """A member in which every text that others can choose is hostile. Returns it and such a text."""
    text = hostile(rng)
    member = sandbox.member(f"--backup-dir={sandbox.path('backups')}", "--host-whitelist=127.0.0.1", "--warning-apply-duration=1ns",
                            f"--audit-log-path={sandbox.path('audit')}")
    member.start(f"--name={text}", f"--initial-cluster={text}={member.peer_url}")
    lease = member.client.grant(600).ID
    for key, value in (text, text), (f"/{text}/a", json.dumps({text: text}, ensure_ascii=False)), (f"/{text}/b", f"{text}: {text}\nb: 1\n"):
        member.client.put(key.encode(), b"old\x9b" + MARK.encode())
        member.client.put(key.encode(), value.encode(), lease=lease)
    for words in ("user", "add", text, "--no-password"), ("role", "add", text), ("user", "grant-role", text, text), \
                 ("role", "grant-permission", text, "read", text):
        member.ctl(*words)
    sent = f"{MARK}\x9b2J{MARK}\u202e{MARK}".encode() + b"\x9b" + MARK.encode()
    for host in sent, b"127.0.0.1":
        with socket.create_connection((member.host, member.port)) as line:
            line.sendall(b"POST /v3/kv/put HTTP/1.1\r\nHost: %s\r\nUser-Agent: %s\r\nContent-Length: 14\r\n\r\n{\"key\":\"YQ==\"}" % (host, sent))
            line.recv(999)
    return member, text


def assert_is_harmless(raw):
    leak = LEAK.search(raw)
    assert leak is None, raw[max(0, leak.start() - 200):leak.end() + 50]
    assert MARK.encode() in raw


def commands_of_etcdctl():
    names = list(usages_of(OURS.etcdctl))
    assert "diagnose" in names and "user list" in names
    return [name for name in names if not name.startswith(NOT_RUN)]


@each_seed(1)
def test_every_command_of_the_shell_shows_text(sandbox, terminal, seed):
    rng = random.Random(seed)
    member, text = plant(sandbox, rng)
    quoted = "".join(f"\\x{byte:02x}" for byte in text.encode())
    looks = [name for name in commands_of_etcdctl() if not re.search(r"del|revoke|compaction|kill|mv|bundle|context", name)]
    lines = [f"{name} {words} -w {rng.choice(['simple', 'table', 'fields', 'json'])}" for name in looks for words in ("", f'"{quoted}"')]
    lines += [f"get '' --prefix -w {form}" for form in ("simple", "table", "fields", "json")] + [f'\\history "{quoted}"']
    shell = terminal(OURS.etcdctl, "--endpoints", member.address, width=200, height=50, PAGER="cat")
    for line in lines:
        shell.expect(PROMPT)
        shell.child.send(line + ENTER)
    shell.expect(PROMPT)
    assert_is_harmless(shell.raw)


@each_seed(1)
def test_our_own_one_shot_commands_and_the_log_show_text(sandbox, terminal, seed):
    member, text = plant(sandbox, random.Random(seed))
    ctl = f"{OURS.etcdctl} --endpoints={member.address}"
    lines = [f"{ctl} {words} -w {form}" for form in ("simple", "json")
             for words in ("diagnose", "du /", "client list", "client requests", "slowlog", "export /", 'diff / "$1"', "get / --prefix --decode")]
    lines += [f"{ctl} get / --prefix -w json --readable", f"{ctl} bundle {sandbox.path('bundle')}"]
    lines += [f'{ctl} --from "$1" get a', f'{ctl} "$1"', f"{OURS.etcdtop} --endpoints={member.address} --once -d 100ms -o json",
              f"{OURS.etcdtop} --endpoints={member.address} --once -d 100ms", f'{OURS.etcdtop} --from "$1"', f'{OURS.etcdtop} "--$1"']
    online = terminal("/bin/sh", "-c", "; ".join(lines), "sh", text, width=200)
    online.ended()
    member.stop()
    offline = terminal("/bin/sh", "-c", "; ".join(f"{OURS.etcdutl} {words}" for words in (
        f"log {member.data}", f"doctor {member.data}", f"rescue {member.data} -o {sandbox.path('new')}", 'doctor "$1"')), "sh", text)
    offline.ended()
    unpacked = run("tar", "-xOf", sandbox.path("bundle"), text=False).stdout
    for raw in online.raw, offline.raw, member.log_path.read_bytes(), sandbox.path("audit").read_bytes(), unpacked:
        assert_is_harmless(raw)


@each_seed(1)
def test_every_view_shows_text(sandbox, terminal, seed):
    member, _ = plant(sandbox, random.Random(seed))
    sources = "".join(path.read_text() for path in (SOURCE / "tui/views").glob("*.c"))
    names = re.findall(r'struct view_type \w+ = \{\s*\.name = "(\w+)"', sources)
    assert "keys" in names
    top = terminal(OURS.etcdtop, "--endpoints", member.address, "-d", "500ms", width=200, height=50, XDG_CONFIG_HOME=sandbox.folder)
    top.settle_limit = 0.2
    top.wait(MARK)
    for name in [*names, "watch --prefix / --rev=2"]:
        top.send(":", CLEAR, name, ENTER).pump(0.3)
        top.send(ENTER, DOWN, ENTER, ESCAPE, ESCAPE, ESCAPE)
    # A terminal may get a mark of direction apart from the letters beside it.
    assert [sign for sign in OBEYED if not sign.isascii() and sign.encode() in top.raw] == []
    assert_is_harmless(top.raw)


@pytest.mark.quick
def test_files_with_data_are_for_their_owner_alone(sandbox, member, terminal):
    (folder := sandbox.path("made")).mkdir()
    member.client.put(b"key", b"value")
    before = os.umask(0)
    try:
        member.ctl(input="get key > a\nget key >> b\nexport key -o c\nsnapshot save d\nbundle e\n", cwd=folder)
        terminal(OURS.etcdtop, "--endpoints", member.address, f"--record={folder}/f").wait("HEALTHY")
        run(OURS.etcdutl, "snapshot", "restore", "d", "--data-dir=g", cwd=folder)
    finally:
        os.umask(before)
    assert {path.name: path.stat().st_mode & 0o077 for path in folder.iterdir()} == dict.fromkeys("abcdefg", 0)


@pytest.mark.quick
def test_a_member_makes_its_files_private_but_leaves_a_group_its_access(sandbox):
    log, audit, backups = (sandbox.path(name) for name in ("own.log", "audit.log", "backups"))
    member = sandbox.member(f"--log-outputs=stderr,{log}", f"--audit-log-path={audit}", f"--backup-dir={backups}").start()
    wait_for("there is a backup", lambda: list(backups.glob("*.db")))
    member.stop()
    assert log.stat().st_mode & 0o077 == 0
    (rotated := sandbox.path("audit-2026-01-02T15-04-05.000.log")).touch()
    wide = [log, audit, rotated, member.data / "member", member.db, *member.data.glob("member/wal/*.wal"), *backups.glob("*.db")]
    for path in wide:
        path.chmod(0o755)
    (for_group := member.data / "member/snap").chmod(0o750)
    run(*member.command("--check-config"))
    assert {path.stat().st_mode & 0o777 for path in wide} == {0o755}
    member.start()
    wait_for("they are private", lambda: not any(path.stat().st_mode & 0o077 for path in wide))
    assert for_group.stat().st_mode & 0o777 == 0o750


@pytest.mark.quick
@pytest.mark.parametrize("flags", [["--log-outputs=/dev/stderr"], ["--log-outputs=/proc/self/fd/2", "--enable-log-rotation"]])
def test_a_member_leaves_the_mode_of_the_file_that_its_supervisor_has_opened(sandbox, flags):
    member, log = sandbox.member(*flags), sandbox.path("supervisor.log")
    log.touch()
    log.chmod(0o644)
    member.wrapper = ["sh", "-c", f'exec "$@" 2>>{log}', "sh"]
    member.start().stop()
    assert log.stat().st_size > 0 and log.stat().st_mode & 0o777 == 0o644


def test_pages_without_a_login_name_no_keys_or_clients(sandbox):
    member = sandbox.member("--enable-pprof", f"--audit-log-path={sandbox.path('audit')}", "--audit-log-prefixes=/hidden/")
    member.start("--audit-log-exclude-prefixes", "/hidden/too/")
    for page in "/debug/vars", "/debug/pprof/cmdline":
        assert "--audit-log-prefixes=***" in member.http(page).text and "hidden" not in member.http(page).text


def test_no_password_of_a_command_line_or_a_variable_is_told(sandbox):
    variables = {name: f"a {PASSWORD}" for name in ("ETCD_ROOT_PASSWORD", "ETCD_PASS", "ETCD_S3_SECRET_KEY")}
    member = sandbox.member("--enable-pprof", env=variables | {"ETCD_DISCOVERY_PROXY": f"http://me:{PASSWORD}@127.0.0.1:1"})
    member.start("--discovery-password", PASSWORD, f"--discovery-password={PASSWORD}")
    told = [member.log(), str(member.http("/debug/vars")), str(member.http("/debug/pprof/cmdline"))]
    told.append(member.ctl("--debug", f"--user=root:{PASSWORD}", "bundle", sandbox.path("b.tgz"), env={"ETCDCTL_PASSWD": PASSWORD}).stderr)
    with tarfile.open(sandbox.path("b.tgz")) as bundle:
        recorders = [base64.b64decode(bundle.extractfile(file).read()) for file in bundle if file.name.endswith(".base64")]
        told.append("".join(bundle.extractfile(file).read().decode() for file in bundle) + str(recorders))
    assert [("***" in text, tells(text)) for text in told] == [(True, False)] * len(told)


@each_seed(1)
def test_a_secret_is_masked_however_objects_wrap_it(member, seed):
    rng = random.Random(seed)
    manifest = f"apiVersion: v1\nkind: Secret\nmetadata:\n  name: x\nstringData:\n  password: {PASSWORD}\n".encode()
    harmless = manifest.replace(b"Secret", b"Other")

    def in_base64(inner):
        return base64.b64encode(rng.choice([inner, gzip.compress(inner)])).decode()
    wrappers = [lambda inner: wrapped("v1", "ConfigMap", {1: metadata("m"), 3: [{1: "m", 2: rng.choice([inner, gzip.compress(inner)])}]}),
                lambda inner: wrapped("v1", "ConfigMap", {1: metadata("m"), 2: [{1: "release", 2: in_base64(inner)}]}),
                lambda inner: json.dumps({"apiVersion": "x/v1", "kind": "Y", "metadata": {}, "spec": ["a\n" + in_base64(inner)]}).encode(),
                lambda inner: f"apiVersion: v1\nkind: ConfigMap\nbinaryData:\n  m: {in_base64(inner)}\n".encode()]
    for number in range(60):
        value = harmless if number % 3 == 0 else rng.choice([manifest, secret()])
        for _ in range(rng.randint(1, 3)):
            value = rng.choice(wrappers)(value)
        member.client.put(b"/%02d" % number, value)
    shown = re.split(r"^/\d\d\b", member.ctl("get", "/", "--prefix", "--decode").stdout, flags=re.M)[1:]
    assert ["masked" in text for text in shown] == [number % 3 != 0 for number in range(60)]
