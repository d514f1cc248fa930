"""A generator types transactions with typos, history and pastes into the three faces of the editor. What the member
then has in its log must be what plain `etcdctl txn` makes of the lines on the last screen, and the notes must be true."""
import json
import random
import re

import pytest
from harness.options import seeds
from harness.programs import OURS, run
from harness.terminal import BACKSPACE, CLEAR, DOWN, ENTER, LEFT, PAGE_DOWN, TAB, UP, paste

WIDTH, HEIGHT, NOTE_COLUMN = 120, 70, 50
RECALL = "\x12"
PROMPTS = ["compares:", "success requests (get, put, del):", "failure requests (get, put, del):"]
KEYS = ["/a/1", "/a/2", "/b", "/c d", "end", "/é"]
VALUES = ["1", "x y", '{"n": 1}', "it's", "then", "$HOME", "it's $HOME", "é"]
STORED = {"/a/1": "1", "/a/2": "x y", "/b": "1", "end": "then"}


class Writer:
    """Makes lines, most of them right."""

    def __init__(self, chance):
        self.chance = chance

    def word(self, choices):
        word = self.chance.choice(choices)
        if re.fullmatch(r"[/\dé]+|/a/\d|/b", word) and self.chance.random() < 0.6:
            return word
        return f"'{word}'" if "'" not in word and self.chance.random() < 0.5 else json.dumps(word, ensure_ascii=False)

    def line(self, part):
        pick, key = self.chance.choice, self.word(KEYS)
        if part == 0:
            return pick([f"value({key}) {pick(['=', '!=', '=='])} {self.word(VALUES)}", f"version({key}){pick('=<>')}{pick('012')}"])
        return pick([f"put {key} {self.word(VALUES)}"] * 3 + [f"del {key}", f"get {key}", "del --prefix /a/", "get /a --prefix"])

    def typo(self, part):
        line, at = self.line(part), self.chance.randrange(6)
        return self.chance.choice([line[:at] + line[at + 1:], line[:-1], line + " x", line + '"', self.line(1 - min(part, 1)),
                                   line.replace("--", "\u2014"), "then"])

    def parts(self):
        return [[(self.typo if self.chance.random() < 0.1 else self.line)(part) for _ in range(self.chance.randrange(3))]
                for part in range(3)]

    def text(self):
        parts, form = self.parts(), self.chance.randrange(3)
        if form == 0 and parts[0]:
            return f"txn if {' and '.join(parts[0])}\nthen {'; '.join(parts[1])} else {'; '.join(parts[2])} end"
        return "\n".join("".join(f"{line}\n" for line in [PROMPTS[part]] * (form == 1) + lines) for part, lines in enumerate(parts))


class Face:
    headings = PROMPTS
    indent = 0
    takes_unmarked_pastes = True

    def __init__(self, sandbox, server):
        self.sandbox, self.server, self.terminal = sandbox, server, None

    def start(self, program, *words):
        self.terminal = self.sandbox.terminal(program, f"--endpoints={self.server.address}", *words, width=WIDTH, height=HEIGHT,
                                              INPUTRC="/dev/null", XDG_CONFIG_HOME=self.sandbox.folder, PAGER="cat")

    def rows(self):
        return self.terminal.text().split("\n")

    def starts(self):
        """The rows of the headings."""
        rows = [row.strip() for row in self.rows()]
        first = max(at for at, row in enumerate(rows) if row == self.headings[0])
        return [first] + [rows.index(heading, first) for heading in self.headings[1:] if heading in rows[first:]]

    def part(self):
        return sum(start < self.terminal.screen.cursor.y for start in self.starts()) - 1

    def line_here(self):
        return self.rows()[self.terminal.screen.cursor.y][self.indent:NOTE_COLUMN].strip()

    def shown(self):
        """For each part, its lines and their notes."""
        rows, parts = self.rows(), []
        for start in self.starts():
            lines = rows[start + 1:]
            lines = [(row[self.indent:NOTE_COLUMN - 1].strip(), row[NOTE_COLUMN - 1:].strip()) for row in lines[:lines.index("")]
                     if not row.startswith(" " * (self.indent + 2))]  # the further rows of a warning
            assert not any(line.startswith("^") for line, _ in lines), "it was sent with a mistake"
            parts.append([(line, note) for line, note in lines if line and line[0] != "▲"])
        return parts


class OneShot(Face):
    def open(self):
        self.start(OURS.etcdctl, "txn", "-i")
        self.terminal.wait("Ctrl-C cancels")

    def is_at_end(self):
        return re.search("SUCCESS|FAILURE", self.terminal.text())

    def send(self):
        assert self.terminal.ended() == 0
        return self.shown(), "FAILURE" not in self.terminal.text()


