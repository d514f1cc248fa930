"""Certificates of other issuers cause no false alarm, and no order of their replacement locks a client out."""
import itertools
import json
import re
import ssl
import time
import urllib.request
from pathlib import Path
from typing import NamedTuple

import pytest
from harness.certificates import Authority, Pair, Security
from harness.options import scale
from harness.programs import ETCD35, OURS, run
from harness.waiting import wait_for


class Style(NamedTuple):
    hours: int                      # the lifetime of certificates, of which two thirds have passed
    has_intermediate: bool = False
    has_clients_ca: bool = False
    has_expired_ca: bool = False    # in its bundle
    keeps_name: bool = True         # when the CA is replaced


STYLES = {"kubeadm": Style(8760), "cfssl": Style(8760, has_clients_ca=True, keeps_name=False), "cert-manager": Style(2160, has_clients_ca=True),
          "vault": Style(24, has_intermediate=True, keeps_name=False), "spire": Style(1, has_intermediate=True, has_expired_ca=True)}
STEPS = ("bundle", "renew", "only new")


def in_hours(hours):
    return time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + hours * 3600))


def pem(*pairs):
    return "".join(Path(pair.certificate).read_text() for pair in pairs)


class Generation:
    def __init__(self, folder, style, used=2 / 3):
        suffix = "" if style.keeps_name else folder.name
        self.root = Authority(str(folder), "root", common=f"members{suffix}")
        issuer = Authority(str(folder), "issuer", signer=self.root) if style.has_intermediate else self.root
        clients = Authority(str(folder), "clients", common=f"clients{suffix}") if style.has_clients_ca else issuer
        dates = {"start": in_hours(-style.hours * used), "end": in_hours(style.hours * (1 - used))}
        self.own, self.client = issuer.issue("member", names="IP:127.0.0.1", **dates), clients.issue("client", **dates)
        self.for_peers = pem(self.root)
        if style.has_expired_ca:
            self.for_peers += pem(self.root.issue("former", start=in_hours(-48), end=in_hours(-24), usage=["basicConstraints=CA:TRUE"]))
        self.for_clients = self.for_peers + (pem(clients) if style.has_clients_ca else "")


class Site:
    def __init__(self, sandbox, style, release=OURS, **age):
        self.sandbox = sandbox
        self.old, self.new = (Generation(sandbox.path(name), style, **age) for name in ("old", "new"))
        self.own, both = Pair(str(sandbox.path("own"))), Pair(str(sandbox.path("both")))
        Path(both.certificate).write_text(pem(self.old.root, self.new.root))
        self.own.replace(self.old.own)
        self.trust(self.old)
        self.member = sandbox.member(release=release, security=Security(both, self.own, self.old.client, peers=True))
        self.member.flags += [f"--trusted-ca-file={sandbox.path('for_clients')}", f"--peer-trusted-ca-file={sandbox.path('for_peers')}"]
        self.host = sandbox.host_with(self.member.start())

    def trust(self, *generations):
        for name in "for_clients", "for_peers":
            self.sandbox.path("next").write_text("".join(getattr(generation, name) for generation in generations))
            self.sandbox.path("next").rename(self.sandbox.path(name))

    def take(self, step):
        if step == "renew":
            self.own.replace(self.new.own)
        else:
            self.trust(*([self.old] if step == "bundle" else []), self.new)

    def admits(self, pair, url):
        try:
            with urllib.request.urlopen(f"{url}/version", context=self.member.security.context(pair, ()), timeout=60):
                return True
        except (OSError, ssl.SSLError):
            return False

    def findings(self):
        report = json.loads(self.member.ctl("diagnose", "-w", "json", env=self.host, status=None).stdout)
        return [finding["id"] for finding in report["findings"] if "certificate" in finding["id"] or finding["id"] == "ca-rotation"]


@pytest.mark.parametrize("style", STYLES)
def test_a_working_pki_gives_no_warning(sandbox, style):
    site = Site(sandbox, STYLES[style])
    assert site.findings() == []
    assert "certificate" not in run(*site.member.command(), "--check-config").stderr
    assert "Next step: none" in site.member.ctl("cert", "status").stdout


def test_a_missed_renewal_of_a_short_lived_certificate_is_reported(sandbox):
    assert Site(sandbox, STYLES["vault"], used=0.95).findings() == ["certificate-expires"]


@pytest.mark.parametrize("style", scale(["cfssl", "spire"], in_soak=STYLES))  # these two differ in every trait
@pytest.mark.parametrize("order", list(itertools.permutations(STEPS)), ids="-".join)
def test_a_ca_is_trusted_until_it_is_retired(sandbox, style, order):
    site, pki = Site(sandbox, STYLES[style]), STYLES[style]
    for count, step in enumerate(order, 1):
        site.take(step)
        files = [done for done in order[:count] if done != "renew"]
        is_removed = files[-1:] == ["only new"]
        is_retired = is_removed and "renew" in order[:count]
        assert site.admits(site.old.own, site.member.peer_url) != is_retired, step
        assert site.admits(site.old.client, site.member.endpoint) != (is_removed if pki.has_clients_ca else is_retired), step
        assert site.admits(site.new.client, site.member.endpoint) == bool(files), step


@pytest.mark.parametrize("release", [OURS, ETCD35], ids=str)
def test_a_ca_file_that_came_too_early_is_no_reason_for_a_restart(sandbox, release):
    site = Site(sandbox, STYLES["kubeadm"], release)
    assert site.findings() == []
    site.take("only new")
    wait_for("the finding", lambda: site.findings() == ["ca-rotation"])
    assert "keep all members running" in site.member.ctl("diagnose", env=site.host, status=None).stdout
    site.take("bundle")
    wait_for("its end", lambda: site.findings() == [])


def test_a_rotation_may_lead_to_a_ca_with_an_earlier_date(sandbox):
    site = Site(sandbox, STYLES["kubeadm"])
    site.take("bundle")
    earlier = re.search(r"CA (\w+) .*\(old\)", site.member.ctl("cert", "status", "--next=reissue").stdout)[1]
    site.member.ctl("cert", "status", f"--to={earlier}", "--next=drop")


def test_a_certificate_from_an_intermediate_ca_carries_its_chain(sandbox):
    root = Authority(str(sandbox.path("pki")), "root")
    Authority(str(sandbox.path("pki")), "issuer", signer=root)
    run("sh", "-c", "mkdir made; cp pki/issuer.key made/ca.key; cat pki/issuer.pem pki/root.pem >made/ca.crt", cwd=sandbox.folder)
    run(OURS.etcdutl, "cert", "add", sandbox.path("made"), "web")
    issued = sandbox.path("made/web/tls.crt")
    run("openssl", "verify", "-CAfile", root.certificate, "-untrusted", issued, issued)
