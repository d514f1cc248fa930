"""The laboratory as a page, in one real Chromium: lessons with the mouse alone, a class, recordings, and the same answers as natively."""
import json
import os
import random
import re

import pytest
from harness.browser import CHROMIUM, Browser
from harness.options import first_seed, scale
from harness.programs import BUILD, OURS, SOURCE, built, run
from harness.waiting import wait_for

pytestmark = [pytest.mark.long, pytest.mark.skipif(not CHROMIUM, reason="chromium is not installed")]
PAGE = BUILD / "laboratory.html"
FREE_PLAY = PAGE.as_uri() + "#lesson="
live = pytest.mark.skipif(not PAGE.exists(), reason="configure has found no compiler for WebAssembly")

MARKUP = '</script><img src=x onerror="window.ran=true"><!-- <i>&amp;'
LECTURE = f"""format: 3
title: {MARKUP}
picture: plain
do: log plain
do: pre-vote off
page:
text: {MARKUP}
ask: Who?
choice: {MARKUP}
choice: nobody
right: 2
answer: Wait and see.
page:
play: settled
task: {{Press p|Put}}.
check: answered OK
# The secret is a put.
show: put <i>=1
show: until answered
  OK
done: It is stored.
page:
must: leader
text: That was all.
"""
HOMEWORK = """title: Make S3 lead
homework: yes
do: log plain
do: timeout S1
do: until leader S1 and settled
page:
task: Make S3 the leader.
check: leader S3
show: transfer S3
show: until leader S3
"""


@pytest.fixture(scope="module")
def chromium(tmp_path_factory):
    browser = Browser(tmp_path_factory.mktemp("browser"))
    yield browser
    browser.close()


@pytest.fixture
def browser(chromium):
    yield chromium
    has_markup = chromium.value("window.onpagehide = null; localStorage.clear(); Boolean(window.ran || document.querySelector('img, i'))")
    errors, chromium.errors = chromium.errors, []
    assert not errors
    assert not has_markup
    assert all(address.startswith(("file:", "blob:", "about:", "data:")) for address in chromium.requests)


def run_lab(*arguments, **options):
    return run(OURS.etcdtop, "lab", *arguments, env={"LC_ALL": "C.UTF-8"}, **options)


def choose_in_dialog(browser, item):
    """Unfolds the menu or the topics of the rules, if the item is not in sight."""
    while not browser.find("dialog button", item):
        browser.click("dialog .more, dialog details:not([open]) summary")
    browser.click("dialog button", item)


def click_through(browser, clicks):
    """Each is a member or a menu with its item ("S1 crash"), a link ("S1-S2"), or a button; `*N` repeats it."""
    for click in clicks.split("; "):
        click, _, count = click.partition("*")
        first, _, item = click.partition(" ")
        for _ in range(int(count or 1)):
            if re.fullmatch(r"S\d-S\d", click):
                browser.click(f"[data-name='{click.replace('-', ' ')}'] .target")
            elif first == "tick":
                browser.click(f"dialog [value={item}]")
            elif re.fullmatch(r"S\d|cluster|rules|class", first):
                browser.click(f"[data-name={first}] .target" if first[0] == "S" else "header button", None if first[0] == "S" else first)
                choose_in_dialog(browser, item)
            else:
                browser.click("button", click)


def is_task(browser):
    return browser.value("state.moment[1].isTask")


def solve(browser, clicks):
    """The last click is repeated until the task is done."""
    click_through(browser, clicks)
    browser.wait("!state.searches")
    for _ in range(80):
        if not is_task(browser):
            break
        click_through(browser, clicks.rpartition("; ")[2])
    assert browser.text("#texts").startswith("✓"), f"{clicks}: {browser.text('#texts')} {browser.text('#said')}"


MISSING_PARTS = "state.moment[1].parts.filter(part => !document.querySelector(`.pointed[data-part=${part}]`)?.getBoundingClientRect().width)"


def go_to_task(browser):
    """Returns False at the end of the lesson."""
    for _ in range(40):
        assert browser.value(MISSING_PARTS) == []
        if is_task(browser) or browser.value("state.isSolved"):
            return is_task(browser)
        assert not browser.find("#buttons button", "reset page"), browser.text("#texts")
        browser.value("state.plays && state.buttons[0][0] === 'skip' && void (isHeld = true)")  # so the button stays what it is
        browser.click("#buttons .choice, #buttons .main")
    pytest.fail(browser.text("#texts"))


