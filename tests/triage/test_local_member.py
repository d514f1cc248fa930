"""Without endpoints the tools find the member on this host, or take a context.

Most hosts here are folders (hosts.py) that describe one real member. What may touch the default endpoint runs in a network
of its own."""
import json
import os
import random
import shlex
import shutil
import socket
import tarfile
import time
from pathlib import Path

import pytest
from harness.certificates import Authority, Certificates
from harness.options import each_seed, scale
from harness.programs import ETCD35, OURS, installed, run
from harness.sandbox import Sandbox
from harness.terminal import ENTER, ESCAPE, TAB, UP, like
from harness.waiting import wait_for
from hosts import Host, as_flags, as_variables, as_yaml


@pytest.fixture(scope="module")
def secure():
    """A member that wants client certificates. Its own is not good for that."""
    with Sandbox(in_memory=True) as made:
        pki = Certificates(made.path("pki"))
        pki.server = pki.authority.issue("server", names="IP:127.0.0.1", usage=["extendedKeyUsage=serverAuth"])
        member = made.member(security=pki.security(mutual=True)).start()
        member.expired = pki.authority.issue("old", start="200101000000Z", end="210101000000Z")
        member.foreign = Authority(made.path("other"), "other").issue("foreign")
        yield member


@pytest.fixture
def host():
    with Sandbox() as on_disk:  # it has a program, and /dev/shm may forbid those
        yield Host(on_disk.path("host"))


def install(host, member, folder, client="client", inside=None):
    """Puts the certificates into a folder of the host, and returns the member's settings."""
    host.put_pair(member.security.authority, f"{folder}/ca.crt")
    host.put_pair(member.security.server, f"{folder}/server.crt", f"{folder}/server.key")
    host.put_pair(member.security.client, f"{folder}/{client}.crt", f"{folder}/{client}.key")
    inside = inside or folder
    return {"name": "node-1", "data-dir": "/var/lib/etcd", "listen-client-urls": member.endpoint, "client-cert-auth": "true",
            "advertise-client-urls": f"https://192.0.2.1:{member.port}", "cert-file": f"{inside}/server.crt",
            "key-file": f"{inside}/server.key", "trusted-ca-file": f"{inside}/ca.crt"}


def assert_is_found(host, member, certificate):
    done = host.ctl("--local", "member", "list")
    assert member.peer_url in done.stdout
    assert done.stderr.startswith(f"Using local member node-1 at {member.endpoint} with {host.root}{certificate} (from ")
    assert done.stderr.count("\n") == 1


# ---- Layouts ----

@pytest.mark.quick
def test_kubeadm(host, secure):
    pki = "/etc/kubernetes/pki/etcd"
    settings = install(host, secure, pki, "healthcheck-client")
    settings["listen-client-urls"] = f"https://192.0.2.1:{secure.port},{secure.endpoint}"
    host.manifest("/etc/kubernetes/manifests/etcd.yaml", {"command": ["etcd", *as_flags(settings)]}, {pki: pki})
    assert_is_found(host, secure, f"{pki}/healthcheck-client.crt")


@pytest.mark.parametrize("product", ["k3s", "rke2"])
def test_rancher_with_a_data_directory_of_its_own(host, secure, product):
    host.write(f"/etc/rancher/{product}/config.yaml", "data-dir: /data/r\n")
    config, settings = "/data/r/server/db/etcd/config", install(host, secure, "/data/r/server/tls/etcd")
    host.write(config, as_yaml(settings))
    if product == "rke2":
        files = [config, settings["cert-file"], settings["key-file"], settings["trusted-ca-file"]]
        host.manifest("/data/r/agent/pod-manifests/etcd.yaml", {"command": ["etcd"], "args": [f"--config-file={config}"]},
                      {file: file for file in files})
    assert_is_found(host, secure, "/data/r/server/tls/etcd/client.crt")


@pytest.mark.parametrize("start, line_end", [
    ("/usr/bin/docker run --env-file /opt/env -v /pki:/pki etcd:v3.5.16", "\n"),
    ("/usr/bin/podman run --no-hosts --env-file=/opt/env --oom-score-adj -900 --mount type=bind,src=/pki,target=/pki etcd:v3.5.16", "\n"),
    ("/bin/sh -c 'set -a; . /opt/env; exec etcd --name $ETCD_NAME'", "\n"),
    ("/usr/bin/etcd\nEnvironmentFile=/opt/env", "\r")], ids=["docker", "podman", "shell", "cr"])
def test_an_environment_file_counts_whoever_reads_it(host, secure, start, line_end):
    host.write("/opt/env", line_end.join(["# the member", *as_variables(install(host, secure, "/pki"))]))
    host.write("/etc/systemd/system/etcd.service", f"[Service]\nExecStart={start}\n")
    assert_is_found(host, secure, "/pki/client.crt")


