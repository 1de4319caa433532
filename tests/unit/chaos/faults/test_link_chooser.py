"""Which links the arguments of `cluster.partition` stand for."""

import pytest

from straybit.chaos.faults.partition import LinkChooser

LINKS = ["client:a", "a:b", "b:a", "a:c", "c:a", "b:c", "c:b"]
CHOOSER = LinkChooser(LINKS, "abc", {"eu": "ab", "us": "c", "all": "abc"})


@pytest.mark.parametrize(
    ("name", "links"),
    [
        ("a:b", {"a:b"}),
        ("a", {"a:b", "b:a", "a:c", "c:a"}),
        ("eu", {"a:c", "c:a", "b:c", "c:b"}),
        ("eu:us", {"a:c", "b:c"}),
        ("c:eu", {"c:a", "c:b"}),
        ("client:eu", {"client:a"}),
    ],
)
def test_a_name_cuts_both_directions_and_a_link_cuts_one(name, links):
    """Clients keep their links unless they are named."""
    assert set(CHOOSER.choose([name])) == links


def test_a_partition_that_would_cut_nothing_is_refused():
    """Nothing lies outside a group of all services."""
    with pytest.raises(ValueError, match="all has no link to any other service"):
        CHOOSER.choose(["all"])


def test_a_shared_link_cannot_be_cut_for_one_caller():
    """Leaving it open would make the partition a lie."""
    chooser = LinkChooser(["any:a", "any:b", "a:db"], ["a", "b", "db"], {})
    with pytest.raises(ValueError, match="share the link any:b"):
        chooser.choose(["a"])
    assert chooser.choose(["any:b"]) == ["any:b"]
