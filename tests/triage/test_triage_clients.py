"""Findings about load name the client, also if many others share its host."""
import threading

import pytest
from diagnosis import comes, first_is, goes, look
from harness.client import rpc
from harness.crowd import Crowd
from harness.programs import OURS
from harness.waiting import wait_for

RULES = "reads-everything", "slow-watchers", "lease-storm"


@pytest.fixture
def release():
    return OURS


def about_load(report):
    return {finding["id"]: finding for finding in report["findings"] if finding["id"] in RULES}


@pytest.mark.parametrize("same_agent", [pytest.param(False, marks=pytest.mark.soak), True], ids=["own names", "one name"])
def test_among_200_clients_the_three_that_misbehave_are_named(member, same_agent):
    crowd = Crowd([member], same_agent=same_agent)
    assert about_load(look([member])) == {}
    crowd.misbehave()
    found = wait_for("all three are found", lambda: len(found := about_load(look([member]))) == len(RULES) and found)
    for rule, caller in zip(RULES, (crowd.reader, crowd.watcher, crowd.leaser), strict=True):
        assert f"the client is {caller.address} ({caller.agent.decode()})" in found[rule]["text"]
        assert not (found[rule]["next"] or "").startswith(("rule", "client kill")), "it may hit all 200"
    crowd.close()
    wait_for("the findings are gone", lambda: not about_load(look([member])))


@pytest.mark.timed
def test_the_first_look_at_a_new_load_names_all_three(member):
    crowd = Crowd([member])
    crowd.misbehave()
    assert set(about_load(look([member], interval="1s"))) == set(RULES)


def test_watch_leak(member, sandbox):
    over = threading.Event()
    sandbox.defer(over.set)

    def requests():
        while not over.wait(0.05):
            yield from [rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=b"watched"))] * 50
    stream = member.connect().watch(requests())
    comes([member], says="watch-leak")
    assert "the client is" in first_is("watch-leak", [member], interval="1s")["text"]
    stream.cancel()
    goes("watch-leak", [member])


def test_compacted_watch(member, sandbox):
    over = threading.Event()
    sandbox.defer(over.set)
    for _ in range(3):
        member.client.put(b"key", b"value")
    member.ctl("compaction", "3")

    def requests():
        while not over.wait(0.1):
            yield rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=b"key", start_revision=2))
    stream = member.connect().watch(requests())
    comes([member], says="client-fails")
    stream.cancel()
    goes("client-fails", [member])


def test_a_recording_has_the_clients_but_not_their_prefixes(member, terminal):
    member.http("/v3/kv/range", {"key": "L1NFQ1JFVC9h"}, {"User-Agent": "curl/8"})
    assert "/SECRET/" in member.ctl("client", "requests").stdout
    path = member.sandbox.path("recording")
    top = terminal(OURS.etcdtop, f"--endpoints={member.endpoint}", f"--record={path}", "-d", "200ms")
    top.wait("quit")
    top.until("it is recorded", lambda: path.read_bytes().count(b"curl/8") > 2)
    top.close()
    assert b"SECRET" not in path.read_bytes()
    top = terminal(OURS.etcdtop, f"--replay={path}")
    top.wait("quit")
    top.send(">", "5").wait("(curl/8)")
