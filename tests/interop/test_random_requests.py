"""Sends random requests, many of them oddly encoded, to our server and to a reference. Every difference is a fault, unless
request_differences.py gives its reason. A round begins with new servers and has one seed."""
import contextlib
import dataclasses
import itertools
import queue
import threading

import pytest
import request_differences as differences
from harness.client import grpc
from harness.options import scale, seeds
from harness.programs import ETCD35, ETCD36, LAST_RELEASE, OURS, built, run
from harness.sandbox import Sandbox
from harness.users import BAD_TOKEN, DENIED, OK, USER_EMPTY
from harness.waiting import LIMIT, wait_for
from request_encodings import Encoder, decode
from request_generator import LEARNER, LONG_TTL, NEW_URL, PEER_URL, ROOT_PASSWORD, SELF, Generator, Request

pytestmark = pytest.mark.hostile

STEPS = scale(500, in_soak=1000)
STEPS_PER_LOOK = 50  # at the whole state; 1 finds the request that has changed it
REFERENCES = {ETCD35: "3.5", ETCD36: "3.6", LAST_RELEASE: "last"}  # as request_differences.py calls them
FLAGS = ["--bcrypt-cost=4", "--unsafe-no-fsync", "--log-level=error"]
PASSING = [grpc.StatusCode[name].value[0] for name in ("UNAVAILABLE", "DEADLINE_EXCEEDED", "CANCELLED")]
NOT_PERMITTED = (USER_EMPTY, DENIED, BAD_TOKEN)  # then another login is likely
WRITES = ("KV/Put", "KV/DeleteRange", "KV/Txn")
# Values that depend on the time, the release or the layout of the database.
OWN_VALUES = {"Status": ("version", "dbSize", "dbSizeInUse", "raftIndex", "raftTerm", "raftAppliedIndex", "errors"),
              "Hash": ("hash",), "Authenticate": ("token",)}


@dataclasses.dataclass
class Answer:
    status: tuple
    fields: dict = dataclasses.field(default_factory=dict)


class Interrupted(AssertionError):
    """The leader or the time was lost."""


def status_of(error):
    return error.code().value[0], error.details()


class Side:
    """A server, and a client whose requests and answers have no ids or addresses of that server in them."""

    def __init__(self, name, server):
        self.name, self.server = name, server
        self.channel = server.client.channel
        self.token = None
        self.sent = b""
        self.new_urls = (b"http://127.0.1.%d:%d" % (host, server.peer_port) for host in itertools.count(1))  # nobody listens there
        self.own = {LEARNER: 2}  # until there is one: no member's id
        self.names = {server.endpoint.encode(): "client URL"}
        self.call_it(PEER_URL, server.peer_url.encode())
        self.call_it(SELF, self.ask("Maintenance/Status")["header"]["member_id"])

    def call_it(self, name, value):
        self.own[name], self.names[value] = value, name

    def localize(self, value):
        if isinstance(value, dict):
            return {name: self.localize(inner) for name, inner in value.items()}
        if isinstance(value, list):
            return [self.localize(inner) for inner in value]
        if value is NEW_URL:
            self.call_it(NEW_URL, next(self.new_urls))
        return self.own[value] if isinstance(value, str) else value

    def generalize(self, value):
        if isinstance(value, dict):
            return {name: self.generalize(inner) for name, inner in value.items() if name not in ("cluster_id", "member_id", "raft_term")}
        if isinstance(value, list):
            return [self.generalize(inner) for inner in value]
        return self.names.get(value, value)

    def encode(self, request):
        self.sent = request.encode(self.localize(request.fields), differences.never_empty(request))
        return self.sent

    def options(self):
        return {"timeout": LIMIT, "metadata": [("token", self.token)] if self.token else []}

    def exchange(self, request):
        path, data = "/etcdserverpb." + request.path, self.encode(request)
        try:
            if request.method == "LeaseKeepAlive":
                data = list(self.channel.stream_stream(path)(iter([data]), **self.options()))[0]
            else:
                data = self.channel.unary_unary(path)(data, **self.options())
        except grpc.RpcError as error:
            return Answer(status_of(error))
        return Answer(OK, decode(request.stem + "Response", data))

    def ask(self, path, **fields):
        answer = self.exchange(Request(path, fields))
        if answer.status != OK:
            raise (Interrupted if answer.status[0] in PASSING else AssertionError)(f"{self.name}: {path} {fields}: {answer.status}")
        return answer.fields

    def log_in_as_root(self):
        self.token = None
        try:
            self.token = self.ask("Auth/Authenticate", name=b"root", password=ROOT_PASSWORD)["token"].decode()
        except AssertionError as failure:
            if "authentication is not enabled" not in str(failure):
                raise

    def call(self, request):
        answer = self.exchange(request)
        fields, method = answer.fields, request.method
        if answer.status == OK and method == "Authenticate":
            self.token = fields["token"].decode()
        if answer.status == OK and method == "MemberAdd":
            self.call_it(LEARNER, fields["member"]["ID"])
        if answer.status == OK and method == "LeaseGrant" and (fields["TTL"] < LONG_TTL or not request.fields["ID"]):
            self.exchange(Request("Lease/LeaseRevoke", {"ID": fields.pop("ID")}))  # it would expire, or has an id of its own
        if method == "LeaseTimeToLive" and fields.get("TTL", 0) > 0:
            fields["TTL"] = fields["grantedTTL"] - fields["TTL"] < LONG_TTL / 10
        return Answer(answer.status, self.comparable(method, fields))

    def comparable(self, method, fields):
        fields = {name: value for name, value in self.generalize(fields).items() if name not in OWN_VALUES.get(method, ())}
        for unordered in {"keys", "leases", "alarms", "members"} & set(fields):
            fields[unordered].sort(key=repr)
        return fields

    def state(self):
        """All that requests can change, as root sees it."""
        def look(path, **fields):
            return self.comparable(path.split("/")[1], {**self.ask(path, **fields), "header": {}})

        token = self.token
        try:
            self.log_in_as_root()
            state = {"auth": look("Auth/AuthStatus"), "alarms": look("Maintenance/Alarm")}  # through the log: all else is applied
            keys = self.ask("KV/Range", key=b"\0", range_end=b"\0")
            state.update(revision=keys["header"]["revision"], keys=keys.get("kvs"))
            for lease in look("Lease/LeaseLeases").get("leases", ()):
                state[f"lease {lease}"] = {**look("Lease/LeaseTimeToLive", keys=1, **lease), "TTL": None}
            for name in look("Auth/UserList").get("users", ()):
                state[f"user {name}"] = look("Auth/UserGet", name=name)
            for name in look("Auth/RoleList").get("roles", ()):
                state[f"role {name}"] = None if name == b"root" else look("Auth/RoleGet", role=name)
            return state
        finally:
            self.token = token


