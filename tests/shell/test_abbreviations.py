"""Only etcd's commands can be abbreviated, and no typo may look like success."""
import random
import re

import pytest
from harness.manuals import usages_of
from harness.options import first_seed, scale
from harness.programs import ETCD35, OURS, run

SHORTEST = {
    "etcdctl": "al:arm au:th ch:eck compa:ction compl:etion def:rag do:wngrade el:ect en:dpoint "
               "g:et le:ase lo:ck ma:ke-mirror me:mber mo:ve-leader o:ptions p:ut r:ole s:napshot t:xn u:ser v:ersion w:atch "
               "member+a:dd member+l:ist member+p:romote member+r:emove member+u:pdate snapshot+s:ave snapshot+st:atus "
               "alarm+d:isarm auth+s:tatus check+p:erf downgrade+c:ancel endpoint+s:tatus lease+k:eep-alive role+r:evoke-permission user+p:asswd",
    "etcdutl": "c:ompletion d:efrag ha:shkv m:igrate s:napshot v:ersion snapshot+r:estore snapshot+s:tatus",
}


@pytest.mark.parametrize("program", SHORTEST)
def test_etcds_commands_can_be_abbreviated(program):
    for name in SHORTEST[program].split():
        short, whole = (run(getattr(OURS, program), *words.split("+"), "--help").stdout
                        for words in (name.partition(":")[0], name.replace(":", "")))
        assert short == whole, name


@pytest.mark.parametrize("words", ["diagnos", "expor", "impor", "bundl", "rever", "context lis", "member replac"])
def test_our_own_commands_cannot(words):
    assert run(OURS.etcdctl, input=f"{words}\n", status=1).stderr.endswith("None of it was run.\n")


def damage(chance, words):
    """Abbreviates, misspells or drops words, and adds some."""
    def one(word):
        at = chance.randrange(len(word))
        return chance.choice([[word], [word], [word[:at + 1]], [word[:at] + word[at + 1:]], [word.upper()], [], [chance.choice(EXTRA), word]])
    return [new for word in words for new in one(word)] + chance.choice([[], ["x"], ["x", "y"]])


EXTRA = ["--", "-", "", "--nope", "-w", "--hex", "x"]


@pytest.mark.parametrize("program", SHORTEST)
def test_no_line_only_prints_help_and_succeeds_unless_it_does_in_etcd(program, sandbox):
    def only_helps(release, words):
        # With this option, a command that is found fails before it connects.
        options = ["--cacert=missing"] * (program == "etcdctl")
        done = run(getattr(release, program), *options, *words, status=None, input="", cwd=sandbox.folder)
        return done.returncode == 0 and re.search("usage:", done.stdout + done.stderr, re.I)

    chance = random.Random(first_seed())
    names = [path.split() for path in usages_of(getattr(OURS, program)) if path != "help"]
    groups = sorted({words[0] for words in names if len(words) > 1})
    lines = [[group, *more] for group in groups for more in ([], ["nope"])]
    lines += [damage(chance, chance.choice(names)) for _ in range(scale(25, in_soak=3000))]
    assert [words for words in lines if only_helps(OURS, words) and not only_helps(ETCD35, words) and not is_newer(words)] == []


def is_newer(words):
    """Whether it names a group of etcd 3.6 that 3.5 lacks."""
    return any(len(word) > 1 and "downgrade".startswith(word) for word in words)
