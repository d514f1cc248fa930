"""Commands of the shell that ask or let the user edit: deletions, values and transactions."""
import re
from pathlib import Path

import pytest


@pytest.mark.quick
def test_deleting_a_range_asks_first(shell, server):
    shell.run("put d1 x; put d2 x")
    for answer, outcome, left in ("n", "not done\n", 2), ("y", "2\n", 0):
        shell.enter("del d --prefix").expect(r'Delete 2 keys beginning with "d"\? \[y/N\] ')
        assert shell.run(answer) == outcome
        assert server.client.everything().count == left
    # One key or none needs no confirmation.
    assert shell.run("del d1") == "0\n"
    assert shell.run("del d --prefix") == "0\n"


def test_a_transaction_asks_before_it_deletes_a_range(shell, server):
    shell.run("put /d/1 x")
    assert "del --prefix deletes those" in shell.run("del /d/")
    shell.enter("txn if version(a) > 0 then get a else del --prefix /d/ end")
    shell.expect(r'Delete 1 key beginning with "/d/" if the comparisons fail\? \[y/N\] ')
    assert shell.run("n") == "not done\n"
    assert server.client.everything().count == 1


@pytest.mark.quick
def test_a_transaction_is_checked_shown_and_sent(shell):
    shell.run("put flag old")
    shell.enter("txn -i").expect("compares:")
    shell.enter('value("flag") = "{"rps":500}"').expect(r'✖ unexpected text after the value: use \\" inside quotes')
    shell.enter('value("flag") = "old"', "").expect("success requests")
    shell.enter("putt flag new").expect("✖ invalid txn request: putt flag new")
    shell.enter("put flag new", "").expect("failure requests")
    shell.enter("get flag", "")
    shell.expect(r'1  if    value\("flag"\) = "old"\r\n  2  then  put flag \(3 bytes\)\r\n  3  else  get flag\r\n')
    shell.expect(r"send\? \[y/n/e")
    assert "SUCCESS" in shell.run("y")
    assert shell.run("get flag") == "flag\nnew\n"


def test_a_transaction_is_checked_as_the_server_would_and_edited_after_a_failure(shell):
    shell.enter("txn", "").expect("success requests")
    shell.enter("put a 1", "put a 2").expect("✖ another line above changes this key already")
    shell.enter("put b two words").expect("✖ put takes one key and one value")
    shell.enter("put b --lease=1234 2", "").expect("failure requests")
    shell.enter("").expect("send")
    assert "requested lease not found" in shell.run("y")
    shell.enter("txn").expect("(?s)the transaction that failed.*send")
    shell.enter("2").expect("put b --lease=1234 2")
    shell.enter("\x01\x0bput b 2").expect("send")
    assert "SUCCESS" in shell.run("y")
    assert shell.run("get b") == "b\n2\n"


def test_a_transaction_can_be_edited_or_dropped(shell):
    shell.enter("txn").expect("compares:")
    shell.enter("").expect("success requests")
    shell.enter("put t 1", "").expect("failure requests")
    shell.enter("").expect(r"send\? ")
    shell.enter("e").expect("compares:")
    shell.enter("").expect("(?s)success requests.*put t 1")  # the earlier line is offered again
    shell.enter("2", "").expect("failure requests")
    shell.enter("").expect(r"(?s)put t \(2 bytes\).*send\? ")
    assert "not sent" in shell.run("n")
    assert shell.run("get t") == '(no key "t")\n'