def describe_somehow(draw, host, member):
    """Returns the folder of the certificates on the host."""
    def saved(text):
        return draw.choice(["", "\ufeff"]) + text.replace("\n", draw.choice(["\n", "\r\n", " \n\n# note\n"]))

    def assignments(items):
        quotes = (draw.choice("\"'" if " " in item else ['"', "'", ""]) for item in items)
        return "".join(f"{item.replace('=', '=' + quote, 1)}{quote}\n" for item, quote in zip(items, quotes, strict=True))

    def unit(lines, name="etcd.service", place="/etc/systemd/system"):
        host.write(f"{place}/{name}", saved(f"[Unit]\nDescription=x\n[Service]\n{lines}\n"))

    kind = draw.choice(["process", "container", "pod", "pod-script", "debian", "redhat", "drop-in", "template", "docker", "yaml", "own"])
    folder = draw.choice(["/etc/etcd/pki", "/srv/my certs"])
    inside = "/certs" if kind in ("container", "pod", "pod-script", "docker") else folder
    settings = install(host, member, folder, inside=inside)
    settings["listen-client-urls"] = draw.choice(["https://0.0.0.0:{0}", "https://localhost:{0}", "https://[::]:{0}",
                                                  "https://192.0.2.1:{0},https://127.0.0.1:{0}"]).format(member.port)
    names = draw.sample(sorted(settings), draw.randrange(len(settings) + 1))
    variables = as_variables({name: settings[name] for name in settings if name not in names})
    flags = [word for name in names for word in draw.choice([[f"--{name}={settings[name]}"], [f"-{name}={settings[name]}"],
                                                             [f"--{name}", *[settings[name]] * (name != "client-cert-auth")]])]
    line = shlex.join(flags)
    pod = {"env": [dict(zip(("name", "value"), item.split("=", 1), strict=True)) for item in variables]}
    host.process(7, ["etcd", "grpc-proxy", "start", "--cert-file=/elsewhere"])
    unit("ExecStart=/usr/bin/etcdctl snapshot save /backup/etcd", "etcd-backup.service")
    host.write("/etc/default/etcd", saved(assignments(variables)) if kind in ("debian", "redhat", "drop-in") else "")
    if kind in ("process", "container"):
        host.process(812, ["/usr/local/bin/etcd", *flags], variables, mounts={inside: folder} if kind == "container" else None)
    elif kind.startswith("pod"):
        command = ["etcd", *flags] if kind == "pod" else ["/bin/sh", "-c", f"set -e\nmkdir -p /x && exec etcd {line} 2>&1"]
        host.manifest("/etc/kubernetes/manifests/etcd.yaml", {"command": command, **pod}, {"/": "/nowhere", inside: folder})
    elif kind == "debian":
        unit("Environment=DAEMON_ARGS=\nEnvironment=ETCD_NAME=%H\nEnvironmentFile=-/etc/default/%p\nEnvironmentFile=-/etc/more\n"
             "ExecStart=/usr/bin/etcd $DAEMON_ARGS", place="/lib/systemd/system")
        host.write("/etc/more", f'DAEMON_ARGS="{line}"\n')
    elif kind == "redhat":
        unit(f'EnvironmentFile=/etc/default/etcd\nExecStart=/bin/bash -c "GOMAXPROCS=$(nproc) /usr/bin/etcd {line}"')
    elif kind == "drop-in":
        unit("ExecStart=/usr/bin/etcd --name=wrong", place="/usr/lib/systemd/system")
        unit("ExecStart=\nExecStart=/usr/bin/etcd --name=earlier", "etcd.service.d/10-a.conf")
        unit(f"EnvironmentFile=/etc/default/etcd\nExecStart=\nExecStart=/usr/bin/etcd {line}", "etcd.service.d/20-b.conf", "/run/systemd/system")
    elif kind == "template":
        unit("ExecStart=/usr/bin/etcd --config-file /opt/%i.yml", "etcd@.service")
        host.path("/etc/systemd/system/multi-user.target.wants/etcd@main.service").symlink_to("../etcd@.service")
        host.write("/opt/main.yml", saved(as_yaml(settings)))
    elif kind == "docker":
        passed = "".join(f" -e '{item}'" for item in variables)
        unit(f"ExecStart=/usr/bin/docker run --rm --name etcd -v '{folder}:/certs:ro'{passed} quay.io/coreos/etcd:v3.5.16 etcd {line}")
    elif kind == "yaml":
        host.write("/etc/etcd/etcd.conf.yml", saved(as_yaml(settings)))
    else:
        continued = "".join(f" \\\n  {shlex.quote(word)}" for word in flags)
        unit(f"Environment={shlex.join(variables)}\nExecStart=/usr/bin/nice -n -5 /opt/etcd-v3.5/etcd{continued}", "store.service")
    return folder


@each_seed(1)
def test_a_member_is_found_however_it_is_described(sandbox, secure, seed):
    for number in range(scale(24, in_soak=400)):
        host = Host(sandbox.path(f"host-{seed}-{number}"))
        folder = describe_somehow(random.Random(f"{seed}-{number}"), host, secure)
        assert_is_found(host, secure, f"{folder}/client.crt")


# ---- Only what belongs to it ----

def test_only_a_certificate_is_taken_that_is_made_for_this_and_that_the_member_accepts(host, secure):
    host.process(812, ["etcd", *as_flags(install(host, secure, "/pki", "alice"))])
    host.put_pair(secure.foreign, "/pki/healthcheck-client.crt", "/pki/healthcheck-client.key")
    assert "wants a client certificate: give --cert and --key" in host.ctl("--local", "get", "k", status=2).stderr
    host.put_pair(secure.expired, "/pki/client.crt", "/pki/client.key")
    host.put_pair(secure.security.client, "/pki/etcd-client.crt", "/pki/etcd-client.key")
    assert_is_found(host, secure, "/pki/etcd-client.crt")


def test_an_address_of_another_host_is_never_taken(host, secure):
    settings = install(host, secure, "/pki") | {"listen-client-urls": f"https://192.0.2.1:{secure.port}"}
    host.write("/etc/etcd/etcd.yml", as_yaml(settings))
    assert "listens at no address of this host" in host.ctl("--local", "get", "k", status=2).stderr


def test_the_loopback_of_a_container_is_not_ours(host, secure):
    host.process(812, ["etcd", *as_flags(install(host, secure, "/pki"))])
    host.path("/proc/812/ns/net").symlink_to("net:[1]")
    assert "has a network of its own: run this after nsenter -n -t 812" in host.ctl("--local", "get", "k", status=2).stderr


def test_a_process_gets_no_key_used_that_its_user_could_not_read(host, secure):
    host.process(812, ["etcd", *as_flags(install(host, secure, "/pki"))], user=os.getuid() + 4242)
    assert "wants a client certificate" in host.ctl("--local", "get", "k", status=2).stderr


def test_of_several_clusters_none_is_guessed(host):
    for pid, name in (812, "main"), (813, "events"):
        host.process(pid, ["etcd", f"--name={name}", f"--listen-client-urls=http://127.0.0.1:{pid}"])
    said = host.ctl("--local", "get", "k", status=2).stderr
    assert "several members run on this host; choose with --endpoints" in said
    assert "events at http://127.0.0.1:813" in said


def test_a_unit_that_nobody_uses_is_not_blamed_while_members_run(sandbox, host):
    set_up(host, "127.0.0.1:2379")
    for pid, name in (812, "main"), (813, "events"):
        host.process(pid, ["etcd", f"--name={name}", f"--listen-client-urls=http://127.0.0.1:{pid}"])
    report = json.loads(in_own_host(sandbox, f"HOST_ROOT={host.root} etcdtop --once -d 200ms -o json || true").stdout)
    assert report["findings"][0]["text"].startswith("several members run on this host")
    assert "the report lists the members" in report["findings"][0].values()


def test_a_manifest_with_a_mistake_is_named(host):
    host.write("/etc/kubernetes/manifests/etcd.yaml", "spec:\n  containers:\n\t- name: etcd\n")
    said = host.ctl("--local", "get", "k", status=2).stderr
    assert "manifests/etcd.yaml is not valid" in said
    assert "line 3" in said


UNIT, CONFIG = "/etc/systemd/system/etcd.service", "/etc/etcd/etcd.yml"
WITH_CONFIG, BROKEN_YAML = f"[Service]\nExecStart=/usr/bin/etcd --config-file {CONFIG}\n", "name: a\n\tdata-dir: /a\n"


