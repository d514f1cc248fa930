"""What the tests of `make install` and of a release share."""
import collections
import re

import pytest
from harness.guides import Reader, blocks_of
from harness.programs import BUILD, SOURCE, Release, installed, need_root, run
from harness.sandbox import Sandbox
from tiers.environment import USER_VARIABLES

PROGRAMS = ("etcd", "etcdctl", "etcdutl", "etcdtop")
NAME, VERSION = re.search(r"AC_INIT\(\[(.+?)\], \[(.+?)\]", (SOURCE / "configure.ac").read_text()).groups()
# A build needs the user's settings, but not the options of the make that runs the tests, nor its language.
OWN_MAKE = USER_VARIABLES | {"MAKEFLAGS": "", "MFLAGS": "", "MAKELEVEL": "0", "LC_ALL": "C.UTF-8", "LANGUAGE": ""}
# The libraries of glibc, of the compiler and of its sanitizers.
SYSTEM_LIBRARY = re.compile(r"ld-linux.*|lib(c|c_nonshared|m|dl|rt|pthread|resolv|gcc|gcc_s|gcc_eh|asan|ubsan|tsan)")


def make(*words, folder=BUILD, **options):
    return run("make", "-s", *words, cwd=folder, env=OWN_MAKE, timeout=3600, **options)


def noticed_libraries(program):
    """The libraries that NOTICE's table lists for a program, each with its licence and its Debian package."""
    rows = re.findall(r"^    (\S+) +\S+ +(\S+) +(\S+-dev) +(.+)$", (SOURCE / "NOTICE").read_text(), re.M)
    return {library: (licence, package) for library, licence, package, programs in rows if program in programs.split()}


def libraries_among(files):
    """The names, as NOTICE has them, of those library files that are not the system's: libyaml for libyaml-0.so.2."""
    names = {re.sub(r"(-[\d.]+)?\.(so|a)\b.*", "", file) for file in files}
    return {name for name in names if not SYSTEM_LIBRARY.fullmatch(name)}


def shared_libraries(program):
    return libraries_among(re.findall(r"NEEDED +(\S+)", run("objdump", "-p", program).stdout))


def cited_guides(page):
    return re.findall(r"[\w/.-]+\.md\b", page.read_text())


def take_the_tutorial(sandbox, folder):
    """With the programs of a folder, and on free ports. The tutorial appends a member's number to 2379 and 2380."""
    ports = collections.defaultdict(sandbox.port)

    def free_port(match):
        if match[2] != "$1":
            return str(ports[match[0]])
        return f"$(echo {' '.join(str(ports[match[1] + number]) for number in '123')} | cut -d' ' -f$1)"

    blocks = blocks_of("doc/tutorial.md")
    for block in blocks:
        block.commands = re.sub(r"(2379|2380)(\d|\$1)", free_port, block.commands)
    assert "created" in Reader(sandbox, Release("installed", lambda: folder, ours=True)).follow(blocks)


def take_first_steps(sandbox, folder):
    """What a new user does with the programs of a folder, far from the source. It leaves backup.db in the sandbox."""
    release = Release("installed", lambda: folder, ours=True)
    member = sandbox.member(release=release).start()
    member.ctl("put", "greeting", "hello", release=release)
    assert member.ctl("get", "greeting", release=release).stdout == "greeting\nhello\n"
    member.ctl("snapshot", "save", "backup.db", release=release, cwd=sandbox.folder)
    run(release.etcdutl, "snapshot", "restore", "backup.db", "--data-dir=restored", cwd=sandbox.folder)
    report = run(release.etcdtop, f"--endpoints={member.endpoint}", "--once", cwd=sandbox.folder, status=None)
    assert report.returncode in (0, 1) and re.search(f"{member} .* leader ", report.stdout)  # a busy disk is rightly a finding
    run(release.etcdtop, "lab", "--lesson=1", "--check", cwd=sandbox.folder)
    with Sandbox() as apart:
        take_the_tutorial(apart, folder)


def put_trusting_the_system(sandbox, certificates, folder):
    """In a mount namespace, the test's authority is the system's only one, and OpenSSL's own folder is empty."""
    need_root("mount")
    if (tried := run("unshare", "--mount", "true", status=None)).returncode != 0:
        pytest.skip(f"no mount namespaces here: {tried.stderr.strip()}")
    release = Release("installed", lambda: folder, ours=True)
    member = sandbox.member(release=release, security=certificates.security()).start()
    compiled_in = run(installed("openssl"), "version", "-d").stdout.split('"')[1]
    run("env", "-u", "SSL_CERT_FILE", "-u", "SSL_CERT_DIR", "unshare", "--mount", "sh", "-ec", f"""
        mount -t tmpfs none /etc/ssl && mkdir /etc/ssl/certs
        cp {certificates.authority.certificate} /etc/ssl/certs/ca-certificates.crt
        [ ! -d {compiled_in} ] || mount -t tmpfs none {compiled_in}
        {release.etcdctl} --endpoints={member.endpoint} --dial-timeout=60s --command-timeout=60s put greeting hello""")
    return member
