"""`etcdutl cert` and `etcdctl cert status`: a new cluster on three hosts, and the replacement of its CA, as the guide has them."""
import concurrent.futures
import contextlib
import os
import re
import shutil
import threading

import pytest
from harness.guides import blocks_of, environment
from harness.programs import installed, run
from harness.waiting import wait_for
from ssh_hosts import ETCD_UID, Hosts, section


class Application:
    """The client `web`, with its own copy of its files. It keeps a watch open, and makes a new connection for each write."""

    def __init__(self, hosts):
        self.hosts, self.starts, self.writes, self.watch, self.writer = hosts, 0, 0, None, None
        self.restart()

    def command(self, number):
        return ["etcdctl", f"--endpoints=https://{self.hosts.addresses[number % 3]}:2379", *self.flags]

    def restart(self):
        sandbox = self.hosts.sandbox
        self.starts += 1
        files = shutil.copytree(sandbox.path("certificates/web"), sandbox.path(f"web{self.starts}"))
        self.flags = [f"--cacert={files}/ca.crt", f"--cert={files}/tls.crt", f"--key={files}/tls.key"]
        if self.watch:
            self.watch.kill()
        self.watch = sandbox.spawn(*self.command(1), "watch", "/web/key", env=environment())

    def wait_for_writes(self):
        wanted = self.writes + 4
        wait_for("a write at each member", lambda: self.writer.result() if self.writer.done() else self.writes >= wanted)
        self.watch.wait_for_log("PUT")

    @contextlib.contextmanager
    def writing(self):
        def write():
            while not ended.wait(0.02):
                run(*self.command(self.writes), "put", "/web/key", "value", env=environment(ETCDCTL_COMMAND_TIMEOUT="15s"))
                self.writes += 1

        ended = threading.Event()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            self.writer = pool.submit(write)
            try:
                yield self
            finally:
                ended.set()
                self.watch.kill()
            self.writer.result()


@pytest.fixture
def hosts(sandbox):
    made = Hosts(sandbox)
    made.follow("Hosts")
    for member in made.members:
        member.wait_for_log("ready to serve client requests")
    return made


def test_a_new_cluster_takes_few_commands_and_admits_only_its_own(sandbox, hosts):
    assert sum(block.commands.count("\n") for block in section("Hosts")) <= 8
    assert "true" in hosts.type("etcdctl auth status").stdout
    key = sandbox.path("etc1/etcd/tls/tls.key").stat()
    assert (key.st_uid, key.st_mode & 0o777) == (ETCD_UID, 0o600)
    assert not any(member.records("unrecognized environment variable") for member in hosts.members)

    curl, root = f"curl -sf --cacert $ETCDCTL_CACERT https://{hosts.addresses[0]}", "--cert $ETCDCTL_CERT --key $ETCDCTL_KEY"
    assert [hosts.type(curl + rest, status=None).returncode == 0
            for rest in (f":2379/version {root}", ":2379/version", f":2380/version {root}")] == [True, False, False]
    hosts.follow("Add an application")
    assert hosts.type(". certificates/web/etcdctl.env; etcdctl cert status", status=1).stderr.endswith("needs the root role\n")

    settings = sandbox.path("etc1/default/etcd")
    settings.write_text(edited := settings.read_text() + "ETCD_LOG_LEVEL=warn\n")
    hosts.follow("Renew")
    assert "this host is m1" in hosts.type("ssh root@10.0.0.1 sh <certificates/m2/install.sh", status=1).stderr
    hosts.follow("Hand out the files")
    assert settings.read_text() == edited
    assert sandbox.path("etc1/etcd/tls/tls.crt").read_text() == sandbox.path("certificates/m1/tls.crt").read_text()


def test_the_ca_is_replaced_while_a_client_writes_and_no_step_can_come_early(hosts):
    hosts.follow("Add an application")
    commands = [block.commands for block in section("Replace the CA")]
    with Application(hosts).writing() as web:
        for number, step in enumerate(("trust", "reissue", "drop")):
            hosts.type(commands[number])
            for member in 1, 2, 3:
                for later in commands[number + 1:]:
                    hosts.type(later, status=1)
                hosts.install(member)
                web.wait_for_writes()
                hosts.check_new_peer_connections()
                if member == 1:
                    wait_for("m1 is done", lambda step=step: hosts.progress() == (step, 1))
                    assert re.search(f"{step} .*1 of 3 done", hosts.type("etcdctl diagnose --verbose", status=None).stdout)

            if step == "reissue":
                assert "Connected to m2 with a certificate of the old CA:\n  web at " in hosts.type(commands[2], status=1).stdout
            web.restart()
            web.wait_for_writes()
    hosts.follow("See how far it has come")


