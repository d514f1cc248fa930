"""Plays the lessons of `etcdtop lab`. Their key frames are in lab/; --write-frames writes them anew."""
import pytest
from harness.programs import SOURCE, built, run
from harness.terminal import ENTER

LESSONS = sorted((SOURCE / "tui/lab/lessons").glob("[01]*.lesson"))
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


def test_figure_8_goes_wrong_without_rafts_rule_for_earlier_terms():
    check = built("tests/tui/planted-etcdtop"), "lab", "--check", "--lesson", LESSONS[5]
    run(*check, env={"LC_ALL": "C.UTF-8"})
    planted = run(*check, env={"LC_ALL": "C.UTF-8", "SIM_PLANT": "commit-older-term-by-counting"}, status=2)
    assert "page 5: this is not as the lesson says: members = 5 and not off and not broken" in planted.stderr
