"""Walks every view, row and action of etcdtop. walker.c says what is checked. WALK_VIEW=leases walks only that view."""
import os
import re
import threading

import pytest
from harness import users
from harness.options import scale
from harness.programs import ETCD35, OURS, built, run
from harness.waiting import wait_for

LONG = "/app/services/checkout-europe-west/instances/"
KEYS = {"/app/color": "blue", LONG + "10.0.2.2:8080": '{"weight": 5}', LONG + "10.0.2.3:8080": "{}",
        "/secret/plan": "x", "plain": "text"}
WITHOUT_ROWS = {"text", "transaction", "member", "client", "checks", "log", "timeline"}  # pages, and what needs a host or an incident
EXPIRING = {
    "triage",  # notes come and go on a busy machine
    "slow",  # the walk's own requests displace the logged ones
    "clients (child)",  # a connection is listed only while its load stands out, and the walk's own load varies
}
VIEW_LIMIT = 300  # seconds for one view. The whole walk takes many minutes, and more with each new view.
USUAL_WALKS = [(OURS, "root", 80, 24), (OURS, "alice", 120, 36), (ETCD35, "root", 120, 36)]
ALL_WALKS = [(release, user, *size) for release in (OURS, ETCD35) for user in ("root", "alice") for size in ((80, 24), (120, 36))]


def furnish(sandbox, cluster, release):
    """Gives every list some rows: keys with a history, leases, a lock with a waiter, a watch, users, a rule and a finding."""
    root = users.enable(cluster[0], "pw")
    root.add_role("app", (users.READWRITE, b"/app/", b"/app0"), (users.READ, b"plain", b""))
    root.add_user("alice", "pw", "app")
    as_root = (OURS.etcdctl, f"--endpoints={cluster[0].endpoint}", "--user=root:pw")
    lease = run(*as_root, "lease", "grant", 3600).stdout.split()[1]
    run(*as_root, "lease", "grant", 7200)
    for key, value in KEYS.items():
        run(*as_root, "put", key, "first")
        run(*as_root, "put", key, value, *([f"--lease={lease}"] if key.startswith(LONG) else []))
    root.put(b"/app/gone", b"soon")
    run(*as_root, "del", "/app/gone")

    wait_for("a learner is added", lambda: run(*as_root, "member", "add", "late", "--learner", f"--peer-urls=http://127.0.0.1:{sandbox.port()}",
                                              status=None).returncode == 0)
    if release is OURS:
        run(*as_root, "rule", "throttle", "user:reports", "--requests=100")

    for _ in range(2):
        sandbox.spawn(*as_root, "lock", "/app/locks/billing", "--ttl=600")
    sandbox.spawn(*as_root, "watch", "--prefix", "/app/")
    wait_for("one waits for the lock", lambda: run(*as_root, "get", "--prefix", "--keys-only", "/app/locks/").stdout.count("billing") == 2)
    return root


@pytest.fixture
def furnished(sandbox, release):
    every_request_is_slow = ["--warning-unary-request-duration=1us"] if release is OURS else []
    cluster = sandbox.cluster([release] * 3, "--bcrypt-cost=4", "--auth-token-ttl=3600", *every_request_is_slow).start()
    root, ended = furnish(sandbox, cluster, release), threading.Event()

    def keep_writing():
        while not ended.wait(2):
            root.put(b"/app/color", b"green")
    writer = threading.Thread(target=keep_writing)
    writer.start()
    yield cluster
    ended.set()
    writer.join()


def wait_until_walked(walker, report):
    """Fails if the walk stops making progress. The report grows with each view."""
    def has_ended():
        return not walker.read(0.2) and not walker.child.isalive()

    report.touch()
    while not has_ended():
        size = report.stat().st_size
        wait_for("the next view is done", lambda size=size: has_ended() or report.stat().st_size > size, VIEW_LIMIT, pause=0)


@pytest.mark.long
@pytest.mark.timeout(3600)
@pytest.mark.parametrize("release, user, width, height", scale(USUAL_WALKS, in_soak=ALL_WALKS))
def test_every_view_row_and_action(sandbox, furnished, release, user, width, height):
    report = sandbox.path("report")
    walker = sandbox.terminal(built("tests/tui/walker"), f"--endpoints={furnished[0].endpoint}", f"--user={user}:pw", "--interval=100ms",
                              width=width, height=height, XDG_CONFIG_HOME=sandbox.folder, WALK_REPORT=report)
    wait_until_walked(walker, report)
    text = report.read_text()
    assert "fault in " not in text, text
    assert set(re.findall(r"^expired in (.+?):", text, re.M)) <= EXPIRING, text
    assert walker.ended() == 0, text

    rows = {name: int(count) for name, count in re.findall(r"^visited (.+), (\d+) rows$", text, re.M)}
    if "WALK_VIEW" in os.environ:
        return
    assert rows["members"] == 4 and rows["keys"] > 0 and rows["leases"] == 4, text
    assert {"members", "database", "leases"} <= set(re.findall(r"^marked 2 in (.+)$", text, re.M)), text
    if release is OURS and user == "root":
        assert "\nmissed " not in text and {name for name, count in rows.items() if count == 0} <= WITHOUT_ROWS, text
