"""What a teacher does besides the screen: pages for a browser, homework, and lessons of their own."""
import json
import re
import textwrap
from xml.etree import ElementTree

import pytest
from harness.programs import OURS, SOURCE, run
from harness.terminal import ENTER, RIGHT, like, paste


def run_lab(*arguments, **options):
    return run(OURS.etcdtop, "lab", *arguments, env={"LC_ALL": "C.UTF-8"}, **options)


@pytest.mark.quick
def test_a_page_of_a_run_is_complete_and_overwrites_only_a_page(tmp_path):
    (tmp_path / "run").write_text("find up-to-date\n")
    for _ in range(2):
        run_lab("run", "--language", "zh", "--recording", "--export", "run.html", cwd=tmp_path)
    page = (tmp_path / "run.html").read_text(encoding="utf-8")
    recording = json.loads(re.search(r'id="recording">(.*?)</script>', page, re.DOTALL)[1])
    assert "领导者完备性被破坏" in "".join(recording["parts"][recording["moments"][-1][2]]["broken"])
    assert not re.search("https?:", page)
    assert "nothing happens in this run" in run_lab("--recording", "--export", "empty.html", cwd=tmp_path, status=2).stderr
    (tmp_path / "index.html").write_text("<p>My course</p>")
    assert "would overwrite" in run_lab("run", "--export", "index.html", cwd=tmp_path, status=2).stderr


@pytest.mark.quick
def test_homework_is_saved_and_graded(lab, tmp_path):
    pupil = lab("--lesson", "24")
    pupil.send("2", ENTER, "3t:until leader S3", ENTER, "h:until not logged x=1", ENTER).wait("To hand it in")
    pupil.send(f":save {tmp_path}/ada", ENTER).wait("saved")
    pupil.send("\x7f", "w").wait("w again shows it")
    pupil.send("w").wait("This run no longer counts")
    pupil.send(f":save {tmp_path}/peeked", ENTER).wait("saved, but it does not count")
    good = (tmp_path / "ada").read_text()
    (tmp_path / "played-on").write_bytes((good + "crash S1\nheal\nheal\nrun 1s\n").replace("\n", "\r\n").encode("utf-8-sig"))
    (tmp_path / "busy").write_text(good.replace("begin\n", "begin\nheal S3 S4\nheal S3 S4\nheal S3 S4\n"))
    (tmp_path / "idle").write_text(good[:good.index("begin\n")].replace("predicted 1 2", "predicted 1 1") + "begin\n")
    (tmp_path / "other-start").write_text(good.replace("put x=1 S1", "put y=1 S1"))
    (tmp_path / "odd\x1b[2J").write_text("members 3\nfly \x1b[31m\n")
    (tmp_path / "class.zip").write_bytes(b"PK\0")
    (tmp_path / "wide").write_text(good, encoding="utf-16")
    (tmp_path / "bo/week-1").mkdir(parents=True)
    (tmp_path / "bo/week-1/run").write_text(good)
    (tmp_path / "bo/circle").symlink_to(tmp_path)
    (tmp_path / "cy").mkdir()
    (tmp_path / "di").symlink_to("bo/week-1")
    (tmp_path / "a-far-end").write_text(good.replace("# saved", "to 99999999999\n# saved"))
    printed = run_lab("--grade", tmp_path).stdout
    rows = {line.split()[0]: " ".join(line.split()[1:]) for line in printed.splitlines() if line}
    assert re.fullmatch(r"lose-an-entry passed 2 \S+ 1/1", rows["ada"])
    assert rows["bo/week-1/run"] == rows["di/run"] == rows["ada"]
    assert rows["class.zip"].startswith("failed it is not a run")
    assert "is not UTF-8: save it as UTF-8" in rows["wide"]
    assert rows["cy"] == "failed the folder is empty"
    assert "events into the future" in rows["a-far-end"]
    assert rows["played-on"].startswith("lose-an-entry passed 2 ")
    assert "a limit was broken: the task requires that the number of actions is at most 4" in rows["busy"]
    assert "0/1 the goal was not reached: the task requires that no member has x=1 in its log" in rows["idle"]
    assert "does not start from the homework's setup" in rows["other-start"]
    assert "names no homework" in rows["peeked"]
    assert "\x1b" not in printed
    assert printed.endswith("4 of 13 passed\n")
    assert run_lab("--grade", tmp_path / "ada").stdout.endswith("1 of 1 passed\n")


