"""The image under a real kubelet and containerd: as kubeadm's etcd (doc/kubernetes.md), and in the StatefulSet."""
import json
import re
import shutil

import kubernetes_node
import pytest
from container_images import ETCD, OURS
from guest import certificate_guide, commands_of, indented_commands
from harness.guides import blocks_of, indented_blocks
from harness.programs import SOURCE
from kubernetes_node import CTR, MANIFEST, api

pytestmark = pytest.mark.soak

GUIDE = "doc/kubernetes.md"
CONFIG_MAPS = "/api/v1/namespaces/default/configmaps"
RUNNING_VERSION = "/proc/$(pgrep -ox etcd)/exe --version"


@pytest.fixture(scope="module")
def node(container_host):
    kubernetes_node.start_control_plane(container_host)
    return container_host


def wait_for_etcd(node, image):
    """Until the kubelet says that the static pod with this image passes kubeadm's probes."""
    node.neighbor.until(api("/api/v1/namespaces/kube-system/pods/etcd-guest") +
                        f""" | jq -e '.spec.containers[0].image == "{image}" and .status.containerStatuses[0].ready'""")
    node.neighbor.until(api("/readyz"))


def store_objects(node, stem):
    names = [f"{stem}-{number}" for number in range(10)]
    for name in names:
        body = json.dumps({"metadata": {"name": name, "labels": {"test": "yes"}}, "data": {"greeting": f"hello {name}"}})
        node.neighbor.run(api(CONFIG_MAPS, f"--json '{body}'"))
    return names


def read_objects(node, names):
    """Unlike a list, a request for one object is answered from etcd, not from the API server's cache."""
    return [json.loads(node.neighbor.run(api(f"{CONFIG_MAPS}/{name}"))) for name in names]


def test_kubeadms_manifest_changes_only_in_its_image_line_and_etcd_takes_the_data_back(node):
    wait_for_etcd(node, ETCD)
    assert "Version: 3.5." in node.run(RUNNING_VERSION)
    names = store_objects(node, "before")
    original = node.run(f"cat {MANIFEST}").splitlines()

    node.run(f"IMAGE={OURS}\n" + commands_of(GUIDE, "Replace the server")[0])
    changed = node.run(f"cat {MANIFEST}").splitlines()
    assert [new.strip() for old, new in zip(original, changed, strict=True) if old != new] == [f"image: {OURS}"]
    wait_for_etcd(node, OURS)
    assert "cetcd" in node.run(RUNNING_VERSION)
    names += store_objects(node, "ours")
    objects = read_objects(node, names)

    # A slow guest is rightly a finding, so the exit status does not count.
    node.until("(etcdtop --once || true) | grep 'guest .* leader '")
    assert "kind: Namespace" in node.until(commands_of(GUIDE, "Look at the etcd that you have")[0])
    assert "hello ours-9" in node.until("etcdctl --local get --decode /registry/configmaps/default/ours-9")

    node.run(commands_of(GUIDE, "Go back")[0])
    wait_for_etcd(node, ETCD)
    assert "Version: 3.5." in node.run(RUNNING_VERSION)
    assert read_objects(node, names) == objects
    names += store_objects(node, "after")

    # The API server's cache follows a watch, which has been through both changes.
    node.neighbor.until(api(f"{CONFIG_MAPS}?resourceVersion=0&labelSelector=test") + f" | jq -e '.items | length == {len(names)}'")


def test_kubeadm_writes_a_manifest_for_our_image_with_the_flags_of_etcd_3_6(node):
    settings = blocks_of(GUIDE, "yaml")[0].commands
    image = "{}/etcd:{}".format(*re.findall(r"image(?:Repository|Tag): (\S+)", settings))
    kubernetes_node.configure_kubeadm(node, settings)
    node.run(f"{CTR} images tag docker.io/library/{OURS} {image} && kubeadm init phase etcd local --config=kubeadm.yaml")
    assert "--feature-gates=" in node.run(f"cat {MANIFEST}")
    wait_for_etcd(node, image)
    assert "cetcd" in node.run(RUNNING_VERSION)


