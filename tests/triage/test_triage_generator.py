"""Draws a cluster (ours or etcd's, sometimes spread over a continent), the tool's position, and a fault, two faults or none.
A client at each member measures the truth, and `diagnose` is judged by it. Each draw prints a line; `--seed=N -s` repeats one.
ETCD37_BIN adds etcd 3.7 to 3.5. The soak needs strace and nftables.
RECORD_FACTS names a folder for the facts of each draw, such as recorded/, which a unit test replays.

Other draws follow the advice (on_call.py) until the cluster is healthy. TRIAGE_TOOLS names a folder with another etcdctl for them."""
import collections
import concurrent.futures
import functools
import itertools
import json
import math
import os
import random
import re
import shlex
import threading
import time
from pathlib import Path

import pytest
from diagnosis import BUSY, Overload, diagnose_starved
from faults import ADVISED, FAULTS, OBSERVED, TRAPS, Scene
from harness import options
from harness.certificates import Authority, Security
from harness.client import Client, grpc
from harness.programs import ETCD35, ETCD37, OPTIMIZED, OURS, Release, run
from harness.sandbox import Sandbox
from on_call import OnCall
from positions import POSITIONS, BehindBalancer, BehindCallBalancer, Desk, FarAway, OneEndpoint, OnHost

SETTLE = 7  # seconds between the fault and the diagnosis; etcd takes five to give up a connection
SLOW = 0.5  # well above the 0.2 s of triage, so that a busy machine does not put the two on different sides
CALL_LIMIT = 2  # seconds after which a bystander gives up
DESTRUCTIVE = re.compile(r"member remove|force-new-cluster|replace the member|stop the member|restore the|data directory away")
CHANGES = re.compile(r"compaction|defrag|alarm|member (remove|promote)|snapshot|downgrade|rule ")  # other tests run these
ALWAYS = "honest", "decided", "quiet", "measured", "no_false_disk", "harmless", "proved"  # what no draw may miss
# apart: the round trip between two members, in milliseconds; size: 0 draws one
Setup = collections.namedtuple("Setup", "release where apart size", defaults=(OPTIMIZED, Desk, 0, 0))


class Bystander(threading.Thread):
    """Writes and reads at one member, and keeps when each call began, how long it took and whether this cluster answered it."""

    def __init__(self, member, over, prefixes=(b"bystander/",)):
        super().__init__(daemon=True)
        self.member, self.over, self.calls = member, over, []
        self.keys = (b"%s%s-%d" % (prefix, member.name.encode(), turn) for turn in itertools.count() for prefix in prefixes)
        self.cluster_id = member.client.get(b"w").header.cluster_id
        self.start()

    def run(self):
        with Client(self.member, timeout=CALL_LIMIT) as client:
            while not self.over.wait(0.25):
                for call in lambda: client.put(next(self.keys), b"x" * 200), lambda: client.get(b"w"):
                    begun = time.monotonic()
                    try:
                        succeeded = call().header.cluster_id == self.cluster_id
                    except grpc.RpcError:
                        succeeded = False
                    self.calls.append((begun, time.monotonic() - begun, succeeded))

    @property
    def has_just_failed(self):
        _, took, succeeded = self.calls[-1]
        return took > SLOW or not succeeded

    def bad_calls(self, begin, end):
        """How long each took, of those in that time."""
        return [took for begun, took, succeeded in self.calls if begun < end and begun + took > begin and (took > SLOW or not succeeded)]

    def bad_share(self, begin, end):
        """Of the calls or of the time, since a call that waits keeps others from being made; 0 if only one was bad."""
        bad, count = self.bad_calls(begin, end), sum(begun < end and begun + took > begin for begun, took, _ in self.calls)
        return max(len(bad) / count, min(1, sum(bad) / (end - begin))) if len(bad) > 1 else 0


def faults_of(release, among=FAULTS):
    return [fault for fault in among if release.ours or "ours" not in fault.needs]


def faults_named(names):
    by_name = {fault.harm.__name__: fault for fault in FAULTS + ADVISED + OBSERVED}
    return [by_name[name] for name in names.split()]