def test_a_skipped_step_needs_a_repair_and_a_silent_member_allows_no_step(sandbox, hosts):
    hosts.type("etcdutl cert rotate certificates trust; cp certificates/root/tls.crt old.crt")
    hosts.install(2)
    hosts.type("etcdutl cert rotate certificates reissue; cp old.crt certificates/root/tls.crt")
    hosts.install(1)
    assert re.findall(r"^(m\d) +(\w+) .* repair", hosts.type("etcdctl cert status", status=1).stdout, re.M) == [("m3", "peer")]
    assert "root has a certificate of another CA" in hosts.type("etcdutl cert rotate certificates drop", status=1).stderr

    shutil.copy(sandbox.path("certificates/ca.crt"), sandbox.path("etc3/etcd/tls"))
    hosts.check_new_peer_connections()
    old = re.search(r"is (\S+) \(old\)", hosts.type("etcdctl cert status --next=reissue").stdout)[1]
    hosts.type(f"etcdctl cert status --keep={old}")
    hosts.members[2].kill()
    assert hosts.progress()[0] == "unknown"


def add_patroni(hosts):
    hosts.type("PASSWORD=secret\n" + section("Patroni and other HTTP clients")[0].commands)


def test_http_clients_log_in_also_after_a_renewal(hosts):
    add_patroni(hosts)
    assert "token" in hosts.type("""etcdutl cert renew certificates; cd certificates/patroni
        curl -s --cacert ca.crt --cert tls.crt --key tls.key https://10.0.0.1:2379/v3/auth/authenticate \\
             -d '{"name": "patroni", "password": "secret"}'""").stdout


@pytest.mark.soak
def test_patroni_elects_a_leader(sandbox, hosts):
    add_patroni(hosts)
    home = shutil.copytree(sandbox.path("certificates/patroni"), sandbox.path("patroni"))
    api, database = (f"{{listen: '127.0.0.1:{port}', connect_address: '192.0.2.1:{port}'" for port in (sandbox.port(), sandbox.port()))
    guide = hosts.with_addresses(blocks_of("doc/deploy.md", "yaml")[0].commands)
    (home / "patroni.yml").write_text(guide.replace("/etc/patroni", str(home)).replace("PASSWORD", "secret") + f"""
scope: shop
name: first
bootstrap: {{dcs: {{loop_wait: 1}}}}
restapi: {api}}}
postgresql: {database}, data_dir: {home}/data, bin_dir: {os.path.dirname(installed("pg_controldata"))}, pgpass: {home}/pgpass,
    parameters: {{unix_socket_directories: ''}}, authentication: {{superuser: {{username: postgres}}, replication: {{username: copy}}}}}}
""")
    run("chown", "-R", "nobody", home)
    sandbox.folder.chmod(0o755)
    patroni = sandbox.spawn("setpriv", "--reuid=nobody", installed("patroni"), home / "patroni.yml", cwd=home, env={"HOME": str(home)})
    patroni.wait_for_log("the leader with the lock", times=3)
    assert "first" in hosts.type("etcdctl get /service/shop/leader").stdout
    patroni.stop()


def test_tls_is_added_to_a_running_cluster(sandbox):
    hosts = Hosts(sandbox)
    hosts.type("""etcdutl cert init plain m1=10.0.0.1 m2=10.0.0.2 m3=10.0.0.3
        for n in 1 2 3; do grep -Ev '_(FILE|AUTH|CN)=' plain/m$n/etcd.env | sed s/https/http/g |
            ssh root@10.0.0.$n 'mkdir /etc/default; cat >/etc/default/etcd; systemctl restart --no-block etcd'; done""")
    first, second = (block.commands.replace("|| break", "|| exit").replace("5m", "30s") for block in section("Add TLS to a running cluster"))
    hosts.type(first + "etcdctl put plain works")
    hosts.type(f"addresses=(none {' '.join(hosts.addresses)})\n" + second.replace("//10.0.0.$n", "//${addresses[n]}"))
    assert "http:" not in hosts.type("etcdctl endpoint health --cluster; etcdctl member list").stdout
    hosts.check_new_peer_connections()
    hosts.type("! curl -sf http://10.0.0.1:2379/version && ! curl -sf http://10.0.0.1:2380/version")


def cert(folder, *words, status=0):
    return run("etcdutl", "cert", *words, cwd=folder, env=environment(), status=status)


def contents(folder):
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


@pytest.mark.quick
def test_a_mistake_is_named_and_changes_nothing(tmp_path):
    cert(tmp_path, "init", "pki", "m1=[fd00::1], one.example.com", "José O'Neil")
    cert(tmp_path, "add", "pki", "m2=two,one.example.com")
    before = contents(tmp_path)
    assert b"ETCD_INITIAL_CLUSTER=m1=https://[fd00::1]:2380\n" in before[tmp_path / "pki/m1/etcd.env"]
    assert {path.stat().st_mode & 0o777 for path, text in before.items() if b"PRIVATE KEY" in text} == {0o600}
    run("sh", "-ec", '. pki/Jos*/etcdctl.env; test -f "$ETCDCTL_KEY"', cwd=tmp_path)

    for line, says in {
        "init": "takes <directory>", "init pki m1=a": "not empty", "init m1=a m2=b": "directory comes before", "init new m1 m2": "NAME=HOST",
        "init new m1=a m1=b": "twice", "init new m1=a m2=A": "both at", "init new m1=https://a:2380": "without a scheme",
        "init new m1=10.0.0.256": "IP address", "init new m1=": "IP address", "init new m1=0.0.0.0": "others reach",
        "init new m1=[[::1]]": "only names and addresses", "init new m1=a --days=0": "--days", "add pki web m1=a": "cert renew",
        "add pki ../web": "slash", "add pki etcd-member": "no client", "add pki/m1 web": "cert init", "renew pki m1 m9": "cert add",
        "add pki web m3=FD00:0::1": "host of pki/m1", "renew pki root m1=Two": "host of pki/m2",
        "renew pki m1 root=a": "is a client", "rotate pki drop": "`trust` must", "rotate pki reissue": "`trust` must", "rotate pki next": "must be trust",
    }.items():
        done = cert(tmp_path, *line.split(), status=None)
        assert done.returncode != 0 and says in done.stderr, line
        assert contents(tmp_path) == before, line


