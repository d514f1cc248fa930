"""`make install` gives programs that work without the source tree, and all that belongs to them."""
import re
from pathlib import Path

import pytest
from harness.programs import SOURCE, installed, run
from installation import NAME, PROGRAMS, VERSION, cited_guides, make, put_trusting_the_system, take_first_steps

PREFIX = "opt/elsewhere"  # not the one of configure


@pytest.fixture(scope="module")
def root(module_sandbox):
    make("install", f"DESTDIR={module_sandbox.folder}", f"prefix=/{PREFIX}")
    return module_sandbox.folder


def offered(script, *words):
    """What a completion script for bash offers for the last of the words."""
    return run("bash", "-ec", f"""source {script}; COMP_WORDS=({" ".join(words)}); COMP_CWORD={len(words) - 1}
        $(complete -p {words[0]} | cut -d' ' -f3) && echo ${{COMPREPLY[*]}}""").stdout.split()


def test_installed_programs_work_without_the_source(sandbox, root):
    take_first_steps(sandbox, root / PREFIX / "bin")


def test_installed_client_trusts_the_authorities_of_the_system(sandbox, certificates, root):
    member = put_trusting_the_system(sandbox, certificates, root / PREFIX / "bin")
    assert member.client.get(b"greeting").count == 1


@pytest.mark.parametrize("program", PROGRAMS)
def test_manual_page_names_the_release(root, program):
    assert f'\n.TH {program.upper()} 1 "" "{NAME} {VERSION}"' in "\n" + (root / PREFIX / f"share/man/man1/{program}.1").read_text()


def test_guides_are_where_the_manual_pages_cite_them(root):
    guides = {Path(guide) for page in (root / PREFIX).glob("share/man/man1/*") for guide in cited_guides(page)}
    assert {"deploy.md", "triage.md", "laboratory.md"} <= {guide.name for guide in guides}
    assert [guide for guide in guides if not guide.is_absolute() or not Path(f"{root}{guide}").is_file()] == []


def test_pictures_of_the_guides_are_installed(root):
    folder = root / PREFIX / "share/doc" / NAME
    pictures = [picture for guide in folder.glob("*.md") for picture in re.findall(r"\]\((\S+\.svg)\)", guide.read_text())]
    assert pictures
    assert [picture for picture in pictures if not (folder / picture).is_file()] == []


def test_files_to_deploy_and_monitor_with_are_beside_the_guides(root):
    def files_in(folder):
        return {path.relative_to(folder) for ending in ("yaml", "json") for path in folder.glob(f"packaging/*/*.{ending}")}
    assert files_in(root / PREFIX / "share/doc" / NAME) == files_in(SOURCE) != set()


@pytest.mark.parametrize("unit", ["etcd", "etcd-grpc-proxy"])
def test_unit_follows_the_prefix_of_the_installation(root, unit):
    assert f"\nExecStart=/{PREFIX}/bin/etcd " in (root / PREFIX / f"lib/systemd/system/{unit}.service").read_text()


@pytest.mark.parametrize("program", ["etcdctl", "etcdutl"])
def test_completions_are_where_the_shells_look(root, program):
    share = root / PREFIX / "share"
    assert offered(share / "bash-completion/completions" / program, program, "sna") == ["snapshot"]
    assert (share / f"zsh/site-functions/_{program}").read_text().startswith(f"#compdef {program}\n")
    assert f"complete -c {program} " in (share / f"fish/vendor_completions.d/{program}.fish").read_text()


def test_debian_packages_account_for_each_installed_file(root):
    """Otherwise `make deb` fails, which only the soak runs. debian/rules moves the completions for zsh."""
    debian, folder = SOURCE / "packaging/debian", root / PREFIX
    patterns = [line.removeprefix("usr/").replace("zsh/vendor-completions", "zsh/site-functions")
                for listing in (*debian.glob("*.install"), debian / "not-installed") for line in listing.read_text().split()]
    assert [pattern for pattern in patterns if not any(folder.glob(pattern))] == []
    listed = {path for pattern in patterns for path in folder.glob(pattern)}
    left = [str(path.relative_to(folder)) for path in folder.rglob("*") if path.is_file() and listed.isdisjoint((path, *path.parents))]
    assert not left, f"add these to a list in packaging/debian: {' '.join(left)}"


def test_renamed_programs_are_installed_and_uninstalled_whole(sandbox):
    root = sandbox.path("with space")
    settings = f"DESTDIR={root}", "prefix=/usr", "program_transform_name=s,^,c,"
    make("install", *settings)
    assert "\nExecStart=/usr/bin/cetcd " in (root / "usr/lib/systemd/system/cetcd.service").read_text()
    assert VERSION in (root / "usr/share/man/man1/cetcd.1").read_text()
    assert offered(f"'{root}/usr/share/bash-completion/completions/cetcdctl'", "cetcdctl", "sna") == ["snapshot"]
    make("uninstall", *settings)
    assert [path for path in root.rglob("*") if not path.is_dir()] == []


@pytest.mark.soak
def test_installed_completion_answers_the_first_tab_in_zsh(terminal, root):
    zsh = terminal(installed("zsh"), "-f")
    zsh.send(f"fpath=({root / PREFIX}/share/zsh/site-functions $fpath)\n")
    zsh.send("autoload -U compinit && compinit -u -D; echo loaded$?\n")
    zsh.wait("loaded0")
    zsh.send("etcdctl sna\t")
    zsh.wait("etcdctl snapshot")
