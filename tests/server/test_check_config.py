"""`etcd --check-config` agrees with a real start, and reads environment files as systemd does."""
import ctypes
import glob
import itertools
import random
import re

import pytest
from harness.options import first_seed, scale
from harness.programs import OURS, run
from harness.waiting import wait_for

# The errors that settings.md lists as mistakes with which a member may start.
STRICTER = "it counts bytes|no room|is not valid for|lacks the usage|would refuse|crl-file"
# These make a member ask others, print something, or run a program.
LEFT_OUT = re.compile("discovery|tracing|version$|help|check-config|env-file|config-file|initial-cluster-state|mlock")
PATH_FLAGS = "--log-outputs", "--audit-log-path", "--backup-dir", "--wal-dir", "--data-dir"


def usual_mistakes(member, certificates):
    own, other, pair = member.peer_url, f"http://127.0.0.1:{member.sandbox.port()}", certificates.server
    name, secure = member.name, own.replace("http", "https")
    return [
        [f"--initial-cluster={text}" for text in (f"{name}={other}", f"x={own}", f"{name}={secure}", f"{name}={own},x={own}",
                                                  f"{name}={own},x={other},y={other}", f"{name}={own},x={other}", f"{name}={own},", own)],
        [f"--listen-{kind}-urls={url}" for kind in ("peer", "client", "client-http", "metrics")
         for url in (own, other, secure, f"{other},{other}", own.replace("127.0.0.1", "0.0.0.0"), "http://192.0.2.77:1",
                     "unix://socket:1", "unix:///no/such/socket", "http://127.0.0.1:0")],
        [f"{flag}={path}" for flag in PATH_FLAGS for path in ("new", "new/deep/er", "file", "file/below", ".", "stdout")],
        ["--log-outputs=default,stderr", "--enable-log-rotation", "--enable-log-rotation --log-outputs=new/log", "--socket-reuse-port",
         "--audit-log-path=audit --audit-log-events=all", "--audit-log-path=audit --audit-log-rotation-config-json={", "--auth-token=jwt"],
        [f"--listen-peer-urls={secure} {more}" for more in (
            "--peer-auto-tls", "--peer-auto-tls --self-signed-cert-validity=0", "--peer-auto-tls --peer-trusted-ca-file=file",
            f"--peer-cert-file={pair.certificate}", f"--peer-cert-file={pair.certificate} --peer-key-file={pair.key}",
            "--peer-auto-tls --peer-cert-allowed-cn=a --peer-cert-allowed-hostname=b")]]


def starts(member, flags, folder):
    """It has started once it says so, in whatever log it has."""
    def has_served():
        logs = [member.log_path, *(folder / name for name in ("new", "new/deep/er", "new/log", "file"))]
        return any(b"now serving peer" in path.read_bytes() for path in logs if path.is_file())

    member.spawn(*flags, cwd=folder)
    wait_for(f"a start with {flags}", lambda: member.process.poll() is not None or has_served())
    member.kill()
    return has_served()


def assert_agreement(member, configurations):
    differences, verdicts = [], set()
    for number, flags in enumerate(configurations):
        folder = member.sandbox.path(f"try{number}")
        folder.mkdir()
        (folder / "file").touch()
        member.data = folder / "data"
        member.log_path.write_text("")
        check = run(*member.command(*flags), "--check-config", cwd=folder, status=None)
        assert [path.name for path in folder.iterdir()] == ["file"], flags
        verdicts.add(has_started := starts(member, flags, folder))
        if has_started != (check.returncode == 0) and not (has_started and re.search(STRICTER, check.stderr)):
            differences.append((flags, check.stderr[-200:] if has_started else member.log()[-200:]))
        run("rm", "-r", folder)
    assert not differences, "\n".join(map(str, differences))
    assert verdicts == {False, True}


def test_the_check_agrees_with_the_start(sandbox, certificates):
    rng = random.Random(first_seed())
    names = [name for name in re.findall(r"^ +(--[a-z0-9-]+)", run(OURS.etcd, "--help").stdout, re.M) if not LEFT_OUT.search(name)]
    member = sandbox.member("--wal-zero-fill=false")
    mistakes = usual_mistakes(member, certificates)
    mistakes += [[f"{name}={value}" for name in names if name != "--log-outputs" for value in ("0", "1", "5000", "10s", "true", "file")]] * 3
    assert_agreement(member, (" ".join(rng.choice(rng.choice(mistakes)) for _ in range(rng.choice((1, 1, 2, 3)))).split()
                              for _ in range(scale(80, in_soak=500))))