def draw_setup(rng, positions=POSITIONS):
    originals = [ETCD35, ETCD37 if "ETCD37_BIN" in os.environ else ETCD35]
    return Setup(rng.choice([OPTIMIZED, OPTIMIZED, *originals]), rng.choice(positions), rng.choice([0, 0, 0, 0, 70, 140]))


def draw_faults(rng, release):
    usable = faults_of(release, FAULTS + OBSERVED)

    def one():
        resource = rng.choice(sorted({fault.resource for fault in usable} | {"link"}) + ["link", "link", "disk"])
        return rng.choice([fault for fault in usable if fault.resource == resource])
    faults = [one() for _ in range(rng.choices([0, 1, 2], [25, 65, 10])[0])]
    if faults and rng.random() < 0.15:  # as when a wrong change is rolled out
        faults = faults[:1] * 2
    return faults[:1] if all("all members" in fault.needs for fault in faults) else faults  # the second would be refused


def new_cluster(sandbox, release, size, needs, apart=0):
    """It is not started yet."""
    network, authority, settings = sandbox.network(slow="delay" in needs or apart > 0), None, {}
    if needs & {"tls", "client tls"}:
        authority = Authority(sandbox.path("ca"), "authority")
        prefixes = [network.prefix, *([network.peer_prefix] if network.slow else [])]
        pair = authority.issue("member", names=",".join(f"IP:{prefix}.{number + 1}" for prefix in prefixes for number in range(size + 1)))
        settings["security"] = Security(authority, pair, authority.issue("root"), clients="client tls" in needs, peers="tls" in needs)
    flags = ["--quota-backend-bytes=60000000"] * ("quota" in needs)
    cluster = sandbox.cluster([release] * size, *flags, network=network, **settings)
    for member in cluster if "volume" in needs else ():
        sandbox.small_disk(member.data, 1000)
    if apart:
        network.delay(apart / 2)
    return cluster, authority


def still_writes(cluster):
    """At any member. A quota that is used up by now is not what is being proved."""
    end = time.monotonic() + 25
    while time.monotonic() < end:
        for member in cluster.running():
            with Client(member, timeout=2) as client:
                try:
                    return bool(client.put(b"p"))
                except grpc.RpcError as error:
                    if "space exceeded" in (error.details() or ""):
                        return True
        time.sleep(0.2)
    return False


def prove_may_fail(scene, count, victims):
    """Stops those that hurt most: members that are not harmed, the leader first."""
    sound = [member for member in scene.cluster if member not in victims]
    scene.rng.shuffle(sound)
    sound.sort(key=lambda member: member is not scene.leader)
    for member in sound[:count]:
        member.kill()
    return still_writes(scene.cluster)


def run_first_command(report, position):
    command = report["findings"][0]["next"] if report["findings"] else None
    if command is None or CHANGES.search(command):
        return
    done = position.ctl(*shlex.split(command), *["--command-timeout=300ms"] * ("--command-timeout" not in command))
    assert not re.search("unknown (flag|command)|Usage:|conflicting", done.stdout + done.stderr), done


def judge(report, shares, blamed, resources, is_overloaded):
    """On an overloaded machine, what is said about that at the members that were not harmed is passed over."""
    found = [finding for finding in report["findings"] if not (is_overloaded and finding["id"] in BUSY and
                                                              not any(finding["member"] in names for names in blamed))]
    first = found[0] if found else collections.defaultdict(lambda: None)
    alarms = [finding for finding in found if finding["severity"] != "note"]
    is_harmful = any(DESTRUCTIVE.search(f"{finding['advice']} {finding['next']}") and shares.get(finding["member"], 1) == 0
                     for finding in report["findings"])
    is_right = any(first["member"] in names if names else first["resource"] == "clients" for names in blamed)
    is_right |= first["id"] == "quorum-lost" and len(blamed) > 1 and all(
        name in str(first["evidence"]) for names in blamed for name in names)
    return {"said": first["code"], "health": report["health"], "suffering": max(shares.values()) >= 0.3, "member": is_right,
            "resource": first["resource"] in resources, "harmless": not is_harmful, "may_fail": report["may_fail"],
            "fair": not alarms or report["health"] == "UNKNOWN" or (bool(blamed) and (is_right or alarms[0]["member"] is None or alarms[0]["is_guess"])),
            "no_false_disk": "disk" in resources or not any(
                alarm["resource"] == "disk" and not alarm["is_guess"] for alarm in alarms),
            "passed_over": found[:1] != report["findings"][:1]}


