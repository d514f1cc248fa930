"""Many clients of one host, most of them light, among which three misbehave. They tell each other apart by their user
agents, if at all."""
import select
import threading

from .client import rpc
from .raw_http2 import DATA, END_HEADERS, END_STREAM, HEADERS, WINDOW_UPDATE, Raw, frame, grpc_message, literal, request_headers


class Caller(Raw):
    """A connection that does not look at its answers."""

    def __init__(self, member, agent):
        super().__init__(member)
        self.agent, self.stream = agent.encode() if isinstance(agent, str) else agent, -1
        self.address = "{}:{}".format(*self.socket.getsockname())
        self.awaited, self.poll = 0, select.poll()
        self.poll.register(self.socket, select.POLLIN)

    def has_read(self, next_size):
        """Whether as many bytes have arrived as it waits for. Then it waits for next_size more."""
        while self.awaited > 0 and self.poll.poll(0) and (data := self.socket.recv(1 << 20)):
            self.awaited -= len(data)
        if self.awaited > 0:
            return False
        self.awaited = next_size
        return True

    def call(self, path, request, flags=END_STREAM):
        self.stream += 2
        headers = request_headers(b"/etcdserverpb." + path) + literal(b"user-agent", self.agent)
        self.send(frame(HEADERS, END_HEADERS, self.stream, headers) + frame(DATA, flags, self.stream, grpc_message(request.SerializeToString())))

    def watch(self, prefix):
        create = rpc.WatchCreateRequest(key=prefix, range_end=prefix[:-1] + bytes([prefix[-1] + 1]))
        self.call(b"Watch/Watch", rpc.WatchRequest(create_request=create), flags=0)


class Crowd:
    """`reader` reads everything, `watcher` never takes its events, and `leaser` gets a lease for everything."""

    def __init__(self, members, count=200, same_agent=False):
        self.members, self.ended = members, threading.Event()
        members[0].client.fill((b"/data/%d" % number, b"v" * 100000) for number in range(20))
        self.light = [self._connect(number, "app" if same_agent else f"app-{number}") for number in range(count - 3)]
        self.reader, self.watcher, self.leaser = (self._connect(number, "app" if same_agent else agent)
                                                  for number, agent in enumerate(["reader", "watcher", "leaser"]))
        self.threads = [threading.Thread(target=self._repeat, args=(self._behave, 0.05))]
        self.threads[0].start()
        members[0].sandbox.defer(self.close)

    def _connect(self, number, agent):
        return Caller(self.members[number % len(self.members)], agent)

    def _repeat(self, act, pause):
        turn = 0
        while not self.ended.wait(pause):
            act(turn := turn + 1)

    def _behave(self, turn):
        for caller in self.light[turn % 20::20]:
            caller.call(b"KV/Range", rpc.RangeRequest(key=b"/config/flag"))

    def _misbehave(self, turn):
        """The leaser and the reader wait for about all of their last answers, so that a slow member is not buried."""
        if self.leaser.has_read(10 * 40):
            self.leaser.send(frame(WINDOW_UPDATE, 0, 0, (10000).to_bytes(4, "big")))
            for _ in range(10):
                self.leaser.call(b"Lease/LeaseGrant", rpc.LeaseGrantRequest(TTL=600))
        if self.reader.has_read(2000000):
            self.reader.call(b"KV/Range", rpc.RangeRequest(key=b"\0", range_end=b"\0"))
            for stream in 0, self.reader.stream:
                self.reader.send(frame(WINDOW_UPDATE, 0, stream, (2200000).to_bytes(4, "big")))
        size, step = (16000, 40) if turn < 30 else (10, len(self.light))
        for caller in self.light[turn % step::step]:
            caller.call(b"KV/Put", rpc.PutRequest(key=b"/events/e", value=b"v" * size))

    def misbehave(self):
        self.watcher.watch(b"/events/")
        self.threads.append(threading.Thread(target=self._repeat, args=(self._misbehave, 0.03)))
        self.threads[-1].start()

    def close(self):
        self.ended.set()
        for thread in self.threads:
            thread.join()
        for caller in *self.light, self.reader, self.watcher, self.leaser:
            caller.socket.close()
