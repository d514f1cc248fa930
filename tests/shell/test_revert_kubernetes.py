"""revert on Kubernetes' objects. The tests play the API server and the controllers; test_revert_control_plane.py has real ones."""
import json
import random
import re
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness.kubernetes import ENCRYPTION, KEYS, STORED, framed, wrapped
from harness.options import each_seed
from harness.waiting import wait_for

NAMESPACE, PREFIX = ("revert", "--namespace=shop", "--settle=5ms"), ("revert", "--prefix", "/registry/", "--settle=5ms")
GROUPS = {"IPAddress": "networking.k8s.io/v1", "Widget": "example.com/v1", "CustomResourceDefinition": "apiextensions.k8s.io/v1"}
DYING = {"deletionTimestamp": "2026-01-01T00:00:00Z"}
SERVICE = {"clusterIP": "10.96.1.7", "clusterIPs": ["10.96.1.7", "fd00::102"], "ports": [{"nodePort": 30080}], "healthCheckNodePort": 30001}


class Registry:
    """Objects by their paths, such as Pod/shop/web. A path is also the object's UID."""

    def __init__(self, server, prefix="/registry/"):
        self.client, self.prefix = server.client, prefix

    def key(self, path):
        return (self.prefix + path.replace("Namespace/", "namespaces/")).encode()

    def put(self, path, *owners, spec=None, lease=0, **metadata):
        kind, *space, name = path.split("/")
        if kind == "Pod":
            value = wrapped("v1", kind, {1: {1: name, 3: "".join(space), 5: path, 13: [{4: owner} for owner in owners]}})
        else:
            metadata = {"name": name, "namespace": "".join(space), "uid": path, "ownerReferences": [{"uid": o} for o in owners]} | metadata
            value = json.dumps({"apiVersion": GROUPS.get(kind, "v1"), "kind": kind, "metadata": metadata, "spec": spec}).encode()
        return self.client.put(self.key(path), value, lease=lease).header.revision

    def get(self, path):
        return next(iter(self.client.get(self.key(path)).kvs), None)

    def delete(self, *paths):
        for path in paths:
            self.client.delete(self.key(path))

    def delete_shop(self, *paths):
        self.put("Namespace/shop", **DYING)
        self.delete(*paths)
        self.put("Namespace/shop", **DYING, spec={"finalizers": []})
        self.delete("Namespace/shop")

    def volume(self, policy, claim="Claim/shop/data"):
        self.put("PersistentVolume/disk", spec={"persistentVolumeReclaimPolicy": policy, "claimRef": {"uid": claim}})

    def address(self, space, **metadata):
        self.put("IPAddress/10.96.1.7", spec={"parentRef": {"resource": "services", "namespace": space, "name": "web"}}, **metadata)

    def contents(self):
        return {kv.key: kv.value for kv in self.client.everything().kvs}


@pytest.fixture
def registry(member):
    registry = Registry(member)
    registry.put("Namespace/shop")
    return registry


@pytest.fixture
def deleted(registry):
    """A namespace with ties to the outside, after its deletion."""
    registry.put("CustomResourceDefinition/widgets", spec={"group": "example.com", "names": {"kind": "Widget"}})
    registry.put("Tenant/acme")
    registry.put("Widget/shop/db", "Tenant/acme")
    registry.put("Claim/shop/data", "Widget/shop/db")
    registry.put("Service/shop/web", spec=SERVICE)
    registry.address("shop")
    registry.volume("Delete")
    registry.delete_shop("Widget/shop/db", "Claim/shop/data", "Service/shop/web", "IPAddress/10.96.1.7")
    registry.volume("Retain")
    return registry


