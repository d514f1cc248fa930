"""The members of k3s, RKE2, k0s, Talos, MicroK8s and OpenShift are found as these lay them out, with their metrics and logs."""
import json
import shlex
import tarfile

import pytest
from harness.certificates import Certificates
from harness.programs import OURS, run
from harness.sandbox import Sandbox
from hosts import Host, as_flags, as_yaml

WARNING = json.dumps({"level": "warn", "ts": "2026-01-02T03:04:05.000Z", "msg": "the words of etcd"})


@pytest.fixture(scope="module")
def secure():
    with Sandbox(in_memory=True) as made:
        pki = Certificates(made.path("pki"))
        pki.server = pki.authority.issue("server", names="IP:127.0.0.1", usage=["extendedKeyUsage=serverAuth"])
        yield made.member(security=pki.security(mutual=True)).start()


@pytest.fixture
def host():
    with Sandbox() as on_disk:  # it has a program, and /dev/shm may forbid those
        yield Host(on_disk.path("host"))


def install(host, member, folder, client="client"):
    host.put_pair(member.security.authority, f"{folder}/ca.crt")
    host.put_pair(member.security.server, f"{folder}/server.crt", f"{folder}/server.key")
    host.put_pair(member.security.client, f"{folder}/{client}.crt", f"{folder}/{client}.key")
    return {"name": "node-1", "listen-client-urls": member.endpoint, "client-cert-auth": "true", "cert-file": f"{folder}/server.crt",
            "key-file": f"{folder}/server.key", "trusted-ca-file": f"{folder}/ca.crt"}


def bundled(host, name):
    """A file of the local member in a bundle."""
    host.ctl("--local", "bundle", host.path("/bundle.tar.gz"))
    with tarfile.open(host.path("/bundle.tar.gz")) as bundle:
        return "".join(bundle.extractfile(file).read().decode() for file in bundle if "/host/" in file.name and name in file.name)


def assert_is_found(host, member, certificate):
    done = host.ctl("--local", "member", "list")
    assert member.peer_url in done.stdout and f" with {host.root}{certificate} (from " in done.stderr


def unit_of(product, words, more=""):
    return f"[Service]\n{more}\nExecStart=/usr/local/bin/{product} \\\n    server \\\n" + "".join(f"\t'{word}' \\\n" for word in words) + "\n"


PLACES = ["variable", "file", "drop-in", "later drop-in", "unit"]  # each overrides those before it


@pytest.mark.parametrize("product", ["k3s", "rke2"])
@pytest.mark.parametrize("place", PLACES)
@pytest.mark.parametrize("settings_by", ["default", "flag", "variable"])
def test_rancher_takes_the_data_directory_that_counts(host, secure, product, place, settings_by):
    folders = {each: "/srv/my data" if each == place else "/srv/overridden" for each in PLACES[:PLACES.index(place) + 1]}
    settings = f"/etc/rancher/{product}/config.yaml" if settings_by == "default" else "/opt/site.yaml"
    for each, path in ("file", settings), ("drop-in", f"{settings}.d/10-a.yaml"), ("later drop-in", f"{settings}.d/20-b.yml"):
        host.write(path, f"data-dir: {folders[each]}\n" if each in folders else "token: x\n")
    host.write(f"{settings}.d/30-c.yaml.bak", "data-dir: /srv/ignored\n")
    variables = {"DATA_DIR": folders["variable"], **({"CONFIG_FILE": settings} if settings_by == "variable" else {})}
    host.write("/etc/default/rancher", "".join(f"{product.upper()}_{name}='{value}'\n" for name, value in variables.items()))
    words = [*(["-d", folders["unit"]] if "unit" in folders else []), *([f"--config={settings}"] if settings_by == "flag" else [])]
    host.write(f"/etc/systemd/system/{product}-agent.service", f"[Service]\nExecStart=/usr/local/bin/{product} agent -d /srv/agent\n")
    host.write(f"/etc/systemd/system/{product}-site.service", unit_of(product, words, "EnvironmentFile=-/etc/default/rancher"))
    host.process(77, [f"/usr/local/bin/{product} server"])
    config = "/srv/my data/server/db/etcd/config"
    host.write(config, as_yaml(install(host, secure, "/srv/my data/server/tls/etcd")))
    if product == "rke2":
        host.manifest("/srv/my data/agent/pod-manifests/etcd.yaml", {"command": ["etcd", f"--config-file={config}"]}, {"/srv": "/srv"})
    assert_is_found(host, secure, "/srv/my data/server/tls/etcd/client.crt")


