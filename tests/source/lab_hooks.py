#!/usr/bin/python3
"""Checks that the linker's --wrap reaches each hook of the laboratory (doc/ARCHITECTURE.md).

The linker redirects only calls from one object file to another, and says nothing about the calls that it cannot redirect.
"""
import re
import sys
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2]
C_LIBRARY = {"malloc", "calloc", "realloc", "free", "abort", "__assert_fail"}
# A hooked function needs a caller in the code that the laboratory's members run.
CALLING_FOLDERS = {"raft", "node", "mvcc", "member", "sim"}
# The real mem_resize calls mem_release, but it runs only outside the laboratory's memory region.
HARMLESS_OWN_CALLS = {"mem_release": 1}
COMMENT_OR_LITERAL = re.compile(r"""/\*.*?\*/|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'""", re.DOTALL)


def read_sources(folder):
    return {path.relative_to(SOURCE): path.read_text(encoding="utf-8")
            for path in (SOURCE / folder).rglob("*") if path.suffix in (".c", ".h", ".def")}


def find_problem(name, sources):
    """Returns why calls of the function would miss its hook, or None."""
    code = {path: COMMENT_OR_LITERAL.sub("", text) for path, text in sources.items() if name in text}
    definition = re.compile(rf"^(\w.*)\b{name}\([^;{{]*\{{", re.MULTILINE)
    definitions = [(path, found[1]) for path, text in code.items() if (found := definition.search(text))]
    if len(definitions) != 1:
        return f"has {len(definitions)} definitions in src/; was it renamed, or made a macro?"

    home, specifiers = definitions[0]
    if home.suffix != ".c" or re.search(r"\b(static|inline)\b", specifiers):
        return f"is static or inline in {home}"

    uses = {path: len(re.findall(rf"\b{name}\b", text)) for path, text in code.items() if path.suffix != ".h"}
    if uses.pop(home) > 1 + HARMLESS_OWN_CALLS.get(name, 0):
        return f"is called from within {home}; move the caller or the function to another file"
    if not any(count > 0 and path.parts[1] in CALLING_FOLDERS for path, count in uses.items()):
        return "is no longer called by the simulated members"
    return None


def main():
    makefile = (SOURCE / "tui/lab/module.am").read_text(encoding="utf-8").replace("\\\n", "")
    wrapped = set(re.findall(r"--wrap=(\w+)", re.search(r"^LAB_HOOKS =.*", makefile, re.MULTILINE)[0]))
    hooked = set(re.findall(r'(?:^HOOK\(|"__wrap_)(\w+)', "".join(read_sources("tui/lab").values()), re.MULTILINE))
    sources = read_sources("src")

    problems = [f"{name} needs both a HOOK and a --wrap in LAB_HOOKS" for name in sorted(wrapped ^ hooked)]
    problems += [f"the laboratory hooks {name}, which {problem}"
                 for name in sorted(wrapped - C_LIBRARY) if (problem := find_problem(name, sources))]
    if problems:
        sys.exit("\n".join(problems))
    print(f"--wrap reaches all {len(wrapped)} hooks of the laboratory")


main()