# The clicks that each task's own words name.
BY_MOUSE = {
    0: [],
    1: ["step", "S5 crash", "S5 restart; step", "S1 cut off; S2 cut off; S3-S4; S3-S5"],
    2: ["next change", "S3 time out; step"],
    3: ["S1 put; step", "step", "S2 put; step"],
    4: ["S2 cut off; S1 put; step", "S1 cut off; S1 put; step", "heal the network; step"],
    5: ["S1 cut off; S1 put; step; S1 crash", "S3 time out; step*4; S2 time out; step"],
    6: ["step"],
    7: ["S1 cut off; S1 put x=7; step", "S2 put x=8; step", "heal the network; step"],
    8: ["heal the network; step", "heal the network; step"],
    9: ["S3 get, serializable; step", "S1 get; step", "S3 get; next change"],
    10: ["cluster add a member; step", "S4 promote; step", "S3 remove; step", "cluster joint change …; tick S1; tick S4; tick S5; OK; step"],
    11: ["S1 time out; S3 time out; step", "rules find up-to-date"],
    12: ["step", "S1 put; step"],
    13: ["S1 retry the last write; step", "S3 retry the last write; step"],
    14: ["step*3; S2 time out; step"],
    21: ["S2 time out; cluster skip 10 seconds; S5 time out; step"],
    22: ["S1-S3; S1-S4; S2-S3; S2-S4; S5 cut off; S1 time out; S3 time out; S5 time out; step"],
    23: ["S3 time out; cluster skip 10 seconds; S3 put x=2; step"],
    24: ["S3 time out; cluster skip 10 seconds; heal the network; step"],
    25: ["S1 put x=1; step*2; S1 crash; S2 time out; step"],
    26: ["S1 cut off; S2 time out; cluster skip 10 seconds; S2 put; step*8; S1 get; step"],
    27: ["S1-S3; S1 time out; step*4; S1 cut off; cluster drop all messages; S2 crash; S2 restart; S3 time out; step"],
    28: ["S1-S2; S1 time out; cluster skip 10 seconds; S1 time out; next change*4; S1 cut off; cluster drop all messages; S2-S3; S3 time out; "
         "cluster skip 10 seconds; S3 time out; step"],
}


@live
@pytest.mark.timeout(3600)
def test_each_lesson_is_played_with_the_mouse_alone(browser):
    browser.open(FREE_PLAY, motion="reduce")
    for lesson in sorted((SOURCE / "tui/lab/lessons").glob("*.lesson")):
        print(lesson.stem)
        browser.click("#lessons")
        number, title = int(lesson.name[:2]), re.search("^title: (.*)", lesson.read_text(encoding="utf-8"), re.MULTILINE)[1]
        browser.click("dialog button", f"{number}. {title}")
        tasks = iter(BY_MOUSE[number])
        while go_to_task(browser):
            assert not re.search(r"\b[Pp]ress\b|\bEnter\b| :\w", browser.text("#texts"))
            solve(browser, next(tasks))
        assert next(tasks, None) is None


@live
def test_a_message_is_read_and_dropped_and_another_future_is_tried(browser):
    browser.open(PAGE.as_uri() + "#lesson=3")
    click_through(browser, "S1 put; step")
    browser.click(".message.explained .target")
    assert "S2 appends" in browser.text("dialog")
    browser.click("dialog button", "drop")
    assert "drop" in browser.text("#story")
    browser.click("#time")  # its middle
    assert "put" not in browser.text("#story")
    click_through(browser, "S2 crash; branch 2/2")
    assert "drop" in browser.text("#story")


@live
def test_the_keyboard_alone_is_enough_and_a_screen_reader_is_told(browser):
    browser.open(FREE_PLAY, motion="reduce")
    assert not browser.value("state.plays")
    browser.press(":", *"until leader", "Enter")
    assert "leads term 1" in browser.text("#narrator")
    for _ in range(40):
        if browser.value("document.activeElement.ariaLabel?.includes('LEADER')"):
            break
        browser.press("Tab")
    browser.press("Enter", "Enter", "1", "c")
    assert re.match("[^S]*cut S1.*crash S", browser.text("#story"))


@live
def test_a_search_leaves_the_page_alive_and_can_be_stopped(browser):
    browser.open(FREE_PLAY, motion="reduce")
    # The page clicks by itself: the search could be over before a click from outside arrives.
    browser.value("""const clicker = setInterval(() => {
        const button = document.querySelector('#stop');
        if (!/[1-9]\\d* tried/.test(state.said) || !button.checkVisibility()) return;
        clearInterval(clicker);
        button.click();
    })""")
    browser.press("F")
    browser.wait("/was stopped|No property fails/.test(state.said)")
    assert "was stopped" in browser.text("#said")


