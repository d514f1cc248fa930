"""A relay in front of a member's port, such as a load balancer."""
import contextlib
import math
import socket
import threading
import time


class Relay:
    """Accepts connections for a server even while that is not running, as some load balancers do. Connections accepted in that
    time stay open and silent, or are closed if it is not `deaf`. `halting`, a random.Random, makes it pass on pieces of any size,
    with pauses between some. Each piece is held for `delay` seconds. `rate` limits each connection to so many bytes per second.
    A client whose request contains the bytes `unanswered` gets nothing more on that connection. A request that contains the
    bytes `late` is held for a second."""

    def __init__(self, port, halting=None, delay=0, deaf=True):
        self.to = port
        self.halting = halting
        self.delay = delay
        self.deaf = deaf
        self.rate = None
        self.unanswered = self.late = None
        self.muted = set()
        self.open = set()
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        self.url = f"http://127.0.0.1:{self.port}"
        self.silent = []
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                client, _ = self.listener.accept()
                try:
                    server = socket.create_connection(("127.0.0.1", self.to))
                except OSError:
                    if self.deaf:
                        self.silent.append(client)
                    else:
                        client.close()
                    continue
                for source, sink in ((client, server), (server, client)):
                    sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                    self.open.add(source)
                    threading.Thread(target=self.copy, args=(source, sink), daemon=True).start()

    def read(self, source):
        if self.halting is None:
            return source.recv(4096 if self.rate else 65536)
        if self.halting.random() < 0.1:
            time.sleep(0.01)
        return source.recv(self.halting.choice((1, 100, 10000, 100000)))

    def copy(self, source, sink):
        with contextlib.suppress(OSError):
            while data := self.read(source):
                if self.unanswered and self.unanswered in data:
                    self.muted.add(source)
                if sink in self.muted:
                    continue
                if self.late and self.late in data:
                    time.sleep(1)
                if pause := self.delay + len(data) / (self.rate or math.inf):
                    time.sleep(pause)
                sink.sendall(data)
        self.open.discard(source)
        self.cut(end for end in (source, sink) if end not in self.silent)

    @staticmethod
    def cut(ends):
        for end in ends:
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)

    def abandon_clients(self):
        """Ends the connections to the server, as a firewall's reset may. The clients are told nothing."""
        servers = [end for end in list(self.open) if end.getsockname()[1] != self.port]
        self.silent += [end for end in list(self.open) if end not in servers]
        self.cut(servers)

    def lead_to(self, port):
        """Also ends the connections to the former port."""
        self.to = port
        self.cut(list(self.open))

    def close(self):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()
        for client in self.silent:
            client.close()
