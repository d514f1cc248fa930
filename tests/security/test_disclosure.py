"""Our own calls and pages show each caller what doc/api.md says, and nobody a secret that another program has printed."""
import re
import types

import pytest
from harness.programs import OURS, SOURCE, run
from harness.users import DENIED, OK, USER_EMPTY, User, as_user, enable
from harness.wire import fields_of, message

SECRET, OTHER_CLIENT = "Zq-secret", "127.0.0.77"
WITHHELD, NOTE = b"(details need the root role)", "other clients need the root role"
CONDITIONS = "cetcdpb.Conditions/Conditions"
# The first secret is longer than the part of the output that is kept.
UPLOAD = f"""#!/bin/sh
echo "https://me:{SECRET * 100}@store.example/ refuses $STORE_PASSWORD and $2: 503" >&2
exit 1
"""
ENVIRONMENT = {"STORE_PASSWORD": f"{SECRET}-1"}

SECTION = (SOURCE / "doc/api.md").read_text().split("## Who sees what")[1].split("\n## ")[0]
MANUAL = {first: [re.findall(r"`(.+?)`", cell) for cell in rest.split("|")] for first, rest in re.findall(r"^\| (.+?) \|(.*)\|$", SECTION, re.M)}
PROTO = "".join(text for text in (path.read_text() for path in (SOURCE / "proto").glob("*.proto")) if "package cetcdpb;" in text)
FIELDS = {name: {int(number): (field, kind) for kind, field, number in re.findall(r"^ +(?:repeated )?([\w.]+) (\w+) = (\d+);", body, re.M)}
          for name, body in re.findall(r"^message (\w+) \{\n(.*?)^\}", PROTO, re.M | re.S)}
METHODS = [(service, *method) for service, body in re.findall(r"^service (\w+) \{(.*?)^\}", PROTO, re.M | re.S)
           for method in re.findall(r"rpc (\w+)\(.*returns \((\w+)\)", body)]


def walk(kind, data):
    """Yields (message, field, value) for all fields, also those of inner messages."""
    for number, values in fields_of(data).items():
        field, inner = FIELDS[kind].get(number, ("unknown", None))
        for value in values:
            yield kind, field, value
            if inner in FIELDS:
                yield from walk(inner, value)


def filled(kind):
    """A message in which every field is set, and also one of a later release."""
    return {number: filled(inner) if inner in FIELDS else "text" if inner in ("string", "bytes") else 1
            for number, (field, inner) in FIELDS[kind].items() if field != "is_limited"} | {999: "text"}


def assert_is_limited(kind, data):
    for outer, field, value in walk(kind, data):
        shown, errors = MANUAL[outer]
        assert field in shown or (field in errors and value.startswith(WITHHELD)), (outer, field, value)


@pytest.fixture(scope="module")
def scene(module_sandbox):
    """A member with users, a failing ship command, another client that it has refused, and a learner that never starts."""
    upload = module_sandbox.path("upload")
    upload.write_text(UPLOAD)
    upload.chmod(0o700)
    command = f"{upload} --password {SECRET}-2 -p{SECRET}-3 {{dir}}"
    member = module_sandbox.member(f"--backup-dir={module_sandbox.path('backups')}", "--backup-ship-interval=1s", "--bcrypt-cost=4",
                                   f"--backup-ship-command={command}", "--enable-pprof", env=ENVIRONMENT).start()
    added = member.client.member_add(module_sandbox.member().peer_url, learner=True)
    root = enable(member)
    root.add_user("guest", "guestpw")
    member.http("/v3/auth/authenticate", {"name": "guest", "password": "wrong"}, source=OTHER_CLIENT)
    member.wait_for_log("failed to ship a backup")
    return types.SimpleNamespace(member=member, root=root, guest=as_user(member, "guest", "guestpw"), added=added, command=command)


@pytest.mark.quick
@pytest.mark.parametrize(("service", "method", "response"), METHODS)
def test_each_call_answers_those_that_the_manual_names(scene, service, method, response):
    who, = (who for who, cells in MANUAL.items() if method in cells[0])
    anonymous, guest, root = (caller.call(f"cetcdpb.{service}/{method}") for caller in (User(scene.member), scene.guest, scene.root))
    assert anonymous.status == USER_EMPTY
    assert guest.status == (OK if who == "any user" else DENIED)
    assert root.status not in (DENIED, USER_EMPTY) and SECRET.encode() not in root.data
    assert_is_limited(response, guest.data)
    assert OTHER_CLIENT.encode() not in guest.data and b"store.example" not in guest.data


