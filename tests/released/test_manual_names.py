"""What the user manual shows keeps working: `names.txt` lists its names."""

import pytest
from manual_names import exists, in_manual, read_list


@pytest.fixture(scope="module")
def manual():
    """The names that the manual shows today."""
    return in_manual()


def test_no_name_is_gone():
    """A name leaves the list only by hand, with an upgrade step in the changelog."""
    assert sorted(name for name in read_list() if not exists(name)) == []


def test_the_list_is_not_behind_the_manual(manual):
    """A name that a page or an example begins to show must be listed."""
    assert sorted(manual - read_list()) == [], "run `python tests/released/manual_names.py`"


@pytest.mark.parametrize(
    "name",
    [
        "python straybit.Kill",
        "python straybit.Cluster.exec",
        "python straybit.Cluster.exec(within_s)",
        "python straybit.drivers.KeyDriver._request",
        "python straybit.targets.command.Command(client)",
        "pytest --straybit-seed",
        "fixture straybit_target",
        "marker with_writes",
        "command straybit cluster up",
        "command straybit init --file",
        "key callers ports",
        "key stores postgres synchronous_commit",
    ],
)
def test_each_kind_of_name_is_found_and_would_be_missed(name, manual):
    """It is found in the manual, and with another last word it does not exist."""
    assert name in manual
    head, closing, _ = name.partition(")")
    assert not exists(f"{head}_gone{closing}")