class Shell(Face):
    def open(self):
        if self.terminal is None:
            self.start(OURS.etcdctl)
        self.terminal.wait(re.compile(r"> *\s*\Z"))
        self.terminal.send("HOME=there", ENTER)
        self.terminal.send("\x0c", "txn", ENTER).wait("Ctrl-C cancels")

    def is_at_end(self):
        return "send?" in self.terminal.text()

    def send(self):
        shown = self.shown()
        return shown, "SUCCESS" in self.terminal.send("y", ENTER).wait(re.compile("SUCCESS|FAILURE"))


class Top(Face):
    headings = ["if all of these hold", "then", "else"]
    indent = 5
    takes_unmarked_pastes = False

    def rows(self):
        """Without the sides of the frame."""
        return [row.strip("│").rstrip() for row in super().rows()]

    def open(self):
        if self.terminal is None:
            self.start(OURS.etcdtop)
            self.terminal.wait("HEALTHY")
            self.terminal.send(":txn", ENTER)
        self.terminal.send("\x0e").wait("not complete")

    def is_at_end(self):
        return "Enter sends it" in self.terminal.text()

    def send(self):
        shown = self.shown()
        if not any(shown):
            return shown, True
        text = self.terminal.send(ENTER).wait(re.compile(r"SUCCESS|FAILURE|Delete \d"))
        while not re.search("SUCCESS|FAILURE", text):
            text = self.terminal.send("y").wait(re.compile(r"SUCCESS|FAILURE|Delete \d"))
        return shown, "SUCCESS" in text


def act(face, writer):
    chance, part = writer.chance, face.part()
    is_empty = not face.line_here()
    actions = [[ENTER], [UP], [UP, UP], [DOWN], [RECALL], [PAGE_DOWN], [paste(writer.text())]]
    actions += [[*[CLEAR] * (not is_empty), writer.line(part), ENTER]] * 6 + [[CLEAR, writer.typo(part), ENTER]] * 2
    if is_empty:
        actions += [["val", TAB, "/b", TAB, TAB, ENTER] if part == 0 else ["pu", TAB, "/a", TAB, "2", TAB, TAB, ENTER]]
        actions += [[writer.text().replace("\n", "\r")]] * face.takes_unmarked_pastes
    else:
        actions += [[BACKSPACE, ENTER], [LEFT, LEFT, "1", "\x05", DOWN]]
    return chance.choice(actions)


def type_to_the_end(face, writer):
    terminal = face.terminal
    for _ in range(writer.chance.randrange(4, 16)):
        for key in act(face, writer):
            terminal.send(key).pump(0.08 if ENTER in key else 0)
            if face.is_at_end():
                return
    # After a paste, the editor drops input until there is a pause.
    terminal.pump(0.5)
    for _ in range(200):
        if face.is_at_end():
            return
        if "^ " in face.rows()[terminal.screen.cursor.y + 1]:
            terminal.send("\x05", CLEAR)
        before = terminal.text(), terminal.screen.cursor.y
        terminal.send(ENTER).pump(0.08)
        if (terminal.text(), terminal.screen.cursor.y) == before or "not sent" in terminal.text():
            terminal.pump(0.5)
    pytest.fail(f"Enter does not lead to the end:\n{terminal.text()}")


def as_etcd_reads_it(part, line):
    """Adds the quotes that etcd needs in a comparison and round JSON."""
    def quoted(word):
        return word if word[0] == '"' else json.dumps(word[1:-1] if word[0] == "'" else word, ensure_ascii=False)
    if part > 0:
        return re.sub(r'(?<= )\{"n": 1\}$', lambda found: quoted(found[0]), line)
    target, key, sign, value = re.fullmatch(r"(\w+) ?\((.*?)\) *([=!<>]+) *(.*)", line).groups()
    return f"{target}({quoted(key)}) {sign.replace('==', '=')} {quoted(value)}"


def logged_transactions(server):
    entries = map(json.loads, run(OURS.etcdutl, "log", server.data, "--values", "-w", "json").stdout.splitlines())
    return [entry["request"] for entry in entries if entry["kind"] == "txn"]


@pytest.mark.parametrize("kind", [OneShot, Shell, Top])
def test_what_is_sent_is_what_the_last_screen_showed(sandbox, member, kind):
    face = kind(sandbox, member)
    for seed in seeds([1, 2], share=1 / 3):
        member.client.delete(b"\0", range_end=b"\0")
        for key, value in STORED.items():
            member.client.put(key.encode(), value.encode())
        before = len(logged_transactions(member))
        face.open()
        type_to_the_end(face, Writer(random.Random(seed)))
        shown, succeeded = face.send()
        story = f"--seed={seed}\n{face.terminal.text()}"
        sent = logged_transactions(member)[before:]
        member.ctl("txn", input="".join("".join(f"{as_etcd_reads_it(part, line)}\n" for line, _ in lines) + "\n"
                                        for part, lines in enumerate(shown)))
        assert sent == logged_transactions(member)[before + len(sent):], story
        assert succeeded == all(note.startswith("✔") for _, note in shown[0]), story
        assert all(note == "2 keys" for line, note in shown[1] + shown[2] if line == "del --prefix /a/"), story


