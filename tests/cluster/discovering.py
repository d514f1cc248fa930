"""What the tests of discovery share."""
from harness.programs import OURS
from harness.waiting import wait_for


def seeker(sandbox, *flags, release=OURS, **settings):
    """A member that does not know its cluster."""
    member = sandbox.member(*flags, release=release, **settings)
    member.initial_cluster = ""
    return member


def assert_gives_up(member, reason):
    """Of a member that has been spawned."""
    assert member.ended(60) == 1
    assert reason in member.log()


def names_at(member):
    return sorted(listed.name for listed in member.client.member_list_().members)


def assert_one_cluster(members):
    names = sorted(member.name for member in members)
    for member in members:
        member.wait_until_ready()
    wait_for("all know all", lambda: all(names_at(member) == names for member in members))
    wait_for("a write", lambda: members[0].client.put(b"found", b"each other"))
    for member in members:
        assert wait_for("a read", lambda member=member: member.client.get(b"found")).count == 1
