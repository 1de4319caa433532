"""Commands as people type or paste them, as the real compose reads them. Nothing is started."""

from pathlib import Path
from textwrap import indent
from unittest.mock import Mock

import pytest

from straybit.backends.containers.engine import EngineError
from straybit.chaos.errors import TargetError
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.description.description import Description, description_in

pytestmark = pytest.mark.docker

SERVICES = "services: {web: {image: nginx}}\n"
FOR_BASH = """\
curl 'http://localhost:8000/notes' \\
  -H 'Accept: */*' \\
  -H 'Cookie: session=plum' \\
  --data-raw $'{"text": "it\\'s #1, $$ID"}'
"""
FOR_CMD = """\
curl ^"http://localhost:8000/notes^" ^
  -H ^"Cookie: session=plum^" ^
  --data-raw ^"^{^\\^"text^\\^":^\\^"$$ID^\\^"^}^"
"""
BLOCK = r"write `write: \|`, and below it the command"


@pytest.fixture(params=["straybit.yaml", "compose.yaml"])
def read(request, docker_engine, tmp_path, monkeypatch):
    """Return the `write` of a description, in a file of its own or in the compose file."""
    monkeypatch.chdir(tmp_path)
    for variable in ("COMPOSE_FILE", "TICKET", "LOGIN", "OTHER"):
        monkeypatch.delenv(variable, raising=False)
    Path("compose.yaml").write_text(SERVICES)
    head = SERVICES if request.param == "compose.yaml" else "x-straybit-for: compose.yaml\n"

    def write_and_read(value):
        text = f"{head}x-straybit:\n  write: {value}\n  read: curl localhost\n"
        Path(request.param).write_text(text, newline="\r\n")
        model = Application(Mock(containers=lambda _: []), [request.param]).model
        (command,) = description_in(model, Description()).write.values()
        return command

    return write_and_read


def block(command):
    return "|\n" + indent(command, "    ")


def test_the_form_that_the_messages_show_works(read):
    """A line from the browser arrives unchanged."""
    assert read(block(FOR_BASH)) == FOR_BASH.replace("$$", "$")


@pytest.mark.parametrize(
    ("value", "message"),
    [
        (FOR_BASH, rf"line 3 has a command for `write` that is no valid YAML: {BLOCK}"),
        ("curl -H 'Cookie: plum' -d $$ID localhost", BLOCK),
        ('"curl -H "Cookie: plum" -d $$ID localhost"', BLOCK),
        ("|\n  curl -d plum=$$ID localhost", BLOCK),
        ("\n    web: curl -H 'Cookie: plum' localhost", r"for `write` .* write `web: \|`"),
        ("{web: curl -H 'Cookie: plum' localhost}", r"braces out, and write `SERVICE: \|`"),
        (FOR_CMD, rf"for cmd on Windows.*bash.*{BLOCK}"),
        (block(FOR_CMD), r"`write` in line 3 .* for cmd on Windows.*bash"),
        ("curl -d 'plum #1' -d $$ID localhost", f"ends at a #.*{BLOCK}"),
        ("curl -d plum=$$ID \\\n    localhost", f"several lines.*{BLOCK}"),
        (">\n    curl -d plum=$$ID \\\n    localhost", f"several lines.*{BLOCK}"),
        ("curl localhost/plum\n    curl -d $$ID localhost", f"several lines.*{BLOCK}"),
        ("curl -u ${LOGIN} -d $$ID -d t=$TICKET localhost", r"no value for \$LOGIN and \$TICKET"),
        ("curl -u ada:ripe$plum -d $$ID localhost", r"no value for \$\*\*\*, "),
    ],
)
def test_a_command_that_cannot_run_as_typed_is_refused(read, value, message):
    """The message has the remedy, and no word of the command that may be a password."""
    with pytest.raises((EngineError, TargetError), match=message) as error:
        read(value)
    assert "plum" not in str(error.value)


@pytest.mark.parametrize(
    ("value", "command"),
    [
        ("add $$ID  # it's quick", "add $ID"),
        (">-\n    add --now\n    $$ID &&\n    add --sync", "add --now $ID && add --sync"),
        ('"add \\\n    $$ID"', "add $ID"),
        ("add $$ID ${TICKET:-}${LOGIN}${LOGIN-$OTHER}.", "add $ID ."),
    ],
)
def test_other_spellings_are_left_alone(read, value, command):
    """They are comments, a folded line, and variables that are empty on purpose."""
    Path(".env").write_text("LOGIN=\n")
    assert read(value) == command
