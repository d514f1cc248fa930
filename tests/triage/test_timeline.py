"""`diagnose FILE` on logs that are written here. Each story must be told the same however its logs are named, split, repeated
or padded with noise. test_triage_afterwards.py has the logs of real faults."""
import datetime
import gzip
import json
import random
import re
import tarfile

import pytest
from harness import options
from harness.programs import ETCD35, OURS, SOURCE, run
from harness.waiting import wait_for

pytestmark = pytest.mark.long

BEGIN = datetime.datetime(2026, 3, 4, 3, 0, tzinfo=datetime.timezone.utc)
IDS = {"m1": "8e9e05c52164694d", "m2": "91bc3c398fb3c146", "m3": "fd422379fda50e48", "m4": "4a5b6c7d8e9f0a1b"}
THREE = ("m1", "m2", "m3")
AT, END = 1000, 3000  # seconds: when a story begins, and when the logs end
REFUSED, TIMEOUT = "dial tcp 10.0.0.3:2380: connect: connection refused", "dial tcp 10.0.0.3:2380: i/o timeout"


def line(member, at, message, level=None, **fields):
    level = level or ("info" if re.search("elect|added|active|ready to|signal|transfer|finished|^removed", message) else "warn")
    return [(at, member, {"level": level, "msg": message, **{name.replace("_", "-"): value for name, value in fields.items()}})]


def lasting(member, message, at=AT, seconds=30, every=5, **fields):
    return [one for moment in range(at, at + seconds, every) for one in line(member, moment, message, **fields)]


def others(member):
    return [other for other in THREE if other != member]


def elected(leader, at, term, members=THREE):
    return [one for member in members for one in line(member, at, f"raft.node: {IDS[member]} elected leader {IDS[leader]} at term {term}")]


def starts(member, at, version="3.5.16"):
    cluster = ",".join(f"{name}=https://10.0.0.{name[1]}:2380" for name in IDS)
    lines = line(member, at, "starting an etcd server", "info", etcd_version=version, name=member, initial_cluster=cluster)
    for other in others(member):
        lines += line(member, at + .1, "added remote peer", local_member_id=IDS[member], remote_peer_id=IDS[other],
                      remote_peer_urls=[f"https://10.0.0.{other[1]}:2380"])
        lines += line(other, at + .5, "peer became active", peer_id=IDS[member])
    return lines + line(member, at + 1, "ready to serve client requests")


def closes(member, at=AT):
    return [one for other in others(member)
            for one in line(other, at, "lost TCP streaming connection with remote peer", remote_peer_id=IDS[member], error="EOF")]


def restarts(member, at, down=2):
    return line(member, at, "received signal; shutting down") + closes(member, at + .1) + starts(member, at + down)


def misses(member, peer, error):
    return lasting(member, "prober detected unhealthy status", remote_peer_id=IDS[peer], error=error)


def missed(peer, error):
    return [one for other in others(peer) for one in misses(other, peer, error)]


def campaigns(member):
    return lasting(member, f"{IDS[member]} is starting a new election at term 2", every=1)


def rejects(error):
    return lasting("m2", "rejected connection on client endpoint", error=error, remote_addr="127.0.0.1:40000")


def slow(member, **fields):
    return lasting(member, "apply request took too long", AT + 3, took="3s", **fields)


def added(member, **fields):
    return line("m1", AT, "added member", added_peer_id=IDS[member], added_peer_peer_urls=[f"https://10.0.0.{member[1]}:2380"], **fields)


STALL = (lasting("m1", "slow fdatasync", AT + 4, took="4s") + slow("m2", error="context deadline exceeded") + elected("m2", AT + 9, 3) +
         lasting("m1", "/health error", AT + 5, 20) + restarts("m1", AT + 30, 20))

FROZEN = "member-hangs.past"  # only a flight recorder shows it
DISMISSED = "member-failed.past-dismissed"  # it needs a start that fails, and has a test of its own

