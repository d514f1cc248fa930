"""Starts this server and a reference with the same random options (option_forms.py), and compares what an operator sees:
whether it starts, its TCP ports and socket files, what each of them serves to whom with which TLS versions and cipher suites,
and the values in the start-up log. A difference must be in KNOWN; another one is reduced to the settings that it needs, and
printed with its seed and command line.

Each reference gets the options that it has. Every member runs in a network namespace with nothing but loopback.
"""
import collections
import concurrent.futures
import contextlib
import itertools
import json
import os
import re
import select
import shutil
import socket
import ssl
from typing import NamedTuple

import pytest
from harness.certificates import Authority
from harness.member import Process
from harness.network import isolated
from harness.options import seeds
from harness.ports import listening
from harness.programs import ETCD35, ETCD36, LAST_RELEASE, OURS, run
from harness.sandbox import Sandbox
from harness.waiting import LIMIT, wait_for
from option_forms import Invocation, draw, read_rows, variable_of

pytestmark = pytest.mark.hostile

REFERENCES = {ETCD35: "etcd 3.5", ETCD36: "etcd 3.6", LAST_RELEASE: "the last release"}
USUAL_SEEDS = range(250, 282)  # they have every option, unix://localhost, and members with only the cipher suites of TLS 1.3
AT_ONCE = 4  # seeds; most of a start is waiting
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
# What a revocation list does: we admit the same visitors except bob, whom it names.
BUT_BOB = r"admits at .*: \[('alice'|)(?:, )?(.*)\] <> \[\1(?:, )?'bob'(?:, )?\2\]"
NOBODY = r"admits at .*: \[\] <>"
KNOWN = [
    # We protect more.
    Known("", r"for a page at .*: 403 <> |value of cors: \[\] <> \['\*'\]", "",
          "a request from a web page is refused unless --cors allows its origin"),
    Known("etcd", r"admits at|start: refused .*(mutually exclusive|no such file|PEM|both be present)", r"(?i)auto.tls",
          "with a generated certificate, etcd forgets the trusted CAs and all other TLS files and checks; we keep them"),
    Known("etcd", r"plain at \S+: False|TLS at \S+: True|admits at \S+: .* <> \[\]|start: refused .*(CertFile|PEM|no such file|key|exclusive)",
          r"(?i)(peer|metrics).urls\W+([^,\n]*, ?)?unixs", "etcd serves unixs in plain text to peers and for metrics"),
    Known("etcd 3.5", BUT_BOB + "|" + NOBODY, r"(?is)^(?=.*client.http.urls)(?=.*ca.file|.*cert.auth).*client.crl.file",
          "etcd 3.5 does not read the revocation list on a port for gRPC alone"),
    Known("etcd", BUT_BOB + "|" + NOBODY, r"(?s)^(?=.*ca-file|.*cert-auth).*\n  crl-file:", "etcd's file has no key for a revocation list"),
    Known("etcd", r"start: refused .*yml:\d+: \S*(crl-file|experimental-peer-skip-client-san-verification): .* <> starts", "",
          "etcd ignores these keys of the file, whatever their value; we do not start without a protection that was asked for"),
    Known("etcd", "start: refused .*(only commas|all cipher suites are for TLS 1.3)", "",
          "etcd starts and lets nobody in"),
    Known("etcd", "start: refused .*(no such file|PEM|does not match|usable private key)", r"(?i)peer.client.cert.file|\n  client-cert-file",
          "etcd ignores the certificate for connections to members unless there is one to serve them"),
    Known("etcd", "start: refused .*cannot set --experimental-warning-unary-request-duration and .* <> starts", "",
          "etcd takes 0 for absent in this one pair of an old and a new name; we refuse every such pair alike"),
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
    Known("etcd", r"value of snapshot-catchup-entries|start: refused .*yml:\d+: experimental-snapshot-catchup-entries: .* <> starts",
          "experimental-snapshot-catchup-entries:", "etcd misspells this key of the file; we read it, and so check its value"),
    Known("etcd 3.6", r"start: refused .*yml:\d+: discovery-fallback: .* <> starts", "", "we check this key of the file, as etcd 3.5 does"),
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
]


