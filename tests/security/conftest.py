"""What the tests of TLS share."""
import pytest
from harness.programs import ETCD35, OURS
from tls_clients import Pki


@pytest.fixture(scope="session")
def pki(tmp_path_factory):
    return Pki(tmp_path_factory.mktemp("pki"))


@pytest.fixture(scope="module", params=[OURS, pytest.param(ETCD35, marks=pytest.mark.soak)])
def release(request):
    """That etcd passes the same test proves what the test expects."""
    return request.param


@pytest.fixture(scope="module")
def secure(module_sandbox, pki, release):
    """A member that wants certificates from its clients."""
    return module_sandbox.member(release=release, security=pki.security()).start()
