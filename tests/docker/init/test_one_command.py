"""`straybit test` on an application that has no suite yet."""

import json
from pathlib import Path

import pytest

from straybit.targets.compose.containers.application import Application

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

WEB = {"image": "python:3.12-slim", "command": "false", "init": True, "ports": ["127.0.0.1::8000"]}
OVERRIDE = {"services": {"web": {"command": "python -m http.server 8000"}}}


def test_it_finds_the_files_drafts_and_runs(project):
    """The service only works with its override. It has no restart policy, and is not running."""
    project.write({"web": WEB})
    (project.folder / "compose.override.yaml").write_text(json.dumps(OVERRIDE))
    (project.folder / "src").mkdir()

    output = project.run("env -C src straybit test -n0 -k down_and_up")
    print(output)
    files = 'x-straybit-for: ["../compose.yaml", "../compose.override.yaml"]'
    assert files in project.description.read_text()
    assert "The application recovered from `down` and `up`" in output
    for word in ("S3", "MD5", "peers"):
        assert word not in output + project.tests.read_text()

    output = project.run("straybit test -n0 -k next_update_keeps", exit_codes=[2])
    assert "Drafting" not in output
    assert "no test has applied a fault or an update" in output

    output = project.run("straybit test -f compose.override.yaml", exit_codes=[2])
    assert "It describes compose.yaml and compose.override.yaml" in output


def test_a_missing_local_image_is_named_and_not_pulled(project):
    """A registry may have a stranger's image of that name."""
    project.write({"web": {"image": "straybit-absent:local", "pull_policy": "never"}})
    output = project.run("straybit test", exit_codes=[2])
    assert "lacks straybit-absent:local, the image of web" in output


def test_the_env_file_that_names_the_compose_file_is_read(engine, tmp_path, monkeypatch):
    """As for compose, it overrides the one beside the compose file."""
    monkeypatch.chdir(tmp_path)
    Path("deploy").mkdir()
    Path(".env").write_text("COMPOSE_FILE=deploy/shop.yaml\nTAG=outer\n")
    Path("deploy/.env").write_text("NAME=shop\nTAG=inner\n")
    Path("deploy/shop.yaml").write_text("services: {web: {image: '$NAME:$TAG'}}")
    Path("straybit.yaml").write_text("x-straybit-for: deploy/shop.yaml\nx-straybit: {}")
    for files in ([], ["straybit.yaml"]):
        assert Application(engine, files).model["services"]["web"]["image"] == "shop:outer"