def client_of(*members):
    endpoints = ",".join(f"https://etcd-{member}.etcd.apps.svc.cluster.local:2379" for member in members)
    return (f"env -C /share/certificates/root etcdctl --cacert=ca.crt --cert=tls.crt --key=tls.key --endpoints={endpoints} "
            "--dial-timeout=30s --command-timeout=30s")


def check_the_service_for_clients(node):
    """Without kube-proxy, the client goes straight to one of the Service's endpoints."""
    endpoint = node.neighbor.until(api("/api/v1/namespaces/apps/endpoints/etcd-client") +
                                   r""" | jq -er '.subsets[0] | select(.addresses | length == 3) | "\(.addresses[0].ip):\(.ports[0].port)"'""")
    node.until(f"cd /share/certificates/root; curl -sSf --cacert ca.crt --cert tls.crt --key tls.key --connect-to ::{endpoint} "
               "https://etcd-client.apps.svc:2379/health")


def test_the_statefulset_survives_a_crash_a_rolling_update_the_loss_of_a_volume_and_a_restore(node):
    admin = node.neighbor
    admin.evidence = ["kubectl get -n apps pods,pvc,events", "kubectl logs -n apps --prefix -l app.kubernetes.io/name=etcd"]
    kubernetes_node.start_the_rest(node)
    kubernetes_node.add_volumes(node, 7)
    shutil.copy(SOURCE / "packaging/kubernetes/statefulset.yaml", admin.folder)
    admin.run("kubectl create namespace apps && kubectl label namespace apps pod-security.kubernetes.io/enforce=restricted")
    node.run("NAMESPACE=apps; cd /share\n" + certificate_guide("A StatefulSet"))
    admin.run("NAMESPACE=apps\n" + indented_commands("doc/deploy.md", "A StatefulSet"))

    apply, roll_out, diagnose = indented_blocks("doc/deploy.md", "A StatefulSet")[1].replace("$NAMESPACE", "apps").splitlines()
    admin.run(f"{apply}\n{roll_out}")
    admin.until(f"{diagnose} | grep '^HEALTHY .* may fail: 1'")
    check_the_service_for_clients(node)
    node.until(f"{client_of(0)} put key first")
    node.until("find /volumes -name '*.db' | grep .")

    node.run("kill -9 $(pgrep -of '^etcd --name=etcd-0')")
    node.until(f"{client_of(1, 2)} put key second")
    assert node.until(f"{client_of(0)} get key") == "key\nsecond"

    # Each pod is replaced, and gets a new address.
    admin.run(f"sed -i s/cluster-state=new/cluster-state=existing/ statefulset.yaml\n{apply}\n{roll_out}")
    node.until(f"{client_of(2)} put key third")

    admin.run("kubectl delete -n apps pvc/data-etcd-1 pod/etcd-1")
    assert node.until(f"{client_of(1)} get key") == "key\nthird"
    admin.run(roll_out)
    assert len(node.run("ls -d /volumes/*/data/member").split()) == 4
    node.until("! ls /volumes/*/data/member/fenced")

    shutil.copy(SOURCE / "packaging/kubernetes/restore.yaml", admin.folder)
    node.until(f"{client_of(0)} put key fourth")
    node.until("test $(grep -rl fourth /volumes/*/archive | cut -d/ -f3 | sort -u | wc -l) = 3")
    when = node.run("date -u +%FT%T.%NZ")
    node.until(f"{client_of(0)} del key")
    look, first, others = indented_blocks("doc/restore.md", "With the StatefulSet")
    admin.run(f"NAMESPACE=apps WHEN={when}\n{look}{{\n{first}}} >first\nPLAN=$(grep -Pom1 '(?<=--plan )\\S+' first)\n{others}{roll_out}")
    assert node.until(f"{client_of(2)} get key") == "key\nfourth"
