"""Three hosts, what can befall them, and an operator who does only what restore.md and the programs say; for test_restore_cluster.py.

Each host has a network namespace and a root folder, with a systemd unit or a kubeadm manifest. Its supervisor is imitated: after each
command, a member runs if its unit was started or its manifest is in place. Members use mutual TLS, and clients must be users."""
import json
import random
import re
import shutil
import struct
import subprocess
import time

from harness import users
from harness.certificates import Security
from harness.client import put_op, rpc
from harness.guides import blocks_of, environment
from harness.programs import OURS, run
from harness.waiting import wait_for

SYSTEMCTL = '#!/bin/sh\ncase $1 in start) touch "$HOST_ROOT/started" ;; stop) rm -f "$HOST_ROOT/started" ;; *) exit 1 ;; esac\n'
MANIFEST = "etc/kubernetes/manifests/etcd.yaml"


def page(section):
    return [block.commands for block in blocks_of("doc/restore.md") if block.section == section]


def crc32c(crc, data):
    crc ^= 0xffffffff
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82f63b78 * (crc & 1)
    return crc ^ 0xffffffff


def rewrite_changes(file, old, new):
    """Leaves the file's own checksums valid, as bad memory in its writer would. src/archive/format/changes.h has the format."""
    header, block_head = 48, 64
    data, at = bytearray(file.read_bytes().replace(old, new)), header
    chain, = struct.unpack_from("<I", data, header - 4)
    while at + block_head < len(data):
        start, (size,) = at + block_head + 4, struct.unpack_from("<I", data, at)
        struct.pack_into("<I", data, at + 4, crc32c(0, data[start:start + size]))
        chain = crc32c(chain, data[at:at + block_head])
        struct.pack_into("<I", data, at + block_head, chain)
        at = start + size
    file.write_bytes(data)


class Host:
    def __init__(self, member, is_kubeadm, has_wal_dir):
        self.member, self.is_kubeadm = member, is_kubeadm
        self.root = member.sandbox.path(f"host-{member}")
        self.volume, self.backups = self.root / "var/lib", self.root / "var/backups"
        self.volume.mkdir(parents=True)
        member.data = self.volume / "etcd"
        member.flags += [f"--backup-dir={self.backups}", *[f"--wal-dir={self.volume}/wal"] * has_wal_dir]

        (self.root / "systemctl").write_text(SYSTEMCTL)
        (self.root / "systemctl").chmod(0o755)
        (self.root / "started").touch()
        self.configure()

        # Files that describe the member, too, but with another data directory.
        if is_kubeadm:
            (self.root / "etc/kubernetes/etcd-old.yaml").write_text((self.root / MANIFEST).read_text().replace("/var/lib/etcd", "/var/lib/old"))
        else:
            (self.root / "etc/default").mkdir()
            (self.root / "etc/default/etcd").write_text(
                f"ETCD_LISTEN_CLIENT_URLS={member.endpoint}\nETCD_INITIAL_ADVERTISE_PEER_URLS={member.peer_url}\n")

    def configure(self):
        words = ["etcd", *(word.replace(str(self.root), "") for word in map(str, self.member.command()) if word.startswith("--"))]
        file = self.root / (MANIFEST if self.is_kubeadm else "etc/systemd/system/etcd.service")
        file.parent.mkdir(parents=True, exist_ok=True)
        pod = {"metadata": {"name": "etcd"}, "spec": {
            "hostNetwork": True, "volumes": [{"name": "var", "hostPath": {"path": "/var"}}],
            "containers": [{"name": "etcd", "command": words, "volumeMounts": [{"name": "var", "mountPath": "/var"}]}]}}
        file.write_text(json.dumps(pod) if self.is_kubeadm else f"[Service]\nExecStart={' '.join(words)}\n")

    def type(self, commands, **variables):
        variables = environment(HOST_ROOT=self.root, **variables)
        variables["PATH"] = f"{self.root}:{variables['PATH']}"
        done = run(*self.member.place.command, "bash", "-c", commands.replace(" /etc/", f" {self.root}/etc/"), env=variables, status=None)
        print(f"{self.member}$ {commands.strip()}\n{done.stdout}{done.stderr}")

        shall_run = (self.root / (MANIFEST if self.is_kubeadm else "started")).exists()
        if self.member.running and not shall_run:
            self.member.stop()
        elif not self.member.running and shall_run and "etcdutl" not in commands.strip().splitlines()[-1]:
            self.member.spawn()
        return done

    def empty_volume(self):
        self.member.kill()
        for folder in self.volume.iterdir():
            shutil.rmtree(folder)


