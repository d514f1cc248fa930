"""What values say: get, watch and export with --decode, diff, and the interactive shell."""
import base64
import gzip
import json
import re

import pytest
from harness.kubernetes import ENCRYPTION, KEYS, PASSWORD, STORED, deployment, encryption, framed, secret, tells, wrapped
from harness.wire import message

WEB, DB = "/registry/deployments/shop/web", "/registry/secrets/shop/db"


@pytest.fixture
def keyring(sandbox):
    path = sandbox.path("encryption.yaml")
    path.write_text(ENCRYPTION)
    return f"--encryption-config={path}"


def put(server, key, value):
    return server.client.put(key.encode(), value).header.revision


def decoded(server, key, *flags, **settings):
    return server.ctl("get", "--decode", "--print-value-only", key, *flags, **settings).stdout


def test_objects_of_a_real_api_server_are_printed_as_kubectl_prints_them(server, keyring):
    revisions = {key: put(server, key, value) for key, (value, _) in STORED.items()}
    printed = decoded(server, "/registry/", "--prefix", "--show-secrets", keyring).split("\n---\n")
    for key, text in zip(sorted(STORED), printed, strict=True):
        lines = [line for line in text.splitlines() if not line.lstrip().startswith("# ")]
        lines.remove(f'  resourceVersion: "{revisions[key]}"')
        assert lines == STORED[key][1].splitlines(), key


@pytest.mark.quick
def test_only_a_flag_changes_what_one_shot_commands_print(server):
    put(server, DB, secret())
    put(server, WEB, deployment())
    assert server.ctl("get", "--print-value-only", DB, text=False).stdout == secret() + b"\n"
    assert base64.b64decode(json.loads(server.ctl("export", DB).stdout)["value_base64"]) == secret()
    assert "metadata:\n  # managedFields folded: kubectl\n" in decoded(server, WEB)
    assert "  - manager: kubectl\n" in decoded(server, WEB, "--show-managed-fields")


def test_what_the_table_lacks_is_shown_by_number(server):
    put(server, "/a", wrapped("apps/v1", "Deployment", {1: {1: "web"}, 2: {1: 2, 77: [{1: "new"}, {2: 5}]}}))
    put(server, "/b", wrapped("later.example/v9", "Thing", {1: {1: "it"}, 2: {1: 7}}))
    known, unknown = (kv["decoded"] for kv in json.loads(server.ctl("get", "--prefix", "/", "--decode", "-w", "json").stdout)["kvs"])
    assert known["spec"] == {"replicas": 2, "selector": None, "77": [{"1": "new"}, {"2": 5}]}
    assert unknown == {"apiVersion": "later.example/v9", "kind": "Thing", "metadata": {"name": "it"}, "2": {"1": 7}}


def test_a_compressed_object_is_decoded_and_masked(server):
    pod = wrapped("v1", "Pod", {1: {1: "web"}})
    for algorithm in 0, 1:
        put(server, WEB, framed(pod, algorithm))
        assert decoded(server, WEB) == "# compressed, Pod v1 web\napiVersion: v1\nkind: Pod\nmetadata:\n  name: web\n"
        for value, status in (framed(secret(), algorithm), 0), (framed(secret(), algorithm)[:-1], 1):
            put(server, "/elsewhere", value)
            assert "masked" in decoded(server, "/elsewhere", status=status)
            assert "after_masked" in server.ctl("diff", "/elsewhere", "--rev=1", "-wjson", status=1).stdout


def test_a_damaged_object_is_marked_and_named(server):
    damaged = {
        "wire-type": wrapped("apps/v1", "Deployment", {1: {1: "web"}, 2: {5: "no number"}}),
        "nested": wrapped("v1", "Pod", {1: {1: "web"}, 2: {2: b"\x2e\0"}}),
        "time": wrapped("v1", "Pod", {1: {8: {1: "no number"}}}),
        "map": wrapped("v1", "ConfigMap", {2: {1: "name", 2: 7}}),
        "secret": wrapped("v1", "Secret", {1: {12: PASSWORD.encode() + b"\xff"}}),
        "envelope": b"k8s\0" + message({1: {1: "v1", 2: "Pod"}}),
        "json": b'{"apiVersion":"example.com/v1","kind":"Wid',
        "cbor": b"\xd9\xd9\xf7\xa2\x4aapiVersion",
        "checksum": framed(deployment(), 0).replace(b"web:1", b"web:2"),
        "algorithm": framed(deployment(), 2),
        "in-a-frame": framed(deployment()[:-1]),
    }
    server.client.fill((key.encode(), value) for key, value in (damaged | {"sound": deployment()}).items())
    for words in ["get", "--prefix", "", "--decode"], ["get", "--prefix", "", "--decode", "-wjson"], ["export", "--decode"]:
        done = server.ctl(*words, status=1)
        assert re.findall(r'([\w-]+)"? is damaged', done.stderr) == sorted(damaged)
        assert not tells(done.stdout)
    assert [record["key"] for record in map(json.loads, done.stdout.splitlines()) if "damaged" in record["form"]] == sorted(damaged)
    assert "damaged" in decoded(server, "nested", status=1)


