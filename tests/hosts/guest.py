"""A Debian machine under qemu, which forgets all changes when it ends.

Commands reach it through qemu's guest agent, and files through a 9p share. Its network card leads only to a network namespace of
the test, the Neighbor, so neither has a route out."""
import functools
import json
import os
import re
import socket
import subprocess
import tempfile
from pathlib import Path

import pytest
from harness.guides import blocks_of, certificate_blocks, indented_blocks
from harness.programs import SOURCE, installed, need_root, run
from harness.waiting import wait_for
from tiers.environment import USER_VARIABLES

PARTS = SOURCE / "build-hosts"
LIMIT = 1800  # seconds for one step; the longest take a few minutes under emulation
GUEST_ADDRESS, NEIGHBOR_ADDRESS = "192.0.2.1", "192.0.2.2"
# All but the first line saves time under emulation. With norandmaps, qemu translates a program once instead of at every start.
KERNEL_OPTIONS = ("console=ttyS0 root=/dev/vda rw quiet panic=-1 net.ifnames=0 no_timer_check systemd.default_timeout_start_sec=600 "
                  "norandmaps mitigations=off init_on_alloc=0 audit=0 nowatchdog cryptomgr.notests systemd.mask=systemd-logind.service")
# With -icount, a busy guest's clock advances by 2 ns per instruction, however long the emulation takes. So the usual timeouts and
# probes work in it, even on a loaded machine. Its clock falls behind ours, so certificates must be made in the guest.
EMULATION = ["-accel", "tcg", "-cpu", "Nehalem", "-icount", "shift=1"]
VERSION = re.search(r"AC_INIT\(\[.+?\], \[(.+?)\]", (SOURCE / "configure.ac").read_text())[1]


@functools.cache
def parts():
    need_root("make the guest")
    run(SOURCE / "tests/hosts/make_guest.sh", PARTS, env=USER_VARIABLES, timeout=3600)
    return PARTS


def _qemu():
    return [installed("qemu-system-x86_64"), "-nodefaults", "-display", "none", "-serial", "stdio", "-no-reboot", "-m", "4G",
            "-kernel", parts() / "vmlinuz"]


@functools.cache
def _processor():
    """Inside some virtual machines, /dev/kvm opens but boots nothing. So a kernel must first get as far as its missing root."""
    kvm = ["-accel", "kvm", "-cpu", "host"]
    try:
        if "Unable to mount root" in run(*_qemu(), *kvm, "-append", "console=ttyS0 panic=-1", status=None, timeout=10).stdout:
            return kvm
    except subprocess.TimeoutExpired:
        pass
    return EMULATION


def commands_of(page, section):
    """The blocks marked `bash` in a section of the manual. Unlike those marked `sh`, they need a machine of their own."""
    found = [block.commands for block in blocks_of(page, "bash") if block.section == section]
    assert found, f"{page} has no commands under {section}"
    return found


def certificate_guide(*sections):
    return "".join(block.commands for block in certificate_blocks(*sections))


def indented_commands(page, section):
    """The first indented block in a section of the manual."""
    return indented_blocks(page, section)[0]


class Shell:
    """Runs bash scripts, each up to its first command that fails. A failure shows the output of the commands in `evidence`.

    A subclass has attempt(script), which returns a result like subprocess's."""

    evidence = ()

    def _explain(self, done):
        evidence = self.attempt("set +e; exec 2>&1\n" + "\n".join(self.evidence)).stdout
        return f"{done.args}\nended with {done.returncode}:\n{done.stdout[-4000:]}\n{done.stderr[-4000:]}\n{evidence}"

    def run(self, script):
        """The script must succeed. Returns its output."""
        done = self.attempt(script)
        if done.returncode != 0:
            pytest.fail(self._explain(done))
        return done.stdout.strip()

    def until(self, script):
        """Repeats the script until it succeeds. Returns its output."""
        attempts = []

        def succeeds():
            attempts.append(self.attempt(script))
            return attempts[-1].returncode == 0

        wait_for(lambda: self._explain(attempts[-1]), succeeds, LIMIT, pause=3)
        return attempts[-1].stdout.strip()


