"""Hand-made HTTP/2, for requests that no client library sends and for clients that do not read their
responses."""
import contextlib
import socket
import ssl
import struct
import time

import pytest

DATA, HEADERS, RST_STREAM, SETTINGS, PING, GOAWAY, WINDOW_UPDATE, CONTINUATION = 0, 1, 3, 4, 6, 7, 8, 9
END_STREAM, END_HEADERS, ACK = 1, 4, 1
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"


def frame(kind, flags, stream, payload=b""):
    return struct.pack(">I", len(payload))[1:] + struct.pack(">BBI", kind, flags, stream) + payload


def literal(name, value):
    """A header field without indexing; both lengths must be below 127."""
    return b"\0" + bytes([len(name)]) + name + bytes([len(value)]) + value


def request_headers(path, content_type=b"application/grpc", method=b"POST"):
    return b"".join(literal(*pair) for pair in [
        (b":method", method), (b":scheme", b"http"), (b":path", path), (b":authority", b"localhost"),
        (b"content-type", content_type), (b"te", b"trailers")])


def grpc_message(data, flag=0, length=None):
    return struct.pack(">BI", flag, len(data) if length is None else length) + data


class Raw:
    """A TCP connection that sends whatever HTTP/2 frames the test wants."""

    def __init__(self, member, settings=b"", preface=True, timeout=10, plain=False):
        self.socket = socket.create_connection((member.host, member.port), timeout=timeout)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if member.security and not plain:
            context = member.security.context(protocols=("h2",) if preface else ())
            self.socket = context.wrap_socket(self.socket, server_hostname="127.0.0.1")
        if preface:
            self.send(PREFACE + frame(SETTINGS, 0, 0, settings))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.socket.close()

    def send(self, data):
        """Returns False if the server has closed the connection or stopped reading."""
        try:
            self.socket.sendall(data)
            return True
        except OSError:
            return False

    def _receive(self):
        """Waits only briefly, and leaves the connection's own timeout in place for sending."""
        timeout = self.socket.gettimeout()
        self.socket.settimeout(0.5)
        try:
            return self.socket.recv(65536)
        finally:
            self.socket.settimeout(timeout)

    def frames(self, seconds=5):
        """Yields (type, flags, stream, payload) until the connection ends or `seconds` have passed."""
        data, deadline = b"", time.monotonic() + seconds
        while time.monotonic() < deadline:
            with contextlib.suppress(TimeoutError):
                try:
                    more = self._receive()
                except (ConnectionError, ssl.SSLError):
                    more = b""
                if not more:
                    yield "closed", 0, 0, b""
                    return
                data += more
            while len(data) >= 9 and len(data) >= 9 + int.from_bytes(data[:3], "big"):
                length = int.from_bytes(data[:3], "big")
                kind, flags, stream = struct.unpack(">BBI", data[3:9])
                yield kind, flags, stream, data[9:9 + length]
                data = data[9 + length:]

    def expect_end(self, what, stream=1, seconds=5, answered=None):
        """Expects the stream or the connection to end. answered: whether there must be an answer; None:
        either way."""
        data = False
        for kind, flags, number, _ in self.frames(seconds):
            data = data or kind == DATA
            if kind in ("closed", GOAWAY) or \
                    number == stream and (kind == RST_STREAM or kind in (DATA, HEADERS) and flags & END_STREAM):
                assert answered is None or data == answered, f"{what}: {'no' if answered else 'an'} answer"
                return
        pytest.fail(f"{what}: the server did not end it")

    def expect_closed(self, what, seconds=5):
        for kind, *_ in self.frames(seconds):
            if kind == "closed":
                return
        pytest.fail(f"{what}: the server did not close the connection")
