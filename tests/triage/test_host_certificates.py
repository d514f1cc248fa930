"""Draws an installer and faults of its certificates, runs `diagnose` on that host, and follows the advice as it is printed. Then a
client with the API server's files must be able to write, and a peer to connect.

The commands run in a shell, with their paths moved below the host's folder. systemctl, k3s, rke2 and kubeadm are stand-ins that
accept only the documented calls. KUBEADM names a real kubeadm to use instead, which needs root."""
import json
import os
import random
import re
import shutil
import socket
import tarfile
import time
from pathlib import Path

import pytest
from diagnosis import faults
from harness import options
from harness.certificates import Authority, Pair, Security, openssl
from harness.programs import ETCD35, OURS, run
from harness.sandbox import Sandbox
from harness.waiting import wait_for
from hosts import Host, as_flags

RANCHER = {"ca": "server-ca", "server": "server-client", "peer": "peer-server-client", "api-server": "client"}
LAYOUTS = {
    "kubeadm": ("/etc/kubernetes/pki", {"ca": "etcd/ca", "server": "etcd/server", "peer": "etcd/peer", "client": "etcd/healthcheck-client",
                                        "api-server": "apiserver-etcd-client"}),
    "k3s": ("/var/lib/rancher/k3s/server/tls/etcd", RANCHER),
    "rke2": ("/var/lib/rancher/rke2/server/tls/etcd", RANCHER),
    "systemd": ("/etc/etcd/tls", {"ca": "ca", "server": "member", "peer": "mesh", "api-server": "kubernetes"}),
}
UNITS = {"kubeadm": "", "k3s": "k3s.service", "rke2": "rke2-server.service", "systemd": "etcd.service"}
DAYS = {"expired": (-300, -1), "ends-soon": (-300, 10), "not-yet-valid": (2, 300)}
STATES = [*DAYS, "wrong-key", "wrong-issuer", "wrong-use", "damaged", "missing"]


def dates(state):
    return [time.strftime("%y%m%d%H%M%SZ", time.gmtime(time.time() + days * 86400)) for days in DAYS.get(state, (-1, 300))]


