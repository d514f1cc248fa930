"""The permissions of every RPC, and the ways around them that etcd has published as advisories or fixes."""
import base64
import functools
import json
import queue
import random

import pytest
from harness.client import grpc, refusal, rpc
from harness.options import each_seed
from harness.programs import ETCD35, OURS
from harness.users import BAD_TOKEN, DENIED, OK, READ, READWRITE, USER_EMPTY, WRITE, User, as_user, everything
from permission_table import CALLS, DIFFERENT_IN_35, OBSERVE, SECRET, SECRET_LEASE, populate, put_op

pytestmark = pytest.mark.hostile

quick = pytest.mark.quick
BAD_TOKENS = {"wrong": ("token", "nonsense"), "unknown": ("token", "abcdefghijklmnop.3"), "empty": ("token", ""),
              "basic": ("authorization", "Basic cm9vdDpyb290cHc=")}


@pytest.fixture(scope="module")
def callers_at(module_sandbox):
    """callers_at(release): a connection of each kind of caller to one member."""
    @functools.cache
    def make(release):
        member = module_sandbox.member("--bcrypt-cost=4", "--auth-token-ttl=3600", release=release).start()
        root = populate(member)
        root.add_role("w-only", (WRITE, b"w", b""))
        root.add_user("wanda", "wandapw", "w-only")
        root.add_user("deleted", "deletedpw", "a-keys")
        root.must("KV/Put", {1: b"w", 2: SECRET})
        users = {name: as_user(member, name, f"{name}pw") for name in ("ann", "bob", "wanda", "deleted")}
        root.must("Auth/UserDelete", {1: "deleted"})
        return {"root": root, "nobody": User(member), **users,
                **{name: User(member, [pair]) for name, pair in BAD_TOKENS.items()}}
    return make


@pytest.fixture
def callers(callers_at):
    return callers_at(OURS)


def expected_answers(call):
    answers = {"nobody": call.nobody, "bob": call.bob, "ann": call.ann, **dict.fromkeys([*BAD_TOKENS, "deleted"], call.bad_token)}
    return {**answers, "root": call.root} if call.root else answers


def by_name(call):
    return call.name.replace(",", "").replace(" ", "-")


@quick
@pytest.mark.parametrize("call", CALLS, ids=by_name)
def test_each_caller_gets_its_answer_and_a_refusal_changes_and_reveals_nothing(callers, call):
    expected = expected_answers(call)
    refused = [who for who in expected if who != "root" and call.is_refusal(expected[who])]
    before = everything(callers["root"])
    answers = {who: call.by(callers[who]) for who in refused}
    assert not any(answer.data for answer in answers.values())
    assert everything(callers["root"]) == before
    answers |= {who: call.by(callers[who]) for who in expected if who not in refused}
    assert {who: answer.status for who, answer in answers.items()} == expected
    assert call.path != OBSERVE or answers["root"].data  # its refusal has the same status


@pytest.mark.parametrize("call", [call for call in CALLS if call.name not in DIFFERENT_IN_35], ids=by_name)
def test_etcd_gives_the_same_answers(callers_at, call):
    expected = expected_answers(call)
    assert {who: call.by(callers_at(ETCD35)[who]).status for who in expected} == expected


def assert_denied_without_effect(callers, who, path, request):
    before = everything(callers["root"])
    answer = callers[who].call(path, request)
    assert (answer.status, answer.data) == (DENIED, b"")
    assert everything(callers["root"]) == before


