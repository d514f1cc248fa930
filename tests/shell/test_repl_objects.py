"""The shell completes, finds and explains leases, users, roles, permissions and members."""
import itertools
import re

import pytest
from harness.manuals import usages_of
from harness.programs import OURS, run
from harness.waiting import wait_for

LEASE, OTHER_LEASE = 0x1234abcd00000001, 0x7654fedc99999999
PERMISSIONS = ["/team/ --prefix", "/team/", "/a /c", "/z --from-key", '"" --prefix', '--prefix "/with blank/"', "--prefix -- -dash"]
# Tab cannot know these operands: new names, numbers, values and programs. Nor does it know contexts, settings, clients or rules.
# Files are left to readline.
NOT_COMPLETED = ("backup", "bundle", "client", "compaction", "completion", "config", "context", "diagnose", "downgrade", "elect", "import",
                 "lease grant", "lock", "make-mirror", "member add", "member grow", "role add", "rule", "snapshot", "user add")
UNSTARTED = "http://127.0.0.1:1"
FILE_OPTIONS = ("cacert", "cert", "key")
# What a command needs besides the operands that Tab completes, and besides an option that it completes.
ENDINGS = {"lease keep-alive": "--once", "member update": "--peer-urls {peer}", "member move": "--peer-urls {peer}", "put": "value",
           "cp": "--dry-run", "mv": "--dry-run", "revert": "--rev 3", "diff": "--rev 3"}
OPERANDS = {"get": "session", "put": "session value", "diff": "session --from-file empty.json", "import": "empty.json",
            "member grow": "m1 --peer-urls {peer}", "member replace": "m1", "member move": "m1 --peer-urls {peer}",
            "rule cap": "prefix:/a --keys=1 --dry-run", "rule throttle": "prefix:/a --requests=1 --dry-run",
            "check perf": "--prefix session", "check datascale": "--prefix session"}
# These commands take their words, and then find that the cluster does not allow the job. That keeps the test short.
REFUSALS = {"member remove": "not enough started members", "member replace": "m1 is the only voting member", "check perf": "has keys", "check datascale": "has keys"}


def offers_after(shell, line):
    """Returns what Tab lists or inserts after the line, without the notes."""
    def attempt():
        shown = re.sub(r"\x1b\[[?0-9;]*[A-Za-z]|[\a\r]", "", shell.send(f"{line}\t#").expect("#"))
        shell.interrupt()
        return "not read" not in shown and shown.split("\n")
    rows = wait_for("Tab gets its answers in time", attempt)
    listed = [entry for row in rows[1:-1] for entry in re.split(" {2,}", row.strip()) if not entry.startswith("(")]
    inserted = rows[-1].rpartition(line)[2].strip()
    return [re.sub(r" \(.*\)$", "", entry) for entry in listed] or ([inserted] if inserted else [])


def operands_of(usage):
    """Returns for each operand that names an object whether it is optional."""
    usage = re.sub(r"\[options]|\[value]|\[-- command.*| \| --exact.*", "", usage)
    return [bracket == "[" for bracket in re.findall(r"[<\[](?!-)", usage)]


def complete_lines(shell, line, operands):
    """Yields every line that Tab can make, with and without the optional operands."""
    if not operands or operands[0]:
        yield line.strip()
    offers = offers_after(shell, line) if operands else []
    assert offers or not operands or operands[0], f"nothing is offered after {line!r}"
    for offer in dict.fromkeys(offers):  # as in etcd, a role can have the same keys twice
        yield from complete_lines(shell, f"{line}{offer} ", operands[1:])


def furnish_keys(member):
    for lease, key in ((LEASE, b"session"), (OTHER_LEASE, b"token")):
        if lease not in member.client.leases():
            member.client.grant(3600, lease)
        member.client.put(key, b"12345", lease=lease)


def furnish(member):
    """Makes the objects that are missing."""
    furnish_keys(member)
    script = ["role add search", "role add spare", "user add ann --no-password", "user grant-role ann search",
              "role grant-permission spare read session", *(f"role grant-permission search read {keys}" for keys in PERMISSIONS)]
    member.ctl(input="".join(f"{line} || version\n" for line in script))