class Installation:
    """One real member, with the files that its installer would have made."""

    def __init__(self, sandbox, installer, release=OURS, joins=None):
        """joins: the CA of a cluster, whose members the caller starts."""
        self.sandbox, self.installer, self.host = sandbox, installer, Host(sandbox.path("host"))
        self.authority = joins or Authority(sandbox.path("ca"), "ca")
        folder, names = LAYOUTS[installer]
        self.stems = {role: f"{folder}/{name}" for role, name in names.items()}
        self.leaves = [role for role in names if role != "ca"]
        self.pair("ca").replace(self.authority)
        self.issue(*self.leaves)
        self.restarted = set()

        self.member = sandbox.member(release=release, security=Security(*map(self.pair, ("ca", "server", "api-server")), peers=True))
        self.member.flags += [f"--peer-cert-file={self.pair('peer').certificate}", f"--peer-key-file={self.pair('peer').key}"]
        self.describe()
        if not joins:
            self.member.start()

    def pair(self, role):
        pair = Pair(str(self.host.path(self.stems[role])))
        pair.certificate = pair.certificate.removesuffix(".pem") + ".crt"
        return pair

    def issue(self, *roles, state="ok", by=None):
        for role in roles:
            usage = "codeSigning" if state == "wrong-use" else "serverAuth,clientAuth"
            self.pair(role).replace((by or self.authority).issue(role, None, "IP:127.0.0.1", *dates(state), usage=[f"extendedKeyUsage={usage}"]))

    def describe(self):
        host, member, stems, installer = self.host, self.member, self.stems, self.installer
        urls = {"name": member.name, "listen-client-urls": member.endpoint, "listen-peer-urls": member.peer_url, "log-outputs": "/etc/etcd.log"}
        os.link(member.log_path, host.path("/etc/etcd.log"))
        server, peer = ({"cert-file": f"{stems[role]}.crt", "key-file": f"{stems[role]}.key", "trusted-ca-file": f"{stems['ca']}.crt"}
                        for role in ("server", "peer"))
        commands = {"etcd": as_flags(urls | server | {f"peer-{name}": path for name, path in peer.items()}),
                    "kube-apiserver": as_flags({"etcd-servers": member.endpoint, "etcd-cafile": f"{stems['ca']}.crt",
                                                "etcd-certfile": f"{stems['api-server']}.crt", "etcd-keyfile": f"{stems['api-server']}.key"})}
        for program, flags in commands.items():
            if installer == "kubeadm":
                host.manifest(f"/etc/kubernetes/manifests/{program}.yaml", {"command": [program, *flags]}, {"/etc": "/etc"})
            if installer == "systemd":
                host.write(f"/etc/systemd/system/{program}.service", f"[Service]\nExecStart=/usr/bin/{program} {' '.join(flags)}\n")

        config = f"/var/lib/rancher/{installer}/server/db/etcd/config"
        if installer in ("k3s", "rke2"):
            host.write(config, json.dumps(urls | {"client-transport-security": server, "peer-transport-security": peer}))
        if installer == "rke2":
            host.manifest("/var/lib/rancher/rke2/agent/pod-manifests/etcd.yaml", {"command": ["etcd", f"--config-file={config}"]}, {"/var": "/var"})

    def authority_that_is(self, state):
        """The same CA with other dates, as PEM."""
        ca, (start, end) = self.authority, dates(state)
        openssl("req", "-new", "-key", ca.key, "-subj", "/CN=ca", "-addext", "basicConstraints=critical,CA:TRUE", "-out", ca.path("csr"))
        return openssl("ca", "-batch", "-notext", "-selfsign", "-config", ca.path("conf"), "-keyfile", ca.key, "-in", ca.path("csr"),
                       "-startdate", start, "-enddate", end)

    def harm(self, role, state):
        file = Path(self.pair(role).certificate)
        if role == "ca":
            file.write_text(self.authority_that_is(state))
        elif state == "wrong-key":
            shutil.copy(self.authority.key, self.pair(role).key)
        elif state == "damaged":
            file.write_text(file.read_text()[:200])
        elif state == "missing":
            file.unlink()
        else:
            self.issue(role, state=state, by=Authority(self.sandbox.path("other"), "other") if state == "wrong-issuer" else None)

    def diagnose(self):
        done = self.host.ctl("--local", "diagnose", "-w", "json", status=None)
        assert done.stdout, done.stderr
        report = json.loads(done.stdout)
        assert report["broken_invariant"] is None
        return report

    def restart(self, *programs):
        self.restarted |= set(programs)
        if "etcd" in programs:
            self.member.kill()
            self.member.start()

    def play(self, call):
        """Does what the real program would."""
        unit = UNITS[self.installer]
        if call == "kubeadm certs renew all" and "KUBEADM" in os.environ:
            run(os.environ["KUBEADM"], *call.split()[1:], f"--rootfs={self.host.root}")
        elif call == f"{self.installer} {'certs renew all' if self.installer == 'kubeadm' else 'certificate rotate'}":
            assert self.installer == "kubeadm" or not self.member.running
            self.issue(*self.leaves)
        elif call.startswith("sleep"):  # the kubelet ends the pods whose manifests are away
            self.restart(*(pod for pod in ("etcd", "kube-apiserver") if f"{pod}.yaml" not in call))
        else:
            {f"systemctl stop {unit}": self.member.kill,
             f"systemctl start --no-block {unit}": lambda: self.restart("etcd", "kube-apiserver"),
             f"systemctl restart {unit}": lambda: self.restart("etcd"),
             "systemctl restart kube-apiserver.service": lambda: self.restart("kube-apiserver")}[call]()

    def follow(self, finding):
        root = self.host.root
        stand_ins = "".join(f'{name}() {{ echo {name} "$@"; }}\n' for name in ("systemctl", "kubeadm", "k3s", "rke2"))
        stand_ins += f"sleep() {{ echo sleep {root}/etc/kubernetes/manifests/*; }}\n"
        manifests = set(root.glob("etc/kubernetes/manifests/*"))

        if "issue it again" in finding["advice"]:
            self.issue(*(role for role in self.leaves if f"{Path(self.stems[role]).name}.crt (" in str(finding["evidence"])))
        for command in re.findall("`(.*?)`", finding["advice"]):
            for call in run("sh", "-c", stand_ins + command.replace(" /", f" {root}/")).stdout.splitlines():
                self.play(call)
        assert set(root.glob("etc/kubernetes/manifests/*")) == manifests

    def asks(self, port, pair):
        """Whether a new connection with this certificate gets an answer."""
        context = self.member.security.context(pair, protocols=())
        try:
            with context.wrap_socket(socket.create_connection(("127.0.0.1", port)), server_hostname="127.0.0.1") as line:
                line.sendall(b"GET /version HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n")
                return line.recv(4) == b"HTTP"
        except OSError:
            return False