@live
def test_a_command_that_is_abandoned_leaves_the_moment_before(browser):
    """A clock that races makes the laboratory lose its patience. A failed assertion ends in the same trap."""
    browser.open(PAGE.as_uri() + "#lesson=7")
    before = browser.value("state.trace")
    browser.value("let time = 0; performance.now = () => time += 1e5; act('do', 'run 60s'); delete performance.now")
    assert "This is the moment before" in browser.text("#said")
    assert browser.value("state.trace") == before
    solve(browser, BY_MOUSE[7][0])


@live
def test_a_link_carries_the_moment_and_a_damaged_one_changes_nothing(browser):
    browser.open(PAGE.as_uri() + "#lesson=partition")
    click_through(browser, "S1 cut off; S1 put x=7; step; class link to this moment")
    link, seen = browser.value("document.querySelector('dialog input').value"), browser.text("main")
    browser.value("window.onpagehide = null; localStorage.clear()")
    browser.open(link)
    assert browser.text("main") == seen
    click_through(browser, "continue")
    progress = browser.text("main")
    for damaged in (link[:-12], link.replace("#run=b", "#run=c"), link + "%", link.partition("=")[0] + "=."):
        browser.open(damaged)
        assert "link is damaged" in browser.text("#said")
        assert browser.text("main") == progress
    browser.open(browser.value(f"linkTo({json.dumps(MARKUP)})"))
    assert "line 1" in browser.text("#said")
    assert browser.text("main") == progress


def lessons_in(page):
    return dict(json.loads(re.search('id="recording">(.*?)</script>', page.read_text(encoding="utf-8"))[1])["files"])


def save(browser, name):
    browser.click("#buttons button", "save the run")
    browser.press(*name, "Enter")
    path = browser.downloads / f"{name}.lab"
    return wait_for(path.name, lambda: path.exists() and path.read_text(encoding="utf-8"))


@live
def test_a_teacher_hands_out_homework_and_grades_it_alike_in_both_faces(browser, tmp_path):
    (tmp_path / "lead.lesson").write_text(HOMEWORK)
    (tmp_path / "talk.lesson").write_text(LECTURE)
    run_lab("lead.lesson", "talk.lesson", "--export", "class.html", cwd=tmp_path)
    page = tmp_path / "class.html"
    own = "".join(text for path, text in lessons_in(page).items() if path.startswith("own/"))
    assert "Make S3" in own
    assert not re.search("show|secret|transfer S3|  OK", own)
    assert page.stat().st_size < 3e6

    browser.open(page.as_uri())
    assert not browser.find("#buttons button", "show me")
    click_through(browser, "S3 transfer leadership")
    browser.open(page.as_uri())  # a reload
    solve(browser, "step")
    assert "This run passes" in browser.text("#texts")
    honest = save(browser, "ada")
    runs = tmp_path / "runs"
    runs.mkdir()
    (runs / "ada.lab").write_text(honest, encoding="utf-8-sig")
    (runs / "=1+<img src=x onerror=ran=1>.lab").write_text(honest.replace("begin\n", "begin\nrule majority off\n"))
    (runs / "empty").touch()
    (runs / "renamed.lab").write_text(honest.replace(" lead\n", " lead (1)\n"))
    (runs / "other.lab").write_text((SOURCE / "tests/tui/samples/0.3.0/stale-read.lab").read_text())
    (runs / "lead.lesson").write_text(HOMEWORK)
    click_through(browser, "class grade a folder")
    browser.give_files(runs)
    browser.wait("document.querySelector('dialog').textContent.includes('2 of 5 passed')")
    rows = browser.value("[...document.querySelectorAll('dialog tr')].map(row => [...row.cells].map(cell => cell.textContent).join(' '))")
    printed = run_lab("--lesson", "runs/lead.lesson", "--grade", "runs", cwd=tmp_path).stdout.splitlines()[:-2]
    assert sorted(row.split() for row in rows) == sorted(row.split() for row in printed)
    browser.click("dialog button", "save as CSV")
    table = browser.downloads / "grades.csv"
    wait_for(table.name, lambda: table.exists() and "\"'=1+<img" in table.read_text(encoding="utf-8"))
    browser.value("const choice = document.querySelector('dialog select'); choice.value = ''; choice.onchange()")
    browser.wait("document.querySelector('dialog').textContent.includes('3 of 6 passed')")


# On a busy machine, this single command reaches the limit of 30 s before the limit of events.
FAR = pytest.param("to 4000000\n", marks=pytest.mark.timed)


@live
@pytest.mark.parametrize("lines", ["run 60s\n" * 500, "find\n" * 30, FAR, "to 9000\nseed 1\n" * 500, "reset\n" * 5000],
                         ids=["time", "searches", "far", "again", "restarts"])