# ---- what an operator sees ----

class Visitors:
    """The certificates, and the clients that present them."""

    def __init__(self, directory):
        self.directory = directory
        good, bad = Authority(directory, "good"), Authority(directory, "bad")
        self.pairs = {name: authority.issue(name, names=f"IP:127.0.0.1,DNS:{name}.test")
                      for name, authority in (("server", good), ("alice", good), ("bob", good), ("mallory", bad))}
        for name, pair in self.pairs.items():
            shutil.copy(pair.certificate, f"{directory}/{name}.pem")
            shutil.copy(pair.key, f"{directory}/{name}.key")
        shutil.copy(good.revoke(self.pairs["bob"]), f"{directory}/bob.crl")
        shutil.copy(good.revoke(form="DER"), f"{directory}/bob.der")
        (directory / "both.pem").write_bytes(good.read()[0] + bad.read()[0])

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

    def get(self, context, path, is_page=False):
        """Returns the status, for a web page also the origin that may read the answer; None if HTTP/1 is not served."""
        origin = "Origin: http://a.test:80\r\n" * is_page
        request = f"GET {path} HTTP/1.1\r\nHost: a.test\r\n{origin}Connection: close\r\n\r\n"
        answer = self.exchange(context, request.encode())[0].decode("latin-1")
        if not answer.startswith("HTTP/1.") or "HTTP request to an HTTPS server" in answer:
            return None
        return " ".join([answer.split()[1], *re.findall(r"(?i)access-control-allow-origin: (\S+)", answer) * is_page])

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
            seen["/version for a page"] = self.get(context, "/version", is_page=True)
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


class Start(Process):
    """One start of a server with nothing but the options that were drawn. It works in the folder of its sandbox."""

    def __init__(self, sandbox, release, visitors):
        super().__init__(sandbox, "output", release)
        self.visitors, self.directory = visitors, str(sandbox.folder)

    def fill(self, text):
        return text.replace("$D", self.directory).replace("$C", str(self.visitors.directory))

    def output(self):
        files = sorted(self.sandbox.folder.glob("*.log"), key=lambda file: file != self.log_path)
        return "".join(file.read_text(errors="replace") for file in files).replace(self.directory, "$D")

    def look(self):
        seen = {}
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # it may still end
            for address in listening(self.pid):
                is_file = isinstance(address, str)
                name = address.replace(self.directory, "$D").replace("/$D", "$D") if is_file else f"{address[0]} {address[1]}"
                seen["@" if name.startswith("@") else name] = Listener(address, self.directory).observe(self.visitors)
        return seen

    def watch(self, ready):
        """etcd reports that it is ready before it has read the certificates of its client ports, and ends if they are wrong."""
        try:
            wait_for("it is ready or ends", lambda: not self.running or select.select([ready], [], [], 0)[0])
        except pytest.fail.Exception:
            return {"start": "hangs"}
        ports = self.look() if self.running else {}
        if not ports or not all(port["plain"] or port["TLS"] for port in ports.values()):
            with contextlib.suppress(pytest.fail.Exception):
                wait_for("it ends", lambda: not self.running)
        if not self.running:
            return {"start": "refused" if self.process.returncode >= 0 else "crashes"}
        return {"start": "starts", "listens on": sorted(ports), **logged_values(self.output()),
                **{f"{aspect} at {name}": value for name, port in ports.items() for aspect, value in port.items()}}

    def observe(self, invocation):
        """Returns a value for each aspect, and the last words of a program that did not start."""
        self.sandbox.path("etcd.yml").write_text(self.fill(invocation.file), encoding="utf-8")
        self.env = {name: self.fill(text) for name, text in invocation.variables} | {"NOTIFY_SOCKET": f"{self.directory}/ready"}
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as ready:
            ready.bind(self.env["NOTIFY_SOCKET"])
            self.launch(self.release.etcd, *map(self.fill, invocation.words), cwd=self.directory)
            seen = self.watch(ready)
        try:
            self.kill()
        except pytest.fail.Exception as report:  # of a sanitizer or an assertion
            return {"start": "crashes"}, str(report)
        return seen, "" if seen["start"] == "starts" else last_words(self.output())


