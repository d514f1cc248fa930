#!/usr/bin/env python3
"""Runs the linters. clang must accept the source of every program without a warning. Files that were added or moved after the commit
RELEASED must pass clang-tidy, shellcheck or ruff. A missing linter is reported and skipped."""
import concurrent.futures
import os
import shlex
import shutil
import subprocess
import sys

RELEASED = "a36cc9e"
PROGRAMS = ("src/", "server/", "shell/", "tui/")
WARNINGS = "-std=gnu17 -fsyntax-only -Wall -Wextra -Wshadow -Wstrict-prototypes -Wmissing-prototypes -Wvla -Wundef -Werror -Wno-missing-field-initializers"
MACROS = ['-DLESSONS_FOLDER=""', '-DSOURCE_FOLDER=""']


def output(*command):
    return subprocess.run(command, capture_output=True, text=True, check=False)


def new_files(source):
    """Returns the committed files whose paths the released commit does not have."""
    base = output("git", "-C", source, "diff", "--name-only", "--diff-filter=A", "--no-renames", RELEASED, "HEAD")
    return base.stdout.split() if base.returncode == 0 else []


def is_shell(path):
    with open(path, "rb") as file:
        return file.read(24).startswith((b"#!/bin/sh", b"#!/bin/bash", b"#!/usr/bin/env bash"))


def build_flags():
    """Returns the preprocessor flags from the Makefile in the current folder."""
    shown = output("make", "--silent", "--no-print-directory", "--eval", "flags: ; @echo '$(DEFS) $(AM_CPPFLAGS)'", "flags")
    return shlex.split(shown.stdout.splitlines()[-1])


def jobs(source):
    """Yields the subject and the command of each run."""
    flags = [*MACROS, *build_flags()]
    new = [f"{source}/{path}" for path in new_files(source) if os.path.isfile(f"{source}/{path}")]
    every = output("find", *[f"{source}/{room}" for room in PROGRAMS], "-name", "*.c").stdout.split()
    if not any("llhttp" in flag for flag in flags):  # It is a library here, so its sources are not compiled in.
        new, every = ([path for path in paths if "/llhttp_" not in path] for paths in (new, every))
    for path in every:
        yield path, ["clang", *WARNINGS.split(), *flags, path]
    for path in new:
        if path.endswith(".c"):
            yield path, ["clang-tidy", "--quiet", path, "--", "-std=gnu17", *flags]
    scripts = [path for path in new if is_shell(path)]
    if scripts:
        yield "scripts", ["shellcheck", "-e", "SC1007,SC2086", *scripts]
    python = [path for path in new if path.endswith(".py")]
    if python:
        yield "scripts", ["ruff", "check", "--quiet", "--no-cache", "--config", f"{source}/ruff.toml", *python]


def main():
    wanted = list(jobs(os.path.abspath(os.environ.get("srcdir", "."))))
    missing = {command[0] for _, command in wanted if not shutil.which(command[0])}
    wanted = [job for job in wanted if job[1][0] not in missing]
    failed = 0
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        for (subject, command), result in zip(wanted, pool.map(lambda job: output(*job[1]), wanted), strict=True):
            if result.returncode != 0:
                failed += 1
                print(f"{command[0]}: {subject}\n{result.stdout}{result.stderr if command[0] == 'clang' else ''}")
    for name in sorted(missing):
        print(f"lint: {name} is missing: passed over")
    print(f"{len(wanted)} runs, {failed} with complaints")
    return 1 if failed else 0 if wanted else 77


sys.exit(main())
