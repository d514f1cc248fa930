"""Values as a Kubernetes API server stores them.

kubernetes_objects.jsonl has what kube-apiserver 1.34 stored for some objects, and what `kubectl get -o yaml` printed for
them without their resourceVersion. That server had ENCRYPTION as its configuration, and wrote custom resources in CBOR.
"""
import base64
import json
import zlib
from pathlib import Path

from harness.wire import message

PASSWORD = "hunter2-made-up"
KEYS = {"secretbox": ("box", b"made-up-key-for-tests-0123456789"), "aesgcm": ("gcm", b"made-up-key-0123"),
        "aescbc": ("cbc", b"made-up-key-for-tests-01")}


def encryption(keys):
    return "kind: EncryptionConfiguration\nresources:\n- resources: ['*.*']\n  providers:\n" + "".join(
        f"  - {provider}:\n      keys:\n      - name: {name}\n        secret: {base64.b64encode(secret).decode()}\n"
        for provider, (name, secret) in keys.items()) + "  - identity: {}\n"


ENCRYPTION = encryption(KEYS)
# key: (value, kubectl's YAML)
STORED = {row["key"]: (base64.b64decode(row["value_base64"]), row["kubectl"]) for row in
          map(json.loads, Path(__file__).with_name("kubernetes_objects.jsonl").read_text(encoding="utf-8").splitlines())}


def wrapped(api_version, kind, fields):
    return b"k8s\0" + message({1: {1: api_version, 2: kind}, 2: fields})


def framed(plain, algorithm=1):
    """In the frame of --storage-compression-config: algorithm 0 stores the object, and 1 deflates it."""
    head, body, checksum = b"\0k8s" + bytes([algorithm]), plain, 0xffffffff
    if algorithm == 1:
        body = message({1: plain})[1:-len(plain)] + zlib.compress(plain)[2:-4]  # the size as a varint, and raw DEFLATE
    for byte in head + body:
        checksum ^= byte
        for _ in range(8):
            checksum = checksum >> 1 ^ (checksum & 1) * 0x82f63b78
    return head + (checksum ^ 0xffffffff).to_bytes(4, "little") + body


def metadata(name, **annotations):
    return {1: name, 3: "shop", 5: "0-1-2", 12: [{1: key, 2: value} for key, value in annotations.items()],
            17: {1: "kubectl", 2: "Update"}}


def deployment(replicas=3, image="web:1", generation=1):
    containers = [{1: "proxy", 2: "proxy:1"}, {1: "app", 2: image}]
    return wrapped("apps/v1", "Deployment", {1: metadata("web") | {7: generation}, 2: {1: replicas, 3: {2: {2: containers}}}})


def secret(password=PASSWORD, padding=0):
    """With the copy that `kubectl apply` leaves, and a field of a later release."""
    copy = json.dumps({"kind": "Secret", "stringData": {"password": password}})
    return wrapped("v1", "Secret", {1: metadata("db", **{"kubectl.kubernetes.io/last-applied-configuration": copy}),
                                    2: [{1: "password", 2: password}, {1: "padding", 2: bytes(padding)}], 3: "Opaque", 99: password})


def tells(text, password=PASSWORD):
    """Whether the password is in the text: as it is, in hex, or anywhere within base64."""
    clear = password.encode()
    forms = [password, clear.hex(" ")[:23], "\\x" + clear.hex(" ").replace(" ", "\\x")]
    forms += [base64.b64encode(bytes(shift) + clear).decode()[4:-4] for shift in range(3)]
    return any(form in text for form in forms)
