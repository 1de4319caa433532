"""A description in a file beside the tests."""

import re

import pytest

from straybit.chaos.errors import TargetError
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.description.description import Description, description_in

pytestmark = [pytest.mark.docker, pytest.mark.timeout(300)]

REDIS = """\
services:
  db:
    image: redis:7-alpine
    command: redis-server --dir /data {options}
networks:
  default: {{internal: true}}
x-straybit:
  healthy: {{db: "true"}}
"""
HEAD = "x-straybit-for: ../compose.yaml\n"
OWN_ROT = """
def test_own_rot(cluster):
    from straybit import BitRot

    cluster.trial(BitRot("db")).play()
"""


@pytest.fixture
def read(project, engine):
    """Write a description, and return what both files say."""
    project.compose_file.write_text(REDIS.format(options=""))
    project.description.parent.mkdir()

    def write_and_read(text, *other_files):
        project.description.write_bytes(text.encode())
        files = [*map(str, other_files), str(project.description)]
        return description_in(Application(engine, files).model, Description())

    return write_and_read


def test_both_files_are_read(project, read):
    """Variables come from the project's `.env`. The file may have been saved on Windows."""
    (project.folder / ".env").write_text("TABLE=orders\n")
    text = f"\ufeff{HEAD}x-straybit:\n  state:\n    db: show $TABLE $$HOME\n".replace("\n", "\r\n")
    expected = Description(healthy={"db": "true"}, state={"db": "show orders $HOME"})
    assert read(text) == expected
    assert read(text, project.compose_file) == expected


@pytest.mark.parametrize(
    ("text", "error"),
    [
        (HEAD + "x-straybit: {healthy: {db: other}}", "have `healthy` in x-straybit"),
        (HEAD + "x-straybit: {s3: {db: {keys_from: dbb}}}", "no service 'dbb'"),
        (HEAD + "services: {more: {image: redis}}", "belong in the compose file"),
        ("x-straybit-for: compose.yaml", "'compose.yaml', which is not a file"),
    ],
)
def test_a_mistake_is_named(read, text, error):
    """Neither file takes precedence."""
    with pytest.raises(TargetError, match=error):
        read(text)


def test_in_place_drafts_only_what_attaches(project):
    """The suite runs on the user's container, and a fault of a disk is refused."""
    project.start(REDIS.format(options="--appendonly yes --appendfsync always"))
    output = " ".join(project.init(in_place=True).split())
    assert "to write a few keys or messages and remove them again" in output
    assert "that needs a copy, and the description has `copy: false`" in output
    assert "\n  copy: false\n" in project.description.read_text()
    assert "may_restore" not in project.description.read_text()
    assert not re.search("BitRot|PowerLoss|DownAndUp|Reboot", project.tests.read_text())

    ask_start = f"docker inspect --format={{{{.State.StartedAt}}}} {project.name}-db-1"
    first_start = project.run(ask_start)
    project.run("pytest chaos-tests --straybit-forbid-skip --straybit-storm=10s")
    assert project.run(ask_start) != first_start

    with project.tests.open("a") as tests:
        tests.write(OWN_ROT)
    output = project.run("pytest chaos-tests -k own_rot", exit_codes=[1])
    assert "BitRot needs a copy of the application" in output


def test_blanks_are_filled_in_and_give_more_tests(project):
    """The server computes its password, so `init` cannot log in."""
    script = "printf 'requirepass tulip-%sHq2' 7 | redis-server - --dir /data"
    project.write({"db": {"image": "redis:7-alpine", "command": ["sh", "-c", script]}})
    assert "PASSWORD in `stores` of db: db rejects the login" in project.init()
    assert "tulip" not in project.description.read_text()
    assert "BitRot" not in project.tests.read_text()
    assert "password is still PASSWORD" in project.run("pytest chaos-tests", exit_codes=[1])
    project.edit("PASSWORD", "poppy-3Kd8")
    assert "db rejects the login" in project.run("pytest chaos-tests", exit_codes=[1])

    project.edit("poppy-3Kd8", "tulip-7Hq2")
    text = project.description.read_text()
    project.tests.unlink()
    project.init()
    assert project.description.read_text() == text
    assert "BitRot(" in project.tests.read_text()
