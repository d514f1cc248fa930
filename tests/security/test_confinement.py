"""A member can do nothing but its job, and can go on doing that while operators replace what lies around it."""
import os
import shutil
import signal
import tempfile
from pathlib import Path

import pytest
from harness.certificates import Certificates
from harness.programs import OURS, installed, need_root, run
from harness.threads import thread_files
from harness.waiting import wait_for

# Stands for code that an attacker has got into the process. The thread that gets SIGUSR2 makes the attempts.
INTRUDER = r"""
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>
static void intrude(int number) {
    char *words[] = {"/bin/false", "--no-such-thing", NULL}, line[200];
    write(2, line, snprintf(line, sizeof(line), "\nintruder: create=%d change=%d read=%d remove=%d mkdir=%d unshare=%d exec=%d inside=%d\n",
        open(OUTSIDE "/new", O_CREAT | O_WRONLY, 0600) >= 0, open(OUTSIDE "/file", O_WRONLY) >= 0, open(OUTSIDE "/file", O_RDONLY) >= 0,
        unlink(OUTSIDE "/victim") == 0, mkdir(OUTSIDE "/folder", 0700) == 0, unshare(0) == 0,
        EXECUTES ? execv(words[0], words) == 0 : 1, open(INSIDE "/.new", O_CREAT | O_WRONLY, 0600) >= 0));
}
int listen(int socket, int backlog) {
    signal(SIGUSR2, intrude);
    return ((int (*)(int, int))dlsym(RTLD_NEXT, "listen"))(socket, backlog);
}
"""


def compiled(path, source, *flags):
    path.parent.mkdir(exist_ok=True)
    run(installed("cc"), "-w", "-x", "c", "-", "-o", path, *flags, input=source)
    return path


def need_confinement(member):
    if not member.records("confined the process"):
        pytest.skip(f"this system does not allow it: {member.records('support the sandbox')}")
    return member


def intruded(sandbox, *flags, executes=True):
    member, outside = sandbox.member(*flags), sandbox.path("outside")
    outside.mkdir()
    (outside / "file").touch()
    (outside / "victim").touch()
    member.env["LD_PRELOAD"] = str(compiled(sandbox.path("library") / "intruder.so", INTRUDER, "-shared", "-fPIC", f'-DOUTSIDE="{outside}"',
                                            f'-DINSIDE="{member.data}"', f"-DEXECUTES={int(executes)}"))
    return member


def attempts(member, count=1):
    wait_for("it has tried", lambda: member.log().count("intruder: ") >= count)
    return {line for line in member.log().splitlines() if line.startswith("intruder: ")}


@pytest.mark.quick
def test_no_thread_can_write_outside_the_data_directory_or_start_a_program(sandbox):
    (logs := sandbox.path("logs") / "etcd").mkdir(parents=True)
    member = need_confinement(intruded(sandbox, f"--audit-log-path={logs}/audit", f"--backup-dir={sandbox.path('backups')}").start())
    member.client.put(b"key")
    statuses = thread_files(member.pid, "status")
    assert all("NoNewPrivs:\t1" in status and "Seccomp:\t2" in status for status in statuses.values())
    threads = [thread for thread, status in statuses.items() if "SigBlk:\t0000000000000000" in status]
    assert len(threads) > 5
    for count, thread in enumerate(threads, 1):
        os.kill(thread, signal.SIGUSR2)  # the kernel prefers the thread that is named
        assert attempts(member, count) == {"intruder: create=0 change=0 read=0 remove=0 mkdir=0 unshare=0 exec=0 inside=1"}
    assert wait_for("it is logged", lambda: member.records("blocked a system call"))[0]["system-call"] in ("execve", "unshare")
    assert member.client.get(b"key").count == 1


def test_one_option_turns_it_off(sandbox):
    member = intruded(sandbox, "--confine=false", executes=False).start()
    os.kill(member.pid, signal.SIGUSR2)
    assert attempts(member) == {"intruder: create=1 change=1 read=1 remove=1 mkdir=1 unshare=1 exec=1 inside=1"}


def as_kubernetes(folder, generation):
    (folder / f"..{generation}").mkdir(parents=True)
    os.symlink(f"..{generation}", folder / "..next")
    os.rename(folder / "..next", folder / "..data")
    for name in ("cert", "key") * (generation == 0):
        os.symlink(f"..data/{name}", folder / name)
    return folder / f"..{generation}"


def as_new_folder(folder, generation):
    if generation > 0:
        folder.rename(f"{folder}.{generation}")
    folder.mkdir(parents=True)
    return folder


def as_new_tree(folder, generation):
    if generation > 0:
        folder.parents[1].rename(f"{folder.parents[1]}.{generation}")
    folder.mkdir(parents=True)
    return folder


