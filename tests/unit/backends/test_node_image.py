"""What goes into the nodes' image; tests/docker builds it."""

from pathlib import Path
from unittest.mock import Mock

import pytest
from packaging.requirements import Requirement

from straybit.backends.containers import building, wheels
from straybit.backends.containers.engine import Engine, EngineError
from straybit.backends.containers.node_image import BASE, build_node_image, node_requirements

NODES = Path(__file__).parents[3] / "nodes"


def test_every_package_of_the_nodes_has_a_version_range():
    """`straybit image` downloads exactly the packages that `make image` does,
    within straybit's requirements.
    """
    listed = {
        line
        for line in (NODES / "requirements.txt").read_text().splitlines()
        if not line.startswith("#")
    }
    requirements = [Requirement(text) for text in node_requirements()]
    assert {requirement.name for requirement in requirements} == listed
    assert all(requirement.specifier for requirement in requirements)


def test_the_base_is_that_of_the_dockerfile():
    """Both ways to build the image start from the same one."""
    assert f"ARG BASE={BASE}\n" in (NODES / "Dockerfile").read_text()


def engine_on(system, architecture):
    api = Mock(version=lambda: {"Os": system, "Arch": architecture})
    return Engine(api, "unix:///somewhere.sock")


@pytest.mark.parametrize(("architecture", "machine"), [("arm64", "aarch64"), ("amd64", "x86_64")])
def test_the_image_is_built_for_the_engine(tmp_path, monkeypatch, architecture, machine):
    """Neither this machine's processor nor its Python decides which wheels are downloaded."""
    record = tmp_path / "arguments"
    monkeypatch.setattr(wheels, "find_pip", lambda: ["sh", "-c", 'echo "$@" >"$0"', record])
    client = Mock()
    monkeypatch.setattr(building, "ask_docker", client)
    engine = engine_on("linux", architecture)
    build_node_image(engine, "nodes")
    arguments = record.read_text().split()
    assert f"--platform=manylinux_2_28_{machine}" in arguments
    assert "typing-extensions" in arguments
    assert f"--platform=linux/{architecture}" in client.call_args.args[0]


def test_an_engine_for_windows_containers_is_refused():
    """The error says what to do, before anything is downloaded."""
    with pytest.raises(EngineError, match="switch it to Linux containers"):
        build_node_image(engine_on("windows", "amd64"), "nodes")
