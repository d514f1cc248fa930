"""Clients of a proxy: watch streams, reads whose answers are not taken, and lists of calls whose outcomes are compared."""
import queue
import struct
import threading

from harness.client import grpc, rpc
from harness.raw_http2 import DATA, END_HEADERS, END_STREAM, HEADERS, frame, grpc_message, request_headers
from harness.users import READWRITE, User, enable
from harness.waiting import LIMIT
from harness.wire import message

NO_WINDOW = struct.pack(">HI", 4, 0)  # the setting of HTTP/2 with which streams begin with a window of 0 bytes
PUT, DELETE = 0, 1  # the types of events


class WatchStream:
    """A thread collects its answers, and the error that ends it. A lazy one reads nothing until read() is called."""

    def __init__(self, client, lazy=False):
        self.requests, self.answers = queue.Queue(), queue.Queue()
        self.call = client.watch(iter(self.requests.get, None))
        if not lazy:
            self.read()

    def read(self):
        threading.Thread(target=self._gather, daemon=True).start()

    def _gather(self):
        try:
            for answer in self.call:
                self.answers.put(answer)
        except grpc.RpcError as error:
            self.answers.put(error)

    def close(self):
        self.call.cancel()
        self.requests.put(None)

    def send(self, fields):
        """Sends a WatchRequest, given by the numbers of its fields."""
        self.requests.put(rpc.WatchRequest.FromString(message(fields)))

    def create(self, key, **fields):
        """Does not wait for the answer."""
        self.requests.put(rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=key, **fields)))

    def watch(self, key, **fields):
        self.create(key, **fields)
        return self.next()

    def progress(self):
        self.send({3: {}})
        return self.next()

    def next(self):
        answer = self.answers.get(timeout=LIMIT)
        assert not isinstance(answer, grpc.RpcError), answer
        return answer

    def events(self, count):
        """At least `count` events, by the IDs of their watches. An answer may bring any number of them."""
        found = {}
        while sum(map(len, found.values())) < count:
            answer = self.next()
            assert answer.events, answer
            found.setdefault(answer.watch_id, []).extend(answer.events)
        return found

    def revisions(self, last):
        """The revisions of all events up to `last`."""
        found = []
        while not found or found[-1] < last:
            answer = self.next()
            assert not answer.canceled, answer
            found += [event.kv.mod_revision for event in answer.events]
        return found


def raw_read(stream, **fields):
    """The frames of a Range call."""
    return (frame(HEADERS, END_HEADERS, stream, request_headers(b"/etcdserverpb.KV/Range")) +
            frame(DATA, END_STREAM, stream, grpc_message(rpc.RangeRequest(**fields).SerializeToString())))


def own_metric(proxy, name, **labels):
    return proxy.metric(name, path="/proxy/metrics", default=0, **labels)


def watchers_at(member):
    return member.metric("etcd_debugging_mvcc_watcher_total")


def delete_op(key):
    return rpc.RequestOp(request_delete_range=rpc.DeleteRangeRequest(key=key))


def has_version(key, version):
    return rpc.Compare(key=key, target=rpc.Compare.VERSION, version=version)


def outcome(call, *arguments, **fields):
    """(None, the answer), or the code and the text of the error."""
    try:
        return None, call(*arguments, **fields)
    except grpc.RpcError as error:
        return error.code(), error.details()


def is_shut_out(client, key, **fields):
    return outcome(client.get, key, **fields)[1] == "etcdserver: user name is empty"


def enable_users(server, *keys):
    """Adds u:u, who may use these keys, and root:rootpw."""
    nobody = User(server)
    nobody.add_role("some", *((READWRITE, key, b"") for key in keys))
    nobody.add_user("u", "u", "some")
    return enable(server)
