"""What a new user of `etcdtop lab` tries first."""
import json
import re
import shutil

import pytest
from harness.programs import OURS, built, run
from harness.terminal import DOWN, ENTER, ESCAPE, LEFT, RIGHT, TAB, Screen, Stream, like


def run_lab(*arguments, **options):
    return run(OURS.etcdtop, "lab", *arguments, env={"LC_ALL": "C.UTF-8"}, **options)


def event(text):
    return int(re.search(r"event (\d+)", text)[1])


@pytest.mark.quick
def test_who_has_read_the_help_gets_along(lab):
    printed = run_lab("--help").stdout
    for line in "etcdtop lab --lesson 1", "-> steps, <- goes back", "c cuts a member off", "Leader election":
        assert line in printed
    assert max(map(len, printed[printed.index("Keys and commands:"):].split("\n"))) <= 80
    lesson = lab("--lesson", "1")
    lesson.wait("Leader election 1/", "event 0")
    lesson.send(RIGHT, RIGHT, RIGHT).wait(like("event [1-9]"))
    lesson.send("c").wait("╳ network cut", "S1 | S2 S3 S4")
    lesson.send("h").wait(absent="╳")
    lesson.send(LEFT, LEFT, LEFT).wait("event 0")
    assert lesson.send("qq").ended() == 0


def test_a_page_tells_the_result_after_its_scene(lab):
    lesson = lab("--lesson", "1")
    lesson.send("2" + ENTER + " ").wait("Leader election 2/", "Watch what happens", absent="is a candidate.")
    lesson.send(ENTER).wait("is a candidate.")


def test_lessons_open_by_their_number(lab):
    session = lab()
    session.send("L").wait("Leader election", "Split vote")
    session.send("2").wait("Split vote 1/")


def test_a_switch_is_confirmed_beside_the_welcome(lab):
    session = lab()
    session.send(":behaviour etcd", ENTER).wait("has just started", "[etcd]", absent=["pre-vote", "check-quorum"])
    session.send("v").wait(like(r"0\.000 .*pre-vote"))
    session.send("V").wait(like(r"0\.000 .*check-quorum"))


def test_time_runs_and_stands(lab):
    session = lab("--seed", "4")
    session.send(":speed 5", ENTER, " ").wait("LEADER")
    stopped = event(session.send(" ").wait("❚❚"))
    session.pump(0.3)
    assert event(session.text()) == stopped


def test_the_mouse_does_what_keys_do(lab):
    session = lab()
    session.send("P").wait("match")
    session.mouse(0, 40, 3)
    session.mouse(0, session.wait("▸S2").split("\n")[23].index("next change"), 23)
    session.wait("starts an election")
    session.mouse(65, 10, 10, times=2)  # the wheel moves through time
    later = event(session.wait("S2 votes for", "S1 votes for"))
    session.mouse(64, 10, 10)
    session.wait(absent=f"event {later}")
    session.mouse(0, 0, 1)  # the beginning of the time line
    session.wait("event 0")


@pytest.mark.quick
def test_commands_are_entered_and_explained(lab):
    session = lab()
    session.send(":until leader and settled", ENTER).wait("LEADER")
    session.send(":put colour=red", ENTER, ":until answered OK", ENTER).wait("client of", "put colour=red: OK", "colour=red")
    session.send(":cras", TAB, "S9", ENTER).wait('"S9" is not a member')
    session.send("?").wait("the laboratory: keys and commands", "until CONDITION")
    session.send(ESCAPE).wait(absent="the laboratory: keys and commands")
    session.send("P", TAB, DOWN).wait(like("▸★?S2"))


def test_a_session_is_saved_and_opened(lab, sandbox):
    saved, other = sandbox.path("session"), sandbox.path("notes")
    other.write_text("Dear diary\n")
    session = lab("--seed", "6", "--members", "5", width=120, height=40)
    session.send("P:until leader", ENTER, "k", ":run 2s", ENTER).wait("S1 down")
    session.send(f":save {saved}", ENTER).wait("saved")
    before = session.send("1").wait("S1 down", absent="saved")
    session.send(f":save {other}", ENTER).wait("exists and is not a saved run")
    assert lab(saved, width=120, height=40).send("P").wait("S1 down").split("\n")[2:30] == before.split("\n")[2:30]


def test_a_film_and_a_story_are_written(tmp_path):
    (tmp_path / "session").write_text("seed 4\nuntil leader\nput x=1\nrun 500ms\ncrash leader\nrun 2s\n")
    run_lab("session", "--export", "film", cwd=tmp_path)
    header, *events = map(json.loads, (tmp_path / "film.cast").read_bytes().splitlines())
    assert (header["version"], header["width"], header["height"]) == (2, 80, 24)
    times = [at for at, _, _ in events]
    assert times == sorted(times)
    screen = Screen(80, 24)
    Stream(screen).feed("".join(text for _, _, text in events).encode())
    last_frame = screen.text().rpartition("\n")[0]
    assert "S3 down" in last_frame
    story = (tmp_path / "film.txt").read_text(encoding="utf-8")
    assert story.endswith(last_frame + "\n")
    for line in "1.101  S3 leads term 2", "action: crash leader", "client of S3: put x=1: OK, revision 2":
        assert line in story


