"""\\undo, --dry-run, cp and mv: what is built on plans."""
import json
import random
import re

import pytest
from harness.options import each_seed, scale

KEYS = [f"/{folder}/{name}" for folder in "ab" for name in "xyz"]


def contents(server):
    return {kv.key.decode(): kv.value for kv in server.client.everything().kvs}


def random_command(chance, path):
    key, other, value = *chance.sample(KEYS, 2), chance.randrange(4)
    folder, other_folder = chance.sample(["/a/", "/b/", "/c/"], 2)
    path.write_text("".join(json.dumps({"key": one, "value": str(value)}) + "\n" for one in [*chance.sample(KEYS, 3), folder + "x"]))
    return chance.choice([
        f"put {key} {value}", f"put {key} {value}", f"put {key} {value} --ttl=1h", f"put {key} --ignore-value", f"del {key}",
        f"del --prefix {folder}", f"del --range {min(key, other)} {max(key, other)}", f"cp --overwrite {key} {other}",
        f"mv --overwrite {key} {other}", f"mv --overwrite --prefix {folder} {other_folder}", f"import {path}",
        f"import --prune --prefix={folder} {path}", f"import --keep-existing {path}",
        f"txn if value({key}) = {value} then del {key}; put {other} t else del --prefix /c/; del --prefix /c; put {key} e end",
        f"id=$(lease grant 1h); put {key} {value} --lease=$id; put {other} l --lease=$id; lease revoke $id",
    ])


@each_seed(1, 2, 3, 4, 5)
def test_a_dry_run_foretells_the_outcome_and_undoing_all_gives_the_start(server, sandbox, seed):
    chance = random.Random(seed)
    server.client.fill((key.encode(), bytes([255, i])) for i, key in enumerate(chance.sample(KEYS, 4)))
    start, revision = contents(server), server.client.revision()
    commands = [random_command(chance, sandbox.path(f"file{i}")) + "\n" for i in range(scale(30, in_soak=300))]
    foretold = server.ctl("--dry-run", "--keep-going", input="".join(commands), status=None).stdout
    assert (server.client.revision(), server.client.leases()) == (revision, [])
    middle = sandbox.path("middle")
    undoing = "\\undo\n" * (3 * len(commands))
    done = server.ctl("--keep-going", input="".join([*commands, f"export -o {middle}\n", undoing]), status=1)
    assert "there is nothing to undo" in done.stderr
    assert "someone else" not in done.stderr
    assert contents(server) == start
    reached = {record["key"]: record.get("value") for record in map(json.loads, middle.read_text().splitlines())}
    signs = {key: sign for sign, key in re.findall(r"^([-+~]) (\S+)$", foretold, re.M)}
    assert {key for key in signs if signs[key] == "+"} == reached.keys() - start.keys()
    assert {key for key in signs if signs[key] == "-"} == start.keys() - reached.keys()
    assert {key for key in signs if signs[key] == "~"} >= {key for key in start if reached.get(key) is not None}
    # Undoing in between, too.
    mixed = [command + "\\undo\n" * chance.randrange(3) for command in commands]
    server.ctl("--keep-going", input="".join([*mixed, undoing]), status=1)
    assert contents(server) == start


@pytest.mark.quick
def test_undo_shows_asks_and_leaves_the_changes_of_others(shell, server):
    server.client.fill([(b"/u/1", b"one"), (b"/u/2", b"two")])
    shell.run("txn then put /u/1 mine; put /u/2 mine; put /u/3 mine end")
    server.client.put(b"/u/2", b"theirs")
    server.client.compact(server.client.revision())
    for answer in "n", "y":
        shown = shell.enter("\\undo").expect(rf"(m1|{server.address}): Undo `txn then .*`\? \[y/N\] ")
        assert re.search(r"(?s)! /u/2 was changed by someone else.*~ /u/1.*- mine.*\+ one.*- /u/3", shown)
        assert contents(server)["/u/1"] == b"mine"
        outcome = shell.run(answer)
    assert "not undone for 1 key" in outcome
    assert contents(server) == {"/u/1": b"one", "/u/2": b"theirs"}
    assert "nothing to undo" in shell.run("\\undo")


def test_undo_is_guarded_while_it_asks_and_tells_of_a_lease_that_has_ended(shell, server):
    lease = server.client.grant(600).ID
    server.client.put(b"/l/1", b"1", lease=lease)
    server.client.put(b"/l/2", b"2")
    shell.enter("txn then del --prefix /l/ end").expect(r"\[y/N\] ")
    shell.run("y")
    server.client.revoke(lease)
    assert "/l/1 is not restored, because its lease has ended" in shell.enter("\\undo").expect(r"\[y/N\] ")
    server.client.put(b"/l/2", b"meanwhile")
    assert "/l/2 was changed by someone else" in shell.run("yes")
    assert contents(server) == {"/l/2": b"meanwhile"}


def test_undoing_a_revocation_grants_the_lease_again(server):
    lease = server.client.grant(600).ID
    server.client.put(b"k", b"1", lease=lease)
    server.ctl(input=f"lease revoke {lease:x}\nundo\n")
    assert server.client.get(b"k").kvs[0].lease == lease
    assert "granted with TTL(600s)" in server.ctl("lease", "timetolive", f"{lease:x}").stdout


def test_undo_does_not_reach_into_another_cluster(server, member):
    done = server.ctl(input=f"put k 1\ndel k\n\\endpoints {member.address}\n\\undo\n", status=1)
    assert "went to another cluster" in done.stderr
    assert contents(member) == {}


