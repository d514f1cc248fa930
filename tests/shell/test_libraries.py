"""Only the commands that need libarchive load it."""
import lzma
import re
from pathlib import Path

import pytest
from harness.programs import OURS, run

LOG = b'{"level":"warn","ts":"2024-05-07T12:38:52.527Z","msg":"slow fdatasync","took":"2s","expected-duration":"1s"}\n'


def libarchive_of(*words: object) -> list[str]:
    """The names by which the command loads it."""
    return re.findall(r"calling init: .*/(libarchive\.so.*)", run(*words, env={"LD_DEBUG": "libs"}, status=None).stderr)


def test_a_short_command_does_without_it() -> None:
    assert libarchive_of(OURS.etcdctl, "version") == libarchive_of(OURS.etcdutl, "version") == []


def test_a_broken_library_is_named(tmp_path: Path) -> None:
    log = tmp_path / "etcd.log.xz"
    log.write_bytes(lzma.compress(LOG))
    names = libarchive_of(OURS.etcdctl, "diagnose", log)
    if "LIBARCHIVE_SONAME = \n" in (OURS.folder / "Makefile").read_text():
        pytest.skip("the programs contain libarchive")

    (tmp_path / names[0]).touch()
    done = run(OURS.etcdctl, "diagnose", log, env={"LD_LIBRARY_PATH": str(tmp_path)}, status=None)
    assert done.returncode > 0 and "libarchive cannot be loaded" in done.stdout + done.stderr
