"""Every option is taken from a file, a flag and a variable. The program itself lists them, so a new one is tried at once.
tests/unit/test_options covers wrong values."""
import re
from pathlib import Path

import pytest
from harness.programs import OURS, run
from interop.option_forms import read_rows, variable_of, yaml_of

pytestmark = pytest.mark.quick
# These contradict --initial-cluster. The tests of discovery start members with them.
LOOK_FOR_MEMBERS = {"discovery", "discovery-srv", "discovery-token", "discovery-endpoints"}
# Values for the options whose type does not tell one: as the log shows it, or (as it is given, as the log shows it).
VALUES = {
    "name": "m7", "heartbeat-interval": ("150", "150ms"), "election-timeout": ("1500", "1.5s"), "snapshot-count": 9000,
    "max-request-bytes": 2000000, "quota-backend-bytes": 100000000, "io-threads": 2, "max-cluster-version": "3.6",
    "auto-compaction-mode": "revision", "auto-compaction-retention": 1000, "auto-defrag-window": "01:00-02:00",
    "max-client-bytes-per-second": 1000000, "cors": ["http://a.example:80"], "host-whitelist": ["127.0.0.1", "localhost"],
    "logger": "zap", "log-level": "debug", "log-format": "json", "log-rotation-config-json": '{"maxsize":5}',
    "metrics": "extensive", "feature-gates": "TxnModeWriteWithSharedBuffer=false", "auth-token": "simple", "bcrypt-cost": 8,
    "cipher-suites": ["TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"], "tls-min-version": "TLS1.2", "tls-max-version": "TLS1.3",
    "initial-cluster-state": "new", "v2-deprecation": "write-only-skip-check", "discovery-fallback": "proxy",
    "discovery-password": ("secret", "***"),
    "memory-mlock": False,  # the sanitizers prevent it; see test_resources.py
}


def value_by_type(row):
    match row.type:
        case "bool":
            return row.initial != "true"
        case "uint" | "int":
            return int(row.initial) + 7
        case "uint32":
            return int(row.initial) - 1
        case "duration":
            return "17s"
        case "string":
            return "text"
    pytest.fail(f"VALUES needs a value for --{row.name}")


def values_of(member, certificates, revoked):
    """Those that name files and ports."""
    def url():
        return f"http://127.0.0.1:{member.sandbox.port()}"
    values = {
        "data-dir": f"{member.data}", "wal-dir": f"{member.data}.wal", "backup-dir": f"{member.data}.backups",
        "audit-log-path": f"{member.data}.audit", "audit-log-events": ["changes", "reads"],
        "audit-log-prefixes": ["/a/", "/b/"], "audit-log-exclude-prefixes": ["/a/b/"],
        "audit-log-rotation-config-json": '{"maxsize": 7}',
        "log-outputs": ["stderr", f"{member.data}.rotated"], "initial-cluster": f"m7={member.peer_url}",
        "listen-client-urls": [member.endpoint], "advertise-client-urls": [member.endpoint],
        "listen-peer-urls": [member.peer_url], "initial-advertise-peer-urls": [member.peer_url],
        "listen-client-http-urls": [url()], "listen-metrics-urls": [url()], "discovery-proxy": url(),
        "distributed-tracing-address": url().removeprefix("http://"), "client-crl-file": revoked, "peer-crl-file": revoked}
    for prefix in "", "client-", "peer-", "peer-client-":
        values |= {f"{prefix}cert-file": certificates.server.certificate, f"{prefix}key-file": certificates.server.key}
    return values | dict.fromkeys(["trusted-ca-file", "peer-trusted-ca-file"], certificates.authority.certificate)


def given(value):
    if isinstance(value, tuple):
        return value[0]
    return ",".join(value) if isinstance(value, list) else str(value).lower() if isinstance(value, bool) else str(value)


def in_yaml(row, value):
    if row.type == "list":
        return str(value)
    return given(value) if row.type in ("bool", "uint", "uint32", "int") else f"'{given(value)}'"


