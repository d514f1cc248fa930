#!/usr/bin/python3
"""Starts this server and a reference with the same random options (option_forms.py), and compares what an operator sees:
whether it starts, its TCP ports and socket files, what each of them serves to whom with which TLS versions and cipher suites,
and the values in the start-up log. A difference must be in KNOWN; another one is reduced to the settings that it needs, and
printed with its seed and command line.

The references are in ETCD35_BIN, ETCD36_BIN and LAST_RELEASE_BIN (old_release.sh builds that). Each gets the options that it
has. Every member runs in a network namespace with nothing but loopback, which needs root.

OPTIONS_SEED: the first seed. OPTIONS_SEEDS: how many, or OPTIONS_SECONDS: for how long. OPTIONS_AT_ONCE: seeds at a time.
"""
import sys

sys.dont_write_bytecode = True

import collections
import concurrent.futures
import contextlib
import glob
import itertools
import json
import os
import pathlib
import re
import select
import shutil
import socket
import ssl
import subprocess
import tempfile
import threading
import time
from typing import NamedTuple

import certificates
import etcd
import network
from option_forms import Invocation, draw, read_rows, variable_of
from ports import listening

FIRST_SEED = 250  # the next 32 have every option, unix://localhost, and members with only the cipher suites of TLS 1.3
LIMIT = 30  # seconds for a start or an answer
# Without these, a reduced configuration would wait longer for its election, or look for other members.
NEEDED = ("heartbeat-interval", "election-timeout", "initial-cluster")


class Known(NamedTuple):
    """A difference that is meant. The patterns are searched in the name of the reference, in the line
    "ASPECT: OURS <> THEIRS", and in the command line with its file."""
    reference: str
    difference: str
    invocation: str
    reason: str


