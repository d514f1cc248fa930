"""A deleted namespace comes back while a real API server, controller manager and scheduler run."""
import json
import shlex
import uuid

import pytest
from harness.control_plane import kubernetes, start_api_server
from harness.guides import blocks_of
from harness.kubernetes import ENCRYPTION
from harness.waiting import holds_for, wait_for

pytestmark = pytest.mark.soak
SHOP, CORE, APPS = "/api/v1/namespaces/shop", "/api/v1", "/apis/apps/v1"
RESOURCES = {"pods": CORE, "services": CORE, "endpoints": CORE, "configmaps": CORE, "secrets": CORE, "serviceaccounts": CORE,
             "persistentvolumeclaims": CORE, "deployments": APPS, "replicasets": APPS, "statefulsets": APPS, "controllerrevisions": APPS,
             "endpointslices": "/apis/discovery.k8s.io/v1", "widgets": "/apis/example.com/v1"}
SERVICE = {"type": "NodePort", "clusterIP": "10.0.0.77", "selector": {"app": "web"}, "ports": [{"port": 80, "nodePort": 30777}]}
STORAGE = {"storage": "1Gi"}


def workload(name, replicas):
    return {"replicas": replicas, "selector": {"matchLabels": {"app": name}},
            "template": {"metadata": {"labels": {"app": name}}, "spec": {"containers": [{"name": name, "image": name}]}}}


class Shop:
    """A control plane with the namespace `shop`. It has no nodes, so Pods stay pending."""

    def __init__(self, sandbox, member, certificates, *flags):
        self.sandbox, self.ask = sandbox, start_api_server(sandbox, member, certificates, *flags)
        self.post("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", {"name": "widgets.example.com"}, spec={
            "group": "example.com", "scope": "Namespaced", "names": {"plural": "widgets", "kind": "Widget"},
            "versions": [{"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": {"type": "object"}}}]})
        wait_for("widgets are served", lambda: self.ask("GET", "/apis/example.com/v1/widgets")[0] == 200)
        self.manager, self.scheduler = self.start("kube-controller-manager"), self.start("kube-scheduler")
        self.fill()
        wait_for("the controllers have made everything", lambda: len(self.items("pods")) == 23 and self.is_bound(), limit=180, pause=1)
        self.before = self.uids()

    def start(self, program):
        return self.sandbox.spawn(kubernetes(program), f"--kubeconfig={self.sandbox.path('kubeconfig')}", "--secure-port=0",
                                  "--leader-elect=false")

    def post(self, path, metadata, **fields):
        status, text = self.ask("POST", path, {"metadata": metadata, **fields})
        assert status == 201, text
        return json.loads(text)

    def create(self, resource, name, owner=None, **fields):
        owners = owner and [{"apiVersion": owner["apiVersion"], "kind": owner["kind"], "name": owner["metadata"]["name"],
                             "uid": owner["metadata"]["uid"]}]
        return self.post(f"{RESOURCES[resource]}/namespaces/shop/{resource}", {"name": name, "ownerReferences": owners}, **fields)

    def fill(self):
        access = {"accessModes": ["ReadWriteOnce"]}
        self.post("/api/v1/namespaces", {"name": "shop"})
        for number in range(3):
            self.post("/api/v1/persistentvolumes", {"name": f"disk-{number}"},
                      spec={**access, "capacity": STORAGE, "hostPath": {"path": f"/nonexistent/{number}"}})
        widget = self.create("widgets", "db", apiVersion="example.com/v1", kind="Widget")
        self.create("secrets", "password", widget)
        for number in range(150):  # more than one transaction takes
            self.create("configmaps", f"part-{number}", widget)
        self.create("services", "web", spec=SERVICE)
        self.create("deployments", "web", spec=workload("web", 20))
        self.create("statefulsets", "pg", widget, spec=workload("pg", 3) | {
            "podManagementPolicy": "Parallel", "persistentVolumeClaimRetentionPolicy": {"whenDeleted": "Delete"},
            "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": {**access, "resources": {"requests": STORAGE}}}]})

    def items(self, resource):
        return json.loads(self.ask("GET", f"{RESOURCES[resource]}/namespaces/shop/{resource}")[1])["items"]

    def uids(self):
        return {(resource, item["metadata"]["name"], item["metadata"]["uid"], item["metadata"].get("deletionTimestamp"))
                for resource in RESOURCES for item in self.items(resource)}

    def is_bound(self):
        both = json.loads(self.ask("GET", "/api/v1/persistentvolumes")[1])["items"] + self.items("persistentvolumeclaims")
        return [item["status"]["phase"] for item in both] == ["Bound"] * 6

    def delete(self):
        self.delete_namespace()
        self.wait_for_garbage_collector()

    def wait_for_garbage_collector(self):
        """Its queue is first in, first out, so it has finished its earlier work once it deletes a new orphan."""
        owner = {"apiVersion": "v1", "kind": "Secret", "name": "none", "uid": str(uuid.uuid4())}
        self.post("/configmaps", {"name": "orphan", "ownerReferences": [owner]})
        wait_for("the orphan is collected", lambda: self.ask("GET", "/configmaps/orphan")[0] == 404, limit=180, pause=0.5)

    def delete_namespace(self):
        assert self.ask("DELETE", SHOP)[0] == 200
        wait_for("the namespace is gone", lambda: self.ask("GET", SHOP)[0] == 404, limit=180, pause=0.5)

    def is_as_before(self):
        self.manager.check_alive()
        self.scheduler.check_alive()
        assert self.uids() == self.before
        return True

    def check(self, seconds):
        for rival in SERVICE | {"clusterIP": ""}, SERVICE | {"ports": [{"port": 80}]}:
            assert "already allocated" in self.ask("POST", "/services", {"metadata": {"name": "rival"}, "spec": rival})[1]
        holds_for("the objects have their old UIDs, and there are no others", self.is_as_before, seconds, pause=3)
        wait_for("claims and volumes are bound", self.is_bound, limit=60, pause=1)


