"""A member that has missed `auth enable`, or a change of users, lets nobody change the cluster by its outdated users."""
import itertools
import json

import pytest
from harness import users
from harness.certificates import Authority, Security
from harness.client import grpc, rpc
from harness.programs import LAST_RELEASE, OURS
from harness.waiting import LIMIT, wait_for
from harness.wire import message

ROOT = "--user=root:rootpw"
NO_QUORUM = "cannot know that authentication is off"


def rules_at(member, *flags):
    listing = member.ctl("rule", "list", "-w", "json", "--cluster=false", *flags, status=None)
    return {status["rule"]["name"] for status in json.loads(listing.stdout or "{}").get("rules", [])}


def overrides_at(member, *flags):
    cells = json.loads(member.ctl("config", "show", "-w", "json", "--cluster=false", *flags).stdout)
    return {cell["name"] for cell in cells if cell["source"] == "override"}


def block(member, name, *flags, **options):
    return member.ctl("rule", "block", "address:127.0.0.77", f"--name={name}", "--cluster=false", *flags, **options)


def serving(member):
    """Waits until the member has a quorum. Root's login is ignored while authentication is off."""
    wait_for(f"{member} serves", lambda: member.ctl(ROOT, "--command-timeout=2s", "get", "key", status=None).returncode == 0)
    return member


def cut_off(cluster, member):
    """Returns a member that goes on with a quorum."""
    cluster.cut(member)
    return serving(cluster.others(member)[0])


@pytest.mark.quick
@pytest.mark.parametrize("words", ["rule remove kept --cluster=false", "config set log-level=debug --cluster=false", "client kill 127.0.0.77"])
def test_without_a_quorum_nobody_changes_anything_anonymously(cluster, words):
    first, *others = cluster
    block(first, "kept")
    for other in others:
        other.kill()
    assert NO_QUORUM in first.ctl(*words.split(), status=1).stderr
    assert rules_at(first) == {"kept"} and not overrides_at(first)


def test_a_call_that_waited_for_the_quorum_is_checked_against_the_new_users(sandbox):
    cluster = sandbox.cluster(3, network=sandbox.network()).start()
    stale = cluster.followers()[0]
    revision = [stale.client.put(b"key", b"value") for _ in range(3)][-1].header.revision
    leader = cut_off(cluster, stale)
    wait_for("it has no leader", lambda: stale.status().leader == 0)
    users.enable(leader)

    anybody = users.User(stale)
    requests = {"KV/Compact": {1: revision}, "Maintenance/Alarm": {1: rpc.AlarmRequest.ACTIVATE, 2: 1, 3: rpc.NOSPACE},
                "Cluster/MemberAdd": {1: "http://127.0.0.77:1", 2: 1}}
    calls = [anybody.channel.unary_unary(f"/etcdserverpb.{method}").future(message(fields), LIMIT) for method, fields in requests.items()]
    anybody.must("Maintenance/Status")
    cluster.heal()
    assert all(call.code() != grpc.StatusCode.OK for call in calls)
    leader.ctl(ROOT, "get", "key", f"--rev={revision - 1}")
    assert leader.ctl(ROOT, "alarm", "list").stdout == ""
    assert "127.0.0.77" not in leader.ctl(ROOT, "member", "list").stdout


@pytest.mark.parametrize("change", ["nothing", "user revoke-role operator root", "user passwd operator --interactive=false"])
def test_a_provisional_change_spreads_only_if_the_users_are_unchanged(sandbox, change):
    cluster = sandbox.cluster(3, network=sandbox.network()).start()
    stale = cluster.followers()[0]
    users.enable(stale).add_user("operator", "old", "root")
    operator = users.as_user(stale, "operator", "old")
    block(stale, "removed", ROOT)
    wait_for("all have the rule", lambda: all(rules_at(member, ROOT) == {"removed"} for member in cluster))
    leader = cut_off(cluster, stale)
    if change != "nothing":
        leader.ctl(ROOT, *change.split(), input="new\n")

    operator.must("cetcdpb.Rules/RuleRemove", {1: "removed"})
    operator.must("cetcdpb.Rules/RuleSet", {1: {1: "added", 2: 1, 5: "127.0.0.77"}})
    operator.must("cetcdpb.Rules/SettingSet", {1: {1: "auto-compaction-retention", 2: "1s"}})
    stale.wait_for_log('"name":"added"')
    assert not stale.records("a setting is overridden")

    cluster.heal()
    if change == "nothing":
        wait_for("all follow", lambda: all(member.records("a setting is overridden") for member in cluster))
        assert all(rules_at(member, ROOT) == {"added"} for member in cluster)
        return
    stale.wait_for_log("dropped provisional changes")
    block(stale, "later", ROOT)
    wait_for("all agree", lambda: all(rules_at(member, ROOT) == {"removed", "later"} for member in cluster))
    assert not any(member.records("a setting is overridden") for member in cluster)


def test_a_rule_that_was_carried_to_a_member_without_a_quorum_stays_removed(sandbox):
    network, authority = sandbox.network(), Authority(str(sandbox.path("ca")), "ca")
    names = ",".join(f"IP:{network.prefix}.{host}" for host in range(1, 7))
    security = Security(authority, authority.issue("server", names=names), authority.issue("root"))
    cluster = sandbox.cluster(3, network=network, security=security).start()
    first, _, stale = cluster
    cluster.move_leader(first)
    cluster.cut(stale)
    wait_for("it has no leader", lambda: stale.status().leader == 0)
    block(first, "incident", "--cluster=true")
    assert rules_at(stale) == {"incident"}

    stale.stop()
    first.ctl("rule", "remove", "incident", "--cluster=false")
    cluster.heal()
    stale.start()
    block(stale, "later")
    wait_for("all agree", lambda: all(rules_at(member) == {"later"} for member in cluster))


@pytest.mark.soak
def test_rules_and_settings_pass_through_a_rolling_upgrade_and_a_rollback(sandbox):
    cluster = sandbox.cluster([LAST_RELEASE] * 3).start()
    users.enable(cluster[0])
    cluster[0].ctl(ROOT, "config", "set", "auto-defrag-threshold=7")
    names = set()
    for release, member in itertools.product([OURS, LAST_RELEASE], cluster):
        member.stop()
        name, other = f"{release}-without-{member.name}", serving(cluster.others(member)[0])
        block(other, name, ROOT, release=LAST_RELEASE if member is cluster[1] else OURS)
        names.add(name)
        member.release = release
        member.start()
        wait_for("all have the rules", lambda: all(rules_at(each, ROOT) == names for each in cluster))
    assert all(overrides_at(member, ROOT) == {"auto-defrag-threshold"} for member in cluster)
    assert not any(member.records("did not take over") or member.records("too old") for member in cluster)
