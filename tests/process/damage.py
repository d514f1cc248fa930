#!/usr/bin/python3
"""Damages files of a data directory: the server must name the file and position, refuse to start, and change
nothing.

The test flips bits in the WAL, database and snapshots of a stopped member, and truncates them. Only damage
that a power failure can cause may be repaired. etcdutl must refuse damaged files in the same way.
"""
import sys

sys.dont_write_bytecode = True

import hashlib
import os
import shutil
import subprocess
import struct

import etcd
from clusters import wait_for
from etcd import expect

OUR_DIRECTORY = os.path.dirname(etcd.OURS)
LIMIT = 60
KEYS = 150


def contents(data):
    """The digest of every file."""
    found = {}
    for directory, _, names in os.walk(data):
        for name in names:
            path = os.path.join(directory, name)
            with open(path, "rb") as file:
                found[os.path.relpath(path, data)] = hashlib.sha256(file.read()).hexdigest()
    return found


def flip(path, offset, bits=1):
    with open(path, "r+b") as file:
        file.seek(offset)
        byte = file.read(1)[0]
        file.seek(offset)
        file.write(bytes([byte ^ bits]))


def flip_value(path, key):
    """Flips a bit of the key's value in every page that contains it, since some pages may be old."""
    with open(path, "rb") as file:
        data = file.read()
    at = data.find(key)
    expect(at >= 0, f"{key} is not in {path}")
    while at >= 0:
        flip(path, at + 100)
        at = data.find(key, at + 1)


def wipe(path, offset, size):
    with open(path, "r+b") as file:
        file.seek(offset)
        file.write(bytes(size))


def records(path):
    """(offset, frame size) of each record in a WAL file."""
    with open(path, "rb") as file:
        data = file.read()
    found, offset = [], 0
    while offset + 8 <= len(data):
        size, = struct.unpack_from("<Q", data, offset)
        if size == 0:
            break
        body = size & (1 << 56) - 1
        padding = size >> 56 & 7 if size >> 63 else 0
        found.append((offset, 8 + body + padding))
        offset += 8 + body + padding
    return found


def newest(directory, ending):
    return os.path.join(directory, max(name for name in os.listdir(directory) if name.endswith(ending)))


def be_like(server, template):
    server.name, server.peer_port = template.name, template.peer_port
    server.port, server.endpoint = template.port, template.endpoint


def refused(scratch, template, what, damage, *words, flags=()):
    """The server must not start on a damaged copy. It must say `words` and change nothing."""
    server = scratch.server(what.replace(" ", "-"))
    be_like(server, template)
    shutil.copytree(template.data, server.data)
    damage(server.data)
    for leftover in ("wal/0.tmp", "snap/tmp123", "snap/db.tmp.4", "snap/0000000000000001.snap.db"):
        write(os.path.join(server.data, "member", leftover), b"a start that succeeds removes this")
    before = contents(server.data)
    server.spawn(flags)
    try:
        code = server.process.wait(LIMIT)
    except subprocess.TimeoutExpired:
        raise etcd.Failure(f"{what}: the server runs on it:\n{server.log_tail()}") from None
    server.process = None
    server.check_log()
    said = server.log_tail()
    expect(code == 1, f"{what}: exit {code}\n{said}")
    for word in words:
        expect(word in said, f"{what}: no '{word}' in\n{said}")
    after = contents(server.data)
    changed = [name for name in before | after if before.get(name) != after.get(name)]
    expect(not changed, f"{what}: changed {changed}")
    shutil.rmtree(server.data)
    print(f"{what}: refused", flush=True)


def tool_refuses(reasons, *words):
    done = subprocess.run([os.path.join(OUR_DIRECTORY, "etcdutl"), *words], capture_output=True, text=True, check=False,
                          timeout=60)
    expect(done.returncode != 0 and done.returncode > 0, f"etcdutl {' '.join(words)}: exit {done.returncode}")
    expect("Sanitizer" not in done.stderr, done.stderr)
    said = done.stdout + done.stderr
    expect(any(reason in said for reason in reasons), f"etcdutl {' '.join(words)}: none of {reasons} in {said}")