class Watch:
    """A stream with one watcher."""

    def __init__(self, side, request):
        self.side, self.requests, self.responses = side, queue.Queue(), queue.Queue()
        self.requests.put(side.encode(request))
        self.stream = side.channel.stream_stream("/etcdserverpb.Watch/Watch")(iter(self.requests.get, None), **side.options())
        threading.Thread(target=self.read, daemon=True).start()
        self.created = self.responses.get()

    def read(self):
        try:
            for data in self.stream:
                self.responses.put(Answer(OK, self.side.generalize(decode("WatchResponse", data))))
            self.responses.put(Answer(OK, {"canceled": "the stream has ended"}))
        except grpc.RpcError as error:
            self.responses.put(Answer(status_of(error)))

    def finish(self, has_begun):
        """Returns all that the watcher receives until it has caught up and is cancelled. A server answers a progress request
        only when the watcher has caught up."""
        last, events = self.created, []
        cancel = Encoder().message("WatchRequest", {"cancel_request": {"watch_id": last.fields.get("watch_id", 0)}})
        if not has_begun:
            self.requests.put(cancel)
        while last.status == OK and not last.fields.get("canceled"):
            try:
                last = self.responses.get(timeout=0.01)
            except queue.Empty:
                self.requests.put(Encoder().message("WatchRequest", {"progress_request": {}}))
                continue
            events += last.fields.get("events", ())
            if not last.fields.keys() & {"events", "canceled"}:
                self.requests.put(cancel)
        self.requests.put(None)
        self.stream.cancel()
        return Answer(last.status, {"created": self.created.fields, "events": events, "last": {**last.fields, "header": None}})


def assert_equal_states(sides, states):
    lines = [f"\n  {name}\n" + "\n".join(f"    {side.name}: {state.get(name)}" for side, state in zip(sides, states, strict=True))
             for name in sorted({*states[0], *states[1]}) if states[0].get(name, ()) != states[1].get(name, ())]
    if lines:
        pytest.fail("the states differ in" + "".join(lines))


def rows_of(server):
    """The rows of users and roles of a server that has stopped."""
    rows = {}
    for bucket in ("auth", "authUsers", "authRoles"):
        dump = run(built("tests/bolt/bolt_tool"), "dump", server.db, bucket)
        for key, value in (map(bytes.fromhex, line.split()) for line in dump.stdout.splitlines()):
            rows[f"{bucket} {key}"] = differences.user_row(value) if bucket == "authUsers" else value
    return rows


class Round:
    def __init__(self, release, seed):
        self.release, self.reference, self.generator = release, REFERENCES[release], Generator(seed)
        self.sides = []
        self.recent = []  # the requests since the states were last equal
        self.succeeded = 0

    def note(self, side, request, answer):
        self.recent.append(f"{request.path} {request.fields} to {side.name} as {side.sent.hex() or 'nothing'}: {answer.status}")
        if answer.status == OK:
            self.generator.learn(request, answer.fields)
            self.succeeded += 1

    def play(self, sandbox):
        self.start(sandbox)
        for request in self.generator.opening():
            self.step(request)
        for number in range(1, STEPS + 1):
            self.step(self.generator.request())
            if number % STEPS_PER_LOOK == 0 or number == STEPS:
                assert_equal_states(self.sides, self.states())
                self.recent.clear()
        assert self.succeeded > STEPS / 20
        for side in self.sides:
            side.server.stop()
        assert_equal_states(self.sides, [rows_of(side.server) for side in self.sides])


