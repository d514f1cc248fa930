"""Draws requests of the KV, lease, auth, watch, cluster and maintenance calls, for test_random_requests.py.

Values come from small sets, so that requests meet each other's keys, leases and users, and now and then from the boundaries
of their type. What is drawn depends only on the seed and on what our server has answered.
"""
import collections
import dataclasses
import random

from request_encodings import Encoder, parts

INT64_MAX = (1 << 63) - 1
BOUNDARIES = [-1, -INT64_MAX - 1, INT64_MAX, 1 << 31, 1 << 32]
KEYS = [b"a", b"a\0", b"ab", b"b", b"c", b"\0", b"\xff", b"\xff\xff"]
USERS = [b"root", b"u", b"v", b"caf\xe9", b"root\0x"]
ROLES = [b"root", b"r", b"s", b"\xfe\x1b", b"r\0"]
PASSWORDS = [b"pw", b"\xa3\xff", b"p" * 72]
ROOT_PASSWORD = b"pw"  # never changes, so that the state can always be read
LEASES = [1, 2, -1, INT64_MAX]
LONG_TTL = 100000  # no round lasts as long

# Ids and addresses differ between the servers. Each puts its own in the place of these. No new URL is used twice: etcd
# makes a member's id of its URL and the current second.
SELF, LEARNER, PEER_URL, NEW_URL = "self", "learner", "peer URL", "new URL"
BAD_URLS = [b"", b"127.0.0.1", b"http://127.0.0.1", b"ftp://127.0.0.1:1", b"http://127.0.0.1:1/path", b"http://\x01:1"]


@dataclasses.dataclass
class Request:
    path: str
    fields: dict
    oddity: int = 0  # the seed of the encoding; 0: canonical
    is_malformed: bool = False

    @property
    def method(self):
        return self.path.split("/")[1]

    @property
    def stem(self):
        """The name of its messages, without "Request" or "Response"."""
        if self.path.startswith("Auth/") and not self.method.startswith("Auth"):
            return "Auth" + self.method
        return "Compaction" if self.method == "Compact" else self.method

    def encode(self, fields, never_empty=()):
        if not self.oddity:
            return Encoder().message(self.stem + "Request", fields)
        chance = random.Random(self.oddity)
        encoder = Encoder(chance, chance.choice([0.05, 0.2, 0.5]), never_empty)
        return encoder.message(self.stem + "Request", fields) + (encoder.flaw(self.stem + "Request") if self.is_malformed else b"")


def _may_have_rewritten(txn, answer):
    """A transaction may put a key that it deletes only if the deleted range has an open end."""
    starts = [part["request_delete_range"].get("key", b"") for part in parts(txn)
              if part.get("request_delete_range", {}).get("range_end") == b"\0"]
    overlaps = any(part["request_put"].get("key", b"") >= start for part in parts(txn) if "request_put" in part for start in starts)
    return overlaps and any(part.get("deleted") for part in parts(answer)) and any("response_put" in part for part in parts(answer))


def _span_of(fields):
    return {"key": fields["key"], "range_end": fields.get("range_end", b"")}


