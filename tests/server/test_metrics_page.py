"""/metrics: its two formats, the families that etcd has (metric_families.txt), and what they count."""
import collections
import concurrent.futures
import gzip
import re
from pathlib import Path

import pytest
from harness.client import put_op, refusal, rpc
from harness.programs import ETCD34, ETCD35, ETCD36, OURS, installed, run
from harness.waiting import wait_for
from harness.wire import fields_of, varint

# name: [type] or [type, "label,label"]
OF_ETCD = {name: rest for name, *rest in map(str.split, Path(__file__).with_name("metric_families.txt").read_text().splitlines())}
PROTOBUF = "application/vnd.google.protobuf;proto=io.prometheus.client.MetricFamily;encoding=delimited"
STEADY = ("etcd_mvcc", "etcd_server_apply")  # a scrape does not change these
SAMPLE = re.compile(r'([a-z_]+)(?:\{((?:[A-Za-z_]+="(?:[^"\\\n]|\\.)*",?)+)\})? (-?[0-9.]+(?:e[+-][0-9]+)?|\+Inf|NaN)')
SUFFIXES = {"counter": [""], "gauge": [""], "histogram": ["_bucket", "_sum", "_count"], "summary": ["_sum", "_count"]}
PUT = {"grpc_method": "Put", "grpc_service": "etcdserverpb.KV", "grpc_type": "unary"}

Family = collections.namedtuple("Family", "type samples")  # samples: {(name, labels): value}


def label_names(labels):
    return [name for name in re.findall(r'([A-Za-z_]+)="', labels) if name not in ("le", "quantile")]


def read_strictly(text):
    """The format is the subject here: this fails on whatever the client library of Prometheus would not write."""
    before, *blocks = re.split(r"^# HELP ", text, flags=re.M)
    assert before == "" and text.endswith("\n")
    families = {}
    for help_line, type_line, *lines in map(str.splitlines, blocks):
        name, kind = help_line.split()[0], type_line.split()[-1]
        assert name > max(families, default="")
        assert type_line == f"# TYPE {name} {kind}" and lines
        families[name] = Family(kind, {})
        for line in lines:
            assert (match := SAMPLE.fullmatch(line)), line
            sample, labels, value = match.groups("")
            assert sample in [name + suffix for suffix in SUFFIXES[kind]]
            assert label_names(labels) == sorted(label_names(labels))
            assert (sample, labels) not in families[name].samples
            assert not sample.endswith("_bucket") or float(value).is_integer()
            families[name].samples[sample, labels] = float(value)
    return families


def delimited(data):
    while data:
        size = next(at for at, byte in enumerate(data, 1) if byte < 0x80)
        length = fields_of(varint(1 << 3) + data[:size])[1][0]
        yield fields_of(data[size:size + length])
        data = data[size + length:]


def read_protobuf(data):
    """Without the sums, and with the bounds of buckets as numbers."""
    families = {}
    for family in delimited(data):
        kind, field = {0: ("counter", 3), 1: ("gauge", 2), 2: ("summary", 4), 4: ("histogram", 7)}[family[3][0]]
        name, samples = family[1][0].decode(), {}
        for metric in map(fields_of, family[4]):
            labels = [f'{pair[1][0].decode()}="{pair[2][0].decode()}"' for pair in map(fields_of, metric.get(1, []))]
            value = fields_of(metric[field][0])
            samples[name + SUFFIXES[kind][-1], ",".join(labels)] = value[1][0]
            for bucket in map(fields_of, value.get(3, []) if kind == "histogram" else []):
                samples[name + "_bucket", ",".join([*labels, f"le={bucket[2][0]}"])] = bucket[1][0]
        families[name] = Family(kind, samples)
    return families


@pytest.fixture(scope="module")
def used(module_sandbox):
    """A member after ten puts, one deletion, a lease and a compaction. Two watches have seen two events each."""
    member = module_sandbox.member("--metrics=extensive").start()
    client = member.client
    watches = [client.watch([rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=b"k1"))]) for _ in range(2)]
    assert all(next(watch).created for watch in watches)
    client.fill((b"k%d" % number, b"v") for number in range(10))
    client.everything()
    client.delete(b"k1")
    client.txn()
    client.revoke(client.grant(100).ID)
    client.compact(5)
    for watch in watches:
        events = 0
        while events < 2:
            events += len(next(watch).events)
        watch.cancel()
    member.http("/readyz")
    return member