# The code of the worst episode: the members at fault, the lines, and the members whose logs are missing.
STORIES = {
    "disk-slow": ("m1", STALL),
    "member-failed": ("m3", line("m3", AT, "failed to commit tx", "fatal", error="write /db: no space left on device") + closes("m3") +
                           missed("m3", REFUSED) + starts("m3", AT + 30)),
    "restarts.stopped rolling": ("m1 m2 m3", restarts("m3", AT) + restarts("m2", AT + 90) + restarts("m1", AT + 200) + elected("m2", AT + 201, 3)),
    "restarts.stopped single": ("m2", restarts("m2", AT)),
    "member-down.past-stop": ("m2", restarts("m2", AT, 70) + missed("m2", REFUSED)),
    "member-down.past-kill": ("m1", closes("m1") + elected("m2", AT + 2, 3, others("m1")) + starts("m1", AT + 30)),
    "member-down.past-unseen": ("m3", closes("m3") + missed("m3", REFUSED), "m3"),
    "member-unstarted": ("m4", added("m4") + misses("m1", "m4", REFUSED)),
    "rules-active past": ("m2", line("m2", AT, "a rule is in force", "info", name="lists")),
    "rules-active delays": ("m2", lasting("m2", "a rule delays calls", level="info", name="lists") + slow("m2")),
    "rules-active refusals": ("m2", lasting("m2", "a rule refuses calls", level="info", name="lists")),
    "settings-differ.past": ("m2", line("m2", AT, "a setting is overridden", "info", name="log-level")),
    "membership added": ("m4", added("m4")),
    "membership removed": ("m3", line("m1", AT, "removed member", removed_remote_peer_id=IDS["m3"]) + closes("m3"), "m3"),
    "errors-reported past": ("m2", lasting("m2", "failed to accept", error="accept4: too many open files")),
    "other-cluster.past": ("m3", missed("m3", "cluster ID mismatch") + lasting("m3", "request cluster ID mismatch")),
    "peer-certificate.past": ("m3", missed("m3", "x509: certificate has expired or is not yet valid") + campaigns("m3")),
    "peer-name": ("m3", missed("m3", "dial tcp: lookup m3 on 10.0.0.53:53: no such host")),
    "partition.past-proxy": ("m3", misses("m3", "m1", f"proxyconnect tcp: {REFUSED}")),
    "peer-url-wrong.past": ("m3", missed("m3", REFUSED)),
    "partition.past": ("m3", missed("m3", TIMEOUT) + misses("m3", "m1", TIMEOUT) + misses("m3", "m2", TIMEOUT) + campaigns("m3")),
    "partition.past suspected": ("m3", misses("m3", "m1", TIMEOUT) + misses("m3", "m2", TIMEOUT) + campaigns("m3"), "m1", "m2"),
    "member-hangs.past": ("m3", missed("m3", "read tcp 10.0.0.3:2380: i/o timeout")),
    "member-unreachable": ("m3", missed("m3", TIMEOUT), "m3"),
    "link-lossy.past": ("m3", closes("m3")),
    "link-slow.past": ("m3", lasting("m1", "dropped Raft message since sending buffer is full", every=1, remote_peer_id=IDS["m3"])),
    "member-joining.failing": ("m3", lasting("m1", "failed to send database snapshot", remote_peer_id=IDS["m3"], error="broken pipe")),
    "clock-off": ("m3", lasting("m1", "prober found high clock drift", remote_peer_id=IDS["m3"], clock_drift="42s", rtt="1ms")),
    "defragmenting.past": ("m2", line("m2", AT + 30, "finished defragmenting directory", took="30s") + slow("m2")),
    "no-space.past": ("", lasting("m2", "failed to apply request", error="etcdserver: no space") + line("m2", AT + 99, "alarm disarmed")),
    "corrupt": ("", line("m1", AT, "alarm raised", alarm="CORRUPT")),
    "member-unfit.past": ("m2", line("m2", AT, "this member is unfit, and has stopped serving clients", "error", cause="diverged")),
    "member-healed": ("m2", line("m2", AT, "this member is unfit, and has stopped serving clients", "error", cause="damaged")
                           + line("m2", AT + 5, "this member has replaced its database by the leader's")),
    "errors-reported.past-log": ("m2", line("m2", AT, "the WAL is damaged; starting over with a copy from the other members")),
    "reads-everything": ("m2", slow("m2", response="range_response_count:90000 size:400000000") + slow("m2")),
    "slow-requests.past-compaction": ("m2", line("m2", AT + 30, "finished scheduled compaction", took="30s") + slow("m2")),
    "unexplained.past leader": ("m1", lasting("m1", "leader failed to send out heartbeat on time", exceeded_duration="3s") + slow("m2")),
    "certificate-refused.past": ("m2", rejects("x509: certificate specifies an incompatible key usage")),
    "certificate-expired.past": ("m2", rejects("tls: failed to verify certificate: x509: certificate has expired or is not yet valid")),
    "certificate-refused.past issuer": ("m2", rejects("x509: certificate signed by unknown authority")),
    "certificate-refused.past-own": ("m2", rejects("remote error: tls: bad certificate")),
    "certificate-refused.past-none": ("m2", rejects("tls: first record does not look like a TLS handshake")),
    "calls-refused": ("m2", lasting("m2", "failed to apply request", error="auth: permission denied")),
    "leader-flaps.past": ("m1", elected("m2", AT, 3)),
    "leader-flaps.moved": ("m1", line("m1", AT, "leadership transfer starting") + elected("m2", AT + .1, 3)),
    "no-leader.past": ("m3", campaigns("m3"), "m1", "m2"),
    "unexplained.past failures": ("m2", slow("m2", error="context deadline exceeded")),
    "unexplained.past waits": ("m2", slow("m2")),
    "errors-reported unknown": ("m2", line("m2", AT, "failed to frobnicate", error="it is Tuesday")),
    "unexplained.past-health": ("m2", lasting("m2", "/health error", every=1)),
}


def code_of(story):
    """Stories with one code have a second word in their name."""
    return story.split()[0]


def logs_of(lines, *missing):
    """The texts of a quiet cluster's lines with these among them, by member."""
    lines = lines + elected("m1", 0.7, 2)
    for member in THREE:
        lines += starts(member, 0) + lasting(member, "compact tree index", 150, END, 300, level="info")
    logs = {member: [] for member in THREE if member not in missing}
    for at, member, fields in sorted(lines, key=lambda one: one[0]):
        time = (BEGIN + datetime.timedelta(seconds=at + .001)).isoformat()
        logs.get(member, []).append(json.dumps({"level": "", "ts": time, **fields}, separators=(",", ":")) + "\n")
    return logs


def save(folder, logs, rng):
    folder.mkdir()
    way = rng.choice(["apart", "rotated", "appended", "twice", "prefixed", "backwards"])
    print("saved", way)
    for member, lines in rng.sample(sorted(logs.items()), len(logs)):
        name = "".join(rng.choices("abcxyz", k=8))
        cut = rng.randrange(1, len(lines))
        files = {"apart": {name: lines}, "rotated": {f"{name}.log.1": lines[:cut], f"{name}.log": lines[cut:]}, "appended": {"all": lines},
                 "twice": {name: lines, f"copy of {name}": lines}, "backwards": {name: lines[::-1]},
                 "prefixed": {"all": [f"[pod/etcd-{member}/etcd] {text}" for text in lines]}}[way]
        for file, texts in files.items():
            with gzip.open(folder / file, "at") as out:
                out.writelines(texts)
    return folder


def diagnose(*words, status=None, **settings):
    return run(OURS.etcdctl, "diagnose", *words, status=status, env={"TZ": "UTC"}, **settings)


def timeline(*words, **settings):
    return json.loads(diagnose("-w", "json", *words, **settings).stdout)["timeline"]


def seconds(episode):
    return (datetime.datetime.fromisoformat(episode["begin"]) - BEGIN).total_seconds()


def test_every_row_has_a_story():
    codes = re.findall(r'code = "([^"]+)"', (SOURCE / "src/tools/triage/catalogue/past.def").read_text())
    assert sorted(codes) == sorted([*map(code_of, STORIES), FROZEN, DISMISSED])


@pytest.mark.parametrize("message", ["a rule is in force", "a setting is overridden"])
def test_a_restart_does_not_look_like_the_end_of_a_rule_or_override(message):
    lines = line("m2", AT, message, "info", name="lists") + restarts("m2", AT + 60) + line("m2", AT + 62.2, message, "info", name="lists")
    episodes = timeline("-", input="".join(logs_of(lines)["m2"]))["episodes"]
    change, = (episode for episode in episodes if message in episode["steps"][0]["text"])
    assert change["begin"] == change["end"]