LENIENT = r"start: starts  <> refused .*"
EMPTY = r"""(?:=(?:'')?|:? ''|: ""|: ~?)(?:\s|$)"""
KNOWN = [
    # We protect more.
    Known("etcd", r"admits at|start: refused .*(mutually exclusive|no such file|PEM|both be present)", r"(?i)auto.tls",
          "with a generated certificate, etcd forgets the trusted CAs and all other TLS files and checks; we keep them"),
    Known("etcd", r"plain at \S+: False|TLS at \S+: True|admits at \S+: .* <> \[\]|start: refused .*(CertFile|PEM|no such file|key|exclusive)",
          r"(?i)(peer|metrics).urls\W+([^,\n]*, ?)?unixs", "etcd serves unixs in plain text to peers and for metrics"),
    Known("etcd 3.5", r"admits at .*: \['alice', 'mallory'\] <> .*'bob'", r"(?is)^(?=.*client.http.urls).*client.crl.file",
          "etcd 3.5 lets in a revoked certificate on a port for gRPC alone"),
    Known("etcd", "admits at", r"\n  crl-file:", "etcd's file has no key for a revocation list"),
    Known("", "start: refused .*(has only commas|all cipher suites are of TLS 1.3)", "",
          "etcd starts and lets nobody in; the last release let everybody in"),
    Known("etcd", "start: refused .*(no such file|PEM|does not match|usable private key)", r"(?i)peer.client.cert.file|\n  client-cert-file",
          "etcd ignores the certificate for connections to members unless there is one to serve them"),
    # We take more.
    Known("etcd", r"listens on: .* <> .*('@'|'missing')|refused .*missing/.* <> starts|" + LENIENT + "(missing port|non-empty. authority)",
          r"(?i)unixs?:/*(\$D|s4|peer|missing)",
          "etcd takes the path of a socket only to listen for clients, and only behind three slashes"),
    Known("etcd", LENIENT + "cannot unmarshal", "", "the file may have a number in quotes, 5s for a duration, and a list for a string"),
    Known("etcd", LENIENT + "HTTP/2-required", "", "Go's HTTP/2 insists on one of two cipher suites; we serve those that are listed"),
    Known("etcd", r"TLS 1.2 at .*-SHA'.* <> (?!.*-SHA')", r"(?i)client.http.urls",
          "on a port for gRPC alone, Go leaves CBC out of the default suites; we have one default for all ports"),
    Known("etcd", LENIENT + r"(--discovery-token|multiple discovery|-cors|local name|undefined auto-compaction-mode)",
          r"(?i)(endpoints|cors|name|mode|cluster)" + EMPTY, "an empty value is no mistake"),
    Known("etcd", LENIENT + "cannot specify both flags", "AllAlpha", "AllAlpha sets only the gates that nothing else sets"),
    Known("etcd", r"admits at \S+ ?\d*: .* <> \[\]|host-whitelist|<> 421", r"(?i)(allowed.\w+|whitelist)" + EMPTY,
          "an empty flag limits nothing, as up to etcd 3.4, and we warn of it; later ones let nobody in"),
    Known("etcd", LENIENT + "(invalid value|unknown log format|unexpected clusterState)", "NEW|JSON", "choices may be in any case"),
    Known("etcd", LENIENT + "(v2 proxy|logger|invalid auth options)", "proxy|capnslog|simple,ttl", "what etcd 3.4 took still works"),
    Known("etcd", r"admits at .* <> \[\]", r"bob\.crl", "a revocation list may be PEM"),
    Known("etcd", LENIENT + r'unexpected TLS cipher suite .."?( T|\W)', "", "a list may have blanks, end in a comma, or be empty"),
    Known("etcd", LENIENT + "(no such file|PEM|does not match)", r"(?i)(?<!peer.)client.(cert|key).file",
          "etcd presents this certificate to itself; we need none"),
    Known("etcd", LENIENT + "panic: ", "", "etcd crashes"),
    Known("etcd", LENIENT + "address already in use", "", "a URL that is listed twice is bound once"),
    Known("etcd", LENIENT + "too many learner", r"(?i)max.learners\W+-", "a negative limit means none are allowed"),
    Known("etcd", "value of snapshot-catchup-entries", "experimental-snapshot-catchup-entries:", "etcd misspells this key of the file"),
    # Only the log differs.
    Known("etcd", r"value of \S+: \w+ <> (0|0s|-\w+)$", "", "etcd logs 0 or less where it uses the default"),
    Known("etcd", r"value of auto-compaction-retention: \d+ <>", "revision", "etcd logs a number of revisions as nanoseconds"),
    Known("etcd 3.6", "value of initial-corrupt-check: True", "", "etcd 3.6 logs a field that its feature gate does not set"),
    Known("etcd 3.6", "value of feature-gates", "AllAlpha", "etcd lists the gates that this one sets"),
    Known("etcd", r"value of election-timeout: (100ms <> 99|200ms <> 198)ms", "", "etcd logs it rounded to whole heartbeats"),
    # We follow etcd 3.6.
    Known("etcd 3.5", "value of snapshot-count: 10000 <> 100000$|value of auto-compaction-mode: periodic <> $", "",
          "the defaults have changed"),
    Known("etcd 3.5", LENIENT + "unsupported compaction mode", "--config-file", "its file has no default for the mode"),
    Known("etcd 3.5", "start: .*v2-deprecation", "not-yet|skip-check", "the choices have changed"),
    Known("etcd 3.5", LENIENT + "proxyFlag", "\nproxy: off", "YAML reads off as false, which etcd 3.5 does not know"),
    # Mended since the last release.
    Known("last release", "listens on|" + LENIENT + "(bind|socket path)", r"(?i)unixs?:(//localhost|//\[|///\$D)",
          "it took unix://localhost:PORT for a TCP port, and changed the names of some other sockets"),
    Known("last release", r"TLS 1.2 at .*: \[\] <>", r"(?i)cipher.suites", "it enabled all suites of TLS 1.2 if the list had none"),
    Known("last release", LENIENT + "must both be present", r"(?i)client.cert.file", "it refused half a pair that nothing uses"),
    Known("last release", "<> 421", r"b\.test,\*|\"\*\"", "it took * in a list of hosts for a name"),
]


# ---- what an operator sees ----

class Visitors:
    """The certificates, and the clients that present them."""

    def __init__(self, directory):
        self.directory = directory
        good, bad = certificates.Authority(directory, "good"), certificates.Authority(directory, "bad")
        self.pairs = {name: authority.issue(name, names=f"IP:127.0.0.1,DNS:{name}.test")
                      for name, authority in (("server", good), ("alice", good), ("bob", good), ("mallory", bad))}
        for name, pair in self.pairs.items():
            shutil.copy(pair.certificate, f"{directory}/{name}.pem")
            shutil.copy(pair.key, f"{directory}/{name}.key")
        shutil.copy(good.revoke(self.pairs["bob"]), f"{directory}/bob.crl")
        shutil.copy(good.revoke(form="DER"), f"{directory}/bob.der")
        pathlib.Path(directory, "both.pem").write_bytes(good.read()[0] + bad.read()[0])

    def context(self, name, version=None, suites="ALL"):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        context.set_ciphers(suites)
        if version:
            context.minimum_version = context.maximum_version = version
        if name in self.pairs:
            context.load_cert_chain(self.pairs[name].certificate, self.pairs[name].key)
        return context


