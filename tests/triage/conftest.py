"""Here `member` and `cluster` are ours, and in the soak also etcd 3.5's. The data are in memory, or a busy disk would be a fault, too."""
import pytest
from harness.programs import ETCD35, OURS
from harness.sandbox import Sandbox


@pytest.fixture
def sandbox():
    with Sandbox(in_memory=True) as made:
        yield made


@pytest.fixture(params=[OURS, pytest.param(ETCD35, marks=pytest.mark.soak)])
def release(request):
    return request.param


@pytest.fixture
def member(sandbox, release):
    return sandbox.member(release=release).start()


@pytest.fixture
def cluster(sandbox, release):
    return sandbox.cluster([release] * 3).start()
