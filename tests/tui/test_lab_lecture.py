"""The laboratory in a lecture hall, in a real terminal and a real Chromium: a presentation remote, and a projector of 1280x720."""
import json
import random

import pytest
from harness.browser import CHROMIUM, Browser
from harness.options import first_seed, scale
from harness.programs import BUILD, OURS, SOURCE, run
from harness.terminal import PAGE_DOWN

LESSONS = sorted((SOURCE / "tui/lab/lessons").glob("*.lesson"))
PAGE = BUILD / "laboratory.html"
PRESSES_MAX = 100
in_chromium = pytest.mark.skipif(not CHROMIUM, reason="chromium is not installed")
live = pytest.mark.skipif(not PAGE.exists(), reason="configure has found no compiler for WebAssembly")
pytestmark = pytest.mark.long

# What is wrong with the page as a slide. Sizes are in the pixels of the screen, after the ring has been scaled.
FLAWS = """(() => {
  const flaws = [], boxOf = element => element.getBoundingClientRect();
  const meet = (a, b) => a.right > b.left && b.right > a.left && a.bottom > b.top && b.bottom > a.top;
  const hasText = element => [...element.childNodes].some(node => node.nodeType === Node.TEXT_NODE && node.data.trim());
  const texts = [...document.querySelectorAll('body :not(#narrator)')].filter(element =>
    hasText(element) && element.checkVisibility({ visibilityProperty: true, opacityProperty: true }));
  for (const text of texts) {
    const size = parseFloat(getComputedStyle(text).fontSize) * (text.getScreenCTM?.().a ?? 1);
    if (size < 24) flaws.push(`${size} px: ${text.textContent}`);
  }

  const labels = [...document.querySelectorAll('#ring text:not(:empty), #ring .pill, .call rect')];
  labels.forEach((one, i) => labels.slice(0, i).forEach(other => {
    if (one.parentNode !== other.parentNode && meet(boxOf(one), boxOf(other))) flaws.push(`${one.outerHTML} covers ${other.outerHTML}`);
  }));

  const filled = ['ring', 'logs', 'properties'].map(id => boxOf($(id)).width * boxOf($(id)).height).reduce((a, b) => a + b) / (innerWidth * innerHeight);
  if (filled < 2 / 3) flaws.push(`the ring and the logs fill only ${filled}`);
  if (boxOf($('logs')).bottom > boxOf($('scroller')).bottom + 1) flaws.push('the last log is cut off');
  if ($('page').scrollHeight > $('page').clientHeight) flaws.push(`does not fit: ${$('page').textContent}`);

  const areaOf = element => boxOf(element).width * boxOf(element).height;
  for (const entry of document.querySelectorAll('#logs .entry:not(.known)'))
    if (areaOf(entry.firstChild) > .6 * areaOf(entry)) flaws.push(`looks committed: ${entry.outerHTML}`);

  const pointOf = (path, length) => path.getPointAtLength(length).matrixTransform(path.getCTM());
  for (const arrow of document.querySelectorAll('.call path'))
    for (const line of document.querySelectorAll('.partition'))
      for (let length = 0; length < arrow.getTotalLength() - 60; length += 3)
        if (line.isPointInStroke(pointOf(arrow, length).matrixTransform(line.getCTM().inverse()))) flaws.push('a client reaches across a partition');

  for (const label of document.querySelectorAll('.message:has(.pill)')) {
    const [, candidate] = label.lastChild.ariaLabel.match(/^RequestVote (S\\d)/) ?? [];
    if (candidate && !label.textContent.includes(candidate)) flaws.push(`names no candidate: ${label.textContent}`);
  }
  return flaws;
})()"""


@pytest.fixture(scope="module")
def browser(tmp_path_factory):
    chromium = Browser(tmp_path_factory.mktemp("browser"))
    yield chromium
    chromium.close()
    assert not chromium.errors


