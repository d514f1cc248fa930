"""Somebody on call who knows nothing about etcd. They read only `do` and `next` of the first finding, and its further
steps only if `do` sends them there. They run its commands, edit its settings and start its member, in the printed order.
They repair a thing outside etcd only if the step names that thing and the finding its member. One finding is one step."""
import contextlib
import json
import re
import shlex
import shutil
from pathlib import Path

from harness.programs import run
from hosts import Host

# The words with which advice names a thing outside etcd.
OUTSIDE = {"link": "network|firewall|nft |mtr |ping ", "disk": "disk|volume|iostat", "processor": "CPU|cpu.stat|pauses", "memory": "memory",
           "descriptors": "connections", "clock": "timedatectl", "certificates": "--peer-cert-file|issue it again", "process": "liveness probe|dmesg",
           "clients": "client"}
ONLY_SHOWS = re.compile(r"\b(endpoint|list|du|slowlog|get|timetolive|status|snapshot|dry-run|diagnose)\b")
INSTRUCTION = re.compile("|".join([
    r"`(?P<quoted>.*?)`", r"(?P<bare>systemctl restart \S+service|kill -(CONT|KILL) \d+)",
    r"it needs (?P<state>--\S+) and --initial-cluster=(?P<members>\S+)[,;] ", r"take (?P<unwanted>--\S+) out",
    r"\bset (?P<flags>--[\w-]+=\w+( --[\w-]+=\w+)*)",
    r"add (?P<url>\S+) to its (?P<urls>--[\w-]+)", r"(unset|without) (?P<variables>\w+_PROXY and \w+)",
    r"\b(?P<start>(re)?start) (it|each)\b(?! with `| does| by itself|, but not| once `| without)"]))
# A step that cannot be taken at a desk.
ON_ITS_HOST = re.compile(r"diagnose`? (without it |as root )?(on|there)|`etcdctl diagnose`;|\bset --.* at m\d|"
                         "not on an empty data directory|still has its data")


def steps_of(finding):
    return finding["advice"] if "further steps" in finding["do"] else finding["do"]


class Machine(Host):
    """A member's host under systemd, as the tools see it."""

    def __init__(self, member):
        super().__init__(member.sandbox.path(f"host-{member.name}"))
        self.member = member
        self.path(str(member.data.parent)).symlink_to(member.data.parent)

    def words(self):
        return ["/usr/bin/etcd", *map(str, self.member.command()[len(self.member.wrapper) + 1:])]

    def setting(self, flag):
        return [word.partition("=")[2] for word in self.words() if word.startswith(f"{flag}=")][-1]

    def refresh(self):
        self.write("/etc/systemd/system/etcd.service", f"[Service]\nExecStart={' '.join(self.words())}\n")
        self.journal(self.member.log())
        shutil.rmtree(self.root / "proc", ignore_errors=True)
        if (process := self.member.process) and process.poll() is None:
            self.process(process.pid, self.words(), group="/system.slice/etcd.service")
            with contextlib.suppress(OSError):
                self.write(f"/proc/{process.pid}/status", Path(f"/proc/{process.pid}/status").read_text())