@pytest.mark.parametrize(("files", "says"), [
    ({UNIT: "[Service]\nEnvironmentFile=/opt/env\nExecStart=/usr/bin/etcd\n"}, "/opt/env is missing"),
    ({UNIT: WITH_CONFIG}, f"{CONFIG} is missing"),
    ({UNIT: WITH_CONFIG, CONFIG: BROKEN_YAML}, f"{CONFIG} is not valid: line 2"),
    ({UNIT: WITH_CONFIG, CONFIG: "ETCD_NAME=a\n"}, f"{CONFIG} is not valid"),
    ({CONFIG: BROKEN_YAML}, f"{CONFIG} is not valid: line 2")], ids=["environment", "missing", "invalid", "no-yaml", "alone"])
def test_broken_settings_are_named_without_a_journal(sandbox, host, files, says):
    for path, text in files.items():
        host.write(path, text)
    text = bare_report(sandbox, f"export HOST_ROOT={host.root}")["findings"][0]["text"]
    assert text.startswith("the member is down on this host")
    assert says in text
    assert says in in_own_host(sandbox, f"HOST_ROOT={host.root} etcdctl --local get k || true").stderr


@pytest.mark.parametrize(("files", "is_blamed"), [(["/gone"], True), (["-/gone"], False), (["/gone", ""], False), (["/opt/*"], False)])
def test_only_a_file_that_the_member_needs_is_blamed(sandbox, host, files, is_blamed):
    address = f"127.0.0.1:{sandbox.port()}"
    set_up(host, address)
    host.write(CONFIG, BROKEN_YAML)
    host.write("/opt/env", "")
    host.write(f"{UNIT}.d/a.conf", "[Service]\n" + "".join(f"EnvironmentFile={file}\n" for file in files))
    why = f"the EnvironmentFile {host.root}/gone is missing" if is_blamed else "no process is running"
    assert first_finding(host, address)["text"] == f"node-1 is down on this host: {why}"


def test_an_empty_manifest_is_named(host):
    host.write("/etc/kubernetes/manifests/etcd.yaml", "")
    assert "manifests/etcd.yaml is empty" in host.ctl("--local", "get", "k", status=2).stderr


def test_a_pod_whose_port_another_member_has_is_mentioned(sandbox, host):
    host.manifest("/etc/kubernetes/manifests/store.yaml", {"command": ["etcd", "--name=cp1", "--listen-client-urls=https://127.0.0.1:2379"]}, {})
    host.process(812, ["etcd"])
    assert "it has the port of cp1, which is down" in in_own_host(sandbox, f"HOST_ROOT={host.root} etcdtop --once || true").stderr


def test_a_key_that_needs_sudo_is_named(sandbox, host, secure):
    host.process(812, ["etcd", *as_flags(install(host, secure, "/pki"))])
    host.path("/pki/client.key").chmod(0)
    without_privileges = ["setpriv", "--bounding-set=-all"] if os.getuid() == 0 else []
    done = run(*without_privileges, OURS.etcdctl, "--local", "get", "k", env=host.env, status=2)
    assert f"needs sudo to read {host.root}/pki/client.key" in done.stderr


# ---- A real host ----

def in_own_host(sandbox, script):
    """Runs the script with a network, mounts and processes of its own."""
    command = ["unshare", "-nmpf", "--mount-proc", "--kill-child", "bash", "-ec"]
    if run(*command, "true", status=None).returncode != 0:
        pytest.skip("namespaces need root")
    return run(*command, f"ip link set lo up; cd {sandbox.folder}; {script}",
               env={"HOST_ROOT": "", "PATH": f"{Path(OURS.etcd).parent}:{os.environ['PATH']}"})


def test_bare_tools_find_a_running_member_in_a_container(sandbox, host, secure):
    settings = install(host, secure, "/pki", inside=f"{sandbox.folder}/inside")
    settings |= {"data-dir": "data", "listen-client-urls": "https://127.0.0.1:2379", "advertise-client-urls": "https://127.0.0.1:2379"}
    done = in_own_host(sandbox, f"""
        mkdir inside
        unshare -m sh -c 'mount --bind {host.root}/pki inside; exec etcd {" ".join(as_flags(settings))}' 2>log &
        until etcdctl --local endpoint health 2>/dev/null; do kill -0 $!; sleep 0.1; done >/dev/null
        etcdtop --once -d 200ms -o json > once.json || true
        etcdctl bundle b.tar.gz
        etcdctl get k --command-timeout 200ms --dial-timeout 200ms 2>/dev/null || echo one-shot commands do not look
        etcdtop --endpoints 127.0.0.1:2379 --once > plain.txt || true""")
    assert done.stderr.count(f"Using local member node-1 at https://127.0.0.1:2379 with {host.root}/pki/client.crt (from process") == 2
    assert json.loads(sandbox.path("once.json").read_text())["members_up"] == 1
    assert "one-shot commands do not look" in done.stdout
    assert "wants TLS and a client certificate" in sandbox.path("plain.txt").read_text()
    with tarfile.open(sandbox.path("b.tar.gz")) as bundle:
        assert b"ready to serve client requests" in bundle.extractfile("etcd-bundle/host/node-1/log.txt").read()


def bare_report(sandbox, script):
    """What a bare etcdtop says after the script, in which `serves FILE` waits for the member that logs there."""
    done = in_own_host(sandbox, f"""
        serves() {{ until grep -q "ready to serve" $1; do kill -0 $!; sleep 0.1; done 2>/dev/null; }}
        {script}
        cd /; etcdtop --once -d 200ms -o json || true""")
    return json.loads(done.stdout)


def assert_all_are_reached(report, *names):
    assert [(member["name"], member["up"]) for member in report["members"]] == [(name, True) for name in names]
    assert "client-url-wrong" not in [finding["id"] for finding in report["findings"]]


def test_sockets_in_the_working_directory_of_members_are_found(sandbox):
    """The second member lists the cluster in another order."""
    assert_all_are_reached(bare_report(sandbox, """
        a=a=http://localhost:1 b=b=http://localhost:2
        start() { etcd --name $1 --listen-client-urls unix://$1:7 --advertise-client-urls unix://$1:7 --initial-cluster $3 \\
            --listen-peer-urls http://localhost:$2 --initial-advertise-peer-urls http://localhost:$2 2>$1.log & }
        start a 1 $a,$b; start b 2 $b,$a; serves a.log; serves b.log"""), "a", "b")


def test_a_renamed_program_with_automatic_certificates_on_all_addresses_is_found(sandbox):
    assert_all_are_reached(bare_report(sandbox, """
        ln -s $(command -v etcd) etcd-new
        ./etcd-new --auto-tls --listen-client-urls https://0.0.0.0:2379 --advertise-client-urls https://0.0.0.0:2379 2>log &
        serves log"""), "default")


