"""Names, passwords and simple tokens on one member."""
import concurrent.futures
import json
import os

import pytest
from harness.client import rpc
from harness.programs import ETCD35, OURS
from harness.threads import threads_named
from harness.users import AUTH_FAILED, BAD_TOKEN, DENIED, OK, READ, User, as_user, enable
from harness.waiting import holds_for
from permission_table import CALLS, SECRET, populate

quick = pytest.mark.quick
FUTURE_TOKEN = "abcdefghijklmnop.999999"  # the number is that of the log entry that creates it


@pytest.fixture(scope="module")
def root(module_sandbox):
    return populate(module_sandbox.member("--bcrypt-cost=4", "--auth-token-ttl=3600").start())


@pytest.fixture(scope="module")
def login(root):
    """login(name, password) returns the status."""
    nobody = User(root.member)
    return lambda name, password: nobody.call("Auth/Authenticate", {1: name, 2: password}).status


@quick
def test_a_user_without_a_password_neither_logs_in_nor_gets_one(root, login):
    refused = (2, "auth: authentication failed, password was given for no password user")
    root.must("Auth/UserAdd", {1: "certified", 3: {1: 1}})
    assert login("certified", "") == login("certified", "x") == refused
    root.must("Auth/UserChangePassword", {1: "certified", 2: "x"})
    assert login("certified", "x") == refused


@quick
def test_a_password_has_at_most_72_bytes_and_all_of_them_count(root, login):
    assert root.call("Auth/UserAdd", {1: "long", 2: "x" * 73, 3: {}}).status == (2, "bcrypt: password length exceeds 72 bytes")
    root.add_user("long", "x" * 72)
    assert login("long", "x" * 72) == OK
    assert login("long", "x" * 71) == AUTH_FAILED


@quick
def test_an_empty_password_opens_until_it_is_changed_to_none(root, login):
    root.must("Auth/UserAdd", {1: "void", 3: {}})
    assert login("void", "") == OK
    root.must("Auth/UserChangePassword", {1: "void"})
    assert login("void", "") == AUTH_FAILED


@quick
def test_names_and_passwords_are_not_cut_at_a_zero_byte(root, login):
    root.add_user("empty", "")
    assert login("empty", b"\0x") == login(b"ann\0x", "annpw") == AUTH_FAILED
    assert "zero byte" in root.call("Auth/UserAdd", {1: "zero", 2: b"a\0b"}).status[1]


@quick
def test_a_new_password_ends_the_old_one_and_its_tokens(root, login):
    root.add_user("sue", "suepw")
    sue = as_user(root.member, "sue", "suepw")
    root.must("Auth/UserChangePassword", {1: "sue", 2: "other"})
    assert sue.get(b"s").status == BAD_TOKEN
    assert (login("sue", "suepw"), login("sue", "other")) == (AUTH_FAILED, OK)


@pytest.mark.parametrize("words", [["user", "add", "piped"], ["user", "add", "piped-once", "--interactive=false"], ["get", "k"]])
def test_a_piped_password_may_have_a_byte_order_mark_but_no_other_encoding(root, login, words):
    def pipe(encoding, status):
        return root.member.ctl(user, *words, input="rootpw\r\nrootpw\r\n".encode(encoding), text=False, status=status)

    adds = words[0] == "user"
    user = "--user=root:rootpw" if adds else "--user=root"
    for encoding in "utf-16", "utf-16-le":
        assert b"is not UTF-8" in pipe(encoding, 128).stderr
    pipe("utf-8-sig", 0)
    assert not adds or login(words[2], "rootpw") == OK


def test_an_unknown_name_costs_as_much_as_a_wrong_password(sandbox):
    """Or the time of a refusal would tell which names exist."""
    def cost(name):
        before = member.processor_time()
        for _ in range(5):
            assert nobody.login(name, "wrong").status == AUTH_FAILED
        return member.processor_time() - before
    member = sandbox.member("--bcrypt-cost=10").start()
    nobody = User(enable(member).member)
    assert cost("ghost") > cost("root") / 3


