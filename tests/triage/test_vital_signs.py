"""diagnose measures the vital signs of real members, without waiting for traffic."""
import pytest
from diagnosis import look
from faults import inject
from harness.certificates import Authority, Security
from harness.programs import ETCD34, ETCD35, OURS, run
from harness.waiting import wait_for


def signs(report, name):
    return [member["vitals"][name] for member in report["members"]]


def secure_cluster(sandbox, release):
    """Returns the running cluster, the CA, and the files that its peer ports use."""
    authority = Authority(sandbox.path("ca"), "authority")
    pair = authority.issue("member", names="IP:127.0.0.1")
    security = Security(authority, pair, authority.issue("root"), clients=False, peers=True)
    return sandbox.cluster([release] * 3, security=security).start(), authority, pair


def test_slow_disks_are_found_at_idle(sandbox, release):
    cluster = sandbox.cluster([release] * 3).start()
    for member in cluster:
        inject(member, "delay_exit=90ms")
    wait_for("the disks are named", lambda: "disks-slow" in [finding["id"] for finding in look(cluster[:1])["findings"]])
    assert cluster[0].client.revision() == 1


@pytest.mark.parametrize("release", [ETCD34, pytest.param(ETCD35, marks=pytest.mark.soak)], ids=str)
def test_a_peer_port_shows_its_certificate_to_a_stranger(sandbox, release):
    """In TLS 1.2, which is all that 3.4 speaks, the refusal comes before the handshake has ended."""
    cluster, authority, pair = secure_cluster(sandbox, release)
    assert [sign["state"] for sign in signs(look(cluster[:1]), "peer_certificate_seconds")] == ["good"] * 3

    cluster[0].wait_for_log("etcdctl-diagnose.invalid")
    log = sandbox.path("member.log")
    with open(log, "w", encoding="utf-8") as out:
        out.write(cluster[0].log())
    assert "etcdctl-diagnose.invalid" not in run(OURS.etcdctl, "diagnose", "-v", log, status=None).stdout

    intermediate = Authority(authority.directory, "intermediate", signer=authority)  # it has 400 days
    pair.replace(intermediate.issue("lasting", names="IP:127.0.0.1", start="200101000000Z", end="490101000000Z"))
    assert [sign["high"] // 86400 for sign in signs(look(cluster[:1]), "peer_certificate_seconds")] == [399] * 3

    pair.replace(authority.issue("expired", names="IP:127.0.0.1", start="200101000000Z", end="210101000000Z"))
    report = look(cluster[:1])
    assert "peer-certificate.expired" in [finding["code"] for finding in report["findings"]]


def test_members_report_the_signs_of_those_that_cannot_be_reached(sandbox):
    """The members advertise client URLs at which nobody listens."""
    cluster, _, _ = secure_cluster(sandbox, OURS)
    for member in cluster[1], cluster[2]:
        member.stop()
        member.start(f"--advertise-client-urls=http://127.0.0.1:{sandbox.port()}")

    def all_are_known():
        report = look(cluster[:1])
        return all(sign["state"] == "good" for member in report["members"] for sign in member["vitals"].values()) and report
    report = wait_for("all signs are good", all_are_known)
    assert [sign["source"] for sign in signs(report, "disk_sync_seconds")] == ["metrics", "report", "report"]
    assert [sign["source"] for sign in signs(report, "peer_certificate_seconds")] == ["report"] * 3
    assert "etcdctl-diagnose.invalid" not in "".join(member.log() for member in cluster)


def test_read_only_sends_no_entries(sandbox):
    member = sandbox.member().start()
    before = member.status().raftIndex
    look([member], "--read-only")
    assert member.status().raftIndex == before
    look([member])
    assert before < member.status().raftIndex <= before + 5
