"""Plays the lessons of `etcdtop lab`. Their key frames are in lab/; --write-frames writes them anew."""
import re

import pytest
from harness.programs import BUILD, OURS, SOURCE, built, run
from harness.terminal import ENTER, like

LESSONS = sorted((SOURCE / "tui/lab/lessons").glob("[01]*.lesson"))[1:]  # lesson 0 has no task
BETWEEN_FRAMES = "\n" + "=" * 80 + "\n"


def press(lab, keys):
    """Returns the screen once it shows the effect of the keys: a prompt that is opened after them has come and gone."""
    lab.child.send(keys + ":@")
    lab.wait(":@")
    lab.child.send("\x07")
    return lab.wait("q quit", absent=":@")


def key_frames(lab):
    """Does each task with the key `w`, and yields the frame after it, without the last row, which may show a message."""
    for _ in range(100):
        if "The lesson is over" in lab.text():
            return
        has_task = "show me" in lab.text() or "w shows how" in lab.text()
        press(lab, "w" if has_task else ENTER)
        frame = lab.wait("❚❚")
        if has_task:
            yield frame.rpartition("\n")[0]
    pytest.fail(f"the lesson does not end:\n{lab.text()}")


@pytest.mark.parametrize("lesson", [pytest.param(LESSONS[0], marks=pytest.mark.quick), *LESSONS[1:]], ids=lambda path: path.stem)
def test_a_lesson_plays_to_its_end_with_the_known_frames(lab, lesson, pytestconfig):
    played = BETWEEN_FRAMES.join(key_frames(lab("--lesson", lesson).send(":speed 10", ENTER))) + "\n"
    known = SOURCE / f"tests/tui/lab/{lesson.stem}.txt"
    if pytestconfig.getoption("write_frames"):
        known.write_text(played, encoding="utf-8")
    assert played == known.read_text(encoding="utf-8")


@pytest.mark.analysis
def test_figure_8_goes_wrong_without_rafts_rule_for_earlier_terms():
    check = built("tests/tui/planted-etcdtop"), "lab", "--check", "--lesson", LESSONS[5]
    run(*check, env={"LC_ALL": "C.UTF-8"})
    planted = run(*check, env={"LC_ALL": "C.UTF-8", "SIM_PLANT": "commit-older-term-by-counting"}, status=2)
    assert "page 5: the lesson assumes this, but it is false: members = 5 and not off and not broken" in planted.stderr


def test_the_simulated_cluster_allocates_nothing_that_a_checkpoint_would_miss():
    libraries = "base api raft fs wal bolt backend mvcc watch lease auth cluster node member sim".split()
    called = run("nm", "--undefined-only", *(BUILD / f"lib{name}.a" for name in libraries)).stdout
    assert "U malloc" in called
    assert not re.findall(r"U _*(v?asprintf|strn?dup|\w*memalign|aligned_alloc|reallocarray)", called)


@pytest.mark.parametrize(("part", "reason"), [("timer", "which is not in the picture now"), ("tiger", "is no part of the picture")])
def test_a_text_that_points_to_nothing_is_found(tmp_path, part, reason):
    (tmp_path / "a.lesson").write_text(f"format: 4\ntitle: T\npicture: plain\ndo: timers off\npage:\ntext: See the {{@{part}}}.\n")
    assert reason in run(OURS.etcdtop, "lab", "--check", "a.lesson", cwd=tmp_path, env={"LC_ALL": "C.UTF-8"}, status=2).stderr


def test_figure_7_fits_80_columns_with_its_variables_rules_and_questions(lab):
    session = lab()
    session.send(":figure 7", ENTER).wait("[the paper]", like(r"S5 ┃1  1  1  4  4  5  5  6  6  6  7▲ 7 +\(d\) +8 +null +0 +0 +11 +0"))
    session.send(":until fired mismatch", ENTER).wait("prevLogIndex=10 prevLogTerm=6", "You have no entry")
    session.send("Q").wait("S3 cannot win", "Which entries are safe?")
    session.send("Q", "1pppppp:run 5s", ENTER).wait(like(r"S7  4  5  5  6  6  6  8"))
    session.send("<<").wait(like(r"S7  1  1  1  4"))


def test_a_state_without_a_flaw_is_not_called_possible(lab):
    lab().send(":logs 1 / 1 / 1", ENTER).send("Q").wait("Can this state occur?", "does not prove")


def test_a_figure_has_a_caption_and_says_why_nobody_campaigns(lab):
    session = lab()
    session.send(":figure 8", ENTER).wait("Figure 8 (c).", "timers off  one-by-one")
    session.send("1k").wait("so no election starts")
    session.send("D").wait("one-by-one", absent="timers")
    session.send("2t").wait("it has timed out")


def test_an_export_gives_up_contents_to_show_twelve_entries(tmp_path):
    (tmp_path / "run").write_text("members 7\nbehaviour paper\nuntil leader\n" + "put\n" * 12 + "run 1s\n")
    run(OURS.etcdtop, "lab", "run", "--export", "run.txt", cwd=tmp_path, env={"LC_ALL": "C.UTF-8"})
    assert re.search("log 1✓ 2✓.*12✓", (tmp_path / "run.txt").read_text(encoding="utf-8"))
