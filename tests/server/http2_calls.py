"""The frames of gRPC calls, for harness.raw_http2."""
import struct

from harness import raw_http2 as h2
from harness.raw_http2 import frame

NO_WINDOW = struct.pack(">HI", 4, 0)  # the setting with which streams begin with a window of 0 bytes


def begin(stream, method):
    return frame(h2.HEADERS, h2.END_HEADERS, stream, h2.request_headers(b"/etcdserverpb." + method))


def call(stream, method, request, flags=h2.END_STREAM):
    return begin(stream, method) + frame(h2.DATA, flags, stream, h2.grpc_message(request.SerializeToString()))


def cancel(stream):
    return frame(h2.RST_STREAM, 0, stream, struct.pack(">I", 8))


def window(stream, size):
    return frame(h2.WINDOW_UPDATE, 0, stream, struct.pack(">I", size))