@pytest.mark.quick
def test_a_dry_run_runs_nothing_else(server, sandbox):
    server.client.fill([(b"/d/1", b"1"), (b"/d/2", b"2")])
    path, revision = sandbox.path("written"), server.client.revision()
    shown = server.ctl("--dry-run", input=f"del /d/1\nrole add r\nget /d/2 > {path}\nget /d/2 | tee {path}\nv=$(get /d/2)\nput /d/$v x\n").stdout
    assert shown.endswith("- /d/1\n~ /d/2\n    - 2\n    + x\n0 would be created, 1 would be changed, 1 would be deleted\n")
    assert "line 2 would run: role add r" in shown
    assert server.ctl("del", "--prefix", "/d/", "--dry-run").stdout.startswith("- /d/1\n- /d/2\n")
    assert server.ctl("put", "/d/3", "3", "--ttl=1h", "--dry-run").stdout.startswith("+ /d/3\n")
    assert server.ctl("txn", "--dry-run", input='value("/d/1") = "1"\n\ndel /d/2\n\n\n').stdout.startswith("- /d/2\n")
    assert (server.client.revision(), server.ctl("role", "list").stdout, path.exists()) == (revision, "", False)


def test_the_shell_has_a_dry_mode(shell, server):
    shell.run("\\dry-run on")
    assert "[dry run]" in shell.match[0]
    shell.paste("put a 1\nmv a b").expect(r"\+ b\r\n1 would be created")
    assert contents(server) == {}


@pytest.mark.quick
def test_cp_and_mv_say_whether_they_were_atomic(server):
    lease = server.client.grant(600).ID
    server.client.put(b"/one", b"\xff\n", lease=lease)
    assert server.ctl("cp", "/one", "/two").stdout == "1 key copied in one transaction\n"
    assert [(kv.value, kv.lease) for kv in server.client.everything().kvs] == [(b"\xff\n", lease)] * 2
    server.client.fill((b"/big/%03d" % i, b"v") for i in range(200))
    before = contents(server)
    for words, reason in ((("/big/000", "/two"), "--overwrite"), (("/none", "/x"), "there is no key"), (("/big/", "/x/"), "--prefix"),
                          (("--prefix", "/big/", "/x"), "slash"),
                          (("--prefix", "/big/0", "/big/00"), "is in both the source and the target"),
                          (("--prefix", "--atomic", "/big/", "/x/"), "does not fit")):
        assert reason in server.ctl("mv", *words, status=None).stderr
    assert contents(server) == before
    assert server.ctl("mv", "--prefix", "/big/", "/x/").stdout == "200 keys moved in 4 transactions, so not atomically\n"
    assert contents(server) == {key.replace("/big/", "/x/"): value for key, value in before.items()}


def test_a_move_stops_if_its_source_changes_while_it_asks(shell, server):
    server.client.fill([(b"from", b"1"), (b"to", b"2")])
    shell.enter("mv from to").expect(r"and replace 1 existing key\? \[y/N\] ")
    server.client.put(b"from", b"newer")
    assert "from was changed by someone else" in shell.run("y")
    assert contents(server) == {"from": b"newer", "to": b"2"}


def test_plans_keep_within_the_limits_of_the_server(sandbox):
    member = sandbox.member().start()
    wanted = {f"/k/{i:03}": b"%d" % i * 300 for i in range(scale(50, in_soak=150))} | {"/k/" + "long" * 500: b"v" * 17500}
    for key, value in wanted.items():
        member.client.put(key.encode(), value)
    member.stop()
    member.start("--max-txn-ops=7", "--max-request-bytes=20000", "--max-range-keys=20", "--max-range-bytes=10000",
                 "--max-client-bytes-per-second=400000")
    path = sandbox.path("export")
    member.ctl(input=f"export -o {path}\ndel --prefix /k/\nimport {path}\nmv --prefix /k/ /m/\n\\undo\n\\undo\n\\undo\n")
    again = member.ctl("export").stdout
    assert {record["key"]: record["value"].encode() for record in map(json.loads, again.splitlines())} == wanted


@pytest.mark.parametrize("options", ["--order=DESCEND", "--sort-by=VALUE", "--sort-by=MODIFY --order=DESCEND", "--sort-by=CREATE",
                                     "--sort-by=VALUE --order=ASCEND",
                                     "--sort-by=VERSION --order=DESCEND", "--min-mod-rev={after}", "--max-create-rev={first}"])
def test_a_dry_run_picks_the_key_that_the_run_picks(server, options):
    server.client.put(b"/q/2", b"c")
    first = server.client.revision()
    for key, value in (b"/q/1", b"b"), (b"/q/3", b"a"), (b"/q/2", b"c"):
        server.client.put(key, value)
    script = f"k=$(get /q/ --prefix --keys-only --limit=1 {options.format(first=first, after=first + 2)})\ndel $k\n"
    planned = server.ctl("--dry-run", input=script).stdout.splitlines()[0]
    server.ctl(input=script)
    [deleted] = {"/q/1", "/q/2", "/q/3"} - set(contents(server))
    assert planned == f"- {deleted}"


def test_undo_stays_in_its_context_though_the_cluster_ids_are_equal(start_shell, server, sandbox):
    shell = start_shell(XDG_CONFIG_HOME=sandbox.folder)
    shell.run(f"context set a --endpoints={server.address}; context set b --endpoints={server.address}")
    shell.run("\\connect a; put k v; \\connect b")
    assert "\\connect a to undo it" in shell.run("undo --dry-run")
    assert "by undoing `put k v`" in shell.run("\\connect a; undo --dry-run")
