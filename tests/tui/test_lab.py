#!/usr/bin/env python3
"""Tests etcdtop lab on a pseudo-terminal: plays every lesson to its end, compares its key frames, and tries the first steps
of a new user.

Runs in the build folder: ./etcdtop (or ETCDTOP). The frames are in tests/tui/lab. LAB_FRAMES=write writes
them again; check the differences afterwards. Exits with 77 (automake: skipped) if python3-pexpect or python3-pyte is missing.
"""
import glob
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import time
import unittest

from test_etcdtop import DOWN, ENTER, ESCAPE, ETCDTOP, LEFT, PATIENCE, RIGHT, TAB, Screen, Stream, Terminal, free_port

SOURCE = os.path.join(os.path.dirname(os.path.abspath(__file__)), os.pardir, os.pardir)
FRAMES = os.path.join(SOURCE, "tests", "tui", "lab")
LESSONS = sorted(glob.glob(os.path.join(SOURCE, "tui", "lab", "lessons", "*.lesson")))
WRITES = os.environ.get("LAB_FRAMES") == "write"
PLANTED = "tests/tui/planted-etcdtop"


def lesson(number):
    return LESSONS[number - 1]


class Case(unittest.TestCase):
    def lab(self, *arguments, **settings):
        terminal = Terminal("lab", *arguments, **settings)
        self.addCleanup(terminal.close)
        terminal.wait("q quit")
        return terminal


class Lessons(Case):
    """Does each task of a lesson with the key `w`. The frame after a task is a key frame."""

    def settle(self, lab, before):
        """Waits until the scene has ended and returns the frame."""
        while lab.text() == before:
            lab.pump(0.01)
        while True:
            before = lab.text()
            lab.pump(0.03)
            if lab.text() == before and "❚❚" in before:
                return before

    def key_frame(self, lab, expected):
        """Returns the frame without the last row, which may show a message. Waits for the expected frame on a slow machine."""
        def frame():
            return lab.text().rpartition("\n")[0]

        deadline = time.monotonic() + PATIENCE
        while expected is not None and frame() != expected and time.monotonic() < deadline:
            lab.pump(0.05)
        return frame()

    def play(self, path, expected):
        """Plays a lesson and returns its key frames."""
        frames = []
        lab = self.lab("--lesson", path)
        lab.send(":speed 10", ENTER)
        text = lab.wait("q quit")
        for _ in range(100):
            if "The lesson is over" in text:
                return frames
            has_task = "show me" in text or "w shows how" in text
            lab.send("w" if has_task else ENTER)
            text = self.settle(lab, text)
            if has_task:
                frames.append(self.key_frame(lab, expected[len(frames)] if len(frames) < len(expected) else None))
        self.fail(f"{path} does not end:\n{text}")

    def test_every_lesson_plays_to_its_end(self):
        for path in LESSONS:
            name = os.path.basename(path).replace(".lesson", ".txt")
            with self.subTest(name):
                between = "\n" + "=" * 80 + "\n"
                if WRITES:
                    played = between.join(self.play(path, [])) + "\n"
                    with open(os.path.join(FRAMES, name), "w", encoding="utf-8") as file:
                        file.write(played)
                    continue
                with open(os.path.join(FRAMES, name), encoding="utf-8") as file:
                    expected = file.read()
                self.assertEqual(between.join(self.play(path, expected[:-1].split(between))) + "\n", expected)

    def press(self, lab, *keys):
        """Returns when the screen shows the effect of the keys: a prompt that is opened after them has come and gone."""
        lab.child.send("".join(keys) + ":@")
        lab.wait(":@")
        lab.child.send("\x07")
        lab.wait("q quit", absent=":@")

    def do_task(self, lab, keys, again):
        """Presses the keys that the text names, and repeats the last one until the task is done."""
        for _ in range(20):
            if "w show me" in lab.text():
                break
            self.press(lab, ENTER)
        self.press(lab, *keys)
        for _ in range(60):
            if "\n ✓ " in lab.text():
                self.press(lab, ENTER)
                return
            self.press(lab, again)
        self.fail(f"{keys} and {again} do not do the task:\n{lab.text()}")

    def test_tasks_are_done_as_their_text_says(self):
        tasks = {1: [([], RIGHT), (["2"], "k"), (["2r"], "n"), (["1c2"], "c")],
                 4: [(["2c1p"], RIGHT), (["1cp"], RIGHT), (["h"], "n")],
                 7: [(["1c:put x=7 S1", ENTER], RIGHT), ([":put x=8 leader", ENTER], "n"), (["h"], "n")],
                 8: [(["h"], "n"), (["h"], "n")],
                 10: [(["a"], "n"), (["4o"], "n"), (["3R"], "n")]}
        for number, steps in tasks.items():
            lab = self.lab("--lesson", lesson(number))
            lab.send(":speed 10", ENTER)
            for keys, again in steps:
                with self.subTest(number, keys=keys):
                    self.do_task(lab, keys, again)

    def test_figure_8_goes_wrong_without_its_rule(self):
        """Without Raft's rule for entries of earlier terms, the check of the lesson must fail."""
        check = [PLANTED, "lab", "--check", "--lesson", lesson(6)]
        env = {**os.environ, "LC_ALL": "C.UTF-8"}
        self.assertEqual(subprocess.run(check, env=env, timeout=60).returncode, 0)
        env["SIM_PLANT"] = "commit-older-term-by-counting"
        done = subprocess.run(check, env=env, capture_output=True, text=True, timeout=60)
        self.assertEqual(done.returncode, 2)
        self.assertIn("page 3: this is not as the lesson says: not committed x=1", done.stderr)


