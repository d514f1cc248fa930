"""All planned jobs in a row on one cluster, by the manual's commands, while etcd's Go client writes.

The seed draws one slip for each job. ALL_SLIPS=1 makes every slip instead."""
import dataclasses
import json
import os
import random
import re
import shlex
import signal

import pytest
from harness.guides import indented_blocks
from harness.options import first_seed
from harness.programs import SOURCE, installed, run
from harness.waiting import wait_for
from ssh_hosts import ETCD_UID, Hosts, section
from tiers.environment import USER_VARIABLES

QUOTA = str(8 << 30), "override"


def manual(page, start):
    """The first command on a page that starts so."""
    return re.search(rf"^[ $]*({re.escape(start)}(?:.*\\\n)*.*)", (SOURCE / f"doc/{page}.md").read_text(), re.M)[1]


def recipe(verb):
    blocks = indented_blocks("doc/members.md", "Add, remove or replace a member")
    return next(block for block in blocks if f"member {verb}" in block).splitlines()


def on(number, command):
    return f"ssh root@10.0.0.{number} {shlex.quote(command)}"


@dataclasses.dataclass
class Slip:
    command: str  # must fail, and change nothing
    says: str
    before: int = 0  # the command of the job that it precedes
    cause: str = ":"
    repair: str = ":"


def stopped(number):
    return {"cause": on(number, "systemctl stop etcd"), "repair": on(number, "systemctl restart etcd")}


def overwritten(number, file, source):
    return {"cause": on(number, f"cat >/etc/etcd/tls/{file}") + f" <certificates/{source}",
            "repair": on(number, "sh") + f" <certificates/m{number}/install.sh"}


class Administrator:
    def __init__(self, sandbox):
        self.sandbox, self.random = sandbox, random.Random(first_seed())
        self.hosts = Hosts(sandbox, 5, ETCD_UID)
        self.writer = None
        self.waiting = None  # the command in the other terminal

    def members(self):
        return json.loads(self.hosts.type("etcdctl member list -w json").stdout)["members"]

    def settings(self):
        """Each member's values and their sources, without the time that is left."""
        return re.findall(r"(\w+) \((\w+)", self.hosts.type("etcdctl config show quota-backend-bytes log-level", status=None).stdout)

    def state(self):
        patterns = "certificates/**/*.*", "etc?/etcd/tls/*", "etc?/default/etcd", "etc?/pid"
        files = {path: path.read_bytes() for pattern in patterns for path in self.sandbox.folder.glob(pattern) if path.is_file()}
        return files, self.writer and (self.members(), self.settings())

    def make(self, slip):
        print("slip:", slip)
        self.hosts.type(slip.cause)
        state = self.state()
        done = self.hosts.type(slip.command, status=None)
        assert done.returncode != 0 and slip.says in done.stdout + done.stderr, done.stdout + done.stderr
        assert self.state() == state
        self.hosts.type(slip.repair)

    def do(self, commands, *slips):
        """Types the commands, with one of the slips. None of them can use what an earlier one has printed, such as an id."""
        drawn = slips if os.environ.get("ALL_SLIPS") or not slips else [self.random.choice(slips)]
        printed, self.waiting = "", None
        for number, command in enumerate(commands):
            for slip in drawn:
                if slip.before == number:
                    self.make(slip)
            print("$", command)
            if callable(command):
                command()
            elif "--certificates" in command:
                self.waiting = self.hosts.begin(command)
                self.waiting.wait_for_log("waiting for it to start")
            else:
                printed += self.hosts.type(command).stdout
        assert self.waiting is None or self.waiting.ended() == 0
        if self.writer:
            self.wait_for_writes()
        return printed

    def wait_for_writes(self):
        def all_have_answered():
            log = self.writer.log()
            assert self.writer.running, re.sub("put at .*\n", "", log)
            return all(f"put at {member['ID']:x}\n" in log[start:] for member in members)

        start, members = len(self.writer.log()), self.members()
        wait_for("a write at each member", all_have_answered)

    def restart_writer(self):
        self.wait_for_writes()
        starts = self.writer.log().count("started\n")
        self.writer.process.send_signal(signal.SIGHUP)
        self.writer.wait_for_log("started\n", starts + 1)
        self.wait_for_writes()


