"""etcdtop's lists of users and roles: who may do what, and every change to that."""
import pytest
from harness import users
from harness.programs import ETCD34, ETCD35, OURS
from harness.terminal import CLEAR, DOWN, ENTER, TAB, like


@pytest.fixture(params=[OURS, ETCD34, ETCD35])
def fresh(request, sandbox):
    return sandbox.member("--bcrypt-cost=4", release=request.param).start()


@pytest.fixture
def guarded(sandbox):
    """A member at which alice may write /app/ and read /config/, and bob has no role."""
    member = sandbox.member("--bcrypt-cost=4").start()
    member.client.fill([(b"/app/color", b"blue"), (b"/config/limits", b"1")])
    member.root = users.enable(member, "pw")
    member.root.add_role("app", (users.READWRITE, b"/app/", b"/app0"))
    member.root.add_role("viewer", (users.READ, b"/config/", b"/config0"))
    member.root.add_user("alice", "pw", "app", "viewer")
    member.root.add_user("bob", "pw")
    return member


def answer(top, prompt, text):
    """Keys are an answer once the prompt is in the bottom line."""
    top.wait(like(prompt + r".*\Z"))
    return top.send(text, ENTER)


def test_references_lead_from_a_user_to_its_role_and_keys(etcdtop, guarded):
    top = etcdtop("--user=root:pw", on=guarded.address)
    top.send("8").wait(like("▸alice +app, viewer +/app/, /config/ +/app/"), like("root +root +everything +everything"))
    top.send(ENTER).wait(like("▸app +alice +/app/ +/app/"), "role app")
    top.send(TAB, DOWN, ENTER).wait("╭ user alice")
    top.send("q").wait("╭ role app")
    top.send(TAB, ENTER).wait("color", absent=["limits", "/config/"])


def test_the_answer_names_the_grant_and_its_command_allows_what_is_missing(etcdtop, guarded):
    top = etcdtop("--user=root:pw", on=guarded.address)
    top.send("8").wait("user alice")
    top.send("#", "/config/limits", ENTER).wait(
        like("alice +app, viewer +yes +no"), like("bob +no roles +no +no"), 'the role viewer may only read prefix "/config/"',
        "role grant-permission app write /config/limits")
    top.send(ENTER, ENTER).wait(like("alice +app, viewer +yes +yes"), 'the role app may write "/config/limits"')
    guarded.ctl("--user=alice:pw", "put", "/config/limits", "2")

    top.send("#", "/config/", ENTER).wait(like("alice +app, viewer +yes +partly"))
    top.send(DOWN).wait("role add bob &&")
    top.send(ENTER, ENTER).wait(like("bob +bob +no +yes"))
    guarded.ctl("--user=bob:pw", "put", "/config/new", "3")


def test_a_limited_user_learns_what_to_ask_root_for(etcdtop, guarded):
    top = etcdtop("--user=alice:pw", on=guarded.address)
    top.wait("leader")
    top.send("8").wait("user alice")
    top.send("#", "/other", ENTER).wait(like("root can run +role grant-permission app write /other"), absent="bob")


def test_every_shape_of_permission_is_granted_and_revoked(etcdtop, fresh):
    fresh.ctl("role", "add", "r")
    top = etcdtop(on=fresh.address)
    top.send(":roles", ENTER).wait("role r")
    for words, answers, shown in (("grant permission prefix", ["a b", "write"], '"a b"'),
                                  ("grant permission prefix", ["c/", "read"], 'prefix "c/"'),
                                  ("grant range", ["d", "f", "readwrite"], '"d" up to "f"'),
                                  ("grant from-key", ["x", "read"], 'from "x"')):
        top.send(f":{words}", ENTER, *(text + ENTER for text in answers)).wait(like(f"{answers[-1]} +→ {shown}"))
    assert "[d, f)" in fresh.ctl("role", "get", "r").stdout

    top.send(TAB, DOWN, DOWN, "-", ENTER, ENTER).wait('from "x"', absent='"d" up to "f"')
    top.send("-", ENTER).wait('prefix "c/"', absent='from "x"')
    top.send("-", ENTER).wait('"a b"', absent='prefix "c/"')
    top.send("-", ENTER).wait(like("r +nobody +nothing +nothing"))


