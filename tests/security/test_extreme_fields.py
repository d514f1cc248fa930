"""No value of a field that a request may have stops a member, or keeps it from starting again."""
import contextlib

import grpc
import pytest
from harness.client import rpc

pytestmark = pytest.mark.hostile

# These would wait, end the authority of the caller, or take the member out of its cluster.
LEFT_OUT = {"Watch", "LeaseKeepAlive", "Snapshot", "MemberRemove", "MemberAdd", "AuthEnable"}
LONG_TEXTS = "k" * 32769, "k" * 1000000


def extremes_of(field):
    if field.type == field.TYPE_STRING:
        return LONG_TEXTS
    if field.type == field.TYPE_BYTES:
        return [text.encode() for text in LONG_TEXTS]
    return {field.TYPE_INT64: (-2**63, -1, 2**63 - 1), field.TYPE_UINT64: (2**64 - 1,), field.TYPE_ENUM: (99,)}.get(field.type, ())


def paths_in(descriptor, depth=3):
    for field in descriptor.fields:
        if field.message_type is None:
            yield (field,)
        elif depth > 1:
            yield from ((field, *rest) for rest in paths_in(field.message_type, depth - 1))


def put(message, path, value):
    """The other texts on the way get a name that exists, so that the request gets past the first checks."""
    for field in message.DESCRIPTOR.fields:
        if field.label != field.LABEL_REPEATED and field.type in (field.TYPE_STRING, field.TYPE_BYTES):
            setattr(message, field.name, "k" if field.type == field.TYPE_STRING else b"k")
    field, *rest = path
    is_list = field.label == field.LABEL_REPEATED
    if rest:
        put(getattr(message, field.name).add() if is_list else getattr(message, field.name), rest, value)
    elif is_list:
        getattr(message, field.name).append(value)
    else:
        setattr(message, field.name, value)


def test_a_member_survives_the_extremes_of_every_field(sandbox):
    member, calls = sandbox.member("--bcrypt-cost=4").start(), 0
    for service in rpc.DESCRIPTOR.services_by_name.values():
        for method in (method for method in service.methods if method.name not in LEFT_OUT):
            member.ctl("user", "add", "k", "--no-password", status=None)
            member.ctl("role", "add", "k", status=None)
            cases = [(path, value) for path in paths_in(method.input_type) for value in extremes_of(path[-1])]
            for path, value in cases:
                request = getattr(rpc, method.input_type.name)()
                put(request, path, value)
                with contextlib.suppress(grpc.RpcError):
                    member.client.raw(f"/{service.full_name}/{method.name}", request.SerializeToString())
                calls += 1
    assert calls > 100
    member.stop()
    member.start().client.get(b"k")