class Neighbor(Shell):
    """The other end of the guest's cable. Programs run here at full speed, with `folder` as their home and working folder."""

    def __init__(self, sandbox, folder):
        self._sandbox, self.folder = sandbox, folder
        self._environment = {"HOME": str(folder), "KUBECONFIG": str(folder / "kubernetes/super-admin.conf"),
                             "PATH": f"{parts()}/conda/bin:{os.environ['PATH']}"}
        holder = sandbox.spawn("unshare", "--net", "sh", "-c", "touch isolated && exec sleep infinity", cwd=sandbox.folder)
        wait_for("a network namespace", sandbox.path("isolated").exists)
        self._enter = ["nsenter", "--net", f"--target={holder.pid}"]
        self.run(f"""ip link set lo up
            echo 0 >/proc/sys/net/ipv4/icmp_ratemask  # while no name server runs here, every query is refused at once
            ip tuntap add cable mode tap
            ip address add {NEIGHBOR_ADDRESS}/24 dev cable
            ip link set cable up""")

    def attempt(self, script):
        return run(*self._enter, "timeout", LIMIT, "bash", "-eo", "pipefail", "-c", script, cwd=self.folder, env=self._environment,
                   status=None, timeout=2 * LIMIT)

    def spawn(self, *words):
        return self._sandbox.spawn(*self._enter, *words, cwd=self.folder, env=self._environment)


class Guest(Shell):
    """Scripts run as root in /root. The folder `share` is /share in the guest, and the neighbor's folder."""

    evidence = ("journalctl --no-pager -n 30",)

    def __init__(self, sandbox):
        self.share, self._agent = sandbox.path("share"), sandbox.path("agent")
        self.share.mkdir()
        self.neighbor = Neighbor(sandbox, self.share)

        self.neighbor.spawn(*_qemu(), *_processor(), "-initrd", parts() / "initrd.img", "-append", KERNEL_OPTIONS,
                            "-drive", f"file={parts() / 'disk'},format=raw,if=virtio,snapshot=on", "-device", "virtio-rng-pci",
                            "-nic", "tap,ifname=cable,script=no,downscript=no,model=virtio-net-pci",
                            "-virtfs", f"local,path={self.share},mount_tag=share,security_model=none",
                            "-chardev", f"socket,id=agent,path={self._agent},server=on,wait=off",
                            "-device", "virtio-serial", "-device", "virtserialport,chardev=agent,name=org.qemu.guest_agent.0")
        self._start("udevadm settle; mount --mkdir -t 9p -o trans=virtio,cache=mmap,msize=512000 share /share && : >/share/mounted")
        wait_for("the guest mounts the share", (self.share / "mounted").exists, LIMIT, pause=0.2)
        self.run(f"ip address add {GUEST_ADDRESS}/24 dev eth0; ip link set eth0 up; ip route add default via {NEIGHBOR_ADDRESS}")
        # Docker would replace a loopback address with public name servers, and wait for them in vain.
        self.write("/etc/resolv.conf", f"nameserver {NEIGHBOR_ADDRESS}\n")

    def _start(self, command):
        with socket.socket(socket.AF_UNIX) as agent, agent.makefile() as answers:
            wait_for("qemu listens", lambda: agent.connect_ex(str(self._agent)) == 0)
            agent.settimeout(LIMIT)
            agent.sendall(json.dumps({"execute": "guest-exec", "arguments": {"path": "/bin/sh", "arg": ["-c", command]}}).encode())
            answer = json.loads(answers.readline())
        assert "return" in answer, answer

    def attempt(self, script):
        """The result comes through the share, because polling the agent would keep an emulated guest busy."""
        job = Path(tempfile.mkdtemp(dir=self.share))
        (job / "script").write_text(script)
        self._start(f"""export HOME=/root; cd; job=/share/{job.name}
            timeout {LIMIT} bash -eo pipefail $job/script >$job/out 2>$job/errors
            echo $? >$job/status""")
        status = wait_for(script, lambda: (job / "status").exists() and (job / "status").read_text(), 2 * LIMIT, pause=0.1)
        return subprocess.CompletedProcess(script, int(status), *((job / name).read_text(errors="replace") for name in ("out", "errors")))

    def write(self, path, text):
        (self.share / "written").write_text(text)
        self.run(f"install -D -m 644 /share/written {path} && rm /share/written")
