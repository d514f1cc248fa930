"""The pages for operators, and who may ask for them."""
import http.client
import json

import pytest
from harness.client import rpc

pytestmark = pytest.mark.quick
LISTED, UNLISTED = "http://a.example:1", "http://b.example:1"


@pytest.fixture(scope="module")
def metrics_port(module_sandbox):
    return module_sandbox.port()


@pytest.fixture(scope="module")
def server(module_sandbox, metrics_port):
    return module_sandbox.member(f"--listen-metrics-urls=http://127.0.0.1:{metrics_port}", f"--cors={LISTED},https://c.example:443",
                                 "--host-whitelist=127.0.0.1").start()


@pytest.fixture(params=["client port", "metrics port"])
def port(request, server, metrics_port):
    return server.port if request.param == "client port" else metrics_port


def test_version(server):
    status, text, headers = server.http("/version")
    assert (status, headers["Content-Type"]) == (200, "application/json")
    assert sorted(json.loads(text)) == ["etcdcluster", "etcdserver", "storage"]


def test_health(server):
    status, text, headers = server.http("/health")
    assert (status, text) == (200, '{"health":"true","reason":""}')
    assert headers["Content-Type"].startswith("text/plain")


@pytest.mark.parametrize("method", ["HEAD", "POST"])
def test_health_allows_only_get(server, method):
    status, _, headers = server.http("/health", method=method)
    assert (status, headers["Allow"]) == (405, "GET")


@pytest.mark.parametrize("path, text", [
    ("/livez", "ok\n"), ("/livez?verbose", "[+]serializable_read ok\nok\n"),
    ("/readyz", "ok\n"), ("/readyz/data_corruption?verbose", "[+]data_corruption ok\nok\n")])
def test_probes_answer_on_both_ports(server, port, path, text):
    assert server.http(path, port=port)[:2] == (200, text)


@pytest.mark.parametrize("path", ["/readyz/no_such_check", "/livez/"])
def test_an_unknown_probe_is_not_found(server, port, path):
    assert server.http(path, port=port).status == 404


@pytest.mark.parametrize("path, clean", [("//health", "/health"), ("/x/..//health?a=b", "/health?a=b"), ("/./", "/")])
def test_an_unclean_path_is_redirected(server, port, path, clean):
    status, _, headers = server.http(path, port=port)
    assert (status, headers["Location"]) == (307, clean)


def test_the_metrics_port_has_no_other_pages_and_allows_no_origins(server, metrics_port):
    status, text, headers = server.http("/version", headers={"Origin": LISTED}, port=metrics_port)
    assert (status, text) == (404, "404 page not found\n")
    assert "Access-Control-Allow-Origin" not in headers


@pytest.mark.parametrize("method, path, status, text", [
    ("PUT", "/config/local/log", 404, "404 page not found\n"), ("GET", "/v2/keys", 404, "404 page not found\n"),
    ("POST", "/version", 405, "Method Not Allowed\n")])
def test_what_is_not_served_gets_the_error_of_etcd(server, method, path, status, text):
    assert server.http(path, {"Level": "DEBUG"}, method=method)[:2] == (status, text)


def test_an_unlisted_host_is_refused(server):
    status, text, _ = server.http("/version", headers={"Host": "evil.example"})
    assert status == 421 and 'etcd --host-whitelist "evil.example"' in text


def test_a_star_among_the_hosts_stands_for_all(sandbox):
    member = sandbox.member("--host-whitelist=a.example,*").start()
    assert member.http("/version", headers={"Host": "b.example"}).status == 200


def test_only_a_listed_origin_is_allowed(server):
    status, _, headers = server.http("/version", method="OPTIONS", headers={"Origin": LISTED})
    assert (status, headers["Access-Control-Allow-Origin"]) == (200, LISTED)
    assert "Access-Control-Allow-Origin" not in server.http("/version", headers={"Origin": UNLISTED}).headers
    for origin, status in ("https://c.example", 200), ("http://c.example", 403), (UNLISTED, 403):
        assert server.http("/version", headers={"Origin": origin}).status == status


@pytest.fixture(scope="module")
def plain(module_sandbox):
    """A member with the default --cors and --host-whitelist, and the ports of its metrics, its peers and a proxy."""
    metrics = module_sandbox.port()
    member = module_sandbox.member(f"--listen-metrics-urls=http://127.0.0.1:{metrics}").start()
    return member, [metrics, member.peer_port, module_sandbox.proxy([member.endpoint]).start().port]