def test_a_stopped_process_is_named(sandbox):
    finding = bare_report(sandbox, "setsid etcd 2>log & serves log; kill -STOP $!; echo $! > pid")["findings"][0]
    assert finding["advice"].endswith(f"kill -CONT {sandbox.path('pid').read_text().strip()}")


# A port for gRPC alone tells nothing while its member waits, so the log must, as with etcd or with authentication.
MUTE = "--listen-client-http-urls=unix://pages:0"  # a relative path, which the tools do not follow


def test_a_member_that_waits_for_the_others_is_told_from_one_that_hangs(sandbox):
    report = bare_report(sandbox, f"""
        etcd {MUTE} --initial-cluster default=http://localhost:2380,b=http://localhost:1 --log-outputs stdout >log &
        until grep -q "new election" log; do kill -0 $!; sleep 0.1; done""")
    assert report["findings"][0]["code"] in ("local-member.waits", "local-member.hindered")
    assert report["members"][0]["state"] == "waits"


def test_a_member_that_waits_is_told_why(sandbox):
    finding = bare_report(sandbox, f"""
        all=default=http://localhost:2380,b=http://localhost:1
        etcd {MUTE} --initial-cluster $all 2>log &
        etcd --initial-cluster $all --initial-cluster-token other --name b --listen-peer-urls http://localhost:1 \\
            --initial-advertise-peer-urls http://localhost:1 --listen-client-urls http://localhost:2 \\
            --advertise-client-urls http://localhost:2 2>b.log &
        until grep -q "new election" log && grep -q "ID mismatch" log; do kill -0 $!; sleep 0.1; done""")["findings"][0]
    assert finding["sign"] == "PEER_FOREIGN"


@pytest.mark.parametrize(("start", "end", "says"), [("200101000000Z", "210101000000Z", "PEER_EXPIRED"),
                                                    ("480101000000Z", "490101000000Z", "PEER_NOT_YET_VALID")])
def test_a_member_that_waits_names_the_dates_of_peer_certificates(sandbox, start, end, says):
    authority = Authority(sandbox.path("ca"), "authority")
    pair = authority.issue("peer", names="IP:127.0.0.1", start=start, end=end)
    finding = bare_report(sandbox, f"""
        start() {{ etcd $4 --name $1 --initial-cluster a=https://127.0.0.1:1,b=https://127.0.0.1:2 \\
            --listen-peer-urls https://127.0.0.1:$2 --initial-advertise-peer-urls https://127.0.0.1:$2 \\
            --listen-client-urls http://127.0.0.1:$3 --advertise-client-urls http://127.0.0.1:$3 \\
            --peer-cert-file {pair.certificate} --peer-key-file {pair.key} --peer-trusted-ca-file {authority.certificate} 2>$1.log & }}
        start b 2 3; start a 1 2379 {MUTE}
        until grep -q "prober.*has expired" a.log; do kill -0 $!; sleep 0.1; done""")["findings"][0]
    assert finding["sign"] == says


def test_a_member_that_waits_passes_on_why_another_does_not_start(sandbox):
    finding = bare_report(sandbox, f"""
        all=default=http://localhost:2380,b=http://localhost:1
        etcd {MUTE} --initial-cluster $all 2>log &
        until grep -q "new election" log; do kill -0 $!; sleep 0.1; done
        until grep -q "another member has stopped" log; do  # it waits only a moment to be heard
            etcd --initial-cluster $all --name b --listen-peer-urls http://localhost:1 \\
                --initial-advertise-peer-urls http://localhost:1 --listen-client-urls http://localhost:2380 \\
                --advertise-client-urls http://localhost:2 2>b.log || sleep 0.1
        done""")["findings"][0]
    assert finding["code"] == "local-member.peer-ended"
    assert "address already in use" in finding["cause"]


@pytest.mark.soak
def test_a_member_behind_a_firewall_is_not_said_to_hang(sandbox):
    rules = "add table ip t; add chain ip t i { type filter hook input priority 0; }; add rule ip t i tcp dport 2379 drop"
    finding = bare_report(sandbox, f"etcd 2>log & serves log; {installed('nft')} '{rules}'")["findings"][0]
    assert finding["code"] == "local-member.away"


def test_a_paused_container_is_named(sandbox):
    host, member = Host(sandbox.path("paused")), sandbox.member().start()
    host.process(4711, ["etcd", f"--listen-client-urls={member.endpoint}", f"--advertise-client-urls={member.endpoint}"])
    host.write("/proc/4711/wchan", "do_freezer_trap")
    member.freeze()
    assert "its process 4711 is frozen" in host.ctl("--endpoints", member.endpoint, "diagnose", status=1).stdout


def test_the_hosts_guess_gives_way_to_what_other_members_see(sandbox):
    host, cluster = Host(sandbox.path("guess")), sandbox.cluster(3).start()
    victim = cluster.followers()[0]
    host.process(4711, ["etcd", f"--listen-client-urls={victim.endpoint}", f"--advertise-client-urls={victim.endpoint}"])
    victim.freeze()
    wait_for("their word", lambda: "[member-hangs" in host.ctl("--endpoints", cluster.endpoints, "diagnose", status=1).stdout)
    victim.thaw()


def test_a_second_process_on_a_data_directory_is_named(sandbox):
    done = in_own_host(sandbox, """
        etcd 2>log & echo $! > pid
        until grep -q "ready to serve" log; do kill -0 $!; sleep 0.1; done 2>/dev/null
        etcd --listen-client-urls http://127.0.0.1:1 --advertise-client-urls http://127.0.0.1:1 \\
            --listen-peer-urls http://127.0.0.1:2 2>second.log &
        until grep -q "starting an etcd server" second.log; do kill -0 $!; sleep 0.1; done 2>/dev/null
        etcdtop --once -d 200ms -o json --endpoints=127.0.0.1:1 || true""")
    assert f"process {sandbox.path('pid').read_text().strip()} (etcd) has locked" in json.loads(done.stdout)["findings"][0]["cause"]


def test_any_program_that_has_locked_the_database_is_named(sandbox):
    finding = bare_report(sandbox, """
        etcd 2>log & serves log; kill $!; wait
        mkfifo held; flock default.etcd/member/snap/db sh -c 'echo > held; exec sleep 600' & read -r < held
        etcd 2>second.log &
        until grep -q "starting an etcd server" second.log; do kill -0 $!; sleep 0.1; done 2>/dev/null""")["findings"][0]
    assert finding["cause"].endswith("(flock) has locked its database")


def test_a_member_whose_address_is_gone_is_told_so(sandbox):
    finding = bare_report(sandbox, """
        ip address add 192.0.2.1/32 dev lo
        etcd --listen-client-urls http://192.0.2.1:2379 --advertise-client-urls http://192.0.2.1:2379 2>log &
        serves log; ip address del 192.0.2.1/32 dev lo""")["findings"][0]
    assert (finding["code"], "192.0.2.1" in finding["text"]) == ("local-member.obstacle", True)


