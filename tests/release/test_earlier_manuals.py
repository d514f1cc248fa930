"""The commands in the manuals of our earlier releases still work: each release's own tests of its guides run on today's programs."""
import pytest
from harness.programs import BUILD, SOURCE, releases_since, run

pytestmark = pytest.mark.soak

# A reference lacks what was added since. And a4af88dc refused the drill of the manual before it.
OUTDATED = "reference or does_not_split"


@pytest.mark.parametrize("commit", [release.name for release in releases_since("0.4.0")])  # the first to test its guides
def test_the_guides_of_an_earlier_release_work(sandbox, commit):
    if run("git", "-C", SOURCE, "cat-file", "-e", commit, status=None).returncode != 0:
        pytest.skip("this checkout lacks the history")
    run("git", "-C", SOURCE, "archive", "--output", sandbox.path("source.tar"), commit)
    run("tar", "xf", "source.tar", cwd=sandbox.folder)
    for folder in "build-tools", "build-etcd-3.5":
        sandbox.path(folder).symlink_to(SOURCE / folder)

    files = [file for file in sandbox.folder.glob("tests/*/test_*.py") if file.parent.name != "hosts" and "harness.guides" in file.read_text()]
    assert files
    run("tests/pytest", "-q", "--tb=short", "-k", f"not ({OUTDATED})", *files, cwd=sandbox.folder,
        env={"BUILD_DIR": str(BUILD), "RELEASE_DIR": str(SOURCE / "build")}, timeout=1800)