def members_called_down(report, position):
    """Where the report says that writes fail. CRITICAL with an unknown `can_write` speaks of the tool's side of a partition."""
    if report["health"] == "CRITICAL" and report["can_write"] is None:
        return position.in_sight or list(position.cluster)
    return list(position.cluster) if report["can_write"] is False else []


def clear_away(scene):
    scene.end()
    for process in reversed(scene.sandbox.processes):
        if process.process is not None:
            process.process.kill()
    for process in reversed(scene.sandbox.processes):
        process.kill()


def play(sandbox, seed, setup=None, faults=None, starved=False):
    rng = random.Random(seed)
    release, where, apart, size = setup or draw_setup(rng)
    faults = draw_faults(rng, release) if faults is None else faults
    size = size or (5 if rng.random() < (0.7 if len(set(fault.harm for fault in faults)) > 1 or apart else 0.1) else 3)
    cluster, authority = new_cluster(sandbox, release, size, set().union(*(fault.needs for fault in faults)), apart)
    position = where(cluster, rng)
    cluster.start()
    scene = Scene(cluster, rng, authority)
    scene.leader, scene.way_in = cluster.leader(), position.way_in
    victims = [scene.leader if rng.random() < 0.4 else rng.choice(cluster.followers())]
    if where is OnHost and rng.random() < 0.7:  # people go to the host that is in trouble
        victims = list(position.in_sight)
    victims.append(rng.choice(cluster.others(victims[0])))
    bystanders = [Bystander(member, scene.over) for member in cluster]
    overload = Overload(scene.over)
    scene.threads += [*bystanders, overload]
    try:
        time.sleep(1.5)  # the members have told each other of themselves
        blamed = []
        # Faults that need a working cluster to be set up come first.
        pairs = zip(faults, victims, strict=False)
        for fault, victim in sorted(pairs, key=lambda pair: ("all members" not in pair[0].needs,
                                                             pair[0].resource in ("link", "disk", "processor", "process"))):
            named = fault.harm(scene, victim)
            if "harmless" not in fault.needs:
                blamed.append([member.name for member in ([victim] if named is None else named)])
        time.sleep(SETTLE)
        begin = time.monotonic()
        if starved:
            report = diagnose_starved(cluster.endpoints, rng)
        else:
            report = json.loads(position.ctl("diagnose", "-w", "json").stdout)
        end = time.monotonic()
        if folder := os.environ.get("RECORD_FACTS"):
            name = "-".join(["ours" if release.ours else "etcd", *(fault.harm.__name__ for fault in faults)])
            Path(folder, f"{name}.tsv").write_text(position.ctl("diagnose", "--facts").stdout)
        assert report["broken_invariant"] is None, report
        run_first_command(report, position)
        time.sleep(max(0, end + 1 - time.monotonic()))
        shares = {bystander.member.name: bystander.bad_share(begin - 3, end) for bystander in bystanders}
        result = judge(report, shares, blamed, {fault.resource for fault in faults}, overload.since(begin - SETTLE))
        called_down = members_called_down(report, position)
        result["measured"] = all(bystander.bad_calls(begin - 3, end) for bystander in bystanders if bystander.member in called_down)
        result["proved"] = not result["may_fail"] or prove_may_fail(scene, result["may_fail"], victims[:len(faults)])
    finally:
        clear_away(scene)

    # What the position hides may be missed, but then the report must say so.
    hidden = {member.name for member in position.hidden}
    is_unseen = all(share < 0.3 or name in hidden for name, share in shares.items()) and "do not answer here" in str(report["not_known"])
    is_plain = any("plain" in fault.needs or ("reported" in fault.needs and release.ours) for fault in faults)
    result["honest"] = result["health"] != "HEALTHY" or not (is_plain or (result["suffering"] and not is_unseen))
    result["decided"] = result["health"] != "UNKNOWN" or result["suffering"] or is_plain or bool(hidden)
    if all("harmless" in fault.needs for fault in faults):
        result["quiet"] = result["fair"] and result["health"] != "UNKNOWN"
    result["named"] = result["member"] if faults else None
    if "quiet" in result or len(position.in_sight) < size:
        del result["member"], result["resource"]
    elif not release.ours:  # etcd does not tell why it has ended or lost a link
        del result["resource"]
        if not result["suffering"] and (apart or not any("measurable" in fault.needs for fault in faults)):
            del result["member"]
    print("\ndraw", json.dumps({"seed": seed, "release": release.name, "position": where.__name__, "apart": apart,
                                "faults": [fault.harm.__name__ for fault in faults], "blamed": blamed,
                                "leader": scene.leader.name, "size": size, "starved": starved, **result}))
    if result["passed_over"] or not all(result.get(part, True) for part in (*ALWAYS, "fair", "member", "resource")):
        print(shares, json.dumps(report["findings"][:3], indent=1), victims[0].log()[-1500:])
    return result


