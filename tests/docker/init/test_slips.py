"""Slips in a compose file or a description, as the real compose reads them. Nothing is started."""

from pathlib import Path
from unittest.mock import Mock

import pytest
from click.testing import CliRunner

from straybit.backends.containers.engine import EngineError
from straybit.chaos.errors import TargetError
from straybit.cli import init
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.description.description import Description
from straybit.targets.compose.session import read_description
from straybit.targets.compose.target import Compose, start_compose
from straybit.targets.start import find_target

pytestmark = pytest.mark.docker

SERVICES = "services:\n  db:\n    image: redis\n"
HEAD = "x-straybit-for: compose.yaml\n"
STATE = "x-straybit:\n  state:\n    db: show café\n"
SLIP = "x-straybit:\n  reset:\n    db: rm -rf /data/$KEY\n"


@pytest.fixture(autouse=True)
def _folder(docker_engine, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for variable in ("COMPOSE_FILE", "COMPOSE_PROFILES", "COMPOSE_PROJECT_NAME", "KEY"):
        monkeypatch.delenv(variable, raising=False)
    Path("compose.yaml").write_text(SERVICES)


def read(*files, say=pytest.fail):
    return read_description(Application(Mock(containers=lambda _: []), files), Description(), say)


def write(name, content):
    Path(name).write_bytes(content if isinstance(content, bytes) else content.encode())
    return name


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("straybit.yaml", HEAD + SLIP),
        ("compose.yaml", SERVICES + SLIP),
        ("compose.yaml", SERVICES + SLIP.replace("$KEY", "${KEY:?}")),
        ("compose.yaml", SERVICES + "x-a: &a {db: rm $KEY}\nx-straybit: {reset: {<<: *a}}"),
        ("compose.yaml", SERVICES + SLIP + "include: ['${PART:-part.yaml}']"),
    ],
    ids=["own-file", "compose-file", "required", "anchor", "variable-in-include"],
)
def test_a_single_dollar_sign_is_refused(name, text):
    """The message has the command's key, its file and the remedy, but not its text."""
    write("part.yaml", "services: {other: {image: redis}}")
    with pytest.raises(TargetError, match=rf"`reset` of db in {name} has \$KEY .* write \$\$KEY"):
        read(write(name, text))


def test_a_value_is_no_excuse_if_the_command_lacks_its_key(monkeypatch):
    """The slip may also be in the compose file that a description names."""
    monkeypatch.setenv("KEY", "price")
    write("compose.yaml", SERVICES + SLIP.replace("reset", "delete"))
    with pytest.raises(TargetError, match=r"`delete` of db in compose.yaml .* \$\$KEY in the same"):
        read(write("straybit.yaml", HEAD + STATE))


@pytest.mark.parametrize("origin", ["shell", ".env"])
@pytest.mark.parametrize("files", [[], ["compose.yaml"], ["suite/straybit.yaml"]], ids=str)
def test_a_variable_of_the_user_needs_a_value(files, origin, monkeypatch):
    """An empty one is none, and the shell overrides `.env`."""
    commands = "x-straybit: {write: {db: add -a $KEY $$ID}, read: {db: 'list -a ${KEY:?}'}}"
    if "suite/straybit.yaml" in files:
        Path("suite").mkdir()
        write("suite/straybit.yaml", f"x-straybit-for: ../compose.yaml\n{commands}")
    else:
        write("compose.yaml", SERVICES + commands)
    if origin == "shell":
        monkeypatch.setenv("KEY", "plum")
    else:
        write(".env", "KEY=plum")
    description = read(*files)
    assert (description.write, description.read) == (
        {"db": "add -a plum $ID"},
        {"db": "list -a plum"},
    )

    monkeypatch.setenv("KEY", "")
    with pytest.raises(TargetError, match="`write` of db .* needs a value"):
        read(*files)


def test_another_missing_variable_is_not_blamed_on_the_key(monkeypatch):
    """Compose's own error names it."""
    monkeypatch.setenv("KEY", "plum")
    with pytest.raises(EngineError, match="required variable ABSENT"):
        read(write("compose.yaml", SERVICES + "    command: ${ABSENT:?}\n" + SLIP))


def test_the_last_override_decides():
    """Compose finds that file by itself."""
    write("compose.override.yaml", "services: {db: {init: true}}\n" + SLIP)
    with pytest.raises(TargetError, match="of db in compose.override.yaml has"):
        read()
    write("compose.yaml", SERVICES + SLIP)
    write("compose.override.yaml", SLIP.replace("$", "$$"))
    assert read().reset == {"db": "rm -rf /data/$KEY"}


