"""Which compose files and which folder `straybit init` and `straybit test` choose."""

import os
from pathlib import Path

import pytest

from straybit.cli._project import find_project
from straybit.targets.compose.description.files import described_files


@pytest.fixture(autouse=True)
def _project(tmp_path, monkeypatch):
    monkeypatch.delenv("COMPOSE_FILE", raising=False)
    monkeypatch.chdir(tmp_path)
    for name in ("docker-compose.yml", "docker-compose.override.yml", "prod.yaml"):
        Path(name).touch()
    Path("src").mkdir()


def find(*files):
    project = find_project(None, [Path(file) for file in files])
    return str(project.folder), [os.path.relpath(file) for file in project.files]


def test_the_default_files_are_found_from_a_folder_below(monkeypatch):
    """The suite is beside them, unless the current folder has one."""
    monkeypatch.chdir("src")
    files = ["../docker-compose.yml", "../docker-compose.override.yml"]
    assert find() == ("../chaos-tests", files)
    Path("chaos-tests").mkdir()
    assert find() == ("chaos-tests", files)


@pytest.mark.docker
def test_named_files_replace_the_defaults(monkeypatch):
    """An option overrides the shell's COMPOSE_FILE, which overrides that of `.env`."""
    Path(".env").write_text("COMPOSE_FILE=docker-compose.yml:prod.yaml\r\n")
    assert find() == ("chaos-tests", ["docker-compose.yml", "prod.yaml"])
    monkeypatch.setenv("COMPOSE_FILE", "prod.yaml")
    assert find() == ("chaos-tests", ["prod.yaml"])
    assert find("docker-compose.yml") == ("chaos-tests", ["docker-compose.yml"])


def test_only_the_default_override_of_a_description_may_be_missing():
    """A checkout in CI often lacks it. Any other missing file must lead to an error."""
    names = ["docker-compose.yml", "docker-compose.override.yml", "absent.yaml"]
    description = Path("straybit.yaml")
    description.write_text(f"x-straybit-for: {names}")
    assert [file.name for file in described_files(description)] == names
    Path(names.pop(1)).unlink()
    assert [file.name for file in described_files(description)] == names