def make_a_cluster(admin):
    commands = section("Hosts")[0].commands.splitlines()
    assert len(commands) <= 8
    admin.do(commands,
             Slip(commands[0].replace("m2=", "m2=https://"), "without a scheme"),
             Slip(commands[0].replace("0.2", "0.1"), "both at"),
             Slip(commands[2].replace("0.2", "0.1"), "this host is m1", before=4),
             Slip(commands[-1], "root user does not exist", before=5))
    admin.do([block.commands for block in section("Add an application")])


def see_settings(admin):
    show = manual("settings", "etcdctl config show quota")
    assert admin.do([show], Slip("etcdctl config show qouta", "such a setting"),
                    Slip(f". certificates/web/etcdctl.env; {show}", "permission denied")).count("info (default)") == 3


def change_settings(admin):
    quota, level = (manual("settings", f"etcdctl config set {name}") for name in ("quota", "log-level"))
    admin.do([quota], *(Slip(quota.replace(*typo), "quota") for typo in (("8GiB", "8192"), ("GiB", "TiB"), ("-bytes", "-size"))))
    admin.do([level], Slip(level.replace("debug", "verbose"), "debug"), Slip(level.replace("level", "outputs"), "log-outputs"))
    wait_for("both settings at each member", lambda: admin.settings() == [QUOTA] * 3 + [("debug", "override")] * 3)


def check_a_configuration(admin):
    def add(line):
        return on(1, f"echo '{line}' >>/etc/default/etcd")

    check = on(1, manual("settings", "sudo -u etcd"))
    mistakes = {"ETCD_SNAPSHOT_COUNT=54321 # fewer": "comment", "ETCD_HEARTBEAT_INTERVAL=1000": "election-timeout",
                "ETCD_KEY_FILE=/etc/etcd/tls.key": "/etc/etcd/tls.key", "ETCD_DATA_DIR=/etc/etcd": "--data-dir",
                "ETCD_ADVERTISE_CLIENT_URLS=https://10.0.0.2:2379": "not valid for"}
    slips = [Slip(check, says, cause=add(line), repair=on(1, "sed -i '$d' /etc/default/etcd")) for line, says in mistakes.items()]
    assert "m1.etcd, is OK" in admin.do([add("ETCD_SNAPSHOT_COUNT=54321"), check], *slips)


def ask_before_a_reboot(admin):
    ask = manual("members", "etcdctl member ok-to-stop m2")
    admin.do([f"{ask} --wait=1m --reserve=false"], Slip(f"{ask} m3", "quorum"), Slip(ask, "m3 is down", **stopped(3)),
             Slip(ask, "could not come back", **overwritten(2, "ca.crt", "web/tls.crt")))


def restart_in_turn(admin, homes, slips=True):
    first = manual("members", "etcdctl member ok-to-stop m1")
    hurried = first.replace("5m", "2s")
    possible = Slip(hurried, "m2 is down", **stopped(2)), Slip(hurried, "could not come back", **overwritten(1, "tls.key", "m2/tls.key"))
    admin.do([first.replace("m1", name).replace("0.0.1", f"0.0.{home}") for name, home in homes.items()], *(possible if slips else ()))
    assert "54321 (variable)" in admin.hosts.type("etcdctl config show snapshot-count").stdout


def grow(admin):
    _, command, join = commands = recipe("grow")
    admin.do(commands, Slip(command, "cert add"), Slip(command.replace("https", "http"), "use https", before=1),
             Slip(command.replace("2380", "2379"), "client port", before=1),
             Slip(command.replace("0.0.4", "0.0.5"), "correct --peer-urls", before=1),
             Slip(f"{command} --certificates=other", "not trust each other", 1, "etcdutl cert init other m4=10.0.0.4"),
             Slip(join.replace("0.0.4", "0.0.1"), "this host is m1", before=2))