def test_comments_and_other_settings_may_have_a_single_dollar_sign(monkeypatch):
    """So may other variables, which compose replaces as before."""
    monkeypatch.setenv("KEYSPACE", "shop")
    state = "x-straybit:\n  # not $KEY\n  state:\n    db: show $KEYSPACE $$KEY # nor $ID\n"
    write("compose.yaml", f"{SERVICES}    command: serve $KEY\n{state}")
    assert read().state == {"db": "show shop $KEY"}


@pytest.mark.parametrize(
    "content",
    [
        (HEAD + STATE).replace("\n", "\r\n").encode("utf-16"),
        '{"x-straybit-for": "compose.yaml", "x-straybit": {"state": {"db": "show café"}}}',
    ],
    ids=["utf-16", "json"],
)
def test_a_description_is_read_if_compose_can_read_it(content):
    """PowerShell writes UTF-16."""
    assert read(write("straybit.yaml", content)).state == {"db": "show café"}


@pytest.mark.parametrize(
    ("content", "cause"),
    [
        ((HEAD + STATE).encode("latin-1"), "a.yaml is not UTF-8 text: line 4 has the byte 0xe9"),
        ((HEAD + STATE).encode("utf-16-le"), "a.yaml is not UTF-8 text.* Save it as UTF-8"),
        (SERVICES.encode("utf-32"), "a.yaml is not UTF-8 text.* Save it as UTF-8"),
        ("# nothing yet\n", "a.yaml is empty"),
        (SERVICES.replace("  ", "\t"), "In a.yaml, line 2 is indented with a tab"),
        (HEAD + STATE.replace("  ", "\xa0\xa0"), r"line 3 has the space U\+00A0"),
        (HEAD.replace(" ", "\xa0") + STATE, r"line 1 has the space U\+00A0"),
        (f"```yaml\n{SERVICES}```", "line 1 is a fence of Markdown"),
        (HEAD + "x-straybit:\nstate: {db: show}", "line 3 has `state` at the top level"),
        (HEAD + STATE.replace("straybit", "strabit"), "instead of `x-strabit`"),
        (HEAD.replace("-for", "_for") + STATE, "instead of `x-straybit_for`"),
        (f"{STATE}  {HEAD}", "`x-straybit-for: PATH` at the top level"),
        (f"{HEAD} {STATE}", "line 2 has an indented `x-straybit`"),
        (HEAD, "a.yaml describes nothing"),
        (SERVICES + "    profiles: [debug]", "needs a profile: debug"),
        (HEAD + "x-straybit: {reset: {db: [rm, $KEY]}}", "Write `reset: {db: COMMAND}`"),
    ],
)
def test_a_file_that_cannot_be_used_gets_its_cause(content, cause):
    """None of them is read as empty."""
    with pytest.raises((EngineError, TargetError), match=cause):
        read(write("a.yaml", content))


def test_a_misspelt_key_in_a_compose_file_gets_a_warning():
    """A compose file needs no description."""
    warnings = []
    write("compose.yaml", SERVICES + STATE.replace("straybit", "Straybit"))
    read(say=warnings.append)
    assert warnings == ["`x-Straybit` in the compose file is not read. Write x-straybit instead."]


def test_an_indented_key_beside_a_described_compose_file_gets_a_warning():
    """Only the compose file's keys are read."""
    warnings = []
    write("compose.yaml", SERVICES + STATE)
    read(write("a.yaml", HEAD + "x-notes:\n  x-straybit: {}"), say=warnings.append)
    assert warnings[0].startswith("x-straybit under another key in a.yaml is not read.")


def test_a_folder_is_called_a_folder():
    """Docker makes one if a missing file is mounted."""
    Path("suite").mkdir()
    Path("a.yaml").mkdir()
    with pytest.raises(TargetError, match="suite is a folder"):
        find_target("suite")
    with (
        pytest.raises(TargetError, match="a.yaml is a folder"),
        start_compose(Compose("a.yaml"), 0),
    ):
        pass
    with pytest.raises(EngineError, match="a.yaml is a folder"):
        read("a.yaml")


def test_init_says_why_it_cannot_use_an_existing_description():
    """It leaves the file alone."""
    write("straybit.yaml", "")
    result = CliRunner().invoke(init.command, [".", "--file=compose.yaml"])
    assert "already has straybit.yaml; nothing was written. It is empty" in result.output