AS_JSON = {"metadata": {"name": "db"}, "stringData": {"password": PASSWORD}, "kind": "Secret", "apiVersion": "v1"}
AS_YAML = f"apiVersion: v1\nkind: Secret\nstringData:\n  password: {PASSWORD}\n"
OTHER_YAML = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: c}\n"
LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"


def annotated(item, name, text):
    return json.dumps({**item, "metadata": {"annotations": {name: text}}})


WITHIN = {"/list": json.dumps({"apiVersion": "v1", "kind": "List", "metadata": {}, "items": [AS_JSON]}),
          "/first": f"{AS_YAML}---\n{OTHER_YAML}", "/second": f"{OTHER_YAML}---\n{AS_YAML}",
          "/api-list": json.dumps({"apiVersion": "v1", "kind": "SecretList", "metadata": {}, "items": [{"stringData": AS_JSON["stringData"]}]}),
          "/config-map": json.dumps({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {}, "data": {"addon.yaml": AS_YAML}}),
          "/quoted": json.dumps({"manifest": AS_YAML}), "/lines": json.dumps(AS_JSON) + '\n{"next": 1}\n',
          "/joined": AS_YAML + AS_YAML.replace("password", "other"), "/source": annotated(AS_JSON, "source", AS_YAML),
          "/applied": annotated({"apiVersion": "a/v1", "kind": "A"}, LAST_APPLIED, json.dumps({"data": {"addon": AS_YAML}})),
          "/alias": AS_YAML + "a: &a 1\nb: *a\n", "/cut-json": json.dumps(AS_JSON)[:-1]}
SECRETS = {DB: secret(), "/other/prefix": secret(), "/cut": secret()[:-30], "/gzip": gzip.compress(secret()),
           "/json": json.dumps(AS_JSON).encode(), "/registry/secrets/shop/odd": PASSWORD.encode(),
           "/yaml": AS_YAML.encode(), **{key: text.encode() for key, text in WITHIN.items()}}


def test_secrets_are_masked_wherever_values_are_decoded(server):
    last = max(put(server, key, value) for key, value in SECRETS.items())
    server.client.fill((key.encode(), secret("another-password")) for key in SECRETS)
    for words in (["get", "--prefix", "/", "--decode"], ["export", "--decode"], ["export", "--decode", "--format=yaml"],
                  *(["get", "--prefix", "/", "--decode", flag] for flag in ("--hex", "-wjson", "-wfields", "-wprotobuf"))):
        assert not tells(server.ctl(*words, f"--rev={last}", status=1).stdout), words  # /cut is damaged
        assert tells(server.ctl(*words, f"--rev={last}", "--show-secrets", status=1).stdout), words
    changes = server.ctl("diff", "/", f"--rev={last}", status=1).stdout
    assert "data.password (masked, 15 bytes) → (masked, 16 bytes)" in changes
    assert not tells(changes)
    assert not tells(changes, "another-password")
    assert tells(server.ctl("diff", "/", f"--rev={last}", "--show-secrets", status=1).stdout)
    assert json.loads(server.ctl("diff", DB, f"--rev={last}", "-wjson", status=1).stdout)["differences"] == [
        {"change": "changed", "key": DB, "before_masked": True, "after_masked": True}]


def gzipped(data, times):
    return data if times == 0 else gzip.compress(gzipped(data, times - 1))


def test_a_secret_is_masked_however_it_is_packed_or_encoded(server):
    def packings(text):
        return {"twice": gzipped(text.encode(), 2), "four times": gzipped(text.encode(), 4),
                "cut": gzipped(text.encode(), 1)[:-4], "newline": gzipped(text.encode(), 1) + b"\n",
                "large": gzipped(text.encode() + bytes(17 << 20), 1), "utf-16": text.encode("utf-16"),
                "utf-16-be": text.encode("utf-16-be"), "gzip of utf-16": gzipped(text.encode("utf-16"), 1)}
    for text in AS_YAML, OTHER_YAML:
        for name, value in packings(text).items():
            put(server, "/packed", value)
            assert ("masked" in decoded(server, "/packed")) == (text == AS_YAML), name
            answer = json.loads(server.ctl("get", "/packed", "--decode", "-wjson").stdout)["kvs"][0]
            assert (answer["decoded"] is None or "(masked" in str(answer["decoded"])) == (text == AS_YAML), name
            assert text == OTHER_YAML or not {"value", "value_base64"} & set(answer), name
    put(server, "/packed", gzipped(AS_YAML.encode(), 2))
    assert decoded(server, "/packed", "--show-secrets") == f"# gzip, gzip, Secret v1\n{AS_YAML}"
    put(server, "/packed", gzipped(b"a", 5))
    assert "(too many layers of gzip)" in decoded(server, "/packed")


