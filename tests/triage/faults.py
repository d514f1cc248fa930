"""The ways to harm a cluster, by resource. test_triage_generator.py draws from them.

A fault is a function of a Scene and a victim. It returns the members that a diagnosis may blame, if that is not the victim
alone; an empty list means that no member is at fault. `needs` tells what the cluster must be started with. Scene.mend() undoes
what is in `repairs`, and all changes to the members' settings and links. A repair outside etcd is in `outside`, too."""
import collections
import contextlib
import functools
import os
import resource
import shutil
import signal
import socket
import threading
import time

from diagnosis import CLOCK_SHIFT, MIB
from harness.client import grpc, put_op
from harness.network import Outpost
from harness.programs import OURS, installed, run

Fault = collections.namedtuple("Fault", "resource way harm needs")
FAULTS = []


def fault(resource_name, way, *needs):
    """needs: "delay", "tls", "client tls", "quota", "volume", "all members" to set it up, and "ours" for what cannot be done to etcd.
    "plain" marks a fault that shows from every position, since the member no longer takes part; "reported" one that does
    so with our members, which tell of it; "measurable" one that etcd shows even if no client suffers; "harmless" no fault."""
    def register(harm):
        FAULTS.append(Fault(resource_name, way, harm, set(needs)))
        return harm
    return register


class Scene:
    """A running cluster, the random numbers of a draw, and the faults that go on in the background."""

    def __init__(self, cluster, rng, authority):
        self.cluster, self.sandbox, self.rng, self.authority = cluster, cluster.sandbox, rng, authority
        self.over, self.threads = threading.Event(), []
        self.ids = {member: member.id() for member in cluster}
        self.settings = {member: (list(member.flags), dict(member.env), list(member.wrapper)) for member in cluster}
        self.repairs, self.outside = [], []
        self.way_in = None  # the endpoint of a balancer that passes connections on, if clients use one

    def needs_repair(self, repair):
        self.repairs.append(repair)
        self.outside.append(repair)

    def repeat(self, *steps):
        """Each step is a function and the seconds to wait after it."""
        def work():
            while not self.over.is_set() and not ended.is_set():
                for step, pause in steps:
                    with contextlib.suppress(grpc.RpcError, ProcessLookupError):
                        step()
                    self.over.wait(pause)
        ended, thread = threading.Event(), threading.Thread(target=work)
        self.threads.append(thread)
        self.outside += ended.set, thread.join
        thread.start()

    def end(self):
        self.over.set()
        for thread in self.threads:
            thread.join()

    def mend(self):
        """Ends the faults as an operator would: only members that are down or have wrong settings are started again."""
        self.end()
        self.cluster.heal()
        for repair in self.repairs:
            repair()
        for member, settings in self.settings.items():
            if member.running:
                member.thaw()
            if not member.running or settings != (member.flags, member.env, member.wrapper):
                member.flags, member.env, member.wrapper = settings
                self.restart(member)

    def some_others(self, victim):
        """All others or one of them, and the members that may be blamed for those links."""
        others = self.cluster.others(victim)
        if self.rng.random() < 0.5:
            return others, [victim]
        other = self.rng.choice(others)
        return [other], [victim, other]

    def restart(self, victim, *flags):
        if victim.running:
            victim.stop()  # a kill would be an incident of its own
        victim.kill()
        victim.flags += flags
        victim.spawn()


def firewall(member, chain, *rules):
    """Returns the repair."""
    script = f"add table inet harm; add chain inet harm {chain} {{ type filter hook {chain} priority 0; }}"
    run(*member.place.command, installed("nft"), "; ".join([script, *(f"add rule inet harm {chain} {rule}" for rule in rules)]))
    return lambda: run(*member.place.command, installed("nft"), "flush table inet harm")


def addresses(members):
    return "{ " + ", ".join(member.peer_host for member in members) + " }"


# ---- Links ----

@fault("link", "gone")
def cut(scene, victim):
    others, blamed = scene.some_others(victim)
    scene.cluster.cut(victim, others)
    scene.outside.append(scene.cluster.heal)
    return blamed


@fault("link", "one-way")
def cut_one_way(scene, victim):
    others, blamed = scene.some_others(victim)
    scene.cluster.cut(victim, others, ways=scene.rng.choice([1, -1]))
    scene.outside.append(scene.cluster.heal)
    return blamed