def test_unfinished_homework_is_saved_with_a_warning_and_resumed(lab, terminal, tmp_path):
    pupil = lab("--lesson", "24", HOME=str(tmp_path))
    pupil.send("2", ENTER, "3t:until leader S3", ENTER, ":save ~/ada", ENTER).wait("saved, but the task is not done")
    terminal(OURS.etcdtop, "lab", "--lesson", "23", tmp_path / "ada").wait("not a run of this homework")
    pupil = lab("--lesson", "24", tmp_path / "ada")
    pupil.wait("Make x=1 vanish", "S3 LEADER")
    pupil.send("h:until not logged x=1", ENTER, f":save {tmp_path}/ada", ENTER).wait("saved", absent="saved, but")
    assert re.search(r"passed +2 +\S+ +1/1", run_lab("--grade", tmp_path).stdout)


def test_a_run_saved_in_a_lesson_opens_at_its_page(lab, terminal, tmp_path):
    saved = tmp_path / "lecture"
    lab("--lesson", "3").send(f":page 5{ENTER}:crash S2{ENTER}:save {saved}{ENTER}").wait("saved")
    lab(saved).wait("One put 5/5", "Select a follower")
    terminal(OURS.etcdtop, "lab", "--lesson", "4", saved).wait("was not saved in this lesson")


def test_a_changed_copy_of_installed_homework_is_not_graded_by_the_original(lab, tmp_path):
    original, copy = SOURCE / "tui/lab/lessons/24-lose-an-entry.lesson", tmp_path / "24-lose-an-entry.lesson"
    copy.write_text(original.read_text(encoding="utf-8").replace("actions <= 4", "actions <= 2"), encoding="utf-8")
    lab(copy).send("2", ENTER, "3t", f":save {tmp_path}/ada", ENTER).wait("saved")
    assert "saved from a changed copy" in run_lab("--grade", tmp_path / "ada").stdout
    assert "write --lesson 24" in run_lab("24", "--export", "film", cwd=tmp_path, status=2).stderr


def test_a_pupil_who_rewinds_into_the_setup_is_shown_the_way_to_their_work(lab):
    pupil = lab("--lesson", "24")
    pupil.send("2", ENTER, "3t:until leader S3", ENTER, ":to 0", ENTER).wait("The End key returns", absent="left the lesson's path")
    pupil.send(":to end", ENTER).wait("Make x=1 vanish", "S3 LEADER")
    pupil.send(":to 5", ENTER, ":crash S1", ENTER).wait("left the lesson's path", absent="The End key")


def test_another_run_is_replaced_only_at_the_second_try(lab, tmp_path):
    saved = tmp_path / "ada"
    save = f":save {saved}{ENTER}"
    pupil = lab("--lesson", "24")
    pupil.send("2", ENTER, "3t:until leader S3", ENTER, "h:until not logged x=1", ENTER, save).wait("saved")
    solved = saved.read_text()
    for elsewhere in (":back", ":back 3\r:crash S5\r:run 1s", ":lesson 25\r:lesson 25"):
        pupil.send(elsewhere, ENTER).wait(absent="holds another run")
        pupil.send(save).wait("holds another run")
        assert saved.read_text() == solved
    pupil.send(save).wait("saved, but")
    assert "task silent-commit" in saved.read_text()


def test_a_solution_that_is_not_saved_is_left_only_at_the_second_try(lab, tmp_path):
    solution = ("2", ENTER, "3t:until leader S3", ENTER, "h:until not logged x=1", ENTER)
    pupil = lab("--lesson", "24")
    for leaving in (":lesson 1" + ENTER, "q"):
        pupil.send(":lesson 24", ENTER, *solution).wait("To hand it in", absent="is not saved")
        pupil.send(leaving).wait("your solution is not saved")
    assert pupil.send("q").ended() == 0
    assert lab("--lesson", "24").send(*solution, f":save {tmp_path}/ada", ENTER, "q").ended() == 0
    assert lab("--lesson", "24", tmp_path / "ada").send("q").ended() == 0


@pytest.mark.parametrize(("line", "said"), [
    ("put x=1", "there is no leader"), ("restart down", 'no member is "down" now'), ("crash boss", '"boss" is not a member'),
])
def test_a_role_that_nobody_has_is_not_called_an_unknown_name(tmp_path, line, said):
    (tmp_path / "run").write_text(f"members 3\n{line}\n")
    assert said in run_lab("run", "--export", "film", cwd=tmp_path, status=2).stderr


