"""Runs the commands of the manual as a reader would.

A block marked `sh` has commands. A block marked `text` that follows it in the same section is their output, in which `...` stands
for any text. Commands with an output must print it; all others must succeed."""
import contextlib
import dataclasses
import os
import re
import signal
import subprocess

from .programs import OURS, SOURCE, check_output
from .waiting import wait_for

# These only look, and a reader repeats them until the cluster has settled.
POLLS = re.compile(r"^(etcdctl diagnose|etcdutl snapshot verify).*\n\Z", re.M)
# These report what they have found in their exit status.
FINDINGS = re.compile(r"^(etcdutl doctor .*: 2|etcdctl (.*\bdiff .*|diagnose): 1)\n", re.M)


@dataclasses.dataclass
class Block:
    section: str
    commands: str
    output: str = ""


def blocks_of(page, language="sh"):
    blocks, section = [], ""
    for heading, kind, text in re.findall(r"^## ([^\n]*)|^```(\w+)\n(.*?)^```$", (SOURCE / page).read_text(), re.M | re.S):
        section = heading or section
        if kind == language:
            blocks.append(Block(section, text))
        elif kind == "text" and blocks and blocks[-1].section == section:
            blocks[-1].output = text
    return blocks


def certificate_blocks(*sections):
    """The blocks of these sections in the guides that work with the directory of `etcdutl cert`."""
    found = [block for page in ("deploy", "access", "certificates") for block in blocks_of(f"doc/{page}.md") if block.section in sections]
    assert {block.section for block in found} == set(sections)
    return found


def indented_blocks(page, section):
    """The commands in a section that need more than a Reader has."""
    text = re.search(rf"^## {section}\n((?:(?!##).*\n)*)", (SOURCE / page).read_text(), re.M)[1]
    return re.findall(r"^\n((?:    .*\n)+)", text, re.M)


def shows(expected, printed):
    pattern = ".*".join(map(re.escape, expected.replace("\n...\n", "\n...").split("...")))
    return re.fullmatch(pattern, printed.rstrip("\n") + "\n", re.S)


def environment(release=OURS, **variables):
    return {"PATH": f"{release.folder}:{os.environ['PATH']}", "ETCDCTL_DIAL_TIMEOUT": "60s", "ETCDCTL_COMMAND_TIMEOUT": "60s",
            **{name: str(value) for name, value in variables.items()}}


class Reader:
    """One bash in the sandbox's folder, which keeps its variables and background jobs from block to block."""

    def __init__(self, sandbox, release=OURS, **variables):
        self.bash = sandbox.spawn("bash", "--norc", env=environment(release, **variables), stdin=subprocess.PIPE, cwd=sandbox.folder,
                                  start_new_session=True)
        self.files = sandbox.path(f"{self.bash.name}.block")
        self.files.mkdir()
        self.input = self.bash.process.stdin
        sandbox.defer(self._end, self.bash.pid)

    def _end(self, group):
        self.input.close()
        with contextlib.suppress(ProcessLookupError):
            os.killpg(group, signal.SIGKILL)

    def _type(self, commands):
        """Returns the standard output, and what has failed with the standard error; nothing if all went well."""
        script, out, errors, failed, done = (self.files / name for name in ("commands", "out", "errors", "failed", "done"))
        script.write_text(f"{commands}\n:\n")  # or the last failure would be reported twice
        failed.write_text("")
        done.unlink(missing_ok=True)
        self.input.write(f"trap 'echo \"$BASH_COMMAND: $?\" >>{failed}' ERR; . {script} </dev/null >{out} 2>{errors}; : >{done}\n".encode())
        self.input.flush()
        wait_for(f"the end of\n{commands}", done.exists, limit=120)
        check_output(errors.read_text())
        failures = FINDINGS.sub("", failed.read_text())
        return out.read_text(errors="replace"), failures and failures + errors.read_text()

    def follow(self, blocks):
        """Returns all that they print."""
        return "".join(map(self._follow, blocks))

    def _follow(self, block):
        poll = POLLS.search(block.commands) if block.output else None
        before, failure = self._type(block.commands[:poll.start()] if poll else block.commands)
        printed = before

        def is_as_shown():
            nonlocal printed
            printed = before + self._type(poll[0])[0]
            return shows(block.output, printed)

        def difference():
            return f"{block.commands}printed\n{printed}instead of\n{block.output}{failure}"

        if poll:
            wait_for(difference, is_as_shown, limit=60, pause=0.2)
        elif block.output:
            assert shows(block.output, printed), difference()
        else:
            assert not failure, block.commands + failure
        return printed
