"""The compose file and the StatefulSet give a working cluster with the certificates of the guide.

Each member gets the file's own command, variables and mounts, in network and mount namespaces. `make soak-hosts` runs the files
under Docker and a kubelet."""
import dataclasses
import re
import shutil
import time

import pytest
import yaml
from harness.guides import Reader, certificate_blocks, environment, indented_blocks
from harness.programs import SOURCE, installed, need_root, run
from harness.waiting import wait_for

NAMESPACE = "shop"
CURL_HTTP_ERROR = 22


@dataclasses.dataclass
class Container:
    names: list    # in DNS; the first is for clients
    command: list
    env: dict
    mounts: dict   # path in the container: folder in the sandbox
    probes: list   # commands that succeed inside a healthy one


def in_compose():
    for name, service in yaml.safe_load((SOURCE / "packaging/compose/compose.yaml").read_text())["services"].items():
        mounts = {path: source for source, path, *_ in (volume.split(":") for volume in service["volumes"])}
        yield Container([name], service["command"], service["environment"], mounts, [service["healthcheck"]["test"][1:]])


def in_kubernetes():
    objects = yaml.safe_load_all((SOURCE / "packaging/kubernetes/statefulset.yaml").read_text())
    [statefulset] = [one for one in objects if one["kind"] == "StatefulSet"]
    return [pod(statefulset["spec"], f"{statefulset['metadata']['name']}-{number}") for number in range(statefulset["spec"]["replicas"])]


def folder_of(volume, pod_name):
    if "secret" in volume:
        return f"certificates/{volume['secret']['secretName']}"
    return f"{volume['name']}-{pod_name}" if "emptyDir" in volume else volume["persistentVolumeClaim"]["claimName"]


def pod(spec, name):
    def expand(text):
        return re.sub(r"\$\((\w+)\)", lambda found: env[found[1]], text)

    [container] = spec["template"]["spec"]["containers"]
    env, fields = {}, {"metadata.name": name, "metadata.namespace": NAMESPACE}
    for one in container["env"]:
        env[one["name"]] = expand(one["value"]) if "value" in one else fields[one["valueFrom"]["fieldRef"]["fieldPath"]]

    volumes = {claim["metadata"]["name"]: f"{claim['metadata']['name']}-{name}" for claim in spec["volumeClaimTemplates"]}
    volumes |= {one["name"]: folder_of(one, name) for one in spec["template"]["spec"]["volumes"]}
    mounts = {mount["mountPath"]: volumes[mount["name"]] for mount in container["volumeMounts"]}

    host = f"{name}.{spec['serviceName']}.{NAMESPACE}.svc"
    ports = {port["name"]: port["containerPort"] for port in container["ports"]}
    requests = [container[f"{kind}Probe"]["httpGet"] for kind in ("startup", "liveness", "readiness")]
    probes = [["curl", "-sf", "--noproxy", "*", f"http://{host}:{ports[get['port']]}{get['path']}"] for get in requests]
    return Container([f"etcd-client.{NAMESPACE}.svc", host], list(map(expand, container["command"])), env, mounts, probes)