def cbor(item):
    """Of short texts and small maps, as Kubernetes writes them."""
    if isinstance(item, str):
        return bytes([0x40 + len(item)]) + item.encode()
    return bytes([0xa0 + len(item)]) + b"".join(cbor(name) + cbor(value) for name, value in item.items())


def test_a_reference_to_a_secret_is_not_masked_and_no_document_is_dropped(server):
    gateway = {"kind": "Gateway", "apiVersion": "g/v1", "metadata": {"name": "g"}, "spec": {"kind": "Secret", "name": "tls"}}
    for value in b"\xd9\xd9\xf7" + cbor(gateway), json.dumps(gateway).encode(), b"apiVersion: g/v1\nmetadata:\nkind: Secret\nname: tls\n---\n":
        put(server, "/gateway", value)
        assert "name: tls" in decoded(server, "/gateway")
    gateway["values"] = {"data": "1Gi"}
    put(server, "/applied", annotated(gateway, LAST_APPLIED, json.dumps(gateway)).encode())
    assert "name: tls" in decoded(server, "/applied")
    for key in "/first", "/lines", "/joined":
        put(server, key, SECRETS[key])
        assert decoded(server, key, "--show-secrets").strip() == WITHIN[key].strip()


def test_the_shell_masks_secrets_in_every_format_until_it_is_told(server, shell):
    for key, value in SECRETS.items():
        put(server, key, value)
    put(server, DB, secret("hunter3-made-up"))
    for line in ("get --prefix /", "export", f"\\history {DB}", "\\history /registry/secrets/shop/odd", "get --prefix / --hex",
                 *(f"get --prefix / -w {form}" for form in ("json", "table", "fields")), "get --raw /json", "x=$(get /json)", "\\set",
                 "del --prev-kv /json -w json"):
        shell.run(line)
        assert not tells(shell.raw.decode(errors="replace")), line
    assert "masked" in shell.run("get /other/prefix")
    assert "editing would show the Secret" in shell.run("\\e /yaml")
    assert tells(shell.run("get --raw /yaml | cat"))
    assert tells(shell.run("get --raw /yaml --show-secrets"))
    assert int(shell.run("get /other/prefix --print-value-only | wc -c")) == len(secret()) + 1
    assert tells(shell.run("get /other/prefix --show-secrets"))
    shell.run("\\secrets on")
    assert tells(shell.run("get /other/prefix"))
    assert tells(shell.run("\\set"))
    assert tells(shell.run(f"\\history {DB}"))
    shell.run("\\secrets off")
    shell.run(f"watch --prefix / --prev-kv --rev={server.client.revision() + 1} &")
    put(server, DB, secret())
    shell.expect(r"data.password \(masked, 15 bytes\) (→|->) \(masked, 15 bytes\)")


def test_changes_are_shown_by_field(server, shell):
    first = put(server, WEB, deployment())
    put(server, WEB, deployment(5, "web:2", generation=2))
    changes = ["metadata.generation 1 → 2", "spec.replicas 3 → 5", "spec.template.spec.containers[app].image web:1 → web:2"]
    assert server.ctl("diff", WEB, f"--rev={first}", status=1).stdout == f"~ {WEB}\n" + "".join(f"    {line}\n" for line in changes)
    history = shell.run(f"\\history {WEB}").replace("->", "→")
    assert "\n".join(changes) in history
    assert "Deployment apps/v1 shop/web" in history


def test_a_decoded_export_is_for_reading_and_cannot_be_imported(server, sandbox):
    put(server, "/json", b'{"a": 1}')
    put(server, WEB, deployment())
    plain, web = map(json.loads, server.ctl("export", "--decode").stdout.splitlines())
    assert plain == {"key": "/json", "value": '{"a": 1}', "count": 2, "more": True}
    assert (web["form"], web["decoded"]["spec"]["replicas"]) == ("Deployment apps/v1 shop/web", 3)
    for form in "json", "yaml":
        server.ctl("export", "--decode", f"--format={form}", "-o", sandbox.path(form))
        server.ctl("import", sandbox.path(form), status=3)
    assert "  decoded:\n    apiVersion: apps/v1\n" in sandbox.path("yaml").read_text()
    assert server.client.get(WEB.encode()).kvs[0].value == deployment()


