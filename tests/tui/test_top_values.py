"""etcdtop: what values say, and what fills the database."""
import json

import pytest
from harness.client import put_op
from harness.kubernetes import ENCRYPTION, STORED, deployment, secret, tells
from harness.programs import ETCD35, OURS
from harness.terminal import CLEAR, DOWN, ENTER, ESCAPE, LEFT, UP, like

WEB, DB = b"/registry/deployments/shop/web", b"/registry/secrets/shop/db"


def open_key(top, key):
    top.wait("HEALTHY")
    return top.send("3", "o", CLEAR, key.decode().rpartition("/")[0] + "/", ENTER)


@pytest.mark.quick
def test_an_object_is_yaml_and_its_history_names_fields(etcdtop, server):
    for replicas in 3, 4, 5:
        server.client.put(WEB, deployment(replicas))
    top = open_key(etcdtop(width=120, height=40), WEB)
    top.wait("Deployment apps/v1 shop/web", "  replicas: 5", "# managedFields folded: kubectl")
    top.send("F").wait("- manager: kubectl", absent="managedFields folded")
    top.send("h").wait(like(r"version 3.*\n.*spec.replicas 4 → 5.*\n.*version 2.*\n.*spec.replicas 3 → 4"))


def test_a_long_line_is_wrapped(etcdtop, server):
    server.client.put(b"/long/line", ("Q" * 201 + "界" * 100 + "\n\nthe end").encode())
    top = open_key(etcdtop(width=120, height=40), b"/long/line")
    top.wait("the end")
    top.until("all of it is shown", lambda: (top.text().count("Q"), top.text().count("界")) == (201, 100))


def test_a_secret_is_neither_shown_nor_copied_until_it_is_revealed(etcdtop, server):
    server.client.fill([(DB, secret()), (DB + b"2", secret("another"))])
    top = open_key(etcdtop(width=120, height=40), DB)
    top.wait("password: (masked, 15 bytes)", "V reveal")
    top.send("y").wait("copied the masked value")
    assert not tells(top.clipboard().decode())
    top.send("e").wait("V reveals it first")
    top.send("T").wait('mod("/registry/secrets/shop/db")', absent="put /registry")
    assert not tells(top.raw.decode())
    top.send(ESCAPE).wait("V reveal")
    top.send("V", "y").wait("copied the decoded value")
    assert tells(top.text())
    assert tells(top.clipboard().decode())
    top.send(DOWN).wait("(masked, 7 bytes)")
    top.send(UP).wait("(masked, 15 bytes)")


def test_the_log_of_commands_does_not_keep_a_secret_that_was_edited(etcdtop, server):
    server.client.put(DB, b'{"kind":"Secret","apiVersion":"v1","data":{"p":"aHVudGVyMg=="}}')
    top = open_key(etcdtop(width=120), DB)
    top.wait("V reveal")
    top.send("V", "e", " ", ENTER).wait("[y/N]")
    top.send("y").wait("OK")
    top.send(":commands", ENTER).wait(like("done +edit /registry/secrets"))
    assert "aHVud" not in top.text()


def test_a_stream_shows_changed_fields_and_saves_no_secret(etcdtop, server, sandbox):
    top = etcdtop(width=110, height=40)
    top.wait("HEALTHY")
    first = server.client.put(WEB, deployment()).header.revision
    server.client.put(WEB, deployment(5, generation=2))
    server.client.put(DB, secret(padding=20000))
    top.send(f":watch --prefix /registry/ --rev={first}", ENTER).wait(like(r"put .*web +spec.replicas 3 → 5"), "Secret v1 shop/db")
    top.send("f", CLEAR, str(sandbox.path("events")), ENTER).wait("saved to")
    server.client.put(DB, secret("hunter2-made-up!", padding=20000))
    top.wait("data.password (masked, 15 bytes) → (masked, 16 bytes)")
    top.send("y").wait("copied the masked value")
    saved = sandbox.path("events").read_text()
    assert not tells(saved + top.raw.decode() + top.clipboard().decode())
    assert json.loads(saved.splitlines()[-1])["value_masked"]["data"]["password"] == "(masked, 16 bytes)"
    top.send("V").until("the Secret is shown", lambda: tells(top.text()))


def test_encrypted_values_open_with_the_configuration(etcdtop, server, sandbox):
    key = "/registry/configmaps/t/small"
    server.client.put(key.encode(), STORED[key][0])
    sandbox.path("keys").write_text(ENCRYPTION)
    open_key(etcdtop(width=120), key.encode()).wait("encrypted with aesgcm, key gcm")
    open_key(etcdtop("--encryption-config", sandbox.path("keys"), width=120), key.encode()).wait("decrypted with aesgcm", "  a: b")


@pytest.mark.parametrize("release", [OURS, ETCD35])
def test_sizes_lead_to_the_largest_key(etcdtop, sandbox, release):
    member = sandbox.member(release=release).start()
    member.client.fill([*((b"/a/%d" % i, b"x") for i in range(40)), (b"/z/small", b""), *[(b"/z/deep/large", bytes(10227))] * 3])
    top = etcdtop(on=member.address, width=100)
    top.wait("HEALTHY")
    total = "30K" if release is OURS else "10K"
    top.send("3").wait(like(f"/z/ +{total}\\S* +2 ") if release is OURS else "U adds up")
    top.send("U").wait(like(rf"▸ +{total}.* 10K\S* +{'20K' if release is OURS else '[?]'}.* 2 +/z/ .*\n.* 40 +/a/"))
    top.send(DOWN, ENTER).wait("sizes under /a/")
    top.send(LEFT).wait(like("▸.* /a/"))
    top.send("B").wait(like("▸.* /z/deep/large"))
    top.send(ENTER).wait("╭ /z/deep/large", "binary 10")


def test_sizes_ask_for_what_the_largest_keys_of_all_have_crowded_out(etcdtop, member):
    keys = [(b"/many/%d" % i, bytes(20)) for i in range(10000)]
    keys += [(b"/few/large", bytes(900)), (b"/few/tiny", b""), (b"/deep/in/little", b"")]
    for at in range(0, len(keys), 125):
        member.client.txn(success=[put_op(*pair) for pair in keys[at:at + 125]])
    top = etcdtop(on=member.address, width=100)
    top.wait("HEALTHY")
    top.send("3", "U").wait(like("▸.* /many/"))
    top.send(DOWN, ENTER).wait("sizes under /few/", "1  tiny", absent="(smaller ones)")
    top.send(LEFT).wait(like("▸.* /few/"))
    top.send(DOWN, ENTER).wait("sizes under /deep/", "1  in/")
    top.send("B").wait("1  in/little")
    # The answer for a directory that has been left must not take the place of the one that is shown.
    top.send(LEFT).wait(like("▸.* /deep/"), absent="reading the sizes")
    member.freeze()
    top.send(UP, ENTER).wait("sizes under /few/", "reading the sizes")
    top.send(LEFT).wait("sizes of all")
    member.thaw()
    top.wait(like("▸.* /few/"), " /many/", absent="reading the sizes")
