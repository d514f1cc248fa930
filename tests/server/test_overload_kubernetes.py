"""Floods and rules behind a real kube-apiserver and controller manager."""
import pytest
from harness.client import put_op, range_op, rpc
from harness.control_plane import kubernetes, start_api_server
from harness.programs import installed
from harness.raw_http2 import grpc_message
from harness.waiting import wait_for

pytestmark = pytest.mark.soak


def test_a_cap_on_one_resource_leaves_the_others_writable_and_deletes_possible(sandbox, member, certificates):
    ask = start_api_server(sandbox, member, certificates)

    def create(kind, name, **metadata):
        return ask("POST", f"/{kind}", {"metadata": {"name": name, **metadata}, "data": {"a": "AAAA" * 5000}})

    assert create("configmaps", "guarded", finalizers=["example.com/guard"])[0] == create("configmaps", "plain")[0] == 201
    member.ctl("rule", "cap", "prefix:/registry/configmaps/", "--bytes=30kB", "--name=maps")
    assert "capped by the operator's rule maps" in create("configmaps", "more")[1]
    assert create("secrets", "other")[0] == 201 and ask("GET", "/configmaps")[0] == 200

    assert ask("DELETE", "/configmaps/guarded")[0] == 200  # this only marks it, and so makes it larger
    assert ask("PATCH", "/configmaps/guarded", {"metadata": {"finalizers": None}})[0] == 200
    assert ask("DELETE", "/configmaps/plain")[0] == 200
    assert create("configmaps", "more")[0] == 201


def test_the_controller_manager_stays_leader_during_floods(sandbox, certificates):
    """Each flood lasts for eight renewals, which is longer than the lease."""
    member = sandbox.cluster(3, f"--quota-backend-bytes={8 << 30}").start().followers()[0]
    member.client.fill((b"/data/%d" % number, bytes(1000)) for number in range(20000))
    start_api_server(sandbox, member, certificates)
    manager = sandbox.spawn(kubernetes("kube-controller-manager"), f"--kubeconfig={sandbox.path('kubeconfig')}", "--secure-port=0",
                            "--controllers=namespace,serviceaccount,garbagecollector")

    def renewals():
        manager.check_alive()  # it exits when it loses the election
        return sum(kv.version for kv in member.client.get(b"/registry/leases/kube-system/kube-controller-manager").kvs)

    everything = {"key": b"/data/", "range_end": b"/data0"}
    floods = [("Put", rpc.PutRequest(key=b"/rude", value=bytes(1000000)), 100), ("Range", rpc.RangeRequest(**everything), 50),
              ("Txn", rpc.TxnRequest(success=[put_op(b"/rude"), range_op(**everything, limit=1, sort_target="VALUE")]), 500)]
    for method, request, depth in floods:
        wanted = wait_for("it leads", renewals, limit=120) + 8
        sandbox.path("body").write_bytes(grpc_message(request.SerializeToString()))
        rude = sandbox.spawn(installed("h2load"), "-D600", "-c10", f"-m{depth}", f"-d{sandbox.path('body')}", "-Hte: trailers",
                             "-Hcontent-type: application/grpc", f"{member.endpoint}/etcdserverpb.KV/{method}")
        wait_for("the member has too much to do", lambda: member.metric("etcd_server_queued_requests") > 100)
        wait_for("it renews its lease", lambda wanted=wanted: renewals() >= wanted, limit=120, pause=1)
        rude.check_alive()
        rude.kill()
    assert "Failed to update lock" not in manager.log()
