"""Poses the guide's exam questions about one-way links, refused votes and late appends, as a teacher does."""
import re

import pytest
from harness.programs import OURS, SOURCE, run
from harness.terminal import ENTER

ETCD = ["log plain", "timeout S1", "until settled"]


def question(number):
    row = re.search(rf"^\| {number} \|.*", (SOURCE / "doc/laboratory.md").read_text(encoding="utf-8"), re.MULTILINE)[0]
    return re.findall("`(.*?)`", row)


@pytest.fixture
def events(tmp_path):
    def play(lines, language="en"):
        (tmp_path / "exam").write_text("\n".join(lines) + "\n")
        run(OURS.etcdtop, "lab", "exam", "--language", language, "--export", "exam.txt", cwd=tmp_path, env={"LC_ALL": "C.UTF-8"})
        return (tmp_path / "exam.txt").read_text(encoding="utf-8")
    return play


def test_a_deaf_leader_blocks_the_cluster_unless_it_checks_its_quorum(events):
    story = events([*question(10), "until count logged x=1 = 3 and reaches S1 S2 and not reaches S2 S1 and not alone"])
    assert not re.search("starts an election|is committed", story)
    assert re.search("S[23] leads term", events([*ETCD, "cut >S1", "run 10s"]))


def test_a_deaf_follower_deposes_the_leader_unless_it_asks_first(events):
    assert "S1 is no longer the leader" in events(question(11))
    story = events([*ETCD, "cut S1,S2->S3", "run 10s"])
    assert "S2 would not vote for S3 in term 3: its leader is S1" in story
    assert "no longer" not in story


@pytest.mark.quick
def test_a_refused_vote_is_listed_with_its_reason(events):
    assert "S2 does not vote for S1 in term 3: its own log is newer" in events(question(12))
    assert "S2 does not vote for S3 in term 1: it has voted for S1" in events(question(13))
    assert "S2 在任期 1 不投票给 S3：它已投给 S1" in events(question(13), "zh")
    assert "it is in a later term" in events(["logs - term 0 / - term 5", "timeout S1", "run 1s"])


def test_refused_votes_are_no_change_that_a_script_stops_at(events):
    assert "S1 is a follower again" in events(["logs - term 0 / - term 5", "timeout S1", "change 2"])
    events([*ETCD, "put x=1", "until told x=1", "cut S1 S3", "run 60s", "until answered OK"])


def test_a_late_append_loses_a_committed_entry_only_with_the_bug(events):
    lost = "put x=2: OK.*S2 deletes its entries from 3 on.*S2 became leader of term 2 without entry 3"
    assert re.search(lost, events(question(14)), re.DOTALL)
    events([line for line in question(14) if not line.startswith("rule")] + ["until leader S2 and logged S2 x=2 and not broken"])


@pytest.mark.parametrize("behaviour", ["paper", "etcd"])
def test_keys_cut_one_way_and_the_saved_run_keeps_it(lab, tmp_path, behaviour):
    session = lab()
    session.send(f":behaviour {behaviour}", ENTER)
    session.send("1O").wait("S1>S2 S1>S3")
    session.send("O").wait("already cut")
    session.send("I").wait("S1 | S2 S3")
    session.send(":heal S1 > S2", ENTER).wait("without spaces")
    session.send(":heal S1>S2", ENTER, f":save {tmp_path}/after", ENTER).wait("saved")
    assert f"behaviour {behaviour}\n" in (tmp_path / "after").read_text()
    lab(tmp_path / "after").wait("S2>S1 S1-S3")
