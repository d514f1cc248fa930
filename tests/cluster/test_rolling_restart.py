"""Members are stopped with SIGTERM and started again under load, the leader too."""
import pytest
from harness.load import Load
from harness.options import scale


@pytest.mark.quick
def test_a_rolling_restart_loses_no_write_and_gives_only_errors_that_clients_retry(cluster):
    load = Load(cluster)
    for _ in range(scale(1, in_soak=20)):
        for member in [*cluster, None]:
            member = member or cluster.leader()
            load.goes_on()
            member.stop()
            cluster.leader()
            member.start()
    load.finish()
