"""Replays the transcripts of etcd's tools with our client and etcd's, against our server and etcd's. Exit status, output and
errors must be as recorded, apart from values that change in each run. Where a program may differ, a table has the expected
result and the reason:

    v36.json          our client follows etcd 3.6
    server-ours.json  our server follows etcd 3.6
    server-3.5.json   a real server of another 3.5 release
    client-3.5.json   a real client of another 3.5 release
    timing.json       every pair: times that are too short for a busy machine, or needlessly long

The classes are there because one worker runs a whole class.
"""
import pytest
from harness.member import STAYS_AT_35
from harness.programs import ETCD35, OURS
from transcript_player import HERE, Player, read_table, read_transcript

QUICK = ("kv", "txn", "alarm")
ALWAYS_WITH_REAL_CLIENT = ("txn", "auth", "alarm")  # the soak has all pairs for all transcripts


def pairs_for(*transcripts):
    def case(transcript, client, server):
        in_check = server is OURS and (client is OURS or transcript in ALWAYS_WITH_REAL_CLIENT)
        marks = pytest.mark.soak if not in_check else pytest.mark.quick if client is OURS and transcript in QUICK else ()
        return pytest.param(transcript, client, server, marks=marks, id=f"{transcript}-{client}_client-{server}_server")
    return pytest.mark.parametrize("transcript, client, server", [
        case(transcript, client, server) for transcript in transcripts for client in (OURS, ETCD35) for server in (OURS, ETCD35)])


def replay(sandbox, transcript, client, server):
    flags = {"watch": [f"--{'' if server.ours else 'experimental-'}watch-progress-notify-interval=1s"],
             "alarm": ["--quota-backend-bytes=1048576"]}.get(transcript, [])
    flags.append("--bcrypt-cost=4")  # a login must fit into the two seconds that a client gives it, on a busy machine too
    names = ["default", "mirror"] if transcript == "maintenance" else ["default"]
    player = Player(sandbox, client, [sandbox.member(*flags, name=name, release=server, env=STAYS_AT_35).start() for name in names])
    report = ["\n    ".join([f"{case['name']}: {' '.join(case['argv'])[:100]}", *problems])
              for case in player.cases(transcript) if (problems := player.play(case))]
    if report:
        pytest.fail("\n".join(report), pytrace=False)


class TestKeys:
    @pairs_for("kv", "txn", "watch")
    def test_output_is_as_recorded(self, sandbox, transcript, client, server):
        replay(sandbox, transcript, client, server)


class TestLeases:
    @pairs_for("lease", "lock-elect")
    def test_output_is_as_recorded(self, sandbox, transcript, client, server):
        replay(sandbox, transcript, client, server)


class TestCluster:
    @pairs_for("member", "endpoint", "auth")
    def test_output_is_as_recorded(self, sandbox, transcript, client, server):
        replay(sandbox, transcript, client, server)


class TestMaintenance:
    @pairs_for("maintenance", "alarm", "snapshot")
    def test_output_is_as_recorded(self, sandbox, transcript, client, server):
        replay(sandbox, transcript, client, server)


class TestFirstSteps:
    @pairs_for("tutorial", "errors")
    def test_output_is_as_recorded(self, sandbox, transcript, client, server):
        replay(sandbox, transcript, client, server)


@pytest.mark.quick
@pytest.mark.parametrize("table", sorted(path.name for path in HERE.glob("*.json")))
def test_each_deviation_names_a_recorded_command_and_gives_a_reason(table):
    recorded = {f"{path.stem}/{case['name']}" for path in HERE.glob("transcripts/*.jsonl") for case in read_transcript(path.stem)}
    for name, entries in read_table(table).items():
        assert name in recorded
        assert all(entry["why"] for entry in entries)