@pytest.mark.parametrize("line", ['put x="a b"', "put x='a b c' S1", 'put "my key"=1'])
def test_a_space_in_quotes_is_named_as_the_mistake(tmp_path, line):
    (tmp_path / "run").write_text(f"until leader\n{line}\n")
    assert "cannot contain spaces" in run_lab("run", "--export", "film", cwd=tmp_path, status=2).stderr


def test_a_lesson_is_checked_and_exported_in_one_go(tmp_path):
    (tmp_path / "own.lesson").write_text("title: Own\npage:\ntask: Try.\ncheck: off majority\nshow: rule majority off\n")
    run_lab("own.lesson", "--export", "alone.html", cwd=tmp_path)
    run_lab("own.lesson", "--check", "--export", "checked.html", cwd=tmp_path)
    assert (tmp_path / "checked.html").read_text() == (tmp_path / "alone.html").read_text()


def test_a_choice_that_is_offered_twice_fails_the_check(tmp_path):
    (tmp_path / "own.lesson").write_text("title: Own\npage:\nask: How many?\nchoice: one\nchoice: one\nright: 1\n")
    done = run_lab("--check", "own.lesson", "--export", "own.html", cwd=tmp_path, status=2)
    assert 'page 1: the choice "one" is offered twice' in done.stderr
    assert not (tmp_path / "own.html").exists()


def test_an_export_with_an_ending_writes_that_file_alone_and_replaces_only_an_export(tmp_path):
    (tmp_path / "run").write_text("until leader\ncrash leader\n")
    for name in ("figure.svg", "story.txt") * 2:
        assert run_lab("run", "--export", name, cwd=tmp_path).stderr == ""
    assert sorted(path.name for path in tmp_path.iterdir()) == ["figure.svg", "run", "story.txt"]
    assert "action: crash leader" in (tmp_path / "story.txt").read_text(encoding="utf-8")
    assert "there is no format .pdf" in run_lab("run", "--export", "slide.pdf", cwd=tmp_path).stderr
    (tmp_path / "own.svg").write_text("<svg/>")
    assert "would overwrite own.svg" in run_lab("run", "--export", "own", cwd=tmp_path, status=2).stderr


@pytest.mark.parametrize("mode", ["--check", "--export=film", "--export=page.html", "--grade=."])
def test_every_mode_names_the_line_of_a_broken_lesson(tmp_path, mode):
    (tmp_path / "own.lesson").write_text("title: Own\nhomework: yes\npage:\ntask: Crash.\ncheck: down\nshow: crash S4\n")
    assert "own.lesson: line 6: page 1" in run_lab("own.lesson", mode, cwd=tmp_path, status=2).stderr
    assert [path.name for path in tmp_path.iterdir()] == ["own.lesson"]


def test_a_goal_that_held_before_the_homework_began_does_not_count(tmp_path):
    (tmp_path / "own.lesson").write_text("title: Own\nhomework: yes\ndo: run 1s\ndo: crash S1\npage:\ntask: Start.\ncheck: up S1\n")
    (tmp_path / "run").write_text("task own\nrun 1s\ncrash S1\nbegin\nto 0\n")
    assert run_lab("own.lesson", "--grade", "run", cwd=tmp_path).stdout.endswith("0 of 1 passed\n")


def test_a_limit_that_was_broken_for_a_while_is_not_kept(lab, tmp_path):
    own = tmp_path / "own.lesson"
    own.write_text("title: Own\nhomework: yes\npage:\ntask: Elect.\ncheck: leader\nlimit: not down\n")
    lab(own).send("k:run 1s", ENTER, "r:until leader", ENTER, f":save {tmp_path}/run", ENTER).wait("An earlier action", "saved, but")
    assert "a limit was broken: the task requires that no member is down" in run_lab(own, "--grade", tmp_path / "run").stdout
    lab(own, tmp_path / "run").wait("An earlier action")


@pytest.mark.parametrize(("name", "status"), [("run", 0), ("own.lesson", 2)])
def test_an_empty_file_is_called_so(tmp_path, name, status):
    (tmp_path / name).touch()
    assert f"{name}: the file is empty" in run_lab(name, "--export", "still.svg", cwd=tmp_path, status=status).stderr


