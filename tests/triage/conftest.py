"""Here `member` and `cluster` are ours, and in the soak also etcd 3.5's."""
import pytest
from harness.programs import ETCD35, OURS


@pytest.fixture(params=[OURS, pytest.param(ETCD35, marks=pytest.mark.soak)])
def release(request):
    return request.param


@pytest.fixture
def member(sandbox, release):
    return sandbox.member(release=release).start()


@pytest.fixture
def cluster(sandbox, release):
    return sandbox.cluster([release] * 3).start()
