"""A member is stopped during a mixed load. AddressSanitizer finds its leaks, and ThreadSanitizer its data races."""
import http.client
import os
import random
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness.client import Client, grpc, is_retried, put_op, range_op, rpc
from harness.options import scale
from harness.programs import installed
from harness.raw_http2 import grpc_message
from harness.waiting import holds_for, wait_for
from harness.wire import message

pytestmark = pytest.mark.hostile


def put_and_read(member, client, generator):
    key = b"k/%d" % generator.randrange(50)
    client.put(key, b"v" * generator.randrange(2000), prev_kv=True)
    client.get(key, serializable=generator.random() < 0.5)
    if generator.random() < 0.1:
        client.delete(b"k/1", range_end=b"k/2")


def transact(member, client, generator):
    key = b"k/%d" % generator.randrange(50)
    client.txn(compare=[rpc.Compare(result=rpc.Compare.GREATER, target=rpc.Compare.VERSION, key=key, version=0)],
               success=[put_op(key, b"t")], failure=[range_op(b"\0", range_end=b"\0")])


def grant_and_revoke(member, client, generator):
    lease = client.grant(generator.choice((1, 100))).ID
    client.put(b"leased/%d" % generator.randrange(9), lease=lease)
    client.keep_alive(lease)
    client.time_to_live(ID=lease, keys=True)
    client.leases()
    if generator.random() < 0.5:
        client.revoke(lease)


def watch_a_while(member, client, generator):
    creates = [rpc.WatchCreateRequest(key=b"k/", range_end=b"k0", prev_kv=True, start_revision=generator.choice((0, 0, 1)))
               for _ in range(generator.randint(1, 20))]
    stream = client.watch([*(rpc.WatchRequest(create_request=create) for create in creates),
                           rpc.WatchRequest(cancel_request=rpc.WatchCancelRequest(watch_id=0))], timeout=1)
    for _ in zip(range(generator.randint(1, 30)), stream, strict=False):
        pass
    stream.cancel()


def compact_and_hash(member, client, generator):
    client.compact(client.revision() - generator.randrange(100), physical=generator.random() < 0.5)
    client.hash_kv()
    client.status_()
    client.member_list_()
    client.alarm()
    time.sleep(0.05)


def give_up(member, client, generator):
    """Cancels half of its calls. The others may be open when the connection is closed."""
    calls = [client.later("range", key=b"\0", range_end=b"\0") for _ in range(20)]
    time.sleep(generator.random() * 0.01)
    for call in calls[::2]:
        call.cancel()


def scrape(member, client, generator):
    member.http(generator.choice(("/metrics", "/health", "/version")))


ACTIONS = put_and_read, transact, grant_and_revoke, watch_a_while, compact_and_hash, give_up, scrape


def repeat(action, member, stopping):
    generator = random.Random(action.__name__)
    while not stopping.is_set():
        with Client(member) as client:
            try:
                for _ in range(generator.randint(1, 100)):
                    action(member, client, generator)
            except grpc.RpcError as error:
                assert stopping.is_set() or is_retried(error) or "etcdserver: " in error.details(), action.__name__
            except (OSError, http.client.HTTPException, StopIteration):
                if not stopping.is_set():
                    raise


def test_a_member_stops_cleanly_under_load_and_starts_again(sandbox):
    races = f"{os.environ.get('TSAN_OPTIONS', '')}:halt_on_error=0:second_deadlock_stack=1"
    member = sandbox.member(env={"TSAN_OPTIONS": races}).start("--snapshot-count=1000", "--io-threads=3")
    for method, request in ("Put", {1: "k/1", 2: "v" * 100}), ("Range", {1: "k/1"}):
        sandbox.path(method).write_bytes(grpc_message(message(request)))
        sandbox.spawn(installed("h2load"), "-c10", "-m20", "-D3600", "-d", sandbox.path(method), "-H", "te: trailers",
                      "-H", "content-type: application/grpc", f"{member.endpoint}/etcdserverpb.KV/{method}")
    stopping = threading.Event()
    with ThreadPoolExecutor(len(ACTIONS)) as pool:
        clients = [pool.submit(repeat, action, member, stopping) for action in ACTIONS]
        try:
            holds_for("the member runs", lambda: member.running, scale(2, in_soak=300), pause=0.1)
            wait_for("enough writes for a snapshot", lambda: member.client.revision() > 1500, 120)
        finally:
            stopping.set()
        member.stop(60)
    for client in clients:
        client.result()
    for load in sandbox.processes:
        load.kill()
    member.start()


def hash_passwords(member, client, generator):
    client.raw("/etcdserverpb.Auth/UserAdd", message({1: os.urandom(8).hex(), 2: "password"}))
    time.sleep(0.1)


def defragment(member, client, generator):
    client.raw("/etcdserverpb.Maintenance/Defragment", b"")
    time.sleep(0.5)


def test_the_threads_for_peers_and_for_upkeep_work_beside_the_others(sandbox):
    cluster = sandbox.cluster(3, "--snapshot-count=100", "--snapshot-catchup-entries=50", "--bcrypt-cost=4", "--backup-interval=1s",
                              f"--backup-dir={sandbox.path('backups')}", "--archive-retention=10s", "--backup-ship-command=true",
                              "--backup-ship-interval=1s")
    for member in cluster:
        member.peer_host = "localhost"
    for member in cluster:
        member.initial_cluster = cluster.initial_cluster()
        member.flags += [f"--audit-log-path={sandbox.path(member.name + '-audit')}/log", "--audit-log-events=changes,reads,refusals",
                         '--audit-log-rotation-config-json={"maxsize":1,"compress":true}']
    cluster.start_together()
    cluster[2].stop()
    stopping, actions = threading.Event(), [*ACTIONS, hash_passwords, defragment]
    with ThreadPoolExecutor(len(actions)) as pool:
        clients = [pool.submit(repeat, action, cluster[number % 2], stopping) for number, action in enumerate(actions)]
        try:
            for _ in range(12):
                cluster.change(lambda client: client.put(b"k" * 100000), on=cluster[0])
            wait_for("an audit log is rotated", lambda: list(sandbox.folder.glob("*-audit/*.gz")), 120)
            wait_for("there is a backup", lambda: list(sandbox.path("backups").glob("*.db")), 120)
            wait_for("enough writes for a snapshot", lambda: cluster[0].client.revision() > scale(300, in_soak=30000), 600)
            cluster[2].start()
            wait_for("a file is shipped", lambda: list(sandbox.path("backups/.shipped").iterdir()), 120)
            wait_for("a trial restore", lambda: any(member.metric("etcd_server_archive_trial_timestamp_seconds") for member in cluster), 120)
        finally:
            stopping.set()
    for client in clients:
        client.result()
    assert cluster[2].metric("etcd_network_snapshot_receive_success") > 0
    cluster.stop()