def test_an_option_that_the_lesson_overrides_is_refused(tmp_path):
    assert 'runs with "members 5"' in run_lab("--lesson", "1", "--members", "3", "--export", "film", cwd=tmp_path, status=2).stderr


@pytest.mark.parametrize("key", ["\x1b", "\x03"], ids=["escape", "control-c"])
def test_a_search_is_stopped(lab, key):
    lab().send("F" + key).wait("The search was stopped")


@pytest.mark.parametrize(("text", "encoding"), [("café", "latin-1"), ("领导者", "gbk")])
def test_a_lesson_in_another_encoding_fails_its_check_but_opens(tmp_path, text, encoding):
    (tmp_path / "own.lesson").write_text(f"title: Own\npage:\ntext: {text}\n", encoding=encoding)
    assert "line 3: its text is in another encoding" in run_lab("--check", "own.lesson", cwd=tmp_path, status=2).stderr
    assert "line 3" in run_lab("own.lesson", "--export", "film", cwd=tmp_path).stderr


def test_erasing_a_command_keeps_the_solution(lab):
    pupil = lab("--lesson", "24")
    pupil.send("2", ENTER, "3t:until leader S3", ENTER, "h:until not logged x=1", ENTER).wait("To hand it in")
    pupil.send("S", "\x7f" * 10, "speed faster", ENTER).wait("0.5 s / s", "To hand it in")


def test_a_limit_that_is_passed_is_said_in_plain_words(lab):
    pupil = lab("--lesson", "23", width=120)
    pupil.send("2", ENTER, "g").wait("requires that only these actions are used: timeout,put.")
    pupil.send(ENTER, ":lesson 26", ENTER, "3", ENTER, "W").wait("requires that no action (rule,wipe) is used.")


def test_homework_names_the_actions_that_its_limits_name():
    limited = 0
    for path in (SOURCE / "tui/lab/lessons").glob("2*.lesson"):
        text = path.read_text(encoding="utf-8").replace("\n  ", " ")
        limits = " ".join(re.findall("^limit: (.*)", text, re.MULTILINE))
        kinds = ",".join(re.findall(r"actions(?:-except)? ([a-z,]+)", limits)).split(",")
        for task in re.findall(r"^task(?:\.zh)?: (.*)", text, re.MULTILINE):
            assert [kind for kind in kinds if kind not in task] == [], path.name
            limited += 1
    assert limited == 16


def test_a_key_for_a_message_says_that_there_is_none(lab):
    lab().send("x").wait("\n no message is on its way")


def test_own_homework_has_its_question_and_its_task_on_one_page(lab, tmp_path):
    exam, runs = tmp_path / "exam.lesson", tmp_path / "runs"
    exam.write_text("title: Exam\nhomework: yes\ndo: until leader\npage:\nask: Which?\nchoice: this\nchoice: that\nright: 2\n"
                    "answer: That.\ntask: Cut S2 off.\ncheck: alone S2\nshow: cut S2\n")
    runs.mkdir()
    run_lab("--check", "--lesson", exam)
    pupil = lab("--lesson", exam)
    pupil.wait("[2] that", absent="Cut S2 off")
    pupil.send("2").wait("Right.")
    pupil.send(ENTER).wait("Cut S2 off")
    pupil.send("2c").wait("To hand it in")
    pupil.send(f"h:save {runs}/ada", ENTER).wait("saved")  # the goal has held between two actions only
    assert re.search(r"passed +1 +\S+ +1/1", run_lab("--lesson", exam, "--grade", runs).stdout)
    assert "name its file with --lesson" in run_lab("--grade", runs).stdout


def test_the_end_of_a_lesson_promises_a_next_one_only_if_there_is_one(lab, tmp_path):
    (tmp_path / "own.lesson").write_text("title: Short\npage:\ntext: That is all.\n")
    lab(tmp_path / "own.lesson").send(ENTER).wait("The lesson is over", absent="the next one")
    lab("--lesson", "2").send(":speed 10", ENTER, "3", ENTER, ENTER, "ww", ENTER * 3, "ww", ENTER).wait("Enter opens the next one")


def test_a_new_run_follows_the_paper_and_carries_a_typed_state(lab, tmp_path):
    session = lab()
    session.send(":until leader", ENTER).wait("leads term 1")
    session.send(":S2: 1, 4, 4", ENTER, f":save {tmp_path}/exam", ENTER).wait("saved")
    assert "format 10\nbehaviour paper\n" in (tmp_path / "exam").read_text()
    lab(tmp_path / "exam").wait("term 4")


