"""etcdctl du: on our members, on an original etcd, through a proxy and on a snapshot."""
import base64
import collections
import json
import random

import pytest
from harness import users
from harness.options import each_seed
from harness.programs import ETCD35, OURS, run


def du(member, *words):
    return json.loads(member.ctl("du", "-w", "json", *words).stdout)


def sums(report, name="bytes"):
    return {row["prefix"]: row[name] for row in report["prefixes"] if row[name]}


def fill(member, seed):
    """Returns the revision after the first half of the writes."""
    rng = random.Random(seed)

    def write(count):
        member.client.fill(("".join(f"/{rng.choice(['a', 'b', 'a.b', 'é'])}" for _ in range(rng.randint(1, 4))).encode(),
                            bytes(rng.choice([0, 10, 3000]))) for _ in range(count))
        return member.client.revision()
    middle = write(150)
    member.client.delete(b"/b/a", range_end=b"/b/b")
    write(150)
    return middle


def exported_sums(member, depth, *flags):
    found = collections.Counter()
    for record in map(json.loads, member.ctl("export", *flags).stdout.splitlines()):
        value = record["value"].encode() if "value" in record else base64.b64decode(record["value_base64"])
        found["".join(f"/{part}" for part in record["key"].split("/")[1:-1][:depth]) + "/"] += len(record["key"].encode() + value)
    return {prefix.removesuffix("/") if prefix == "/" else prefix: size for prefix, size in found.items()}


@each_seed(1)
@pytest.mark.parametrize("release", [OURS, ETCD35])
def test_the_sums_are_those_of_an_export(sandbox, release, seed):
    member = sandbox.member(release=release).start()
    middle = fill(member, seed)
    for depth in 1, 3:
        report = du(member, f"--depth={depth}", "--limit=0", f"--since={middle}")
        now, before = exported_sums(member, depth), exported_sums(member, depth, f"--rev={middle}")
        assert sums(report) == now
        assert sums(report, "growth") == {prefix: growth for prefix in now | before if (growth := now.get(prefix, 0) - before.get(prefix, 0))}
    assert sums(du(member, "--depth=3", "--limit=0", f"--rev={middle}")) == before
    short = du(member, "--limit=2")
    assert sum(sums(short).values()) + short["smaller"]["bytes"] == short["total"]["bytes"] == sum(now.values())
    assert ("history_bytes" in short["total"]) == (release is OURS)
    # The snapshot of any etcd tells its history.
    member.ctl("snapshot", "save", sandbox.path("snapshot"))
    stored = json.loads(run(OURS.etcdctl, "du", "--from", sandbox.path("snapshot"), "--depth=3", "--limit=0", "-w", "json").stdout)
    assert sums(stored) == now
    assert stored["total"]["history_versions"] > 150


@pytest.mark.quick
def test_the_largest_comes_first_and_a_compaction_frees_history(member):
    member.client.fill([(b"/app/cache/%d" % i, bytes(1000)) for i in range(5)] + [(b"/app/log", bytes(992))] * 9)
    member.client.put(b"/gone/\x1b[2J", bytes(500))
    revision = member.client.delete(b"/gone/\x1b[2J").header.revision
    lines = [line.split() for line in member.ctl("du").stdout.splitlines()]
    assert lines[1] == ["1.0", "kB", "8.0", "kB", "+1.0", "kB", "1", "61.7%", "/app/", "(the", "rest)"]
    assert lines[2][-1] == "/app/cache/"
    assert member.ctl("du", "/gone").stdout.endswith('"/gone/\\x1b[2J" (deleted)\n')
    member.client.compact(revision)
    assert du(member)["total"]["history_bytes"] == len(b"/gone/\x1b[2J")  # the deletion stays until the next one
    member.client.compact(member.client.put(b"k").header.revision)
    assert du(member)["total"]["history_bytes"] == 0
    assert "compacted" in member.ctl("du", f"--since={revision}", status=1).stderr


def test_growth_is_counted_from_a_time(member):
    revision = member.client.put(b"/a/1", b"x").header.revision
    report = du(member, "--since=0s")
    assert (report["since"], report["total"]["growth"]) == (revision, 0)


def test_a_snapshot_takes_a_revision_for_the_growth_and_says_so(server):
    since = server.client.put(b"/a/1", b"v").header.revision
    server.client.put(b"/a/2", b"vv")
    path = server.sandbox.path("growth.db")
    server.ctl("snapshot", "save", path)
    refusal = run(OURS.etcdctl, "du", "--from", path, "--since=1h", status=1).stderr
    assert "--since: " in refusal and "give a revision instead" in refusal
    assert sums(json.loads(run(OURS.etcdctl, "du", "--from", path, f"--since={since}", "-wjson").stdout), "growth") == {"/a/": 6}


def test_other_separators_and_wrong_flags(server):
    server.client.fill([(b"user:1:name", b"x"), (b"user:2:name", b"x"), (b"job:1", b"")])
    assert sums(du(server, "--separator=:", "--depth=1")) == {"user:": 24, "job:": 5}
    assert du(server, "nothing")["total"]["keys"] == 0
    assert "leave out the *" in server.ctl("du", "user:*").stderr and "du --from FILE" in server.ctl("du", server.db).stderr
    assert "--since must be" in server.ctl("du", "--rev=1", "--since=2", status=128).stderr
    for flag in "--since=-1", "--since=soon", "--depth=33", "--limit=-1", "--separator=::":
        assert flag.split("=")[0] in server.ctl("du", flag, status=128).stderr


def test_a_user_and_a_proxy_see_only_their_keys(sandbox):
    member = sandbox.member("--bcrypt-cost=4").start()
    member.client.fill([(b"/mine/a/1", b"x"), (b"/theirs/a/1", b"x")])
    proxy = sandbox.proxy([member.endpoint], "--namespace=/mine").start()
    assert sums(du(proxy)).keys() == {"/a/"}
    for words in ("user add ann:pw", "role add own", "role grant-permission own read /mine/ --prefix", "user grant-role ann own"):
        member.ctl(*words.split())
    users.enable(member).close()
    assert sums(du(member, "--user=ann:pw", "/mine/")).keys() == {"/mine/a/"}
    member.ctl("role", "grant-permission", "own", "read", "/", "--user=root:rootpw")  # the key "/" is not the prefix
    assert users.as_user(member, "ann", "pw").call("cetcdpb.Space/Usage", {1: b"/"}).status == users.DENIED
    assert sums(du(member, "--user=ann:pw", "/")).keys() == {"/mine/a/"}
    assert "ann may read / (that key only) and /mine/" in member.ctl("du", "/theirs/", "--user=ann:pw", status=1).stderr


def test_deleted_prefixes_beyond_the_limit_keep_their_growth_on_an_original(sandbox):
    member = sandbox.member(release=ETCD35).start()
    member.client.fill([(b"/kept/a", b"v"), (b"/gone/a", b"v")])
    since = member.client.revision()
    member.client.delete(b"/gone/a")
    rows = member.ctl("du", "--depth=1", "--limit=1", f"--since={since}").stdout.splitlines()
    assert "-8 B" in rows[2] and rows[2].endswith("(smaller ones)")
