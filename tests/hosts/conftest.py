"""`make soak-hosts` runs these tests, on what `make release` and `make deb` have built. Each file gets a new guest."""
import os
import shutil

import container_images
import pytest
from guest import Guest
from harness.sandbox import Sandbox


@pytest.fixture(scope="module")
def guest(module_sandbox):
    return Guest(module_sandbox)


@pytest.fixture(scope="session")
def image_archive():
    with Sandbox() as sandbox:
        yield container_images.build_all(sandbox.folder)


@pytest.fixture(scope="module")
def container_host(image_archive, guest):
    """A guest with our tools, and with the images in /share/images.tar."""
    os.link(image_archive, guest.share / "images.tar")
    for tool in "etcdctl", "etcdutl", "etcdtop":
        shutil.copy(container_images.RELEASE / tool, guest.share)
    guest.run("install /share/etcdctl /share/etcdutl /share/etcdtop /usr/local/bin")
    return guest