@pytest.mark.quick
def test_the_text_has_the_families_of_etcd_with_their_types_and_labels(used):
    _, text, headers = used.http("/metrics")
    assert headers["Content-Type"] == "text/plain; version=0.0.4; charset=utf-8; escaping=underscores"
    families = read_strictly(text)
    for name, (kind, *labels) in OF_ETCD.items():
        assert families[name].type == kind, name
        assert {",".join(label_names(found)) for _, found in families[name].samples} == {"".join(labels)}, name


@pytest.mark.quick
@pytest.mark.parametrize("name, labels, least, most", [pytest.param(*row, id=f"{row[0]}-{row[1].get('type', '')}") for row in [
    ("etcd_server_has_leader", {}, 1, 1),
    ("etcd_network_known_peers", {}, 1, 1),
    ("etcd_mvcc_put_total", {}, 10, 10),
    ("etcd_debugging_mvcc_events_total", {}, 4, 4),
    ("etcd_server_apply_duration_seconds_count", {"op": "Put", "success": "true", "version": "v3"}, 10, 10),
    *(("etcd_server_request_duration_seconds_count", {"success": "true", "type": kind}, least, None)
      for kind, least in [("Put", 10), ("LeaseGrant", 1), ("Compaction", 1), ("Range", 1)]),
    ("etcd_debugging_server_watch_send_loop_watch_stream_duration_seconds_count", {}, 2, 4),
    ("etcd_debugging_server_watch_send_loop_control_stream_duration_seconds_count", {}, 2, None),
    ("etcd_debugging_lease_ttl_total_bucket", {"le": "128"}, 1, 1),
    ("grpc_server_handled_total", {"grpc_code": "OK", **PUT}, 10, 10),
    ("grpc_server_handling_seconds_count", PUT, 10, 10),
    ("etcd_server_client_requests_total", {"client_api_version": "unknown", "type": "unary"}, 14, None),
    ("process_resident_memory_bytes", {}, 1e6, None),
    ("process_open_fds", {}, 4, None),
    ("etcd_disk_wal_fsync_duration_seconds_count", {}, 1, None),
]])
def test_a_metric_counts_what_happened(used, name, labels, least, most):
    value = used.metric(name, **labels)
    assert least <= value <= (most or value)


@pytest.mark.parametrize("release", [OURS, ETCD36])
def test_writes_are_counted_wherever_they_happen(sandbox, release):
    member = sandbox.member(release=release).start()
    client = member.client
    lease = client.grant(100).ID
    delete = rpc.RequestOp(request_delete_range=rpc.DeleteRangeRequest(key=b"missing"))
    inner = rpc.RequestOp(request_txn=rpc.TxnRequest(success=[put_op(b"cc", b"123", lease=lease), delete]))
    client.put(b"a", b"12345")
    client.put(b"a", ignore_value=True)
    refusal(client.put, b"missing", ignore_value=True)
    client.txn(success=[put_op(b"b", b"12", lease=lease), inner], failure=[put_op(b"other branch")])
    client.delete(b"a")
    client.revoke(lease)
    assert member.metric("etcd_mvcc_put_total") == 4
    assert member.metric("etcd_debugging_mvcc_total_put_size_in_bytes") == 6 + 6 + 3 + 5
    assert member.metric("etcd_mvcc_delete_total") == 4


@pytest.mark.parametrize("release", [OURS, ETCD36])
@pytest.mark.parametrize("reads_at_last", [True, False])
def test_events_are_pending_while_their_watcher_does_not_read(sandbox, release, reads_at_last):
    member = sandbox.member(release=release).start()
    watch = member.connect().watch([rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=b"k"))])
    assert next(watch).created
    puts = 0

    def pending():
        return member.metric("etcd_debugging_mvcc_pending_events_total")

    def backs_up():
        nonlocal puts
        member.client.fill([(b"k", bytes(50_000))] * 20)
        puts += 20
        return member.metric("etcd_debugging_mvcc_slow_watcher_total") > 0
    wait_for("the watcher is behind", backs_up)
    assert 0 < pending() < puts
    if reads_at_last:
        while puts > 0:
            puts -= len(next(watch).events)
    else:
        watch.cancel()
    wait_for("nothing is pending", lambda: pending() == 0)
    watch.cancel()


@pytest.mark.parametrize("phase", ["rebalance", "spill", "write"])
def test_each_phase_of_every_commit_is_counted(used, phase):
    wait_for("the counts agree", lambda: used.metric(f"etcd_debugging_disk_backend_commit_{phase}_duration_seconds_count")
             == used.metric("etcd_disk_backend_commit_duration_seconds_count") > 0)


