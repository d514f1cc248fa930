"""One ordinary typo in a right script, paste or file to import changes nothing, or only keys that the text plainly names."""
import json
import random
import re
import time

import pytest
from harness.options import each_seed, scale

START = {f"/{folder}/{name}".encode(): b"old" for folder in ("app", "db", "web") for name in "abc"}
START |= {b"a": b"old", b"k": b"old", b"p": b"old", b"z": b"old", "\u00e9".encode(): b"old"}
TYPOGRAPHIC = [("--", "\u2014"), ("--", "\u2013"), ("--", "\u2013-"), ("-", "\u2212"), ('"', "\u201c"), ("'", "\u2019"), (" ", "\u00a0")]


def contents(server):
    return {kv.key: kv.value for kv in server.client.everything().kvs}


def reset(server):
    server.client.delete(b"\0", range_end=b"\0")
    server.client.fill(START.items())


def right_script(chance):
    """Each key is named once. The branches of transaction N put /then/N and /else/N."""
    keys = [key.decode() for key in START if key.startswith((b"/app", b"/db"))]
    chance.shuffle(keys)
    text = ""
    for number in range(4):
        key, compared = keys.pop(), f'value("k") = "{chance.choice(["old", "other"])}"'
        text += chance.choice([
            f"put {key} new\n", f'put {key} "two words"\n', f"put {key} 'two\nlines'\n", f"del {key}\n", f"del {key}   # it's old\n",
            "del /web/ --prefix\n", "del --prefix /web/\n", f"# a comment\nget {key} && put {key} seen\n", f"mv {key} /new/{number}\n",
            f"txn\n{compared}\n\nput /then/{number} 1\n\nput /else/{number} 1\n\n# next\n",
            f"txn if {compared} then put /then/{number} 1; del {key} else put /else/{number} 1 end\n",
            f"txn if {compared}\nthen\n  put /then/{number} 1\n\nelse\n  del /web/ --prefix\n  put /else/{number} 1\nend\n",
        ])
    return text


def with_typo(chance, text):
    lines = text.splitlines(keepends=True)
    at = chance.randrange(len(lines))
    line, kind = lines[at], chance.choice(["lost", "doubled", "cut", "end", "blank", "no blank", "typographic", "misspelled"])
    blanks = [i for i, one in enumerate(lines) if one == "\n"]
    if kind == "end":
        return text[:chance.randrange(1, len(text))]
    if kind == "no blank" and blanks:
        del lines[chance.choice(blanks)]
    elif kind == "typographic":
        old, new = chance.choice([pair for pair in TYPOGRAPHIC if pair[0] in text])
        place = chance.choice(list(re.finditer(old, text))).start()
        return text[:place] + new + text[place + len(old):]
    elif kind == "misspelled":
        word = chance.choice(list(re.finditer(r"(?<![/\w])(--prefix|put|del|txn|then|else|end|mv|get|key|value)\b", text)))
        place = chance.randrange(*word.span())
        wrong = chance.choice([text[:place] + text[place + 1:], text[:place] + text[place] + text[place:]])
        return chance.choice([wrong, text.replace("--", "", 1)]) if word[0] == "--prefix" else wrong
    else:
        lines[at] = {"doubled": line * 2, "cut": line[:chance.randrange(len(line))] + "\n", "blank": "\n" + line}.get(kind, "")
    return "".join(lines)


def check_script(text, after):
    words = set(re.split(r"[\s;]+", text))
    # The operations of a txn may be abbreviated.
    prefixes = [found[1] or found[2] for found in re.finditer(r"\bdel? (?:--prefix (\S+)|(\S+) --prefix)", text)]
    for key in (key.decode() for key in START.keys() | after.keys() if START.get(key) != after.get(key)):
        assert key in words or key.startswith(tuple(prefixes)), f"{key} was changed by:\n{text}"
    for number in range(4):
        # Without its `else`, the explicit form plainly has both operations in one branch.
        has_lost_else = re.search(rf"then\n  put /then/{number} 1\n\n+  del", text)
        both = {b"/then/%d" % number, b"/else/%d" % number} <= after.keys()
        assert has_lost_else or not both, f"both branches ran:\n{text}"