def test_before_3_6_only_raft_says_that_a_new_member_is_a_learner(tmp_path):
    switch = line("m1", AT - .01, f"{IDS['m1']} switched to configuration voters=(1 2 3) learners=({int(IDS['m4'], 16)})", "info")
    for name, texts in logs_of(switch + added("m4") + misses("m1", "m4", REFUSED) + killed("m3", AT + 8, 30)).items():
        (tmp_path / name).write_text("".join(texts))
    assert [episode["failed_seconds"] for episode in timeline(tmp_path)["episodes"]] == [0, 0]


def test_every_code_of_the_server_has_a_meaning():
    read = re.findall(r"^MESSAGE\((\w+)", (SOURCE / "src/tools/triage/past/messages.def").read_text(), re.M)
    assert set(re.findall(r"^CODE\((\w+)", (SOURCE / "src/base/log_code.def").read_text(), re.M)) == set(read) - {"NONE"}


@pytest.mark.quick
def test_our_records_are_read_by_their_codes_and_older_ones_by_their_words(sandbox):
    member = sandbox.member("--quota-backend-bytes=100000").start()
    member.ctl("put", "k", input="v" * 200000, status=None)
    member.stop()
    member.start().stop()

    def told(text):
        return [(episode["code"], episode["begin"], episode["end"]) for episode in timeline("-", input=text)["episodes"]]
    reworded = re.sub(r'"msg":"[^"]*"(?=.*"msg-code")(?!.*LEADER)', '"msg":"slow fdatasync"', member.log())
    assert told(reworded) == told(member.log()) == told(re.sub(r',"msg-code":"\w+"', "", member.log()))
    assert "no-space.past" in [code for code, *_ in told(reworded)]


@pytest.mark.parametrize("code", STORIES)
def test_a_story_is_told_however_its_logs_come(code, tmp_path):
    blamed, lines, *missing = STORIES[code]
    for seed in options.seeds([1, 2, 3], share=1 / len(STORIES)):
        rng = random.Random(f"{seed} {code}")
        noise = [one for member in THREE if rng.random() < .5 for one in lasting(member, "rejected connection", 7, AT - 9, 17, error="EOF")]
        (episode,) = timeline(save(tmp_path / str(seed), logs_of(lines + noise, *missing), rng))["episodes"]
        assert (episode["code"], sorted(episode["members"])) == (code_of(code), blamed.split())
        assert abs(seconds(episode) - AT) <= 5
        for text in episode["text"], episode["cause"], episode["advice"], *(step["text"] for step in episode["steps"]):
            assert not re.search(r"^ |  | [,:]| $", text)


@pytest.mark.parametrize("code", STORIES)
def test_log_rotation_changes_nothing_but_the_file_names(code, tmp_path):
    _, lines, *missing = STORIES[code]
    logs = logs_of(lines, *missing)

    def told(*moments):
        """Each log is rotated at these seconds."""
        folder = tmp_path / str(len(list(tmp_path.iterdir())))
        folder.mkdir()
        for member, texts in logs.items():
            for text in texts:
                age = sum(seconds({"begin": json.loads(text)["ts"]}) < moment for moment in moments)
                with (folder / (f"{member}.log.{age}" if age else f"{member}.log")).open("a") as file:
                    file.write(text)
        episodes = timeline(folder)["episodes"]
        return [{**episode, "steps": sorted(step["text"] for step in episode["steps"])} for episode in episodes]

    whole = told()
    for seed in options.seeds(range(4), share=1 / len(STORIES)):
        rng = random.Random(f"{seed} {code}")
        moments = [rng.uniform(AT, AT + 35) for _ in range(rng.randint(1, 3))]
        assert told(*moments) == whole, moments


@pytest.mark.parametrize("code", STORIES)
@pytest.mark.parametrize("loss", ["merged", "warnings only", "clock steps back"])
def test_logs_that_have_lost_something_blame_nobody_else(code, loss, tmp_path):
    blamed, lines, *missing = STORIES[code]
    logs = logs_of(lines + lasting("m2", "first and last warning", 9, END, END - 20), *missing)
    if loss == "merged":
        logs = {"all": sorted(sum(logs.values(), []), key=lambda text: json.loads(text)["ts"])}
    for name, texts in logs.items():
        kept = [text for text in texts if loss != "warnings only" or '"info"' not in text]
        if loss == "clock steps back":
            kept = [text + text.replace("03:07:30", "03:07:25") * ("03:07:30" in text and "compact" in text) for text in kept]
        (tmp_path / name).write_text("".join(kept))

    for episode in timeline(tmp_path)["episodes"]:
        if not episode["is_guess"] and episode["severity"] != "note":
            assert episode["code"] == code_of(code) or episode["id"] == "member-down"
            named = [name for name in IDS for member in episode["members"] if re.search(rf"\b({name}|{IDS[name]})$", member)]
            assert loss == "warnings only" or set(named) <= set(blamed.split())


@pytest.mark.parametrize(("lines", "told"), [
    (line("m1", AT, "removed member", removed_remote_peer_id=IDS["m3"]) + line("m1", AT + .1, "rejected Raft message from removed member") +
     line("m3", AT, "server error", error="the member has been permanently removed from the cluster") + closes("m3"), []),
    (line("m2", AT, "removed member", removed_remote_peer_id=IDS["m1"]) + elected("m2", AT + 2, 3, others("m1")), []),
    ([one for at in (AT, AT + 60) for member in THREE for one in restarts(member, at)], ["member-down"]),
    (lasting("m2", "apply request took too long", 5, END, 60, took="1.9s"), ["unexplained"]),
    (lasting("m2", "apply request took too long", 5, END, 60, took="150ms"), []),
    (restarts("m2", AT, 40) + missed("m2", REFUSED), []),
    ([one for at in range(AT, AT + 240, 60) for one in restarts("m2", at)], []),
    ([one for at in range(AT, AT + 240, 60) for one in line("m2", at - 5, "/health error") + restarts("m2", at)], ["member-down"]),
], ids=["member remove", "leader removed", "all stopped twice", "often slow", "usual noise", "slow restart", "four restarts", "failed probes"])
def test_what_counts_as_an_incident(lines, told, tmp_path):
    episodes = timeline(save(tmp_path / "logs", logs_of(lines), random.Random(1)))["episodes"]
    assert [episode["id"] for episode in episodes if episode["severity"] != "note"] == told
    assert not any("rolling restart" in episode["text"] for episode in episodes)


