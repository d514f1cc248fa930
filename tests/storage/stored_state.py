"""What the tests of storage share: data to store, what must be left of it, and the tools for a member's files."""
import contextlib
import fcntl
import json
import random
import signal

from harness.client import put_op, range_op, rpc
from harness.load import Writer
from harness.programs import built, run
from harness.waiting import LIMIT, wait_for

LONG_TTL = 50000
KEYS = [b"key/%02d" % number for number in range(30)] + [b"bin/\0\xff\x80", b"\xff"]


def write_some(client, generator=None, label=b"value", steps=60, compact=True):
    """Writes a little of everything. It ends with writes after the compaction, so that HashKV is not a cached one."""
    generator = generator or random.Random(1)
    leases = [client.grant(LONG_TTL).ID for _ in range(3)]
    for step in range(steps):
        key, other = generator.sample(KEYS, 2)
        what = generator.random()
        if what < 0.6:
            lease = generator.choice(leases) if generator.random() < 0.2 else 0
            client.put(key, b"%s/%d" % (label, step) * generator.choice((1, 1, 20, 500)), lease=lease)
        elif what < 0.75:
            client.delete(key)
        elif what < 0.8:
            client.delete(b"key/1", range_end=b"key/2")
        else:
            client.txn(compare=[rpc.Compare(result=rpc.Compare.EQUAL, target=rpc.Compare.VERSION, key=key, version=0)],
                       success=[put_op(key, label), rpc.RequestOp(request_delete_range=rpc.DeleteRangeRequest(key=other))],
                       failure=[put_op(other, label, prev_kv=True), range_op(key)])
    client.revoke(leases.pop())
    if compact:
        client.compact(max(1, client.revision() - generator.randrange(5)))
    for number, key in enumerate(KEYS[:10]):  # our log notes sectors of zeros in a field that etcd must skip
        client.put(key, b"after " + label + bytes(200 * number))


class PatientWriter(Writer):
    """Waits for each answer, so that `unknown` counts only the puts that the member has failed."""

    def act(self, client):
        client.timeout = LIMIT
        super().act(client)


def _lease(client, lease):
    answer = client.time_to_live(ID=lease, keys=True)
    assert answer.TTL > LONG_TTL // 2, f"lease {lease} has {answer.TTL} s left of {answer.grantedTTL}"
    return answer.grantedTTL, sorted(answer.keys)


def contents(client):
    """Everything that a snapshot carries to another cluster."""
    everything = client.everything()
    revision = everything.header.revision
    compacted = client.hash_kv(revision).compact_revision
    return {
        "revision": revision,
        "keys": list(everything.kvs),
        "compacted": compacted,
        "hashes": [client.hash_kv(one).hash for one in range(max(compacted + 1, 1, revision - 20), revision + 1)],
        "history": client.events(max(compacted, 0) + 1, revision),
        "leases": {lease: _lease(client, lease) for lease in client.leases()},
    }


def state(client):
    """Everything that a data directory keeps."""
    answer = client.member_list_()
    return {**contents(client), "cluster": answer.header.cluster_id, "member": answer.header.member_id,
            "members": list(answer.members)}


def file_tool(release):
    """The program for snapshot files: before 3.5 there was no etcdutl."""
    return release.etcdutl if release.etcdutl.exists() else release.etcdctl


def restore(file, member, *flags, by=None):
    """Gives a member its data directory, with the tool of its own release or of another."""
    run(file_tool(by or member.release), "snapshot", "restore", file, f"--data-dir={member.data}", f"--name={member.name}",
        f"--initial-cluster={member.initial_cluster or f'{member.name}={member.peer_url}'}",
        f"--initial-advertise-peer-urls={member.peer_url}", *flags)
    return member


def snapshot_status(release, file):
    return json.loads(run(file_tool(release), "snapshot", "status", file, "-w", "json").stdout)


def endpoint_status(member):
    """It has the fields that python3-etcd3 does not know."""
    return json.loads(member.ctl("endpoint", "status", "-w", "json").stdout)[0]["Status"]


def wait_for_storage_version(member, version):
    wait_for(f"the storage version is {version}", lambda: endpoint_status(member).get("storageVersion") == version, pause=0.1)


def segments(member):
    return sorted(member.data.glob("member/wal/*.wal"))


def snap_files(member):
    return sorted(member.data.glob("member/snap/*.snap"))


def bolt_tool(*words):
    return run(built("tests/bolt/bolt_tool"), *words).stdout


@contextlib.contextmanager
def lease_on(path, kind):
    """A lease (fcntl(2)) makes another's open() wait, like a file server that does not answer."""
    with open(path, "rb" if kind == fcntl.F_RDLCK else "wb") as held:
        fcntl.fcntl(held, fcntl.F_SETSIG, signal.SIGURG)  # it announces that somebody waits; SIGIO would end the test
        fcntl.fcntl(held, fcntl.F_SETLEASE, kind)
        yield held
