"""`etcdctl txn` sends what etcd's does for every line that etcd accepts whole: from a pipe, typed and pasted.

A generator draws such lines. The member's log shows what each client has made of them."""
import json
import random

import pytest
from harness.options import seeds
from harness.programs import ETCD35, ETCD37, OURS, run
from harness.terminal import ENTER, paste

NOT_UTF8 = "\udcfc"
PIECES = ["a", "b/", "1", "\\", "\\\\", "\\n", "\\x41", "'", '"', "`", "$", "$HOME", "${x}", "$(a)", "#", "//", ";", "&&", "|", ">", "<",
          "{", "}", "[", "]", '{"a":1}', ",", ":", "(", ")", "=", "-", "--", "*", "~", "!", "then", "end", "é", "世", "😀",
          "\u2014", "\u201c", "\u00a0", "\u3000", "\u200b", NOT_UTF8]
BLANKS = [" ", "\t", "  "]
ESCAPES = ["\\\\", '\\"', "\\n", "\\t", "\\x00", "\\xff", "\\u00e9", "\\101"]
SPACES = "\u00a0\u3000"  # etcd drops them at the ends of a line
OPTIONS = {"put": ["--prev-kv", "--lease=0", "--lease 0"], "get": ["--prefix", "--keys-only", "--limit=2", "--rev 1"],
           "del": ["--prefix", "--prev-kv"]}


class Writer:
    def __init__(self, chance, quotes):
        self.chance, self.quotes, self.count = chance, quotes, 0

    def text(self, pieces):
        return "".join(self.chance.choices(pieces, k=self.chance.choice([0, 1, 1, 1, 2, 3, 5])))

    def bare(self, middle):
        while True:
            word = self.text(PIECES) + middle + self.text(PIECES)
            if word.strip(SPACES) and word[0] not in "'\"-":
                return word

    def quoted(self, quote, middle):
        pieces = [piece for piece in PIECES + BLANKS if quote not in piece]
        if quote != "'":
            pieces.remove(NOT_UTF8)  # etcd loses it there
        if quote == '"':
            pieces = [piece for piece in pieces if "\\" not in piece] + ESCAPES
        inside = self.text(pieces) + middle + self.text(pieces)
        return quote + inside.lstrip("-") + quote  # with a dash in front, it would be an option

    def word(self, middle=""):
        quote = self.chance.choice(["", "", *self.quotes])
        return self.quoted(quote, middle) if quote else self.bare(middle)

    def name(self):
        """Keeps the keys of a transaction apart."""
        self.count += 1
        return f"k{self.count}."

    def comparison(self):
        pick = self.chance.choice
        target = pick(["value", "val", "value", "ver", "version", "c", "create", "m", "mod"])
        value = self.quoted(pick('""`'), "") if target.startswith("val") else pick(['"0"', '"-1"', '"+7"', "`3`"])
        gaps = [*BLANKS, *BLANKS, *SPACES]
        key, sign = self.quoted(pick('""`'), self.name()), pick(["=", "!=", "<", ">"])
        return f"{target}({key}){pick(gaps)}{sign}{pick(gaps)}{value}"

    def operation(self):
        pick = self.chance.choice
        command = pick(["put", "put", "put", "get", "del"])
        words = [self.word(self.name())]
        if command == "put" or (command == "get" and self.chance.random() < 0.4):
            words.append(self.word())
        elif self.chance.random() < 0.5:
            words.insert(pick([0, 1]), pick(OPTIONS[command]))
        if command == "put" and self.chance.random() < 0.3:
            words.insert(pick([0, 1, 2]), pick(OPTIONS[command]))
        elif command == "put" and self.chance.random() < 0.1:
            words = ["--", words[0], "-" + self.bare("")]
        return pick(["", "", *BLANKS]) + command + "".join(pick(BLANKS) + word for word in words)

    def lines(self):
        """Only a transaction that writes is logged."""
        return [*(self.comparison() for _ in range(3)), "", "put logged 1", *(self.operation() for _ in range(6)), "",
                *(self.operation() for _ in range(6)), ""]


def encoded(text):
    return text.encode(errors="surrogateescape")


def through_pipe(release, member, lines):
    run(release.etcdctl, f"--endpoints={member.address}", "txn", input=encoded("\n".join(lines) + "\n"), text=False)


def on_terminal(member, keys):
    editor = member.sandbox.terminal(OURS.etcdctl, f"--endpoints={member.address}", "txn", "-i", INPUTRC="/dev/null")
    editor.wait("Ctrl-C cancels")
    editor.send(*map(encoded, keys))
    assert editor.ended() == 0


def logged(member):
    entries = map(json.loads, run(OURS.etcdutl, "log", member.data, "--values", "-w", "json").stdout.splitlines())
    return [entry["request"] for entry in entries if entry["kind"] == "txn"]


def assert_all_send_the_same(member, lines, etcd=ETCD35, story=""):
    before = len(logged(member))
    through_pipe(etcd, member, lines)
    through_pipe(OURS, member, lines)
    on_terminal(member, [line + ENTER for line in lines])
    on_terminal(member, [paste("\n".join(lines) + "\n"), ENTER])
    by_etcd, *by_ours = logged(member)[before:]
    for way, sent in zip(["piped", "typed", "pasted"], by_ours, strict=True):
        for part in by_etcd.keys() | sent.keys():
            assert sent.get(part) == by_etcd.get(part), f"{way} {story} {lines}"


@pytest.mark.parametrize("etcd, quotes", [pytest.param(ETCD35, '"', id="3.5"), pytest.param(ETCD37, "\"'", id="3.7", marks=pytest.mark.soak)])
def test_drawn_lines_are_sent_as_by_etcd(member, etcd, quotes):
    """etcd 3.5 cuts a word in single quotes at a wrong place."""
    for seed in seeds(range(1, 9), share=1 / 2):
        assert_all_send_the_same(member, Writer(random.Random(seed), quotes).lines(), etcd, f"--seed={seed}")


@pytest.mark.quick
def test_lines_that_the_shell_reads_differently_are_sent_as_by_etcd(member):
    then = [r"put a \\server\share", "put b C:\\", "put c {", "put d [1,", 'put "e""f"', "put # g", "get h #", "get i //",
            'put {"j": 1}', "put k\\ l", "put m \u201cn\u201d", "put o p\u00a0", "put q $HOME", "get r \u2014prefix"]
    assert_all_send_the_same(member, ["", *then, "", ""])


def test_a_comment_does_not_change_the_words_before_it(member):
    assert_all_send_the_same(member, [r'value("\\a") != "" # one', "", r"put a \\server\share # two", r"put b \; // three", "", ""])


def test_a_vertical_tab_does_not_end_a_word(member):
    through_pipe(OURS, member, ["", "put a b\vc", "", ""])
    assert member.client.get(b"a").kvs[0].value == b"b\vc"


def test_a_value_of_several_lines_may_follow_a_line_that_looks_open(member):
    lines = ["", "put a C:\\", "put b 'x", "y'", "put c {", "put d {", '"n": 1', "}", "", ""]
    on_terminal(member, [line + ENTER for line in lines])
    assert [kv.value for kv in member.client.everything().kvs] == [b"C:\\", b"x\ny", b"{", b'{\n"n": 1\n}']


def test_a_suspicious_line_gets_a_warning(member):
    editor = member.sandbox.terminal(OURS.etcdctl, f"--endpoints={member.address}", "txn", "-i", INPUTRC="/dev/null")
    editor.wait("Ctrl-C cancels")
    editor.send(ENTER, "get a #", ENTER).wait("▲ as in etcd")
