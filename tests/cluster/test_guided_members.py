"""etcdctl member grow, move and replace, each with a new member that starts from the printed settings; names for ids."""
import re
import shlex

import pytest
from harness.certificates import Authority, Certificates, Security
from harness.programs import ETCD35, OURS, built
from harness.waiting import wait_for


def voters(member):
    return sorted(line.split(", ")[2:4] for line in member.ctl("member", "list").stdout.splitlines() if line.endswith("false"))


def start_as_printed(member, said):
    """Takes flags, variables, YAML or a manifest's arguments."""
    own = {"data-dir": member.data, "listen-peer-urls": member.peer_url, "listen-client-urls": member.endpoint,
           "advertise-client-urls": member.endpoint}
    flags = [*member.flags, *(f"--{flag}={value}" for flag, value in own.items())]
    printed = said.split("\n\n")[1]
    words = shlex.split(printed.replace("\\\n", ""))
    if words[0] == "name:":
        path = member.sandbox.path(f"{member}.yaml")
        path.write_text("".join(f"{flag}: {value}\n" for flag, value in own.items()) + printed)
        flags = [f"--config-file={path}"]
    elif words[0].startswith("ETCD_"):
        member.env.update(word.split("=", 1) for word in words)
    else:
        flags += [word for word in words[1:] if word != "-"]
    member.launch(*member.wrapper, member.release.etcd, *flags)


@pytest.mark.quick
@pytest.mark.parametrize(("release", "form", "mark"), [
    (OURS, "env", "ETCD_NAME=b2"), pytest.param(ETCD35, "yaml", 'name: "b2"', marks=pytest.mark.soak)])
def test_a_cluster_grows_and_its_leader_moves(sandbox, release, form, mark):
    first = sandbox.member(release=release).start()
    first.client.put(b"key", b"value")
    second, third = sandbox.member(release=release), sandbox.member(release=release)
    grow = "member", "grow", "b2", f"--peer-urls={second.peer_url}"
    start_as_printed(second, first.ctl(*grow, "--no-wait", f"--settings-as={form}").stdout)
    assert "has joined" in first.ctl(*grow).stdout
    assert "Promoting" not in first.ctl(*grow).stdout
    first.ctl("move-leader", "b2")  # a name that could be an id
    wait_for("the removal", lambda: second.ctl("member", "remove", first.name, status=None).returncode == 0)
    first.ended()

    move = "member", "move", "b2", f"--peer-urls={third.peer_url}"
    said = second.ctl(*move, "--no-wait", env=sandbox.host_with(second)).stdout
    assert mark in said  # the form of the member that runs here
    assert voters(second) == [["b2", second.peer_url]]
    start_as_printed(third, said)
    assert re.search("Promoting.*Removing.*has moved", second.ctl(*move).stdout, re.S)
    second.ended()
    assert voters(third) == [["b2", third.peer_url]]
    assert third.client.get(b"key").count == 1


def test_a_move_waits_until_the_new_member_knows_that_it_votes(sandbox):
    """The only voter commits the promotion alone, and the slow disk makes the new member apply it later."""
    old = sandbox.member().start()
    new = sandbox.member(wrapper=[built("tests/bench/slow_sync"), "200"])
    move = "member", "move", old.name, f"--peer-urls={new.peer_url}"
    start_as_printed(new, old.ctl(*move, "--no-wait", "--settings-as=flags").stdout)
    assert "has moved" in old.ctl(*move).stdout
    old.ended()
    assert voters(new) == [[old.name, new.peer_url]]


def test_a_wrong_url_changes_nothing(sandbox):
    certificates = Certificates(str(sandbox.folder))
    security = certificates.security(mutual=True, peers=True)
    other = Authority(str(sandbox.folder), "other")
    member, stranger = (sandbox.member(security=security).start() for _ in range(2))
    foreign = sandbox.member(security=Security(other, other.issue("peer", names="IP:127.0.0.1"), peers=True)).start()
    free = f"https://127.0.0.1:{sandbox.port()}"
    for url, why in {free.replace("https", "http"): "use https", free.replace("127.0.0.1", "0.0.0.0"): "only for listening",
                     "https://a..b:2380": "does not resolve", "https://127.0.0.1:238000": "its port", member.endpoint: "client port",
                     member.peer_url: "has the peer URL", f"https://localhost:{member.peer_port}": "address of the member",
                     stranger.peer_url: "already answers", foreign.peer_url: "untrusted CA"}.items():
        assert why in member.ctl("member", "grow", "new", f"--peer-urls={url}", "--no-wait", status=1).stderr
    member.ctl("member", "grow", member.name, f"--peer-urls={free}", status=128)
    member.ctl("member", "move", "nobody", f"--peer-urls={free}", status=128)

    plain = free.replace("https", "http")
    member.ctl("member", "grow", "new", f"--peer-urls={plain}", "--no-wait", "--skip-url-check")
    member.ctl("member", "remove", plain)
    assert len(member.client.member_list_().members) == 1


def test_replace_takes_a_doubtful_url_only_if_told_to(sandbox):
    member, new = sandbox.member().start(), sandbox.member().start()
    replace = "member", "replace", new.name, f"--peer-urls={new.peer_url}"
    assert "already answers" in member.ctl(*replace, "--no-wait", status=1).stderr
    done = member.ctl(*replace, "--no-wait", "--skip-url-check", "--settings-as=env")
    assert done.stdout.count(f"{member.name}={member.peer_url}") == 1
    new.stop()
    new.data = sandbox.path("empty")
    start_as_printed(new, done.stdout)
    assert "is replaced" in member.ctl(*replace).stdout


def test_loopback_is_refused_among_real_hosts(sandbox):
    member = sandbox.cluster(1, network=sandbox.network()).start()[0]
    assert "loopback" in member.ctl("member", "grow", "new", f"--peer-urls=http://localhost:{sandbox.port()}", "--no-wait", status=1).stderr


def test_an_administrator_known_by_certificate_promotes_through_a_follower(sandbox):
    cluster = sandbox.cluster(3, security=Certificates(str(sandbox.folder)).security(mutual=True, peers=True)).start()
    leader, follower, lost = sorted(cluster, key=lambda member: member.id())
    cluster.move_leader(leader)
    for words in "user add root:secret", "user grant-role root root", "auth enable":
        leader.ctl(*words.split())
    lost.kill()
    lost.data = sandbox.path("empty")
    replace = sandbox.spawn(*follower.ctl_command("member", "replace", lost.name))
    replace.wait_for_log("waiting for it to start")
    assert len(voters(leader)) == 2
    start_as_printed(lost, replace.log())
    assert replace.ended() == 0

    new = cluster.new_member()
    said = follower.ctl("member", "grow", new.name, f"--peer-urls={new.peer_url}", "--no-wait", "--settings-as=manifest").stdout
    assert len(voters(leader)) == len(voters(lost)) == 3
    start_as_printed(new, said)
    wait_for("the promotion", lambda: follower.ctl("member", "promote", new.name, status=None).returncode == 0)
