#!/usr/bin/env python3
"""Runs one test for make, and writes the result, the seconds and the reason of each case into its .trs file.

A script of this folder has the cases of its pytest run. Any other program is one case, plus one for each skip of cmocka.
A test named by --timed runs with no other beside it. The others, except for pytest, run at a lower priority.
"""
import argparse
import fcntl
import os
import re
import subprocess
import time
from pathlib import Path
from xml.etree import ElementTree

import environment

SKIPPED = 77


def pytest_cases(report):
    for case in ElementTree.parse(report).iter("testcase"):
        module, _, group = re.fullmatch(r"(.*?)(\.(Test\w+))?", case.get("classname")).groups()
        name = "::".join(filter(None, (f"tests/{module.replace('.', '/')}.py", group, case.get("name"))))
        outcomes = [(result, child) for result, tag in (("FAIL", "failure"), ("FAIL", "error"), ("SKIP", "skipped"))
                    for child in case.iter(tag)]
        result, child = outcomes[0] if outcomes else ("PASS", {})
        yield result, name, float(case.get("time", 0)), child.get("message", "")


def program_cases(name, status, seconds, output):
    reason = output.strip().rpartition("\n")[2] if status == SKIPPED else f"exit status {status}" if status else ""
    yield {0: "PASS", SKIPPED: "SKIP"}.get(status, "FAIL"), name, seconds, reason
    for case, said in re.findall(r"^\[ RUN +\] (\S+)\n(?:(.*)\n)?\[ +SKIPPED \] \1$", output, re.M):
        yield "SKIP", f"{name}::{case}", 0, said


def run_pytest(name, command, output):
    """Copies pytest's output into the log, and shows each failure and each twentieth of the run. Returns its exit status."""
    shown = 0
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=output, text=True, errors="replace") as child:
        for line in child.stdout:
            print(line, end="", file=output, flush=True)
            progress = re.search(r"\[ *(\d+)%\]", line)
            if progress and re.search(r" (FAILED|ERROR) ", line):
                print(line, end="", flush=True)
            if progress and int(progress[1]) >= shown + 5:
                shown = int(progress[1])
                print(f"{name}: {shown} %", flush=True)
    return child.returncode


def run(options):
    log, report = Path(options.log_file), Path(options.log_file).with_suffix(".xml")
    is_pytest = options.test_name.startswith("tests/tiers/")
    is_timed = options.test_name in options.timed.split()
    command = [*options.command, "--verbose", f"--junitxml={report}"] if is_pytest else options.command
    log.parent.mkdir(parents=True, exist_ok=True)
    report.unlink(missing_ok=True)
    with open("tests/tiers.lock", "w") as lock, open(log, "w") as output:
        fcntl.flock(lock, fcntl.LOCK_EX if is_timed else fcntl.LOCK_SH)
        begun = time.monotonic()
        if is_pytest:
            status = run_pytest(options.test_name, command, output)
        else:
            environment.enter()
            environment.use_short_paths()
            os.environ["GOMAXPROCS"] = str(environment.processors_for(options.test_name))
            # Recording the whole stack of each allocation takes a fifth of the time. A test that is run by hand still does.
            os.environ.setdefault("ASAN_OPTIONS", "malloc_context_size=5")
            status = subprocess.call(command if is_timed else ["nice", "-n", "5", *command],
                                     stdin=subprocess.DEVNULL, stdout=output, stderr=output)
        seconds = time.monotonic() - begun
    cases = list(pytest_cases(report)) if report.exists() else []
    if not cases or status != 0 and not any(result == "FAIL" for result, *_ in cases):
        cases += program_cases(options.test_name, status, seconds, log.read_text(errors="replace"))
    return cases, seconds


def main():
    parser = argparse.ArgumentParser()
    for name in "test-name", "log-file", "trs-file", "timed", "color-tests", "collect-skipped-logs", "enable-hard-errors", "expect-failure":
        parser.add_argument(f"--{name}", default="")
    parser.add_argument("command", nargs="+")
    options = parser.parse_args()
    cases, seconds = run(options)
    results = {result for result, *_ in cases}
    overall = next(result for result in ("FAIL", "PASS", "SKIP") if result in results)
    rows = [f":test-result: {result} {name}\t{spent:.1f}\t{' '.join(reason.split())[:200]}\n" for result, name, spent, reason in cases]
    failed = "yes" if overall == "FAIL" else "no"
    Path(options.trs_file).write_text("".join(rows) + f":global-test-result: {overall}\n:recheck: {failed}\n"
                                      f":copy-in-global-log: {failed}\n")
    print(f"{overall}: {options.test_name}" + (f" ({len(cases)} cases, {seconds:.0f} s)" if len(cases) > 1 else ""))


main()