@fault("link", "one-way")
def peer_port_blocked(scene, victim):
    scene.needs_repair(firewall(victim, "input", f"tcp dport {victim.peer_port} {scene.rng.choice(['drop', 'reject with tcp reset'])}"))


@fault("link", "gone")
def client_port_blocked(scene, victim):
    scene.needs_repair(firewall(victim, "input", f"tcp dport {victim.port} {scene.rng.choice(['drop', 'reject with tcp reset'])}"))


@fault("link", "gone", "plain")
def host_gone(scene, victim):
    scene.needs_repair(firewall(victim, "input", "drop"))
    scene.needs_repair(firewall(victim, "output", "drop"))


@fault("link", "lossy")
def packets_lost(scene, victim):
    share = scene.rng.randint(15, 40)
    others = addresses(scene.cluster.others(victim))
    scene.needs_repair(firewall(victim, "input", f"ip saddr {others} numgen random mod 100 < {share} drop"))


@fault("link", "lossy")
def large_packets_lost(scene, victim):
    others = scene.cluster.others(victim)
    scene.needs_repair(firewall(victim, "input", f"ip saddr {addresses(others)} meta length > 1400 drop"))
    for client in [other.connect(timeout=2) for other in others]:  # a link that carries no large packet has no fault
        scene.repeat((functools.partial(client.put, b"large", bytes(6000)), 1))


@fault("link", "now and then")
def interface_flaps(scene, victim):
    def switch(state):
        return lambda: run("ip", "link", "set", victim.place.link.other, state)
    scene.repeat((switch("down"), scene.rng.uniform(2, 4)), (switch("up"), scene.rng.uniform(2, 4)))


@fault("link", "slow", "delay")
def link_slow(scene, victim):
    victim.place.delay(scene.rng.randint(60, 350))
    scene.needs_repair(lambda: victim.place.delay(0))


@fault("link", "now and then")
def link_flaps(scene, victim):
    others = [other.place for other in scene.cluster.others(victim)]

    def mend():
        for other in others:
            victim.place.reach(other)
    scene.repeat((lambda: scene.cluster.network.cut(victim.place, others, ways=1), scene.rng.uniform(1, 2.5)),
                 (mend, scene.rng.uniform(1, 2.5)))


# ---- Disks ----

def inject(member, effect):
    """Returns the repair."""
    strace = member.sandbox.spawn(installed("strace"), "-f", "-o", os.devnull, "-p", member.pid, "-e", "trace=fdatasync,fsync",
                                  "-e", f"inject=fdatasync,fsync:{effect}")
    strace.wait_for_log("attached")
    member.sandbox.defer(strace.kill)
    return strace.kill


@fault("disk", "slow")
def disk_slow(scene, victim):
    scene.needs_repair(inject(victim, f"delay_exit={scene.rng.randint(80, 700)}ms"))


@fault("disk", "now and then")
def disk_stumbles(scene, victim):
    scene.needs_repair(inject(victim, f"delay_exit={scene.rng.randint(900, 1800)}ms:when=1+{scene.rng.randint(3, 6)}"))


@fault("disk", "gone")
def disk_hangs(scene, victim):
    scene.needs_repair(inject(victim, "delay_exit=100s"))


@fault("disk", "gone", "ours")
def stop_waits_for_disk(scene, victim):
    scene.needs_repair(inject(victim, "delay_exit=100s"))
    client, logged = victim.connect(timeout=2), victim.log().count("request stats")
    scene.repeat((lambda: client.put(b"key"), 0.2))  # it may have no other client
    time.sleep(4)  # a wait counts as a hang after 3 s, and on a busy host slow calls are logged sooner
    victim.wait_for_log("request stats", times=logged + 2)
    victim.process.terminate()
    scene.repairs.append(victim.kill)


@fault("disk", "wrong")
def disk_fails(scene, victim):
    scene.needs_repair(inject(victim, "error=EIO"))


