#!/usr/bin/env python3
"""Tests etcdtop on a pseudo-terminal with a real server.

Runs in the build folder with ./etcdtop (or ETCDTOP) and ./etcdctl (or ETCDCTL). The server is ./etcd, or else etcd in
ETCD35_BIN or in PATH. Exits with 77 (automake: skipped) if python3-pexpect, python3-pyte or a server is missing.
"""
import base64
import json
import os
import re
import select
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import termios
import time
import unittest
import urllib.request

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), os.pardir))
from ports import free_port  # noqa: E402
from waiting import are_at_rest  # noqa: E402

try:
    import pexpect
    import pyte
except ImportError as missing:
    # The packages of the distribution are only visible to its own python.
    system = "/usr/bin/python3"
    if os.path.exists(system) and os.environ.get("ETCDTOP_TEST_PYTHON") != system:
        os.environ["ETCDTOP_TEST_PYTHON"] = system
        os.execv(system, [system] + sys.argv)
    print(f"skipped: {missing} (packages python3-pexpect python3-pyte)")
    sys.exit(77)

ETCDTOP = os.path.abspath(os.environ.get("ETCDTOP", "etcdtop"))
ETCDCTL = os.path.abspath(os.environ.get("ETCDCTL", "etcdctl"))
PATIENCE = 20  # in seconds; a loaded machine and sanitizers are slow
ESCAPE_PATIENCE = 0.2  # as in tui/screen/terminal.c
# The shell shows the endpoint if the name of the leader does not come at once.
SHELL_PROMPT = re.compile(r"(m1|:\d+)>$", re.M)

UP, DOWN, RIGHT, LEFT = "\x1bOA", "\x1bOB", "\x1bOC", "\x1bOD"
HOME, END, PAGE_UP, PAGE_DOWN, DELETE = "\x1b[1~", "\x1b[4~", "\x1b[5~", "\x1b[6~", "\x1b[3~"
F1, F2, F3, F5, F10 = "\x1bOP", "\x1bOQ", "\x1bOR", "\x1b[15~", "\x1b[21~"
ENTER, ESCAPE, TAB, BACKSPACE = "\r", "\x1b", "\t", "\x7f"


def server_program():
    for program in ("etcd", os.path.join(os.environ.get("ETCD35_BIN", "/nonexistent"), "etcd")):
        if os.access(program, os.X_OK):
            return os.path.abspath(program)
    return shutil.which("etcd")


def memory_folder():
    has_room = os.access("/dev/shm", os.W_OK) and shutil.disk_usage("/dev/shm").free > 1 << 30
    return "/dev/shm" if has_room else None


class Server:
    pids = set()  # of all that run

    def __init__(self):
        # On a busy disk, etcdtop would rightly not call the server healthy.
        self.folder = tempfile.mkdtemp(prefix="etcdtop-", dir=memory_folder())
        self.client, self.peer = f"127.0.0.1:{free_port()}", f"127.0.0.1:{free_port()}"
        self.process = None

    def start(self):
        self.spawn("m1", f"m1=http://{self.peer}")
        return self.await_health()

    def spawn(self, name, cluster):
        self.log = open(os.path.join(self.folder, "log"), "ab")
        self.process = subprocess.Popen(
            [server_program(), "--name", name, "--data-dir", os.path.join(self.folder, "data"),
             "--listen-client-urls", f"http://{self.client}", "--advertise-client-urls", f"http://{self.client}",
             "--listen-peer-urls", f"http://{self.peer}", "--initial-advertise-peer-urls", f"http://{self.peer}",
             "--initial-cluster", cluster], stdout=self.log, stderr=self.log)
        Server.pids.add(self.process.pid)

    def await_health(self):
        deadline = time.monotonic() + PATIENCE
        while time.monotonic() < deadline:
            if self.control("endpoint", "health", "--command-timeout=1s") is not None:
                return self
            time.sleep(0.05)
        raise RuntimeError("the server did not start: " + open(os.path.join(self.folder, "log")).read()[-2000:])

    def stop(self):
        if self.process is not None:
            Server.pids.discard(self.process.pid)
            self.process.kill()
            self.process.wait()
            self.log.close()
        self.process = None

    def close(self):
        self.stop()
        shutil.rmtree(self.folder, ignore_errors=True)

    def control(self, *words, given=b""):
        """Returns the output of etcdctl, or None if it fails."""
        env = {k: v for k, v in os.environ.items() if not k.startswith("ETCDCTL_")}
        result = subprocess.run([ETCDCTL, "--endpoints", self.client, *words], input=given, capture_output=True,
                                timeout=60, env=env)
        return result.stdout if result.returncode == 0 else None

    def put(self, key, value):
        given = value if isinstance(value, bytes) else value.encode()
        if self.control("put", "--", key, given=given) is None:
            raise RuntimeError(f"put {key} failed")

    def put_many(self, keys):
        puts = "".join(f"put {key} x\n" for key in keys)
        if self.control("txn", given=f"\n{puts}\n\n".encode()) is None:
            raise RuntimeError("txn failed")

    def get(self, key):
        printed = self.control("get", "--print-value-only", "--", key)
        return printed.decode()[:-1] if printed else None

    def clear(self):
        self.control("del", "--prefix", "")


class Screen(pyte.Screen):
    """Adds the scrolling commands that curses uses and pyte does not support."""

    def scroll(self, count, start, step):
        row = self.cursor.y
        for _ in range(count or 1):
            self.cursor.y = start
            step()
        self.cursor.y = row

    def scroll_down(self, count=1):
        self.scroll(count, self.margins.top if self.margins else 0, self.reverse_index)

    def scroll_up(self, count=1):
        self.scroll(count, self.margins.bottom if self.margins else self.lines - 1, self.index)


class Stream(pyte.ByteStream):
    csi = dict(pyte.ByteStream.csi, S="scroll_up", T="scroll_down")
    events = pyte.ByteStream.events | {"scroll_up", "scroll_down"}


class Terminal:
    """A running etcdtop and its screen."""

    settle_patience = 3  # in seconds; a program that animates or is flooded may never rest

    def __init__(self, *arguments, width=80, height=24, term="screen-256color", program=ETCDTOP, **environment):
        env = {k: v for k, v in os.environ.items() if not k.startswith("ETCDCTL_") and k != "NO_COLOR"}
        env.update({"TERM": term, "LC_ALL": "C.UTF-8", "XDG_CONFIG_HOME": "/nonexistent"}, **environment)
        self.screen = Screen(width, height)
        self.stream = Stream(self.screen)
        self.raw = b""
        self.started = time.monotonic()
        self.child = pexpect.spawn(program, list(arguments), dimensions=(height, width), env=env, timeout=PATIENCE)
        self.child.delaybeforesend = None
        self.settle()

    def read(self, seconds):
        """Waits at most this long for a piece of output, and returns whether one came."""
        try:
            piece = self.child.read_nonblocking(65536, seconds)
        except (pexpect.TIMEOUT, pexpect.EOF):
            return False
        self.raw += piece
        self.stream.feed(piece)
        return True

    def has_unread_keys(self):
        try:
            keyboard = os.open(f"/proc/{self.child.pid}/fd/0", os.O_RDONLY | os.O_NOCTTY)
        except OSError:  # the program has ended
            return False
        try:
            return bool(select.select([keyboard], [], [], 0)[0])
        finally:
            os.close(keyboard)

    def settle(self):
        """Reads until all keys are handled, the servers have answered, and no frame is half drawn."""
        deadline = time.monotonic() + self.settle_patience
        while time.monotonic() < deadline:
            rests = not self.has_unread_keys() and are_at_rest([self.child.pid, *Server.pids])
            if not self.read(0 if rests else 0.005) and rests:
                return

    def pump(self, seconds):
        """Reads the output for this time, and then to the end of a frame."""
        end = time.monotonic() + seconds
        while (left := end - time.monotonic()) > 0 and self.read(left):
            pass
        self.settle()

    def text(self):
        return "\n".join(line.rstrip() for line in self.screen.display)

    def row_with(self, text):
        for number, line in enumerate(self.screen.display):
            if text in line:
                return number
        return None

    def wait(self, *wanted, absent=(), patience=PATIENCE):
        """Waits until the screen shows all of `wanted` (texts or patterns) and none of `absent`."""
        deadline = time.monotonic() + patience
        absent = (absent,) if isinstance(absent, str) else absent
        while True:
            text = self.text()
            found = all(w.search(text) if isinstance(w, re.Pattern) else w in text for w in wanted)
            if found and not any(a in text for a in absent):
                return text
            if time.monotonic() > deadline or not self.child.isalive():
                raise AssertionError(f"waited for {wanted} without {absent}:\n{text}")
            if self.read(0.5):
                self.settle()

    def send(self, *keys):
        for key in keys:
            self.child.send(key)
            self.settle()
            if key == ESCAPE:
                self.pump(0.08)

    def mouse(self, button, x, y):
        """Sends a mouse event. Button 0 is the left one; 64 and 65 turn the wheel up and down."""
        if re.search(rb"\x1b\[\?10[0-9;]*1006", self.raw) is not None:
            self.send(f"\x1b[<{button};{x + 1};{y + 1}M" + (f"\x1b[<0;{x + 1};{y + 1}m" if button == 0 else ""))
            return
        self.child.send(b"\x1b[M" + bytes((button + 32, x + 33, y + 33)))
        if button == 0:
            self.child.send(b"\x1b[M" + bytes((3 + 32, x + 33, y + 33)))
        self.settle()

    def resize(self, width, height):
        self.screen.resize(height, width)
        self.child.setwinsize(height, width)
        self.settle()

    def ended(self):
        """Reads the rest of the output and returns the exit status."""
        deadline = time.monotonic() + PATIENCE
        while self.child.isalive() and time.monotonic() < deadline:
            self.pump(0.05)
        self.settle()
        self.close()
        return self.child.exitstatus

    def close(self):
        if not self.child.closed:
            self.child.ptyproc.delayafterclose = 0.1 if self.child.isalive() else 0
            self.child.close(force=True)


