"""Damages a member's files as a faulty disk would, and reads from its log what it has made of that.

The damage is written through the file system and synced, so the page cache has it as well as the device. src/bolt/page.h and
src/wal/wal_record.h describe the formats. The files must be sound before each damage.
"""
import bisect
import contextlib
import functools
import os
import struct
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from .programs import run
from .waiting import wait_for

SECTOR, PAGE = 512, os.sysconf("SC_PAGE_SIZE")
KINDS = "bits", "zeroed-sector", "zeroed-page", "lost-write", "misdirected-write", "truncation"
PLACES = {"leaf": 6, "branch": 3, "overflow": 3, "root": 1, "free": 1, "meta": 1, "log": 3, "snap": 1}  # with their weights
IN_LOG = "log", "snap"
AGING = 2  # commits, after which pages have been freed and written again

UNFIT = "this member is unfit, and has stopped serving clients"
_REPORTS = (UNFIT, "this member has replaced its database by the leader's", "this member's data differ from another member's",
            "WAL is damaged", "renewed the WAL", "no other member offers a copy")
_DRAWS = 200


def reports(member):
    """The records of its log that tell of damage, divergence or a replaced database. A database that hangs is none of these."""
    return [record for record in member.records("")
            if any(text in record.get("msg", "") for text in _REPORTS) and record.get("cause") != "hung"]


def _read(path, offset, size):
    """With zeros beyond the end of the file."""
    with open(path, "rb", buffering=0) as file:
        return os.pread(file.fileno(), size, offset).ljust(size, b"\0")


class _Target(NamedTuple):
    path: Path
    span: range                          # the bytes to aim at
    vital: range = range(0)              # a change of these cannot pass as harmless
    is_needed: Callable = lambda: False  # whether that still holds


# ---- the database ----

class _Page:
    def __init__(self, path, number):
        self.number, self.offset = number, number * PAGE
        own_number, flags, count, self.overflow = struct.unpack("<QHHI", _read(path, self.offset, 16))
        if own_number != number or flags not in (1, 2):
            raise LookupError(f"page {number} of {path} is no part of a tree")
        data = _read(path, self.offset, (1 + self.overflow) * PAGE)
        self.is_branch = flags == 1
        self.keys, self.children = [], {}  # children by key; those of a leaf are the roots of buckets
        end = elements_end = 16 + 16 * count
        for at in range(16, elements_end, 16):
            if self.is_branch:
                position, key_size, child = struct.unpack_from("<IIQ", data, at)
                value_size = 0
            else:
                is_bucket, position, key_size, value_size = struct.unpack_from("<IIII", data, at)
                child = is_bucket and struct.unpack_from("<Q", data, at + position + key_size)[0]
            self.keys.append(data[at + position:at + position + key_size])
            if child:
                self.children[self.keys[-1]] = child
            end = max(end, at + position + key_size + value_size)
        self.used, self.rows = range(self.offset, self.offset + end), range(self.offset + elements_end, self.offset + end)


def _meta(path):
    """The root page and the high-water mark of the last commit."""
    def rank(meta):
        txid, checksum = struct.unpack_from("<QQ", meta, 48)
        fnv = functools.reduce(lambda total, byte: (total ^ byte) * 0x100000001B3 % (1 << 64), meta[:56], 0xCBF29CE484222325)
        return checksum == fnv, txid
    return struct.unpack_from("<Q16xQ", max((_read(path, at + 16, 64) for at in (0, PAGE)), key=rank), 16)


def _is_reachable(path, number, keys):
    """Whether the search for these keys, a bucket's name and then a row's key, comes to this page. It is not read."""
    at, keys = _meta(path)[0], list(keys)
    with contextlib.suppress(LookupError, struct.error):  # the search has ended, or a commit has overtaken it
        while at != number:
            page = _Page(path, at)
            at = page.children[page.keys[max(0, bisect.bisect(page.keys, keys[0]) - 1)] if page.is_branch else keys.pop(0)]
    return at == number


