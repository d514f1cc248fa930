"""Twenty daily jobs, done over ssh on a host that has only busybox and the copied programs (harness/bare_host.py).

The host knows neither the terminal nor any locale. Each job is done by root, and by a guest whose etcd user may read and write
only /app/, on our server and, in the soak, on etcd. Afterwards the whole store must be as the job's row says.
"""
import json

import pytest
from harness import users
from harness.bare_host import BareHost
from harness.programs import ETCD35, OURS, PORTABLE
from harness.sandbox import Sandbox
from harness.terminal import CLEAR, ENTER, UP, like, paste

pytestmark = pytest.mark.long

PASSWORD = "geheim-größe"
LANGUAGES = {"root": None, "guest": "en_US.UTF-8"}
LIMITS = json.dumps({f"queue{number}": number for number in range(60)} | {"owner": "Søren"}, ensure_ascii=False)
STORE = {"/app/city": "Genève", "/app/limits": LIMITS, "/app/motd": "one\ntwo\n", "/app/配置/a": "1", "/app/配置/b": "2",
         "/secret": "only-for-root"}
SHELL_PROMPT = like(r"@.*>\s*\Z")


class Visit:
    """What a job works with. `client` is somebody else, who may do everything."""

    def __init__(self, sandbox, host, member, client, account):
        self.sandbox, self.host, self.client, self.account = sandbox, host, client, account
        self.anonymous = f"--endpoints={member.address} --dial-timeout=30s --command-timeout=30s"
        self.options = f"{self.anonymous} --user={account}:{PASSWORD}"

    def terminal(self, command):
        return self.host.terminal(self.sandbox, self.account, command, TERM="xterm-of-next-year", LANG=LANGUAGES[self.account])

    def top(self):
        top = self.terminal(f"etcdtop {self.options}")
        top.wait("leader", "q quit")
        return top

    def key(self, name):
        """etcdtop, with this key of /app/ selected."""
        top = self.top()
        top.send("3").wait("app/")
        top.send("/", name, ENTER).wait(like(f"[╭.] /app/{name}"), "version ")
        return top

    def shell(self):
        shell = self.top().send("!")
        shell.wait(SHELL_PROMPT)
        return shell

    def ctl(self, words, **options):
        return self.host.run(self.account, f"/ctl {self.options} {words}", **options)

    def stored(self):
        return {kv.key.decode(): kv.value.decode() for kv in self.client.everything().kvs}


def confirm(top, outcome="Z undoes it"):
    top.wait("[y/N]")
    top.send("y").wait(outcome, absent="[y/N]")


def check_the_health(visit):
    top = visit.top()
    top.wait("HEALTHY", "╭" if LANGUAGES[visit.account] else "--.")
    assert top.send("q").ended() == 0


def log_in(visit):
    top = visit.terminal(f"etcdtop {visit.anonymous}")
    top.wait(":login")
    top.send(f":login {visit.account}", ENTER).wait(f"Password of {visit.account}:")
    top.send(PASSWORD, ENTER).wait(f"as {visit.account}")
    top.send(":put /app/new in", ENTER).wait("OK")
    assert b"geheim" not in top.raw


def browse_the_tree(visit):
    top = visit.top()
    top.send("3").wait("app/", "6 keys" if visit.account == "root" else "5 keys", absent="denied")
    assert ("secret" in top.text()) == (visit.account == "root")


def search_the_values(visit):
    top = visit.top()
    top.send("3").wait("app/")
    top.send("=", "genève", ENTER).wait(like("[╭.] /app/city"), "Genève", absent="motd")


def read_a_long_value(visit):
    top = visit.key("limits")
    top.send(ENTER).wait('"queue0": 0', "wrap", absent="Søren")
    top.send("/", "søren", ENTER).wait('"owner": "Søren"')


def add_a_key(visit):
    top = visit.key("city")
    top.send("a", CLEAR, "/app/größe", ENTER).wait("value:")
    top.send(paste("Zürich-Süd"), ENTER).wait("added")


def put_and_be_asked_for_the_value(visit):
    top = visit.top()
    top.send(":put /app/new", ENTER).wait("value of /app/new:")
    top.send("東京", ENTER).wait("OK")


def type_on_a_latin1_terminal(visit):
    visit.top().send(b":del --prefix /app/\xe4", ENTER).wait("is not UTF-8")


def edit_while_another_writes(visit):
    top = visit.key("city")
    top.send("e", "-Sécheron").wait("value: Genève-Sécheron")
    visit.client.put(b"/app/city", b"Bern")
    top.send(ENTER).wait("Their version", "Bern", "your value: Genève-Sécheron")
    assert visit.stored()["/app/city"] == "Bern"
    confirm(top.send(ENTER))


def edit_in_vi(visit):
    top = visit.key("motd")
    top.send("e").wait("/dev/shm/etcdctl-")
    confirm(top.send("ddZZ"))


def rename_a_key(visit):
    visit.key("city").send(":rename", ENTER, CLEAR, "/app/città", ENTER).wait("Z undoes it")


