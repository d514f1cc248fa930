"""defrag takes one member at a time. strace makes the last step of a defragmentation slow, as a large database would."""
import re
import signal
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness.programs import ETCD35, ETCD37, OURS, installed, need_root, run
from harness.waiting import wait_for

ENDS = "finished defragmenting directory"


@pytest.fixture(params=[ETCD35, pytest.param(ETCD37, marks=pytest.mark.soak)], ids=str)
def etcd(sandbox, request):
    """The original, since it serves nobody while it defragments."""
    return sandbox.cluster([request.param] * 3, "--bcrypt-cost=4").start()


def slow_down(member, seconds):
    need_root("tracing a member")
    tracer = member.sandbox.spawn(installed("strace"), "-f", "-o", "/dev/null", "-e", "trace=/^rename", "-p", member.pid,
                                  "-e", f"inject=/^rename:delay_enter={seconds}s")
    tracer.wait_for_log("attached")
    return tracer


def defrag(endpoints, *words, **options):
    return run(OURS.etcdctl, f"--endpoints={','.join(endpoints)}", "defrag", *words, **options)


def finished(done):
    return re.findall(r"^Finished defragmenting etcd member\[(.*)\]\. took ", done.stdout, re.MULTILINE)


def begun(member):
    return [line for line in member.records("defragmenting") if line["msg"] == "defragmenting"]


def turns(cluster):
    """The members in the order of their defragmentations. By their own logs, none began before the previous one had ended."""
    wait_for("all have ended", lambda: all(len(begun(member)) == len(member.records(ENDS)) for member in cluster.running()))
    spans = sorted((begin["ts"], end["ts"], member.name) for member in cluster.running()
                   for begin, end in zip(begun(member), member.records(ENDS), strict=True))
    assert all(first[1] <= second[0] for first, second in zip(spans, spans[1:], strict=False)), spans
    return [name for *_, name in spans]


@pytest.mark.quick
def test_the_leader_is_last_and_a_member_with_two_endpoints_is_taken_once(etcd):
    leader, (first, second) = etcd.leader(), etcd.followers()
    done = defrag([leader.address, second.address, leader.endpoint, first.address])
    assert finished(done) == [second.address, first.address, leader.address, leader.endpoint]
    assert done.stderr == ""
    assert turns(etcd) == [second.name, first.name, leader.name]


def test_the_default_timeout_does_not_end_a_slow_defragmentation(etcd):
    slow_down(etcd.followers()[0], 6)
    assert len(finished(defrag([etcd[0].address], "--cluster"))) == len(turns(etcd)) == 3


def test_a_given_timeout_ends_the_call_but_the_next_member_waits(etcd):
    slow = etcd.followers()[0]
    slow_down(slow, 4)
    done = defrag([etcd[0].address], "--cluster", "--command-timeout=3s", status=1)
    assert re.search(rf"Failed to defragment etcd member\[{slow.endpoint}\]\. took 3\.\d+s\. \(context deadline exceeded\)", done.stderr)
    assert len(finished(done)) == 2
    assert len(turns(etcd)) == 3


def test_a_given_timeout_also_ends_the_wait_and_a_separate_call_starts_no_second_member(etcd):
    stuck, other = etcd.followers()
    tracer = slow_down(stuck, 600)
    for endpoints in [stuck.address, other.address], [other.address]:
        done = defrag(endpoints, "--command-timeout=2s", status=1, timeout=20)
        assert re.search(rf"member\[{other.address}\]\. took 0s\. \(not started, because .*{stuck.address} is still blocked", done.stderr)
    assert not begun(other)

    patient = etcd[0].sandbox.spawn(*other.ctl_command("defrag"))
    patient.wait_for_log("Waiting for etcd member")
    tracer.kill()
    patient.wait_for_log("Finished defragmenting")
    assert turns(etcd) == [stuck.name, other.name]


def test_a_member_behind_a_shared_url_is_not_reported_as_done(sandbox):
    cluster = sandbox.cluster([ETCD35] * 3)
    for member in cluster:
        member.flags.append(f"--advertise-client-urls={cluster[0].endpoint}")
    cluster.start()
    done = defrag([cluster[0].address], "--cluster", status=1)
    assert len(finished(done)) == 1 and done.stderr.count("leads to member") == 2
    assert turns(cluster) == [cluster[0].name]
    assert len(finished(defrag([member.address for member in cluster]))) == 3


@pytest.mark.parametrize("fault", ["kill", "freeze"])
def test_one_endpoint_needs_neither_the_other_members_nor_a_quorum(etcd, fault):
    for member in etcd[1], etcd[2]:
        getattr(member, fault)()
    done = defrag([etcd[0].address], "--command-timeout=2s", timeout=10)
    assert finished(done) == [etcd[0].address] and done.stderr == ""
    for member in (etcd[1], etcd[2]) if fault == "freeze" else ():
        member.thaw()


