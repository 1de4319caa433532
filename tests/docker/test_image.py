"""`straybit image`."""

import secrets
from contextlib import suppress
from importlib.metadata import version

import pytest
from docker.errors import NotFound

from straybit import BitFlip
from straybit.backends.containers.building import build_image, pack_context
from straybit.backends.containers.images import VERSION_LABEL
from straybit.targets.reference.on_containers import DockerBackend
from straybit_nodes.defences import parse_defences
from straybit_nodes.topology import Topology

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]


@pytest.fixture
def image(engine, monkeypatch):
    """The name of an image that does not exist yet, in STRAYBIT_IMAGE."""
    name = f"straybit-test:{secrets.token_hex(4)}"
    monkeypatch.setenv("STRAYBIT_IMAGE", name)
    yield name
    with suppress(NotFound):
        engine.api.remove_image(name)


def test_a_cluster_runs_on_the_image(straybit, image):
    """The command that the error for a missing image names builds one in
    which a flip is injected and detected.
    """
    assert (
        "`straybit image`"
        in straybit("doctor", "--backend", "docker", env={"COLUMNS": "300"}).stdout
    )
    built = straybit("image", timeout=500)
    assert (built.returncode, built.stdout) == (0, f"Built {image}.\n"), built.stderr
    flip = BitFlip("gossip-1:gossip-2", message="state", field="version", bit=62)
    with DockerBackend() as backend:
        cluster = backend.start(Topology.gossip_only(2), defences=parse_defences("2008"))
        with cluster.trial(flip) as trial:
            trial.expect_detected(by="gossip-crc", within_s=5)


def test_a_failed_download_is_one_line(straybit, engine, image):
    """If pip finds no packages, the command says so, and there is no image."""
    built = straybit("image", env={"PIP_NO_INDEX": "1", "PIP_FIND_LINKS": ""})
    assert built.returncode == 2
    (line,) = built.stderr.splitlines()
    assert "the nodes' dependencies cannot be downloaded: ERROR: No matching distribution" in line
    assert engine.api.images(image) == []


def test_the_doctor_is_not_content_with_an_image_that_cannot_run(straybit, engine, image):
    """The image has the right name and version, but no program."""
    dockerfile = f"FROM scratch\nLABEL {VERSION_LABEL}={version('straybit')}\nCOPY Dockerfile /\n"
    build_image(engine, image, pack_context({"Dockerfile": dockerfile.encode()}))
    result = straybit("doctor", "--backend", "docker", timeout=300)
    assert result.returncode == 2
    assert f"ok      docker: image {image}" in result.stdout
    assert "missing docker: a small cluster" in result.stdout
