"""Where the answers of our server differ from those of a reference, and why; for test_random_requests.py.

Each entry names the references that it concerns, and its docstring gives the reason. `mine` and `other` are the answers of our
server and of the reference.
"""
from harness.users import BAD_TOKEN, DENIED, USER_EMPTY
from harness.wire import read_fields
from request_encodings import parts
from request_generator import LEARNER

ETCD = ("3.5", "3.6")
ALL = (*ETCD, "last")
HASH_OF_NOTHING = 1084519789
_entries = []


def _entry(kind):
    def of(*references):
        return lambda function: _entries.append((kind, references, function))

    def applies(reference, *arguments):
        return any([function(*arguments) for own, references, function in _entries if own == kind and reference in references])
    return of, applies


never_sent, is_never_sent = _entry("never sent")   # (request, generator): neither server gets the request
withheld, is_withheld = _entry("withheld")         # (request, mine): it has changed nothing here; the reference does not get it
tolerated, is_tolerated = _entry("tolerated")      # (request, mine, other): the answers may differ, the states may not
splitting, splits_cluster = _entry("splitting")    # (request, generator, to_ours): members of one cluster would apply it differently


def _drop(messages, *names):
    for message in messages:
        for name in names:
            message.pop(name, None)


def never_empty(request):
    """In protobuf an empty field is the same as none. But in a read that is not logged, etcd takes a range_end that is written
    empty for "all keys from here", after it has checked the permission for the one key."""
    writes = any(part.keys() & {"request_put", "request_delete_range", "request_txn"} for part in parts(request.fields))
    return ("range_end",) if request.method in ("Range", "Txn") and not writes else ()


def user_row(row):
    """Each hash of a password has its own salt. And after the one option, no_password, etcd stores a client's unknown fields."""
    return [(number, len(value) if number == 2 else value.startswith(b"\x08\x01") if number == 4 else value)
            for number, value in read_fields(row)]


def _has(request, *names):
    return any(part.get(name) for part in parts(request.fields) for name in names)


def _is_nested(request):
    return any("request_txn" in part for part in parts(request.fields))


# ---- our limits and choices ----

@never_sent(*ALL)
def _(request, generator):
    """crypt(3) cannot hash a password with a zero byte."""
    return request.method != "Authenticate" and b"\0" in request.fields.get("password", b"")


@tolerated(*ETCD)
def _(request, mine, other):
    """The two servers have different member ids, so a request that names one gets different damage."""
    names_one = any(isinstance(request.fields.get(field), str) for field in ("ID", "memberID", "targetID"))
    return names_one and all("error unmarshalling" in answer.status[1] for answer in (mine, other))


@withheld(*ALL)
def _(request, mine):
    """etcd 3.5 panics when it applies the activation of an alarm that it does not know, so we do not log one."""
    return "unknown alarm type" in mine.status[1]


# ---- faults of etcd ----

@withheld(*ETCD)
def _(request, mine):
    """etcd 3.6 logs a MemberUpdate without checking its URLs, and panics when it applies it."""
    return request.method == "MemberUpdate" and mine.status[1] == "etcdserver: given member URLs are invalid"


@never_sent(*ETCD)
def _(request, generator):
    """etcd panics when it answers an Alarm request with an unknown action."""
    return request.method == "Alarm" and request.fields["action"] not in (0, 1, 2)


@never_sent(*ETCD)
def _(request, generator):
    """etcd panics if a put reuses the value or lease of a key that the same transaction has deleted with an open end."""
    return _has(request, "ignore_value", "ignore_lease") and any(
        part.get("request_delete_range", {}).get("range_end") == b"\0" for part in parts(request.fields))


@never_sent(*ETCD)
def _(request, generator):
    """A compaction at a revision that has deleted a key and put it again makes etcd lose the put. It exits when the key is read."""
    return request.method == "Compact" and request.fields["revision"] in generator.rewrites


@withheld(*ETCD)
def _(request, mine):
    """For a negative revision, which we may call compacted, etcd returns the hash of nothing."""
    return request.method == "HashKV" and request.fields.get("revision", 0) < 0 and mine.status[1].endswith("compacted")


@tolerated(*ETCD)
def _(request, mine, other):
    """After a compaction at revision 0, etcd takes the hash of that compaction, which is of nothing, for the current one."""
    return request.method == "HashKV" and not request.fields.get("revision") and other.fields.get("hash") == HASH_OF_NOTHING


# ---- what etcd has changed since 3.5.16 ----

@tolerated("3.5")
def _(request, mine, other):
    """Fields that came with 3.6, and the permissions of the role root."""
    _drop([mine.fields], "hash_revision", "storageVersion", "dbSizeQuota", "downgradeInfo")
    if request.method == "RoleGet" and request.fields["role"] == b"root":
        _drop([mine.fields, other.fields], "perm")


@never_sent("3.5")
def _(request, generator):
    """Its cluster has another version."""
    return request.method == "Downgrade"


@never_sent("3.5")
def _(request, generator):
    """It does not check sort options, and panics on some."""
    return any(part.get("sort_order", 0) not in range(3) or part.get("sort_target", 0) not in range(5) for part in parts(request.fields))


@never_sent("3.5")
def _(request, generator):
    """It does not count nested puts against the quota."""
    return _is_nested(request) and generator.alarms


@never_sent("3.5")
def _(request, generator):
    """It forgets that a member is a learner when its URLs change."""
    return request.method == "MemberUpdate" and request.fields["ID"] == LEARNER


@tolerated("3.5")
def _(request, mine, other):
    """It checks all puts of a transaction before its ranges."""
    return request.method == "Txn" and "required revision" in mine.status[1] and other.status[1].endswith("not found")


@never_sent("3.5")
def _(request, generator):
    """Once an alarm is raised, and until it is cleared, it applies requests without checking permissions."""
    return generator.alarms and (generator.has_auth or request.method == "AuthEnable") and request.method not in ("Alarm", "Authenticate")


@withheld("3.5")
def _(request, mine):
    """It lacks permission checks that ATTACKS.md lists."""
    unchecked = request.path.startswith(("Lease", "Maintenance")) or request.method in ("Compact", "MemberList")
    return mine.status in (DENIED, USER_EMPTY, BAD_TOKEN) and (unchecked or _is_nested(request) or _has(request, "prev_kv", "lease"))


@tolerated("3.5")
def _(request, mine, other):
    """For a watch with an open end, it checks the permission for the first key only."""
    is_denied = request.method == "Watch" and mine.fields.get("created", {}).get("cancel_reason", b"").endswith(b"denied")
    return is_denied and request.fields["create_request"].get("range_end") == b"\0"


@splitting("3.5")
def _(request, generator, to_ours):
    """It logs an alarm that it does not know, and panics when it applies it."""
    return not to_ours and request.method == "Alarm" and request.fields.get("alarm", 0) not in range(3)


@splitting("3.5")
def _(request, generator, to_ours):
    """Members make some of those checks when they apply a request, so only root logs in."""
    return request.method == "Authenticate" and request.fields["name"] != b"root"


@never_sent("3.5")
def _(request, generator):
    """It watches from negative revisions."""
    return any(part.get("start_revision", 0) < 0 for part in parts(request.fields))
