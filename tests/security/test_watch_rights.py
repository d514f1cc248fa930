"""An open watch is judged by its user's present rights, at a member and through `etcd grpc-proxy`."""
import base64
import json

import pytest
from harness.client import grpc, refusal, rpc
from harness.users import READ, READWRITE, User, as_user, enable
from harness.waiting import LIMIT, wait_for

pytestmark = pytest.mark.quick
UNAVAILABLE = grpc.StatusCode.UNAVAILABLE


@pytest.fixture(scope="module")
def root(module_sandbox):
    return enable(module_sandbox.member("--bcrypt-cost=4", "--auth-token-ttl=3600").start())


@pytest.fixture(scope="module", params=["member", "proxy"])
def server(request, module_sandbox, root):
    return root.member if request.param == "member" else module_sandbox.proxy([root.member.endpoint]).start()


@pytest.fixture
def name(root, request):
    """Of a new user and its role, which may use the keys from "k" to "l"."""
    name = request.node.name
    root.add_role(name, (READWRITE, b"k", b"l"))
    root.add_user(name, "pw", name)
    return name


def watch(sandbox, server, metadata):
    """Watches the key "k"."""
    request = rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=b"k"))
    stream = server.connect(metadata=metadata).watch(iter([request]), timeout=LIMIT)
    sandbox.defer(stream.cancel)
    assert not next(stream).canceled
    return stream


LOSSES = {
    "user-deleted": lambda name: ("Auth/UserDelete", {1: name}),
    "role-deleted": lambda name: ("Auth/RoleDelete", {1: name}),
    "role-revoked": lambda name: ("Auth/UserRevokeRole", {1: name, 2: name}),
    "write-only": lambda name: ("Auth/RoleGrantPermission", {1: name, 2: {1: 1, 2: b"k", 3: b"l"}}),
}


@pytest.mark.parametrize("loss", LOSSES)
def test_only_the_stream_of_the_user_who_lost_the_right_ends(sandbox, root, server, name, loss):
    other = watch(sandbox, server, root.metadata)
    stream = watch(sandbox, server, as_user(root.member, name, "pw").metadata)
    root.put(b"k", b"before")
    assert [next(one).events[0].kv.value for one in (stream, other)] == [b"before"] * 2
    root.must(*LOSSES[loss](name))
    root.put(b"k", b"after")
    assert refusal(next, stream).code() == UNAVAILABLE
    assert next(other).events[0].kv.value == b"after"


def test_a_watch_outlives_its_token_and_other_rights(sandbox, root, server, name):
    stream = watch(sandbox, server, as_user(root.member, name, "pw").metadata)
    root.must("Auth/UserChangePassword", {1: name, 2: "other"})
    root.must("Auth/RoleGrantPermission", {1: name, 2: {1: READ, 2: b"k"}})
    root.must("Auth/RoleRevokePermission", {1: name, 2: b"k", 3: b"l"})
    root.put(b"k", b"after")
    assert next(stream).events[0].kv.value == b"after"


@pytest.mark.parametrize("path, field", [("watch", None), ("election/observe", "name")])
def test_streams_of_the_gateway_end(root, name, path, field):
    key = base64.b64encode(b"k").decode()
    body = {field: key} if field else {"create_request": {"key": key}}
    root.put(b"k/1", b"leader")
    token = dict(as_user(root.member, name, "pw").metadata)["token"]
    with root.member.http_stream(f"/v3/{path}", body, {"Authorization": token}) as stream:
        assert "result" in json.loads(stream.readline())
        root.put(b"k/1", b"leader")
        if field:
            assert "result" in json.loads(stream.readline())  # so its watch exists
        root.must("Auth/UserDelete", {1: name})
        assert "has lost a permission" in stream.readline().decode()


def test_a_quiet_watch_misses_nothing_across_a_compaction_and_auth_enable(sandbox):
    member = sandbox.member("--bcrypt-cost=4").start()
    User(member).add_user("root", "rootpw", "root")
    watcher = sandbox.spawn(*member.ctl_command("--user=root:rootpw", "watch", "k"))
    wait_for("it watches", lambda: member.metric("etcd_debugging_mvcc_watcher_total") == 1)
    revisions = [member.client.put(b"other", b"").header.revision for _ in range(3)]
    member.ctl("compaction", str(revisions[-1]))
    User(member).must("Auth/AuthEnable")
    as_user(member, "root", "rootpw").put(b"k", b"after")
    watcher.wait_for_log("PUT\nk\nafter\n")