# ---- comparing ----

def options_missing_in(reference, rows, directory):
    if reference.ours:
        listed = run(reference.etcd, "--help").stdout
        return {row.name for row in rows if row.logged != "-" and f"--{row.name} " not in listed}
    # etcd's help leaves out options. But it names every variable that it does not know, before it refuses the others.
    variables = {variable_of(row.name): "?" for row in rows if row.name != "config-file"}
    said = run(reference.etcd, env=variables, cwd=directory, status=None).stderr
    unknown = re.findall(r"unrecognized environment variable.*?(ETCD_[\w.]+)=", said)
    assert unknown, said
    return {row.name for row in rows if variable_of(row.name) in unknown}


class Comparison:
    def __init__(self, reference, directory):
        self.reference, self.name, self.rows = reference, REFERENCES[reference], read_rows()
        self.visitors = Visitors(directory / "certificates")
        with isolated():
            self.missing = options_missing_in(reference, self.rows, directory)
        self.outcomes = []

    def observe(self, release, invocation):
        with Sandbox() as sandbox:
            return Start(sandbox, release, self.visitors).observe(invocation)

    def is_known(self, line, invocation):
        return any(re.search(known.reference, self.name) and re.search(known.difference, line) and
                   re.search(known.invocation, str(invocation)) for known in KNOWN)

    def differences(self, invocation, observed=None):
        """Returns a line for each aspect that differs and is not in KNOWN."""
        ours, our_words = observed or self.observe(OURS, invocation)
        theirs, their_words = self.observe(self.reference, invocation)
        lines = {aspect: f"{aspect}: {value} <> {theirs[aspect]}"
                 for aspect, value in ours.items() if theirs.get(aspect, value) != value}
        if "start" in lines:
            lines["start"] = f"start: {ours['start']} {our_words} <> {theirs['start']} {their_words}"
        self.outcomes.append(f"{ours['start']} here, {theirs['start']} in {self.name}")
        return {aspect: line for aspect, line in lines.items() if not self.is_known(line, invocation)}

    def reduce(self, settings, aspect):
        """Leaves out every setting that the difference does not need."""
        for setting in list(settings):
            fewer = [other for other in settings if other is not setting]
            if setting.row.name not in NEEDED and aspect in self.differences(Invocation.of(fewer)):
                settings = fewer
        return Invocation.of(settings)

    @isolated()
    def finding(self, seed):
        """Returns a description, or None."""
        settings = draw(self.rows, seed)
        whole = Invocation.of(settings)
        seen, words = observed = self.observe(OURS, whole)
        if seen["start"] not in ("starts", "refused"):
            return f"the server {seen['start']}: {words}\n{whole}"
        shared = [setting for setting in settings if setting.row.name not in self.missing]
        invocation = Invocation.of(shared)
        # etcd's start has races of its own, so a difference counts if it shows twice.
        if found := self.differences(invocation, observed if invocation == whole else None) and self.differences(invocation):
            return "\n  ".join([f"ours <> {self.name}", *found.values()]) + f"\n{self.reduce(shared, next(iter(found)))}"
        return None


@pytest.mark.parametrize("reference", REFERENCES)
def test_random_options_have_the_same_effect_as_in(reference, sandbox):
    comparison = Comparison(reference, sandbox.folder)
    rest, failed = seeds(USUAL_SEEDS, share=1 / len(REFERENCES)), []
    with concurrent.futures.ThreadPoolExecutor(AT_ONCE) as pool:
        while batch := list(itertools.islice(rest, 2 * AT_ONCE)):
            for seed, finding in zip(batch, pool.map(comparison.finding, batch), strict=True):
                if finding:
                    print(f"{finding}\nto repeat it: --soak --seconds=1 --seed={seed} -k 'random_options and {reference}'\n")
                    failed.append(seed)
    print(dict(collections.Counter(comparison.outcomes)))
    assert not failed
    # A single seed may well be refused. If many all are, nothing was compared.
    assert len(comparison.outcomes) < len(USUAL_SEEDS) or f"starts here, starts in {comparison.name}" in comparison.outcomes