@pytest.mark.parametrize("product", ["k3s", "rke2"])
def test_restore_finds_a_stopped_member_of_rancher_and_names_its_own_command(sandbox, host, member, product):
    """rke2-killall.sh has deleted the pod's manifest."""
    data = f"/var/lib/rancher/{product}/server/db/etcd"
    host.write(f"{data}/config", as_yaml({"name": member.name, "data-dir": data, "initial-advertise-peer-urls": member.peer_url}))
    member.ctl("snapshot", "save", sandbox.path("saved"))
    plan = run(OURS.etcdutl, "restore", sandbox.path("saved"), "--dry-run", env=host.env).stdout
    assert f"Directory {host.root}{data}," in plan and f"{product} server --cluster-reset --cluster-reset-restore-path=" in plan


@pytest.mark.parametrize("log", ["journal", "/var/log/k3s.log", "/srv/k3s.log"])
def test_the_lines_of_etcd_are_taken_from_the_log_of_k3s(host, secure, log):
    text = f"I0102 03:04:04.000000 1 kubelet.go:1] the words of Kubernetes\n{WARNING}\n"
    host.write("/var/lib/rancher/k3s/server/db/etcd/config", as_yaml(install(host, secure, "/var/lib/rancher/k3s/server/tls/etcd")))
    if log == "journal":
        host.write("/etc/systemd/system/k3s-site.service", unit_of("k3s", []))
        host.journal(text, "k3s-site.service")
    else:
        host.write(log, text)
    if log.startswith("/srv"):
        host.write("/etc/rancher/k3s/config.yaml", f"log: {log}\n")
    text = bundled(host, "log")
    assert "the words of etcd" in text and "of Kubernetes" not in text


def test_k0s_has_the_log_of_its_member_among_others(host, secure):
    settings = {**install(host, secure, "/srv/k0s/pki/etcd"), "data-dir": "/srv/k0s/etcd"}
    host.write("/etc/systemd/system/k0scontroller.service", "[Service]\nExecStart=/usr/local/bin/k0s controller --data-dir=/srv/k0s\n")
    host.process(78, ["/srv/k0s/bin/etcd", *as_flags(settings)], group="/system.slice/k0scontroller.service")
    fatal = json.dumps({"level": "fatal", "ts": "2026-01-02T03:04:05.000Z", "msg": "stopping", "error": "no space left on device"})
    host.journal("".join(f'2026-01-02T03:04:05+0000 h k0s[1]: time="2026-01-02 03:04:05" level=info msg={json.dumps(line)} component={name}\n'
                         for line, name in (("the words of Kubernetes", "kube-apiserver"), (fatal, "etcd stream=stderr"))),
                 "k0scontroller.service")
    text = bundled(host, "log")
    assert "no space left" in text and "of Kubernetes" not in text


@pytest.mark.parametrize("folder", ["/var/lib/k0s/pki/etcd", "/system/secrets/etcd"], ids=["k0s", "talos"])
def test_a_member_that_is_down_is_found_without_any_settings(host, secure, folder):
    install(host, secure, folder, "admin" if folder.startswith("/system") else "../apiserver-etcd-client")
    host.write("/etc/hostname", "cp-1\n")
    done = run("unshare", "-rn", "sh", "-c", f"ip link set lo up; {shlex.quote(str(OURS.etcdctl))} --local get k --command-timeout=100ms",
               env=host.env, status=None)
    if "unshare" in done.stderr:
        pytest.skip("no network namespace")
    assert done.stderr.startswith(f"Using local member cp-1 at https://127.0.0.1:2379 with {host.root}{folder.removesuffix('/etcd')}/")


def test_talos_has_a_certificate_for_its_administrator(host, secure):
    settings = {**install(host, secure, "/system/secrets/etcd", "admin"), "data-dir": "/var/lib/etcd"}
    host.process(79, ["/usr/local/bin/etcd", *as_flags(settings)], group="/podruntime/etcd")
    host.write("/var/log/etcd.log", WARNING + "\n")
    assert_is_found(host, secure, "/system/secrets/etcd/admin.crt")
    assert "the words of etcd" in bundled(host, "log")


