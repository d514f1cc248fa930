"""A new command must not make an abbreviation ambiguous that scripts may use."""
import pytest
from harness.programs import OURS, run

# The shortest that earlier releases take.
SHORTEST = {
    "etcdctl": "al:arm au:th b:undle ch:eck compa:ction compl:etion def:rag dia:gnose dif:f do:wngrade el:ect en:dpoint ex:port "
               "g:et i:mport le:ase lo:ck ma:ke-mirror me:mber mo:ve-leader o:ptions p:ut r:ole s:napshot t:xn u:ser v:ersion w:atch "
               "member+a:dd member+l:ist member+p:romote member+r:emove member+u:pdate snapshot+sa:ve",
    "etcdutl": "c:ompletion d:efrag ha:shkv m:igrate s:napshot v:ersion snapshot+r:estore snapshot+s:tatus",
}


@pytest.mark.parametrize("program", SHORTEST)
def test_abbreviations_of_earlier_releases_still_name_their_commands(program):
    for name in SHORTEST[program].split():
        short, whole = (run(getattr(OURS, program), *words.split("+"), "--help").stdout
                        for words in (name.partition(":")[0], name.replace(":", "")))
        assert short == whole, name
