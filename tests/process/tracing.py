#!/usr/bin/python3
"""--enable-distributed-tracing: this script is the collector. It must receive the spans that a real etcd 3.5
(ETCD35_BIN) sends for the same calls, with the same names and attributes, in the callers' traces, and no
others."""
import sys

sys.dont_write_bytecode = True

import os
import subprocess
from concurrent import futures

import certificates
import clusters
import etcd
import wire
from etcd import expect, grpc, rpc

EXPORT = "/opentelemetry.proto.collector.trace.v1.TraceService/Export"
TRACE, PARENT = "0af7651916cd43dd8448eb211c80319c", "b7ad6b7169203331"


class Collector(grpc.GenericRpcHandler):
    """Keeps the spans, as (resource attributes, span fields)."""

    def __init__(self, credentials=None):
        self.spans, self.headers = [], {}
        self.server = grpc.server(futures.ThreadPoolExecutor(2))
        self.server.add_generic_rpc_handlers((self,))
        address = "127.0.0.1:0"
        self.port = self.server.add_secure_port(address, credentials) if credentials else self.server.add_insecure_port(address)
        self.server.start()

    def service(self, call):
        return grpc.unary_unary_rpc_method_handler(self.take) if call.method == EXPORT else None

    def take(self, request, context):
        self.headers = {key: value for key, value in context.invocation_metadata() if key.startswith("x-")}
        for sent in wire.fields_of(request)[1]:
            sent = wire.fields_of(sent)
            resource = attributes(wire.fields_of(sent[1][0]), 1)
            for scope in sent[2]:
                self.spans += [(resource, wire.fields_of(span, fixed=True)) for span in wire.fields_of(scope)[2]]
        return b""


def attributes(fields, number=9):
    found = {}
    for attribute in fields.get(number, []):
        pair = wire.fields_of(attribute)
        (kind, value), = wire.read_fields(pair[2][0])
        found[pair[1][0].decode()] = value.decode() if kind == 1 else value
    return found


def call(client, path, request=b"", **metadata):
    """The result of the call does not matter."""
    try:
        client.channel.unary_unary(f"/etcdserverpb.{path}")(request, timeout=20, metadata=tuple(metadata.items()))
    except grpc.RpcError:
        pass


def told(span):
    """The parts of a span that must be equal on both servers."""
    resource, fields = span
    described = attributes(fields)
    expect(fields[8][0] >= fields[7][0] > 1e18, f"times of {fields}")
    expect(described.pop("net.sock.peer.addr", "127.0.0.1") == "127.0.0.1", f"{described}")
    described.pop("net.sock.peer.port", None)
    return (fields[5][0].decode(), fields[6][0], sorted(described.items()), sorted(resource.items()), fields.get(3),
            wire.fields_of(fields[15][0]) if fields.get(15) else {}, [value.hex() for value in fields.get(4, [])])


def trace(scratch, name, program, rate, prefix=""):
    """Returns the spans of some calls, oldest first."""
    collector = Collector()
    flags = [f"--{prefix}enable-distributed-tracing=true", f"--{prefix}distributed-tracing-address=127.0.0.1:{collector.port}",
             f"--{prefix}distributed-tracing-instance-id=one", f"--{prefix}distributed-tracing-service-name=store",
             f"--{prefix}distributed-tracing-sampling-rate={rate}"]
    server = scratch.server(name, program=program, flags=flags).start()
    with etcd.Client(server) as client:
        parent = f"00-{TRACE}-{PARENT}-"
        call(client, "KV/Put", rpc.PutRequest(key=b"k").SerializeToString(), traceparent=parent + "01", tracestate="a=b")
        call(client, "KV/Range", rpc.RangeRequest(key=b"k").SerializeToString(), traceparent=parent + "00")
        call(client, "KV/Put", traceparent=parent + "01")
        call(client, "KV/Compact", rpc.CompactionRequest(revision=99).SerializeToString())
        call(client, "Lease/LeaseRevoke", rpc.LeaseRevokeRequest(ID=5).SerializeToString(), traceparent="00-nonsense")
        call(client, "Maintenance/Status", traceparent=parent + "01")
    server.stop()  # sends the remaining spans
    clusters.wait_for("the last span", lambda: any(told(span)[0].endswith("/Status") for span in collector.spans))
    spans = [span for span in collector.spans if b"ready?" not in str(span).encode()]
    collector.server.stop(None)
    first = next(number for number, span in enumerate(spans) if told(span)[0].endswith("KV/Put"))
    for _, fields in spans[first:]:
        expect((fields[1][0].hex() == TRACE) == (4 in fields) and any(fields[2][0]), f"the ids of {fields}")
    return [told(span) for span in spans[first:]]