def _page_in_use(path, rng, place, is_running):
    """Descends at random, and sometimes towards the newest rows."""
    pages, buckets, prefers_new = [_Page(path, _meta(path)[0])], [], rng.random() < 0.2
    while keys := list(pages[-1].children):
        key = keys[-1] if prefers_new and rng.random() < 0.8 else rng.choice(keys)
        if not pages[-1].is_branch:
            buckets.append(key)
        pages.append(_Page(path, pages[-1].children[key]))
    suitable = {"root": pages[:1], "branch": [page for page in pages if page.is_branch], "leaf": pages[-1:],
                "overflow": [page for page in pages if len(page.used) > PAGE]}[place]
    if not suitable:
        return None
    page = rng.choice(suitable)
    # Only the checksum of the rows outlasts a process. A changed branch key, for example, may still be a valid one.
    vital = page.used if is_running else page.rows if buckets and page is pages[-1] else range(0)
    return _Target(path, page.used[PAGE:] if place == "overflow" else page.used[:PAGE], vital,
                   functools.partial(_is_reachable, path, page.number, buckets + pages[-1].keys[:1]))


def _free_pages(path):
    """A reader, or a commit that is under way, may be using them."""
    root, end = _meta(path)
    free, waiting = set(range(2, end)), [root]
    while waiting:
        page = _Page(path, waiting.pop())
        free.difference_update(range(page.number, page.number + 1 + page.overflow))
        waiting += page.children.values()
    return [_Target(path, range(number * PAGE, (number + 1) * PAGE)) for number in sorted(free)]


# ---- the log ----

def _last_snap(data):
    return sorted(data.glob("member/snap/*.snap"))[-1:]


def _needed_segments(data):
    def index(path):
        return int(path.stem.partition("-")[2], 16)
    segments, snapshot = sorted(data.glob("member/wal/*.wal")), max(map(index, _last_snap(data)), default=0)
    # One that begins right after the snapshot may be all that a restart reads.
    return segments[max(0, sum(index(segment) <= snapshot + 1 for segment in segments) - 1):]


def _records(data, rng, is_vital):
    """Those of one segment. No checksum covers a record's padding or the fields before its data."""
    path = rng.choice(_needed_segments(data))
    content, at, targets = path.read_bytes(), 0, []
    while frame := int.from_bytes(content[at:at + 8], "little"):
        end = at + 8 + frame % (1 << 56)
        targets.append(_Target(path, range(at, end), range(at + 24, end) if is_vital else range(0), lambda: path in _needed_segments(data)))
        at = end + (frame >> 56 & 7)
    return targets


# ---- damages ----

class Plan(NamedTuple):
    kind: str
    place: str
    is_running: bool  # otherwise the caller ends the member before the damage, and starts it after

    def __str__(self):
        return f"{self.kind} {self.place} {'running' if self.is_running else 'stopped'}"

    @property
    def needs_past(self):
        """Whether the caller must call remember(), and let the member work for a while."""
        return self.kind == "lost-write" and self.place not in IN_LOG


def draw(rng):
    """DAMAGE_WITHOUT may list words of plans that are left out, as in "truncation log stopped"."""
    without = set(os.environ.get("DAMAGE_WITHOUT", "").split())
    for _ in range(100 * _DRAWS):
        plan = Plan(rng.choice(("bits", *KINDS)), rng.choices(list(PLACES), PLACES.values())[0], rng.random() < 0.7)
        if without.isdisjoint(str(plan).split()):
            return plan
    raise ValueError("DAMAGE_WITHOUT leaves no damage")