def test_simultaneous_logins_share_a_check_only_if_user_and_password_are_right(sandbox):
    """After a restart, the Go client logs in once for each call in flight."""
    def cost(logins):
        before = member.processor_time()
        calls = [log_in.future(rpc.AuthenticateRequest(name=name, password=password)) for name, password in logins]
        assert [call.exception() is None for call in calls] == [login == right for login in logins]
        return member.processor_time() - before
    member, right = sandbox.member("--bcrypt-cost=8").start(), ("root", "secret")
    member.ctl("user", "add", "ann:other")
    enable(member, "secret")
    log_in = member.connect().channel.unary_unary("/etcdserverpb.Auth/Authenticate", rpc.AuthenticateRequest.SerializeToString)
    wrong = [("root", "secreT"), ("root", "secre"), ("root", "secret1"), ("ann", "secret"), ("ghost", "secret")] * 2
    assert cost([right] * 300 + wrong) < 10 * cost(wrong)


@quick
def test_secrets_are_neither_logged_at_debug_level_nor_stored(sandbox):
    member = sandbox.member("--bcrypt-cost=4", "--log-level=debug").start()
    root = populate(member)
    for user in User(member), as_user(member, "ann", "annpw"), root:
        for call in CALLS:
            if call.root or user is not root:
                call.by(user)
    root.must("KV/Txn", {1: {2: 3, 3: b"b", 7: SECRET}, 2: {2: {1: b"b", 2: SECRET}}})
    root.add_user("sue", "suepw")
    root.must("Auth/UserChangePassword", {1: "sue", 2: "changedpw"})
    assert member.http("/v3/auth/authenticate", {"name": "sue", "password": "changedpw"}).status == 200
    member.stop()
    passwords = [b"annpw", b"rootpw", b"suepw", b"changedpw"]
    assert [secret for secret in (*passwords, SECRET, b"$2a$") if secret in member.log_path.read_bytes()] == []
    for path in member.db, *member.data.glob("member/wal/*.wal"):
        stored = path.read_bytes().rstrip(b"\0")
        assert [password for password in passwords if password in stored] == [], path


def test_a_token_in_use_stays_valid_and_every_call_refuses_one_that_has_expired(sandbox):
    member = sandbox.member("--auth-token-ttl=3", "--bcrypt-cost=4").start()
    busy = populate(member)
    idle = as_user(member, "ann", "annpw"), as_user(member, "root", "rootpw")
    idle[0].must("Maintenance/Status")
    holds_for("a token in use is valid", lambda: busy.call("Maintenance/Status").status == OK, 4.5, pause=0.2)
    for user in idle:
        assert {call.name: call.by(user).status for call in CALLS} == {call.name: call.bad_token for call in CALLS}


@quick
def test_the_header_authorization_counts_unless_there_is_the_header_token(root):
    (_, token), = root.metadata
    for value in token, f"Bearer {token}":
        assert User(root.member, [("authorization", value)]).get(b"a").status == OK
    assert User(root.member, [("token", "nonsense"), ("authorization", token)]).get(b"a").status == BAD_TOKEN


@quick
def test_tokens_end_with_a_restart_and_when_authentication_is_disabled(sandbox):
    member = sandbox.member("--bcrypt-cost=4").start()
    token = populate(member).metadata
    member.stop()
    member.start()
    assert User(member, token).call("Maintenance/Status").status == BAD_TOKEN
    root = as_user(member, "root", "rootpw")
    assert root.auth_status()[0]
    root.must("Auth/AuthDisable")
    root.must("Auth/AuthStatus")
    assert member.client.get(b"b").count == 1
    User(member).must("Auth/AuthEnable")
    assert root.call("Maintenance/Status").status == BAD_TOKEN