def log_damage(scratch, template):
    name = os.path.basename(newest(os.path.join(template.data, "member/wal"), ".wal"))
    found = records(os.path.join(template.data, "member/wal", name))
    offset, size = found[len(found) // 2]
    path = f"member/wal/{name}"
    where = (name, f"at position: {offset}")
    refused(scratch, template, "log, a bit of an entry", lambda data: flip(os.path.join(data, path), offset + size - 12),
            "walpb: crc mismatch", *where)
    refused(scratch, template, "log, the type of a record", lambda data: flip(os.path.join(data, path), offset + 9),
            "a record that should be", name)
    refused(scratch, template, "log, a size too large", lambda data: flip(os.path.join(data, path), offset + 5),
            "wal: the size of a record is damaged", *where)
    refused(scratch, template, "log, a size that reaches over zeros", lambda data: flip(os.path.join(data, path), offset + 2),
            "wal: the size of a record is damaged", *where)
    refused(scratch, template, "log, a size of zero", lambda data: wipe(os.path.join(data, path), offset, 8),
            "wal: the size of a record is damaged", *where)
    refused(scratch, template, "log is gone", lambda data: os.remove(os.path.join(data, path)), "the database in",
            "but there is no log in", "mount it", "member/snap/db --skip-hash-check")
    # The file is truncated before the state that the database already has.
    refused(scratch, template, "log, cut short", lambda data: os.truncate(os.path.join(data, path), offset + size // 2 // 8 * 8),
            "ends at index", "but the backend holds entries up to index")
    refused(scratch, template, "log, zeros from a record to the end of its sector",
            lambda data: wipe(os.path.join(data, path), offset, 512 - offset % 512), "more was lost than a torn write",
            "check --wal-dir", "move its data directory away", "If it is the only member, keep the database")

    def repairable(data):
        flip(os.path.join(data, path), sum(found[-1]) + 4096)
        flip(newest(os.path.join(data, "member/snap"), ".snap"), 200)

    # This is noticed only when the node has been built.
    refused(scratch, template, "repairs wait for the last check", repairable, "--backup-dir",
            flags=["--backup-dir=/dev/null/backups", "--force-new-cluster"])


def refused_first_start(scratch):
    server = scratch.server("never")
    server.spawn(["--initial-cluster=other=http://127.0.0.1:1"])
    expect(server.process.wait(LIMIT) == 1, server.log_tail())
    server.process = None
    expect(not os.path.exists(server.data), "a refused first start has left a data directory")


def database_damage(scratch, template):
    path = "member/snap/db"
    size = os.path.getsize(os.path.join(template.data, path))
    refused(scratch, template, "database, both metas", lambda data: (flip(os.path.join(data, path), 16),
                                                                     flip(os.path.join(data, path), 4096 + 16)),
            "member/snap/db")
    refused(scratch, template, "database, cut in half", lambda data: os.truncate(os.path.join(data, path), 4096 * 3),
            "member/snap/db")
    refused(scratch, template, "database, text", lambda data: write(os.path.join(data, path), b"text" * 4096),
            "member/snap/db")
    refused(scratch, template, "database, wiped", lambda data: wipe(os.path.join(data, path), 8192, size - 8192),
            "member/snap/db")
    refused(scratch, template, "database, a bit of a value", lambda data: flip_value(os.path.join(data, path), b"key/077"),
            "member/snap/db: the checksum of its rows is wrong", "remove this member from the cluster")
    refused(scratch, template, "database is empty", lambda data: os.truncate(os.path.join(data, path), 0), "member/snap/db")
    refused(scratch, template, "database is gone", lambda data: os.remove(os.path.join(data, path)), "member/snap/db",
            "put it back", "If it is the only member, keep its data directory")
    damaged = scratch.path("damaged.db")
    for what, change in (("metas", lambda: (flip(damaged, 16), flip(damaged, 4096 + 16))),
                         ("cut", lambda: os.truncate(damaged, 4096 * 3)),
                         ("a value", lambda: flip_value(damaged, b"key/077")),
                         ("wiped", lambda: wipe(damaged, 8192, size - 8192))):
        shutil.copy(os.path.join(template.data, path), damaged)
        change()
        with open(damaged, "rb") as file:
            before = file.read()
        # hashkv may hash wrong values: revealing them is its purpose.
        for command in (("snapshot", "status"), ("hashkv",))[:1 if what == "a value" else 2]:
            tool_refuses((damaged, "integrity check failed"), *command, damaged)
        with open(damaged, "rb") as file:
            expect(file.read() == before, f"{what}: etcdutl has changed the file")
    print("etcdutl refuses damaged databases", flush=True)


def snapshots(server):
    return sorted(name for name in os.listdir(os.path.join(server.data, "member/snap")) if name.endswith(".snap"))


def snapshot_damage(scratch, template):
    """The WAL and the database have all the data, so the server must report the damaged file, keep it, and
    start."""
    names = snapshots(template)
    expect(len(names) > 1, f"{names}: too few snapshots to damage")
    for what, damaged in (("newest", names[-1:]), ("all", names)):
        server = scratch.server(f"{what}-damaged")
        be_like(server, template)
        shutil.copytree(template.data, server.data)
        directory = os.path.join(server.data, "member/snap")
        originals = {}
        for name in damaged:
            flip(os.path.join(directory, name), 200)
            with open(os.path.join(directory, name), "rb") as file:
                originals[name] = file.read()
        server.start()
        with etcd.Client(server) as client:
            expect(client.everything(count_only=True).count == KEYS, f"{what}: keys are missing")
        server.stop()
        with open(server.log_path, encoding="utf8") as log:
            said = log.read()
        for name, content in originals.items():
            expect(name in said, f"{what}: {name} is not named in the log")
            with open(os.path.join(directory, name + ".broken"), "rb") as file:
                expect(file.read() == content, f"{what}: {name}.broken is not what was found")
        shutil.rmtree(server.data)
        print(f"snapshot files, {what} damaged: named, kept aside, nothing is missing", flush=True)


def write(path, content):
    with open(path, "wb") as file:
        file.write(content)


def run(scratch):
    server = scratch.server("template", flags=["--snapshot-count=40"])
    server.name = "m"
    server.start()
    with etcd.Client(server) as client:
        for number in range(KEYS):
            client.put(b"key/%03d" % number, b"v" * 700)
            # A server that falls behind would make fewer snapshots.
            wait_for("a snapshot", lambda: len(snapshots(server)) >= number // 60)
    server.stop()
    refused_first_start(scratch)
    log_damage(scratch, server)
    database_damage(scratch, server)
    snapshot_damage(scratch, server)
    server.start()
    with etcd.Client(server) as client:
        expect(client.everything(count_only=True).count == KEYS, "the template itself is damaged")
    server.stop()


etcd.main(run)
