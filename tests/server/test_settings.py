"""An operator sees and changes settings with `etcdctl config`, and checks them with `etcd --check-config`."""
import json
import re
import time
from pathlib import Path

import pytest
from harness import users
from harness.certificates import Authority
from harness.client import refusal
from harness.flight import wait_for_samples
from harness.programs import ETCD35, OURS, run
from harness.waiting import wait_for
from harness.wire import message

QUOTA, MIB = "quota-backend-bytes", 1 << 20


def config(member, words, **options):
    return member.ctl("config", *words.split(), **options)


def shown(member, name):
    cells = json.loads(config(member, f"show {name} -w json").stdout)
    return [(cell["value"], cell["source"]) for cell in cells if cell["name"] == name]


def quota(member):
    return member.metric("etcd_server_quota_backend_bytes")


def grow(member, mebibytes):
    for number in range(mebibytes * 2):
        member.client.put(b"%d" % number, b"x" * (MIB // 2))
    wait_for("the commit", lambda: member.status().dbSize > mebibytes * MIB)


def check(member, *flags, status=1):
    return run(*member.command(*flags), "--check-config", status=status).stderr


@pytest.mark.quick
def test_an_override_reaches_all_members_lasts_and_yields_to_a_later_edit(sandbox):
    cluster = sandbox.cluster(3, f"--{QUOTA}={MIB}").start()
    first, second, third = cluster
    config(first, f"set {QUOTA}=8GiB --dry-run")
    assert shown(first, QUOTA) == [(str(MIB), "flag")] * 3
    third.stop()
    assert third.name in config(first, f"set {QUOTA}=64MiB").stderr
    for words in f"set {QUOTA}=32MiB", f"reset {QUOTA}":
        assert "may not fit" in config(first, words, status=1).stderr
    third.start()
    wait_for("the override", lambda: quota(third) == 64 * MIB)
    grow(first, 2)
    for words in f"set {QUOTA}=2MB", f"reset {QUOTA}":
        assert "no room" in config(first, words, status=1).stderr

    second.client.put(b"replayed after the crash", b"")
    second.kill()
    check(second, status=0)
    second.start().client.put(b"no alarm", b"")
    assert shown(first, QUOTA) == [(str(64 * MIB), "override")] * 3

    third.stop()
    third.start(f"--{QUOTA}={32 * MIB}").wait_for_log("ignored the override")
    assert quota(third) == 32 * MIB and f"{third.name} does not follow" in config(first, "show").stderr
    config(first, f"set {QUOTA}=64MiB")
    assert shown(first, QUOTA) == [(str(64 * MIB), "override")] * 3


def test_an_edit_wins_over_an_override_that_the_member_has_missed(cluster):
    first, _, third = cluster
    file = Path(third.db).parents[1] / "rules"
    third.stop()
    saved = file.read_bytes()
    third.start().stop()
    assert file.read_bytes() == saved, "it holds the time of its writing"

    config(first, f"set {QUOTA}=8GiB auto-defrag-threshold=7")
    third.start(f"--{QUOTA}={32 * MIB}").wait_for_log("ignored the override")
    assert shown(first, QUOTA)[2] == (str(32 * MIB), "flag")
    assert shown(first, "auto-defrag-threshold") == [("7", "override")] * 3
    assert "wins over the override to 7" in check(third, "--auto-defrag-threshold=8", status=0)


def test_a_member_that_has_missed_a_raise_of_the_quota_raises_no_alarm(sandbox):
    """The news and the entries race each other, so the member returns several times."""
    cluster = sandbox.cluster(3, f"--{QUOTA}={MIB}").start()
    leader, away = cluster.leader(), cluster.followers()[0]
    config(leader, f"set {QUOTA}=64MiB")
    grow(away, 2)
    for _ in range(4):
        away.stop()
        next(away.data.rglob("rules")).unlink()
        leader.client.put(b"missed")
        away.start().client.put(b"back")
        wait_for("it has the override", lambda: quota(away) == 64 * MIB)
    assert leader.ctl("alarm", "list").stdout == ""


def test_diagnose_names_a_quota_that_a_restore_would_lose(sandbox):
    def report():
        return member.ctl("diagnose", status=None).stdout

    member = sandbox.member().start(f"--{QUOTA}={MIB}")
    config(member, f"set {QUOTA}=64MiB")
    assert "only an override" not in report()
    grow(member, 2)
    advised = wait_for("the note", lambda: re.search(r"only an override.*put\s+(--\S+)", report(), re.S))[1]
    member.stop()
    next(member.data.rglob("rules")).unlink()
    member.start(advised).client.put(b"key")
    assert "only an override" not in report()


def test_a_lowered_limit_is_not_advised_for_the_others(cluster):
    apart = time.monotonic() + 1.5
    wait_for("starts that can be told apart", lambda: time.monotonic() > apart)
    cluster[2].stop()
    text = " ".join(cluster[2].start("--max-request-bytes=1000").ctl("diagnose", "-v", status=None).stdout.split())
    assert "a different --max-request-bytes" in text and "set --max-request-bytes=1000" not in text


def test_a_limit_that_hurts_is_not_spread_though_most_members_have_it(cluster):
    cluster[0].client.put(b"large", bytes(MIB))
    for member in cluster[1:]:
        member.stop()
        member.start(f"--{QUOTA}=1000000")
    cluster[1].ctl("put", "key", "value", status=1)
    text = " ".join(cluster[0].ctl("diagnose", "-v", status=None).stdout.split())
    assert f"a different --{QUOTA}" in text and f"set --{QUOTA}=1000000" not in text


def test_a_difference_that_hurt_nobody_is_no_incident(cluster):
    cluster[2].stop()
    cluster[2].start(f"--{QUOTA}={4096 * MIB}")
    wait_for_samples(cluster[2], 4)
    report = json.loads(cluster[0].ctl("diagnose", "--since=1h", "-w", "json", status=None).stdout)
    assert "settings-differ" in [finding["id"] for finding in report["findings"]]
    assert "settings-differ" not in [episode["id"] for episode in report["timeline"]["episodes"]]


def test_different_quotas_are_a_rollout_and_leave_the_same_data(sandbox):
    cluster = sandbox.cluster(3, f"--{QUOTA}={MIB}").start()
    apart = time.monotonic() + 1.5
    wait_for("starts that can be told apart", lambda: time.monotonic() > apart)
    cluster[2].stop()
    raised = cluster[2].start(f"--{QUOTA}={64 * MIB}")
    text = " ".join(raised.ctl("diagnose", "-v", status=None).stdout.split())
    assert "1 of 3 done" in text and f"set --{QUOTA}={64 * MIB} at" in text

    raised.client.put(b"too large for two members", b"x" * MIB)
    wait_for("the alarm", lambda: "NOSPACE" in raised.ctl("alarm", "list").stdout)
    assert [member.client.everything().count for member in cluster] == [1] * 3
    config(raised, f"set {QUOTA}=64MiB")
    raised.ctl("alarm", "disarm")
    cluster[0].client.put(b"room", b"")


def test_each_kind_of_setting_acts_at_once(sandbox):
    audit = Path(sandbox.path("audit.log"))
    member = sandbox.member(f"--audit-log-path={audit}", f"--backup-dir={sandbox.path('backups')}",
                            "--heartbeat-interval=20", "--election-timeout=100").start()
    grow(member, 1)
    grow(member, 1)
    config(member, "set auto-compaction-retention=1s auto-defrag-threshold=1 auto-defrag-min-bytes=1KB backup-interval=2d")
    member.wait_for_log("completed auto periodic compaction")
    member.wait_for_log("defragmenting, because")
    assert member.metric("etcd_server_backup_interval_seconds") == 2 * 86400
    wait_for("the audit log", lambda: '"backup-interval=2d"' in audit.read_text())

    config(member, "set auto-compaction-mode=revision auto-compaction-retention=1000")
    assert shown(member, "auto-compaction-retention") == [("1000", "override")]
    config(member, "reset auto-compaction-retention")
    assert shown(member, "auto-compaction-mode") == [("periodic", "default")]

    config(member, "set ETCD_LOG_LEVEL=DEBUG")
    member.client.put(b"a", b"")
    member.wait_for_log('"level":"debug"')
    assert member.http("/debug/pprof/").status == 404
    config(member, "set log-level=warn --for=300ms")
    wait_for("the expiry", lambda: shown(member, "log-level") == [("info", "default")])


def test_harm_is_refused_and_secrets_stay_hidden(sandbox):
    member = sandbox.member(env={"ETCD_DISCOVERY_PASSWORD": "hunter2", "ETCD_DISCOVERY_USER": "bob:swordfish"}).start()
    for words, advice in {f"{QUOTA}=8192": "counts bytes", "auto-compaction-retention=10000": "counts hours",
                          "auto-compaction-mode=revision": "both", "backup-interval=1h": "--backup-dir", "quota=1": "no setting",
                          "backup-ship-command=true": "remotely", "auto-defrag-window=night": "22:00", QUOTA: "NAME=VALUE",
                          "log-level=error": "twice", f"{QUOTA}=8GiB --for=1h": "cannot expire"}.items():
        done = config(member, f"set log-level=warn {words}", status=None)
        assert done.returncode != 0 and advice in done.stderr, words
    refusal(member.client.raw, "/cetcdpb.Rules/SettingSet", message({1: {1: "cors", 2: "*"}}))

    for writer, name in enumerate((QUOTA, "backup-dir"), 1):
        edit = {1: writer, 2: 1}
        registers = {1: member.status().header.cluster_id, 2: {1: f"setting/{name}", 2: "8192", 3: edit}, 3: {1: edit, 2: 1}}
        registers[5] = "checked"  # members accept no changes without this note
        member.client.raw("/cetcdpb.Rules/RuleMerge", message({1: registers}))
    done = config(member, "show --all")
    assert "override" not in done.stdout and "does not follow" in done.stderr
    assert "swordfish" not in done.stdout
    assert shown(member, "discovery-password") == [("***", "variable")]

    users.enable(member, "rootpw")
    member.ctl("user", "add", "alice:pw", "--user=root:rootpw")
    for method in "List", "Set":
        assert users.as_user(member, "alice", "pw").call(f"cetcdpb.Rules/Setting{method}").status == users.DENIED


@pytest.mark.parametrize("release", [ETCD35])
def test_etcd_shows_its_quota_and_takes_no_change(sandbox, release):
    member = sandbox.member(f"--{QUOTA}={MIB}", release=release).start()
    assert shown(member, QUOTA) == [(str(MIB), "observed")]
    assert "restart" in config(member, "set log-level=warn", status=1).stderr


def test_etcdtop_shows_and_changes_a_setting(sandbox, member):
    top = sandbox.terminal(OURS.etcdtop, "--endpoints", member.address, XDG_CONFIG_HOME=sandbox.folder)
    top.wait(member.name)
    top.send(":config\r")
    top.wait("2147483648 (default)")
    top.send("e", "512MiB\r").wait(f"set {QUOTA}=512MiB at all members?", "Now it is 2147483648")
    top.send("\r").wait("not done")
    assert shown(member, QUOTA) == [("2147483648", "default")]
    top.send("e", "1GiB\r", "y").wait("1073741824 (override)", absent="2147483648 (default)")
    top.send("x").wait("own configuration?")
    top.send("y").wait("2147483648 (default)")


def test_a_configuration_is_checked_beside_its_member(sandbox, certificates, tmp_path):
    member = sandbox.member(security=certificates.security(mutual=True, peers=True)).start()
    grow(member, 1)
    assert "--data-dir" not in check(member, status=0)
    assert "no room" in check(member, f"--{QUOTA}={MIB}")
    assert "8000000000" in check(member, f"--{QUOTA}=8GB")
    assert "loud" in check(member, "--log-level=loud")
    assert "no readable log" in check(member, f"--wal-dir={tmp_path}")
    assert f"belongs to {member.name}" in check(member, "--name=other", "--initial-advertise-peer-urls=https://localhost:1")
    assert "listens there itself" in check(member, f"--listen-metrics-urls={member.peer_url}")
    assert "cannot assign" in check(member, "--listen-metrics-urls=http://192.0.2.77:2381")
    assert "behind a proxy" in check(member, f"--listen-peer-urls=https://127.0.0.1:{sandbox.port()}", status=0)
    assert "seems to run" in check(member, f"--data-dir={tmp_path}")
    assert str(10 * MIB) in check(member, "--max-request-bytes=10")
    assert "periodic" in check(member, "--auto-compaction-mode=revision", "--auto-compaction-retention=1h", status=0)
    assert "match" in check(member, f"--key-file={certificates.client.key}")

    files = re.findall(r"^ *(--[a-z-]*(?:cert|key|trusted-ca|crl)-file)\b", run(OURS.etcd, "--help").stdout, re.M)
    assert len(files) >= 12
    for flag in files:
        assert "Error" in check(member, f"{flag}={tmp_path}/never-copied"), flag

    issue, here = certificates.authority.issue, "IP:127.0.0.1"
    for side, pair, cause in (
            ("", issue("check-name", names="DNS:elsewhere"), "not valid for 127.0.0.1"),
            ("", issue("check-old", names=here, start="20200101000000Z", end="20210101000000Z"), "expired"),
            ("", issue("check-client", names=here, usage=("extendedKeyUsage=clientAuth",)), "serverAuth"),
            ("peer-", issue("check-server", names=here, usage=("extendedKeyUsage=serverAuth",)), "usage"),
            ("peer-", Authority(tmp_path, "other").issue("foreign", names=here), "unknown authority")):
        assert cause in check(member, f"--{side}cert-file={pair.certificate}", f"--{side}key-file={pair.key}")


@pytest.mark.quick
def test_an_environment_file_is_checked_and_nothing_is_written(tmp_path):
    file = tmp_path / "etcd"
    for line, status, text in (("ETCD_QOUTA=1", 0, "ETCD_QOUTA"), (f'DAEMON_ARGS="--name a --{QUOTA} 8192"', 1, "no room"),
                               (' ETCD_NAME="a" # mine', 1, "line 5: move the comment"), ('ETCD_NAME="a', 1, "quote"),
                               ("export ETCD_NAME=a", 1, "export"), ("ETCD_NAME: a", 1, "NAME=VALUE"),
                               ("ETCD_LOG_LEVEL=warn # quiet", 1, "comment"), ("ETCD_INITIAL_CLUSTER=b=http://b:1", 1, "find local name"),
                               ("ETCD_INITIAL_CLUSTER_STATE=existing", 1, "no cluster to join")):
        file.write_text(f'# A member\r\nETCD_DATA_DIR="{tmp_path}/data"\r\nETCD_AUTO_TLS=true\r\nETCD_LISTEN_PEER_URLS=http://localhost:0\r\n{line}')
        assert text in run(OURS.etcd, "--check-config", "--env-file", file, status=status).stderr
    assert list(tmp_path.iterdir()) == [file]


def test_a_quota_is_not_lowered_for_members_that_were_not_asked(cluster):
    assert "not all members were asked" in config(cluster[0], f"set {QUOTA}=16MiB --cluster=false", status=1).stderr
    config(cluster[0], f"set {QUOTA}=4GiB --cluster=false")
