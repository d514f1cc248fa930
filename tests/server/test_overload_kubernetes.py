"""Floods and rules behind a real kube-apiserver and controller manager. They are in KUBERNETES_BIN or on the PATH; conda-forge's
package kubernetes-server has them."""
import contextlib
import http.client
import json
import os
import shutil
import ssl
from pathlib import Path

import pytest
from harness.client import put_op, range_op, rpc
from harness.programs import installed
from harness.raw_http2 import grpc_message
from harness.waiting import wait_for

pytestmark = pytest.mark.soak
NAMESPACE = "/api/v1/namespaces/default"


def kubernetes(name):
    return shutil.which(name, path=os.environ.get("KUBERNETES_BIN")) or installed(name)


def start_api_server(sandbox, member, certificates):
    """Returns a function that makes a request as an administrator, and returns status and text."""
    program = kubernetes("kube-apiserver")
    port, tokens, pair = sandbox.port(), Path(sandbox.path("tokens")), certificates.server
    tokens.write_text("made-up,admin,1,system:masters\n")
    server = sandbox.spawn(program, f"--etcd-servers=http://{member.address}", "--bind-address=127.0.0.1", f"--secure-port={port}",
                           "--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none", f"--token-auth-file={tokens}",
                           f"--tls-cert-file={pair.certificate}", f"--tls-private-key-file={pair.key}",
                           f"--service-account-key-file={pair.certificate}", f"--service-account-signing-key-file={pair.key}",
                           "--service-account-issuer=https://localhost", "--service-cluster-ip-range=10.0.0.0/24")
    sandbox.path("kubeconfig").write_text(json.dumps({
        "apiVersion": "v1", "kind": "Config", "current-context": "test", "users": [{"name": "test", "user": {"token": "made-up"}}],
        "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
        "clusters": [{"name": "test", "cluster": {"server": f"https://127.0.0.1:{port}",
                                                  "certificate-authority": str(certificates.authority.certificate)}}]}))
    context = ssl.create_default_context(cafile=certificates.authority.certificate)

    def ask(method, path, body=None):
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        with contextlib.closing(http.client.HTTPSConnection("127.0.0.1", port, context=context, timeout=60)) as link:
            link.request(method, NAMESPACE + path, body and json.dumps(body), {"Authorization": "Bearer made-up", "Content-Type": kind})
            answer = link.getresponse()
            return answer.status, answer.read().decode()

    def is_ready():
        server.check_alive()
        with contextlib.suppress(OSError):
            return ask("GET", "")[0] == 200
        return False
    wait_for("the API server", is_ready, limit=180, pause=0.5)
    return ask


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
