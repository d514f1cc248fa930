"""A member that has missed `auth enable`, or a change of users, lets nobody change the cluster by its outdated users."""
import json

import pytest
from harness import users
from harness.certificates import Authority, Security
from harness.client import grpc, rpc
from harness.programs import ETCD35, OURS, RELEASES
from harness.waiting import LIMIT, wait_for
from harness.wire import message

ROOT = "--user=root:rootpw"
NO_QUORUM = "cannot know that authentication is off"
SEVENTH = RELEASES["0.7.0"]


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
@pytest.mark.parametrize("upgraded", ["while cut off", "after their return"])
def test_what_stale_earlier_releases_have_accepted_stays_with_them(sandbox, upgraded):
    cluster = sandbox.cluster([OURS] * 3 + [SEVENTH] * 2, network=sandbox.network()).start()
    current, stale = cluster.members[:3], cluster.members[3:]
    cluster.move_leader(current[0])
    block(stale[0], "kept")
    wait_for("all have the rule", lambda: all(rules_at(member) == {"kept"} for member in cluster))
    for member in stale:
        cluster.cut(member, current)
    users.enable(current[0])
    block(stale[0], "anonymous")
    stale[0].ctl("rule", "remove", "kept", "--cluster=false")
    stale[0].ctl("config", "set", "auto-defrag-threshold=7", "--cluster=false")
    wait_for("both have the changes", lambda: overrides_at(stale[1]) == {"auto-defrag-threshold"})

    if upgraded == "after their return":
        cluster.heal()
        current[0].wait_for_log("did not take over changes")
        serving(stale[1])
        serving(stale[0]).ctl(ROOT, "config", "set", "auto-defrag-min-bytes=7", release=SEVENTH, status=None)
    for member in stale:
        member.stop()
        member.release = OURS
        member.spawn()
    cluster.heal()
    for member in stale:
        block(serving(member), member.name, ROOT)
    later = {member.name for member in stale}
    wait_for("root's rules arrive", lambda: all(rules_at(member, ROOT) == {"kept"} | later for member in current))
    assert not any("auto-defrag-threshold" in overrides_at(member, ROOT) for member in current)
    assert "anonymous" in rules_at(stale[0], ROOT)

    current[0].ctl(ROOT, "rule", "remove", "anonymous")
    current[0].ctl(ROOT, "config", "reset", "auto-defrag-threshold")
    block(current[0], "kept", ROOT, "--cluster=true")
    assert all(rules_at(member, ROOT) == {"kept"} | later for member in cluster)
    assert not any("auto-defrag-threshold" in overrides_at(member, ROOT) for member in cluster)


@pytest.mark.soak
def test_the_rules_of_the_only_member_that_had_any_reach_all_in_an_upgrade(sandbox):
    cluster = sandbox.cluster([SEVENTH, ETCD35, ETCD35]).start()
    users.enable(cluster[0])
    block(cluster[0], "kept", ROOT)
    cluster[0].ctl(ROOT, "config", "set", "quota-backend-bytes=8GiB")
    for member in cluster:
        member.stop()
        member.release = OURS
        block(member.start(), member.name, ROOT)
    names = {"kept", *(member.name for member in cluster)}
    wait_for("all have the rules", lambda: all(rules_at(member, ROOT) == names for member in cluster))
    assert all(overrides_at(member, ROOT) == {"quota-backend-bytes"} for member in cluster)
    assert not any(member.records("did not take over") for member in cluster)


@pytest.mark.soak
@pytest.mark.parametrize("earlier", [RELEASES["0.6.0"], SEVENTH], ids=str)
def test_rules_pass_through_a_rolling_upgrade_with_authentication(sandbox, earlier):
    cluster = sandbox.cluster([earlier] * 3).start()
    users.enable(cluster[0])
    names = set()
    for member in cluster:
        member.stop()
        other = serving(cluster.others(member)[0])
        names.add(f"without-{member.name}")
        block(other, f"without-{member.name}", ROOT, "--cluster=true")
        member.release = OURS
        member.start()
        wait_for("all have the rules", lambda: all(rules_at(each, ROOT) == names for each in cluster))


@pytest.mark.soak
def test_without_authentication_an_earlier_release_passes_its_changes_on(sandbox):
    cluster = sandbox.cluster([OURS, OURS, SEVENTH]).start()
    block(cluster[2], "added")
    wait_for("the rule arrives", lambda: rules_at(cluster[0]) == {"added"})


@pytest.mark.soak
def test_an_earlier_etcdctl_carries_a_checked_change(cluster):
    users.enable(cluster[0])
    done = cluster[0].ctl(ROOT, "config", "set", "auto-defrag-threshold=7", release=SEVENTH)
    assert done.stdout.count("7 (override)") == 3
