"""A cap on one kind of resource, behind a real kube-apiserver. That is in KUBERNETES_BIN or on the PATH; conda-forge's package
kubernetes-server has it."""
import contextlib
import http.client
import json
import os
import shutil
import ssl
from pathlib import Path

import pytest
from harness.programs import installed
from harness.waiting import wait_for

pytestmark = pytest.mark.soak
NAMESPACE = "/api/v1/namespaces/default"


def start_api_server(sandbox, member, certificates):
    """Returns a function that makes a request as an administrator, and returns status and text."""
    program = shutil.which("kube-apiserver", path=os.environ.get("KUBERNETES_BIN")) or installed("kube-apiserver")
    port, tokens, pair = sandbox.port(), Path(sandbox.path("tokens")), certificates.server
    tokens.write_text("made-up,admin,1,system:masters\n")
    server = sandbox.spawn(program, f"--etcd-servers=http://{member.address}", "--bind-address=127.0.0.1", f"--secure-port={port}",
                           "--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none", f"--token-auth-file={tokens}",
                           f"--tls-cert-file={pair.certificate}", f"--tls-private-key-file={pair.key}",
                           f"--service-account-key-file={pair.certificate}", f"--service-account-signing-key-file={pair.key}",
                           "--service-account-issuer=https://localhost", "--service-cluster-ip-range=10.0.0.0/24")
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
