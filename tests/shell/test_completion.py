"""etcdctl's completion scripts, in the shells that they are for."""
import os

import pytest
from harness.programs import OURS, installed, run

# The line, and all completions of its last word.
CASES = {"le": ["lease"], "lease gr": ["grant"], "member remove --by": ["--by-name"], "--endpoints lease mem": ["member"],
         "get -w j": ["json"], "get --pre": ["--prefix"], "export --format ": ["json", "yaml"], "get ": []}


def completions(shell, option, start, command, lines):
    """Runs command(line) for all lines in one shell. Some shells filter the completions by the typed word themselves."""
    done = run(installed(shell), option, "-c", "; ".join([start, *map(command, lines)]),
               env={"PATH": f"{OURS.folder}:{os.environ['PATH']}", "LC_ALL": "C.UTF-8"})
    assert done.stderr == ""
    return {line: sorted(word for word in printed.split() if word.startswith(line.split(" ")[-1]))
            for line, printed in zip(lines, done.stdout.splitlines(), strict=True)}


def as_bash_calls_it(line):
    words = " ".join(f"'{word}'" for word in line.split(" "))
    return f"COMP_WORDS=(etcdctl {words}); COMP_CWORD={line.count(' ') + 1}; _etcdctl_complete; echo ${{COMPREPLY[@]}}"


@pytest.mark.quick
def test_bash_completes():
    assert completions("bash", "--norc", "source <(etcdctl completion bash)", as_bash_calls_it, CASES) == CASES


@pytest.mark.soak
def test_zsh_completes():
    # Like bash, bashcompinit passes an array that begins at 0.
    start = "autoload -U compinit && compinit -u -D; source <(etcdctl completion zsh); setopt ksharrays"
    assert completions("zsh", "-f", start, as_bash_calls_it, CASES) == CASES


@pytest.mark.soak
def test_fish_completes():
    # fish mistakes the value of an option for a command, and completes file names after `get `.
    cases = {line: words for line, words in CASES.items() if line not in ("--endpoints lease mem", "get ")}
    assert completions("fish", "--no-config", "etcdctl completion fish | source",
                       lambda line: f'echo (complete -C "etcdctl {line}" | string split -f1 \\t)', cases) == cases


@pytest.mark.soak
def test_powershell_completes():
    # PowerShell completes file names where a script offers nothing.
    cases = {line: words for line, words in CASES.items() if line != "get "}
    assert completions("pwsh", "-NoProfile", "etcdctl completion powershell | Out-String | Invoke-Expression",
                       lambda line: f"(TabExpansion2 'etcdctl {line}' {len(line) + 8}).CompletionMatches.CompletionText -join ' '",
                       cases) == cases
