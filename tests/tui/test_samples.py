"""What users stored with any release still opens: samples/RELEASE/ has runs, links, lessons, settings and recordings.

samples/expected.txt says what each must come to. A change of the node or of an installed lesson must not alter that.
"""
import base64
import gzip
import json
import re
import shutil

import pytest
from harness.programs import OURS, SOURCE, built, run
from harness.terminal import ENTER

SAMPLES = SOURCE / "tests/tui/samples"
EXPECTED = dict(line.split(maxsplit=1) for line in (SAMPLES / "expected.txt").read_text().splitlines())
ENGLISH = {"LC_ALL": "C.UTF-8"}


def samples(pattern):
    return pytest.mark.parametrize("name", sorted(str(path.relative_to(SAMPLES)) for path in SAMPLES.glob(f"*/{pattern}")))


def open_run(path, verb="resume"):
    """Returns the digest of the run's events with its lesson's page or its grade, and the run as it is saved today."""
    answers = run(built("lab-as-browser"), input=f"language en\n{verb} {path}\ntext\n").stdout
    _, opened, saved = map(json.loads, answers.splitlines())
    assert not opened["failed"], opened["said"]

    content = opened["trace"]
    if "\ntask " in saved["text"]:
        row = run(OURS.etcdtop, "lab", "--grade", path, env=ENGLISH).stdout.splitlines()[1]
        content += " " + " ".join(row.split()[1:])
    elif opened["lesson"]:
        assert opened["buttons"][0][0] != "reset page"
        content += " " + opened["moment"][1]["title"]
    return content, saved["text"]


def play_lesson(path, folder):
    run(OURS.etcdtop, "lab", "--check", path, env=ENGLISH)
    run(OURS.etcdtop, "lab", path, "--export", folder / "story.txt", env=ENGLISH)
    return "last event at " + re.findall(r"^ +(\d+\.\d{3})  ", (folder / "story.txt").read_text(encoding="utf-8"), re.MULTILINE)[-1]


def test_no_sample_is_missing():
    assert [name for name in EXPECTED if not (SAMPLES / name).exists()] == []


@samples("*.lab")
def test_a_run_keeps_its_events_and_its_grade_also_when_it_is_saved_again(name, tmp_path):
    content, saved = open_run(SAMPLES / name)
    assert content == EXPECTED[name]

    assert "\nformat 10\n" in saved
    (tmp_path / "again.lab").write_text(saved)
    assert open_run(tmp_path / "again.lab") == (content, saved)


@samples("*.link")
def test_a_link_leads_to_its_run(name, tmp_path):
    code = re.search(r"#run=([\w-]+)\.", (SAMPLES / name).read_text())[1]
    (tmp_path / "run").write_bytes(base64.urlsafe_b64decode(code + "=="))
    assert open_run(tmp_path / "run", "follow")[0] == EXPECTED[name]


@samples("*.lesson")
def test_a_lesson_plays_to_its_end(name, tmp_path):
    assert play_lesson(SAMPLES / name, tmp_path) == EXPECTED[name]


@samples("settings")
def test_settings_apply_and_are_written_with_todays_names(name, etcdtop, sandbox, server):
    server.client.put(b"a", b"1")
    sandbox.path("etcdtop").mkdir()
    path = shutil.copyfile(SAMPLES / name, sandbox.path("etcdtop/settings"))
    top = etcdtop()
    top.wait("q quit", absent="settings:")
    top.send(":du", ENTER).wait("▾TOTAL")
    assert top.send(":theme dark", ENTER, ":quit", ENTER).ended() == 0
    assert ", ".join(sorted(path.read_text().splitlines())) == EXPECTED[name]


@samples("recording.gz")
def test_a_recording_shows_its_member_until_it_is_killed(name, terminal, tmp_path):
    (tmp_path / "recording").write_bytes(gzip.decompress((SAMPLES / name).read_bytes()))
    replay = terminal(OURS.etcdtop, "--replay", tmp_path / "recording", height=40)
    replay.wait("★ leader", "m1")
    replay.send(">", ">", ">").wait("✖ CRITICAL", "quorum lost", EXPECTED[name])