@pytest.mark.quick
def test_a_new_first_host_changes_only_the_urls_in_the_settings(tmp_path):
    cert(tmp_path, "init", "pki", "m1=10.0.0.11")
    settings = tmp_path / "pki/m1/etcd.env"
    settings.write_text(edited := settings.read_text() + "ETCD_LOG_LEVEL=warn\n")
    cert(tmp_path, "renew", "pki", "m1=10.0.0.11,10.0.0.1")
    assert settings.read_text() == edited
    cert(tmp_path, "renew", "pki", "m1=10.0.0.1")
    assert sorted(settings.read_text().split()) == sorted(edited.replace("URLS=https://10.0.0.11", "URLS=https://10.0.0.1").split())
    assert settings.read_text() in (tmp_path / "pki/m1/install.sh").read_text()


def test_a_host_leaves_a_certificate_only_on_request(tmp_path):
    def hosts():
        return run(installed("openssl"), "x509", "-in", tmp_path / "pki/m1/tls.crt", "-noout", "-ext", "subjectAltName").stdout

    cert(tmp_path, "init", "pki", "m1=10.0.0.1")
    assert "stays valid for 10.0.0.1," in cert(tmp_path, "renew", "pki", "m1=one").stdout
    cert(tmp_path, "renew", "pki", "--drop-hosts")
    assert "10.0.0.1" in hosts() and "DNS:one" in hosts()
    assert "--drop-hosts" in cert(tmp_path, "add", "pki", "m2=10.0.0.1", status=1).stderr
    assert "no longer valid for 10.0.0.1\n" in cert(tmp_path, "renew", "pki", "m1=one", "--drop-hosts").stdout
    assert "10.0.0.1" not in hosts()
    cert(tmp_path, "add", "pki", "m2=10.0.0.1")
    (tmp_path / "pki/m2").rename(tmp_path / "gone")
    cert(tmp_path, "add", "pki", "m3=10.0.0.1")


def test_a_folder_from_openssl_is_renewed_and_rotated_twice(tmp_path):
    def openssl(line, **options):
        return run(installed("openssl"), *line.split(), cwd=tmp_path, **options).stdout

    def identity():
        return set(re.split(r"[,\s]+", openssl("x509 -in m1/tls.crt -noout -subject -pubkey -ext subjectAltName,extendedKeyUsage")))

    (tmp_path / "m1").mkdir()
    (tmp_path / "extensions").write_text("extendedKeyUsage=serverAuth,clientAuth\nsubjectAltName=IP:10.0.0.1,DNS:*.example.com\n")
    new = "req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
    openssl(f"{new} -x509 -subj /CN=etcd-ca -addext keyUsage=critical,keyCertSign,cRLSign -keyout ca.key -out ca.crt")
    openssl("x509 -req -extfile extensions -CA ca.crt -CAkey ca.key -CAcreateserial -out m1/tls.crt",
            input=openssl(f"{new} -subj /CN=etcd-member -keyout m1/tls.key"))
    first = identity()

    assert "expire with the CA" in cert(tmp_path, "renew", ".").stderr
    assert openssl("x509 -in m1/tls.crt -noout -enddate") == openssl("x509 -in ca.crt -noout -enddate")

    rotation = [("rotate . trust", 2), ("rotate . trust", 2), ("rotate . reissue", 2), ("rotate . reissue", 2), ("rotate . drop", 1)]
    for line, authorities in [("renew .", 1), *rotation, *rotation]:
        cert(tmp_path, *line.split())
        openssl("verify -x509_strict -CAfile m1/ca.crt m1/tls.crt")
        assert (tmp_path / "m1/ca.crt").read_text().count("BEGIN") == authorities
    assert identity() == first
    assert len(list(tmp_path.glob("retired-*.key"))) == 2

    key = (tmp_path / "m1/tls.key").read_text()
    cert(tmp_path, "renew", ".", "m1=10.0.0.9", "--new-keys")
    openssl("verify -verify_ip 10.0.0.9 -CAfile ca.crt m1/tls.crt")
    assert (tmp_path / "m1/tls.key").read_text() != key
