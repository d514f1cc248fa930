#!/usr/bin/python3 -B
"""pictures.py FOLDER: creates the pictures for the guides to etcdtop (doc/etcdtop/) with temporary members.

Runs in the build folder. `make pictures` calls it.
"""
import contextlib
import math
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from client_pictures import take_client_pictures
from harness.kubernetes import deployment, secret
from harness.programs import OURS
from harness.sandbox import Sandbox
from harness.terminal import DOWN, ENTER, RIGHT


def fill(client):
    for name, value in (b"limits", b'{"rps":500,"burst":50}'), (b"flags/dark-mode", b"on"), (b"flags/beta", b"off"):
        client.put(b"/config/" + name, value)
    for service in b"api", b"web", b"worker":
        for i in range(3):
            client.put(b"/services/%s/%d" % (service, i), b'{"host":"10.0.0.%d","port":80%d0}' % (i + 10, i))


def install(member):
    """Makes the current folder the root of a host with only this member. Relative paths keep the folder out of the pictures."""
    for folder in "etc/etcd", "var/lib", "var/log":
        Path(folder).mkdir(parents=True)
    member.data = Path("var/lib/etcd")
    Path("var/log/etcd.log").symlink_to(member.log_path)
    Path("etc/etcd/etcd.yml").write_text(f"name: {member.name}\ndata-dir: /var/lib/etcd\nlisten-client-urls: {member.endpoint}\n"
                                         "log-outputs: [/var/log/etcd.log]\n")


def take_pictures(sandbox, folder):
    def take(name):
        top.send(f":picture {folder / name}.svg", ENTER).wait("the picture was saved to")

    def keep_busy(values):
        for i, value in enumerate(values):
            cluster[i % 3].client.put(b"/config/limits", value)
            top.pump(0.02)

    def make_waves(seconds):
        """Load for the charts."""
        end = time.monotonic() + seconds
        while (now := time.monotonic()) < end:
            for i in range(round(9 + 5 * math.sin(now / 1.5) + 2 * math.sin(now * 2))):
                cluster[i % 3].client.get(b"/config/limits")
                if i % 3 == 0:
                    cluster[i // 3 % 3].client.put(b"/services/web/0", b'{"host":"10.0.0.10","port":8000}')
            top.read(0)
            time.sleep(0.1)

    cluster = sandbox.cluster()
    install(cluster[2])
    cluster.start()
    client = cluster[0].client
    fill(client)
    top = sandbox.terminal(OURS.etcdtop, "--theme=dark", "--endpoints", ",".join(member.address for member in cluster), "-d", "400ms",
                           width=120, height=36, HOST_ROOT=".")
    top.settle_limit = 0.1  # a busy cluster never rests
    top.wait("● HEALTHY", "★ leader")
    make_waves(20)
    cluster.move_leader(cluster.followers()[0])
    make_waves(12)
    take("overview")
    top.resize(100, 26)
    top.send("K").wait("/config/")
    top.send(ENTER).wait("limits")
    top.send("g", DOWN, DOWN).wait('"burst": 50')
    take("keys")
    top.send("g", "w").wait("no changes to ", absent="opening")
    client.put(b"/config/limits", b'{"rps":800,"burst":50}')
    client.put(b"/config/flags/new", b"on")
    client.delete(b"/config/flags/beta")
    client.put(b"/config/limits", b'{"rps":800,"burst":90}')
    top.wait("50→90")
    take("stream")
    top.send("q", "r")
    cluster.move_leader(cluster.followers()[0])
    top.wait("raft  term", "according to the leader")
    keep_busy(b'{"rps":%d}' % i for i in range(60))
    top.pump(1)
    take("raft")
    client.put(b"/locks/leader", b"web-1", lease=client.grant(600).ID)
    for words in (["user", "add", "ann:made-up"], ["role", "add", "readers"], ["user", "grant-role", "ann", "readers"],
                  ["role", "grant-permission", "readers", "--prefix", "read", "/config/"]):
        cluster[0].ctl(*words)
    top.send("l").wait("/locks/leader")
    for name in "watches", "leases", "members", "database", "users", "metrics":
        top.send(f":{name}", ENTER).wait("defrag" if name == "database" else name)
        top.pump(1)
        take(name)
    cluster[2].kill()
    top.send(":overview", ENTER).wait("what to do first")
    top.pump(2)
    take("fault")
    top.send(":triage", ENTER).wait("m3")
    top.pump(3)
    take("triage")
    top.send("J").wait("log of m3", "etcd.log")
    take("log")
    cluster[2].start()
    make_waves(30)
    leader = cluster.leader()
    leader.kill()
    top.pump(10)
    leader.start()
    top.pump(10)
    top.send("H").wait("x down")
    take("timeline")


def take_pictures_of_values(sandbox, folder):
    def take(name):
        top.send(f":picture {folder / name}.svg", ENTER).wait("the picture was saved to")

    member, web = sandbox.member().start(), b"/registry/deployments/shop/web"
    member.client.fill([(b"/registry/secrets/billing/archive-%d" % i, secret(padding=50000 + 9000 * i)) for i in range(5)] +
                       [(b"/registry/events/shop/web.%d" % i, bytes(600)) for i in range(90)] + [(web, deployment())])
    member.client.compact(member.client.revision())
    member.client.fill([(b"/registry/leases/kube-system/scheduler", bytes(500))] * 200 + [(b"/registry/secrets/shop/db", secret())])
    top = sandbox.terminal(OURS.etcdtop, "--theme=dark", "--endpoints", member.address, width=100, height=24)
    top.wait("HEALTHY")
    top.send("K").wait("largest entries")
    top.send(ENTER).wait("events/")
    take("keys-sizes")
    top.send("U").wait("HISTORY")
    take("sizes")
    top.send("q", DOWN, ENTER).wait("shop/")
    top.send(DOWN, ENTER).wait(absent="reading")
    top.send(DOWN).wait("replicas: 3")
    take("object")
    top.send("g", "w").wait("no changes to ", absent="opening")
    member.client.put(web, deployment(5, generation=2))
    member.client.put(b"/registry/secrets/shop/db", secret("a-new-made-up-one"))
    member.client.put(web, deployment(5, "web:2", generation=3))
    top.wait("web:1 → web:2")
    take("changes")
    top.send(RIGHT, "/image", ENTER).wait("diff to rev", "1 of")
    take("viewer")


if __name__ == "__main__":
    target = Path(sys.argv[1]).resolve() if len(sys.argv) == 2 else sys.exit(__doc__)
    target.mkdir(parents=True, exist_ok=True)
    with Sandbox(in_memory=True) as made, contextlib.chdir(made.folder):
        take_pictures(made, target)
    with Sandbox(in_memory=True) as made:
        take_client_pictures(made, target)
        take_pictures_of_values(made, target)