def test_the_check_sees_paths_that_collide(sandbox):
    assert_agreement(sandbox.member("--wal-zero-fill=false"),
                     ([f"{one}=new", f"{other}={path}"] for one, other in itertools.permutations(PATH_FLAGS, 2) for path in ("new", "new/deep/er")))


def check_file(file):
    return run(OURS.etcd, "--check-config", "--env-file", file, "--listen-peer-urls=http://127.0.0.1:0", cwd=file.parent, status=None)


def checked_name(file):
    """Is empty if the check fails."""
    return check_file(file).stdout.removeprefix("The configuration of ").partition(", with its data")[0]


BOM = "\ufeff".encode()


@pytest.mark.parametrize(("text", "name"), [
    (b"## Settings\n# ETCD_NAME=a\n", "default"), (b"", "default"), (BOM + b"# ETCD_NAME='b'\nETCD_NAME=a", "a"),
    (b'ETCD_NAME="a\\b\\$"', "a\\b$"), (b"ETCD_NAME='a' \"b\"c\\\nd", "abcd"), (b"# M\xfcller\nETCD_NAME=a", "a"),
    (b"# old \\\\\nETCD_NAME=a", "a"), (b"# old \\\r\nETCD_NAME=a", "a"), (b"# old \\\n  # older\nETCD_NAME=a", "a"),
    (b"DAEMON_ARGS='--name=a\\'", "a")])
def test_environment_files(tmp_path, text, name):
    (tmp_path / "etcd").write_bytes(text)
    assert checked_name(tmp_path / "etcd") == name


@pytest.mark.parametrize(("text", "said"), [
    (b"# old \\\nETCD_NAME=a", "line 1: .*before version 254"), (b"A=1\n; old \\\n\t ETCD_NAME=a", "line 2: .*before version 254"),
    (b"# old \\\rETCD_NAME=a", "before version 254"), (b"ETCD_NAME=a\nOWNER=M\xfcller", "line 2: .*UTF-8"),
    (b"A=\xed\xa0\x80", "UTF-8"), ("A=\uffff".encode(), "UTF-8"), (b"ETCD_NAME=a\n\0", "zero byte"),
    ("ETCD_NAME=a".encode("utf-16"), "zero byte"), (b"A=1\n2B=1", "line 2: .*ignores"), (BOM + b"ETCD_NAME=a", "byte order mark"),
    (BOM + b"# A='\nETCD_NAME=a", "byte order mark"), (BOM + b"# A=\xfc\nETCD_NAME=a", "byte order mark"),
    pytest.param(b"A=" + b"x" * 140000, "shorten", id="long"), pytest.param(b"A=1\n" * 5000, "too many", id="many")])
def test_environment_files_that_some_systemd_misreads(tmp_path, text, said):
    (tmp_path / "etcd").write_bytes(text)
    done = check_file(tmp_path / "etcd")
    assert done.returncode == 1
    assert re.search(said, done.stderr)


def draw_environment_file(rng):
    pieces = [*(bytes([byte]) for byte in b"aabb  \"'\\$#=;"), b'"a"', b"\\\n", b"\\\r\n", "\xfc".encode()]
    rare_pieces = [b"\xfc", b"\0", b"\r", "\ufdd0".encode()]
    beginnings = [b"ETCD_NAME=", b"ETCD_NAME=", b" ETCD_NAME = ", b"OTHER=", b"#", b" ;", b"# A="]

    def line():
        middle = [rng.choice(rare_pieces if rng.random() < 0.03 else pieces) for _ in range(rng.randrange(5))]
        return rng.choice(beginnings) + b"".join(middle) + rng.choice((b"z\n", b"z\n", b"z\r\n", b"\\\n"))
    return (BOM if rng.random() < 0.2 else b"") + b"".join(line() for _ in range(rng.randint(1, 3)))


@pytest.mark.soak
def test_systemd_reads_the_same_value(tmp_path):
    libraries = glob.glob("/usr/lib/*/systemd/libsystemd-shared-*.so") or pytest.skip("systemd is not installed")
    systemd, rng, file, compared = ctypes.CDLL(libraries[0]), random.Random(first_seed()), tmp_path / "etcd", 0
    for _ in range(1000):
        file.write_bytes(text := draw_environment_file(rng))
        if not (ours := checked_name(file)):
            continue
        items = ctypes.POINTER(ctypes.c_char_p)()
        assert systemd.load_env_file(None, bytes(file), ctypes.byref(items)) == 0, text
        variables = dict(item.decode().split("=", 1) for item in itertools.takewhile(bool, items)) if items else {}
        if (theirs := variables.get("ETCD_NAME") or "default").isprintable():  # an empty variable counts as unset
            assert ours == theirs, text
            compared += 1
    assert compared > 200