def enter_and_send(face, keys):
    face.open()
    for key in keys:
        face.terminal.send(key).pump(0.08)
    face.terminal.pump(0.5)
    face.terminal.send("\x18")
    if isinstance(face, Shell):
        face.terminal.wait("send?")
        face.terminal.send("y", ENTER)
    elif isinstance(face, OneShot):
        face.terminal.pump(0.2)
        face.terminal.send(ENTER)
    face.terminal.wait(re.compile(r"\((written as|nothing was changed)"))


SPELLINGS = ["plain", '"x y"', "'x \\n y'", '"x\\ty"', '{"a": [1, "}"]}', '{\n  "a": 1,\n\n  "b": "it\'s"\n}', "'two\nlines'",
             "a#b", "v # a comment", '""', "é"]


def test_the_same_text_is_the_same_transaction_typed_or_pasted_in_each_editor(sandbox, member):
    faces = [kind(sandbox, member) for kind in (OneShot, Shell, Top)]
    for seed in seeds([1], share=1 / 3):
        chance = random.Random(seed)
        compare = f"value(k) != {chance.choice(SPELLINGS)}"
        then, otherwise = ("\n".join(f"put k{at} {value}" for at, value in enumerate(chance.sample(SPELLINGS, 2))) for _ in range(2))
        before = len(logged_transactions(member))
        member.ctl("-f", "-", input=f"txn if {compare}\nthen\n{then}\nelse\n{otherwise}\nend\n")
        text = f"{compare}\n\n{then}\n\n{otherwise}"
        for face in faces:
            enter_and_send(face, [paste(text)])
            enter_and_send(face, filter(None, re.split("(\r)", text.replace("\n", ENTER))))
        sent = logged_transactions(member)[before:]
        assert sent == sent[:1] * 7, f"--seed={seed}"


LAYOUTS = [
    "etcdctl txn <<'EOF'\n{c}\n\n{t}\n\n{e}\n\nEOF\n",
    "{0}\n{c}\n\n{t}\n\n{e}\n",
    "{c}\n{1}\n{t}\n\n{e}\n",
    "etcdctl --endpoints=$ENDPOINTS txn --interactive\n\n{0}\n{c} // it exists\n\n{1}\n{t} // update\n\n{2}\n{e}\n",
    "{c}\n\n{t}\n\n{e}\n\n",
    "\n{c}\r\n\r\n{t}\r\n\r\n{e}",
    "    {c}\n    \n    {t}\n    \n    {e}\n",
    "etcdctl txn --interactive\n\n{0}\n{c}\n\n{1}\n{t}\n\n{2}\n{e}\n",
    "$ etcdctl txn -i\n{0}\n{c}\n\n{1}\n{t}\n\n{2}\n{e}\n\nFAILURE\n\nOK\n",
    "./etcdctl txn -i\n# {0}\n{c}\n\n# {1}\n{t}\n\n# {2}\n{e}\n\n# FAILURE\n\n# OK\n",
    "{0}\n{c}\n{1}\n{t}\n{2}\n{e}\n",
    "{0}\n\n{c}\n\n\n{1}\n\n{t}\n\n\n{2}\n\n{e}\n",
    "# if\n{c}  # it exists\n\n# then\n{t}\n\n// else\n{e}\n",
    "{0}\n{c}\n\nsuccess requests (get, put, delete):\n{t}\n\nfailure requests (get, put, delete):\n{e}\n",
]


@pytest.mark.parametrize("kind", [OneShot, Shell, Top])
def test_the_layouts_of_tutorials_are_pasted_as_they_are(sandbox, member, kind):
    face = kind(sandbox, member)
    for layout in LAYOUTS:
        enter_and_send(face, [paste(layout.format(*PROMPTS, c='mod("k") > "0"', t='put k "new one"', e="put k first"))])
    member.ctl("txn", input='mod("k") > "0"\n\nput k "new one"\n\nput k first\n\n')
    sent = logged_transactions(member)
    assert sent == sent[-1:] * (len(LAYOUTS) + 1)


@pytest.mark.parametrize("value", ['"\\x41"#c', '{"a":1};', "a\\ # c", 'a="b"', "{"])
def test_the_blocks_of_a_script_have_etcds_words(member, value):
    member.ctl("txn", input=f"\nput k {value}\n\n\n")
    member.ctl("-f", "-", input=f"txn\n\nput k {value}\n\n\n")
    piped, scripted = logged_transactions(member)
    assert piped == scripted
