"""What watchers and readers of lists get while the member merges responses and copies values outside the node."""
import os
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness.client import put_op, rpc
from harness.waiting import LIMIT, wait_for


def test_an_observer_gets_each_value_with_its_own_revision(sandbox):
    client = sandbox.member().start().client
    client.put(b"e/1")
    # A LeaderResponse has the fields of a RangeResponse with one key.
    observer = client.channel.unary_stream("/v3electionpb.Election/Observe", None, rpc.RangeResponse.FromString)(b"\n\1e", LIMIT)
    next(observer)
    client.fill((b"e/1", b"v") for _ in range(100))
    for _ in range(100):
        response = next(observer)
        assert response.header.revision == response.kvs[0].mod_revision
    observer.cancel()


def test_lists_during_a_defragmentation_are_right_and_let_the_old_file_go(sandbox):
    member = sandbox.member().start()
    client, stop = member.client, threading.Event()
    values = {b"a%02d" % i: os.urandom(1000) for i in range(50)}
    client.fill(values.items())
    revision = client.revision()
    for i in range(400):  # keys that keep a list busy after it has found its values
        client.txn(success=[put_op(b"b%d.%d" % (i, j)) for j in range(125)])
    member.ctl("defrag", "--command-timeout=60s")  # leaves nothing to commit; a commit would close the old file, too

    def read():
        while not stop.is_set():
            assert {kv.key: kv.value for kv in client.everything(max_mod_revision=revision, serializable=True).kvs} == values

    with ThreadPoolExecutor(24) as pool:
        readers = [pool.submit(read) for _ in range(24)]
        try:
            member.ctl("defrag", "--command-timeout=60s")
        finally:
            stop.set()
    for reader in readers:
        reader.result()
    wait_for("the old file is closed", lambda: "db (deleted)" not in Path(f"/proc/{member.pid}/maps").read_text(), 2 * LIMIT)