def test_a_second_process_on_a_data_directory_is_no_member_to_choose(sandbox):
    done = in_own_host(sandbox, """
        etcd --listen-client-urls http://127.0.0.1:3 --advertise-client-urls http://127.0.0.1:3 2>log &
        until grep -q "ready to serve" log; do kill -0 $!; sleep 0.1; done 2>/dev/null
        etcd --listen-client-urls http://127.0.0.1:1 --advertise-client-urls http://127.0.0.1:1 \\
            --listen-peer-urls http://127.0.0.1:2 2>second.log &
        until grep -q "starting an etcd server" second.log; do kill -0 $!; sleep 0.1; done 2>/dev/null
        echo $! > pid; etcdctl --local member list""")
    assert "at http://127.0.0.1:3" in done.stderr
    assert f"process {sandbox.path('pid').read_text().strip()} waits for the same data directory" in done.stderr


def test_twins_and_a_port_without_tls(sandbox):
    """Members that are started without peer URLs all get the same ids."""
    done = in_own_host(sandbox, """
        for n in 1 2; do
            etcd --name m$n --listen-peer-urls http://127.0.0.$n:2380 --listen-client-urls http://0.0.0.0:$n \\
                --advertise-client-urls http://127.0.0.1:$n 2>$n.log &
            until grep -q "ready to serve" $n.log; do kill -0 $!; sleep 0.1; done 2>/dev/null
        done
        for ends in 127.0.0.1:1,127.0.0.1:2 127.0.0.1:1,127.0.0.2:1 https://127.0.0.1:1; do
            # To decode the system's authorities can take a busy machine longer than etcdtop waits for an answer.
            SSL_CERT_FILE=/dev/null etcdtop --once -d 200ms -o json --endpoints=$ends || true; echo ===
        done""")
    twins, aliases, secure = (json.loads(text)["findings"] for text in done.stdout.split("===")[:3])
    assert twins[0]["id"] == "twins"
    assert "twins" not in [finding["id"] for finding in aliases]
    assert secure[0]["sign"] == "LACKS_TLS"


def test_a_plain_answer_at_the_default_endpoint_wins(sandbox, host, secure):
    host.write("/etc/etcd/etcd.yml", as_yaml(install(host, secure, "/pki")))
    done = in_own_host(sandbox, f"""
        etcd --name tunnelled 2>log &
        until etcdctl endpoint health 2>/dev/null; do kill -0 $!; sleep 0.1; done
        HOST_ROOT={host.root} etcdtop --once -d 200ms || true""")
    assert "tunnelled" in done.stdout
    assert done.stderr == ""


@pytest.mark.parametrize("release", [OURS, ETCD35], ids=["ours", "etcd"])
@pytest.mark.parametrize("mutual", [False, True])
def test_a_port_that_wants_tls_is_recognised(sandbox, host, certificates, release, mutual):
    member = sandbox.member(release=release, security=certificates.security(mutual=mutual)).start()
    assert first_finding(host, member.address)["sign"] == ("WANTS_CERTIFICATE" if mutual else "WANTS_TLS")


# ---- A member that is down ----

def stamp(ago=0):
    return time.strftime("%Y-%m-%dT%H:%M:%S.000000Z", time.gmtime(time.time() - ago))


def record(level, message, ago=0, **fields):
    return json.dumps({"level": level, "ts": stamp(ago), "msg": message, **fields})


def set_up(host, address, pod=False):
    settings = {"name": "node-1", "data-dir": "/var/lib/etcd", "listen-client-urls": f"http://{address}"}
    if pod:
        host.manifest("/etc/kubernetes/manifests/etcd.yaml", {"command": ["etcd", *as_flags(settings)]}, {"/var/lib/etcd": "/var/lib/etcd"})
    else:
        host.write("/etc/systemd/system/etcd.service", f"[Service]\nExecStart=/usr/bin/etcd {' '.join(as_flags(settings))}\n")
    host.write("/var/lib/etcd/member/snap/db", "x" * 4096)
    host.write("/var/lib/etcd/member/wal/0-0.wal", "x")


def first_finding(host, address):
    return json.loads(host.ctl("--endpoints", address, "diagnose", "-w", "json", status=1).stdout)["findings"][0]


ENDS = {
    "NO_SPACE": [record("fatal", "failed to save Raft hard state and entries", error="write 0.wal: no space left on device")],
    "DATA_DAMAGED": [f"{stamp()[:10]} {stamp()[11:19]}.1 C | etcdmain: walpb: crc mismatch"],
    "STOPPED": [record("info", "received signal; shutting down"), record("info", "closed etcd server")],
    "NO_INODES": [record("fatal", "failed", error="no space left on device: the file system of /d has no free inodes")],
    "PORT_FORBIDDEN": [record("fatal", "failed", error="listen tcp :443: bind: permission denied")],
    "WRONG_FLAGS": [record("fatal", "an earlier run", error="crc mismatch"), record("warn", "failed to verify flags")],
    "NOT_STARTED": ["etcd.service: Failed to load environment files: No such file or directory"],
    "START_TIMEOUT": ["etcd.service: start operation timed out. Terminating.",
                                                            record("info", "received signal; shutting down")],
    "CRASHED": ["etcd.service: Main process exited, code=dumped, status=11/SEGV"],
    "FAILED": ["panic: something new", "goroutine 1 [running]:"],
    "SILENT_END": [record("fatal", "an earlier run", error="no space left on device"), record("info", "Running: "),
                                record("error", "lost a peer", error="permission denied")],
}


@pytest.mark.parametrize("pod", [False, True], ids=["journal", "pod"])
def test_the_end_of_the_last_run_is_told(sandbox, host, pod):
    address = f"127.0.0.1:{sandbox.port()}"
    set_up(host, address, pod)
    for reason, lines in ENDS.items():
        frame = f"{stamp()} stderr F " if pod else f"{stamp()} node-1 etcd[812]: "
        text = "".join(f"{frame}{line}\n" for line in [record("info", "Running: "), *lines])
        if pod:
            host.write("/var/log/pods/kube-system_etcd-node-1_0a1b/etcd/3.log", text)
        else:
            host.journal(text)
        finding = first_finding(host, address)
        assert (finding["id"], finding["sign"]) == ("local-member", reason)
        assert any("database file 4.0K, 1 WAL file" in line for line in finding["evidence"])
        assert (("kubelet" if pod else "systemctl restart etcd.service") in finding["advice"]) == (reason != "DATA_DAMAGED")