BROWSER = {"User-Agent": "Mozilla/5.0"}
REQUESTS = {
    "other-origin": ({"Origin": UNLISTED, "Content-Type": "text/plain"}, False),
    "other-port": ({"Host": "localhost:2379", "Origin": "http://localhost:3000"}, False),
    "sandboxed-page": ({"Origin": "null"}, False),
    "rebound": ({"Host": "page.example:2379", "Origin": "http://page.example:2379"}, False),
    "program": ({"Host": "etcd.example:2379"}, True),
    "browser-at-the-address": (BROWSER, True),
    "target-as-origin": ({"Host": "localhost:2379", "Origin": "http://localhost:2379"}, True),
    "address-as-origin": ({"Host": "[::1]:2379", "Origin": "http://[::1]:2379/"}, True),
}


@pytest.mark.parametrize("kind", REQUESTS)
def test_by_default_programs_are_served_and_web_pages_are_not(plain, kind):
    (member, ports), (headers, is_served) = plain, REQUESTS[kind]
    answer = member.http("/v3/kv/put?readable", {"key": kind}, headers)
    assert (answer.status, member.client.get(kind.encode()).count) == ((200, 1) if is_served else (403, 0))
    assert "Access-Control-Allow-Origin" not in answer.headers
    for port, path in zip(ports, ["/health", "/members", "/health"], strict=True):
        assert member.http(path, headers=headers, port=port).status == (200 if is_served else 403)


def test_only_a_get_can_come_from_a_page_without_an_origin(plain):
    """PowerShell, for one, has a browser's user agent, and may come through a proxy on the member's host."""
    (member, ports), headers = plain, {"Host": "page.example:2379", **BROWSER}
    assert member.http("/v3/kv/put?readable", {"key": "script"}, headers).status == 200
    for port, path in zip([member.port, *ports], ["/metrics", "/health", "/members", "/health"], strict=True):
        assert member.http(path, headers=headers, port=port).status == 403


def test_debug_vars_show_the_state_of_raft(server):
    variables = json.loads(server.http("/debug/vars").text)
    raft, last = variables["raft.status"], variables["raft.log"][-1]
    assert raft["raftState"] == "StateLeader" and raft["vote"] == raft["lead"] == raft["id"]
    assert raft["progress"][raft["id"]]["match"] >= raft["commit"] and raft["progress"][raft["id"]]["state"]
    assert last["index"] >= raft["commit"] and last["term"] == raft["term"] and last["kind"]


def test_profiles_are_off_by_default(server):
    assert server.http("/debug/pprof/").status == 404


@pytest.fixture(scope="module")
def profiled(module_sandbox):
    return module_sandbox.member("--enable-pprof").start()


@pytest.mark.parametrize("name, status, part", [
    ("", 200, "not written in Go"), ("heap", 200, "malloc"), ("goroutine", 200, "etcd-io"), ("cmdline", 200, "--enable-pprof"),
    ("queues", 200, "tasks waiting"), ("buildinfo", 200, "OpenSSL"), ("profile", 501, "perf record")])
def test_profiles_tell_what_a_c_program_can(profiled, name, status, part):
    answer = profiled.http(f"/debug/pprof/{name}")
    assert answer.status == status and part in answer.text


def test_a_full_disk_fails_health_but_not_readiness(member):
    member.client.alarm(action=rpc.AlarmRequest.ACTIVATE, memberID=member.id(), alarm=rpc.NOSPACE)
    assert member.http("/health")[:2] == (503, '{"health":"false","reason":"ALARM NOSPACE"}\n')
    assert member.http("/health?exclude=NOSPACE").status == 200
    assert member.http("/readyz").status == 200


def test_corruption_fails_readiness_but_not_liveness(member):
    member.client.alarm(action=rpc.AlarmRequest.ACTIVATE, memberID=member.id(), alarm=rpc.CORRUPT)
    status, text, _ = member.http("/readyz")
    assert status == 503 and "[-]data_corruption failed: alarm activated: CORRUPT\n" in text and "\nok\n" not in text
    assert member.http("/readyz?exclude=data_corruption").status == 200
    assert member.http("/livez").status == 200


def test_with_a_port_for_http_the_client_port_speaks_only_grpc(sandbox):
    port = sandbox.port()
    member = sandbox.member(f"--listen-client-http-urls=http://127.0.0.1:{port}", "--enable-pprof").start()
    assert member.http("/health", port=port).status == 200
    assert "etcd_server_has_leader 1\n" in member.http("/metrics", port=port).text
    assert "--enable-pprof" in member.http("/debug/pprof/cmdline", port=port).text
    assert member.http("/v2/keys", port=port)[:2] == (404, "404 page not found\n")
    with pytest.raises((http.client.HTTPException, ConnectionError)):
        member.http("/health")