def test_a_link_that_would_keep_the_page_busy_is_refused(browser, lines):
    browser.open(PAGE.as_uri() + "#lesson=7")
    before = browser.text("main")
    text = "members 5\nseed 1\nformat 5\n# saved at page 1.1 of 0 election\n" + lines
    browser.value(f"follow(linkTo({json.dumps(text)}))")
    assert "the run is too long" in browser.text("#said")
    assert browser.text("main") == before


@live
@pytest.mark.parametrize("way", ["follow(link)", "act('do', 'lesson 24'); act('do', 'lesson 24')", "openFile([new File([start], 'a.lab')])"])
def test_another_run_of_the_homework_does_not_replace_the_stored_solution(browser, way):
    browser.open(PAGE.as_uri() + "#lesson=24")
    browser.value("var start = call('text').text, link = linkTo(start)")
    go_to_task(browser)
    solve(browser, BY_MOUSE[24][0])
    browser.value(way)
    browser.press("Escape", "2")
    visit = browser.value("state.trace")
    browser.open(PAGE.as_uri())  # a reload
    assert (browser.value("state.trace"), browser.value("state.isSolved")) == (visit, False)
    browser.open(PAGE.as_uri() + "#lesson=24")
    assert "This run passes" in browser.text("#texts")


@live
@pytest.mark.parametrize("name", ["2026-12-quiz.lesson", "7-7-7.lesson", "week.1.lesson", "作业 1.lesson", "24-lose-an-entry.lesson", "election.lesson"])
def test_own_homework_has_one_name_in_both_faces_and_no_solution_in_the_page(browser, tmp_path, name):
    (tmp_path / name).write_text(HOMEWORK + "show: rule one-vote off\n", encoding="utf-8")
    run_lab(name, "--export", "class.html", cwd=tmp_path)
    homework = "".join(text for text in lessons_in(tmp_path / "class.html").values() if "homework: yes" in text)
    assert not re.search("show:|allow: one-vote", homework)
    browser.open((tmp_path / "class.html").as_uri())
    assert browser.value("new Set(fixed.lessons.map(lesson => lesson.name)).size === data.files.length")
    solve(browser, "S3 transfer leadership; step")
    (tmp_path / "run").write_text(browser.value("call('text').text"), encoding="utf-8")
    assert re.search(r"passed +1 +[\d.]+\n", run_lab(name, "--grade", "run", cwd=tmp_path).stdout)


@live
def test_two_lessons_of_one_name_do_not_go_into_one_page(tmp_path):
    for name in ("1-quiz.lesson", "2-quiz.lesson"):
        (tmp_path / name).write_text(HOMEWORK)
    assert "the same name" in run_lab("1-quiz.lesson", "2-quiz.lesson", "--export", "class.html", cwd=tmp_path, status=2).stderr


@live
def test_homework_offers_only_what_its_limits_allow_in_the_words_of_the_task(browser):
    browser.open(PAGE.as_uri() + "#lesson=24")
    go_to_task(browser)
    assert "Actions left: 4" in browser.text("#texts")
    click_through(browser, "S3 time out")
    assert "Actions left: 3" in browser.text("#texts")
    for _ in ("en", "zh"):
        browser.click("[data-name=S4] .target")
        offered = browser.value("[...document.querySelectorAll('.items :enabled span')].map(label => label.textContent)")
        offered = [label for label in offered if not re.match("cut what|切断", label)]  # kinds of "cut off"
        assert len(offered) >= 4
        assert [label for label in offered if re.sub(" ?(…|x=1)", "", label) not in browser.text("#texts")] == []
        browser.press("Escape")
        browser.click("#language")


@live
def test_a_timeout_in_a_free_experiment_starts_an_election(browser):
    browser.open(FREE_PLAY, motion="reduce")
    browser.press(":", *"until settled", "Enter", ":", *"timeout follower", "Enter", "n")
    assert "starts an election for term 2" in browser.text("#story")


@live
def test_on_a_phone_the_ring_stays_put_and_five_logs_are_seen_with_their_question(browser):
    places = set()
    for number in (6, 7):
        browser.open(PAGE.as_uri() + f"#lesson={number}", 390, 760)
        assert browser.value("['logs', 'texts'].every(id => $(id).getBoundingClientRect().bottom < document.querySelector('footer').offsetTop)")
    for click in ("S1 cut off", "S1 put x=7", "step"):
        click_through(browser, click)
        places.add(browser.value("$('ring').getBoundingClientRect().top"))
    assert len(places) == 1