class Operator:
    """Knows the moment to go back to, about how many keys there were, and where the hosts are."""

    def __init__(self, world, when, keys):
        self.world, self.when, self.keys = world, when, keys
        self.stop, self.command = page("With kubeadm" if world.is_kubeadm else "With systemd")

    def answer(self, host, command, refusal):
        """Returns the next command to try."""
        if "still answers" in refusal or "still runs" in refusal:
            for other in self.world.hosts:
                other.type(self.stop)
            return command
        if choices := re.findall(r"(--point \S+)  (\d+) key", refusal):
            return f"etcdutl restore $BACKUP {next(point for point, keys in choices if int(keys) == self.keys)}"
        if "not the newest state" in refusal:
            self.world.sources = [host]
            self.world.fetch()
            return command
        if "another member's archive" in refusal:
            self.world.sources = [other for other in self.world.hosts if other not in self.world.sources]
            self.world.fetch()
            return command
        if "--members" in refusal:
            return f"{command} --members {self.world.cluster.initial_cluster()}"
        assert "Make room" in refusal, f"the operator cannot go on after: {refusal}"
        (host.volume / "filler").unlink()
        return command

    def succeed(self, host, command):
        for _ in range(6):
            done = host.type(command, BACKUP=self.world.copy, WHEN=self.when)
            if done.returncode == 0 or "begin again on this host" in done.stderr:
                return done
            command = self.answer(host, command, done.stderr)
        raise AssertionError("the advice leads nowhere")

    def restore(self, first, forgotten=None, options="", tries=4):
        assert tries > 0, "the hosts keep refusing the plan"
        for host in self.world.hosts:
            if host is not forgotten or not host.member.running:
                host.type(self.stop)
        self.world.fetch()
        said = self.succeed(first, (self.command.strip() if self.when else self.command.partition(" --at")[0]) + options).stdout

        hosts = {"this host": first, **{host.member.name: host for host in self.world.hosts}}
        for name, commands in re.findall(r"^On (this host|\w+).*:\n((?:    .*\n)+)", said, re.M):
            assert all(line.count(" --") <= 3 for line in commands.splitlines())
            if (done := self.succeed(hosts[name], commands)).returncode != 0:
                return self.restore(hosts[name], options="".join(re.findall(r" --above \d+", done.stderr)), tries=tries - 1)
        for host in self.world.hosts:
            assert host.member.running, f"nothing has said how to restore {host.member}"
            host.member.wait_until_ready()
        return None