def troubles(report):
    return {row["role"]: row["state"] for row in report["certificates"] if row["state"] != "ok" and row["needed"]}


def mend(site, harms):
    print(site.installer, harms)
    for role, state in harms.items():
        site.harm(role, state)
    report = site.diagnose()
    finding = faults(report)[0]
    assert troubles(report) == harms and report["health"] != "HEALTHY"
    assert finding["id"] == ("certificate-expires" if set(harms.values()) == {"ends-soon"} else "host-certificates"), report["findings"]

    site.follow(finding)
    assert "kube-apiserver" in site.restarted and ("ca" not in harms or "etcd" in site.restarted)
    site.member.ctl("put", "k", "v")
    assert site.asks(site.member.peer_port, site.pair("peer"))
    assert troubles(site.diagnose()) == {}


@pytest.mark.parametrize("installer", LAYOUTS)
def test_drawn_faults_are_gone_after_the_advice(installer, release):
    for seed in options.seeds([1, 2], share=1 / 8):
        with Sandbox(in_memory=True) as sandbox:
            rng, site = random.Random(f"{installer} {seed}"), Installation(sandbox, installer, release)
            # One certificate is left to connect with. A file that no setting names cannot be missed.
            named = ["server", "peer", *["api-server"] * (installer in ("kubeadm", "systemd"))]
            harms = {role: rng.choice(STATES if role in named else STATES[:-1]) for role in rng.sample(site.leaves, rng.randint(1, 2))}
            if installer == "systemd" and harms.get("peer") == "wrong-issuer":  # which only the peers can tell
                harms["peer"] = "expired"
            if "api-server" in named and rng.random() < 0.3:
                harms["ca"] = rng.choice(["expired", "ends-soon"])
            mend(site, harms)


@pytest.mark.parametrize("installer", LAYOUTS)
def test_only_the_certificate_of_the_api_server_is_left(sandbox, installer):
    site = Installation(sandbox, installer)
    mend(site, {role: "wrong-key" for role in site.leaves if role != "api-server"})


@pytest.mark.parametrize("with_ca", [False, True])
def test_all_certificates_of_kubeadm_expire_together(sandbox, release, with_ca):
    site = Installation(sandbox, "kubeadm", release)
    mend(site, dict.fromkeys(site.stems if with_ca else site.leaves, "expired"))


def test_rejections_from_before_a_renewal_are_no_fault(sandbox):
    site = Installation(sandbox, "kubeadm")
    expired = site.authority.issue("old", None, "", *dates("expired"))

    def rejection():
        assert not any(site.asks(site.member.port, expired) for _ in range(5))
        return [finding for finding in site.diagnose()["findings"] if "has expired" in str(finding)]
    assert "port scanner" not in str(wait_for("the rejections are reported", rejection))

    site.issue(*site.leaves)
    assert "has expired" not in str(site.diagnose()["findings"])


