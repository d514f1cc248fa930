"""ls, Tab and du for a user who may read only some keys."""
import itertools
import json
import random
import re

import pytest
from harness import users
from harness.options import seeds
from harness.programs import ETCD34, ETCD35, ETCD36, ETCD37, OURS, run

NAMES = ["/" + "/".join(parts) for depth in (1, 2, 3) for parts in itertools.product(("a", "ab", "c"), repeat=depth)]
MANY = [f"/c/many{number:03}" for number in range(130)]  # more than Tab and a page hold


def end_of(prefix):
    return prefix[:-1] + chr(ord(prefix[-1]) + 1)


def draw_permission(rng):
    low, high = sorted(rng.sample(NAMES + MANY[::40], 2))
    keys = rng.choice([(low, ""), (low, end_of(low)), (low + "/", low + "0"), (low, high), (high, "\0"), ("\0", low)])
    return rng.choice([users.READ, users.READWRITE, users.WRITE]), *(key.encode() for key in keys)


def segments(keys, prefix):
    return sorted({re.match(rf"{re.escape(prefix or '/')}[^/]*/?", key)[0] for key in keys if key.startswith(prefix)})


def denied(member):
    return member.metric("grpc_server_handled_total", grpc_code="PermissionDenied", default=0)


@pytest.mark.parametrize("release", [OURS, ETCD34, ETCD35, ETCD36, ETCD37])
def test_listings_have_exactly_the_keys_that_the_server_lets_the_user_read(sandbox, start_shell, release):
    member = sandbox.member("--bcrypt-cost=4", release=release).start()
    member.client.fill((key.encode(), b"v") for key in NAMES + MANY)
    root = users.enable(member)
    for seed in seeds(range(1, 4), share=0.2):
        rng, name = random.Random(seed), f"user{seed}"
        roles = [f"{name}-{number}" for number in range(rng.randint(1, 3))]
        for role in roles:
            root.add_role(role, *(draw_permission(rng) for _ in range(rng.randint(1, 3))))
        root.add_user(name, "pw", *roles)
        with users.as_user(member, name, "pw") as user:
            readable = [key for key in NAMES + MANY if user.get(key).status == users.OK]
        login, before = f"--user={name}:pw", denied(member)

        for prefix in "", "/c/", rng.choice(NAMES[:12]) + "/":
            assert member.ctl(login, input=f"ls {prefix}\n", status=None).stdout.split() == segments(readable, prefix), seed
            sizes = member.ctl(login, "du", "-w", "json", prefix, status=None)
            assert sizes.returncode == 0 or f"{name} may read" in sizes.stderr
            counted = json.loads(sizes.stdout)["total"].get("keys", 0) if sizes.returncode == 0 else 0
            assert int(counted) == sum(key.startswith(prefix) for key in readable), seed

        shell = start_shell(login, on=member.address)
        for prefix in "/", "/ab/":
            offered = segments(readable, prefix)
            each = "".join(rf"(?=.*{word}(\s|$))" for word in offered)
            shell.complete(f"get {prefix}\t", each or f"{name} may read")
        shell.close()
        assert denied(member) == before, seed


def limit_alice(member):
    for words in ("put /app/a 1", "put /secret/b 2", "user add root:pw", "user add alice:pw", "role add app",
                  "role grant-permission app read --prefix /app/", "user grant-role alice app", "auth enable"):
        member.ctl(*words.split())


def test_the_user_of_a_certificate_is_found(sandbox, certificates):
    security = certificates.security(mutual=True)
    member = sandbox.member("--bcrypt-cost=4", security=security).start()
    limit_alice(member)
    flags = security.tool_flags(certificates.authority.issue("alice"))
    assert run(OURS.etcdctl, f"--endpoints={member.endpoint}", *flags, input="ls\n").stdout == "/app/\n"


def test_the_user_of_a_signed_token_is_found(sandbox):
    sandbox.path("key").write_text("k" * 32)
    member = sandbox.member("--bcrypt-cost=4", f"--auth-token=jwt,sign-method=HS256,priv-key={sandbox.path('key')}").start()
    limit_alice(member)
    assert member.ctl(f"--auth-jwt-token={users.User(member).login('alice', 'pw')}", input="ls\n").stdout == "/app/\n"


def test_the_shell_follows_grants_and_tab_does_not_repeat_a_refusal(sandbox, start_shell):
    member = sandbox.member("--bcrypt-cost=4").start()
    limit_alice(member)
    shell = start_shell("--user=alice:pw", on=member.address)
    assert "permission denied: alice may read /app/" in shell.run("ls /secret/")

    shell.complete("user get \t", "refused")
    before = denied(member)
    shell.complete("user get \t", "refused")
    assert denied(member) == before

    member.ctl("--user=root:pw", "role", "grant-permission", "app", "read", "/secret/b")
    assert "/secret/b\n(alice may read /app/ and /secret/b)" in shell.run("ls /secret/")
    member.ctl("--user=root:pw", "auth", "disable")
    assert "may read" not in shell.run("ls")


def test_a_refused_watch_or_edit_names_the_grant_that_is_missing(sandbox, start_shell):
    member = sandbox.member("--bcrypt-cost=4").start()
    limit_alice(member)
    shell = start_shell("--user=alice:pw", on=member.address)
    for line, key in ("watch /one", "/one"), ("edit /two", "/two"), ("watch /three &", "/three"):
        shell.send(line + "\r")
        shell.wait(f"alice may not read {key}; root can allow it")


def test_the_transaction_editor_reads_only_what_the_user_may(sandbox):
    member = sandbox.member("--bcrypt-cost=4").start()
    limit_alice(member)
    editor = sandbox.terminal(*member.ctl_command("--user=alice:pw", "txn", "-i"), width=120)
    editor.wait("compares:")
    editor.send("mod(/secret/b) = 1\r").wait("permission denied")
    editor.send("mod(/\t").wait("/app/")
    assert denied(member) == 0
