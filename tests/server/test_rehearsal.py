"""A member warns of what will fail at the next restart, and of log lines that it loses. Each condition has a kind."""
import os
import re
import shutil

import pytest
from harness import wire
from harness.certificates import Authority, Security
from harness.programs import SOURCE
from harness.waiting import wait_for

KINDS = {int(number): name for name, number in re.findall(
    r"(\w+) = (\d+);", re.search(r"enum Kind \{(.*?)\}", (SOURCE / "proto/conditions.proto").read_text(), re.DOTALL)[1])}


def conditions(member):
    """{kind: detail}"""
    found = [wire.fields_of(condition) for condition in member.client.report().get(8, [])]
    return {KINDS[condition.get(8, [0])[0]]: condition.get(2, [b""])[0].decode() for condition in found}


RENEWALS = {
    "IP SANs": lambda authority, _: authority.issue("nameless", names="DNS:other.example"),
    "key usage": lambda authority, _: authority.issue("serving", names="IP:127.0.0.1", usage=("extendedKeyUsage=serverAuth",)),
    "unknown authority": lambda _, folder: Authority(folder, "other").issue("foreign", names="IP:127.0.0.1"),
}


@pytest.mark.parametrize("reason", RENEWALS)
def test_a_renewed_peer_certificate_that_will_be_refused_is_told_until_it_is_fixed(sandbox, reason):
    authority = Authority(sandbox.folder, "ca")
    pair = authority.issue("peer", names="IP:127.0.0.1")
    member = sandbox.member(security=Security(authority, pair, clients=False, peers=True)).start()
    assert "PEER_CERTIFICATE_REFUSED" not in conditions(member)
    pair.replace(RENEWALS[reason](authority, sandbox.folder))
    assert reason in wait_for("it is told", lambda: conditions(member).get("PEER_CERTIFICATE_REFUSED"))
    pair.replace(authority.issue("fixed", names="IP:127.0.0.1"))
    wait_for("it is over", lambda: "PEER_CERTIFICATE_REFUSED" not in conditions(member))


def test_a_member_that_never_accepted_itself_is_not_warned(sandbox):
    authority = Authority(sandbox.folder, "ca")
    pair = authority.issue("peer", names="IP:127.0.0.1")
    member = sandbox.member("--peer-cert-allowed-cn=others", security=Security(authority, pair, clients=False, peers=True)).start()
    shutil.copy(authority.issue("unfit").key, pair.key)
    wait_for("the files are looked at without a connection", lambda: "NEW_CERTIFICATE" in conditions(member))
    assert "PEER_CERTIFICATE_REFUSED" not in conditions(member)


def test_a_configuration_file_with_a_typo_is_told_until_it_is_fixed(sandbox):
    member, path = sandbox.member(), sandbox.path("etcd.yaml")
    good = (f"data-dir: {member.data}\nlisten-client-urls: {member.endpoint}\nadvertise-client-urls: {member.endpoint}\n"
            f"listen-peer-urls: {member.peer_url}\n")
    path.write_text(good + "confine: false\n")  # otherwise it would have to lie in /etc
    member.start(f"--config-file={path}")
    path.write_text(good + "snapshot-count: many\n")
    assert "snapshot-count" in wait_for("it is told", lambda: conditions(member).get("CONFIGURATION_REFUSED"))
    path.write_text(good)
    wait_for("it is over", lambda: "CONFIGURATION_REFUSED" not in conditions(member))


def test_a_configuration_file_that_the_member_may_not_read_again_is_no_fault(sandbox):
    member, path = sandbox.member(), sandbox.path("etcd.yaml")
    path.write_text(f"data-dir: {member.data}\nlisten-client-urls: {member.endpoint}\nadvertise-client-urls: {member.endpoint}\n"
                    f"listen-peer-urls: {member.peer_url}\n")
    member.start(f"--config-file={path}").stop()
    assert "would not start" not in member.log()


def test_lines_that_a_pipe_does_not_take_are_told(sandbox):
    reader, writer = os.pipe()
    sandbox.defer(os.close, reader)
    sandbox.defer(os.close, writer)
    member = sandbox.member("--warning-apply-duration=1ns").start(stderr=writer)
    detail = wait_for("it is told", lambda: member.client.put(b"k" * 3000) and conditions(member).get("LOG_DROPS"))
    assert "nothing is reading" in detail and "SLOW_APPLY" in conditions(member)
    member.kill()


def test_lines_that_a_full_disk_does_not_take_are_told(sandbox):
    member = sandbox.member("--log-outputs=/dev/full").start()
    assert "No space left" in wait_for("it is told", lambda: conditions(member).get("LOG_DROPS"))