def run_confirmed(shell, line):
    shown = shell.enter(line).expect(r"\[y/N\] |(?=m1[^\n>]*> )")
    return shown + (shell.enter("y") if shell.match[0] else shell).prompt()


@pytest.fixture
def furnished(member, start_shell):
    furnish(member)
    return start_shell(on=member.address)


def check_accepted(shell, path, line):
    """Runs the line and answers its questions. A watch is interrupted at its first event."""
    line += " --rev 1" * (path == "watch")
    shown = shell.enter(line).expect(r"\[y/N\] |Password.*: |\nPUT\b|(?=m1[^\n>]*> )")
    if shell.match[0].startswith("Password"):
        if path == "user passwd":
            shell.enter("secret").expect("confirmation: ")
        shell.enter("secret")
    elif shell.match[0].startswith("[y/N]"):
        shell.enter("y")
    elif shell.match[0]:
        shell.send("\x03")
    shown += shell.prompt()
    errors = re.findall("Error: (?!context canceled).*", shown)
    assert all(path in REFUSALS and REFUSALS[path] in error for error in errors), (line, errors)


def value_options():
    """Yields each command with each of its options that take a text. The global ones come once, with `get`."""
    for path in *usages_of(OURS.etcdctl), None:
        page = run(OURS.etcdctl, *(["help", *path.split()] if path else ["options"])).stdout
        for name, summary in re.findall(r"^  (?:-\w, )?--([\w-]+) (?:TEXT|LIST)\s+(.*)", page, re.MULTILINE):
            yield path or "get", name, summary


def test_every_command_accepts_the_operands_that_tab_offers(member, start_shell):
    furnish(member)
    shell = start_shell(on=member.address, EDITOR="true")
    for path, usage in usages_of(OURS.etcdctl).items():
        if not operands_of(usage) or path.startswith(NOT_COMPLETED):
            continue
        if path == "member promote":  # another test has a learner
            assert offers_after(shell, f"{path} ") == []
            continue
        # The offer of a permission has both of its keys.
        operands = operands_of(usage)[:2] if path == "role revoke-permission" else operands_of(usage)
        for line in list(complete_lines(shell, f"{path} ", operands)):
            if line != path:
                check_accepted(shell, path, f"{line} {ENDINGS.get(path, '').format(peer=member.peer_url)}")
            if path in ("del", "put", "lease revoke"):
                furnish_keys(member)
        if path.startswith(("user", "role")):
            furnish(member)


def test_every_option_is_completed_alike_in_both_forms_and_accepts_the_offers(member, furnished, sandbox):
    sandbox.path("empty.json").write_text('{"key":"c2Vzc2lvbg==","value":""}\n')
    completed, without_offers = set(), set()
    for path, name, summary in value_options():
        if (name, summary) in without_offers:
            continue
        if name in FILE_OPTIONS:
            for form in " ", "=":
                furnished.complete(f"{path} --{name}{form}{sandbox.path('empty.js')}\t", r"empty\.json $")
            continue
        offers = offers_after(furnished, f"{path} --{name} ")
        assert offers_after(furnished, f"{path} --{name}=") == offers, (path, name)
        if not offers:
            without_offers.add((name, summary))
        rest = OPERANDS.get(path, "").format(peer=member.peer_url).replace("empty.json", str(sandbox.path("empty.json")))
        for offer, form in zip(offers, itertools.cycle("= ")):
            check_accepted(furnished, path, f"{path} --{name}{form}{offer} {rest}")
            completed.add(name)
    assert completed > {"lease", "user", "write-out", "sort-by"}


def test_tab_completes_a_permission_whole(furnished):
    furnished.complete("role revoke-permission search /w\t", r'"/with blank/" --prefix $')
    furnished.complete('role revoke-permission search "/w\t', r'"/with blank/" --prefix $')
    furnished.complete("role revoke-permission search --prefix /t\t", "--prefix /team/ $")
    furnished.complete("role revoke-permission search /a \t", "/a /c $")
    assert len(offers_after(furnished, "role revoke-permission search ")) == len(PERMISSIONS)
    assert offers_after(furnished, "user revoke-role ann ") == ["search"]

    advice = furnished.run("role revoke-permission search \"/with blank\"").split("to revoke it: ")[1].strip()
    assert advice == 'role revoke-permission --prefix search "/with blank/"'
    assert "Error" not in furnished.run(advice)