class Case(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.server = Server().start()

    @classmethod
    def tearDownClass(cls):
        cls.server.close()

    def top(self, *arguments, endpoints=None, **settings):
        terminal = Terminal("--endpoints", endpoints or self.server.client, "-d", "300ms", *arguments, **settings)
        self.addCleanup(terminal.close)
        return terminal


class Overview(Case):
    def test_first_frame_comes_at_once_and_shows_the_member(self):
        top = self.top()
        top.wait("etcdtop", "q quit")
        self.assertLess(time.monotonic() - top.started, 5)
        text = top.wait("HEALTHY", "m1", self.server.client, "★ leader", "leader m1", "all is well")
        self.assertRegex(text, r"rev +\d+ +term +\d+")
        top.wait(re.compile(r"put +\d[\d.k]*/s +range +\d"))

    def test_it_fits_every_size(self):
        top = self.top()
        top.wait("HEALTHY")
        for width, height, wanted in ((120, 40, ("ID", "PEER")), (80, 24, ("RTT", "FSYNC")), (60, 15, ("ROLE", "DB"))):
            top.resize(width, height)
            top.wait("HEALTHY", "events", *wanted, re.compile(r"\A.*write ok  read ok  0 may fail\n"), re.compile(r"q quit.*\Z"))
        top.resize(20, 4)
        top.resize(3, 1)
        top.resize(80, 24)
        top.wait("HEALTHY", "q quit", "events")

    def test_keys_select_members_and_open_their_page(self):
        dead = f"127.0.0.1:{free_port()}"
        top = self.top(endpoints=f"{self.server.client},{dead}")
        top.wait("DEGRADED", "✖ down", "no member is known at " + dead)
        top.wait(re.compile(r"^▸ m1", re.M))
        for down, up in ((DOWN, UP), ("j", "k"), (DOWN, "\x10"), ("\x0e", UP), (END, HOME), ("G", "g")):
            top.send(down)
            top.wait(re.compile(r"^▸ .*" + dead, re.M))
            top.send(up)
            top.wait(re.compile(r"^▸ m1", re.M))
        for opening in (ENTER, RIGHT):
            top.send(opening)
            top.wait("member", "● answers", "raft term", "leader", f"http://{self.server.peer}")
            top.send(LEFT)
            top.wait("findings")
        top.send(ENTER, "G")
        top.wait("history", "commit p99")
        top.send("g")
        top.wait("endpoint")
        top.send("q")
        top.wait("findings")

    def test_filter_hides_members_until_escape(self):
        dead = f"127.0.0.1:{free_port()}"
        top = self.top(endpoints=f"{self.server.client},{dead}")
        top.wait("DEGRADED", "✖ down")
        row = re.compile(re.escape(dead) + " +✖ down")
        for start in ("/", F3):
            top.send(start, "m1")
            top.wait("/m1: 1 of 2")
            self.assertIsNone(row.search(top.text()))
            top.send(ENTER)
            top.wait("/m1: 1 of 2", "q quit")
            top.send(ESCAPE)
            top.wait(row, absent="/m1: 1 of 2")

    def test_help_lists_the_keys_of_the_view(self):
        top = self.top()
        top.wait("HEALTHY")
        for key in ("?", F1):
            top.send(key)
            top.wait("Keys of this view (overview)", "browse the keys", "Everywhere", "run an etcdctl command")
            top.send(ESCAPE)
            top.wait("findings")
        top.send("K")
        top.wait("keys  all")
        top.send("?")
        top.wait("Keys of this view (keys)", "show the key's earlier values")
        top.send("q")
        top.wait("keys  all")

    def test_the_endpoint_is_copied_to_the_clipboard(self):
        top = self.top()
        top.wait("HEALTHY")
        top.send("y")
        top.wait("copied " + self.server.client)
        self.assertIn(b"\x1b]52;c;" + base64.b64encode(self.server.client.encode()) + b"\x07", top.raw)
        top.send("\x0c")  # ^L
        top.wait("HEALTHY")

    def test_it_quits_and_gives_the_terminal_back(self):
        for keys, status in ((("q",), 0), ((F10,), 0), (("\x03",), 0), (("K", "q", "q"), 0)):
            top = self.top()
            top.wait("HEALTHY")
            top.send(*keys)
            descriptor = os.dup(top.child.child_fd)
            try:
                self.assertEqual(top.ended(), status)
                self.assertTrue(termios.tcgetattr(descriptor)[3] & (termios.ECHO | termios.ICANON))
            finally:
                os.close(descriptor)
            self.assertIn(b"\x1b[?1049l", top.raw)
            self.assertNotIn(b"ERROR: ", top.raw)

    def test_an_unknown_terminal_is_refused(self):
        top = self.top(term="nonsense")
        self.assertEqual(top.ended(), 2)
        self.assertIn(b'the terminal "nonsense" is not known', top.raw)

    def test_a_signal_gives_the_terminal_back(self):
        top = self.top()
        top.wait("HEALTHY")
        top.child.kill(signal.SIGTERM)
        self.assertEqual(top.ended(), 128 + signal.SIGTERM)
        self.assertIn(b"\x1b[?1049l", top.raw)

    def test_ascii_and_one_colour_are_enough(self):
        for settings in ({"LC_ALL": "C"}, {"arguments": ("--ascii",)}):
            top = self.top(*settings.pop("arguments", ()), term="vt100", **settings)
            top.wait("* HEALTHY", "* leader", "q quit")
            self.assertTrue(all(byte < 0x80 for byte in top.raw))
            self.assertIsNone(re.search(rb"\x1b\[[0-9;]*3[0-7]m", top.raw))
        top = self.top(NO_COLOR="1")
        top.wait("● HEALTHY")
        self.assertIsNone(re.search(rb"\x1b\[[0-9;]*[34][0-8][;m]", top.raw))
        top = self.top(term="screen")
        top.wait("● HEALTHY")
        self.assertIsNone(re.search(rb"\x1b\[38;5;", top.raw))


class Commands(Case):
    def test_commands_run_and_recall(self):
        top = self.top()
        top.wait("HEALTHY")
        top.send(":put /cmd/a 'hello there'", ENTER)
        top.wait(":put /cmd/a", "OK")
        self.assertEqual(self.server.get("/cmd/a"), "hello there")
        top.send("q", ":get /cmd/a", ENTER)
        top.wait(":get /cmd/a", "hello there")
        top.send("q", ":", UP, UP)
        top.wait(":put /cmd/a 'hello there'")
        top.send(DOWN)
        top.wait(":get /cmd/a")
        top.send(ESCAPE)
        top.wait("q quit")
        top.send(":nonsense", ENTER)
        top.wait("unknown command", "(exit status 1)")

    def test_commands_are_completed(self):
        top = self.top()
        top.wait("HEALTHY")
        top.send(":mem", TAB)
        top.wait(re.compile("^:member$", re.M))
        top.send("l", TAB, "--wr", TAB)
        top.wait(":member list --write-out")
        top.send("table", ENTER)
        top.wait(":member list --write-out table", "| started", "m1")
        top.send("q", ":end", TAB, TAB)
        top.wait("hashkv", "health", "status")
        top.send(ESCAPE)

    def test_long_output_is_paged_and_filtered(self):
        self.server.put_many([f"/long/{i:03}" for i in range(60)])
        top = self.top()
        top.wait("HEALTHY")
        top.send(":get --prefix /long/ --print-value-only=false --keys-only", ENTER)
        top.wait("/long/059")  # the view shows the end of the output
        top.send("g")
        top.wait("/long/000", absent="/long/059")
        top.send(PAGE_DOWN)
        top.wait(absent="/long/000")
        top.send("G")
        top.wait("/long/059")
        top.send("/", "/long/01")
        top.wait("/long/010", "/long/019", absent="/long/059")
        top.send(ENTER, "q")
        top.wait("findings")
        self.server.clear()

    def test_an_endless_command_streams_until_it_is_stopped(self):
        top = self.top()
        top.wait("HEALTHY")
        top.send(":watch --prefix /w -w simple", ENTER)
        top.wait("running, nothing said yet")
        for _ in range(PATIENCE):  # repeats until the watch exists
            self.server.put("/w/1", "seen")
            top.pump(0.5)
            if "seen" in top.text():
                break
        top.wait("PUT", "/w/1", "seen")
        top.send(":get /w/1", ENTER)
        top.wait("a command is still running")
        top.send("\x03")
        top.wait("(stopped)")
        top.send("q")
        top.wait("findings")
        top.send(":get /w/1", ENTER)
        top.wait("seen")


class Habits(Case):
    """Keys and commands that users know from other programs."""

    def setUp(self):
        self.server.clear()
        self.settings = tempfile.mkdtemp(prefix="etcdtop-settings-")
        self.addCleanup(shutil.rmtree, self.settings)

    def top(self, *arguments, **settings):
        return super().top(*arguments, XDG_CONFIG_HOME=self.settings, **settings)

    def test_views_have_names(self):
        top = self.top()
        top.wait("● HEALTHY")
        for name, title in (("raft", "raft  term"), ("keys", "keys  all"), ("watches", "watches  "), ("leases", "leases  "),
                            ("members", "members  "), ("database", "database  "), ("users", "users  "), ("metrics", "metrics  of"),
                            ("overview", "findings")):
            top.send(":" + name, ENTER)
            top.wait(" " + title)
        top.send(":ra", TAB, ENTER)
        top.wait("raft  term")
        top.send(":rafft", ENTER)
        top.wait("there is no rafft; did you mean :raft?")
        top.send(":memeber list", ENTER)
        top.wait('unknown command "memeber"; did you mean member?')
        top.send(":member list", ENTER)  # this is a command, not a view
        top.wait("| started", "| m1")

    def open_at_third_key(self):
        top = self.top()
        top.wait("● HEALTHY")
        top.send("K")
        top.wait("3 keys", re.compile("^▸ +a", re.M))
        top.send("\x1b[B")
        top.wait(re.compile("^▸ +b", re.M))
        top.send("\x1bOB")
        top.wait(re.compile("^▸ +c", re.M))
        return top

    def type_in_pieces(self, pieces):
        """The pauses are longer than curses waits. If the machine stretches them beyond what etcdtop waits,
        the pieces rightly count as separate keys, and the attempt shows nothing."""
        for _ in range(10):
            top = self.open_at_third_key()
            times = [time.monotonic()]
            for piece in pieces:
                top.send(piece)
                times.append(time.monotonic())
                time.sleep(0.04)
            if all(times[i + 2] - times[i] < ESCAPE_PATIENCE for i in range(len(pieces) - 1)):
                return top
            top.close()
        self.fail("the pieces of a key could never be typed in time")

    def test_arrow_keys_in_both_modes_and_in_pieces(self):
        self.server.put_many("abc")
        for pieces in ((b"\x1b", b"[", b"A"), (b"\x1b", b"OA")):
            top = self.type_in_pieces(pieces)
            top.wait(re.compile("^▸ +b", re.M))
        top.send(RIGHT, DOWN)  # a key has no children, so the cursor stays in the tree
        top.wait(re.compile("^▸ +c", re.M))
        top.send(ESCAPE)
        top.wait("findings")

    def test_searching_goes_on_with_n(self):
        for key in ("/a/pear", "/b/c/pear", "/b/plum", "/z"):
            self.server.put(key, "x")
        top = self.top()
        top.wait("● HEALTHY")
        top.send("K")
        top.wait("4 keys")
        top.send("/", "pear", ENTER)
        top.wait("/pear (in 4 keys)", "/a/pear", "/b/c/pear", absent="plum")
        top.send("n")
        top.wait(re.compile("^▸ +/b/c/pear", re.M))
        top.send("N")
        top.wait(re.compile("^▸ +/a/pear", re.M))
        top.send("n", ESCAPE)
        top.wait(re.compile("▾ /b/.*▾ c/.*▸ +pear ", re.S))  # the tree shows the key that was found
        top.send("v")
        top.wait("etcd_cluster_version")
        top.send("/", "put_total", ENTER, ESCAPE)
        top.wait("etcd_cluster_version")
        top.send("n")
        top.wait(re.compile("^▸ .*put_total", re.M))

    def test_tables_are_sorted_and_keep_their_columns(self):
        top = self.top()
        top.wait("● HEALTHY")
        for view, first, other in (("m", "ID", "ROLE"), ("d", "MEMBER", "IN-USE")):
            top.send(view, "s")
            top.wait(first + "▴", other)
            top.send("C", "\x15", first, ENTER)
            top.wait(first + "▴", absent=other)
        top.send("r", "s", "s", "s")
        top.wait("sorted by TERM down")
        top.send("S")
        top.wait("sorted by TERM", "▴TERM", absent="down")
        top.send("C", "\x15", "member, nonsense", ENTER)
        top.wait("there is no column nonsense; there are MEMBER, LOG")
        top.send("C", "\x15", "member, term", ENTER)
        top.wait("TERM", absent=("APPLIED", "LAG"))
        top.send("q", "q")
        self.assertEqual(top.ended(), 0)
        top = self.top()
        top.wait("● HEALTHY")
        top.send("r")
        top.wait("▴TERM", absent=("APPLIED", "LAG"))

    def test_settings_may_be_in_utf16(self):
        os.makedirs(os.path.join(self.settings, "etcdtop"), exist_ok=True)
        with open(os.path.join(self.settings, "etcdtop", "settings"), "w", encoding="utf-16") as file:
            file.write("members.sort = NAME \r\n")
        top = self.top()
        top.wait("q quit")
        top.send("m")
        top.wait("NAME▴")

    def test_pause_interval_and_theme(self):
        top = self.top()
        top.wait("● HEALTHY")
        top.send("z")
        top.wait("paused: z goes on")
        self.server.put("k", "x")
        top.pump(1)
        frame = top.text()
        top.pump(0.7)
        self.assertEqual(frame, top.text())
        top.send("z")
        top.wait("● HEALTHY", absent="paused")
        top.send("i", "\x15", "soon", ENTER)
        top.wait('invalid duration "soon"')
        top.send(":theme pink", ENTER)
        top.wait("there is no theme pink; there are dark light mono colour-blind")
        self.assertNotIn(b"\x1b[38;5;28m", top.raw)
        top.send(":theme light", ENTER)
        top.wait("theme light: for a light background")
        self.assertIn(b"38;5;28", top.raw)
        top.send("i", "\x15", "100ms", ENTER)  # this comes last, as a message stays only for a few intervals
        with open(os.path.join(self.settings, "etcdtop", "settings")) as settings:
            self.assertEqual(sorted(settings), ["interval = 100ms\n", "theme = light\n"])

    def test_the_bottom_line_is_clicked(self):
        top = self.top()
        top.wait("● HEALTHY", "r raft")
        sgr = re.search(rb"\x1b\[\?10[0-9;]*1006", top.raw) is not None
        x, y = top.screen.display[-1].index("raft"), 23
        top.send(f"\x1b[<0;{x + 1};{y + 1}M\x1b[<0;{x + 1};{y + 1}m" if sgr else "\x1b[M" + "".join(map(chr, (32, x + 33, y + 33, ))))
        top.wait("raft  term")

    def test_a_recording_is_gone_through_without_the_cluster(self):
        server = Server().start()
        self.addCleanup(server.close)
        path = os.path.join(self.settings, "incident")
        top = self.top("--record", path, endpoints=server.client)
        top.wait("● HEALTHY", "leader m1", re.compile(r"put +\d"))  # a rate needs two recorded rounds
        server.stop()
        top.wait("✖ CRITICAL", "quorum lost")
        top.send(f":picture {path}", ENTER)
        top.wait("only a .svg file is replaced")
        top.send("q")
        self.assertEqual(top.ended(), 0)
        top = self.top("--record", path)
        self.assertEqual(top.ended(), 2)
        self.assertIn(b"exists already", top.raw)
        top = self.top("--replay", path)
        top.wait("● HEALTHY", "z play", server.client)
        top.send(">", ">")
        top.wait("✖ CRITICAL", "quorum lost")
        for _ in range(40):
            if "● HEALTHY" in top.text():
                break
            top.send(",")
            top.pump(0.3)
        top.wait("● HEALTHY")
        top.send("r")
        top.wait("raft  term", "leader m1")
        top.send("K")
        top.wait("this is a recording")
        top.send("q", "z")
        top.wait("z pause")
        top.wait("✖ CRITICAL")
        top.send("q")
        self.assertEqual(top.ended(), 0)
        with open(path, "w") as file:
            file.write("nonsense")
        top = self.top("--replay", path)
        self.assertEqual(top.ended(), 2)
        self.assertIn(b"is no recording of etcdtop", top.raw)


class Interactive(Case):
    """Commands that read from the terminal, and the return to etcdtop."""

    def setUp(self):
        self.server.clear()

    def test_passwords_are_asked_for_unseen(self):
        top = self.top()
        top.wait("HEALTHY")
        top.send(":user add bob", ENTER)
        top.wait("Password of bob:")
        top.send("secret", ENTER)
        top.wait("Type password of bob again for confirmation:")
        top.send("secret", ENTER)
        top.wait("User bob created")
        self.assertNotIn(b"secret", top.raw)
        top.send("q", ":user passwd bob", ENTER)
        top.wait("Password of bob:")
        top.send(ESCAPE)
        top.wait("(not done)")
        top.send("q", ":", UP)
        top.wait(":user passwd bob")  # the history does not contain the answers
        self.server.control("user", "delete", "bob")

    def test_the_shell_comes_connected_and_leads_back(self):
        top = self.top()
        top.wait("HEALTHY")
        top.send("r")
        top.wait("raft  term")
        top.send("!")
        top.wait(SHELL_PROMPT)
        top.send("put from/shell yes", ENTER)
        top.wait("OK")
        top.send("\x03")  # ^C is handled by the shell
        top.wait(re.compile(r"\^C\n.*>$", re.M))
        top.send("\x04")
        top.wait("raft  term", "q back")
        self.assertEqual(self.server.get("from/shell"), "yes")
        top.send("j", "q")
        top.wait("findings")
        top.send("q")
        self.assertEqual(top.ended(), 0)

    def test_a_value_is_typed_on_the_terminal(self):
        top = self.top()
        top.wait("HEALTHY")
        top.send(":put typed", ENTER)
        top.wait("etcdctl put typed")
        top.send("one\ntwo", "\x04", "\x04")
        top.wait("OK", "Enter leads back to etcdtop.")
        top.send(ENTER)
        top.wait("findings", "q quit")
        self.assertEqual(self.server.get("typed"), "one\ntwo")

    def test_a_signal_ends_the_guest_too(self):
        top = self.top()
        top.wait("HEALTHY")
        top.send("!")
        top.wait(SHELL_PROMPT)
        top.child.kill(signal.SIGTERM)
        self.assertEqual(top.ended(), 128 + signal.SIGTERM)

    def test_a_transaction_is_a_form(self):
        self.server.put("/app/rps", "500")
        self.server.put("/app/other", "x")
        top = self.top()
        top.wait("HEALTHY")
        top.send(":txn -i", ENTER)
        top.wait("transaction   not complete", "if all of these hold", "[ send ]")
        top.send("val", TAB)
        top.wait('value("')
        top.send("/app/r", TAB)
        top.wait('value("/app/rps')
        top.send('") = "500')
        top.wait("✖ value(")
        top.send('"')
        top.wait("● can be sent", absent="✖ value(")
        top.send(DOWN, DOWN, "put /app/rps 800", ENTER, ENTER, "get /app/", TAB)
        top.wait("/app/other  /app/rps")
        top.send("rps")
        top.send("\x18")
        top.wait(":txn", "SUCCESS", "OK")
        self.assertEqual(self.server.get("/app/rps"), "800")
        top.send("q")
        top.wait("transaction   ● was sent")
        top.send("\x18")
        top.wait("FAILURE", "/app/rps", "800")

    def test_a_transaction_is_filled_from_marked_keys(self):
        for key in "abc":
            self.server.put(key, "of " + key)
        top = self.top()
        top.wait("HEALTHY")
        top.send("K")
        top.wait("3 keys", re.compile("▸ +a "))
        top.send(" ", " ")
        top.wait("✓a", "✓b")
        top.send("T")
        top.wait(re.compile(r'mod\("a"\) = "\d+"'), re.compile(r'mod\("b"\) = "\d+"'), 'put a "of a"', 'put b "of b"', "get a",
                 "can be sent", absent="of c")

    def test_several_keys_are_deleted_by_their_number(self):
        for key in ("a", "b", "c", "d/1", "d/2"):
            self.server.put(key, "x")
        top = self.top()
        top.wait("HEALTHY")
        top.send("K")
        top.wait("5 keys", re.compile(r"d/ +2"))
        top.send(" ", "G", " ", "x")
        top.wait("delete the 2 marked, 3 keys? Type 3 to go on:")
        top.send("2", ENTER)
        top.wait("not done")
        self.assertEqual(self.server.get("a"), "x")
        self.server.put("d/3", "x")
        top.send("x")
        top.wait("4 keys? Type 4 to go on:")
        top.send("4", ENTER)
        top.wait("2 keys", absent="d/")
        self.assertEqual(self.server.get("b"), "x")

    def test_no_more_keys_are_deleted_than_were_confirmed(self):
        self.server.put_many(["a/1", "b"])
        top = self.top()
        top.wait("HEALTHY")
        top.send("K")
        top.wait("1 key with this prefix")
        self.server.put("a/2", "x")
        top.send("x")
        top.wait("delete ALL 2 keys")
        self.server.put("a/3", "x")
        top.send("2", ENTER)
        top.wait("keys were added meanwhile", "4 keys")

    def test_a_long_question_leaves_room_for_the_answer(self):
        self.server.put_many(["a" * 90 + "end/1", "a" * 90 + "end/2", "b"])
        top = self.top()
        top.wait("HEALTHY")
        top.send("K")
        top.wait("2 keys with this prefix")
        top.send("x")
        top.wait("delete ALL 2 keys", "end/?")
        top.send("2")
        top.wait("Type 2 to go on: 2")
        top.send(ENTER)
        top.wait(": done")

    def test_a_search_of_keys_goes_on_at_the_other_end(self):
        self.server.put_many(["a/needle", "b/needle"])
        top = self.top()
        top.wait("HEALTHY")
        top.send("K", "/needle", ENTER)
        top.wait("│ a/needle", "b/needle")
        for key, found in (("N", "b"), ("n", "a")):
            top.send(key)
            top.wait(f"│ {found}/needle")

    def test_the_password_given_at_the_start_holds_for_all(self):
        for words in (("user", "add", "root:pw"), ("user", "grant-role", "root", "root"), ("auth", "enable")):
            self.assertIsNotNone(self.server.control(*words))
        try:
            top = Terminal("--endpoints", self.server.client, "--user", "root", "-d", "300ms")
            self.addCleanup(top.close)
            top.wait("Password:")
            top.send("pw", ENTER)
            top.wait("HEALTHY")
            top.send(":put k v", ENTER)
            top.wait("OK")
            top.send("q", "!")
            top.wait(SHELL_PROMPT)
            top.send("get k", ENTER)
            top.wait(re.compile("^v$", re.M))
            top.send("\x04")
            top.wait("findings")
            with open(f"/proc/{top.child.pid}/cmdline", "rb") as line:
                self.assertNotIn(b"pw", line.read())
        finally:
            self.assertIsNotNone(self.server.control("--user", "root:pw", "auth", "disable"))
            self.server.control("user", "delete", "root")


class Streams(Case):
    def setUp(self):
        self.server.clear()

    def test_a_line_of_the_keys_view_is_followed(self):
        self.server.put("/app/config", '{"rps":500,"on":true}')
        self.server.put("/app/x/y", "1")
        top = self.top()
        top.wait("HEALTHY")
        top.send("K")
        top.wait("2 keys", "/app/")
        top.send("w")
        top.wait("/app/...", "nothing has happened yet", absent="opening")
        self.server.put("/app/config", '{"rps":800,"on":true}')
        top.wait(re.compile(r'PUT +/app/config +\{"rps":500→800,"on":true\}'), '-  "rps": 500', '+  "rps": 800')
        self.server.put("/app/config", '{"rps":900,"on":false}')
        top.wait(re.compile(r'PUT +/app/config +\{"rps":800→900,"on":true→'))
        # Of a value that is too long for its column, the start and the change are visible.
        for rate in (500, 600):
            self.server.put("/app/long", f'{{"name":"a-name-that-takes-some-room","region":"north","rps":{rate}}}')
        top.wait(re.compile(r'PUT +/app/long +\{"na.*….*"rps":500→600'))
        top.send(":watch --prefix /app/", ENTER)  # this is the stream that is open
        top.wait("stream  1 of 1")
        grant = self.server.control("lease", "grant", "100").decode().split()[1]
        for key in ("/app/held", "/app/dropped"):
            self.server.control("put", key, "v", "--lease=" + grant)
        self.server.control("del", "/app/dropped")
        top.wait(re.compile("NEW +/app/held"), re.compile("DELETE +/app/dropped"))
        self.server.control("lease", "revoke", grant)
        top.wait(re.compile("EXPIRED +/app/held"), re.compile("DELETE +/app/dropped"))
        top.send("z")
        top.wait("paused, 0 new")
        self.server.put("/app/late", "v")
        top.wait("paused, 1 new", absent="/app/late")
        top.send("z")
        top.wait(re.compile("NEW +/app/late"))
        top.send("/", "held", ENTER)
        top.wait("/app/held", "/held", absent="/app/late")
        top.send(ESCAPE, "g", ENTER)  # opens the key in the tree
        top.wait(re.compile(r"▸ +config "), "│ /app/config", '"rps": 900')
        top.send("q")
        top.wait("stream  1 of 1")

    def test_streams_are_listed_saved_and_ended(self):
        for i in range(3):
            self.server.put("/old/1", f"v{i}")
        revision = json.loads(self.server.control("get", "/old/1", "-w", "json"))["header"]["revision"]
        top = self.top()
        top.wait("HEALTHY")
        top.send(f":watch --prefix /old --rev={revision - 1}", ENTER)
        top.wait(re.compile(r"earlier +\d+ PUT +/old/1 +v0→v1"), "v1→v2")
        top.send("q", "w", "a", "\x15", "k", ENTER)
        top.wait("stream  2 of 2")
        top.send("q")
        top.wait("YOUR STREAMS", "/old...", "2 yours", re.compile(r"^▸ ", re.M))
        folder = tempfile.mkdtemp()
        self.addCleanup(shutil.rmtree, folder)
        path = os.path.join(folder, "events")
        top.send("f", "\x15", path, ENTER)
        top.wait("saving to")
        self.server.put("/old/2", b"\xff")
        top.wait("NEW /old/2")
        top.send("f")
        top.wait("is complete")
        with open(path) as file:
            lines = [json.loads(line) for line in file]
        self.assertEqual([(line["type"], line["key"]) for line in lines], [("PUT", "/old/1")] * 2 + [("PUT", "/old/2")])
        self.assertEqual((lines[0]["value"], lines[2]["value_base64"]), ("v1", "/w=="))
        top.send("x")
        top.wait("1 yours", absent="/old...")

    def test_an_incomplete_file_is_known_as_such(self):
        top = self.top()
        top.wait("HEALTHY")
        top.send(":watch large", ENTER)
        top.wait("nothing has happened yet", absent="opening")
        top.send("f", "\x15", "/dev/full", ENTER)
        top.wait("saved to")
        self.server.put("large", "x" * 20000)
        top.wait("SAVING FAILED", "No space left")
        path = os.path.join(self.server.folder, "events")
        top.send("f", "\x15", path, ENTER)
        top.wait("saved to", absent="FAILED")
        with open(path) as file:
            event = json.load(file)
        self.assertEqual((event.get("value"), event["value_start"], event["value_size"]), (None, "x" * 16384, 20000))

    def test_two_stand_side_by_side(self):
        top = self.top(width=170, height=40)
        top.wait("HEALTHY")
        for key in ("left", "right"):
            top.send(f":watch {key}", ENTER)
            top.wait("nothing has happened yet", absent="opening")
        top.wait(re.compile("left .*│.*right "))
        self.server.put("left", "1")
        self.server.put("right", "2")
        top.wait(re.compile("NEW +left +1 .*│.* NEW +right +2"))

    def test_nothing_is_missed_while_a_member_is_away(self):
        server = Server().start()
        self.addCleanup(server.close)
        top = Terminal("--endpoints", server.client, "-d", "300ms")
        self.addCleanup(top.close)
        top.wait("HEALTHY")
        top.send(":watch --prefix n", ENTER)
        top.wait("nothing has happened yet", absent="opening")
        server.put("n1", "x")
        top.wait("n1")
        server.stop()
        top.pump(0.5)
        server.start()
        for key in ("n2", "n3"):
            server.put(key, "x")
        top.wait("n1", "n2", "n3")

    def test_a_flood_leaves_the_screen_quick(self):
        top = self.top()
        top.wait("HEALTHY")
        top.send(":watch --prefix flood", ENTER)
        top.wait("nothing has happened yet", absent="opening")
        top.settle_patience = 0
        puts = "".join(f"put flood{i:03} {'x' * 200}\n" for i in range(120))
        # One client sends all, because the rate must not depend on how fast a program starts.
        script = f"while printf '%s' \"$TXN\"; do sleep 0.03; done | '{ETCDCTL}' --endpoints {self.server.client}"
        flood = subprocess.Popen(["sh", "-c", script], env=dict(os.environ, TXN=f"txn\n\n{puts}\n\n"),
                                 stdout=subprocess.DEVNULL, start_new_session=True)
        try:
            top.wait(re.compile(r"flood\d+"), re.compile(r"[\d.]+k/s"))
            top.send("q", "w", ENTER)
            top.wait("stream  1 of 1")
            took = []
            for _ in range(5):
                start = time.monotonic()
                top.send("q", "q")
                top.wait("findings")
                top.send("w", ENTER)
                top.wait("stream  1 of 1")
                took.append(time.monotonic() - start)
            self.assertLess(statistics.median(took), 2)
        finally:
            os.killpg(flood.pid, signal.SIGKILL)
            flood.wait()


class Keys(Case):
    def setUp(self):
        self.server.clear()
        for key, value in (("/app/config", '{"rps":500,"on":true}'), ("/app/name", "first"), ("/bin", b"\x00\x01\xff"),
                           ("/日本/キー", "値"), ("plain", "text")):
            self.server.put(key, value)

    def open(self, *arguments, **settings):
        top = self.top(*arguments, **settings)
        top.wait("HEALTHY")
        top.send("K")
        top.wait("keys  all", "5 keys", "▸ /app/", "plain")
        return top

    def select(self, top, text):
        """Moves the cursor to the row with this name."""
        top.send(HOME)
        for _ in range(30):
            row = next((line for line in top.screen.display[2:] if line.startswith("▸")), "")
            if text in row.split("│")[0]:
                return
            top.send(DOWN)
        raise AssertionError(f"no row {text}:\n{top.text()}")

    def test_the_tree_opens_and_shows_values(self):
        top = self.open()
        top.wait(re.compile(r"▸ /app/ +2 │"), "/日本/")
        for opening, closing in ((ENTER, ENTER), (RIGHT, LEFT)):
            self.select(top, "/app/")
            top.send(opening)
            top.wait("▾ /app/", "config", "name")
            top.send(closing)
            top.wait("▸ /app/", absent="config")
        top.send(ENTER)
        top.wait("config")
        self.select(top, "config")
        top.wait("/app/config", "JSON", '"rps": 500,', "version 1", "created rev")
        self.select(top, "/bin")
        top.wait("binary", "0000  00 01 ff")
        top.send("G")
        top.wait(re.compile(r"│ plain"), "text 4B")
        top.send("g")
        top.wait("2 keys with this prefix")

    def test_panes_filter_prefix_and_reload(self):
        top = self.open()
        self.server.put("/app/config", json.dumps({f"k{i:02}": i for i in range(60)}))
        self.select(top, "/app/")
        top.send(ENTER)
        top.wait("config")
        self.select(top, "config")
        top.wait('"k00": 0', absent='"k40": 40')
        top.send(TAB, PAGE_DOWN)
        top.wait(absent='"k00": 0')
        top.send(END)
        top.wait('"k59": 59')
        top.send(HOME)
        top.wait('"k00": 0')
        top.send(TAB, "/", "conf")
        top.wait("/conf (in 5 keys)", "/app/config", absent="plain")
        top.send(ENTER, ESCAPE)
        top.wait("plain")
        self.server.put("/new/one", "1")
        for reload in ("\x12", F5):
            top.send(reload)
            top.wait("▸ /new/", "6 keys")
        top.send("o")
        top.wait("prefix:")
        top.send("\x15", "/app/n", ENTER)
        top.wait("keys  /app/n", "1 keys", absent="plain")
        top.send("o", "\x15", ENTER)
        top.wait("keys  all", "plain")

    def test_a_large_prefix_is_loaded_page_by_page(self):
        for part in range(6):
            self.server.put_many([f"/large/{part * 100 + i:04}" for i in range(100)])
        top = self.top()
        top.wait("HEALTHY")
        top.send("K")
        top.wait(re.compile(r"▸ /large/ +600 "), "605 keys")
        self.select(top, "/large/")
        top.send(ENTER)
        top.wait("0000")
        top.send("G")
        top.wait("more: move on to load it")
        top.pump(1)  # waiting at the end loads nothing
        self.assertNotIn("0500", top.text())
        deadline = time.monotonic() + PATIENCE
        while "0599" not in top.text() and time.monotonic() < deadline:
            top.send("G")
            top.pump(0.2)
        top.wait("0599", absent="more: move on")

    def test_history_walks_back(self):
        self.server.put("/app/name", "second")
        self.server.put("/app/name", "third")
        top = self.open()
        self.select(top, "/app/")
        top.send(ENTER)
        top.wait("name")
        self.select(top, "name")
        top.wait("third", "version 3")
        top.send("h")
        top.wait("history", "third", "second", "first", "version 1", "(created)")
        top.send("h")
        top.wait("third", absent="second")
        top.send("h")
        top.wait("second")
        top.send(ESCAPE)
        top.wait(" keys ", "third", absent="second")

    def test_editing_asks_and_keeps_what_others_wrote(self):
        top = self.open()
        self.select(top, "plain")
        top.wait("text 4B")
        top.send("e")
        top.wait("value: text")
        top.send("!", ENTER)
        top.wait("put plain (5 bytes, now 4)?", "[y/N]")
        top.send("n")
        top.wait("not done")
        self.assertEqual(self.server.get("plain"), "text")
        top.send("e", "!", ENTER)
        top.wait("[y/N]")
        top.send("y")
        top.wait("put plain: done")
        self.assertEqual(self.server.get("plain"), "text!")
        top.wait("text!", "version 2")
        top.send("e", "?", ENTER)
        top.wait("[y/N]")
        self.server.put("plain", "by another")
        top.send("y")
        top.wait("the key was changed meanwhile")
        self.assertEqual(self.server.get("plain"), "by another")

    def test_deleting_asks(self):
        top = self.open()
        self.select(top, "plain")
        top.wait("text 4B")
        top.send("x")
        top.wait("delete plain?", "[y/N]")
        top.send(ENTER)
        top.wait("not done")
        self.assertEqual(self.server.get("plain"), "text")
        top.send(DELETE)
        top.wait("delete plain?")
        top.send("y")
        top.wait("delete plain: done", "4 keys")
        self.assertIsNone(self.server.get("plain"))
        self.select(top, "/app/")
        top.wait("2 keys with this prefix")
        top.send("x")
        top.wait("delete ALL 2 keys with prefix /app/? Type 2 to go on:")
        top.send("y", ENTER)
        top.wait("not done: the number was 2")
        top.send("x")
        top.wait("Type 2 to go on:")
        top.send("2", ENTER)
        top.wait("2 keys", absent="▸ /app/")
        self.assertIsNone(self.server.get("/app/name"))

    def test_copying(self):
        top = self.open()
        self.select(top, "plain")
        top.wait("text 4B")
        top.send("y")
        top.wait("copied the value, 4 bytes")
        self.assertIn(b"\x1b]52;c;" + base64.b64encode(b"text") + b"\x07", top.raw)
        top.send("Y")
        top.wait("copied the key")
        self.assertIn(b"\x1b]52;c;" + base64.b64encode(b"plain") + b"\x07", top.raw)

    def test_read_only_changes_nothing(self):
        top = self.open("--read-only")
        self.assertNotIn("e edit", top.text())
        self.select(top, "plain")
        top.wait("text 4B")
        for key, what in (("e", "edit"), ("x", "delete"), (DELETE, "delete")):
            top.send(key)
            top.wait(f"{what} is off: --read-only")
            top.pump(0.1)
        for command in ("put plain x", "del plain", "compact 2", "member remove 1"):
            top.send(":" + command, ENTER)
            top.wait("off: --read-only")
            top.send("q")
        top.send(":get plain", ENTER)
        top.wait("text")
        self.assertEqual(self.server.get("plain"), "text")

    def test_the_mouse_selects_opens_and_scrolls(self):
        self.server.put_many([f"/many{i:02}" for i in range(60)])
        top = self.top()
        top.wait("HEALTHY")
        top.send("K")
        top.wait("▸ /app/", "/bin", "65 keys")
        row = top.row_with("/bin")
        top.mouse(0, 5, row)
        top.wait("binary")
        top.mouse(0, 5, top.row_with("▸ /app/"))
        top.wait("2 keys with this prefix")
        top.mouse(0, 5, top.row_with("▸ /app/"))
        top.wait("▾ /app/", "config")
        for _ in range(12):
            top.mouse(65, 5, 5)
        top.wait(absent="▾ /app/")
        for _ in range(12):
            top.mouse(64, 5, 5)
        top.wait("▾ /app/")

    def test_narrow_terminals_show_one_pane(self):
        top = self.open(width=58, height=15)
        self.assertNotIn("│", top.text())
        self.select(top, "plain")
        top.send(ENTER)
        top.wait("text 4B", absent="▸ /app/")
        top.send(TAB)
        top.wait("▸ /app/")


class Triage(Case):
    def test_a_finding_is_open_and_its_next_command_runs(self):
        dead = f"127.0.0.1:{free_port()}"
        top = self.top(endpoints=f"{self.server.client},{dead}")
        top.wait("DEGRADED", "no member is known at " + dead)
        top.send("t")
        top.wait("triage  1 finding", "evidence", "connect: connection", "likely", "next      etcdctl member list -w table",
                 "who reaches whom", "from here down", "DEGRADED")
        top.send("y")
        top.wait("copied the whole report")
        copied = re.findall(rb"\x1b\]52;c;([A-Za-z0-9+/=]+)", top.raw)[-1]
        self.assertIn(b"next      etcdctl member list -w table", base64.b64decode(copied))
        top.send(ENTER)
        top.wait(":member list -w table", "PEER ADDRS", "m1")
        top.send("q")
        top.wait("triage  1 finding")

    def test_nothing_is_wrong(self):
        top = self.top()
        top.wait("HEALTHY")
        top.send("t")
        top.wait("triage  0 findings", "nothing is wrong that can be seen from here")


class Away(unittest.TestCase):
    def test_a_member_goes_away_and_comes_back(self):
        server = Server().start()
        self.addCleanup(server.close)
        top = Terminal("--endpoints", server.client, "-d", "300ms")
        self.addCleanup(top.close)
        top.wait("HEALTHY", "★ leader", "leader m1")
        server.stop()
        top.wait("CRITICAL", "✖ down", "quorum lost", "what to do first", re.compile(r"\?\d+s"), absent="★ leader")
        frame = top.text()
        top.wait(re.compile(r"\?[3-9]s"))  # the screen is still updated, and the ages increase
        self.assertNotEqual(frame, top.text())
        top.send("K")
        top.wait("keys  all")
        top.send("q")
        server.start()
        top.wait("HEALTHY", "★ leader", "m1 answers again", absent="✖ down")
        top.send("q")
        self.assertEqual(top.ended(), 0)
        self.assertNotIn(b'"level"', top.raw)  # the client's log must not appear on the screen


class Routes(Case):
    """The server of the class is the foreign one."""

    def test_only_living_members_of_the_cluster_are_used(self):
        members = [Server() for _ in range(3)]
        for i, member in enumerate(members):
            self.addCleanup(member.close)
            member.spawn(f"n{i}", ",".join(f"n{k}=http://{m.peer}" for k, m in enumerate(members)))
        for member in members:
            member.await_health()
        # A follower is stopped, so that no write meets an election.
        given, other, _ = sorted(members, key=lambda member: b"true, false" in member.control("endpoint", "status"))
        self.server.put("alien", "x")
        top = Terminal("-d", "300ms", ETCDCTL_ENDPOINTS=f"{given.client},{self.server.client}", ETCDCTL_KEEPALIVE_TIME="1h")
        self.addCleanup(top.close)
        top.wait("foreign", "1 may fail")
        top.send("m")
        top.wait("membership", "foreign", absent="down")
        top.send("d", "j", "D")
        top.wait("not done", "belongs to another cluster")
        top.send(":watch --prefix key --rev=1", ENTER)
        for key in ("key1", "key2", "key3"):
            if key == "key3":
                given.process.send_signal(signal.SIGSTOP)
                top.wait("0 may fail")
            top.send(f":put {key} v", ENTER)
            top.wait("OK")
            top.send("q")
            top.wait(re.compile("NEW +" + key))
        top.send(":keys", ENTER)
        top.wait("3 keys", absent="alien")
        top.send("!")
        top.wait(re.compile(r">$", re.M), absent="3 keys  ")
        top.send("put key4 v", ENTER)
        top.wait("OK")
        self.assertEqual(other.get("key4"), "v")
        self.assertEqual(self.server.control("get", "--prefix", "key"), b"")


class Sheets(Case):
    """The views behind r, w, l, m, d and v."""

    def setUp(self):
        self.server.clear()

    def leases(self):
        return [word for word in (self.server.control("lease", "list") or b"").decode().split("\n")[1:] if word]

    def test_every_one_leads_to_every_other_and_back(self):
        top = self.top()
        top.wait("HEALTHY", "t triage", "r raft", "w watch", "l leases", "q quit")
        titles = {"r": "raft  term", "w": "watches  ", "l": "leases  ", "m": "members   ", "d": "database   ", "v": "metrics  of m1",
                  "u": "users  authentication is disabled"}
        for first in titles:
            top.send(first)
            top.wait(" " + titles[first], "q back")
            for second in titles:
                top.send(second)
                top.wait(" " + titles[second])
            top.send("q")
            top.wait("findings")
        for key, title in titles.items():
            top.send(key)
            top.wait(" " + title)
            top.send("?")
            top.wait("Keys of this view (", "how far each member is in the log", "every metric of a member")
            top.send("q")
            top.wait(" " + title)
            for width, height in ((40, 10), (20, 3), (200, 60), (80, 24)):
                top.resize(width, height)
            top.wait(" " + title)
            top.send("q")
            top.wait("findings")

    def test_raft_shows_how_far_members_are(self):
        top = self.top()
        top.send("r")
        text = top.wait("raft  term", "leader m1", re.compile(r"★ m1 +█+▒* +\d"), re.compile(r"committed \d+ ▴"), "terms and their leaders",
                        re.compile(r"^ +┴─+ now$", re.M), "as the leader has it: m1", re.compile(r"\d (put|version)"))
        committed = lambda: int(re.search(r"committed ([\d,]+)", top.text()).group(1).replace(",", ""))
        before = committed()
        for i in range(5):
            self.server.put("k", str(i))
        deadline = time.monotonic() + PATIENCE
        while committed() < before + 5:
            self.assertLess(time.monotonic(), deadline, top.text())
            top.pump(0.05)
        top.send(ENTER)
        top.wait("member  m1", "raft term")
        top.send("q")
        top.wait("raft  term")

    def test_watches_are_counted(self):
        top = self.top()
        top.send("w")
        top.wait("0 watchers", "Every watcher has what has happened")
        watching = subprocess.Popen([ETCDCTL, "--endpoints", self.server.client, "watch", "--prefix", "a"],
                                    stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL)
        try:
            top.wait("1 watchers", re.compile(r"m1 +1 +1 +0 +0"))
        finally:
            watching.kill()
            watching.wait()
        top.wait("0 watchers")

    def test_leases_show_time_and_keys_and_can_be_revoked(self):
        grant = self.server.control("lease", "grant", "1000").decode().split()[1]
        other = self.server.control("lease", "grant", "2000").decode().split()[1]
        self.server.control("put", "with/lease", "v", "--lease=" + grant)
        top = self.top()
        top.send("l")
        top.wait("2 in all", re.compile(rf"{grant} +1[56]m +16m +1 +with/lease"), re.compile(rf"{other} +3\dm +33m +0"))
        top.send("/", grant, ENTER)
        top.wait("keys of the selected lease", '  with/lease', absent=other)
        top.send("R")
        top.wait(f"lease {grant} keepalived with TTL(1000)")
        top.send("q", "x")
        top.wait(f"Revoke lease {grant} and delete its keys? [y/N]")
        top.send("n")
        top.wait("(not done)")
        self.assertEqual(self.server.get("with/lease"), "v")
        top.send("q", "x")
        top.wait(f"Revoke lease {grant} and delete its keys? [y/N]")
        top.send("y")
        top.wait(f"lease {grant} revoked")
        self.assertIsNone(self.server.get("with/lease"))
        top.send("q", ESCAPE)
        top.wait(re.compile(rf"{other} +\d+m"), absent=grant)
        self.server.control("lease", "revoke", other)

    def test_members_are_added_and_removed(self):
        top = self.top()
        top.send("m")
        top.wait(re.compile(r"[0-9a-f]+ +m1 +leader"), "voters 1, answering 1; learners 0", "0 may fail")
        top.send("L")
        top.wait("m1 leads already")
        top.send("p")
        top.wait("m1 is no learner")
        top.send("a", "\x15", f"m2 --learner --peer-urls=http://127.0.0.1:{free_port()}", ENTER)
        top.wait("added as learner to cluster")
        top.send("q")
        top.wait("learners 1", "unstarted")
        row = next(line for line in top.screen.display if "unstarted" in line)
        top.send("g" if top.row_with("unstarted") < top.row_with("leader") else "G", "x")
        top.wait(re.compile("Remove member .* from the cluster. .y/N."))
        top.send("y")
        top.wait("removed from cluster")
        top.send("q")
        top.wait("learners 0", absent=row.split()[0])

    def test_maintenance_defragments_compacts_and_disarms(self):
        self.server.put("k", "1")
        top = self.top()
        top.send("d")
        top.wait(re.compile(r"m1 +\d+K +\d+K +\d+% +2.0G"), "● none")
        top.send("x")
        top.wait("there is no alarm")
        top.send("D")
        top.wait("Defragment 1 member?")
        top.send("y")
        top.wait("Finished defragmenting etcd member")
        top.send("q", "H")
        top.wait(re.compile(re.escape(self.server.client) + r", \d+"))
        top.send("q")
        revision = json.loads(self.server.control("get", "k", "-w", "json"))["header"]["revision"]
        top.send("c", "\x15", str(revision), ENTER)
        top.wait(f"Forget all history before revision {revision}?")
        top.send("y")
        top.wait(f"compacted revision {revision}")

    def status(self):
        return json.loads(self.server.control("endpoint", "status", "-w", "json"))[0]["Status"]

    def alarm(self, **request):
        request = urllib.request.Request(f"http://{self.server.client}/v3/maintenance/alarm", json.dumps(request).encode())
        urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=10).read()

    def test_looking_adds_nothing_to_the_log(self):
        top = self.top()
        top.wait("HEALTHY")
        top.pump(1)
        member = self.status()["header"]["member_id"]
        before = self.status()["raftIndex"]
        top.pump(2)
        self.assertEqual(self.status()["raftIndex"], before)
        self.addCleanup(self.alarm, action="DEACTIVATE", memberID=member, alarm="NOSPACE")
        self.alarm(action="ACTIVATE", memberID=member, alarm="NOSPACE")
        top.wait("the alarm NOSPACE still refuses writes", "m1 NOSPACE alarm raised")
        self.alarm(action="DEACTIVATE", memberID=member, alarm="NOSPACE")
        top.wait("m1 NOSPACE alarm cleared", absent="still refuses writes")

    def test_metrics_are_filtered_and_counted(self):
        top = self.top()
        top.send("v")
        top.wait("metrics  of m1", "etcd_cluster_version")
        top.send("/", "mvcc_put_total", ENTER)
        text = top.wait("/mvcc_put_total", re.compile(r"etcd_mvcc_put_total +\d+"))
        before = int(re.search(r"etcd_mvcc_put_total +(\d+)", text).group(1))
        self.server.put("k", "1")
        top.wait(re.compile(rf"etcd_mvcc_put_total +{before + 1}"))
        top.send(ESCAPE)
        top.wait("etcd_cluster_version")

    def test_users_and_roles_are_shown_and_deleted(self):
        for words in (("role", "add", "reader"), ("role", "grant-permission", "reader", "read", "a", "--prefix"),
                      ("role", "grant-permission", "reader", "readwrite", "b", "d"),
                      ("role", "grant-permission", "reader", "write", "x"),
                      ("user", "add", "ann", "--no-password"), ("user", "grant-role", "ann", "reader"),
                      ("user", "add", "bob", "--no-password")):
            self.assertIsNotNone(self.server.control(*words), words)
        top = self.top()
        top.send("u")
        text = top.wait("authentication is disabled", re.compile("ann +reader"), "no role", re.compile('read +prefix "a"'),
                        'read, write "b" up to "d"', re.compile('write +"x"'))
        self.assertLess(text.index("ann"), text.index("bob"))
        top.send("/", "bob", ENTER)
        top.wait("/bob", absent="ann")
        top.send("x")
        top.wait("Delete user bob? [y/N]")
        top.send("y")
        top.wait("User bob deleted")
        top.send("q", ESCAPE)
        top.wait("ann", absent="bob")
        top.send("E")
        top.wait("enable authentication?")
        top.send("n")
        top.wait("authentication is disabled", "not done")
        self.server.control("user", "delete", "ann")
        self.server.control("role", "delete", "reader")

    def test_read_only_changes_nothing(self):
        grant = self.server.control("lease", "grant", "1000").decode().split()[1]
        top = self.top("--read-only")
        for view, keys in (("l", "xR"), ("m", "aLxp"), ("d", "Dcx"), ("u", "xE")):
            top.send(view)
            top.pump(0.3)
            for key in keys:
                top.send(key)
                top.wait("is off: --read-only")
        self.assertIn(grant, self.leases())
        self.server.control("lease", "revoke", grant)