class World:
    def __init__(self, sandbox, certificates, seed):
        self.sandbox, self.random = sandbox, random.Random(seed)
        self.is_kubeadm, has_wal_dir = self.random.random() < 0.5, self.random.random() < 0.3
        network = sandbox.network()
        names = ",".join(f"IP:{network.prefix}.{number}" for number in range(1, 9))
        security = Security(certificates.authority, certificates.authority.issue("member", names=names), certificates.client, peers=True)
        self.cluster = sandbox.cluster(3, "--bcrypt-cost=4", "--election-timeout=2000", network=network, security=security)
        self.hosts = [Host(member, self.is_kubeadm, has_wal_dir) for member in self.cluster]
        self.small = self.random.choice(self.hosts)
        sandbox.small_disk(self.small.volume, 1000)
        self.copy = sandbox.path("copy")
        self.sources = self.hosts  # whose backups the operator has at hand
        self.wanted = self.first = None  # the keys to get back; the host on which the operator begins
        self.seen, self.lost = set(), []  # revisions that clients have seen; hosts whose backups are gone

    # ---- the cluster's life ----

    def write(self, prefix, count):
        for number in range(count):
            self.cluster.change(lambda client, number=number: client.put(b"%s/%d" % (prefix, number), b"%f" % self.random.random()))
        self.wait_for_archives()

    def wait_for_archives(self):
        revision = self.cluster[0].client.revision()
        self.seen.add(revision)
        for host in self.hosts:
            if not host.member.running:
                continue
            wait_for(f"{host.member} has archived revision {revision}", lambda host=host: f" to {revision} can be restored" in run(
                OURS.etcdutl, "snapshot", "verify", host.backups, status=None).stdout, pause=0.3)

    def contents(self, member):
        return {kv.key: kv.value for kv in member.client.everything().kvs}

    def fetch(self):
        shutil.rmtree(self.copy, ignore_errors=True)
        self.copy.mkdir()
        for host in self.sources:
            subprocess.run(["cp", "-r", f"{host.backups}/.", self.copy], stderr=subprocess.DEVNULL, check=False)

    # ---- disasters ----

    def wrong_restore(self):
        Operator(self, "", len(self.contents(self.cluster[0]))).restore(self.hosts[0])
        self.write(b"after-wrong-restore", 20)

    def volumes_emptied(self):
        """The supervisors start a new cluster, somebody lets it serve, and clients go on writing."""
        def confirm(member):
            (member.data / "member/former").unlink(missing_ok=True)
            return member.listens() and member.serves()

        for host in self.hosts:
            host.empty_volume()
        for member in self.cluster:
            member.spawn()
        for member in self.cluster:
            wait_for(f"{member} serves", lambda member=member: confirm(member))
        self.cluster.leader()
        self.write(b"heartbeat", self.random.choice([3, 90]))

    def hosts_lost(self):
        self.lost = self.random.sample(self.hosts, self.random.choice([1, 2]))
        for host in self.lost:
            host.empty_volume()
            shutil.rmtree(host.backups)

    def new_addresses(self):
        for member in self.cluster:
            member.kill()
            member.place = self.cluster.network.place()
            member.host = member.peer_host = member.place.address
            member.wrapper = list(member.place.command)
        for host in self.hosts:
            host.member.initial_cluster = self.cluster.initial_cluster()
            host.configure()

    def files_missing(self):
        """One host's backups stay whole."""
        for host in [host for host in self.hosts if host not in self.lost][1:]:
            host.member.kill()
            files = sorted(file for file in host.backups.rglob("*") if file.is_file())
            for file in self.random.sample(files, (len(files) + 1) // 2):
                file.unlink()

    def volume_full(self):
        self.small.member.kill()
        run("fallocate", "-l", shutil.disk_usage(self.small.volume).free, self.small.volume / "filler")

    def archive_differs(self):
        host, revision = self.hosts[0], self.cluster.catch_up()
        wait_for("the archive has the cluster's hash", lambda: f"at revision {revision}, its hash matches" in run(
            OURS.etcdutl, "snapshot", "verify", host.backups, "--max-age=1h", status=None).stdout, pause=0.5)
        host.member.kill()
        for file in host.backups.rglob("*.changes"):
            rewrite_changes(file, b"pair/first", b"pair/wrong")  # the last row of a revision has a digest of its own
        for file in host.backups.glob("etcd-*"):
            file.unlink()
        self.sources = [host]

    def one_stopped_early(self):
        """The operator begins on that host, with its backups."""
        self.first = self.hosts[2]
        self.first.type(Operator(self, "", 0).stop)
        self.write(b"later", 10)
        self.wanted, self.sources = self.contents(self.cluster[0]), [self.first]

    DISASTERS = wrong_restore, volumes_emptied, hosts_lost, new_addresses, files_missing, volume_full

    # ---- one draw ----

    def run(self, disasters=None):
        disasters = disasters or [disaster for disaster in self.DISASTERS if self.random.random() < 0.4] or [World.one_stopped_early]
        wants_newest = {World.volumes_emptied, World.archive_differs, World.one_stopped_early}.intersection(disasters)
        self.cluster.start()
        users.enable(self.cluster[0]).add_user("ann", "annpw")
        self.cluster.change(lambda client: client.txn(success=[put_op(b"pair/first"), put_op(b"pair/last")]))
        self.write(b"app", 40)
        self.wanted, when = self.contents(self.cluster[0]), ""
        if World.wrong_restore in disasters or (not wants_newest and self.random.random() < 0.5):
            when = f"@{time.time()}"
            self.cluster[0].client.delete(b"app/1", range_end=b"app/3")
            self.write(b"after-the-mistake", 5)

        for disaster in disasters:
            print(f"disaster: {disaster.__name__}")
            disaster(self)
        Operator(self, when, len(self.wanted)).restore(self.first or self.random.choice(self.hosts), forgotten=self.random.choice([None, *self.hosts]))
        self.judge(self.wanted)

    def judge(self, wanted):
        for member in self.cluster:
            assert self.contents(member) == wanted, f"{member} has other data"
            assert len(member.client.member_list_().members) == 3, f"{member} is in a cluster of its own"
        users.as_user(self.cluster[0], "ann", "annpw")

        self.cluster.change(lambda client: client.put(b"afterwards"))
        assert self.cluster.catch_up() > max(self.seen) + 1, "revisions are repeated"
        for revision in self.seen:
            stream = self.cluster[1].client.watch_once(rpc.WatchCreateRequest(key=b"\0", range_end=b"\0", start_revision=revision + 1))
            assert next(response for response in stream if not response.created).compact_revision, "an old watcher misses the restore"
            stream.cancel()

        check, = page("Afterwards")
        tls = " ".join(self.cluster[0].security.tool_flags())
        wait_for("the cluster is well", lambda: "can write: yes" in self.hosts[0].type(
            f"{check.strip()} --endpoints {self.cluster[0].endpoint} {tls}").stdout)
