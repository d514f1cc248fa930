"""Faults that look like others: the finding must name the cause, and its advice must fit."""
import contextlib
import os
import re
import resource
import shlex
import shutil
import signal
import socket
import threading
import time
import types

import pytest
from diagnosis import comes, ends_and_is_heard, faults, first_is, goes, look
from harness import users
from harness.certificates import Authority, Security
from harness.client import put_op, refusal
from harness.member import stopped_thread
from harness.programs import ETCD35, OPTIMIZED, OURS, need_root, run
from harness.raw_http2 import PREFACE
from harness.waiting import wait_for

ROOT = "--user=root:secret"
only_ours = pytest.mark.parametrize("release", [OURS])  # etcd tells the cause only to its log


@pytest.mark.timed
@only_ours
def test_an_orderly_stop_is_no_crash(cluster):
    victim = cluster.followers()[0]
    wait_for("they have heard of each other", lambda: look(cluster)["may_fail"] == 1)
    ends_and_is_heard(victim.stop, cluster, "member-down.stopped")
    first_is("member-down.stopped", cluster, health="DEGRADED")


@pytest.mark.timed
def test_a_restart_is_watched_to_its_end(cluster):
    victim = cluster.followers()[0]
    wait_for("they have heard of each other", lambda: look(cluster)["may_fail"] == 1)
    victim.stop()
    start = threading.Timer(2, victim.start)
    start.start()
    report = look(cluster)
    was_back = victim.running
    start.join()
    assert was_back and all(finding["severity"] == "note" for finding in faults(report)), report


@pytest.mark.timed
@only_ours
def test_port_taken(cluster):
    victim = cluster.followers()[0]
    victim.stop()
    with socket.create_server((victim.host, victim.peer_port)):
        ends_and_is_heard(victim.start_refused, cluster, "member-failed")
        finding = first_is("member-failed", cluster, sign="PORT_TAKEN")
    assert (finding["member"], finding["resource"]) == (victim.name, "settings")
    victim.start()
    goes("member-failed", cluster)


@pytest.mark.timed
@only_ours
def test_one_port_in_two_flags(cluster):
    victim = cluster.followers()[0]
    victim.stop()
    ends_and_is_heard(lambda: victim.start_refused(f"--listen-peer-urls={victim.endpoint}"), cluster, "PORT_TWICE")


@pytest.mark.timed
@only_ours
def test_restored_alone(cluster, sandbox):
    """It ends at its first contact with the others."""
    victim = cluster.followers()[0]
    victim.ctl("snapshot", "save", sandbox.path("snapshot.db"))
    victim.stop()
    victim.data = sandbox.path("restored")
    sandbox.spawn(OURS.etcdutl, "snapshot", "restore", sandbox.path("snapshot.db"), f"--data-dir={victim.data}",
                  f"--name={victim}", f"--initial-cluster={cluster.initial_cluster()}",
                  f"--initial-advertise-peer-urls={victim.peer_url}").ended()
    ends_and_is_heard(victim.start_refused, cluster, "member-failed")
    finding = first_is("member-failed", cluster, says="must take no part")
    assert (finding["member"], finding["resource"]) == (victim.name, "data")


@pytest.mark.timed
@only_ours
def test_added_member_does_not_start(sandbox, release):
    cluster = sandbox.cluster(2).start()
    added = cluster.admit(learner=True)
    added.initial_cluster = f"{cluster[0]}={cluster[0].peer_url},{added}={added.peer_url}"
    ends_and_is_heard(added.start_refused, cluster.others(added), "member count is unequal")


@only_ours
def test_the_error_of_refused_calls_is_quoted(member):
    def is_quoted():
        for _ in range(30):
            refusal(member.client.txn, success=[put_op(b"%d" % number) for number in range(129)])
        return any(finding["sign"] == "TOO_MANY_OPERATIONS" for finding in look([member])["findings"])
    wait_for("the error is the cause", is_quoted)


@pytest.mark.timed
@only_ours
@pytest.mark.parametrize(("number", "says"), [(signal.SIGHUP, "HANGUP"), (signal.SIGABRT, "SIGNALED")])
def test_a_fatal_signal_is_told_and_still_ends_the_member(cluster, number, says):
    victim = cluster.followers()[0]

    def end():
        wait_for("they have heard of each other", lambda: look(cluster)["may_fail"] == 1)
        resource.prlimit(victim.pid, resource.RLIMIT_CORE, (0, resource.getrlimit(resource.RLIMIT_CORE)[1]))
        victim.process.send_signal(number)
        assert victim.ended() == -number
    ends_and_is_heard(end, cluster, says)