def delete_a_prefix(visit):
    confirm(visit.top().send(":del --prefix /app/配置/", ENTER))


def delete_and_undo(visit):
    top = visit.key("city")
    confirm(top.send("x"))
    assert "/app/city" not in visit.stored()
    confirm(top.send("Z"), "1 created")


def bring_back_a_deleted_key(visit):
    visit.client.delete(b"/app/motd")
    top = visit.top()
    top.send(":keys", ENTER).wait("app/")
    top.send("@", str(visit.client.revision() - 1), ENTER).wait("SINCE THEN")
    top.send("/motd", ENTER).wait("It has been deleted since")
    confirm(top.send("b"), "1 created")


def go_back_to_an_earlier_value(visit):
    visit.client.put(b"/app/city", b"mistake")
    top = visit.key("city")
    top.send(ENTER).wait("mistake", "older")
    top.send("<").wait("Genève", absent="mistake")
    confirm(top.send("b"))


def watch_and_scroll_into_the_past(visit):
    visit.client.put(b"/app/new", b"before")
    top = visit.top()
    top.send(":watch --prefix /app/", ENTER).wait("watch  revision", "no changes", absent="opening")
    visit.client.put(b"/app/city", "Århus".encode())
    top.wait("Århus")
    top.send(UP, UP).wait(like("/app/new.*before"))


def send_a_transaction(visit):
    top = visit.top()
    top.send(':txn if value(/app/city) = "Genève" then put /app/new Léman end', ENTER).wait("holds now")
    top.send("\x18").wait("SUCCESS")


def list_and_page_in_the_shell(visit):
    shell = visit.shell()
    shell.send("ls /app/", ENTER).wait("配置/", SHELL_PROMPT)
    shell.send("get /app/limits", ENTER).wait('"queue0": 0', "standard input", absent="queue59")
    shell.send("q").wait(SHELL_PROMPT)
    shell.send("put /app/new Łódź", ENTER).wait("OK", SHELL_PROMPT)
    shell.send("\x04").wait("q quit")


def export_and_import_with_etcdctl(visit):
    exported = visit.ctl("export /app/").stdout
    visit.client.delete(b"/app/", range_end=b"/app0")
    visit.ctl("import -", input=exported)


def take_a_lesson(visit):
    lesson = visit.terminal("etcdtop lab --lesson=1 --language=zh")
    lesson.wait("领导者选举")


# Each job, and what it changes in the store. None: the key is gone.
JOBS = {
    check_the_health: {},
    log_in: {"/app/new": "in"},
    browse_the_tree: {},
    search_the_values: {},
    read_a_long_value: {},
    add_a_key: {"/app/größe": "Zürich-Süd"},
    put_and_be_asked_for_the_value: {"/app/new": "東京"},
    type_on_a_latin1_terminal: {},
    edit_while_another_writes: {"/app/city": "Genève-Sécheron"},
    edit_in_vi: {"/app/motd": "two\n"},
    rename_a_key: {"/app/city": None, "/app/città": "Genève"},
    delete_a_prefix: {"/app/配置/a": None, "/app/配置/b": None},
    delete_and_undo: {},
    bring_back_a_deleted_key: {},
    go_back_to_an_earlier_value: {},
    watch_and_scroll_into_the_past: {"/app/new": "before", "/app/city": "Århus"},
    send_a_transaction: {"/app/new": "Léman"},
    list_and_page_in_the_shell: {"/app/new": "Łódź"},
    export_and_import_with_etcdctl: {},
    take_a_lesson: {},
}


@pytest.fixture(scope="module")
def host(module_sandbox):
    """etcdctl gets another name and folder, so that etcdtop has to do without it."""
    made = BareHost(module_sandbox)
    made.copy(PORTABLE.etcdtop, "/bin")
    made.copy(PORTABLE.etcdctl, "/ctl")
    return made


@pytest.fixture(scope="module", params=[OURS, pytest.param(ETCD35, marks=pytest.mark.soak)])
def protected(request):
    """A member with both users, and a client of root."""
    with Sandbox(in_memory=True) as sandbox:
        member = sandbox.member("--bcrypt-cost=4", release=request.param).start()
        root = users.enable(member, PASSWORD)
        root.add_role("app", (users.READWRITE, b"/app/", b"/app0"))
        root.add_user("guest", PASSWORD, "app")
        yield member, member.connect(metadata=root.metadata)


@pytest.mark.parametrize("account", LANGUAGES)
@pytest.mark.parametrize("job", JOBS)
def test_daily_job(sandbox, host, protected, account, job):
    member, client = protected
    client.delete(b"\0", range_end=b"\0")
    client.fill((key.encode(), value.encode()) for key, value in STORE.items())
    client.compact(client.revision())

    visit = Visit(sandbox, host, member, client, account)
    job(visit)
    assert visit.stored() == {key: value for key, value in (STORE | JOBS[job]).items() if value is not None}