@each_seed(1)
@pytest.mark.parametrize("way", ["namespace", "prefix", "prefix in a living namespace"])
def test_no_object_of_a_drawn_graph_returns_before_its_owners(member, registry, seed, way):
    rng, owners, families = random.Random(seed), {}, []
    for size in [200, *rng.choices([1, 2, 5, 40], k=15)]:
        families.append(family := [])
        for _ in range(size):
            path = f"{rng.choice(['Pod', 'Widget', 'Claim'])}/shop/{rng.getrandbits(48)}"
            owners[path] = rng.choices(family, k=rng.randint(1, 2)) if family else []
            family.append(path)
    owners |= {"Pod/shop/hen": ["Widget/shop/egg"], "Widget/shop/egg": ["Pod/shop/hen"], "Binding/admins": ["Namespace/shop"]}
    revision = max(registry.put(path, *its) for path, its in owners.items())
    before, lives = registry.contents(), way.endswith("living namespace")
    (registry.delete if lives else registry.delete_shop)(*owners)

    warnings = member.ctl(*(NAMESPACE if way == "namespace" else (*PREFIX, f"--rev={revision}"))).stderr
    assert registry.contents() == before
    assert ("stop kube-controller-manager" in warnings) == lives
    back = {path: registry.get(path).mod_revision for path in [*owners, "Namespace/shop"]}
    assert all(back[owner] <= back[path] for path, its in owners.items() for owner in its)
    for root, *dependents in families[1:]:
        assert all(back[root] == back[path] if lives else back[root] < back[path] < back["Namespace/shop"] for path in dependents)


@pytest.mark.quick
def test_only_the_namespace_returns_as_it_was_before_its_last_deletion(server):
    registry = Registry(server, "/other/")
    strangers = "Namespace/shop-2", "Pod/shop-2/shop", "shop/cluster-wide", "Tenant/shop"
    for name in "first", "second":
        for path in "Namespace/shop", f"Pod/shop/{name}", "Claim/shop/data":
            registry.put(path)
        before = registry.contents()
        for path in strangers:
            registry.put(path)
        registry.put("Event/shop/pulled", lease=server.client.grant(600).ID)
        registry.put("Claim/shop/data", **DYING)
        registry.delete_shop(f"Pod/shop/{name}", "Claim/shop/data", "Event/shop/pulled", *strangers)
    assert "--etcd-prefix" in server.ctl(*NAMESPACE, status=1).stderr
    assert "3 would be created" in server.ctl(*NAMESPACE, "other", "--dry-run", f"--rev={server.client.revision() - 1}").stdout
    server.ctl(*NAMESPACE, "/other")
    assert registry.contents() == before
    assert "nothing to restore" in server.ctl(*NAMESPACE, "/other/").stdout
    server.ctl("revert", "--namespace=", status=128)