class Attached(Case):
    """Tests the laboratory with a cluster of real processes."""

    def setUp(self):
        folder = tempfile.TemporaryDirectory(prefix="lab-")
        self.addCleanup(folder.cleanup)
        self.folder = folder.name
        ports = {f"m{i}": (free_port(), free_port()) for i in (1, 2, 3)}
        cluster = ",".join(f"{name}=http://127.0.0.1:{peer}" for name, (_, peer) in ports.items())
        self.members = {name: self.start(name, *ports[name], cluster) for name in ports}
        for name in ports:
            self.wait_for(name)

    def wait_for(self, name):
        deadline = time.monotonic() + PATIENCE
        while time.monotonic() < deadline:
            with open(os.path.join(self.folder, name + ".log"), "rb") as log:
                if b"ready to serve client requests" in log.read():
                    return
            time.sleep(0.05)
        self.fail(f"{name} did not start")

    def start(self, name, client, peer, cluster):
        with open(os.path.join(self.folder, name + ".log"), "ab") as log:
            member = subprocess.Popen(
                ["./etcd", "--name", name, "--data-dir", os.path.join(self.folder, name + ".etcd"),
                 "--listen-client-urls", f"http://127.0.0.1:{client}", "--advertise-client-urls", f"http://127.0.0.1:{client}",
                 "--listen-peer-urls", f"http://127.0.0.1:{peer}", "--initial-advertise-peer-urls", f"http://127.0.0.1:{peer}",
                 "--initial-cluster", cluster], stdout=log, stderr=log)
        self.addCleanup(member.wait)
        self.addCleanup(member.kill)
        return member

    def test_real_processes_are_killed_frozen_and_woken(self):
        lab = self.lab("--attach", self.folder)
        lab.wait(re.compile(r"S\d LEADER"), "heartbeats", "follows")
        lab.send(":put x=1", ENTER)
        lab.wait("put x=1: OK", re.compile(r"x=1 +x=1 +x=1"))
        killed = re.search(r"S(\d) LEADER", lab.text()).group(1)
        lab.send(killed, "k")
        lab.wait(f"S{killed} down", re.compile(r"S\d LEADER"))
        self.assertEqual(self.members[f"m{killed}"].wait(20), -9)
        lab.send("r")
        lab.wait(re.compile(f"S{killed} follower"), re.compile(r"x=1 +x=1 +x=1"))
        frozen = "1" if killed != "1" else "2"
        lab.send(frozen, "z")
        lab.wait(f"S{frozen} frozen")
        lab.send("s")
        lab.wait("real processes in real time")
        lab.send("q")
        self.assertEqual(lab.ended(), 0)
        # At the end, etcdtop must continue the frozen process.
        with open(f"/proc/{self.members['m' + frozen].pid}/stat", encoding="ascii") as file:
            self.assertNotEqual(file.read().split()[2], "T")

    def test_real_links_are_cut_and_mended(self):
        lab = self.lab("--attach", self.folder)
        lab.wait(re.compile(r"S\d LEADER"), "heartbeats", "follows")
        lab.send(":put x=1", ENTER)
        lab.wait("put x=1: OK", re.compile(r"x=1 +x=1 +x=1"))
        old = re.search(r"S(\d) LEADER", lab.text()).group(1)
        lab.send(old, "c")
        if "does not let" in lab.text():
            self.skipTest("this system keeps sockets apart")
        others = "".join(set("123") - {old})
        lab.wait("╳" if old != "2" else "✗", re.compile(f"S[{others}] LEADER"))
        lab.send(":put x=2 leader", ENTER)
        lab.wait("put x=2: OK")
        self.assertEqual(len(re.findall(r"x=2 ✗|x=1 ✗", lab.wait("x=2 ✗", "x=1 ✗"))), 3)
        lab.send("h")
        lab.wait(re.compile(r"x=2 +x=2 +x=2"), absent="✗")

    def test_a_leader_is_shown_with_the_term_in_which_it_leads(self):
        """The logs are read at other moments than the answers arrive. With the term of its log, a new leader may seem no newer
        than the one that was cut off, and "leader" then names the wrong one. Here the logs are never found."""
        for name in self.members:
            wal = os.path.join(self.folder, name + ".etcd", "member", "wal")
            os.rename(wal, wal + ".hidden")
        lab = self.lab("--attach", self.folder)
        lab.wait(re.compile(r"S\d LEADER"), re.compile(r"(term [1-9].*){3}"))

    def test_other_processes_are_none_of_its_business(self):
        with tempfile.TemporaryDirectory() as empty:
            lab = Terminal("lab", "--attach", empty)
            self.addCleanup(lab.close)
            self.assertEqual(lab.ended(), 2)
            self.assertIn(b"no etcd runs with its data below", lab.raw)