def test_a_member_is_probed_once_although_it_advertises_another_spelling(member):
    def probes():
        return member.metric("grpc_server_started_total", grpc_method="Status")

    before = probes()
    assert finished(defrag([member.address])) == [member.address]
    assert probes() == before + 1


def test_one_of_ours_is_waited_for_although_it_serves_meanwhile(cluster):
    slow, other = cluster.followers()
    tracer = slow_down(slow, 4)
    assert finished(defrag([slow.address, other.address], "--command-timeout=3s", status=1)) == [other.address]
    assert slow.metric("etcd_disk_defrag_inflight") == 0
    tracer.kill()  # the check for leaks at the member's exit does not work while it is traced


@pytest.mark.parametrize("stays_away", [False, True], ids=["cuts_the_call", "gives_the_member_up"])
def test_the_next_member_waits_if_a_proxy(sandbox, etcd, stays_away):
    slow, other = etcd.followers()
    relay = sandbox.relay(slow.port, deaf=False)
    slow_down(slow, 3)

    def cut():
        wait_for("it has begun", lambda: begun(slow))
        relay.lead_to(sandbox.port() if stays_away else slow.port)
        wait_for("it has ended", lambda: slow.records(ENDS))
        relay.to = slow.port
    proxy = threading.Thread(target=cut)
    proxy.start()
    assert finished(defrag([relay.url, other.endpoint], status=1)) == [other.endpoint]
    proxy.join()
    assert turns(etcd) == [slow.name, other.name]


@pytest.mark.parametrize("login", [[], ["--user=root:pw"]], ids=["open", "with_login"])
def test_a_member_that_an_interrupted_run_has_left_blocked_is_waited_for(sandbox, etcd, login):
    other, slow = etcd.followers()
    for words in ("user add root:pw", "role add root", "user grant-role root root", "auth enable") if login else ():
        slow.ctl(*words.split())
    tracer = slow_down(slow, 10)  # longer than all probes of one round
    earlier = sandbox.spawn(*slow.ctl_command("defrag", *login))
    wait_for("it has begun", lambda: begun(slow))
    earlier.process.send_signal(signal.SIGINT)
    earlier.ended()
    with ThreadPoolExecutor() as pool:
        later = pool.submit(defrag, [other.address], "--cluster", *login)
        slow.wait_for_log(ENDS)
        tracer.kill()
        assert len(finished(later.result())) == 3
    assert len(turns(etcd)) == 4


@pytest.mark.parametrize("fault", ["kill", "freeze"])
def test_a_member_that_is_down_holds_up_nobody(cluster, fault):
    leader, (down, up) = cluster.leader(), cluster.followers()
    getattr(down, fault)()
    done = defrag([down.address, leader.address, up.address], "--command-timeout=2s", status=1)
    assert finished(done) == [up.address, leader.address]
    assert f"Failed to defragment etcd member[{down.address}]" in done.stderr
    if fault == "freeze":
        down.thaw()


def test_without_a_given_timeout_a_dead_endpoint_fails_as_soon_as_other_commands(sandbox):
    done = defrag([f"127.0.0.1:{sandbox.port()}"], status=1, timeout=30)
    assert "connection refused" in done.stderr and "(context deadline exceeded" in done.stderr


def test_a_terminal_shows_the_progress(sandbox, etcd):
    slow = etcd.followers()[0]
    tracer = slow_down(slow, 600)
    screen = sandbox.terminal(OURS.etcdctl, f"--endpoints={slow.address},{etcd.leader().address}", "defrag")
    screen.expect(rf"defragmenting {slow.address} \(1 of 2\)")
    screen = sandbox.terminal(OURS.etcdctl, f"--endpoints={slow.address}", "defrag")
    screen.expect(f"waiting until {slow.address} has finished")
    tracer.kill()
    screen.expect("Finished defragmenting")


def test_a_member_that_is_cut_off_from_the_login_is_not_taken_for_blocked(sandbox):
    cluster = sandbox.cluster([ETCD35] * 3, "--bcrypt-cost=4", network=sandbox.network()).start()
    leader, (away, _) = cluster.leader(), cluster.followers()
    for words in "user add root:pw", "role add root", "user grant-role root root", "auth enable":
        leader.ctl(*words.split())
    away.ctl("get", "applied", "--user=root:pw")
    cluster.cut(away)
    leader.ctl("put", "k", "v", "--user=root:pw")
    assert finished(defrag([leader.address], "--user=root:pw", "--command-timeout=3s")) == [leader.address]
