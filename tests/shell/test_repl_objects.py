"""The shell completes and names permissions, leases and members."""
import re

import pytest
from harness.manuals import usages_of
from harness.programs import OURS
from harness.waiting import wait_for

LEASE, OTHER_LEASE = 0x1234abcd00000001, 0x7654fedc99999999
PERMISSIONS = ["/team/ --prefix", "/team/", "/a /c", "/z --from-key", '"" --prefix', '--prefix "/with blank/"', "--prefix -- -dash"]
# Tab cannot know these operands: new names, numbers, files and programs. Nor does it know contexts, settings, clients or rules.
NOT_COMPLETED = ("backup", "bundle", "client", "compaction", "completion", "config", "context", "diagnose", "downgrade", "elect", "import",
                 "lease grant", "lock", "make-mirror", "member add", "member grow", "role add", "rule", "snapshot", "user add")
# These are completed but not run: they do not end, need an editor, a password or more members, or have over thirty offers.
NOT_RUN = ("edit", "help", "member move", "member ok-to-stop", "member remove", "member replace", "user passwd", "watch")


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


def complete_lines(shell, line, operands):
    """Yields the lines that Tab can make, with this many more operands."""
    offers = offers_after(shell, line)
    assert offers, f"nothing is offered after {line!r}"
    for offer in offers:
        yield from complete_lines(shell, f"{line}{offer} ", operands - 1) if operands > 1 else [line + offer]


def furnish(member):
    """Makes the objects that are missing."""
    for lease, key in ((LEASE, b"session"), (OTHER_LEASE, b"token")):
        if lease not in member.client.leases():
            member.client.grant(3600, lease)
        member.client.put(key, b"12345", lease=lease)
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


def test_every_command_accepts_what_tab_offers(member, furnished):
    endings = {"lease keep-alive": " --once", "member update": f" --peer-urls {member.peer_url}", "put": " value", "cp": " copy",
               "mv": " moved", "diff": " session", "revert": " --rev 3"}
    for path, usage in usages_of(OURS.etcdctl).items():
        usage = usage.replace("[options]", "").strip()
        if not usage or path.startswith(NOT_COMPLETED):
            continue
        if path == "member promote":
            assert offers_after(furnished, f"{path} ") == [], "there is no learner"
            continue
        furnish(member)
        operands = 1 if path in endings else max(usage.count("<"), 1)
        for line in list(complete_lines(furnished, f"{path} ", operands)):
            if path not in NOT_RUN:
                assert "Error" not in run_confirmed(furnished, line + endings.get(path, "")), line
        member.client.delete(b"\0", range_end=b"\0")


def test_tab_completes_a_permission_whole(furnished):
    furnished.complete("role revoke-permission search /w\t", r'"/with blank/" --prefix $')
    furnished.complete('role revoke-permission search "/w\t', r'"/with blank/" --prefix $')
    furnished.complete("role revoke-permission search --prefix /t\t", "--prefix /team/ $")
    furnished.complete("role revoke-permission search /a \t", "/a /c $")
    assert len(offers_after(furnished, "role revoke-permission search ")) == len(PERMISSIONS)
    assert offers_after(furnished, "user revoke-role ann ") == ["search"]

    advice = furnished.run("role revoke-permission search /with").split("to revoke it: ")[1].strip()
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


def test_results_and_errors_name_members(member, furnished):
    for word in ("m1", f"{member.id():x}"):
        assert f"to {member.id():x} (m1)\n" in furnished.run(f"move-leader {word}")
    assert "did you mean m1" in furnished.run(f"move-leader {member.id() ^ 1:x}")
    assert "did you mean m1" in furnished.run("move-leader m11")
    assert "m1" not in member.ctl("move-leader", "m1").stdout