@pytest.mark.parametrize(("stalls", "is_stopped", "is_told"), [
    ([(ago, "7.2s") for ago in range(90, 10, -10)], True, True), ([(20, "15s")], False, True),
    ([(20, "1.1s")], True, False), ([(3000, "15s")], True, False)], ids=["stopped", "killed", "brief", "long ago"])
def test_stalls_of_the_disk_before_the_end_are_told(sandbox, host, stalls, is_stopped, is_told):
    address = f"127.0.0.1:{sandbox.port()}"
    set_up(host, address)
    lines = [record("info", "Running: ", 4000), record("info", "ready to serve client requests", 3999),
             *(record("warn", "slow fdatasync", ago, took=took) for ago, took in stalls),
             *[record("info", "received signal; shutting down")] * is_stopped]
    host.journal("".join(f"{line}\n" for line in lines))
    finding = first_finding(host, address)
    assert (finding["id"], "disk stalled" in finding["text"]) == ("local-member", is_told)
    assert "systemctl restart" in finding["advice"]


def test_the_process_that_has_the_port_is_named(sandbox, host):
    port = sandbox.port()
    host.process(77, ["nginx"])
    host.path("/proc/77/fd/5").symlink_to("socket:[4711]")
    host.write("/proc/net/tcp", f"0: 0200007F:{port:04X} 0:0 0A 0:0 0:0 0 0 0 4710\n1: 0100007F:{port:04X} 0:0 0A 0:0 0:0 0 0 0 4711\n")

    def text():
        return first_finding(host, f"127.0.0.1:{port}")["text"]
    with socket.create_server(("127.0.0.1", port)):
        assert text() == f"no member answers at 127.0.0.1:{port}: process 77 (nginx) has that port"
        set_up(host, f"127.0.0.1:{port}")
        host.journal(record("fatal", "discovery failed", error="bind: address already in use") + "\n")
        assert text() == "node-1 is down on this host: process 77 (nginx) has its port"


def test_a_port_that_was_taken_is_looked_at_now(sandbox, host):
    address = f"127.0.0.1:{sandbox.port()}"
    set_up(host, address)
    host.journal(record("fatal", "failed", error="listen tcp 127.0.0.1:2381: bind: address already in use") + "\n")
    assert first_finding(host, address)["code"] == "local-member.port-free"
    host.process(77, ["exporter"])
    host.path("/proc/77/fd/5").symlink_to("socket:[4711]")
    host.write("/proc/net/tcp", f"1: 0100007F:{2381:04X} 0:0 0A 0:0 0:0 0 0 0 4711\n")
    assert first_finding(host, address)["text"].endswith("process 77 (exporter) has its port")


def test_a_start_that_fails_before_its_log_is_open_is_not_hidden_by_that_log(sandbox, host):
    address = f"127.0.0.1:{sandbox.port()}"
    set_up(host, address)
    host.write("/etc/systemd/system/etcd.service.d/log.conf", "[Service]\nEnvironment=ETCD_LOG_OUTPUTS=/etcd.log\n")
    host.write("/etcd.log", record("info", "received signal; shutting down", 60) + "\n")
    host.journal(f"{stamp(90)} node-1 etcd[7]: panic: older\n")
    assert first_finding(host, address)["sign"] == "STOPPED"
    host.journal(f"{stamp()} node-1 etcd[8]: flag provided but not defined: -nme\n")
    assert first_finding(host, address)["cause"].endswith("-nme")


def test_a_container_does_not_inherit_the_words_of_the_one_before(sandbox, host):
    address, folder = f"127.0.0.1:{sandbox.port()}", "/var/log/pods/kube-system_etcd-node-1_0a1b/etcd"
    set_up(host, address, pod=True)
    host.write(f"{folder}/1.log", f"{stamp()} stderr F {ENDS['NO_SPACE'][0]}\n")
    os.utime(host.path(f"{folder}/1.log"), (1, 1))
    for output, cause in ("", "not known"), (f"{stamp()} stderr F sh: NODE: not set\n", "sh: NODE: not set"):
        host.write(f"{folder}/2.log", output)
        finding = first_finding(host, address)
        assert finding["cause"].startswith(cause)
    assert "no kubelet runs" in finding["advice"]


def test_what_has_happened_since_an_orderly_stop_comes_first(sandbox, host):
    address = f"127.0.0.1:{sandbox.port()}"
    set_up(host, address)
    host.journal(record("info", "received signal; shutting down", 600) + "\n")
    host.write("/proc/stat", f"btime {int(time.time()) - 300}\n")
    assert first_finding(host, address)["code"] == "local-member.disabled"
    shutil.rmtree(host.path("/var/lib/etcd"))
    assert first_finding(host, address)["code"] == "local-member.no-data"


def test_a_member_that_is_started_again_and_again_is_told_by_its_run_before(sandbox, host):
    address = f"127.0.0.1:{sandbox.port()}"
    just_now = json.dumps({**json.loads(ENDS["NO_SPACE"][0]), "ts": stamp()})
    host.write("/log", "\n".join([just_now, record("info", "Running: "), ""]))
    host.process(812, ["etcd", f"--listen-client-urls=http://{address}", "--log-outputs=/log"])
    finding = first_finding(host, address)
    assert (finding["code"], finding["sign"]) == ("local-member.restarting", "NO_SPACE")


@pytest.mark.parametrize("url", ["http://192.0.2.1:2379", "127.0.0.1:2379"])
def test_a_member_without_an_address_to_connect_to_is_explained(sandbox, host, url):
    host.write("/etc/systemd/system/etcd.service", f"[Service]\nExecStart=/usr/bin/etcd --listen-client-urls={url}\n")
    host.journal(record("fatal", "failed", error=f"{'long ' * 90}the true cause") + "\n")
    done = in_own_host(sandbox, f"HOST_ROOT={host.root} PATH={host.root}/bin:$PATH etcdtop --once -d 200ms -o json || true")
    assert json.loads(done.stdout)["findings"][0]["cause"].endswith("the true cause")


def test_a_log_is_found_after_its_rotation_and_without_a_unit(sandbox, host):
    address = f"127.0.0.1:{sandbox.port()}"
    host.write("/etc/etcd/etcd.yml", f"listen-client-urls: http://{address}\nlog-outputs: [/etcd.log]\n")
    host.write("/etcd.log", "")
    host.write("/etcd.log.1", ENDS["NO_SPACE"][0])
    assert first_finding(host, address)["sign"] == "NO_SPACE"
    host.process(812, ["etcd", f"--listen-client-urls=http://{address}", "--name=mine"])
    host.write("/bin/journalctl", '#!/bin/sh\ncase "$*" in *_PID=812*) echo in the session;; esac\n')
    assert "last line: in the session" in first_finding(host, address)["evidence"]


