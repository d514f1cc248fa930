"""The frames of gRPC calls, for harness.raw_http2."""
import struct

from harness.raw_http2 import DATA, END_HEADERS, END_STREAM, HEADERS, RST_STREAM, WINDOW_UPDATE, frame, grpc_message, request_headers

NO_WINDOW = struct.pack(">HI", 4, 0)  # the setting with which streams begin with a window of 0 bytes


def begin(stream, method):
    return frame(HEADERS, END_HEADERS, stream, request_headers(b"/etcdserverpb." + method))


def call(stream, method, request, flags=END_STREAM):
    return begin(stream, method) + frame(DATA, flags, stream, grpc_message(request.SerializeToString()))


def cancel(stream):
    return frame(RST_STREAM, 0, stream, struct.pack(">I", 8))


def window(stream, size):
    return frame(WINDOW_UPDATE, 0, stream, struct.pack(">I", size))
