"""Where the tool runs, and how it reaches the cluster. test_triage_generator.py draws from these.

A position is made before the cluster's first start, since it may change what the members advertise."""
import concurrent.futures
import itertools

from faults import firewall
from harness.client import grpc
from harness.network import Outpost
from harness.programs import OURS, run
from hosts import Host
from on_call import Machine


class Desk:
    """Near the cluster, with all endpoints."""

    def __init__(self, cluster, rng):
        self.cluster, self.rng, self.endpoints = cluster, rng, cluster.endpoints
        self.place, self.env = self.new_place(), Host(cluster.sandbox.path("position")).env
        self.security = cluster[0].security if cluster[0].endpoint.startswith("https") else None
        self.flags = self.security.tool_flags() if self.security else []
        self.way_in = None  # see Scene
        self.in_sight = list(cluster)  # the members that it can surely ask
        self.hidden = []  # those whose client ports it cannot tell from its own path, and whose clients may suffer unseen

    def new_place(self):
        return self.cluster.network.place()

    def shut_out(self, members, may_refuse=True):
        """Connections to them time out, find no route, or are refused."""
        way, self.hidden = self.rng.randrange(2 + may_refuse), list(members)
        for member in members:
            if way == 0:
                run(*self.place.command, "ip", "neigh", "add", member.host, "lladdr", "02:00:00:00:00:ff", "dev", "e0")
            elif way == 1:
                run(*self.place.command, "ip", "route", "add", "unreachable", member.host)
            else:
                firewall(self, "output", f"ip daddr {member.host} tcp dport {member.port} reject with tcp reset")

    def ctl(self, *words):
        where = [] if words[0].startswith("--endpoints") else [f"--endpoints={self.endpoints}"]
        return run(*self.place.command, OURS.etcdctl, *where, *self.flags, *words, env=self.env, status=None)


class OnHost(Desk):
    """On a member's host, without any option."""

    def __init__(self, cluster, rng):
        super().__init__(cluster, rng)
        self.in_sight = [rng.choice(cluster.members)]  # a fault may cut this host off
        self.machine = Machine(self.in_sight[0])

    def ctl(self, *words):
        self.machine.refresh()
        return run(*self.machine.member.place.command, OURS.etcdctl, *words, env=self.machine.env, status=None)


class FarAway(Desk):
    def new_place(self):
        place = Outpost(self.cluster.network)
        place.delay(self.rng.randint(35, 160))
        return place


class LossyTunnel(Desk):
    def new_place(self):
        place = Outpost(self.cluster.network)
        place.delay(self.rng.randint(1, 30), loss=self.rng.randint(2, 8))
        return place


class BehindBalancer(Desk):
    """Each connection goes to another member. The members advertise the balancer, or addresses that it hides."""

    def __init__(self, cluster, rng):
        super().__init__(cluster, rng)
        sandbox, address = cluster.sandbox, f"{cluster.network.prefix}.1:{cluster.sandbox.port()}"
        self.endpoints = self.way_in = cluster[0].endpoint.replace(cluster[0].address, address)
        self.in_sight = []
        self.shut_out(cluster)
        for member in cluster if rng.random() < 0.5 else ():
            member.flags.append(f"--advertise-client-urls={self.endpoints}")
        sandbox.spawn(OURS.etcd, "gateway", "start", f"--endpoints={','.join(member.address for member in cluster)}",
                      f"--listen-addr={address}", "--retry-delay=1s")


class BehindCallBalancer(Desk, grpc.GenericRpcHandler):
    """Each call goes to another member, and no metrics get through. The members' own addresses may be hidden."""

    def __init__(self, cluster, rng):
        super().__init__(cluster, rng)
        address = f"{cluster.network.prefix}.1:{cluster.sandbox.port()}"
        self.endpoints, self.in_sight, self.turns = f"http://{address}", [], itertools.count()
        self.flags, options = [], [("grpc.max_reconnect_backoff_ms", 1000)]  # TLS begins only behind it
        self.channels = [grpc.secure_channel(member.address, self.security.credentials(), options) if self.security else
                         grpc.insecure_channel(member.address, options) for member in cluster]
        self.shut_out(cluster if rng.random() < 0.5 else ())
        server = grpc.server(concurrent.futures.ThreadPoolExecutor(20), [self])
        server.add_insecure_port(address)
        server.start()
        for close in *(channel.close for channel in self.channels), lambda: server.stop(0).wait():
            cluster.sandbox.defer(close)

    def service(self, handler_call_details):
        def forward(request, context):
            for _ in self.channels:
                try:
                    channel = self.channels[next(self.turns) % len(self.channels)]
                    return channel.unary_unary(handler_call_details.method)(request, timeout=3)
                except grpc.RpcError as error:
                    failure = error
                    if error.code() != grpc.StatusCode.UNAVAILABLE:
                        break
            return context.abort(failure.code(), failure.details())
        return None if handler_call_details.method.endswith("/Watch") else grpc.unary_unary_rpc_method_handler(forward)


class OneEndpoint(Desk):
    """The other members' addresses are blocked, or all advertise names that do not resolve here."""

    def __init__(self, cluster, rng):
        super().__init__(cluster, rng)
        self.in_sight = [rng.choice(cluster.members)]
        self.endpoints = self.in_sight[0].endpoint
        self.shut_out(cluster.others(*self.in_sight), may_refuse=False)  # that would be the same as closed ports
        for member in cluster if rng.random() < 0.5 else ():
            member.flags.append(f"--advertise-client-urls={member.endpoint.replace(member.host, f'{member.name}.invalid')}")


POSITIONS = Desk, OnHost, FarAway, LossyTunnel, BehindBalancer, BehindCallBalancer, OneEndpoint
