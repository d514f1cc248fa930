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
from harness import users
from harness.kubernetes import deployment, secret
from harness.programs import OURS
from harness.sandbox import Sandbox
from harness.terminal import DOWN, ENTER, ESCAPE, RIGHT, UP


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
    fill(cluster[0].client)
    top = sandbox.terminal(OURS.etcdtop, "--theme=dark", "--endpoints", ",".join(member.address for member in cluster), "-d", "400ms",
                           width=120, height=36, HOST_ROOT=".")
    top.settle_limit = 0.1  # a busy cluster never rests
    top.wait("● HEALTHY", "★ leader")
    make_waves(20)
    cluster.move_leader(cluster.followers()[0])
    make_waves(12)
    take("overview")
    top.resize(100, 26)
    top.send("7")
    cluster.move_leader(cluster.followers()[0])
    top.wait("MATCH")
    keep_busy(b'{"rps":%d}' % i for i in range(60))
    top.pump(1)
    take("raft")
    top.send(":database\r").wait("IN-USE")
    take("database")
    top.send(":metrics\r").wait("CHANGE")
    top.send("/etcd_mvcc total", ENTER).wait("range_total")
    top.send("G", UP).wait("range_total per second")
    make_waves(20)
    take("metrics")
    cluster[2].kill()
    top.send(":overview", ENTER).wait("what to do first")
    top.pump(2)
    take("fault")
    top.send(":triage", ENTER).wait("m3")
    top.pump(3)
    take("triage")
    top.send(":log\r").wait("log of m3", "etcd.log")
    take("log")
    cluster[2].start()
    make_waves(30)
    leader = cluster.leader()
    leader.kill()
    top.pump(10)
    leader.start()
    top.pump(10)
    top.send(":timeline\r").wait("x down")
    take("timeline")

    cluster.move_leader(cluster[0])
    top.close()
    top = sandbox.terminal(OURS.etcdtop, "--theme=dark", "--endpoints", cluster[0].address, width=120, height=32, HOST_ROOT=".")
    top.wait("● HEALTHY")
    cluster[2].kill()
    top.send("6").wait("press % to replace it")
    top.send("G", "%").wait("peer URL of the new m3")
    top.send(ENTER).wait("and add it again?")
    top.send("y").wait("step 3 of 4", "not started")
    top.send("g").pump(3)
    take("members")


def take_pictures_of_objects(sandbox, folder):
    """Keys, events, leases, locks and users."""
    def take(name):
        top.wait("● HEALTHY")
        top.send(f":picture {folder / name}.svg", ENTER).wait("the picture was saved to")

    def grant(seconds):
        """Through etcdctl, which the pictures then name as the lease's client."""
        return int(member.ctl("lease", "grant", str(seconds)).stdout.split()[1], 16)

    member = sandbox.member("--bcrypt-cost=4").start()
    client = member.client
    fill(client)
    for i in range(3):
        client.put(b"/services/web/%d" % i, b'{"host":"10.0.0.1%d","port":8000}' % i, lease=grant(60 + 30 * i))
    for lease in [grant(120) for _ in range(3)]:
        client.put(b"/locks/billing/%x" % lease, b"", lease=lease)
    top = sandbox.terminal(OURS.etcdtop, "--theme=dark", "--endpoints", member.address, width=100, height=26)
    top.wait("● HEALTHY")
    top.send("3").wait("/config/")
    top.send("G", ENTER).wait("web/")
    top.send(DOWN, DOWN, ENTER).wait("LEASE LEFT")
    top.send(DOWN).wait('"port": 8000')
    take("keys")

    top.send("4").wait("EVENT", absent="opening")
    session = grant(60)
    client.put(b"/services/api/3", b'{"host":"10.0.0.13","port":8030}', lease=session)
    client.put(b"/config/limits", b'{"rps":800,"burst":50}')
    client.delete(b"/config/flags/beta")
    top.wait("delete")
    member.ctl("lease", "revoke", f"{session:x}")
    client.put(b"/config/limits", b'{"rps":800,"burst":90}')
    top.wait("lease ended", "→90", f"revision {client.revision()}")
    take("events")

    top.resize(100, 21)
    top.send("9").wait("/locks/billing/")
    top.send("/billing", ENTER).pump(1)
    top.send(ESCAPE).pump(10)
    take("leases")
    top.resize(100, 16)
    top.send("]").wait("WAITING", "billing")
    take("locks")

    for line in ("role add app", "role grant-permission app readwrite /services/ --prefix", "role add viewer",
                 "role grant-permission viewer read /config/ --prefix", "role add deploy",
                 "role grant-permission deploy readwrite /config/ --prefix", "user add alice:made-up", "user add ci:made-up",
                 "user grant-role alice app", "user grant-role alice viewer", "user grant-role ci deploy"):
        member.ctl(*line.split())
    users.enable(member, "made-up")
    top.close()
    top = sandbox.terminal(OURS.etcdtop, "--theme=dark", "--endpoints", member.address, "--user=root:made-up", width=100, height=18)
    top.wait("● HEALTHY")
    top.send("8").wait("alice", "/services/")
    take("users")
    top.send("#", "/config/limits", ENTER).wait("role grant-permission")
    take("access")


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
    top.send("3").wait("largest entries")
    top.send(ENTER).wait("events/")
    take("keys-sizes")
    top.resize(100, 16)
    top.send("U").wait("HISTORY")
    take("sizes")
    top.send("q", DOWN, ENTER).wait("shop/")
    top.send(DOWN, ENTER).wait(absent="reading")
    top.resize(120, 26)  # wide enough for the value to stand beside the tree
    top.send(DOWN).wait("replicas: 3")
    take("object")
    top.resize(120, 18)
    top.send("g", "w").wait("no changes to ", absent="opening")
    member.client.put(web, deployment(5, generation=2))
    member.client.put(b"/registry/secrets/shop/db", secret("a-new-made-up-one"))
    member.client.put(web, deployment(5, "web:2", generation=3))
    top.wait("web:1 → web:2", f"revision {member.client.revision()}", "1 watcher")
    take("changes")
    top.resize(100, 26)
    top.send(RIGHT, "/image", ENTER).wait("diff to rev", "1 of")
    take("viewer")


if __name__ == "__main__":
    target = Path(sys.argv[1]).resolve() if len(sys.argv) == 2 else sys.exit(__doc__)
    target.mkdir(parents=True, exist_ok=True)
    with Sandbox(in_memory=True) as made, contextlib.chdir(made.folder):
        take_pictures(made, target)
    with Sandbox(in_memory=True) as made:
        take_client_pictures(made, target)
    with Sandbox(in_memory=True) as made:
        take_pictures_of_objects(made, target)
        take_pictures_of_values(made, target)