@pytest.mark.quick
def test_protobuf_tells_the_same_as_text(used):
    def scrape_at_rest():
        before = read_strictly(used.http("/metrics").text)
        with used.http_stream("/metrics", headers={"Accept": PROTOBUF}) as answer:
            data = answer.read()
        after = read_strictly(used.http("/metrics").text)
        return all(before.get(name) == after[name] for name in after if name.startswith(STEADY)) and (before, read_protobuf(data))
    text, protobuf = wait_for("no commit changes the metrics", scrape_at_rest)
    assert {name: family.type for name, family in protobuf.items()} == {name: family.type for name, family in text.items()}
    for name, family in text.items():
        wanted = {(sample, re.sub(r'\ble="(.*)"', lambda bound: f"le={float(bound[1])}", labels)): value
                  for (sample, labels), value in family.samples.items() if sample != name + "_sum" and "+Inf" not in labels}
        assert wanted.keys() <= protobuf[name].samples.keys()
        assert not name.startswith(STEADY) or wanted.items() <= protobuf[name].samples.items()


@pytest.mark.parametrize("accept, is_protobuf", [
    (PROTOBUF, True), (f"text/plain;version=0.0.4;q=0.3,{PROTOBUF};q=0.6,*/*;q=0.1", True),
    (f"{PROTOBUF};q=0.5, text/plain;q=0.6", False), ("application/openmetrics-text;version=1.0.0,*/*;q=0.1", False),
    (PROTOBUF.replace("delimited", "text"), False),
], ids=["protobuf", "protobuf preferred", "text preferred", "openmetrics", "another encoding"])
def test_the_scraper_chooses_the_format(used, accept, is_protobuf):
    kind = used.http("/metrics", headers={"Accept": accept}).headers["Content-Type"]
    assert kind.startswith("application/vnd.google.protobuf; proto=io") == is_protobuf


@pytest.mark.parametrize("accept, encoding", [("br, gzip", "gzip"), ("br", None), ("gzip;q=0", None)])
def test_the_page_is_compressed_only_if_gzip_is_accepted(used, accept, encoding):
    with used.http_stream("/metrics", headers={"Accept-Encoding": accept}) as answer:
        assert answer.headers["Content-Encoding"] == encoding
        assert b"etcd_server_has_leader 1\n" in (gzip.decompress(answer.read()) if encoding else answer.read())


def test_failures_to_send_to_a_killed_member_are_counted(cluster):
    leader = cluster.leader()
    before = leader.metric("etcd_network_peer_sent_failures_total", default=0)
    cluster.others(leader)[0].kill()
    wait_for("more failures", lambda: leader.metric("etcd_network_peer_sent_failures_total", default=0) > before, pause=0.2)


def test_no_scrape_shows_more_calls_handled_than_started(member):
    def total(page, name):
        return sum(map(float, re.findall(rf"^grpc_server_{name}_total\S+ (\S+)$", page, re.M)))

    with concurrent.futures.ThreadPoolExecutor() as pool:
        calls = pool.submit(lambda: [member.client.get(b"k") for _ in range(5000)])
        while not calls.done():
            page = member.http("/metrics").text
            assert total(page, "handled") <= total(page, "started")
    assert total(member.http("/metrics").text, "started") >= len(calls.result())


def complaints(member):
    """promtool ends with 3 if it minds only the style, which it does of names that etcd has chosen."""
    checked = run(installed("promtool"), "check", "metrics", input=member.http("/metrics").text, status=None)
    assert checked.returncode in (0, 3), checked.stderr
    return set(checked.stderr.splitlines())


@pytest.fixture(scope="module")
def our_complaints(module_sandbox, used):
    """A member of a cluster has more families."""
    cluster = module_sandbox.cluster(2, "--metrics=extensive").start()
    cluster[0].client.put(b"k")
    found = complaints(cluster[0]) | complaints(used)
    cluster.stop()
    return found


def test_promtool_complains_only_about_the_names_of_etcd(our_complaints):
    assert {line.split()[0] for line in our_complaints} <= OF_ETCD.keys()


@pytest.mark.parametrize("release", [ETCD34, ETCD35])
def test_promtool_has_the_same_complaints_about_etcd(sandbox, our_complaints, release):
    real = sandbox.member("--metrics=extensive", release=release).start()
    real.client.put(b"k")
    assert our_complaints <= complaints(real)
