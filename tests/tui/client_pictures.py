"""The pictures of clients for doc/clients.md; pictures.py takes them."""
from harness.crowd import Crowd
from harness.programs import OURS
from harness.terminal import ENTER


def take_client_pictures(sandbox, folder):
    def take(name):
        top.pump(2)
        top.send(f":picture {folder / name}.svg", ENTER).wait("the picture was saved to")

    cluster = sandbox.cluster().start()
    crowd = Crowd(cluster.members)
    top = sandbox.terminal(OURS.etcdtop, "--theme=dark", "--endpoints", cluster[0].address, width=120, height=22)
    top.wait("★ leader")
    crowd.misbehave()
    top.send("5").wait("CALLS/s")
    top.pump(8)
    top.send("g").wait("Watch /events/", "LeaseGrant")
    take("clients")
    top.resize(120, 14)
    top.send("/watcher", ENTER, ENTER).wait("revisions behind")
    take("client")
    top.resize(120, 20)
    top.send(":slow", ENTER).wait("steps")
    top.send("/reader", ENTER, "g").wait("Range (all keys)")
    take("slowlog")
