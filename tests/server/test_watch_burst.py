"""Many streams create many watchers at the same moment."""
import pytest
from harness.raw_http2 import DATA, Raw, frame, grpc_message
from harness.wire import message
from http2_calls import begin

pytestmark = pytest.mark.hostile

STREAMS, WATCHERS = 250, 64
WATCH_ID, CREATED = 2, 3


def read_answers(connection):
    """Returns the number of frames in which they came."""
    data, answers = b"", 0
    for frames, payload in enumerate((payload for kind, _, _, payload in connection.frames(60) if kind == DATA), 1):
        data += payload
        while len(data) >= (end := 5 + int.from_bytes(data[1:5], "big")):
            assert data[:end].endswith(message({WATCH_ID: answers, CREATED: 1} if answers else {CREATED: 1}))
            data, answers = data[end:], answers + 1
        if answers == WATCHERS:
            return frames
    pytest.fail(f"only {answers} watchers were created")


def test_each_stream_gets_its_answers_in_order_and_in_few_frames(sandbox, member):
    connections = [Raw(member) for _ in range(STREAMS)]
    for connection in connections:
        sandbox.defer(connection.socket.close)
        connection.send(begin(1, b"Watch/Watch"))
        next(connection.frames(60))
    member.freeze()
    for connection in connections:
        connection.send(frame(DATA, 0, 1, grpc_message(message({1: {1: b"the watched key"}})) * WATCHERS))
    member.thaw()
    assert sum(map(read_answers, connections)) < STREAMS * WATCHERS / 8