def replace(admin):
    commands = recipe("replace")
    assert len(commands) <= 2
    # It is stopped, since a crash fails the requests in flight with any server.
    admin.hosts.type(on(2, "systemctl stop etcd; mv /var/lib/etcd /var/lib/lost"))
    if admin.random.choice(("disk", "host")) == "host":
        admin.hosts.type(on(2, "rm -r /etc/etcd /etc/default/etcd"))
    admin.do(commands, Slip(commands[0].replace("m2", "m1"), "is responding"), Slip(commands[0].replace("m2", "n2"), "no member n2"),
             Slip(commands[1], "holds a member", 1, on(2, "mv /var/lib/lost /var/lib/etcd"), on(2, "mv /var/lib/etcd /var/lib/lost")))


def move(admin):
    renew, command, join, stop = recipe("move")
    admin.do([renew, command, join, lambda: admin.waiting.wait_for_log("Now stop the old member"), stop],
             Slip(command, "cert renew"), Slip(command.replace("0.0.5", "0.0.4"), "has the peer URL", before=1),
             Slip(join.replace("0.0.5", "0.0.3"), "holds a member", before=2))
    admin.hosts.type("sed -i s/10.0.0.3:/10.0.0.5:/ certificates/root/etcdctl.env")


def rotate_the_ca(admin, homes):
    trust, reissue, drop = (block.commands for block in section("Replace the CA"))
    hand_out = [*(on(home, "sh") + f" <certificates/{name}/install.sh" for name, home in homes.items()), admin.restart_writer]
    commands = [trust, *hand_out, reissue, *hand_out, drop, *hand_out, "etcdctl cert status"]
    admin.do(commands, Slip(reissue, "Next step: trust", before=len(homes)),  # a host is forgotten
             Slip(drop, "Next step: reissue", before=commands.index(reissue)),
             Slip(drop, "web at", before=commands.index(drop) - 1))  # the application is forgotten


@pytest.mark.soak
@pytest.mark.timeout(1800)
def test_planned_jobs_fail_no_request_and_each_slip_is_caught(sandbox):
    writer = sandbox.path("writer")
    run(installed("go"), "build", "-buildvcs=false", "-o", writer, "./writer", cwd=SOURCE / "tests/bench/go", env=USER_VARIABLES,
        timeout=900)
    admin = Administrator(sandbox)
    make_a_cluster(admin)
    founders, first_ca = admin.members(), sandbox.path("certificates/ca.crt").read_text()
    admin.writer = sandbox.spawn(writer, "-files", sandbox.path("certificates/web"), "-prefix", "/web/",
                                 *(member["clientURLs"][0] for member in founders))

    see_settings(admin)
    change_settings(admin)
    check_a_configuration(admin)
    ask_before_a_reboot(admin)
    restart_in_turn(admin, {"m1": 1, "m2": 2, "m3": 3})
    grow(admin)
    replace(admin)
    move(admin)
    homes = {"m1": 1, "m2": 2, "m3": 5, "m4": 4}
    rotate_the_ca(admin, homes)
    restart_in_turn(admin, homes, slips=False)  # open connections would hide a wrong certificate

    members = admin.members()
    assert sorted((member["name"], *member["peerURLs"]) for member in members) == [
        (name, admin.hosts.with_addresses(f"https://10.0.0.{home}:2380")) for name, home in homes.items()]
    assert [member["name"] for member in members if member in founders] == ["m1"]
    assert admin.settings().count(QUOTA) == len(homes)
    assert not any(first_ca in sandbox.path(f"etc{home}/etcd/tls/ca.crt").read_text() for home in homes.values())
    assert not list(sandbox.folder.glob("certificates/*/join.sh"))

    admin.do([manual("members", "etcdctl member ok-to-stop m3 --wait").replace("0.0.3", "0.0.5")])
    assert sorted(member["name"] for member in admin.members()) == ["m1", "m2", "m4"]
    admin.writer.stop()
    print(admin.writer.log().count("put at"), "writes")
