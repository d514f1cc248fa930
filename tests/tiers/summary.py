#!/usr/bin/env python3
"""summary.py TEST...: prints the slowest cases, the skips by reason, the failures, and last "N passed, N failed, N skipped".

A test without a result has failed. If EXPECTED_SKIPS names a file, so has a skipped case whose name begins with none of its lines.
"""
import collections
import os
import re
import sys
from pathlib import Path

Case = collections.namedtuple("Case", "result name seconds reason test")


def cases_of(test):
    results = Path(f"{test}.trs")
    rows = re.findall(r"^:test-result: (\w+) (.*)\t(.*)\t(.*)$", results.read_text(), re.M) if results.exists() else []
    return [Case(*row, test) for row in rows] or [Case("FAIL", test, "0", "it did not run", test)]


def unexpected_skips_fail(cases, listing):
    expected = tuple(line for line in Path(listing).read_text().splitlines() if line and not line.startswith("#"))
    return [case._replace(result="FAIL", reason=f"skipped, which {listing} does not expect: {case.reason}")
            if case.result == "SKIP" and not case.name.startswith(expected) else case for case in cases]


def print_failure(test):
    """pytest's log has a part for the failures, and before it the stack of a worker that crashed. Of another log, the end will do."""
    log = Path(f"{test}.log")
    text = log.read_text(errors="replace") if log.exists() else ""
    part = re.search(r"^=+ (ERRORS|FAILURES) =+$", text, re.M)
    lines = text[part.start():].splitlines()[:300] if part else text.splitlines()[-40:]
    crash = re.search(r"(.*\n)?.*(Fatal Python error|Timeout \(\d).*\n(.*\n){0,40}", text) if part and "crashed" in text else None
    print(f"\nFrom {log.absolute()}:", *(line[:400] for line in (crash[0].splitlines() if crash else []) + lines), sep="\n")


def print_skips(cases):
    files = collections.defaultdict(list)
    for case in cases:
        if case.result == "SKIP":
            files[case.reason].append(case.name.partition("::")[0])
    for reason, names in sorted(files.items(), key=lambda row: -len(row[1])):
        where = names[0] if len(set(names)) == 1 else f"{len(set(names))} files"
        print(f"SKIP: {len(names)} in {where}: {reason}")


def main():
    cases = [case for test in sys.argv[1:] for case in cases_of(test)]
    if os.environ.get("EXPECTED_SKIPS"):
        cases = unexpected_skips_fail(cases, os.environ["EXPECTED_SKIPS"])
    print("\nThe slowest cases:")
    for case in sorted(cases, key=lambda case: -float(case.seconds))[:10]:
        print(f"{case.seconds:>7} s  {case.name}")
    for test in dict.fromkeys(case.test for case in cases if case.result == "FAIL"):
        print_failure(test)
    print()
    print_skips(cases)
    for case in cases:
        if case.result == "FAIL":
            print(f"FAIL: {case.name}: {case.reason}")
    counts = collections.Counter(case.result for case in cases)
    print(f"{counts['PASS']} passed, {counts['FAIL']} failed, {counts['SKIP']} skipped")
    return 1 if counts["FAIL"] else 0


sys.exit(main())
