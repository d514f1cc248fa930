"""Members are stopped with SIGTERM and started again under load, the leader too."""
import collections
import http.client
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness.control_plane import start_api_server
from harness.load import Load
from harness.options import scale
from harness.waiting import wait_for


@pytest.mark.quick
def test_a_rolling_restart_loses_no_write_and_gives_only_errors_that_clients_retry(cluster):
    load = Load(cluster)
    for _ in range(scale(1, in_soak=20)):
        for member in [*cluster, None]:
            member = member or cluster.leader()
            load.goes_on()
            member.stop()
            cluster.leader()
            member.start()
    load.finish()


def test_a_write_into_a_dial_that_the_leader_gave_up_is_repeated(cluster):
    leader = cluster.leader()
    follower = cluster.others(leader)[0]
    header = follower.client.put(b"first", b"").header

    def a_write_went_astray():
        dial = http.client.HTTPConnection(follower.peer_url.removeprefix("http://"))
        dial.request("GET", f"/raft/stream/message/{leader.id():x}", headers={
            "X-Server-From": f"{leader.id():x}", "X-Raft-To": f"{header.member_id:x}", "X-Etcd-Cluster-ID": f"{header.cluster_id:x}",
            "X-Server-Version": "3.6.0", "X-Min-Cluster-Version": "3.0.0"})
        with dial.getresponse() as stream:
            revisions.append(follower.client.put(b"astray", b"").header.revision)
            has_write = b"astray" in stream.read()  # it ends when the leader dials again
        dial.close()
        return has_write

    revisions = []
    wait_for("a write that goes into the dial", a_write_went_astray)
    assert follower.client.put(b"last", b"").header.revision == header.revision + len(revisions) + 1


@pytest.mark.soak
def test_restarts_fail_no_request_of_an_api_server(sandbox, cluster, certificates):
    ask = start_api_server(sandbox, cluster[0], certificates, *(f"--etcd-servers={member.endpoint}" for member in cluster.others(cluster[0])))
    answers, ended = [], threading.Event()

    def work(name):
        while not ended.is_set():
            answers.append(ask("POST", "/configmaps", {"metadata": {"name": name}}))
            answers.append(ask("PATCH", f"/configmaps/{name}", {"data": {"a": "b"}}))
            answers.append(ask("DELETE", f"/configmaps/{name}"))

    with ThreadPoolExecutor() as pool:
        workers = [pool.submit(work, f"map-{number}") for number in range(4)]
        try:
            for number in range(100):
                member = cluster[number % 3]
                wait_for("it takes writes again", lambda member=member: member.metric("grpc_server_started_total", grpc_method="Txn") > 5, pause=0.1)
                member.stop()
                member.start()
        finally:
            ended.set()
    for worker in workers:
        worker.result()
    print(collections.Counter(status for status, _ in answers))
    assert [text for status, text in answers if status >= 300] == []
