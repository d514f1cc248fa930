"""The models are not derived from the code, so nothing outside this folder changes their results."""
import pytest
from harness.programs import skip_unless_changed


@pytest.fixture(scope="module", autouse=True)
def inputs():
    skip_unless_changed("tests/model/*.pml", "tests/model/test_models.py")
