"""The shell with several members, users and alarms, and with members that do not answer."""
import re

import pytest
from harness import users
from harness.client import rpc
from harness.programs import OURS, run
from harness.sandbox import Sandbox
from harness.waiting import wait_for


@pytest.fixture(scope="class")
def three():
    """Its leader changes only when it is told to. It ends early, because every terminal would wait for it to rest."""
    with Sandbox() as made:
        yield made.cluster(3, "--election-timeout=3000").start()


def etcdctl(cluster, *words, **options):
    return run(OURS.etcdctl, f"--endpoints={cluster.endpoints}", "--dial-timeout=30s", "--command-timeout=30s", *words, **options)


class TestThreeMembers:
    def test_members_go_by_name_and_the_prompt_by_where_commands_go(self, start_shell, three):
        old, new = three.leader(), three.followers()[0]
        # A member that does not answer at once goes by its address for half a minute.
        shell = wait_for("all are named", lambda: b"m1,m2,m3> " in (shell := start_shell(on=three.endpoints)).raw and shell)
        alone = start_shell(on=new.address)
        alone.wait_for_prompt(f"{new}> ")
        alone.enter("defrag").expect(rf"{new}: Defragment {new.address}\? ")
        assert "Leadership transferred from" in shell.run(f"move-leader {new}")
        assert "there is no member m7; the members are" in shell.run("member remove m7")
        shell.enter(f"member remove {new}").expect(rf"Remove member {new} \({new.id():x}\) from the cluster\? \[y/N\] ")
        shell.run("n")
        assert "Leadership transferred" in etcdctl(three, "move-leader", old, "--by-name").stdout
        etcdctl(three, "move-leader", "m7", status=128)

    def test_a_snapshot_of_several_members_is_that_of_one(self, start_shell, three, sandbox):
        path = sandbox.path("snapshot")
        shown = start_shell(on=three.endpoints).run(f"snapshot save {path}")
        assert re.search(rf"saving the snapshot of (http://)?127.0.0.1:\d+\nSnapshot saved at {path}", shown)
        etcdctl(three, "snapshot", "save", path, status=5)
        etcdctl(three, "snapshot", "save", path, "--any-endpoint")

    def test_endpoints_change_although_the_variable_is_set(self, start_shell, three):
        shell = start_shell(on="", ETCDCTL_ENDPOINTS=three[0].address)
        assert shell.run("\\endpoints").strip() == three[0].address
        assert shell.run(f"\\endpoints {three[1].address}").strip() == three[1].address
        assert shell.run("put k v") == "OK\n"

    def test_the_lists_name_the_members_and_the_leader(self, start_shell, three):
        shell = start_shell(on=three.endpoints)
        assert re.findall(r"\((m\d)\)", shell.run("endpoint health")) == ["m1", "m2", "m3"]
        assert re.findall(r"(?s)\(leader\).*?\b(m\d)", shell.run("member list")) == [str(three.leader())]
        assert "(" not in shell.run("member list | cat") + shell.run("endpoint health | cat")

    def test_the_endpoint_of_a_removed_member_can_be_dropped_as_advised(self, start_shell, three):
        """It comes last, because it leaves two members."""
        gone = three.followers()[0]
        shell = start_shell(on=f"{three.leader().endpoint},{gone.endpoint}")

        def remove():
            shell.enter(f"member remove {gone}").expect(r"\[y/N\] ")
            return re.search(r"to drop it: (.*)\)", shell.run("y"))
        advice = wait_for("the members have been connected for long enough", remove, pause=0.5)[1]
        gone.ended()
        assert set(re.findall(r"^http.*", shell.run(advice), re.MULTILINE)) == {member.endpoint for member in three.others(gone)}


@pytest.mark.quick
def test_a_doubtful_peer_url_is_asked_about_in_the_shell_and_can_be_undone_at_a_terminal(start_shell, member):
    def urls():
        return list(member.client.member_list_().members[0].peerURLs)

    update = f"member update {member} --peer-urls={member.endpoint}"
    shell = start_shell(on=member.address)
    shell.enter(update).expect(r"(?s)client port.*member move.*anyway\? \[y/N\] ")
    shell.run("n")
    assert urls() == [member.peer_url]

    said = start_shell(*update.split(), on=member.address, prompts=False).expect("updated in cluster")
    assert urls() == [member.endpoint]
    assert member.ctl(*re.search("etcdctl (member update .*)", said)[1].split()).stderr == ""
    assert urls() == [member.peer_url]


def test_an_alarm_shows_in_the_prompt(start_shell, member):
    shell = start_shell(on=member.address)
    member.client.alarm(action=rpc.AlarmRequest.ACTIVATE, memberID=member.id(), alarm=rpc.NOSPACE)
    shell.wait_for_prompt(r"m1 \[NOSPACE\]> ")
    shell.enter("alarm disarm").expect(r"Clear 1 alarm\(s\)\? \[y/N\] ")
    shell.run("y")
    shell.wait_for_prompt("m1> ")