class Generator:
    def __init__(self, seed):
        self.random = random.Random(seed)
        self.revision = 1
        self.alarms = []  # those that are active
        self.has_auth = False
        self.passwords = {}
        self.permissions = collections.defaultdict(list)  # by role; the ranges that it may have
        self.rewrites = set()  # the revisions that may have deleted a key and put it again

    def learn(self, request, answer):
        """Notes a successful answer."""
        self.revision = max(self.revision, answer.get("header", {}).get("revision", 0))
        if request.method == "Txn" and _may_have_rewritten(request.fields, answer):
            self.rewrites.add(answer["header"]["revision"])
        if request.method in ("AuthEnable", "AuthDisable"):
            self.has_auth = request.method == "AuthEnable"
        if request.method in ("UserAdd", "UserChangePassword"):
            self.passwords[request.fields["name"]] = request.fields["password"]
        if request.method == "RoleGrantPermission":
            self.permissions[request.fields["name"]].append(_span_of(request.fields["perm"]))
        if request.method == "RoleRevokePermission":
            spans = self.permissions[request.fields["role"]]
            spans[:] = [span for span in spans if span != _span_of(request.fields)]
        if request.method == "RoleDelete":
            self.permissions[request.fields["role"]].clear()
        if request.method == "Alarm" and request.fields["action"] in (1, 2):
            alarm = {name: request.fields[name] for name in ("memberID", "alarm")}
            self.alarms = [other for other in self.alarms if other != alarm] + [alarm] * (request.fields["action"] == 1)

    # ---- values ----

    def chance(self, share):
        return self.random.random() < share

    def pick(self, usual, rare=(), share=0.04):
        return self.random.choice(rare if rare and self.chance(share) else usual)

    def some(self, share, **fields):
        return {name: value for name, value in fields.items() if self.chance(share)}

    def enum(self, count):
        return self.pick(range(count), [count, -1, (1 << 31) - 1])

    def key(self):
        return self.pick(KEYS, [b"", b"k" * 300], 0.02)

    def span(self):
        return {"key": self.key(), **self.some(0.5, range_end=self.pick([*KEYS, b"\0", b"\xff"]))}

    def value(self):
        return self.pick([b"", b"1", b"2", b"\0\xff"], [b"v" * 127, b"v" * 128, b"v" * 20000])

    def near_revision(self):
        return self.pick([max(0, self.revision - back) for back in (-1, 0, 0, 1, 2, 5, 20)], [0, 1, *BOUNDARIES], 0.15)

    def lease(self):
        return self.pick(LEASES, [0, 99, -INT64_MAX - 1])

    def user(self):
        return self.pick(USERS, [b""])

    def role(self):
        return self.pick(ROLES, [b""])

    def credentials(self):
        name = self.user()
        return {"name": name, "password": ROOT_PASSWORD if name == b"root" else self.pick(PASSWORDS, [b"", b"p" * 73, b"p\0w"], 0.15)}

    def member(self):
        return self.pick([LEARNER], [0, 1, (1 << 64) - 1], 0.3)

    # ---- messages ----

    def range(self):
        limits = {f"{bound}_{kind}_revision": self.near_revision() for bound in ("min", "max") for kind in ("mod", "create")}
        return {**self.span(), **self.some(0.08, **limits), **self.some(0.15, serializable=1, keys_only=1, count_only=1),
                **self.some(0.3, limit=self.pick([1, 2, 3], BOUNDARIES, 0.2), revision=self.near_revision(), sort_order=self.enum(3),
                            sort_target=self.enum(5))}

    def put(self):
        return {"key": self.key(), **self.some(0.8, value=self.value()), **self.some(0.25, lease=self.lease(), prev_kv=1),
                **self.some(0.06, ignore_value=1, ignore_lease=1)}

    def delete_range(self):
        return {**self.span(), **self.some(0.5, prev_kv=1)}

    def compare(self):
        operands = [("version", self.pick([0, 1, 2], BOUNDARIES)), ("create_revision", self.near_revision()),
                    ("mod_revision", self.near_revision()), ("value", self.value()), ("lease", self.pick([0, *LEASES]))]
        target = self.enum(5)
        operand = [operands[target]] if target in range(5) and self.chance(0.85) else self.random.sample(operands, self.pick([0, 1]))
        return {"result": self.enum(4), "target": target, **self.span(), **dict(operand)}

    def operation(self, depth):
        kind = self.pick(["range", "put", "put", "delete_range"] + ["txn"] * (depth < 3), [None], 0.01)
        return {} if kind is None else {f"request_{kind}": self.txn(depth + 1) if kind == "txn" else getattr(self, kind)()}

    def txn(self, depth=0):
        if self.chance(0.01):
            return {self.pick(["success", "failure"]): [{"request_range": {"key": b"a"}}] * self.pick([127, 128, 129])}
        return {"compare": [self.compare() for _ in range(self.pick([0, 1, 1, 2]))],
                **{branch: [self.operation(depth) for _ in range(self.pick([0, 1, 1, 2, 3]))] for branch in ("success", "failure")}}

    def watch(self):
        return {"create_request": {**self.span(), **self.some(0.6, start_revision=self.near_revision(), prev_kv=1), **self.some(
            0.25, filters=[self.enum(2) for _ in range(self.pick([1, 2, 3]))], watch_id=self.pick([1, 7], BOUNDARIES, 0.3), fragment=1)}}

    def lease_grant(self):
        return {"ID": self.lease(), "TTL": self.pick([LONG_TTL], [0, 1, 9000000000, 9000000001, *BOUNDARIES], 0.25)}

    def user_add(self):
        fields = self.credentials()
        options = {} if fields["name"] == b"root" else self.some(0.2, no_password=1)
        return {**fields, **self.some(0.7, options=options), **self.some(0.1, hashedPassword=b"bm9uZQ==")}

    def login(self):
        name = self.pick([*USERS, b"root"])
        return {"name": name, "password": self.pick([self.passwords.get(name, b"pw")], [b"", b"pw\0", *PASSWORDS], 0.15)}

    def grant_permission(self):
        return {"name": self.role(), **self.some(0.97, perm={"permType": self.enum(3), **self.span()})}

    def revoke_permission(self):
        role = self.role()
        return {"role": role, **self.pick([*self.permissions[role], self.span()])}

    def alarm(self):
        if self.alarms:
            return {"action": 2, **self.pick(self.alarms)}
        return {"action": self.enum(3), "memberID": self.pick([SELF, 0, 1]), "alarm": self.enum(3)}

    def member_add(self):
        """A voter would cost the quorum, so it only comes with addresses that are refused."""
        if self.chance(0.5):
            return {"peerURLs": [self.pick([NEW_URL, NEW_URL, PEER_URL])], "isLearner": 1}
        return {"peerURLs": [self.pick(BAD_URLS) for _ in range(self.pick([0, 1, 2]))], **self.some(0.5, isLearner=1)}

    def member_update(self):
        return {"ID": self.member(), "peerURLs": [self.pick([NEW_URL, NEW_URL, PEER_URL], BAD_URLS, 0.4)]}

    def calls(self):
        """(weight, path, function that draws the fields)"""
        return [
            (14, "KV/Range", self.range),
            (14, "KV/Put", self.put),
            (4, "KV/DeleteRange", self.delete_range),
            (20, "KV/Txn", self.txn),
            (1, "KV/Compact", lambda: {"revision": self.near_revision(), "physical": 1}),
            (1.5, "Watch/Watch", self.watch),
            (4, "Lease/LeaseGrant", self.lease_grant),
            (1, "Lease/LeaseRevoke", lambda: {"ID": self.lease()}),
            (1, "Lease/LeaseKeepAlive", lambda: {"ID": self.lease()}),
            (2, "Lease/LeaseTimeToLive", lambda: {"ID": self.lease(), **self.some(0.7, keys=1)}),
            (0.5, "Lease/LeaseLeases", dict),
            (1, "Auth/AuthEnable", dict),
            (0.7, "Auth/AuthDisable", dict),
            (0.5, "Auth/AuthStatus", dict),
            (5, "Auth/Authenticate", self.login),
            (3, "Auth/UserAdd", self.user_add),
            (0.7, "Auth/UserChangePassword", self.credentials),
            (0.4, "Auth/UserDelete", lambda: {"name": self.user()}),
            (1, "Auth/UserGet", lambda: {"name": self.user()}),
            (0.5, "Auth/UserList", dict),
            (4, "Auth/UserGrantRole", lambda: self.pick([{"user": self.user(), "role": self.pick(ROLES[1:], [b"", b"root"])}],
                                                        [{"user": b"root", "role": b"root"}], 0.2)),
            (1, "Auth/UserRevokeRole", lambda: {"name": self.user(), "role": self.role()}),
            (2, "Auth/RoleAdd", lambda: {"name": self.role()}),
            (0.4, "Auth/RoleDelete", lambda: {"role": self.role()}),
            (1, "Auth/RoleGet", lambda: {"role": self.role()}),
            (0.5, "Auth/RoleList", dict),
            (7, "Auth/RoleGrantPermission", self.grant_permission),
            (2, "Auth/RoleRevokePermission", self.revoke_permission),
            (0.5, "Cluster/MemberList", lambda: self.some(0.5, linearizable=1)),
            (0.7, "Cluster/MemberAdd", self.member_add),
            (0.4, "Cluster/MemberUpdate", self.member_update),
            (0.3, "Cluster/MemberPromote", lambda: {"ID": self.pick([self.member(), SELF])}),
            (0.4, "Cluster/MemberRemove", lambda: {"ID": self.member()}),
            (20 if self.alarms else 1, "Maintenance/Alarm", self.alarm),
            (0.3, "Maintenance/Status", dict),
            (0.2, "Maintenance/Hash", dict),
            (1, "Maintenance/HashKV", lambda: self.some(0.7, revision=self.near_revision())),
            (0.1, "Maintenance/Defragment", dict),
            (0.3, "Maintenance/MoveLeader", lambda: {"targetID": self.pick([self.member(), SELF])}),
            (0.3, "Maintenance/Downgrade", lambda: {"action": self.pick([0, 2], [3, -1]),
                                                    "version": self.pick([b"3.5", b"3.5.0", b"3.4", b"3.6", b"4.0", b"", b"x"])}),
        ]

    def opening(self):
        """Requests without which most others would be refused for long."""
        yield Request("Auth/UserAdd", {"name": b"root", "password": ROOT_PASSWORD})
        yield Request("Auth/UserGrantRole", {"user": b"root", "role": b"root"})
        for path in ("Lease/LeaseGrant", "Auth/UserAdd", "Auth/RoleAdd", "Auth/UserGrantRole", "Auth/RoleGrantPermission"):
            for _ in range(10):
                yield self.request([path])

    def request(self, only=None):
        calls = [call for call in self.calls() if only is None or call[1] in only]
        _, path, draw = self.random.choices(calls, [call[0] for call in calls])[0]
        oddity = self.random.getrandbits(32) + 1 if self.chance(0.6) else 0
        return Request(path, draw(), oddity, is_malformed=bool(oddity) and self.chance(0.06))