@pytest.mark.parametrize("token", [FUTURE_TOKEN, "abcdefghijklmnop.18446744073709551615"])
def test_a_token_from_the_future_is_refused_soon(root, token):
    user = User(root.member, [("token", token)], timeout=6)
    assert user.get(b"a").status == BAD_TOKEN
    assert user.must("Watch/Watch", {1: {1: b"a"}}, stream=True).fields[6][0].endswith(b"invalid auth token")


def test_strangers_cannot_take_the_slots_for_snapshots_and_defragmentation(root):
    """Their tokens are waited for."""
    snapshot, defragment = ("Maintenance/Snapshot", None, True), ("Maintenance/Defragment",)
    wanted = [snapshot] * 20 + [defragment] * 4
    with concurrent.futures.ThreadPoolExecutor(len(wanted)) as pool:
        calls = [pool.submit(User(root.member, [("token", FUTURE_TOKEN)]).call, *call) for call in wanted]
        while concurrent.futures.wait(calls, timeout=0.05).not_done:
            assert root.call(*snapshot).status == root.call(*defragment).status == OK
    assert {call.result().status for call in calls} == {BAD_TOKEN}


@pytest.mark.parametrize("creator", [OURS, ETCD35])
def test_names_and_passwords_are_any_bytes(sandbox, creator):
    """etcd stores them without looking. They work in the member, the JSON gateway, the proxy and etcdctl."""
    name, role, password, zero = b"caf\xe9", b"\x9b2J\x1b", b"\xa3\xff", b"root\0x"
    member = sandbox.member("--bcrypt-cost=4", release=creator)
    member.name = os.fsdecode(b"m\xe9\x1b")
    nobody = User(member.start())
    nobody.add_role(role, (READ, b"a", b""))
    nobody.add_user(name, password, role)
    nobody.add_user(zero, "pw")
    enable(member, password)
    member.stop()
    member.release = OURS
    user = as_user(member.start(), name, password)
    assert (user.get(b"a").status, user.get(b"b").status) == (OK, DENIED)
    assert as_user(member, zero, "pw").get(b"a").status == DENIED

    root = as_user(sandbox.proxy([member.endpoint], "--namespace=n/").start(), "root", password)
    assert root.must("Auth/UserList").fields[2] == [name, b"root", zero]
    listed = member.http("/v3/auth/user/list", {}, {"Authorization": root.metadata[0][1]})
    assert json.loads(listed.text)["users"] == ["caf\ufffd", "root", "root\0x"]

    as_root = b"--user=root:" + password
    for words, escaped in (("user list", b"caf\\xe9"), ("role list", b"\\x9b2J\\x1b"), ("member list", b"m\\xe9\\x1b"),
                           ("user list -w json", b"caf\\ufffd")):
        screen = sandbox.terminal(*member.ctl_command(os.fsdecode(as_root), *words.split()))
        assert screen.ended() == 0
        assert escaped in screen.raw
        assert screen.raw.isascii()
        assert b"\x1b" not in screen.raw
    for words, said in ((["user", "get", name], role), (["role", "get", role], b"\ta\n"), (["user", "list"], name + b"\n"),
                        (["user", "grant-role", "root", role], b"granted"), (["role", "delete", role], b"deleted"),
                        (["user", "delete", name], b"deleted")):
        assert said in member.ctl(as_root, *words, text=False).stdout
    root.must("Auth/UserDelete", {1: zero})
    assert root.must("Auth/UserList").fields[2] == [b"root"]


def test_a_login_does_not_give_way_to_other_programs(sandbox):
    member = sandbox.member("--bcrypt-cost=4").start()
    enable(member, "secret")
    helpers = threads_named(member.pid, "etcd-helper")
    assert {os.getpriority(os.PRIO_PROCESS, thread) for thread in helpers} == {os.getpriority(os.PRIO_PROCESS, member.pid)}
