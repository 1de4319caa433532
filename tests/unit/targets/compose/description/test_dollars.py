"""Which dollar signs compose would replace in a command."""

import pytest

from straybit.targets.compose.description.description import Description
from straybit.targets.compose.description.dollars import SingleDollar, find_single_dollars


@pytest.mark.parametrize(
    "text",
    [
        "$KEY",
        "${KEY}",
        "${KEY:-a}",
        "${KEY-a}",
        "${KEY:?a}",
        "${A:-$KEY}",
        "$$$KEY",
        "\\$KEY.$KEY",
        "'$KEY'",
        "$KEYé",
        "$$ID$KEY",
    ],
)
def test_a_single_dollar_sign_is_found(text):
    """Quotes and backslashes mean nothing to compose, and its names are ASCII."""
    source = {"x-straybit": {"delete": {"db": f"rm {text}"}}}
    assert find_single_dollars(source) == [SingleDollar("delete", "db", ("KEY",))]


@pytest.mark.parametrize(
    "text", ["$$KEY", "$${KEY}", "$$$$KEY", "$KEYSPACE", "${IDENTITY}", "$KEY_2", "$ID2", "$key"]
)
def test_other_dollar_signs_are_left_alone(text):
    """They are escaped, or belong to other variables."""
    assert not find_single_dollars({"x-straybit": {"delete": {"db": f"rm {text}"}}})


def test_every_command_is_searched_and_nothing_else():
    """The keys of S3 may well come from a variable `KEY`."""
    commands = {key: {"db": "$VALUE $ID"} for key in Description().commands}
    others = {"s3": {"db": {"access_key": "$KEY"}}, "checks": {"crc": "$ID"}}
    mistakes = find_single_dollars({"x-straybit": commands | others})
    assert mistakes == [SingleDollar(key, "db", ("VALUE", "ID")) for key in commands]
    assert find_single_dollars({"x-straybit": {"traffic": "buy $ID"}})


@pytest.mark.parametrize(
    ("key", "command", "refused"),
    [
        ("write", "add -a $KEY $$ID", ()),
        ("write", "add -a $KEY", ("KEY",)),
        ("write", "add $$ID $ID", ("ID",)),
        ("put", "set -a ${KEY} $${KEY} $$VALUE", ()),
        ("put", "set $$KEY $VALUE", ("VALUE",)),
        ("put", "set $KEY $$VALUE", ("KEY",)),
        ("get", "get -a $KEY $$KEY", ()),
        ("delete", "rm /$KEY", ("KEY",)),
        ("delete", "rm /$$$KEY", ("KEY",)),
        ("delete", "rm /$KEY $$KEYS", ("KEY",)),
        ("reset", "flush -a $KEY", ()),
    ],
)
def test_a_variable_with_a_value_is_the_users_own(key, command, refused):
    """That holds only if the command also has each variable that straybit fills in."""
    mistakes = find_single_dollars({"x-straybit": {key: {"db": command}}}, ["KEY", "VALUE"])
    assert mistakes == ([SingleDollar(key, "db", refused)] if refused else [])


@pytest.mark.parametrize(
    ("command", "variables"),
    [
        ("rm -rf /backups/$f ${day}", ("f", "day")),
        ("rm -rf /backups/$$f $HOME ${keep:-7}", ()),
    ],
)
def test_a_backup_has_no_variable_without_a_value(command, variables):
    """Its script would remove all backups instead of one."""
    source = {"x-straybit": {"backups": {"db": {"backup": {"job": command}, "restore": "true"}}}}
    expected = [SingleDollar("backup", "backups.db", variables)] * bool(variables)
    assert find_single_dollars(source, ["HOME"]) == expected