def test_a_run_is_seen_behind_the_zeros_that_a_crash_has_left(sandbox, host):
    address = f"127.0.0.1:{sandbox.port()}"
    set_up(host, address)
    host.journal(record("info", "Running: ") + '\n{"level":"in' + "\0" * 4096 + ENDS["NO_SPACE"][0] + "\n")
    assert first_finding(host, address)["sign"] == "NO_SPACE"


def test_the_kernel_is_blamed_only_for_the_last_run(sandbox, host):
    address = f"127.0.0.1:{sandbox.port()}"
    set_up(host, address)
    host.write("/proc/stat", f"cpu 1\nbtime {int(time.time()) - 1000}\n")
    host.write("/dev/kmsg", "3,1,900000000,-;Memory cgroup out of memory: Killed process 812 (etcd) total-vm:9kB, anon-rss:524288kB\n"
                            "3,2,990000000,-;Out of memory: Killed process 9 (java) total-vm:9kB, anon-rss:1kB\n")
    for ago, reason in (200, "out of memory"), (50, "without logging"):
        host.journal(f"{stamp(ago)} node-1 etcd[812]: {record('info', 'Running: ', ago)}\n")
        finding = first_finding(host, address)
        assert reason in finding["text"]
        assert ("at 512M: the memory limit of its container" in finding["cause"]) == (ago == 200)


def test_a_new_member_that_does_not_start_is_quoted(sandbox, host, member):
    address = f"127.0.0.1:{sandbox.port()}"
    member.ctl("member", "add", "node-1", "--learner", f"--peer-urls=http://127.0.0.1:{sandbox.port()}")
    set_up(host, address)
    host.journal(record("fatal", "discovery failed", error="error validating peerURLs: member count is unequal") + "\n")
    assert "--initial-cluster does not match" in host.ctl("--endpoints", f"{member.address},{address}", "diagnose", status=1).stdout


def test_a_real_failure_is_explained_and_packed(sandbox, host, member):
    member.stop()
    (wal,) = member.data.glob("member/wal/*.wal")
    with open(wal, "r+b") as log:
        log.seek(40)
        log.write(b"\xff" * 8)
    set_up(host, member.address)
    host.journal(member.start_refused() + record("info", "fetching", url="https://ann:secret@example.org/x") + "\n")
    host.ctl("--endpoints", member.address, "bundle", sandbox.path("b.tar.gz"))
    with tarfile.open(sandbox.path("b.tar.gz")) as bundle:
        texts = {name: bundle.extractfile(name).read().decode() for name in bundle.getnames()}
    assert "node-1 is down on this host: its data is corrupt" in texts["etcd-bundle/report.txt"]
    assert "data-dir: " in texts["etcd-bundle/host/node-1/facts.txt"]
    assert "https://***@example.org/x" in texts["etcd-bundle/host/node-1/log.txt"]


def test_a_member_that_was_started_by_hand_is_remembered_when_it_dies(host, terminal, cluster):
    victim = cluster.followers()[0]
    host.write("/log", record("info", f"{victim.id():x} became follower") + "\n")
    host.process(812, [*map(str, victim.command()), "--log-outputs=/log"])
    host.write(f"{victim.data}/member/snap/db", "x")
    host.write(f"{victim.data}/member/wal/0-0.wal", "x")
    top = terminal(OURS.etcdtop, "--endpoints", cluster.leader().address, **host.env)
    top.settle_limit = 0.3
    top.send(":log\r").wait(f"{victim.name} became follower")
    shutil.rmtree(host.path("/proc/812"))
    victim.kill()
    top.send("2").wait(f"{victim.name} is down on this host: it died without logging an error")


def test_a_member_is_not_taken_for_another_that_advertises_the_same_url(sandbox, host):
    shared = f"--advertise-client-urls=http://localhost:{sandbox.port()}"
    cluster = sandbox.cluster(3, shared).start()
    victim, local = cluster.followers()
    host.process(812, [*map(str, local.command()), shared])
    victim.kill()
    done = host.ctl("--endpoints", ",".join(member.address for member in cluster), "diagnose", status=1)
    assert "process 812" not in done.stdout


def test_a_member_elsewhere_is_not_explained_by_this_host(sandbox, host):
    set_up(host, f"127.0.0.1:{sandbox.port()}")
    assert "this host" not in first_finding(host, f"127.0.0.1:{sandbox.port()}")["text"]


def test_the_dashboard_shows_the_log_and_records_the_explanation(sandbox, host, terminal):
    address, recording = f"127.0.0.1:{sandbox.port()}", sandbox.path("recording")
    set_up(host, address)
    slow = [record("warn", "apply request took too long", took=f"{i}ms") for i in range(30)]
    host.journal("\n".join([record("info", "Running: "), *slow, record("fatal", "stop \x1b[31m", error="no space left on device"), ""]))
    top = terminal(OURS.etcdtop, "--local", "--record", recording, width=100, **host.env)
    top.wait("local member node-1 at", "node-1 is down on this host: its disk is full")
    top.send(":log\r").wait("journalctl -u etcd.service", like("warn +30x +apply request took too long +took=29ms"), "stop ·[31m")
    top.send(UP).wait("the last of 30 since", "paused")
    top.send("/", "took=7ms", ENTER).wait(like("warn +apply request took too long +took=7ms"), absent="Running")
    top.send(ESCAPE).wait("Running")
    top.send("/", "30x", ENTER).wait("took=29ms", absent="Running")
    top.send(ESCAPE).wait("Running")
    top.send("I").wait("only warnings", absent="Running")
    top.send("F").wait("took=28ms")
    assert top.send("q", "q").ended() == 0
    replay = terminal(OURS.etcdtop, "--replay", recording)
    replay.send(">").wait("its disk is full")
    replay.send(":log\r").wait("a recording has no logs")


def test_data_inside_a_container_that_has_ended_are_not_called_lost(sandbox, host, terminal):
    host.process(812, ["etcd", f"--listen-client-urls=http://127.0.0.1:{sandbox.port()}", "--data-dir=/data", "--log-outputs=/logs/etcd"],
                 mounts={"/logs": "/logs"})
    host.write("/logs/etcd", record("info", "received signal; shutting down") + "\n")
    top = terminal(OURS.etcdtop, "--local", **host.env)
    top.wait("its process 812 runs")
    host.path("/proc/812").rename(host.path("/ended"))
    top.wait("it was told to stop")


def test_an_open_dashboard_says_that_the_member_has_moved(sandbox, host, terminal):
    set_up(host, f"127.0.0.1:{sandbox.port()}")
    top = terminal(OURS.etcdtop, "--local", width=200, **host.env)
    top.wait("node-1 is down on this host")
    address = f"127.0.0.1:{sandbox.port()}"
    set_up(host, address)
    top.wait("the address or the certificates of this host's member have changed", address)