@pytest.mark.parametrize("lines", [
    line("m1", 200, "failed to commit tx", "fatal", error="no space left on device") + starts("m1", END),
    line("m1", 200, "alarm raised", alarm="NOSPACE"),
    line("m1", 200, "alarm raised", alarm="CORRUPT") + line("m1", 300, "alarm disarmed", alarm="NOSPACE")], ids=["down", "quota", "corrupt"])
def test_a_state_that_began_before_the_wanted_span_is_told(lines):
    (episode,) = timeline("-", "--since=2026-03-04 03:25", "--until=2026-03-04 03:26", input="".join(logs_of(lines)["m1"]))["episodes"]
    assert seconds(episode) == 200


def test_logs_beyond_the_limit_fail_the_command(tmp_path):
    """One of them may have the incident."""
    first_line = json.dumps({"level": "info", "ts": "2026-01-02T03:04:05Z", "msg": "restarting local member", "local-member-id": "a1"})
    for count, status in (2, 0), (4097, 1):
        for number in range(count):
            (tmp_path / f"{number}.log").write_text(first_line + "\n")
        diagnose(tmp_path, status=status)


def incidents(folder, lines, *missing):
    episodes = timeline(save(folder / "logs", logs_of(lines, *missing), random.Random(1)))["episodes"]
    return [episode for episode in episodes if episode["severity"] != "note"]


@pytest.mark.parametrize(("lines", "missing", "code"), [
    (starts("m2", AT), ["m1", "m3"], "member-down.past-kill"),
    (closes("m3"), ["m3"], "member-down.past-unseen"),
    (lasting("m3", "failed to publish local member to cluster through raft"), [], "no-leader.past")], ids=["start", "close", "no quorum"])
def test_what_no_other_log_confirms_is_a_guess(lines, missing, code, tmp_path):
    (episode,) = timeline(save(tmp_path / "logs", logs_of(lines, *missing), random.Random(1)))["episodes"]
    assert (episode["code"], episode["is_guess"]) == (code, True)


def test_one_error_does_not_get_a_member_replaced():
    lines = line("m3", AT, "received signal; shutting down") + starts("m3", AT + 2)[:-1]
    lines += line("m3", AT + 4, "the member has been permanently removed from the cluster", "error")
    episode = timeline("-", input="".join(until(logs_of(lines)["m3"], AT + 5)))["episodes"][0]
    assert (episode["code"], episode["is_guess"]) == (DISMISSED, True)
    assert "proxy" in episode["cause"] and "replace" not in episode["advice"]


@pytest.mark.parametrize(("message", "is_damage"), [
    ("failed to unmarshal mvccpb.KeyValue", True), ("failed to unmarshal 'authpb.User'", True),
    ("'put' with an unexpected smaller revision", True), ("range failed to find revision pair", True),
    ("failed to unmarshal cluster response", False)])
def test_a_row_that_cannot_be_read_is_damaged_data(message, is_damage):
    text = "".join(until(logs_of(line("m1", AT, message, "fatal", error="proto: illegal tag 0"))["m1"], AT + 1))
    episode = timeline("-", input=text)["episodes"][0]
    assert (episode["resource"] == "data") == ("etcdutl doctor" in episode["advice"]) == is_damage


@pytest.mark.parametrize(("message", "fields", "is_probe"), [
    ("apply request took too long", {"request": "header:<ID:7587 > alarm:<> "}, True),
    ("apply request took too long", {"request": 'header:{ID:7587  username:"root"}  alarm:{}'}, True),
    ('request "header:<ID:7587 > alarm:<> " with result "size:26" took too long (3s) to execute', {}, True),
    ("request stats", {"response type": "/etcdserverpb.Maintenance/Alarm"}, True),
    ("apply request took too long", {"request": 'header:<ID:7587 > put:<key:"header:<> alarm:<>" >'}, False),
    ("apply request took too long", {"request": 'key:"header:<> alarm:<>"'}, False)])
def test_the_probes_of_diagnose_are_no_slow_calls(message, fields, is_probe):
    text = "".join(logs_of(lasting("m2", message, level="warn", took="3s", **fields))["m2"])
    assert (timeline("-", input=text)["episodes"] == []) == is_probe


@pytest.mark.parametrize(("versions", "warns"), [
    (["3.7.5"], True), (["3.6.0"], True), ([""], True), (["3.5.16"], False), (["3.6.0", "3.5.16"], False)])
def test_a_release_that_logs_no_alarms_gives_no_all_clear_on_them(versions, warns, tmp_path):
    for member, version in zip(THREE, versions, strict=False):
        (tmp_path / member).write_text("".join(logs_of([])[member]).replace("3.5.16", version))
    said = " ".join(timeline(tmp_path)["not_seen"])
    assert ("alarm list" in said) == warns and "syncs below a second" in said


@pytest.mark.parametrize("quote", ["“", "”", "&quot;", "&#34;", "'", ""])
@pytest.mark.parametrize("is_excerpt", [False, True], ids=["whole", "excerpt"])
def test_lines_that_are_not_understood_are_no_evidence(quote, is_excerpt):
    texts = logs_of(STALL + missed("m3", REFUSED))["m1"]
    told = timeline("-", input="".join(texts[10:20] if is_excerpt else texts).replace('"', quote), status=1)
    cause = "its quotes were turned" if quote not in ("'", "") else "" if is_excerpt else "no known log format"
    assert (told["incidents"], told["episodes"]) == (None, []) and cause in " ".join(told["not_seen"])


def test_a_log_with_some_altered_lines_gives_no_all_clear():
    altered = "".join(text for text in logs_of(STALL)["m1"] if "fdatasync" in text).replace('"', "&quot;")
    assert "some lines were skipped" in diagnose("-", input="".join(logs_of([])["m1"]) + altered, status=1).stdout


@pytest.mark.parametrize("lines", [restarts("m1", AT, 20), campaigns("m1")], ids=["restart", "lost quorum"])
def test_a_leader_is_not_drawn_as_leading_after_a_restart_or_without_a_quorum(lines, tmp_path):
    lane = re.search(r"^ +([-*?#x ]+) m1$", diagnose(save(tmp_path / "logs", logs_of(lines), random.Random(1))).stdout, re.M)[1]
    assert re.fullmatch(r"\*+[x?]+-+ *", lane)


