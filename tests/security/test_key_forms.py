"""Keys and certificates are read in every form in which etcd reads them, and the log says why a token is refused."""
import base64
import hmac
import json
import re

import pytest
from harness.programs import ETCD36, OURS, run
from harness.users import BAD_TOKEN, OK, User, enable

pytestmark = pytest.mark.hostile

ALGORITHMS = {"RS256": ["RSA"], "ES256": ["EC", "-pkeyopt", "ec_paramgen_curve:P-256"], "EdDSA": ["ED25519"]}
PKCS8, PKIX, CERTIFICATE = "pkey -in", "pkey -pubout -in", "req -x509 -subj /CN=jwt -key"


def new_key(sandbox, method):
    run("openssl", "genpkey", "-algorithm", *ALGORITHMS[method], "-out", sandbox.path("key"))
    return sandbox.path("key")


def relabeled(path, text):
    path.write_text(re.sub(r"(BEGIN|END) [A-Z ]+", r"\1 ANYTHING", text).replace("\n", " \r\n"))
    return path


def check_login(sandbox, release, settings):
    member = sandbox.member("--bcrypt-cost=4", f"--auth-token=jwt,{settings}", release=release).start()
    assert enable(member).put(b"key", b"").status == OK


@pytest.mark.parametrize("release", [OURS, ETCD36])
@pytest.mark.parametrize(("method", "private", "public"), [
    ("RS256", "rsa -traditional -in", "rsa -RSAPublicKey_out -in"), ("RS256", PKCS8, PKIX), ("RS256", PKCS8, CERTIFICATE),
    ("ES256", "ec -in", PKIX), ("ES256", "ec -no_public -in", PKIX), ("ES256", PKCS8, CERTIFICATE), ("EdDSA", PKCS8, PKIX)])
def test_a_jwt_key_is_known_by_its_content(sandbox, release, method, private, public):
    key = new_key(sandbox, method)
    files = [relabeled(sandbox.path(name), run("openssl", *command.split(), key).stdout)
             for name, command in (("private", private), ("public", public))]
    check_login(sandbox, release, f"sign-method={method},priv-key={files[0]},pub-key={files[1]}")


@pytest.mark.parametrize("release", [OURS, ETCD36])
def test_a_private_key_may_carry_its_public_key(sandbox, release):
    key = new_key(sandbox, "EdDSA")
    private, public = (run("openssl", *command.split(), key, "-outform", "DER", text=False).stdout for command in (PKCS8, PKIX))
    content = b"\x02\x01\x01" + private[5:] + b"\x81\x21\x00" + public[-32:]  # RFC 5958
    key.write_bytes(b"-----BEGIN PRIVATE KEY-----\n%s-----END PRIVATE KEY-----\n" % base64.encodebytes(bytes([0x30, len(content)]) + content))
    check_login(sandbox, release, f"sign-method=EdDSA,priv-key={key}")


@pytest.mark.parametrize("release", [OURS, ETCD36])
def test_a_key_of_another_curve_does_not_keep_a_member_from_starting(sandbox, release):
    member = sandbox.member(f"--auth-token=jwt,sign-method=ES512,priv-key={new_key(sandbox, 'ES256')}", release=release).start()
    assert bool(member.records("nobody can log in")) == release.ours


@pytest.mark.parametrize("release", [OURS, ETCD36])
def test_an_authority_is_known_by_its_content(sandbox, certificates, release):
    with open(certificates.authority.certificate) as original:
        authority = relabeled(sandbox.path("ca"), original.read())
    member = sandbox.member(security=certificates.security(mutual=True), release=release)
    member.start(f"--trusted-ca-file={authority}").client.put(b"key")


@pytest.mark.parametrize("flag", ["--cert-file=", "--key-file=", "--trusted-ca-file=", "--client-crl-file=",
                                  "--auth-token=jwt,sign-method=ES256,priv-key="])
@pytest.mark.parametrize(("form", "cause"), [({"encoding": "utf-16"}, "is not UTF-8"), ({"newline": "\r"}, "ends in a bare CR")])
def test_a_file_in_utf16_or_with_bare_carriage_returns_is_refused_as_such(sandbox, certificates, flag, form, cause):
    sandbox.path("saved").write_text("-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n", **form)
    member = sandbox.member(security=certificates.security(mutual=True))
    assert cause in run(*member.command(f"{flag}{sandbox.path('saved')}"), "--check-config", status=1).stderr


def signed(secret=b"secret", method="HS256", **claims):
    def encoded(data):
        return base64.urlsafe_b64encode(data).rstrip(b"=")
    text = b".".join(encoded(json.dumps(part).encode()) for part in ({"alg": method}, {"username": "root", "revision": 9, **claims}))
    return (text + b"." + encoded(hmac.digest(secret, text, "sha256"))).decode()


@pytest.mark.parametrize(("option", "tokens"), [
    ("simple", {"unknown or expired": "abcdefghijklmnop.1", "not a simple token": signed()}),
    ("jwt,sign-method=HS256,priv-key={}", {
        "not a JWT": "abcdefghijklmnop.1", "signing method": signed(method="HS512"), "signature": signed(b"other"),
        "claims": signed(username=1), "is expired": signed(exp=1), "not valid yet": signed(nbf=2**40)})], ids=["simple", "jwt"])
def test_each_reason_for_refusing_a_token_is_logged_once_and_without_the_token(sandbox, option, tokens):
    sandbox.path("secret").write_text("secret")
    member = sandbox.member("--bcrypt-cost=4", "--auth-token=" + option.format(sandbox.path("secret"))).start()
    enable(member)
    for token in [*tokens.values()] * 3:
        assert User(member, [("token", token)]).get(b"key").status == BAD_TOKEN
    member.stop()

    for (reason, token), record in zip(tokens.items(), member.records("invalid auth token"), strict=True):
        assert reason in record["error"]
        assert token not in member.log()
