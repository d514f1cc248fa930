"""In every program a URL with unix or unixs names a socket file, also if it looks like a host and a port."""
import json

import pytest
from harness.ports import listening
from harness.programs import OURS, run
from harness.waiting import LIMIT, wait_for


@pytest.fixture(autouse=True)
def in_sandbox(sandbox, monkeypatch):
    monkeypatch.chdir(sandbox.folder)


def listens_only_on(process, *files):
    def look():
        process.check_alive()
        assert (found := listening(process.pid)) <= set(files)
        return found == set(files)
    wait_for(f"{process} listens on {files}", look)


def start_member(sandbox, name, peers, client, *flags):
    return sandbox.spawn(OURS.etcd, f"--name={name}", f"--listen-client-urls={client}", f"--advertise-client-urls={client}",
                         f"--listen-peer-urls={peers[name]}", f"--initial-advertise-peer-urls={peers[name]}",
                         "--initial-cluster=" + ",".join(map("=".join, peers.items())), *flags)


def put(endpoint, *flags):
    run(OURS.etcdctl, f"--endpoints={endpoint}", f"--dial-timeout={LIMIT}s", f"--command-timeout={LIMIT}s", *flags,
        "put", "k", "v")


@pytest.mark.quick
def test_member_gateway_proxy_and_etcdctl_use_files_alone(sandbox):
    client, peer, metrics, gateway, proxy, proxy_metrics = (f"localhost:{sandbox.port()}" for _ in range(6))
    member = start_member(sandbox, "one", {"one": f"unix://{peer}"}, f"unix://{client}",
                          f"--listen-metrics-urls=UNIX://{metrics}")
    listens_only_on(member, client, peer, metrics)
    put(f"unix://{client}")
    start = "start", f"--endpoints=unix://{client}"
    listens_only_on(sandbox.spawn(OURS.etcd, "gateway", *start, f"--listen-addr=unix://{gateway}"), gateway)
    put(f"unix:{gateway}")
    addresses = f"--listen-addr=unix://{proxy}", f"--metrics-addr=unix://{proxy_metrics}"
    listens_only_on(sandbox.spawn(OURS.etcd, "grpc-proxy", *start, *addresses), proxy, proxy_metrics)
    put(f"unix:///{sandbox.path(proxy)}")
    member.stop()
    assert not any(sandbox.path(file).exists() for file in (client, peer, metrics))


def test_with_tls_the_certificate_has_the_host_that_the_file_is_named_after(sandbox, certificates):
    security = certificates.security(mutual=True, peers=True)
    peer_files = {name: f"127.0.0.1:{sandbox.port()}" for name in ("one", "two")}
    client_files = {name: str(sandbox.path(f"127.0.0.1:{sandbox.port()}")) for name in peer_files}
    peers = {name: f"unixs://{file}" for name, file in peer_files.items()}
    flags = *security.flags, "--unsafe-no-fsync"  # so that etcdtop finds no slow disk
    members = {name: start_member(sandbox, name, peers, f"unixs:///{client_files[name]}", *flags) for name in peers}
    for name, member in members.items():
        listens_only_on(member, client_files[name], peer_files[name])
    endpoints = sorted(f"unixs://{file}" for file in client_files.values())
    for endpoint in endpoints:
        put(endpoint, *security.tool_flags())
    shown = run(OURS.etcdtop, f"--endpoints={','.join(endpoints)}", *security.tool_flags(), "--once", "-o", "json")
    assert sorted(member["endpoint"] for member in json.loads(shown.stdout)["members"]) == endpoints
    for member in members.values():
        member.stop()


def test_the_proxy_does_not_serve_unixs_without_a_certificate():
    refused = run(OURS.etcd, "grpc-proxy", "start", "--endpoints=unix:nobody", "--listen-addr=unixs://file", status=1)
    assert "needs --cert-file" in refused.stderr