READS_IN_WRITES = {
    "put": ("KV/Put", {1: b"w", 2: b"x", 4: 1}),
    "delete": ("KV/DeleteRange", {1: b"w", 3: 1}),
    "txn-put": ("KV/Txn", {2: put_op(b"w"), 3: {2: {1: b"w", 4: 1}}}),
    "txn-delete": ("KV/Txn", {2: {3: {1: b"w", 3: 1}}}),
    "nested-put": ("KV/Txn", {2: {4: {2: {2: {1: b"w", 2: b"x", 4: 1}}}}}),
    "nested-delete": ("KV/Txn", {3: {4: {3: {3: {1: b"w", 3: 1}}}}}),
    "nested-range": ("KV/Txn", {2: {4: {2: {1: {1: b"w"}}}}}),
    "compare": ("KV/Txn", {1: {2: 3, 3: b"w", 7: SECRET}, 2: put_op(b"w")}),
    "nested-compare": ("KV/Txn", {2: {4: {1: {2: 3, 3: b"w", 7: SECRET}}}}),
    "compare-of-a-range": ("KV/Txn", {1: {2: 2, 3: b"v", 6: 0, 64: b"x"}, 2: put_op(b"w")}),
}


@quick
@pytest.mark.parametrize("way", READS_IN_WRITES)
def test_previous_values_and_comparisons_need_read_permission(callers, way):
    assert_denied_without_effect(callers, "wanda", *READS_IN_WRITES[way])
    assert callers["wanda"].put(b"w", SECRET).status == OK


LEASED = {1: b"a", 2: b"x", 3: SECRET_LEASE}


@quick
@pytest.mark.parametrize(("path", "fields"),
                         [("KV/Put", LEASED), ("KV/Txn", {2: {2: LEASED}}), ("KV/Txn", {3: {4: {2: {2: LEASED}}}})],
                         ids=["put", "txn", "nested"])
def test_a_lease_with_keys_of_others_takes_no_key(callers, path, fields):
    """Whoever can attach a key to a lease could also revoke it, and with it the keys of others."""
    assert_denied_without_effect(callers, "ann", path, fields)


@quick
def test_a_lease_with_own_keys_can_be_used(callers):
    ann = callers["ann"]
    lease, = ann.must("Lease/LeaseGrant", {1: 600}).fields[2]
    ann.must("KV/Put", {1: b"a/own", 3: lease})
    assert ann.must("Lease/LeaseTimeToLive", {1: lease, 2: 1}).fields[5] == [b"a/own"]
    ann.must("Lease/LeaseKeepAlive", {1: lease}, stream=True)
    ann.must("Lease/LeaseRevoke", {1: lease})


@quick
def test_a_watch_needs_permission_for_its_whole_range(callers):
    def reason(user, key, end=b""):
        fields = user.must("Watch/Watch", {1: {1: key, 2: end}}, stream=True).fields
        assert fields[3] == [1]  # created
        return fields.get(6, [b""])[0].decode()
    root, ann = callers["root"], callers["ann"]
    root.add_role("foo-only", (READ, b"foo", b""))
    root.add_user("fred", "fredpw", "foo-only")
    fred = as_user(root.member, "fred", "fredpw")
    for allowed in (fred, b"foo"), (ann, b"a", b"b"), (root, b"\0", b"\0"):
        assert reason(*allowed) == ""
    for denied in (fred, b"foo", b"\0"), (fred, b"foo", b"fop"), (fred, b""), (fred, b"", b"\0"), (ann, b"a", b"b\0"):
        assert reason(*denied) == "rpc error: code = PermissionDenied desc = etcdserver: permission denied"
    assert reason(callers["nobody"], b"a") == "rpc error: code = InvalidArgument desc = etcdserver: user name is empty"
    assert reason(callers["wrong"], b"a") == "rpc error: code = Unauthenticated desc = etcdserver: invalid auth token"


@quick
def test_after_a_permission_is_revoked_open_streams_end(callers, sandbox):
    root = callers["root"]
    root.add_role("stream", (READWRITE, b"s", b"t"))
    root.add_user("sue", "suepw", "stream")
    sue = root.member.connect(metadata=as_user(root.member, "sue", "suepw").metadata)
    lease = sue.grant(600).ID
    sue.put(b"s/leased", lease=lease)
    creations, renewals = queue.Queue(), queue.Queue()
    watch = sue.watch(iter(creations.get, None), timeout=60)
    keep_alive = rpc.LeaseStub(sue.channel).LeaseKeepAlive(iter(renewals.get, None), 60, sue.metadata)
    for end in watch.cancel, lambda: creations.put(None), lambda: renewals.put(None):
        sandbox.defer(end)
    creations.put(rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=b"s", range_end=b"t")))
    renewals.put(rpc.LeaseKeepAliveRequest(ID=lease))
    assert next(watch).created
    assert next(keep_alive).TTL == 600
    root.must("Auth/RoleRevokePermission", {1: "stream", 2: b"s", 3: b"t"})
    root.must("KV/Put", {1: b"s/1"})
    assert refusal(next, watch).code() == grpc.StatusCode.UNAVAILABLE
    renewals.put(rpc.LeaseKeepAliveRequest(ID=lease))
    for error in refusal(next, keep_alive), refusal(sue.get, b"s"):
        assert (error.code().value[0], error.details()) == DENIED


