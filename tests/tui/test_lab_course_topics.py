"""Poses the guide's exam questions about retries and reads, and looks at what a class sees."""
import re

import pytest
from test_lab_exam import events, question  # noqa: F401


def test_the_guide_has_the_right_answers(events):  # noqa: F811
    assert "one request has changed x twice" in events(question(17))

    story = events(question(18))
    assert "get x: 4" in story
    assert "Linearizability is broken" in story


def test_a_property_that_cannot_be_judged_has_a_question_mark_and_a_reason(events):  # noqa: F811
    story = events(["logs 1 2 leader term 3 / 1 2 / 1", "rule up-to-date off", "timeout S3", "run 1s"])
    assert re.search(r"\? (Leader )?[Cc]ompleteness", story)
    assert "Leader Completeness cannot be judged: S3 leads term 4 without entry 2" in story


@pytest.mark.parametrize(("language", "mistake", "damage"), [
    ("en", "The mistake: S1 sets commitIndex to leaderCommit.*It would have commitIndex=0", "is broken"),
    ("zh", "错误所在：S1 把 commitIndex 设为 leaderCommit.*它会有 commitIndex=0", "被破坏"),
])
def test_the_story_of_a_found_run_has_the_mistake_before_the_damage(events, language, mistake, damage):  # noqa: F811
    assert re.search(f"{mistake}.*\n.*{damage}", events(["find commit-min"], language))