@pytest.mark.parametrize("allowed, excluded", [("cn", "hostname"), ("hostname", "cn")], ids=["cn", "hostname"])
@pytest.mark.parametrize("source", ["file", "flags", "variables"])
def test_every_option_reaches_the_member(sandbox, certificates, source, allowed, excluded):
    member = sandbox.member()
    values = VALUES | values_of(member, certificates, certificates.authority.revoke())
    values |= {f"{side}-cert-allowed-{allowed}": ["localhost"] for side in ("client", "peer")}
    chosen = {row: values[row.name] if row.name in values else value_by_type(row) for row in read_rows()
              if row.logged != "-" and row.use in ("live", "without-effect") and row.name not in LOOK_FOR_MEMBERS
              and not row.name.endswith(f"-allowed-{excluded}") and (row.file or source != "file")}
    assert len(chosen) > 110
    if source == "file":
        sandbox.path("all.yml").write_text(yaml_of({row.file: in_yaml(row, value) for row, value in chosen.items()}))
        member.launch(OURS.etcd, f"--config-file={sandbox.path('all.yml')}")
    elif source == "flags":
        member.launch(OURS.etcd, *(f"--{row.name}={given(value)}" for row, value in chosen.items()))
    else:
        member.env = {variable_of(row.name): given(value) for row, value in chosen.items()}
        member.launch(OURS.etcd)
    member.wait_until_ready().stop()
    line, = member.records("starting an etcd server")
    shown = {row.name: value[1] if isinstance(value, tuple) else value for row, value in chosen.items()}
    assert {row.name: line.get(row.logged) for row in chosen} == shown
    assert member.records("unknown key") + member.records("unrecognized") == []
    assert Path(f"{member.data}.rotated").stat().st_size > 1000


def test_every_feature_gate_can_be_turned(sandbox):
    def gates(member):
        found = dict(re.findall(r'^etcd_server_feature_enabled\{name="(\w+)".* (\d)$', member.http("/metrics").text, re.M))
        return {name: value == "1" for name, value in found.items() if not name.startswith("All")}
    turned = {name: not value for name, value in gates(sandbox.member().start()).items()}
    assert len(turned) >= 9
    member = sandbox.member("--feature-gates=" + ",".join(f"{name}={given(value)}" for name, value in turned.items())).start()
    assert gates(member) == turned
    assert 'etcd_server_feature_enabled{name="FastLeaseKeepAlive",stage="BETA"} 0' in member.http("/metrics").text
    member.wait_for_log("the feature gate FastLeaseKeepAlive is ignored: ")


def test_an_option_that_this_release_lacks_prevents_the_start(sandbox):
    lacking = [row.name for row in read_rows() if row.use == "refused"]
    assert lacking
    for name in lacking:
        assert f"--{name}=x: " in run(*sandbox.member().command(f"--{name}=x"), status=1).stderr


def sample_for(member, more=""):
    text = Path(__file__).with_name("sample.yml").read_text()
    text = text.replace("localhost:2379", f"localhost:{member.port}").replace("localhost:2380", f"localhost:{member.peer_port}")
    text = text.replace("initial-cluster:\n", f"initial-cluster: default=http://localhost:{member.peer_port}\n")
    path = member.sandbox.path("etcd.yml")
    path.write_text(more + text.replace("data-dir:\n", f"data-dir: {member.data}\n"))
    return path


def test_the_sample_file_of_etcd_works(sandbox):
    member = sandbox.member()
    member.launch(OURS.etcd, f"--config-file={sample_for(member)}").wait_until_ready().client.put(b"k")
    member.stop()
    assert [line["level"] for line in member.records("--enable-v2 is ignored")] == ["warn"]
    assert not member.records("unknown key")


def test_a_file_overrules_flags_and_variables_and_its_unknown_keys_are_named(sandbox):
    member = sandbox.member(env={"ETCD_NAME": "another"})
    path = sample_for(member, "\n\nno-such-key: 1\n")
    member.launch(OURS.etcd, f"--config-file={path}", "--name=other").wait_until_ready().stop()
    assert [line["place"] for line in member.records("") if line.get("key") == "no-such-key"] == [f"{path}:3"]
    assert member.records("starting an etcd server")[0]["name"] == "default"