@live
def test_a_run_of_many_puts_takes_little_memory(browser):
    browser.open(FREE_PLAY, motion="reduce")
    before = browser.value("wasm.memory.buffer.byteLength")
    browser.value("call('do', 'until leader'); for (let i = 0; i < 600; i++) { call('do', 'put'); call('do', 'run 500ms'); }")
    assert browser.value("wasm.memory.buffer.byteLength") - before < 100 << 20


@live
def test_a_lecture_without_its_solutions_turns_back_page_by_page_after_a_reload(browser, tmp_path):
    (tmp_path / "talk.lesson").write_text("title: Talk\ndo: run 1s\npage:\ntask: Crash.\ncheck: down\nshow: crash S1\n" + "page:\ntext: More.\n" * 3)
    run_lab("talk.lesson", "--export", "talk.html", cwd=tmp_path)
    browser.open((tmp_path / "talk.html").as_uri())
    click_through(browser, "S2 crash; continue*3")
    for page in (3, 2, 1):
        click_through(browser, "previous page")
        browser.open((tmp_path / "talk.html").as_uri())
        assert (browser.text("#title"), "crash S2" in browser.text("#story") or page == 1) == (f"Talk {page}/4", True)


@live
def test_a_lecture_without_its_solutions_still_leads_back(browser, tmp_path):
    (tmp_path / "talk.lesson").write_text(LECTURE)
    run_lab("talk.lesson", "--export", "talk.html", cwd=tmp_path)
    browser.open((tmp_path / "talk.html").as_uri(), 390, 760)
    assert browser.text("#title") == f"{MARKUP} 1/3"
    go_to_task(browser)
    solve(browser, "S1 put; step")
    click_through(browser, "continue; S1 crash; S2 crash; reset page")
    assert browser.text("#texts") == "That was all."
    assert not browser.value("document.documentElement.scrollWidth > innerWidth")


# ---- beside the paper ----

def enter(browser, *lines):
    for line in lines:
        browser.press(":")
        browser.send("Input.insertText", text=line)
        browser.press("Enter")
        assert not browser.value("state.failed"), f"{line}: {browser.text('#said')}"


def terms_in_sight(browser):
    """For each log, the terms of the entries that are on the screen and not covered."""
    return browser.value("""[...$('logs').rows].slice(1).map(row => [...row.querySelectorAll('b')].filter(term => {
        const box = term.getBoundingClientRect();
        return document.elementFromPoint(box.x + box.width / 2, box.y + 4) === term; }).map(term => term.textContent).join(''))""")


@live
@pytest.mark.parametrize("size", [(1280, 720), (390, 760)])
def test_a_first_visit_says_why_and_figure_7_is_seen_whole(browser, size):
    browser.open(PAGE.as_uri(), *size)
    assert browser.text("#title").startswith("Why consensus? 1/")
    click_through(browser, "experiment freely; Figure 7")
    assert terms_in_sight(browser) == ["1114455666", "111445566", "1114", "11144556666", "111445566677", "1114444", "11122233333"]

    enter(browser, "until fired mismatch", "until fired back-up")
    assert "nextIndex" in browser.text("#summary .fired")
    assert "currentTermvotedForcommitIndexlastAppliednextIndexmatchIndexS1★8S1" in browser.text("#variables")

    enter(browser, *["put S1"] * 6, "run 5s")
    assert set(terms_in_sight(browser)) == {"455666888888"}
    browser.press("<", "<")
    assert set(terms_in_sight(browser)) == {"1114455666888"}


@live
def test_a_state_is_clicked_and_typed_and_its_link_carries_it(browser):
    browser.open(PAGE.as_uri() + "#lesson=3")
    browser.click("#pose")
    for name in ("S1 2", "S2 4", "3", "S1 3", "erase from here", "S2 2"):
        browser.click("dialog .term", name)
    browser.click("dialog input", "S3 log")
    browser.press(*"1 2 3", "Enter")
    click_through(browser, "class link to this moment")
    link = browser.value("document.querySelector('dialog input').value")

    browser.value("window.onpagehide = null; localStorage.clear()")
    browser.open(link)
    assert terms_in_sight(browser) == ["113", "1", "123"]
    assert "ends at" not in browser.text("#logs")
    assert "cannot occur" in browser.text("#texts .bad")


@live
def test_a_figure_is_named_and_its_modes_are_seen_and_ended(browser):
    browser.open(FREE_PLAY)
    click_through(browser, "Figure 7; S1 crash")
    browser.open(PAGE.as_uri())
    assert re.match("Figure 7.*no election starts", browser.text("#texts"))
    assert re.search(r"S2 \(a\).*S7 \(f\)", browser.text("#logs"))
    click_through(browser, "timers off")
    enter(browser, "until leading and down S1")
    assert browser.text("#off") == ""

    enter(browser, *["put"] * 9)
    assert browser.value("$('story').children.length") > 9

    click_through(browser, "Figure 8 (c); cluster start over with 3 members; S1 time out")
    assert browser.text("#off") == ""
    assert browser.text("[data-name=S1] .role") == "timed out"