def test_a_lease_goes_by_its_key(member, furnished):
    furnished.complete("lease revoke \t", rf"{LEASE:x} \(session, \w+ left\)")
    furnished.complete("lease revoke se\t", "lease revoke session $")
    furnished.complete("ls -l se\t", "ls -l session $")
    wait_for("get names the lease", lambda: re.search(rf"12345\n\(lease {LEASE:x}, \w+ left\)", furnished.run("get session")))
    wait_for("ls names the lease", lambda: re.search(rf"5 B +2 +{LEASE:x} \w+ left +session\n", furnished.run("ls -l")))
    for typo in ("sesion", f"{LEASE + 1:x}"):
        assert f"a similar lease is {LEASE:x} (session" in furnished.run(f"lease timetolive {typo}")

    member.client.put(b"plain")
    assert "key plain has no lease" in furnished.run("lease revoke plain")
    member.ctl("lease", "revoke", "session", status=128)
    assert f"lease {LEASE:x} revoked" in run_confirmed(furnished, "lease revoke session")


@pytest.mark.parametrize("form", ["--lease ", "--lease="])
def test_an_option_takes_a_lease_as_an_operand_does(member, furnished, form):
    furnished.complete(f"put k v {form}\t", rf"{LEASE:x} \(session, \w+ left\)")
    furnished.complete(f"put k v {form}se\t", f"{form}session $")
    furnished.complete(f'put k v {form}"se\t', f'{form}"session" $')
    furnished.complete(f"txn then put k v {form}\t", rf"{LEASE:x} \(session, \w+ left\)")
    furnished.complete(f"txn then put k v {form}se\t", f"{form}session $")
    for key, line in (b"alone", "{}"), (b"within", "txn then {} end"):
        furnished.run(line.format(f"put {key.decode()} v {form}session"))
        assert member.client.get(key).kvs[0].lease == LEASE
        for typo in "sesion", "1234":
            assert f"a similar lease is {LEASE:x} (alone and" in furnished.run(line.format(f"put lost v {form}{typo}"))
    assert member.client.get(b"lost").count == 0
    member.ctl(*f"put k v {form}session".split(), status=128)
    member.ctl("txn", input=f"\nput k v {form}session\n\n\n", status=128)


def test_a_comparison_takes_a_lease_by_its_key(member, furnished):
    member.client.put(b"/twin", lease=LEASE)
    for key, result in ("session", "SUCCESS"), ("token", "FAILURE"), ("sesion", "there is no lease or key sesion"):
        assert result in furnished.run(f"txn if lease(/twin) = {key} then get k end")
    assert "SUCCESS" in member.ctl(input="txn if lease(session) = /twin then get k end\n").stdout
    assert "bad lease ID" in member.ctl(input="txn if lease(/twin) = 12g4 then get k end\n", status=3).stderr
    member.ctl("txn", input='lease("session") = "/twin"\n\n\n\n', status=3)

    for key, summary in ("session", "The comparisons hold now"), ("token", "The comparisons fail now"), ("k", "It will be refused"):
        furnished.enter(f"txn --edit if lease(/twin) = {key} then get k end").expect("compares:")
        furnished.send("\x18").expect(rf"(?s){summary}.*send\? ")
        furnished.send("\x03").expect("not sent")
        furnished.prompt()


def test_tab_prefers_the_options_of_the_command(furnished):
    assert offers_after(furnished, "lease timetolive 1 --k") == ["eys"]
    assert offers_after(furnished, "lease timetolive 1 --keepalive-timeo") == ["ut"]


def test_the_shell_says_what_happens_to_a_lease(member, furnished):
    member.client.put(b"spare", lease=LEASE)
    assert "[y/N]" not in (shown := run_confirmed(furnished, f"lease revoke {LEASE >> 8:x}"))
    assert f"a similar lease is {LEASE:x}" in shown
    furnished.enter("lease revoke session").expect(r"and delete its keys session, spare\? \[y/N\] ")
    furnished.run("n")

    for lease, ttl in (1, 9000), (2, 600):
        member.client.grant(ttl, lease)
    listed = re.findall(r"\| ([0-9a-f]{16}) ", furnished.run("lease list"))
    assert (int(listed[0], 16), int(listed[-1], 16)) == (2, 1)

    assert furnished.run("put spare 1 --ignore-lease") == "OK\n"
    assert f"has lost its lease {LEASE:x}" in furnished.run("put spare 2")
    assert furnished.run("put spare 3") == "OK\n"


