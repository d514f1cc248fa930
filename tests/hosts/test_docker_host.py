"""The images and the compose file under real Docker."""
import json
import re

import pytest
from container_images import ETCD, NONROOT, OURS, USER_1001
from guest import certificate_guide, indented_commands
from harness.programs import SOURCE

pytestmark = pytest.mark.soak

CTL = "etcdctl --endpoints=127.0.0.1:2379 --dial-timeout=120s --command-timeout=120s"
LOCKED_DOWN = "--cap-drop=ALL --read-only --security-opt=no-new-privileges"
VOLUME = "-v data:/var/lib/etcd"
# For each way to run etcd's image: a command that prepares the folder /data, Docker's options, and the container's command.
SETUPS = {
    "compose": ("", "-v data:/etcd-data", "etcd --data-dir=/etcd-data"),
    "kubespray": ("chown 998 /data; chmod 700 /data", "-v /data:/var/lib/etcd -v /etc/ssl/certs:/etc/ssl/certs:ro "
                  "-e ETCD_DATA_DIR=/var/lib/etcd", "/usr/local/bin/etcd"),
    "root-without-capabilities": ("", f"{VOLUME} {LOCKED_DOWN}", ""),
    "operator-with-fsgroup": ("chgrp 2000 /data; chmod 2770 /data", f"-v /data:/var/run/etcd --user=1000 --group-add=2000 {LOCKED_DOWN}",
                              "/usr/local/bin/etcd --data-dir=/var/run/etcd/data"),
}


@pytest.fixture(scope="module")
def docker_host(container_host):
    container_host.run("systemctl start docker && dd if=/share/images.tar bs=4M | docker load")
    logs = "docker ps -aq | xargs -rn1 docker logs"
    container_host.evidence = ["docker ps -a", f"{logs} 2>&1 | grep -w fatal", f"{logs} --tail=15"]
    return container_host


@pytest.fixture
def docker(docker_host):
    docker_host.run("mkdir /data")
    yield docker_host
    docker_host.run("docker ps -aq | xargs -r docker rm -f; docker volume prune -f; rm -rf /data")


def serve_once(docker, image, options, command=""):
    """Runs a member, adds a write and stops it. Returns the member's user, and the number of writes in its data."""
    user, written, status = docker.run(f"""docker run -d --name=member --network=host {options} {image} {command} >&2
        {CTL} put key value >&2
        {CTL} defrag >&2
        ps -o uid= -C etcd
        {CTL} get key -w json
        docker stop --time=120 member >&2
        docker wait member
        docker rm member >&2""").splitlines()
    assert status == "0" or image == ETCD
    return int(user), json.loads(written)["kvs"][0]["version"]


@pytest.mark.parametrize("setup", SETUPS)
def test_only_the_image_changes_on_the_way_from_etcd_and_back(docker, setup):
    prepare, options, command = SETUPS[setup]
    docker.run(prepare)
    user, _ = serve_once(docker, ETCD, options, command)
    assert serve_once(docker, OURS, options, command) == (user, 2)
    assert serve_once(docker, ETCD, options, command) == (user, 3)


@pytest.mark.parametrize("image, option, user", [(OURS, "", 0), (OURS, "--user=nonroot", 65532), (USER_1001, "", 1001)])
def test_a_new_volume_needs_no_capabilities(docker, image, option, user):
    assert serve_once(docker, image, f"{VOLUME} {LOCKED_DOWN} {option}") == (user, 1)


def test_the_default_image_runs_on_a_volume_of_user_65532_and_chown_leads_back(docker):
    assert serve_once(docker, NONROOT, f"{VOLUME} {LOCKED_DOWN}") == (65532, 1)
    assert serve_once(docker, OURS, f"{VOLUME} {LOCKED_DOWN} --user=65532") == (65532, 2)
    assert serve_once(docker, OURS, VOLUME) == (0, 3)

    docker.run(f"docker run --rm --network=none {VOLUME} {OURS} chown -R 65532:65532 /var/lib/etcd")
    assert serve_once(docker, NONROOT, f"{VOLUME} {LOCKED_DOWN}") == (65532, 4)


def test_the_image_has_the_files_and_ports_of_etcds(docker):
    config = json.loads(docker.run(f"docker inspect {OURS}"))[0]["Config"]
    assert set(config["ExposedPorts"]) == {"2379/tcp", "2380/tcp"}
    assert not config["Entrypoint"] and not config["Volumes"]
    docker.run(f"""docker run --rm --network=none --user=nobody {OURS} sh -ec '
        touch /tmp/file
        test -d /var/etcd
        grep -q CERTIFICATE /etc/ssl/certs/ca-certificates.crt
        grep "^hosts: *files dns" /etc/nsswitch.conf
        etcdctl version
        etcdutl version'""")


def client_of(*members):
    endpoints = ",".join(f"https://127.0.0.1:2379{member}" for member in members)
    return (f"env -C certificates/root etcdctl --cacert=ca.crt --cert=tls.crt --key=tls.key --endpoints={endpoints} "
            "--dial-timeout=30s --command-timeout=30s")


def test_the_compose_file_survives_the_loss_of_a_member_and_of_its_volume_and_can_be_restored(docker):
    docker.write("compose.yaml", (SOURCE / "packaging/compose/compose.yaml").read_text())
    docker.run(certificate_guide("Docker Compose"))
    docker.run("chown -R 1000:1000 certificates")  # as if an ordinary user had made them
    start, diagnose = indented_commands("doc/deploy.md", "Docker Compose").splitlines()
    docker.run(start)
    docker.until(f"{diagnose} | grep '^HEALTHY .* may fail: 1'")
    docker.until(f"{client_of(1)} put key first")
    assert docker.attempt("curl -sf --cacert certificates/ca.crt https://127.0.0.1:23791/version").returncode in (55, 56)
    docker.until("find backups -name '*.db' | grep .")

    # As deploy.md advises. This restarts all members, so it must not wait until a volume is lost: a member without data
    # exits if no other one is listening yet, as in etcd, and that fails `up --wait`.
    docker.run(f"sed -i 's/CLUSTER_STATE: new/CLUSTER_STATE: existing/' compose.yaml\n{start}")

    # Docker restarts a member that crashes.
    docker.run("kill -9 $(docker inspect -f '{{.State.Pid}}' etcd-etcd-1-1)")
    docker.until(f"{client_of(2, 3)} put key second")
    assert docker.until(f"{client_of(1)} get key") == "key\nsecond"

    docker.run("docker compose rm --stop --force etcd-2 && docker volume rm etcd_data-2")
    docker.until(f"{client_of(1, 3)} put key third")
    docker.run(start)
    assert docker.until(f"{client_of(2)} get key") == "key\nthird"

    # The member that has rejoined counts for the quorum again.
    docker.until("test ! -e /var/lib/docker/volumes/etcd_data-2/_data/data/member/fenced")
    docker.run("docker compose stop etcd-3")
    docker.until(f"{client_of(2)} put key fourth")

    when = docker.run("date +@%s.%N")
    docker.until(f"{client_of(2)} del key")
    stop, first, *others = indented_commands("doc/restore.md", "With containers").splitlines()
    plan = re.search(r"--plan (\S+)", docker.run(f"WHEN={when}\n{stop}\n{first}"))[1]
    docker.run("\n".join([f"PLAN={plan}", *others]))
    assert docker.until(f"{client_of(3)} get key") == "key\nfourth"
