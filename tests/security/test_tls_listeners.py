"""Every TLS listener answers in the version of HTTP that its handshake has selected."""
import pytest
from harness.programs import OURS
from harness.waiting import wait_for
from tls_clients import curl

pytestmark = pytest.mark.hostile

# The version in which we answer a client that offers both.
LISTENERS = {"client": "2", "client-http": "1.1", "peer": "1.1", "metrics": "1.1", "proxy": "2", "proxy-metrics": "1.1"}
FAILURES_OF_ETCD = {"peer": "000 0", "proxy": "415 2"}


@pytest.fixture(scope="module")
def urls(module_sandbox, pki, release):
    http, metrics, proxy_metrics = (f"https://127.0.0.1:{module_sandbox.port()}" for _ in range(3))
    member = module_sandbox.member(f"--listen-metrics-urls={metrics}", release=release, security=pki.security(peers=True)).start()
    module_sandbox.member(f"--listen-client-http-urls={http}", release=release, security=pki.security()).spawn()

    plain = module_sandbox.member(release=release).start()
    proxy = module_sandbox.proxy([plain.endpoint], f"--metrics-addr={proxy_metrics}", f"--cert-file={pki.server.certificate}",
                                 f"--key-file={pki.server.key}", f"--trusted-ca-file={pki.authority.certificate}", release=release).start()
    return {"client": f"{member.endpoint}/health", "client-http": f"{http}/health", "peer": f"{member.peer_url}/version",
            "metrics": f"{metrics}/metrics", "proxy": f"https://{proxy.address}/proxy/metrics",
            "proxy-metrics": f"{proxy_metrics}/proxy/metrics"}


@pytest.mark.quick
@pytest.mark.parametrize("listener", LISTENERS)
def test_a_listener_serves_clients_of_both_versions(urls, pki, release, listener):
    def answer(offer):
        return curl(urls[listener], pki.authority, pki.server, offer, "-o", "/dev/null", "-w", "%{http_code} %{http_version}").stdout

    wait_for("an answer in HTTP/1.1", lambda: answer("--http1.1") == "200 1.1")
    if release is OURS:
        assert answer("--http2") == f"200 {LISTENERS[listener]}"
    else:
        assert answer("--http2") == FAILURES_OF_ETCD.get(listener, "200 2")