@live
def test_answers_say_which_entries_they_mean(browser):
    browser.open(FREE_PLAY)
    enter(browser, "logs 1 2 3 / 1 1 3 / 1 1 1", "questions")
    assert browser.text("main").count("must be equal") == 1
    assert browser.value("document.querySelectorAll('.flawed').length") == 2
    enter(browser, "logs 1 2 / 1 3 / 1 4")
    assert "cannot occur" in browser.text("#texts")
    enter(browser, "figure 8e")
    assert "Entries 1 to 3 of S1 S2 S3 are safe" in browser.text("#answers")


def overwrite(browser, field, text):
    browser.click("dialog input", field)
    browser.value("document.activeElement.select()")
    browser.send("Input.insertText", text=text)


@live
def test_the_editor_keeps_what_was_typed_and_the_rest_follows_the_logs(browser):
    browser.open(FREE_PLAY)
    click_through(browser, "Figure 6; state")
    overwrite(browser, "S5 currentTerm", "9")
    for number, log in enumerate(["1 2 2", "1 2 2 4", "1 2 x", "1 2 3", "1 2"], 1):
        overwrite(browser, f"S{number} log", log)
    browser.press("Escape")
    click_through(browser, "state; start from here")
    assert browser.text("dialog .bad").startswith('S3: "1 2 x" is not a log')
    assert browser.find("[aria-invalid=true]", "S3 log")

    overwrite(browser, "S3 log", "1 2 2")
    browser.press("Enter")
    assert terms_in_sight(browser) == ["122", "1224", "122", "123", "12"]
    assert "cannot occur" not in browser.text("#texts")
    assert "S59" in browser.text("#variables")


@live
def test_a_phone_shows_the_choices_below_seven_logs(browser):
    browser.open(PAGE.as_uri() + "#lesson=12", 390, 664)
    assert browser.value("$('buttons').getBoundingClientRect().bottom - document.querySelector('footer').offsetTop") < 2


@live
def test_timeouts_and_delays_are_set_in_a_form(browser):
    browser.open(FREE_PLAY)
    click_through(browser, "cluster timeouts and delays …")
    browser.press(*"150", "Tab", *"soon", "Tab", "Tab", *"400", "Enter")
    assert "soon" in browser.text("dialog .bad")
    browser.click("[name=timeoutMax]")
    browser.value("document.activeElement.select()")
    browser.press(*"300", "Enter")
    assert browser.value("!$('dialog').open && state.timing") == {"timeoutMin": 150, "timeoutMax": 300, "heartbeat": 100, "latency": 400}


# Where the page answers each of the guide's exam questions, and with what.
ANSWERS = [
    ("#texts", "cannot occur.*fall at entry 5"),
    ("#answers", "Entries 1 to 2 of S1 S2 S3 S4 S5 are safe.*Entry 3 of term 2 .S1 S2 S3. is undecided, and can be lost if S4 wins"),
    ("#texts", "cannot occur.*must be equal"),
    ("#variables", "S43S18898"),
    ("#story", r"^([\d.]+ sS\d (starts an election for term \d\d|does not vote for S\d in term \d\d: it [a-zS ]+\d??))+$"),
    ("#texts", "S1 and S3 have both become leader of term 1"),
    ("#texts", "S3 became leader of term 2 without entry 2"),
    ("#story", "client of S1: put x=1: OK.*S2 leads term 2"),
    ("#story", r"(S1 does not vote for S2 in term \d: its own log is newer.*){5}"),
    ("#story", r"^[\d.]+ sclient of S1: put x=1: .*time[a-z ]*$"),
    ("#story", "S1 is no longer the leader"),
    ("#story", "S2 does not vote for S1 in term 3: its own log is newer"),
    ("#story", "S2 does not vote for S3 in term 1: it has voted for S1"),
    ("#texts", "S2 became leader of term 2 without entry 3"),
    ("#answers", r"Entries 6 to 7 of term 4 \(S6\) are doomed"),
    ("#off", "fast backtracking"),
    ("#texts", "one request has changed x twice"),
    ("#texts", "S1 answered a read of x with a value that was overwritten"),
]


