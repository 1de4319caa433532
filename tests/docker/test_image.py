"""How the images of the nodes and of the proxy are built."""

import json
import os
import secrets
import subprocess
import zipfile
from contextlib import suppress
from importlib.metadata import version
from pathlib import Path

import pytest
from docker.errors import NotFound

from straybit import BitFlip
from straybit.backends.containers import wheels
from straybit.backends.containers.building import build_image, pack_context
from straybit.backends.containers.engine import EngineError, ask_docker
from straybit.backends.containers.images import VERSION_LABEL
from straybit.targets.compose.containers import image as proxy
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


def test_an_expired_login_stops_no_build(engine, image, tmp_path, monkeypatch):
    """Docker's settings name a login program that fails, for a registry that is not used."""
    login = tmp_path / "docker-credential-expired"
    login.write_text("#!/bin/sh\necho please log in again\nexit 1\n")
    login.chmod(0o755)
    plugins = Path(os.environ.get("DOCKER_CONFIG", Path.home() / ".docker")) / "cli-plugins"
    settings = {"credHelpers": {"unused.invalid": "expired"}, "cliPluginsExtraDirs": [str(plugins)]}
    (tmp_path / "config.json").write_text(json.dumps(settings))
    monkeypatch.setenv("DOCKER_HOST", engine.host)
    monkeypatch.setenv("DOCKER_CONFIG", str(tmp_path))
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    build_image(engine, image, pack_context({"Dockerfile": b"FROM scratch\nCOPY Dockerfile /\n"}))
    assert engine.api.images(image)


@pytest.mark.parametrize("buildkit", ["1", "0"])
def test_a_failed_build_quotes_its_step(engine, image, monkeypatch, buildkit):
    """With either builder, the error is one line that has what the failed step printed."""
    monkeypatch.setenv("DOCKER_BUILDKIT", buildkit)
    dockerfile = f"FROM {proxy.BASE_IMAGE}\nRUN echo ERROR: $((6 * 7)) >&2; exit 1\n"
    with pytest.raises(EngineError, match=f"^the image {image} cannot be built: ERROR: 42.*$"):
        build_image(engine, image, pack_context({"Dockerfile": dockerfile.encode()}))


@pytest.fixture
def private_package(tmp_path, monkeypatch):
    """The name of a package that only this user's pip settings can find."""
    name = f"private_{secrets.token_hex(4)}"
    with zipfile.ZipFile(tmp_path / f"{name}-1-py3-none-any.whl", "w") as wheel:
        folder = f"{name}-1.dist-info"
        wheel.writestr(f"{name}.py", "")
        wheel.writestr(f"{folder}/METADATA", f"Metadata-Version: 2.1\nName: {name}\nVersion: 1\n")
        wheel.writestr(f"{folder}/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\n")
        wheel.writestr(f"{folder}/RECORD", "")
    monkeypatch.setenv("PIP_FIND_LINKS", str(tmp_path))
    monkeypatch.setenv("PIP_NO_INDEX", "1")
    monkeypatch.setattr(wheels, "BACKPORTS", ())
    return name


def installed_for_proxy(engine, monkeypatch, package):
    """Return the files that the proxy gets if this package is its only dependency."""
    monkeypatch.setattr(proxy, "PROXY_DEPENDENCIES", ())
    monkeypatch.setattr(proxy, "CODECS", (package,))
    name = proxy.dependency_image(engine)
    try:
        return ask_docker(["run", "--rm", "--network=none", name, "ls", "/opt/straybit"]).split()
    finally:
        engine.api.remove_image(name)


def test_the_proxy_gets_packages_by_the_users_pip_settings(engine, monkeypatch, private_package):
    """A package that no index has reaches the image."""
    assert f"{private_package}.py" in installed_for_proxy(engine, monkeypatch, private_package)


def test_without_pip_the_build_downloads_the_packages(engine, monkeypatch):
    """An environment that uv made has no pip, and can still attach."""
    monkeypatch.setattr(proxy, "find_pip", lambda: None)
    assert "hpack" in installed_for_proxy(engine, monkeypatch, "hpack")


def test_the_proxy_context_builds_by_itself(image):
    """Plain `docker build` makes a working image of what `--proxy-context` writes."""
    subprocess.run(["docker", "build", "-t", image, "-"], input=proxy.build_context(), check=True)
    assert "--host" in ask_docker(["run", "--rm", "--network=none", image, "--help"])