def test_only_a_near_permission_is_suggested_for_revoking(member, furnished):
    before = member.ctl("role", "get", "search").stdout
    for words in "write /team/", "WRITE /team/ --prefix", "readwrite /a /c", "read zone":
        shown = furnished.run(f"role revoke-permission search {words}")
        assert f'leave out "{words.split()[0]}"' in shown and "to revoke it" not in shown
    for key in "/te", "/other", "/team":  # the last is near two permissions
        shown = furnished.run(f"role revoke-permission search {key}")
        assert 'read on prefix "/with blank/"' in shown and "to revoke it" not in shown
    assert member.ctl("role", "get", "search").stdout == before

    furnished.run("role grant-permission search read read zone")
    assert "is revoked" in furnished.run("role revoke-permission search read zone")


def test_users_and_roles_are_explained_wherever_they_stand(member, furnished):
    for line in "user get anne", "user delete anne", "user grant-role anne search", "user revoke-role anne search":
        assert "did you mean ann?" in furnished.run(line)
    for line in ("role get serach", "role delete serach", "user grant-role ann serach", "user revoke-role ann serach",
                 "role grant-permission serach read k", "role revoke-permission serach k"):
        assert "did you mean search?" in furnished.run(line)
    assert "the roles: search, spare" in furnished.run("role get other")
    assert member.ctl("user", "get", "anne", status=1).stderr.endswith("user name not found\n")

    assert furnished.run("role get search").endswith("(held by ann)\n")
    furnished.enter("role delete search").expect(r"Delete role search, held by ann\? \[y/N\] ")
    furnished.run("n")
    assert re.search(r"^ann +search *$", furnished.run("user list"), re.MULTILINE)
    assert re.search(r'^search +read +prefix "/team/" +ann *$', furnished.run("role list"), re.MULTILINE)
    assert furnished.run("role list | cat") == member.ctl("role", "list").stdout == "search\nspare\n"


def test_role_list_answers_who_may_use_a_key(member, furnished):
    def rows(line):
        return [re.split(" {2,}", row.strip()) for row in furnished.run(line).splitlines()[1:] if row[0] != "("]

    furnished.run('role revoke-permission search "" --prefix; user add root:a; user grant-role root root')
    root, team = ["root", "readwrite", "all keys", "root"], ["search", "read", 'prefix "/team/"', "ann"]
    assert rows("role list /team/db") == [team, root]
    assert rows("role list /o") == [root]
    assert sorted(rows("role list /t*")) == [root, ["search", "read", '"/team/"', "ann"], team]
    assert "authentication is off" in furnished.run("role list /o")
    assert "requires no arguments" in member.ctl("role", "list", "/o", status=128).stderr

    advice = furnished.run("user grant-role ann app").split("to create it: ")[1].strip()
    assert "Error" not in furnished.run(f"{advice}; user grant-role ann app; role add root")
    assert [row for row in rows("role list") if row[0] == "root"] == [root]


def test_results_and_errors_name_members(member, furnished):
    for word in ("m1", f"{member.id():x}"):
        assert furnished.run(f"move-leader {word}") == f"Member {member.id():x} (m1) is already the leader\n"
    assert f"{member.id():x} (m1)" in furnished.run("endpoint status")
    assert "did you mean m1" in furnished.run(f"move-leader {member.id() ^ 1:x}")
    assert "did you mean m1" in furnished.run("move-leader m11")
    assert "m1" not in member.ctl("move-leader", "m1").stdout + member.ctl("endpoint", "status").stdout

    assert "add --peer-urls" in furnished.run("member add m4 --learner")
    member.ctl("member", "add", "m4", "--learner", f"--peer-urls={UNSTARTED}")
    for word in "m4", *offers_after(furnished, "member promote "):
        assert f"({UNSTARTED}) has not started" in furnished.run(f"member promote {word}")
