"""A steady client that uses grpc-core or JSON. Its options and its output are those of ../bench/go/application."""
import argparse
import base64
import contextlib
import functools
import http.client
import json
import queue
import ssl
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import etcd3.etcdrpc as rpc
import grpc

PERIOD, TIMEOUT = 0.1, 10
CONFIG = b"config" * 1000  # the value of /config


def report(outcome: str, began: float) -> None:
    print(f"calls {outcome} {began} {time.time()}\n", end="", flush=True)


@functools.cache
def open_channel(target: str, authority: str | None) -> grpc.Channel:
    """It uses the first address that connects, and reconnects by itself."""
    if not authority:
        return grpc.insecure_channel(target)
    credentials = grpc.ssl_channel_credentials(Path(authority).read_bytes())
    return grpc.secure_channel(target, credentials, [("grpc.ssl_target_name_override", "localhost")])


def watch(channel: grpc.Channel, metadata: list[tuple[str, str]]) -> None:
    """Like python-etcd3, it does not resume."""
    requests = queue.SimpleQueue[object]()
    requests.put(rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=b"/config")))
    with contextlib.suppress(grpc.RpcError):
        list(rpc.WatchStub(channel).Watch(iter(requests.get, None), None, metadata))
    report("ended-watch", time.time())


def connect_grpc(options: argparse.Namespace) -> Callable[[], bytes]:
    channel = open_channel("ipv4:" + ",".join(options.addresses), options.ca)
    login, kv = rpc.AuthenticateRequest(name="root", password=options.password), rpc.KVStub(channel)
    metadata = [("token", rpc.AuthStub(channel).Authenticate(login, TIMEOUT).token)] if options.password else []
    if not options.watcher:
        options.watcher = threading.Thread(target=watch, args=(channel, metadata), daemon=True)
        options.watcher.start()

    def call() -> bytes:
        kv.Put(rpc.PutRequest(key=b"/grpc", value=bytes(options.size)), TIMEOUT, metadata)
        return bytes(kv.Range(rpc.RangeRequest(key=b"/config"), TIMEOUT, metadata).kvs[0].value)
    return call


def connect_json(options: argparse.Namespace) -> Callable[[], bytes]:
    [address] = options.addresses
    connection = (http.client.HTTPSConnection(address, timeout=TIMEOUT, context=ssl.create_default_context(cafile=options.ca))
                  if options.ca else http.client.HTTPConnection(address, timeout=TIMEOUT))
    headers: dict[str, str] = {}

    def post(path: str, **body: str) -> dict[str, Any]:
        connection.request("POST", f"/v3/{path}", json.dumps(body), headers)
        answer = connection.getresponse()
        if answer.status != 200:
            raise http.client.HTTPException(answer.read())
        return dict(json.load(answer))

    if options.password:
        headers["Authorization"] = post("auth/authenticate", name="root", password=options.password)["token"]
    key, value, config = (base64.b64encode(data).decode() for data in (b"/json", bytes(options.size), b"/config"))

    def call() -> bytes:
        post("kv/put", key=key, value=value)
        return base64.b64decode(post("kv/range", key=config)["kvs"][0]["value"])
    return call


def main() -> None:
    parser = argparse.ArgumentParser()
    for name, kind in ("--role", str), ("--ca", str), ("--password", str), ("--count", int), ("--size", int):
        parser.add_argument(name, type=kind)
    parser.add_argument("addresses", nargs="+")
    parser.set_defaults(watcher=None)
    options, call = parser.parse_args(), None
    while True:
        began = time.time()
        try:
            call = call or {"grpc": connect_grpc, "json": connect_json}[options.role](options)
            report("ok" if call() == CONFIG else "wrong", began)
        except (grpc.RpcError, OSError, http.client.HTTPException):
            call = None
            report("failed", began)
        time.sleep(max(0, began + PERIOD - time.time()))


if __name__ == "__main__":
    main()