def test_a_namespace_is_deleted_and_brought_back_ten_times(sandbox, member, certificates):
    shop = Shop(sandbox, member, certificates)
    block, = (block for block in blocks_of("doc/kubernetes.md", "bash") if block.section == "Bring back a deleted namespace")
    command = shlex.split(block.commands.partition("--local")[2])
    for _ in range(10):
        shop.delete()
        print(member.ctl(*command).stderr)
        shop.check(60)


def test_the_advice_works_if_the_garbage_collector_is_still_busy(sandbox, member, certificates):
    """It has queued the dependents of a deleted owner, and deletes them if they are back when it reaches them."""
    shop = Shop(sandbox, member, certificates)
    widget, = shop.items("widgets")
    for number in range(2000):
        shop.create("configmaps", f"more-{number}", widget)
    shop.before, words = shop.uids(), ("revert", "--namespace=shop", f"--rev={member.client.revision()}")
    assert shop.ask("DELETE", "/apis/example.com/v1/namespaces/shop/widgets/db")[0] == 200
    shop.delete_namespace()
    assert "did not survive" in member.ctl(*words, status=1).stderr

    shop.manager.kill()
    member.ctl(*words, "--overwrite")
    shop.manager = shop.start("kube-controller-manager")
    shop.check(20)


def test_bitmaps_of_addresses_encrypted_secrets_and_a_stuck_deletion(sandbox, member, certificates):
    keys = sandbox.path("encryption.yaml")
    keys.write_text("apiVersion: apiserver.config.k8s.io/v1\n" + ENCRYPTION.replace("*.*", "secrets"))
    shop = Shop(sandbox, member, certificates, "--etcd-prefix=/other", f"--encryption-provider-config={keys}",
                "--emulated-version=1.32")
    words = "revert", "--namespace=shop", "/other"
    shop.delete()
    assert shop.ask("PATCH", "/api/v1/persistentvolumes/disk-0", {"spec": {"claimRef": None}})[0] == 200
    assert "encrypted" in member.ctl(*words, status=1).stderr
    assert "~ /other/ranges/serviceips" in member.ctl(*words, f"--encryption-config={keys}").stdout
    shop.check(10)

    assert shop.ask("PATCH", f"{SHOP}/configmaps/part-0", {"metadata": {"finalizers": ["example.com/stuck"]}})[0] == 200
    assert shop.ask("DELETE", SHOP)[0] == 200
    wait_for("only the stuck object is left", lambda: len(shop.uids()) == 1, limit=180, pause=1)
    assert "still being deleted" in member.ctl(*words, status=1).stderr
    shop.manager.kill()
    member.ctl(*words, "--force")
    shop.manager = shop.start("kube-controller-manager")
    shop.check(30)


def test_by_prefix_and_with_everything_encrypted(sandbox, member, certificates):
    keys = sandbox.path("encryption.yaml")
    keys.write_text("apiVersion: apiserver.config.k8s.io/v1\n" + ENCRYPTION)
    shop = Shop(sandbox, member, certificates, f"--encryption-provider-config={keys}")
    shop.delete()
    assert "hides when its deletion began" in member.ctl("revert", "-n", "shop", status=1).stderr
    words = "revert", "-n", "shop", f"--encryption-config={keys}"
    assert "cannot be reserved" in member.ctl(*words, status=1).stderr
    member.ctl(*words, "--force")
    shop.check(10)

    revision = member.client.revision()
    shop.delete()
    member.ctl("revert", "--prefix", "/registry/", f"--rev={revision}", f"--encryption-config={keys}")
    holds_for("the objects have their old UIDs", shop.is_as_before, 20, pause=3)


def test_the_advice_about_volumes_works(sandbox, member, certificates):
    shop, volumes = Shop(sandbox, member, certificates), "/api/v1/persistentvolumes"

    def set_policy(name, policy):
        status, text = shop.ask("PATCH", f"{volumes}/{name}", {"spec": {"persistentVolumeReclaimPolicy": policy}})
        assert status == 200
        return json.loads(text)["spec"]

    set_policy("disk-0", "Delete")  # which fails, as nothing can delete this kind of volume
    spec = set_policy("disk-1", "Delete")
    shop.delete()
    shop.ask("DELETE", f"{volumes}/disk-1")
    shop.ask("PATCH", f"{volumes}/disk-1", {"metadata": {"finalizers": None}})
    wait_for("the volume is gone", lambda: shop.ask("GET", f"{volumes}/disk-1")[0] == 404)
    warnings = member.ctl("revert", "-n", "shop", status=1).stderr
    assert "volumes were deleted" in warnings and "about to be deleted" in warnings

    set_policy("disk-0", "Retain")
    shop.post(volumes, {"name": "disk-1"}, spec=spec | {"claimRef": None, "persistentVolumeReclaimPolicy": "Retain"})
    member.ctl("revert", "-n", "shop")
    shop.check(10)