class Apart(Round):
    """Both servers get each request. Answers, error codes and texts must be equal, and so must be the resulting state."""

    def start(self, sandbox):
        servers = [sandbox.member(*FLAGS, name=str(release), release=release) for release in (OURS, self.release)]
        for server in servers:
            server.name = "m"  # in the answers; the files keep their names
            server.spawn()
        self.sides = [Side(str(server.release), server.wait_until_ready()) for server in servers]

    def states(self):
        return [side.state() for side in self.sides]

    def compare(self, request, mine, other):
        if not differences.is_tolerated(self.reference, request, mine, other) and mine != other:
            pytest.fail(f"the answers to {request.path} {request.fields} differ\n  ours: {mine}\n  {self.reference}: {other}")

    def step(self, request):
        ours, theirs = self.sides
        if differences.is_never_sent(self.reference, request, self.generator):
            return
        if request.method == "Watch":
            self.watch(request)
            return
        mine = ours.call(request)
        self.note(ours, request, mine)
        if not differences.is_withheld(self.reference, request, mine):
            self.compare(request, mine, theirs.call(request))
        if request.method == "AuthDisable" and mine.status == OK or self.generator.chance(0.01):
            ours.token = theirs.token = None
        if mine.status in NOT_PERMITTED and self.generator.chance(0.4):
            self.step(self.generator.request(["Auth/Authenticate"]))

    def watch(self, request):
        watches = [Watch(self.sides[0], request), Watch(self.sides[1], request)]
        sent = self.sides[0].sent
        self.step(self.generator.request(WRITES))
        revision = self.generator.revision
        mine, other = (watch.finish(request.fields["create_request"].get("start_revision", 0) <= revision) for watch in watches)
        self.sides[0].sent = sent
        self.note(self.sides[0], request, mine)
        self.compare(request, mine, other)


class Together(Round):
    """Both are members of one cluster, and one of them gets each request. Their states must stay equal."""

    def start(self, sandbox):
        self.sides = [Side(str(server.release), server) for server in sandbox.cluster([OURS, self.release], *FLAGS).start()]
        self.sides[1].own, self.sides[1].names = self.sides[0].own, self.sides[0].names  # the ids are the same here

    def states(self):
        """On a busy machine the leader may change, and a request that has timed out may take effect later."""
        def state_of(side):
            side.server.check_alive()
            try:
                return side.state()
            except Interrupted:
                return None

        def steady_states():
            ours, theirs, again = (state_of(side) for side in (*self.sides, self.sides[0]))
            return ours and theirs and ours == again and [ours, theirs]
        return wait_for("the states of both members", steady_states, 3 * LIMIT)

    def step(self, request):
        if request.path.startswith(("Watch", "Cluster")) or request.method in ("MoveLeader", "Downgrade", "Defragment"):
            return
        side = self.generator.pick(self.sides[:1], self.sides[1:], 0.3)
        if differences.is_never_sent(self.reference, request, self.generator):
            return
        if differences.splits_cluster(self.reference, request, self.generator, side is self.sides[0]):
            return
        answer = side.call(request)
        self.note(side, request, answer)
        if answer.status in NOT_PERMITTED and self.generator.chance(0.4):
            with contextlib.suppress(Interrupted):
                side.log_in_as_root()
        for member in self.sides:
            member.server.check_alive()


@pytest.mark.parametrize("kind", [Apart, Together])
@pytest.mark.parametrize("reference", REFERENCES)
def test_random_requests_have_the_same_effect_as_in(reference, kind):
    rounds = 0
    for seed in seeds([1], share=1 / (2 * len(REFERENCES))):
        game = kind(reference, seed)
        try:
            with Sandbox() as sandbox:
                game.play(sandbox)
        except (Exception, pytest.fail.Exception):
            print("the last requests:", *game.recent, sep="\n")
            print(f"to repeat it: --soak --seconds=1 --seed={seed} -k 'random_requests and {reference} and {kind.__name__}'")
            raise
        rounds += 1
    print(f"{rounds} rounds")


@pytest.mark.quick
@pytest.mark.parametrize("reference", [ETCD35, ETCD36])
def test_the_hash_of_a_revision_that_deletes_all_keys_and_puts_one_again_is_that_of(reference):
    rewrite = [{"request_delete_range": {"key": b"\0", "range_end": b"\0"}}, {"request_put": {"key": b"a"}}]
    game = Apart(reference, seed=1)
    with Sandbox() as sandbox:
        game.start(sandbox)
        for side in game.sides:
            side.ask("KV/Put", key=b"a")
            side.ask("KV/Compact", revision=2, physical=1)
            side.ask("KV/Txn", success=rewrite)
        mine, other = (side.ask("Maintenance/HashKV", revision=3)["hash"] for side in game.sides)
        assert mine == other
