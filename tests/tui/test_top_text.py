"""Text is UTF-8 and the keys work, in etcdtop and in the shell, whatever locales and terminals the host knows."""
import pytest
from harness.programs import OURS, PORTABLE, need_root
from harness.terminal import BACKSPACE, CLEAR, ENTER, F1, F10, LEFT, like, paste

LOCALES = {"none": {}, "POSIX": {"LC_ALL": "POSIX"}, "missing": {"LANG": "xx_XX.UTF-8"}, "Latin-1": {"LANG": "de_DE.ISO-8859-1"}}
HIDE_DESCRIPTIONS = """for folder in /usr/lib/locale /lib/terminfo /usr/share/terminfo; do
    [ ! -d $folder ] || mount -t tmpfs none $folder; done; exec "$@" """
NOT_UTF8 = {"Latin-1": b"Z\xfcrich", "cut short": b"caf\xc3", "no start": b"5\xb0", "surrogate": b"\xed\xa0\x80",
            "pasted": b"\x1b[200~caf\xe9\x1b[201~"}
both_programs = pytest.mark.parametrize("program", ["etcdtop", "etcdctl"])


@pytest.fixture
def command_line(sandbox, server):
    """Starts a program, ready for a command to be typed. bare: the portable one, on a host with no locale and no terminfo at all."""
    def start(program, *arguments, bare=False, **variables):
        if bare:
            need_root("mount")
        before = ("unshare", "--mount", "sh", "-ec", HIDE_DESCRIPTIONS, "sh") if bare else ()
        folder = (PORTABLE if bare else OURS).folder
        started = sandbox.terminal(*before, folder / program, f"--endpoints={server.address}", *arguments, width=120,
                                   **{"LC_ALL": None, "LC_CTYPE": None, "LANG": None, "INPUTRC": "/dev/null", **variables})
        started.wait("leader" if program == "etcdtop" else ">")
        return started.send(":") if program == "etcdtop" else started
    return start


def stored(terminal, server, key):
    return terminal.until(f"{key} is stored", lambda: server.client.get(key.encode()).kvs)[0].value.decode()


@both_programs
@pytest.mark.parametrize(("locale", "bare"), [*((name, False) for name in LOCALES), ("POSIX", True), ("missing", True)])
def test_text_is_edited_shown_and_stored_as_utf8(command_line, server, program, locale, bare):
    terminal = command_line(program, bare=bare, **LOCALES[locale])
    terminal.send("put /配置/ ", paste("Zürich-"), "Sd", "語", BACKSPACE, LEFT, b"\xc3")
    terminal.pump(0.1)  # a slow line parts the bytes of the ü
    terminal.send(b"\xbc").wait("put /配置/ Zürich-Süd")
    screen = terminal.screen
    terminal.until("the cursor is on the d", lambda: terminal.screen.buffer[screen.cursor.y][screen.cursor.x].data == "d")
    assert stored(terminal.send(ENTER), server, "/配置/") == "Zürich-Süd"


@both_programs
@pytest.mark.parametrize("kind", NOT_UTF8)
def test_a_line_with_bytes_that_are_not_utf8_is_refused(command_line, server, program, kind):
    terminal = command_line(program, LANG="C.UTF-8")
    terminal.send("put wrong x", NOT_UTF8[kind], ENTER).wait("is not UTF-8")
    terminal.send(CLEAR, "put right é", ENTER)
    assert stored(terminal, server, "right") == "é"
    assert server.client.get(b"wrong").count == 0


@both_programs
def test_a_transaction_with_bytes_that_are_not_utf8_is_refused(command_line, program):
    terminal = command_line(program, LANG="C.UTF-8")
    terminal.send("txn -i", ENTER).wait(like("if all of these hold|compares"))
    terminal.send(ENTER, "put wrong ", NOT_UTF8["Latin-1"], ENTER).wait("is not UTF-8")


def test_the_option_ascii_keeps_all_output_ascii(command_line, server):
    top = command_line("etcdtop", "--ascii")
    top.send("put city Zürich").wait("Z?rich")
    assert stored(top.send(ENTER), server, "city") == "Zürich"
    assert top.raw.isascii()


@pytest.mark.parametrize(("name", "bare"), [("xterm-of-next-year", False), ("xterm-of-next-year", True), ("", True), (None, False)])
def test_a_terminal_without_a_description_has_keys_and_colours(command_line, name, bare):
    top = command_line("etcdtop", bare=bare, TERM=name)
    top.send(BACKSPACE, F1).wait("help", absent="findings")
    assert b"\x1b[38;5;" in top.raw and b"\x1b[?2004h" in top.raw
    assert top.send(F10).ended() == 0


@pytest.mark.parametrize("name", ["xterm-of-next-year", None])
def test_the_shell_marks_pastes_on_a_terminal_without_a_description(command_line, name):
    assert b"\x1b[?2004h" in command_line("etcdctl", bare=True, TERM=name).raw
