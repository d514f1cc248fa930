#!/usr/bin/python3
"""Many streams create many watchers at the same moment. Each gets all its answers in order, and not one write for each."""
import sys

sys.dont_write_bytecode = True

import signal

import etcd
import raw_http2 as h2
import wire
from etcd import expect

STREAMS, WATCHERS = 250, 64
WATCH_ID, CREATED = 2, 3


def read_answers(connection):
    """Returns the number of frames in which they came."""
    data, frames, answers = b"", 0, 0
    for kind, _, _, payload in connection.frames(60):
        if kind != h2.DATA:
            continue
        data, frames = data + payload, frames + 1
        while len(data) >= (end := 5 + int.from_bytes(data[1:5], "big")):
            expected = wire.message({WATCH_ID: answers, CREATED: 1} if answers else {CREATED: 1})
            expect(data[:end].endswith(expected), f"answer {answers} is {data[:end]}")
            data, answers = data[end:], answers + 1
        if answers == WATCHERS:
            return frames
    raise etcd.Failure(f"only {answers} watchers were created")


def run(scratch):
    server = scratch.server().start()
    create = h2.grpc_message(wire.message({1: wire.message({1: b"the watched key"})}))
    connections = [h2.Raw(server) for _ in range(STREAMS)]
    for connection in connections:
        connection.send(h2.frame(h2.HEADERS, h2.END_HEADERS, 1, h2.request_headers(b"/etcdserverpb.Watch/Watch")))
        next(connection.frames(60))
    server.process.send_signal(signal.SIGSTOP)
    for connection in connections:
        connection.send(h2.frame(h2.DATA, 0, 1, create * WATCHERS))
    server.process.send_signal(signal.SIGCONT)
    frames = sum(map(read_answers, connections))
    print(f"{STREAMS * WATCHERS} answers in {frames} frames")
    expect(frames < STREAMS * WATCHERS / 8, "the streams were served a few messages at a time")
    for connection in connections:
        connection.socket.close()
    server.stop()


etcd.main(run)