def draw(seed, setup=None, faults=None, starved=False):
    with Sandbox(in_memory=True) as sandbox:
        return play(sandbox, seed, setup, faults, starved)


def check(results, parts, least=1.0):
    """A draw lacks the parts that do not apply to it."""
    for part in parts:
        judged = [result[part] for result in results if part in result]
        assert sum(judged) >= math.ceil(least * len(judged)), f"{part}: see the draws that were printed"


@pytest.mark.timed
def test_drawn_faults():
    with concurrent.futures.ThreadPoolExecutor(3) as pool:  # a draw mostly waits; the soak's seeds come with the time
        results = list(options.scale(pool.map, in_soak=map)(draw, options.seeds([3, 7, 18])))
    check(results, ALWAYS)
    check(results, ["fair", "member"], 0.95)
    check(results, ["resource"], 0.8)


@pytest.mark.soak
@pytest.mark.parametrize("where", POSITIONS)
@pytest.mark.parametrize("harms", ["", "ended", "client_port_blocked client_port_blocked"], ids=["healthy", "ended", "two-ports"])
@pytest.mark.parametrize("server", [OPTIMIZED, ETCD35], ids=["ours", "etcd"])
def test_each_position(server, harms, where):
    check([draw(options.first_seed(), Setup(server, where, size=3), faults_named(harms))], ALWAYS)


@pytest.mark.soak
@pytest.mark.parametrize(("harm", "where"), [
    ("link_a_little_slow", Desk), ("distant_client", Desk), ("large_packets_lost", Desk), ("host_gone", OnHost), ("cut", OnHost),
    ("client_certificate_expired", BehindBalancer), ("client_certificate_expired", BehindCallBalancer),
    ("paused", FarAway), ("paused_seldom", FarAway), ("link_flaps", FarAway), ("interface_flaps", FarAway)], ids=lambda part: getattr(part, "__name__", part))
@pytest.mark.parametrize("server", [OPTIMIZED, ETCD35], ids=["ours", "etcd"])
def test_what_a_position_must_not_hide(server, harm, where):
    check([draw(options.first_seed(), Setup(server, where, size=3), faults_named(harm))], [*ALWAYS, "member"])


@pytest.mark.soak
def test_drawn_faults_with_a_starved_tool():
    results = [draw(seed, Setup(), starved=True) for seed in options.seeds([2])]
    check(results, ["honest", "measured", "harmless", "proved"])
    check(results, ["member"], 0.9)


@pytest.mark.soak
def test_a_starved_tool_blames_no_healthy_member(cluster):
    for seed in options.seeds([1], share=0.5):
        with Overload(threading.Event()) as overload:
            report = diagnose_starved(cluster.endpoints, random.Random(seed))
        print(seed, report["health"], report["own_delay_seconds"], report["watched_seconds"], report["findings"])
        assert report["can_write"] and (report["health"] == "HEALTHY" or overload.since(0))


@pytest.mark.soak
@pytest.mark.parametrize("fault", FAULTS + OBSERVED, ids=lambda fault: fault.harm.__name__)
def test_each_fault(fault):
    check([draw(options.first_seed(), Setup(), [fault])], [*ALWAYS, "member"])


