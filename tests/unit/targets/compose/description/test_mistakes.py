"""The mistakes that the text of a description shows."""

import pytest

from straybit.targets.compose.description.description import Description
from straybit.targets.compose.description.mistakes import find_conflicts, first_programs

GROUPS = {"eu": ("a", "b"), "zone": ("a",)}


@pytest.mark.parametrize(
    ("state", "is_conflict"),
    [
        ({"eu": "one", "zone": "other"}, True),
        ({"eu": "one", "zone": "one"}, False),
        ({"eu": "one", "zone": "other", "a": "own"}, False),
    ],
)
def test_a_node_cannot_get_two_commands_for_one_key(state, is_conflict):
    """Its own entry settles that."""
    line = "a is in the groups eu and zone, whose `state` differs; give a its own `state`"
    assert list(find_conflicts(Description(groups=GROUPS, state=state))) == [line] * is_conflict


@pytest.mark.parametrize(
    ("command", "programs"),
    [
        ("kv /ping", ["kv"]),
        ("serf members 2>&1 | wc -l|grep -x 3", ["serf", "wc", "grep"]),
        ("grep 'a | b' /tmp/x && ./later", ["grep"]),
        ("echo '|' x", ["echo"]),
        ("cd /app; ./check", ["cd"]),
        ("PATH=/opt/bin kv ping", []),
        ("valkey-cli ping || redis-cli ping", []),
        ("ask() { kv $1; }; ask ping", []),
        ("$CLIENT ping", []),
        ("python3 -c '\nprint(1)'", []),
    ],
)
def test_only_programs_that_must_exist_are_looked_for(command, programs):
    """A wrong guess would refuse a description that works."""
    assert first_programs(command) == programs
