"""A program on a pseudo-terminal. wait() looks at its screen, expect() at the stream of its output."""
import base64
import os
import re
import select
import signal
import termios
import time

import pexpect
import ptyprocess
import pyte
import pytest

from .programs import check_output
from .waiting import LIMIT, are_at_rest, wait_for

UP, DOWN, RIGHT, LEFT = "\x1bOA", "\x1bOB", "\x1bOC", "\x1bOD"
HOME, END, PAGE_UP, PAGE_DOWN, DELETE = "\x1b[1~", "\x1b[4~", "\x1b[5~", "\x1b[6~", "\x1b[3~"
F1, F2, F3, F5, F10 = "\x1bOP", "\x1bOQ", "\x1bOR", "\x1b[15~", "\x1b[21~"
ENTER, ESCAPE, TAB, BACKSPACE = "\r", "\x1b", "\t", "\x7f"
CLEAR = "\x15"  # Ctrl-U empties the line


def like(pattern):
    """A pattern for wait(), in which ^ and $ are the ends of any row."""
    return re.compile(pattern, re.M)


def paste(text):
    """What a terminal sends for pasted text, once the program has asked it to mark pastes."""
    return f"\x1b[200~{text}\x1b[201~"


class Screen(pyte.Screen):
    """Adds the scrolling commands that curses uses and pyte does not support."""

    def scroll(self, count, start, step):
        row = self.cursor.y
        for _ in range(count or 1):
            self.cursor.y = start
            step()
        self.cursor.y = row

    def text(self):
        """Many times quicker than `display`, which measures the width of each character."""
        rows = (self.buffer[y] for y in range(self.lines))
        return "\n".join("".join([row[x].data if x in row else " " for x in range(self.columns)]).rstrip() for row in rows)

    def scroll_down(self, count=1):
        self.scroll(count, self.margins.top if self.margins else 0, self.reverse_index)

    def scroll_up(self, count=1):
        self.scroll(count, self.margins.bottom if self.margins else self.lines - 1, self.index)


class Stream(pyte.ByteStream):
    csi = dict(pyte.ByteStream.csi, S="scroll_up", T="scroll_down")
    events = pyte.ByteStream.events | {"scroll_up", "scroll_down"}


class PtyProcess(ptyprocess.PtyProcess):
    """Waits for a killed program to end. ptyprocess gives it only a tenth of a second."""

    def terminate(self, force=False):
        return super().terminate(force) or (force and wait_for("the killed program ends", lambda: not self.isalive()))


class Child(pexpect.spawn):
    """Starts the program without fork(). grpc's handlers for a fork abort or hang when they meet a channel that is closing."""

    def _spawnpty(self, args, env, dimensions, **_):
        ours, theirs = os.openpty()
        try:
            termios.tcsetwinsize(ours, dimensions)
            streams = [(os.POSIX_SPAWN_OPEN, 0, os.ttyname(theirs), os.O_RDWR, 0), (os.POSIX_SPAWN_DUP2, 0, 1), (os.POSIX_SPAWN_DUP2, 0, 2)]
            pid = os.posix_spawn(args[0], args, env, file_actions=streams, setsid=True, setsigdef=[signal.SIGPIPE])
        finally:
            os.close(theirs)
        return PtyProcess(pid, ours)