def test_a_rule_stays_off_when_the_cluster_starts_again(lab):
    session = lab()
    session.send("X1X3:timers off", ENTER).wait("timers off  off: one-vote, up-to-date")
    session.send(":crash S1 S2", ENTER).wait('unexpected "S2": crash MEMBER', absent="down")
    session.send(":reset", ENTER).wait(absent="one-vote")


def test_the_lesson_in_the_guide_works(tmp_path):
    guide = (SOURCE / "doc/laboratory.md").read_text(encoding="utf-8")
    (tmp_path / "own.lesson").write_text(textwrap.dedent(re.search(r"    format: 6\n.*?\n\n(?=\|)", guide, re.DOTALL)[0]))
    run_lab("--check", "--lesson", tmp_path / "own.lesson")


@pytest.mark.parametrize(("lines", "said"), [
    ("page:\ntext: {Leader} leads.", "line 3: {Leader} would be shown as it is: only {leader} and {candidate} stand"),
    ("page:\nask: Who?\n  answer: S1.", 'line 3: "answer:" below it is indented'),
    ("page:\ntext: Hello.\n\ttext.zh: 你好。", 'line 3: "text:" below it is indented'),
    ("page:\nask: Which?\nchoice: a\nchoice: b\nright: 1\nright: 2", "line 7: it replaces an earlier line"),
    ("page:\ntext: Why?\nanswer: Because.", "page 1: answer needs a question"),
    ("page:\ntext: Crash S1.\nshow: crash S1", "page 1: hint, show, done and then need a task"),
    ("do: crash S6\npage:\ntext: Hello.", 'command "crash S6": '),
    ("homework: yes\ndo: begin\npage:\ntask: Crash one.\ncheck: down", 'remove "do: begin"'),
])
def test_a_mistake_in_a_lesson_is_named_with_its_place(tmp_path, lines, said):
    (tmp_path / "own.lesson").write_text(f"title: Own\n{lines}\n", encoding="utf-8")
    assert said in run_lab("--check", "--lesson", tmp_path / "own.lesson", status=2).stderr


def test_continued_lines_and_translated_choices_are_read_as_meant(tmp_path):
    (tmp_path / "own.lesson").write_text(
        "title: Own\npage:\ntext: A café\n says “no”\n to {S1, S2}.\ntext.zh: 它说\n “不”\n 了。\nask: Which?\n"
        "choice: a\nchoice: b\nchoice: c\nchoice.zh: 一\nchoice.zh: 二\nchoice.zh: 三\nright: 2\n"
        "page:\nask: And?\nchoice: 1\nchoice: none\nchoice.zh: 无\nright: 2\n", encoding="utf-8")
    run_lab("--check", "--lesson", "own.lesson", cwd=tmp_path)
    for language, texts in {"en": ["A café says “no” to {S1, S2}.", "[1] a  [2] b  [3] c\n"],
                            "zh": ["它说“不”了。", "[1] 一  [2] 二  [3] 三\n", "[1] 1  [2] 无\n"]}.items():
        run_lab("--lesson", "own.lesson", "--language", language, "--export", "film", cwd=tmp_path)
        story = (tmp_path / "film.txt").read_text(encoding="utf-8")
        assert all(text in story for text in texts), story


def test_an_export_says_that_it_ends_at_a_task_without_a_solution(tmp_path):
    exam = "title: Own\npage:\ntask: Crash one.\ncheck: down\n"
    (tmp_path / "exam.lesson").write_text(exam)
    (tmp_path / "longer.lesson").write_text(exam + "page:\ntext: The end.\n")
    for export in (["--export", "film"], ["--recording", "--export", "page.html"]):
        assert "ends at page 1" in run_lab("--lesson", "longer.lesson", *export, cwd=tmp_path).stderr
        assert run_lab("--lesson", "exam.lesson", *export, cwd=tmp_path).stderr == ""


def test_a_rule_is_switched_off_and_its_violation_found(lab):
    session = lab()
    session.send("X").wait("Elections", "one-vote", "timer-reset")
    session.send("1").wait("off: one-vote", "✓ Election Safety")
    session.send("F").expect("Searching")
    session.wait("Found, in 2 moves", "✗ Election Safety", "have both become leader of term 1", absent="Searching")
    session.send("B").wait("branch 3/3", "✓ Election Safety", absent="off: one-vote")
    session.send(":branch 2", ENTER, ":to 0", ENTER, RIGHT, RIGHT).wait("candidate", "✓ Election Safety")