def as_linked_folder(folder, generation):
    (new := folder.parents[2] / "store" / "releases" / f"v{generation}" / "pki").mkdir(parents=True)
    folder.parent.mkdir(parents=True, exist_ok=True)
    folder.unlink(missing_ok=True)
    folder.symlink_to(new)
    return new


def as_linked_files(folder, generation):
    (new := folder.parents[2] / "archive" / str(generation)).mkdir(parents=True)
    folder.mkdir(parents=True, exist_ok=True)
    for name in "cert", "key":
        (folder / name).unlink(missing_ok=True)
        (folder / name).symlink_to(new / name)
    return new


def renew(pki, folder, lay_out, generation):
    pair, place = pki.authority.issue(f"server{generation}", names="IP:127.0.0.1"), lay_out(folder, generation)
    shutil.copy(pair.certificate, place / "cert")
    shutil.copy(pair.key, place / "key")


def with_certificates_in(sandbox, lay_out):
    pki, folder = Certificates(sandbox.path("authority") / "of" / "all"), sandbox.path("etc") / "etcd" / "pki"
    renew(pki, folder, lay_out, 0)
    return pki, folder, sandbox.member(security=pki.security()).start(f"--cert-file={folder}/cert", f"--key-file={folder}/key")


@pytest.mark.parametrize("lay_out", [as_kubernetes, as_new_folder, as_new_tree, as_linked_folder, as_linked_files])
def test_certificates_are_renewed_in_the_usual_ways(sandbox, lay_out):
    pki, folder, member = with_certificates_in(sandbox, lay_out)
    for generation in 1, 2:
        renew(pki, folder, lay_out, generation)
        member.ctl("put", "key", "value")
        assert len(member.records("the certificate was renewed")) == generation


def test_a_file_that_is_refused_is_named(sandbox):
    pki, folder, member = with_certificates_in(sandbox, as_new_folder)
    need_confinement(member)
    with tempfile.TemporaryDirectory(dir="/dev/shm") as far_away:
        renew(pki, Path(far_away), lambda place, _: place, 1)
        shutil.rmtree(folder)
        folder.symlink_to(far_away)
        member.ctl("put", "key", "value")
    assert wait_for("it is logged", lambda: member.records("blocked access to a file"))[0]["path"].startswith(str(folder))


@pytest.mark.parametrize("levels_up", [0, 2])
@pytest.mark.parametrize("change", ["made later", "made anew", "mounted"])
def test_backups_and_the_audit_log_follow_their_folders(sandbox, change, levels_up):
    backups, logs = sandbox.path("mnt") / "nfs/etcd/backups", sandbox.path("var") / "log/etcd/m1"
    changed = [(folder / "file").parents[levels_up] for folder in (backups, logs)]
    for folder in changed:
        (folder.parent if change == "made later" else folder).mkdir(parents=True)
    member = sandbox.member(f"--backup-dir={backups}", "--backup-interval=1s", f"--audit-log-path={logs}/audit").start()
    for folder in changed:
        if change == "mounted":
            need_root("mount")
            run("mount", "-t", "tmpfs", "none", folder)
            sandbox.defer(lambda folder=folder: run("umount", "--lazy", folder))
        elif change == "made anew":
            folder.rename(f"{folder}.old")
    backups.mkdir(parents=True, exist_ok=True)
    member.client.put(b"after")
    wait_for("it is recorded", lambda: (logs / "audit").exists() and "after" in (logs / "audit").read_text())
    wait_for("there is a backup", lambda: list(backups.glob("*.db")))


def test_the_other_processes_of_a_member_do_not_look_like_it_and_end_with_it(sandbox):
    member = need_confinement(sandbox.member(f"--backup-dir={sandbox.path('backups')}", "--backup-ship-command=true").start())
    children = [Path("/proc", pid) for pid in Path(f"/proc/{member.pid}/task/{member.pid}/children").read_text().split()]
    assert sorted((child / "cmdline").read_text().strip("\0") for child in children) == ["etcd-files", "etcd-ship"]
    children += [Path("/proc", pid) for child in children for pid in (child / "task" / child.name / "children").read_text().split()]
    member.kill()
    wait_for("they have ended", lambda: not any((child / "exe").exists() for child in children))


def test_a_core_is_dumped(sandbox):
    if Path("/proc/sys/kernel/core_pattern").read_text().strip() != "core":
        pytest.skip("this system puts cores elsewhere")
    (folder := sandbox.path("working")).mkdir()
    done = run("bash", "-c", f"""ulimit -c 100; {OURS.etcd} --data-dir=../data --listen-peer-urls=unix://peer:0 --listen-client-urls=unix://client:0 \\
        --advertise-client-urls=unix://client:0 2>../log & until grep -q 'ready to serve' ../log; do kill -0 $! || exit; sleep 0.1; done
        kill -TRAP $!; wait $!""", cwd=folder, status=None, env={"ASAN_OPTIONS": "disable_coredump=0"})
    assert done.returncode == 128 + signal.SIGTRAP and list(folder.glob("core*"))
