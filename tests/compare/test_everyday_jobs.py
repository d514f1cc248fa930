"""The benchmark of everyday jobs leaves out none of etcd's commands and routes without a reason."""
import re
from collections.abc import Iterable, Iterator
from pathlib import Path

import pytest
from bench.everyday_jobs import JOBS, NOT_TIMED
from harness.programs import ETCD35, ETCD37, SOURCE, Release, run

# etcd 3.6 has left these to etcdutl, or removed them.
REMOVED = {"etcdctl snapshot restore", "etcdctl snapshot status", "etcdutl backup"}


def forgotten(names: Iterable[str]) -> list[str]:
    lines = [job.line for job in JOBS] + list(NOT_TIMED)
    return [name for name in names if not any(f"{line} ".startswith(f"{name} ") for line in lines)]


def commands(program: Path, *group: str) -> Iterator[str]:
    """Asks the program's completion, which describes commands but not operands."""
    is_leaf = group[-1:] in (("help",), ("completion",))
    offers = [] if is_leaf else re.findall(r"^([a-z][a-z-]*)\t", run(program, "__complete", *group, "").stdout, re.M)
    if not offers:
        yield " ".join((program.name, *group))
    for word in offers:
        yield from commands(program, *group, word)


@pytest.mark.parametrize("release", [ETCD35, ETCD37], ids=repr)
def test_every_command_is_timed_or_excused(release: Release) -> None:
    names = {*commands(release.etcdctl), *commands(release.etcdutl)}
    assert {"etcdctl lease grant", "etcdutl snapshot status"} <= names
    assert forgotten(names - REMOVED) == []


def test_every_route_is_timed_or_excused() -> None:
    methods = (SOURCE / "src/api/methods.def").read_text()
    gateway = re.findall(r'^METHOD\(\w+, +"(?:etcdserver|v3lock|v3election)pb\..*"([a-z/-]+)[^"]*"\)$', methods, re.M)
    others = re.findall(r'\.path = "(/(?!v\d)[a-z/]+?)/?"', (SOURCE / "server/http/http_endpoints.c").read_text())
    assert "kv/range" in gateway and "/metrics" in others
    assert forgotten([f"POST /v3/{path}" for path in gateway] + [f"GET {path}" for path in others]) == []
