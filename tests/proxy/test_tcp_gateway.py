"""`etcd gateway` forwards connections to the members that answer, and only to those."""
import concurrent.futures
import contextlib
import signal
import socket

import pytest
from harness.client import Client
from harness.member import SMALL_QUARANTINE, Server
from harness.options import scale
from harness.programs import OURS, run
from harness.waiting import LIMIT, are_at_rest, wait_for

quick = pytest.mark.quick


@quick
@pytest.mark.parametrize(("flag", "reason"), [
    ("--nope", "Error: unknown flag: --nope\nUsage:\n  etcd gateway start"),
    ("--retry-delay=x", 'Error: invalid argument "x" for "--retry-delay" flag: '),
    ("--endpoints", "Error: flag needs an argument: --endpoints"), ("--endpoints=", "no endpoints found"),
    ("--endpoints=localhost:{port}", "should not resolve to the gateway listen addr"),
    ("--endpoints=nonsense", 'error parsing endpoint "nonsense"')], ids=lambda text: text.split()[0])
def test_bad_flags_prevent_the_start(sandbox, flag, reason):
    port = sandbox.port()
    endpoints = [] if flag.startswith("--endpoints") else [f"--endpoints=127.0.0.1:{sandbox.port()}"]
    done = run(OURS.etcd, "gateway", "start", f"--listen-addr=127.0.0.1:{port}", *endpoints, flag.format(port=port), status=1)
    assert reason in done.stdout + done.stderr


@quick
def test_the_help_names_command_and_flags():
    assert "etcd gateway [command]" in run(OURS.etcd, "gateway").stdout
    assert "--listen-addr" in run(OURS.etcd, "gateway", "start", "--help").stdout


def start_gateway(sandbox, *endpoints):
    gateway = Server(sandbox, "gateway", env=SMALL_QUARANTINE)
    gateway.launch(OURS.etcd, "gateway", f"--endpoints={','.join(endpoints)}", "start", "--listen-addr", gateway.address,
                   "--retry-delay=500ms")
    gateway.wait_for_log("ready to proxy client requests")
    return gateway


@quick
def test_connections_go_to_all_members_that_answer(sandbox):
    def member_of_a_new_connection():
        with Client(gateway) as client:
            return client.get(b"k").header.member_id

    def reached(tries):
        return len({member_of_a_new_connection() for _ in range(tries)})
    one, two = sandbox.member().start(), sandbox.member().start()
    gateway = start_gateway(sandbox, f"http://127.0.0.1:{sandbox.port()}", one.endpoint, two.address)
    assert reached(30) == 2
    gateway.wait_for_log("deactivated endpoint")
    gateway.wait_for_log("failed to activate endpoint (stay inactive for another interval)")
    one.kill()
    assert reached(6) == 1
    one.start()
    gateway.wait_for_log('"activated"')
    wait_for("both members again", lambda: reached(6) == 2)
    one.kill()
    two.kill()
    with socket.create_connection((gateway.host, gateway.port), LIMIT) as to_nobody:
        assert to_nobody.recv(1) == b""
    gateway.process.terminate()
    assert gateway.ended() == -signal.SIGTERM


def test_large_answers_arrive_unchanged_and_those_that_nobody_reads_take_no_memory(sandbox, member):
    gateway = start_gateway(sandbox, member.endpoint)
    values = [bytes(range(256)) * 4000] * scale(10, in_soak=40)
    member.client.fill((b"big%d" % number, value) for number, value in enumerate(values))
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        for answer in pool.map(lambda client: client.everything(), [gateway.connect() for _ in range(4)]):
            assert [kv.value for kv in answer.kvs] == values
    before = gateway.memory()
    with contextlib.ExitStack() as unread:
        for _ in range(4):  # more than 50 MB in all
            answer = unread.enter_context(gateway.http_stream("/v3/kv/range", {"key": "AA==", "range_end": "AA=="}))
            assert answer.status == 200
        wait_for("the gateway has taken what it can", lambda: are_at_rest([gateway.pid], 0.02))
        assert gateway.connect().get(b"big0").count == 1
        assert gateway.memory() - before < 10 << 20
    gateway.stop()
