"""The tests run with the versions that they are meant to run with."""

import os
import tomllib
from importlib.metadata import version
from pathlib import Path

import pytest
from packaging.requirements import Requirement

PROJECT = tomllib.loads((Path(__file__).parents[2] / "pyproject.toml").read_text())["project"]


@pytest.mark.parametrize("text", PROJECT["dependencies"])
def test_the_installed_version_is_the_expected_one(text):
    """A dependency is within its declared range.

    In `make test-lowest`, it is exactly at its minimum.
    """
    if os.environ.get("STRAYBIT_LOWEST"):
        text = text.replace(">=", "==")
    requirement = Requirement(text)
    assert version(requirement.name) in requirement.specifier