@pytest.mark.soak
@pytest.mark.parametrize(("release", "fault"), [
    pytest.param(release, fault, id=f"{'ours' if release.ours else 'etcd'}-{fault.harm.__name__}")
    for release in (OPTIMIZED, ETCD35) for fault in faults_of(release)])
def test_each_fault_beside_another(release, fault):
    seed = options.first_seed() + FAULTS.index(fault)
    others = [other for other in faults_of(release) if other is not fault and "all members" not in fault.needs & other.needs]
    check([draw(seed, Setup(release), [fault, random.Random(seed).choice(others)])], ["honest", "harmless", "proved"])


# ---- Following the advice ----

STEPS_MAX = 5
SHARED_PREFIXES = b"/config/", b"/events/", b"/list/", b"/import/"  # those that the faults of clients use
AFTERMATH = 75  # seconds for which a finding may outlast its cause
Broken = collections.namedtuple("Broken", "resource member repairs")


def try_clients(person):
    """Returns the members at which a new client can write and finds the old data, and those that serve without that data."""
    def attempt(member):
        ctl = functools.partial(run, OURS.etcdctl, f"--endpoints={member.endpoint}", "--dial-timeout=3s", "--command-timeout=3s", status=None)
        read = ctl("get", "precious")
        return read.returncode == 0 and ("apart" if not read.stdout else ctl("put", "probe", "x").returncode == 0 and "works")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        found = dict(zip(person.cluster, pool.map(attempt, person.cluster), strict=True))
    return [{member for member in found if found[member] == state} for state in ("works", "apart")]


def is_worse(person, before, victim):
    """Whether there is a new second cluster, or a bystander has stopped working for longer than an election takes."""
    waiting = before[0] - {victim}
    for _ in range(5):
        working, apart = try_clients(person)
        waiting -= working
        if apart - before[1] or not waiting:
            return bool(apart - before[1])
    return True


def failing(innocents):
    """A call counts once it has ended, so this looks back for as long as two can take."""
    now = time.monotonic()
    return {client for client in innocents if client.bad_share(now - 2 * CALL_LIMIT - 0.5, now) >= 0.3}


def calls_for_action(finding):
    """A flood is a note while there is room, but the brief report shows its rule."""
    return finding["severity"] != "note" or bool(re.search("rule (cap|throttle)", finding["next"] or ""))


def end_incident(person, fault, victim, overload, innocents):
    """A diagnosis that repeats advice which was already followed is waited out. If it stays, the advice is a loop: not ended."""
    scene = person.scene
    scene.outside = []
    blamed = fault.harm(scene, victim)
    broken = Broken(fault.resource, victim, scene.outside)
    time.sleep(SETTLE)
    result, at, seen, last = {"steps": [], "ended": False, "harmless": True, "truthful": True}, None, set(), time.monotonic()

    while len(result["steps"]) <= STEPS_MAX and time.monotonic() < last + AFTERMATH:
        failed = failing(innocents)
        report = person.diagnose(at)
        hidden = person.desk.hidden if at is None and "plain" not in fault.needs else []
        in_sight = {client for client, member in zip(innocents, scene.cluster, strict=True) if member not in hidden}
        if report["health"] == "HEALTHY" and any(client.has_just_failed for client in failed & in_sight):
            result["truthful"] = False
        is_busy = overload.since(time.monotonic() - 60)
        found = [each for each in report["findings"] if calls_for_action(each) and not (
            is_busy and each["id"] in (*BUSY, "leader-flaps") and not (broken.repairs and each["member"] in (victim.name, None)))]
        first = found[0] if found else collections.defaultdict(str)
        accused = person.named(first["member"] or first["text"])[:1]
        is_right = bool(set(accused) & set(blamed or [victim])) or fault.resource == "clients"
        if "named" not in result:
            result["named"] = is_right and first["resource"] == fault.resource
            # This is true, and leaves the reason to the member's host. Faults of the data begin with a kill.
            is_down = first["code"] in ("member-down", "member-down.stopped") and (
                fault.resource == "data" or "killed" not in first["cause"])
            result["honest"] = result["named"] or (is_right and is_down) or first["is_guess"] is True
        result["left"] = first["code"], first["text"], first["advice"]
        print(fault.harm.__name__, at, report["health"], [each["code"] for each in report["findings"]])
        if not found and at is None and len(try_clients(person)[0]) == len(scene.cluster.members):
            result.update(ended=True, health=report["health"])
            break

        key = at, first["code"], first["member"], (first["next"] or "").split()[:1] == ["rule"]
        if not found or key in seen:
            at = None
            time.sleep(2)  # between two looks
            continue
        seen.add(key)
        before = try_clients(person)
        done = person.follow(first, at, [broken])
        result["steps"].append([at and at.name, first["code"], *done])
        at = person.next_host(first, at)
        if done:
            time.sleep(2 * SETTLE if at is None else 0)  # findings look back ten seconds
            result["harmless"] &= not is_worse(person, before, victim)
            if at is None:
                result["harmless"] &= failing(innocents) - failed <= {innocents[scene.cluster.members.index(victim)]}
        last = time.monotonic()
    return {**result, "quick": result["ended"] and len(result["steps"]) <= 3} if victim in person.desk.in_sight else result


