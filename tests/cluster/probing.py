"""Asks members for their health as a kubelet does, at a port that stays open while they are unfit."""


def with_metrics_ports(sandbox, cluster):
    for member in cluster:
        member.metrics_port = sandbox.port()
        member.flags = [*member.flags, f"--listen-metrics-urls=http://127.0.0.1:{member.metrics_port}"]
    return cluster


def probes(member):
    return [member.http(path, port=member.metrics_port).status for path in ("/readyz", "/health", "/livez")]