@quick
@pytest.mark.parametrize(("header", "value", "status", "error"), [
    ("X-Nothing", "{token}", 400, USER_EMPTY), ("Authorization", "nonsense", 401, BAD_TOKEN),
    ("Authorization", "", 401, BAD_TOKEN), ("Authorization", "{token}", 403, DENIED),
    ("Authorization", "Bearer {token}", 403, DENIED), ("Grpc-Metadata-Token", "{token}", 403, DENIED),
], ids=["none", "wrong", "empty", "plain", "bearer", "metadata"])
def test_the_json_gateway_acts_with_the_callers_token(callers, header, value, status, error):
    def post(path, body, headers=None):
        answer = callers["root"].member.http(path, body, headers)
        return answer.status, json.loads(answer.text)
    token = post("/v3/auth/authenticate", {"name": "ann", "password": "annpw"})[1]["token"]
    headers, refused = {header: value.format(token=token)}, (status, {"code": error[0], "message": error[1]})
    own, foreign = ({"key": base64.b64encode(key).decode()} for key in (b"a", b"b"))
    assert post("/v3/kv/range", foreign, headers) == refused
    assert post("/v3/kv/put", {**foreign, "value": "eA=="}, headers) == refused
    answer = post("/v3/kv/range", own, headers)
    assert (answer[0] == 200 and "kvs" in answer[1]) if error == DENIED else answer == refused


@pytest.mark.parametrize(("flags", "what"), [(["--from-key"], "range [, <open ended>"), (["--prefix"], "range [, <open ended>"),
                                             ([], "key ")], ids=["from-key", "prefix", "key"])
def test_etcdctl_repeats_an_empty_revoked_key_as_typed(callers, flags, what):
    """It is sent as a zero byte."""
    root = callers["root"]
    root.add_role("all")
    root.member.ctl("--user=root:rootpw", "role", "grant-permission", "all", "read", "", *flags)
    said = root.member.ctl("--user=root:rootpw", "role", "revoke-permission", "all", "", *flags).stdout
    root.must("Auth/RoleDelete", {1: "all"})
    assert said == f"Permission of {what} is revoked from role all\n"


@each_seed(1, 2)
def test_empty_ranges_are_permitted_as_by_etcd_whatever_the_permissions(callers_at, seed):
    """There the answer depends on the shape of a tree of the permissions. All members of a cluster must give the same."""
    generator, letters = random.Random(seed), [bytes([letter]) for letter in b"ABCDEFGHIJKLMNOPQRSTUVWXYZ"]
    roles = [[(READ, letters[at], letters[at + generator.randint(1, 2)]) for at in generator.sample(range(24), 3)] for _ in range(4)]
    ranges = [(key, end) for key in letters for end in letters if end <= key]
    answers = []
    for root in callers_at(OURS)["root"], callers_at(ETCD35)["root"]:
        for number, permissions in enumerate(roles):
            root.add_role(f"tree{seed}-{number}", *permissions)
        root.add_user(f"tree{seed}", "pw", *(f"tree{seed}-{number}" for number in range(len(roles))))
        user = as_user(root.member, f"tree{seed}", "pw")
        answers.append({(key, end) for key, end in ranges if user.call("KV/Range", {1: key, 2: end}).status == OK})
    assert answers[0] == answers[1] and 0 < len(answers[0]) < len(ranges)