def test_the_server_contains_none_of_the_switches():
    marks = [b"__wrap_raft_", b"__wrap_node_", b"hooks_use", b"previous-entry", b"confirm-read"]
    assert [mark for mark in marks if mark in OURS.etcdtop.read_bytes()] == marks
    assert [mark for mark in marks if mark in OURS.etcd.read_bytes()] == []
    core = "".join(path.read_text(encoding="utf-8") for path in (SOURCE / "src").rglob("*.[ch]"))
    assert not re.search(r"LAB_RULE|rules_off|tui/lab", core)


def wide(text):
    """The text as a Chinese input method types it in its full-width mode."""
    return "".join("\u3000" if sign == " " else chr(ord(sign) + 0xFEE0) for sign in text)


def test_keys_and_commands_work_while_a_chinese_input_method_is_on(lab, tmp_path):
    pupil = lab("--lesson", "24")
    pupil.send(wide("2")).wait("Right.")
    pupil.send(ENTER, wide("3t:until leader S3"), ENTER, wide("h:until not logged x=1"), ENTER).wait("To hand it in")
    saved = tmp_path / wide("ada(1)")
    pupil.send(wide(":save "), str(saved), ENTER).wait("saved")
    assert run_lab("--grade", saved).stdout.endswith("1 of 1 passed\n")


def test_files_may_have_wide_signs_and_their_texts_keep_them(tmp_path):
    comma, value = wide(","), wide("1, 2")
    (tmp_path / "run").write_text(f"{wide(' until leader')}\nput x={value}\nput 名{comma}=1\ncut S1{comma}S2\n", encoding="utf-8")
    (tmp_path / "own.lesson").write_text(f"title: Own\npage:\ntask: One{comma}\n{wide('  ')}two\n"
                                         f"check:{wide(' count down >= 1')}\nshow: {wide('crash S1')}\n", encoding="utf-8")
    run_lab("run", "--export", "run.txt", cwd=tmp_path)
    run_lab("own.lesson", "--check", "--export", "own.txt", cwd=tmp_path)
    story = (tmp_path / "run.txt").read_text(encoding="utf-8")
    assert all(f"action: {line}\n" in story for line in (f"put x={value}", f"put 名{comma}=1", "cut S1,S2"))
    assert f"One{comma}two" in (tmp_path / "own.txt").read_text(encoding="utf-8")


EXAM = "title: Exam\nhomework: yes\ndo: members 5\npage:\ntask: Elect.\ncheck: leader\nlimit: not down\n"


def test_a_run_counts_although_the_pupils_copy_of_the_homework_had_another_name(lab, terminal, tmp_path):
    exam, copy, runs = tmp_path / "exam.lesson", tmp_path / "exam (1).lesson", tmp_path / "runs"
    exam.write_text(EXAM)
    copy.write_text(EXAM)
    runs.mkdir()
    lab(copy).send(":until leader", ENTER, f":save {runs}/ada", ENTER).wait("saved")
    (runs / "bo").write_text("members 3\ntask quiz\nbegin\nuntil leader\n")
    _, ada, bo, *_ = run_lab(exam, "--grade", runs).stdout.splitlines()
    assert re.fullmatch(r"ada +exam \(1\) +passed .* with a different name", ada)
    assert re.fullmatch("bo +quiz +failed +it is a run of different homework", bo)
    terminal(OURS.etcdtop, "lab", exam, runs / "ada").wait("To hand it in", "with a different name")


def test_each_piece_of_homework_in_a_file_gets_a_row(tmp_path):
    first, second = ((SOURCE / f"tests/tui/samples/0.3.0/{name}.lab").read_text() for name in ("stale-read", "silent-commit"))
    given_up = second[:second.index("\nto ")] + "\n"
    (tmp_path / "ada").write_text(given_up + textwrap.indent(first, "    ") + second)
    (tmp_path / "bo").write_text(first + given_up + "crash nobody\n")
    _, *rows, _, total = run_lab("--grade", tmp_path).stdout.splitlines()
    assert re.fullmatch("ada +silent-commit +passed .* the last counts", rows[0])
    assert re.match("ada +stale-read +passed", rows[1])
    assert re.match("bo +stale-read +passed", rows[2])
    assert f'line {len((first + given_up).splitlines()) + 1}, "crash nobody"' in rows[3]
    assert total == "3 of 4 passed"


