"""When the leader's process ends, the clients of the other members notice nothing."""
import itertools
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness.waiting import wait_for


def work(client, key, done, stop):
    """Any error ends it. A write that was applied twice, or not at all, shows in the key's version."""
    for number in itertools.count(1):
        client.put(key)
        assert client.get(key).kvs[0].version == number
        done[key] = number
        if stop.is_set():
            return


@pytest.mark.parametrize("end", ["kill", "stop"])
@pytest.mark.parametrize("size", [3, 5])
def test_no_request_fails_and_nobody_waits_for_the_election_timeout(sandbox, size, end):
    cluster = sandbox.cluster(size).start()
    leader = cluster.leader()
    for member in cluster.followers():  # from now on, a timeout would take longer than a client waits
        member.stop()
        member.start("--heartbeat-interval=500", "--election-timeout=50000")
    assert cluster.leader() is leader
    clients = {b"%s/%d" % (member.name.encode(), i): member.connect(timeout=30) for member in cluster.followers() for i in range(2)}
    done, stop = dict.fromkeys(clients, 0), threading.Event()
    with ThreadPoolExecutor(len(clients)) as pool:
        workers = [pool.submit(work, client, key, done, stop) for key, client in clients.items()]

        def all_go_on():
            before = dict(done)
            wait_for("all clients go on", lambda: any(worker.done() for worker in workers) or
                     all(done[key] > before[key] + 5 for key in done))
        try:
            all_go_on()
            getattr(leader, end)()
            all_go_on()
        finally:
            stop.set()
        for worker in workers:
            worker.result()
    for member in cluster.running():  # a leader that stops would wait for one that has stopped
        member.kill()