def test_microk8s_has_a_member_only_if_it_has_data(host, secure):
    settings = {**install(host, secure, "/var/snap/microk8s/current/certs"), "data-dir": "${SNAP_COMMON}/var/run/etcd"}
    host.write("/var/snap/microk8s/current/args/etcd", "\n".join(as_flags(settings)).replace("/var/snap/microk8s/current", "${SNAP_DATA}"))
    assert "no member is running" in host.ctl("--local", "get", "k", status=2).stderr
    host.path("/var/snap/microk8s/common/var/run/etcd/member/wal").mkdir()
    assert_is_found(host, secure, "/var/snap/microk8s/current/certs/client.crt")


def test_openshift_starts_it_at_the_end_of_a_script(host, secure):
    outside, inside = "/etc/kubernetes/static-pod-resources/etcd-certs", "/etc/kubernetes/static-pod-certs"
    settings = install(host, secure, outside, "etcd-peer-node-1")
    del settings["name"]
    settings["listen-client-urls"] = f"https://0.0.0.0:{secure.port},unixs://${{NODE_IP}}:0"
    flags = " \\\n  ".join(as_flags(settings)).replace(outside, inside)
    script = ("#!/bin/sh\nset -eu\n# don't fail yet\netcdctl member list || true\nETCD_INITIAL_CLUSTER=$(find-members \\\n  --data-dir=/x)\n"
              "time while [ -n \"$(ss -Ht '( sport = 2379 )')\" ]; do\n  sleep 1\ndone\nexport ETCD_NAME=${NODE_NAME}\nenv | grep ETCD\n"
              f"exec nice -n -19 ionice -c2 -n0 etcd \\\n  {flags} || mv /a /b\n")
    variables = {"NODE_NAME": "node-1", "NODE_IP": "192.0.2.1", "ETCD_DATA_DIR": "/var/lib/etcd",
                 "ETCDCTL_CERT": f"{inside}/etcd-peer-node-1.crt", "ETCDCTL_KEY": f"{inside}/etcd-peer-node-1.key"}
    host.manifest("/etc/kubernetes/manifests/etcd-pod.yaml",
                  {"command": ["/bin/sh", "-c", script], "env": [{"name": name, "value": value} for name, value in variables.items()]},
                  {inside: outside, "/var/lib/etcd/": "/var/lib/etcd"})
    assert_is_found(host, secure, f"{outside}/etcd-peer-node-1.crt")
    assert "local member node-1 " in host.ctl("--local", "get", "k").stderr


@pytest.mark.parametrize("named", [False, True], ids=["found", "named"])
@pytest.mark.parametrize("program", ["diagnose", "etcdtop"])
def test_metrics_are_read_at_the_port_for_http(sandbox, host, named, program):
    pages = f"--listen-client-http-urls=http://0.0.0.0:{sandbox.port()}"
    member = sandbox.member(pages.replace("0.0.0.0", "127.0.0.1")).start()
    host.process(80, ["etcd", f"--listen-client-urls={member.endpoint}", pages])
    words = [OURS.etcdctl, "diagnose", "-w", "json"] if program == "diagnose" else [OURS.etcdtop, "--once", "-o", "json"]
    report = json.loads(run(*words, f"--endpoints={member.endpoint}" if named else "--local", env=host.env, status=None).stdout)
    assert report["puts_per_second"] is not None and "metrics-unread" not in json.dumps(report)


def test_a_stranger_cannot_name_the_port_for_metrics(sandbox, host):
    pages = f"--listen-client-http-urls=http://127.0.0.1:{sandbox.port()}"
    member = sandbox.member(pages).start()
    host.process(81, ["etcd", f"--listen-client-urls={member.endpoint}", pages], user=4242)
    assert json.loads(host.ctl("diagnose", "-w", "json", "--endpoints", member.endpoint, status=None).stdout)["puts_per_second"] is None


def test_the_freezer_of_cgroup_v2_is_seen(sandbox, host):
    member = sandbox.member().start()
    host.write("/var/lib/rancher/k3s/server/db/etcd/config", f"listen-client-urls: {member.endpoint}\n")
    host.process(82, ["k3s server"], group="/system.slice/k3s.service")
    host.write("/proc/82/wchan", "get_signal")
    host.write("/sys/fs/cgroup/system.slice/k3s.service/cgroup.events", "populated 1\nfrozen 1\n")
    member.freeze()
    assert "frozen" in host.ctl("--endpoints", member.endpoint, "diagnose", status=1).stdout