@fault("disk", "gone", "volume")
def disk_full(scene, victim):
    used = shutil.disk_usage(victim.data).used
    scene.sandbox.small_disk(victim.data, used // MIB + 1)
    scene.needs_repair(lambda: scene.sandbox.small_disk(victim.data, 1000))
    with contextlib.suppress(grpc.RpcError):  # a leader may end on this very write
        scene.cluster.others(victim)[0].client.put(b"large", os.urandom(MIB + MIB // 4))


# ---- Processor, memory, descriptors, clock ----

def pause_now_and_then(scene, victim, stopped, running):
    pid = victim.pid
    scene.repeat((lambda: os.kill(pid, signal.SIGSTOP), stopped), (lambda: os.kill(pid, signal.SIGCONT), running))


@fault("processor", "slow")
def throttled(scene, victim):
    pause_now_and_then(scene, victim, scene.rng.uniform(0.2, 0.8), scene.rng.uniform(0.03, 0.2))


@fault("processor", "now and then")
def paused(scene, victim):
    pause_now_and_then(scene, victim, scene.rng.uniform(1.2, 2), scene.rng.uniform(1, 2))


@fault("memory", "gone")
def memory_limited(scene, victim):
    limit = victim.memory("VmData") + scene.rng.randint(0, 4) * MIB
    resource.prlimit(victim.pid, resource.RLIMIT_DATA, (limit, limit))
    scene.repairs.append(victim.kill)
    client = victim.connect(timeout=2)
    scene.repeat((lambda: None, 2), (lambda: client.put(b"large", os.urandom(MIB)), 0))


@fault("descriptors", "gone")
def connections_left_open(scene, victim):
    limit = scene.rng.randint(200, 300)
    victim.kill()
    victim.wrapper += [installed("prlimit"), f"--nofile={limit}:{limit}"]
    victim.start()
    for _ in range(limit - 100):
        idle = socket.create_connection((victim.host, victim.port))
        idle.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0\0\0\0\4\1\0\0\0\0")
        scene.sandbox.defer(idle.close)
        scene.needs_repair(idle.close)  # etcd 3.5 does not stop while these are open


@fault("descriptors", "wrong")
def descriptor_limit_lowered(scene, victim):
    limit = len(os.listdir(f"/proc/{victim.pid}/fd")) - 2
    resource.prlimit(victim.pid, resource.RLIMIT_NOFILE, (limit, limit))
    scene.repairs.append(victim.kill)


@fault("clock", "wrong", "ours")
def clock_wrong(scene, victim):
    library, seconds = scene.sandbox.path("clock.so"), scene.rng.choice([-1, 1]) * scene.rng.choice([5, 90, 7200])
    run(installed("cc"), "-shared", "-fPIC", f"-DSHIFT={seconds}", "-x", "c", "-", "-o", library, "-ldl", input=CLOCK_SHIFT)
    victim.env["LD_PRELOAD"] = str(library)
    scene.outside += victim.env.clear, lambda: scene.restart(victim)  # only a restart sets this clock
    scene.restart(victim)


# ---- Names, certificates, settings ----

def move_peer_url(scene, victim, url):
    def update(to, on):
        scene.cluster.change(lambda client: client.member_update(ID=scene.ids[victim], peerURLs=[to]), on=on)
    update(url, victim)
    scene.repairs.append(lambda: update(victim.peer_url, scene.cluster.others(victim)[0]))
    scene.restart(victim)  # the fault shows only with new connections


@fault("names", "gone", "all members")
def name_unknown(scene, victim):
    """The members' namespaces have no route to a name server."""
    move_peer_url(scene, victim, victim.peer_url.replace(victim.peer_host, "gone.invalid"))


def only_for(usage):
    return lambda scene, names: scene.authority.issue(usage, names=names, usage=[f"extendedKeyUsage={usage}"])


# The ways in which a renewal goes wrong, with the state that the member's host then lists.
WRONG_CERTIFICATES = {
    "expired": ("expired", lambda scene, names: scene.authority.issue("expired", names=names, start="200101000000Z", end="210101000000Z")),
    "elsewhere": ("wrong-name", lambda scene, _: scene.authority.issue("elsewhere", names="IP:192.0.2.1")),
    "stranger": ("not-checked", lambda scene, names: type(scene.authority)(scene.sandbox.path("stranger"), "stranger").issue("strange", names=names)),
    "server only": ("wrong-use", only_for("serverAuth")),
    "client only": ("wrong-use", only_for("clientAuth")),
}


@fault("certificates", "wrong", "tls")
def peer_certificate_wrong(scene, victim, way=None):
    names = f"IP:{victim.peer_host}"
    wrong = WRONG_CERTIFICATES[way or scene.rng.choice(list(WRONG_CERTIFICATES))][1](scene, names)
    scene.outside.append(lambda: wrong.replace(scene.authority.issue("renewed", names=names)))
    scene.restart(victim, f"--peer-cert-file={wrong.certificate}", f"--peer-key-file={wrong.key}")


@fault("settings", "wrong")
def setting_differs(scene, victim):
    scene.restart(victim, *scene.rng.choice([("--heartbeat-interval=5", "--election-timeout=30"), ("--max-request-bytes=100",),
                                             ("--heartbeat-interval=2000", "--election-timeout=20000"),
                                             ("--quota-backend-bytes=10000000",)]))


@fault("settings", "wrong", "all members")
def peer_url_wrong(scene, victim):
    move_peer_url(scene, victim, victim.peer_url.replace(f":{victim.peer_port}", ":1"))


@fault("settings", "wrong")
def client_url_wrong(scene, victim):
    scene.restart(victim, f"--advertise-client-urls=http://{victim.host}:1")


@fault("settings", "wrong")
def listens_on_loopback(scene, victim):
    kind, port = scene.rng.choice([("peer", victim.peer_port), ("client", victim.port)])
    scheme = (victim.peer_url if kind == "peer" else victim.endpoint).partition(":")[0]
    scene.restart(victim, f"--listen-{kind}-urls={scheme}://127.0.0.1:{port}")


@fault("settings", "wrong")
def proxy_in_environment(scene, victim):
    victim.env.update(HTTP_PROXY="http://127.0.0.1:1", HTTPS_PROXY="http://127.0.0.1:1")  # in its own namespace
    scene.restart(victim)


# ---- The data directory ----

def stop_and_keep_copy(scene, victim):
    victim.kill()
    kept = victim.data.with_suffix(".kept")
    shutil.rmtree(kept, ignore_errors=True)
    kept.mkdir()
    run("cp", "-a", "--sparse=always", victim.data / "member", kept)

    def put_back():
        victim.kill()
        shutil.rmtree(victim.data / "member", ignore_errors=True)
        run("mv", kept / "member", victim.data)
    scene.repairs.append(put_back)


def empty_directory(scene, victim):
    stop_and_keep_copy(scene, victim)
    shutil.rmtree(victim.data / "member")


@fault("data", "gone")
def directory_emptied(scene, victim):
    empty_directory(scene, victim)
    victim.spawn()


@fault("data", "wrong")
def directory_of_another_cluster(scene, victim):
    empty_directory(scene, victim)
    alone, victim.initial_cluster = victim.initial_cluster, None
    victim.start("--initial-cluster-token=other")
    victim.initial_cluster = alone
    scene.restart(victim)


@fault("data", "wrong")
def log_damaged(scene, victim):
    stop_and_keep_copy(scene, victim)
    log = next((victim.data / "member/wal").glob("*.wal"))
    for path in scene.rng.choice([[victim.db, log], [log]]):
        with open(path, "r+b") as file:
            file.seek(16)
            file.write(scene.rng.randbytes(8192))
    victim.spawn(*["--self-heal=false"] * victim.release.ours)


def emptied_while_down(scene, victim):
    empty_directory(scene, victim)


def removed(scene, victim):
    scene.cluster.change(lambda client: client.member_remove(ID=scene.ids[victim]), on=scene.cluster.others(victim)[0])


# After these, a mere start can found a second cluster. They are drawn only where the advice is followed.
TRAPS = [Fault("data", "gone", emptied_while_down, set()), Fault("settings", "gone", removed, {"all members"})]


# ---- The process ----

@fault("process", "gone", "plain")
def ended(scene, victim):
    victim.process.send_signal(scene.rng.choice([signal.SIGKILL, signal.SIGTERM]))


@fault("process", "slow", "plain")
def stopped(_, victim):
    victim.process.send_signal(signal.SIGSTOP)


@fault("process", "now and then")
def restart_loop(scene, victim):
    scene.repeat((victim.kill, 0.3), (victim.spawn, scene.rng.uniform(1, 2)))


# ---- Clients ----

@fault("clients", "wrong")
def hot_key(scene, victim):
    client, value = victim.connect(timeout=2), os.urandom(100_000)
    scene.repeat((lambda: client.put(b"/config/state", value), 0.06))
    return []


@fault("clients", "wrong", "quota")
def flood(scene, victim):
    client = victim.connect(timeout=2)
    scene.repeat((lambda: client.txn(success=[put_op(b"/events/" + os.urandom(4).hex().encode(), bytes(10_000)) for _ in range(10)]),
                  scene.rng.uniform(0.05, 0.2)))
    return []


@fault("clients", "wrong")
def reads_everything(scene, victim):
    client = victim.connect(timeout=2)
    client.fill((b"/list/%d" % number, bytes(MIB // 2)) for number in range(12))
    scene.repeat((client.everything, 0.08))


@fault("clients", "wrong")
def bad_requests(scene, victim):
    client = victim.connect(timeout=2)
    scene.repeat((scene.rng.choice([lambda: client.get(b"key", revision=1 << 40), lambda: client.put(b"key", lease=7),
                                    lambda: client.put(b"")]), 0.03))


# ---- Drawn only where the first report is judged ----

def link_a_little_slow(scene, victim):
    """Most calls are still quick enough. The round trips grow by 120 to 220 ms."""
    victim.place.delay(scene.rng.randint(60, 110))


def paused_seldom(scene, victim):
    """Often enough for one pause to fall into the five seconds for which etcd is watched."""
    pause_now_and_then(scene, victim, scene.rng.uniform(1.8, 2), scene.rng.uniform(3, 4))


def distant_client(scene, victim):
    place = Outpost(scene.cluster.network)
    place.delay(scene.rng.randint(100, 200))
    scene.sandbox.spawn(*place.command, *victim.ctl_command("watch", "--prefix", ""))


def client_certificate_expired(scene, victim):
    pair = WRONG_CERTIFICATES["expired"][1](scene, "")
    words = OURS.etcdctl, f"--endpoints={scene.way_in or victim.endpoint}", *victim.security.tool_flags(pair), "--dial-timeout=1s"
    scene.repeat((lambda: run(*words, "--command-timeout=1s", "get", "key", status=None), 0.5))
    return list(scene.cluster) if scene.way_in else None


OBSERVED = [Fault("link", "slow", link_a_little_slow, {"delay", "measurable"}), Fault("clients", "slow", distant_client, {"harmless"}),
            Fault("processor", "now and then", paused_seldom, {"measurable"}),
            Fault("certificates", "wrong", client_certificate_expired, {"client tls", "reported"})]


# ---- Drawn only where the advice is followed ----

def leases_leak(scene, victim):
    client = victim.connect(timeout=2)
    scene.repeat((lambda: client.grant_(TTL=600), 0.008))
    return []


def fill_quota(victim, keys):
    with contextlib.suppress(grpc.RpcError):
        for number in range(300):
            victim.client.put(b"/import/%d" % (number % keys), bytes(MIB))
    return []


def full_of_keys(_, victim):
    return fill_quota(victim, 300)


def full_of_history(_, victim):
    return fill_quota(victim, 2)


def rollout_half_done(scene, victim):
    scene.restart(victim, "--heartbeat-interval=1200", "--election-timeout=6000")  # the first is refused without the second


def killed_with_force_flag(_, victim):
    victim.kill()
    victim.flags.append("--force-new-cluster")


def stopped_as_disk_hangs(scene, victim):
    """The stop comes before the other members can learn of the hang."""
    scene.needs_repair(inject(victim, "delay_exit=100s"))
    with contextlib.suppress(grpc.RpcError):
        victim.connect(timeout=0.5).put(b"key")
    victim.process.terminate()


ADVISED = [*TRAPS, Fault("clients", "wrong", leases_leak, set()), Fault("clients", "wrong", full_of_keys, {"quota"}),
           Fault("clients", "wrong", full_of_history, {"quota"}), Fault("settings", "wrong", rollout_half_done, set()),
           Fault("process", "gone", killed_with_force_flag, set()), Fault("disk", "gone", stopped_as_disk_hangs, {"ours"})]