def test_a_member_that_finds_no_quorum_after_a_restart_is_drawn_without_a_leader():
    lines = restarts("m1", AT, 8)[:-1] + lasting("m1", f"{IDS['m1']} is starting a new election at term 2", AT + 9, 12, 1)
    said = diagnose("-", input="".join(until(logs_of(lines)["m1"], AT + 21))).stdout
    assert re.search(r"x-*\?+ +m1$", said, re.M), said


def test_an_outage_without_a_cause_ranks_above_a_cause_without_harm(tmp_path):
    lines = line("m3", 200, "slow fdatasync", took="1.5s") + slow("m2", error="context deadline exceeded")
    assert [episode["id"] for episode in incidents(tmp_path, lines)] == ["unexplained", "disk-slow"]


def test_a_stop_does_not_explain_what_began_before_it(tmp_path):
    first = incidents(tmp_path, slow("m2", error="context deadline exceeded") + restarts("m1", AT + 8, 40))[0]
    assert first["code"] == "unexplained.past"


def test_members_that_are_all_down_log_no_failure_and_yet_calls_fail(tmp_path):
    lines = [one for member in THREE for one in line(member, AT, "received signal; shutting down") + starts(member, AT + 66)]
    assert incidents(tmp_path, lines)[0]["failed_seconds"] == 67


def test_a_member_that_complains_only_afterwards_was_not_seen_to_run(tmp_path):
    wakes = lasting("m3", "prober detected unhealthy status", AT + 30, 10, remote_peer_id=IDS["m1"], error=TIMEOUT)
    (episode,) = incidents(tmp_path, missed("m3", TIMEOUT) + wakes)
    assert (episode["members"], episode["is_guess"]) == (["m3"], True)
    assert "stood still" not in episode["text"]


def test_a_leaders_own_stall_contradicts_a_partition(tmp_path):
    wakes = line("m1", AT + 30, "leader failed to send out heartbeat on time", exceeded_duration="30s")
    (episode,) = incidents(tmp_path, campaigns("m3") + wakes)
    assert (episode["code"], episode["members"]) == ("unexplained.past", ["m1"])


def test_when_nothing_fits_the_errors_that_are_new_are_quoted(tmp_path):
    usual = [one for at in range(20, END, 5) for one in line("m2", at, "failed to wind the clock", error=f"spring {at} is loose")]
    new = line("m2", AT - 4, "failed to frobnicate", error="it is Tuesday") + line("m1", AT + 1, "failed to apply request", error="moon is full")
    first = incidents(tmp_path, usual + new + slow("m2", error="context deadline exceeded"))[0]
    said = " ".join(step["text"] for step in first["steps"])
    assert "nothing that was seen shows the cause" in first["cause"]
    assert "it is Tuesday" in said and "moon is full" in said and "spring" not in said


def check_no_head_or_tail_is_an_incident(lines):
    for cut in range(1, len(lines)):
        for part in lines[:cut], lines[cut:]:
            assert [episode for episode in timeline("-", input="".join(part))["episodes"] if episode["severity"] != "note"] == []


@pytest.mark.parametrize("release", [OURS, ETCD35], ids=str)
def test_no_head_or_tail_of_a_healthy_start_is_an_incident(sandbox, release):
    (member,) = sandbox.cluster([release]).start()
    lines = [text for text in member.log().splitlines(keepends=True) if '"took"' not in text]  # this host may be slow
    check_no_head_or_tail_is_an_incident(lines)


@pytest.mark.parametrize("message", [
    "is starting a new election at term {}",
    "no leader at term {}; dropping proposal",
    "cannot campaign at term {} since there are still 1 pending configuration changes to apply",
    "cannot campaign at term {} since there are still pending configuration changes to apply"])
def test_to_have_no_leader_is_normal_at_the_first_start_and_an_incident_later(message, tmp_path):
    lines = logs_of(line("m3", .5, f"{IDS['m3']} {message.format(1)}", "warn"))["m3"]
    check_no_head_or_tail_is_an_incident(lines[:8])
    later = lasting("m3", f"{IDS['m3']} {message.format(2)}", every=1, level="warn")
    assert [episode["code"] for episode in incidents(tmp_path, later, "m1", "m2")] == ["no-leader.past"]


def told_from_parts(logs, folder, rng):
    """The episodes of some members' logs, of which each may lack its head, its tail or both."""
    files = [folder / member for member in rng.sample(sorted(logs), rng.randint(1, len(logs)))]
    for file in files:
        lines = logs[file.name]
        first, end = sorted(rng.sample(range(len(lines) + 1), 2))
        part = slice(rng.choice([0, first]), rng.choice([end, None]))
        print(file.name, part)
        file.write_text("".join(lines[part]))
    return timeline(*files)["episodes"]


def asserted(episodes):
    return [episode for episode in episodes if episode["severity"] != "note" and not episode["is_guess"]]


@pytest.mark.parametrize("release", ["3.5", "3.6", "ours"])
def test_no_part_of_a_healthy_history_has_a_likely_cause(release, tmp_path):
    """Three members on a busy host were started some seconds apart, and then restarted in turn."""
    with tarfile.open(SOURCE / "tests/triage/recorded/healthy-logs.tgz") as archive:
        logs = {member: archive.extractfile(f"{release}/{member}").read().decode().splitlines(keepends=True) for member in THREE}
    for seed in options.seeds([*range(60), 1078], share=1 / 3):
        assert asserted(told_from_parts(logs, tmp_path, random.Random(seed))) == [], f"seed {seed}"


@pytest.mark.parametrize("code", STORIES)
def test_no_part_of_a_story_has_another_likely_cause(code, tmp_path):
    _, lines, *missing = STORIES[code]
    chatter = [one for member in THREE for one in lasting(member, "compact tree index", AT - 30, 90, 7, level="info")]
    logs = logs_of(lines if "starting an" in str(lines) else lines + chatter, *missing)  # more places to cut, unless one is down
    for seed in options.seeds(range(6), share=1 / len(STORIES)):
        for episode in asserted(told_from_parts(logs, tmp_path, random.Random(f"{seed} {code}"))):
            assert episode["code"] in (code_of(code), code.replace("member-healed", "member-unfit.past")), f"seed {seed}"


def later(lines, delay):
    return [(at + delay, member, fields) for at, member, fields in lines]


def until(texts, at):
    return [text for text in texts if seconds({"begin": json.loads(text)["ts"]}) < at]


def killed(member, at, down):
    return closes(member, at) + starts(member, at + down)


