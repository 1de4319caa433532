"""The help of the commands."""

import click
import pytest

from straybit.cli import COMMANDS, cli


@pytest.mark.parametrize("name", COMMANDS)
def test_every_option_has_a_description(name):
    """No option of a command or its subcommands is listed without an explanation."""
    command = cli.get_command(click.Context(cli), name)
    subcommands = getattr(command, "commands", {}).values()
    for each in (command, *subcommands):
        options = [option for option in each.params if isinstance(option, click.Option)]
        assert [option.name for option in options if not option.help and not option.hidden] == []
