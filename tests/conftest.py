"""The fixtures and the tiers of the tests that start processes. harness/__init__.py tells what else there is."""
import faulthandler
import os
import sys
import threading

import pytest
from harness import options, ports
from harness.certificates import Certificates
from harness.dns import Dns
from harness.programs import BUILD, OURS, SANITIZED, Release, need_root, run
from harness.sandbox import Sandbox
from tiers import capacity, environment


@pytest.fixture
def sandbox():
    """Makes members, clusters, networks and terminals of any kind."""
    with Sandbox() as made:
        yield made


@pytest.fixture(scope="module")
def module_sandbox():
    """For what the tests of a file share. Each of them must still pass alone."""
    with Sandbox() as made:
        yield made


@pytest.fixture
def member(sandbox):
    """One of ours, serving."""
    return sandbox.member().start()


@pytest.fixture
def server(shared_member):
    """The shared_member of a folder's conftest.py, without keys and leases. A test that changes anything else takes a `member`."""
    for lease in shared_member.client.leases():
        failure = shared_member.client.later("revoke_", ID=lease).exception()
        assert failure is None or failure.code().name == "NOT_FOUND"  # it may have expired since it was listed
    shared_member.client.delete(b"\0", range_end=b"\0")
    return shared_member


@pytest.fixture
def cluster(sandbox):
    """Three of ours, serving."""
    return sandbox.cluster().start()


@pytest.fixture
def terminal(sandbox):
    """terminal(program, *arguments) starts a program on a pseudo-terminal."""
    return sandbox.terminal


@pytest.fixture
def dns(sandbox):
    need_root("serve the DNS")
    with Dns(sandbox) as server:
        if (done := run(*server.wrapper, "true", status=None)).returncode != 0:
            pytest.skip(f"no mount namespaces here: {done.stderr.strip()}")
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        yield server
        server.shutdown()


@pytest.fixture(scope="session")
def certificates(tmp_path_factory):
    """Shared by all tests: one that revokes or replaces certificates makes an Authority of its own."""
    return Certificates(tmp_path_factory.mktemp("certificates"))


def pytest_addoption(parser):
    parser.addoption("--soak", action="store_true", help="the long sizes, new seeds, and the tests that only the soak has")
    parser.addoption("--seed", type=int, help="the seed for generators; with --soak, the first")
    parser.addoption("--seconds", type=int, default=options.seconds, help="how long each generator runs with --soak")
    parser.addoption("--processors", type=int, help="GOMAXPROCS for all programs; by default it differs between test files")
    parser.addoption("--keep", action="store_true", help="keep the folders of the tests, etcd-test-* in /tmp and /dev/shm")
    parser.addoption("--write-docs", action="store_true", help="regenerate the table in doc/metrics.md")
    parser.addoption("--write-frames", action="store_true", help="write the key frames in tui/lab/ anew; read the diff afterwards")


def pytest_configure(config):
    environment.use_short_paths()
    for name in "soak", "seed", "seconds", "keep":
        setattr(options, name, config.getoption(name))


def pytest_xdist_auto_num_workers():
    """The tests mostly wait, so there are four workers for each processor."""
    return min(capacity.jobs(per_processor=4), ports.MOST_PROCESSES)


def pytest_xdist_setupnodes():
    """Each worker starts from the user's environment, as this process did."""
    os.environ.update(environment.USER_VARIABLES)


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item):
    OURS.folder = SANITIZED if item.get_closest_marker("hostile") else BUILD
    os.environ["GOMAXPROCS"] = str(item.config.getoption("processors") or environment.processors_for(item.path))


def _releases(value):
    if isinstance(value, (list, tuple)):
        return [release for one in value for release in _releases(one)]
    return [value] if isinstance(value, Release) else []


def pytest_make_parametrize_id(val):
    return "+".join(map(repr, _releases(val))) or None


def _is_for_soak(item):
    parameters = list(item.callspec.params.values()) if hasattr(item, "callspec") else []
    return item.get_closest_marker("soak") or not all(release.in_check for release in _releases(parameters))


def pytest_collection_modifyitems(config, items):
    if options.soak:
        for item in items:
            item.add_marker(pytest.mark.timeout(options.seconds + 2 * 3600))
        return
    config.hook.pytest_deselected(items=list(filter(_is_for_soak, items)))
    items[:] = [item for item in items if not _is_for_soak(item)]
    items.sort(key=lambda item: not item.get_closest_marker("long"))


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport():
    """Adds the ends of the logs to a failure."""
    report = (yield).get_result()
    for made in Sandbox.open if report.failed else ():
        made.failed = True
        report.sections.append((f"logs, with GOMAXPROCS={os.environ['GOMAXPROCS']}", made.logs()))


def pytest_timeout_set_timer(settings):
    """The timeout cannot interrupt C code, so a minute later the process ends."""
    faulthandler.dump_traceback_later(settings.timeout + 60, exit=True, file=sys.__stderr__)


def pytest_timeout_cancel_timer():
    faulthandler.cancel_dump_traceback_later()