@pytest.mark.timed
def test_a_crash_of_the_allocator_is_lack_of_memory(sandbox):
    """The member has more threads than it has used so far, and jemalloc crashes if a thread's first allocation is refused."""
    cluster = sandbox.cluster([OPTIMIZED] * 3, env={"GOMAXPROCS": "8"}).start()
    victim = cluster.followers()[0]

    def end():
        wait_for("they have heard of each other", lambda: look(cluster)["may_fail"] == 1)
        resource.prlimit(victim.pid, resource.RLIMIT_CORE, (0, 0))
        resource.prlimit(victim.pid, resource.RLIMIT_DATA, (victim.memory("VmData"),) * 2)
        refusal(lambda: [victim.connect(timeout=2).put(b"k", bytes(size * size)) for size in range(1000)])
        victim.ended()
    ends_and_is_heard(end, cluster, "NO_MEMORY")


@pytest.mark.parametrize("megabytes", range(2, 6))
def test_no_memory_for_a_connection_fails_no_assertion(sandbox, megabytes):
    """Connections arrive all at once, so that the allocation that fails is usually nghttp2's."""
    member = sandbox.cluster([OPTIMIZED], env={"GOMAXPROCS": "1"}).start()[0]
    resource.prlimit(member.pid, resource.RLIMIT_CORE, (0, 0))
    resource.prlimit(member.pid, resource.RLIMIT_DATA, (member.memory("VmData") + (megabytes << 20),) * 2)
    member.freeze()
    with contextlib.ExitStack() as connections:
        for _ in range(700):
            connections.enter_context(socket.create_connection(("127.0.0.1", member.port))).sendall(PREFACE)
        member.thaw()
        assert member.ended() in (-signal.SIGABRT, -signal.SIGSEGV)
    assert "Unexpected error" not in member.log()  # glibc's text for a failed assertion that it has no memory to format


@only_ours
def test_a_fatal_signal_ends_a_member_whose_main_thread_hangs(member):
    with stopped_thread(member, "etcd"):
        member.process.send_signal(signal.SIGHUP)
        wait_for("its other threads have ended", lambda: len(os.listdir(f"/proc/{member.pid}/task")) == 1)
    assert member.ended() == -signal.SIGHUP


def start_with_own_library(member):
    """Returns a function that crashes the member with SIGBUS, by truncating a library that it has mapped."""
    original = re.search(r"/\S+/libnghttp2\S+", run("ldd", member.release.etcd).stdout)[0]
    library = shutil.copy(original, member.sandbox.path("library.so"))
    member.env["LD_PRELOAD"] = str(library)
    member.start()

    def crash():
        os.truncate(library, 0)
        refusal(member.client.everything)
    return crash


@pytest.mark.soak
def test_the_first_process_of_a_container_ends_by_its_fault(sandbox):
    """An exit status would leave no core dump."""
    need_root("make a namespace")
    member = sandbox.member(wrapper=["prlimit", "--core=0", "unshare", "--pid", "--kill-child"], release=OPTIMIZED)
    crash = start_with_own_library(member)
    crash()
    assert member.ended() == -signal.SIGBUS


@pytest.mark.soak
def test_a_crash_is_told_and_still_ends_the_member(sandbox):
    cluster = sandbox.cluster([OPTIMIZED] * 3).start()
    victim = cluster.followers()[0]
    victim.stop()
    crash = start_with_own_library(victim)
    wait_for("they have heard of each other", lambda: look(cluster)["may_fail"] == 1)
    crash()
    assert victim.ended() == -signal.SIGBUS
    first_is("member-failed", cluster, sign="DISK_FAILS")


@pytest.mark.soak
def test_one_member_is_left_out_of_a_restore(cluster, sandbox):
    old, *restored = cluster
    old.ctl("snapshot", "save", sandbox.path("snapshot.db"))
    old.freeze()
    for member in restored:
        member.kill()
        member.data = sandbox.path(f"restored-{member}")
        run(OURS.etcdutl, "snapshot", "restore", sandbox.path("snapshot.db"), f"--data-dir={member.data}", f"--name={member}",
            f"--initial-cluster={cluster.initial_cluster()}", f"--initial-advertise-peer-urls={member.peer_url}",
            "--initial-cluster-token=new")
        member.spawn()
    restored[0].wait_until_ready()
    restored[1].wait_until_ready()
    old.thaw()
    finding = first_is("two-clusters.unjoined", cluster)
    assert finding["member"] == old.name and finding["is_guess"]  # an unrelated etcd on that host looks the same


@only_ours
def test_a_member_has_moved(cluster, sandbox):
    victim = cluster.followers()[0]
    victim.stop()
    victim.peer_port, victim.initial_cluster = sandbox.port(), ""
    victim.spawn()
    comes(cluster, says=".moved")
    command = first_is("peer-url-wrong", cluster)["next"]
    wait_for("the list is changed", lambda: cluster.others(victim)[0].ctl(*command.split(), status=None).returncode == 0)
    goes("peer-url-wrong", cluster)