class Listener:
    """A TCP port, or a socket file in `directory`."""

    def __init__(self, address, directory):
        if isinstance(address, str):
            self.family, self.address = socket.AF_UNIX, os.path.join(directory, address)
        else:
            self.family, self.address = socket.AF_INET, ("127.0.0.1" if address[0] in ("::", "0.0.0.0") else address[0], address[1])

    @contextlib.contextmanager
    def connect(self, context):
        with socket.socket(self.family) as plain:
            plain.settimeout(LIMIT)
            if self.family == socket.AF_INET:
                plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            plain.connect(self.address)
            with context.wrap_socket(plain) if context else plain as connection:
                yield connection

    def exchange(self, context, request):
        """Returns the beginning of the answer and the cipher suite; b"" if the connection is refused at any point."""
        with contextlib.suppress(OSError), self.connect(context) as connection:
            connection.sendall(request)
            return connection.recv(4096), context and connection.cipher()[0]
        return b"", None

    def knows_tls(self, context):
        """Whether a TLS server answers, if only with an alert."""
        try:
            with self.connect(context):
                return True
        except OSError as error:
            return "ALERT" in str(error)

    def get(self, context, path):
        """Returns the status and the origin that may read the answer, or None if HTTP/1 is not served."""
        request = f"GET {path} HTTP/1.1\r\nHost: a.test\r\nOrigin: http://a.test:80\r\nConnection: close\r\n\r\n"
        answer = self.exchange(context, request.encode())[0].decode("latin-1")
        if not answer.startswith("HTTP/1.") or "HTTP request to an HTTPS server" in answer:
            return None
        return " ".join([answer.split()[1], *re.findall(r"(?i)access-control-allow-origin: (\S+)", answer)])

    def enter(self, context):
        """Returns the cipher suite, "plain", or None if the client is served neither HTTP/1 nor HTTP/2."""
        answer, suite = self.exchange(context, b"GET /version HTTP/1.1\r\nHost: a.test\r\nConnection: close\r\n\r\n")
        if not answer.startswith(b"HTTP/1."):
            if context:
                context.set_alpn_protocols(["h2"])
            answer, suite = self.exchange(context, b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0")
            if context:
                context.set_alpn_protocols(["http/1.1"])
        return (suite or "plain") if answer.startswith(b"HTTP/1.") or answer[3:4] == b"\4" else None

    def suites(self, visitors, name):
        found = []
        while suite := self.enter(visitors.context(name, ssl.TLSVersion.TLSv1_2, ":!".join(["ALL", *found]))):
            found.append(suite)
        return sorted(found)

    def observe(self, visitors):
        seen = {"plain": bool(self.enter(None)), "TLS": self.knows_tls(visitors.context("alice"))}
        seen["admits"] = [name for name in ("alice", "bob", "mallory", "anonymous") if seen["TLS"] and self.enter(visitors.context(name))]
        if seen["admits"]:
            name = seen["admits"][0]
            seen["TLS 1.3"] = bool(self.enter(visitors.context(name, ssl.TLSVersion.TLSv1_3)))
            seen["TLS 1.2"] = self.suites(visitors, name)
        if seen["plain"] or seen["admits"]:
            context = None if seen["plain"] else visitors.context(seen["admits"][0])
            seen.update({path: self.get(context, path) for path in ("/version", "/metrics", "/debug/pprof/")})
        return seen


def meaning_of(key, value):
    """Lists are logged in any order, with or without brackets, and feature gates as given or as parsed."""
    if key == "feature-gates":
        gates = dict(re.findall(r"(\w+) *= *(\w)", value))
        return sorted((gate, letter in "1tT") for gate, letter in gates.items())
    if key == "member-dir":
        return os.path.normpath(value)
    if isinstance(value, list) or key in ("initial-cluster", "discovery-endpoints"):
        return sorted(set(value if isinstance(value, list) else value.split(",")) - {""})
    return value


def logged_values(output):
    """The fields of the start-up line, if the log has them as JSON."""
    line = next((line for line in output.splitlines() if "starting an etcd server" in line and line.endswith("}")), None)
    fields = json.loads(line[line.index("{"):]) if line else {}
    about_program = re.compile(r"level|ts|caller|msg|etcd-version|git-sha|go-.*|max-cpu-.*")
    values = {f"value of {key}": meaning_of(key, value) for key, value in fields.items() if not about_program.fullmatch(key)}
    return {"logs its start": bool(line), **values}


def last_words(output):
    """Why a program has ended, as far as its output tells."""
    lines = [line for line in output.split("\nUsage:")[0].split("\ngoroutine ")[0].splitlines()
             if line.strip() and not re.search(r'"level":"(info|debug)"|\t(info|debug)\t|^\t|^go\.etcd|^main\.|^runtime\.', line)]
    return " | ".join(re.sub(r'^\{"level.*?"msg":|,"stacktrace".*', "", line)[:400] for line in lines[-2:])


class Member:
    """One start of a program, in a directory that is removed afterwards."""

    def __init__(self, program, visitors, directory):
        self.program, self.visitors, self.directory = program, visitors, directory

    def fill(self, text):
        return text.replace("$D", self.directory).replace("$C", self.visitors.directory)

    def output(self):
        files = [f"{self.directory}/output", *glob.glob(f"{self.directory}/*.log")]
        return "".join(pathlib.Path(file).read_text(errors="replace") for file in files).replace(self.directory, "$D")

    def look(self, process):
        seen = {}
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # it may still end
            for address in listening(process.pid):
                is_file = isinstance(address, str)
                name = address.replace(self.directory, "$D").replace("/$D", "$D") if is_file else f"{address[0]} {address[1]}"
                seen["@" if name.startswith("@") else name] = Listener(address, self.directory).observe(self.visitors)
        return seen

    def watch(self, process, ready):
        """etcd reports that it is ready before it has read the certificates of its client ports, and ends if they are wrong."""
        ended = os.pidfd_open(process.pid)
        woken = select.select([ready, ended], [], [], LIMIT)[0]
        os.close(ended)
        if not woken:
            return {"start": "hangs"}
        ports = self.look(process) if ready in woken else {}
        if not ports or not all(port["plain"] or port["TLS"] for port in ports.values()):
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(LIMIT)
        if process.poll() is not None:
            return {"start": "refused" if process.returncode >= 0 else "crashes"}
        return {"start": "starts", "listens on": sorted(ports), **logged_values(self.output()),
                **{f"{aspect} at {name}": value for name, port in ports.items() for aspect, value in port.items()}}

    def observe(self, invocation):
        """Returns a value for each aspect, and the last words of a program that did not start."""
        pathlib.Path(self.directory, "etcd.yml").write_text(self.fill(invocation.file), encoding="utf-8")
        environment = {name: text for name, text in os.environ.items() if name.endswith("SAN_OPTIONS")}
        environment |= {name: self.fill(text) for name, text in invocation.variables}
        environment["NOTIFY_SOCKET"] = f"{self.directory}/ready"
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as ready, open(f"{self.directory}/output", "wb") as output:
            ready.bind(environment["NOTIFY_SOCKET"])
            with subprocess.Popen([self.program, *map(self.fill, invocation.words)], cwd=self.directory, env=environment,
                                  stdin=subprocess.DEVNULL, stdout=output, stderr=output) as process:
                try:
                    seen = self.watch(process, ready)
                finally:
                    process.kill()
        if re.search("Sanitizer|runtime error:|Assertion", self.output()) and self.program == etcd.OURS:
            seen = {"start": "crashes"}
        return seen, "" if seen["start"] == "starts" else last_words(self.output())


# ---- comparing ----

class Reference(NamedTuple):
    name: str
    program: str
    lacks: set  # names of options


def etcd_reference(name, folder, rows, directory):
    """etcd's help leaves out options. But it names every variable that it does not know, before it refuses the others."""
    program = os.path.join(folder, "etcd")
    variables = {variable_of(row.name): "?" for row in rows if row.name != "config-file"}
    said = subprocess.run([program], env=variables, cwd=directory, capture_output=True, text=True, timeout=LIMIT, check=False).stderr
    unknown = re.findall(r'unrecognized environment variable.*?(ETCD_[\w.]+)=', said)
    etcd.expect(unknown, f"{program} does not name the variables that it lacks: {said}")
    return Reference(name, program, {row.name for row in rows if variable_of(row.name) in unknown})


def release_reference(folder, rows):
    program = os.path.join(folder, "etcd")
    listed = subprocess.run([program, "--help"], capture_output=True, text=True, timeout=LIMIT, check=True).stdout
    return Reference("the last release", program, {row.name for row in rows if row.logged != "-" and f"--{row.name} " not in listed})


class Comparison:
    def __init__(self, scratch):
        self.scratch, self.rows = scratch, read_rows()
        self.visitors = Visitors(scratch.path("certificates"))
        folders = {"etcd 3.5": etcd.ETCD35, "etcd 3.6": os.environ.get("ETCD36_BIN")}
        self.references = [etcd_reference(name, os.path.abspath(folder), self.rows, scratch.directory)
                           for name, folder in folders.items() if folder]
        if os.environ.get("LAST_RELEASE_BIN"):
            self.references.append(release_reference(os.path.abspath(os.environ["LAST_RELEASE_BIN"]), self.rows))
        self.counts, self.lock = collections.Counter(), threading.Lock()

    def observe(self, program, invocation):
        with tempfile.TemporaryDirectory(dir=self.scratch.directory) as directory:
            return Member(program, self.visitors, directory).observe(invocation)

    def count(self, what):
        with self.lock:
            self.counts[what] += 1

    def differences(self, reference, invocation, ours=None):
        """Returns a line for each aspect that differs and is not in KNOWN."""
        ours, our_words = ours or self.observe(etcd.OURS, invocation)
        theirs, their_words = self.observe(reference.program, invocation)
        lines = {aspect: f"{aspect}: {value} <> {theirs[aspect]}" for aspect, value in ours.items() if theirs.get(aspect, value) != value}
        if "start" in lines:
            lines["start"] = f"start: {ours['start']} {our_words} <> {theirs['start']} {their_words}"
        self.count(f"{ours['start']} here, {theirs['start']} in {reference.name}")
        return {aspect: line for aspect, line in lines.items()
                if not any(re.search(known.reference, reference.name) and re.search(known.difference, line) and
                           re.search(known.invocation, str(invocation)) for known in KNOWN)}

    def reduce(self, reference, settings, aspect):
        """Leaves out every setting that the difference does not need."""
        for setting in list(settings):
            fewer = [other for other in settings if other is not setting]
            if setting.row.name not in NEEDED and aspect in self.differences(reference, Invocation.of(fewer)):
                settings = fewer
        return Invocation.of(settings)

    def try_seed(self, seed):
        """Returns a finding, or None."""
        settings = draw(self.rows, seed)
        whole = Invocation.of(settings)
        ours = {whole: self.observe(etcd.OURS, whole)}
        if ours[whole][0]["start"] not in ("starts", "refused"):
            return f"seed {seed}: the server {ours[whole][0]['start']}: {ours[whole][1]}\n{whole}"
        for reference in self.references:
            shared = [setting for setting in settings if setting.row.name not in reference.lacks]
            invocation = Invocation.of(shared)
            ours[invocation] = ours.get(invocation) or self.observe(etcd.OURS, invocation)
            # etcd's start has races of its own, so a difference counts if it shows twice.
            found = self.differences(reference, invocation, ours[invocation]) and self.differences(reference, invocation)
            if found:
                reduced = self.reduce(reference, shared, next(iter(found)))
                return f"seed {seed}: ours <> {reference.name}\n" + "".join(f"  {line}\n" for line in found.values()) + str(reduced)
        return None


def run(scratch):
    if not certificates.OPENSSL:
        etcd.skip("no openssl command")
    if reason := network.available():
        etcd.skip(reason)
    comparison = Comparison(scratch)
    if not comparison.references:
        etcd.skip("nothing to compare with (ETCD35_BIN, ETCD36_BIN, LAST_RELEASE_BIN)")
    first, seconds = etcd.setting("OPTIONS_SEED", FIRST_SEED), etcd.setting("OPTIONS_SECONDS", 0)
    seeds = itertools.count(first) if seconds else iter(range(first, first + etcd.setting("OPTIONS_SEEDS", 32)))
    deadline, findings, tried = time.monotonic() + seconds, [], []

    def work(_):
        network.isolate()
        for seed in seeds:
            if finding := comparison.try_seed(seed):
                print(finding + "\n", flush=True)
                findings.append(seed)
            tried.append(seed)
            if seconds and time.monotonic() > deadline:
                break

    at_once = etcd.setting("OPTIONS_AT_ONCE", 4)
    with concurrent.futures.ThreadPoolExecutor(at_once) as pool:
        list(pool.map(work, range(at_once)))
    print(f"{len(tried)} seeds from {first}", *(f"{count:6} {what}" for what, count in sorted(comparison.counts.items())), sep="\n")
    etcd.expect(not findings, f"differences with the seeds {sorted(findings)}; OPTIONS_SEED=N OPTIONS_SEEDS=1 repeats one")


etcd.main(run)
