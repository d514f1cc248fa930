"""The tests of etcdtop keep their data in memory: on a busy disk, etcdtop would rightly not call a member healthy."""
import pytest
from harness.programs import OURS
from harness.sandbox import Sandbox


@pytest.fixture
def sandbox():
    with Sandbox(in_memory=True) as made:
        yield made


@pytest.fixture(scope="module")
def shared_member():
    with Sandbox(in_memory=True) as made:
        yield made.member().start()


@pytest.fixture
def etcdtop(request, sandbox):
    """Starts etcdtop, by default on `server`. Its settings last as long as the test."""
    def start(*arguments, on=None, **settings):
        return sandbox.terminal(OURS.etcdtop, "--endpoints", on or request.getfixturevalue("server").address, *arguments,
                                XDG_CONFIG_HOME=sandbox.folder, **{"EDITOR": None, "VISUAL": None, **settings})
    return start


@pytest.fixture
def top(etcdtop):
    """Shows the overview of `server`."""
    started = etcdtop()
    started.wait("● HEALTHY")
    return started


@pytest.fixture
def dead(sandbox):
    """An address where nothing listens."""
    return f"127.0.0.1:{sandbox.port()}"


@pytest.fixture
def lab(terminal):
    """Starts the laboratory."""
    def start(*arguments, **settings):
        started = terminal(OURS.etcdtop, "lab", *arguments, **settings)
        started.wait("q quit")
        return started
    return start