class Damage:
    def __init__(self, plan, target, offset, old, new):
        self.plan, self._target, self._offset, self._new = plan, target, offset, new
        self._inode = target.path.stat().st_ino
        self._is_vital = any(old[at] != new[at] and offset + at in target.vital for at in range(len(new)))

    def __repr__(self):
        return f"{self.plan} at byte {self._offset} of {self._target.path.name}"

    def must_be_found(self):
        """Whether the member still depends on the damaged bytes. That ends when they are overwritten, their page is freed or their
        segment is released, which may happen before anybody reads them. So wait until it is reported or this is false.

        The member may report any other damage, too."""
        path = self._target.path
        try:
            return (self._is_vital and path.stat().st_ino == self._inode and _read(path, self._offset, len(self._new)) == self._new
                    and self._target.is_needed())
        except FileNotFoundError:
            return False


def _past(member):
    return member.sandbox.path(f"{member}.older-db")


def commits(member):
    """How many its database file has seen."""
    return max(struct.unpack("<Q", _read(member.db, at + 64, 8))[0] for at in (0, PAGE))


def age(member):
    """Waits for commits. Somebody must be writing."""
    before = commits(member)
    wait_for(f"{member} commits", lambda: abs(commits(member) - before) >= AGING)  # defragmentation restarts the count


def remember(member):
    """Copies the database, and waits until the copy has older versions of some pages. It need not be consistent."""
    run("cp", "--sparse=always", member.db, _past(member))
    age(member)


def _targets(member, rng, plan):
    match plan.place:
        case "free":
            targets = _free_pages(member.db)
        case "meta":  # the next commits overwrite them, and at startup a damaged one looks like a torn commit
            targets = [_Target(member.db, range(at, at + 80)) for at in (0, PAGE)]
        case "log":  # at startup, zeros look like a torn write or the end
            targets = _records(member.data, rng, plan.is_running or plan.kind == "bits")
        case "snap":
            targets = [_Target(path, range(path.stat().st_size)) for path in _last_snap(member.data) if path.stat().st_size]
        case _:
            return filter(None, (_page_in_use(member.db, rng, plan.place, plan.is_running) for _ in range(_DRAWS)))
    return rng.choices(targets, k=_DRAWS) if targets else []


def _wrong_bytes(member, rng, plan, target):
    """Returns an offset, and what is read there after the damage."""
    at = rng.choice(target.span)
    page = at - at % PAGE
    match plan.kind:
        case "bits":
            mask = sum(1 << bit for bit in rng.sample(range(8), rng.choice((1, 1, 2, 3))))
            return at, bytes([_read(target.path, at, 1)[0] ^ mask])
        case "zeroed-sector":
            return at - at % SECTOR, bytes(SECTOR)
        case "zeroed-page":
            return page, bytes(PAGE)
        case "lost-write" if plan.needs_past:
            return page, _read(_past(member), page, PAGE)
        case "lost-write":  # the block as it was before this record
            return target.span.start, bytes(PAGE - target.span.start % PAGE)
        case "misdirected-write":
            source, pages = (target.path, page // PAGE) if plan.place == "log" and page else (member.db, _meta(member.db)[1])
            return page, _read(source, rng.randrange(pages) * PAGE, PAGE)
        case "truncation":
            return rng.choice((at, page)), bytes(PAGE)
    raise ValueError(plan.kind)


def apply(member, rng, plan):
    """Returns the Damage, or None if the files offer no occasion for it. A running member is paused meanwhile."""
    with contextlib.ExitStack() as stack:
        stack.callback(_past(member).unlink, missing_ok=True)
        if plan.is_running:
            member.freeze()
            stack.callback(member.thaw)
        for target in _targets(member, rng, plan):
            offset, new = _wrong_bytes(member, rng, plan, target)
            new = new[:max(0, target.path.stat().st_size - offset)]
            if (old := _read(target.path, offset, len(new))) != new:
                with open(target.path, "r+b", buffering=0) as file:
                    if plan.kind == "truncation":
                        file.truncate(offset)
                    else:
                        os.pwrite(file.fileno(), new, offset)
                    os.fsync(file.fileno())
                return Damage(plan, target, offset, old, new)
    return None