def test_the_other_hosts_are_renewed_with_this_hosts_installer(sandbox):
    with Sandbox(in_memory=True) as second, Sandbox(in_memory=True) as third:
        authority = Authority(sandbox.path("ca"), "ca")
        sites = [Installation(box, "kubeadm", joins=authority) for box in (sandbox, second, third)]
        for site in sites:
            site.member.name = f"cp{sites.index(site)}"
        for site in sites:
            site.member.spawn("--initial-cluster=" + ",".join(f"{each.member.name}={each.member.peer_url}" for each in sites))
        for site in sites:
            site.member.wait_until_ready()
        for site in sites[1:]:
            site.harm("server", "expired")

        def expiry(names):
            report = sites[0].diagnose()
            return next(((report, finding) for finding in faults(report) if f"certificate expired: {names}" in finding.values()), None)

        for site, names in (sites[1], "cp1, cp2"), (sites[2], "cp2"):
            report, finding = wait_for(f"the expiry at {names}", lambda names=names: expiry(names))
            assert report["may_fail"] == 0
            site.follow(finding)
            assert "kube-apiserver" in site.restarted
            site.member.ctl("put", "k", "v")


def test_an_old_copy_of_the_ca_in_a_bundle_is_listed_but_no_fault(sandbox):
    site = Installation(sandbox, "systemd")
    bundle = Path(site.pair("ca").certificate)
    bundle.write_text(site.authority_that_is("expired") + bundle.read_text())
    rows = [(row["position"], row["state"], row["needed"]) for row in site.diagnose()["certificates"] if row["role"] == "ca"]
    assert rows == [(1, "expired", False), (2, "ok", True)]


def blames_files(report):
    return any(finding["id"] == "host-certificates" for finding in report["findings"])


@pytest.mark.parametrize(("installer", "stem"), [("systemd", "/etc/etcd/tls/client"), ("systemd", "/etc/etcd/apiserver-etcd-client"),
                                                 ("kubeadm", "/etc/kubernetes/pki/etcd/client")])
def test_a_leftover_file_is_listed_but_no_fault(sandbox, installer, stem):
    site = Installation(sandbox, installer)
    site.stems["leftover"] = stem
    site.issue("leftover", state="expired")
    report = site.diagnose()
    assert [(row["path"], row["needed"]) for row in report["certificates"] if row["state"] == "expired"] == [(f"{stem}.crt", False)]
    assert not blames_files(report)


def test_a_passphrase_and_a_ca_that_only_the_peers_trust_are_not_checked(sandbox):
    site = Installation(sandbox, "systemd")
    key = Path(site.pair("api-server").key)
    key.write_text(openssl("pkey", "-in", key, "-aes256", "-passout", "pass:secret"))
    site.harm("peer", "wrong-issuer")
    report = site.diagnose()
    assert troubles(report) == {"peer": "not-checked", "api-server": "not-checked"} and not blames_files(report)


def test_the_certificates_with_which_a_member_connects_are_checked(sandbox):
    site = Installation(sandbox, "systemd")
    unit = site.host.path("/etc/systemd/system/etcd.service")
    for name in "client", "peer-client":
        site.stems[name] = f"/etc/{name}"
        site.issue(name, state="expired")
        unit.write_text(f"{unit.read_text().rstrip()} --{name}-cert-file=/etc/{name}.crt --{name}-key-file=/etc/{name}.key\n")
    assert troubles(site.diagnose()) == {"client": "expired", "peer": "expired"}


@pytest.mark.parametrize(("hosts", "expected"), [(["127.0.0.2"], {"server": "wrong-name"}), (["127.0.0.2", "127.0.0.1"], {}),
                                                 (["192.0.2.1"], {})], ids=["none named", "one named", "a proxy's"])
