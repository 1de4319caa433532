"""Reading `x-straybit` learns the passwords in its commands."""

import pytest

from straybit.quoting import gate
from straybit.targets.compose.description.description import Description, description_in


@pytest.fixture(autouse=True)
def forget_secrets():
    yield
    gate.forget()


@pytest.mark.parametrize("key", ["reset", "state", "healthy", "write", "read", "leader", "traffic"])
def test_each_kind_of_command_is_read(key):
    """The password is masked without its option, and the user's name is not."""
    description = {"write": {"db": "true"}, "read": {"db": "true"}}
    description[key] = {"db": "client --user alice --password plum-tree"}
    description_in({"services": {"db": {}}, "x-straybit": description}, Description())
    assert gate.mask("refused alice, plum-tree") == "refused alice, ***"


@pytest.mark.parametrize(
    ("command", "password"),
    [
        ("client --password=plum-tree; true", "plum-tree"),
        ("client --password plum#tree|cat", "plum#tree"),
        (r"client --password plum\ tree", "plum tree"),
        ("sh -c 'client --password plum-tree'", "plum-tree"),
        ("PGPASSWORD='plum tree' psql", "plum tree"),
        ("client redis://alice:plum-tree@db", "plum-tree"),
        ("client --password plum-tree # it's quick", "plum-tree"),
    ],
)
def test_a_password_is_learned_as_the_program_receives_it(command, password):
    """The shell's quotes and operators are no part of it."""
    description_in({"services": {}}, Description(traffic=command))
    assert gate.mask(f"refused {password}") == "refused ***"