@only_ours
def test_a_default_peer_url_is_not_taken_for_a_move(cluster, sandbox):
    victim = cluster.followers()[0]
    victim.stop()
    victim.peer_port, victim.initial_cluster = sandbox.port(), ""
    victim.launch(*(word for word in victim.command() if not str(word).startswith("--initial-advertise-peer-urls")))
    comes(cluster, says=".listener")
    assert "localhost" not in str(first_is("peer-url-wrong.listener", cluster)["next"])


@only_ours
def test_the_next_command_runs_as_it_is_printed(member):
    name = r"CORP\Jo Smith"
    member.ctl("rule", "block", "prefix:/old/")  # its note has a next command
    for user in "root", name:
        member.ctl("user", "add", f"{user}:secret")
        member.ctl("user", "grant-role", user, "root")
    member.ctl("auth", "enable")
    report = member.ctl(f"--user={name}:secret", "diagnose", "--verbose", status=None).stdout
    commands = [shlex.split(line)[1:] for line in report.splitlines() if line.startswith("    next")]
    assert commands and all(f"--user={name}" in command for command in commands), report


@only_ours
def test_a_member_without_a_name_is_not_taken_for_another(member):
    member.ctl("member", "add", "m2", "--learner", f"--peer-urls=http://127.0.0.1:{member.sandbox.port()}")
    member.wait_for_log("prober detected")
    report = wait_for("the addition is told", lambda: "was added to the cluster" in (
        said := member.ctl("diagnose", "--since=1h", "-v", status=None).stdout) and said)
    assert "m1 was added" not in report and "peer-url-wrong" not in report


@pytest.mark.soak
def test_an_audit_log_that_nobody_reads(sandbox):
    os.mkfifo(sandbox.path("audit"))
    reader = os.open(sandbox.path("audit"), os.O_RDONLY | os.O_NONBLOCK)
    sandbox.defer(os.close, reader)
    member = sandbox.member(f"--audit-log-path={sandbox.path('audit')}").start()

    def is_told():
        member.client.fill((b"key", b"") for _ in range(200))
        return "audit log takes no lines" in str(look([member])["findings"])
    wait_for("it is a finding", is_told)


@pytest.mark.soak
def test_metrics_on_a_port_of_their_own(sandbox, release):
    port = sandbox.port()
    member = sandbox.member(f"--listen-client-http-urls=http://127.0.0.1:{port}", release=release).start()
    first_is("metrics-unread", [member])
    assert faults(look([member, types.SimpleNamespace(endpoint=f"http://127.0.0.1:{port}")])) == []


@pytest.mark.soak
@only_ours
def test_a_member_waits_for_the_log_of_another(cluster):
    victim, other = cluster.followers()
    victim.stop()
    victim.spawn(f"--wal-dir={other.data}/member/wal")
    comes(cluster, says="LOCKED")
    assert first_is("member-failed", cluster, says=f"{other.data}/member/wal")["member"] == victim.name
    victim.kill()


@only_ours
def test_all_members_are_asked_at_the_kind_of_url_that_was_given(sandbox, release):
    cluster = sandbox.cluster(3)
    for member in cluster:
        member.flags.append(f"--advertise-client-urls=http://127.0.0.1:1,{member.endpoint}")
    assert [member["up"] for member in look([cluster.start()[0]])["members"]] == [True] * 3


def test_left_out(cluster, release):
    forced, *others = cluster
    for member in cluster:
        member.kill()
    forced.start("--force-new-cluster")
    finding = first_is("left-out", cluster)
    assert not release.ours or "--force-new-cluster" in " ".join(finding["evidence"])
    assert finding["member"] == forced.name
    assert all(other.address in " ".join(finding["evidence"]) for other in others)


def test_members_that_hang_are_not_to_be_started(cluster):
    survivor, *victims = cluster
    for victim in victims:
        victim.freeze()
    wait_for("the survivor has noticed", lambda: survivor.status().leader == 0)
    first, *rest = faults(look(cluster))
    assert (first["id"], "start etcd" in first["advice"]) == ("quorum-lost", False)
    assert {finding["member"] for finding in rest if finding["id"] == "member-hangs"} == {victim.name for victim in victims}


def test_endpoint_is_no_voter(sandbox):
    cluster = sandbox.cluster(1).start()
    learner = cluster.join(learner=True)
    first_is("members-unknown", [learner], health="UNKNOWN", says="learner")
    first_is("members-unknown", [sandbox.proxy([cluster[0].address]).start()], health="UNKNOWN", says="proxy")
    assert look([learner, cluster[0]])["may_fail"] == 0