class Deployment:
    """Three running members, set up by one section of the guide."""

    def __init__(self, sandbox, section, read):
        self.sandbox, self.section = sandbox, section
        network = sandbox.network()
        self.places = [network.place() for _ in range(3)]
        self.addresses = [place.address for place in self.places]
        self.containers = list(read())

        self.etc = sandbox.path("etc")
        self.etc.mkdir()
        (self.etc / "nsswitch.conf").write_text("hosts: files\n")
        (self.etc / "hosts").write_text("".join(f"{address} {' '.join(one.names)}\n" for address, one in zip(self.addresses, self.containers, strict=True)))

        self.reader = Reader(sandbox, NAMESPACE=NAMESPACE)
        self.follow(section)
        self.members = [self.start(number) for number in range(3)]
        for member in self.members:
            member.wait_for_log("ready to serve client requests")

    def follow(self, section):
        self.reader.follow(certificate_blocks(section))

    def start(self, number, container=None):
        container = container or self.containers[number]
        script = [f"mount --bind {self.etc} /etc", "mount -t tmpfs none /var/lib", "mount -t tmpfs none /var/backups"]
        for path, name in container.mounts.items():
            self.sandbox.path(name).mkdir(mode=0o700, exist_ok=True)
            script += [f"mkdir -p {path}", f"mount --bind {self.sandbox.path(name)} {path}"]
        return self.sandbox.spawn(*self.places[number].command, "unshare", "--mount", "sh", "-ec", "\n".join([*script, 'exec "$@"']), "sh",
                                  *container.command, env=environment(NO_PROXY="*", **container.env))

    def inside(self, number, *command, **options):
        """Like `docker exec`, but in the folder of all certificates."""
        container = self.containers[number]
        env = environment(NO_PROXY="*", ENDPOINT=f"https://{container.names[0]}:2379", **container.env)
        return run("nsenter", f"--target={self.members[number].pid}", "--mount", "--net", "env", "-C", self.sandbox.path("certificates"),
                   *command, env=env, **options)

    def as_client(self, number, *sections, then=""):
        commands = "".join(block.commands for block in certificate_blocks(*sections))
        return self.inside(number, "env", "-u", "ETCDCTL_ENDPOINTS", "-C", "..", "bash", "-ec", commands + then).stdout

    def presented(self):
        return self.inside(0, "openssl", "s_client", "-connect", f"{self.containers[0].names[0]}:2379",
                           "-CAfile", "ca.crt", "-cert", "root/tls.crt", "-key", "root/tls.key").stdout

    def answers(self, port, owner):
        identity = ["--cert", f"{owner}/tls.crt", "--key", f"{owner}/tls.key"] if owner else []
        return self.inside(0, "curl", "-sf", "--noproxy", "*", "--cacert", "ca.crt", *identity,
                           f"https://{self.containers[0].names[-1]}:{port}/version", status=None).returncode == 0

    def wait_for_probes(self):
        wait_for("all probes succeed", lambda: all(self.inside(number, *probe, status=None).returncode == 0
                                                   for number in range(3) for probe in self.containers[number].probes), pause=0.2)


@pytest.fixture
def deploy(sandbox):
    need_root("mount")
    installed("openssl")
    installed("curl")
    readers = {"Docker Compose": in_compose, "A StatefulSet": in_kubernetes}
    return lambda section: Deployment(sandbox, section, readers[section])


@pytest.mark.parametrize("section", ["Docker Compose", "A StatefulSet"])
def test_a_cluster_admits_only_its_own_and_renews_without_a_restart(deploy, section):
    cluster = deploy(section)
    cluster.wait_for_probes()
    assert cluster.as_client(0, "Connect") == "OK\n"
    assert cluster.answers(2379, "root") and not cluster.answers(2379, None)
    assert cluster.answers(2380, "/etc/etcd/tls") and not cluster.answers(2380, "root")

    before = cluster.presented()
    cluster.follow("Renew")
    renewed = cluster.inside(0, "openssl", "x509", "-in", "/etc/etcd/tls/tls.crt").stdout
    assert renewed in cluster.presented() and renewed not in before

    cluster.as_client(0, "Connect", then="""
        etcdctl user add root --no-password; etcdctl user grant-role root root; etcdctl auth enable; etcdctl put as root""")
    cluster.wait_for_probes()
    for member in cluster.members:
        assert not member.records("unrecognized environment variable") and not member.records("blocked access")


@pytest.mark.parametrize("section", ["Docker Compose", "A StatefulSet"])
def test_backups_reach_their_volume_and_a_member_without_data_rejoins(sandbox, deploy, section):
    cluster = deploy(section)
    cluster.as_client(0, "Connect")
    wait_for("a backup", lambda: list(sandbox.folder.glob("backups*/etcd-*.db")), pause=0.2)

    lost = cluster.containers[2]
    cluster.members[2].stop()
    shutil.rmtree(sandbox.path(lost.mounts["/var/lib/etcd"]) / "data")
    lost.command = [word.replace("state=new", "state=existing") for word in lost.command]
    lost.env = {name: "existing" if value == "new" else value for name, value in lost.env.items()}
    cluster.members[2] = cluster.start(2)
    cluster.members[2].wait_for_log("ready to serve client requests")

    cluster.wait_for_probes()
    assert cluster.inside(2, "etcdctl", "get", "greeting").stdout == "greeting\nhello\n"

    wait_for("diagnose sees all members", lambda: "may fail: 1" in cluster.inside(0, "etcdctl", "diagnose", status=None).stdout)


