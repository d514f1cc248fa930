"""What the tests of `etcd grpc-proxy` share."""
import pytest
from harness.programs import ETCD35, OURS
from proxy_clients import WatchStream


@pytest.fixture(scope="module",
                params=[pytest.param(OURS, marks=pytest.mark.quick), pytest.param(ETCD35, marks=pytest.mark.soak)])
def behind(request, module_sandbox):
    """The member behind `proxy`."""
    return module_sandbox.member(release=request.param).start()


@pytest.fixture(scope="module")
def proxy(module_sandbox, behind):
    return module_sandbox.proxy([behind.endpoint]).start()


@pytest.fixture
def watch_stream(sandbox):
    """watch_stream(client) opens one until the end of the test."""
    def make(client, **settings):
        stream = WatchStream(client, **settings)
        sandbox.defer(stream.close)
        return stream
    return make
