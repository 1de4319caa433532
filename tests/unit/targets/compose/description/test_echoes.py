"""What compose quotes from a user's files. The errors are those of a real compose."""

from pathlib import Path

import pytest

from straybit.targets.compose.description.echoes import withhold_values

YAML, ENV = Path("/app/compose.yaml"), Path("/app/.env")


@pytest.mark.parametrize(
    ("file", "line", "error", "safe"),
    [
        (YAML, "LOGIN: *plum", "unknown anchor 'plum' referenced", "unknown anchor *** referenced"),
        (YAML, "token: plum", "invalid boolean: plum", "invalid boolean: ***"),
        (YAML, "- //a:b@c:/d", "invalid spec: //a:b@c:/d: too many", "invalid spec: *** too many"),
        (YAML, "A=plum: 1", "properties 'A=plum' not allowed", "properties *** not allowed"),
        (ENV, 'A="old plum tree', 'quoted value "old plum tree', "quoted value ***"),
        (ENV, 'A="%!&(', 'quoted value "%!&(', "quoted value ***"),
        (ENV, "plum!tree=", 'in variable name "plum!tree="', "in variable name ***"),
    ],
)
def test_a_value_is_withheld_whole_or_in_pieces(file, line, error, safe):
    """The line takes its place."""
    assert withhold_values(error, {file: f"# first\n{line}\n"}) == (safe, (file, 2))


@pytest.mark.parametrize(
    "error",
    [
        'service "db" depends on undefined service "cach": invalid compose project',
        "validating /app/compose.yaml: services.db.command must be a list",
        "required variable TOKEN is missing a value: ask for one",
        "env file /app/db.env not found",
    ],
)
def test_keys_names_and_the_words_of_compose_stay(error):
    """A command may happen to have some of these words."""
    text = """services:
      db:
        depends_on: [cach]
        env_file: db.env  # of the database
        command: start-service --file /app --list $TOKEN ${TOKEN:?ask for one}
    """
    assert withhold_values(error, {YAML: text}) == (error, None)
