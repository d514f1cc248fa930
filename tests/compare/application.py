"""A steady client that uses grpc-core or JSON. Its options and its output are those of ../bench/go/application."""
import argparse
import base64
import http.client
import json
import ssl
import time
from collections.abc import Callable
from pathlib import Path

import etcd3.etcdrpc as rpc
import grpc

PERIOD, TIMEOUT = 0.1, 10


def connect_grpc(options: argparse.Namespace) -> Callable[[], object]:
    if options.ca:
        channel = grpc.secure_channel(options.address, grpc.ssl_channel_credentials(Path(options.ca).read_bytes()))
    else:
        channel = grpc.insecure_channel(options.address)
    login, kv = rpc.AuthenticateRequest(name="root", password=options.password), rpc.KVStub(channel)
    metadata = [("token", rpc.AuthStub(channel).Authenticate(login, TIMEOUT).token)] if options.password else []
    return lambda: (kv.Put(rpc.PutRequest(key=b"/grpc", value=bytes(options.size)), TIMEOUT, metadata),
                    kv.Range(rpc.RangeRequest(key=b"/config"), TIMEOUT, metadata))


def connect_json(options: argparse.Namespace) -> Callable[[], object]:
    connection = (http.client.HTTPSConnection(options.address, timeout=TIMEOUT, context=ssl.create_default_context(cafile=options.ca))
                  if options.ca else http.client.HTTPConnection(options.address, timeout=TIMEOUT))
    headers: dict[str, str] = {}

    def post(path: str, **body: str) -> dict[str, str]:
        connection.request("POST", f"/v3/{path}", json.dumps(body), headers)
        answer = connection.getresponse()
        if answer.status != 200:
            raise http.client.HTTPException(answer.read())
        return dict(json.load(answer))

    if options.password:
        headers["Authorization"] = post("auth/authenticate", name="root", password=options.password)["token"]
    key, value = (base64.b64encode(data).decode() for data in (b"/json", bytes(options.size)))
    return lambda: (post("kv/put", key=key, value=value), post("kv/range", key=key))


def main() -> None:
    parser = argparse.ArgumentParser()
    for name, kind in ("--role", str), ("--ca", str), ("--password", str), ("--count", int), ("--size", int), ("address", str):
        parser.add_argument(name, type=kind)
    options, call = parser.parse_args(), None
    while True:
        began = time.time()
        try:
            call = call or {"grpc": connect_grpc, "json": connect_json}[options.role](options)
            call()
        except (grpc.RpcError, OSError, http.client.HTTPException):
            call = None
        print("calls", "ok" if call else "failed", began, time.time(), flush=True)
        time.sleep(max(0, began + PERIOD - time.time()))


if __name__ == "__main__":
    main()