def open_anew(browser, lesson=""):
    browser.value("window.onpagehide = null; location.protocol === 'file:' && localStorage.clear()")
    browser.open(f"{PAGE.as_uri()}#lesson={lesson}", motion="reduce")


def do(browser, *lines):
    browser.value(f"{json.dumps(lines)}.forEach(line => act('do', line))")


def is_seen(browser, selector):
    return browser.value(f"document.querySelector({json.dumps(selector)}).checkVisibility({{ visibilityProperty: true }})")


@pytest.mark.parametrize("lesson", LESSONS, ids=lambda path: path.stem)
def test_page_down_alone_ends_a_lesson_in_a_terminal(lab, lesson):
    session = lab("--lesson", lesson)
    for _ in range(PRESSES_MAX):
        # A prompt that opens and closes after the key shows that the key has had its effect.
        session.send(PAGE_DOWN + ":@").wait(":@")
        if "The lesson is over" in session.send("\x07").wait(absent=":@"):
            return
    pytest.fail(session.text())


def present(browser, lesson):
    print(lesson.stem)
    do(browser, f"lesson {int(lesson.name[:2])}")
    assert "The lesson is over" not in browser.text("#texts")
    for _ in range(PRESSES_MAX):
        assert browser.value(FLAWS) == []
        assert "action:" not in browser.text("#texts")
        for _ in range(scale(3, in_soak=100)):
            if not browser.value("state.plays"):
                break
            browser.value("advance(100)")
            assert browser.value(FLAWS) == []

        if "The lesson is over" in browser.text("#texts"):
            return

        right = browser.value("state.moment[1].choices[state.moment[1].right] ?? null")
        browser.press("PageDown")
        if right and not browser.value("state.isBad"):  # homework waits for a second press
            assert f"✓ {right}" in browser.text("#texts")
    pytest.fail(browser.text("#texts"))


@live
@in_chromium
@pytest.mark.timeout(7200)
def test_page_down_alone_ends_each_lesson_on_a_projector_and_every_slide_is_readable(browser):
    open_anew(browser)
    # The test moves the page's clock, so that a busy machine sees the same moments of each scene.
    browser.value("window.requestAnimationFrame = () => 0")
    browser.press("j")
    for lesson in LESSONS:
        present(browser, lesson)


@live
@in_chromium
@pytest.mark.timeout(7200)
def test_random_scenes_of_three_to_seven_members_are_readable_on_a_projector(browser):
    lines = ["timeout S{}", "put S{}", "put a-very-long-key=很长很长的值 S{}", "get x S{}", "next", "next {}", "duplicate next", "cut S1,S{}", "heal",
             "cut S{}", "heartbeats", "properties"]
    open_anew(browser)
    browser.click("#projector")
    for seed in range(first_seed(), first_seed() + scale(10, in_soak=500)):
        draw, members = random.Random(seed), 3 + seed % 5
        browser.value(f"setLanguage('{draw.choice(['en', 'zh'])}')")
        do(browser, f"behaviour {draw.choice(['paper', 'etcd'])}", f"members {members}", "until leader")
        for _ in range(15):
            line = draw.choice(lines).format(draw.randint(1, members))
            do(browser, line)
            assert browser.value(FLAWS) == [], f"seed {seed}: {line}"


@live
@in_chromium
def test_random_typed_logs_are_shown_whole_with_clients_on_their_side(browser):
    open_anew(browser)
    browser.press("j")
    for seed in range(first_seed(), first_seed() + scale(15, in_soak=500)):
        draw, members = random.Random(seed), 3 + seed % 5
        terms = [term for term in range(1, 5) for _ in range(draw.randint(1, 10))]
        logs = [terms] + [terms[:draw.randint(1, len(terms))] for _ in range(members - 1)]
        do(browser, "logs " + " / ".join(" ".join(map(str, log)) + " term 4" for log in logs))
        assert browser.value(FLAWS) == [], f"seed {seed}"
        assert browser.value("$('scroller').scrollLeft") <= 1, f"seed {seed}"
        assert "Drag" not in browser.text("#texts")

        names = [f"S{i + 1}" for i in range(members)]
        do(browser, "cut " + ",".join(draw.sample(names, draw.randint(1, members - 1))), *(f"put {name}" for name in draw.sample(names, 2)))
        assert browser.value(FLAWS) == [], f"seed {seed}"