class OnCall:
    def __init__(self, scene, tools, desk):
        self.scene, self.cluster, self.tools = scene, scene.cluster, tools
        self.machines = {member: Machine(member) for member in self.cluster}
        self.desk = desk
        self.printed, self.done = "", []

    def ctl(self, at, *words):
        """On that member's host, or with None at the desk (positions.py)."""
        if at is not None:
            self.machines[at].refresh()
        where = [] if at or words[0].startswith("--endpoints") else [f"--endpoints={self.desk.endpoints}"]
        return run(*(at or self.desk).place.command, self.tools.etcdctl, *where, *words, env=self.machines.get(at, self.desk).env, status=None)

    def diagnose(self, at=None):
        report = json.loads(self.ctl(at, "diagnose", "-w", "json").stdout)
        assert report["broken_invariant"] is None, report
        return report

    def named(self, text):
        """The members that a text names, in its order."""
        found = {member: re.search(rf"\b({member.name}|{re.escape(member.host)})\b", text) for member in self.cluster}
        return sorted(filter(found.get, found), key=lambda member: found[member].start())

    def next_host(self, finding, at):
        """Where to run diagnose next; None is the desk."""
        if listed := re.search(r"\bset --.* at (m\d(, m\d)*)", steps_of(finding)):
            hosts = [member for member in self.named(listed[1]) if member is not at]
        else:
            is_sent = at is None and ON_ITS_HOST.search(steps_of(finding))
            hosts = self.named(f"{finding['member']} {finding['text']}") if is_sent else []
        return next(iter(hosts), None)

    def type(self, at, command):
        """Returns whether it has succeeded."""
        program, *words = shlex.split(command)
        if program == "etcdctl" and not ONLY_SHOWS.search(command):
            assert not re.search(r"[ =][A-Z]{3,}\b", command), f"a placeholder: {command}"
            done = self.ctl(at, *words)
            self.printed = done.stdout + done.stderr
            assert not re.search("unknown (flag|command)|Usage:|conflicting", self.printed), done
            self.done.append(command if done.returncode == 0 else f"{command}: {self.printed}")
            return done.returncode == 0
        if program == "systemctl" and words[0] in ("start", "stop", "restart"):
            if words[0] != "start" or not at.running:
                at.kill()
            if words[0] != "stop" and not at.running:
                at.spawn()
        elif program == "mv":
            assert all(Path(word).is_relative_to(at.data) for word in words), command
            run(program, *words)
        elif program == "kill":
            assert int(words[1]) == at.pid, command
            run("sh", "-c", command)
        else:
            return True
        self.done.append(command)
        return True

    def edit(self, member, found):
        self.done.append(found[0])
        if found["state"]:
            printed = re.search(r"(?:--initial-cluster |ETCD_INITIAL_CLUSTER=)(\S+)", self.printed)
            members = printed[1].strip("'\"") if found["members"] == "LIST" else found["members"]
            member.flags += found["state"], f"--initial-cluster={members}"
        elif found["unwanted"]:
            member.flags.remove(found["unwanted"])
        elif found["url"]:
            member.flags.append(f"{found['urls']}={self.machines[member].setting(found['urls'])},{found['url']}")
        elif found["variables"]:
            member.env = {name: value for name, value in member.env.items() if name not in found["variables"].split()}
        else:
            member.flags += found["flags"].split()

    def repair_outside(self, finding, broken):
        named = self.named(f"{finding['member']} {finding['text']}")
        for thing in broken:
            is_named = thing.resource == "clients" or thing.member in named
            if thing.repairs and is_named and re.search(OUTSIDE[thing.resource], steps_of(finding)):
                self.done.append(f"repaired: {thing.resource}")
                while thing.repairs:
                    thing.repairs.pop(0)()

    def follow(self, finding, at, broken):
        """Takes one step, and returns what was done. A command that fails ends it."""
        self.done, advice = [], steps_of(finding)
        if finding["next"]:
            self.type(at, f"etcdctl {finding['next']}")
        self.repair_outside(finding, broken)
        if at is None and ON_ITS_HOST.search(advice):
            return self.done

        member = at or next(iter(self.named(f"{finding['member']} {finding['text']}")), None)
        for found in INSTRUCTION.finditer(advice):
            if line := found["quoted"] or found["bare"]:
                other = re.search(r"n the host of ([^,]+), (run )?$", advice[:found.start()])
                places = [[*self.named(other[1]), *self.cluster.others(at)][0] if other else at]
                if several := re.match(r" on the hosts of ([^;]+)", advice[found.end():]):
                    places = self.named(several[1])
                if not all(self.type(where, part) for where in places for part in line.split(" && ")):
                    break
            elif found["start"] and member:
                self.type(member, f"systemctl {found['start']} etcd")
            elif member:
                self.edit(member, found)
        return self.done