@pytest.mark.parametrize("victim", ["m1", "m2"], ids=["leader", "follower"])
def test_no_cut_hides_a_kill_that_the_logs_still_show(victim, tmp_path):
    for seed in options.seeds(range(20), share=1 / 2):
        rng = random.Random(seed)
        down, end = rng.choice([2, 5, 15, 40]), rng.choice([1, 4, 7, 17, 42, 500])
        logs = logs_of(killed(victim, AT, down))
        given = [victim, *rng.sample(others(victim), rng.randint(end < down, 2))]
        for member in given:
            (tmp_path / member).write_text("".join(until(logs[member], AT + end)))
        (episode,) = timeline(*given, cwd=tmp_path, status=1)["episodes"]
        assert (episode["members"], episode["goes_on"]) == ([victim], end < down), f"seed {seed}"


@pytest.mark.parametrize("victim", THREE)
def test_a_member_that_its_log_does_not_identify_is_not_reported_as_still_down(victim, tmp_path):
    """The other logs show its return, but only under its ID."""
    logs = logs_of(restarts(victim, AT))
    logs[victim] = [text for text in until(logs[victim], AT + 1) if IDS[victim] not in text and "starting" not in text]
    for member, texts in logs.items():
        (tmp_path / member).write_text("".join(texts))
    episodes = timeline(*THREE, cwd=tmp_path)["episodes"]
    assert episodes and not any(episode["goes_on"] for episode in episodes)


def test_the_end_of_a_sole_member_is_an_incident():
    lines = logs_of(line("m1", AT, "received signal; shutting down"))["m1"]
    diagnose("-", input="".join(text for text in until(lines, AT + 1) if "peer" not in text), status=1)


# The stories in which m3 has no part, but for mere symptoms, which its loss may explain.
WITHOUT_M3 = [code for code, (_, lines, *missing) in STORIES.items()
              if not missing and not code.startswith(("unexplained", "errors-reported", "slow-requests"))
              and not re.search(f"m3|{IDS['m3']}|{IDS['m4']}", str(lines))]


@pytest.mark.parametrize("code", WITHOUT_M3)
def test_a_story_keeps_its_harm_while_another_member_is_down(code, tmp_path):
    def told(lines):
        for member, texts in logs_of(later(lines, 200)).items():  # between two of m3's periodic lines
            (tmp_path / member).write_text("".join(texts))
        episodes = timeline(tmp_path)["episodes"]
        return sorted((episode["code"], episode["failed_seconds"], len(episode["steps"])) for episode in episodes)
    story = STORIES[code][1]
    for before in 8, 15, 100:
        kill = killed("m3", AT - before, 120)
        assert told(kill + story) == sorted(told(kill) + told(story))


def test_a_member_that_deposes_leaders_gets_no_other_link_blamed(tmp_path):
    """Without pre-vote, m3's campaigns end the leader's term. The third member loses its leader too, over a good link."""
    for seed in options.seeds(range(30)):
        rng, lines, leader, at = random.Random(seed), [], "m1", AT
        for term in range(3, 3 + rng.randint(2, 5)):
            for member in "m3", leader, "m2" if leader == "m1" else "m1":
                at += rng.uniform(1, 1.8)
                lines += line(member, at, f"raft.node: {IDS[member]} lost leader {IDS[leader]} at term {term}", "info")
            leader = rng.choice(["m1", "m1", "m2"])
            lines += elected(leader, at + .01, term)
            at += rng.uniform(0, 4)
        for episode in timeline(save(tmp_path / str(seed), logs_of(lines), rng))["episodes"]:
            assert episode["id"] != "partition" or ["m3"] in (episode["members"], episode["other_ends"]), seed
            assert not re.search("the others (was|won)", str(episode)), seed


def test_no_pair_of_stories_hides_failed_calls(tmp_path):
    for seed in options.seeds([*range(40), 1798871637, 1798949702]):  # the last two rotate the log between two failures
        rng = random.Random(seed)
        lines = STORIES["certificate-expired.past"][1] + later(rng.choice(list(STORIES.values()))[1], rng.randint(5, 20))
        assert "no slow or failed" not in diagnose("--verbose", save(tmp_path / str(seed), logs_of(lines), rng)).stdout


@pytest.mark.parametrize("first_probe", [4, 29])
def test_a_cut_link_that_costs_the_quorum_has_the_harm_and_the_election(first_probe, tmp_path):
    lines = killed("m3", AT - 15, 100) + elected("m2", AT + 60, 3, others("m3"))
    for member, peer in ("m1", "m2"), ("m2", "m1"):
        lines += campaigns(member) + later(campaigns(member), 30) + slow(member, error="context deadline exceeded")
        lines += later(misses(member, peer, TIMEOUT)[:2], first_probe)
    link, kill = incidents(tmp_path, later(lines, 200))
    assert (link["code"], seconds(link), link["failed_seconds"], kill["failed_seconds"]) == ("partition.past", AT + 200, 60, 0)


@pytest.mark.parametrize(("is_learner", "then", "votes"), [
    (False, [], True), (True, [], False),
    (True, line("m1", AT + 4, "promote member", "info", promoted_member_id=IDS["m4"]), True),
    (False, line("m1", AT + 4, "removed member", removed_remote_peer_id=IDS["m4"]), False)], ids=["voter", "learner", "promoted", "removed"])
def test_only_an_unstarted_voter_makes_a_crash_cost_the_quorum(is_learner, then, votes, tmp_path):
    lines = [one for member in THREE for one in line(member, AT, "added member", added_peer_id=IDS["m4"], added_peer_is_learner=is_learner)]
    lines += misses("m1", "m4", REFUSED)[:1] + then + killed("m3", AT + 8, 30)
    said = diagnose("--verbose", save(tmp_path / "logs", logs_of(lines), random.Random(1))).stdout
    assert ("calls failed during 31s" in said) == ("had to do without" in said) == votes and "3 times" not in said


def test_a_member_that_went_later_was_not_missing_already(tmp_path):
    lines = killed("m2", AT, 48) + [one for one in restarts("m3", AT + 8, 30) if one[1] != "m2"]
    lines += line("m1", AT + 25, "apply request took too long", took="1s", error="context deadline exceeded")
    said = " ".join(diagnose("--verbose", save(tmp_path / "logs", logs_of(lines), random.Random(1))).stdout.split())
    assert "do without m2" in said and "do without m3" not in said


