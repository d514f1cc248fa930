"""Members are stopped with SIGTERM and started again under load, the leader too."""
import collections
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
