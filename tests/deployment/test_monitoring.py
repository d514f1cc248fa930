"""The alerts, the scrape configuration and the dashboard in packaging/, with promtool and with Prometheus on a real cluster."""
import json
import re

import pytest
import yaml
from harness.client import rpc
from harness.programs import SOURCE, installed, run
from harness.prometheus import Prometheus
from harness.waiting import wait_for

FOLDER = SOURCE / "packaging/prometheus"
ALERTS = [rule for group in yaml.safe_load((FOLDER / "alerts.yaml").read_text())["groups"] for rule in group["rules"]]
DASHBOARD = json.loads((SOURCE / "packaging/grafana/dashboard.json").read_text())
QUERIES = [target["expr"].replace("$job", "etcd").replace("$__rate_interval", "5m")
           for panel in DASHBOARD["panels"] for target in panel.get("targets", ())]
# A busy machine rightly causes these.
OF_THE_MACHINE = {"EtcdSlowDisk", "EtcdSlowNetwork", "EtcdDiskSpaceLow", "EtcdFrequentElections"}


def test_every_alert_fires_and_stays_quiet_under_promtool():
    run(installed("promtool"), "check", "config", "--lint-fatal", FOLDER / "prometheus.yaml")
    run("promtool", "test", "rules", FOLDER / "alerts_test.yaml")

    tests = yaml.safe_load((FOLDER / "alerts_test.yaml").read_text())["tests"]
    assert all(any('job="etcd-good"' in one["series"] for one in test["input_series"]) for test in tests)
    assert {case["alertname"] for test in tests for case in test["alert_rule_test"] if case["exp_alerts"]} == {rule["alert"] for rule in ALERTS}


@pytest.mark.quick
def test_every_alert_names_a_section_of_the_manual():
    for rule in ALERTS:
        page, anchor = rule["annotations"]["manual"].split("#")
        headings = re.findall(r"^#+ (.*)", (SOURCE / "doc" / page).read_text(), re.M)
        assert anchor in {re.sub(r"[^\w -]", "", heading).lower().replace(" ", "-") for heading in headings}, rule["alert"]


@pytest.mark.quick
def test_the_queries_leave_out_the_streams_that_last_long_and_no_other_calls():
    """PromQL cannot ask for the class of a method, so its selectors are compared with the table."""
    rows = re.findall(r'^METHOD\(\w+, +"[\w.]+", +"(\w+)", +(\w+), +(\w+),', (SOURCE / "src/api/methods.def").read_text(), re.M)
    lasting = {name for name, kind, its_class in rows if kind == "SERVER_STREAM" and its_class != "READ"}
    selectors = re.findall(r"grpc_server_\w+\{(.*?)\}", " ".join([*QUERIES, *(rule["expr"] for rule in ALERTS)]))
    assert selectors
    for selector in selectors:
        assert re.findall(r"grpc_type[^,]*", selector) == ['grpc_type!="bidi_stream"']
        assert set(re.search(r'grpc_method!~"(.*?)"', selector)[1].split("|")) == lasting


class Monitored:
    """A cluster with TLS and shipped backups, scraped with our configuration, but more often."""

    def __init__(self, sandbox, certificates):
        self.cluster = sandbox.cluster(3, f"--backup-dir={sandbox.path('backups')}", "--backup-ship-command=true", "--election-timeout=2000",
                                       security=certificates.security())
        targets = [f"127.0.0.1:{sandbox.port()}" for _ in self.cluster]
        for member, target in zip(self.cluster, targets, strict=True):
            member.flags.append(f"--listen-metrics-urls=http://{target}")
        self.cluster.start()

        config = yaml.safe_load((FOLDER / "prometheus.yaml").read_text())
        config["global"] = {"scrape_interval": "2s", "evaluation_interval": "1s"}
        config["rule_files"] = [str(FOLDER / name) for name in config["rule_files"]]
        config["scrape_configs"][0]["static_configs"][0]["targets"] = targets
        sandbox.path("prometheus.yaml").write_text(json.dumps(config))
        self.prometheus = Prometheus(sandbox).start(sandbox.path("prometheus.yaml"))

    def use(self):
        for member in self.cluster:
            member.client.put(b"key", b"value")

    def wait_for_data(self, query, meanwhile=lambda: None):
        wait_for(f"data for {query}", lambda: self.prometheus.query(query) or meanwhile(), pause=0.3)

    def active_alerts(self):
        """Includes those that have not yet lasted long enough to fire."""
        return {alert["labels"]["alertname"] for alert in self.prometheus.ask("alerts")["alerts"]} - OF_THE_MACHINE

    def wait_for_alerts(self, condition):
        wait_for(lambda: f"other alerts than {self.active_alerts()}", lambda: condition(self.active_alerts()), pause=0.3)


def test_the_dashboard_has_data_and_the_alerts_follow_a_real_cluster(sandbox, certificates):
    monitored = Monitored(sandbox, certificates)
    for query in QUERIES:
        monitored.wait_for_data(query, monitored.use)
    metric, label = re.fullmatch(r"label_values\((\w+), (\w+)\)", DASHBOARD["templating"]["list"][1]["query"]).groups()
    assert monitored.prometheus.ask(f"label/{label}/values", **{"match[]": metric}) == ["etcd"]

    monitored.wait_for_alerts(lambda active: not active)
    assert {rule["health"] for group in monitored.prometheus.ask("rules")["groups"] for rule in group["rules"]} == {"ok"}

    member = monitored.cluster[0]
    for alarm in rpc.NOSPACE, rpc.CORRUPT:
        member.client.alarm(action=rpc.AlarmRequest.ACTIVATE, memberID=member.id(), alarm=alarm)
    monitored.wait_for_alerts(lambda active: active >= {"EtcdNoSpaceAlarm", "EtcdCorruptAlarm"})

    # With the alarms raised, every metric exists, with the labels by which it is selected.
    for expression in [*QUERIES, *(rule["expr"] for rule in ALERTS)]:
        for selector in re.findall(r"\w+\{.*?\}|\b(?:etcd|grpc_server|process)_\w+", expression):
            assert "{job=" in selector
            monitored.wait_for_data(selector)

    monitored.cluster[1].kill()
    monitored.cluster[2].kill()
    monitored.wait_for_alerts(lambda active: active >= {"EtcdMemberDown", "EtcdMemberHasNoLeader", "EtcdNoQuorum"})
