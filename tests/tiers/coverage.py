#!/usr/bin/env python3
"""coverage.py FOLDER TEST...: builds there with gcov, runs the tests, and prints the share of lines and branches that they have reached,
by folder. FOLDER/uncovered.txt lists the rest. Assertions do not count, since no test can make them fail."""
import collections
import json
import os
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2]


@dataclass
class Line:
    path: Path
    number: int
    text: str
    is_reached: bool
    branches: int
    taken: int


def run_tests(folder: Path, tests: list[str]) -> bool:
    folder.mkdir(exist_ok=True)
    subprocess.run(["cc", "-c", "-D_GNU_SOURCE", SOURCE / "tests/tiers/coverage_dump.c"], cwd=folder, check=True)
    subprocess.run([SOURCE / "configure", "--quiet", "--disable-hardening",
                    "CFLAGS=-O0 --coverage -fprofile-update=atomic",
                    f"LIBS={folder}/coverage_dump.o -Wl,--wrap=raise,--wrap=_exit,--wrap=syscall"], cwd=folder, check=True)
    for counts in folder.rglob("*.gcda"):
        counts.unlink()
    command = ["make", "-s", f"-j{len(os.sched_getaffinity(0))}", "check", f"TESTS={' '.join(tests)}"]
    return subprocess.run(command, cwd=folder, env=os.environ | {"MAKEFLAGS": "", "COVERAGE_FOLDER": str(folder)}, check=False).returncode == 0


def lines_of(folder: Path, notes: Path) -> Iterator[Line]:
    """Those of the object's own C file. Inline functions of headers and generated files are left out."""
    path = notes.relative_to(folder).with_name(f"{notes.stem.rpartition('_a-')[2]}.c")  # automake may put a library's name first
    if not (SOURCE / path).exists():
        return
    texts = (SOURCE / path).read_text().splitlines()
    report = subprocess.check_output(["gcov", "--branch-probabilities", "--json-format", "--stdout", notes], stderr=subprocess.DEVNULL)
    for file in json.loads(report)["files"]:
        for line in file["lines"] if Path(file["file"]).name == path.name else []:
            text, counts = texts[line["line_number"] - 1].strip(), [branch["count"] for branch in line["branches"]]
            if not text.startswith("assert("):
                yield Line(path, line["line_number"], text, line["count"] > 0, len(counts), sum(count > 0 for count in counts))


def report(folder: Path) -> None:
    by_folder: dict[Path, list[Line]] = collections.defaultdict(list)
    for top in "src", "server", "shell", "tui":
        for notes in sorted((folder / top).rglob("*.gcno")):
            by_folder[notes.parent.relative_to(folder)] += lines_of(folder, notes)
    print(f"{'folder':24}{'lines':>8}{'reached':>9}{'branches':>10}{'taken':>8}")
    with open(folder / "uncovered.txt", "w") as uncovered:
        for place, lines in sorted(item for item in by_folder.items() if item[1]):
            branches = sum(line.branches for line in lines)
            print(f"{place!s:24}{len(lines):8}{sum(line.is_reached for line in lines) / len(lines):9.1%}"
                  f"{branches:10}{sum(line.taken for line in lines) / max(branches, 1):8.1%}")
            for line in lines:
                if not line.is_reached or line.taken < line.branches:
                    lack = f"{line.taken} of {line.branches}" if line.is_reached else "never"
                    print(f"{line.path}:{line.number}: {lack}: {line.text}", file=uncovered)


def main() -> int:
    folder = Path(sys.argv[1]).resolve()
    passed = run_tests(folder, sys.argv[2:])
    report(folder)
    return 0 if passed else 1


if __name__ == "__main__":
    sys.exit(main())