def test_80_columns_show_the_certificate_that_was_taken(host, terminal, secure):
    host.process(812, ["etcd", *as_flags(install(host, secure, "/pki"))])
    terminal(OURS.etcdtop, "--local", **host.env).wait("local member node-1 at", "/pki/client.crt")


def test_lines_about_different_peers_are_not_folded(sandbox, host, terminal):
    set_up(host, f"127.0.0.1:{sandbox.port()}")
    lost = [record("warn", "lost a peer", **{"remote-peer-id": peer}) for peer in ["a1", "a2", "a1"]]
    dialled = [record("warn", "no answer", error=f"dial 192.0.2.{i % 2}:2380 after {i}.5s") for i in range(7)]
    host.journal("\n".join([*lost, *dialled, ""]))
    top = terminal(OURS.etcdtop, "--local", width=100, **host.env)
    top.send(":log\r").wait(like("2x +lost a peer +remote-peer-id=a1"), "remote-peer-id=a2", like(r"4x .*192\.0\.2\.0"), like(r"3x .*192\.0\.2\.1"))


# ---- Contexts ----

@pytest.fixture
def ctl(sandbox):
    def call(*words, env=None, **options):
        return run(OURS.etcdctl, *words, env={"XDG_CONFIG_HOME": str(sandbox.folder), **(env or {})}, **options)
    return call


def test_a_context_keeps_endpoints_and_certificates(sandbox, ctl, secure):
    shutil.copy(secure.security.authority.certificate, sandbox.path("ca.crt"))
    ctl("context", "set", "prod", "--endpoints", secure.endpoint, *secure.security.tool_flags()[1:])
    ctl("context", "set", "prod", "--cacert=ca.crt", cwd=sandbox.folder)
    other = {"ETCDCTL_ENDPOINTS": f"127.0.0.1:{sandbox.port()}", "ETCDCTL_USER": "ann:secret"}
    assert secure.peer_url in ctl("--context=prod", "member", "list", env=other).stdout
    assert secure.peer_url in ctl("member", "list", env={"ETCDCTL_CONTEXT": "prod"}).stdout
    assert "there is no context prd; choose from prod" in ctl("--context=prd", "get", "k", status=2).stderr
    assert "does not store a password" in ctl("context", "set", "prod", "--user=ann:secret", status=1).stderr
    ctl("context", "use", "prod")
    assert ctl("context", "list").stdout.startswith(f"* prod  --endpoints={secure.endpoint} --cacert={sandbox.folder}/ca.crt")
    done = ctl("diagnose", "-w", "json", status=None)
    assert (done.stderr, json.loads(done.stdout)["members_up"]) == ("Using context prod\n", 1)
    ctl("context", "delete", "prod")
    assert json.loads(ctl("context", "list", "-w", "json").stdout) == []


def test_the_dashboard_and_the_shell_take_the_current_context(sandbox, ctl, terminal, secure, member):
    ctl("context", "set", "prod", "--endpoints", secure.endpoint, *secure.security.tool_flags())
    ctl("context", "set", "test", "--endpoints", member.address)
    ctl("context", "use", "prod")
    shell = terminal(OURS.etcdctl, XDG_CONFIG_HOME=sandbox.folder, width=200)
    shell.wait("Using context prod", "Type a command")
    shell.send("member list --context test", ENTER).wait(member.peer_url)
    shell.send("member list", ENTER).wait(secure.peer_url)
    top = terminal(OURS.etcdtop, "--context=prod", XDG_CONFIG_HOME=sandbox.folder, ETCDCTL_CACERT="/missing", ETCDCTL_CONTEXT="test", width=200)
    top.wait("context prod", "★ leader")
    top.send(":member li", TAB, ENTER).wait(secure.peer_url)


def test_a_context_of_an_earlier_release_takes_intended_states(sandbox, ctl):
    sandbox.path("etcdctl").mkdir()
    sandbox.path("etcdctl/contexts.yaml").write_text('version: 1\ncurrent: ""\ncontexts:\n  "prod":\n    endpoints: "a:1"\n')
    ctl("context", "set", "prod", "--far-members=tokyo-1,tokyo-2", "--standby-members=spare")
    assert json.loads(ctl("context", "list", "-w", "json").stdout) == [
        {"name": "prod", "current": False, "endpoints": "a:1", "far-members": "tokyo-1,tokyo-2", "standby-members": "spare"}]


def test_the_list_warns_of_a_current_context_that_does_not_exist(sandbox, ctl):
    sandbox.path("etcdctl").mkdir()
    sandbox.path("etcdctl/contexts.yaml").write_text("current: Prod\ncontexts:\n  prod:\n    endpoints: a:1\n")
    assert "names Prod as current, but has no such context" in ctl("context", "list").stderr
    ctl("context", "use", "prod")
    assert ctl("context", "list").stderr == ""


@pytest.mark.parametrize(("encoding", "rest", "message"), [
    ("utf-16", "", "is not UTF-8: save it as UTF-8"), ("latin-1", "", "line 1: the text is not UTF-8: save it as UTF-8"),
    ("utf-8", "---\ncontexts:\n  test:\n    endpoints: b:1\n", "more than one YAML document")])
def test_contexts_that_were_not_read_whole_are_not_replaced(sandbox, ctl, encoding, rest, message):
    sandbox.path("etcdctl").mkdir()
    path = sandbox.path("etcdctl/contexts.yaml")
    content = f"# für\ncontexts:\n  prod:\n    endpoints: a:1\n{rest}".encode(encoding)
    path.write_bytes(content)
    said = ctl("context", "set", "b", "--endpoints=x", status=1).stderr
    assert message in said and said.count(str(path)) == 1
    assert path.read_bytes() == content


def test_an_empty_file_has_no_contexts(sandbox, ctl):
    sandbox.path("etcdctl").mkdir()
    sandbox.path("etcdctl/contexts.yaml").touch()
    assert json.loads(ctl("context", "list", "-w", "json").stdout) == []


@pytest.mark.parametrize(("text", "message"), [("version: 2\n", "needs a newer etcdctl"), ("contexts: [a]\n", "line 1: expected"),
                                               ("contexts:\n  a:\n    endpoint: x\n", "line 3: endpoint is not a context option")])
def test_a_mistake_in_the_file_of_contexts_is_named(sandbox, ctl, text, message):
    sandbox.path("etcdctl").mkdir()
    sandbox.path("etcdctl/contexts.yaml").write_text(text)
    assert message in ctl("context", "set", "b", "--endpoints=x", status=1).stderr
    assert sandbox.path("etcdctl/contexts.yaml").read_text() == text