@live
def test_the_exam_questions_of_the_guide_are_answered(browser):
    rows = re.findall(r"^\| \d+ \|.*", (SOURCE / "doc/laboratory.md").read_text(encoding="utf-8"), re.MULTILINE)
    browser.open(FREE_PLAY)
    for row, (place, answer) in zip(rows, ANSWERS, strict=True):
        enter(browser, *re.findall("`(.*?)`", row))
        assert re.search(answer, browser.text(place)), row


@live
def test_a_property_that_cannot_be_judged_has_no_tick(browser):
    browser.open(FREE_PLAY)
    enter(browser, "logs 1 2 leader term 3 / 1 2 / 1", "rule up-to-date off", "timeout S3", "run 1s")
    assert "? Leader Completeness" in browser.text("#properties")


@live
def test_a_link_is_cut_one_way_from_the_menu(browser):
    browser.open(FREE_PLAY)
    click_through(browser, "S2 cut what it sends; S2-S3; S2-S4; S2-S5")
    assert browser.value("[...document.querySelectorAll('.link.cut .target')].map(link => link.ariaLabel)") == ["link cut from S2 to S1"]


@live
def test_a_question_outlasts_steps_a_reload_and_a_change_of_behaviour(browser):
    browser.open(PAGE.as_uri() + "#lesson=3")
    click_through(browser, "S1 put; step*9; continue; step*9")
    browser.open(PAGE.as_uri())
    assert re.search("How many members.*earlier moment", browser.text("#texts"))
    click_through(browser, "behaviour: the paper; start over as in etcd")
    assert (browser.text("#title"), terms_in_sight(browser)) == ("One put 2/5", ["22", "2", "2"])


COVERED_LABELS = """(() => {
    const labels = [...document.querySelectorAll('#ring text:not(:empty), #ring .pill, .call rect')].filter(label => label.getBBox().width > 0);
    const boxes = labels.map(label => label.getBoundingClientRect());
    const meet = (a, b) => a.right > b.left && b.right > a.left && a.bottom > b.top && b.bottom > a.top;
    return labels.flatMap((one, i) => labels.filter((other, k) => k < i && one.parentNode !== other.parentNode && meet(boxes[i], boxes[k]))
                                            .map(other => [one.outerHTML, other.outerHTML]));
})()"""


@live
@pytest.mark.timeout(7200)
def test_no_label_covers_another_in_random_scenes(browser):
    lines = ["timeout S{}", "put S{}", "put a-very-long-key=很长很长的值 S{}", "get x S{}", "step {}", "next", "duplicate next", "cut S1 S{}", "heartbeats"]
    browser.open(FREE_PLAY)
    most = 0
    for seed in range(1, 1 + scale(14, in_soak=700)):
        draw, members = random.Random(seed), 1 + seed % 7
        browser.value(f"setLanguage('{draw.choice(['en', 'zh'])}')")
        start = [f"behaviour {draw.choice(['paper', 'etcd'])}", f"members {members}", "until leader"]
        for line in start + [draw.choice(lines).format(draw.randint(1, members)) for _ in range(20)]:
            assert browser.value(f"show(call('do', {json.dumps(line)})); {COVERED_LABELS}") == [], f"seed {seed}: {line}"
            most = max(most, browser.value("document.querySelectorAll('.pill').length"))
    assert most >= 6


# ---- the same answers ----

KEYS = [ord(key) for key in "krchpgGtWzlaoRCxxyydvVnmBHiw1234567 \n\n"] + [0x200000 + key for key in (0, 1, 2, 2, 3, 3, 3, 3, 4, 5, 6, 8)]
LINES = ["run 300ms", "run 3s", "run 12s", "until leader", "put leader", "put 键=值 follower", "crash leader", "restart down", "cut S1,S2", "drop all",
         "slow 200ms S2", "joint S1,S2,S4", "back 40", "step 25", "duplicate next",
         *(f"rule {rule} off" for rule in ("one-vote", "vote-on-disk", "up-to-date", "previous-entry", "own-term", "majority", "confirm-read",
                                           "one-change"))]


def random_calls(seed):
    draw = random.Random(seed)
    calls = [f"language {draw.choice(['en', 'zh'])}", f"open {draw.choice(sorted(set(BY_MOUSE) - {11})) if seed % 3 == 0 else ''}"]
    if seed % 3 != 0:
        settings = [f"snapshots {draw.randint(2, 6)}", "log full", "log paper", "one-by-one on", "extensions off", "timers off"]
        start = ["behaviour etcd", *draw.sample(settings, 2)] if seed % 3 == 1 else [draw.choice(["timers on", "figure 7", "figure 8"])]
        calls += [f"do {line}" for line in (f"members {draw.randint(1, 7)}", f"seed {draw.getrandbits(63)}", *start, "run 3s")]
    for _ in range(60):
        calls.append(draw.choice([f"key {draw.choice(KEYS)}"] * 3 + [f"do {draw.choice(LINES)}"] * 3 +
                                 [f"advance {draw.randrange(10**9)}", draw.choice(["choose 1", "menu S2", "text all", "questions"])]))
    return calls