def exported(scratch, name, program, environment, credentials=None, prefix=""):
    """The headers and the resource attributes that a member sends with these variables."""
    collector = Collector(credentials)
    flags = [f"--{prefix}enable-distributed-tracing=true", f"--{prefix}distributed-tracing-address=127.0.0.1:{collector.port}",
             f"--{prefix}distributed-tracing-sampling-rate=1000000"]
    # Only the size of a batch can cause an export in time.
    batches = {"OTEL_BSP_SCHEDULE_DELAY": "3600000", "OTEL_BSP_MAX_EXPORT_BATCH_SIZE": "1"}
    server = scratch.server(name, program=program, flags=flags, environment=environment | batches).start()
    clusters.wait_for("a span", lambda: collector.spans)
    server.stop()
    collector.server.stop(None)
    return collector.headers, collector.spans[0][0]


def check_variables(scratch, name, program, prefix=""):
    variables = {"OTEL_EXPORTER_OTLP_HEADERS": "X-Key = a%20b=c ,x-twice=1,x-twice=2,x-alone,x-escape=%zz",
                 "OTEL_RESOURCE_ATTRIBUTES": "zone = a%2Cb,alone,service.name=lost,service.instance.id=7,odd=%zz",
                 "OTEL_SERVICE_NAME": "lost to the option's default"}
    resource = {"zone": "a,b", "service.name": "etcd", "service.instance.id": "7", "odd": "%zz"}
    found = exported(scratch, name, program, variables, prefix=prefix)
    expect(found == ({"x-key": "a b=c", "x-twice": "2"}, resource), f"{name}: {found}")
    if not certificates.OPENSSL:
        print("TLS is not checked: no openssl")
        return
    authority = certificates.Authority(scratch.path(name + "-certificates"), "ca")
    pair = authority.issue("collector", names="IP:127.0.0.1")
    certificate, key = pair.read()
    variables |= {"OTEL_EXPORTER_OTLP_TRACES_HEADERS": "x-traces=1", "OTEL_EXPORTER_OTLP_CERTIFICATE": authority.certificate,
                  "OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE": pair.certificate, "OTEL_EXPORTER_OTLP_CLIENT_KEY": pair.key}
    credentials = grpc.ssl_server_credentials([(key, certificate)], authority.read()[0], require_client_auth=True)
    found = exported(scratch, name + "-tls", program, variables, credentials, prefix)
    expect(found == ({"x-traces": "1"}, resource), f"{name} with TLS: {found}")


def check_rate(scratch):
    ended = subprocess.run([etcd.OURS, f"--data-dir={scratch.path('refused')}", "--enable-distributed-tracing",
                            "--distributed-tracing-sampling-rate=1000001"], capture_output=True, text=True, timeout=20, check=False)
    expect(ended.returncode == 1 and "is not from 0 to 1000000" in ended.stderr, f"{ended}")


def run(scratch):
    check_rate(scratch)
    check_variables(scratch, "variables", etcd.OURS)
    few, everything = trace(scratch, "few", etcd.OURS, 0), trace(scratch, "all", etcd.OURS, 1000000)
    names = ["KV/Put", "KV/Put", "KV/Compact", "Lease/LeaseRevoke", "Maintenance/Status"]
    expect([span[0] for span in everything] == ["etcdserverpb." + name for name in names], f"{everything}")
    expect(few == [span for span in everything if span[6] == [PARENT]], f"with a rate of 0: {few}")
    if etcd.ETCD35:
        real = trace(scratch, "real", os.path.join(etcd.ETCD35, "etcd"), 1000000, "experimental-")
        for ours, its in zip(everything, real, strict=True):
            expect(ours == its, f"ours: {ours}\netcd's: {its}")


etcd.main(run)