class FirstSteps(Case):
    def test_who_has_read_the_help_gets_along(self):
        printed = subprocess.run([ETCDTOP, "lab", "--help"], capture_output=True, text=True, check=True,
                                 env={**os.environ, "LC_ALL": "C.UTF-8"}).stdout
        for line in ("etcdtop lab --lesson 1", "-> steps, <- goes back", "c cuts a member off", "Leader election"):
            self.assertIn(line, printed)
        self.assertLessEqual(max(map(len, printed[printed.index("Keys and commands:"):].split("\n"))), 80)
        lab = self.lab("--lesson", "1")
        lab.wait("Leader election 1/", "event 0")
        lab.send(RIGHT, RIGHT, RIGHT)
        lab.wait(re.compile(r"event [1-9]"))
        lab.send("c")
        lab.wait("✗S2 S3", "╳")
        lab.send("h")
        lab.wait(absent="╳")
        lab.send(LEFT, LEFT, LEFT)
        lab.wait("event 0")
        lab.send("q")
        self.assertEqual(lab.ended(), 0)

    def test_a_page_tells_the_result_after_its_scene(self):
        lab = self.lab("--lesson", "1")
        lab.child.send(ENTER + ENTER + " ")
        lab.wait("Leader election 2/", "Watch what happens", absent="is a candidate now")
        lab.send(ENTER)
        lab.wait("is a candidate now")

    def test_lessons_open_by_their_number(self):
        lab = self.lab()
        lab.send("L")
        lab.wait("Leader election", "Split vote")
        lab.send("2")
        lab.wait("Split vote 1/")

    def test_time_runs_and_stands(self):
        lab = self.lab("--seed", "4")
        lab.send(":speed 5", ENTER, " ")
        lab.wait("LEADER")
        lab.send(" ")
        text = lab.wait("❚❚")
        event = re.search(r"event \d+", text).group()
        lab.pump(0.3)
        self.assertIn(event, lab.text())

    def test_the_mouse_does_what_keys_do(self):
        lab = self.lab()
        lab.mouse(0, 40, 3)
        lab.wait("▸S2")
        bottom = lab.screen.display[23]
        lab.mouse(0, bottom.index("next change"), 23)
        lab.wait("hears no leader")
        lab.mouse(65, 10, 10)  # the wheel moves through time
        lab.mouse(65, 10, 10)
        after = lab.wait("pre-vote?")
        lab.mouse(64, 10, 10)
        lab.wait(absent=re.search(r"event \d+", after).group())
        lab.mouse(0, 0, 1)  # clicks on the beginning of the time line
        lab.wait("event 0")

    def test_commands_are_entered_and_explained(self):
        lab = self.lab()
        lab.send(":until leader and settled", ENTER)
        lab.wait("LEADER")
        lab.send(":put colour=red", ENTER, ":until answered OK", ENTER)
        lab.wait("client of", "put colour=red: OK", "colour=red")
        lab.send(":cras", TAB, "S9", ENTER)
        lab.wait('"S9" is no member')
        lab.send("?")
        lab.wait("the laboratory: keys and commands", "crash MEMBER")
        lab.send(ESCAPE, TAB, DOWN)
        lab.wait(re.compile("▸★?S2"))

    def test_a_session_is_saved_and_opened(self):
        path = os.path.abspath(f"lab-session-{os.getpid()}")
        self.addCleanup(lambda: os.path.exists(path) and os.remove(path))
        lab = self.lab("--seed", "6", "--members", "5", width=120, height=40)
        lab.send(":until leader", ENTER, "k", ":run 2s", ENTER)
        lab.wait("S1 down")
        lab.send(f":save {path}", ENTER)
        lab.wait("saved")
        lab.send("1")
        before = lab.wait("S1 down", absent="saved")
        lab.send(f":save {os.path.abspath(__file__)}", ENTER)
        lab.wait("is there, and is no session")
        again = self.lab(path, width=120, height=40)
        self.assertEqual(again.wait("S1 down").split("\n")[2:30], before.split("\n")[2:30])

    def test_a_film_and_a_story_are_written(self):
        with tempfile.TemporaryDirectory() as folder:
            session, name = os.path.join(folder, "session"), os.path.join(folder, "film")
            with open(session, "w", encoding="utf-8") as file:
                file.write("seed 4\nuntil leader\nput x=1\nrun 500ms\ncrash leader\nrun 2s\n")
            subprocess.run([ETCDTOP, "lab", session, "--export", name], check=True, timeout=60,
                           env={**os.environ, "LC_ALL": "C.UTF-8"})
            with open(name + ".cast", encoding="utf-8") as file:
                header, *events = map(json.loads, file)
            with open(name + ".txt", encoding="utf-8") as file:
                story = file.read()
        self.assertEqual((header["version"], header["width"], header["height"]), (2, 80, 24))
        self.assertEqual(sorted(at for at, _, _ in events), [at for at, _, _ in events])
        screen = Screen(80, 24)
        stream = Stream(screen)
        for _, _, text in events:
            stream.feed(text.encode())
        last = "\n".join(line.rstrip() for line in screen.display[:23])
        self.assertIn("S3 down", last)
        self.assertTrue(story.endswith(last + "\n"))
        for line in ("1.101  S3 leads term 2", "you: crash leader", "client of S3: put x=1: OK, revision 2"):
            self.assertIn(line, story)

    def test_files_of_any_editor_are_read(self):
        session = "seed 4\n\nuntil leader\nput x=1\nuntil committed x=1\nthe-end\n"
        page = "\ntitle: 选举\n\n\npage:\ndo: until leader\nthe-end\n"
        with tempfile.TemporaryDirectory() as folder:
            path = pathlib.Path(folder, "file")
            for encoding, end in (("utf-8-sig", " \t\r"), ("utf-16", " \r\n")):
                for text, options, line in ((session, ["--export", path], 6), (page, ["--check", "--lesson"], 7)):
                    path.write_bytes(text.replace("\n", end).encode(encoding))
                    done = subprocess.run([ETCDTOP, "lab", *options, path], capture_output=True, timeout=60)
                    # The first mistake is the intended one in the last line.
                    self.assertRegex(done.stderr.decode(), f'line {line}. "the-end"')

    def test_an_export_overwrites_no_session(self):
        with tempfile.TemporaryDirectory() as folder:
            session = pathlib.Path(folder, "demo.txt")
            session.write_text("seed 4\n")
            for arguments in ([], [session]):
                done = subprocess.run([ETCDTOP, "lab", *arguments, "--export", "demo"], cwd=folder, capture_output=True, timeout=60)
                self.assertEqual((done.returncode, session.read_text()), (2, "seed 4\n"))
                session.with_suffix(".cast").touch()

    def test_a_seed_of_the_simulator_opens_where_it_ends(self):
        lab = Terminal("17", "5", program="tests/sim/sim_lab")
        self.addCleanup(lab.close)
        lab.wait("ended the cluster's process", "seed 17")

        def event():
            return int(re.search(r"event (\d+)", lab.text()).group(1))

        last = event()
        self.assertGreater(last, 1000)
        lab.send(LEFT, LEFT, LEFT)
        lab.wait("q quit", absent=f"event {last}")
        self.assertLess(event(), last)
        lab.send("k")
        lab.wait("it can only be looked at")
        lab.send("b")
        lab.wait("q quit")

    def test_it_is_told_in_chinese(self):
        lab = Terminal("lab", "--lesson", "1", LANG="zh_CN.UTF-8", LC_ALL="", LC_CTYPE="C.UTF-8")
        self.addCleanup(lab.close)
        lab.wait("退")
        lab.send("1k")
        lab.wait("已停机")
        lab.send("k")
        lab.wait("S1 已停机：请先重新启动它")
        lab.send(":fly", ENTER)
        lab.wait('没有命令 "fly"')
        shown = subprocess.run([ETCDTOP, "lab", "--language", "zh", "--help"], capture_output=True, text=True, timeout=20).stdout
        self.assertIn("从第一课开始", shown)
        self.assertIn("领导者选举", shown)

    def test_a_program_without_its_lessons_says_so(self):
        with tempfile.TemporaryDirectory() as folder:
            program = shutil.copy(ETCDTOP, folder)
            done = subprocess.run([program, "lab", "--check", "--lesson", "1"], capture_output=True, text=True, timeout=20)
            self.assertEqual(done.returncode, 2)
            self.assertIn("the lessons are not installed: there is no folder ", done.stderr)

    def test_ascii_and_one_colour_are_enough(self):
        lab = Terminal("lab", "--ascii", "--lesson", "3", term="vt100")
        self.addCleanup(lab.close)
        lab.wait("*S", "LEADER", "q quit", "-> step", "<- back")
        lab.send(":message", ENTER, DOWN)
        lab.wait("sec.5")
        self.assertTrue(all(byte < 0x80 for byte in lab.raw))
        self.assertIsNone(re.search(rb"\x1b\[[0-9;]*3[0-7]m", lab.raw))

    def test_attach_looks_in_the_folder_of_quickstart(self):
        with tempfile.TemporaryDirectory() as empty:
            for more in ([], ["--ascii"]):
                lab = Terminal("-C", empty, ETCDTOP, "lab", "--attach", *more, program="env")
                self.addCleanup(lab.close)
                self.assertEqual(lab.ended(), 2)
                self.assertIn(b".run/cluster", lab.raw)

    def test_long_keys_do_not_hide_a_cut(self):
        lab = self.lab()
        for line in ("until leader", "put a-long-key=a-long-value", "put other-key=other-value", "run 1s", "cut S2"):
            lab.send(":" + line, ENTER)
        lab.wait(re.compile("a-long-key.*✗"))

    def test_mistakes_have_a_reason(self):
        for arguments, reason in ((["--members", "9"], "there can be 1 to 7 members"), (["nowhere"], "open nowhere"),
                                  (["--lesson", "99"], 'there is no lesson "99"'), (["--language", "fr"], "en or zh"),
                                  (["--language", "zh", "--ascii"], "needs a UTF-8 locale")):
            lab = Terminal("lab", *arguments)
            self.addCleanup(lab.close)
            self.assertEqual(lab.ended(), 2)
            self.assertIn(reason.encode(), lab.raw)
        done = subprocess.run([ETCDTOP, "lab"], stdin=subprocess.DEVNULL, capture_output=True, timeout=20)
        self.assertEqual((done.returncode, b"no terminal" in done.stderr), (2, True))


if __name__ == "__main__":
    sys.exit(unittest.main(verbosity=1))
