"""What a teacher does besides the screen: pages for a browser, homework, lessons of their own, and runs of earlier releases."""
import html
import json
import re
import shutil
import textwrap

import pytest
from harness.programs import OURS, SOURCE, run
from harness.terminal import ENTER, RIGHT

# Runs in the page, after its own script: presses keys and buttons, and leaves what it has seen in the document.
VISITOR = """<script>
const seen = [], text = id => document.getElementById(id).textContent;
const press = key => document.dispatchEvent(new KeyboardEvent("keydown", {key}));
const look = () => seen.push({title: text("title"), page: text("page"), why: text("why"), ring: text("ring"), logs: text("logs")});
look();
document.querySelector("#page button").click();
look();
for (let i = 0; i < 60; i++) { press("ArrowRight"); look(); }
press("End"); look(); press("ArrowLeft"); look(); press("Home"); look();
const result = {seen, marked: document.querySelectorAll("img, i").length, ran: window.ran ?? false,
                overflows: document.documentElement.scrollWidth > innerWidth};
document.body.replaceChildren(Object.assign(document.createElement("pre"), {textContent: JSON.stringify(result)}));
</script>"""
MARKUP = '</script><img src=x onerror="window.ran=true"><!-- <i>&amp;'
LESSON = f"""title: {MARKUP}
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
task: Put.
check: answered OK
show: put <i>=1
show: until answered OK
done: It is stored.
"""


def run_lab(*arguments, **options):
    return run(OURS.etcdtop, "lab", *arguments, env={"LC_ALL": "C.UTF-8"}, **options)


@pytest.mark.skipif(not shutil.which("chromium"), reason="chromium is not installed")
def test_a_page_plays_in_a_browser_and_its_texts_stay_text(tmp_path):
    (tmp_path / "own.lesson").write_text(LESSON)
    page = tmp_path / "own.html"
    run_lab("--lesson", tmp_path / "own.lesson", "--export", page)
    page.write_text(page.read_text(encoding="utf-8").replace("</body>", VISITOR + "</body>"), encoding="utf-8")
    shown = run(shutil.which("chromium"), "--headless", "--no-sandbox", "--disable-gpu", "--disable-background-networking",
                "--host-resolver-rules=MAP * ~NOTFOUND", f"--user-data-dir={tmp_path}/profile", "--window-size=500,900",
                "--dump-dom", page.as_uri(), timeout=240).stdout
    result = json.loads(html.unescape(re.search("<pre>(.*)</pre>", shown)[1]))
    first, chosen, *steps, end, before_end, home = result["seen"]
    assert (result["marked"], result["ran"], result["overflows"]) == (0, False, False)
    assert first == home
    assert first["logs"].lstrip().startswith("log12345S1")  # more columns would cut the entries' texts on a phone
    assert first["title"] == f"{MARKUP} 1/2"
    assert "Wait and see" not in first["page"]
    assert f'You predicted "{MARKUP}". That is not so.Wait and see.' == chosen["page"]
    assert any("candidate" in step["ring"] and "RequestVote" in step["why"] for step in steps)
    assert any("This is a majority: the entry is committed" in step["why"] for step in steps)
    assert all(part in end["ring"] + end["logs"] + end["page"] for part in ("LEADER", "put <i>=1OK", "2<i>=1", "It is stored."))
    assert "It is stored" not in before_end["page"]


def test_a_page_of_a_run_is_complete_and_overwrites_only_a_page(tmp_path):
    (tmp_path / "run").write_text("find up-to-date\n")
    for _ in range(2):
        run_lab("run", "--language", "zh", "--export", "run.html", cwd=tmp_path)
    page = (tmp_path / "run.html").read_text(encoding="utf-8")
    recording = json.loads(re.search(r'id="recording">(.*?)</script>', page, re.DOTALL)[1])
    assert "领导者完备性被破坏" in "".join(recording["parts"][recording["moments"][-1][2]]["broken"])
    assert not re.search("https?:", page)
    (tmp_path / "index.html").write_text("<p>My course</p>")
    assert "would overwrite" in run_lab("run", "--export", "index.html", cwd=tmp_path, status=2).stderr


