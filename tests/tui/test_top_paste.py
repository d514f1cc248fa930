"""Text that is pasted into the dashboard is text: it presses no keys and confirms nothing."""
import random
import re

import pytest
from harness.terminal import CLEAR, ENTER, ESCAPE, like, paste


@pytest.mark.quick
def test_a_pasted_command_waits_for_enter(top, server):
    top.send(paste(":put /a 1\r:put /b 2\r")).wait("not pasted: the text has several lines")
    top.send(paste(":put /c 名\r")).wait(like("^:put /c 名"), absent="not pasted")
    top.send(paste("x" * 65536)).wait("limited to 64 KiB")
    top.send("!", ENTER).wait("OK")
    assert [server.client.get(key).count for key in (b"/a", b"/b")] == [0, 0]
    assert server.client.get(b"/c").kvs[0].value == "名!".encode()
    assert top.send("q").ended() == 0
    assert re.findall(rb"\x1b\[\?2004(.)", top.raw) == [b"h", b"l"]


def test_a_value_of_several_lines_is_pasted_whole(top, server):
    value = 'hosts:\n  - "a\\b"\n\nname: 名\n'
    top.send("3", "a", "/new.yaml", ENTER).wait("starts a new line")
    top.send("x", paste(value)).wait("Ctrl-U clears it")
    top.send(CLEAR, paste(value.replace("\n", "\r")), ENTER).wait("added /new.yaml")
    assert server.client.get(b"/new.yaml").kvs[0].value == value.encode()


def test_a_pasted_value_is_stored_byte_for_byte(top, server):
    draw = random.Random(1)
    pieces = ["\t", "\t", " ", "\n", "\x01", "\x0c", "\x1b[31m", "\u00a0", "e\u0301", "名", "$HOME", "\\", '"', "'", "#", ";", "~"]
    top.send("3")
    for number in range(12):
        value = "<" + "".join(draw.choices(pieces, k=6)) + ">"
        if number % 2:
            top.send("a", f"/{number}", ENTER)
        else:
            top.send(f":put /{number}", ENTER).wait(like("^[Vv]alue"))
        top.send(paste(value), ENTER).wait("Z undoes it")
        assert server.client.get(b"/%d" % number).kvs[0].value == value.encode()


def test_a_paste_confirms_nothing(top, server):
    server.client.fill((key, b"x") for key in (b"a/1", b"a/2", b"b"))
    top.send("3").wait("2 keys with this prefix")
    top.send("x").wait("Type 2 to confirm:")
    top.send(paste("2\r"), ENTER).wait("not done: the number was 2")
    top.send("G", "x").wait("delete b?", "[y/N]")
    top.send(paste("yes\r"), ESCAPE).wait("not done", absent="[y/N]")
    assert [server.client.get(key).count for key in (b"a/1", b"a/2", b"b")] == [1, 1, 1]


def test_a_pasted_filter_applies_at_once(top, server):
    server.client.fill([(b"/apple", b"x"), (b"/pear", b"x")])
    top.send(":get --prefix /", ENTER).wait("/apple", "/pear")
    top.send("/", paste("pear\r")).wait(like(r"^/pear\s*\Z"), absent="/apple")


def test_a_pasted_transaction_fills_the_form_and_is_not_sent(top, server):
    top.send(":txn -i", ENTER).wait("if all of these hold")
    top.send(paste('mod("k") = "0"\r\rput k new\r\rget k\r\r\r\rq\r')).wait('nothing was pasted: at "q"')
    top.send(paste('mod("k") = "0"\r\rput k new\r\rget k\r\r\r\r')).wait("● can be sent")
    assert server.client.get(b"k").count == 0
    top.send("\x18").wait("SUCCESS")
    assert server.client.get(b"k").kvs[0].value == b"new"


def test_a_transaction_pasted_without_marks_is_not_sent_by_a_surplus_blank_line(top, server):
    top.send(":txn -i", ENTER).wait("if all of these hold")
    top.send("\rput k new\r\r\r\r").wait("Enter sends it", "new key")
    assert server.client.get(b"k").count == 0
    top.send(ENTER).wait("SUCCESS")


def test_a_password_may_be_pasted(etcdtop, sandbox):
    top = etcdtop(on=sandbox.member("--bcrypt-cost=4").start().address)
    top.wait("HEALTHY")
    top.send(":user add bob", ENTER).wait(like(r"Password of bob:.*\Z"))
    top.send(paste(":secret\r"), ENTER).wait(like(r"again for confirmation:.*\Z"))
    top.send(":secret", ENTER).wait("User bob created")
    assert b"secret" not in top.raw