def test_a_run_in_a_formatted_document_is_refused_with_advice(tmp_path):
    (tmp_path / "ada.rtf").write_text("{\\rtf1\\ansi\nmembers 3\\\ntask stale-read\\\n}")
    (tmp_path / "bo.html").write_text("<p>members 3<br>\ntask stale-read<br>\n")
    assert run_lab("--grade", tmp_path).stdout.count("save a document as plain text") == 2
    for arguments, advice in ((["ada.rtf", "--export", "x"], "save it as plain text"), (["bo.html", "--export", "x"], "for a browser"),
                              (["--lesson", "ada.rtf", "--check"], "save it as plain text")):
        assert advice in run_lab(*arguments, cwd=tmp_path, status=2).stderr


def test_the_teachers_own_files_are_no_pupils(tmp_path):
    for name in ("exam.lesson", "bo.lesson"):
        (tmp_path / name).write_text(EXAM)
    (tmp_path / "ada").write_text("members 5\ntask exam\nbegin\nuntil leader\n")
    run("sh", "-c", '"$0" lab --lesson exam.lesson --grade . > grades.txt', OURS.etcdtop, cwd=tmp_path, env={"LC_ALL": "C.UTF-8"})
    _, ada, bo, _, total = (tmp_path / "grades.txt").read_text().splitlines()
    assert ada.startswith("ada") and total == "1 of 2 passed"
    assert bo.startswith("bo.lesson") and "a lesson file, not a run" in bo


def test_several_files_and_folders_are_graded_in_one_table(tmp_path):
    (tmp_path / "exam.lesson").write_text(EXAM)
    for folder in ("monday", "friday"):
        (tmp_path / folder).mkdir()
    for name in ("ada", "monday/bo"):
        (tmp_path / name).write_text("members 5\ntask exam\nbegin\nuntil leader\n")

    def results(*arguments):
        return [line.split()[0] + (" passed" if " passed " in line else "")
                for line in run_lab(*arguments, cwd=tmp_path).stdout.splitlines()[1:-2]]

    assert results("--grade", "ada", "exam.lesson", "friday", "monday/") == ["ada passed", "friday", "monday/bo passed"]
    assert results("--lesson", "exam.lesson", "--grade", "ada", "exam.lesson") == ["ada passed"]
    assert results("exam.lesson", "--grade", "monday/") == ["bo passed"]
    assert results("exam.lesson", "--grade", "monday", "./monday/bo", "ada", "ada") == ["monday/bo passed", "ada passed"]
    assert "sunday: No such file" in run_lab("--grade", "monday", "sunday", cwd=tmp_path, status=2).stderr


@pytest.mark.parametrize(("lines", "said"), [
    ("members 3\ntask exam\nbegin\n", "not a run of this homework"),
    ("members 5\ntask exam\nbegin\ncrash S1\nrestart S1\n", "An earlier action"),
], ids=["other-start", "limit-within-one-event"])
def test_a_run_that_would_fail_is_not_resumed_as_solved(terminal, tmp_path, lines, said):
    exam, saved = tmp_path / "exam.lesson", tmp_path / "ada"
    exam.write_text(EXAM)
    saved.write_text(lines + "until leader\n")
    assert run_lab(exam, "--grade", saved).stdout.endswith("0 of 1 passed\n")
    terminal(OURS.etcdtop, "lab", exam, saved).wait(said, absent="To hand it in")


def test_an_exam_does_not_offer_the_solution_that_it_lacks(lab, tmp_path):
    exam = tmp_path / "exam.lesson"
    exam.write_text(EXAM + "hint: Wait.\n")
    pupil = lab(exam)
    pupil.wait("i hint", absent="show me")
    pupil.send(ENTER).wait("not yet: i gives a hint, Backspace")
    pupil.send("i", "i").wait("no more hints", absent="w shows how")
    pupil.send(ENTER).wait("not yet: Backspace")


def test_a_picture_is_xml_whatever_the_values_are(tmp_path):
    (tmp_path / "run").write_text("log plain\nuntil leader\nput x=<&]]>\nrun 1s\n")
    run_lab("run", "--export", "figure.svg", cwd=tmp_path)
    assert "x=<&]]>" in "".join(ElementTree.parse(tmp_path / "figure.svg").getroot().itertext())
    assert "text{white-space:pre}" in (tmp_path / "figure.svg").read_text()  # or Chromium drops spaces