@live
@pytest.mark.timeout(7200)
def test_webassembly_and_native_code_give_the_same_events_and_words(browser):
    browser.open(FREE_PLAY, motion="reduce")
    first = first_seed()
    for seed in range(first, first + scale(9, in_soak=1000)):
        calls = random_calls(seed)
        native = run(built("lab-as-browser"), input="\n".join(calls) + "\n").stdout.splitlines()
        in_page = browser.value(f"{json.dumps(calls)}.map(line => stringAt(wasm.port_call(handOverText(line))))")
        for number, call in enumerate(calls):
            assert json.loads(in_page[number]) == json.loads(native[number]), f"seed {seed}, call {number}: {call}"


# ---- recordings ----

@pytest.mark.parametrize("size", [(390, 760), (740, 420)], ids=["upright", "sideways"])
def test_a_recording_plays_and_its_texts_stay_text(browser, tmp_path, size):
    (tmp_path / "own.lesson").write_text(LECTURE)
    run_lab("own.lesson", "--recording", "--export", "own.html", cwd=tmp_path)
    browser.open((tmp_path / "own.html").as_uri(), *size)
    first = browser.text("#texts")
    assert (browser.text("#title"), first) == (f"{MARKUP} 1/3", f"{MARKUP}? Who?")
    for key in ("PageDown", " ", "Enter"):
        browser.press("Home", key)
        assert browser.text("#texts") == first + "predict first: choose an answer"
    browser.press("ArrowRight")
    assert (browser.text("#texts"), browser.value("location.hash")) == ("✓ nobodyWait and see.", "#1")
    browser.press("Home")
    browser.click(".choice")
    assert browser.text("#texts") == f'You predicted "{MARKUP}". Not quite.✓ nobodyWait and see.'
    steps = browser.value("Array.from({ length: 60 }, () => { engine.step(); return document.querySelector('main').textContent; })")
    for parts in (("candidate", "RequestVote"), ("This is a majority: the entry is committed",), ("LEADER", "put <i>=1OK", "2<i>=1", "It is stored.")):
        assert any(all(part in step for part in parts) for step in steps)
    assert not browser.value("[...document.querySelectorAll('.entry span')].some(text => text.scrollWidth > text.clientWidth)")
    assert not browser.value("document.documentElement.scrollWidth > innerWidth")


def test_a_log_that_lags_far_behind_does_not_look_empty(browser, tmp_path):
    (tmp_path / "run").write_text("log plain\ntimeout S1\nuntil settled\ncut S3\n" + "put S1\n" * 14 + "until told x=14\n")
    run_lab("run", "--export", "run.txt", cwd=tmp_path)
    assert re.search(r"S3 +ends at entry 1\n", (tmp_path / "run.txt").read_text(encoding="utf-8"))
    run_lab("run", "--recording", "--export", "run.html", cwd=tmp_path)
    browser.open((tmp_path / "run.html").as_uri() + "#9999", 500, 900)
    assert browser.find("#logs tr:last-child .ends", "ends at entry 1")


def test_a_recording_of_homework_ends_at_its_task(browser, tmp_path):
    run_lab("--lesson", "24", "--recording", "--export", "24.html", cwd=tmp_path)
    browser.open((tmp_path / "24.html").as_uri() + "#9999")
    assert "the task is yours" in browser.text("#texts")
    assert "timeout S3" not in browser.text("#story")


@live
@pytest.mark.parametrize("size", [(1280, 720), (390, 664)])
def test_the_notice_of_a_rule_that_is_off_covers_no_member(browser, size):
    browser.open(FREE_PLAY, *size, motion="reduce")
    browser.press(":", *"rule one-vote off", "Enter", ":", *"rule up-to-date off", "Enter")
    assert "up-to-date" in browser.text("#off")
    assert browser.value("""[...document.querySelectorAll('.member text')].map(text => text.getBoundingClientRect()).every(a => {
        const b = $('off').getBoundingClientRect();
        return a.right <= b.left || b.right <= a.left || a.bottom <= b.top || b.bottom <= a.top; })""")


def test_the_browser_takes_no_priority_over_other_tests(chromium):
    assert os.getpriority(os.PRIO_PROCESS, chromium.process.pid) >= os.getpriority(os.PRIO_PROCESS, 0)