@live
@in_chromium
@pytest.mark.parametrize("language", ["en", "zh"])
def test_the_fates_need_no_scrolling_and_a_remote_shows_all_answers(browser, language):
    fits = "{}.getBoundingClientRect().bottom <= $('answers').getBoundingClientRect().bottom + 1"
    open_anew(browser)
    browser.value(f"setLanguage('{language}')")
    for figure in "6", "7", "8a", "8b", "8c", "8d", "8e":
        do(browser, f"figure {figure}", "projector on", "questions")
        assert browser.value(fits.format("$('answers').querySelector('h3:last-of-type').previousSibling")), figure

        if not browser.value(fits.format("$('answers').lastChild")):
            browser.press("PageDown")
        assert is_seen(browser, "#answers") and browser.value(fits.format("$('answers').lastChild")), figure
        browser.press("PageDown")
        assert not is_seen(browser, "#answers"), figure


@live
@in_chromium
def test_a_partition_is_a_line_and_the_messages_of_a_link_are_counted(browser):
    open_anew(browser)
    do(browser, "timeout S1", "until leader S1 and settled", "cut S1,S3", "put x=1 S1", "next", "duplicate next")
    assert browser.value("document.querySelectorAll('.partition').length") == 1
    assert browser.value("document.querySelectorAll('.link path').length") == 0
    assert browser.value("[...document.querySelectorAll('.pill')].map(pill => pill.parentNode.textContent)") == ["2× [x=1]"]

    do(browser, "heal", "cut S1 S2")
    assert browser.value("[document.querySelectorAll('.partition').length, document.querySelectorAll('.link path').length]") == [0, 1]


@live
@in_chromium
def test_details_appear_when_asked_for_or_when_a_property_breaks(browser):
    open_anew(browser)
    for selector, button in ("#summary", "Figure 2"), ("#variables", "variables"), ("#properties", "properties"):
        for is_shown in False, True:
            assert is_seen(browser, selector) == is_shown
            browser.click("#tabs button", button)

    do(browser, "logs - term 1 leader / - term 1 vote S1 / - term 0", "cut S1", "spoil S2 vote", "timeout S3", "run 10s")
    assert is_seen(browser, "#properties .bad")


@live
@in_chromium
def test_a_property_that_cannot_be_judged_appears_also_beside_a_broken_one(browser):
    open_anew(browser)
    do(browser, "logs 1 2 2 4 3 / 1 2 / 1 2")
    assert is_seen(browser, "#properties .doubted")

    do(browser, "logs 1 1 3 3 term 5 leader / 1 2 3 / 1 1")
    browser.click("#projector")
    assert is_seen(browser, "#properties .doubted") and is_seen(browser, "#properties .bad")


@live
@in_chromium
def test_a_members_menu_has_five_actions_and_more(browser):
    offered = "[...document.querySelectorAll('.items button:not([hidden])')].map(button => button.firstChild.textContent)"
    open_anew(browser)
    browser.click("[data-name=S2] .target")
    assert browser.value(offered) == ["crash", "time out", "cut off", "put", "get", "more …"]
    browser.click("dialog .more")
    assert "disk loses the vote" in browser.value(offered)


@in_chromium
def test_a_recording_has_the_projector_too(browser, tmp_path):
    run(OURS.etcdtop, "lab", "--lesson", "7", "--recording", "--export", "7.html", cwd=tmp_path, env={"LC_ALL": "C.UTF-8"})
    browser.open((tmp_path / "7.html").as_uri())
    browser.press("j", "PageDown", "PageDown")
    assert browser.value(FLAWS) == []
