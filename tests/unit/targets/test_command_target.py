"""What the target `Command` reads from its `state` command."""

from unittest.mock import Mock

import pytest

from straybit.targets.command import Command


@pytest.mark.parametrize(
    ("command", "facts"),
    [
        (r"printf 'a\n\nb\n'", {"line 1": "a", "line 2": "", "line 3": "b"}),
        (r"printf 'a\vb\n'", {"line 1": "a\x0bb"}),
        ("true", {}),
        ("false", None),
    ],
)
def test_the_state_is_read_line_by_line(command, facts):
    """Only a line feed ends a line: one flipped bit turns it into a vertical tab.

    A failed command is no answer.
    """
    system = Command(server="server", client="client", state=command).start(Mock())
    assert system.state() == {"server": facts}
