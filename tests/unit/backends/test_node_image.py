"""What goes into the nodes' image; tests/docker builds it."""

from pathlib import Path

from packaging.requirements import Requirement

from straybit.backends.containers.node_image import BASE, node_requirements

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