def test_a_typed_line_asks_for_the_password_of_every_user_that_it_names(start_shell, sandbox):
    member = sandbox.member("--bcrypt-cost=4").start()
    users.enable(member, "secret").add_user("eve", "apple")
    shell = start_shell("--user=root:secret", on=member.address)
    shell.wait_for_prompt("root@m1> ")
    for user, password in [("root", "secret"), ("eve", "apple")] * 2:
        shell.enter(f"\\login {user}").expect("Password: ")
        shell.run(password)
        assert f"logged in as {user}" in shell.run("\\login")
    shell.run(f"\\endpoints {member.address}")
    assert "logged in as eve" in shell.run("\\login")
    for _ in range(2):
        shell.enter("put x 1 --user root").expect("Password: ")
        assert "OK" in shell.run("secret")

    # A script cannot use what was typed before, and what it has given ends with it.
    script = sandbox.path("script")
    for text in "\\login root\nput x 2\n", "put x 2 --user root\n", "\\connect -\nput x 2\n":
        script.write_text(text)
        assert "Error" in shell.run(f"\\i {script}")
        assert "permission denied" in shell.run("put x 2")
    script.write_text("put x 3 --user root\nsecret\nput x 4 --user root\n")
    assert "OK\nOK\n" in shell.run(f"\\i {script}")
    shell.enter("\\connect -").expect("Password: ")
    shell.run("secret")
    shell.run("user list")  # logs in, for which Tab would not wait on a busy machine
    shell.complete("user get \t", "eve +root")

    shell.enter("get x --user eve").expect("Password: ")
    shell.run("apple")
    shell.enter("\\watch 10ms").expect("Password: ")
    shell.enter("apple").expect("(?s)permission denied.*permission denied")
    shell.interrupt()


def test_a_denial_points_to_a_forgotten_prefix(start_shell, sandbox):
    member = sandbox.member("--bcrypt-cost=4").start()
    member.client.put(b"/other", lease=member.client.grant(3600).ID)
    member.ctl(input="role add all; role add app; user add eve:apple; user grant-role eve all; user grant-role eve app\n"
                     "role grant-permission app readwrite /app/; role grant-permission all read --prefix /config/\n")
    users.enable(member, "secret")
    shell = start_shell("--user=eve:apple", on=member.address)
    assert "eve may read /app/ (that key only) and /config/" in shell.run("ls /")
    assert "may read all leased keys" in shell.run("lease list")
    assert re.search(r'^app +readwrite +"/app/" *$', shell.run("user get eve"), re.MULTILINE)
    assert "single key" not in shell.run("put /apple 1")

    cause, remedy = shell.run("put /app/x 1").splitlines()[1].split("; root can allow it: ")
    assert 'the role app has the single key "/app/"' in cause
    assert remedy == "role grant-permission --prefix app readwrite /app/"
    member.ctl("--user=root:secret", input=remedy)
    assert shell.run("put /app/x 1").startswith("OK")


def test_auth_enable_warns_who_will_be_locked_out(start_shell, sandbox):
    member = sandbox.member("--bcrypt-cost=4").start()
    shell = start_shell(on=member.address)
    assert "`user add root` creates it" in shell.run("auth enable")
    shell.run("user add root:a; user add idle:b")
    shell.enter("auth enable").expect(r"(?s)locked out.*this shell.*no role: idle.*Enable authentication\? \[y/N\] ")
    shell.run("n")
    assert shell.run("put k v") == "OK\n"
    shell.enter("auth enable").expect(r"\[y/N\] ")
    shell.run("y")
    for command in "get k", "auth enable", "ls", "\\history k", "\\e k", "cp k l", "export", "\\undo":
        assert "\\login USER" in shell.run(command)
    shell.run("\\login root:a")
    assert shell.run("get k") == "k\nv\n"


def test_an_error_after_a_lost_quorum_says_so(cluster):
    cluster[1].kill()
    cluster[2].kill()
    wait_for("the member misses its leader", lambda: cluster[0].status().leader == 0)
    done = run(OURS.etcdctl, f"--endpoints={cluster[0].address}", "--command-timeout=1s", "--keep-going",
               input="put k v\nexport\n\\e k\n", status=1)
    assert done.stderr.count("lost its quorum") == 3


def test_a_dead_endpoint_is_told_in_a_sentence(start_shell, sandbox):
    dead = f"127.0.0.1:{sandbox.port()}"
    shell = start_shell("--dial-timeout=2s", on=dead, prompts=False)
    greeting = shell.expect(re.escape(f"{dead}?> "))
    assert "connection refused); commands will try again" in greeting
    assert '"level"' not in greeting


def test_a_member_goes_and_comes_back(start_shell, member):
    shell = start_shell(on=member.address)
    member.kill()
    shell.enter("get x").expect("get x\r\n")
    shell.interrupt()
    shell.wait_for_prompt(rf"{member.address}\?> ")
    member.start()
    shell.run("put x back")
    shell.wait_for_prompt("m1> ")
    assert shell.run("get x") == "x\nback\n"