@each_seed(1)
def test_a_typo_in_a_file_changes_only_what_is_named(server, seed):
    chance, refused = random.Random(seed), 0
    count = scale(60, in_soak=250)
    for i in range(count):
        right = right_script(chance)
        if i % 10 == 0:
            reset(server)
            server.ctl("--dry-run", input=right)
        text = with_typo(chance, right)
        reset(server)
        done = server.ctl(*["--keep-going"][:i % 2], input=text, status=None)
        after = contents(server)
        check_script(text, after)
        if "None of it was run" in done.stderr:
            refused += 1
            assert after == START
            assert re.search(r"line \d+, column \d+: ", done.stderr)
    assert count // 5 < refused < count


@each_seed(2)
@pytest.mark.parametrize("marked", [True, False], ids=["marked", "unmarked"])
def test_a_typo_in_a_paste_changes_only_what_is_named(shell, server, seed, marked):
    """Every question gets a yes, so that they hide nothing."""
    chance = random.Random(seed + marked)
    for i in range(scale(30 if marked else 8, in_soak=40)):
        # The shell echoes the commands of a paste only if there are several, and the typo may leave a mere comment.
        text = "\\set begun 1\n" + with_typo(chance, right_script(chance)).rstrip(" ") + f"\n\\set done {i}\n"
        reset(server)
        shell.send(f"\x1b[200~{text}\x1b[201~\r" if marked else text.replace("\n", "\r"))
        while True:
            shell.expect(r"\[y/N\] |None of it was run|the rest was not run|Ctrl-C discards it all|> \\set done \d+\r\n(?!\r*\n)")
            if shell.match[0] != "[y/N] ":
                break
            shell.enter("y")
        if shell.match[0] == "Ctrl-C discards it all":
            shell.expect("> ")
            shell.interrupt()
        else:
            shell.prompt()
        check_script(text, contents(server))


@each_seed(3)
def test_a_typo_in_a_file_to_import_puts_no_value_that_is_not_in_it(server, seed):
    wanted = {b"/app/a": b"#ff0000", b"/app/b": b"two\nlines\n", b"/db/a": b"it's \"so\" - 1", b"/db/b": b"", b"k": b"\xff\x00"}
    server.client.fill(wanted.items())
    lines, got = server.ctl("export").stdout, server.ctl("get", "--prefix", "", "-w", "json").stdout
    rights = [lines, "".join(json.dumps(json.loads(line), indent=2) + "\n" for line in lines.splitlines()),
              server.ctl("export", "--format=yaml").stdout, json.dumps(json.loads(got), indent=2) + "\n"]
    chance, refused = random.Random(seed), 0
    for i in range(scale(80, in_soak=250)):
        right = rights[i % len(rights)]
        text = right if i < len(rights) else with_typo(chance, right)
        reset(server)
        done = server.ctl("import", "-", *["--encoding=base64"] * (right is rights[-1]), input=text, status=None)
        changed = {key: value for key, value in contents(server).items() if START.get(key) != value}
        assert done.returncode == 0 or (done.returncode == 3 and not changed and re.search(r"line \d+", done.stderr)), text
        assert text != right or changed == wanted
        refused += done.returncode != 0
        for key, value in changed.items():
            if wanted.get(key) == value:
                continue
            # A typo within a text gives another text. It must stand in the file, and the file must be whole.
            assert not right.startswith(text), text
            folded = re.sub(r"\n +", " ", text)  # as YAML reads a block that has lost its |
            is_named = key.decode() in text and all(json.dumps(line, ensure_ascii=False)[1:-1] in folded for line in value.decode().splitlines())
            assert is_named or (value == b"" and "kvs" in text), f"{key} became {value} by:\n{text}"
    assert refused > 20


def test_an_empty_prefix_on_a_terminal_leaves_time_to_interrupt(server, terminal):
    server.client.put(b"/key", b"1")
    command = server.ctl_command("del", "--prefix", "")
    began, doubted = time.monotonic(), terminal(*command)
    doubted.wait("ALL keys")
    assert doubted.ended() == 0
    assert time.monotonic() - began >= 2
    assert server.client.everything().count == 0
    meant = terminal(*command, "--range")
    assert meant.ended() == 0
    assert "Warning" not in meant.text()
    assert server.ctl("del", "--prefix", "").stderr == ""