def test_no_quorum_for_a_login(sandbox, release):
    survivor, *victims = cluster = sandbox.cluster([release] * 3, "--bcrypt-cost=4").start()
    users.enable(survivor, "secret")
    for victim in victims:
        victim.kill()
    wait_for("the survivor has noticed", lambda: survivor.metric("etcd_server_has_leader") == 0)
    first_is("login-blocked", cluster, ROOT, health="CRITICAL", says=victims[0].address)
    first_is("login-blocked", [survivor], ROOT, health="UNKNOWN")


@pytest.mark.soak
def test_the_first_endpoint_cannot_log_in(sandbox, release):
    cluster = sandbox.cluster([release] * 3, "--bcrypt-cost=4", network=sandbox.network()).start()
    users.enable(cluster[0], "secret")
    cluster.cut(cluster[0])
    wait_for("it has noticed the cut", lambda: cluster[0].metric("etcd_server_has_leader") == 0)
    wait_for("the others have a leader", lambda: cluster[1].metric("etcd_server_has_leader") == 1)
    assert first_is("partition", cluster, ROOT, health="DEGRADED", interval="1s")["member"] == cluster[0].name


@only_ours
def test_only_one_member_speaks_tls(cluster):
    victim = cluster.followers()[0]
    victim.stop()
    victim.spawn("--peer-auto-tls", f"--listen-peer-urls=https://{victim.peer_host}:{victim.peer_port}")
    comes(cluster, says="peer-certificate")
    assert first_is("peer-certificate", cluster)["member"] == victim.name


def test_peer_certificate_expires(sandbox):
    authority = Authority(sandbox.path("ca"), "authority")
    pair = authority.issue("peer", names="IP:127.0.0.1", start="200101000000Z",
                           end=time.strftime("%y%m%d%H%M%SZ", time.gmtime(time.time() + 3600)))
    member = sandbox.member(security=Security(authority, pair, clients=False, peers=True)).start()
    first_is("certificate-expires", [member], health="DEGRADED", says="within 1 day: ")


@pytest.mark.soak
def test_timers_too_short(sandbox):
    cluster = sandbox.cluster(3, "--heartbeat-interval=5", "--election-timeout=25", network=sandbox.network(slow=True)).start()
    cluster.network.delay(30)
    comes(cluster, says="timers-short")
    first_is("timers-short", cluster, says="25ms")


@pytest.mark.soak
def test_one_slow_link_is_not_blamed_on_the_timers(sandbox):
    cluster = sandbox.cluster(3, network=sandbox.network(slow=True)).start()
    cluster.followers()[0].place.delay(350)
    comes(cluster, says="link-slow")
    for _ in range(5):  # the measured round trip rises gradually
        assert "timers-short" not in str(look(cluster)["findings"])


@pytest.mark.soak
def test_etcd_listens_elsewhere(sandbox):
    cluster = sandbox.cluster([ETCD35] * 3).start()
    victim = cluster.followers()[0]
    victim.stop()
    victim.spawn(f"--listen-client-urls=http://127.0.0.1:{sandbox.port()}")
    comes(cluster, says="client-path")


@pytest.mark.soak
def test_a_partition_between_followers_of_etcd(sandbox):
    """Only keepalives pass between them, and etcd counts them as connected for minutes."""
    cluster = sandbox.cluster([ETCD35] * 3, network=sandbox.network()).start()
    one, other = cluster.followers()
    cluster.cut(one, [other])
    wait_for("a partition is named", lambda: "partition" in str(look(cluster, interval="1s")["findings"]))


@pytest.mark.soak
def test_a_cut_that_is_over_is_no_lossy_link(sandbox):
    cluster = sandbox.cluster(3, network=sandbox.network()).start()
    victim = cluster.leader()
    cluster.cut(victim)
    victim.wait_for_log("nothing was heard for too long", times=4)
    cluster.heal()
    victim.wait_until_ready()
    assert "link-lossy" not in str(goes("partition", cluster)["findings"])


@pytest.mark.soak
def test_all_links_are_cut(sandbox, release):
    cluster = sandbox.cluster([release] * 3, network=sandbox.network()).start()
    for member in cluster:
        cluster.cut(member)
    wait_for("there is no leader", lambda: not any(member.status().leader for member in cluster))
    first_is("partition", cluster, health="CRITICAL", interval="1s")


def test_a_member_that_kept_the_old_ca_is_a_matter_between_the_members(sandbox):
    def trusting(name):
        authority = Authority(sandbox.path(name), name)
        pair = authority.issue("member", names="IP:127.0.0.1")
        return Security(authority, pair, pair, peers=True)
    cluster, new = sandbox.cluster(3, security=trusting("old")).start(), trusting("new")
    for member in cluster[:2]:
        member.kill()
        member.security, member.flags = new, new.flags
        member.spawn()
    cluster[0].wait_until_ready()
    comes(cluster[:1], *new.tool_flags(), says="peer-certificate")
    first_is("peer-certificate", cluster[:1], *new.tool_flags())
