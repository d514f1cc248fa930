"""Good and bad certificates, and the clients that present them: openssl s_client and curl."""
import contextlib

from harness.certificates import Authority, Security
from harness.programs import installed, run
from harness.waiting import LIMIT, wait_for

HEALTHY = '"health":"true"'
ON_PEER_PORT = "rejected connection on peer endpoint"
WRONG_ADDRESS = "x509: certificate is valid for 10.9.8.7, not 127.0.0.1"


class Pki:
    def __init__(self, directory):
        self.authority, self.other = Authority(directory, "good"), Authority(directory, "bad")
        issue = self.authority.issue
        self.server = issue("server", names="IP:127.0.0.1,DNS:localhost")
        self.alice = issue("alice")
        self.mallory = self.other.issue("mallory", common="alice")
        self.expired = issue("expired", start="200101000000Z", end="200201000000Z")
        self.early = issue("early", start="400101000000Z", end="410101000000Z")
        self.elsewhere = issue("elsewhere", names="IP:10.9.8.7")
        self.stranger = issue("stranger", names="DNS:nowhere.invalid")
        self.bob, self.carol = issue("bob", names="DNS:bob.example.com"), issue("carol")
        self.revoked = {"PEM": self.authority.revoke(self.bob, self.carol), "DER": self.authority.revoke(form="DER")}

    def security(self, **settings):
        return Security(self.authority, self.server, self.alice, **settings)


@contextlib.contextmanager
def logged(member, error, message="rejected connection on client endpoint"):
    """The block must cause a log line whose error contains this text. Yields a dict that is that line afterwards."""
    before, line = len(member.records(message)), {}
    yield line
    line.update(wait_for(f"{member} logs {message!r} with {error!r}",
                         lambda: next((new for new in member.records(message)[before:] if error in new.get("error", "")), None)))


def s_client(member, pair, *flags):
    """Asks for /health, since TLS 1.3 reports errors only after the handshake. Returns all output."""
    done = run(installed("openssl"), "s_client", "-connect", member.address, "-CAfile", member.security.authority.certificate,
               "-verify_return_error", "-ign_eof", *flags, *(("-cert", pair.certificate, "-key", pair.key) if pair else ()),
               input="GET /health HTTP/1.0\r\n\r\n", status=None)
    return done.stdout + done.stderr


def rejection(member, pair, reason, *flags):
    """The member must refuse s_client for this reason. Returns its log line."""
    with logged(member, reason) as line:
        assert HEALTHY not in s_client(member, pair, *flags)
    return line


def curl(url, trusted=None, pair=None, *flags):
    return run(installed("curl"), "-sS", "-m", LIMIT, *flags, url, *(("--cacert", trusted.certificate) if trusted else ()),
               *(("--cert", pair.certificate, "--key", pair.key) if pair else ()), status=None)


def assert_no_answer(done):
    assert done.returncode != 0
    assert done.stdout == ""