def test_each_field_of_a_report_goes_to_those_that_the_manual_names(scene):
    learner = scene.added.member.ID
    report = message(filled("Report") | {1: learner, 7: f"https://me:{SECRET}@store.example/: Input/output error"})
    cluster = {"X-Etcd-Cluster-ID": f"{scene.added.header.cluster_id:x}"}
    assert scene.member.http("/members/conditions", report, cluster, port=scene.member.peer_port).status == 204

    def names(data):
        return {(kind, field) for kind, field, _ in walk("Report", data) if field not in ("unknown", "is_limited")} - {("Report", "age")}
    whole, limited = (caller.must(CONDITIONS, {1: learner}).fields[3][0] for caller in (scene.root, scene.guest))
    assert names(whole) == names(report) and SECRET.encode() not in whole
    assert names(limited) == {(kind, field) for kind, field in names(report) if any(field in cell for cell in MANUAL.get(kind, []))}
    assert_is_limited("Report", limited)
    assert fields_of(limited)[7] == [WITHHELD + b": Input/output error"]


def test_each_page_answers_those_that_the_manual_names(scene):
    routes = set(re.findall(r'\.path = "(.+?)/?"', (SOURCE / "server/http/http_endpoints.c").read_text()))
    (pages,), (gateways,), (closed,) = (MANUAL[who] for who in ("anybody, as in etcd", "whoever may make the gRPC call", "nobody"))
    assert routes == {*pages, *gateways, *closed}
    profiles = [f"/debug/pprof/{name}" for name in re.findall(r"^(\w+)  ", scene.member.http("/debug/pprof/").text, re.M)]
    assert "/debug/pprof/cmdline" in profiles

    for caller, status in (User(scene.member), 400), (scene.guest, 403), (scene.root, 200):
        login = {"Authorization": caller.metadata[0][1]} if caller.metadata else {}
        for path in pages + profiles:
            page = scene.member.http(f"{path}?verbose", headers=login)
            assert page.status < 400 and not re.search(f"{SECRET}|{OTHER_CLIENT}|guest|store.example", page.text), path
        assert {scene.member.http(f"{path}/kv/range", {"key": "YQ=="}, login).status for path in gateways} == {status}
        assert {scene.member.http(f"{path}/keys", headers=login).status for path in closed} == {404}


def test_the_tools_tell_a_plain_user_what_fails_and_what_they_cannot_see(scene, terminal):
    guest, root = (scene.member.ctl(f"--user={user}:{user}pw", "diagnose", "--verbose", status=None).stdout for user in ("guest", "root"))
    assert "failed to ship a backup" in guest and NOTE in guest and "store.example" not in guest
    assert "https://***@store.example/ refuses *** and ***: 503" in root and NOTE not in root
    top = terminal(OURS.etcdtop, "--endpoints", scene.member.address, "--user=guest:guestpw", width=120, height=60)
    top.wait("findings")
    top.send("2").wait(NOTE)


def test_no_file_has_the_secrets_of_a_ship_command(scene, sandbox):
    scene.member.ctl("--user=root:rootpw", "bundle", sandbox.path("bundle"))
    for text in scene.member.log().encode(), run("tar", "-xOf", sandbox.path("bundle"), text=False).stdout:
        assert b"store.example" in text and SECRET.encode() not in text


def test_the_output_of_a_fetch_command_is_masked(scene):
    said = run(OURS.etcdutl, "snapshot", "verify", f"--fetch-command={scene.command}", env=ENVIRONMENT, status=1).stderr
    assert "refuses *** and ***: 503" in said and "ended with status 1" in said and SECRET not in said


def test_a_refused_option_is_masked(sandbox):
    member = sandbox.member()
    member.start_refused(f"--advertise-client-urls=ftp://me:{SECRET}@127.0.0.1:1")
    assert "ftp://***@" in member.log() and SECRET not in member.log()
