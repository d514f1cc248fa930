"""etcdctl's interactive shell on a terminal."""
import re

import pytest
from harness.programs import OURS
from harness.terminal import Terminal
from harness.waiting import LIMIT, wait_for

# The prompt shows the endpoint in place of the leader whenever the server does not answer at once.
PROMPT = r"(root@)?(m\d|(http://)?127\.0\.0\.1:\d+)( \[[A-Za-z ]+\])*\??> "
# A command that takes a while draws a line of progress, and erases it at the end.
PROGRESS = r"(\r[^\r\n]*  \d+ s\x1b\[K)+\r\x1b\[K"


class Shell(Terminal):
    def prompt(self):
        """Waits for the next prompt, and returns the text before it."""
        return re.sub(rf"{PROGRESS}|\x1b\[[?0-9;]*[A-Za-z]|\r", "", self.expect(PROMPT))

    def enter(self, *lines):
        return self.send(*(f"{line}\n" for line in lines))

    def paste(self, text):
        return self.send(f"\x1b[200~{text}\x1b[201~\r")

    def run(self, line):
        """Returns the output of a line, without its echo."""
        return self.enter(line).prompt().split("\n", 1)[-1]

    def wait_for_prompt(self, pattern):
        """The shell renews its prompt after a command, but only once in a second."""
        wait_for(f"the prompt is {pattern}", lambda: self.run("\\endpoints") and re.fullmatch(pattern, self.match[0]), pause=0.1)

    def interrupt(self):
        """Ctrl-C discards what is typed before the next prompt, so an earlier prompt must not count."""
        self.send("\x03").expect(r"\^C")
        self.prompt()

    def complete(self, typed, shown):
        """Types on a fresh line until the pattern is shown: on a busy machine, Tab may not wait for the server's answer."""
        def attempt():
            before = self.send(f"{typed}#").expect("#").replace("\a", "")
            self.interrupt()
            return re.search(shown, before, re.S)
        wait_for(lambda: f"{typed!r} shows {shown!r} in {self.raw[-600:]}", attempt)


@pytest.fixture(scope="module")
def shared_member(module_sandbox):
    return module_sandbox.member("--bcrypt-cost=4").start()


@pytest.fixture
def start_shell(request, sandbox):
    """By default on `server`; on="" leaves --endpoints out. Further keywords are variables of the environment."""
    def start(*arguments, on=None, prompts=True, **variables):
        endpoints = request.getfixturevalue("server").address if on is None else on
        usual = {"TERM": "xterm", "INPUTRC": "/dev/null", "PAGER": "cat", "NO_COLOR": 1, "TMPDIR": sandbox.folder}
        started = Shell(sandbox, OURS.etcdctl, *([f"--endpoints={endpoints}"] if endpoints else []), f"--dial-timeout={LIMIT}s",
                        f"--command-timeout={LIMIT}s", *arguments, width=150, height=40, **(usual | variables))
        if prompts:
            started.prompt()
        return started
    return start


@pytest.fixture
def shell(start_shell):
    return start_shell()