class Terminal:
    """Further keywords are variables of the environment."""

    settle_limit = 3  # seconds; a program that animates or is flooded may never rest

    def __init__(self, sandbox, program, *arguments, width=80, height=24, **env):
        self.sandbox = sandbox
        self.raw = b""  # all output so far
        self._screen = Screen(width, height)
        self._stream = Stream(self._screen)
        self._drawn = self._expected = 0  # offsets in raw
        env = {**os.environ, "TERM": "screen-256color", "LC_ALL": "C.UTF-8", "HOME": sandbox.folder,
               "TMUX": None, "STY": None, **env}
        self.child = Child(str(program), list(map(str, arguments)), dimensions=(height, width), timeout=LIMIT,
                           env={name: str(value) for name, value in env.items() if value is not None})
        self.child.delaybeforesend = None
        sandbox.defer(self.close)
        self.settle()

    def read(self, seconds):
        """Waits at most this long for a piece of output, and returns whether one came."""
        try:
            self.raw += self.child.read_nonblocking(65536, seconds)
        except (pexpect.TIMEOUT, pexpect.EOF):
            return False
        return True

    def _has_unread_keys(self):
        try:
            keyboard = os.open(f"/proc/{self.child.pid}/fd/0", os.O_RDONLY | os.O_NOCTTY)
        except OSError:  # the program has ended
            return False
        try:
            return bool(select.select([keyboard], [], [], 0)[0])
        finally:
            os.close(keyboard)

    def settle(self, rest=0):
        """Reads until all keys are handled, the servers have answered, and no frame is half drawn. rest: for how long all must
        sleep, to outlast short timers."""
        begun = time.monotonic()
        while (waited := time.monotonic() - begun) < self.settle_limit:
            rests = not self._has_unread_keys() and are_at_rest([self.child.pid, *self.sandbox.pids()], rest)
            if not self.read(0 if rests else min(0.005 + waited / 2, 0.1)) and rests:
                return

    def pump(self, seconds):
        """Reads the output for this time, and then to the end of a frame."""
        end = time.monotonic() + seconds
        while (left := end - time.monotonic()) > 0 and self.read(left):
            pass
        self.settle()

    @property
    def screen(self):
        self._stream.feed(self.raw[self._drawn:])
        self._drawn = len(self.raw)
        return self._screen

    def text(self):
        return self.screen.text()

    def row_with(self, text):
        return next((number for number, line in enumerate(self.text().split("\n")) if text in line), None)

    def clipboard(self):
        """What the program has copied last."""
        return base64.b64decode(re.findall(rb"\x1b\]52;c;([A-Za-z0-9+/=]*)\x07", self.raw)[-1])

    def until(self, what, look, limit=LIMIT):
        """wait_for() that looks again whenever there is new output."""
        def describe():
            return what() if callable(what) else f"{what}:\n{self.text()}"

        def read_and_look():
            if found := look():
                return found
            alive = self.child.isalive()
            if self.read(0.5):
                self.settle()
            elif not alive:
                pytest.fail(f"the program has ended before {describe()}")
            return None
        return wait_for(describe, read_and_look, limit, pause=0)

    def wait(self, *wanted, absent=(), limit=LIMIT):
        """Waits until the screen shows all of `wanted` (texts or patterns) and none of `absent`, and returns it."""
        absent = (absent,) if isinstance(absent, str) else absent

        def look():
            text = self.text()
            found = all(one.search(text) if isinstance(one, re.Pattern) else one in text for one in wanted)
            return found and not any(one in text for one in absent) and text
        return self.until(lambda: f"the screen shows {wanted} without {absent}:\n{self.text()}", look, limit)

    def expect(self, pattern, limit=LIMIT):
        """Waits for the pattern in the output after the last match. Returns the text before it; `match` is the match."""
        def rest():
            return self.raw[self._expected:].decode(errors="surrogateescape")
        self.match = self.until(lambda: f"{pattern!r} comes in {rest()[-3000:]!r}", lambda: re.search(pattern, rest()), limit)
        self._expected += len(self.match.string[:self.match.end()].encode(errors="surrogateescape"))
        return self.match.string[:self.match.start()]

    def send(self, *keys):
        """Returns the terminal, so that wait() or expect() can follow."""
        for key in keys:
            self.child.send(key)
            self.settle()
            if key == ESCAPE:
                self.pump(0.08)
        return self

    def mouse(self, button, x, y, times=1):
        """Sends a mouse event. Button 0 is the left one; 64 and 65 turn the wheel up and down."""
        if re.search(rb"\x1b\[\?10[0-9;]*1006", self.raw):
            press, release = (b"\x1b[<%d;%d;%d%c" % (button, x + 1, y + 1, end) for end in b"Mm")
        else:
            press, release = (b"\x1b[M" + bytes((code + 32, x + 33, y + 33)) for code in (button, 3))
        self.send((press + release if button == 0 else press) * times)

    def resize(self, width, height):
        self.screen.resize(height, width)
        self.child.setwinsize(height, width)
        self.settle()

    def ended(self):
        """Reads the rest of the output and returns the exit status."""
        wait_for("the program ends", lambda: not self.read(0.05) and not self.child.isalive(), pause=0.005)
        self.close()
        return self.child.exitstatus

    def close(self):
        if not self.child.closed:
            self.child.ptyproc.delayafterclose = 0.1 if self.child.isalive() else 0
            self.child.close(force=True)
            check_output(self.raw.decode(errors="replace"))