def test_the_server_certificate_must_name_an_advertised_url_of_this_host(sandbox, hosts, expected):
    site = Installation(sandbox, "systemd")
    unit = site.host.path("/etc/systemd/system/etcd.service")
    urls = ",".join(f"https://{host}:{site.member.port}" for host in hosts)
    unit.write_text(f"{unit.read_text().rstrip()} --advertise-client-urls={urls}\n")
    assert troubles(site.diagnose()) == expected


def test_a_member_that_is_alone_needs_no_certificate_for_dialing(sandbox):
    site = Installation(sandbox, "systemd")
    site.pair("peer").replace(site.authority.issue("peer", None, "IP:192.0.2.1", usage=["extendedKeyUsage=serverAuth"]))
    assert troubles(site.diagnose()) == {}


def test_an_expired_intermediate_in_a_chain_is_found(sandbox):
    site = Installation(sandbox, "systemd")
    middle = Authority(sandbox.path("middle"), "middle", signer=site.authority)
    middle.replace(site.authority.issue("middle", None, "", *dates("expired"), usage=["basicConstraints=critical,CA:TRUE"]))
    site.issue("api-server", by=middle)
    rows = [(row["path"], row["position"]) for row in site.diagnose()["certificates"] if row["state"] == "expired" and row["needed"]]
    assert rows == [("/etc/etcd/tls/kubernetes.crt", 2)]


def test_etcd_keeps_its_old_ca_until_it_is_restarted(sandbox):
    site = Installation(sandbox, "systemd", ETCD35)
    started = int(time.time())
    wait_for("a certificate can be newer than the start", lambda: time.time() > started + 1.1)
    site.authority = Authority(sandbox.path("new"), "new")
    site.pair("ca").replace(site.authority)
    site.issue(*site.leaves)

    finding = wait_for("the cause", lambda: next((each for each in site.diagnose()["findings"] if each["code"] == "host-certificates.unused"), None))
    site.follow(finding)
    site.member.ctl("put", "k", "v")


def test_clients_of_other_hosts_that_etcd_rejects_are_found_in_its_log(sandbox):
    site = Installation(sandbox, "kubeadm", ETCD35)
    expired = site.authority.issue("elsewhere", None, "", *dates("expired"))
    assert not any(site.asks(site.member.port, expired) for _ in range(3))
    site.member.wait_for_log("certificate has expired", 3)
    assert ("clients-rejected", "CALLER_EXPIRED") in [(finding["id"], finding["sign"]) for finding in site.diagnose()["findings"]]


def test_etcdtop_and_the_bundle_have_the_table(sandbox):
    site = Installation(sandbox, "kubeadm")
    site.harm("api-server", "expired")
    row = "expired       api-server "
    site.host.ctl("--local", "bundle", sandbox.path("bundle"))
    with tarfile.open(sandbox.path("bundle")) as bundle:
        assert row in bundle.extractfile("etcd-bundle/report.txt").read().decode()

    top = sandbox.terminal(OURS.etcdtop, "--local", height=50, **site.host.env)
    top.wait("client certificate expired")
    top.send("2")
    top.wait(row)


@pytest.mark.parametrize("quirk", ["key", "ca"])
def test_files_that_the_member_accepts_are_no_fault(sandbox, quirk):
    """Like etcd, it takes a key under another label, and a CA behind a damaged block. OpenSSL's reader takes neither."""
    site = Installation(sandbox, "systemd")
    key, ca = Path(site.pair("server").key), Path(site.pair("ca").certificate)
    if quirk == "key":
        key.write_text(re.sub("(BEGIN|END) .*PRIVATE KEY", r"\1 ECDSA PRIVATE KEY", key.read_text()))
    else:
        ca.write_text("-----BEGIN CERTIFICATE-----\n(removed)\n-----END CERTIFICATE-----\n" + ca.read_text())
    site.member.kill()
    site.member.spawn()
    wait_for("it serves with these files", lambda: site.host.ctl("--local", "put", "k", "v", status=None).returncode == 0)
    assert troubles(site.diagnose()) == {}
