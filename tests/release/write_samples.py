#!/usr/bin/env python3
"""write_samples.py VERSION FOLDER: lets the programs in FOLDER write samples/VERSION.tar.xz, for test_release_samples.py.

Every release is told the same story, as far as it has the commands. The ports 23791 to 23793 and 23801 must be free."""
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

SAMPLES = Path(__file__).resolve().parent / "samples"
FIRST_RELEASE_WITH = {"export": "0.2.0", "backups": "0.2.0", "archive": "0.3.0", "times": "0.3.0", "fence": "0.3.0", "contexts": "0.3.0",
                      "flight": "0.5.0", "rules": "0.6.0"}
ROOT = "--user=root:rootpw"
BINARY = b"\xff\x00\x01"


def has(version, feature):
    return [*map(int, version.split("."))] >= [*map(int, FIRST_RELEASE_WITH[feature].split("."))]


class Release:
    """Runs one release's programs in the current folder."""

    def __init__(self, version, folder):
        self.version, self.folder, self.processes = version, folder, []

    def ctl(self, *words, member=1, data=b"", check=True):
        return subprocess.run([self.folder / "etcdctl", f"--endpoints=127.0.0.1:2379{member}", *words], input=data, check=check,
                              stdout=subprocess.PIPE, env={"XDG_CONFIG_HOME": os.getcwd()})

    def spawn(self, data, *flags, member=1, size=1):
        """The members of a cluster talk through socket files, so that a test on their data calls no port of its host."""
        peers = {number: f"unix://peer:{number}" if size > 1 else "http://127.0.0.1:23801" for number in range(1, size + 1)}
        client, peer = f"http://127.0.0.1:2379{member}", peers[member]
        cluster = ",".join(f"m{number}={url}" for number, url in peers.items())
        self.processes.append(subprocess.Popen([
            self.folder / "etcd", f"--name=m{member}", f"--data-dir={data}", f"--listen-client-urls={client}",
            f"--advertise-client-urls={client}", f"--listen-peer-urls={peer}", f"--initial-advertise-peer-urls={peer}",
            f"--initial-cluster={cluster}", "--bcrypt-cost=4", "--log-level=error", *flags]))
        return self.processes[-1]

    def wait_until_it_serves(self, *flags, member=1):
        wait_until(lambda: self.ctl("get", "key", *flags, member=member, check=False).returncode == 0)


def wait_until(condition, pause=0.2):
    end = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < end, "this takes too long"
        time.sleep(pause)


def end(process, how):
    process.send_signal(how)
    process.wait()


def write_keys(release):
    release.ctl("put", "/app/text", "first")
    release.ctl("put", "/app/binary", data=BINARY)
    time.sleep(4)
    Path("time-of-revision-3").write_text(f"@{time.time():.3f}")
    time.sleep(4)
    release.ctl("put", "/app/text", "Zürich")
    release.ctl("put", "/app/leased", "held", "--lease", release.ctl("lease", "grant", "1000000").stdout.split()[1])
    release.ctl("put", "/app/gone", "soon")
    release.ctl("del", "/app/gone")


def write_member(release):
    """Leaves a data directory whose last changes are only in its log, and the files that the tools write."""
    backups = ["--backup-dir=backups", "--backup-interval=1h"] if has(release.version, "backups") else []
    member = release.spawn("data", *backups)
    release.wait_until_it_serves()
    if has(release.version, "archive"):
        wait_until(lambda: any(Path("backups").rglob("*.db")))
    write_keys(release)
    for words in "role add reader", "role grant-permission reader read /app/ --prefix", "user add alice:alicepw", \
                 "user grant-role alice reader", "user add root:rootpw", "user grant-role root root":
        release.ctl(*words.split())

    release.ctl("snapshot", "save", "snapshot.db")
    for form in ("json", "yaml") if has(release.version, "export") else ():
        release.ctl("export", "/app/", f"--format={form}", f"--output=export.{form}")
    if has(release.version, "contexts"):
        release.ctl("context", "set", "sample", "--user=alice")
        release.ctl("context", "use", "sample")

    release.ctl("auth", "enable")
    if has(release.version, "rules"):
        release.ctl(ROOT, "rule", "block", "address:192.0.2.7", "--name=sample")
        release.ctl(ROOT, "config", "set", "auto-defrag-threshold=7")
    time.sleep(3)
    end(member, signal.SIGTERM)

    member = release.spawn("data", "--backend-batch-interval=1h")
    release.wait_until_it_serves(ROOT)
    release.ctl(ROOT, "put", "/app/last", "only in the log")
    end(member, signal.SIGKILL)


def write_fence(release):
    """Leaves the data directory of a follower that has come back from an older copy, and has noticed that."""
    def spawn(number):
        return release.spawn(f"m{number}", member=number, size=3)
    spawn(1), spawn(2)
    release.wait_until_it_serves()
    follower = spawn(3)
    release.wait_until_it_serves(member=3)
    end(follower, signal.SIGTERM)
    shutil.move("m3", "fenced")

    shutil.copytree("fenced", "m3")
    follower = spawn(3)
    release.wait_until_it_serves(member=3)
    release.ctl("put", "key", "lost", member=3)
    end(follower, signal.SIGKILL)
    follower = release.spawn("fenced", member=3, size=3)
    wait_until(Path("fenced/member/fenced").exists, pause=0)
    end(follower, signal.SIGKILL)
    assert Path("fenced/member/fenced").exists(), "it has healed too quickly: try again"


def main(version, folder):
    release = Release(version, Path(folder).resolve())
    with tempfile.TemporaryDirectory(prefix="sample-") as scratch:
        os.chdir(scratch)
        try:
            write_member(release)
            if has(version, "fence"):
                write_fence(release)
        finally:
            for process in release.processes:
                end(process, signal.SIGKILL)
        subprocess.run("rm -rf m1 m2 m3 peer:* fenced/member/flight */member/wal/*.tmp", shell=True, check=True)
        # tar leaves out only holes, and preallocated zeros are none.
        subprocess.run(["find", ".", "-size", "+100k", "-exec", "sh", "-c", 'cp -p --sparse=always "$0" copy && mv copy "$0"', "{}", ";"], check=True)
        subprocess.run(["tar", "--sparse", "--sort=name", "--numeric-owner", "-cJf", SAMPLES / f"{version}.tar.xz", "."], check=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
