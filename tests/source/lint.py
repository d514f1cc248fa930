#!/usr/bin/env python3
"""Runs the linters, from a build folder. clang must accept the source of every program without a warning. All files but those in
older_than_linters.txt must pass clang-tidy, shellcheck or ruff. Without one of these the others still run, and the result is a skip.

    lint.py [FILE...]      only these files, given from the top of the source tree

C files that were clean are remembered in the build folder, and are checked again when they, one of our headers that they include, the
flags or the linter change. Delete tests/source/lint.clean there after an update of the system's headers."""
import concurrent.futures
import functools
import hashlib
import os
import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2]
OLDER = "tests/source/older_than_linters.txt"
CLEAN = Path("tests/source/lint.clean")
PROGRAMS = ("src/", "server/", "shell/", "tui/")
WARNINGS = "-Wall -Wextra -Wshadow -Wstrict-prototypes -Wmissing-prototypes -Wvla -Wundef -Werror -Wno-missing-field-initializers".split()
MACROS = ['-DDATA_FOLDER=""', '-DSOURCE_FOLDER=""']
FILES = "{files}"  # their place in a command
FILES_PER_RUN = 12  # the start of clang-tidy costs half as much as a file
SKIPPED = 77


def output(*command):
    return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)


def is_generated(path):
    """For an entry at the top of the tree: a build folder, an unpacked tarball, or something of git's or autoconf's."""
    is_hidden = path.name.startswith(".") and path.name != ".ci"
    return is_hidden or path.name.startswith(("build", "autom4te")) or (path / "config.status").exists() or (path / "configure").exists()


def source_files():
    tops = [top for top in SOURCE.iterdir() if not is_generated(top)]
    paths = [path for top in tops for path in (top, *top.rglob("*")) if path.is_file() and ".pb-c." not in path.name]
    return sorted(str(path.relative_to(SOURCE)) for path in paths)


def older_files():
    return {line for line in (SOURCE / OLDER).read_text().splitlines() if line and not line.startswith("#")}


def is_shell(name):
    with open(SOURCE / name, "rb") as file:
        return file.read(24).startswith((b"#!/bin/sh", b"#!/bin/bash", b"#!/usr/bin/env bash"))


def build_flags():
    """Returns the preprocessor flags from the Makefile in the current folder, and makes what the portable programs include."""
    rule = "flags: packaging/terminals.inc ; @echo 'flags: $(DEFS) $(AM_CPPFLAGS)'"
    shown = output("make", "--silent", "--no-print-directory", "--eval", rule, "flags")
    flags = re.search(r"^flags: (-D.*)", shown.stdout, re.MULTILINE)
    if not flags:
        sys.exit(f"lint: there is no configured Makefile in {os.getcwd()}: run this in a build folder\n{shown.stdout}")
    return ["-std=gnu17", *MACROS, *shlex.split(flags[1])]


def command_for(name, is_older, flags):
    """Returns None if no linter applies. clang-tidy reports clang's warnings, too, so no file is parsed twice."""
    if name.endswith(".c"):
        warnings = WARNINGS if name.startswith(PROGRAMS) else []
        if "/llhttp_" in name and not any("llhttp" in flag for flag in flags):
            return None  # It is a library here, so its sources are not compiled in.
        if not is_older:
            return ("clang-tidy", "--quiet", FILES, "--", *warnings, *flags)
        return ("clang", "-fsyntax-only", *warnings, *flags, FILES) if warnings else None
    if is_older:
        return None
    if name.endswith(".py"):
        return ("ruff", "check", "--quiet", "--no-cache", "--config", f"{SOURCE}/ruff.toml", FILES)
    return ("shellcheck", "-e", "SC1007,SC2086", FILES) if is_shell(name) else None


@functools.cache
def read_c(path, folders):
    """Returns a hash of the file, and every file that one of its #include "..." can mean."""
    text = path.read_bytes()
    names = re.findall(rb'^\s*#\s*include\s*"([^"]+)"', text, re.MULTILINE)
    found = [folder / name.decode() for name in names for folder in (path.parent, *folders)]
    return hashlib.sha256(text).hexdigest(), [header.resolve() for header in found if header.is_file()]


@functools.cache
def settings(command):
    return [*command, output(command[0], "--version").stdout, (SOURCE / ".clang-tidy").read_text()]


def fingerprint(name, command):
    """Returns a hash of all that decides the result for a C file; None for scripts, which are quick to check."""
    if not name.endswith(".c"):
        return None
    folders = tuple(Path(word[2:]) for word in command if word.startswith("-I"))
    hashes, waiting = {}, [SOURCE / name]
    while waiting:
        path = waiting.pop()
        if path not in hashes:
            hashes[path], headers = read_c(path, folders)
            waiting += headers
    return hashlib.sha256(repr((settings(command), sorted(hashes.items()))).encode()).hexdigest()


def lint(command, names):
    at = command.index(FILES)
    return output(*command[:at], *(SOURCE / name for name in names), *command[at + 1:])


def lint_all(due):
    """`due` has the files of each command. Prints the complaints, and returns the files of all runs that had some."""
    runs = [(command, names[at:at + FILES_PER_RUN]) for command, names in due.items() for at in range(0, len(names), FILES_PER_RUN)]
    suspects = set()
    with concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        for (command, names), result in zip(runs, pool.map(lambda run: lint(*run), runs), strict=True):
            if result.returncode != 0:
                suspects.update(names)
                print(f"{command[0]}:", re.sub(r"(?m)^\d+ warnings? .*generated\.\n", "", result.stdout), sep="\n", flush=True)
    return suspects


def main():
    os.environ["PATH"] = f"{SOURCE}/build-tools/bin:{os.environ['PATH']}"  # where quickstart installs ruff
    files, older, flags = source_files(), older_files(), build_flags()
    chosen = sys.argv[1:] or files
    wrong = [f"{OLDER}: there is no {name}: remove the line, or follow the move" for name in sorted(older - set(files))]
    wrong += [f"lint: there is no {name} in {SOURCE}" for name in chosen if name not in files]
    commands = {name: command for name in files if name in chosen and (command := command_for(name, name in older, flags))}
    missing = {command[0] for command in set(commands.values()) if not shutil.which(command[0])}
    fingerprints = {name: fingerprint(name, command) for name, command in commands.items() if command[0] not in missing}
    clean = dict(line.split(" ", 1)[::-1] for line in CLEAN.read_text().splitlines()) if CLEAN.exists() else {}

    due = {}
    for name, now in fingerprints.items():
        if now is None or now != clean.get(name):
            due.setdefault(commands[name], []).append(name)
    suspects = lint_all(due)
    clean.update({name: now for name, now in fingerprints.items() if now and name not in suspects})
    CLEAN.parent.mkdir(parents=True, exist_ok=True)
    CLEAN.write_text("".join(f"{known} {name}\n" for name, known in clean.items()))

    checked = sum(map(len, due.values()))
    print(*wrong, f"lint: {checked} files checked, {len(fingerprints) - checked} unchanged since they were clean", sep="\n")
    if missing:
        print(f"lint: skipped {len(commands) - len(fingerprints)} files, because these are missing: {', '.join(sorted(missing))}")
    return 1 if wrong or suspects else SKIPPED if missing else 0


sys.exit(main())