def test_only_logs_that_are_missing_are_asked_for(tmp_path):
    for missing in [], ["m3"]:
        logs = save(tmp_path / str(missing), logs_of(STORIES["link-slow.past"][1], *missing), random.Random(1))
        assert re.findall(r"run this again.* (\w+)", diagnose(logs).stdout) == missing


def test_a_member_is_not_down_for_longer_than_any_log_shows(tmp_path):
    logs = logs_of(line("m2", AT, "received signal; shutting down"))
    (tmp_path / "early").write_text("".join(text for text in logs["m2"] if json.loads(text)["ts"] < "2026-03-04T03:17"))
    (tmp_path / "late").write_text("".join(logs["m1"][-3:]))
    (episode,) = timeline(tmp_path, status=0)["episodes"]
    assert episode["begin"] == episode["end"]


def test_an_error_at_a_member_add_is_quoted_and_no_cause_is_asserted(tmp_path):
    refusal = line("m2", AT + .2, "Validation on configuration change failed", "error", error="too many learner members")
    (episode,) = incidents(tmp_path, added("m4") + refusal + misses("m1", "m4", REFUSED))
    assert episode["is_guess"] and "too many learner" in " ".join(step["text"] for step in episode["steps"])


def test_its_peers_show_the_return_of_a_member_whose_log_ends_at_its_stop(tmp_path):
    logs = logs_of(restarts("m2", AT))
    logs["m2"] = [text for text in logs["m2"] if json.loads(text)["ts"] < "2026-03-04T03:16:41"]
    diagnose(save(tmp_path / "logs", logs, random.Random(1)), status=0)


def test_nothing_is_missing_or_drawn_before_a_member_existed(tmp_path):
    logs = logs_of(added("m3") + starts("m3", AT + 2) + line("m1", 200, "alarm raised", alarm="NOSPACE") + line("m1", 300, "alarm disarmed"))
    logs["m3"] = [text for text in logs["m3"] if json.loads(text)["ts"] > "2026-03-04T03:16"]
    said = diagnose(save(tmp_path / "logs", logs, random.Random(1)), "--since=2026-03-04 01:00").stdout
    assert "Not seen" not in said and re.search("#.* m2$", said, re.M) and re.search("^ +m3$", said, re.M)


def test_a_founder_that_starts_late_was_neither_added_nor_down():
    lines = (added("m3") + lasting("m1", "prober detected unhealthy status", AT + 5, 10, remote_peer_id=IDS["m3"], error=REFUSED) +
             elected("m1", AT + 8, 2) + line("m1", AT + 9, "ready to serve client requests"))
    diagnose("-", input="".join(text for text in logs_of(lines)["m1"] if "T03:16:" in text), status=0)


def test_a_recorded_freeze_is_a_cause_and_harms_clients():
    """The recorders of three idle members. m1 ended for good; then m2 and m3 were paused in turn, for 12 seconds each."""
    episodes = timeline(SOURCE / "tests/triage/recorded/freezes.tgz")["episodes"]
    assert "link" not in [episode["resource"] for episode in episodes]
    for member in "m2", "m3":
        (episode,) = [episode for episode in episodes if episode["members"] == [member]]
        assert (episode["code"], episode["severity"]) == (FROZEN, "critical") and 10 <= episode["failed_seconds"] <= 15


def test_a_kill_counts_only_if_the_member_falls_silent():
    kill = "2026-03-04T03:05:00+0000 h kernel: Out of memory: Killed process 9 (etcd) total-vm:1kB\n"
    before, after = (f"2026-03-04T03:0{minute}:00+0000 h etcd[5]: compacted raft log at 7\n" for minute in (1, 9))
    assert "out of memory" in diagnose("-", input=before + kill, status=1).stdout
    diagnose("-", input=before + kill + after, status=0)


def test_coarse_events_do_not_stretch_the_time_of_failures():
    lines = lasting("m1", "timed out waiting for read index response", 10, 5000 * 60, 60, timeout="7s")
    assert sum(episode["failed_seconds"] for episode in timeline("-", input="".join(logs_of(lines)["m1"]))["episodes"]) == 5000 * 7


def test_other_programs_in_a_folder_are_no_members(tmp_path):
    folder = save(tmp_path / "logs", logs_of([]), random.Random(1))
    (folder / "operator").write_text('{"level":"fatal","ts":"2026-03-04T03:05:00Z","caller":"cmd/main.go:1","msg":"permission denied"}\n')
    (folder / "webhook").write_text("panic: runtime error\n")
    assert len(timeline(folder, status=0)["members"]) == 3


def test_a_log_that_is_cut_off_gives_no_all_clear(tmp_path):
    (tmp_path / "log").write_bytes(gzip.compress("".join(logs_of([])["m1"]).encode())[:-20])
    assert "--endpoints is not used" in diagnose(tmp_path / "log", "--endpoints=unix://nowhere:1", status=1).stderr


def test_the_end_of_a_link_that_lost_its_leader_is_the_one_cut_off(tmp_path):
    lines = misses("m1", "m3", TIMEOUT) + misses("m3", "m1", TIMEOUT) + campaigns("m3")
    for seed in range(4):
        (episode,) = timeline(save(tmp_path / str(seed), logs_of(lines), random.Random(seed)))["episodes"]
        assert (episode["members"], episode["other_ends"]) == (["m3"], ["m1"])


def test_troubles_that_never_end_do_not_swallow_an_incident(tmp_path):
    always = (lasting("m2", "apply request took too long", 5, END, 3, took="200ms") +
              lasting("m2", "prober found high clock drift", 5, END, remote_peer_id=IDS["m3"], clock_drift="2s") +
              lasting("m1", "prober detected unhealthy status", 5, END, remote_peer_id=IDS["m4"], error=REFUSED))
    worst = timeline(save(tmp_path / "logs", logs_of(STALL + always), random.Random(1)))["episodes"][0]
    assert (worst["id"], worst["severity"], seconds(worst), worst["goes_on"]) == ("disk-slow", "critical", AT, False)