def run_pods(cluster, commands, **variables):
    """Runs the pods that the commands give to `kubectl create`, and returns their output."""
    created = run("bash", "-ec", 'kubectl() { [ $1 != create ] || { echo ---; cat; }; }\n' + commands, cwd=SOURCE / "packaging/kubernetes",
                  env=environment(NAMESPACE=NAMESPACE, **variables)).stdout
    output = ""
    for one in yaml.safe_load_all(created):
        [container], volumes = one["spec"]["containers"], {volume["name"]: folder_of(volume, "restore") for volume in one["spec"]["volumes"]}
        process = cluster.start(0, Container([], container["command"], {each["name"]: each["value"] for each in container["env"]},
                                             {mount["mountPath"]: volumes[mount["name"]] for mount in container["volumeMounts"]}, []))
        assert process.ended() == 0, process.log()
        output += process.log()
    return output


def test_the_statefulset_is_restored_by_the_manual(deploy):
    def wait_until_archived(revision):
        wait_for("all archives have it", lambda: all(f" to {revision} can be" in cluster.inside(
            number, "etcdutl", "snapshot", "verify", "/var/backups/etcd", status=None).stdout for number in range(3)), pause=0.2)

    cluster = deploy("A StatefulSet")
    cluster.as_client(0, "Connect")
    wait_until_archived(2)
    when = f"{time.time():.3f}"
    cluster.inside(0, "etcdctl", "del", "greeting")
    wait_until_archived(3)

    look, first, others = indented_blocks("doc/restore.md", "With the StatefulSet")
    assert ": 1 keys" in cluster.inside(0, "env", f"WHEN={when}", "sh", "-c", look.partition(" -- ")[2]).stdout
    for member in cluster.members:
        member.stop()
    plan = re.search(r"--plan (\S+)", run_pods(cluster, first, WHEN=when))[1]
    assert run_pods(cluster, f"{{\n{first}}} >/dev/null\n{others}", PLAN=plan).count("Restored") == 2

    cluster.members = [cluster.start(number) for number in range(3)]
    for number, member in enumerate(cluster.members):
        member.wait_for_log("ready to serve client requests")
        assert cluster.inside(number, "etcdctl", "get", "greeting").stdout == "greeting\nhello\n"


@pytest.mark.quick
def test_the_tools_have_scratch_space_beside_a_read_only_root():
    assert all(container.env["TMPDIR"] in container.mounts for container in (*in_compose(), *in_kubernetes()))


def test_a_pod_without_a_quorum_is_alive_but_not_ready_and_reports_its_certificates(deploy):
    cluster = deploy("A StatefulSet")
    _, liveness, readiness = cluster.containers[0].probes
    cluster.members[1].kill()
    cluster.members[2].kill()
    cluster.inside(0, *readiness, status=CURL_HTTP_ERROR)
    cluster.inside(0, *liveness)

    metrics = cluster.inside(0, "curl", "-sf", "http://127.0.0.1:2381/metrics").stdout
    assert set(re.findall(r'^etcd_server_certificate_days_left\{file=".*/(.*)"', metrics, re.M)) == {"ca.crt", "tls.crt"}


@pytest.mark.quick
@pytest.mark.parametrize("file", ["compose/compose.yaml", "kubernetes/statefulset.yaml", "kubernetes/restore.yaml"])
def test_the_image_is_of_this_release(file):
    version = re.search(r"AC_INIT\(\[cetcd\], \[(.+?)\]", (SOURCE / "configure.ac").read_text())[1]
    assert re.findall(r"image: .*cetcd:([\d.]+)", (SOURCE / "packaging" / file).read_text()) == [version]
