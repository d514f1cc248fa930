"""A steady client that uses grpc-core or JSON. Its options and its output are those of ../bench/go/application."""
import argparse
import base64
import contextlib
import functools
import http.client
import itertools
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
PIPELINE_GAP = 0.01  # between two puts; etcd keeps the order only of those that do not arrive together
CONFIG = b"config" * 1000  # the value of /config
Call = Callable[[], bool]  # it returns whether the answer was right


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


def log_in(options: argparse.Namespace) -> tuple[grpc.Channel, list[tuple[str, str]]]:
    channel = open_channel("ipv4:" + ",".join(options.addresses), options.ca)
    login = rpc.AuthenticateRequest(name="root", password=options.password)
    return channel, [("token", rpc.AuthStub(channel).Authenticate(login, TIMEOUT).token)] if options.password else []


def connect_grpc(options: argparse.Namespace) -> Call:
    channel, metadata = log_in(options)
    kv = rpc.KVStub(channel)
    if not options.watcher:
        options.watcher = threading.Thread(target=watch, args=(channel, metadata), daemon=True)
        options.watcher.start()

    def call() -> bool:
        kv.Put(rpc.PutRequest(key=b"/grpc", value=bytes(options.size)), TIMEOUT, metadata)
        return bytes(kv.Range(rpc.RangeRequest(key=b"/config"), TIMEOUT, metadata).kvs[0].value) == CONFIG
    return call


def connect_pipeliner(options: argparse.Namespace) -> Call:
    """Puts a key twice without waiting for the first answer, which includes the previous value. The second put must win."""
    channel, metadata = log_in(options)
    put = rpc.KVStub(channel).Put

    def call() -> bool:
        key = b"/settings/%d" % next(options.numbers)
        first = put.future(rpc.PutRequest(key=key, value=bytes(options.size), prev_kv=True), TIMEOUT, metadata)
        time.sleep(PIPELINE_GAP)
        second = put(rpc.PutRequest(key=key, value=b"second"), TIMEOUT, metadata)
        return bool(first.result().header.revision < second.header.revision)
    return call


def open_http(options: argparse.Namespace) -> http.client.HTTPConnection:
    [address] = options.addresses
    return (http.client.HTTPSConnection(address, timeout=TIMEOUT, context=ssl.create_default_context(cafile=options.ca))
            if options.ca else http.client.HTTPConnection(address, timeout=TIMEOUT))


def connect_prober(options: argparse.Namespace) -> Call:
    """Asks /livez, as a kubelet does."""
    connection = open_http(options)

    def call() -> bool:
        connection.request("GET", "/livez")
        answer = connection.getresponse()
        text = answer.read()
        if answer.status != 200:
            raise http.client.HTTPException(text)
        return True
    return call


def connect_json(options: argparse.Namespace) -> Call:
    connection = open_http(options)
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

    def call() -> bool:
        post("kv/put", key=key, value=value)
        return base64.b64decode(post("kv/range", key=config)["kvs"][0]["value"]) == CONFIG
    return call


# How each role connects, and its period. The pipeliner leaves most of a slow disk's time to others.
ROLES = {"grpc": (connect_grpc, PERIOD), "json": (connect_json, PERIOD), "prober": (connect_prober, PERIOD),
         "pipeliner": (connect_pipeliner, 3 * PERIOD)}


def main() -> None:
    parser = argparse.ArgumentParser()
    for name, kind in ("--role", str), ("--ca", str), ("--password", str), ("--count", int), ("--size", int):
        parser.add_argument(name, type=kind)
    parser.add_argument("addresses", nargs="+")
    parser.set_defaults(watcher=None, numbers=itertools.count())
    options, call = parser.parse_args(), None
    connect, period = ROLES[options.role]
    while True:
        began = time.time()
        try:
            call = call or connect(options)
            report("ok" if call() else "wrong", began)
        except (grpc.RpcError, OSError, http.client.HTTPException):
            call = None
            report("failed", began)
        time.sleep(max(0, began + period - time.time()))


if __name__ == "__main__":
    main()