def bitmap(addresses, *bits):
    return wrapped("v1", "RangeAllocation", {1: {1: "x"}, 2: addresses, 3: sum(1 << bit for bit in bits).to_bytes(max(bits) // 8 + 1, "big")})


def encrypted(plain):
    (name, secret), vector = KEYS["aescbc"], bytes(16)
    command = "openssl", "enc", "-aes-192-cbc", "-K", secret.hex(), "-iv", vector.hex()
    return f"k8s:enc:aescbc:v1:{name}:".encode() + vector + subprocess.check_output(command, input=plain)


@pytest.mark.parametrize(("bits", "has_key", "stops"), [((9,), True, True), ((1, 80), False, True), ((1, 80), True, False)])
def test_an_encrypted_bitmap_that_may_lack_an_address_stops_it(member, deleted, sandbox, bits, has_key, stops):
    member.client.put(deleted.key("ranges/servicenodeports"), encrypted(bitmap("30000-32767", *bits)))
    sandbox.path("keys").write_text(ENCRYPTION)
    words, before = [*NAMESPACE, *[f"--encryption-config={sandbox.path('keys')}"] * has_key], deleted.contents()
    if stops:
        assert re.search("cannot be reserved.*\n */registry/Service/shop/web", member.ctl(*words, status=1).stderr)
        assert deleted.contents() == before
    member.ctl(*words, *["--force"] * stops)
    assert deleted.get("Service/shop/web")
    assert before.items() < deleted.contents().items()


def test_addresses_are_reserved_beside_those_of_others(member, deleted):
    ranges = {"30000-32767": (1, 80), "10.96.0.0/12": (262,), "fd00::/112": (257,), "10.96.0.0/24": (), "": ()}
    member.client.fill((deleted.key(f"ranges/{name}"), bitmap(name, 9)) for name in ranges)
    member.client.put(deleted.key("ranges/30000-32767"), framed(bitmap("30000-32767", 9)))
    volume = deleted.get("PersistentVolume/disk")
    member.ctl(*NAMESPACE)
    for name, bits in ranges.items():
        assert deleted.get(f"ranges/{name}").value == bitmap(name, 9, *bits)
    assert deleted.get("IPAddress/10.96.1.7").mod_revision > deleted.get("Service/shop/web").mod_revision
    assert deleted.get("PersistentVolume/disk") == volume


@pytest.mark.parametrize(("meanwhile", "warning", "left_out"), [
    (lambda r: r.put("Namespace/shop", uid="new"), "created anew", None),
    (lambda r: r.delete("Tenant/acme"), "No owner", None),
    (lambda r: r.delete("CustomResourceDefinition/widgets"), "CustomResourceDefinition", None),
    (lambda r: r.delete("PersistentVolume/disk"), "volumes were deleted", "PersistentVolume/disk"),
    (lambda r: r.volume("Delete"), "Stop their provisioner", None),
    (lambda r: r.volume("Retain", claim="another"), "given to another", "Claim/shop/data"),
    (lambda r: r.address("another"), "given to another", "Service/shop/web"),
    (lambda r: r.put("Service/another/web", spec={"ports": [{"nodePort": 30080}]}), "/another/web", "IPAddress/10.96.1.7"),
])
def test_what_is_unsafe_is_said_first(member, deleted, meanwhile, warning, left_out):
    meanwhile(deleted)
    before = deleted.contents()
    assert warning in member.ctl(*NAMESPACE, status=1).stderr
    assert deleted.contents() == before
    member.ctl(*NAMESPACE, "--force")
    assert before.items() < deleted.contents().items()
    assert left_out is None or not deleted.get(left_out)


def test_a_deletion_that_has_not_ended(member, registry):
    registry.put("Claim/shop/data")
    before = registry.contents()
    registry.put("Namespace/shop", **DYING)
    revision = registry.put("Claim/shop/data", **DYING)
    assert "still being deleted" in member.ctl(*NAMESPACE, status=1).stderr
    member.ctl(*NAMESPACE, "--force")
    assert registry.contents() == before
    registry.delete_shop("Claim/shop/data")
    assert "had already begun" in member.ctl(*PREFIX, f"--rev={revision}", status=1).stderr


def test_what_an_api_server_has_encrypted_or_written_in_cbor(member, registry, sandbox):
    stored = {key.encode(): value for key, (value, _) in STORED.items() if "t" in key.split("/")}
    assert {b"k8s:", b"k8s\0", b"\xd9\xd9\xf7\xa4"} <= {value[:4] for value in stored.values()}
    member.client.fill(stored.items())
    sandbox.path("keys").write_text(ENCRYPTION)
    for option in "--force", f"--encryption-config={sandbox.path('keys')}":
        member.client.delete(b"/", range_end=b"0")
        assert "--encryption-config, or stop" in member.ctl(*NAMESPACE, "-nt", status=1).stderr
        member.ctl(*NAMESPACE, "-nt", option)
        assert registry.contents() == stored


def test_compressed_objects_return_and_unreadable_ones_are_named(member, registry):
    pod = wrapped("v1", "Pod", {1: {1: "web", 3: "shop", 5: "uid"}})
    for value, is_sound in (framed(pod), True), (framed(pod)[:-1], False), (b"\1" + framed(pod)[1:], False), (pod.replace(b"shop", b"shoq"), False):
        member.client.put(registry.key("Pod/shop/web"), value)
        before = registry.contents()
        registry.delete_shop("Pod/shop/web")
        if not is_sound:
            assert "/registry/Pod/shop/web" in member.ctl(*NAMESPACE, status=1).stderr
            assert registry.contents() == {}
        member.ctl(*NAMESPACE, *["--force"] * (not is_sound))
        assert registry.contents() == before


def test_a_damaged_object_returns_by_its_key_or_prefix_only_with_force(member, registry):
    key, cut = registry.key("Pod/shop/web"), wrapped("v1", "Pod", {1: {1: "web", 3: "shop", 5: "uid"}})[:-5]
    revision = member.client.put(key, cut).header.revision
    for words in PREFIX, ("revert", key.decode(), "--settle=0s"):
        member.client.delete(key)
        assert "are damaged" in member.ctl(*words, f"--rev={revision}", status=1).stderr
        assert not member.client.get(key).kvs
        member.ctl(*words, f"--rev={revision}", "--force")
        assert member.client.get(key).kvs[0].value == cut


def test_a_prefix_stops_for_a_taken_address(member, registry):
    revision = registry.put("Service/shop/web", spec=SERVICE)
    registry.delete("Service/shop/web")
    registry.put("Service/shop/other", spec=SERVICE)
    assert "given to another" in member.ctl(*PREFIX, f"--rev={revision}", status=1).stderr
    assert not registry.get("Service/shop/web")


def test_what_does_not_survive_is_reported(member, deleted):
    with ThreadPoolExecutor() as pool:
        revert = pool.submit(member.ctl, *NAMESPACE, "--settle=3s", status=1)
        wait_for("the Service is back", lambda: deleted.get("Service/shop/web"))
        deleted.address("shop", uid="made by the API server")
        deleted.put("Widget/shop/db", uid="new")
        wait_for("the claim is back", lambda: deleted.get("Claim/shop/data"))
        deleted.delete("Claim/shop/data")
    assert [line for line in revert.result().stderr.splitlines() if line.startswith("!")] == [
        "! /registry/Widget/shop/db was replaced by a new object", "! /registry/Claim/shop/data was deleted again"]
    member.ctl(*NAMESPACE, "--overwrite", "--force")
    assert b'"new"' not in deleted.get("Widget/shop/db").value


@pytest.mark.parametrize(("source", "lifetime", "age"), [
    ("before", 0, 1), ("after", 0, 1), ("archive", 0, 300), pytest.param("archive", 20, 20000, marks=pytest.mark.soak)])
def test_backups_reach_past_a_compaction(sandbox, source, lifetime, age):
    member = sandbox.member(f"--backup-dir={sandbox.path('archive')}", "--archive-max-bytes=16000000").start()
    registry = Registry(member)

    def archive():
        since = time.time()
        wait_for("the archive has everything",
                 lambda: source != "archive" or member.metric("etcd_server_archive_last_timestamp_seconds") > since)

    archive()
    member.client.fill([(b"noise", b"")] * 20)
    registry.put("Namespace/shop")
    member.client.fill([(b"noise", b"")] * lifetime)
    registry.put("Pod/shop/web")
    before = registry.contents()
    member.ctl("snapshot", "save", sandbox.path("before"))
    registry.delete_shop("Pod/shop/web")
    member.client.fill([(b"noise", b"")] * age)
    member.ctl("snapshot", "save", sandbox.path("after"))
    member.client.compact(member.client.put(b"noise").header.revision)
    if source == "archive":  # these writes cause a new base, so its newest state lacks the history
        bases = set(sandbox.path("archive").glob("archive/*/*.db"))
        member.client.fill([(b"noise", random.randbytes(900_000))] * 5)
        wait_for("a new base", lambda: set(sandbox.path("archive").glob("archive/*/*.db")) - bases)
        member.client.put(b"noise")
        archive()
    assert "--from" in member.ctl(*NAMESPACE, status=1).stderr
    member.ctl(*NAMESPACE, "--from", sandbox.path(source))
    assert registry.contents() == before


def test_what_was_deleted_just_before_the_namespace_is_listed_with_its_command(server):
    registry = Registry(server)
    for path in "Namespace/shop", "Secret/shop/db", "Claim/shop/data":
        registry.put(path)
    before = registry.contents()
    registry.delete("Secret/shop/db")
    registry.delete_shop("Claim/shop/data")
    told = server.ctl(*NAMESPACE).stdout
    assert "Secret/shop/db" in told and registry.get("Secret/shop/db") is None
    server.ctl(*re.search("To include them: .* (revert .*)", told)[1].split())
    assert registry.contents() == before
