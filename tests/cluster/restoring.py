"""An operator's commands to save a snapshot and to restore a member from it."""
import shutil

from harness.programs import OURS, run


def save(member):
    file = member.sandbox.path(f"{member}.db")
    member.ctl("snapshot", "save", file)
    return file


def restore(member, file):
    shutil.rmtree(member.data, ignore_errors=True)
    run(OURS.etcdutl, "snapshot", "restore", file, f"--data-dir={member.data}", f"--name={member}",
        f"--initial-cluster={member.initial_cluster}", f"--initial-advertise-peer-urls={member.peer_url}")
    return member
