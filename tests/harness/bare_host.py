"""A host as bare as can be, behind a real sshd: its root file system has busybox, /dev, /proc and what was copied with scp.

There is no /etc, /tmp, /lib or home. sshd has its own port on loopback, keys and accounts, in namespaces for mounts and
processes. `./quickstart check-all` unpacks sshd and busybox into build-tools/.
"""
import pytest

from .programs import UNPACKED, installed, need_root, run

ACCOUNTS = """root:*:0:0::/root:/bin/sh
guest:*:4711:4711::/home/guest:/bin/sh
sshd:*:4712:4712::/run/sshd:/bin/false
"""
SETTINGS = """ListenAddress 127.0.0.1:{port}
HostKey {folder}/host_key
AuthorizedKeysFile /run/user_key.pub
AuthenticationMethods publickey
StrictModes no
DisableForwarding yes
PidFile none
PrintLastLog no
AcceptEnv LANG
ChrootDirectory /run/host
Subsystem sftp internal-sftp
"""
BOOT = """umask 022; busybox=$1; shift
mount -t tmpfs -o mode=755 none /run; mount -t tmpfs none /var/log
mount --bind passwd /etc/passwd; mount --bind shadow /etc/shadow
install -m 644 user_key.pub /run; mkdir /run/sshd /run/host; cd /run/host
mkdir bin proc dev dev/pts; mkdir -m 1777 dev/shm
mount -t proc none proc; mount --bind /dev/pts dev/pts
for device in null tty; do touch dev/$device; mount --bind /dev/$device dev/$device; done
cp "$busybox" bin; chroot . /bin/busybox --install -s /bin
exec "$@"
"""


class BareHost:
    def __init__(self, sandbox):
        need_root("run sshd")
        if not (UNPACKED / "usr/sbin/sshd").exists():
            pytest.skip("`./quickstart check-all` has not unpacked sshd")
        folder, port = sandbox.folder, sandbox.port()
        for key in "host_key", "user_key":
            run(installed("ssh-keygen"), "-q", "-t", "ed25519", "-N", "", "-f", folder / key)
        (folder / "known_hosts").write_text(f"[127.0.0.1]:{port} {(folder / 'host_key.pub').read_text()}")
        (folder / "passwd").write_text(ACCOUNTS)
        (folder / "shadow").write_text("root:*:::::::\nguest:*:::::::\n")
        # Since OpenSSH 9.8, sshd consists of several programs.
        parts = "".join(f"{part.name.replace('-', '')}path {part}\n" for part in UNPACKED.glob("usr/lib/openssh/sshd-*"))
        (folder / "sshd_config").write_text(SETTINGS.format(port=port, folder=folder) + parts)

        sshd = sandbox.spawn("unshare", "--mount", "--pid", "--fork", "--mount-proc", "--kill-child", "sh", "-ec", BOOT, "sh",
                             next(UNPACKED.glob("**/bin/busybox")), UNPACKED / "usr/sbin/sshd", "-De", "-f", folder / "sshd_config",
                             cwd=folder, env={"LD_LIBRARY_PATH": str(next(UNPACKED.glob("usr/lib/*-linux-*")))})
        sshd.wait_for_log("Server listening")
        self._options = ["-F/dev/null", f"-oPort={port}", f"-i{folder}/user_key", f"-oUserKnownHostsFile={folder}/known_hosts",
                         "-oIdentitiesOnly=yes", "-oIdentityAgent=none", "-oBatchMode=yes", "-oEscapeChar=none", "-oSendEnv=LANG",
                         "-oKexAlgorithms=curve25519-sha256"]  # the default takes ten times as long

    def copy(self, file, to):
        run(installed("scp"), "-p", *self._options, file, f"root@127.0.0.1:{to}")

    def run(self, account, command, **options):
        return run(installed("ssh"), *self._options, f"{account}@127.0.0.1", command, **options)

    def terminal(self, sandbox, account, command, **settings):
        return sandbox.terminal(installed("ssh"), "-t", *self._options, f"{account}@127.0.0.1", command, **settings)
