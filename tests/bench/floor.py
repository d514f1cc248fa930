"""Drives bench_floor, which does the least that a member must do with the bytes of a load."""
import contextlib
import os
import socket
import struct
from collections.abc import Iterator
from dataclasses import dataclass

from servers import Failure, Sandbox
from tail import PROGRAMS


@dataclass
class Floor:
    pid: int
    connection: socket.socket

    def step(self, received: int = 1, sent: int = 1, logged: bool = False, in_database: bool = False, encrypted: bool = False) -> None:
        """Lets it receive, store and send so many bytes."""
        self.connection.sendall(struct.pack("5I", received, sent, logged, in_database, encrypted) + b"x" * received)
        if len(self.connection.recv(sent, socket.MSG_WAITALL)) != sent:
            raise Failure("bench_floor has ended")


@contextlib.contextmanager
def start_floor(*wrapper: str) -> Iterator[Floor]:
    with Sandbox() as work, socket.create_server(("127.0.0.1", 0)) as listener, socket.create_connection(listener.getsockname()) as near:
        with listener.accept()[0] as far:
            for end in near, far:
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            floor = Floor(work.spawn(*wrapper, os.path.join(PROGRAMS, "bench_floor"), work.folder, stdin=far).pid, near)
        floor.step()
        yield floor
