"""Hosts for the commands of doc/deploy.md, doc/certificates.md and doc/members.md."""
import dataclasses
import json
import os
import re

from harness.guides import Block, Reader, certificate_blocks, environment
from harness.programs import OURS, installed, need_root, run

ETCD_UID = 4711
# Does what the unit does. The programs are mounted where every user can reach them.
HOST = """mount --bind "$0" /etc; mount --bind "$1" /etc/bin; mount -t tmpfs none /var/lib; echo booted >&2
while read -r _ </etc/start; do
    (set -a; . /etc/default/etcd; exec setpriv --reuid=$2 --pdeathsig=KILL /etc/bin/etcd) &
    echo $! >/etc/pid; wait; rm /etc/pid /etc/active
done"""
PROFILE = """PATH=/etc/bin:$PATH
sudo() { user=$2; shift 2; setpriv --reuid=$user "$@"; }
starts() { grep -c 'ready to serve client requests' /etc/log; }
systemctl() {
    [ ! -e /etc/active ] || kill $(cat /etc/pid)
    while [ -e /etc/active ]; do sleep 0.05; done
    [ $1 = restart ] || return 0
    before=$(starts); : >/etc/active; echo >/etc/start
    while [ $2 != --no-block ] && [ $(starts) = $before ]; do [ -e /etc/active ] || return 1; sleep 0.05; done
}
"""


def section(name):
    return certificate_blocks(name)


class Hosts:
    """Each has its own network, /etc and /var/lib. `ssh` enters one, where `systemctl` stops or restarts its member, as `user`.
    Commands call them 10.0.0.1, 10.0.0.2 and so on."""

    def __init__(self, sandbox, count=3, user=0):
        need_root("mount")
        self.sandbox = sandbox
        network = sandbox.network()
        places = [network.place() for _ in range(count)]
        self.addresses = [place.address for place in places]
        self.members = [self.boot(sandbox.path(f"etc{number}"), place, user) for number, place in enumerate(places, 1)]

        targets = " ".join(f"root@10.0.0.{number}) pid={member.pid};;" for number, member in enumerate(self.members, 1))
        self.ssh = f"""ssh() {{ case $1 in {targets} *) return 255;; esac
            shift; nsenter --target=$pid --mount --net sh -c ". /etc/profile; $*"; }}\n"""
        self.reader = Reader(sandbox)
        self.reader.follow([Block("", self.ssh)])

    def boot(self, etc, place, user):
        (etc / "bin").mkdir(parents=True)
        (etc / "passwd").write_text(f"root:x:0:0::/:\netcd:x:{ETCD_UID}:{ETCD_UID}::/:\n")
        (etc / "profile").write_text(PROFILE)
        os.mkfifo(etc / "start")
        host = self.sandbox.spawn(*place.command, "unshare", "--mount", "sh", "-ec", HOST, etc, OURS.folder, user, env=environment())
        os.link(host.log_path, etc / "log")
        host.wait_for_log("booted")
        return host

    def with_addresses(self, commands):
        return re.sub(r"(?<!@)10\.0\.0\.(\d)", lambda found: self.addresses[int(found[1]) - 1], commands)

    def follow(self, name):
        self.reader.follow([dataclasses.replace(block, commands=self.with_addresses(block.commands)) for block in section(name)])

    def shell(self, commands):
        return "bash", "-ec", f"{self.ssh}[ ! -e certificates ] || . certificates/root/etcdctl.env\n{self.with_addresses(commands)}"

    def type(self, commands, status=0):
        return run(*self.shell(commands), cwd=self.sandbox.folder, env=environment(), status=status)

    def begin(self, command):
        """In another terminal."""
        return self.sandbox.spawn(*self.shell(f"exec {command}"), cwd=self.sandbox.folder, env=environment())

    def install(self, number):
        self.type(f"ssh root@10.0.0.{number} sh <certificates/m{number}/install.sh")

    def progress(self):
        report = json.loads(self.type("etcdctl cert status -w json", status=None).stdout)
        return report["next"], report["done"]

    def check_new_peer_connections(self):
        urls = " ".join(f"https://{address}:2380/version" for address in self.addresses)
        self.type(f"""for n in 1 2 3; do ssh root@10.0.0.$n \
            'cd /etc/etcd/tls; {installed("curl")} -sSf --fail-early --cacert ca.crt --cert tls.crt --key tls.key {urls}'; done""")