def test_homework_is_saved_and_graded(lab, tmp_path):
    pupil = lab("--lesson", "24")
    pupil.send("2", ENTER, "3t:until leader S3", ENTER, "h:until not logged x=1", ENTER).wait("To hand it in")
    pupil.send(f":save {tmp_path}/ada", ENTER).wait("saved")
    pupil.send("\x7f", "w").wait("no longer counts")
    pupil.send(f":save {tmp_path}/peeked", ENTER).wait("saved")
    good = (tmp_path / "ada").read_text()
    (tmp_path / "played-on").write_bytes((good + "crash S1\nheal\nheal\nrun 1s\n").replace("\n", "\r\n").encode("utf-16"))
    (tmp_path / "busy").write_text(good.replace("begin\n", "begin\nheal S3 S4\nheal S3 S4\nheal S3 S4\n"))
    (tmp_path / "idle").write_text(good[:good.index("begin\n")].replace("predicted 1 2", "predicted 1 1") + "begin\n")
    (tmp_path / "other-start").write_text(good.replace("put x=1 S1", "put y=1 S1"))
    (tmp_path / "odd\x1b[2J").write_text("fly \x1b[31m\n")
    (tmp_path / "bo/week-1").mkdir(parents=True)
    (tmp_path / "bo/week-1/run").write_text(good)
    (tmp_path / "bo/circle").symlink_to(tmp_path)
    printed = run_lab("--grade", tmp_path).stdout
    rows = {line.split()[0]: " ".join(line.split()[1:]) for line in printed.splitlines() if line}
    assert re.fullmatch(r"lose-an-entry passed 2 \S+ 1/1", rows["ada"])
    assert rows["bo/week-1/run"] == rows["ada"]
    assert rows["played-on"].startswith("lose-an-entry passed 2 ")
    assert "a limit is not kept: the number of actions (any) is at most 4" in rows["busy"]
    assert "0/1 the goal is not reached: no member has x=1 in its log" in rows["idle"]
    assert "does not begin as the homework does" in rows["other-start"]
    assert "names no homework" in rows["peeked"]
    assert "\x1b" not in printed
    assert printed.endswith("3 of 8 passed\n")


def test_the_lesson_in_the_guide_works(tmp_path):
    guide = (SOURCE / "doc/laboratory.md").read_text(encoding="utf-8")
    (tmp_path / "own.lesson").write_text(textwrap.dedent(re.search(r"    format: 2\n.*?\n\n(?=\|)", guide, re.DOTALL)[0]))
    run_lab("--check", "--lesson", tmp_path / "own.lesson")


def test_a_run_of_an_earlier_release_opens_where_it_was_saved(lab):
    lab(SOURCE / "tests/tui/lab/format-1/partition.lab").wait("event 400", "x=7", "sys", "match")


def test_a_rule_is_switched_off_and_its_violation_found(lab):
    session = lab()
    session.send("X").wait("one-vote", "Leader Append-Only")
    session.send("1").wait("off: one-vote", "✓ Election Safety")
    session.send("F").wait("Found, in 2 moves", "✗ Election Safety", "have both become leader of term 2")
    session.send("B").wait("branch 3/3", "✓ Election Safety", absent="off: one-vote")
    session.send(":branch 2", ENTER, ":to 0", ENTER, RIGHT, RIGHT).wait("candidate", "✓ Election Safety")


def test_the_server_contains_none_of_the_switches():
    marks = [b"__wrap_raft_", b"__wrap_node_", b"hooks_use", b"previous-entry", b"confirm-read"]
    assert [mark for mark in marks if mark in OURS.etcdtop.read_bytes()] == marks
    assert [mark for mark in marks if mark in OURS.etcd.read_bytes()] == []
    core = "".join(path.read_text(encoding="utf-8") for path in (SOURCE / "src").rglob("*.[ch]"))
    assert not re.search(r"LAB_RULE|rules_off|tui/lab", core)
