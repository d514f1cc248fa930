"""A gRPC client that hides nothing. Its messages are those of python3-etcd3."""
import itertools

import etcd3.etcdrpc as rpc
import grpc
import pytest

from . import wire
from .waiting import LIMIT

# The connection, the leader or the time was lost, but the request is valid.
_RETRIED = (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED, grpc.StatusCode.CANCELLED)


def is_retried(error):
    """Whether etcd's clients would retry elsewhere, or report an unknown outcome."""
    return error.code() in _RETRIED or "not supported for learner" in (error.details() or "")


def refusal(call, *arguments, **fields):
    """The grpc.RpcError with which this call must fail."""
    with pytest.raises(grpc.RpcError) as raised:
        call(*arguments, **fields)
    return raised.value


def put_op(key, value=b"", **fields):
    return rpc.RequestOp(request_put=rpc.PutRequest(key=key, value=value, **fields))


def range_op(key, **fields):
    return rpc.RequestOp(request_range=rpc.RangeRequest(key=key, **fields))


class Client:
    """One connection. Every call returns the whole answer or raises grpc.RpcError."""

    UNARY = {
        "range": ("KV/Range", rpc.RangeRequest, rpc.RangeResponse),
        "put_": ("KV/Put", rpc.PutRequest, rpc.PutResponse),
        "delete_range": ("KV/DeleteRange", rpc.DeleteRangeRequest, rpc.DeleteRangeResponse),
        "txn": ("KV/Txn", rpc.TxnRequest, rpc.TxnResponse),
        "compact_": ("KV/Compact", rpc.CompactionRequest, rpc.CompactionResponse),
        "grant_": ("Lease/LeaseGrant", rpc.LeaseGrantRequest, rpc.LeaseGrantResponse),
        "revoke_": ("Lease/LeaseRevoke", rpc.LeaseRevokeRequest, rpc.LeaseRevokeResponse),
        "renew": ("Lease/LeaseKeepAlive", rpc.LeaseKeepAliveRequest, rpc.LeaseKeepAliveResponse),  # a stream of one message
        "time_to_live": ("Lease/LeaseTimeToLive", rpc.LeaseTimeToLiveRequest, rpc.LeaseTimeToLiveResponse),
        "leases_": ("Lease/LeaseLeases", rpc.LeaseLeasesRequest, rpc.LeaseLeasesResponse),
        "status_": ("Maintenance/Status", rpc.StatusRequest, rpc.StatusResponse),
        "hash_kv_": ("Maintenance/HashKV", rpc.HashKVRequest, rpc.HashKVResponse),
        "defragment": ("Maintenance/Defragment", rpc.DefragmentRequest, rpc.DefragmentResponse),
        "alarm": ("Maintenance/Alarm", rpc.AlarmRequest, rpc.AlarmResponse),
        "member_list_": ("Cluster/MemberList", rpc.MemberListRequest, rpc.MemberListResponse),
        "member_add_": ("Cluster/MemberAdd", rpc.MemberAddRequest, rpc.MemberAddResponse),
        "member_update": ("Cluster/MemberUpdate", rpc.MemberUpdateRequest, rpc.MemberUpdateResponse),
        "member_remove": ("Cluster/MemberRemove", rpc.MemberRemoveRequest, rpc.MemberRemoveResponse),
    }

    def __init__(self, member, timeout=LIMIT, credentials=None, metadata=(), options=()):
        self.timeout, self.metadata = timeout, tuple(metadata)
        options = [("grpc.enable_http_proxy", 0), ("grpc.use_local_subchannel_pool", 1), ("grpc.max_receive_message_length", -1),
                   ("grpc.max_send_message_length", -1), ("grpc.initial_reconnect_backoff_ms", 100),
                   ("grpc.max_reconnect_backoff_ms", 500), *options]
        if member.security and member.security.clients:
            self.channel = grpc.secure_channel(member.address, credentials or member.security.credentials(), options)
        else:
            self.channel = grpc.insecure_channel(member.address, options)

    def __getattr__(self, name):
        """Each of UNARY is a method that takes the fields of its request."""
        if name not in self.UNARY:
            raise AttributeError(name)
        return lambda **fields: self._method(name)(self.UNARY[name][1](**fields), self.timeout, self.metadata)

    def _method(self, name):
        path, request, response = self.UNARY[name]
        return self.channel.unary_unary(f"/etcdserverpb.{path}", request.SerializeToString, response.FromString)

    def later(self, name, timeout=120, **fields):
        """Starts one of UNARY and returns its future."""
        return self._method(name).future(self.UNARY[name][1](**fields), timeout, self.metadata)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        self.channel.close()

    def raw(self, path, data, timeout=None):
        """Sends and returns encoded messages, for those that no library would create."""
        return self.channel.unary_unary(path)(data, timeout or self.timeout, self.metadata)

    def get(self, key, **fields):
        return self.range(key=key, **fields)

    def everything(self, **fields):
        return self.range(key=b"\0", range_end=b"\0", **fields)

    def put(self, key, value=b"", **fields):
        return self.put_(key=key, value=value, **fields)

    def fill(self, pairs):
        """Puts each (key, value) with a revision of its own, many at a time."""
        rest = iter(pairs)
        while batch := list(itertools.islice(rest, 100)):
            for future in [self.later("put_", key=key, value=value) for key, value in batch]:
                future.result()

    def delete(self, key, **fields):
        return self.delete_range(key=key, **fields)

    def compact(self, revision, physical=True):
        return self.compact_(revision=revision, physical=physical)

    def grant(self, ttl, lease=0):
        return self.grant_(TTL=ttl, ID=lease)

    def revoke(self, lease):
        return self.revoke_(ID=lease)

    def leases(self):
        return sorted(lease.ID for lease in self.leases_().leases)

    def member_add(self, peer_url, learner=False):
        """python3-etcd3's messages lack the field for learners."""
        request = rpc.MemberAddRequest(peerURLs=[peer_url]).SerializeToString() + (b"\x10\x01" if learner else b"")
        return rpc.MemberAddResponse.FromString(self.raw("/etcdserverpb.Cluster/MemberAdd", request))

    def member_promote(self, member):
        request = rpc.MemberRemoveRequest(ID=member).SerializeToString()  # has the same fields
        return rpc.MemberListResponse.FromString(self.raw("/etcdserverpb.Cluster/MemberPromote", request))

    def move_leader(self, member):
        self.raw("/etcdserverpb.Maintenance/MoveLeader", rpc.MemberRemoveRequest(ID=member).SerializeToString())

    def hash_kv(self, revision=0):
        return self.hash_kv_(revision=revision)

    def revision(self):
        return self.get(b"\0").header.revision

    def report(self):
        """The member's Report of proto/conditions.proto, as {field number: [values]}."""
        report, = wire.fields_of(self.raw("/cetcdpb.Conditions/Conditions", b""))[2]
        return wire.fields_of(report)

    def watch(self, requests, timeout=None):
        """The stream of answers to an iterable of WatchRequest; the caller must cancel it."""
        method = self.channel.stream_stream("/etcdserverpb.Watch/Watch", rpc.WatchRequest.SerializeToString,
                                            rpc.WatchResponse.FromString)
        return method(iter(requests), timeout, self.metadata)

    def watch_once(self, create):
        """Like watch() with a single WatchCreateRequest, but with this client's timeout, and without a thread that sends."""
        method = self.channel.unary_stream("/etcdserverpb.Watch/Watch", rpc.WatchRequest.SerializeToString, rpc.WatchResponse.FromString)
        return method(rpc.WatchRequest(create_request=create), self.timeout, self.metadata)

    def keep_alive(self, lease):
        method = self.channel.stream_stream("/etcdserverpb.Lease/LeaseKeepAlive",
                                            rpc.LeaseKeepAliveRequest.SerializeToString,
                                            rpc.LeaseKeepAliveResponse.FromString)
        return next(method(iter([rpc.LeaseKeepAliveRequest(ID=lease)]), self.timeout, self.metadata))

    def events(self, first, last, timeout=60):
        """All events of revisions first to last, from one watch."""
        if last < max(first, 2):  # revision 1 is the empty store
            return []
        events, create = [], rpc.WatchCreateRequest(key=b"\0", range_end=b"\0", start_revision=first)
        stream = self.watch([rpc.WatchRequest(create_request=create)], timeout)
        for answer in stream:
            assert not answer.canceled, f"the watch from {first} was cancelled, compact revision {answer.compact_revision}"
            events.extend(answer.events)
            if events and events[-1].kv.mod_revision >= last:
                stream.cancel()
                return events
        pytest.fail(f"the watch from {first} ended before {last}")