def test_a_user_without_a_password_gets_and_loses_a_role(etcdtop, member):
    member.ctl("role", "add", "r")
    top = etcdtop(on=member.address)
    top.wait("HEALTHY")
    top.send(":add no password", ENTER, "web", ENTER).wait(like("▸web +no roles"))
    top.send(ENTER, "]").wait("role r")
    top.send(":grant to user", ENTER, "web", ENTER).wait(like("▸r +web"))
    top.send("8").wait(like("▸web +r "))
    top.send("-", ENTER).wait(like("▸web +no roles"))


def test_enabling_authentication_creates_root_and_logs_in(etcdtop, fresh):
    top = etcdtop(on=fresh.address)
    top.wait("HEALTHY")
    top.send(":enable auth", ENTER).wait("Create root now?")
    top.send("y")
    answer(top, "Password of root:", "made-up")
    answer(top, "again for confirmation:", "made-up").wait("Enable authentication?", "locked out", absent="\\login")
    top.send("y")
    answer(top, "Password of root:", "made-up").wait(like("^ root"), like("root +root +everything"))
    top.send(":put k v", ENTER).wait("Z undoes it")
    assert fresh.ctl("get", "k", status=None).returncode != 0

    top.send("E").wait("without a password?")
    top.send("y").wait("Authentication Disabled")
    assert "v" in fresh.ctl("get", "k").stdout


def test_deleting_a_user_of_the_original_etcd_warns_of_its_watches(etcdtop, sandbox):
    member = sandbox.member("--bcrypt-cost=4", release=ETCD35).start()
    member.ctl("user", "add", "bob:pw")
    top = etcdtop(on=member.address, width=200)
    top.wait("leader")
    top.send(":user delete bob", ENTER).wait("[y/N]")
    top.send("y").wait("its open watches go on")


def test_a_denial_names_the_grant_that_is_missing(etcdtop, guarded):
    top = etcdtop("--user=alice:pw", on=guarded.address, width=200)
    top.wait("leader")
    for line, grant in (("put /config/limits 2", "app write /config/limits"), ("del /other", "app write /other"),
                        ("get --prefix /secret/", "--prefix app read /secret/")):
        top.send(f":{line}", ENTER).wait("permission denied", f"root can allow it: role grant-permission {grant}")

    for script in {"input": "put /other 1\n"}, {}:
        done = guarded.ctl("--user=alice:pw", *([] if script else ["put", "/other", "1"]), status=1, **script)
        assert "permission denied" in done.stderr and "Hint" not in done.stderr and "may not" not in done.stderr


def test_a_refused_stream_names_the_grant_that_is_missing(etcdtop, guarded):
    top = etcdtop("--user=alice:pw", on=guarded.address, width=200)
    top.wait("leader")
    top.send("4").wait("a add", "/app/color")
    top.send("a", CLEAR, "/services/", ENTER).wait("alice may not read", "grant-permission --prefix app read /services/")


def test_a_password_that_is_typed_ahead_goes_to_its_prompt(etcdtop, guarded):
    guarded.root.add_user("carol", "q?quiet", "app")  # as keys, these would open the help and quit
    top = etcdtop(on=guarded.address)
    top.wait("type :login")
    top.send(":login\rcarol\rq?quiet\r").wait("as carol")
    top.send(":login root\rpw\r").wait("as root")
    top.send("8").wait("carol")
    top.send("adave\rq?quiet\rq?quiet\r").wait(like("▸dave +no roles"))
    top.send("Pq?quick\rq?quick\r").wait("Password updated")
    top.send(":login dave\rq?quick\r").wait("as dave")
    assert b"q?qui" not in top.raw


def test_an_empty_password_is_no_login(etcdtop, guarded):
    top = etcdtop(on=guarded.address)
    top.wait("type :login")
    top.send(":login root", ENTER)
    answer(top, "Password of root:", "").wait("empty password: not logged in", absent="connected to")
    top.send("3").wait(like(r"q back.*\Z|q quit.*\Z"), absent=" root ")


def test_a_grant_offers_to_create_the_role_or_the_user(etcdtop, member):
    member.ctl("user", "add", "web", "--no-password")
    top = etcdtop(on=member.address)
    top.wait("HEALTHY")
    top.send("8").wait(like("▸web +no roles"))
    top.send("+", "new", ENTER).wait("There is no role new. Create it, and grant it to web?")
    top.send("y").wait(like("▸web +new "))
    top.send("]").wait("role new")
    top.send(":grant to user", ENTER, "ann", ENTER).wait("There is no user ann. Create it, with the role new?")
    top.send("y")
    answer(top, "Password of ann:", "made-up")
    answer(top, "again for confirmation:", "made-up").wait(like("▸new +ann, web"))