@pytest.mark.parametrize(("encoding", "end"), [("utf-8-sig", " \t\r"), ("utf-8", " \r\n")], ids=["utf-8-sig", "utf-8"])
@pytest.mark.parametrize(("text", "options", "last"), [
    ("seed 4\n\nuntil leader\nput x=1\nuntil committed x=1\nthe-end\n", ["--export", "film"], 6),
    ("\ntitle: 选举\n\n\npage:\ndo: until leader\nthe-end\n", ["--check", "--lesson"], 7)], ids=["session", "lesson"])
def test_files_of_any_editor_are_read_up_to_the_mistake_in_their_last_line(tmp_path, encoding, end, text, options, last):
    (tmp_path / "file").write_bytes(text.replace("\n", end).encode(encoding))
    assert re.search(f'line {last}. "the-end"', run_lab(*options, tmp_path / "file", cwd=tmp_path, status=2).stderr)


def test_an_export_overwrites_no_session(tmp_path):
    session = tmp_path / "demo.txt"
    session.write_text("seed 4\n")
    run_lab("--export", "demo", cwd=tmp_path, status=2)
    run_lab(session, "--export", "demo", cwd=tmp_path, status=2)
    assert session.read_text() == "seed 4\n"


def test_a_seed_of_the_simulator_opens_where_it_ends(terminal):
    session = terminal(built("tests/sim/sim_lab"), 17, 5)
    last = event(session.wait("stopped the cluster's code", "seed 17"))
    assert last > 1000
    assert event(session.send(LEFT, LEFT, LEFT).wait("q quit", absent=f"event {last}")) < last
    session.send("r").wait("is read-only")
    session.send("b").wait("q quit", absent="is read-only")


def test_it_is_told_in_chinese(terminal):
    lesson = terminal(OURS.etcdtop, "lab", "--lesson", "1", LANG="zh_CN.UTF-8", LC_ALL="", LC_CTYPE="C.UTF-8")
    lesson.wait("退")
    lesson.send("1k").wait("已停机")
    lesson.send("k").wait("S1 已经停机")
    lesson.send(":fly", ENTER).wait('没有命令 "fly"')
    printed = run_lab("--language", "zh", "--help").stdout
    assert "从第一课开始" in printed
    assert "领导者选举" in printed


def test_installed_lessons_replace_the_built_in_ones(tmp_path):
    copy, folder = shutil.copy(OURS.etcdtop, tmp_path), tmp_path / "Documentation/lessons"
    assert "split-vote" in run(copy, "lab", "--help").stdout
    folder.mkdir(parents=True)
    (folder / "01-of-the-school.lesson").write_text("title: Ours\npage:\ntext: Look.\n")
    listed = run(copy, "lab", "--help").stdout
    assert "of-the-school" in listed and "split-vote" not in listed


def test_ascii_and_one_colour_are_enough_for_a_lesson(lab):
    lesson = lab("--ascii", "--lesson", "3", TERM="vt100")
    lesson.wait("S1 LEADER", "-> step", "<- back")
    lesson.send("1p", RIGHT).wait("put x=1", "sec.5")
    lesson.send("P").wait("*S1 LEADER", "append 1")
    assert lesson.raw.isascii()
    assert not re.search(rb"\x1b\[[0-9;]*3[0-7]m", lesson.raw)


def test_long_keys_do_not_hide_a_cut(lab):
    session = lab()
    for line in "until leader", "put a-long-key=a-long-value", "put other-key=other-value", "run 1s", "cut S2":
        session.send(f":{line}", ENTER)
    session.wait("network cut", "S1 S3 | S2")
    session.send("P").wait(like("a-long-key.*✗"))


@pytest.mark.parametrize(("arguments", "reason"), [
    ("--members 9", "there can be 1 to 7 members"), ("nowhere", "open nowhere"), ("--lesson 99", 'there is no lesson "99"'),
    ("--language fr", "en or zh"), ("--language zh --ascii", "cannot be shown with --ascii")])
def test_mistakes_have_a_reason(terminal, arguments, reason):
    refused = terminal(OURS.etcdtop, "lab", *arguments.split())
    assert refused.ended() == 2
    assert reason.encode() in refused.raw


def test_a_window_that_hides_the_lesson_says_so(terminal):
    terminal(OURS.etcdtop, "lab", "--lesson", "1", width=60, height=16).wait("needs a window of 80x24")


def test_it_needs_a_terminal():
    assert "not a terminal" in run_lab(status=2).stderr


@pytest.mark.parametrize("language", ["en", "zh"])
def test_the_first_screen_of_the_help_has_the_common_things(language):
    first = run_lab("--language", language, "--help").stdout.splitlines()[:23]
    assert max(map(len, first)) <= 80
    for part in "--lesson 1", "--members 5", "--export", "--grade", ":until leader", "q ":
        assert part in "\n".join(first)


def test_the_keys_for_commands_and_to_quit_stay_beside_a_message(lab):
    session = lab()
    session.wait("Space play", ": command  ? help  q quit")
    session.send(":until leader", ENTER, ":cut S1,S2 S3", ENTER).wait("╳")
    session.send("1kk").wait(like("S1 .*down.* : command  . help  q quit"))