@pytest.mark.parametrize("before", ["", ":", "?"], ids=["picture", "prompt", "help"])
def test_pasted_text_is_not_taken_for_keys(lab, before):
    pupil = lab()
    pupil.send(before, paste("members 5\runtil leader\rcrash leader\r")).wait("several lines were pasted", "t 0.000 s", absent="waiting")
    whole = paste(":put\tk=名 S2\r")
    pupil.send(whole[:9], whole[9:]).wait(":put k=名 S2", absent="waiting")
    pupil.send(ENTER).wait("put k=名", "waiting")
    assert pupil.send("qq").ended() == 0
    assert re.findall(rb"\x1b\[\?2004(.)", pupil.raw) == [b"h", b"l"]


def test_a_paste_that_never_ends_is_left_with_control_c(lab):
    assert lab().send("\x1b[200~crash", "\x03").ended() == 0


def test_a_dumb_terminal_gets_no_advice_that_is_for_the_dashboard(terminal):
    refused = terminal(OURS.etcdtop, "lab", TERM="dumb")
    assert refused.ended() == 2
    assert refused.raw.endswith(b"set TERM\r\n")


def test_a_dangling_link_among_the_names_does_not_stop_the_table(tmp_path):
    (tmp_path / "exam.lesson").write_text(EXAM)
    (tmp_path / "ada").symlink_to("gone")
    (tmp_path / "bo").write_text("members 5\ntask exam\nbegin\nuntil leader\n")
    table = run_lab("exam.lesson", "--grade", "ada", "bo", cwd=tmp_path).stdout
    assert re.search("ada +failed .*No such file", table)
    assert table.endswith("1 of 2 passed\n")


def test_a_lesson_that_is_opened_on_the_screen_is_tried_at_once(lab, tmp_path):
    own = tmp_path / "own.lesson"
    own.write_text("title: Own\ndo: members 3\npage:\ntext: Hello.\npage:\ndo: restart S1\n")
    lab().send(f":lesson {own}", ENTER).wait("Own 1/2", like(r"already\s+up"))


@pytest.mark.parametrize(("line", "version", "row"), [
    ("", 5, "failed.*no rule is off.*majority"),
    ("", 4, "passed.*the rule majority was switched off"),
    ("format: 3", 4, "failed.*no rule is off.*majority"),
    ("allow: one-vote", 5, "failed"),
    ("allow: one-vote, majority", 5, r"passed +\d+ +[\d.]+$"),
    ("allow: all", 5, "passed"),
    ("limit: actions rule <= 2", 5, "passed"),
    ("show: rule majority off\nshow: crash S1", 5, "passed"),
])
def test_a_rule_that_is_switched_off_fails_homework_that_does_not_allow_it(tmp_path, line, version, row):
    head, tail = (line, "") if line.startswith("format") else ("", line)
    (tmp_path / "my.lesson").write_text(f"{head}\ntitle: Own\nhomework: yes\npage:\ntask: Crash one.\ncheck: down\n{tail}\n")
    (tmp_path / "run").write_text(f"members 3\nseed 1\nformat {version}\ntask my\nbegin\nrule majority off\nrule majority on\ncrash S1\n")
    assert re.search(row, run_lab("--lesson", "my.lesson", "--grade", "run", cwd=tmp_path).stdout, re.MULTILINE)


@pytest.mark.parametrize(("head", "shown"), [("", "{x | x > 1}"), ("format: 1", "{x | x > 1}"), ("format: 2", "{x | x > 1}"), ("format: 3", "x ")])
def test_a_bar_in_braces_is_plain_text_in_lessons_of_earlier_releases(tmp_path, head, shown):
    (tmp_path / "own.lesson").write_text(head + "\ntitle: Own\npage:\ntext: The set {x | x > 1}.\n")
    run_lab("own.lesson", "--export", "own.txt", cwd=tmp_path)
    assert f"The set {shown}." in (tmp_path / "own.txt").read_text(encoding="utf-8")


def test_a_timeout_that_pre_vote_will_refuse_says_so(lab):
    lab().send(":behaviour etcd", ENTER, ":until leader", ENTER, ":timeout follower", ENTER).wait("pre-vote protects a healthy leader")