def test_the_report_has_cause_effects_places_and_what_is_missing(tmp_path):
    logs = logs_of(STALL, "m3")
    (tmp_path / "a.log").write_text("".join(logs["m1"]) + "not a log line\n")
    (tmp_path / "b.log").write_text("".join(logs["m2"][:-3]))
    said = diagnose("a.log", "b.log", cwd=tmp_path, status=1).stdout
    assert "slow fdatasync" in logs["m1"][int(re.search(r"a sync at m1 took up to 4.0s, 6 times.*\(a.log:(\d+)\)", said)[1]) - 1]
    for text in ("1 incident", "m2 won the election", "m1 failed a health check", "m1 was told to stop", "calls failed or waited at m2",
                 "m3: no log", "m2: nothing from 03:32:30", "1 not understood"):
        assert text in said
    assert "No incident" in diagnose("a.log", "--since=2026-03-04 03:30", cwd=tmp_path, status=0).stdout
    assert "Nothing is known of that time" in diagnose("a.log", "--until=2026-03-01", cwd=tmp_path, status=1).stdout


def test_zones_that_are_not_named_are_found_by_an_election(tmp_path):
    for member, hour in ("m1", 3), ("m2", 11):
        (tmp_path / member).write_text(
            f"2026-03-04 {hour:02}:00:01.000100 I | raft: raft.node: {IDS[member]} elected leader {IDS['m1']} at term 2\n"
            f"2026-03-04 {hour:02}:20:00.000100 W | wal: sync duration of 3.5s, expected less than 1s\n")
    told = timeline(tmp_path)
    assert [len(episode["members"]) for episode in told["episodes"]] == [2]
    assert "moved by -8 hours" in told["not_seen"][0]


def test_a_key_is_neither_a_message_nor_a_command_to_the_terminal():
    text = ('2026-03-04 03:00:00.000100 W | etcdserver: read-only range request "key:\\"\x1b[2J alarm NOSPACE raised 9h0m0s\\" " '
            'with result "range_response_count:1 size:5" took too long (3s) to execute\n')
    said = diagnose("-", input=text).stdout
    assert "were slow: up to 3.0s" in said and "\x1b" not in said


@pytest.mark.parametrize(("error", "meaning"), [
    ("listen tcp 10.0.0.9:2380: bind: cannot assign requested address", "lacks the address"),
    ("cannot access data directory: mkdir /var/lib/etcd: permission denied", "not allowed"),
    ("member 8e9e05c52164694d has already been bootstrapped", "its data directory was emptied"),
    ("read wal error (walpb: crc mismatch) and cannot be repaired", "corrupt"),
    ("conflicting environment variable ETCD_NAME is shadowed by a flag", "settings are wrong"),
    ("create wal error: no space left on device", "disk is full")])
@pytest.mark.parametrize("frame", [
    "Mar 04 03:00:00 h etcd[7]: ERROR\nMar 04 03:00:00 h systemd[1]: etcd.service: Main process exited, code=exited, status=1/FAILURE",
    "Mar 04 03:00:00 h etcd[7]: etcd Version: 3.4.23\nMar 04 03:00:00 h etcd[7]: ERROR\nMar 04 03:00:09 h etcd[8]: etcd Version: 3.4.23",
    "2026-03-04 03:00:00.100000 I | etcdmain: ERROR",
    'ler":"etcdmain/etcd.go:1","msg":"stopped","error":"ERROR"}',
    "`etcdmain: ERROR`"], ids=["exit", "loop", "information", "cut", "bare"])
def test_last_words_count_whatever_their_level(frame, error, meaning):
    worst = timeline("-", input=frame.replace("ERROR", error) + "\n", status=1)["episodes"][0]
    assert meaning in worst["text"]


def test_a_trouble_that_ends_long_before_its_bundle_is_over(tmp_path):
    (tmp_path / "etcd-bundle").mkdir()
    (tmp_path / "log").write_text("2026-03-04 03:00:00.100000 W | wal: sync duration of 3.5s, expected less than 1s\n")
    assert timeline(tmp_path)["episodes"][0]["goes_on"]
    (tmp_path / "etcd-bundle/report.json").write_text('{"health": "HEALTHY", "time": "2026-03-04T03:02:00Z"}')
    assert not timeline(tmp_path)["episodes"][0]["goes_on"]


def test_a_recorded_restart_is_no_fault_of_a_link():
    """The recorders of three members, of which the leader was killed and took two seconds to repair its database."""
    episodes = timeline(SOURCE / "tests/triage/recorded/restart.tgz")["episodes"]
    assert "link" not in [episode["resource"] for episode in episodes]
    assert any("cp1 ended without" in step["text"] for episode in episodes for step in episode["steps"])


def test_a_fault_that_lines_and_samples_both_show_is_one_incident():
    """The logs and samples of three members. For a minute, m3 listened for peers at the wrong port."""
    assert [episode["id"] for episode in asserted(timeline(SOURCE / "tests/triage/recorded/wrong-port.tgz")["episodes"])] == ["peer-url-wrong"]


def test_prose_beside_a_log_is_no_event():
    diagnose("-", input="Could it be a slow fdatasync, or no space left on device?\n" + "".join(logs_of([])["m1"]), status=0)


def test_what_is_no_log_is_not_called_healthy(tmp_path):
    assert "Nothing is known" in diagnose("-", input="Dear all,\n", status=1).stdout
    assert "missing.log" in diagnose(tmp_path / "missing.log", status=128).stderr
    assert "cannot be combined" in diagnose("--facts", tmp_path, status=128).stderr


def test_a_crash_is_told_from_the_cluster_a_bundle_and_a_dead_members_directory(sandbox):
    cluster = sandbox.cluster([OURS] * 3).start()
    victim = cluster.leader()
    wait_for("its recorder has begun", lambda: timeline(victim.data)["members"])
    victim.kill()
    victim.start()

    def tells_crash(*words):
        return any(step["text"].startswith(f"{victim} ended without") for episode in timeline(*words)["episodes"] for step in episode["steps"])
    wait_for("the crash is told", lambda: tells_crash("--since=1h", f"--endpoints={cluster.endpoints}"))
    wait_for("a plain diagnose mentions it", lambda: f"{victim} has restarted" in victim.ctl("diagnose", "-v", status=None).stdout)
    assert "diagnose -" in victim.ctl("diagnose", input=victim.log()[:4000], status=None).stderr

    bundle = sandbox.path("sent.tar.gz")
    victim.ctl("bundle", bundle)
    cluster.stop()
    assert tells_crash(bundle) and tells_crash(victim.data)
    assert sorted(member["name"] for member in timeline(bundle)["members"]) == list(THREE)
    assert "when the bundle was made" in diagnose(bundle).stdout