class Once(Case):
    def run_once(self, *arguments, **environment):
        env = dict({k: v for k, v in os.environ.items() if not k.startswith("ETCDCTL_")}, LC_ALL="C.UTF-8")
        env.update(environment)
        return subprocess.run([ETCDTOP, *arguments], capture_output=True, text=True, env=env, timeout=60,
                              stdin=subprocess.DEVNULL)

    def test_text(self):
        result = self.run_once("--once", "-d", "200ms", "--endpoints", self.server.client)
        self.assertEqual((result.returncode, result.stderr), (0, ""))
        self.assertIn("● HEALTHY", result.stdout)
        self.assertIn("m1", result.stdout)
        self.assertNotIn("\x1b", result.stdout)
        self.assertTrue(all(len(line) <= 80 for line in result.stdout.split("\n")))
        wide = self.run_once("--once", "-d", "200ms", "--endpoints", self.server.client, COLUMNS="160")
        self.assertIn("APPLIED", wide.stdout)

    def test_an_option_overrides_its_variable(self):
        result = self.run_once("--once", "-d", "200ms", "--endpoints", self.server.client, ETCDCTL_ENDPOINTS=f"127.0.0.1:{free_port()}")
        self.assertEqual((result.returncode, result.stderr), (0, ""))

    def test_json(self):
        result = self.run_once("--once", "-o", "json", "-d", "200ms", ETCDCTL_ENDPOINTS=self.server.client)
        self.assertEqual(result.returncode, 0, result.stderr)
        answer = json.loads(result.stdout)
        self.assertEqual(answer["health"], "HEALTHY")
        self.assertEqual(answer["members"][0]["name"], "m1")
        self.assertEqual(answer["members"][0]["role"], "leader")
        self.assertGreater(answer["members"][0]["db_size"], 0)
        self.assertIsInstance(answer["puts_per_second"], float)

    def test_not_healthy(self):
        dead = f"127.0.0.1:{free_port()}"
        result = self.run_once("--once", "--endpoints", dead)
        self.assertEqual(result.returncode, 1)
        self.assertIn("UNKNOWN  nothing answers", result.stdout)
        result = self.run_once("--once", "-o", "json", "-d", "200ms", "--endpoints", f"{dead},{self.server.client}")
        self.assertEqual(result.returncode, 1)
        down = [m for m in json.loads(result.stdout)["members"] if not m["up"]]
        self.assertIn("refused", down[0]["error"])
        self.assertIsNone(down[0]["db_size"])

    def test_usage(self):
        for arguments in (("--nonsense",), ("-d", "1ms"), ("-o", "json"), ("--once", "-o", "xml"), ("word",), ()):
            self.assertEqual(self.run_once(*arguments).returncode, 2, arguments)
        self.assertRegex(self.run_once("--version").stdout, r"^etcdtop version: \d+\.\d+\.\d+\n")
        help_text = self.run_once("--help")
        self.assertEqual(help_text.returncode, 0)
        for option in ("--interval", "--once", "--read-only", "--endpoints", "--user"):
            self.assertIn(option, help_text.stdout)


if __name__ == "__main__":
    if server_program() is None:
        print("skipped: no etcd to watch")
        sys.exit(77)
    unittest.main(verbosity=2)