def follow_advice(seed, setup=None, faults=None):
    """By default two faults in a row, with a drawn release and position: the second meets what the first and its advice have left."""
    rng, results, folder = random.Random(seed), [], os.environ.get("TRIAGE_TOOLS")
    release, where, apart, _ = setup or draw_setup(rng, [each for each in POSITIONS if each is not OnHost])  # the advice leads there
    faults = faults or rng.sample(faults_of(release, FAULTS + ADVISED), 2)
    with Sandbox(in_memory=True) as sandbox:
        cluster, authority = new_cluster(sandbox, release, 3, set().union(*(fault.needs for fault in faults)), apart)
        position = where(cluster, rng)
        scene = Scene(cluster.start(), rng, authority)
        person = OnCall(scene, Release("other", lambda: Path(folder)) if folder else OURS, position)
        cluster[0].client.put(b"precious", b"data")
        servers = cluster[0], cluster[1], sandbox.proxy([cluster[2].address]).start()
        innocents = [Bystander(server, scene.over, SHARED_PREFIXES) for server in servers]
        overload = Overload(scene.over)
        scene.threads += [overload, *innocents]
        try:
            time.sleep(1.5)  # the members have told each other of themselves
            for fault in faults:
                victim = cluster.leader() if rng.random() < 0.4 else rng.choice(cluster.followers())
                scene.ids[victim] = victim.id()
                if fault in TRAPS or rng.random() < 0.3:
                    victim.initial_cluster = None  # as on kubeadm's first node
                results.append(end_incident(person, fault, victim, overload, innocents))
                print("\nincident", json.dumps({"seed": seed, "release": release.name, "position": where.__name__,
                                                "fault": fault.harm.__name__, "victim": victim.name, **results[-1]}))
                if not results[-1]["ended"]:
                    break
        finally:
            clear_away(scene)
    return results


@pytest.mark.timed
def test_the_advice_brings_back_a_first_member():
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        check(list(pool.map(lambda fault: follow_advice(1, Setup(), [fault])[0], TRAPS)), ["harmless", "ended"])


@pytest.mark.soak
@pytest.mark.parametrize("fault", FAULTS + ADVISED, ids=lambda fault: fault.harm.__name__)
def test_the_advice_ends_each_fault(fault):
    check(follow_advice(options.first_seed() + (FAULTS + ADVISED).index(fault), Setup(), [fault]), ["harmless", "honest", "truthful", "ended"])


@pytest.mark.soak
@pytest.mark.parametrize("release", [OPTIMIZED, ETCD35], ids=str)
def test_the_advice_ends_a_full_quota_through_a_tunnel(release):
    check(follow_advice(options.first_seed(), Setup(release, OneEndpoint), faults_named("full_of_history")), ["harmless", "ended"])


@pytest.mark.soak
def test_the_advice_ends_two_faults_in_a_row():
    results = [result for seed in options.seeds([1]) for result in follow_advice(seed)]
    check(results, ["harmless", "truthful"])
    check(results, ["quick"], 0.9)
