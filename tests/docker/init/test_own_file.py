"""A description in a file beside the tests."""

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


def test_only_the_drafted_test_skips_itself_without_permission(project):
    """This Redis writes its file only when it stops, and still gets a test of bit rot."""
    project.start(REDIS.format(options=""))
    assert "They write a few keys or messages, and remove them again" in project.init(in_place=True)
    with project.tests.open("a") as tests:
        tests.write("def test_own_rot(cluster):\n    with cluster.trial(BitRot('db')): pass\n")

    output = project.run("pytest chaos-tests -k rot", exit_codes=[1])
    assert "1 skipped, 4 deselected, 1 error" in output
    skip = next(line for line in output.splitlines() if "reaches_no_client was skipped" in line)
    assert "`may_restore: [db]`" in skip
    output = project.run("pytest chaos-tests -k bit_rot --straybit-forbid-skip", exit_codes=[1])
    assert "1 failed" in output


def test_blanks_are_filled_in_and_give_more_tests(project):
    """The password was set while the server ran, so `init` cannot log in."""
    project.start(REDIS.format(options=""))
    set_password = "until redis-cli -e config set requirepass tulip-7Hq2; do sleep 0.1; done"
    project.run(f"docker compose exec -T db sh -c '{set_password}'")
    assert "PASSWORD in `stores` of db: db rejects the login" in project.init(in_place=True)
    assert "tulip" not in project.description.read_text()
    assert "BitRot" not in project.tests.read_text()
    assert "password is still PASSWORD" in project.run("pytest chaos-tests", exit_codes=[1])
    project.edit("PASSWORD", "poppy-3Kd8")
    assert "db rejects the login" in project.run("pytest chaos-tests", exit_codes=[1])

    project.edit("poppy-3Kd8", "tulip-7Hq2")
    text = project.description.read_text()
    project.tests.unlink()
    project.init(in_place=True)
    assert project.description.read_text() == text
    assert "BitRot(" in project.tests.read_text()