def test_encrypted_values_say_why_they_stay_so(server, sandbox, keyring):
    sealed = {key: value for key, (value, _) in STORED.items() if value.startswith(b"k8s:enc:")}
    server.client.fill((key.encode(), value) for key, value in sealed.items())
    put(server, "/registry/kms", b"k8s:enc:kms:v2:vault:\x0a\x01\xff")
    closed = decoded(server, "/registry/", "--prefix")
    for provider, (name, _) in KEYS.items():
        assert f"(encrypted with {provider}, key {name}, " in closed
    assert "(encrypted with kms v2, provider vault, " in closed
    opened = decoded(server, "/registry/", "--prefix", keyring)
    assert (opened.count("# decrypted with"), tells(opened)) == (3, False)
    path = sandbox.path("other.yaml")
    for keys, reason in (({provider: (name, key[::-1]) for provider, (name, key) in KEYS.items()}, "does not decrypt it"),
                         ({provider: ("new", key) for provider, (_, key) in KEYS.items()}, "has no such key")):
        path.write_text(encryption(keys))
        assert decoded(server, "/registry/", "--prefix", f"--encryption-config={path}").count(reason) == 3
    put(server, "/moved", sealed["/registry/configmaps/t/small"])  # aesgcm authenticates the key
    assert "does not decrypt it" in decoded(server, "/moved", keyring)


def test_the_encryption_configuration_is_read_however_it_was_saved_or_is_refused(server, sandbox):
    key, path = "/registry/secrets/t/s", sandbox.path("encryption")
    put(server, key, STORED[key][0])
    box = {"keys": [{"name": "box", "secret": base64.b64encode(KEYS["secretbox"][1]).decode()}]}
    for content in (ENCRYPTION.replace("\n", "\r\n").encode("utf-8-sig"),
                    json.dumps({"resources": [{"providers": [{"secretbox": box}]}]}, indent="\t").encode()):
        path.write_bytes(content)
        assert "kind: Secret" in decoded(server, key, f"--encryption-config={path}")
    assert "kind: Secret" in decoded(server, key, "--encryption-config=/dev/stdin", input=ENCRYPTION)
    for content, cause in (("kind: Pod\n", 'no list "resources"'), ("a: [\n", "line 2"), ("", "no document"),
                           ("resources:\n\t- a\n", "indent with spaces"),
                           (encryption({"aescbc": ("k", b"short")}), "has 5 bytes instead of 16, 24 or 32")):
        path.write_text(content)
        assert cause in server.ctl("get", key, f"--encryption-config={path}", status=128).stderr


def test_other_values_are_shown_by_their_kind(server):
    values = {"/1": (gzip.compress(b'{"a":[1]}'), '# gzip, JSON\n{\n  "a": [\n    1\n  ]\n}\n'),
              "/2": (message({1: "name", 2: {1: [5, 6]}}), '# protobuf\n"1": name\n"2":\n  "1":\n  - 5\n  - 6\n'),
              "/3": (b"a: 1 # stays\nb: [x]", "a: 1 # stays\nb: [x]\n"), "/4": (b"\x00\x01\xff", "0000  00 01 ff"),
              "/5": (gzip.compress(bytes(17 << 20)), "(gzip data larger than 16 MiB)\n0000  1f 8b")}
    for key, (value, start) in values.items():
        put(server, key, value)
        assert decoded(server, key).startswith(start)


def config_map(text):
    return json.dumps({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {}, "data": {"file": text}}).encode()


def test_what_is_decoded_cannot_command_the_terminal(server, sandbox):
    first = put(server, "/a", config_map("a\r\nb\r\n"))
    put(server, "/a", config_map("\x1b]0;title\x07\x9b2J\r\nb\r\n"))
    assert b"+ \\x1b]0;title\\x07\\x9b2J\r\n" in server.ctl("diff", "/a", f"--rev={first}", status=1, text=False).stdout
    put(server, "/b\x1b[2J", "text\x9b2J".encode())
    sandbox.terminal(*server.ctl_command("get", "--decode", "--prefix", "/b")).wait("/b\\x1b[2J", "text\\x9b2J")


def test_a_small_value_does_not_unfold_without_limit(server):
    first = put(server, "/lines", gzip.compress(b"\n" * 1100000 + b"a"))
    put(server, "/lines", gzip.compress(b"b" + b"\n" * 1100000))
    assert server.ctl("diff", "/lines", f"--rev={first}", status=1).stdout == "~ /lines\n      (too many lines to compare)\n"
    deep = "a\n" * 200000
    for _ in range(100):
        deep = {"a": deep}
    put(server, "/deep", config_map(deep))
    assert decoded(server, "/deep").endswith("\n(the rest is too long to be shown)\n")
